"""The gRPC services of a node: storage for clients, control for the runner.

``Pipeline`` serves operations without a task, future or coroutine per operation. All results that
complete during one event loop iteration, or while a response is being written, share the next
response. If a caller sends faster than it is answered, or does not read, the node stops reading
from it and the stream's flow control applies backpressure. Operations without a timeout, as in a
bulk load, enter the node's queue only as fast as it starts them, so they don't cause load shedding.
"""

import asyncio
import os
import time
from collections.abc import AsyncIterator
from random import Random
from typing import Any

import grpc
import grpc.aio

from replication.errors import InvalidRequest, NotLeader, OperationError, WrongCluster
from replication.node.clock import ClockFault
from replication.node.link_faults import FAULT_NS_MAX, validate_link_faults
from replication.node.messages import pack_result
from replication.node.progress import get_progress_reporter
from replication.protocol import RequestBody, RequestValidator, Response, StorageRequest
from replication.running.host import large_batches
from replication.running.host.clock import validate_clock_fault
from replication.running.host.config import CLUSTER_METADATA, DRAIN_METADATA, REDIRECT_METADATA
from replication.running.host.contents import inspect_key, list_contents
from replication.running.host.faults import FaultEnforcer
from replication.running.host.forwarding import Forwarder, FutureSink, Result
from replication.running.host.message_limits import (
    PIPELINE_OPERATIONS_MAX,
    limit_reply_size,
    too_many_operations,
)
from replication.running.host.node import DEFAULT_TIMEOUT_NS, HostNode
from replication.v1 import control_pb2, control_pb2_grpc, storage_pb2, storage_pb2_grpc

UNANSWERED_MAX = 4096  # operations of one stream whose results are not written yet
# Operations of one stream that have no timeout and wait for admission; a fraction of a turn's work.
UNTIMED_QUEUED_MAX = 64
RESPONSE_BYTES = 1024 * 1024  # of results; at this size a new response is started
PARSED_BYTES_PER_TURN = 1024 * 1024
_NO_REQUEST = "the operation has no request"
_StreamContext = grpc.aio.ServicerContext[storage_pb2.PipelineRequest, storage_pb2.PipelineResponse]


