"""Builds the request of a planned operation, and records the response in the history. Pure.

Counters, sets and lists are client-side interpretations of plain values, unless the store applies
updates itself (``PlannedOperation.applied``). A counter is a number; a set is its elements, sorted
and joined by commas; a list likewise, in order of arrival. Clients merge siblings when they read
them: sets by union, lists by appending the elements that the longest lacks, counters by taking the
maximum. So a set loses nothing if all its siblings are read, and a counter loses concurrent
increments.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from replication.errors import NothingRead
from replication.history import Operation, OperationKind, SeenVersion
from replication.plan.model import PlannedOperation, Update
from replication.plan.pairs import shifted
from replication.plan.transfers import moved
from replication.protocol import Family, StorageRequest, StorageResponse, level_name
from replication.v1 import storage_pb2

# A carried context may cover more ids than are listed: older ones are reachable through the
# ``based_on`` of the client's own newest write, which is always in the list.
COVERED_IDS_MAX = 64

_LEVELS = {level_name(value): value for value in storage_pb2.Consistency.values()}

_UPDATES = {Update.COUNT: storage_pb2.UPDATE_INCREMENT, Update.ADD: storage_pb2.UPDATE_ADD}


# These classes are treated as immutable but are not frozen: every operation creates one of each,
# and frozen dataclasses take twice as long to construct.


@dataclass(slots=True)
class Carried:
    """A client's causal context for one key, and the write ids it is known to cover."""

    context: bytes
    covers: tuple[str, ...]  # "client:sequence", oldest first


NOTHING_CARRIED = Carried(b"", ())


def level(name: str | None) -> storage_pb2.Consistency.ValueType:
    """Return the level called ``name`` ("quorum"); None is the default of the cluster.

    An unknown name is a bug: scenarios and command lines are validated earlier.
    """
    return storage_pb2.CONSISTENCY_UNSPECIFIED if name is None else _LEVELS[name]


def write_id(planned: PlannedOperation) -> str:
    """Return the id of a planned write in the history's format."""
    return f"{planned.client}:{planned.sequence}"


def build_request(planned: PlannedOperation, family: Family, context: bytes) -> StorageRequest:
    """Return the request for ``planned``. R and W are sent only to leaderless clusters."""
    consistency = level(planned.consistency)
    replicas = planned.replicas if family is Family.LEADERLESS else 0
    if planned.kind is OperationKind.GET:
        return storage_pb2.GetRequest(key=planned.key, consistency=consistency, r=replicas)
    identity = storage_pb2.WriteId(client_id=planned.client, sequence=planned.sequence)
    if planned.kind is OperationKind.DELETE:
        return storage_pb2.DeleteRequest(
            key=planned.key, context=context, write_id=identity, consistency=consistency, w=replicas
        )
    value = (planned.value or "").encode()
    if planned.kind is OperationKind.PUT:
        return storage_pb2.PutRequest(
            key=planned.key,
            value=value,
            context=context,
            write_id=identity,
            consistency=consistency,
            w=replicas,
            update=storage_pb2.UPDATE_UNSPECIFIED
            if planned.update is None or not planned.applied
            else _UPDATES[planned.update],
        )
    return storage_pb2.CompareAndSetRequest(
        key=planned.key,
        expected=None if planned.expected is None else planned.expected.encode(),
        value=value,
        write_id=identity,
        consistency=consistency,
    )


_WITH_CONTEXT = storage_pb2.PutResponse | storage_pb2.DeleteResponse


def record_response(operation: Operation, response: StorageResponse, asked: str) -> None:
    """Copy the response of the contacted node into ``operation``."""
    served = response.served
    operation.node = served.node or asked
    operation.term = served.term or None
    operation.log_index = served.log_index or None
    for replica in served.replicas:
        operation.replicas.append(replica.node)
        if replica.fallback:
            operation.fallbacks.append(replica.node)
    if isinstance(response, storage_pb2.GetResponse):
        operation.seen = [seen_version(version) for version in response.versions]
    elif isinstance(response, _WITH_CONTEXT) and response.HasField("dot"):
        operation.dot = dot_text(response.dot)


def carried_after(
    operation: Operation, response: StorageResponse, carried: Carried
) -> Carried | None:
    """Return the new context that the client carries for the key; None leaves the old one.

    A read replaces it: the context covers what was seen. A write adds itself to what it carried
    (storage.proto, PutResponse), so a blind write leaves a context that covers only itself.
    """
    if not isinstance(response, storage_pb2.GetResponse | _WITH_CONTEXT):
        return None
    if not response.context:
        return NOTHING_CARRIED
    if isinstance(response, storage_pb2.GetResponse):
        return Carried(response.context, tuple(version.write_id for version in operation.seen))
    assert operation.write_id is not None, "a write has an id"
    covers = (*carried.covers, operation.write_id)
    return Carried(response.context, covers[-COVERED_IDS_MAX:])


