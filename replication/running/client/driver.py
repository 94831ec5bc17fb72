"""Finds a cluster's nodes and executes an application's requests, without I/O.

Each method is a generator that yields the calls and pauses to perform, and receives their results.
So threads and asyncio share this code, as they share routing and retries with the load generator.
"""

import sys
from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, TypeAlias, TypeVar

from replication.errors import (
    ConfigError,
    Conflict,
    Indefinite,
    InvalidRequest,
    NotLeader,
    OperationError,
    Unreachable,
    WrongCluster,
)
from replication.plan.model import Route
from replication.protocol import MILLISECOND_NS, StorageRequest
from replication.running.client.attempts import Attempt, Wait
from replication.running.client.cluster_view import ClusterView, Contacts, contact_addresses
from replication.running.client.failure_detector import ATTEMPT_TIMEOUT_NS_MIN
from replication.running.client.retries import Call, NextStep
from replication.v1 import storage_pb2


@dataclass(slots=True)
class Rpc:
    """An instruction to make one unary call. Its result is a response or an OperationError."""

    address: str
    request: StorageRequest | storage_pb2.DescribeRequest
    timeout_ns: int
    wants_redirects: bool = False
    cluster_id: str = ""  # a node of another cluster refuses the request


@dataclass(slots=True)
class Admission:
    """An instruction to wait until the operation may begin, or to raise Expired at the deadline."""

    deadline_ns: int


_T = TypeVar("_T")
Steps: TypeAlias = Generator[Rpc | Wait | Admission, Any, _T]


class Driver:
    """The state of one application's connection to a cluster. It is not thread-safe."""

    def __init__(
        self, contacts: Contacts, now_ns: Callable[[], int], route: Route = Route.TOKEN_AWARE
    ) -> None:
        self.now_ns = now_ns
        self._contacts = contacts
        self._route = route
        self._view: ClusterView | None = None

    def without_state(self) -> "Driver":
        """Return a driver for the same contacts that has learned nothing yet."""
        return Driver(self._contacts, self.now_ns, self._route)

    @property
    def keeps_siblings(self) -> bool:
        """Whether the cluster is known to keep concurrent writes as siblings."""
        return self._view is not None and self._view.description.keeps_siblings

    def describe(self, deadline_ns: int) -> Steps[storage_pb2.DescribeResponse]:
        """Return the cluster's description, which the first contact that answers provides.

        Raises Unreachable if none does, and ConfigError if the token is refused.
        """
        view = self._view or (yield from self._discover(deadline_ns, None))
        return view.description

    def _discover(self, deadline_ns: int, known: ClusterView | None) -> Steps[ClusterView]:
        """Return the view of the cluster at the contacts, which is ``known`` unless it changed."""
        addresses = contact_addresses(self._contacts)
        errors: dict[str, OperationError] = {}
        pending = [(address, ATTEMPT_TIMEOUT_NS_MIN) for address in addresses]
        while self._view is known:  # a concurrent operation may be faster
            start_ns = self.now_ns()
            left_ns = deadline_ns - start_ns
            if not pending or left_ns <= 0:
                causes = "; ".join(dict.fromkeys(_cause(error) for error in errors.values()))
                raise Unreachable(", ".join(addresses), causes)
            address, timeout_ns = pending.pop(0)
            if not pending or (address in errors and _is_last_attempt(timeout_ns, left_ns)):
                timeout_ns = left_ns
            result = yield from _describe_node(address, min(timeout_ns, left_ns))
            if isinstance(result, InvalidRequest):
                raise ConfigError([f"{address}: {result.message}"])
            if isinstance(result, OperationError):
                errors[address] = result
                if _is_timeout(result):
                    pending.append((address, 2 * timeout_ns))
            elif known is not None and known.is_described_by(result):
                break
            elif self._view is known:
                self._view = ClusterView(self._contacts, address, result, self._route)
                # The first request to a distant node then has a timeout that it can meet.
                detector = self._view.router.detectors[self._view.home]
                detector.record_request(start_ns)
                detector.record_success(self.now_ns(), self.now_ns() - start_ns)
        assert self._view is not None, "a view is replaced, but never removed"
        return self._view

    def execute(self, request: StorageRequest, deadline_ns: int) -> Steps[tuple[Any, int]]:
        """Return the response to ``request``, and the number of attempts.

        Raises OperationError. That of a write is definite only if no attempt can have an effect.
        After WrongCluster, the driver has the new cluster's description, and the caller may begin
        again.
        """
        view = self._view or (yield from self._discover(deadline_ns, None))
        now_ns = self.now_ns()
        resends_max = _allowed_resends(view.description, deadline_ns - now_ns)
        call = Call(view.router, request, deadline_ns, resends_max)
        # A library must not write keys of its own, and this one has no background thread.
        step: NextStep = call.begin(now_ns, may_be_trial=True)
        timeouts = 0
        try:
            while step is not None:
                if self._view is not view:
                    raise _final_error(call, WrongCluster())
                if isinstance(step, Wait):
                    yield step
                    step = call.resume(self.now_ns())
                    continue
                result, timed_out = yield from self._attempt(view, call, step, timeouts)
                if not isinstance(result, OperationError):
                    call.on_response(self.now_ns(), result)
                    if not result.served.node:
                        result.served.node = call.node
                    return result, call.attempts
                timeouts += timed_out
                step = (call.on_timeout if timed_out else call.on_error)(self.now_ns(), result)
        except GeneratorExit:
            if isinstance(step, Attempt):
                detector = view.router.detectors[step.node]
                detector.record_unanswered_wait(self.now_ns(), call.attempt_start_ns)
                if detector.is_suspected(self.now_ns()):
                    view.record_failure(step.node)
            raise
        finally:
            call.abandon()
        assert call.error is not None, "a call fails with an error"
        raise _final_error(call, call.error)

    def _attempt(
        self, view: ClusterView, call: Call, attempt: Attempt, timeouts: int
    ) -> Steps[tuple[Any, bool]]:
        """Return the result of one attempt, and whether its node was silent.

        ``timeouts`` is the number of the call's earlier attempts without an answer.
        """
        node, address = attempt.node, view.addresses[attempt.node]
        deadline_ns = call.attempt_start_ns + attempt.operation_left_ns

        def bounded(timeout_ns: int) -> int:
            left_ns = deadline_ns - self.now_ns()
            # After two timeouts, the cause may well be a slow network instead of a dead node.
            if timeouts >= 2 and _is_last_attempt(timeout_ns, left_ns):
                return left_ns
            return min(timeout_ns, left_ns)

        timeout_ns = attempt.deadline_ns - call.attempt_start_ns
        result: Any = None
        if _needs_probe(view, call, attempt):
            result = yield from _describe_node(address, bounded(call.answer_timeout_ns))
            if isinstance(result, Indefinite | Unreachable):
                view.record_failure(node)
                return Unreachable(node, _cause(result)), _is_timeout(result)
            if not isinstance(result, OperationError):
                result = None if view.is_described_by(result) else WrongCluster()
            # The probe counts neither against the request's timeout nor as its latency.
            call.attempt_start_ns = self.now_ns()
        while result is None:
            wants_redirects = view.wants_redirects(self.now_ns())
            cluster_id = view.description.cluster_id
            result = yield Rpc(
                address, attempt.request, bounded(timeout_ns), wants_redirects, cluster_id
            )
            is_redirect = wants_redirects and isinstance(result, NotLeader)
            if is_redirect and view.begin_forwarding(self.now_ns(), result.leader):
                result = None
        if isinstance(result, WrongCluster):
            result = yield from self._on_wrong_cluster(view, node, deadline_ns)
        if isinstance(result, (Indefinite, Unreachable)):
            view.record_failure(node)
            return result, _is_timeout(result)
        view.record_answer(node)
        return result, False

    def _on_wrong_cluster(
        self, view: ClusterView, node: str, deadline_ns: int
    ) -> Steps[Unreachable]:
        """Ask the contacts whether the cluster was replaced, or only ``node``'s port was taken."""
        try:
            yield from self._discover(deadline_ns, view)
        except Unreachable as error:
            return error
        return Unreachable(node, f"{view.addresses[node]} belongs to another cluster")


