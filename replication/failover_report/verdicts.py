"""The answer of the report: whether each column meets its limits, and otherwise its worst costs."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from replication.analysis.headline.lost_data import LOST_DATA, LOST_WRITES
from replication.analysis.records.guarantees import Answer as GuaranteeAnswer
from replication.analysis.records.guarantees import Guarantee, weakest
from replication.checker.findings import Verdict, worst_verdict
from replication.failover_report import limits
from replication.failover_report.cells import (
    ALL_FAIL,
    Cell,
    Outcome,
    Row,
    build_cells,
    describe_failures,
    format_duration,
    format_outages,
    worst_judgements,
)
from replication.failover_report.figures import GIVEN_UP, anomaly_of
from replication.failover_report.records import (
    Column,
    Count,
    Effect,
    Fault,
    Judgement,
    Limit,
    Report,
    Run,
)
from replication.wording.phrases import join_names, pluralize

_LOST = {
    "lost-writes": "acknowledged writes",
    "unexplained-losses": "updates for an unknown cause",
    "lost-updates": "updates",
    "lost-elements": "items",
    "lost-increments": "increments",
}
_CAUSES = {"lost-updates": "because clients overwrote each other"}


@dataclass(frozen=True)
class Answer:
    """The cells of one column, and what follows from them."""

    column: Column
    cells: Sequence[Cell]
    runs: Sequence[tuple[Fault, Run]]

    def judgements(self, limit: Limit) -> dict[Row, Judgement]:
        """Return the judgement of a limit in each row to which it applies."""
        found = {}
        for cell in self.cells:
            own = [cell.judgements[limit]] if limit in cell.judgements else []
            for case in cell.gaps:
                reason = case.refusal or "the run has not finished"
                own.append(Judgement(limit, Verdict.UNKNOWN, reason=reason))
            if own:
                found[cell.row] = worst_judgements(own)[limit]
        return found

    def verdict_on(self, limit: Limit) -> Verdict:
        verdicts = [each.verdict for each in self.judgements(limit).values()]
        return worst_verdict(verdicts) if verdicts else Verdict.UNKNOWN

    @property
    def verdict(self) -> Verdict:
        return worst_verdict([Verdict.VALID, *map(self.verdict_on, self.column.limits)])

    @cached_property
    def _judged(self) -> list[tuple[Row, Outcome]]:
        return [(c.row, each) for c in self.cells for each in c.outcomes if each.is_judged]

    def guarantee(self, metric: str) -> Guarantee | None:
        """Return the guarantee that rules out an anomaly; None if there is none, or no run."""
        found = [*filter(None, (run.guarantees.against(metric) for _, run in self.runs))]
        return weakest(found) if found else None

    def sentences(self) -> list[str]:
        """Return the verdict on the limits, and the losses. The first continues the title."""
        sentences = [*self._describe_limits()] if self.column.limits else []
        for loss in self._describe_losses():
            sentences.append(f"It {loss}" if sentences else loss)
        return sentences

    def _describe_limits(self) -> Iterator[str]:
        missed: dict[str, list[str]] = {}
        undecided: dict[str, dict[Row, None]] = {}
        for limit in self.column.limits:
            judgements, name = self.judgements(limit), limits.name_limit(limit)
            misses = {row: j for row, j in judgements.items() if j.verdict is Verdict.VIOLATED}
            if misses:
                figure = worst_judgements(misses.values())[limit].figure
                worst = f" ({'worst: ' * (len(misses) > 1)}{figure})" if figure else ""
                missed.setdefault(_when([*misses]), []).append(name + worst)
            elif not judgements:
                undecided[f"no run has a result for {name}"] = {}
            for row, judgement in () if misses else judgements.items():
                if judgement.verdict is Verdict.UNKNOWN:
                    undecided.setdefault(judgement.reason, {})[row] = None
        for position, (when, names) in enumerate(missed.items()):
            text = f"misses the limit{'s' * (len(names) > 1)} on {join_names(names, None)} {when}."
            yield f"It {text}" if position else text
        if not missed:
            yield "misses none, but not all can be decided." if undecided else "meets them."
        for reason, rows in undecided.items():
            yield f"{f'Undecided {_when([*rows])}'.strip()}: {reason}."
        if self._judged and not missed:
            row, outcome = max(self._judged, key=lambda each: each[1].failed_fraction())
            if outcome.cost[0]:
                yield f"However, {_describe_failures(outcome)} {_when([row])}."
        yield from self._describe_conditions()

    def _describe_conditions(self) -> Iterator[str]:
        """Yield the conditions of the limits on data that were met, because a run proves little."""
        met = (limit for limit in self.column.limits if self.verdict_on(limit) is Verdict.VALID)
        for metric in dict.fromkeys(map(anomaly_of, met)):
            guarantee, name = self.guarantee(metric), metric.replace("-", " ")
            if guarantee and guarantee.answer is GuaranteeAnswer.ONLY_IF:
                yield f"It rules out {name} only if {guarantee.condition}."
            elif guarantee and guarantee.answer is GuaranteeAnswer.NO:
                yield f"It does not rule out {', '.join(filter(None, [name, guarantee.detail]))}."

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


def doubts(report: Report) -> Iterator[str]:
    """Yield a sentence for each reason, other than a limit, why the verdict is unknown."""
    if report.missing and not report.was_too_busy:
        yield f"The report lacks {pluralize(report.missing, 'run')}, so it is incomplete."
    for position, column in enumerate(report.columns):
        cases = (case for case in report.cases if case.column == position)
        runs = [run for case in cases for run in report.shown_runs(case)]
        if runs and not column.limits and all(run.verdict is Verdict.UNKNOWN for run in runs):
            yield f"{runs[0].verdict_text}."


def overall_verdict(report: Report) -> Verdict:
    """Return the worst verdict on the user's limits and on the systems' own guarantees."""
    verdicts = [answer.verdict for answer in build_answers(report, build_cells(report))]
    runs = (run for case in report.cases for run in case.runs)
    verdicts += (run.verdict for run in runs if run.verdict is Verdict.VIOLATED)
    if report.missing or any(doubts(report)):
        verdicts.append(Verdict.UNKNOWN)
    return worst_verdict(verdicts)
