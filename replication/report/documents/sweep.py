"""Charts of a metric over the variants of a scenario: a curve over a varied number, or bars.

The values are the medians over the seeds, as in the table of the variants.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from math import isfinite
from statistics import median

from markupsafe import Markup

from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.plan.metrics import Metric, Unit
from replication.plan.units import parse_duration_ns
from replication.protocol import Family
from replication.report.documents import plot
from replication.report.documents.charts import LOSS_METRICS, describe_provenance
from replication.report.documents.model import Chart, Table, text_cell
from replication.report.documents.series import Series
from replication.report.svg import LinearScale, LogScale
from replication.wording.phrases import upper_first

_LINES_PER_FAMILY_MAX = 3  # solid, dashed and dotted
_LOGARITHMIC_RATIO_MIN = 20
_HEADROOM = 1.12  # for the label above the highest point
_LABEL_GAP_X = 16  # between labels, in percent of the frame
_LABEL_GAP_Y = 12


@dataclass(frozen=True, slots=True)
class Variant:
    """The runs of one system in one variant, and the settings that distinguish the variant."""

    name: str
    series: Series
    overrides: Mapping[str, str]

    def values(self, metric: Metric) -> list[float]:
        """Return the metric's value for each seed that has it."""
        values = (metric_value(run.side, metric.path) for run in self.series.runs)
        return [value for value in values if value is not None]


@dataclass(frozen=True, slots=True)
class Curve:
    """The variants of one system that differ only in the setting on the x axis."""

    name: str
    family: str
    points: Sequence[tuple[float, Variant]]  # in ascending order of the setting
    is_constant: bool  # the setting belongs to the other side, so this system ran only once


def metric_chart(metric: Metric, variants: Sequence[Variant]) -> Chart | None:
    """Return curves if the variants differ in a number, else bars; None if none has the metric."""
    present = [variant for variant in variants if variant.values(metric)]
    if not present:
        return None
    paths = dict.fromkeys(path for variant in present for path in variant.overrides)
    choices = [(path, curves) for path in paths if (curves := _curves_over(path, present))]
    if choices:
        html = _draw_curves(metric, *min(choices, key=lambda choice: len(choice[1])))
    else:
        html = _draw_bars(metric, present)
    source = describe_provenance([variant.series for variant in present])
    caption = f"{upper_first(source)}."
    if any(len(variant.values(metric)) > 1 for variant in present):
        caption += f" {'Lines' if choices else 'Bars'}: the median. Dots: one for each seed."
    rows = [
        [text_cell(variant.name), text_cell(_median_text(metric, variant))] for variant in present
    ]
    title = upper_first(metric.label)
    return Chart(title, html, Table(["", "Median"], rows), caption)


def _median_text(metric: Metric, variant: Variant) -> str:
    return format_metric(metric.path, median(variant.values(metric)))


def _draw_bars(metric: Metric, variants: Sequence[Variant]) -> Markup:
    bars = []
    for variant in variants:
        values = variant.values(metric)
        colour = "loss" if metric.name in LOSS_METRICS else variant.series.family
        dots = values if len(values) > 1 else ()
        bars.append(
            plot.Bar(variant.name, colour, median(values), _median_text(metric, variant), dots)
        )
    return plot.draw_bars(bars, 1 if metric.unit is Unit.SHARE else None)


def _number(text: str) -> float | None:
    """Return the value of a setting that is a number or a duration."""
    with suppress(ValueError):
        return number if isfinite(number := float(text)) else None
    with suppress(ValueError):
        return parse_duration_ns(text)
    return None


def _curves_over(path: str, variants: Sequence[Variant]) -> list[Curve]:
    """Return the curves over the setting ``path``, or [] unless every variant lies on one."""
    by_system: dict[tuple[str, str], list[tuple[float, Variant]]] = {}
    for variant in variants:
        if (x := _number(variant.overrides.get(path, ""))) is None:
            return []
        by_system.setdefault((variant.series.family, variant.series.system), []).append(
            (x, variant)
        )
    curves = []
    for (family, system), points in by_system.items():
        is_constant = path.partition(".")[0] in {*Family} - {family}
        others = [
            other
            for other in points[0][1].overrides
            if other != path and len({variant.overrides.get(other) for _, variant in points}) > 1
        ]
        lines: dict[str, list[tuple[float, Variant]]] = {}
        for x, variant in sorted(points, key=lambda point: point[0]):
            name = ", ".join([system, *(f"{other}={variant.overrides[other]}" for other in others)])
            lines.setdefault(name, []).append((x, variant))
        for name, line in lines.items():
            if len({x for x, _ in line}) < len(line) or (len(line) == 1) != is_constant:
                return []
            curves.append(Curve(name, family, line, is_constant))
    crowded = max(Counter(curve.family for curve in curves).values()) > _LINES_PER_FAMILY_MAX
    return [] if crowded or all(curve.is_constant for curve in curves) else curves