@dataclass(slots=True)
class Known:
    """The live values and the writes of a key that a client knows of."""

    values: tuple[str, ...]
    write_ids: tuple[str, ...]


def known_after(operation: Operation) -> Known:
    """Return the client's knowledge of a key after an ok operation."""
    if operation.kind is OperationKind.GET:
        live = (version.value or "" for version in operation.seen if not version.tombstone)
        return Known(tuple(live), tuple(version.write_id for version in operation.seen))
    assert operation.write_id is not None, "a write has an id"
    values = () if operation.kind is OperationKind.DELETE else (operation.value or "",)
    return Known(values, (operation.write_id,))


def based_on(planned: PlannedOperation, carried: Carried, known: Known | None) -> list[str]:
    """Return the writes that this one knowingly replaces: those that its context covers.

    A read-modify-write also replaces the writes that the client has read, whether or not the store
    returns contexts. A compare-and-set that expects the value its client knows replaces the write
    of that value, if it takes effect.
    """
    write_ids = carried.covers
    if known is not None:
        expected = () if planned.expected is None else (planned.expected,)
        updates = planned.update is not None and not planned.applied
        swaps = planned.kind is OperationKind.COMPARE_AND_SET and known.values == expected
        if updates or swaps:
            write_ids = (*write_ids, *known.write_ids)
    return list(dict.fromkeys(write_ids))


def seen_version(version: storage_pb2.Version) -> SeenVersion:
    """Convert one version of a response to the history's form."""
    identity = version.write_id
    return SeenVersion(
        write_id=f"{identity.client_id}:{identity.sequence}",
        tombstone=version.tombstone,
        dot=dot_text(version.dot) if version.HasField("dot") else None,
        value=None if version.tombstone else version.value.decode(errors="replace"),
        timestamp_ns=version.timestamp_ns or None,
    )


def dot_text(dot: storage_pb2.Dot) -> str:
    """Return a dot in the history's format."""
    return f"{dot.actor}:{dot.counter}"


SEPARATOR = ","


def derived(
    planned: PlannedOperation, values: Sequence[str] | None, beside: Sequence[str] | None = None
) -> tuple[PlannedOperation, NothingRead | None]:
    """Complete ``planned`` from the ``values`` that the client has read (None: no read result).

    The last argument has the values of a second key that the update depends on
    (``PlannedOperation.beside``). An operation that cannot be derived is returned unchanged, with
    the error.
    """
    if planned.update is not None and not planned.applied:
        if values is None or (planned.beside is not None and beside is None):
            return planned, NothingRead()
        value = updated(planned.update, values, planned.value or "", beside or ())
        planned = replace(planned, value=value, expects_last=True)
    swaps = planned.kind is OperationKind.COMPARE_AND_SET
    if planned.expects_last and (swaps or planned.only_checks):
        if values is not None and len(values) > 1:
            return planned, NothingRead("the preceding read returned siblings")
        if values is not None:
            planned = replace(planned, expected=values[0] if values else None)
    return planned, None


def updated(update: Update, values: Sequence[str], value: str, beside: Sequence[str] = ()) -> str:
    """Return the value to write after reading ``values`` (none: missing key; several: siblings)."""
    match update:
        case Update.REPLACE:
            return value
        case Update.COUNT:
            return str(max(map(number, values), default=0) + int(value))
        case Update.ADD:
            union = {element for sibling in values for element in elements(sibling)}
            return SEPARATOR.join(sorted(union | {value}))
        case Update.APPEND:
            return SEPARATOR.join([*merged(values), value])
        case Update.MOVE:
            return moved(values, value)
        case Update.SHIFT:
            return shifted(values, beside, value)


def elements(value: str) -> list[str]:
    """Return the elements of a set or a list, in order."""
    return value.split(SEPARATOR) if value else []


def number(value: str) -> int:
    """Return the value of a counter; 0 if ``value`` is not a number."""
    return int(value) if value.isdecimal() else 0


def merged(values: Iterable[str]) -> list[str]:
    """Return the longest list, followed by the elements that only others have."""
    ordered = sorted(map(elements, values), key=lambda sibling: (-len(sibling), sibling))
    return list(dict.fromkeys(element for sibling in ordered for element in sibling))
