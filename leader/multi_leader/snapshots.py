"""Snapshot transfer to leaders that need writes that the log has dropped.

A snapshot is the sender's state at one moment, and the receiver installs it atomically. Otherwise
readers could see a write without the writes that it depends on.
"""

from collections.abc import Callable
from dataclasses import dataclass, field

from google.protobuf.message import Message

from leader.multi_leader.keys import KeyStore
from leader.multi_leader.log import (
    Log,
    Positions,
    vector_from_messages,
    vector_includes,
    vector_to_messages,
)
from leader.multi_leader.peers import OutgoingSnapshot, Peer
from leader.multi_leader.settings import MultiLeaderSettings
from leader.v1 import multi_leader_pb2 as messages
from replication.protocol import NodeId
from replication.values.versions import EMPTY_SIBLINGS, Siblings, decode, encode


@dataclass(slots=True)
class IncomingSnapshot:
    sender: NodeId
    number: int  # snapshot number, increasing per sender
    upto: Positions  # the writes that the snapshot covers
    heard_ns: int
    pages: int = 0
    keys: list[messages.Held] = field(default_factory=list)


class SnapshotTransfers:
    """Sends snapshots page by page, and receives one snapshot at a time."""

    def __init__(
        self,
        keys: KeyStore,
        log: Log,
        send: Callable[[NodeId, str, Message], None],
        settings: MultiLeaderSettings,
    ) -> None:
        self._keys = keys
        self._log = log
        self._send = send
        self._page_bytes = settings.copy_bytes_max
        self._suspect_after_ns = settings.relay_after_ns  # a peer silent for longer is suspected
        self._incoming: IncomingSnapshot | None = None
        self.installed_count = 0

    def _is_suspected(self, now_ns: int, peer: Peer) -> bool:
        return now_ns - peer.heard_ns > self._suspect_after_ns

    def begin_transfer(self, now_ns: int, peer: Peer, number: int) -> None:
        if self._is_suspected(now_ns, peer):
            return
        pages: list[list[tuple[str, Siblings]]] = [[]]
        size = 0
        for key, siblings in sorted(self._keys.siblings_by_key.items()):
            if size >= self._page_bytes:
                pages.append([])
                size = 0
            pages[-1].append((key, siblings))
            value_bytes = sum(len(version.value) for version in siblings.versions.values())
            size += value_bytes + len(key) + 64
        peer.outgoing_snapshot = OutgoingSnapshot(number, dict(self._log.applied), pages)
        self.send_next_page(now_ns, peer)

    def send_next_page(self, now_ns: int, peer: Peer) -> None:
        """Send the first page that ``peer`` has not acknowledged."""
        copying = peer.outgoing_snapshot
        if copying is None:
            return
        if not copying.pages_acknowledged and self._is_suspected(now_ns, peer):
            peer.outgoing_snapshot = None  # the snapshot would be outdated when the peer returns
            return
        page = messages.Page(copy=copying.number, page=copying.pages_acknowledged)
        for key, siblings in copying.pages[copying.pages_acknowledged]:
            page.keys.add(key=key, siblings=encode(siblings))
        page.applied.extend(vector_to_messages(copying.upto))
        if copying.pages_acknowledged + 1 == len(copying.pages):
            page.upto.extend(vector_to_messages(copying.upto))
        self._send(peer.node, "page", page)

    def on_page_acknowledged(
        self, now_ns: int, peer: Peer, acknowledgement: messages.PageTaken
    ) -> None:
        copying = peer.outgoing_snapshot
        if copying is None or acknowledgement.copy != copying.number:
            return
        if acknowledgement.outdated:
            peer.outgoing_snapshot = None
            return
        if acknowledgement.pages == copying.pages_acknowledged:
            return
        copying.pages_acknowledged = acknowledgement.pages
        if copying.pages_acknowledged == len(copying.pages):
            peer.finish_snapshot()
        else:
            self.send_next_page(now_ns, peer)

    def on_page(self, now_ns: int, sender: NodeId, page: messages.Page) -> None:
        """Accept a snapshot page if it is the next one; install the snapshot after the last."""
        upto, receiving = vector_from_messages(page.applied), self._incoming
        if vector_includes(self._log.applied, upto):
            return  # already applied: the sender learns that from the next heartbeat
        if receiving is None or (receiving.sender, receiving.number) != (sender, page.copy):
            if receiving is not None:
                newer = receiving.sender == sender and receiving.number < page.copy
                if not newer and now_ns - receiving.heard_ns <= self._suspect_after_ns:
                    return
            receiving = self._incoming = IncomingSnapshot(sender, page.copy, upto, now_ns)
        receiving.heard_ns = now_ns
        answer = messages.PageTaken(copy=page.copy)
        if not vector_includes(upto, self._keys.tombstones.purged_up_to):
            # The snapshot may contain deleted keys whose tombstones this node has purged.
            answer.outdated = True
        elif page.page == receiving.pages:
            receiving.pages += 1
            receiving.keys += page.keys
            if page.upto:
                self._install_snapshot(receiving)
        answer.pages = receiving.pages
        self._send(sender, "page_taken", answer)

    def _install_snapshot(self, snapshot: IncomingSnapshot) -> None:
        state = {item.key: decode(item.siblings) for item in snapshot.keys}
        self._drop_deleted_versions(state, snapshot.upto)
        for key, siblings in state.items():
            self._keys.merge(key, siblings)
        self._keys.changes += self._log.advance_to_snapshot(snapshot.upto)
        self._incoming = None
        self.installed_count += 1

    def _drop_deleted_versions(self, state: dict[str, Siblings], upto: Positions) -> None:
        """Drop the values that the sender of the snapshot ``state`` has deleted and purged.

        Only a node that was restored from a backup has such values. The snapshot has no trace of
        them, although they are not among the writes that follow it.
        """
        later_writes: dict[str, list[Siblings]] = {}
        for origin, number in self._log.applied.items():
            covered = upto.get(origin, 0)
            if not self._log.has_records_after(origin, covered):
                return  # any value may be one that the sender has not seen yet
            for record in self._log.records_after(origin, covered, number):
                later_writes.setdefault(record.key, []).append(decode(record.siblings))
        for key, stored in [*self._keys.siblings_by_key.items()]:
            writes = later_writes.get(key, [])
            sources = [state.get(key, EMPTY_SIBLINGS), *writes]
            live = [dot for dot, version in stored.versions.items() if not version.tombstone]
            if all(any(source.vector.covers(*dot) for source in sources) for dot in live):
                continue
            self._keys.discard(key)
            for write in writes:
                self._keys.merge(key, write)

    def discard_if_obsolete(self) -> None:
        """Discard a partial snapshot if its writes have arrived by another route."""
        if self._incoming is not None and vector_includes(self._log.applied, self._incoming.upto):
            self._incoming = None
