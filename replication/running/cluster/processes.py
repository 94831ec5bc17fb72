"""Runs a built-in protocol's nodes as processes, behind the ``System`` interface.

It also collects the nodes' counters and events for the history, and measures the machine:
disk sync latency, and how long processes waited for a core.
"""

import asyncio
import heapq
import json
import os
import secrets
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, suppress
from copy import deepcopy
from dataclasses import replace
from pathlib import Path

from replication.errors import ConfigError
from replication.history import LinkTotals, NodeEvent
from replication.node.arrivals import Arrival
from replication.node.clock import require_running_clock
from replication.node.progress import ProgressReport
from replication.node.progress_file import decode_reports, decode_version_reports
from replication.node.version_changes import VersionReport
from replication.plan.model import ClockFault, LinkRule
from replication.plan.plan import Plan
from replication.plan.workloads.operations import named_rng
from replication.protocol import Family, NodeId
from replication.running.client.attempts import AttemptSink
from replication.running.client.grpc_client import Pipelines
from replication.running.cluster.control import ControlCallFailed, ControlClient
from replication.running.cluster.cores import CoreAllocation, CpuShares, allocate_cores
from replication.running.cluster.cpu_contention import (
    CpuContentionMonitor,
    idle_core_s,
    quota_use_s,
)
from replication.running.cluster.launcher import Cluster, ClusterSpec
from replication.running.cluster.links import AttemptTransport, ClientLink, ClientLinks
from replication.running.cluster.machine import LocalMachine, Machine
from replication.running.cluster.node_faults import EnforcedFaults
from replication.running.cluster.ports import ClientAccess
from replication.running.host.arrivals import decode_arrivals
from replication.running.host.config import ARRIVALS_FILE, EVENTS_FILE, PROGRESS_FILE, SYNC_ALWAYS
from replication.running.host.timers import TimerfdClock
from replication.running.runner.lag import progress_key_stride
from replication.system import (
    DiskCounts,
    DiskState,
    Evidence,
    Link,
    NoAnswer,
    ResourceUsage,
    SystemObservations,
    not_serving_reason,
)
from replication.util.portability import require_linux, usable_cores
from replication.v1 import control_pb2

SYNC_COUNT = 100
SYNC_BYTES = 200
SYNC_SECONDS_MAX = 0.5
_HOST_COUNTERS = ("inbox_refused", "persists", "syncs")


class NodeCounters:
    """Sums the counters that nodes report in their status, across restarts.

    Counters reset on each restart, so the last status of every process is kept. Counts since the
    last status poll are lost when a node is killed.
    """

    def __init__(self) -> None:
        self._last_statuses: dict[tuple[NodeId, int], control_pb2.StatusResponse] = {}
        self._baselines: dict[tuple[NodeId, int], control_pb2.StatusResponse] = {}

    def reset(self) -> None:
        """Count from the last recorded statuses on."""
        self._baselines |= self._last_statuses
        self._last_statuses = {}

    def _statuses(self) -> Iterator[tuple[NodeId, control_pb2.StatusResponse]]:
        for (node, pid), answer in sorted(self._last_statuses.items()):
            baseline = self._baselines.get((node, pid))
            yield node, answer if baseline is None else _counts_since(baseline, answer)

    def record(self, responses: Mapping[NodeId, control_pb2.StatusResponse]) -> None:
        for node, answer in responses.items():
            self._last_statuses[node, answer.host.pid] = answer

    def _links(self) -> Iterator[tuple[NodeId, control_pb2.LinkStatus]]:
        for node, answer in self._statuses():
            yield from ((node, link) for link in answer.host.links)

    def link_counts(self, counter: str) -> dict[Link, int]:
        """Return the total of ``counter``, such as "dropped", for each link between nodes."""
        counts: Counter[Link] = Counter()
        for node, link in self._links():
            if counter == "dropped":
                counts[node, link.peer] += link.outbound_dropped
                counts[link.peer, node] += link.inbound_dropped
            else:
                counts[node, link.peer] += getattr(link, counter)
        return dict(counts)

    def link_totals(self) -> LinkTotals:
        totals = LinkTotals()
        for _, link in self._links():
            totals.messages += link.messages_sent
            totals.bytes += link.bytes_sent
            totals.frames += link.frames_sent
            totals.dropped += link.outbound_dropped + link.inbound_dropped + link.queue_dropped
        return totals

    def disk_counts(self, node: NodeId) -> DiskCounts:
        hosts = [answer.host for name, answer in self._statuses() if name == node]
        slowed = sum(host.syncs_slowed for host in hosts)
        return DiskCounts(slowed, sum(host.syncs_stalled for host in hosts))

    def cpu_seconds(self) -> dict[NodeId, float]:
        """Return the CPU time of each node, summed over its restarts."""
        seconds: dict[NodeId, float] = {}
        for node, answer in self._statuses():
            seconds[node] = round(seconds.get(node, 0.0) + answer.host.cpu_seconds, 3)
        return dict(sorted(seconds.items()))

    def counters(self) -> dict[NodeId, dict[str, int]]:
        """Return each node's protocol and host counters, summed over its restarts."""
        totals: dict[NodeId, Counter[str]] = {}
        for node, answer in self._statuses():
            counts = totals.setdefault(node, Counter())
            counts.update(answer.status.counters)
            for name in _HOST_COUNTERS:
                counts[f"host.{name}"] += getattr(answer.host, name)
        return {node: dict(sorted(counts.items())) for node, counts in totals.items()}


