"""The interface between a replication protocol and the rest of the framework.

A protocol is a :class:`Core`: a pure state machine. Time, randomness and messages are arguments,
and the result is a list of effects. A core uses no clock, socket, disk or task. It runs in a host
process (``replication.host``) or in the simulation (``replication.simulation``); neither makes a
protocol decision.

The host has four duties:

1. **Order.** Effects are performed in the order of the list, and the lists of successive calls
   never overtake each other. Nothing listed after a :class:`Persist` leaves the node (no ``Send``,
   no ``Reply``) before that write is durable. Several persists may share one sync. So a core may
   count its own copy at once: every conclusion from it waits for the write.
2. **Unreliable delivery.** Messages may be lost, duplicated, delayed and reordered, but never
   altered or invented. The simulation passes them by reference, so a message must not change after
   it was sent. A late message may answer a request from before its receiver restarted: see
   ``begin_life``.
3. **Time.** ``wake`` is called soon after the time that ``wake_at`` returns, which is queried again
   after every call. ``monotonic_ns`` never decreases within one process lifetime; ``wall_ns`` may
   jump in either direction.
4. **One caller.** Calls never overlap.

Every request gets exactly one ``Reply`` unless the node crashes first. The core itself enforces the
deadline (``Request.deadline_ns``) and answers with an error when it has passed.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import InitVar, dataclass, field
from enum import StrEnum
from itertools import count
from pathlib import Path
from random import Random
from typing import TYPE_CHECKING, Any, ClassVar, Final, Literal, Protocol, TypeAlias, TypeVar

from google.protobuf.message import Message

from replication.compat import old_names
from replication.errors import OperationError
from replication.promises import Promises
from replication.v1 import control_pb2, event_pb2, storage_pb2
from replication.wording.amounts import MILLISECOND_NS as MILLISECOND_NS
from replication.wording.amounts import SECOND_NS as SECOND_NS
from replication.wording.amounts import setting_duration as setting_duration  # for ``summary``

if TYPE_CHECKING:
    from replication.backends.models import Model

NodeId: TypeAlias = str
RequestId: TypeAlias = int
_T = TypeVar("_T")

KEY_BYTES_MAX = 1024
CLIENT_ID_BYTES_MAX = 256
VALUE_BYTES_MAX = 1024 * 1024
TRANSACTION_KEYS_MAX = 128  # as etcd's default for the operations of a Txn

# Single-key requests. A core that offers no transactions gets only these (see ``check``).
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
    """The two replication styles that are compared: leader-based and leaderless."""

    LEADER = "leader"
    LEADERLESS = "leaderless"


@dataclass(slots=True)
class Instant:
    """A reading of one node's clocks. Treat it as immutable.

    ``monotonic_ns`` drives timeouts; its zero is arbitrary and may differ from node to node.
    ``wall_ns`` is Unix time by this node's wall clock, right or wrong.
    """

    monotonic_ns: int
    wall_ns: int


# Effects are created several times per operation, and frozen classes take twice as long to
# construct. Do not change an effect after it was returned.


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
    """A client operation, already validated by ``check``, or an operator command.

    Commands are not validated: a core rejects an unsupported one with InvalidRequest, and one that
    another node must execute with NotLeader.

    ``deadline_ns`` is on the node's monotonic clock. A core that cannot answer by then replies with
    the error that best describes what it knows of the outcome.
    """

    body: RequestBody
    deadline_ns: int


class Saved(Protocol):
    """The durable state from before the node's last restart. Read it in ``start``, not later."""

    def get(self, space: str, key: bytes) -> bytes | None:
        """Return the value, None if there is none."""

    def scan(self, space: str) -> Iterator[tuple[bytes, bytes]]:
        """Yield the pairs of ``space`` in ascending order of their keys."""


NUMBERS_PER_LIFE: Final = 2**32


@dataclass(frozen=True, slots=True)
class Life:
    """One process lifetime of a node, from its start until it stops or crashes."""

    number: int  # unique among the lifetimes of this node
    numbers: Iterator[int]  # ids for its requests, ascending and unique across lifetimes
    record: Put  # must be persisted before the number or any id is sent


def begin_life(saved: Saved, anywhere: int) -> Life:
    """Return the process lifetime that begins with ``start``.

    A core matches responses to its requests by id, and a response to a request from before a
    restart may still arrive. So all requests take their ids from here. (Ids within a term or an
    epoch need not, since no two lifetimes lead the same one.)

    Lifetimes are counted on disk. On an empty disk the count begins at ``anywhere``, which must
    differ from start to start.
    """
    stored = saved.get("meta", b"life")
    number = 1 + (anywhere % 2**31 if stored is None else int(stored))
    record = Put("meta", b"life", b"%d" % number)
    return Life(number, count(number * NUMBERS_PER_LIFE), record)


