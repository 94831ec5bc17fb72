"""Raft where it is hardest: settings and networks on which leaders change all the time.

Every seed is another cluster, and the invariants of Raft figure 3 are checked at every step. Which
broken cores they catch is in ``tests/running/simulation/test_invariants.py`` and
``tests/experiments/fuzz``.
"""

import os
from itertools import product
from typing import Any

import pytest

from replication.backends.registry import load_backend
from replication.experiments.fuzz.seeds import run_seeds
from replication.protocol import Family

# CI tries other seeds every day, and more of them.
FIRST_SEED = int(os.environ.get("RAFT_SEED", "0"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("RAFT_SEEDS", "10")))

# Beyond what ``scenarios/storm.toml`` draws: clusters of one, two and four nodes, elections of few
# round trips, every fifth message lost, clocks 4 % apart under leases, and compare-and-set.
WORLDS: dict[str, Any] = {
    "title": "Raft",
    "question": "Is it safe, and does it go on once everything is healed?",
    "run": {"settle": "3s", "operation_timeout": "400ms"},
    "workload": {"mix": {"get": 0.45, "put": 0.35, "delete": 0.1, "compare-and-set": 0.1}},
    "swarm": {
        "nodes": [3, 3, 4, 5],
        "clients": [3, 3],
        "keys": [2, 2],
        "rate": ["100/s", "250/s"],
        "duration": ["1s", "2500ms"],
        "faults": [4, 16],
        "fault_kinds": [
            *("kill", "kill", "pause", "partition", "one-way", "delay", "slow-disk"),
            *("clock-drift", "transfer", "join", "leave", "replace"),
        ],
        "fault_length": ["20ms", "600ms"],
        "loss": 0.2,
        "duplicate": 0.1,
        "clock_drift_ppm": 40_000,
        "workload": {
            "retries": [0, 3],
            "consistency": [{}, {"leader": {"get": "lease"}}, {"leader": {"get": "local"}}],
        },
        "leader": {
            "raft": {
                "heartbeat": ["10ms"],
                "election_timeout_min": ["30ms", "80ms"],
                "election_timeout_max": ["90ms", "600ms"],
                "pre_vote": [True, True, False],
                "check_quorum": [True, True, False],
                "append_entries_max": [1, 2, 1024],
                "append_bytes_max": [64, 1024 * 1024],
                "inflight_appends_max": [1, 2, 16],
                "snapshot_entries": [5, 20, 60, 10_000],
                "snapshot_chunk_bytes": [32, 256, 65_536],
                "snapshot_trailing_entries": [0, 0, 3, 20],
                "follower_reads": [True, False],
                "priority": ["", "", "n1", "n2,n1"],
            }
        },
    },
}


# Where a dead node cannot be replaced, since the others are no majority.
FEW: dict[str, Any] = {
    **WORLDS,
    "leaderless": {"dynamo": {"n": 1, "r": 1, "w": 1}},  # not simulated, but checked
    "swarm": {
        **WORLDS["swarm"],
        "nodes": [1, 2],
        "faults": [2, 6],
        "fault_kinds": ["kill", "kill", "pause", "delay", "slow-disk", "clock-drift"],
    },
}
ANNOUNCING: dict[str, Any] = {
    **WORLDS,
    "swarm": {
        **WORLDS["swarm"],
        "leader": {"raft": {**WORLDS["swarm"]["leader"]["raft"], "announce_commits": [True]}},
    },
}


@pytest.mark.long
@pytest.mark.parametrize(
    "worlds", [WORLDS, FEW, ANNOUNCING], ids=["many nodes", "few nodes", "announced commits"]
)
def test_raft_is_safe_and_makes_progress_after_healing(worlds: dict[str, Any]) -> None:
    results = list(run_seeds(worlds, "raft", product(SEEDS, [Family.LEADER])))
    assert not any(result.failure for result in results)
    acknowledged = sum(result.acknowledged for result in results)
    assert acknowledged > 100 * len(SEEDS), "too few operations for a meaningful check"


@pytest.mark.parametrize("name", ["acknowledges_before_commit", "stale_reads"])
def test_broken_backends_load_by_path(name: str) -> None:
    backend = load_backend(f"tests.support.faulty.broken_raft:{name}")
    assert backend.title == "Raft, broken"
