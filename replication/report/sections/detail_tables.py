"""Builds the report's detailed tables and text on conflicts, convergence and failovers.

Values that are already reported as metrics are not repeated here.
"""

from collections.abc import Iterable, Sequence
from functools import partial
from itertools import compress
from operator import attrgetter
from typing import Any

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.losses import describe_losses
from replication.analysis.metrics.lookup import AT_LEAST, NO_OUTAGE, UP_TO, describe_refused
from replication.analysis.records.data import ConcurrentPair, Conflict, ConvergenceReport
from replication.analysis.records.service import Failover, FailoverPrediction, Percentiles
from replication.history import faults_end_ns
from replication.plan.quantity import with_refused_share
from replication.report.charts import space_time
from replication.report.documents import formats
from replication.report.documents.model import Block, Paragraph, Table
from replication.report.labels.failover_steps import describe_failover
from replication.report.labels.fault_labels import fault_label
from replication.wording.amounts import (
    DASH,
    format_bytes,
    format_count,
    format_duration_ns,
    format_exact_duration,
    format_number,
)
from replication.wording.phrases import join_names, pluralize

DIFFERING_KEYS_MAX = 50
VERSIONS_MAX = 10
ROWS_MAX = 100
NAMES_MAX = 100
# Other fields that end in _ns are timestamps.
_DURATION_FIELDS = ("duration_ns", "outage_ns", "age_ns", "after_fault_ns")
# Labels of the repair counters whose stored names are not self-explanatory.
_COUNTER_LABELS = {
    "stand_ins_asked": "requests to fallback nodes",
    "taken_for_dead": "suspicions",
    "versions_healed": "versions restored by read repair",
    "hedges_won": "hedged reads that answered first",
    "read_repairs_shed": "read repairs dropped under load",
    "stale_rings_refused": "requests refused for an outdated ring",
}


def _record_table(
    origin_ns: int,
    title: str,
    records: Sequence[Any],
    columns: str,
    note: str = "",
    total: int | None = None,
) -> Iterable[Table]:
    """Yield a table of ``records`` without its empty columns; nothing if there are no records.

    ``columns`` is a semicolon-separated list of "heading = field" or "field". ``total`` is the full
    number of records, for lists that the findings store truncated.
    """
    specs = [spec.strip().partition(" = ") for spec in columns.split(";")]
    fields = [field or heading for heading, _, field in specs]
    rows = [
        [_format_cell(record, field, origin_ns) for field in fields]
        for record in records[:ROWS_MAX]
    ]
    if rows:
        left_out = formats.truncation_note(len(rows), len(records) if total is None else total)
        non_empty = [any(cell != DASH for cell in column) for column in zip(*rows, strict=True)]
        headings = [heading for heading, _, _ in specs]
        lines = [list(compress(line, non_empty)) for line in (headings, *rows)]
        yield Table(lines[0], lines[1:], title, f"{note} {left_out}".strip(), "records")


def _format_cell(record: Any, field: str, origin_ns: int) -> str:
    path, _, name = field.rpartition(".")
    owner = attrgetter(path)(record) if path else record
    value = None if name in getattr(owner, "unmeasured", ()) else getattr(owner, name)
    if value == 0 and name in getattr(owner, "upper_bounds", ()):
        return f"{UP_TO} {format_duration_ns(owner.upper_bounds[name])}"
    text = _format_field(field, value, origin_ns)
    if isinstance(owner, Percentiles) and name.endswith("_ms") and value is not None:
        text += describe_refused(with_refused_share(value, owner.refused_share or 0))
    return f"{AT_LEAST} {text}" if name in getattr(owner, "lower_bounds", ()) else text


def _format_field(field: str, value: Any, origin_ns: int) -> str:
    """Format a value according to its type and the unit in its field name."""
    name = field.rpartition(".")[2]
    match value:
        case None | "" | []:
            return DASH
        case bool():
            return "yes" if value else "no"
        case list():
            return join_names(value, NAMES_MAX)
        case 0 if name.endswith("outage_ns"):
            return NO_OUTAGE
        case int() | float() if name.endswith(_DURATION_FIELDS):
            return format_duration_ns(value)
        case int() if name.endswith("_ns"):
            return formats.format_time(value, origin_ns)
        case int() | float() if name.endswith("_ms"):
            return format_duration_ns(value * 1_000_000)
        case int() if name.startswith("bytes"):
            return format_bytes(value)
        case int():
            return format_count(value)
    return str(value)


