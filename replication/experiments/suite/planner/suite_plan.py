"""Plans all cases of a suite, and skips those whose runs would show nothing."""

from collections.abc import Iterator, Sequence, Set
from contextlib import suppress
from dataclasses import replace

from replication.errors import ConfigError
from replication.experiments.suite.definition.references import parse_condition
from replication.experiments.suite.definition.schema import (
    ChartTable,
    ExperimentTable,
    Suite,
    VariantTable,
)
from replication.experiments.suite.definition.setup_facts import fill_label
from replication.experiments.suite.planner.base_plan import compile_side, keep_stretch
from replication.experiments.suite.planner.cases import REPEATS, Case
from replication.experiments.suite.planner.provenance import (
    measured_alike,
    without_simulated_throughput,
)
from replication.experiments.suite.planner.seeds import check_run_count
from replication.experiments.suite.planner.setting_fallbacks import fit_experiment
from replication.experiments.suite.planner.variant_needs import majority_overrides
from replication.experiments.suite.planner.variant_plan import plan_variant
from replication.experiments.suite.planner.whole_machines import (
    needs_no_cpu_shares,
    without_cpu_shares,
)
from replication.experiments.suite.user_setup.request import Request
from replication.experiments.suite.user_setup.update_overrides import require_updates
from replication.protocol import Family


def plan_experiments(suite: Suite, request: Request, place: str, names: Set[str]) -> list[Case]:
    """Return the cases of at least the experiments ``names``, for a suite that is known as valid.

    If these experiments leave a side without a run, all are planned, because the others then decide
    whether that is an error, and what the side's system is called.
    """
    with suppress(ConfigError):
        cases = plan_cases(suite, request, place, only=names)
        running = {case.family for case in cases if case.runs and not case.fixed_system}
        if running.issuperset(request.sides):
            return cases
    return plan_cases(suite, request, place)


def plan_cases(
    suite: Suite, request: Request, place: str = "", *, only: Set[str] | None = None
) -> list[Case]:
    """Return a case for every variant, in the order of the file.

    This is the validation of both ``validate`` and a run. It raises ConfigError, with ``place``
    before each problem, if a variant's settings are invalid or there would be too many runs. A
    variant that the user's systems or overrides don't fit is skipped, unless that affects a whole
    side. ``only`` restricts all of this to the experiments with these names.
    """
    cases, problems, errors = _plan_variants(suite, request, place, only)
    for family in request.sides:
        of_side = [case for case in cases if case.family == family and not case.fixed_system]
        of_side = [case for case in of_side if case.unavailable != REPEATS]
        if not problems and of_side and all(case.id in errors for case in of_side):
            error_of_side = errors[of_side[0].id]
            if request.setup:
                raise ConfigError(
                    [f"{place}with {request.setup.source}: {error_of_side.without_source()}"]
                )
            raise error_of_side
    if problems:
        raise ConfigError([*dict.fromkeys(problems)])
    if not any(case.scenario for case in cases):
        raise ConfigError([f"{place}no experiment can run: {cases[0].unavailable}"])
    require_updates(request.overrides, [c.scenario.plan for c in cases if c.scenario], place)
    titles = {case.family: case.system for case in cases if case.system and not case.fixed_system}
    baselines = simulated_baselines(suite, cases)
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


def _plan_variants(
    suite: Suite, request: Request, place: str, only: Set[str] | None
) -> tuple[list[Case], list[str], dict[str, ConfigError]]:
    """Return the cases, the problems of the suite's file, and the error of each invalid case."""
    experiments = [each for each in suite.experiment if only is None or each.name in only]
    if suite.majority_quorums:
        majorities = majority_overrides(request.systems.get(Family.LEADERLESS, ""))
        experiments = [e.model_copy(update={"set": [*majorities, *e.set]}) for e in experiments]
    fitted = [fit_experiment(each, request.for_experiment(each)) for each in experiments]
    check_run_count(suite.model_copy(update={"experiment": fitted}), request, place)
    cases: list[Case] = []
    problems: list[str] = []
    errors: dict[str, ConfigError] = {}
    for written, experiment in zip(experiments, fitted, strict=True):
        own_request = request.for_experiment(experiment)
        for variant in experiment.variants:
            fixed = any(entry.startswith(f"cluster.{variant.side}=") for entry in variant.set)
            case_id = f"{experiment.name}.{variant.name}"
            label = fill_label(variant.label, {})
            case = Case(case_id, Family(variant.side), "", label, fixed_system=fixed)
            found: Sequence[str] = ()
            try:
                stretching = keep_stretch(own_request, suite, experiment, variant)
                case = plan_variant(case, experiment, variant, stretching)
            except ConfigError as error:
                errors[case_id] = error
                case = replace(case, unavailable=error.without_source())
                found = () if request.changes_settings or request.systems else error.problems
            is_unchecked = case.scenario is None or case.generic
            if not found and is_unchecked:
                found = _problems_as_written(written, variant)
            problems += (f"{place}{case_id}: {problem}" for problem in found)
            cases.append(case)
        own = slice(len(cases) - len(experiment.variants), None)
        cases[own] = measured_alike(cases[own], experiment, own_request)
        if needs_no_cpu_shares(cases[own], own_request):
            cases[own] = without_cpu_shares(cases[own], experiment, own_request)
    cases = [without_simulated_throughput(case, request) for case in cases]
    cases = [*_without_redundant_runs(cases, request.sides)]
    return cases, problems, errors


def _shown_cases(suite: Suite, chart: ChartTable | None, cases: Sequence[Case]) -> set[str]:
    """Return the ids of a chart's cases, and of those that they are relative to."""
    shown = {*suite.case_ids(chart.selectors if chart else [])}
    return shown | {case.relative_to for case in cases if case.id in shown}


def simulated_baselines(suite: Suite, cases: Sequence[Case]) -> set[str]:
    """Return the measured cases that are compared with a case that is only simulated."""
    only_simulated = {case.id for case in cases if case.simulate and not case.measure}
    groups = [{*suite.case_ids([experiment.name])} for experiment in suite.experiment]
    groups += ({r.case_id for r in parse_condition(text).references} for text in suite.conditions)
    tables = [chart.selectors for chart in suite.main_charts]
    for section in suite.section:
        tables += (chart.selectors for chart in section.chart)
        tables += (result.of for result in section.result)
        tables += [section.of] if section.report else []
    groups += ({*suite.case_ids(selectors)} for selectors in tables)
    compared = {case_id for group in groups if group & only_simulated for case_id in group}
    return {case.id for case in cases if case.simulate and case.measure} & compared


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


def _problems_as_written(experiment: ExperimentTable, variant: VariantTable) -> Sequence[str]:
    """Return the errors of a variant without the user's choices, on the system that it requires."""
    source = variant.scenario or experiment.scenario
    system = [f"cluster.{variant.side}={variant.requires}"] if variant.requires else []
    try:
        for choice in [[choice] for choice in experiment.choices_for(["n1"])] or [[]]:
            compile_side(source, [*experiment.set, *choice, *system, *variant.set], variant.side)
    except ConfigError as error:
        return error.problems
    return ()