def _draw_curves(metric: Metric, path: str, curves: Sequence[Curve]) -> Markup:
    ticks = {x: variant.overrides[path] for curve in curves for x, variant in curve.points}
    x_axis = _setting_axis(ticks)
    highest = max(max(variant.values(metric)) for curve in curves for _, variant in curve.points)
    y_axis = plot.linear_axis(
        1 if metric.unit is Unit.SHARE else max(highest, 4 if metric.unit is Unit.COUNT else 0),
        lambda value: format_metric(metric.path, value) if value else "0",
    )
    top = max(y_axis.scale.high, highest * _HEADROOM)
    y_axis = plot.Axis(LinearScale(0, top, 0, 100), y_axis.ticks)
    marks, legend, texts = [], [], []
    labels: list[Markup] = []
    for index, curve in enumerate(curves):
        css = f"line {curve.family} dash{[c.family for c in curves[:index]].count(curve.family)}"
        medians = [(x, median(variant.values(metric))) for x, variant in curve.points]
        if curve.is_constant:
            ends = [(x, medians[0][1]) for x in (min(ticks), max(ticks))]
            marks.append(plot.polyline(x_axis, y_axis, ends, css))
        else:
            marks.append(plot.polyline(x_axis, y_axis, medians, css))
        legend.append((css, curve.name + (" (not affected; run once)" * curve.is_constant)))
        for (x, value), (_, variant) in zip(medians, curve.points, strict=True):
            values = variant.values(metric)
            left, heights = x_axis.scale.at(x), [y_axis.scale.at(v) for v in values]
            labels += (_dot(curve.family, left, height, opacity=0.4) for height in heights)
            labels.append(_dot(curve.family, left, y_axis.scale.at(value)))
            texts.append((curve.family, _median_text(metric, variant), left, heights))
    # From the top down, so that the labels of close points are in the order of the points.
    taken: list[tuple[float, float]] = []
    for text in sorted(texts, key=lambda text: -median(text[3])):
        labels += _label(*text, taken)
    title = f"{path} (logarithmic)" if isinstance(x_axis.scale, LogScale) else path
    return plot.draw_legend(legend) + plot.draw_plot(
        x_axis, y_axis, marks, x_title=title, labels=labels
    )


def _dot(family: str, left: float, bottom: float, opacity: float = 1) -> Markup:
    return Markup(
        '<span class="point {}" style="left:{:.1f}%;bottom:{:.1f}%;opacity:{}"></span>'
    ).format(family, left, bottom, opacity)


def _label(
    family: str, text: str, left: float, heights: Sequence[float], taken: list[tuple[float, float]]
) -> Iterator[Markup]:
    """Yield a label above the dots at ``heights``, else below them, unless neither place is free.

    Positions are percentages of the frame. The label's centre is added to ``taken``.
    """
    for place, anchor, sign in (("above", max(heights), 1), ("below", min(heights), -1)):
        centre = anchor + sign * _LABEL_GAP_Y * 2 / 3
        if centre > _LABEL_GAP_Y / 3 and all(
            abs(left - x) >= _LABEL_GAP_X or abs(centre - y) >= _LABEL_GAP_Y * 0.75
            for x, y in taken
        ):
            taken.append((left, centre))
            yield Markup(
                '<span class="point {} {}" style="left:{:.1f}%;bottom:{:.1f}%;background:none">'
                "<b>{}</b></span>"
            ).format(family, place, left, anchor, text)
            return


def _setting_axis(ticks: Mapping[float, str]) -> plot.Axis:
    """Return an axis that labels the values of a setting, as far as the labels have room."""
    low, high = min(ticks), max(ticks)
    is_wide = low > 0 and high / low >= _LOGARITHMIC_RATIO_MIN
    scale = (LogScale if is_wide else LinearScale)(low, high, 10, 92)
    shown = [low]
    for value in sorted(ticks):
        if scale.at(value) - scale.at(shown[-1]) >= _LABEL_GAP_X / 2:
            shown.append(value)
    return plot.Axis(scale, [(value, ticks[value]) for value in shown])
