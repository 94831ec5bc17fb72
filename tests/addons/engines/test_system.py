"""Real databases under fault scenarios, where they are installed."""

import asyncio
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from replication import api
from replication.addons.engines.host import Host
from replication.addons.engines.sandbox import processes
from replication.addons.engines.sandbox.processes import DatabaseNode
from replication.analysis.findings import RunFindings
from replication.protocol import Family
from replication.running.cluster.execute import create_system
from replication.running.cluster.process import process_state

LEADER = (Family.LEADER,)


def test_remaining_processes_of_a_node_are_killed_after_one_exits(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Redis may exit on a full disk, while its Sentinel keeps the port that the next one needs."""
    monkeypatch.setattr(processes, "supports_namespaces", lambda: False)

    async def run() -> None:
        failed = asyncio.Event()
        host = Host("n1", "127.0.0.1", "127.0.0.1", tmp_path)
        node = DatabaseNode(host, signal.SIGTERM, lambda _: failed.set())
        for clean_up in (node.kill, lambda: node.start([["sleep", "60"]])):
            await node.start([["true"], ["sleep", "60"]])
            await failed.wait()
            failed.clear()
            [survivor] = node.pids()
            await clean_up()
            assert process_state(survivor) == "X"
        await node.kill()

    asyncio.run(run())


def test_requests_reach_a_paused_node_but_not_a_killed_one(tmp_path: Path) -> None:
    """A refusal would let clients move to another node without waiting for their timeouts."""

    async def run() -> None:
        plan = api.load_scenario("real-crash", ["cluster.leader=etcd"]).plan
        cluster = create_system(plan, Family.LEADER, tmp_path)
        node = DatabaseNode(Host("n1", "", "", tmp_path), signal.SIGTERM, lambda _: None)
        cluster._node = lambda _: node
        await node.start([["sleep", "60"]])
        await node.pause()
        assert (cluster.is_up("n1"), cluster._listens("n1")) == (False, True)
        await cluster.kill("n1")
        assert not cluster._listens("n1")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(processes, "supports_namespaces", lambda: False)
        asyncio.run(run())


def test_a_kill_cancels_the_restart_by_a_failover_monitor(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(processes, "supports_namespaces", lambda: False)

    async def run() -> None:
        plan = api.load_scenario("real-crash", ["cluster.leader=etcd"]).plan
        cluster = create_system(plan, Family.LEADER, tmp_path)
        node = DatabaseNode(Host("n1", "", "", tmp_path), signal.SIGTERM, lambda _: None)
        preparing, prepared = asyncio.Event(), asyncio.Event()

        async def start(name):
            preparing.set()
            await prepared.wait()
            await node.start([["sleep", "5"]])

        cluster._node, cluster._start_and_connect = lambda _: node, start
        cluster._responding_nodes.add("n1")
        await node.start([["sleep", "5"]])
        restart = asyncio.create_task(cluster._restart("n1"))
        await preparing.wait()
        evidence = await cluster.kill("n1")
        prepared.set()
        await restart
        assert (evidence.confirmed, node.is_running) == (True, False)

    asyncio.run(run())


SHORT = (
    *("run.duration=8s", "run.warmup=1s", "run.settle=4s"),
    *("fault[1].at=2s", "fault[1].for=3s", "workload.arrival.rate=60/s"),
)


@pytest.mark.core_cases("real-crash-postgresql")
@pytest.mark.needs("namespaces", database_in="name")
@pytest.mark.processes
@pytest.mark.parametrize(
    ("scenario", "name"),
    [("real-partition", "etcd"), ("real-crash", "postgresql")],
)
def test_database_meets_its_guarantees(scenario: str, name: str, tmp_path: Path) -> None:
    chosen = api.load_scenario(scenario, [f"cluster.leader={name}", *SHORT])
    assert_guarantees_met(api.run(chosen, LEADER, runs=tmp_path))


@pytest.mark.needs("namespaces", "postgresql")
@pytest.mark.processes
def test_leader_is_isolated_without_namespaces(tmp_path: Path) -> None:
    disable_namespaces = "ip link set lo up; echo 0 > /proc/sys/user/max_user_namespaces"
    # PostgreSQL refuses to run as root, so the command gets another user without capabilities.
    as_user = ("unshare", "--net", "--map-user=1", "--map-group=1", "--keep-caps")
    script = f'{disable_namespaces}; exec setpriv --inh-caps=-all --ambient-caps=-all "$0" "$@"'
    subprocess.run(
        [
            *(*as_user, "sh", "-c", script, sys.executable),
            *("-m", "replication", "run", "real-partition", "--side", "leader"),
            *("--leader", "postgresql"),
            *(f"--set={override}" for override in SHORT),
        ],
        cwd=tmp_path,
        check=False,  # the exit code depends on this machine's load
    )
    findings = api.check_run(tmp_path / "runs" / "latest")
    assert_guarantees_met(findings)
    assert not findings.sides["leader"].faults[0].evidence[0].startswith("0 messages between nodes")


def assert_guarantees_met(findings: RunFindings) -> None:
    side = findings.sides["leader"]
    assert side.problems == []
    assert [fault.problem for fault in side.faults] == [None]
    assert findings.verdict != "violated"
