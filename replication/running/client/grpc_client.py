"""The gRPC transport that sends a client session's requests to the nodes.

``Pipelines`` is for workloads: one stream to each node, shared by all clients of a process.
Operations are batched, since a message costs much more CPU time than an operation in it. A
stream sends at once until its messages exceed the rate that the node asks for. That rate depends
on the node's work and not on the latency, so an idle cluster or a slow link causes no wait. There
is no task or timer per operation; the caller enforces the deadline.
"""

import asyncio
import contextlib
import time
from collections import deque
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, TypeAlias

import grpc
import grpc.aio
from google.rpc import error_details_pb2
from grpc_status import rpc_status

from replication.errors import (
    ERROR_DOMAIN,
    Indefinite,
    OperationError,
    Unreachable,
    decode_operation_error,
)
from replication.node.messages import FIELD_BY_TYPE, unpack_result
from replication.protocol import MILLISECOND_NS, NodeId
from replication.running.client.attempts import Attempt, AttemptSink
from replication.running.host.authentication import TOKEN_METADATA, bearer
from replication.running.host.config import (
    DRAIN_METADATA,
    MESSAGE_BYTES_MAX,
    REDIRECT_METADATA,
    split_address,
)
from replication.running.host.message_limits import PIPELINE_OPERATIONS_MAX
from replication.v1 import storage_pb2, storage_pb2_grpc

BACKOFF_MS = 100  # after a refused connection; gRPC's minimum, whatever is configured
CONNECT_TIMEOUT_MS = 1_000
# A forwarded request would hide the search for the leader from the history.
WANTS_REDIRECTS = (REDIRECT_METADATA, "1")

CHANNEL_OPTIONS: tuple[tuple[str, Any], ...] = (
    ("grpc.max_receive_message_length", MESSAGE_BYTES_MAX),
    ("grpc.max_send_message_length", MESSAGE_BYTES_MAX),
    # Reconnect quickly to a restarted node: it is on this machine, or a few hops away.
    ("grpc.initial_reconnect_backoff_ms", BACKOFF_MS),
    ("grpc.max_reconnect_backoff_ms", BACKOFF_MS),
    # Despite its name, this is the minimum connect timeout. A busy node is slow to complete the
    # handshake, and giving up early would only add to its load.
    ("grpc.min_reconnect_backoff_ms", CONNECT_TIMEOUT_MS),
    # A new channel must not inherit the backoff of an earlier one to the same address.
    ("grpc.use_local_subchannel_pool", 1),
    # Retries inside the library would hide attempts from the history.
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
)


def open_channel(address: str) -> grpc.aio.Channel:
    """Return a channel to the node at ``address`` (host:port); it connects when it is used."""
    return grpc.aio.insecure_channel(address, options=CHANNEL_OPTIONS)


if TYPE_CHECKING:
    PipelineCall: TypeAlias = grpc.aio.StreamStreamCall[
        storage_pb2.PipelineRequest, storage_pb2.PipelineResponse
    ]

RECONNECT_S = 0.02  # between connection attempts; a refused one costs 0.1 ms
BATCH_BYTES_MAX = 1024 * 1024  # of requests joined in one message; a larger one goes alone
BURST_MESSAGES = 2  # may be sent ahead of the node's send interval


