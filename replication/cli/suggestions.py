"""Answers a wrong command, option or name with the command line that was probably meant."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path

import click

from replication.backends.models import load_models
from replication.backends.registry import LIKE, installed_backends, load_backend
from replication.cli.commands import ARGUMENTS, LISTED_COMMANDS
from replication.errors import UnknownName
from replication.protocol import Family
from replication.util.portability import shell_join
from replication.wording.suggestions import closest_name, same_name

# What other tools call our commands.
SYNONYMS = {
    **dict.fromkeys(("list", "ls"), "scenarios"),
    **dict.fromkeys(("bench", "benchmark", "test", "demo"), "compare"),
    **dict.fromkeys(("install", "download"), "systems --get NAME"),
    "start": "up raft",
    "stop": "down",
    "init": "new my-scenario.toml",
    "models": "systems",
    "open": "report --open",
    "metrics": "settings measures",
    "version": "--version",
}
# Subcommands that are typed without their command: that command, and example arguments.
SUBCOMMANDS = {
    **dict.fromkeys(("get", "delete"), ("kv", "KEY")),
    **dict.fromkeys(("put", "cas"), ("kv", "KEY VALUE")),
    "transact": ("kv", "KEY=VALUE..."),
    **dict.fromkeys(("kill", "pause", "partition", "blackhole"), ("fault", "leader")),
    "resume": ("fault", "NODE"),
    **dict.fromkeys(("heal", "switchover", "lag", "delay", "reset-connections"), ("fault", "")),
}
TAKE_SYSTEMS = ("compare", "simulate", "run", "fuzz", "up")
DESCRIBE = ("show", "settings", "validate", "scenarios", "systems")
COMMAND_NAMES = [entry.name for entry in LISTED_COMMANDS]


def _arguments() -> Sequence[str]:
    arguments: Sequence[str] = click.get_current_context().meta[ARGUMENTS]
    return arguments


def corrected_command(changes: Mapping[str, str], command: str | None = None) -> str:
    """Return the current command line with other names, and optionally another ``command``.

    ``changes`` maps an argument, or an item of a list or an option's value, to its replacement:
    any number of words.
    """
    first, *arguments = _arguments()
    words = ["replication", command or first]
    for argument in arguments:
        if argument in changes:
            words += changes[argument].split()
        else:
            parts = re.split("([=,])", argument)
            words.append("".join(changes.get(same_name(p, changes) or p, p) for p in parts))
    return shell_join(words)


def _command_for_name(word: str) -> tuple[str, str] | None:
    """Return what kind of thing ``word`` names, and the command for it; None if it is unknown."""
    from replication.lab.definition.courses import all_labs
    from replication.plan.load import find_suite, shipped_files

    command = _arguments()[0]
    describes = command in DESCRIBE or "--help" in _arguments()
    if name := same_name(word, [*COMMAND_NAMES, "help"]):
        return "command", f"replication {name}" + f" {command}" * (name == "help")
    if name := same_name(word, shipped_files()):
        if find_suite(name):
            return "suite", f"replication compare {name}"
        return "scenario", f"replication {'show' if describes else 'compare'} {name}"
    if name := same_name(word, [*installed_backends(), *(LIKE + m for m in load_models())]):
        if command == "systems" and load_backend(name).engine:
            return "database", f"replication systems --get {name}"
        kind = "model" if name.startswith(LIKE) else "system"
        return kind, f"replication {'settings' if describes else 'compare'} {name}"
    if name := same_name(word, load_models()):
        if command not in TAKE_SYSTEMS:
            return "model", f"replication {'settings' if describes else 'simulate'} {LIKE}{name}"
        models = {name: LIKE + name for name in load_models() if name not in installed_backends()}
        return "model", corrected_command(models)
    for lab in all_labs():
        if same_name(word, (lab.name, lab.name.partition("-")[2])):
            return "lab", f"replication lab {lab.number}"
    if "=" in word and command in TAKE_SYSTEMS:
        return "setting", corrected_command({word: f"--set {word}"})
    return None


def _command_for_term(word: str) -> tuple[str, str] | None:
    """Like ``_command_for_name``, for the many short names of checks, metrics and settings."""
    from replication.analysis.analyse import known_checks
    from replication.plan.metrics import find_metric

    if word in known_checks():
        return "check", "replication checks"
    if find_metric(word):
        return "metric", f"replication settings {word}"
    return ("setting", f"replication settings {word}") if _is_setting(word) else None


def _is_setting(word: str) -> bool:
    from replication.plan.schema.reference import all_reference_tables, select_tables

    return bool(select_tables(all_reference_tables(map(load_backend, installed_backends())), word))


def _command_for_topic(word: str) -> str | None:
    """Return the command that shows a textbook's topic, such as "gossip" or "merkle"."""
    from replication.plan.scenario_topics import TEXTBOOK_TOPICS

    def words(text: str) -> set[str]:
        return {each.removesuffix("s") for each in re.findall(r"[a-z]{4,}", text.lower())}

    found = _command_for_name(word)
    if found and found[0] != "lab":
        return None
    for topic, arguments in TEXTBOOK_TOPICS.items():
        if words(word) and words(word) <= words(topic):
            return f"replication simulate {arguments}"
    return None


