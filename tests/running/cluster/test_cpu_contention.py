"""Run-queue wait of the nodes and the load generator, and the CPU use of other processes."""

import asyncio
import os
import subprocess
import sys

import pytest

from replication import api
from replication.history import MachineReport
from replication.running.cluster.cpu_contention import (
    CpuContentionMonitor,
    CpuWaitTracker,
    process_cpu_s,
    process_tree,
)

BURN = "import time\nwhile time.process_time() < 0.1: pass\nprint(flush=True)\ninput()"


def test_wait_time_counts_only_while_a_node_is_running() -> None:
    """n1 waits for a fifth of 300 ms, n2 is paused after 100 ms, n3 is killed and restarted."""
    seen: dict[int, int | None] = {}
    waits = CpuWaitTracker(seen.get)
    assert waits.wait_fraction is None
    for now_ms, waited in (
        (0, {1: 1_000, 2: 50, 3: 700}),
        (100, {1: 1_020, 2: 70, 3: 720}),
        (200, {1: 1_040, 2: None, 3: None}),
        (300, {1: 1_060, 2: None, 4: 5}),
        (400, {2: 70, 4: 25}),
    ):
        seen.clear()
        seen.update(waited)
        waits.add_sample(now_ms, waited)
    assert waits.wait_fraction == (60 + 20 + 20 + 20) / (300 + 100 + 100 + 100)


@pytest.mark.long
def test_the_cpu_time_of_a_run_includes_its_exited_processes() -> None:
    def own_cpu_s() -> float:
        return sum(map(process_cpu_s, process_tree(os.getpid())))

    before_s = own_cpu_s()
    with subprocess.Popen(
        [sys.executable, "-c", BURN], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as busy:
        assert busy.stdout is not None, "it is a pipe"
        busy.stdout.readline()
        assert round(own_cpu_s() - before_s, 2) >= 0.09
    assert round(own_cpu_s() - before_s, 2) >= 0.09


def test_a_cancelled_measurement_is_still_reported() -> None:
    async def watch() -> CpuContentionMonitor:
        waiting = CpuContentionMonitor(tuple)
        task = asyncio.create_task(waiting.measure_until(2**63))
        await asyncio.sleep(0.05)
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
        return waiting

    report = asyncio.run(watch()).report()
    assert report.nodes_waited_share is None
    assert report.others_share is not None
    assert 0 <= report.others_share <= 1


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.parametrize(("others_share", "is_busy"), [(0.02, False), (0.5, True)])
def test_the_waits_of_a_search_count_only_if_other_programs_use_the_cpu(
    tmp_path, monkeypatch, others_share, is_busy
):
    report = MachineReport(0.9, 0.9, others_share)
    monkeypatch.setattr(CpuContentionMonitor, "report", lambda _: report)
    monkeypatch.setattr("replication.running.cluster.execute.stalled_fraction", lambda *_: 0)
    settings = ["expect=[]", "cluster.nodes=3", "run.duration=200ms", "run.warmup=0s"]
    settings.append('workload.arrival={kind="steps",rate="150/s",rate_max="151/s",bound="900ms"}')
    findings = api.run(api.load_scenario("steady", settings), ["leader"], 1, tmp_path)
    assert findings.sides["leader"].machine.too_busy is is_busy
