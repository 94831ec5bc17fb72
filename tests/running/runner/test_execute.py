"""Short runs of whole sides on real processes."""

import asyncio
import gc
import os
import signal
import subprocess
import sys
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from replication.checker.verdicts import acknowledged_by_fault, inconclusive_reasons
from replication.checker.view import View
from replication.history import History, Outcome, Phase
from replication.history.files import read_history
from replication.protocol import Family
from replication.running.host.timers import TimerfdClock
from replication.running.runner.execute import Progress, Stage
from replication.running.runner.faults import LinkRuleSet
from replication.system import Evidence
from tests.support.harness.short_runs import (
    assert_no_process_left,
    execute,
    execute_both,
    pids,
    short_plan,
)
from tests.support.paths import ROOT

pytestmark = pytest.mark.processes


def by_phase(history: History) -> dict[Phase, Counter[Outcome]]:
    found: dict[Phase, Counter[Outcome]] = {phase: Counter() for phase in Phase}
    for operation in history.operations:
        found[operation.phase][operation.outcome] += 1
    return found


@pytest.mark.long
def test_both_sides_get_the_same_operations_and_the_same_faults(tmp_path: Path) -> None:
    reports: list[Progress] = []
    the_plan = short_plan({"kind": "kill", "target": "leader", "at": "400ms", "for": "500ms"})
    histories = asyncio.run(execute_both(the_plan, tmp_path, reports.append))
    leader, leaderless = histories[Family.LEADER], histories[Family.LEADERLESS]
    assert_no_process_left(tmp_path)
    for history in (leader, leaderless):
        assert history.problems == []
        assert not history.interrupted
        (fault,) = history.faults
        assert fault.effective, fault
        assert fault.injected_ns is not None
        assert fault.healed_ns is not None
        assert fault.injected_ns >= fault.planned_ns
        assert any("signal 9" in line for line in fault.evidence)
        assert any("restarted as pid" in line for line in fault.evidence)
        outcomes = by_phase(history)
        assert outcomes[Phase.FINAL] == {Outcome.OK: 10}, "every key is read back"
        assert outcomes[Phase.WARMUP][Outcome.OK] > 10
        assert outcomes[Phase.LOAD][Outcome.OK] > 50
        assert history.samples
        assert {replica.node for replica in history.contents} == {"n1", "n2", "n3"}
        assert history.links.messages > 0
        assert set(history.node_cpu_seconds) == {"n1", "n2", "n3"}
        assert history.fdatasync_ns_p50 is not None
        assert history.driver.sent > 200
        starts = [event for event in history.events if event.name == "node_started"]
        assert len(starts) == 4, "three nodes, one of them twice"
        times = [event.time_ns for event in history.events]
        assert times == sorted(times)
        assert times[0] > 0
        assert times[-1] < history.settle_end_ns + 10**10
    assert leader.faults[0].nodes == leaderless.faults[0].nodes
    moments = [
        (side_history.faults[0].injected_ns or 0) - side_history.load_start_ns
        for side_history in (leader, leaderless)
    ]
    assert 0 <= moments[1] - moments[0] < 1_000_000_000, "as late as it was on the first side"
    planned = [
        [
            (operation.client, operation.write_id, operation.kind, operation.key, operation.value)
            for operation in operations
        ]
        for operations in (_operations_of_c1(leader), _operations_of_c1(leaderless))
    ]
    both = min(map(len, planned))
    assert planned[0][:both] == planned[1][:both]
    assert read_history(tmp_path / "leaderless") == leaderless
    stages = [report.stage for report in reports if report.family is Family.LEADER]
    assert list(dict.fromkeys(stages)) == [stage for stage in Stage if stage != Stage.PRELOADING]


def _operations_of_c1(history: History) -> list[Any]:
    """Return the operations of one client in the order of the plan."""
    mine = [operation for operation in history.operations if operation.client == "c1"]
    return sorted(mine, key=lambda each: each.intended_ns)


