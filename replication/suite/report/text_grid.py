"""A grid as lines of text, which can be printed while its results arrive.

The widths of the columns follow from their headings and metrics, and not from the values. So a row
that is printed early is aligned with the later ones.
"""

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass, replace
from itertools import groupby, zip_longest

from rich.cells import cell_len

from replication.analysis.metrics.lookup import AT_LEAST, NO_OUTAGE, NONE_SEEN
from replication.analysis.worst_run import WorstRun
from replication.plan.metrics import Unit, find_metric, metric_unit
from replication.report.charts.grid import (
    CAUSE_WIDTH,
    Column,
    FailedRequests,
    GridCell,
    Row,
    comparable_rows,
    describe_repetitions,
    value_cells,
)
from replication.report.documents.aligned_table import INDENT, lay_out
from replication.report.documents.cells import align_center, align_left, align_right, wrap_cells
from replication.report.documents.formats import NO_BREAK_SPACE, join_units
from replication.report.documents.model import Line, Span, Style, plain_text
from replication.report.documents.tables import UNKNOWN_OUTAGE, UNKNOWN_OUTAGE_REASON, source_note
from replication.report.sections.capacity import CAPACITY
from replication.suite.definition.schema import ChartTable
from replication.suite.report.charts import (
    grid_caption,
    grid_columns,
    grid_rows,
    grid_title,
    plain_label,
    planned_rows,
    row_note,
)
from replication.suite.report.impact_tables import PENDING, impact_charts
from replication.suite.results import Results, control_id

NO_VALUE = "n/a"
_NO_VALUE_LEGEND = f"{NO_VALUE}: no result; the report says why."
_UNKNOWN_LEGEND = f"{UNKNOWN_OUTAGE}: {UNKNOWN_OUTAGE_REASON}; raise the rate."
_GAP = 2
_NARROW_VALUE, _WIDE_VALUE = len("100 %"), len(NO_OUTAGE)
_DURATION_VALUE = len("410 ms")
_COUNT_WITH_DENOMINATOR = len("100 of 1,000")
_CAPACITY_VALUE = len("at least 10,000/s")
_LABEL_WIDTH_MIN = 15


