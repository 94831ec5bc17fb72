"""What a suite keeps of its runs, one section alone, and the deletion of old runs."""

import re
import shlex
import shutil
import sqlite3
from contextlib import closing

import pytest

from replication.experiments.suite import execute
from replication.experiments.suite.results import read_results
from replication.report.storage.run_directory import list_runs, read_findings
from tests.support.harness.small_suite import SUITE, findings_only, invoke

SECTION = """
[[section]]
title = "Only the quorum"
result = [{ metric = "write-p99", of = ["crash.w2"] }]
"""


def simulate(suite_file, *options):
    runs = suite_file.parent / "runs"
    result = invoke("simulate", suite_file, "--out", runs, "--workers", 1, *options)
    assert result.exit_code == 0, result.output
    return (runs / "latest").resolve()


def runs_in(database, table="runs"):
    with closing(sqlite3.connect(database)) as connection:
        return {run for (run,) in connection.execute(f"SELECT run FROM {table}")}


def test_a_small_suite_keeps_the_pages_and_histories_of_its_runs(finished):
    _, folder = finished
    pages = re.findall(r'href="(runs/[^"]+)"', (folder / "report.html").read_text())
    assert len(pages) == 7
    assert all((folder / page).is_file() for page in pages)
    assert invoke("check", (folder / pages[0]).parent).exit_code == 0


@pytest.mark.long
def test_in_a_large_suite_a_run_keeps_only_its_findings_and_its_command(suite_file, monkeypatch):
    monkeypatch.setattr(execute, "SIMULATIONS_WITH_FILES_MAX", 1)
    folder = simulate(suite_file, "--seed", 1, "--side", "leader")
    runs = [folder / "runs" / name for name in read_results(folder).runs()]
    kept = [{path.name for path in run.iterdir()} for run in runs]
    assert kept == [{"findings.json.gz", "plan.json"}] * 2
    assert read_findings(runs[0]).again in invoke("check", runs[0]).stderr
    assert runs_in(folder / "runs/results.db", "measures") == {run.name for run in runs}
    assert not re.search(r'href="[^#]', (folder / "report.html").read_text())

    files, report = sorted(folder.rglob("*")), (folder / "report.md").read_text()
    assert invoke("report", folder, "--fresh").exit_code == 0
    assert (sorted(folder.rglob("*")), (folder / "report.md").read_text()) == (files, report)


@pytest.mark.long
def test_the_runs_of_a_large_suite_can_be_compared(suite_file, monkeypatch):
    monkeypatch.setattr(execute, "SIMULATIONS_WITH_FILES_MAX", 1)
    third = '[[experiment.variant]]\nname = "w3"\nside = "leaderless"\nneeds.w = 3\n'
    suite_file.write_text(SUITE.replace("[[conclusion]]", f"{third}[[conclusion]]", 1))
    folder = simulate(suite_file, "--seed", 1, "--side", "leaderless")
    cases = read_results(folder).cases
    runs = [folder / "runs" / cases[f"crash.w{w}"].runs["simulated"][0] for w in (2, 3)]
    result = invoke("report", *runs, "--out", suite_file.parent / "runs")
    assert result.exit_code == 0, result.output
    assert "W=3" in result.stdout


@pytest.mark.long
def test_each_row_of_the_database_has_its_case_and_a_true_title(suite_file):
    suite_file.write_text(SUITE.replace("control = true", 'control = true\nset = ["expect=[]"]'))
    with findings_only():
        folder = simulate(suite_file, "--seed", 1, "--nodes", 5, "--set", "r=1")
    query = """SELECT experiment, variant, case_label, node_count, n, w, r, runs.title
               FROM comparison JOIN runs USING (run) ORDER BY variant, control"""
    with closing(sqlite3.connect(folder / "runs/results.db")) as connection:
        rows = connection.execute(query).fetchall()
    assert [row[:-1] for row in rows] == [
        ("crash", "leader", "", 5, None, None, None),
        ("crash", "leader", "no fault", 5, None, None, None),
        ("crash", "w2", "W=2", 5, 3, 2, 1),
        ("crash", "w2", "no fault", 5, 3, 2, 1),
    ]
    names = [row[-1].rpartition(": ")[2] for row in rows]
    assert names == ["Raft", "Raft, no fault", "Dynamo, W=2", "Dynamo, no fault"]


