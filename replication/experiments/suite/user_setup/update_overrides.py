"""Applies the user's ``workload.update`` only to those variants of a suite that have updates."""

from collections.abc import Iterable, Sequence

from replication.errors import ConfigError
from replication.experiments.suite.definition.schema import ExperimentTable, VariantTable
from replication.plan.load import scenario_tables
from replication.plan.plan import Plan
from replication.plan.resolution.model_settings import subtable
from replication.plan.resolution.plan_parts import workload_update
from replication.plan.schema.tables import WorkloadSection


def applicable_overrides(
    overrides: Sequence[str], experiment: ExperimentTable, variant: VariantTable
) -> list[str]:
    """Return ``overrides``, without the update method if the variant's writes are blind."""
    others = [override for override in overrides if not _sets_update_method(override)]
    if len(others) == len(overrides):
        return others
    settings = [*experiment.set, *variant.set, *others]
    workload = subtable(
        scenario_tables(variant.scenario or experiment.scenario, settings), "workload"
    )
    # The planner validates the values later.
    given = {key: workload[key] for key in ("kind", "read_before_write") if key in workload}
    if not isinstance(given.get("kind", ""), str):
        return [*overrides]
    return [*overrides] if workload_update(WorkloadSection.model_construct(**given)) else others


def require_updates(overrides: Sequence[str], plans: Iterable[Plan], place: str) -> None:
    """Raise ConfigError if ``overrides`` set an update method that none of the plans has."""
    if any(map(_sets_update_method, overrides)) and not any(plan.update_kinds for plan in plans):
        advice = "add --set workload.read_before_write=true"
        raise ConfigError([f"{place}workload.update: no experiment has updates; {advice}"])


def _sets_update_method(override: str) -> bool:
    key = override.partition("=")[0].strip().removeprefix("workload.")
    return key.partition(".")[0] == "update"
