"""Combines the judgements of single runs and the guarantees into a verdict on each limit."""

from abc import ABC, abstractmethod
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Generic, TypeVar

from replication.analysis.records.guarantees import UNDECLARED, Guarantee, Reason, weakest
from replication.checker.findings import Verdict, worst_verdict
from replication.experiments.built_in.shared import data_limits
from replication.experiments.built_in.shared.certainty import severity
from replication.experiments.built_in.shared.records import (
    Case,
    Cause,
    Column,
    Judgement,
    Limit,
    Report,
    Run,
)
from replication.plan.risks import Risk
from replication.wording.phrases import pluralize

Place = TypeVar("Place", bound=Hashable)  # a row of a report's table
GUARANTEED, NOT_GUARANTEED = "guaranteed", "not guaranteed"
_WORKLOAD_REASONS = {Reason.UNCONDITIONAL_PUTS, Reason.UNCONDITIONAL_DELETES}


def unjudged(limit: Limit, case: Case) -> Judgement:
    """Return the judgement of a case that has no run."""
    return Judgement(limit, Verdict.UNKNOWN, reason=case.refusal or "the run has not finished")


@dataclass(frozen=True, slots=True)
class Evidence:
    """What one row, or one gap in a guarantee, says about a limit."""

    judgement: Judgement
    circumstance: str = ""  # "if a node hangs", "because R + W ≤ N"
    risk: Risk | None = None  # under this name, a file can accept it
    is_accepted: bool = False
    cause: Cause | None = None  # of a guarantee that is absent or has a condition
    is_without_fault: bool = False

    @property
    def verdict(self) -> Verdict:
        return self.judgement.verdict


@dataclass(frozen=True)
class LimitResult:
    """The evidence on one limit in one column, the worst first."""

    limit: Limit
    evidence: Sequence[Evidence]

    @property
    def deciding(self) -> list[Evidence]:
        return [each for each in self.evidence if not each.is_accepted]

    @property
    def accepted(self) -> list[Evidence]:
        return [each for each in self.evidence if each.is_accepted]

    @property
    def verdict(self) -> Verdict:
        return worst_verdict([Verdict.VALID, *(each.verdict for each in self.deciding)])

    @property
    def unshown_causes(self) -> list[Cause]:
        """The causes of a miss, if no run has counted its harm."""
        misses = [each for each in self.deciding if each.verdict is Verdict.VIOLATED]
        causes = [each.cause for each in misses if each.cause]
        return causes if len(causes) == len(misses) else []


