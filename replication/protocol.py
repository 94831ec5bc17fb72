"""The seam between a replication protocol and everything else.

A protocol is a :class:`Core`: a pure state machine. Time, chance and messages are arguments, and
the result is a list of effects. A core knows no clock, socket, disk or task. It runs in a host
process (``replication.host``) or in the simulation (``replication.simulation``); neither makes a
protocol decision.

The host has four duties:

1. **Order.** Effects are performed in the order of the list, and the lists of successive calls
   never overtake each other. Nothing listed after a :class:`Persist` leaves the node (no ``Send``,
   no ``Reply``) before that write is durable. Several persists may share one sync. So a core may
   count its own copy at once: every conclusion from it waits for the write.
2. **Loss is allowed, invention is not.** Messages may be lost, duplicated, delayed and reordered,
   but never altered. The simulation passes them by reference, so a message must not change after it
   was sent. A late message may answer an earlier life of its receiver: see ``begin_life``.
3. **Time.** ``wake`` is called soon after the time that ``wake_at`` returns, which is asked for
   again after every call. ``monotonic_ns`` never goes back within one life of a core; ``wall_ns``
   may do anything.
4. **One caller.** Calls never overlap.

Every request gets exactly one ``Reply`` unless the node dies first. The core itself keeps the
deadline (``Request.deadline_ns``) and answers with an error when it has passed.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import InitVar, dataclass, field
from enum import StrEnum
from importlib import import_module
from itertools import count
from pathlib import Path
from random import Random
from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal, Protocol, TypeAlias, TypeVar

from google.protobuf.message import Message

from replication.errors import OperationError
from replication.promises import Promises
from replication.v1 import control_pb2, event_pb2, storage_pb2
from replication.wording.amounts import MILLISECOND_NS as MILLISECOND_NS
from replication.wording.amounts import SECOND_NS as SECOND_NS
from replication.wording.amounts import setting_duration as setting_duration  # for ``summary``

if TYPE_CHECKING:
    from replication.backends.models import Model
    from replication.engines.engine import Engine
    from replication.system import OwnSystem

NodeId: TypeAlias = str
RequestId: TypeAlias = int
_T = TypeVar("_T")

KEY_BYTES_MAX = 1024
CLIENT_ID_BYTES_MAX = 256
VALUE_BYTES_MAX = 1024 * 1024
TRANSACTION_KEYS_MAX = 128  # as etcd's default for the operations of a Txn

# Of one key. A core whose promises have no transactions gets only these (see ``check``).
KeyRequest: TypeAlias = (
    storage_pb2.GetRequest
    | storage_pb2.PutRequest
    | storage_pb2.DeleteRequest
    | storage_pb2.CompareAndSetRequest
)
StorageRequest: TypeAlias = KeyRequest | storage_pb2.TransactRequest
StorageResponse: TypeAlias = (
    storage_pb2.GetResponse
    | storage_pb2.PutResponse
    | storage_pb2.DeleteResponse
    | storage_pb2.CompareAndSetResponse
    | storage_pb2.TransactResponse
)
# A request of a client, or of an operator (ControlService.Command).
RequestBody: TypeAlias = StorageRequest | control_pb2.CommandRequest
Response: TypeAlias = StorageResponse | control_pb2.CommandResponse


class Family(StrEnum):
    """The two ways to replicate that are compared."""

    LEADER = "leader"
    LEADERLESS = "leaderless"


@dataclass(slots=True)
class Instant:
    """One moment on one node. Do not change it after it was made.

    ``monotonic_ns`` drives timeouts; its zero is arbitrary and may differ from node to node.
    ``wall_ns`` is Unix time by this node's wall clock, right or wrong.
    """

    monotonic_ns: int
    wall_ns: int


# Effects are made several times per operation, and frozen classes take twice as long to make. Do
# not change an effect after it was returned.


@dataclass(slots=True)
class Put:
    """Store ``value`` under ``key`` in ``space``."""

    space: str
    key: bytes
    value: bytes


@dataclass(slots=True)
class Erase:
    """Remove the keys of ``space`` in [start, end); ``end=None`` means to the last key."""

    space: str
    start: bytes
    end: bytes | None


Write: TypeAlias = Put | Erase


@dataclass(slots=True)
class Persist:
    """Make ``writes`` durable, all or none of them, in order."""

    writes: list[Write]


@dataclass(slots=True)
class Send:
    """Send ``message`` to another node. It may never arrive."""

    to: NodeId
    message: Message


@dataclass(slots=True)
class Reply:
    """Answer a request, exactly once."""

    request_id: RequestId
    result: Response | OperationError


@dataclass(slots=True)
class Observe:
    """Add an event to the history. The host fills in ``monotonic_ns`` and ``node``."""

    event: event_pb2.Event


Effect: TypeAlias = Persist | Send | Reply | Observe


@dataclass(slots=True)
class Request:
    """A client's operation, already checked for size and form (see ``check``).

    Or an operator's command, which is not checked: a core refuses what it does not offer with
    InvalidRequest, and what another node has to do with NotLeader.

    ``deadline_ns`` is on the node's monotonic clock. A core that cannot answer by then replies with
    the error that says what is known.
    """

    body: RequestBody
    deadline_ns: int


class Saved(Protocol):
    """The durable state of the node's last life. Read it in ``start``, not later."""

    def get(self, space: str, key: bytes) -> bytes | None:
        """Return the value, None if there is none."""

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        """Yield the pairs of ``space`` in ascending order of their keys."""


