"""Suites on real databases: shared clusters, the time estimate, Ctrl-C, and texts about causes."""

import asyncio
import sys

import pytest

from replication import api
from replication.addons.engines import run_process
from replication.backends.registry import load_backend
from replication.experiments.batch.capacity import Resources
from replication.experiments.batch.rounds import group_by_database, plan_rounds, seconds_left
from replication.experiments.batch.runs import PlannedRun
from replication.experiments.suite.definition.schema import StatementTable
from replication.experiments.suite.report.statements import true_statement
from replication.experiments.suite.results import read_results
from replication.plan.guarantees import effective_guarantees
from replication.protocol import Family
from replication.running.cluster.driver_messages import Job
from replication.running.cluster.together import Assignment, DriverProcess, execute_together
from tests.support.harness.small_suite import invoke


def planned(side, system, *overrides):
    scenario = api.load_scenario("real-crash", [f"cluster.{side}={system}", *overrides], [side])
    return PlannedRun(scenario, 1, [side], real=True)


def test_runs_share_a_cluster_unless_its_servers_differ():
    killed = planned("leaderless", "cassandra")
    one = planned("leaderless", "cassandra", "w=1", "r=1", "fault[1].kind=pause")
    synced = planned("leaderless", "cassandra", "synced=batch")
    raft = planned("leader", "raft")
    rounds = group_by_database(plan_rounds([killed, synced, one, raft], {}, Resources()), {})
    assert [each.runs for each in rounds] == [[raft], [one], [killed], [synced]]
    assert rounds[1].databases == rounds[2].databases != rounds[3].databases
    start_s = load_backend("cassandra").engine.package.start_s
    separately_s = sum(seconds_left([each], [one, killed]) for each in rounds)
    assert seconds_left(rounds, [one, killed]) == pytest.approx(separately_s - start_s)


@pytest.mark.parametrize(
    ("overrides", "is_durable"),
    [
        ([], True),
        (["w=1"], False),
        (["w=1", "synced=batch"], True),
        (["w=1", "fault[1].kind=pause"], True),
        (['fault[1].target=["n1","n2"]'], False),
    ],
)
def test_cassandra_guarantees_a_write_only_if_a_copy_survives_the_kills(overrides, is_durable):
    plan = planned("leaderless", "cassandra", *overrides).scenario.plan
    guarantees = effective_guarantees(plan, Family.LEADERLESS, load_backend("cassandra"))
    assert guarantees.durable is is_durable


def test_a_text_appears_only_for_the_system_and_the_variants_that_it_describes(finished):
    results = read_results(finished[1])

    def is_printed(**conditions):
        return bool(true_statement(StatementTable(text="A cause.", **conditions), results))

    assert is_printed(requires="dynamo", of=["crash"])
    assert not is_printed(requires="cassandra")
    results.series["crash.w2"].simulated.clear()
    assert (is_printed(of=["crash.leader"]), is_printed(of=["crash"])) == (True, False)


@pytest.mark.parametrize("exit_code", [0, 1])
def test_a_signal_is_not_lost_if_the_subprocess_has_nothing_to_interrupt(
    exit_code, tmp_path, monkeypatch
):
    script = f"import os, sys; os.read(0, 1); sys.exit({exit_code})"
    monkeypatch.setattr(run_process, "driver_command", lambda: (sys.executable, "-c", script))
    job = Job(None, Family.LEADER, tmp_path, {}, frozenset(), [], False, None)

    async def interrupt():
        asyncio.current_task().cancel()
        return await execute_together([Assignment(DriverProcess(for_database=True), job, print)])

    assert asyncio.run(interrupt()) == ([None], True)


@pytest.mark.needs("namespaces", "etcd")
@pytest.mark.processes
def test_runs_on_one_cluster_have_their_own_keys_and_a_fault_ends_the_reuse(suite_file):
    suite_file.write_text("""
suite = 1
[[experiment]]
name = "slow"
scenario = "crash.toml"
set = ["workload.mix={get=0.5,put=0.5}", "fault[1].kind=delay", "fault[1].delay=60ms"]
variant = [
  { name = "first", side = "leader", set = ["fault=[]"] },
  { name = "second", side = "leader" },
  { name = "third", side = "leader", set = ["fault[1].delay=30ms"] },
]
""")
    runs = suite_file.parent / "runs"
    assert invoke("compare", suite_file, "--leader", "etcd", "--out", runs).exit_code in (0, 3)
    first, second, third = (run.side for run in read_results(runs / "latest").runs().values())
    assert [fault.effective for fault in second.faults] == [True]
    # A value left by the first run would be one that no client of the second has written.
    assert second.findings["linearizability"].verdict == "valid"
    assert [side.machine.earlier_runs for side in (first, second, third)] == [0, 1, 0]
    [cluster] = (runs / "latest/clusters").iterdir()
    assert {path.suffix for path in cluster.glob("*/*")} == {".log"}


@pytest.mark.needs("namespaces", "redis")
@pytest.mark.processes
def test_redis_fails_over_in_the_run_after_a_pause(suite_file):
    suite_file.write_text("""
suite = 1
[[experiment]]
name = "faults"
scenario = "single-fault:leader-crash"
adapt = ["failover"]
set = [
  "expect=[]", "run.duration=3s", "run.warmup=0s", "fault[1].at=1s", "fault[1].for=2s",
  "workload.arrival.rate=70/s",
]
variant = [
  { name = "paused", side = "leader", set = ["fault[1].kind=pause", "fault[1].target=all"] },
  { name = "isolated", side = "leader", set = ["fault[1].kind=partition"] },
]
""")
    runs = suite_file.parent / "runs"
    assert invoke("compare", suite_file, "--leader", "redis", "--out", runs).exit_code in (0, 3)
    _, isolated = (run.side for run in read_results(runs / "latest").runs().values())
    assert isolated.conflicts.lost_count > 0
