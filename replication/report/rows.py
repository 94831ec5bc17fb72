"""Rows of the side-by-side metrics table, built from the metric definitions in ``MEASURES``."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from statistics import median

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import (
    have_other_disks,
    is_lower_bound,
    measure,
    spelled,
    written,
)
from replication.plan.metrics import (
    BY_REGION,
    DURING_FAULTS,
    MEASURES,
    Better,
    Measure,
    Subject,
    Unit,
    find_measure,
)
from replication.report import formats
from replication.report.model import Cell, Row, Section

_ABOUT = {
    Subject.CLIENTS: (
        "Latency is measured from a request's scheduled start, so it includes queueing."
    ),
    Subject.FAULTS: "Covers the requests that were due while a fault was active. Latencies "
    "describe successful requests only.",
    Subject.DATA: "A lost write was dropped by the store; the count is a lower bound. "
    "A lost update was overwritten by another client, which also happens on a single node.",
    Subject.FAILOVER: (
        "Times are measured from the injection of the fault. With several faults, the maximum is "
        "shown."
    ),
    Subject.COST: "Totals over all nodes.",
}
_FACTORS = {Unit.DURATION: ("longer", "shorter"), Unit.COUNT: ("more", "fewer")}


ROWS_MAX = 7  # of the short table
NOT_SEEN = "not observable"  # cannot be observed from outside the nodes
OTHER_DISK = "simulated disk"  # a simulated disk, while other sides use real disks


Columns = Mapping[str, Sequence[SideFindings]]  # one entry per seed; cells show the median


def short(columns: Columns, asked: Sequence[str]) -> list[Row]:
    """Return the headline rows: the metrics in ``asked``, then those on which the sides differ.

    Among the latter, data integrity metrics come first: a lost write matters more than latency.
    """

    sides = [side for several in columns.values() for side in several]
    # A whole-run average hides the effect of faults, so the fault-window metric replaces it.
    windowed = {
        metric.name.removeprefix("fault-")
        for metric in MEASURES
        if metric.subject is Subject.FAULTS and any(side.windows for side in sides)
    }
    if any(measure(side, "baseline-conflicts") for side in sides):
        windowed.add("siblings-left")  # these are not the fault's: there were conflicts before it

    def rank(metric: Measure) -> tuple[float, bool]:
        place: float = len(asked)
        if metric.name in asked:
            place = asked.index(metric.name)
        elif (whole_run := metric.name.removeprefix("fault-")) in asked and metric.main:
            place = asked.index(whole_run) + 0.5
        return place, metric.subject is not Subject.DATA

    shown: dict[str, list[Row]] = {}  # the rows of a metric's regions or sides count as one
    for metric in sorted(_measures(columns, asked), key=rank):
        row = _row(metric, columns, asked)
        if row and row.headline and (metric.name in asked or metric.name not in windowed):
            shown.setdefault(metric.name, []).append(row)
    return [row for group in list(shown.values())[:ROWS_MAX] for row in group]


def sections(run: RunFindings) -> list[Section]:
    """Return the metrics of this run, grouped by subject."""
    result = []
    columns = {name: [side] for name, side in run.sides.items()}
    for subject in Subject:
        rows = [
            row
            for metric in _measures(columns, run.measures)
            if metric.subject is subject and (row := _row(metric, columns, run.measures))
        ]
        if subject is Subject.CLIENTS and any(side.leader_regions for side in run.sides.values()):
            rows.append(_leaders(run))
        if rows:
            result.append(Section(subject.value, rows, _ABOUT.get(subject, "")))
    return result


def _leaders(run: RunFindings) -> Row:
    """Return the row with the region of each side's leader, which determines client latency."""
    cells = {
        name: Cell(formats.sentence(", then ".join(side.leader_regions) or formats.DASH))
        for name, side in run.sides.items()
    }
    return Row("Leader's region", cells)


