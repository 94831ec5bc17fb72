"""Gives a gRPC call exactly two outcomes: a response, or a ``grpc.RpcError`` with a status.

grpcio has two more. A call can end with the status OK but without its message, and return None;
this happens when the response arrives at the deadline. And grpc.aio reports a channel that is
closed during a call as a cancellation of the caller. In both cases the server may have executed
the request.

A stream that meets its deadline can lose its last messages in the same way, and look complete. So
streams have no gRPC deadline, and ``read_stream`` times them out.
"""

import asyncio
from collections.abc import Awaitable
from typing import Any, TypeVar

import grpc
import grpc.aio

_T = TypeVar("_T")


def require_response(response: _T | None) -> _T:
    """Return the result of a unary call; raise DEADLINE_EXCEEDED if it has no message."""
    if response is None:
        raise _rpc_error(grpc.StatusCode.DEADLINE_EXCEEDED, "the call ended without a response")
    return response


async def await_response(call: Awaitable[_T]) -> _T:
    """Return the response to a grpc.aio call, or raise AioRpcError.

    A cancellation of the current task propagates unchanged.
    """
    try:
        return require_response(await call)
    except asyncio.CancelledError:
        task = asyncio.current_task()
        if task is not None and task.cancelling():
            raise
        raise _rpc_error(grpc.StatusCode.CANCELLED, "the connection was closed") from None


async def read_stream(call: "grpc.aio.UnaryStreamCall[Any, _T]", silence_s: float) -> list[_T]:
    """Return all responses to a call that has no deadline, or raise AioRpcError.

    The call may take any time, but fails after ``silence_s`` without a response.
    """

    async def read_all() -> list[_T]:
        responses = []
        async with asyncio.timeout(silence_s) as timeout:
            async for response in call:
                responses.append(response)
                timeout.reschedule(asyncio.get_running_loop().time() + silence_s)
        return responses

    try:
        return await await_response(read_all())
    except TimeoutError:
        details = f"no response for {silence_s:g} s"
        raise _rpc_error(grpc.StatusCode.DEADLINE_EXCEEDED, details) from None
    finally:
        call.cancel()


def _rpc_error(code: grpc.StatusCode, details: str) -> grpc.aio.AioRpcError:
    return grpc.aio.AioRpcError(code, grpc.aio.Metadata(), grpc.aio.Metadata(), details)
