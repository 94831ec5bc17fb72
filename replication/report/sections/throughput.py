"""The ratios, the curves and the nodes' shares of the work, of runs whose load ran in slices."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from statistics import median

from markupsafe import Markup

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.nodes.capacity import DRIVER_CORES_MAX, GENERATOR_CORES_MAX
from replication.history.load_slices import LoadSlice, SlicedLoad
from replication.plan.quantity import LowerBound
from replication.report.charts import plot
from replication.report.charts.load_curve import LoadCurve, LoadPoint, draw_load_curves
from replication.report.charts.svg import LinearScale
from replication.report.documents.model import Cell, Chart, Table
from replication.report.documents.series import RATIO, THROUGHPUT, Series, comparable
from replication.report.documents.tables import source_note
from replication.report.sections.capacity import CAPACITY_LIMIT, format_latency
from replication.wording.amounts import format_count, format_percentage, format_rate
from replication.wording.notes import Note, Priority
from replication.wording.phrases import pluralize

FAILED_SHARE_MAX = 0.01
_BAR_HEIGHT = 12


def slice_notes(sides: Iterable[SideFindings]) -> list[Note]:
    """Return, for each system, whether its client may have limited it or its requests failed."""
    by_system: dict[tuple[str, str, bool], list[SlicedLoad]] = {}
    for side in sides:
        if side.slices is not None and side.slices.measured:
            by_system.setdefault((side.title, side.family, side.is_external), []).append(
                side.slices
            )
    notes = []
    for (system, family, is_external), loads in by_system.items():
        share = max(load.generator_share for load in loads)
        if share >= (DRIVER_CORES_MAX if is_external else GENERATOR_CORES_MAX):
            text = (
                f"The client of {system} used up to {format_percentage(share, 2)} of a core, so "
                f"the throughput may be the client's limit, and {system} may serve more."
            )
            notes.append(Note(CAPACITY_LIMIT, text, Priority.EXPLANATION, family))
        failed = max(_failed_share(load.measured) for load in loads)
        if failed > FAILED_SHARE_MAX:
            text = (
                f"Up to {format_percentage(failed, 2)} of the requests to {system} failed. "
                "The throughput counts only the others. If the nodes were overloaded, lower "
                "workload.slices.in_flight, or workload.slices.latency if it is set."
            )
            notes.append(Note("failed-in-slices", text, side=family))
    return notes


def _failed_share(slices: Sequence[LoadSlice]) -> float:
    return sum(each.failed for each in slices) / max(sum(each.requests for each in slices), 1)


def ratio_notes(run: RunFindings) -> Iterator[Note]:
    """Yield the ratio of the throughputs of a run's two sides, if their slices were paired."""
    if len(run.sides) != 2 or not all(side.slices for side in run.sides.values()):
        return
    first, second = (Series.of([side]) for side in run.sides.values())
    first.relative_to = second
    figure = first.figure(RATIO + THROUGHPUT)
    if figure is None:
        return
    text = f"{first.system} had {figure.estimate} the throughput of {second.system}"
    if figure.samples[0].run.slice is None:
        text += ". They ran one after the other, so this includes the drift of the machine's speed."
    else:
        text += f", in {pluralize(len(figure.samples), 'pair')} of slices."
    yield Note("paired-ratio", text, Priority.EXPLANATION)


def _typical_loads(all_series: Sequence[Series]) -> Iterator[tuple[Series, SlicedLoad]]:
    """Yield each series that ran in slices, with those of its run with the median throughput."""
    for series in comparable(all_series):
        load = series.typical_run(THROUGHPUT).side.slices if series.runs else None
        if load is not None and load.measured:
            yield series, load


def throughput_chart(title: str, all_series: Sequence[Series]) -> Chart | None:
    """Return latency against throughput, with a point for each number of requests in flight."""
    loads = [*_typical_loads(all_series)]
    curves = []
    rows: list[list[Cell]] = []
    for series, load in loads:
        levels = _median_slices(load)
        rows += ([series.name, *_slice_cells(each)] for each in levels)
        if points := _points(levels):
            curves.append(LoadCurve(series.name, series.family, points))
    if not curves:
        return None
    html = draw_load_curves(curves, "p99", rate_name="answered requests")
    caption = source_note(series for series, _ in loads)
    caption += " Each point is the median of the slices with one number of requests in flight."
    data = Table(["", *_SLICE_COLUMNS], rows)
    return Chart(title or "Latency against throughput", html, data, caption)