@dataclass(frozen=True)
class LimitVerdicts(ABC, Generic[Place]):
    """Whether some rows of one column meet its limits."""

    column: Column

    @abstractmethod
    def judgements(self, limit: Limit) -> dict[Place, Judgement]:
        """Return the judgement of a limit in each row to which it applies."""

    @abstractmethod
    def evidence_in(self, place: Place, judgement: Judgement) -> Evidence:
        """Return a judgement with the description of its row, and with the row's risk."""

    @abstractmethod
    def all_runs(self) -> list[Run]:
        """Return the runs of these rows whose guarantees are those of the setup."""

    @cached_property
    def results(self) -> dict[Limit, LimitResult]:
        return {limit: self._result(limit) for limit in self.column.limits}

    @property
    def verdict(self) -> Verdict:
        return worst_verdict([Verdict.VALID, *(each.verdict for each in self.results.values())])

    def guarantee(self, metric: str) -> Guarantee | None:
        """Return the guarantee that rules out an anomaly; None if there is none, or no run."""
        found = [*filter(None, (run.guarantees.against(metric) for run in self.all_runs()))]
        return self._as_declared(weakest(found)) if found else None

    def _as_declared(self, guarantee: Guarantee) -> Guarantee:
        """Return a guarantee without the reasons that we only infer from a protocol's silence."""
        if self.column.origin == "user" and {*guarantee.reasons} - _WORKLOAD_REASONS:
            return UNDECLARED
        if self.column.origin == "database" and guarantee.reasons == (Reason.WEAKER_MODEL,):
            return UNDECLARED
        return guarantee

    def row_evidence(self, limit: Limit) -> dict[Place, Evidence]:
        """Return the evidence of each row. No accepted fault excuses lost or stale data."""
        found = {}
        for place, judgement in self.judgements(limit).items():
            evidence = self.evidence_in(place, judgement)
            if limit.is_on_data:
                evidence = replace(evidence, risk=None)
            found[place] = self._with_acceptance(evidence)
        return found

    def _with_acceptance(self, evidence: Evidence) -> Evidence:
        is_accepted = evidence.risk in self.column.accepted
        return replace(evidence, is_accepted=is_accepted and evidence.verdict is not Verdict.VALID)

    def _result(self, limit: Limit) -> LimitResult:
        rows = [*self.row_evidence(limit).values()]
        if not rows:
            reason = "no run has a result for it"
            return LimitResult(limit, [Evidence(Judgement(limit, Verdict.UNKNOWN, reason=reason))])
        rows.sort(key=lambda each: severity(each.judgement), reverse=True)
        of_guarantee = [*map(self._with_acceptance, self._guarantee_evidence(limit, rows))]
        # A counted harm is the better evidence, whereas a count of zero says less than a guarantee.
        harms = [each for each in rows if each.judgement.value]
        evidence = [*harms, *of_guarantee, *(each for each in rows if each not in harms)]
        evidence = evidence if of_guarantee else rows
        evidence.sort(key=lambda each: severity(each.judgement)[0], reverse=True)
        return LimitResult(limit, evidence)

    def _guarantee_evidence(self, limit: Limit, rows: Sequence[Evidence]) -> Iterator[Evidence]:
        runs = self.all_runs()
        found = [run.needed[limit.name] for run in runs if limit.name in run.needed]
        if not found:
            return
        guarantee = self._as_declared(weakest(found))
        is_zero = data_limits.is_zero(limit)
        for cause in data_limits.causes_of(guarantee):
            verdict, reason = Verdict.VIOLATED, ""
            if cause is Reason.UNDECLARED and self.column.origin != "built-in":
                verdict, reason = Verdict.UNKNOWN, "a short run cannot replace a guarantee"
            elif not is_zero:
                verdict, reason = Verdict.UNKNOWN, "without a guarantee, nothing bounds the harm"
            judgement = Judgement(limit, verdict, figure=NOT_GUARANTEED, reason=reason)
            circumstance = data_limits.describe_cause(cause)
            yield Evidence(judgement, circumstance, data_limits.RISKS.get(cause), cause=cause)
        if guarantee.reasons:
            yield Evidence(Judgement(limit, Verdict.VALID, figure="none counted"))
        elif not is_zero and any(each.judgement.value for each in rows):
            reason = "a run had some, and without a guarantee nothing bounds the harm"
            worst = next(each for each in rows if each.judgement.value)
            judgement = replace(worst.judgement, verdict=Verdict.UNKNOWN, reason=reason)
            yield replace(worst, judgement=judgement)
        else:
            yield Evidence(Judgement(limit, Verdict.VALID, figure=GUARANTEED))


def doubts(report: Report) -> Iterator[str]:
    """Yield a sentence for each reason, other than a limit, why the verdict is unknown."""
    if report.is_preliminary and not report.was_too_busy:
        text = f"This page is preliminary, because it lacks {pluralize(report.missing, 'run')}."
        whole_runs = ([r for r in report.shown_runs(case) if r.steady_ns] for case in report.cases)
        if any(runs and runs[-1].is_reduced for runs in whole_runs):
            rate = f"{max(case.reduced_rate_per_s for case in report.cases):,g} operations/s"
            text += f" Its steady states have not all run at your rate yet, but only at {rate}."
        yield text
    elif report.missing and not report.was_too_busy:
        yield f"The report lacks {pluralize(report.missing, 'run')}, so it is incomplete."
    for position, column in enumerate(report.columns):
        cases = (case for case in report.cases if case.column == position)
        runs = [run for case in cases for run in report.shown_runs(case)]
        if runs and not column.limits and all(run.verdict is Verdict.UNKNOWN for run in runs):
            yield f"{runs[0].verdict_text}."
