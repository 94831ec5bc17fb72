"""Quorum sizes, and the coordinator's pending requests with their deadlines, as plain data."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from heapq import heappop, heappush
from typing import Any, TypeAlias, TypeGuard, TypeVar

from leaderless.dynamo.ring import Targets
from leaderless.dynamo.settings import DynamoSettings, Hints, Quorum
from leaderless.v1 import dynamo_pb2
from replication.errors import InvalidRequest, OperationError
from replication.protocol import Instant, NodeId, RequestId, StorageResponse
from replication.v1 import storage_pb2
from replication.values.versions import Dot, Siblings, VersionVector

# The requester: a client of this node, or a forwarding peer with the number of its request.
Origin: TypeAlias = RequestId | tuple[NodeId, int]

WriteBody: TypeAlias = storage_pb2.PutRequest | storage_pb2.DeleteRequest
Body: TypeAlias = storage_pb2.GetRequest | WriteBody
Conditional: TypeAlias = storage_pb2.CompareAndSetRequest | storage_pb2.GetRequest
Forwardable: TypeAlias = Body | storage_pb2.CompareAndSetRequest
Answer: TypeAlias = StorageResponse | OperationError


def counts(node: NodeId, group: tuple[NodeId, ...], targets: Targets) -> bool:
    """Return whether the answer of ``node`` counts for ``group``, the old or the new owners."""
    return node in group or node in targets.stand_ins


@dataclass(slots=True)
class Need:
    """The number of answers that make a quorum. Treat it as immutable."""

    replicas: int  # R or W, fallback nodes included
    primaries: int  # of these, how many must be primaries (Riak's PR and PW)
    among: tuple[NodeId, ...] | None = None  # LOCAL_QUORUM: only these replicas count

    def counted(self, nodes: Iterable[NodeId]) -> list[NodeId]:
        """Return the ``nodes`` whose answers count."""
        return [node for node in nodes if self.among is None or node in self.among]

    def met(self, answered: Iterable[NodeId], targets: Targets) -> bool:
        """Return whether these answers are enough.

        While data moves, the old and the new owners each need a quorum. So an operation during a
        ring change overlaps with those under both the previous and the next ring.
        """
        if self.among is not None:
            answered = self.counted(answered)
        if targets.joint:
            answered = list(answered)
            return all(
                self._met([node for node in answered if counts(node, group, targets)], targets)
                for group in targets.joint
            )
        return self._met(answered, targets)

    def _met(self, answered: Iterable[NodeId], targets: Targets) -> bool:
        replicas = primaries = 0
        for node in answered:
            replicas += 1
            primaries += node not in targets.stand_ins
        return replicas >= self.replicas and primaries >= self.primaries


def is_conditional(body: Forwardable) -> TypeGuard[Conditional]:
    """Return whether the request needs Paxos: a compare-and-set or a linearizable read."""
    if isinstance(body, storage_pb2.CompareAndSetRequest):
        return True
    return body.consistency == storage_pb2.CONSISTENCY_LINEARIZABLE and isinstance(
        body, storage_pb2.GetRequest
    )


def is_local(body: Forwardable) -> bool:
    """Return whether a request waits for LOCAL_QUORUM. An explicit R or W overrides the level."""
    if body.consistency != storage_pb2.CONSISTENCY_LOCAL_QUORUM:
        return False
    if isinstance(body, storage_pb2.CompareAndSetRequest):
        return True
    return not (body.r if isinstance(body, storage_pb2.GetRequest) else body.w)


def need(body: Forwardable, settings: DynamoSettings) -> Need:
    """Return the quorum that a request waits for.

    An explicit number takes precedence over the level, the level over the cluster's default. Raises
    InvalidRequest for a number that no quorum of N replicas can reach.
    """
    if is_local(body):
        if not settings.per_region:
            raise InvalidRequest("LOCAL_QUORUM needs replicas in each region: per_region = true")
        if is_conditional(body):
            raise InvalidRequest(
                "compare-and-set needs a majority of all regions, not LOCAL_QUORUM"
            )
        return Need(settings.n // 2 + 1, 0)
    majority = settings.replicas // 2 + 1
    if isinstance(body, storage_pb2.CompareAndSetRequest):
        # Once a majority has agreed on it, it is a write like any other: plain reads see it, too.
        write_quorum = (
            settings.replicas if body.consistency == storage_pb2.CONSISTENCY_ALL else settings.w
        )
        return Need(max(majority, write_quorum), max(majority, settings.pw))
    if is_conditional(body):
        return Need(majority, majority)
    if isinstance(body, storage_pb2.GetRequest):
        name, explicit, default = "r", body.r, settings.r
        primaries = body.pr or settings.pr
    else:
        name, explicit, default = "w", body.w, settings.w
        primaries = body.pw or settings.pw
    for parameter, count in ((name, explicit), (f"p{name}", primaries)):
        if count > settings.replicas:
            raise InvalidRequest(f"{parameter} is {count}, expected 1 to {settings.replicas_text}")
    replicas = explicit or _level(body, settings, default)
    return Need(max(replicas, primaries), primaries)


def _level(body: Body, settings: DynamoSettings, default: int) -> int:
    match body.consistency:
        case storage_pb2.CONSISTENCY_UNSPECIFIED:
            return default
        case storage_pb2.CONSISTENCY_ONE:
            return 1
        case storage_pb2.CONSISTENCY_QUORUM:
            return settings.replicas // 2 + 1
        case storage_pb2.CONSISTENCY_ALL:
            return settings.replicas
        case storage_pb2.CONSISTENCY_ANY:
            if isinstance(body, storage_pb2.GetRequest):
                raise InvalidRequest("ANY is for writes only: hints cannot serve reads")
            if settings.hints is Hints.OFF:
                raise InvalidRequest("ANY counts hints, but hints are off in this cluster")
            return 1
    raise InvalidRequest(f"the consistency level {body.consistency} is unsupported")


def may_stand_in(body: Forwardable, settings: DynamoSettings) -> bool:
    """Return whether nodes that are not primaries of the key may count."""
    if is_conditional(body):
        return False
    return settings.quorum is Quorum.SLOPPY or body.consistency == storage_pb2.CONSISTENCY_ANY


@dataclass(slots=True)
class AcceptedWrite:
    """A write that the coordinator has accepted and assigned a dot."""

    key: str
    dot: Dot
    siblings: Siblings  # merged and sent like this, see ``Versioning.accept_write``
    seen: VersionVector  # by its writer, including this write
    is_delete: bool


@dataclass(slots=True)
class ChosenWrite:
    """A value chosen by Paxos for a key, and the client's answer that depends on it."""

    key: str
    siblings: Siblings
    proposal: dynamo_pb2.Proposal  # without its siblings
    answer: Answer