def conflict_blocks(side: SideFindings) -> list[Block]:
    """Return a system's write conflicts and lost data."""
    return [*map(Paragraph, _conflict_sentences(side)), *_conflict_tables(side)]


def _conflict_sentences(side: SideFindings) -> Iterable[str]:
    report = side.conflicts
    if not any(side.operations.values()):
        yield "No operation was measured."
    elif not report.pair_count and not report.sibling_sets and not report.vanished_count:
        yield "No concurrent versions were seen."
    if report.lost_count or report.lost_update_count:
        yield f"Data loss: {describe_losses(side)}."
    if report.lww_discarded_count:
        yield (
            f"Last-write-wins discarded {pluralize(report.lww_discarded_count, 'write')}. "
            "That loses data only if the write was a read-modify-write, or the winner was older."
        )
    siblings = {
        "concurrent writes": report.concurrent_siblings or 0,
        "blind writes": report.blind_siblings or 0,
    }
    for label, counts in (
        ("Data loss by cause", report.losses_by_cause),
        ("Writes overwritten unread, by cause", report.vanished_by_cause),
        ("Siblings by cause", siblings),
        ("Sibling sets by outcome", report.ended),
        ("Repair and coordination counters", report.repairs),
    ):
        parts = [_format_counter(name, count) for name, count in counts.items() if count]
        if parts:
            yield f"{label}: {', '.join(parts)}."


def _format_counter(name: str, count: int) -> str:
    label = _COUNTER_LABELS.get(name) or name.replace("_", " ")
    return f"{label} ({format_bytes(count) if 'bytes' in name else format_count(count)})"


def _conflict_tables(side: SideFindings) -> Iterable[Table]:
    report, origin_ns = side.conflicts, side.load_start_ns
    table = partial(_record_table, origin_ns)
    yield from table(
        "Hinted handoff",
        side.handoffs,
        "node; returned at = start_ns; hints; size = bytes; senders; duration = duration_ns; "
        "p90 during = during.p90_ms; p99 during = during.p99_ms; p90 before = before.p90_ms; "
        "p99 before = before.p99_ms; refused = refused_count",
        "Percentiles are client latencies during the handoff and before the first fault.",
    )
    if side.gossip is not None:
        yield from table(
            "Gossip updates: suspected nodes announcing that they are alive",
            side.gossip.spreads,
            "node; incarnation; announced = begun_ns; reached all = ended_ns; last node = last; "
            "rounds; nodes reached = heard; other live nodes = of",
            f"A round takes {format_exact_duration(side.gossip.round_ns)}; log2 of the "
            f"node count is {format_number(side.gossip.log2_nodes)}.",
            side.gossip.count,
        )
    yield from table(
        "Keys with the most conflicts",
        report.worst_keys,
        "key; overwritten unread = vanished; deletes undone = undone; differs at the end = differs;"
        "unacknowledged writes applied = appeared; stale reads = stale_reads; "
        "most siblings = sibling_count_max; sibling sets = sibling_sets; pairs",
    )
    yield from table(
        "Acknowledged writes overwritten by a write that had not read them",
        report.vanished,
        "write = write_id; key; value; acknowledged = acknowledged_ns; by = acknowledged_by;"
        "replaced by = winner; cause; explanation = why",
        total=report.vanished_count,
    )
    yield from table(
        "Writes that took effect without an acknowledgement",
        report.appeared,
        "write = write_id; key; client outcome = outcome; error; at = told_ns;first read = seen_ns",
        "A write without a first read was stored on a replica but never read.",
        report.failed_visible + report.unknown_visible,
    )
    yield from table(
        "The stalest reads",
        side.staleness.worst,
        "client; operation; key; served by = node; started = at_ns; age = age_ns; returned",
        total=side.staleness.stale or 0,
    )
    if report.space_time is not None:
        yield space_time.timeline_table(report.space_time, origin_ns)
    if report.conflicts:
        yield Table(
            ["key", "observed", "dot", "writer", "value", "coordinator", "outcome"],
            [row for conflict in report.conflicts for row in _conflict_rows(conflict, origin_ns)],
            "Concurrent versions and their resolution",
            formats.truncation_note(len(report.conflicts), report.sibling_sets),
            "records",
        )
    if report.pairs:
        yield Table(
            ["key", "writer", "coordinator", "time", "had read", "gap", "outcome"],
            [row for pair in report.pairs for row in _pair_rows(pair, origin_ns)],
            "Pairs of concurrent writes",
            formats.truncation_note(len(report.pairs), report.pair_count),
            "records",
        )


