"""Tables of metrics. A cell has one number, and the note says where the numbers are from."""

from collections import Counter
from collections.abc import Iterable, Sequence

from replication.analysis.metrics.lookup import longest_possible_outage
from replication.analysis.worst_run import WORST_RUN_NOTE
from replication.plan.metrics import find_metric, metric_path
from replication.plan.metrics import metric_label as catalogue_label
from replication.plan.quantity import upper_limit
from replication.report.documents.model import Cell, Span, Table
from replication.report.documents.series import (
    RANDOM_NODE,
    RATIO,
    Figure,
    Series,
    comparable,
)
from replication.report.documents.thresholds import threshold_warning, thresholds_ns
from replication.wording.phrases import lower_first, upper_first

LabelledMetric = tuple[str, str]  # the label to print, and the name or path of the metric
Result = tuple[str, Series, str]  # the label to print, a series and one of its metrics
UNKNOWN_OUTAGE = "unknown"
UNKNOWN_OUTAGE_REASON = "too few requests to prove or rule out an outage"
_CONTROL_SHARE_MIN = 0.01


def metric_label(metric: str, all_series: Sequence[Series] = ()) -> str:
    """Return the catalogue's label of a metric, capitalised, or its path if it has none.

    It states the threshold of a slow request if ``all_series`` share one.
    """
    if metric.startswith(RATIO):
        return f"{metric_label(metric.removeprefix(RATIO), all_series)}, ratio"
    if metric.startswith(RANDOM_NODE):
        return f"{metric_label(metric.removeprefix(RANDOM_NODE), all_series)}, random node"
    label = catalogue_label(metric, thresholds_ns(all_series))
    return upper_first(label) if find_metric(metric) else metric


def notable_control(series: Series, metric: str) -> Figure | None:
    """Return the failed or slow requests without the fault, if there were more than 1 %.

    The value with the fault would mislead without it.
    """
    path = metric_path(metric).replace("client_downtime_ns", "failed_or_slow_share")
    control = series.control_figure(path) if path.endswith("failed_or_slow_share") else None
    return control if control and control.median.value > _CONTROL_SHARE_MIN else None


def value_cell(series: Series, metric: str) -> Span:
    """Return the value of a metric, or the reason that it has none."""
    if not series.runs:
        return Span("not run", "note")
    if figure := series.figure(metric):
        return figure.number()
    if is_unknown_outage(series, metric):
        return Span(f"{UNKNOWN_OUTAGE}: {UNKNOWN_OUTAGE_REASON}", "note")
    known = find_metric(metric)
    is_hidden = known and known.builtin_only and series.runs[0].side.is_external
    return Span("not observable" if is_hidden else "does not apply", "note")


def is_unknown_outage(series: Series, metric: str) -> bool:
    """Return whether a metric is an outage that no run has measured, but one may have had."""
    if series.figure(metric) is not None:
        return False
    return any(longest_possible_outage(run.side, metric) for run in series.runs)


def _cell_with_frequency(series: Series, metric: str) -> Cell:
    figure = series.figure(metric)
    return _figure_cell(figure) if figure else value_cell(series, metric)


def _figure_cell(figure: Figure) -> Cell:
    return [figure.with_interval()] if figure.frequency else figure.number()


def worst_run_note(figures: Iterable[Figure | None]) -> str:
    """Return the sentence that explains the frequencies of anomalies; "" if there are none."""
    return WORST_RUN_NOTE if any(figure and figure.frequency for figure in figures) else ""


def source_note(all_series: Iterable[Series]) -> str:
    """Return whether the series were measured or simulated, and why any of them did not run."""
    ran: dict[str, Series] = {}
    skipped: dict[str, dict[str, None]] = {}
    for series in all_series:
        if series.runs:
            ran[series.name] = series
        else:
            skipped.setdefault(series.unavailable.rstrip("."), {})[series.name] = None
    parts: list[str] = []
    for source, _ in Counter(s.runs[0].provenance for s in ran.values()).most_common():
        others = {s.system for s in ran.values() if s.runs[0].provenance != source}
        names = dict.fromkeys(
            series.full_name if series.system in others else series.system
            for series in ran.values()
            if series.runs[0].provenance == source
        )
        parts.append(f"{source} for {'; '.join(names)}" if parts else upper_first(source))
    sentences = [f"{', but '.join(parts)}."] if parts else []
    sentences += (f"Not run: {'; '.join(names)} ({why})." for why, names in skipped.items())
    return " ".join(sentences)


def is_zero(series: Series, metric: str) -> bool:
    """Return whether a series has a metric, and it is exactly 0 in every run that has it."""
    figure = series.figure(metric)
    return figure is not None and not any(upper_limit(sample.value) for sample in figure.samples)


def series_by_row(all_series: Sequence[Series], metrics: Sequence[LabelledMetric]) -> Table:
    """Return a table with a row for each series and a column for each metric."""
    shown = comparable(all_series)
    rows: list[tuple[str, list[tuple[Series, str]]]] = [
        (series.name, [(series, metric) for _, metric in metrics]) for series in shown
    ]
    return _table_of_values(["", *(label for label, _ in metrics)], rows, shown)


def series_by_column(all_series: Sequence[Series], metrics: Sequence[LabelledMetric]) -> Table:
    """Return a table with a column for each series that ran, and a row for each metric."""
    shown = comparable(all_series)
    ran = [series for series in shown if series.runs]
    rows = [(label, [(series, metric) for series in ran]) for label, metric in metrics]
    return _table_of_values(["", *(series.name for series in ran)], rows, shown)


def _table_of_values(
    columns: Sequence[str],
    rows: Sequence[tuple[str, Sequence[tuple[Series, str]]]],
    all_series: Sequence[Series],
) -> Table:
    """Return a table without the rows that no series has a value for."""
    present = [row for row in rows if any(series.figure(metric) for series, metric in row[1])]
    shown: list[list[Cell]] = [
        [label, *(_cell_with_frequency(*cell) for cell in cells)] for label, cells in present
    ]
    figures = (series.figure(metric) for _, cells in present for series, metric in cells)
    notes = [source_note(all_series), worst_run_note(figures)]
    notes.append(threshold_warning(cell for _, cells in present for cell in cells))
    return Table(columns, shown, note=" ".join(filter(None, notes)), content="numbers")


def ranges_table(results: Iterable[tuple[Series, str]]) -> Table:
    """Return each metric of each series with its denominator, its range and its control run.

    A series that was both measured and simulated has a row for each.
    """
    rows: list[list[Cell]] = []
    for series, metric in {(id(s), metric): (s, metric) for s, metric in results}.values():
        label = f"{series.name}: {lower_first(metric_label(metric, [series]))}"
        for part in series.by_provenance():
            if (figure := part.figure(metric)) is None:
                continue
            control = part.control_figure(metric)
            rows.append(_range_row(label, figure, control))
    columns = ["", "Source", "Value", "Out of", "Runs", "Lowest", "Highest", "Without the fault"]
    return Table(columns, rows, "Ranges and control runs", content="numbers")


def _range_row(label: str, figure: Figure, control: Figure | None) -> list[Cell]:
    ends = figure.ends() if len(figure.samples) > 1 else ("", "")
    return [
        label,
        figure.shown.run.provenance,
        _figure_cell(figure),
        figure.denominator().strip().partition(" ")[2],
        str(len({id(sample.run.side) for sample in figure.samples})),
        *ends,
        _figure_cell(control) if control else "",
    ]
