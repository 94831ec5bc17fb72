"""Builds requests from planned operations, and records responses in the history. No I/O.

Counters, sets and lists are client-side interpretations of plain values, unless the store applies
updates itself (``PlannedOperation.applied``). A counter is a number; a set is its elements, sorted
and joined by commas; a list likewise, in order of arrival. Clients merge siblings when they read
them: sets by union, lists by appending the elements that the longest lacks, counters by taking the
maximum. So a set loses nothing if all its siblings are read, and a counter loses concurrent
increments.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from hashlib import blake2b

from replication.errors import NothingRead
from replication.history import Operation, OperationKind, SeenVersion
from replication.plan.model import PlannedOperation, Update
from replication.plan.workloads.pairs import next_on_call_value
from replication.plan.workloads.transfers import apply_balance_change
from replication.protocol import StorageRequest, StorageResponse, level_name
from replication.v1 import storage_pb2
from replication.values.sharing import shared

# A carried context may cover more ids than are listed: older ones are reachable through the
# ``superseded_write_ids`` of the client's own newest write, which is always in the list.
COVERED_IDS_MAX = 64

_LEVELS = {level_name(value): value for value in storage_pb2.Consistency.values()}

# Looking up the member of an enum costs as much as two function calls.
_PUT = OperationKind.PUT
_DELETE = OperationKind.DELETE
_COMPARE_AND_SET = OperationKind.COMPARE_AND_SET

_UPDATES = {
    Update.COUNT: storage_pb2.UPDATE_INCREMENT,
    Update.ADD: storage_pb2.UPDATE_ADD,
    Update.REMOVE: storage_pb2.UPDATE_REMOVE,
}


@dataclass(slots=True)
class CausalContext:
    """A client's causal context for one key, and the write ids it is known to cover.

    Treat it as immutable. It is not frozen, because that would double its construction time.
    """

    context: bytes
    covers: tuple[str, ...]  # "client:sequence", oldest first, each only once


EMPTY_CONTEXT = CausalContext(b"", ())


def parse_consistency(name: str | None) -> storage_pb2.Consistency.ValueType:
    """Return the level called ``name``, which is validated earlier; for None, the default."""
    return storage_pb2.CONSISTENCY_UNSPECIFIED if name is None else _LEVELS[name]


def build_request(planned: PlannedOperation, replicas: int, context: bytes) -> StorageRequest:
    """Return the request for ``planned``, with ``replicas`` as its R or W."""
    # Setting a field takes half as long as passing it to the constructor, and defaults are skipped.
    request: StorageRequest
    if planned.kind is _PUT:
        request = storage_pb2.PutRequest()
        request.value = (planned.value or "").encode()
        if context or replicas:
            request.context, request.w = context, replicas
        if planned.update is not None and planned.applied:
            request.update = _UPDATES[planned.update]
    elif not planned.kind.is_write:
        request = storage_pb2.GetRequest()
        request.r = replicas
    elif planned.kind is _DELETE:
        request = storage_pb2.DeleteRequest(context=context, w=replicas)
    else:
        expected = None if planned.expected is None else planned.expected.encode()
        value = (planned.value or "").encode()
        request = storage_pb2.CompareAndSetRequest(expected=expected, value=value)
    request.key = planned.key
    if planned.consistency is not None:
        request.consistency = parse_consistency(planned.consistency)
    if type(request) is not storage_pb2.GetRequest:
        write_id = request.write_id
        write_id.client_id, write_id.sequence = planned.client, planned.sequence
    return request


_WITH_DOT = storage_pb2.PutResponse, storage_pb2.DeleteResponse
_WITH_CONTEXT = storage_pb2.PutResponse, storage_pb2.GetResponse, storage_pb2.DeleteResponse


def record_response(operation: Operation, response: StorageResponse, contacted_node: str) -> None:
    """Record in ``operation`` which nodes served it and which versions it read or wrote."""
    served = response.served
    operation.node = served.node or contacted_node
    operation.term = served.term or None
    operation.log_index = served.log_index or None
    # Iterating over a repeated field ends with an exception, which costs more than a slice.
    for replica in served.replicas[:]:
        operation.replicas.append(replica.node)
        if replica.fallback:
            operation.fallbacks.append(replica.node)
    if type(response) is storage_pb2.GetResponse:
        operation.seen = [to_seen_version(version) for version in response.versions[:]]
    elif isinstance(response, _WITH_DOT) and response.HasField("dot"):
        operation.dot = format_dot(response.dot)


def context_after_response(
    operation: Operation, response: StorageResponse, carried: CausalContext
) -> CausalContext | None:
    """Return the causal context that the client keeps for the key after ``operation`` succeeded.

    A causal context identifies the versions that the client's next write of the key replaces.
    ``carried`` is the context that the client sent with the request. After a read, the new context
    covers the versions that were read. After a write, it covers that write and ``carried``
    (storage.proto, PutResponse). A blind write sends no context, so its new context covers only the
    write itself.

    Returns None if this type of ``response`` has no context; the client then keeps its old one.
    """
    if not isinstance(response, _WITH_CONTEXT):
        return None
    context = response.context
    if not context:
        return EMPTY_CONTEXT
    if type(response) is storage_pb2.GetResponse:
        write_ids = [version.write_id for version in operation.seen]
        return CausalContext(context, tuple(dict.fromkeys(write_ids)))
    assert operation.write_id is not None, "a write has an id"
    covers = (*carried.covers, operation.write_id)
    return CausalContext(context, covers[-COVERED_IDS_MAX:])


def known_values(last: Operation | None) -> tuple[str, ...] | None:
    """Return the values that a client knows from its ``last`` successful operation on a key."""
    if last is None:
        return None
    if not last.kind.is_write:
        return tuple([version.value or "" for version in last.live])
    return () if last.kind is _DELETE else (last.value or "",)


def _known_write_ids(last: Operation) -> list[str]:
    if last.write_id is not None:
        return [last.write_id]
    return [version.write_id for version in last.seen]


def superseded_write_ids(
    planned: PlannedOperation, carried: CausalContext, last: Operation | None
) -> list[str]:
    """Return the ids of the earlier writes that the write ``planned`` knowingly replaces.

    These include the writes covered by ``carried``, the causal context sent with it. ``last`` is
    the client's last successful operation on the key.

    A read-modify-write also replaces the writes that the client has read, whether or not the store
    returns contexts. A compare-and-set that expects the value its client knows replaces the write
    of that value, if it takes effect.
    """
    if last is not None:
        replaces_last = planned.update is not None and not planned.applied
        if not replaces_last and planned.kind is _COMPARE_AND_SET:
            expected = () if planned.expected is None else (planned.expected,)
            replaces_last = known_values(last) == expected
        if replaces_last:
            return list(dict.fromkeys([*carried.covers, *_known_write_ids(last)]))
    return [*carried.covers]


def to_seen_version(version: storage_pb2.Version) -> SeenVersion:
    """Convert one version of a response to the history's form."""
    identity = version.write_id
    return SeenVersion(
        write_id=f"{identity.client_id}:{identity.sequence}",
        tombstone=version.tombstone,
        dot=format_dot(version.dot) if version.HasField("dot") else None,
        value=None if version.tombstone else shared(version.value.decode(errors="replace")),
        timestamp_ns=version.timestamp_ns or None,
    )


