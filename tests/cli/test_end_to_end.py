"""The command line on real processes: its output files, and its handling of failures."""

import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from replication.cli import ExitCode
from replication.running.cluster.process import process_state
from tests.support.paths import ROOT

SHORT = (
    *("--set", "run.duration=4s", "--set", "run.warmup=500ms"),
    *("--set", "fault[1].at=1s", "--set", "fault[1].for=2s"),
)

pytestmark = [pytest.mark.processes, pytest.mark.long]


def command(*arguments: str) -> list[str]:
    return [sys.executable, "-m", "replication", *arguments]


def environment() -> dict[str, str]:
    # The broken cores are found by their import path, like a user's own backend.
    return {**os.environ, "PYTHONPATH": str(ROOT), "COLUMNS": "120", "NO_COLOR": "1"}


def replication(folder: Path, *arguments: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        command(*arguments), cwd=folder, env=environment(), capture_output=True, text=True
    )


@contextmanager
def started(folder: Path, *arguments: str) -> "Iterator[subprocess.Popen[str]]":
    process = subprocess.Popen(
        command(*arguments),
        cwd=folder,
        env={**environment(), "TTY_COMPATIBLE": "1", "TERM": "xterm"},  # to show progress
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    try:
        yield process
    finally:
        process.kill()
        process.communicate()


def wait_for(process: "subprocess.Popen[str]", text: str) -> None:
    assert process.stderr is not None
    for line in process.stderr:
        if text in line:
            return
    pytest.fail(f"the command ended without printing {text!r}")


def cluster_processes(folder: Path) -> list[str]:
    """Return the names of the processes of clusters below ``folder``, including fork servers."""
    found = []
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit() and process_state(int(entry.name)) not in "XZ":
            try:
                arguments = os.fsdecode((entry / "cmdline").read_bytes()).split("\0")
                name = os.fsdecode((entry / "comm").read_bytes()).strip()
            except OSError:
                continue
            if "replication.running.host.fork_server" in arguments and Path(
                arguments[-2]
            ).is_relative_to(folder):
                found.append(name)
    return sorted(found)


def wait_until(condition: Callable[[], bool], message: str) -> None:
    """Poll until ``condition`` holds; fail with ``message`` after a minute."""
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, message
        time.sleep(0.02)


def findings(folder: Path) -> dict[str, Any]:
    record: dict[str, Any] = json.loads((folder / "runs/latest/findings.json").read_text())
    return record


def witness_text(side: dict[str, Any], check: str) -> str:
    finding = side["findings"][check]
    assert finding["verdict"] == "violated", finding["summary"]
    assert finding["promised"]
    text: str = finding["witnesses"][0]["words"]
    return text


def test_compare_reports_a_failover_and_stores_all_its_files(tmp_path: Path) -> None:
    done = replication(tmp_path, "compare", "leader-crash", *SHORT)
    too_busy = "This machine was too busy" in done.stdout
    expected = ExitCode.UNKNOWN if too_busy else ExitCode.MET
    assert done.returncode == expected, done.stdout + done.stderr
    # Slow cores run the clusters one after the other, which takes long enough to be announced.
    announcement = r"(This takes about \d+ s\.\n)?"
    assert re.fullmatch(announcement, done.stderr), "progress is only for terminals"
    for part in ("leader crashes (n", "write outage", "/report.html"):
        assert part in done.stdout
    record = findings(tmp_path)
    leader, leaderless = record["sides"]["leader"], record["sides"]["leaderless"]
    for side in (leader, leaderless):
        (fault,) = side["faults"]
        assert fault["effective"]
        assert "SIGKILL" in " ".join(fault["evidence"])
        assert side["findings"]["durability"]["counts"]["lost"] == 0
    assert leader["faults"][0]["nodes"] == leaderless["faults"][0]["nodes"]
    assert leader["findings"]["linearizability"]["verdict"] == "valid"
    if not too_busy:  # otherwise followers may have timed out before the leader was killed
        steps = {step["name"]: step["after_fault_ns"] for step in leader["failovers"][0]["steps"]}
        assert 0 < steps["detected"] <= steps["elected"] <= steps["first acknowledged write"]

    folder = (tmp_path / "runs/latest").resolve()
    assert 'href="failover.html"' in (folder / "report.html").read_text(encoding="utf-8")
    for name in ("plan.json", "failover.html", "report.md", "junit.xml", "../results.db"):
        assert (folder / name).stat().st_size > 0, name
    for side_name in ("leader", "leaderless"):
        for name in ("history.jsonl", "events.jsonl", "n1/node.log"):
            assert (folder / side_name / name).exists(), name
    assert not cluster_processes(tmp_path)

    again = replication(tmp_path, "report", "--fresh", "--format", "json")
    assert again.returncode == expected, again.stderr
    fresh = json.loads(again.stdout)
    for document in (record, fresh):
        for side in document["sides"].values():
            for finding in side["findings"].values():
                finding["seconds"] = 0
    assert fresh == record, "a stored run analysed again gives the same findings"


# The fault lasts as long as in the scenario, with less time before and after it.
STRIPPED = ("--set", "run.duration=5s", "--set", "run.warmup=500ms", "--set", "fault[1].at=1s")
# Many operations on few keys, so that a bug shows quickly.
BUSY = ("--set", "workload.arrival.rate=400/s", "--set", "workload.keys.count=8")
# Each client at its own node, so that a client reads from the paused leader.
PINNED = ("--set", "workload.route=pinned")
# A write that follows a quorum read is never sent to a minority of its replicas.
BLIND = ("--set", "workload.read_before_write=false")
# Without check-quorum, a leader keeps leading for as long as it is isolated.
NO_CHECK_QUORUM = (
    *("--set", "leader.raft-acknowledges-before-commit.check_quorum=false"),
    *("--set", "workload.mix={get=0.3,put=0.7}"),
)


@pytest.mark.parametrize(
    ("command", "scenario", "core", "options", "check", "phrase"),
    [
        (
            "simulate",
            "leader-partition",
            "broken_raft:acknowledges_before_commit",
            NO_CHECK_QUORUM,
            "linearizability",
            "had been acknowledged",
        ),
        (
            "run",
            "leader-pause",
            "broken_raft:stale_reads",
            (*STRIPPED, *PINNED),
            "linearizability",
            "although",
        ),
        (
            "simulate",
            "split-writers",
            "broken_dynamo:acknowledges_after_one",
            (*STRIPPED, *PINNED, *BLIND),
            "freshness",
            "R=2 and W=2 of N=3",
        ),
    ],
)
@pytest.mark.extended
def test_a_broken_core_is_caught_by_the_normal_command(
    tmp_path: Path,
    command: str,
    scenario: str,
    core: str,
    options: tuple[str, ...],
    check: str,
    phrase: str,
) -> None:
    side = "leader" if "raft" in core else "leaderless"
    done = replication(
        *(tmp_path, command, scenario, "--side", side, f"--{side}", f"tests.support.faulty.{core}"),
        *("--seed", "3", *BUSY, *options),
    )
    assert done.returncode == ExitCode.VIOLATED, done.stdout + done.stderr
    assert " violated " in done.stdout or " lost " in done.stdout
    assert phrase in witness_text(findings(tmp_path)["sides"][side], check)


def test_ctrl_c_heals_stops_everything_and_keeps_what_was_recorded(tmp_path: Path) -> None:
    # Seconds of a light load before the interrupt: a busy machine serves some of it too.
    before = ("--set", "run.duration=6s", "--set", "fault[1].at=3s")
    light = ("--set", "workload.arrival.rate=20/s")
    with started(tmp_path, "compare", "leader-pause", *SHORT, *before, *light) as process:
        wait_for(process, "pause the leader")
        process.send_signal(signal.SIGINT)
        out, _ = process.communicate(timeout=60)
    assert process.returncode == ExitCode.INTERRUPTED, out
    assert not cluster_processes(tmp_path)
    side = findings(tmp_path)["sides"]["leader"]
    assert side["interrupted"]
    assert side["operations"]["ok"] > 0
    assert side["faults"][0]["healed_ns"] is not None


def test_no_node_outlives_a_runner_that_is_killed(tmp_path: Path) -> None:
    with started(tmp_path, "run", "leader-pause", "--side", "leader", *SHORT) as process:
        wait_for(process, "pause the leader")
        nodes = [name for name in cluster_processes(tmp_path) if name.startswith("node ")]
        assert nodes == [f"node n{number}" for number in range(1, 6)]
        process.kill()
        process.wait()
        wait_until(lambda: not cluster_processes(tmp_path), "nodes are left")


def test_a_corrupt_store_stops_its_node_and_fails_the_run(tmp_path: Path) -> None:
    arguments = ("run", "follower-crash", "--side", "leader", "--set", "fault[1].target=n2", *SHORT)
    with started(tmp_path, *arguments) as process:
        node = tmp_path / "runs/latest/leader/n2"
        store = node / "store.log"
        # Before the node is killed: it reads its disk only when it starts again.
        wait_until(lambda: store.exists() and store.stat().st_size > 2_000, "nothing was stored")
        with store.open("r+b") as file:
            file.seek(1_000)
            (byte,) = file.read(1)
            file.seek(1_000)
            file.write(bytes([byte ^ 0xFF]))
        _, err = process.communicate(timeout=120)
    assert process.returncode == ExitCode.BROKEN, err
    assert "node n2 exited with code 74 (DATA_LOSS)" in err
    assert "DATA_LOSS" in (node / "node.log").read_text()
    assert not cluster_processes(tmp_path)
