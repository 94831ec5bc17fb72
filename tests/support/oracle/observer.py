"""Records the roles, stores and logs of simulated nodes after each of their steps."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable
from math import inf
from typing import Any, Generic, TypeVar

from replication.node.invariants import Invariants, Turn
from replication.protocol import Persist, Put
from tests.support.oracle.cores import CoreReader, Role, Stored
from tests.support.oracle.stores import Change, StoreSpy

T = TypeVar("T")


class Timeline(Generic[T]):
    """The values of one variable over time."""

    def __init__(self, initial: T) -> None:
        self.times_ns: list[float] = [-inf]
        self.values = [initial]

    def set(self, time_ns: int, value: T) -> None:
        if value != self.values[-1]:
            self.times_ns.append(time_ns)
            self.values.append(value)

    def at(self, time_ns: float) -> T:
        return self.values[bisect_right(self.times_ns, time_ns) - 1]

    def first(self, from_ns: float, condition: Callable[[T], bool]) -> float:
        """Return the first time from ``from_ns`` on at which ``condition`` holds, or infinity."""
        for position in range(bisect_right(self.times_ns, from_ns) - 1, len(self.values)):
            if condition(self.values[position]):
                return max(from_ns, self.times_ns[position])
        return inf

    def changes(self) -> list[tuple[float, T, T]]:
        """Return (time, value before, value after) of each change."""
        return [*zip(self.times_ns[1:], self.values, self.values[1:], strict=False)]


class NodeRecord:
    """What one node did. Stores and logs change when the write is durable, and survive a crash."""

    def __init__(self) -> None:
        self.role = Timeline(Role())
        self.is_paused = Timeline(False)
        self.keys: dict[str, Timeline[Stored]] = defaultdict(lambda: Timeline(Stored()))
        # Whether the log has an entry: the id of a write, or else (log, position, bytes).
        self.entries: dict[Any, Timeline[bool]] = defaultdict(lambda: Timeline(False))
        # By key, each operation in memory: also what the same step overwrote, or a crash undid.
        self.changes: dict[str, list[Change]] = defaultdict(list)
        self.purges: list[Change] = []
        self.wiped_ns: list[int] = []
        self.placement: Timeline[Any] = Timeline(None)
        # As of the last step, which may not be durable yet.
        self.raw_keys: dict[str, Any] = {}
        self.raw_logs: dict[str, list[bytes]] = {}


def _last_commit_of(key: str, turn: Turn) -> Persist | None:
    for effect in reversed(turn):
        for write in effect.writes if isinstance(effect, Persist) else ():
            if (write.key if isinstance(write, Put) else write.start) == key.encode():
                return effect
    return None


class Observer(Invariants[Any]):
    """Takes the place of a simulation's invariant checks. It schedules and sends nothing."""

    def __init__(self, reader: CoreReader) -> None:
        self.nodes: dict[str, NodeRecord] = defaultdict(NodeRecord)
        self.now_ns: Callable[[], int] = lambda: 0
        self.stores = StoreSpy(lambda: self.now_ns())
        self._reader = reader

    def started(self, node, core):
        record = self.nodes[node]
        record.raw_keys = dict.fromkeys(record.keys)
        record.raw_logs = {}
        keys, entries = self._changes(record, core)
        self.released(node, core, (keys, dict.fromkeys(record.entries, False) | entries))

    def stepped(self, node, core, turn):
        record = self.nodes[node]
        for change in self.stores.take_changes():
            record.changes[change.key].append(change)
            if change.is_purge:
                change.commit = _last_commit_of(change.key, turn)
                record.purges.append(change)
        record.role.set(self.now_ns(), self._reader.role(core))
        record.placement.set(self.now_ns(), self._reader.placement(core))
        keys, entries = self._changes(record, core)
        if self._reader.is_polled:
            self.released(node, core, (keys, entries))
            return None
        return (keys, entries) if keys or entries else None

    def released(self, node, core, token):
        record, (keys, entries) = self.nodes[node], token
        for key, stored in keys.items():
            record.keys[key].set(self.now_ns(), stored)
        for entry, is_present in entries.items():
            record.entries[entry].set(self.now_ns(), is_present)

    def set_paused(self, node: str, is_paused: bool) -> None:
        self.nodes[node].is_paused.set(self.now_ns(), is_paused)

    def stopped(self, node, wiped):
        record = self.nodes[node]
        record.role.set(self.now_ns(), Role())
        record.is_paused.set(self.now_ns(), False)
        for purge in record.purges:
            if wiped or not self.stores.reached_disk(purge.commit):
                purge.lost_ns = min(purge.lost_ns, self.now_ns())
        if wiped:
            record.wiped_ns.append(self.now_ns())
            nothing = dict.fromkeys(record.keys, Stored()), dict.fromkeys(record.entries, False)
            self.released(node, None, nothing)

    def _changes(self, record: NodeRecord, core: Any) -> tuple[dict[str, Stored], dict[Any, bool]]:
        """Return the keys and the log entries that changed since the node's last step."""
        keys: dict[str, Stored] = {}
        raw_keys, before = self._reader.raw_keys(core), record.raw_keys
        if raw_keys != before:
            keys = dict.fromkeys(before.keys() - raw_keys.keys(), Stored())
            for key, raw in raw_keys.items():
                if before.get(key) is not raw:
                    keys[key] = self._reader.stored(core, key, raw)
            record.raw_keys = dict(raw_keys)
        entries: dict[Any, bool] = {}
        for name, log in self._reader.raw_logs(core).items():
            old = record.raw_logs.get(name, [])
            if log == old:
                continue
            common = len(old) if log[: len(old)] == old else 0
            for data_list, is_present in (old, False), (log, True):
                for position, data in enumerate(data_list[common:], common):
                    entries[self._reader.entry_write_id(data) or (name, position, data)] = (
                        is_present
                    )
            record.raw_logs[name] = [*log]
        return keys, entries
