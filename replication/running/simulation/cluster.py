"""Implements the ``replication.system.System`` interface for a simulated cluster."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from random import Random
from typing import TypeVar

from replication.errors import Indefinite, OperationError
from replication.history import NodeEvent
from replication.node.clock import ClockFault, require_running_clock
from replication.node.events import event_record
from replication.node.progress import get_progress_reporter
from replication.plan.model import LinkRule
from replication.plan.triggers import Trigger
from replication.protocol import MILLISECOND_NS, NodeId
from replication.running.client.attempts import Attempt, AttemptSink
from replication.running.simulation.invariants import ClientCall, CoreFailed, Result
from replication.running.simulation.loop import VirtualClock, result_setter
from replication.running.simulation.node import WALL_START_NS
from replication.running.simulation.triggers import Release
from replication.running.simulation.world import ResultCallback, World
from replication.system import (
    DiskCounts,
    DiskState,
    Evidence,
    Link,
    NoAnswer,
    NodeFailed,
    ResourceUsage,
    SystemObservations,
    not_serving_reason,
)
from replication.v1 import control_pb2, event_pb2

CONNECT_SETTLE_NS = 10 * MILLISECOND_NS  # settling time after the last connection is made

T = TypeVar("T")


class VirtualCluster:
    """A simulated cluster, with the same interface as a cluster of real processes.

    It controls a ``World``, which holds the simulation state. If a node's protocol code raises or
    violates an invariant, that counts as an unexpected node exit and ends the whole simulation.
    """

    simulated = True

    def __init__(self, world: World) -> None:
        self.world = world
        self.clock = VirtualClock(world.timeline, WALL_START_NS)
        self.failures: list[NodeFailed] = []
        self.failed = asyncio.Event()
        self.core_failure: CoreFailed | None = None
        self.core_failure_ns = 0
        self._polled_state: list[tuple[NodeId, int, bool, bool]] | None = None
        self._polled_reason = ""

    def fail(self, error: Exception) -> None:
        """Record a CoreFailed and end the simulation; re-raise any other ``error``."""
        if not isinstance(error, CoreFailed):
            raise error
        self.core_failure, self.core_failure_ns = error, self.world.now_ns
        after_s = self.core_failure_ns / 1e9
        message = f"{error.node} failed after {after_s:.6f} s: {error.description}{error.where}"
        self.failures.append(NodeFailed(error.node, message))
        self.failed.set()
        self.world.end()

    async def _run_as_step(self, action: Callable[[], T]) -> T:
        """Run ``action`` as a separate step of the simulation, and return its result.

        An exception in ``action`` is passed to ``fail`` rather than to the caller.
        """
        done: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        answer = result_setter(done)
        self.world.timeline.schedule_after(0, lambda _: answer(action()))
        return await done

    # Cluster lifecycle.

    async def start(self) -> None:
        self.world.start()
        connected_ns = self.world.settings.processor.first_connect_ns + CONNECT_SETTLE_NS
        await self.clock.sleep_until(self.world.now_ns + connected_ns)

    async def unavailability_reason(self, members: Sequence[NodeId]) -> str:
        # The runner polls this many times during an election timeout, while no node takes a turn.
        nodes = [self.world.nodes[name] for name in members]
        state = [(node.name, node.core_changes, node.alive, node.paused) for node in nodes]
        if state != self._polled_state:
            self._polled_reason = not_serving_reason(members, await self.statuses(members))
            self._polled_state = state
        return self._polled_reason

    async def stop(self) -> None:
        """Do nothing, because simulated nodes stop when the simulation ends."""

    # Nodes.

    def is_running(self, node: NodeId) -> bool:
        return self.world.nodes[node].alive

    def is_up(self, node: NodeId) -> bool:
        return self.world.nodes[node].alive and not self.world.nodes[node].paused

    async def start_node(self, node: NodeId) -> Evidence:
        if self.is_running(node):
            return Evidence(f"{node} was already running", False)
        again = " again" if self.world.nodes[node].incarnation else ""
        started: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.world.launch(node, partial(result_setter(started), None))
        await started
        return Evidence(f"{node} was started{again}", True)

    async def kill(self, node: NodeId) -> Evidence:
        if not self.is_running(node):
            return Evidence(f"{node} was not running", False)
        life = self.world.nodes[node].incarnation
        lost = await self._run_as_step(self.world.nodes[node].kill)
        message = f"{node} was killed (virtual process {life}); {lost} commits in flight were lost"
        return Evidence(message, True)

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        target = self.world.nodes[node]
        if target.alive:
            lost = await self._run_as_step(partial(target.kill, lose_unsynced=True, torn=torn))
        else:
            lost = target.disk.lose_power_while_down(self.world.now_ns, torn)
        return [Evidence(f"{node} lost power; {lost} unsynced commits were lost", True)]

    async def terminate(self, node: NodeId) -> Evidence:
        await self.resume(node)
        stopped: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        await self._run_as_step(lambda: self.world.stop(node, result_setter(stopped)))
        cleanly = await stopped
        outcome = "shut down cleanly" if cleanly else "crashed before it could shut down"
        return Evidence(f"{node} {outcome}", cleanly)

    async def wipe(self, node: NodeId) -> Evidence:
        records = await self._run_as_step(self.world.nodes[node].wipe)
        return Evidence(f"{records} records of {node} were erased", records > 0)

    async def pause(self, node: NodeId) -> Evidence:
        if not self.is_up(node):
            state = "already paused" if self.is_running(node) else "not running"
            return Evidence(f"{node} was {state}", False)
        self.world.nodes[node].pause()
        return Evidence(f"{node} was paused", True)

    async def resume(self, node: NodeId) -> Evidence:
        if self.is_up(node) or not self.is_running(node):
            return Evidence(f"{node} was not paused", True)
        await self._run_as_step(partial(self.world.resume, node))
        return Evidence(f"{node} was resumed", True)

    async def wait_for_event(
        self, trigger: Trigger, accepts: Callable[[NodeId, bool], bool], rng: Random
    ) -> tuple[NodeId, Release]:
        """See ``replication.system.TriggerSource``."""
        stopped: asyncio.Future[tuple[NodeId, Release]] = asyncio.get_running_loop().create_future()

        def counts(node: NodeId) -> bool:
            return accepts(node, self.world.statuses([node])[node].role == event_pb2.ROLE_LEADER)

        def on_stopped(node: NodeId, release: Release) -> None:
            if stopped.done():  # cancelled while the node's writes were being synced
                release()
            else:
                stopped.set_result((node, release))

        armed = self.world.triggers.arm(trigger, counts, rng, on_stopped)
        try:
            return await stopped
        except asyncio.CancelledError:
            if not stopped.cancelled():
                stopped.result()[1]()
            raise
        finally:
            self.world.triggers.disarm(armed)

    # Links, clocks and disks.

    async def set_links(self, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        self.world.network.set_rules(rules)
        return ()

    async def affected_message_counts(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        return self.world.network.affected_message_counts(verb, links)

    async def set_clock(self, node: NodeId, fault: ClockFault) -> tuple[int, int]:
        require_running_clock(node, fault, self.world.nodes[node].clock.base_ppm)
        before_ns = self._wall_error_ns(node)
        await self._run_as_step(partial(self.world.nodes[node].set_clock, fault))
        return before_ns, self._wall_error_ns(node)

    def wall_ns(self, node: NodeId) -> int:
        return self.world.nodes[node].clock.instant(self.world.now_ns).wall_ns

    def _wall_error_ns(self, node: NodeId) -> int:
        return self.wall_ns(node) - WALL_START_NS - self.world.now_ns

    async def set_disk(self, node: NodeId, state: DiskState) -> DiskCounts:
        disk = self.world.nodes[node].disk
        await self._run_as_step(partial(self.world.nodes[node].set_disk, state))
        return DiskCounts(disk.slowed, disk.stuck)

    def full_disk_evidence(self, node: NodeId) -> Evidence:
        # Simulated processes exit on their own for no other reason.
        return Evidence(f"{node} exited: its disk refused a write", not self.is_running(node))

    # Inspection.

    async def statuses(
        self, nodes: Iterable[NodeId], timeout_s: float = 1.0
    ) -> dict[NodeId, control_pb2.NodeStatus]:
        return self.world.statuses(nodes)

    async def contents(self, node: NodeId) -> Sequence[control_pb2.KeyContents]:
        core = self.world.nodes[node].core
        if core is None or self.world.nodes[node].paused:
            raise NoAnswer(f"{node} does not answer")
        return [*core.contents()]

    async def reports_progress(self, node: NodeId) -> bool:
        core = self.world.nodes[node].core
        return core is not None and get_progress_reporter(core) is not None

    async def measure_cpu_contention(self, until_ns: int) -> None:
        """Do nothing: virtual nodes never wait for a real CPU."""

    async def resource_usage(self) -> ResourceUsage:
        usage = ResourceUsage(node_cores=self.world.settings.processor.cpu_share)
        for name, node in self.world.nodes.items():
            if self.is_up(name):
                durations_ns = node.disk.sync_durations_ns
                usage.node_cpu_s[name] = node.busy_ns / 1e9
                usage.syncs[name], usage.sync_s[name] = len(durations_ns), sum(durations_ns) / 1e9
                usage.node_sent_bytes[name] = 0
        for (sender, _), count in self.world.network.link_bytes().items():
            if sender in usage.node_sent_bytes:
                usage.node_sent_bytes[sender] += count
        return usage

    def observations(self) -> SystemObservations:
        world = self.world
        links = world.network.totals()
        links.dropped += sum(node.dropped for node in world.nodes.values())
        durations = sorted(
            duration_ns
            for node in world.nodes.values()
            for duration_ns in node.disk.sync_durations_ns
        )
        return SystemObservations(
            events=[
                NodeEvent(time_ns, node, *event_record(event))
                for time_ns, node, event in sorted(world.events, key=lambda entry: entry[0])
            ],
            links=links,
            link_bytes=world.network.link_bytes(),
            arrivals=world.arrivals,
            cpu_seconds={name: round(node.busy_ns / 1e9, 6) for name, node in world.nodes.items()},
            counters={
                name: {key: status.counters[key] for key in sorted(status.counters)}
                for name, status in world.statuses(world.nodes).items()
            },
            progress=world.progress or (),
            versions=world.version_reports or (),
            sync_ns_p50=durations[len(durations) // 2] if durations else None,
            sync_ns_p99=durations[len(durations) * 99 // 100] if durations else None,
        )

    # Client requests and operator commands.

    def connect(self, client: str, sink: AttemptSink) -> "VirtualConnection":
        return VirtualConnection(self.world, client, sink)

    async def command(
        self, node: NodeId, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        send = partial(self.world.command, node, request, round(timeout_s * 1e9))
        result = await wait_for_result(send, timeout_s)
        if isinstance(result, OperationError):
            raise result
        assert isinstance(result, control_pb2.CommandResponse), "expected a CommandResponse"
        return result


async def wait_for_result(send: Callable[[ResultCallback], ClientCall], timeout_s: float) -> Result:
    """Send a request, and return its result; Indefinite if none arrives within ``timeout_s``."""
    answered: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
    call = send(result_setter(answered))
    try:
        async with asyncio.timeout(timeout_s):
            return await answered
    except TimeoutError:
        return Indefinite("TIMEOUT", "no answer in time")
    finally:
        call.open = False


class VirtualConnection:
    def __init__(self, world: World, client: str, sink: AttemptSink) -> None:
        self._world = world
        self._client = client
        self._sink = sink

    def submit(self, attempt: Attempt) -> bool:
        """Send the attempt's request and return True, as simulated clients are always connected."""
        done = partial(self._sink.on_result, attempt)
        self._world.call(self._client, attempt.node, attempt.request, attempt.node_timeout_ns, done)
        return True
