"""The in-memory index of one space of a store: its keys in order, and their values or positions."""

from bisect import bisect_left, insort
from collections.abc import Iterator
from itertools import chain
from typing import TypeAlias
from zlib import crc32

RECORD_OVERHEAD_BYTES = 10  # of one put in the log, in addition to its key and value
BUCKET_KEYS_MAX = 1024


class Extent:
    """A large value, which is in memory only until the store has written it to its log."""

    __slots__ = ("checksum", "offset", "size", "unwritten")

    def __init__(self, value: bytes) -> None:
        self.unwritten: bytes | None = value
        self.offset = 0
        self.size = len(value)
        self.checksum = crc32(value)

    def __len__(self) -> int:
        return self.size

    def mark_written(self, offset: int) -> None:
        # In this order, another thread always finds the value in one of the two places.
        self.offset = offset
        self.unwritten = None


StoredValue: TypeAlias = bytes | Extent


class SortedKeys:
    """A sorted set in buckets of bounded size, so that no change moves or sorts all keys."""

    __slots__ = ("_buckets", "_last_keys")

    def __init__(self) -> None:
        self._buckets: list[list[bytes]] = []
        self._last_keys: list[bytes] = []

    def __iter__(self) -> Iterator[bytes]:
        """Yield the keys in order, also while another thread changes the set.

        A key that is added or removed meanwhile may be omitted; no other key is.
        """
        # A bucket that is split stays as it was, and each of these copies is atomic.
        return chain.from_iterable(map(list.copy, self._buckets.copy()))

    def add(self, key: bytes) -> None:
        """Add a key that is not in the set. Ascending keys, as in a log, need no search."""
        buckets, last_keys = self._buckets, self._last_keys
        if not buckets:
            buckets.append([key])
            last_keys.append(key)
            return
        if key > last_keys[-1]:
            number = len(buckets) - 1
            buckets[number].append(key)
            last_keys[number] = key
        else:
            number = bisect_left(last_keys, key)
            insort(buckets[number], key)
        bucket = buckets[number]
        if len(bucket) > BUCKET_KEYS_MAX:
            half = len(bucket) // 2
            buckets[number : number + 1] = bucket[:half], bucket[half:]
            last_keys.insert(number, bucket[half - 1])

    def pop_range(self, start: bytes, end: bytes | None) -> list[bytes]:
        """Remove and return the keys in [start, end), or all from ``start`` on."""
        buckets, last_keys = self._buckets, self._last_keys
        removed: list[bytes] = []
        number = bisect_left(last_keys, start)
        while number < len(buckets) and (end is None or buckets[number][0] < end):
            bucket = buckets[number]
            first = bisect_left(bucket, start)
            last = len(bucket) if end is None else bisect_left(bucket, end, first)
            removed += bucket[first:last]
            del bucket[first:last]
            if bucket:
                last_keys[number] = bucket[-1]
                number += 1
            else:
                del buckets[number], last_keys[number]
        return removed


class SortedMap:
    """An ordered map from byte keys to values."""

    __slots__ = ("_keys", "live_bytes", "values")

    def __init__(self) -> None:
        self.values: dict[bytes, StoredValue] = {}
        self.live_bytes = 0  # size of these pairs in a freshly compacted log
        self._keys = SortedKeys()

    def put(self, key: bytes, value: StoredValue) -> None:
        values = self.values
        old = values.get(key)
        values[key] = value
        if old is not None:
            self.live_bytes += len(value) - len(old)
            return
        self.live_bytes += RECORD_OVERHEAD_BYTES + len(key) + len(value)
        self._keys.add(key)

    def erase(self, start: bytes, end: bytes | None) -> None:
        """Remove the keys in [start, end). If ``end`` is None, remove all from ``start`` on."""
        keys = self._keys.pop_range(start, end)
        value_bytes = sum(map(len, map(self.values.pop, keys)))
        self.live_bytes -= RECORD_OVERHEAD_BYTES * len(keys) + sum(map(len, keys)) + value_bytes

    def scan(self) -> Iterator[tuple[bytes, StoredValue]]:
        """Yield the pairs in order. Of changes made meanwhile, it may show any part."""
        values = self.values
        for key in self._keys:
            if (value := values.get(key)) is not None:
                yield key, value
