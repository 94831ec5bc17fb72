"""What a model cannot show has no value in any output, and decides nothing."""

import csv
import json
import sqlite3
from contextlib import closing
from dataclasses import replace

import pytest
from click.testing import CliRunner

from replication.analysis.analyse import RunHeader, analyse, analyse_run
from replication.analysis.findings import findings_to_json
from replication.analysis.metrics.lookup import metric_value, metrics_row
from replication.analysis.withheld import NOT_MODELLED, READ_CHECKS, withheld_reason
from replication.backends.registry import load_backend
from replication.cli import main
from replication.experiments.suite.conditions import Truth, evaluate
from replication.experiments.suite.definition.schema import NeedsTable
from replication.experiments.suite.planner.variant_needs import unmet_reason
from replication.experiments.suite.results import read_results
from replication.plan.metrics import METRICS, Metric
from replication.report.notes.collect import collect_notes, printable_text
from replication.running.simulation.execute import simulate
from tests.support.harness.model_pairs import model_plan

REASON = "the product differs"
HEADER = RunHeader("run", "Run", "", 1, 0, {}, "replication simulate run")
PARTITION = {"kind": "partition", "target": "leader"}
SCENARIO = """
measures = ["read-outage", "stale-reads"]
run = { duration = "3s", warmup = "0s", settle = "1s" }
cluster = { nodes = 3, leader = "like:zookeeper" }
workload = { arrival = { kind = "open", rate = "30/s" } }
fault = [{ kind = "delay", delay = "120ms", target = "leader", at = "1s" }]
expect = [
  { side = "leader", measure = "stale-reads", equals = 0 },
  { side = "leader", check = "freshness" },
]
"""
SUITE = """
suite = 1
title = "A killed follower"

[[experiment]]
name = "kill"
scenario = "single-fault:leader-crash"
set = ["expect=[]", "run.duration=2s", "rate=20/s", "fault[1].at=1s", "fault[1].for=1s"]
variant = [
  { name = "leader", side = "leader", set = ["fault[1].target=follower"] },
  { name = "leaderless", side = "leaderless" },
]

[[section]]
title = "Failures"
report = "table"
of = ["kill"]
columns = { "Failed writes" = "unserved-writes" }
chart = [{ metric = "lost-writes", of = ["kill"] }]
"""


@pytest.fixture(scope="module", params=[False, True], ids=["blind writes", "updates"])
def history(request):
    """Return a run with failed and stale reads, and with writes of an unknown outcome."""
    workload = {"read_before_write": request.param, "keys": {"count": 5}, "clients": 30}
    settings = {"default_read": "local", "announce_commits": False}
    plan = model_plan("etcd", PARTITION, workload=workload, settings=settings, seconds=4)
    return simulate(plan, plan.families[0]).history


def withholding(history, figure):
    return analyse(replace(history, withheld={figure: REASON}))


def is_about_reads(metric: Metric) -> bool:
    words = metric.name.split("-")
    return not {"read", "reads", "stale"}.isdisjoint(words) and metric.name != "read-repairs"


def values_of(record, names):
    """Yield the value of each field with one of these names, anywhere in a JSON record."""
    children = record.items() if isinstance(record, dict) else enumerate(record)
    for name, child in children:
        if name in names and not isinstance(child, dict | list):
            yield child
        elif isinstance(child, dict | list):
            yield from values_of(child, names)


@pytest.mark.long
def test_withheld_reads_have_no_metric_and_leave_those_of_the_writes_unchanged(history):
    given, withheld = metrics_row(analyse(history)), metrics_row(withholding(history, "reads"))
    absent = [metric.name for metric in METRICS if is_about_reads(metric)]
    absent += ["throughput", "failed-operations", "fault-failed-or-slow", "messages"]
    assert all(given[name] for name in ("stale-reads", "unserved-reads", "unserved-writes"))
    assert [name for name in absent if withheld[name] is not None] == []
    for name in ("requested-writes", "unserved-writes", "write-p50", "write-outage", "lost-writes"):
        assert withheld[name] == given[name], name


@pytest.mark.long
@pytest.mark.parametrize(
    ("figure", "fields"),
    [
        ("staleness", {"stale", "stale_reads", "stale_read_share", "max_age_ms"}),
        ("reads", {"stale", "stale_reads", "read_outage_ns", "failed_or_slow_share"}),
        ("unknown-visible", {"unknown_visible"}),
    ],
)
def test_the_stored_findings_have_no_value_for_a_withheld_figure(history, figure, fields):
    def stored(history):
        run = analyse_run(HEADER, {"leader": history})
        return {*values_of(json.loads(findings_to_json(run)), fields)}

    assert stored(history) - {None}
    assert stored(replace(history, withheld={figure: REASON})) == {None}


