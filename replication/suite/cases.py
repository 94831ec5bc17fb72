"""Decides how each variant of each experiment runs with the chosen systems, or why it cannot."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import product

from replication.backends.registry import load_backend
from replication.batch.runs import CONTROL_OVERRIDE, load_scenario
from replication.compat import engine_interface
from replication.errors import ConfigError
from replication.plan.load import keeps_times
from replication.plan.model_settings import setting_tables
from replication.plan.plan import Plan
from replication.plan.redundancy import redundancy
from replication.plan.scenario import Scenario
from replication.protocol import Backend, Family
from replication.simulation.execute import require_simulatable
from replication.suite.adapt import adapt_experiment
from replication.suite.needs import designs_of, overrides_for, skip_reason, unmet_reason
from replication.suite.references import parse_condition
from replication.suite.schema import (
    EACH_NODE,
    ChartTable,
    Design,
    ExperimentTable,
    NeedsTable,
    Suite,
    VariantTable,
)
from replication.suite.setup import describe_setup, fill_label
from replication.suite.setup_file import SetupFile
from replication.suite.setup_overrides import setup_overrides
from replication.suite.update_overrides import applicable_overrides, require_updates

RUNS_MAX = 1_500  # not counting repeats on real processes
NEEDS_SEEDS = "it runs only with --seeds"
REPEATS = "it would repeat another variant"
NODES = "cluster.nodes="
WHOLE_CORE = "cluster.cpu_share=100%"
# A node with a whole core refuses a request that has waited for 75 ms.
WHOLE_CORE_LATENCY = "workload.slices.latency=30ms"
_SEARCH_SETTINGS = [
    f".workload.arrival.{key}" for key in ("bound", "percentile", "rate", "rate_max")
]


@dataclass(frozen=True, slots=True)
class Request:
    """The user's choices for one execution of a suite."""

    command: str  # the command line, for the report
    real: bool  # ``compare``: use real processes where the suite asks for them
    systems: Mapping[str, str]  # side -> the system given with ``--leader`` or ``--leaderless``
    overrides: Sequence[str] = ()
    seeds: Sequence[int] = ()  # see ``choose_seeds``
    sides: Sequence[str] = tuple(Family)
    keep_runs: bool = False  # every run keeps all its files
    hosts: str = ""  # the address of the Dask scheduler whose machines run the real nodes
    workers: Sequence[str] = ()  # the addresses of its workers, one on each machine
    sources: Sequence[str] = ()  # the suite or the scenarios, as the command line names them
    serial: bool = False  # real clusters run one at a time, and none is reused
    setup: SetupFile | None = None  # its systems and its side are in ``systems`` and ``sides``

    @property
    def changes_settings(self) -> bool:
        """Whether the user gives any setting, on the command line or in a setup file."""
        return bool(self.overrides or (self.setup and self.setup.settings))

    def overrides_of(self, experiment: ExperimentTable, variant: VariantTable) -> list[str]:
        """Return the user's overrides for a variant: the setup file's, then the command line's."""
        from_file = setup_overrides(self.setup, experiment, variant) if self.setup else []
        return applicable_overrides([*from_file, *self.overrides], experiment, variant)

    def for_experiment(self, experiment: ExperimentTable) -> "Request":
        """Return the request without its settings, if the experiment accepts none."""
        if not experiment.fixed_settings:
            return self
        return replace(self, overrides=(), setup=self.setup and replace(self.setup, settings={}))


