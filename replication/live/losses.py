"""What is lost, and who reads the past: told as soon as it is certain.

An acknowledged write is **lost** once nobody has it, nor anything that may have replaced it, and
whoever asks for the key is answered all the same. With one leader its latest replica counts, since
no other will ever be asked; otherwise all do, dead ones and stand-ins too. A delete is lost if a
read returns what it had deleted.

What may have replaced a write is judged as in ``analysis.checks.durability`` and ``conflicts``: a
write that had read it, directly or through others. Where puts replace what they find, also one that
did not end before it began.

A **read of the past** misses a write that was acknowledged before it began, and that is newer than
all it returned (``analysis.staleness``).
"""

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from replication.history import NodeEvent, Operation, OperationKind, Outcome
from replication.promises import Promises
from replication.protocol import NodeId

OPEN_MAX = 300  # writes of a key that may still get lost; older ones are taken for safe


@dataclass(slots=True)
class _Key:
    writes: dict[str, Operation] = field(default_factory=dict)  # that have ended, by id
    seen_ns: dict[str, int] = field(default_factory=dict)  # by write: the end of its first read
    open: dict[str, Operation] = field(default_factory=dict)  # acknowledged, and may get lost
    # Acknowledged too: a slow read may have missed one that all have replaced by its end.
    latest: deque[Operation] = field(default_factory=lambda: deque(maxlen=OPEN_MAX))
    missing: dict[str, int] = field(default_factory=dict)  # of them: since when nobody has it
    held: dict[NodeId, tuple[str, ...]] = field(default_factory=dict)  # ids of versions
    answered: list[Operation] = field(default_factory=list)  # since the last judgement
    changed: bool = True

    def effective_end_ns(self, write_id: str) -> int | None:
        """Return when a write had taken effect at the latest, None if that is not known yet."""
        write, seen_ns = self.writes.get(write_id), self.seen_ns.get(write_id)
        if write is None or write.outcome is not Outcome.OK or write.complete_ns is None:
            return seen_ns
        return write.complete_ns if seen_ns is None else min(seen_ns, write.complete_ns)

    def deletes(self) -> Iterator[Operation]:
        """Yield those that may have taken effect."""
        for each in self.writes.values():
            if each.kind is OperationKind.DELETE and each.outcome is not Outcome.FAIL:
                yield each


