"""The rows of the table of a run, and what each row shows of several seeds."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import find_worst_run, metric_value
from replication.analysis.withheld import withheld_reason
from replication.checker.findings import Verdict
from replication.plan.metrics import PreferredDirection, find_metric
from replication.plan.quantity import LowerBound, bounded_max
from replication.report.documents.figures import Absence, Amount, Value
from replication.report.documents.series import Series
from replication.wording.phrases import join_names

MEDIAN_OF_SEEDS, SUM_OF_SEEDS, WORST_SEED = "median of seeds", "sum of seeds", "worst seed"
Columns = Sequence[Series]


@dataclass(frozen=True, slots=True)
class FigureRow:
    """A label and a value for each column. Without values, it is the heading of the next rows."""

    label: str
    values: Sequence[Value] = ()
    indent: int = 0
    metric: str = ""  # the name of the metric of the whole run that it shows
    is_outage: bool = False
    omits_failures: bool = False  # it is a latency of requests of which some did not succeed
    is_phase: bool = False  # its label names a phase and its faults
    verdicts: Sequence[Verdict | None] = ()  # on each column's value, if the metric has a limit


def sides_of(columns: Columns) -> list[SideFindings]:
    return [run.side for column in columns for run in column.runs]


def name_columns(chosen: Columns, columns: Columns) -> str:
    """Return the names of some columns. A system's name stands for all of its variants."""
    names = []
    for column in chosen:
        is_whole_system = all(each in chosen for each in columns if each.system == column.system)
        names.append(column.system if is_whole_system else column.full_name)
    return join_names([*dict.fromkeys(names)])


def has_seeds(columns: Columns) -> bool:
    return any(len(column.runs) > 1 for column in columns)


def with_statistic(label: str, statistic: str, columns: Columns) -> str:
    """Return a label that says how its row combines several seeds."""
    return f"{label} ({statistic})" if has_seeds(columns) else label


def amounts(
    metric: str,
    values_by_column: Sequence[Sequence[float]],
    combine: Callable[[Sequence[float]], float],
    absences: Sequence[Absence],
) -> list[Value]:
    """Return a figure for the seeds of each column, or why that column has none."""
    cells: list[Value] = []
    for values, absence in zip(values_by_column, absences, strict=True):
        cells.append(Amount(metric, combine(values)) if values else absence)
    return cells


def worst_value(metric: str, values: Sequence[float], side: SideFindings) -> float:
    """Return the value of the worst seed. If any seed has only a lower bound, so has the worst."""
    if worst := find_worst_run(metric, values, side):
        is_bound = any(isinstance(value, LowerBound) for value in values)
        return LowerBound(values[worst.position]) if is_bound else values[worst.position]
    known = find_metric(metric)
    return min(values) if known and known.better is PreferredDirection.MORE else bounded_max(values)


def is_measured(metric: str, sides: Sequence[SideFindings]) -> bool:
    return any(metric_value(side, metric) is not None for side in sides)


def is_withheld(metric: str, sides: Sequence[SideFindings]) -> bool:
    """Return whether the model of any of the ``sides`` withholds a metric."""
    return any(withheld_reason(side, metric) for side in sides)


def read_alike(first: Sequence[Value], second: Sequence[Value]) -> bool:
    """Return whether two rows would be printed with the same figures."""
    return [*map(str, first)] == [*map(str, second)]
