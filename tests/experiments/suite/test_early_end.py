"""A suite that ends early has a report of its finished runs, and can be resumed."""

import errno
import io
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from replication.analysis.metrics.lookup import metrics_row
from replication.experiments.batch.report_folder import locked
from replication.experiments.suite import folder as suite_folder
from replication.experiments.suite.results import read_results
from replication.running.runner import disk_space
from tests.support.harness.small_suite import SCENARIO, SUITE, findings_only, invoke

pytestmark = pytest.mark.long


def figures(folder):
    return {
        case_id: [metrics_row(run.side) for run in (*series.simulated, *series.controls)]
        for case_id, series in read_results(folder).series.items()
    }


def end_after(count, error, suite_file, monkeypatch):
    """Simulate the small suite, and raise ``error`` while it saves the run after ``count``."""
    write_history, written = disk_space.write_history, []

    def write_or_fail(history, folder):
        if len(written) == count:
            raise error
        written.append(folder)
        write_history(history, folder)

    with monkeypatch.context() as patch:
        patch.setattr(disk_space, "write_history", write_or_fail)
        return invoke("simulate", suite_file, "--out", suite_file.parent / "runs", "--workers", 1)


@pytest.mark.parametrize(
    ("error", "code"),
    [
        (KeyboardInterrupt(), 130),
        pytest.param(OSError(errno.ENOSPC, "No space left"), 4, marks=pytest.mark.long),
    ],
)
def test_a_resumed_suite_has_the_figures_of_an_uninterrupted_one(
    suite_file, monkeypatch, finished, error, code
):
    # The first run is the leader's, whose fault target the resumed leaderless run needs.
    assert end_after(1, error, suite_file, monkeypatch).exit_code == code
    runs = suite_file.parent / "runs"
    early = read_results(runs / "latest")
    assert (len(early.runs()), early.missing, early.verdict) == (1, 6, "unknown")
    assert (runs / "latest/report.html").is_file()

    assert invoke("simulate", "--resume", "--out", runs, "--workers", 1).exit_code == 0
    assert figures(runs / "latest") == figures(finished[1])
    assert early.runs().keys() < read_results(runs / "latest").runs().keys()
    assert len([*runs.glob("latest/runs/2*")]) == 7


def test_a_suite_is_not_resumed_with_other_inputs_or_while_it_runs(suite_file, monkeypatch):
    end_after(0, KeyboardInterrupt(), suite_file, monkeypatch)
    runs = suite_file.parent / "runs"
    assert invoke("simulate", suite_file, "--seed", 9, "--resume", "--out", runs).exit_code == 2
    with locked(runs / "latest"):
        assert invoke("simulate", suite_file, "--resume", "--out", runs).exit_code == 2
        invoke("runs", "--delete-older-than", "0s", "--out", runs)
    (suite_file.parent / "crash.toml").write_text(SCENARIO.replace("60/s", "70/s"))
    assert invoke("simulate", "--resume", "--out", runs).exit_code == 2
    assert read_results(runs / "latest").missing == 7


def test_an_interrupt_while_the_report_is_written_does_not_lose_it(suite_file, monkeypatch):
    compose, interrupts = suite_folder.compose, [KeyboardInterrupt]

    def interrupted_once(results):
        if interrupts:
            raise interrupts.pop()
        return compose(results)

    monkeypatch.setattr(suite_folder, "compose", interrupted_once)
    runs = suite_file.parent / "runs"
    with findings_only():
        result = invoke("simulate", suite_file, "--out", runs, "--workers", 1, "--seed", 1)
    assert result.exit_code == 130
    assert (runs / "latest/report.html").is_file()


def workers_of(pid):
    lists = Path(f"/proc/{pid}/task").glob("*/children")
    children = [int(child) for path in lists for child in path.read_text().split()]
    return [c for c in children if b"spawn_main" in Path(f"/proc/{c}/cmdline").read_bytes()]


def test_ctrl_c_in_a_finalizer_ends_the_suite(suite_file, monkeypatch):
    class InterruptedFile(io.IOBase):
        def close(self):
            signal.raise_signal(signal.SIGINT)

    def compress_run(folder):
        InterruptedFile()

    monkeypatch.setattr("replication.experiments.batch.report_execution.compress_run", compress_run)
    runs = suite_file.parent / "runs"
    assert invoke("simulate", suite_file, "--out", runs, "--workers", 1).exit_code == 130
    assert len(read_results(runs / "latest").runs()) == 1


@pytest.mark.processes
@pytest.mark.parametrize(
    ("how", "code"), [("ctrl-c", 130), ("term", 130), ("kill", -9), ("worker", 4)]
)
@pytest.mark.core_cases("ctrl-c-130")
def test_the_finished_runs_survive_a_signal(suite_file, how, code):
    suite_file.write_text(SUITE.replace("seeds = 2", "seeds = 12"))
    runs = suite_file.parent / "runs"
    command = [sys.executable, "-m", "replication", "simulate", suite_file, "--out", runs]

    def has_finished_run():
        stored = runs / "latest/suite.json"
        return stored.is_file() and json.loads(stored.read_text())["finished"]

    with subprocess.Popen([*command, "--workers", "2"], start_new_session=True) as process:
        while not has_finished_run():
            assert process.poll() is None
            time.sleep(0.02)
        if how == "ctrl-c":
            os.killpg(process.pid, signal.SIGINT)
        elif how == "worker":
            os.kill(workers_of(process.pid)[0], signal.SIGKILL)
        else:
            process.send_signal(signal.SIGTERM if how == "term" else signal.SIGKILL)
        assert process.wait(120) == code
    assert (runs / "latest/report.html").is_file() is (how != "kill")
    assert invoke("report", "--out", runs).exit_code == 3
    assert (runs / "latest/report.html").is_file()
    results = read_results(runs / "latest")
    assert len(results.runs()) + results.missing == 37
    assert 0 < results.missing < 37
    if how == "worker":
        assert results.missing == 1
        # In a new process, since the command sets a hash seed that this one lacks.
        subprocess.run([*command[:4], "--resume", "--out", runs], check=True)
