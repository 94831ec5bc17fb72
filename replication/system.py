"""The interface between a cluster under test and the runner of a plan.

A :class:`System` is a cluster as ``replication.running.runner`` sees it. It may consist of node
processes (``replication.running.cluster``), of the same cores in virtual time
(``replication.running.simulation``), or of a real database (``replication.addons.engines``). The
runner decides what happens and when; a system does it and reports what it saw.

A system has four duties:

1. **One clock.** All times that it reports (events, counters, evidence) are those of ``clock``.
2. **Link, clock and disk faults outlast a process.** Each call sets the whole state and replaces
   the previous one. The call may come while the node is paused or down. The state is in force
   before a process that starts or resumes handles any message.
3. **Evidence.** A call that does something to a node returns what was observed, not what was
   intended. A fault without evidence counts as not effective.
4. **At most one answer for each attempt,** in any order. If there is none, the client gives up.

Calls for one node never overlap, those for different nodes may.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Protocol, TypeAlias, runtime_checkable

from replication.errors import NodeFailed as NodeFailed
from replication.errors import ReplicationError
from replication.history import LinkTotals, MachineReport, NodeEvent
from replication.node.arrivals import Arrival
from replication.node.progress import ProgressReport
from replication.node.version_changes import VersionReport
from replication.plan.model import ClockFault, LinkRule
from replication.plan.plan import Plan
from replication.plan.triggers import Trigger
from replication.protocol import Family, NodeId
from replication.running.client.attempts import Attempt, AttemptSink
from replication.v1 import control_pb2, event_pb2

Link: TypeAlias = tuple[str, str]  # source and destination, nodes or clients


class NoAnswer(ReplicationError):
    """A node did not respond to a query, or does not support it. The message gives the reason."""


@dataclass(frozen=True, slots=True)
class Evidence:
    """An observation that shows whether injecting or healing a fault had the intended effect."""

    description: str
    confirmed: bool  # whether it proves the intended effect
    # If it is a count: the ends of each link, or the node, at which it was taken.
    counted_at: Sequence[Sequence[str]] = field(default=(), kw_only=True, compare=False)


@dataclass(frozen=True, slots=True)
class DiskState:
    """The faults that are currently injected into a node's disk."""

    slow_ns: int = 0  # added to every sync
    stalled: bool = False  # no sync completes
    full: bool = False  # every write fails, which makes the node exit


@dataclass(frozen=True, slots=True)
class DiskCounts:
    """The numbers of syncs and writes that disk faults have affected, across restarts."""

    slowed: int = 0
    stalled: int = 0
    refused: int = 0  # writes; not counted if the node exits at the first one


@dataclass(slots=True)
class SystemObservations:
    """The events, counters and measurements that a cluster collected during a run.

    A field keeps its empty default if the cluster cannot measure it.
    """

    events: list[NodeEvent] = field(default_factory=list)  # in order of time
    links: LinkTotals = field(default_factory=LinkTotals)
    link_bytes: dict[tuple[NodeId, NodeId], int] = field(default_factory=dict)  # by link
    cpu_seconds: dict[NodeId, float] = field(default_factory=dict)
    counters: dict[NodeId, dict[str, int]] = field(default_factory=dict)
    progress: Sequence[ProgressReport] = ()  # of replication, in order of time for each node
    machine: MachineReport = field(default_factory=MachineReport)  # CPU contention during the load
    conditions: str = ""  # real databases: the failover mechanism and non-default settings
    polled_every_ns: int = 0  # interval of leader polls for nodes without events, else 0
    simulated_disks: bool = False  # FUSE disks, whose syncs return immediately
    arrivals: Sequence[Arrival] = field(default=(), kw_only=True)  # at restarted and new nodes
    sync_ns_p50: int | None = None  # disk sync latency
    sync_ns_p99: int | None = None
    # In order of time. They may be decoded on demand, so iterate over them only once.
    versions: Iterable[VersionReport] = field(default=(), kw_only=True)


@dataclass(slots=True)
class ResourceUsage:
    """Counters of what a cluster has used so far. A field is empty if it is not measured."""

    node_cpu_s: dict[NodeId, float] = field(default_factory=dict)  # of nodes with a CPU limit
    node_cores: float = 1.0  # that limit
    syncs: dict[NodeId, float] = field(default_factory=dict)  # the number of disk syncs
    sync_s: dict[NodeId, float] = field(default_factory=dict)  # their total duration
    proxy_cpu_s: float = 0.0  # of a process of ours that requests pass through
    idle_s: float | None = None  # mean idle time of the cores, if the nodes run on this machine
    # The CPU time of their cgroup divided by its quota, if it has one.
    quota_use_s: float | None = field(default=None, kw_only=True)
    node_sent_bytes: dict[NodeId, float] = field(default_factory=dict, kw_only=True)  # to peers


