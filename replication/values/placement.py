"""Replica placement over regions and their zones, which Dynamo and sharded Raft share."""

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import TypeAlias

from replication.protocol import NodeId

Regions: TypeAlias = tuple[tuple[NodeId, ...], ...]  # the nodes of each region, or of each zone

_ZONE_SEPARATOR = "|"


@lru_cache(maxsize=8)  # called for every operation
def parse_regions(text: str) -> Regions:
    """Return the regions in the setting ``region_members``, such as "n1 n3, n2 n4"."""
    return _parse_groups(text.replace(_ZONE_SEPARATOR, " "))


def parse_zones(text: str) -> Regions:
    """Return the zones in ``region_members``, such as "n1 | n3, n2 | n4"; none if it has no "|"."""
    return _parse_groups(text.replace(_ZONE_SEPARATOR, ",")) if _ZONE_SEPARATOR in text else ()


def _parse_groups(text: str) -> Regions:
    return tuple(tuple(group.split()) for group in text.split(",") if group.strip())


def format_regions(regions: Regions, zones: Regions = ()) -> str:
    """Return ``regions`` and their ``zones`` in the format of ``region_members``."""
    texts = []
    for region in regions:
        groups = [zone for zone in zones if zone[0] in region] or [region]
        texts.append(f" {_ZONE_SEPARATOR} ".join(map(" ".join, groups)))
    return ", ".join(texts)


def spread_problems(region_members: str, members: int) -> Iterator[str]:
    """Yield an error unless ``region_members`` is empty or has one region for each node."""
    nodes = [node for region in parse_regions(region_members) for node in region]
    if nodes and not len(nodes) == len(set(nodes)) >= members:
        yield (
            f"region_members is {region_members!r}, expected all {members} nodes once; "
            "list each node in exactly one region"
        )


def choose_replicas(
    candidates: Sequence[NodeId], count: int, regions: Regions = (), zones: Regions = ()
) -> tuple[NodeId, ...]:
    """Return ``count`` of the ``candidates``, in their order, spread evenly over ``regions``.

    A region gets another replica only when no region with a free node has fewer, and the same holds
    for the ``zones`` within a region. Otherwise earlier candidates are preferred, so the first is
    always chosen. The nodes that ``regions`` omits count as one more region.
    """
    if not regions and not zones:
        return tuple(candidates[:count])
    rank_in_zone = _rank_within(zones, candidates)
    rank_in_region = _rank_within(regions, sorted(candidates, key=rank_in_zone.__getitem__))
    chosen = set(sorted(candidates, key=rank_in_region.__getitem__)[:count])
    return tuple(node for node in candidates if node in chosen)


def _rank_within(groups: Regions, nodes: Sequence[NodeId]) -> dict[NodeId, int]:
    """Return for each of ``nodes`` how many earlier ones are in the same group."""
    group_of = {node: number for number, members in enumerate(groups) for node in members}
    seen: Counter[int | None] = Counter()
    ranks = {}
    for node in nodes:
        group = group_of.get(node)
        ranks[node] = seen[group]
        seen[group] += 1
    return ranks
