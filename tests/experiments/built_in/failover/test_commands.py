"""The report on the command line and in Python: its files, its exit codes, and resuming it."""

import csv
import json
import shutil
import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from xml.etree.ElementTree import parse

import pytest
from click.testing import CliRunner

import replication
from replication.addons.record.suite_reports import read_reports
from replication.cli import main
from replication.experiments.batch.execute import Batch
from replication.experiments.built_in.failover import cases
from replication.experiments.built_in.failover.page import FailoverPage as Page
from replication.experiments.built_in.shared import storage
from replication.experiments.built_in.shared.execute import Execution
from replication.experiments.built_in.shared.records import FORMAT, Effect
from replication.report.storage.run_contents import Kind, identify, read_contents
from replication.report.storage.run_directory import SUITE_FORMAT
from replication.version import VERSION
from tests.support.harness.failover_page import limit, lines, plan
from tests.support.paths import ROOT

SETUP = '[run]\nside = "leader"\n[workload]\narrival = { kind = "open", rate = "100/s" }\n'
LATEST = Path("runs/latest")


@pytest.fixture(autouse=True)
def only_a_crash(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    faults_of = cases.faults_of
    kept = Effect.NONE, Effect.CRASH
    monkeypatch.setattr(
        cases, "faults_of", lambda *a: [each for each in faults_of(*a) if each[0].effect in kept]
    )


def invoke(*arguments):
    return CliRunner().invoke(main, arguments, catch_exceptions=False)


def simulate(expectations="", *options):
    Path("mine.toml").write_text(SETUP + expectations, encoding="utf-8")
    return invoke("simulate", "failover", "mine.toml", "--seeds", "1", "--workers", "1", *options)


@pytest.mark.long
@pytest.mark.parametrize(
    ("expectations", "code", "verdict", "failures", "errors"),
    [
        (limit("write-outage", below="1s"), 0, "valid", 0, 0),
        (limit("write-outage", below="100ms"), 1, "violated", 2, 0),
        (limit("write-outage", "leaderless", below="1ms"), 0, "valid", 0, 0),
        (limit("handoff-time", below="1s"), 3, "unknown", 0, 1),
    ],
    ids=["met", "missed", "other side", "undecided"],
)
def test_the_limits_decide_the_exit_code_and_every_file(
    expectations, code, verdict, failures, errors
):
    printed = simulate(expectations)
    assert printed.exit_code == code
    again = invoke("report")
    assert (again.exit_code, again.stdout.partition("Report:")[0]) == (
        code,
        printed.stdout.partition("Report:")[0],
    )
    assert json.loads(invoke("report", "--format", "json").stdout)["verdict"] == verdict
    assert json.loads((LATEST / "findings.json").read_text(encoding="utf-8"))["verdict"] == verdict
    totals = parse(LATEST / "junit.xml").getroot().attrib
    assert (int(totals["failures"]), int(totals["errors"])) == (failures, errors)


@pytest.mark.long
def test_a_script_finds_the_runs_as_in_any_suite():
    assert simulate().exit_code == 0
    listed = json.loads((LATEST / "suite.json").read_text(encoding="utf-8"))["cases"]
    [name] = listed["crash.leader"]["runs"]["simulated"]
    assert (LATEST / "runs" / name / "findings.json.gz").is_file()
    rows = [*csv.DictReader(invoke("report", "--format", "csv").stdout.splitlines())]
    assert [row["experiment"] for row in rows] == ["control", "crash"]
    query = "SELECT experiment, node_count, write_outage_ms FROM comparison WHERE NOT control"
    with closing(sqlite3.connect(LATEST / "runs/results.db")) as database:
        outage_ms = pytest.approx(float(rows[1]["write-outage"]), abs=0.1)
        assert database.execute(query).fetchall() == [("crash", 3, outage_ms)]
    assert identify(LATEST.resolve()) is Kind.SUITE
    assert read_contents(LATEST.resolve(), Kind.SUITE).foreign == []


@pytest.mark.long
def test_ctrl_c_leaves_a_page_with_gaps_that_resume_fills(monkeypatch):
    complete = simulate().stdout.partition("Report:")[0]
    attempt = Batch.attempt

    def interrupted(self, planned):
        with closing(attempt(self, planned)) as outcomes:
            yield next(outcomes)
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(Batch, "attempt", interrupted)
        printed = simulate()
    assert printed.exit_code == 130
    assert f"--resume {Path('runs', LATEST.resolve().name)}" in printed.stdout
    report = storage.read_report(LATEST)
    assert (report.missing, lines(Page(report), "Node crashes")) == (1, ["not run"])
    Path("mine.toml").write_text(SETUP + limit("write-outage", below="1s"), encoding="utf-8")
    assert invoke("simulate", "--resume").exit_code == 2
    Path("mine.toml").write_text(SETUP, encoding="utf-8")
    resumed = invoke("simulate", "--resume", "--workers", "1")
    assert (resumed.exit_code, resumed.stdout.partition("Report:")[0]) == (0, complete)
    assert storage.read_report(LATEST).cases[0].runs == report.cases[0].runs


@pytest.mark.long
def test_a_report_that_was_killed_knows_its_missing_runs_and_is_resumed(monkeypatch):
    attempt = Batch.attempt

    def copied_after_one(self, planned):
        with closing(attempt(self, planned)) as outcomes:
            yield next(outcomes)
            shutil.copytree(LATEST, "killed", symlinks=True)  # as a SIGKILL would leave it
            yield from outcomes

    with monkeypatch.context() as patch:
        patch.setattr(Batch, "attempt", copied_after_one)
        complete = simulate().stdout.partition("Report:")[0]
    assert storage.read_report(Path("killed")).missing == 1
    resumed = invoke("simulate", "--resume", "killed", "--workers", "1")
    assert (resumed.exit_code, resumed.stdout.partition("Report:")[0]) == (0, complete)


@pytest.mark.long
@pytest.mark.parametrize("sections", [(), ("--section", "main", "--section", "The majority")])
def test_the_website_takes_the_report_without_local_paths(sections, tmp_path, monkeypatch):
    setup = tmp_path / "private/mine.toml"
    setup.parent.mkdir()
    setup.write_text(SETUP, encoding="utf-8")
    (tmp_path / "elsewhere").mkdir()
    monkeypatch.chdir(tmp_path / "elsewhere")
    options = "--seed", "1", "--workers", "1", *sections
    assert invoke("simulate", "failover", str(setup), *options).exit_code == 0
    [report] = read_reports([LATEST])
    assert (report.name, report.title) == ("failover", "Failover report")
    assert "Node crashes" in report.pages[Path("report.html")]
    assert not any(str(tmp_path) in text for text in report.pages.values())


@pytest.mark.long
def test_sections_follow_the_first_page_in_the_same_folder():
    sections = "--section", "main", "--section", "The majority"
    assert simulate(limit("write-outage", below="100ms"), *sections).exit_code == 1
    page = (LATEST / "report.html").read_text(encoding="utf-8")
    assert 0 < page.index("MISSED") < page.index('id="the-majority-is-lost"')
    record = json.loads((LATEST / "suite.json").read_text(encoding="utf-8"))
    assert {"majority.leader", "main:crash.leader"} <= record["cases"].keys()
    assert len(record["finished"]) == len([*(LATEST / "runs").glob("2*")])
    assert invoke("report").exit_code == invoke("report", "--fresh").exit_code == 1
    assert (LATEST / "report.html").read_text(encoding="utf-8").count("MISSED") == page.count(
        "MISSED"
    )


@pytest.mark.long
def test_python_returns_the_page_and_a_row_for_each_run():
    report = replication.simulate("failover", seed=1, families=["leader"])
    assert (report.verdict, report.errors) == ("valid", [])
    kinds = [(row["experiment"], row["run-kind"]) for row in report.rows]
    assert kinds == [("control", "whole run"), ("crash", "whole run"), ("crash", "interruption")]
    assert "Node crashes" in str(report)
    assert "Node crashes" in report._repr_html_()


@pytest.mark.long
@pytest.mark.processes
def test_a_machine_that_becomes_too_busy_gives_a_wholly_simulated_page(tmp_path, monkeypatch):
    attempt = Batch.attempt

    def busy_after_one(self, planned):
        self.on_simulation, keep = None, self.on_simulation
        for position, run in enumerate(planned):
            if not self.is_wanted(run):
                continue
            self.on_simulation = keep
            [(_, findings)] = attempt(self, [replace(run, real=False)])
            [side] = findings.sides.values()
            side.simulated = not run.real
            side.machine.nodes_waited_share = float(run.real and position > 0)
            yield run, findings

    monkeypatch.setattr(Batch, "attempt", busy_after_one)
    options, report, experiments = plan(tmp_path, SETUP, command="compare", seeds=range(1, 2))
    Execution(Page, report, experiments, options, tmp_path).run(lambda status: None)
    assert [[run.is_simulated for run in case.runs] for case in report.cases] == [
        [False, True],
        [True],
    ]
    assert all(run.is_simulated for case in report.cases for run in report.shown_runs(case))
    assert Page(report).title.endswith("simulated")
    assert (report.missing, Page(report).verdict) == (1, "unknown")


def test_a_stored_report_of_format_2_opens_with_its_figures(tmp_path):
    shutil.copy(ROOT / "tests/earlier/page-2.json", tmp_path / "page.json")
    page = Page(storage.read_report(tmp_path))
    assert lines(page, "Node crashes")[0].endswith(" ms outage MISSED")
    assert page.verdict == "violated"


def test_a_damaged_or_later_file_is_refused_by_name():
    folder = Path("runs/20270108T120000Z-failover-1")
    folder.mkdir(parents=True)
    index = {"format": SUITE_FORMAT, "version": VERSION, "command": "", "suite": {}, "cases": {}}
    (folder / "suite.json").write_text(json.dumps(index), encoding="utf-8")
    damaged = json.dumps({"format": FORMAT, "version": VERSION, "cases": 3})
    for text in '{"format": 99}', damaged, "{":
        (folder / "page.json").write_text(text, encoding="utf-8")
        printed = invoke("report", str(folder))
        assert (printed.exit_code, "page.json" in printed.stderr) == (2, True)