class Clock(Protocol):
    """The clock that timestamps a run's history, in nanoseconds since the system was created.

    It advances at roughly the same rate as asyncio's timers.
    """

    def now_ns(self) -> int:
        """Return the nanoseconds that have passed since the system was created."""

    def earliest_start_ns(self) -> int:
        """Return the earliest time at which a workload can start, allowing for its preparation."""

    def unix_ns(self) -> int:
        """Return the Unix time, in nanoseconds, at which this clock read 0."""

    def cpu_s(self) -> float:
        """Return the CPU seconds that this process has used.

        Returns 0 if this process does not compete with the nodes for CPU.
        """

    def at(self, when_ns: int, call: Callable[[], None]) -> None:
        """Schedule ``call`` for the time ``when_ns``, or as soon as possible if that has passed.

        The call cannot be cancelled.
        """

    def sleep_until(self, when_ns: int) -> Awaitable[None]:
        """Wait until this clock reads ``when_ns``."""


class Connection(Protocol):
    """One client's connection to all nodes."""

    def submit(self, attempt: Attempt) -> bool:
        """Send one attempt of a request to its node, and return whether it was sent.

        Nothing is sent if the client has no connection to that node.
        """


class System(Protocol):
    """The interface through which the runner starts, faults, observes and stops a cluster."""

    simulated: bool
    failures: list[NodeFailed]  # nodes that exited unexpectedly
    failed: asyncio.Event  # set at the first failure

    @property
    def clock(self) -> Clock:
        """The clock of the history's timestamps."""

    # Lifecycle.

    async def start(self) -> None:
        """Start all nodes, and raise NodeFailed if one does not start.

        Must be called in a running event loop.
        """

    async def unavailability_reason(self, members: Sequence[NodeId]) -> str:
        """Return why the nodes ``members`` cannot yet serve all clients, or "" if they can."""

    async def stop(self) -> None:
        """Stop all nodes, whatever state they are in. Safe to call after a failed start."""

    # Nodes.

    def is_running(self, node: NodeId) -> bool:
        """Return whether the node has a process, paused or not."""

    def is_up(self, node: NodeId) -> bool:
        """Return whether the node has a process that can answer: started and not paused."""

    async def start_node(self, node: NodeId) -> Evidence:
        """Start a node that is down; return when it answers."""

    async def kill(self, node: NodeId) -> Evidence:
        """Kill a node's process. Everything that it wrote to disk survives, even if unsynced."""

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        """Simulate a power loss: kill a node if it runs, and discard its unsynced writes.

        If ``torn`` is set, only some of the unsynced writes are discarded.
        """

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

    async def affected_message_counts(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        """Return, for each link, how many messages a fault has affected so far.

        ``verb`` selects the effect to count, such as "dropped" or "delayed".
        """

    async def set_clock(self, node: NodeId, fault: ClockFault) -> tuple[int, int]:
        """Replace a node's clock fault with ``fault``.

        Returns the error of the node's wall clock in nanoseconds, as (before, after) the change.
        Raises ConfigError if the drift would stop the node's clocks.
        """

    async def set_disk(self, node: NodeId, state: DiskState) -> DiskCounts:
        """Replace a node's disk faults with ``state``.

        Returns how many syncs and writes the disk faults have affected so far.
        """

    def full_disk_evidence(self, node: NodeId) -> Evidence:
        """Return evidence of whether a node exited because its disk was full."""

    # Observation.

    async def statuses(
        self, nodes: Iterable[NodeId], timeout_s: float = 1.0
    ) -> dict[NodeId, control_pb2.NodeStatus]:
        """Return the status of each node that answers."""

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        """Return the keys and versions that a node stores, without the values.

        Raises NoAnswer if the node does not respond.
        """

    async def measure_cpu_contention(self, until_ns: int) -> None:
        """Measure, until ``until_ns``, how long the nodes and this process wait for a CPU core."""

    def observations(self) -> SystemObservations:
        """Return counters and observations; they are complete after ``stop``."""

    # Requests.

    def connect(self, client: str, sink: AttemptSink) -> Connection:
        """Return the connection of ``client`` to the nodes; results go to ``sink``."""

    async def command(
        self, node: NodeId, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        """Send an operator's command to a node; raises OperationError if it fails."""


@runtime_checkable
class TriggerSource(Protocol):
    """A ``System`` that can stop a node in the middle of a step. Only a simulation is one."""

    async def wait_for_event(
        self, trigger: Trigger, accepts: Callable[[NodeId, bool], bool], rng: Random
    ) -> tuple[NodeId, Callable[[], None]]:
        """Wait until a node has the trigger's event, and stop the node within that step.

        ``accepts`` receives a node and whether it is a leader, and returns whether its event
        counts. Returns the node and a function that lets it continue, which must be called.
        """


@runtime_checkable
class UsageSource(Protocol):
    """A ``System`` that can say which of its resources limits its capacity."""

    async def resource_usage(self) -> ResourceUsage:
        """Return the counters of the nodes that are up."""


@runtime_checkable
class WallClockSource(Protocol):
    """A ``System`` that knows the wall clocks of its nodes' machines, which clients there share."""

    def wall_ns(self, node: NodeId) -> int:
        """Return the Unix time on that clock, with its faults, even if the node is down."""


@runtime_checkable
class CpuLimitedSystem(Protocol):
    """A ``System`` on real processes that honours ``cluster.cpu_share``."""

    async def lift_cpu_limits(self) -> None:
        """Let the nodes that are up use a whole core. One that does not answer keeps its share."""


@runtime_checkable
class CoreSystem(Protocol):
    """A ``System`` whose nodes are cores. Listing their contents does not block them."""

    async def reports_progress(self, node: NodeId) -> bool:
        """Return whether the core of a node that is up has ``replication_progress``."""


class BackendSystem(System, Protocol):
    """A ``System`` implemented by a backend that starts and controls its own nodes."""

    def __init__(self, plan: Plan, family: Family, folder: Path) -> None:
        """Create the system without starting anything. Needs a running loop."""

    @staticmethod
    def refusals(plan: Plan, family: Family) -> Iterable[str]:
        """Yield a message for each part of ``plan`` that the system does not support."""


_LEADERLESS_ROLES = {event_pb2.ROLE_UNSPECIFIED, event_pb2.ROLE_REPLICA}
# A result of ``not_serving_reason`` that waiting cannot change.
NO_MAJORITY_LEFT = "too many nodes are permanently excluded, and the others are not a majority"


def without_excluded(
    nodes: Iterable[NodeId], statuses: Mapping[NodeId, control_pb2.NodeStatus]
) -> list[NodeId]:
    """Return ``nodes`` without those that report that they will never serve again, by design."""
    excluded = {node for node, status in statuses.items() if status.role == event_pb2.ROLE_EXCLUDED}
    return [node for node in nodes if node not in excluded]


def not_serving_reason(
    nodes: Iterable[NodeId], statuses: Mapping[NodeId, control_pb2.NodeStatus]
) -> str:
    """Return why ``nodes`` are not ready to serve clients, or "" if they are ready.

    Leader-based nodes are ready when their statuses all name the same leader. Leaderless nodes are
    ready when no replica suspects another. Leaders without a term, as in multi-leader replication,
    need not agree on one leader. Excluded nodes are not waited for.
    """
    nodes = tuple(nodes)
    members = without_excluded(nodes, statuses)
    if nodes and 2 * len(members) <= len(nodes):
        return NO_MAJORITY_LEFT
    for node in members:
        if node not in statuses:
            return f"{node} does not respond"
    waiting = [node for node in members if not statuses[node].serving]
    if waiting:
        first = statuses[waiting[0]]
        lacks_leader = first.role not in _LEADERLESS_ROLES and not first.leader
        why = "no leader is known to" if lacks_leader else "status().serving is false on"
        return f"{why} {', '.join(waiting)}"
    for node in members:
        suspected = [
            peer.node for peer in statuses[node].peers if not peer.alive and peer.node in members
        ]
        if statuses[node].role in _LEADERLESS_ROLES and suspected:
            return f"{node} cannot reach {', '.join(suspected)}"
    followed = sorted({statuses[node].leader for node in members if statuses[node].term} - {""})
    if len(followed) > 1:
        return f"the nodes disagree on the leader: some follow {' and others '.join(followed)}"
    roles = {statuses[node].role for node in members}
    if event_pb2.ROLE_LEADER in roles or roles <= _LEADERLESS_ROLES:
        return ""
    followed = sorted({statuses[node].leader for node in members} - {""})
    return f"no node is leader, but some nodes follow {' or '.join(followed)}"
