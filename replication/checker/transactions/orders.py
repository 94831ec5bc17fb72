"""Decides whether register transactions satisfy an isolation level, by finding a version order.

The estimated order is checked like that of lists. The transactions that contradict it go to the
solver as a subproblem, which either proves that no order exists or improves the order for the next
round. Omitting transactions only removes constraints, so a contradiction in a subset holds for the
whole history.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import pairwise

import numpy as np

from replication.checker.transactions.cycles import CycleEdge, real_time_cycle, shortest_cycle
from replication.checker.transactions.graph import (
    Dependency,
    DependencyGraph,
    Ints,
    cyclic_edges,
    group_rows,
    real_time_violation_mask,
    serialization_points,
    snapshot_isolation_cycles,
    strict_serial_order,
)
from replication.checker.transactions.isolation import Level
from replication.checker.transactions.registers import INITIAL, RegisterVersions
from replication.checker.transactions.solver import (
    CycleNode,
    OrderedWriterPair,
    SolverInput,
    SolverResult,
    solve_version_order,
)

_ROUNDS_MAX = 20
_SUBPROBLEM_SIZE_MAX = 500  # transactions in one subproblem, as a last resort
_SUBPROBLEM_SIZE = 60  # usual subproblem size; grows per attempt below _FEW_CANDIDATES
_FEW_CANDIDATES = 2_000
_UNTIMED_SUBPROBLEMS_MAX = 50  # subproblems per attempt, for levels without real-time constraints
_LATE_EDGE_SPAN_MAX = 300  # most transactions that a late edge may span and still have included


@dataclass(slots=True)
class LevelDecision:
    """The result of checking one isolation level; ``holds`` is None if the check was undecided."""

    holds: bool | None
    cycle: list[CycleEdge] = field(default_factory=list)  # witness of the violation
    order: Ints | None = None  # a serial order, if strict serializability holds


@dataclass(slots=True)
class _VersionOrderConflicts:
    """A short cycle that violates a level, or none, and all transactions that may be involved."""

    cycle: list[CycleEdge] = field(default_factory=list)
    nodes: Ints = field(default_factory=lambda: np.zeros(0, dtype=np.int64))
    # The earliest serialization point of each transaction.
    place: Ints = field(default_factory=lambda: np.zeros(0, dtype=np.int64))
    order: Ints | None = None


class VersionOrderSearch:
    """Searches for a version order of registers, starting from their estimated ranks."""

    def __init__(self, registers: RegisterVersions, begin: Ints, end: Ints) -> None:
        self._registers = registers
        self._begin, self._end = begin, end
        self._writes = _RowsByTransaction(registers.writer, len(begin))
        self._reads = _RowsByTransaction(registers.reader, len(begin))

    def decide_level(self, level: Level) -> LevelDecision:
        """Search for a version order under which the history satisfies isolation ``level``."""
        all_nodes = np.flatnonzero(self._registers.took_effect).tolist()
        earlier_nodes: set[int] = set()
        for attempt in range(_ROUNDS_MAX):
            graph = self._registers.versions().dependency_graph(self._begin, self._end)
            conflicts = _find_order_conflicts(graph, level)
            if not conflicts.cycle:
                return LevelDecision(True, order=conflicts.order)
            cycle_nodes = {step.source for step in conflicts.cycle}
            parts = self._split_into_subproblems(conflicts, attempt)
            if cycle_nodes <= earlier_nodes and len(all_nodes) <= _SUBPROBLEM_SIZE_MAX:
                parts = [all_nodes]
            elif level is not Level.STRICT_SERIALIZABLE:
                parts = parts[:_UNTIMED_SUBPROBLEMS_MAX]
            earlier_nodes |= cycle_nodes
            for part in [sorted(cycle_nodes), *parts]:
                nodes = self._with_observed_writers(part)
                subproblem = _Subproblem(self._registers, nodes, self._writes, self._reads)
                problem = subproblem.solver_input(level, self._begin, self._end)
                solution = solve_version_order(problem)
                if solution.order is not None:
                    subproblem.apply_order(solution.order)
                elif solution.decided:
                    return LevelDecision(False, subproblem.cycle_edges(solution) or conflicts.cycle)
        return LevelDecision(None)

    def _split_into_subproblems(
        self, conflicts: _VersionOrderConflicts, attempt: int
    ) -> list[list[int]]:
        """Split the transactions involved in ``conflicts`` into groups small enough to solve.

        Groups are preferably cut at moments when none of these transactions was running. A higher
        ``attempt`` number includes more neighboring transactions, and uses larger groups.
        """
        count, in_time = len(self._begin), np.argsort(conflicts.place, kind="stable")
        places = np.argsort(in_time)[conflicts.nodes]
        around = np.zeros(count + 1, dtype=np.int64)
        np.add.at(around, np.maximum(places - 3 * attempt, 0), 1)
        np.add.at(around, np.minimum(places + 3 * attempt + 1, count), -1)
        near = in_time[np.cumsum(around)[:-1] > 0]
        near = near[np.array(self._registers.took_effect)[near]]
        if not len(near):
            return []
        size = _SUBPROBLEM_SIZE
        if len(near) < _FEW_CANDIDATES:
            size = _SUBPROBLEM_SIZE * (2 + attempt) // 2
        quiet = self._begin[near[1:]] > np.maximum.accumulate(self._end[near])[:-1]
        return [
            part.tolist()
            for burst in np.split(near, np.flatnonzero(quiet) + 1)
            for part in np.split(burst, range(size, len(burst), size))
        ]

    def _with_observed_writers(self, part: Iterable[int]) -> list[int]:
        """Return the transactions in ``part`` plus those that they read from, by start time."""
        nodes = set(part)
        for reader in list(nodes):
            for row in self._reads.rows_of(reader):
                source = int(self._registers.source[row])
                if source != INITIAL:
                    nodes.add(int(self._registers.writer[source]))
        return sorted(nodes, key=self._begin.__getitem__)


class _RowsByTransaction:
    """An index from a transaction's number to its rows in an array of reads or of writes."""

    def __init__(self, transactions: Ints, size: int) -> None:
        self._order, self._first = group_rows(transactions, size)

    def rows_of(self, transaction: int) -> list[int]:
        begin, end = self._first[transaction], self._first[transaction + 1]
        rows: list[int] = self._order[begin:end].tolist()
        return rows