@pytest.mark.long
def test_every_run_keeps_its_files_on_request(suite_file, monkeypatch):
    monkeypatch.setattr(execute, "SIMULATIONS_WITH_FILES_MAX", 1)
    folder = simulate(suite_file, "--seed", 1, "--keep-runs")
    for pattern in ("report.html", "findings.json", "*/history.jsonl"):
        assert len([*folder.glob(f"runs/2*/{pattern}")]) == 4


@pytest.mark.long
def test_repeated_sections_all_run_in_the_order_of_the_suite(suite_file):
    unneeded = '[[section]]\ntitle = "Other"\n'
    suite_file.write_text(SUITE + unneeded + SECTION)
    options = ["--section", "only", "--section", "failover", "--section", "Only the", "--seed", 1]
    with findings_only():
        results = read_results(simulate(suite_file, *options))
    assert [section.title for section in results.suite.section] == ["Failover", "Only the quorum"]
    assert "--section only --section failover" in results.command


@pytest.mark.long
def test_a_section_alone_runs_only_its_cases_and_has_the_same_figures(suite_file, finished):
    unneeded = '[[experiment]]\nname = "other"\nscenario = "steady"\n'
    suite_file.write_text(SUITE + SECTION + unneeded)
    with findings_only():
        results = read_results(simulate(suite_file, "--section", "only the"))
    assert [section.title for section in results.suite.section] == ["Only the quorum"]
    assert [*results.cases] == ["crash.leader", "crash.w2"], "the leader's node is the target"
    whole = read_results(finished[1]).series["crash.w2"]
    writes = [[run.side.writes for run in s.runs] for s in (results.series["crash.w2"], whole)]
    assert writes[0] == writes[1]


@pytest.mark.long
@pytest.mark.parametrize(
    ("old", "new", "options"),
    [
        ("dynamo.w=2", "dynamo.ww=2", ()),
        ("dynamo.w=2", "dynamo.w=2", ("--set", "raft.hartbeat=20ms")),
        ("seeds = 2", 'introduction = "It took {crash.raft.write-outage}."', ()),
        ("seeds = 2", 'introduction = "The nodes {n1, n2} fail."', ()),
        ("control = true", f"control = true\nseeds = 20\nchoices = {['rate=9/s'] * 20}", ()),
    ],
)
def test_validate_and_a_run_reject_the_same(suite_file, old, new, options):
    variants = "".join(f'[[experiment.variant]]\nname = "v{n}"\nside = "leader"\n' for n in "12")
    text = SUITE.replace("[[conclusion]]", f"{variants}[[conclusion]]", 1)
    suite_file.write_text(text.replace(old, new))
    runs = suite_file.parent / "runs"
    validated = invoke("validate", suite_file, *options)
    simulated = invoke("simulate", suite_file, "--out", runs, *options)
    assert (validated.exit_code, simulated.exit_code, runs.exists()) == (2, 2, False)
    assert validated.stderr == simulated.stderr


@pytest.mark.long
def test_the_command_of_a_run_reproduces_settings_with_commas(suite_file, tmp_path):
    settings = ["cluster.leader=primary_backup", "priority=n2, n1", "rate=1,200/m", "fault=[]"]
    experiment = f'name = "a"\nscenario = "crash.toml"\nset = {settings}'
    suite_file.write_text(f"suite = 1\nseeds = 1\n[[experiment]]\n{experiment}\n")
    [run] = read_results(simulate(suite_file, "--side", "leader")).runs().values()
    invoke(*shlex.split(run.command)[1:], "--out", tmp_path / "again")
    [again] = list_runs(tmp_path / "again")
    side = read_findings(again.folder).sides["leader"]
    assert (side.settings, side.writes) == (run.side.settings, run.side.writes)


def test_only_old_runs_of_this_tool_are_deleted_with_their_rows(finished, tmp_path):
    runs = shutil.copytree(finished[1] / "runs", tmp_path / "runs", symlinks=True)
    foreign = runs / "20200101T000000Z-notes-1"
    foreign.mkdir()
    (foreign / "notes.txt").write_text("mine")
    invoke("runs", "--delete-older-than", "1d", "--out", runs)
    assert (len(list_runs(runs)), len(runs_in(runs / "results.db"))) == (7, 7)
    assert invoke("runs", "--delete-older-than", "7", "--out", runs).exit_code == 2
    invoke("runs", "--delete-older-than", "0s", "--out", runs)
    assert {path.name for path in runs.iterdir()} == {foreign.name, "results.db"}
    assert runs_in(runs / "results.db") == runs_in(runs / "results.db", "measures") == set()
