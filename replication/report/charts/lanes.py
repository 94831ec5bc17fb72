"""Draws node roles, event markers and operation bars on the rows (lanes) of timeline diagrams."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from html import escape

from markupsafe import Markup

from replication.analysis.findings import SideFindings
from replication.analysis.records.diagrams import NodeMark, OperationMark
from replication.analysis.records.service import RolePeriod
from replication.report.charts import plot, svg
from replication.report.charts.series_timelines import seconds
from replication.report.documents import formats
from replication.report.documents.model import Chart
from replication.wording.amounts import format_exact_duration

NODES_SHOWN = 51  # the largest cluster of real processes
ROLES = ("leader", "follower", "candidate", "replica", "down", "paused")
ROLE_HEIGHT = 15
CLIENT_PITCH = 14
BAR_HEIGHTS = {"get": 5.0}  # reads are thin, all writes are thick
WRITE_HEIGHT = 9.0

# For each kind of mark: its SVG path, centred on its point, and its legend label.
_MARKS: dict[str, tuple[str, str]] = {
    "pre-vote": ("m0-4.5a4.5 4.5 0 1 1 0 9a4.5 4.5 0 1 1 0-9z", "requests pre-votes"),
    "stood": ("m0-5.5l5 9.5h-10z", "starts an election"),
    "pre-granted": ("m-4.5-.5l3.5 4l6-8", "grants a pre-vote"),
    "pre-refused": ("m-4-4l8 8m-8 0l8-8", "refuses a pre-vote"),
    "granted": ("m-4.5-.5l3.5 4l6-8", "grants its vote"),
    "refused": ("m-4-4l8 8m-8 0l8-8", "refuses its vote"),
    "leads": ("m0-6.5l6.5 6.5l-6.5 6.5l-6.5-6.5z", "becomes leader"),
    "suspects": ("m-4-4h8v8h-8z", "suspects a peer"),
    "trusts": ("m-4-4h8v8h-8zm1.5 4l2 2l3-4.5", "stops suspecting a peer"),
    "starts": ("m-3.5-5.5l9 5.5l-9 5.5z", "starts"),
    "lease": ("m-4.5 4h9m-9-8h9m-4.5 0v8", "gains or loses its lease"),
    "transfer": ("m-5-3h7m-3-3l4 3l-4 3m7 0h-7m3-3l-4 3l4 3", "transfers leadership"),
    "truncated": ("m0 5.5l-5-9.5h10z", "truncates its log"),
    "siblings": ("m-5-3h6v6h-6zm4 0h6v6h-6z", "stores siblings"),
    "resolved": ("m-5 0h10m-4-4l4 4l-4 4", "a write replaces siblings"),
    "dropped": (
        "m-4-4l8 8m-8 0l8-8m-9.5 4a5.5 5.5 0 1 1 11 0a5.5 5.5 0 1 1-11 0",
        "drops a version",
    ),
    "repaired": ("m-5 0h10m-5-5v10", "read repair"),
    "hint": ("m-4.5-4.5h9v9h-9zm0 0l4.5 4.5l4.5-4.5", "stores a hint for another node"),
    "undone": ("m4-4a5 5 0 1 0 1 4m-1-7v3.5h-3.5", "restores a deleted version"),
    "event": ("m0-3a3 3 0 1 1 0 6a3 3 0 1 1 0-6z", "other event"),
}
_SOLID = ("stood", "leads", "starts", "truncated")


@dataclass(frozen=True, slots=True)
class TimelineFrame:
    """One system's findings, with the scale that maps its timestamps to x coordinates."""

    side: SideFindings
    x: svg.LinearScale  # seconds after the load began -> coordinate

    def seconds(self, at_ns: int) -> float:
        return seconds(self.side, at_ns)

    def at(self, at_ns: int) -> float:
        return self.x.at(self.seconds(at_ns))


def diagram(title: str, drawing: Markup, marks: Iterable[NodeMark], note: str) -> Chart:
    """Return a diagram with the legend of its operations and of the ``marks`` that it has."""
    present = {event.kind if event.kind in _MARKS else "event" for event in marks}
    legend = plot.draw_legend(
        [
            (svg.rect(1, 3.5, 20, BAR_HEIGHTS["get"], "op ok", rx=2), "read"),
            (plot.swatch("op ok"), "write"),
            *((plot.swatch(f"op {outcome}"), outcome) for outcome in ("unknown", "fail")),
            (svg.path(["M9 1.5l4 4.5l-4 4.5"], "turn"), "switched to another node"),
            *((_marker(kind, 11, 6), mark_label(kind)) for kind in _MARKS if kind in present),
        ]
    )
    return Chart(title, legend + plot.scrollable(drawing), caption=note)


def role_marks(side: SideFindings, x: plot.Axis, pitch: float) -> Iterable[str]:
    """Yield a strip for each node, ``pitch`` apart, with its roles over time and its terms."""
    for node, middle in lane_centres(side.nodes[:NODES_SHOWN], 0, pitch).items():
        yield svg.text(node, -10, middle + 4, "end")
        for period in side.roles:
            start, end = seconds(side, period.start_ns), seconds(side, period.end_ns)
            if period.node != node or end <= x.scale.low or start >= x.scale.high:
                continue
            role = period.role if period.role in ROLES else "other"
            term = f", term {period.term}" if period.term else ""
            tooltip = svg.tooltip(f"{node}: {period.role}{term}, {start:.3f} s to {end:.3f} s")
            # Elections take milliseconds, and stay visible.
            box = {"x": x.left(start), "width": x.length(start, end, 0.2)}
            top = middle - ROLE_HEIGHT / 2
            yield svg.element(
                "rect", tooltip, **box, y=top, height=ROLE_HEIGHT, class_=f"role {role}"
            )
            left, right = x.scale.at(start), x.scale.at(end)
            if label := _role_label(period, (right - left) * plot.NOMINAL_WIDTH / 100):
                centre, css = f"{(left + right) / 2:.2f}%", f"role-text on-{role}"
                yield svg.element("text", escape(label), x=centre, y=middle + 4, class_=css)