class _Subproblem:
    """A subset of transactions, renumbered from 0, as a subproblem for the solver."""

    def __init__(
        self,
        registers: RegisterVersions,
        nodes: list[int],
        writes: _RowsByTransaction,
        reads: _RowsByTransaction,
    ) -> None:
        self._registers = registers
        self._nodes = nodes
        self._row: dict[tuple[int, int], int] = {}  # by key and writer
        self._source: dict[tuple[int, int], int] = {}  # by key and reader
        self._snapshots = False
        number = {node: at for at, node in enumerate(nodes)}
        for at, node in enumerate(nodes):
            for row in writes.rows_of(node):
                self._row[int(registers.key[row]), at] = row
            for row in reads.rows_of(node):
                source = int(registers.source[row])
                writer = INITIAL if source == INITIAL else number.get(int(registers.writer[source]))
                if writer is None:
                    continue  # the writer is outside the subset
                self._source[int(registers.read_key[row]), at] = writer

    def solver_input(self, level: Level, begin: Ints, end: Ints) -> SolverInput:
        readers: defaultdict[int, dict[int, list[int]]] = defaultdict(dict)
        first: defaultdict[int, list[int]] = defaultdict(list)
        rank = self._registers.rank
        for key, writer in sorted(self._row, key=lambda version: rank[self._row[version]]):
            readers[key][writer] = []
        for (key, reader), writer in self._source.items():
            (first[key] if writer == INITIAL else readers[key][writer]).append(reader)
        following: list[int] = []
        if level is Level.STRICT_SERIALIZABLE:
            after = np.searchsorted(begin[self._nodes], end[self._nodes], side="right")
            following = after.tolist()
        edges = [
            (writer, reader, Dependency.WR)
            for (_, reader), writer in self._source.items()
            if writer != INITIAL
        ]
        self._snapshots = level is Level.SNAPSHOT_ISOLATION
        return SolverInput(len(self._nodes), edges, readers, first, self._snapshots, following)

    def apply_order(self, order: list[OrderedWriterPair]) -> None:
        """Reorder this subproblem's versions to match the solver's ``order``.

        The versions of each key exchange ranks among themselves, so all other versions keep theirs.
        """
        before = Counter((pair.key, pair.second) for pair in order)
        by_key: defaultdict[int, list[tuple[int, int]]] = defaultdict(list)
        for (key, writer), row in self._row.items():
            by_key[key].append((before[key, writer], row))
        for versions in by_key.values():
            rows = [row for _, row in sorted(versions)]
            self._registers.rank[rows] = np.sort(self._registers.rank[rows])

    def cycle_edges(self, solution: SolverResult) -> list[CycleEdge]:
        """Convert the solver's cycle to edges that are labelled with dependency kind and key."""
        known = set(solution.forced)
        steps = pairwise([*solution.cycle, *solution.cycle[:1]])
        return [self._cycle_edge(one.node, other, known) for one, other in steps]

    def _cycle_edge(self, one: int, other: CycleNode, known: set[OrderedWriterPair]) -> CycleEdge:
        ends = self._nodes[one], self._nodes[other.node]
        reasons = dict(self._dependencies_between(one, other.node, known))
        if other.via_anti_dependency:
            return CycleEdge(*ends, Dependency.RW, reasons[Dependency.RW])
        if self._snapshots:
            reasons.pop(Dependency.RW, None)
        kind = next(iter(reasons), None)
        return CycleEdge(*ends, kind, -1 if kind is None else reasons[kind])

    def _dependencies_between(
        self, one: int, other: int, known: set[OrderedWriterPair]
    ) -> Iterator[tuple[Dependency, int]]:
        """Yield each (kind, key) that orders ``one`` before ``other``, the clearest first."""
        keys = sorted({key for key, _ in self._row})
        yield from ((Dependency.WR, key) for key in keys if self._source.get((key, other)) == one)
        for key in keys:
            source = self._source.get((key, one))
            if source in (None, other) or (key, other) not in self._row:
                continue
            if source == INITIAL or OrderedWriterPair(key, source, other) in known:
                yield Dependency.OVER if (key, one) in self._row else Dependency.RW, key
        yield from (
            (Dependency.WW, key) for key in keys if OrderedWriterPair(key, one, other) in known
        )


def _find_order_conflicts(graph: DependencyGraph, level: Level) -> _VersionOrderConflicts:
    placement = serialization_points(graph)
    cyclic = cyclic_edges(graph, placement)
    nodes = cyclic.source
    cycle: list[CycleEdge] = []
    if level is Level.STRICT_SERIALIZABLE:
        order = strict_serial_order(graph, placement)
        if order is not None:
            return _VersionOrderConflicts(order=order)
        cycle = real_time_cycle(graph, placement)
        is_involved = real_time_violation_mask(graph, placement, _LATE_EDGE_SPAN_MAX)
        nodes = np.concatenate([nodes, np.flatnonzero(is_involved)])
    elif level is Level.SNAPSHOT_ISOLATION:
        cyclic = snapshot_isolation_cycles(cyclic)
    if not cycle and len(cyclic.source):
        cycle = shortest_cycle(cyclic)
    size = graph.transactions
    return _VersionOrderConflicts(cycle, np.unique(nodes[nodes < size]), placement.place[:size])
