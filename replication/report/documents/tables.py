"""Tables of metrics. A cell has one number, and the note says where the numbers are from."""

import re
from collections import Counter
from collections.abc import Iterable, Sequence

from replication.plan.metrics import find_metric
from replication.plan.metrics import metric_label as catalogue_label
from replication.plan.quantity import upper_limit
from replication.report.documents import figure_cells
from replication.report.documents.model import Cell, Span, Table
from replication.report.documents.series import (
    RANDOM_NODE,
    RATIO,
    Figure,
    Series,
    comparable,
    not_modelled_notes,
)
from replication.report.documents.thresholds import threshold_warning, thresholds_ns
from replication.wording.phrases import lower_first, upper_first

LabelledMetric = tuple[str, str]  # the label to print, and the name or path of the metric
Result = tuple[str, Series, str]  # the label to print, a series and one of its metrics
_IN_REGION = re.compile(r"regions\.([0-9]{1,9})\.(.+)")


def metric_label(metric: str, all_series: Sequence[Series] = ()) -> str:
    """Return the catalogue's label of a metric, capitalised, or its path if it has none.

    It states the threshold of a slow request if ``all_series`` share one.
    """
    if metric.startswith(RATIO):
        return f"{metric_label(metric.removeprefix(RATIO), all_series)}, ratio"
    if metric.startswith(RANDOM_NODE):
        return f"{metric_label(metric.removeprefix(RANDOM_NODE), all_series)}, random node"
    in_region = None if find_metric(metric) else _IN_REGION.fullmatch(metric)
    if in_region and find_metric(in_region[2]):
        return f"{metric_label(in_region[2], all_series)}, from region {int(in_region[1]) + 1}"
    label = catalogue_label(metric, thresholds_ns(all_series))
    return metric if label == metric else upper_first(label)


def source_note(all_series: Iterable[Series]) -> str:
    """Return whether the series were measured or simulated, and why any of them did not run."""
    ran: dict[str, Series] = {}
    skipped: dict[str, dict[str, None]] = {}
    refused = []
    for series in all_series:
        if series.runs:
            ran[series.name] = series
        elif series.refusal:
            refused.append(series)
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
    return " ".join([*sentences, *not_modelled_notes(refused)])


def withheld_note(shown: Iterable[tuple[Series, str]]) -> str:
    """Return why models withhold any of these metrics; "" if they withhold none."""
    sentences = []
    for series, metric in shown:
        if series.runs and series.not_modelled(metric):
            sentences += not_modelled_notes([series])
    return " ".join(dict.fromkeys(sentences))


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
    return table_of_values([label for label, _ in metrics], rows, shown)


def series_by_column(all_series: Sequence[Series], metrics: Sequence[LabelledMetric]) -> Table:
    """Return a table with a column for each series that ran or was refused, and rows of metrics."""
    shown = comparable(all_series)
    ran = [series for series in shown if series.runs or series.refusal]
    rows = [(label, [(series, metric) for series in ran]) for label, metric in metrics]
    return table_of_values([series.name for series in ran], rows, shown)


def table_of_values(
    columns: Sequence[str],
    rows: Sequence[tuple[str, Sequence[tuple[Series, str]]]],
    all_series: Sequence[Series],
) -> Table:
    """Return a table without the rows that no series has a value for, unless a model lacks it."""
    present = [row for row in rows if any(series.has_cell(metric) for series, metric in row[1])]
    cells = [(label, [figure_cells.figure_cell(*each) for each in own]) for label, own in present]
    heads, labels = figure_cells.statistic_labels(columns, cells)
    lines: list[list[Cell]] = []
    for label, (_, own) in zip(labels, cells, strict=True):
        lines += figure_cells.table_lines(Span(label), own)
    corner = figure_cells.describe_runs(all_series, (cell for _, own in cells for cell in own))
    shown = [each for _, own in present for each in own]
    notes = source_note(all_series), withheld_note(shown), threshold_warning(shown)
    return Table([corner, *heads], lines, note=" ".join(filter(None, notes)), content="numbers")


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
    note = "The value is that of the worst run for lost or stale data, and else the median."
    return Table(columns, rows, "Ranges and control runs", note if rows else "", "numbers")


def _range_row(label: str, figure: Figure, control: Figure | None) -> list[Cell]:
    ends: list[Cell] = ["", ""]
    if len(figure.samples) > 1:
        extremes = figure.samples[0], figure.samples[-1]
        ends = [figure_cells.figure_link(Figure(figure.metric, [each])) for each in extremes]
    return [
        label,
        figure.shown.run.provenance,
        figure_cells.figure_link(figure),
        figure.denominator(with_noun=False, lead=""),
        str(len({id(sample.run.side) for sample in figure.samples})),
        *ends,
        figure_cells.figure_link(control) if control else "",
    ]
