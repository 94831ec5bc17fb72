"""Combines the judgements of single runs into a verdict on the limits, and puts it into words."""

from abc import ABC, abstractmethod
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from math import inf
from typing import Generic, TypeVar

from replication.analysis.records.guarantees import Answer as GuaranteeAnswer
from replication.analysis.records.guarantees import Guarantee, weakest
from replication.checker.findings import Verdict, worst_verdict
from replication.setup_report import limits
from replication.setup_report.figures import anomaly_of
from replication.setup_report.records import Case, Column, Judgement, Limit, Report, Run
from replication.wording.phrases import join_names, pluralize

Place = TypeVar("Place", bound=Hashable)  # a row of a report's table
_SEVERITY = [*Verdict]


def worst_judgements(judgements: Iterable[Judgement]) -> dict[Limit, Judgement]:
    """Return the judgement of each limit with the worst verdict, and then the worst figure."""

    def severity(judgement: Judgement) -> tuple[int, float]:
        limit, value = judgement.limit, judgement.value
        is_lower_limit = limit.comparison == "above" or (
            limit.comparison == "equals" and limit.bound
        )
        harm = inf if value is None else -value if is_lower_limit else value
        return _SEVERITY.index(judgement.verdict), harm

    worst: dict[Limit, Judgement] = {}
    for each in judgements:
        worst[each.limit] = max(worst.get(each.limit, each), each, key=severity)
    return worst


def unjudged(limit: Limit, case: Case) -> Judgement:
    """Return the judgement of a case that has no run."""
    return Judgement(limit, Verdict.UNKNOWN, reason=case.refusal or "the run has not finished")


@dataclass(frozen=True)
class LimitVerdicts(ABC, Generic[Place]):
    """Whether some rows of one column meet its limits."""

    column: Column

    @abstractmethod
    def judgements(self, limit: Limit) -> dict[Place, Judgement]:
        """Return the judgement of a limit in each row to which it applies."""

    @abstractmethod
    def when(self, places: Sequence[Place]) -> str:
        """Return a phrase such as "when a node hangs or a zone is lost"; "" without places."""

    @abstractmethod
    def all_runs(self) -> list[Run]:
        """Return the runs of these rows."""

    def verdict_on(self, limit: Limit) -> Verdict:
        verdicts = [each.verdict for each in self.judgements(limit).values()]
        return worst_verdict(verdicts) if verdicts else Verdict.UNKNOWN

    @property
    def verdict(self) -> Verdict:
        return worst_verdict([Verdict.VALID, *map(self.verdict_on, self.column.limits)])

    def guarantee(self, metric: str) -> Guarantee | None:
        """Return the guarantee that rules out an anomaly; None if there is none, or no run."""
        found = [*filter(None, (run.guarantees.against(metric) for run in self.all_runs()))]
        return weakest(found) if found else None

    def describe_limits(self) -> Iterator[str]:
        """Yield the verdict on the limits. The first sentence lacks its subject."""
        missed: dict[str, list[str]] = {}
        undecided: dict[tuple[str, str], dict[Place, None]] = {}  # by limit and reason
        for limit in self.column.limits:
            judgements, name = self.judgements(limit), limits.name_limit(limit)
            misses = {row: j for row, j in judgements.items() if j.verdict is Verdict.VIOLATED}
            if misses:
                figure = worst_judgements(misses.values())[limit].figure
                worst = f" ({'worst: ' * (len(misses) > 1)}{figure})" if figure else ""
                missed.setdefault(self.when([*misses]), []).append(name + worst)
            elif not judgements:
                undecided[name, "no run has a result for it"] = {}
            for row, judgement in () if misses else judgements.items():
                if judgement.verdict is Verdict.UNKNOWN:
                    undecided.setdefault((name, judgement.reason), {})[row] = None
        for position, (when, names) in enumerate(missed.items()):
            text = f"misses the limit{'s' * (len(names) > 1)} on {join_names(names, None)} {when}."
            yield f"It {text}" if position else text
        if not missed:
            yield "misses none, but not all can be decided." if undecided else "meets them."
        # The groups of clients in one fault can have reasons that differ only in a figure.
        reasons: dict[str, str] = {}
        for (name, reason), rows in undecided.items():
            subject = f"The limit on {name} is undecided {self.when([*rows])}".strip()
            reasons.setdefault(subject, reason)
        yield from (f"{subject}: {reason}." for subject, reason in reasons.items())

    def describe_conditions(self) -> Iterator[str]:
        """Yield the conditions of the limits on data that were met, because a run proves little."""
        met = (limit for limit in self.column.limits if self.verdict_on(limit) is Verdict.VALID)
        for metric in dict.fromkeys(map(anomaly_of, met)):
            guarantee, name = self.guarantee(metric), metric.replace("-", " ")
            if guarantee and guarantee.answer is GuaranteeAnswer.ONLY_IF:
                yield f"It rules out {name} only if {guarantee.condition}."
            elif guarantee and guarantee.answer is GuaranteeAnswer.NO:
                yield f"It does not rule out {', '.join(filter(None, [name, guarantee.detail]))}."


def doubts(report: Report) -> Iterator[str]:
    """Yield a sentence for each reason, other than a limit, why the verdict is unknown."""
    if report.is_preliminary and not report.was_too_busy:
        text = f"This page is preliminary, because it lacks {pluralize(report.missing, 'run')}."
        whole_runs = ([r for r in report.shown_runs(case) if r.steady_ns] for case in report.cases)
        if any(runs and runs[-1].is_reduced for runs in whole_runs):
            rate = f"{report.reduced_rate_per_s:,g} operations/s"
            text += f" Its steady states have not all run at your rate yet, but only at {rate}."
        yield text
    elif report.missing and not report.was_too_busy:
        yield f"The report lacks {pluralize(report.missing, 'run')}, so it is incomplete."
    for position, column in enumerate(report.columns):
        cases = (case for case in report.cases if case.column == position)
        runs = [run for case in cases for run in report.shown_runs(case)]
        if runs and not column.limits and all(run.verdict is Verdict.UNKNOWN for run in runs):
            yield f"{runs[0].verdict_text}."