@dataclass(frozen=True, slots=True)
class TextGrid:
    """The title, headings, rows and caption of a grid."""

    lines: Sequence[Line]
    final_count: int  # of the first lines, which wait for no further result
    caption_start: int  # the number of lines before the caption
    compact: Sequence[Line]  # the headings, the groups, and the first line of each row
    heading_count: int  # of the first lines of ``compact``

    @property
    def is_complete(self) -> bool:
        return self.final_count == len(self.lines)

    def excerpt(self, height: int) -> list[Line]:
        """Return at most ``height`` lines: all rows, or those around the first that is pending."""
        if self.caption_start <= height:
            return [*self.lines[: self.caption_start]]
        headings, rows = self.compact[: self.heading_count], self.compact[self.heading_count :]
        room = max(height - len(headings), 1)
        waiting = (number for number, line in enumerate(rows) if PENDING in plain_text(line))
        start = max(min(next(waiting, 0) - room // 2, len(rows) - room), 0)
        return [*headings, *rows[start : start + room]]


def text_grid(
    chart: ChartTable, results: Results, width: int, pending: Set[str] = frozenset()
) -> TextGrid:
    """Return a grid for ``width`` columns. ``pending`` has the cases that still wait for a run."""
    if chart.is_impact:
        return _impact_text(chart, results, width, pending)
    columns, listed = grid_columns(chart, results), grid_rows(chart, results)
    rows = comparable_rows([row for _, row in listed])
    widths = _widths(chart, results, width)
    lines = _wrapped(grid_title(chart, results), width, "strong")
    compact = [*_heading_lines(columns, widths)]
    lines += compact
    heading_count = len(compact)
    is_waiting = not pending.isdisjoint(results.suite.case_ids(chart.selectors))
    final_count, is_final, group = 0, True, ""
    legend: set[str] = set()
    has_worst_runs = False
    for (written, _), row in zip(listed, rows, strict=True):
        case_ids = written.case_ids(len(columns))
        waits = [is_waiting if row.covers_column else each in pending for each in case_ids]
        values, anomalies, causes, refusals, failures = [], [], [], [], []
        for is_pending, cell in zip(waits, value_cells(columns, row, rows), strict=True):
            values.append(Span(PENDING, "note") if is_pending else _short(cell))
            anomalies.append(None if is_pending else cell.anomaly)
            causes.append(() if is_pending else cell.causes)
            refusals.append("" if is_pending else cell.refused.strip(" ()"))
            failures.append(None if is_pending else cell.failed)
            if not is_pending and cell.is_missing:
                legend.add(_UNKNOWN_LEGEND if cell.is_unknown_outage else _NO_VALUE_LEGEND)
        heading = _wrapped(row.group, width, "note") if row.group != group else []
        first, *rest = _row_lines(_indented(row), values, widths)
        rest += _cause_lines(causes, widths)
        rest += _failure_lines(failures, widths)
        if any(refusals):
            rest += _row_lines(Row("", ()), [Span(text, "note") for text in refusals], widths)
        if any(anomalies):
            rest += _frequency_lines(anomalies, widths)
            has_worst_runs |= not row.covers_column
        group = row.group
        compact += [*heading, first]
        lines += [*heading, first, *rest]
        if is_final := is_final and not any(waits):
            final_count = len(lines)
    caption_start = len(lines)
    if is_final:
        ran = [series for row in rows for series in row.series if series and series.runs]
        notes = [source_note(ran), describe_repetitions(ran)]
        if has_worst_runs:
            notes.append("Anomalies show the worst run.")
        notes += [grid_caption(chart, results), *sorted(legend)]
        lines += _wrapped(" ".join(filter(None, notes)), width, "note")
        final_count = len(lines)
    return TextGrid(lines, final_count, caption_start, compact, heading_count)


def _impact_text(chart: ChartTable, results: Results, width: int, pending: Set[str]) -> TextGrid:
    """Return the impact tables. Their widths follow from their values, so no row is final early."""
    charts = impact_charts(chart, results, grid_caption(chart, results), pending)
    lines: list[Line] = []
    layouts = []
    for each in charts:
        assert each.data is not None, "it is a table"
        blocks = lay_out(each.data, width)
        headings = blocks[0].headings
        rows = [line for block in blocks for line in block.lines][len(headings) :]
        layouts.append(([*headings, *rows], len(headings)))
        lines += [
            *([[]] if lines else []),
            *_wrapped(each.title, width, "strong"),
            *headings,
            *rows,
        ]
    caption_start, final_count = len(lines), 0
    shown = results.suite.case_ids(chart.selectors)
    shown += (control_id(row.of[0]) for row in chart.row if row.control)
    if pending.isdisjoint(shown):
        notes = [charts[-1].caption]
        lines += _wrapped(" ".join(filter(None, notes)), width, "note")
        final_count = len(lines)
    return TextGrid(lines, final_count, caption_start, *layouts[0])


def control_notes(chart: ChartTable, results: Results) -> Iterator[str]:
    """Yield a sentence for each cell whose value would mislead without that of its control run."""
    if chart.is_impact:
        return
    columns = grid_columns(chart, results)
    rows = comparable_rows([row for _, row in grid_rows(chart, results)])
    for row in rows:
        for column, cell in zip(columns, value_cells(columns, row, rows), strict=True):
            if cell.control:
                yield f"{_label(row.label, row.note)} ({column.title}): {cell.control}."


def _widths(chart: ChartTable, results: Results, width: int) -> list[int]:
    """Return the width of the labels, then that of each column with the gap before it.

    Spare room goes to the labels first, and then to headings that would be wrapped. A grid that
    is too wide gets narrower gaps.
    """
    columns, rows = grid_columns(chart, results), planned_rows(chart, results)
    widths = []
    for column in columns:
        units = {metric_unit(row.metric or column.metric) for row in rows}
        is_narrow = column.draw == "guarantee" or units <= {Unit.SHARE, Unit.COUNT}
        is_narrow &= not any(row.covers_column for row in rows)
        value = _NARROW_VALUE if is_narrow else _WIDE_VALUE
        metric = find_metric(column.metric)
        is_outage = metric is not None and metric.is_outage
        if column.draw == "requests" and units == {Unit.DURATION} and not is_outage:
            value = _DURATION_VALUE
        if any(_has_denominator(row.metric) for row in rows):
            value = _COUNT_WITH_DENOMINATOR
        if any((row.metric or column.metric) == CAPACITY for row in rows):
            value = _CAPACITY_VALUE
        if any(row.draw == "check" for row in rows):
            value = max(value, CAUSE_WIDTH)
        headings = [*column.title.split(), column.note]
        widths.append(_GAP + max([value, *map(cell_len, headings)]))
    if _LABEL_WIDTH_MIN + sum(widths) > width:
        widths = [each - 1 for each in widths]
    labels = (
        _label(plain_label(row.label, results), row_note(row, results))
        if row.label
        else _label(results.select(row.of)[0].name, row_note(row, results))
        for row in rows
    )
    indent = len(INDENT) if any(row.group and row.metric for row in rows) else 0
    label_width = max(
        min(indent + max(map(cell_len, labels), default=0), width - sum(widths)), _LABEL_WIDTH_MIN
    )
    title_widths = [cell_len(column.title) for column in columns]
    for _ in range(width - label_width - sum(widths)):
        wrapped = [i for i, title in enumerate(title_widths) if widths[i] < _GAP + title]
        if wrapped:
            widths[min(wrapped, key=lambda i: widths[i] / title_widths[i])] += 1
    return [label_width, *widths]


def _indented(row: Row) -> Row:
    """Indent a row below its heading, if the rows are metrics."""
    return replace(row, label=INDENT + row.label) if row.group and row.metric else row


def _has_denominator(metric: str) -> bool:
    """Return whether a row of this metric prints a count with its denominator."""
    known = find_metric(metric)
    if known is None:
        return False
    return known.is_outage or (known.unit is Unit.COUNT and known.denominator is not None)


def _heading_lines(columns: Sequence[Column], widths: Sequence[int]) -> Iterator[Line]:
    label_width, *column_widths = widths
    sized = [*zip(columns, column_widths, strict=True)]
    groups = []
    for name, members in groupby(sized, key=lambda each: each[0].group):
        room = sum(width for _, width in members) - _GAP
        rule = ["-" * room] if name else []
        centered = [align_center(text, room) for text in _wrap(name, room)]
        groups.append(([*centered, *rule], room + _GAP))
    titles = []
    for column, width in sized:
        room = max([width - _GAP, *map(cell_len, column.title.split())])
        titles.append((_wrap(column.title, room), width))
    for cells in (groups, titles):
        # Headings of different heights end on the same line.
        for depth in range(max(len(texts) for texts, _ in cells), 0, -1):
            parts = []
            for texts, width in cells:
                parts.append(align_right(texts[-depth] if depth <= len(texts) else "", width))
            yield [Span(" " * label_width + "".join(parts).rstrip(), "strong")]
    if any(column.note for column in columns):
        yield from _row_lines(Row("", ()), [Span(c.note, "note") for c in columns], widths)


def _row_lines(row: Row, values: Sequence[Span], widths: Sequence[int]) -> Iterator[Line]:
    label_width, *column_widths = widths
    labels = [_label(row.label, row.note)]
    if cell_len(labels[0]) > label_width:
        indent = INDENT if row.label.startswith(INDENT) else ""
        labels = _wrap(row.label, label_width - len(indent))
        labels += (f"  {text}" for text in _wrap(row.note, sum(widths) - len(indent) - 2))
        labels = [indent + text for text in labels]
    line = [Span(align_left(labels[0], label_width))]
    # The cells after a value that is too wide for its column give up their padding.
    excess = 0
    for value, width in zip(values, column_widths, strict=True):
        text = _align_value(value.text, width - excess)
        excess += cell_len(text) - width
        line.append(replace(value, text=text))
    while line and line[-1].text.isspace():
        line.pop()
    yield line
    yield from ([Span(text)] for text in labels[1:])


def _align_value(text: str, width: int) -> str:
    """Pad a value to its column, and abbreviate a lower bound that would not fit: "≥14.3ms"."""
    if cell_len(text) >= width:
        text = text.replace(f"{AT_LEAST} ", "≥").replace(NONE_SEEN, "0 seen")
    if cell_len(text) >= width and text.startswith("≥"):
        text = text.replace(" ", "", 1)
    return align_right(f" {text}", width)


def _frequency_lines(anomalies: Sequence[WorstRun | None], widths: Sequence[int]) -> Iterator[Line]:
    """Yield the line below a row of anomalies, with the number of runs that had any."""
    cells = [Span(f"{each.affected}/{each.runs}" if each else "", "note") for each in anomalies]
    return _row_lines(Row("  runs with any", ()), cells, widths)


def _failure_lines(
    failures: Sequence[FailedRequests | None], widths: Sequence[int]
) -> Iterator[Line]:
    """Yield the lines below a row of outages, with the failed requests of each kind."""
    for noun in dict.fromkeys(each.noun for each in failures if each):
        counts = [each.count if each and each.noun == noun else "" for each in failures]
        yield from _row_lines(Row(f"  failed {noun}", ()), [*map(Span, counts)], widths)


def _cause_lines(causes: Sequence[Sequence[str]], widths: Sequence[int]) -> Iterator[Line]:
    """Yield the lines below a row of verdicts, with the causes of each violation."""
    for position, texts in enumerate(zip_longest(*causes, fillvalue="")):
        label = "  and" if position else "  because of"
        yield from _row_lines(Row(label, ()), [Span(text, "note") for text in texts], widths)


def _label(label: str, note: str) -> str:
    return ", ".join(filter(None, [label, note]))


def _short(cell: GridCell) -> Span:
    """Return a value without the explanation that the report gives in its cell."""
    if cell.is_missing:
        return Span(UNKNOWN_OUTAGE if cell.is_unknown_outage else NO_VALUE, "note")
    return Span(cell.value.text.removesuffix(cell.refused), cell.value.style)


def _wrap(text: str, width: int) -> list[str]:
    lines = wrap_cells(join_units(text), width)
    return [line.replace(NO_BREAK_SPACE, " ") for line in lines]


def _wrapped(text: str, width: int, style: Style) -> list[Line]:
    return [[Span(line, style)] for line in _wrap(text, width)]
