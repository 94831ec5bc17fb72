"""The dependency graph of transactions, stored as columns, and its cycle and real-time checks.

Real-time order needs no edges. The *place* of a transaction is the latest start time among itself
and all its predecessors: its earliest possible serialization point. If that is after its end, a
predecessor started after it ended; the edge that shows this is called *late*. So one pass over the
edges decides whether an order consistent with real time exists, and the places give that order.
"""

from dataclasses import dataclass, replace
from enum import IntEnum
from typing import Any, TypeAlias

import numpy as np
from numpy.typing import NDArray

Ints: TypeAlias = NDArray[np.int64]
Mask: TypeAlias = NDArray[np.bool_]
_ROUNDS_MAX = 100  # then a walk over all nodes is cheaper


class Dependency(IntEnum):
    """The type of dependency that orders the source of an edge before its target."""

    WW = 0  # write dependency: the target overwrote the source's write
    WR = 1  # read dependency: the target read the source's write
    RW = 2  # anti-dependency: the target overwrote the version that the source read
    OVER = 3  # an anti-dependency whose source also wrote that key
    ON = 4  # out of a helper node: continues the edge into that node


@dataclass(slots=True)
class DependencyGraph:
    """The graph of dependencies between transactions, stored as parallel arrays of edges.

    Nodes below the number ``transactions`` are transactions. Higher nodes are auxiliary (helper)
    nodes, which let many dependencies share few edges.
    """

    source: Ints
    target: Ints
    kind: Ints
    key: Ints
    begin: Ints  # by node
    end: Ints
    transactions: int
    copies: int = 1  # of each node, numbered consecutively; see ``snapshot_isolation_cycles``

    def select_edges(self, rows: Any) -> "DependencyGraph":
        """Return a copy of the graph with only the edges in ``rows`` (a mask or indexes)."""
        return replace(
            self,
            source=self.source[rows],
            target=self.target[rows],
            kind=self.kind[rows],
            key=self.key[rows],
        )

    @property
    def size(self) -> int:
        return len(self.begin)


def with_edges(
    graph: DependencyGraph, source: Ints, target: Ints, kind: Dependency, key: Ints
) -> DependencyGraph:
    return replace(
        graph,
        source=np.concatenate([graph.source, source]),
        target=np.concatenate([graph.target, target]),
        kind=np.concatenate([graph.kind, np.full(len(source), kind)]),
        key=np.concatenate([graph.key, key]),
    )


@dataclass(slots=True)
class SerializationPoints:
    """The earliest serialization point of each node, and the edges that violate real time."""

    place: Ints
    late: Mask  # by edge: the place of its source is after the end of its target


def serialization_points(graph: DependencyGraph) -> SerializationPoints:
    """Compute the earliest time at which each transaction can be serialized, and the late edges."""
    source, target, end = graph.source, graph.target, graph.end
    place = graph.begin.copy()
    late = np.zeros(len(source), dtype=np.bool_)
    rows = np.arange(len(source))
    moved = np.zeros(graph.size, dtype=np.bool_)
    rounds = 0
    while len(rows):
        rounds += 1
        if rounds > _ROUNDS_MAX:
            return _serialization_points_by_traversal(graph)
        at, heads = place[source[rows]], target[rows]
        too_late = at > end[heads]
        late[rows[too_late]] = True
        push = ~too_late & (at > place[heads])
        np.maximum.at(place, heads[push], at[push])
        moved[:] = False
        moved[heads[push]] = True
        rows = np.flatnonzero(moved[source])
    return SerializationPoints(place, late)


def _serialization_points_by_traversal(graph: DependencyGraph) -> SerializationPoints:
    """Compute ``serialization_points`` in a way that is faster for long dependency chains."""
    order, offsets = group_rows(graph.source, graph.size)
    heads, first = graph.target[order].tolist(), offsets.tolist()
    place, end = graph.begin.tolist(), graph.end.tolist()
    settled = [False] * graph.size
    late: list[int] = []
    # In descending order of start time, the first root to reach a node gives it its place.
    for root in np.argsort(-graph.begin, kind="stable").tolist():
        if settled[root]:
            continue
        settled[root] = True
        stack, at = [root], place[root]
        while stack:
            node = stack.pop()
            for row in range(first[node], first[node + 1]):
                head = heads[row]
                if at > end[head]:
                    late.append(row)
                elif not settled[head]:
                    settled[head], place[head] = True, at
                    stack.append(head)
    is_late = np.zeros(len(order), dtype=np.bool_)
    is_late[order[late]] = True
    return SerializationPoints(np.array(place, dtype=np.int64), is_late)


def group_rows(nodes: Ints, size: int) -> tuple[Ints, Ints]:
    """Return the order that sorts rows by their ``nodes``, and where each node begins in it.

    This is the compressed sparse row form. The offsets end with the number of rows.
    """
    order = np.argsort(nodes, kind="stable")
    return order, np.searchsorted(nodes[order], np.arange(size + 1))


def strict_serial_order(graph: DependencyGraph, points: SerializationPoints) -> Ints | None:
    """Return the nodes in an order that respects all edges and real time; None if there is none."""
    if points.late.any():
        return None
    # Places never decrease along an edge, so all nodes of a cycle have the same place.
    tied = np.flatnonzero(points.place[graph.source] == points.place[graph.target])
    rank, cyclic = _topological_ranks(graph.size, graph.source[tied], graph.target[tied])
    return None if cyclic else np.lexsort((rank, points.place))


