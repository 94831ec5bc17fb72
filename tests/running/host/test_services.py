"""The gRPC services of a node: operations, errors, authentication, health, reflection, status."""

import asyncio
import json
import logging
import os
import time
from collections.abc import Awaitable
from pathlib import Path
from typing import Any

import grpc
import grpc.aio
import pytest
from google.rpc import error_details_pb2
from grpc_health.v1 import health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha import reflection_pb2, reflection_pb2_grpc
from grpc_status import rpc_status

from replication.protocol import Send
from replication.running.host.authentication import PROOF_METADATA
from replication.running.host.config import CLUSTER_METADATA
from replication.running.host.process import HostProcess
from replication.v1 import control_pb2, event_pb2, storage_pb2
from tests.support.harness.host_cluster import (
    Client,
    Nodes,
    eventually,
    make_configs,
    nodes_in_process,
    pipeline_request,
    reserve_ports,
    run_on_one_node,
)


async def call_error(call: Awaitable[Any]) -> tuple[grpc.StatusCode, error_details_pb2.ErrorInfo]:
    """Return the status code and the ErrorInfo of a failing unary call."""
    with pytest.raises(grpc.aio.AioRpcError) as caught:
        await call
    status = rpc_status.from_call(caught.value)
    info = error_details_pb2.ErrorInfo()
    assert status is not None, caught.value
    assert status.details[0].Unpack(info)
    return caught.value.code(), info


