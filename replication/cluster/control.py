"""Client for the nodes' control service. Every call has a deadline and proves the secret."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

import grpc
import grpc.aio
from google.protobuf.message import Message

from replication.client.grpc_client import decode_rpc_error, open_channel
from replication.errors import Indefinite
from replication.host.authentication import CHALLENGE_METADATA, PROOF_METADATA, control_proof
from replication.system import NoAnswer
from replication.v1 import control_pb2, control_pb2_grpc

if TYPE_CHECKING:
    from replication.v1.control_pb2_grpc import ControlServiceAsyncStub

CALL_TIMEOUT_S = 1.0
CONTENTS_TIMEOUT_S = 5.0

_T = TypeVar("_T")


class _ChannelClosed(grpc.RpcError):
    """The connection was closed during the call because the node is being stopped."""


class ControlCallFailed(NoAnswer):
    """A node did not answer a control call."""

    def __init__(self, node: str, call: str, error: grpc.RpcError) -> None:
        why = f"{type(error).__name__}: {error}"
        if isinstance(error, grpc.aio.AioRpcError):
            why = f"{error.code().name}: {error.details()}"
        super().__init__(f"{call} call to {node} failed: {why}")


class ControlClient:
    """A gRPC client for the control service of each node in a cluster.

    Calls raise ControlCallFailed if a node does not answer in time.
    """

    def __init__(self, endpoints: Mapping[str, str], secret: str) -> None:
        """Create a client that authenticates its calls with the cluster's ``secret``.

        ``endpoints`` maps each node to its address (host:port).
        """
        self._endpoints = dict(endpoints)
        self._secret = secret
        self._proofs: dict[str, bytes] = {}  # for the current connection to each node
        self._channels: dict[str, grpc.aio.Channel] = {}

    async def __aenter__(self) -> "ControlClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def call(self, node: str, request: Message, timeout_s: float = CALL_TIMEOUT_S) -> Any:
        """Send ``request`` to a node's control service and return the response.

        The type of the request selects the RPC: a ``StatusRequest`` calls ``Status``.
        """
        name = type(request).__name__.removesuffix("Request")
        method = getattr(self._stub(node), name)
        call = self._with_proof(node, partial(method, request, timeout=timeout_s))
        return await _await_response(node, name, call)

    async def statuses(
        self, nodes: Iterable[str], timeout_s: float = CALL_TIMEOUT_S
    ) -> dict[str, control_pb2.StatusResponse]:
        """Query the nodes concurrently; omit those that do not answer in time."""
        targets = list(nodes)
        answers = await asyncio.gather(
            *(self.call(node, control_pb2.StatusRequest(), timeout_s) for node in targets),
            return_exceptions=True,
        )
        statuses = {}
        for node, answer in zip(targets, answers, strict=True):
            if isinstance(answer, control_pb2.StatusResponse):
                statuses[node] = answer
            elif not isinstance(answer, ControlCallFailed):
                raise answer
        return statuses

    async def command(
        self, node: str, request: control_pb2.CommandRequest, timeout_s: float
    ) -> control_pb2.CommandResponse:
        """Send an operator's command to a node; raise OperationError if it fails."""
        call = self._with_proof(node, partial(self._stub(node).Command, request, timeout=timeout_s))
        try:
            return await _await_unless_channel_closed(call)
        except grpc.aio.AioRpcError as error:
            raise decode_rpc_error(error) from None
        except _ChannelClosed as error:
            raise Indefinite("CANCELLED", str(error)) from None

    async def contents(
        self, node: str, timeout_s: float = CONTENTS_TIMEOUT_S
    ) -> list[control_pb2.KeyContents]:
        """Return every key that the replica holds, without the values."""
        method = self._stub(node).ListContents

        async def collect_keys(metadata: Any) -> list[control_pb2.KeyContents]:
            call = method(control_pb2.ListContentsRequest(), timeout=timeout_s, metadata=metadata)
            try:
                return [key async for response in call for key in response.keys]
            finally:
                call.cancel()

        return await _await_response(node, "ListContents", self._with_proof(node, collect_keys))

    async def _with_proof(self, node: str, call: Callable[..., Awaitable[_T]]) -> _T:
        """Make a call. The first one on a connection is refused with a challenge, and repeated."""
        channel = self._channels[node]
        try:
            return await call(metadata=((PROOF_METADATA, self._proofs.get(node, b"")),))
        except grpc.aio.AioRpcError as error:
            challenge = (error.trailing_metadata() or grpc.aio.Metadata()).get(CHALLENGE_METADATA)
            if not isinstance(challenge, bytes) or self._channels.get(node) is not channel:
                raise
        self._proofs[node] = control_proof(self._secret, challenge)
        return await call(metadata=((PROOF_METADATA, self._proofs[node]),))

    async def disconnect(self, node: str) -> None:
        """Close the connection to a node that is being stopped; the next call reconnects."""
        channel = self._channels.pop(node, None)
        if channel is not None:
            await channel.close()

    async def close(self) -> None:
        for node in list(self._channels):
            await self.disconnect(node)

    def _stub(self, node: str) -> "ControlServiceAsyncStub":
        channel = self._channels.get(node)
        if channel is None:
            channel = open_channel(self._endpoints[node])
            self._channels[node] = channel
        return control_pb2_grpc.ControlServiceStub(channel)


async def _await_response(node: str, name: str, call: Awaitable[_T]) -> _T:
    try:
        return await _await_unless_channel_closed(call)
    except grpc.RpcError as error:
        raise ControlCallFailed(node, name, error) from None


async def _await_unless_channel_closed(call: Awaitable[_T]) -> _T:
    """Await a gRPC call; raise _ChannelClosed if its channel is closed in the meantime.

    gRPC reports a closed channel as a cancellation. A real cancellation of the current task
    propagates unchanged.
    """
    try:
        return await call
    except asyncio.CancelledError:
        task = asyncio.current_task()
        if task is not None and task.cancelling():
            raise
        raise _ChannelClosed("the connection was closed") from None
