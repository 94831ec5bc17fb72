"""Charts over the time of a run: one panel for each system, all on the same axes."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from math import ceil

from markupsafe import Markup

from replication.analysis.findings import SideFindings
from replication.report.documents import plot
from replication.report.documents.model import Cell, Chart, Span, Table, text_cell
from replication.report.documents.series import Run, Series
from replication.wording.amounts import SECOND_NS

BUCKET_NS = 100_000_000  # of ``Availability.buckets``
_BARS_MAX = 40
Layers = Mapping[str, Counter[int]]  # CSS class -> count in each bucket; stacked in this order


def writes_chart(title: str, all_series: Sequence[Series], typical_by: str) -> Chart | None:
    """Return the outcomes of writes over time, with the lost ones in red.

    Each panel shows the run that has the median of the metric ``typical_by``.
    """

    def layers(side: SideFindings) -> Layers:
        lost = _by_bucket(side, side.conflicts.losses_over_time)
        warmup_buckets = (side.measure_start_ns - side.load_start_ns) // BUCKET_NS
        buckets = list(enumerate(side.availability["writes"].buckets, warmup_buckets))
        acknowledged = Counter({index: ok for index, (ok, _, _) in buckets})
        unserved = Counter({index: failed + unknown for index, (_, failed, unknown) in buckets})
        return {"loss": lost, "kept": acknowledged - lost, "unserved": unserved}

    def typical(series: Series) -> Run:
        return series.typical_run(typical_by)

    meanings = {
        "kept": "acknowledged and kept",
        "loss": "acknowledged, then lost",
        "unserved": "refused or timed out",
    }
    counted = "Writes (in the warm-up, only lost ones)"
    return _stacked_chart(title, all_series, typical, layers, meanings, counted)


def conflicts_chart(title: str, all_series: Sequence[Series]) -> Chart | None:
    """Return the conflicts over time: writes that became siblings, and writes that were lost."""

    def layers(side: SideFindings) -> Layers:
        return {
            "loss": _by_bucket(side, side.conflicts.losses_over_time),
            "sibling": _by_bucket(side, side.conflicts.siblings_over_time),
        }

    meanings = {"sibling": "kept as a sibling", "loss": "acknowledged, then lost"}
    return _stacked_chart(title, all_series, typical_conflict_run, layers, meanings, "Writes")


def typical_conflict_run(series: Series) -> Run:
    """Return the run with the median loss, or with the median number of siblings if none lost."""
    for metric in ("lost-elements", "lost-increments", "lww-discarded", "lost-updates"):
        if (figure := series.figure(metric)) and figure.median.value:
            return figure.median.run
    # The median run lost nothing, so the run that is shown must not either.
    lossless = [run for run in series.runs if not run.side.conflicts.losses_over_time]
    runs = Series(series.family, series.system, simulated=lossless or series.runs)
    return runs.typical_run("sibling-sets")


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
    shown = [(series, typical(series)) for series in all_series if series.runs]
    if not shown:
        return None
    layers = [layers_of(run.side) for _, run in shown]
    buckets = max(
        *(ceil((run.side.load_end_ns - run.side.load_start_ns) / BUCKET_NS) for _, run in shown),
        *(max(layer, default=0) + 1 for panel in layers for layer in panel.values()),
    )
    per_bar = ceil(buckets / _BARS_MAX)
    bar_s = per_bar * BUCKET_NS / SECOND_NS
    stacks = [
        [
            {
                css: sum(layer[i] for i in range(first, first + per_bar))
                for css, layer in panel.items()
            }
            for first in range(0, buckets, per_bar)
        ]
        for panel in layers
    ]
    x = plot.linear_axis(buckets * BUCKET_NS / SECOND_NS, lambda seconds: f"{seconds:g} s", 7)
    highest = max(sum(stack.values()) for panel in stacks for stack in panel)
    y = plot.count_axis(highest)
    has_faults = any(run.side.faults for _, run in shown)
    legend = [*meanings.items(), *([("fault", "during the fault")] if has_faults else [])]
    html, rows = plot.draw_legend(legend), []
    for (series, run), panel, stacked in zip(shown, layers, stacks, strict=True):
        marks = [*_fault_bands(run.side, x, y)]
        for index, stack in enumerate(stacked):
            bottom = 0
            for css, count in stack.items():
                if count:
                    left = index * bar_s
                    marks.append(
                        plot.area(x, y, left, left + 0.9 * bar_s, bottom, bottom + count, css)
                    )
                bottom += count
        lost = panel["loss"].total()
        heading = f"{series.name}: {lost or 'none'} lost ({run.provenance}, seed {run.side.seed})"
        html += plot.draw_plot(x, y, marks, title=heading, low=True)
        rows.append([text_cell(series.name), *(_total(panel[css], run) for css in meanings)])
    caption = f"{counted} per {bar_s:g} s, by the time since the workload began."
    columns = ["", *(meaning.capitalize() for meaning in meanings.values())]
    return Chart(title, html, Table(columns, rows), caption)


def _total(counts: Counter[int], run: Run) -> Cell:
    return [[Span(f"{counts.total():,}", "", run.href), Span(f" ({run.provenance})", "note")]]


def _fault_bands(side: SideFindings, x: plot.Axis, y: plot.Axis) -> Iterable[Markup]:
    for fault in side.faults:
        if fault.injected_ns is not None:
            times_ns = (fault.injected_ns, fault.healed_ns or side.load_end_ns)
            start, end = ((at_ns - side.load_start_ns) / SECOND_NS for at_ns in times_ns)
            yield plot.area(x, y, start, end, 0, y.scale.high, "fault")
