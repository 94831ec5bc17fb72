"""Gives a suite the variants and the main figure that follow from the user's setup."""

from collections.abc import Iterator

from replication.failover_report.topology import costliest_places, masks_followers, places_to_lose
from replication.suite.definition.schema import (
    WORST_CASE,
    ExperimentTable,
    SectionTable,
    Suite,
    VariantTable,
)
from replication.suite.planner.base_plan import base_plan, forget_compiled_plans
from replication.suite.planner.setting_fallbacks import fit_experiment
from replication.suite.user_setup.request import Request


def fit_suite(suite: Suite, request: Request) -> Suite:
    """Return the suite with a variant for each place, and with its figure for a setup file.

    The other figure then becomes the first section.
    """
    forget_compiled_plans()
    experiments = [_for_each_region(each, request) for each in suite.experiment]
    suite = suite.model_copy(update={"experiment": experiments})
    suite = _without_masked_followers(suite, request)
    if request.setup is None or suite.setup_figure is None:
        return suite
    sections = [*suite.section]
    if suite.figure is not None:
        sections.insert(0, SectionTable(title="Stress tests", chart=[suite.figure]))
    changed = {"figure": suite.setup_figure, "setup_figure": None, "section": sections}
    return suite.model_copy(update=changed)


def _without_masked_followers(suite: Suite, request: Request) -> Suite:
    """Return the suite with a figure that lacks the followers' faults if they cannot be the worst.

    These are the variants with ``same_node_as``, and those that it names. A section may still show
    them.
    """
    masked: set[str] = set()
    for experiment in suite.experiment:
        for variant in experiment.variants:
            if variant.same_node_as and WORST_CASE in experiment.adapt:
                plan = base_plan(experiment, variant, request.for_experiment(experiment), "leader")
                if plan and masks_followers(plan):
                    names = variant.name, variant.same_node_as
                    masked.update(f"{experiment.name}.{name}" for name in names)
    if not masked or suite.figure is None:
        return suite
    shown = [case_id for case_id in suite.case_ids(suite.figure.of) if case_id not in masked]
    return suite.model_copy(update={"figure": suite.figure.model_copy(update={"of": shown})})


def _for_each_region(experiment: ExperimentTable, request: Request) -> ExperimentTable:
    templates = [variant for variant in experiment.variants if variant.is_for_each_region]
    request = request.for_experiment(experiment)
    find_places = costliest_places if WORST_CASE in experiment.adapt else places_to_lose
    for variant in templates:
        plan = base_plan(fit_experiment(experiment, request), variant, request, variant.side)
        if plan is not None and (places := find_places(plan)):
            others = [each for each in experiment.variants if each not in templates]
            return experiment.model_copy(update={"variant": [*others, *_repeat(templates, places)]})
    return experiment


def _repeat(templates: list[VariantTable], places: list[str]) -> Iterator[VariantTable]:
    for number, place in enumerate(places, 1):
        for variant in templates:
            yield variant.model_copy(update={"name": f"{variant.name}-{number}", "region": place})
