"""Running a suite on real processes: labels, a busy machine, other platforms and Ctrl-C.

The real clusters are replaced by simulations whose histories are marked as measured.
"""

import re
from itertools import chain

import pytest

from replication.suite import pipeline
from replication.suite.execute import BUSY_WARNING
from replication.suite.results import read_results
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


def compare(suite_file, monkeypatch, change=lambda side: None):
    """Return the command's result, and the systems of each round."""
    started = imitate_drivers(monkeypatch, change)
    monkeypatch.setattr("replication.batch.workers.usable_cores", lambda: 1)
    suite_file.write_text(suite_file.read_text().replace("seeds = 2", "seeds = 1"))
    return invoke("compare", suite_file, "--out", suite_file.parent / "runs"), started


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
def test_a_busy_machine_gives_simulated_results_and_one_line(suite_file, monkeypatch):
    def overload(side):
        side.machine.nodes_waited_share = 1.0

    result, started = compare(suite_file, monkeypatch, overload)
    assert (result.exit_code, started[-1]) == (0, ["Raft"])
    assert [len(systems) for systems in started].count(1) == 1
    assert " ".join(result.stdout.split()).count(BUSY_WARNING.text) == 1
    assert "(measured" not in result.stdout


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
def test_a_pair_with_cpu_shares_is_simulated_only_if_it_cannot_be_measured(
    suite_file, monkeypatch, is_busy
):
    suite_file.write_text(PAIR)

    def load(side):
        side.machine.nodes_waited_share = float(is_busy)

    result, started = compare(suite_file, monkeypatch, load)
    assert result.exit_code == 0
    series = read_results(suite_file.parent / "runs/latest").series["size.five"]
    assert [*map(len, started)] == ([2, 1] if is_busy else [2])
    assert (len(series.measured), len(series.simulated)) == ((0, 1) if is_busy else (1, 0))
    assert series.figure("ratio.throughput").median.value > 0


@pytest.mark.long
def test_measured_slices_are_not_simulated_because_a_later_run_was_too_busy(
    suite_file, monkeypatch
):
    slices = '"workload.slices={in_flight=1}", "run.duration=600ms", "run.warmup=100ms"'
    later = '[[experiment]]\nname = "crash"\nscenario = "crash.toml"\n'
    suite_file.write_text(PAIR.replace('"cluster.cpu_share=0.1"', slices) + later)

    def load(side):
        side.machine.nodes_waited_share = float(side.slices is None)

    compare(suite_file, monkeypatch, load)
    series = read_results(suite_file.parent / "runs/latest").series
    assert (len(series["size.five"].measured), len(series["size.five"].simulated)) == (1, 0)
    assert (len(series["crash.leader"].measured), len(series["crash.leader"].simulated)) == (0, 1)
