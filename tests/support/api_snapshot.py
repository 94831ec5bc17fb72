"""Lists the names and the examples that the user docs of a release show.

Run this script with the Python of an installation of that release, whose checkout is CHECKOUT::

    CHECKOUT/.venv/bin/python -P tests/support/api_snapshot.py tests/earlier/COMMIT

It writes two files into the given folder. ``examples.txt`` has the commands and the blocks of code
of each page, as Markdown. A line of ``names.txt`` is ``KIND NAME [DETAIL...]``:

    python   a name or a member of a class; for a callable, its parameters ("=": has a default)
    command  a command, with its arguments ("=": optional) and options
    choices  the values that an option accepts
    key      a table of a scenario or a suite, with its keys
    scenario a built-in scenario, with its variants
    names    the built-in suites, systems, metrics, checks or faults
    findings a public record of findings.json, with its public fields
    sql      a public table or view of results.db, with its public columns
    proto    a message, enum or service of storage.proto, with its numbered fields or its methods
"""

import inspect
import re
import shlex
import sys
import tomllib
from collections.abc import Iterable, Iterator
from dataclasses import fields, is_dataclass
from enum import Enum
from functools import reduce
from importlib import import_module
from pathlib import Path
from textwrap import dedent
from typing import Any, get_args, get_type_hints

import click

import replication
from replication.analysis.checks import CHECKS
from replication.analysis.findings import RunFindings
from replication.backends.registry import installed_backends, load_backend
from replication.cli import main
from replication.experiments.suite.definition.schema import Suite
from replication.plan.load import list_scenarios, shipped_suites
from replication.plan.metrics import METRICS
from replication.plan.model import FaultKind
from replication.plan.schema.reference import all_reference_tables
from replication.report.storage.results_db import schema_columns
from replication.v1.storage_pb2 import DESCRIPTOR

CHECKOUT = Path(replication.__file__).parents[1]
PACKAGES = ("replication", "leader", "leaderless")
DIAGRAMS = ("picture", "space_time")  # the fields of findings.json that are not public
# The public fields of the findings, and the tables of results.db with their public columns.
PUBLIC_FIELDS = {
    "run": ("name", "seed", "verdict", "answer", "sides", "expectations"),
    "run.expectations": ("side", "verdict", "measure"),
    "run.sides": ("verdict", "findings"),
    "run.sides.findings": ("check", "verdict", "promised", "summary"),
}
PUBLIC_TABLES = {
    **dict.fromkeys(("measures", "comparison", "failover_report", "conflict_report")),
    "findings": ("run", "side", "check_name", "verdict", "promised", "summary"),
}
RECORDS = {"RunFindings": "run", "SideFindings": "run.sides"}
USER_PAGES = (
    "README.md",
    "docs/README.md",
    "docs/guide/*.md",
    "docs/reference/*.md",
    "docs/add-ons/*.md",
    "docs/teaching/*.md",
    "docs/contributing/extend.md",
    "replication/lab/course/*/README.md",
    "replication/lab/definition/sheet_sections/*.md",
    "scenarios/README.md",
)


def read_page(name: str) -> str:
    return (CHECKOUT / name).read_text(encoding="utf-8")


def import_name(name: str) -> Any:
    """Resolve a dotted name as ``from module import name`` does, then any class members."""
    parts = name.split(".")
    end = next((i for i, part in enumerate(parts) if part[0].isupper()), len(parts) - 1)
    module = __import__(".".join(parts[:end]), fromlist=[parts[end]])
    return reduce(getattr, parts[end:], module)


def parameters(function: Any) -> list[str]:
    """Return the parameters of a callable, with "*" before the keyword-only ones."""
    try:
        signature = inspect.signature(function)
    except (TypeError, ValueError):  # not callable, or implemented in C
        return []
    names = []
    for parameter in signature.parameters.values():
        if parameter.kind is parameter.KEYWORD_ONLY and not any(n[0] == "*" for n in names):
            names.append("*")
        stars = {parameter.VAR_POSITIONAL: "*", parameter.VAR_KEYWORD: "**"}.get(parameter.kind, "")
        names.append(stars + parameter.name + ("" if parameter.default is parameter.empty else "="))
    return names


