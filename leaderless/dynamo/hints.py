"""Hinted handoff: other nodes keep the writes that a primary has missed (Dynamo §4.6).

A hint names a target and a key, but no version: the target gets the versions that this node holds
at delivery time, and merging makes a late delivery harmless. A coordinator that is a primary keeps
hints for primaries that did not acknowledge. A fallback node also keeps
the versions, in a separate store, until the last hint that needs them is delivered.

A target that seems alive gets its hints one page at a time. The next page is sent when the last is
acknowledged, the rate allows it, and clients do not keep this node busy.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from leaderless.dynamo.node import Node
from leaderless.dynamo.quorum import PendingHint, PendingWrite
from leaderless.dynamo.settings import SECOND_NS, Hints
from leaderless.v1 import dynamo_pb2
from replication.protocol import Erase, Instant, NodeId, Put, Saved, Write
from replication.v1 import event_pb2
from replication.values.versions import Siblings

SPACE: Final = "hints"
PAGE_BYTES: Final = 64 * 1024
PAGE_NS: Final = 50_000_000  # limits a page to this long at the set rate: client traffic waits
PAGE_HINTS: Final = 128
CHECK_NS: Final = 200_000_000


@dataclass(slots=True)
class Hint:
    """A key for which a target has missed writes."""

    stored_wall_ns: int  # when the first was missed
    missed: int = 0  # number of the last missed write, 0 if it was before a restart


@dataclass(slots=True)
class Target:
    """The hints for one node."""

    hints: dict[str, Hint] = field(default_factory=dict)  # by key, oldest first
    in_flight: int = 0
    next_ns: int = 0  # of the next page
    page_hints: int = 0  # acknowledged hints of the page in flight
    page_bytes: int = 0


class Handoff:
    """Stores and replays the hints of this node."""

    def __init__(self, node: Node, members: int) -> None:
        self._node = node
        self._sources = max(1, members - 1)  # nodes that may replay to one target at the same time
        self._targets: defaultdict[NodeId, Target] = defaultdict(Target)
        self._of_key: Counter[str] = Counter()
        self._changes: dict[tuple[NodeId, str], None] = {}  # not on disk yet
        self._buffered: dict[tuple[NodeId, str], None] = {}  # on disk later
        self._check_ns = 0
        self._flush_ns = 0

    def keeps(self, key: str) -> bool:
        """Return whether this node stores a hint for ``key``."""
        return key in self._of_key

    def load(self, saved: Saved) -> None:
        """Restore the saved hints. The versions are in the node's replicas."""
        records = []
        for name, value in saved.scan(SPACE):
            target, _, key = name.decode().partition("\0")
            records.append((dynamo_pb2.Hint.FromString(value).stored_wall_ns, target, key))
        for stored_wall_ns, target, key in sorted(records):
            self._targets[target].hints[key] = Hint(stored_wall_ns)
            self._of_key[key] += 1

    # Storing.

    def refusal(self, now: Instant, target: NodeId, key: str) -> str | None:
        """Return why no hint for ``target`` can be stored, None if one can."""
        settings, hints = self._node.settings, self._targets[target].hints
        if settings.hints is Hints.OFF:
            return "off"
        if key in hints:
            return None
        if len(hints) >= settings.hints_max:
            return "full"
        oldest = next(iter(hints.values()), None)
        if oldest is not None and now.wall_ns - oldest.stored_wall_ns > settings.hint_window_ns:
            return "window"
        return None

    def remember(self, now: Instant, target: NodeId, key: str) -> None:
        """Keep a hint for a primary that has not acknowledged a write."""
        for recipient in self._heirs(target, key):
            refusal = self.refusal(now, recipient, key)
            if refusal is not None:
                self._refuse(recipient, key, refusal)
            else:
                self._add(now, recipient, key, stand_in=False)

    def stand_in(
        self, now: Instant, target: NodeId, key: str, incoming: Siblings, encoded: bytes
    ) -> bool:
        """Store versions as a fallback for ``target``; return False if the hint is refused."""
        node, recipients = self._node, self._heirs(target, key)
        for recipient in recipients:
            refusal = self.refusal(now, recipient, key)
            if refusal is not None:
                self._refuse(recipient, key, refusal)
                return False
        # If the ring changed while the write was in flight, this node may be a primary by now.
        stand_in = target in recipients or node.name not in node.ring.owners(key)
        node.merge(key, incoming, encoded, node.stand_ins if stand_in else None)
        for recipient in recipients:
            self._add(now, recipient, key, stand_in=stand_in)
        return True

    def _add(self, now: Instant, target: NodeId, key: str, *, stand_in: bool) -> None:
        hints = self._targets[target].hints
        hint = hints.get(key)
        if hint is not None:
            hint.missed = next(self._node.numbers)
            if stand_in and (target, key) in self._buffered:
                # A copy that counts for a quorum must be durable.
                del self._buffered[target, key]
                self._changes[target, key] = None
            return
        hints[key] = Hint(now.wall_ns, next(self._node.numbers))
        self._of_key[key] += 1
        buffered = self._node.settings.hints is Hints.BUFFERED and not stand_in
        if buffered and not self._buffered:
            self._flush_ns = now.monotonic_ns + self._node.settings.hint_flush_ns
        (self._buffered if buffered else self._changes)[target, key] = None
        self.check_soon(now.monotonic_ns)
        self._node.observe(event_pb2.HintStored(key=key, target=target, stand_in=stand_in))

    def _refuse(self, target: NodeId, key: str, reason: str) -> None:
        if reason != "off":
            self._node.observe(event_pb2.HintRefused(key=key, target=target, reason=reason))

    @property
    def changed(self) -> bool:
        """Whether ``writes`` has anything to return."""
        return bool(self._changes)

    def writes(self) -> Iterator[Write]:
        """Yield the pending disk writes, and clear them."""
        for target, key in self._changes:
            name = f"{target}\0{key}".encode()
            hint = self._targets[target].hints.get(key)
            if hint is None:
                yield Erase(SPACE, name, name + b"\0")
            else:
                record = dynamo_pb2.Hint(stored_wall_ns=hint.stored_wall_ns)
                yield Put(SPACE, name, record.SerializeToString())
        self._changes = {}

    # When the ring changes.

    def redirect(self, now: Instant) -> None:
        """Redirect hints for nodes that no longer own the key to its new owners.

        A fallback node may have the only copy of a write that was acknowledged for a dead node. So
        may the coordinator of a write: if it has lost ownership of the key, it stores hints for the
        new owners now.
        """
        node = self._node
        for key in list(node.stand_ins.keys()):
            if node.name in node.ring.preference(key):
                node.merge(key, node.stand_ins.siblings(key), node.stand_ins.encoded(key))
        for name, target in list(self._targets.items()):
            for key in [key for key in target.hints if name not in node.ring.owners(key)]:
                for owner in self._others(key):
                    self.bring(now, owner, key)
                self._forget(name, key)
        for _, item in node.pending.items():
            if not isinstance(item, PendingWrite):
                continue
            key = item.write.key
            if node.name not in node.ring.owners(key):
                for primary in item.missed():
                    for owner in self._heirs(primary, key):
                        self.bring(now, owner, key)

    def bring(self, now: Instant, target: NodeId, key: str) -> None:
        """Store a hint regardless of the settings, since this node will drop its copy."""
        self._add(now, target, key, stand_in=key in self._node.stand_ins)

    def _heirs(self, target: NodeId, key: str) -> list[NodeId]:
        """Return the recipients of a hint: ``target`` if it owns ``key``, else all other owners.

        A write that began under an earlier ring may name a former owner.
        """
        others = self._others(key)
        return [target] if target in others else others

    def _others(self, key: str) -> list[NodeId]:
        return [owner for owner in self._node.ring.owners(key) if owner != self._node.name]

    # Replaying.

    def wake_at(self) -> int | None:
        """Return when to call ``wake`` again, None if there are no hints."""
        return self._check_ns if self._of_key else None

    def wake(self, now: Instant) -> None:
        """Send hints that may be sent, write buffered ones to disk, and drop expired ones."""
        if not self._of_key or now.monotonic_ns < self._check_ns:
            return
        self._check_ns = now.monotonic_ns + CHECK_NS
        if self._buffered and now.monotonic_ns >= self._flush_ns:
            self._changes |= self._buffered
            self._buffered = {}
        for name, target in self._targets.items():
            self._expire(now, name, target)
            self._replay_to(now, name, target)

    def _replay_to(self, now: Instant, name: NodeId, target: Target) -> None:
        node = self._node
        if not target.hints or target.in_flight or not node.alive(name):
            return
        if now.monotonic_ns < target.next_ns:
            self.check_soon(target.next_ns)
            return
        if not node.may_work_in_the_background():
            node.counters["hint_replays_deferred"] += 1
            return
        size, bytes_per_s, page_bytes_max = 0, 0, PAGE_BYTES
        if node.settings.hint_bytes_per_s:
            bytes_per_s = max(1, node.settings.hint_bytes_per_s // self._sources)
            page_bytes_max = min(PAGE_BYTES, bytes_per_s * PAGE_NS // SECOND_NS)
        deadline_ns = now.monotonic_ns + node.settings.write_timeout_ns
        for key, hint in target.hints.items():
            siblings = node.encoded(key)
            sent = PendingHint(name, key, hint.missed, len(siblings))
            number = node.pending.add(sent, deadline_ns, self.unconfirmed)
            node.outbox.batch(name, len(siblings)).stores.add(
                number=number, key=key, siblings=siblings
            )
            size += len(siblings)
            target.in_flight += 1
            if size >= page_bytes_max or target.in_flight >= PAGE_HINTS:
                break
        if bytes_per_s:
            target.next_ns = now.monotonic_ns + size * SECOND_NS // bytes_per_s

    def confirmed(self, now: Instant, sender: NodeId, number: int, hint: PendingHint) -> None:
        """Handle the acknowledgement of a hint: the target has stored the versions."""
        if hint.target != sender:
            return
        self._node.pending.remove(number)
        target = self._targets[sender]
        stored = target.hints.get(hint.key)
        if stored is not None and stored.missed == hint.missed:
            self._forget(sender, hint.key)
        target.page_hints += 1
        target.page_bytes += hint.bytes
        self._answered(now, sender, target)

    def unconfirmed(self, now: Instant, hint: PendingHint) -> None:
        """Stop waiting for an acknowledgement; the hint stays."""
        self._answered(now, hint.target, self._targets[hint.target])

    def _answered(self, now: Instant, name: NodeId, target: Target) -> None:
        target.in_flight -= 1
        if target.in_flight:
            return
        if target.page_hints:
            delivered = event_pb2.HintsDelivered(
                target=name, hints=target.page_hints, bytes=target.page_bytes
            )
            self._node.counters["hints_delivered"] += target.page_hints
            self._node.counters["hint_bytes"] += target.page_bytes
            self._node.observe(delivered)
            target.page_hints = target.page_bytes = 0
        self.check_soon(max(now.monotonic_ns, target.next_ns))

    def _expire(self, now: Instant, name: NodeId, target: Target) -> None:
        while target.hints:
            key, hint = next(iter(target.hints.items()))
            age_ns = now.wall_ns - hint.stored_wall_ns
            if age_ns < self._node.settings.hint_expiry_ns:
                break
            self._node.observe(event_pb2.HintExpired(key=key, target=name, age_ns=age_ns))
            self._forget(name, key)

    def _forget(self, name: NodeId, key: str) -> None:
        del self._targets[name].hints[key]
        if (name, key) in self._buffered:
            del self._buffered[name, key]
        else:
            self._changes[name, key] = None
        self._of_key[key] -= 1
        if not self._of_key[key]:
            del self._of_key[key]
            if key in self._node.stand_ins:
                self._node.forget(key, self._node.stand_ins)
            self._node.released[key] = None

    def check_soon(self, at_ns: int) -> None:
        """Schedule the next check for deliverable hints no later than ``at_ns``."""
        self._check_ns = min(self._check_ns, at_ns)
