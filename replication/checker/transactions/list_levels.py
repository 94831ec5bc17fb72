"""Isolation levels of list-append histories, whose reads reveal the version order."""

from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Any

import numpy as np

from replication.checker.linearizability.models import NO_RESULT
from replication.checker.transactions.cycles import real_time_cycle, shortest_cycle
from replication.checker.transactions.graph import (
    Dependency,
    DependencyGraph,
    Ints,
    cyclic_edges,
    serialization_points,
    snapshot_isolation_cycles,
    strict_serial_order,
    strongly_connected_edges,
    with_edges,
)
from replication.checker.transactions.history import (
    READ,
    Anomaly,
    Cycle,
    IsolationResult,
    TransactionHistory,
)
from replication.checker.transactions.isolation import Level
from replication.checker.transactions.lists import InferredListVersions, infer_version_order
from replication.checker.transactions.solver import SolverInput, solve_version_order
from replication.checker.transactions.versions import VersionOrder
from replication.history import Outcome

# Size limits of the search for an order of unobserved appends.
_NODES_MAX, _PAIRS_MAX = 5_000, 100_000


def check_list_append(
    history: TransactionHistory, initial: Mapping[Hashable, Any]
) -> IsolationResult:
    """Check a list-append history against all isolation levels. The check is exact."""
    broken: dict[Level, Anomaly | Cycle] = {}
    facts = infer_version_order(
        _strip_initial_elements(history, initial, broken) if initial else history
    )
    result = IsolationResult(facts.keys, broken, duplicate_write=facts.duplicate_write)
    result.record_anomalies(facts.anomalies)
    if facts.duplicate_write:
        return result
    begin = np.array([txn.begin for txn in history.all], dtype=np.int64)
    end = np.array([txn.end for txn in history.all], dtype=np.int64)
    graph = facts.versions.dependency_graph(begin, end)
    placement = serialization_points(graph)
    order = None if result.violations else strict_serial_order(graph, placement)
    if order is not None:
        result.order = order[np.isin(order, np.flatnonzero(facts.took_effect))].tolist()
        return result
    cyclic = cyclic_edges(graph, placement)
    if len(cyclic.source):
        lowest = _classify_cycles(history, facts, cyclic)
        if lowest is None:
            result.established = Level.READ_ATOMIC
            lowest = Level.SNAPSHOT_ISOLATION, Cycle(shortest_cycle(cyclic))
        result.violations.setdefault(*lowest)
    late = real_time_cycle(graph, placement)
    if late:
        result.violations.setdefault(Level.SERIALIZABLE, Cycle(late))
    return result


def _strip_initial_elements(
    history: TransactionHistory,
    initial: Mapping[Hashable, Any],
    broken: dict[Level, Anomaly | Cycle],
) -> TransactionHistory:
    """Return a copy of the history with each list's initial elements removed from all reads.

    A read that does not begin with the initial elements is recorded as an anomaly in ``broken``.
    """
    transactions = []
    for number, txn in enumerate(history.all):
        actions = []
        for name, key, value in txn.actions:
            prefix = initial.get(key) or ()
            if name == READ and value is not NO_RESULT and prefix:
                if (value or ())[: len(prefix)] != prefix:
                    anomaly = Anomaly("lost beginning", (number,), key, prefix)
                    broken.setdefault(anomaly.allowed_level, anomaly)
                value = (value or ())[len(prefix) :]
            actions.append((name, key, value))
        transactions.append(replace(txn, actions=actions))
    return TransactionHistory(transactions, history.notes)


def _classify_cycles(
    history: TransactionHistory, facts: InferredListVersions, cyclic: DependencyGraph
) -> tuple[Level, Anomaly | Cycle] | None:
    """Return the strongest isolation level that the dependency cycles in ``cyclic`` allow.

    The level is paired with a short cycle or anomaly that violates the next stronger level. Returns
    None if it could not be decided whether snapshot isolation holds.
    """
    flow = strongly_connected_edges(
        cyclic.select_edges((cyclic.kind == Dependency.WW) | (cyclic.kind == Dependency.WR))
    )
    if len(flow.source):
        acknowledged = _acknowledged_write_graph(history, facts.versions, cyclic)
        writes = strongly_connected_edges(acknowledged)
        if len(writes.source):
            return Level.NONE, Cycle(shortest_cycle(writes))
        return Level.READ_UNCOMMITTED, Cycle(shortest_cycle(flow))
    forbidden = snapshot_isolation_cycles(cyclic)
    if len(forbidden.source):
        fractured = _find_fractured_read(facts, cyclic)
        if fractured is not None:
            return Level.READ_COMMITTED, fractured
        return Level.READ_ATOMIC, Cycle(shortest_cycle(forbidden))
    unseen = _unobserved_append_cycle(facts.versions, cyclic)
    if unseen is None:
        return None
    if unseen.steps:
        return Level.READ_ATOMIC, unseen
    return Level.SNAPSHOT_ISOLATION, Cycle(shortest_cycle(cyclic))


