"""One node of a sharded cluster: dispatches requests, messages and timers to its groups.

All effects of a turn are batched (``outbox``) and returned by ``flush``.
"""

from collections.abc import Iterable
from functools import partial
from itertools import count, zip_longest
from random import Random
from typing import ClassVar

from google.protobuf.message import Message

from leader.raft.deadlines import earliest
from leader.raft.log import META
from leader.sharded.coordinator import Coordinator
from leader.sharded.group import Group
from leader.sharded.groups import Groups
from leader.sharded.handover import Handover
from leader.sharded.locks import Locked, first_key
from leader.sharded.maintenance import Upkeep
from leader.sharded.members import Change, Members
from leader.sharded.messaging import Letters
from leader.sharded.outbox import join
from leader.sharded.participant import Participant
from leader.sharded.peers import Peers
from leader.sharded.queue import Queue
from leader.sharded.settings import ShardedSettings
from leader.v1 import sharded_pb2
from leader.v1.sharded_pb2 import Transaction
from replication.errors import (
    Indefinite,
    NotLeader,
    OperationError,
    Overloaded,
)
from replication.node.progress import LogProgress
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
    Response,
    Saved,
    StorageRequest,
    begin_life,
)
from replication.v1 import control_pb2, event_pb2, storage_pb2

LEADING = ("append_entries", "install_snapshot")  # only a leader sends these
FIRST_KEYS = b"first_keys"
COMMAND_NS = 5_000_000_000  # timeout of a node's internal commands to its groups


