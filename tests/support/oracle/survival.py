"""Which writes survive: the graph of the versions that replaced each other in the nodes' stores."""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Mapping
from math import inf
from typing import NamedTuple, TypeVar

from replication.history import Operation, Phase
from replication.values.versions import VersionVector
from tests.support.oracle.cores import Version
from tests.support.oracle.run import Run, is_ok
from tests.support.oracle.stores import Change

T = TypeVar("T", bound=Hashable)


def reachable(starts: Iterable[T], edges: Mapping[T, Iterable[T]]) -> set[T]:
    """Return ``starts`` and everything that ``edges`` lead to from them."""
    found = set(starts)
    waiting = [*found]
    while waiting:
        new = set(edges.get(waiting.pop(), ())) - found
        found |= new
        waiting += new
    return found


class Applied(NamedTuple):
    """A write in a total order. A retry that is applied to another state gets a new number."""

    write_id: str
    number: int


Vertex = Version | Applied


class KeyGraph:
    """The versions of one key, with an edge from each to those whose place it took."""

    def __init__(self, run: Run, key: str) -> None:
        self.key = key
        self.replaced: dict[Vertex, set[Vertex]] = defaultdict(set)
        self.changes: dict[str, list[Change]] = {}  # by node
        self._run = run
        self._contexts: dict[Version, VersionVector] = {}
        self._applied: dict[tuple[str, Applied | None], Applied] = {}  # by write and predecessor
        self._heads: dict[str, Applied] = {}  # by node
        self._latest: dict[str, Applied] = {}  # by write
        in_order = []
        for node, record in run.nodes.items():
            self.changes[node] = record.changes[key]
            in_order += [(node, change) for change in record.changes[key] if not change.is_purge]
        for node, change in sorted(in_order, key=lambda pair: pair[1].time_ns):
            if change.after.vector is None:
                self._add_application(node, change)
            else:
                self._add_merge(change)

    def _add_application(self, node: str, change: Change) -> None:
        (write_id,) = change.after.write_ids
        before = next((self._find_applied(node, old) for old in change.before.write_ids), None)
        after = self._applied.setdefault((write_id, before), Applied(write_id, len(self._applied)))
        self._heads[node] = self._latest[write_id] = after
        if before is not None:
            self.replaced[after].add(before)

    def _find_applied(self, node: str, write_id: str) -> Applied:
        """Return a node's version. It may be from a snapshot, of what another node has applied."""
        head = self._heads.get(node)
        return head if head and head.write_id == write_id else self._latest[write_id]

    def _add_merge(self, change: Change) -> None:
        for version in change.offered.versions:
            # The first store to get a version is its coordinator's, with what the writer had read.
            self._contexts.setdefault(version, change.offered.vector)
        kept = set(change.after.versions)
        for side in change.before, change.offered:
            for version in set(side.versions) - kept:
                readers = {other for other in kept if self._contexts[other].covers(*version.dot)}
                for successor in readers or kept - set(side.versions):
                    self.replaced[successor].add(version)

    def returned_by(self, read: Operation) -> set[Vertex]:
        """Return the versions that a final read returned."""
        write_ids = {version.write_id for version in read.seen}
        if self._applied:
            return {self._find_applied(read.node, write_id) for write_id in write_ids}
        stored = {version for version in self.stored_at_end() if version.write_id in write_ids}
        replaced_since = write_ids - {version.write_id for version in stored}
        return stored | {each for each in self._contexts if each.write_id in replaced_since}

    def stored_at_end(self) -> set[Vertex]:
        stored: set[Vertex] = set()
        for node in self._run.members:
            for version in self._run.nodes[node].keys[self.key].at(inf).versions:
                stored.add(self._find_applied(node, version.write_id) if self._applied else version)
        return stored

    def purged_for_good(self) -> set[Vertex]:
        """Return the purged tombstones, unless all nodes lost the purge before one had restarted.

        A node that loses its disk alone recovers the state of the others, which lacks the key too.
        """
        lost_ns, restarted_ns = defaultdict(list), defaultdict(list)
        for node, changes in self.changes.items():
            roles = self._run.nodes[node].role
            for change in changes:
                for tombstone in change.purged:
                    lost_ns[tombstone].append(change.lost_ns)
                    back_ns = roles.first(change.lost_ns, lambda role: role.name != "down")
                    restarted_ns[tombstone].append(back_ns)
        return {each for each in lost_ns if min(restarted_ns[each]) <= max(lost_ns[each])}

    def with_reused_dots(self) -> set[Vertex]:
        """Return the siblings that share a dot with another write, and those that they replaced.

        A node that loses the end of its log may use a dot again. The stores then take two writes
        for one, and neither replaces the other.
        """
        siblings = [version for version in self._contexts if not version.timestamp_ns]
        uses = Counter(version.dot for version in siblings)
        return reachable((each for each in siblings if uses[each.dot] > 1), self.replaced)


def final_states(run: Run) -> list[tuple[KeyGraph, list[set[Vertex]]]]:
    """Return the graph of each written key, with each set of versions that may count as final.

    Those are the versions of the final read. If the replicas still differ, a version that only
    another replica has may count too.
    """
    reads = {op.key: op for op in run.operations if op.phase is Phase.FINAL and is_ok(op)}
    states = []
    for key in sorted({write.key for write in run.acknowledged}):
        graph = KeyGraph(run, key)
        stored, purged = graph.stored_at_end(), graph.purged_for_good()
        read = graph.returned_by(reads[key]) if key in reads else stored
        choices = [read] if stored <= read else [read, read | stored]
        states.append((graph, [versions | purged for versions in choices]))
    return states
