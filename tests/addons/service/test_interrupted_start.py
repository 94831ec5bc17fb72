"""However ``up`` ends, its cluster is either listed or stopped."""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest

from replication.addons.service.detached import stop_cluster
from replication.addons.service.discovery import running_daemons
from replication.addons.service.folder_lock import lock_for_start
from replication.addons.service.state import STATE_FILE, list_states
from replication.cli.exit_codes import ExitCode
from tests.support.harness.host_cluster import eventually
from tests.support.harness.shell import Shell

pytestmark = [pytest.mark.processes, pytest.mark.long]

NEEDS_POSTGRESQL = pytest.mark.needs("postgresql")
BACKENDS = ["raft", pytest.param("postgresql", marks=NEEDS_POSTGRESQL)]
# Runs the command line, and sends itself a signal when the function ``step`` returns.
SIGNALLED_COMMAND = """
import os, pkgutil, signal, sys
from replication.cli import main

# Under nohup, this process would inherit that SIGHUP is ignored.
signal.signal(signal.SIGHUP, signal.SIG_DFL)
step, number, *arguments = sys.argv[1:]
path, _, name = step.rpartition(".")
owner = pkgutil.resolve_name(path)
original = getattr(owner, name)

def signalling(*args, **kwargs):
    original(*args, **kwargs)
    os.kill(os.getpid(), int(number))

setattr(owner, name, signalling)
main(arguments)
"""
SPAWNED = "os.posix_spawnp"
SERVING = "replication.addons.service.launcher._spawn_daemon"
CONFIGURED = "replication.addons.service.detached.send_request"
LISTED = "replication.addons.service.state:ClusterState.write"


def daemons(folder: Path) -> list[int]:
    return [pid for pid, used in running_daemons() if used.is_relative_to(folder)]


def wait_until(condition: Callable[[], object], description: str) -> None:
    asyncio.run(eventually(condition, description))


@pytest.fixture
def runs(tmp_path: Path) -> Iterator[Path]:
    yield tmp_path / "runs"
    for pid in daemons(tmp_path):
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)


def up_arguments(backend: str, runs: Path) -> list[str]:
    return ["up", backend, "--nodes", "1", "--out", str(runs)]


def run_signalled(step: str, number: int, arguments: list[str]) -> None:
    command = [sys.executable, "-c", SIGNALLED_COMMAND, step, str(number), *arguments]
    assert subprocess.run(command).returncode == -number


@pytest.mark.parametrize(
    ("backend", "step", "number"),
    [
        ("raft", SPAWNED, signal.SIGHUP),
        ("raft", SERVING, signal.SIGTERM),
        ("raft", CONFIGURED, signal.SIGKILL),
        pytest.param("postgresql", SPAWNED, signal.SIGKILL, marks=NEEDS_POSTGRESQL),
        pytest.param("postgresql", CONFIGURED, signal.SIGHUP, marks=NEEDS_POSTGRESQL),
    ],
)
def test_a_cluster_stops_if_its_command_ends_before_it_is_listed(
    backend: str, step: str, number: int, runs: Path
) -> None:
    run_signalled(step, int(number), up_arguments(backend, runs))
    # The lock is free only when the daemon has exited, which may not even have begun to run.
    folder = runs / "up" / backend
    wait_until(lambda: not is_locked(folder), "the daemon exits")
    assert (daemons(runs), list_states(runs / "up")) == ([], [])
    shell = Shell(runs)
    shell.output(f"up {backend} --nodes 1")
    assert shell.output("down") == f"{backend} is down"


def is_locked(folder: Path) -> bool:
    return subprocess.run(["flock", "--nonblock", folder, "true"]).returncode != 0


def test_a_cluster_stays_if_its_command_is_killed_once_it_is_listed(runs: Path) -> None:
    run_signalled(LISTED, int(signal.SIGKILL), up_arguments("raft", runs))
    shell = Shell(runs)
    assert shell("status").exit_code == 0
    assert shell.output("down") == "raft is down"


@pytest.mark.parametrize("backend", BACKENDS)
def test_one_of_two_simultaneous_commands_succeeds(backend: str, runs: Path) -> None:
    command = [sys.executable, "-m", "replication", *up_arguments(backend, runs)]
    with lock_for_start(backend, runs / "up" / backend, lambda: None):
        both = [subprocess.Popen(command, stderr=subprocess.PIPE, text=True) for _ in range(2)]
        for process in both:
            assert process.stderr is not None
            assert process.stderr.readline().startswith("waiting for another process")
    errors = {}
    for process in both:
        error = process.communicate()[1]
        errors[process.returncode] = error
    assert errors.keys() == {ExitCode.MET, ExitCode.USAGE}
    assert f"{backend} is already up" in errors[ExitCode.USAGE]
    assert Shell(runs).output("down") == f"{backend} is down"


def test_a_late_down_leaves_the_files_of_the_next_cluster(runs: Path) -> None:
    shell = Shell(runs)
    shell.output("up raft --nodes 1")
    [state] = list_states(runs / "up")
    assert not stop_cluster(replace(state, supervisor_pid=os.getpid(), supervisor_started=-1))
    assert (runs / "up" / "raft" / STATE_FILE).exists()
    assert shell.output("down") == "raft is down"


@pytest.mark.parametrize("backend", BACKENDS)
def test_a_cluster_runs_in_a_folder_whose_name_is_not_utf8(backend: str, runs: Path) -> None:
    folder = runs / os.fsdecode(b"gr\xf6\xdfe")
    folder.mkdir(parents=True)

    def run(line: str) -> bytes:
        command = [sys.executable, "-m", "replication", *line.split()]
        return subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=True).stdout

    run(f"up {backend} --nodes 1")
    assert len(daemons(folder)) == 1
    run("status")
    run("kv put size 42")
    assert run("kv get size").split()[0] == b"42"
    assert run("down").strip() == f"{backend} is down".encode()
