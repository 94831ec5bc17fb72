"""Joins the nodes' reports (``node.version_changes``) into the ``VersionGraph`` of a run.

A retried write may be applied more than once, for example before and after a rollback. Each time
makes another version, which is identified by its dot, or else by the version that it replaced.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import chain
from typing import TypeAlias

from replication.history import History, Phase, VersionGraph
from replication.node.version_changes import (
    Applied,
    Merged,
    Overwritten,
    Restored,
    Superseded,
    VersionReport,
)
from replication.protocol import NodeId
from replication.values.versions import Dot

_Place: TypeAlias = tuple[str, str]  # a space and a key
_Versions: TypeAlias = dict[Dot, int]


@dataclass(slots=True)
class _Purge:
    """One node's removal of a tombstone. The delete holds for as long as the disk keeps that."""

    version: int
    position: int  # in ``_Node.undo_log``
    versions_before: int  # how many versions the run had by then
    # From the node's last report before it lost the purge, to its restart.
    lost_during_ns: tuple[int, int] | None = None


@dataclass(slots=True)
class _Node:
    applied: dict[str, int] = field(default_factory=dict)  # with a total order: by key
    merged: dict[_Place, _Versions] = field(default_factory=dict)  # otherwise
    undo_log: list[tuple[_Place, _Versions]] = field(default_factory=list)  # of ``merged``
    purges: dict[_Place, list[_Purge]] = field(default_factory=dict)
    reported_ns: int = 0

    def roll_back_to(self, restored: dict[_Place, _Versions], time_ns: int) -> None:
        """Undo the latest changes until ``restored`` remains, since a disk loses a suffix."""
        differing = set()
        for place in self.merged.keys() | restored.keys():
            if self.merged.get(place, {}) != restored.get(place, {}):
                differing.add(place)
        if differing and not restored:
            # The store may also have been empty after a purge, but such a disk has kept nothing.
            self.undo_log.clear()
        while differing and self.undo_log:
            place, before = self.undo_log.pop()
            if before == restored.get(place, {}):
                differing.discard(place)
            else:
                differing.add(place)
        for purge in chain(*self.purges.values()):
            if purge.position >= len(self.undo_log) and purge.lost_during_ns is None:
                purge.lost_during_ns = self.reported_ns, time_ns
        self.applied, self.merged = {}, restored


