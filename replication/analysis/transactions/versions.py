"""The version order of each key, its readers, and the dependency graph that they imply."""

from collections.abc import Iterable
from dataclasses import dataclass, field

import numpy as np

from replication.analysis.transactions.graph import Graph, Ints, Kind
from replication.analysis.view import NEVER


@dataclass(slots=True)
class Versions:
    """The writer and readers of each version, as columns. Keys and transactions are numbers."""

    count: Ints  # by key: the number of versions
    writer: Ints  # of each version, key by key, the oldest first
    reader: Ints
    read_key: Ints
    seen: Ints  # by read: the version's position in its key, from 1; 0: the initial value
    # By key: the writers that follow all these versions, in an unobserved order.
    later: dict[int, list[int]] = field(default_factory=dict)

    def graph(self, begin: Ints, end: Ints) -> Graph:
        """Return the dependency graph, given the start and end time of each transaction."""
        return _Edges(self, begin, end).graph()


class _Edges:
    def __init__(self, versions: Versions, begin: Ints, end: Ints) -> None:
        self._begin, self._end = begin, end
        self._nodes = len(begin)
        self._later = versions.later
        self._count, self._writer = versions.count, versions.writer
        self._reader, self._read_key, self._seen = (
            versions.reader,
            versions.read_key,
            versions.seen,
        )
        self._first = np.cumsum(self._count) - self._count
        self._parts: list[tuple[Ints, Ints, Ints, Ints]] = []
        self._few: list[tuple[int, int, int, int]] = []
        self._helpers = 0

    def graph(self) -> Graph:
        written = np.repeat(np.arange(len(self._count)), self._count)
        follows = np.flatnonzero(written[1:] == written[:-1])
        self._add(self._writer[follows], self._writer[follows + 1], Kind.WW, written[follows])
        at = self._first[self._read_key] + self._seen
        old = np.flatnonzero(self._seen > 0)
        self._add(self._writer[at[old] - 1], self._reader[old], Kind.WR, self._read_key[old])
        replaced = np.flatnonzero(self._seen < self._count[self._read_key])
        reader, key = self._reader[replaced], self._read_key[replaced]
        wrote = np.isin(
            key * self._nodes + reader,
            np.concatenate(
                [
                    written * self._nodes + self._writer,
                    *(
                        key * self._nodes + np.array(writers)
                        for key, writers in self._later.items()
                    ),
                ]
            ),
        )
        kind = np.where(wrote, Kind.OVER, Kind.RW)
        self._add(reader, self._writer[at[replaced]], kind, key)
        self._add_later()
        source, target, kinds, keys = (
            np.concatenate([part[column] for part in self._parts]) for column in range(4)
        )
        helpers = np.ones(self._helpers, dtype=np.int64)
        begin = np.concatenate([self._begin, -helpers])
        end = np.concatenate([self._end, NEVER * helpers])
        rows = np.flatnonzero(source != target)
        return Graph(source, target, kinds, keys, begin, end, self._nodes).only(rows)

    def _add(self, source: Ints, target: Ints, kind: Kind | Ints, key: Ints) -> None:
        kinds = np.broadcast_to(np.asarray(kind, dtype=np.int64), source.shape)
        self._parts.append((source, target, kinds, key))

    def _add_later(self) -> None:
        """Order unobserved writes after the last observed version and after all its readers."""
        last_readers: dict[int, list[int]] = {key: [] for key in self._later}
        unseen = np.zeros(len(self._count), dtype=np.bool_)
        unseen[list(self._later)] = True
        latest = self._seen == self._count[self._read_key]
        for row in np.flatnonzero(latest & unseen[self._read_key]).tolist():
            last_readers[int(self._read_key[row])].append(int(self._reader[row]))
        for key, writers in self._later.items():
            if self._count[key]:
                last = int(self._writer[self._first[key] + self._count[key] - 1])
                self._few += [(last, writer, Kind.WW, key) for writer in writers]
            self._every_pair(last_readers[key], writers, key)
        if self._few:
            columns = np.array(self._few, dtype=np.int64).T
            self._parts.append((columns[0], columns[1], columns[2], columns[3]))

    def _every_pair(self, readers: Iterable[int], writers: list[int], key: int) -> None:
        """Order each reader before every writer except itself, with a linear number of edges.

        Two chains of helper nodes reach all writers from the nth on, and all up to the nth.
        """
        position = {writer: number for number, writer in enumerate(writers)}
        if len(writers) == 1:
            self._few += [(reader, writers[0], Kind.RW, key) for reader in readers]
            return
        onward = self._chain(writers, key)
        back = self._chain(writers[::-1], key)
        for reader in readers:
            own = position.get(reader)
            if own is None:
                self._few.append((reader, onward[0], Kind.RW, key))
                continue
            if own + 1 < len(writers):
                self._few.append((reader, onward[own + 1], Kind.OVER, key))
            if own:
                self._few.append((reader, back[len(writers) - own], Kind.OVER, key))

    def _chain(self, writers: list[int], key: int) -> range:
        """Return new helper nodes, each with an edge to its writer and to the next helper."""
        begin = self._nodes + self._helpers
        self._helpers += len(writers)
        helpers = range(begin, begin + len(writers))
        self._few += [(*edge, Kind.ON, key) for edge in zip(helpers, writers, strict=True)]
        self._few += [(helper, helper + 1, Kind.ON, key) for helper in helpers[:-1]]
        return helpers
