"""The examples in the user docs of the latest release still work (``support/api_snapshot``)."""

import re
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from shutil import copy

import pytest

from replication import api
from replication.report.storage.results_db import import_run
from replication.report.storage.run_directory import read_findings
from tests.support.earlier import LATEST, RELEASE_0_12, exceptions, restore_database
from tests.support.harness.shell import Shell
from tests.support.page_commands import FENCED
from tests.support.page_examples import check_python, check_toml, rejected

_, *SECTIONS = re.split(
    r"^## (\S+\.md)\n", (LATEST / "examples.txt").read_text(encoding="utf-8"), flags=re.MULTILINE
)
PAGES = dict(zip(SECTIONS[::2], SECTIONS[1::2], strict=True))


def blocks(page: str, language: str) -> list[str]:
    return [code for found, code in FENCED.findall(PAGES[page]) if found == language]


def examples(language: str) -> Iterator[object]:
    """Yield each block that is no exception. Its name is such as "README.md: toml 1"."""
    for page in PAGES:
        for number, code in enumerate(blocks(page, language), 1):
            if (name := f"{page}: {language} {number}") not in exceptions("examples"):
                yield pytest.param(code, id=name)


@pytest.mark.long
def test_the_commands_are_accepted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    problems = [problem for text in PAGES.values() for problem in rejected(text)]
    commands = {problem.partition(": ")[0] for problem in problems}
    listed = {name for name in exceptions("examples") if name.startswith("replication ")}
    assert commands == listed, problems


@pytest.mark.parametrize("text", [*examples("toml")])
def test_the_files_are_valid(text: str, tmp_path: Path) -> None:
    check_toml(text, tmp_path)


@pytest.mark.parametrize("text", [*examples("python")])
def test_the_programs_resolve_their_imports(text: str) -> None:
    check_python(text)


@pytest.mark.long
@pytest.mark.parametrize("query", [*examples("sql")][:-1])  # the last one lists the columns
def test_the_queries_give_the_rows_that_they_gave(query: str, tmp_path: Path) -> None:
    def rows(path: Path) -> list[tuple[object, ...]]:
        with closing(sqlite3.connect(path)) as database:
            own = query.replace("leader-crash", "small").replace("'violated'", "'valid'")
            return sorted(database.execute(own), key=repr)

    run = read_findings(RELEASE_0_12 / "run")
    import_run(tmp_path / "new.db", Path(run.folder or "").name, run)
    released = rows(restore_database(RELEASE_0_12, tmp_path / "old.db"))
    assert rows(tmp_path / "new.db") == released != []


@pytest.mark.long
def test_the_script_simulates(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    exec(blocks("docs/reference/python-api.md", "python")[0], {})
    assert re.search(r"^Raft valid [\d.]+ ms$", capsys.readouterr().out, re.MULTILINE)


@pytest.mark.long
def test_the_protocol_runs_with_its_invariants(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    [invariants] = (c for c in blocks("docs/contributing/extend.md", "python") if "Invariants" in c)
    protocol = (LATEST / "copies.py.txt").read_text(encoding="utf-8")
    (tmp_path / "released_copies.py").write_text(protocol + invariants, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    chosen = ["cluster.leaderless=released_copies:backend"]
    found = api.simulate(api.load_scenario(LATEST / "small.toml", chosen), runs=tmp_path)
    assert found.sides["leaderless"].operations["ok"] > 0
    [problem] = found.sides["leaderless"].problems
    assert "has forgotten keys" in problem, "the protocol stores nothing on disk"


@pytest.mark.long
@pytest.mark.processes
def test_the_template_of_an_adapter_runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    copy(LATEST / "adapter_template.py.txt", tmp_path / "released_adapter.py")
    monkeypatch.syspath_prepend(tmp_path)
    chosen = ["cluster.leader=released_adapter:backend", "nodes=3", "duration=2s", "warmup=500ms"]
    side = api.run(api.load_scenario("steady", chosen), ["leader"], 1, tmp_path).sides["leader"]
    assert (side.problems, side.operations["ok"] > 0) == ([], True)


@pytest.mark.long
@pytest.mark.processes
def test_the_clients_read_and_write(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    shell = Shell(tmp_path / "runs")
    try:
        address = re.findall(r"127\.0\.0\.1:\d+", shell.output("up raft --nodes 1"))[0]
        monkeypatch.setattr(sys, "argv", ["client.py", address])
        store, *stubs = blocks("docs/reference/grpc-api.md", "python")
        exec(store.replace("127.0.0.1:7000", address), {})
        exec("".join(stubs), {})
    finally:
        shell.output("down")
    assert capsys.readouterr().out == "b'milk'\n[b'green']\n[b'red']\n"