def _pair_rows(pair: ConcurrentPair, origin_ns: int) -> Iterable[list[str]]:
    """Yield a row for each write; only the first has the key, the gap and the resolution."""
    apart = "overlap" if pair.apart_ns is None else format_duration_ns(pair.apart_ns)
    shared = (pair.key, apart, pair.became)
    for write in (pair.first, pair.second):
        yield [
            shared[0],
            _writer_label(write.write_id, write.outcome),
            _text_or_dash(write.node),
            f"{formats.format_time(write.begun_ns, origin_ns)} to "
            f"{formats.format_time(write.ended_ns, origin_ns)}",
            join_names(write.context, NAMES_MAX) or "nothing",
            *shared[1:],
        ]
        shared = ("", "", "")


def _conflict_rows(conflict: Conflict, origin_ns: int) -> Iterable[list[str]]:
    """Yield a row for each version; only the first has the key, the time and the resolution."""
    seen = formats.format_time(conflict.at_ns, origin_ns)
    if conflict.node:
        seen += f" on {conflict.node}"
    ended = conflict.ended
    if conflict.ended_at_ns is not None:
        ended += f" at {formats.format_time(conflict.ended_at_ns, origin_ns)}"
    shared = (conflict.key, seen, ended)
    for version in conflict.versions[:VERSIONS_MAX] or [{}]:
        yield [
            *shared[:2],
            _text_or_dash(version.get("dot")),
            _writer_label(version.get("write_id") or version.get("client"), version.get("outcome")),
            "tombstone" if version.get("tombstone") else _text_or_dash(version.get("value")),
            _text_or_dash(version.get("node")),
            shared[2],
        ]
        shared = ("", "", "")
    hidden = len(conflict.versions) - VERSIONS_MAX
    if hidden > 0:
        yield ["", "", f"and {pluralize(hidden, 'more version')}", "", "", "", ""]


def _text_or_dash(value: object) -> str:
    return DASH if value is None else str(value)


def _writer_label(name: str | None, outcome: str | None) -> str:
    suffix = "" if outcome in (None, "ok") else f" ({outcome})"
    return _text_or_dash(name) + suffix


def convergence_blocks(side: SideFindings) -> list[Block]:
    """Return how a system's replicas converged after the faults."""
    return [*map(Paragraph, _convergence_sentences(side))]


def _describe_catch_up(report: ConvergenceReport) -> str:
    after, at_most = map(format_duration_ns, (report.after_heal_ns, report.at_most_ns))
    if report.converged_ns is not None:
        return f"{after} later, all replicas had the writes that they lacked then"
    if report.at_most_ns is not None:
        span = f"at most {at_most}" if report.after_heal_ns is None else f"{after} to {at_most}"
        return f"the replicas took {span} to converge, and were not observed more closely"
    if report.after_heal_ns is not None:
        return f"{after} later, the replicas had not converged"
    return "the convergence time was not measured"


def _convergence_sentences(side: SideFindings) -> Iterable[str]:
    report = side.convergence
    if not report.keys:
        yield "The replicas were not compared."
        return
    if faults_end_ns(side.faults) is not None:
        healed = formats.format_time(report.heal_ns, side.load_start_ns)
        yield f"The faults ended at {healed}; {_describe_catch_up(report)}."
    keys = f"{pluralize(report.keys, 'key')} compared"
    if report.differing_at_heal is not None:
        at_least = "at least " if "differing_at_heal" in report.lower_bounds else ""
        keys += f", {at_least}{format_count(report.differing_at_heal)} differed when healed"
    yield f"{keys}, {format_count(len(report.differing_at_end))} differ at the end."
    if report.differing_at_end:
        yield f"Keys that differ: {join_names(report.differing_at_end, DIFFERING_KEYS_MAX)}."


