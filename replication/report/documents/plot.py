"""Bar charts and plot frames that adapt to any page width.

Labels are HTML, so they wrap and keep their size on a phone. Only the marks of a plot are SVG,
stretched over the frame; their coordinates are percentages of it.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from markupsafe import Markup

from replication.report.svg import LinearScale, LogScale, log_range, nice_ceiling


@dataclass(frozen=True, slots=True)
class Axis:
    """Maps values to percentages of the frame, and labels some of them."""

    scale: LinearScale
    ticks: Sequence[tuple[float, str]]  # value and label


def linear_axis(largest: float, label: Callable[[float], str], ticks: int = 4) -> Axis:
    """Return an axis from 0 to the next round value at or above ``largest``."""
    scale = LinearScale(0, nice_ceiling(largest or 1, ticks), 0, 100)
    return Axis(scale, [(value, label(value)) for value in scale.ticks(ticks)])


def count_axis(largest: int) -> Axis:
    """Return an axis from 0 to ``largest``, with two or three labels at whole numbers."""
    scale = LinearScale(0, max(largest, 2), 0, 100)
    return Axis(scale, [(value, f"{value:g}") for value in scale.ticks(min(3, int(scale.high)))])


def log_axis(values: Sequence[float], label: Callable[[float], str]) -> Axis:
    """Return a logarithmic axis over the whole decades that contain ``values``."""
    scale = LogScale(*log_range(values), 0, 100)
    return Axis(scale, [(value, label(value)) for value in scale.ticks()])


@dataclass(frozen=True, slots=True)
class Bar:
    """One row of a bar chart."""

    label: str
    colour: str  # a CSS class: "leader", "leaderless" or "loss"
    value: float
    text: str  # the formatted value
    dots: Sequence[float] = ()  # the values of the individual runs


def draw_bars(bars: Sequence[Bar], largest: float | None = None) -> Markup:
    """Return horizontal bars on one linear scale, which ends at ``largest`` or the longest bar."""
    end = largest or max((value for bar in bars for value in (bar.value, *bar.dots)), default=1)
    scale = LinearScale(0, end or 1, 0, 100)
    rows = [
        Markup(
            '<div class="bar-row"><span class="bar-label">{}</span><span class="track">'
            '<span class="fill {}" style="width:{:.1f}%"></span>{}</span>'
            '<span class="bar-value">{}</span></div>'
        ).format(
            bar.label,
            bar.colour,
            scale.at(bar.value),
            Markup().join(
                Markup('<i style="left:{:.1f}%"></i>').format(scale.at(dot)) for dot in bar.dots
            ),
            bar.text,
        )
        for bar in bars
    ]
    return Markup('<div class="bars">{}</div>').format(Markup().join(rows))


def area(x: Axis, y: Axis, left: float, right: float, low: float, high: float, css: str) -> Markup:
    """Return the mark for a rectangle, given in the units of the axes."""
    start, top = x.scale.at(left), 100 - y.scale.at(high)
    return Markup('<rect x="{:.2f}" y="{:.2f}" width="{:.2f}" height="{:.2f}" class="{}"/>').format(
        start, top, x.scale.at(right) - start, y.scale.at(high) - y.scale.at(low), css
    )


def polyline(x: Axis, y: Axis, points: Iterable[tuple[float, float]], css: str) -> Markup:
    """Return the mark for a line through ``points``, given in the units of the axes."""
    path = " ".join(f"{x.scale.at(a):.2f},{100 - y.scale.at(b):.2f}" for a, b in points)
    return Markup('<polyline points="{}" class="{}"/>').format(path, css)


def point_label(x: Axis, y: Axis, point: tuple[float, float], text: str, css: str) -> Markup:
    """Return a dot at ``point`` with ``text`` next to it."""
    return Markup(
        '<span class="point {}" style="left:{:.1f}%;bottom:{:.1f}%"><b>{}</b></span>'
    ).format(css, x.scale.at(point[0]), y.scale.at(point[1]), text)


def draw_plot(
    x: Axis,
    y: Axis,
    marks: Iterable[Markup],
    *,
    title: str = "",
    x_title: str = "",
    labels: Iterable[Markup] = (),
    low: bool = False,
) -> Markup:
    """Return a frame with both axes around the SVG ``marks``; ``low`` halves its height."""
    ticks = [
        *(
            Markup('<span class="y-tick" style="bottom:{:.1f}%"><b>{}</b></span>').format(
                y.scale.at(value), label
            )
            for value, label in y.ticks
        ),
        *(
            Markup('<span class="x-tick" style="left:{:.1f}%">{}</span>').format(
                x.scale.at(value), label
            )
            for value, label in x.ticks
        ),
    ]
    return Markup(
        '<div class="panel"><div class="panel-title">{}</div><div class="plot{}">{}'
        '<svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">{}</svg>{}</div>'
        '<div class="x-title">{}</div></div>'
    ).format(
        title,
        " low" if low else "",
        Markup().join(ticks),
        Markup().join(marks),
        Markup().join(labels),
        x_title,
    )


def draw_legend(entries: Iterable[tuple[str, str]]) -> Markup:
    """Return a legend from pairs of a CSS class and its meaning."""
    keys = (Markup('<span><i class="{}"></i>{}</span>').format(*entry) for entry in entries)
    return Markup('<div class="legend">{}</div>').format(Markup().join(keys))
