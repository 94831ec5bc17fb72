"""The gRPC client against a scripted server in the same process."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import grpc
import grpc.aio
import pytest

from replication.errors import (
    Conflict,
    Indefinite,
    InvalidRequest,
    LeadershipLost,
    NotLeader,
    OperationError,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
    Unreachable,
)
from replication.node.messages import pack_result
from replication.protocol import StorageRequest, StorageResponse
from replication.running.client.attempts import Attempt
from replication.running.client.channels import AsyncChannels
from replication.running.client.driver import Rpc
from replication.running.client.grpc_client import (
    BATCH_BYTES_MAX,
    BURST_MESSAGES,
    Pipeline,
    Pipelines,
)
from replication.running.cluster.ports import ReservedPorts
from replication.running.host.config import LOOPBACK
from replication.running.host.interceptor import AuthAndErrorInterceptor
from replication.v1 import storage_pb2, storage_pb2_grpc

Answer = StorageResponse | OperationError | None  # None: no response
Context = grpc.aio.ServicerContext[Any, Any]

ERRORS = [
    InvalidRequest("no"),
    Conflict("no"),
    NotLeader("n3", 7),
    QuorumUnreachable(2, 1),
    Overloaded(),
    LeadershipLost(7),
    QuorumTimeout(1, 2),
]


class FakeStorageService(storage_pb2_grpc.StorageServiceServicer):
    """A fake server that responds to every operation with the result of ``answer``."""

    def __init__(self, answer: Callable[[StorageRequest], Answer]) -> None:
        self.answer = answer
        self.messages: list[int] = []  # number of operations in each message
        self.send_interval_ns = 0

    async def Put(self, request: storage_pb2.PutRequest, _context: Context) -> Any:
        answer = self.answer(request)
        if isinstance(answer, OperationError):
            raise answer
        if answer is None:
            await asyncio.sleep(3600)
        return answer

    async def Pipeline(self, _requests: Any, context: Context) -> None:
        while isinstance(message := await context.read(), storage_pb2.PipelineRequest):
            self.messages.append(len(message.operations))
            response = storage_pb2.PipelineResponse(send_interval_ns=self.send_interval_ns)
            for operation in message.operations:
                answer = self.answer(operation.put)
                if isinstance(answer, OperationError):
                    pack_result(response.results.add(number=operation.number), answer)
                elif answer is not None:
                    response.results.add(number=operation.number, put=answer)
            await context.write(response)


class CollectingSink:
    """A sink that collects its results."""

    def __init__(self, expected: int) -> None:
        self.results: list[tuple[Attempt, StorageResponse | OperationError]] = []
        self._expected = expected
        self._done = asyncio.get_running_loop().create_future()

    def on_result(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        self.results.append((attempt, result))
        if len(self.results) == self._expected:
            self._done.set_result(None)

    async def all(self) -> list[StorageResponse | OperationError]:
        async with asyncio.timeout(60):
            await self._done
        return [result for _, result in self.results]


def attempt(sequence: int = 1, value: bytes = b"v") -> Attempt:
    identity = storage_pb2.WriteId(client_id="c1", sequence=sequence)
    request = storage_pb2.PutRequest(key="k", value=value, write_id=identity)
    return Attempt("n1", request, 900_000_000, time.monotonic_ns() + 1_000_000_000)


@asynccontextmanager
async def serving(
    answer: Callable[[StorageRequest], Answer], port: int
) -> AsyncIterator[FakeStorageService]:
    servicer = FakeStorageService(answer)
    server = grpc.aio.server(interceptors=[AuthAndErrorInterceptor("secret")])
    storage_pb2_grpc.add_StorageServiceServicer_to_server(servicer, server)
    server.add_insecure_port(f"{LOOPBACK}:{port}")
    await server.start()
    try:
        yield servicer
    finally:
        await server.stop(None)


def put_response(_: StorageRequest) -> Answer:
    return storage_pb2.PutResponse(served=storage_pb2.Served(node="n1"))


@asynccontextmanager
async def pipelines(port: int) -> AsyncIterator[Pipelines]:
    client = Pipelines({"n1": f"{LOOPBACK}:{port}"})
    try:
        await client.wait_until_open(10)
        yield client
    finally:
        await client.close()


def with_port(scenario: Callable[[int], Any]) -> Any:
    ports = ReservedPorts(1)
    try:
        return asyncio.run(scenario(ports.numbers[0]))
    finally:
        ports.release()


def test_operations_of_one_turn_share_a_message() -> None:
    async def scenario(port: int) -> list[int]:
        async with serving(put_response, port) as server, pipelines(port) as client:
            sink = CollectingSink(50)
            for sequence in range(1, 51):
                assert client.submit(attempt(sequence), sink)
            await sink.all()
            return server.messages

    assert with_port(scenario) == [50]


@pytest.mark.parametrize("send_interval_ns", [0, 60 * 10**9])
def test_only_the_nodes_send_interval_holds_operations_back(send_interval_ns: int) -> None:
    """The node answers only the first operation, as if the others waited for a slow link."""

    async def scenario(port: int) -> None:
        received: asyncio.Queue[int] = asyncio.Queue()

        def answer(request: Any) -> Answer:
            received.put_nowait(request.write_id.sequence)
            return put_response(request) if request.write_id.sequence == 1 else None

        async with serving(answer, port) as server, pipelines(port) as client, asyncio.timeout(30):
            server.send_interval_ns = send_interval_ns
            sink = CollectingSink(1)
            client.submit(attempt(1), sink)
            await sink.all()
            assert await received.get() == 1
            for sequence in range(2, 3 + BURST_MESSAGES):
                client.submit(attempt(sequence), sink)
                assert await received.get() == sequence
            assert (client._pipelines["n1"]._pacing_delay_ns() > 0) == (send_interval_ns > 0)

    with_port(scenario)


def test_large_values_are_spread_over_messages() -> None:
    async def scenario(port: int) -> list[int]:
        async with serving(put_response, port) as server, pipelines(port) as client:
            sink = CollectingSink(5)
            for sequence in range(1, 6):
                client.submit(attempt(sequence, bytes(BATCH_BYTES_MAX * 2 // 5)), sink)
            await sink.all()
            return server.messages

    assert with_port(scenario) == [2, 2, 1]


def test_every_error_class_survives_unary_and_streamed_calls() -> None:
    async def scenario(port: int) -> tuple[list[Any], list[Any]]:
        def answer(request: StorageRequest) -> Answer:
            assert isinstance(request, storage_pb2.PutRequest)
            return ERRORS[request.write_id.sequence - 1]

        unary = AsyncChannels()
        async with serving(answer, port), pipelines(port) as client:
            sink = CollectingSink(len(ERRORS))
            for sequence in range(1, len(ERRORS) + 1):
                client.submit(attempt(sequence), sink)
            streamed = await sink.all()
            called = [
                await unary.call(Rpc(f"{LOOPBACK}:{port}", attempt(number + 1).request, 10**10))
                for number in range(len(ERRORS))
            ]
            await unary.close()
        return streamed, called

    streamed, called = with_port(scenario)
    assert streamed == ERRORS
    assert called == ERRORS


def test_operation_sent_on_a_broken_stream_is_indefinite() -> None:
    async def scenario(port: int) -> list[Any]:
        received = asyncio.Event()
        silent = serving(lambda _: received.set(), port)
        await silent.__aenter__()
        async with pipelines(port) as client:
            sink = CollectingSink(1)
            client.submit(attempt(), sink)
            await received.wait()
            await silent.__aexit__(None, None, None)
            results = await sink.all()
            assert not client.submit(attempt(2), sink), "there is no connection any more"
            return results

    (result,) = with_port(scenario)
    assert isinstance(result, Indefinite)
    assert not result.definite


class StuckCall:
    """A stream whose first write blocks until the stream breaks."""

    def __init__(self) -> None:
        self.taken = asyncio.Event()
        self.broken = asyncio.Event()

    async def write(self, _message: storage_pb2.PipelineRequest) -> None:
        self.taken.set()
        await asyncio.Event().wait()

    async def read(self) -> Any:
        await self.broken.wait()
        nothing = grpc.aio.Metadata()
        raise grpc.aio.AioRpcError(grpc.StatusCode.UNAVAILABLE, nothing, nothing, "gone")

    def cancel(self) -> bool:
        return True


def test_operation_still_queued_when_the_stream_breaks_fails_definitely() -> None:
    async def scenario(port: int) -> list[Any]:
        link = Pipeline("n1", f"{LOOPBACK}:{port}")
        call = StuckCall()
        stream_task = asyncio.create_task(link._run_stream(call))  # type: ignore[arg-type]
        await link.wait_until_open()
        sink = CollectingSink(2)
        assert link.submit(attempt(1), sink)
        await call.taken.wait()
        assert link.submit(attempt(2), sink)
        call.broken.set()
        await stream_task
        await link.close()
        return await sink.all()

    assert with_port(scenario) == [Indefinite("UNAVAILABLE"), Unreachable("n1")]


def test_expired_operation_is_not_sent() -> None:
    async def scenario(port: int) -> tuple[list[Any], list[int]]:
        async with serving(put_response, port) as server, pipelines(port) as client:
            sink = CollectingSink(2)
            late = attempt(1)
            late.node_timeout_ns = 0
            client.submit(late, sink)
            client.submit(attempt(2), sink)
            return await sink.all(), server.messages

    (unsent, answer), messages = with_port(scenario)
    assert unsent == Unreachable("n1")
    assert isinstance(answer, storage_pb2.PutResponse)
    assert messages == [1]


def test_refused_connection_is_definite_and_a_timeout_is_not() -> None:
    async def scenario(port: int) -> tuple[Any, Any]:
        async def call(timeout_ns: int) -> Any:
            channels = AsyncChannels()
            result = await channels.call(Rpc(f"{LOOPBACK}:{port}", attempt().request, timeout_ns))
            await channels.close()
            return result

        refused = await call(10**10)
        async with serving(lambda _: None, port):
            return refused, await call(10**8)

    refused, silent = with_port(scenario)
    assert isinstance(refused, Unreachable)
    assert silent == Indefinite("TIMEOUT")


@pytest.mark.timing
def test_restarted_node_is_reconnected_quickly() -> None:
    async def scenario(port: int) -> list[float]:
        client = Pipelines({"n1": f"{LOOPBACK}:{port}"})
        taken = []
        try:
            for attempts in range(1, 10):
                await asyncio.sleep(0.3 + attempts / 100)  # long enough for several refusals
                async with serving(put_response, port):
                    start = time.monotonic()
                    await client.wait_until_open(10)
                    taken.append(time.monotonic() - start)
                    sink = CollectingSink(1)
                    assert client.submit(attempt(), sink)
                    (result,) = await sink.all()
                    assert isinstance(result, storage_pb2.PutResponse)
            return taken
        finally:
            await client.close()

    assert max(with_port(scenario)) < 0.07  # gRPC alone may take twice as long
