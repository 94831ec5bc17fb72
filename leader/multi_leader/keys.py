"""The key-value state of one leader, and the conversion of client requests into versions."""

from dataclasses import dataclass
from typing import Final, TypeAlias

from leader.multi_leader.log import META, Log, numbers
from leader.multi_leader.settings import MultiLeaderSettings
from leader.multi_leader.tombstones import Deletes
from leader.v1 import multi_leader_pb2 as messages
from replication.errors import Conflict, InvalidRequest, Overloaded
from replication.protocol import Erase, Put, Saved, Write
from replication.v1 import event_pb2, storage_pb2
from replication.values import counters_and_sets as merged
from replication.values.versions import (
    EMPTY,
    Siblings,
    Version,
    Versions,
    VersionVector,
    change_events,
    context_timestamp_ns,
    decode,
    decode_context,
    encode,
    encode_context,
    version_dropped,
    versioning,
)

Body: TypeAlias = (
    storage_pb2.PutRequest | storage_pb2.DeleteRequest | storage_pb2.CompareAndSetRequest
)

KEYS: Final = "kv"
COPIED: Final = b"copied"
FORGOTTEN: Final = b"forgotten"
SIBLINGS_MAX: Final = 100
UNEXPECTED: Final = "the key does not hold the expected value"


@dataclass(frozen=True, slots=True)
class Made:
    """A new write with its dot, and the writer's causal context after it."""

    version: Version
    write: Siblings
    seen: VersionVector


