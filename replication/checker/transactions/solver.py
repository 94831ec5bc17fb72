"""Constraint solver that finds an unobserved version order, or proves that none exists.

Of two writers of a key, one comes first, and the readers of its version precede the second writer.
If one order of a pair contradicts the known edges, the other is forced; this is repeated to a fixed
point. The remaining pairs are decided by backtracking, since the problem is NP-complete in general
(Biswas and Enea, OOPSLA 2019). PolySI works the same way (Huang et al., VLDB 2023).

The set of nodes reachable from a node is an integer bitset, so one union handles thousands of
nodes.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import combinations
from typing import NamedTuple

from replication.checker.transactions.graph import Dependency

_TRIES_MAX = 20_000  # divided by the number of nodes, since a try costs more with more nodes


class OrderedWriterPair(NamedTuple):
    """An ordering of two transactions that wrote the same key: ``first`` precedes ``second``."""

    key: int
    first: int
    second: int

    def swapped(self) -> "OrderedWriterPair":
        return OrderedWriterPair(self.key, self.second, self.first)


class CycleNode(NamedTuple):
    """A node on a cycle, and whether it was reached by an anti-dependency."""

    node: int
    via_anti_dependency: bool


@dataclass(slots=True)
class SolverInput:
    """A version-ordering problem: the known dependencies, and the versions to be ordered.

    Each node is a transaction. Nodes are numbered from 0 in order of their start times.
    """

    size: int
    edges: Iterable[tuple[int, int, int]]  # source, target, kind
    # The readers of each unordered version, by key and writer. Writers are in their likely order.
    readers: dict[int, dict[int, list[int]]]
    # By key: the readers of its initial value.
    initial_readers: dict[int, list[int]] = field(default_factory=dict)
    snapshots: bool = False  # whether cycles with two consecutive anti-dependencies are allowed
    following: Sequence[int] = ()  # for real time, by node: the first to start after its end


@dataclass(slots=True)
class SolverResult:
    """The solver's result: a complete version order, or the evidence that none exists.

    If ``order`` is None, ``forced`` holds the writer pairs whose order was forced, and ``cycle``
    the dependency cycle that results. ``decided`` is false if the solver gave up.
    """

    order: list[OrderedWriterPair] | None = None
    forced: list[OrderedWriterPair] = field(default_factory=list)
    cycle: list[CycleNode] = field(default_factory=list)
    decided: bool = True


class _UnsatisfiableError(Exception):
    def __init__(self, after: list[int], pair: OrderedWriterPair | None = None) -> None:
        self.after = after
        self.pair = pair  # impossible in both orders; None: the known edges have a cycle


def solve_version_order(problem: SolverInput) -> SolverResult:
    """Return an order of all writers of each key, or the reason why there is none."""
    return _VersionOrderSolver(problem).solve()


class _VersionOrderSolver:
    """Searches for a version order by constraint propagation and backtracking.

    Edges are stored as one successor bitset per node. For snapshot isolation each node has two
    bits: one for the node itself, and one for the node when reached by an anti-dependency.
    """

    def __init__(self, question: SolverInput) -> None:
        self._copies = 2 if question.snapshots else 1
        self._readers = question.readers
        self._tries = _TRIES_MAX // (question.size + 1)  # remaining
        self._after = [0] * (question.size * self._copies)
        for source, target, kind in question.edges:
            self._add_edge(self._after, source, target, Dependency(kind))
        for key, readers in question.initial_readers.items():
            for reader in readers:
                self._order_initial_value_reader(reader, question.readers.get(key, {}))
        all_nodes = (1 << question.size) - 1
        for node, first in enumerate(question.following):
            self._after[node] |= all_nodes >> first << first
        # By key and writer: the nodes that must not be reachable from a later writer (strict), and
        # those that must not be reachable from its anti-dependency copy (loose).
        self._before: dict[tuple[int, int], tuple[int, int]] = {}
        for key, writers in question.readers.items():
            for writer, readers in writers.items():
                strict, loose = self._node_bits(writer), 0
                for reader in readers:
                    if self._copies == 1 or reader in writers:
                        strict |= self._node_bits(reader)
                    else:
                        loose |= 1 << 2 * reader
                self._before[key, writer] = strict, loose

    def _node_bits(self, node: int) -> int:
        return 3 << 2 * node if self._copies == 2 else 1 << node

    def solve(self) -> SolverResult:
        pairs = [
            OrderedWriterPair(key, *pair)
            for key, writers in self._readers.items()
            for pair in combinations(writers, 2)
        ]
        known: list[OrderedWriterPair] = []
        try:
            after, undecided = self._propagate_constraints(self._after, pairs, known)
        except _UnsatisfiableError as found:
            return self._explain_contradiction(found, known)
        order = self._backtrack(after, undecided)
        if order is None:
            return SolverResult(decided=self._tries > 0)
        return SolverResult([*known, *order])

    def _explain_contradiction(
        self, found: _UnsatisfiableError, known: list[OrderedWriterPair]
    ) -> SolverResult:
        """Return a result with the shortest dependency cycle behind the contradiction ``found``.

        If two writers can be in neither order, the order that gives the shorter cycle is shown.
        """
        if found.pair is None:
            paths = [
                _shortest_path(found.after, node, 1 << node)[1:] for node in range(len(found.after))
            ]
            cycle = min(filter(None, paths), key=len)
        else:
            pairs = found.pair, found.pair.swapped()
            cycle, pair = min(
                ((self._contradicting_path(found.after, option), option) for option in pairs),
                key=lambda option: len(option[0]),
            )
            known.append(pair)
        nodes = [CycleNode(bit // self._copies, bit % self._copies == 1) for bit in cycle]
        return SolverResult(None, known, nodes)

    def _contradicting_path(self, after: list[int], pair: OrderedWriterPair) -> list[int]:
        """Return a shortest path from the second writer to the first, or to one of its readers."""
        strict, loose = self._before[pair.key, pair.first]
        at, others = pair.second * self._copies, ~self._node_bits(pair.second)
        paths = [_shortest_path(after, at, strict & others)]
        if self._copies == 2:
            paths.append(_shortest_path(after, at + 1, loose & others))
        return min(filter(None, paths), key=len)

    def _backtrack(
        self, after: list[int], left: list[OrderedWriterPair]
    ) -> list[OrderedWriterPair] | None:
        """Choose an order for each undecided pair of writers in ``left``, by backtracking.

        Returns the ordered pairs, or None if no order exists or the limit on tries is reached.
        """
        trial = after.copy()
        for pair in left:
            self._add_write_order_edges(trial, pair)
        cycle = _reachability(trial)[1]
        if not cycle:
            return left
        culprit = self._pair_on_cycle(cycle, after, left)
        for pair in (culprit.swapped(), culprit):
            self._tries -= 1
            if self._tries <= 0:
                return None
            trial = after.copy()
            self._add_write_order_edges(trial, pair)
            known = [pair]
            others = [other for other in left if other is not culprit]
            try:
                settled = self._propagate_constraints(trial, others, known)
            except _UnsatisfiableError:
                continue
            order = self._backtrack(*settled)
            if order is not None:
                return [*known, *order]
        return None

    def _order_initial_value_reader(self, reader: int, writers: dict[int, list[int]]) -> None:
        """Order a reader of a key's initial value before all other writers of the key."""
        bit = 2 if self._copies == 2 and reader not in writers else 1
        all_but_own = sum(bit << writer * self._copies for writer in writers if writer != reader)
        self._after[reader * self._copies] |= all_but_own
        if reader in writers and self._copies == 2:
            self._after[2 * reader + 1] |= all_but_own

    def _pair_on_cycle(
        self, cycle: list[int], after: list[int], pairs: list[OrderedWriterPair]
    ) -> OrderedWriterPair:
        """Return a pair whose tentative order gave ``cycle`` an edge that is not in ``after``."""
        before = {
            node // self._copies: last // self._copies
            for last, node in zip(cycle, cycle[1:] + cycle[:1], strict=True)
            if not after[last] >> node & 1
        }
        return next(
            pair
            for pair in pairs
            if pair.second in before
            and before[pair.second] in (pair.first, *self._readers[pair.key][pair.first])
        )

    def _propagate_constraints(
        self, after: list[int], pairs: list[OrderedWriterPair], known: list[OrderedWriterPair]
    ) -> tuple[list[int], list[OrderedWriterPair]]:
        """Fix the order of every writer pair for which only one order is possible.

        The fixed pairs are appended to ``known``. Returns the updated successor bitsets and the
        pairs that are still undecided. Raises _UnsatisfiableError on a contradiction.
        """
        after = after.copy()
        while True:
            reach, cycle = _reachability(after)
            if cycle:
                raise _UnsatisfiableError(after)
            undecided: list[OrderedWriterPair] = []
            for pair in pairs:
                swapped = pair.swapped()
                if self._contradicts(reach, pair):
                    if self._contradicts(reach, swapped):
                        raise _UnsatisfiableError(after, pair)
                    pair = swapped
                elif not self._contradicts(reach, swapped):
                    undecided.append(pair)
                    continue
                known.append(pair)
                self._add_write_order_edges(after, pair)
            if len(undecided) == len(pairs):
                return after, undecided
            pairs = undecided

    def _contradicts(self, reach: list[int], pair: OrderedWriterPair) -> bool:
        strict, loose = self._before[pair.key, pair.first]
        at = pair.second * self._copies
        others = ~self._node_bits(pair.second)
        return bool(reach[at] & strict & others or (loose and reach[at + 1] & loose & others))

    def _add_write_order_edges(self, after: list[int], pair: OrderedWriterPair) -> None:
        writers = self._readers[pair.key]
        self._add_edge(after, pair.first, pair.second, Dependency.WW)
        for reader in writers[pair.first]:
            if reader != pair.second:
                kind = Dependency.OVER if reader in writers else Dependency.RW
                self._add_edge(after, reader, pair.second, kind)

    def _add_edge(self, after: list[int], source: int, target: int, kind: Dependency) -> None:
        if self._copies == 1:
            after[source] |= 1 << target
        elif kind is Dependency.RW:
            after[2 * source] |= 2 << 2 * target
        elif kind is Dependency.ON:
            after[2 * source] |= 1 << 2 * target
            after[2 * source + 1] |= 2 << 2 * target
        else:
            after[2 * source] |= 1 << 2 * target
            after[2 * source + 1] |= 1 << 2 * target


