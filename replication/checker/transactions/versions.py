"""Builds the dependency graph of transactions from each key's version order and its readers."""

from collections.abc import Iterable
from dataclasses import dataclass, field

import numpy as np

from replication.checker.transactions.graph import Dependency, DependencyGraph, Ints, Mask
from replication.checker.view import NEVER


@dataclass(slots=True)
class VersionOrder:
    """The order of each key's versions, with their writers and readers, all by number."""

    count: Ints  # by key: the number of versions
    writer: Ints  # of each version, key by key, the oldest first
    reader: Ints
    read_key: Ints
    seen: Ints  # by read: the version's position in its key, from 1; 0: the initial value
    # By key: the writers that follow all these versions, in an unobserved order.
    unobserved_writers: dict[int, list[int]] = field(default_factory=dict)

    def dependency_graph(self, begin: Ints, end: Ints) -> DependencyGraph:
        """Return the dependency graph, given the start and end time of each transaction."""
        return _DependencyGraphBuilder(self, begin, end).build()


class _DependencyGraphBuilder:
    def __init__(self, versions: VersionOrder, begin: Ints, end: Ints) -> None:
        self._begin, self._end = begin, end
        self._nodes = len(begin)
        self._later = versions.unobserved_writers
        self._count, self._writer = versions.count, versions.writer
        self._reader, self._read_key = versions.reader, versions.read_key
        self._seen = versions.seen
        self._first = np.cumsum(self._count) - self._count
        self._parts: list[tuple[Ints, Ints, Ints, Ints]] = []
        self._single_edges: list[tuple[int, int, int, int]] = []
        self._helpers = 0

    def build(self) -> DependencyGraph:
        written = np.repeat(np.arange(len(self._count)), self._count)
        follows = np.flatnonzero(written[1:] == written[:-1])
        self._add_edges(
            self._writer[follows], self._writer[follows + 1], Dependency.WW, written[follows]
        )
        at = self._first[self._read_key] + self._seen
        old = np.flatnonzero(self._seen > 0)
        self._add_edges(
            self._writer[at[old] - 1], self._reader[old], Dependency.WR, self._read_key[old]
        )
        replaced = np.flatnonzero(self._seen < self._count[self._read_key])
        reader, key = self._reader[replaced], self._read_key[replaced]
        unobserved = (key * self._nodes + np.array(writers) for key, writers in self._later.items())
        writes = np.concatenate([written * self._nodes + self._writer, *unobserved])
        wrote = _is_in(key * self._nodes + reader, writes)
        kind = np.where(wrote, Dependency.OVER, Dependency.RW)
        self._add_edges(reader, self._writer[at[replaced]], kind, key)
        self._add_unobserved_writes()
        source, target, kinds, keys = map(np.concatenate, zip(*self._parts, strict=True))
        helpers = np.ones(self._helpers, dtype=np.int64)
        begin = np.concatenate([self._begin, -helpers])
        end = np.concatenate([self._end, NEVER * helpers])
        graph = DependencyGraph(source, target, kinds, keys, begin, end, self._nodes)
        return graph.select_edges(np.flatnonzero(source != target))

    def _add_edges(self, source: Ints, target: Ints, kind: Dependency | Ints, key: Ints) -> None:
        kinds = np.broadcast_to(np.asarray(kind, dtype=np.int64), source.shape)
        self._parts.append((source, target, kinds, key))

    def _add_unobserved_writes(self) -> None:
        """Order each unobserved write after its key's last observed version and its readers."""
        last_readers: dict[int, list[int]] = {key: [] for key in self._later}
        unseen = np.zeros(len(self._count), dtype=np.bool_)
        unseen[list(self._later)] = True
        latest = self._seen == self._count[self._read_key]
        for row in np.flatnonzero(latest & unseen[self._read_key]).tolist():
            last_readers[int(self._read_key[row])].append(int(self._reader[row]))
        for key, writers in self._later.items():
            if self._count[key]:
                last = int(self._writer[self._first[key] + self._count[key] - 1])
                self._single_edges += [(last, writer, Dependency.WW, key) for writer in writers]
            self._order_readers_before_writers(last_readers[key], writers, key)
        if self._single_edges:
            self._add_edges(*np.array(self._single_edges, dtype=np.int64).T)

    def _order_readers_before_writers(
        self, readers: Iterable[int], writers: list[int], key: int
    ) -> None:
        """Add edges that order each reader before every writer of ``key`` except itself.

        Two chains of auxiliary nodes keep the number of edges linear. The nth node of one chain
        leads to all writers from the nth on, and the other chain does the same in reverse order.
        """
        position = {writer: number for number, writer in enumerate(writers)}
        if len(writers) == 1:
            self._single_edges += [(reader, writers[0], Dependency.RW, key) for reader in readers]
            return
        onward = self._add_helper_chain(writers, key)
        back = self._add_helper_chain(writers[::-1], key)
        for reader in readers:
            own = position.get(reader)
            if own is None:
                self._single_edges.append((reader, onward[0], Dependency.RW, key))
                continue
            if own + 1 < len(writers):
                self._single_edges.append((reader, onward[own + 1], Dependency.OVER, key))
            if own:
                self._single_edges.append((reader, back[len(writers) - own], Dependency.OVER, key))

    def _add_helper_chain(self, writers: list[int], key: int) -> range:
        """Add an auxiliary node per writer, with edges to it and to the next such node."""
        begin = self._nodes + self._helpers
        self._helpers += len(writers)
        helpers = range(begin, begin + len(writers))
        self._single_edges += [
            (*edge, Dependency.ON, key) for edge in zip(helpers, writers, strict=True)
        ]
        self._single_edges += [(helper, helper + 1, Dependency.ON, key) for helper in helpers[:-1]]
        return helpers


def _is_in(values: Ints, others: Ints) -> Mask:
    """Return ``np.isin(values, others)``, by a binary search that is much faster on large input."""
    ordered = np.sort(others)
    return np.searchsorted(ordered, values) < np.searchsorted(ordered, values, side="right")