class ShardedCore:
    """Many Raft groups on one node; implements ``replication.protocol.Core``."""

    groups_type: ClassVar[type[Groups]] = Groups
    coordinator_type: ClassVar[type[Coordinator]] = Coordinator

    def __init__(self, membership: Membership, settings: ShardedSettings, rng: Random) -> None:
        self.groups = self.groups_type(membership, settings, rng, self._answer)
        self._node = membership.node
        self._first_members = membership.members
        self._settings = settings
        self._rng = rng
        self._effects: list[Effect] = []  # of the node, not of a group
        self._requests: dict[RequestId, Request] = {}  # not answered yet
        self._numbers = count(-1, -1)  # IDs of internal commands, all negative
        self._change: Change | None = None
        self._beats = False  # whether to send a node heartbeat in this turn
        self._dismissals: list[tuple[NodeId, sharded_pb2.Members]] = []

    # The ``Core`` interface.

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        """See ``Core``. Raises CorruptStore when the state of a group contradicts itself."""
        groups, settings = self.groups, self._settings
        groups.now = now
        life = begin_life(saved, now.wall_ns)
        self._life = life.number
        # The stored initial ranges take precedence: the setting may have changed since.
        stored = saved.get(META, FIRST_KEYS)
        first_keys = settings.first_keys if stored is None else stored.decode().split(",")
        first_keys_record = Put(META, FIRST_KEYS, ",".join(first_keys).encode())
        self._effects.append(Persist([life.record, first_keys_record]))
        others = [node for node in self._first_members if node != self._node]
        self._peers = Peers(others, settings.election_timeout_min_ns, now.monotonic_ns)
        self._handover = Handover(groups, self._numbers, self._command_group, self._reply)
        self._members = Members(groups, self._peers, settings.replicas, self._command_group)
        self._upkeep = Upkeep(groups, self._peers, settings, self._rng, self._command_group)
        self._letters = Letters(groups, self._peers)
        self._queue = Queue(groups)
        self._participant = Participant(groups, self._letters, self._queue)
        self._coordinator = self.coordinator_type(
            groups, self._letters, settings.heartbeat_ns, self._ask
        )
        groups.start(saved, first_keys)
        return []

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        """See ``Core``."""
        assert isinstance(message, sharded_pb2.ShardedMessage), "expected a ShardedMessage"
        groups = self.groups
        groups.now = now
        gone_ns = self._peers.heard(sender, message.life, now.monotonic_ns)
        if gone_ns is not None:
            self._observe(event_pb2.Event(peer_trusted=event_pb2.PeerTrusted(peer=sender)))
            groups.wake_led_by(sender, gone_ns)
            groups.wake_led_by(self._node)  # the sender may need to catch up
        for envelope in message.groups:
            group = groups.heard_of(envelope.group, envelope.message)
            if group is None:
                continue
            kind = envelope.message.WhichOneof("kind")
            if kind == "request_vote":
                dismissal = self._members.answer(group, sender)
                if dismissal is not None:
                    self._dismissals.append((sender, dismissal))
            elif kind in LEADING:
                group.dismissed = False
            groups.wake(group)
            groups.take(group, group.core.receive(group.now(now), sender, envelope.message))
        for members in message.members:
            self._members.hear(members)
            self._peers.note_led(sender, message.ranges_led)
        for step in message.transactions:
            self._hear(sender, step)
        for notice in message.sleeps:
            group = groups.named(notice.group)
            if group is not None and not group.asleep and group.may_sleep(sender, notice):
                groups.put_to_sleep(group)
        return []

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        """See ``Core``."""
        self.groups.now = now
        if isinstance(request.body, control_pb2.CommandRequest):
            self._command(request_id, request)
        else:
            self._requests[request_id] = request
            self._begin(request_id)
        return []

    def wake(self, now: Instant) -> list[Effect]:
        """See ``Core``."""
        self.groups.now = now
        self.groups.wake_due()
        for step in self._letters.take_own():
            self._hear(self._node, step)
        self._queue.go_on()
        if now.monotonic_ns >= self._upkeep.due_ns:
            self._beats = not self._members.left or bool(self.groups.awake)
            for node in self._peers.fallen_silent(now.monotonic_ns):
                silent_ns = self._peers.unheard_ns(node, now.monotonic_ns)
                suspected = event_pb2.PeerSuspected(peer=node, silence_ns=silent_ns)
                self._observe(event_pb2.Event(peer_suspected=suspected))
                self.groups.wake_led_by(node, silent_ns)
            self._members.follow()
            self._upkeep.beat()
            self._tend_change()
            self._participant.tend()
            self._coordinator.tend()
        return []

    def wake_at(self) -> int | None:
        """See ``Core``."""
        if self._letters.waiting or self._queue.ready:
            return self.groups.now.monotonic_ns
        return earliest(self._upkeep.due_ns, self.groups.due_ns)

    def flush(self, now: Instant) -> list[Effect]:
        """See ``Core``. All effects are returned from here."""
        groups = self.groups
        groups.now = now
        turns = groups.flush()
        self._participant.answer()
        self._queue.look()
        effects, self._effects = self._effects, []
        dismissals, self._dismissals = self._dismissals, []
        recipients: list[NodeId] = []
        heartbeat = None
        if self._beats:
            self._beats, recipients = False, [*self._peers]
            heartbeat = sharded_pb2.ShardedMessage(
                members=[self._members.known], ranges_led=len(groups.led)
            )
        sleeps = self._upkeep.take_sleeps()
        steps = self._letters.take()
        return effects + join(turns, self._life, sleeps, recipients, heartbeat, dismissals, steps)

    def status(self) -> control_pb2.NodeStatus:
        """See ``Core``. ``leader`` leads the range of the first key, ``term`` is the highest."""
        groups = [*self.groups]
        replicas = [group.core.replica for group in groups]
        counters = {"ranges": len(groups), "splits": self.groups.splits}
        for replica in replicas:
            for name, value in replica.counters.as_dict().items():
                counters[name] = counters.get(name, 0) + value
        counters["ranges_led"] = len(self.groups.led)
        counters["ranges_asleep"] = sum(group.asleep for group in groups)
        leads = counters["ranges_led"] > 0
        return control_pb2.NodeStatus(
            node=self._node,
            backend="sharded",
            role=event_pb2.ROLE_LEADER if leads else event_pb2.ROLE_FOLLOWER,
            serving=groups[0].holds
            and all(group.core.known_leader for group in groups if group.holds),
            term=max(replica.term for replica in replicas),
            leader=groups[0].core.known_leader,
            peers=[
                control_pb2.PeerStatus(node=peer, alive=peer not in self._peers.silent)
                for peer in self._peers
            ],
            keys=sum(len(replica.machine) for replica in replicas),
            counters=counters,
        )

    def contents(self) -> Iterable[control_pb2.KeyContents]:
        """See ``Core``: the applied state of this node. A key's owners list the leader first."""
        groups = [*self.groups]
        for group, following in zip_longest(groups, groups[1:]):
            if not group.holds:
                continue
            leader = group.core.known_leader
            for item in group.core.contents():
                if following is None or item.key < following.name:
                    item.owners[:] = sorted(item.owners, key=lambda node: node != leader)
                    yield item

    def replication_progress(self, *, everything: bool) -> list[LogProgress]:
        """See ``replication.node.progress``."""
        written = (group for group, effects in self.groups.turns if Persist in map(type, effects))
        return [
            log._replace(key_range=(group.keys.start, group.keys.end))
            for group in (self.groups if everything else written)
            if group.keys is not None
            for log in group.core.replication_progress(everything=everything)
        ]

    # Client requests.

    def _begin(self, request_id: RequestId) -> None:
        """Start an operation, or retry it if it is still unanswered."""
        request = self._requests.get(request_id)
        if request is None:
            return
        body = request.body
        if isinstance(body, storage_pb2.TransactRequest):
            self._coordinator.begin(request_id, request)
            return
        assert not isinstance(body, control_pb2.CommandRequest), (
            "operator commands are handled separately"
        )
        group = self.groups.of(body.key)
        group.load.note(body.key)
        self._ask(group, request_id, request)

    def _hear(self, sender: NodeId, step: Transaction) -> None:
        match step.step:
            case Transaction.STEP_PREPARE:
                self._participant.prepare(step)
            case Transaction.STEP_COMMIT | Transaction.STEP_ABORT:
                self._participant.finish(sender, step)
            case Transaction.STEP_ASK:
                self._coordinator.asked(sender, step)
            case Transaction.STEP_DONE:
                self._coordinator.done(step)
            case _:
                self._coordinator.prepared(step)

    def _ask(
        self, group: Group, request_id: RequestId, request: Request, extension: bytes = b""
    ) -> None:
        """Submit a request to a group. A sleeping follower that rejects it at once stays asleep."""
        groups, slept = self.groups, group.asleep
        groups.wake(group)
        group.requests += 1
        group_request = Request(request.body, group.deadline_ns(request.deadline_ns))
        groups.take(
            group, group.core.submit(group.now(groups.now), request_id, group_request, extension)
        )
        if slept and group.core.leader is None and not group.requests:
            groups.put_to_sleep(group)
        else:
            group.busy_ns = groups.now.monotonic_ns

    def _answer(self, group: Group, reply: Reply) -> Effect | None:
        """Return the reply for the client, or None if it is internal, deferred or retried."""
        group.requests -= 1
        request_id, result = reply.request_id, reply.result
        if request_id < 0:
            self._handover.moved(request_id, result)
            return None
        request = self._requests[request_id]
        if isinstance(result, control_pb2.CommandResponse):
            # The first range has the new members; the others follow.
            self._change = Change(request_id, request.deadline_ns, result)
            del self._requests[request_id]
            return None
        if isinstance(request.body, control_pb2.CommandRequest):
            del self._requests[request_id]
            return reply
        answer = self._meaning(group, request_id, request.body, result)
        if isinstance(answer, Locked):
            late_ns = request.deadline_ns - self._settings.heartbeat_ns
            if self.groups.now.monotonic_ns < late_ns:
                self._coordinator.reopen(request_id)
                retry = partial(self._begin, request_id)
                self._queue.add(request_id, answer.key, answer.writes, retry, late_ns)
                return None
            answer = Overloaded(answer.message)
        if answer is None:
            self._begin(request_id)
            return None
        self._coordinator.end(request_id, answer)
        if isinstance(answer, NotLeader):
            if self.groups.of(first_key(request.body)) is not group:
                self._begin(request_id)
                return None
            # A removed node may have raised its term since, which would override valid hints.
            term = answer.term if group.holds else 0
            answer = NotLeader(self._whom_to_ask(group, answer), term, group.name)
        elif not isinstance(answer, OperationError):
            answer.served.first_key = group.name
        del self._requests[request_id]
        return Reply(request_id, answer)

    def _meaning(
        self,
        group: Group,
        request_id: RequestId,
        body: StorageRequest,
        result: Response | OperationError,
    ) -> Response | OperationError | None:
        """Translate a group's result into the client's result; None if the request continues."""
        if isinstance(body, storage_pb2.TransactRequest):
            return self._coordinator.answered(group, request_id, body, result)
        key, keys = body.key, group.keys
        if isinstance(result, storage_pb2.GetResponse):
            if keys is None or key not in keys:
                # The key has moved out of this range, or the range has not arrived yet.
                leader = group.core.known_leader
                result = NotLeader("" if leader == self._node else leader, group.core.replica.term)
            elif not self._settings.reads_locally(body.consistency):
                locked_key = group.machine.transactions.met((key,))
                return result if locked_key is None else Locked(key, writes=False)
        return result

    def _whom_to_ask(self, group: Group, refusal: NotLeader) -> NodeId:
        """Return the group's leader or, if this node is not a member, a live replica to ask."""
        if group.holds:
            return refusal.leader
        owners = self._members.owners(group).voters
        alive = [node for node in owners if node not in (self._node, *self._peers.silent)]
        return alive[0] if alive else ""

    # Operator commands, and this node's internal commands to its groups.

    def _command(self, request_id: RequestId, request: Request) -> None:
        command = request.body
        assert isinstance(command, control_pb2.CommandRequest), (
            "the request must be an operator command"
        )
        kind = command.WhichOneof("command")
        if kind == "transfer_leadership":
            self._handover.begin(request_id, command.transfer_leadership.to)
        elif self._change is not None or self._endangers(command):
            busy = Overloaded("a membership change is in progress: try again")
            self._reply(Reply(request_id, busy))
        else:
            self._requests[request_id] = request
            self._ask(self.groups.first, request_id, request)

    def _endangers(self, command: control_pb2.CommandRequest) -> bool:
        """Whether a range might lose its majority if the command removes a node."""
        removed = command.remove_member.node or command.replace_member.node
        leads = self.groups.first.core.leader is not None  # a follower redirects instead
        return bool(removed) and leads and self._members.relies_on(removed)

    def _command_group(
        self, group: Group, command: control_pb2.CommandRequest, number: RequestId | None = None
    ) -> None:
        """Submit an internal command to a group that this node leads."""
        deadline_ns = self.groups.now.monotonic_ns + COMMAND_NS
        number = next(self._numbers) if number is None else number
        self._ask(group, number, Request(command, deadline_ns))

    def _tend_change(self) -> None:
        """Reply to the operator once all ranges have the new members, or at the deadline."""
        change, groups = self._change, self.groups
        if change is None:
            return
        result: Response | OperationError = change.response
        members = groups.first.core.replica.configuration.members
        if self._node in members and not self._members.followed:
            if groups.now.monotonic_ns < change.deadline_ns:
                return
            result = Indefinite("CHANGE_NOT_DONE", "some ranges have not applied the change yet")
        self._change = None
        self._reply(Reply(change.request_id, result))

    def _reply(self, reply: Reply) -> None:
        self._effects.append(reply)

    def _observe(self, event: event_pb2.Event) -> None:
        self._effects.append(Observe(event))


def create(membership: Membership, settings: ShardedSettings, rng: Random) -> ShardedCore:
    """Create a sharded node; see ``Backend.create``."""
    return ShardedCore(membership, settings, rng)
