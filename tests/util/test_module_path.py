"""Child processes find modules as their parent does, and execute no unrelated file."""

import csv
import json
import os
import shutil
import subprocess
import sys
import sysconfig

import pytest

from replication.testing.installation import python_environment
from replication.util.module_path import child_environment, inherited_by_children
from tests.support.paths import TESTS

COMMAND = shutil.which("replication", path=sysconfig.get_path("scripts"))
SCENARIO = """
title = "Own protocol"
question = "Is it found?"
run = { duration = "300ms", warmup = "0s", settle = "300ms" }
cluster = { nodes = 3, leaderless = "mine:backend" }
workload = { clients = 2, arrival = { kind = "open", rate = "20/s" } }
"""
UNRELATED = ("leader", "leaderless", "statistics", "queue", "pickle", "socket", "click", "msgspec")
REPORT = """
import json, os, sys
import replication
names = [name for name in os.environ if name.startswith(("PYTHON", "REPLICATION"))]
print(json.dumps([sys.path, {name: os.environ[name] for name in names}]))
"""


THREADS = """
import os
import replication
{}
print(os.environ.get("OPENBLAS_NUM_THREADS"))
"""


@pytest.mark.long
@pytest.mark.parametrize(
    ("statement", "threads"),
    [
        ("import replication.api", "8"),
        ("from replication.util.module_path import *\nwith inherited_by_children(): pass", "8"),
        ("import replication.cli as cli; cli.main = lambda: None; cli.run()", "1"),
    ],
)
def test_only_our_own_processes_limit_the_threads_of_libraries(statement, threads, monkeypatch):
    monkeypatch.setenv("OPENBLAS_NUM_THREADS", "8")
    assert run_in(None, sys.executable, "-c", THREADS.format(statement)).stdout.split() == [threads]
    assert child_environment()["OPENBLAS_NUM_THREADS"] == "1"


@pytest.fixture
def coursework(tmp_path):
    """A folder with a user's protocol, and with files that have the names of other modules."""
    for name in UNRELATED:
        (tmp_path / f"{name}.py").write_text("open(__file__ + '.executed', 'w').close()\n")
    shutil.copy(TESTS / "earlier/56b89e0f/copies.py.txt", tmp_path / "mine.py")
    (tmp_path / "own.toml").write_text(SCENARIO)
    yield tmp_path
    assert [path.name for path in tmp_path.glob("*.executed")] == []


def run_in(folder, *command):
    done = subprocess.run(command, cwd=folder, capture_output=True, encoding="utf-8")
    assert "Traceback" not in done.stderr, done.stderr
    return done


@pytest.mark.parametrize("environment", [child_environment, python_environment])
@pytest.mark.parametrize("users_path", [None, "library"])
def test_a_child_has_the_path_of_its_parent_and_the_variables_of_the_user(
    users_path, environment, coursework, monkeypatch
):
    for name in ("PYTHONPATH", "PYTHONSAFEPATH"):
        monkeypatch.delenv(name, raising=False)
    if users_path:
        monkeypatch.setenv("PYTHONPATH", users_path)
    path = [*dict.fromkeys(map(os.path.abspath, ["first", *sys.path, coursework]))]
    monkeypatch.setattr(sys, "path", path)
    command = sys.executable, "-c", REPORT
    output = subprocess.check_output(command, cwd=coursework, env=environment())
    child_path, variables = json.loads(output)
    assert child_path == path
    assert variables == {name: os.environ[name] for name in variables}
    assert variables.get("PYTHONPATH") == users_path


def test_the_parent_keeps_its_variables():
    before = dict(os.environ)
    with inherited_by_children():
        assert os.environ["PYTHONSAFEPATH"]
    assert dict(os.environ) == before


@pytest.mark.long
@pytest.mark.processes
def test_real_nodes_and_load_drivers_run_a_protocol_from_the_working_directory(coursework):
    done = run_in(coursework, COMMAND, "compare", "own.toml", "--format", "json")
    for side in json.loads(done.stdout)["sides"].values():
        assert (side["problems"], side["operations"]["ok"] > 0) == ([], True)


@pytest.mark.long
def test_workers_of_python_m_run_a_protocol_from_the_working_directory(coursework):
    arguments = "simulate", "own.toml", "--seeds", "1-2", "--workers", "2", "--format", "csv"
    done = run_in(coursework, sys.executable, "-m", "replication", *arguments)
    rows = [*csv.DictReader(done.stdout.splitlines())]
    assert [float(row["acknowledged-writes"]) > 0 for row in rows] == [True] * 4


@pytest.mark.long
@pytest.mark.processes
def test_the_daemon_runs_a_protocol_from_the_working_directory(coursework):
    try:
        done = run_in(coursework, COMMAND, "up", "mine:backend", "--name", "a", "--nodes", "1")
        assert done.returncode == 0, done.stderr
    finally:
        run_in(coursework, COMMAND, "down")


@pytest.mark.long
def test_the_sandbox_of_a_lab_executes_only_the_solution(coursework):
    run_in(coursework, COMMAND, "lab", "start", "5", ".", "--student", "ada")
    done = run_in(coursework, COMMAND, "lab", "check", "--part", "1")
    assert done.returncode == 1, "the starter is checked, and gets no points"
