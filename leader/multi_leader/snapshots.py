"""Snapshot transfer to leaders that need writes that the log has dropped.

A snapshot is the sender's state at one moment, and the receiver installs it atomically. Otherwise
readers could see a write without the writes that it depends on.
"""

from collections.abc import Callable
from dataclasses import dataclass, field

from google.protobuf.message import Message

from leader.multi_leader.keys import Keys
from leader.multi_leader.log import Log, Positions, includes, numbers, positions
from leader.multi_leader.peers import Copying, Peer
from leader.multi_leader.settings import MultiLeaderSettings
from leader.v1 import multi_leader_pb2 as messages
from replication.protocol import NodeId
from replication.values.versions import Siblings, decode, encode


@dataclass(slots=True)
class Receiving:
    """A partly received snapshot."""

    sender: NodeId
    copy: int  # snapshot number, increasing per sender
    upto: Positions  # the writes that the snapshot covers
    heard_ns: int
    pages: int = 0
    keys: list[messages.Held] = field(default_factory=list)


class Copies:
    """Sends snapshots page by page, and receives one snapshot at a time."""

    def __init__(
        self,
        keys: Keys,
        log: Log,
        send: Callable[[NodeId, str, Message], None],
        settings: MultiLeaderSettings,
    ) -> None:
        self._keys = keys
        self._log = log
        self._send = send
        self._page_bytes = settings.copy_bytes_max
        self._silence_ns = settings.relay_after_ns  # a peer silent for longer is suspected
        self._receiving: Receiving | None = None

    def _is_away(self, now_ns: int, peer: Peer) -> bool:
        return now_ns - peer.heard_ns > self._silence_ns

    def begin(self, now_ns: int, peer: Peer, number: int) -> None:
        """Start sending a snapshot to ``peer``, unless it is suspected."""
        if self._is_away(now_ns, peer):
            return
        pages: list[list[tuple[str, Siblings]]] = [[]]
        size = 0
        for key, siblings in sorted(self._keys.held.items()):
            if size >= self._page_bytes:
                pages.append([])
                size = 0
            pages[-1].append((key, siblings))
            size += (
                sum(len(version.value) for version in siblings.versions.values()) + len(key) + 64
            )
        peer.copying = Copying(number, dict(self._log.applied), pages)
        self.go_on(now_ns, peer)

    def go_on(self, now_ns: int, peer: Peer) -> None:
        """Send the first page that ``peer`` has not acknowledged."""
        copying = peer.copying
        if copying is None:
            return
        if not copying.taken and self._is_away(now_ns, peer):
            peer.copying = None  # the snapshot would be outdated when the peer returns
            return
        page = messages.Page(copy=copying.number, page=copying.taken)
        for key, siblings in copying.pages[copying.taken]:
            page.keys.add(key=key, siblings=encode(siblings))
        page.applied.extend(positions(copying.upto))
        if copying.taken + 1 == len(copying.pages):
            page.upto.extend(positions(copying.upto))
        self._send(peer.node, "page", page)

    def taken(self, now_ns: int, peer: Peer, taken: messages.PageTaken) -> None:
        """Handle the acknowledgement in which ``peer`` reports how many pages it has."""
        copying = peer.copying
        if copying is None or taken.copy != copying.number:
            return
        if taken.outdated:
            peer.copying = None
            return
        if taken.pages == copying.taken:
            return
        copying.taken = taken.pages
        if copying.taken == len(copying.pages):
            peer.copied()
        else:
            self.go_on(now_ns, peer)

    def take(self, now_ns: int, sender: NodeId, page: messages.Page) -> None:
        """Accept a page if it is the next one, and install the snapshot after the last."""
        upto, receiving = numbers(page.applied), self._receiving
        if includes(self._log.applied, upto):
            return  # already applied: the sender learns that from the next heartbeat
        if receiving is None or (receiving.sender, receiving.copy) != (sender, page.copy):
            newer = (
                receiving is not None and receiving.sender == sender and receiving.copy < page.copy
            )
            if (
                receiving is not None
                and not newer
                and now_ns - receiving.heard_ns <= self._silence_ns
            ):
                return
            receiving = self._receiving = Receiving(sender, page.copy, upto, now_ns)
        receiving.heard_ns = now_ns
        answer = messages.PageTaken(copy=page.copy)
        if not includes(upto, self._keys.deletes.forgotten):
            # The snapshot may contain deleted keys whose tombstones this node has purged.
            answer.outdated = True
        elif page.page == receiving.pages:
            receiving.pages += 1
            receiving.keys += page.keys
            if page.upto:
                self._show(receiving)
        answer.pages = receiving.pages
        self._send(sender, "page_taken", answer)

    def _show(self, whole: Receiving) -> None:
        """Install a complete snapshot, and advance the log past it."""
        for item in whole.keys:
            self._keys.merge(item.key, decode(item.siblings))
        self._keys.changes += self._log.jump(whole.upto)
        self._receiving = None

    def drop_needless(self) -> None:
        """Discard a partial snapshot if its writes have arrived by another route."""
        if self._receiving is not None and includes(self._log.applied, self._receiving.upto):
            self._receiving = None
