"""Rows of the side-by-side metrics table, built from the metric definitions in ``METRICS``."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from replication.analysis.findings import SideFindings
from replication.analysis.headline.comparison import describe_rare_harm
from replication.analysis.metrics.anomalies import WORKLOAD_ANOMALIES
from replication.analysis.metrics.lookup import (
    AT_LEAST,
    combine_seeds,
    format_metric,
    have_mixed_disks,
    is_lower_bound,
    measured_faults,
    metric_value,
    path_segment,
)
from replication.analysis.records.windows import ALL_CLIENTS, DURING, window_name
from replication.plan.metrics import (
    BY_REGION,
    DURING_FAULTS,
    METRICS,
    Metric,
    MetricGroup,
    PreferredDirection,
    Unit,
    find_metric,
    metric_path,
)
from replication.plan.quantity import bounded_max, with_refused_share
from replication.report.documents import formats
from replication.report.documents.model import Cell, Line, Span, Table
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

_FAULTS_MAX = 3  # that get rows of their own
PART = "… "  # begins the label of a row that has a part of the requests of the row above
NOT_OBSERVABLE = "not observable"  # cannot be observed from outside the nodes
SIMULATED_DISK = "simulated disk"  # a simulated disk, while other sides use real disks


Columns = Sequence[Series]


@dataclass(frozen=True, slots=True)
class Row:
    """A label, and the value in each column."""

    label: str
    cells: Sequence[Line]
    note: str = ""  # the second column compared with the first: "2.4 times longer"
    metric: Metric | None = None  # if every column shows an exact value of it
    name: str = ""  # of its metric
    is_indented: bool = False  # it belongs to the last row that is not
    is_named: bool = False  # the scenario asks for it
    # Of a row on reads or writes: their name and number, and its label without them.
    requests: str = ""
    short_label: str = ""


def sides_of(columns: Columns) -> list[SideFindings]:
    return [run.side for column in columns for run in column.runs]


def metrics_table(columns: Columns, rows: Sequence[Row]) -> Table:
    """Return ``rows`` below the name of each column."""
    heads: list[Cell] = [[column.system, column.label] for column in columns]
    lines: list[list[Cell]] = []
    for row in rows:
        label = Span(row.label, "indented") if row.is_indented else row.label
        lines.append([label, *([cell] for cell in row.cells)])
    return Table(["", *heads], lines, content="numbers", is_unwrapped=True)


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


def metric_rows(columns: Columns, name: str) -> list[Row]:
    """Return the row of a metric, and those of its regions, sides or faults."""
    metrics = [metric for metric in _expand_metrics(columns, [name]) if metric.name == name]
    return [metric_row(metric, columns) for metric in metrics]


def tables_by_subject(columns: Columns, requested: Sequence[str]) -> Iterator[Table]:
    """Yield all metrics of one run, with a column that compares the second side with the first."""
    sides = sides_of(columns)
    compared = [" vs. ".join(column.system for column in columns[::-1])] * (len(columns) == 2)
    heads = ["", *(column.system for column in columns), *compared]
    for subject in MetricGroup:
        metrics = (m for m in _expand_metrics(columns, requested) if m.subject is subject)
        rows = [metric_row(m, columns) for m in metrics if _is_worth_a_row(m, columns, requested)]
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
    sides = sides_of(columns)
    regions = dict.fromkeys(region.name for side in sides for region in side.regions)
    faults = measured_faults(sides)
    named = (metric for name in requested if (metric := find_metric(name)) and metric.name == name)
    for metric in dict.fromkeys([*METRICS, *WORKLOAD_ANOMALIES, *named]):
        if metric.counts_mechanism and metric.name not in requested:
            continue
        metric = metric.with_thresholds(side.slow_request_ns for side in sides)
        if metric.path.startswith(BY_REGION):
            for name in regions:
                label = metric.label_for(region=formats.sanitize_prose(name))
                yield replace(
                    metric, label=label, path=metric.path.replace("*", path_segment(name), 1)
                )
            continue
        if len(faults) > 1 and metric.path.startswith(f"{DURING_FAULTS}."):
            yield replace(metric, label=metric.label_for(window="over all faults"))
        else:
            yield metric
        if metric.name == "fault-writes-acknowledged":
            for window, label in _parts_of_faults(sides).items():
                path = metric.path.replace(DURING_FAULTS, f"windows.{path_segment(window)}")
                if path not in map(metric_path, requested):
                    yield replace(metric, label=f"{PART}{formats.sanitize_prose(label)}", path=path)


def _parts_of_faults(sides: Sequence[SideFindings]) -> dict[str, str]:
    """Return the label of each window that is one fault, or one group of clients during it."""
    faults = measured_faults(sides)
    if len(faults) == 1:
        return {window_name(DURING, name): name for side in sides for name in side.client_groups}
    if len(faults) > _FAULTS_MAX:
        return {}
    labels = {}
    for fault in faults:
        groups = _partition_sides(sides, fault)
        for name in groups:
            labels[window_name(DURING, name, fault)] = f"fault {fault}, {name}"
        if not groups:
            labels[window_name(DURING, fault=fault)] = f"fault {fault}"
    return labels


def _partition_sides(sides: Sequence[SideFindings], fault: int) -> list[str]:
    """Return the names of the groups into which a fault divided the clients."""
    names: list[str] = []
    for side in sides:
        others = {ALL_CLIENTS, *(region.name for region in side.regions)}
        names += (w.clients for w in side.windows if w.fault == fault and w.clients not in others)
    return [*dict.fromkeys(names)]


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
    for side in sides_of(columns):
        shortest = metric_value(side, resolution.path) or 0
        if not 0 < (metric_value(side, metric.path) or 0) < shortest:
            coarsest = max(coarsest, shortest)
    return f"{label} (resolution {format_metric(resolution.path, coarsest)})" if coarsest else label


def _is_worth_a_row(metric: Metric, columns: Columns, requested: Collection[str]) -> bool:
    """Return whether a metric is requested, or has a value above zero, or is a primary one."""
    sides = sides_of(columns)
    mixed = have_mixed_disks(sides)
    values = []
    for side in sides:
        value = metric_value(side, metric.path)
        if value is not None and not _placeholder_for_hidden_metric(metric, side, mixed=mixed):
            values.append(value)
    is_expected = metric.is_primary and (metric.subject not in _OPTIONAL_GROUPS or values)
    return bool(any(values) or is_expected or metric.name in requested)


def metric_row(metric: Metric, columns: Columns, absent: str = DASH) -> Row:
    """Return the row of a metric. A column without a value has the text ``absent``."""
    sides = sides_of(columns)
    mixed = have_mixed_disks(sides)
    cells: list[Line] = []
    summaries = []
    for column in columns:
        own = sides_of([column])
        withheld = "".join({_placeholder_for_hidden_metric(metric, s, mixed=mixed) for s in own})
        figure = None if withheld else column.figure(metric.path)
        values = [sample.value for sample in figure.samples] if figure else []
        summaries.append(figure.shown.value if figure else None)
        if figure is None:
            shown: Line = [Span(absent)]
        elif figure.frequency:
            shown = [Span(figure.text_with_frequency)]
        elif rare := describe_rare_harm(metric, combine_seeds(own)):
            shown = [Span(format_metric(metric.path, summaries[-1])), Span(rare)]
        else:
            shown = median_and_range(metric.path, summaries[-1], values)
        cells.append([Span(withheld)] if withheld else shown)
    # On a busy machine the sides take turns, so they ran under different background load.
    busy = any(side.has_unreliable_timing for side in sides)
    is_exact = None not in summaries and not any(is_lower_bound(s, metric.path) for s in sides)
    return Row(
        label=_metric_row_label(metric, columns),
        cells=cells,
        note=_comparison_note(metric, summaries) if is_exact and not busy else "",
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
        if high not in (low, f"{AT_LEAST} {low}"):
            number, _, unit = low.partition(" ")
            has_same_unit = number[0].isdigit() and high.partition(" ")[2] == unit
            spread = f" ({number if has_same_unit else low} to {high})"
    return [Span(format_metric(metric, median)), Span(spread, "note")]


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
