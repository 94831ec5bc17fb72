"""Detects lost writes and stale reads during a run, as soon as they are certain.

An acknowledged write is **lost** once no replica has it or a write that may have replaced it, and a
request for the key is nevertheless answered. With a single leader only the latest leader counts,
since no other replica will be asked; otherwise all count, including crashed and fallback nodes. A
delete is lost if a read returns the value that it deleted.

A write may be replaced by one that had read it, directly or transitively. Where puts overwrite, a
blind put may also be replaced by one that did not end before it began. A read-modify-write may not,
whatever the design: that is a **lost update**.

With last-write-wins, a blind put is overwritten only if a node replaced it while it executed the
later write. Otherwise the two writes diverged, and the merge has **discarded** one of them. That is
final, so it needs no further request as a proof.

A **stale read** misses a write that was acknowledged before the read began, and that is newer than
every version it returned (``analysis.metrics.data.staleness``).
"""

from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from replication.history import NodeEvent, Operation, OperationKind, Outcome
from replication.history.record import effective_end_ns
from replication.plan.model import Update
from replication.plan.plan import Plan
from replication.plan.workloads.operations import GeneratedWorkload
from replication.promises import Promises
from replication.protocol import NodeId

WATCHED_WRITES_MAX = 300  # writes per key that are watched for loss; older ones are assumed safe


def has_updates(plan: Plan) -> bool:
    """Return whether the scenario's writes are read-modify-writes.

    The page's clients also read before a blind put (``Update.REPLACE``), only to avoid siblings.
    """
    workload = plan.workload
    if not isinstance(workload, GeneratedWorkload):
        return False
    return workload.read_before_write or workload.update not in (None, Update.REPLACE)


@dataclass(slots=True)
class _KeyState:
    writes: dict[str, Operation] = field(default_factory=dict)  # that have ended, by id
    seen_ns: dict[str, int] = field(default_factory=dict)  # by write: the end of its first read
    watched: dict[str, Operation] = field(default_factory=dict)  # acknowledged, and may get lost
    # Recent acknowledged writes: a slow read may miss one that is replaced before the read ends.
    latest: deque[Operation] = field(default_factory=lambda: deque(maxlen=WATCHED_WRITES_MAX))
    missing: dict[str, int] = field(default_factory=dict)  # open write: when it went missing
    stored: dict[NodeId, tuple[str, ...]] = field(default_factory=dict)  # ids of versions
    answered: list[Operation] = field(default_factory=list)  # successful since the last check
    changed: bool = True
    has_updates: bool = False  # its writes are read-modify-writes
    just_ended: set[str] = field(default_factory=set)  # writes that ended since the last check
    # With last-write-wins: the writes that a node has stored, and whether one has overwritten them.
    was_overwritten: dict[str, bool] = field(default_factory=dict)

    def record_overwrites(self, before: Iterable[str], after: Iterable[str]) -> None:
        """Record that a node has replaced the versions ``before`` with the versions ``after``."""
        added, removed = {*after} - {*before}, {*before} - {*after}
        self.was_overwritten.update(dict.fromkeys(added - self.was_overwritten.keys(), False))
        if any(write_id in self.just_ended or write_id not in self.writes for write_id in added):
            self.was_overwritten.update(dict.fromkeys(removed, True))

    def effective_end_ns(self, write_id: str) -> int | None:
        return effective_end_ns(self.writes.get(write_id), self.seen_ns.get(write_id))

    def versions(self) -> set[str]:
        """Return the ids of the versions that any node stores."""
        return {version for stored in self.stored.values() for version in stored}

    def may_overwrite(self, versions: Iterable[str], write: Operation) -> bool:
        """Return whether any of ``versions`` may have taken effect after ``write`` began."""
        ends = map(self.effective_end_ns, versions)
        return any(end_ns is None or end_ns >= write.invoke_ns for end_ns in ends)

    def deletes(self) -> Iterator[Operation]:
        """Yield the deletes that may have taken effect."""
        for write in self.writes.values():
            if write.kind is OperationKind.DELETE and write.outcome is not Outcome.FAIL:
                yield write


