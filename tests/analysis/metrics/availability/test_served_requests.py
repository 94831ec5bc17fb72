"""One rule says whether a request was served, and in which phase."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.request_counts import counts_in_phase
from replication.checker.view import View
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.histories import FAIL, OK, Script

MS = 1_000_000
KINDS = ("kill", "disk", "delay")


def fate(script, write_id):
    """Return the instant in ms that decides a write's phase, and whether the write was served."""
    view = View(script.history)
    requests = application_requests(view)
    position = view.columns.operations.index(view.writes[write_id])
    at_ns = requests.phase_ns[position] - script.history.load_start_ns
    return at_ns / MS, requests.served[position]


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("others_ms", "due_ms", "end_ms", "outcome", "expected"),
    [
        (None, 499, 501, OK, (499, True)),
        (None, 499, 501, FAIL, (500, False)),
        (None, 499, 700, OK, (500, True)),
        (None, 499, 1_501, OK, (500, False)),
        (None, 1_400, 1_501, OK, (1_400, False)),
        (None, 1_499, 1_501, OK, (1_500, True)),
        (None, 1_499, 1_501, FAIL, (1_499, False)),
        (2, 1_499, 1_501, OK, (1_499, True)),
        (2, 1_499, 1_800, OK, (1_500, True)),
        (2, 1_400, 1_501, OK, (1_400, False)),
        (200, 1_290, 1_510, OK, (1_290, True)),
    ],
)
def test_the_kind_of_a_fault_does_not_matter(kind, others_ms, due_ms, end_ms, outcome, expected):
    script = Script(load_ms=2_000)
    script.fault(kind, ["n1"], 500, 1_500)
    if others_ms:
        script.write("c2", "other", 1_100, 1_100 + others_ms)
    assert fate(script, script.write("c1", "k", due_ms, end_ms, outcome=outcome)) == expected


def test_a_request_that_one_fault_holds_up_does_not_move_to_the_next():
    script = Script(load_ms=2_000)
    script.fault("pause", ["n1"], 200, 1_500)
    script.fault("pause", ["n2"], 800, 1_600)
    assert fate(script, script.write("c1", "k", 300, 1_300, outcome=FAIL)) == (300, False)
    assert fate(script, script.write("c2", "k", 799, 1_300, outcome=FAIL)) == (800, False)


@pytest.mark.parametrize("outcome", [OK, FAIL])
def test_without_a_following_phase_the_last_request_counts_like_the_others(outcome):
    script = Script(load_ms=1_000)
    script.fault("pause", ["n1"], 200, 1_000)
    script.write("c2", "other", 900, 902, outcome=outcome)
    assert fate(script, script.write("c1", "k", 990, 1_010)) == (990, outcome is OK)


def test_a_refused_compare_and_set_is_served_but_has_no_latency():
    script = Script(load_ms=1_000)
    script.fault("pause", ["n1"], 200, 800)
    script.write("c1", "k", 300, 307, outcome=FAIL, error="Conflict")
    side = analyse(script.history)
    names = "fault-failed", "fault-write-p50", "windows.during.writes.given_up"
    assert [metric_value(side, name) for name in names] == [0, None, 1]


def test_a_refusal_that_waited_until_the_fault_ended_was_not_served_in_it():
    script = Script(load_ms=1_000)
    script.fault("pause", ["n1"], 200, 800)
    script.write("c1", "k", 300, 807, outcome=FAIL, error="Conflict")
    side = analyse(script.history)
    counts = counts_in_phase(side, side.phases[1].writes)
    assert (counts.failed, counts.given_up, counts.unserved) == (0, 1, 1)
    assert metric_value(side, "fault-failed") == 1


def test_the_sides_of_a_partition_do_not_apply_to_another_fault():
    script = Script(load_ms=1_000)
    script.fault("partition", ["n1"], 100, 400, sides=[["n1", "c1"], ["n2", "n3", "c2"]])
    script.fault("kill", ["n1"], 400, 800)
    script.write("c1", "k", 200, 202, outcome=FAIL)
    script.write("c1", "k", 500, 502)
    side = analyse(script.history)
    assert metric_value(side, "windows.during_minority_side.writes.ok_share") == 0
    assert metric_value(side, "fault-writes-acknowledged") == 0.5


