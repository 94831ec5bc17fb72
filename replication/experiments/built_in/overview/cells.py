"""Reduces the runs of one case to one figure.

The figures are those of the failover and conflict reports, whose cells give all the others.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from statistics import median

from replication.analysis.findings import RunFindings
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.experiments.built_in.conflicts import cells as conflict_cells
from replication.experiments.built_in.conflicts import figures as conflict_figures
from replication.experiments.built_in.failover import cells as failover_cells
from replication.experiments.built_in.failover.cells import Outcome
from replication.experiments.built_in.shared import figures
from replication.experiments.built_in.shared.phrases import format_duration
from replication.experiments.built_in.shared.records import (
    Case,
    Clients,
    Count,
    Job,
    Limit,
    Report,
    Run,
)
from replication.experiments.built_in.shared.timing import REQUESTS_OF_KIND
from replication.history import History
from replication.report.documents.model import Line, Span
from replication.report.labels.write_outcomes import LOSSES, WriteOutcome
from replication.report.notes.hosts import is_driver_saturated
from replication.wording.amounts import format_percentage

THROUGHPUT, MESSAGES = "throughput", "messages"
NONE, YES, NO = "none", "yes", "no"
_ALL_FAIL = "all fail"
_LIMITED = "The load generator limited a throughput, so the cluster may be faster."
_MOST = 0.95  # of the isolated clients' writes must succeed for a plain "yes"


@dataclass(frozen=True, slots=True)
class Figure:
    """The text of a cell, and its value: a fraction, a duration in ms, or a rate."""

    text: str
    value: float | None = None  # None: the cell has only the reason why there is no figure


NOT_AVAILABLE, NOT_RUN = Figure("n/a"), Figure("not run")


def observe(
    case: Case, all_limits: Sequence[Limit], findings: RunFindings, history: History, job: Job
) -> Run:
    """Return the figures of a run, as the report does whose case it is."""
    count = conflict_figures.observe if case.writing else figures.observe
    run = count(case, all_limits, findings, history, job)
    [side] = findings.sides.values()
    for name in THROUGHPUT, MESSAGES:
        if (value := metric_value(side, name)) is not None:
            run.metrics[name] = float(value)
    if side.slices:  # it is saturated on purpose
        run.warnings = [_LIMITED] if is_driver_saturated(side) else []
    return run


def fraction(count: Count) -> Figure:
    """Return a percentage, or the count itself if it rests on few requests."""
    if not count.total:
        return NOT_AVAILABLE
    value = count.count / count.total
    if not count.count:
        return Figure(NONE, 0)
    if count.total < REQUESTS_OF_KIND:
        return Figure(f"{count.count} of {count.total}", value)
    return Figure(format_percentage(value, 2), value)


def _duration(duration_ms: float | None, prefix: str = "") -> Figure:
    if duration_ms is None:
        return NOT_AVAILABLE
    return Figure(prefix + format_duration(duration_ms * 1e6), duration_ms)


@dataclass(frozen=True)
class Result:
    """The runs of one case, of which at least one has a steady state."""

    report: Report
    case: Case

    @cached_property
    def runs(self) -> list[Run]:
        return self.report.shown_runs(self.case)

    @cached_property
    def _cells(self) -> dict[Clients, failover_cells.Cell]:
        table = failover_cells.build_cells(replace(self.report, cases=[self.case]))
        found = {row.clients: cells[self.case.column] for row, cells in table.items()}
        return {clients: cell for clients, cell in found.items() if cell and cell.outcomes}

    @cached_property
    def _conflicts(self) -> conflict_cells.Cell:
        return conflict_cells.Cell(self.case, self.runs)

    @property
    def outcomes(self) -> list[Outcome]:
        """What each group of clients saw, beginning with the main one."""
        return [cell.outcomes[0] for cell in self._cells.values()]

    @property
    def lines(self) -> list[Line]:
        """Its whole cell in the failover or conflict report."""
        if self.case.writing:
            return self._conflicts.lines
        lines: list[Line] = []
        for clients, cell in self._cells.items():
            lines += [[Span(f"{cell.row.label}:", "note")]] if clients is not Clients.MAIN else []
            lines += failover_cells.cell_lines(cell)
        return lines

    def _failed(self, kind: str, outcome: Outcome | None = None) -> Count:
        steady = (outcome or self.outcomes[0]).steady
        return steady.failed.get(kind, Count(0, 0)) if steady else Count(0, 0)

    def _failing(self, kind: str) -> Figure | None:
        """Return the requests that keep failing, which a latency or an outage would hide."""
        failed = self._failed(kind)
        if failed.total and failed.count == failed.total:
            return Figure(_ALL_FAIL)
        is_lasting = failed.count > (1 - _MOST) * (failed.total or 0)
        return Figure(f"{fraction(failed).text} fail") if is_lasting else None

    def median(self, kind: str) -> Figure:
        steady_states = [run.steady for run in self.outcomes[0].steady_runs if run.steady]
        medians_ms = [each.medians_ms[kind] for each in steady_states if kind in each.medians_ms]
        return self._failing(kind) or _duration(median(medians_ms) if medians_ms else None)

    def write_p90(self) -> Figure:
        """Return the highest p90 of the runs, in which a timeout is the slowest write."""
        steady_states = (run.steady for run in self.outcomes[0].steady_runs if run.steady)
        found = [each.latencies["writes"] for each in steady_states if "writes" in each.latencies]
        worst = max(found, key=lambda each: each.p90_ms or 0, default=None)
        if worst is None:
            return NOT_AVAILABLE
        prefix = "over " if "p90_ms" in worst.lower_bounds else ""
        return self._failing("writes") or _duration(worst.p90_ms, prefix)

    def write_outage(self) -> Figure:
        """Return the longest outage of the runs."""
        outcome = self.outcomes[0]
        if failing := self._failing("writes"):
            return failing
        if not self._failed("writes").total:
            return NOT_AVAILABLE
        if outcome.is_outage_unknown:
            return Figure("unknown")
        if outcome.outages[0] != "writes" or not outcome.longest_outage_ns:
            return Figure(NONE, 0)
        prefix = "over " if outcome.longest_outage.is_open else ""
        return _duration(outcome.longest_outage_ns / 1e6, prefix)

    def failing_writes(self) -> Figure:
        return fraction(self._failed("writes"))

    def isolated_writes(self) -> Figure:
        """Return whether the isolated clients can write, with the fraction that they can."""
        cell = self._cells.get(Clients.ISOLATED)
        failed = self._failed("writes", cell.outcomes[0]) if cell else Count(0, 0)
        if not failed.total:
            return NOT_AVAILABLE
        served = 1 - failed.count / failed.total
        return Figure(YES if served >= _MOST else "some keys" if served else NO, served)

    def anomaly(self, metric: str) -> Figure:
        """Return the worst run's lost or stale data, on both sides of a partition together."""
        found = []
        for run in (run for run in self.runs if run.steady_ns):
            counts = [each.anomalies[metric] for each in run.groups if metric in each.anomalies]
            total = sum(each.total or 0 for each in counts)
            found.append(fraction(Count(sum(each.count for each in counts), total)))
        return max(found, key=lambda each: -1 if each.value is None else each.value)

    def lost_updates(self) -> Figure:
        cell, writes = self._conflicts, self._conflicts.writes
        if writes is None or any(writes.outcomes[each.name] is None for each in LOSSES):
            return NOT_AVAILABLE
        lost = Count(cell.count(*LOSSES), writes.total)
        unserved = cell.count(WriteOutcome.FAILED, WriteOutcome.GIVEN_UP)
        if unserved == writes.total:
            return Figure(_ALL_FAIL)
        if not lost.count and unserved > (1 - _MOST) * writes.total:
            return Figure(f"{fraction(Count(unserved, writes.total)).text} fail")
        return fraction(lost) if lost.count or writes.is_exact else Figure("none seen")

    def metric(self, name: str) -> Figure:
        values = [run.metrics[name] for run in self.runs if name in run.metrics]
        if not values:
            return NOT_AVAILABLE
        return Figure(format_metric(name, median(values), 2), median(values))
