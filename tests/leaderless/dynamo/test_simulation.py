"""Seeds: crashes, cuts, pauses, a bad network and slow disks, judged by causal histories.

``simulate(seed)`` repeats a failing seed. Each way of repair makes all replicas equal by itself,
where it can; what one cannot do is shown too.
"""

import re
from functools import cache
from typing import Any

import pytest

from leaderless.dynamo import replica
from leaderless.dynamo.settings import Fanout, ReadRepair
from replication.values.versions import Versions
from tests.support.harness.dynamo_simulation import World, simulate
from tests.support.oracles.causal_histories import Violation


@pytest.mark.long
def test_promises_hold_in_every_seed() -> None:
    worlds = [simulate(seed) for seed in range(25)]
    # The seeds have to be worth something: work done, conflicts met, repair needed.
    assert sum(world.acknowledged for world in worlds) > 25 * 30
    assert max(world.onlooker.judge.siblings_most for world in worlds) > 2
    assert {world.settings.read_fanout for world in worlds} == set(Fanout)
    assert {world.settings.versions for world in worlds} == set(Versions)
    assert {world.settings.read_repair for world in worlds} == set(ReadRepair)
    assert sum(world.synced for world in worlds) >= 5
    assert sum(world.onlooker.retries for world in worlds) > 25
    assert sum(len(world.onlooker.judge.refusals) for world in worlds) > 5


def test_promises_hold_while_decoded_keys_are_forgotten(monkeypatch: pytest.MonkeyPatch) -> None:
    """As in a store of more keys than are kept decoded: with one of two, each use forgets."""
    monkeypatch.setattr(replica, "DECODED_MAX", 1)
    for seed in range(500, 510):
        simulate(seed)


@pytest.mark.parametrize(
    ("core", "message", "first_seed"),  # that shows it, or a few before
    [
        ("acknowledges_after_one", "was acknowledged, only|was acknowledged, an older", 28),
        ("replicates_in_the_background", "was acknowledged, only|was acknowledged, an older", 0),
        ("repair_overwrites", "forgot dots", 0),
        ("replies_and_never_repairs", "differ in|was shown before", 0),
        ("reuses_dots", "names", 0),
        ("sends_before_it_persists", "before it was durable", 0),
        ("context_covers_the_unread", "holds|covers|nobody has written|is not", 0),
        ("keeps_one_of_two", "holds|nobody has written", 0),
    ],
)
def test_broken_core_is_caught(core: str, message: str, first_seed: int) -> None:
    for seed in range(first_seed, 40):
        try:
            simulate(seed, core)
        except Violation as violation:
            if re.search(message, str(violation)):
                return
    pytest.fail("nobody has noticed")


SEEDS = range(12)
OFF: dict[str, Any] = {
    "hints": ["off"],
    "read_repair": ["off"],
    "anti_entropy": ["0s"],
    "purge": ["never"],
}
# A crash forgets for whom a write under way was to leave a hint.
UNCRASHED = {"fault_kinds": ["pause", "partition", "one-way"]}
HINTS = {**OFF, "hints": ["durable"]}
TOO_SHORT = {**HINTS, "hint_window": ["100ms"]}  # by then no more are taken for a node
ALONE: dict[str, tuple[dict[str, Any], dict[str, Any]]] = {
    "hints": (UNCRASHED, HINTS),
    "reads": ({}, {**OFF, "read_repair": ["async", "blocking"]}),
    "trees": ({}, {**OFF, "anti_entropy": ["100ms"]}),
    "nothing": ({}, OFF),
    "short hints": (UNCRASHED, TOO_SHORT),
    "short hints and trees": (UNCRASHED, {**TOO_SHORT, "anti_entropy": ["100ms"]}),
}


@cache
def after(alone: str, seed: int) -> World:
    """Return what became of a seed in which replicas are repaired in one way; to be looked at."""
    limits, settings = ALONE[alone]
    return simulate(seed, limits=limits, **settings)


@pytest.mark.long
@pytest.mark.parametrize("alone", ["hints", "reads", "trees"])
def test_one_way_of_repair_is_enough(alone: str) -> None:
    differed = [after(alone, seed).differed for seed in SEEDS]
    assert [at_the_end for *_, at_the_end in differed] == [[]] * len(SEEDS)
    # There was something to repair in many of them.
    assert sum(bool(healed) for healed, *_ in differed) > len(SEEDS) // 4


@pytest.mark.long
def test_without_any_the_replicas_stay_apart() -> None:
    apart = [after("nothing", seed).differed for seed in SEEDS]
    assert sum(bool(at_the_end) for *_, at_the_end in apart) > len(SEEDS) // 4
    assert all(set(at_the_end) <= set(healed) for healed, _, at_the_end in apart)


@pytest.mark.long
def test_what_no_hint_was_taken_for_is_not_brought_by_hints_but_by_trees() -> None:
    behind = [seed for seed in SEEDS if after("short hints", seed).differed[-1]]
    assert len(behind) > len(SEEDS) // 10
    for seed in behind:
        assert after("short hints and trees", seed).differed[-1] == []


@pytest.mark.long
def test_what_nobody_reads_is_not_repaired_by_reads() -> None:
    unread = [after("reads", seed).differed[1] for seed in SEEDS]
    assert sum(map(bool, unread)) > len(SEEDS) // 10
