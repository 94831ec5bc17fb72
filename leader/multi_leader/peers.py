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
from leader.multi_leader.settings import MultiLeaderSettings, Topology
from leader.v1 import multi_leader_pb2 as messages
from replication.protocol import Membership, NodeId
from replication.values.versions import Siblings

BATCH_RECORDS = 1_000
BATCH_BYTES = 1024 * 1024


@dataclass(slots=True)
class OutgoingSnapshot:
    """A snapshot being sent to a leader that needs writes that the log has dropped."""

    number: int
    upto: Positions  # the writes that the snapshot covers
    pages: list[list[tuple[str, Siblings]]]
    pages_acknowledged: int = 0


@dataclass(slots=True)
class Peer:
    """This node's view of another leader."""

    node: NodeId
    origin: Origin = ""  # empty until its first message
    previous_origin: Origin = ""
    heard_ns: int = 0
    applied: Positions = field(default_factory=dict)  # as reported by the peer
    first_report: Positions | None = None  # ``applied`` when this node first heard from it
    sent: Positions = field(default_factory=dict)
    # By origin: when the peer last made progress or was up to date.
    last_progress_ns: dict[Origin, int] = field(default_factory=dict)
    outgoing_snapshot: OutgoingSnapshot | None = None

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
            self.outgoing_snapshot = None
        for origin, number in reported.items():
            if number > self.applied.get(origin, 0):
                self.applied[origin] = number
                self.last_progress_ns[origin] = now_ns
                self.sent[origin] = max(number, self.sent.get(origin, 0))
        if news.gap:
            self.sent = dict(self.applied)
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
        only some peers, or if a node on their path failed.
        """
        late_ns = now_ns - peer.last_progress_ns.setdefault(origin, now_ns)
        is_own = leader_of(origin) == self._node
        at_once = peer.node in self._direct_peers and (self._relays or is_own)
        return at_once or late_ns >= self._relay_after_ns

    def next_batch(self, now_ns: int, log: Log, peer: Peer) -> tuple[list[messages.Record], bool]:
        """Return the records to send to ``peer`` now, and whether it needs a snapshot."""
        batch: list[messages.Record] = []
        size = 0
        for origin, number in log.applied.items():
            if peer.applied.get(origin, 0) >= number or origin == peer.origin:
                peer.last_progress_ns[origin] = now_ns
                continue
            sent = peer.sent.get(origin, 0)
            if sent >= number or not self.should_send(now_ns, peer, origin):
                continue
            if not log.has_records_after(origin, sent):
                return [], True
            for record in log.records_after(origin, sent, BATCH_RECORDS - len(batch)):
                if size > BATCH_BYTES:
                    break
                batch.append(record)
                size += len(record.siblings)
                peer.sent[origin] = record.number
        return batch, False

    def schedule_retransmission(self, now_ns: int, peer: Peer) -> None:
        for origin, number in peer.sent.items():
            applied = peer.applied.get(origin, 0)
            late_ns = now_ns - peer.last_progress_ns.get(origin, now_ns)
            if number > applied and late_ns >= self._relay_after_ns:
                peer.sent[origin] = applied
                peer.last_progress_ns[origin] = now_ns
