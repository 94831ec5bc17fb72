"""Draws a trace as a sequence diagram, with a column per node and client.

Each row is one step of the trace. A replica's line has the colour of the version that it stores.
The diagram comes in several widths, of which the narrowest is for phones.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from html import escape
from math import dist
from string import ascii_uppercase

from markupsafe import Markup

from replication.history.steps import Arrow, Trace
from replication.report.charts import svg
from replication.report.documents import formats
from replication.report.documents.html import template_environment, to_html
from replication.report.documents.model import Chart, Document, Table
from replication.wording.printable import escape_unprintable

TOP = 82
ROW, LOW_ROW = 42, 34
ROWS = 10  # longer traces use LOW_ROW, to fit on a screen
FONT = 12.5
PHONE_WIDTH, PHONE_GUTTER = 356, 58
OFF_ARROW_COST = 7  # of a label, in the units of ``_placement_cost``
STEEP_RISE = 12  # of an arrow along half of its label; the label of a steeper one is at its side
_VERSION = re.compile("⟦([^⟧]*)⟧")
Point = tuple[float, float]
Box = tuple[float, float, float, float]  # left, top, right, bottom


@dataclass(frozen=True, slots=True)
class DiagramSize:
    """Horizontal layout of the diagram for one screen width."""

    class_: str
    gutter: float
    pitch: float


def _draw_in_all_sizes(trace: Trace) -> Markup:
    """Return a drawing for each screen width. The page's style shows only one of them."""
    columns = len(trace.clients) + len(trace.nodes)
    phone_pitch = (PHONE_WIDTH - PHONE_GUTTER) / max(1, columns)
    sizes = (
        DiagramSize("wide", 62, 104),
        DiagramSize("middle", 60, 78),
        DiagramSize("narrow", PHONE_GUTTER, min(104, max(40, phone_pitch))),
    )
    return Markup("".join(_TraceDiagram(trace, size).render() for size in sizes))


def version_letters(trace: Trace) -> dict[str, str]:
    """Map each write id in the trace to the letter (A, B, ...) that the diagram shows."""
    return dict(zip(trace.versions, ascii_uppercase, strict=False))


def highlight_versions(trace: Trace, text: str) -> Markup:
    """Return ``text`` as HTML, with each write id of the trace replaced by a coloured letter."""
    short = version_letters(trace)

    def badge(found: re.Match[str]) -> str:
        name = found[1]
        if name not in short:
            return name
        return f'<b class="version {trace.versions[name]}">{short[name]}</b>'

    for name in trace.versions:  # checker messages have the unmarked write id and its value
        bare = rf"(?<![\w⟦]){re.escape(name)}(?![\w:⟧])( \(put '[^']*'\))?"
        text = re.sub(bare, f"⟦{name}⟧", text)
    return Markup(_VERSION.sub(badge, escape(escape_unprintable(text), quote=False)))


def trace_chart(trace: Trace, heading: str) -> Chart:
    """Return the trace with its list of steps, under an HTML heading such as "h2"."""
    template = template_environment().get_template("trace.html")
    html = template.render(
        trace=trace,
        level=heading,
        marked=partial(highlight_versions, trace),
        moment=lambda at_ns: formats.format_time(at_ns, trace.origin_ns),
        drawings=_draw_in_all_sizes(trace),
    )
    return Chart("", Markup(html))


def sequence_chart(trace: Trace) -> Chart:
    """Return a trace that violates nothing, as a diagram next to the plain list of its rows."""
    template = template_environment().get_template("sequence.html")
    rows = [
        [formats.format_time(row.at_ns, trace.origin_ns), escape_unprintable(row.words)]
        for row in trace.rows
    ]
    html = template.render(rows=rows, drawings=_draw_in_all_sizes(trace))
    return Chart("", Markup(html), Table(["time", "event"], rows))


def trace_page(trace: Trace) -> str:
    """Return a standalone HTML page that shows the trace of a failure."""
    return to_html(Document(trace.title, [trace_chart(replace(trace, title=""), "h2")]))


