"""One node of a sharded cluster: dispatches requests, messages and timers to its groups.

A turn is the batch of inputs between two calls of ``flush``. The effects of a turn are merged (see
``outbox``) and returned by ``flush``.
"""

from collections.abc import Iterable
from functools import partial
from itertools import count, zip_longest
from random import Random
from typing import ClassVar

from google.protobuf.message import Message

from leader.raft.deadlines import earliest
from leader.raft.log import META
from leader.raft.status import list_key_contents
from leader.sharded.coordinator import Coordinator
from leader.sharded.group import Group
from leader.sharded.groups import Groups
from leader.sharded.handover import LeadershipHandover
from leader.sharded.locks import KeyLocked, first_key
from leader.sharded.maintenance import GroupMaintenance
from leader.sharded.members import MembershipChange, MembershipManager
from leader.sharded.messaging import TransactionOutbox
from leader.sharded.outbox import merge_effects
from leader.sharded.participant import Participant
from leader.sharded.peers import FailureDetector
from leader.sharded.placement import Placement
from leader.sharded.queue import LockWaitQueue
from leader.sharded.settings import ShardedSettings
from leader.v1 import sharded_pb2
from leader.v1.sharded_pb2 import Transaction
from replication.errors import Indefinite, NotLeader, OperationError, TryAgain
from replication.node.progress import LogProgress
from replication.node.version_changes import Restored, VersionChanges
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
    begin_lifetime,
)
from replication.v1 import control_pb2, event_pb2, storage_pb2
from replication.values.placement import format_regions, parse_regions, parse_zones

LEADER_MESSAGE_KINDS = ("append_entries", "install_snapshot")  # only a leader sends these
FIRST_KEYS = b"first_keys"
ROUND_ROBIN_REPLICAS = b"round_robin_replicas"
ROUND_ROBIN_REGIONS = b"round_robin_regions"
COMMAND_TIMEOUT_NS = 5_000_000_000  # timeout of a node's internal commands to its groups


