"""Space-time diagram of one conflicting key: its writes and reads, and each node's versions.

The time axis is not to scale: events are evenly spaced in time order. Operations take a millisecond
and may be minutes apart, and the reader needs their order. The table gives the same information as
text, for renderers that cannot draw.
"""

from collections.abc import Iterable, Sequence
from string import ascii_uppercase

from replication.analysis.findings import SideFindings
from replication.analysis.records.diagrams import NodeMark, OperationMark, SpaceTime
from replication.report import formats, lanes, svg, timeline_chart
from replication.report.lanes import Drawing
from replication.report.model import Summary, Table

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


def letters(picture: SpaceTime) -> dict[str, str]:
    """Return write id -> a short name, assigned in order of first appearance."""
    write_ids = dict.fromkeys(
        write_id for event in _in_order(picture) for write_id in event.versions
    )
    turns = (divmod(number, len(ascii_uppercase)) for number in range(len(write_ids)))
    names = [ascii_uppercase[letter] + str(turn or "") for turn, letter in turns]
    return dict(zip(write_ids, names, strict=True))


def _in_order(picture: SpaceTime) -> list[OperationMark | NodeMark]:
    return sorted([*picture.operations, *picture.nodes], key=_at)


def _at(each: OperationMark | NodeMark) -> int:
    return each.start_ns if isinstance(each, OperationMark) else each.at_ns


def story(picture: SpaceTime, origin_ns: int) -> Table:
    """Return the timeline of the key as a table."""
    short = letters(picture)
    new = {
        write_id: f"{letter} = {picture.names.get(write_id, write_id)}"
        for write_id, letter in short.items()
    }
    rows = [
        [
            formats.moment(_at(event), origin_ns),
            event.client if isinstance(event, OperationMark) else event.node,
            event.words,
            _label(event, short),
            "; ".join(new.pop(write_id) for write_id in event.versions if write_id in new),
        ]
        for event in _in_order(picture)
    ]
    left_out = f" {picture.left_out} not shown." if picture.left_out else ""
    return Table(
        title=f"Timeline of {picture.key}, the most affected key",
        columns=["time", "client or node", "event", "versions", "new versions"],
        rows=rows,
        note=f"Chosen because {picture.why}.{left_out}",
    )


def _label(each: OperationMark | NodeMark, short: dict[str, str]) -> str:
    """Return "B, C → D" for a write that had read B and C, "{B C}" for versions read or stored."""
    names = [short[write_id] for write_id in each.versions if write_id in short]
    shown = " ".join(names[:VERSIONS_MAX]) + (" …" if len(names) > VERSIONS_MAX else "")
    if isinstance(each, OperationMark) and each.kind != "get":
        known = [short[write_id] for write_id in each.context if write_id in short]
        more = len(each.context) - len(known)
        read = ", ".join([*known, *([f"{more} earlier"] if more else [])])
        return f"{read} → {shown}" if read else f"→ {shown}"
    return "{" + shown + "}"


def drawings(summary: Summary) -> Iterable[Drawing]:
    """Yield a drawing for every side that has a conflicting key."""
    for head in summary.heads:
        picture = head.found.conflicts.space_time
        if picture is None:
            continue
        note = (
            "Not to scale: events are evenly spaced in time order. A line joins an operation to "
            "the last node it contacted; rings mark the replicas in its quorum. The letters are "
            "explained in the table. Chosen "
            f"because {picture.why}."
        )
        if picture.left_out:
            note += f" {picture.left_out} not shown."
        title = f"{head.side}: space-time diagram of key {picture.key}"
        label = "Writes, reads and versions of one key; the table contains the same data"
        space = _Space(head.found, picture)
        drawing = svg.drawing(space.draw(), WIDTH, space.bottom, label)
        yield Drawing(title, drawing, lanes.kinds(picture.nodes), note)


