"""Deadline tracking for pending requests."""

from collections.abc import Container
from heapq import heappop, heappush
from typing import Generic, TypeVar

Key = TypeVar("Key", bound=int)

GRANULARITY_NS = 1_000_000


def earliest(*moments_ns: int | None) -> int | None:
    """Return the earliest of the given times, ignoring None; return None if no time is left."""
    first_ns: int | None = None
    for moment_ns in moments_ns:
        if moment_ns is not None and (first_ns is None or moment_ns < first_ns):
            first_ns = moment_ns
    return first_ns


class Deadlines(Generic[Key]):
    """Tracks the deadlines of pending requests, each identified by an integer key.

    The caller owns the ``waiting`` container. A deadline is ignored once its key has been removed
    from that container, and the key may be reused later. Deadlines are rounded up to a millisecond,
    so that thousands of requests a second share a few hundred heap entries.
    """

    def __init__(self, waiting: Container[Key]) -> None:
        self._waiting = waiting
        self._heap: list[int] = []  # the keys of ``_keys``
        self._keys: dict[int, list[Key]] = {}

    def add(self, deadline_ns: int, key: Key) -> None:
        grain = -(-deadline_ns // GRANULARITY_NS)
        keys = self._keys.get(grain)
        if keys is None:
            heappush(self._heap, grain)
            self._keys[grain] = [key]
        else:
            keys.append(key)

    def next_ns(self) -> int | None:
        heap = self._heap
        while heap:
            keys = self._keys[heap[0]]
            while keys:
                if keys[-1] in self._waiting:
                    return heap[0] * GRANULARITY_NS
                keys.pop()
            del self._keys[heappop(heap)]
        return None

    def take_expired(self, now_ns: int) -> list[Key]:
        due: list[Key] = []
        heap = self._heap
        while heap and heap[0] * GRANULARITY_NS <= now_ns:
            keys = self._keys.pop(heappop(heap))
            due.extend(dict.fromkeys(key for key in keys if key in self._waiting))
        return due
