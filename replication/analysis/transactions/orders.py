"""Decides an isolation level for registers, by finding a version order or a contradiction.

The estimated order is checked like that of lists. The transactions that contradict it go to the
solver as a subproblem, which either proves that no order exists or improves the order for the next
round. Omitting transactions only removes constraints, so a contradiction in a subset holds for the
whole history.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

import numpy as np

from replication.analysis.transactions.cycles import Step, against_time, shortest_cycle
from replication.analysis.transactions.graph import (
    Graph,
    Ints,
    Kind,
    in_cycles,
    places,
    spanned,
    strict_order,
    strong,
    without_two_rw,
)
from replication.analysis.transactions.isolation import Level
from replication.analysis.transactions.registers import INITIAL, Registers
from replication.analysis.transactions.solver import (
    Answer,
    Pair,
    Passed,
    Question,
    answer,
)

_ROUNDS_MAX = 20
_TOGETHER_MAX = 500  # transactions in one subproblem, as a last resort
_STRETCH = 60  # usual subproblem size; grows per attempt below _FEW candidates
_FEW = 2_000
_WITHOUT_TIME_MAX = 50  # subproblems per attempt, for levels without real-time constraints
_APART_MAX = 300  # most transactions that a late edge may span and still have included


@dataclass(slots=True)
class Settled:
    """Whether a level holds; ``holds`` is None if that is undecided."""

    holds: bool | None
    cycle: list[Step] = field(default_factory=list)  # witness of the violation
    order: Ints | None = None  # a serial order, if strict serializability holds


@dataclass(slots=True)
class _Doubts:
    """Conflicts with the estimated order: a short cycle, and all nodes that may be involved."""

    cycle: list[Step] = field(default_factory=list)
    nodes: Ints = field(default_factory=lambda: np.zeros(0, dtype=np.int64))
    place: Ints = field(default_factory=lambda: np.zeros(0, dtype=np.int64))  # see ``Places``
    order: Ints | None = None


class Orders:
    """Searches for a version order of registers, starting from their estimated ranks."""

    def __init__(self, registers: Registers, begin: Ints, end: Ints) -> None:
        self._registers = registers
        self._begin, self._end = begin, end
        self._writes = _Rows(registers.writer, len(begin))
        self._reads = _Rows(registers.reader, len(begin))

    def settle(self, level: Level) -> Settled:
        """Return whether some version order satisfies ``level``."""
        all_nodes = np.flatnonzero(self._registers.took_effect).tolist()
        earlier_nodes: set[int] = set()
        for attempt in range(_ROUNDS_MAX):
            graph = self._registers.versions().graph(self._begin, self._end)
            conflicts = _doubts(graph, level)
            if not conflicts.cycle:
                return Settled(True, order=conflicts.order)
            cycle_nodes = {step.source for step in conflicts.cycle}
            parts = self._stretches(conflicts, attempt)
            if cycle_nodes <= earlier_nodes and len(all_nodes) <= _TOGETHER_MAX:
                parts = [all_nodes]
            elif level is not Level.STRICT_SERIALIZABLE:
                parts = parts[:_WITHOUT_TIME_MAX]
            earlier_nodes |= cycle_nodes
            for part in [sorted(cycle_nodes), *parts]:
                subproblem = _Part(
                    self._registers, self._with_sources(part), self._writes, self._reads
                )
                solution = answer(subproblem.question(level, self._begin, self._end))
                if solution.order is not None:
                    subproblem.put(solution.order)
                elif solution.decided:
                    return Settled(False, subproblem.steps(solution) or conflicts.cycle)
        return Settled(None)

    def _stretches(self, doubts: _Doubts, attempt: int) -> list[list[int]]:
        """Split the suspect transactions into small groups, preferably where none was running.

        Each attempt includes more neighboring transactions, and uses larger groups.
        """
        count, in_time = len(self._begin), np.argsort(doubts.place, kind="stable")
        places = np.argsort(in_time)[doubts.nodes]
        around = np.zeros(count + 1, dtype=np.int64)
        np.add.at(around, np.maximum(places - 3 * attempt, 0), 1)
        np.add.at(around, np.minimum(places + 3 * attempt + 1, count), -1)
        near = in_time[np.cumsum(around)[:-1] > 0]
        near = near[np.array(self._registers.took_effect)[near]]
        if not len(near):
            return []
        size = _STRETCH * (2 + attempt) // 2 if len(near) < _FEW else _STRETCH
        quiet = self._begin[near[1:]] > np.maximum.accumulate(self._end[near])[:-1]
        return [
            part.tolist()
            for burst in np.split(near, np.flatnonzero(quiet) + 1)
            for part in np.split(burst, range(size, len(burst), size))
        ]

    def _with_sources(self, part: Iterable[int]) -> list[int]:
        """Return the transactions and those that they read from, sorted by start time."""
        nodes = set(part)
        for reader in list(nodes):
            for row in self._reads.of(reader):
                source = int(self._registers.source[row])
                if source != INITIAL:
                    nodes.add(int(self._registers.writer[source]))
        return sorted(nodes, key=self._begin.__getitem__)


class _Rows:
    """Index from a transaction to its rows."""

    def __init__(self, transactions: Ints, size: int) -> None:
        self._order = np.argsort(transactions, kind="stable")
        self._first = np.searchsorted(transactions[self._order], np.arange(size + 1))

    def of(self, transaction: int) -> list[int]:
        rows: list[int] = self._order[
            self._first[transaction] : self._first[transaction + 1]
        ].tolist()
        return rows


class _Part:
    """A subset of transactions, renumbered from 0, as a subproblem for the solver."""

    def __init__(self, registers: Registers, nodes: list[int], writes: _Rows, reads: _Rows) -> None:
        self._registers = registers
        self._nodes = nodes
        self._row: dict[tuple[int, int], int] = {}  # by key and writer
        self._source: dict[tuple[int, int], int] = {}  # by key and reader
        self._snapshots = False
        number = {node: at for at, node in enumerate(nodes)}
        for at, node in enumerate(nodes):
            for row in writes.of(node):
                self._row[int(registers.key[row]), at] = row
            for row in reads.of(node):
                source = int(registers.source[row])
                writer = INITIAL
                if source != INITIAL:
                    index = number.get(int(registers.writer[source]))
                    if index is None:
                        continue  # the writer is outside the subset
                    writer = index
                self._source[int(registers.read_key[row]), at] = writer

    def question(self, level: Level, begin: Ints, end: Ints) -> Question:
        readers: defaultdict[int, dict[int, list[int]]] = defaultdict(dict)
        first: defaultdict[int, list[int]] = defaultdict(list)
        for key, writer in sorted(
            self._row, key=lambda version: self._registers.rank[self._row[version]]
        ):
            readers[key][writer] = []
        for (key, reader), writer in self._source.items():
            (first[key] if writer == INITIAL else readers[key][writer]).append(reader)
        following: list[int] = []
        if level is Level.STRICT_SERIALIZABLE:
            after = np.searchsorted(begin[self._nodes], end[self._nodes], side="right")
            following = after.tolist()
        edges = [
            (writer, reader, Kind.WR)
            for (_, reader), writer in self._source.items()
            if writer != INITIAL
        ]
        self._snapshots = level is Level.SNAPSHOT_ISOLATION
        return Question(len(self._nodes), edges, readers, first, self._snapshots, following)

    def put(self, order: list[Pair]) -> None:
        """Redistribute the ranks of these versions among them to match ``order``."""
        before = Counter((pair.key, pair.second) for pair in order)
        by_key: defaultdict[int, list[tuple[int, int]]] = defaultdict(list)
        for (key, writer), row in self._row.items():
            by_key[key].append((before[key, writer], row))
        for versions in by_key.values():
            rows = [row for _, row in sorted(versions)]
            self._registers.rank[rows] = np.sort(self._registers.rank[rows])

    def steps(self, found: Answer) -> list[Step]:
        """Return the solver's cycle with the dependency behind each step."""
        known = set(found.known)
        return [
            self._step(one.node, other, known)
            for one, other in zip(found.cycle, found.cycle[1:] + found.cycle[:1], strict=True)
        ]

    def _step(self, one: int, other: Passed, known: set[Pair]) -> Step:
        """Return the dependency that orders ``one`` before ``other``."""
        ends = self._nodes[one], self._nodes[other.node]
        reasons = dict(self._reasons(one, other.node, known))
        if other.missed:
            return Step(*ends, Kind.RW, reasons[Kind.RW])
        if self._snapshots:
            reasons.pop(Kind.RW, None)
        kind = next(iter(reasons), None)
        return Step(*ends, kind, -1 if kind is None else reasons[kind])

    def _reasons(self, one: int, other: int, known: set[Pair]) -> Iterator[tuple[Kind, int]]:
        """Yield (kind, key) of each dependency between the two, the most informative first."""
        keys = sorted({key for key, _ in self._row})
        yield from ((Kind.WR, key) for key in keys if self._source.get((key, other)) == one)
        for key in keys:
            source = self._source.get((key, one))
            if source in (None, other) or (key, other) not in self._row:
                continue
            if source == INITIAL or Pair(key, source, other) in known:
                yield Kind.OVER if (key, one) in self._row else Kind.RW, key
        yield from ((Kind.WW, key) for key in keys if Pair(key, one, other) in known)


def _doubts(graph: Graph, level: Level) -> _Doubts:
    placement = places(graph)
    cyclic = in_cycles(graph, placement)
    nodes = cyclic.source
    cycle: list[Step] = []
    if level is Level.STRICT_SERIALIZABLE:
        order = strict_order(graph, placement)
        if order is not None:
            return _Doubts(order=order)
        cycle = against_time(graph, placement)
        nodes = np.concatenate([nodes, np.flatnonzero(spanned(graph, placement, _APART_MAX))])
    elif level is Level.SNAPSHOT_ISOLATION:
        cyclic = strong(without_two_rw(cyclic))
    if not cycle and len(cyclic.source):
        cycle = shortest_cycle(cyclic)
    size = graph.transactions
    return _Doubts(cycle, np.unique(nodes[nodes < size]), placement.place[:size])
