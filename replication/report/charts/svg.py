"""SVG elements and scales, for the chart toolkit and the sequence diagrams.

Drawings are embedded in an HTML page, so they have no namespace. Colours come from the page's style
sheet by class, so one drawing serves the light, dark and print themes.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from html import escape
from math import ceil, floor, log10

from markupsafe import Markup

CHARACTER_WIDTH_EM = 0.58  # average for the system's sans-serif font, to estimate text widths


def format_coordinate(value: float) -> str:
    """Format a coordinate with one decimal place, omitting a trailing ".0"."""
    text = f"{value:.1f}"
    return "0" if text == "-0.0" else text.removesuffix(".0")


def element(tag: str, content: str = "", **attributes: str | float) -> str:
    """Return the markup of an SVG element; attribute values are escaped, but ``content`` is not.

    In attribute names, a trailing underscore is dropped (``class_``) and other underscores become
    dashes. An attribute whose value is "" is left out.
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
    """Wrap ``parts`` in an ``<svg>`` element; ``label`` describes it for screen readers."""
    box = f"0 0 {format_coordinate(width)} {format_coordinate(height)}"
    attributes = {"class_": "figure", **attributes}
    content = "".join(parts)
    return Markup(element("svg", content, viewBox=box, role="img", aria_label=label, **attributes))


def _attribute(value: str | float) -> str:
    return escape(value) if isinstance(value, str) else format_coordinate(value)


def text(content: str, x: float, y: float, class_: str) -> str:
    """Return an SVG ``<text>`` element at (x, y); the CSS class may change its alignment."""
    return element("text", escape(content), x=x, y=y, class_=class_)


def tooltip(content: str) -> str:
    """Return an SVG ``<title>`` element, which browsers show on hover; "" for empty content."""
    return f"<title>{escape(content)}</title>" if content else ""


def rect(
    x: float, y: float, width: float, height: float, class_: str, title: str = "", rx: float = 0
) -> str:
    """Return a rectangle; ``rx`` rounds its corners."""
    box = {"x": x, "y": y, "width": max(width, 0), "height": max(height, 0)}
    return element("rect", tooltip(title), **box, class_=class_, rx=rx or "")


def line(x1: float, y1: float, x2: float, y2: float, class_: str) -> str:
    return element("path", d=move_to(x1, y1) + line_to(x2, y2), class_=class_)


def line_to(x: float, y: float) -> str:
    return f"L{format_coordinate(x)} {format_coordinate(y)}"


def move_to(x: float, y: float) -> str:
    """Return the "move to" command that starts a path."""
    return f"M{format_coordinate(x)} {format_coordinate(y)}"


def circle(x: float, y: float, radius: float, class_: str) -> str:
    return element("circle", cx=x, cy=y, r=radius, class_=class_)


def path(parts: Sequence[str], class_: str) -> str:
    """Join path commands into a single SVG ``<path>`` element; return "" if there are none.

    One element for thousands of markers keeps the page small.
    """
    return element("path", d="".join(parts), class_=class_) if parts else ""


def group(parts: Sequence[str], class_: str = "", **attributes: str | float) -> str:
    return element("g", "".join(parts), class_=class_, **attributes)


def text_width(content: str, font_size: float = 11) -> float:
    """Estimate the width of a line of text; the exact width depends on the reader's fonts."""
    return len(content) * font_size * CHARACTER_WIDTH_EM


def truncate_to_width(label: str, width: float) -> str:
    """Shorten ``label`` with an ellipsis until its estimated drawn width fits in ``width``."""
    while text_width(label) > width and len(label) > 2:
        label = label[:-2].rstrip() + "…"
    return label


@dataclass(frozen=True, slots=True)
class LinearScale:
    """Maps data values in [low, high] linearly to drawing coordinates in [start, end].

    Values outside the range are clamped to it.
    """

    low: float
    high: float
    start: float
    end: float

    def at(self, value: float) -> float:
        part = (min(max(value, self.low), self.high) - self.low) / (self.high - self.low)
        return self.start + part * (self.end - self.start)

    def ticks(self, target_count: int) -> list[float]:
        """Return about ``target_count`` round values within the range, for use as axis ticks."""
        step = nice_step(self.high - self.low, target_count)
        first, last = ceil(self.low / step - 1e-9), floor(self.high / step + 1e-9)
        return [index * step for index in range(first, last + 1)]


class LogScale(LinearScale):
    """Maps positive data values in [low, high] logarithmically to coordinates in [start, end]."""

    def at(self, value: float) -> float:
        inside = min(max(value, self.low), self.high)
        part = log10(inside / self.low) / log10(self.high / self.low)
        return self.start + part * (self.end - self.start)

    def ticks(self, target_count: int = 0) -> list[float]:
        """Return the powers of ten inside the range."""
        first, last = ceil(log10(self.low) - 1e-9), floor(log10(self.high) + 1e-9)
        return [10.0**exponent for exponent in range(first, last + 1)]


def nice_step(span: float, target_count: int) -> float:
    """Return a step (1, 2 or 5 times a power of ten) near ``span / target_count``."""
    raw = span / max(target_count, 1)
    magnitude = 10.0 ** floor(log10(raw))
    return next(step * magnitude for step in (1, 2, 5, 10) if raw <= step * magnitude * 1.0001)


def nice_ceiling(value: float, target_count: int) -> float:
    """Round a positive ``value`` up to a tick of an axis with about ``target_count`` ticks."""
    step = nice_step(value, target_count)
    return ceil(value / step - 1e-9) * step


def log_range(values: Sequence[float]) -> tuple[float, float]:
    """Return (low, high) for a logarithmic axis: powers of ten that enclose the positive values.

    The range spans at least a factor of 100.
    """
    above = [value for value in values if value > 0]
    if not above:
        return 1.0, 100.0
    low, high = 10.0 ** floor(log10(min(above))), 10.0 ** ceil(log10(max(above)))
    return (low, high) if high >= low * 100 else (low, low * 100)
