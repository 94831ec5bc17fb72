"""Isolation levels of list-append histories, whose reads reveal the version order."""

from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Any

import numpy as np

from replication.analysis.linearizability.models import UNREAD
from replication.analysis.transactions.cycles import against_time, shortest_cycle
from replication.analysis.transactions.descriptions import there_before
from replication.analysis.transactions.graph import (
    Graph,
    Ints,
    Kind,
    in_cycles,
    joined,
    places,
    strict_order,
    strong,
    without_two_rw,
)
from replication.analysis.transactions.history import (
    READ,
    Anomaly,
    Cycle,
    Judgement,
    Transactions,
)
from replication.analysis.transactions.isolation import Level
from replication.analysis.transactions.lists import Facts, infer
from replication.analysis.transactions.solver import Question, answer
from replication.analysis.transactions.versions import Versions
from replication.history import Outcome

# Size limits of the search for an order of unobserved appends.
_NODES_MAX, _PAIRS_MAX = 5_000, 100_000


def judge_lists(history: Transactions, initial: Mapping[Hashable, Any]) -> Judgement:
    """Return the violation of each level, or a serial order if there is none. The check is exact.

    ``initial`` gives the initial elements of each list.
    """
    broken: dict[Level, Anomaly | Cycle] = {}
    facts = infer(_as_if_empty(history, initial, broken) if initial else history)
    result = Judgement(facts.keys, broken, repeated=facts.repeated)
    if facts.repeated:
        return result
    result.notes += there_before(facts.found)
    begin = np.array([txn.begin for txn in history.all], dtype=np.int64)
    end = np.array([txn.end for txn in history.all], dtype=np.int64)
    graph = facts.versions.graph(begin, end)
    placement = places(graph)
    result.anomalies = facts.anomalies
    for anomaly in result.anomalies:
        result.broken.setdefault(anomaly.holds, anomaly)
    order = None if result.broken else strict_order(graph, placement)
    if order is not None:
        result.order = order[np.isin(order, np.flatnonzero(facts.took_effect))].tolist()
        return result
    cyclic = in_cycles(graph, placement)
    if len(cyclic.source):
        lowest = _lowest(history, facts, cyclic)
        if lowest is None:
            result.held = Level.READ_ATOMIC
            lowest = Level.SNAPSHOT_ISOLATION, Cycle(shortest_cycle(cyclic))
        result.broken.setdefault(*lowest)
    late = against_time(graph, placement)
    if late:
        result.broken.setdefault(Level.SERIALIZABLE, Cycle(late))
    return result


def _as_if_empty(
    history: Transactions, initial: Mapping[Hashable, Any], broken: dict[Level, Anomaly | Cycle]
) -> Transactions:
    """Strip the initial elements from all reads; record a read that lacks them in ``broken``."""
    transactions = []
    for number, txn in enumerate(history.all):
        actions = []
        for name, key, value in txn.actions:
            prefix = initial.get(key) or ()
            if name == READ and value is not UNREAD and prefix:
                if (value or ())[: len(prefix)] != prefix:
                    anomaly = Anomaly("lost beginning", Level.NONE, (number,), key, prefix)
                    broken.setdefault(anomaly.holds, anomaly)
                value = (value or ())[len(prefix) :]
            actions.append((name, key, value))
        transactions.append(replace(txn, actions=actions))
    return Transactions(transactions, history.notes)


def _lowest(
    history: Transactions, facts: Facts, cyclic: Graph
) -> tuple[Level, Anomaly | Cycle] | None:
    """Return the strongest level that the cycles allow, and a short witness against the next.

    Returns None if snapshot isolation is undecided.
    """
    flow = strong(cyclic.only((cyclic.kind == Kind.WW) | (cyclic.kind == Kind.WR)))
    if len(flow.source):
        writes = strong(_acknowledged_writes(history, facts.versions, cyclic))
        if len(writes.source):
            return Level.NONE, Cycle(shortest_cycle(writes))
        return Level.READ_UNCOMMITTED, Cycle(shortest_cycle(flow))
    forbidden = strong(without_two_rw(cyclic))
    if len(forbidden.source):
        fractured = _half_seen(facts, cyclic)
        if fractured is not None:
            return Level.READ_COMMITTED, fractured
        return Level.READ_ATOMIC, Cycle(shortest_cycle(forbidden))
    unseen = _unseen(facts.versions, cyclic)
    if unseen is None:
        return None
    if unseen.steps:
        return Level.READ_ATOMIC, unseen
    return Level.SNAPSHOT_ISOLATION, Cycle(shortest_cycle(cyclic))


