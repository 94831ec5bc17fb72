"""Finds the user's overrides that have no effect on a suite."""

from collections.abc import Sequence
from dataclasses import replace

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.plan.load import overrides_any
from replication.plan.resolution.model_settings import setting_tables
from replication.plan.scenario import unused_setting_notes
from replication.plan.validation.unused_settings import SettingPath
from replication.protocol import Family
from replication.suite.planner.cases import Case
from replication.suite.user_setup.request import Request
from replication.wording.notes import Note

_OBJECTIVE_KEYS = ("workload.arrival.bound", "workload.arrival.percentile")


def unused_override_notes(request: Request, cases: Sequence[Case]) -> list[Note]:
    """Return a warning for the user's settings of systems that no experiment uses."""
    if not request.changes_settings:
        return []
    given = [*request.overrides]
    if request.setup:
        # A file may describe both sides, of which the command line chooses one.
        given += (path for path in request.setup.settings if path.split(".")[0] in request.sides)
    families = {case.family for case in cases if case.scenario and not case.fixed_system}
    scenarios = []
    for case in cases:
        if case.scenario and not case.fixed_system:
            # A suite has settings for several systems, of which only the chosen ones run.
            unused = {}
            for path, reason in case.scenario.unused.items():
                # A case lacks the user's system on the other side, whose own cases decide.
                if path.family != case.family and path.family in families:
                    continue
                is_in_suite = _is_set_by(case.scenario.overrides, path)
                choice = case.scenario.plan.backends.get(Family(path.family))
                is_of_chosen = choice is not None and load_backend(choice.path).name == path.system
                if _is_set_by(given, path) or (is_of_chosen and not is_in_suite):
                    unused[path] = reason
            scenarios.append(replace(case.scenario, unused=unused))
    return unused_setting_notes(scenarios)


def refuse_ineffective_overrides(request: Request, cases: Sequence[Case]) -> None:
    """Raise ConfigError for each ``--set`` that changes none of the experiments that run."""
    planned = [case.scenario for case in cases if case.scenario]
    problems = []
    for override in request.overrides:
        if not _takes_effect(override, request.overrides):
            continue  # the user has replaced it with a later one
        if planned and not any(_takes_effect(override, each.overrides) for each in planned):
            problems.append(f"{override} has no effect: each experiment keeps its own value.")
        elif _is_objective(override) and not any(scenario.plan.steps for scenario in planned):
            text = f"{override} has no effect: no experiment searches for its capacity."
            if any(scenario.plan.slices for scenario in planned):
                text += " workload.slices.latency sets the mean latency of a load in slices."
            problems.append(text)
    if problems:
        raise ConfigError(problems)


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


def _is_set_by(overrides: Sequence[str], path: SettingPath) -> bool:
    """Return whether an override names a setting or its table, in full or abbreviated."""
    keys = [override.partition("=")[0].strip() for override in overrides]
    for system in setting_tables(path.system):
        if any(f".{key}." in f".{path.family}.{system}.{path.name}." for key in keys):
            return True
    return False