class Core(Protocol):
    """One node of a cluster as a pure state machine."""

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        """Start from the saved state. Called once, before anything else."""

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        """Handle a message of the backend's type from a member of the cluster."""

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        """Handle an operation or a command; the reply may come now or from a later call."""

    def wake(self, now: Instant) -> list[Effect]:
        """Handle expired timers. May be called too early; then it does nothing."""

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
    """An adapter around third-party code that is not a pure state machine.

    It runs on the host's event loop by itself and passes its effects to ``perform`` at any time. It
    has its own files. It cannot be simulated.
    """

    def attach(self, folder: Path, perform: Callable[[list[Effect]], None]) -> None:
        """Receive a data folder and a callback that performs effects; called before ``start``."""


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
    (``heartbeat = "50ms"``). Describe each field with ``setting``.
    """

    __dataclass_fields__: ClassVar[dict[str, Any]]

    def problems(self, members: int) -> Iterable[str]:
        """Yield a message for each invalid setting: its name, its value, and what is expected."""


SETTINGS_CONFIG: Final[dict[str, Any]] = {}  # kept for compatibility with the first release


def setting(
    default: _T,
    meaning: str,
    example: object = None,
    *,
    unit: Literal["fraction", "percentile"] | None = None,
) -> _T:
    """Return a field of ``Settings`` with a description, which ``replication settings`` shows.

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
    """A replication system: how to create its nodes, and its guarantees."""

    name: str
    family: Family
    title: str  # "Raft", as reports print it
    settings_type: type[Any]  # see Settings
    consistencies: frozenset[storage_pb2.Consistency.ValueType]  # levels that requests may use
    # The guarantees, given the settings and the number of members.
    promises: Callable[[Any, int], Promises] = lambda settings, members: Promises("Nothing.")
    # Nodes are cores (``create``), processes of a real database (``engine``), or programs run by
    # the backend's own ``system``.
    create: Callable[[Membership, Any, Random], Core] | None = None
    message_type: type[Message] | None = None  # of every message between cores
    # The two classes are untyped here because their interfaces depend on this module.
    engine: type[Any] | None = None  # a subclass of ``replication.engines.engine.Engine``
    system: type[Any] | None = None  # implements ``replication.system.OwnSystem``
    program: str = ""
    hosted: bool = False  # its cores are ``HostedCore``
    fixed_members: bool = False  # no node joins, leaves or is replaced
    model: "Model | None" = None  # the system that it imitates, whose settings are the defaults
    # Phrases for column headings, such as "async", given the settings and the number of members.
    # Quorums, the election timeout and the read level are taken from ``promises``.
    summary: Callable[[Any, int], list[str]] = field(
        default=lambda settings, members: [], kw_only=True
    )
    # Settings that other settings disable, by their name in a scenario, each with the reason.
    unused: Callable[[Any], Mapping[str, str]] = field(default=lambda settings: {}, kw_only=True)
    # For compatibility: the first release took these arguments instead of ``promises``.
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
    """Narrow the type to a single-key request; ``check`` has already rejected transactions."""
    assert not isinstance(body, storage_pb2.TransactRequest), (
        "this backend does not support transactions"
    )
    return body


def keys_of(body: StorageRequest) -> list[str]:
    """Return the keys that a request reads or writes."""
    if isinstance(body, storage_pb2.TransactRequest):
        return [*body.reads, *(write.key for write in body.writes)]
    return [body.key]


def is_read(body: StorageRequest) -> bool:
    """Return whether a request changes nothing."""
    return isinstance(body, storage_pb2.GetRequest) or (
        isinstance(body, storage_pb2.TransactRequest) and bool(body.reads)
    )


# ``check`` bound to one cluster: returns an error message, or None for a valid request.
CheckRequest: TypeAlias = Callable[[RequestBody], str | None]


def check(backend: Backend, promises: Promises, body: RequestBody) -> str | None:
    """Validate a request before a core sees it; return an error message, or None.

    The caller wraps the message in an InvalidRequest.
    """
    if isinstance(body, control_pb2.CommandRequest):
        return None if body.WhichOneof("command") else "the request has no command"
    keys, size = keys_of(body), 0
    if isinstance(body, storage_pb2.TransactRequest):
        if not promises.transactions:
            return f"{backend.name} with these settings has no transactions"
        keys += [condition.key for condition in body.checks]
        size = sum(len(write.value) for write in body.writes)
        if problem := _misshapen(body, len(keys)):
            return problem
    elif isinstance(body, storage_pb2.PutRequest | storage_pb2.CompareAndSetRequest):
        size = len(body.value)
    for key in keys:
        key_bytes = len(key.encode())
        if not 1 <= key_bytes <= KEY_BYTES_MAX:
            return f"the key has {key_bytes} bytes, expected 1 to {KEY_BYTES_MAX}"
    if not is_read(body):
        assert not isinstance(body, storage_pb2.GetRequest), "a get is always a read"
        if not body.write_id.client_id or body.write_id.sequence < 1:
            return "write_id needs a client_id and a sequence from 1"
        id_bytes = len(body.write_id.client_id.encode())
        if id_bytes > CLIENT_ID_BYTES_MAX:  # nodes store it with the client's writes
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
    """Return an error message if a transaction is malformed or names too many keys, or None."""
    if bool(body.reads) == bool(body.writes) or (body.reads and body.checks):
        return "a transaction either reads keys, or writes keys after its checks"
    if keys > TRANSACTION_KEYS_MAX:
        return f"the transaction names {keys} keys, expected at most {TRANSACTION_KEYS_MAX}"
    written = {write.key for write in body.writes}
    return "a transaction writes each key once" if len(written) < len(body.writes) else None


def level_name(level: int) -> str:
    """Return a level as scenarios and the command line call it: "quorum"."""
    if level not in storage_pb2.Consistency.values():
        return str(level)
    name = storage_pb2.Consistency.Name(level)  # type: ignore[arg-type]
    return name.removeprefix("CONSISTENCY_").lower().replace("_", "-")


if not TYPE_CHECKING:
    __getattr__ = old_names(__name__)
