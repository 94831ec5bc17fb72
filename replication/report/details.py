"""Detailed tables and text for each side: conflicts, convergence and failovers.

Values that are already reported as metrics are not repeated here.
"""

from collections.abc import Iterable, Sequence
from functools import partial
from itertools import compress
from operator import attrgetter
from typing import Any

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import NO_OUTAGE
from replication.analysis.records.data import ConcurrentPair, Conflict
from replication.analysis.records.service import Failover, FailoverPrediction
from replication.report import formats, space_time
from replication.report.model import Chapter, Table

DIFFERING_KEYS_MAX = 50
VERSIONS_MAX = 10
ROWS_MAX = 100
NAMES_MAX = 100
_SPANS = ("duration_ns", "outage_ns", "age_ns", "after_fault_ns")  # other _ns are timestamps


def _table(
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
        [_shown(field, attrgetter(field)(record), origin_ns) for field in fields]
        for record in records[:ROWS_MAX]
    ]
    if rows:
        left_out = formats.shown_of(len(rows), len(records) if total is None else total)
        non_empty = [
            any(cell != formats.DASH for cell in column) for column in zip(*rows, strict=True)
        ]
        headings = [heading for heading, _, _ in specs]
        lines = [list(compress(line, non_empty)) for line in (headings, *rows)]
        yield Table(title, lines[0], lines[1:], " ".join(filter(None, [note, left_out])))


def _shown(field: str, value: Any, origin_ns: int) -> str:
    """Format a value according to its type and the unit in its field name."""
    name = field.rpartition(".")[2]
    match value:
        case None | "" | []:
            return formats.DASH
        case bool():
            return "yes" if value else "no"
        case list():
            return _names(value)
        case 0 if name.endswith("outage_ns"):
            return NO_OUTAGE
        case int() | float() if name.endswith(_SPANS):
            return formats.duration_ns(value)
        case int() if name.endswith("_ns"):
            return formats.moment(value, origin_ns)
        case int() | float() if name.endswith("_ms"):
            return formats.duration_ns(value * 1_000_000)
        case int() if name.startswith("bytes"):
            return formats.byte_count(value)
        case int():
            return formats.count(value)
    return str(value)


def _names(names: Sequence[str], most: int = NAMES_MAX) -> str:
    shown = ", ".join(names[:most])
    rest = len(names) - most
    return f"{shown} and {formats.count(rest)} more" if rest > 0 else shown


def conflicts(run: RunFindings) -> list[Chapter]:
    """Return the conflict report of every side."""
    return [
        Chapter(name, list(_conflict_sentences(side)), list(_conflict_tables(side)))
        for name, side in run.sides.items()
    ]


def _conflict_sentences(side: SideFindings) -> Iterable[str]:
    report = side.conflicts
    if not any(side.operations.values()):
        yield "No operation was measured."
    elif not report.pair_count and not report.sibling_sets and not report.vanished_count:
        yield "No concurrent versions were seen."
    losses = {
        "lost writes": report.lost_count or 0,
        "lost updates": report.lost_update_count or 0,
        "discarded by last-write-wins": report.lww_discarded_count or 0,
    }
    for label, counts in (
        ("Data loss by kind", losses),
        ("Acknowledged writes replaced unseen", report.vanished_by_cause),
        ("How the sibling sets ended", report.ended),
        ("Who resolved them by a write", report.resolvers),
        ("What replicas did for each other", report.repairs),
    ):
        parts = [_counted(name, count) for name, count in counts.items() if count]
        if parts:
            yield f"{label}: {', '.join(parts)}."


def _counted(name: str, count: int) -> str:
    label = name.replace("_", " ")
    return f"{label} {formats.byte_count(count) if 'bytes' in label else formats.count(count)}"


