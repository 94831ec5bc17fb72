"""The key-value state of one leader, and the conversion of client requests into versions."""

from dataclasses import dataclass
from typing import Final

from leader.multi_leader.log import META, Log, vector_from_messages
from leader.multi_leader.settings import MultiLeaderSettings
from leader.multi_leader.tombstones import TombstoneCollector
from leader.v1 import multi_leader_pb2 as messages
from replication.errors import Conflict, InvalidRequest, TryAgain
from replication.node.version_changes import Restored, VersionChanges, describe_keys, describe_merge
from replication.protocol import Erase, Put, Saved, Write
from replication.v1 import event_pb2, storage_pb2
from replication.values import counters_and_sets as merged
from replication.values.versions import (
    EMPTY_SIBLINGS,
    Siblings,
    Version,
    Versions,
    VersionVector,
    context_timestamp_ns,
    decode,
    decode_context,
    encode,
    encode_context,
    make_versioning,
    sibling_change_events,
    version_dropped_event,
)
from replication.values.write_ids import SingleKeyWrite, require_retry_of

KEYS: Final = "kv"
PARTIAL_SNAPSHOT_KEY: Final = b"copied"
PURGE_MARK_KEY: Final = b"forgotten"
SIBLINGS_MAX: Final = 100
VALUE_MISMATCH_MESSAGE: Final = "the key does not hold the expected value"


@dataclass(frozen=True, slots=True)
class PreparedWrite:
    """A client's write that has been given a version but has not been applied yet."""

    version: Version
    write: Siblings  # to merge into the key
    seen: VersionVector  # the client's causal context after the write


