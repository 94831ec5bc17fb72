"""Plans a suite, or those of its sections that a command names."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from replication.experiments.suite.definition.load import load_suite
from replication.experiments.suite.definition.schema import Suite
from replication.experiments.suite.planner.base_plan import forget_compiled_plans
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.planner.empty_charts import empty_chart_notes
from replication.experiments.suite.planner.section_filter import (
    experiments_of_sections,
    find_sections,
    select_sections,
)
from replication.experiments.suite.planner.suite_plan import plan_cases, plan_experiments
from replication.experiments.suite.results import Results, start_results
from replication.experiments.suite.user_setup.request import Request
from replication.plan.load import is_shipped


@dataclass(frozen=True, slots=True)
class Scope:
    """A suite that is reduced to what a command prints, and its cases."""

    suite: Suite
    request: Request
    cases: list[Case]
    is_built_in: bool = False

    def start_results(self) -> Results:
        """Return the results before the first run."""
        results = start_results(self.suite, self.request, self.cases)
        with_sections = not self.is_built_in
        results.notes += empty_chart_notes(self.suite, self.cases, with_sections=with_sections)
        return results


def plan_scope(path: Path, request: Request, titles: Sequence[str] = ()) -> Scope:
    """Plan the suite in a file, or its sections with these ``titles``.

    Raises ConfigError if the suite is invalid or lacks one of the sections.
    """
    forget_compiled_plans()
    place = f"{path.name}: "
    return plan_sections(load_suite(path), request, titles, place, is_built_in=is_shipped(path))


def plan_sections(
    suite: Suite,
    request: Request,
    titles: Sequence[str],
    place: str = "",
    *,
    is_built_in: bool = False,
) -> Scope:
    """Plan the sections with these ``titles``, or the whole suite if there are none."""
    sections = find_sections(suite, titles)  # planning takes seconds
    if sections and is_built_in:
        cases = plan_experiments(suite, request, place, experiments_of_sections(suite, sections))
    else:
        cases = plan_cases(suite, request, place)
    if sections:
        suite, cases = select_sections(suite, cases, titles)
    return Scope(suite, request, cases, is_built_in)
