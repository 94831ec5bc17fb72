"""The time that a node may take to start grows with its store."""

import asyncio
import os
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from replication.backends.registry import load_backend
from replication.plan.model import BackendChoice
from replication.protocol import Family
from replication.running.cluster.launcher import ClusterSpec
from replication.running.cluster.machine import READY_TIMEOUT_S, LocalMachine
from replication.running.cluster.ports import ClientAccess
from replication.running.cluster.process import NodeProcess
from replication.running.host.config import STORE_FILE


def create_sparse_store(node_folder: Path, size_mb: int) -> None:
    node_folder.mkdir()
    (node_folder / STORE_FILE).touch()
    os.truncate(node_folder / STORE_FILE, size_mb * 1_000_000)


@pytest.mark.parametrize(("cpu_share", "extra_s"), [(1.0, 30), (0.25, 120)])
def test_a_node_gets_time_to_read_its_store(tmp_path, monkeypatch, cpu_share, extra_s):
    create_sparse_store(tmp_path / "n1", 30)
    wait_until_ready = AsyncMock()
    monkeypatch.setattr(NodeProcess, "spawn", AsyncMock())
    monkeypatch.setattr(NodeProcess, "wait_until_ready", wait_until_ready)
    machine = LocalMachine(["n1", "n2"], "", tmp_path, cpu_share, ClientAccess())
    machine._zygote, machine._write_config = Mock(), Mock()
    for node in machine.nodes:
        asyncio.run(machine.start(Mock(node=node)))
    timeouts_s = [call.args[0] for call in wait_until_ready.call_args_list]
    assert timeouts_s == [READY_TIMEOUT_S + extra_s, READY_TIMEOUT_S]


def test_a_cluster_gets_time_for_its_largest_store(tmp_path):
    raft = BackendChoice("raft", "leader.raft:backend", load_backend("raft").settings_type())
    spec = ClusterSpec(("n1", "n2", "n3"), raft, Family.LEADER, tmp_path)
    empty_s = spec.serving_timeout_s
    create_sparse_store(tmp_path / "n1", 10)
    create_sparse_store(tmp_path / "n2", 30)
    assert spec.serving_timeout_s == empty_s + 30
