"""PBS against its paper: the closed form, and the distributions that the authors fitted.

The bands are those of 60 runs of 50,000 trials. The published table gives the tail of YMMR's writes
as alpha 3.35; the authors' simulator uses 3.5, and only that reproduces their figures.
"""

import numpy as np
import pytest

from replication.analysis.metrics.data.staleness import (
    CoordinatorPlacement,
    Draws,
    Sampler,
    VisibilityTrials,
    WarsDelays,
    empirical_sampler,
    miss_probability,
    probability_within_versions,
    simulate_visibility,
)

TRIALS = 50_000


def exponential(rate: float) -> Sampler:
    """Return a sampler of exponentially distributed delays."""
    return lambda rng, trials, replicas: rng.exponential(1.0 / rate, (trials, replicas))


def pareto(scale: float, alpha: float) -> Sampler:
    """Return a sampler of a heavy tail that begins at ``scale``."""
    return lambda rng, trials, replicas: scale * (1.0 + rng.pareto(alpha, (trials, replicas)))


def mixture(share: float, one: Sampler, other: Sampler) -> Sampler:
    """Return a sampler that takes ``one`` with probability ``share``, else ``other``."""

    def draw(rng: np.random.Generator, trials: int, replicas: int) -> Draws:
        chosen = rng.random((trials, replicas)) < share
        return np.where(chosen, one(rng, trials, replicas), other(rng, trials, replicas))

    return draw


class Trials(VisibilityTrials):
    """Trial results with quantile queries."""

    def fresh_at(self, t: float) -> float:
        return float(np.searchsorted(self.thresholds, t, side="right") / len(self.thresholds))

    def fresh_until(self, share: float) -> float:
        return quantile(self.thresholds, share)

    def write_latency(self, share: float) -> float:
        return quantile(self.write_latencies, share)

    def read_latency(self, share: float) -> float:
        return quantile(self.read_latencies, share)


def quantile(ascending: Draws, share: float) -> float:
    return float(np.quantile(ascending, share, method="inverted_cdf"))


FAST = mixture(0.9122, pareto(0.235, 10), exponential(1.66))
DISK_WRITE = mixture(0.38, pareto(1.05, 1.51), exponential(0.183))
YMMR_WRITE = mixture(0.939, pareto(3, 3.5), exponential(0.0028))
YMMR = mixture(0.982, pareto(1.5, 3.8), exponential(0.0217))
SSD_LEGS = WarsDelays(FAST, FAST, FAST, FAST)
DISK_LEGS = WarsDelays(DISK_WRITE, FAST, FAST, FAST)
YMMR_LEGS = WarsDelays(YMMR_WRITE, YMMR, YMMR, YMMR)


def run_trials(
    legs: WarsDelays,
    r: int,
    w: int,
    n: int = 3,
    seed: int = 1,
    own: CoordinatorPlacement = CoordinatorPlacement.NONE,
    trials: int = TRIALS,
) -> Trials:
    rng = np.random.default_rng(seed)
    result = simulate_visibility(legs, n, r, w, trials=trials, rng=rng, own=own)
    return Trials(result.thresholds, result.read_latencies, result.write_latencies)


@pytest.mark.parametrize(
    ("n", "r", "w", "expected"),
    [
        (3, 1, 1, {1: 0.3333, 2: 0.5556, 3: 0.7037, 5: 0.8683, 10: 0.9827}),
        (3, 1, 2, {1: 0.6667, 2: 0.8889, 3: 0.9630, 5: 0.9959, 10: 1.0000}),
        (3, 2, 1, {1: 0.6667, 2: 0.8889, 3: 0.9630, 5: 0.9959, 10: 1.0000}),
        (5, 1, 1, {1: 0.2, 2: 0.36, 3: 0.488, 5: 0.6723, 10: 0.8926}),
        (5, 2, 1, {1: 0.4, 2: 0.64, 3: 0.784, 5: 0.9222, 10: 0.9940}),
        (5, 2, 2, {1: 0.7, 2: 0.91, 3: 0.973, 5: 0.9976, 10: 1.0000}),
    ],
)
def test_k_staleness_matches_the_table_in_the_paper(
    n: int, r: int, w: int, expected: dict[int, float]
) -> None:
    assert {k: round(probability_within_versions(n, r, w, k), 4) for k in expected} == expected


@pytest.mark.long
def test_overlapping_quorums_never_miss() -> None:
    for n in range(1, 7):
        for r in range(1, n + 1):
            for w in range(1, n + 1):
                assert (miss_probability(n, r, w) == 0) == (r + w > n)
                if r + w > n:
                    result = run_trials(DISK_LEGS, r, w, n, trials=2_000)
                    assert result.fresh_at(0) == 1.0  # exactly
                    assert result.thresholds[-1] == 0.0


def test_ssd_is_nearly_always_fresh() -> None:
    result = run_trials(SSD_LEGS, 1, 1)
    assert result.fresh_at(0) == pytest.approx(0.974, abs=0.002)
    assert 1.7 <= result.fresh_until(0.999) <= 2.3
    assert run_trials(SSD_LEGS, 2, 1).fresh_at(0) > 0.999


