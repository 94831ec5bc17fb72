"""Generic SVG primitives: elements, scales and ticks.

Drawings are embedded in an HTML page, so they have no namespace. Colours come from the page's style
sheet by class, so one drawing serves the light, dark and print themes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from html import escape
from math import ceil, floor, log10

from markupsafe import Markup

CHARACTER_WIDTH_EM = 0.58  # average for the system's sans-serif font, to estimate text widths


def number(value: float) -> str:
    """Return a coordinate to a tenth of a unit, as short as it can be."""
    text = f"{value:.1f}"
    return "0" if text == "-0.0" else text.removesuffix(".0")


def element(tag: str, content: str = "", **attributes: str | float) -> str:
    """Return an element. ``content`` is markup already; attributes are escaped.

    A trailing underscore of a name is dropped (``class_``), the others become dashes. An attribute
    with an empty text is left out.
    """
    written = "".join(
        f' {name.rstrip("_").replace("_", "-")}="{_attribute(value)}"'
        for name, value in attributes.items()
        if value != ""
    )
    return f"<{tag}{written}>{content}</{tag}>" if content else f"<{tag}{written}/>"


def drawing(
    parts: Iterable[str], width: float, height: float, label: str, **attributes: str
) -> Markup:
    """Return a complete drawing; ``label`` is its description for screen readers."""
    box = f"0 0 {number(width)} {number(height)}"
    attributes = {"class_": "figure", **attributes}
    content = "".join(parts)
    return Markup(element("svg", content, viewBox=box, role="img", aria_label=label, **attributes))


def _attribute(value: str | float) -> str:
    return escape(value) if isinstance(value, str) else number(value)


def text(words: str, x: float, y: float, class_: str) -> str:
    """Return a line of text whose baseline starts at (x, y); the class may anchor it otherwise."""
    return element("text", escape(words), x=x, y=y, class_=class_)


def tooltip(words: str) -> str:
    """Return an element's title, which browsers show on hover and screen readers announce."""
    return f"<title>{escape(words)}</title>" if words else ""


def rect(
    x: float, y: float, width: float, height: float, class_: str, title: str = "", rx: float = 0
) -> str:
    """Return a rectangle; ``rx`` rounds its corners."""
    box = {"x": x, "y": y, "width": max(width, 0), "height": max(height, 0)}
    return element("rect", tooltip(title), **box, class_=class_, rx=rx or "")


def line(x1: float, y1: float, x2: float, y2: float, class_: str) -> str:
    return element("path", d=f"{move(x1, y1)}L{number(x2)} {number(y2)}", class_=class_)


def move(x: float, y: float) -> str:
    """Return the "move to" command that starts a path."""
    return f"M{number(x)} {number(y)}"


def circle(x: float, y: float, radius: float, class_: str) -> str:
    return element("circle", cx=x, cy=y, r=radius, class_=class_)


def levels(
    y: Linear, ticks: Iterable[float], left: float, right: float, words: Callable[[float], str]
) -> Iterable[str]:
    """Yield a horizontal grid line for each tick of an axis, with its label on the left."""
    for tick in ticks:
        at = y.at(tick)
        yield line(left, at, right, at, "grid" if tick else "base")
        yield text(words(tick), left - 10, at + 4, "tick end")


def path(parts: Sequence[str], class_: str) -> str:
    """Return one path of many parts, or nothing; thousands of marks stay one element."""
    return element("path", d="".join(parts), class_=class_) if parts else ""


def group(parts: Sequence[str], class_: str = "", **attributes: str | float) -> str:
    return element("g", "".join(parts), class_=class_, **attributes)


def text_width(words: str, font_size: float = 11) -> float:
    """Estimate the width of a line of text; the exact width depends on the reader's fonts."""
    return len(words) * font_size * CHARACTER_WIDTH_EM


@dataclass(frozen=True, slots=True)
class Linear:
    """Maps [low, high] to [start, end]; values outside are drawn at the edge."""

    low: float
    high: float
    start: float
    end: float

    def at(self, value: float) -> float:
        part = (min(max(value, self.low), self.high) - self.low) / (self.high - self.low)
        return self.start + part * (self.end - self.start)

    def ticks(self, about: int) -> list[float]:
        """Return round values inside the range, about as many as asked for."""
        step = nice_step(self.high - self.low, about)
        first, last = ceil(self.low / step - 1e-9), floor(self.high / step + 1e-9)
        return [index * step for index in range(first, last + 1)]


class Log(Linear):
    """Maps [low, high], both above 0, to [start, end] by the logarithm."""

    def at(self, value: float) -> float:
        inside = min(max(value, self.low), self.high)
        part = log10(inside / self.low) / log10(self.high / self.low)
        return self.start + part * (self.end - self.start)

    def ticks(self, about: int = 0) -> list[float]:
        """Return the powers of ten inside the range."""
        first, last = ceil(log10(self.low) - 1e-9), floor(log10(self.high) + 1e-9)
        return [10.0**exponent for exponent in range(first, last + 1)]


def nice_step(span: float, about: int) -> float:
    """Return 1, 2 or 5 times a power of ten that cuts ``span`` into about ``about`` pieces."""
    raw = span / max(about, 1)
    magnitude = 10.0 ** floor(log10(raw))
    return next(step * magnitude for step in (1, 2, 5, 10) if raw <= step * magnitude * 1.0001)


def nice_ceiling(value: float, about: int) -> float:
    """Return the first round tick at or above ``value``, which is more than 0."""
    step = nice_step(value, about)
    return ceil(value / step - 1e-9) * step


def log_range(values: Sequence[float]) -> tuple[float, float]:
    """Return whole decades around ``values`` above 0; at least two decades."""
    above = [value for value in values if value > 0]
    if not above:
        return 1.0, 100.0
    low, high = 10.0 ** floor(log10(min(above))), 10.0 ** ceil(log10(max(above)))
    return (low, high) if high >= low * 100 else (low, low * 100)