class ShardedCore:
    """Many Raft groups on one node; implements ``replication.protocol.Core``."""

    groups_type: ClassVar[type[Groups]] = Groups
    coordinator_type: ClassVar[type[Coordinator]] = Coordinator

    def __init__(self, membership: Membership, settings: ShardedSettings, rng: Random) -> None:
        self.groups = self.groups_type(membership, settings, rng, self._on_group_reply)
        self._node = membership.node
        self._initial_members = membership.members
        self._settings = settings
        self._rng = rng
        self._effects: list[Effect] = []  # of the node, not of a group
        self._requests: dict[RequestId, Request] = {}  # not answered yet
        self._internal_ids = count(-1, -1)  # IDs of internal commands, all negative
        self._membership_change: MembershipChange | None = None
        self._heartbeat_due = False  # whether to send a node heartbeat in this turn

    # The ``Core`` interface.

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        """Start all Raft groups; raise CorruptStore if the saved state of one is inconsistent."""
        groups, settings = self.groups, self._settings
        groups.now = now
        life = begin_lifetime(saved, now.wall_ns)
        self._boot_number = life.number
        first_keys, initial, records = _initial_ranges(saved, settings)
        self._effects.append(Persist([life.record, *records]))
        placement = Placement(
            settings.replicas, initial.round_robin, settings.spread_regions, settings.spread_zones
        )
        others = [node for node in self._initial_members if node != self._node]
        self._peers = FailureDetector(others, settings.election_timeout_min_ns, now.monotonic_ns)
        self._handover = LeadershipHandover(
            groups, self._internal_ids, self._submit_internal_command, self._reply
        )
        self._members = MembershipManager(
            groups, self._peers, placement, self._submit_internal_command
        )
        self._maintenance = GroupMaintenance(
            groups, self._peers, settings, self._rng, self._submit_internal_command
        )
        self._transaction_outbox = TransactionOutbox(groups, self._peers)
        self._lock_queue = LockWaitQueue(groups)
        self._participant = Participant(groups, self._transaction_outbox, self._lock_queue)
        self._coordinator = self.coordinator_type(
            groups, self._transaction_outbox, settings.heartbeat_ns, self._submit_to_group
        )
        groups.start(saved, first_keys, initial)
        return []

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        """Dispatch the parts of a peer's message to the Raft groups.

        The resulting effects are returned by the next ``flush``.
        """
        assert isinstance(message, sharded_pb2.ShardedMessage), "expected a ShardedMessage"
        groups = self.groups
        groups.now = now
        if self._peers.has_restarted(sender, message.life):
            for led_group in groups.led_groups:
                led_group.on_peer_restarted(sender)
        gone_ns = self._peers.record_contact(sender, message.life, now.monotonic_ns)
        if gone_ns is not None:
            self._emit_event(event_pb2.Event(peer_trusted=event_pb2.PeerTrusted(peer=sender)))
            groups.wake_groups_led_by(sender, gone_ns)
            groups.wake_groups_led_by(self._node)  # the sender may need to catch up
        for envelope in message.groups:
            group = groups.group_for_message(envelope.group, envelope.message)
            if group is None:
                continue
            kind = envelope.message.WhichOneof("kind")
            if kind == "request_vote":
                self._members.notify_if_removed(group, sender)
            elif kind in LEADER_MESSAGE_KINDS:
                group.is_removed = False
            groups.wake(group)
            effects = group.core.receive(group.now(now), sender, envelope.message)
            groups.collect_effects(group, effects)
        for members in message.members:
            self._members.on_members_message(sender, members)
            self._peers.record_ranges_led(sender, message.ranges_led)
        for step in message.transactions:
            self._on_transaction_step(sender, step)
        for notice in message.sleeps:
            group = groups.find_by_name(notice.group)
            if group is not None and not group.is_asleep and group.may_sleep(sender, notice):
                groups.put_to_sleep(group)
        return []

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        self.groups.now = now
        if isinstance(request.body, control_pb2.CommandRequest):
            self._submit_operator_command(request_id, request)
        else:
            self._requests[request_id] = request
            self._route_request(request_id)
        return []

    def wake(self, now: Instant) -> list[Effect]:
        """Run the timers that are due: group timers, lock retries and periodic maintenance.

        The resulting effects are returned by the next ``flush``.
        """
        self.groups.now = now
        self.groups.run_due_timers()
        for step in self._transaction_outbox.take_local_steps():
            self._on_transaction_step(self._node, step)
        self._lock_queue.retry_ready_waiters()
        if now.monotonic_ns >= self._maintenance.due_ns:
            is_member = not self._members.is_outside_cluster
            self._heartbeat_due = is_member or bool(self.groups.awake_groups)
            for node in self._peers.detect_failures(now.monotonic_ns):
                silent_ns = self._peers.time_since_contact_ns(node, now.monotonic_ns)
                suspected = event_pb2.PeerSuspected(peer=node, silence_ns=silent_ns)
                self._emit_event(event_pb2.Event(peer_suspected=suspected))
                self.groups.wake_groups_led_by(node, silent_ns)
            self._members.reconcile_placement()
            self._maintenance.on_heartbeat()
            self._poll_membership_change()
            self._participant.on_heartbeat()
            self._coordinator.on_heartbeat()
        return []

    def wake_at(self) -> int | None:
        if self._transaction_outbox.has_local_steps or self._lock_queue.has_ready_waiters:
            return self.groups.now.monotonic_ns
        return earliest(self._maintenance.due_ns, self.groups.due_ns)

    def flush(self, now: Instant) -> list[Effect]:
        """Return the merged effects of all groups; the other methods only queue theirs."""
        groups = self.groups
        groups.now = now
        turns = groups.flush()
        self._participant.send_prepare_results()
        self._lock_queue.mark_ready_waiters()
        effects, self._effects = self._effects, []
        members = self._members.take_messages()
        heartbeats = []
        if self._heartbeat_due:
            self._heartbeat_due = False
            heartbeat = sharded_pb2.ShardedMessage(
                members=[self._members.latest_members], ranges_led=len(groups.led_groups)
            )
            heartbeats = [(peer, heartbeat) for peer in self._peers]
        sleeps = self._maintenance.take_sleep_notices()
        steps = self._transaction_outbox.take_remote_steps()
        merged = merge_effects(turns, self._boot_number, sleeps, heartbeats, members, steps)
        return effects + merged

    def status(self) -> control_pb2.NodeStatus:
        """Aggregate over all groups, with the first range's leader and the highest term."""
        groups = [*self.groups]
        replicas = [group.core.replica for group in groups]
        counters = {"ranges": len(groups), "splits": self.groups.splits}
        for replica in replicas:
            for name, value in replica.counters.as_dict().items():
                counters[name] = counters.get(name, 0) + value
        counters["ranges_led"] = len(self.groups.led_groups)
        counters["ranges_asleep"] = sum(group.is_asleep for group in groups)
        leads = counters["ranges_led"] > 0
        return control_pb2.NodeStatus(
            node=self._node,
            backend="sharded",
            role=event_pb2.ROLE_LEADER if leads else event_pb2.ROLE_FOLLOWER,
            serving=groups[0].is_member
            and all(group.core.known_leader for group in groups if group.is_member),
            term=max(replica.term for replica in replicas),
            leader=groups[0].core.known_leader,
            peers=[self._peer_status(peer) for peer in self._peers],
            keys=sum(len(replica.machine) for replica in replicas),
            counters=counters,
            catching_up=self._members.is_missing_assigned_range
            or any(group.is_catching_up for group in groups),
        )

    def _peer_status(self, peer: NodeId) -> control_pb2.PeerStatus:
        """Return a peer's status, with the sum of its lags in the ranges that this node leads."""
        status = control_pb2.PeerStatus(node=peer, alive=peer not in self._peers.suspected)
        for group in self.groups.led_groups:
            leader = group.core.leader
            if leader is not None and peer in leader.followers:
                last_index = leader.replica.log.last_index
                status.lag_entries += last_index - leader.followers[peer].match_index
        return status

    def leadership(self) -> dict[str, tuple[int, int]]:
        """Return the term and the commit index of each range that this node leads."""
        replicas = ((group.name, group.core.replica) for group in self.groups.led_groups)
        return {name: (replica.term, replica.commit_index) for name, replica in replicas}

    def contents(self) -> Iterable[control_pb2.KeyContents]:
        """Yield the applied keys. The leader of a key's range is the first of its owners."""
        groups = [*self.groups]
        for group, following in zip_longest(groups, groups[1:]):
            if not group.is_member:
                continue
            for item in list_key_contents(group.core.replica, group.core.known_leader):
                if following is None or item.key < following.name:
                    yield item

    def inspect_key(self, key: str) -> control_pb2.InspectKeyResponse:
        group = self.groups.group_for_key(key)
        return group.core.inspect_key(key) if group.is_member else control_pb2.InspectKeyResponse()

    def report_versions(self, changes: VersionChanges) -> None:
        """Append to ``changes`` from now on (``replication.node.version_changes``)."""
        changes.append(Restored([]))
        self.groups.version_changes = changes

    def replication_progress(self, *, everything: bool, key_stride: int = 1) -> list[LogProgress]:
        """Return the last position written in each range, or in those that the last flush wrote."""
        written = (
            group for group, effects in self.groups.turn_effects if Persist in map(type, effects)
        )
        return [
            log._replace(key_range=(group.keys.start, group.keys.end))
            for group in (self.groups if everything else written)
            if group.keys is not None
            for log in group.core.replication_progress(everything=everything)
        ]

    # Client requests.

    def _route_request(self, request_id: RequestId) -> None:
        request = self._requests.get(request_id)
        if request is None:
            return
        body = request.body
        if type(body) is storage_pb2.TransactRequest:
            self._coordinator.begin_transaction(request_id, request)
            return
        assert type(body) is not control_pb2.CommandRequest, (
            "operator commands are handled separately"
        )
        group = self.groups.group_for_key(body.key)
        group.load.record_request(body.key)
        self._submit_to_group(group, request_id, request)

    def _on_transaction_step(self, sender: NodeId, step: Transaction) -> None:
        match step.step:
            case Transaction.STEP_PREPARE:
                self._participant.prepare(step)
            case Transaction.STEP_COMMIT | Transaction.STEP_ABORT:
                self._participant.commit_or_abort(sender, step)
            case Transaction.STEP_ASK:
                self._coordinator.on_outcome_query(sender, step)
            case Transaction.STEP_DONE:
                self._coordinator.on_commit_applied(step)
            case _:
                self._coordinator.on_prepare_response(step)

    def _submit_to_group(
        self, group: Group, request_id: RequestId, request: Request, extension: bytes = b""
    ) -> None:
        """Submit a request to a Raft group, waking the group if it is asleep.

        A follower that was asleep and rejects the request immediately goes back to sleep.
        """
        groups, slept = self.groups, group.is_asleep
        groups.wake(group)
        group.pending_requests += 1
        group_request = Request(request.body, group.to_group_time_ns(request.deadline_ns))
        effects = group.core.submit(group.now(groups.now), request_id, group_request, extension)
        groups.collect_effects(group, effects)
        if slept and group.core.leader is None and not group.pending_requests:
            groups.put_to_sleep(group)
        else:
            group.last_active_ns = groups.now.monotonic_ns

    def _on_group_reply(self, group: Group, reply: Reply) -> Effect | None:
        """Handle a Raft group's reply, and return the reply to send to the client.

        Return None if there is nothing to send now, because the request was an internal command,
        has to wait, or is being retried.
        """
        group.pending_requests -= 1
        request_id, result = reply.request_id, reply.result
        if request_id < 0:
            self._handover.on_transfer_result(request_id, result)
            return None
        request = self._requests[request_id]
        if type(result) is control_pb2.CommandResponse:
            # The first range has the new members; the others follow.
            self._membership_change = MembershipChange(request_id, request.deadline_ns, result)
            del self._requests[request_id]
            return None
        if isinstance(request.body, control_pb2.CommandRequest):
            del self._requests[request_id]
            return reply
        answer = self._translate_result(group, request_id, request.body, result)
        if isinstance(answer, KeyLocked):
            late_ns = request.deadline_ns - self._settings.heartbeat_ns
            if self.groups.now.monotonic_ns < late_ns:
                self._coordinator.reopen_transaction(request_id)
                retry = partial(self._route_request, request_id)
                self._lock_queue.add_waiter(request_id, answer.key, answer.writes, retry, late_ns)
                return None
            answer = TryAgain(answer.message)
        if answer is None:
            self._route_request(request_id)
            return None
        self._coordinator.end_transaction(request_id, answer)
        if isinstance(answer, NotLeader):
            if self.groups.group_for_key(first_key(request.body)) is not group:
                self._route_request(request_id)
                return None
            # A removed node may have raised its term since, which would override valid hints.
            term = answer.term if group.is_member else 0
            answer = NotLeader(self._redirect_target(group, answer), term, group.name)
        elif not isinstance(answer, OperationError):
            answer.served.first_key = group.name
        del self._requests[request_id]
        return Reply(request_id, answer)

    def _translate_result(
        self,
        group: Group,
        request_id: RequestId,
        body: StorageRequest,
        result: Response | OperationError,
    ) -> Response | OperationError | None:
        """Convert a group's result into the client's result; return None to retry the request."""
        if type(body) is storage_pb2.TransactRequest:
            return self._coordinator.translate_result(group, request_id, body, result)
        key, keys = body.key, group.keys
        if type(result) is storage_pb2.GetResponse:
            if keys is None or key not in keys:
                # The key has moved out of this range, or the range has not arrived yet.
                leader = group.core.known_leader
                result = NotLeader("" if leader == self._node else leader, group.core.replica.term)
            elif not self._settings.reads_locally(body.consistency):
                locked_key = group.machine.transactions.find_locked_key((key,))
                return result if locked_key is None else KeyLocked(key, writes=False)
        return result

    def _redirect_target(self, group: Group, refusal: NotLeader) -> NodeId:
        """Return the group's leader or, outside the group, a live replica; empty if unknown."""
        if group.is_member:
            return refusal.leader
        owners = self._members.placement_of(group).voters
        alive = [node for node in owners if node not in (self._node, *self._peers.suspected)]
        return alive[0] if alive else ""

    # Operator commands, and this node's internal commands to its groups.

    def _submit_operator_command(self, request_id: RequestId, request: Request) -> None:
        command = request.body
        assert isinstance(command, control_pb2.CommandRequest), (
            "the request must be an operator command"
        )
        kind = command.WhichOneof("command")
        if kind == "transfer_leadership":
            self._handover.begin_transfer(request_id, command.transfer_leadership.to)
        elif kind == "split_range":
            self._reply(Reply(request_id, self._maintenance.split(command.split_range.at)))
        elif self._membership_change is not None or self._endangers_quorum(command):
            busy = TryAgain("a membership change is in progress: try again")
            self._reply(Reply(request_id, busy))
        else:
            self._requests[request_id] = request
            self._submit_to_group(self.groups.first, request_id, request)

    def _endangers_quorum(self, command: control_pb2.CommandRequest) -> bool:
        """Whether a range might lose its majority if the command removes a node."""
        removed = command.remove_member.node or command.replace_member.node
        leads = self.groups.first.core.leader is not None  # a follower redirects instead
        return bool(removed) and leads and self._members.has_unfinished_change_with_voter(removed)

    def _submit_internal_command(
        self, group: Group, command: control_pb2.CommandRequest, number: RequestId | None = None
    ) -> None:
        deadline_ns = self.groups.now.monotonic_ns + COMMAND_TIMEOUT_NS
        number = next(self._internal_ids) if number is None else number
        self._submit_to_group(group, number, Request(command, deadline_ns))

    def _poll_membership_change(self) -> None:
        """Reply to the operator once all ranges have the new members, or at the deadline."""
        change, groups = self._membership_change, self.groups
        if change is None:
            return
        result: Response | OperationError = change.response
        members = groups.first.core.replica.configuration.members
        if self._node in members and not self._members.is_placement_complete:
            if groups.now.monotonic_ns < change.deadline_ns:
                return
            result = Indefinite("CHANGE_NOT_DONE", "some ranges have not applied the change yet")
        self._membership_change = None
        self._reply(Reply(change.request_id, result))

    def _reply(self, reply: Reply) -> None:
        self._effects.append(reply)

    def _emit_event(self, event: event_pb2.Event) -> None:
        self._effects.append(Observe(event))