class Losses:
    """Judges one cluster while it runs."""

    def __init__(self, promises: Promises, *, updates: bool) -> None:
        """``updates``: whoever writes has read before, and builds on that."""
        self._one_leader = promises.has_leader
        # Then only a write that had read another one replaces it.
        self._by_reading = promises.keeps_siblings or (updates and not promises.one_order)
        self._by_timestamp = not (promises.one_order or promises.keeps_siblings)
        self._outranked: set[str] = set()  # writes that a node dropped for a higher timestamp
        self._keys: dict[str, _Key] = {}
        self._lost: set[str] = set()
        self._leader: tuple[int, NodeId] = (0, "")  # the latest, with its term

    def leads(self, node: NodeId, term: int) -> None:
        """Note a leader; one of an earlier term has been replaced."""
        if term >= self._leader[0] and self._leader != (term, node):
            self._leader = term, node
            for key in self._keys.values():
                key.changed = True

    def holds(self, node: NodeId, contents: Mapping[str, tuple[str, ...]]) -> None:
        """Note all that a replica has: the ids of versions, by key."""
        for name in contents.keys() - self._keys.keys():
            self._keys[name] = _Key()
        for name, key in self._keys.items():
            if key.held.get(node, ()) != contents.get(name, ()):
                key.held[node] = contents.get(name, ())
                key.changed = True

    def ended(self, operation: Operation) -> Operation | None:
        """Take note of an operation; of a read of the past return the last write that it missed."""
        key = self._keys.setdefault(operation.key, _Key())
        if operation.outcome is Outcome.OK:
            key.answered.append(operation)
        if operation.kind.is_write:
            assert operation.write_id is not None, "a write has an id"
            key.writes[operation.write_id] = operation
            if operation.outcome is Outcome.OK:
                key.open[operation.write_id] = operation
                key.latest.append(operation)
            return None
        if operation.outcome is not Outcome.OK or operation.complete_ns is None:
            return None
        for version in operation.seen:
            key.seen_ns.setdefault(version.write_id, operation.complete_ns)
        # What is empty may have been deleted.
        seen = [each.write_id for each in operation.seen] or [
            each.write_id or "" for each in key.deletes()
        ]
        ends = [key.effective_end_ns(each) or operation.complete_ns for each in seen]
        seen_ns = max(ends, default=-1)
        # If a key is empty everywhere, its delete may just not have ended yet.
        writes = key.latest if operation.seen else key.open.values()
        missed = [
            each
            for each in writes
            if each.invoke_ns > seen_ns
            and (each.complete_ns or 0) < operation.invoke_ns
            and each.write_id not in self._lost
        ]
        return max(missed, key=lambda each: each.invoke_ns, default=None)

    def dropped(self, event: NodeEvent) -> Iterator[Operation]:
        """Yield the writes that a node had acknowledged and drops from its log: they are lost."""
        for each in event.fields.get("acknowledged", ()):
            write_id, key = each["write_id"], self._keys.get(each["key"], _Key())
            write = key.writes.get(write_id)
            if write is None or write_id in self._lost or write.outcome is not Outcome.OK:
                continue
            if write.node == event.node:  # or it was sent again, and a later leader has it
                self._lost.add(write_id)
                key.open.pop(write_id, None)
                yield write

    def outranked(self, event: NodeEvent) -> None:
        """Record a ``version_dropped`` event."""
        self._outranked.add(event.fields["dropped"]["write_id"])

    def is_discarded(self, write: Operation) -> bool:
        """Return whether a write that is gone lost a conflict under last-write-wins."""
        if not self._by_timestamp:
            return False
        key = self._keys[write.key]
        versions = {version for held in key.held.values() for version in held}
        ends = [key.effective_end_ns(version) for version in versions]
        has_rival = any(end_ns is None or end_ns >= write.invoke_ns for end_ns in ends)
        return has_rival or write.write_id in self._outranked

    def judge(self, now_ns: int) -> Iterator[tuple[int, Operation]]:
        """Yield each write that turns out to be lost, with the time."""
        for key in self._keys.values():
            if key.changed or key.answered:
                yield from self._judge(key, now_ns)
                key.answered.clear()
                key.changed = False

    def _judge(self, key: _Key, now_ns: int) -> Iterator[tuple[int, Operation]]:
        counting = [self._leader[1]] if self._one_leader else [*key.held]
        if not key.open or counting == [""]:
            return
        versions = {each for node in counting for each in key.held.get(node, ())}
        lives_on = self._built_upon(key, versions)
        for write_id, write in [*key.open.items()]:
            if write_id in versions or lives_on is None or write_id in lives_on:
                key.missing.pop(write_id, None)
            elif not self._is_replaced(key, versions, write):
                since_ns = key.missing.setdefault(write_id, now_ns)
                proof = self._proof(key, write, since_ns)
                if proof is not None:
                    del key.open[write_id], key.missing[write_id]
                    self._lost.add(write_id)
                    yield proof.complete_ns or now_ns, write
        if len({*key.held.values()}) == 1:  # all agree, so nothing older can come back
            kept = versions | key.missing.keys()
            key.open = {each: write for each, write in key.open.items() if each in kept}
        for write_id in [*key.open][:-OPEN_MAX]:
            del key.open[write_id]

    def _built_upon(self, key: _Key, versions: Iterable[str]) -> set[str] | None:
        """Return the writes that live on in ``versions``; None while one has not ended yet."""
        first_ns = min(each.invoke_ns for each in key.open.values())
        found, waiting = set[str](), [*versions]
        while waiting:
            write = key.writes.get(waiting.pop())
            if write is None:
                return None
            if write.complete_ns is not None and write.complete_ns < first_ns:
                continue
            waiting += [each for each in write.based_on if each not in found]
            found.update(write.based_on)
        return found

    def _is_replaced(self, key: _Key, versions: set[str], write: Operation) -> bool:
        """Return whether something may be in the place of ``write`` that had not read it."""
        if not versions:
            deletes = [each for each in key.deletes() if each is not write]
            if self._by_reading:
                return any(write.write_id in each.based_on for each in deletes)
            versions = {each.write_id or "" for each in deletes}
        elif self._by_reading:
            return False
        ends = [key.effective_end_ns(each) for each in versions]
        return any(end_ns is None or end_ns >= write.invoke_ns for end_ns in ends)

    def _proof(self, key: _Key, write: Operation, since_ns: int) -> Operation | None:
        """Return an operation that was answered although ``write`` is gone."""
        for each in key.answered:
            if each.invoke_ns < since_ns or (self._one_leader and each.node != self._leader[1]):
                continue
            if write.kind is not OperationKind.DELETE or self._is_back(key, write, each):
                return each
        return None

    def _is_back(self, key: _Key, delete: Operation, read: Operation) -> bool:
        """Return whether a read shows what had been deleted."""
        ends = [key.effective_end_ns(each.write_id) for each in read.live]
        return any(end_ns is not None and end_ns < delete.invoke_ns for end_ns in ends)
