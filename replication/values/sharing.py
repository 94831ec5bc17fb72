"""Lets the nodes and clients of a simulation share one copy of each large value.

Each node decodes its own copy of a value from a message. Real nodes have their own memory for it,
but a simulation would keep the copies of all nodes in one process.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, AnyStr

_LARGE_BYTES_MIN = 1_024
_FORGET_AFTER_BYTES = 32 * 2**20  # of new values


class _Values:
    """The large values that are in use. Strings and bytes cannot have weak references."""

    def __init__(self) -> None:
        self._values: dict[tuple[type, Any], Any] = {}
        self._new_bytes = 0

    def share(self, value: AnyStr) -> AnyStr:
        first: AnyStr = self._add(value)
        if first is value:
            self._new_bytes += len(value)
            if self._new_bytes > _FORGET_AFTER_BYTES:
                self._forget_unused()
        return first

    def _add(self, value: Any) -> Any:
        # The type keeps Python from comparing a string with bytes, which have the same hash.
        return self._values.setdefault((type(value), value), value)

    def _forget_unused(self) -> None:
        """Drop the values that have no more references than an object that only this table has."""
        self._add(object())
        counts = [*map(sys.getrefcount, self._values.values())]
        entries = zip(self._values.items(), counts, strict=True)
        self._values = dict(entry for entry, count in entries if count > counts[-1])
        self._new_bytes = 0


_in_use: _Values | None = None


def shared(value: AnyStr) -> AnyStr:
    """Return ``value``, or within ``sharing_values`` an equal one that is already in memory."""
    if len(value) < _LARGE_BYTES_MIN or _in_use is None:
        return value
    return _in_use.share(value)


@contextmanager
def sharing_values() -> Iterator[None]:
    """Make ``shared`` return the first of equal values during the ``with`` block."""
    global _in_use
    previous, _in_use = _in_use, _Values()
    try:
        yield
    finally:
        _in_use = previous
