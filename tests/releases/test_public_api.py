"""Compares the public API with the snapshot of each release (``tests/support/api_snapshot.py``).

A change that breaks a release's users fails here. Add an alias (``replication/compat.py``), make a
new parameter or dataclass field keyword-only, or, if the old meaning no longer exists, give the
reason in ``tests/earlier/exceptions.toml`` and tell users in ``docs/upgrading.md``.
"""

import re
import sqlite3
import tomllib
from collections.abc import Iterator
from contextlib import closing
from inspect import ismodule, isroutine
from itertools import combinations
from typing import Any

import pytest

from replication import compat
from replication.report.storage.results_db import import_run
from tests.support import api_snapshot as snapshot
from tests.support import findings_sample
from tests.support.paths import ROOT, TESTS, files_in

EARLIER = TESTS / "earlier"
RELEASES = sorted(path.parent.name for path in EARLIER.glob("*/api.txt"))
# 3f521462 restored the columns of the first release, which made some of their joins ambiguous.
BEFORE_RESTORED_COLUMNS = {"4dae28d", "daea6dd", "9aa0de6"}
Items = dict[tuple[str, str], list[str]]


def parse(lines: list[str]) -> Items:
    return {(kind, name): details for kind, name, *details in map(str.split, lines)}


def load(release: str) -> Items:
    return parse(snapshot.read_lines(EARLIER / release / "api.txt"))


@pytest.fixture(scope="module")
def current(tmp_path_factory: pytest.TempPathFactory) -> Items:
    path = tmp_path_factory.mktemp("api") / "results.db"
    import_run(path, "run", findings_sample.nothing_measured())
    with closing(sqlite3.connect(path)) as database:
        sql = [*snapshot.sql_lines(database)]
    names = {name for release in RELEASES for kind, name in load(release) if kind == "command"}
    commands = snapshot.command_lines(also=names)
    return parse([*commands, *snapshot.findings_lines(), *sql, *snapshot.proto_lines()])


def signature_breaks(old: list[str], new: list[str], renamed: dict[str, str]) -> Iterator[str]:
    """Yield what would make a call that was valid for the parameters ``old`` fail or change."""

    def required(parameters: list[str]) -> dict[str, bool]:
        named = (name for name in parameters if not name.startswith("*"))
        return {renamed.get(name.rstrip("="), name.rstrip("=")): name[-1] != "=" for name in named}

    def positional(parameters: list[str]) -> list[str]:
        end = next((i for i, name in enumerate(parameters) if name.startswith("*")), None)
        return [*required(parameters[:end])]

    before, now = required(old), required(new)
    if not any(name.startswith("**") for name in new):
        yield from (f"{name} removed" for name in before if name not in now)
    yield from (f"{name} required" for name in now if now[name] and not before.get(name))
    if any(
        name in now and positional(new)[index : index + 1] != [name]
        for index, name in enumerate(positional(old))
    ):
        yield "order"


def old_keywords(value: Any) -> dict[str, str]:
    function = value.__init__ if isinstance(value, type) else value
    if not hasattr(function, "__wrapped__"):
        return {}
    return compat.KEYWORDS.get(f"{function.__module__}:{function.__qualname__}", {})


def python_breaks(name: str, old: list[str]) -> Iterator[str]:
    try:
        value = snapshot.import_name(name)
    except (ImportError, AttributeError):
        owner, _, member = name.rpartition(".")
        try:
            is_field = member in snapshot.members(snapshot.import_name(owner))
        except (ImportError, AttributeError):
            is_field = False
        if not is_field:
            yield "removed"
        return
    if ismodule(value) and old:
        value = getattr(value, "__call__", None)  # noqa: B004
    if old or isroutine(value):
        yield from signature_breaks(old, snapshot.parameters(value), old_keywords(value))


def command_breaks(old: list[str], new: list[str]) -> Iterator[str]:
    """Yield the options that are gone. Arguments are compared by position, not by name."""
    yield from (f"{word} removed" for word in old if word[0] == "-" and word not in new)
    before, now = ([word[-1] != "=" for word in words if word[0] == "<"] for words in (old, new))
    if len(now) < len(before) or sum(now) > sum(before):
        yield "arguments"


