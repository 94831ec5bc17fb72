"""Selects the designs that best meet the user's requirements, and finds what would change that.

An alternative is found by trying it: the requirements are changed, the designs that could then win
are measured with the settings that the change allows, and the choice is made again.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations
from math import ceil, inf
from statistics import fmean
from typing import Any

from replication.addons.decide.candidates import Candidate, candidates
from replication.addons.decide.figures import format_outage
from replication.addons.decide.needs import Needs
from replication.addons.decide.products import Timeout
from replication.addons.decide.requirements import (
    OUTAGE_KEY,
    Option,
    Requirement,
    evaluate_requirements,
    rank_options,
)
from replication.addons.decide.trials import (
    FAULT_FREE,
    MetricSummary,
    Trial,
    Trials,
    regional_latencies_ms,
    summarize_metric,
)
from replication.protocol import SECOND_NS

# Across regions, a design is slower only if it exceeds both margins. The first is the simulator's
# error: a local write takes 1.7 ms in it, and about twice that on real processes.
LATENCY_ERROR_MS = 2
LATENCY_TOLERANCE = 0.1
RARE_FRACTION = 0.01  # of all operations: a run may have no sample of a rarer kind
# Each yes/no answer: its key, the value that demands less, and the conditions for that value and
# for the other one.
_ANSWERS = (
    ("may_lose_writes", True, "acknowledged writes may be lost", "no write may be lost"),
    ("may_read_stale", True, "reads may be stale", "every read must return the latest value"),
    ("can_merge", True, "the application can merge values", "the application can't merge values"),
    ("one_order", False, "writes need no total order", "writes must be totally ordered"),
    ("together", False, "you need no multi-key transactions", "you need multi-key transactions"),
)

# Returns the trials of some designs under some requirements, or None if they are unavailable.
TrialSource = Callable[[Needs, Sequence[Candidate]], Trials | None]


@dataclass(frozen=True, slots=True)
class Change:
    """A different answer to one question of the requirements."""

    field: str  # of ``Needs``
    value: Any
    condition: str  # "reads may be stale"
    relaxes: bool


@dataclass(frozen=True, slots=True)
class Alternative:
    """The advice that results from changing one or two answers."""

    changes: Sequence[Change]
    advice: "Advice"

    @property
    def candidate(self) -> Candidate:
        """The design that is recommended after the changes."""
        return self.advice.advised


@dataclass(frozen=True, slots=True)
class ShorterTimeout:
    """A timeout with which a product meets all requirements, although its default does not."""

    option: Option  # its outages are those of ``trials``
    timeout: Timeout
    trials: Sequence[Trial]  # of the product's model with this timeout


@dataclass(frozen=True, slots=True)
class Advice:
    """The recommended designs, with their measurements, unmet requirements and alternatives.

    If several tie, ``advised`` is the one with the shortest known outage. It is not preferred.
    """

    work: Needs
    trials: Trials
    advised: Candidate
    needs: Sequence[Requirement]
    missed: Sequence[Requirement]  # requirements that no candidate meets along with the others
    options: Mapping[Candidate, Sequence[Option]]  # of each design, best first
    others: Sequence[Alternative] = ()
    unchanged: Sequence[Change] = ()  # single changes that were tried and gave the same design
    traffic: MetricSummary | None = None  # cross-region traffic of ``advised``
    tied: Sequence[Candidate] = ()  # the other designs that are as good as ``advised``
    runners_up: Sequence[Candidate] = ()  # the best of the designs that are not recommended
    shorter_timeouts: Sequence[ShorterTimeout] = ()
    # The best designs that keep both of two concurrent updates, if the application can merge them
    # and must not lose one.
    merging: Sequence[Candidate] = ()
    latency_command: str = ""  # tests a latency limit on the recommended designs

    @property
    def recommended(self) -> list[Candidate]:
        """All designs that are equally good, in alphabetical order."""
        return sorted([self.advised, *self.tied], key=lambda design: design.name)

    @property
    def write(self) -> MetricSummary:
        """The median write latency of the recommended design in the runs without faults."""
        return summarize_metric(self.trials[self.advised], FAULT_FREE, "write-p50")

    def needs_conditional_writes(self, candidate: Candidate) -> bool:
        """Return whether ``candidate`` keeps the user's updates only if they are conditional."""
        return self.work.must_keep_updates and candidate.has_leader

    def missed_by(self, candidate: Candidate) -> list[Requirement]:
        """Return the user's requirements that ``candidate`` does not meet."""
        return [need for need in self.needs if need.is_required and not need.met_by[candidate]]

    def unchecked(self, need: Requirement, designs: Sequence[Candidate]) -> dict[str, str]:
        """Return the best products of ``designs`` for which nothing confirms ``need``, and why."""
        reasons = {}
        for design in designs:
            for option in self.best_options(design):
                reason = option.unchecked_reason(need.key)
                if reason and need.met_by[design]:
                    reasons[option.name] = reason
        return reasons

    def best_options(self, candidate: Candidate) -> list[Option]:
        """Return the options of ``candidate`` that meet the requirements as well as its best."""
        options = self.options[candidate]
        least = options[0].shortfall(self.work)
        return [option for option in options if option.shortfall(self.work) == least]


