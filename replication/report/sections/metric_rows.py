"""The rows on the whole run: the scenario's own measures, and the totals of lost or stale data."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.anomalies import catalogued, has_occurred
from replication.analysis.metrics.lookup import (
    REFUSED_SHARE_MAX,
    find_worst_run,
    have_mixed_disks,
    is_lower_bound,
    metric_value,
    with_companions,
)
from replication.analysis.request_counts import request_kinds
from replication.plan.metrics import Metric, Unit, find_metric, metric_label, metric_unit
from replication.plan.quantity import bounded_max, bounded_median, refused_share
from replication.report.documents.figures import Absence, Amount, Fraction, Value
from replication.report.documents.series import Series
from replication.report.labels.figure_rows import (
    MEDIAN_OF_SEEDS,
    WORST_SEED,
    Columns,
    FigureRow,
    amounts,
    has_seeds,
    is_measured,
    is_withheld,
    read_alike,
    sides_of,
    with_statistic,
    worst_value,
)
from replication.report.labels.table_rows import REFUSALS, expand_metric, hidden_reason
from replication.report.labels.wrong_data import WRONG_DATA as WRONG_DATA
from replication.wording.amounts import format_number
from replication.wording.phrases import upper_first

OUTAGE_LABELS = {"write-outage": "Longest write outage", "read-outage": "Longest read outage"}
# These need the final values, which a run may lack. The other metric shows that they apply.
_APPLIES_WITH = {
    "lost-writes": "miscounts",
    "lost-increments": "miscounts",
    "duplicated-increments": "miscounts",
    "money-left": "money-at-start",
}
# Without a value, these cannot occur on a side. The others were not measured there.
_OF_SOME_SIDES = ("deletes-undone", "unexplained-losses", "lost-updates", "stale-reads")
# The counts with these paths cover the whole history. Most others begin after the warm-up.
_WITH_WARM_UP = ("conflicts.", "findings.", "split_brains.*.")
_STATES_AT_THE_END = ("siblings-left", "most-siblings")
_STALE_AGE = replace(catalogued("stale-age-max"), label="age of the oldest stale read")


@dataclass(frozen=True, slots=True)
class MetricValues:
    """A metric in each seed of each column."""

    metric: Metric
    label: str
    values: Sequence[Sequence[float]]
    absences: Sequence[Absence]  # for a column without values
    columns: Columns
    includes_warm_up: bool

    @property
    def medians(self) -> list[Value]:
        return amounts(self.metric.path, self.values, bounded_median, self.absences)

    @property
    def worst(self) -> list[Value]:
        path = self.metric.path
        cells: list[Value] = []
        for column, values, absence in zip(self.columns, self.values, self.absences, strict=True):
            side = column.runs[0].side
            cells.append(Amount(path, worst_value(path, values, side)) if values else absence)
        return cells


def row_label(name: str, slow_request_ns: int) -> str:
    """Return the beginning of the label that the row of a named metric has."""
    label = upper_first(metric_label(name, [slow_request_ns]))
    return OUTAGE_LABELS.get(name) or WRONG_DATA.get(name) or label


def named_values(columns: Columns, named: Sequence[str]) -> list[MetricValues]:
    """Return the scenario's metrics, each of which is given by its name or by any path."""
    found = []
    for name in with_companions(named, sides_of(columns)):
        known = find_metric(name)
        metrics = [Metric(name, metric_label(name), name, unit=metric_unit(name))]
        if known is not None and known.name == name:
            metrics = expand_metric(columns, known)
        found += [metric_values(columns, metric) for metric in metrics]
    return found


def values_at(columns: Columns, path: str) -> MetricValues:
    """Return the one figure that an expectation limits, even if its metric has one per region."""
    known = find_metric(path)
    if known is None or known.path != path:
        known = Metric(path, metric_label(path), path, unit=metric_unit(path))
    return metric_values(
        columns, known.with_thresholds(s.slow_request_ns for s in sides_of(columns))
    )