@pytest.mark.long
def test_withheld_staleness_decides_no_check_and_leaves_the_other_figures_of_the_reads(history):
    given, side = analyse(history), withholding(history, "staleness")
    assert given.findings.keys() & READ_CHECKS
    assert not side.findings.keys() & READ_CHECKS
    assert side.ladder.strongest is None
    assert withheld_reason(side, "freshness") == withheld_reason(side, "time-travels") == REASON
    for name in ("unserved-reads", "read-p50", "throughput"):
        assert metric_value(side, name) == metric_value(given, name) is not None


@pytest.mark.long
def test_a_stored_run_keeps_the_warnings_that_it_was_made_with(history):
    texts = [f"The model of etcd does not cover {part}." for part in ("a", "b", "c " * 400 + "d")]
    stored = replace(history, conditions=" ".join(f"Warning: {text}" for text in texts))
    notes = collect_notes([analyse_run(HEADER, {"leader": stored})])
    warnings = [printable_text(note) for note in notes if note.is_warning]
    assert [text for text in texts if text not in warnings] == []


@pytest.fixture
def run_command(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "scenario.toml").write_text(SCENARIO, encoding="utf-8")
    (tmp_path / "suite.toml").write_text(SUITE, encoding="utf-8")
    return lambda *words: CliRunner().invoke(main, [*words], env={"COLUMNS": "200"})


def rows_about_reads(text):
    """Return the rows of the tables in a terminal or in Markdown that have a figure of reads."""
    labels = ("Longest read outage", "Stale reads", "median read", "reads failed", "reads slower")
    return [line for line in text.splitlines() if line.lstrip("|… ").startswith(labels)]


@pytest.mark.long
@pytest.mark.parametrize("options", [[], ["--full"], ["--seeds", "1-2"], ["--set", "w=1,2"]])
def test_each_cell_of_a_withheld_figure_says_so(run_command, options):
    result = run_command("simulate", "scenario.toml", *options)
    rows = rows_about_reads(result.output)
    assert result.exit_code == 3
    assert len(rows) >= 2
    assert [row for row in rows if NOT_MODELLED not in row] == []
    assert "no stale reads." not in result.output
    assert "waits for the earlier writes of its session" in " ".join(result.output.split())


@pytest.mark.long
def test_no_file_of_a_run_has_a_value_for_a_withheld_figure(run_command, tmp_path):
    result = run_command("simulate", "scenario.toml", "--format", "csv")
    rows = rows_about_reads((tmp_path / "runs/latest/report.md").read_text(encoding="utf-8"))
    assert rows
    assert [row for row in rows if NOT_MODELLED not in row] == []
    model, protocol = csv.DictReader(result.stdout.splitlines())
    assert (model["stale-reads"], model["read-p50"], protocol["stale-reads"]) == ("", "", "0.0")
    junit = (tmp_path / "runs/latest/junit.xml").read_text(encoding="utf-8")
    assert f"Stale reads: {NOT_MODELLED}" in junit
    with closing(sqlite3.connect(tmp_path / "runs/results.db")) as database:
        query = "SELECT side FROM measures WHERE name IN ('stale-reads', 'read-p50')"
        assert {*database.execute(query + " AND value IS NOT NULL")} == {("leaderless",)}


def test_a_scenario_that_a_model_refuses_does_not_run(run_command, tmp_path):
    options = ["--set", "cluster.leader=like:rds", "--set", "fault[1].target=follower"]
    for command in ("validate", "simulate"):
        result = run_command(command, "single-fault:leader-crash", *options)
        assert result.exit_code == 2
        assert "how long RDS waits for a failed standby" in " ".join(result.output.split())
    assert not (tmp_path / "runs/latest").exists()


@pytest.mark.long
def test_a_suite_runs_the_other_side_of_a_refused_run_and_decides_nothing_by_it(
    run_command, tmp_path
):
    assert (
        run_command("simulate", "suite.toml", "--leader", "like:rds", "--seed", "1").exit_code == 0
    )
    results = read_results(tmp_path / "runs/latest")
    refused, other = results.series["kill.leader"], results.series["kill.leaderless"]
    assert (bool(refused.runs), bool(other.runs)) == (False, True)
    assert (bool(refused.not_modelled()), other.not_modelled("lost-writes")) == (True, "")
    assert evaluate(["kill.leader.lost-writes = 0"], results).truth is Truth.UNTESTED
    report = (tmp_path / "runs/latest/report.html").read_text(encoding="utf-8")
    assert f">{NOT_MODELLED}<" in report
    assert refused.refusal in report


@pytest.mark.parametrize(("sizes", "is_met"), [({"w": 1}, False), ({"w": 2, "r": 1}, True)])
def test_a_suite_skips_a_quorum_that_the_product_does_not_offer(sizes, is_met):
    plan, backend = model_plan("keyspaces"), load_backend("like:keyspaces")
    promises = backend.promises(plan.backends[backend.family].settings, 3)
    assert (unmet_reason(NeedsTable(**sizes), backend, promises) == "") == is_met
