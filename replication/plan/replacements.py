"""Gives a replacement the region and the zone of the node that it replaces.

Dynamo and sharded Raft must know the place of every node when they start, but the node behind a
target such as "leader" is known only when the fault is due. Such a fault therefore gets a spare in
each place that it may hit, and starts only the one in the place of its target.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain

from replication.plan.faults import TargetRole, parse_target
from replication.plan.placement import Placement
from replication.protocol import NodeId


def plan_replacements(
    targets: Mapping[NodeId, Iterable[str]],
    nodes: Sequence[NodeId],
    placement: Placement,
    free_names: Iterator[NodeId],
) -> dict[NodeId, dict[NodeId, NodeId]]:
    """Return the spares of each replace fault, each with one of ``nodes`` whose place it takes.

    ``targets`` and the result have an entry for each fault, in order of time, under the name of its
    first spare. ``nodes`` are the members and the spares that join, which keep their ``placement``.
    Further spares are named from ``free_names``.

    If n1 is in Paris and n2 in Tokyo, ``{"n3": ["n2"]}`` gives ``{"n3": {"n3": "n2"}}``, and
    ``{"n3": ["leader"]}`` gives ``{"n3": {"n3": "n1", "n4": "n2"}}``.
    """
    origins = {node: node for node in nodes}
    replacements = {}
    for first_spare, texts in targets.items():
        by_place: dict[str, NodeId] = {}
        for target in map(parse_target, texts):
            is_named = target.role is TargetRole.NAMED
            for name in placement.expand(target.arguments, nodes) if is_named else nodes:
                if name in origins:
                    by_place.setdefault(placement.innermost[origins[name]], origins[name])
        names = chain([first_spare], free_names)
        spares = {next(names): origin for origin in by_place.values()}
        replacements[first_spare] = spares
        origins |= spares
    return replacements