class _TraceDiagram:
    def __init__(self, trace: Trace, size: DiagramSize) -> None:
        self.trace, self.size, self.short = trace, size, version_letters(trace)
        left = trace.clients[: max(1, len(trace.clients) - 1)]
        self.columns = [*left, *trace.nodes, *trace.clients[len(left) :]]
        self.x = {
            name: size.gutter + size.pitch * (place + 0.5)
            for place, name in enumerate(self.columns)
        }
        self.width = size.gutter + size.pitch * len(self.columns) + 4
        self.row = ROW if len(trace.rows) <= ROWS else LOW_ROW
        self.bottom = self.y(len(trace.rows) - 0.4)
        self.lines: list[tuple[Point, Point]] = []
        self.occupied_boxes: list[Box] = []

    def y(self, row: float) -> float:
        return TOP + self.row * (row + 0.7)

    def render(self) -> Markup:
        trace = self.trace
        arrows = [*self._draw_message_arrows()]
        parts = [
            *self._draw_quorum_groups(),
            *self._draw_step_bands(),
            *self._draw_lifelines(),
            *arrows,
            *self._draw_step_dots(),
            *self._draw_labels(),
        ]
        height = max([self.bottom + 10, *(bottom + 4 for _, _, _, bottom in self.occupied_boxes)])
        label = self._plain_text(f"{trace.headline}. The steps below describe the same trace.")
        width = max([self.width, *(right + 4 for _, _, right, _ in self.occupied_boxes)])
        return svg.drawing(
            parts, width, height, label, class_=f"figure trace-picture {self.size.class_}",
            style=f"width:{width:.0f}px;max-width:100%",
        )  # fmt: skip

    def _draw_step_bands(self) -> Iterator[str]:
        for row in range(len(self.trace.rows)):
            box = {"x": 0, "y": self.y(row - 0.5), "width": self.width, "height": self.row}
            yield svg.element("rect", "", **box, class_="band", data_step=row)

    def _draw_quorum_groups(self) -> Iterator[str]:
        for number, (label, kind, nodes) in enumerate(self.trace.groups):
            places = [self.x[node] for node in nodes]
            left = min(places) - self.size.pitch / 2 + 3
            right = max(places) + self.size.pitch / 2 - 3
            yield svg.rect(left, 26, right - left, self.bottom - 26, f"group {kind}", rx=8)
            # On a phone, the names of two groups would overlap in one line.
            y = 11 + 12 * (number % 2) if self.size.class_ == "narrow" else 18
            half_width = svg.text_width(self._plain_text(label), FONT) / 2
            x = min((left + right) / 2, self.width - half_width)
            yield self._text(label, x, y, f"group-name middle {kind}")

    def _draw_lifelines(self) -> Iterator[str]:
        """Yield each column's vertical line; a node's colour shows the versions it stores."""
        changes: dict[str, list[tuple[float, list[str]]]] = {column: [] for column in self.columns}
        for row, node, versions in self.trace.holds:
            if node in changes:
                exact = row >= 0 and self.trace.rows[row].node == node
                at = TOP - 6 if row < 0 else self.y(row if exact else row + 0.5)
                changes[node].append((at, versions))
        for name, x in self.x.items():
            yield svg.text(name, x, 46, "column middle")
            if name in self.trace.down:
                yield svg.text("is down", x, 62, "tick middle")
            if name in self.trace.clients:
                yield svg.line(x, TOP - 6, x, self.bottom, "thread")
                continue
            segments = [(TOP - 6.0, list[str]()), *changes[name]]
            ends = [*(at for at, _ in segments[1:]), self.bottom]
            for (start, versions), end in zip(segments, ends, strict=True):
                for started, stopped in self._uptime_ranges(name):
                    top, bottom = max(start, started), min(end, stopped)
                    if bottom > top:
                        yield from self._draw_stored_versions(x, top, bottom, versions)

    def _uptime_ranges(self, name: str) -> list[tuple[float, float]]:
        """Return the y ranges during which a node was up."""
        ranges, since = [], self.bottom if name in self.trace.down else TOP - 6.0
        for place, row in enumerate(self.trace.rows):
            if row.node == name and row.down:
                ranges.append((since, self.y(place)))
                since = self.bottom
            elif row.node == name and row.down is False:
                since = self.y(place)
        return [*ranges, (since, self.bottom)]

    def _draw_stored_versions(
        self, x: float, start: float, end: float, versions: Sequence[str]
    ) -> Iterator[str]:
        known = [version for version in versions if version in self.short][:3]
        if not known:
            yield svg.line(x, start, x, end, f"held {'other' if versions else 'nothing'}")
        for place, version in enumerate(known):  # siblings lie side by side
            at = x + 8 * (place - (len(known) - 1) / 2)
            yield svg.line(at, start, at, end, f"held {self.trace.versions[version]}")
            if start < TOP:
                yield svg.text(f"has {self.short[version]}", at, 62 + 12 * place, "tick middle")

    def _draw_message_arrows(self) -> Iterator[str]:
        for arrow in self.trace.arrows:
            if arrow.sender not in self.x or arrow.receiver not in self.x:
                continue
            start, end = self._arrow_endpoints(arrow)
            self.lines.append((start, end))
            step = arrow.until if arrow.until is not None else arrow.since
            (x1, y1), (x2, y2) = start, end
            length = max(dist(start, end), 1)
            gap = 0 if arrow.receiver in self.trace.clients or arrow.kind == "lost" else 7
            x2, y2 = x2 - (x2 - x1) * gap / length, y2 - (y2 - y1) * gap / length
            shaft = svg.line(x1, y1, x2, y2, "shaft")
            text = self._plain_text(arrow.words)
            title = svg.tooltip(f"{arrow.sender} to {arrow.receiver}: {text}")
            parts = [title, shaft, self._arrowhead(start, (x2, y2), arrow.kind)]
            yield svg.group(parts, f"arrow {arrow.kind}".strip(), data_step=step or 0)

    def _arrow_endpoints(self, arrow: Arrow) -> tuple[Point, Point]:
        x1, x2 = self.x[arrow.sender], self.x[arrow.receiver]
        if arrow.kind in ("answer", "wrong", "early"):
            assert arrow.since is not None
            return (x1, self.y(arrow.since)), (x2, self.y(arrow.since + 0.4))
        if arrow.kind == "lost":
            assert arrow.since is not None
            short = 0.42 * self.size.pitch * (1 if x2 > x1 else -1)
            return (x1, self.y(arrow.since)), (x1 + short, self.y(arrow.since + 0.35))
        if arrow.until is None:
            return (x1, self.y(arrow.since or 0)), (x2, self.bottom + 8)
        start = arrow.until - 0.4 if arrow.since is None else arrow.since
        return (x1, self.y(start)), (x2, self.y(arrow.until))

    def _arrowhead(self, start: Point, end: Point, kind: str) -> str:
        """Return an arrowhead, or a cross for a lost message."""
        (x1, y1), (x2, y2) = start, end
        if kind == "lost":
            return svg.path([f"{svg.move_to(x2 - 4, y2 - 4)}l8 8m0 -8l-8 8"], "lost-cross")
        length = max(dist(start, end), 1)
        along, size = ((x2 - x1) / length, (y2 - y1) / length), 12 if kind == "wrong" else 8
        back = x2 - along[0] * size, y2 - along[1] * size
        side = -along[1] * size * 0.4, along[0] * size * 0.4
        corners = ((back[0] + side[0], back[1] + side[1]), (back[0] - side[0], back[1] - side[1]))
        points = "".join(svg.line_to(x, y) for x, y in corners)
        return svg.path([f"{svg.move_to(x2, y2)}{points}z"], "head")

    def _draw_step_dots(self) -> Iterator[str]:
        last = len(self.trace.rows) - 1 if self.trace.breaks else None
        for place, row in enumerate(self.trace.rows):
            kind = "happened wrong" if place == last else "happened"
            x, y = self.x[row.node], self.y(place)
            yield svg.element("circle", cx=x, cy=y, r=5.5, class_=kind, data_step=place)

    def _draw_labels(self) -> Iterator[str]:
        """Yield the times and the message labels, each placed where the fewest lines cross it."""
        before = ""
        for place, row in enumerate(self.trace.rows):
            at = formats.format_time(row.at_ns, self.trace.origin_ns)
            if at != before:
                yield svg.text(at, self.size.gutter - 8, self.y(place) + 4, "tick end")
            before = at
            x, y = self.x[row.node], self.y(place)
            self.occupied_boxes.append((x - 7, y - 7, x + 7, y + 7))
        has_wrong_arrow = any(arrow.kind == "wrong" for arrow in self.trace.arrows)
        last = len(self.trace.rows) - 1 if self.trace.breaks and not has_wrong_arrow else None
        for place, row in enumerate(self.trace.rows):
            if row.label:
                kind = "wrong" if place == last else "news"
                dot = self.x[row.node], self.y(place)
                yield self._place_label(row.label, kind, place, dot)
        below: Counter[str] = Counter()  # height of the labels under each column
        for arrow in self.trace.arrows:
            if arrow.receiver not in self.x or arrow.sender not in self.x or not arrow.words:
                continue
            start, end = self._arrow_endpoints(arrow)
            step = arrow.until if arrow.until is not None else arrow.since or 0
            if arrow.kind == "late":
                for text in (arrow.words, f"{arrow.late_ns / 1e6:.0f} ms late"):
                    below[arrow.receiver] += 13
                    base = end[1] + 1 + below[arrow.receiver]
                    yield self._text(text, end[0], base, "label late middle")
                    self.occupied_boxes.append((end[0], base - 10, end[0], base + 3))
            else:
                # The arrow of a lost message is too short to carry its label.
                tail = None if arrow.kind == "lost" else start
                yield self._place_label(arrow.words, arrow.kind, step, end, tail)

    def _place_label(
        self, text: str, kind: str, step: int, at: Point, tail: Point | None = None
    ) -> str:
        """Return an SVG label that is placed where it overlaps the least.

        It is along the arrow from ``tail`` to ``at`` if there is room, or else next to ``at``.
        """
        width = svg.text_width(self._plain_text(text), 15 if kind == "wrong" else FONT) + 2
        places = [(0, box) for box in _boxes_along(tail, at, width)] if tail else []
        places += [(OFF_ARROW_COST, box) for box in _boxes_around(at, width)]
        costs: dict[Box, int] = {}
        for cost, (left, top, right, bottom) in places:
            # The drawing can grow to the right, but on the left are the times and its edge.
            shift = max(0, self.size.gutter - 4 - left)
            box = left + shift, top, right + shift, bottom
            costs.setdefault(box, cost + self._placement_cost(box))
        left, _, right, bottom = box = min(costs, key=costs.__getitem__)
        self.occupied_boxes.append(box)
        class_ = f"label middle {kind}".strip()
        return self._text(text, (left + right) / 2, bottom - 3, class_, step)

    def _placement_cost(self, box: Box) -> int:
        """Return the penalty of a label's position: for what it covers, and for sticking out."""
        left, top, right, bottom = box
        lifelines = sum(left < x < right for x in self.x.values())
        arrows = sum(_line_crosses_box(box, *line) for line in self.lines)
        covered = sum(
            left < other[2] and other[0] < right and top < other[3] and other[1] < bottom
            for other in self.occupied_boxes
        )
        return lifelines + 4 * arrows + 12 * covered + 6 * (right > self.width)

    def _plain_text(self, text: str) -> str:
        plain = _VERSION.sub(lambda match: self.short.get(match[1], match[1]), text)
        return escape_unprintable(plain)

    def _text(self, label: str, x: float, y: float, class_: str, step: int | None = None) -> str:
        """Return an SVG text element in which each marked write id becomes a coloured letter."""
        content = []
        for place, part in enumerate(_VERSION.split(label)):
            kind = self.trace.versions.get(part, "") if place % 2 else ""
            text = escape(escape_unprintable(self.short.get(part, part)))
            content.append(svg.element("tspan", text, class_=f"letter {kind}") if kind else text)
        data = {} if step is None else {"data_step": step}
        return svg.element("text", "".join(content), x=x, y=y, class_=class_, **data)


