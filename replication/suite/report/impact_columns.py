"""The columns of a suite's impact tables, and the cell that each has for a row's runs."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from replication.analysis.findings import SideFindings
from replication.analysis.headline.impact import Kind
from replication.analysis.metrics.lookup import metric_value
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
from replication.report.documents.series import Series
from replication.report.labels.request_counts import counts_in_run, outage_ns
from replication.report.sections.metric_rows import WRONG_DATA
from replication.suite.report.impact_rows import narrow_to_side
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import lower_first

_LATENCY = "write-p50"  # it gives every latency its unit
_PART_OF_LOST_WRITES = "deletes-undone"


@dataclass(frozen=True, slots=True)
class ImpactColumn:
    """A figure of each run, of which the higher is the worse. Without ``of_run``, a metric."""

    title: str
    metric: str  # its counterpart in the table of ranges
    of_run: Callable[[SideFindings], Value] | None = None

    def cell(self, series: Series) -> FigureCell:
        """Return the figure of the median run, and that of the worst if it is far from it."""
        if self.of_run is None or not series.runs:
            return figure_cell(series, self.metric)
        values = [(self.of_run(run.side), run) for run in series.runs]
        known = [(value, run) for value, run in values if not isinstance(value, Absence)]
        if not known:
            return absent(str(values[0][0]))
        known.sort(key=lambda pair: magnitude(_number(pair[0])))
        (median, run), (worst, worst_run) = known[len(known) // 2], known[-1]
        details = {}
        if is_outlier(_number(worst), _number(median)):
            details[WORST_RUN] = run_link(worst, worst_run, is_detail=True)
        statistic = MEDIAN if len(values) > 1 else ""
        return FigureCell(run_link(median, run), details, statistic, not _number(median))

    def has_occurred(self, series: Series) -> bool:
        """Return whether any run has a value other than 0, or one that may be higher."""
        if self.of_run is not None:
            values = (self.of_run(run.side) for run in series.runs)
            return any(_number(value) for value in values if not isinstance(value, Absence))
        figure = series.figure(self.metric)
        return figure is not None and (figure.is_none_seen or bool(figure.samples[-1].value))


def _number(value: Amount | Fraction) -> float:
    return value.count if isinstance(value, Fraction) else value.value


def outcome_column(title: str, metric: str, kind: Kind, outcome: str) -> ImpactColumn:
    """Return the column that counts a field of ``RequestCounts``."""

    def count(side: SideFindings) -> Value:
        counts = counts_in_run(side, kind)
        if not counts.count:
            return Absence.NOT_APPLICABLE
        found = getattr(counts, outcome)
        return Absence.UNKNOWN if found is None else Fraction(found, counts.count)

    return ImpactColumn(title, metric, count)


def latency_column(title: str, kind: Kind, statistic: str) -> ImpactColumn:
    """Return the column with the "median" or the "mean" of the successful requests."""

    def latency(side: SideFindings) -> Value:
        counts = counts_in_run(side, kind)
        if not counts.succeeded:
            return Absence.NOT_APPLICABLE
        latency_ms = getattr(counts.latency, f"{statistic}_ms", None)
        return Absence.UNKNOWN if latency_ms is None else Amount(_LATENCY, latency_ms)

    suffix = "mean" if statistic == "mean" else "p50"
    return ImpactColumn(title, f"{kind.removesuffix('s')}-{suffix}", latency)


def service_columns(kind: Kind, statistic: str) -> list[ImpactColumn]:
    """Return the failed requests, the latency of the successful ones, and the outage."""
    metric = f"{kind.removesuffix('s')}-outage"

    def outage(side: SideFindings) -> Value:
        if kind not in side.availability:
            return Absence.EMPTY
        stored = side.requests and getattr(side.requests, kind).outage
        length_ns = outage_ns(stored) if stored else metric_value(side, metric)
        return Absence.UNKNOWN if length_ns is None else Amount(metric, length_ns)

    return [
        outcome_column("failed", f"unserved-{kind}", kind, "failed"),
        latency_column(f"{statistic} latency", kind, statistic),
        ImpactColumn("outage", metric, outage),
    ]


def other_outcome_columns(kind: Kind, sides: Sequence[SideFindings]) -> list[ImpactColumn]:
    """Return the outcomes of the requests that neither failed nor succeeded promptly."""
    thresholds = {format_exact_duration(side.slow_request_ns) for side in sides}
    slow = f"slower than {thresholds.pop()}" if len(thresholds) == 1 else "slow"
    return [
        outcome_column(slow, f"slow-{kind}", kind, "slow"),
        outcome_column("answered only after the fault", f"slow-{kind}", kind, "late"),
        outcome_column("refused in a conflict", "refused-conflicts", kind, "conflicts"),
    ]


def data_columns(sides: Sequence[SideFindings]) -> Iterator[ImpactColumn]:
    """Yield the kinds of lost or stale data that the workload can show."""
    for name, label in WRONG_DATA.items():
        is_measured = any(metric_value(side, name) is not None for side in sides)
        if is_measured and name != _PART_OF_LOST_WRITES:
            yield ImpactColumn(lower_first(label), name)


def conflict_columns(sides: Sequence[SideFindings]) -> list[ImpactColumn]:
    """Return the lost data, and the conflicts that a system refused or kept as siblings."""
    return [
        *(column for column in data_columns(sides) if column.metric != "stale-reads"),
        outcome_column("writes refused in a conflict", "refused-conflicts", "writes", "conflicts"),
        ImpactColumn("sibling sets", "sibling-sets"),
    ]


def cost_columns(sides: Sequence[SideFindings], statistic: str) -> list[ImpactColumn]:
    """Return what failed, and the latency of an update; without updates, that of a write."""
    isolated = ImpactColumn(
        "isolated clients' writes not served",
        "windows.during_minority_side.writes.ok_share",
        _unserved_isolated_writes,
    )
    if not any(side.updates for side in sides):
        failed = outcome_column("writes failed", "unserved-writes", "writes", "failed")
        return [isolated, failed, latency_column(f"{statistic} write", "writes", statistic)]
    field = "mean_ms" if statistic == "mean" else "p50_ms"
    return [
        isolated,
        ImpactColumn("updates failed", "updates-completed", _failed_updates),
        ImpactColumn(f"{statistic} update", "update-p50", lambda side: _update_ms(side, field)),
        ImpactColumn("p99 update", "update-p99", lambda side: _update_ms(side, "p99_ms")),
    ]


def _unserved_isolated_writes(side: SideFindings) -> Value:
    isolated = narrow_to_side(side, is_isolated=True)
    if isolated is None or not (counts := counts_in_run(isolated, "writes")).count:
        return Absence.EMPTY
    return Fraction(counts.failed + counts.late, counts.count)


def _failed_updates(side: SideFindings) -> Value:
    if side.updates is None or side.updates.completed_share is None:
        return Absence.NOT_APPLICABLE
    requested = side.updates.requested
    return Fraction(round((1 - side.updates.completed_share) * requested), requested)


def _update_ms(side: SideFindings, field: str) -> Value:
    """Return a latency of the completed updates. Earlier releases counted timeouts in it."""
    updates = side.updates
    if updates is None or not updates.completed_share:
        return Absence.NOT_APPLICABLE
    record = updates.completed or (None if updates.lower_bounds else updates)
    latency_ms = getattr(record, field, None)
    return Absence.UNKNOWN if latency_ms is None else Amount(_LATENCY, latency_ms)
