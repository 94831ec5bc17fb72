"""The columns of a suite's impact tables, and the cell that each has for a row's runs."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.request_counts import (
    WITH_WARM_UP,
    Kind,
    Part,
    counts_in_part,
    outage_in_part,
)
from replication.plan.quantity import median_of_runs
from replication.report.documents.figure_cells import (
    MEDIAN,
    WORST_RUN,
    FigureCell,
    absent,
    figure_cell,
    is_outlier,
    magnitude,
    run_link,
)
from replication.report.documents.figures import Absence, Amount, Fraction, Value
from replication.report.documents.series import Run
from replication.report.sections.metric_rows import WRONG_DATA
from replication.report.sections.request_rows import GIVEN_UP, LATE, RETRIED
from replication.suite.report.impact_rows import ImpactRow
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import lower_first

_LATENCY = "write-p50"  # it gives every latency its unit
_PART_OF_LOST_WRITES = "deletes-undone"


@dataclass(frozen=True, slots=True)
class ImpactColumn:
    """A figure of each run, of which the higher is the worse. Without ``of_run``, a metric."""

    title: str
    metric: str  # its counterpart in the table of ranges
    of_run: Callable[[SideFindings, Part], Value] | None = None

    def values(self, row: ImpactRow) -> list[Value]:
        """Return the figure of each run of a row; none if the column is a metric."""
        of_run = self.of_run
        return [of_run(run.side, row.requests) for run in row.series.runs] if of_run else []

    def cell(self, row: ImpactRow) -> FigureCell:
        """Return the figure of the median run, and that of the worst if it is far from it."""
        values = self.values(row)
        if not values:
            return figure_cell(row.series, self.metric)
        pairs = zip(values, row.series.runs, strict=True)
        known = [(value, run) for value, run in pairs if not isinstance(value, Absence)]
        if not known:
            return absent(str(values[0]))
        median, run = median_of_runs(known, key=_rank)
        worst, worst_run = max(known, key=_rank)
        details = {}
        if is_outlier(_number(worst), _number(median)):
            details[WORST_RUN] = run_link(worst, worst_run, is_detail=True)
        statistic = MEDIAN if len(values) > 1 else ""
        fraction = median.count / median.total if isinstance(median, Fraction) else None
        link = run_link(median, run)
        return FigureCell(link, details, statistic, not _number(median), fraction=fraction)

    def has_occurred(self, row: ImpactRow) -> bool:
        """Return whether any run has a value other than 0, or one that may be higher."""
        if self.of_run is not None:
            values = self.values(row)
            return any(_number(value) for value in values if not isinstance(value, Absence))
        figure = row.series.figure(self.metric)
        return figure is not None and (figure.is_none_seen or bool(figure.samples[-1].value))


def _rank(pair: tuple[Amount | Fraction, Run]) -> tuple[float, float]:
    """Order the runs as their metric does, in which an unproven outage is 0."""
    return _number(pair[0]), magnitude(_number(pair[0]))


def _number(value: Amount | Fraction) -> float:
    return value.count if isinstance(value, Fraction) else value.value


def outcome_column(
    title: str, metric: str, kind: Kind, outcome: str, fixed_part: Part | None = None
) -> ImpactColumn:
    """Return the column that counts a field of ``RequestCounts``, by default in the row's part."""

    def count(side: SideFindings, part: Part) -> Value:
        counts = counts_in_part(side, kind, fixed_part or part)
        if counts is None or not counts.may_have_requests:
            return Absence.NOT_APPLICABLE
        found = getattr(counts, outcome) if counts.is_known else None
        return Absence.UNKNOWN if found is None else Fraction(found, counts.count)

    return ImpactColumn(title, metric, count)


def latency_column(title: str, kind: Kind, statistic: str) -> ImpactColumn:
    """Return the column with the "median", the "mean" or the "p99" of the successful requests."""

    def latency(side: SideFindings, part: Part) -> Value:
        counts = counts_in_part(side, kind, part)
        if counts is None or (counts.is_known and not counts.succeeded):
            return Absence.NOT_APPLICABLE
        latency_ms = getattr(counts.latency, f"{statistic}_ms", None)
        return Absence.UNKNOWN if latency_ms is None else Amount(_LATENCY, latency_ms)

    suffix = "p50" if statistic == "median" else statistic
    return ImpactColumn(title, f"{kind.removesuffix('s')}-{suffix}", latency)


