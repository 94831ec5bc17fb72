"""What one leader holds of each key, and how it makes a write of what a client asks."""

from dataclasses import dataclass
from typing import Final, TypeAlias

from leader.multi_leader.deletes import Deletes
from leader.multi_leader.log import META, Log, numbers
from leader.multi_leader.settings import MultiLeaderSettings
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
    """A write with its dot, and what its writer has seen after it."""

    version: Version
    write: Siblings
    seen: VersionVector


class Keys:
    """All keys of one leader. What has changed is in ``changes`` until somebody persists it."""

    def __init__(self, settings: MultiLeaderSettings, peers: int) -> None:
        self._home = settings.home
        # With one leader for each key every write follows the last one, and no clock is asked.
        self._kind = Versions.DVV if settings.home else settings.versions
        self._versioning = versioning(self._kind)
        self.held: dict[str, Siblings] = {}
        self.deletes = Deletes(peers)
        self.origin = ""  # names the dots of this leader
        self._forgotten = 0  # dots of this leader that no vector here tells of any more
        self.changes: list[Write] = []
        self.merged: dict[str, Siblings] = {}  # keys that changed in this turn
        self.last_write_wins = not self._kind.keeps_siblings
        self.events: list[event_pb2.Event] = []

    def load(self, saved: Saved, origin: str) -> None:
        """Take over what was durable."""
        self.origin = origin
        for key, data in saved.scan(KEYS):
            self.held[key.decode()] = siblings = decode(data)
            self._note_tombstones(key.decode(), siblings)
        # Only earlier versions write it: there, parts of a copy came into force one by one.
        copied = messages.News.FromString(saved.get(META, COPIED) or b"")
        self.deletes.copied = numbers(copied.applied)
        forgotten = saved.get(META, FORGOTTEN)
        if forgotten is not None:
            self._forgotten, newest_ns = map(int, forgotten.split())
            self._versioning.timestamp_ns(0, newest_ns)

    def of(self, key: str) -> Siblings:
        """Return what is known of ``key``."""
        return self.held.get(key, EMPTY)

    def context(self, key: str, seen: VersionVector, versions: Siblings) -> bytes:
        """Return the context of a client that has seen ``seen`` of ``key``."""
        newest_ns = versions.newest_ns() if self._kind is Versions.HLC else 0
        return encode_context(key, seen, newest_ns)

    def merge(self, key: str, incoming: Siblings) -> Siblings:
        """Merge ``incoming`` into what is held, and return what is held then."""
        held = self.of(key)
        after = self._versioning.merge(held, incoming)
        if after is not held:
            self.held[key] = self.merged[key] = after
            self.changes.append(Put(KEYS, key.encode(), encode(after)))
            self.events += change_events(key, held, after)
            self._note_tombstones(key, after)
        return after

    # Writes of clients.

    def make(self, wall_ns: int, body: Body) -> Made:
        """Return the write that a request asks for. Nothing is changed yet.

        One that is still here is recognised and keeps its dot. Raises an OperationError.
        """
        held = self.of(body.key)
        if isinstance(body, storage_pb2.CompareAndSetRequest):
            self._compare(held, body)
            context = held.seen
        else:
            context = decode_context(body.key, body.context)
            if self._home:
                context = context.join(held.seen)  # a put replaces whatever it finds
        if isinstance(body, storage_pb2.PutRequest) and body.update:
            return self._make_update(held, body, context)
        version = held.holding(body.write_id)
        if version is None:
            if self._versioning.staying(held, context) >= SIBLINGS_MAX:
                raise InvalidRequest(
                    f"the key has {len(held.versions)} siblings: read it, and write with the "
                    "context of that read"
                )
            value = b"" if isinstance(body, storage_pb2.DeleteRequest) else body.value
            version = self._version(body, value, held, context)
            version.tombstone = isinstance(body, storage_pb2.DeleteRequest)
            version.timestamp_ns = self._versioning.timestamp_ns(wall_ns, self._read_ns(held, body))
        return Made(version, *self._versioning.accept(held, version, context))

    def _make_update(
        self, held: Siblings, body: storage_pb2.PutRequest, context: VersionVector
    ) -> Made:
        """Return a change of a counter or a set, which all leaders merge."""
        merged.require_form(body)
        if body.update == merged.REMOVE and not held.vector.includes(context):
            raise Overloaded("this leader has not heard of what is to be removed: try again")
        version = merged.recognised(held, body, self.origin)
        if version is None:
            version = self._version(body, merged.value_of(held, body, self.origin), held, context)
            version.update = body.update
            version.tombstone = body.update == merged.REMOVE
        write = merged.write_of(held, version, body.value, context)
        # A counter's version stands for increments that this writer has not read.
        dot = version.dot
        counts = body.update == merged.INCREMENT
        return Made(version, write, context if counts else context.with_dot(dot.actor, dot.counter))

    def _version(self, body: Body, value: bytes, held: Siblings, context: VersionVector) -> Version:
        """Return a version with a dot that names no other write of the key."""
        origin = self.origin
        counter = 1 + max(self._forgotten, held.vector.top(origin), context.top(origin))
        dot = storage_pb2.Dot(actor=origin, counter=counter)
        return Version(value=value, write_id=body.write_id, dot=dot)

    def _read_ns(self, held: Siblings, body: Body) -> int:
        if self._kind is not Versions.HLC or isinstance(body, storage_pb2.CompareAndSetRequest):
            return held.newest_ns()
        return max(held.newest_ns(), context_timestamp_ns(body.context))

    def _compare(self, held: Siblings, body: storage_pb2.CompareAndSetRequest) -> None:
        """Refuse it unless the key holds what is expected.

        Without a home another leader may have given the key away at the same time.
        """
        if not self._home:
            raise InvalidRequest("compare-and-set needs one leader for each key: home = true")
        values = [each.value for each in held.versions.values() if not each.tombstone]
        if values != ([body.expected] if body.HasField("expected") else []):
            raise Conflict(UNEXPECTED)

    def apply(self, key: str, made: Made) -> bool:
        """Apply a write of this leader; False if it was older than what is here.

        That can be where the last write wins, and the others need not hear of it.
        """
        held = self.of(key)
        dot = (made.version.dot.actor, made.version.dot.counter)
        if dot in self.merge(key, made.write).versions:
            return True
        self.events.append(version_dropped(key, made.version, held))
        return False

    # Deletes.

    def _note_tombstones(self, key: str, siblings: Siblings) -> None:
        # By a wall clock a later write may be dated before the delete: only the tombstone knows.
        tombstones = {dot for dot, each in siblings.versions.items() if each.tombstone}
        if tombstones and self._kind is not Versions.LWW:
            self.deletes.note(key, tombstones)

    def forget(self, log: Log) -> None:
        """Forget the tombstones that may go."""
        gone, newest_ns = self.deletes.due(log), 0
        for key, dots in gone.items():
            held, name = self.of(key), key.encode()
            tombstones = [held.versions[dot] for dot in dots if dot in held.versions]
            if not tombstones:
                continue
            live = {dot: each for dot, each in held.versions.items() if dot not in dots}
            if live:
                # Somebody wrote who did not know of the delete: that stays, the delete need not.
                self.held[key] = Siblings(live, held.vector, held.seen)
                self.changes.append(Put(KEYS, name, encode(self.held[key])))
            else:
                del self.held[key]
                self.changes.append(Erase(KEYS, name, name + b"\0"))
            self._forgotten = max(self._forgotten, held.vector.top(self.origin))
            newest_ns = max(newest_ns, held.newest_ns())
            write_ids = [each.write_id for each in tombstones]
            purged = event_pb2.TombstonePurged(key=key, write_ids=write_ids)
            self.events.append(event_pb2.Event(tombstone_purged=purged))
        if gone:
            # A dot that was given away is never given again, and no later write is dated before.
            stamp_ns = self._versioning.timestamp_ns(0, newest_ns)
            self.changes.append(Put(META, FORGOTTEN, b"%d %d" % (self._forgotten, stamp_ns)))