def create(membership: Membership, settings: ShardedSettings, rng: Random) -> ShardedCore:
    return ShardedCore(membership, settings, rng)


def _initial_ranges(
    saved: Saved, settings: ShardedSettings
) -> tuple[list[str], Placement, list[Put]]:
    """Return the first keys and the placement that the cluster began with, and their records.

    The logs of those ranges build on both, so stored values take precedence over the settings.
    """
    keys, replicas = saved.get(META, FIRST_KEYS), saved.get(META, ROUND_ROBIN_REPLICAS)
    regions = saved.get(META, ROUND_ROBIN_REGIONS) or b""
    if keys is None:
        regions = format_regions(settings.spread_regions, settings.spread_zones).encode()
        keys = ",".join(settings.first_keys).encode()
        replicas = str(settings.replicas).encode() if settings.round_robin else None
    first_keys, records = keys.decode().split(","), [Put(META, FIRST_KEYS, keys)]
    if replicas is None:
        return first_keys, Placement(), records
    records.append(Put(META, ROUND_ROBIN_REPLICAS, replicas))
    if regions:
        records.append(Put(META, ROUND_ROBIN_REGIONS, regions))
    members = regions.decode()
    placement = Placement(int(replicas), first_keys, parse_regions(members), parse_zones(members))
    return first_keys, placement, records
