"""The announced duration follows from the planned runs, and from the pace of the finished ones."""

import pytest

from replication.experiments.batch.estimate import Pace, format_estimate, simulation_seconds
from replication.experiments.batch.runs import PlannedRun, load_scenario
from replication.protocol import Family


def planned(*overrides, scenario="steady", real=False):
    sides = (Family.LEADER,)
    loaded = load_scenario(scenario, ["expect=[]", *overrides], sides)
    return PlannedRun(loaded, 1, sides, None, real)


def seconds(*overrides, **options):
    return simulation_seconds([planned(*overrides, **options)], 1)


def test_simulations_add_up_and_share_the_cores():
    runs = [planned(), planned(), planned(real=True)]
    assert simulation_seconds(runs, 1) == pytest.approx(2 * seconds())
    assert simulation_seconds(runs, 2) == pytest.approx(seconds())


def test_each_request_costs_time_on_every_node():
    def added_s(*overrides):
        low, high = (seconds(f"workload.arrival.rate={r}/s", *overrides) for r in (100, 200))
        return high - low

    puts = "workload.mix={put=1}"
    three, five = (added_s(puts, f"cluster.nodes={nodes}") for nodes in (3, 5))
    assert five == pytest.approx(three * 5 / 3)
    assert added_s(puts, "workload.read_before_write=true") == pytest.approx(2 * added_s(puts))


def test_a_cpu_share_limits_the_requests_of_a_closed_loop():
    scenario = "write-throughput:3-nodes"
    low, high = (seconds(f"cluster.cpu_share={share}%", scenario=scenario) for share in (5, 10))
    assert 1.5 * low < high < 2 * low


def test_the_pace_of_the_finished_runs_outweighs_the_first_estimate():
    pace = Pace()
    assert pace.corrected(60) == 60
    pace.record(planned_s=5, actual_s=10)
    assert pace.corrected(60) == pytest.approx(90)
    pace.record(planned_s=90, actual_s=180)
    assert pace.corrected(60) == pytest.approx(117)


def test_rounding_changes_an_estimate_by_at_most_a_sixth():
    for tenths in range(30, 10_000, 7):
        number, unit = format_estimate(tenths / 10).split()
        shown_s = int(number) * {"s": 1, "min": 60}[unit]
        assert shown_s == pytest.approx(tenths / 10, rel=1 / 6)
