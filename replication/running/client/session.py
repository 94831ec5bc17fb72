"""One client of a workload, as a pure state machine.

A session receives planned operations, the time, and the result of each attempt. It returns the next
step: an attempt, a pause or the end. The caller performs one step at a time. ``routing`` chooses
the nodes, ``retries`` the attempts, and ``recording`` writes the history.
"""

from dataclasses import dataclass
from typing import TypeAlias

from replication.errors import (
    Conflict,
    Expired,
    InvalidRequest,
    NothingRead,
    OperationError,
    Overloaded,
)
from replication.history import Operation, Phase
from replication.plan.model import PlannedClient, PlannedOperation
from replication.protocol import MILLISECOND_NS, Family, StorageResponse
from replication.running.client.attempts import Attempt, Wait
from replication.running.client.recording import Recorder
from replication.running.client.retries import Call
from replication.running.client.routing import Router, SharedState, Topology
from replication.v1 import storage_pb2

FAILURE_BACKOFF_NS = 20 * MILLISECOND_NS


@dataclass(slots=True)
class FinishedOperation:
    """A completed operation, and how long a closed-loop client pauses before its next one.

    Without the pause ``backoff_ns``, a client whose requests are rejected immediately would exhaust
    its planned operations almost at once.
    """

    operation: Operation
    backoff_ns: int


Step: TypeAlias = Attempt | Wait | FinishedOperation


def allowed_resends(client: PlannedClient, topology: Topology) -> int:
    """Return how often ``client`` sends a write again after an unknown outcome.

    A leader-based cluster gets the scenario's ``retries`` even if it does not deduplicate them,
    since that is an experiment. Dynamo gets none: another coordinator would store a second write.
    Reports state this difference (``plan.client_policy``).
    """
    return client.retries if topology.family is Family.LEADER or topology.deduplicates else 0


class Session:
    """Executes and records the operations of one client, one at a time.

    It does no I/O. All times are nanoseconds on one clock, which the caller chooses.
    """

    def __init__(
        self,
        client: PlannedClient,
        topology: Topology,
        operation_timeout_ns: int,
        shared: SharedState | None = None,
    ) -> None:
        """``shared`` has what this client learns together with the others at its location."""
        self.client = client
        self.recorder = Recorder(topology.family)
        self._router = Router(client, topology, shared)
        self.prober = self._router.prober
        self.is_leaderless = self._router.is_leaderless
        self._resends = allowed_resends(client, topology)
        self._timeout_ns = operation_timeout_ns
        self._last_latency_ns = 0  # of the last successful attempt
        self._last_node = client.home  # an open transaction continues there
        self._running: tuple[Operation, Call] | None = None

    @property
    def is_busy(self) -> bool:
        """Whether an operation is in progress."""
        return self._running is not None

    def begin(
        self,
        now_ns: int,
        planned: PlannedOperation,
        *,
        index: int,
        phase: Phase,
        intended_ns: int | None = None,
        timestamp_ns: int = 0,
    ) -> Attempt | FinishedOperation:
        """Start an operation, and return its first attempt or its immediate failure.

        The previous operation must have ended. ``intended_ns`` is the time at which the operation
        was scheduled to start, by default ``now_ns``. The timeout and the latency count from then.
        With too little time left, the operation fails without being sent. A put or a delete carries
        ``timestamp_ns`` for last-write-wins, unless that is 0.
        """
        assert self._running is None, f"{self.client.name} has an operation in progress"
        intended_ns = now_ns if intended_ns is None else intended_ns
        operation, request = self.recorder.begin(planned, index, phase, now_ns, intended_ns)
        deadline_ns = intended_ns + self._timeout_ns
        if intended_ns < now_ns and deadline_ns - now_ns < self._min_time_left_ns():
            request = Expired()
        if isinstance(request, OperationError):
            return self._fail(now_ns, operation, request, may_have_applied=False)
        if timestamp_ns and isinstance(request, storage_pb2.PutRequest | storage_pb2.DeleteRequest):
            request.timestamp_ns = timestamp_ns
        call = Call(self._router, request, deadline_ns, self._resends)
        if planned.stays_open:
            call.keep_transaction_open(self.client.name, self._last_node)
        attempt = call.begin(now_ns)
        if call.withdraw_if_throttled():
            error = Overloaded(f"not sent, because {attempt.node} keeps shedding load")
            return self._fail(now_ns, operation, error, may_have_applied=False)
        self._running = operation, call
        return attempt

    def on_result(self, now_ns: int, result: StorageResponse | OperationError) -> Step:
        """Handle the current attempt's response or error, and return the next step."""
        call = self._call
        if isinstance(result, OperationError):
            return call.on_error(now_ns, result) or self._give_up(now_ns)
        # Protobuf would create this object again at each access, unless it is referenced.
        served = result.served
        call.on_response(now_ns, result)
        self._last_latency_ns = now_ns - call.attempt_start_ns
        operation = self._end_call(served.node or call.node)
        self.recorder.record_success(now_ns, operation, call.node, result)
        return FinishedOperation(operation, 0)

    def on_timeout(self, now_ns: int) -> Step:
        """Handle the current attempt's timeout, and return the next step."""
        return self._call.on_timeout(now_ns) or self._give_up(now_ns)

    def resume(self, now_ns: int) -> Step:
        """Return the operation's next step after the pause of a ``Wait`` step has ended."""
        return self._call.resume(now_ns) or self._give_up(now_ns)

    def abandon(self) -> Operation | None:
        """Abandon the running operation at the end of a run; return it, or None if idle.

        A write that may have reached a node keeps the outcome ``unknown``. A write that was only
        ever definitely refused, and every read, gets ``fail``. ``complete_ns`` stays None.
        """
        if self._running is None:
            return None
        call = self._call
        call.abandon()
        operation = self._end_call(None)
        self.recorder.record_failure(
            None, operation, call.error, may_have_applied=call.may_have_applied
        )
        return operation

    @property
    def _call(self) -> Call:
        assert self._running is not None, "an operation is in progress"
        return self._running[1]

    def _min_time_left_ns(self) -> int:
        """Return how much of its timeout an operation must have left in order to be started.

        That is twice the last latency. With less, it would only add load to a slow cluster, and
        delay all operations that follow. Half of the timeout is always enough, so that a client
        notices when a slow cluster recovers.
        """
        return max(MILLISECOND_NS, min(2 * self._last_latency_ns, self._timeout_ns // 2))

    def _end_call(self, node: str | None) -> Operation:
        """Return the running operation with its attempts, as ended by ``node``."""
        assert self._running is not None, "an operation is in progress"
        (operation, call), self._running = self._running, None
        self._last_node = call.node
        operation.node = node
        operation.attempts = call.attempts
        operation.redirects, operation.repeats = call.redirects, call.resends
        if call.attempts > 1:
            operation.turned_ns = call.attempt_start_ns
        if node is not None and node != call.first_node:
            operation.first_node = call.first_node
        return operation

    def _give_up(self, now_ns: int) -> FinishedOperation:
        call = self._call
        assert call.error is not None, "giving up requires an error"
        operation = self._end_call(call.error_node)
        return self._fail(now_ns, operation, call.error, may_have_applied=call.may_have_applied)

    def _fail(
        self, now_ns: int, operation: Operation, error: OperationError, *, may_have_applied: bool
    ) -> FinishedOperation:
        self.recorder.record_failure(now_ns, operation, error, may_have_applied=may_have_applied)
        is_final = isinstance(error, Conflict | Expired | InvalidRequest | NothingRead)
        return FinishedOperation(operation, 0 if is_final else FAILURE_BACKOFF_NS)
