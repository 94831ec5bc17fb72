"""Plans the part of a suite that a command prints.

The comparison runs only its first page, unless the user asks for the full report or for sections.
Every other suite runs whole, even if it includes the comparison.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from replication.batch.capacity import Resources, machine_capacity
from replication.batch.estimate import simulation_seconds
from replication.batch.options import MAIN
from replication.batch.rounds import seconds_left
from replication.errors import ConfigError
from replication.plan.load import is_shipped
from replication.suite.definition.load import DEFAULT_SUITE, load_suite
from replication.suite.definition.schema import Suite
from replication.suite.planner.base_plan import forget_compiled_plans
from replication.suite.planner.cases import Case
from replication.suite.planner.empty_charts import empty_chart_notes
from replication.suite.planner.section_filter import (
    cases_named_by,
    experiments_of_sections,
    find_sections,
    select_sections,
    without_own_setup,
)
from replication.suite.planner.suite_plan import plan_cases, plan_experiments, simulated_baselines
from replication.suite.results import Remainder, Results, start_results
from replication.suite.schedule import Schedule
from replication.suite.user_setup.request import Request
from replication.util.portability import usable_cores

_TOPICS = "the textbook's claims, other protocols and clients"  # of the comparison's sections
_SCOPE_OPTION = re.compile(rf" --(full|section {MAIN})(?= |$)", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Scope:
    """A suite that is reduced to what a command prints, and its cases."""

    suite: Suite
    request: Request
    cases: list[Case]
    is_built_in: bool = False
    remainder: Remainder | None = None

    def start_results(self) -> Results:
        """Return the results before the first run."""
        results = start_results(self.suite, self.request, self.cases)
        results.remainder = self.remainder
        with_sections = not self.is_built_in
        results.notes += empty_chart_notes(self.suite, self.cases, with_sections=with_sections)
        return results


def plan_scope(
    path: Path, request: Request, titles: Sequence[str] = (), *, full: bool = False
) -> Scope:
    """Plan the suite in a file, or its sections with these ``titles``.

    Raises ConfigError if the suite is invalid or lacks one of the sections.
    """
    forget_compiled_plans()
    suite, place = load_suite(path), f"{path.name}: "
    is_built_in = is_shipped(path)
    if is_built_in and path.stem == DEFAULT_SUITE:
        if full and not titles:
            request = replace(request, command=f"{without_scope(request.command)} --full")
        elif {title.casefold() for title in titles} <= {MAIN}:
            request = replace(request, command=without_scope(request.command))
            return _plan_first_page(suite, request, place)
    return plan_sections(suite, request, titles, place, is_built_in=is_built_in)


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
        if suite.first_page and request.setup and not suite.section:
            cases = without_own_setup(cases, suite)
    return Scope(suite, request, cases, is_built_in)


def without_scope(command: str) -> str:
    """Return a command line without the options that choose between first page and full report."""
    return _SCOPE_OPTION.sub("", command)


def _plan_first_page(whole: Suite, request: Request, place: str) -> Scope:
    names = experiments_of_sections(whole, find_sections(whole, [MAIN]))
    cases = [*_without_hidden_runs(whole, plan_experiments(whole, request, place, names))]
    suite, cases = select_sections(whole, cases, [MAIN])
    suite = suite.model_copy(update={"introduction": whole.introduction, "diagram": whole.diagram})
    if request.setup:
        cases = without_own_setup(cases, suite)
    baselines = simulated_baselines(suite, cases)
    cases = [replace(case, is_simulated_baseline=case.id in baselines) for case in cases]
    try:
        all_cases = plan_cases(whole, request)
    except ConfigError:  # the user sees the problem when they ask for the full report
        remainder = Remainder(_TOPICS, [section.title for section in whole.section], None)
    else:
        running = {case.id for case in all_cases if case.runs}
        named = {each.title: cases_named_by(each, whole) for each in whole.section}
        titles = [title for title, ids in named.items() if ids & running or not ids]
        seconds = _seconds(whole, request, all_cases) - _seconds(suite, request, cases)
        remainder = Remainder(_TOPICS, titles, max(round(seconds), 0))
    return Scope(suite, request, cases, is_built_in=True, remainder=remainder)


def _without_hidden_runs(suite: Suite, cases: Sequence[Case]) -> Iterator[Case]:
    """Yield the cases without the baselines and control runs, which only the sections need."""
    assert suite.figure is not None, "the figure has the results of the first page"
    shown = suite.case_ids(suite.figure.selectors)
    for case in cases:
        relative_to = case.relative_to if case.relative_to in shown else ""
        yield replace(case, relative_to=relative_to, control=None)


def _seconds(suite: Suite, request: Request, cases: Sequence[Case]) -> float:
    """Return the first estimate of how long the cases take on this machine."""
    schedule = Schedule(suite, request, cases)
    rounds = schedule.rounds(Resources() if request.serial else machine_capacity())
    simulations = (run for run in schedule.simulations if not schedule.is_fallback(run))
    return seconds_left(rounds, schedule.keys) + simulation_seconds(simulations, usable_cores())
