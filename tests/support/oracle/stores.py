"""Intercepts each write to the store of a simulated node, and each purge of a tombstone.

One step of a node may write a key several times, or refuse a version. The node's state after the
step shows neither.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import Any
from unittest.mock import patch

from leader.multi_leader.keys import KeyStore
from leader.primary_backup.log import Database
from leader.raft.state_machine import StateMachine as RaftMachine
from leader.raft.version_map import decode_record
from leader.sharded.ranges import RangeMachine
from leaderless.dynamo.replica import ReplicaStore
from leaderless.dynamo.tombstones import TombstoneCollector
from leaderless.epaxos.state_machine import StateMachine as EPaxosMachine
from replication.protocol import Persist
from replication.running.simulation.disk import Disk
from replication.v1 import storage_pb2
from replication.values.versions import EMPTY_SIBLINGS, LastWriteWins, Siblings
from tests.support.oracle.cores import Stored, Version, from_siblings, from_version


@dataclass
class Change:
    """One operation on a key in a node's memory."""

    time_ns: int
    key: str
    before: Stored
    offered: Stored  # empty for a purge
    after: Stored
    # Only of a purge: the commit that has it, and when the disk lost that.
    commit: Persist | None = None
    lost_ns: float = inf

    @property
    def is_purge(self) -> bool:
        return not self.offered.versions

    @property
    def purged(self) -> set[Version]:
        return set(self.before.versions) - set(self.after.versions) if self.is_purge else set()


class StoreSpy:
    """Collects the changes of all stores. The simulator runs one node's step at a time."""

    def __init__(self, now_ns: Callable[[], int]) -> None:
        self._now_ns = now_ns
        self._changes: list[Change] = []
        self._on_disk: dict[int, Persist] = {}  # by `id`

    def take_changes(self) -> list[Change]:
        changes, self._changes = self._changes, []
        return changes

    def reached_disk(self, commit: Persist | None) -> bool:
        return id(commit) in self._on_disk

    @contextmanager
    def installed(self, protocol: str) -> Iterator[None]:
        raft = partial(self._apply, lambda machine: machine.versions.records, decode_record)
        backup = partial(self._apply, lambda database: database._versions, lambda version: version)
        epaxos = partial(
            self._apply, lambda machine: machine.versions, storage_pb2.Version.FromString
        )
        methods: dict[str, list[tuple[type, str, Callable[..., Any]]]] = {
            "raft": [(RaftMachine, "apply", raft)],
            "sharded": [(RangeMachine, "apply", raft)],
            "primary_backup": [(Database, "apply", backup)],
            "epaxos": [(EPaxosMachine, "_apply_once", epaxos)],
            "multi_leader": [
                (KeyStore, "merge", self._merge_at_leader),
                (KeyStore, "purge_tombstones", self._purge_at_leader),
            ],
            "dynamo": [
                (ReplicaStore, "merge", self._merge_at_replica),
                (TombstoneCollector, "_purge_tombstone", self._purge_at_replica),
            ],
        }
        with ExitStack() as stack:
            for owner, name, wrapper in [*methods[protocol], (Disk, "_apply", self._write_back)]:
                stack.enter_context(patch.object(owner, name, _wrap(getattr(owner, name), wrapper)))
            yield

    def _write_back(self, call, disk, commit):
        self._on_disk[id(commit)] = commit
        return call()

    def _apply(self, raw_keys: Callable[[Any], Mapping[str, Any]], decode, call, machine, *_):
        earlier = dict(raw_keys(machine))
        result = call()
        for key, raw in raw_keys(machine).items():
            if raw is not earlier.get(key):
                before = from_version(decode(earlier[key])) if key in earlier else Stored()
                after = from_version(decode(raw))
                self._changes.append(Change(self._now_ns(), key, before, after, after))
        return result

    def _merge_at_leader(self, call, store, key, incoming):
        before, after = store.siblings_of(key), call()
        if incoming.versions:
            self._record(store, key, before, incoming, after)
        return after

    def _merge_at_replica(self, call, store, key, incoming, *_):
        before, after = call()
        if incoming.versions:
            self._record(store, key, before, incoming, after)
        return before, after

    def _purge_at_leader(self, call, store, *_):
        earlier = dict(store.siblings_by_key)
        call()
        for key, before in earlier.items():
            if store.siblings_by_key.get(key) is not before:
                self._record(store, key, before, EMPTY_SIBLINGS, store.siblings_of(key))

    def _purge_at_replica(self, call, collector, key, siblings):
        call()
        self._record(collector._node.replica, key, siblings, EMPTY_SIBLINGS, EMPTY_SIBLINGS)

    def _record(self, store: Any, key: str, *states: Siblings) -> None:
        is_lww = isinstance(store._versioning, LastWriteWins)
        before, offered, after = (from_siblings(state, is_lww) for state in states)
        self._changes.append(Change(self._now_ns(), key, before, offered, after))


def _wrap(method: Callable[..., Any], wrapper: Callable[..., Any]) -> Callable[..., Any]:
    """Return a method that passes the pending call of ``method`` and its arguments to a wrapper."""
    return lambda *arguments: wrapper(partial(method, *arguments), *arguments)
