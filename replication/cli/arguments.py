"""Sorts the arguments of ``compare`` and the commands like it into systems and scenarios.

A file or a built-in scenario takes precedence over a system of the same name, so that installing a
system never changes the meaning of a command line.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from importlib.util import find_spec
from pathlib import Path

from replication.backends.models import load_models
from replication.backends.registry import (
    ATTACH,
    LIKE,
    PROGRAM,
    installed_backends,
    load_addon,
    load_backend,
    model_of,
)
from replication.cli.options import TEXT
from replication.cli.printing import echo
from replication.cli.suggestions import corrected_command
from replication.errors import ConfigError, UnknownName
from replication.experiments.batch.options import RunOptions
from replication.plan.load import find_suite, shipped_files, split_variant
from replication.protocol import Backend, Family
from replication.util.portability import is_linux
from replication.wording.phrases import join_names
from replication.wording.suggestions import closest_name, same_name

SEPARATORS = ("vs", "vs.", "versus", "and")
SIDES = {**{family.value: family for family in Family}, "leader-based": Family.LEADER}


@dataclass(frozen=True, slots=True, kw_only=True)
class CommandOptions(RunOptions):
    """``RunOptions``, and the options that only the command line has."""

    runs: Path = Path("runs")
    side: str | None = None  # ``resolve_arguments`` turns it into ``sides``
    output: str = TEXT
    brief: bool = False
    quiet: bool = False


def resolve_arguments(
    options: CommandOptions, *, named_only: bool = False, one_per_side: bool = False
) -> CommandOptions:
    """Return ``options`` with the systems moved from ``scenarios`` to the option of their family.

    Both sides run, unless --side or the arguments name one, or the arguments name several systems
    of just one family. With ``named_only``, one system is enough. ``one_per_side`` is for a command
    that runs no sweeps, and so refuses several systems of one family.
    """
    side, given = options.side, options.systems
    systems = {family: _option_systems(family, given.get(family), side) for family in Family}
    scenarios, sides, named = [], set(), []
    for word in options.scenarios:
        if _is_scenario(word):
            scenarios.append(word)
        elif name := same_name(word, SIDES):
            sides.add(SIDES[name])
        elif word.lower() in SEPARATORS:
            continue
        elif found := _argument_systems(word):
            named += found
        else:
            scenarios.append(word)  # loading it reports the error
    for name, family in named:
        systems[family] = [*dict.fromkeys([*systems[family], name])]
    lists = {family: ",".join(systems[family]) or None for family in Family}
    several = [family for _, family in named if len(systems[family]) > 1]
    if several and one_per_side:
        raise ConfigError([f"expected one system for each cluster, not {lists[several[0]]}"])
    if several and not (options.resume or replace(options, scenarios=scenarios).built_in_page):
        scenarios = _one_scenario(scenarios, several[0], systems[several[0]])
    families = tuple(Family)
    if side is not None:
        families = (Family(side),)
    elif sides or several or (named and named_only):
        families = tuple(family for family in Family if family in sides or systems[family])
    return replace(
        options,
        scenarios=tuple(scenarios),
        sides=families,
        leader=lists[Family.LEADER],
        leaderless=lists[Family.LEADERLESS],
    )


def single_scenario(options: RunOptions, default: str) -> str:
    """Return the scenario of resolved ``options``, for a command that takes at most one."""
    names = options.scenarios or [default]
    if len(names) > 1:
        raise ConfigError([f"expected one scenario, not {join_names(names)}"])
    return names[0]


def _is_scenario(word: str) -> bool:
    """Return whether ``word`` is a file or a built-in scenario or suite, with any variant."""
    if Path(word).is_file():
        if word in installed_backends():
            option = f"--{load_backend(word).family} {word}"
            echo(f"reading the file {word}; for the system, use {option}", err=True)
        return True
    name = split_variant(word)[0]
    return Path(name).is_file() or same_name(name, shipped_files()) is not None


def _is_registered_form(name: str) -> bool:
    """Return whether ``name`` is a plain name or a model, rather than a path or an import path."""
    return re.fullmatch(rf"({LIKE})?[\w-]+", name) is not None


def _option_systems(family: Family, text: str | None, side: str | None) -> list[str]:
    """Return the systems of ``--leader`` or ``--leaderless``; refuse the wrong family."""
    names = _split_systems(text or "")
    for name in names:
        if side in (None, family) and _is_registered_form(name):
            backend = load_backend(name)
            if backend.family is not family:
                command = re.sub(r"--leader(less)?[ =]| --side[ =]\S+", "", corrected_command({}))
                raise ConfigError([f"{name} is {backend.family.adjective}. Try: {command}"])
    return names


def _argument_systems(word: str) -> list[tuple[str, Family]]:
    """Return the systems that ``word`` lists, or none if it is probably meant as a scenario.

    Raises ConfigError if it is probably meant as a system, but is not one.
    """
    if word.startswith(PROGRAM):
        problem = f"{word} can be leader-based or leaderless"
        raise ConfigError([f"{problem}. Try: {corrected_command({word: f'--leader {word}'})}"])
    if word.startswith(ATTACH):
        return [(word, load_backend(word).family)]
    names = _split_systems(word)
    if not all(map(_is_system, names)):
        return []
    return [(name, load_backend(name).family) for name in names]


def _is_system(name: str) -> bool:
    if name.startswith(LIKE):
        return True
    if re.fullmatch(r"\w[\w.]*:\w+", name):
        return find_spec(name.partition(":")[0].partition(".")[0]) is not None
    if not _is_registered_form(name):
        return False
    systems = [*installed_backends(), *load_models()]
    meant = closest_name(name, [*systems, *shipped_files()])
    if meant is None:
        hint = "; `replication scenarios` and `replication systems` list them"
        raise UnknownName(name, f'no scenario, file or system "{name}"', hint)
    return meant in systems


def _split_systems(text: str) -> list[str]:
    """Split a list at its commas; a system or model gets its registered spelling."""
    known = [*installed_backends(), *(LIKE + name for name in load_models())]
    return [same_name(name, known) or name for item in text.split(",") if (name := item.strip())]


def _one_scenario(scenarios: list[str], family: Family, systems: Sequence[str]) -> list[str]:
    """Return the scenario in which to compare several ``systems`` of one family."""
    if len(scenarios) == 1 and not find_suite(scenarios[0]):
        return scenarios
    has_database = any(_database(name) for name in systems)
    default = "real-crash" if has_database else "leader-crash"
    problem = f"{join_names(systems)} are {family.adjective}"
    problem += ", and a suite has one system of each family"
    if not scenarios:
        echo(f"{problem}; running the scenario {default} instead", err=True)
        return [default]
    kept = next((name for name in scenarios if not find_suite(name)), default)
    command = corrected_command({**dict.fromkeys(scenarios, ""), scenarios[0]: kept})
    raise ConfigError([f"{problem}.", f"Compare them in one scenario: {command}"])


def _database(name: str) -> Backend | None:
    """Return the backend ``name`` if it is a real database that a run starts."""
    backend = load_backend(name) if name in installed_backends() else None
    return backend if backend and backend.engine else None


def _chosen_databases(options: RunOptions, families: Sequence[str]) -> dict[str, Backend]:
    names = (name for family in families for name in options.systems.get(family, "").split(","))
    return {name: backend for name in names if (backend := _database(name))}


def refuse_databases(options: RunOptions, families: Sequence[str]) -> None:
    """Raise ConfigError, with the alternatives, if a real database is chosen for a simulation."""
    databases = [*_chosen_databases(options, families)]
    if not databases:
        return
    reason = "it is a real database" if len(databases) == 1 else "they are real databases"
    lines = [f"{join_names(databases)} cannot be simulated: {reason}."]
    models = {name: model for name in databases if (model := model_of(name))}
    is_fuzzing = options.command == "fuzz"
    if len(models) == len(databases):
        command = corrected_command(models, "fuzz" if is_fuzzing else "simulate")
        # A setup file may have chosen the database.
        command += "".join(f" {model}" for model in models.values() if model not in command)
        lines.append(f"Simulate a model: {command}")
    if is_linux() and not is_fuzzing:
        command = corrected_command({}, "compare")
        lines.append(f"Run the database: {re.sub(r' --workers[ =][^ ]+', '', command)}")
    raise ConfigError(lines)


def require_installed(options: RunOptions, families: Sequence[str]) -> None:
    """Raise ConfigError, with the command that installs it, if a chosen database cannot start."""
    problems: list[str] = []
    for backend in _chosen_databases(options, families).values():
        problems += load_addon("engines.install.preflight:missing_prerequisites")(backend, 1)
    if problems:
        raise ConfigError(problems)
