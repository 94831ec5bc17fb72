"""Swarm profiles: alternative limits, of which each seed draws one.

The keys of ``[swarm]`` are drawn independently. A profile is for values that belong together, such
as a light load with many triggered faults, or hints with no other repair.
"""

from collections.abc import Iterable, Iterator, Mapping
from copy import deepcopy
from random import Random
from typing import Any

from replication.errors import ConfigError
from replication.experiments.fuzz.sampling import Tables, choose
from replication.plan.load import apply_abbreviated_overrides
from replication.plan.resolution.model_settings import subtable
from replication.plan.scenario import Scenario
from replication.plan.schema.simulation import SwarmLimits, SwarmTable
from replication.plan.validation.unused_settings import (
    SettingPath,
    is_of_running_system,
    unused_setting_problems,
)
from replication.protocol import Family

_ALWAYS_DRAWN: Mapping[SettingPath, str] = {
    ("cluster", "nodes"): "nodes",
    ("run", "duration"): "duration",
    ("workload", "clients"): "clients",
    ("workload", "initial_clients"): "clients",
    ("workload", "keys"): "keys",
    ("workload", "arrival"): "rate",
}


def choose_profile(swarm: SwarmTable, system: str, rng: Random) -> tuple[SwarmLimits, str]:
    """Draw one of the profiles for ``system``; return ``swarm`` with its values, and its name.

    Without such a profile, returns ``swarm`` and "".
    """
    offered = [
        profile
        for profile in swarm.profile
        if not profile.systems or system in profile.systems
        for _ in range(profile.weight)
    ]
    if not offered:
        return swarm, ""
    profile = choose(rng, offered)
    keys = profile.model_fields_set & SwarmLimits.model_fields.keys()
    changes = {key: _overlay(getattr(swarm, key), getattr(profile, key)) for key in keys}
    return swarm.model_copy(update=changes), profile.name


def _overlay(base: Any, change: Any) -> Any:
    """Return ``change``; if it is a table, with the keys of ``base`` that it does not set."""
    if not (isinstance(base, dict) and isinstance(change, dict)):
        return change
    return {**base, **{key: _overlay(base.get(key), value) for key, value in change.items()}}


def without_overridden_keys(raw: Mapping[str, Any], overrides: Iterable[str]) -> Tables:
    """Return the scenario without the profiles' values for the ``[swarm]`` keys in ``overrides``.

    So ``--set swarm.nodes=[7]`` applies to every seed.
    """
    tables = deepcopy(dict(raw))
    for override in overrides:
        first, *path = override.partition("=")[0].strip().split(".")
        for table in (
            tables.get("swarm", {}).get("profile", ()) if first == "swarm" and path else ()
        ):
            for key in path[:-1]:
                table = table.get(key, {})
            table.pop(path[-1], None)
    return tables


def require_undrawn_settings(scenario: Scenario) -> None:
    """Raise ConfigError for each override that no seed would use.

    A seed draws the settings in ``[swarm]`` itself, and these may enable the others.
    """
    swarm = subtable(scenario.plan.scenario, "swarm")
    problems = {}
    cluster = subtable(scenario.plan.scenario, "cluster")
    systems = {family.value: cluster[family] for family in Family if family in cluster}
    given, _ = apply_abbreviated_overrides({"cluster": systems}, scenario.overrides)
    for path, key in _drawn_keys(swarm):
        if path[-1] in subtable(given, *path[:-1]):
            problems[path] = f"each seed draws its own; set swarm.{key} instead"
    for path, reason in scenario.unused.items():
        if not (is_of_running_system(scenario.plan, path) and subtable(swarm, *path[:-1])):
            problems[path] = reason
    if problems:
        raise ConfigError(unused_setting_problems(problems))


def _drawn_keys(swarm: Mapping[str, Any]) -> Iterator[tuple[SettingPath, str]]:
    """Yield each key of a scenario that the seeds replace, with its counterpart in ``swarm``."""
    yield from _ALWAYS_DRAWN.items()
    for name in swarm.keys() & {"settle", "operation_timeout"}:
        yield ("run", name), name
    tables: list[SettingPath] = [("workload",)]
    for parent in ("simulation", *Family):
        tables += [(str(parent), name) for name in subtable(swarm, parent)]
    for table in tables:
        for name in subtable(swarm, *table):
            yield (*table, name), ".".join((*table, name))
