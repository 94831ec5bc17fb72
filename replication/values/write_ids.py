"""Tells a retry from a different write that reuses its write id.

A retry repeats the key, the value and the kind of write. Its causal context, consistency level and
quorum sizes may differ from those of the first attempt, so they are not compared.
"""

from typing import TypeAlias
from zlib import crc32

from replication.errors import InvalidRequest
from replication.v1 import storage_pb2, versions_pb2
from replication.values.counters_and_sets import INCREMENT, REMOVE, parse_amount
from replication.values.versions import Version

SingleKeyWrite: TypeAlias = (
    storage_pb2.PutRequest | storage_pb2.DeleteRequest | storage_pb2.CompareAndSetRequest
)


def reused_write_id_error(write_id: storage_pb2.WriteId) -> InvalidRequest:
    return InvalidRequest(
        f"write id {write_id.client_id}:{write_id.sequence} was already used for a different key "
        "or value; use a new sequence number for each write"
    )


def update_checksum(update: storage_pb2.PutRequest) -> int:
    """Return the CRC-32 of the kind, key and value of a counter or set update."""
    key = update.key.encode()
    return crc32(update.value, crc32(b"%d %d %b" % (update.update, len(key), key)))


def is_retry_of(original: Version, body: SingleKeyWrite) -> bool:
    """Return whether ``body`` repeats the write that created or updated the version ``original``.

    ``original`` is the stored version of the same key in which the request's write id was found. A
    removal from a set does not store its element, so any two removals count as equal.
    """
    update = body.update if isinstance(body, storage_pb2.PutRequest) else 0
    if update != original.update:
        return False
    if isinstance(body, storage_pb2.DeleteRequest) or update == REMOVE:
        return original.tombstone
    if update == INCREMENT:
        increment = versions_pb2.Increment(write_id=body.write_id, amount=parse_amount(body.value))
        return increment in versions_pb2.Tally.FromString(original.value).latest
    return not original.tombstone and original.value == body.value


def require_retry_of(original: Version, body: SingleKeyWrite) -> None:
    """Raise InvalidRequest unless ``body`` repeats the write that is stored in ``original``."""
    if not is_retry_of(original, body):
        raise reused_write_id_error(body.write_id)
