"""The EPaxos core: dispatches inputs, runs the timers, and orders the effects of each flush."""

from collections.abc import Iterator
from dataclasses import asdict
from random import Random
from typing import Final

from google.protobuf.message import Message

from leaderless.epaxos import acceptor
from leaderless.epaxos.admission import Admission
from leaderless.epaxos.catch_up import CatchUp
from leaderless.epaxos.coordinator import Coordinator
from leaderless.epaxos.instances import Instance
from leaderless.epaxos.recovery import Recovery
from leaderless.epaxos.replica import Replica
from leaderless.epaxos.requests import Requests
from leaderless.epaxos.settings import EPaxosSettings
from leaderless.epaxos.state_machine import StateMachine
from leaderless.epaxos.state_transfer import StateTransfer
from leaderless.v1.epaxos_pb2 import EPaxosMessage
from replication.errors import InvalidRequest
from replication.node.version_changes import Restored, VersionChanges
from replication.protocol import (
    Effect,
    Instant,
    Membership,
    NodeId,
    Persist,
    Reply,
    Request,
    RequestId,
    Saved,
    begin_lifetime,
)
from replication.v1 import control_pb2, event_pb2, storage_pb2
from replication.values.contents import items_in_key_order, key_contents

# The messages that are accepted from a peer that has lost its disk.
FETCHES: Final = ("fetch_commits", "fetch_state")
# The messages that a replica handles while its own disk is not admitted: none asks for a vote.
LEARNING: Final = (*FETCHES, "heartbeat", "commit", "fetched_commits", "truncated", "state_chunk")


