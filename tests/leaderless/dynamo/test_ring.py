"""Consistent hashing: all nodes compute the same preference lists, and the load is even."""

import subprocess
import sys
from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from leaderless.dynamo.ring import (
    assign_partitions,
    cached_position,
    make_ring,
    preference_list,
    reassign_partitions,
    ring_from_owners,
)
from tests.support.paths import ROOT

FIVE = ("n1", "n2", "n3", "n4", "n5")
MEMBERS = st.lists(st.text("abcn123", min_size=1, max_size=4), min_size=1, max_size=9, unique=True)


@pytest.mark.long
@given(MEMBERS, st.integers(9, 80), st.integers(1, 5))
@settings(max_examples=50)
def test_preference_lists_have_n_distinct_nodes(
    members: list[str], partitions: int, n: int
) -> None:
    ring = make_ring(members, partitions, n)
    assert len(ring.preferences) == partitions
    for preference in ring.preferences:
        assert len(set(preference)) == len(preference) == min(n, len(members))
        assert set(preference) <= set(members)


@pytest.mark.long
@given(MEMBERS, st.integers(9, 80))
@settings(max_examples=50)
def test_every_node_owns_its_share_of_partitions(members: list[str], partitions: int) -> None:
    counts = Counter(assign_partitions(members, partitions))
    share = partitions // len(members)
    assert all(counts[member] in (share, share + 1) for member in members)


def test_order_of_members_does_not_matter() -> None:
    assert assign_partitions(FIVE, 64) == assign_partitions(reversed(FIVE), 64)


def test_preference_list_goes_clockwise_and_skips_duplicates() -> None:
    assert preference_list("abacb", 2, 3) == ("a", "c", "b")
    assert preference_list("abacb", 4, 3) == ("b", "a", "c")
    assert preference_list("aab", 0, 3) == ("a", "b")


def test_replicas_are_spread_evenly() -> None:
    """With 64 partitions and N=3 on five nodes, no node holds 10 % more than its share."""
    partition_counts = Counter(
        node for preference in make_ring(FIVE, 64, 3).preferences for node in preference
    )
    assert max(partition_counts.values()) <= 1.1 * 64 * 3 / 5


def test_failed_nodes_load_falls_on_all_others() -> None:
    """Dynamo §4.2: evenly dispersed across the remaining nodes."""
    ring = make_ring(FIVE, 64, 3)
    for failed in FIVE:
        successors = {preference[1] for preference in ring.preferences if preference[0] == failed}
        assert successors == set(FIVE) - {failed}


def test_keys_spread_over_partitions() -> None:
    ring = make_ring(FIVE, 64, 3)
    counts = Counter(ring.partition(f"key-{number}") for number in range(64_000))
    assert len(counts) == 64
    assert max(counts.values()) < 1.15 * 1000


def test_partitions_are_equal_ranges_in_ring_order() -> None:
    ring = make_ring(FIVE, 64, 3)
    by_position = sorted(
        (cached_position(f"key-{n}"), ring.partition(f"key-{n}")) for n in range(2000)
    )
    partitions = [partition for _, partition in by_position]
    assert partitions == sorted(partitions)
    assert ring.preference_list("kiwi") == ring.preferences[ring.partition("kiwi")]


def test_current_and_next_owners_are_not_fallbacks() -> None:
    owners = assign_partitions(FIVE, 64)
    ring = ring_from_owners(owners, 3, reassign_partitions(owners, None, "n1"))
    for key in map(str, range(300)):
        all_nodes = [*ring.owners(key), *ring.fallback_nodes(key)]
        assert sorted(all_nodes) == sorted(FIVE)


@pytest.mark.long
def test_ring_is_the_same_in_every_process() -> None:
    """It is independent of PYTHONHASHSEED. Positions are pinned, or old stores would be misread."""
    assert cached_position("kiwi") == 3_267_921_644_270_338_051
    program = (
        "from leaderless.dynamo.ring import make_ring;"
        "print(make_ring(['n1','n2','n3','n4','n5'], 64, 3).preferences)"
    )
    for seed in ("1", "2"):
        printed = subprocess.run(
            [sys.executable, "-c", program],
            cwd=ROOT,
            env={"PYTHONHASHSEED": seed},
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        assert printed.strip() == str(make_ring(FIVE, 64, 3).preferences)