def members(cls: type) -> list[str]:
    """Return the public members that ``cls`` defines or inherits from classes of this project."""
    bases = [base for base in cls.__mro__ if base.__module__.partition(".")[0] in PACKAGES]
    names = {name for base in bases for name in (*vars(base), *inspect.get_annotations(base))}
    return sorted(name for name in names if not name.startswith(("_", "model_")))


def public_names() -> Iterator[str]:
    """Yield the Python names that the section "Public API" of the manual makes public."""
    section = read_page("docs/reference/python-api.md").partition("## Public API")[2]
    section = section.partition("### Public results")[0]
    for module_name, cell in re.findall(r"^\| `([\w.]+)` \| (.*?) \|", section, re.MULTILINE):
        listed = re.findall(r"`(\w+)`", cell)
        module = __import__(module_name, fromlist=listed)
        if module_name == "replication":
            listed += module.__all__
        elif module_name == "replication.errors":
            listed += (name for name, value in vars(module).items() if _is_error(value))
        elif module_name == "replication.protocol":
            signatures = inspect.getsource(module.Core)
            listed += re.findall(r"(?:: |-> |\[)([A-Z]\w+)", signatures)
        for name in listed:
            owner = getattr(getattr(module, name, None), "__module__", module_name)
            if hasattr(module, name) and owner.partition(".")[0] in PACKAGES:
                yield f"{module_name}.{name}"
    for package in PACKAGES[1:]:
        for path in (CHECKOUT / package).glob("*/__init__.py"):
            module = import_module(f"{package}.{path.parent.name}")
            yield from (f"{module.__name__}.{name}" for name in getattr(module, "__all__", ()))


def _is_error(value: object) -> bool:
    return isinstance(value, type) and issubclass(value, Exception)


def python_lines(names: Iterable[str]) -> Iterator[str]:
    for name in names:
        value = import_name(name)
        is_class = isinstance(value, type)
        has_signature = inspect.isroutine(value) or (is_class and not issubclass(value, Enum))
        yield " ".join(["python", name, *(parameters(value) if has_signature else ())])
        constructor = {parameter.rstrip("=") for parameter in parameters(value)}
        for member in members(value) if is_class else ():
            if not (is_dataclass(value) and member in constructor):
                method = getattr(value, member, None)
                detail = parameters(method) if inspect.isroutine(method) else ()
                yield " ".join(["python", f"{name}.{member}", *detail])


def command_lines() -> Iterator[str]:
    """Describe the commands and the options that ``--help`` lists."""

    def walk(command: click.Command, path: str) -> Iterator[str]:
        words = []
        for parameter in command.params:
            if isinstance(parameter, click.Argument):
                words.append(f"<{parameter.name}>" + ("" if parameter.required else "="))
            elif getattr(parameter, "hidden", False):
                continue
            else:
                words += [*parameter.opts, *parameter.secondary_opts]
            if isinstance(parameter.type, click.Choice):
                choices = map(str, parameter.type.choices)
                yield " ".join(["choices", f"{path}/{max(parameter.opts, key=len)}", *choices])
        yield " ".join(["command", path, *words])
        if isinstance(command, click.Group):
            context = click.Context(command)
            for name in command.list_commands(context):
                inner = command.get_command(context, name)
                if inner is not None and not inner.hidden:
                    yield from walk(inner, f"{path}/{name}")

    return walk(main, "replication")


def findings_lines() -> Iterator[str]:
    def records(hint: Any) -> list[Any]:
        return (
            [hint] if is_dataclass(hint) else [r for part in get_args(hint) for r in records(part)]
        )

    def walk(record: Any, path: str) -> Iterator[str]:
        yield " ".join(
            ["findings", path, *(f.name for f in fields(record) if f.name not in DIAGRAMS)]
        )
        for name, hint in get_type_hints(record).items():
            for inner in () if name in DIAGRAMS else records(hint):
                yield from walk(inner, f"{path}.{name}")

    return walk(RunFindings, "run")


def key_lines() -> Iterator[str]:
    """Describe the reference of all scenario keys, and the tables of a suite."""
    keys: dict[str, list[str]] = {}
    for table in all_reference_tables(map(load_backend, installed_backends())):
        keys[f"scenario.{table.path}".removesuffix(".")] = [key.name for key in table.keys]
    schema = Suite.model_json_schema()
    for name, model in {"Suite": schema, **schema["$defs"]}.items():
        keys[f"suite.{name}"] = [*model.get("properties", ())]
    return (" ".join(["key", table, *names]) for table, names in keys.items() if names)