@dataclass(frozen=True, slots=True)
class Case:
    """One variant of an experiment, for the chosen system."""

    id: str  # "experiment.variant"
    family: Family
    system: str  # the system's title
    label: str
    scenario: Scenario | None = None
    control: Scenario | None = None
    choices: Sequence[Scenario] = ()  # the scenario with each of the experiment's choices
    redundancy: str = ""  # "3 nodes, 3 copies, tolerates 1 failure"
    designs: Sequence[Design] = ()  # of the system
    relative_to: str = ""  # the id of the case that its ratios divide by
    simulate: bool = False
    measure: bool = False
    generic: bool = False  # it runs without the variant's settings, which this system lacks
    fixed_system: bool = False  # the variant names its own system, whichever the user chose
    unavailable: str = ""  # why it does not run, or only as ``generic``
    unshared: bool = False  # each node has a machine instead of its scenario's CPU share
    priority: int = 2  # 0 if the suite's summary shows it, 1 if its figure does; lowest first
    # It is measured, and also simulated, because it is compared with a case that is only simulated.
    is_simulated_baseline: bool = False
    repetitions: int | None = None  # see ``ExperimentTable``

    @property
    def experiment(self) -> str:
        return self.id.partition(".")[0]

    @property
    def runs(self) -> bool:
        return self.simulate or self.measure


def plan_cases(suite: Suite, request: Request, place: str = "") -> list[Case]:
    """Return a case for every variant, in the order of the file.

    This is the validation of both ``validate`` and a run. It raises ConfigError, with ``place``
    before each problem, if a variant's settings are invalid or there would be too many runs. A
    variant that the user's systems or overrides don't fit is skipped, unless that affects a whole
    side.
    """
    fitted = [_fit_experiment(each, request.for_experiment(each)) for each in suite.experiment]
    _check_run_count(suite.model_copy(update={"experiment": fitted}), request, place)
    cases: list[Case] = []
    problems: list[str] = []
    errors: dict[str, ConfigError] = {}
    for written, experiment in zip(suite.experiment, fitted, strict=True):
        own_request = request.for_experiment(experiment)
        for variant in experiment.variants:
            fixed = any(entry.startswith(f"cluster.{variant.side}=") for entry in variant.set)
            case_id = f"{experiment.name}.{variant.name}"
            label = fill_label(variant.label, {})
            case = Case(case_id, Family(variant.side), "", label, fixed_system=fixed)
            found: Sequence[str] = ()
            try:
                stretching = _keep_stretch(own_request, suite, experiment, variant)
                case = _plan_case(case, experiment, variant, stretching)
            except ConfigError as error:
                errors[case_id] = error
                case = replace(case, unavailable=_reason(error))
                found = () if request.changes_settings or request.systems else error.problems
            if not found and (case.scenario is None or case.generic):
                found = _problems_as_written(written, variant)
            problems += (f"{place}{case_id}: {problem}" for problem in found)
            cases.append(case)
        own = slice(len(cases) - len(experiment.variants), None)
        cases[own] = _measured_alike(cases[own], experiment, own_request)
        if _needs_no_cpu_shares(cases[own], own_request):
            cases[own] = _without_cpu_shares(cases[own], experiment, own_request)
    cases = [*_without_redundant_runs(cases, request.sides)]
    for family in request.sides:
        of_side = [case for case in cases if case.family == family and not case.fixed_system]
        if not problems and of_side and all(case.id in errors for case in of_side):
            error_of_side = errors[of_side[0].id]
            if request.setup:
                raise ConfigError([f"{place}with {request.setup.source}: {_reason(error_of_side)}"])
            raise error_of_side
    if problems:
        raise ConfigError([*dict.fromkeys(problems)])
    if not any(case.scenario for case in cases):
        raise ConfigError([f"{place}no experiment can run: {cases[0].unavailable}"])
    require_updates(request.overrides, [c.scenario.plan for c in cases if c.scenario], place)
    titles = {case.family: case.system for case in cases if case.system and not case.fixed_system}
    baselines = _simulated_baselines(suite, cases)
    in_summary = _shown_cases(suite, suite.summary, cases)
    in_figure = _shown_cases(suite, suite.figure, cases)
    return [
        replace(
            case,
            system=case.system or titles.get(case.family, case.family.title()),
            priority=0 if case.id in in_summary else 1 if case.id in in_figure else 2,
            is_simulated_baseline=case.id in baselines,
        )
        for case in cases
    ]


