"""Draws a detailed timeline of each failover.

The compared systems are aligned at the time of the fault. The timeline has a row per node and per
client. A leader-based system also gets a magnified panel of its election, which is too short to see
at the scale of the whole failover.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace

from markupsafe import Markup

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.records.diagrams import FailoverDiagram
from replication.analysis.records.service import Failover
from replication.report.charts import lanes, plot, svg
from replication.report.documents.model import Chart
from replication.wording.amounts import SECOND_NS, format_duration_ns
from replication.wording.phrases import pluralize

WIDTH = 1040
LEFT = 78
RIGHT = 14
HEAD_HEIGHT = 30
NODE_PITCH = 22
LARGE_PITCH = 34
AXIS_HEIGHT = 30
PANEL_GAP = 20
CLIENTS_GAP = 10
CLIENTS_MAX = 16
MIN_SPAN_NS = 200_000_000
LABEL_SIZE = 10.5


def _failovers_by_fault(run: RunFindings) -> dict[int, list[tuple[SideFindings, Failover]]]:
    failovers: dict[int, list[tuple[SideFindings, Failover]]] = {}
    for side in run.sides.values():
        for failover in side.failovers:
            failovers.setdefault(failover.fault, []).append((side, failover))
    return dict(sorted(failovers.items()))


def _observed_steps(failover: Failover) -> list[tuple[str, int]]:
    """Return (label, ns after the fault) for each failover step that occurred, in time order."""
    steps = [(step.label, step.after_fault_ns) for step in failover.steps if not step.lower_bounds]
    seen = [(name, after_ns) for name, after_ns in steps if after_ns is not None]
    return sorted(seen, key=lambda step: step[1])


@dataclass(frozen=True, slots=True)
class _SideFailover:
    """One system's failover, together with its diagram data and the time of the fault."""

    side: SideFindings
    failover: Failover
    picture: FailoverDiagram
    fault_ns: int


def failover_diagrams(run: RunFindings, label_of: Callable[[int], str]) -> list[Chart]:
    """Return a diagram for each fault. ``label_of`` names a fault, given its number."""
    faults = _failovers_by_fault(run)
    charts = []
    for number, failovers in faults.items():
        subjects = [
            _SideFailover(side, failover, failover.picture, fault.injected_ns)
            for side, failover in failovers
            for fault in side.faults
            if fault.number == number
            and fault.injected_ns is not None
            and failover.picture is not None
        ]
        if subjects:
            title = f"Fault {number}: {label_of(number)}"
            marks = [mark for subject in subjects for mark in subject.picture.nodes]
            drawing, notes = _draw_fault(subjects)
            charts.append(lanes.diagram(title, drawing, marks, " ".join(notes)))
    if charts and len(charts) < len(faults):
        hidden = pluralize(len(faults) - len(charts), "more fault")
        charts[-1] = replace(charts[-1], caption=f"{charts[-1].caption} {hidden} not drawn.")
    return charts


def _draw_fault(subjects: list[_SideFailover]) -> tuple[Markup, list[str]]:
    before_ns = max(subject.fault_ns - subject.picture.start_ns for subject in subjects)
    after_ns = max(_axis_end_after_fault_ns(subject) for subject in subjects)
    parts: list[str] = []
    notes: list[str] = []
    top = 0.0
    for subject in subjects:
        side, picture, fault_ns = subject.side.title, subject.picture, subject.fault_ns
        panel = _NodeTimelinePanel(
            subject, fault_ns - before_ns, fault_ns + after_ns, top, NODE_PITCH
        )
        clients, hidden = lanes.select_clients(picture.operations, CLIENTS_MAX)
        bottom = panel.bottom + CLIENTS_GAP + len(clients) * lanes.CLIENT_PITCH
        parts.append(svg.group(list(panel.draw_timeline(clients, bottom)), "side"))
        top = bottom + AXIS_HEIGHT + PANEL_GAP
        if hidden:
            others = pluralize(hidden, "more client")
            notes.append(f"{side}: {others} with fewer errors not shown.")
        if picture.left_out:
            notes.append(f"{side}: only {picture.left_out} shown.")
        start_ns, end_ns = picture.election_start_ns, picture.election_end_ns
        if start_ns is not None and end_ns is not None:
            margin_ns = max(end_ns - start_ns, 100_000) // 12
            panel = _NodeTimelinePanel(
                subject, start_ns - margin_ns, end_ns + 2 * margin_ns, top, LARGE_PITCH
            )
            parts.append(svg.group(list(panel.draw_election(start_ns)), "side"))
            top = panel.bottom + AXIS_HEIGHT + PANEL_GAP
    label = "Nodes and clients around the fault; the tables contain the same data"
    return svg.drawing(parts, WIDTH, top, label), notes


