"""The guide's table of choices has honest ranges, and only lines that the results support."""

import shlex
from math import exp
from random import Random

import pytest

from replication.experiments.suite.definition.references import parse_condition
from replication.experiments.suite.planner.section_filter import select_sections
from replication.experiments.suite.report.charts import metrics_shown
from replication.experiments.suite.results import start_results
from replication.experiments.suite.user_setup.request import Request
from replication.report.documents.formats import TIMES_SIGN
from tests.support import published
from tests.support.harness.suites import plan_suite, shipped_suite
from tests.support.published_choices import CHOICES, choices_table, expected_range, format_figure

VALUES = published.read_stored()["values"]


@pytest.mark.parametrize("count", [5, 10])
def test_one_more_execution_falls_within_the_range(count):
    rng, misses = Random(count), 0
    for _ in range(400):
        *stored, another = (exp(rng.gauss(0, 0.3)) for _ in range(count + 1))
        low, high = expected_range([[value] for value in stored])
        misses += not low <= another <= high
    # 1 % are 4. The lowest to the highest of five executions would miss a third.
    assert 1 <= misses <= 10


@pytest.mark.parametrize(
    ("metric", "executions", "texts"),
    [
        (
            "ratio.throughput",
            [[1.99], [2.0], [2.0], [2.0], [2.01]],
            (f"2.0{TIMES_SIGN}", f"1.9 to 2.1{TIMES_SIGN}"),
        ),
        ("write-p50", [[152], [152], [153], [153], [153]], ("150 ms", "130 to 170 ms")),
        ("fault-client-downtime", [[0, 0, 57.5e6], [0], [0], [0], [0]], ("0 ms", "0 to 58 ms")),
        ("fault-stale-share", [[0.8], [0.9], [0.9], [0.9], [1]], ("90 %", "60 to 100 %")),
        ("fault-stale-share", [[0.29]] * 5, ("29 %", "29 %")),
    ],
)
def test_a_range_has_every_run_and_is_rounded_outward(metric, executions, texts):
    assert format_figure(metric, executions) == texts


@pytest.mark.parametrize("text", [text for choice in CHOICES for text in choice.conditions])
def test_one_contrary_execution_stops_the_publication(text):
    condition = parse_condition(text)
    name = f"{condition.left.case_id}.{condition.left.metric}"
    contrary = 0 if condition.comparison.startswith(">") else 1e12
    with pytest.raises(SystemExit, match="do not support"):
        choices_table({**VALUES, name: [*VALUES[name], {"99": contrary}]})


def test_four_executions_are_not_published(monkeypatch, tmp_path):
    values = {name: executions[:4] for name, executions in VALUES.items()}
    stored = {**published.read_stored(), "values": values}
    monkeypatch.setattr(published, "STORED", tmp_path / "comparison.json")
    with pytest.raises(SystemExit, match="needs 5 executions"):
        published.write_stored(stored)
    assert not published.STORED.exists()


@pytest.mark.long
def test_each_command_shows_its_figures_from_the_stored_experiments():
    comparison = shipped_suite("comparison")
    stored_cases = plan_suite(comparison)
    scenarios = {case.id: case.scenario for case in stored_cases}
    for command in {choice.command for choice in CHOICES}:
        match shlex.split(command)[2:]:
            case ["--section", title]:
                suite, cases = select_sections(comparison, stored_cases, [title])
                charts = suite.section[0].chart
            case [name, "--section", title]:
                suite = shipped_suite(name)
                suite, cases = select_sections(suite, plan_suite(suite), [title])
                charts = suite.section[0].chart
            case other:
                raise AssertionError(other)
        results = start_results(suite, Request(command, False, {}), cases)
        ids = {id(series): case_id for case_id, series in results.series.items()}
        shown = {f"{ids[id(s)]}.{m}" for chart in charts for s, m in metrics_shown(chart, results)}
        plans = {case.id: case.scenario.plan for case in cases if case.scenario}
        for choice in (choice for choice in CHOICES if choice.command == command):
            assert set(choice.figures) <= shown
            assert all(plans[case] == scenarios[case].plan for case in choice.cases), choice.need
