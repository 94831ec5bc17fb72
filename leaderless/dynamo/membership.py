"""Cluster membership: one ring per epoch, and the steps of a change."""

from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random
from typing import Final

from leaderless.dynamo.node import Node
from leaderless.dynamo.paxos import NO_BALLOT, Acceptors, BallotRank, ballot_rank
from leaderless.dynamo.ring import (
    change_in_progress_error,
    describe_membership_change,
    next_ring,
    ring_from_owners,
    ring_members,
)
from leaderless.dynamo.settings import RingChanges
from leaderless.dynamo.transfers import RESEND_INTERVAL_NS, PartitionTransfers
from leaderless.v1 import dynamo_pb2
from replication.errors import InvalidRequest, OperationError, QuorumTimeout, TryAgain
from replication.protocol import Instant, NodeId, Put, RequestId, Saved
from replication.v1 import control_pb2, event_pb2, storage_pb2

META_SPACE: Final = "meta"
RING_KEY: Final = b"ring"
VOTE_SPACE: Final = "ring"
RETRY_NS: Final = 300_000_000


@dataclass(slots=True)
class _PendingCommand:
    """An operator's membership command that is answered once the ring change is complete."""

    request_id: RequestId
    deadline_ns: int
    epoch: int  # the change is done at this epoch, when no data moves
    joining: NodeId | None
    leaving: NodeId | None


@dataclass(slots=True)
class _RingProposal:
    state: dynamo_pb2.RingState  # the proposed ring
    proposal: dynamo_pb2.Proposal = field(default_factory=dynamo_pb2.Proposal)
    number: int = 0
    ballot: BallotRank = NO_BALLOT
    highest_rival_ballot: BallotRank = NO_BALLOT
    is_accept_phase: bool = False  # False while preparing
    granted_by: list[NodeId] = field(default_factory=list)
    highest_accepted: dynamo_pb2.Proposal = field(default_factory=dynamo_pb2.Proposal)
    retry_ns: int = 0