NUMBERS_PER_LIFE: Final = 2**32


@dataclass(frozen=True, slots=True)
class Life:
    """One life of a node, from its start until it stops or dies."""

    number: int  # unique among the lives of this node
    numbers: Iterator[int]  # numbers for its questions, ascending and unique too
    record: Put  # to be persisted before others hear of either


def begin_life(saved: Saved, anywhere: int) -> Life:
    """Return the life that begins with ``start``.

    A core matches answers to its questions by number, and an answer to an earlier life may still
    arrive. So all questions take their numbers from here. (Numbers within a term or an epoch need
    not, since no two lives lead the same one.)

    Lives are counted on disk. On a new disk the count begins at ``anywhere``, which has to differ
    from start to start.
    """
    found = saved.get("meta", b"life")
    number = 1 + (anywhere % 2**31 if found is None else int(found))
    record = Put("meta", b"life", b"%d" % number)
    return Life(number, count(number * NUMBERS_PER_LIFE), record)


class Core(Protocol):
    """One node of a cluster as a pure state machine."""

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        """Start from the saved state. Called once, before anything else."""

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        """Take a message of the backend's type from a member of the cluster."""

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        """Take an operation or a command; the reply may come now or from a later call."""

    def wake(self, now: Instant) -> list[Effect]:
        """Do what is due. May be called too early; then it does nothing."""

    def wake_at(self) -> int | None:
        """Return the ``monotonic_ns`` at which this core next has work, None for never."""

    def flush(self, now: Instant) -> list[Effect]:
        """Return effects that were held back to be batched; called when no input is waiting.

        A message for each submitted operation would cost a frame each. So a core may collect them
        in ``submit`` and ``receive``, and send once here. Also called after every ``start`` and
        ``wake``.
        """

    def status(self) -> control_pb2.NodeStatus:
        """Return this node's present view of the cluster.

        The load begins when all members are ``serving``, which is False by default.
        """

    def contents(self) -> Iterable[control_pb2.KeyContents]:
        """Yield every key this replica holds, in order of keys, with its versions but no values."""


class HostedCore(Core, Protocol):
    """A node that is not a state machine, but foreign code behind an adapter.

    It runs on the host's event loop by itself and passes its effects to ``perform`` at any time. It
    has its own files. It cannot be simulated.
    """

    def attach(self, folder: Path, perform: Callable[[list[Effect]], None]) -> None:
        """Take a folder for its files and a way to perform effects; called before ``start``."""