class PipelineCall:
    """The server side of one ``Pipeline`` gRPC stream of client operations and results.

    The node calls ``complete`` exactly once per operation.
    """

    def __init__(
        self,
        node: HostNode,
        check: RequestValidator,
        context: _StreamContext,
        forwarder: Forwarder | None = None,
    ) -> None:
        """Without a ``forwarder``, a follower answers NotLeader."""
        self._node = node
        self._forwarder = forwarder
        self._forwardable: dict[int, tuple[StorageRequest, int]] = {}  # with the deadline
        self._forwarding: set[asyncio.Task[None]] = set()
        self._check = check
        self._context = context
        self._responses: list[storage_pb2.PipelineResponse] = []
        self._result_bytes = 0  # in the last response
        self._unanswered = 0
        self._untimed_queued = 0  # an upper bound
        # An overloaded node gives one error to many operations, so it is packed only once.
        self._last_error: OperationError | None = None
        self._packed_error = storage_pb2.PipelineResult()
        self._packed_error_bytes = 0
        self._has_output = asyncio.Event()
        self._has_capacity = asyncio.Event()
        self._no_more_requests = False
        self._is_closed = False
        self._is_stopping = False
        self._is_probe = False  # the client only asks whether the node is still stopping

    def announce_stop(self) -> None:
        """Ask the client to end the stream. What it sends until then is still answered."""
        self._is_stopping = True
        # Other clients may rely on a result in every response.
        if _has_flag(self._context, DRAIN_METADATA) and not self._responses:
            self._open_response()

    @property
    def is_drained(self) -> bool:
        """Whether the node may close this stream, although the client has not ended it."""
        if self._unanswered:
            return False
        return self._is_probe or not _has_flag(self._context, DRAIN_METADATA)

    async def run(self) -> None:
        """Serve the stream until the client has stopped sending and has received all results."""
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._write_responses(), name="pipeline results")
                problem = await self._read_requests()
        finally:
            self._is_closed = True
            for task in self._forwarding:
                task.cancel()
        if problem is not None:
            await self._context.abort(grpc.StatusCode.INVALID_ARGUMENT, problem)

    async def _read_requests(self) -> str | None:
        """Submit operations until the stream ends, or until a message is refused; return why."""
        try:
            while True:
                request: object = await self._context.read()
                if self._unanswered:
                    self._node.turns.on_stream_message()
                if isinstance(request, storage_pb2.PipelineRequest):
                    await self._submit_batch(request)
                elif isinstance(request, bytes):
                    await self._submit_large_batch(await large_batches.split_batch(request))
                else:
                    return None
                await self._wait_for_capacity()
        except InvalidRequest as error:
            return error.message
        finally:
            self._no_more_requests = True
            self._has_output.set()

    async def _wait_for_capacity(self) -> None:
        while self._unanswered >= UNANSWERED_MAX:
            self._has_capacity.clear()
            await self._has_capacity.wait()

    async def _submit_untimed(self, operation: storage_pb2.PipelineOperation) -> None:
        """Submit an operation once there is room. Its default timeout counts from then."""
        if self._untimed_queued == UNTIMED_QUEUED_MAX:
            await self._node.wait_for_queued()
            await self._wait_for_capacity()
            self._untimed_queued = 0
        self._untimed_queued += 1
        self._submit([operation], self._node.now_ns())

    async def _submit_batch(self, request: storage_pb2.PipelineRequest) -> None:
        if len(request.operations) > PIPELINE_OPERATIONS_MAX:
            raise too_many_operations()
        if not (request.sent_ns or any(each.timeout_ms for each in request.operations)):
            for operation in request.operations:
                await self._submit_untimed(operation)
            return
        since_ns = self._waiting_since_ns(request.sent_ns)
        for first in range(0, len(request.operations), UNANSWERED_MAX):
            if first:
                await asyncio.sleep(0)  # lets the node send its heartbeats
            self._submit(request.operations[first : first + UNANSWERED_MAX], since_ns)

    async def _submit_large_batch(self, batch: large_batches.LargeBatch) -> None:
        since_ns = self._waiting_since_ns(batch.sent_ns)
        parsed_bytes = 0  # since other tasks last ran
        for submitted, data in enumerate(batch.operations, 1):
            operation, problem = large_batches.parse_operation(data)
            if problem is not None:
                self._unanswered += 1
                self.complete(operation.number, InvalidRequest(problem))
            elif batch.sent_ns or operation.timeout_ms:
                self._submit([operation], since_ns)
            else:
                await self._submit_untimed(operation)
            parsed_bytes += len(data)
            if parsed_bytes >= PARSED_BYTES_PER_TURN or not submitted % UNANSWERED_MAX:
                parsed_bytes = 0
                await asyncio.sleep(0)

    def _waiting_since_ns(self, sent_ns: int) -> int:
        """Return the node's time at which a client sent a message, or now if that is unknown."""
        return self._node.now_ns() - (max(0, time.monotonic_ns() - sent_ns) if sent_ns else 0)

    def _submit(self, operations: list[storage_pb2.PipelineOperation], since_ns: int) -> None:
        self._unanswered += len(operations)
        self._is_probe = self._is_stopping and not any(
            operation.WhichOneof("request") for operation in operations
        )
        if self._is_probe:
            # The node would count a refusal, and stay for a client that only waits for its exit.
            for operation in operations:
                self.complete(operation.number, InvalidRequest(_NO_REQUEST))
        else:
            self._node.submit_batch(self, operations, since_ns)

    def unpack(
        self, operation: storage_pb2.PipelineOperation, deadline_ns: int
    ) -> StorageRequest | None:
        """Return the request of ``operation``. If it is invalid, answer it and return None."""
        kind = operation.WhichOneof("request")
        if kind is None:
            self.complete(operation.number, InvalidRequest(_NO_REQUEST))
            return None
        body: StorageRequest = getattr(operation, kind)
        if (problem := self._check(body)) is not None:
            self.complete(operation.number, InvalidRequest(problem))
            return None
        if self._forwarder is not None:
            self._forwardable[operation.number] = body, deadline_ns
        return body

    def complete(self, token: int, result: Result) -> None:
        """Answer operation number ``token`` with the next response, or forward it to the leader."""
        if self._is_closed:
            return
        operation = self._forwardable.pop(token, None) if self._forwardable else None
        if operation is not None and isinstance(result, NotLeader):
            task = asyncio.create_task(self._forward(token, result, *operation))
            self._forwarding.add(task)
            task.add_done_callback(self._forwarding.discard)
        else:
            self._add_result(token, result)

    async def _forward(
        self, token: int, refusal: NotLeader, body: StorageRequest, deadline_ns: int
    ) -> None:
        assert self._forwarder is not None, "only then are operations kept for forwarding"
        self._add_result(token, await self._forwarder.forward(body, refusal, deadline_ns))

    def _add_result(self, token: int, result: Result) -> None:
        if result is not self._last_error:
            result, size = limit_reply_size(result)
            if not isinstance(result, OperationError):
                slot = self._open_response().results.add()
                slot.number = token
                pack_result(slot, result)
                self._result_bytes += size
                return
            self._last_error, self._packed_error = result, storage_pb2.PipelineResult()
            pack_result(self._packed_error, result)
            self._packed_error_bytes = self._packed_error.ByteSize()
        self._packed_error.number = token
        self._open_response().results.append(self._packed_error)
        self._result_bytes += self._packed_error_bytes

    def _open_response(self) -> storage_pb2.PipelineResponse:
        """Return the response that takes the next result."""
        if not self._responses or self._result_bytes >= RESPONSE_BYTES:
            self._responses.append(storage_pb2.PipelineResponse(left_ns=time.monotonic_ns()))
            self._result_bytes = 0
            self._has_output.set()
        return self._responses[-1]

    async def _write_responses(self) -> None:
        while self._unanswered or not self._no_more_requests:
            await self._has_output.wait()
            self._has_output.clear()
            while self._responses:
                # Pop first: results that complete during the write go into the next response.
                response = self._responses.pop(0)
                response.stopping = self._is_stopping
                response.send_interval_ns = self._node.turns.send_interval_ns
                await self._context.write(response)
                self._unanswered -= len(response.results)
                self._has_capacity.set()


