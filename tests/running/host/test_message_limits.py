"""Oversized requests and replies are refused, and do not disturb the cluster."""

import asyncio
from base64 import b64decode
from pathlib import Path
from typing import Any

import grpc.aio
import pytest

from leader.raft import backend as raft
from replication.errors import InvalidRequest
from replication.protocol import SEQUENCE_MAX, validate_request
from replication.running.host.message_limits import PIPELINE_OPERATIONS_MAX, limit_reply_size
from replication.v1 import control_pb2
from replication.v1 import storage_pb2 as pb
from tests.support.harness.host_cluster import (
    Client,
    Nodes,
    eventually,
    nodes_in_process,
    pipeline_request,
    run_on_one_node,
)

MIB = 1024 * 1024
WRITE = {"key": "k", "write_id": pb.WriteId(client_id="large", sequence=1)}


def transaction(*expected: bytes, writes: int = 1, sequence: int = 1) -> pb.TransactRequest:
    return pb.TransactRequest(
        checks=[pb.TransactCheck(key=f"c{n}", expected=value) for n, value in enumerate(expected)],
        writes=[pb.TransactWrite(key=f"w{n}", value=b"v") for n in range(writes)],
        write_id=pb.WriteId(client_id="large", sequence=sequence),
    )


def with_unknown_field(size: int) -> pb.GetRequest:
    """Return a get followed by field 4, which is a number in a GetRequest, as bytes."""
    unknown = pb.GetResponse(resolved=bytes(size)).SerializeToString()
    return pb.GetRequest.FromString(pb.GetRequest(key="k").SerializeToString() + unknown)


@pytest.mark.parametrize(
    ("make", "limit", "subject"),
    [
        (lambda n: pb.CompareAndSetRequest(expected=bytes(n), **WRITE), MIB, "expected value"),
        (lambda n: transaction(b"", bytes(n)), MIB, "expected value"),
        (lambda n: pb.PutRequest(context=bytes(n), **WRITE), MIB, "context"),
        (lambda n: pb.DeleteRequest(context=bytes(n), **WRITE), MIB, "context"),
        (lambda n: with_unknown_field(n - 8), 4 * MIB, "request"),
        (lambda n: transaction(writes=2, sequence=n - 1), SEQUENCE_MAX, "sequence number"),
        (lambda n: control_pb2.CommandRequest(remove_member={"node": "n" * n}), 256, "node name"),
        (lambda n: control_pb2.CommandRequest(replace_member={"by": "n" * n}), 256, "node name"),
    ],
)
def test_a_field_may_reach_its_limit_but_not_exceed_it(make: Any, limit: int, subject: str) -> None:
    promises = raft.promises(raft.settings_type(), 3)
    assert validate_request(raft, promises, make(limit)) is None
    problem = validate_request(raft, promises, make(limit + 1)) or ""
    assert problem.startswith(f"the {subject} ")
    assert problem.endswith(f"expected at most {limit}")


@pytest.mark.long
def test_too_many_siblings_to_send_can_still_be_replaced() -> None:
    siblings = pb.GetResponse(versions=[pb.Version(value=bytes(MIB))] * 30, context=b"\xff\0")
    error, _ = limit_reply_size(siblings)
    assert isinstance(error, InvalidRequest)
    assert b64decode(error.metadata["context"]) == b"\xff\0"
    del siblings.versions[0]
    assert limit_reply_size(siblings)[0] is siblings


async def refusal(call: Any) -> str:
    with pytest.raises(grpc.aio.AioRpcError) as caught:
        await call
    assert caught.value.code() is grpc.StatusCode.INVALID_ARGUMENT
    return caught.value.details() or ""


