"""Raft through whole scenarios: retried writes, and leases under clock drift."""

import re
from typing import Any

import pytest

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.experiments.fuzz.seeds import find_failure
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import SimulationResult, simulate

RETRIED: dict[str, Any] = {
    "title": "Answers are lost",
    "question": "Does a write that is sent again take effect once?",
    "run": {"duration": "4s", "warmup": "0s", "settle": "1s", "operation_timeout": "3s"},
    "cluster": {"nodes": 3},
    "workload": {
        "clients": 24,
        "keys": {"count": 1},
        "mix": {"get": 0.7, "put": 0.3},
        "arrival": {"kind": "closed", "think": "10ms"},
        "retries": 5,
    },
    "fault": [
        {
            "kind": "loss",
            "target": [f"c{number}" for number in range(1, 21)],
            "at": "200ms",
            "for": "3600ms",
            "loss": 0.2,
        }
    ],
}
LEASED: dict[str, Any] = {
    "title": "Clocks run apart",
    "question": "Do reads by lease see every write?",
    "run": {"duration": "4s", "warmup": "0s", "settle": "1s"},
    "cluster": {"nodes": 3},
    "workload": {
        "clients": 6,
        "keys": {"count": 1},
        "mix": {"get": 0.6, "put": 0.4},
        "arrival": {"kind": "open", "rate": "300/s"},
        "consistency": {"leader": {"get": "lease"}},
    },
}


def simulated(tables: dict[str, Any], **settings: object) -> SimulationResult:
    raft = {**tables, "leader": {"raft": settings}}
    result = simulate(read_scenario(raft, "raft", "raft").plan, Family.LEADER)
    assert result.broken is None, result.broken
    assert not result.history.problems
    return result


@pytest.mark.long
def test_a_retried_write_takes_effect_once_with_sessions_and_twice_without() -> None:
    with_sessions, without = simulated(RETRIED), simulated(RETRIED, sessions=False)
    for result in (with_sessions, without):
        writes = [operation for operation in result.history.operations if operation.kind.is_write]
        assert sum(write.attempts > 1 for write in writes) > 10
    once, twice = analyse(with_sessions.history).findings, analyse(without.history).findings
    assert once["linearizability"].promised
    assert once["linearizability"].verdict is Verdict.VALID
    assert once["durability"].counts["duplicated"] == 0
    assert twice["linearizability"].verdict is Verdict.VIOLATED
    duplicated = twice["durability"].counts["duplicated"]
    assert duplicated > 0
    assert re.search(rf"\b{duplicated} writes? took effect twice", twice["durability"].summary)
    assert not twice["linearizability"].promised
    assert not twice["durability"].promised
    assert find_failure(without) is None
    assert "may take effect twice" in without.history.promises.sentence


@pytest.mark.long
def test_leases_are_suspended_only_if_clock_drift_exceeds_the_bound() -> None:
    drifts = {"n1": 100_000, "n2": 100_000, "n3": -100_000}
    faults = [
        {"kind": "clock", "target": node, "at": "500ms", "for": "3s", "drift_ppm": ppm}
        for node, ppm in drifts.items()
    ]
    isolated = {"kind": "partition", "shape": "isolate", "target": "leader"}
    faults.append({**isolated, "at": "2500ms", "for": "700ms"})
    degraded = []
    for bound in (0.01, 0.3):
        found = simulated({**LEASED, "fault": faults}, clock_drift_max=bound)
        counters = found.history.counters.values()
        assert sum(node_counters["lease_reads"] for node_counters in counters) > 100
        degraded.append(sum(node_counters["lease_reads_degraded"] for node_counters in counters))
        assert analyse(found.history).findings["linearizability"].verdict is Verdict.VALID
    assert degraded[0] > 10 > degraded[1]


@pytest.mark.long
def test_a_simulated_leader_transfers_leadership_before_a_restart() -> None:
    mix = {**LEASED["workload"], "mix": {"get": 0.2, "put": 0.8}}
    restart = [{"kind": "restart", "at": "1s", "target": "leader"}]
    found = simulated({**LEASED, "workload": mix, "fault": restart})
    assert found.history.faults[0].evidence[0].endswith("shut down cleanly")
    analysis = analyse(found.history)
    assert analysis.availability["writes"].longest_outage_ns < 100_000_000  # no election timeout
    assert analysis.findings["linearizability"].verdict is Verdict.VALID
