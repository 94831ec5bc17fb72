"""The local key-value store of a node, in memory and on disk.

A key is kept as the bytes that are stored and sent, and decoded when needed. So a read that gets
the same bytes from all replicas decodes nothing, and a large store is loaded fast.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Final

from leaderless.dynamo.merkle import MerkleForest
from leaderless.dynamo.ring import Ring
from replication.protocol import Erase, Put, Saved, Write
from replication.v1 import control_pb2
from replication.values.versions import EMPTY, Siblings, Versioning, decode, encode, without_value

SPACE: Final = "kv"
STAND_IN_SPACE: Final = "stand-in"  # keys held for their primaries, see ``hints``

# A decoded key takes about 2 KiB more than its bytes; 20,000 of them are 40 MiB.
DECODED_MAX: Final = 20_000
# Replicas are compared many times a second, and in a small store most keys are unchanged.
LISTED_MAX: Final = 1_000


class Replica:
    """A node's versions of each key. Changes are merges: nothing is ever overwritten."""

    def __init__(
        self, versioning: Versioning, space: str = SPACE, forest: MerkleForest | None = None
    ) -> None:
        self._versioning = versioning
        self._space = space
        self._forest = forest  # updated with every write; None without anti-entropy
        self._encoded: dict[str, bytes | None] = {}  # all keys; None: see ``_decoded``
        self._decoded: dict[str, Siblings] = {}  # of some keys
        self.changed: dict[str, None] = {}  # since the last call of ``writes``
        self._dropped: set[str] = set()  # changed keys that were dropped; some may be stored again
        self._listed: dict[str, control_pb2.KeyContents] = {}  # cache for ``contents``
        self._listed_ring: Ring | None = None  # the ring that the cache is valid for

    def __len__(self) -> int:
        return len(self._encoded)

    def __contains__(self, key: str) -> bool:
        return key in self._encoded

    def keys(self) -> Iterable[str]:
        """Return every key, in no order."""
        return self._encoded

    def load(self, saved: Saved) -> None:
        """Restore the saved keys."""
        stored = {key.decode(): encoded for key, encoded in saved.scan(self._space)}
        self._encoded.update(stored)
        if self._forest is not None:
            self._forest.load(stored)

    def siblings(self, key: str) -> Siblings:
        """Return the versions of ``key``, EMPTY for none."""
        siblings = self._decoded.get(key)
        if siblings is None:
            encoded = self._encoded.get(key)
            if encoded is None:
                return EMPTY
            if len(self._decoded) >= DECODED_MAX:
                self._forget_decoded()
            siblings = self._decoded[key] = decode(encoded)
        return siblings

    def encoded(self, key: str) -> bytes:
        """Return the versions of ``key`` as bytes, empty for none."""
        encoded = self._encoded.get(key)
        if encoded is None:
            if key not in self._encoded:
                return b""
            encoded = self._encoded[key] = encode(self._decoded[key])
        return encoded

    def merge(self, key: str, incoming: Siblings, encoded: bytes) -> tuple[Siblings, Siblings]:
        """Merge ``incoming`` into ``key``; return the versions before and after.

        Both are the same object if nothing changed; otherwise ``writes`` has the change.
        """
        stored = self.siblings(key)
        merged = self._versioning.merge(stored, incoming)
        if merged is not stored:
            self._encoded[key] = encoded if merged is incoming else None
            self._decoded[key] = merged
            self.changed[key] = None
            self._listed.pop(key, None)
        return stored, merged

    def is_written(self, key: str) -> bool:
        """Return whether ``writes`` has returned the current versions of ``key``."""
        return key not in self.changed

    def drop(self, key: str) -> None:
        """Forget ``key`` and its vector, so that a later copy of it counts as new."""
        del self._encoded[key]
        self._decoded.pop(key, None)
        self._listed.pop(key, None)
        self.changed[key] = None
        self._dropped.add(key)

    def writes(self) -> list[Write]:
        """Return and clear the writes that must be durable before messages are sent."""
        if not self.changed:
            return []
        if self._forest is not None:
            for key in self.changed:
                self._forest.update(key, self.encoded(key))
        names = [(key, key.encode()) for key in self.changed]
        writes: list[Write] = []
        if self._dropped:
            erased = [name for key, name in names if key in self._dropped]
            writes += [Erase(self._space, name, name + b"\0") for name in erased]
            self._dropped = set()
            names = [(key, name) for key, name in names if key in self._encoded]
        writes += [Put(self._space, name, self.encoded(key)) for key, name in names]
        self.changed = {}
        if len(self._decoded) > DECODED_MAX:
            self._forget_decoded()
        return writes

    def _forget_decoded(self) -> None:
        for key in self.changed:
            self.encoded(key)
        self._decoded = {}

    def contents(
        self, ring: Ring, stands_in: Callable[[str], bool]
    ) -> Iterator[control_pb2.KeyContents]:
        """Yield every key with its replicas and its versions without values, in order of keys.

        ``stands_in`` returns whether a key is held for other nodes. The yielded objects are cached:
        the caller must not modify them.
        """
        if ring is not self._listed_ring:
            self._listed, self._listed_ring = {}, ring
        for key in sorted(self._encoded):
            entry, stand_in = self._listed.get(key), stands_in(key)
            if entry is None or entry.stand_in != stand_in:
                # Bypass ``siblings``, which would cache every decoded key.
                siblings = self._decoded.get(key) or decode(self.encoded(key))
                entry = control_pb2.KeyContents(
                    key=key,
                    owners=ring.preference(key),
                    versions=[without_value(version) for version in siblings.distinct()],
                    stand_in=stand_in,
                )
                if len(self._listed) < LISTED_MAX:
                    self._listed[key] = entry
            yield entry
