"""The unary gRPC calls of the public client, for threads and for asyncio."""

import threading
from typing import Any

import grpc
import grpc.aio

from replication.client.driver import Rpc
from replication.client.grpc_client import CHANNEL_OPTIONS, WANTS_REDIRECTS, decode_rpc_error
from replication.errors import Indefinite, InvalidRequest, Unreachable
from replication.host.authentication import TOKEN_METADATA, bearer
from replication.protocol import SECOND_NS
from replication.v1 import storage_pb2, storage_pb2_grpc

# Without a service configuration, gRPC retries only calls that never reached the server's code,
# such as those that cross a stopping node's GOAWAY ("transparent retries", gRFC A6).
_TRANSPARENT_RETRIES = {"grpc.enable_retries": 1, "grpc.service_config_disable_resolution": 1}
_OPTIONS = [*(dict(CHANNEL_OPTIONS) | _TRANSPARENT_RETRIES).items()]

# Only its text tells a call without a connection from one whose connection broke. (etcd's client
# also relies on such a text.) If gRPC changes it, the error becomes indefinite, which is safe.
_NOT_CONNECTED = "failed to connect to all addresses"
_CLOSED = "the store is closed"


class _Channels:
    """One channel to each address, opened at its first use."""

    _grpc: Any  # the module that opens them

    def __init__(self, token: str = "", credentials: grpc.ChannelCredentials | None = None) -> None:
        authorization = ((TOKEN_METADATA, bearer(token)),) if token else ()
        self._metadata = {False: authorization, True: (*authorization, WANTS_REDIRECTS)}
        self._credentials = credentials
        self._channels: dict[str, Any] = {}
        self._methods: dict[tuple[str, type], Any] = {}
        self._lock = threading.Lock()
        self._is_closed = False

    def _start_call(self, rpc: Rpc) -> Any:
        target = rpc.address, type(rpc.request)
        method = self._methods.get(target) or self._open_method(*target)
        metadata = self._metadata[rpc.wants_redirects]
        return method(rpc.request, timeout=rpc.timeout_ns / SECOND_NS, metadata=metadata)

    def _open_method(self, address: str, request_type: type) -> Any:
        with self._lock:
            if self._is_closed:
                raise ValueError(_CLOSED)
            if address not in self._channels:
                self._channels[address] = (
                    self._grpc.insecure_channel(address, _OPTIONS)
                    if self._credentials is None
                    else self._grpc.secure_channel(address, self._credentials, _OPTIONS)
                )
        stub = storage_pb2_grpc.StorageServiceStub(self._channels[address])
        method = getattr(stub, request_type.__name__.removesuffix("Request"))
        self._methods[address, request_type] = method
        return method

    def _channels_to_close(self) -> list[Any]:
        with self._lock:
            self._is_closed = True
            return [*self._channels.values()]


class Channels(_Channels):
    """Blocking calls, which several threads may make at once."""

    _grpc = grpc

    def call(self, rpc: Rpc) -> object:
        """Return the response, or the OperationError that the call ended with."""
        try:
            return self._start_call(rpc)
        except grpc.RpcError as error:
            return _result_of_failure(rpc, error)
        except ValueError:
            if not self._is_closed:
                raise
            return InvalidRequest(_CLOSED)

    def close(self) -> None:
        for channel in self._channels_to_close():
            channel.close()


class AsyncChannels(_Channels):
    """Calls on one event loop."""

    _grpc = grpc.aio

    async def call(self, rpc: Rpc) -> object:
        """Return the response, or the OperationError that the call ended with."""
        if self._is_closed:
            return InvalidRequest(_CLOSED)
        try:
            return await self._start_call(rpc)
        except grpc.RpcError as error:
            return _result_of_failure(rpc, error)

    async def close(self) -> None:
        for channel in self._channels_to_close():
            await channel.close()


def _result_of_failure(rpc: Rpc, failure: Any) -> object:
    error = decode_rpc_error(failure)
    match error:
        case Indefinite(code="UNAVAILABLE") if error.message.startswith(_NOT_CONNECTED):
            return Unreachable(rpc.address, error.message.partition("last error: ")[2])
        case Indefinite(code="DEADLINE_EXCEEDED"):
            return Indefinite("TIMEOUT", f"no answer from {rpc.address} in time")
        case Indefinite(code="UNAUTHENTICATED"):
            return InvalidRequest("the token is missing or wrong; pass the cluster's as token=")
        case Indefinite(code="UNIMPLEMENTED"):
            # A node of an earlier release cannot describe its cluster.
            if isinstance(rpc.request, storage_pb2.DescribeRequest):
                return storage_pb2.DescribeResponse()
            return InvalidRequest(f"{rpc.address} does not serve this call of the storage API")
    return error
