"""The newest writes of each key: a fast path for checking session guarantees.

The writes that a session requires a read to reflect are a subset of those that took effect before
the read. A read that lacks none of the newest writes therefore satisfies every session guarantee,
and need not be checked against each client's session.
"""

from bisect import bisect_right
from collections.abc import Callable, Container
from typing import Generic, TypeAlias, TypeVar

from replication.checker.view import NEVER, View
from replication.history import Operation, Outcome

T = TypeVar("T")
# Whether a read that lacks the second write is sure to lack the first.
Covers: TypeAlias = Callable[[T, T], bool]


class WriteFrontier(Generic[T]):
    """Tracks the newest writes of one key as of each position (a time or a sequence number).

    The newest writes are those that no other write supersedes, as decided by ``covers``. A read
    that misses any write also misses one of the newest.
    """

    def __init__(self, covers: Covers[T]) -> None:
        self._covers = covers
        self._positions: list[int] = []
        self._writes: list[list[T]] = [[]]  # before the first position, and from each one on

    def add(self, write: T, position: int) -> None:
        """Add a write at ``position``. Writes must be added in ascending order of position."""
        before = self._writes[-1]
        if not any(self._covers(other, write) for other in before):
            self._positions.append(position)
            kept = [other for other in before if not self._covers(write, other)]
            self._writes.append([*kept, write])

    def newest_writes_at(self, position: int) -> list[T]:
        return self._writes[bisect_right(self._positions, position)]


class NewestWriteIndex:
    """An index for looking up the newest writes of a key at any time, across all clients."""

    def __init__(
        self, view: View, covers: Covers[Operation], keys: Container[str] | None = None
    ) -> None:
        """Index the writes of ``keys``, by default of all keys."""

        def replaces(one: Operation, other: Operation) -> bool:
            # A failed delete does not justify an empty read, even if another read observed it.
            accepted = one.outcome is not Outcome.FAIL
            return accepted and one.invoke_ns >= other.invoke_ns and covers(one, other)

        self.covers: Covers[Operation] = replaces
        self._view = view
        self._frontiers: dict[str, WriteFrontier[Operation]] = {}
        writes = [name for name, write in view.writes.items() if keys is None or write.key in keys]
        times = {write_id: view.effective_end_ns(write_id) for write_id in writes}
        effective = [(at_ns, write_id) for write_id, at_ns in times.items() if at_ns is not None]
        for at_ns, write_id in sorted(effective):
            write = view.writes[write_id]
            self._frontiers.setdefault(write.key, WriteFrontier(replaces)).add(write, at_ns)
        # If a read returned a write that had not begun, times do not bound a session's knowledge.
        self._reads_follow_writes = all(
            view.writes[write_id].invoke_ns <= at_ns
            for write_id, at_ns in view.first_seen_ns.items()
            if write_id in view.writes
        )

    def newest_writes_before(self, read: Operation) -> list[Operation]:
        """Return the newest writes to the key of ``read`` that its session could have known of.

        They are taken as of the latest invocation time among the read and the writes that it
        returned.
        """
        starts_ns = [op.invoke_ns for op in (read, *self._view.source_writes(read.seen))]
        at_ns = max(starts_ns) if self._reads_follow_writes else NEVER
        return self.newest_writes_at(read.key, at_ns)

    def newest_writes_at(self, key: str, at_ns: int) -> list[Operation]:
        """Return the newest of the writes to ``key`` that had taken effect by ``at_ns``."""
        frontier = self._frontiers.get(key)
        return [] if frontier is None else frontier.newest_writes_at(at_ns)
