"""A command plans a whole suite, or only the sections that it names."""

import pytest

from replication.experiments.batch.options import RunOptions
from replication.experiments.suite.pipeline import make_request
from replication.experiments.suite.scope import plan_scope
from replication.plan.load import find_suite
from tests.support.harness.suites import shipped_suite


def plan(name, *titles):
    request = make_request(RunOptions(command="simulate", scenarios=[str(name)], sections=titles))
    return plan_scope(find_suite(str(name)), request, titles)


@pytest.mark.parametrize(
    ("scenarios", "sections", "page"),
    [
        ([], [], "comparison"),
        (["quick"], ["Main", "Latency"], "quick"),
        (["comparison"], ["Read performance"], ""),
        (["capacity"], [], ""),
    ],
)
def test_options_choose_between_the_first_page_and_the_sections(scenarios, sections, page):
    options = RunOptions(command="simulate", scenarios=scenarios, sections=sections)
    assert options.built_in_page == page


@pytest.mark.long
def test_a_section_plans_only_its_own_experiments():
    planned = plan("comparison", "Read performance")
    assert [section.title for section in planned.suite.section] == ["Read performance"]
    assert "scaling" not in {case.experiment for case in planned.cases}


@pytest.mark.long
def test_a_copy_of_a_built_in_suite_has_no_first_page_and_runs_whole(tmp_path):
    copy = tmp_path / "mine.toml"
    copy.write_bytes(find_suite("quick").read_bytes())
    assert not RunOptions(command="simulate", scenarios=[str(copy)]).built_in_page
    assert plan(copy).suite.section == shipped_suite("quick").section
