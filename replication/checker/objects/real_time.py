"""Checks a known order of operations against real time.

If reads reveal the order in which an object's updates took effect, no search is needed. Each
operation is linearized as early as its predecessors allow, which is at the latest of their
invocations. An operation that completed before that time conflicts with the predecessor that was
invoked last.
"""

from collections.abc import Iterable

from replication.checker.objects.calls import Call


class Linearization:
    """A linearization that is built batch by batch and checked against real time."""

    def __init__(self) -> None:
        self._last: Call | None = None  # the placed operation that was invoked last

    def find_real_time_conflict(self, calls: Iterable[Call]) -> tuple[Call, Call] | None:
        """Return (placed operation, call) if one of ``calls`` ended before that operation began."""
        if self._last is None:
            return None
        at_ns = self._last.invoke_ns
        for call in calls:
            if call.complete_ns is not None and call.complete_ns < at_ns:
                return self._last, call
        return None

    def place(self, calls: Iterable[Call]) -> None:
        for call in calls:
            if self._last is None or call.invoke_ns > self._last.invoke_ns:
                self._last = call
