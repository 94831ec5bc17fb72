"""The in-memory Raft log of one node, and the disk writes that persist it.

Invariant (Log Matching, Raft §5.3): two logs with an entry of the same index and term are equal up
to it. Entries are kept as the bytes that are sent and written, serialised once by the leader that
appended them. All arithmetic on positions is in this file.
"""

from array import array
from bisect import bisect_right
from collections.abc import Iterable
from itertools import accumulate
from typing import TypeAlias

from leader.v1 import raft_pb2
from replication.errors import CorruptStore
from replication.protocol import Erase, Put, Write
from replication.values.sharing import shared

Term: TypeAlias = int
Index: TypeAlias = int

SPACE = "log"
META = "meta"
LOG_START = b"log_start"


def log_key(index: Index) -> bytes:
    """Return an entry's key in the store: big-endian, so that keys sort like indices."""
    return index.to_bytes(8, "big")


class Log:
    """A node's Raft log: the entries from ``start_index + 1`` to ``last_index``.

    Earlier entries have been replaced by a snapshot (dissertation §5). The term of the entry at
    ``start_index`` is kept, so that the next entry can be matched. In a log that was never
    compacted, that index and that term are 0.

    Entries up to ``handed_index`` have been handed to the host in a ``Persist`` effect. They may
    not be durable yet, but the host holds back every later effect until they are (see
    ``replication.protocol``).
    """

    def __init__(self) -> None:
        self.start_index: Index = 0
        self._start_term: Term = 0
        self._data: list[bytes] = []
        self._terms = array("Q")  # ascending: terms never fall along a log
        self.last_index: Index = 0  # stored, since everything asks for it
        self.last_term: Term = 0
        self._erase_from: Index | None = None
        self.handed_index: Index = 0
        self.handed_bytes = 0  # of the entries up to ``handed_index``

    def term_at(self, index: Index) -> Term:
        """Return the term at ``index``, from ``start_index`` to ``last_index`` inclusive."""
        assert index >= self.start_index, f"entry {index} was compacted into a snapshot"
        offset = index - self.start_index
        return self._terms[offset - 1] if offset else self._start_term

    def data_at(self, index: Index) -> bytes:
        """Return the serialised entry at ``index``, from ``start_index + 1`` to ``last_index``."""
        assert index > self.start_index, f"entry {index} was compacted or precedes the first entry"
        return self._data[index - self.start_index - 1]

    def matches(self, index: Index, term: Term) -> bool:
        """Return whether there is an entry of ``term`` at ``index`` (Raft §5.3)."""
        return self.start_index <= index <= self.last_index and self.term_at(index) == term

    def is_up_to_date(self, last_index: Index, last_term: Term) -> bool:
        """Return whether a log with this last entry is at least as up-to-date (Raft §5.4.1)."""
        return (last_term, last_index) >= (self.last_term, self.last_index)

    def last_index_with_term_at_most(self, index: Index, term: Term) -> Index:
        """Return the highest index up to ``index`` whose entry has a term of at most ``term``.

        Return ``start_index`` if no entry after it qualifies. After a rejected AppendEntries,
        leader and follower both use this to skip entries that cannot match. Each round trip then
        skips a whole term instead of one entry (the optimisation at the end of Raft §5.3, applied
        on both sides).
        """
        end = max(0, min(index, self.last_index) - self.start_index)
        return self.start_index + bisect_right(self._terms, term, 0, end)

    def append(self, term: Term, data: bytes) -> Index:
        assert term >= self.last_term, "terms in a log never decrease (Raft §5.3)"
        self._data.append(shared(data))
        self._terms.append(term)
        self.last_term = term
        self.last_index += 1
        return self.last_index

    def truncate(self, from_index: Index) -> list[bytes]:
        """Drop the entries from ``from_index`` on, and return them."""
        assert from_index > self.start_index, "entries in a snapshot cannot be truncated"
        offset = from_index - self.start_index - 1
        dropped = self._data[offset:]
        del self._data[offset:]
        del self._terms[offset:]
        self.last_index = min(self.last_index, from_index - 1)
        self.last_term = self._terms[-1] if self._terms else self._start_term
        if from_index <= self.handed_index:
            handed = self.handed_index - from_index + 1
            self.handed_bytes -= sum(map(len, dropped[:handed]))
            self._erase_from = from_index
            self.handed_index = from_index - 1
        return dropped

    def compact(self, to_index: Index) -> list[Write]:
        """Drop the entries up to ``to_index``, and return the disk writes that erase them.

        A snapshot must cover those entries. Persist the returned writes together with that
        snapshot, or after it.
        """
        assert self.start_index <= to_index <= self.handed_index, (
            "only written entries can be compacted"
        )
        count = to_index - self.start_index
        self._start_term = self.term_at(to_index)
        self.start_index = to_index
        self.handed_bytes -= sum(map(len, self._data[:count]))
        del self._data[:count]
        del self._terms[:count]
        return self._start_writes()

    def compaction_index_keeping_tail(self, index: Index, entries: int, size: int) -> Index:
        """Return the index up to which to compact so that some entries before ``index`` remain.

        Counting back from ``index``, at most ``entries`` entries of ``size`` bytes in total are
        kept.
        """
        end = max(0, index - self.start_index)
        tail = self._data[max(0, end - entries) : end]
        tail_bytes = list(accumulate(map(len, reversed(tail))))
        return index - bisect_right(tail_bytes, size)

    def restart(self, index: Index, term: Term) -> list[Write]:
        """Empty the log so that it continues after a snapshot at ``index`` and ``term``.

        Return the disk writes that must be persisted together with the snapshot.
        """
        self._data.clear()
        del self._terms[:]
        self.start_index = self.last_index = self.handed_index = index
        self._start_term = self.last_term = term
        self._erase_from = None
        self.handed_bytes = 0
        return [Erase(SPACE, b"", None), *self._start_writes()[1:]]

    def _start_writes(self) -> list[Write]:
        start = raft_pb2.LogStart(index=self.start_index, term=self._start_term)
        return [
            Erase(SPACE, b"", log_key(self.start_index + 1)),
            Put(META, LOG_START, start.SerializeToString()),
        ]

    def entries_batch(self, from_index: Index, entries_max: int, bytes_max: int) -> list[bytes]:
        """Return the serialised entries from ``from_index`` on that fit into one message.

        The first entry is included even if it is larger than ``bytes_max``.
        """
        offset = from_index - self.start_index - 1
        assert offset >= 0, f"entry {from_index} was compacted into a snapshot"
        batch = self._data[offset : offset + entries_max]
        size = 0
        for count, data in enumerate(batch):
            size += len(data)
            if size > bytes_max and count:
                return batch[:count]
        return batch

    def take_writes(self) -> list[Write]:
        """Return the disk writes for all unsaved log changes, and mark the changes as written."""
        writes: list[Write] = []
        if self.handed_index == self.last_index and self._erase_from is None:
            return writes
        if self._erase_from is not None:
            # The range has no end: nothing of an earlier, longer log may come back.
            writes.append(Erase(SPACE, log_key(self._erase_from), None))
            self._erase_from = None
        first = self.handed_index + 1
        fresh = self._data[first - self.start_index - 1 :]
        for index, data in enumerate(fresh, first):
            writes.append(Put(SPACE, index.to_bytes(8, "big"), data))
        self.handed_bytes += sum(map(len, fresh))
        self.handed_index = self.last_index
        return writes

    def restore(self, start: raft_pb2.LogStart, saved: Iterable[tuple[bytes, Term, bytes]]) -> None:
        """Fill an empty log with the entries that were read from disk.

        ``saved`` yields (store key, term, serialised entry). Raises CorruptStore if an entry is
        missing or the terms decrease.
        """
        self.start_index = self.last_index = start.index
        self._start_term = self.last_term = start.term
        for key, term, data in saved:
            if key != log_key(self.last_index + 1):
                raise CorruptStore(
                    f"the stored log has a gap: expected index {self.last_index + 1}, "
                    f"found key {key.hex()}"
                )
            if term < self.last_term:
                raise CorruptStore(
                    f"terms decrease in the stored log: term {term} follows {self.last_term} "
                    f"at key {key.hex()}"
                )
            self.append(term, data)
            self.handed_bytes += len(data)
        self.handed_index = self.last_index
