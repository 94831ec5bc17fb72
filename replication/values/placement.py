"""Region-aware replica placement, which Dynamo and sharded Raft share."""

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import TypeAlias

from replication.protocol import NodeId

Regions: TypeAlias = tuple[tuple[NodeId, ...], ...]  # the nodes of each region


@lru_cache(maxsize=8)  # called for every operation
def parse_regions(text: str) -> Regions:
    """Parse the setting ``region_members``, such as "n1 n3, n2 n4"."""
    return tuple(tuple(group.split()) for group in text.split(",") if group.strip())


def format_regions(regions: Regions) -> str:
    """Return ``regions`` in the format of ``parse_regions``."""
    return ", ".join(" ".join(nodes) for nodes in regions)


def spread_problems(region_members: str, members: int) -> Iterator[str]:
    """Yield an error unless ``region_members`` is empty or has one region for each node."""
    nodes = [node for region in parse_regions(region_members) for node in region]
    if nodes and not len(nodes) == len(set(nodes)) >= members:
        yield (
            f"region_members is {region_members!r}, expected all {members} nodes once; "
            "list each node in exactly one region"
        )


def choose_replicas(
    candidates: Sequence[NodeId], count: int, regions: Regions = ()
) -> tuple[NodeId, ...]:
    """Return ``count`` of the ``candidates``, in their order, spread evenly over ``regions``.

    A region gets another replica only when no region with a free node has fewer. Otherwise earlier
    candidates are preferred, so the first is always chosen. The nodes that ``regions`` omits count
    as one more region.
    """
    if not regions:
        return tuple(candidates[:count])
    region_of = {node: number for number, nodes in enumerate(regions) for node in nodes}
    seen: Counter[int | None] = Counter()
    rank_in_region = {}
    for node in candidates:
        region = region_of.get(node)
        rank_in_region[node] = seen[region]
        seen[region] += 1
    chosen = set(sorted(candidates, key=rank_in_region.__getitem__)[:count])
    return tuple(node for node in candidates if node in chosen)
