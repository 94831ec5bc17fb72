"""A grpc.aio server that accepts waiting calls in batches, and lazy server reflection.

grpc.aio requests calls from gRPC's C core one at a time. However many calls are waiting, each then
gets a node turn to itself, with its own peer frames and syncs. This server keeps PREFETCHED_CALLS
requests outstanding, so that waiting calls arrive together.

It relies on grpcio internals that are unchanged from 1.76 to 1.86. If a later release changes them,
the plain grpc.aio server is used, which is correct but slower under load.
"""

import asyncio
import inspect
import logging
from collections import deque
from collections.abc import Sequence
from functools import cache
from importlib import import_module
from typing import Any

import grpc.aio

PREFETCHED_CALLS = 64


_REFLECTION = "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"


class LazyReflection(grpc.GenericRpcHandler):
    """Server reflection (``grpcurl list``), imported on first use since few nodes need it."""

    def __init__(self, service_names: tuple[str, ...]) -> None:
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


def make_server(interceptors: Sequence[Any], options: Sequence[Any]) -> grpc.aio.Server:
    """Return a ``grpc.aio.server`` that accepts waiting calls in batches, if grpcio allows it."""
    try:
        cygrpc: Any = import_module("grpc._cython.cygrpc")
        core_type = cygrpc.AioServer
        prefetching_type = _with_prefetching(core_type)
    except (ImportError, AttributeError, TypeError, ValueError) as error:
        logging.getLogger("replication").warning(
            "accepting calls one at a time, because grpcio's internals have changed: %s", error
        )
        return grpc.aio.server(interceptors=interceptors, options=options)
    cygrpc.AioServer = prefetching_type  # grpcio creates it, so its constructor is free to change
    try:
        return grpc.aio.server(interceptors=interceptors, options=options)
    finally:
        cygrpc.AioServer = core_type


def _with_prefetching(core_type: Any) -> type:
    """Return a subclass of grpcio's private server core, for one server."""
    if list(inspect.signature(core_type._request_call).parameters) != ["self"]:
        raise TypeError("_request_call takes arguments")
    pending_calls: deque[asyncio.Task[Any]] = deque()

    class PrefetchingCore(core_type):  # type: ignore[misc]  # it has no known type
        async def _request_call(self) -> Any:
            """Return the next incoming call, keeping ``PREFETCHED_CALLS`` accepts pending."""
            while len(pending_calls) < PREFETCHED_CALLS:
                task = asyncio.create_task(super()._request_call())
                # At shutdown all these tasks fail, and most are never awaited.
                task.add_done_callback(lambda task: task.cancelled() or task.exception())
                pending_calls.append(task)
            return await pending_calls.popleft()

    return PrefetchingCore
