"""Which planted mistakes the scenarios find that are there to be drawn from."""

from itertools import product

import pytest

from replication.fuzz.seeds import judge, run_seed, simulate_seed, swarm
from replication.plan.load import load_scenario
from replication.protocol import Family
from tests.benchmarks.planted_bugs import family_of, swarm_of

pytestmark = pytest.mark.long  # it simulates many clusters

RAFT = "cluster.leader=tests.support.faulty.planted_raft"
DYNAMO = "cluster.leaderless=tests.support.faulty.planted_dynamo"


@pytest.mark.parametrize(
    ("schedule", "settings", "first_seed", "check"),
    [
        (
            "late-answers",
            [f"{RAFT}:counts_reads_anew", "leader.raft-counts-reads-anew.follower_reads=true"],
            1,
            "Linearizable reads see acknowledged writes",
        ),
        (
            "late-answers",
            [f"{DYNAMO}:counts_anew"],
            6,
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
            [f"{RAFT}:counts_reads_anew", "leader.raft-counts-reads-anew.follower_reads=true"],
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
def test_a_planted_mistake_is_found(
    schedule: str, settings: list[str], first_seed: int, check: str
) -> None:
    raw = load_scenario(schedule, settings).plan.scenario
    family = Family.LEADER if RAFT in settings[0] else Family.LEADERLESS
    seeds = range(first_seed, first_seed + 20)
    results = swarm(raw, schedule, product(seeds, [family]))
    failed = next(each for each in results if each.failure)
    assert failed.failure is not None
    assert failed.failure.check == check


@pytest.mark.parametrize(
    ("protocol", "mistake", "seed", "check"),
    [
        ("primary_backup", "planted_backups:repeats_one_part", 73000053, "convergence"),
        ("primary_backup", "planted_backups:refuses_too_early", 73000015, "linearizability"),
        (
            "multi_leader",
            "planted_leaders:shows_half_copies",
            73000001,
            "Equal writes make equal replicas",
        ),
        ("dynamo", "planted_dynamo:answers_once_it_is_chosen", 73000036, "freshness"),
    ],
)
def test_a_storm_finds_mistakes_in_copies_and_conditions(
    protocol: str, mistake: str, seed: int, check: str
) -> None:
    """``benchmarks/planted_mistakes.py`` counts how many seeds it takes to come to one of these."""
    planted = swarm_of("storm", protocol, mistake)
    honest = load_scenario("storm", [f"cluster.{family_of(protocol)}={protocol}"]).plan.scenario
    found, nothing = (
        run_seed(raw, "storm", seed, family_of(protocol)) for raw in (planted, honest)
    )
    assert found.failure is not None
    assert (found.failure.check, nothing.failure) == (check, None)


@pytest.mark.parametrize(
    ("seed", "settings"),
    [
        # New owners had not got yet what one node had acknowledged, though W = 2.
        (32, {}),
        # The replicas were read back before the node that left had delivered its hints.
        (13, {"anti_entropy": "2s", "read_repair": "off", "write_timeout": "2s"}),
    ],
)
def test_a_seed_that_failed_fails_no_more(seed: int, settings: dict[str, str]) -> None:
    drawn = [f"swarm.leaderless.dynamo.{name}=['{value}']" for name, value in settings.items()]
    raw = load_scenario("leave-with-hints", drawn).plan.scenario
    assert judge(simulate_seed(raw, "leave-with-hints", seed, Family.LEADERLESS)) is None
