"""A leaderless atomic register: a third replication protocol in a single file.

Attiya, Bar-Noy and Dolev, "Sharing Memory Robustly in Message-Passing Systems" (JACM 1995): every
operation queries a majority for the newest version, then stores a version on a majority. Because
reads write back what they saw, no later read sees an older value. It is linearizable without any
election.

    replication compare leader-crash --leaderless tests.support.abd:backend
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from random import Random

from google.protobuf.any_pb2 import Any as Envelope
from google.protobuf.message import Message

from replication.errors import InvalidRequest, QuorumTimeout
from replication.promises import Promises
from replication.protocol import (
    Backend,
    Effect,
    Family,
    Instant,
    Membership,
    NodeId,
    NoSettings,
    Observe,
    Persist,
    Put,
    Reply,
    Request,
    RequestId,
    Saved,
    Send,
    StorageResponse,
    begin_lifetime,
)
from replication.v1 import control_pb2, event_pb2
from replication.v1 import storage_pb2 as storage

SPACE = "kv"


@dataclass
class PendingOperation:
    """A client operation: it first queries the newest version, then stores one."""

    request_id: RequestId
    request: Request
    storing: bool = False
    newest: storage.Version = field(default_factory=storage.Version)
    answered: set[NodeId] = field(default_factory=set)


def version_order(version: storage.Version) -> tuple[int, str]:
    """Return the sort key of a version: its counter, with the writer as tie-breaker."""
    return version.dot.counter, version.dot.actor


class AbdCore:
    """One replica, which also serves clients."""

    def __init__(self, membership: Membership, settings: NoSettings, rng: Random) -> None:
        self.node, self.members = membership.node, membership.members
        self.majority = len(self.members) // 2 + 1
        self.versions: dict[str, storage.Version] = {}
        self.pending: dict[int, PendingOperation] = {}

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        lifetime = begin_lifetime(saved, now.wall_ns)
        self.numbers = lifetime.numbers  # unique across restarts, so old answers are ignored
        for key, value in saved.scan(SPACE):
            self.versions[key.decode()] = storage.Version.FromString(value)
        role = event_pb2.RoleChanged(role=event_pb2.ROLE_REPLICA)
        return [Persist([lifetime.record]), Observe(event_pb2.Event(role_changed=role))]

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        body = request.body
        if isinstance(body, control_pb2.CommandRequest | storage.CompareAndSetRequest):
            return [Reply(request_id, InvalidRequest("abd offers get, put and delete"))]
        number = next(self.numbers)
        self.pending[number] = PendingOperation(request_id, request)
        query = storage.PipelineOperation(number=number, get=storage.GetRequest(key=body.key))
        return self._broadcast(query)

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        assert isinstance(message, Envelope), "it is our message_type"
        query, answer = storage.PipelineOperation(), storage.PipelineResult()
        if message.Unpack(query):
            return self._handle_query(sender, query)
        message.Unpack(answer)
        return self._handle_answer(sender, answer)

    def _broadcast(self, query: storage.PipelineOperation) -> list[Effect]:
        others: list[Effect] = [
            Send(peer, pack_message(query)) for peer in self.members if peer != self.node
        ]
        return others + self._handle_query(self.node, query)

    def _handle_query(self, sender: NodeId, query: storage.PipelineOperation) -> list[Effect]:
        """Answer as a replica: return the stored version, or store a newer one."""
        effects: list[Effect] = []
        answer = storage.PipelineResult(number=query.number)
        if query.HasField("get"):
            answer.get.versions.append(self.versions.get(query.get.key, storage.Version()))
        else:
            key, version = query.put.key, storage.Version.FromString(query.put.value)
            if version_order(version) > version_order(self.versions.get(key, storage.Version())):
                self.versions[key] = version
                effects.append(Persist([Put(SPACE, key.encode(), query.put.value)]))
            answer.put.SetInParent()
        if sender == self.node:
            return effects + self._handle_answer(sender, answer)
        return [*effects, Send(sender, pack_message(answer))]

    def _handle_answer(self, sender: NodeId, answer: storage.PipelineResult) -> list[Effect]:
        """Count an answer; a majority completes the query phase, and then the store phase."""
        pending = self.pending.get(answer.number)
        if pending is None or answer.HasField("put") is not pending.storing:
            return []
        pending.answered.add(sender)
        if not pending.storing:
            pending.newest = max(pending.newest, answer.get.versions[0], key=version_order)
        if len(pending.answered) < self.majority:
            return []
        if pending.storing:
            del self.pending[answer.number]
            return [Reply(pending.request_id, self._response(pending))]
        pending.newest, pending.storing, pending.answered = (
            self._version_to_store(pending),
            True,
            set(),
        )
        put = storage.PutRequest(
            key=pending.request.body.key, value=pending.newest.SerializeToString()
        )
        return self._broadcast(storage.PipelineOperation(number=answer.number, put=put))

    def _version_to_store(self, pending: PendingOperation) -> storage.Version:
        """Return the version for the store phase: the one a read found, or a write's new one."""
        body = pending.request.body
        if isinstance(body, storage.GetRequest):
            return pending.newest
        dot = storage.Dot(actor=self.node, counter=pending.newest.dot.counter + 1)
        if isinstance(body, storage.DeleteRequest):
            return storage.Version(write_id=body.write_id, dot=dot, tombstone=True)
        return storage.Version(write_id=body.write_id, dot=dot, value=body.value)

    def _response(self, pending: PendingOperation) -> StorageResponse:
        replicas = [storage.Replica(node=node) for node in sorted(pending.answered)]
        served = storage.Served(node=self.node, replicas=replicas)
        if isinstance(pending.request.body, storage.GetRequest):
            versions = [pending.newest] if pending.newest.dot.counter else []
            return storage.GetResponse(versions=versions, served=served)
        deleted = pending.newest.tombstone
        return (storage.DeleteResponse if deleted else storage.PutResponse)(served=served)

    def wake(self, now: Instant) -> list[Effect]:
        late = [
            number
            for number, pending in self.pending.items()
            if pending.request.deadline_ns <= now.monotonic_ns
        ]
        expired = [self.pending.pop(number) for number in late]
        return [
            Reply(pending.request_id, QuorumTimeout(len(pending.answered), self.majority))
            for pending in expired
        ]

    def wake_at(self) -> int | None:
        return min((pending.request.deadline_ns for pending in self.pending.values()), default=None)

    def flush(self, now: Instant) -> list[Effect]:
        return []

    def status(self) -> control_pb2.NodeStatus:
        peers = [
            control_pb2.PeerStatus(node=peer, alive=True)
            for peer in self.members
            if peer != self.node
        ]
        return control_pb2.NodeStatus(
            node=self.node,
            backend="abd",
            role=event_pb2.ROLE_REPLICA,
            serving=True,
            peers=peers,
            keys=len(self.versions),
        )

    def contents(self) -> Iterable[control_pb2.KeyContents]:
        for key, version in sorted(self.versions.items()):
            bare = storage.Version(
                tombstone=version.tombstone, write_id=version.write_id, dot=version.dot
            )
            yield control_pb2.KeyContents(key=key, owners=self.members, versions=[bare])


def pack_message(message: Message) -> Envelope:
    envelope = Envelope()
    envelope.Pack(message)
    return envelope


backend = Backend(
    name="abd",
    family=Family.LEADERLESS,
    title="ABD register",
    message_type=Envelope,
    settings_type=NoSettings,
    create=AbdCore,
    consistencies=frozenset({storage.CONSISTENCY_LINEARIZABLE}),
    promises=lambda settings, members: Promises(
        "Reads and writes are linearizable.",
        one_order=True,
        durable=True,
        fresh=True,
        n=members,
        r=members // 2 + 1,
        w=members // 2 + 1,
    ),
)
