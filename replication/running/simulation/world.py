"""A cluster, its network and its clients' connections in virtual time."""

from array import array
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import cache, partial
from random import Random
from typing import Any

from google.protobuf.message import Message

from replication.errors import InvalidRequest
from replication.node.arrivals import Arrival, data_parts
from replication.node.invariants import Frame, Invariants
from replication.node.message_kinds import message_kinds
from replication.node.progress import ProgressReport
from replication.node.version_changes import VersionReport
from replication.plan.hardware import SimulationSettings
from replication.plan.workloads.operations import named_rng
from replication.protocol import (
    MILLISECOND_NS,
    Backend,
    Core,
    Membership,
    NodeId,
    RequestBody,
    validate_request,
)
from replication.running.simulation.connections import PeerConnections
from replication.running.simulation.invariants import ClientCall, Result, TrafficObserver
from replication.running.simulation.loop import Timeline
from replication.running.simulation.network import Deliver, Network, VirtualLink
from replication.running.simulation.node import VirtualNode
from replication.running.simulation.stale_answers import StaleAnswers
from replication.running.simulation.triggers import TriggerSet
from replication.v1 import control_pb2, event_pb2

HAND_OVER_NS = 100 * MILLISECOND_NS  # for a leader to transfer leadership at shutdown
DRAIN_NS = 300 * MILLISECOND_NS  # for in-flight operations to finish at shutdown
REPLAY_BUFFER_MAX = 500  # recent messages to a node that may be replayed after its restart
REPLAY_NS = 500 * MILLISECOND_NS  # replayed messages arrive within this time of the restart

ResultCallback = Callable[[Result], None]
StopCallback = Callable[[bool], None]
DeliveryHook = Callable[[Deliver, Frame], None]


@dataclass(frozen=True, slots=True)
class ClusterSpec:
    """The description of a cluster to simulate: its backend, settings and node names."""

    backend: Backend
    settings: Any
    nodes: tuple[NodeId, ...]  # the initial members
    spares: tuple[NodeId, ...] = ()  # started on demand; not initial members

    @property
    def arbiters(self) -> tuple[NodeId, ...]:
        return self.backend.arbiters(self.settings, len(self.nodes))

    @property
    def all_nodes(self) -> tuple[NodeId, ...]:
        return (*self.nodes, *self.spares, *self.arbiters)


class _Links(dict[NodeId, VirtualLink]):
    """A node's outgoing links, keyed by receiver. Each link is created on first use."""

    def __init__(self, make: Callable[[NodeId], VirtualLink]) -> None:
        super().__init__()
        self._make = make

    def __missing__(self, receiver: NodeId) -> VirtualLink:
        link = self[receiver] = self._make(receiver)
        return link


