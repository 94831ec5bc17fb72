"""The cells of a grid that have a line for each fact, as those of the failover report do.

The lines of a fault are its interruption, its steady state and its anomalies. A suite's faults are
short, so the steady state is their second half. An outage is a range over the runs, and every other
figure is that of the worst run.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.anomalies import catalogued, shows_harm
from replication.analysis.metrics.availability.latency import SIDE_GROUPS
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.impacts import ConflictOutcome
from replication.analysis.records.windows import ALL_CLIENTS, DURING, SecondHalf, WindowMetrics
from replication.analysis.request_counts import (
    KINDS,
    WHOLE_RUN,
    WITH_WARM_UP,
    Part,
    anomalies_in_part,
    counts_in_part,
    outage_in_part,
)
from replication.analysis.withheld import READS, STALENESS, figure_label
from replication.failover_report.cells import ALL_FAIL, format_outages
from replication.plan.quantity import LowerBound
from replication.report.documents.denominators import denominator_value
from replication.report.documents.figure_cells import FigureCell, absent, figure_cell
from replication.report.documents.model import Span
from replication.report.documents.series import Run, Series
from replication.report.labels.write_outcomes import WriteOutcome
from replication.report.labels.wrong_data import WRONG_DATA
from replication.setup_report.phrases import describe_anomaly, format_duration
from replication.setup_report.records import Count, Outage

# Each percentile has the number of requests that leaves three of them above it.
_PERCENTILES = (("p99", "p99_ms", 300), ("p90", "p90_ms", 30), ("median", "p50_ms", 1))
_EMPTY = FigureCell(Span(""))


@dataclass(frozen=True, slots=True)
class _Clients:
    """All clients of a run during its fault, or those on one side of its partition."""

    run: Run
    part: Part
    window: WindowMetrics

    @property
    def outage(self) -> Outage:
        length_ns = outage_in_part(self.run.side, "writes", self.part)
        if length_ns is None:
            return Outage(None)
        return Outage(round(length_ns), isinstance(length_ns, LowerBound))

    @property
    def steady(self) -> SecondHalf | None:
        """The second half of the fault; None if an outage ended only in it."""
        length_ns, is_open = self.outage
        has_ended_late = not is_open and 2 * (length_ns or 0) > self.window.duration_ns
        return None if has_ended_late else self.window.second_half

    def failed(self, *kinds: str) -> Count:
        """Return the failed requests of the steady state; by default the writes and the reads."""
        if (steady := self.steady) is None:
            return Count(0, 0)
        kinds = kinds or KINDS
        return Count(sum(steady.failed[k] for k in kinds), sum(steady.due[k] for k in kinds))

    @property
    def failed_at_first(self) -> int:
        """The failures before the steady state; 0 if requests go on failing about as often."""
        both, lasting = (self.window.writes, self.window.reads), self.failed()
        failed = sum(each.fail + each.unknown + each.late for each in both) - lasting.count
        due = sum(each.due for each in both) - (lasting.total or 0)
        return failed if failed > 2 * _fraction(lasting) * due else 0

    def anomaly(self, metric: str) -> Count:
        """Return a count of the whole run. What no side of a partition has is in the main row."""
        side = self.run.side
        count, total = anomalies_in_part(side, metric, self.part), self._own_total(metric)
        if count is None and not self.part.is_isolated:
            count, total = metric_value(side, metric), denominator_value(metric, side)
        if not count or not shows_harm(catalogued(metric), side):
            return Count(0)
        return Count(round(count), round(total or 0))

    def _own_total(self, metric: str) -> float | None:
        """Return the requests of one side of a partition that an anomaly could have affected."""
        side = self.run.side
        if metric == "stale-reads":
            own = (w for w in side.windows if (w.fault, w.clients) == (0, self.window.clients))
            return sum(window.keys_read for window in own)
        impacts = (e for e in side.partition_impacts if e.is_isolated == self.part.is_isolated)
        return next((each.acknowledged_writes for each in impacts), None)

    @property
    def is_due_to_client(self) -> bool:
        """Whether only the requests that were sent to the fault's target keep failing."""
        nodes = {*self.steady.failed_at} if self.steady else set()
        targets = {node for fault in self.run.side.faults for node in fault.nodes}
        return bool(nodes) and nodes <= targets and not self.part.is_isolated


def fault_cells(all_series: Sequence[Series | None], *, is_isolated: bool) -> list[FigureCell]:
    """Return what the clients saw of a fault; in a partition, those on one of its sides."""
    columns = []
    for series in all_series:
        found = (_find_clients(run, is_isolated) for run in (series.runs if series else ()))
        columns.append([*filter(None, found)])
    # All cells of a row have the same percentile.
    counts = [e.steady.successes.count for own in columns for e in own if e.steady]
    fewest = min(filter(None, counts), default=1)
    percentile = next((name, field) for name, field, needed in _PERCENTILES if fewest >= needed)
    cells = []
    for series, own in zip(all_series, columns, strict=True):
        if own:
            cells.append(_fault_cell(own, percentile))
        elif series and not series.runs:
            cells.append(figure_cell(series, "write-outage"))
        else:
            cells.append(absent("no clients") if series else _EMPTY)
    return cells


def _find_clients(run: Run, is_isolated: bool) -> _Clients | None:
    side = run.side
    names = {each.is_isolated: each.name for each in side.partition_impacts}
    if is_isolated in names:
        group = SIDE_GROUPS.get(names[is_isolated], names[is_isolated])
        part = Part(is_isolated=is_isolated)
    elif names or is_isolated:
        return None
    else:
        group, part = ALL_CLIENTS, WHOLE_RUN
    windows = (w for w in side.windows if (w.fault, w.period, w.clients) == (0, DURING, group))
    return next((_Clients(run, part, window) for window in windows), None)