def _conflict_tables(side: SideFindings) -> Iterable[Table]:
    report, origin_ns = side.conflicts, side.load_start_ns
    table = partial(_table, origin_ns)
    yield from table(
        "Hints that waited for a node",
        side.handoffs,
        "node; back = start_ns; hints; size = bytes; from nodes = senders; took = duration_ns; "
        "p90 meanwhile = during.p90_ms; p99 meanwhile = during.p99_ms; p90 before = before.p90_ms; "
        "p99 before = before.p99_ms; refused = refused_count",
        "Before: of all operations before any fault.",
    )
    if side.gossip is not None:
        yield from table(
            "News that went round by gossip: a node that was suspected lives",
            side.gossip.spreads,
            "node; incarnation; said = begun_ns; the last one knew = ended_ns; who = last; rounds; "
            "known to = heard; of others = of",
            f"A round takes {formats.setting_duration(side.gossip.round_ns)}; log2 of the nodes is "
            f"{formats.number(side.gossip.log2_nodes)}.",
            side.gossip.count,
        )
    yield from table(
        "The keys that suffered most",
        report.worst_keys,
        "key; replaced unseen = vanished; deletes undone = undone; differs at the end = differs;"
        "appeared; stale reads = stale_reads; most siblings = sibling_count_max;"
        "sibling sets = sibling_sets; pairs",
    )
    yield from table(
        "Acknowledged writes that were replaced by one that had not seen them",
        report.vanished,
        "write = write_id; key; value; acknowledged = acknowledged_ns; by = acknowledged_by;"
        "in its place = winner; cause; why",
        total=report.vanished_count,
    )
    yield from table(
        "Writes that took effect without an acknowledgement",
        report.appeared,
        "write = write_id; key; the client was told = outcome; error; at = told_ns;"
        "first read = seen_ns",
        "Without a first read only a replica held it.",
        report.failed_visible + report.unknown_visible,
    )
    yield from table(
        "The stalest reads",
        side.staleness.worst,
        "client; operation; key; by = node; begun = at_ns; age = age_ns; returned",
        total=side.staleness.stale,
    )
    if report.space_time is not None:
        yield space_time.story(report.space_time, origin_ns)
    if report.conflicts:
        yield Table(
            "Concurrent versions and how they ended",
            ["key", "seen", "dot", "writer", "value", "via", "ended"],
            [row for conflict in report.conflicts for row in _conflict_rows(conflict, origin_ns)],
            formats.shown_of(len(report.conflicts), report.sibling_sets),
        )
    if report.pairs:
        yield Table(
            "Pairs of concurrent writes",
            ["key", "writer", "via", "when", "had read", "apart", "became"],
            [row for pair in report.pairs for row in _pair_rows(pair, origin_ns)],
            formats.shown_of(len(report.pairs), report.pair_count),
        )


def _pair_rows(pair: ConcurrentPair, origin_ns: int) -> Iterable[list[str]]:
    """Yield a row for each write; only the first row has the columns common to both."""
    apart = "overlap" if pair.apart_ns is None else formats.duration_ns(pair.apart_ns)
    shared = (pair.key, apart, pair.became)
    for write in (pair.first, pair.second):
        yield [
            shared[0],
            _writer(write.write_id, write.outcome),
            _text(write.node),
            f"{formats.moment(write.begun_ns, origin_ns)} to "
            f"{formats.moment(write.ended_ns, origin_ns)}",
            _names(write.context) or "nothing",
            *shared[1:],
        ]
        shared = ("", "", "")


def _conflict_rows(conflict: Conflict, origin_ns: int) -> Iterable[list[str]]:
    """Yield a row for each version; only the first row has the columns common to all."""
    seen = formats.moment(conflict.at_ns, origin_ns)
    if conflict.node:
        seen += f" on {conflict.node}"
    ended = conflict.ended
    if conflict.ended_at_ns is not None:
        ended += f" at {formats.moment(conflict.ended_at_ns, origin_ns)}"
    shared = (conflict.key, seen, ended)
    for version in conflict.versions[:VERSIONS_MAX] or [{}]:
        yield [
            *shared[:2],
            _text(version.get("dot")),
            _writer(version.get("write_id") or version.get("client"), version.get("outcome")),
            "tombstone" if version.get("tombstone") else _text(version.get("value")),
            _text(version.get("node")),
            shared[2],
        ]
        shared = ("", "", "")
    hidden = len(conflict.versions) - VERSIONS_MAX
    if hidden > 0:
        yield ["", "", f"and {formats.plural(hidden, 'more version')}", "", "", "", ""]


def _text(value: object) -> str:
    return formats.DASH if value is None else str(value)


def _writer(name: str | None, outcome: str | None) -> str:
    """Return the writer's name, with the outcome if the write was not acknowledged."""
    suffix = "" if outcome in (None, "ok") else f" ({outcome})"
    return _text(name) + suffix


def convergence(run: RunFindings) -> list[Chapter]:
    """Return how each side's replicas converged after the faults were healed."""
    return [Chapter(name, list(_convergence(side))) for name, side in run.sides.items()]


def _convergence(side: SideFindings) -> Iterable[str]:
    report = side.convergence
    if not report.keys:
        yield "The replicas were not compared."
        return
    healed = formats.moment(report.heal_ns, side.load_start_ns)
    if report.converged_ns is None:
        yield f"Healed at {healed}; the replicas were not equal while the run watched."
    else:
        after = formats.duration_ns(report.after_heal_ns)
        yield f"Healed at {healed}; all replicas were equal {after} later."
    keys = f"{formats.plural(report.keys, 'key')} compared"
    if report.differing_at_heal is not None:
        keys += f", {formats.count(report.differing_at_heal)} differed when healed"
    yield f"{keys}, {formats.count(len(report.differing_at_end))} differ at the end."
    if report.watched and report.watched[0][0] >= report.heal_ns:
        yield (
            "Compared from healing on: asking real nodes for all they hold would disturb the load."
        )
    if report.differing_at_end:
        yield f"Keys that differ: {_names(report.differing_at_end, DIFFERING_KEYS_MAX)}."


