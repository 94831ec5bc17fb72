"""Results that a comparison gets wrong if it counts only downtime, or assumes its costs."""

from pathlib import Path
from statistics import median

import pytest

from replication import api
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.experiments.batch.runs import PlannedRun
from replication.history.files import read_history
from tests.support.own_scenarios import summary_text
from tests.support.shortcuts import simulate_each

pytestmark = pytest.mark.long

SHORT = ["run.duration=3s", "fault[1].at=700ms", "fault[1].for=2s", "expect=[]"]


def simulate(source, side, *overrides):
    request = PlannedRun(api.load_scenario(source, overrides), 1, [side])
    [findings] = simulate_each([request], runs=None)
    return findings, findings.sides[side]


def test_a_slow_leader_affects_more_requests_than_a_crashed_one_without_an_outage():
    findings, slow = simulate(
        "single-fault:slow-leader", "leader", *SHORT, "answer='[{write-outage}].'"
    )
    _, crashed = simulate("single-fault:leader-crash", "leader", *SHORT)
    _, follower = simulate("single-fault:slow-follower", "leader", *SHORT)
    affected = [metric_value(side, "fault-failed-or-slow") for side in (follower, crashed, slow)]
    assert 0 == affected[0] < affected[1] < 0.5 < 0.9 < affected[2]
    assert metric_value(slow, "write-outage") == 0 < metric_value(crashed, "write-outage")
    assert format_metric(
        "write-p50", slow.phases[1].writes.outcomes.latency.p50_ms
    ) in summary_text(findings)


def test_failed_or_slow_requests_equal_a_recount_from_the_history(tmp_path):
    scenario = api.load_scenario("single-fault:leader-pause", SHORT)
    findings = api.simulate(scenario, 1, tmp_path, families=["leaderless"])
    side, history = findings.sides["leaderless"], read_history(Path(findings.folder, "leaderless"))
    [fault] = side.faults
    due = [op for op in history.operations if fault.injected_ns <= op.intended_ns < fault.healed_ns]
    affected = sum(op.outcome != "ok" or op.complete_ns - op.intended_ns > 50e6 for op in due)
    assert 0 < affected < len(due)
    assert metric_value(side, "fault-failed-or-slow") == affected / len(due)
    assert metric_value(side, "baseline-failed-or-slow") == 0


def test_with_w_equal_to_n_on_five_nodes_most_writes_fail_without_an_outage():
    settings = ["cluster.nodes=5", "w=3", "workload.mix={put=1}", "answer='[{write-outage}].'"]
    findings, side = simulate("single-fault:leader-crash", "leaderless", *SHORT, *settings)
    assert metric_value(side, "write-outage") == 0
    assert metric_value(side, "fault-failed-or-slow") > 0.4
    writes = side.phases[1].writes.outcomes
    assert f"{writes.failed} of {writes.count}" in summary_text(findings)
    assert "no quorum" in summary_text(findings)


def test_a_strict_quorum_with_w_1_stays_writable_on_the_minority_side():
    settings = ["cluster.nodes=5", "quorum=strict", "w=1", "r=1"]
    _, side = simulate("single-fault:leader-partition", "leaderless", *SHORT, *settings)
    assert metric_value(side, "windows.during_minority_side.writes.ok_share") > 0.7


def test_with_five_copies_on_both_sides_dynamo_sends_no_less_than_raft():
    settings = ["run.duration=2s", "workload.mix={put=1}", "n=5", "w=3", "r=3", "expect=[]"]
    settings += ['workload.keys={count=15,pick="own"}', "workload.clients=15"]
    raft, dynamo = (simulate("steady", side, *settings)[1] for side in ("leader", "leaderless"))
    assert dynamo.messages_per_operation == pytest.approx(raft.messages_per_operation, rel=0.15)
    assert dynamo.bytes_per_operation > raft.bytes_per_operation


def test_a_scenario_with_its_own_costs_gets_the_throughput_that_follows_from_them():
    settings = [
        "simulation.processor.request=20ms",
        "simulation.processor.message=1ms",
        "workload.mix={put=1}",
        "workload.clients=28",
    ]
    settings += ["n=7", "w=4", "r=4"]
    _, side = simulate("one-leader-is-full:7-nodes", "leaderless", *settings)
    # A request costs more than a turn's budget, so each has its own turn and its own messages.
    assert side.throughput_per_s == pytest.approx(267, rel=0.05)


@pytest.mark.extended
@pytest.mark.parametrize(("variant", "side"), [("raft", "leader"), ("dynamo", "leaderless")])
def test_a_crash_at_80_percent_load_affects_most_requests(variant, side):
    """Raft's share depends on the election timeout that it draws, so take the median."""
    rows = api.sweep(api.load_scenario(f"crash-under-load:{variant}"), seeds=range(1, 6), workers=1)
    assert {row["side"] for row in rows} == {side}
    assert max(row["baseline-failed-or-slow"] for row in rows) < 0.3
    assert median(row["fault-failed-or-slow"] for row in rows) > 0.5
