"""Fault injection and healing in the cluster daemon, with a fake database."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any, TypeAlias

import pytest

from replication.addons.engines.sandbox.addresses import AddressBlock
from replication.addons.service import database_deployment
from replication.addons.service.cluster import ManagedCluster, highest_term_leader
from replication.addons.service.messages import FOLLOWER, LEADER, DaemonConfig, Request
from replication.errors import ConfigError
from replication.plan.model import BackendChoice
from replication.system import Evidence, NodeFailed
from replication.v1 import control_pb2, event_pb2

SendRequest: TypeAlias = Callable[..., Awaitable[Any]]


class FakeDatabases:
    """Three nodes. The first is the leader of etcd, and no killed node can be restarted."""

    def __init__(self, nodes: Sequence[str], choice: BackendChoice, *_: Any, **__: Any) -> None:
        self.leader = "n1" if choice.name == "etcd" else ""
        self.clock = SimpleNamespace(now_ns=lambda: 0)
        self.engine = SimpleNamespace(hosts={}, server_state=None, enable_failover=None)
        self.failures: list[NodeFailed] = []
        self.roles: dict[str, event_pb2.RoleChanged] = {}
        self.running = set(nodes)

    async def start(self) -> None:
        """Do nothing: all nodes are running."""

    stop = start

    def is_running(self, node: str) -> bool:
        return node in self.running

    is_up = is_running

    async def statuses(self, nodes: Sequence[str]) -> dict[str, control_pb2.NodeStatus]:
        leader = control_pb2.NodeStatus(role=event_pb2.ROLE_LEADER, serving=True)
        other = control_pb2.NodeStatus(serving=True)
        return {node: leader if node == self.leader else other for node in nodes}

    async def kill(self, node: str) -> Evidence:
        self.running.discard(node)
        self.roles["n2"] = event_pb2.RoleChanged(role=event_pb2.ROLE_LEADER)
        return Evidence("", True)

    async def start_node(self, node: str) -> Evidence:
        await asyncio.sleep(0)
        raise NodeFailed(node, "its disk is full")


def run_with_fake_database(
    folder: Path,
    monkeypatch: pytest.MonkeyPatch,
    scenario: Callable[[SendRequest], Awaitable[None]],
    backend: str = "etcd",
) -> None:
    monkeypatch.setattr(database_deployment, "DatabaseCluster", FakeDatabases)

    async def run() -> None:
        config = DaemonConfig(backend, ["n1", "n2", "n3"], str(folder), 0, {}, AddressBlock())
        cluster = ManagedCluster(config, database_deployment.DatabaseDeployment(config))
        await cluster.start()
        await scenario(
            lambda action, *nodes, **fields: cluster.handle(Request(action, list(nodes), **fields))
        )
        await cluster.stop()

    asyncio.run(run())


def test_the_monitor_outlives_any_error_and_logs_a_repeated_one_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(database_deployment, "DatabaseCluster", FakeDatabases)
    errors = [TypeError(), TypeError(), asyncio.CancelledError(), NodeFailed("n1", "")]

    async def run() -> None:
        config = DaemonConfig("etcd", ["n1", "n2", "n3"], str(tmp_path), 0, {}, AddressBlock())
        deployment = database_deployment.DatabaseDeployment(config)
        deployment.traits = replace(deployment.traits, poll_interval_s=0)
        cluster, has_recovered = ManagedCluster(config, deployment), asyncio.Event()

        async def roles() -> None:
            if errors:
                raise errors.pop(0)
            has_recovered.set()
            try:
                await asyncio.Event().wait()
            except asyncio.CancelledError:
                raise ConnectionError("a driver's own error") from None

        monkeypatch.setattr(deployment, "roles", roles)
        monitoring = asyncio.create_task(cluster.monitor())
        await asyncio.wait_for(has_recovered.wait(), 60)
        monitoring.cancel()
        await asyncio.wait((monitoring,), timeout=60)
        assert monitoring.cancelled()

    asyncio.run(run())
    logged = [record.exc_info[0] for record in caplog.records if record.exc_info]
    assert logged == [TypeError, asyncio.CancelledError, NodeFailed]


def test_the_leader_of_the_highest_term_wins() -> None:
    roles = {
        "n1": event_pb2.RoleChanged(role=event_pb2.ROLE_LEADER, term=2),
        "n2": event_pb2.RoleChanged(role=event_pb2.ROLE_CANDIDATE, term=3),
        "n3": event_pb2.RoleChanged(role=event_pb2.ROLE_LEADER, term=1),
    }
    assert highest_term_leader(roles) == "n1"
    assert highest_term_leader({"n2": roles["n2"]}) == ""


@pytest.mark.long
def test_healing_reports_why_a_node_does_not_restart(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(database_deployment, "HEAL_TIMEOUT_S", 0.2)

    async def scenario(send: SendRequest) -> None:
        await send("kill", LEADER)
        with pytest.raises(NodeFailed, match=r"within 0\.2 s: n1 did not start: its disk is full"):
            await send("heal")

    run_with_fake_database(tmp_path, monkeypatch, scenario)


def test_an_unsupported_load_script_is_a_config_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After any other error the next test gets a new cluster, which is slow."""

    async def scenario(send: SendRequest) -> None:
        with pytest.raises(ConfigError, match="load: etcd does not support loading a script"):
            await send("reset", script="CREATE TABLE orders (item text);")

    run_with_fake_database(tmp_path, monkeypatch, scenario)


def test_a_kill_trigger_accepts_non_ascii_text_and_can_target_a_follower(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario(send: SendRequest) -> None:
        for name, node in ((LEADER, "leader"), (FOLLOWER, "n3")):
            await send("kill", name, trigger_text="Käse")
            with pytest.raises(ConfigError, match=f"{node} never answered .* contains Käse"):
                await send("heal")

    run_with_fake_database(tmp_path, monkeypatch, scenario)


def test_a_kill_trigger_cannot_target_the_leader_of_a_leaderless_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario(send: SendRequest) -> None:
        with pytest.raises(ConfigError, match="Galera has no leader; the nodes are n1, n2, n3"):
            await send("kill", LEADER, trigger_text="COMMIT")

    run_with_fake_database(tmp_path, monkeypatch, scenario, "galera")