@pytest.mark.long
def test_a_partition_leaves_evidence_on_both_kinds_of_links(tmp_path: Path) -> None:
    partition = {
        "kind": "partition",
        "shape": "isolate",
        "target": "leader",
        "at": "300ms",
        "for": "800ms",
    }
    side = asyncio.run(execute(short_plan(partition), Family.LEADER, tmp_path))
    assert_no_process_left(tmp_path)
    history = side.history
    assert history.problems == []
    (fault,) = history.faults
    assert fault.effective, fault
    assert "between nodes" in fault.evidence[0]
    assert "between clients and nodes" in fault.evidence[0]
    isolated_sides = [group for group in fault.sides if fault.nodes[0] in group]
    assert isolated_sides
    clients = [name for name in isolated_sides[0] if name in history.clients]
    assert clients, "the clients of the isolated node are on its side"
    during = [
        operation
        for operation in history.operations
        if operation.kind.is_write
        and operation.outcome is Outcome.OK
        and fault.injected_ns is not None
        and fault.healed_ns is not None
        and operation.invoke_ns > fault.injected_ns
        and (operation.complete_ns or 0) < fault.healed_ns
    ]
    assert not [operation for operation in during if operation.client in clients]
    assert side.resolved_faults[1].nodes == tuple(fault.nodes)


@pytest.mark.long
def test_a_fault_begins_when_it_is_in_effect_on_every_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Four nodes are slowly partitioned into halves: neither half can acknowledge anything."""
    apply = LinkRuleSet._apply

    async def slowly(self: LinkRuleSet) -> list[Evidence]:
        await asyncio.sleep(0.2)
        return await apply(self)

    monkeypatch.setattr(LinkRuleSet, "_apply", slowly)
    halves = {"kind": "partition", "shape": "halves", "at": "300ms", "for": "800ms"}
    side = asyncio.run(execute(short_plan(halves, cluster={"nodes": 4}), Family.LEADER, tmp_path))
    view = View(side.history)
    assert acknowledged_by_fault(view) == {1: 0}
    assert not inconclusive_reasons(view), "the outage is evidence of the fault"


@pytest.mark.long
def test_a_fault_that_affects_no_message_is_not_effective(tmp_path: Path) -> None:
    """The loss rate is so low that no message is dropped."""
    loss = {"kind": "loss", "loss": 1e-9, "target": "n1", "at": "200ms", "for": "300ms"}
    side = asyncio.run(execute(short_plan(loss, duration="700ms"), Family.LEADER, tmp_path))
    (fault,) = side.history.faults
    assert fault.injected_ns is not None
    assert not fault.effective
    assert fault.problem is not None
    assert "no message was dropped" in fault.problem


@pytest.mark.long
def test_an_unexpected_node_exit_fails_the_run(tmp_path: Path) -> None:
    long = short_plan(duration="2m")

    async def work() -> History:
        running = asyncio.create_task(
            execute(long, Family.LEADER, tmp_path, on_progress=on_progress)
        )
        await loading.wait()
        # The follower's store is fine; it is killed from outside.
        os.kill(pids(tmp_path, "n2")[0], signal.SIGKILL)
        async with asyncio.timeout(60):
            return (await running).history

    def on_progress(progress: Progress) -> None:
        if progress.stage is Stage.LOADING and progress.ok > 20:
            loading.set()

    loading = asyncio.Event()
    history = asyncio.run(work())
    assert_no_process_left(tmp_path)
    (problem,) = history.problems
    assert "node n2 exited with signal 9" in problem
    assert by_phase(history)[Phase.WARMUP][Outcome.OK] > 10, "what was recorded is kept"


@pytest.mark.long
def test_members_join_and_leave_and_a_wiped_node_restarts_empty(tmp_path: Path) -> None:
    """The backend accepts every operator command."""
    faults: list[dict[str, Any]] = [
        {"kind": "join", "at": "200ms"},
        {"kind": "wipe", "target": ["n1", "n2"], "at": "600ms", "for": "300ms"},
        {"kind": "transfer", "at": "700ms"},
        {"kind": "kill", "target": "n3", "at": "900ms", "for": "200ms"},
        {"kind": "replace", "target": "n3", "at": "1s"},
        {"kind": "leave", "target": "n4", "at": "1400ms"},
    ]
    cluster = {"nodes": 3, "spares": 2, "leaderless": "tests.support.harness.echo_core:backend"}
    the_plan = short_plan(*faults, cluster=cluster, mix={"get": 0.5, "put": 0.5})
    history = asyncio.run(execute(the_plan, Family.LEADERLESS, tmp_path)).history
    assert_no_process_left(tmp_path)
    assert history.problems == []
    joined, wiped, killed, replaced, left = history.faults
    for fault in (joined, wiped, replaced, left):
        assert fault.effective, fault
    assert not any("restarted as pid" in line for line in killed.evidence), "it was replaced"
    assert replaced.words == "kill n3 permanently and replace it with n5"
    assert any("answered: heard of replace_member" in line for line in replaced.evidence)
    assert joined.words == "add n4 to the cluster"
    assert any(line.startswith("n4 started as pid") for line in joined.evidence)
    assert any("answered: heard of add_member" in line for line in joined.evidence)
    assert sum("was deleted" in line for line in wiped.evidence) == 2
    assert sum("restarted as pid" in line for line in wiped.evidence) == 2
    assert any("answered: heard of remove_member" in line for line in left.evidence)
    assert history.nodes == ["n1", "n2", "n3", "n4", "n5"]
    starts = [event for event in history.events if event.name == "node_started"]
    assert sorted(event.node for event in starts) == ["n1", "n1", "n2", "n2", "n3", "n4", "n5"]
    assert all(event.fields["recovered_records"] == 0 for event in starts)


RUNNER = """
import asyncio, sys
from pathlib import Path
sys.path.insert(0, {root!r})
from tests.support.harness.short_runs import execute_both, short_plan

