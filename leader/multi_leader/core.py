"""Leaders that acknowledge writes immediately and replicate afterwards (``mode = "async"``)."""

from collections.abc import Iterable
from dataclasses import dataclass
from random import Random
from typing import Any, Final
from zlib import crc32

from google.protobuf.message import Message

from leader.multi_leader.home import Taken
from leader.multi_leader.keys import UNEXPECTED, Body, Keys
from leader.multi_leader.log import META, Log, Positions, includes, numbers, positions
from leader.multi_leader.peers import Peer, Routes
from leader.multi_leader.settings import MultiLeaderSettings
from leader.multi_leader.snapshots import Copies
from leader.v1 import multi_leader_pb2 as messages
from replication.errors import (
    Conflict,
    Indefinite,
    InvalidRequest,
    OperationError,
    QuorumTimeout,
)
from replication.node.messages import fill, numbered, result_of
from replication.node.progress import KeyProgress, key_progress
from replication.protocol import (
    Effect,
    Instant,
    Membership,
    NodeId,
    Observe,
    Persist,
    Put,
    Reply,
    Request,
    RequestId,
    Saved,
    Send,
    StorageResponse,
    begin_life,
    of_one_key,
)
from replication.v1 import control_pb2, event_pb2, storage_pb2
from replication.values.counters_and_sets import shown
from replication.values.versions import Siblings, decode, encode, without_value

ORIGIN: Final = b"origin"
WAITING_MAX: Final = 10_000  # limit on buffered writes that arrived before their dependencies

_RESPONSES: Final[dict[type[Message], Any]] = {
    storage_pb2.PutRequest: storage_pb2.PutResponse,
    storage_pb2.DeleteRequest: storage_pb2.DeleteResponse,
    storage_pb2.CompareAndSetRequest: storage_pb2.CompareAndSetResponse,
}


@dataclass(slots=True)
class Asked:
    """A write that was forwarded to the home leader of its key."""

    request_id: RequestId
    deadline_ns: int