@dataclass(frozen=True, slots=True)
class Membership:
    """The members of the cluster when the node starts.

    A node that is not one of them waits until it is added.
    """

    node: NodeId
    members: tuple[NodeId, ...]


class Settings(Protocol):
    """A frozen dataclass with the settings of one backend and their defaults.

    Fields are ints, floats, bools, strings, StrEnums, or any of these or None. A name that ends in
    ``_ns`` is a duration: scenario files write it without the suffix and with a unit
    (``heartbeat = "50ms"``). Give each field a meaning with ``setting``.
    """

    __dataclass_fields__: ClassVar[dict[str, Any]]

    def problems(self, members: int) -> Iterable[str]:
        """Yield what does not fit together: the setting, its value, and what would be right."""


SETTINGS_CONFIG: Final[dict[str, Any]] = {}  # settings of the first release named it


def setting(
    default: _T,
    meaning: str,
    example: object = None,
    *,
    unit: Literal["fraction", "percentile"] | None = None,
) -> _T:
    """Return a field of ``Settings`` with its meaning, which ``replication settings`` shows.

    A field that is None by default needs an example, written as in a scenario file. A field with a
    ``unit`` also accepts a percentage: "10%" is the fraction 0.1 or the percentile 10.
    """
    return field(default=default, metadata={"meaning": meaning, "example": example, "unit": unit})


@dataclass(frozen=True, slots=True)
class NoSettings:
    """The settings of a backend without any."""

    def problems(self, members: int) -> Iterable[str]:
        return ()


@dataclass(frozen=True, slots=True)
class Backend:
    """One way to replicate: how to make its nodes, and what it promises."""

    name: str
    family: Family
    title: str  # "Raft", as reports print it
    settings_type: type[Any]  # see Settings
    consistencies: frozenset[storage_pb2.Consistency.ValueType]  # that requests may ask for
    # By settings and number of members.
    promises: Callable[[Any, int], Promises] = lambda settings, members: Promises("Nothing.")
    # Its nodes are either cores, or those of a real database, or programs in a system of their own.
    create: Callable[[Membership, Any, Random], Core] | None = None
    message_type: type[Message] | None = None  # of every message between cores
    engine: "type[Engine] | None" = None
    system: "type[OwnSystem] | None" = None
    program: str = ""
    hosted: bool = False  # its cores are ``HostedCore``
    fixed_members: bool = False  # nobody joins, leaves or is replaced
    model: "Model | None" = None  # of another system; its settings are the defaults
    # By settings and number of members: phrases for column heads, such as "async". Quorums, the
    # election timeout and the read level are taken from the promises.
    summary: Callable[[Any, int], list[str]] = field(
        default=lambda settings, members: [], kw_only=True
    )
    # By settings: those that others switch off, by their name in a scenario, each with the reason.
    unused: Callable[[Any], Mapping[str, str]] = field(default=lambda settings: {}, kw_only=True)
    # The first release took these in the place of ``promises``.
    promise: InitVar[Callable[[Any], str] | None] = None
    single_register: InitVar[bool] = False
    lossless: InitVar[Callable[[Any, int], bool]] = lambda settings, members: True
    updates: InitVar[Callable[[Any], bool] | None] = None
    legs: InitVar[Mapping[str, str] | None] = None

    def __post_init__(
        self,
        promise: Callable[[Any], str] | None,
        single_register: bool,
        lossless: Callable[[Any, int], bool],
        updates: Callable[[Any], bool] | None,
        legs: Mapping[str, str] | None,
    ) -> None:
        if promise is None:
            return

        def promises(settings: Any, members: int) -> Promises:
            durable = lossless(settings, members)
            return Promises(
                promise(settings),
                one_order=single_register,
                durable=durable,
                fresh=single_register and durable,
                converges=single_register,
                idempotent=True,
                counters_and_sets=updates is not None and updates(settings),
                has_leader=single_register,
            )

        object.__setattr__(self, "promises", promises)


