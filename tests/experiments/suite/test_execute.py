"""Running a suite on real processes: labels, a busy machine, other platforms and Ctrl-C.

The real clusters are replaced by simulations whose histories are marked as measured.
"""

import json
import re
from itertools import chain

import pytest

from replication.experiments.batch.measure import DISTURBED_ATTEMPTS_MAX
from replication.experiments.suite import pipeline
from replication.experiments.suite.results import read_results
from replication.report.documents.series import comparable
from tests.support.harness.imitated_drivers import imitate_drivers
from tests.support.harness.small_suite import invoke

PAIR = """
suite = 1
seeds = 1
[[experiment]]
name = "size"
scenario = "crash.toml"
set = ["fault=[]", "cluster.cpu_share=0.1"]
variant = [
  { name = "three", side = "leader" },
  { name = "five", side = "leader", relative_to = "three", set = ["cluster.nodes=5"] },
]
"""
SLICES = '"workload.slices={in_flight=1}", "run.duration=600ms", "run.warmup=100ms"'
PAIR_IN_SLICES = PAIR.replace('"cluster.cpu_share=0.1"', SLICES)
THROUGHPUT_FIGURE = '[figure]\nmetric = "throughput"\nof = ["size"]\n'


def overload(side):
    side.machine.nodes_waited_share = 1.0


def compare(suite_file, monkeypatch, change=lambda side: None, *options):
    """Return the command's result, and the systems of each round."""
    started = imitate_drivers(monkeypatch, change)
    monkeypatch.setattr("replication.experiments.batch.workers.usable_cores", lambda: 1)
    suite_file.write_text(suite_file.read_text().replace("seeds = 2", "seeds = 1"))
    return invoke("compare", suite_file, "--out", suite_file.parent / "runs", *options), started


def resume(suite_file, monkeypatch):
    """Resume on an idle machine. Return the exit code, the results, and the number of runs."""
    monkeypatch.undo()
    started = imitate_drivers(monkeypatch)
    result = invoke("compare", "--resume", "--out", suite_file.parent / "runs")
    return result.exit_code, latest(suite_file), len([*chain(*started)])


def latest(suite_file):
    return read_results(suite_file.parent / "runs/latest")


@pytest.mark.long
def test_a_measured_value_is_labelled_and_not_repeated_in_the_simulator(suite_file, monkeypatch):
    result, started = compare(suite_file, monkeypatch)
    assert result.exit_code == 0
    assert [*chain(*started)] == ["Raft", "Dynamo"] * 2, "with their control runs"
    assert "(measured)" in result.stdout
    page = (suite_file.parent / "runs/latest/report.html").read_text(encoding="utf-8")
    ranges = page.partition("Ranges and control runs")[2].partition("</table>")[0]
    assert re.findall(r">(measured|simulated)<", ranges)[0] == "measured"
    assert not read_results(suite_file.parent / "runs/latest").series["crash.leader"].simulated
    assert "s left: measuring crash on Raft" in result.stderr


@pytest.mark.long
def test_a_busy_machine_gives_simulated_counts_until_the_suite_is_resumed(suite_file, monkeypatch):
    result, started = compare(suite_file, monkeypatch, overload)
    assert (result.exit_code, started) == (3, [["Raft"]] * DISTURBED_ATTEMPTS_MAX)
    printed = " ".join(result.stdout.split())
    folder = (suite_file.parent / "runs/latest").resolve()
    assert printed.count(f"replication compare --resume {folder}") == 1
    assert "`" not in printed
    assert "replication simulate" in printed
    assert ("(measured" in printed, "(simulated" in printed) == (False, True)
    figure = latest(suite_file).series["crash.leader"].figure("unserved-writes")
    assert figure.shown.run.provenance == "simulated"

    code, results, _ = resume(suite_file, monkeypatch)
    assert (code, results.missing, results.notes) == (0, 0, [])
    figure = results.series["crash.leader"].figure("unserved-writes")
    assert [sample.run.provenance for sample in figure.samples] == ["measured"]


@pytest.mark.long
def test_a_suite_keeps_its_table_on_a_busy_machine(suite_file, monkeypatch):
    row = '{ label = "Failed", metric = "unserved-writes", of = ["crash.leader"] }'
    figure = f'figure = {{ kind = "grid", column = [{{ title = "Raft" }}], row = [{row}] }}'
    suite_file.write_text(f"{figure}\n{suite_file.read_text()}")
    compare(suite_file, monkeypatch, overload)
    report = (suite_file.parent / "runs/latest/report.md").read_text(encoding="utf-8")
    assert re.search(r"\| Failed \|.*\d+ of \d+", report.partition("\n## ")[0])


@pytest.mark.long
@pytest.mark.parametrize("is_disturbed", [False, True])
def test_a_failover_section_has_only_runs_that_had_the_machine_to_themselves(
    suite_file, monkeypatch, is_disturbed
):
    def compete(history):
        history.machine.nodes_waited_share = 0.2 if is_disturbed else 0.04
        history.machine.others_share = 0.5

    section = '[[section]]\ntitle = "Steps"\nreport = "failover"\nof = ["crash"]'
    suite_file.write_text(f"{suite_file.read_text()}\n{section}")
    result, started = compare(suite_file, monkeypatch, compete)
    assert started == ([["Raft"]] * 3 if is_disturbed else [["Raft"], ["Dynamo"]] * 2)
    assert result.exit_code == (3 if is_disturbed else 0)
    runs = [run for series in latest(suite_file).series.values() for run in series.runs]
    assert {run.provenance for run in runs} == {"simulated" if is_disturbed else "measured"}


