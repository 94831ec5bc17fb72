"""Decides where a suite puts the leader, and which nodes and places it is worth failing."""

from collections import Counter
from collections.abc import Mapping, Sequence

from replication.backends.registry import load_backend
from replication.plan.faults import TargetRole
from replication.plan.plan import Plan
from replication.protocol import MILLISECOND_NS, Family, NodeId

# A tenth of the lowest threshold of a slow request. Availability zones differ by less.
ROUND_TRIP_DIFFERENCE_NS_MAX = 5 * MILLISECOND_NS


def has_regions(plan: Plan) -> bool:
    return len({*plan.member_placement.regions.values()}) > 1


def are_nodes_alike(plan: Plan) -> bool:
    """Return whether all nodes have about as many clients, and the same distances to the others."""
    return _has_even_clients(plan) and _has_even_distances(plan)


def are_alike(
    plan: Plan, first: Sequence[NodeId], second: Sequence[NodeId], leader: NodeId
) -> bool:
    """Return whether a fault of the ``second`` nodes costs no more than one of the ``first``.

    They must have the same distances to the other nodes and to any ``leader``, and places of the
    same sizes. Clients are assigned round-robin, so each node may have one more than another.
    """
    placement, homes = plan.member_placement, Counter(client.home for client in plan.clients)

    def position(node: NodeId) -> tuple[object, ...]:
        place_of = placement.innermost
        trips_ns = {
            n: plan.round_trips.get((place_of.get(node, ""), place_of.get(n, "")), 0)
            for n in plan.nodes
        }
        levels = filter(None, [placement.regions, placement.zones])
        sizes = [[*level.values()].count(level[node]) for level in levels]
        return node == leader, trips_ns.get(leader), sizes, sorted(trips_ns.values())

    if sorted(map(position, first)) != sorted(map(position, second)):
        return False
    clients, others = (sum(homes[node] for node in nodes) for nodes in (first, second))
    return others <= (clients and clients + len(second))


def _has_even_clients(plan: Plan) -> bool:
    return len(_nodes_with_most_clients(plan)) == len(plan.nodes)


def _has_even_distances(plan: Plan) -> bool:
    places = [*plan.member_placement.innermost.values()]
    distances_ns = []
    for place in dict.fromkeys(places):
        distances_ns.append(sorted(plan.round_trips.get((place, other), 0) for other in places))
    spreads_ns = (max(trips) - min(trips) for trips in zip(*distances_ns, strict=True))
    return all(spread_ns <= ROUND_TRIP_DIFFERENCE_NS_MAX for spread_ns in spreads_ns)


def _nodes_with_most_clients(plan: Plan) -> list[NodeId]:
    """Return the nodes that have clients, and at most one client fewer than any other node."""
    homes = Counter(client.home for client in plan.clients)
    fewest = max(1, max(homes.values()) - 1)
    return [node for node in plan.nodes if homes[node] >= fewest]


def _client_counts(plan: Plan, place_of: Mapping[str, str]) -> Counter[str]:
    return Counter(place_of.get(client.home, "") for client in plan.clients)


def _node_among_most_clients(plan: Plan) -> NodeId:
    """Return the busiest node of the busiest zone of the region that has the most clients."""
    placement = plan.member_placement
    levels = placement.regions, placement.zones, {node: node for node in plan.nodes}
    counts = [(level, _client_counts(plan, level)) for level in levels if level]
    return max(plan.nodes, key=lambda node: [count[level[node]] for level, count in counts])


def default_leader(plan: Plan) -> NodeId:
    """Return the node that a suite makes the first leader, so that it is among the clients.

    The result is "" if the settings choose a leader, if the system cannot place it, or if the nodes
    are in one place and have equally many clients. The leaders of ranges stay spread out.
    """
    choice = plan.backends[Family.LEADER]
    backend = load_backend(choice.path)
    if backend.preferred_leaders is None or backend.preferred_leaders(choice.settings):
        return ""
    if not backend.promises(choice.settings, len(plan.nodes)).has_leader:
        return ""
    has_places = len({*plan.member_placement.innermost.values()}) > 1
    return _node_among_most_clients(plan) if has_places or not _has_even_clients(plan) else ""


def first_leader(plan: Plan) -> NodeId:
    """Return the node that the settings or the suite make the first leader; "" if it is unknown."""
    choice = plan.backends[Family.LEADER]
    preferred = load_backend(choice.path).preferred_leaders
    chosen = preferred(choice.settings) if preferred else ()
    return chosen[0] if chosen else default_leader(plan)


def masks_followers(plan: Plan) -> bool:
    """Return whether no fault of a follower can cost more than the same fault of the leader.

    That holds for Raft on nodes that are alike. Other protocols may wait for a particular standby.
    """
    is_raft = load_backend(plan.backends[Family.LEADER].path).name == "raft"
    return is_raft and are_nodes_alike(plan)


