"""Latency probes of a simulated cluster: how long a message would take at a given time.

Probes have no side effects: they use their own random stream, and nothing waits for them. So a run
is the same with and without probes, and a failing seed fails either way.
"""

from functools import partial

from replication.history.delays import Spans, legs
from replication.plan.workload import stream
from replication.protocol import NodeId
from replication.simulation.world import World
from replication.v1 import peer_pb2

INTERVAL_NS = 2_000_000  # on average


class Probes:
    """Sends probes between random nodes at random times, from the start of the run."""

    def __init__(self, world: World) -> None:
        self.found: list[peer_pb2.Probe] = []
        self.to_and_from_clients: list[tuple[int, int]] = []
        self._world = world
        self._rng = stream(world.seed, "probes")
        self._between_nodes = world.settings.network.within.sampler(self._rng)
        self._to_client = world.settings.network.clients.sampler(self._rng)
        self._later()

    def delays(self) -> Spans:
        """Return (begin, end) of the delays on each leg of an operation."""
        clients = self.to_and_from_clients
        return {**legs(self.found), "request": clients[::2], "reply": clients[1::2]}

    def _later(self) -> None:
        self._world.timeline.after(self._rng.randrange(2 * INTERVAL_NS), self._begin)

    def _begin(self, _: None) -> None:
        """Start a probe as if an operation had just arrived at a random node."""
        self._later()
        world = self._world
        now_ns = world.now_ns
        self.to_and_from_clients.append((now_ns, now_ns + self._to_client()))
        sender, receiver = self._rng.sample(list(world.nodes), 2)
        world.timeline.at(world.nodes[sender].next_turn_ns, self._decide, (sender, receiver))

    def _decide(self, way: tuple[NodeId, NodeId]) -> None:
        world, node = self._world, self._world.nodes[way[0]]
        if not node.alive or node.paused:
            return
        begin_ns, end_ns = node.last_sync
        probe = peer_pb2.Probe(decided_ns=world.now_ns, sync_begin_ns=begin_ns, sync_end_ns=end_ns)
        leave_ns = world.now_ns + world.settings.processor.request_ns
        node.after_writes(partial(self._leave, way, probe, leave_ns))

    def _leave(self, way: tuple[NodeId, NodeId], probe: peer_pb2.Probe, leave_ns: int) -> None:
        world = self._world
        probe.left_ns = max(leave_ns, world.now_ns)
        link = world.nodes[way[0]].links[way[1]]
        probe.sent_ns = link.arrival_ns(probe.left_ns, self._between_nodes())
        world.timeline.at(probe.sent_ns, self._arrive, (way[1], probe))

    def _arrive(self, arrival: tuple[NodeId, peer_pb2.Probe]) -> None:
        receiver, probe = arrival
        probe.taken_ns = self._world.nodes[receiver].next_turn_ns
        self.found.append(probe)
