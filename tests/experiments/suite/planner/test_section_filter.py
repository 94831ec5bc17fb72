"""``--section`` finds a section by its title."""

import pytest

from replication.errors import ConfigError
from replication.experiments.suite.definition.schema import SectionTable, Suite
from replication.experiments.suite.planner.section_filter import (
    _find_section,
    experiments_of_sections,
    find_sections,
    select_sections,
)
from replication.experiments.suite.planner.suite_plan import plan_cases, plan_experiments
from replication.experiments.suite.user_setup.request import Request
from tests.support.harness.suites import shipped_suite

TITLES = ("Quorum sizes (N, W and R)", "W < N", "W = N", "Reads")
SUITE = Suite.model_construct(section=[SectionTable.model_construct(title=t) for t in TITLES])


@pytest.mark.parametrize(
    ("typed", "index"),
    [("Quorum sizes: N, W and R", 0), ("quorum sizes:", 0), ("w = n", 2), ("W <", 1), ("read", 3)],
)
def test_punctuation_matters_only_if_it_tells_sections_apart(typed, index):
    assert _find_section(SUITE, typed).title == TITLES[index]


@pytest.mark.parametrize(("typed", "error"), [("W N", "several"), ("?", "no section")])
def test_an_ambiguous_or_unknown_title_is_refused(typed, error):
    with pytest.raises(ConfigError, match=error):
        _find_section(SUITE, typed)


@pytest.mark.long
def test_planning_only_the_needed_experiments_gives_the_same_cases():
    suite, request = shipped_suite("failover"), Request("", False, {})
    all_cases = plan_cases(suite, request)
    for title in ("A node hangs", "The majority is lost"):
        names = experiments_of_sections(suite, find_sections(suite, [title]))
        cases = plan_experiments(suite, request, "", names)
        assert len(cases) < len(all_cases)
        assert select_sections(suite, cases, [title]) == select_sections(suite, all_cases, [title])
