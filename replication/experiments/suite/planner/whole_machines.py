"""Drops the CPU shares of an experiment if each of its nodes has a machine."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from replication.experiments.suite.definition.schema import ExperimentTable
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.planner.variant_plan import plan_variant
from replication.experiments.suite.user_setup.request import Request

WHOLE_CORE = "cluster.cpu_share=100%"
# A node with a whole core refuses a request that has waited for 75 ms.
WHOLE_CORE_LATENCY = "workload.slices.latency=30ms"


def needs_no_cpu_shares(cases: Sequence[Case], request: Request) -> bool:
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


def without_cpu_shares(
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
                plan_variant(case, experiment, whole, request), simulate=False, unshared=True
            )
        yield case