class Keys:
    """All keys of one leader. Disk writes accumulate in ``changes`` for the core to persist."""

    def __init__(self, settings: MultiLeaderSettings, peers: int) -> None:
        self._home = settings.home
        # With one leader per key, every write follows the previous one, so no clock is needed.
        self._kind = Versions.DVV if settings.home else settings.versions
        self._versioning = versioning(self._kind)
        self.held: dict[str, Siblings] = {}
        self.deletes = Deletes(peers)
        self.origin = ""  # the actor in this leader's dots
        self._forgotten = 0  # highest own dot counter of any key with a purged tombstone
        self.changes: list[Write] = []
        self.merged: dict[str, Siblings] = {}  # keys that changed in this turn
        self.last_write_wins = not self._kind.keeps_siblings
        self.events: list[event_pb2.Event] = []

    def load(self, saved: Saved, origin: str) -> None:
        """Restore the saved state."""
        self.origin = origin
        for key, data in saved.scan(KEYS):
            self.held[key.decode()] = siblings = decode(data)
            self._note_tombstones(key.decode(), siblings)
        # Only older releases write this record: they installed snapshot pages one by one.
        copied = messages.News.FromString(saved.get(META, COPIED) or b"")
        self.deletes.copied = numbers(copied.applied)
        forgotten = saved.get(META, FORGOTTEN)
        if forgotten is not None:
            self._forgotten, newest_ns = map(int, forgotten.split())
            self._versioning.timestamp_ns(0, newest_ns)

    def of(self, key: str) -> Siblings:
        """Return the siblings of ``key``; empty if the key is unknown."""
        return self.held.get(key, EMPTY)

    def context(self, key: str, seen: VersionVector, versions: Siblings) -> bytes:
        """Return the context of a client that has seen ``seen`` of ``key``."""
        newest_ns = versions.newest_ns() if self._kind is Versions.HLC else 0
        return encode_context(key, seen, newest_ns)

    def merge(self, key: str, incoming: Siblings) -> Siblings:
        """Merge ``incoming`` into the stored siblings, and return the result."""
        stored = self.of(key)
        after = self._versioning.merge(stored, incoming)
        if after is not stored:
            self.held[key] = self.merged[key] = after
            self.changes.append(Put(KEYS, key.encode(), encode(after)))
            self.events += change_events(key, stored, after)
            self._note_tombstones(key, after)
        return after

    # Client writes.

    def make(self, wall_ns: int, body: Body) -> Made:
        """Build the write for a request, without applying it.

        A retry of a write that is still stored keeps its dot. Raises OperationError.
        """
        stored = self.of(body.key)
        if isinstance(body, storage_pb2.CompareAndSetRequest):
            self._compare(stored, body)
            context = stored.seen
        else:
            context = decode_context(body.key, body.context)
            if self._home:
                context = context.join(stored.seen)  # a put supersedes all stored versions
        if isinstance(body, storage_pb2.PutRequest) and body.update:
            return self._make_update(stored, body, context)
        version = stored.holding(body.write_id)
        if version is None:
            if self._versioning.staying(stored, context) >= SIBLINGS_MAX:
                raise InvalidRequest(
                    f"the key has {len(stored.versions)} siblings: read it, and write with the "
                    "context of that read"
                )
            value = b"" if isinstance(body, storage_pb2.DeleteRequest) else body.value
            version = self._version(body, value, stored, context)
            version.tombstone = isinstance(body, storage_pb2.DeleteRequest)
            version.timestamp_ns = self._versioning.timestamp_ns(
                wall_ns, self._read_ns(stored, body)
            )
        return Made(version, *self._versioning.accept(stored, version, context))

    def _make_update(
        self, held: Siblings, body: storage_pb2.PutRequest, context: VersionVector
    ) -> Made:
        """Build an update of a counter or a set (CRDTs), which all leaders merge."""
        merged.require_form(body)
        if body.update == merged.REMOVE and not held.vector.includes(context):
            raise Overloaded("this leader has not yet seen the element to remove: try again")
        version = merged.recognised(held, body, self.origin)
        if version is None:
            version = self._version(body, merged.value_of(held, body, self.origin), held, context)
            version.update = body.update
            version.tombstone = body.update == merged.REMOVE
        write = merged.write_of(held, version, body.value, context)
        # A counter's version includes increments that this writer has not read.
        dot = version.dot
        counts = body.update == merged.INCREMENT
        return Made(version, write, context if counts else context.with_dot(dot.actor, dot.counter))

    def _version(self, body: Body, value: bytes, held: Siblings, context: VersionVector) -> Version:
        """Return a version with a dot that no other write of the key has."""
        origin = self.origin
        counter = 1 + max(self._forgotten, held.vector.top(origin), context.top(origin))
        dot = storage_pb2.Dot(actor=origin, counter=counter)
        return Version(value=value, write_id=body.write_id, dot=dot)

    def _read_ns(self, held: Siblings, body: Body) -> int:
        if self._kind is not Versions.HLC or isinstance(body, storage_pb2.CompareAndSetRequest):
            return held.newest_ns()
        return max(held.newest_ns(), context_timestamp_ns(body.context))

    def _compare(self, held: Siblings, body: storage_pb2.CompareAndSetRequest) -> None:
        """Raise Conflict unless the key has the expected value.

        Requires ``home``: otherwise another leader could accept a concurrent compare-and-set.
        """
        if not self._home:
            raise InvalidRequest("compare-and-set needs a single leader per key: set home = true")
        values = [version.value for version in held.versions.values() if not version.tombstone]
        if values != ([body.expected] if body.HasField("expected") else []):
            raise Conflict(UNEXPECTED)

    def apply(self, key: str, made: Made) -> bool:
        """Apply a local write; return False if it lost to a newer stored version.

        That happens only with last-write-wins, and such a write need not be replicated.
        """
        stored = self.of(key)
        dot = (made.version.dot.actor, made.version.dot.counter)
        if dot in self.merge(key, made.write).versions:
            return True
        self.events.append(version_dropped(key, made.version, stored))
        return False

    # Deletes.

    def _note_tombstones(self, key: str, siblings: Siblings) -> None:
        # With wall clocks a later write may have an older timestamp than the delete, and only the
        # tombstone can reject it. So these tombstones are never purged.
        tombstones = {dot for dot, version in siblings.versions.items() if version.tombstone}
        if tombstones and self._kind is not Versions.LWW:
            self.deletes.note(key, tombstones)

    def forget(self, log: Log) -> None:
        """Purge the tombstones that are due."""
        due, newest_ns = self.deletes.due(log), 0
        for key, dots in due.items():
            stored, name = self.of(key), key.encode()
            tombstones = [stored.versions[dot] for dot in dots if dot in stored.versions]
            if not tombstones:
                continue
            live = {dot: version for dot, version in stored.versions.items() if dot not in dots}
            if live:
                # Keep the writes that were concurrent with the delete; drop only the tombstone.
                self.held[key] = Siblings(live, stored.vector, stored.seen)
                self.changes.append(Put(KEYS, name, encode(self.held[key])))
            else:
                del self.held[key]
                self.changes.append(Erase(KEYS, name, name + b"\0"))
            self._forgotten = max(self._forgotten, stored.vector.top(self.origin))
            newest_ns = max(newest_ns, stored.newest_ns())
            write_ids = [tombstone.write_id for tombstone in tombstones]
            purged = event_pb2.TombstonePurged(key=key, write_ids=write_ids)
            self.events.append(event_pb2.Event(tombstone_purged=purged))
        if due:
            # Ensure that no dot is reused, and that no later write gets an earlier timestamp.
            stamp_ns = self._versioning.timestamp_ns(0, newest_ns)
            self.changes.append(Put(META, FORGOTTEN, b"%d %d" % (self._forgotten, stamp_ns)))