def wrong_data_values(columns: Columns, named: Sequence[str]) -> list[MetricValues]:
    """Return the kinds of lost or stale data that a run had or may have had, if not ``named``."""
    sides = sides_of(columns)
    found = []
    for name in _applicable_wrong_data(sides):
        if name not in named and (name == "money-left" or not _is_ruled_out(name, sides)):
            found.append(metric_values(columns, catalogued(name)))
    return found


def absent_wrong_data(columns: Columns, named: Sequence[str]) -> list[str]:
    """Return the names of the kinds of lost or stale data that have no row, as no run had any."""
    sides = sides_of(columns)
    names = []
    for name in _applicable_wrong_data(sides):
        if name not in (*named, "money-left") and _is_ruled_out(name, sides):
            names.append(name)
    return names


def stale_age_values(columns: Columns, named: Sequence[str]) -> list[MetricValues]:
    sides = sides_of(columns)
    if _STALE_AGE.name in named or not is_measured(_STALE_AGE.name, sides):
        return []
    is_stale = has_occurred(catalogued("stale-reads"), sides)
    return [metric_values(columns, _STALE_AGE)] if is_stale else []


def summary_metrics(columns: Columns, named: Sequence[str]) -> list[str]:
    """Return the names of the metrics of the whole run that a summary of ``columns`` is about."""
    sides = sides_of(columns)
    names = with_companions(named, sides)
    if any(side.closed_loop and side.slices is None for side in sides):
        names += ["throughput", "update-throughput"]
    for kind in request_kinds(sides):
        operation = kind.removesuffix("s")
        median = f"slowest-phase-{operation}-p50"
        names += [f"unserved-{kind}", f"slow-{kind}"]
        names.append(median if is_measured(median, sides) else f"{operation}-p50")
    if is_measured("impact.writes.conflicts", sides):
        names.append("refused-conflicts")
    names += [f"{kind.removesuffix('s')}-outage" for kind in request_kinds(sides)[:1]]
    names += _applicable_wrong_data(sides)
    return [*dict.fromkeys(names)]


def _applicable_wrong_data(sides: Sequence[SideFindings]) -> Iterator[str]:
    for name in WRONG_DATA:
        applies = is_measured(name, sides) or is_measured(_APPLIES_WITH.get(name, name), sides)
        if applies or is_withheld(name, sides):
            yield name


def _is_ruled_out(name: str, sides: Sequence[SideFindings]) -> bool:
    for side in sides:
        value = metric_value(side, name)
        if value or is_lower_bound(side, name) or is_withheld(name, [side]):
            return False
        if value is None and _absence(name, [side]) is Absence.UNKNOWN:
            return False
    return True


def _absence(name: str, sides: Sequence[SideFindings]) -> Absence:
    """Return the cell of a column that has no value for a metric."""
    if name in OUTAGE_LABELS or any(side.problems for side in sides):
        return Absence.UNKNOWN
    if name == "capacity" and any(side.capacity for side in sides):
        return Absence.UNKNOWN  # the search could not confirm a rate that it had met
    if name in WRONG_DATA:
        # A run has only the checks that apply to its workload.
        record, check, *_ = catalogued(name).path.split(".")
        if record == "findings" and not any(check in side.findings for side in sides):
            return Absence.NOT_APPLICABLE
        is_current = all(side.impact is not None for side in sides)
        return Absence.NOT_APPLICABLE if is_current and name in _OF_SOME_SIDES else Absence.UNKNOWN
    return Absence.NOT_APPLICABLE


