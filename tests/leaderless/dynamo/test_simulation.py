"""Simulated crashes, partitions, pauses, lossy links and slow disks, checked by causal histories.

``simulate(seed)`` reproduces a failing seed. Each repair mechanism alone makes the replicas
converge; the tests also show its limits.
"""

import re
from functools import cache
from typing import Any

import pytest

from leaderless.dynamo.settings import Fanout, ReadRepair
from replication.values.versions import Versions
from tests.support.harness.dynamo_simulation import SeedResult, simulate
from tests.support.oracles.causal_histories import Violation


@pytest.mark.long
def test_guarantees_hold_in_every_seed() -> None:
    results = [simulate(seed) for seed in (*range(25), 41)]  # few seeds have refusals
    # The seeds must exercise the system: operations, conflicts and repairs.
    assert sum(result.acknowledged_count for result in results) > 25 * 30
    assert max(result.watcher.oracle.max_siblings for result in results) > 2
    assert {result.settings.read_fanout for result in results} == set(Fanout)
    assert {result.settings.versions for result in results} == set(Versions)
    assert {result.settings.read_repair for result in results} == set(ReadRepair)
    assert sum(result.synced_key_count for result in results) >= 5
    assert sum(result.watcher.retries for result in results) > 25
    assert sum(len(result.watcher.oracle.refusals) for result in results) > 5


@pytest.mark.long
def test_guarantees_hold_while_decoded_keys_are_evicted() -> None:
    """With two keys and a cache for one, every access evicts, as in a large store."""
    for seed in range(500, 510):
        simulate(seed, decoded_keys_max=[1], small_store_keys_max=[0])


@pytest.mark.parametrize(
    ("core", "message", "first_seed"),  # a seed at or shortly before the first failure
    [
        ("acknowledges_after_one", "was acknowledged, only|was acknowledged, an older", 28),
        ("replicates_in_the_background", "was acknowledged, only|was acknowledged, an older", 0),
        ("repair_overwrites", "forgot dots", 0),
        ("replies_and_never_repairs", "differ in|was shown before", 0),
        ("reuses_dots", "names", 0),
        ("sends_before_it_persists", "before it was durable", 0),
        ("context_covers_the_unread", "holds|covers|no client has written|is not", 0),
        ("keeps_one_of_two", "holds|no client has written", 0),
    ],
)
@pytest.mark.long
def test_broken_core_is_caught(core: str, message: str, first_seed: int) -> None:
    for seed in range(first_seed, 40):
        try:
            simulate(seed, core)
        except Violation as violation:
            if re.search(message, str(violation)):
                return
    pytest.fail("no seed exposed the bug")


SEEDS = range(12)
NO_REPAIR: dict[str, Any] = {
    "hints": ["off"],
    "read_repair": ["off"],
    "anti_entropy": ["0s"],
    "purge": ["never"],
}
# A crash loses the pending writes, and with them the hints that they would have stored.
NO_CRASHES = {"fault_kinds": ["pause", "partition", "one-way"]}
HINTS = {**NO_REPAIR, "hints": ["durable"]}
SHORT_HINT_WINDOW = {**HINTS, "hint_window": ["100ms"]}  # no new hints for a node after this
REPAIR_CONFIGURATIONS: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {
    "hints": (NO_CRASHES, HINTS),
    "reads": ({}, {**NO_REPAIR, "read_repair": ["async", "blocking"]}),
    "trees": ({}, {**NO_REPAIR, "anti_entropy": ["100ms"]}),
    "nothing": ({}, NO_REPAIR),
    "short hints": (NO_CRASHES, SHORT_HINT_WINDOW),
    "short hints and trees": (NO_CRASHES, {**SHORT_HINT_WINDOW, "anti_entropy": ["100ms"]}),
}


@cache
def simulate_with_repair(alone: str, seed: int) -> SeedResult:
    """Return the result of a seed with one repair configuration. It is cached: do not modify it."""
    limits, settings = REPAIR_CONFIGURATIONS[alone]
    return simulate(seed, limits=limits, **settings)


@pytest.mark.long
@pytest.mark.parametrize("alone", ["hints", "reads", "trees"])
def test_each_repair_mechanism_alone_converges(alone: str) -> None:
    differed = [simulate_with_repair(alone, seed).divergent_keys for seed in SEEDS]
    assert [at_the_end for *_, at_the_end in differed] == [[]] * len(SEEDS)
    # There was something to repair in many of them.
    assert sum(bool(healed) for healed, *_ in differed) > len(SEEDS) // 4


@pytest.mark.long
def test_replicas_stay_divergent_without_repair() -> None:
    divergent = [simulate_with_repair("nothing", seed).divergent_keys for seed in SEEDS]
    assert sum(bool(at_the_end) for *_, at_the_end in divergent) > len(SEEDS) // 4
    assert all(set(at_the_end) <= set(healed) for healed, _, at_the_end in divergent)


@pytest.mark.long
def test_anti_entropy_repairs_writes_beyond_the_hint_window() -> None:
    behind = [
        seed for seed in SEEDS if simulate_with_repair("short hints", seed).divergent_keys[-1]
    ]
    assert len(behind) > len(SEEDS) // 10
    for seed in behind:
        assert simulate_with_repair("short hints and trees", seed).divergent_keys[-1] == []


@pytest.mark.long
def test_read_repair_does_not_repair_unread_keys() -> None:
    unread = [simulate_with_repair("reads", seed).divergent_keys[1] for seed in SEEDS]
    assert sum(map(bool, unread)) > len(SEEDS) // 10
