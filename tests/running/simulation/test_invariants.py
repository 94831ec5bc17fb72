"""Every invariant of a family is violated by some planted bug, and holds in the correct core."""

from contextlib import nullcontext
from itertools import product
from typing import Any

import pytest

from leader.raft import RaftSettings
from leader.raft.invariants import RaftInvariants
from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.invariants import DynamoInvariants
from replication.experiments.fuzz.seeds import run_seeds
from replication.protocol import Family
from replication.running.simulation.invariants import find_invariants
from replication.v1 import storage_pb2


def scenario(backend: str) -> dict[str, Any]:
    family = Family.LEADER if "raft" in backend else Family.LEADERLESS
    return {
        "title": "t",
        "question": "q",
        "cluster": {family.value: backend},
        "workload": {"mix": {"get": 0.4, "put": 0.6}},
        "swarm": {"nodes": [3], "duration": ["300ms", "1s"], "fault_length": ["20ms", "400ms"]},
    }


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "checks"),
    [
        (
            "raft:leads_unelected",
            # Either the watcher detects it first, or a core that learns of two leaders.
            ("Election Safety", "a term has one leader at most"),
        ),
        ("raft:alters_entries", ("Log Matching",)),
        ("raft:acknowledges_before_commit", ("A write is committed before it is acknowledged",)),
        ("raft:commits_alone", ("A majority stores what is committed",)),
        ("raft:stale_reads", ("Linearizable reads see acknowledged writes",)),
        ("raft:forgets_its_term", ("Terms do not go back", "Votes are durable")),
        (
            "dynamo:keeps_one_of_two",
            ("Only superseded versions are dropped",),
        ),
        ("dynamo:sends_before_it_persists", ("An acknowledged write is durable",)),
    ],
)
def test_a_planted_bug_violates_its_invariant(name: str, checks: tuple[str, ...]) -> None:
    backend = f"tests.support.faulty.planted_{name}"
    family = Family.LEADER if "raft" in name else Family.LEADERLESS
    results = run_seeds(scenario(backend), name, product(range(1, 300), [family]))
    failed = next(result for result in results if result.failure)
    assert failed.failure is not None
    assert failed.failure.in_flight
    assert failed.failure.check in checks, failed.failure


def test_invariants_are_found_in_a_package_or_a_module() -> None:
    nodes = ("n1", "n2", "n3")

    for path, settings, expected in (
        ("leader.raft:backend", RaftSettings(), RaftInvariants),
        ("tests.support.faulty.planted_raft:votes_twice", RaftSettings(), RaftInvariants),
        ("leaderless.dynamo:backend", DynamoSettings(), DynamoInvariants),
    ):
        make = find_invariants(path)
        assert make is not None
        assert isinstance(make(settings, nodes), expected)
    assert find_invariants("tests.support.harness.scripted_core:scripted_backend") is None


@pytest.mark.parametrize(
    ("level", "ppm", "checked"),
    [
        (storage_pb2.CONSISTENCY_LEASE, 0, True),
        (storage_pb2.CONSISTENCY_LEASE, 50_000, True),
        (storage_pb2.CONSISTENCY_LEASE, 150_000, False),
        (storage_pb2.CONSISTENCY_LEASE, -100_000, False),
        (storage_pb2.CONSISTENCY_UNSPECIFIED, 150_000, True),
        (storage_pb2.CONSISTENCY_LOCAL, 0, False),
    ],
)
def test_lease_reads_are_checked_only_within_the_clock_drift_bound(
    level: storage_pb2.Consistency, ppm: int, checked: bool
) -> None:
    watcher = RaftInvariants(RaftSettings(clock_drift_max=0.1), ("n1", "n2"))
    written = storage_pb2.PutResponse(served=storage_pb2.Served(log_index=7))
    read = storage_pb2.GetRequest(key="k", consistency=level)
    old = storage_pb2.GetResponse(served=storage_pb2.Served(log_index=6))
    watcher.clock_runs("n1", 0)
    watcher.clock_runs("n2", ppm)
    watcher.clock_runs("n2", 0)  # a lease from before may still be running
    watcher._seen["n1"].commit_index = 7
    watcher.replied("n1", storage_pb2.PutRequest(key="k"), written)
    watcher.submitted("n1", read)

    with pytest.raises(AssertionError, match=r"§6\.4") if checked else nullcontext():
        watcher.replied("n1", read, old)
