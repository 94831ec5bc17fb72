"""Selects one write and one later read of its key, with the nodes that each of them waited for."""

from collections.abc import Iterator
from typing import NamedTuple

from replication.analysis.checks.freshness import requested_quorum_size
from replication.analysis.checks.lost_writes import lost_writes
from replication.analysis.metrics.data.staleness import missed_writes, stale_reads
from replication.analysis.records.traces import TraceEvent, TraceOutcome
from replication.analysis.traces.events import (
    Example,
    fault_events,
    faults_between,
    in_node_order,
    is_plain,
    request_event,
    response_event,
    write_events,
)
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import FaultWindow, View, end_ns
from replication.history import Operation, Phase


class _Pair(NamedTuple):
    """An acknowledged write, and a read of its key that began afterwards."""

    write: Operation
    read: Operation

    @property
    def overlap(self) -> list[str]:
        return in_node_order({*self.write.replicas} & {*self.read.replicas})

    @property
    def has_fallback(self) -> bool:
        return bool(self.write.fallbacks or self.read.fallbacks)

    @property
    def is_returned(self) -> bool:
        return any(version.write_id == self.write.write_id for version in self.read.seen)


def select_quorums(view: View) -> Example | None:
    """Return a lost write, or else a stale read, or else a read whose quorum had the write."""
    if not view.history.promises.n or not view.cached(versions_identify_writes):
        return None
    if pair := _clearest(view, _lost_pairs(view)):
        return _example(view, pair, TraceOutcome.WRITE_LOST)
    if pair := _clearest(view, _stale_pairs(view)):
        outcome = TraceOutcome.FALLBACK_MISSED if pair.has_fallback else TraceOutcome.READ_MISSED
        return _example(view, pair, outcome)
    if pair := _clearest(view, _overlapping_pairs(view)):
        return _example(view, pair, TraceOutcome.QUORUMS_OVERLAP)
    return None


def _lost_pairs(view: View) -> Iterator[_Pair]:
    for write in view.cached(lost_writes):
        for read in view.by_key[write.key]:
            pair = _Pair(write, read)
            if not read.kind.is_write and read.invoke_ns > end_ns(write) and not pair.is_returned:
                yield pair


def _stale_pairs(view: View) -> Iterator[_Pair]:
    for read, _ in view.cached(stale_reads):
        yield from (_Pair(write, read) for write in missed_writes(view, read)[-1:])


def _overlapping_pairs(view: View) -> Iterator[_Pair]:
    for operations in view.by_key.values():
        write = None
        for operation in operations:
            if operation.kind.is_write:
                write = operation
            elif write is not None and operation.invoke_ns > end_ns(write):
                pair = _Pair(write, operation)
                if pair.overlap and pair.is_returned:
                    yield pair


def _clearest(view: View, pairs: Iterator[_Pair]) -> _Pair | None:
    """Return the pair that is easiest to follow.

    In order of importance, a disk with the write was lost before the read, the read did not get
    a later write instead, the quorums share few nodes, a fault was active, fallback nodes took part
    only if the read missed the write, a client of the workload read, and it got no siblings. The
    shortest pair wins a tie.
    """

    def rank(pair: _Pair) -> tuple[int, ...]:
        write, read = pair
        fallbacks = bool(write.fallbacks) + bool(read.fallbacks)
        return (
            not _wiped_nodes(view, pair),
            not (pair.is_returned or _returns_only_older_writes(view, pair)),
            len(pair.overlap),
            not any(w.start_ns <= write.invoke_ns for w in _faults(view, pair)),
            fallbacks if pair.is_returned else -fallbacks,
            read.phase is Phase.FINAL,
            len(read.seen) > 1,
            end_ns(read) - write.invoke_ns,
        )

    usable = (pair for pair in pairs if all(is_plain(op) and op.replicas for op in pair))
    return min((pair for pair in usable if not pair.write.is_preload), key=rank, default=None)


def _returns_only_older_writes(view: View, pair: _Pair) -> bool:
    seen = [view.writes.get(version.write_id) for version in pair.read.live]
    return all(each and each.invoke_ns < pair.write.invoke_ns for each in seen)


def _faults(view: View, pair: _Pair) -> list[FaultWindow]:
    return faults_between(view, pair.write.invoke_ns, end_ns(pair.read), view.history.nodes)


def _wiped_nodes(view: View, pair: _Pair) -> list[str]:
    """Return the nodes of the write's quorum that lost their disks before the read."""
    wipes = (
        window.fault
        for window in view.faults
        if window.fault.kind == "wipe"
        and end_ns(pair.write) < window.start_ns < pair.read.invoke_ns
    )
    return in_node_order(
        node for wipe in wipes for node in wipe.nodes if node in pair.write.replicas
    )


def _example(view: View, pair: _Pair, outcome: TraceOutcome) -> Example:
    write, read = pair
    response = response_event(view, read, [write])
    response.fields["is_stale"] = _returns_only_older_writes(view, pair)
    events: list[TraceEvent] = [
        *fault_events(view, _faults(view, pair), end_ns(read)),
        *write_events(view, write),
        request_event(view, read),
        response,
    ]
    promises = view.history.promises
    facts = {
        "write": write.write_id,
        "write_nodes": in_node_order(write.replicas),
        "read_nodes": in_node_order(read.replicas),
        "overlap": pair.overlap,
        "wiped": _wiped_nodes(view, pair),
        "must_overlap": promises.fresh or promises.overlap,
        "n": promises.n,
        "w": requested_quorum_size(view, write),
        "r": requested_quorum_size(view, read),
    }
    return Example(outcome, events, facts)
