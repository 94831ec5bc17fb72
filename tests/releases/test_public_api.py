"""The names that the user docs of the latest release show still exist (``support/api_snapshot``).

A change that breaks one fails here. Undo it, or make a new parameter or field keyword-only. If
users gain from it, list it in ``earlier/exceptions.toml``, and give the step in the changelog.
"""

from collections.abc import Iterable, Iterator
from inspect import isroutine
from itertools import combinations

import pytest

from tests.support import api_snapshot as snapshot
from tests.support.earlier import LATEST, exceptions

Items = dict[tuple[str, str], list[str]]


def parse(lines: Iterable[str]) -> Items:
    return {(kind, name): details for kind, name, *details in map(str.split, lines)}


RELEASED = parse((LATEST / "names.txt").read_text(encoding="utf-8").splitlines())


@pytest.fixture(scope="module")
def current() -> Items:
    return parse(snapshot.interface_lines())


def signature_breaks(old: list[str], new: list[str]) -> Iterator[str]:
    """Yield what would make a call that was valid for the parameters ``old`` fail or change."""

    def required(parameters: list[str]) -> dict[str, bool]:
        named = (name for name in parameters if not name.startswith("*"))
        return {name.rstrip("="): name[-1] != "=" for name in named}

    def positional(parameters: list[str]) -> list[str]:
        end = next((i for i, name in enumerate(parameters) if name.startswith("*")), None)
        return [*required(parameters[:end])]

    before, now = required(old), required(new)
    if not any(name.startswith("**") for name in new):
        yield from (f"{name} removed" for name in before if name not in now)
    yield from (f"{name} required" for name in now if now[name] and not before.get(name))
    # A removal shifts the later names too. If that counted, its exception would hide an insertion.
    kept = [name for name in positional(old) if name in now]
    if positional(new)[: len(kept)] != kept:
        yield "order"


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
    if old or isroutine(value):
        yield from signature_breaks(old, snapshot.parameters(value))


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
    # The members of a removed class or record need no entries of their own.
    return {item for item in breaks if f"{item.rpartition('.')[0]}: removed" not in breaks}


@pytest.mark.needs("linux")
def test_the_documented_names_exist_but_for_the_listed_exceptions(current: Items) -> None:
    assert find_breaks(RELEASED, current) == exceptions("names")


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
        for column in now.get((a, b), set()) - before
        if column in release["sql", a] or column in release["sql", b]
    }


def test_no_new_column_makes_a_join_ambiguous(current: Items) -> None:
    """Rename the new column. A query for the release names the old one without its table."""
    assert new_ambiguities(RELEASED, current) == set()


def test_an_ambiguous_column_is_detected() -> None:
    changed = RELEASED | {("sql", "findings"): [*RELEASED["sql", "findings"], "unit"]}
    assert "findings, measures: unit" in new_ambiguities(RELEASED, changed)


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
        ("key scenario.cluster nodes colour", ["colour removed"]),
        ("scenario shopping-cart lww colour", ["colour removed"]),
        ("names metrics write-outage colour", ["colour removed"]),
        ("sql runs name colour", ["colour removed"]),
        ("proto replication.v1.GetRequest key:99", ["key:99 removed"]),
    ],
)
def test_each_kind_of_break_is_detected(line: str, expected: list[str], current: Items) -> None:
    name = line.split()[1]
    assert find_breaks(parse([line]), current) == {f"{name}: {problem}" for problem in expected}


def test_the_next_release_promises_only_the_results_that_the_manual_lists(current: Items) -> None:
    records = [f"replication.analysis.findings.{name}" for name in snapshot.RECORDS]
    lines = [*snapshot.python_lines(records), *snapshot.interface_lines()]
    promised = parse(snapshot.promised_lines(lines))
    assert find_breaks(promised, current) == set()
    assert ("sql", "failovers") not in promised
    assert promised["sql", "comparison"] == current["sql", "comparison"]
    section = snapshot.read_page("docs/reference/python-api.md").partition("### Public results")[2]
    names = {name for fields in snapshot.PUBLIC_FIELDS.values() for name in fields}
    names |= {*snapshot.PUBLIC_TABLES, *snapshot.PUBLIC_TABLES["findings"]}
    assert [name for name in names if f"`{name}`" not in section] == []