def catalogue_lines() -> Iterator[str]:
    for scenario in list_scenarios():
        variants = tomllib.loads(scenario.path.read_text(encoding="utf-8")).get("variant", ())
        yield " ".join(["scenario", scenario.name, *(variant["name"] for variant in variants)])
    yield " ".join(["names", "suites", *shipped_suites()])
    yield " ".join(["names", "systems", *sorted(installed_backends())])
    yield " ".join(["names", "metrics", *(metric.name for metric in METRICS)])
    yield " ".join(["names", "checks", *(check.name for check in CHECKS)])
    yield " ".join(["names", "faults", *(kind.value for kind in FaultKind)])
    for (_, name), columns in schema_columns().items():
        yield " ".join(["sql", name, *columns])


def proto_lines() -> Iterator[str]:
    def walk(messages: Iterable[Any], enums: Iterable[Any]) -> Iterator[str]:
        for enum in enums:
            yield " ".join(
                ["proto", enum.full_name, *(f"{v.name}:{v.number}" for v in enum.values)]
            )
        for message in messages:
            numbered = (f"{field.name}:{field.number}" for field in message.fields)
            yield " ".join(["proto", message.full_name, *numbered])
            yield from walk(message.nested_types, message.enum_types)

    yield from walk(
        DESCRIPTOR.message_types_by_name.values(), DESCRIPTOR.enum_types_by_name.values()
    )
    for service in DESCRIPTOR.services_by_name.values():
        yield " ".join(["proto", service.full_name, *service.methods_by_name])


def interface_lines() -> Iterator[str]:
    """Yield all lines of a snapshot except for those of Python names."""
    for lines in (command_lines, key_lines, catalogue_lines, findings_lines, proto_lines):
        yield from lines()


def promised_lines(lines: Iterable[str]) -> Iterator[str]:
    """Yield ``lines`` without the fields and columns of results that are only for inspection."""
    for kind, name, *details in map(str.split, lines):
        record = re.fullmatch(r"replication\.analysis\.findings\.(\w+Findings)(?:\.(\w+))?", name)
        if kind == "python" and record:
            # A script reads these records, and does not construct them.
            public = PUBLIC_FIELDS[RECORDS[record[1]]]
            if not record[2]:
                yield from (f"python {name}.{field}" for field in public)
        elif kind in ("findings", "sql"):
            listed = PUBLIC_FIELDS if kind == "findings" else PUBLIC_TABLES
            if name in listed:
                yield " ".join([kind, name, *(listed[name] or details)])
        else:
            yield " ".join([kind, name, *details])


def example_blocks() -> Iterator[str]:
    """Yield a heading for each page, followed by its examples."""
    sys.path.append(str(CHECKOUT))
    from tests.support.page_commands import FENCED, block_commands, inline_commands

    for page in (page for pattern in USER_PAGES for page in sorted(CHECKOUT.glob(pattern))):
        text = page.read_text(encoding="utf-8").replace("{seed}", "1")
        text = re.sub(r"(?m)^.*replication .*\{\{.*\n", "", text)  # a command of a template
        blocks = []
        if commands := [shlex.join(["replication", *words]) for words in block_commands(text)]:
            blocks.append("\n".join(["```sh", *dict.fromkeys(commands), "```"]))
        inline = (f"`{shlex.join(['replication', *words])}`" for words in inline_commands(text))
        blocks += dict.fromkeys(inline)
        for language, code in FENCED.findall(text):
            # The reference of all keys is no example.
            if language in ("python", "toml", "sql") and page.parent.name != "scenarios":
                blocks.append(f"```{language}\n{dedent(code)}```")
        if blocks:
            yield "\n".join([f"## {page.relative_to(CHECKOUT).as_posix()}", *blocks, ""])


if __name__ == "__main__":
    folder = Path(sys.argv[1])
    names = sorted({*promised_lines([*python_lines(public_names()), *interface_lines()])})
    (folder / "names.txt").write_text("\n".join([*names, ""]), encoding="utf-8")
    (folder / "examples.txt").write_text("\n".join(example_blocks()), encoding="utf-8")