def _axis_end_after_fault_ns(subject: _SideFailover) -> int:
    """Return where the chart's time axis ends, in nanoseconds after the fault.

    ``subject`` is the failover to draw. The axis ends 25 % after the last failover step, or at the
    end of the diagram's data if that is earlier. The result is at least ``MIN_SPAN_NS``.
    """
    span_ns = subject.picture.end_ns - subject.fault_ns
    inside = [after_ns for _, after_ns in _observed_steps(subject.failover) if after_ns < span_ns]
    return max(min(max(inside, default=0) * 5 // 4, span_ns), MIN_SPAN_NS)


class _NodeTimelinePanel:
    """A chart panel that shows one system's nodes during a time interval, one row per node."""

    def __init__(
        self, subject: _SideFailover, start_ns: int, end_ns: int, top: float, pitch: float
    ) -> None:
        self.subject, self.top, self.pitch = subject, top, pitch
        side = subject.side
        low, high = ((at_ns - side.load_start_ns) / SECOND_NS for at_ns in (start_ns, end_ns))
        x = svg.LinearScale(low, max(high, low + 1e-6), LEFT, WIDTH - RIGHT)
        self.frame = lanes.TimelineFrame(side, x)
        self.lanes_top = top + HEAD_HEIGHT
        nodes = side.nodes[: lanes.NODES_SHOWN]
        self.rows = lanes.lane_centres(nodes, self.lanes_top, pitch)
        self.bottom = self.lanes_top + len(nodes) * pitch
        self.visible_marks = [
            mark for mark in subject.picture.nodes
            if mark.node in self.rows and low <= self.frame.seconds(mark.at_ns) <= x.high
        ]  # fmt: skip

    def _draw_nodes(self, zero_ns: int, zero: str, bottom: float) -> Iterable[str]:
        zero_s = self.frame.seconds(zero_ns)
        yield from lanes.time_axis(self.frame, zero_s, self.lanes_top, bottom, zero)
        x = plot.Axis(replace(self.frame.x, start=0, end=100))
        roles = "".join(lanes.role_marks(self.frame.side, x, self.pitch))
        yield svg.element("svg", roles, x=LEFT, y=self.lanes_top, width=WIDTH - LEFT - RIGHT)

    def _draw_marks(self) -> Iterable[str]:
        for mark in self.visible_marks:
            x, y = self.frame.at(mark.at_ns), self.rows[mark.node]
            yield lanes.draw_mark(mark, x, y, self.frame.side.load_start_ns)

    def draw_timeline(self, clients: Sequence[str], bottom: float) -> Iterable[str]:
        """Yield the SVG elements of the timeline around the fault, with clients below the nodes."""
        frame, subject, top = self.frame, self.subject, self.lanes_top
        yield svg.text(subject.side.title, LEFT, self.top + 16, "side-title")
        yield from self._draw_nodes(subject.fault_ns, "fault", bottom)
        for step in subject.failover.steps:
            if step.at_ns is not None and frame.x.low <= frame.seconds(step.at_ns) <= frame.x.high:
                x = frame.at(step.at_ns)
                tooltip = f"{step.label}: {format_duration_ns(step.after_fault_ns)} after the fault"
                line = svg.line(x, top, x, bottom, "step-line")
                yield svg.group([svg.tooltip(tooltip), line])
        end, clients_top = frame.at(subject.picture.end_ns), self.bottom + CLIENTS_GAP
        if end < frame.x.end - 1:
            tooltip = "operations from here on are not drawn"
            width, height = frame.x.end - end, bottom - clients_top
            yield svg.rect(end, clients_top, width, height, "phase", tooltip)
        x = frame.at(subject.fault_ns)
        yield svg.line(x, top - 4, x, bottom + 4, "fault-line")
        yield from lanes.client_lanes(frame, clients, subject.picture.operations, clients_top)
        yield from self._draw_marks()

    def draw_election(self, start_ns: int) -> Iterable[str]:
        """Yield the SVG elements of a magnified view of the election, including vote requests."""
        frame, rows = self.frame, self.rows
        after = format_duration_ns(start_ns - self.subject.fault_ns)
        title = f"the election, which began {after} after the fault"
        yield svg.text(title, LEFT, self.top + 18, "panel-title")
        yield from self._draw_nodes(start_ns, "election start", self.bottom)
        for mark in self.visible_marks:
            if mark.sent_ns is not None and mark.sender in rows:
                granted = "granted" if mark.kind.endswith("granted") else "refused"
                origin = (frame.at(mark.sent_ns), rows[mark.sender])
                yield svg.line(*origin, frame.at(mark.at_ns), rows[mark.node], f"message {granted}")
        yield from self._draw_marks()
        yield from self._draw_labels()

    def _draw_labels(self) -> Iterable[str]:
        """Yield an SVG label for each event marker, except labels that would overlap a marker."""
        for mark in self.visible_marks:
            x = self.frame.at(mark.at_ns) + 9
            label = lanes.mark_label(mark.kind)
            width = svg.text_width(label, LABEL_SIZE)
            others = [
                self.frame.at(other.at_ns)
                for other in self.visible_marks
                if other.node == mark.node and other is not mark
            ]
            free = not any(x - 4 < other < x + width + 6 for other in others)
            if free and x + width < self.frame.x.end:
                yield svg.text(label, x, self.rows[mark.node] - 9, "mark-text")