def _unobserved_append_cycle(versions: VersionOrder, cyclic: DependencyGraph) -> Cycle | None:
    """Check whether the appends that no read saw can be ordered to satisfy snapshot isolation.

    Returns a cycle without steps if they can, a cycle that proves the violation if they cannot, and
    None if the search could not decide.
    """
    nodes = np.unique((cyclic.source, cyclic.target))
    number = {node: at for at, node in enumerate(nodes.tolist())}
    groups = {
        key: {number[writer]: list[int]() for writer in writers if writer in number}
        for key, writers in versions.unobserved_writers.items()
    }
    groups = {key: writers for key, writers in groups.items() if len(writers) > 1}
    # Usually any order works, so try the order of invocation first.
    pairs = [(key, *pair) for key, writers in groups.items() for pair in pairwise(writers)]
    ordered = _with_write_order(cyclic, nodes, pairs)
    if not len(snapshot_isolation_cycles(ordered).source):
        return Cycle([])
    pair_count = sum(len(writers) ** 2 for writers in groups.values())
    if len(nodes) > _NODES_MAX or pair_count > _PAIRS_MAX:
        return None
    ends = np.searchsorted(nodes, cyclic.source), np.searchsorted(nodes, cyclic.target)
    edges = zip(ends[0].tolist(), ends[1].tolist(), cyclic.kind.tolist(), strict=True)
    solution = solve_version_order(SolverInput(len(nodes), edges, groups, snapshots=True))
    if solution.order is not None:
        return Cycle([])
    if not solution.forced:
        return None
    known = _with_write_order(cyclic, nodes, solution.forced)
    return Cycle(shortest_cycle(snapshot_isolation_cycles(known)), is_inferred=True)


def _with_write_order(
    graph: DependencyGraph, nodes: Ints, pairs: Sequence[tuple[int, int, int]]
) -> DependencyGraph:
    """Add an edge for each (key, earlier writer, later writer); writers index ``nodes``."""
    key, first, second = np.array(pairs, dtype=np.int64).reshape(-1, 3).T
    return with_edges(graph, nodes[first], nodes[second], Dependency.WW, key)


def _acknowledged_write_graph(
    history: TransactionHistory, versions: VersionOrder, graph: DependencyGraph
) -> DependencyGraph:
    """Return the graph of write dependencies between acknowledged transactions only."""
    committed = np.array([txn.outcome is Outcome.OK for txn in history.all])
    of_key = np.repeat(np.arange(len(versions.count)), versions.count)[committed[versions.writer]]
    later = {
        key: [writer for writer in writers if committed[writer]]
        for key, writers in versions.unobserved_writers.items()
    }
    no_reads = np.zeros(0, dtype=np.int64)
    writes = VersionOrder(
        np.bincount(of_key, minlength=len(versions.count)),
        versions.writer[committed[versions.writer]],
        no_reads,
        no_reads,
        no_reads,
        {key: writers for key, writers in later.items() if writers},
    )
    size = graph.transactions
    return writes.dependency_graph(graph.begin[:size], graph.end[:size])


def _find_fractured_read(facts: InferredListVersions, cyclic: DependencyGraph) -> Anomaly | None:
    """Find a transaction that saw one write of another transaction, but missed a second."""
    versions = facts.versions
    first = np.cumsum(versions.count) - versions.count
    reads: defaultdict[int, list[tuple[int, int]]] = defaultdict(list)
    inside = np.zeros(cyclic.size, dtype=np.bool_)
    inside[cyclic.source] = True
    for row in np.flatnonzero(inside[versions.reader]).tolist():
        observation = int(versions.read_key[row]), int(versions.seen[row])
        reads[int(versions.reader[row])].append(observation)
    for reader, observations in sorted(reads.items()):
        if len(observations) < 2:
            continue
        observed: dict[int, int] = {}
        for key, seen in observations:
            at = int(first[key])
            observed.update(dict.fromkeys(versions.writer[at : at + seen].tolist(), key))
        for key, seen in observations:
            at = int(first[key])
            missed = versions.writer[at + seen : at + versions.count[key]].tolist()
            for writer in [*missed, *versions.unobserved_writers.get(key, ())]:
                if writer != reader and observed.get(writer, key) != key:
                    keys = facts.keys[key], facts.keys[observed[writer]]
                    return Anomaly("half-seen transaction", (reader, writer), *keys)
    return None
