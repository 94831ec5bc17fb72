"""The causal contexts of one caller of the public client, which is a thread or a task. No I/O.

A put replaces what its caller last read or wrote. But the response to a compare-and-set or to an
update has no context that covers the key's version, and a failed write has no response. After those
the caller's context is *incomplete*. The next put then reads the key, and takes that read's context
if it covers only versions that the caller knows.
"""

from collections import OrderedDict
from dataclasses import dataclass, replace

from replication.v1 import storage_pb2

CONTEXTS_MAX = 10_000  # keys whose causal context one caller remembers
WRITE_IDS_MAX = 64  # of one key, however many writes to it fail in a row


@dataclass(slots=True)
class KeyContext:
    """What a caller has read or written of one key. It is treated as immutable."""

    context: bytes = b""
    write_ids: tuple[tuple[str, int], ...] = ()  # of the versions that it has read or written
    has_updated: bool = False  # it has changed the key's counter or set since
    is_complete: bool = True  # ``context`` covers all of that
    is_deleted: bool = False  # its last operation was a delete

    def knows_all(self, read: storage_pb2.GetResponse) -> bool:
        """Return whether the caller has read or written every value of ``read``."""
        for version in read.versions[:]:
            is_updated = self.has_updated and version.update
            if not (version.tombstone or is_updated or _pair(version.write_id) in self.write_ids):
                return False
        return True


_UNKNOWN = KeyContext()


class Contexts:
    """The contexts of the keys that a caller has used most recently.

    Callers do not share them: one would then overwrite what only another has seen.
    """

    def __init__(self) -> None:
        self._keys: OrderedDict[str, KeyContext] = OrderedDict()  # least recently used first

    def of(self, key: str) -> KeyContext:
        return self._keys.get(key, _UNKNOWN)

    def record_read(self, key: str, read: storage_pb2.GetResponse) -> None:
        if not read.context:
            self._keys.pop(key, None)
            return
        write_ids = tuple([_pair(version.write_id) for version in read.versions[:]])
        self._store(key, KeyContext(read.context, write_ids))

    def record_write(
        self, key: str, write_id: storage_pb2.WriteId, context: bytes, *, is_delete: bool
    ) -> None:
        """Record a put or a delete, whose response has ``context``."""
        if not context:
            self._keys.pop(key, None)
            return
        self._store(key, KeyContext(context, (_pair(write_id),), is_deleted=is_delete))

    def record_write_without_context(
        self, key: str, write_id: storage_pb2.WriteId, *, is_update: bool
    ) -> None:
        """Record a write that has or may have taken effect, but that no context covers."""
        known = replace(self.of(key), is_complete=False)
        if is_update:
            known.has_updated = True
        else:
            known.write_ids = (*known.write_ids, _pair(write_id))[-WRITE_IDS_MAX:]
        self._store(key, known)

    def forget(self, key: str) -> None:
        self._keys.pop(key, None)

    def _store(self, key: str, known: KeyContext) -> None:
        self._keys.pop(key, None)
        self._keys[key] = known
        if len(self._keys) > CONTEXTS_MAX:
            self._keys.popitem(last=False)


def _pair(write_id: storage_pb2.WriteId) -> tuple[str, int]:
    return write_id.client_id, write_id.sequence
