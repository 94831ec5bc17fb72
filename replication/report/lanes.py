"""Marks and bars on lanes: building blocks of the failover and space-time diagrams."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from markupsafe import Markup

from replication.analysis.records.diagrams import NodeMark, OperationMark
from replication.report import formats, svg, timeline_chart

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
class Drawing:
    """A drawing with its title, legend and caption."""

    title: str
    drawing: Markup
    kinds: list[str]  # of marks, for the legend
    note: str


def mark(each: NodeMark, x: float, y: float, origin_ns: int) -> str:
    """Return the mark of a node's event, with its description as a tooltip."""
    shape, _ = _MARKS.get(each.kind, _MARKS["event"])
    solid = "solid" if each.kind in _SOLID else "open"
    tooltip = f"{each.node} {each.words}, at {formats.moment(each.at_ns, origin_ns)}"
    return svg.element(
        "path", svg.tooltip(tooltip), d=svg.move(x, y) + shape, class_=f"mark {solid} {each.kind}"
    )


def mark_key(kind: str) -> tuple[str, str]:
    """Return the symbol and label of a legend entry."""
    shape, label = _MARKS.get(kind, _MARKS["event"])
    solid = "solid" if kind in _SOLID else "open"
    return svg.path([f"M11 6{shape}"], f"mark {solid} {kind}"), label


def kinds(marks: Iterable[NodeMark]) -> list[str]:
    """Return the kinds that occur, in the order of the legend."""
    present = {event.kind if event.kind in _MARKS else "event" for event in marks}
    return [kind for kind in _MARKS if kind in present]


def clients(operations: Iterable[OperationMark], most: int) -> tuple[list[str], int]:
    """Return the clients that get a lane, sorted by name, and the number of those left out.

    With more than ``most`` clients, those with the most errors, redirects and retries are chosen.
    """
    problems: dict[str, int] = {}
    for operation in operations:
        count = (operation.outcome != "ok") + operation.redirects + (operation.attempts > 1)
        problems[operation.client] = problems.get(operation.client, 0) + count
    chosen = sorted(problems, key=lambda name: (-problems[name], len(name), name))[:most]
    return sorted(chosen, key=lambda name: (len(name), name)), len(problems) - len(chosen)


def centres(names: Iterable[str], top: float, pitch: float) -> dict[str, float]:
    """Return the y coordinate of each name's lane, from the top down."""
    return {name: top + row * pitch + pitch / 2 for row, name in enumerate(names)}


def client_lanes(
    frame: timeline_chart.Frame,
    names: Sequence[str],
    operations: Iterable[OperationMark],
    top: float,
) -> Iterable[str]:
    """Yield a lane per client with its operations; a chevron marks a switch to another node."""
    rows = centres(names, top, CLIENT_PITCH)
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
            chevron = f"{svg.move(switch_x - 2, middle - 4.5)}l4 4.5l-4 4.5"
            yield svg.path([chevron], "turn")


def operation_bar(
    each: OperationMark, start: float, end: float, middle: float, origin_ns: int
) -> str:
    """Return an operation's bar: colour and pattern show the outcome, thickness read or write."""
    height = BAR_HEIGHTS.get(each.kind, WRITE_HEIGHT)
    begun = formats.moment(each.start_ns, origin_ns)
    box = (start, middle - height / 2, max(end - start, 2.0), height)
    bar = svg.rect(*box, f"op {each.outcome}", f"{each.words}; started at {begun}", rx=2)
    return bar + (svg.rect(*box, "hatched passive", rx=2) if each.outcome == "fail" else "")


def time_axis(
    frame: timeline_chart.Frame, zero_s: float, top: float, bottom: float, zero: str
) -> Iterable[str]:
    """Yield the grid and its ticks, counted from ``zero_s`` (seconds after the load began)."""
    shifted = svg.Linear(frame.x.low - zero_s, frame.x.high - zero_s, frame.x.start, frame.x.end)
    for second in shifted.ticks(9):
        x = shifted.at(second)
        yield svg.line(x, top, x, bottom + 4, "grid")
        after = formats.setting_duration(round(abs(second) * 1e9))
        label = zero if abs(second) < 1e-9 else f"-{after}" if second < 0 else after
        yield svg.text(label, x, bottom + 17, "tick middle")
