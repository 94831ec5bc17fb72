"""Measures the replication lag of writes from the nodes' progress reports (``node.progress``).

The replication lag of a write is the time from its acknowledgement at the client until the last
replica of its key has durably stored it or a version that supersedes it; 0 if all had it by then.
A replica that is down counts until it has caught up or is no longer a replica of the key. A write
that some replica never stores is censored: its lag runs to the end of settling, a lower bound.

A node with a log reports one position for each batch of writes. Dynamo and multi-leader would have
to report every key, so in a large workload without faults their real nodes report a sample of the
keys, which a hash chooses. The lag then covers the writes to those keys.
"""

from bisect import bisect_left, insort
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from math import inf
from operator import methodcaller
from typing import Any, TypeAlias

from replication.history import FaultRecord, LagSamples, Operation, Outcome, Phase
from replication.node.progress import KeyProgress, LogProgress, Progress, ProgressReport
from replication.plan.fault_kinds import fault_spec
from replication.plan.plan import Plan
from replication.protocol import NodeId
from replication.values.versions import VersionVector

SAMPLES_MAX = 5_000  # of more writes, an evenly spaced sample
# The expected size of the sample, if nodes report only some of their keys.
SAMPLED_OPERATIONS_MIN = 1_000
SAMPLED_KEYS_MIN = 20

KeyRange: TypeAlias = tuple[str, str | None] | None
ContainsWrite: TypeAlias = Callable[[Any], bool]  # whether a report includes one particular write
Arrival: TypeAlias = tuple[int, Progress]
LossTimes: TypeAlias = Mapping[NodeId, Sequence[int]]
Location: TypeAlias = tuple[Sequence["_ProgressTimeline"], ContainsWrite]


