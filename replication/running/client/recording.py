"""Turns one client's planned operations into requests, and their results into history. No I/O."""

from collections import ChainMap
from collections.abc import MutableMapping

from replication.errors import Indefinite, LeadershipLost, NotLeader, OperationError
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.model import PlannedOperation
from replication.protocol import Family, NodeId, StorageRequest, StorageResponse
from replication.running.client.requests import (
    EMPTY_CONTEXT,
    CausalContext,
    build_request,
    complete_operation_from_reads,
    context_after_response,
    known_values,
    record_response,
    superseded_write_ids,
)
from replication.running.client.transactions import (
    build_transact_request,
    copy_outcome,
    record_reads,
)
from replication.v1 import storage_pb2
from replication.values.sharing import shared

# Looking up the member of an enum costs as much as two function calls.
_OK, _UNKNOWN = Outcome.OK, Outcome.UNKNOWN


class Recorder:
    """Records one client's operations, one at a time, and remembers what the client has read."""

    def __init__(self, family: Family) -> None:
        self._sends_replicas = family is Family.LEADERLESS  # an explicit R or W
        self.contexts: MutableMapping[str, CausalContext] = {}  # for the next write of each key
        self._last_successes: dict[str, Operation] = {}  # by key
        self._sent_context = EMPTY_CONTEXT  # of the request in progress
        self._other_operations: list[Operation] = []  # of the same transaction

    def inherit_contexts(self, contexts: dict[str, CausalContext]) -> None:
        """Fall back on ``contexts``, which are never modified, for keys new to this client."""
        self.contexts = ChainMap(self.contexts, contexts)

    def begin(
        self, planned: PlannedOperation, index: int, phase: Phase, now_ns: int, intended_ns: int
    ) -> tuple[Operation, StorageRequest | OperationError]:
        """Return the record of a new operation, and its request or the reason not to send it."""
        operation, planned, problem = self._build_operation(
            planned, index, phase, now_ns, intended_ns
        )
        if not (planned.also or planned.stays_open):
            context = self._sent_context.context
            return operation, problem or build_request(planned, operation.replicas_asked, context)
        parts, self._other_operations = [planned], []
        for part_index, part in enumerate(planned.also, index + 1):
            other, part, refusal = self._build_operation(
                part, part_index, phase, now_ns, intended_ns
            )
            parts.append(part)
            if not part.is_precondition:
                self._other_operations.append(other)
            problem = problem or refusal
        return operation, problem or build_transact_request(parts)

    def _build_operation(
        self,
        planned: PlannedOperation,
        index: int,
        phase: Phase,
        now_ns: int,
        intended_ns: int,
    ) -> tuple[Operation, PlannedOperation, OperationError | None]:
        """Create the history record for a planned operation.

        Returns the record, the planned operation with the values that depend on earlier reads
        filled in, and an error if such a read is missing or ambiguous (otherwise None).
        """
        key, kind = planned.key, planned.kind
        last, problem = self._last_successes.get(key), None
        if planned.update is not None or planned.expects_last:
            other = None if planned.beside is None else self._last_successes.get(planned.beside)
            planned, problem = complete_operation_from_reads(
                planned, known_values(last), known_values(other)
            )
        # Keyword arguments would double the time that this takes.
        operation = Operation(
            index, planned.client, kind, key, phase, intended_ns, now_ns, None, _UNKNOWN
        )
        operation.value = planned.value and shared(planned.value)
        operation.expected = planned.expected
        operation.transaction, operation.consistency = planned.transaction, planned.consistency
        operation.attempts = 0
        if self._sends_replicas:
            operation.replicas_asked = planned.replicas
        if planned.applied and planned.update:
            operation.update = planned.update.value
        self._sent_context = EMPTY_CONTEXT
        if kind.is_write:
            operation.write_id = f"{planned.client}:{planned.sequence}"
            if planned.with_context:
                self._sent_context = self.contexts.get(key, EMPTY_CONTEXT)
        operation.based_on = superseded_write_ids(planned, self._sent_context, last)
        return operation, planned, problem

    def record_success(
        self, now_ns: int, operation: Operation, node: NodeId, response: StorageResponse
    ) -> None:
        """Complete ``operation`` with the response from ``node``."""
        operation.outcome = _OK
        operation.complete_ns = now_ns
        record_response(operation, response, node)
        if (carried := context_after_response(operation, response, self._sent_context)) is not None:
            self.contexts[operation.key] = carried
        if type(response) is storage_pb2.TransactResponse:
            parts = (operation, *self._other_operations)
            record_reads(parts, response)
            copy_outcome(operation, self._other_operations)
            # Transactional writes return no context, but still invalidate older contexts.
            reads = response.reads or [storage_pb2.GetResponse()] * len(parts)
            for part, read in zip(parts, reads, strict=True):
                self.contexts[part.key] = (
                    context_after_response(part, read, self._sent_context) or EMPTY_CONTEXT
                )
                self._last_successes[part.key] = part
        self._last_successes[operation.key] = operation

    def record_failure(
        self,
        complete_ns: int | None,
        operation: Operation,
        error: OperationError | None,
        *,
        may_have_applied: bool,
    ) -> None:
        """End ``operation`` with its last error. An abandoned one has no ``complete_ns``."""
        operation.outcome = _UNKNOWN if may_have_applied else Outcome.FAIL
        operation.complete_ns = complete_ns
        if error is not None:
            operation.error, operation.message = error.reason, error.message
        if isinstance(error, Indefinite):
            operation.error_code = error.code
        if isinstance(error, NotLeader):
            operation.leader_hint = error.leader
        if complete_ns is not None and isinstance(error, NotLeader | LeadershipLost):
            operation.term = error.term
        copy_outcome(operation, self._other_operations)
        if operation.kind is OperationKind.GET:
            for part in (operation, *self._other_operations):
                self._last_successes.pop(part.key, None)

    def pop_other_transaction_operations(self) -> list[Operation]:
        """Take the operations of the last transaction, other than its first."""
        others, self._other_operations = self._other_operations, []
        return others
