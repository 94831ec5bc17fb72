"""Decides whether it matters which node or region of a cluster fails."""

from collections import Counter

from replication.backends.registry import load_backend
from replication.plan.faults import TargetRole
from replication.plan.plan import Plan
from replication.protocol import MILLISECOND_NS, Family

# A tenth of the lowest threshold of a slow request. Availability zones differ by less.
ROUND_TRIP_DIFFERENCE_NS_MAX = 5 * MILLISECOND_NS


def are_nodes_alike(plan: Plan) -> bool:
    """Return whether all nodes have about as many clients, and the same distances to the others."""
    homes = Counter(client.home for client in plan.clients)
    counts = [homes[node] for node in plan.nodes]
    if not min(counts) or max(counts) - min(counts) > 1:
        return False
    places = [*plan.member_placement.innermost.values()]
    distances_ns = []
    for place in dict.fromkeys(places):
        distances_ns.append(sorted(plan.round_trips.get((place, other), 0) for other in places))
    spreads_ns = (max(trips) - min(trips) for trips in zip(*distances_ns, strict=True))
    return all(spread_ns <= ROUND_TRIP_DIFFERENCE_NS_MAX for spread_ns in spreads_ns)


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


def node_with_most_keys(plan: Plan) -> str:
    """Return a node of the leaderless side that has more keys than another one; "" if none has.

    That happens if replicas are placed by region, because a smaller region or zone has fewer nodes.
    """
    choice = plan.backends[Family.LEADERLESS]
    promises = load_backend(choice.path).promises(choice.settings, len(plan.nodes))
    is_spread = bool(getattr(choice.settings, "spread_regions", ()))
    is_regional = is_spread or promises.n_per_region > 0
    if not is_regional or not 1 < promises.n < len(plan.nodes):
        return ""
    placement = plan.member_placement

    def nodes_sharing_keys(node: str) -> tuple[int, int]:
        """Return the size of the node's region, and that of its zone."""
        places = placement.outermost[node], placement.innermost[node]
        outer, inner = (len(placement.members_in(place, plan.nodes)) for place in places)
        return outer, inner

    if not placement.places or len({*map(nodes_sharing_keys, plan.nodes)}) < 2:
        return ""
    return min(plan.nodes, key=nodes_sharing_keys)


def place_with_clients(plan: Plan) -> str:
    """Return the region to isolate: the leader's if that is known and has clients, or the first.

    With one region it returns a node instead, or "" if the leader has clients wherever it is.
    """
    homes = [node for node in plan.nodes if any(client.home == node for client in plan.clients)]
    place_of = plan.member_placement.outermost
    has_regions = len({*place_of.values()}) > 1
    if not homes or (len(homes) == len(plan.nodes) and not has_regions):
        return ""
    choice = plan.backends[Family.LEADER]
    election = load_backend(choice.path).promises(choice.settings, len(plan.nodes)).election
    if not has_regions:
        place_of = {node: node for node in plan.nodes}
    places = [place_of[node] for node in homes]
    of_leader = place_of.get(election.first_leader) if election else None
    return of_leader if of_leader and of_leader in places else places[0]
