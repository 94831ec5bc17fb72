"""The impact table, with which every result opens: what clients saw, and what became of the data.

The scenario and its workload decide which rows it has, and the results never do. One run, several
seeds, variants and stored runs all have the same rows.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace

from replication.analysis.findings import SideFindings
from replication.analysis.headline.comparison import NOT_MEASURED
from replication.analysis.headline.impact import (
    AT_LEAST_SIGN,
    NONE_SERVED,
    Kind,
    count_requests,
    describe_affected,
    describe_served,
    has_refusing_phase,
    request_impact,
    request_kinds,
)
from replication.analysis.metrics.anomalies import catalogued
from replication.analysis.metrics.lookup import (
    AT_LEAST,
    UP_TO,
    combine_seeds,
    format_metric,
    have_mixed_disks,
    is_lower_bound,
    metric_value,
    runs_of,
    values_per_seed,
    with_companions,
)
from replication.analysis.worst_run import WORST_RUN_NOTE
from replication.checker.findings import Verdict
from replication.checker.linearizability import keys as linearizability
from replication.plan.metrics import Metric, find_metric, metric_label, metric_unit
from replication.plan.quantity import BelowRange, LowerBound
from replication.report.documents.model import Span, Table
from replication.report.documents.tables import UNKNOWN_OUTAGE, UNKNOWN_OUTAGE_REASON
from replication.report.labels import table_rows
from replication.report.labels.table_rows import SIMULATED_DISK, Columns, Row
from replication.wording.amounts import DASH, format_exact_duration, format_number
from replication.wording.phrases import join_names, lower_first, upper_first

OUTAGE_LABELS = {
    "write-outage": "Longest total write outage",
    "read-outage": "Longest total read outage",
}
# Every kind of wrong data. A workload that cannot show one has no value for it, and so no row.
WRONG_DATA = {
    "lost-writes": "Lost writes",
    "deletes-undone": "Undone deletes",
    "unexplained-losses": "Missing, cause unknown",
    "lost-updates": "Lost updates",
    "lost-elements": "Missing items",
    "resurrected-elements": "Removed items that came back",
    "wrong-elements": "Other anomalies of items",
    "lost-increments": "Missing increments",
    "duplicated-increments": "Increments applied twice",
    "miscounts": "Counter reads too low or high",
    "money-left": "Final total of all accounts",
    "wrong-sums": "Reads with a wrong total",
    "half-orders": "Incomplete or mixed orders",
    "nobody-on-call": "Reads with no doctor on call",
    "disagreements": "Contradictory orders of posts",
    "stale-reads": "Stale reads",
}
# These need the final values, which a run may lack. The other metric shows that they apply.
_APPLIES_WITH = {
    "lost-writes": "miscounts",
    "lost-increments": "miscounts",
    "duplicated-increments": "miscounts",
    "money-left": "money-at-start",
}
# Without a value, these cannot occur on a side. The others were not measured there.
_OF_SOME_SIDES = ("deletes-undone", "unexplained-losses", "lost-updates", "stale-reads")
_REQUEST_COUNTS = ("unserved-writes", "unserved-reads", "slow-writes", "slow-reads")


def impact_table(columns: Columns, named: Sequence[str]) -> Table:
    """Return the table, with a column for each system. ``named`` are the scenario's metrics."""
    table = table_rows.metrics_table(columns, impact_rows(columns, named))
    return replace(table, note=" ".join(_notes(columns, named)))


def impact_rows(columns: Columns, named: Sequence[str]) -> list[Row]:
    """Return the rows of the ``named`` metrics, and then the standard ones."""
    sides = combined_sides(columns)
    named = with_companions(named, sides)
    result: list[Row] = []
    if len(table_rows.sides_of(columns)) > 2:
        result += table_rows.unreliable_timing_rows(columns)
    # A metric has one row. The standard cells of these say more than their counts.
    cells = {row.name: row.cells for row in request_rows(sides) if row.name in _REQUEST_COUNTS}
    for row in named_rows(columns, named):
        result.append(replace(row, cells=cells.get(row.name, row.cells)))
    if any(side.closed_loop and side.slices is None for side in sides):
        for name in ("throughput", "update-throughput"):
            if name not in named and _is_measured(name, sides):
                result += table_rows.metric_rows(columns, name)
    result += request_rows(sides, omitted=named)
    outages = [f"{kind.removesuffix('s')}-outage" for kind in request_kinds(sides)[:1]]
    for name in (*outages, *WRONG_DATA):
        applies = any(_is_measured(each, sides) for each in (name, _APPLIES_WITH.get(name, name)))
        if name not in named and (name in outages or applies):
            row = _standard_row(name, columns)
            result.append(row if "lost-writes" in named else as_part_of_lost_writes(row))
    if "stale-age-max" in named:
        return result
    return [_with_greatest_age(row, sides) if row.name == "stale-reads" else row for row in result]


