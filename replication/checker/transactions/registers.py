"""Extracts the versions of read-write registers, and their readers, from a transaction history.

A read identifies its writer, but does not reveal the order of earlier versions. So the version
order is estimated from real time, which is usually right. The ``orders`` module corrects the
estimate where it is wrong.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from replication.checker.objects.values import format_value
from replication.checker.transactions.graph import Ints
from replication.checker.transactions.history import (
    READ,
    Action,
    Anomaly,
    TransactionHistory,
    is_known_read,
)
from replication.checker.transactions.order_estimate import VersionsAndReads, estimate_version_ranks
from replication.checker.transactions.versions import VersionOrder
from replication.history import Outcome

INITIAL = -1  # the version before any write


class RegisterVersions:
    """All register versions of a transaction history, with their writers and readers.

    A version is an index into the parallel arrays ``key``, ``writer`` and ``rank``. A read is an
    index into ``reader``, ``read_key`` and ``source`` (the version read).
    """

    def __init__(self, history: TransactionHistory, initial: Mapping[Hashable, Any]) -> None:
        self._transactions = history.all
        self._initial = dict(initial)  # initial values; None by default
        self._numbers: dict[Hashable, int] = {}
        self._rows: defaultdict[Hashable, dict[Any, int]] = defaultdict(dict)  # by key and value
        self._intermediate: set[tuple[Hashable, Any]] = set()  # intermediate writes
        self.anomalies: list[Anomaly] = []
        self.duplicate_write = ""
        written: list[tuple[int, int]] = []  # key and writer of each version
        # A value written by both an aborted transaction and another one is attributed to the other.
        for failed in (False, True):
            for number, transaction in enumerate(self._transactions):
                if (transaction.outcome is Outcome.FAIL) is failed:
                    self._record_writes(number, transaction.actions, written, failed)
        self.took_effect = [txn.outcome is Outcome.OK for txn in self._transactions]
        seen = [
            (number, key, value)
            for number, transaction in enumerate(self._transactions)
            for key, value in self._external_reads(number, transaction.actions)
        ]
        reads = [
            (number, self._numbers.setdefault(key, len(self._numbers)), row)
            for number, key, value in seen
            if (row := self._version_read(number, key, value, written)) is not None
        ]
        self.key, self.writer = np.array(written, dtype=np.int64).reshape(-1, 2).T
        self.reader, self.read_key, self.source = np.array(reads, dtype=np.int64).reshape(-1, 3).T
        self.rank = np.arange(len(self.key))

    @property
    def keys(self) -> list[Hashable]:
        return list(self._numbers)

    def _record_writes(
        self, number: int, actions: Sequence[Action], written: list[tuple[int, int]], failed: bool
    ) -> None:
        own_writes: dict[Hashable, Any] = {}
        for name, key, value in actions:
            if name == READ:
                continue
            rows = self._rows[key]
            if value in rows or value == self._initial.get(key):
                if failed:
                    continue
                self._record_duplicate_write(key, value, number, written)
            if key in own_writes:
                self._intermediate.add((key, own_writes[key]))
                rows[value] = rows[own_writes[key]]
            else:
                rows[value] = len(written)
                written.append((self._numbers.setdefault(key, len(self._numbers)), number))
            own_writes[key] = value

    def _record_duplicate_write(
        self, key: Hashable, value: Any, number: int, written: list[tuple[int, int]]
    ) -> None:
        if self.duplicate_write:
            return
        self.duplicate_write = f"{format_value(value)} was written to {format_value(key)}"
        if value == self._initial.get(key):
            self.duplicate_write += ", although that is its initial value"
        else:
            first = written[self._rows[key][value]][1]
            one, other = (self._transactions[writer].line for writer in (first, number))
            self.duplicate_write += f" twice (lines {one} and {other})"

    def _external_reads(self, number: int, actions: Sequence[Action]) -> Iterator[tuple[Any, Any]]:
        """Yield (key, value) for each read that its transaction's own operations don't explain."""
        if len(actions) == 1:
            yield from ((key, value) for name, key, value in actions if is_known_read(name, value))
            return
        known: dict[Hashable, Any] = {}
        for at, (name, key, value) in enumerate(actions):
            if name != READ:
                known[key] = value
            elif is_known_read(name, value) and (key not in known or known[key] != value):
                if any(
                    action != READ and (other_key, other_value) == (key, value)
                    for action, other_key, other_value in actions[at:]
                ):
                    self.anomalies.append(Anomaly("future read", (number,), key, value))
                    continue
                if key in known:
                    self.anomalies.append(Anomaly("internal", (number,), key, value))
                known.setdefault(key, value)
                yield key, value

    def _version_read(
        self, reader: int, key: Hashable, value: Any, written: list[tuple[int, int]]
    ) -> int | None:
        """Return the index of the version that ``reader`` saw, or ``INITIAL``.

        Returns None if the read implies no dependency on another transaction. Anomalies such as an
        aborted read are recorded along the way.
        """
        if value == self._initial.get(key):
            return INITIAL
        row = self._rows[key].get(value)
        if row is None and value is None:
            self.anomalies.append(Anomaly("lost beginning", (reader,), key, self._initial[key]))
            return None
        if row is None:
            self.anomalies.append(Anomaly("value from nowhere", (reader,), key, value))
            return None
        writer = written[row][1]
        if self._transactions[writer].outcome is Outcome.FAIL:
            self.anomalies.append(Anomaly("aborted read", (reader, writer), key, value))
            return None
        if (key, value) in self._intermediate and writer != reader:
            self.anomalies.append(Anomaly("intermediate read", (reader, writer), key, value))
        self.took_effect[writer] = True
        return None if writer == reader else row

    def estimate_ranks(self, begin: Ints, end: Ints) -> None:
        """Set ``rank`` to a version order estimated from the transactions' start and end times."""
        seen = self.source != INITIAL
        reads = self.reader[seen], self.source[seen]
        when = estimate_version_ranks(VersionsAndReads(self.key, self.writer, *reads), begin, end)
        self.rank = np.argsort(np.argsort(when, kind="stable"))

    def versions(self) -> VersionOrder:
        """Return the version order of each key, according to the current ``rank`` estimates."""
        took_effect = np.array(self.took_effect, dtype=np.bool_)
        rows = np.flatnonzero(took_effect[self.writer])
        rows = rows[np.lexsort((self.rank[rows], self.key[rows]))]
        count = np.bincount(self.key[rows], minlength=len(self._numbers))
        position = np.zeros(len(self.key) + 1, dtype=np.int64)  # the last is INITIAL
        position[rows] = np.arange(len(rows)) - np.repeat(np.cumsum(count) - count, count) + 1
        return VersionOrder(
            count, self.writer[rows], self.reader, self.read_key, position[self.source]
        )