@dataclass(slots=True)
class PendingWrite:
    """A write on its way to the N replicas of its key."""

    origin: Origin
    need: Need
    targets: Targets
    write: AcceptedWrite | ChosenWrite
    hinted: list[NodeId] = field(default_factory=list)  # dead nodes with a hint from the start
    acknowledged: list[NodeId] = field(default_factory=list)
    replied: bool = False
    began_ns: int = 0

    def add(self, replica: NodeId) -> bool:
        """Count an acknowledgement; return True once, when the reply is due."""
        # Replicas are counted and not acknowledgements, since messages may be repeated.
        if replica in self.acknowledged or replica not in self.targets.asked:
            return False
        self.acknowledged.append(replica)
        if self.replied or not self.need.met(self.acknowledged, self.targets):
            return False
        self.replied = True
        return True

    def complete(self) -> bool:
        """Return whether all targets have the write."""
        return len(self.acknowledged) == len(self.targets.asked)

    def missed(self) -> list[NodeId]:
        """Return the primaries that lack the write and have no hint or fallback copy of it."""
        have = (*self.acknowledged, *self.hinted)
        silent = [node for node in self.targets.asked if node not in have]
        return [self.targets.stand_ins.get(node, node) for node in silent]


@dataclass(slots=True)
class PendingRead:
    """A read that was sent to replicas of its key."""

    origin: Origin
    need: Need
    targets: Targets
    key: str
    began_ns: int
    asked: tuple[NodeId, ...]  # the targets that were sent a request
    answers: dict[NodeId, bytes] = field(default_factory=dict)  # encoded versions
    enough: bool = False  # a quorum has answered
    replied: bool = False
    doubted: list[NodeId] = field(default_factory=list)  # nodes whose digest differed
    hedge: int | None = None  # number of its ``PendingHedge``
    hedged: NodeId | None = None  # the additional node
    repaired: bytes | None = None  # the versions that a blocking repair sends
    confirmed: list[NodeId] = field(default_factory=list)  # nodes that have them
    repairs: dict[NodeId, dynamo_pb2.Store] = field(default_factory=dict)  # blocking, as sent

    def add(self, replica: NodeId, siblings: bytes) -> bool:
        """Record an answer; return True once, when it completes the quorum."""
        if replica in self.answers or replica not in self.asked:
            return False
        self.answers[replica] = siblings
        if self.enough or not self.need.met(self.answers, self.targets):
            return False
        self.enough = True
        return True

    def missing(self) -> list[NodeId]:
        """Return the asked nodes that have not answered."""
        return [node for node in self.asked if node not in self.answers]


