"""What a plan is made of: frozen data, decided before anything runs.

The same plan drives both clusters, on real processes and in the simulation. Times are nanoseconds
after the start of the load.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from replication.history import OperationKind
from replication.node.clock import ClockFault as ClockFault
from replication.node.gate import Fault
from replication.plan.fault_kinds import FaultKind as FaultKind
from replication.protocol import Family, NodeId


class Route(StrEnum):
    """Which node a client asks."""

    FOLLOW = "follow"  # the leader, found by hints; leaderless: the home node, else the next
    PINNED = "pinned"  # only its home node
    READS_AT_HOME = "reads-at-home"  # writes as "follow"; reads go to the home node first


@dataclass(frozen=True, slots=True)
class PlannedClient:
    """One client: a single thread of operations with a place in the cluster.

    Clients are next to their home node: a partition that cuts it off cuts them off too.
    """

    name: str
    home: NodeId
    route: Route
    think_ns: int = 0  # pause after an operation before one that is due right after it
    retries: int = 0  # with a leader: of a write with an unknown outcome, with the same write id
    round_trip_ns: int = 0  # the longest between two places of the cluster
    # With LOCAL_QUORUM: the nodes of its region. Like a Cassandra driver, it asks no others.
    local_nodes: tuple[NodeId, ...] = ()


class Update(StrEnum):
    """How a write changes the values that its client has just read (see ``client.requests``)."""

    REPLACE = "replace"  # replace them by a new value
    COUNT = "count"  # the greatest number plus one
    ADD = "add"  # all elements and a new one
    APPEND = "append"  # all elements in order, and a new one at the end
    MOVE = "move"  # the balance and an amount
    SHIFT = "shift"  # on call or off, as the key beside it allows


@dataclass(frozen=True, slots=True)
class PlannedOperation:
    """One operation of the plan; its write id is (client, sequence)."""

    client: str
    sequence: int  # from 1, without gaps, reads included
    due_ns: int | None  # intended start; None in a closed loop: after the previous one
    kind: OperationKind
    key: str
    value: str | None = None
    expected: str | None = None
    consistency: str | None = None  # a name of storage.Consistency without its prefix, lower case
    replicas: int = 0  # explicit R of a get or W of a write; 0: the cluster's
    with_context: bool = True  # writes: with the context of the client's last read of the key
    update: Update | None = None  # writes: ``value`` is what is added to the values read before
    applied: bool = False  # or by the store itself to its own value (storage.proto, Update)
    expects_last: bool = False  # compare-and-set: ``expected`` is the value the client last knew of
    transaction: str | None = None  # the name of the transaction that it belongs to
    beside: str | None = None  # another key whose value decides, too, what is written
    also: tuple["PlannedOperation", ...] = ()  # asked for with it in one request, all or nothing
    stays_open: bool = False  # the store keeps its transaction open from the reads to the writes

    @property
    def only_checks(self) -> bool:
        """Whether it is nothing but a condition of the writes that it stands beside."""
        return self.expects_last and not self.kind.is_write


class PartitionShape(StrEnum):
    """How a partition divides the nodes."""

    ISOLATE = "isolate"  # the target against all others
    HALVES = "halves"  # the first half of the nodes against the rest; the odd node is in the rest
    MINORITY_WITH_LEADER = "minority-with-leader"  # the target in the largest minority there is
    NODES = "nodes"  # the sides in the scenario; all other nodes form one more
    ONE_WAY = "one-way"  # like isolate, but in one direction only
    BRIDGE = "bridge"  # two halves and one node that both can reach (Jepsen)
    MAJORITIES_RING = "majorities-ring"  # each node reaches a different majority (Jepsen)


class Direction(StrEnum):
    """Which messages of the target a one-way partition cuts."""

    INBOUND = "inbound"  # it can send but not receive
    OUTBOUND = "outbound"  # it can receive but not send


class DiskEffect(StrEnum):
    SLOW = "slow"  # every sync takes longer
    STALL = "stall"  # no sync ends until it is healed
    FULL = "full"  # every write is refused; the node ends, and starts again when healed
    LOSE_UNSYNCED = "lose-unsynced"  # power loss: unsynced writes are lost; healed by a start


@dataclass(frozen=True, slots=True)
class DiskFault:
    effect: DiskEffect
    slow_ns: int = 0  # SLOW: added to every sync
    torn: bool = False  # LOSE_UNSYNCED: a random part is left, possibly of a single write


@dataclass(frozen=True, slots=True)
class PlannedFault(Fault):
    """One fault: when, what, and on which nodes.

    ``targets`` has a target expression for each family with the fault: both, or the one in the
    scenario. "all" stands for every node or link, or for a shape or command without a target. If
    the scenario has one target for both, the side that runs first resolves it, and the other side
    gets the same nodes. What it does to messages is that of a ``Fault``; a stutter has a delay too.
    """

    number: int  # from 1, in order of time
    kind: FaultKind
    at_ns: int
    until_ns: int | None  # None: until everything is healed at the end of the load
    targets: Mapping[Family, str]
    shared_target: bool  # both sides get the nodes of the first
    shape: PartitionShape | None = None
    sides: tuple[tuple[str, ...], ...] = ()  # of PartitionShape.NODES
    direction: Direction = Direction.INBOUND  # of PartitionShape.ONE_WAY
    spare: str = ""  # of FaultKind.REPLACE: the node that replaces the target
    clock: ClockFault | None = None  # of FaultKind.CLOCK
    disk: DiskFault | None = None  # of FaultKind.DISK

    @property
    def takes_down(self) -> bool:
        """Whether its nodes are down until it is healed, or for good."""
        downs = (DiskEffect.FULL, DiskEffect.LOSE_UNSYNCED)
        ends = self.disk is not None and self.disk.effect in downs
        kinds = (FaultKind.KILL, FaultKind.STOP, FaultKind.WIPE, FaultKind.REPLACE)
        return ends or self.kind in kinds

    @property
    def deafens(self) -> bool:
        """Whether its nodes can send but not receive."""
        return self.shape is PartitionShape.ONE_WAY and self.direction is Direction.INBOUND


@dataclass(frozen=True, slots=True)
class LinkRule(Fault):
    """What happens to messages from ``source`` to ``destination``, nodes or clients."""

    source: str
    destination: str

    @property
    def verb(self) -> str:
        """Return what becomes of a message that the rule strikes."""
        if self.loss:
            return "dropped"
        if self.duplicate:
            return "duplicated"
        if self.reorder:
            return "reordered"
        return "throttled" if self.bytes_per_s else "delayed"


@dataclass(frozen=True, slots=True)
class ResolvedFault:
    """A planned fault with its roles resolved: what the nemesis does, and what the history says."""

    planned: PlannedFault
    nodes: tuple[NodeId, ...]  # to do something to, or the targets of a link fault
    # Of a partition, clients included: between any two of them messages are lost. Empty when the
    # partition makes no sides (a ring).
    sides: tuple[tuple[str, ...], ...]
    links: tuple[LinkRule, ...]  # every direction listed
    words: str  # "kill the leader (n3)"


@dataclass(frozen=True, slots=True)
class ClusterView:
    """What must be known of a cluster to resolve roles, at the moment a fault is due."""

    family: Family
    has_leader: bool  # whether there is ever one
    nodes: tuple[NodeId, ...]  # the members, as far as this run has changed them
    alive: frozenset[NodeId]
    leader: NodeId | None  # of the highest term, if one is known
    clients: Mapping[str, NodeId]  # client -> home node
    owners: Mapping[str, tuple[NodeId, ...]] = field(default_factory=dict)  # key -> preference list
    leaders: frozenset[NodeId] = frozenset()  # whoever leads some of the keys, or all
    regions: Mapping[str, str] = field(default_factory=dict)  # node, spare or client -> region


@dataclass(frozen=True, slots=True)
class Timing:
    """How long each part of a run takes."""

    warmup_ns: int  # part of the load that no measure counts
    duration_ns: int  # of the load, warm-up included
    settle_ns: int  # at most, after healing: until replicas are equal
    operation_timeout_ns: int  # what a client waits for an operation, redirections included


@dataclass(frozen=True, slots=True)
class BackendChoice:
    """Which backend serves a side, and its settings."""

    name: str  # as given: "raft", or "package.module:attribute"
    path: str  # "package.module:attribute"
    settings: Any  # an instance of the backend's settings_type


@dataclass(frozen=True, slots=True)
class Expectation:
    """One line that a run is judged by.

    Either ``check`` (a finding by name) is to have ``verdict``, or ``measure`` (a dotted path into
    the side's findings) is to lie within the bounds given.
    """

    place: str  # "expect[2]"
    side: Family
    check: str | None = None
    verdict: str | None = None  # "valid" or "violated"
    measure: str | None = None
    below: float | None = None
    above: float | None = None
    equals: float | None = None
