"""The verdict on a claim.

A claim is first tested in the setup that it is usually made about. If it holds there, each
counter-experiment tests it in another setup.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum

from replication.experiments.suite.conditions import Trial, Truth, evaluate
from replication.experiments.suite.definition.schema import ClaimTable, CounterTable
from replication.experiments.suite.results import Results


class Outcome(StrEnum):
    """What the experiments say about a claim."""

    HELD = "held"
    ONLY_IF = "only if"
    DID_NOT_HOLD = "did not hold"
    INCONCLUSIVE = "inconclusive"  # in its own setup, or because a counter-experiment is undecided
    NOT_TESTED = "not tested"


@dataclass(frozen=True, slots=True)
class ClaimVerdict:
    """The trial of a claim in its own setup, and in that of each counter-experiment."""

    own: Trial
    counters: Sequence[tuple[CounterTable, Trial]]

    @property
    def conditions(self) -> list[tuple[CounterTable, Trial]]:
        """The counter-experiments that refuted the claim."""
        return [(counter, trial) for counter, trial in self.counters if trial.truth is Truth.FALSE]

    @property
    def undecided(self) -> list[tuple[CounterTable, Trial]]:
        """The counter-experiments that did not run, or were inconclusive."""
        undecided = Truth.UNTESTED, Truth.INCONCLUSIVE
        return [(counter, trial) for counter, trial in self.counters if trial.truth in undecided]

    @property
    def outcome(self) -> Outcome:
        match self.own.truth:
            case Truth.UNTESTED:
                return Outcome.NOT_TESTED
            case Truth.INCONCLUSIVE:
                return Outcome.INCONCLUSIVE
            case Truth.FALSE:
                return Outcome.DID_NOT_HOLD
        if self.conditions:
            return Outcome.ONLY_IF
        return Outcome.INCONCLUSIVE if self.undecided else Outcome.HELD


def claims_about_the_systems(claims: Sequence[ClaimTable], results: Results) -> list[ClaimTable]:
    """Return the claims that are made about the design of the system on their side."""
    return [c for c in claims if not c.about or c.about in results.main_case(c.side).designs]


def judge_claim(claim: ClaimTable, results: Results) -> ClaimVerdict:
    """Return the verdict on a claim that has conditions.

    A system's defaults can be the claim's own setup, but not that of a counter-experiment.
    """
    own = evaluate(claim.holds, results, needs_settings=False)
    return ClaimVerdict(own, [(each, evaluate(each.holds, results)) for each in claim.counter])
