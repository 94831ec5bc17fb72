"""Data loss of real databases on power loss, and cleanup of their simulated disks."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from replication import api
from replication.addons.engines.disk.control import can_mount_disks
from replication.addons.engines.sandbox.namespaces import UNSHARE_PREFIX
from replication.analysis.findings import SideFindings
from replication.protocol import Family
from tests.support.harness.databases import require_installation
from tests.support.paths import ROOT

pytestmark = [
    pytest.mark.long,
    pytest.mark.engines,
    pytest.mark.processes,
    pytest.mark.skipif(not can_mount_disks(), reason="no namespaces or no FUSE here"),
]

SHORT = (
    *("run.duration=4s", "fault[1].at=3s", "fault[1].for=100ms"),
    *("workload.keys.count=300", "run.settle=1s"),
)
# CAMPAIGN=1 runs all cases, which takes about 15 minutes.
CAMPAIGN = "CAMPAIGN" in os.environ
# When to interrupt a run: before and while its disks are mounted, under load, during the power
# loss, and while the nodes restart.
MOMENTS_S = [0.3, 0.8, 1.5, 2, 3, 4, 5, 5.5, 6, 8] if CAMPAIGN else [2]


def run_power_loss(name: str, runs: Path, *overrides: str) -> SideFindings:
    """Return the findings for a database whose nodes all lost power."""
    require_installation(name)
    chosen = api.load_scenario("power-cut", [f"cluster.leader={name}", *SHORT, *overrides])
    side = api.run(chosen, (Family.LEADER,), runs=runs).sides["leader"]
    assert side.problems == []
    evidence = [line for line in side.faults[0].evidence if "synced" in line]
    assert len(evidence) == 3, "each node reports what it lost"
    return side


def lost_writes(side: SideFindings) -> int:
    return side.findings["durability"].counts["lost"]


def test_etcd_syncs_before_it_acknowledges(tmp_path: Path) -> None:
    assert lost_writes(run_power_loss("etcd", tmp_path)) == 0


def test_redis_loses_unsynced_writes(tmp_path: Path) -> None:
    """With appendfsync no, it loses every write since the cluster started."""
    side = run_power_loss("redis", tmp_path, "leader.redis.synced=no")
    assert lost_writes(side) > 100
    assert "appendfsync no, https://redis.io/docs/" in side.conditions


@pytest.mark.skipif(not CAMPAIGN, reason="CAMPAIGN=1 runs it")
@pytest.mark.parametrize(
    ("chosen", "cuts", "loses"),
    [
        ("leader=etcd", 10, False),
        ("leader=postgresql", 10, False),
        ("leader=postgresql synced=false", 3, True),
        ("leader=galera", 10, False),
        ("leader=redis", 3, True),
        ("leader=redis synced=always", 10, False),
        ("leaderless=cassandra", 2, True),
        ("leaderless=cassandra synced=batch", 10, False),
    ],
)
def test_writes_survive_power_loss_only_if_synced_before_acknowledgement(
    chosen: str, cuts: int, loses: bool, tmp_path: Path
) -> None:
    system, *settings = chosen.split()
    side, name = system.split("=")
    require_installation(name)
    overrides = [f"cluster.{system}", *(f"{side}.{name}.{setting}" for setting in settings)]
    module = ("-m", "tests.support.harness.power_cuts", str(tmp_path), str(cuts))
    command = (*UNSHARE_PREFIX, sys.executable, *module, *overrides)
    process = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True)
    counts = json.loads(process.stdout.splitlines()[-1])
    assert counts["acknowledged"] > 0
    assert (counts["lost"] > 0) is loses, counts


@pytest.mark.skipif(not CAMPAIGN, reason="CAMPAIGN=1 runs it")
def test_galera_node_that_a_full_disk_evicts_is_restarted(tmp_path: Path) -> None:
    require_installation("galera")
    chosen = api.load_scenario("full-disk", ["cluster.leader=galera", "workload.value_bytes=1000"])
    side = api.run(chosen, (Family.LEADER,), runs=tmp_path).sides["leader"]
    assert side.problems == []
    left, restarted = side.faults[0].evidence
    assert "left the cluster while its disk was full" in left
    assert "restarted as pid" in restarted
    assert lost_writes(side) == 0


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
@pytest.mark.parametrize("moment_s", MOMENTS_S)
def test_interrupted_run_leaves_no_mounts_or_processes(
    number: signal.Signals, moment_s: float, tmp_path: Path
) -> None:
    require_installation("etcd")
    chosen = ("power-cut", "--side", "leader", "--leader", "etcd", "--out", str(tmp_path))
    changes = [f"--set={override}" for override in SHORT]
    run = subprocess.Popen(
        (sys.executable, "-m", "replication", "run", *chosen, *changes),
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
    time.sleep(moment_s)
    run.send_signal(number)
    run.wait()
    until_s = time.monotonic() + 40
    while remaining := leftovers(tmp_path):
        assert time.monotonic() < until_s, remaining
        time.sleep(0.1)


def test_failed_start_leaves_no_mounts_or_processes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = tmp_path / "bin" / "etcd"
    program.parent.mkdir()
    program.write_text('#!/bin/sh\n[ "$1" = --version ] && echo etcd 3.5.0 || exit 1\n')
    program.chmod(0o755)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))  # hides the downloaded etcd
    monkeypatch.setenv("PATH", f"{program.parent}:{os.environ['PATH']}")
    chosen = api.load_scenario("power-cut", ["cluster.leader=etcd", *SHORT])
    side = api.run(chosen, (Family.LEADER,), runs=tmp_path / "runs").sides["leader"]
    assert "exited unexpectedly" in side.problems[0]
    assert leftovers(tmp_path) == []


def leftovers(folder: Path) -> list[str]:
    """Return the processes whose command line or mounts refer to a folder."""
    matches = []
    for process in Path("/proc").glob("[0-9]*"):
        if process.name == str(os.getpid()):
            continue
        try:
            command = (process / "cmdline").read_bytes().replace(b"\0", b" ").decode()
            mounts = (process / "mountinfo").read_text()
        except OSError:  # it has ended
            continue
        if str(folder) in command or str(folder) in mounts:
            matches.append(f"{process.name} {command}")
    return matches