def progress_key_stride(plan: Plan) -> int:
    """Return the stride with which real nodes sample the keys of ``plan`` (``sample_keys``)."""
    # The convergence time needs all keys. Lasting faults end only after the load.
    if (plan.faults or plan.omitted_faults) and not plan.has_lasting_faults:
        return 1
    by_operations = plan.estimated_operations // SAMPLED_OPERATIONS_MIN
    return max(1, min(by_operations, len(plan.keys()) // SAMPLED_KEYS_MIN))


@dataclass(slots=True)
class _ProgressTimeline:
    """One node's replication progress reports about one key or one log, in time order."""

    node: NodeId
    losses_ns: Sequence[int]  # when the node lost data that it had reported
    times_ns: list[int] = field(default_factory=list)
    reports: list[Any] = field(default_factory=list)
    highest_indexes: list[int] = field(default_factory=list)  # running maximum of ``last_index``
    replica_set_changes: list[int] = field(default_factory=list)  # positions of new ``replicas``

    def add(self, time_ns: int, progress: Progress) -> None:
        if not self.reports or self.reports[-1].replicas != progress.replicas:
            self.replica_set_changes.append(len(self.reports))
        if isinstance(progress, LogProgress):
            self.highest_indexes.append(max([progress.last_index, *self.highest_indexes[-1:]]))
        self.times_ns.append(time_ns)
        self.reports.append(progress)

    def first_report_containing(self, write: Operation, contains: ContainsWrite) -> Arrival | None:
        """Return (time, report) of the first report that includes ``write``, or None."""
        # The last report before the write may already have its winner under last-write-wins.
        start = max(0, bisect_left(self.times_ns, write.invoke_ns) - 1)
        for lost_ns in self.losses_ns:
            if lost_ns <= write.invoke_ns:
                start = max(start, bisect_left(self.times_ns, lost_ns))
        start = max(start, bisect_left(self.highest_indexes, write.log_index or 0))
        for position in range(start, len(self.reports)):
            if contains(self.reports[position]):
                return self.times_ns[position], self.reports[position]
        return None

    def dropped_ns(self, since_ns: int, contains: ContainsWrite) -> float:
        """Return when the node was back without a write that it had at ``since_ns``, or infinity.

        Until then, the copies that it had sent may still arrive at other nodes.
        """
        for lost_ns in self.losses_ns:
            restart = bisect_left(self.times_ns, lost_ns)
            if lost_ns > since_ns and not any(map(contains, self.reports[restart : restart + 1])):
                return self.times_ns[restart] if restart < len(self.times_ns) else lost_ns
        return inf


class _ProgressIndex:
    """The replication progress reports of all nodes in a run, indexed by key or by log."""

    def __init__(self, reports: Iterable[ProgressReport], losses_ns: LossTimes) -> None:
        self._keys: dict[str, dict[NodeId, _ProgressTimeline]] = defaultdict(dict)
        self._logs: dict[KeyRange, dict[NodeId, _ProgressTimeline]] = defaultdict(dict)
        self._logs_by_key: dict[str, list[_ProgressTimeline]] = {}
        self._dots: dict[str, tuple[str, int]] = {}  # by write id; of several attempts the last
        self._has_timestamps = False  # whether the last write wins
        # A node that lost data may use a dot again. Then only its timestamp identifies a write.
        self._timestamps_ns: dict[str | None, int] = {}
        for time_ns, node, batch in reports:
            for progress in batch:
                if isinstance(progress, KeyProgress):
                    timelines = self._keys[progress.key]
                    self._has_timestamps |= progress.timestamp_ns > 0
                    if progress.version is not None:
                        write_id, actor, counter = progress.version
                        self._dots[write_id] = actor, counter
                        if losses_ns:
                            self._timestamps_ns.setdefault(write_id, progress.timestamp_ns)
                else:
                    bounds = progress.key_range
                    timelines = self._logs[bounds and (bounds[0], bounds[1])]
                if node not in timelines:
                    timelines[node] = _ProgressTimeline(node, losses_ns.get(node, ()))
                timelines[node].add(time_ns, progress)

    def covers_key(self, key: str) -> bool:
        """Return whether ``key`` is in the sample of keys that the nodes report."""
        return bool(self._logs) or key in self._keys

    def locate(self, write: Operation) -> Location | None:
        """Return the timelines in which to look for ``write``, and a test for a report having it.

        Returns None if the write cannot be identified in the nodes' progress reports.
        """
        return self._locate_in_log(write) if self._logs else self._locate_by_key(write)

    def _locate_in_log(self, write: Operation) -> Location | None:
        if write.term is None or write.log_index is None:
            return None
        if write.transaction is not None and None not in self._logs:
            return None  # its position is in the log of its coordinator's shard
        key = write.key
        if key not in self._logs_by_key:
            self._logs_by_key[key] = [
                timeline
                for bounds, timelines in self._logs.items()
                if bounds is None or (bounds[0] <= key and (bounds[1] is None or key < bounds[1]))
                for timeline in timelines.values()
            ]
        return self._logs_by_key[key], methodcaller("contains", write.term, write.log_index)

    def _locate_by_key(self, write: Operation) -> Location | None:
        if write.dot is not None:
            actor, _, digits = write.dot.rpartition(":")
            counter = int(digits)
        elif write.write_id in self._dots:
            actor, counter = self._dots[write.write_id]
        else:
            return None
        timelines = [*self._keys[write.key].values()]

        def covers(progress: KeyProgress) -> bool:
            return VersionVector(progress.tops, progress.holes).covers(actor, counter)

        if not self._has_timestamps:
            return timelines, covers
        # Under last-write-wins any later timestamp supersedes the write. A node that has merged the
        # write holds at least the write's timestamp.
        if own_ns := self._timestamps_ns.get(write.write_id):
            return timelines, lambda report: report.timestamp_ns >= own_ns
        merged = filter(
            None, (timeline.first_report_containing(write, covers) for timeline in timelines)
        )
        winners = [report.timestamp_ns for _, report in merged if isinstance(report, KeyProgress)]
        if not winners:
            return timelines, covers
        least_ns = min(winners)
        return timelines, lambda report: report.timestamp_ns >= least_ns > 0 or covers(report)


def _first_arrivals(
    write: Operation, timelines: Sequence[_ProgressTimeline], contains: ContainsWrite
) -> dict[NodeId, Arrival]:
    """Return each node's first report that includes ``write``."""
    found = []
    for timeline in timelines:
        if arrival := timeline.first_report_containing(write, contains):
            found.append((*arrival, timeline))
    arrivals: dict[NodeId, Arrival] = {}
    kept_until_ns = 0.0
    for time_ns, report, timeline in sorted(found, key=lambda each: each[0]):
        # Once every copy of a log entry is lost, its term and index may be used for another one.
        if arrivals and isinstance(report, LogProgress) and time_ns > kept_until_ns:
            break
        arrivals.setdefault(timeline.node, (time_ns, report))
        kept_until_ns = max(kept_until_ns, timeline.dropped_ns(time_ns, contains))
    return arrivals


def _fully_replicated_at_ns(
    write: Operation,
    timelines: Sequence[_ProgressTimeline],
    contains: ContainsWrite,
    departed_ns: Mapping[NodeId, int],
) -> int | None:
    """Return the time at which the last replica stored ``write``, or None if one never did."""
    arrivals = _first_arrivals(write, timelines, contains)
    if not arrivals:
        return None
    first_ns, first = min(arrivals.values(), key=lambda arrival: arrival[0])
    done_ns = {node: arrivals[node][0] for node in first.replicas if node in arrivals}
    # A replica that is removed from the key's replicas no longer needs the write.
    for timeline in timelines:
        for position in timeline.replica_set_changes:
            time_ns, report = timeline.times_ns[position], timeline.reports[position]
            if time_ns > first_ns and contains(report):
                for node in first.replicas:
                    if node not in report.replicas:
                        done_ns[node] = min(time_ns, done_ns.get(node, time_ns))
    # No node reports a key again only because its replicas have changed.
    for node in departed_ns.keys() & first.replicas:
        done_ns[node] = min(departed_ns[node], done_ns.get(node, departed_ns[node]))
    return max(done_ns.values(), default=first_ns) if len(done_ns) == len(first.replicas) else None


def data_loss_times_ns(faults: Iterable[FaultRecord], is_synced: bool) -> LossTimes:
    """Return in order when each node was wiped, or lost power with unsynced writes."""
    times_ns: dict[NodeId, list[int]] = defaultdict(list)
    for fault in faults:
        loses_data = fault_spec(fault.kind).loses_data or (fault.power_loss and not is_synced)
        if loses_data and fault.injected_ns is not None:
            for node in fault.nodes:
                insort(times_ns[node], fault.injected_ns)
    return times_ns


def replication_lag_samples(
    operations: Iterable[Operation],
    reports: Sequence[ProgressReport],
    end_ns: int,
    departed_ns: Mapping[NodeId, int] | None = None,
    losses_ns: LossTimes | None = None,
) -> LagSamples:
    """Return the replication lags of the workload's acknowledged writes.

    Each node's ``reports`` must be in time order. ``end_ns`` is the end of the wait for
    convergence. Later reports are ignored, because the final reads trigger read repairs that the
    workload would not have caused. ``departed_ns`` has the time at which each former member left.
    ``losses_ns`` is the result of ``data_loss_times_ns``.
    """
    samples = LagSamples()
    if not reports:
        return samples
    index = _ProgressIndex(reports, losses_ns or {})
    writes = [
        operation
        for operation in operations
        if operation.kind.is_write
        and operation.outcome is Outcome.OK
        and operation.phase is Phase.LOAD
    ]
    writes = [write for write in writes if index.covers_key(write.key)]
    for write in writes[:: 1 + len(writes) // SAMPLES_MAX]:
        located = index.locate(write)
        if located is None:
            continue
        assert write.complete_ns is not None, "an acknowledged write has completed"
        replicated_ns = _fully_replicated_at_ns(write, *located, departed_ns or {})
        if replicated_ns is None or replicated_ns > end_ns:
            samples.censored_ns.append(max(0, end_ns - write.complete_ns))
        else:
            samples.complete_ns.append(max(0, replicated_ns - write.complete_ns))
    return samples
