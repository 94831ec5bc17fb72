"""Charts that compare metrics across systems. Each returns None if no series has its data."""

from collections import Counter
from collections.abc import Sequence

from replication.analysis.metrics.lookup import format_metric, path_segment
from replication.analysis.records.windows import DURING, window_name
from replication.plan.metrics import Unit, find_metric, metric_path
from replication.report.documents import plot
from replication.report.documents.model import Cell, Chart, Table
from replication.report.documents.series import Series
from replication.report.documents.tables import needs_control, series_by_row, value_line
from replication.report.svg import LinearScale
from replication.wording.amounts import MILLISECOND_NS, format_duration_ns, format_exact_ms

LOSS_METRICS = ("lost-writes", "lost-updates", "lww-discarded", "lost-elements", "lost-increments")
BarRow = tuple[str, Series, str]  # the label of a bar, its series and its metric
_CDF_POINTS = 200


def bar_chart(title: str, rows: Sequence[BarRow]) -> Chart | None:
    """Return a bar for each row: the median, with a dot for each run. Data loss is red."""
    present = [(*row, figure) for row in rows if (figure := row[1].figure(row[2]))]
    if not present:
        return None
    bars = [
        plot.Bar(
            label,
            "loss" if metric_path(metric) in map(metric_path, LOSS_METRICS) else series.family,
            figure.median.value,
            figure.text + _control_note(series, metric),
            [sample.value for sample in figure.spread] if len(figure.spread) > 1 else (),
        )
        for label, series, metric, figure in present
    ]
    known = find_metric(present[0][2])
    is_percentage = known is not None and known.unit is Unit.SHARE
    data: list[list[Cell]] = [
        [label, [value_line(series, metric)]] for label, series, metric, _ in present
    ]
    caption = f"Bars: {describe_provenance([row[1] for row in present])}."
    if spreads := {figure.spread[0].run.provenance for *_, figure in present if figure.spread[1:]}:
        caption += f" Dots: the individual {' and '.join(sorted(spreads))} runs."
    html = plot.draw_bars(bars, 1 if is_percentage else None)
    return Chart(title, html, Table(["", "Value"], data), caption)


def _control_note(series: Series, metric: str) -> str:
    control = series.control_figure(metric) if needs_control(metric) else None
    return "" if control is None else f" (no fault: {control.text})"


def describe_provenance(all_series: Sequence[Series]) -> str:
    """Return "measured" or "simulated", naming the exceptions if the series differ in that."""
    sources = {series.name: series.runs[0].provenance for series in all_series if series.runs}
    [(usual, _), *others] = Counter(sources.values()).most_common()
    exceptions = [
        f"{source} for {' and '.join(name for name in sources if sources[name] == source)}"
        for source, _ in others
    ]
    return ", but ".join([usual, *exceptions])


def availability_chart(title: str, all_series: Sequence[Series]) -> Chart | None:
    """Return the writes acknowledged during the fault, for each region or side of a partition."""
    rows: list[BarRow] = []
    for series in all_series:
        groups = series.runs[0].side.client_groups if series.runs else []
        for group in groups:
            metric = f"windows.{path_segment(window_name(DURING, group))}.writes.ok_share"
            rows.append((f"{series.name}: {group}", series, metric))
        if not groups:
            rows.append((series.name, series, "fault-writes-acknowledged"))
    return bar_chart(title, rows)


def nodes_chart(title: str, all_series: Sequence[Series], metric: str) -> Chart | None:
    """Return a metric as a function of the number of nodes, with one line for each system."""
    lines: dict[tuple[str, str], list[tuple[float, float]]] = {}
    for series in all_series:
        if figure := series.figure(metric):
            point = (len(figure.median.run.side.nodes), figure.median.value)
            lines.setdefault((series.family, series.system), []).append(point)
    if not lines:
        return None
    points = [point for line in lines.values() for point in line]
    sizes = sorted({nodes for nodes, _ in points})
    x = plot.Axis(
        LinearScale(sizes[0] - 0.5, sizes[-1] + 0.5, 0, 100), [(n, f"{n:g}") for n in sizes]
    )
    y = plot.linear_axis(
        1.1 * max(value for _, value in points),
        lambda value: format_metric(metric, value) if value else "0",
    )
    styles = line_styles([family for family, _ in lines])
    marks = []
    for css, ((family, _), line) in zip(styles, lines.items(), strict=True):
        marks.append(plot.polyline(x, y, sorted(line), css))
        for nodes, value in line:
            is_highest = value == max(other for size, other in points if size == nodes)
            marks.append(plot.dot(x, y, (nodes, value), family))
            text = format_metric(metric, value)
            marks.append(plot.label(x, y, (nodes, value), text, family, below=not is_highest))
    legend = plot.draw_legend(
        zip(map(plot.swatch, styles), (system for _, system in lines), strict=True)
    )
    html = legend + plot.draw_plot(x, y, marks, x_title="nodes")
    caption = f"Medians, {describe_provenance(all_series)}."
    return Chart(title, html, series_by_row(all_series, [(title, metric)]), caption)


def latency_chart(title: str, all_series: Sequence[Series], kind: str) -> Chart | None:
    """Return the cumulative latency distribution of each series; ``kind`` is "read" or "write"."""
    latencies: list[tuple[Series, list[float]]] = []
    for series in all_series:
        if series.runs:
            side = series.typical_run(f"{kind}-p50").side
            values = sorted(
                point.latency_ms
                for point in side.latency_points
                if point.outcome == "ok"
                and point.at_ns >= side.measure_start_ns
                and (point.kind == "get") == (kind == "read")
            )
            latencies += [(series, values)] if values else []
    if not latencies:
        return None
    x = plot.log_axis(
        [value for _, values in latencies for value in (values[0], values[-1])],
        format_exact_ms,
    )
    y = plot.linear_axis(100, lambda percent: f"{percent:g} %", 2)
    styles = line_styles([series.family for series, _ in latencies])
    marks, names = [], []
    for css, (series, values) in zip(styles, latencies, strict=True):
        ranks = sorted({*range(0, len(values), len(values) // _CDF_POINTS or 1), len(values) - 1})
        curve = [(values[rank], 100 * (rank + 1) / len(values)) for rank in ranks]
        marks.append(plot.polyline(x, y, curve, css))
        median = series.figure(f"{kind}-p50")
        middle = (
            median.text if median else format_duration_ns(values[len(values) // 2] * MILLISECOND_NS)
        )
        names.append(f"{series.name}: median {middle}")
    html = plot.draw_legend(zip(map(plot.swatch, styles), names, strict=True)) + plot.draw_plot(
        x, y, marks, x_title=f"{kind} latency (logarithmic)"
    )
    columns = [("Median", f"{kind}-p50"), ("p90", f"{kind}-p90"), ("p99", f"{kind}-p99")]
    caption = (
        f"Percentage of {kind}s that were at least this fast, {describe_provenance(all_series)}. "
        "A curve further left is faster."
    )
    return Chart(title, html, series_by_row(all_series, columns), caption)


def line_styles(families: Sequence[str]) -> list[str]:
    """Return a CSS class for each line: the colour of its family, dashed after the first."""
    return [
        f"line {family} dash{min(families[:index].count(family), 2)}"
        for index, family in enumerate(families)
    ]
