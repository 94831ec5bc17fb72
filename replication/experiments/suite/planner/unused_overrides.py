"""Refuses the user's settings that have no effect on a suite."""

from collections.abc import Iterator, Sequence

from replication.errors import ConfigError
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.user_setup.request import Request
from replication.plan.load import overridden_settings, overrides_any
from replication.plan.scenario import Scenario
from replication.plan.units import toml_value
from replication.plan.validation.unused_settings import (
    RETRIES,
    SettingPath,
    is_of_running_system,
    unused_setting_problems,
    unused_settings,
    used_settings,
)
from replication.protocol import Family

_OBJECTIVE_KEYS = ("workload.arrival.bound", "workload.arrival.percentile")
_LEVEL_KEYS = ("workload.consistency", "workload.replicas")


def refuse_ineffective_overrides(request: Request, cases: Sequence[Case]) -> None:
    """Raise ConfigError for each setting of the user that no experiment uses."""
    problems = unused_setting_problems(_unused_settings(request, cases))
    problems += _replaced_overrides(request, [case.scenario for case in cases if case.scenario])
    if problems:
        raise ConfigError(problems)


def _unused_settings(request: Request, cases: Sequence[Case]) -> dict[SettingPath, str]:
    """Return the user's settings of systems that no experiment uses, with the reason."""
    scenarios = [case.scenario for case in cases if case.scenario and not case.fixed_system]
    plans = [scenario.plan for scenario in scenarios]
    # The cases of a side decide about its settings, and a side that the user left out is exempt.
    exempt = {side for plan in plans for side in plan.families} | ({*Family} - {*request.sides})
    unused: dict[SettingPath, str] = {}
    for scenario in scenarios:
        reasons = unused_settings(scenario.plan)
        other_sides = exempt - {*scenario.plan.families}
        if paths := [path for path in reasons if path[0] not in other_sides]:
            own = _settings_of_user(request, scenario)
            unused |= {path: reasons[path] for path in paths if path in own}
    used = used_settings(plans) if unused else set()
    return {path: reason for path, reason in unused.items() if path not in used}


def _settings_of_user(request: Request, scenario: Scenario) -> set[SettingPath]:
    """Return the settings that the user expects to take effect; a suite's own ones need not."""
    plan = scenario.plan
    given = {*overridden_settings(plan, request.overrides)}
    of_scenario_file = scenario.unused.keys() - overridden_settings(plan, scenario.overrides)
    # As in a scenario, the command line may disable a setting of the setup file.
    if request.setup is None or overrides_any(request.overrides, _LEVEL_KEYS):
        return given | of_scenario_file
    changed_systems = {path[:2] for path in given}
    entries = [f"{key}={toml_value(value)}" for key, value in request.setup.settings.items()]
    of_setup_file = {
        path
        for path in overridden_settings(plan, entries)
        if path != RETRIES and is_of_running_system(plan, path) and path[:2] not in changed_systems
    }
    return given | of_scenario_file | of_setup_file


def _replaced_overrides(request: Request, planned: Sequence[Scenario]) -> Iterator[str]:
    """Yield a message for each override that the experiments replace or have no use for."""
    for override in request.overrides:
        if not _takes_effect(override, request.overrides):
            continue  # the user has replaced it with a later one
        if planned and not any(_takes_effect(override, each.overrides) for each in planned):
            yield f"{override} has no effect: each experiment keeps its own value"
        elif _is_objective(override) and not any(scenario.plan.steps for scenario in planned):
            text = f"{override} has no effect: no experiment searches for its capacity"
            if any(scenario.plan.slices for scenario in planned):
                text += "; workload.slices.latency sets the mean latency of a load in slices"
            yield text


def _is_objective(override: str) -> bool:
    return overrides_any([override], _OBJECTIVE_KEYS) and "{" not in override


def _takes_effect(override: str, overrides: Sequence[str]) -> bool:
    """Return whether ``overrides`` has one of the user's, and no later one replaces it."""
    key, _, value = (part.strip() for part in override.partition("="))
    if override not in overrides:
        return False
    for other in reversed(overrides):
        path, _, other_value = (part.strip() for part in other.partition("="))
        if f".{path}".endswith(f".{key}"):
            return other_value == value
    return True
