"""Isolation levels of register histories, whose reads do not reveal the version order."""

from collections import defaultdict
from collections.abc import Hashable, Mapping
from typing import Any

import numpy as np

from replication.checker.transactions.cycles import shortest_cycle
from replication.checker.transactions.graph import (
    Dependency,
    DependencyGraph,
    Ints,
    strongly_connected_edges,
    with_edges,
)
from replication.checker.transactions.history import (
    Anomaly,
    Cycle,
    IsolationResult,
    TransactionHistory,
)
from replication.checker.transactions.isolation import Level
from replication.checker.transactions.orders import LevelDecision, VersionOrderSearch
from replication.checker.transactions.registers import INITIAL, RegisterVersions

_LEVELS_NEEDING_VERSION_ORDER = (
    Level.STRICT_SERIALIZABLE,
    Level.SERIALIZABLE,
    Level.SNAPSHOT_ISOLATION,
)


def check_rw_registers(
    history: TransactionHistory, initial: Mapping[Hashable, Any]
) -> IsolationResult:
    """Check a history of read-write register transactions against all isolation levels.

    The strongest level is checked first, because it implies all the others.
    """
    registers = RegisterVersions(history, initial)
    result = IsolationResult(registers.keys, duplicate_write=registers.duplicate_write)
    result.record_anomalies(registers.anomalies)
    if registers.duplicate_write:
        return result
    begin = np.array([txn.begin for txn in history.all], dtype=np.int64)
    end = np.array([txn.end for txn in history.all], dtype=np.int64)
    for level in _LEVELS_NEEDING_VERSION_ORDER:
        if result.violations and min(result.violations) < level < Level.STRICT_SERIALIZABLE:
            continue  # it cannot hold
        settled = _decide_level(registers, level, begin, end)
        if settled.holds is False:
            result.violations.setdefault(Level(level - 1), Cycle(settled.cycle, is_inferred=True))
        elif settled.holds:
            result.established = level
            if settled.order is not None and not result.violations:
                effective = np.flatnonzero(registers.took_effect)
                result.order = settled.order[np.isin(settled.order, effective)].tolist()
            return result
    result.established = Level.READ_ATOMIC
    flow = strongly_connected_edges(_reads_from_graph(registers, begin, end))
    if len(flow.source):
        result.violations.setdefault(Level.READ_UNCOMMITTED, Cycle(shortest_cycle(flow)))
        return result
    fractured = _find_fractured_read(registers, begin, end)
    if fractured is not None:
        result.violations.setdefault(Level.READ_COMMITTED, fractured)
    return result


def _decide_level(
    registers: RegisterVersions, level: Level, begin: Ints, end: Ints
) -> LevelDecision:
    if level is Level.SERIALIZABLE:
        # Usually a replica lags and only reads are stale. Real time then still orders the writes.
        since = np.zeros(len(begin), dtype=np.int64)
        since[registers.writer] = begin[registers.writer]
        registers.estimate_ranks(since, end)
        if VersionOrderSearch(registers, since, end).decide_level(Level.STRICT_SERIALIZABLE).holds:
            return LevelDecision(True)
    registers.estimate_ranks(begin, end)
    return VersionOrderSearch(registers, begin, end).decide_level(level)


def _reads_from_graph(registers: RegisterVersions, begin: Ints, end: Ints) -> DependencyGraph:
    """Return the edges from writers to their readers, which are enough to check read committed."""
    seen = np.flatnonzero(registers.source != INITIAL)
    writer = registers.writer[registers.source[seen]]
    kind = np.full(len(seen), Dependency.WR, dtype=np.int64)
    return DependencyGraph(
        writer, registers.reader[seen], kind, registers.read_key[seen], begin, end, len(begin)
    )


def _find_fractured_read(registers: RegisterVersions, begin: Ints, end: Ints) -> Anomaly | None:
    """Return a fractured read, or None if there is none.

    In a fractured read, a transaction sees one write of another transaction but misses a second. If
    a transaction read one key from S and another key from U, and U wrote both keys, then U must
    precede S. These edges and the reads-from edges together must be acyclic (Biswas and Enea,
    OOPSLA 2019).
    """
    wrote = set(zip(registers.key.tolist(), registers.writer.tolist(), strict=True))
    reads: defaultdict[int, list[tuple[int, int]]] = defaultdict(list)
    columns = (registers.reader, registers.read_key, registers.source)
    for reader, key, row in zip(*(column.tolist() for column in columns), strict=True):
        writer = INITIAL if row == INITIAL else int(registers.writer[row])
        reads[reader].append((key, writer))
    derived: list[tuple[int, int, Anomaly]] = []
    for reader, observations in reads.items():
        for key, writer in observations:
            for other_key, other in observations:
                if other in (INITIAL, writer) or (key, other) not in wrote:
                    continue
                keys = registers.keys[key], registers.keys[other_key]
                anomaly = Anomaly("half-seen transaction", (reader, other), *keys)
                if writer == INITIAL:
                    return anomaly
                derived.append((other, writer, anomaly))
    if not derived:
        return None
    earlier, later = np.array([edge[:2] for edge in derived], dtype=np.int64).T
    numbers = np.arange(len(derived))  # in place of keys
    graph = _reads_from_graph(registers, begin, end)
    cyclic = strongly_connected_edges(with_edges(graph, earlier, later, Dependency.WW, numbers))
    rows = cyclic.key[cyclic.kind == Dependency.WW]
    return derived[int(rows[0])][2] if len(rows) else None