@dataclass(slots=True)
class PendingForward:
    """An operation that another node coordinates for this one."""

    request_id: RequestId
    needed: int  # R or W
    coordinator: NodeId  # empty while no primary is known yet and nothing was sent
    began_ns: int = 0
    message: dynamo_pb2.Forward | None = None  # as first sent


@dataclass(slots=True)
class PendingRepair:
    """A repair that a replica has not confirmed."""

    key: str
    replica: NodeId
    lacked: list[storage_pb2.WriteId]
    read: int | None = None  # number of the read that waits for it


@dataclass(slots=True)
class PendingHedge:
    """A timer at which a slow read asks one more replica (a hedged read)."""

    read: int


@dataclass(slots=True)
class PendingHint:
    """A hint that was sent and not yet confirmed."""

    target: NodeId
    key: str
    missed: int  # number of the last missed write that it delivers
    bytes: int


@dataclass(slots=True)
class PendingPurge:
    """A deleted key whose tombstone all members have to agree to purge."""

    key: str
    digest: bytes
    waiting: set[NodeId]


@dataclass(slots=True)
class PendingLeftover:
    """A leftover copy, which may be dropped if every owner of its key has it."""

    key: str
    encoded: bytes
    owners: tuple[NodeId, ...]
    silent: set[NodeId] = field(init=False)  # owners that have not answered
    lacking: set[NodeId] = field(init=False)  # owners not known to have it

    def __post_init__(self) -> None:
        self.silent, self.lacking = {*self.owners}, {*self.owners}


Pending: TypeAlias = (
    PendingWrite
    | PendingRead
    | PendingForward
    | PendingRepair
    | PendingHedge
    | PendingHint
    | PendingPurge
    | PendingLeftover
)
Item = TypeVar("Item", bound=Pending)


class PendingTable:
    """The pending requests of this node, by number, with their deadlines and timeout handlers."""

    def __init__(self, numbers: Iterator[int]) -> None:
        self._numbers = numbers
        self._items: dict[int, Pending] = {}
        # A heap of (monotonic_ns, number, timeout handler).
        self._deadlines: list[tuple[int, int, Callable[[Instant, Any], None]]] = []

    def __len__(self) -> int:
        return len(self._items)

    def add(self, item: Item, deadline_ns: int, overdue: Callable[[Instant, Item], None]) -> int:
        """Add a request; return its number. ``overdue`` is called if it times out."""
        number = next(self._numbers)
        self._items[number] = item
        heappush(self._deadlines, (deadline_ns, number, overdue))
        return number

    def get(self, number: int) -> Pending | None:
        """Return the pending request with this number, None if it has finished."""
        return self._items.get(number)

    def items(self) -> list[tuple[int, Pending]]:
        """Return all pending requests with their numbers."""
        return list(self._items.items())

    def remove(self, number: int) -> None:
        """Remove a finished request."""
        del self._items[number]

    def wake(self, now: Instant) -> None:
        """Time out the requests whose deadline has passed, oldest first."""
        while self._deadlines and self._deadlines[0][0] <= now.monotonic_ns:
            _, number, overdue = heappop(self._deadlines)
            item = self._items.pop(number, None)
            if item is not None:
                overdue(now, item)

    def wake_at(self) -> int | None:
        """Return the earliest deadline of a pending request."""
        while self._deadlines and self._deadlines[0][1] not in self._items:
            heappop(self._deadlines)
        return self._deadlines[0][0] if self._deadlines else None


class Once:
    """Deduplicates forwarded operations by their request numbers.

    If a write were coordinated twice it would get two dots, and the second could come back after
    others have overwritten the first. Numbers only grow within a process lifetime of the sender, so
    anything older than the newest ``REMEMBERED`` is refused. This state need not survive a restart:
    a forwarded operation names the process lifetime of its receiver.
    """

    REMEMBERED = 4096

    def __init__(self) -> None:
        self._floor = -1
        self._taken: set[int] = set()

    def take(self, number: int) -> bool:
        """Return whether ``number`` is new, and remember it."""
        if number <= self._floor or number in self._taken:
            return False
        self._taken.add(number)
        if len(self._taken) > 2 * self.REMEMBERED:
            ascending = sorted(self._taken)
            self._floor = ascending[self.REMEMBERED]
            self._taken = set(ascending[self.REMEMBERED + 1 :])
        return True
