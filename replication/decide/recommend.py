"""Selects the design that best meets the user's requirements, and finds alternatives to it.

An alternative is a design that would be the best choice under slightly different requirements.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from math import ceil, inf

from replication.decide.candidates import Candidate
from replication.decide.needs import Needs
from replication.decide.products import matching_products
from replication.decide.trials import (
    CRASH,
    FAULT_FREE,
    MetricSummary,
    Trials,
    candidate_guarantees,
    summarize_metric,
)

SECOND_NS = 1_000_000_000
ALTERNATIVES_MAX = 2  # alternatives listed for fewer requirements, and as many for more
DROPPED_MAX = 2  # most requirements that one alternative may give up
LATENCY_TOLERANCE = 1.1  # latencies within 10 % count as equal


@dataclass(frozen=True, slots=True)
class Requirement:
    """One possible requirement, and which candidate designs meet it.

    A design meets a requirement if its stated guarantees say so, because a few runs without data
    loss would prove nothing. Only the requirement on outage length is decided by measurement.
    """

    description: str  # "no acknowledged write is lost"
    is_required: bool  # whether the user requires it
    met_by: Mapping[Candidate, bool]
    relaxed_text: Mapping[Candidate, str]  # the relaxed requirement as text, per candidate
    strict_text: str  # the strict requirement as text


@dataclass(frozen=True, slots=True)
class Alternative:
    """A design that would be recommended if the user dropped or added some requirements."""

    candidate: Candidate
    dropped: Sequence[Requirement]
    added: Sequence[Requirement]


@dataclass(frozen=True, slots=True)
class Advice:
    """The recommended design, with its measurements, unmet requirements and alternatives."""

    work: Needs
    trials: Trials
    advised: Candidate
    needs: Sequence[Requirement]
    missed: Sequence[Requirement]  # requirements that no candidate meets along with the others
    others: Sequence[Alternative]
    traffic: MetricSummary | None = None  # cross-region traffic of the best candidate

    @property
    def write(self) -> MetricSummary:
        """The median write latency of the recommended design in the runs without faults."""
        return summarize_metric(self.trials[self.advised], FAULT_FREE, "write-p50")


def weighted_latency_ms(needs: Needs, trials: Trials, candidate: Candidate) -> float:
    """Return the mean of the median read and write latencies, weighted by their rates."""
    total = 0.0
    for rate, name in ((needs.reads_per_s, "read-p50"), (needs.writes_per_s, "write-p50")):
        if rate:
            value = summarize_metric(trials[candidate], FAULT_FREE, name).value
            total += rate * (inf if value is None else value)
    return total / needs.rate


def advise(needs: Needs, trials: Trials) -> Advice:
    """Recommend the fastest design among those that best meet the user's requirements.

    If no design meets all requirements, the more important requirements take precedence.
    """
    stated = list(_evaluate_requirements(needs, trials))
    latencies_ms = {
        candidate: weighted_latency_ms(needs, trials, candidate) for candidate in trials
    }
    required = [need for need in stated if need.is_required]
    best = _best_candidate(required, latencies_ms)
    missed = [need for need in required if not need.met_by[best]]
    others = [
        *[*_alternatives_if_relaxed(required, latencies_ms, best)][:ALTERNATIVES_MAX],
        *[*_alternatives_if_stricter(stated, latencies_ms, best)][:ALTERNATIVES_MAX],
    ]
    return Advice(needs, trials, best, stated, missed, others)


def _best_candidate(
    required: Sequence[Requirement], latencies_ms: Mapping[Candidate, float]
) -> Candidate:
    """Return the fastest design among those that best meet the ``required`` requirements.

    ``required`` is in priority order: meeting an earlier requirement outweighs meeting any number
    of later ones. If several designs are about equally fast, the first is returned.
    """
    missed = {
        candidate: [not need.met_by[candidate] for need in required] for candidate in latencies_ms
    }
    least = min(missed.values())
    eligible = [candidate for candidate in latencies_ms if missed[candidate] == least]
    fastest_ms = min(latencies_ms[candidate] for candidate in eligible)
    return next(
        candidate
        for candidate in eligible
        if latencies_ms[candidate] <= LATENCY_TOLERANCE * fastest_ms
    )


def _alternatives_if_relaxed(
    required: Sequence[Requirement], latencies_ms: Mapping[Candidate, float], best: Candidate
) -> Iterator[Alternative]:
    """Yield the designs that are at least as fast as ``best`` but meet fewer requirements."""
    dropped = {
        candidate: [need for need in required if need.met_by[best] and not need.met_by[candidate]]
        for candidate in latencies_ms
        if candidate != best and latencies_ms[candidate] <= LATENCY_TOLERANCE * latencies_ms[best]
    }
    suggested: list[Candidate] = []
    for candidate in sorted(
        dropped, key=lambda candidate: (len(dropped[candidate]), latencies_ms[candidate])
    ):
        dominated = any(
            latencies_ms[earlier] <= LATENCY_TOLERANCE * latencies_ms[candidate]
            and all(need in dropped[candidate] for need in dropped[earlier])
            for earlier in suggested
        )
        if 0 < len(dropped[candidate]) <= DROPPED_MAX and not dominated:
            suggested.append(candidate)
            yield Alternative(candidate, dropped[candidate], ())


def _alternatives_if_stricter(
    stated: Sequence[Requirement], latencies_ms: Mapping[Candidate, float], best: Candidate
) -> Iterator[Alternative]:
    """Yield the designs that would replace ``best`` if the user added one more requirement.

    A design is yielded only if it meets the added requirement and all existing ones.
    """
    added: dict[Candidate, list[Requirement]] = {}
    for need in stated:
        if not need.is_required and not need.met_by[best]:
            required = [
                requirement
                for requirement in stated
                if requirement.is_required or requirement is need
            ]
            other = _best_candidate(required, latencies_ms)
            if all(requirement.met_by[other] for requirement in required):
                added.setdefault(other, []).append(need)
    yield from (Alternative(candidate, (), needs) for candidate, needs in added.items())


def _write_outage_s(needs: Needs, candidate: Candidate, outage_ns: float | None) -> int:
    """Return the write outage to expect from a design after a crash, rounded up to seconds.

    This is the longer of the measured ``outage_ns`` and the outage of the first matching product.
    """
    products = matching_products(needs, candidate)
    return ceil(max((outage_ns or 0) / SECOND_NS, products[0].outage_s if products else 0))


def _evaluate_requirements(needs: Needs, trials: Trials) -> Iterator[Requirement]:
    """Yield each possible requirement with the designs that meet it, most important first.

    Durability comes first and outage length last, since a short outage does not make up for data
    loss.
    """
    guarantees = {candidate: candidate_guarantees(needs, candidate) for candidate in trials}
    safe = {
        candidate: guarantee.durable and candidate.copies > 1
        for candidate, guarantee in guarantees.items()
    }
    yield Requirement(
        "no acknowledged write is lost, even if a machine is destroyed",
        not needs.may_lose_writes,
        safe,
        dict.fromkeys(trials, "a few acknowledged writes may be lost"),
        "no acknowledged write may be lost",
    )
    yield Requirement(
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
    yield Requirement(
        "the application never merges values",
        not needs.can_merge,
        {candidate: not guarantee.keeps_siblings for candidate, guarantee in guarantees.items()},
        dict.fromkeys(trials, "the application merges values"),
        "the application can't merge values",
    )
    yield Requirement(
        "writes are totally ordered",
        needs.one_order,
        {
            candidate: guarantee.one_order and safe[candidate]
            for candidate, guarantee in guarantees.items()
        },
        dict.fromkeys(trials, "you need no locks or unique names"),
        "writes must be totally ordered",
    )
    yield Requirement(
        "multi-key transactions are atomic",
        needs.together,
        {candidate: guarantee.transactions for candidate, guarantee in guarantees.items()},
        dict.fromkeys(trials, "you need no multi-key transactions"),
        "you need multi-key transactions",
    )
    outages = {
        candidate: summarize_metric(trials[candidate], CRASH, "write-outage").worst
        for candidate in trials
    }
    limit = f"{needs.longest_outage_ns / SECOND_NS:g} s"
    yield Requirement(
        f"writes resume within {limit} after a crash",
        True,
        {
            candidate: outage is not None and outage <= needs.longest_outage_ns
            for candidate, outage in outages.items()
        },
        {
            candidate: (
                f"writes may be unavailable for {_write_outage_s(needs, candidate, outage)} s"
            )
            for candidate, outage in outages.items()
        },
        "",
    )
