"""Clients retry a read-modify-write after a conflict, and the metrics show what that costs."""

import asyncio
from collections import Counter
from pathlib import Path

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.checker.findings import Verdict
from replication.errors import ConfigError
from replication.history import Phase
from replication.history.files import read_history, write_history
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.harness.short_runs import execute

CAS = {"leader": "compare-and-set", "leaderless": "compare-and-set"}


def contended_plan(retries, cluster=None, **workload):
    scenario = {
        "title": "Contention",
        "question": "What do retries cost?",
        "run": {"duration": "1s", "warmup": "0s", "settle": "1s", "operation_timeout": "5s"},
        "cluster": {"nodes": 3, **(cluster or {})},
        "workload": {
            "kind": "set",
            "clients": 4,
            "keys": {"count": 1},
            "arrival": {"kind": "open", "rate": "80/s", "think": "20ms"},
            "conflict_retries": retries,
            **workload,
        },
    }
    return read_scenario(scenario, "contention", "contention.toml").plan


def planned_updates(plan):
    return sum(op.kind.is_write for client in plan.clients for op in plan.operations(client.name))


def assert_every_update_completed_once(plan, history):
    side = analyse(history)
    refused = sum(op.is_refused_conflict for op in history.operations)
    planned = planned_updates(plan)
    assert side.verdict is Verdict.VALID
    assert refused > 0
    assert metric_value(side, "refused-conflicts") == 0, "it counts the updates that were given up"
    assert side.updates.requested == side.updates.acknowledged == planned
    assert metric_value(side, "updates-completed") == 1
    assert metric_value(side, "update-attempts") == (planned + refused) / planned
    return side


@pytest.mark.long
@pytest.mark.parametrize("kind", ["set", "counter", "append"])
@pytest.mark.parametrize(
    ("family", "system"),
    [(Family.LEADER, "raft"), (Family.LEADER, "primary_backup"), (Family.LEADERLESS, "epaxos")],
)
def test_enough_retries_complete_every_planned_update_once(kind, family, system):
    plan = contended_plan(100, {family.value: system}, kind=kind, update=CAS)
    side = assert_every_update_completed_once(plan, simulate(plan, family).history)
    lost = "lost-increments-share" if kind == "counter" else "lost-elements-share"
    assert metric_value(side, lost) == 0


@pytest.mark.long
def test_retries_work_on_real_processes(tmp_path: Path):
    plan = contended_plan(100)
    history = asyncio.run(execute(plan, Family.LEADER, tmp_path)).history
    side = analyse(history)
    assert side.findings["elements"].violations == 0
    assert side.findings["linearizability"].violations == 0
    assert side.updates.requested == planned_updates(plan)
    assert side.updates.attempts > 1


def test_a_client_gives_up_at_the_limit(tmp_path: Path):
    plan = contended_plan(1)
    write_history(simulate(plan, Family.LEADER).history, tmp_path)
    history = read_history(tmp_path)
    side = analyse(history)
    assert side.updates.requested == planned_updates(plan)
    assert side.updates.completed_share < 1
    assert metric_value(side, "requested-writes") == side.updates.requested
    sent = sum(op.kind.is_write and op.phase is Phase.LOAD for op in history.operations)
    assert side.updates.requested < sent <= 2 * side.updates.requested


def test_without_retries_every_write_is_an_update():
    side = analyse(simulate(contended_plan(0), Family.LEADER).history)
    assert metric_value(side, "refused-conflicts") > 0
    assert metric_value(side, "requested-updates") == metric_value(side, "requested-writes")
    assert metric_value(side, "updates-completed") == metric_value(side, "writes-acknowledged")


def test_update_latency_runs_from_the_first_read_to_the_acknowledgement_without_the_think_time():
    plan = contended_plan(100)
    history = simulate(plan, Family.LEADER).history
    latencies_ns = []
    for client in plan.clients:
        planned = list(plan.operations(client.name))
        due = [planned[i - 1].due_ns for i, op in enumerate(planned) if op.kind.is_write]
        own = [op for op in history.operations if op.client == client.name and op.kind.is_write]
        ends = sorted(op.complete_ns for op in own if op.outcome == "ok")
        for at, end in zip(due, ends, strict=True):
            latencies_ns.append(end - history.load_start_ns - at - client.think_ns)
    latencies_ns.sort()
    updates = analyse(history).updates
    assert updates.p50_ms == latencies_ns[(len(latencies_ns) - 1) // 2] / 1e6
    assert updates.p99_ms == latencies_ns[-1] / 1e6


@pytest.mark.long
def test_a_closed_loop_finishes_its_updates_and_repeats_with_the_seed():
    plan = contended_plan(100, arrival={"kind": "closed", "think": "10ms"})
    first, second = (simulate(plan, Family.LEADER).history for _ in range(2))
    assert first.operations == second.operations
    assert analyse(first).updates.completed_share == 1


@pytest.mark.long
def test_a_register_retries_its_compare_and_set():
    plan = contended_plan(
        100,
        kind="register",
        read_before_write=True,
        mix={"compare-and-set": 1},
        arrival={"kind": "open", "rate": "200/s"},
    )
    assert_every_update_completed_once(plan, simulate(plan, Family.LEADER).history)


@pytest.mark.long
@pytest.mark.parametrize("method", ["put", "type"])
def test_strategies_without_refusals_send_one_write_per_update(method):
    plan = contended_plan(10, kind="counter", update={"leaderless": method})
    history = simulate(plan, Family.LEADERLESS).history
    side = analyse(history)
    writes = Counter(op.kind.is_write for op in history.operations if op.phase is Phase.LOAD)[True]
    assert (side.updates.requested, side.updates.attempts) == (writes, 1)
    lost = metric_value(side, "lost-increments")
    assert (lost > 0) == (method == "put")
    assert metric_value(side, "lost-increments-share") == lost / writes


@pytest.mark.parametrize("kind", ["register", "transfers", "on-call", "ycsb-a"])
def test_a_workload_that_cannot_retry_is_rejected(kind):
    with pytest.raises(ConfigError, match="conflict_retries"):
        contended_plan(1, kind=kind, keys={"count": 4}, arrival={"kind": "closed"})