def _fit_experiment(experiment: ExperimentTable, request: Request) -> ExperimentTable:
    """Return the experiment with a choice for each node, and with ``set_as_fallback`` if needed.

    The fallback is needed if it makes the user's settings valid on more sides.
    """

    def valid_plans(candidate: ExperimentTable) -> list[Plan]:
        first_variants = {variant.side: variant for variant in reversed(candidate.variants)}
        plans = []
        for side, variant in first_variants.items():
            if side in request.sides and (plan := _base_plan(candidate, variant, request, side)):
                plans.append(plan)
        return plans

    if experiment.set_as_fallback and request.changes_settings:
        settings = [*experiment.set, *experiment.set_as_fallback]
        fallback = experiment.model_copy(update={"set": settings})
        if len(valid_plans(fallback)) > len(valid_plans(experiment)):
            experiment = fallback
    if any(EACH_NODE in choice for choice in experiment.choices):
        nodes = next((plan.nodes for plan in valid_plans(experiment)), ("n1",))
        experiment = experiment.model_copy(update={"choices": experiment.choices_for(nodes)})
    return experiment


def _base_plan(
    experiment: ExperimentTable, variant: VariantTable, request: Request, side: str
) -> Plan | None:
    """Return a side's plan without the variant's own settings; None if it is invalid."""
    overrides = [*experiment.set, *experiment.choices_for(["n1"])[:1]]
    overrides += (f"cluster.{family}={system}" for family, system in request.systems.items())
    overrides += _cpu_share_overrides(experiment, request)
    overrides += _third_party_overrides(experiment, request, Family(side))
    overrides += request.overrides_of(experiment, variant)
    with suppress(ConfigError):
        return load_scenario(variant.scenario or experiment.scenario, overrides, [side]).plan
    return None


def _adapted_settings(
    experiment: ExperimentTable, variant: VariantTable, request: Request, plan: Plan
) -> tuple[list[str], list[str]]:
    """Return the result of ``adapt_experiment`` for a variant with this plan."""
    rules = [*experiment.adapt, *variant.adapt]
    if rules and request.changes_settings:
        # Both sides get the times that the leader-based one needs.
        for side in dict.fromkeys(["leader", variant.side]):
            if base := _base_plan(experiment, variant, request, side):
                return adapt_experiment(rules, base, plan, request.overrides)
    return [], []


def _shown_cases(suite: Suite, chart: ChartTable | None, cases: Sequence[Case]) -> set[str]:
    """Return the ids of a chart's cases, and of those that they are relative to."""
    shown = {*suite.case_ids(chart.selectors if chart else [])}
    return shown | {case.relative_to for case in cases if case.id in shown}


def _simulated_baselines(suite: Suite, cases: Sequence[Case]) -> set[str]:
    """Return the measured cases that share an experiment or a condition with a simulated one."""
    only_simulated = {case.id for case in cases if case.simulate and not case.measure}
    groups = [{*suite.case_ids([experiment.name])} for experiment in suite.experiment]
    groups += ({r.case_id for r in parse_condition(text).references} for text in suite.conditions)
    compared = {case_id for group in groups if group & only_simulated for case_id in group}
    return {case.id for case in cases if case.simulate and case.measure} & compared


def _measured_alike(
    cases: Sequence[Case], experiment: ExperimentTable, request: Request
) -> Iterator[Case]:
    """Yield an experiment's cases. If one can only be measured, the others are measured too."""
    needs_measurements = any(case.measure and not case.simulate for case in cases)
    for case, variant in zip(cases, experiment.variants, strict=True):
        is_only_simulated = case.simulate and not case.measure
        if needs_measurements and is_only_simulated and case.scenario and variant.real is None:
            measured = variant.model_copy(update={"real": True})
            case = _choose_execution(case, case.scenario.plan, experiment, measured, request)
        yield case