def _counts_since(
    baseline: control_pb2.StatusResponse, latest: control_pb2.StatusResponse
) -> control_pb2.StatusResponse:
    """Return a copy of ``latest`` whose counters begin at ``baseline``, of the same process."""
    result = deepcopy(latest)
    for name in ("cpu_seconds", *_HOST_COUNTERS):
        setattr(result.host, name, getattr(latest.host, name) - getattr(baseline.host, name))
    for name, count in latest.status.counters.items():
        result.status.counters[name] = max(0, count - baseline.status.counters.get(name, 0))
    links = {link.peer: link for link in result.host.links}
    for before in baseline.host.links:
        for counter, count in before.ListFields():
            if counter.type == counter.TYPE_UINT64:
                link = links[before.peer]
                setattr(link, counter.name, getattr(link, counter.name) - count)
    return result


def measure_fdatasync(folder: Path) -> tuple[int, int]:
    """Return (p50, p99) of an append followed by fdatasync in ``folder``, in nanoseconds.

    A report must state the disk's speed: some disks flush in 0.1 ms, others in 10 ms.
    """
    path = folder / "fdatasync.tmp"
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    durations_ns: list[int] = []
    data = bytes(SYNC_BYTES)
    try:
        begin = time.monotonic()
        while len(durations_ns) < SYNC_COUNT and time.monotonic() - begin < SYNC_SECONDS_MAX:
            start = time.monotonic_ns()
            os.write(descriptor, data)
            os.fdatasync(descriptor)
            durations_ns.append(time.monotonic_ns() - start)
    finally:
        os.close(descriptor)
        path.unlink()
    durations_ns.sort()
    return durations_ns[len(durations_ns) // 2], durations_ns[int(len(durations_ns) * 0.99)]


def read_events(folder: Path, zeros_ns: Mapping[NodeId, int]) -> list[NodeEvent]:
    """Return the events that the nodes have logged, sorted by time.

    ``zeros_ns`` has, for each node, the time on its machine's monotonic clock that becomes time 0.
    A line that was truncated by a kill is skipped.
    """
    events: list[NodeEvent] = []
    for node, zero_ns in zeros_ns.items():
        with suppress(FileNotFoundError):
            events += parse_events((folder / node / EVENTS_FILE).read_bytes(), zero_ns)
    return sorted(events, key=lambda event: event.time_ns)


def parse_events(lines: bytes, zero_ns: int) -> Iterator[NodeEvent]:
    """Yield the events in a chunk of one node's event log."""
    for line in lines.splitlines():
        try:
            fields = json.loads(line)
        except ValueError:
            continue
        time_ns = fields.pop("t") - zero_ns
        yield NodeEvent(time_ns, fields.pop("node"), fields.pop("event"), fields)


def read_progress(folder: Path, zeros_ns: Mapping[NodeId, int]) -> list[ProgressReport]:
    """Return the replication progress reports that the nodes recorded, sorted by time.

    Times are relative to ``zeros_ns``, as in ``read_events``.
    """
    reports: list[ProgressReport] = []
    for node, zero_ns in zeros_ns.items():
        with suppress(FileNotFoundError):
            reports += decode_reports((folder / node / PROGRESS_FILE).read_bytes(), node, zero_ns)
    return sorted(reports, key=lambda report: report[0])


def read_versions(folder: Path, zeros_ns: Mapping[NodeId, int]) -> Iterator[VersionReport]:
    """Yield the version changes that the nodes recorded, in order of time."""
    by_node = []
    for node, zero_ns in zeros_ns.items():
        with suppress(FileNotFoundError):
            lines = (folder / node / PROGRESS_FILE).read_bytes()
            by_node.append(decode_version_reports(lines, node, zero_ns))
    yield from heapq.merge(*by_node, key=lambda report: report[0])


def read_arrivals(folder: Path, zeros_ns: Mapping[NodeId, int]) -> list[Arrival]:
    """Return the data that restarted and new nodes received, timed as in ``read_events``."""
    arrivals: list[Arrival] = []
    for node, zero_ns in zeros_ns.items():
        with suppress(FileNotFoundError):
            arrivals += decode_arrivals((folder / node / ARRIVALS_FILE).read_bytes(), node, zero_ns)
    return arrivals


CONNECT_TIMEOUT_S = 10.0


def check_can_run_processes(plan: Plan) -> None:
    """Raise ConfigError if the plan's nodes can't run as processes on this machine."""
    # Imported here, because pydantic would slow the start of the cluster daemon.
    from replication.plan.schema.tables import NODES_MAX, PROCESSES_MAX

    require_linux()
    if len(plan.nodes) > PROCESSES_MAX:
        problem = f"{len(plan.nodes):,} nodes need one process each, but the limit is"
        limits = f"{PROCESSES_MAX}; replication simulate supports up to {NODES_MAX:,}"
        raise ConfigError([f"{plan.name}: {problem} {limits}"])


class ProcessSystem:
    """A cluster with one process per node, implementing the ``System`` interface.

    It must be created inside a running event loop.
    """

    simulated = False

    def __init__(
        self, spec: ClusterSpec, machines: Sequence[Machine] = (), *, long_running: bool = False
    ) -> None:
        """Create the cluster that ``spec`` describes, without starting it.

        A ``long_running`` cluster serves external applications instead of a scenario's workload, so
        no workload clients are connected to it (see also ``launcher.Cluster``).
        """
        self.clock = TimerfdClock()
        self._spec = spec
        self._long_running = long_running
        self._is_local = all(isinstance(machine, LocalMachine) for machine in machines)
        cluster = self.cluster = Cluster(spec, machines, long_running=long_running)
        # These are delegated to the cluster unchanged.
        self.failures, self.failed = cluster.failures, cluster.failed
        self.is_running, self.is_up = cluster.is_running, cluster.is_up
        self.kill, self.terminate = cluster.kill, cluster.terminate
        self.wipe, self.full_disk_evidence = cluster.wipe, cluster.disk_failure_evidence
        self._faults = EnforcedFaults(cluster)
        self._rng = named_rng(spec.seed, "wires", spec.family.value)
        self._client_rules: Sequence[LinkRule] = ()
        self._pipelines: Pipelines | None = None  # once the nodes serve
        self._clients: ClientLinks | None = None  # likewise
        self._may_exit: set[NodeId] = set()  # because a full disk may have refused a write
        self._counters = NodeCounters()
        self._sync_ns: tuple[int, int] | None = None
        self._contention = self._create_contention_monitor()
        self._resources = AsyncExitStack()

    def _create_contention_monitor(self) -> CpuContentionMonitor:
        return CpuContentionMonitor(lambda: self.cluster.pids().values())

    @property
    def _control(self) -> ControlClient:
        return self.cluster.control

    # Lifecycle.

    async def start(self) -> None:
        """Start all members and connect to them; raise NodeFailed if they do not serve."""
        self._spec.folder.mkdir(parents=True, exist_ok=True)
        if self._is_local and not self._long_running:
            self._sync_ns = await asyncio.to_thread(measure_fdatasync, self._spec.folder)
        await self._resources.enter_async_context(self.cluster)
        await self.cluster.wait_until_serving()
        if self._long_running:
            return
        pipelines = self._pipelines = Pipelines(
            self.cluster.endpoints, self._spec.access.token, shares_clock=self._is_local
        )
        self._resources.push_async_callback(pipelines.close)
        await self._connect_clients(pipelines)

    async def _connect_clients(self, pipelines: Pipelines) -> None:
        await pipelines.wait_until_open(CONNECT_TIMEOUT_S, self._spec.nodes)
        self._clients = ClientLinks(self._transport(pipelines), self.clock, self._rng)
        self._clients.set_rules(self._client_rules)

    def _transport(self, pipelines: Pipelines) -> AttemptTransport:
        return pipelines

    async def unavailability_reason(self, members: Sequence[NodeId]) -> str:
        return not_serving_reason(members, await self.statuses(members))

    async def stop(self) -> None:
        """Collect the final counters from the nodes, then stop the nodes."""
        try:
            await self._collect_measurements()
        finally:
            await self._stop_nodes()

    async def _collect_measurements(self) -> None:
        if self._pipelines is None:
            return
        up = [node for node in self._spec.all_nodes if self.is_up(node)]
        await self.statuses(up)

    async def _stop_nodes(self) -> None:
        try:
            await self._resources.aclose()
        finally:
            self.clock.close()

    # Nodes.

    async def start_node(self, node: NodeId) -> Evidence:
        return await self.cluster.start_node(node)

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        """Have the node discard what it has not synced, by its own account, and kill it."""
        evidence = [await self._discard_unsynced_writes(node, torn)]
        if self.is_running(node):
            evidence.append(await self.kill(node))
        return evidence

    async def _discard_unsynced_writes(self, node: NodeId, torn: bool) -> Evidence:
        if not self.is_up(node):
            if self._spec.sync == SYNC_ALWAYS:
                return Evidence(f"{node} had synced all that it acknowledged", True)
            reason = "without a simulated disk, only a node that runs can discard them"
            return Evidence(f"{node} kept its unsynced writes: {reason}", False)
        try:
            lost = await self._control.call(node, control_pb2.LosePowerRequest(torn=torn))
        except NoAnswer as error:
            return Evidence(str(error), False)
        torn_note = f"; a torn write kept {lost.kept_bytes} bytes" if torn else ""
        message = f"{node} lost {lost.lost_bytes} unsynced bytes by its own account{torn_note}"
        return Evidence(message, True)

    async def pause(self, node: NodeId) -> Evidence:
        # Its disk fault may end during the pause, when it cannot report its counts.
        if self._faults.delays_syncs(node):
            with suppress(NoAnswer):
                await self._host_status(node)
        return await self.cluster.pause(node)

    async def resume(self, node: NodeId) -> Evidence:
        evidence = await self.cluster.resume(node)
        if node in self._may_exit and not self._faults.is_disk_full(node):
            with suppress(NoAnswer):
                await self._host_status(node)
        return evidence

    # Links, clocks and disks.

    async def set_links(self, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        # The rules between nodes apply to attempts that go through a follower (``Attempt.via``).
        self._client_rules = rules
        if self._clients is not None:
            self._clients.set_rules(self._client_rules)
        await self._faults.set_links(rules)
        return ()

    async def affected_message_counts(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        await self.statuses([node for node in self._spec.all_nodes if self.is_up(node)])
        counted = self._counters.link_counts(verb)
        if self._clients is not None:
            for link, gate in self._clients.gates.items():
                counted[link] = counted.get(link, 0) + getattr(gate, verb)
        return {link: counted.get(link, 0) for link in links}

    async def set_clock(self, node: NodeId, fault: ClockFault) -> tuple[int, int]:
        require_running_clock(node, fault)
        true_ns = self._zeros_ns()[node] + self.clock.now_ns()
        before_ns = self._faults.wall_error_ns(node, true_ns)
        await self._faults.set_clock(node, fault, true_ns)
        host = await self._host_status(node)
        if host is None:
            return before_ns, self._faults.wall_error_ns(node, true_ns)
        return before_ns, host.wall_error_ns

    def wall_ns(self, node: NodeId) -> int:
        now_ns = self.clock.now_ns()
        error_ns = self._faults.wall_error_ns(node, self._zeros_ns()[node] + now_ns)
        return self.clock.unix_ns() + now_ns + error_ns

    async def set_disk(self, node: NodeId, state: DiskState) -> DiskCounts:
        """Set a node's disk fault; return how many syncs were slowed or stalled so far."""
        if state.full:
            self._may_exit.add(node)
            await self.cluster.expect_failure(node)
        was_stalled, earlier = self._faults.is_disk_stalled(node), self._counters.disk_counts(node)
        await self._faults.set_disk(node, state)
        await self._host_status(node)
        counts = self._counters.disk_counts(node)
        # A stall blocks only one sync, which may begin before the node reports its status.
        return counts if was_stalled else replace(counts, stalled=earlier.stalled)

    async def _host_status(self, node: NodeId) -> control_pb2.HostStatus | None:
        """Return the status of a node under its current faults; None if it is paused or down.

        If a full disk has refused one of its writes, wait for its exit, so that the caller can
        restart it. Raises NoAnswer if a node that is up does not answer.
        """
        if not self.is_up(node):
            return None
        try:
            response = await self._control.call(node, control_pb2.StatusRequest())
        except NoAnswer:
            if node in self._may_exit:
                await self.cluster.wait_for_failure(node)
            if self.is_running(node):
                raise
            return None
        self._counters.record({node: response})
        host: control_pb2.HostStatus = response.host
        if host.refused_write:
            await self.cluster.wait_for_failure(node)
        elif node in self._may_exit and not self._faults.is_disk_full(node):
            self._may_exit.remove(node)
            await self.cluster.expect_failure(node, False)
        return host

    async def lift_cpu_limits(self) -> None:
        for node in filter(self.is_up, self._spec.all_nodes):
            with suppress(ControlCallFailed):
                await self._control.call(node, control_pb2.LiftCpuLimitRequest())

    # Monitoring.

    async def statuses(
        self, nodes: Iterable[NodeId], timeout_s: float = 1.0
    ) -> dict[NodeId, control_pb2.NodeStatus]:
        """Return the statuses of nodes, and record their counters."""
        responses = await self._control.statuses(nodes, timeout_s)
        self._counters.record(responses)
        return {node: answer.status for node, answer in responses.items()}

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        return await self._control.contents(node)

    async def reports_progress(self, node: NodeId) -> bool:
        responses = await self._control.statuses([node])
        return all(response.host.reports_progress for response in responses.values())

    async def measure_cpu_contention(self, until_ns: int) -> None:
        await self._contention.measure_until(until_ns + self.clock.zero_ns)

    async def resource_usage(self) -> ResourceUsage:
        # With CPU shares, busy loops keep the cores from going idle (see ``cores``).
        usage = ResourceUsage(node_cores=self._spec.cpu_share)
        has_busy_loops = self._spec.cores is not None and self._spec.cores.kept_awake
        if self._is_local and not has_busy_loops:
            usage.idle_s, usage.quota_use_s = idle_core_s(), quota_use_s()
        up = [node for node in self._spec.all_nodes if self.is_up(node)]
        for node, answer in (await self._control.statuses(up, timeout_s=1.0)).items():
            usage.node_cpu_s[node] = answer.host.cpu_seconds
            usage.node_sent_bytes[node] = sum(link.bytes_sent for link in answer.host.links)
            usage.syncs[node], usage.sync_s[node] = answer.host.syncs, answer.host.sync_seconds
        return usage

    def _zeros_ns(self) -> Mapping[NodeId, int]:
        """Return what the monotonic clock of each node's machine read when ``clock`` read 0."""
        return dict.fromkeys(self._spec.all_nodes, self.clock.zero_ns)

    def observations(self) -> SystemObservations:
        p50_ns, p99_ns = self._sync_ns or (None, None)
        return SystemObservations(
            events=read_events(self._spec.folder, self._zeros_ns()),
            links=self._counters.link_totals(),
            link_bytes=self._counters.link_counts("bytes_sent"),
            arrivals=read_arrivals(self._spec.folder, self._zeros_ns()),
            cpu_seconds=self._counters.cpu_seconds(),
            counters=self._counters.counters(),
            progress=read_progress(self._spec.folder, self._zeros_ns()),
            versions=read_versions(self._spec.folder, self._zeros_ns()),
            machine=self._contention.report(),
            sync_ns_p50=p50_ns,
            sync_ns_p99=p99_ns,
        )

    # Workload.

    def connect(self, client: str, sink: AttemptSink) -> ClientLink:
        assert self._clients is not None, "the cluster was started"
        return self._clients.connect(client, sink)

    async def command(
        self, node: NodeId, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        return await self._control.command(node, request, timeout_s)


def allocate_planned_cores(sides: Sequence[tuple[Plan, Family]]) -> list[CoreAllocation]:
    """Return the cores of each of the ``sides`` that run at the same time."""
    clusters = []
    for plan, family in sides:
        spec = ClusterSpec(plan.nodes, plan.backends[family], family, Path(), spares=plan.spares)
        clusters.append(CpuShares(spec.all_nodes, plan.cpu_share, plan.slices is not None))
    return allocate_cores(clusters, usable_cores())


def planned_spec(
    plan: Plan, family: Family, folder: Path, cores: CoreAllocation | None = None
) -> ClusterSpec:
    """Return the cluster of the side ``family`` of a plan, with its files in ``folder``.

    Without ``cores``, it is taken to be the only cluster on this machine.
    """
    choice = plan.backends[family]
    return ClusterSpec(
        plan.nodes,
        choice,
        family,
        folder,
        plan.sync,
        plan.cluster_seed,
        plan.spares,
        progress=True,
        cpu_share=plan.cpu_share,
        access=ClientAccess(token=secrets.token_hex(16)),
        key_stride=progress_key_stride(plan),
        cores=cores or allocate_planned_cores([(plan, family)])[0],
    )


class PlannedProcessSystem(ProcessSystem):
    """The node processes of the side ``family`` of a plan, on this machine."""

    def __init__(
        self, plan: Plan, family: Family, folder: Path, cores: CoreAllocation | None = None
    ) -> None:
        super().__init__(planned_spec(plan, family, folder, cores))
