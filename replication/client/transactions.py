"""Several planned operations as one atomic request.

The history still has one operation per key, each with the name of the transaction. Per-key checks
treat them as usual, and transaction checks group them by that name.
"""

from collections.abc import Iterable, Sequence

from replication.client.requests import level, seen_version
from replication.history import Operation, OperationKind
from replication.plan.model import PlannedOperation
from replication.v1 import storage_pb2


def transact_request(parts: Sequence[PlannedOperation]) -> storage_pb2.TransactRequest:
    """Return the request for ``parts``: only reads, or only writes.

    A compare-and-set is a write with a check. The writes have consecutive sequence numbers.
    """
    first = parts[0]
    request = storage_pb2.TransactRequest(consistency=level(first.consistency))
    if not first.kind.is_write:
        request.reads.extend(part.key for part in parts)
        return request
    request.write_id.client_id, request.write_id.sequence = first.client, first.sequence
    for part in parts:
        if part.kind is OperationKind.COMPARE_AND_SET or part.only_checks:
            expected = None if part.expected is None else part.expected.encode()
            request.checks.add(key=part.key, expected=expected)
        if part.only_checks:
            continue
        value = None if part.kind is OperationKind.DELETE else (part.value or "").encode()
        request.writes.add(key=part.key, value=value)
    return request


def record_reads(operations: Iterable[Operation], response: storage_pb2.TransactResponse) -> None:
    """Copy the read results into the operations, which are in the order of the request."""
    for operation, answer in zip(operations, response.reads, strict=False):
        operation.seen = [seen_version(version) for version in answer.versions]


def share_end(ended: Operation, others: Iterable[Operation]) -> None:
    """Copy the outcome of a transaction's first operation to its other operations."""
    for other in others:
        other.outcome, other.complete_ns, other.node = ended.outcome, ended.complete_ns, ended.node
        other.term, other.log_index = ended.term, ended.log_index
        other.error, other.message = ended.error, ended.message
        other.attempts, other.redirects = ended.attempts, ended.redirects
        other.repeats, other.turned_ns = ended.repeats, ended.turned_ns
