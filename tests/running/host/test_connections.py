"""A real node tells its core that a peer's connection has closed, as a simulated one does."""

import asyncio
from pathlib import Path
from random import Random

import pytest

from leaderless.dynamo import DynamoCore
from replication.node.link_faults import MessageFault
from replication.protocol import NodeId
from replication.running.host import links
from replication.running.host.process import HostProcess
from replication.v1 import event_pb2
from tests.support.harness.host_cluster import SECRET, eventually, make_configs, reserve_ports


def test_a_core_learns_that_a_peer_refuses_accepts_and_closes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    changes: list[tuple[NodeId, bool]] = []

    def record(core: DynamoCore, peer: NodeId, is_open: bool) -> None:
        if core.node_state.name == "n1":
            changes.append((peer, is_open))

    async def run(ports: list[int]) -> None:
        configs = make_configs(tmp_path, ports, backend="leaderless.dynamo:backend")
        first, second = HostProcess(configs["n1"]), HostProcess(configs["n2"])
        await first.start()
        try:
            await eventually(lambda: {*changes} == {("n2", False), ("n3", False)}, "refused")
            await second.start()
            await eventually(lambda: changes[2:] == [("n2", True)], "accepted")
            await second.stop("the test stops it")
            await eventually(lambda: changes[3:] == [("n2", False)], "closed")
        finally:
            await first.stop("end of the test")

    monkeypatch.setattr(DynamoCore, "on_connection_changed", record)
    with reserve_ports(3) as ports:
        asyncio.run(run(ports))


def test_a_refusal_behind_a_partition_is_noticed_when_that_heals(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def run(port: int) -> None:
        changes: list[bool] = []
        errors: list[BaseException] = []
        parse = event_pb2.Event.FromString
        link = links.Link("n1", "n2", f"127.0.0.1:{port}", SECRET, Random(1), parse)
        link.on_connection_changed = changes.append
        link.set_faults(None, MessageFault(loss=1))
        link.start(lambda _sender, _message: None, errors.append)
        await eventually(lambda: "link=down" in caplog.text, "refused")
        assert changes == []
        link.set_faults(MessageFault(delay_ns=1_000_000), None)
        assert changes == []
        await eventually(lambda: changes == [False], "reported after the delay")
        await link.stop()
        assert not errors

    with caplog.at_level("INFO", "replication.running.host"), reserve_ports(1) as ports:
        asyncio.run(run(ports[0]))
