"""Lets the nodes and clients of a simulation share one copy of each large value.

Each node decodes its own copy of a value from a message. Real nodes have their own memory for it,
but a simulation would keep the copies of all nodes in one process.
"""

from collections import OrderedDict
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, AnyStr

_LARGE_BYTES_MIN = 1_024
# Copies of a value appear at about the same time, so only the recent values are remembered.
_REMEMBERED_BYTES_MAX = 64 * 2**20


class _RecentValues:
    def __init__(self) -> None:
        self._values: OrderedDict[tuple[type, Any], Any] = OrderedDict()
        self._size_bytes = 0

    def share(self, value: AnyStr) -> AnyStr:
        # The type keeps Python from comparing a string with bytes, which have the same hash.
        key = type(value), value
        if key not in self._values:
            self._values[key] = value
            self._size_bytes += len(value)
        first: AnyStr = self._values[key]
        while self._size_bytes > _REMEMBERED_BYTES_MAX:
            self._size_bytes -= len(self._values.popitem(last=False)[1])
        return first


_recent: _RecentValues | None = None


def shared(value: AnyStr) -> AnyStr:
    """Return ``value``, or within ``sharing_values`` an equal one that is already in memory."""
    if len(value) < _LARGE_BYTES_MIN or _recent is None:
        return value
    return _recent.share(value)


@contextmanager
def sharing_values() -> Iterator[None]:
    """Make ``shared`` return the first of equal values during the ``with`` block."""
    global _recent
    previous, _recent = _recent, _RecentValues()
    try:
        yield
    finally:
        _recent = previous
