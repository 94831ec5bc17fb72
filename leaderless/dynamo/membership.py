"""Cluster membership: one ring per epoch, and the transfer of partitions when it changes."""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from random import Random
from typing import Final

from leaderless.dynamo.node import Node
from leaderless.dynamo.paxos import NO_BALLOT, Acceptors, Rank, rank
from leaderless.dynamo.ring import change_words, members_of, next_ring, ring_of, under_way
from leaderless.dynamo.settings import RingChanges
from leaderless.v1 import dynamo_pb2
from replication.errors import InvalidRequest, OperationError, Overloaded, QuorumTimeout
from replication.protocol import Instant, NodeId, Put, RequestId, Saved
from replication.v1 import control_pb2, event_pb2, storage_pb2
from replication.values.versions import decode

CHUNK_BYTES: Final = 64 * 1024
REPEAT_NS: Final = 500_000_000
UNANSWERED_MAX: Final = 3  # unanswered requests to an owner before it is skipped, if not needed
SECOND_NS: Final = 1_000_000_000


@dataclass(slots=True)
class _Source:
    """Progress of fetching one partition from one old owner."""

    node: NodeId
    partition: int
    number: int  # of the request for the keys after ``after``; retries keep it
    after: str = ""
    done: bool = False
    repeat_ns: int = 0  # when to resend the request, once it was sent


