"""Finds the shortest dependency cycle, typically two to four transactions, as a witness."""

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np

from replication.checker.transactions.graph import (
    Dependency,
    DependencyGraph,
    SerializationPoints,
    group_rows,
)

_STEPS_MAX = 500_000  # per search: about half a second
_LATE_EDGES_MAX = 20  # late edges for which a path is searched


@dataclass(frozen=True, slots=True)
class CycleEdge:
    """One edge of a dependency cycle between transactions."""

    source: int
    target: int
    kind: Dependency | None  # None: a real-time edge; the source ended before the target began
    key: int = -1


class _PathSearch:
    """Breadth-first search in which auxiliary nodes do not count towards a path's length."""

    def __init__(self, graph: DependencyGraph) -> None:
        self._transactions, self._copies = graph.transactions, graph.copies
        self.steps = 0
        order, self._first = group_rows(graph.source, graph.size)
        self._edges = np.stack([graph.target[order], graph.kind[order], graph.key[order]], axis=1)

    def edges_from(self, node: int) -> list[list[int]]:
        """Return [target node, dependency kind, key] for each edge that leaves ``node``."""
        edges: list[list[int]] = self._edges[self._first[node] : self._first[node + 1]].tolist()
        return edges

    def shortest_path(self, start: int, goals: Iterable[int], limit: int) -> list[CycleEdge] | None:
        """Return a shortest path from ``start`` to one of ``goals``, or None if none is found.

        The path has at most ``limit`` edges. If ``start`` is itself a goal, the path may be a
        cycle.
        """
        wanted = set(goals)
        parents: dict[int, tuple[int, int, int]] = {}
        queue = deque([(start, 0)])
        while queue and self.steps < _STEPS_MAX:
            node, length = queue.popleft()
            for target, kind, key in self.edges_from(node):
                self.steps += 1
                if target in parents:
                    continue
                if target >= self._transactions:  # an auxiliary node
                    parents[target] = node, kind, key
                    queue.appendleft((target, length))
                elif length < limit:
                    parents[target] = node, kind, key
                    if target in wanted:
                        return self._trace_back(parents, start, target)
                    queue.append((target, length + 1))
        return None

    def _trace_back(
        self, parents: dict[int, tuple[int, int, int]], start: int, goal: int
    ) -> list[CycleEdge]:
        steps: list[CycleEdge] = []
        node = target = goal
        while True:
            node, kind, key = parents[node]
            if node < self._transactions:  # a path through helpers is one step, of its first kind
                ends = node // self._copies, target // self._copies
                steps.append(CycleEdge(*ends, Dependency(kind), key))
                target = node
            if node == start:
                return steps[::-1]


def shortest_cycle(graph: DependencyGraph) -> list[CycleEdge]:
    """Return a shortest cycle of a cyclic graph; on a tie, the one that starts earliest."""
    search = _PathSearch(graph)
    best: list[CycleEdge] = []
    for start in np.unique(graph.source[graph.source < graph.transactions]).tolist():
        cycle = search.shortest_path(start, (start,), len(best) - 1 if best else graph.size)
        best = cycle or best
        if len(best) == 2 or search.steps >= _STEPS_MAX:
            break
    return best


def real_time_cycle(graph: DependencyGraph, points: SerializationPoints) -> list[CycleEdge]:
    """Return a shortest cycle with one real-time edge, or an empty list if there is none.

    One such edge is always enough: "a before b" and "c before d" imply "a before d" or "c before
    b".
    """
    late = np.flatnonzero(points.late)
    direct = late[graph.begin[graph.source[late]] > graph.end[graph.target[late]]]
    if len(direct):
        # Prefer a stale read, which is easier to understand than a misordered write.
        edges = graph.select_edges(direct)
        row = np.lexsort((edges.begin[edges.source], -edges.kind))[0]
        ends = int(edges.source[row]), int(edges.target[row])
        edge = CycleEdge(*ends, Dependency(edges.kind[row]), int(edges.key[row]))
        return _close_with_real_time_edge([edge])
    best: list[CycleEdge] = []
    for row in late[:_LATE_EDGES_MAX].tolist():
        source, target = int(graph.source[row]), int(graph.target[row])
        ended = graph.end[target]
        inside = (points.place > ended) & (points.place <= points.place[source])
        inside[target] = True
        search = _PathSearch(graph.select_edges(inside[graph.source] & inside[graph.target]))
        for start in np.flatnonzero(inside & (graph.begin > ended)).tolist():
            path = search.shortest_path(start, (target,), len(best) - 2 if best else graph.size)
            best = _close_with_real_time_edge(path) if path else best
            if len(best) == 3:  # shorter ones are direct
                return best
    return best


def _close_with_real_time_edge(path: list[CycleEdge]) -> list[CycleEdge]:
    return [*path, CycleEdge(path[-1].target, path[0].source, None)]
