"""A cluster, its network and its clients' connections in virtual time."""

from array import array
from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Any

from google.protobuf.message import Message

from replication.errors import InvalidRequest
from replication.node.progress import Report
from replication.plan.hardware import SimulationSettings
from replication.plan.workload import stream
from replication.protocol import MILLISECOND_NS, Backend, NodeId, RequestBody, check
from replication.simulation.invariants import Call, Result, Traffic, Watcher
from replication.simulation.loop import Timeline
from replication.simulation.network import Network, VirtualLink
from replication.simulation.node import Frame, VirtualNode
from replication.v1 import control_pb2, event_pb2

HAND_OVER_NS = 100 * MILLISECOND_NS  # for a leader to transfer leadership at shutdown
DRAIN_NS = 300 * MILLISECOND_NS  # for in-flight operations to finish at shutdown
HEARD_MAX = 500  # recent messages to a node that may be replayed after its restart
REPLAY_NS = 500 * MILLISECOND_NS  # replayed messages arrive within this time of the restart

Answered = Callable[[Result], None]
Stopped = Callable[[bool], None]
Carry = Callable[[Callable[[Frame], None], Frame], None]


@dataclass(frozen=True, slots=True)
class ClusterSpec:
    """One backend with its settings, and its nodes."""

    backend: Backend
    settings: Any
    nodes: tuple[NodeId, ...]  # the initial members
    spares: tuple[NodeId, ...] = ()  # started on demand; not initial members

    @property
    def everybody(self) -> tuple[NodeId, ...]:
        """Return the members and the spares."""
        return (*self.nodes, *self.spares)


class _Links(dict[NodeId, VirtualLink]):
    """A node's links by receiver, created on first use."""

    def __init__(self, make: Callable[[NodeId], VirtualLink]) -> None:
        super().__init__()
        self._make = make

    def __missing__(self, receiver: NodeId) -> VirtualLink:
        link = self[receiver] = self._make(receiver)
        return link