def test_get_returns_the_value_that_was_put(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        assert await client.get("k") is None
        response = await client.put("k", b"v")
        assert response.served.node == "n1"
        assert await client.get("k") == b"v"
        await client.put("large", bytes(1024 * 1024))
        assert len(await client.get("large") or b"") == 1024 * 1024

    run_on_one_node(tmp_path, scenario)


def test_a_request_that_names_another_cluster_is_refused(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        own = (await client.storage.Describe(storage_pb2.DescribeRequest())).cluster_id
        await client.storage.Put(client.put_request("own"), metadata=[(CLUSTER_METADATA, own)])
        code, info = await call_error(
            client.storage.Put(client.put_request("other"), metadata=[(CLUSTER_METADATA, "other")])
        )
        assert (code, info.reason) == (grpc.StatusCode.FAILED_PRECONDITION, "WrongCluster")
        assert (await client.get("own"), await client.get("other")) == (b"value", None)

    run_on_one_node(tmp_path, scenario)


def test_bad_requests_are_invalid_arguments_and_say_why(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        without_id = storage_pb2.PutRequest(key="k")
        bad = {
            "2048 bytes": client.put("k" * 2048),
            "2097152 bytes": client.put("k", bytes(2 * 1024 * 1024)),
            "write_id": client.storage.Put(without_id),
            "the level lease; it offers": client.storage.Get(
                storage_pb2.GetRequest(key="k", consistency=storage_pb2.CONSISTENCY_LEASE)
            ),
            "99": client.storage.Get(storage_pb2.GetRequest(key="k", consistency=99)),
        }
        for expected_text, call in bad.items():
            with pytest.raises(grpc.aio.AioRpcError, match=expected_text) as caught:
                await call
            assert caught.value.code() is grpc.StatusCode.INVALID_ARGUMENT
            status = rpc_status.from_call(caught.value)
            info = error_details_pb2.ErrorInfo()
            assert status.details[0].Unpack(info)
            assert (info.reason, info.domain) == ("InvalidRequest", "replication")
            assert len(status.details) == 1, "no RetryInfo: a retry would fail too"

    run_on_one_node(tmp_path, scenario)


@pytest.mark.long
def test_core_error_arrives_with_its_metadata_before_the_deadline(
    tmp_path: Path,
) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        code, info = await call_error(client.put("stuck-1", deadline_s=1.0))
        assert code is grpc.StatusCode.DEADLINE_EXCEEDED
        assert info.reason == "QuorumTimeout"
        assert dict(info.metadata) == {"got": "1", "needed": "2"}

    run_on_one_node(tmp_path, scenario)


@pytest.mark.long
def test_operations_beyond_the_limit_are_rejected_as_overloaded(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("replication.running.host.node.REQUESTS_MAX", 3)

    async def scenario(nodes: Nodes, client: Client) -> None:
        stuck = [asyncio.ensure_future(client.put(f"stuck-{n}", deadline_s=1.0)) for n in range(3)]
        node = nodes.processes["n1"].node
        await eventually(lambda: node.in_flight == 3, "all are in flight")
        with pytest.raises(grpc.aio.AioRpcError) as caught:
            await client.put("k")
        assert caught.value.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
        status = rpc_status.from_call(caught.value)
        info, retry = error_details_pb2.ErrorInfo(), error_details_pb2.RetryInfo()
        assert status.details[0].Unpack(info)
        assert status.details[1].Unpack(retry)
        assert info.reason == "Overloaded"
        assert retry.retry_delay.ToMilliseconds() == 50
        assert (await client.status()).host.inbox_refused == 1
        for call in stuck:
            with pytest.raises(grpc.aio.AioRpcError, match="answered in time"):
                await call
        await client.put("k")

    run_on_one_node(tmp_path, scenario)


@pytest.mark.long
def test_calls_that_wait_share_turns_and_syncs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without prefetching, grpc.aio delivers calls one at a time."""

    async def syncs_of_many_puts() -> int:
        async with asyncio.timeout(60), nodes_in_process(tmp_path, 1) as nodes:
            client, node = nodes.clients["n1"], nodes.processes["n1"].node
            for number in range(5):
                await asyncio.gather(*(client.put(f"k{number}") for _ in range(200)))
            return node.disk.syncs

    together = asyncio.run(syncs_of_many_puts())
    monkeypatch.setattr("replication.running.host.server.PREFETCHED_CALLS", 1)
    assert together < asyncio.run(syncs_of_many_puts()) / 2


def test_control_service_requires_the_secret_and_storage_does_not(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        other = Client(nodes.processes["n1"]._config.address)
        recorded = await other.proof()
        assert await other.control.Status(control_pb2.StatusRequest(), metadata=recorded)
        for metadata in (None, await client.proof("a guess"), recorded):
            for call in (
                client.control.Status(control_pb2.StatusRequest(), metadata=metadata),
                client.control.SetLinkFaults(control_pb2.SetLinkFaultsRequest(), metadata=metadata),
                client.control.Command(control_pb2.CommandRequest(), metadata=metadata),
            ):
                with pytest.raises(grpc.aio.AioRpcError, match=PROOF_METADATA) as caught:
                    await call
                assert caught.value.code() is grpc.StatusCode.UNAUTHENTICATED
            request = control_pb2.ListContentsRequest()
            stream = client.control.ListContents(request, metadata=metadata)
            with pytest.raises(grpc.aio.AioRpcError, match=PROOF_METADATA) as caught:
                await stream.read()
            assert caught.value.code() is grpc.StatusCode.UNAUTHENTICATED
        await other.channel.close()
        assert (await client.status()).status.backend == "echo"
        await client.put("k")

    run_on_one_node(tmp_path, scenario)


def test_a_command_reaches_the_core_and_an_empty_one_does_not(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        transfer = control_pb2.TransferLeadership(to="n1")
        command = control_pb2.CommandRequest(transfer_leadership=transfer)
        response = await client.control.Command(command, metadata=await client.proof())
        assert (response.served.node, response.words) == ("n1", "heard of transfer_leadership")
        with pytest.raises(grpc.aio.AioRpcError, match="no command") as caught:
            await client.control.Command(
                control_pb2.CommandRequest(), metadata=await client.proof()
            )
        assert caught.value.code() is grpc.StatusCode.INVALID_ARGUMENT

    run_on_one_node(tmp_path, scenario)


def test_unknown_node_cannot_join(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        for name in ("n9", ""):
            add = control_pb2.CommandRequest(add_member=control_pb2.AddMember(node=name))
            code, info = await call_error(
                client.control.Command(add, metadata=await client.proof())
            )
            assert (code, info.reason) == (grpc.StatusCode.INVALID_ARGUMENT, "InvalidRequest")
        # A node whose log already lists such a member drops messages to it.
        nodes.processes["n1"].node.perform([Send("n9", storage_pb2.PutRequest())])
        await client.put("k")

    run_on_one_node(tmp_path, scenario)


def test_health_and_reflection_answer(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        health: Any = health_pb2_grpc.HealthStub(client.channel)
        for service in ("", "replication.v1.StorageService"):
            request = health_pb2.HealthCheckRequest(service=service)
            response = await health.Check(request)
            assert response.status == health_pb2.HealthCheckResponse.SERVING
        reflection: Any = reflection_pb2_grpc.ServerReflectionStub(client.channel)
        stream = reflection.ServerReflectionInfo()
        await stream.write(reflection_pb2.ServerReflectionRequest(list_services=""))
        answer = await stream.read()
        names = {service.name for service in answer.list_services_response.service}
        assert {"replication.v1.StorageService", "grpc.health.v1.Health"} <= names
        symbol = "replication.v1.StorageService"
        await stream.write(reflection_pb2.ServerReflectionRequest(file_containing_symbol=symbol))
        answer = await stream.read()
        assert answer.file_descriptor_response.file_descriptor_proto
        await stream.done_writing()
        assert await stream.read() is grpc.aio.EOF

    run_on_one_node(tmp_path, scenario)


@pytest.mark.long
def test_storage_health_follows_the_core_status(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        node = nodes.processes["n1"].node
        core: Any = node.core
        health: Any = health_pb2_grpc.HealthStub(client.channel)
        request = health_pb2.HealthCheckRequest(service="replication.v1.StorageService")
        core.serving = False

        async def not_serving() -> bool:
            response = await health.Check(request)
            return bool(response.status == health_pb2.HealthCheckResponse.NOT_SERVING)

        await eventually(not_serving, "the change is seen without an event")
        whole = await health.Check(health_pb2.HealthCheckRequest())
        assert whole.status == health_pb2.HealthCheckResponse.SERVING

    run_on_one_node(tmp_path, scenario)


@pytest.mark.long
def test_a_client_that_goes_away_does_not_disturb_the_node(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        node = nodes.processes["n1"].node
        stream = client.storage.Pipeline()
        request = pipeline_request([client.put_request("stuck-1")])
        request.operations[0].timeout_ms = 200
        await stream.write(request)
        unary = asyncio.ensure_future(client.put("stuck-2", deadline_s=0.2))
        await eventually(lambda: node.in_flight == 2, "both are in flight")
        stream.cancel()
        unary.cancel()
        await eventually(lambda: node.in_flight == 0, "the core answered both all the same")
        await client.put("k")

    run_on_one_node(tmp_path, scenario)
    assert [record for record in caplog.records if record.levelno >= logging.WARNING] == []


def test_event_file_records_each_fault_change_once(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        fault = event_pb2.LinkFault(peer="client-7", loss=1)
        request = control_pb2.SetLinkFaultsRequest(faults=[fault])
        for _ in range(2):
            await client.control.SetLinkFaults(request, metadata=await client.proof())
        await client.control.SetLinkFaults(
            control_pb2.SetLinkFaultsRequest(), metadata=await client.proof()
        )

    before_ns = time.monotonic_ns()
    run_on_one_node(tmp_path, scenario)
    lines = (tmp_path / "n1" / "events.jsonl").read_text().splitlines()
    events = [json.loads(line) for line in lines]
    assert [event["event"] for event in events] == [
        *("node_started", "role_changed"),
        *("link_faults_changed", "link_faults_changed", "node_stopping"),
    ]
    assert {event["node"] for event in events} == {"n1"}
    times = [before_ns, *(event["t"] for event in events), time.monotonic_ns()]
    assert times == sorted(times)
    assert [event["peer"] for event in events[2]["faults"]] == ["client-7"]
    assert events[3]["faults"] == []


def test_a_fault_out_of_range_is_refused(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        fault = event_pb2.LinkFault(peer="n2", loss=1.5)
        request = control_pb2.SetLinkFaultsRequest(faults=[fault])
        call = client.control.SetLinkFaults(request, metadata=await client.proof())
        code, info = await call_error(call)
        assert (code, info.reason) == (grpc.StatusCode.INVALID_ARGUMENT, "InvalidRequest")

    run_on_one_node(tmp_path, scenario)


def test_a_node_sends_empty_chunks_while_it_lists_its_keys(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("replication.running.host.services.CONTENTS_HEARTBEAT_S", 0.001)

    async def scenario(nodes: Nodes, client: Client) -> None:
        listed: asyncio.Future[list[control_pb2.KeyContents]] = asyncio.Future()

        async def list_contents(_core: object) -> list[control_pb2.KeyContents]:
            return await listed

        monkeypatch.setattr("replication.running.host.services.list_contents", list_contents)
        listing = client.control.ListContents(
            control_pb2.ListContentsRequest(), metadata=await client.proof()
        )
        chunks = aiter(listing)
        assert not (await anext(chunks)).keys
        listed.set_result([control_pb2.KeyContents(key="k")])
        assert [entry.key async for chunk in chunks for entry in chunk.keys] == ["k"]

    run_on_one_node(tmp_path, scenario)


def test_contents_come_in_chunks_and_completely(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("replication.running.host.services.CONTENTS_CHUNK_KEYS", 10)

    async def scenario(nodes: Nodes, client: Client) -> None:
        stream = client.storage.Pipeline()
        await stream.write(pipeline_request([client.put_request(f"k{n:03}") for n in range(35)]))
        await stream.done_writing()
        while await stream.read() is not grpc.aio.EOF:
            pass
        listing = client.control.ListContents(
            control_pb2.ListContentsRequest(), metadata=await client.proof()
        )
        chunks = [[entry.key for entry in response.keys] async for response in listing]
        assert [len(chunk) for chunk in chunks] == [10, 10, 10, 5]
        assert [key for chunk in chunks for key in chunk] == [f"k{n:03}" for n in range(35)]

    run_on_one_node(tmp_path, scenario)


def test_a_disk_that_fails_to_sync_stops_the_node_and_nothing_is_acknowledged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After a failed sync the disk's state is unknown, and a retry would hide that."""

    def broken(descriptor: int) -> None:
        raise OSError(5, "Input/output error")

    async def run() -> None:
        with reserve_ports(1) as ports:
            (config,) = make_configs(tmp_path, ports).values()
            process = HostProcess(config)
            await process.start()
            client = Client(config.address)
            await client.put("before")
            monkeypatch.setattr(os, "fdatasync", broken)
            call = asyncio.ensure_future(client.put("k", deadline_s=5))
            assert isinstance(await process.node.failed, OSError)
            await process.stop("failed")
            with pytest.raises(grpc.aio.AioRpcError):
                await call
            await client.channel.close()

    asyncio.run(asyncio.wait_for(run(), 20))


@pytest.mark.long
def test_an_idle_node_compacts_a_small_store(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("replication.running.host.node.IDLE_POLLS", 1)

    async def run() -> None:
        async with asyncio.timeout(60), nodes_in_process(tmp_path, 1) as nodes:
            client, node = nodes.clients["n1"], nodes.processes["n1"].node
            await client.put("key", bytes(500_000))
            await client.put("key", b"small")
            await eventually(lambda: node.store.stored_bytes < 50_000, "the store is compacted")

    asyncio.run(run())


@pytest.mark.long
@pytest.mark.parametrize("sync", ["always", "off"])
def test_store_is_compacted_while_the_node_serves(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, sync: str
) -> None:
    monkeypatch.setattr("replication.running.host.store.COMPACTION_BYTES_MIN", 50_000)

    async def run() -> None:
        async with asyncio.timeout(60), nodes_in_process(tmp_path, 1, sync=sync) as nodes:
            client, node = nodes.clients["n1"], nodes.processes["n1"].node
            for _ in range(20):
                await client.put("same key", bytes(10_000))

            async def rewritten() -> bool:
                await client.put("meanwhile")
                return bool((await client.status()).host.store_bytes < 50_000)

            await eventually(rewritten, "a compaction after the last large put")
            # The new file is in use just before the disk thread counts the compaction.
            await eventually(lambda: node.disk.compactions > 0, "it was a compaction")
            assert await client.get("same key") == bytes(10_000)

    asyncio.run(run())


def test_messages_beyond_the_limit_are_dropped_without_blocking_operations(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("replication.running.host.node.MESSAGES_MAX", 5)

    async def scenario(nodes: Nodes, client: Client) -> None:
        node = nodes.processes["n1"].node
        for number in range(20):
            node.receive("n2", client.put_request(f"k{number}"))
        assert node.inbox_length == 5
        await client.put("k")
        assert node.core.status().counters["heard_n2"] == 5

    run_on_one_node(tmp_path, scenario)
