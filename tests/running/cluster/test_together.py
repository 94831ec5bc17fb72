"""Real clusters that run at the same time and serve several runs."""

import os
import select
import signal
import subprocess
import sys
from contextlib import suppress
from itertools import groupby
from pathlib import Path

import pytest

from replication.errors import ReplicationError
from replication.experiments.batch.execute import Batch
from replication.experiments.batch.runs import PlannedRun, load_scenario
from replication.experiments.suite.results import read_results
from replication.history import Phase
from replication.history.files import read_history
from replication.report.storage.run_contents import Kind, read_contents
from replication.running.cluster.cpu_contention import process_tree
from replication.running.cluster.process import process_stat
from replication.running.host.pidfd import open_pidfd
from replication.running.runner.execute import Stage
from tests.support.harness.imitated_drivers import set_cores
from tests.support.harness.short_runs import assert_no_process_left, pids

pytestmark = [pytest.mark.processes, pytest.mark.long]

SCENARIO = "single-fault:leader-crash"
SHORT = [
    *("expect=[]", "run.duration=1500ms", "run.warmup=0s", "workload.keys.count=5"),
    *("workload.arrival.rate=40/s", "fault[1].at=400ms", "fault[1].for=700ms"),
]
SIDES = "leader", "leaderless"
# It has no main guard, and calls the API in a running event loop, as a notebook does.
SCRIPT = """
import asyncio, sys
import replication
from replication.experiments.batch import capacity, execute
from replication.history import MachineReport

capacity.UTILISATION_MAX = 2
MachineReport.too_busy = MachineReport.has_disk_stalled = False

def announce(batch, run, progress):
    if progress.fault:
        print(run.key.case_id, flush=True)

async def cell():
    return replication.compare("suite.toml")

execute.Batch._report_progress = announce
sys.exit(130 if asyncio.run(cell()).interrupted else 0)
"""
SUITE = f"""
suite = 1
[[experiment]]
name = "first"
scenario = "{SCENARIO}"
set = {[*SHORT, "fault=[]"]}
[[experiment]]
name = "second"
scenario = "{SCENARIO}"
set = {[*SHORT, "run.duration=60s", "fault[1].kind=pause", "fault[1].for=50s"]}
"""


@pytest.fixture
def room(monkeypatch):
    """Let two clusters run together, but not four, however busy the machine is."""
    set_cores(monkeypatch, 1)
    for name in ("too_busy", "has_disk_stalled"):
        monkeypatch.setattr(f"replication.history.MachineReport.{name}", False)


@pytest.mark.usefixtures("room")
def test_clusters_without_cpu_shares_take_turns_with_their_slices(tmp_path):
    settings = ["expect=[]", "cluster.nodes=3", "run.duration=350ms", "run.warmup=50ms"]
    settings.append("workload.slices={length='50ms',in_flight=2}")
    run = PlannedRun(load_scenario("steady", settings), real=True)
    [(_, findings)] = Batch(tmp_path).attempt([run])
    requests = []
    for side in SIDES:
        history = read_history(Path(findings.folder) / side)
        assert len(history.slices.measured) == 6
        assert history.machine.concurrent_with
        for operation in history.operations:
            if operation.phase is Phase.LOAD:
                requests.append((history.wall_start_ns + operation.invoke_ns, side))
    turns = [side for side, _ in groupby(side for _, side in sorted(requests))]
    assert len(turns) == 12


def row(turn, *overrides):
    scenario = load_scenario(SCENARIO, [*SHORT, *overrides])
    return [PlannedRun(scenario, 1, [s], "again", True, group=turn, turn=turn) for s in SIDES]


def history_of(findings):
    [side] = findings.sides
    return read_history(Path(findings.folder, side))


@pytest.mark.parametrize("leaderless", ["dynamo", "epaxos"])
@pytest.mark.core_cases("dynamo")
def test_a_reused_cluster_shows_each_run_only_its_own_data(leaderless, tmp_path, room):
    system = f"cluster.leaderless={leaderless}"
    only_reads = "workload.mix={get=1}", "fault=[]", "run.duration=500ms"
    runs = [*row(1, system), *row(2, system), *row(3, system, *only_reads)]
    found = dict(Batch(tmp_path, clusters=tmp_path / "clusters").execute(runs))
    histories = [history_of(found[run]) for run in runs]
    assert [each.machine.earlier_runs for each in histories] == [0, 0, 1, 1, 2, 2]
    # The second row has the write ids of the first. Taken for retries, its writes would be lost.
    for run, history in zip(runs[:4], histories, strict=False):
        side = found[run].sides[history.family]
        assert side.verdict != "violated"
        assert {side.findings[check].verdict for check in ("durability", "convergence")} == {
            "valid"
        }
        written = {operation.write_id for operation in history.operations}
        assert set() < {v.write_id for each in history.contents for v in each.versions} <= written
        keys = {event.fields["key"] for event in history.events if "key" in event.fields}
        assert keys <= {*run.scenario.plan.keys()}
    assert histories[2].replication_lag.complete_ns
    assert bool(histories[3].replication_lag.complete_ns) == bool(
        histories[1].replication_lag.complete_ns
    )
    assert found[runs[2]].sides["leader"].failovers, "the leader from before the run is known"
    [target] = histories[2].faults[0].nodes
    assert histories[3].faults[0].nodes == [target]
    assert target in found[runs[3]].again
    for before, reader in zip(histories[2:4], histories[4:], strict=True):
        assert not any(operation.seen for operation in reader.operations)
        assert not any(each.versions for each in reader.contents)
        assert "node_started" not in {event.name for event in reader.events}
        earlier, own = (
            sum(c["host.persists"] for c in h.counters.values()) for h in (before, reader)
        )
        assert own < earlier
    assert_no_process_left(tmp_path)


