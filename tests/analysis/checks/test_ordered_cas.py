"""Dynamo guarantees that compare-and-sets lose no update, also with last-write-wins."""

import pytest

from leaderless.dynamo import compare_and_set
from replication.analysis.analyse import analyse
from replication.plan.scenario import read_scenario
from replication.running.simulation.execute import simulate

UPDATES = {"read_before_write": True, "mix": {"put": 1.0}, "update": "compare-and-set"}


def fault(kind, target, **keys):
    return {"kind": kind, "target": target, "at": "400ms", "for": "500ms", **keys}


def conflicts(workload=UPDATES, faults=(), sync="always", **settings):
    arrival = {"kind": "open", "rate": "30/s", "think": "40ms"}
    tables = {
        "run": {"side": "leaderless", "duration": "1500ms", "warmup": "0s", "settle": "2s"},
        "cluster": {"nodes": 4, "sync": sync},
        "leaderless": {"dynamo": {"versions": "lww", **settings}},
        "workload": {"arrival": arrival, "keys": {"count": 2}, **workload},
        "fault": [*faults],
    }
    plan = read_scenario(tables, "cas", "cas.toml").plan
    # Real processes have no invariants, so only the checks can find a bug there.
    history = simulate(plan, plan.families[0], invariants=False).history
    finding = analyse(history).findings["conflicts"]
    return finding.verdict, finding.promised


def test_a_compare_and_set_that_ignores_its_condition_violates_a_guarantee(monkeypatch):
    monkeypatch.setattr(compare_and_set, "_conflict_if_condition_fails", lambda body, stored: None)
    assert conflicts() == ("violated", True)


@pytest.mark.long
@pytest.mark.parametrize(
    ("faults", "settings"),
    [
        ([fault("partition", "n1")], {"quorum": "sloppy", "w": 1, "r": 1}),
        ([fault("kill", "majority")], {"quorum": "sloppy"}),
        ([fault("clock", "n2", offset="-5s"), fault("clock", "n3", offset="5s")], {}),
    ],
)
def test_no_update_is_lost_in_the_faults_that_paxos_tolerates(faults, settings):
    assert conflicts(faults=faults, **settings) == ("valid", True)


@pytest.mark.long
@pytest.mark.parametrize(
    "setup",
    [
        {"workload": UPDATES | {"mix": {"put": 0.6, "delete": 0.4}}},
        {"workload": UPDATES | {"update": "put"}},
        {"faults": [fault("wipe", "all")]},
        {"faults": [fault("disk", "all", effect="lose-unsynced")], "sync": "off"},
    ],
)
def test_unconditional_writes_and_lost_disks_lose_updates_without_violating_it(setup):
    assert conflicts(**setup) == ("violated", False)
