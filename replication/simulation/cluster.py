"""A cluster in virtual time as a ``replication.system.System``."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import TypeVar

from replication.client.session import Attempt, Sink
from replication.errors import Indefinite, OperationError
from replication.history import NodeEvent
from replication.node.clock import ClockFault
from replication.node.events import event_record
from replication.plan.model import LinkRule
from replication.protocol import MILLISECOND_NS, NodeId
from replication.simulation.invariants import Call, CoreFailed, Result
from replication.simulation.loop import VirtualClock, answer_to
from replication.simulation.node import WALL_START_NS
from replication.simulation.probes import Probes
from replication.simulation.world import World
from replication.system import (
    Account,
    DiskCounts,
    DiskState,
    Evidence,
    Link,
    NoAnswer,
    NodeFailed,
    not_serving,
)
from replication.v1 import control_pb2

SETTLED_IN_NS = 10 * MILLISECOND_NS  # settling time after the last connection is made

T = TypeVar("T")


class VirtualCluster:
    """Controls a ``World`` as ``replication.cluster.processes`` controls real processes.

    A core that raises, or violates an invariant of its family, counts as an unexpected node exit
    and ends the whole simulation.
    """

    simulated = True

    def __init__(self, world: World, probes: Probes | None = None) -> None:
        self.world = world
        self._probes = probes
        self.clock = VirtualClock(world.timeline, WALL_START_NS)
        self.failures: list[NodeFailed] = []
        self.failed = asyncio.Event()
        self.broken: CoreFailed | None = None
        self.broken_ns = 0

    def fail(self, error: Exception) -> None:
        """Handle an error from a step of the world: the first failure of a core ends the run."""
        if not isinstance(error, CoreFailed):
            raise error
        self.broken, self.broken_ns = error, self.world.now_ns
        after_s = self.broken_ns / 1e9
        message = f"{error.node} failed after {after_s:.6f} s: {error.words}{error.where}"
        self.failures.append(NodeFailed(error.node, message))
        self.failed.set()
        self.world.end()

    async def _do(self, action: Callable[[], T]) -> T:
        """Run ``action`` as its own timeline step, so that its errors reach ``fail``."""
        done: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        answer = answer_to(done)
        self.world.timeline.after(0, lambda _: answer(action()))
        return await done

    # Cluster lifecycle.

    async def start(self) -> None:
        """Start all members and wait until they are connected."""
        self.world.start()
        connected_ns = self.world.settings.processor.reconnect_ns + SETTLED_IN_NS
        await self.clock.sleep_until(self.world.now_ns + connected_ns)

    async def missing(self, members: Sequence[NodeId]) -> str:
        return not_serving(members, await self.statuses(members))

    async def stop(self) -> None:
        """Do nothing: virtual nodes stop when the timeline does."""

    # Nodes.

    def is_running(self, node: NodeId) -> bool:
        return self.world.nodes[node].alive

    def is_up(self, node: NodeId) -> bool:
        return self.world.nodes[node].alive and not self.world.nodes[node].paused

    async def start_node(self, node: NodeId) -> Evidence:
        """Start a node that is down, which takes a while."""
        if self.is_running(node):
            return Evidence(f"{node} was already running", False)
        again = " again" if self.world.nodes[node].life else ""
        started: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.world.launch(node, partial(answer_to(started), None))
        await started
        return Evidence(f"{node} was started{again}", True)

    async def kill(self, node: NodeId) -> Evidence:
        """Kill a process; a random prefix of a sync in flight survives."""
        if not self.is_running(node):
            return Evidence(f"{node} was not running", False)
        life = self.world.nodes[node].life
        lost = await self._do(self.world.nodes[node].kill)
        message = f"{node} was killed (virtual process {life}); {lost} commits in flight were lost"
        return Evidence(message, True)

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        if not self.is_running(node):
            return [Evidence(f"{node} was not running", False)]
        kill = partial(self.world.nodes[node].kill, lose_unsynced=True, torn=torn)
        lost = await self._do(kill)
        return [Evidence(f"{node} lost power; {lost} unsynced commits were lost", True)]

    async def terminate(self, node: NodeId) -> Evidence:
        """Shut a process down cleanly, resuming it if paused; a leader hands over first."""
        await self.resume(node)
        stopped: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        await self._do(lambda: self.world.stop(node, answer_to(stopped)))
        cleanly = await stopped
        outcome = "shut down cleanly" if cleanly else "crashed before it could shut down"
        return Evidence(f"{node} {outcome}", cleanly)

    async def wipe(self, node: NodeId) -> Evidence:
        records = await self._do(self.world.nodes[node].wipe)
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
        await self._do(partial(self.world.resume, node))
        return Evidence(f"{node} was resumed", True)

    # Links, clocks and disks.

    async def set_links(self, rules: Sequence[LinkRule]) -> Sequence[Evidence]:
        self.world.network.set_rules(rules)
        return ()

    async def struck(self, verb: str, links: Iterable[Link]) -> dict[Link, int]:
        return self.world.network.struck(verb, links)

    async def set_clock(self, node: NodeId, fault: ClockFault) -> tuple[int, int]:
        before_ns = self._wall_error_ns(node)
        await self._do(partial(self.world.nodes[node].set_clock, fault))
        return before_ns, self._wall_error_ns(node)

    def _wall_error_ns(self, node: NodeId) -> int:
        now_ns = self.world.now_ns
        return self.world.nodes[node].clock.instant(now_ns).wall_ns - WALL_START_NS - now_ns

    async def set_disk(self, node: NodeId, state: DiskState) -> DiskCounts:
        disk = self.world.nodes[node].disk
        await self._do(partial(self.world.nodes[node].set_disk, state))
        return DiskCounts(disk.slowed, disk.stuck)

    def refused_write(self, node: NodeId) -> Evidence:
        """Report a refused write if the node is down: virtual processes exit for no other cause."""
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

    async def watch_machine(self, until_ns: int) -> None:
        """Do nothing: virtual nodes never wait for a real CPU."""

    def account(self) -> Account:
        world = self.world
        links = world.network.totals()
        links.dropped += sum(node.dropped for node in world.nodes.values())
        durations = sorted(
            duration_ns
            for node in world.nodes.values()
            for duration_ns in node.disk.sync_durations_ns
        )
        return Account(
            events=[
                NodeEvent(time_ns, node, *event_record(event))
                for time_ns, node, event in sorted(world.events, key=lambda entry: entry[0])
            ],
            links=links,
            link_bytes=world.network.link_bytes(),
            cpu_seconds={name: round(node.busy_ns / 1e9, 6) for name, node in world.nodes.items()},
            counters={
                name: {key: status.counters[key] for key in sorted(status.counters)}
                for name, status in world.statuses(world.nodes).items()
            },
            delays={} if self._probes is None else self._probes.delays(),
            progress=world.progress or (),
            sync_ns_p50=durations[len(durations) // 2] if durations else None,
            sync_ns_p99=durations[len(durations) * 99 // 100] if durations else None,
        )

    # Client requests and operator commands.

    def connect(self, client: str, sink: Sink) -> "VirtualConnection":
        return VirtualConnection(self.world, client, sink)

    async def command(
        self, node: NodeId, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        """Send an operator's command; network faults do not apply to the operator."""
        answered: asyncio.Future[Result] = asyncio.get_running_loop().create_future()
        call: Call = self.world.command(node, request, round(timeout_s * 1e9), answer_to(answered))
        try:
            async with asyncio.timeout(timeout_s):
                result = await answered
        except TimeoutError:
            raise Indefinite("TIMEOUT", "no answer in time") from None
        finally:
            call.open = False
        if isinstance(result, OperationError):
            raise result
        assert isinstance(result, control_pb2.CommandResponse), (
            "a command returns a CommandResponse"
        )
        return result


class VirtualConnection:
    """One client's connection to all nodes."""

    def __init__(self, world: World, client: str, sink: Sink) -> None:
        self._world = world
        self._client = client
        self._sink = sink

    def submit(self, attempt: Attempt) -> bool:
        """Begin the attempt: a virtual client is always connected."""
        done = partial(self._sink.answered, attempt)
        self._world.call(self._client, attempt.node, attempt.request, attempt.node_timeout_ns, done)
        return True
