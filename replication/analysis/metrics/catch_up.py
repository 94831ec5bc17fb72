"""The catch-up of a restarted or replaced node: its duration, its bytes, and what limited it.

The bytes sent are those of the repair mechanisms, without the replication of new writes. They
include duplicates from several peers and Merkle digests, but no retransmissions of a log or a
snapshot. The nodes report them in events, except for a log, whose entries are the missed writes.
"""

from collections.abc import Iterable, Sequence
from itertools import pairwise

from replication.analysis.metrics.background import task_timing
from replication.analysis.records.service import CatchUpReport
from replication.checker.view import View
from replication.history import NodeEvent, Operation
from replication.wording.amounts import SECOND_NS

LOG, SNAPSHOT, HINTS, MERKLE, STREAMING = "log", "snapshot", "hints", "merkle", "streaming"
BANDWIDTH = "bandwidth"
# The settings that limit each mechanism's rate, and those that it waits for.
_RATE_SETTINGS = {
    HINTS: "hint_bytes_per_s",
    MERKLE: "anti_entropy_bytes_per_s",
    STREAMING: "transfer_bytes_per_s",
}
_TIMER_SETTINGS = {HINTS: "hint_delay_max", MERKLE: "anti_entropy"}
# A limit or a timer is named only if it accounts for more than this fraction of the duration.
LIMIT_FRACTION_MIN = 1 / 3


def catch_up_report(view: View) -> CatchUpReport | None:
    """Return the catch-up, or None if the run did not measure one (``History.node_catch_up``)."""
    measured = view.history.node_catch_up
    if measured is None:
        return None
    progress = measured.progress
    report = CatchUpReport(
        **task_timing(view, progress.keys_behind[0][0], progress.end_ns),
        node=measured.node,
        missing_copies=[*progress.keys_behind],
        link_bytes_per_s=measured.link_bytes_per_s,
    )
    # The rest of the data arrived faster than the limit would have allowed.
    outlasts_limit = measured.limit_end_ns is not None and measured.limit_end_ns < progress.end_ns
    if outlasts_limit or not progress.is_complete:
        report.lower_bounds.append("duration_ns")
    indexes = {*measured.missed_writes}
    missed = [write for write in view.history.operations if write.index in indexes]
    if missed or progress.counts_all_keys:
        report.missed_bytes = _size({write.key: write for write in missed}.values())
        report.lower_bounds += [] if progress.counts_all_keys else ["missed_bytes"]
    # A snapshot or a transfer of partitions is reported only when it is complete.
    if progress.is_complete:
        _add_repair(view, report, missed)
    if report.sent_bytes and not progress.counts_all_keys:
        report.lower_bounds.append("sent_bytes")
    return report


def _add_repair(view: View, report: CatchUpReport, missed: Sequence[Operation]) -> None:
    """Add the bytes sent, the mechanism and the limit, as far as the nodes report them."""
    repairs = _repair_events(view, report)
    sent = _bytes_by_log(view, report, missed)
    for mechanism, events in repairs.items():
        field = "bytes_received" if mechanism == MERKLE else "bytes"
        sent[mechanism] = sum(event.number(field) for event in events)
    if any(sent.values()):
        report.bytes_by_mechanism, report.sent_bytes = sent, sum(sent.values())
        report.mechanism = max(sent, key=sent.__getitem__)
        report.limited_by = _find_limit(view, report, repairs.get(report.mechanism, []))


def _size(writes: Iterable[Operation]) -> int:
    return sum(len(write.key.encode()) + len((write.value or "").encode()) for write in writes)


def _node_events(view: View, report: CatchUpReport, name: str) -> list[NodeEvent]:
    """Return the events since the start of the catch-up that report data for its node."""
    return [
        event
        for event in view.events_named(name)
        if event.fields.get("target", event.node) == report.node
        and event.time_ns >= report.start_ns
    ]


def _bytes_by_log(view: View, report: CatchUpReport, missed: Sequence[Operation]) -> dict[str, int]:
    """Return the bytes of log entries and snapshots, or 0 if they are indistinguishable."""
    counters = view.history.counters.get(report.node, {})
    events = _node_events(view, report, "snapshot_installed")
    snapshots = [event for event in events if event.time_ns <= report.end_ns]
    # The event does not name the range of a sharded cluster.
    if "snapshots_installed" not in counters or (snapshots and counters.get("ranges", 1) > 1):
        return {LOG: 0, SNAPSHOT: 0}
    covered_index = max((event.number("index") for event in snapshots), default=0)
    entries = [write for write in missed if (write.log_index or 0) > covered_index]
    return {LOG: _size(entries), SNAPSHOT: sum(event.number("bytes") for event in snapshots)}


def _repair_events(view: View, report: CatchUpReport) -> dict[str, list[NodeEvent]]:
    """Return the deliveries of hints, anti-entropy and moved partitions.

    Hints and partitions count in full, because peers go on sending copies that the node has.
    """
    # Without an earlier hint, all that are delivered are for new writes.
    had_hints = any(
        hint.fields.get("target") == report.node and hint.time_ns <= report.start_ns
        for hint in view.events_named("hint_stored")
    )
    syncs = _node_events(view, report, "replica_synced")
    return {
        HINTS: _node_events(view, report, "hints_delivered") if had_hints else [],
        MERKLE: [sync for sync in syncs if sync.time_ns <= report.end_ns],
        STREAMING: _node_events(view, report, "partitions_moved"),
    }


def _find_limit(view: View, report: CatchUpReport, deliveries: Sequence[NodeEvent]) -> str:
    """Return the limit or the timer that accounts for the largest part of the duration, or "".

    The lowest rate limit accounts for the time that the bytes sent take at that rate. A timer
    accounts for the longest pause between ``deliveries``, if it is long enough to cause it.
    """
    settings = view.history.settings
    parts_ns = {"": report.duration_ns * LIMIT_FRACTION_MIN}
    rate_setting = _RATE_SETTINGS.get(report.mechanism, "")
    # The setting wins a tie, because a node with several senders has several links.
    rates = {rate_setting: settings.get(rate_setting, 0), BANDWIDTH: report.link_bytes_per_s}
    if lowest := min(filter(rates.get, rates), key=rates.__getitem__, default=""):
        parts_ns[lowest] = (report.sent_bytes or 0) * SECOND_NS / rates[lowest]
    times_ns = [report.start_ns, *(min(event.time_ns, report.end_ns) for event in deliveries)]
    pause_ns = max((end - start for start, end in pairwise(times_ns)), default=0)
    timer = _TIMER_SETTINGS.get(report.mechanism, "")
    # Anti-entropy takes the peers in turn.
    if 0 < pause_ns <= len(view.history.nodes) * settings.get(f"{timer}_ns", 0):
        parts_ns[timer] = pause_ns
    return max(parts_ns, key=parts_ns.__getitem__)
