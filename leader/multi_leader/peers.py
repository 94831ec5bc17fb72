"""The replication progress of the other leaders, and routing of writes by topology."""

from dataclasses import dataclass, field

from leader.multi_leader.log import (
    Log,
    Origin,
    Positions,
    leader_of,
    vector_from_messages,
    vector_includes,
)
from leader.multi_leader.log_transfer import Batch, LogTransfer, exceeds_bytes
from leader.multi_leader.settings import MultiLeaderSettings, Topology
from leader.v1 import multi_leader_pb2 as messages
from replication.node.flow_control import SLOW_BYTES_PER_S, SendWindow
from replication.protocol import SECOND_NS, Membership, NodeId
from replication.values.versions import Siblings

BATCH_BYTES = 1024 * 1024


@dataclass(slots=True)
class OutgoingSnapshot:
    """A snapshot being sent to a leader that needs writes that the log has dropped."""

    number: int
    upto: Positions  # the writes that the snapshot covers
    keys: list[tuple[str, Siblings]]
    # Page i has the keys from ``bounds[i]`` to ``bounds[i + 1]``, fixed when it is first sent.
    bounds: list[int] = field(default_factory=lambda: [0])
    next_page: int = 0
    pages_acknowledged: int = 0  # by the latest answer; a receiver may have to start again

    def ends_before(self, page: int) -> bool:
        return page > 0 and self.bounds[page] == len(self.keys)


