"""Client for the nodes' control service. Every call has a timeout and proves the secret."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

import grpc.aio
from google.protobuf.message import Message

from replication.running.client.grpc_calls import await_response, read_stream
from replication.running.client.grpc_client import decode_rpc_error, open_channel
from replication.running.host.authentication import (
    CHALLENGE_METADATA,
    PROOF_METADATA,
    control_proof,
)
from replication.system import NoAnswer
from replication.v1 import control_pb2, control_pb2_grpc

if TYPE_CHECKING:
    from replication.v1.control_pb2_grpc import ControlServiceAsyncStub

CALL_TIMEOUT_S = 1.0
CONTENTS_SILENCE_S = 5.0

_T = TypeVar("_T")


class ControlCallFailed(NoAnswer):
    """A node did not answer a control call."""

    def __init__(self, node: str, call: str, error: grpc.aio.AioRpcError) -> None:
        super().__init__(f"{call} call to {node} failed: {error.code().name}: {error.details()}")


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
        try:
            return await await_response(call)
        except grpc.aio.AioRpcError as error:
            raise ControlCallFailed(node, name, error) from None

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
            return await await_response(call)
        except grpc.aio.AioRpcError as error:
            raise decode_rpc_error(error) from None

    async def contents(
        self, node: str, silence_s: float = CONTENTS_SILENCE_S
    ) -> list[control_pb2.KeyContents]:
        """Return every key that the replica holds, without the values.

        The time grows with the data, so the call fails only if the node is silent for
        ``silence_s``.
        """
        method = self._stub(node).ListContents

        async def list_chunks(metadata: Any) -> list[control_pb2.ListContentsResponse]:
            call = method(control_pb2.ListContentsRequest(), metadata=metadata)
            return await read_stream(call, silence_s)

        try:
            chunks = await self._with_proof(node, list_chunks)
        except grpc.aio.AioRpcError as error:
            raise ControlCallFailed(node, "ListContents", error) from None
        return [key for chunk in chunks for key in chunk.keys]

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
