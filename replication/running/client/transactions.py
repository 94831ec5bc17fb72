"""Combines several planned operations into one atomic transaction request.

The history still has one operation per key, each with the name of the transaction. Per-key checks
treat them as usual, and transaction checks group them by that name.
"""

from collections.abc import Iterable, Sequence

from replication.history import Operation, OperationKind
from replication.plan.model import PlannedOperation
from replication.running.client.requests import parse_consistency, to_seen_version
from replication.v1 import storage_pb2


def build_transact_request(parts: Sequence[PlannedOperation]) -> storage_pb2.TransactRequest:
    """Return one transaction request for ``parts``, which are all reads or all writes.

    A compare-and-set becomes a write plus a check of the expected value. The writes must have
    consecutive sequence numbers.
    """
    first = parts[0]
    request = storage_pb2.TransactRequest(consistency=parse_consistency(first.consistency))
    if not first.kind.is_write:
        request.reads.extend(part.key for part in parts)
        return request
    request.write_id.client_id, request.write_id.sequence = first.client, first.sequence
    for part in parts:
        if part.kind is OperationKind.COMPARE_AND_SET or part.is_precondition:
            expected = None if part.expected is None else part.expected.encode()
            request.checks.add(key=part.key, expected=expected)
        if part.is_precondition:
            continue
        value = None if part.kind is OperationKind.DELETE else (part.value or "").encode()
        request.writes.add(key=part.key, value=value)
    return request


def record_reads(operations: Iterable[Operation], response: storage_pb2.TransactResponse) -> None:
    """Copy a transaction's read results into ``operations``, given in request order."""
    for operation, answer in zip(operations, response.reads, strict=False):
        operation.seen = [to_seen_version(version) for version in answer.versions]


def copy_outcome(ended: Operation, others: Iterable[Operation]) -> None:
    """Copy the outcome of a transaction's first operation to its other operations."""
    for other in others:
        other.outcome, other.complete_ns, other.node = ended.outcome, ended.complete_ns, ended.node
        other.term, other.log_index = ended.term, ended.log_index
        other.error, other.message = ended.error, ended.message
        other.error_code, other.leader_hint = ended.error_code, ended.leader_hint
        other.attempts, other.redirects = ended.attempts, ended.redirects
        other.repeats, other.turned_ns = ended.repeats, ended.turned_ns
