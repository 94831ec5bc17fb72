"""Space-time diagram of one conflicting key: its writes and reads, and each node's versions.

The time axis is not to scale: events are evenly spaced in time order. Operations take a millisecond
and may be minutes apart, and the reader needs their order. The table gives the same information as
text, for renderers that cannot draw.
"""

from collections.abc import Iterable, Sequence
from string import ascii_uppercase
from textwrap import shorten

from replication.analysis.findings import SideFindings
from replication.analysis.records.diagrams import NodeMark, OperationMark, SpaceTimeDiagram
from replication.report.charts import lanes, svg
from replication.report.documents import formats
from replication.report.documents.model import Chart, Table

WIDTH = 1040
LEFT = 78
RIGHT = 20
CLIENT_PITCH = 22
NODE_PITCH = 36
TOP = 16
GAP = 18
AXIS_HEIGHT = 26
LABEL_SIZE = 10.5
VERSIONS_MAX = 6  # in one label


def version_letters(picture: SpaceTimeDiagram) -> dict[str, str]:
    """Map each write id in the diagram to a short name (A, B, ...), in order of appearance."""
    write_ids = dict.fromkeys(v for event in _events_in_order(picture) for v in event.versions)
    turns = (divmod(number, len(ascii_uppercase)) for number in range(len(write_ids)))
    names = [ascii_uppercase[letter] + str(turn or "") for turn, letter in turns]
    return dict(zip(write_ids, names, strict=True))


def _events_in_order(picture: SpaceTimeDiagram) -> list[OperationMark | NodeMark]:
    return sorted([*picture.operations, *picture.nodes], key=_start_ns)


def _start_ns(event: OperationMark | NodeMark) -> int:
    return event.start_ns if isinstance(event, OperationMark) else event.at_ns


def timeline_table(picture: SpaceTimeDiagram, origin_ns: int) -> Table:
    """Return the events of a space-time diagram as a table, in time order."""
    short = version_letters(picture)
    new = {
        write_id: f"{letter} = {picture.names.get(write_id, write_id)}"
        for write_id, letter in short.items()
    }
    rows = [
        [
            formats.format_time(_start_ns(event), origin_ns),
            event.client if isinstance(event, OperationMark) else event.node,
            event.words,
            _version_label(event, short),
            "; ".join(new.pop(write_id) for write_id in event.versions if write_id in new),
        ]
        for event in _events_in_order(picture)
    ]
    left_out = f" {picture.left_out} not shown." if picture.left_out else ""
    return Table(
        title=f"Timeline of {picture.key}, the most affected key",
        columns=["time", "client or node", "event", "versions", "new versions"],
        rows=rows,
        note=f"Chosen because {picture.why}.{left_out}",
        content="records",
    )


def _version_label(event: OperationMark | NodeMark, short: dict[str, str]) -> str:
    """Return the label that shows which versions an event involved, using their ``short`` names.

    "B, C → D" means that the client read B and C and then wrote D. "{B C}" means that B and C were
    returned by a read or stored on a node.
    """
    names = [short[write_id] for write_id in event.versions if write_id in short]
    shown = " ".join(names[:VERSIONS_MAX]) + (" …" if len(names) > VERSIONS_MAX else "")
    if isinstance(event, OperationMark) and event.kind != "get":
        known = [short[write_id] for write_id in event.context if write_id in short]
        more = len(event.context) - len(known)
        read = ", ".join([*known, *([f"{more} earlier"] if more else [])])
        return f"{read} → {shown}" if read else f"→ {shown}"
    return "{" + shown + "}"


def space_time_diagram(side: SideFindings, picture: SpaceTimeDiagram) -> Chart:
    """Return the diagram of a system's most affected key."""
    note = (
        "Not to scale: events are evenly spaced in time order. A line joins an operation to the "
        "last node it contacted; rings mark the replicas in its quorum. The letters are explained "
        f"in the table. Chosen because {picture.why}."
    )
    if picture.left_out:
        note += f" {picture.left_out} not shown."
    label = "Writes, reads and versions of one key; the table contains the same data"
    layout = _DiagramLayout(side, picture)
    drawing = svg.drawing(layout.draw(), WIDTH, layout.bottom, label)
    title = f"{side.title}: space-time diagram of key {picture.key}"
    return lanes.diagram(title, drawing, picture.nodes, note)


