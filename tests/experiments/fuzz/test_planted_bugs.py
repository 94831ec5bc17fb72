"""Classic bugs, planted in otherwise correct cores: the fuzzer finds and shrinks each.

A bug must be found within 2,000 seeds. To keep the suite quick, the search starts shortly before
the first seed that is known to fail.
"""

import tomllib
from dataclasses import dataclass, field
from itertools import product
from typing import Any

import pytest

from replication.experiments.fuzz.seeds import find_failure, run_seeds
from replication.experiments.fuzz.shrinking import shrink_seed
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

SEEDS_MAX = 2_000
FAULTS_MAX = 5
OPERATIONS_MAX = 20


@dataclass(frozen=True)
class PlantedBug:
    backend: str
    checks: tuple[str, ...]  # one of them must fail
    first_seed: int  # the first seed that fails, or a few before it
    tables: dict[str, Any] = field(default_factory=dict)
    limits: dict[str, Any] = field(default_factory=dict)
    operations_max: int = OPERATIONS_MAX

    @property
    def family(self) -> Family:
        return Family.LEADERLESS if "planted_dynamo" in self.backend else Family.LEADER

    def scenario(self) -> dict[str, Any]:
        return {
            "title": f"Planted: {self.backend}",
            "question": "Is it found?",
            "run": {"settle": "10s"},
            "cluster": {self.family.value: self.backend},
            "workload": {"mix": {"get": 0.4, "put": 0.6}},
            **self.tables,
            "swarm": {
                "duration": ["500ms", "2s"],
                "rate": ["50/s", "150/s"],
                **self.limits,
            },
        }


SMALL = {"nodes": [3], "clients": [2, 3], "keys": [1, 1], "duration": ["400ms", "1s"]}


def transfers(
    name: str,
    first_seed: int,
    fault: str,
    check: str,
    settings: dict[str, Any] | None = None,
    **limits: Any,
) -> PlantedBug:
    """Return a bug in transactions over two ranges whose leaders change constantly."""
    settings = {"split_at": "k0002", "balance": "100ms", "snapshot_entries": 5, **(settings or {})}
    return PlantedBug(
        f"tests.support.faulty.planted_sharded:{name}",
        (check,),
        first_seed,
        tables={
            "workload": {"kind": "transfers", "mix": {"get": 0.3, "add": 0.7}},
            "leader": {f"sharded-{name.replace('_', '-')}": settings},
            "simulation": {"network": {"delay": {"low": "1ms", "high": "15ms"}}},
        },
        limits={
            "nodes": [3],
            "clients": [3, 5],
            "keys": [2, 2],
            "duration": ["500ms", "1500ms"],
            "rate": ["50/s", "150/s"],
            "faults": [8, 12],
            "fault_kinds": [fault],
            **limits,
        },
        operations_max=250,  # four for a transfer
    )


