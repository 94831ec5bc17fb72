"""Diagram of the trace of a violation: a column per replica and client, a row per step.

A replica's line has the colour of the version that it stores. The diagram comes in several widths.
The narrowest, for phones, omits the message labels and relies on the list of steps below it.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from html import escape
from itertools import count
from string import ascii_uppercase

from markupsafe import Markup

from replication.history.steps import Arrow, Trace
from replication.report import formats, svg

TOP = 82
ROW, LOW_ROW = 42, 34
ROWS = 10  # longer traces use LOW_ROW, to fit on a screen
FONT = 12.5
_VERSION = re.compile("⟦([^⟧]*)⟧")
Point = tuple[float, float]
Box = tuple[float, float, float, float]  # left, top, right, bottom


@dataclass(frozen=True, slots=True)
class Size:
    """Horizontal layout of the diagram for one screen width."""

    class_: str
    gutter: float
    pitch: float
    labels: bool


SIZES = (
    Size("wide", 62, 104, True),
    Size("middle", 60, 78, True),
    Size("narrow", 8, 46, False),
)


def letters(trace: Trace) -> dict[str, str]:
    """Return write id -> the letter that represents it."""
    return dict(zip(trace.versions, ascii_uppercase, strict=False))


def marked(trace: Trace, text: str) -> Markup:
    """Return ``text`` with a coloured letter in place of each version in the trace."""
    short = letters(trace)

    def badge(found: re.Match[str]) -> str:
        name = found[1]
        if name not in short:
            return name
        return f'<b class="version {trace.versions[name]}">{short[name]}</b>'

    for name in trace.versions:  # checker messages have the unmarked write id and its value
        bare = rf"(?<![\w⟦]){re.escape(name)}(?![\w:⟧])( \(put '[^']*'\))?"
        text = re.sub(bare, f"⟦{name}⟧", text)
    return Markup(_VERSION.sub(badge, escape(formats.printable(text), quote=False)))


def drawings(trace: Trace) -> Markup:
    """Return the picture in each size; the style sheet shows the one that fits."""
    return Markup("".join(_Drawing(trace, size).whole() for size in SIZES))


def moment(trace: Trace, at_ns: int) -> str:
    return formats.moment(at_ns, trace.origin_ns)


class _Drawing:
    def __init__(self, trace: Trace, size: Size) -> None:
        self.trace, self.size, self.short = trace, size, letters(trace)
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
        self.taken: list[Box] = []

    def y(self, row: float) -> float:
        return TOP + self.row * (row + 0.7)

    def whole(self) -> Markup:
        """Return the drawing, from the back to the front."""
        trace = self.trace
        arrows = [*self._arrows()]
        parts = [
            *self._groups(),
            *(
                svg.element(
                    "rect", x=0, y=self.y(row - 0.5), width=self.width, height=self.row,
                    class_="band", data_step=row,
                )
                for row in range(len(trace.rows))
            ),
            *self._lanes(),
            *arrows,
            *self._dots(),
            *self._labels(),
        ]  # fmt: skip
        height = max([self.bottom + 10, *(bottom + 4 for _, _, _, bottom in self.taken)])
        label = self._plain(f"{trace.headline}. The steps below describe the same trace.")
        width = max([self.width, *(right + 4 for _, _, right, _ in self.taken)])
        return svg.drawing(
            parts, width, height, label, class_=f"figure trace-picture {self.size.class_}",
            style=f"width:{width:.0f}px;max-width:100%",
        )  # fmt: skip

    def _groups(self) -> Iterator[str]:
        for label, kind, nodes in self.trace.groups:
            places = [self.x[node] for node in nodes]
            left, right = (
                min(places) - self.size.pitch / 2 + 3,
                max(places) + self.size.pitch / 2 - 3,
            )
            yield svg.rect(left, 26, right - left, self.bottom - 26, f"group {kind}", rx=8)
            if self.size.labels:
                yield self._text(label, (left + right) / 2, 18, f"group-name middle {kind}")

    def _lanes(self) -> Iterator[str]:
        """Yield the line of each column, coloured by the versions that its replica stored."""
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
                for started, stopped in self._lives(name):
                    if min(end, stopped) > max(start, started):
                        yield from self._held(x, max(start, started), min(end, stopped), versions)

    def _lives(self, name: str) -> list[tuple[float, float]]:
        """Return the y ranges during which a node was up."""
        ranges, since = [], self.bottom if name in self.trace.down else TOP - 6.0
        for place, row in enumerate(self.trace.rows):
            if row.node == name and row.down:
                ranges.append((since, self.y(place)))
                since = self.bottom
            elif row.node == name and row.down is False:
                since = self.y(place)
        return [*ranges, (since, self.bottom)]

    def _held(self, x: float, start: float, end: float, versions: Sequence[str]) -> Iterator[str]:
        known = [version for version in versions if version in self.short][:3]
        if not known:
            yield svg.line(x, start, x, end, f"held {'other' if versions else 'nothing'}")
        for place, version in enumerate(known):  # siblings lie side by side
            at = x + 8 * (place - (len(known) - 1) / 2)
            yield svg.line(at, start, at, end, f"held {self.trace.versions[version]}")
            if start < TOP:
                yield svg.text(f"has {self.short[version]}", at, 62 + 12 * place, "tick middle")

    def _arrows(self) -> Iterator[str]:
        for arrow in self.trace.arrows:
            if arrow.sender not in self.x or arrow.receiver not in self.x:
                continue
            start, end = self._ends(arrow)
            self.lines.append((start, end))
            step = arrow.until if arrow.until is not None else arrow.since
            (x1, y1), (x2, y2) = start, end
            length = max(((x2 - x1) ** 2 + (y2 - y1) ** 2) ** 0.5, 1)
            gap = 0 if arrow.receiver in self.trace.clients or arrow.kind == "lost" else 7
            x2, y2 = x2 - (x2 - x1) * gap / length, y2 - (y2 - y1) * gap / length
            shaft = svg.line(x1, y1, x2, y2, "shaft")
            title = svg.tooltip(f"{arrow.sender} to {arrow.receiver}: {self._plain(arrow.words)}")
            yield svg.group(
                [title, shaft, self._head((x1, y1), (x2, y2), arrow.kind)],
                f"arrow {arrow.kind}".strip(), data_step=step or 0,
            )  # fmt: skip

    def _ends(self, each: Arrow) -> tuple[Point, Point]:
        x1, x2 = self.x[each.sender], self.x[each.receiver]
        if each.kind in ("answer", "wrong", "early"):
            assert each.since is not None
            return (x1, self.y(each.since)), (x2, self.y(each.since + 0.4))
        if each.kind == "lost":
            assert each.since is not None
            short = 0.42 * self.size.pitch * (1 if x2 > x1 else -1)
            return (x1, self.y(each.since)), (x1 + short, self.y(each.since + 0.35))
        if each.until is None:
            return (x1, self.y(each.since or 0)), (x2, self.bottom + 8)
        start = each.until - 0.4 if each.since is None else each.since
        return (x1, self.y(start)), (x2, self.y(each.until))

    def _head(self, start: Point, end: Point, kind: str) -> str:
        """Return an arrowhead, or a cross for a lost message."""
        (x1, y1), (x2, y2) = start, end
        if kind == "lost":
            return svg.path([f"{svg.move(x2 - 4, y2 - 4)}l8 8m0 -8l-8 8"], "lost-cross")
        length = max(((x2 - x1) ** 2 + (y2 - y1) ** 2) ** 0.5, 1)
        along, size = ((x2 - x1) / length, (y2 - y1) / length), 12 if kind == "wrong" else 8
        back = x2 - along[0] * size, y2 - along[1] * size
        side = -along[1] * size * 0.4, along[0] * size * 0.4
        corners = ((back[0] + side[0], back[1] + side[1]), (back[0] - side[0], back[1] - side[1]))
        points = "L".join(f"{svg.number(x)} {svg.number(y)}" for x, y in corners)
        return svg.path([f"{svg.move(x2, y2)}L{points}z"], "head")

    def _dots(self) -> Iterator[str]:
        last = len(self.trace.rows) - 1 if self.trace.breaks else None
        for place, row in enumerate(self.trace.rows):
            kind = "happened wrong" if place == last else "happened"
            yield svg.element(
                "circle", cx=self.x[row.node], cy=self.y(place), r=5.5, class_=kind, data_step=place
            )

    def _labels(self) -> Iterator[str]:
        """Yield the times and the message labels, each placed where the fewest lines cross it."""
        before = ""
        for place, row in enumerate(self.trace.rows):
            at = moment(self.trace, row.at_ns)
            if at != before and self.size.labels:
                yield svg.text(at, self.size.gutter - 8, self.y(place) + 4, "tick end")
            before = at
            self.taken.append(
                (self.x[row.node] - 7, self.y(place) - 7, self.x[row.node] + 7, self.y(place) + 7)
            )
        for x in self.x.values():
            self.lines.append(((x, TOP), (x, self.bottom)))
        has_wrong_arrow = any(arrow.kind == "wrong" for arrow in self.trace.arrows)
        last = len(self.trace.rows) - 1 if self.trace.breaks and not has_wrong_arrow else None
        for place, row in enumerate(self.trace.rows):
            if row.label and self.size.labels:
                kind = "wrong" if place == last else "news"
                yield self._label(row.label, (self.x[row.node], self.y(place)), kind, place, 1)
        below: Counter[str] = Counter()  # height of the labels under each column
        for arrow in self.trace.arrows:
            if arrow.receiver not in self.x or arrow.sender not in self.x or not arrow.words:
                continue
            if not (self.size.labels or arrow.kind == "wrong"):
                continue
            (x1, _), end = self._ends(arrow)
            step = arrow.until if arrow.until is not None else arrow.since or 0
            side = 1 if end[0] > x1 else -1
            if arrow.kind == "late":
                for text in (arrow.words, f"{arrow.late_ns / 1e6:.0f} ms late"):
                    below[arrow.receiver] += 13
                    base = end[1] + 1 + below[arrow.receiver]
                    yield self._text(text, end[0], base, "label late middle")
                    self.taken.append((end[0], base - 10, end[0], base + 3))
            else:
                yield self._label(arrow.words, end, arrow.kind, step, side)

    def _label(self, words: str, at: Point, kind: str, step: int, side: int) -> str:
        """Place a label near a point: ahead of the arrow if there is room, else around it."""
        plain = self._plain(words)
        width = svg.text_width(plain, 15 if kind == "wrong" else FONT) + 2
        x, y = at
        places = [
            (x + way * 11 - (width if way < 0 else 0), y + down)
            for way in (side, -side)
            for down in (-6, 4, 15, -16, 25)
        ]
        _, _, left, base = min(
            (self._cost((px, py - 10, px + width, py + 3)), order, px, py)
            for order, (px, py) in zip(count(), places)
        )
        self.taken.append((left, base - 10, left + width, base + 3))
        return self._text(words, left, base, f"label {kind}".strip(), step)

    def _cost(self, box: Box) -> int:
        """Return the penalty for a label at ``box``: lines crossed, labels covered, overflow."""
        left, top, right, bottom = box
        crossed = sum(_crosses(box, *line) for line in self.lines)
        covered = sum(
            left < other[2] and other[0] < right and top < other[3] and other[1] < bottom
            for other in self.taken
        )
        outside = left < self.size.gutter - 4 or right > self.width
        return crossed + 3 * covered + 9 * outside

    def _plain(self, words: str) -> str:
        plain = _VERSION.sub(lambda match: self.short.get(match[1], match[1]), words)
        return formats.printable(plain)

    def _text(self, words: str, x: float, y: float, class_: str, step: int | None = None) -> str:
        """Return a text whose versions are coloured letters."""
        content = []
        for place, part in enumerate(_VERSION.split(words)):
            kind = self.trace.versions.get(part, "") if place % 2 else ""
            text = escape(formats.printable(self.short.get(part, part)))
            content.append(svg.element("tspan", text, class_=f"letter {kind}") if kind else text)
        data = {} if step is None else {"data_step": step}
        return svg.element("text", "".join(content), x=x, y=y, class_=class_, **data)


def _crosses(box: Box, start: Point, end: Point) -> bool:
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
