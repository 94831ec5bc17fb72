"""The invariants of primary-backup detect each planted bug."""

from itertools import product

import pytest

from replication.experiments.fuzz.seeds import run_seeds
from replication.protocol import Family


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "check", "first_seed"),
    [
        ("leads_unelected", "An epoch has one primary", 1),
        ("promotes_least_advanced", "No acknowledged write is lost", 5),
        ("never_steps_down", "Reads of a primary see acknowledged writes", 75),
        (
            "forgets_its_epoch",
            "CorruptStore: the stored log has a record of epoch 1, "
            "which is later than the node's stored epoch 0",
            1,
        ),
        ("alters_records", "Log matching", 1),
    ],
)
def test_a_planted_bug_violates_its_invariant(name: str, check: str, first_seed: int) -> None:
    raw = {
        "title": "Planted",
        "question": "Is it found?",
        "run": {"settle": "5s", "operation_timeout": "600ms"},
        "cluster": {"leader": f"tests.support.faulty.planted_primary_backup:{name}"},
        "workload": {"mix": {"get": 0.4, "put": 0.6}},
        "swarm": {
            "nodes": [3, 5],
            "clients": [2, 4],
            "keys": [1, 2],
            "duration": ["800ms", "2s"],
            "rate": ["50/s", "150/s"],
            "fault_kinds": [
                *("kill", "restart", "pause", "partition", "delay", "loss", "power-loss")
            ],
        },
    }
    seeds = range(first_seed, first_seed + 100)
    results = run_seeds(raw, name, product(seeds, [Family.LEADER]))
    failed = next(outcome for outcome in results if outcome.failure)
    assert failed.failure is not None
    assert failed.failure.in_flight
    assert failed.failure.check == check, failed.failure
