"""The Pipeline stream: every operation is answered, in batches, with backpressure."""

import time
from pathlib import Path

import grpc.aio
import pytest

from replication.node.admission import QUEUE_DELAY_NS_MAX
from replication.v1 import storage_pb2
from tests.support.harness.host_cluster import (
    Client,
    Nodes,
    eventually,
    pipeline_request,
    run_on_one_node,
)


def test_pipeline_answers_every_operation_and_coalesces_what_completes_together(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Admit a thousand operations in one turn.
    for limit in "TURN_BUDGET_NS_MIN", "TURN_BUDGET_NS_MAX":
        monkeypatch.setattr(f"replication.node.admission.{limit}", 10**12)

    async def scenario(nodes: Nodes, client: Client) -> None:
        stream = client.storage.Pipeline()
        count = 1000
        request = pipeline_request([client.put_request(f"k{n}") for n in range(count)])
        for operation in request.operations:
            operation.timeout_ms = 60_000
        await stream.write(request)
        await stream.done_writing()
        sizes, numbers = [], []
        while (response := await stream.read()) is not grpc.aio.EOF:
            sizes.append(len(response.results))
            assert all(result.WhichOneof("result") == "put" for result in response.results)
            numbers += [result.number for result in response.results]
        assert sorted(numbers) == list(range(1, count + 1))
        # All operations share one turn and one sync, and so one response.
        assert len(sizes) == 1
        host = (await client.status()).host
        assert (host.persists, host.syncs) == (count, 1)

    run_on_one_node(tmp_path, scenario)


@pytest.mark.parametrize(
    ("timeout_ms", "messages", "value_bytes"),
    [(0, 1, 1), (0, 10, 1), (60_000, 1, 1), pytest.param(0, 1, 10_000, marks=pytest.mark.long)],
)
def test_a_bulk_load_without_timeouts_gets_backpressure_instead_of_refusals(
    timeout_ms: int, messages: int, value_bytes: int, tmp_path: Path, monkeypatch
) -> None:
    count = 500

    async def scenario(nodes: Nodes, client: Client) -> None:
        # The node's clock advances only with its work: it sheds what waits behind 150 operations.
        node = nodes.processes["n1"].node
        start_ns = node.now_ns()
        monkeypatch.setattr(
            type(node.clock), "monotonic_ns", lambda _: start_ns + node._next_id * 500_000
        )
        stream = client.storage.Pipeline()
        request = pipeline_request([client.put_request(f"k{n}") for n in range(count)])
        for operation in request.operations:
            operation.timeout_ms, operation.put.value = timeout_ms, bytes(value_bytes)
        size = count // messages
        for first in range(0, count, size):
            operations = request.operations[first : first + size]
            await stream.write(storage_pb2.PipelineRequest(operations=operations))
        await stream.done_writing()
        reasons = [result.failure.reason async for each in stream for result in each.results]
        assert len(reasons) == count
        assert set(reasons) == ({"", "Overloaded"} if timeout_ms else {""})

    run_on_one_node(tmp_path, scenario, QUEUE_DELAY_NS_MAX)


def test_pipeline_reports_each_kind_of_failure_by_its_class(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        stream = client.storage.Pipeline()
        request = pipeline_request([client.put_request("k" * 2048), client.put_request("stuck-1")])
        request.operations[1].timeout_ms = 50
        request.operations.add(number=3)
        request.operations.add(number=4, get=storage_pb2.GetRequest(key="k"))
        await stream.write(request)
        await stream.done_writing()
        results = {}
        while (response := await stream.read()) is not grpc.aio.EOF:
            results.update({result.number: result for result in response.results})
        reasons = {number: result.failure.reason for number, result in results.items()}
        assert reasons == {1: "InvalidRequest", 2: "QuorumTimeout", 3: "InvalidRequest", 4: ""}
        assert dict(results[2].failure.metadata) == {"got": "1", "needed": "2"}
        assert results[4].HasField("get")

    run_on_one_node(tmp_path, scenario)


@pytest.mark.parametrize("was_paused", [False, True])
def test_time_in_buffers_counts_against_the_timeout_and_as_waiting_unless_the_node_was_paused(
    was_paused: bool, tmp_path: Path, monkeypatch
) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        # A minute passes on the node's clock, in which it uses either no CPU time or all of it.
        minute_ns, cpu_ns = 60 * 10**9, time.process_time_ns
        await client.put("k")
        clock = type(nodes.processes["n1"].node.clock)
        monkeypatch.setattr(clock, "monotonic_ns", lambda _: time.monotonic_ns() + minute_ns)
        if not was_paused:
            monkeypatch.setattr(
                "replication.running.host.node.process_time_ns", lambda: cpu_ns() + minute_ns
            )
        stream = client.storage.Pipeline()
        request = pipeline_request([client.put_request("k"), client.put_request("k")])
        request.operations[0].timeout_ms = 60_000
        request.operations[1].timeout_ms = 500
        request.sent_ns = time.monotonic_ns() - 40 * 10**9
        await stream.write(request)
        await stream.done_writing()
        failures = {}
        while (response := await stream.read()) is not grpc.aio.EOF:
            failures.update({result.number: result.failure for result in response.results})
        assert failures[1].reason == ("" if was_paused else "Overloaded")
        assert failures[2].reason == "Overloaded"
        assert "the deadline passed" in failures[2].message

    run_on_one_node(tmp_path, scenario, QUEUE_DELAY_NS_MAX)


@pytest.mark.long
def test_pipeline_applies_backpressure_to_a_client_that_does_not_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("replication.running.host.services.UNANSWERED_MAX", 10)

    async def scenario(nodes: Nodes, client: Client) -> None:
        node = nodes.processes["n1"].node
        stream = client.storage.Pipeline()
        for frame in range(8):
            request = pipeline_request([client.put_request(f"stuck-{frame}-{n}") for n in range(5)])
            for operation in request.operations:
                operation.timeout_ms = 300
            await stream.write(request)
        await stream.done_writing()
        # The third frame is read only once fewer than ten operations are unanswered.
        await eventually(lambda: node.in_flight == 10, "two frames are in flight")
        answered, most = 0, 0
        while (response := await stream.read()) is not grpc.aio.EOF:
            answered += len(response.results)
            most = max(most, node.in_flight)
        assert answered == 40
        assert most <= 10

    run_on_one_node(tmp_path, scenario)
