"""A node that is told to stop: what becomes of operations, and of its server."""

import asyncio
from pathlib import Path
from typing import Any

import grpc
import pytest

from replication.host import process, server
from tests.support.harness.host_cluster import (
    PATIENCE_SECONDS,
    Client,
    Nodes,
    eventually,
    on_one_node,
)


def test_a_node_ends_though_an_operation_outlasts_its_grace(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its server is stopped once: a second call crashed 1 of 300 processes, inside grpcio."""
    monkeypatch.setattr(process, "STOP_GRACE_SECONDS", 0)
    graces: list[float | None] = []
    stop = server._Server.stop

    async def noted(self: Any, grace: float | None) -> None:
        graces.append(grace)
        await stop(self, grace)

    monkeypatch.setattr(server._Server, "stop", noted)

    async def story(nodes: Nodes, client: Client) -> None:
        host = nodes.processes.pop("n1")
        stuck = asyncio.create_task(client.put("stuck-1", deadline_s=PATIENCE_SECONDS))
        await eventually(lambda: host.node.in_flight, "the put is accepted")
        await host.stop("told to")
        with pytest.raises(grpc.aio.AioRpcError) as cut_off:
            await stuck
        assert cut_off.value.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED)
        assert not host.node.failed.done()

    on_one_node(tmp_path, story)
    assert graces == [None]


def test_a_node_that_stops_refuses_new_operations_definitely(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As in the simulation. The grace lasts here until the refusal has come."""

    async def story(nodes: Nodes, client: Client) -> None:
        host = nodes.processes.pop("n1")
        refusals = []

        async def put_meanwhile() -> None:
            with pytest.raises(grpc.aio.AioRpcError) as refused:
                await client.put("k")
            refusals.append((refused.value.code(), refused.value.details()))

        monkeypatch.setattr(host.node, "drained", put_meanwhile)
        await host.stop("told to")
        assert refusals == [(grpc.StatusCode.RESOURCE_EXHAUSTED, "the node is stopping")]

    monkeypatch.setattr(process, "STOP_GRACE_SECONDS", PATIENCE_SECONDS)
    on_one_node(tmp_path, story)