def weighted_latency_ms(needs: Needs, trials: Trials, candidate: Candidate) -> float:
    """Return the mean of the median read and write latencies, weighted by their rates.

    With regions, each counts equally. The median of all clients would be that of a single region.
    The result is infinite if it is unknown.
    """
    total = 0.0
    for rate, kind in ((needs.reads_per_s, "read"), (needs.writes_per_s, "write")):
        if rate:
            regional = regional_latencies_ms(needs, trials[candidate], kind)
            overall = summarize_metric(trials[candidate], FAULT_FREE, f"{kind}-p50").value
            value = fmean(regional.values()) if regional else overall
            if value is not None:
                total += rate * value
            elif rate >= RARE_FRACTION * needs.rate:
                return inf
    return total / needs.rate


def _fastest(needs: Needs, trials: Trials, designs: Sequence[Candidate]) -> list[Candidate]:
    """Return the ``designs`` that are not known to be slower than another of them.

    Only round trips between regions carry over to a product. Within one region, a latency
    consists mostly of the CPU and disk times of our implementation. A slower design's best run is
    worse than the other's worst run, by more than the error.
    """
    if not needs.spans_regions:
        return list(designs)
    latencies_ms = {}
    for design in designs:
        runs = [run for run in trials[design] if run.name == FAULT_FREE]
        latencies_ms[design] = [weighted_latency_ms(needs, {design: [run]}, design) for run in runs]
    least_ms = min(max(values) for values in latencies_ms.values())
    limit_ms = least_ms + max(LATENCY_ERROR_MS, LATENCY_TOLERANCE * least_ms)
    return [design for design in designs if not limit_ms < min(latencies_ms[design]) < inf]


def advise(needs: Needs, trials: Trials, source: TrialSource | None = None) -> Advice:
    """Recommend the designs that best meet the user's requirements, except for slower ones.

    If no design meets all requirements, the more important requirements take precedence.
    ``source`` measures designs under changed requirements. Without it, only the changes for which
    ``trials`` suffice are tried.
    """

    def known_trials(_: Needs, wanted: Sequence[Candidate]) -> Trials | None:
        known = {candidate: trials[candidate] for candidate in wanted if candidate in trials}
        return known if len(known) == len(wanted) else None

    return _with_alternatives(_choose(needs, trials), source or known_trials)


def _choose(needs: Needs, trials: Trials) -> Advice:
    """Return the best and the second best of the designs in ``trials``, without alternatives."""
    options = {design: rank_options(needs, design, runs) for design, runs in trials.items()}
    stated = list(evaluate_requirements(needs, {key: value[0] for key, value in options.items()}))
    required = [need for need in stated if need.is_required]

    def shortfall(candidate: Candidate) -> tuple[list[bool], float]:
        # Meeting an earlier requirement outweighs meeting any number of later ones.
        option = options[candidate][0]
        missed = [not need.met_by[candidate] for need in required]
        return missed, option.shortfall(needs)[1]

    def best_of(designs: Sequence[Candidate]) -> list[Candidate]:
        least = min(map(shortfall, designs))
        equal = _fastest(needs, trials, [entry for entry in designs if shortfall(entry) == least])
        return sorted(equal, key=lambda design: (options[design][0].outage.value, design.name))

    best, *tied = best_of(list(trials))
    rest = [entry for entry in trials if entry not in (best, *tied) and options[entry][0].product]
    seconds = best_of(rest) if rest else []
    missed = [need for need in required if not need.met_by[best]]
    merging = []
    if needs.must_keep_updates and not (needs.one_order or needs.together):
        merging = [entry for entry in trials if entry.keeps_siblings and options[entry][0].product]
    return Advice(
        needs,
        trials,
        best,
        stated,
        missed,
        options,
        tied=tied,
        runners_up=seconds,
        merging=best_of(merging) if merging else [],
    )


