"""Measures message latency in a simulated cluster, using probe messages.

Probes have no side effects: they use their own random stream, and nothing waits for them. So a run
is the same with and without probes, and a failing seed fails either way.
"""

from functools import partial

from replication.history.delays import Spans, probe_spans_by_leg
from replication.plan.workloads.operations import named_rng
from replication.protocol import NodeId
from replication.simulation.world import World
from replication.v1 import peer_pb2

INTERVAL_NS = 2_000_000  # on average


class LatencyProbes:
    """Samples message latency by sending probes between random nodes at random times."""

    def __init__(self, world: World) -> None:
        self.completed: list[peer_pb2.Probe] = []
        self.to_and_from_clients: list[tuple[int, int]] = []
        self._world = world
        self._rng = named_rng(world.seed, "probes")
        self._between_nodes = world.settings.network.within.sampler(self._rng)
        self._to_client = world.settings.network.clients.sampler(self._rng)
        self._schedule_next_probe()

    def delays(self) -> Spans:
        """Return the sampled (begin, end) times, grouped by leg (stage) of an operation."""
        clients = self.to_and_from_clients
        return {
            **probe_spans_by_leg(self.completed),
            "request": clients[::2],
            "reply": clients[1::2],
        }

    def _schedule_next_probe(self) -> None:
        self._world.timeline.schedule_after(self._rng.randrange(2 * INTERVAL_NS), self._start_probe)

    def _start_probe(self, _: None) -> None:
        """Start a probe as if an operation had just arrived at a random node."""
        self._schedule_next_probe()
        world = self._world
        now_ns = world.now_ns
        self.to_and_from_clients.append((now_ns, now_ns + self._to_client()))
        sender, receiver = self._rng.sample(list(world.nodes), 2)
        turn_ns = world.nodes[sender].next_turn_ns
        world.timeline.schedule_at(turn_ns, self._process_at_sender, (sender, receiver))

    def _process_at_sender(self, route: tuple[NodeId, NodeId]) -> None:
        world, node = self._world, self._world.nodes[route[0]]
        if not node.alive or node.paused:
            return
        begin_ns, end_ns = node.last_sync
        probe = peer_pb2.Probe(decided_ns=world.now_ns, sync_begin_ns=begin_ns, sync_end_ns=end_ns)
        leave_ns = world.now_ns + node.costs.request_ns
        node.after_writes(partial(self._send_probe, route, probe, leave_ns))

    def _send_probe(
        self, route: tuple[NodeId, NodeId], probe: peer_pb2.Probe, leave_ns: int
    ) -> None:
        world = self._world
        probe.left_ns = max(leave_ns, world.now_ns)
        link = world.nodes[route[0]].links[route[1]]
        probe.sent_ns = link.arrival_ns(probe.left_ns, self._between_nodes())
        world.timeline.schedule_at(probe.sent_ns, self._receive_probe, (route[1], probe))

    def _receive_probe(self, arrival: tuple[NodeId, peer_pb2.Probe]) -> None:
        receiver, probe = arrival
        probe.taken_ns = self._world.nodes[receiver].next_turn_ns
        self.completed.append(probe)
