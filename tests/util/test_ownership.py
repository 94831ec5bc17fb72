"""No command changes a file, folder, link or table that the tool did not write."""

import json
import os
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from replication import api
from replication.addons.browser.packages import Packages
from replication.errors import ConfigError
from replication.lab.grading import class_grades
from replication.report.storage.run_directory import RUN_NAME
from replication.util.ownership import (
    MANIFEST,
    OutputFolder,
    is_real_file,
    walk,
    writable_path,
    write_new_file,
)
from tests.support.harness.small_suite import invoke
from tests.support.paths import ROOT, TESTS

SCENARIO = """
title = "Tiny"
question = "Whose files?"
run = { duration = "300ms", warmup = "0s", settle = "100ms" }
cluster = { nodes = 3 }
workload = { clients = 2, arrival = { kind = "open", rate = "20/s" } }
"""
SUITE = 'suite = 1\nseeds = 1\n[[experiment]]\nname = "a"\nscenario = "tiny.toml"\n'
# Many resemble the tool's names, or are the tool's names in another place.
NAMES = [
    *("notes.md", "plots/fig.svg", "plots/a/b.log", "plots/history.jsonl", "n1-old/store.log"),
    *("report.html.bak", "report-2.md", "history-copy.jsonl", "results.new", "record.json.part"),
    *("failover.md", "crash-raft-mine.toml", ".gitignore", "README.md", "my-runs/report.html"),
    *("20200101T000000Z-training-42/run.json", "20200101T000000Z-notes-1/findings.json"),
    *("99999999T999999Z-odd-1/suite.json", "campaigns/mine-1-2-0123abcd.jsonl"),
]


def succeed(*arguments):
    result = invoke(*arguments)
    assert result.exit_code == 0, result.output
    return result


@pytest.fixture(scope="session")
def outputs(tmp_path_factory):
    """A folder with real runs of this release and of earlier ones, a lab and its submission."""
    folder = tmp_path_factory.mktemp("outputs")
    (folder / "tiny.toml").write_text(SCENARIO)
    (folder / "suite.toml").write_text(SUITE)
    options = "--out", folder / "runs", "--workers", 1, "--side", "leader"
    succeed("simulate", folder / "tiny.toml", "--seeds", "1-2", *options)
    succeed("simulate", folder / "suite.toml", *options)
    for run in (TESTS / "earlier").glob("*/run"):
        name = Path(json.loads((run / "findings.json").read_bytes())["folder"]).name
        shutil.copytree(run, folder / "runs" / name)
    succeed("lab", "start", 5, folder / "lab", "--student", "ada")
    shutil.copytree(folder / "lab", folder / "submissions/ada")
    return folder


def state(path):
    if path.is_symlink():
        return "link", os.readlink(path)
    return path.read_bytes() if path.is_file() else "folder" if path.is_dir() else None


def query(database, sql):
    with closing(sqlite3.connect(database)) as connection, connection:
        return connection.execute(sql).fetchall()


class Foreign:
    """Creates the user's things at random places, and remembers them."""

    def __init__(self, rng, outside):
        self.rng, self.outside = rng, outside
        self.paths, self.tables = {}, {}
        self.add_file(outside / "deep/er/precious.log")
        self.add_file(outside / "report.html")

    def remember(self, path):
        self.paths |= {each: state(each) for each in (path, *walk(path))}

    def add_file(self, path):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self.rng.choice(['{"verdict": "good", "runs": 5}', "[1]", "# Mine"]))
        self.remember(path)

    def scatter(self, root, names=NAMES, skipped=()):
        folders = [root, *(path for path in walk(root) if state(path) == "folder")]
        for folder in (folder for folder in folders if folder not in self.paths):
            if any(map(folder.is_relative_to, skipped)):
                continue
            for name in self.rng.sample(names, 3):
                path, kind = folder / name, self.rng.randrange(5)
                if os.path.lexists(folder / Path(name).parts[0]):
                    continue
                if kind < 3:
                    self.add_file(path)
                    continue
                path.parent.mkdir(parents=True, exist_ok=True)
                if kind == 3:
                    path.mkdir()
                else:
                    targets = self.outside, self.outside / "report.html", self.outside / "missing"
                    path.symlink_to(self.rng.choice(targets))
                self.paths[path] = state(path)

    def copy_runs(self, runs):
        for run in [path for path in sorted(runs.iterdir()) if RUN_NAME.fullmatch(path.name)]:
            name = run.name + self.rng.choice(["-keep-2026", "-2", "-copy"])
            if "-compared-" not in name:  # its copy would keep the original runs
                self.remember(shutil.copytree(run, runs / name, symlinks=True))
        link = runs / "20200101T000000Z-linked-1"
        link.symlink_to(self.outside)
        self.paths[link] = state(link)

    def add_table(self, database):
        source = self.rng.choice(["comparison", "runs", "measures"])
        query(database, f"CREATE TABLE my_{source} AS SELECT * FROM {source}")
        query(database, f"CREATE VIEW my_view AS SELECT * FROM my_{source}")
        self.tables[database] = query(database, "SELECT * FROM my_view")
        assert self.tables[database]

    def assert_unchanged(self, command):
        assert [path for path in self.paths if state(path) != self.paths[path]] == [], command
        for database, rows in self.tables.items():
            assert query(database, "SELECT * FROM my_view") == rows, command
        assert len([*walk(self.outside)]) == 4, command