def _boxes_around(point: Point, width: float) -> Iterator[Box]:
    """Yield the places for a label on the right of ``point``, and then those on its left."""
    x, y = point
    for left in (x + 9, x - 9 - width):
        for base in (y - 6, y + 4, y + 15, y - 16):
            yield left, base - 10, left + width, base + 3


def _boxes_along(start: Point, end: Point, width: float) -> Iterator[Box]:
    """Yield the places for the label of an arrow, beginning with the one above its middle."""
    dx, dy = end[0] - start[0], end[1] - start[1]
    rise = abs(dy) * min(1, width / max(1, abs(dx))) / 2
    for fraction in (0.5, 0.7, 0.3, 1):
        x, y = start[0] + fraction * dx, start[1] + fraction * dy
        if rise > STEEP_RISE:
            yield from _boxes_around((x, y), width)
            continue
        for top in (y - rise - 15, y + rise + 2):
            yield x - width / 2, top, x + width / 2, top + 13


def _line_crosses_box(box: Box, start: Point, end: Point) -> bool:
    """Return whether a line goes through a box (Liang and Barsky 1984)."""
    left, top, right, bottom = box
    (x, y), dx, dy = start, end[0] - start[0], end[1] - start[1]
    enters, leaves = 0.0, 1.0
    for along, room in ((-dx, x - left), (dx, right - x), (-dy, y - top), (dy, bottom - y)):
        if along == 0:
            if room < 0:
                return False
        elif along < 0:
            enters = max(enters, room / along)
        else:
            leaves = min(leaves, room / along)
    return enters <= leaves