def format_dot(dot: storage_pb2.Dot) -> str:
    """Return a dot (a version's unique id) as "actor:counter", the form used in the history."""
    return f"{dot.actor}:{dot.counter}"


SEPARATOR = ","


def complete_operation_from_reads(
    planned: PlannedOperation,
    values: Sequence[str] | None,
    other_key_values: Sequence[str] | None = None,
) -> tuple[PlannedOperation, NothingRead | None]:
    """Fill in the parts of a planned operation that depend on the client's previous read.

    These parts are the new value of a read-modify-write and the expected value of a
    compare-and-set. ``values`` are the key's values as last read, or None without a successful
    read. ``other_key_values`` are those of a second key that the update depends on
    (``PlannedOperation.beside``).

    Returns the completed operation and None. If a required read is missing or ambiguous, returns
    the incomplete operation and an error.
    """
    if planned.update is not None and (not planned.applied or planned.update is Update.REMOVE):
        if values is None or (planned.beside is not None and other_key_values is None):
            return planned, NothingRead()
        kept = _with_room_for_item(planned, values) if planned.items_max else values
        value = apply_update(planned.update, kept, planned.value or "", other_key_values or ())
        planned = replace(planned, value=value, expects_last=True)
    if planned.expects_last and (planned.kind is _COMPARE_AND_SET or planned.is_precondition):
        if values is not None and len(values) > 1:
            return planned, NothingRead("the preceding read returned siblings")
        if values is not None:
            planned = replace(planned, expected=values[0] if values else None)
    return planned, None


def _with_room_for_item(write: PlannedOperation, siblings: Sequence[str]) -> list[str]:
    """Return the union of sets as one value. If it is full, a hash chooses the items to remove."""
    items = {item for sibling in siblings for item in split_elements(sibling)}
    shuffled = sorted(items, key=lambda item: blake2b(f"{write.value}/{item}".encode()).digest())
    return [SEPARATOR.join(shuffled[: write.items_max - 1])]


def apply_update(
    update: Update, values: Sequence[str], value: str, other_key_values: Sequence[str] = ()
) -> str:
    """Return the value that a read-modify-write stores, given the ``values`` that it read.

    ``values`` is empty if the key is missing, and has several items if the key has siblings.
    ``value`` is the operand of the update, such as the element to add. The result for a removal is
    the element to remove, which a hash chooses; from an empty set, one that was never added.
    """
    match update:
        case Update.REPLACE:
            return value
        case Update.COUNT:
            return str(max(map(parse_counter, values), default=0) + int(value))
        case Update.ADD:
            union = {element for sibling in values for element in split_elements(sibling)}
            return SEPARATOR.join(sorted(union | {value}))
        case Update.REMOVE:
            elements = merge_lists(values) or [value]
            return min(elements, key=lambda item: blake2b(f"{value}/{item}".encode()).digest())
        case Update.APPEND:
            return SEPARATOR.join([*merge_lists(values), value])
        case Update.MOVE:
            return apply_balance_change(values, value)
        case Update.SHIFT:
            return next_on_call_value(values, other_key_values, value)


def split_elements(value: str) -> list[str]:
    """Split a comma-separated set or list value into its elements, keeping their order."""
    return value.split(SEPARATOR) if value else []


def parse_counter(value: str) -> int:
    """Return the value of a counter; 0 if ``value`` is not a number."""
    return int(value) if value.isdecimal() else 0


def merge_lists(values: Iterable[str]) -> list[str]:
    """Merge sibling list values: take the longest, and append the elements that it lacks."""
    ordered = sorted(map(split_elements, values), key=lambda sibling: (-len(sibling), sibling))
    return list(dict.fromkeys(element for sibling in ordered for element in sibling))
