"""Versions of read-write registers: a read identifies its writer, but not the earlier versions.

So the version order is estimated from real time, which is usually right; ``orders`` decides the
rest.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np

from replication.analysis.linearizability.models import UNREAD
from replication.analysis.objects.values import in_words
from replication.analysis.transactions.graph import Ints
from replication.analysis.transactions.history import READ, Action, Anomaly, Transactions
from replication.analysis.transactions.isolation import Level
from replication.analysis.transactions.order_estimate import Written, ranks
from replication.analysis.transactions.versions import Versions
from replication.history import Outcome

INITIAL = -1  # the version before any write


class Registers:
    """Writers and readers of all versions. A version is a row of ``key``, ``writer``, ``rank``."""

    def __init__(self, history: Transactions, initial: Mapping[Hashable, Any]) -> None:
        self._all = history.all
        self._held = dict(initial)  # initial values; None by default
        self._numbers: dict[Hashable, int] = {}
        self._rows: defaultdict[Hashable, dict[Any, int]] = defaultdict(dict)  # by key and value
        self._replaced: set[tuple[Hashable, Any]] = set()  # intermediate writes
        self.anomalies: list[Anomaly] = []
        self.repeated = ""
        written: list[tuple[int, int]] = []  # key and writer of each version
        # A value written by both an aborted transaction and another one is attributed to the other.
        for failed in (False, True):
            for number, transaction in enumerate(self._all):
                if (transaction.outcome is Outcome.FAIL) is failed:
                    self._write(number, transaction.actions, written, failed)
        self.took_effect = [txn.outcome is Outcome.OK for txn in self._all]
        seen = [
            (number, key, value)
            for number, transaction in enumerate(self._all)
            for key, value in self._from_outside(number, transaction.actions)
        ]
        self.found = self._there_before(seen)
        self._held |= self.found
        reads = [
            (number, self._numbers.setdefault(key, len(self._numbers)), row)
            for number, key, value in seen
            if (row := self._row(number, key, value, written)) is not None
        ]
        self.key, self.writer = np.array(written, dtype=np.int64).reshape(-1, 2).T
        self.reader, self.read_key, self.source = np.array(reads, dtype=np.int64).reshape(-1, 3).T
        self.rank = np.arange(len(self.key))

    @property
    def keys(self) -> list[Hashable]:
        return list(self._numbers)

    def _write(
        self,
        number: int,
        actions: Sequence[Action],
        written: list[tuple[int, int]],
        failed: bool,
    ) -> None:
        own_writes: dict[Hashable, Any] = {}
        for name, key, value in actions:
            if name == READ:
                continue
            rows = self._rows[key]
            if value in rows or value == self._held.get(key):
                if failed:
                    continue
                self._repeat(key, value, number, written)
            if key in own_writes:
                self._replaced.add((key, own_writes[key]))
                rows[value] = rows[own_writes[key]]
            else:
                rows[value] = len(written)
                written.append((self._numbers.setdefault(key, len(self._numbers)), number))
            own_writes[key] = value

    def _repeat(
        self, key: Hashable, value: Any, number: int, written: list[tuple[int, int]]
    ) -> None:
        if self.repeated:
            return
        self.repeated = f"{in_words(value)} was written to {in_words(key)}"
        if value == self._held.get(key):
            self.repeated += ", although that is its initial value"
        else:
            lines = [
                self._all[writer].line for writer in (written[self._rows[key][value]][1], number)
            ]
            self.repeated += f" twice (lines {lines[0]} and {lines[1]})"

    def _from_outside(self, number: int, actions: Sequence[Action]) -> Iterator[tuple[Any, Any]]:
        """Yield key and value of each external read: one not explained by its own transaction."""
        if len(actions) == 1:
            yield from ((key, value) for name, key, value in actions if _tells(name, value))
            return
        known: dict[Hashable, Any] = {}
        for at, (name, key, value) in enumerate(actions):
            if name != READ:
                known[key] = value
            elif _tells(name, value) and (key not in known or known[key] != value):
                if any(
                    action != READ and (other_key, other_value) == (key, value)
                    for action, other_key, other_value in actions[at:]
                ):
                    self._wrong("future read", Level.READ_UNCOMMITTED, (number,), key, value)
                    continue
                if key in known:
                    self._wrong("internal", Level.READ_COMMITTED, (number,), key, value)
                known.setdefault(key, value)
                yield key, value

    def _there_before(self, seen: list[tuple[int, Hashable, Any]]) -> dict[Hashable, Any]:
        """Infer initial values: per key, the first value that was read but never written.

        Keys are skipped if their initial value was given, or if a read returned None.
        """
        inferred: dict[Hashable, Any] = {}
        for _, key, value in seen:
            if value is not None and value not in self._rows[key] and key not in self._held:
                inferred.setdefault(key, value)
        for _, key, value in seen if inferred else ():
            if value is None:
                inferred.pop(key, None)
        return inferred

    def _row(
        self, reader: int, key: Hashable, value: Any, written: list[tuple[int, int]]
    ) -> int | None:
        """Return the version that was read, or None if the read yields no dependency."""
        if value == self._held.get(key):
            return INITIAL
        row = self._rows[key].get(value)
        if row is None and value is None:
            return None  # the initial value is not None, so this read carries no information
        if row is None:
            self._wrong("value from nowhere", Level.NONE, (reader,), key, value)
            return None
        writer = written[row][1]
        if self._all[writer].outcome is Outcome.FAIL:
            self._wrong("aborted read", Level.READ_UNCOMMITTED, (reader, writer), key, value)
            return None
        if (key, value) in self._replaced and writer != reader:
            self._wrong("intermediate read", Level.READ_UNCOMMITTED, (reader, writer), key, value)
        self.took_effect[writer] = True
        return None if writer == reader else row

    def _wrong(
        self, name: str, holds: Level, shown: tuple[int, ...], key: Hashable, value: Any
    ) -> None:
        self.anomalies.append(Anomaly(name, holds, shown, key, value))

    def guess(self, begin: Ints, end: Ints) -> None:
        """Rank the versions by time."""
        seen = self.source != INITIAL
        reads = self.reader[seen], self.source[seen]
        when = ranks(Written(self.key, self.writer, *reads), begin, end)
        self.rank = np.argsort(np.argsort(when, kind="stable"))

    def versions(self) -> Versions:
        """Return the versions in the order of their ranks."""
        took_effect = np.array(self.took_effect, dtype=np.bool_)
        rows = np.flatnonzero(took_effect[self.writer])
        rows = rows[np.lexsort((self.rank[rows], self.key[rows]))]
        count = np.bincount(self.key[rows], minlength=len(self._numbers))
        position = np.zeros(len(self.key) + 1, dtype=np.int64)  # the last is INITIAL
        position[rows] = np.arange(len(rows)) - np.repeat(np.cumsum(count) - count, count) + 1
        return Versions(count, self.writer[rows], self.reader, self.read_key, position[self.source])


def _tells(name: str, value: Any) -> bool:
    """Return whether an action is a read with a known result."""
    return name == READ and value is not UNREAD