@pytest.mark.long
@pytest.mark.needs("linux")
@pytest.mark.core_cases("1", "2")
@pytest.mark.parametrize("seed", range(1, 21))
def test_no_command_changes_what_the_user_has_put_among_its_outputs(
    seed, outputs, tmp_path, monkeypatch
):
    work = shutil.copytree(outputs, tmp_path / "work", symlinks=True)
    monkeypatch.chdir(work)
    monkeypatch.setattr(class_grades, "check_lab", lambda *_, **__: [])  # it takes seconds
    runs, foreign = work / "runs", Foreign(Random(seed), tmp_path / "outside")
    suite, [first, *_] = (runs / "latest").resolve(), sorted(runs.glob("*-tiny-1"))
    grade = "lab", "grade", "submissions", "--workers", 1, "--unconfined"
    succeed(*grade)
    (work / "new").mkdir()
    own = [path for path in walk(runs) if path.is_file() and path.name != "results.db"]
    foreign.copy_runs(runs)
    for database in (runs / "results.db", suite / "runs/results.db"):
        foreign.add_table(database)
    for name in ("runs", "lab", "grades", "new"):
        foreign.scatter(work / name)
    (work / "submissions/ada/quorum.py").write_text("# submitted again\n")

    for command in [
        ("runs",),
        ("report", first, "--fresh"),
        ("report", suite, "--fresh"),
        ("lab", "start", 1, "new"),
        ("lab", "submit", "lab"),
        grade,
        ("runs", "--delete-older-than", "0s", "--dry-run"),
    ]:
        succeed(*command)
        foreign.assert_unchanged(command)
    assert [path for path in own if not path.exists()] == []

    monkeypatch.setattr("time.time_ns", lambda: 2**62)  # the samples' dates may be in the future
    report = succeed("runs", "--delete-older-than", "1w").stderr
    foreign.assert_unchanged("deletion")
    assert [path for path in own if path.exists()] == []
    assert query(runs / "results.db", "SELECT run FROM runs") == []
    assert query(suite / "runs/results.db", "SELECT run FROM measures") == []
    kept = [work / line.split()[1][:-1] for line in report.splitlines() if line.startswith("kept")]
    for path in (path for path in foreign.paths if path.is_relative_to(suite)):
        assert any(map(path.is_relative_to, kept)), f"{path} was not reported"


SITE_NAMES = [
    *("_static/exam.pdf", "_images/map.png", "browser/extra.js", "slides.zip", "week2.html"),
    *("redis-2025.md", "n7/node.log", "store.log.bak", "token.txt"),
]
NO_PACKAGES = Packages("3.14", "any", [], [])


def scatter_lookalikes(foreign, root):
    """Add the user's things to ``root``, among them edited copies of the files that are there."""
    written = [path for path in walk(root) if is_real_file(path) and path not in foreign.paths]
    for path in foreign.rng.sample(written, min(5, len(written))):
        copy = writable_path(path.with_name(f"my-{path.name}"))
        copy.write_bytes(b"Mine\n" + path.read_bytes())
        foreign.remember(copy)
    foreign.scatter(root, NAMES + SITE_NAMES)


def run_each_twice(commands, foreign, root):
    for command in commands:
        for _ in range(2):
            succeed(*command)
            foreign.assert_unchanged(command)
        scatter_lookalikes(foreign, root)