def _with_greatest_age(row: Row, sides: Sequence[SideFindings]) -> Row:
    """Add to each count of stale reads the age of the oldest one in any of the seeds."""
    cells = []
    for cell, side in zip(row.cells, sides, strict=True):
        ages_ms = values_per_seed(side, "stale-age-max")
        if ages_ms and metric_value(side, "stale-reads"):
            cell = [*cell, Span(f" (max age {format_metric('stale-age-max', max(ages_ms))})")]
        cells.append(cell)
    return replace(row, cells=cells)


def named_rows(columns: Columns, named: Sequence[str]) -> list[Row]:
    """Return the rows of these metrics, each given by its name or by any path."""
    result: list[Row] = []
    for name in named:
        metric = find_metric(name)
        if name in OUTAGE_LABELS or name in WRONG_DATA:
            result.append(_standard_row(name, columns))
        elif metric is not None and metric.name == name:
            result += map(_abbreviate_bounds, table_rows.metric_rows(columns, name))
        else:
            metric = Metric(name, metric_label(name), name, unit=metric_unit(name))
            result.append(table_rows.metric_row(metric, columns))
    return [replace(row, is_named=True) for row in result]


def row_label(name: str, slow_request_ns: int) -> str:
    """Return the label that the row of a named metric has."""
    label = upper_first(metric_label(name, [slow_request_ns]))
    return OUTAGE_LABELS.get(name) or WRONG_DATA.get(name) or label


def _abbreviate_bounds(row: Row) -> Row:
    """Return a row of latencies with a sign for "at least", as the standard rows have it."""
    metric = find_metric(row.name)
    if metric is None or not metric.is_latency:
        return row
    cells = []
    for cell in row.cells:
        texts = (span.text.replace(f"{AT_LEAST} ", AT_LEAST_SIGN) for span in cell)
        cells.append([replace(span, text=text) for span, text in zip(cell, texts, strict=True)])
    return replace(row, cells=cells)


def combined_sides(columns: Columns) -> list[SideFindings]:
    """Return the findings of each column, over all its seeds."""
    return [combine_seeds([run.side for run in column.runs]) for column in columns]


def _is_measured(name: str, sides: Sequence[SideFindings]) -> bool:
    return any(metric_value(side, name) is not None for side in sides)


def _standard_row(name: str, columns: Columns) -> Row:
    if name in OUTAGE_LABELS:
        row = table_rows.metric_row(catalogued(name), columns, absent=UNKNOWN_OUTAGE)
        return replace(row, label=OUTAGE_LABELS[name])
    label = WRONG_DATA[name]
    initial = {metric_value(side, "money-at-start") for side in table_rows.sides_of(columns)} - {
        None
    }
    if name == "money-left" and len(initial) == 1:
        label += f" (initially {format_number(initial.pop())})"
    absent = describe_absence(name, table_rows.sides_of(columns))
    return replace(table_rows.metric_row(catalogued(name), columns, absent), label=label)


def describe_absence(name: str, sides: Sequence[SideFindings]) -> str:
    """Return the cell of a side that has no value for this kind of wrong data."""
    is_current = all(side.impact is not None and not side.problems for side in sides)
    return "does not apply" if is_current and name in _OF_SOME_SIDES else NOT_MEASURED


def as_part_of_lost_writes(row: Row) -> Row:
    """Indent the undone deletes, which are among the lost writes in the row above."""
    if row.name != "deletes-undone":
        return row
    return replace(row, label=lower_first(row.label), is_indented=True)


def request_rows(sides: Sequence[SideFindings], omitted: Collection[str] = ()) -> Iterator[Row]:
    """Yield the failed and the slow requests and the median latency, of writes and of reads.

    A closed loop begins with the served requests. ``omitted`` has names of metrics.
    """
    thresholds_ns = {run.slow_request_ns for side in sides for run in runs_of(side)}
    slow = "slow"
    if len(thresholds_ns) == 1:
        slow = f"slower than {format_exact_duration(thresholds_ns.pop())}"
    for kind in request_kinds(sides):
        kept = [row for row in _rows_of_kind(sides, kind, slow) if row.name not in omitted]
        for first in kept[:1]:
            yield replace(first, label=f"{first.requests}: {first.label}", is_indented=False)
        yield from kept[1:]


def _rows_of_kind(sides: Sequence[SideFindings], kind: Kind, slow: str) -> Iterator[Row]:
    is_mixed = have_mixed_disks(sides)
    requests = f"{kind.capitalize()} ({_describe_counts(sides, kind)})"

    def row(label: str, name: str, text_of: Callable[[SideFindings], str]) -> Row:
        metric = find_metric(name)
        cells = []
        for side in sides:
            if not count_requests(side, kind):
                cells.append([Span(DASH)])
            elif metric and metric.is_latency and is_mixed and side.simulated_disks:
                cells.append([Span(SIMULATED_DISK)])
            else:
                cells.append([Span(text_of(side))])
        if metric is not None:
            metric = _if_exact(metric.with_thresholds(s.slow_request_ns for s in sides), sides)
        return Row(
            label,
            cells,
            metric=metric,
            name=name,
            is_indented=True,
            requests=requests,
            short_label=label,
        )

    if any(side.closed_loop for side in sides):
        yield row("served", "", lambda side: describe_served(side, kind))
    yield row("failed", f"unserved-{kind}", lambda side: describe_affected(side, kind, "failed"))
    if _is_measured(f"impact.{kind}.conflicts", sides):
        yield row("refused in a conflict", "refused-conflicts", _describe_conflicts)
    yield row(slow, f"slow-{kind}", lambda side: describe_affected(side, kind, "slow"))
    operation = kind.removesuffix("s")
    if any(_has_fault_phases(side) for side in sides):
        label, name = "median: no fault, worst phase", f"slowest-phase-{operation}-p50"
    else:
        label, name = "median", f"{operation}-p50"
    yield row(label, name, lambda side: _describe_medians(side, kind))


