"""The answer of the report: whether each column meets its limits, and otherwise its worst costs."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from replication.analysis.headline.lost_data import LOST_DATA, LOST_WRITES
from replication.experiments.built_in.failover.cells import (
    ALL_FAIL,
    Cell,
    Outcome,
    Row,
    describe_failures,
    format_outages,
)
from replication.experiments.built_in.shared.certainty import worst_judgements
from replication.experiments.built_in.shared.figures import GIVEN_UP, anomaly_of, describe_rate
from replication.experiments.built_in.shared.limit_table import summarize
from replication.experiments.built_in.shared.phrases import format_duration
from replication.experiments.built_in.shared.records import (
    Count,
    Effect,
    Fault,
    Judgement,
    Limit,
    Report,
    Run,
)
from replication.experiments.built_in.shared.verdicts import Evidence, LimitVerdicts, unjudged
from replication.wording.phrases import join_names

_LOST = {
    "lost-writes": "acknowledged writes",
    "unexplained-losses": "updates for an unknown cause",
    "lost-updates": "updates",
    "lost-elements": "items",
    "lost-increments": "increments",
}
_LASTING_FRACTION = 0.05  # if more requests keep failing, those of an interruption are not apart
_SHORT_NAMES = {Effect.SLOW: "network is slow", Effect.OWN: "your faults"}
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

    def evidence_in(self, place: Row, judgement: Judgement) -> Evidence:
        fault = place.fault
        # A count of lost or stale data covers all clients.
        circumstance = fault.circumstance if judgement.limit.is_on_data else place.circumstance
        return Evidence(
            judgement, circumstance, fault.risk, is_without_fault=fault.effect is Effect.NONE
        )

    def all_runs(self) -> list[Run]:
        return [run for fault, run in self.runs if fault.effect is not Effect.OWN]

    @cached_property
    def _judged(self) -> list[tuple[Row, Outcome]]:
        return [(c.row, each) for c in self.cells for each in c.outcomes if each.is_judged]

    @property
    def has_run_faults(self) -> bool:
        return any(fault.effect is not Effect.NONE for fault, _ in self.runs)

    @property
    def medians_ms(self) -> dict[str, float]:
        """The median latency of the "writes" and of the "reads" without a fault."""
        controls = (each for row, each in self._judged if row.fault.effect is Effect.NONE)
        return next((each.steady.medians_ms for each in controls if each.steady), {})

    @property
    def failed_in_failover(self) -> int:
        """The most requests that failed in the interruption of a fault, before its steady state."""
        outcomes = (each for _, each in self._judged if each.failed_fraction() < _LASTING_FRACTION)
        return max((each.most_failed.failed_at_first.count for each in outcomes), default=0)

    def sentences(self, scope: str = "") -> list[str]:
        """Return the verdict on the limits, and the losses. The first continues the title."""
        sentences = [f"{summarize(self, scope)}."] if self.column.limits else []
        for loss in self.describe_losses():
            sentences.append(f"It {loss}" if sentences else loss)
        return sentences

    def _losses(self, metric: str) -> list[tuple[Count, Fault, Run]]:
        """Return the anomalies of all clients in each run that counted them, the most first.

        The runs at another rate than the user's follow all others that had any.
        """
        found = []
        for fault, run in self.runs:
            if counts := [
                each.anomalies[metric] for each in run.groups if metric in each.anomalies
            ]:
                total = Count(sum(c.count for c in counts), sum(c.total or 0 for c in counts))
                found.append((total, fault, run))

        def rank(each: tuple[Count, Fault, Run]) -> tuple[bool, bool, int]:
            return each[0].count > 0, not each[2].groups[0].other_rate_per_s, each[0].count

        return sorted(found, key=rank, reverse=True)

    def describe_losses(self) -> Iterator[str]:
        """Yield the losses, except for those about which the table of the limits says all."""
        limited = {*map(anomaly_of, self.column.limits)}
        for metric in LOST_DATA:
            if not (found := [each for each in self._losses(metric) if each[0].count]):
                continue
            lost, fault, run = found[0]
            cause = run.loss_cause if metric == LOST_WRITES else _CAUSES.get(metric)
            if metric in limited and not cause:
                continue
            total = f" of {lost.total:,}" if lost.total else ""
            rate = describe_rate(run.groups[0].other_rate_per_s)
            text = f"lost {lost.count:,}{total} {_LOST[metric]}{rate} {_when(fault)}"
            yield f"{text}, {cause}." if cause else f"{text}."
            others = dict.fromkeys(each for _, each, _ in found if each != fault)
            if Fault(Effect.NONE) in others and metric not in limited:
                yield "also lost some without a fault."
            elif others and metric not in limited:
                yield f"also lost some {join_names([*map(_when, others)], None, 'or')}."

    def worst_costs(self) -> dict[str, list[str]]:
        """Return the lines for the longest outage and the worst steady state."""
        if not (self._judged and self.has_run_faults):
            return {}
        stopped = [(row, each) for row, each in self._judged if each.has_lasting_outage]
        row, outcome = max(self._judged, key=lambda each: each[1].longest_outage_ns)
        has_gaps = any(cell.gaps for cell in self.cells)
        outage = ["none in the faults that ran" if has_gaps else "none"]
        if stopped:
            outage = [f"as long as the fault ({_name(stopped[0][0])})"]
        elif outcome.longest_outage_ns:
            outage = [f"{format_outages([outcome.longest_outage])} ({_name(row)})"]
        elif any(each.is_outage_unknown for _, each in self._judged):
            outage = ["not measured"]
        steady = []
        lasting = [each for each in self._judged if each[0].fault.effect is not Effect.OWN]
        row, outcome = max(lasting or self._judged, key=lambda each: each[1].failed_fraction())
        if outcome.cost[0]:
            steady.append(f"{_describe_failures(outcome)} ({_name(row)})")
        row, outcome = max(lasting or self._judged, key=lambda each: each[1].p99_ms)
        if outcome.p99_ms:
            steady.append(f"p99 {format_duration(outcome.p99_ms * 1e6)} ({_name(row)})")
        return {"Longest outage": outage, "Steady state": steady or ["too few requests"]}

    def describe_worst_count(self, metric: str) -> str:
        """Return the anomalies of the run that had most, such as "8 of 412" or "none"."""
        found = self._losses(metric)
        if found and found[0][0].count:
            count, _, run = found[0]
            return (
                f"{count.count:,} of {count.total:,}{describe_rate(run.groups[0].other_rate_per_s)}"
            )
        is_counted = found or metric == GIVEN_UP  # a run records no zero of these
        return "none" if is_counted and self.has_run_faults else "not measured"

    def has_any(self, metric: str) -> bool:
        return any(count.count for count, _, _ in self._losses(metric))


def _describe_failures(outcome: Outcome) -> str:
    """Return the lasting failures of the kind of request that has most: "60 % of writes fail"."""
    failed = outcome.steady.failed if outcome.steady else {}
    if outcome.failed_fraction() == 1:
        return ALL_FAIL
    kind = max(failed, key=outcome.failed_fraction)
    return describe_failures(kind, failed[kind])


def _name(row: Row) -> str:
    return _SHORT_NAMES.get(row.fault.effect) or row.fault.label.lower()


def _when(fault: Fault) -> str:
    """Return "when a node hangs"."""
    text = fault.circumstance
    return f"when {text.removeprefix('if ')}" if text.startswith("if ") else text


def build_answers(report: Report, table: Mapping[Row, Sequence[Cell | None]]) -> list[Answer]:
    answers = []
    for position, column in enumerate(report.columns):
        cells = [cell for cells in table.values() if (cell := cells[position])]
        cases = (case for case in report.cases if case.column == position)
        runs = [(case.fault, run) for case in cases for run in report.shown_runs(case)]
        answers.append(Answer(column, cells, runs))
    return answers
