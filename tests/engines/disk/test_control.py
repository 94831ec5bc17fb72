"""What real databases lose in a power cut, and what is left of their disks when a run ends."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from replication import api
from replication.analysis.findings import SideFindings
from replication.engines.disk.control import works
from replication.engines.sandbox.namespaces import APART
from replication.protocol import Family
from tests.support.harness.databases import place_of
from tests.support.paths import ROOT

pytestmark = [
    pytest.mark.long,
    pytest.mark.engines,
    pytest.mark.processes,
    pytest.mark.skipif(not works(), reason="no namespaces or no FUSE here"),
]

SHORT = (
    *("run.duration=4s", "fault[1].at=3s", "fault[1].for=100ms"),
    *("workload.keys.count=300", "run.settle=1s"),
)
# CAMPAIGN=1 tries all of it, which takes a quarter of an hour.
CAMPAIGN = "CAMPAIGN" in os.environ
# When a run is ended: before its disks are there, while they are made, under load, in the dark, and
# while nodes come back.
MOMENTS_S = [0.3, 0.8, 1.5, 2, 3, 4, 5, 5.5, 6, 8] if CAMPAIGN else [2]


def powerless(name: str, runs: Path, *overrides: str) -> SideFindings:
    """Return what was found of a database whose nodes all lost power."""
    place_of(name)
    chosen = api.load_scenario("power-cut", [f"cluster.leader={name}", *SHORT, *overrides])
    side = api.run(chosen, (Family.LEADER,), runs=runs).sides["leader"]
    assert side.problems == []
    words = [each for each in side.faults[0].evidence if "synced" in each]
    assert len(words) == 3, "each node says what it lost"
    return side


def lost(side: SideFindings) -> int:
    return side.findings["durability"].counts["lost"]


def test_etcd_syncs_before_it_acknowledges(tmp_path: Path) -> None:
    assert lost(powerless("etcd", tmp_path)) == 0


def test_redis_loses_what_it_had_not_synced(tmp_path: Path) -> None:
    """It syncs every second, or never: then all is lost since the cluster was made."""
    side = powerless("redis", tmp_path, "leader.redis.synced=no")
    assert lost(side) > 100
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
def test_only_what_is_synced_before_it_is_acknowledged_survives_every_cut(
    chosen: str, cuts: int, loses: bool, tmp_path: Path
) -> None:
    system, *settings = chosen.split()
    side, name = system.split("=")
    place_of(name)
    overrides = [f"cluster.{system}", *(f"{side}.{name}.{each}" for each in settings)]
    module = ("-m", "tests.support.harness.power_cuts", str(tmp_path), str(cuts))
    command = (*APART, sys.executable, *module, *overrides)
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True)
    found = json.loads(done.stdout.splitlines()[-1])
    assert found["acknowledged"] > 0
    assert (found["lost"] > 0) is loses, found


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
@pytest.mark.parametrize("moment_s", MOMENTS_S)
def test_nothing_stays_mounted_or_running(
    number: signal.Signals, moment_s: float, tmp_path: Path
) -> None:
    place_of("etcd")
    chosen = ("power-cut", "--side", "leader", "--leader", "etcd", "--out", str(tmp_path))
    changes = [f"--set={each}" for each in SHORT]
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
    while found := left_of(tmp_path):
        assert time.monotonic() < until_s, found
        time.sleep(0.1)


def test_a_broken_start_leaves_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    program = tmp_path / "bin" / "etcd"
    program.parent.mkdir()
    program.write_text('#!/bin/sh\n[ "$1" = --version ] && echo etcd 3.5.0 || exit 1\n')
    program.chmod(0o755)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))  # without what was fetched
    monkeypatch.setenv("PATH", f"{program.parent}:{os.environ['PATH']}")
    chosen = api.load_scenario("power-cut", ["cluster.leader=etcd", *SHORT])
    side = api.run(chosen, (Family.LEADER,), runs=tmp_path / "runs").sides["leader"]
    assert "ended by itself" in side.problems[0]
    assert left_of(tmp_path) == []


def left_of(folder: Path) -> list[str]:
    """Return the processes that have to do with a folder, and all mounts in it."""
    found = []
    for each in Path("/proc").glob("[0-9]*"):
        if each.name == str(os.getpid()):
            continue
        try:
            command = (each / "cmdline").read_bytes().replace(b"\0", b" ").decode()
            mounts = (each / "mountinfo").read_text()
        except OSError:  # it has ended
            continue
        if str(folder) in command or str(folder) in mounts:
            found.append(f"{each.name} {command}")
    return found