class _GraphBuilder:
    def __init__(self, purged_ids: Mapping[NodeId, Collection[str]]) -> None:
        self.write_ids: list[str] = []
        self.replacements: dict[tuple[int, ...], None] = {}
        self.returned: set[tuple[int, int]] = set()
        self.versions_by_write: dict[str, list[int]] = {}
        self.nodes: dict[NodeId, _Node] = defaultdict(_Node)
        self._numbers: dict[tuple[str, Dot | int | None], int] = {}
        self._purged_ids = purged_ids

    def add(self, report: VersionReport) -> None:
        time_ns, name, changes = report
        node = self.nodes[name]
        for change in changes:
            if isinstance(change, Applied):
                self._apply(node, change)
            elif isinstance(change, Overwritten):
                self._merge(node, change.as_merged(), self._purged_ids.get(name, ()))
            elif isinstance(change, Merged):
                self._merge(node, change, self._purged_ids.get(name, ()))
            elif isinstance(change, Superseded):
                own = node.merged.get((change.space, change.key), {})
                successors = [self._number(write_id, dot) for dot, write_id in change.successors]
                self._replace(own.values(), successors)
            else:
                self._restore(node, change, time_ns)
        node.reported_ns = time_ns

    def _number(self, write_id: str, origin: Dot | int | None) -> int:
        number = self._numbers.get((write_id, origin))
        if number is None:
            number = self._numbers[write_id, origin] = len(self.write_ids)
            self.write_ids.append(write_id)
            self.versions_by_write.setdefault(write_id, []).append(number)
        return number

    def _apply(self, node: _Node, change: Applied) -> None:
        replaced = node.applied.get(change.key)
        if not change.replaced_id:
            replaced = None
        elif replaced is None or self.write_ids[replaced] != change.replaced_id:
            replaced = self._find_replaced(change)
        node.applied[change.key] = version = self._number(change.write_id, replaced)
        if replaced is not None:
            self.replacements[replaced, version] = None

    def _find_replaced(self, change: Applied) -> int:
        """Return the version that a node had from a snapshot or a rollback before ``change``."""
        candidates = self.versions_by_write.get(change.replaced_id)
        if candidates is None:
            return self._number(change.replaced_id, None)
        known = [version for version in candidates if (change.write_id, version) in self._numbers]
        return self.most_applied(change.key, known or candidates)

    def most_applied(self, key: str, versions: list[int]) -> int:
        """Return the version that most nodes have applied last; in a tie, the latest."""
        current = [node.applied.get(key) for node in self.nodes.values()]
        return max(reversed(versions), key=current.count)

    def _merge(self, node: _Node, change: Merged, purged_ids: Collection[str]) -> None:
        place = change.space, change.key
        before = node.merged.get(place, {})
        after = {dot: before[dot] for dot in change.stored if dot in before}
        candidates = [*before.values()]
        for dot, write_id, is_stored in change.incoming:
            if is_stored:
                after[dot] = self._number(write_id, dot)
            else:
                candidates.append(self._number(write_id, dot))
        if change.incoming:
            self._replace(candidates, after.values())
        else:
            for dot, version in before.items():
                if dot not in after and self.write_ids[version] in purged_ids:
                    purge = _Purge(version, len(node.undo_log), len(self.write_ids))
                    node.purges.setdefault(place, []).append(purge)
        if self._purged_ids:
            node.undo_log.append((place, before))
            for dot in after.keys() - before.keys():
                self._record_return(after[dot], node.purges.get(place, []))
        node.merged[place] = after

    def _record_return(self, version: int, purges: list[_Purge]) -> None:
        for purge in reversed(purges):
            if version >= purge.versions_before:
                break
            if purge.lost_during_ns is None:
                self.returned.add((purge.version, version))

    def _replace(self, versions: Iterable[int], successors: Collection[int]) -> None:
        for version in versions:
            if successors and version not in successors:
                self.replacements[version, *sorted(successors)] = None

    def _restore(self, node: _Node, change: Restored, time_ns: int) -> None:
        restored = {}
        for each in change.keys:
            versions = {dot: self._number(write_id, dot) for dot, write_id, _ in each.incoming}
            restored[each.space, each.key] = versions
        node.roll_back_to(restored, time_ns)

    def lasting_purges(self) -> Iterator[int]:
        """Yield the purged tombstones, except those whose nodes all lost the purge together.

        A node that loses its data alone gets the same state from the others: the key is missing.
        """
        by_version = defaultdict(list)
        for node in self.nodes.values():
            for purge in chain(*node.purges.values()):
                by_version[purge.version].append(purge.lost_during_ns)
        for version, spans in by_version.items():
            lost = [span for span in spans if span is not None]
            if None in spans or max(start for start, _ in lost) > min(end for _, end in lost):
                yield version


def build_version_graph(
    history: History, reports: Iterable[VersionReport], members: Collection[NodeId]
) -> VersionGraph | None:
    """Return the graph of a run that has read its keys back. ``reports`` are in time order.

    Returns None if the nodes don't report, or have a version that they did not report. A user's
    subclass of a built-in protocol may store versions in its own way.
    """
    purged_ids: dict[NodeId, set[str]] = defaultdict(set)
    for event in history.events:
        if event.name == "tombstone_purged":
            purged_ids[event.node].update(event.fields["write_ids"])
    builder = _GraphBuilder(purged_ids)
    for report in reports:
        builder.add(report)
    if not builder.nodes:
        return None
    final: set[int] = set()
    for member in members:
        for stored in builder.nodes[member].merged.values():
            final.update(stored.values())
    for write_id, key in _final_write_keys(history).items():
        versions = builder.versions_by_write.get(write_id)
        if versions is None:
            return None
        if final.isdisjoint(versions):
            final.add(builder.most_applied(key, versions))
    purged, returned = sorted(builder.lasting_purges()), sorted(builder.returned)
    return VersionGraph(builder.write_ids, [*builder.replacements], sorted(final), purged, returned)


def _final_write_keys(history: History) -> dict[str, str]:
    """Return the key of each write that a final read returned, or that a node has at the end."""
    keys = {}
    for replica in history.contents:
        for version in replica.versions:
            keys[version.write_id] = replica.key
    for operation in history.operations:
        if operation.phase is Phase.FINAL:
            for version in operation.seen:
                keys[version.write_id] = operation.key
    return keys