class World:
    """The whole simulation state, on one timeline. At time 0 no node has started yet.

    The same spec, settings and seed give the same run: each source of randomness has its own stream
    (``stream``), and nothing else is random.
    """

    def __init__(
        self,
        spec: ClusterSpec,
        settings: SimulationSettings,
        seed: int,
        watcher: Watcher | None = None,
        traffic: Traffic | None = None,
    ) -> None:
        self.spec = spec
        self.settings = settings
        self.seed = seed
        self.timeline = Timeline()
        self.events: list[tuple[int, NodeId, event_pb2.Event]] = []
        self.progress: list[Report] | None = None  # set to a list to record replication progress
        self.network = Network(self.timeline, settings.network, seed)
        self.promises = spec.backend.promises(spec.settings, len(spec.nodes))
        self._check = partial(check, spec.backend, self.promises)
        self.watcher = watcher
        self._traffic = traffic
        self.carry: Carry | None = None  # optional hook that takes over delivery between nodes
        self._rng = stream(seed, "starts")
        self._replays = stream(seed, "replays")
        # The last messages that each node received, across restarts.
        self._heard: dict[NodeId, deque[tuple[NodeId, Message]]] = {
            name: deque(maxlen=HEARD_MAX) for name in spec.everybody
        }
        self._over = False
        self.nodes = {name: VirtualNode(name, self) for name in spec.everybody}
        for name, node in self.nodes.items():
            node.links = _Links(partial(self._link, name))
        # State per ordered pair of nodes. Links are created on first use, because a large cluster
        # uses few of them.
        self._index = {name: index for index, name in enumerate(spec.everybody)}
        self._down_until_ns = {name: array("q", [0] * len(self.nodes)) for name in self.nodes}

    def _link(self, name: NodeId, peer: NodeId) -> VirtualLink:
        assert peer != name, f"{name} sends a message to itself"
        replays = self.settings.network.replay > 0
        deliver = partial(self._remember, peer) if replays else self.nodes[peer].take_frame
        if self.carry is not None:
            deliver = partial(self.carry, deliver)
        link = self.network.link(name, peer, deliver)
        link.down_until_ns = self._down_until_ns[name][self._index[peer]]
        if self._traffic is not None:
            link.told = partial(self._traffic.sent, name, peer)
        return link

    @property
    def now_ns(self) -> int:
        """The current virtual time."""
        return self.timeline.now_ns

    # Clients.

    def call(
        self, client: str, node: NodeId, body: RequestBody, timeout_ns: int, done: Answered
    ) -> Call:
        """Send an operation to ``node``; ``done`` is called with the result, if one arrives.

        To give up waiting, set ``open`` of the returned call to False.
        """
        call = Call(client, body, timeout_ns, partial(self._answer, node, done))
        route = self.network.way(client, node)
        delay_ns = route.delay_ns()
        if self._traffic is not None:
            at_ns = None if delay_ns is None else self.now_ns + delay_ns
            self._traffic.asked(client, node, body, at_ns)
        if delay_ns is not None:
            call.timeout_ns -= delay_ns  # the deadline does not move
            self.timeline.after(delay_ns, self._arrive, (node, call))
        return call

    def command(
        self, node: NodeId, body: control_pb2.CommandRequest, timeout_ns: int, done: Answered
    ) -> Call:
        """Send an operator's command to ``node``; network faults do not apply to the operator."""

        def answer(call: Call, leave_ns: int, result: Result) -> None:
            self.timeline.at(max(leave_ns, self.now_ns), _deliver, (call, done, result))

        call = Call("operator", body, timeout_ns, answer)
        self.nodes[node].take_call(call)
        return call

    def _arrive(self, arrival: tuple[NodeId, Call]) -> None:
        node, call = arrival
        problem = self._check(call.body)
        if problem is not None:
            call.answer(call, self.now_ns, InvalidRequest(problem))
        else:
            self.nodes[node].take_call(call)

    def _answer(
        self, node: NodeId, done: Answered, call: Call, leave_ns: int, result: Result
    ) -> None:
        delay_ns = self.network.way(node, call.client).delay_ns()
        if self._traffic is not None:
            at_ns = None if delay_ns is None else leave_ns + delay_ns
            self._traffic.answered(node, call.client, result, leave_ns, at_ns)
        if delay_ns is not None:
            self.timeline.at(leave_ns + delay_ns, _deliver, (call, done, result))

    # Faults of nodes.

    def start(self) -> None:
        """Start all members now, within ``start_spread_ns`` of each other."""
        spread_ns = self.settings.processor.start_spread_ns
        for name in self.spec.nodes:
            late_ns = self._rng.randrange(max(1, spread_ns))
            self.timeline.after(late_ns, self._start, name)

    def launch(self, name: NodeId, started: Callable[[], None]) -> None:
        """Start a process after a start-up delay, as a launcher does; then call ``started``."""
        settings = self.settings.processor
        late_ns = self._rng.randrange(settings.start_jitter_ns + 1)
        self.timeline.after(settings.start_ns + late_ns, self._launched, (name, started))

    def _launched(self, which: tuple[NodeId, Callable[[], None]]) -> None:
        name, started = which
        if not self._over:
            self._start(name)
            started()

    def _start(self, name: NodeId) -> None:
        self.nodes[name].start()
        self._reconnect(name)
        self._replay(name)

    def _remember(self, name: NodeId, frame: Frame) -> None:
        sender, messages = frame
        self._heard[name] += [(sender, message) for message in messages]
        self.nodes[name].take_frame(frame)

    def _replay(self, name: NodeId) -> None:
        """Redeliver, late, a random fraction of the messages received before the restart."""
        rng = self._replays
        for sender, message in self._heard[name]:
            if rng.random() < self.settings.network.replay:
                late_ns = rng.randrange(REPLAY_NS)
                self.timeline.after(late_ns, self.nodes[name].take_frame, (sender, [message]))

    def _reconnect(self, name: NodeId) -> None:
        """Keep each link to and from a started or resumed node down for a random reconnect time."""
        reconnect_ns = self.settings.processor.reconnect_ns
        if not reconnect_ns:
            return
        for peer in self.nodes:
            if peer == name:
                continue
            for sender, receiver in ((name, peer), (peer, name)):
                until_ns = self.now_ns + self._rng.randrange(reconnect_ns + 1)
                self._down_until_ns[sender][self._index[receiver]] = until_ns
                link = self.nodes[sender].links.get(receiver)
                if link is not None:
                    link.down_until_ns = until_ns

    def resume(self, name: NodeId) -> None:
        """Resume a paused node; after a long pause its links have to reconnect."""
        if self.nodes[name].resume() > self.settings.processor.stall_ns:
            self._reconnect(name)

    def stop(self, name: NodeId, stopped: Stopped) -> None:
        """Shut a process down; call ``stopped`` with True, or with False if it crashed first.

        A leader first tries to transfer leadership, as a real node does.
        """
        node = self.nodes[name]
        shutdown = (name, node.life, stopped)
        if node.core is None or node.core.status().role != event_pb2.ROLE_LEADER:
            self._drain(shutdown)
            return

        def on_transfer_timeout(_: None) -> None:
            if call.open:
                call.open = False
                self._drain(shutdown)

        request = control_pb2.CommandRequest(transfer_leadership=control_pb2.TransferLeadership())
        call = self.command(name, request, HAND_OVER_NS, lambda _: self._drain(shutdown))
        self.timeline.after(HAND_OVER_NS, on_transfer_timeout, None)

    def _drain(self, which: tuple[NodeId, int, Stopped]) -> None:
        name, life, stopped = which
        if self.nodes[name].life == life:
            self.nodes[name].draining = True
        self._wait_for_drain((name, life, self.now_ns + DRAIN_NS, stopped))

    def _wait_for_drain(self, which: tuple[NodeId, int, int, Stopped]) -> None:
        name, life, deadline_ns, stopped = which
        node = self.nodes[name]
        if node.life != life or not node.alive:
            stopped(False)
        elif node.paused or not (node.idle or self.now_ns >= deadline_ns):
            self.timeline.after(MILLISECOND_NS, self._wait_for_drain, which)
        else:
            node.exit()
            stopped(True)

    def end(self) -> None:
        """Freeze all nodes; the state of their cores can still be inspected."""
        self._over = True
        for node in self.nodes.values():
            node.freeze_for_good()

    # Inspection.

    def statuses(self, names: Iterable[NodeId]) -> dict[NodeId, control_pb2.NodeStatus]:
        """Return the status of each node that runs and is not paused."""
        return {
            name: node.core.status()
            for name in names
            if (node := self.nodes[name]).core is not None and not node.paused
        }


def _deliver(delivery: tuple[Call, Answered, Result]) -> None:
    call, done, result = delivery
    if call.open:
        call.open = False
        done(result)
