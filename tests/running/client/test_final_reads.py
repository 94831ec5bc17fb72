"""Final reads: readers share the keys, and only unanswered keys are retried."""

import pytest

from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.client import final_reads
from replication.v1 import storage_pb2
from tests.support.plans import make_plan

OFFERED = frozenset((storage_pb2.CONSISTENCY_ALL, storage_pb2.CONSISTENCY_QUORUM))
NODES = ("n1", "n2", "n3")


def read(key: str, outcome: Outcome, phase: Phase = Phase.FINAL) -> Operation:
    return Operation(
        index=1,
        client="final-1",
        kind=OperationKind.GET,
        key=key,
        phase=phase,
        intended_ns=0,
        invoke_ns=0,
        complete_ns=1,
        outcome=outcome,
    )


@pytest.mark.parametrize(
    ("declared", "used", "total"),
    [(20, 3, 20), (1_000, 0, 1_000), (1_001, 5, 1_000), (10**8, 195, 1_000), (10**8, 3_000, 3_100)],
)
def test_used_keys_are_read_with_a_sample_of_the_others(declared, used, total) -> None:
    plan = make_plan(keys=declared)
    operations = [read(key, Outcome.UNKNOWN, Phase.LOAD) for key in plan.keys()[:used]]
    keys = final_reads.keys_to_read(plan, operations)
    assert len(keys) == len(set(keys)) == total
    assert set(plan.keys()[:used]) <= set(keys)
    assert keys == final_reads.keys_to_read(plan, reversed(operations))


def test_readers_share_all_keys_and_begin_at_different_nodes() -> None:
    plan = make_plan(keys=20)
    work = final_reads.assign_final_reads_to_clients(
        plan, Family.LEADERLESS, NODES, OFFERED, plan.keys(), 0
    )
    assert [session.client.home for session, _ in work[:4]] == ["n1", "n2", "n3", "n1"]
    asked = [planned.key for _, reads in work for planned in reads]
    assert sorted(asked) == sorted(plan.keys())
    assert {planned.consistency for _, reads in work for planned in reads} == {"all"}


@pytest.mark.parametrize(
    ("cluster", "readers"),
    [({}, 8), ({"zones": 3}, 8), ({"regions": ["us-east", "us-west", "eu-west"]}, 64)],
)
def test_distant_regions_get_more_readers(cluster, readers) -> None:
    workload = {"keys": {"count": 250}, "arrival": {"kind": "closed"}}
    tables = {"cluster": {"nodes": 3, **cluster}, "workload": workload}
    plan = read_scenario(tables, "test", "test.toml").plan
    work = final_reads.assign_final_reads_to_clients(
        plan, Family.LEADERLESS, NODES, OFFERED, plan.keys(), 0
    )
    assert len(work) == readers


def test_failed_read_is_retried_with_a_new_sequence_number() -> None:
    plan = make_plan(keys=20)
    keys = plan.keys()
    answered = [read(key, Outcome.OK) for key in keys[2:]]
    others = [read(keys[0], Outcome.FAIL), read(keys[1], Outcome.OK, Phase.LOAD)]
    left = final_reads.unread_keys(keys, answered + others)
    assert left == list(keys[:2]), "a read of the load says nothing of the end"
    first = final_reads.assign_final_reads_to_clients(
        plan, Family.LEADERLESS, NODES, OFFERED, keys, 0
    )
    again = final_reads.assign_final_reads_to_clients(
        plan, Family.LEADERLESS, NODES, OFFERED, left, len(keys)
    )
    assert [planned.key for _, reads in again for planned in reads] == left

    def ids(work: final_reads.ReadAssignments) -> set[tuple[str, int]]:
        return {(planned.client, planned.sequence) for _, reads in work for planned in reads}

    assert not ids(first) & ids(again)


@pytest.mark.parametrize(
    ("offered", "strictest"),
    [
        (("LOCAL", "LINEARIZABLE"), "linearizable"),
        (("ONE", "ALL"), "all"),
        (("LINEARIZABLE", "ALL"), "all"),
        (("LOCAL",), None),
    ],
)
def test_every_key_is_read_at_the_strictest_level(
    offered: tuple[str, ...], strictest: str | None
) -> None:
    levels = {storage_pb2.Consistency.Value(f"CONSISTENCY_{name}") for name in offered}
    reads = final_reads.plan_reads("final", ["a", "b"], levels)
    assert [planned.key for planned in reads] == ["a", "b"]
    assert {planned.consistency for planned in reads} == {strictest}
