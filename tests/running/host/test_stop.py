"""Graceful shutdown of a node: its operations and its gRPC server."""

import asyncio
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import grpc
import pytest
from grpc.aio._server import Server

import replication
from replication.errors import Overloaded, TryAgain
from replication.running.client.attempts import Attempt
from replication.running.client.grpc_client import Pipeline
from replication.running.host import process
from replication.running.host.config import DRAIN_METADATA
from replication.store import AsyncStore
from replication.v1 import storage_pb2
from tests.support.harness.host_cluster import (
    TIMEOUT_SECONDS,
    Client,
    Nodes,
    eventually,
    nodes_in_process,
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


@pytest.mark.long
def test_application_has_no_error_while_a_dynamo_node_drains(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The client never resends a write to Dynamo, so it would raise any unknown outcome.

    An open stream keeps the port open, so the result does not depend on the machine's speed.
    """
    counts = dict.fromkeys(map(str, range(16)), 0)
    is_done = asyncio.Event()

    async def count(store: AsyncStore, key: str) -> None:
        while not is_done.is_set():
            await store.increment(key)
            counts[key] += 1

    async def wait_until_every_key_is_served() -> None:
        before = counts.copy()
        await eventually(lambda: all(counts[key] > before[key] + 1 for key in counts), "served")

    async def scenario(nodes: Nodes, store: AsyncStore, patch: pytest.MonkeyPatch) -> None:
        patch.setattr(process, "STOP_GRACE_SECONDS", TIMEOUT_SECONDS)
        client, host = nodes.clients["n1"], nodes.processes.pop("n1")
        peer = nodes.processes["n2"].node.core
        stream = client.storage.Pipeline(metadata=[(DRAIN_METADATA, "1")])
        await stream.write(pipeline_request([client.put_request("k")]))
        await stream.read()
        async with asyncio.TaskGroup() as application:
            for key in counts:
                application.create_task(count(store, key))
            await wait_until_every_key_is_served()
            stop = asyncio.create_task(host.stop("test"))
            await eventually(lambda: host.node.inbox_refused, "the node refuses a request")
            await eventually(lambda: not peer._node.is_alive("n1"), "its peers avoid it")
            await wait_until_every_key_is_served()
            is_done.set()
        assert not stop.done()
        await stream.done_writing()
        await stop
        assert {key: (await store.get(key)).count for key in counts} == counts

    async def run() -> None:
        async with nodes_in_process(tmp_path, 5, backend="leaderless.dynamo:backend") as nodes:
            addresses = {name: host._config.address for name, host in nodes.processes.items()}
            cluster = SimpleNamespace(nodes=[*addresses], url_of=addresses.get)
            async with replication.connect_async(cluster, timeout_s=TIMEOUT_SECONDS) as store:
                with monkeypatch.context() as patch:
                    await scenario(nodes, store, patch)

    asyncio.run(run())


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
