"""Charts over the time of one run: outcomes, latency, node roles and divergence of the replicas.

Time 0 is the start of each system's workload, so the same operation or fault has the same position
for both. Both systems use the same scales, so lengths are comparable.
"""

import json
from collections.abc import Iterator, Sequence
from html import escape
from importlib.resources import files
from itertools import pairwise

from markupsafe import Markup

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.losses import describe_losses
from replication.checker.findings import Verdict
from replication.report.charts import lanes, plot, series_timelines, svg
from replication.report.charts.series_timelines import fault_bands, seconds
from replication.report.charts.svg_file import svg_file
from replication.report.charts.witness_chart import witness_anchor
from replication.report.documents.formats import format_time, verdict_symbol
from replication.report.documents.model import Chart
from replication.wording.amounts import format_exact_ms, format_rate

BARS_MAX = 240
_OPTIONAL_OUTCOMES = series_timelines.RARE_MEANINGS | series_timelines.LOSS_MEANINGS
OUTCOMES = {
    "kept": "ok",
    "unknown": "unknown",
    "fail": "fail",
    **_OPTIONAL_OUTCOMES,
}
_OUTCOMES_HEIGHT = 96
_LATENCY_HEIGHT = 150
_DIVERGENCE_HEIGHT = 70
_ROLE_PITCH = 18


def _time_axis(sides: Sequence[SideFindings], *more_seconds: float) -> plot.Axis:
    end = max(1, *(seconds(side, side.settle_end_ns) for side in sides), *more_seconds)
    return plot.range_axis(0, end, "{:g} s".format, 8)


def _fault_annotations(side: SideFindings) -> Iterator[plot.Annotation]:
    for fault in side.faults:
        start_ns = fault.planned_ns if fault.injected_ns is None else fault.injected_ns
        # The description of a partition also lists its clients, so it is left to the tooltip.
        groups = (", ".join(name for name in group if name in side.nodes) for group in fault.sides)
        text = f"{fault.kind}: {' | '.join(groups)}" if fault.sides else fault.words
        text = f"{fault.number}. {text}"
        if fault.injected_ns is None or not fault.effective:
            text += " (not injected)" if fault.injected_ns is None else " (no evidence)"
        healed = f"healed at {format_time(fault.healed_ns, side.load_start_ns)}"
        yield plot.Annotation(
            seconds(side, start_ns),
            seconds(side, fault.healed_ns or side.settle_end_ns),
            text,
            "fault" if fault.effective else "fault unproven",
            f"{fault.words}: at {format_time(start_ns, side.load_start_ns)}, "
            f"{healed if fault.healed_ns else 'not healed'}",
        )


def _violation_annotations(side: SideFindings) -> Iterator[plot.Annotation]:
    """Yield the first violation that each check found, with a link to its details."""
    for finding in side.findings.values():
        for witness in finding.witnesses[:1]:
            if finding.verdict is Verdict.VIOLATED and witness.at_ns is not None:
                at = seconds(side, witness.at_ns)
                symbol = verdict_symbol(finding.verdict, finding.promised)
                text = f'{symbol} First violation of "{finding.title}"'
                css = "violation" if finding.promised else "anomaly"
                yield plot.Annotation(at, at, text, css, href=f"#{witness_anchor(side, finding)}")


def _background(side: SideFindings, x: plot.Axis) -> Iterator[str]:
    """Shade the faults, and the phases that the metrics exclude: warm-up and settling."""
    for name, start_ns, end_ns in (
        ("warm-up", side.load_start_ns, side.measure_start_ns),
        ("settling", side.load_end_ns, side.settle_end_ns),
    ):
        start, end = seconds(side, start_ns), seconds(side, end_ns)
        yield plot.band(x, start, end, "phase")
        width = (x.scale.at(end) - x.scale.at(start)) * plot.NOMINAL_WIDTH / 100
        if svg.text_width(name) <= width:
            yield svg.element("text", name, x=x.left((start + end) / 2), y=13, class_="middle")
    yield from fault_bands(side, x)


