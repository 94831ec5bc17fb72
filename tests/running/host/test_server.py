"""The node's gRPC server works with and without grpcio's private interface."""

import asyncio
from typing import Any

import grpc.aio
import pytest
from grpc._cython import cygrpc

from replication.running.host.server import make_server


class RenamedMethod(cygrpc.AioServer):
    """A grpcio release in which ``_request_call`` is no longer a method of the class."""

    _request_call = property(lambda self: super()._request_call)


class NewParameter(cygrpc.AioServer):
    async def _request_call(self, tag: object = None) -> Any:
        return await super()._request_call()


async def echo(message: bytes) -> bytes:
    """Start a server, and return its response to one call."""

    async def handle(request: bytes, context: object) -> bytes:
        return request

    methods = {"Echo": grpc.unary_unary_rpc_method_handler(handle)}
    server = make_server([], [])
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("test", methods)])
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:
            return await channel.unary_unary("/test/Echo")(message, timeout=60)
    finally:
        await server.stop(None)


def test_installed_grpcio_allows_prefetching(caplog: pytest.LogCaptureFixture) -> None:
    assert asyncio.run(echo(b"hello")) == b"hello"
    assert "one at a time" not in caplog.text


@pytest.mark.parametrize("changed", [RenamedMethod, NewParameter])
def test_changed_internals_fall_back_to_the_public_server(
    changed: type, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(cygrpc, "AioServer", changed)
    assert asyncio.run(echo(b"hello")) == b"hello"
    assert "accepting calls one at a time" in caplog.text
