"""The unary gRPC calls of the public client, for threads and for asyncio."""

import copy
import os
import threading
import time
from typing import Any, Self
from weakref import WeakSet

import grpc
import grpc.aio

from replication.errors import Indefinite, InvalidRequest, OperationError, Unreachable
from replication.protocol import MILLISECOND_NS, SECOND_NS
from replication.running.client.driver import Rpc
from replication.running.client.grpc_calls import await_response, require_response
from replication.running.client.grpc_client import (
    CHANNEL_OPTIONS,
    WANTS_REDIRECTS,
    decode_rpc_error,
)
from replication.running.host.authentication import TOKEN_METADATA, bearer
from replication.running.host.config import CLUSTER_METADATA
from replication.util.portability import call_after_fork
from replication.v1 import storage_pb2_grpc

HANDSHAKE_TIMEOUT_NS = 20 * SECOND_NS  # gRPC's default
# A connection that has worked is replaced after this long without an answer. Unlike a keepalive
# timeout, that lets the calls in flight run until their own deadlines.
SILENCE_NS_MAX = 1_500 * MILLISECOND_NS

_OWN_OPTIONS = {
    # Without a service configuration, gRPC retries only calls that never reached the server's code,
    # such as those that cross a stopping node's GOAWAY ("transparent retries", gRFC A6).
    "grpc.enable_retries": 1,
    "grpc.service_config_disable_resolution": 1,
    # Despite its name, this is the connect timeout.
    "grpc.min_reconnect_backoff_ms": HANDSHAKE_TIMEOUT_NS // MILLISECOND_NS,
}
_OPTIONS = [*(dict(CHANNEL_OPTIONS) | _OWN_OPTIONS).items()]

# Only its text tells a call without a connection from one whose connection broke. (etcd's client
# also relies on such a text.) If gRPC changes it, the error becomes indefinite, which is safe.
_NOT_CONNECTED = "failed to connect to all addresses"
_CLOSED = "the store is closed"
# From this release on, grpcio runs its fork handlers for Python by default (grpc/grpc#41768).
_FORK_SUPPORT_SINCE = (1, 80)
_HAS_FORK_SUPPORT = tuple(map(int, grpc.__version__.split(".")[:2])) >= _FORK_SUPPORT_SINCE
_FORK_ADVICE = 'Fork before that, or use the start method "spawn" or "forkserver"'
_FORKED_IN_USE = (
    f"grpcio {grpc.__version__} cannot work in this process: it was forked while another thread "
    f"was in a call, or while an asyncio store was open. {_FORK_ADVICE}, or install grpcio "
    f"{'.'.join(map(str, _FORK_SUPPORT_SINCE))} or later"
)
_FORKED_WITH_ASYNCIO = (
    "an asyncio store cannot work in this process: it was forked while one was open. "
    f"{_FORK_ADVICE}"
)


class _Connection:
    """A channel to one address, with its calls in flight and the length of its silence."""

    def __init__(self, channel: Any) -> None:
        self.channel = channel
        self.stub = storage_pb2_grpc.StorageServiceStub(channel)
        self.calls = 0
        self.is_retired = False  # it gets no new calls, and is closed after its last one
        self._silent_since_ns: int | None = None
        self._silence_ns_max = HANDSHAKE_TIMEOUT_NS

    def begin_call(self, now_ns: int) -> None:
        self.calls += 1
        if self._silent_since_ns is None:
            self._silent_since_ns = now_ns

    def end_call(self, now_ns: int, result: object) -> None:
        """Record the ``result`` of a call; None if its caller has left."""
        self.calls -= 1
        if result is None or (isinstance(result, Indefinite) and result.code == "TIMEOUT"):
            if self._silent_since_ns is None:
                self._silent_since_ns = now_ns
            self.is_retired |= now_ns - self._silent_since_ns >= self._silence_ns_max
        else:
            self._silent_since_ns = None
            is_connected = not isinstance(result, Unreachable)
            self._silence_ns_max = SILENCE_NS_MAX if is_connected else HANDSHAKE_TIMEOUT_NS


class _Process:
    """Tells a forked process from its parent, and whether gRPC still works in it.

    Without fork support, gRPC skips its fork handlers if another thread is calling into it
    (doc/fork_support.md in grpc/grpc). grpc.aio has a thread that always is. The child then cannot
    open connections. With fork support it can, except with grpc.aio, whose thread it lacks.
    """

    def __init__(self) -> None:
        self.connections: WeakSet[_Connection] = WeakSet()  # those that are open
        self.forks = 0
        self._was_forked_in_call = False
        self._was_forked_with_asyncio = False

    def after_fork_in_child(self) -> None:
        self.forks += 1
        for connection in self.connections:
            self._was_forked_in_call |= connection.calls > 0
            self._was_forked_with_asyncio |= isinstance(connection.channel, grpc.aio.Channel)

    def require_working_grpc(self, *, for_asyncio: bool) -> None:
        """Raise RuntimeError if a new connection would hang or crash this process."""
        if for_asyncio and self._was_forked_with_asyncio:
            raise RuntimeError(_FORKED_WITH_ASYNCIO)
        if not _HAS_FORK_SUPPORT and (self._was_forked_in_call or self._was_forked_with_asyncio):
            raise RuntimeError(_FORKED_IN_USE)


_process = _Process()
call_after_fork(_process.after_fork_in_child)


def process_identity() -> tuple[int, int]:
    """Return a value that differs from those of all processes that this one was forked from."""
    # A process id alone can be reused, and a fork in C code runs none of Python's hooks.
    return os.getpid(), _process.forks


def is_main_thread() -> bool:
    """Return whether this is the thread in which Python runs signal handlers."""
    return threading.get_ident() == threading.main_thread().ident