def metric_values(columns: Columns, metric: Metric) -> MetricValues:
    """Return the values of one metric, with the label of its row."""
    is_mixed = have_mixed_disks(sides_of(columns))
    values, absences = [], []
    for column in columns:
        sides = sides_of([column])
        hidden = hidden_reason(metric, sides[0], is_mixed=is_mixed)
        found = [metric_value(side, metric.path) for side in sides]
        values.append([] if hidden else [value for value in found if value is not None])
        absences.append(hidden or _absence(metric.name, sides))
    label = (
        OUTAGE_LABELS.get(metric.name) or WRONG_DATA.get(metric.name) or upper_first(metric.label)
    )
    initial = {metric_value(side, "money-at-start") for side in sides_of(columns)} - {None}
    if metric.name == "money-left" and len(initial) == 1:
        label += f", initially {format_number(initial.pop())}"
    includes_warm_up = any(map(any, values)) and _includes_warm_up(metric, columns)
    return MetricValues(metric, label, values, absences, columns, includes_warm_up)


def _includes_warm_up(metric: Metric, columns: Columns) -> bool:
    if metric.unit is not Unit.COUNT or metric.name in (*_STATES_AT_THE_END, "acknowledged-writes"):
        return False
    has_warm_up = any(side.measure_start_ns > side.load_start_ns for side in sides_of(columns))
    return has_warm_up and metric.path.startswith(_WITH_WARM_UP)


def metric_rows(found: MetricValues) -> list[FigureRow]:
    """Return the row of a metric, and below it those that qualify it."""
    columns, path = found.columns, found.metric.path
    name = f"{found.label}, including the warm-up" if found.includes_warm_up else found.label
    worst_runs = [
        find_worst_run(path, values, column.runs[0].side)
        for column, values in zip(columns, found.values, strict=True)
    ]
    details = []
    if any(worst_runs):
        first = FigureRow(with_statistic(name, WORST_SEED, columns), found.worst)
        if has_seeds(columns) and any(worst and worst.affected for worst in worst_runs):
            counts = [Fraction(w.affected, w.runs) if w else Absence.EMPTY for w in worst_runs]
            details.append(FigureRow("seeds affected", counts, 1))
    else:
        first = FigureRow(with_statistic(name, MEDIAN_OF_SEEDS, columns), found.medians)
        for label, extreme in (("lowest seed", min), ("highest seed", bounded_max)):
            cells = amounts(path, found.values, extreme, [Absence.EMPTY] * len(columns))
            if not read_alike(
                cells, amounts(path, found.values, bounded_median, [Absence.EMPTY] * len(columns))
            ):
                details.append(FigureRow(label, cells, 1))
    if refused := refusals(found):
        details.append(FigureRow(REFUSALS, refused, 1))
    return [replace(first, metric=found.metric.name, is_outage=found.metric.is_outage), *details]


def refusals(found: MetricValues) -> list[Value]:
    """Return the fraction of a latency's requests that were refused; nothing if it is small."""
    shares = [[*map(refused_share, values)] for values in found.values]
    if not any(share > REFUSED_SHARE_MAX for own in shares for share in own):
        return []
    return amounts("writes-acknowledged", shares, max, [Absence.EMPTY] * len(shares))


def reliability_rows(columns: Columns) -> Iterator[FigureRow]:
    """Yield the rows that say which columns have runs that failed, or whose timings are invalid."""
    limits = [[limit for run in c.runs if (limit := run.side.driver.limit_per_s)] for c in columns]
    if any(limits):
        cells = amounts("throughput", limits, max, [Absence.EMPTY] * len(columns))
        yield FigureRow("Load generator's limit", cells)
    busy = [_count_runs(c, [run.side.machine.too_busy for run in c.runs]) for c in columns]
    failed = [_count_runs(c, [bool(run.side.problems) for run in c.runs]) for c in columns]
    for label, counts in (("Runs on a busy machine", busy), ("Runs that failed", failed)):
        if any(each.count for each in counts):
            yield FigureRow(label, counts)


def _count_runs(column: Series, is_counted: Sequence[bool]) -> Fraction:
    return Fraction(sum(is_counted), len(column.runs))