@pytest.mark.long
@pytest.mark.needs("linux")
@pytest.mark.core_cases("1")
@pytest.mark.parametrize("seed", range(1, 11))
def test_no_command_changes_what_the_user_has_put_into_a_site(seed, tmp_path, monkeypatch):
    """The downloads and Sphinx are replaced, because they take seconds."""

    def write_runtime(folder, *inputs):
        folder.mkdir(parents=True)
        for name in ("main.js", "python.zip.bin"):
            (folder / name).write_text(repr(inputs))

    def build_manual(root, folder, reports, *, browser_pages, labs):
        pages = ["index.html", "genindex.html", *(f"docs/labs/{lab}.html" for lab in labs)]
        for name in (*pages, "_static/record.css", "_images/live.png"):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(f'<link href="_static/record.css">{labs}')
        return []

    monkeypatch.setattr("replication.addons.browser.packages.fetch_packages", lambda _: NO_PACKAGES)
    monkeypatch.setattr("replication.addons.browser.catalogue.make_catalogue", lambda *_: {})
    monkeypatch.setattr("replication.addons.browser.site._write_runtime", write_runtime)
    monkeypatch.setattr("replication.addons.record.site.build_site", build_manual)
    monkeypatch.setattr("replication.addons.record.site.require_sphinx", lambda: None)
    monkeypatch.setattr("replication.addons.record.databases.installed_components", lambda _: {})
    monkeypatch.chdir(ROOT)
    site, course = tmp_path / "site", tmp_path / "course"
    foreign = Foreign(Random(seed), tmp_path / "outside")
    succeed("lab", "new", course)
    site.mkdir()
    shutil.copy(TESTS / "earlier/record-3.json", site / "record.json")
    commands = [
        ("publish", site, "--no-reports", "--lab", 1, "--lab", 5),
        ("publish", site, "--no-manual", "--lab", 5),
        ("publish", site, "--course", course, "--lab", 11),
        ("publish", site, "--course", course, "--lab", 5, "--no-browser"),
        ("record", site, "--systems", "redis"),
        ("record", site, "--systems", "etcd", "--runs", 1),
    ]
    foreign.rng.shuffle(commands)
    exports = [
        ("live", "shopping-cart", "--export", site),
        ("live", "leader-crash", "--seed", 2, "--export", site),
    ]
    last = "publish", site, "--no-manual", "--lab", 1
    run_each_twice([*exports, *commands, last], foreign, site)
    outdated = "_static/record.css", "course.zip", "main.js"
    assert [name for name in outdated if (site / name).exists()] == []
    assert (site / "record.md").is_file(), "the pages of another command are not outdated"


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.core_cases("raft-1")
@pytest.mark.parametrize("seed", range(1, 4))
@pytest.mark.parametrize(
    "system", ["raft", pytest.param("redis", marks=pytest.mark.needs("redis"))]
)
def test_up_and_down_leave_the_files_of_the_user(system, seed, tmp_path):
    runs, foreign = tmp_path / "runs", Foreign(Random(seed), tmp_path / "outside")
    folder = runs / "up" / system
    changed = ("--sync", "off") if system == "raft" else ("--nodes", 3)
    first = ("--nodes", 1) if system == "raft" else ("--nodes", 4)
    # The folder of a database's node is its data directory.
    data = set() if system == "raft" else {folder / f"n{number}" for number in range(1, 5)}
    for options in (first, changed):
        up = "up", system, *options, "--out", runs
        try:
            succeed(*up)
            assert invoke(*up).exit_code == 2, "it is already up"
            foreign.scatter(runs, NAMES + SITE_NAMES, skipped=data)
        finally:
            succeed("down", "--out", runs)
        invoke("down", "--out", runs)
        foreign.assert_unchanged(options)
        foreign.scatter(runs, skipped=data - {folder / "n4"})


def test_an_output_folder_replaces_and_deletes_only_what_it_wrote_unchanged(tmp_path):
    OutputFolder(tmp_path).write({"a": b"1", "old/b": b"1", "old/edited": b"1"})
    (tmp_path / "old/edited").write_bytes(b"mine")
    (tmp_path / "old/c").write_bytes(b"mine")
    OutputFolder(tmp_path).write({"a": b"2"}, outdated=walk(tmp_path / "old"))
    assert sorted(os.listdir(tmp_path / "old")) == ["c", "edited"]
    for name in ("old/edited", "old/c", "old", "old/c/below"):
        with pytest.raises(ConfigError, match="was not written by this command"):
            OutputFolder(tmp_path).write({"a": b"3", name: b"3"})
    assert (tmp_path / "a").read_bytes() == b"2"


def test_a_manifest_of_format_1_is_read(tmp_path):
    shutil.copy(TESTS / "earlier/replication-files-1.json", tmp_path / MANIFEST)
    for name in ("written", "edited", "adopted", "unlisted"):
        (tmp_path / name).write_text("mine" if name == "edited" else "1")
    owned = filter(OutputFolder(tmp_path).owns, walk(tmp_path))
    assert [path.name for path in owned] == ["adopted", "written"]


@pytest.mark.parametrize(("text", "error"), [("{", "delete it"), ('{"format": 2}', "upgrade")])
def test_an_unreadable_manifest_is_refused(text, error, tmp_path):
    (tmp_path / MANIFEST).write_text(text)
    with pytest.raises(ConfigError, match=error):
        OutputFolder(tmp_path)


def test_a_new_file_gets_a_number_only_if_other_text_has_its_name(tmp_path):
    names = [write_new_file(tmp_path / "a.toml", text).name for text in "xyxzy"]
    assert names == ["a.toml", "a-2.toml", "a.toml", "a-3.toml", "a-2.toml"]


