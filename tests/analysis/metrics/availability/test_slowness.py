"""A gap that a fault's steady latency explains is no outage, but a stall is one."""

import pytest

from replication.analysis.metrics.availability.outages import load_outages
from replication.checker.view import View
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.histories import MS, UNKNOWN, Script


def write_outages(script):
    return load_outages(View(script.history))["writes"]


def scripted(end_ms, kind="delay", every_ms=10):
    """Return a fault from 1 to 3 s, in which a write that is due at ``t`` ends at ``end_ms(t)``."""
    script = Script(register=False, load_ms=4_000)
    script.fault(kind, ["n1"], 1_000, 3_000)
    for due in range(5, 4_000, every_ms):
        script.write("c1", f"k{due}", due, end_ms(due) if 1_000 < due < 3_000 else due + 2)
    return script


@pytest.mark.parametrize("every_ms", [10, 100, 700])
@pytest.mark.parametrize("kind", ["delay", "kill"])
def test_the_first_slow_write_is_no_outage(kind, every_ms):
    found = write_outages(scripted(lambda due: due + 400, kind, every_ms))
    assert (found.longest_ns, found.longest_possible_ns) == (0, 0)


def test_a_slow_start_with_a_failure_is_an_outage():
    script = scripted(lambda due: due + 400)
    script.write("c2", "k", 1_100, 1_200, outcome=UNKNOWN)
    assert write_outages(script).longest_ns == 405 * MS


def test_a_slow_start_with_an_election_is_an_outage():
    script = Script(load_ms=4_000)
    script.role(0, "n1", "leader", 1)
    script.fault("delay", ["n1"], 1_000, 3_000)
    script.role(1_300, "n2", "leader", 2)
    for due in range(5, 4_000, 20):
        script.write("c1", f"k{due}", due, due + (400 if 1_000 < due < 3_000 else 2))
    assert write_outages(script).longest_ns == 405 * MS


@pytest.mark.parametrize("kind", ["delay", "disk", "pause"])
@pytest.mark.parametrize("until_ms", [1_600, 2_998, 3_000])
def test_a_stall_is_an_outage_whether_or_not_the_fault_outlasts_it(kind, until_ms):
    script = scripted(lambda due: max(due, until_ms) + 2, kind)
    assert write_outages(script).longest_ns == (until_ms + 2 - 1_000) * MS


def test_the_latency_of_another_fault_does_not_explain_a_pause():
    script = scripted(lambda due: 2_301 if 1_700 < due < 2_000 else due + 300)
    script.fault("pause", ["n1"], 2_000, 2_300)
    found = write_outages(script)
    assert [(gap.duration_ns, gap.failures) for gap in found.unproven] == [(306 * MS, 0)]


LOADS = {
    "rare": {"arrival": {"kind": "open", "rate": "20/s", "spacing": "poisson"}},
    "frequent": {"arrival": {"kind": "open", "rate": "150/s", "spacing": "poisson"}},
    "closed": {"arrival": {"kind": "closed", "think": "20ms"}, "clients": 4},
}


def simulated_outages(fault, load, read_before_write=False):
    tables = {
        "run": {"duration": "2400ms", "warmup": "100ms"},
        "cluster": {"nodes": 3, "zones": 3},
        "workload": {
            **LOADS[load],
            "mix": {"get": 0.2, "put": 0.8},
            "keys": {"count": 100},
            "read_before_write": read_before_write,
        },
        "fault": [{"target": "leader", "at": "500ms", "for": "1500ms", **fault}],
    }
    plan = read_scenario(tables, "slow", "slow.toml").plan
    history = simulate(plan, Family.LEADER, invariants=False, load_only=True).history
    return load_outages(View(history))


@pytest.mark.long
@pytest.mark.parametrize("read_before_write", [False, True])
@pytest.mark.parametrize("load", LOADS)
def test_a_slow_leader_causes_no_outage_under_any_load(load, read_before_write):
    found = simulated_outages({"kind": "delay", "delay": "120ms"}, load, read_before_write)
    assert (found["writes"].longest_ns, found["reads"].proven) == (0, [])


@pytest.mark.long
@pytest.mark.parametrize("load", ["frequent", "closed"])
@pytest.mark.parametrize(
    "fault",
    [{"kind": "stutter", "delay": "200ms"}, {"kind": "disk", "effect": "stall", "for": "200ms"}],
    ids=["stutter", "stall"],
)
def test_a_leader_that_stops_without_an_election_causes_an_outage(fault, load):
    assert simulated_outages(fault, load)["writes"].longest_ns > 170 * MS
