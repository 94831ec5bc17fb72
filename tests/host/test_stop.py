"""Graceful shutdown of a node: its operations and its gRPC server."""

import asyncio
from pathlib import Path
from typing import Any

import grpc
import pytest
from grpc.aio._server import Server

from replication.client.attempts import Attempt
from replication.client.grpc_client import Pipeline
from replication.errors import Overloaded, TryAgain
from replication.host import process
from replication.host.config import DRAIN_METADATA
from replication.v1 import storage_pb2
from tests.support.harness.host_cluster import (
    TIMEOUT_SECONDS,
    Client,
    Nodes,
    eventually,
    pipeline_request,
    run_on_one_node,
)


@pytest.mark.long
def test_node_stops_even_if_an_operation_outlasts_the_grace_period(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its server is stopped once: a second call crashed 1 of 300 processes, inside grpcio."""
    monkeypatch.setattr(process, "STOP_GRACE_SECONDS", 0)
    graces: list[float | None] = []
    stop = Server.stop

    async def recording_stop(self: Any, grace: float | None) -> None:
        graces.append(grace)
        await stop(self, grace)

    monkeypatch.setattr(Server, "stop", recording_stop)

    async def scenario(nodes: Nodes, client: Client) -> None:
        host = nodes.processes.pop("n1")
        stuck = asyncio.create_task(client.put("stuck-1", deadline_s=TIMEOUT_SECONDS))
        await eventually(lambda: host.node.in_flight, "the put is accepted")
        await host.stop("test")
        with pytest.raises(grpc.aio.AioRpcError) as aborted:
            await stuck
        assert aborted.value.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.CANCELLED)
        assert not host.node.failed.done()

    run_on_one_node(tmp_path, scenario)
    assert graces == [process.CLOSE_GRACE_SECONDS]


def test_stopping_node_rejects_new_operations_with_a_definite_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As in the simulation. The node stays until the client has ended its stream."""

    async def scenario(nodes: Nodes, client: Client) -> None:
        stream = client.storage.Pipeline(metadata=[(DRAIN_METADATA, "1")])
        await stream.write(pipeline_request([client.put_request("k")]))
        assert not (await stream.read()).stopping
        stop = asyncio.create_task(nodes.processes.pop("n1").stop("test"))
        assert (await stream.read()).stopping
        with pytest.raises(grpc.aio.AioRpcError) as refused:
            await client.put("k")
        assert refused.value.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
        await stream.write(pipeline_request([client.put_request("k")]))
        await stream.done_writing()
        assert (await stream.read()).results[0].failure.reason == "Overloaded"
        assert await stream.read() is grpc.aio.EOF
        await stop

    monkeypatch.setattr(process, "STOP_GRACE_SECONDS", TIMEOUT_SECONDS)
    run_on_one_node(tmp_path, scenario)


@pytest.mark.long
def test_busy_stream_has_no_indefinite_result_across_restarts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    results: list[object] = []

    class Sink:
        def on_result(self, attempt: Attempt, result: object) -> None:
            results.append(result)

    async def scenario(nodes: Nodes, client: Client) -> None:
        config = nodes.processes["n1"]._config
        pipeline, submitted = Pipeline("n1", config.address), 0

        def submit() -> bool:
            return pipeline.submit(Attempt("n1", client.put_request("k"), 10**10, 0), Sink())

        for _ in range(3):
            await pipeline.wait_until_open()
            submitted += submit()
            await eventually(lambda count=submitted: len(results) == count, "all are answered")
            assert isinstance(results[-1], storage_pb2.PutResponse)
            stop = asyncio.create_task(nodes.processes["n1"].stop("test"))
            while not stop.done():
                submitted += submit()
                await asyncio.sleep(0)
            await stop
            nodes.processes["n1"] = process.HostProcess(config)
            await nodes.processes["n1"].start()
        await pipeline.close()
        assert len(results) == submitted

    monkeypatch.setattr(process, "STOP_GRACE_SECONDS", TIMEOUT_SECONDS)
    run_on_one_node(tmp_path, scenario)
    # On a busy machine, the node also sheds some.
    assert set(map(type, results)) - {Overloaded} == {storage_pb2.PutResponse, TryAgain}


def test_client_that_probes_for_the_restart_does_not_delay_the_stop(tmp_path: Path) -> None:
    """A primary that stays sends heartbeats, so that no standby takes over."""

    async def scenario(nodes: Nodes, client: Client) -> None:
        host = nodes.processes["n1"]
        await host._drain()
        stream = client.storage.Pipeline(metadata=[(DRAIN_METADATA, "1")])
        probe = storage_pb2.PipelineRequest(operations=[storage_pb2.PipelineOperation()])
        await stream.write(probe)
        while not (response := await stream.read()).results:
            assert response.stopping
        assert response.stopping
        assert host.node.inbox_refused == 0
        await eventually(lambda: host._storage.is_drained, "the open stream does not count")
        await stream.write(pipeline_request([client.put_request("k")]))
        await stream.read()
        assert host.node.inbox_refused == 1
        assert not host._storage.is_drained
        stream.cancel()

    run_on_one_node(tmp_path, scenario)