class Transfers:
    """The partitions that this node fetches for one epoch, and those it sends to others.

    Writes acknowledged under the previous ring are on W of its N owners. So a new owner merges the
    data of N-W+1 of them, or of as many as intersect every other quorum. Then it has every such
    write, and that many old owners have adopted the new ring and refuse requests from the old
    epoch. Meanwhile new writes go to both old and new owners (``QuorumRequirement``).

    Requests and merges are idempotent, so an interrupted transfer resumes where it stopped. Each
    old owner is asked separately: a dead one does not delay the others.
    """

    def __init__(
        self,
        node: Node,
        acceptors: Acceptors,
        ask: Callable[[NodeId, dynamo_pb2.Pull], None],
        finished: Callable[[Instant, int, int, int], None],
    ) -> None:
        self._node = node
        self._acceptors = acceptors
        self._ask = ask
        self._finished = finished  # (now, partitions, keys, bytes)
        self._sources: list[_Source] = []
        self._required = 0
        self._replaced: set[NodeId] = set()
        self._asked: dict[NodeId, _Source] = {}  # requests in flight, one per old owner
        self._silence: Counter[NodeId] = Counter()  # requests since the last reply
        self._free_ns = 0  # when the throttle allows the next request
        self.due_ns: int | None = None
        self._keys = self._bytes = 0
        self._held: tuple[int, dict[int, list[str]]] = (-1, {})  # epoch, keys by partition

    def begin(
        self,
        now: Instant,
        wanted: dict[int, tuple[NodeId, ...]],
        required: int,
        replaced: Iterable[NodeId],
    ) -> None:
        """Fetch these partitions, each from at least ``required`` of its old owners.

        A ``replaced`` node that seems dead is assumed to be gone permanently, and then all the
        other old owners suffice.
        """
        self._sources = [
            _Source(owner, partition, next(self._node.numbers))
            for partition, owners in sorted(wanted.items())
            for owner in owners
            if owner != self._node.name
        ]
        self._required, self._replaced = required, {*replaced}
        self._keys = self._bytes = 0
        self._asked, self._silence = {}, Counter()
        self._free_ns = self.due_ns = now.monotonic_ns
        self.wake(now)

    def stop(self) -> None:
        """Stop fetching."""
        self._sources, self._asked, self.due_ns = [], {}, None

    def wake(self, now: Instant) -> None:
        """Request the next chunks, and retry those that have not arrived."""
        now_ns = now.monotonic_ns
        if self.due_ns is None or now_ns < self.due_ns:
            return
        self._asked = {
            owner: source for owner, source in self._asked.items() if now_ns < source.repeat_ns
        }
        next_sources = self._wanted()
        if not next_sources:
            partitions = len({source.partition for source in self._sources})
            self.stop()
            self._finished(now, partitions, self._keys, self._bytes)
            return
        idle = [owner for owner in next_sources if owner not in self._asked]
        if now_ns >= self._free_ns:
            for owner in idle:
                source = self._asked[owner] = next_sources[owner]
                source.repeat_ns = now_ns + REPEAT_NS
                self._silence[owner] += 1
                pull = dynamo_pb2.Pull(
                    partition=source.partition, after=source.after, number=source.number
                )
                self._ask(owner, pull)
        times = [source.repeat_ns for source in self._asked.values()]
        if idle and now_ns < self._free_ns:
            times.append(self._free_ns)
        self.due_ns = min(times)

    def _wanted(self) -> dict[NodeId, _Source]:
        """Return the next source to fetch from each old owner; empty if the transfer is done.

        All owners are asked, even more than required. But those that seem dead or do not answer are
        asked only if they are needed.
        """
        alive, responsive = {}, {}
        for owner in dict.fromkeys(source.node for source in self._sources):
            alive[owner] = self._node.alive(owner)
            responsive[owner] = self._silence[owner] < UNANSWERED_MAX
        lost = {node for node in self._replaced if not (alive.get(node) or responsive.get(node))}
        complete: Counter[int] = Counter()
        possible: Counter[int] = Counter()
        for source in self._sources:
            complete[source.partition] += source.done
            possible[source.partition] += source.done or source.node not in lost
        next_sources: dict[NodeId, _Source] = {}
        for source in self._sources:
            required = min(self._required, possible[source.partition])
            needed = complete[source.partition] < required
            if source.done or not (needed or (alive[source.node] and responsive[source.node])):
                continue
            if source.node not in next_sources or source.after:  # a begun partition comes first
                next_sources[source.node] = source
        return next_sources

    def take(self, now: Instant, sender: NodeId, chunk: dynamo_pb2.Chunk) -> None:
        """Merge a received chunk, and request more once the throttle allows it."""
        source = self._asked.get(sender)
        if source is None or chunk.number != source.number:
            return  # possibly of an earlier ring, whose data is no longer complete
        for moved in chunk.keys:
            if moved.siblings:
                self._node.merge(moved.key, decode(moved.siblings), moved.siblings)
            if moved.HasField("record"):
                self._acceptors.absorb(moved.key, moved.record)
        size = chunk.ByteSize()
        self._keys += len(chunk.keys)
        self._bytes += size
        self._node.counters["transfer_bytes"] += size
        if chunk.keys:
            source.after = chunk.keys[-1].key
        source.done, source.number = chunk.done, next(self._node.numbers)
        del self._asked[sender]
        self._silence[sender] = 0
        rate = self._node.settings.transfer_bytes_per_s
        # All old owners share the limit: the delays of chunks that arrive together add up.
        self._free_ns = max(self._free_ns, now.monotonic_ns) + size * SECOND_NS // rate
        self.due_ns = now.monotonic_ns
        self.wake(now)

    def answer(self, epoch: int, pull: dynamo_pb2.Pull) -> dynamo_pb2.Chunk:
        """Return the next chunk of a partition.

        The keys are listed once per epoch, since the new owner gets later writes anyway.
        """
        if self._held[0] != epoch:
            by_partition: dict[int, list[str]] = {}
            for key in sorted({*self._node.replica.keys(), *self._acceptors.keys()}):
                by_partition.setdefault(self._node.ring.partition(key), []).append(key)
            self._held = epoch, by_partition
        chunk = dynamo_pb2.Chunk(number=pull.number)
        size = 0
        for key in self._held[1].get(pull.partition, ()):
            if key <= pull.after:
                continue
            if size > CHUNK_BYTES:
                return chunk
            encoded = self._node.replica.encoded(key)
            moved = chunk.keys.add(key=key, siblings=encoded)
            record = self._acceptors.record(key)
            if record is not None:
                moved.record.CopyFrom(record)
            size += moved.ByteSize()
        chunk.done = True
        return chunk