def _needs_no_cpu_shares(cases: Sequence[Case], request: Request) -> bool:
    """Return whether an experiment's CPU shares only imitate machines that ``request`` provides.

    That is so if it saturates its clusters, and the largest of them fits.
    """
    plans = [case.scenario.plan for case in cases if case.scenario and case.runs]
    is_chosen = any("cpu_share" in override.partition("=")[0] for override in request.overrides)
    is_chosen |= request.setup is not None and "cluster.cpu_share" in request.setup.settings
    return (
        bool(plans)
        and not is_chosen
        and all(case.measure for case in cases if case.runs)
        and all(plan.cpu_share < 1 and not plan.faults for plan in plans)
        and all(plan.closed_loop or plan.steps for plan in plans)
        and all(len(plan.nodes) <= len(request.workers) for plan in plans)
    )


def _without_cpu_shares(
    cases: Sequence[Case], experiment: ExperimentTable, request: Request
) -> Iterator[Case]:
    """Yield the cases with whole machines. They are only measured: simulating them is too slow."""
    for case, variant in zip(cases, experiment.variants, strict=True):
        if case.runs:
            settings = [*variant.set, WHOLE_CORE]
            slices = case.scenario.plan.slices if case.scenario else None
            if slices and slices.latency_ns:
                settings.append(WHOLE_CORE_LATENCY)
            whole = variant.model_copy(update={"set": settings})
            case = replace(
                _plan_case(case, experiment, whole, request), simulate=False, unshared=True
            )
        yield case


def _without_redundant_runs(cases: Sequence[Case], sides: Sequence[str]) -> Iterator[Case]:
    """Yield the cases, but skip those whose runs would show nothing.

    A generic case may repeat another variant, and so may one whose settings the user has given to
    an earlier variant with the same label. A system that always runs for comparison is useless in
    an experiment that the chosen systems cannot run.
    """

    def setup(case: Case) -> object:
        return case.scenario and replace(case.scenario.plan, scenario={})

    def repeats(case: Case, other: Case) -> bool:
        is_alike = (other.family, other.label) == (case.family, case.label)
        return bool(case.label) and other.runs and is_alike and setup(other) == setup(case)

    for position, case in enumerate(cases):
        others = [c for c in cases if c is not case and c.experiment == case.experiment]
        earlier = [c for c in cases[:position] if c.experiment == case.experiment]
        chosen = [other for other in others if not other.fixed_system and other.family in sides]
        if case.generic and any(setup(other) == setup(case) for other in others):
            yield replace(case, simulate=False, measure=False, generic=False)
        elif case.runs and any(repeats(case, other) for other in earlier):
            yield replace(case, simulate=False, measure=False, unavailable=REPEATS)
        elif case.fixed_system and case.runs and chosen and not any(c.runs for c in chosen):
            reason = "there is no run to compare it with"
            yield replace(case, simulate=False, measure=False, unavailable=reason)
        else:
            yield replace(case, label="") if case.generic else case


def _keep_stretch(
    request: Request, suite: Suite, experiment: ExperimentTable, variant: VariantTable
) -> Request:
    """Return ``request``, changed so that the suite's own times can be stretched for its leader."""
    leader = request.systems.get("leader") if variant.side == "leader" else None
    own = [*experiment.set, *experiment.choices, *variant.set]
    # The rate of a setup file says nothing about the times of the suite's faults.
    is_stretchable = suite.stretch if keeps_times(own) else request.setup is not None
    if not (leader and is_stretchable):
        return request
    source = variant.scenario or experiment.scenario
    from_file = setup_overrides(request.setup, experiment, variant) if request.setup else []
    of_system = [entry for entry in from_file if entry.startswith(("cluster.", "leader."))]
    chosen = [f"cluster.leader={leader}", *of_system, *request.overrides]
    with suppress(ConfigError):  # the scenario may be valid only with the suite's settings
        if load_scenario(source, chosen, [variant.side]).plan.stretch > 1:
            return replace(request, overrides=["run.stretch=true", *request.overrides])
    return request


