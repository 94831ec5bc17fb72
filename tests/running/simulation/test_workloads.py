"""Counters, sets and lists on both sides: no update is lost where that is guaranteed."""

from dataclasses import replace
from itertools import islice, pairwise
from typing import Any

import pytest

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.experiments.fuzz.seeds import run_seed
from replication.history import History, Operation, OperationKind, Outcome, Phase
from replication.plan.model import Update
from replication.plan.workloads.keys import KeySpace
from replication.plan.workloads.operations import ClosedArrival, GeneratedWorkload
from replication.protocol import Family
from replication.running.client.requests import parse_counter, split_elements
from replication.running.simulation.execute import simulate
from replication.values.versions import Versions
from tests.support.plans import MILLISECOND_NS, make_plan

pytestmark = pytest.mark.long  # it simulates many clusters

MOSTLY_UPDATES = ((OperationKind.PUT, 0.8), (OperationKind.GET, 0.2))
EVERY_10_MS = ClosedArrival(10 * MILLISECOND_NS)


def run(family: Family, update: Update, kind: OperationKind, **settings: object) -> History:
    """Return the history of four clients that update the same key in a closed loop."""
    workload = GeneratedWorkload(MOSTLY_UPDATES, KeySpace(1), EVERY_10_MS, 4, 16, update=update)
    plan = make_plan(
        seconds=0.4,
        clients=4,
        workload=workload,
        settle_seconds=0.3,
        leaderless_settings=dict(settings),
    )
    plan = replace(plan, update_kinds=dict.fromkeys(Family, kind))
    history = simulate(plan, family).history
    assert not history.problems
    return history


def writes(history: History, outcome: Outcome = Outcome.OK) -> list[Operation]:
    found = [operation for operation in history.operations if operation.kind.is_write]
    return [operation for operation in found if operation.outcome is outcome]


def added(history: History) -> set[str]:
    return {(operation.write_id or "").replace(":", "-") for operation in writes(history)}


def final_reads(history: History) -> list[Operation]:
    return [operation for operation in history.operations if operation.phase is Phase.FINAL]


def final_elements(history: History) -> set[str]:
    values = [seen.value or "" for read in final_reads(history) for seen in read.seen]
    return {element for value in values for element in split_elements(value)}


@pytest.mark.parametrize("update", [Update.ADD, Update.APPEND])
def test_compare_and_set_on_the_leader_side_loses_nothing(update: Update) -> None:
    history = run(Family.LEADER, update, OperationKind.COMPARE_AND_SET)
    assert history.workload == {Update.ADD: "set", Update.APPEND: "append"}[update]
    assert len(added(history)) > 20
    assert added(history) == final_elements(history)
    conflicts = [
        operation for operation in writes(history, Outcome.FAIL) if operation.error == "Conflict"
    ]
    assert conflicts, "a client that read an older value gets a conflict"


def test_plain_puts_on_the_leader_side_lose_concurrent_additions() -> None:
    history = run(Family.LEADER, Update.ADD, OperationKind.PUT)
    assert added(history) > final_elements(history)


def test_siblings_keep_concurrent_additions_and_last_write_wins_does_not() -> None:
    kept = run(Family.LEADERLESS, Update.ADD, OperationKind.PUT)
    assert added(kept) == final_elements(kept)
    lost = run(Family.LEADERLESS, Update.ADD, OperationKind.PUT, versions=Versions.LWW)
    assert added(lost) > final_elements(lost)


def test_a_counter_stored_as_siblings_loses_concurrent_increments() -> None:
    counts = {}
    for family, kind in (
        (Family.LEADER, OperationKind.COMPARE_AND_SET),
        (Family.LEADERLESS, OperationKind.PUT),
    ):
        history = run(family, Update.COUNT, kind)
        shown = [
            max(parse_counter(seen.value or "") for seen in read.seen)
            for read in final_reads(history)
        ]
        counts[family] = (sum(shown), len(writes(history)))
    final, acknowledged = counts[Family.LEADER]
    assert final == acknowledged > 20
    final, acknowledged = counts[Family.LEADERLESS]
    assert 0 < final < acknowledged


@pytest.mark.parametrize("update", [Update.COUNT, Update.ADD])
def test_merged_updates_are_all_kept_and_need_no_read(update: Update) -> None:
    workload = GeneratedWorkload(MOSTLY_UPDATES, KeySpace(1), EVERY_10_MS, 4, 16, update=update)
    plan = make_plan(seconds=0.4, clients=4, workload=workload, settle_seconds=0.3)
    plan = replace(plan, updates_applied=(Family.LEADERLESS,))
    history = simulate(plan, Family.LEADERLESS).history
    acknowledged = added(history)
    assert len(acknowledged) > 20
    if update is Update.ADD:
        assert final_elements(history) == acknowledged
    else:
        (seen,) = final_reads(history)[0].seen
        assert seen.value == str(len(acknowledged))
    planned = list(islice(plan.operations("c1", Family.LEADERLESS), 100))
    alone = list(islice(plan.operations("c1"), 200))
    before = {b.sequence for b, a in pairwise(alone) if a.update is not None}
    assert before, "elsewhere each update follows a read"
    assert not before & {operation.sequence for operation in planned}


MERGED: dict[str, Any] = {
    "title": "Updates that are merged",
    "question": "Is each of them there, once?",
    "workload": {
        "kind": "counter",
        "update": {"leaderless": "type"},
        "mix": {"get": 0.3, "add": 0.7},
    },
    "swarm": {"duration": ["400ms", "800ms"], "rate": ["60/s", "150/s"]},
}


@pytest.mark.parametrize("kind", ["counter", "set"])
def test_merged_updates_meet_their_guarantees_under_every_fault(kind: str) -> None:
    raw = {**MERGED, "workload": {**MERGED["workload"], "kind": kind}}
    for seed in range(1, 14):
        result = run_seed(raw, "merged", seed, Family.LEADERLESS)
        assert result.failure is None, f"seed {seed}: {result.failure}"
        assert result.acknowledged > 0


def test_a_mix_with_compare_and_set_is_linearizable() -> None:
    mix = tuple(
        (kind, share) for kind, share in zip(OperationKind, (0.4, 0.2, 0.1, 0.3), strict=True)
    )
    workload = GeneratedWorkload(mix, KeySpace(2), ClosedArrival(10 * MILLISECOND_NS), 4, 8, True)
    plan = make_plan(seconds=0.4, clients=4, workload=workload, settle_seconds=0.3)
    history = simulate(plan, Family.LEADER).history
    tried = [
        operation
        for operation in history.operations
        if operation.kind is OperationKind.COMPARE_AND_SET
    ]
    assert {operation.outcome for operation in tried} == {Outcome.OK, Outcome.FAIL}
    assert analyse(history).findings["linearizability"].verdict is Verdict.VALID
