"""Chart of replica divergence over time: differing keys and unresolved sibling sets."""

from collections.abc import Iterable, Sequence

from replication.analysis.findings import SideFindings
from replication.report import formats, lanes, svg, timeline_chart
from replication.report.model import Summary

WIDTH = 1040
LEFT = 78
RIGHT = 12
PLOT_HEIGHT = 70
TITLE_HEIGHT = 22
HEAD_HEIGHT = 26
AXIS_HEIGHT = 30
SIDE_GAP = 18


TITLES = {
    "differing": "keys whose replicas differ",
    "siblings": "unresolved sibling sets",
}


def _divergence_time_series(side: SideFindings) -> dict[str, Sequence[tuple[int, int]]]:
    """Return a system's time series of divergent keys and of unresolved sibling sets, by name.

    Each point is (time in ns, count). A series that was not recorded is omitted.
    """
    by_name = {"differing": side.convergence.watched, "siblings": side.conflicts.open_sets}
    return {name: series for name, series in by_name.items() if series}


def draw_divergence(summary: Summary) -> str:
    """Return an SVG chart of each system's replica divergence over time, or "" without data."""
    heads = [head for head in summary.heads if _divergence_time_series(head.findings)]
    if not heads:
        return ""
    sides = [head.findings for head in heads]
    ends_ns = [side.settle_end_ns - side.load_start_ns for side in sides]
    sample_times = [at_ns for side in sides for at_ns, _ in side.convergence.watched]
    ends_ns += [at_ns - sides[0].load_start_ns for at_ns in sample_times]
    x = svg.LinearScale(
        0.0, max(*ends_ns, formats.SECOND_NS) / formats.SECOND_NS, LEFT, WIDTH - RIGHT
    )
    maxima = dict.fromkeys(TITLES, 1)
    for side in sides:
        for name, series in _divergence_time_series(side).items():
            maxima[name] = max(maxima[name], *(count for _, count in series))
    parts: list[str] = []
    top = 0.0
    for head in heads:
        bottom = (
            top
            + HEAD_HEIGHT
            + len(_divergence_time_series(head.findings)) * (PLOT_HEIGHT + TITLE_HEIGHT)
        )
        block = _draw_side(
            str(head), timeline_chart.TimelineFrame(head.findings, x), maxima, top, bottom
        )
        parts.append(svg.group(list(block), "side"))
        top = bottom + AXIS_HEIGHT + SIDE_GAP
    label = "Keys whose replicas differed and unresolved sibling sets over time"
    return svg.drawing(parts, WIDTH, top, label)


def _draw_side(
    title: str,
    frame: timeline_chart.TimelineFrame,
    maxima: dict[str, int],
    top: float,
    bottom: float,
) -> Iterable[str]:
    yield svg.text(title, LEFT, top + 16, "side-title")
    plots_top = plot_top = top + HEAD_HEIGHT
    yield from timeline_chart.fault_bands(frame, plots_top, bottom)
    yield from lanes.time_axis(frame, 0.0, plots_top, bottom, "0 s")
    for name, series in _divergence_time_series(frame.side).items():
        plot_top += TITLE_HEIGHT
        yield svg.text(TITLES[name], LEFT, plot_top - 7, "panel-title")
        scale = svg.LinearScale(0.0, maxima[name], plot_top + PLOT_HEIGHT, plot_top)
        ticks = [tick for tick in scale.ticks(3) if tick == round(tick)]
        yield from svg.horizontal_grid(scale, ticks, LEFT, WIDTH - RIGHT, "{:,.0f}".format)
        yield from _draw_step_line(frame, series, scale, name)
        plot_top += PLOT_HEIGHT
    converged_ns = frame.side.convergence.converged_ns
    if converged_ns is not None:
        at = frame.at(converged_ns)
        yield svg.line(at, plots_top, at, bottom, "converged")
        before = at + svg.text_width("converged") + 10 > frame.x.end
        label_x, end = (at - 6, " end") if before else (at + 6, "")
        yield svg.text("converged", label_x, plots_top + 12, f"converged-text{end}")


def _draw_step_line(
    frame: timeline_chart.TimelineFrame,
    series: Sequence[tuple[int, int]],
    scale: svg.LinearScale,
    name: str,
) -> Iterable[str]:
    """Yield the SVG paths that draw a time series as a step line with a filled area below it."""
    points = [(frame.at(at_ns), scale.at(count)) for at_ns, count in series]
    begin, end, base = (
        svg.format_coordinate(value) for value in (points[0][0], points[-1][0], scale.start)
    )
    stair = svg.move_to(*points[0])
    stair += "".join(
        f"H{svg.format_coordinate(x)}V{svg.format_coordinate(y)}" for x, y in points[1:]
    )
    yield svg.path([f"{stair}H{end}V{base}H{begin}Z"], f"area {name}")
    yield svg.path([stair], f"stair {name}")
    if name == "differing":
        yield svg.path([f"{svg.move_to(*point)}h0" for point in points], "look")