class _DiagramLayout:
    """Lays out and draws a space-time diagram, with client rows above node rows."""

    def __init__(self, side: SideFindings, picture: SpaceTimeDiagram) -> None:
        self.side, self.picture, self.short = side, picture, version_letters(picture)
        moments = {mark.at_ns for mark in picture.nodes}
        for operation in picture.operations:
            moments |= {operation.start_ns, min(operation.end_ns, picture.end_ns)}
        self.ranks = {at_ns: rank for rank, at_ns in enumerate(sorted(moments), 1)}
        self.x = svg.LinearScale(0, len(self.ranks) + 1, LEFT, WIDTH - RIGHT)
        clients = sorted({op.client for op in picture.operations}, key=lambda c: (len(c), c))
        self.clients = lanes.lane_centres(clients, TOP, CLIENT_PITCH)
        names = side.nodes
        if len(names) > lanes.NODES_SHOWN:  # show only the nodes involved
            involved = {mark.node for mark in picture.nodes}
            involved.update(*([op.node or "", *op.replicas] for op in picture.operations))
            names = [name for name in names if name in involved]
        nodes_top = TOP + len(clients) * CLIENT_PITCH + GAP
        self.nodes = lanes.lane_centres(names, nodes_top, NODE_PITCH)
        self.lanes_bottom = nodes_top + len(names) * NODE_PITCH
        self.bottom = self.lanes_bottom + AXIS_HEIGHT

    def at(self, at_ns: int) -> float:
        return self.x.at(self.ranks.get(min(at_ns, self.picture.end_ns), 0))

    def draw(self) -> Iterable[str]:
        """Yield the SVG elements of the diagram, background first."""
        yield from self._draw_fault_bands()
        for name, y in [*self.clients.items(), *self.nodes.items()]:
            yield svg.text(name, LEFT - 10, y + 4, "tick end")
            yield svg.line(LEFT, y, WIDTH - RIGHT, y, "lane")
        yield from self._time_labels()
        for operation in self.picture.operations:
            yield from self._draw_operation(operation)
        for mark in self.picture.nodes:
            if mark.node in self.nodes:
                x, y = self.at(mark.at_ns), self.nodes[mark.node]
                yield lanes.draw_mark(mark, x, y, self.side.load_start_ns)
        yield from self._draw_version_labels()

    def _draw_fault_bands(self) -> Iterable[str]:
        """Yield a shaded band for each fault, covering the events that occurred during it."""
        for fault in self.side.faults:
            if fault.injected_ns is None:
                continue
            end_ns = self.side.heal_ns if fault.healed_ns is None else fault.healed_ns
            inside = [rank for at_ns, rank in self.ranks.items()
                      if fault.injected_ns <= at_ns <= end_ns]  # fmt: skip
            if inside:
                start, end = self.x.at(inside[0] - 0.5), self.x.at(inside[-1] + 0.5)
                tooltip = f"fault {fault.number}: {fault.words}"
                height = self.lanes_bottom - TOP
                yield svg.rect(start, TOP, end - start, height, "fault-band", tooltip)
                label = shorten(tooltip, 60, placeholder=" …")
                fits = start + svg.text_width(label) < WIDTH - RIGHT
                at, anchor = (start, "fault-text") if fits else (end, "fault-text end")
                yield svg.text(label, at, TOP - 2, anchor)

    def _time_labels(self) -> Iterable[str]:
        """Yield the time labels below the lanes, skipping those that would overlap."""
        free = 0.0
        for at_ns, rank in self.ranks.items():
            x = self.x.at(rank)
            if x >= free and x + 26 < WIDTH:
                label = formats.format_time(at_ns, self.side.load_start_ns)
                yield svg.line(x, TOP, x, self.lanes_bottom + 4, "grid")
                yield svg.text(label, x, self.lanes_bottom + 17, "tick middle")
                free = x + svg.text_width(label) + 26

    def _draw_operation(self, operation: OperationMark) -> Iterable[str]:
        y = self.clients[operation.client]
        start, end = self.at(operation.start_ns), self.at(operation.end_ns)
        if operation.node in self.nodes:
            kind = "read" if operation.kind == "get" else "write"
            yield svg.line(end, y, end, self.nodes[operation.node], f"served {kind}")
        for replica in operation.replicas:
            if replica in self.nodes:
                r, kind = (4, " coordinator") if replica == operation.node else (3, "")
                yield svg.circle(end, self.nodes[replica], r, f"replica-ring{kind}")
        yield lanes.operation_bar(operation, start, end, y, self.side.load_start_ns)

    def _draw_version_labels(self) -> Iterable[str]:
        for name, y in self.clients.items():
            operations = [op for op in self.picture.operations if op.client == name]
            yield from self._place_labels(operations, y + 4)
        for name, y in self.nodes.items():
            marks = [mark for mark in self.picture.nodes if mark.node == name]
            yield from self._place_labels(marks, y - 6)

    def _place_labels(self, lane: Sequence[OperationMark | NodeMark], y: float) -> Iterable[str]:
        """Yield one row's version labels, each right of its event, or left if space is short."""
        taken = float(LEFT)
        events = sorted(lane, key=_start_ns)
        for number, event in enumerate(events):
            label = _version_label(event, self.short)
            until_ns = event.end_ns if isinstance(event, OperationMark) else event.at_ns
            start, end = self.at(_start_ns(event)), self.at(until_ns)
            width = svg.text_width(label, LABEL_SIZE)
            last = number + 1 == len(events)
            following = WIDTH if last else self.at(_start_ns(events[number + 1]))
            if label == "{}":
                taken = end
            elif end + width + 10 <= following:
                yield svg.text(label, end + 6, y, "mark-text")
                taken = end + width + 6
            else:
                if start - width - 10 >= taken:
                    yield svg.text(label, start - 6, y, "mark-text end")
                taken = end
