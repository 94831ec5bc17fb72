"""Timelines that compare series: one panel for each system, all on the same axes."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from math import ceil

from replication.analysis.findings import SideFindings
from replication.analysis.headline.losses import describe_losses
from replication.analysis.metrics.availability.latency import BUCKET_NS
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.analysis.records.requests import BLOCKED, CONFLICT
from replication.report.charts import plot
from replication.report.documents.model import Cell, Chart, Span, Table
from replication.report.documents.series import Run, Series, comparable
from replication.report.documents.tables import source_note
from replication.wording.amounts import SECOND_NS

_BARS_MAX = 40
_HEIGHT = 70
_LOSS_HEIGHT_MIN = 0.03  # of the frame: a single lost write stays visible among thousands
_ONE_RUN = "The counts are writes of one run: the worst, if any run lost data."
# The layers of lost data, by CSS class.
LOSS_MEANINGS = {"loss": "lost write", "overwritten": "lost update"}
# A legend has these layers only if they occur.
RARE_MEANINGS = {CONFLICT: "compare-and-set refused", BLOCKED: "blocked until the fault ended"}
_LOSS_METRICS = {"loss": "lost-writes", "overwritten": "lost-updates"}
Layers = Mapping[str, Counter[int]]  # CSS class -> count in each bucket; stacked in this order


def seconds(side: SideFindings, at_ns: int) -> float:
    """Return a timestamp of the history as seconds after the workload began."""
    return (at_ns - side.load_start_ns) / SECOND_NS


def outcome_layers(side: SideFindings, kinds: Iterable[str]) -> Layers:
    """Return the outcomes of the "reads" or "writes"; in the warm-up, only the lost writes."""
    results = side.request_charts.results
    layers = {result: Counter[int]() for result in ("ok", *RARE_MEANINGS, "fail", "unknown")}
    for kind in kinds:
        for result, layer in layers.items():
            layer.update(_by_bucket(side, results[kind].get(result, ())))
    lost = loss_layers(side)
    # A lost write was acknowledged, and must not be counted twice.
    all_lost, ok = lost["loss"] + lost["overwritten"], layers.pop("ok")
    layers[BLOCKED] -= all_lost - ok
    return {**lost, "kept": ok - all_lost, **layers}


def loss_layers(side: SideFindings) -> Layers:
    """Return the lost writes and the lost updates, by the time of their acknowledgement."""
    report = side.conflicts
    both = _by_bucket(side, report.losses_over_time)
    writes = _by_bucket(side, report.lost_writes_over_time)
    return {"loss": writes, "overwritten": both - writes if report.lost_update_count else Counter()}


def writes_chart(title: str, all_series: Sequence[Series], typical_by: str) -> Chart | None:
    """Return the outcomes of writes over time, with the lost writes and the lost updates.

    Each panel shows the run with the worst loss, as tables do. If none lost data, it shows the run
    that has the shown value of the metric ``typical_by``.
    """

    def layers(side: SideFindings) -> Layers:
        found = outcome_layers(side, ["writes"])
        return {
            **{css: found[css] for css in (*LOSS_MEANINGS, "kept", *RARE_MEANINGS)},
            "unserved": found["fail"] + found["unknown"],
        }

    def typical(series: Series) -> Run:
        return _worst_loss_run(series) or series.typical_run(typical_by)

    meanings = {
        "kept": "acknowledged and kept",
        **LOSS_MEANINGS,
        **RARE_MEANINGS,
        "unserved": "refused or timed out",
    }
    counted = f"{_ONE_RUN} They include the losses of its warm-up."
    return _stacked_chart(title, all_series, typical, layers, meanings, counted)


def conflicts_chart(title: str, all_series: Sequence[Series]) -> Chart | None:
    """Return the conflicts over time: writes that became siblings, and writes that were lost."""

    def layers(side: SideFindings) -> Layers:
        return {
            **loss_layers(side),
            "sibling": _by_bucket(side, side.conflicts.siblings_over_time),
        }

    meanings = {"sibling": "kept as a sibling", **LOSS_MEANINGS}
    return _stacked_chart(title, all_series, worst_conflict_run, layers, meanings, _ONE_RUN)


def worst_conflict_run(series: Series) -> Run:
    """Return the run with the worst loss, or with the median number of siblings if none lost."""
    return _worst_loss_run(series) or series.typical_run("sibling-sets")


def _worst_loss_run(series: Series) -> Run | None:
    for metric in ("lost-writes", "lost-updates", "lost-elements", "lost-increments"):
        if (figure := series.figure(metric)) and figure.shown.value:
            return figure.shown.run
    return None


def _by_bucket(side: SideFindings, counts: Iterable[tuple[int, int]]) -> Counter[int]:
    buckets: Counter[int] = Counter()
    for at_ns, count in counts:
        buckets[max(at_ns - side.load_start_ns, 0) // BUCKET_NS] += count
    return buckets


def _stacked_chart(
    title: str,
    all_series: Sequence[Series],
    typical: Callable[[Series], Run],
    layers_of: Callable[[SideFindings], Layers],
    meanings: Mapping[str, str],
    counted: str,
) -> Chart | None:
    all_series = comparable(all_series)
    runs = [(series, typical(series)) for series in all_series if series.runs]
    shown = [(series, run) for series, run in runs if any(layers_of(run.side).values())]
    if not shown:
        return None
    if all(run.side.conflicts.lost_update_count is None for _, run in shown):
        meanings = {css: text for css, text in meanings.items() if css != "overwritten"}
    layers = [layers_of(run.side) for _, run in shown]
    unused = [css for css in RARE_MEANINGS if not any(panel.get(css) for panel in layers)]
    meanings = {css: text for css, text in meanings.items() if css not in unused}
    bar_s, stacks = stack_bars([run.side for _, run in shown], layers, _BARS_MAX)
    x = plot.linear_axis(len(stacks[0]) * bar_s, "{:g} s".format, 7)
    y = plot.count_axis(max(bar.total() for stack in stacks for bar in stack))
    has_faults = any(run.side.faults for _, run in shown)
    legend = [*meanings.items(), *([("fault", "during the fault")] if has_faults else [])]
    html = plot.draw_legend((plot.swatch(css), meaning) for css, meaning in legend)
    rows: list[list[Cell]] = []
    for (series, run), panel, stack in zip(shown, layers, stacks, strict=True):
        marks = [*fault_bands(run.side, x), *stacked_marks(x, y, stack, bar_s, meanings)]
        losses = describe_losses(run.side)
        heading = f"{series.name}: {losses}" if losses else series.name
        html += plot.draw_plot(x, y, marks, title=heading, height=_HEIGHT)
        totals = (Span(_layer_total(run.side, panel, css), "", run.href) for css in meanings)
        rows.append([series.name, *totals])
    caption = f"{counted} A bar covers {bar_s:g} s. {source_note(all_series)}"
    if empty := [series.name for series, run in runs if not any(run is r for _, r in shown)]:
        caption += f" No such writes were seen for {'; '.join(empty)}."
    columns = ["", *(meaning.capitalize() for meaning in meanings.values())]
    return Chart(title, html, Table(columns, rows, content="numbers"), caption)


def _layer_total(side: SideFindings, layers: Layers, css: str) -> str:
    if metric := _LOSS_METRICS.get(css):
        return format_metric(metric, metric_value(side, metric))
    return f"{layers[css].total():,}"


def stack_bars(
    sides: Sequence[SideFindings], all_layers: Sequence[Layers], bars_max: int
) -> tuple[float, list[list[Counter[str]]]]:
    """Merge buckets into bars: return a bar's length in seconds, and each side's bars by layer."""
    buckets = max(
        1,
        *(ceil((side.load_end_ns - side.load_start_ns) / BUCKET_NS) for side in sides),
        *(max(layer, default=0) + 1 for layers in all_layers for layer in layers.values()),
    )
    per_bar = ceil(buckets / bars_max)
    stacks = [[Counter[str]() for _ in range(0, buckets, per_bar)] for _ in all_layers]
    for stack, layers in zip(stacks, all_layers, strict=True):
        for css, layer in layers.items():
            for bucket, count in (+layer).items():
                stack[bucket // per_bar][css] += count
    return per_bar * BUCKET_NS / SECOND_NS, stacks


def stacked_marks(
    x: plot.Axis,
    y: plot.Axis,
    stack: Sequence[Counter[str]],
    bar_s: float,
    meanings: Mapping[str, str],
    *,
    rates: bool = False,
) -> Iterable[str]:
    """Yield the rectangles of stacked bars, as counts or as ``rates`` per second."""
    for index, bar in enumerate(stack):
        across, bottom = (index * bar_s, (index + 0.9) * bar_s), 0.0
        for css, count in bar.items():
            height = count / bar_s if rates else count
            top = bottom + max(
                height, _LOSS_HEIGHT_MIN * y.scale.high if css in LOSS_MEANINGS else 0
            )
            tooltip = f"{across[0]:.1f} s: {meanings[css]} ({count:,})"
            yield plot.area(x, y, across, (bottom, top), css, tooltip)
            bottom = top


def fault_bands(side: SideFindings, x: plot.Axis) -> Iterable[str]:
    for fault in side.faults:
        if fault.injected_ns is not None:
            end_ns = fault.healed_ns or side.load_end_ns
            yield plot.band(x, seconds(side, fault.injected_ns), seconds(side, end_ns), "fault")