def create_window(settings: MultiLeaderSettings) -> SendWindow:
    timeout_ns = settings.relay_after_ns // 2
    return SendWindow(timeout_ns, initial_message_bytes=settings.backlog_bytes // 2)


def source_timeout_ns(settings: MultiLeaderSettings, message_bytes: int) -> int:
    """Return how long the source of a transfer may be silent after a message of this size."""
    return settings.relay_after_ns + 2 * message_bytes * SECOND_NS // SLOW_BYTES_PER_S


@dataclass(slots=True)
class Peer:
    """This node's view of another leader."""

    node: NodeId
    window: SendWindow  # a new one for each transfer, because the link may have changed
    origin: Origin = ""  # empty until its first message
    previous_origin: Origin = ""
    heard_ns: int = 0
    applied: Positions = field(default_factory=dict)  # as reported by the peer
    first_report: Positions | None = None  # ``applied`` when this node first heard from it
    sent: Positions = field(default_factory=dict)
    # By origin: when the peer last made progress or was up to date.
    last_progress_ns: dict[Origin, int] = field(default_factory=dict)
    outgoing_snapshot: OutgoingSnapshot | None = None
    log_transfer: LogTransfer | None = None
    has_skipped_backlog: bool = False  # because the peer was silent
    # From the peer's latest report: see ``News``.
    sources: list[NodeId] = field(default_factory=list)
    buffered: Positions = field(default_factory=dict)

    @property
    def has_transfer(self) -> bool:
        return self.outgoing_snapshot is not None or self.log_transfer is not None

    def prefers_other_source(self, node: NodeId) -> bool:
        """Return whether another node began a transfer to this peer before ``node`` did."""
        return bool(self.sources) and self.sources[0] != node

    def received(self) -> Positions:
        """Return the writes that the peer has applied or buffered."""
        received = dict(self.applied)
        for origin, number in self.buffered.items():
            received[origin] = max(number, received.get(origin, 0))
        return received

    def record_progress(self, now_ns: int, news: messages.News, silence_ns: int) -> None:
        """Record the peer's progress.

        Reports may be delayed, so progress decreases only with a new origin. A report of the
        previous origin is ignored, unless the current one has been silent for ``silence_ns``: then
        the report that replaced it was the delayed one.
        """
        if news.origin == self.previous_origin and now_ns - self.heard_ns < silence_ns:
            return
        self.heard_ns = now_ns
        reported = vector_from_messages(news.applied)
        if self.first_report is None:
            self.first_report = reported
        if news.origin != self.origin:
            # The peer has restarted, possibly with less data, or this is its first message.
            self.previous_origin = self.origin
            self.origin, self.applied, self.sent, self.last_progress_ns = news.origin, {}, {}, {}
            self.outgoing_snapshot = self.log_transfer = None
        for origin, number in reported.items():
            if number > self.applied.get(origin, 0):
                self.applied[origin] = number
                self.last_progress_ns[origin] = now_ns
                self.sent[origin] = max(number, self.sent.get(origin, 0))
        buffered = vector_from_messages(news.buffered)
        for origin, number in buffered.items():
            if number > self.buffered.get(origin, 0):
                self.last_progress_ns[origin] = now_ns
        self.sources, self.buffered = news.sources[:], buffered
        if news.answered_sent_ns:
            self.window.on_round_answered(now_ns, news.answered_sent_ns)
        if self.log_transfer is not None:
            self.log_transfer.on_report(now_ns, self.received(), news.answered_batch)
        elif news.gap or self.has_skipped_backlog:
            self.sent = self.received()
        if self.has_skipped_backlog:
            # Each origin gets the time to send its own writes, before others relay them.
            self.has_skipped_backlog, self.last_progress_ns = False, {}
        snapshot = self.outgoing_snapshot
        if snapshot is not None and vector_includes(self.applied, snapshot.upto):
            self.outgoing_snapshot = None  # it has caught up through other leaders

    def finish_snapshot(self) -> None:
        assert self.outgoing_snapshot is not None, "a snapshot transfer must be in progress"
        for origin, number in self.outgoing_snapshot.upto.items():
            self.applied[origin] = max(number, self.applied.get(origin, 0))
            self.sent[origin] = max(number, self.sent.get(origin, 0))
        self.outgoing_snapshot = None


class ReplicationRouter:
    """Decides which writes to send to each peer, following the replication topology."""

    def __init__(self, membership: Membership, settings: MultiLeaderSettings) -> None:
        members, node = membership.members, membership.node
        self._node = node
        self._settings = settings
        self._relays = settings.topology is not Topology.ALL
        self._relay_after_ns = settings.relay_after_ns
        self._direct_peers = {member for member in members if member != node}
        if node not in members:
            self._direct_peers = set()
        elif settings.topology is Topology.RING:
            self._direct_peers = {members[(members.index(node) + 1) % len(members)]} - {node}
        elif settings.topology is Topology.STAR and node != members[0]:
            self._direct_peers = {members[0]}

    def should_send(self, now_ns: int, peer: Peer, origin: Origin) -> bool:
        """Return whether this node should send the writes of ``origin`` to ``peer``.

        In a ring or a star every node forwards the writes that it receives; in all-to-all none
        does. But a leader that has made no progress for ``relay_after`` gets the missing writes
        from any node that has them. So writes still arrive if their origin failed after reaching
        only some peers, or if a node on their path failed. A transfer from another node
        counts as progress.
        """
        late_ns = now_ns - peer.last_progress_ns.setdefault(origin, now_ns)
        is_own = leader_of(origin) == self._node
        if peer.node in self._direct_peers and (self._relays or is_own):
            return True
        comes_from_origin = not is_own and leader_of(origin) in peer.sources
        if comes_from_origin or peer.prefers_other_source(self._node):
            peer.last_progress_ns[origin] = now_ns
            return False
        is_relaying = peer.log_transfer is not None and origin in peer.log_transfer.origins
        return is_relaying or late_ns >= self._relay_after_ns

    def next_batches(
        self, now_ns: int, log: Log, peer: Peer, earlier: Positions
    ) -> tuple[list[Batch], bool]:
        """Return the batches to send to ``peer`` now, and whether it needs a snapshot.

        ``earlier`` are the writes of earlier turns. Those that are still unsent are the backlog.
        """
        origins: list[Origin] = []
        backlog: Positions = {}
        for origin, number in log.applied.items():
            if peer.applied.get(origin, 0) >= number or origin == peer.origin:
                peer.last_progress_ns[origin] = now_ns
                continue
            sent = peer.sent.get(origin, 0)
            if sent >= number or not self.should_send(now_ns, peer, origin):
                continue
            if not log.has_records_after(origin, sent):
                peer.log_transfer = None
                return [], True
            origins.append(origin)
            if sent < earlier.get(origin, 0):
                backlog[origin] = earlier[origin]
        if backlog and peer.log_transfer is None:
            self._begin_transfer_if_large(now_ns, log, peer, backlog)
        batches: list[Batch] = []
        if transfer := peer.log_transfer:
            batches += transfer.take_lost_batches(now_ns)
            transfer.origins = set(origins) if backlog else set()
            if transfer.is_finished:
                peer.log_transfer = None
            elif backlog:
                records_max = self._settings.batch_records_max
                batches += transfer.take_batches(now_ns, log, peer.sent, records_max)
                return batches, False
        if records := self._take_batch(log, peer, origins):
            batches.append(Batch(records))
        return batches, False

    def is_suspected(self, now_ns: int, peer: Peer) -> bool:
        return now_ns - peer.heard_ns >= self._relay_after_ns

    def _begin_transfer_if_large(
        self, now_ns: int, log: Log, peer: Peer, backlog: Positions
    ) -> None:
        if not exceeds_bytes(log, peer.sent, backlog, self._settings.backlog_bytes):
            return
        if self.is_suspected(now_ns, peer):
            # It still gets new writes, because only its reports may be lost.
            peer.sent.update(backlog)
            peer.has_skipped_backlog = True
        else:
            peer.window = create_window(self._settings)
            peer.log_transfer = LogTransfer(peer.window)

    def _take_batch(self, log: Log, peer: Peer, origins: list[Origin]) -> list[messages.Record]:
        batch: list[messages.Record] = []
        size = 0
        for origin in origins:
            room = self._settings.batch_records_max - len(batch)
            for record in log.records_after(origin, peer.sent.get(origin, 0), room):
                if size > BATCH_BYTES:
                    break
                batch.append(record)
                size += len(record.siblings)
                peer.sent[origin] = record.number
        return batch

    def schedule_retransmission(self, now_ns: int, peer: Peer) -> None:
        received = peer.received()
        if peer.log_transfer is not None:
            if peer.window.expire(now_ns):
                peer.sent = received
                peer.log_transfer.go_back()
                if self.is_suspected(now_ns, peer):
                    peer.log_transfer = None
            return
        for origin, number in peer.sent.items():
            late_ns = now_ns - peer.last_progress_ns.get(origin, now_ns)
            if number > received.get(origin, 0) and late_ns >= self._relay_after_ns:
                peer.sent[origin] = received.get(origin, 0)
                peer.last_progress_ns[origin] = now_ns
