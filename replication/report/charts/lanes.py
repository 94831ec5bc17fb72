"""Draws node roles, event markers and operation bars on the rows (lanes) of timeline diagrams."""

from collections.abc import Iterable
from html import escape

from markupsafe import Markup

from replication.analysis.findings import SideFindings
from replication.analysis.records.diagrams import NodeMark, OperationMark
from replication.analysis.records.service import RolePeriod
from replication.report.charts import plot, svg
from replication.report.charts.series_timelines import seconds
from replication.report.documents import formats
from replication.report.documents.model import Chart

NODES_SHOWN = 51  # the largest cluster of real processes
ROLES = ("leader", "follower", "candidate", "replica", "down", "paused")
ROLE_HEIGHT = 15
BAR_HEIGHTS = {"get": 5.0}  # reads are thin, all writes are thick
WRITE_HEIGHT = 9.0

# For each kind of mark: its SVG path, centred on its point, and its legend label.
_MARKS: dict[str, tuple[str, str]] = {
    "siblings": ("m-5-3h6v6h-6zm4 0h6v6h-6z", "stores siblings"),
    "resolved": ("m-5 0h10m-4-4l4 4l-4 4", "a write replaces siblings"),
    "dropped": (
        "m-4-4l8 8m-8 0l8-8m-9.5 4a5.5 5.5 0 1 1 11 0a5.5 5.5 0 1 1-11 0",
        "drops a version",
    ),
    "repaired": ("m-5 0h10m-5-5v10", "read repair"),
    "hint": ("m-4.5-4.5h9v9h-9zm0 0l4.5 4.5l4.5-4.5", "stores a hint for another node"),
    "undone": ("m4-4a5 5 0 1 0 1 4m-1-7v3.5h-3.5", "restores a deleted version"),
}


def diagram(title: str, drawing: Markup, marks: Iterable[NodeMark], note: str) -> Chart:
    """Return a diagram with the legend of its operations and of the ``marks`` that it has."""
    present = {event.kind for event in marks}
    legend = plot.draw_legend(
        [
            (svg.rect(1, 3.5, 20, BAR_HEIGHTS["get"], "op ok", rx=2), "read"),
            (plot.swatch("op ok"), "write"),
            *((plot.swatch(f"op {outcome}"), outcome) for outcome in ("unknown", "fail")),
            *((_marker(kind, 11, 6), _MARKS[kind][1]) for kind in _MARKS if kind in present),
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
    shape, _ = _MARKS[kind]
    return svg.element("path", svg.tooltip(tooltip), d=svg.move_to(x, y) + shape, class_="mark")


def lane_centres(names: Iterable[str], top: float, pitch: float) -> dict[str, float]:
    """Return the y coordinate of the centre of each name's row; rows are ``pitch`` apart."""
    return {name: top + row * pitch + pitch / 2 for row, name in enumerate(names)}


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