META: Final = "meta"
RING: Final = b"ring"
VOTE_SPACE: Final = "ring"
RETRY_NS: Final = 300_000_000


@dataclass(slots=True)
class _Command:
    """An operator's request that waits for a change."""

    request_id: RequestId
    deadline_ns: int
    epoch: int  # the change is done at this epoch, when no data moves
    joining: NodeId | None
    leaving: NodeId | None


@dataclass(slots=True)
class _Decree:
    """This node's Paxos proposal for the next ring."""

    state: dynamo_pb2.RingState  # the proposed ring
    proposal: dynamo_pb2.Proposal = field(default_factory=dynamo_pb2.Proposal)
    number: int = 0
    ballot: Rank = NO_BALLOT
    seen: Rank = NO_BALLOT
    proposing: bool = False  # False while preparing
    granted: list[NodeId] = field(default_factory=list)
    best: dynamo_pb2.Proposal = field(default_factory=dynamo_pb2.Proposal)
    retry_ns: int = 0


class Rings:
    """Holds the current ring, decides ring changes and starts the data transfers.

    The node that receives an operator's command proposes the next ring to the current members. They
    decide by Paxos, once per epoch, so each epoch has one ring. (Dynamo, §4.8.1, lets views of the
    membership converge by gossip, and two concurrent changes can then give two views of a key's
    owners.) Every message carries its sender's epoch: requests from an older epoch are refused, and
    the sender is sent the current ring.

    With ``ring_changes = "joint"`` a change takes two epochs. In the first, reads, writes and the
    decision on the second need a quorum of both the old and the new owners, while the new ones
    fetch their data. When all have it, one of them proposes the second. Until then no other change
    may begin, except to replace one of these nodes (see ``next_ring``). With ``"eager"`` the new
    owners answer at once, and fetch afterwards.
    """

    def __init__(
        self, node: Node, acceptors: Acceptors, rng: Random, changed: Callable[[Instant], None]
    ) -> None:
        self._node = node
        self._rng = rng
        self._changed = changed  # reissues pending operations under the new ring
        self.state = dynamo_pb2.RingState()
        self._writes: list[Put] = []
        self._votes = Acceptors(lambda epoch: b"", VOTE_SPACE)
        self._transfers = Transfers(node, acceptors, self._pull, self._has_everything)
        self._decree: _Decree | None = None
        self._commands: list[_Command] = []
        self._moved: set[NodeId] = set()  # nodes that have all their data of this epoch
        self._repeat_ns: int | None = None  # when to announce again that this node has its data

    def load(self, now: Instant, saved: Saved, initial: dynamo_pb2.RingState) -> None:
        """Start with the saved ring, or with ``initial`` if there is none."""
        self._votes.load(saved)
        encoded = saved.get(META, RING)
        state = initial if encoded is None else dynamo_pb2.RingState.FromString(encoded)
        self._go_by(now, state)

    def writes(self) -> list[Put]:
        """Return and clear the writes that must be durable before messages are sent."""
        writes, self._writes = self._writes, []
        return [*writes, *self._votes.writes()]

    @property
    def changed(self) -> bool:
        """Whether ``writes`` has anything to return."""
        return bool(self._writes or self._votes.changed)

    # Commands.

    def submit(
        self,
        now: Instant,
        request_id: RequestId,
        body: control_pb2.CommandRequest,
        deadline_ns: int,
    ) -> None:
        """Begin an operator's change of members, or refuse it."""
        joining: NodeId | None = None
        leaving: NodeId | None = None
        match body.WhichOneof("command"):
            case "add_member":
                joining = body.add_member.node
            case "remove_member":
                leaving = body.remove_member.node
            case "replace_member":
                joining, leaving = body.replace_member.by, body.replace_member.node
        try:
            if joining is leaving is None:
                raise InvalidRequest(
                    f"dynamo does not support the command {body.WhichOneof('command')}"
                )
            if self._node.settings.per_region:
                raise InvalidRequest("membership changes are not supported with per_region")
            self._change(now, request_id, deadline_ns, joining, leaving)
        except OperationError as refusal:
            self._node.outbox.reply(request_id, refusal)

    def _change(
        self,
        now: Instant,
        request_id: RequestId,
        deadline_ns: int,
        joining: NodeId | None,
        leaving: NodeId | None,
    ) -> None:
        """Begin a change of members, and answer when it is complete. Raises if it is impossible."""
        if joining == "":
            raise InvalidRequest("a membership change needs the name of the joining node")
        state = self.state
        joint = self._node.settings.ring_changes is RingChanges.JOINT
        command = _Command(request_id, deadline_ns, state.epoch + 1 + joint, joining, leaving)
        future_members = {*(state.next_owners or state.owners)}
        if joining in future_members and leaving not in future_members and self._decree is None:
            # A repeated request: it is done already, or in progress.
            command.epoch = state.epoch + bool(state.next_owners)
            self._commands.append(command)
            self._answer_commands(now, state.epoch)
            return
        if self._decree is not None:
            raise under_way(state)
        proposed = next_ring(state, joining, leaving, self._node.settings.n, joint)
        self._commands.append(command)
        self._decree = _Decree(proposed)
        self._prepare(now)

    def _answer_commands(self, now: Instant, epoch: int, others: bool = False) -> None:
        node, unanswered = self._node, []
        for command in self._commands:
            if others:
                text = f"a concurrent membership change won epoch {epoch}"
                node.outbox.reply(command.request_id, Overloaded(text))
            elif epoch >= command.epoch and not self.state.next_owners:
                if command.joining is not None and command.joining not in self.state.owners:
                    refusal = InvalidRequest(f"{command.joining} was replaced before it had joined")
                    node.outbox.reply(command.request_id, refusal)
                    continue
                served = storage_pb2.Served(node=node.name)
                description = change_words(command.joining, command.leaving)
                response = control_pb2.CommandResponse(served=served, words=description)
                node.outbox.reply(command.request_id, response)
            elif now.monotonic_ns >= command.deadline_ns:
                # The change continues after the command has timed out.
                error: OperationError = QuorumTimeout(len(self._moved), len(members_of(self.state)))
                node.outbox.reply(command.request_id, error)
            else:
                unanswered.append(command)
        self._commands = unanswered

    # Deciding on the next ring: Paxos among the members of the current one.

    def _majority(self, granted: list[NodeId]) -> bool:
        """Return whether ``granted`` is a majority of the owners, and of any next owners."""
        groups = [{*self.state.owners}, {*self.state.next_owners}]
        return all(2 * len(group.intersection(granted)) > len(group) for group in groups if group)

    def _prepare(self, now: Instant) -> None:
        decree, key = self._decree, str(self.state.epoch + 1)
        assert decree is not None, "a ring proposal is pending"
        above = max(decree.seen, self._votes.promised(key))
        decree.ballot = above[0] + 1, self._node.actor
        decree.proposing, decree.best = False, dynamo_pb2.Proposal()
        ballot = dynamo_pb2.Ballot(round=decree.ballot[0], actor=decree.ballot[1])
        self._ask(now, decree, dynamo_pb2.Paxos(prepare=ballot))

    def _propose(self, now: Instant, decree: _Decree) -> None:
        decree.proposing = True
        decree.proposal = dynamo_pb2.Proposal(
            siblings=decree.best.siblings or decree.state.SerializeToString()
        )
        decree.proposal.ballot.round, decree.proposal.ballot.actor = decree.ballot
        self._ask(now, decree, dynamo_pb2.Paxos(propose=decree.proposal))

    def _ask(self, now: Instant, decree: _Decree, message: dynamo_pb2.Paxos) -> None:
        decree.number, decree.granted = next(self._node.numbers), []
        decree.retry_ns = now.monotonic_ns + self._rng.randint(RETRY_NS, 2 * RETRY_NS)
        message.number, message.key = decree.number, str(self.state.epoch + 1)
        for peer in members_of(self.state):
            if peer != self._node.name:
                self._send(peer, dynamo_pb2.Movement(vote=message))
        if self._node.name in members_of(self.state):
            self._count(now, self._node.name, self._votes.answer(message))

    def _count(self, now: Instant, sender: NodeId, answer: dynamo_pb2.Paxos) -> None:
        decree = self._decree
        if decree is None or answer.number != decree.number or sender in decree.granted:
            return
        step = answer.WhichOneof("step")
        if (step == "accepted") != decree.proposing:
            return
        verdict = answer.accepted if decree.proposing else answer.promise.verdict
        if not verdict.granted:
            decree.seen = max(decree.seen, rank(verdict.promised))
            return  # tried again after a random time
        decree.granted.append(sender)
        accepted = answer.promise.accepted
        if not decree.proposing and rank(accepted.ballot) > rank(decree.best.ballot):
            decree.best = accepted
        if not self._majority(decree.granted):
            return
        if decree.proposing:
            state = dynamo_pb2.RingState.FromString(decree.proposal.siblings)
            for peer in sorted({*members_of(self.state), *members_of(state)} - {self._node.name}):
                self._send(peer, dynamo_pb2.Movement(ring=state))
            self.adopt(now, state)
        else:
            self._propose(now, decree)

    # The ring itself.

    def adopt(self, now: Instant, state: dynamo_pb2.RingState) -> None:
        """Make ``state`` the current ring if its epoch is newer."""
        if state.epoch <= self.state.epoch:
            return
        encoded = state.SerializeToString()
        self._writes.append(Put(META, RING, encoded))
        lost = self._decree is not None and self._decree.state.SerializeToString() != encoded
        self._decree = None
        self._go_by(now, state)
        # Commands of this node are done, still to be completed, or another change came first.
        self._answer_commands(now, state.epoch, others=lost)
        self._changed(now)
        changed = event_pb2.RingChanged(
            epoch=state.epoch,
            members=sorted({*state.owners}),
            next_members=sorted({*state.next_owners}),
        )
        self._node.observe(changed)

    def _go_by(self, now: Instant, state: dynamo_pb2.RingState) -> None:
        node = self._node
        self.state = state
        node.outbox.epoch = node.counters["ring_epoch"] = state.epoch
        node.is_member = node.name in members_of(state)
        node.ring = ring_of(
            state.owners, node.settings.n, state.next_owners, node.settings.region_nodes
        )
        # Changed in place, since others refer to this list.
        node.peers[:] = [member for member in members_of(state) if member != node.name]
        node.detector.set_peers(node.peers, now.monotonic_ns)
        self._moved = set()
        self._repeat_ns = None
        self._transfers.stop()
        gained = self._gained(state)
        if gained:
            self._transfers.begin(now, gained, self._required(), state.replaced)
        else:
            self._complete_if_moved(now)

    def _gained(self, state: dynamo_pb2.RingState) -> dict[int, tuple[NodeId, ...]]:
        """Return the partitions that are new to this node, with their old owners."""
        node = self._node
        if state.next_owners:
            before, after = node.ring.preferences, node.ring.next_preferences
        elif state.sources:
            before = ring_of(state.sources, node.settings.n).preferences
            after = node.ring.preferences
        else:
            return {}
        return {
            partition: before[partition]
            for partition, owners in enumerate(after)
            if node.name in owners and node.name not in before[partition]
        }

    def _required(self) -> int:
        """Return how many old owners must send all their data: enough to meet every quorum."""
        settings = self._node.settings
        if settings.ring_changes is RingChanges.EAGER:
            return 1
        return max(settings.n - min(settings.r, settings.w) + 1, settings.n // 2 + 1)

    def _has_everything(self, now: Instant, partitions: int, keys: int, size: int) -> None:
        moved = event_pb2.PartitionsMoved(
            epoch=self.state.epoch, partitions=partitions, keys=keys, bytes=size
        )
        self._node.observe(moved)
        self._node.counters["transfer_keys"] += keys
        if self.state.next_owners:
            self._tell_moved(now)

    def _tell_moved(self, now: Instant) -> None:
        self._repeat_ns = now.monotonic_ns + REPEAT_NS
        for peer in self._node.peers:
            self._send(peer, dynamo_pb2.Movement(moved=self.state.epoch))
        self._has_moved(now, self._node.name)

    def _has_moved(self, now: Instant, node: NodeId) -> None:
        self._moved.add(node)
        self._complete_if_moved(now)

    def _complete_if_moved(self, now: Instant) -> None:
        """Complete the change once all nodes have their new data."""
        state, ring = self.state, self._node.ring
        gaining = {
            owner
            for old_owners, new_owners in zip(ring.preferences, ring.next_preferences, strict=False)
            for owner in new_owners
            if owner not in old_owners
        }
        member = self._node.name in members_of(state)
        if self._decree is None and member and state.next_owners and self._moved >= gaining:
            self._decree = _Decree(
                dynamo_pb2.RingState(epoch=state.epoch + 1, owners=state.next_owners)
            )
            # All nodes get here at about the same time: a random delay lets one be first.
            self._decree.retry_ns = now.monotonic_ns + self._rng.randrange(RETRY_NS // 2)

    # Time and messages.

    def wake(self, now: Instant) -> None:
        """Retry unanswered requests, and time out overdue commands."""
        now_ns = now.monotonic_ns
        if self._decree is not None and now_ns >= self._decree.retry_ns:
            self._prepare(now)
        if self._repeat_ns is not None and now_ns >= self._repeat_ns:
            self._tell_moved(now)
        self._transfers.wake(now)
        if self._commands:
            self._answer_commands(now, self.state.epoch)

    def wake_at(self) -> int | None:
        """Return when ``wake`` next has something to do."""
        times = [self._repeat_ns, self._transfers.due_ns]
        if times == [None, None] and not self._commands and self._decree is None:
            return None
        times += [command.deadline_ns for command in self._commands]
        if self._decree is not None:
            times.append(self._decree.retry_ns)
        return min((due_ns for due_ns in times if due_ns is not None), default=None)

    def hear_epoch(self, sender: NodeId, epoch: int) -> None:
        """Compare a sender's epoch with ours: send it the ring if it is behind, else ask for it."""
        if epoch < self.state.epoch:
            self._send(sender, dynamo_pb2.Movement(ring=self.state))
        elif epoch > self.state.epoch:
            self._send(sender, dynamo_pb2.Movement(ring_wanted=True))

    def receive(self, now: Instant, sender: NodeId, message: dynamo_pb2.Movement) -> None:
        """Handle a ring, a vote on one, or a message of a partition transfer."""
        if message.HasField("ring"):
            self.adopt(now, message.ring)
        if message.ring_wanted:
            self._send(sender, dynamo_pb2.Movement(ring=self.state))
        if message.HasField("vote"):
            if message.vote.WhichOneof("step") in ("promise", "accepted"):
                self._count(now, sender, message.vote)
            elif message.vote.key == str(self.state.epoch + 1):
                self._send(sender, dynamo_pb2.Movement(vote=self._votes.answer(message.vote)))
        if message.HasField("pull"):
            chunk = self._transfers.answer(self.state.epoch, message.pull)
            self._send(sender, dynamo_pb2.Movement(chunk=chunk))
        if message.HasField("chunk"):
            self._transfers.take(now, sender, message.chunk)
        if message.moved and message.moved == self.state.epoch:
            self._has_moved(now, sender)

    def _pull(self, owner: NodeId, pull: dynamo_pb2.Pull) -> None:
        # The request includes the ring, so an owner that answers has adopted it and refuses
        # requests from the old epoch.
        self._send(owner, dynamo_pb2.Movement(ring=self.state, pull=pull))

    def _send(self, peer: NodeId, movement: dynamo_pb2.Movement) -> None:
        self._node.outbox.send(peer, dynamo_pb2.DynamoMessage(movement=movement))
