"""The cells of a table whose values each sum up several runs.

A cell has one figure. Whatever qualifies it is in a row of its own below, or in a label:

- the worst run, if it was more than twice as bad as the median
- the runs affected, if only some of several runs had the anomaly
- the confidence interval, if there are at least five runs
- the refused requests, if a latency leaves out more than 1 % of the requests
- the failed writes or reads, if the figure is an outage
- the figure without the fault, if more than 1 % of the control run's requests failed or were slow
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from markupsafe import Markup

from replication.analysis.metrics.lookup import REFUSED_SHARE_MAX, longest_possible_outage
from replication.plan.metrics import PreferredDirection, find_metric, metric_path
from replication.plan.quantity import BelowRange, LowerBound, refused_share, with_refused_share
from replication.report.documents.figures import Absence, Amount, Fraction
from replication.report.documents.model import Cell, Span, Style
from replication.report.documents.series import RATIO, Figure, Run, Series, base_metric
from replication.wording.amounts import format_percentage

MEDIAN, WORST_RUN, TOTAL = "median", "worst run", "total"
RUNS_AFFECTED, INTERVAL = "runs affected", "confidence interval"
_OUTLIER_FACTOR = 2
_CONTROL_SHARE_MIN = 0.01


@dataclass(frozen=True, slots=True)
class FigureCell:
    """One figure or the reason for its absence, and the figures that qualify it."""

    value: Span
    details: Mapping[str, Span] = field(default_factory=dict)  # by the label of their row
    statistic: str = ""  # how the value sums up the runs; "" if that makes no difference
    is_zero: bool = False
    drawing: Markup | None = None  # only the HTML page shows it
    fraction: float | None = None  # if the value is a count with its total: their quotient

    def without_interval(self) -> "FigureCell":
        details = {label: value for label, value in self.details.items() if label != INTERVAL}
        return replace(self, details=details)


def absent(reason: str) -> FigureCell:
    return FigureCell(Span(str(reason), "note"))


def run_link(value: object, run: Run, *, is_detail: bool = False) -> Span:
    """Return a value as a link to the command of its run."""
    style: Style = "note" if is_detail else "strong"
    return Span(str(value), style, run.href, f"{run.provenance}: {run.command}")


def is_outlier(worst: float, median: float) -> bool:
    """Return whether the median would hide a bad run. The higher value is the worse one."""
    is_cut_off = isinstance(worst, LowerBound) and not isinstance(median, LowerBound)
    return is_cut_off or magnitude(worst) > _OUTLIER_FACTOR * magnitude(median)


def magnitude(value: float) -> float:
    """Return the number that is printed for a value, which for an unproven outage is its limit."""
    return value.limit if isinstance(value, BelowRange) else value


def figure_cell(series: Series, metric: str, *, with_total: bool = False) -> FigureCell:
    """Return the median of a metric, or the worst run of an anomaly.

    With ``with_total``, a count also has its denominator.
    """
    figure = series.figure(metric)
    if figure is None:
        return absent(_absence(series, metric))
    shown, worst = figure.shown, figure.worst
    details: dict[str, Span] = {}
    if worst is None:
        details |= _spread(figure, with_total=with_total)
    elif figure.frequency:
        details[RUNS_AFFECTED] = Span(str(Fraction(worst.affected, worst.runs)), "note")
    if (refused := refused_share(shown.value)) > REFUSED_SHARE_MAX:
        details["requests refused"] = Span(format_percentage(refused, 2), "note")
    if control := notable_control(series, metric):
        details["without the fault"] = Span(control.text, "note")
    # A cluster can fail some requests without having an outage.
    known = find_metric(base_metric(metric))
    if known and known.is_outage and not metric.startswith(RATIO):
        prefix, noun = metric.removesuffix(base_metric(metric)), f"{known.operation}s"
        if series.figure(unserved := f"{prefix}unserved-{noun}"):
            details[f"{noun} failed"] = figure_cell(series, unserved, with_total=True).value
    statistic = MEDIAN if worst is None and len(figure.samples) > 1 else ""
    statistic = WORST_RUN if figure.frequency else statistic
    return FigureCell(
        figure_link(figure, with_total=with_total), details, statistic, is_zero=not shown.value
    )


def figure_link(figure: Figure, *, with_total: bool = False) -> Span:
    """Return the value that a figure shows, as a link to its run."""
    metric, value = figure.metric, figure.shown.value
    text = _without_refusals(figure).text
    is_bound = isinstance(value, LowerBound | BelowRange) and not metric.startswith(RATIO)
    if is_bound or figure.is_no_outage:
        text = str(Amount(base_metric(metric), value))
    if with_total and not figure.is_none_seen:
        text += figure.denominator(with_noun=False)
    return run_link(text, figure.shown.run)


def _absence(series: Series, metric: str) -> str:
    if series.not_modelled(metric):
        return Absence.NOT_MODELLED
    if not series.runs:
        return "not run"
    is_unconfirmed = metric == "capacity" and any(run.side.capacity for run in series.runs)
    if is_unconfirmed or any(series.withholds(run, metric) for run in series.runs):
        return "not measured"
    if any(longest_possible_outage(run.side, metric) for run in series.runs):
        return Absence.UNKNOWN
    known = find_metric(metric)
    is_hidden = known and known.builtin_only and series.runs[0].side.is_external
    return Absence.NOT_OBSERVABLE if is_hidden else Absence.NOT_APPLICABLE


def _without_refusals(figure: Figure) -> Figure:
    samples = [replace(each, value=with_refused_share(each.value, 0)) for each in figure.samples]
    return replace(figure, samples=samples)


def _spread(figure: Figure, *, with_total: bool) -> Iterator[tuple[str, Span]]:
    """Yield the confidence interval of a median, and the worst run if it is far from that."""
    if interval := _without_refusals(figure).estimate.spread:
        yield INTERVAL, Span(interval, "note")
    known, median = find_metric(base_metric(figure.metric)), figure.median.value
    if known and known.better is PreferredDirection.MORE:
        worst = figure.samples[0]
        is_hidden = median > _OUTLIER_FACTOR * worst.value
    else:
        worst = max(figure.samples, key=lambda sample: magnitude(sample.value))
        is_hidden = is_outlier(worst.value, median)
    if is_hidden and not (known and known.better is PreferredDirection.NEITHER):
        link = figure_link(replace(figure, samples=[worst]), with_total=with_total)
        yield WORST_RUN, replace(link, style="note")


def notable_control(series: Series, metric: str) -> Figure | None:
    """Return the failed or slow requests without the fault, if there were more than 1 %.

    The value with the fault would mislead without it.
    """
    path = metric_path(metric).replace("client_downtime_ns", "failed_or_slow_share")
    control = series.control_figure(path) if path.endswith("failed_or_slow_share") else None
    return control if control and control.median.value > _CONTROL_SHARE_MIN else None


def detail_rows(cells: Sequence[FigureCell]) -> dict[str, list[Span]]:
    """Return the rows that qualify a row of cells, by their labels."""
    labels = dict.fromkeys(label for cell in cells for label in cell.details)
    return {label: [cell.details.get(label, Span("")) for cell in cells] for label in labels}


def table_lines(label: Span, cells: Sequence[FigureCell]) -> Iterator[list[Cell]]:
    """Yield a row of a table, and below it the rows that qualify it."""
    yield [label, *(cell.value for cell in cells)]
    for name, values in detail_rows(cells).items():
        yield [Span(name, "note", indent=label.indent + 1), *values]


def statistic_labels(
    heads: Sequence[str], rows: Sequence[tuple[str, Sequence[FigureCell]]]
) -> tuple[list[str], list[str]]:
    """Return the labels of the columns and of the rows, which name any statistic but the median."""
    of_columns = [_statistic(cells[at] for _, cells in rows) for at in range(len(heads))]
    labels = []
    for label, cells in rows:
        unnamed = (cell for cell, named in zip(cells, of_columns, strict=True) if not named)
        labels.append(_labelled(label, _statistic(unnamed)))
    return [*map(_labelled, heads, of_columns)], labels


def _statistic(cells: Iterable[FigureCell]) -> str:
    found = {cell.statistic for cell in cells} - {""}
    return found.pop() if len(found) == 1 and MEDIAN not in found else ""


def _labelled(label: str, statistic: str) -> str:
    return f"{label} ({statistic})" if statistic else label


def describe_runs(all_series: Iterable[Series], cells: Iterable[FigureCell]) -> str:
    """Return "median of 5 runs", or "5 runs" if no cell has a median; "" for single runs."""
    counts = sorted({len(series.runs) for series in all_series} - {0})
    if counts <= [1]:
        return ""
    runs = f"{' to '.join(map(str, dict.fromkeys([counts[0], counts[-1]])))} runs"
    return f"median of {runs}" if any(cell.statistic == MEDIAN for cell in cells) else runs
