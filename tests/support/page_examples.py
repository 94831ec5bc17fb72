"""Checks the commands, the TOML files and the Python programs that a page shows."""

import ast
import re
import shlex
import tomllib
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

import click
from click.testing import CliRunner

from replication import api
from replication.addons.decide.needs import make_needs
from replication.addons.engines.attach.system import attached
from replication.cli import expand_aliases, main
from replication.cli.arguments import CommandOptions, resolve_arguments
from replication.errors import ConfigError
from replication.plan.load import find_scenario, find_suite
from tests.support.page_commands import block_commands, inline_commands

# The manual says to install these, or they belong to the reader's application.
OPTIONAL = {"matplotlib", "pandas", "alembic", "django", "sqlalchemy", "shop"}
# Required parts of a scenario, which an example may omit.
REQUIRED_PARTS = {
    "title": 'title = "t"\n',
    "question": 'question = "q"\n',
    "workload": '\n[workload]\narrival = { kind = "closed" }\n',
}


def parse(arguments: list[str]) -> None:
    """Parse a command without running it, and look up its scenarios and systems."""
    rest = [word for word in expand_aliases(arguments) if word not in ("--help", "--all")]
    if rest == ["--version"]:
        return
    context = main.make_context("replication", rest)
    rest = [*context._protected_args, *context.args]
    while isinstance(context.command, click.Group) and rest:
        with context:
            _, command, rest = context.command.resolve_command(context, rest)
        assert command is not None
        context = command.make_context(command.name or "", [*rest], parent=context)
        rest = [*context._protected_args, *context.args]
    if "scenarios" in context.params:
        names = context.params.keys() & {"scenarios", "leader", "leaderless", "side", "resume"}
        given = CommandOptions(command="", **{name: context.params[name] for name in names})
        with context:
            chosen = resolve_arguments(given, one_per_side="resume" not in names)
        context.params["scenarios"] = chosen.scenarios
    for name in context.params.get("scenarios") or [context.params.get("scenario")]:
        if name and ".toml" not in name and not find_suite(name):
            find_scenario(name.partition(":")[0])


def rejected(text: str) -> list[str]:
    """Return each command of a page that the command line rejects, with the reason."""
    problems = []
    in_blocks = block_commands(text)
    for command in [*in_blocks, *inline_commands(text)]:
        # Some commands check while parsing that the reader's own files exist.
        for word in command:
            if re.fullmatch(r"submissions/?|[\w-]+/", word):
                Path(word).mkdir(exist_ok=True)
            elif re.fullmatch(r"[\w-]+\.(toml|zip|sql|csv)", word):
                Path(word).touch()
        try:
            parse(command)
        except (click.ClickException, ConfigError) as error:
            # A sentence may name a command or an option without its arguments.
            lacks_value = isinstance(error, click.MissingParameter | click.BadOptionUsage)
            lacks_subcommand = str(error).startswith("Usage:")
            if command in in_blocks or not (lacks_value or lacks_subcommand):
                problems.append(f"replication {shlex.join(command)}: {error}")
    return problems


def check_toml(text: str, folder: Path) -> None:
    """Assert that an example is a valid scenario, suite, attached cluster or file of needs."""
    path, found = folder / "example.toml", tomllib.loads(text)
    if found.keys() & {"labs", "part", "twist", "model"}:
        return  # tests/lab/definition/test_courses.py builds a course from these
    if "engine" in found:
        path.write_text(text, encoding="utf-8")
        assert attached(str(path)).engine is not None
        return
    if "longest_outage" in found:
        make_needs(found, "example")
        return
    if "suite" in found:
        path.write_text(text, encoding="utf-8")
        result = CliRunner().invoke(main, ["validate", str(path)])
        assert result.exit_code == 0, result.output
        return
    first = "".join(REQUIRED_PARTS[key] for key in ("title", "question") if key not in found)
    rest = "" if "workload" in found else REQUIRED_PARTS["workload"]
    path.write_text(first + text + rest, encoding="utf-8")
    api.load_scenario(path)


def imported(text: str) -> Iterator[tuple[str, list[str]]]:
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Import):
            yield from ((alias.name, []) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield node.module or "", [alias.name for alias in node.names]


def check_python(text: str) -> None:
    """Assert that an example compiles, and that its imports exist."""
    compile(text, "example", "exec")
    for module, names in imported(text):
        if module.partition(".")[0] not in OPTIONAL:
            found = import_module(module)
            __import__(found.__name__, fromlist=names)  # a name may be a submodule
            assert [name for name in names if not hasattr(found, name)] == []
