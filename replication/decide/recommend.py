"""Selects the candidate that best meets the requirements, and alternatives if they changed."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from math import ceil, inf

from replication.decide.candidates import Candidate
from replication.decide.needs import Needs
from replication.decide.products import systems
from replication.decide.trials import CRASH, WELL, Figure, Trials, figure, promises

SECOND_NS = 1_000_000_000
OTHERS_MAX = 2  # alternatives listed for fewer requirements, and as many for more
DROPPED_MAX = 2  # most requirements that one alternative may give up
ALIKE = 1.1  # latencies within 10 % count as equal


@dataclass(frozen=True, slots=True)
class Need:
    """One requirement, and the candidates that meet it.

    Runs without data loss prove no guarantee, so the design's stated guarantees decide. Only the
    outage is measured.
    """

    words: str  # "no acknowledged write is lost"
    asked: bool  # whether the user requires it
    met_by: Mapping[Candidate, bool]
    without: Mapping[Candidate, str]  # the relaxed requirement as text, per candidate
    strictly: str  # the strict requirement as text


@dataclass(frozen=True, slots=True)
class Other:
    """An alternative candidate, and the requirements that would have to change for it."""

    candidate: Candidate
    dropped: Sequence[Need]
    added: Sequence[Need]


@dataclass(frozen=True, slots=True)
class Advice:
    """The best candidate, the requirements that it misses, and the alternatives."""

    work: Needs
    trials: Trials
    advised: Candidate
    needs: Sequence[Need]
    missed: Sequence[Need]  # requirements that no candidate meets along with the others
    others: Sequence[Other]
    traffic: Figure | None = None  # cross-region traffic of the best candidate

    @property
    def write(self) -> Figure:
        """The median write latency of the best candidate without faults."""
        return figure(self.trials[self.advised], WELL, "write-p50")


def latency_ms(needs: Needs, trials: Trials, each: Candidate) -> float:
    """Return the mean of the median read and write latencies, weighted by their rates."""
    total = 0.0
    for rate, name in ((needs.reads_per_s, "read-p50"), (needs.writes_per_s, "write-p50")):
        if rate:
            value = figure(trials[each], WELL, name).value
            total += rate * (inf if value is None else value)
    return total / needs.rate


def advise(needs: Needs, trials: Trials) -> Advice:
    """Choose the fastest of the candidates that best meet the requirements, in priority order."""
    stated = list(_needs(needs, trials))
    latencies_ms = {candidate: latency_ms(needs, trials, candidate) for candidate in trials}
    required = [need for need in stated if need.asked]
    best = _best(required, latencies_ms)
    missed = [need for need in required if not need.met_by[best]]
    others = [
        *[*_without(required, latencies_ms, best)][:OTHERS_MAX],
        *[*_with_more(stated, latencies_ms, best)][:OTHERS_MAX],
    ]
    return Advice(needs, trials, best, stated, missed, others)


def _best(asked: Sequence[Need], took_ms: Mapping[Candidate, float]) -> Candidate:
    """Return the first of the fastest candidates among those that miss the least.

    Missed requirements are compared in priority order, not counted.
    """
    missed = {candidate: [not need.met_by[candidate] for need in asked] for candidate in took_ms}
    least = min(missed.values())
    eligible = [candidate for candidate in took_ms if missed[candidate] == least]
    fastest_ms = min(took_ms[candidate] for candidate in eligible)
    return next(candidate for candidate in eligible if took_ms[candidate] <= ALIKE * fastest_ms)


def _without(
    asked: Sequence[Need], took_ms: Mapping[Candidate, float], best: Candidate
) -> Iterator[Other]:
    """Yield the candidates that are as fast or faster if some requirements are dropped."""
    dropped = {
        candidate: [need for need in asked if need.met_by[best] and not need.met_by[candidate]]
        for candidate in took_ms
        if candidate != best and took_ms[candidate] <= ALIKE * took_ms[best]
    }
    suggested: list[Candidate] = []
    for candidate in sorted(
        dropped, key=lambda candidate: (len(dropped[candidate]), took_ms[candidate])
    ):
        dominated = any(
            took_ms[earlier] <= ALIKE * took_ms[candidate]
            and all(need in dropped[candidate] for need in dropped[earlier])
            for earlier in suggested
        )
        if 0 < len(dropped[candidate]) <= DROPPED_MAX and not dominated:
            suggested.append(candidate)
            yield Other(candidate, dropped[candidate], ())


def _with_more(
    stated: Sequence[Need], took_ms: Mapping[Candidate, float], best: Candidate
) -> Iterator[Other]:
    """Yield the candidates to choose if a requirement were added, provided one meets them all."""
    added: dict[Candidate, list[Need]] = {}
    for need in stated:
        if not need.asked and not need.met_by[best]:
            required = [
                requirement for requirement in stated if requirement.asked or requirement is need
            ]
            other = _best(required, took_ms)
            if all(requirement.met_by[other] for requirement in required):
                added.setdefault(other, []).append(need)
    yield from (Other(candidate, (), needs) for candidate, needs in added.items())


def _stopped_s(needs: Needs, each: Candidate, outage_ns: float | None) -> int:
    """Return the write outage in seconds: the measured one or, if longer, the first product's."""
    products = systems(needs, each)
    return ceil(max((outage_ns or 0) / SECOND_NS, products[0].outage_s if products else 0))


def _needs(needs: Needs, trials: Trials) -> Iterator[Need]:
    """Yield the requirements in priority order: short outages do not make up for data loss."""
    guarantees = {candidate: promises(needs, candidate) for candidate in trials}
    safe = {
        candidate: guarantee.durable and candidate.copies > 1
        for candidate, guarantee in guarantees.items()
    }
    yield Need(
        "no acknowledged write is lost, even if a machine is destroyed",
        not needs.may_lose_writes,
        safe,
        dict.fromkeys(trials, "a few acknowledged writes may be lost"),
        "no acknowledged write may be lost",
    )
    yield Need(
        "every read returns the latest value",
        not needs.may_read_stale,
        # After a lost write, reads return the previous value.
        {
            candidate: guarantee.fresh and safe[candidate]
            for candidate, guarantee in guarantees.items()
        },
        dict.fromkeys(trials, "reads may be stale"),
        "every read must return the latest value",
    )
    yield Need(
        "the application never merges values",
        not needs.can_merge,
        {candidate: not guarantee.keeps_siblings for candidate, guarantee in guarantees.items()},
        dict.fromkeys(trials, "the application merges values"),
        "the application can't merge values",
    )
    yield Need(
        "writes are totally ordered",
        needs.one_order,
        {
            candidate: guarantee.one_order and safe[candidate]
            for candidate, guarantee in guarantees.items()
        },
        dict.fromkeys(trials, "you need no locks or unique names"),
        "writes must be totally ordered",
    )
    yield Need(
        "multi-key transactions are atomic",
        needs.together,
        {candidate: guarantee.transactions for candidate, guarantee in guarantees.items()},
        dict.fromkeys(trials, "you need no multi-key transactions"),
        "you need multi-key transactions",
    )
    outages = {
        candidate: figure(trials[candidate], CRASH, "write-outage").worst for candidate in trials
    }
    limit = f"{needs.longest_outage_ns / SECOND_NS:g} s"
    yield Need(
        f"writes resume within {limit} after a crash",
        True,
        {
            candidate: outage is not None and outage <= needs.longest_outage_ns
            for candidate, outage in outages.items()
        },
        {
            candidate: f"writes may be unavailable for {_stopped_s(needs, candidate, outage)} s"
            for candidate, outage in outages.items()
        },
        "",
    )
