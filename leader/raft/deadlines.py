"""Deadline tracking for pending requests."""

from collections.abc import Container
from heapq import heappop, heappush
from typing import Generic, TypeVar

Key = TypeVar("Key", bound=int)

GRAIN_NS = 1_000_000


def earliest(*moments_ns: int | None) -> int | None:
    """Return the earliest of the given moments, None if there is none."""
    first_ns: int | None = None
    for moment_ns in moments_ns:
        if moment_ns is not None and (first_ns is None or moment_ns < first_ns):
            first_ns = moment_ns
    return first_ns


class Deadlines(Generic[Key]):
    """Deadlines of the keys in ``waiting``; a key that has left it no longer counts.

    A key may come back once it has left. Deadlines are rounded up, so that thousands of requests a
    second share a few hundred heap entries.
    """

    def __init__(self, waiting: Container[Key]) -> None:
        self._waiting = waiting
        self._heap: list[int] = []  # the keys of ``_keys``
        self._keys: dict[int, list[Key]] = {}

    def add(self, deadline_ns: int, key: Key) -> None:
        """Note that ``key`` has to be answered by ``deadline_ns``."""
        grain = -(-deadline_ns // GRAIN_NS)
        keys = self._keys.get(grain)
        if keys is None:
            heappush(self._heap, grain)
            self._keys[grain] = [key]
        else:
            keys.append(key)

    def next_ns(self) -> int | None:
        """Return when ``due`` next has something to return, None if nothing waits."""
        heap = self._heap
        while heap:
            keys = self._keys[heap[0]]
            while keys:
                if keys[-1] in self._waiting:
                    return heap[0] * GRAIN_NS
                keys.pop()
            del self._keys[heappop(heap)]
        return None

    def due(self, now_ns: int) -> list[Key]:
        """Return the waiting keys whose deadline has passed."""
        due: list[Key] = []
        heap = self._heap
        while heap and heap[0] * GRAIN_NS <= now_ns:
            keys = self._keys.pop(heappop(heap))
            due.extend(dict.fromkeys(key for key in keys if key in self._waiting))
        return due