class Pipeline:
    """A gRPC stream that carries batched requests to one node and reconnects if it breaks."""

    def __init__(
        self, node: NodeId, address: str, token: str = "", *, shares_clock: bool = True
    ) -> None:
        """Start connecting to the node in the background. Requires a running event loop.

        ``shares_clock`` must be false if the node is on another machine.
        """
        self._shares_clock = shares_clock
        self._metadata = (WANTS_REDIRECTS, *([(TOKEN_METADATA, bearer(token))] if token else ()))
        self.node = node
        self._address = address
        self._opened = asyncio.Event()
        self._is_node_stopping = False  # according to its latest response
        self._last_number = 0
        # Unsent attempts, each with the time at which it was submitted.
        self._queue: deque[tuple[AttemptSink, Attempt, int]] = deque()
        self._send_interval_ns = 0
        self._next_send_ns = 0  # by that interval, without the burst
        self._unanswered: dict[int, tuple[AttemptSink, Attempt, int]] = {}  # by number
        self._writable: asyncio.Future[None] | None = None  # the writer waits for work
        self._task = asyncio.get_running_loop().create_task(self._maintain_stream())

    async def wait_until_open(self) -> None:
        """Wait until the stream is open."""
        opening = asyncio.ensure_future(self._opened.wait())
        await asyncio.wait((opening, self._task), return_when=asyncio.FIRST_COMPLETED)
        opening.cancel()
        if self._task.done():
            self._task.result()

    def submit(self, attempt: Attempt, sink: AttemptSink) -> bool:
        """Queue ``attempt`` for sending; return False, and send nothing, if not connected.

        For a queued attempt, ``sink`` gets exactly one result, unless the node never answers.
        """
        if not self._opened.is_set():
            return False
        self._queue.append((sink, attempt, time.monotonic_ns()))
        if self._writable is not None:
            self._writable.set_result(None)
            self._writable = None
        return True

    async def close(self) -> None:
        """Close the stream; re-raise the exception if a bug had ended it."""
        self._task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await self._task

    async def _maintain_stream(self) -> None:
        while True:
            if await is_listening(self._address, CONNECT_TIMEOUT_MS / 1000):
                # A new channel connects at once; one that was refused would first back off.
                async with open_channel(self._address) as channel:
                    if await _wait_for_connection(channel):
                        stub = storage_pb2_grpc.StorageServiceStub(channel)
                        metadata = (*self._metadata, (DRAIN_METADATA, "1"))
                        await self._run_stream(stub.Pipeline(metadata=metadata))
            # Avoid a busy loop if the server rejects every stream.
            await asyncio.sleep(RECONNECT_S)

    async def _run_stream(self, call: "PipelineCall") -> None:
        """Use one stream until it breaks, then fail the outstanding attempts."""
        if self._is_node_stopping and not await _is_accepting(call):
            call.cancel()
            return
        self._is_node_stopping = False
        self._send_interval_ns = self._next_send_ns = 0
        self._opened.set()
        writer = asyncio.get_running_loop().create_task(self._write_batches(call))
        code = "UNAVAILABLE"
        try:
            while (response := await call.read()) is not grpc.aio.EOF:
                assert isinstance(response, storage_pb2.PipelineResponse)
                self._on_response(response)
        except grpc.aio.AioRpcError as error:
            code = error.code().name
        finally:
            self._opened.clear()
            writer.cancel()
            await asyncio.wait((writer,))
            call.cancel()
            self._fail_pending_attempts(code)
        if not writer.cancelled():
            writer.result()

    async def _write_batches(self, call: "PipelineCall") -> None:
        try:
            while True:
                if not self._queue:
                    if self._is_node_stopping:
                        await call.done_writing()
                        return
                    self._writable = asyncio.get_running_loop().create_future()
                    await self._writable
                    continue
                if wait_ms := self._pacing_delay_ns() // MILLISECOND_NS:
                    await asyncio.sleep(wait_ms / 1000)
                message = self._next_message()
                if message.operations:
                    now_ns = time.monotonic_ns()
                    self._next_send_ns = max(self._next_send_ns, now_ns) + self._send_interval_ns
                    message.sent_ns = now_ns if self._shares_clock else 0
                    await call.write(message)
        except (grpc.RpcError, asyncio.InvalidStateError):
            pass  # the reader sees the failure too, and has the status
        finally:
            self._writable = None

    def _pacing_delay_ns(self) -> int:
        """Return how long the next message should wait for further operations."""
        now_ns = time.monotonic_ns()
        if not self._unanswered:
            self._next_send_ns = min(self._next_send_ns, now_ns)
        return max(0, self._next_send_ns - BURST_MESSAGES * self._send_interval_ns - now_ns)

    def _next_message(self) -> storage_pb2.PipelineRequest:
        """Dequeue the operations that fit into one message; fail those past their deadline."""
        message = storage_pb2.PipelineRequest()
        operations, queue = message.operations, self._queue
        now_ns, size = time.monotonic_ns(), 0
        for _ in range(min(len(queue), PIPELINE_OPERATIONS_MAX)):
            sink, attempt, submitted_ns = queue[0]
            request = attempt.request
            size += request.ByteSize()
            if size > BATCH_BYTES_MAX and operations:
                break
            queued = queue.popleft()
            timeout_ms = (submitted_ns + attempt.node_timeout_ns - now_ns) // MILLISECOND_NS
            if timeout_ms <= 0:
                sink.on_result(attempt, Unreachable(self.node))
                continue
            operation = operations.add()
            operation.number = self._last_number = self._last_number + 1
            operation.timeout_ms = timeout_ms
            getattr(operation, FIELD_BY_TYPE[type(request)]).CopyFrom(request)
            self._unanswered[self._last_number] = queued
        return message

    def _on_response(self, response: storage_pb2.PipelineResponse) -> None:
        self._send_interval_ns = response.send_interval_ns
        if response.stopping:
            # The node stays until this side has ended the stream, so no attempt is left in doubt.
            self._is_node_stopping = True
            self._opened.clear()
            if self._writable is not None:
                self._writable.set_result(None)
                self._writable = None
        for result in response.results[:]:
            pending = self._unanswered.pop(result.number, None)
            if pending is not None:
                sink, attempt, _ = pending
                sink.on_result(attempt, unpack_result(result))

    def _fail_pending_attempts(self, code: str) -> None:
        """Fail the attempts of a broken stream: unsent ones definitely, sent ones indefinitely."""
        sent, self._unanswered = self._unanswered, {}
        unsent, self._queue = self._queue, deque()
        for sink, attempt, _ in sent.values():
            sink.on_result(attempt, Indefinite(code, f"the connection to {self.node} broke"))
        for sink, attempt, _ in unsent:
            sink.on_result(attempt, Unreachable(self.node))


