"""``runs --delete-older-than`` deletes the tool's runs of every release, and nothing else."""

import json
import os
import shutil
import sqlite3
import time
from contextlib import closing
from pathlib import Path

import pytest

from replication.experiments.batch import execute
from replication.experiments.fuzz.campaign import Campaign, open_journal
from replication.plan.units import parse_duration_ns
from replication.protocol import Family
from replication.report.storage import results_db, run_directory
from replication.report.storage.deletion import COMPARED, COPY, FOREIGN, RUNNING, parse_age_ns
from replication.report.storage.jobs import using_run
from replication.report.storage.run_contents import record_node_files
from replication.util.ownership import OutputFolder, walk
from tests.support import findings_sample as sample
from tests.support.earlier import releases_with
from tests.support.harness.small_suite import invoke
from tests.support.paths import TESTS

SUITES = sorted((TESTS / "earlier").glob("*/suite"))
SAMPLE = TESTS / "earlier/3f521462"
DAY_NS = 86_400 * 10**9
PAGE = """<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">"""  # noqa: E501


@pytest.fixture
def delete(tmp_path, monkeypatch):
    """Delete the runs in ``tmp_path``, much later; return the reason for each thing kept."""

    def run_command(*options, age="1d"):
        with monkeypatch.context() as patch:
            patch.setattr(time, "time_ns", lambda: 2**62)
            result = invoke("runs", "--out", tmp_path, "--delete-older-than", age, *options)
        assert result.exit_code == 0, result.output
        lines = (line.partition(f"{tmp_path}{os.sep}")[2] for line in result.stderr.splitlines())
        return dict(line.replace(os.sep, "/").split(": ") for line in lines if ": " in line)

    return run_command


def add_run(runs, release=SAMPLE):
    """Copy a release's sample run to its original name."""
    name = Path(json.loads((release / "run/findings.json").read_bytes())["folder"]).name
    return shutil.copytree(release / "run", runs / name)


def add_files(folder, *names, text="mine"):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def files(folder):
    return {path.relative_to(folder).as_posix() for path in walk(folder) if path.is_file()}


def row_counts(database):
    """Return the number of rows of each table that has any."""
    with closing(sqlite3.connect(database)) as connection:
        tables = connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'")
        counts = {
            name: connection.execute(f"SELECT count(*) FROM {name}").fetchone()[0]
            for (name,) in tables.fetchall()
        }
    return {name: count for name, count in counts.items() if count}


@pytest.mark.long
@pytest.mark.parametrize("release", releases_with("run"), ids=lambda release: release.name)
def test_a_run_of_every_release_is_deleted_but_not_its_copy(release, tmp_path, delete):
    run = add_run(tmp_path, release)
    copy = shutil.copytree(run, tmp_path / f"{run.name}-keep-2026")
    assert delete() == {copy.name: COPY}
    assert (run.exists(), files(copy)) == (False, files(release / "run"))


@pytest.mark.long
@pytest.mark.parametrize("is_upgraded", [False, True])
@pytest.mark.parametrize("release", releases_with("results.sql"), ids=lambda release: release.name)
def test_the_rows_of_a_run_are_deleted_in_every_schema_but_not_those_of_the_user(
    release, is_upgraded, tmp_path, delete
):
    run, database = add_run(tmp_path, release), tmp_path / "results.db"
    with closing(sqlite3.connect(database)) as connection:
        connection.execute("PRAGMA synchronous = OFF")
        connection.executescript((release / "results.sql").read_text(encoding="utf-8"))
        connection.execute("CREATE TABLE my_archive AS SELECT * FROM comparison")
    if is_upgraded:
        results_db.import_run(database, run.name, run_directory.read_findings(run))
    assert delete() == {}
    assert row_counts(database) == {"my_archive": 2}


