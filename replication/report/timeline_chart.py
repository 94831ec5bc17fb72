"""Draws the timeline chart of the HTML report, with the compared systems one above the other.

Time 0 is the start of each system's workload, so the same operation or fault has the same position
for both. Both systems use the same scales, so lengths are comparable.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations

from markupsafe import Markup

from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.records.service import LatencyPoint, RolePeriod
from replication.history import FaultRecord
from replication.report import formats, svg
from replication.report.model import CheckResult, SideHeading, Summary

OUTCOMES = ("ok", "unknown", "fail")  # from the bottom of the stack up
BUCKETS_PER_S = 10  # of Availability.buckets
_BUCKET_NS = formats.SECOND_NS // BUCKETS_PER_S
BARS_MAX = 950  # more would be thinner than the screen can show
LOST_HEIGHT_MIN = 3  # a single lost write stays visible among thousands
FAULT_FONT_SIZE = 11.5
LANE_HEIGHT = 22
ROLE_HEIGHT = 18
NODES_SHOWN = 51  # the largest cluster of real processes
ROLES = ("leader", "follower", "candidate", "replica", "down", "paused")


@dataclass(frozen=True, slots=True)
class TimelineFrame:
    """One system's findings, with the scale that maps its timestamps to x coordinates."""

    side: SideFindings
    x: svg.LinearScale  # seconds after the load began -> coordinate

    def seconds(self, at_ns: int) -> float:
        """Return a history timestamp as seconds after the load began."""
        return (at_ns - self.side.load_start_ns) / formats.SECOND_NS

    def at(self, at_ns: int) -> float:
        """Return the x coordinate of a history timestamp."""
        return self.x.at(self.seconds(at_ns))


Bars = list[tuple[int, int, int]]  # ok, unknown and fail in intervals of equal length