class EPaxosCore:
    """One node of an EPaxos cluster; implements ``replication.protocol.Core``.

    Only ``flush`` returns effects.
    """

    def __init__(self, membership: Membership, settings: EPaxosSettings, rng: Random) -> None:
        self._membership = membership
        self._settings = settings
        self._rng = rng
        self._version_changes: VersionChanges | None = None
        self._tick_due_ns = 0
        self._heartbeat_due = True
        self._commands_since_checkpoint = self._bytes_since_checkpoint = 0
        self._checkpoint_due = False
        self.last_executed: list[Instance] = []  # in the last flush, in order

    # The ``Core`` interface.

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        """Restore the last checkpoint and the log. The next flush executes the rest again.

        Raises CorruptStore if the state was stored by a cluster with other members.
        """
        replica = Replica(self._membership, self._settings, self._rng, now.monotonic_ns)
        self.replica = replica
        lifetime = begin_lifetime(saved, now.wall_ns)
        replica.writes.append(lifetime.record)
        self.coordinator = Coordinator(replica)
        self.recovery = Recovery(replica, self.coordinator)
        self._requests = Requests(replica, self.coordinator, lifetime.numbers)
        self._catch_up = CatchUp(replica)
        self._transfer = StateTransfer(replica)
        self._indexes = {member: index for index, member in enumerate(replica.members)}
        self._admission = Admission(replica)
        self._admission.load(saved, now.wall_ns)
        replica.machine.load(saved)
        replica.machine.version_changes = self._version_changes
        for instance in replica.log.load(saved):
            replica.executor.on_commit(instance)
        self._tick_due_ns = replica.now_ns + self._settings.heartbeat_ns
        role = event_pb2.RoleChanged(role=self._admission.role)
        replica.emit_event(event_pb2.Event(role_changed=role))
        return []

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        assert isinstance(message, EPaxosMessage), "expected an EPaxosMessage"
        self.replica.now_ns = now.monotonic_ns
        index = self._indexes.get(sender)
        if index is None or index == self.replica.index:
            return []
        kind = message.WhichOneof("kind")
        if kind == "heartbeat" and self._admission.on_heartbeat(index, message.heartbeat):
            self._heartbeat_due = True
            self._update_connections()
        is_accepted = self._hear(index, message.disk_id) or kind in FETCHES
        if is_accepted and (self.replica.peers.is_admitted or kind in LEARNING):
            self._dispatch(index, message)
            self._deliver_loopback()
        elif is_accepted and kind == "pre_accept":
            acceptor.learn_if_excluded(self.replica, message.pre_accept)
        return []

    def submit(self, now: Instant, request_id: RequestId, request: Request) -> list[Effect]:
        """Queue a client request for the next flush. Operator commands are refused."""
        self.replica.now_ns = now.monotonic_ns
        if isinstance(request.body, control_pb2.CommandRequest):
            refusal = InvalidRequest("epaxos has no leader, and its membership is fixed")
            self.replica.effects.append(Reply(request_id, refusal))
        else:
            self._requests.submit(request_id, request.body, request.deadline_ns)
        return []

    def wake(self, now: Instant) -> list[Effect]:
        """Handle the request deadlines that have passed, and once per heartbeat all timeouts."""
        replica = self.replica
        replica.now_ns = now.monotonic_ns
        self._requests.expire()
        if replica.now_ns >= self._tick_due_ns:
            self._tick_due_ns = replica.now_ns + self._settings.heartbeat_ns
            self._heartbeat_due = True
            self._suspect_silent_peers()
            self.coordinator.tick()
            self.recovery.tick()
            self._transfer.tick()
            self._requests.tick()
            if event := replica.statistics.take_event():
                replica.emit_event(event)
            self._deliver_loopback()
        return []

    def wake_at(self) -> int | None:
        deadline_ns = self._requests.next_deadline_ns()
        return self._tick_due_ns if deadline_ns is None else min(deadline_ns, self._tick_due_ns)

    def flush(self, now: Instant) -> list[Effect]:
        """Execute and propose what is ready; return one write, and the effects that follow it."""
        replica = self.replica
        replica.now_ns = now.monotonic_ns
        self.last_executed = []
        self.recovery.resume_waiting()
        self._deliver_loopback()
        self._execute()
        while self._requests.propose_queued():
            self._execute()  # a single replica commits at once
        self._requests.reads.flush()
        write_everything = self._heartbeat_due or self._checkpoint_due
        if self._heartbeat_due:
            self._heartbeat_due = False
            heartbeat = replica.peers.heartbeat(
                replica.disk_ids, replica.log.highest, replica.log.committed.prefix
            )
            replica.broadcast(EPaxosMessage(heartbeat=heartbeat))
        if self._checkpoint_due:
            self._take_checkpoint()
        writes = replica.writes + replica.log.take_writes(everything=write_everything)
        replica.writes = []
        effects, replica.effects = replica.effects, []
        return [Persist(writes), *effects] if writes else effects

    def status(self) -> control_pb2.NodeStatus:
        """Return this node's peers and counters. The indexes count the instances of all members."""
        replica, log = self.replica, self.replica.log
        return control_pb2.NodeStatus(
            node=replica.node,
            backend="epaxos",
            role=self._admission.role,
            serving=replica.peers.has_quorum,
            catching_up=replica.peers.had_more_commits(log.committed.prefix),
            last_index=sum(log.highest),
            commit_index=len(log.committed),
            applied_index=len(replica.machine.executed),
            peers=[
                control_pb2.PeerStatus(node=replica.members[index], alive=peer.connected)
                for index, peer in replica.peers.by_index.items()
            ],
            keys=len(replica.machine.versions),
            counters=asdict(replica.counters)
            | {"log_instances": len(log.instances), "log_bytes": log.bytes},
        )

    def report_versions(self, changes: VersionChanges) -> None:
        """Append to ``changes`` from now on (``replication.node.version_changes``)."""
        changes.append(Restored([]))
        self._version_changes = changes

    def contents(self) -> Iterator[control_pb2.KeyContents]:
        """Yield the keys that this node has executed, with their versions but without values."""
        for key, data in items_in_key_order(self.replica.machine.versions):
            yield key_contents(key, self.replica.members, storage_pb2.Version.FromString(data))

    def inspect_key(self, key: str) -> control_pb2.InspectKeyResponse:
        data = self.replica.machine.versions.get(key)
        versions = [] if data is None else [storage_pb2.Version.FromString(data)]
        return control_pb2.InspectKeyResponse(owners=self.replica.members, versions=versions)

    # Messages.

    def _dispatch(self, sender: int, message: EPaxosMessage) -> None:
        replica = self.replica
        match message.WhichOneof("kind"):
            case "pre_accept":
                acceptor.on_pre_accept(replica, sender, message.pre_accept)
            case "pre_accept_ok":
                self.coordinator.on_pre_accept_ok(sender, message.pre_accept_ok)
            case "commit":
                acceptor.on_commit(replica, message.commit)
            case "accept":
                acceptor.on_accept(replica, sender, message.accept)
            case "accept_ok":
                self.coordinator.on_accept_ok(sender, message.accept_ok)
            case "query_writes":
                self._requests.reads.on_query(sender, message.query_writes)
            case "query_writes_ok":
                answer = message.query_writes_ok
                self._requests.reads.on_answer(sender, answer.number, tuple(answer.writes))
            case "heartbeat":
                replica.peers.on_heartbeat(sender, message.heartbeat)
                replica.log.note_all(message.heartbeat.highest)
                self._update_connections()
                if not self._transfer.is_receiving:
                    self._catch_up.fetch_from(sender)
            case "recover":
                acceptor.on_recover(replica, sender, message.recover)
            case "recover_ok":
                self.recovery.on_recover_ok(sender, message.recover_ok)
            case "validate":
                acceptor.on_validate(replica, sender, message.validate)
            case "validate_ok":
                self.recovery.on_validate_ok(sender, message.validate_ok)
            case "waiting":
                self.recovery.on_waiting(message.waiting)
            case "preempted":
                self.coordinator.on_preempted(message.preempted)
            case "fetch_commits":
                self._catch_up.on_fetch(sender, message.fetch_commits)
            case "fetched_commits":
                self._transfer.on_probe_answered(sender, message.fetched_commits.number)
                self._catch_up.on_fetched(sender, message.fetched_commits)
            case "truncated":
                self._transfer.on_truncated(sender, message.truncated)
            case "fetch_state":
                self._transfer.on_fetch(sender, message.fetch_state)
            case "state_chunk":
                if state := self._transfer.on_chunk(sender, message.state_chunk):
                    self._merge_state(state)
                    if message.state_chunk.position:
                        self._catch_up.fetch_after_snapshot(sender)

    def _deliver_loopback(self) -> None:
        replica = self.replica
        while replica.loopback:
            self._dispatch(replica.index, replica.loopback.popleft())

    # Execution and checkpoints.

    def _execute(self) -> None:
        replica = self.replica
        for instance_id, fast in replica.own_commits:
            self._requests.on_commit(instance_id, fast)
        replica.own_commits.clear()
        for instance in replica.executor.executable():
            errors = replica.machine.apply(instance)
            self._requests.on_executed(instance, errors)
            self.last_executed.append(instance)
            self._commands_since_checkpoint += len(errors) or 1
            self._bytes_since_checkpoint += len(instance.batch.data) if instance.batch else 0
            self._checkpoint_due |= (
                self._commands_since_checkpoint >= self._settings.checkpoint_commands
                or self._bytes_since_checkpoint >= self._settings.log_bytes_max // 2
                or replica.machine.changed_slots >= self._settings.checkpoint_slots_max
            )

    def _take_checkpoint(self) -> None:
        replica = self.replica
        replica.writes += replica.machine.checkpoint()
        committed_by_all = replica.peers.committed_by_all(replica.log.committed.prefix)
        replica.log.truncate(committed_by_all, self._transfer.sent_bytes)
        replica.counters.checkpoints += 1
        self._commands_since_checkpoint = self._bytes_since_checkpoint = 0
        self._checkpoint_due = False

    def _merge_state(self, state: StateMachine) -> None:
        self.replica.log.merge_state(state)
        self._checkpoint_due = True  # in the same write that truncates the log
        self.replica.executor.on_state_merged()
        self.coordinator.on_state_merged()
        self._requests.on_state_merged()
        self._catch_up.on_state_merged()

    # Peers.

    def _hear(self, sender: int, disk_id: int) -> bool:
        """Record a message from a peer; return False if the peer has lost its disk."""
        replica = self.replica
        peer = replica.peers.by_index[sender]
        if not self._admission.recognizes(sender, disk_id):
            peer.heard = False
            return False
        peer.heard_ns = replica.now_ns
        if not peer.heard:
            if peer.suspected:
                trusted = event_pb2.PeerTrusted(peer=replica.members[sender])
                replica.emit_event(event_pb2.Event(peer_trusted=trusted))
            peer.heard, peer.suspected = True, False
            self._heartbeat_due = True  # the peer waits to learn that it is heard
            self._update_connections()
        return True

    def _suspect_silent_peers(self) -> None:
        replica = self.replica
        for index, peer in replica.peers.by_index.items():
            silence_ns = replica.now_ns - peer.heard_ns
            if silence_ns >= self._settings.recovery_timeout_ns and not peer.suspected:
                peer.heard, peer.suspected = False, True
                event = event_pb2.PeerSuspected(peer=replica.members[index], silence_ns=silence_ns)
                replica.emit_event(event_pb2.Event(peer_suspected=event))
        self._update_connections()

    def _update_connections(self) -> None:
        peers = self.replica.peers
        had_quorum, were_connected = peers.has_quorum, peers.connected
        peers.update_connections()
        if any(index not in were_connected for index in peers.connected):
            # Whatever has backed off, perhaps for lack of this peer, may succeed now.
            self.coordinator.on_peer_connected()
            self.recovery.on_peer_connected()
            self._requests.reads.on_peer_connected()
        self._heartbeat_due |= peers.has_quorum != had_quorum