def _try_changes(needs: Needs, changes: Sequence[Change], source: TrialSource) -> Advice | None:
    """Return the advice for the changed requirements, or None if its trials are unavailable.

    The result is the same as if all designs were measured. A run can only add worse figures, so a
    design is measured only if it could still win with the figures that are known beforehand.
    """
    changed = replace(needs, **{change.field: change.value for change in changes})
    known = {design: rank_options(changed, design, ())[0] for design in candidates(changed)}
    required = [need for need in evaluate_requirements(changed, known) if need.is_required]
    at_best = {design: [not need.met_by[design] for need in required] for design in known}
    least = min(at_best.values())
    trials = source(changed, [design for design in known if at_best[design] == least])
    if trials is None:
        return None
    advice = _choose(changed, trials)
    if not advice.missed:
        return advice
    missed = [need.key in {miss.key for miss in advice.missed} for need in required]
    trials = source(changed, [design for design in known if at_best[design] <= missed])
    return None if trials is None else _choose(changed, trials)


def _with_alternatives(advice: Advice, source: TrialSource) -> Advice:
    """Try every single change of an answer, and every pair of relaxations that fail alone."""
    others: list[Alternative] = []

    def changes_advice(*changes: Change) -> bool | None:
        result = _try_changes(advice.work, changes, source)
        if result is None:
            return None
        before, after = ([design.key for design in one.recommended] for one in (advice, result))
        differs = before != after or bool(result.missed) != bool(advice.missed)
        if differs:
            others.append(Alternative(changes, result))
        return differs

    unchanged = [
        change for change in _answer_changes(advice.work) if changes_advice(change) is False
    ]
    # Only the smallest increase of the limit that makes a difference is reported.
    any(changes_advice(change) for change in _longer_outages(advice))
    for change in _shorter_outage(advice):
        result = _try_changes(advice.work, [change], source)
        # That the design misses a limit below its own outage is no news.
        if result is not None and not result.missed:
            others.append(Alternative([change], result))
    for pair in combinations([change for change in unchanged if change.relaxes], 2):
        changes_advice(*pair)
    return replace(advice, others=others, unchanged=unchanged)


def _answer_changes(needs: Needs) -> Iterator[Change]:
    for field, lax, lax_condition, strict_condition in _ANSWERS:
        value = not getattr(needs, field)
        relaxes = value == lax
        yield Change(field, value, lax_condition if relaxes else strict_condition, relaxes)


def _longer_outages(advice: Advice) -> Iterator[Change]:
    """Yield the longer limits, in whole seconds and ascending, that another design would meet."""
    outages_ns = (
        options[0].outage.value
        for design, options in advice.options.items()
        if [need.key for need in advice.missed_by(design)] == [OUTAGE_KEY]
    )
    for seconds in sorted({ceil(value / SECOND_NS) for value in outages_ns if value < inf}):
        condition = f"writes may be unavailable for {seconds} s"
        yield Change("longest_outage_ns", seconds * SECOND_NS, condition, True)


def _shorter_outage(advice: Advice) -> Iterator[Change]:
    """Yield the limit just below the outage of the recommended design with the longest one."""
    outage_ns = max(advice.options[design][0].outage.value for design in advice.recommended)
    if not advice.missed and outage_ns:
        condition = f"writes must resume in less than {format_outage(outage_ns)}"
        yield Change("longest_outage_ns", int(outage_ns) - 1, condition, False)