def test_notes_inside_a_run_stay_and_are_not_listed_as_a_run(tmp_path, delete):
    run = add_run(tmp_path)
    run_directory.link_latest(run)
    mine = {"my-notes.md", "plots/fig.svg", "leader/n1/why.txt", "failover.md", "plan.json.gz"}
    add_files(run, *mine, "leader/n1/store.log", ".report.html.123")
    reported = {f"{run.name}/{name.removesuffix('/fig.svg')}": FOREIGN for name in mine}
    before = files(tmp_path)
    assert (delete("--dry-run"), files(tmp_path)) == (reported, before)
    assert (delete(), files(run)) == (reported, mine)
    assert (os.listdir(tmp_path), run_directory.list_runs(tmp_path)) == ([run.name], [])


@pytest.mark.parametrize("name", ["run.json", "suite.json", "findings.json", "findings.json.gz"])
@pytest.mark.parametrize("text", ['{"verdict": "valid", "started_unix_ns": 1}', "[", ""])
def test_the_folder_of_another_tool_stays(name, text, tmp_path, delete):
    folder = tmp_path / "20250101T000000Z-training-42"
    add_files(folder, name, "weights.bin", "report.html", text=text)
    assert (delete(), len(files(folder))) == ({folder.name: FOREIGN}, 3)


def test_files_that_the_nodes_wrote_are_deleted_with_the_run(tmp_path, delete):
    run = add_run(tmp_path)
    add_files(run, "leader/n1/state/1.bin")
    record_node_files(run, ["leader"])
    add_files(run, "leader/n1/state/mine.txt")
    delete()
    assert files(run) == {"leader/n1/state/mine.txt"}


@pytest.mark.parametrize("stored", SUITES, ids=lambda path: path.parent.name)
def test_a_suite_of_an_earlier_release_is_deleted_but_not_its_copy(stored, tmp_path, delete):
    original = Path(run_directory.read_findings(stored / "run").folder)
    suite = tmp_path / original.parts[-3]
    shutil.copytree(stored / "run", suite / "runs" / original.name)
    for name in ("suite.json", "findings.json"):
        shutil.copy(stored / name, suite)
    add_files(suite, "clusters/etcd-a1b2c3d4/n1/node.log", ".lock")
    copy = shutil.copytree(suite, tmp_path / f"{suite.name}-keep-1")
    before = files(copy)
    assert (delete(), suite.exists(), files(copy)) == ({copy.name: COPY}, False, before)


@pytest.mark.parametrize("has_manifest", [False, True])
def test_a_decision_is_deleted_with_its_scenarios(has_manifest, tmp_path, delete):
    folder = tmp_path / "20250101T000000Z-decide-1"
    if has_manifest:
        OutputFolder(folder).write({"crash-raft.toml": b""})
    add_files(folder, "crash-raft.toml", text="")
    add_files(folder, "report.html", "findings.json", "crash-raft-mine.toml", text=PAGE)
    later_ns = time.time_ns() + DAY_NS
    os.utime(folder / "crash-raft-mine.toml", ns=(later_ns, later_ns))
    delete()
    assert files(folder) == {"crash-raft-mine.toml"}


def test_runs_stay_as_long_as_their_comparison(tmp_path, delete):
    run = add_run(tmp_path)
    comparison = tmp_path / run.name.replace("small", "small-compared")
    add_files(comparison, "findings.json", text=json.dumps({"verdict": "", "runs": [run.name]}))
    with using_run(comparison):
        assert delete() == {comparison.name: RUNNING, run.name: COMPARED}
    for name in ("thesis", f"{comparison.name}-keep-1"):
        renamed = comparison.rename(tmp_path / name)
        assert delete()[run.name] == COMPARED
        renamed.rename(comparison)
    assert (delete(), os.listdir(tmp_path)) == ({}, [])


@pytest.mark.long
def test_a_sweep_keeps_its_runs_while_it_runs(tmp_path, delete, monkeypatch):
    kept, write_reports = [], execute.write_reports

    def delete_first(folder, findings, **options):
        kept.append(list(delete(age="0s").values()))
        return write_reports(folder, findings, **options)

    monkeypatch.setattr(execute, "write_reports", delete_first)
    short = "--set", "run.duration=200ms", "--set", "run.warmup=0s", "--set", "run.settle=0s"
    options = "--seeds", "1-2", "--side", "leader", "--workers", 1, "--out", tmp_path
    assert invoke("simulate", "steady", *short, *options).exit_code == 0
    assert kept == [[RUNNING], [RUNNING, RUNNING]]
    assert (delete(), os.listdir(tmp_path)) == ({}, ["results.db"])


