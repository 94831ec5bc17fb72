"""Rows of the side-by-side metrics table, built from the metric definitions in ``METRICS``."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from replication.analysis.findings import SideFindings
from replication.analysis.headline.harms import Severity, harms_hidden_by_medians, largest_harms
from replication.analysis.metrics.lookup import (
    AT_LEAST,
    NONE_SEEN,
    combine_seeds,
    format_metric,
    have_mixed_disks,
    is_lower_bound,
    metric_value,
    path_segment,
    with_companions,
)
from replication.plan.metrics import (
    BY_REGION,
    DURING_FAULTS,
    METRICS,
    Metric,
    MetricGroup,
    PreferredDirection,
    Unit,
    find_metric,
)
from replication.plan.quantity import bounded_max, with_refused_share
from replication.report.documents import formats
from replication.report.documents.model import Cell, Line, Span, Table, plain_text
from replication.report.documents.series import Series
from replication.wording.amounts import DASH, format_rate
from replication.wording.phrases import pluralize, upper_first

_GROUP_NOTES = {
    MetricGroup.CLIENTS: (
        "Latency is measured from a request's scheduled start, so it includes queueing. A timeout "
        "ranks as the slowest request."
    ),
    MetricGroup.FAULTS: "Covers the requests that were due while a fault was active.",
    MetricGroup.DATA: "A lost write was dropped by the store. A lost update was overwritten by a "
    "client that had not read it, which also happens on a single node.",
    MetricGroup.FAILOVER: (
        "Times are measured from the injection of the fault. With several faults, the maximum is "
        "shown."
    ),
    MetricGroup.CONSENSUS: "A write or transaction on the fast path is committed in one round "
    "trip. Like a read, it then waits until the conflicting commands before it are executed.",
    MetricGroup.COST: "Totals over all nodes.",
}
# Not every run has values for these.
_OPTIONAL_GROUPS = (MetricGroup.FAULTS, MetricGroup.CONSENSUS, MetricGroup.SERVICE)
_COMPARATIVES = {Unit.DURATION: ("longer", "shorter"), Unit.COUNT: ("more", "fewer")}


ROWS_MAX = 7  # of the short table
NOT_OBSERVABLE = "not observable"  # cannot be observed from outside the nodes
SIMULATED_DISK = "simulated disk"  # a simulated disk, while other sides use real disks


Columns = Sequence[Series]


@dataclass(frozen=True, slots=True)
class Row:
    """A label, and the value in each column."""

    label: str
    cells: Sequence[Line]
    note: str = ""  # the second column compared with the first: "2.4 times longer"
    headline: bool = True  # belongs on the first screen; the others only where there is room
    metric: Metric | None = None  # if every column shows an exact value of it
    name: str = ""  # of its metric


def _sides(columns: Columns) -> list[SideFindings]:
    return [run.side for column in columns for run in column.runs]


def metrics_table(columns: Columns, rows: Sequence[Row], *, with_settings: bool = True) -> Table:
    """Return ``rows`` below the name and the settings of each column."""
    heads: list[Cell] = [[column.system, column.label] for column in columns]
    settings = [Span(column.runs[0].side.configuration, "note") for column in columns]
    has_settings = with_settings and rows and plain_text(settings)
    lines: list[list[Cell]] = [["", *settings]] if has_settings else []
    lines += ([row.label, *([cell] for cell in row.cells)] for row in rows)
    return Table(["", *heads], lines, content="numbers")


def unreliable_timing_rows(columns: Columns) -> Iterator[Row]:
    """Yield the rows that say for which columns the timings are not valid, and why."""
    limits = [[run.side.driver.limit_per_s or 0 for run in column.runs] for column in columns]
    if any(map(any, limits)):
        texts = [format_rate(max(rates, default=0) or None) for rates in limits]
        yield Row("Load generator's limit", [[Span(text)] for text in texts])
    counts = [(sum(run.side.machine.too_busy for run in c.runs), len(c.runs)) for c in columns]
    if any(busy for busy, _ in counts):
        texts = [f"{busy} of {pluralize(runs, 'run')}" if busy else DASH for busy, runs in counts]
        yield Row("Machine too busy", [[Span(text)] for text in texts])


def leading_metrics(columns: Columns, measures: Sequence[str], *, has_template: bool) -> list[str]:
    """Return the metrics of the first rows: the scenario's ``measures``, and those of harms.

    Without an answer template, lost data and unavailability come before the ``measures``.
    """
    sides = (combine_seeds(_sides([column])) for column in columns)
    harms = [
        harm for side in sides for harm in (*largest_harms(side), *harms_hidden_by_medians(side))
    ]
    harms.sort(key=lambda harm: (harm.is_minor, harm.severity))
    grave = [h for h in harms if h.severity <= Severity.UNAVAILABILITY and not h.is_minor]
    first, later = ([], grave) if has_template else (grave, harms)
    names = [
        *(m for h in first for m in h.metrics),
        *measures,
        *(m for h in later for m in h.metrics),
    ]
    return with_companions(names, _sides(columns))


def headline_rows(columns: Columns, requested: Sequence[str]) -> list[Row]:
    """Return the rows of the short summary table that compares the systems."""
    return [row for group in headline_groups(columns, requested) for row in group]


def headline_groups(columns: Columns, requested: Sequence[str]) -> list[list[Row]]:
    """Return the rows of each metric in the short summary table.

    The metrics in ``requested`` come first, followed by metrics on which the systems differ. Among
    those, data integrity metrics lead, because a lost write matters more than latency.
    """
    sides = _sides(columns)
    # A whole-run average hides the effect of faults, so the fault-window metric replaces it.
    windowed = {
        metric.name.removeprefix("fault-")
        for metric in METRICS
        if metric.subject is MetricGroup.FAULTS and any(side.windows for side in sides)
    }
    if any(metric_value(side, "baseline-conflicts") for side in sides):
        windowed.add("siblings-left")  # these are not the fault's: there were conflicts before it

    outage_requested = any((found := find_metric(name)) and found.is_outage for name in requested)

    def rank(metric: Metric) -> tuple[float, bool]:
        place: float = len(requested)
        if metric.name in requested:
            place = requested.index(metric.name)
        elif (whole_run := metric.name.removeprefix("fault-")) in requested and metric.is_primary:
            place = requested.index(whole_run) + 0.5
        elif metric.name == "fault-failed-or-slow" and outage_requested:
            place -= 0.5  # an outage alone misses a fault that affects only some requests
        return place, metric.subject is not MetricGroup.DATA

    shown: dict[str, list[Row]] = {}  # the rows of a metric's regions or sides count as one
    for metric in sorted(_expand_metrics(columns, requested), key=rank):
        row = _metric_row(metric, columns, requested)
        if row and row.headline and (metric.name in requested or metric.name not in windowed):
            shown.setdefault(metric.name, []).append(row)
    return [
        group
        for index, (name, group) in enumerate(shown.items())
        if index < ROWS_MAX or name in requested
    ]


def tables_by_subject(columns: Columns, requested: Sequence[str]) -> Iterator[Table]:
    """Yield all metrics of one run, with a column that compares the second side with the first."""
    sides = _sides(columns)
    compared = [" vs. ".join(column.system for column in columns[::-1])] * (len(columns) == 2)
    heads = ["", *(column.system for column in columns), *compared]
    for subject in MetricGroup:
        metrics = (m for m in _expand_metrics(columns, requested) if m.subject is subject)
        rows = [row for metric in metrics if (row := _metric_row(metric, columns, requested))]
        # The leader's region determines the latency that clients see.
        if subject is MetricGroup.CLIENTS and any(side.leader_regions for side in sides):
            regions = [", then ".join(side.leader_regions) or DASH for side in sides]
            rows.append(Row("Leader's region", [[Span(text)] for text in regions]))
        lines: list[list[Cell]] = [
            [
                row.label,
                *([cell] for cell in row.cells),
                *(Span(row.note, "note") for _ in compared),
            ]
            for row in rows
        ]
        if lines:
            yield Table(heads, lines, subject.value, _GROUP_NOTES.get(subject, ""), "numbers")


def _expand_metrics(columns: Columns, requested: Sequence[str]) -> Iterator[Metric]:
    """Yield the metrics to display, with a copy per region or partition side where that applies."""
    sides = _sides(columns)
    regions = dict.fromkeys(region.name for side in sides for region in side.regions)
    groups = dict.fromkeys(group for side in sides for group in side.client_groups)
    named = (metric for name in requested if (metric := find_metric(name)) and metric.name == name)
    for metric in dict.fromkeys([*METRICS, *named]):
        if metric.counts_mechanism and metric.name not in requested:
            continue
        if metric.path.startswith(BY_REGION):
            for name in regions:
                label = metric.label_for(region=formats.sanitize_prose(name))
                yield replace(
                    metric, label=label, path=metric.path.replace("*", path_segment(name), 1)
                )
            continue
        yield metric
        if metric.name == "fault-writes-acknowledged" and _any_metric_value_below(1, metric, sides):
            for name in groups:
                path = metric.path.replace(DURING_FAULTS, f"{DURING_FAULTS}_{path_segment(name)}")
                yield replace(metric, label=f"… {formats.sanitize_prose(name)}", path=path)


def _any_metric_value_below(limit: float, metric: Metric, sides: Sequence[SideFindings]) -> bool:
    values = (metric_value(side, metric.path) for side in sides)
    return any(value is not None and value < limit for value in values)


def _metric_row_label(metric: Metric, columns: Columns) -> str:
    """Return the label of a metric's table row.

    The label of an outage metric also states the shortest outage that all runs could detect. A run
    that has measured a shorter one, with the help of a failover, is left out of that.
    """
    label = upper_first(metric.label)
    resolution = find_metric(f"{metric.name}-resolution")
    if resolution is None:
        return label
    coarsest = 0.0
    for side in _sides(columns):
        shortest = metric_value(side, resolution.path) or 0
        if not 0 < (metric_value(side, metric.path) or 0) < shortest:
            coarsest = max(coarsest, shortest)
    return f"{label} (resolution {format_metric(resolution.path, coarsest)})" if coarsest else label


def _metric_row(metric: Metric, columns: Columns, requested: Collection[str]) -> Row | None:
    """Return the table row of a metric, or None if all its values are zero or missing.

    Requested metrics and most primary metrics get a row even in that case.
    """
    sides = _sides(columns)
    mixed = have_mixed_disks(sides)
    cells: list[Line] = []
    summaries, samples = [], []
    for column in columns:
        own = _sides([column])
        withheld = "".join({_placeholder_for_hidden_metric(metric, s, mixed=mixed) for s in own})
        figure = None if withheld else column.figure(metric.path)
        values = [sample.value for sample in figure.samples] if figure else []
        summaries.append(figure.shown.value if figure else None)
        samples += values
        if figure and figure.frequency:
            # The frequency is no note, so that narrow tables keep it.
            shown: Line = [Span(figure.text_with_frequency)]
        else:
            shown = median_and_range(metric.path, summaries[-1], values)
        cells.append([Span(withheld)] if withheld else shown)
    is_expected = metric.is_primary and (metric.subject not in _OPTIONAL_GROUPS or samples)
    if not (any(samples) or is_expected or metric.name in requested):
        return None
    # On a busy machine the sides take turns, so they ran under different background load.
    busy = any(side.has_unreliable_timing for side in sides)
    is_exact = None not in summaries and not any(is_lower_bound(s, metric.path) for s in sides)
    return Row(
        label=_metric_row_label(metric, columns),
        cells=cells,
        note=_comparison_note(metric, summaries) if is_exact and not busy else "",
        headline=metric.name in requested
        or (metric.is_primary and _is_informative([*map(plain_text, cells)])),
        metric=metric if is_exact else None,
        name=metric.name,
    )


def _placeholder_for_hidden_metric(metric: Metric, side: SideFindings, *, mixed: bool) -> str:
    """Return text such as "not observable" to show instead of a metric, or "" to show its value.

    Some metrics are reported only by the built-in nodes. Latencies on simulated disks are hidden if
    ``mixed`` is set, which means that other systems ran on real disks.
    """
    if side.polled_every_ns > 0 and metric.builtin_only:
        return NOT_OBSERVABLE
    if metric.path.startswith("replication_lag.") and side.replication_lag is None:
        return NOT_OBSERVABLE
    return SIMULATED_DISK if mixed and side.simulated_disks and metric.is_latency else ""


def median_and_range(metric: str, median: float | None, values: Sequence[float]) -> Line:
    """Return the median of a metric, followed by the range of its ``values`` if they differ."""
    spread = ""
    if values and min(values) != max(values):
        ends = float(min(values)), with_refused_share(bounded_max(values), 0)
        low, high = (format_metric(metric, end) for end in ends)
        spread = "" if high in (low, f"{AT_LEAST} {low}") else f" ({low} to {high})"
    return [Span(format_metric(metric, median)), Span(spread, "note")]


def _is_informative(texts: Sequence[str]) -> bool:
    """Return whether a row's cell ``texts`` are worth showing: they differ, or are a single value.

    A count of 0 is not, on its own or next to a dash (not applicable).
    """
    if {*texts} <= {DASH, "0", NONE_SEEN}:
        return False
    return len(texts) == 1 or len({*texts}) > 1


def _comparison_note(metric: Metric, values: list[float | None]) -> str:
    """Describe the second value relative to the first, such as "2.4 times longer".

    Return "" if there are not exactly two values or a ratio is meaningless for this metric.
    """
    if (
        len(values) != 2
        or metric.unit in (Unit.SHARE, Unit.LEVEL)
        or metric.better is PreferredDirection.NEITHER
    ):
        return ""
    more, less = _COMPARATIVES.get(metric.unit, ("more", "less"))
    return formats.format_ratio(values[0], values[1], more, less)