def failovers(run: RunFindings) -> list[Chapter]:
    """Return the failover report of every side."""
    none = ["No fault of this run has a failover ledger."]
    return [
        Chapter(name, [] if side.failovers else none, list(_failover_tables(side)))
        for name, side in run.sides.items()
    ]


def _failover_tables(side: SideFindings) -> Iterable[Table]:
    table = partial(_table, side.load_start_ns)
    for failover in side.failovers:
        yield from table(
            f"Fault {failover.fault}: {failover.words}",
            failover.steps,
            "step = name; at = at_ns; after the fault = after_fault_ns; how it is known = detail",
            " ".join(_failover_sentences(failover)),
        )
        yield from table(
            f"Fault {failover.fault}: the operations of the clients on each side",
            failover.by_side,
            "side = name; ok; failed; unknown; redirected",
        )
    yield from table(
        "What each fault cost",
        side.failovers,
        "fault; write outage = write_outage_ns; read outage = read_outage_ns; failed; unknown; "
        "redirected; elections; terms; split votes = split_votes; pre-votes = pre_votes; "
        "log entries dropped = truncated_entries; of them acknowledged = truncated_acknowledged; "
        "which = dropped_acknowledged; old leader = old_leader; "
        "a follower again = old_leader_returned_ns",
    )
    yield from table(
        "Leases: who might answer reads by its clock alone",
        side.leases,
        "node; term; from = start_ns; to, as it noticed = end_ns; why it ended = why",
    )
    yield from table(
        "Standbys: who lagged, and how many a write waited for",
        side.standbys,
        "at = at_ns; primary = node; says that it = words",
    )
    yield from table(
        "Followers that were too far behind for the log, and got a snapshot",
        side.snapshots,
        "node; from = sender; index; begun = start_ns; took = duration_ns; size = bytes; "
        "sent = bytes_sent; operations meanwhile = during.count; p99 meanwhile = during.p99_ms; "
        "p99 before any fault = before.p99_ms",
        "Sent: what went out for it, repetitions included, as the sender told.",
    )
    yield from table(
        "Split brain: two leaders acknowledged writes in the same interval",
        side.split_brains,
        "from = start_ns; to = end_ns; old leader = old; its term = old_term; writes = old_writes; "
        "new leader = new; its term = new_term; writes = new_writes; lost = lost_count; "
        "which = lost",
        "The old leader's writes count from the new one's first acknowledgement on, and only those "
        "that were begun after it: no answer that was merely late is among them.",
    )


def _failover_sentences(failover: Failover) -> Iterable[str]:
    if failover.left_the_leader_alone:
        yield "The fault did not touch a leader: no failover was due."
    if failover.took_the_majority:
        yield "With this fault no majority was left: nobody could lead until some were back."
    if failover.handed_over:
        yield "The leader handed over before it went: nobody had to miss it."
    expected = failover.prediction
    if expected is not None:
        mean, low, high = (
            formats.duration_ns(delay_ns)
            for delay_ns in (
                expected.detected_ns,
                expected.detected_low_ns,
                expected.detected_high_ns,
            )
        )
        elected_ns = expected.elected_ns
        elected = "" if elected_ns is None else f"; elected after {formats.duration_ns(elected_ns)}"
        yield (
            f"Predicted from the timeouts: detected after {mean} on average, in nine of ten cases "
            f"between {low} and {high}{elected}."
        )
        yield from _formula(expected)


def _formula(expected: FailoverPrediction) -> Iterable[str]:
    if expected.resigned_ns:
        yield (
            f"The leader gives up {formats.setting_duration(expected.resigned_ns)} after it last "
            "heard from a majority, and is missed from then on."
        )
    spread_ns = expected.timeout_max_ns - expected.timeout_min_ns
    first = formats.duration_ns(expected.timeout_min_ns + spread_ns / (expected.followers + 1))
    low = formats.setting_duration(expected.timeout_min_ns)
    between = f"waits between {low} and {formats.setting_duration(expected.timeout_max_ns)}"
    nodes = formats.plural(expected.followers, "node")
    if not spread_ns:
        waits = f"Each of {nodes} gives up {low}"
    elif expected.followers > 1:
        waits = f"Each of {nodes} {between}, so the first of them gives up {first}"
    else:
        waits = f"The node whose turn is first {between}, and gives up {first}"
    yield f"{waits} after it last heard of the leader, on average."
    every = f"a heartbeat every {formats.setting_duration(expected.heartbeat_ns)}"
    if expected.write_gap_ns is not None:
        every += f" and a write every {formats.duration_ns(expected.write_gap_ns)}"
    heard = formats.duration_ns(expected.heard_ns)
    yield f"With {every}, that was {heard} before, on average."
    if expected.round_ns is not None:
        yield (
            f"Then {formats.plural(expected.rounds, 'round')} of votes, each taken as the median "
            f"write before the fault ({formats.duration_ns(expected.round_ns)})."
        )
