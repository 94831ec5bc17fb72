"""The conflict report's first page: a headline, and a block for each way of writing."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from replication.analysis.metrics.anomalies import catalogued, shows_harm
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.guarantees import Answer, Condition, Guarantee, Reason
from replication.analysis.withheld import NOT_MODELLED
from replication.report.charts.remedies import Bar, MethodBlock, RemedyTable, remedy_chart
from replication.report.documents.figures import Absence, Amount, Fraction
from replication.report.documents.model import (
    Block,
    Cell,
    Chart,
    Heading,
    Line,
    Paragraph,
    Span,
    Style,
    Table,
    join_lines,
    plain_text,
)
from replication.report.documents.series import Series, not_modelled_notes
from replication.report.labels.wrong_data import WRONG_DATA
from replication.report.sections.conflict_report import key_history_table
from replication.report.sections.phase_rows import latency_statistic
from replication.suite.definition.schema import ChartTable
from replication.suite.report.first_page.fault_cases import skipped_series
from replication.suite.report.first_page.mechanisms import describe_mechanism, method_settings
from replication.suite.report.first_page.write_methods import (
    LOSSES,
    METRICS,
    MISSING_METRICS,
    NO_FAULT,
    PARTITION,
    Column,
    Role,
    RunRow,
    WriteMethod,
    write_methods,
)
from replication.suite.report.statements import fill_text
from replication.suite.results import Results
from replication.wording.phrases import upper_first

_KEPT = "fine"
# The colour of each column that has a part of the bar.
_FATES: dict[Column, Style] = {
    Column.OVERWRITTEN: "overwritten",
    Column.ROLLED_BACK: "lost",
    Column.MISSING: "lost",
    Column.FAILED: "failed",
    Column.GIVEN_UP: "given-up",
}
_MEANINGS = {
    _KEPT: "kept",
    "overwritten": "overwritten: acknowledged, then lost to a racing update",
    "lost": "rolled back or missing: acknowledged, then lost by the store",
    "failed": "failed: an error or a timeout",
    "given-up": "given up: every attempt was refused",
}
_ANSWER_STYLES: dict[Answer, Style] = {
    Answer.YES: "held",
    Answer.ONLY_IF: "unclear",
    Answer.NO: "failed",
}
_PLACES = {NO_FAULT: "without a fault", PARTITION: "in the partition"}
# The name and the mechanism of a way of writing already give these reasons.
_REASONS_IN_MECHANISMS = {Reason.UNCONDITIONAL_PUTS, Reason.LAST_WRITE_WINS}
_NOT_RUN = "not run"
# The columns have these, except for the last two: reads are the subject of the failover report.
_SHOWN_ELSEWHERE = (
    *METRICS.values(),
    *MISSING_METRICS,
    "deletes-undone",
    "stale-reads",
    "miscounts",
)
_NAMES = "Names that begin with c are clients, and those with n are nodes."
_NO_WRITES = "This workload only reads, so it has no conflicts and no write to lose."
_NO_UPDATES = (
    "This workload's writes are blind puts, so it has no update to lose: a single node would keep "
    "only the last put too. If your clients read a value before they write it, set "
    "read_before_write = true in [workload]."
)


def conflict_top(chart: ChartTable, results: Results, title: str, note: str) -> Iterator[Block]:
    """Yield what each system's first way of writing lost and cost, next to one remedy's costs."""
    systems = write_methods(chart, results)
    methods = [method for system in systems for method in system]
    if not methods or _only_reads(methods):
        yield Paragraph(f"{title} {note}".strip(), "small")
        yield from [Paragraph(_NO_WRITES, "conclusion")] if methods else ()
        return
    noun, statistic = _noun(methods), _statistic(methods)
    pairs = [[first, *_best_remedy(others)] for first, *others in systems]
    # Both designs get their figure from the run in which any of these gave up most updates.
    shown = [row for pair in pairs for method in pair for row in method.rows]
    worst = max(shown, key=lambda row: row.count(Column.GIVEN_UP) or 0)
    given_up_in = worst.name if worst.count(Column.GIVEN_UP) else ""
    slots = [_slots(pair, statistic, given_up_in) for pair in pairs]
    names = [*dict.fromkeys(name for own in slots for name in own)]
    rows: list[list[Cell]] = []
    for (first, *_), own in zip(systems, slots, strict=True):
        design: Cell = [first.case.system, Span(first.name, "note")]
        rows.append([design, *(own.get(name, "") for name in names)])
    yield Table([upper_first(noun), *names], rows, title, note, "headline")
    if noun == "writes" and any(method.sides for method in methods):
        yield Paragraph(_NO_UPDATES)


def _best_remedy(methods: Sequence[WriteMethod]) -> list[WriteMethod]:
    """Return at most one remedy: the first that needs only its disks, or else the first."""
    remedies = [each for each in methods if each.role is Role.REMEDY]
    on_disks = {Condition.ENOUGH_DISKS, Condition.EVERY_DISK}
    always = [
        each for each in remedies if each.guarantee and {*each.guarantee.conditions} <= on_disks
    ]
    return (always or remedies or [m for m in methods if m.role is Role.PARTIAL_REMEDY])[:1]


def _slots(pair: Sequence[WriteMethod], statistic: str, given_up_in: str) -> dict[str, Cell]:
    """Return the cells of a system's first way of writing. Its remedy's costs follow its own."""
    first = pair[0]
    slots = {f"Lost, {row.name}": _loss_slot(row, first) for row in first.rows}
    if given_up_in:
        slots[f"Given up, {given_up_in}"] = _count_slot(pair, given_up_in, Column.GIVEN_UP)
    for name in (row.name for row in first.rows if row.has_fault):
        slots[f"Failed, {name}"] = _count_slot(pair, name, Column.FAILED)
    slots["Latency"] = _cost_slot([_latency(each.rows[0], statistic) for each in pair], "strong")
    return slots | {"Remedy": _remedy_slot(*pair)}


def _loss_slot(row: RunRow, method: WriteMethod) -> Cell:
    """Return the figure and the name of each kind of loss."""
    if any(row.count(column) is None for column in LOSSES):
        return _absence(row)
    columns = [column for column in LOSSES if row.count(column)]
    if not columns:
        notes = ["as far as reads show"] * row.may_hide_losses
        notes += ["but it can happen"] * (not method.is_safe)
        zero = Span(_of_total(row, Column.OVERWRITTEN), "strong")
        return [zero, *(Span(text, "note") for text in notes)]
    figures = join_lines((Span(_of_total(row, each), _FATES[each]) for each in columns), " + ")
    return [figures, Span(" + ".join(columns), "note")]


def _remedy_slot(first: WriteMethod, remedy: WriteMethod | None = None) -> Cell:
    guarantee = first.guarantee
    if remedy:
        note = "" if remedy.role is Role.REMEDY else "it still loses data"
        return [Span(remedy.name, "strong"), Span(note, "note")]
    if guarantee is None or not first.is_safe:
        return "none found" if guarantee else Absence.UNKNOWN
    if first.given_up:
        return [Span("none tested", "strong"), Span("for given-up updates", "note")]
    condition = f"if {_condition(first, guarantee)}" if guarantee.answer is Answer.ONLY_IF else ""
    return [Span("none needed", "strong"), Span(condition, "note")]


def _cost_slot(figures: Sequence[str], style: Style) -> Cell:
    own, *of_remedy = figures
    return [Span(own, style), *(Span(f"remedy: {figure}", "note") for figure in of_remedy)]


def _count_slot(pair: Sequence[WriteMethod], run: str, column: Column) -> Cell:
    """Return a count for each way of writing. A total is repeated only if it differs."""
    own, *others = (next((row for row in each.rows if row.name == run), None) for each in pair)
    figures = [_of_total(own, column)]
    for row in others:
        is_alike = own and row and row.shown and row.count(Column.TOTAL) == own.count(Column.TOTAL)
        figures.append(_figure(row, column).text if row and is_alike else _of_total(row, column))
    return _cost_slot(figures, _FATES[column] if own and own.count(column) else "strong")


def _of_total(row: RunRow | None, column: Column) -> str:
    if row is None or row.shown is None:
        return _absence(row) if row else _NOT_RUN
    count, total = row.count(column), row.count(Column.TOTAL)
    if count is None or total is None:
        return _figure(row, column).text
    return str(Fraction(count or 0, total))


def _name_place(row: RunRow) -> str:
    return _PLACES.get(row.name) or f"{'with' if row.has_fault else 'on'} {row.name}"


def conflict_charts(chart: ChartTable, results: Results) -> list[Chart]:
    """Return the blocks, with the reasons for the figures and remedies that they lack."""
    systems = write_methods(chart, results)
    methods = [method for system in systems for method in system]
    if not methods or _only_reads(methods):
        return []
    rows = [row for method in methods for row in method.rows]
    columns = [column for column in Column if _has_occurred(column, rows)]
    statistic = _statistic(methods)
    blocks: list[MethodBlock] = []
    for system in systems:
        blocks += (_block(method, system[0], columns, statistic) for method in system)
    notes = [*_explain(methods, columns), *not_modelled_notes(_not_modelled(rows))]
    skipped = (each for each in skipped_series(chart, results) if not each.not_modelled())
    if reasons := dict.fromkeys(series.unavailable for series in skipped):
        notes.append(f"Some runs are missing: {'; '.join(reasons)}.")
    notes.append(plain_text(fill_text(chart.caption, results, with_source=False) or ""))
    table = RemedyTable(_noun(methods), [*columns, f"{statistic} latency"], blocks, _MEANINGS)
    return [remedy_chart(chart.title, table, " ".join(filter(None, notes)))]


def _has_occurred(column: Column, rows: Sequence[RunRow]) -> bool:
    """Return whether a column has more than zeros. That nothing raced is a finding too."""
    if column in (Column.TOTAL, Column.RACED):
        return any(row.count(column) is not None for row in rows)
    return any(row.count(column) or _is_withheld(row, column) for row in rows)


def _is_withheld(row: RunRow, column: Column) -> bool:
    metric = METRICS.get(column)
    return bool(row.shown and metric and row.series.not_modelled(metric))


def _not_modelled(rows: Sequence[RunRow]) -> Iterator[Series]:
    """Yield the series of which a model refuses the runs, or withholds a figure of this page."""
    for row in rows:
        if row.series.not_modelled() or any(_is_withheld(row, column) for column in Column):
            yield row.series


def _block(
    method: WriteMethod, first: WriteMethod, columns: Sequence[Column], statistic: str
) -> MethodBlock:
    bars = []
    for row in method.rows:
        figures = [_figure(row, column) for column in columns]
        figures.append(Span(_latency(row, statistic)))
        if row.shown is None:
            figures = [*[Span("")] * len(columns), Span(_absence(row), "note")]
        else:
            run = row.shown.run
            figures = [replace(each, href=run.href, tooltip=run.command) for each in figures]
        bars.append(Bar(row.name, _bar_parts(row), figures))
    about = method.role, describe_mechanism(method), method_settings(method, first)
    remarks = [*_other_anomalies(method)]
    return MethodBlock(first.case.system, method.name, *about, _safety(method), bars, remarks)


def _figure(row: RunRow, column: Column) -> Span:
    count = row.count(column)
    if _is_withheld(row, column):
        return Span(NOT_MODELLED, "note")
    if count is None:
        return Span(Absence.UNKNOWN, "note")
    return Span(_format_count(count), _FATES.get(column, "") if count else "")


def _bar_parts(row: RunRow) -> dict[str, float]:
    parts: dict[str, float] = dict.fromkeys(_FATES.values(), 0)
    for column, fate in _FATES.items():
        parts[fate] += row.count(column) or 0
    total = row.count(Column.TOTAL)
    return parts | {_KEPT: max(total - sum(parts.values()), 0)} if total else {}


def _safety(method: WriteMethod) -> Line:
    """Return the answer of the guarantees. Counts only add to it, if they seem to contradict it."""
    guarantee = method.guarantee
    if guarantee is None:
        return [Span("Not recorded by these runs." if method.sides else "Unknown without a run.")]
    answer = Span(upper_first(guarantee.answer), _ANSWER_STYLES[guarantee.answer])
    rest = f", {guarantee.detail}" if guarantee.detail else ""
    if guarantee.reasons and {*guarantee.reasons} <= _REASONS_IN_MECHANISMS:
        rest = ""
    elif guarantee.answer is Answer.ONLY_IF:
        rest = f" {_condition(method, guarantee)}"
        rest += f" ({guarantee.storage})" if guarantee.storage else ""
    if guarantee.answer is Answer.NO and not method.has_lost:
        rest += ". These runs lost none, but it can happen"
    elif guarantee.answer is not Answer.NO and method.has_lost:
        rest += ". A run lost data all the same"
    return [answer, Span(f"{rest}.")]


def _condition(method: WriteMethod, guarantee: Guarantee) -> str:
    if method.needs.synchronous or Condition.ONLY_COMPARE_AND_SET not in guarantee.conditions:
        return guarantee.condition
    # The name of the way of writing already says "compare-and-set".
    others = [each for each in guarantee.conditions if each is not Condition.ONLY_COMPARE_AND_SET]
    return " and ".join(filter(None, ["all writers use it", Guarantee(tuple(others)).condition]))


def _other_anomalies(method: WriteMethod) -> Iterator[str]:
    """Yield the wrong data that no column shows, from the run of each row that had most."""
    for row in method.rows:
        sides = [run.side for run in row.series.runs]
        for metric, label in WRONG_DATA.items():
            harmed = [side for side in sides if shows_harm(catalogued(metric), side)]
            if harmed and metric not in _SHOWN_ELSEWHERE:
                value = max(metric_value(side, metric) or 0 for side in harmed)
                yield f"{label} {_name_place(row)}: {Amount(metric, value)}."


def _explain(methods: Sequence[WriteMethod], columns: Sequence[Column]) -> Iterator[str]:
    """Yield the sentences without which a figure of the table would be misunderstood."""
    rows = [row for method in methods for row in method.rows]
    noun = _noun(methods)
    if Column.RACED in columns:
        yield f"{upper_first(noun)} raced if they changed one key concurrently."
    if Column.REPLACED in columns:
        yield "A replaced put is no loss."
    if any(row.count(Column.FAILED) or row.count(Column.GIVEN_UP) for row in rows):
        yield "Latency covers successes, and is n/a if a fault caused failures."
    if any(row.may_hide_losses for row in rows):
        yield "The nodes don't report what they store, so more may be lost than reads showed."
    if any(side.closed_loop for method in methods for side in method.sides):
        yield "A client that waits sends nothing, so compare the totals too."
    if any(len(row.series.runs) > 1 for row in rows):
        yield "Of several runs, a row shows the one that lost most, or a typical one."


def conflict_example(chart: ChartTable, results: Results) -> Iterator[Block]:
    """Yield one conflict of the run in which most updates were overwritten, or else raced."""
    found = []
    for method in (method for system in write_methods(chart, results) for method in system):
        for row in method.rows:
            if row.shown and (example := row.shown.run.side.conflicts.example):
                rank = [row.count(column) or 0 for column in (Column.OVERWRITTEN, Column.RACED)]
                found.append((rank, method, row, row.shown.run.side, example))
    if found:
        _, method, row, side, example = max(found, key=lambda each: each[0])
        title = f"One conflict: {method.case.system} with {method.name}, {_name_place(row)}"
        yield Heading(title, 3)
        yield Paragraph(f"{example.outcome} The key is {example.key}. {_NAMES}")
        yield key_history_table(example, side)


def conflict_metrics(chart: ChartTable, results: Results) -> Iterator[tuple[Series, str]]:
    """Yield the metrics whose ranges over several runs the report lists below the page."""
    for case_id in dict.fromkeys(results.suite.case_ids(chart.selectors)):
        for metric in (*METRICS.values(), *MISSING_METRICS):
            yield results.series[case_id], metric


def _only_reads(methods: Sequence[WriteMethod]) -> bool:
    totals = [row.count(Column.TOTAL) for method in methods for row in method.rows if row.shown]
    return {*totals} == {0}


def _noun(methods: Sequence[WriteMethod]) -> str:
    has_updates = any(side.updates for method in methods for side in method.sides)
    return "updates" if has_updates else "writes"


def _statistic(methods: Sequence[WriteMethod]) -> str:
    return latency_statistic([side for method in methods for side in method.sides])


def _latency(row: RunRow, statistic: str) -> str:
    if row.shown is None:
        return _absence(row)
    # The successes would be those of the luckier clients, so that a fault could seem to save time.
    if row.has_fault and row.count(Column.FAILED):
        return Absence.NOT_APPLICABLE
    if (latency_ms := row.shown.latency_ms(statistic)) is not None:
        return str(Amount("write-p50", latency_ms))
    return Absence.UNKNOWN if row.count(Column.TOTAL) is None else Absence.NOT_APPLICABLE


def _format_count(count: float) -> str:
    return str(Amount("lost-writes", count)) if count else "0"


def _absence(row: RunRow) -> str:
    """Return why a row lacks its run or, if it has one, a count of its losses."""
    return NOT_MODELLED if row.shown or row.series.not_modelled() else _NOT_RUN