def choose_seeds(
    suite: Suite,
    experiment: ExperimentTable,
    repetitions: int | None,
    request: Request,
    *,
    real: bool,
    choice_count: int = 0,
) -> list[tuple[int, int]]:
    """Return the seed and the position of the choice for each run of a variant.

    Repetitions take the choices in turn. A single seed of the user's is the first of them.
    ``choice_count`` is that of the planned case, which may have a choice for each node.
    """
    seeds, choice_count = request.seeds, choice_count or len(experiment.choices) or 1
    if repetitions is None:
        seeds = seeds or range(1, 1 + (1 if real else suite.seed_count(experiment)))
        return [*product(seeds, range(1 if real else choice_count))]
    if len(seeds) < 2:
        first = seeds[0] if seeds else 1
        seeds = range(first, first + repetitions)
    return [(seed, (seed - 1) % choice_count) for seed in seeds]


def _repetitions(
    experiment: ExperimentTable, variant: VariantTable, request: Request
) -> int | None:
    """Return a variant's repetitions. Real databases are too slow to repeat them unasked."""
    count = experiment.repetitions if variant.repetitions is None else variant.repetitions
    if count and request.real and not experiment.simulated_only:
        with suppress(ConfigError):  # an unknown name is reported when the scenario is loaded
            if any(load_backend(name).engine for name in request.systems.values()):
                return 1
    return count


def _check_run_count(suite: Suite, request: Request, place: str) -> None:
    count = 0
    for experiment in suite.experiment:
        for variant in experiment.variants:
            if variant.side in request.sides:
                repetitions = _repetitions(experiment, variant, request)
                seeds = choose_seeds(suite, experiment, repetitions, request, real=False)
                count += len(seeds) + experiment.control
    if count > RUNS_MAX:
        problem = f"the suite has {count:,} runs, expected at most {RUNS_MAX:,}; use fewer seeds"
        raise ConfigError([place + problem])


def _problems_as_written(experiment: ExperimentTable, variant: VariantTable) -> Sequence[str]:
    """Return the errors of a variant without the user's choices, on the system that it requires."""
    source = variant.scenario or experiment.scenario
    system = [f"cluster.{variant.side}={variant.requires}"] if variant.requires else []
    try:
        for choice in [[choice] for choice in experiment.choices_for(["n1"])] or [[]]:
            load_scenario(source, [*experiment.set, *choice, *system, *variant.set], [variant.side])
    except ConfigError as error:
        return error.problems
    return ()


def _plan_case(
    case: Case, experiment: ExperimentTable, variant: VariantTable, request: Request
) -> Case:
    family = case.family
    if family not in request.sides:
        is_by_file = request.setup is not None and request.setup.side in request.sides
        option = "run.side" if is_by_file else "--side"
        return replace(case, unavailable=f"{option} excludes this side")
    chosen = [f"cluster.{family}={request.systems[family]}"] if family in request.systems else []
    source = variant.scenario or experiment.scenario
    chosen += _cpu_share_overrides(experiment, request)
    if not case.fixed_system:
        chosen += _third_party_overrides(experiment, request, family)
    common = [*experiment.set, *experiment.choices[:1], *chosen]
    users = request.overrides_of(experiment, variant)
    specific = f"{family}.{variant.requires}."
    portable = [entry for entry in variant.set if not entry.startswith(specific)]
    scenario = load_scenario(source, [*common, *users, *portable], [family])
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
        if variant is not next(v for v in experiment.variants if v.side == variant.side):
            return replace(case, unavailable=reason)
        case = replace(case, generic=True, unavailable=reason)
    own = portable if reason else [*overrides_for(needs, backend, promises), *variant.set]
    adapted, last = _adapted_settings(experiment, variant, request, scenario.plan)
    overrides = (*common, *adapted, *users, *own, *last)
    if overrides != scenario.overrides:
        scenario = load_scenario(source, overrides, [family])
    if family not in scenario.plan.families:
        return replace(case, unavailable=f"the scenario {source} has no {family} side")
    control = None
    if experiment.control and scenario.plan.faults:
        control = load_scenario(source, [*scenario.overrides, CONTROL_OVERRIDE], [family])
    before, after = experiment.set, scenario.overrides[len(experiment.set) + 1 :]
    plan = scenario.plan
    case = replace(
        case,
        label=fill_label(variant.label, describe_setup(plan, family)),
        scenario=scenario,
        control=control,
        choices=[load_scenario(source, [*before, c, *after], [family]) for c in experiment.choices],
        relative_to=variant.relative_to and f"{experiment.name}.{variant.relative_to}",
        redundancy=str(redundancy(plan, family)),
        designs=designs_of(backend.promises(plan.backends[family].settings, len(plan.nodes))),
        repetitions=_repetitions(experiment, variant, request),
    )
    case = _choose_execution(case, plan, experiment, variant, request)
    if case.runs and case.repetitions == 0 and len(request.seeds) < 2:
        if plan.steps and _sets_search(request):
            return replace(case, repetitions=1)
        return replace(case, simulate=False, measure=False, unavailable=NEEDS_SEEDS)
    return case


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