def on_progress(progress):
    print(progress.stage, progress.ok, flush=True)

fault = dict({fault!r}, at="100ms")
plan = short_plan(fault, duration="30s")
histories = asyncio.run(execute_both(plan, Path({folder!r}), on_progress))
print(*histories, *(history.interrupted for history in histories.values()))
"""


@pytest.mark.long
@pytest.mark.parametrize(
    "injected",
    [
        {"kind": "pause", "target": "leader"},
        {"kind": "disk", "effect": "stall", "target": "follower"},
    ],
    ids=["pause", "disk"],
)
def test_ctrl_c_heals_stops_and_keeps_what_was_recorded(
    tmp_path: Path, injected: dict[str, str]
) -> None:
    root = str(ROOT)
    code = RUNNER.format(root=root, folder=str(tmp_path), fault=injected)
    runner = subprocess.Popen(
        [sys.executable, "-c", code], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )
    assert runner.stdout is not None
    for line in runner.stdout:
        stage, ok = line.split()
        if stage == Stage.LOADING and int(ok) > 40:
            break
    runner.send_signal(signal.SIGINT)
    output, errors = runner.communicate(timeout=60)
    assert runner.returncode == 0, errors
    assert output.splitlines()[-1] == "leader True", "the other side is not started"
    assert_no_process_left(tmp_path)
    history = read_history(tmp_path / "leader")
    assert history.interrupted
    assert len(history.operations) > 40
    (fault,) = history.faults
    assert fault.healed_ns is not None
    assert fault.effective
    stops_ns = [event.time_ns for event in history.events if event.name == "node_stopping"]
    assert history.load_end_ns < min(stops_ns)


@pytest.mark.long
def test_the_garbage_is_collected_before_the_start_of_the_load_is_fixed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A collection takes a second in a large process, which would delay the first operations."""
    order: list[str] = []
    soon_ns = TimerfdClock.earliest_start_ns

    def fixed(self: TimerfdClock) -> int:
        order.append("start")
        return soon_ns(self)

    monkeypatch.setattr(gc, "collect", lambda: order.append("collect"))
    monkeypatch.setattr(TimerfdClock, soon_ns.__name__, fixed)
    asyncio.run(execute(short_plan(duration="300ms"), Family.LEADERLESS, tmp_path))
    assert order[:2] == ["collect", "start"]