CONTENTS_CHUNK_KEYS = 500
CONTENTS_HEARTBEAT_S = 1.0
ERROR_CHARACTERS_MAX = 1_000  # the message is sent twice, in metadata of at most 8 KiB

_Context = grpc.aio.ServicerContext[Any, Any]


class StorageService(storage_pb2_grpc.StorageServiceServicer):
    """The gRPC storage service: passes client operations to the core and returns results."""

    def __init__(
        self,
        node: HostNode,
        check: RequestValidator,
        forwarder: Forwarder,
        description: storage_pb2.DescribeResponse,
    ) -> None:
        self._description = description
        self._node = node
        self._check = check
        self._forwarder = forwarder
        self._streams: set[PipelineCall] = set()
        self._is_stopping = False

    def begin_drain(self) -> None:
        """Ask the clients of all present and future streams to end them."""
        self._is_stopping = True
        for stream in self._streams:
            stream.announce_stop()

    @property
    def is_drained(self) -> bool:
        return all(stream.is_drained for stream in self._streams) and self._forwarder.is_idle

    async def _handle_unary(self, request: Any, context: _Context) -> Any:
        for name, value in context.invocation_metadata() or ():
            if name == CLUSTER_METADATA and value != self._description.cluster_id:
                raise WrongCluster()
        deadline_ns = self._node.now_ns() + _core_timeout_ns(context)
        result = await _execute_request(self._node, self._check, request, deadline_ns)
        if isinstance(result, NotLeader) and not _has_flag(context, REDIRECT_METADATA):
            result = await self._forwarder.forward(request, result, deadline_ns)
        return _response_or_raise(result)

    Get = Put = Delete = CompareAndSet = Transact = _handle_unary

    async def Describe(self, _request: Any, _context: _Context) -> Any:
        return self._description

    # The stubs only allow iterator handlers; grpc.aio also accepts the read/write style.
    async def Pipeline(self, _requests: Any, context: _Context) -> None:  # type: ignore[override]
        forwarder = None if _has_flag(context, REDIRECT_METADATA) else self._forwarder
        stream = PipelineCall(self._node, self._check, context, forwarder)
        if self._is_stopping:
            stream.announce_stop()
        self._streams.add(stream)
        try:
            await stream.run()
        finally:
            self._streams.remove(stream)