def test_the_lock_file_of_a_killed_command_protects_nothing(tmp_path, delete):
    add_files(tmp_path, ".job-0123456789abcdef", text=add_run(tmp_path).name)
    assert (delete(), os.listdir(tmp_path)) == ({}, [])


def test_a_campaign_is_deleted_once_it_has_ended(tmp_path, delete):
    journal = tmp_path / "campaigns/storm-1-9-0123abcd.jsonl"
    with open_journal(journal, Campaign("storm", [1], [Family.LEADER]), {}):
        assert delete() == {f"campaigns/{journal.name}.part": RUNNING}
    shutil.copy(journal, journal.with_stem(f"{journal.stem}-keep"))
    add_files(journal.parent, "old-1-2-0123abcd.jsonl", text='{"leader": "a"}\n[1, "leader"]\n')
    add_files(journal.parent, "mine-1-2-0123abcd.jsonl", text='{"a": 1}\n{"a": 2}\n')
    delete()
    assert files(journal.parent) == {f"{journal.stem}-keep.jsonl", "mine-1-2-0123abcd.jsonl"}


def test_a_run_that_cannot_be_deleted_is_named_and_the_others_are_deleted(tmp_path, monkeypatch):
    stuck, other = add_run(tmp_path), add_run(tmp_path, TESTS / "earlier/daea6dd")
    unlink = Path.unlink

    def refuse(path, **options):
        if path == stuck / "leader/history.jsonl":
            raise PermissionError(13, "Permission denied", str(path))
        unlink(path, **options)

    monkeypatch.setattr(Path, "unlink", refuse)
    monkeypatch.setattr(time, "time_ns", lambda: 2**62)
    result = invoke("runs", "--out", tmp_path, "--delete-older-than", "1d")
    assert (result.exit_code, (stuck / "run.json").exists(), other.exists()) == (4, True, False)
    assert "history.jsonl: Permission denied" in result.stderr


def test_only_runs_older_than_the_age_are_deleted(tmp_path):
    run = sample.leader_crash()
    run.versions = {"replication": "1"}
    for days in (13, 15):
        run.started_unix_ns = time.time_ns() - days * DAY_NS
        folder = run_directory.create(tmp_path, run.name, run.seed, run.started_unix_ns)
        run_directory.write_findings(folder, run)
    newer = run_directory.list_runs(tmp_path)[:1]
    result = invoke("runs", "--out", tmp_path, "--delete-older-than", "2w")
    assert run_directory.list_runs(tmp_path) == newer
    # The heading separates the list of runs from that of the deletions.
    assert result.stderr.splitlines()[-1] == f"all runs in {tmp_path}:"


@pytest.mark.parametrize(
    ("text", "days"), [("2w", 14), ("1 week", 7), ("1.5W", 10.5), ("7D", 7), ("1440m", 1)]
)
def test_an_age_may_be_given_in_weeks(text, days):
    assert parse_age_ns(text) == days * DAY_NS


@pytest.mark.parametrize(
    ("age", "hint"),
    [("1M", "1min"), ("1mo", "30d"), ("2 months", "30d"), ("1y", "30d"), ("7", "7d"), ("x", "7d")],
)
def test_an_unclear_age_is_refused(age, hint, tmp_path):
    run = add_run(tmp_path)
    result = invoke("runs", "--out", tmp_path, "--delete-older-than", age)
    assert (result.exit_code, hint in result.stderr, run.exists()) == (2, True, True)


def test_in_a_scenario_a_capital_m_still_means_minutes():
    assert parse_duration_ns("1M") == parse_duration_ns("60s")


def test_a_dry_run_needs_an_age(tmp_path):
    assert invoke("runs", "--out", tmp_path, "--dry-run").exit_code == 2