def outcome_counts(side: SideFindings, buckets_per_bar: int) -> Bars:
    """Return the number of (ok, unknown, fail) operations for each bar of the outcome chart.

    Each bar covers ``buckets_per_bar`` intervals of 100 ms and counts both reads and writes. The
    bars start after the warm-up. Operations that completed after the workload ended count in the
    last bars.
    """
    totals = [[0, 0, 0] for _ in range(-(-bucket_count(side) // buckets_per_bar))]
    for name in ("reads", "writes"):
        group = side.availability.get(name)
        for index, (ok, fail, unknown) in enumerate(group.buckets if group else ()):
            total = totals[index // buckets_per_bar]
            total[0] += ok
            total[1] += unknown
            total[2] += fail
    return [(ok, unknown, fail) for ok, unknown, fail in totals]


def bucket_count(side: SideFindings) -> int:
    """Return the number of 100 ms intervals for which a system's outcomes were counted."""
    groups = [side.availability[name] for name in ("reads", "writes") if name in side.availability]
    return max((len(group.buckets) for group in groups), default=0)


def outcome_bars(
    frame: TimelineFrame, bar_counts: Bars, seconds: float, y: svg.LinearScale
) -> Iterable[str]:
    """Yield the SVG paths of a stacked bar chart of ok, unknown and failed operations per second.

    Each bar covers ``seconds`` seconds.
    """
    parts: dict[str, list[str]] = {outcome: [] for outcome in OUTCOMES}
    begin = frame.seconds(frame.side.measure_start_ns)
    width = frame.x.at(begin + seconds) - frame.x.at(begin)
    gap = 0.6 if width > 3 else 0
    for index, counts in enumerate(bar_counts):
        left = frame.x.at(begin + index * seconds)
        below = 0
        for outcome, amount in zip(OUTCOMES, counts, strict=True):
            if amount:
                bottom, top = y.at(below / seconds), y.at((below + amount) / seconds)
                parts[outcome].append(_rectangle_path(left, top, width - gap, bottom - top))
            below += amount
    for outcome in OUTCOMES:
        yield svg.path(parts[outcome], f"bar {outcome}")
        if outcome == "fail":  # hatched, so as not to rely on colour alone
            yield svg.path(parts[outcome], "hatched")
    totals = [sum(bar) for bar in bar_counts]
    peak = max(totals, default=0)
    if peak / seconds > y.high:  # the highest bar is clipped
        x = frame.x.at(begin + (totals.index(peak) + 1) * seconds)
        yield svg.text(f"▲ {formats.format_rate(peak / seconds)}", x + 4, y.end + 9, "peak")


def loss_bars(frame: TimelineFrame, seconds: float, y: svg.LinearScale) -> str:
    """Return the SVG path that marks lost writes in the bars in which they were acknowledged.

    Each bar covers ``seconds`` seconds. Writes of the warm-up are included.
    """
    origin_ns, bar_ns = frame.side.measure_start_ns, round(seconds * formats.SECOND_NS)
    lost: Counter[int] = Counter()
    for at_ns, count in frame.side.conflicts.losses_over_time:
        lost[(at_ns + _BUCKET_NS // 2 - origin_ns) // bar_ns] += count
    width = frame.x.at(seconds) - frame.x.at(0)
    parts = []
    for index, count in sorted(lost.items()):
        height = max(y.start - y.at(count / seconds), LOST_HEIGHT_MIN)
        left = frame.at(origin_ns + index * bar_ns)
        parts.append(
            _rectangle_path(left, y.start - height, width - (0.6 if width > 3 else 0), height)
        )
    return svg.path(parts, "bar lost")


def _rectangle_path(x: float, y: float, width: float, height: float) -> str:
    w = svg.format_coordinate(width)
    return f"{svg.move_to(x, y)}h{w}v{svg.format_coordinate(height)}h-{w}z"


# The shape of each kind of operation, drawn around its point; the colour is the outcome.
SHAPES = {
    "get": "h0",  # a stroke of no length with round ends: a dot
    "put": "m0-2.8l2.7 4.8h-5.4z",
    "delete": "m-2.2-2.2l4.4 4.4m-4.4 0l4.4-4.4",
    "compare-and-set": "m0-3l3 3l-3 3l-3-3z",
}
_OTHER_SHAPE = "m-2.2-2.2h4.4v4.4h-4.4z"


def operation_marker_css_class(kind: str) -> str:
    """Return the CSS class ("dot", "cross" or "shape") of the marker for an operation kind."""
    return {"get": "dot", "delete": "cross"}.get(kind, "shape")


def operation_marker_path(kind: str, x: float, y: float) -> str:
    """Return the SVG path commands that draw the marker for an operation of ``kind`` at (x, y)."""
    return svg.move_to(x, y) + SHAPES.get(kind, _OTHER_SHAPE)


def draw_latency_points(
    frame: TimelineFrame, points: list[LatencyPoint], y: svg.LogScale
) -> Iterable[str]:
    """Yield the SVG paths of the latency scatter plot, with unsuccessful operations on top."""
    parts: dict[tuple[str, str], list[str]] = {}
    for point in points:
        mark = operation_marker_path(point.kind, frame.at(point.at_ns), y.at(point.latency_ms))
        parts.setdefault((point.outcome, point.kind), []).append(mark)
    for outcome, kind in sorted(parts, key=lambda key: (OUTCOMES.index(key[0]), key[1])):
        marks = parts[outcome, kind]
        if operation_marker_css_class(kind) == "dot" and outcome != "ok":
            yield svg.path(marks, f"dot halo {outcome}")
        yield svg.path(marks, f"{operation_marker_css_class(kind)} {outcome}")


def draw_roles(frame: TimelineFrame, top: float, pitch: float = ROLE_HEIGHT) -> Iterable[str]:
    """Yield the SVG elements that show each node's roles over time and each leader's term.

    ``pitch`` is the distance between nodes; each strip is in the middle of its row.
    """
    for row, node in enumerate(frame.side.nodes[:NODES_SHOWN]):
        y = top + row * pitch + (pitch - ROLE_HEIGHT) / 2
        yield svg.text(node, frame.x.start - 10, y + 13, "tick end")
        for period in frame.side.roles:
            if period.node == node:
                yield from _draw_role_period(frame, period, y)


def _draw_role_period(frame: TimelineFrame, period: RolePeriod, y: float) -> Iterable[str]:
    begun, ended = frame.seconds(period.start_ns), frame.seconds(period.end_ns)
    if ended <= frame.x.low or begun >= frame.x.high:
        return
    start = frame.x.at(begun)
    width = max(frame.x.at(ended) - start, 2.0)  # elections take milliseconds, and stay visible
    role_class = period.role if period.role in ROLES else "other"
    origin = frame.side.load_start_ns
    term = f", term {period.term}" if period.term else ""
    title = (
        f"{period.node}: {period.role}{term}, "
        f"{formats.format_time(period.start_ns, origin)} to "
        f"{formats.format_time(period.end_ns, origin)}"
    )
    yield svg.rect(start, y + 1.5, width, ROLE_HEIGHT - 3, f"role {role_class}", title, rx=2)
    if label := _role_label(period, width):
        yield svg.text(label, start + width / 2, y + 13, f"role-text on-{role_class}")


def _role_label(period: RolePeriod, width: float) -> str:
    """Return the longest label for a role period that fits in ``width``, or "" if none fits.

    Periods as a follower or a replica never get a label.
    """
    choices: list[str] = []
    if period.role == "leader":
        choices = [f"leader, term {period.term}", f"term {period.term}", str(period.term)]
    elif period.role not in ("follower", "replica"):
        choices = [period.role]
    return next((label for label in choices if svg.text_width(label, 10.5) <= width - 6), "")


def fault_lanes(frame: TimelineFrame) -> list[list[FaultRecord]]:
    """Distribute the faults over as few chart rows as possible, so that nothing overlaps."""
    lanes: list[list[FaultRecord]] = []
    for fault in sorted(frame.side.faults, key=_fault_start):
        low, high = _fault_bar_and_label_x_range(frame, fault)
        for lane in lanes:
            others = [_fault_bar_and_label_x_range(frame, other) for other in lane]
            if all(high < start or low > end for start, end in others):
                lane.append(fault)
                break
        else:
            lanes.append([fault])
    return lanes


def _fault_bar_and_label_x_range(frame: TimelineFrame, fault: FaultRecord) -> tuple[float, float]:
    """Return the (left, right) x coordinates that a fault's bar and label occupy, with padding."""
    start, end = fault_x_range(frame, fault)
    label, x, class_ = _place_fault_label(frame, fault)
    width = svg.text_width(label, FAULT_FONT_SIZE)
    low, high = (x - width, x) if class_.endswith("end") else (x, x + width)
    return min(start, low), max(end, high) + 8


def _place_fault_label(frame: TimelineFrame, fault: FaultRecord) -> tuple[str, float, str]:
    """Return a fault's label, its x coordinate and its CSS class.

    The label goes inside the bar, else after it, else before it. If it fits in none of these
    places, it begins in the bar, or as far left as it must. Only a label that is wider than the
    chart is truncated.
    """
    start, end = fault_x_range(frame, fault)
    label = truncate_to_width(_fault_label(fault), frame.x.end - frame.x.start)
    width = svg.text_width(label, FAULT_FONT_SIZE)
    places = (
        (end - start - 12, start + 7, "fault-text"),
        (frame.x.end - end - 8, end + 6, "fault-text"),
        (start - 8, start - 6, "fault-text end"),
    )
    across = (width, min(start + 7, frame.x.end - width), "fault-text")
    _, x, class_ = next((option for option in places if option[0] >= width), across)
    return label, x, class_


def _fault_start(fault: FaultRecord) -> int:
    return fault.planned_ns if fault.injected_ns is None else fault.injected_ns


def fault_x_range(frame: TimelineFrame, fault: FaultRecord) -> tuple[float, float]:
    """Return the x coordinates of a fault's start and end; an unhealed fault ends with the run."""
    start = frame.at(_fault_start(fault))
    end_ns = frame.side.settle_end_ns if fault.healed_ns is None else fault.healed_ns
    return start, max(frame.at(end_ns), start + 1.5)


# The client list in a fault's description, such as " and clients c1, c4 ... c73 (25 in all)".
_CLIENTS = re.compile(r" and clients [\w-]+(?:(?:, | \.\.\. )[\w-]+)*(?: \(\d[^)]*\))?")


def _fault_label(fault: FaultRecord, whole: bool = False) -> str:
    label = fault.words
    if not whole:
        # Clients are partitioned along with their nodes; the bar's tooltip names them.
        label = _CLIENTS.sub("", label)
    if fault.injected_ns is None:
        return f"{fault.number}. {label} (not injected)"
    return f"{fault.number}. {label}" + ("" if fault.effective else " (no evidence)")


def fault_bands(frame: TimelineFrame, top: float, bottom: float) -> Iterable[str]:
    """Yield the SVG elements that shade the chart's background while each fault was active."""
    for fault in frame.side.faults:
        if fault.injected_ns is None:
            continue
        start, end = fault_x_range(frame, fault)
        yield svg.rect(start, top, end - start, bottom - top, "fault-band")
        yield svg.line(start, top, start, bottom, "fault-edge")
        yield svg.line(end, top, end, bottom, "fault-edge")


def fault_labels(frame: TimelineFrame, lanes: list[list[FaultRecord]], top: float) -> Iterable[str]:
    """Yield a labelled SVG bar for each fault, drawn above the plots."""
    origin = frame.side.load_start_ns
    for row, lane in enumerate(lanes):
        y = top + row * LANE_HEIGHT
        for fault in lane:
            start, end = fault_x_range(frame, fault)
            label = _fault_label(fault, whole=True)
            healed = "not healed" if fault.healed_ns is None else (
                f"healed at {formats.format_time(fault.healed_ns, origin)}"
            )  # fmt: skip
            title = f"{label}: at {formats.format_time(_fault_start(fault), origin)}, {healed}"
            proven = "" if fault.effective else " unproven"
            yield svg.rect(
                start, y + 2, end - start, LANE_HEIGHT - 6, f"fault-bar{proven}", title, 2
            )
            text, x, class_ = _place_fault_label(frame, fault)
            yield svg.text(text, x, y + 14, class_)


def truncate_to_width(label: str, width: float) -> str:
    """Shorten ``label`` with an ellipsis until its estimated drawn width fits in ``width``."""
    while svg.text_width(label) > width and len(label) > 2:
        label = label[:-2].rstrip() + "…"
    return label


ROW_HEIGHT = 15
FONT_SIZE = 12.5  # assumed for bold text
GAP = 6  # between a flag's line and its label
MARGIN = 8  # between labels in one row


@dataclass(slots=True)
class ViolationFlag:
    """Marker of a violation: a vertical line at ``x`` with a label; row 0 is the top row."""

    x: float
    words: str
    class_: str
    anchor: str
    label_on_left: bool = False  # the label is to the left of the line
    row: int = 0

    @property
    def span(self) -> tuple[float, float]:
        """Return the x range of the label, including a margin."""
        width = svg.text_width(self.words, FONT_SIZE) + GAP + MARGIN
        return (self.x - width, self.x) if self.label_on_left else (self.x, self.x + width)


def place_flags(flags: list[ViolationFlag], width: float) -> int:
    """Position the labels of violation markers without overlaps; return the number of rows used.

    This sets ``row`` and ``label_on_left`` of each flag.

    A line runs from its row down to the bottom. The last few flags have their labels on the left,
    the others on the right. The split is chosen to fit within ``width``, then to avoid overlaps,
    then to use the fewest rows. Returns the number of rows.
    """
    ordered = sorted(flags, key=lambda flag: flag.x)

    def cost(turned: int) -> tuple[int, int, int]:
        _assign_flag_rows(ordered, turned)
        outside = sum(flag.span[0] < 0 or flag.span[1] > width + MARGIN for flag in ordered)
        overlaps = sum(_flags_overlap(one, other) for one, other in combinations(ordered, 2))
        return outside, overlaps, max((flag.row for flag in ordered), default=-1) + 1

    best = min(range(len(ordered) + 1), key=cost)
    return cost(best)[2]


def _assign_flag_rows(ordered: list[ViolationFlag], left_count: int) -> None:
    """Assign each flag a row; the last ``left_count`` flags get their label left of their line."""
    front = len(ordered) - left_count
    placed: list[ViolationFlag] = []
    # In this order, a flag in a new bottom row overlaps no flag whose label is on the same side.
    for flag in (*ordered[:front], *reversed(ordered[front:])):
        flag.label_on_left = len(placed) >= front
        rows = max((other.row for other in placed), default=-1)
        for flag.row in range(rows + 2):
            if not any(_flags_overlap(flag, other) for other in placed):
                break
        placed.append(flag)


def _flags_overlap(one: ViolationFlag, other: ViolationFlag) -> bool:
    """Return whether the labels of two flags overlap, or a line crosses the other's label."""
    upper, lower = (one, other) if one.row <= other.row else (other, one)
    (upper_low, upper_high), (low, high) = upper.span, lower.span
    if upper.row == lower.row:
        return upper_low < high and low < upper_high
    return low < upper.x < high


def violation_flags(frame: TimelineFrame, judgements: Iterable[CheckResult]) -> list[ViolationFlag]:
    """Return a chart marker for the first violation found by each check."""
    flags = []
    for judgement in judgements:
        for witness in judgement.witnesses[:1]:
            if judgement.finding.verdict is not Verdict.VIOLATED or witness.at_s is None:
                continue
            x = frame.x.at(witness.at_s)
            label = f"{judgement.mark[0]} {judgement.finding.title}"
            kind = "promised" if judgement.finding.promised else "unpromised"
            flags.append(ViolationFlag(x, label, kind, witness.anchor))
    return flags


def draw_flag(flag: ViolationFlag, top: float, bottom: float) -> str:
    """Return the SVG of a violation marker, which links to the violation's details."""
    y = top + flag.row * ROW_HEIGHT
    x, side = (flag.x - GAP, " end") if flag.label_on_left else (flag.x + GAP, "")
    drawn = svg.line(flag.x, y + 2, flag.x, bottom, f"violation {flag.class_}")
    drawn += svg.text(flag.words, x, y + 12, f"violation-text {flag.class_}{side}")
    return svg.element("a", drawn, href=f"#{flag.anchor}")


WIDTH = 1040
LEFT = 78
RIGHT = 12
OUTCOMES_HEIGHT = 96
LATENCY_HEIGHT = 150
HEAD_HEIGHT = 30
PANEL_TITLE_HEIGHT = 22
AXIS_HEIGHT = 34
SIDE_GAP = 22


class TimelineScales:
    """The axis ranges and bar data of the timeline chart, shared by all compared systems."""

    def __init__(self, sides: Mapping[str, SideFindings]) -> None:
        """Compute axis ranges that fit all systems, even for a run without operations."""
        ends = [side.settle_end_ns - side.load_start_ns for side in sides.values()]
        self.seconds = max([*ends, formats.SECOND_NS]) / formats.SECOND_NS
        buckets_max = max((bucket_count(side) for side in sides.values()), default=0)
        joined = max(-(-buckets_max // BARS_MAX), 1)
        self.bars = {name: outcome_counts(side, joined) for name, side in sides.items()}
        self.bar_seconds = joined / BUCKETS_PER_S
        self.rate_max = _rate_axis_max(
            [sum(bar) / self.bar_seconds for series in self.bars.values() for bar in series]
        )
        self.latency_ms = svg.log_range(
            [point.latency_ms for side in sides.values() for point in side.latency_points]
        )


def _rate_axis_max(rates: list[float]) -> float:
    """Return the top of the rate axis: the peak, unless a few bars are far higher than the rest.

    After an outage the backlog is served at once, and that peak must not flatten the rest of the
    run. Higher bars are clipped and labelled with their rate.
    """
    ascending = sorted(rate for rate in rates if rate)
    if not ascending:
        return 1.0
    usual = ascending[len(ascending) * 19 // 20 if len(ascending) > 20 else -1]
    return svg.nice_ceiling(min(ascending[-1], usual * 1.4), 3)


def draw_overview(summary: Summary) -> Markup:
    """Return the overview chart, which shows only outcomes, lost writes and faults.

    It defines the hatch pattern that all charts on the page use.
    """
    hatch = svg.element("path", d="M0 4L4 0", class_="hatch-line")
    pattern = svg.element(
        "pattern", hatch, id="hatch", width=4, height=4, patternUnits="userSpaceOnUse"
    )
    blocks = _layout_side_panels(summary, TimelineScales(summary.run.sides), whole=False)
    return _render_panels_svg(
        [svg.element("defs", pattern)],
        blocks,
        "Operations acknowledged, failed and unknown on each side over time",
    )


def draw_timeline(summary: Summary) -> tuple[Markup, dict[str, object]]:
    """Return (SVG timeline chart, data from which the page's JavaScript shows tooltips)."""
    scales = TimelineScales(summary.run.sides)
    blocks = _layout_side_panels(summary, scales, whole=True)
    label = "Outcomes, latency and roles of both sides over time; the tables contain the same data"
    axis = {"left": LEFT, "right": WIDTH - RIGHT, "span": scales.seconds}
    marks = [block.tooltip_data() for block in blocks]
    data = {"axis": axis, "seconds": scales.bar_seconds, "sides": marks}
    return _render_panels_svg([], blocks, label, id="figure"), data


def _layout_side_panels(summary: Summary, scales: TimelineScales, whole: bool) -> list[SidePanels]:
    """Lay out the chart panels of each system, one system below the other.

    If ``whole`` is False, only the faults and the operation outcomes are included.
    """
    blocks: list[SidePanels] = []
    top = 0.0
    for head in summary.heads:
        blocks.append(SidePanels(summary, head, scales, top, whole))
        top = blocks[-1].bottom + (SIDE_GAP if whole else 0)
    return blocks


def _render_panels_svg(
    parts: list[str], blocks: Sequence[SidePanels], label: str, **attributes: str
) -> Markup:
    parts += [svg.group(list(block.draw()), "side") for block in blocks]
    height = max((block.bottom for block in blocks), default=1)
    return svg.drawing(parts, WIDTH, height, label, **attributes)


class SidePanels:
    """One system's part of the timeline chart: faults, outcomes, latency, roles and time axis."""

    def __init__(
        self, summary: Summary, head: SideHeading, scales: TimelineScales, top: float, whole: bool
    ) -> None:
        """Lay out the panels from ``top`` down; unless ``whole``, omit latency and node roles."""
        self.whole, self.scales, self.top = whole, scales, top
        self.name, self.title = head.side, str(head) if whole else head.title
        self.frame = frame = TimelineFrame(
            head.findings, svg.LinearScale(0.0, scales.seconds, LEFT, WIDTH - RIGHT)
        )
        self.lanes = fault_lanes(frame)
        self.lanes_top = top + HEAD_HEIGHT
        self.flags_top = self.lanes_top + len(self.lanes) * LANE_HEIGHT
        judgements = [
            judgement
            for judgement in summary.check_results
            if whole and judgement.side == head.side
        ]
        self.flags = violation_flags(frame, judgements)
        self.plots_top = self.flags_top + place_flags(self.flags, WIDTH) * ROW_HEIGHT
        outcomes_top = self.plots_top + PANEL_TITLE_HEIGHT
        self.rate = svg.LinearScale(
            0.0, scales.rate_max, outcomes_top + OUTCOMES_HEIGHT, outcomes_top
        )
        latency_top = self.rate.start + PANEL_TITLE_HEIGHT + 6
        self.latency = svg.LogScale(*scales.latency_ms, latency_top + LATENCY_HEIGHT, latency_top)
        self.roles_top = self.latency.start + PANEL_TITLE_HEIGHT + 6
        rows = len(frame.side.nodes[:NODES_SHOWN])
        roles_bottom = self.roles_top + rows * ROLE_HEIGHT
        self.plots_bottom = roles_bottom if whole else self.rate.start
        self.bottom = self.plots_bottom + AXIS_HEIGHT

    def draw(self) -> Iterable[str]:
        """Yield the SVG elements of all panels, background first."""
        yield svg.text(self.title, LEFT, self.top + 16, "side-title")
        if lost := sum(count for _, count in self.frame.side.conflicts.losses_over_time):
            label = f"{formats.pluralize(lost, 'acknowledged write')} lost or overwritten"
            yield svg.text(label, WIDTH - RIGHT, self.top + 16, "lost-text end")
        yield from self._shade_unmeasured_phases()
        yield from fault_bands(self.frame, self.flags_top, self.plots_bottom)
        yield from self._time_axis()
        yield from self._draw_outcome_panel()
        if self.whole:
            yield from self._draw_latency_panel()
            yield from self._draw_role_panel()
        yield from fault_labels(self.frame, self.lanes, self.lanes_top)
        for flag in self.flags:
            yield draw_flag(flag, self.flags_top, self.plots_bottom)

    def _draw_role_panel(self) -> Iterable[str]:
        shown, nodes = len(self.frame.side.nodes[:NODES_SHOWN]), len(self.frame.side.nodes)
        subject = "each node" if shown == nodes else f"the first {shown} of {nodes:,} nodes"
        yield self._panel_title(f"role of {subject}", self.roles_top)
        yield from draw_roles(self.frame, self.roles_top)

    def tooltip_data(self) -> dict[str, object]:
        """Return the numbers and labels from which the page's JavaScript builds the tooltips."""
        side = self.frame.side
        kinds = sorted({point.kind for point in side.latency_points})
        outcomes = sorted({point.outcome for point in side.latency_points})
        points = [
            [
                round(self.frame.at(point.at_ns), 1),
                round(self.latency.at(point.latency_ms), 1),
                round(point.latency_ms, 3),
                outcomes.index(point.outcome),
                kinds.index(point.kind),
                point.operation,
            ]
            for point in side.latency_points
        ]
        return {
            "side": self.title,
            "top": round(self.plots_top, 1),
            "bottom": round(self.plots_bottom, 1),
            "start": self.frame.seconds(side.measure_start_ns),
            "buckets": self.scales.bars[self.name],
            "kinds": kinds,
            "outcomes": outcomes,
            "points": points,
        }

    def _panel_title(self, title: str, panel_top: float) -> str:
        return svg.text(title, LEFT, panel_top - 7, "panel-title")

    def _shade_unmeasured_phases(self) -> Iterable[str]:
        """Shade the phases that the metrics exclude: warm-up and settling."""
        side = self.frame.side
        for name, start_ns, end_ns in (
            ("warm-up", side.load_start_ns, side.measure_start_ns),
            ("settling", side.load_end_ns, side.settle_end_ns),
        ):
            start, end = self.frame.at(start_ns), self.frame.at(end_ns)
            if end - start < 1:
                continue
            height = self.plots_bottom - self.plots_top
            yield svg.rect(start, self.plots_top, end - start, height, "phase")
            if svg.text_width(name, 10) <= end - start:
                high = self.rate.end + 14  # above the lost writes of the warm-up
                yield svg.text(name, (start + end) / 2, high, "phase-text")

    def _time_axis(self) -> Iterable[str]:
        for second in self.frame.x.ticks(12):
            x = self.frame.x.at(second)
            yield svg.line(x, self.plots_top, x, self.plots_bottom + 4, "grid")
            yield svg.text(f"{second:g} s", x, self.plots_bottom + 17, "tick middle")
        if self.whole:
            title = "time since the workload started"
            yield svg.text(title, WIDTH - RIGHT, self.plots_bottom + 31, "panel-title end")

    def _draw_outcome_panel(self) -> Iterable[str]:
        yield self._panel_title("outcomes, operations per second", self.rate.end)
        ticks = self.rate.ticks(3)
        yield from svg.horizontal_grid(self.rate, ticks, LEFT, WIDTH - RIGHT, "{:,.10g}/s".format)
        counts = self.scales.bars[self.name]
        yield from outcome_bars(self.frame, counts, self.scales.bar_seconds, self.rate)
        yield loss_bars(self.frame, self.scales.bar_seconds, self.rate)
        if not counts:
            middle = (self.rate.start + self.rate.end) / 2
            yield svg.text("no operation was measured", (LEFT + WIDTH) / 2, middle, "phase-text")

    def _draw_latency_panel(self) -> Iterable[str]:
        title = "latency from the scheduled start, log scale"
        if self.frame.side.simulated_disks and not self.frame.side.latency_points:
            title = "latency not shown: simulated disks are not comparable with real ones"
        yield self._panel_title(title, self.latency.end)
        ticks = self.latency.ticks()
        yield from svg.horizontal_grid(
            self.latency, ticks, LEFT, WIDTH - RIGHT, formats.format_exact_ms
        )
        yield from draw_latency_points(self.frame, self.frame.side.latency_points, self.latency)