@pytest.mark.long
def test_without_linux_everything_is_simulated(suite_file, monkeypatch):
    monkeypatch.setattr(pipeline, "HAS_REAL_PROCESSES", False)
    result, started = compare(suite_file, monkeypatch)
    assert (result.exit_code, started) == (0, [])
    assert pipeline.NOT_LINUX_WARNING in result.stdout


@pytest.mark.long
def test_ctrl_c_keeps_the_finished_runs_in_a_report(suite_file, monkeypatch):
    def interrupt(history):
        history.interrupted = history.family == "leaderless"

    result, _ = compare(suite_file, monkeypatch, interrupt)
    assert result.exit_code == 130
    folder = suite_file.parent / "runs" / "latest"
    assert "this report is incomplete" in (folder / "report.html").read_text()
    series = read_results(folder).series
    assert [case for case in series if series[case].measured] == ["crash.leader"]


@pytest.mark.long
def test_the_summary_names_a_failed_node_without_quoting_its_log(suite_file, monkeypatch):
    def fail(history):
        if history.family == "leader":
            history.problems.append("node n2 exited with signal 9\n    event=role_changed")

    result, _ = compare(suite_file, monkeypatch, fail)
    assert "A run of Raft failed: node n2 exited with signal 9" in result.stdout
    assert "role_changed" not in result.stdout


@pytest.mark.long
def test_several_scenarios_give_one_report(suite_file):
    runs = suite_file.parent / "runs"
    other = suite_file.parent / "other.toml"
    crash = suite_file.parent / "crash.toml"
    other.write_text(
        crash.read_text().replace("a crash cost", "a pause cost").replace("kill", "pause")
    )
    result = invoke("simulate", crash, other, "--out", runs, "--workers", 1)
    assert result.exit_code == 0, result.output
    headings = [
        line for line in (runs / "latest/report.md").read_text().splitlines() if "## " in line
    ]
    assert headings == [
        "## What does a crash cost?",
        "## What does a pause cost?",
    ]


@pytest.mark.long
@pytest.mark.parametrize("is_busy", [False, True])
def test_a_simulation_that_stands_in_has_no_throughput(suite_file, monkeypatch, is_busy):
    suite_file.write_text(PAIR)

    def load(side):
        side.machine.nodes_waited_share = float(is_busy)

    result, started = compare(suite_file, monkeypatch, load, "--format", "json")
    assert result.exit_code == (3 if is_busy else 0)
    series = latest(suite_file).series["size.five"]
    assert [*map(len, started)] == ([2, 1] if is_busy else [2])
    assert (len(series.measured), len(series.simulated)) == ((0, 1) if is_busy else (1, 0))
    assert series.figure("unserved-writes") is not None
    assert {series.figure(name) is None for name in ("throughput", "ratio.throughput")} == {is_busy}
    assert {row["throughput"] is None for row in json.loads(result.stdout)} == {is_busy}


@pytest.mark.long
def test_a_load_in_slices_is_never_simulated_on_a_busy_machine(suite_file, monkeypatch):
    suite_file.write_text(PAIR_IN_SLICES + THROUGHPUT_FIGURE)
    result, _ = compare(suite_file, monkeypatch, overload)
    results = latest(suite_file)
    assert (result.exit_code, results.runs(), results.missing) == (3, {}, 2)
    assert "too busy" in results.series["size.five"].unavailable


@pytest.mark.long
@pytest.mark.parametrize("busy_size", [3, 5])
def test_a_pair_in_slices_is_dropped_and_resumed_as_a_pair(suite_file, monkeypatch, busy_size):
    suite_file.write_text(PAIR_IN_SLICES)

    def load(side):
        side.machine.nodes_waited_share = float(len(side.nodes) == busy_size)

    compare(suite_file, monkeypatch, load)
    assert (latest(suite_file).runs(), latest(suite_file).missing) == ({}, 2)
    code, results, run_count = resume(suite_file, monkeypatch)
    assert (code, run_count, len(results.runs())) == (0, 2, 2)
    assert results.series["size.five"].figure("ratio.throughput").median.run.slice is not None


@pytest.mark.long
@pytest.mark.parametrize("key", ["real = false", "simulated_only = true"])
def test_compare_refuses_to_simulate_a_load_in_slices(suite_file, monkeypatch, key):
    suite_file.write_text(f"{PAIR_IN_SLICES}{key}\n")
    result, _ = compare(suite_file, monkeypatch)
    assert (result.exit_code, "replication simulate" in result.stderr) == (2, True)


@pytest.mark.long
def test_a_table_with_a_measured_throughput_has_gaps_instead_of_simulations(
    suite_file, monkeypatch
):
    later = '[[experiment]]\nname = "crash"\nscenario = "crash.toml"\n'
    suite_file.write_text(PAIR_IN_SLICES + later)

    def load(side):
        side.machine.nodes_waited_share = float(side.family == "leaderless")

    compare(suite_file, monkeypatch, load, "--serial")
    series = latest(suite_file).series
    assert len(series["crash.leader"].measured) == 1

    def sources(*case_ids):
        shown = comparable([series[each] for each in case_ids])
        return [each.runs[0].provenance if each.runs else None for each in shown]

    crashes = "crash.leader", "crash.leaderless"
    assert sources(*crashes) == ["simulated", "simulated"]
    assert sources("size.five", *crashes) == ["measured", "measured", None]