def _median_slices(load: SlicedLoad) -> list[LoadSlice]:
    """Return the slice with the median throughput at each point of the curve, by ascending load."""
    groups: dict[int, list[LoadSlice]] = {}
    for each in load.curve:
        groups.setdefault(each.in_flight, []).append(each)
    # A wanted latency changes the number in flight from one measured slice to the next.
    in_flight = round(median(each.in_flight for each in load.measured))
    groups[in_flight] = load.measured
    middles = []
    for _, group in sorted(groups.items()):
        middles.append(sorted(group, key=lambda each: each.throughput_per_s)[len(group) // 2])
    return middles


def _points(levels: Sequence[LoadSlice]) -> list[LoadPoint]:
    """Return the points of the slices that served requests. A failure is drawn at the top."""
    latencies_ns = [ns for each in levels for ns in (each.p50_ns, each.p99_ns) if ns]
    failed_ms = LowerBound(2 * max(latencies_ns, default=0) / 1e6)
    points = []
    for each in levels:
        if each.p50_ns is not None:
            tail_ms = failed_ms if each.p99_ns is None else each.p99_ns / 1e6
            rate_per_s = float(f"{each.throughput_per_s:.3g}")  # it may label the axis
            points.append(LoadPoint(rate_per_s, each.p50_ns / 1e6, tail_ms))
    return points


_SLICE_COLUMNS = "In flight", "Throughput", "Median", "p99"


def _slice_cells(each: LoadSlice) -> list[Cell]:
    return [
        format_count(each.in_flight),
        format_rate(each.throughput_per_s, 2),
        format_latency(each.p50_ns),
        format_latency(each.p99_ns),
    ]


def slices_table(side: SideFindings) -> Table | None:
    """Return the measured slices of a side in time order."""
    if side.slices is None or not side.slices.measured:
        return None
    rows = [[*_slice_cells(each), format_count(each.failed)] for each in side.slices.measured]
    title = f"{side.title}: measured slices"
    return Table([*_SLICE_COLUMNS, "Failed"], rows, title, content="numbers")


def node_shares_chart(title: str, all_series: Sequence[Series]) -> Chart | None:
    """Return each node's share of the CPU time and of the bytes sent between nodes."""
    loads = [(series, load) for series, load in _typical_loads(all_series) if load.node_cpu_s]
    if not loads:
        return None
    nodes = [*dict.fromkeys(node for _, load in loads for node in load.node_cpu_s)]
    nodes.sort(key=lambda node: (len(node), node))
    bars = []
    rows: list[list[Cell]] = []
    for series, load in loads:
        for name, amounts in ("CPU time", load.node_cpu_s), ("bytes", load.node_sent_bytes):
            if shares := _shares(amounts):
                label = f"{series.name}: {name}"
                bars.append(_stacked_bar(label, series.family, shares))
                cells = (
                    f"{shares[node]:.0%}".replace("%", " %") if node in shares else ""
                    for node in nodes
                )
                rows.append([label, *cells])
    caption = source_note(series for series, _ in loads)
    caption += " Each part of a bar is one node, and the number is that of the busiest."
    title = title or "Each node's share of the CPU time and of the bytes sent to other nodes"
    return Chart(title, Markup().join(bars), Table(["", *nodes], rows), caption)


def _shares(amounts: Mapping[str, float]) -> dict[str, float]:
    total = sum(amounts.values())
    return {node: amount / total for node, amount in amounts.items()} if total else {}


def _stacked_bar(label: str, family: str, shares: Mapping[str, float]) -> Markup:
    x = plot.Axis(LinearScale(0, 1, 0, 100))
    marks, start = [], 0.0
    for position, share in enumerate(sorted(shares.values(), reverse=True)):
        marks.append(
            plot.band(x, start, start + share, f"{family} pale" if position % 2 else family)
        )
        start += share
    busiest = format_percentage(max(shares.values()), 2)
    return plot.bar_row(label, plot.frame(x, None, marks, _BAR_HEIGHT), busiest)
