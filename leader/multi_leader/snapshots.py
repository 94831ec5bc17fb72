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
    Origin,
    Positions,
    vector_from_messages,
    vector_includes,
    vector_to_messages,
)
from leader.multi_leader.peers import OutgoingSnapshot, Peer, create_window, source_timeout_ns
from leader.multi_leader.settings import MultiLeaderSettings
from leader.v1 import multi_leader_pb2 as messages
from replication.protocol import NodeId
from replication.values.versions import EMPTY_SIBLINGS, Siblings, decode, encode

PAGES_PER_STEP_MAX = 8


@dataclass(slots=True)
class IncomingSnapshot:
    sender: NodeId
    number: int  # snapshot number, increasing per sender
    upto: Positions  # the writes that the snapshot covers
    expires_ns: int  # from then on, another sender may take over
    pages: int = 0
    keys: list[messages.Held] = field(default_factory=list)
    early_pages: dict[int, messages.Page] = field(default_factory=dict)


def _build_next_page(snapshot: OutgoingSnapshot, page_bytes: int) -> messages.Page:
    number, bounds = snapshot.next_page, snapshot.bounds
    if number + 1 == len(bounds):
        end, size = bounds[number], 0
        while end < len(snapshot.keys) and size < page_bytes:
            key, siblings = snapshot.keys[end]
            value_bytes = sum(len(version.value) for version in siblings.versions.values())
            size += value_bytes + len(key) + 64
            end += 1
        bounds.append(end)
    return _build_page(snapshot, number)


def _build_page(snapshot: OutgoingSnapshot, number: int) -> messages.Page:
    bounds = snapshot.bounds
    page = messages.Page(copy=snapshot.number, page=number)
    for key, siblings in snapshot.keys[bounds[number] : bounds[number + 1]]:
        page.keys.add(key=key, siblings=encode(siblings))
    page.applied.extend(vector_to_messages(snapshot.upto))
    if snapshot.ends_before(number + 1):
        page.upto.extend(vector_to_messages(snapshot.upto))
    return page


class SnapshotTransfers:
    """Sends snapshots with flow control, and receives one snapshot at a time."""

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
        self._settings = settings
        self._suspect_after_ns = settings.relay_after_ns  # a peer silent for longer is suspected
        self._incoming: IncomingSnapshot | None = None
        self.installed_count = 0

    def _is_suspected(self, now_ns: int, peer: Peer) -> bool:
        return now_ns - peer.heard_ns > self._suspect_after_ns

    def begin_transfer(self, now_ns: int, peer: Peer, number: int) -> None:
        if self._is_suspected(now_ns, peer):
            return
        keys = sorted(self._keys.siblings_by_key.items())
        peer.outgoing_snapshot = OutgoingSnapshot(number, dict(self._log.applied), keys)
        peer.window = create_window(self._settings)
        self._send_pages(now_ns, peer, peer.outgoing_snapshot)

    def on_heartbeat(self, now_ns: int, peer: Peer, *, has_other_source: bool) -> None:
        """Retransmit after a timeout, or give up a snapshot that the peer is not receiving."""
        copying = peer.outgoing_snapshot
        if copying is None:
            return
        is_suspected = self._is_suspected(now_ns, peer)
        if not copying.pages_acknowledged and (is_suspected or has_other_source):
            peer.outgoing_snapshot = None  # it would be outdated when the peer is ready
        elif not is_suspected and peer.window.expire(now_ns):
            copying.next_page = copying.pages_acknowledged
            self._send_pages(now_ns, peer, copying)

    def resend_lost_pages(self, now_ns: int, peer: Peer, copying: OutgoingSnapshot) -> None:
        for number in peer.window.take_lost(now_ns, now_ns):
            self._send(peer.node, "page", _build_page(copying, number))

    def _send_pages(self, now_ns: int, peer: Peer, copying: OutgoingSnapshot) -> None:
        for _ in range(PAGES_PER_STEP_MAX):
            if not peer.window.has_room or copying.ends_before(copying.next_page):
                return
            page_bytes = min(self._settings.copy_bytes_max, peer.window.message_bytes)
            page = _build_next_page(copying, page_bytes)
            peer.window.on_sent(now_ns, page.page, page.ByteSize(), now_ns)
            copying.next_page += 1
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
        copying.pages_acknowledged = acknowledgement.pages
        copying.next_page = max(copying.next_page, acknowledgement.pages)
        peer.window.on_acknowledged(now_ns, acknowledgement.pages - 1)
        if acknowledgement.early_page:
            peer.window.on_arrived_early(now_ns, acknowledgement.early_page)
        if copying.ends_before(acknowledgement.pages):
            peer.finish_snapshot()
        else:
            self._send_pages(now_ns, peer, copying)

    def on_page(self, now_ns: int, sender: NodeId, page: messages.Page) -> None:
        """Accept a snapshot page; install the snapshot when all have arrived."""
        upto, receiving = vector_from_messages(page.applied), self._incoming
        if vector_includes(self._log.applied, upto):
            return  # already applied: the sender learns that from the next heartbeat
        if receiving is None or (receiving.sender, receiving.number) != (sender, page.copy):
            if receiving is not None:
                newer = receiving.sender == sender and receiving.number < page.copy
                if not newer and now_ns <= receiving.expires_ns:
                    return
            receiving = self._incoming = IncomingSnapshot(sender, page.copy, upto, now_ns)
        receiving.expires_ns = now_ns + source_timeout_ns(self._settings, page.ByteSize())
        answer = messages.PageTaken(copy=page.copy)
        if not vector_includes(upto, self._keys.tombstones.purged_up_to):
            # The snapshot may contain deleted keys whose tombstones this node has purged.
            answer.outdated = True
        elif page.page == receiving.pages:
            following: messages.Page | None = page
            while following is not None:
                receiving.pages += 1
                receiving.keys += following.keys
                if following.upto:
                    self._install_snapshot(receiving)
                following = receiving.early_pages.pop(receiving.pages, None)
        elif page.page > receiving.pages:
            receiving.early_pages[page.page] = page
            answer.early_page = page.page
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
        truncated: list[Origin] = []
        for origin, number in self._log.applied.items():
            covered = upto.get(origin, 0)
            if not self._log.has_records_after(origin, covered):
                truncated.append(origin)
                continue
            for record in self._log.records_after(origin, covered, number):
                later_writes.setdefault(record.key, []).append(decode(record.siblings))
        for key, stored in [*self._keys.siblings_by_key.items()]:
            # This key may have a write that the sender has not seen yet, and the log has dropped.
            if any(stored.vector.max_counter(origin) for origin in truncated):
                continue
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
