"""Every gRPC client turns a call that ends without a response into an indefinite error."""

import asyncio
from contextlib import asynccontextmanager

import grpc
import pytest

from replication.errors import Indefinite
from replication.running.client.channels import AsyncChannels, Channels
from replication.running.client.driver import Rpc
from replication.running.client.grpc_calls import read_stream
from replication.running.cluster.control import ControlCallFailed, ControlClient
from replication.running.simulation.loop import Timeline, VirtualLoop
from replication.v1 import control_pb2, storage_pb2

MINUTE_S = 60


class NoMessages(grpc.GenericRpcHandler):
    """Ends each call with the status OK and no message, as a client can see it at its deadline."""

    def __init__(self):
        self.called, self.may_end = asyncio.Event(), asyncio.Event()
        self.may_end.set()

    def service(self, _details):
        async def handle(_request, _context):
            self.called.set()
            await self.may_end.wait()

        return grpc.unary_stream_rpc_method_handler(handle)


@asynccontextmanager
async def serving(handler):
    server = grpc.aio.server(handlers=[handler])
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        yield f"127.0.0.1:{port}"
    finally:
        await server.stop(None)


def put_to(address):
    return Rpc(address, storage_pb2.PutRequest(key="k"), MINUTE_S * 10**9)


def test_a_node_whose_response_is_missing_has_not_answered_the_control_client():
    async def run():
        async with serving(NoMessages()) as address, ControlClient({"n1": address}, "") as control:
            assert await control.statuses(["n1"], MINUTE_S) == {}
            with pytest.raises(ControlCallFailed):
                await control.call("n1", control_pb2.SetLinkFaultsRequest(), MINUTE_S)
            with pytest.raises(Indefinite):
                await control.command("n1", control_pb2.CommandRequest(), MINUTE_S)

    asyncio.run(run())


def test_a_missing_response_is_a_timeout_for_the_public_client():
    async def run():
        blocking, awaited = Channels(), AsyncChannels()
        async with serving(NoMessages()) as address:
            rpc = put_to(address)
            results = [await asyncio.to_thread(blocking.call, rpc), await awaited.call(rpc)]
            blocking.close()
            await awaited.close()
        assert [(type(result), result.code) for result in results] == [(Indefinite, "TIMEOUT")] * 2

    asyncio.run(run())


def test_closing_the_public_client_fails_a_call_and_does_not_cancel_its_caller():
    async def run():
        handler, channels = NoMessages(), AsyncChannels()
        handler.may_end.clear()
        async with serving(handler) as address:
            call = asyncio.create_task(channels.call(put_to(address)))
            await handler.called.wait()
            await channels.close()
            assert isinstance(await call, Indefinite)

    asyncio.run(run())


class SlowStream:
    """A call that sends a response after each pause."""

    def __init__(self, *pauses_s):
        self.pauses_s, self.is_cancelled = pauses_s, False

    async def __aiter__(self):
        for pause_s in self.pauses_s:
            await asyncio.sleep(pause_s)
            yield pause_s

    def cancel(self):
        self.is_cancelled = True


def test_a_stream_may_take_any_time_but_may_not_fall_silent():
    async def run():
        assert await read_stream(SlowStream(*[4] * 100), silence_s=5) == [4] * 100
        silent = SlowStream(4, 6)
        with pytest.raises(grpc.aio.AioRpcError) as raised:
            await read_stream(silent, silence_s=5)
        assert raised.value.code() is grpc.StatusCode.DEADLINE_EXCEEDED
        assert silent.is_cancelled

    VirtualLoop(Timeline()).run(run(), failed=pytest.fail, interrupted=lambda: None)