@pytest.mark.parametrize(
    ("name", "command"),
    [
        ("new/slow.toml", ("lab", "start", 5, "new")),
        ("lab/results.json", ("lab", "check", "lab")),
        ("lab/ada-05-quorums.zip", ("lab", "submit", "lab")),
        ("autograder.zip", ("lab", "gradescope", 5)),
        ("grades/grades.csv", ("lab", "grade", "submissions")),
        ("grades/ada", ("lab", "grade", "submissions")),
        ("grades/ada/quorum.py", ("lab", "grade", "submissions")),
        ("grades/ada/answers.toml", ("lab", "grade", "submissions")),
        ("grades/ada/grade.json", ("lab", "grade", "submissions")),
        ("runs/latest", ("simulate", "tiny.toml", "--side", "leader")),
    ],
)
def test_a_command_refuses_to_overwrite_a_file_of_the_user(
    name, command, outputs, tmp_path, monkeypatch
):
    ignored = shutil.ignore_patterns("runs")
    monkeypatch.chdir(shutil.copytree(outputs, tmp_path / "work", ignore=ignored))
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text("mine")
    result = invoke(*command)
    assert (result.exit_code, Path(name).read_text()) == (2, "mine")
    assert str(Path(name)) in result.stderr


@pytest.mark.parametrize(
    ("name", "command"),
    [
        ("lab/results.json", ("lab", "check", "lab")),
        ("lab/ada-05-quorums.zip", ("lab", "submit", "lab")),
        (
            "grades/ada/results.json",
            ("lab", "grade", "submissions", "--workers", 1, "--unconfined"),
        ),
    ],
)
def test_a_lab_file_that_is_edited_or_in_no_manifest_is_not_replaced(
    name, command, outputs, tmp_path, monkeypatch
):
    def check_nothing(*_, on_results, **__):
        on_results([])
        return []

    monkeypatch.setattr(class_grades, "check_lab", check_nothing)
    monkeypatch.setattr("replication.lab.checking.graded_parts.check_lab", check_nothing)
    monkeypatch.setattr("replication.lab.student_code.fork_server.start_fork_server", lambda: None)
    ignored = shutil.ignore_patterns("runs")
    monkeypatch.chdir(shutil.copytree(outputs, tmp_path / "work", ignore=ignored))
    invoke(*command)
    Path("submissions/ada/quorum.py").write_text("# submitted again\n")
    assert invoke(*command).exit_code in (0, 1)
    written = Path(name).read_bytes()
    Path(name).write_bytes(written + b"\n")
    assert (invoke(*command).exit_code, Path(name).read_bytes()) == (2, written + b"\n")
    Path(name).write_bytes(written)
    Path(name).with_name(".replication-lab.json").unlink()
    Path("lab/quorum.py").write_text("# edited\n")
    assert (invoke(*command).exit_code, Path(name).read_bytes()) == (2, written)


def test_a_lab_can_start_in_a_repository_with_a_readme(tmp_path):
    (tmp_path / "README.md").write_text("mine")
    assert "README-2.md" in succeed("lab", "start", 5, tmp_path).stdout
    assert (tmp_path / "README.md").read_text() == "mine"
    assert (tmp_path / "README-2.md").read_text(encoding="utf-8").startswith("# Quorums")


def test_grades_that_are_edited_or_in_no_manifest_are_not_replaced(outputs, tmp_path, monkeypatch):
    monkeypatch.setattr(class_grades, "check_lab", lambda *_, **__: [])
    grade = (
        "lab",
        "grade",
        outputs / "submissions",
        "--out",
        tmp_path,
        "--workers",
        1,
        "--unconfined",
    )
    for name in ("grades.csv", "ada/quorum.py"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("submission,student,lab,points,why\n")
        assert invoke(*grade).exit_code == 2
        assert (tmp_path / name).read_text() == "submission,student,lab,points,why\n"
        (tmp_path / name).unlink()
    succeed(*grade)
    with (tmp_path / "grades.csv").open("a") as table:
        table.write("bob,bob,05-quorums,10\n")
    assert invoke(*grade).exit_code == 2
    assert (tmp_path / "grades.csv").read_bytes().rstrip().endswith(b"05-quorums,10")


@pytest.mark.needs("linux")
@pytest.mark.parametrize("name", ["report.md", "findings.json", "junit.xml"])
def test_a_new_analysis_does_not_replace_a_link(name, tmp_path):
    run = shutil.copytree(TESTS / "earlier/3f521462/run", tmp_path / "run")
    (run / name).unlink(missing_ok=True)
    (run / name).symlink_to(tmp_path / "mine")
    with pytest.raises(ConfigError, match=name):
        api.analyse(run)
    assert ((run / name).is_symlink(), (tmp_path / "mine").exists()) == (True, False)
