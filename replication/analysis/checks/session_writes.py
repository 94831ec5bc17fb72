"""An index of the writes that one client made to one key, or that it read from that key.

A session guarantee requires a read to reflect all such writes up to some time. The latest one is
not enough: it need not have replaced a sibling, or a write with a higher timestamp. But testing all
of them would take quadratic time, so the index keeps only those that no later one covers.

That alone would keep all blind writes of a client, although other clients have long replaced them.
So those are grouped under the write that replaced them, and are tested only if a read misses it.
A read then tests about as many writes as the key had siblings.
"""

from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from replication.analysis.checks.newest import NewestWriteIndex
from replication.checker.view import NEVER, View, by_completion, end_ns
from replication.history import Operation


@dataclass(slots=True)
class RequiredWrite:
    """A write that a read must reflect, or a group of such writes."""

    write: Operation  # for a group, a write that covers its members, and is not itself required
    returned_by: Operation | None = None  # the client's first read of it; None: its own write
    members: Sequence["RequiredWrite"] = ()


class SessionWrites:
    """The writes that a client's acknowledged operations on one key made or returned.

    The index is built at the first search, because most reads miss no write and need no search.
    """

    def __init__(self, view: View, newest: NewestWriteIndex) -> None:
        self.first_end_ns = NEVER  # when the first of the operations ended
        self._view = view
        self._newest = newest
        self._operations: list[Operation] = []
        self._ends_ns: list[int] = []
        self._required: list[list[RequiredWrite]] = []  # before the first end, and after each

    def add(self, operation: Operation) -> None:
        """Add a write, or a read for the writes that it returned."""
        assert not self._required, "all operations are added before the first search"
        self._operations.append(operation)
        self.first_end_ns = min(self.first_end_ns, end_ns(operation))

    def find_missed(
        self, before_ns: int, misses: Callable[[Operation], bool]
    ) -> RequiredWrite | None:
        """Return a write that a read ``misses``, from the operations that ended before a time."""
        if not self._required:
            self._build()
        pending = [*self._required[bisect_left(self._ends_ns, before_ns)]]
        while pending:
            required = pending.pop()
            if misses(required.write):
                if not required.members:
                    return required
                pending += required.members
        return None

    def _build(self) -> None:
        known: set[str | None] = set()
        required: list[RequiredWrite] = []
        self._required.append(required)
        for operation in sorted(self._operations, key=by_completion):
            read = None if operation.kind.is_write else operation
            writes = [operation] if read is None else self._view.source_writes(read.seen)
            new = [op for op in writes if op.write_id not in known and op.key == operation.key]
            if not new:
                continue
            known.update(write.write_id for write in new)
            # Writes that a read returns together are siblings, so none of them covers another.
            siblings = {write.write_id for write in writes}
            for write in new:
                required = [
                    each
                    for each in required
                    if each.write.write_id in siblings or not self._newest.covers(write, each.write)
                ]
            required += [RequiredWrite(write, read) for write in new]
            if len(required) > 1:
                required = self._group_replaced(required, operation)
            self._ends_ns.append(end_ns(operation))
            self._required.append(required)

    def _group_replaced(
        self, required: list[RequiredWrite], operation: Operation
    ) -> list[RequiredWrite]:
        """Group the writes, if they far outnumber the key's siblings at the end of ``operation``.

        Waiting for twice that number spreads the cost of grouping over many writes.
        """
        newest = self._newest.newest_writes_at(operation.key, end_ns(operation))
        if len(required) <= 2 * len(newest):
            return required
        groups: dict[int, list[RequiredWrite]] = {write.index: [] for write in newest}
        ungrouped = []
        for each in required:
            covering = (write for write in newest if self._newest.covers(write, each.write))
            if each.write.index not in groups and (cover := next(covering, None)):
                groups[cover.index].append(each)
            else:
                ungrouped.append(each)
        grouped = [RequiredWrite(op, members=groups[op.index]) for op in newest if groups[op.index]]
        return grouped + ungrouped
