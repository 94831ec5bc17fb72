"""An outage appears in the phase of the fault that caused it."""

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import Family
from replication.simulation.execute import simulate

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
@pytest.mark.parametrize("second_at", ["1100ms", "2s"])
def test_a_fault_keeps_its_outage_if_a_harmless_one_follows(second_at):
    kill = {"kind": "kill", "target": "all", "at": "1s", "for": "2s"}
    delay = {"kind": "delay", "target": "n1", "delay": "1ms", "at": second_at, "for": "500ms"}
    _, phases = write_outages([kill, delay], 1)
    assert phases[1,] > 2 * SECOND_NS > phases[1, 2] - SECOND_NS // 2
