"""Counters and sets for replicas that apply the writes of a key in the same order.

Such replicas need no CRDT. A key has one version, in the form in which ``counters_and_sets`` shows
a CRDT to a reader, and with the write id of its last update:

    a counter       ``update`` is INCREMENT; the value is a decimal integer
    a set           ``update`` is ADD; the value is the sorted elements, joined by commas
    an empty set    ``update`` is REMOVE; a tombstone

Updates are not idempotent. The caller's client sessions must recognise a retry, and must remember a
refusal too: otherwise a duplicate could take effect after the definite error.
"""

from bisect import bisect_left
from typing import Final

from replication.errors import InvalidRequest
from replication.protocol import VALUE_BYTES_MAX, StorageRequest
from replication.v1 import storage_pb2
from replication.v1.storage_pb2 import Version
from replication.values.counters_and_sets import ADD, INCREMENT, REMOVE, SEPARATOR, validate_update

COUNTER_MIN: Final = -(2**63)
COUNTER_MAX: Final = 2**63 - 1

_TYPE_NAMES: Final = {
    storage_pb2.UPDATE_UNSPECIFIED: "plain value",
    INCREMENT: "counter",
    ADD: "set",
    REMOVE: "set",
}


def malformed_update_error(body: StorageRequest) -> InvalidRequest | None:
    """Return the error for an update that no key accepts, and that must not be replicated."""
    if isinstance(body, storage_pb2.PutRequest) and body.update:
        try:
            validate_update(body)
        except InvalidRequest as error:
            return error
    return None


def apply_update(
    stored: Version | None, update: storage_pb2.PutRequest
) -> Version | InvalidRequest:
    """Return the version that a well-formed ``update`` makes of ``stored``, or the refusal.

    A missing or deleted key counts as 0, or as the empty set. An update is refused if the key has
    another type, if a counter would overflow, or if a set would exceed the size of a value.
    """
    value = b""
    if stored is not None and not stored.tombstone:
        actual, expected = _TYPE_NAMES[stored.update], _TYPE_NAMES[update.update]
        if actual != expected:
            return InvalidRequest(f"the key holds a {actual}, not a {expected}; delete it first")
        value = stored.value
    return _increment(value, update) if update.update == INCREMENT else _change_set(value, update)


def _increment(value: bytes, update: storage_pb2.PutRequest) -> Version | InvalidRequest:
    total = int(value or 0) + int(update.value)
    if not COUNTER_MIN <= total <= COUNTER_MAX:
        return InvalidRequest(f"the counter would be {total}, expected a signed 64-bit integer")
    return Version(value=b"%d" % total, write_id=update.write_id, update=INCREMENT)


def _change_set(value: bytes, update: storage_pb2.PutRequest) -> Version | InvalidRequest:
    elements, element = value.split(SEPARATOR) if value else [], update.value
    position = bisect_left(elements, element)
    is_member = position < len(elements) and elements[position] == element
    if update.update == ADD and not is_member:
        elements.insert(position, element)
    elif update.update == REMOVE and is_member:
        del elements[position]
    if not elements:
        return Version(tombstone=True, write_id=update.write_id, update=REMOVE)
    value = SEPARATOR.join(elements)
    if len(value) > VALUE_BYTES_MAX:
        return InvalidRequest(
            f"the set would have {len(value)} bytes, expected at most {VALUE_BYTES_MAX}"
        )
    return Version(value=value, write_id=update.write_id, update=ADD)
