"""Decides whether a case is simulated, measured on real processes, both or neither."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from replication.analysis.withheld import NOT_MODELLED
from replication.errors import ConfigError
from replication.experiments.suite.definition.schema import ExperimentTable, VariantTable
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.user_setup.request import Request
from replication.plan.plan import Plan
from replication.plan.validation.model_limits import model_refusal
from replication.protocol import Family
from replication.running.simulation.execute import require_simulatable

_NOT_MEASURED = "a measured report has no simulated throughput; use `replication simulate`"


def choose_provenance(
    case: Case, plan: Plan, experiment: ExperimentTable, variant: VariantTable, request: Request
) -> Case:
    """Return the case with ``simulate`` and ``measure``, or with the reason for neither."""
    if refusal := model_refusal(plan, case.family):
        return replace(case, refusal=refusal, unavailable=f"{NOT_MODELLED}, because {refusal}")
    no_simulation = _refusal(require_simulatable, plan, case.family)
    wanted = experiment.real if variant.real is None else variant.real
    if experiment.simulated_only or not request.real or not (wanted or no_simulation):
        if no_simulation and request.real:
            no_simulation = f"only the simulator can run this experiment, and {no_simulation}"
        return replace(
            case, simulate=not no_simulation, unavailable=no_simulation or case.unavailable
        )
    from replication.running.cluster.execute import check_prerequisites  # needs Linux

    no_processes = _refusal(check_prerequisites, plan, case.family)
    unavailable = (no_simulation and no_processes) or case.unavailable
    return replace(
        case, simulate=not no_simulation, measure=not no_processes, unavailable=unavailable
    )


def _refusal(check: Callable[[Plan, Sequence[Family]], None], plan: Plan, family: Family) -> str:
    try:
        check(plan, [family])
    except ConfigError as error:
        return error.without_source()
    return ""


def measured_alike(
    cases: Sequence[Case], experiment: ExperimentTable, request: Request
) -> Iterator[Case]:
    """Yield an experiment's cases. If one can only be measured, the others are measured too."""
    needs_measurements = any(case.measure and not case.simulate for case in cases)
    for case, variant in zip(cases, experiment.variants, strict=True):
        is_only_simulated = case.simulate and not case.measure
        if needs_measurements and is_only_simulated and case.scenario and variant.real is None:
            measured = variant.model_copy(update={"real": True})
            case = choose_provenance(case, case.scenario.plan, experiment, measured, request)
        yield case


def without_simulated_throughput(case: Case, request: Request) -> Case:
    """Return the case without its simulation, if that would give a measured report a throughput."""
    if not (request.real and case.simulate and case.saturates):
        return case
    reason = case.unavailable if case.measure else _NOT_MEASURED
    return replace(case, simulate=False, unavailable=reason)