class _Channels:
    """The connections to the nodes, each opened at its first use."""

    _grpc: Any  # the module that opens them

    def __init__(self, token: str = "", credentials: grpc.ChannelCredentials | None = None) -> None:
        self._authorization = ((TOKEN_METADATA, bearer(token)),) if token else ()
        self._credentials = credentials
        self._is_closed = False
        self._forget_connections()

    def _forget_connections(self) -> None:
        self._current: dict[tuple[str, bool], _Connection] = {}
        self._open: set[_Connection] = set()  # including the retired ones
        self._lock = threading.RLock()  # a signal handler may take it again

    def without_connections(self) -> Self:
        """Return channels with the same settings, for a forked process."""
        channels = copy.copy(self)
        channels._forget_connections()
        return channels

    def _begin_call(self, address: str) -> _Connection | None:
        """Return the connection for a new call; None if the store is closed."""
        # A KeyboardInterrupt can leave the main thread holding a lock of grpcio's channel. So the
        # other threads have their own channels.
        key = address, is_main_thread()
        with self._lock:
            if self._is_closed:
                return None
            connection = self._current.get(key)
            if connection is None or connection.is_retired:
                connection = self._current[key] = self._connect(address)
            connection.begin_call(time.monotonic_ns())
        return connection

    def _connect(self, address: str) -> _Connection:
        _process.require_working_grpc(for_asyncio=self._grpc is grpc.aio)
        if self._credentials is None:
            connection = _Connection(self._grpc.insecure_channel(address, _OPTIONS))
        else:
            connection = _Connection(
                self._grpc.secure_channel(address, self._credentials, _OPTIONS)
            )
        self._open.add(connection)
        _process.connections.add(connection)
        return connection

    def _send(self, connection: _Connection, rpc: Rpc) -> Any:
        metadata: tuple[tuple[str, str], ...] = self._authorization
        if rpc.wants_redirects:
            metadata += (WANTS_REDIRECTS,)
        if rpc.cluster_id:
            metadata += ((CLUSTER_METADATA, rpc.cluster_id),)
        method = getattr(connection.stub, type(rpc.request).__name__.removesuffix("Request"))
        return method(rpc.request, timeout=rpc.timeout_ns / SECOND_NS, metadata=metadata)

    def _end_call(self, connection: _Connection, result: object) -> bool:
        """Record the end of a call, and return whether the caller must close the connection."""
        with self._lock:
            connection.end_call(time.monotonic_ns(), result)
            if not connection.is_retired or connection.calls or connection not in self._open:
                return False
            self._open.discard(connection)
            _process.connections.discard(connection)
            return True

    def _channels_to_close(self) -> list[Any]:
        with self._lock:
            self._is_closed = True
            connections, self._open, self._current = self._open, set(), {}
            for connection in connections:
                connection.is_retired = True
                _process.connections.discard(connection)
            return [connection.channel for connection in connections]

    def _result_of_failure(self, rpc: Rpc, failure: Any) -> OperationError:
        error = decode_rpc_error(failure)
        match error:
            case Indefinite(code="UNAVAILABLE") if error.message.startswith(_NOT_CONNECTED):
                cause = error.message.partition("last error: ")[2]
                return Unreachable(rpc.address, cause + self._tls_hint(cause))
            case Indefinite(code="DEADLINE_EXCEEDED"):
                return Indefinite("TIMEOUT", f"no answer from {rpc.address} in time")
            case Indefinite(code="UNAUTHENTICATED"):
                return InvalidRequest("the token is missing or wrong; pass the cluster's as token=")
            case Indefinite(code="UNIMPLEMENTED"):
                return Unreachable(rpc.address, "it is a gRPC server without the storage API")
        return error

    def _tls_hint(self, cause: str) -> str:
        """Return advice if ``cause`` is what gRPC reports when only one side uses TLS."""
        if self._credentials is None and ("Socket closed" in cause or "reset by peer" in cause):
            return (
                "; if the node uses TLS, pass its certificate as tls=; if the cluster is another "
                "user's, its owner must share it with `replication up --listen`"
            )
        if self._credentials is not None and "WRONG_VERSION_NUMBER" in cause:
            return "; if the node does not use TLS, omit tls="
        return ""


class Channels(_Channels):
    """Blocking calls, which several threads may make at once."""

    _grpc = grpc

    def call(self, rpc: Rpc) -> object:
        """Return the response, or the OperationError that the call ended with."""
        connection = self._begin_call(rpc.address)
        if connection is None:
            return InvalidRequest(_CLOSED)
        result: object = None
        try:
            result = require_response(self._send(connection, rpc))
        except grpc.RpcError as error:
            result = self._result_of_failure(rpc, error)
        except ValueError:  # grpcio refuses to start a call on a closed channel
            if not connection.is_retired:
                raise
            result = InvalidRequest(_CLOSED) if self._is_closed else Unreachable(rpc.address)
        finally:
            # After an interrupt, only this thread can be sure to get the channel's lock.
            connection.is_retired |= result is None
            if self._end_call(connection, result):
                connection.channel.close()
        return result

    def close(self) -> None:
        for channel in self._channels_to_close():
            channel.close()


class AsyncChannels(_Channels):
    """Calls on one event loop."""

    _grpc = grpc.aio

    async def call(self, rpc: Rpc) -> object:
        """Return the response, or the OperationError that the call ended with."""
        connection = self._begin_call(rpc.address)
        if connection is None:
            return InvalidRequest(_CLOSED)
        result: object = None
        try:
            result = await await_response(self._send(connection, rpc))
        except grpc.RpcError as error:
            result = self._result_of_failure(rpc, error)
        finally:
            if self._end_call(connection, result):
                await connection.channel.close()
        return result

    async def close(self) -> None:
        for channel in self._channels_to_close():
            await channel.close()
