"""The local key-value store of a node, in memory and on disk.

A key is kept as the bytes that are stored and sent, and decoded when needed. So a read that gets
the same bytes from all replicas decodes nothing, and a large store is loaded fast.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Final

from leaderless.dynamo.key_index import KeyIndex
from leaderless.dynamo.merkle import MerkleForest
from leaderless.dynamo.ring import Ring
from leaderless.dynamo.settings import DynamoSettings
from replication.node.version_changes import (
    Merged,
    Superseded,
    VersionChanges,
    describe_keys,
    describe_merge,
    write_id_of,
)
from replication.protocol import Erase, NodeId, Put, Saved, Write
from replication.v1 import control_pb2
from replication.values.contents import SMALL_STORE_KEYS_MAX, keys_in_order
from replication.values.sharing import shared
from replication.values.versions import (
    EMPTY_SIBLINGS,
    Siblings,
    Versioning,
    decode,
    encode,
    without_value,
)

SPACE: Final = "kv"
FALLBACK_SPACE: Final = "stand-in"  # keys held for their primaries, see ``hints``


class ReplicaStore:
    """A node's local store of the versions of each key. Writes are merged, never overwritten."""

    def __init__(
        self,
        versioning: Versioning,
        settings: DynamoSettings,
        space: str = SPACE,
        forest: MerkleForest | None = None,
    ) -> None:
        self.primary: NodeId | None = None  # the node, if this store holds the keys that it owns
        self.index = KeyIndex(settings.partitions)
        self._settings = settings
        self._versioning = versioning
        self._space = space
        self._version_changes: VersionChanges | None = None
        self._forest = forest  # updated with every write; None without anti-entropy
        self._encoded: dict[str, bytes | None] = {}  # all keys; None: see ``_decoded``
        self._decoded: dict[str, Siblings] = {}  # of some keys
        self.changed: dict[str, None] = {}  # since the last call of ``take_writes``
        self._dropped: set[str] = set()  # changed keys that were dropped; some may be stored again
        # For ``contents``: each key's entry, and the listed keys that may be held for other nodes.
        self._contents_cache: dict[str, control_pb2.KeyContents] = {}
        self._foreign_keys: set[str] = set()
        self._listing: list[control_pb2.KeyContents] | None = None  # those entries, sorted by key
        self._contents_cache_ring: Ring | None = None  # the ring that the cache is valid for

    def __len__(self) -> int:
        return len(self._encoded)

    def __contains__(self, key: str) -> bool:
        return key in self._encoded

    def keys(self) -> Iterable[str]:
        """Return every key, in no order."""
        return self._encoded

    def load(self, saved: Saved) -> None:
        stored = {key.decode(): encoded for key, encoded in saved.scan(self._space)}
        self._encoded.update(stored)
        for key in stored:
            self.index.add(key)
        if self._forest is not None:
            self._forest.load(stored)

    def report_versions(self, changes: VersionChanges) -> list[Merged]:
        """Append to ``changes`` from now on, and return what is stored so far."""
        self._version_changes = changes
        return describe_keys(((key, self.siblings(key)) for key in self._encoded), self._space)

    def report_superseded(self, key: str, theirs: Siblings) -> None:
        """Report that the versions of ``key`` on another node include or supersede these."""
        if self._version_changes is not None:
            successors = [(dot, write_id_of(version)) for dot, version in theirs.versions.items()]
            self._version_changes.append(Superseded(key, successors, self._space))

    def siblings(self, key: str) -> Siblings:
        """Return the versions of ``key``, or ``EMPTY_SIBLINGS`` if it has none."""
        siblings = self._decoded.get(key)
        if siblings is None:
            encoded = self._encoded.get(key)
            if encoded is None:
                return EMPTY_SIBLINGS
            if len(self._decoded) >= self._settings.decoded_keys_max:
                self._evict_decoded()
            siblings = self._decoded[key] = decode(encoded)
        return siblings

    def encoded_versions(self, key: str) -> bytes:
        """Return the versions of ``key`` as bytes, empty for none."""
        encoded = self._encoded.get(key)
        if encoded is None:
            if key not in self._encoded:
                return b""
            encoded = self._encoded[key] = shared(encode(self._decoded[key]))
        return encoded

    def merge(self, key: str, incoming: Siblings, encoded: bytes) -> tuple[Siblings, Siblings]:
        """Merge ``incoming`` into the versions of ``key``; return the versions before and after.

        If nothing changed, the same object is returned twice. Otherwise the next ``take_writes``
        includes the change.
        """
        stored = self._decoded.get(key) or self.siblings(key)
        merged = self._versioning.merge(stored, incoming)
        if self._version_changes is not None:
            self._version_changes.append(describe_merge(key, incoming, merged, self._space))
        if merged is not stored:
            is_new = stored is EMPTY_SIBLINGS
            if is_new:
                self.index.add(key)
            self._encoded[key] = shared(encoded) if merged is incoming else None
            if (
                not is_new
                or merged is not incoming
                or len(self._encoded) <= self._settings.small_store_keys_max
            ):
                self._decoded[key] = merged
            self.changed[key] = None
            self._contents_cache.pop(key, None)
        return stored, merged

    def is_flushed(self, key: str) -> bool:
        """Return whether ``take_writes`` has already handed the key's versions to the disk."""
        return key not in self.changed

    def drop(self, key: str) -> None:
        """Delete ``key`` and its version vector, so that a copy received later counts as new."""
        del self._encoded[key]
        self.index.discard(key)
        self._decoded.pop(key, None)
        self._contents_cache.pop(key, None)
        self._foreign_keys.discard(key)
        self._listing = None
        self.changed[key] = None
        self._dropped.add(key)
        if self._version_changes is not None:
            self._version_changes.append(Merged(key, (), [], self._space))

    def take_writes(self) -> list[Write]:
        """Return disk writes for the keys changed since the last call; update the Merkle trees.

        The writes must be durable before messages that depend on them are sent.
        """
        writes: list[Write] = []
        for key in self.changed:
            name, encoded = key.encode(), self._encoded.get(key) or self.encoded_versions(key)
            if self._forest is not None:
                self._forest.update(key, encoded)
            if key in self._dropped:
                writes.append(Erase(self._space, name, name + b"\0"))
            if key in self._encoded:
                writes.append(Put(self._space, name, encoded))
        self._dropped.clear()
        self.changed = {}
        if len(self._decoded) > self._settings.decoded_keys_max:
            self._evict_decoded()
        return writes

    def _evict_decoded(self) -> None:
        excess = len(self._decoded) - self._settings.decoded_keys_max
        for key in list(islice(self._decoded, excess + self._settings.evicted_keys_per_step)):
            if key in self.changed:
                self.encoded_versions(key)
            del self._decoded[key]

    def contents(
        self, ring: Ring, is_fallback_copy: Callable[[str], bool]
    ) -> Iterator[control_pb2.KeyContents]:
        """Yield each stored key in sorted order, with its owners and its version metadata.

        ``is_fallback_copy`` returns whether a key is held for other nodes, which a key that
        ``primary`` owns never is. The yielded objects are cached: the caller must not modify them.
        """
        if ring is not self._contents_cache_ring:
            self._contents_cache, self._foreign_keys, self._contents_cache_ring = {}, set(), ring
        cache = self._contents_cache
        work = len(self._encoded) - len(cache) + len(self._foreign_keys)
        if work > SMALL_STORE_KEYS_MAX or len(self._encoded) > self._settings.contents_cache_keys:
            # A key may be dropped during the listing.
            keys = (key for key in keys_in_order(self._encoded) if key in self._encoded)
            return (self._list_key(key, ring, is_fallback_copy) for key in keys)
        # Replicas are compared again and again until they converge, so visit only what has changed.
        changed = self._encoded.keys() - cache.keys() if len(cache) < len(self._encoded) else set()
        for key in changed | self._foreign_keys:
            self._list_key(key, ring, is_fallback_copy)
        if self._listing is None:
            self._listing = [*map(cache.__getitem__, sorted(cache))]
        return iter(self._listing)

    def _list_key(
        self, key: str, ring: Ring, is_fallback_copy: Callable[[str], bool]
    ) -> control_pb2.KeyContents:
        cache = self._contents_cache
        entry = cache.get(key)
        if entry is None or (key in self._foreign_keys and entry.stand_in != is_fallback_copy(key)):
            # Bypass ``siblings``, which would cache every decoded key.
            siblings = self._decoded.get(key) or decode(self.encoded_versions(key))
            entry = control_pb2.KeyContents(
                key=key,
                owners=ring.preference_list(key),
                versions=[without_value(version) for version in siblings.distinct_versions()],
                stand_in=is_fallback_copy(key),
            )
            has_room = key in cache or len(cache) < self._settings.contents_cache_keys
            # Another listing may have begun with a newer ring.
            if has_room and ring is self._contents_cache_ring:
                cache[key], self._listing = entry, None
                if entry.stand_in or self.primary not in ring.owners(key):
                    self._foreign_keys.add(key)
        return entry
