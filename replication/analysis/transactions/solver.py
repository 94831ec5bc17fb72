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

from replication.analysis.transactions.graph import Kind

_TRIES_MAX = 20_000  # divided by the number of nodes, since a try costs more with more nodes


class Pair(NamedTuple):
    """Two writers of the same key, the first one earlier."""

    key: int
    first: int
    second: int

    def turned(self) -> "Pair":
        return Pair(self.key, self.second, self.first)


class Passed(NamedTuple):
    """A node on a cycle, and whether it was reached by an anti-dependency."""

    node: int
    missed: bool


@dataclass(slots=True)
class Question:
    """Solver input. Nodes are numbered from 0 in order of their start times."""

    size: int
    edges: Iterable[tuple[int, int, int]]  # source, target, kind
    # The readers of each unordered version, by key and writer. Writers are in their likely order.
    readers: dict[int, dict[int, list[int]]]
    # By key: the readers of its initial value.
    first: dict[int, list[int]] = field(default_factory=dict)
    snapshots: bool = False  # whether cycles with two consecutive anti-dependencies are allowed
    following: Sequence[int] = ()  # for real time, by node: the first to start after its end


@dataclass(slots=True)
class Answer:
    """Solver output: a complete order, or else the forced pairs and a cycle among them."""

    order: list[Pair] | None = None
    known: list[Pair] = field(default_factory=list)
    cycle: list[Passed] = field(default_factory=list)
    decided: bool = True


class _ImpossibleError(Exception):
    def __init__(self, after: list[int], pair: Pair | None = None) -> None:
        self.after = after
        self.pair = pair  # impossible in both orders; None: the known edges have a cycle


def answer(question: Question) -> Answer:
    """Return an order of all writers of each key, or the reason why there is none."""
    return _Choices(question).answer()