def find_breaks(release: Items, current: Items) -> set[str]:
    breaks = set()
    for (kind, name), old in release.items():
        if kind == "python":
            problems = [*python_breaks(name, old)]
        elif (new := current.get((kind, name))) is None:
            problems = ["removed"]
        elif kind == "command":
            problems = [*command_breaks(old, new)]
        else:
            problems = [f"{detail} removed" for detail in old if detail not in new]
        breaks |= {f"{name}: {problem}" for problem in problems}
    # The members of a removed class need no entries of their own.
    return {item for item in breaks if f"{item.rpartition('.')[0]}: removed" not in breaks}


def exceptions(release: str) -> set[str]:
    listed = tomllib.loads((EARLIER / "exceptions.toml").read_text(encoding="utf-8"))["exception"]
    assert all(exception["reason"] for exception in listed)
    return {item for exception in listed for item in exception.get(release, ())}


@pytest.mark.needs("linux")
@pytest.mark.parametrize("release", RELEASES)
def test_api_of_a_release_is_intact_but_for_the_listed_exceptions(
    release: str, current: Items
) -> None:
    assert find_breaks(load(release), current) == exceptions(release)


def shared_columns(items: Items) -> dict[tuple[str, str], set[str]]:
    """Return the column names that each pair of tables or views has in common."""
    tables = {name: {*columns} for (kind, name), columns in items.items() if kind == "sql"}
    return {(a, b): tables[a] & tables[b] for a, b in combinations(sorted(tables), 2)}


def new_ambiguities(release: Items, current: Items) -> set[str]:
    """Return the released columns that a join of two released tables now has twice."""
    now = shared_columns(current)
    return {
        f"{a}, {b}: {column}"
        for (a, b), before in shared_columns(release).items()
        for column in now[a, b] - before
        if column in release["sql", a] or column in release["sql", b]
    }


@pytest.mark.parametrize("release", sorted({*RELEASES} - BEFORE_RESTORED_COLUMNS))
def test_no_new_column_makes_a_join_ambiguous(release: str, current: Items) -> None:
    """Rename the new column. A query for the release names the old one without its table."""
    assert new_ambiguities(load(release), current) == set()


def test_an_ambiguous_column_is_detected(current: Items) -> None:
    assert "availability, sides: ok" in new_ambiguities(load("9aa0de6"), current)


def test_the_files_of_a_course_import_only_modules_of_a_snapshot() -> None:
    """Students and lecturers keep copies of these files, so their imports must never move."""
    released = {name.rpartition(".")[0] for release in RELEASES for _, name in load(release)}
    imported = set()
    for folder in ("course", "new_course"):
        for path in files_in(ROOT / "replication/lab" / folder, ".py"):
            text = path.read_text(encoding="utf-8")
            imported.update(re.findall(r"^ *(?:from|import) (replication[\w.]*)", text, re.M))
    assert "replication.lab.quorums" in imported
    assert imported <= released


def test_every_release_has_a_snapshot() -> None:
    assert sorted(path.name for path in EARLIER.iterdir() if path.is_dir()) == RELEASES


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("python replication.simulate scenario seed=", []),
        ("python replication.simulate seed scenario", ["order"]),
        ("python replication.simulate scenario=", ["scenario required"]),
        ("python replication.simulate scenario * colour=", ["colour removed"]),
        ("python replication.promises.Promises sentence durable=", ["order"]),
        ("python replication.replica.Replica.nothing self", ["removed"]),
        ("command replication/lab/grade <folder> --out --colour", ["--colour removed"]),
        ("command replication/lab/grade <folder>=", ["arguments"]),
        ("choices replication/simulate/--side leader both", ["both removed"]),
        ("findings run.sides.staleness stale colour", ["colour removed"]),
        ("sql runs name colour", ["colour removed"]),
        ("proto replication.v1.GetRequest key:99", ["key:99 removed"]),
    ],
)
def test_each_kind_of_break_is_detected(line: str, expected: list[str], current: Items) -> None:
    name = line.split()[1]
    assert find_breaks(parse([line]), current) == {f"{name}: {problem}" for problem in expected}
