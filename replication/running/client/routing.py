"""Chooses the nodes for an operation, like the load balancing policy of a driver. No I/O.

An operation that only the leader of its key can serve goes to that node if it is known. All others
go to the client's home node. Where followers forward, no leader is learned unless a node redirects.
If the first node is unsuitable or fails, all further attempts use one ordered list (Cassandra's
"query plan"):

1. the key's replicas before other nodes, if the client is token-aware;
2. near before far, where a slow node counts as far;
3. among equals, leaderless clients choose the fewest requests in flight, and then at random. Other
   clients each keep an order of their own, since session guarantees may depend on one node.

The clients at one location share what they learn, as the threads of an application share a driver.
So the cost of noticing a fault does not grow with the number of clients.

A plain client (``Route.PLAIN``) ranks nothing, like gRPC's ``round_robin`` policy. The clients at
one location take the nodes in turn, and further attempts continue in the same order. On the
leader-based side these are all nodes, as for etcd's Go client. On the leaderless side they are
those of the client's region, as for the ``DCAwareRoundRobinPolicy`` of Cassandra's Python driver.
A ``UsualDriver`` decides that for itself, and may also keep one node, or skip silent ones.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import count
from math import inf
from random import Random

from replication.errors import NotLeader
from replication.plan.model import PlannedClient, Route
from replication.plan.regions import ROUND_TRIPS_PER_OPERATION_MAX
from replication.promises import Promises
from replication.protocol import SECOND_NS, Family, NodeId
from replication.running.client.failure_detector import FailureDetector
from replication.running.client.leader_cache import LeaderCache
from replication.running.client.probes import Prober
from replication.running.client.requests import parse_consistency
from replication.running.client.ring_cache import RingCache
from replication.running.client.slow_nodes import SlowNodeTracker
from replication.running.client.throttling import Throttle
from replication.v1 import storage_pb2

# A slow node counts as having this many more requests in flight. Avoiding it altogether would
# overload the others if it is slow because the whole cluster is busy.
SLOW_NODE_PENALTY = 3
# A client without a home keeps an idle node for this many operations. Choosing one for each would
# cost a sequential caller several percent of its rate.
OPERATIONS_PER_CHOICE = 32
# A client without probes sends one of the application's requests to a slow node in this interval.
TRIAL_INTERVAL_NS = 10 * SECOND_NS


@dataclass(frozen=True, slots=True)
class Topology:
    """What a client knows of a cluster before its first request."""

    family: Family
    nodes: Sequence[NodeId]
    spares: Sequence[NodeId] = ()  # contacted only once a redirect or a ring names them
    is_multi_leader: bool = False  # every node of this leader-based cluster leads every key
    forwards: bool = False  # followers forward requests instead of redirecting them
    deduplicates: bool = False  # a write that is resent to any node takes effect once
    # A plain client follows a redirect over the follower's link, as a forwarded request would.
    emulates_forwarding: bool = False
    # Followers are known to forward, so they refuse a request only while they know no leader.
    always_forwards: bool = False
    # As in ``Promises``. Reads at these levels go to the home node, as local reads do.
    follower_read_levels: Sequence[str] = ()

    @classmethod
    def of(
        cls,
        family: Family,
        promises: Promises,
        nodes: Sequence[NodeId],
        spares: Sequence[NodeId] = (),
    ) -> "Topology":
        """Return the topology of a cluster with these guarantees."""
        is_multi_leader = family is Family.LEADER and not promises.has_leader_per_key
        return cls(
            family,
            nodes,
            spares,
            is_multi_leader,
            promises.forwards,
            promises.deduplicates,
            # The followers of a user's program, whose elections are unknown, may refuse instead.
            always_forwards=promises.forwards and promises.election is not None,
            follower_read_levels=promises.follower_read_levels,
        )


class SharedState:
    """What the clients at one location have learned about a cluster."""

    def __init__(
        self, client: PlannedClient, distances_ns: Mapping[NodeId, int] | None = None
    ) -> None:
        """``client`` is the first of them. ``distances_ns`` has the round trip to remote nodes."""
        network_ns = ROUND_TRIPS_PER_OPERATION_MAX * client.round_trip_ns
        self.distances_ns = distances_ns or {}
        self.detectors = defaultdict[NodeId, FailureDetector](lambda: FailureDetector(network_ns))
        self.slow_nodes = SlowNodeTracker(network_ns, self.distances_ns)
        self.prober = Prober(client.name, self.detectors, self.slow_nodes)
        self.throttle = Throttle()
        self.leaders = LeaderCache()
        self.ring = RingCache()
        self.joined: list[NodeId] = []  # spares that have become members
        self.rng = Random(client.name)
        self.client_numbers = count()
        self.kept_node = client.home  # of a driver that stays with one node
        self.turns = count()  # numbers the operations of plain clients


class Router:
    """Orders the nodes for the operations of one client."""

    def __init__(
        self,
        client: PlannedClient,
        topology: Topology,
        shared: SharedState | None = None,
        *,
        prefers_home: bool = True,
    ) -> None:
        """Without ``prefers_home``, the node that was chosen last takes the home's place."""
        assert client.home in topology.nodes, f"{client.home} is not a node"
        self.topology = topology
        self._shared = shared = shared or SharedState(client)
        self.detectors, self.slow_nodes = shared.detectors, shared.slow_nodes
        self.throttle, self.prober = shared.throttle, shared.prober
        self.is_leaderless = topology.family is Family.LEADERLESS
        self.follows_leader = not (self.is_leaderless or topology.is_multi_leader)
        # Where followers forward, the "leader" is just a node that served after others refused.
        self.leaders = LeaderCache() if topology.forwards else shared.leaders
        # If every node serves, a redirect during a fault must not take a client from its home.
        self._keeps_leader = self.follows_leader and not topology.always_forwards
        is_token_aware = client.driver.is_token_aware or client.route is Route.TOKEN_AWARE
        is_token_aware &= self.is_leaderless
        self.ring = shared.ring if is_token_aware else None
        self.pinned_node = client.home if client.route is Route.PINNED else None
        self.is_plain = client.route is Route.PLAIN
        self._rotates = client.route is Route.ROUND_ROBIN
        self.avoids_slow_nodes = not (self.is_plain or self._rotates or self.pinned_node)
        self._reads_at_home = client.route is Route.READS_AT_HOME
        self._home_read_levels = {
            *map(parse_consistency, ("local", *topology.follower_read_levels))
        }
        self._rotates_reads = client.rotates_reads
        self._keeps_node = client.driver.keeps_node
        self._keeps_ring_order = client.driver.keeps_ring_order
        self._patience_ns = client.driver.patience_s * SECOND_NS
        self._prefers_home = prefers_home
        self._operations_left = 0  # without a home: until it chooses a node again
        own_nodes = client.local_nodes if self.is_leaderless else ()
        self._preferred_nodes = client.data_centre if client.driver.is_local else own_nodes
        if not client.driver.has_health_checks:
            own_nodes = own_nodes or self._preferred_nodes
        self._members = own_nodes or topology.nodes
        self._spares = () if own_nodes else topology.spares
        self._home = self._first_home = client.home
        self._number = next(shared.client_numbers)

    def begin_operation(self, consistency: int, *, is_write: bool) -> bool:
        """Return whether the next operation is meant for the home node instead of the best one."""
        if self._keeps_node:
            self._home = self._shared.kept_node
            return True
        if self.is_plain:
            nodes = self._preferred_nodes or self._known_nodes()
            turn = nodes.index(self._first_home) + next(self._shared.turns)
            self._home = nodes[turn % len(nodes)]
            return True
        if self._rotates:
            self._home = next(iter(self._nodes_after_home()), self._home)
            return True
        if is_write:
            at_home = consistency == storage_pb2.CONSISTENCY_LOCAL
        else:
            at_home = self._reads_at_home or consistency in self._home_read_levels
        if at_home and self._rotates_reads:
            self._home = next(iter(self._nodes_after_home()), self._home)
        return at_home

    def has_choice(self, *, at_home: bool) -> bool:
        """Return whether several nodes can serve an operation, so that a slow one can be left."""
        if not self.follows_leader:
            return True
        if self._rotates:
            return False
        return self.topology.forwards or (at_home and not self._reads_at_home)

    def preferred_node(self, now_ns: int, key: str, *, at_home: bool) -> NodeId | None:
        """Return the leader or the home node if it is suitable, which saves ordering the rest."""
        if self.is_plain:
            self._home = self._shared.kept_node = self._choose_like_driver(now_ns, key)
            return self._home
        # A local read goes to a faster node, unless the route names the node.
        may_leave_home = at_home and not (self._rotates or self._reads_at_home)
        if may_leave_home and self.slow_nodes.slow_request(self._home, is_write=False):
            return None
        node = self._home if at_home else None
        if self._keeps_leader and not at_home:
            node = self.leaders.range_containing(key).node
        if node is None:
            node = self._home
            if not self._prefers_home:
                self._operations_left -= 1
                if self._operations_left <= 0 or self.detectors[node].in_flight:
                    return None
            if self.slow_nodes.is_slow(node):
                return None
            if self.ring and node not in (self.ring.replicas(key) or (node,)):
                return None
        elif self.topology.forwards and not at_home and self.slow_nodes.is_slow(node):
            return None
        return None if self.detectors[node].is_suspected(now_ns) else node

    def take_trial(self, now_ns: int, key: str, *, is_write: bool) -> NodeId | None:
        """Return an avoided node that a client without probes tests with this operation."""
        usual_nodes = [self._home] if self._prefers_home else self._known_nodes()
        replicas = self.ring.replicas(key) if self.ring else ()
        for node in replicas or usual_nodes:
            detector = self.detectors[node]
            if detector.allows_trial(now_ns):
                return node
            is_due = node in self.slow_nodes.due_probes and not detector.is_suspected(now_ns)
            if is_due and self.slow_nodes.slow_request(node, is_write=is_write):
                self.slow_nodes.take_probe(now_ns, node, TRIAL_INTERVAL_NS)
                return node
        return None

    def record_timeout(self, now_ns: int, node: NodeId, sent_ns: int) -> None:
        """Record that ``node`` did not answer, and probe it if this client would avoid it."""
        detector = self.detectors[node]
        detector.record_timeout(now_ns, sent_ns)
        self.slow_nodes.record_silence(node)
        patience_ns = self._patience_ns if self.is_plain else 0
        if patience_ns != inf and not self.pinned_node:
            self.prober.watch(node, now_ns - detector.silence_ns(now_ns) + round(patience_ns))

    def order_nodes(self, now_ns: int, key: str) -> list[NodeId]:
        """Return all nodes, in the order in which an operation on ``key`` tries them."""
        shared, others = self._shared, self._nodes_after_home()
        replicas = self.ring.replicas(key) if self.ring else ()
        if self.is_plain:
            preferred = replicas if self._keeps_ring_order else ()
            return [*dict.fromkeys((self._home, *preferred, *others))]
        farthest_ns = max(shared.distances_ns.values(), default=0)

        def rank(node: NodeId) -> tuple[float, ...]:
            is_slow = self.slow_nodes.is_slow(node)
            distance_ns = farthest_ns if is_slow else shared.distances_ns.get(node, 0)
            if not self.is_leaderless:
                return distance_ns, is_slow
            load = self.detectors[node].in_flight + (SLOW_NODE_PENALTY if is_slow else 0)
            is_home = self._prefers_home and node == self._home
            return node not in replicas, distance_ns, load, not is_home, shared.rng.random()

        start = self._number % max(len(others), 1)
        nodes = sorted([self._home, *others[start:], *others[:start]], key=rank)
        if not self._prefers_home:
            self._home, self._operations_left = nodes[0], OPERATIONS_PER_CHOICE
        return nodes

    def redirect_target(self, now_ns: int, key: str, hint: NotLeader) -> NodeId | None:
        """Return the known leader of ``key`` after ``hint``, unless it has just become silent.

        A plain client goes where the hint says.
        """
        if self.is_plain:
            is_known = hint.leader in (*self.topology.nodes, *self.topology.spares)
            return hint.leader if is_known else None
        leader = self.leaders.range_containing(key)
        if leader.node is None:
            return None
        is_ignored = self.detectors[leader.node].should_ignore_hint(now_ns, leader.term_learned_ns)
        return None if is_ignored else leader.node

    def learn_from_redirect(self, now_ns: int, key: str, node: NodeId, hint: NotLeader) -> None:
        """Update the leaders after ``node`` has refused a request for ``key``."""
        if hint.leader in self._spares:
            self._add_members([hint.leader])
        elif hint.leader and hint.leader not in self._members:  # the client has no address for it
            hint = NotLeader("", hint.term, hint.first_key)
        self.leaders.apply_hint(now_ns, key, node, hint)

    def learn_leader(
        self, now_ns: int, node: NodeId, served: storage_pb2.Served, *, is_write: bool
    ) -> None:
        """Update the leaders after ``node`` has served a request."""
        leader = self.leaders.range_starting_at(served.first_key)
        # Followers may serve reads too, so a read does not show which node leads.
        if (is_write or leader.node is None) and (term := served.term) >= leader.term:
            leader.update(now_ns, node, term)
        if leader.node == node:
            leader.is_confirmed = True

    def learn_ring(self, ring: storage_pb2.Ring) -> None:
        self._shared.ring.update(ring)
        members = {node for partition in ring.partitions for node in partition.replicas}
        self._add_members([spare for spare in self._spares if spare in members])

    def _choose_like_driver(self, now_ns: int, key: str) -> NodeId:
        """Return the node whose turn it is, or another one if the driver would skip it."""
        if self.ring is None and self._patience_ns == inf:
            return self._home
        nodes = self._known_nodes()
        usable = [n for n in nodes if not self.detectors[n].is_given_up(now_ns, self._patience_ns)]
        usable = [node for node in usable if node in self._preferred_nodes] or usable
        if self.ring:
            replicas = self.ring.replicas(key)
            if self._keeps_ring_order:
                return next((node for node in replicas if node in usable), self._home)
            usable = [node for node in usable if node in replicas] or usable
        if self._home in usable or not usable:
            return self._home
        return self._shared.rng.choice(usable)

    def _add_members(self, spares: Sequence[NodeId]) -> None:
        self._shared.joined += [spare for spare in spares if spare not in self._shared.joined]

    def _known_nodes(self) -> list[NodeId]:
        return [*self._members, *self._shared.joined]

    def _nodes_after_home(self) -> list[NodeId]:
        nodes = self._known_nodes()
        home = nodes.index(self._home)
        return [*nodes[home + 1 :], *nodes[:home]]