def _cpu_share_overrides(experiment: ExperimentTable, request: Request) -> list[str]:
    """Return the experiment's CPU share, unless a side cannot have one or has its own machines."""
    if experiment.cpu_share == 1 or request.workers:
        return []
    for name in request.systems.values():
        with suppress(ConfigError):  # an unknown name is reported when the scenario is loaded
            backend = load_backend(name)
            if backend.engine or backend.hosted or backend.system:
                return []
    return [f"cluster.cpu_share={experiment.cpu_share}"]


def _third_party_overrides(
    experiment: ExperimentTable, request: Request, family: Family
) -> list[str]:
    """Return what changes for the side ``family`` because the user chose databases or libraries."""
    overrides: list[str] = []
    for side, name in request.systems.items():
        # An unknown name is reported when the scenario is loaded.
        with suppress(ConfigError):
            backend = load_backend(name)
            if backend.engine is not None:
                overrides += experiment.set_for_databases
            elif backend.hosted:
                overrides += experiment.set_for_libraries
            # An attached cluster keeps its own settings.
            if backend.engine is not None and backend.engine.site is None and side == family:
                own = engine_interface(backend.engine).suite_settings
                overrides += (f"{side}.{backend.name}.{entry}" for entry in own)
    return [*dict.fromkeys(overrides)]


def _choose_execution(
    case: Case, plan: Plan, experiment: ExperimentTable, variant: VariantTable, request: Request
) -> Case:
    """Decide whether a case is simulated, measured on real processes, both or neither."""
    no_simulation = _refusal(require_simulatable, plan, case.family)
    wanted = experiment.real if variant.real is None else variant.real
    if experiment.simulated_only or not request.real or not (wanted or no_simulation):
        if no_simulation and request.real:
            no_simulation = f"only the simulator can run this experiment, and {no_simulation}"
        return replace(
            case, simulate=not no_simulation, unavailable=no_simulation or case.unavailable
        )
    from replication.cluster.execute import check_prerequisites  # needs Linux

    no_processes = _refusal(check_prerequisites, plan, case.family)
    unavailable = (no_simulation and no_processes) or case.unavailable
    return replace(
        case, simulate=not no_simulation, measure=not no_processes, unavailable=unavailable
    )


def _refusal(check: Callable[[Plan, Sequence[Family]], None], plan: Plan, family: Family) -> str:
    try:
        check(plan, [family])
    except ConfigError as error:
        return _reason(error)
    return ""


def _reason(error: ConfigError) -> str:
    """Return the first problem of an error, without the scenario's name in front."""
    return re.sub(r"^\S+: ", "", error.problems[0], count=1)