def _topological_ranks(size: int, source: Ints, target: Ints) -> tuple[Ints, bool]:
    """Return a topological rank for each node, and whether the graph has a cycle."""
    rank = np.zeros(size, dtype=np.int64)
    for round_number in range(_ROUNDS_MAX):
        waits = np.zeros(size, dtype=np.bool_)
        waits[target] = True
        rank[waits] = round_number + 1
        left = waits[source]
        if not left.any():
            return rank, False
        if left.all():
            return rank, True
        source, target = source[left], target[left]
    labels = label_strongly_connected_components(size, source, target)
    left = np.unique((source, target))
    rank[left] = _ROUNDS_MAX + labels.max() - labels[left]
    return rank, bool(np.any(labels[source] == labels[target]))


def real_time_violation_mask(
    graph: DependencyGraph, points: SerializationPoints, span_max: int | None = None
) -> Mask:
    """Return a mask of the nodes that may be involved in a violation of real-time order.

    These are the nodes whose serialization point lies between those of the two ends of a late edge.
    Edges that span more than ``span_max`` nodes are ignored.
    """
    place = points.place
    low, high = place[graph.target[points.late]], place[graph.source[points.late]]
    if span_max is not None:
        order = np.sort(place)
        between = np.searchsorted(order, high, side="right") - np.searchsorted(order, low)
        low, high = low[between <= span_max], high[between <= span_max]
    if not len(low):
        return np.zeros(graph.size, dtype=np.bool_)
    order = np.argsort(low)
    low, high = low[order], np.maximum.accumulate(high[order])
    before = np.searchsorted(low, place, side="right") - 1
    return (before >= 0) & (high[before] >= place)


def cyclic_edges(graph: DependencyGraph, points: SerializationPoints) -> DependencyGraph:
    """Return the subgraph of the edges that lie on a dependency cycle, ignoring real time."""
    place, source, target = points.place, graph.source, graph.target
    # Places decrease only along late edges, so a cycle is spanned by those or has a single place.
    inside = real_time_violation_mask(graph, points)
    rows = np.flatnonzero((inside[source] & inside[target]) | (place[source] == place[target]))
    return strongly_connected_edges(graph.select_edges(rows))


def strongly_connected_edges(graph: DependencyGraph) -> DependencyGraph:
    """Return the edges inside strongly connected components; each lies on a cycle."""
    rows = np.arange(len(graph.source))
    source, target = graph.source, graph.target
    for _ in range(_ROUNDS_MAX):
        has_in, has_out = np.zeros((2, graph.size), dtype=np.bool_)
        has_in[target[rows]] = has_out[source[rows]] = True
        left = has_in[source[rows]] & has_out[target[rows]]
        if left.all():
            break
        rows = rows[left]
    if len(rows):
        nodes, renumbered = np.unique((source[rows], target[rows]), return_inverse=True)
        ends = renumbered.reshape(2, -1)
        labels = label_strongly_connected_components(len(nodes), ends[0], ends[1])
        rows = rows[labels[ends[0]] == labels[ends[1]]]
    return graph.select_edges(rows)


def label_strongly_connected_components(size: int, source: Ints, target: Ints) -> Ints:
    """Return the number of each node's strongly connected component (Tarjan 1972).

    An edge between two components always leads to the component with the lower number.
    """
    order, offsets = group_rows(source, size)
    heads, first = target[order].tolist(), offsets.tolist()
    next_edge = first[:-1]
    index, low, label = [0] * size, [0] * size, [-1] * size
    stack: list[int] = []
    visited = next_label = 0
    for root in range(size):
        if index[root]:
            continue
        path = [root]
        while path:
            node = path[-1]
            if not index[node]:
                visited += 1
                index[node] = low[node] = visited
                stack.append(node)
            at = next_edge[node]
            if at < first[node + 1]:
                next_edge[node] = at + 1
                head = heads[at]
                if not index[head]:
                    path.append(head)
                elif label[head] < 0:
                    low[node] = min(low[node], index[head])
                continue
            path.pop()
            if path:
                low[path[-1]] = min(low[path[-1]], low[node])
            if low[node] == index[node]:
                while label[node] < 0:
                    label[stack.pop()] = next_label
                next_label += 1
    return np.array(label, dtype=np.int64)


def snapshot_isolation_cycles(graph: DependencyGraph) -> DependencyGraph:
    """Return the edges that lie on the cycles that snapshot isolation forbids.

    These are the cycles without two consecutive anti-dependency (``RW``) edges (Cerone and Gotsman
    2016, theorem 10). Node n gets two copies: 2n, and 2n + 1 for "reached by an ``RW`` edge", which
    has no outgoing ``RW`` edge. Under snapshot isolation two writers of the same key are never
    concurrent, so ``OVER`` counts as ``WW``.
    """
    rows = np.arange(len(graph.source))
    reads, on = graph.kind == Dependency.RW, graph.kind == Dependency.ON
    parts = [
        (rows, 0, reads.astype(np.int64)),  # the first copy has every outgoing edge
        (rows[on], 1, 1),
        (rows[~on & ~reads], 1, 0),
    ]
    doubled = replace(
        graph.select_edges(np.concatenate([part for part, _, _ in parts])),
        source=np.concatenate([2 * graph.source[part] + copy for part, copy, _ in parts]),
        target=np.concatenate([2 * graph.target[part] + copy for part, _, copy in parts]),
        begin=np.repeat(graph.begin, 2),
        end=np.repeat(graph.end, 2),
        transactions=2 * graph.transactions,
        copies=2,
    )
    return strongly_connected_edges(doubled)
