"""The interface between a cluster under test and the runner of a plan.

A :class:`System` is a cluster as ``replication.runner`` sees it. It may consist of node
processes (``replication.cluster``), of the same cores in virtual time (``replication.simulation``),
or of a real database (``replication.engines``). The runner decides what happens and when; a system
does it and reports what it saw.

A system has four duties:

1. **One clock.** All times that it reports (events, counters, evidence) are those of ``clock``.
2. **Link, clock and disk faults outlast a process.** Each call sets the whole state and replaces
   the previous one. The state also applies to a process that starts or resumes later.
3. **Evidence.** A call that does something to a node returns what was observed, not what was
   intended. A fault without evidence counts as not effective.
4. **At most one answer for each attempt,** in any order. If there is none, the client gives up.

Calls for one node never overlap, those for different nodes may.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol, TypeAlias

from replication.client.session import Attempt, Sink
from replication.errors import ReplicationError
from replication.history import LinkTotals, MachineReport, NodeEvent
from replication.history.delays import Spans
from replication.node.progress import Report
from replication.plan.model import ClockFault, LinkRule
from replication.plan.plan import Plan
from replication.protocol import Family, NodeId
from replication.v1 import control_pb2, event_pb2

Link: TypeAlias = tuple[str, str]  # source and destination, nodes or clients


class NodeFailed(ReplicationError):
    """A node did not start or exited unexpectedly, or the cluster does not serve."""

    def __init__(self, node: str, words: str) -> None:
        super().__init__(words)
        self.node = node


class NoAnswer(ReplicationError):
    """A node did not answer, or cannot; the message says why."""


@dataclass(frozen=True, slots=True)
class Evidence:
    """An observation after a fault was injected or healed."""

    words: str
    shown: bool  # whether it proves the intended effect


@dataclass(frozen=True, slots=True)
class DiskState:
    """The faults of a node's disk."""

    slow_ns: int = 0  # added to every sync
    stalled: bool = False  # no sync completes
    full: bool = False  # every write fails, which makes the node exit


@dataclass(frozen=True, slots=True)
class DiskCounts:
    """How many syncs and writes were affected since the node started."""

    slowed: int = 0
    stalled: int = 0
    refused: int = 0  # writes; not counted if the node exits at the first one


@dataclass(slots=True)
class Account:
    """The counters and observations of a system; empty where it has none."""

    events: list[NodeEvent] = field(default_factory=list)  # in order of time
    links: LinkTotals = field(default_factory=LinkTotals)
    link_bytes: dict[tuple[NodeId, NodeId], int] = field(default_factory=dict)  # by link
    cpu_seconds: dict[NodeId, float] = field(default_factory=dict)
    counters: dict[NodeId, dict[str, int]] = field(default_factory=dict)
    delays: Spans = field(default_factory=dict)  # one way, by leg (``replication.history.delays``)
    progress: Sequence[Report] = ()  # of replication, in order of time for each node
    machine: MachineReport = field(default_factory=MachineReport)  # CPU contention during the load
    conditions: str = ""  # real databases: the failover mechanism and non-default settings
    polled_every_ns: int = 0  # interval of leader polls for nodes without events, else 0
    simulated_disks: bool = False  # real databases: syncs return immediately
    sync_ns_p50: int | None = None  # disk sync latency
    sync_ns_p99: int | None = None


class Clock(Protocol):
    """The time of one history in nanoseconds. Waiting with asyncio takes roughly the same time."""

    def now_ns(self) -> int:
        """Return the time since the system was made."""

    def soon_ns(self) -> int:
        """Return the earliest start time that leaves enough time to prepare a load."""

    def unix_ns(self) -> int:
        """Return the Unix time at time 0."""

    def cpu_s(self) -> float:
        """Return the CPU time of this process; 0 if it does not compete with the nodes for CPU."""

    def at(self, when_ns: int, call: Callable[[], None]) -> None:
        """Call ``call`` at ``when_ns``, or soon if that has passed. It cannot be cancelled."""

    def sleep_until(self, when_ns: int) -> Awaitable[None]:
        """Return at ``when_ns``."""


class Connection(Protocol):
    """One client's connection to all nodes."""

    def submit(self, attempt: Attempt) -> bool:
        """Begin the attempt; return False if its node is not connected and nothing was sent."""


