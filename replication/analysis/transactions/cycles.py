"""Finds the shortest dependency cycle, typically two to four transactions, as a witness."""

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np

from replication.analysis.transactions.graph import Graph, Kind, Places

_STEPS_MAX = 500_000  # per search: about half a second
_LATE_MAX = 20  # late edges for which a path is searched


@dataclass(frozen=True, slots=True)
class Step:
    """An edge of a cycle. Kind None is real time: the source ended before the target began."""

    source: int
    target: int
    kind: Kind | None
    key: int = -1


class _Search:
    """Breadth-first search for shortest paths. Helper nodes do not add to the length."""

    def __init__(self, graph: Graph) -> None:
        self._transactions, self._copies = graph.transactions, graph.copies
        self.steps = 0
        order = np.argsort(graph.source, kind="stable")
        self._edges = np.stack([graph.target[order], graph.kind[order], graph.key[order]], axis=1)
        self._first = np.searchsorted(graph.source[order], np.arange(graph.size + 1))

    def after(self, node: int) -> list[list[int]]:
        """Return target, kind and key of each edge from a node."""
        edges: list[list[int]] = self._edges[self._first[node] : self._first[node + 1]].tolist()
        return edges

    def path(self, start: int, goals: Iterable[int], limit: int) -> list[Step] | None:
        """Return a shortest path of at most ``limit`` steps to a goal, which may be the start."""
        wanted = set(goals)
        parents: dict[int, tuple[int, int, int]] = {}
        queue = deque([(start, 0)])
        while queue and self.steps < _STEPS_MAX:
            node, length = queue.popleft()
            for target, kind, key in self.after(node):
                self.steps += 1
                if target in parents:
                    continue
                helper = target >= self._transactions
                if helper:
                    parents[target] = node, kind, key
                    queue.appendleft((target, length))
                elif length < limit:
                    parents[target] = node, kind, key
                    if target in wanted:
                        return self._back(parents, start, target)
                    queue.append((target, length + 1))
        return None

    def _back(self, came: dict[int, tuple[int, int, int]], start: int, goal: int) -> list[Step]:
        steps: list[Step] = []
        node = target = goal
        while True:
            node, kind, key = came[node]
            if node < self._transactions:  # a path through helpers is one step, of its first kind
                steps.append(Step(node // self._copies, target // self._copies, Kind(kind), key))
                target = node
            if node == start:
                return steps[::-1]


def shortest_cycle(graph: Graph) -> list[Step]:
    """Return a shortest cycle of a cyclic graph; on a tie, the one that starts earliest."""
    search = _Search(graph)
    best: list[Step] = []
    for start in np.unique(graph.source[graph.source < graph.transactions]).tolist():
        cycle = search.path(start, (start,), len(best) - 1 if best else graph.size)
        best = cycle or best
        if len(best) == 2 or search.steps >= _STEPS_MAX:
            break
    return best


def against_time(graph: Graph, found: Places) -> list[Step]:
    """Return a shortest cycle with one real-time edge, or an empty list if there is none.

    One such edge is always enough: "a before b" and "c before d" imply "a before d" or "c before
    b".
    """
    late = np.flatnonzero(found.late)
    direct = late[graph.begin[graph.source[late]] > graph.end[graph.target[late]]]
    if len(direct):
        # Prefer a stale read, which is easier to understand than a misordered write.
        edges = graph.only(direct)
        row = np.lexsort((edges.begin[edges.source], -edges.kind))[0]
        ends = int(edges.source[row]), int(edges.target[row])
        return _closed([Step(*ends, Kind(edges.kind[row]), int(edges.key[row]))])
    best: list[Step] = []
    for row in late[:_LATE_MAX].tolist():
        source, target = int(graph.source[row]), int(graph.target[row])
        ended = graph.end[target]
        inside = (found.place > ended) & (found.place <= found.place[source])
        inside[target] = True
        search = _Search(graph.only(inside[graph.source] & inside[graph.target]))
        for start in np.flatnonzero(inside & (graph.begin > ended)).tolist():
            path = search.path(start, (target,), len(best) - 2 if best else graph.size)
            best = _closed(path) if path else best
            if len(best) == 3:  # shorter ones are direct
                return best
    return best


def _closed(path: list[Step]) -> list[Step]:
    """Close ``path`` with a real-time edge: its last transaction ended before its first began."""
    return [*path, Step(path[-1].target, path[0].source, None)]
