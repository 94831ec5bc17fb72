"""The figures of lost data and of updates agree with the stores of the simulated nodes."""

import pytest

from replication.plan.scenario import read_scenario
from tests.support.oracle.compare import compare_run, disagreements, observe_scenario
from tests.support.oracle.cores import READERS
from tests.support.oracle.loss_scenarios import draw_loss_scenario
from tests.support.oracle.scenarios import to_toml

ONE = {"w": 1, "r": 1}
# The rows of the first table of the suite `conflicts`: a protocol, its settings and its update.
STRATEGIES = {
    "put": ("raft", {}, "put"),
    "cas": ("raft", {}, "compare-and-set"),
    "atomic": ("raft", {}, "type"),
    "lww": ("dynamo", {"versions": "lww"}, "put"),
    "lww-w1": ("dynamo", ONE | {"versions": "lww"}, "put"),
    "siblings": ("dynamo", {}, "put"),
    "siblings-w1": ("dynamo", ONE, "put"),
    "paxos": ("dynamo", {}, "compare-and-set"),
    "crdt": ("dynamo", ONE, "type"),
}
FAULTS = {
    "race": [],
    "partition": [{"kind": "partition", "target": "n1", "at": "500ms", "for": "1s"}],
    "wipe": [{"kind": "wipe", "target": "all", "at": "700ms", "for": "300ms"}],
}


def compare_strategy(strategy, kind, fault):
    protocol, settings, update = STRATEGIES[strategy]
    side = "leader" if protocol == "raft" else "leaderless"
    tables = {
        "title": "Concurrent updates",
        "question": "Are its figures true?",
        "run": {"side": side, "duration": "2200ms", "warmup": "200ms"},
        "cluster": {"nodes": 3, side: protocol},
        side: {protocol: settings},
        "workload": {
            "kind": kind,
            "update": {side: update},
            "conflict_retries": 3,
            "keys": {"count": 3},
            "arrival": {"kind": "open", "rate": "30/s", "think": "50ms"},
        },
        "fault": FAULTS[fault],
    }
    return compare_run(observe_scenario(to_toml(tables)))


@pytest.mark.long
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("kind", ["set", "counter"])
@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.core_cases(*(f"{name}-set-partition" for name in STRATEGIES), "crdt-counter-wipe")
def test_the_figures_of_each_conflict_strategy_are_true(strategy, kind, fault):
    assert disagreements(compare_strategy(strategy, kind, fault)) == []


@pytest.mark.long
def test_scenarios_that_lose_data_are_valid_and_cover_each_workload_on_each_protocol():
    drawn = set()
    for seed in range(1, 401):
        plan = read_scenario(draw_loss_scenario(seed), "drawn", "drawn.toml").plan
        protocol = plan.backends[plan.families[0]].name
        drawn.add((protocol, plan.workload.kind, plan.workload.read_before_write))
    assert len(drawn) == len(READERS) * len(["blind", "register", "counter", "set", "append"])