def _describe_node(
    address: str, timeout_ns: int
) -> Steps[storage_pb2.DescribeResponse | OperationError]:
    describe = Rpc(address, storage_pb2.DescribeRequest(), timeout_ns)
    result: storage_pb2.DescribeResponse | OperationError = yield describe
    return result


def _needs_probe(view: ClusterView, call: Call, attempt: Attempt) -> bool:
    """Return whether a call without an effect must show first that the node answers.

    gRPC does not say whether a call that timed out was ever sent. After a failed probe, a write has
    definitely not been sent.
    """
    if attempt.node in view.connected:
        return False
    if attempt.node not in view.ever_connected:
        return True
    is_write = "write_id" in attempt.request.DESCRIPTOR.fields_by_name
    return is_write and not call.may_have_applied


def _allowed_resends(cluster: storage_pb2.DescribeResponse, timeout_ns: int) -> int:
    """Allow resends only if the cluster would recognise them until the deadline."""
    remembers_ns = cluster.session_timeout_ms * MILLISECOND_NS
    may_forget = 0 < remembers_ns < 2 * timeout_ns
    return sys.maxsize if cluster.deduplicates and not may_forget else 0


def _is_last_attempt(timeout_ns: int, left_ns: int) -> bool:
    """Return whether no attempt with twice the timeout fits after this one."""
    return left_ns < 3 * timeout_ns


def _final_error(call: Call, last: OperationError) -> OperationError:
    """Return the error of a whole call that ends with the error ``last``."""
    # A write is resent only to a cluster that deduplicates. That records a conflict as the outcome
    # of the write id, so it holds for the earlier attempts too.
    if not (call.may_have_applied and last.definite) or isinstance(last, Conflict):
        return last
    message = f"an earlier attempt may have taken effect; the last one: {last.message}"
    error = Indefinite("EARLIER_ATTEMPT", message)
    error.__cause__ = last
    return error


def _is_timeout(error: OperationError) -> bool:
    return isinstance(error, Indefinite) and error.code == "TIMEOUT"


def _cause(error: OperationError) -> str:
    return error.cause if isinstance(error, Unreachable) else error.message
