"""Whatever depends on the usable CPU follows the affinity and the quota of an imitated cgroup."""

import asyncio
import os
import sys
import threading
from pathlib import Path

import pytest

from replication.experiments.batch.workers import open_workers
from replication.running.cluster import cpu_contention
from replication.running.cluster.cores import can_keep_awake
from replication.running.host.procfs import process_state
from replication.running.runner.load_steps import usage_between
from replication.system import ResourceUsage
from replication.util import cgroups
from replication.util.portability import can_fork_to_another_core, usable_cores

VERSION_2 = ("cpu.stat", "usage_usec {}000000\nuser_usec 1\n")
VERSION_1 = ("cpuacct.usage", "{}000000000\n")


@pytest.fixture
def limit(tmp_path, monkeypatch):
    """Return a function that sets the limits, and returns the cgroup's folder."""
    name = b"caf\xe9.slice"  # not UTF-8
    folder = tmp_path / "sys/fs/cgroup" / os.fsdecode(name)
    folder.mkdir(parents=True)
    (tmp_path / "proc/self").mkdir(parents=True)
    (tmp_path / "proc/self/cgroup").write_bytes(b"0::/" + name + b"/job\n")
    for function in (usable_cores, cgroups.cpu_quota):
        monkeypatch.setattr(function, "__defaults__", (tmp_path,))

    def set_limits(affinity, quota):
        monkeypatch.setattr(os, "sched_getaffinity", lambda _: {*range(affinity)})
        (folder / "cpu.max").write_text(f"{round(quota * 1000) if quota else 'max'} 1000\n")
        return folder

    return set_limits


@pytest.mark.parametrize(
    ("affinity", "quota", "count"), [(1, None, 1), (3, None, 3), (64, 0.5, 1), (64, 2.5, 3)]
)
def test_a_pool_has_one_worker_for_each_usable_core(limit, affinity, quota, count):
    limit(affinity, quota)
    with open_workers(None, 100) as workers:
        assert workers.count() == count


def test_sides_are_not_forked_under_a_quota_of_one_core(limit, monkeypatch):
    monkeypatch.setattr(threading, "active_count", lambda: 1)
    monkeypatch.delitem(sys.modules, "grpc", raising=False)
    limit(8, None)
    assert can_fork_to_another_core()
    limit(8, 1)
    assert not can_fork_to_another_core()


@pytest.mark.parametrize(
    ("affinity", "quota", "expected"),
    [(2, None, True), (2, 2, True), (2, 1.5, False), (16, 2, False), (16, 3, True)],
)
def test_busy_loops_never_exhaust_a_quota(limit, affinity, quota, expected):
    limit(affinity, quota)
    assert can_keep_awake([0, 1], usable_cores()) is expected


@pytest.mark.parametrize(("file", "text"), [VERSION_2, VERSION_1], ids=["v2", "v1"])
def test_throttled_time_is_not_idle_time(limit, file, text):
    """In 10 s the cgroup uses all of its half core, while its 8 cores are idle for 9.4 s."""
    folder, readings = limit(8, 0.5), []
    for used_s, idle_s in ((100, 0), (105, 9.4)):
        (folder / file).write_text(text.format(used_s))
        readings.append(ResourceUsage(idle_s=idle_s, quota_use_s=cpu_contention.quota_use_s()))
    usage = usage_between(*readings, 10)
    assert usage.machine_utilisation == usage.quota_utilisation == 1
    limit(1, 2)
    assert cpu_contention.quota_use_s() is None, "the affinity is the lower limit"


def test_other_programs_of_the_cgroup_count_against_its_quota(limit, monkeypatch):
    counter = limit(2, 0.5) / VERSION_2[0]
    counter.write_text(VERSION_2[1].format(1))
    monkeypatch.setattr(cpu_contention, "_core_times_s", lambda _: [0, 0])
    monitor = cpu_contention.CpuContentionMonitor(tuple)

    async def use_an_hour(_until_ns):
        counter.write_text(VERSION_2[1].format(3601))

    monkeypatch.setattr(monitor, "poll_until", use_an_hour)
    asyncio.run(monitor.measure_until(0))
    assert monitor.report().others_share == 1


@pytest.mark.parametrize("name", ["データベースの複製".encode()[:14], b"a) Z (\xff"])
def test_a_process_name_may_be_any_bytes(name):
    """Linux cuts a name at 15 bytes, even within a character. Only this process lists a thread."""
    states = []

    def read_own_state():
        Path("/proc/thread-self/comm").write_bytes(name)
        states.append(process_state(threading.get_native_id()))

    thread = threading.Thread(target=read_own_state)
    thread.start()
    thread.join()
    assert states == ["R"]
