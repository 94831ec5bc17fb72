"""The chart toolkit: axes, marks, frames, bars and legends, which adapt to any page width.

A frame is an SVG element without a view box, and marks are placed in percentages of it. Text thus
keeps its size on a phone. A mark is the markup of an element, in the units of the axes.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from html import escape
from itertools import count

from markupsafe import Markup

from replication.report.charts import svg
from replication.report.charts.svg import LinearScale, LogScale, log_range, nice_ceiling

Point = tuple[float, float]
NOMINAL_WIDTH = 960  # of a frame in pixels, to estimate whether a label fits
_ANNOTATION_HEIGHT = 20


@dataclass(frozen=True, slots=True)
class Axis:
    """Maps values to percentages of the frame, and labels some of them."""

    scale: LinearScale
    ticks: Sequence[tuple[float, str]] = ()  # value and label

    def left(self, value: float) -> str:
        return f"{self.scale.at(value):.2f}%"

    def top(self, value: float) -> str:
        return f"{100 - self.scale.at(value):.1f}%"

    def length(self, low: float, high: float, minimum: float = 0) -> str:
        """Return the distance between two values, but at least ``minimum`` percent."""
        return f"{max(self.scale.at(high) - self.scale.at(low), minimum):.2f}%"


def range_axis(low: float, high: float, label: Callable[[float], str], ticks: int = 4) -> Axis:
    scale = LinearScale(low, high, 0, 100)
    return Axis(scale, [(value, label(value)) for value in scale.ticks(ticks)])


def linear_axis(largest: float, label: Callable[[float], str], ticks: int = 4) -> Axis:
    """Return an axis from 0 to the next round value at or above ``largest``."""
    return range_axis(0, nice_ceiling(largest or 1, ticks), label, ticks)


def count_axis(largest: int) -> Axis:
    """Return an axis from 0 to ``largest``, with two or three labels at whole numbers."""
    return range_axis(0, max(largest, 2), "{:,.0f}".format, 3 if largest > 2 else 2)


def log_axis(values: Sequence[float], label: Callable[[float], str]) -> Axis:
    """Return a logarithmic axis over the whole decades that contain ``values``."""
    scale = LogScale(*log_range(values), 0, 100)
    return Axis(scale, [(value, label(value)) for value in scale.ticks()])


def area(x: Axis, y: Axis, across: Point, up: Point, css: str, tooltip: str = "") -> str:
    """Return a rectangle over the interval ``across`` of x and the interval ``up`` of y."""
    box = {"width": x.length(*across), "height": y.length(*up)}
    place = {"x": x.left(across[0]), "y": y.top(up[1])}
    return svg.element("rect", svg.tooltip(tooltip), **place, **box, class_=css)


def band(x: Axis, start: float, end: float, css: str) -> str:
    """Return a rectangle over the whole height of the frame; it is visible even if it is empty."""
    width = x.length(start, end, 0.15)
    return svg.element("rect", x=x.left(start), width=width, height="100%", class_=css)


def polyline(x: Axis, y: Axis, points: Iterable[Point], css: str) -> str:
    corners = " ".join(f"{x.scale.at(a):.2f},{100 - y.scale.at(b):.2f}" for a, b in points)
    return _stretched(svg.element("polyline", points=corners, class_=css))


def dots(x: Axis, y: Axis, points: Iterable[Point], css: str) -> str:
    """Return one element for thousands of dots: strokes without length, of which the ends show."""
    strokes = [f"M{x.scale.at(a):.2f} {100 - y.scale.at(b):.1f}h.001" for a, b in points]
    return _stretched(svg.path(strokes, f"dots {css}"))


def ticks(x: Axis, y: Axis, positions: Iterable[float], up: Point, css: str) -> str:
    """Return one element for vertical strokes over the interval ``up`` of y."""
    bottom, top = (100 - y.scale.at(value) for value in up)
    strokes = [f"M{x.scale.at(at):.2f} {bottom:.1f}V{top:.1f}" for at in positions]
    return _stretched(svg.path(strokes, css))


def _stretched(element: str) -> str:
    """Wrap an element whose coordinates are percentages, which paths cannot have themselves."""
    return svg.element("svg", element, viewBox="0 0 100 100", preserveAspectRatio="none")


def dot(x: Axis, y: Axis, point: Point, css: str, tooltip: str = "") -> str:
    centre = {"cx": x.left(point[0]), "cy": y.top(point[1])}
    return svg.element("circle", svg.tooltip(tooltip), **centre, r=4, class_=css)


def label(
    x: Axis, y: Axis, point: Point, text: str, css: str, *, below: bool = False, row: int = 0
) -> str:
    """Return text that is centred above or below ``point``, unless ``css`` aligns it.

    ``row`` moves it up by that many lines of text.
    """
    offset = (18 if below else -9) - 15 * row
    place = {"x": x.left(point[0]), "y": y.top(point[1]), "dy": str(offset)}
    return svg.element("text", escape(text), **place, class_=f"point-label {css}")


def frame(x: Axis, y: Axis | None, marks: Iterable[str], height: float) -> str:
    """Return the SVG of ``marks`` with the labels of both axes, which lie outside its box."""
    parts = []
    for top, text in [(y.top(value), text) for value, text in y.ticks] if y else ():
        parts.append(svg.element("line", x2="100%", y1=top, y2=top, class_="grid"))
        parts.append(svg.element("text", escape(text), x=-6, y=top, dy=4, class_="end"))
    for value, text in x.ticks:
        place = {"x": x.left(value), "y": "100%", "dy": "16"}
        parts.append(svg.element("text", escape(text), **place, class_="middle"))
    return svg.element("svg", "".join([*parts, *marks]), width="100%", height=height, class_="plot")


def draw_plot(
    x: Axis,
    y: Axis | None,
    marks: Iterable[str],
    *,
    title: str = "",
    x_title: str = "",
    height: float = 200,
    above: str = "",
) -> Markup:
    """Return a frame with its titles. ``above`` is the result of ``annotations``."""
    return Markup(
        '<div class="panel"><div class="panel-title">{}</div>{}{}'
        '<div class="x-title">{}</div></div>'
    ).format(title, Markup(above), Markup(frame(x, y, marks, height)), x_title)


@dataclass(frozen=True, slots=True)
class Annotation:
    """A labelled interval or instant of the x axis, such as a fault."""

    start: float
    end: float
    text: str
    css: str
    tooltip: str = ""
    href: str = ""


def annotations(x: Axis, items: Iterable[Annotation]) -> tuple[str, float]:
    """Return the SVG of ``items`` in as few rows as they need not to overlap, and its height."""
    rows: dict[int, list[Point]] = defaultdict(list)
    parts = []
    for item in sorted(items, key=lambda item: item.start):
        text = svg.truncate_to_width(item.text, NOMINAL_WIDTH)
        start, width = x.scale.at(item.start), 100 * svg.text_width(text, 12) / NOMINAL_WIDTH
        left = max(min(start + 0.6, 100 - width), 0)
        low, high = min(start, left), max(x.scale.at(item.end), left + width) + 1
        row = next(n for n in count() if all(high < a or low > b for a, b in rows[n]))
        rows[row].append((low, high))
        top = row * _ANNOTATION_HEIGHT
        box = {"x": x.left(item.start), "width": x.length(item.start, item.end, 0.2)}
        drawn = svg.element("rect", **box, y=top + 2, height=_ANNOTATION_HEIGHT - 4)
        drawn += svg.element("text", escape(text), x=f"{left:.2f}%", y=top + 14)
        content, tag = svg.tooltip(item.tooltip) + drawn, "a" if item.href else "g"
        parts.append(svg.element(tag, content, href=item.href, class_=f"annotation {item.css}"))
    height = len(rows) * _ANNOTATION_HEIGHT
    return frame(Axis(x.scale), None, parts, height) if rows else "", height


@dataclass(frozen=True, slots=True)
class Bar:
    """One row of a bar chart."""

    label: str
    colour: str  # a CSS class: "leader", "leaderless" or "loss"
    value: float
    text: str  # the formatted value
    dots: Sequence[float] = ()  # the values of the individual runs
    start: float = 0  # up to this value, the bar is pale
    href: str = ""  # where ``text`` links to


def draw_bars(bars: Sequence[Bar], largest: float | None = None) -> Markup:
    """Return horizontal bars on one linear scale, which ends at ``largest`` or the longest bar."""
    end = largest or max((value for bar in bars for value in (bar.value, *bar.dots)), default=1)
    x, y = Axis(LinearScale(0, end or 1, 0, 100)), Axis(LinearScale(0, 1, 0, 100))
    rows = []
    for bar in bars:
        marks = bar_marks(x, bar.colour, bar.start, bar.value)
        marks += (dot(x, y, (value, 0.5), "sample") for value in bar.dots)
        rows.append(bar_row(bar.label, frame(x, None, marks, 16), bar.text, bar.href))
    return Markup('<div class="bars">{}</div>').format(Markup().join(rows))


def bar_marks(x: Axis, colour: str, start: float, end: float) -> list[str]:
    """Return a bar on its track. It is pale up to ``start``."""
    marks = [band(x, 0, x.scale.high, "track")]
    marks += [band(x, 0, start, f"{colour} pale")] if start else []
    return marks + ([band(x, start, end, colour)] if end else [])


def bar_row(label: str, drawing: str, text: str, href: str = "") -> Markup:
    """Return a frame between its label and its value, aligned with those of the other rows."""
    value = Markup('<a href="{}">{}</a>').format(href, text) if href else text
    return Markup(
        '<div class="bar-row"><span class="bar-label">{}</span>{}'
        '<span class="bar-value">{}</span></div>'
    ).format(label, Markup(drawing), value)


def swatch(css: str) -> str:
    """Return the legend's symbol for marks with the class ``css``."""
    if css.startswith(("line", "dots")):
        return svg.path(["M0 6h22" if css.startswith("line") else "M11 6h.001"], css)
    return svg.rect(1, 1, 20, 10, css, rx=2)


def draw_legend(entries: Iterable[tuple[str, str]]) -> Markup:
    """Return a legend from pairs of a symbol, which fits in 22 by 12 pixels, and its meaning."""
    key = Markup('<span><svg class="swatch" aria-hidden="true">{}</svg>{}</span>')
    keys = (key.format(Markup(symbol), meaning) for symbol, meaning in entries)
    return Markup('<div class="legend">{}</div>').format(Markup().join(keys))


def scrollable(html: Markup) -> Markup:
    """Let a chart with long labels scroll on a narrow screen, instead of shrinking."""
    return Markup('<div class="scroll"><div class="canvas">{}</div></div>').format(html)
