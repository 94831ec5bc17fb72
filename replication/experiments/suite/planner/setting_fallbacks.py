"""Changes an experiment's own settings if they would make the user's invalid on a side."""

from collections.abc import Sequence

from replication.experiments.suite.definition.schema import EACH_NODE, SIDES, ExperimentTable
from replication.experiments.suite.planner.base_plan import base_plan
from replication.experiments.suite.user_setup.request import NODES, Request
from replication.plan.plan import Plan
from replication.plan.schema.tables import ClusterSection


def fit_experiment(experiment: ExperimentTable, request: Request) -> ExperimentTable:
    """Return the experiment with a choice for each node, and with a fallback if it needs one.

    A fallback is needed if it makes the user's settings valid on more sides. If none helps, the
    experiment is skipped later.
    """
    if request.changes_settings and (experiment.set_as_fallback or experiment.adapt):
        experiment = _with_most_sides(experiment, request)
    if any(EACH_NODE in choice for choice in experiment.choices):
        nodes = next((plan.nodes for plan in _valid_plans(experiment, request)), ("n1",))
        experiment = experiment.model_copy(update={"choices": experiment.choices_for(nodes)})
    return experiment


def _with_most_sides(experiment: ExperimentTable, request: Request) -> ExperimentTable:
    wanted = len({variant.side for variant in experiment.variants}.intersection(request.sides))
    best, most = experiment, -1
    for settings in _candidate_settings(experiment, request):
        candidate = experiment.model_copy(update={"set": settings})
        if (count := len(_valid_plans(candidate, request))) > most:
            best, most = candidate, count
        if most == wanted:
            break
    return best


def _candidate_settings(experiment: ExperimentTable, request: Request) -> list[list[str]]:
    """Return the alternatives to ``set``, beginning with those that change the least.

    An experiment that adapts to the user's setup also gives up its settings of the systems, and
    for a setup file its number of nodes. They then have the defaults of a scenario.
    """
    candidates = [experiment.set]
    if experiment.set_as_fallback:
        candidates.append([*experiment.set, *experiment.set_as_fallback])
    if experiment.adapt:
        candidates += [_without_system_settings(settings) for settings in candidates]
    if experiment.adapt and request.setup:
        default_nodes = f"{NODES}{ClusterSection().nodes}"
        candidates += [[*settings, default_nodes] for settings in candidates]
    return candidates


def _without_system_settings(settings: Sequence[str]) -> list[str]:
    return [entry for entry in settings if entry.partition(".")[0] not in SIDES]


def _valid_plans(experiment: ExperimentTable, request: Request) -> list[Plan]:
    first_variants = {variant.side: variant for variant in reversed(experiment.variants)}
    plans = []
    for side, variant in first_variants.items():
        if side in request.sides and (plan := base_plan(experiment, variant, request, side)):
            plans.append(plan)
    return plans
