"""Followers forward operations to the leader, unless the client asks for redirects."""

import asyncio
from collections import Counter

import grpc.aio
import pytest

from replication.errors import LeadershipLost, NotLeader
from replication.running.client.grpc_client import decode_rpc_error
from replication.running.host import forwarding, forwarding_queue
from replication.running.host.config import REDIRECT_METADATA
from replication.v1 import control_pb2, event_pb2, storage_pb2
from tests.support.harness.host_cluster import eventually, nodes_in_process, pipeline_request

GET = storage_pb2.GetRequest(key="k")


def with_raft(folder, scenario):
    """Run ``scenario(nodes, leader, follower)`` on three Raft nodes."""

    async def run():
        cluster = nodes_in_process(folder, 3, backend="leader.raft:backend")
        async with asyncio.timeout(60), cluster as nodes:

            def leaders():
                return {process.node.leader for process in nodes.processes.values()}

            await eventually(lambda: len(leaders()) == 1 and "" not in leaders(), "an election")
            [leader] = leaders()
            await scenario(nodes, leader, min(nodes.processes.keys() - {leader}))

    asyncio.run(run())


async def error_of(call):
    with pytest.raises(grpc.aio.AioRpcError) as caught:
        await call
    return decode_rpc_error(caught.value)


async def set_faults(client, *faults):
    request = control_pb2.SetLinkFaultsRequest(faults=faults)
    await client.control.SetLinkFaults(request, metadata=await client.proof())


@pytest.mark.long
def test_a_follower_serves_every_kind_of_call_through_the_leader(tmp_path):
    async def scenario(nodes, leader, follower):
        client = nodes.clients[follower]
        assert (await client.put("k", b"1")).served.node != follower
        assert await client.get("k") == b"1"
        write_id = client.put_request("k").write_id
        swap = storage_pb2.CompareAndSetRequest(key="k", expected=b"0", write_id=write_id)
        assert (await error_of(client.storage.CompareAndSet(swap))).reason == "Conflict"

        stream = client.storage.Pipeline(iter([pipeline_request([client.put_request("k", b"2")])]))
        [result] = [result async for response in stream for result in response.results]
        assert (result.number, result.WhichOneof("result")) == (1, "put")
        snapshot = await client.storage.Transact(storage_pb2.TransactRequest(reads=["k"]))
        assert snapshot.reads[0].versions[0].value == b"2"

        redirects = [(REDIRECT_METADATA, "1")]
        assert isinstance(await error_of(client.storage.Get(GET, metadata=redirects)), NotLeader)
        batch = pipeline_request([client.put_request("k")])
        [response] = [r async for r in client.storage.Pipeline(iter([batch]), metadata=redirects)]
        assert response.results[0].failure.reason == "NotLeader"

    with_raft(tmp_path, scenario)


@pytest.mark.long
def test_a_link_that_duplicates_messages_does_not_duplicate_a_write(tmp_path):
    async def scenario(nodes, leader, follower):
        client, node = nodes.clients[follower], nodes.processes[leader].node
        await set_faults(client, event_pb2.LinkFault(peer=leader, duplicate=1, delay_ns=10**6))
        submitted, submit = [], node.submit
        node.submit = lambda *arguments: submitted.append(submit(*arguments))
        await client.put("k")
        await client.get("k")
        assert len(submitted) == 2

    with_raft(tmp_path, scenario)


@pytest.mark.long
def test_an_isolated_follower_reports_a_lost_write_as_indefinite_and_a_later_one_as_definite(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(forwarding, "LEADER_WAIT_NS_MAX", 10**8)

    async def scenario(nodes, leader, follower):
        client = nodes.clients[follower]
        others = nodes.processes.keys() - {follower}
        outbound = [event_pb2.LinkFault(peer=peer, loss=1) for peer in others]
        await set_faults(client, *outbound)
        write = asyncio.create_task(error_of(client.put("k", deadline_s=50)))
        read = asyncio.create_task(error_of(client.storage.Get(GET, timeout=50)))
        forwarder = nodes.processes[follower]._storage._forwarder
        await eventually(lambda: len(forwarder._unanswered) == 2, "both were forwarded")
        inbound = [event_pb2.LinkFault(peer=peer, loss=1, inbound=True) for peer in others]
        await set_faults(client, *outbound, *inbound)
        assert isinstance(await write, LeadershipLost)
        assert isinstance(await read, NotLeader)
        assert isinstance(await error_of(client.put("k", deadline_s=50)), NotLeader)

    with_raft(tmp_path, scenario)


@pytest.mark.long
def test_a_full_backlog_refuses_reads_at_once_and_loses_no_result_of_a_write(tmp_path, monkeypatch):
    monkeypatch.setattr(forwarding_queue, "BACKLOG_BYTES_MAX", 500_000)
    monkeypatch.setattr("replication.node.admission.QUEUE_DELAY_NS_MAX", 10**12)

    async def scenario(nodes, leader, follower):
        client = nodes.clients[follower]
        await client.put("k", bytes(100_000))
        # The leader accepts all operations, and then completes the write behind the reads.
        node, accepted = nodes.processes[leader].node, []
        large = await client.storage.Get(GET)
        node.submit = lambda sink, token, body, deadline_ns: accepted.append((sink, token))
        batch = storage_pb2.PipelineRequest()
        for number in range(20):
            batch.operations.add(number=number, get=GET)
        batch.operations.add(number=20, put=client.put_request("other"))
        stream = client.storage.Pipeline(iter([batch]))
        await eventually(lambda: len(accepted) == 21, "all are forwarded")
        del node.submit
        answers = [large] * 20 + [storage_pb2.PutResponse()]
        for (sink, token), answer in zip(accepted, answers, strict=True):
            sink.complete(token, answer)
        results = [result async for response in stream for result in response.results]
        outcomes = Counter(r.failure.reason or r.WhichOneof("result") for r in results)
        assert outcomes == {"get": 5, "Overloaded": 15, "put": 1}

    with_raft(tmp_path, scenario)


@pytest.mark.long
def test_a_stopping_follower_waits_for_the_result_of_a_forwarded_write(tmp_path, monkeypatch):
    monkeypatch.setattr("replication.running.host.process.STOP_GRACE_SECONDS", 60)

    async def scenario(nodes, leader, follower):
        client, host = nodes.clients[follower], nodes.processes.pop(follower)
        await set_faults(client, event_pb2.LinkFault(peer=leader, delay_ns=2 * 10**8))
        write = asyncio.create_task(client.put("k"))
        await eventually(lambda: host._storage._forwarder._unanswered or write.done(), "forwarded")
        await host.stop("test")
        assert (await write).served.node == leader

    with_raft(tmp_path, scenario)


@pytest.mark.long
def test_a_write_that_a_stopping_leader_refuses_goes_to_its_successor(tmp_path):
    async def scenario(nodes, leader, follower):
        host = nodes.processes[leader]
        transfer = control_pb2.CommandRequest(transfer_leadership={"to": follower})
        await nodes.clients[leader].put("k")
        host.node.begin_drain()
        write = asyncio.create_task(nodes.clients[follower].put("k"))
        await eventually(lambda: host.node.inbox_refused, "the leader refuses")
        host.node._stopping = False  # only for the command
        host.node.submit(forwarding.FutureSink(), 0, transfer, host.node.now_ns() + 10**10)
        host.node.begin_drain()
        assert (await write).served.node != leader

    with_raft(tmp_path, scenario)
