"""Resolves the setup of an experiment: its scenario, the user's systems and the user's settings."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from pathlib import Path

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.experiments.batch.runs import load_scenario
from replication.experiments.suite.definition.schema import ExperimentTable, Suite, VariantTable
from replication.experiments.suite.user_setup.request import Request
from replication.experiments.suite.user_setup.setup_overrides import setup_overrides
from replication.plan.load import keeps_times, overrides_any, scenario_tables, split_variant
from replication.plan.plan import Plan
from replication.plan.resolution.model_settings import subtable
from replication.plan.resolution.plan_parts import UPDATE_BY_WORKLOAD
from replication.plan.scenario import Scenario
from replication.protocol import Family

VERSIONS = "leaderless.dynamo.versions"


def compile_side(source: str, overrides: Sequence[str], side: str) -> Scenario:
    """Return one side of a scenario, as ``load_scenario`` does.

    The variants of a suite share most of their plans, so each distinct plan of a built-in scenario
    is compiled once. A user's file is read every time, because it may have changed.
    """
    if Path(source).is_file() or Path(split_variant(source)[0]).is_file():
        return load_scenario(source, overrides, [side])
    return _compile_built_in(source, tuple(overrides), Family(side))


@lru_cache(maxsize=1024)
def _compile_built_in(source: str, overrides: Sequence[str], side: Family) -> Scenario:
    return load_scenario(source, overrides, [side])


def forget_compiled_plans() -> None:
    """Discard the plans of earlier suites, because a system's own files may have changed."""
    _compile_built_in.cache_clear()


def base_plan(
    experiment: ExperimentTable, variant: VariantTable, request: Request, side: str
) -> Plan | None:
    """Return a side's plan without the variant's own settings; None if it is invalid."""
    overrides = [*experiment.set, *experiment.choices_for(["n1"])[:1]]
    overrides += (f"cluster.{family}={system}" for family, system in request.systems.items())
    overrides += cpu_share_overrides(experiment, request)
    overrides += third_party_overrides(experiment, request, Family(side))
    overrides += request.overrides_of(experiment, variant)
    with suppress(ConfigError):
        return compile_side(variant.scenario or experiment.scenario, overrides, side).plan
    return None


def cpu_share_overrides(experiment: ExperimentTable, request: Request) -> list[str]:
    """Return the experiment's CPU share, unless a side cannot have one or has its own machines."""
    if experiment.cpu_share == 1 or request.workers:
        return []
    for name in request.systems.values():
        with suppress(ConfigError):  # an unknown name is reported when the scenario is loaded
            backend = load_backend(name)
            if backend.engine or backend.hosted or backend.system:
                return []
    return [f"cluster.cpu_share={experiment.cpu_share}"]


def third_party_overrides(
    experiment: ExperimentTable, request: Request, family: Family
) -> list[str]:
    """Return what changes for ``family`` because the user chose databases, libraries or models."""
    overrides = _model_overrides(experiment, request, family)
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
                own = backend.engine.suite_settings
                overrides += (f"{side}.{backend.name}.{entry}" for entry in own)
    return [*dict.fromkeys(overrides)]


def model_versions(request: Request) -> str:
    """Return the setting ``versions`` of the user's leaderless model; "" for any other system."""
    with suppress(ConfigError):  # an unknown name is reported when the scenario is loaded
        name = request.systems.get(Family.LEADERLESS)
        if name and (model := load_backend(name).model):
            return str({**model.documented, **model.fitted}.get("versions", ""))
    return ""


def _siblings_for_updates(
    experiment: ExperimentTable, request: Request, family: Family
) -> list[str]:
    """Return the override that restores Dynamo's default if a setup file's writes are updates."""
    given = request.setup.settings if request.setup else {}
    has_updates = given.get("workload.read_before_write") is True
    has_updates |= given.get("workload.kind") in UPDATE_BY_WORKLOAD
    is_for_blind_puts = "failover" in experiment.adapt and f"{VERSIONS}=lww" in experiment.set
    is_needed = has_updates and is_for_blind_puts and family is Family.LEADERLESS
    return [f"{VERSIONS}=dvv"] if is_needed else []


def _model_overrides(experiment: ExperimentTable, request: Request, family: Family) -> list[str]:
    """Return the overrides with which a model handles conflicts as its product does.

    An experiment asks for last-write-wins if its puts are blind, because each would add a sibling.
    For a model that keeps siblings, the clients of both sides read before they write instead,
    unless a setup file describes the workload.
    """
    versions = model_versions(request)
    if not versions:
        return _siblings_for_updates(experiment, request, family)
    overrides = [f"{VERSIONS}={versions}"] if family is Family.LEADERLESS else []
    given = request.setup.settings if request.setup else ()
    is_users = any(path.startswith("workload.") for path in given)
    is_users |= overrides_any(request.overrides, ["workload.kind"])
    if versions == "dvv" and f"{VERSIONS}=lww" in experiment.set and not is_users:
        source = experiment.scenario or experiment.variants[0].scenario
        workload = subtable(scenario_tables(source, experiment.set), "workload")
        if workload.keys().isdisjoint({"kind", "read_before_write"}):
            overrides.append("workload.read_before_write=true")
    return overrides


def keep_stretch(
    request: Request, suite: Suite, experiment: ExperimentTable, variant: VariantTable
) -> Request:
    """Return ``request``, changed so that the suite's own times can be stretched for its leader.

    An experiment with the rule "failover" gets a longer fault instead, and keeps its rate.
    """
    if "failover" in (*experiment.adapt, *variant.adapt):
        return request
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
        if compile_side(source, chosen, variant.side).plan.stretch > 1:
            return replace(request, overrides=["run.stretch=true", *request.overrides])
    return request
