"""Every kind of fault on real processes: what it does and the evidence it leaves."""

import asyncio
import os
from pathlib import Path

import pytest

from replication.protocol import Family
from replication.running.cluster.launcher import Cluster
from tests.support.harness.short_runs import assert_no_process_left, execute, short_plan
from tests.support.harness.slow_shutdown import EXIT_SIGNAL

pytestmark = pytest.mark.processes


@pytest.mark.long
def test_every_link_fault_counts_the_affected_messages(tmp_path: Path) -> None:
    window = {"at": "200ms", "for": "900ms"}
    faults = [
        {"kind": "jitter", "target": "all", "jitter": "2ms", **window},
        {"kind": "duplicate", "target": "all", "duplicate": 0.5, **window},
        {"kind": "reorder", "target": "all", "reorder": 0.5, "hold": "2ms", **window},
        {"kind": "bandwidth", "target": "all", "bandwidth": "200KB/s", **window},
        {"kind": "loss", "target": "c1,c2", "loss": 0.3, **window},
    ]
    history = asyncio.run(execute(short_plan(*faults), Family.LEADER, tmp_path)).history
    assert_no_process_left(tmp_path)
    assert history.problems == []
    verbs = ("delayed", "duplicated", "reordered", "throttled", "dropped")
    for found, verb in zip(history.faults, verbs, strict=True):
        assert found.effective, found
        (line,) = found.evidence
        assert f" {verb} on " in line
    assert "between clients and nodes" in history.faults[-1].evidence[0]


@pytest.mark.long
def test_clock_and_disk_faults_are_injected_and_healed(tmp_path: Path) -> None:
    """Each node gets different faults; the one whose disk is full exits and is restarted."""
    window = {"at": "200ms", "for": "700ms"}
    faults = [
        {"kind": "clock", "target": "n1", "offset": "-2s", **window},
        {"kind": "clock", "target": "n1", "drift_ppm": 100000, **window},
        {"kind": "disk", "effect": "slow", "delay": "5ms", "target": "n1", **window},
        {"kind": "disk", "effect": "stall", "target": "n2", **window},
        {"kind": "disk", "effect": "full", "target": "n3", **window},
    ]
    echo = {"nodes": 3, "leaderless": "tests.support.harness.echo_core:backend"}
    history = asyncio.run(
        execute(short_plan(*faults, cluster=echo), Family.LEADERLESS, tmp_path)
    ).history
    assert_no_process_left(tmp_path)
    assert history.problems == []
    for found in history.faults:
        assert found.effective, found
    offset, drift, slow, stall, full = (fault.evidence for fault in history.faults)
    assert "behind now" in offset[0]
    assert offset[-1].endswith(" again")
    assert "ahead" in drift[-1] or "behind" in drift[-1]
    assert "syncs of n1 took 5ms longer" in slow[0]
    assert "syncs of n2 were blocked" in stall[0]
    assert "n3 exited with code 71 (a disk write failed)" in full[0]
    assert "n3 restarted as pid" in full[1]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["answering", "silent"])
def test_a_node_that_is_still_exiting_when_its_full_disk_heals_is_restarted(
    kind: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node must not be treated as one that survived the fault."""
    wait = Cluster.wait_for_failure

    async def let_go(self: Cluster, node: str) -> None:
        os.kill(self.pids()[node], EXIT_SIGNAL)
        await wait(self, node)

    monkeypatch.setattr(Cluster, "wait_for_failure", let_go)
    full = {"kind": "disk", "effect": "full", "target": "n3", "at": "200ms", "for": "1s"}
    cluster = {"nodes": 3, "leaderless": f"tests.support.harness.slow_shutdown:{kind}"}
    history = asyncio.run(
        execute(short_plan(full, cluster=cluster), Family.LEADERLESS, tmp_path)
    ).history
    assert_no_process_left(tmp_path)
    assert history.problems == []
    ended, back = history.faults[0].evidence
    assert "n3 exited with code 71" in ended
    assert "n3 restarted as pid" in back


@pytest.mark.long
def test_power_loss_discards_unsynced_writes(tmp_path: Path) -> None:
    lose = {"kind": "disk", "effect": "lose-unsynced", "target": "n1", "at": "700ms", "for": "1ms"}
    cluster = {"nodes": 3, "leaderless": "tests.support.harness.echo_core:backend", "sync": "off"}
    history = asyncio.run(
        execute(short_plan(lose, cluster=cluster), Family.LEADERLESS, tmp_path)
    ).history
    assert_no_process_left(tmp_path)
    assert history.problems == []
    (lost,) = history.faults
    assert lost.effective, lost
    assert "n1 lost " in lost.evidence[0]
    assert "n1 lost 0 bytes" not in lost.evidence[0]
    assert "signal 9" in lost.evidence[1]
    assert "restarted as pid" in lost.evidence[2]
    starts = [event for event in history.events if event.name == "node_started"]
    recovered = [event.fields["recovered_records"] for event in starts if event.node == "n1"]
    assert recovered == [0, 0]
