"""Keeps luck out of the verdict on a limit that is close to its figure.

A percentile or a fraction rests on a sample of requests. A limit on it allows a certain fraction of
them to be beyond it, such as 1 % for a p99, and an exact binomial test decides whether the sample
shows that. For example, one failure in 400 writes neither meets nor misses a limit of 99.9 %. That
limit is met by 3,000 writes without a failure, and missed by 4 failures in 400.

An interruption is not sampled. Its run has the longest election timeouts, but it still depends on
when the clients retry, so its figure must stay below a limit by a margin.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import lru_cache
from math import ceil, exp, inf, lgamma, log, log1p

from replication.checker.findings import Verdict
from replication.experiments.built_in.shared.records import Judgement, Limit, Sample

# The significance levels. That of a miss is lower, because one miss in any row decides the verdict.
_MET_BY_CHANCE, _MISSED_BY_CHANCE = 0.05, 0.005
# The factors by which another seed may lengthen an interruption. A database's timers cannot be set.
MARGIN, DATABASE_MARGIN = 1.15, 2.0
_SEVERITY = [*Verdict]


@lru_cache(maxsize=4096)
def verdict_of(sample: Sample) -> Verdict:
    """Return whether the requests beyond a limit are significantly fewer or more than it allows."""
    beyond, total, allowed = sample
    if _at_most(beyond, total, allowed) < _MET_BY_CHANCE:
        return Verdict.VALID
    is_missed = 1 - _at_most(beyond - 1, total, allowed) < _MISSED_BY_CHANCE
    return Verdict.VIOLATED if is_missed else Verdict.UNKNOWN


def _at_most(count: int, total: int, chance: float) -> float:
    """Return the cumulative binomial probability of ``count`` events in ``total`` trials."""
    probability = 0.0
    for events in range(count + 1):
        ways = lgamma(total + 1) - lgamma(events + 1) - lgamma(total - events + 1)
        probability += exp(ways + events * log(chance) + (total - events) * log1p(-chance))
    return probability


def requests_to_meet(allowed: float) -> int:
    """Return the size of the smallest sample that can meet a limit."""
    return ceil(log(_MET_BY_CHANCE) / log1p(-allowed))


def severity(judgement: Judgement) -> tuple[int, bool, float]:
    """Return what ranks judgements: the verdict, a run at the user's rate, and then the figure."""
    limit, value = judgement.limit, judgement.value
    harm = inf if value is None else -value if limit.is_lower else value
    if value is None and judgement.verdict is Verdict.VALID:
        harm = -inf
    return _SEVERITY.index(judgement.verdict), not judgement.is_at_other_rate, harm


def worst_judgements(judgements: Iterable[Judgement]) -> dict[Limit, Judgement]:
    """Return the most severe judgement of each limit."""
    worst: dict[Limit, Judgement] = {}
    for each in judgements:
        worst[each.limit] = max(worst.get(each.limit, each), each, key=severity)
    return worst


def settle(judgements: Iterable[Judgement]) -> dict[Limit, Judgement]:
    """Return one judgement of each limit from runs of one experiment, whose samples are pooled."""
    by_limit: dict[Limit, list[Judgement]] = {}
    for each in judgements:
        by_limit.setdefault(each.limit, []).append(each)
    return {limit: _settle_one(own) for limit, own in by_limit.items()}


def _settle_one(judgements: Sequence[Judgement]) -> Judgement:
    worst = max(judgements, key=severity)
    samples = [each.sample for each in judgements if each.sample]
    if len(samples) < len(judgements):
        return worst
    beyond, total = sum(each.beyond for each in samples), sum(each.total for each in samples)
    pooled = Sample(beyond, total, samples[0].allowed)
    verdict = verdict_of(pooled)
    if verdict is not Verdict.UNKNOWN:
        agreeing = (each for each in judgements if each.verdict is verdict)
        return max(agreeing, key=severity, default=worst)
    reason = f"it allows {100 * pooled.allowed:g} % of the requests to be worse, "
    reason += f"and {beyond:,} of {total:,} is too close to that for a sample of this size"
    if beyond <= pooled.allowed * total and total < (least := requests_to_meet(pooled.allowed)):
        reason = f"it takes {least:,} requests to meet it, and a row had {total:,}"
    return replace(worst, verdict=verdict, reason=reason, sample=pooled)
