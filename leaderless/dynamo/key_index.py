"""An index of keys by partition, so that a ring change need not visit every key."""

from collections import defaultdict
from collections.abc import Collection

from replication.values.tokens import HASH_BITS, cached_position, partition_of


class KeyIndex:
    """A set of keys, grouped by their partition of the ring."""

    def __init__(self, partitions: int) -> None:
        self._partitions = partitions
        self._keys: defaultdict[int, dict[str, None]] = defaultdict(dict)

    def add(self, key: str) -> None:
        # This is ``partition_of``, inlined because every insert pays for it.
        self._keys[cached_position(key) * self._partitions >> HASH_BITS][key] = None

    def discard(self, key: str) -> None:
        self._keys[partition_of(key, self._partitions)].pop(key, None)

    def keys(self, partition: int) -> Collection[str]:
        """Return the keys of ``partition``, oldest first. The result changes with the index."""
        return self._keys.get(partition, ())
