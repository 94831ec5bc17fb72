"""From a planned operation to its request, and from a response to what the history keeps. Pure.

Counters, sets and lists are the client's own reading of plain values, unless the store applies
updates itself (``PlannedOperation.applied``). A counter is a number; a set is its elements, sorted
and joined by commas; a list likewise, in order of arrival. Clients merge siblings when they read
them: sets by union, lists by appending what the longest lacks, counters by taking the greatest. So
a set loses nothing if all its siblings are read, and a counter loses concurrent increments.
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


# One of each per operation: frozen ones take twice as long to make. Nobody changes them.


@dataclass(slots=True)
class Carried:
    """The context that a client holds of one key, and the write ids it is known to cover."""

    context: bytes
    covers: tuple[str, ...]  # "client:sequence", oldest first


NOTHING_CARRIED = Carried(b"", ())


def level(name: str | None) -> storage_pb2.Consistency.ValueType:
    """Return the level called ``name`` ("quorum"); None is the default of the cluster.

    An unknown name is a mistake of ours: scenarios and command lines are checked before.
    """
    return storage_pb2.CONSISTENCY_UNSPECIFIED if name is None else _LEVELS[name]


def write_id(planned: PlannedOperation) -> str:
    """Return the id of a planned write as histories spell it."""
    return f"{planned.client}:{planned.sequence}"


def build_request(planned: PlannedOperation, family: Family, context: bytes) -> StorageRequest:
    """Return the request that asks for ``planned``. Leaders are never told R or W."""
    asked = level(planned.consistency)
    replicas = planned.replicas if family is Family.LEADERLESS else 0
    if planned.kind is OperationKind.GET:
        return storage_pb2.GetRequest(key=planned.key, consistency=asked, r=replicas)
    identity = storage_pb2.WriteId(client_id=planned.client, sequence=planned.sequence)
    if planned.kind is OperationKind.DELETE:
        return storage_pb2.DeleteRequest(
            key=planned.key, context=context, write_id=identity, consistency=asked, w=replicas
        )
    value = (planned.value or "").encode()
    if planned.kind is OperationKind.PUT:
        return storage_pb2.PutRequest(
            key=planned.key,
            value=value,
            context=context,
            write_id=identity,
            consistency=asked,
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
        consistency=asked,
    )


_WITH_CONTEXT = storage_pb2.PutResponse | storage_pb2.DeleteResponse


def record_response(operation: Operation, response: StorageResponse, asked: str) -> None:
    """Copy what ``response`` of node ``asked`` says into ``operation``."""
    served = response.served
    operation.node = served.node or asked
    operation.term = served.term or None
    operation.log_index = served.log_index or None
    for replica in served.replicas:
        operation.replicas.append(replica.node)
        if replica.fallback:
            operation.fallbacks.append(replica.node)
    if isinstance(response, storage_pb2.GetResponse):
        operation.seen = [seen_version(each) for each in response.versions]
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
        return Carried(response.context, tuple(each.write_id for each in operation.seen))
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
        live = (each.value or "" for each in operation.seen if not each.tombstone)
        return Known(tuple(live), tuple(each.write_id for each in operation.seen))
    assert operation.write_id is not None, "a write has an id"
    values = () if operation.kind is OperationKind.DELETE else (operation.value or "",)
    return Known(values, (operation.write_id,))


def based_on(planned: PlannedOperation, carried: Carried, known: Known | None) -> list[str]:
    """Return the writes that this one replaces knowingly: those that its context covers.

    So does an update of what the client has read, whether or not the store hands out contexts. And
    if a compare-and-set expects what its client knows the key to hold, the write of that value: if
    it takes effect, that is what it replaces.
    """
    found = carried.covers
    if known is not None:
        expected = () if planned.expected is None else (planned.expected,)
        updates = planned.update is not None and not planned.applied
        swaps = planned.kind is OperationKind.COMPARE_AND_SET and known.values == expected
        if updates or swaps:
            found = (*found, *known.write_ids)
    return list(dict.fromkeys(found))


def seen_version(version: storage_pb2.Version) -> SeenVersion:
    """Return one version of a response as histories keep it."""
    identity = version.write_id
    return SeenVersion(
        write_id=f"{identity.client_id}:{identity.sequence}",
        tombstone=version.tombstone,
        dot=dot_text(version.dot) if version.HasField("dot") else None,
        value=None if version.tombstone else version.value.decode(errors="replace"),
        timestamp_ns=version.timestamp_ns or None,
    )


def dot_text(dot: storage_pb2.Dot) -> str:
    """Return a dot as histories spell it."""
    return f"{dot.actor}:{dot.counter}"


SEPARATOR = ","


def derived(
    planned: PlannedOperation, values: Sequence[str] | None, beside: Sequence[str] | None = None
) -> tuple[PlannedOperation, NothingRead | None]:
    """Fill in what depends on the values that the client knows of (None: of none it could read).

    ``beside`` are those of the key that decides too (``PlannedOperation.beside``).
    An operation that cannot be derived from them comes back as it was, with the reason.
    """
    if planned.update is not None and not planned.applied:
        if values is None or (planned.beside is not None and beside is None):
            return planned, NothingRead()
        value = updated(planned.update, values, planned.value or "", beside or ())
        planned = replace(planned, value=value, expects_last=True)
    swaps = planned.kind is OperationKind.COMPARE_AND_SET
    if planned.expects_last and (swaps or planned.only_checks):
        if values is not None and len(values) > 1:
            return planned, NothingRead("the read that it builds on found siblings")
        if values is not None:
            planned = replace(planned, expected=values[0] if values else None)
    return planned, None


def updated(update: Update, values: Sequence[str], value: str, beside: Sequence[str] = ()) -> str:
    """Return what to write, having read ``values`` (none: a missing key, more: siblings)."""
    match update:
        case Update.REPLACE:
            return value
        case Update.COUNT:
            return str(max(map(number, values), default=0) + int(value))
        case Update.ADD:
            found = {element for each in values for element in elements(each)}
            return SEPARATOR.join(sorted(found | {value}))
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
    """Return the value of a counter; 0 for anything that is no number."""
    return int(value) if value.isdecimal() else 0


def merged(values: Iterable[str]) -> list[str]:
    """Return the longest list, followed by the elements that only others have."""
    ordered = sorted(map(elements, values), key=lambda each: (-len(each), each))
    return list(dict.fromkeys(element for each in ordered for element in each))