PLANTED = [
    PlantedBug("tests.support.faulty.planted_raft:votes_twice", ("One vote per term",), 90),
    PlantedBug(
        "tests.support.faulty.planted_raft:commits_older_terms",
        ("Leader Completeness", "State Machine Safety"),
        885,
        # Single entries over a slow network, and crashes in quick succession: a leader must
        # crash after it sends an old entry, and before its own. Otherwise an entry of the new term
        # commits in the same message.
        tables={
            "workload": {"mix": {"get": 0.1, "put": 0.9}},
            "leader": {
                "raft-commits-older-terms": {
                    "heartbeat": "10ms",
                    "election_timeout_min": "40ms",
                    "election_timeout_max": "90ms",
                    "append_entries_max": 1,
                    "inflight_appends_max": 1,
                }
            },
            "simulation": {
                "network": {"delay": {"low": "1ms", "high": "15ms"}},
                "processor": {"start": "3ms"},
            },
        },
        limits={
            "nodes": [3],
            "clients": [2, 3],
            "keys": [1, 2],
            "duration": ["400ms", "700ms"],
            "rate": ["100/s", "200/s"],
            "faults": [4, 7],
            "fault_kinds": ["kill"],
            "fault_length": ["40ms", "160ms"],
            "reorder": 0.0,
            "duplicate": 0.0,
        },
    ),
    PlantedBug(
        "tests.support.faulty.planted_raft:sends_before_persist",
        ("An entry is durable before it is acknowledged",),
        1,
        limits=SMALL,
    ),
    PlantedBug(
        "tests.support.faulty.planted_raft:cuts_what_matches", ("Truncate only on conflict",), 1
    ),
    PlantedBug(
        "tests.support.faulty.planted_raft:reads_unconfirmed",
        ("Linearizable reads see acknowledged writes",),
        1_265,
        limits={**SMALL, "rate": ["20/s", "60/s"]},
    ),
    PlantedBug(
        "tests.support.faulty.planted_sharded:checks_too_early",
        ("Each key has one range",),
        1,
        tables={"leader": {"sharded-checks-too-early": {"split_rate": 5, "count": "50ms"}}},
        limits={"nodes": [3], "keys": [4, 8]},
    ),
    PlantedBug(
        "tests.support.faulty.planted_sharded:forgets_votes",
        ("One vote per term", "Terms do not go back"),
        1,
        tables={"leader": {"sharded-forgets-votes": {"split_rate": 5, "count": "50ms"}}},
        limits={"nodes": [3], "keys": [4, 8]},
    ),
    transfers("forgets_locks", 1, "restart", "A snapshot equals the log that it stands for"),
    transfers("reads_past_locks", 11, "transfer", "money"),
    # A request must time out while its decision is being replicated. The coordinator gives up one
    # heartbeat before the deadline, so that needs a heartbeat shorter than a round trip.
    transfers(
        "loses_decisions",
        1,
        "transfer",
        "Atomic commit",
        settings={"heartbeat": "10ms"},
        operation_timeout=["100ms", "160ms"],
        clients=[2, 2],
        rate=["10/s", "30/s"],
    ),
    PlantedBug(
        "tests.support.faulty.planted_dynamo:repair_overwrites",
        ("Version vectors only grow",),
        10,
    ),
    PlantedBug("tests.support.faulty.planted_dynamo:loses_contexts", ("Contexts only grow",), 1),
    PlantedBug(
        "tests.support.faulty.planted_dynamo:forgets_its_incarnation",
        ("A dot identifies one write",),
        20,
        limits={"fault_kinds": ["kill", "pause", "partition", "wipe"]},
    ),
]
QUICK_TO_SHRINK = (
    "votes_twice",
    "commits_older_terms",
    "sends_before_persist",
    "cuts_what_matches",
    "reads_unconfirmed",
    "repair_overwrites",
    "loses_contexts",
)


@pytest.mark.long
@pytest.mark.core_cases(*QUICK_TO_SHRINK)
@pytest.mark.parametrize("planted", PLANTED, ids=lambda planted: planted.backend.split(":")[1])
def test_a_planted_bug_is_found_and_shrunk(planted: PlantedBug) -> None:
    raw, family = planted.scenario(), planted.family
    seeds = range(planted.first_seed, SEEDS_MAX + 1)
    results = run_seeds(raw, "planted", product(seeds, [family]))
    failed = next(result for result in results if result.failure)
    assert failed.failure is not None
    assert failed.failure.check in planted.checks

    enough = FAULTS_MAX, planted.operations_max
    shrunk = shrink_seed(raw, "planted", failed.seed, family, enough=enough)
    assert shrunk is not None
    assert shrunk.failure.check == failed.failure.check
    assert shrunk.faults <= FAULTS_MAX
    assert shrunk.operations <= planted.operations_max
    assert shrunk.failure.check in shrunk.timeline[-1]

    tables = tomllib.loads(shrunk.toml())
    for _ in range(3):
        again = find_failure(simulate(read_scenario(tables, "planted", "shrunk.toml").plan, family))
        assert again == shrunk.failure
