"""Scenarios with ``workload.update = "type"`` on consensus protocols, and their verdicts."""

import pytest

from leader.raft import state_machine as raft_machine
from leaderless.epaxos import state_machine as epaxos_machine
from replication.analysis.analyse import analyse
from replication.backends.registry import load_backend
from replication.checker.findings import Verdict
from replication.errors import ConfigError
from replication.plan.scenario import read_scenario
from replication.running.simulation.execute import simulate
from replication.values.ordered_updates import apply_update
from tests.support.shortcuts import run_checks

PROTOCOLS = ["raft", "sharded", "epaxos"]
CHECK_OF = {"counter": "counter", "set": "elements"}
# The node crashes between the commit of an update and its reply, so the client retries.
CRASH = {"kind": "kill", "at": "300ms", "for": "300ms", "target": "leader", "after": "committed"}


def run(system, kind, *faults, settings=None, **workload):
    family = load_backend(system).family
    scenario = {
        "title": "Updates",
        "question": "Does each count once?",
        "run": {"duration": "700ms", "warmup": "0s", "operation_timeout": "2s"},
        "cluster": {"nodes": 3, family.value: system},
        family.value: {system: settings} if settings else {},
        "workload": {
            "kind": kind,
            "update": {family.value: "type"},
            "clients": 3,
            "retries": 3,
            "mix": {"get": 0.4, "add": 0.6},
            "keys": {"count": 1},
            "arrival": {"kind": "open", "rate": "60/s"},
            **workload,
        },
        "fault": [*faults],
    }
    simulated = simulate(read_scenario(scenario, "updates", "updates.toml").plan, family)
    assert simulated.broken is None
    return simulated.history


def violations(history):
    """Return for each violated check whether it is a guarantee."""
    findings = run_checks(history).items()
    return {name: one.promised for name, one in findings if one.verdict is Verdict.VIOLATED}


@pytest.mark.long
@pytest.mark.parametrize("kind", CHECK_OF)
@pytest.mark.parametrize("system", PROTOCOLS)
def test_retried_updates_are_linearizable(system, kind):
    history = run(system, kind, CRASH, preload=True)
    assert any(operation.repeats for operation in history.operations)
    findings = analyse(history).findings
    for name in ("linearizability", CHECK_OF[kind], "convergence"):
        assert (findings[name].verdict, findings[name].promised) == (Verdict.VALID, True)


def test_without_sessions_a_retry_counts_twice_and_breaks_no_guarantee():
    history = run("raft", "counter", CRASH, settings={"sessions": False})
    assert violations(history) == {"linearizability": False, "counter": False}


def test_stale_local_reads_break_no_guarantee():
    history = run("raft", "counter", route="pinned", consistency={"leader": {"get": "local"}})
    assert violations(history) == {"linearizability": False, "counter": False}


@pytest.mark.long
@pytest.mark.parametrize(("kind", "times"), [("counter", 2), ("counter", 0), ("set", 0)])
@pytest.mark.parametrize("system", PROTOCOLS)
def test_one_update_that_all_replicas_double_or_lose_is_detected(monkeypatch, system, kind, times):
    affected = []

    def faulty(stored, update):
        if stored is not None and not affected:
            affected.append(update.write_id)
        for _ in range(times if update.write_id in affected else 1):
            stored = apply_update(stored, update)
        return stored

    for module in (raft_machine, epaxos_machine):
        monkeypatch.setattr(module, "apply_update", faulty)
    assert violations(run(system, kind)) == {"linearizability": True, CHECK_OF[kind]: True}


@pytest.mark.parametrize("system", ["primary_backup", "like:etcd", "like:rds"])
def test_other_systems_with_a_log_have_no_updates(system):
    with pytest.raises(ConfigError, match="native counters and sets"):
        run(system, "counter")