def _settings_for_option(name: str) -> list[str]:
    """Return the keys that ``--set`` accepts for an option's name, with this command's systems."""
    from replication.plan.schema.reference import all_reference_tables, select_tables
    from replication.plan.schema.tables import ClusterSection

    known = [*installed_backends(), *(LIKE + model for model in load_models())]
    words = [word for argument in _arguments() for word in re.split("[=,]", argument)]
    named = [load_backend(word) for word in words if word in known]
    for family in Family:
        if all(backend.family is not family for backend in named):
            named.append(load_backend(getattr(ClusterSection(), family)))
    tables = all_reference_tables(named)
    keys = (name, f"{name}_min", f"{name}_max")
    return [key for key in keys if select_tables(tables, key)]


def explain_unknown_name(error: UnknownName) -> str:
    """Return the message for ``error``, with the right command if its name is of another kind."""
    if _arguments()[0] in TAKE_SYSTEMS and (command := _command_for_topic(error.name)):
        return f"{error.problem}\n{error.name} is a topic. Try: {command}"
    if found := _command_for_name(error.name):
        return f"{error.problem}\n{error.name} is a {found[0]}. Try: {found[1]}"
    if _arguments()[0] != "lab" and (found := _command_for_term(error.name)):
        return f"{error}\n{error.name} is a {found[0]}. Try: {found[1]}"
    return str(error)


def explain_unknown_command(word: str, rest: Sequence[str]) -> str:
    """Return the message for the first argument ``word``, which is not a command."""
    problem = f"No such command '{word}'."
    if word in SUBCOMMANDS:
        command, example = SUBCOMMANDS[word]
        return f"{problem} Try: replication {command} {word} {shell_join(rest) or example}".rstrip()
    if word in SYNONYMS:
        listed = word in ("list", "ls") and rest and closest_name(rest[0], COMMAND_NAMES)
        return f"{problem} Try: replication {listed or SYNONYMS[word]}"
    if Path(word).suffix and Path(word).is_file():
        command = "simulate" if word.endswith(".toml") else "check"
        return f"{problem} Try: {shell_join(['replication', command, word, *rest])}"
    meant = closest_name(word, COMMAND_NAMES)
    found = None if same_name(word, COMMAND_NAMES) else _command_for_name(word)
    if found := found or (None if meant else _command_for_term(word)):
        kind, command = found
        if kind in ("scenario", "suite", "system", "model") and rest and "--help" not in rest:
            command = f"{command} {shell_join(rest)}"
        return f"{problem} {word} is a {kind}. Try: {command}"
    hint = f"Did you mean '{meant}'?" if meant else "`replication --help` lists the commands."
    return f"{problem} {hint}"


def _explain_unknown_option(option: str, context: click.Context) -> str:
    """Return the message for an ``option`` that the command of ``context`` does not have."""
    problem, word = f"No such option '{option}'.", option.lstrip("-")
    options = {
        name.removeprefix("--"): parameter
        for parameter in context.command.get_params(context)
        if isinstance(parameter, click.Option)
        for name in parameter.opts
        if name.startswith("--")
    }
    for name, parameter in options.items():
        if isinstance(parameter.type, click.Choice) and word in parameter.type.choices:
            return f"{problem} Try: --{name} {word}"
    if word == "simulate" and "control" in options:
        return f"{problem} Try: {corrected_command({option: ''}, word)}"
    if "leader" in options and same_name(word, installed_backends()):
        return f"{problem} Try: {corrected_command({option: word})}"
    setting = word.replace("-", "_")
    if "set" in options and (keys := _settings_for_option(setting)):
        overrides = " ".join(f"--set {key}=VALUE" for key in keys)
        separator = "\n" if len(keys) > 1 else " "
        return f"{problem} {setting} is a setting.{separator}Try: {overrides}"
    if "set" in options and _is_setting(setting):
        command = f"replication settings {setting}"
        return f"{problem} {setting} is a setting of another system.\nTry: {command}"
    if meant := closest_name(word, options, cutoff=0.65):
        return f"{problem} Did you mean '--{meant}'?"
    if found := _command_for_name(word):
        return f"{problem} {word} is a {found[0]}. Try: {found[1]}"
    return f"{problem} `{context.command_path} --help` lists the options."


def explain_usage_error(error: click.UsageError) -> str | None:
    """Return a better message for an unknown option or a surplus name, or None if there is none."""
    if isinstance(error, click.NoSuchOption) and error.ctx:
        return _explain_unknown_option(error.option_name, error.ctx)
    surplus = re.fullmatch(r"Got unexpected extra arguments? \((.*)\)", error.message)
    for word in surplus[1].split() if surplus else ():
        if found := _command_for_name(word):
            return f"{error.message}\n{word} is a {found[0]}. Try: {found[1]}"
    return None