class _OutcomePanels:
    """The operations per second of each side by outcome, on shared axes."""

    def __init__(self, run: RunFindings) -> None:
        self.sides = list(run.sides.values())
        self.x = _time_axis(self.sides)
        layers = [series_timelines.outcome_layers(side, ("reads", "writes")) for side in self.sides]
        self.bar_s, stacks = series_timelines.stack_bars(self.sides, layers, BARS_MAX)
        self.stacks = {side.family: stack for side, stack in zip(self.sides, stacks, strict=True)}
        self.drawn = {css for css in _OPTIONAL_OUTCOMES if any(own[css] for own in layers)}
        # After an outage the backlog is served at once, and that peak must not flatten the rest
        # of the run. Higher bars are clipped and labelled with their rate.
        rates = sorted(bar.total() / self.bar_s for stack in stacks for bar in stack if bar) or [1]
        usual = rates[len(rates) * 19 // 20 if len(rates) > 20 else -1]
        self.y = plot.linear_axis(min(rates[-1], usual * 1.4), "{:,.10g}/s".format, 3)

    def title(self, side: SideFindings) -> str:
        if not any(side.operations.values()):
            return f"{side.title}: nothing was measured"
        losses = describe_losses(side) if self.drawn & series_timelines.LOSS_MEANINGS.keys() else ""
        return f"{side.title}: {losses}" if losses else side.title

    def marks(self, side: SideFindings) -> Iterator[str]:
        stack = self.stacks[side.family]
        yield from _background(side, self.x)
        yield from series_timelines.stacked_marks(
            self.x, self.y, stack, self.bar_s, OUTCOMES, rates=True
        )
        rates = [bar.total() / self.bar_s for bar in stack]
        if (peak := max(rates, default=0)) > self.y.scale.high:
            top = (rates.index(peak) + 1.5) * self.bar_s, peak
            yield plot.label(self.x, self.y, top, f"▲ {format_rate(peak)}", "start", below=True)

    def legend(self) -> list[tuple[str, str]]:
        unused = _OPTIONAL_OUTCOMES.keys() - self.drawn
        meanings = {css: text for css, text in OUTCOMES.items() if css not in unused}
        return [(plot.swatch(css), text) for css, text in {**meanings, "fault": "fault"}.items()]


def outcomes_chart(run: RunFindings) -> Chart:
    """Return the outcomes of each side's operations over time, with its lost writes and faults."""
    panels = _OutcomePanels(run)
    html = Markup()
    for side in panels.sides:
        above, _ = plot.annotations(panels.x, _fault_annotations(side))
        html += plot.draw_plot(
            panels.x,
            panels.y,
            panels.marks(side),
            title=panels.title(side),
            height=_OUTCOMES_HEIGHT,
            above=above,
        )
    html = plot.scrollable(html) + plot.draw_legend(panels.legend())
    return Chart("", html, caption="Operations per second, by the time since the workload began.")


def outcomes_svg(run: RunFindings) -> str:
    """Return the chart of the outcomes as a standalone SVG file."""
    panels, left, top = _OutcomePanels(run), 60, 0.0
    parts = [(files("replication.report") / "templates/hatch.svg").read_text(encoding="utf-8")]
    for side in panels.sides:
        parts.append(svg.text(panels.title(side), left, top + 20, "side-title"))
        top += 28
        plotted = plot.frame(panels.x, panels.y, panels.marks(side), _OUTCOMES_HEIGHT)
        for drawn, height in (
            plot.annotations(panels.x, _fault_annotations(side)),
            (plotted, _OUTCOMES_HEIGHT + 26),
        ):
            parts.append(svg.element("svg", drawn, x=left, y=top, width=plot.NOMINAL_WIDTH))
            top += height
    width = plot.NOMINAL_WIDTH + left + 20
    return svg_file(parts, width, top, "Outcomes of operations over time", class_="figure")


def timeline_chart(run: RunFindings) -> Chart:
    """Return each side's outcomes, the latency of each operation and the role of each node."""
    panels = _OutcomePanels(run)
    x, sides = panels.x, panels.sides
    latencies = [point.latency_ms for side in sides for point in side.latency_points]
    y = plot.log_axis(latencies, format_exact_ms)
    roles = {period.role for side in sides for period in side.roles}
    html = Markup()
    for side in sides:
        violations = [*_violation_annotations(side)]
        lines = [plot.band(x, item.start, item.end, item.css) for item in violations]
        above, _ = plot.annotations(x, [*_fault_annotations(side), *violations])
        title = f"{side.title}: operations per second"
        marks = [*panels.marks(side), *lines]
        html += plot.draw_plot(
            x, panels.y, marks, title=title, height=_OUTCOMES_HEIGHT, above=above
        )
        title = f"{side.title}: latency from the scheduled start (logarithmic)"
        if side.simulated_disks and not side.latency_points:
            title = "Latency not shown: simulated disks are not comparable with real ones"
        marks = [*_background(side, x), *lines, *_latency_marks(side, x, y)]
        html += plot.draw_plot(x, y, marks, title=title, height=_LATENCY_HEIGHT)
        nodes, shown = len(side.nodes), min(len(side.nodes), lanes.NODES_SHOWN)
        subject = "each node" if shown == nodes else f"the first {shown} of {nodes:,} nodes"
        marks = [*lanes.role_marks(side, x, _ROLE_PITCH), *lines]
        title = f"{side.title}: role of {subject}"
        html += plot.draw_plot(x, None, marks, title=title, height=shown * _ROLE_PITCH)
    legend = [
        *panels.legend(),
        *((plot.swatch(f"dots key {kind}"), kind) for kind in ("read", "write")),
        *((plot.swatch(f"role {role}"), role) for role in lanes.ROLES if role in roles),
    ]
    caption = "By the time since the workload began."
    return Chart("", plot.draw_legend(legend) + plot.scrollable(html), caption=caption)


def _latency_marks(side: SideFindings, x: plot.Axis, y: plot.Axis) -> Iterator[str]:
    """Yield the dots, with unsuccessful operations on top, and the data of their tooltips."""
    groups: dict[tuple[str, str], list[plot.Point]] = {}
    rows = []
    for point in sorted(side.latency_points, key=lambda point: not point.is_served):
        at, latency_ms = seconds(side, point.at_ns), point.latency_ms
        groups.setdefault((point.result, point.kind), []).append((at, latency_ms))
        group = list(groups).index((point.result, point.kind))
        height = round(y.scale.at(latency_ms), 1)
        rows.append([round(at, 3), height, round(latency_ms, 3), group, point.operation])
    for (outcome, kind), points in groups.items():
        yield plot.dots(x, y, points, f"{outcome} {'read' if kind == 'get' else 'write'}")
    data = {"seconds": x.scale.high, "groups": list(groups), "points": rows}
    yield svg.element("metadata", escape(json.dumps(data, separators=(",", ":")), quote=False))


def divergence_chart(run: RunFindings) -> Chart | None:
    """Return the keys whose replicas differ and the unresolved sibling sets over time."""
    panels = [
        (side, css, title, counts)
        for side in run.sides.values()
        for css, title, counts in (
            ("differing", "keys whose replicas differ", side.convergence.watched),
            ("sibling", "unresolved sibling sets", side.conflicts.open_sets),
        )
        if counts
    ]
    if not panels:
        return None
    x = _time_axis([*run.sides.values()], *(seconds(p[0], p[3][-1][0]) for p in panels))
    html = Markup()
    for side, css, title, counts in panels:
        y = plot.count_axis(max(n for p in panels if p[1] == css for _, n in p[3]))
        points = [(seconds(side, at_ns), count) for at_ns, count in counts]
        steps = [corner for a, b in pairwise(points) for corner in (a, (b[0], a[1]))]
        marks = [*fault_bands(side, x), plot.polyline(x, y, [*steps, points[-1]], f"line {css}")]
        marks += [plot.dots(x, y, points, css)] if css == "differing" else []
        if side.convergence.converged_ns is not None:
            at = seconds(side, side.convergence.converged_ns)
            marks.append(plot.band(x, at, at, "converged"))
            marks.append(plot.label(x, y, (at, y.scale.high), "converged", "converged"))
        title = f"{side.title}: {title}"
        html += plot.draw_plot(x, y, marks, title=title, height=_DIVERGENCE_HEIGHT)
    caption = ""
    if any(fault.takes_down for side in run.sides.values() for fault in side.faults):
        caption = (
            "A node that is down is not compared, so the keys it missed count from its return."
        )
    return Chart("", html, caption=caption)