def of_one_key(body: _T | storage_pb2.TransactRequest) -> _T:
    """Return a request to a core without transactions: others were refused before."""
    assert not isinstance(body, storage_pb2.TransactRequest), "its promises have no transactions"
    return body


def keys_of(body: StorageRequest) -> list[str]:
    """Return the keys that a request reads or writes."""
    if isinstance(body, storage_pb2.TransactRequest):
        return [*body.reads, *(each.key for each in body.writes)]
    return [body.key]


def is_read(body: StorageRequest) -> bool:
    """Return whether a request changes nothing."""
    return isinstance(body, storage_pb2.GetRequest) or (
        isinstance(body, storage_pb2.TransactRequest) and bool(body.reads)
    )


# Returns what is wrong with a request, or None: ``check`` for one cluster.
CheckRequest: TypeAlias = Callable[[RequestBody], str | None]


def check(backend: Backend, promises: Promises, body: RequestBody) -> str | None:
    """Return what is wrong with a request before a core sees it, or None.

    The caller makes an InvalidRequest of the text.
    """
    if isinstance(body, control_pb2.CommandRequest):
        return None if body.WhichOneof("command") else "the request has no command"
    keys, size = keys_of(body), 0
    if isinstance(body, storage_pb2.TransactRequest):
        if not promises.transactions:
            return f"{backend.name} with these settings has no transactions"
        keys += [each.key for each in body.checks]
        size = sum(len(each.value) for each in body.writes)
        if problem := _misshapen(body, len(keys)):
            return problem
    elif isinstance(body, storage_pb2.PutRequest | storage_pb2.CompareAndSetRequest):
        size = len(body.value)
    for key in keys:
        key_bytes = len(key.encode())
        if not 1 <= key_bytes <= KEY_BYTES_MAX:
            return f"the key has {key_bytes} bytes, expected 1 to {KEY_BYTES_MAX}"
    if not is_read(body):
        assert not isinstance(body, storage_pb2.GetRequest), "it would be a read"
        if not body.write_id.client_id or body.write_id.sequence < 1:
            return "write_id needs a client_id and a sequence from 1"
        id_bytes = len(body.write_id.client_id.encode())
        if id_bytes > CLIENT_ID_BYTES_MAX:  # nodes remember it with what it has written
            return f"the client_id has {id_bytes} bytes, expected at most {CLIENT_ID_BYTES_MAX}"
        if size > VALUE_BYTES_MAX:
            return f"the value has {size} bytes, expected at most {VALUE_BYTES_MAX}"
        updates = isinstance(body, storage_pb2.PutRequest) and body.update
        if updates and not promises.counters_and_sets:
            return f"{backend.name} with these settings has no counters and sets"
    level = body.consistency
    if level != storage_pb2.CONSISTENCY_UNSPECIFIED and level not in backend.consistencies:
        offered = ", ".join(sorted(map(level_name, backend.consistencies)))
        return f"{backend.name} does not offer the level {level_name(level)}; it offers {offered}"
    return None


def _misshapen(body: storage_pb2.TransactRequest, keys: int) -> str | None:
    """Return what is wrong with the parts of a transaction that names so many keys."""
    if bool(body.reads) == bool(body.writes) or (body.reads and body.checks):
        return "a transaction either reads keys, or writes keys after its checks"
    if keys > TRANSACTION_KEYS_MAX:
        return f"the transaction names {keys} keys, expected at most {TRANSACTION_KEYS_MAX}"
    written = {each.key for each in body.writes}
    return "a transaction writes each key once" if len(written) < len(body.writes) else None


def level_name(level: int) -> str:
    """Return a level as scenarios and the command line call it: "quorum"."""
    if level not in storage_pb2.Consistency.values():
        return str(level)
    name = storage_pb2.Consistency.Name(level)  # type: ignore[arg-type]
    return name.removeprefix("CONSISTENCY_").lower().replace("_", "-")


if not TYPE_CHECKING:

    def __getattr__(name: str) -> Any:  # where programs of the first releases found it
        if name not in ("backend_path", "installed_backends", "load_backend"):
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module("replication.backends.registry"), name)
