"""Each phase has the part of an outage that lies in it, and the run has its whole length."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.own_scenarios import simulate_text, summary_text

SECOND_NS = 1_000_000_000


def write_outages(faults, seed):
    """Return the write outage of the run, and that of each phase by its faults."""
    tables = {
        "run": {"duration": "4500ms", "warmup": "300ms", "settle": "1s"},
        "cluster": {"nodes": 3},
        "workload": {"arrival": {"kind": "open", "rate": "25/s"}},
        "fault": faults,
    }
    plan = make_plan(read_scenario(tables, "mine", "mine.toml"), seed)
    side = analyse(simulate(plan, Family.LEADER).history)
    phases = [phase for phase in side.phases if phase.has_fault]
    by_faults = {tuple(phase.faults): phase.writes.outage.longest_ns for phase in phases}
    return metric_value(side, "write-outage"), by_faults


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, 7))
def test_a_fault_that_the_cluster_tolerates_does_not_get_the_outage_of_the_next(seed):
    isolation = {"kind": "partition", "target": "follower", "at": "1s"}
    pause = {"kind": "pause", "target": "leader", "at": "2500ms"}
    whole, phases = write_outages([isolation, pause], seed)
    assert whole
    assert not phases[1,]
    assert phases[1, 2] > 1.5 * SECOND_NS


@pytest.mark.long
def test_a_fault_keeps_its_part_of_the_outage_if_a_harmless_one_follows():
    kill = {"kind": "kill", "target": "all", "at": "1s", "for": "2s"}
    delay = {"kind": "delay", "target": "n1", "delay": "1ms", "at": "1100ms", "for": "500ms"}
    whole, phases = write_outages([kill, delay], 1)
    assert whole > 2 * SECOND_NS
    assert phases == pytest.approx({(1,): 1.4 * SECOND_NS, (1, 2): 0.5 * SECOND_NS}, rel=0.1)


@pytest.mark.long
def test_an_outage_that_outlasts_its_fault_is_divided_and_also_shown_whole(tmp_path):
    text = """
    run = { side = "leader", duration = "3s", warmup = "0s", settle = "1s" }
    workload = { arrival = { kind = "open", rate = "60/s" }, mix = { put = 1.0 } }
    fault = [{ kind = "kill", target = "all", at = "1s", for = "100ms" }]
    """
    [run] = simulate_text(tmp_path, text, [1])
    [side] = run.sides.values()
    before, during, after = (phase.writes.outage.longest_ns for phase in side.phases)
    [(start_ns, end_ns)] = side.phases[1].intervals_ns
    whole = metric_value(side, "write-outage")
    assert before == 0 < during <= end_ns - start_ns < whole == during + after
    assert "Longest write outage" in summary_text(run)


@pytest.mark.long
@pytest.mark.parametrize(
    "lag",
    [
        'kind = "delay", target = "follower", delay = "150ms"',
        'kind = "partition", target = "follower", for = "250ms"',
        'kind = "loss", target = "leader", loss = 1.0, for = "200ms"',
    ],
)
def test_writes_that_a_later_crash_loses_begin_no_outage(tmp_path, lag):
    text = f"""
    run = {{ side = "leader", duration = "3s", warmup = "0s", settle = "1s" }}
    cluster = {{ nodes = 2, leader = "primary_backup" }}
    leader.primary_backup = {{ mode = "async", arbiter = true }}
    workload.arrival = {{ kind = "open", rate = "100/s" }}
    workload.mix = {{ put = 1.0 }}
    workload.keys.pick = "unique"
    fault = [{{ {lag}, at = "800ms" }}, {{ kind = "kill", target = "leader", at = "1s" }}]
    """
    [run] = simulate_text(tmp_path, text, [1])
    [side] = run.sides.values()
    assert metric_value(side, "lost-writes") > 1
    assert [phase.writes.outage.longest_ns for phase in side.phases[:2]] == [0, 0]
    assert metric_value(side, "write-outage") > 0