def _reachability(after: list[int]) -> tuple[list[int], list[int]]:
    """Compute the transitive closure of a graph, given each node's successors as a bitset.

    Returns the bitset of nodes reachable from each node, and the nodes of a cycle (empty if the
    graph is acyclic). If there is a cycle, the bitsets are incomplete.
    """
    reach = [0] * len(after)
    unvisited, path = (1 << len(after)) - 1, 0
    while unvisited:
        stack = [_lowest_bit(unvisited)]
        while stack:
            node = stack[-1]
            bit = 1 << node
            unvisited &= ~bit
            path |= bit
            if after[node] & path:
                back = next(at for at, ancestor in enumerate(stack) if after[node] >> ancestor & 1)
                return reach, stack[back:]
            ahead = after[node] & unvisited
            if ahead:
                stack.append(_lowest_bit(ahead))
                continue
            reachable = rest = after[node]
            while rest:
                nearest = _lowest_bit(rest)
                reachable |= reach[nearest]
                rest &= ~(reach[nearest] | 1 << nearest)  # its descendants are already included
            reach[node] = reachable
            path &= ~bit
            stack.pop()
    return reach, []


def _shortest_path(after: list[int], start: int, goals: int) -> list[int]:
    """Return a shortest path from ``start`` to a node in ``goals``, or an empty list."""
    parents: dict[int, int] = {}
    layer, seen = [start], 0
    while layer:
        next_layer = []
        for node in layer:
            new = after[node] & ~seen
            seen |= new
            while new:
                parents[_lowest_bit(new)] = node
                next_layer.append(_lowest_bit(new))
                new &= new - 1
        if seen & goals:
            path = [_lowest_bit(seen & goals)]
            while len(path) == 1 or path[-1] != start:
                path.append(parents[path[-1]])
            return path[::-1]
        layer = next_layer
    return []


def _lowest_bit(bits: int) -> int:
    return (bits & -bits).bit_length() - 1