class AsyncCore:
    """One asynchronous multi-leader node; implements ``replication.protocol.Core``."""

    def __init__(self, membership: Membership, settings: MultiLeaderSettings, rng: Random) -> None:
        self.node, self.members = membership.node, membership.members
        self._settings = settings
        self.peers = {node: Peer(node) for node in self.members if node != self.node}
        self.log = Log()
        self.keys = Keys(settings, len(self.peers))
        self.routes = Routes(membership, settings)
        self._copies = Copies(self.keys, self.log, self._send, settings)
        self._taken = Taken()
        self._waiting: dict[tuple[str, int], messages.Record] = {}  # for their dependencies
        self._asked: dict[int, Asked] = {}
        self._flushed: dict[str, Siblings] = {}  # keys that changed in the last turn
        self._beat_ns = 0
        self._now_ns = 0
        self._effects: list[Effect] = []
        self._counters = dict.fromkeys(("writes", "reads", "records_sent", "records_applied"), 0)

    # The ``Core`` interface.

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        """See ``Core``."""
        self._now_ns = self._beat_ns = now.monotonic_ns
        life = begin_life(saved, now.wall_ns)
        self._numbers = life.numbers
        self.keys.changes.append(life.record)
        origin = saved.get(META, ORIGIN)
        self.origin = f"{self.node}#{life.number}" if origin is None else origin.decode()
        if origin is None:
            self.keys.changes.append(Put(META, ORIGIN, self.origin.encode()))
        self.log.load(saved)
        self.keys.load(saved, self.origin)
        self._taken.load(saved)
        role = event_pb2.RoleChanged(role=event_pb2.ROLE_LEADER, leader=self.node)
        self.keys.events.append(event_pb2.Event(role_changed=role))
        return self._done()

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        """See ``Core``."""
        self._now_ns = now.monotonic_ns
        body = request.body
        if isinstance(body, control_pb2.CommandRequest):
            self._reply(
                request_id, InvalidRequest("multi-leader replication has no operator commands")
            )
        elif isinstance(body, storage_pb2.GetRequest):
            self._reply(request_id, self._read(body.key))
        elif (home := self.home_of(of_one_key(body).key)) == self.node:
            self._reply(request_id, self._take(now, of_one_key(body)))
        else:
            number = next(self._numbers)
            self._asked[number] = Asked(request_id, request.deadline_ns)
            self._send(home, "proposal", numbered(number, body))
        return self._done()

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        """See ``Core``."""
        assert isinstance(message, messages.MultiLeaderMessage), "expected a MultiLeaderMessage"
        self._now_ns = now.monotonic_ns
        peer = self.peers.get(sender)
        if peer is None:
            return []
        match message.WhichOneof("kind"):
            case "news":
                self._hear(peer, message.news)
            case "page":
                self._copies.take(self._now_ns, sender, message.page)
                self._apply()
            case "page_taken":
                self._copies.taken(self._now_ns, peer, message.page_taken)
            case "proposal":
                proposal = message.proposal
                body: Any = getattr(proposal, proposal.WhichOneof("request") or "")
                answer = storage_pb2.PipelineResult(number=proposal.number)
                fill(answer, self._take(now, body))
                self._send(sender, "outcome", answer)
            case "outcome":
                waiting = self._asked.pop(message.outcome.number, None)
                if waiting is not None:
                    self._reply(waiting.request_id, result_of(message.outcome))
        return self._done()

    def wake(self, now: Instant) -> list[Effect]:
        """See ``Core``."""
        self._now_ns = now.monotonic_ns
        for number, forwarded in [*self._asked.items()]:
            if forwarded.deadline_ns <= self._now_ns:
                del self._asked[number]
                self._reply(forwarded.request_id, QuorumTimeout(0, 1))
        return self._done()

    def wake_at(self) -> int | None:
        """See ``Core``."""
        deadlines = (forwarded.deadline_ns for forwarded in self._asked.values())
        return min((self._beat_ns, *deadlines)) if self.peers else None

    def flush(self, now: Instant) -> list[Effect]:
        """See ``Core``: send records, snapshot pages and heartbeats to the peers."""
        self._now_ns = now.monotonic_ns
        self._flushed, self.keys.merged = self.keys.merged, {}
        heartbeat = self._now_ns >= self._beat_ns
        if heartbeat:
            self._beat_ns = self._now_ns + self._settings.heartbeat_ns
            self._forget()
            self._copies.drop_needless()
        for peer in self.peers.values():
            if heartbeat:
                self.routes.repeat(self._now_ns, peer)
                self._copies.go_on(self._now_ns, peer)
            records: list[messages.Record] = []
            if peer.origin and peer.copying is None:
                records, needs_snapshot = self.routes.records(
                    self._now_ns, self.log, peer, self.origin
                )
                if needs_snapshot:
                    self._copies.begin(self._now_ns, peer, next(self._numbers))
            if heartbeat or records:
                self._tell(peer.node, records, gap=heartbeat and bool(self._waiting))
        return self._done()

    def status(self) -> control_pb2.NodeStatus:
        """See ``Core``."""
        silent_ns = self._now_ns - self._settings.relay_after_ns
        peers = [
            control_pb2.PeerStatus(
                node=peer.node,
                alive=peer.heard_ns > silent_ns,
                match_index=peer.applied.get(self.origin, 0),
            )
            for peer in self.peers.values()
        ]
        return control_pb2.NodeStatus(
            node=self.node,
            backend="multi_leader",
            role=event_pb2.ROLE_LEADER,
            serving=True,
            leader=self.node,
            applied_index=sum(self.log.applied.values()),
            peers=peers,
            keys=len(self.keys.held),
            counters=self._counters,
        )

    def contents(self) -> Iterable[control_pb2.KeyContents]:
        """See ``Core``."""
        for key, siblings in sorted(self.keys.held.items()):
            versions = [without_value(version) for version in siblings.distinct()]
            yield control_pb2.KeyContents(key=key, owners=self.members, versions=versions)

    def replication_progress(self, *, everything: bool) -> list[KeyProgress]:
        """See ``replication.node.progress``."""
        keys = self.keys.held if everything else self._flushed
        lww = self.keys.last_write_wins
        return [key_progress(key, siblings, self.members, lww) for key, siblings in keys.items()]

    # Operations.

    def home_of(self, key: str) -> NodeId:
        """Return the leader that takes the writes of ``key``: this one, unless ``home`` is set."""
        if not self._settings.home:
            return self.node
        return self.members[crc32(key.encode()) % len(self.members)]

    def _read(self, key: str) -> storage_pb2.GetResponse:
        self._counters["reads"] += 1
        siblings = self.keys.of(key)
        context = self.keys.context(key, siblings.seen, siblings)
        served = storage_pb2.Served(node=self.node)
        return storage_pb2.GetResponse(versions=shown(siblings), context=context, served=served)

    def _take(self, now: Instant, body: Body) -> StorageResponse | OperationError:
        """Execute a write or return its error. With ``home``, duplicates are not re-executed."""
        if not self._settings.home:
            try:
                return self._write(now, body)
            except OperationError as error:
                return error
        last, position = self._taken.last(body.write_id)
        if body.write_id.sequence < last:
            return Indefinite("SUPERSEDED", "this client's later write was already applied")
        if body.write_id.sequence == last:
            served = storage_pb2.Served(node=self.node, log_index=position)
            return _RESPONSES[type(body)](served=served) if position else Conflict(UNEXPECTED)
        result: StorageResponse | OperationError
        try:
            result = self._write(now, body)
            position = result.served.log_index
        except Conflict as error:
            result, position = error, 0
        except OperationError as error:
            return error
        self.keys.changes += self._taken.note(body.write_id, position)
        return result

    def _write(self, now: Instant, body: Body) -> StorageResponse:
        """Apply a client's write locally, and append it to the log for replication."""
        made = self.keys.make(now.wall_ns, body)
        dot = (made.version.dot.actor, made.version.dot.counter)
        if dot not in self.keys.of(body.key).versions and self.keys.apply(body.key, made):
            number = self.log.applied.get(self.origin, 0) + 1
            record = messages.Record(origin=self.origin, number=number, key=body.key)
            record.siblings = encode(made.write)
            if self._settings.causal:
                others = {
                    origin: at for origin, at in self.log.applied.items() if origin != self.origin
                }
                record.after.extend(positions(others))
            self.keys.changes.append(self.log.add(record))
        self._counters["writes"] += 1
        response: Any = _RESPONSES[type(body)]()
        response.served.node = self.node
        if self._settings.home:
            # Each write of a key has seen all earlier ones, so the sum is its position.
            response.served.log_index = sum(made.write.vector.tops.values())
        if not isinstance(body, storage_pb2.CompareAndSetRequest):
            response.context = self.keys.context(body.key, made.seen, made.write)
            response.dot.CopyFrom(made.version.dot)
        return response  # type: ignore[no-any-return]

    # Replication between leaders.

    def _tell(self, to: NodeId, records: list[messages.Record], gap: bool) -> None:
        applied = positions(self.log.applied)
        news = messages.News(origin=self.origin, applied=applied, records=records, gap=gap)
        self._counters["records_sent"] += len(records)
        self._send(to, "news", news)

    def _hear(self, peer: Peer, news: messages.News) -> None:
        peer.hear(self._now_ns, news)
        self.keys.deletes.heard(peer)
        if len(self._waiting) > WAITING_MAX:
            self._waiting.clear()  # the peers will retransmit them
        for record in news.records:
            if record.number > self.log.applied.get(record.origin, 0):
                self._waiting[record.origin, record.number] = record
        self._apply()

    def _apply(self) -> None:
        """Apply the buffered writes whose dependencies are met, each origin's in order.

        With ``causal``, a write also waits for everything that its origin had applied before it
        (Lamport's happened-before relation, tracked with version vectors).
        """
        applied = self.log.applied
        progressed = bool(self._waiting)
        while progressed:
            progressed = False
            for origin in {origin: None for origin, _ in self._waiting}:
                while record := self._next_of(origin):
                    del self._waiting[origin, record.number]
                    self.keys.changes.append(self.log.add(record))
                    self.keys.merge(record.key, decode(record.siblings))
                    self._counters["records_applied"] += 1
                    progressed = True
        for origin, number in [*self._waiting]:
            if number <= applied.get(origin, 0):
                del self._waiting[origin, number]

    def _next_of(self, origin: str) -> messages.Record | None:
        record = self._waiting.get((origin, self.log.applied.get(origin, 0) + 1))
        if record is None or not includes(self.log.applied, numbers(record.after)):
            return None
        return record

    def _forget(self) -> None:
        """Drop the log records and the tombstones that all leaders have."""
        if not self.peers:
            return
        everywhere: Positions = {
            origin: min(number, *(peer.applied.get(origin, 0) for peer in self.peers.values()))
            for origin, number in self.log.applied.items()
        }
        self.keys.changes += self.log.drop(everywhere, self._settings.log_entries_max)
        self.keys.forget(self.log)

    # The outbox.

    def _send(self, to: NodeId, kind: str, message: Message) -> None:
        fields: dict[str, Any] = {kind: message}
        self._effects.append(Send(to, messages.MultiLeaderMessage(**fields)))

    def _reply(self, request_id: RequestId, result: StorageResponse | OperationError) -> None:
        self._effects.append(Reply(request_id, result))

    def _done(self) -> list[Effect]:
        """Return the effects of this call, with the disk write before all others."""
        effects: list[Effect] = []
        if self.keys.changes:
            effects.append(Persist(self.keys.changes))
            self.keys.changes = []
        if self.keys.events:
            effects += map(Observe, self.keys.events)
            self.keys.events = []
        effects += self._effects
        self._effects = []
        return effects