def test_pipeline_answers_earlier_messages_and_refuses_one_with_too_many_operations(
    tmp_path: Path,
) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        stream = client.storage.Pipeline()
        get = pb.PipelineRequest(operations=[{"number": 1, "get": {"key": "k"}}])
        await stream.write(get)
        too_many = get.SerializeToString() * (PIPELINE_OPERATIONS_MAX + 1)
        await stream.write(pb.PipelineRequest.FromString(too_many))
        assert [result.HasField("get") for result in (await stream.read()).results] == [True]
        assert "limit of 65536 operations" in await refusal(stream.read())

    run_on_one_node(tmp_path, scenario)


def test_a_large_batch_is_served_except_for_its_oversized_operations(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        stream = client.storage.Pipeline()
        batch = pipeline_request([client.put_request("k", bytes(size)) for size in (1, 5 * MIB, 2)])
        await stream.write(batch)
        await stream.done_writing()
        failures = {}
        while (response := await stream.read()) is not grpc.aio.EOF:
            failures |= {result.number: result.failure.message[-15:] for result in response.results}
        assert failures == {1: "", 2: "at most 4194304", 3: ""}
        assert await client.get("k") == bytes(2)

    monkeypatch.setattr("replication.node.admission.QUEUE_DELAY_NS_MAX", 60 * 10**9)
    run_on_one_node(tmp_path, scenario)


def test_control_calls_refuse_times_that_would_overflow(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        huge = 2**63 - 1
        for method, request in {
            "SetDiskFault": control_pb2.SetDiskFaultRequest(slow_ns=huge),
            "SetClockFault": control_pb2.SetClockFaultRequest(offset_ns=huge),
            "SetLinkFaults": control_pb2.SetLinkFaultsRequest(faults=[{"delay_ns": huge}] * 500),
        }.items():
            call = getattr(client.control, method)(request, metadata=await client.proof())
            assert str(3650 * 86_400 * 10**9) in await refusal(call)

    run_on_one_node(tmp_path, scenario)


@pytest.mark.long
def test_oversized_requests_leave_rafts_term_and_log_unchanged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A busy machine must neither shed load nor cause an election. An accepted request of 30 MiB
    # would never be replicated, so the leader would step down with any election timeout.
    monkeypatch.setattr("replication.node.admission.QUEUE_DELAY_NS_MAX", 60 * 10**9)
    settings = {"election_timeout_min_ns": 3 * 10**9, "election_timeout_max_ns": 4 * 10**9}

    async def scenario(nodes: Nodes) -> None:
        cores = {name: process.node.core for name, process in nodes.processes.items()}
        await eventually(lambda: all(core.status().serving for core in cores.values()), "a leader")
        client = nodes.clients[cores["n1"].status().leader]
        before = (await client.put("large", bytes(MIB), 60)).served
        huge = bytes(30 * MIB)
        requests = {
            ("CompareAndSet", "compare_and_set"): pb.CompareAndSetRequest(expected=huge, **WRITE),
            ("Put", "put"): pb.PutRequest(context=huge, **WRITE),
            ("Transact", "transact"): transaction(*[bytes(MIB)] * 30),
            ("Get", "get"): with_unknown_field(30 * MIB),
        }
        stream = client.storage.Pipeline()
        for (method, field), request in requests.items():
            assert "at most 4194304" in await refusal(getattr(client.storage, method)(request))
            await stream.write(pb.PipelineRequest(operations=[{field: request}]))
            assert "at most 4194304" in (await stream.read()).results[0].failure.message
        await stream.done_writing()
        reads = pb.TransactRequest(reads=["large"] * 40)
        assert "limit of 31457280 bytes" in await refusal(client.storage.Transact(reads))
        after = (await client.put("small", b"v", 60)).served
        assert (after.term, after.log_index) == (before.term, before.log_index + 1)
        assert {core.status().term for core in cores.values()} == {before.term}

    async def run() -> None:
        backend = "leader.raft:backend"
        async with nodes_in_process(tmp_path, 3, backend=backend, settings=settings) as nodes:
            await scenario(nodes)

    asyncio.run(run())
