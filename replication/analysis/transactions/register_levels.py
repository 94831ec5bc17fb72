"""Isolation levels of register histories, whose reads do not reveal the version order."""

from collections import defaultdict
from collections.abc import Hashable, Mapping
from typing import Any

import numpy as np

from replication.analysis.transactions.cycles import shortest_cycle
from replication.analysis.transactions.descriptions import there_before
from replication.analysis.transactions.graph import Graph, Ints, Kind, joined, strong
from replication.analysis.transactions.history import Anomaly, Cycle, Judgement, Transactions
from replication.analysis.transactions.isolation import Level
from replication.analysis.transactions.orders import Orders, Settled
from replication.analysis.transactions.registers import INITIAL, Registers

_BY_ORDER = (Level.STRICT_SERIALIZABLE, Level.SERIALIZABLE, Level.SNAPSHOT_ISOLATION)


def judge_registers(history: Transactions, initial: Mapping[Hashable, Any]) -> Judgement:
    """Return the violation of each level. Checks the strongest first, as it implies the rest."""
    registers = Registers(history, initial)
    result = Judgement(registers.keys, repeated=registers.repeated)
    if registers.repeated:
        return result
    result.notes += there_before(registers.found)
    result.anomalies = registers.anomalies
    for anomaly in result.anomalies:
        result.broken.setdefault(anomaly.holds, anomaly)
    begin = np.array([txn.begin for txn in history.all], dtype=np.int64)
    end = np.array([txn.end for txn in history.all], dtype=np.int64)
    for level in _BY_ORDER:
        if result.broken and min(result.broken) < level < Level.STRICT_SERIALIZABLE:
            continue  # it cannot hold
        settled = _settled(registers, level, begin, end)
        if settled.holds is False:
            result.broken.setdefault(Level(level - 1), Cycle(settled.cycle, derived=True))
        elif settled.holds:
            result.held = level
            if settled.order is not None and not result.broken:
                effective = np.flatnonzero(registers.took_effect)
                result.order = settled.order[np.isin(settled.order, effective)].tolist()
            return result
    result.held = Level.READ_ATOMIC
    flow = strong(_reads(registers, begin, end))
    if len(flow.source):
        result.broken.setdefault(Level.READ_UNCOMMITTED, Cycle(shortest_cycle(flow)))
        return result
    fractured = _half_seen(registers, begin, end)
    if fractured is not None:
        result.broken.setdefault(Level.READ_COMMITTED, fractured)
    return result


def _settled(registers: Registers, level: Level, begin: Ints, end: Ints) -> Settled:
    if level is Level.SERIALIZABLE:
        # Usually a replica lags and only reads are stale. Real time then still orders the writes.
        since = np.zeros(len(begin), dtype=np.int64)
        since[registers.writer] = begin[registers.writer]
        registers.guess(since, end)
        if Orders(registers, since, end).settle(Level.STRICT_SERIALIZABLE).holds:
            return Settled(True)
    registers.guess(begin, end)
    return Orders(registers, begin, end).settle(level)


def _reads(registers: Registers, begin: Ints, end: Ints) -> Graph:
    """Return the reads-from graph, which is all that read committed depends on."""
    seen = np.flatnonzero(registers.source != INITIAL)
    writer = registers.writer[registers.source[seen]]
    kind = np.full(len(seen), Kind.WR, dtype=np.int64)
    return Graph(
        writer, registers.reader[seen], kind, registers.read_key[seen], begin, end, len(begin)
    )


def _half_seen(registers: Registers, begin: Ints, end: Ints) -> Anomaly | None:
    """Return a fractured read: a transaction saw one write of another, but missed a second.

    If it read one key from S and another from U, which wrote both, then U precedes S. These edges
    and the reads-from edges together must be acyclic (Biswas and Enea, OOPSLA 2019).
    """
    wrote = set(zip(registers.key.tolist(), registers.writer.tolist(), strict=True))
    reads: defaultdict[int, list[tuple[int, int]]] = defaultdict(list)
    for reader, key, row in zip(
        registers.reader.tolist(),
        registers.read_key.tolist(),
        registers.source.tolist(),
        strict=True,
    ):
        writer = INITIAL if row == INITIAL else int(registers.writer[row])
        reads[reader].append((key, writer))
    derived: list[tuple[int, int, Anomaly]] = []
    for reader, observations in reads.items():
        for key, writer in observations:
            for other_key, other in observations:
                if other in (INITIAL, writer) or (key, other) not in wrote:
                    continue
                keys = registers.keys[key], registers.keys[other_key]
                anomaly = Anomaly(
                    "half-seen transaction", Level.READ_COMMITTED, (reader, other), *keys
                )
                if writer == INITIAL:
                    return anomaly
                derived.append((other, writer, anomaly))
    if not derived:
        return None
    before = np.array([(other, writer) for other, writer, _ in derived], dtype=np.int64).T
    numbers = np.arange(len(derived))  # in place of keys
    graph = joined(_reads(registers, begin, end), before[0], before[1], Kind.WW, numbers)
    cyclic = strong(graph)
    rows = cyclic.key[cyclic.kind == Kind.WW]
    return derived[int(rows[0])][2] if len(rows) else None