class System(Protocol):
    """One cluster under test, from before its start to after its end."""

    simulated: bool
    failures: list[NodeFailed]  # nodes that exited unexpectedly
    failed: asyncio.Event  # set at the first failure

    @property
    def clock(self) -> Clock:
        """The clock of the history's timestamps."""

    # Lifecycle.

    async def start(self) -> None:
        """Start all members; raise NodeFailed if one does not start. Needs a running loop."""

    async def missing(self, members: Sequence[NodeId]) -> str:
        """Return why ``members`` do not serve all clients in full, "" if they do."""

    async def stop(self) -> None:
        """Stop everything in whatever state it is, also after a failed start."""

    # Nodes.

    def is_running(self, node: NodeId) -> bool:
        """Return whether the node has a process, paused or not."""

    def is_up(self, node: NodeId) -> bool:
        """Return whether the node has a process that can answer: started and not paused."""

    async def start_node(self, node: NodeId) -> Evidence:
        """Start a node that is down; return when it answers."""

    async def kill(self, node: NodeId) -> Evidence:
        """Kill a node. Its writes survive, synced or not."""

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        """Kill a node and drop its unsynced writes, or with ``torn`` only some of them."""

    async def terminate(self, node: NodeId) -> Evidence:
        """Shut a node down gracefully; return when it has exited."""

    async def wipe(self, node: NodeId) -> Evidence:
        """Delete the store of a node that is down."""

    async def pause(self, node: NodeId) -> Evidence:
        """Suspend a node; its connections stay open."""

    async def resume(self, node: NodeId) -> Evidence:
        """Let a paused node continue."""

    # Links, clocks and disks.

    async def set_links(self, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        """Replace all link rules with ``rules``; return when they apply on every node.

        A system that cannot count messages between nodes returns evidence of what it did instead.
        """

    async def struck(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        """Return how many messages were ``verb`` ("dropped", "delayed" ...) on each link so far."""

    async def set_clock(self, node: NodeId, fault: ClockFault) -> tuple[int, int]:
        """Set a node's clock fault; return the error of its wall clock before and after, in ns."""

    async def set_disk(self, node: NodeId, state: DiskState) -> DiskCounts:
        """Replace the disk fault of a node; return the affected syncs so far."""

    def refused_write(self, node: NodeId) -> Evidence:
        """Describe how a node exited; this proves the fault if the cause was a full disk."""

    # Observation.

    async def statuses(
        self, nodes: Iterable[NodeId], timeout_s: float = 1.0
    ) -> dict[NodeId, control_pb2.NodeStatus]:
        """Return the status of each node that answers."""

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        """Return every key that a replica holds, without values; may raise NoAnswer."""

    async def watch_machine(self, until_ns: int) -> None:
        """Measure until then how long nodes and this process wait for a CPU core."""

    def account(self) -> Account:
        """Return counters and observations; they are complete after ``stop``."""

    # Requests.

    def connect(self, client: str, sink: Sink) -> Connection:
        """Return the connection of ``client`` to the nodes; results go to ``sink``."""

    async def command(
        self, node: NodeId, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        """Send an operator's command to a node; raises OperationError if it fails."""


class OwnSystem(System, Protocol):
    """A system that a backend provides itself (``replication.protocol.Backend``)."""

    def __init__(self, plan: Plan, family: Family, folder: Path) -> None:
        """Create the system without starting anything. Needs a running loop."""

    @staticmethod
    def refusals(plan: Plan, family: Family) -> Iterable[str]:
        """Yield a message for each part of ``plan`` that the system does not support."""


_WITHOUT_LEADER = {event_pb2.ROLE_UNSPECIFIED, event_pb2.ROLE_REPLICA}


def not_serving(nodes: Iterable[NodeId], found: Mapping[NodeId, control_pb2.NodeStatus]) -> str:
    """Return why ``nodes`` are not fully serving, according to their statuses; "" if they are.

    They are if all know the same leader, or if no replica suspects another. Leaders without a term,
    as in multi-leader replication, need not agree on one leader.
    """
    members = tuple(nodes)
    for node in members:
        if node not in found:
            return f"{node} does not respond"
    waiting = [node for node in members if not found[node].serving]
    if waiting:
        first = found[waiting[0]]
        lacks_leader = first.role not in _WITHOUT_LEADER and not first.leader
        why = "no leader is known to" if lacks_leader else "status().serving is false on"
        return f"{why} {', '.join(waiting)}"
    for node in members:
        suspected = [
            peer.node for peer in found[node].peers if not peer.alive and peer.node in members
        ]
        if found[node].role in _WITHOUT_LEADER and suspected:
            return f"{node} cannot reach {', '.join(suspected)}"
    followed = sorted({found[node].leader for node in members if found[node].term} - {""})
    if len(followed) > 1:
        return f"the nodes disagree on the leader: some follow {' and others '.join(followed)}"
    roles = {found[node].role for node in members}
    if event_pb2.ROLE_LEADER in roles or roles <= _WITHOUT_LEADER:
        return ""
    followed = sorted({found[node].leader for node in members} - {""})
    return f"no node is leader, but some nodes follow {' or '.join(followed)}"