def places_to_lose(plan: Plan) -> list[str]:
    """Return the targets for the loss of a region or a zone; none if the nodes are in one place.

    The zones of several regions are many, and the leader is seldom in a given one. So the leader's
    zone is a target, and it stands for the other zones if they are alike. It is the first target,
    because a leaderless variant resolves a role to the nodes of the first leader-based variant.
    """
    placement = plan.member_placement
    outermost = [*dict.fromkeys(placement.outermost.values())]
    if not placement.is_nested:
        return outermost if len(outermost) > 1 else []
    region_of = {placement.zones[node]: placement.regions[node] for node in plan.nodes}
    zone_counts = Counter(region_of.values())
    node_counts = Counter(placement.zones.values())
    with_clients = {placement.zones[client.home] for client in plan.clients}
    kinds = {
        (node_counts[zone], zone_counts[region], zone in with_clients)
        for zone, region in region_of.items()
    }
    # The only zone of a region has the same nodes as the region.
    zones = [zone for zone, region in region_of.items() if zone_counts[region] > 1]
    return [TargetRole.LEADER_ZONE.value, *(zones if len(kinds) > 1 else ()), *outermost]


def costliest_places(plan: Plan) -> list[str]:
    """Return ``places_to_lose`` without the zones whose loss costs no more than that of another.

    A zone stands for those that have no more nodes and no more clients, if their distances are
    alike or their regions have equally many zones. The leader's zone is always lost, and comes
    first. Every region is lost too, and so is every zone if the leader's is not known in advance.
    """
    placement, leader = plan.member_placement, first_leader(plan)
    places = places_to_lose(plan)
    has_alike_zones = plan.place_noun == "zone" and _has_even_distances(plan)
    if not (places and leader and (placement.is_nested or has_alike_zones)):
        return places
    region_of = {zone: placement.regions.get(node) for node, zone in placement.zones.items()}
    zone_counts = Counter(region_of.values())
    node_counts = Counter(placement.zones.values())
    client_counts = _client_counts(plan, placement.zones)

    def covers(zone: str, other: str) -> bool:
        # Clients are assigned round-robin, so each node may have one more than another.
        clients = client_counts[zone] and client_counts[zone] + node_counts[other]
        return (
            zone_counts[region_of[zone]] == zone_counts[region_of[other]]
            and node_counts[zone] >= node_counts[other]
            and clients >= client_counts[other]
        )

    # The only zone of a region has the same nodes as the region.
    zones = [zone for zone, region in region_of.items() if zone_counts[region] > 1]
    zones.sort(key=lambda zone: (node_counts[zone], client_counts[zone]), reverse=True)
    chosen = [zone for zone in zones if zone == placement.zones[leader]]
    for zone in zones:
        if not any(covers(other, zone) for other in chosen):
            chosen.append(zone)
    return [*chosen, *(dict.fromkeys(placement.regions.values()) if placement.is_nested else ())]


def _nodes_sharing_keys(plan: Plan) -> dict[NodeId, tuple[int, int]]:
    """Return the size of each node's region and zone, if its number of keys depends on them.

    That happens if the leaderless side places its replicas by region or zone. A node with the
    smallest sizes then has the most keys. Otherwise the result is empty.
    """
    choice = plan.backends[Family.LEADERLESS]
    promises = load_backend(choice.path).promises(choice.settings, len(plan.nodes))
    is_spread = bool(getattr(choice.settings, "spread_regions", ()))
    is_regional = is_spread or promises.n_per_region > 0
    placement = plan.member_placement
    if not (is_regional and placement.places and 1 < promises.n < len(plan.nodes)):
        return {}
    sizes = {}
    for node in plan.nodes:
        places = placement.outermost[node], placement.innermost[node]
        outer, inner = (len(placement.members_in(place, plan.nodes)) for place in places)
        sizes[node] = outer, inner
    return sizes if len({*sizes.values()}) > 1 else {}


def node_with_most_keys(plan: Plan) -> NodeId:
    """Return a node of the leaderless side that has more keys than another one; "" if none has.

    Of several such nodes, it is ``node_with_most_clients`` if possible.
    """
    sizes, busiest = _nodes_sharing_keys(plan), node_with_most_clients(plan)
    return min(sizes, key=lambda node: (sizes[node], node != busiest), default="")


def node_with_most_clients(plan: Plan) -> NodeId:
    """Return a node with the most clients; "" if the nodes differ in neither clients nor keys.

    Of several such nodes, it is one with the most keys, and if possible the one that leads.
    """
    sizes, leader = _nodes_sharing_keys(plan), first_leader(plan)
    if not sizes and _has_even_clients(plan):
        return ""
    nodes = _nodes_with_most_clients(plan)
    return min(nodes, key=lambda node: (sizes.get(node, ()), node != leader))


def has_leader_most_clients(plan: Plan) -> bool:
    """Return whether the first leader is certain to have about as many clients as any node."""
    return _has_even_clients(plan) or first_leader(plan) in _nodes_with_most_clients(plan)


def place_with_clients(plan: Plan) -> str:
    """Return the region to isolate: the leader's if it has clients, or else that with the most.

    With one region it returns a node instead, or "" if the leader has clients wherever it is.
    """
    homes = {client.home for client in plan.clients}
    place_of = plan.member_placement.outermost
    has_places = len({*place_of.values()}) > 1
    if not has_places:
        place_of = {node: node for node in plan.nodes}
    with_clients = {place_of[node] for node in plan.nodes if node in homes}
    has_clients_everywhere = with_clients == {*place_of.values()}
    if has_clients_everywhere and not has_places:
        return ""
    leader = first_leader(plan)
    if has_clients_everywhere and not leader:
        return TargetRole.LEADER_REGION.value
    is_among_clients = place_of.get(leader) in with_clients
    return place_of[leader if is_among_clients else _node_among_most_clients(plan)]
