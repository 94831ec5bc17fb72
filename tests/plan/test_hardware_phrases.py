"""The setup of a run names each setting of the simulated hardware that its file changes."""

import pytest

from replication.plan.outline import outline_setup
from replication.plan.scenario import make_plan, read_scenario
from replication.plan.schema.simulation import SimulationTable
from tests.support.own_scenarios import simulate_text, summary_text

KEYS = [
    (table, key, default)
    for table, section in SimulationTable()
    if table != "checks"  # they change no figure
    for key, default in section
]
COUNTS = ("bandwidth", "drift_ppm")


def plan_with(table, **settings):
    tables = {"workload": {"arrival": {"kind": "closed"}}, "simulation": {table: settings}}
    return make_plan(read_scenario(tables, "mine", "mine.toml"), 1)


@pytest.mark.parametrize(("table", "key", "default"), KEYS)
def test_each_setting_is_named_with_its_value(table, key, default):
    value, shown = "17ms", "17 ms"
    if isinstance(default, bool):
        value, shown = True, ""
    elif isinstance(default, float):
        value, shown = 0.17, "17 %"
    elif key in COUNTS:
        value, shown = 17_000, "17,000"
    _, phrase = outline_setup(plan_with(table, **{key: value})).cluster
    assert shown in phrase


@pytest.mark.parametrize(
    ("delay", "shown"),
    [
        ({"low": "1ms", "high": "3ms"}, "1 ms to 3 ms"),
        ({"floor": "1ms", "mean": "3ms"}, "4 ms (mean)"),
        ({"median": "3ms", "sigma": 0.5}, "3 ms (median)"),
    ],
)
def test_a_distribution_is_named_by_its_range_or_its_centre(delay, shown):
    assert outline_setup(plan_with("network", delay=delay)).cluster[1].endswith(shown)


def test_a_measured_run_names_no_simulated_hardware():
    plan = plan_with("disk", commit="17ms")
    assert len(outline_setup(plan.for_real_processes()).cluster) == 1


@pytest.mark.long
def test_the_summary_names_the_link_delay(tmp_path):
    text = """
    run = { side = "leader", duration = "1s", warmup = "0s", settle = "0s" }
    workload.arrival = { kind = "open", rate = "10/s" }
    simulation.network.delay = "17ms"
    """
    assert "link delay of 17 ms" in summary_text(*simulate_text(tmp_path, text))
