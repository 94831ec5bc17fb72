"""The changes to the versions that a node stores, from which lost writes are counted.

A core may have a method ``report_versions(changes)``, which its host calls before ``start``. The
core then appends to that list, and the host empties it in every turn, before it syncs. Like
progress reports, changes are neither events nor messages, and alter nothing in the run.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple, TypeAlias

from replication.protocol import Core, NodeId
from replication.values.versions import Dot, Siblings, Version


class Applied(NamedTuple):
    """A store with a total order per key has applied a write."""

    key: str
    write_id: str
    replaced_id: str  # empty if the key was missing


class Merged(NamedTuple):
    """A store has merged incoming versions with its own. Without any, it has dropped some."""

    key: str
    stored: tuple[Dot, ...]  # afterwards
    # The dot and the write id of each, and whether the store took it.
    incoming: list[tuple[Dot, str, bool]]
    space: str = ""  # tells apart the stores of one node


class Overwritten(NamedTuple):
    """The usual ``Merged``, in a cheaper form: one incoming version is all that is stored now."""

    key: str
    dot: Dot
    write_id: str
    space: str

    def as_merged(self) -> Merged:
        return Merged(self.key, (self.dot,), [(self.dot, self.write_id, True)], self.space)


class Superseded(NamedTuple):
    """A node has learned that another one stores these successors of its own versions."""

    key: str
    successors: list[tuple[Dot, str]]
    space: str = ""


class Restored(NamedTuple):
    """A node has replaced all its data, from its disk or from a snapshot."""

    # Empty with a total order, where the next write of a key names the version that it replaces.
    keys: list[Merged]


VersionChange: TypeAlias = Applied | Merged | Overwritten | Superseded | Restored
VersionChanges: TypeAlias = list[VersionChange]
# The changes of one turn, with its time.
VersionReport: TypeAlias = tuple[int, NodeId, Sequence[VersionChange]]


# Builds a named tuple faster than its constructor. Each copy of each write needs one.
new_change = tuple.__new__


def observe_versions(core: Core) -> VersionChanges | None:
    """Return the list to which a core that has not started will append; None if it cannot."""
    report_versions = getattr(core, "report_versions", None)
    if report_versions is None:
        return None
    changes: VersionChanges = []
    report_versions(changes)
    return changes


def write_id_of(version: Version | None) -> str:
    """Return the id of a version's write as in a history, or "" for no version."""
    if version is None:
        return ""
    write_id = version.write_id
    return f"{write_id.client_id}:{write_id.sequence}"


def describe_merge(
    key: str, incoming: Siblings, merged: Siblings, space: str = ""
) -> Merged | Overwritten:
    stored = merged.versions
    if stored is not incoming.versions or len(stored) != 1:
        return _describe_in_full(key, incoming, merged, space)
    (dot,) = stored
    write_id = stored[dot].write_id
    return new_change(Overwritten, (key, dot, f"{write_id.client_id}:{write_id.sequence}", space))


def _describe_in_full(key: str, incoming: Siblings, merged: Siblings, space: str) -> Merged:
    stored, versions = merged.versions, []
    for dot, version in incoming.versions.items():
        # Dots alone don't tell, because a node that has lost data may use one again.
        versions.append((dot, write_id_of(version), stored.get(dot) is version))
    return new_change(Merged, (key, tuple(stored), versions, space))


def describe_keys(keys: Iterable[tuple[str, Siblings]], space: str = "") -> list[Merged]:
    """Return the changes that fill an empty store with ``keys``."""
    return [_describe_in_full(key, siblings, siblings, space) for key, siblings in keys]