class KeyStore:
    """All keys of one leader. Disk writes accumulate in ``changes`` for the core to persist."""

    def __init__(self, settings: MultiLeaderSettings, peers: int) -> None:
        self._home = settings.home
        # With one leader per key, every write follows the previous one, so no clock is needed.
        self._kind = Versions.DVV if settings.home else settings.versions
        self._versioning = make_versioning(self._kind)
        self.siblings_by_key: dict[str, Siblings] = {}
        self.tombstones = TombstoneCollector(peers)
        self.origin = ""  # the actor in this leader's dots
        self._purged_counter = 0  # highest own dot counter of any key with a purged tombstone
        self.changes: list[Write] = []
        self.changed_keys: dict[str, Siblings] = {}  # keys that changed in this turn
        self.last_write_wins = not self._kind.keeps_siblings
        self.events: list[event_pb2.Event] = []
        self.version_changes: VersionChanges | None = None

    def load(self, saved: Saved, origin: str) -> None:
        """Restore the keys and the tombstone state from disk; ``origin`` is this leader's ID."""
        self.origin = origin
        for key, data in saved.scan(KEYS):
            self.siblings_by_key[key.decode()] = siblings = decode(data)
            self._track_tombstones(key.decode(), siblings)
        if self.version_changes is not None:
            self.version_changes.append(Restored(describe_keys(self.siblings_by_key.items())))
        # Only older releases write this record: they installed snapshot pages one by one.
        copied = messages.News.FromString(saved.get(META, PARTIAL_SNAPSHOT_KEY) or b"")
        self.tombstones.snapshot_up_to = vector_from_messages(copied.applied)
        forgotten = saved.get(META, PURGE_MARK_KEY)
        if forgotten is not None:
            self._purged_counter, newest_ns = map(int, forgotten.split())
            self._versioning.timestamp_ns(0, newest_ns)

    def siblings_of(self, key: str) -> Siblings:
        return self.siblings_by_key.get(key, EMPTY_SIBLINGS)

    def client_context(self, key: str, seen: VersionVector, versions: Siblings) -> bytes:
        """Encode the causal context that a client receives for ``key`` and sends with a write.

        ``seen`` is the version vector of the writes that the client has seen.
        """
        newest_ns = versions.newest_timestamp_ns() if self._kind is Versions.HLC else 0
        return encode_context(key, seen, newest_ns)

    def merge(self, key: str, incoming: Siblings) -> Siblings:
        stored = self.siblings_of(key)
        after = self._versioning.merge(stored, incoming)
        self._report_change(key, incoming, after)
        if after is not stored:
            self.siblings_by_key[key] = self.changed_keys[key] = after
            self.changes.append(Put(KEYS, key.encode(), encode(after)))
            self.events += sibling_change_events(key, stored, after)
            self._track_tombstones(key, after)
        return after

    def _report_change(self, key: str, incoming: Siblings, after: Siblings) -> None:
        if self.version_changes is not None:
            self.version_changes.append(describe_merge(key, incoming, after))

    # Client writes.

    def prepare_write(self, wall_ns: int, body: SingleKeyWrite) -> PreparedWrite:
        """Build the write for a request, without applying it.

        A retry of a write that is still stored keeps its dot. Raises OperationError.
        """
        stored = self.siblings_of(body.key)
        if isinstance(body, storage_pb2.CompareAndSetRequest):
            self._check_expected_value(stored, body)
            context = stored.seen
        else:
            context = decode_context(body.key, body.context)
            if self._home:
                context = context.join(stored.seen)  # a put supersedes all stored versions
        if isinstance(body, storage_pb2.PutRequest) and body.update:
            return self._prepare_crdt_update(stored, body, context)
        version = stored.find_write(body.write_id)
        if version is not None:
            require_retry_of(version, body)
        else:
            if self._versioning.count_surviving_siblings(stored, context) >= SIBLINGS_MAX:
                raise InvalidRequest(
                    f"the key has {len(stored.versions)} siblings: read it, and write with the "
                    "context of that read"
                )
            value = b"" if isinstance(body, storage_pb2.DeleteRequest) else body.value
            version = self._new_version(body, value, stored, context)
            version.tombstone = isinstance(body, storage_pb2.DeleteRequest)
            version.timestamp_ns = self._versioning.timestamp_ns(
                wall_ns, self._newest_seen_ns(stored, body)
            )
        return PreparedWrite(version, *self._versioning.accept_write(stored, version, context))

    def _prepare_crdt_update(
        self, stored: Siblings, body: storage_pb2.PutRequest, context: VersionVector
    ) -> PreparedWrite:
        """Build an update of a counter or a set (CRDTs), which all leaders merge."""
        merged.validate_update(body)
        if body.update == merged.REMOVE and not stored.vector.includes(context):
            raise TryAgain("this leader has not yet seen the element to remove: try again")
        version = merged.find_applied_update(stored, body, self.origin)
        if version is not None:
            require_retry_of(version, body)
        else:
            value = merged.updated_value(stored, body, self.origin)
            version = self._new_version(body, value, stored, context)
            version.update = body.update
            version.tombstone = body.update == merged.REMOVE
        write = merged.build_update_write(stored, version, body.value, context)
        # A counter's version includes increments that this writer has not read.
        dot = version.dot
        counts = body.update == merged.INCREMENT
        seen = context if counts else context.with_dot(dot.actor, dot.counter)
        return PreparedWrite(version, write, seen)

    def _new_version(
        self, body: SingleKeyWrite, value: bytes, stored: Siblings, context: VersionVector
    ) -> Version:
        """Create the version for a write, with a dot (origin, counter) unique to its key."""
        origin = self.origin
        counter = 1 + max(
            self._purged_counter, stored.vector.max_counter(origin), context.max_counter(origin)
        )
        dot = storage_pb2.Dot(actor=origin, counter=counter)
        return Version(value=value, write_id=body.write_id, dot=dot)

    def _newest_seen_ns(self, stored: Siblings, body: SingleKeyWrite) -> int:
        if self._kind is not Versions.HLC or isinstance(body, storage_pb2.CompareAndSetRequest):
            return stored.newest_timestamp_ns()
        return max(stored.newest_timestamp_ns(), context_timestamp_ns(body.context))

    def _check_expected_value(
        self, stored: Siblings, body: storage_pb2.CompareAndSetRequest
    ) -> None:
        """Raise Conflict unless the key has the expected value.

        Requires ``home``: otherwise another leader could accept a concurrent compare-and-set.
        """
        if not self._home:
            raise InvalidRequest("compare-and-set needs a single leader per key: set home = true")
        values = [version.value for version in stored.versions.values() if not version.tombstone]
        if values != ([body.expected] if body.HasField("expected") else []):
            raise Conflict(VALUE_MISMATCH_MESSAGE)

    def apply_write(self, key: str, prepared: PreparedWrite) -> bool:
        """Apply a local write; return False if it lost to a newer stored version.

        That happens only with last-write-wins, and such a write need not be replicated.
        """
        stored = self.siblings_of(key)
        dot = (prepared.version.dot.actor, prepared.version.dot.counter)
        if dot in self.merge(key, prepared.write).versions:
            return True
        self.events.append(version_dropped_event(key, prepared.version, stored))
        return False

    # Deletes.

    def _track_tombstones(self, key: str, siblings: Siblings) -> None:
        # With wall clocks a later write may have an older timestamp than the delete, and only the
        # tombstone can reject it. So these tombstones are never purged.
        tombstones = {dot for dot, version in siblings.versions.items() if version.tombstone}
        if tombstones and self._kind is not Versions.LWW:
            self.tombstones.add_tombstones(key, tombstones)

    def discard(self, key: str) -> None:
        """Drop a key whose tombstone the other leaders have purged, as if this one had too."""
        stored = self.siblings_by_key[key]
        self._remove(key)
        self._purged_counter = max(self._purged_counter, stored.vector.max_counter(self.origin))
        self._store_purge_mark(stored.newest_timestamp_ns())

    def _remove(self, key: str) -> None:
        del self.siblings_by_key[key]
        self._report_change(key, EMPTY_SIBLINGS, EMPTY_SIBLINGS)
        # A delete that arrived in this turn must still be reported as stored.
        self.changed_keys.setdefault(key, EMPTY_SIBLINGS)
        name = key.encode()
        self.changes.append(Erase(KEYS, name, name + b"\0"))

    def purge_tombstones(self, log: Log) -> None:
        """Purge the tombstones that all leaders have, once no older write can still arrive."""
        due, newest_ns = self.tombstones.take_purgeable(log), 0
        for key, dots in due.items():
            stored, name = self.siblings_of(key), key.encode()
            tombstones = [stored.versions[dot] for dot in dots if dot in stored.versions]
            if not tombstones:
                continue
            live = {dot: version for dot, version in stored.versions.items() if dot not in dots}
            if live:
                # Keep the writes that were concurrent with the delete; drop only the tombstone.
                self.siblings_by_key[key] = Siblings(live, stored.vector, stored.seen)
                self._report_change(key, EMPTY_SIBLINGS, self.siblings_by_key[key])
                self.changes.append(Put(KEYS, name, encode(self.siblings_by_key[key])))
                self.changed_keys[key] = self.siblings_by_key[key]
            else:
                self._remove(key)
            self._purged_counter = max(self._purged_counter, stored.vector.max_counter(self.origin))
            newest_ns = max(newest_ns, stored.newest_timestamp_ns())
            write_ids = [tombstone.write_id for tombstone in tombstones]
            purged = event_pb2.TombstonePurged(key=key, write_ids=write_ids)
            self.events.append(event_pb2.Event(tombstone_purged=purged))
        if due:
            self._store_purge_mark(newest_ns)

    def _store_purge_mark(self, newest_ns: int) -> None:
        """Ensure that no dot is reused, and that no later write gets an earlier timestamp."""
        stamp_ns = self._versioning.timestamp_ns(0, newest_ns)
        mark = b"%d %d" % (self._purged_counter, stamp_ns)
        self.changes.append(Put(META, PURGE_MARK_KEY, mark))
