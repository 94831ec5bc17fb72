"""Plans one variant: the resolved setup, then the variant's own needs and settings."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import product

from replication.backends.registry import add_side_to_program_name, load_backend
from replication.experiments.batch.runs import CONTROL_OVERRIDE
from replication.experiments.suite.definition.schema import (
    MOST_CLIENTS,
    ExperimentTable,
    NeedsTable,
    VariantTable,
)
from replication.experiments.suite.definition.setup_facts import describe_setup, fill_label
from replication.experiments.suite.planner.adapted_constants import FAULT_DURATION, adapt_experiment
from replication.experiments.suite.planner.base_plan import (
    VERSIONS,
    base_plan,
    compile_side,
    cpu_share_overrides,
    model_versions,
    third_party_overrides,
)
from replication.experiments.suite.planner.cases import NEEDS_SEEDS, Case
from replication.experiments.suite.planner.provenance import choose_provenance
from replication.experiments.suite.planner.seeds import (
    count_repetitions,
    timer_overrides,
)
from replication.experiments.suite.planner.variant_needs import (
    overrides_for,
    skip_reason,
    unmet_reason,
)
from replication.experiments.suite.user_setup.request import Request
from replication.plan.drivers import is_product, lacks_health_checks
from replication.plan.load import overrides_any
from replication.plan.plan import Plan
from replication.plan.redundancy import redundancy
from replication.plan.resolution.model_settings import setting_tables
from replication.plan.unique_keys import UNIQUE_KEYS, fits_unique_keys, lacks_version_reports
from replication.protocol import Backend, Family

_SEARCH_SETTINGS = [
    f".workload.arrival.{key}" for key in ("bound", "percentile", "rate", "rate_max")
]


def plan_variant(
    case: Case, experiment: ExperimentTable, variant: VariantTable, request: Request
) -> Case:
    """Return ``case`` with its scenario, or with the reason to skip it. Raises ConfigError.

    If the system lacks what the variant needs, the first variant of a side runs without its label
    and its settings, and the others are skipped. A variant without repetitions runs only with
    several seeds, or once if the user changes the objective or the rates of its capacity search.
    """
    family = case.family
    if family not in request.sides:
        is_by_file = request.setup is not None and request.setup.side in request.sides
        option = "run.side" if is_by_file else "--side"
        return replace(case, unavailable=f"{option} excludes this cluster")
    chosen = [f"cluster.{family}={request.systems[family]}"] if family in request.systems else []
    source = variant.scenario or experiment.scenario
    chosen += cpu_share_overrides(experiment, request)
    if not case.fixed_system:
        chosen += third_party_overrides(experiment, request, family)
        if model_versions(request):
            kept = [entry for entry in variant.set if not entry.startswith(f"{VERSIONS}=")]
            variant = variant.model_copy(update={"set": kept})
    common = [*experiment.set, *experiment.choices[:1], *chosen]
    users = request.overrides_of(experiment, variant)
    specific = f"{family}.{variant.requires}."
    portable = [entry for entry in variant.set if not entry.startswith(specific)]
    scenario = compile_side(source, [*common, *users, *portable], family)
    backend = load_backend(scenario.plan.backends[family].path)
    case = replace(case, system=backend.title)
    needs = _needs_with_chosen_copies(experiment, variant, backend, users)
    promises = backend.promises(scenario.plan.backends[family].settings, len(scenario.plan.nodes))
    if reason := skip_reason(needs, backend, promises):
        return replace(case, unavailable=reason)
    reason = unmet_reason(needs, backend, promises)
    if variant.requires and backend.name != variant.requires:
        reason = f"the variant changes settings of {variant.requires}"
    if reason:
        # The first variant of a side runs with the system's own defaults; the others cannot run.
        if variant.name != next(v.name for v in experiment.variants if v.side == variant.side):
            return replace(case, unavailable=reason)
        case = replace(case, generic=True, unavailable=reason)
    own = portable if reason else [*overrides_for(needs, backend, promises), *variant.set]
    adapted, last = _adapted_settings(experiment, variant, request, scenario.plan)
    adapted += timer_overrides(experiment)
    if not (is_product(backend) or case.fixed_system):
        adapted = [*adapted, *_system_that_chooses_the_client(request, family)]
    overrides = (*common, *adapted, *users, *own, *last)
    scenario = compile_side(source, overrides, family)
    if _needs_unique_keys(experiment, request, users, scenario.plan):
        scenario = compile_side(source, [*overrides, UNIQUE_KEYS], family)
    if family not in scenario.plan.families:
        return replace(case, unavailable=f"the scenario {source} has no {family.adjective} cluster")
    control = None
    if experiment.control and scenario.plan.faults:
        control = compile_side(source, [*scenario.overrides, CONTROL_OVERRIDE], family)
    before, after = experiment.set, scenario.overrides[len(experiment.set) + 1 :]
    plan = scenario.plan
    backend = load_backend(plan.backends[family].path)
    case = replace(
        case,
        label=fill_label(variant.label, describe_setup(plan, family)),
        scenario=scenario,
        control=control,
        choices=[compile_side(source, [*before, c, *after], family) for c in experiment.choices],
        relative_to=variant.relative_to and f"{experiment.name}.{variant.relative_to}",
        redundancy=str(redundancy(plan, family)),
        designs=backend.promises(plan.backends[family].settings, len(plan.nodes)).designs,
        repetitions=count_repetitions(experiment, variant, request),
        is_lengthened=any(entry.startswith(f"{FAULT_DURATION}=") for entry in last),
    )
    case = choose_provenance(case, plan, experiment, variant, request)
    if case.runs and case.repetitions == 0 and len(request.seeds) < 2:
        if plan.steps and _sets_search(request):
            return replace(case, repetitions=1)
        return replace(case, simulate=False, measure=False, unavailable=NEEDS_SEEDS)
    return case


def _system_that_chooses_the_client(request: Request, family: Family) -> list[str]:
    """Return the override for the other side's system, if a protocol gets that system's driver."""
    return [
        f"cluster.{side}={name}"
        for side, name in request.systems.items()
        if side != family and lacks_health_checks([name])
    ]


def _chosen_systems(request: Request) -> list[str]:
    return [add_side_to_program_name(name, Family(side)) for side, name in request.systems.items()]


def _needs_unique_keys(
    experiment: ExperimentTable, request: Request, user_overrides: Sequence[str], plan: Plan
) -> bool:
    """Return whether a failover experiment gives each write its own key, on both of its sides."""
    return (
        "failover" in experiment.adapt
        and fits_unique_keys(plan)
        and lacks_version_reports(_chosen_systems(request))
        and not overrides_any(user_overrides, ["workload.keys"])
    )


def _sets_search(request: Request) -> bool:
    """Return whether the user sets the objective or the rates of a search for the capacity."""
    keys = (override.partition("=")[0].strip() for override in request.overrides)
    return any(path.endswith(f".{key}") for key in keys for path in _SEARCH_SETTINGS)


def _needs_with_chosen_copies(
    experiment: ExperimentTable, variant: VariantTable, backend: Backend, overrides: Sequence[str]
) -> NeedsTable:
    """Return a variant's needs, without N if the user sets it and the experiment compares none."""
    keys = [override.partition("=")[0].strip() for override in overrides]
    paths = [f".{variant.side}.{name}.n" for name in setting_tables(backend.name)]
    is_chosen = any(path.endswith(f".{key}") for path, key in product(paths, keys))
    is_compared = len({other.needs.n for other in experiment.variants} - {None}) > 1
    return variant.needs.model_copy(update={"n": None} if is_chosen and not is_compared else {})


def _adapted_settings(
    experiment: ExperimentTable, variant: VariantTable, request: Request, plan: Plan
) -> tuple[list[str], list[str]]:
    """Return the result of ``adapt_experiment`` for a variant with this plan."""
    rules = [*experiment.adapt, *variant.adapt]
    if MOST_CLIENTS in rules or (rules and (request.changes_settings or request.systems)):
        # Both sides get their times from the same plan.
        for side in dict.fromkeys(["leader", variant.side]):
            if base := base_plan(experiment, variant, request, side):
                return adapt_experiment(rules, base, plan, request.overrides)
    return [], []
