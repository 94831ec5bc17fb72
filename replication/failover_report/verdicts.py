"""The answer of the report: whether each column meets its limits, and otherwise its worst costs."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from replication.analysis.headline.lost_data import LOST_DATA, LOST_WRITES
from replication.checker.findings import Verdict
from replication.failover_report.cells import (
    ALL_FAIL,
    Cell,
    Outcome,
    Row,
    describe_failures,
    format_outages,
)
from replication.setup_report.figures import GIVEN_UP
from replication.setup_report.phrases import format_duration
from replication.setup_report.records import (
    Count,
    Effect,
    Fault,
    Judgement,
    Limit,
    Report,
    Run,
)
from replication.setup_report.verdicts import LimitVerdicts, unjudged, worst_judgements
from replication.wording.phrases import join_names

_LOST = {
    "lost-writes": "acknowledged writes",
    "unexplained-losses": "updates for an unknown cause",
    "lost-updates": "updates",
    "lost-elements": "items",
    "lost-increments": "increments",
}
_CAUSES = {"lost-updates": "because clients overwrote each other"}


@dataclass(frozen=True)
class Answer(LimitVerdicts[Row]):
    """The cells of one column, and what follows from them."""

    cells: Sequence[Cell]
    runs: Sequence[tuple[Fault, Run]]

    def judgements(self, limit: Limit) -> dict[Row, Judgement]:
        found = {}
        for cell in self.cells:
            own = [cell.judgements[limit]] if limit in cell.judgements else []
            own += (unjudged(limit, case) for case in cell.gaps)
            if own:
                found[cell.row] = worst_judgements(own)[limit]
        return found

    def when(self, places: Sequence[Row]) -> str:
        return _when(places)

    def all_runs(self) -> list[Run]:
        return [run for _, run in self.runs]

    @cached_property
    def _judged(self) -> list[tuple[Row, Outcome]]:
        return [(c.row, each) for c in self.cells for each in c.outcomes if each.is_judged]

    def sentences(self) -> list[str]:
        """Return the verdict on the limits, and the losses. The first continues the title."""
        sentences = [*self._describe_limits()] if self.column.limits else []
        for loss in self._describe_losses():
            sentences.append(f"It {loss}" if sentences else loss)
        return sentences

    def _describe_limits(self) -> Iterator[str]:
        yield from self.describe_limits()
        if self._judged and self.verdict is not Verdict.VIOLATED:
            row, outcome = max(self._judged, key=lambda each: each[1].failed_fraction())
            if outcome.cost[0]:
                yield f"However, {_describe_failures(outcome)} {_when([row])}."
        yield from self.describe_conditions()

    def _losses(self, metric: str) -> list[tuple[Count, Fault, Run]]:
        """Return the anomalies of all clients in each run that counted them, the most first."""
        found = []
        for fault, run in self.runs:
            if counts := [
                each.anomalies[metric] for each in run.groups if metric in each.anomalies
            ]:
                total = Count(sum(c.count for c in counts), sum(c.total or 0 for c in counts))
                found.append((total, fault, run))
        return sorted(found, key=lambda each: each[0].count, reverse=True)

    def _describe_losses(self) -> Iterator[str]:
        for metric in LOST_DATA:
            if not (found := [each for each in self._losses(metric) if each[0].count]):
                continue
            lost, fault, run = found[0]
            total = f" of {lost.total:,}" if lost.total else ""
            text = f"lost {lost.count:,}{total} {_LOST[metric]} {_when([Row(fault)])}"
            if cause := run.loss_cause if metric == LOST_WRITES else _CAUSES.get(metric):
                text += f", {cause}"
            yield f"{text}."
            if others := [*dict.fromkeys(Row(each) for _, each, _ in found if each != fault)]:
                yield f"also lost some {_when(others)}."

    def worst_costs(self) -> dict[str, list[str]]:
        """Return the lines for the longest outage and the worst steady state."""
        if not self._judged:
            return {}
        stopped = [(row, each) for row, each in self._judged if each.has_lasting_outage]
        row, outcome = max(self._judged, key=lambda each: each[1].longest_outage_ns)
        outage = ["none"]
        if stopped:
            outage = [f"as long as the fault ({_name(stopped[0][0])})"]
        elif outcome.longest_outage_ns:
            outage = [f"{format_outages([outcome.longest_outage])} ({_name(row)})"]
        elif any(each.is_outage_unknown for _, each in self._judged):
            outage = ["not measured"]
        steady = []
        row, outcome = max(self._judged, key=lambda each: each[1].failed_fraction())
        if outcome.cost[0]:
            steady.append(f"{_describe_failures(outcome)} ({_name(row)})")
        row, outcome = max(self._judged, key=lambda each: each[1].p99_ms)
        if outcome.p99_ms:
            steady.append(f"p99 {format_duration(outcome.p99_ms * 1e6)} ({_name(row)})")
        return {"Longest outage": outage, "Steady state": steady or ["too few requests"]}

    def worst_count(self, metric: str) -> Count | None:
        """Return the anomalies of the run that had most; None if no run could count them."""
        absent = Count(0) if metric == GIVEN_UP and self.runs else None  # a run records no zero
        return next((count for count, _, _ in self._losses(metric)), absent)


def _describe_failures(outcome: Outcome) -> str:
    """Return the lasting failures of the kind of request that has most: "60 % of writes fail"."""
    failed = outcome.steady.failed if outcome.steady else {}
    if outcome.failed_fraction() == 1:
        return ALL_FAIL
    kind = max(failed, key=outcome.failed_fraction)
    return describe_failures(kind, failed[kind])


def _name(row: Row) -> str:
    return Row(row.fault).label.lower()


def _when(rows: Sequence[Row]) -> str:
    """Return "when a node hangs or a zone is lost"."""
    if any(row.fault.effect is Effect.NONE for row in rows):
        return "even without a fault" if len(rows) > 1 else "without a fault"
    clauses = dict.fromkeys(Row(row.fault).clause for row in rows)
    return f"when {join_names([*clauses], None, 'or')}" if rows else ""


def build_answers(report: Report, table: Mapping[Row, Sequence[Cell | None]]) -> list[Answer]:
    answers = []
    for position, column in enumerate(report.columns):
        cells = [cell for cells in table.values() if (cell := cells[position])]
        cases = (case for case in report.cases if case.column == position)
        runs = [(case.fault, run) for case in cases for run in report.shown_runs(case)]
        answers.append(Answer(column, cells, runs))
    return answers