async def _is_accepting(call: "PipelineCall") -> bool:
    """Return whether a new stream leads to a process that is not stopping.

    The probe is an empty operation, which the node refuses without any effect.
    """
    try:
        await call.write(storage_pb2.PipelineRequest(operations=[storage_pb2.PipelineOperation()]))
        response = await call.read()
    except (grpc.RpcError, asyncio.InvalidStateError):
        return False
    return isinstance(response, storage_pb2.PipelineResponse) and not response.stopping


class Pipelines:
    """One gRPC request stream (``Pipeline``) to each node, shared by this process's clients."""

    def __init__(
        self, endpoints: Mapping[NodeId, str], token: str = "", *, shares_clock: bool = True
    ) -> None:
        """Start connecting to all nodes in the background. Requires a running event loop."""
        self._pipelines = {
            node: Pipeline(node, address, token, shares_clock=shares_clock)
            for node, address in endpoints.items()
        }

    async def wait_until_open(
        self, timeout_s: float, nodes: Iterable[NodeId] | None = None
    ) -> None:
        """Wait until the streams to ``nodes`` (default: all nodes) are connected.

        Raises TimeoutError if that takes longer than ``timeout_s``.
        """
        async with asyncio.timeout(timeout_s):
            for node in self._pipelines if nodes is None else nodes:
                await self._pipelines[node].wait_until_open()

    def submit(self, attempt: Attempt, sink: AttemptSink) -> bool:
        """Queue ``attempt`` for its node; return False, and send nothing, if not connected."""
        return self._pipelines[attempt.node].submit(attempt, sink)

    async def close(self) -> None:
        """Close all streams; the outcome of outstanding attempts is unknown."""
        for link in self._pipelines.values():
            await link.close()


async def is_listening(address: str, timeout_s: float) -> bool:
    """Return whether ``address`` accepts TCP connections, at a tenth of the cost of using gRPC."""
    try:
        async with asyncio.timeout(timeout_s):
            _, writer = await asyncio.open_connection(*split_address(address))
    except OSError:
        return False
    writer.close()
    return True


async def _wait_for_connection(channel: grpc.aio.Channel) -> bool:
    """Return True once the channel is connected, False as soon as the connection is refused.

    A call on a channel that is not connected fails with the same status as one that broke half way;
    only the former is known not to have been sent.
    """
    state = channel.get_state(try_to_connect=True)
    while state is not grpc.ChannelConnectivity.READY:
        if state is grpc.ChannelConnectivity.TRANSIENT_FAILURE:
            return False
        await channel.wait_for_state_change(state)
        state = channel.get_state(try_to_connect=True)
    return True


def decode_rpc_error(error: grpc.aio.AioRpcError) -> OperationError:
    """Convert a failed gRPC call to the OperationError encoded in its status details.

    Without such details the result is ``Indefinite``: the operation's outcome is unknown.
    """
    try:
        status = rpc_status.from_call(error)
    except ValueError:  # the details contradict the status: trust neither
        status = None
    for detail in () if status is None else status.details:
        info = error_details_pb2.ErrorInfo()
        if detail.Unpack(info) and info.domain == ERROR_DOMAIN:
            return decode_operation_error(info.reason, error.details() or "", info.metadata)
    return Indefinite(error.code().name, error.details() or "")