def test_the_sides_of_a_run_overlap_and_have_the_fault_on_the_same_node(tmp_path, room):
    findings = Batch(tmp_path).execute_one(PlannedRun(load_scenario(SCENARIO, SHORT), real=True))
    both = raft, dynamo = [read_history(Path(findings.folder, side)) for side in SIDES]
    assert [each.machine.concurrent_with for each in both] == [["Dynamo"], ["Raft"]]
    assert raft.faults[0].nodes == dynamo.faults[0].nodes
    assert "in the other cluster" in dynamo.faults[0].words
    last_injected_ns = max(each.wall_start_ns + each.faults[0].injected_ns for each in both)
    assert all(last_injected_ns < each.wall_start_ns + each.faults[0].healed_ns for each in both)
    assert None not in [each.machine.disk_stalled_share for each in both]


def test_a_new_cluster_has_new_nodes_from_the_same_fork_server(tmp_path, room):
    runs, parents = [row(w, "fault=[]", "run.duration=300ms", f"w={w}")[1] for w in (2, 3)], {}

    def note_parents(run, progress):
        if progress.stage is Stage.LOADING:
            parents.update({p: stat[1] for p in pids(tmp_path) if (stat := process_stat(p))})

    batch = Batch(tmp_path, clusters=tmp_path / "clusters", on_run_progress=note_parents)
    assert [findings.verdict for _, findings in batch.execute(runs)] == ["valid"] * 2
    [fork_server] = set(parents.values())
    assert len(parents) == 6
    assert not process_stat(int(fork_server))


@pytest.mark.parametrize("victim", ["node", "driver"])
def test_a_death_on_one_side_spares_the_other_and_the_next_run(victim, tmp_path, room):
    runs, killed = [*row(1), *row(2, "fault=[]", "run.duration=300ms")], []

    def kill(run, progress):
        if run is runs[0] and progress.stage is Stage.LOADING and not killed:
            [pid] = pids(next(tmp_path.glob("clusters/raft-*")), "n1")
            for _ in range(2 if victim == "driver" else 0):
                pid = int(process_stat(pid)[1])
            assert pid in [*process_tree(os.getpid())][1:]
            killed.append(pid)
            os.kill(pid, signal.SIGKILL)

    batch = Batch(tmp_path, clusters=tmp_path / "clusters", on_run_progress=kill)
    failed, *others = dict(batch.attempt(runs)).values()
    if victim == "driver":
        assert isinstance(failed, ReplicationError)
    else:
        assert "n1" in failed.sides["leader"].problems[0]
    histories = [*map(history_of, others)]
    assert [(h.problems, h.machine.earlier_runs) for h in histories] == [([], 0), ([], 0), ([], 1)]
    assert histories[0].faults[0].effective
    assert_no_process_left(tmp_path)


@pytest.mark.core_cases("2-130")
@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGKILL, -9)])
def test_a_signal_leaves_no_process_and_keeps_the_finished_runs(number, code, tmp_path):
    (tmp_path / "suite.toml").write_text(SUITE)
    (tmp_path / "script.py").write_text(SCRIPT)
    command, descendants = [sys.executable, "script.py"], []
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as script:
        try:
            assert "second.leaderless\n" in script.stdout
            for pid in process_tree(script.pid):
                with suppress(ProcessLookupError):
                    descendants.append(open_pidfd(pid))
            script.send_signal(number)
            assert script.wait(60) == code
        finally:
            script.kill()
    assert len(descendants) >= 11, "the script, and two drivers with a fork server and three nodes"
    for pidfd in descendants:
        exits = select.poll()
        exits.register(pidfd, select.POLLIN)
        assert exits.poll(40_000)
        os.close(pidfd)
    folder = (tmp_path / "runs/latest").resolve()
    measured = [case for case, series in read_results(folder).series.items() if series.measured]
    assert measured == ["first.leader", "first.leaderless"]
    assert read_contents(folder, Kind.SUITE).foreign == []


def test_on_one_core_next_to_a_busy_loop_the_sides_take_turns_and_none_is_blamed(tmp_path):
    cores = os.sched_getaffinity(0)
    scenario = load_scenario(SCENARIO, [*SHORT, "workload.arrival.rate=100/s"])
    os.sched_setaffinity(0, [min(cores)])
    with subprocess.Popen([sys.executable, "-c", "while True: pass"]) as loop:
        try:
            findings = Batch(tmp_path).execute_one(PlannedRun(scenario, real=True))
        finally:
            loop.kill()
            os.sched_setaffinity(0, cores)
    raft, dynamo = findings.sides.values()
    assert raft.faults[0].nodes == dynamo.faults[0].nodes
    for side in raft, dynamo:
        assert (side.machine.concurrent_with, side.problems) == ([], [])
    is_busy = raft.machine.too_busy or dynamo.machine.too_busy
    assert findings.verdict == ("unknown" if is_busy else "valid")