class LossDetector:
    """Detects lost writes and stale reads in one cluster while it runs."""

    def __init__(self, promises: Promises, *, updates: bool) -> None:
        """Create a detector. Set ``updates`` if the workload's writes are read-modify-write."""
        self._one_leader = promises.has_leader
        self._keeps_siblings = promises.keeps_siblings
        self.last_write_wins = promises.last_write_wins
        self._keys = defaultdict[str, _KeyState](lambda: _KeyState(has_updates=updates))
        self._lost: set[str] = set()
        self._leader: tuple[int, NodeId] = (0, "")  # the latest, with its term

    def record_blind_key(self, key: str) -> None:
        """Record that the writes of ``key`` are blind puts, whatever the workload's writes are."""
        self._keys[key].has_updates = False

    def record_leader(self, node: NodeId, term: int) -> None:
        """Record a leader, unless a leader of a later term is already known."""
        if term >= self._leader[0] and self._leader != (term, node):
            self._leader = term, node
            for key in self._keys.values():
                key.changed = True

    def record_contents(self, node: NodeId, contents: Mapping[str, tuple[str, ...]]) -> None:
        """Record a replica's complete contents: version ids by key."""
        for name in dict.fromkeys([*self._keys, *contents]):
            key = self._keys[name]
            before, after = key.stored.get(node, ()), contents.get(name, ())
            if before != after:
                key.stored[node] = after
                key.changed = True
                if self.last_write_wins and not key.has_updates:
                    key.record_overwrites(before, after)

    def record_operation(self, operation: Operation) -> Operation | None:
        """Record a completed operation, and detect whether it is a stale read.

        Returns the latest write that a stale read missed, and None for every other operation.
        """
        key = self._keys[operation.key]
        if operation.outcome is Outcome.OK:
            key.answered.append(operation)
        if operation.kind.is_write:
            assert operation.write_id is not None, "a write has an id"
            key.writes[operation.write_id] = operation
            key.just_ended.add(operation.write_id)
            if operation.outcome is Outcome.OK:
                key.watched[operation.write_id] = operation
                key.latest.append(operation)
            return None
        if operation.outcome is not Outcome.OK or operation.complete_ns is None:
            return None
        for version in operation.seen:
            key.seen_ns.setdefault(version.write_id, operation.complete_ns)
        # An empty result may be the effect of a delete.
        seen = [version.write_id for version in operation.seen] or [
            delete.write_id or "" for delete in key.deletes()
        ]
        ends = [key.effective_end_ns(write_id) or operation.complete_ns for write_id in seen]
        seen_ns = max(ends, default=-1)
        # If a key is empty everywhere, its delete may just not have ended yet.
        writes = key.latest if operation.seen else key.watched.values()
        missed = [
            write
            for write in writes
            if write.invoke_ns > seen_ns
            and (write.complete_ns or 0) < operation.invoke_ns
            and write.write_id not in self._lost
        ]
        return max(missed, key=lambda write: write.invoke_ns, default=None)

    def record_truncation(self, event: NodeEvent) -> Iterator[Operation]:
        """Yield the acknowledged writes that a node lost by truncating its log in ``event``."""
        for entry in event.fields.get("acknowledged", ()):
            write_id, key = entry["write_id"], self._keys.get(entry["key"], _KeyState())
            write = key.writes.get(write_id)
            if write is None or write_id in self._lost or write.outcome is not Outcome.OK:
                continue
            if write.node == event.node:  # or it was sent again, and a later leader has it
                self._lost.add(write_id)
                key.watched.pop(write_id, None)
                yield write

    def is_lost_update(self, write: Operation) -> bool:
        """Return whether a client overwrote a missing write; otherwise the store dropped it."""
        was_rolled_back = self._one_leader and write.node != self._leader[1]
        key = self._keys[write.key]
        if was_rolled_back or self._keeps_siblings or not key.has_updates:
            return False
        return key.may_overwrite(key.versions() - {write.write_id}, write)

    def is_discarded(self, write: Operation) -> bool:
        """Return whether last-write-wins has discarded a missing blind put."""
        key = self._keys[write.key]
        if key.was_overwritten.get(write.write_id or "", True):
            return False
        return key.may_overwrite(key.versions(), write)

    def is_overwrite(self, key_name: str, dropped_id: str, winner_id: str) -> bool:
        """Return whether a node that drops a version merely overwrites it with a blind put."""
        key = self._keys[key_name]
        is_executing = winner_id in key.just_ended or winner_id not in key.writes
        return not key.has_updates and (is_executing or key.was_overwritten.get(dropped_id, True))

    def detect_losses(self, now_ns: int) -> Iterator[tuple[int, Operation]]:
        """Yield (time in ns, write) for each acknowledged write that is newly known to be lost."""
        for key in self._keys.values():
            if key.changed or key.answered:
                key.changed = False
                yield from self._detect_key_losses(key, now_ns)
                key.answered.clear()
            key.just_ended.clear()

    def _detect_key_losses(self, key: _KeyState, now_ns: int) -> Iterator[tuple[int, Operation]]:
        deciding_nodes = [self._leader[1]] if self._one_leader else [*key.stored]
        if not key.watched or deciding_nodes == [""]:
            return
        versions = {version for node in deciding_nodes for version in key.stored.get(node, ())}
        ancestors = self._ancestors(key, versions)
        for write_id, write in [*key.watched.items()]:
            if write_id in versions or ancestors is None or write_id in ancestors:
                key.missing.pop(write_id, None)
            elif (lost_ns := self._time_of_loss_ns(key, versions, write, now_ns)) is not None:
                del key.watched[write_id], key.missing[write_id]
                self._lost.add(write_id)
                yield lost_ns, write
        if len({*key.stored.values()}) == 1:  # all agree, so nothing older can come back
            kept = versions | key.missing.keys()
            key.watched = {
                open_id: write for open_id, write in key.watched.items() if open_id in kept
            }
        for write_id in [*key.watched][:-WATCHED_WRITES_MAX]:
            del key.watched[write_id]

    def _time_of_loss_ns(
        self, key: _KeyState, versions: set[str], write: Operation, now_ns: int
    ) -> int | None:
        """Return when the loss of a write that no node stores became certain, or else None."""
        is_discarded = self.is_discarded(write)
        if not is_discarded and self._is_replaced(key, versions, write):
            return None
        since_ns = key.missing.setdefault(write.write_id or "", now_ns)
        if is_discarded:
            # Real nodes are not polled at one instant, so one poll can miss a hint in transit.
            key.changed = True
            return now_ns if since_ns < now_ns else None
        proof = self._find_proof_of_loss(key, write, since_ns)
        return None if proof is None else proof.complete_ns or now_ns

    def _ancestors(self, key: _KeyState, versions: Iterable[str]) -> set[str] | None:
        """Return the ids of the writes that ``versions`` are based on, directly or transitively.

        Returns None if one of the writes involved has not completed, so its ancestors are unknown.
        """
        first_ns = min(operation.invoke_ns for operation in key.watched.values())
        ancestors, waiting = set[str](), [*versions]
        while waiting:
            write = key.writes.get(waiting.pop())
            if write is None:
                return None
            if write.complete_ns is not None and write.complete_ns < first_ns:
                continue
            waiting += [write_id for write_id in write.based_on if write_id not in ancestors]
            ancestors.update(write.based_on)
        return ancestors

    def _is_replaced(self, key: _KeyState, versions: set[str], write: Operation) -> bool:
        """Return whether ``write`` may have been legitimately overwritten or deleted."""
        is_replaced_only_if_read = self._keeps_siblings or key.has_updates
        if not versions:
            deletes = [delete for delete in key.deletes() if delete is not write]
            if is_replaced_only_if_read:
                return any(write.write_id in delete.based_on for delete in deletes)
            versions = {delete.write_id or "" for delete in deletes}
        elif is_replaced_only_if_read:
            return False
        return key.may_overwrite(versions, write)

    def _find_proof_of_loss(
        self, key: _KeyState, write: Operation, since_ns: int
    ) -> Operation | None:
        """Return a successful operation that began after ``write`` went missing and proves that."""
        for operation in key.answered:
            if operation.invoke_ns < since_ns or (
                self._one_leader and operation.node != self._leader[1]
            ):
                continue
            if write.kind is not OperationKind.DELETE or self._is_resurrected(
                key, write, operation
            ):
                return operation
        return None

    def _is_resurrected(self, key: _KeyState, delete: Operation, read: Operation) -> bool:
        """Return whether ``read`` returned a value that ``delete`` had deleted."""
        ends = [key.effective_end_ns(version.write_id) for version in read.live]
        return any(end_ns is not None and end_ns < delete.invoke_ns for end_ns in ends)