class _Space:
    """Clients above, nodes below; time goes to the right, by rank."""

    def __init__(self, side: SideFindings, picture: SpaceTime) -> None:
        self.side, self.picture, self.short = side, picture, letters(picture)
        moments = {mark.at_ns for mark in picture.nodes}
        for operation in picture.operations:
            moments |= {operation.start_ns, min(operation.end_ns, picture.end_ns)}
        self.ranks = {at_ns: rank for rank, at_ns in enumerate(sorted(moments), 1)}
        self.x = svg.Linear(0, len(self.ranks) + 1, LEFT, WIDTH - RIGHT)
        clients, _ = lanes.clients(picture.operations, len(picture.operations))
        self.clients = lanes.centres(clients, TOP, CLIENT_PITCH)
        names = side.nodes
        if len(names) > timeline_chart.NODES_SHOWN:  # show only the nodes involved
            involved = {mark.node for mark in picture.nodes}
            involved.update(*([op.node or "", *op.replicas] for op in picture.operations))
            names = [name for name in names if name in involved]
        nodes_top = TOP + len(clients) * CLIENT_PITCH + GAP
        self.nodes = lanes.centres(names, nodes_top, NODE_PITCH)
        self.lanes_bottom = nodes_top + len(names) * NODE_PITCH
        self.bottom = self.lanes_bottom + AXIS_HEIGHT

    def at(self, at_ns: int) -> float:
        return self.x.at(self.ranks.get(min(at_ns, self.picture.end_ns), 0))

    def draw(self) -> Iterable[str]:
        """Yield the layers from the back to the front."""
        yield from self._faults()
        for name, y in [*self.clients.items(), *self.nodes.items()]:
            yield svg.text(name, LEFT - 10, y + 4, "tick end")
            yield svg.line(LEFT, y, WIDTH - RIGHT, y, "lane")
        yield from self._moments()
        for operation in self.picture.operations:
            yield from self._operation(operation)
        for mark in self.picture.nodes:
            if mark.node in self.nodes:
                x, y = self.at(mark.at_ns), self.nodes[mark.node]
                yield lanes.mark(mark, x, y, self.side.load_start_ns)
        yield from self._labels()

    def _faults(self) -> Iterable[str]:
        """Yield a band over the events that occur during each fault."""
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
                label = formats.shortened(tooltip, 60)
                fits = start + svg.text_width(label) < WIDTH - RIGHT
                at, anchor = (start, "fault-text") if fits else (end, "fault-text end")
                yield svg.text(label, at, TOP - 2, anchor)

    def _moments(self) -> Iterable[str]:
        """Yield the time labels below the lanes, skipping those that would overlap."""
        free = 0.0
        for at_ns, rank in self.ranks.items():
            x = self.x.at(rank)
            if x >= free and x + 26 < WIDTH:
                label = formats.moment(at_ns, self.side.load_start_ns)
                yield svg.line(x, TOP, x, self.lanes_bottom + 4, "grid")
                yield svg.text(label, x, self.lanes_bottom + 17, "tick middle")
                free = x + svg.text_width(label) + 26

    def _operation(self, each: OperationMark) -> Iterable[str]:
        y = self.clients[each.client]
        start, end = self.at(each.start_ns), self.at(each.end_ns)
        if each.node in self.nodes:
            kind = "read" if each.kind == "get" else "write"
            yield svg.line(end, y, end, self.nodes[each.node], f"served {kind}")
        for replica in each.replicas:
            if replica in self.nodes:
                r, kind = (4, " coordinator") if replica == each.node else (3, "")
                yield svg.circle(end, self.nodes[replica], r, f"replica-ring{kind}")
        yield lanes.operation_bar(each, start, end, y, self.side.load_start_ns)

    def _labels(self) -> Iterable[str]:
        """Yield the version labels of the operations and node marks, where they fit."""
        for name, y in self.clients.items():
            operations = [op for op in self.picture.operations if op.client == name]
            yield from self._beside(operations, y + 4)
        for name, y in self.nodes.items():
            marks = [mark for mark in self.picture.nodes if mark.node == name]
            yield from self._beside(marks, y - 6)

    def _beside(self, lane: Sequence[OperationMark | NodeMark], y: float) -> Iterable[str]:
        """Yield the labels of one lane: to the right of each mark if they fit, else to the left."""
        taken = float(LEFT)
        events = sorted(lane, key=_at)
        for number, event in enumerate(events):
            label = _label(event, self.short)
            until_ns = event.end_ns if isinstance(event, OperationMark) else event.at_ns
            start, end = self.at(_at(event)), self.at(until_ns)
            width = svg.text_width(label, LABEL_SIZE)
            last = number + 1 == len(events)
            following = WIDTH if last else self.at(_at(events[number + 1]))
            if label == "{}":
                taken = end
            elif end + width + 10 <= following:
                yield svg.text(label, end + 6, y, "mark-text")
                taken = end + width + 6
            else:
                if start - width - 10 >= taken:
                    yield svg.text(label, start - 6, y, "mark-text end")
                taken = end
