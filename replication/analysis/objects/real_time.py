"""Checks a known order of operations against real time.

If reads reveal the order in which an object's updates took effect, no search is needed. Each
operation is linearized as early as its predecessors allow, which is at the latest of their
invocations. An operation that completed before that time conflicts with the predecessor that was
invoked last.
"""

from collections.abc import Iterable

from replication.analysis.objects.calls import Call


class Placing:
    """The operations linearized so far. Each batch follows all operations of the previous one."""

    def __init__(self) -> None:
        self._last: Call | None = None  # the placed operation that was invoked last

    def contradiction(self, calls: Iterable[Call]) -> tuple[Call, Call] | None:
        """Return (predecessor, call) if a call completed before a predecessor was invoked.

        ``calls`` are ordered after all placed operations.
        """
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
