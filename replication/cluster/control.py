"""Client for the nodes' control service. Every call carries the cluster secret and a deadline."""

import asyncio
from collections.abc import Awaitable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, TypeVar

import grpc
import grpc.aio
from google.protobuf.message import Message

from replication.client.grpc_client import error_of_call, open_channel
from replication.errors import Indefinite
from replication.host.config import SECRET_METADATA
from replication.system import NoAnswer
from replication.v1 import control_pb2, control_pb2_grpc

if TYPE_CHECKING:
    from replication.v1.control_pb2_grpc import ControlServiceAsyncStub

CALL_TIMEOUT_S = 1.0
CONTENTS_TIMEOUT_S = 5.0

_T = TypeVar("_T")


class _Forgotten(grpc.RpcError):
    """The connection was closed during the call because the node is being stopped."""


class ControlFailed(NoAnswer):
    """A node did not answer a control call."""

    def __init__(self, node: str, call: str, error: grpc.RpcError) -> None:
        why = f"{type(error).__name__}: {error}"
        if isinstance(error, grpc.aio.AioRpcError):
            why = f"{error.code().name}: {error.details()}"
        super().__init__(f"{call} call to {node} failed: {why}")


class Control:
    """Control client for a set of nodes. Raises ControlFailed if a node doesn't answer in time."""

    def __init__(self, endpoints: Mapping[str, str], secret: str) -> None:
        """``endpoints`` maps each node to its address (host:port)."""
        self._endpoints = dict(endpoints)
        self._metadata = ((SECRET_METADATA, secret),)
        self._channels: dict[str, grpc.aio.Channel] = {}

    async def __aenter__(self) -> "Control":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def ask(self, node: str, request: Message, timeout_s: float = CALL_TIMEOUT_S) -> Any:
        """Call the RPC named after the request's type, and return its response."""
        name = type(request).__name__.removesuffix("Request")
        method = getattr(self._stub(node), name)
        call = method(request, timeout=timeout_s, metadata=self._metadata)
        return await _answer(node, name, call)

    async def statuses(
        self, nodes: Iterable[str], timeout_s: float = CALL_TIMEOUT_S
    ) -> dict[str, control_pb2.StatusResponse]:
        """Query the nodes concurrently; nodes that do not answer are left out."""
        targets = list(nodes)
        answers = await asyncio.gather(
            *(self.ask(node, control_pb2.StatusRequest(), timeout_s) for node in targets),
            return_exceptions=True,
        )
        statuses = {}
        for node, answer in zip(targets, answers, strict=True):
            if isinstance(answer, control_pb2.StatusResponse):
                statuses[node] = answer
            elif not isinstance(answer, ControlFailed):
                raise answer
        return statuses

    async def command(
        self, node: str, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        """Send an operator's command; raise OperationError when it fails."""
        call = self._stub(node).Command(request, timeout=timeout_s, metadata=self._metadata)
        try:
            return await _kept(call)
        except grpc.aio.AioRpcError as error:
            raise error_of_call(error) from None
        except _Forgotten as error:
            raise Indefinite("CANCELLED", str(error)) from None

    async def contents(
        self, node: str, timeout_s: float = CONTENTS_TIMEOUT_S
    ) -> list[control_pb2.KeyContents]:
        """Return every key that the replica holds, without the values."""
        request = control_pb2.ListContentsRequest()
        call = self._stub(node).ListContents(request, timeout=timeout_s, metadata=self._metadata)

        async def listed() -> list[control_pb2.KeyContents]:
            return [key async for response in call for key in response.keys]

        try:
            return await _answer(node, "ListContents", listed())
        finally:
            call.cancel()

    async def forget(self, node: str) -> None:
        """Close the connection to a node that is being stopped; the next call reconnects."""
        channel = self._channels.pop(node, None)
        if channel is not None:
            await channel.close()

    async def close(self) -> None:
        for node in list(self._channels):
            await self.forget(node)

    def _stub(self, node: str) -> "ControlServiceAsyncStub":
        channel = self._channels.get(node)
        if channel is None:
            channel = open_channel(self._endpoints[node])
            self._channels[node] = channel
        return control_pb2_grpc.ControlServiceStub(channel)


async def _answer(node: str, name: str, call: Awaitable[_T]) -> _T:
    try:
        return await _kept(call)
    except grpc.RpcError as error:
        raise ControlFailed(node, name, error) from None


async def _kept(call: Awaitable[_T]) -> _T:
    """Await a call; raise _Forgotten if a closed channel cancels the call but not this task."""
    try:
        return await call
    except asyncio.CancelledError:
        task = asyncio.current_task()
        if task is not None and task.cancelling():
            raise
        raise _Forgotten("the connection was closed") from None