def _if_exact(metric: Metric, sides: Sequence[SideFindings]) -> Metric | None:
    for side in sides:
        if metric_value(side, metric.path) is None or is_lower_bound(side, metric.path):
            return None
    return metric


def _describe_counts(sides: Sequence[SideFindings], kind: Kind) -> str:
    """Return "434", or "430 to 538" if the columns differ, as those of a closed loop do."""
    counts = [round(count_requests(side, kind)) for side in sides]
    counts = [count for count in counts if count]
    return " to ".join(dict.fromkeys([f"{min(counts):,}", f"{max(counts):,}"]))


def _describe_conflicts(side: SideFindings) -> str:
    return format_metric("refused-conflicts", metric_value(side, "impact.writes.conflicts") or 0)


def _has_fault_phases(side: SideFindings) -> bool:
    return side.impact is not None and any(phase.faults for phase in side.phases)


def _describe_medians(side: SideFindings, kind: Kind) -> str:
    """Return the median latency before the first fault, and that of the worst later phase."""
    operation = kind.removesuffix("s")
    if not _has_fault_phases(side):
        return _format_median(metric_value(side, f"{operation}-p50"))
    healthy = metric_value(side, f"phases.before_any_fault.{operation}s.latency.p50_ms")
    if has_refusing_phase(side, kind):
        return f"{_format_median(healthy)}, {NONE_SERVED}"
    slowest = metric_value(side, f"slowest-phase-{operation}-p50")
    return f"{_format_median(healthy)}, {_format_median(slowest)}"


def _format_median(milliseconds: float | None) -> str:
    """Format a latency without its remark on refused requests, which have their own rows."""
    if milliseconds is None:
        return DASH
    text = format_metric("write-p50", float(milliseconds))
    return AT_LEAST_SIGN + text if isinstance(milliseconds, LowerBound) else text


def _notes(columns: Columns, named: Sequence[str]) -> Iterator[str]:
    sides = combined_sides(columns)
    if (seeds := max(len(column.runs) for column in columns)) > 1:
        yield f"Medians of {seeds} seeds, with their ranges. {WORST_RUN_NOTE}"
    yield from _explain_lost_updates(sides)
    yield from explain_latency(sides)
    if any(phase.faults and phase.groups for side in sides for phase in side.phases):
        yield "In a partition, the worst phase is that of the worse side."
    kinds = request_kinds(sides)
    outages = []
    for side in sides:
        for kind in kinds:
            name = f"{kind.removesuffix('s')}-outage"
            if kind == kinds[0] or name in named:
                outages.append(metric_value(side, name))
    yield from explain_outages(sides, outages)


def _explain_lost_updates(sides: Sequence[SideFindings]) -> Iterator[str]:
    """Yield the cause of a linearizable system's lost updates, so that no fault is blamed."""
    titles = []
    for side in sides:
        finding = side.findings.get(linearizability.CHECK.name)
        is_linearizable = finding and finding.promised and finding.verdict is Verdict.VALID
        if is_linearizable and side.faults and metric_value(side, "lost-updates"):
            titles.append(side.title)
    if systems := join_names([*dict.fromkeys(titles)], None):
        yield (
            f"The lost updates of {systems} are races between clients, which need no fault: "
            "a single node has them too."
        )


def explain_latency(sides: Sequence[SideFindings]) -> Iterator[str]:
    """Yield a sentence if the latency of a side's writes includes a read."""
    including: list[str] = []
    others: list[str] = []
    for side in sides:
        writes = request_impact(side, "writes")
        (including if writes and writes.includes_read else others).append(side.title)
    if including and not others:
        yield "A write's latency includes the read before it."
    elif including and {*including}.isdisjoint(others):
        systems = join_names([*dict.fromkeys(including)], None)
        yield f"With {systems}, a write's latency includes the read before it."
    elif including:
        yield "Where clients read before they write, a write's latency includes that read."


def explain_outages(
    sides: Sequence[SideFindings], outages: Sequence[float | None]
) -> Iterator[str]:
    """Yield the meaning of each outage that has no proven length, or has acknowledged writes."""
    runs = (run for side in sides for run in runs_of(side))
    if any(metric_value(run, "impact.writes.rolled_back") for run in runs):
        yield "Writes that an isolated leader acknowledged and lost end no outage."
    if any(isinstance(outage, BelowRange) for outage in outages):
        yield f'"{UP_TO}": only failures for this long, which may be chance and no outage.'
    if None in outages:
        yield f'"{UNKNOWN_OUTAGE}": {UNKNOWN_OUTAGE_REASON}.'