def _measures(columns: Columns, asked: Sequence[str]) -> Iterator[Measure]:
    """Yield every metric, once more for each region or side of a partition where it has these."""
    sides = [side for several in columns.values() for side in several]
    regions = dict.fromkeys(region.name for side in sides for region in side.regions)
    groups = dict.fromkeys(group for side in sides for group in side.client_groups)
    named = (metric for name in asked if (metric := find_measure(name)) and metric.name == name)
    for metric in dict.fromkeys([*MEASURES, *named]):
        if metric.path.startswith(BY_REGION):
            for name in regions:
                label = metric.label_for(region=formats.sentence(name))
                yield replace(metric, label=label, path=metric.path.replace("*", spelled(name), 1))
            continue
        yield metric
        if metric.name == "fault-writes-acknowledged" and _any_below(1, metric, sides):
            for name in groups:
                path = metric.path.replace(DURING_FAULTS, f"{DURING_FAULTS}_{spelled(name)}")
                yield replace(metric, label=f"… {formats.sentence(name)}", path=path)


def _any_below(limit: float, metric: Measure, sides: Sequence[SideFindings]) -> bool:
    values = (measure(side, metric.path) for side in sides)
    return any(value is not None and value < limit for value in values)


def _label(metric: Measure, columns: Columns) -> str:
    """Return the label of a row; that of an outage states the coarsest resolution."""
    label = metric.label[:1].upper() + metric.label[1:]
    resolution = find_measure(f"{metric.name}-resolution")
    if resolution is None:
        return label
    values = (measure(side, resolution.path) for sides in columns.values() for side in sides)
    coarsest = max(filter(None, values), default=None)
    return f"{label} (resolution {written(resolution.path, coarsest)})" if coarsest else label


def _row(each: Measure, columns: Columns, asked: Collection[str]) -> Row | None:
    """Return the row of a metric, or None if it carries no information."""
    mixed = have_other_disks(side for sides in columns.values() for side in sides)
    withheld = {
        name: "".join({_withheld(each, side, mixed=mixed) for side in sides})
        for name, sides in columns.items()
    }
    samples = {
        name: []
        if withheld[name]
        else [value for side in sides if (value := measure(side, each.path)) is not None]
        for name, sides in columns.items()
    }
    values = {name: median(several) if several else None for name, several in samples.items()}
    if not any(any(several) for several in samples.values()) and not (
        (each.main and (each.subject is not Subject.FAULTS or any(samples.values())))
        or each.name in asked
    ):
        return None
    texts = {name: withheld[name] or with_range(each, several) for name, several in samples.items()}
    for name, sides in columns.items():
        if samples[name] and any(is_lower_bound(side, each.path) for side in sides):
            texts[name] = f"≥ {texts[name]}"
    # Sides run one after the other, so on a busy machine they ran under different background load.
    busy = any(side.machine.too_busy for sides in columns.values() for side in sides)
    return Row(
        label=_label(each, columns),
        cells={name: Cell(text) for name, text in texts.items()},
        note="" if busy else _note(each, list(values.values())),
        headline=each.name in asked or (each.main and _tells(list(texts.values()))),
    )


def _withheld(each: Measure, side: SideFindings, *, mixed: bool) -> str:
    """Return the placeholder for a metric that would mislead, or "" if the metric is shown.

    Only the built-in nodes report some metrics. ``mixed`` means that some sides had simulated disks
    and others real ones.
    """
    if side.polled_every_ns > 0 and each.inside:
        return NOT_SEEN
    if each.path.startswith("replication_lag.") and side.replication_lag is None:
        return NOT_SEEN
    return OTHER_DISK if mixed and side.simulated_disks and each.is_latency else ""


def with_range(each: Measure, values: Sequence[float]) -> str:
    """Return the median of ``values``, followed by their range if they differ."""
    if not values:
        return formats.DASH
    low, high = written(each.path, min(values)), written(each.path, max(values))
    text = written(each.path, median(values))
    return text if low == high else f"{text} ({low} to {high})"


def _tells(texts: Sequence[str]) -> bool:
    """Return whether a row is informative: its sides differ, or there is only one side.

    A count of 0 next to a dash (not applicable) is not a difference.
    """
    if len(texts) == 1:
        return texts[0] != formats.DASH
    return len({*texts}) > 1 and {*texts} != {formats.DASH, "0"}


def _note(each: Measure, values: list[float | None]) -> str:
    """Compare the second value with the first; "" unless there are exactly two."""
    if len(values) != 2 or each.unit in (Unit.SHARE, Unit.LEVEL) or each.better is Better.NEITHER:
        return ""
    more, less = _FACTORS.get(each.unit, ("more", "less"))
    return formats.comparison(values[0], values[1], more, less)