def failover_blocks(run: RunFindings, side: SideFindings) -> Iterable[Block]:
    """Yield the steps and the impact of each of a system's failovers."""
    if not side.failovers:
        yield Paragraph("This run had no fault that could cause a failover.")
    table = partial(_record_table, side.load_start_ns)
    for failover in side.failovers:
        yield from table(
            f"Fault {failover.fault}: {fault_label(run, failover.fault)}",
            failover.steps,
            "step = label; at = at_ns; after the fault = after_fault_ns; evidence = detail",
            " ".join(_failover_sentences(side, failover)),
        )
    yield from table(
        "Impact of each fault",
        side.failovers,
        "fault; write outage = write_outage_ns; read outage = read_outage_ns; failed; unknown; "
        "redirected; elections; terms; split votes = split_votes; pre-votes = pre_votes; "
        "log entries truncated = truncated_entries; "
        "of which acknowledged = truncated_acknowledged; write ids = dropped_acknowledged; "
        "old leader = old_leader; rejoined at = old_leader_returned_ns",
    )
    yield from table(
        "Leader leases (a lease holder may serve reads locally)",
        side.leases,
        "node; term; from = start_ns; end noticed = end_ns; reason for ending = why",
    )
    yield from table(
        "Standby lag and changes to synchronous replication",
        side.standbys,
        "at = at_ns; primary = node; event = words",
    )
    yield from table(
        "Snapshots sent to lagging followers",
        side.snapshots,
        "node; from = sender; index; started = start_ns; duration = duration_ns; size = bytes; "
        "sent = bytes_sent; operations during = during.count; p99 during = during.p99_ms; "
        "p99 before any fault = before.p99_ms",
        'The column "sent" gives the bytes reported by the sender, including retransmissions.',
    )
    yield from table(
        "Split brain: two leaders acknowledged writes in the same interval",
        side.split_brains,
        "from = start_ns; to = end_ns; old leader = old; its term = old_term; writes = old_writes; "
        "new leader = new; its term = new_term; writes = new_writes; lost = lost_count; "
        "lost write ids = lost",
        "The old leader's writes count only if they began after the new leader's first "
        "acknowledgement, which excludes responses that were merely delayed.",
    )


def _failover_sentences(side: SideFindings, failover: Failover) -> Iterable[str]:
    yield describe_failover(side, failover)
    if failover.handed_over:
        yield "The leader transferred leadership first, so no election timeout had to expire."
    if (expected := failover.prediction) is not None:
        delays_ns = expected.detected_ns, expected.detected_low_ns, expected.detected_high_ns
        mean, low, high = map(format_duration_ns, delays_ns)
        elected_ns = expected.elected_ns
        elected = "" if elected_ns is None else f"; elected after {format_duration_ns(elected_ns)}"
        yield (
            f"Predicted from the timeouts: detected after {mean} on average, in 90 % of cases "
            f"between {low} and {high}{elected}."
        )
        yield from _explain_prediction(expected)


def _explain_prediction(expected: FailoverPrediction) -> Iterable[str]:
    if expected.resigned_ns:
        yield (
            f"The leader steps down {format_exact_duration(expected.resigned_ns)} after "
            "it last heard from a majority, and the followers' election timeouts start then."
        )
    spread_ns = expected.timeout_max_ns - expected.timeout_min_ns
    first = format_duration_ns(expected.timeout_min_ns + spread_ns / (expected.followers + 1))
    low = format_exact_duration(expected.timeout_min_ns)
    between = f"has a timeout between {low} and {format_exact_duration(expected.timeout_max_ns)}"
    nodes = pluralize(expected.followers, "node")
    if not spread_ns:
        waits = f"Each of {nodes} times out {low}"
    elif expected.followers > 1:
        waits = f"Each of {nodes} {between}, so the first of them times out {first}"
    else:
        waits = f"The highest-priority node {between}, and times out {first}"
    yield f"{waits} after the leader's last message, on average."
    every = f"a heartbeat every {format_exact_duration(expected.heartbeat_ns)}"
    if expected.write_gap_ns is not None:
        every += f" and a write every {format_duration_ns(expected.write_gap_ns)}"
    heard = format_duration_ns(expected.heard_ns)
    yield f"With {every}, that message came {heard} before the fault, on average."
    if expected.round_ns is not None:
        yield (
            f"The election adds {pluralize(expected.rounds, 'voting round')}, each "
            "estimated as the median write latency before the fault "
            f"({format_duration_ns(expected.round_ns)})."
        )
