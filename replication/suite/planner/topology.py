"""Decides whether it matters which node or region of a cluster fails."""

from collections import Counter

from replication.plan.plan import Plan
from replication.plan.regions import assign_regions
from replication.protocol import MILLISECOND_NS

# A tenth of the lowest threshold of a slow request. Availability zones differ by less.
ROUND_TRIP_DIFFERENCE_NS_MAX = 5 * MILLISECOND_NS


def are_nodes_alike(plan: Plan) -> bool:
    """Return whether all nodes have about as many clients, and the same distances to the others."""
    homes = Counter(client.home for client in plan.clients)
    counts = [homes[node] for node in plan.nodes]
    if not min(counts) or max(counts) - min(counts) > 1:
        return False
    regions = [*assign_regions(plan.regions, plan.nodes, {}).values()]
    distances_ns = []
    for region in dict.fromkeys(regions):
        distances_ns.append(sorted(plan.round_trips.get((region, other), 0) for other in regions))
    spreads_ns = (max(trips) - min(trips) for trips in zip(*distances_ns, strict=True))
    return all(spread_ns <= ROUND_TRIP_DIFFERENCE_NS_MAX for spread_ns in spreads_ns)


def regions_with_nodes(plan: Plan) -> list[str]:
    """Return the regions that have nodes, in the order of the nodes."""
    return [*dict.fromkeys(assign_regions(plan.regions, plan.nodes, {}).values())]
