"""The shipped fuzzing scenarios find planted bugs."""

from itertools import product

import pytest

from replication.experiments.fuzz.seeds import run_seed, run_seeds
from replication.plan.load import load_scenario
from replication.protocol import Family
from tests.benchmarks.planted_bugs import TIMED_STORM, family_of, scenario_with_bug

pytestmark = pytest.mark.long  # it simulates many clusters

RAFT = "cluster.leader=tests.support.faulty.planted_raft"
DYNAMO = "cluster.leaderless=tests.support.faulty.planted_dynamo"


@pytest.mark.parametrize(
    ("schedule", "settings", "first_seed", "check"),
    [
        (
            "late-answers",
            [f"{RAFT}:reuses_read_numbers", "leader.raft-reuses-read-numbers.follower_reads=true"],
            100,
            "Linearizable reads see acknowledged writes",
        ),
        (
            "late-answers",
            [f"{DYNAMO}:reuses_request_numbers"],
            48,
            "An acknowledged write is durable",
        ),
        (
            "leave-with-hints",
            [f"{DYNAMO}:drops_what_it_owns_no_more"],
            19,
            "durability",
        ),
        (
            "crash-loop",
            [f"{RAFT}:reuses_read_numbers", "leader.raft-reuses-read-numbers.follower_reads=true"],
            1,
            "Linearizable reads see acknowledged writes",
        ),
        ("crash-loop", [f"{RAFT}:votes_twice"], 1, "One vote per term"),
        (
            "crash-loop",
            [f"{RAFT}:reads_unconfirmed"],
            1,
            "Linearizable reads see acknowledged writes",
        ),
    ],
)
def test_a_planted_bug_is_found(
    schedule: str, settings: list[str], first_seed: int, check: str
) -> None:
    raw = load_scenario(schedule, settings).plan.scenario
    family = Family.LEADER if RAFT in settings[0] else Family.LEADERLESS
    seeds = range(first_seed, first_seed + 20)
    results = run_seeds(raw, schedule, product(seeds, [family]))
    failed = next(result for result in results if result.failure)
    assert failed.failure is not None
    assert failed.failure.check == check


@pytest.mark.parametrize(
    ("protocol", "bug", "seed", "check"),
    [
        ("primary_backup", "planted_primary_backup:repeats_one_part", 43, "convergence"),
        ("primary_backup", "planted_primary_backup:refuses_too_early", 73000015, "linearizability"),
        (
            "multi_leader",
            "planted_multi_leader:shows_half_copies",
            73000001,
            "Strong convergence",
        ),
        ("dynamo", "planted_dynamo:answers_once_it_is_chosen", 33, "freshness"),
    ],
)
def test_storm_finds_bugs_in_state_transfer_and_compare_and_set(
    protocol: str, bug: str, seed: int, check: str
) -> None:
    """``benchmarks/planted_bugs.py`` counts how many seeds it takes to find these."""
    planted = scenario_with_bug(TIMED_STORM, protocol, bug)
    original = load_scenario(
        TIMED_STORM, [f"cluster.{family_of(protocol)}={protocol}"]
    ).plan.scenario
    buggy, correct = (
        run_seed(raw, "storm", seed, family_of(protocol)) for raw in (planted, original)
    )
    assert buggy.failure is not None
    assert (buggy.failure.check, correct.failure) == (check, None)
