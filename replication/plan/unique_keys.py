"""Decides when each write of a run gets its own key although the user did not ask for that.

If a system does not report the versions that it stores, only a read can show that a write was lost.
A later blind write of the same key hides that loss, so ``durability`` could not pass after a fault.
"""

from collections.abc import Iterable
from contextlib import suppress

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.faults import parse_target
from replication.plan.plan import Plan
from replication.plan.workloads.keys import KeyDistribution
from replication.plan.workloads.operations import GeneratedWorkload

UNIQUE_KEYS = f"workload.keys.pick={KeyDistribution.UNIQUE}"  # as an override


def lacks_version_reports(systems: Iterable[str]) -> bool:
    """Return whether one of the systems with these names does not report its versions."""
    for name in systems:
        with suppress(ConfigError):  # an unknown name is reported when the scenario is loaded
            if not load_backend(name).reports_versions:
                return True
    return False


def running_systems(plan: Plan) -> list[str]:
    """Return the names with which ``load_backend`` finds the systems that a plan runs."""
    return [plan.backends[family].path for family in plan.families]


def fits_unique_keys(plan: Plan) -> bool:
    """Return whether a plan has faults and blind puts, and nothing else depends on its keys.

    A control run counts like the run whose faults it omits. A load in steps or slices keeps its
    keys, because growing data would change the throughput that it measures.
    """
    workload, faults = plan.workload, plan.faults or plan.omitted_faults
    if not faults or plan.has_lasting_faults or type(workload) is not GeneratedWorkload:
        return False
    targets = (parse_target(text) for fault in faults for text in fault.targets.values())
    return (
        workload.operation_kinds - {OperationKind.GET} == {OperationKind.PUT}
        and workload.keys.pick is KeyDistribution.UNIFORM
        and not (workload.reads_before_each_write or workload.insert_fraction or plan.preload)
        and all(target.key is None for target in targets)
    )


def may_default_to_unique_keys(plan: Plan) -> bool:
    """Return whether unique keys fit a plan, and its scenario leaves the keys open."""
    return "keys" not in plan.scenario.get("workload", ()) and fits_unique_keys(plan)