class RingManager:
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
        self,
        node: Node,
        acceptors: Acceptors,
        rng: Random,
        on_ring_changed: Callable[[Instant], None],
    ) -> None:
        self._node = node
        self._rng = rng
        self._on_ring_changed = on_ring_changed  # reissues pending operations under the new ring
        self.state = dynamo_pb2.RingState()
        self._writes: list[Put] = []
        self._ring_acceptors = Acceptors(lambda epoch: b"", VOTE_SPACE)
        self._transfers = PartitionTransfers(
            node, acceptors, self._send_pull, self._on_transfer_finished
        )
        self._ring_proposal: _RingProposal | None = None
        self._commands: list[_PendingCommand] = []
        self._finished_nodes: set[NodeId] = set()  # nodes that have all their data of this epoch
        # When to announce again that this node has its data.
        self._next_announce_ns: int | None = None

    def load(self, now: Instant, saved: Saved, initial: dynamo_pb2.RingState) -> None:
        """Start with the saved ring, or with ``initial`` if there is none."""
        self._ring_acceptors.load(saved)
        encoded = saved.get(META_SPACE, RING_KEY)
        state = initial if encoded is None else dynamo_pb2.RingState.FromString(encoded)
        self._install_ring(now, state)

    def take_writes(self) -> list[Put]:
        """Return the unsaved ring and ring votes as disk writes, and mark them as saved.

        The writes must be durable before this node's messages are sent.
        """
        writes, self._writes = self._writes, []
        return [*writes, *self._ring_acceptors.take_writes()]

    @property
    def changed(self) -> bool:
        return bool(self._writes or self._ring_acceptors.changed)

    # Commands.

    def submit_command(
        self,
        now: Instant,
        request_id: RequestId,
        body: control_pb2.CommandRequest,
        deadline_ns: int,
    ) -> None:
        """Start an operator's command to add, remove or replace a member, or refuse it."""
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
            self._start_ring_change(now, request_id, deadline_ns, joining, leaving)
        except OperationError as refusal:
            self._node.outbox.reply(request_id, refusal)

    def _start_ring_change(
        self,
        now: Instant,
        request_id: RequestId,
        deadline_ns: int,
        joining: NodeId | None,
        leaving: NodeId | None,
    ) -> None:
        """Propose the next ring; raise OperationError if it is invalid or must wait."""
        if joining == "":
            raise InvalidRequest("a membership change needs the name of the joining node")
        state = self.state
        joint = self._node.settings.ring_changes is RingChanges.JOINT
        final_epoch = state.epoch + 1 + joint
        command = _PendingCommand(request_id, deadline_ns, final_epoch, joining, leaving)
        future_members = {*(state.next_owners or state.owners)}
        if self._ring_proposal is not None:
            raise change_in_progress_error(state)
        if joining in future_members and leaving not in future_members:
            # A repeated request: it is done already, or in progress.
            command.epoch = state.epoch + bool(state.next_owners)
            self._commands.append(command)
            self._answer_commands(now, state.epoch)
            return
        proposed = next_ring(state, joining, leaving, self._node.settings.n, joint)
        self._commands.append(command)
        self._ring_proposal = _RingProposal(proposed)
        self._start_prepare_phase(now)

    def _answer_commands(self, now: Instant, epoch: int, is_preempted: bool = False) -> None:
        node, unanswered = self._node, []
        for command in self._commands:
            if is_preempted:
                text = f"a concurrent membership change won epoch {epoch}"
                node.outbox.reply(command.request_id, TryAgain(text))
            elif epoch >= command.epoch and not self.state.next_owners:
                if command.joining is not None and command.joining not in self.state.owners:
                    refusal = InvalidRequest(f"{command.joining} was replaced before it had joined")
                    node.outbox.reply(command.request_id, refusal)
                    continue
                served = storage_pb2.Served(node=node.name)
                description = describe_membership_change(command.joining, command.leaving)
                response = control_pb2.CommandResponse(served=served, words=description)
                node.outbox.reply(command.request_id, response)
            elif now.monotonic_ns >= command.deadline_ns:
                # The change continues after the command has timed out.
                error = QuorumTimeout(len(self._finished_nodes), len(ring_members(self.state)))
                node.outbox.reply(command.request_id, error)
            else:
                unanswered.append(command)
        self._commands = unanswered

    # Deciding on the next ring: Paxos among the members of the current one.

    def _is_majority(self, granted: list[NodeId]) -> bool:
        """Return whether the nodes in ``granted`` are a majority of the ring's members.

        While data moves, they must be a majority of both the old and the new members.
        """
        groups = [{*self.state.owners}, {*self.state.next_owners}]
        return all(2 * len(group.intersection(granted)) > len(group) for group in groups if group)

    def _start_prepare_phase(self, now: Instant) -> None:
        decree, key = self._ring_proposal, str(self.state.epoch + 1)
        assert decree is not None, "a ring proposal is pending"
        above = max(decree.highest_rival_ballot, self._ring_acceptors.promised_ballot(key))
        decree.ballot = above[0] + 1, self._node.actor
        decree.is_accept_phase, decree.highest_accepted = False, dynamo_pb2.Proposal()
        ballot = dynamo_pb2.Ballot(round=decree.ballot[0], actor=decree.ballot[1])
        self._broadcast_request(now, decree, dynamo_pb2.Paxos(prepare=ballot))

    def _start_accept_phase(self, now: Instant, decree: _RingProposal) -> None:
        decree.is_accept_phase = True
        decree.proposal = dynamo_pb2.Proposal(
            siblings=decree.highest_accepted.siblings or decree.state.SerializeToString()
        )
        decree.proposal.ballot.round, decree.proposal.ballot.actor = decree.ballot
        self._broadcast_request(now, decree, dynamo_pb2.Paxos(propose=decree.proposal))

    def _broadcast_request(
        self, now: Instant, decree: _RingProposal, message: dynamo_pb2.Paxos
    ) -> None:
        decree.number, decree.granted_by = next(self._node.request_numbers), []
        decree.retry_ns = now.monotonic_ns + self._rng.randint(RETRY_NS, 2 * RETRY_NS)
        message.number, message.key = decree.number, str(self.state.epoch + 1)
        for peer in ring_members(self.state):
            if peer != self._node.name:
                self._send(peer, dynamo_pb2.Movement(vote=message))
        if self._node.name in ring_members(self.state):
            self._on_vote(now, self._node.name, self._ring_acceptors.handle_request(message))

    def _on_vote(self, now: Instant, sender: NodeId, answer: dynamo_pb2.Paxos) -> None:
        decree = self._ring_proposal
        if decree is None or answer.number != decree.number or sender in decree.granted_by:
            return
        step = answer.WhichOneof("step")
        if (step == "accepted") != decree.is_accept_phase:
            return
        verdict = answer.accepted if decree.is_accept_phase else answer.promise.verdict
        if not verdict.granted:
            rival = ballot_rank(verdict.promised)
            decree.highest_rival_ballot = max(decree.highest_rival_ballot, rival)
            return  # tried again after a random time
        decree.granted_by.append(sender)
        accepted = answer.promise.accepted
        if not decree.is_accept_phase and ballot_rank(accepted.ballot) > ballot_rank(
            decree.highest_accepted.ballot
        ):
            decree.highest_accepted = accepted
        if not self._is_majority(decree.granted_by):
            return
        if decree.is_accept_phase:
            state = dynamo_pb2.RingState.FromString(decree.proposal.siblings)
            members = {*ring_members(self.state), *ring_members(state)}
            for peer in sorted(members - {self._node.name}):
                self._send(peer, dynamo_pb2.Movement(ring=state))
            self.adopt_ring(now, state)
        else:
            self._start_accept_phase(now, decree)

    # The ring itself.

    def adopt_ring(self, now: Instant, state: dynamo_pb2.RingState) -> None:
        """Make ``state`` the current ring if its epoch is newer."""
        if state.epoch <= self.state.epoch:
            return
        encoded = state.SerializeToString()
        self._writes.append(Put(META_SPACE, RING_KEY, encoded))
        own = self._ring_proposal
        lost = own is not None and own.state.SerializeToString() != encoded
        self._ring_proposal = None
        self._install_ring(now, state)
        # Commands of this node are done, still to be completed, or another change came first.
        self._answer_commands(now, state.epoch, is_preempted=lost)
        self._on_ring_changed(now)
        changed = event_pb2.RingChanged(
            epoch=state.epoch,
            members=sorted({*state.owners}),
            next_members=sorted({*state.next_owners}),
        )
        self._node.emit_event(changed)

    def _install_ring(self, now: Instant, state: dynamo_pb2.RingState) -> None:
        node = self._node
        self.state = state
        node.outbox.epoch = node.counters["ring_epoch"] = state.epoch
        node.is_member = node.name in ring_members(state)
        node.ring = ring_from_owners(
            state.owners,
            node.settings.n,
            state.next_owners,
            node.settings.region_nodes,
            node.settings.spread_regions,
            node.settings.spread_zones,
        )
        # Changed in place, since others refer to this list.
        node.peers[:] = [member for member in ring_members(state) if member != node.name]
        node.detector.set_peers(node.peers, now.monotonic_ns)
        self._finished_nodes = set()
        self._next_announce_ns = None
        self._transfers.stop_fetching()
        gained = self._gained_partitions(state)
        if gained:
            required = self._old_owners_required_per_partition()
            self._transfers.start_fetching(now, gained, required, state.replaced)
        else:
            self._complete_change_if_transferred(now)

    def _gained_partitions(self, state: dynamo_pb2.RingState) -> dict[int, tuple[NodeId, ...]]:
        """Return the partitions that this node gains in ``state``, each with its old owners."""
        node = self._node
        if state.next_owners:
            before, after = node.ring.preferences, node.ring.next_preferences
        elif state.sources:
            spread, zones = node.settings.spread_regions, node.settings.spread_zones
            ring = ring_from_owners(state.sources, node.settings.n, spread=spread, zones=zones)
            before = ring.preferences
            after = node.ring.preferences
        else:
            return {}
        return {
            partition: before[partition]
            for partition, owners in enumerate(after)
            if node.name in owners and node.name not in before[partition]
        }

    def _old_owners_required_per_partition(self) -> int:
        """Return from how many old owners a new owner must fetch a partition completely.

        The number is large enough to overlap every quorum. Eager ring changes need only one.
        """
        settings = self._node.settings
        if settings.ring_changes is RingChanges.EAGER:
            return 1
        return max(settings.n - min(settings.r, settings.w) + 1, settings.n // 2 + 1)

    def _on_transfer_finished(self, now: Instant, partitions: int, keys: int, size: int) -> None:
        moved = event_pb2.PartitionsMoved(
            epoch=self.state.epoch, partitions=partitions, keys=keys, bytes=size
        )
        self._node.emit_event(moved)
        self._node.counters["transfer_keys"] += keys
        if self.state.next_owners:
            self._announce_transfer_finished(now)

    def _announce_transfer_finished(self, now: Instant) -> None:
        self._next_announce_ns = now.monotonic_ns + RESEND_INTERVAL_NS
        for peer in self._node.peers:
            self._send(peer, dynamo_pb2.Movement(moved=self.state.epoch))
        self._mark_node_finished(now, self._node.name)

    def _mark_node_finished(self, now: Instant, node: NodeId) -> None:
        self._finished_nodes.add(node)
        self._complete_change_if_transferred(now)

    def _complete_change_if_transferred(self, now: Instant) -> None:
        """Propose the final ring of a membership change once all new owners have their data."""
        state, ring = self.state, self._node.ring
        gaining = {
            owner
            for old_owners, new_owners in zip(ring.preferences, ring.next_preferences, strict=False)
            for owner in new_owners
            if owner not in old_owners
        }
        member = self._node.name in ring_members(state)
        if (
            self._ring_proposal is None
            and member
            and state.next_owners
            and self._finished_nodes >= gaining
        ):
            final = dynamo_pb2.RingState(epoch=state.epoch + 1, owners=state.next_owners)
            # All nodes get here at about the same time: a random delay lets one be first.
            due_ns = now.monotonic_ns + self._rng.randrange(RETRY_NS // 2)
            self._ring_proposal = _RingProposal(final, retry_ns=due_ns)

    # Time and messages.

    def wake(self, now: Instant) -> None:
        """Retry unanswered requests, and time out overdue commands."""
        now_ns = now.monotonic_ns
        if self._ring_proposal is not None and now_ns >= self._ring_proposal.retry_ns:
            self._start_prepare_phase(now)
        if self._next_announce_ns is not None and now_ns >= self._next_announce_ns:
            self._announce_transfer_finished(now)
        self._transfers.wake(now)
        if self._commands:
            self._answer_commands(now, self.state.epoch)

    def wake_at(self) -> int | None:
        times = [self._next_announce_ns, self._transfers.due_ns]
        if times == [None, None] and not self._commands and self._ring_proposal is None:
            return None
        times += [command.deadline_ns for command in self._commands]
        if self._ring_proposal is not None:
            times.append(self._ring_proposal.retry_ns)
        return min((due_ns for due_ns in times if due_ns is not None), default=None)

    def on_peer_epoch(self, sender: NodeId, epoch: int) -> None:
        if epoch < self.state.epoch:
            self._send(sender, dynamo_pb2.Movement(ring=self.state))
        elif epoch > self.state.epoch:
            self._send(sender, dynamo_pb2.Movement(ring_wanted=True))

    def receive(self, now: Instant, sender: NodeId, message: dynamo_pb2.Movement) -> None:
        if message.HasField("ring"):
            self.adopt_ring(now, message.ring)
        if message.ring_wanted:
            self._send(sender, dynamo_pb2.Movement(ring=self.state))
        if message.HasField("vote"):
            if message.vote.WhichOneof("step") in ("promise", "accepted"):
                self._on_vote(now, sender, message.vote)
            elif message.vote.key == str(self.state.epoch + 1):
                answer = self._ring_acceptors.handle_request(message.vote)
                self._send(sender, dynamo_pb2.Movement(vote=answer))
        if message.HasField("pull"):
            chunk = self._transfers.build_chunk(self.state.epoch, message.pull)
            self._send(sender, dynamo_pb2.Movement(chunk=chunk))
        if message.HasField("chunk"):
            self._transfers.on_chunk(now, sender, message.chunk)
        if message.moved and message.moved == self.state.epoch:
            self._mark_node_finished(now, sender)

    def _send_pull(self, owner: NodeId, pull: dynamo_pb2.Pull) -> None:
        # The request includes the ring, so an owner that answers has adopted it and refuses
        # requests from the old epoch.
        self._send(owner, dynamo_pb2.Movement(ring=self.state, pull=pull))

    def _send(self, peer: NodeId, movement: dynamo_pb2.Movement) -> None:
        self._node.outbox.send(peer, dynamo_pb2.DynamoMessage(movement=movement))