def _has_flag(context: _Context, name: str) -> bool:
    return (name, "1") in tuple(context.invocation_metadata() or ())


async def _execute_request(
    node: HostNode, check: RequestValidator, request: RequestBody, deadline_ns: int
) -> Result:
    if (problem := check(request)) is not None:
        raise InvalidRequest(problem)
    answer = FutureSink()
    node.submit(answer, 0, request, deadline_ns)
    return await answer.future


def _response_or_raise(result: Result) -> Response:
    result, _ = limit_reply_size(result)
    if isinstance(result, OperationError):
        raise result
    return result


def _core_timeout_ns(context: _Context) -> int:
    """Return how long the core may take for a unary call.

    This is a little less than the caller's timeout, so that an informative error such as
    QuorumTimeout arrives before gRPC's own deadline expires.
    """
    remaining_s = context.time_remaining()
    if remaining_s is None:
        return DEFAULT_TIMEOUT_NS
    return max(0, int(max(remaining_s * 0.9, remaining_s - 0.1) * 1e9))


class ControlService(control_pb2_grpc.ControlServiceServicer):
    """Inspects the node, injects faults and runs operator commands."""

    def __init__(
        self, node: HostNode, faults: FaultEnforcer, check: RequestValidator, power_rng: Random
    ) -> None:
        self._node = node
        self._check = check
        self._power_rng = power_rng
        self._faults = faults

    async def Status(
        self, _request: control_pb2.StatusRequest, _context: _Context
    ) -> control_pb2.StatusResponse:
        if wait_s := self._node.turns.cpu_wait_s():
            # Frequent polls would otherwise use up a small CPU share, and delay the turns forever.
            await asyncio.sleep(wait_s)
        node = self._node
        node.update_faults()
        host = control_pb2.HostStatus(
            pid=os.getpid(),
            inbox_length=node.inbox_length,
            inbox_refused=node.inbox_refused,
            syncs=node.disk.syncs,
            persists=node.executor.persists,
            store_bytes=node.store.stored_bytes,
            links=[link.status() for link in node.links.values()],
            cpu_seconds=time.process_time(),
            sync_seconds=node.disk.syncing_ns / 1e9,
            reports_progress=get_progress_reporter(node.core) is not None,
            wall_error_ns=node.clock.wall_error_ns(),
            syncs_slowed=node.store.fault.syncs_slowed,
            syncs_stalled=node.store.fault.syncs_stalled,
            refused_write=node.store.fault.refused_write,
        )
        return control_pb2.StatusResponse(status=node.core.status(), host=host)

    async def SetLinkFaults(
        self, request: control_pb2.SetLinkFaultsRequest, _context: _Context
    ) -> control_pb2.SetLinkFaultsResponse:
        if problems := validate_link_faults(request.faults):
            raise InvalidRequest("; ".join(problems)[:ERROR_CHARACTERS_MAX])
        self._faults.set_links(request.faults)
        return control_pb2.SetLinkFaultsResponse()

    async def ListContents(
        self, _request: control_pb2.ListContentsRequest, _context: _Context
    ) -> AsyncIterator[control_pb2.ListContentsResponse]:
        """Yield this replica's contents in chunks. They are not a snapshot of one moment.

        While the node lists its keys, empty chunks tell the client that it is still working.
        """
        listing = asyncio.create_task(list_contents(self._node.core))
        try:
            while not (await asyncio.wait((listing,), timeout=CONTENTS_HEARTBEAT_S))[0]:
                yield control_pb2.ListContentsResponse()
        finally:
            listing.cancel()
        contents = listing.result()
        for start in range(0, len(contents), CONTENTS_CHUNK_KEYS):
            chunk = contents[start : start + CONTENTS_CHUNK_KEYS]
            yield control_pb2.ListContentsResponse(keys=chunk)

    async def InspectKey(
        self, request: control_pb2.InspectKeyRequest, _context: _Context
    ) -> control_pb2.InspectKeyResponse:
        return await inspect_key(self._node.core, request.key)

    async def Command(self, request: control_pb2.CommandRequest, context: _Context) -> Any:
        """Run an operator's command, such as adding a member, and reply when it is done.

        A node without a known address may not join: a member that never answers can cost the
        cluster its majority.
        """
        if problem := self._check(request):
            raise InvalidRequest(problem)
        kind = request.WhichOneof("command")
        if kind in ("add_member", "replace_member"):
            joins = request.add_member.node if kind == "add_member" else request.replace_member.by
            nodes = sorted({self._node.core.status().node, *self._node.links})
            if joins not in nodes:
                raise InvalidRequest(
                    f"{joins!r} cannot join: unknown node; known nodes are {', '.join(nodes)}"
                )
        deadline_ns = self._node.now_ns() + _core_timeout_ns(context)
        result = await _execute_request(self._node, self._check, request, deadline_ns)
        return _response_or_raise(result)

    async def SetClockFault(
        self, request: control_pb2.SetClockFaultRequest, _context: _Context
    ) -> control_pb2.SetClockFaultResponse:
        fault = ClockFault(request.offset_ns, request.drift_ppm, request.strobe_ns)
        if problems := validate_clock_fault(fault):
            raise InvalidRequest("; ".join(problems))
        before_ns = self._node.clock.wall_error_ns()
        self._node.clock.set_fault(fault)
        self._node.on_clock_changed()
        return control_pb2.SetClockFaultResponse(
            wall_error_before_ns=before_ns, wall_error_ns=self._node.clock.wall_error_ns()
        )

    async def SetDiskFault(
        self, request: control_pb2.SetDiskFaultRequest, _context: _Context
    ) -> control_pb2.SetDiskFaultResponse:
        if not 0 <= request.slow_ns <= FAULT_NS_MAX:
            raise InvalidRequest(f"slow_ns is {request.slow_ns}, expected 0 to {FAULT_NS_MAX}")
        fault = self._node.store.fault
        fault.set(slow_ns=request.slow_ns, stalled=request.stalled, full=request.full)
        return control_pb2.SetDiskFaultResponse(
            syncs_slowed=fault.syncs_slowed,
            syncs_stalled=fault.syncs_stalled,
            refused_write=fault.refused_write,
        )

    async def LiftCpuLimit(
        self, _request: control_pb2.LiftCpuLimitRequest, _context: _Context
    ) -> control_pb2.LiftCpuLimitResponse:
        # The queueing limit stays, because clients keep more requests in flight for such a node.
        self._node.turns.cpu_limit = None
        return control_pb2.LiftCpuLimitResponse()

    async def LosePower(
        self, request: control_pb2.LosePowerRequest, _context: _Context
    ) -> control_pb2.LosePowerResponse:
        """Simulate power loss: discard unsynced writes, and halt until the process is killed."""
        self._node.halt()
        lost, kept = self._node.store.lose_power(self._power_rng if request.torn else None)
        return control_pb2.LosePowerResponse(lost_bytes=lost, kept_bytes=kept)