def simulated(family, *faults):
    # Message loss spares the links of clients, so one node alone could still acknowledge.
    w = 2 if faults[0]["kind"] == "loss" else 1
    tables = {
        "run": {"duration": "2400ms", "warmup": "100ms", "operation_timeout": "4s"},
        "cluster": {"nodes": 3},
        "leaderless": {"dynamo": {"w": w, "r": 1, "versions": "lww"}},
        "workload": {"arrival": {"kind": "open", "rate": "80/s"}, "keys": {"count": 8}},
        "fault": [{"at": "400ms"} | fault for fault in faults],
    }
    plan = read_scenario(tables, "service", "service.toml").plan
    return analyse(simulate(plan, family).history)


@pytest.mark.long
@pytest.mark.parametrize("family", Family)
@pytest.mark.parametrize(
    "faults",
    [
        [{"kind": "kill", "target": "all", "for": "700ms"}],
        [{"kind": "kill", "target": node, "for": "700ms"} for node in ("n1", "n2", "n3")],
        [{"kind": "pause", "target": "all"}],
        [{"kind": "disk", "effect": "stall", "target": "all", "for": "600ms"}],
        [{"kind": "loss", "loss": 1.0, "target": "all", "for": "600ms"}],
    ],
)
def test_a_dead_cluster_acknowledges_nothing(family, faults):
    side = simulated(family, *faults)
    assert metric_value(side, "fault-writes-acknowledged") == 0
    counts = [phase.writes.outcomes.count for phase in side.phases]
    assert sum(counts) == side.availability["writes"].due


@pytest.mark.long
@pytest.mark.parametrize(
    "fault",
    [
        {"kind": "delay", "delay": "60ms", "target": "all", "for": "1s"},
        {"kind": "disk", "effect": "slow", "delay": "50ms", "target": "all", "for": "1s"},
        {"kind": "clock", "offset": "100ms", "target": "n2", "for": "1s"},
    ],
)
def test_a_fault_that_at_most_slows_requests_fails_none_on_either_side(fault):
    sides = [simulated(family, fault) for family in Family]
    assert [metric_value(side, "fault-failed") for side in sides] == [0, 0]
    assert len({metric_value(side, "windows.during.requests") for side in sides}) == 1


def test_a_command_has_no_healing_that_could_release_a_request():
    script = Script(load_ms=1_000)
    script.fault("transfer", ["n2"], 200, 400)
    script.history.faults[0].momentary = True
    assert fate(script, script.write("c1", "k", 210, 420)) == (210, True)


@pytest.mark.long
@pytest.mark.parametrize(
    "fault",
    [
        {"kind": "disk", "effect": "stall"},
        {"kind": "stutter", "delay": "800ms"},
        {"kind": "loss", "loss": 1.0},
    ],
)
def test_replacing_an_unresponsive_leader_is_necessary(fault):
    side = simulated(Family.LEADER, fault | {"target": "leader", "for": "1500ms"})
    assert side.leadership.changes > 0
    assert side.leadership.needless == 0


def test_a_write_that_completes_while_the_nodes_are_being_resumed_was_blocked():
    script = Script(load_ms=1_000)
    script.fault("pause", ["n1", "n2", "n3"], 200, 700)
    script.history.faults[0].healing_ns = script.history.load_start_ns + 600 * MS
    assert fate(script, script.write("c1", "k", 300, 650)) == (300, False)


@pytest.mark.parametrize("slow_ms", [1, 50, 900])
def test_whether_a_request_was_served_does_not_depend_on_the_slow_threshold(slow_ms):
    script = Script(load_ms=1_000, slow_request_ns=slow_ms * MS)
    script.fault("kill", ["n1", "n2", "n3"], 200, 600)
    script.write("c1", "k", 100, 102)
    assert fate(script, script.write("c2", "k", 199, 601)) == (200, False)
    assert fate(script, script.write("c3", "k", 590, 601)) == (600, True)