def test_spinning_disks_match_the_published_staleness() -> None:
    result = run_trials(DISK_LEGS, 1, 1)
    assert result.fresh_at(0) == pytest.approx(0.437, abs=0.008)
    assert result.fresh_at(10) == pytest.approx(0.926, abs=0.008)
    assert 43 <= result.fresh_until(0.999) <= 63
    assert 13 <= run_trials(DISK_LEGS, 2, 1).fresh_until(0.999) <= 15.2
    assert 40 <= run_trials(DISK_LEGS, 1, 2).fresh_until(0.999) <= 56


def test_the_heavy_tail_of_ymmr_matches_the_paper() -> None:
    result = run_trials(YMMR_LEGS, 1, 1)
    assert result.fresh_at(0) == pytest.approx(0.893, abs=0.004)
    assert 1_330 <= result.fresh_until(0.999) <= 1_550
    assert 150 <= run_trials(YMMR_LEGS, 2, 1).fresh_until(0.999) <= 275


@pytest.mark.long
@pytest.mark.parametrize(
    ("legs", "read", "write"),
    [(SSD_LEGS, 0.65, 0.65), (DISK_LEGS, 0.66, 10.97), (YMMR_LEGS, 5.56, 10.83)],
)
def test_latencies_of_single_replica_quorums(legs: WarsDelays, read: float, write: float) -> None:
    # At the p99.9 of a heavy tail 50,000 trials spread by 6 %; the mean of twelve runs does not.
    result = [run_trials(legs, 1, 1, seed=seed) for seed in range(1, 13)]
    reads = [item.read_latency(0.999) for item in result]
    writes = [item.write_latency(0.999) for item in result]
    assert sum(reads) / len(reads) == pytest.approx(read, rel=0.03)
    assert sum(writes) / len(writes) == pytest.approx(write, rel=0.03)


@pytest.mark.long
@pytest.mark.parametrize(
    ("legs", "w", "expected"),
    [(DISK_LEGS, 2, 21.05), (DISK_LEGS, 3, 112.6), (YMMR_LEGS, 2, 437), (YMMR_LEGS, 3, 1_868)],
)
def test_latencies_of_larger_write_quorums(legs: WarsDelays, w: int, expected: float) -> None:
    result = [run_trials(legs, 1, w, seed=seed).write_latency(0.999) for seed in range(1, 5)]
    assert sum(result) / len(result) == pytest.approx(expected, rel=0.05)


@pytest.mark.long
def test_more_replicas_make_stale_reads_more_likely() -> None:
    assert run_trials(DISK_LEGS, 1, 1, n=2).fresh_at(0) == pytest.approx(0.575, abs=0.008)
    assert run_trials(DISK_LEGS, 1, 1, n=10).fresh_at(0) == pytest.approx(0.210, abs=0.008)


def test_exponential_delays() -> None:
    one = exponential(1.0)
    quick = run_trials(WarsDelays(exponential(4.0), one, one, one), 1, 1)
    assert quick.fresh_at(0) == pytest.approx(0.943, abs=0.01)
    assert quick.fresh_until(0.999) == pytest.approx(1.02, rel=0.1)
    slow = run_trials(WarsDelays(exponential(0.1), one, one, one), 1, 1)
    assert slow.fresh_at(0) == pytest.approx(0.420, abs=0.01)
    assert slow.fresh_until(0.999) == pytest.approx(63.4, rel=0.1)


def test_reading_through_the_write_coordinator_is_always_fresh() -> None:
    assert run_trials(DISK_LEGS, 1, 1, own=CoordinatorPlacement.SAME).fresh_at(0) == 1.0
    apart = run_trials(
        DISK_LEGS, 1, 1, own=CoordinatorPlacement.APART
    )  # fresh once the one copy has arrived
    draws = DISK_WRITE(np.random.default_rng(3), TRIALS, 1)
    for t in (0.5, 5, 20):
        assert apart.fresh_at(t) == pytest.approx(float((draws <= t).mean()), abs=0.01)


def test_the_coordinators_fsync_gives_other_replicas_a_head_start() -> None:
    def always(delay: float) -> Sampler:
        return lambda rng, trials, replicas: np.full((trials, replicas), delay)

    slow = WarsDelays(DISK_WRITE, always(1000), FAST, FAST, own=always(5))
    apart = run_trials(slow, 1, 1, own=CoordinatorPlacement.APART)
    draws = DISK_WRITE(np.random.default_rng(3), TRIALS, 1)
    for t in (0, 5, 20):
        assert apart.fresh_at(t) == pytest.approx(float((draws <= t + 5).mean()), abs=0.01)
    assert apart.write_latency(0.5) == 5
    quick = WarsDelays(always(1), always(1), FAST, FAST, own=always(5))
    assert run_trials(quick, 1, 1, own=CoordinatorPlacement.APART).write_latency(0.5) == 2, (
        "another replica acknowledges first"
    )


def test_sampling_measured_delays_matches_their_distribution() -> None:
    rng = np.random.default_rng(5)
    measured = [
        empirical_sampler(leg(rng, 40_000, 1).ravel()) for leg in (DISK_WRITE, FAST, FAST, FAST)
    ]
    result, exact = run_trials(WarsDelays(*measured), 1, 1), run_trials(DISK_LEGS, 1, 1)
    for t in (0, 1, 5, 10, 20):
        assert result.fresh_at(t) == pytest.approx(exact.fresh_at(t), abs=0.01)


def test_the_same_seed_gives_the_same_trials() -> None:
    one, other = (run_trials(SSD_LEGS, 1, 1, seed=9).thresholds for _ in range(2))
    assert (one == other).all()
