"""Large values that share their memory with the log entry or snapshot chunk that contains them.

A node keeps its log and its snapshot in memory. A state machine with its own copy of every value
would double that.
"""

from typing import TypeAlias

from replication.v1 import storage_pb2

# For a smaller value, the objects of a view cost about as much memory as they save.
SHARED_BYTES_MIN = 1024
_PREFIX_BYTES = 32


class SharedVersion:
    """A version whose value is a view of other bytes. Its contents never change."""

    __slots__ = ("_metadata", "value")

    def __init__(self, version: storage_pb2.Version, value: memoryview) -> None:
        metadata = storage_pb2.Version(write_id=version.write_id, update=version.update)
        self._metadata = metadata.SerializeToString()
        self.value = value

    def to_message(self) -> storage_pb2.Version:
        version = storage_pb2.Version.FromString(self._metadata)
        version.value = bytes(self.value)
        return version


StoredVersion: TypeAlias = storage_pb2.Version | SharedVersion


def as_message(stored: StoredVersion) -> storage_pb2.Version:
    return stored.to_message() if isinstance(stored, SharedVersion) else stored


def share_value(stored: StoredVersion, data: bytes) -> StoredVersion:
    """Return ``stored`` with a view of ``data`` as its value, if that is large and ``data`` has it.

    A ``SharedVersion`` is updated in place, which releases the bytes that it referred to before.
    """
    value = stored.value
    if len(value) < SHARED_BYTES_MIN:
        return stored
    # Searching for a long string is slow, and the first match of its prefix is nearly always right.
    start = data.find(value[:_PREFIX_BYTES])
    if start >= 0 and not data.startswith(value, start):
        start = data.find(value, start)
    if start < 0:
        return stored
    view = memoryview(data)[start : start + len(value)]
    if isinstance(stored, SharedVersion):
        stored.value = view
        return stored
    return SharedVersion(stored, view)