class World:
    """The whole state of a simulation: nodes, network and virtual time.

    At time 0 no node has started yet. The same spec, settings and seed give the same run, because
    each source of randomness has its own seeded stream (``named_rng``).
    """

    def __init__(
        self,
        spec: ClusterSpec,
        settings: SimulationSettings,
        seed: int,
        watcher: Invariants[Any] | None = None,
        traffic: TrafficObserver | None = None,
        auxiliary: Invariants[Any] | None = None,
    ) -> None:
        self.spec = spec
        self.settings = settings
        self.seed = seed
        self.timeline = Timeline()
        self.events: list[tuple[int, NodeId, event_pb2.Event]] = []
        # Set it to a list to record replication progress.
        self.progress: list[ProgressReport] | None = None
        self.version_reports: list[VersionReport] | None = None
        self.costs = settings.processor.costs_of(spec.backend.cpu_costs)
        kinds = cache(partial(message_kinds, spec.backend))
        self.network = Network(self.timeline, settings.network, seed, kinds)
        self.triggers = TriggerSet(kinds)
        self.promises = spec.backend.promises(spec.settings, len(spec.nodes))
        self._check = partial(validate_request, spec.backend, self.promises)
        self.watchers = [checks for checks in (auxiliary, watcher) if checks is not None]
        self.auxiliary = auxiliary
        self._traffic = traffic
        self.arrivals: list[Arrival] = []  # recorded together with ``progress``
        # If set, it takes over the delivery of messages between nodes.
        self.delivery_hook: DeliveryHook | None = None
        self._rng = named_rng(seed, "starts")
        self._replays = named_rng(seed, "replays")
        # The last messages that each node received, across restarts.
        self._recent_messages: dict[NodeId, deque[tuple[NodeId, Message]]] = {
            name: deque(maxlen=REPLAY_BUFFER_MAX) for name in spec.all_nodes
        }
        self._stale_answers = cache(self._create_stale_answers)
        self._late_pair: set[NodeId] = set()
        # One node of this pair may never learn what the other had on its first disk.
        if settings.network.late_link_ns and len(spec.nodes) > 1:
            self._late_pair = {*named_rng(seed, "late link").sample(spec.nodes, 2)}
        self._has_ended = False
        self.nodes = {name: VirtualNode(name, self) for name in spec.all_nodes}
        for name, node in self.nodes.items():
            node.links = _Links(partial(self._create_link, name))
        draw_delay_ns = settings.network.within.sampler(named_rng(seed, "connections"))
        self.connections = PeerConnections(self.nodes, self.network, self.timeline, draw_delay_ns)
        self.network.on_faults_changed = self.connections.on_faults_changed
        # State per ordered pair of nodes. Links are created on first use, because a large cluster
        # uses few of them.
        self._index = {name: index for index, name in enumerate(spec.all_nodes)}
        self._down_until_ns = {name: array("q", [0] * len(self.nodes)) for name in self.nodes}

    def create_core(self, name: NodeId, rng: Random) -> Core:
        spec = self.spec
        assert spec.backend.create is not None, "real databases are never simulated"
        return spec.backend.create(Membership(name, spec.nodes), spec.settings, rng)

    def _create_link(self, name: NodeId, peer: NodeId) -> VirtualLink:
        assert peer != name, f"{name} sends a message to itself"
        deliver: Deliver = self.nodes[peer].receive_frame
        if self.settings.network.replay > 0:
            deliver = partial(self._buffer_and_deliver, peer)
        if self.settings.network.stale_answers > 0:
            deliver = partial(_record_and_deliver, self._stale_answers(peer, name), deliver)
        if self.progress is not None:
            deliver = partial(self._record_arrival, self.nodes[peer], deliver)
        if self.delivery_hook is not None:
            deliver = partial(self.delivery_hook, deliver)
        link = self.network.create_link(name, peer, deliver)
        link.down_until_ns = self._down_until_ns[name][self._index[peer]]
        if self.settings.network.stale_answers > 0:
            link.on_send = partial(self._on_send, name, peer)
        elif self._traffic is not None:
            link.on_send = partial(self._traffic.on_peer_messages, name, peer)
        return link

    def _record_arrival(self, node: VirtualNode, deliver: Deliver, frame: Frame) -> None:
        if node.alive and (node.incarnation > 1 or node.name in self.spec.spares):
            for message in frame[1]:
                if parts := data_parts(message):
                    self.arrivals.append((self.now_ns, node.name, parts))
        deliver(frame)

    def _create_stale_answers(self, name: NodeId, peer: NodeId) -> StaleAnswers:
        rng = named_rng(self.seed, "stale answers", name, peer)
        return StaleAnswers(self.nodes[name], peer, self.settings.network.stale_answers, rng)

    def _on_send(
        self, name: NodeId, peer: NodeId, messages: Sequence[Message], at_ns: int | None
    ) -> None:
        self._stale_answers(name, peer).on_sent(messages)
        if self._traffic is not None:
            self._traffic.on_peer_messages(name, peer, messages, at_ns)

    @property
    def now_ns(self) -> int:
        return self.timeline.now_ns

    # Clients.

    def call(
        self, client: str, node: NodeId, body: RequestBody, timeout_ns: int, done: ResultCallback
    ) -> ClientCall:
        """Send an operation to ``node``; ``done`` is called with the result, if one arrives.

        To give up waiting, set ``open`` of the returned call to False.
        """
        call = ClientCall(client, body, timeout_ns, partial(self._send_response, node, done))
        route = self.network.get_route(client, node)
        delay_ns = route.delay_ns()
        if self._traffic is not None:
            at_ns = None if delay_ns is None else self.now_ns + delay_ns
            self._traffic.on_client_request(client, node, body, at_ns)
        if delay_ns is not None:
            call.timeout_ns -= delay_ns  # the deadline does not move
            self.timeline.schedule_after(delay_ns, self._receive_request, (node, call))
        return call

    def command(
        self, node: NodeId, body: control_pb2.CommandRequest, timeout_ns: int, done: ResultCallback
    ) -> ClientCall:
        """Send an operator's command to ``node``; network faults do not apply to the operator."""

        def answer(call: ClientCall, leave_ns: int, result: Result) -> None:
            at_ns = max(leave_ns, self.now_ns)
            self.timeline.schedule_at(at_ns, _deliver_response, (call, done, result))

        call = ClientCall("operator", body, timeout_ns, answer)
        self.nodes[node].receive_call(call)
        return call

    def _receive_request(self, arrival: tuple[NodeId, ClientCall]) -> None:
        node, call = arrival
        problem = self._check(call.body)
        if problem is not None:
            call.answer(call, self.now_ns, InvalidRequest(problem))
        else:
            self.nodes[node].receive_call(call)

    def _send_response(
        self, node: NodeId, done: ResultCallback, call: ClientCall, leave_ns: int, result: Result
    ) -> None:
        delay_ns = self.network.get_route(node, call.client).delay_ns()
        if self._traffic is not None:
            at_ns = None if delay_ns is None else leave_ns + delay_ns
            self._traffic.on_client_response(node, call.client, result, leave_ns, at_ns)
        if delay_ns is not None:
            self.timeline.schedule_at(leave_ns + delay_ns, _deliver_response, (call, done, result))

    # Faults of nodes.

    def start(self) -> None:
        """Start all members now, within ``start_spread_ns`` of each other."""
        spread_ns = self.settings.processor.start_spread_ns
        for name in (*self.spec.nodes, *self.spec.arbiters):
            late_ns = self._rng.randrange(max(1, spread_ns))
            self.timeline.schedule_after(late_ns, self._start_member, name)

    def launch(self, name: NodeId, started: Callable[[], None]) -> None:
        """Start the node ``name`` after a simulated startup delay, then call ``started``."""
        settings = self.settings.processor
        delay_ns = settings.start_ns + self._rng.randrange(settings.start_jitter_ns + 1)
        self.timeline.schedule_after(delay_ns, self._finish_launch, (name, started))

    def _finish_launch(self, launch: tuple[NodeId, Callable[[], None]]) -> None:
        name, started = launch
        if not self._has_ended:
            self._start_node(name, self.settings.processor.reconnect_ns or 0)
            started()

    def _start_member(self, name: NodeId) -> None:
        self._start_node(name, self.settings.processor.first_connect_ns)

    def _start_node(self, name: NodeId, connect_ns: int) -> None:
        for peer in self.nodes.values():
            if name in peer.links:
                peer.links[name].clear_queue()
        self.nodes[name].start()
        self._reconnect(name, connect_ns)
        self._replay_old_messages(name)

    def _buffer_and_deliver(self, name: NodeId, frame: Frame) -> None:
        sender, messages = frame
        self._recent_messages[name] += [(sender, message) for message in messages]
        self.nodes[name].receive_frame(frame)

    def _replay_old_messages(self, name: NodeId) -> None:
        """Redeliver a random fraction of the messages that a node received before its restart."""
        rng, deliver = self._replays, self.nodes[name].receive_frame
        for sender, message in self._recent_messages[name]:
            if rng.random() < self.settings.network.replay:
                self.timeline.schedule_after(rng.randrange(REPLAY_NS), deliver, (sender, [message]))

    def forget_messages_to(self, name: NodeId) -> None:
        """Never redeliver the messages that the node ``name`` has received so far."""
        self._recent_messages[name].clear()
        for peer in self.nodes:
            self._stale_answers(name, peer).clear()

    def _reconnect(self, name: NodeId, reconnect_ns: int) -> None:
        """Take each link to and from the node ``name`` down for up to ``reconnect_ns``."""
        if not reconnect_ns and name not in self._late_pair:
            return
        for peer in self.nodes:
            if peer == name:
                continue
            for sender, receiver in ((name, peer), (peer, name)):
                until_ns = self.now_ns + self._rng.randrange(reconnect_ns + 1)
                if {name, peer} == self._late_pair and self.nodes[name].incarnation == 1:
                    until_ns = max(until_ns, self.settings.network.late_link_ns)
                self._down_until_ns[sender][self._index[receiver]] = until_ns
                link = self.nodes[sender].links.get(receiver)
                if link is not None:
                    link.down_until_ns = until_ns

    def resume(self, name: NodeId) -> None:
        """Resume a paused node. After a long pause its links reconnect, if that takes time."""
        settings = self.settings.processor
        paused_ns = self.nodes[name].resume()
        if paused_ns > settings.stall_ns and settings.reconnect_ns is not None:
            self._reconnect(name, settings.reconnect_ns)

    def stop(self, name: NodeId, stopped: StopCallback) -> None:
        """Shut the node ``name`` down gracefully, then call ``stopped``.

        The callback receives True after a clean shutdown, and False if the node crashed first.
        A leader first tries to transfer leadership, as a real node does.
        """
        node = self.nodes[name]
        shutdown = (name, node.incarnation, stopped)
        if node.core is None or node.core.status().role != event_pb2.ROLE_LEADER:
            self._drain(shutdown)
            return

        def on_transfer_timeout(_: None) -> None:
            if call.open:
                call.open = False
                self._drain(shutdown)

        request = control_pb2.CommandRequest(transfer_leadership=control_pb2.TransferLeadership())
        call = self.command(name, request, HAND_OVER_NS, lambda _: self._drain(shutdown))
        self.timeline.schedule_after(HAND_OVER_NS, on_transfer_timeout, None)

    def _drain(self, shutdown: tuple[NodeId, int, StopCallback]) -> None:
        name, life, stopped = shutdown
        if self.nodes[name].incarnation == life:
            self.nodes[name].begin_drain()
        draining = (name, life, self.now_ns + DRAIN_NS, stopped)
        stop_ns = self.settings.processor.stop_ns
        if stop_ns:
            self.timeline.schedule_after(stop_ns, self._wait_for_drain, draining)
        else:
            self._wait_for_drain(draining)

    def _wait_for_drain(self, shutdown: tuple[NodeId, int, int, StopCallback]) -> None:
        name, life, deadline_ns, stopped = shutdown
        node = self.nodes[name]
        if node.incarnation != life or not node.alive:
            stopped(False)
        elif node.paused or not (node.is_drained or self.now_ns >= deadline_ns):
            self.timeline.schedule_after(MILLISECOND_NS, self._wait_for_drain, shutdown)
        else:
            node.exit()
            stopped(True)

    def end(self) -> None:
        """End the simulation by freezing all nodes. Their state can still be inspected."""
        self._has_ended = True
        for node in self.nodes.values():
            node.freeze_permanently()

    # Inspection.

    def statuses(self, names: Iterable[NodeId]) -> dict[NodeId, control_pb2.NodeStatus]:
        """Return the status of each node that runs and is not paused."""
        return {
            name: node.core.status()
            for name in names
            if (node := self.nodes[name]).core is not None and not node.paused
        }


def _record_and_deliver(answers: StaleAnswers, deliver: Deliver, frame: Frame) -> None:
    answers.on_received(frame)
    deliver(frame)


def _deliver_response(delivery: tuple[ClientCall, ResultCallback, Result]) -> None:
    call, done, result = delivery
    if call.open:
        call.open = False
        done(result)