def _fault_cell(runs: Sequence[_Clients], percentile: tuple[str, str]) -> FigureCell:
    interruption, steady = [*_interruption(runs)], [*_steady_state(runs, *percentile)]
    if interruption and steady and steady[0].style != "note":
        steady[0] = replace(steady[0], text=f"then {steady[0].text}")
    lines = [*interruption, *steady, *_anomalies(runs)] or [Span("no requests", "note")]
    worst = max(runs, key=lambda each: (each.outage.duration_ns or 0, each.window.failed_or_slow))
    side, part = worst.run.side, worst.part
    if part == WHOLE_RUN:
        part = Part(next((phase for phase in side.phases if phase.has_fault), None))
    writes = counts_in_part(side, "writes", part)
    return FigureCell(lines[0], lines=lines[1:], strip=writes.over_time if writes else ())


def _interruption(runs: Sequence[_Clients]) -> Iterator[Span]:
    # Writes that fail for as long as the fault lasts belong to the steady state.
    known = [each for each in runs if _fraction(each.failed("writes")) < 1]
    longest = max(known, key=lambda each: each.outage.duration_ns or 0, default=None)
    worst = max(runs, key=lambda each: each.failed_at_first)
    failed = f"{worst.failed_at_first:,} failed" if worst.failed_at_first else ""
    if longest and longest.outage.duration_ns:
        outage = f"{format_outages([each.outage for each in known])} outage"
        yield _line(", ".join(filter(None, [outage, failed])), longest.run)
        return
    if known and all(each.outage.duration_ns is None for each in known):
        yield Span("outage not measured", "note")
    if failed:
        yield _line(f"{failed} at first", worst.run)


def _steady_state(runs: Sequence[_Clients], name: str, field: str) -> Iterator[Span]:
    if not any(each.steady for each in runs):
        yield Span("too short for a steady state", "note")
        return
    worst = max(runs, key=lambda each: _fraction(each.failed()))
    if _fraction(worst.failed()) == 1:
        yield _line(ALL_FAIL, worst.run)
        return
    for kind in KINDS:
        if (failed := worst.failed(kind)).count:
            verb = "fail" if failed.count > 1 else "fails"
            yield _line(f"{failed.count:,} of {failed.total:,} {kind} {verb}", worst.run)
    if worst.is_due_to_client:
        yield Span("(sent to the node)", "note")
    latencies = [(getattr(e.steady.successes, field), e.run) for e in runs if e.steady]
    latency_ms, run = max(latencies, key=lambda pair: pair[0] or 0)
    if latency_ms is not None:
        yield _line(f"{name} {format_duration(latency_ms * 1e6)}", run)


def _anomalies(runs: Sequence[_Clients]) -> Iterator[Span]:
    for metric in WRONG_DATA:
        count, run = max(((e.anomaly(metric), e.run) for e in runs), key=lambda p: p[0].count)
        if count.count:
            yield _line(describe_anomaly(metric, count), run)
    worst = max(runs, key=lambda each: each.window.writes.given_up or 0)
    if (writes := worst.window.writes).given_up:
        given_up = Count(writes.given_up, writes.due)
        yield _line(describe_anomaly(WriteOutcome.GIVEN_UP.metric, given_up), worst.run)
    withheld = (figure for each in runs for figure in each.run.side.withheld)
    for figure in dict.fromkeys(each for each in withheld if each in (READS, STALENESS)):
        yield Span(f"{figure_label(figure).removeprefix('the ')} not modelled", "note")


def update_cells(all_series: Sequence[Series | None]) -> list[FigureCell]:
    """Return how many updates the final values lack, and what else became of the updates."""
    return [_update_cell(series) if series else absent("not available") for series in all_series]


def _update_cell(series: Series) -> FigureCell:
    figure = series.figure("lost-elements")
    if figure is None:
        return figure_cell(series, "lost-elements")
    by_run = [(_count_outcomes(each.run.side, each.value), each.run) for each in figure.samples]
    counts, run = max(by_run, key=lambda pair: [each.count for each in pair[0].values()])
    if _fraction(counts[WriteOutcome.FAILED]) == 1:
        return FigureCell(_line("all updates fail", run))
    lines = []
    for outcome, count in counts.items():
        if count.count or outcome is WriteOutcome.LOST_UPDATE:
            lines.append(_line(f"{count.count:,} of {count.total:,} {outcome.predicate}", run))
    return FigureCell(lines[0], lines=lines[1:])


def _count_outcomes(side: SideFindings, lost: float) -> dict[WriteOutcome, Count]:
    """Return the outcomes of a run's updates with its warm-up, beginning with the worst."""
    writes = counts_in_part(side, "writes", WITH_WARM_UP)
    assert writes is not None, "every run has this part"
    siblings = side.conflict_outcomes.get(ConflictOutcome.SIBLING)
    counts = {
        WriteOutcome.LOST_UPDATE: round(lost),
        WriteOutcome.FAILED: writes.failed,
        WriteOutcome.GIVEN_UP: writes.given_up,
        WriteOutcome.RETRIED: writes.retried or 0,
        WriteOutcome.SIBLING: siblings.total if siblings else 0,
    }
    return {outcome: Count(count, writes.count) for outcome, count in counts.items()}


def _fraction(count: Count) -> float:
    return count.count / count.total if count.total else 0


def _line(text: str, run: Run) -> Span:
    return Span(text, "", run.href, f"{run.provenance}: {run.command}")
