"""Measures how long the replicas take to get the writes that they lacked when the faults ended.

A replica has a write if it stores it, or a version that supersedes it. A write that all replicas
have dropped, as after a failover of asynchronous replication, is no longer lacking. Writes that are
issued after the faults don't count, so the load may go on.

``catch_up_from_progress`` uses the nodes' progress reports (``node.progress``), which are exact and
need no query. ``CatchUpWatcher`` compares the replicas of a protocol that has no such reports.
"""

import asyncio
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import TypeAlias

from replication.history import CatchUp, History, Operation, Outcome, faults_end_ns
from replication.node.progress import KeyProgress, LogProgress, Progress, ProgressReport
from replication.plan.fault_kinds import fault_spec
from replication.protocol import NodeId
from replication.running.runner.convergence import (
    KeyReportCache,
    WriteId,
    compare_replicas,
    contents_with_former_members,
)
from replication.running.runner.operator import Operator
from replication.system import System
from replication.values.versions import VersionVector

CURVE_POINTS_MAX = 50
POLL_NS_MIN = 5_000_000
POLL_NS_PER_KEY = 20_000
POLL_SHARE_OF_ELAPSED = 0.02  # the relative error of a long convergence time
POLL_PAUSE_PER_COMPARISON = 5  # in durations of one comparison, which takes CPU from real nodes

_Item: TypeAlias = tuple[int, NodeId, Progress]
_Logs: TypeAlias = dict[str, LogProgress]  # those of one node, by the first key of their range


def catch_up_from_progress(
    history: History, reports: Sequence[ProgressReport], members: Collection[NodeId]
) -> CatchUp | None:
    """Return the catch-up of ``members``, or None if there was no fault or no report.

    Each node's ``reports`` must be in time order. Those after ``history.settle_end_ns`` are
    ignored, because the final reads trigger read repairs.
    """
    start_ns = faults_end_ns(history.faults)
    if start_ns is None or not any(batch for _, _, batch in reports):
        return None
    if measured := catch_up_since(history, reports, members, start_ns):
        return measured[0]
    # All members have lost what they had reported, so none lacks anything.
    return _summarise(start_ns, history.settle_end_ns, ())


def catch_up_since(
    history: History, reports: Sequence[ProgressReport], members: Collection[NodeId], start_ns: int
) -> tuple[CatchUp, list[Operation]] | None:
    """Return the catch-up from ``start_ns`` on, and the writes that some replica lacked then.

    Of a store without a log, only the last write of each divergent key is listed.
    """
    items = _items_of_last_lifetime(history, reports, members, start_ns)
    if not items:
        return None
    if isinstance(items[0][2], LogProgress):
        kept = _writes_kept_in_logs(history, reports, members, start_ns)
        return _catch_up_of_logs(history, kept, items, members, start_ns)
    times_ns = _key_catch_up_times_ns(history, items, members, start_ns)
    writes = _writes_until(history, start_ns)
    last_writes = {write.key: write for write in writes if write.key in times_ns}
    return _summarise(start_ns, history.settle_end_ns, times_ns.values()), [*last_writes.values()]


def _writes_until(history: History, end_ns: int) -> Iterator[Operation]:
    """Yield the writes that were issued by ``end_ns`` and may have taken effect."""
    for write in history.operations:
        if write.kind.is_write and write.outcome is not Outcome.FAIL and write.invoke_ns <= end_ns:
            yield write


def _items_of_last_lifetime(
    history: History, reports: Iterable[ProgressReport], members: Collection[NodeId], start_ns: int
) -> list[_Item]:
    """Return in time order what each member has reported since it last started.

    A node reports all its data when it starts, and may have lost some of what it reported before.
    """
    started_ns = {
        event.node: event.time_ns
        for event in history.events
        if event.name == "node_started" and event.time_ns <= start_ns
    }
    items = [
        (time_ns, node, progress)
        for time_ns, node, batch in reports
        if node in members and started_ns.get(node, 0) <= time_ns <= history.settle_end_ns
        for progress in batch
    ]
    return sorted(items, key=lambda item: item[0])


