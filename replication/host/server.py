"""A grpc.aio server that accepts waiting calls in batches, and lazy server reflection.

grpc.aio requests calls from gRPC's C core one at a time. However many calls are waiting, each then
gets a node turn to itself, with its own peer frames and syncs. This server keeps PREFETCHED_CALLS
requests outstanding, so that waiting calls arrive together.

It relies on grpcio internals that are unchanged from 1.76 to 1.86.
"""

import asyncio
from collections import deque
from collections.abc import Sequence
from functools import cache
from typing import Any, cast

import grpc.aio
from grpc._cython import cygrpc
from grpc.aio import _server

PREFETCHED_CALLS = 64


_REFLECTION = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"


class LazyReflection(grpc.GenericRpcHandler):
    """Server reflection (``grpcurl list``), imported on first use since few nodes need it."""

    def __init__(self, service_names: tuple[str, ...]) -> None:
        """Offer reflection for the services in ``service_names`` and for reflection itself."""
        self._service_names = service_names

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> Any:
        called = handler_call_details.method == _REFLECTION
        return _make_reflection_handler(self._service_names) if called else None


@cache
def _make_reflection_handler(service_names: tuple[str, ...]) -> Any:
    from grpc_reflection.v1alpha import reflection
    from grpc_reflection.v1alpha._async import ReflectionServicer
    from grpc_reflection.v1alpha.reflection_pb2 import (
        ServerReflectionRequest,
        ServerReflectionResponse,
    )

    servicer = ReflectionServicer((*service_names, reflection.SERVICE_NAME))
    return grpc.stream_stream_rpc_method_handler(
        servicer.ServerReflectionInfo,
        request_deserializer=ServerReflectionRequest.FromString,
        response_serializer=ServerReflectionResponse.SerializeToString,
    )


class _PrefetchingServer(cygrpc.AioServer):  # type: ignore[misc]  # it has no known type
    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._pending_calls: deque[asyncio.Task[Any]] = deque()

    async def _request_call(self) -> Any:
        """Return the next incoming gRPC call, keeping ``PREFETCHED_CALLS`` accepts pending."""
        while len(self._pending_calls) < PREFETCHED_CALLS:
            task = asyncio.create_task(super()._request_call())
            # At shutdown all these tasks fail, and most are never awaited.
            task.add_done_callback(lambda task: task.cancelled() or task.exception())
            self._pending_calls.append(task)
        return await self._pending_calls.popleft()


class _Server(_server.Server):
    def __init__(self, interceptors: Sequence[Any], options: Sequence[Any]) -> None:
        self._loop = cygrpc.get_working_loop()
        self._server = _PrefetchingServer(self._loop, None, (), interceptors, options, None)


def make_server(interceptors: Sequence[Any], options: Sequence[Any]) -> grpc.aio.Server:
    """Return a server like ``grpc.aio.server``'s that accepts waiting calls in batches."""
    return cast(grpc.aio.Server, _Server(interceptors, options))