def _role_label(period: RolePeriod, width: float) -> str:
    """Return the longest label that fits in ``width``; followers and replicas get none."""
    choices: list[str] = []
    if period.role == "leader":
        choices = [f"leader, term {period.term}", f"term {period.term}", str(period.term)]
    elif period.role not in ("follower", "replica"):
        choices = [period.role]
    return next((label for label in choices if svg.text_width(label, 10.5) <= width - 6), "")


def draw_mark(event: NodeMark, x: float, y: float, origin_ns: int) -> str:
    """Return the SVG marker of a node event, with the event's description as its tooltip."""
    tooltip = f"{event.node} {event.words}, at {formats.format_time(event.at_ns, origin_ns)}"
    return _marker(event.kind, x, y, tooltip)


def _marker(kind: str, x: float, y: float, tooltip: str = "") -> str:
    shape, _ = _MARKS.get(kind, _MARKS["event"])
    css = f"mark {'solid' if kind in _SOLID else 'open'} {kind}"
    return svg.element("path", svg.tooltip(tooltip), d=svg.move_to(x, y) + shape, class_=css)


def mark_label(kind: str) -> str:
    return _MARKS.get(kind, _MARKS["event"])[1]


def select_clients(operations: Iterable[OperationMark], limit: int) -> tuple[list[str], int]:
    """Choose which clients a diagram shows: return (their sorted names, number of omitted clients).

    With more than ``limit`` clients, those with the most errors, redirects and retries are chosen.
    """
    problems: dict[str, int] = {}
    for operation in operations:
        count = (operation.outcome != "ok") + operation.redirects + (operation.attempts > 1)
        problems[operation.client] = problems.get(operation.client, 0) + count
    chosen = sorted(problems, key=lambda name: (-problems[name], len(name), name))[:limit]
    return sorted(chosen, key=lambda name: (len(name), name)), len(problems) - len(chosen)


def lane_centres(names: Iterable[str], top: float, pitch: float) -> dict[str, float]:
    """Return the y coordinate of the centre of each name's row; rows are ``pitch`` apart."""
    return {name: top + row * pitch + pitch / 2 for row, name in enumerate(names)}


def client_lanes(
    frame: TimelineFrame,
    names: Sequence[str],
    operations: Iterable[OperationMark],
    top: float,
) -> Iterable[str]:
    """Yield the SVG elements of one row per client, with its operations drawn as bars.

    A chevron marks the time at which the client switched to another node.
    """
    rows = lane_centres(names, top, CLIENT_PITCH)
    for name, middle in rows.items():
        yield svg.text(name, frame.x.start - 10, middle + 4, "tick end")
        yield svg.line(frame.x.start, middle, frame.x.end, middle, "lane")
    for operation in operations:
        begun, ended = frame.seconds(operation.start_ns), frame.seconds(operation.end_ns)
        if operation.client not in rows or begun >= frame.x.high or ended <= frame.x.low:
            continue
        start, end, middle = (
            frame.at(operation.start_ns),
            frame.at(operation.end_ns),
            rows[operation.client],
        )
        yield operation_bar(operation, start, end, middle, frame.side.load_start_ns)
        switch_x = None if operation.turned_ns is None else frame.at(operation.turned_ns)
        if switch_x is not None and frame.x.start < switch_x < frame.x.end:
            chevron = f"{svg.move_to(switch_x - 2, middle - 4.5)}l4 4.5l-4 4.5"
            yield svg.path([chevron], "turn")


def operation_bar(
    operation: OperationMark, start: float, end: float, middle: float, origin_ns: int
) -> str:
    """Return the SVG bar of an operation: thin for a read, thick for a write.

    The colour and the pattern of the bar show the operation's outcome.
    """
    height = BAR_HEIGHTS.get(operation.kind, WRITE_HEIGHT)
    begun = formats.format_time(operation.start_ns, origin_ns)
    box = (start, middle - height / 2, max(end - start, 2.0), height)
    return svg.rect(*box, f"op {operation.outcome}", f"{operation.words}; started at {begun}", rx=2)


def time_axis(
    frame: TimelineFrame, zero_s: float, top: float, bottom: float, zero: str
) -> Iterable[str]:
    """Yield the SVG grid lines and tick labels of a time axis.

    The axis counts from ``zero_s``, given in seconds since the workload began. ``zero`` is the
    label of that origin.
    """
    shifted = svg.LinearScale(
        frame.x.low - zero_s, frame.x.high - zero_s, frame.x.start, frame.x.end
    )
    for second in shifted.ticks(9):
        x = shifted.at(second)
        yield svg.line(x, top, x, bottom + 4, "grid")
        after = format_exact_duration(round(abs(second) * 1e9))
        label = zero if abs(second) < 1e-9 else f"-{after}" if second < 0 else after
        yield svg.text(label, x, bottom + 17, "tick middle")