class _Choices:
    """Solver state. With snapshots a node has two bits: plain, and reached by anti-dependency."""

    def __init__(self, question: Question) -> None:
        self._copies = 2 if question.snapshots else 1
        self._readers = question.readers
        self._tries = _TRIES_MAX // (question.size + 1)  # remaining
        self._after = [0] * (question.size * self._copies)
        for source, target, kind in question.edges:
            self._add(self._after, source, target, Kind(kind))
        for key, readers in question.first.items():
            for reader in readers:
                self._put_first(reader, question.readers.get(key, {}))
        all_nodes = (1 << question.size) - 1
        for node, first in enumerate(question.following):
            self._after[node] |= all_nodes >> first << first
        # By key and writer: the nodes that must not be reachable from a later writer (strict), and
        # those that must not be reachable from its anti-dependency copy (loose).
        self._before: dict[tuple[int, int], tuple[int, int]] = {}
        for key, writers in question.readers.items():
            for writer, readers in writers.items():
                strict, loose = self._both(writer), 0
                for reader in readers:
                    if self._copies == 1 or reader in writers:
                        strict |= self._both(reader)
                    else:
                        loose |= 1 << 2 * reader
                self._before[key, writer] = strict, loose

    def _both(self, node: int) -> int:
        return 3 << 2 * node if self._copies == 2 else 1 << node

    def answer(self) -> Answer:
        pairs = [
            Pair(key, *pair)
            for key, writers in self._readers.items()
            for pair in combinations(writers, 2)
        ]
        known: list[Pair] = []
        try:
            after, undecided = self._settle(self._after, pairs, known)
        except _ImpossibleError as found:
            return self._contradiction(found, known)
        order = self._complete(after, undecided)
        if order is None:
            return Answer(decided=self._tries > 0)
        return Answer([*known, *order])

    def _contradiction(self, found: _ImpossibleError, known: list[Pair]) -> Answer:
        """Return the shortest cycle; for an impossible pair, the shorter one of its two orders."""
        if found.pair is None:
            paths = [_way(found.after, node, 1 << node)[1:] for node in range(len(found.after))]
            cycle = min(filter(None, paths), key=len)
        else:
            pairs = found.pair, found.pair.turned()
            cycle, pair = min(
                ((self._way_back(found.after, option), option) for option in pairs), key=_size
            )
            known.append(pair)
        nodes = [Passed(bit // self._copies, bit % self._copies == 1) for bit in cycle]
        return Answer(None, known, nodes)

    def _way_back(self, after: list[int], pair: Pair) -> list[int]:
        """Return a shortest path from the pair's second writer to the first or to its readers."""
        strict, loose = self._before[pair.key, pair.first]
        at, others = pair.second * self._copies, ~self._both(pair.second)
        paths = [_way(after, at, strict & others)]
        if self._copies == 2:
            paths.append(_way(after, at + 1, loose & others))
        return min(filter(None, paths), key=len)

    def _complete(self, after: list[int], left: list[Pair]) -> list[Pair] | None:
        """Order the remaining pairs by backtracking; None if impossible or out of tries."""
        trial = after.copy()
        for pair in left:
            self._put(trial, pair)
        cycle = _reach(trial)[1]
        if not cycle:
            return left
        culprit = self._on(cycle, after, left)
        for pair in (culprit.turned(), culprit):
            self._tries -= 1
            if self._tries <= 0:
                return None
            trial = after.copy()
            self._put(trial, pair)
            known = [pair]
            others = [other for other in left if other is not culprit]
            try:
                settled = self._settle(trial, others, known)
            except _ImpossibleError:
                continue
            order = self._complete(*settled)
            if order is not None:
                return [*known, *order]
        return None

    def _put_first(self, reader: int, writers: dict[int, list[int]]) -> None:
        """Order a reader of a key's initial value before all other writers of the key."""
        bit = 2 if self._copies == 2 and reader not in writers else 1
        all_but_own = sum(bit << writer * self._copies for writer in writers if writer != reader)
        self._after[reader * self._copies] |= all_but_own
        if reader in writers and self._copies == 2:
            self._after[2 * reader + 1] |= all_but_own

    def _on(self, cycle: list[int], after: list[int], pairs: list[Pair]) -> Pair:
        """Return one of the pairs that added an edge of ``cycle`` that ``after`` lacks."""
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

    def _settle(
        self, after: list[int], pairs: list[Pair], known: list[Pair]
    ) -> tuple[list[int], list[Pair]]:
        """Decide each pair with only one possible order; raise _ImpossibleError if it has none."""
        after = after.copy()
        while True:
            reach, cycle = _reach(after)
            if cycle:
                raise _ImpossibleError(after)
            undecided: list[Pair] = []
            for pair in pairs:
                swapped = pair.turned()
                if self._contradicts(reach, pair):
                    if self._contradicts(reach, swapped):
                        raise _ImpossibleError(after, pair)
                    pair = swapped
                elif not self._contradicts(reach, swapped):
                    undecided.append(pair)
                    continue
                known.append(pair)
                self._put(after, pair)
            if len(undecided) == len(pairs):
                return after, undecided
            pairs = undecided

    def _contradicts(self, reach: list[int], pair: Pair) -> bool:
        strict, loose = self._before[pair.key, pair.first]
        at = pair.second * self._copies
        others = ~self._both(pair.second)
        return bool(reach[at] & strict & others or (loose and reach[at + 1] & loose & others))

    def _put(self, after: list[int], pair: Pair) -> None:
        writers = self._readers[pair.key]
        self._add(after, pair.first, pair.second, Kind.WW)
        for reader in writers[pair.first]:
            if reader != pair.second:
                kind = Kind.OVER if reader in writers else Kind.RW
                self._add(after, reader, pair.second, kind)

    def _add(self, after: list[int], source: int, target: int, kind: Kind) -> None:
        if self._copies == 1:
            after[source] |= 1 << target
        elif kind is Kind.RW:
            after[2 * source] |= 2 << 2 * target
        elif kind is Kind.ON:
            after[2 * source] |= 1 << 2 * target
            after[2 * source + 1] |= 2 << 2 * target
        else:
            after[2 * source] |= 1 << 2 * target
            after[2 * source + 1] |= 1 << 2 * target


def _reach(after: list[int]) -> tuple[list[int], list[int]]:
    """Return the bitset of nodes reachable from each node, and a cycle if there is one."""
    reach = [0] * len(after)
    unvisited, path = (1 << len(after)) - 1, 0
    while unvisited:
        stack = [_lowest(unvisited)]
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
                stack.append(_lowest(ahead))
                continue
            reachable = rest = after[node]
            while rest:
                nearest = _lowest(rest)
                reachable |= reach[nearest]
                rest &= ~(reach[nearest] | 1 << nearest)  # its descendants are already included
            reach[node] = reachable
            path &= ~bit
            stack.pop()
    return reach, []


def _way(after: list[int], start: int, goals: int) -> list[int]:
    """Return a shortest path from ``start`` to a node in ``goals``, or an empty list."""
    parents: dict[int, int] = {}
    layer, seen = [start], 0
    while layer:
        next_layer = []
        for node in layer:
            new = after[node] & ~seen
            seen |= new
            while new:
                parents[_lowest(new)] = node
                next_layer.append(_lowest(new))
                new &= new - 1
        if seen & goals:
            path = [_lowest(seen & goals)]
            while len(path) == 1 or path[-1] != start:
                path.append(parents[path[-1]])
            return path[::-1]
        layer = next_layer
    return []


def _size(found: tuple[list[int], Pair]) -> int:
    return len(found[0])


def _lowest(bits: int) -> int:
    return (bits & -bits).bit_length() - 1
