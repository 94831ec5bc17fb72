"""The failover and conflict reports stay true with other systems, quorums and sizes."""

from itertools import groupby

import pytest

from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.planner.suite_plan import plan_cases
from replication.experiments.suite.report.charts import grid_rows, plan_grid
from replication.experiments.suite.user_setup.request import Request
from tests.support.harness.sentences import chosen_results
from tests.support.harness.suites import part_of_suite, plan_suite, run_suite, shipped_suite

pytestmark = pytest.mark.long


def strategies(results):
    """Return the grid in which the conflict report has its strategies side by side."""
    return results.suite.section[0].chart[0]


def test_a_users_quorum_applies_to_every_cell_of_the_failover_tables():
    results = chosen_results("failover", overrides=["w=3"], leader="multi_leader")
    suite = results.suite
    for chart in suite.section[-1].chart:
        cases = [results.cases[case_id] for case_id in suite.case_ids(chart.selectors)]
        cases = [case for case in cases if case.setup]
        assert {case.setup["w"] for case in cases if case.family == "leaderless"} == {"3"}


def test_a_row_in_which_no_write_succeeded_is_shown():
    results = chosen_results("failover", overrides=["w=3"], leader="multi_leader")
    [section] = [each for each in results.suite.section if each.of == ["partition"]]
    labels = [row.label for row, _ in plan_grid(section.chart[0], results).rows]
    assert "Dynamo, N=3, W=3 R=2" in labels


def test_the_conflict_table_keeps_its_strategies_with_other_options():
    results = chosen_results("conflicts", overrides=["cluster.nodes=5"], leader="primary_backup")
    rows = [row for row, _ in plan_grid(strategies(results), results).rows]
    assert [(group, len([*own])) for group, own in groupby(row.group for row in rows)] == [
        ("Overwrite (last-write-wins)", 3),
        ("Compare-and-set (refuse)", 2),
        ("Siblings (keep both)", 2),
        ("The store applies the update", 1),  # primary-backup has no atomic update
    ]
    assert len({(row.group, row.label) for row in rows}) == len(rows)


@pytest.mark.parametrize(("versions", "strategy"), [("dvv", "Siblings"), ("hlc", "Overwrite")])
def test_plain_puts_are_listed_under_the_strategy_of_their_store(versions, strategy):
    overrides = [f"leader.multi_leader.versions={versions}"]
    results = chosen_results("conflicts", overrides=overrides, leader="multi_leader")
    rows = [row for _, row in grid_rows(strategies(results), results)]
    [put] = [row for row in rows if row.label == "Multi-leader, unconditional put"]
    assert put.group.startswith(strategy)
    headings = [group for group, _ in groupby(row.group for row in rows)]
    assert len(headings) == len({*headings})
    assert headings[-1] == "Not run"  # it has neither compare-and-set nor atomic updates


def test_a_system_without_settings_has_one_row_in_the_conflict_table():
    results = chosen_results("conflicts", leaderless="tests.support.abd:backend")
    rows = [written for written, row in grid_rows(strategies(results), results)]
    [row] = [row for row in rows if any(results.cases[case_id].generic for case_id in row.of)]
    assert all(results.cases[case_id].generic for case_id in row.of)


def test_raft_acknowledges_no_write_when_the_majority_of_five_is_lost(tmp_path):
    suite = part_of_suite("failover", ["majority.leader"])
    series = run_suite(suite, tmp_path, ["cluster.nodes=5"], [3]).series["majority.leader"]
    assert len(series.runs[0].side.faults[0].nodes) == 3
    assert series.figure("fault-writes-acknowledged").shown.value < 0.05


def searches_of(cases):
    return {case.experiment for case in cases if case.runs and case.scenario.plan.steps}


@pytest.mark.long
@pytest.mark.parametrize(
    ("override", "expected"),
    [
        ("workload.value_bytes=10", {"writes"}),
        ("workload.arrival.bound=20ms", {"writes", "mixed", "degraded"}),
        ("rate=100/s", {"writes", "mixed", "degraded"}),
    ],
)
def test_a_users_own_objective_runs_every_search(override, expected):
    cases = plan_suite(shipped_suite("capacity"), [override])
    assert searches_of(cases) == expected
    assert all(case.repetitions != 0 for case in cases if case.runs)


@pytest.mark.long
def test_a_suite_that_includes_the_capacity_has_every_search(tmp_path):
    path = tmp_path / "mine.toml"
    path.write_text('suite = 1\ninclude = "capacity"\n', encoding="utf-8")
    assert searches_of(plan_suite(load_suite(path))) == {"writes", "mixed", "degraded"}


@pytest.mark.long
@pytest.mark.parametrize(
    ("choices", "share"),
    [
        ({}, 0.25),
        ({"overrides": ["cluster.cpu_share=50%"]}, 0.5),
        ({"systems": {"leader": "raftos"}}, 1),
        ({"workers": ["tcp://127.0.0.1:1"]}, 1),
    ],
)
def test_both_sides_of_the_capacity_report_have_the_same_cpu_share(choices, share):
    request = Request(**{"command": "", "real": False, "systems": {}, **choices})
    cases = plan_cases(shipped_suite("capacity"), request)
    assert {case.scenario.plan.cpu_share for case in cases if case.scenario} == {share}
