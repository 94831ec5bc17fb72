"""Gives a suite the variants and the main figure that follow from the user's setup."""

from collections.abc import Iterator

from replication.suite.definition.schema import ExperimentTable, SectionTable, Suite, VariantTable
from replication.suite.planner.base_plan import base_plan
from replication.suite.planner.setting_fallbacks import fit_experiment
from replication.suite.planner.topology import places_to_lose
from replication.suite.user_setup.request import Request


def fit_suite(suite: Suite, request: Request) -> Suite:
    """Return the suite with a variant for each place, and with its figure for a setup file.

    The other figure then becomes the first section.
    """
    experiments = [_for_each_region(each, request) for each in suite.experiment]
    suite = suite.model_copy(update={"experiment": experiments})
    if request.setup is None or suite.setup_figure is None:
        return suite
    sections = [*suite.section]
    if suite.figure is not None:
        sections.insert(0, SectionTable(title="Stress tests", chart=[suite.figure]))
    changed = {"figure": suite.setup_figure, "setup_figure": None, "section": sections}
    return suite.model_copy(update=changed)


def _for_each_region(experiment: ExperimentTable, request: Request) -> ExperimentTable:
    templates = [variant for variant in experiment.variants if variant.is_for_each_region]
    request = request.for_experiment(experiment)
    for variant in templates:
        plan = base_plan(fit_experiment(experiment, request), variant, request, variant.side)
        if plan is not None and (places := places_to_lose(plan)):
            others = [each for each in experiment.variants if each not in templates]
            return experiment.model_copy(update={"variant": [*others, *_repeat(templates, places)]})
    return experiment


def _repeat(templates: list[VariantTable], places: list[str]) -> Iterator[VariantTable]:
    for number, place in enumerate(places, 1):
        for variant in templates:
            yield variant.model_copy(update={"name": f"{variant.name}-{number}", "region": place})
