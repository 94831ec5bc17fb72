"""Turns one client's planned operations into requests, and their results into history. No I/O."""

from collections import ChainMap
from collections.abc import MutableMapping

from replication.client.requests import (
    EMPTY_CONTEXT,
    CausalContext,
    KnownKeyState,
    build_request,
    complete_operation_from_reads,
    context_after_response,
    format_write_id,
    known_key_state_after_operation,
    record_response,
    superseded_write_ids,
)
from replication.client.transactions import build_transact_request, copy_outcome, record_reads
from replication.errors import Indefinite, LeadershipLost, NotLeader, OperationError
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.model import PlannedOperation
from replication.protocol import Family, NodeId, StorageRequest, StorageResponse
from replication.v1 import storage_pb2


class Recorder:
    """Records one client's operations, one at a time, and remembers what the client has read."""

    def __init__(self, family: Family) -> None:
        self._family = family
        self.contexts: MutableMapping[str, CausalContext] = {}  # for the next write of each key
        self._key_states: dict[str, KnownKeyState] = {}  # by key: as last read or written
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
            return operation, problem or build_request(planned, self._family, context)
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
        known = self._key_states.get(planned.key)
        other_key = self._key_states.get(planned.beside) if planned.beside is not None else None
        planned, problem = complete_operation_from_reads(
            planned,
            None if known is None else known.values,
            None if other_key is None else other_key.values,
        )
        is_write = planned.kind.is_write
        carries = is_write and planned.with_context
        self._sent_context = (
            self.contexts.get(planned.key, EMPTY_CONTEXT) if carries else EMPTY_CONTEXT
        )
        operation = Operation(
            index=index,
            client=planned.client,
            kind=planned.kind,
            key=planned.key,
            phase=phase,
            intended_ns=intended_ns,
            invoke_ns=now_ns,
            complete_ns=None,
            outcome=Outcome.UNKNOWN,
            value=planned.value,
            expected=planned.expected,
            write_id=format_write_id(planned) if is_write else None,
            update=planned.update.value if planned.applied and planned.update else None,
            transaction=planned.transaction,
            based_on=superseded_write_ids(planned, self._sent_context, known),
            consistency=planned.consistency,
            replicas_asked=planned.replicas if self._family is Family.LEADERLESS else 0,
            attempts=0,
        )
        return operation, planned, problem

    def record_success(
        self, now_ns: int, operation: Operation, node: NodeId, response: StorageResponse
    ) -> None:
        """Complete ``operation`` with the response from ``node``."""
        operation.outcome = Outcome.OK
        operation.complete_ns = now_ns
        record_response(operation, response, node)
        if (carried := context_after_response(operation, response, self._sent_context)) is not None:
            self.contexts[operation.key] = carried
        if isinstance(response, storage_pb2.TransactResponse):
            parts = (operation, *self._other_operations)
            record_reads(parts, response)
            copy_outcome(operation, self._other_operations)
            # Transactional writes return no context, but still invalidate older contexts.
            reads = response.reads or [storage_pb2.GetResponse()] * len(parts)
            for part, read in zip(parts, reads, strict=True):
                self.contexts[part.key] = (
                    context_after_response(part, read, self._sent_context) or EMPTY_CONTEXT
                )
                self._key_states[part.key] = known_key_state_after_operation(part)
        self._key_states[operation.key] = known_key_state_after_operation(operation)

    def record_failure(
        self,
        complete_ns: int | None,
        operation: Operation,
        error: OperationError | None,
        *,
        may_have_applied: bool,
    ) -> None:
        """End ``operation`` with its last error. An abandoned one has no ``complete_ns``."""
        operation.outcome = Outcome.UNKNOWN if may_have_applied else Outcome.FAIL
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
                self._key_states.pop(part.key, None)

    def pop_other_transaction_operations(self) -> list[Operation]:
        """Take the operations of the last transaction, other than its first."""
        others, self._other_operations = self._other_operations, []
        return others
