"""Each fact has one figure, on which the tables, the sentences, the checks and the charts agree."""

import pytest

from replication import api
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.service import StepName
from replication.plan.scenario import read_scenario
from replication.report.labels.failover_steps import observed_steps
from replication.report.labels.leaders import describe_leaders
from replication.report.sections.checks import coverage_table, verdict_tables
from replication.report.sections.failover_report import steps_chart
from replication.wording.amounts import format_duration_ns
from tests.support.histories import FAIL, MS, Script, at


def simulate(faults, duration="2500ms", **tables):
    defaults = {
        "run": {"duration": duration, "warmup": "100ms"},
        "cluster": {"nodes": 3},
        "leader": {"raft": {"priority": "n3"}},
        "workload": {"arrival": {"kind": "open", "rate": "60/s"}, "keys": {"count": 20}},
        "fault": faults,
    }
    return api.simulate(read_scenario(defaults | tables, "one", "one.toml"), runs=None)


@pytest.fixture(scope="module")
def crash():
    return simulate([{"kind": "kill", "target": "n3", "at": "700ms", "for": "1s"}])


@pytest.mark.long
def test_a_side_without_an_interruption_needs_no_recovery(crash):
    raft, dynamo = crash.sides.values()
    assert metric_value(dynamo, "recovered") == dynamo.fault_impacts[0].recovery_ns == 0
    assert metric_value(raft, "recovered") == raft.fault_impacts[0].recovery_ns > 200 * MS


def test_the_recovery_lasts_until_the_last_failed_request():
    script = Script(register=False, load_ms=4_000)
    script.fault("kill", ["n1"], 1_000, 3_000)
    for due in range(0, 4_000, 10):
        script.write("c1", f"k{due}", due, due + 1, **({"outcome": FAIL} if due == 2_200 else {}))
    side = analyse(script.history)
    assert metric_value(side, "recovered") == side.fault_impacts[0].recovery_ns == 1_200 * MS


@pytest.mark.long
def test_the_chart_of_differing_keys_reaches_the_number_at_the_healing(crash):
    for side in crash.sides.values():
        report = side.convergence
        assert max(keys for _, keys in report.watched) == report.differing_at_heal > 5
        assert [*dict(report.watched)] == sorted(dict(report.watched))


@pytest.mark.long
@pytest.mark.parametrize("kind", ["kill", "pause"])
def test_the_time_in_which_no_node_ran_is_no_part_of_the_detection(kind):
    followers = {"kind": kind, "target": ["n1", "n2"], "at": "500ms", "for": "2s"}
    faults = [followers, {"kind": "kill", "target": "n3", "at": "600ms"}]
    run = simulate(faults, run={"duration": "4500ms", "warmup": "100ms", "side": "leader"})
    side = run.sides["leader"]
    failover = side.failovers[-1]
    steps = observed_steps(failover)
    detected_ns = steps[StepName.DETECTED].after_fault_ns
    assert metric_value(side, "detected") <= side.settings["election_timeout_max_ns"] * 2
    assert steps[StepName.ELECTED].after_fault_ns > 1_900 * MS
    [paragraph] = describe_leaders([run])
    assert f"{format_duration_ns(detected_ns)} went into detecting" in str(paragraph)
    phases = dict(steps_chart("", side, failover, "").data.rows)
    assert "No other node running" in phases
    assert phases.get("Failure detection") in (format_duration_ns(detected_ns), None)


@pytest.mark.long
def test_the_check_of_strong_reads_names_the_stale_reads_that_it_does_not_cover():
    run = simulate(
        [{"kind": "partition", "target": ["n1", "n2"], "at": "200ms", "for": "2s"}],
        run={"duration": "2500ms", "warmup": "100ms", "side": "leaderless"},
        cluster={"nodes": 5},
        leaderless={"dynamo": {"quorum": "sloppy", "versions": "lww"}},
    )
    side = run.sides["leaderless"]
    finding = side.findings["freshness"]
    assert (finding.verdict, side.staleness.stale > 1) == ("valid", True)
    for table in (next(verdict_tables(run)), coverage_table(run)):
        [row] = [row for row in table.rows if finding.title in row[0]]
        assert f"{side.staleness.stale} stale reads" in str(row)


def test_the_diagram_of_a_lost_write_shows_both_its_acknowledgement_and_its_loss():
    script = Script(register=False, load_ms=4_000)
    gone = script.write("c1", "k", 300, 310, node="n1")
    winner = script.write("c2", "k", 305, 312, node="n2")
    for ms in range(320, 4_000, 20):
        script.read("c3", "k", ms, ms + 1, gone if ms < 3_000 else winner)
    script.final("k", winner)
    picture = analyse(script.history).conflicts.space_time
    starts_ns = {operation.start_ns for operation in picture.operations}
    assert starts_ns >= {at(300), at(2_980), at(3_000)}