def _summarise(
    start_ns: int,
    until_ns: int,
    keys_ns: Collection[int | None],
    others_ns: Iterable[int | None] = (),
) -> CatchUp:
    """Build the record from the time at which each divergent key caught up; None means never.

    ``others_ns`` are those times for lacking writes whose keys are not known.
    """
    all_ns = [*keys_ns, *others_ns]
    is_complete = None not in all_ns
    end_ns = max(filter(None, all_ns), default=start_ns) if is_complete else until_ns
    repaired_ns = sorted(filter(None, keys_ns))
    curve = [(time_ns, len(keys_ns) - count) for count, time_ns in enumerate(repaired_ns, 1)]
    thinned = curve[:: -(1 + len(curve) // CURVE_POINTS_MAX)][::-1]
    return CatchUp(end_ns, is_complete, [(start_ns, len(keys_ns)), *thinned])


# Stores without a log.


def _key_catch_up_times_ns(
    history: History, items: Sequence[_Item], members: Collection[NodeId], start_ns: int
) -> dict[str, int | None]:
    """Return when each key that was divergent at ``start_ns`` caught up; None means never."""
    # The owners at the end count, because a membership change may still be moving the data.
    owners: dict[str, list[NodeId]] = defaultdict(list)
    for replica in history.contents:
        if replica.owner:
            owners[replica.key].append(replica.node)
    stored: dict[str, dict[NodeId, KeyProgress]] = defaultdict(dict)
    later: dict[str, list[tuple[int, NodeId, KeyProgress]]] = defaultdict(list)
    for time_ns, node, progress in items:
        assert isinstance(progress, KeyProgress), "a protocol has one type of progress"
        if time_ns <= start_ns:
            stored[progress.key][node] = progress
        else:
            later[progress.key].append((time_ns, node, progress))
    times_ns: dict[str, int | None] = {}
    for key, states in stored.items():
        wanted = [*states.values()]
        replicas = owners.get(key) or [node for node in wanted[-1].replicas if node in members]
        if _have_caught_up(replicas, states, wanted):
            continue
        times_ns[key] = None
        for time_ns, node, progress in later[key]:
            states[node] = progress
            if _have_caught_up(replicas, states, wanted):
                times_ns[key] = time_ns
                break
    return times_ns


def _have_caught_up(
    replicas: Sequence[NodeId], states: Mapping[NodeId, KeyProgress], wanted: Iterable[KeyProgress]
) -> bool:
    """Return whether the replicas have all ``wanted`` writes, or all nodes the same versions.

    After a purge, a version vector may lack a dot for ever.
    """
    if all(_includes(states.get(node), state) for state in wanted for node in replicas):
        return True
    holders = (node for node, state in states.items() if state.tops)
    return len({_stored_dots(states.get(node)) for node in (*replicas, *holders)}) == 1


def _stored_dots(state: KeyProgress | None) -> frozenset[tuple[object, ...]]:
    if state is None:
        return frozenset()
    # With the write id, because a node that lost unsynced writes may use their dots again.
    return frozenset(map(tuple, [state.version] if state.version else state.siblings))


def _includes(state: KeyProgress | None, wanted: KeyProgress) -> bool:
    """Return whether ``state`` has or supersedes every write of ``wanted``."""
    if state is None:
        return not wanted.tops
    if state.timestamp_ns > wanted.timestamp_ns > 0:
        return True
    # Two attempts of one write have different dots.
    if state.version and wanted.version and state.version[0] == wanted.version[0]:
        return True
    # A node that lost unsynced writes uses their dots again, so an older version may cover them.
    if 0 < state.timestamp_ns < wanted.timestamp_ns:
        return False
    vector = VersionVector(state.tops, state.holes)
    return vector.includes(VersionVector(wanted.tops, wanted.holes))


# Logs.


@dataclass(frozen=True, slots=True)
class _Entry:
    """A position in the log whose range includes ``key``."""

    key: str
    term: int
    index: int

    def is_in(self, logs: _Logs) -> bool:
        return any(
            log.covers_key(self.key) and log.contains(self.term, self.index)
            for log in logs.values()
        )


class _LogHistory:
    """The logs of all members, from the end of the faults on."""

    def __init__(self, items: Sequence[_Item], members: Collection[NodeId], start_ns: int) -> None:
        self._states: dict[NodeId, list[tuple[int, _Logs]]] = {
            node: [(start_ns, {})] for node in members
        }
        for time_ns, node, log in items:
            assert isinstance(log, LogProgress), "a protocol has one type of progress"
            states = self._states[node]
            if time_ns > states[-1][0]:
                states.append((time_ns, dict(states[-1][1])))
            states[-1][1][log.key_range[0] if log.key_range else ""] = log
        final = (log for states in self._states.values() for log in states[-1][1].values())
        self._newest_first = sorted(final, key=lambda log: (log.term, log.last_index), reverse=True)

    def last_entries(self) -> Iterator[_Entry]:
        """Yield the last entry of each log of the newest term, at the end of the faults.

        A log of an older term has caught up when it has these. Its own last entry may be truncated,
        which a position alone does not show.
        """
        logs = [item for states in self._states.values() for item in states[0][1].items()]
        newest_terms: dict[str, int] = defaultdict(int)
        for first_key, log in logs:
            newest_terms[first_key] = max(newest_terms[first_key], log.term)
        for first_key, log in logs:
            if log.last_index and log.term == newest_terms[first_key]:
                yield _Entry(first_key, log.term, log.last_index)

    def is_divergent(self, entry: _Entry) -> bool:
        """Return whether some replicas had ``entry`` at the end of the faults, and some not."""
        return len({entry.is_in(states[0][1]) for states in self._replica_states(entry)}) > 1

    def agreed_ns(self, entry: _Entry) -> int | None:
        """Return from when on all replicas had ``entry`` or none had it; None means never."""
        replicas = self._replica_states(entry)
        is_kept, *others = {entry.is_in(states[-1][1]) for states in replicas}
        if others:
            return None
        return max(
            states[bisect_left(states, True, key=lambda state: entry.is_in(state[1]) == is_kept)][0]
            for states in replicas
        )

    def first_agreed_ns(self, entry: _Entry) -> int | None:
        """Like ``agreed_ns``, for an entry that may be uncommitted.

        Raft reports only where its newest term starts. Two terms later, its log seems to have a
        truncated entry again, so the first agreement counts.
        """
        changes = sorted(
            (time_ns, number, entry.is_in(logs))
            for number, states in enumerate(self._replica_states(entry))
            for time_ns, logs in states
        )
        has_entry: dict[int, bool] = {}
        for _, group in groupby(changes, key=lambda change: change[0]):
            simultaneous = [*group]
            has_entry.update({number: is_in for _, number, is_in in simultaneous})
            if len({*has_entry.values()}) == 1:
                return simultaneous[0][0]
        return None

    def _replica_states(self, entry: _Entry) -> list[list[tuple[int, _Logs]]]:
        logs = (log for log in self._newest_first if log.covers_key(entry.key))
        replicas = next((log.replicas for log in logs), ())
        return [self._states[node] for node in replicas if node in self._states]


def _writes_kept_in_logs(
    history: History, reports: Sequence[ProgressReport], members: Collection[NodeId], end_ns: int
) -> list[Operation]:
    """Return ``_writes_until``, without those that no log had after a crash of all members.

    Their terms and indexes are used again for other writes.
    """
    writes = [*_writes_until(history, end_ns)]
    for fault in history.faults:
        crashed_ns = fault.injected_ns
        loses_data = fault.power_loss or fault_spec(fault.kind).loses_data
        if crashed_ns is None or not loses_data or not {*members} <= {*fault.nodes}:
            continue
        restored: dict[NodeId, Sequence[Progress]] = {}
        for time_ns, node, batch in reports:
            if time_ns > crashed_ns:
                restored.setdefault(node, batch)
        logs = [log for batch in restored.values() for log in batch if isinstance(log, LogProgress)]
        writes = [write for write in writes if not _is_missing(write, crashed_ns, logs)]
    return writes


def _is_missing(write: Operation, crashed_ns: int, logs: Iterable[LogProgress]) -> bool:
    """Return whether a write was acknowledged before a crash, and is in none of ``logs``."""
    if write.term is None or not write.log_index or (write.complete_ns or 0) > crashed_ns:
        return False
    return not any(
        log.covers_key(write.key) and log.contains(write.term, write.log_index) for log in logs
    )


def _catch_up_of_logs(
    history: History,
    writes: Iterable[Operation],
    items: Sequence[_Item],
    members: Collection[NodeId],
    start_ns: int,
) -> tuple[CatchUp, list[Operation]]:
    logs = _LogHistory(items, members, start_ns)
    is_sharded = any(isinstance(log, LogProgress) and log.key_range for _, _, log in items)
    times_ns: dict[str, list[int | None]] = defaultdict(list)
    unlocated = set()  # keys of writes that may be in a log, at a position that no client learned
    missed = []
    for write in writes:
        # The position of a transaction is in the log of its coordinator's shard.
        if write.term is None or not write.log_index or (is_sharded and write.transaction):
            unlocated.add(write.key)
        elif logs.is_divergent(entry := _Entry(write.key, write.term, write.log_index)):
            times_ns[write.key].append(logs.agreed_ns(entry))
            missed.append(write)
    keys_ns = [None if None in each else max(filter(None, each)) for each in times_ns.values()]
    ends_ns = [*map(logs.first_agreed_ns, filter(logs.is_divergent, logs.last_entries()))]
    catch_up = _summarise(start_ns, history.settle_end_ns, keys_ns, ends_ns)
    catch_up.counts_all_keys = not ends_ns or unlocated <= times_ns.keys()
    return catch_up, missed


# Protocols without progress reports.


class CatchUpWatcher:
    """Compares the replicas from the end of the faults on, until they have caught up.

    The measured time is late by at most one pause between two comparisons. A write counts once a
    replica has applied it, even if it is not yet synced.
    """

    def __init__(
        self, system: System, operator: Operator, start_ns: int, operations: Iterable[Operation]
    ) -> None:
        # A replica that replays its backlog passes through versions that the others have replaced.
        self._earlier_writes: set[WriteId] = set()
        for operation in operations:
            if operation.write_id and operation.outcome is Outcome.OK:
                client, _, sequence = operation.write_id.rpartition(":")
                self._earlier_writes.add((client, int(sequence)))
        self._system = system
        self._operator = operator
        self._start_ns = start_ns
        self._cache: KeyReportCache = {}
        self._stored_writes: set[WriteId] | None = None  # on any node, by the first comparison
        self._behind: set[str] = set()
        self._caught_up_ns: list[int] = []
        self._first_ns = self._last_ns = 0  # of the comparisons
        self._key_count = 0

    async def run(self) -> None:
        """Compare the replicas repeatedly, and return when they have caught up."""
        clock = self._system.clock
        previous_ns = 0
        while True:
            began_ns = clock.now_ns()
            await self.compare()
            if self._is_complete:
                return
            # One slow comparison is no measure of their cost: the first waits for a node that has
            # just returned. A multiple of that wait would be added to the convergence time.
            duration_ns = clock.now_ns() - began_ns
            cost_ns = min(duration_ns, previous_ns)
            previous_ns = duration_ns
            pause_ns = max(
                POLL_NS_MIN,
                POLL_NS_PER_KEY * self._key_count,
                POLL_SHARE_OF_ELAPSED * (clock.now_ns() - self._start_ns),
                POLL_PAUSE_PER_COMPARISON * cost_ns,
            )
            await asyncio.sleep(pause_ns / 1e9)

    @property
    def _is_complete(self) -> bool:
        return self._stored_writes is not None and not self._behind

    async def compare(self) -> None:
        """Compare the replicas once, unless they have caught up or one does not respond."""
        if self._is_complete:
            return
        contents = await contents_with_former_members(self._system, self._operator)
        now_ns = self._system.clock.now_ns()
        sample = compare_replicas(contents, now_ns, cache=self._cache, writes=self._stored_writes)
        if sample.unreachable:
            return
        self._last_ns, self._key_count = now_ns, sample.keys
        if self._stored_writes is None:
            reports = self._cache.values()
            self._stored_writes = {write for report in reports for write in report.write_ids}
            self._stored_writes |= self._earlier_writes
            self._first_ns, self._behind = now_ns, set(sample.differing)
        self._caught_up_ns += [now_ns] * len(self._behind.difference(sample.differing))
        self._behind.intersection_update(sample.differing)

    def result(self) -> CatchUp | None:
        """Return the catch-up, or None if it was over before the first comparison."""
        keys_ns = [*self._caught_up_ns, *[None] * len(self._behind)]
        began_in_time = self._first_ns == self._start_ns
        if not keys_ns and not began_in_time:
            return None
        catch_up = _summarise(self._start_ns, self._last_ns, keys_ns)
        catch_up.counts_all_keys = began_in_time
        return catch_up