def outage_column(kind: Kind) -> ImpactColumn:
    metric = f"{kind.removesuffix('s')}-outage"

    def outage(side: SideFindings, part: Part) -> Value:
        if part.clients or kind not in side.availability:
            return Absence.EMPTY
        length_ns = outage_in_part(side, kind, part)
        return Absence.UNKNOWN if length_ns is None else Amount(metric, length_ns)

    return ImpactColumn("outage", metric, outage)


def service_columns(kind: Kind, statistic: str, rows: Sequence[ImpactRow]) -> list[ImpactColumn]:
    """Return the requests that did not succeed, the latency of the others, and the outage."""
    given_up = outcome_column("given up", "refused-conflicts", kind, "given_up")
    return [
        outcome_column("failed", f"unserved-{kind}", kind, "failed"),
        *([given_up] if any(map(given_up.has_occurred, rows)) else []),
        latency_column(f"{statistic} latency", kind, statistic),
        outage_column(kind),
    ]


def other_outcome_columns(kind: Kind, sides: Sequence[SideFindings]) -> list[ImpactColumn]:
    """Return the requests that were slow, that waited for the end of a fault, or were retried."""
    thresholds = {format_exact_duration(side.slow_request_ns) for side in sides}
    slow = f"slower than {thresholds.pop()}" if len(thresholds) == 1 else "slow"
    return [
        outcome_column(slow, f"slow-{kind}", kind, "slow"),
        outcome_column(LATE, f"slow-{kind}", kind, "late"),
        outcome_column(RETRIED, "refused-conflicts", kind, "retried"),
    ]


def data_columns(sides: Sequence[SideFindings]) -> Iterator[ImpactColumn]:
    """Yield the kinds of lost or stale data that the workload can show."""
    for name, label in WRONG_DATA.items():
        is_measured = any(metric_value(side, name) is not None for side in sides)
        if is_measured and name != _PART_OF_LOST_WRITES:
            yield ImpactColumn(lower_first(label), name)


def conflict_columns(sides: Sequence[SideFindings]) -> list[ImpactColumn]:
    """Return the lost data, and the conflicts that made clients give up, retry or merge."""
    noun = _write_noun(sides)
    return [
        *(column for column in data_columns(sides) if column.metric != "stale-reads"),
        outcome_column(
            f"{noun}s {GIVEN_UP}", "refused-conflicts", "writes", "given_up", WITH_WARM_UP
        ),
        outcome_column(
            f"{noun}s {RETRIED}", "refused-conflicts", "writes", "retried", WITH_WARM_UP
        ),
        ImpactColumn("sibling sets", "sibling-sets"),
    ]


def cost_columns(sides: Sequence[SideFindings], statistic: str) -> list[ImpactColumn]:
    """Return what failed, and the latency of an update; without updates, that of a write."""
    noun = _write_noun(sides)
    columns = [
        UNSERVED_ISOLATED,
        outcome_column(f"{noun}s failed", "unserved-writes", "writes", "failed", WITH_WARM_UP),
    ]
    if noun == "write":
        return [*columns, latency_column(f"{statistic} write", "writes", statistic)]
    for name, metric in ((statistic, "update-p50"), ("p99", "update-p99")):
        columns.append(replace(latency_column(f"{name} update", "writes", name), metric=metric))
    return columns


def _write_noun(sides: Sequence[SideFindings]) -> str:
    return "update" if any(side.updates for side in sides) else "write"


def _unserved_isolated_writes(side: SideFindings, _: Part) -> Value:
    counts = counts_in_part(side, "writes", Part(is_isolated=True))
    if counts is None or not counts.may_have_requests:
        return Absence.EMPTY
    return Fraction(counts.unserved, counts.count) if counts.is_known else Absence.UNKNOWN


UNSERVED_ISOLATED = ImpactColumn(
    "isolated clients' writes not served",
    "windows.during_minority_side.writes.ok_share",
    _unserved_isolated_writes,
)
