"""A cluster of node processes as a ``replication.system.System``.

It also collects the nodes' counters, events and delays for the history, and measures the machine:
disk sync latency, and how long processes waited for a core.
"""

import asyncio
import json
import os
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, suppress
from dataclasses import asdict
from itertools import chain
from pathlib import Path

from replication.backends.registry import load_backend
from replication.client.grpc_client import Pipelines
from replication.client.session import Sink
from replication.cluster.control import Control, ControlFailed
from replication.cluster.cpu_contention import Waiting
from replication.cluster.launcher import Cluster, ClusterSpec, refuse_other_systems
from replication.cluster.links import ClientLink, ClientLinks, LinkFaults
from replication.cluster.timers import Timers
from replication.errors import ConfigError
from replication.history import LinkTotals, NodeEvent
from replication.history.delays import Spans, legs
from replication.host.config import EVENTS_FILE, PROGRESS_FILE
from replication.node.progress import Report, decode_reports
from replication.plan.model import ClockFault, LinkRule
from replication.plan.plan import Plan
from replication.plan.workload import stream
from replication.protocol import Family, NodeId
from replication.system import Account, DiskCounts, DiskState, Evidence, Link, NoAnswer, not_serving
from replication.tasks import even_if_one_fails
from replication.v1 import control_pb2, peer_pb2

SYNC_COUNT = 100
SYNC_BYTES = 200
SYNC_SECONDS_MAX = 0.5


class Ledger:
    """The last status of every process of every node, since counters reset on each restart.

    Counts since the last status poll are lost when a node is killed.
    """

    def __init__(self) -> None:
        self._lives: dict[tuple[NodeId, int], control_pb2.StatusResponse] = {}

    def note(self, found: Mapping[NodeId, control_pb2.StatusResponse]) -> None:
        for node, answer in found.items():
            self._lives[node, answer.host.pid] = answer

    def _links(self) -> Iterator[tuple[NodeId, control_pb2.LinkStatus]]:
        for (node, _), answer in self._lives.items():
            yield from ((node, link) for link in answer.host.links)

    def struck(self, verb: str) -> dict[Link, int]:
        """Return the counter ``verb``, such as "dropped", for each link between nodes."""
        counts: Counter[Link] = Counter()
        for node, link in self._links():
            if verb == "dropped":
                counts[node, link.peer] += link.outbound_dropped
                counts[link.peer, node] += link.inbound_dropped
            else:
                counts[node, link.peer] += getattr(link, verb)
        return dict(counts)

    def link_totals(self) -> LinkTotals:
        totals = LinkTotals()
        for _, link in self._links():
            totals.messages += link.messages_sent
            totals.bytes += link.bytes_sent
            totals.frames += link.frames_sent
            totals.dropped += link.outbound_dropped + link.inbound_dropped + link.queue_dropped
        return totals

    def cpu_seconds(self) -> dict[NodeId, float]:
        """Return the CPU time of each node, summed over its restarts."""
        seconds: dict[NodeId, float] = {}
        for (node, _), answer in self._lives.items():
            seconds[node] = round(seconds.get(node, 0.0) + answer.host.cpu_seconds, 3)
        return dict(sorted(seconds.items()))

    def counters(self) -> dict[NodeId, dict[str, int]]:
        """Return each node's protocol and host counters, summed over its restarts."""
        totals: dict[NodeId, Counter[str]] = {}
        for (node, _), answer in sorted(self._lives.items()):
            counts = totals.setdefault(node, Counter())
            counts.update(answer.status.counters)
            for name in ("inbox_refused", "persists", "syncs"):
                counts[f"host.{name}"] += getattr(answer.host, name)
        return {node: dict(sorted(counts.items())) for node, counts in totals.items()}


async def read_probes(control: Control, nodes: Iterable[NodeId]) -> list[peer_pb2.Probe]:
    """Return the latency probes that these nodes received.

    Probes that a node received before it was killed are lost; enough others remain.
    """
    probes: list[peer_pb2.Probe] = []
    for node in nodes:
        with suppress(ControlFailed):
            probes += (await control.ask(node, control_pb2.ListProbesRequest())).probes
    return probes


def measure_fdatasync(folder: Path) -> tuple[int, int]:
    """Return p50 and p99, in nanoseconds, of a 200-byte append plus fdatasync in ``folder``.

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


def read_events(folder: Path, nodes: Iterable[NodeId], zero_ns: int) -> list[NodeEvent]:
    """Return the events that the nodes have logged, sorted by time.

    Nodes use the kernel's monotonic clock, as this process does; ``zero_ns`` on it is time 0. A
    line that was truncated by a kill is skipped.
    """
    paths = [folder / node / EVENTS_FILE for node in nodes]
    events_by_node = (events_in(path.read_bytes(), zero_ns) for path in paths if path.exists())
    return sorted(chain.from_iterable(events_by_node), key=lambda event: event.time_ns)


def events_in(lines: bytes, zero_ns: int) -> Iterator[NodeEvent]:
    """Yield the events in a chunk of one node's event log."""
    for line in lines.splitlines():
        try:
            fields = json.loads(line)
        except ValueError:
            continue
        time_ns = fields.pop("t") - zero_ns
        yield NodeEvent(time_ns, fields.pop("node"), fields.pop("event"), fields)