def _unseen(versions: Versions, cyclic: Graph) -> Cycle | None:
    """Return a cycle if every order of the unobserved appends violates snapshot isolation.

    The cycle is empty if some order satisfies it. Returns None if that is undecided.
    """
    nodes = np.unique((cyclic.source, cyclic.target))
    number = {node: at for at, node in enumerate(nodes.tolist())}
    groups = {
        key: {number[writer]: list[int]() for writer in writers if writer in number}
        for key, writers in versions.later.items()
    }
    groups = {key: writers for key, writers in groups.items() if len(writers) > 1}
    # Usually any order works, so try the order of invocation first.
    pairs = [(key, *pair) for key, writers in groups.items() for pair in pairwise(writers)]
    if not len(strong(without_two_rw(_with_order(cyclic, nodes, pairs))).source):
        return Cycle([])
    if (
        len(nodes) > _NODES_MAX
        or sum(len(writers) ** 2 for writers in groups.values()) > _PAIRS_MAX
    ):
        return None
    ends = np.searchsorted(nodes, cyclic.source), np.searchsorted(nodes, cyclic.target)
    edges = zip(ends[0].tolist(), ends[1].tolist(), cyclic.kind.tolist(), strict=True)
    solution = answer(Question(len(nodes), edges, groups, snapshots=True))
    if solution.order is not None:
        return Cycle([])
    if not solution.known:
        return None
    known = _with_order(cyclic, nodes, solution.known)
    return Cycle(shortest_cycle(strong(without_two_rw(known))), derived=True)


def _with_order(graph: Graph, nodes: Ints, pairs: Sequence[tuple[int, int, int]]) -> Graph:
    """Return the graph with a ``WW`` edge per (key, first, second), which index ``nodes``."""
    key, first, second = np.array(pairs, dtype=np.int64).reshape(-1, 3).T
    return joined(graph, nodes[first], nodes[second], Kind.WW, key)


def _acknowledged_writes(history: Transactions, versions: Versions, graph: Graph) -> Graph:
    """Return the graph of write dependencies between acknowledged transactions only."""
    committed = np.array([txn.outcome is Outcome.OK for txn in history.all])
    of_key = np.repeat(np.arange(len(versions.count)), versions.count)[committed[versions.writer]]
    later = {
        key: [writer for writer in writers if committed[writer]]
        for key, writers in versions.later.items()
    }
    no_reads = np.zeros(0, dtype=np.int64)
    writes = Versions(
        np.bincount(of_key, minlength=len(versions.count)),
        versions.writer[committed[versions.writer]],
        no_reads,
        no_reads,
        no_reads,
        {key: writers for key, writers in later.items() if writers},
    )
    size = graph.transactions
    return writes.graph(graph.begin[:size], graph.end[:size])


def _half_seen(facts: Facts, cyclic: Graph) -> Anomaly | None:
    """Return a fractured read: a transaction saw one write of another, but missed a second."""
    versions = facts.versions
    first = np.cumsum(versions.count) - versions.count
    reads: defaultdict[int, list[tuple[int, int]]] = defaultdict(list)
    inside = np.zeros(cyclic.size, dtype=np.bool_)
    inside[cyclic.source] = True
    for row in np.flatnonzero(inside[versions.reader]).tolist():
        reads[int(versions.reader[row])].append(
            (int(versions.read_key[row]), int(versions.seen[row]))
        )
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
            for writer in [*missed, *versions.later.get(key, ())]:
                if writer != reader and observed.get(writer, key) != key:
                    involved = reader, writer
                    keys = facts.keys[key], facts.keys[observed[writer]]
                    return Anomaly("half-seen transaction", Level.READ_COMMITTED, involved, *keys)
    return None