def read_progress(folder: Path, nodes: Iterable[NodeId], zero_ns: int) -> list[Report]:
    """Return the replication progress that the nodes have recorded, timed from ``zero_ns``."""
    reports: list[Report] = []
    for node in nodes:
        with suppress(FileNotFoundError):
            reports += decode_reports((folder / node / PROGRESS_FILE).read_bytes(), node, zero_ns)
    return sorted(reports, key=lambda report: report[0])


CONNECT_TIMEOUT_S = 10.0


def refuse(plan: Plan) -> None:
    """Raise ConfigError if the plan's nodes can't run as processes on this machine."""
    # Imported here, because pydantic would slow the start of the cluster daemon.
    from replication.plan.schema import NODES_MAX, PROCESSES_MAX

    refuse_other_systems()
    if len(plan.nodes) > PROCESSES_MAX:
        problem = f"{len(plan.nodes):,} nodes are too many processes, expected at most"
        limits = f"{PROCESSES_MAX}; replication simulate supports up to {NODES_MAX:,}"
        raise ConfigError([f"{plan.name}: {problem} {limits}"])


class ProcessSystem:
    """One local process per node. Must be created inside a running event loop."""

    simulated = False

    def __init__(self, spec: ClusterSpec, *, long_running: bool = False) -> None:
        """A ``long_running`` cluster has no workload of ours: see ``launcher.Cluster``."""
        self.clock = Timers()
        self._spec = spec
        self._long_running = long_running
        cluster = self.cluster = Cluster(spec, long_running=long_running)
        # These are delegated to the cluster unchanged.
        self.failures, self.failed = cluster.surprises, cluster.surprised
        self.is_running, self.is_up = cluster.is_running, cluster.is_up
        self.kill, self.terminate, self.pause = cluster.kill, cluster.terminate, cluster.pause
        self.refused_write = cluster.has_failed
        self._links = LinkFaults(self.cluster)
        self._chance = stream(spec.seed, "wires", spec.family.value)
        self._client_rules: Sequence[LinkRule] = ()
        self._pipelines: Pipelines | None = None  # once the nodes serve
        self._clients: ClientLinks | None = None  # likewise
        self._clocks: dict[NodeId, ClockFault] = {}
        self._disks: dict[NodeId, DiskState] = {}
        self._ledger = Ledger()
        self._delays: Spans = {}
        self._sync_ns: tuple[int, int] | None = None
        self._waiting = Waiting(lambda: cluster.pids().values())
        self._open = AsyncExitStack()

    @property
    def _control(self) -> Control:
        return self.cluster.control

    # Lifecycle.

    async def start(self) -> None:
        """Start all members and connect to them; raise NodeFailed when they do not serve."""
        self._spec.folder.mkdir(parents=True, exist_ok=True)
        if not self._long_running:
            self._sync_ns = await asyncio.to_thread(measure_fdatasync, self._spec.folder)
        await self._open.enter_async_context(self.cluster)
        await even_if_one_fails(self._links.renew(node, started=True) for node in self._spec.nodes)
        await self.cluster.wait_until_serving()
        if self._long_running:
            return
        pipelines = self._pipelines = Pipelines(self.cluster.endpoints)
        self._open.push_async_callback(pipelines.close)
        await pipelines.opened(CONNECT_TIMEOUT_S, self._spec.nodes)
        self._clients = ClientLinks(pipelines, self.clock, self._chance)
        self._clients.set_rules(self._client_rules)

    async def missing(self, members: Sequence[NodeId]) -> str:
        return not_serving(members, await self.statuses(members))

    async def stop(self) -> None:
        """Collect the nodes' counters, then stop them."""
        try:
            if self._pipelines is not None:
                up = [node for node in self._spec.everybody if self.is_up(node)]
                await self.statuses(up)
                if self._spec.probes:
                    zero_ns = self.clock.zero_ns
                    probes = await read_probes(self._control, up)
                    self._delays = {**legs(probes, zero_ns), **self._pipelines.delays(zero_ns)}
        finally:
            try:
                await self._open.aclose()
            finally:
                self.clock.close()

    # Nodes.

    async def start_node(self, node: NodeId) -> Evidence:
        """Start a node that is down, and reapply its link, clock and disk faults."""
        evidence = await self.cluster.start_node(node)
        await self._renew(node, started=True)
        return evidence

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        """Drop a node's unsynced writes and kill it."""
        try:
            lost = await self._control.ask(node, control_pb2.LosePowerRequest(torn=torn))
        except NoAnswer as error:
            return [Evidence(str(error), False), await self.kill(node)]
        torn_note = f"; a torn write kept {lost.kept_bytes} bytes" if torn else ""
        message = f"{node} lost {lost.lost_bytes} unsynced bytes{torn_note}"
        return [Evidence(message, True), await self.kill(node)]

    async def wipe(self, node: NodeId) -> Evidence:
        return self.cluster.wipe(node)

    async def resume(self, node: NodeId) -> Evidence:
        """Resume a node with SIGCONT, and bring its faults up to date."""
        evidence = await self.cluster.resume(node)
        if self.is_up(node):
            await self._renew(node, started=False)
        return evidence

    async def _renew(self, node: NodeId, *, started: bool) -> None:
        await self._links.renew(node, started=started)
        if node in self._clocks:
            await self.set_clock(node, self._clocks[node])
        if node in self._disks:
            await self.set_disk(node, self._disks[node])

    # Links, clocks and disks.

    async def set_links(self, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        nodes = frozenset(self._spec.everybody)
        self._client_rules = [
            rule for rule in rules if not nodes.issuperset((rule.source, rule.destination))
        ]
        if self._clients is not None:
            self._clients.set_rules(self._client_rules)
        await self._links.set_rules(rules)
        return ()

    async def struck(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        """Return the counter ``verb`` for each link, combining the counts of both ends."""
        await self.statuses([node for node in self._spec.everybody if self.is_up(node)])
        counted = self._ledger.struck(verb)
        if self._clients is not None:
            counted |= {link: getattr(gate, verb) for link, gate in self._clients.gates.items()}
        return {link: counted.get(link, 0) for link in links}

    async def set_clock(self, node: NodeId, fault: ClockFault) -> tuple[int, int]:
        self._clocks[node] = fault
        request = control_pb2.SetClockFaultRequest(**asdict(fault))
        response = await self._control.ask(node, request)
        return response.wall_error_before_ns, response.wall_error_ns

    async def set_disk(self, node: NodeId, state: DiskState) -> DiskCounts:
        """Replace the disk fault of a node; while its disk is full, the node is expected to exit.

        If a write has already failed, wait for the exit, so that the node can be restarted on
        return.
        """
        was_full = node in self._disks and self._disks[node].full
        self._disks[node] = state
        if not self.is_running(node):
            return DiskCounts()
        if state.full:
            self.cluster.expect_failure(node)
        request = control_pb2.SetDiskFaultRequest(**asdict(state))
        try:
            response = await self._control.ask(node, request)
        except NoAnswer:
            if was_full and self.is_up(node):
                await self.cluster.wait_for_failure(node)
            raise
        if response.refused_write:
            await self.cluster.wait_for_failure(node)
        elif not state.full:
            self.cluster.expect_failure(node, False)
        return DiskCounts(response.syncs_slowed, response.syncs_stalled)

    # Monitoring.

    async def statuses(
        self, nodes: Iterable[NodeId], timeout_s: float = 1.0
    ) -> dict[NodeId, control_pb2.NodeStatus]:
        """Return the statuses of nodes, and record their counters."""
        responses = await self._control.statuses(nodes, timeout_s)
        self._ledger.note(responses)
        return {node: answer.status for node, answer in responses.items()}

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        return await self._control.contents(node)

    async def watch_machine(self, until_ns: int) -> None:
        await self._waiting.watch_load(until_ns + self.clock.zero_ns)

    def account(self) -> Account:
        p50_ns, p99_ns = self._sync_ns or (None, None)
        return Account(
            events=read_events(self._spec.folder, self._spec.everybody, self.clock.zero_ns),
            links=self._ledger.link_totals(),
            link_bytes=self._ledger.struck("bytes_sent"),
            cpu_seconds=self._ledger.cpu_seconds(),
            counters=self._ledger.counters(),
            delays=self._delays,
            progress=read_progress(self._spec.folder, self._spec.everybody, self.clock.zero_ns),
            machine=self._waiting.report(),
            sync_ns_p50=p50_ns,
            sync_ns_p99=p99_ns,
        )

    # Workload.

    def connect(self, client: str, sink: Sink) -> ClientLink:
        assert self._clients is not None, "the cluster was started"
        return self._clients.connect(client, sink)

    async def command(
        self, node: NodeId, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        return await self._control.command(node, request, timeout_s)


class Processes(ProcessSystem):
    """The node processes for one side of a plan, in ``folder``."""

    def __init__(self, plan: Plan, family: Family, folder: Path) -> None:
        choice = plan.backends[family]
        promises = load_backend(choice.path).promises(choice.settings, len(plan.nodes))
        spec = ClusterSpec(
            plan.nodes,
            choice,
            family,
            folder,
            plan.sync,
            plan.seed,
            plan.spares,
            probes=promises.partial_quorums,
            progress=True,
        )
        super().__init__(spec)
