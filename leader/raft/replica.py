"""The state that all roles of a node share: durable state, log, state machine and outbox."""

from collections.abc import Iterator
from dataclasses import dataclass, fields

from google.protobuf.message import DecodeError, Message

from leader.raft.log import LOG_START, META, SPACE, Index, Log, Term
from leader.raft.membership import Configuration, ConfigurationHistory
from leader.raft.reads import Keys, ReadResponse, build_read_response
from leader.raft.settings import RaftSettings
from leader.raft.snapshot_schedule import SnapshotSchedule
from leader.raft.snapshots import Snapshots
from leader.raft.state_machine import MakeMachine, Outcome, StateMachine
from leader.raft.uncommitted import Layer
from leader.v1 import raft_pb2
from replication.errors import CorruptStore, OperationError
from replication.node.version_changes import VersionChanges
from replication.protocol import (
    Effect,
    Instant,
    Membership,
    NodeId,
    Observe,
    Persist,
    Put,
    Reply,
    RequestId,
    Response,
    Saved,
    Send,
)
from replication.v1 import event_pb2
from replication.values.writes import versions_written_by

HARD_STATE = b"hard_state"
COMMIT_INDEX = b"commit_index"


@dataclass(slots=True)
class Counters:
    """Event counts since the node started."""

    elections: int = 0  # that began a term
    pre_votes: int = 0  # campaigns that asked before they began a term
    votes_granted: int = 0
    votes_refused: int = 0
    appends_sent: int = 0  # AppendEntries with entries
    heartbeats_sent: int = 0  # AppendEntries without
    entries_appended: int = 0
    truncated_entries: int = 0
    writes: int = 0  # accepted as a leader
    reads: int = 0  # of all levels
    read_rounds: int = 0  # confirmations of leadership that reads asked for
    redirects: int = 0  # requests answered with NotLeader
    step_downs: int = 0  # of this node as a leader
    snapshots_taken: int = 0
    snapshots_sent: int = 0
    snapshots_installed: int = 0
    transfers: int = 0  # of leadership, begun
    lease_reads: int = 0  # answered by the clock
    lease_reads_degraded: int = 0  # without a valid lease
    follower_reads: int = 0  # linearizable ones that a follower answered
    chunks_sent: int = 0  # of snapshots, repetitions included

    def as_dict(self) -> dict[str, int]:
        return {field.name: getattr(self, field.name) for field in fields(self)}


class Replica:
    """The state of one node that all its roles share, including its log and its stored keys.

    The roles queue messages, disk writes and replies in ``effects``, in the order in which the host
    must perform them. The core returns that list at the end of each call.
    """

    def __init__(
        self,
        membership: Membership,
        settings: RaftSettings,
        make_machine: MakeMachine = StateMachine,
    ) -> None:
        self.node = membership.node
        self.now = Instant(0, 0)  # the time of the present call
        self.now_ns = 0
        self.configurations = ConfigurationHistory(Configuration(membership.members))
        self.settings = settings
        self.term: Term = 0
        self.vote: NodeId = ""  # this node's vote in ``term``
        self.log = Log()
        self.snapshots = Snapshots(settings, make_machine)
        self.snapshot_schedule = SnapshotSchedule(settings, self.node)
        self.machine = make_machine(settings)
        self.version_changes: VersionChanges | None = None
        self.commit_index: Index = 0
        self.applied_bytes = 0  # since the last snapshot began
        self.counters = Counters()
        self.effects: list[Effect] = []
        self._saved_commit_index: Index = 0

    @property
    def configuration(self) -> Configuration:
        """The current membership configuration, which may not be committed yet."""
        return self.configurations.latest

    @property
    def is_reconfiguring(self) -> bool:
        """Whether the current configuration is joint, or not committed yet."""
        return self.configuration.is_joint or self.configurations.latest_index > self.commit_index

    @property
    def peers(self) -> list[NodeId]:
        """The other members, learners included, in the order of the configuration."""
        return [member for member in self.configuration.members if member != self.node]

    @property
    def may_campaign(self) -> bool:
        """Whether this node may start an election.

        It may if it is a voter, or if its removal is not committed yet: it may then have to lead to
        complete that change (dissertation §4.2.2).
        """
        return self.node in self.configurations.voters

    @property
    def snapshot_due(self) -> bool:
        """Whether to take a new snapshot: to shorten the log, free space or serve a follower."""
        snapshots, state_bytes = self.snapshots, self.machine.versions.size_bytes
        entries = self.machine.applied_index - snapshots.index
        if not entries or snapshots.incoming is not None:
            return False
        is_log_long = self.snapshot_schedule.is_log_long(
            entries, self.applied_bytes, snapshots.size, state_bytes
        )
        return is_log_long or snapshots.is_awaited or self.has_state_shrunk

    @property
    def has_state_shrunk(self) -> bool:
        """Whether the state is much smaller than it has been since the last snapshot began."""
        versions = self.machine.versions
        return self.snapshot_schedule.has_state_shrunk(versions.size_bytes, versions.peak_bytes)

    def load(self, saved: Saved) -> None:
        """Restore the state that was saved on disk; raise CorruptStore if it is inconsistent.

        Entries up to the saved commit index are applied immediately. The others are applied when a
        leader reports that they are committed.
        """
        try:
            state = raft_pb2.HardState.FromString(saved.get(META, HARD_STATE) or b"")
            start = raft_pb2.LogStart.FromString(saved.get(META, LOG_START) or b"")
            self.machine, clearing = self.snapshots.load(saved, self.now_ns)
            self._load_log(start, saved)
        except DecodeError as error:
            raise CorruptStore(f"cannot parse the stored Raft state: {error}") from None
        self.term = state.term
        self.vote = state.vote
        if self.log.last_term > self.term:
            raise CorruptStore(
                f"the stored log has an entry of term {self.log.last_term}, "
                f"which is later than the node's stored term {self.term}"
            )
        index = self.snapshots.index
        if not start.index <= index <= self.log.last_index:
            raise CorruptStore(
                f"the stored snapshot does not connect to the log: the snapshot is at {index}, "
                f"but the log has entries {start.index + 1} to {self.log.last_index}"
            )
        commit_index = int.from_bytes(saved.get(META, COMMIT_INDEX) or b"", "big")
        if commit_index > self.log.last_index:
            raise CorruptStore(f"entry {commit_index} is committed but missing from the log")
        self._saved_commit_index = commit_index
        self.commit_index = index
        # A node keeps some entries before its own snapshot, but has none before a received one.
        self.snapshot_schedule.on_start(self.configuration.members, start.index < index)
        if clearing:
            self.effects.append(Persist(clearing))
        for _ in self.commit(max(index, commit_index)):
            pass

    def _load_log(self, start: raft_pb2.LogStart, saved: Saved) -> None:
        entries = []
        complete = self.snapshots.complete
        if complete is not None:
            members = Configuration.from_message(complete.header.configuration)
            self.configurations.restart(complete.header.index, members)
        for key, data in saved.scan(SPACE):
            entry = raft_pb2.Entry.FromString(data)
            entries.append((key, entry.term, data))
            index = int.from_bytes(key, "big")
            if entry.HasField("configuration") and index > self.snapshots.index:
                self.configurations.append(index, Configuration.from_message(entry.configuration))
        self.log.restore(start, entries)

    def set_term(self, term: Term, vote: NodeId) -> None:
        """Set the term and this node's vote in it. Both are durable before any later effect."""
        assert term > self.term or (term == self.term and self.vote in ("", vote)), (
            "terms do not go back and a vote is cast once (Raft §5.2)"
        )
        self.term = term
        self.vote = vote
        state = raft_pb2.HardState(term=term, vote=vote)
        self.effects.append(Persist([Put(META, HARD_STATE, state.SerializeToString())]))

    def persist_log(self, commit_index: Index) -> bool:
        """Persist the log's unsaved changes; return whether there were any.

        ``commit_index`` is saved along with the changes. Losing it only slows down a restart, so it
        never causes a disk write of its own.
        """
        writes = self.log.take_writes()
        if not writes:
            return False
        if commit_index != self._saved_commit_index:
            self._saved_commit_index = commit_index
            writes.append(Put(META, COMMIT_INDEX, commit_index.to_bytes(8, "big")))
        self.effects.append(Persist(writes))
        return True

    def commit(self, index: Index) -> Iterator[tuple[Index, int, Outcome]]:
        """Commit and apply the log entries up to ``index``.

        Yield (index, size in bytes, outcome) for each entry. Entries are applied lazily, so the
        caller must exhaust the iterator.
        """
        assert self.commit_index <= index <= self.log.handed_index, (
            "the commit index must not decrease or pass the last entry sent to disk"
        )
        machine, log = self.machine, self.log
        # A snapshot may have replaced the state machine.
        machine.versions.version_changes = self.version_changes
        before, self.commit_index = self.commit_index, index
        total_size = 0
        for entry_index in range(machine.applied_index + 1, index + 1):
            data = log.data_at(entry_index)
            size = len(data)
            total_size += size
            outcome = machine.apply(entry_index, raft_pb2.Entry.FromString(data))
            yield entry_index, size, outcome
        self.applied_bytes += total_size
        if before < self.configurations.latest_index <= index:
            self.report_configuration()
        self.configurations.prune_committed(index)
        incoming = self.snapshots.incoming
        if incoming is not None and incoming.header.index <= index:
            self.effects.append(Persist(self.snapshots.discard_incoming()))

    def append(self, term: Term, entry: raft_pb2.Entry, data: bytes) -> Index:
        """Append an entry to the log, and return its index.

        ``data`` is the serialised ``entry``. A configuration entry takes effect immediately
        (dissertation §4.1).
        """
        index = self.log.append(term, data)
        self.counters.entries_appended += 1
        if entry.HasField("configuration"):
            self.configurations.append(index, Configuration.from_message(entry.configuration))
            self.report_configuration()
        return index

    def truncate(self, from_index: Index) -> None:
        """Drop the entries from ``from_index`` on, which conflict with the leader's."""
        assert from_index > self.commit_index, "a committed entry is never removed (Raft §5.4)"
        dropped = self.log.truncate(from_index)
        if self.configurations.truncate(from_index):
            self.report_configuration()
        self._report_truncation(from_index, dropped)

    def _report_truncation(self, from_index: Index, dropped: list[bytes]) -> None:
        self.counters.truncated_entries += len(dropped)
        event = event_pb2.LogTruncated(from_index=from_index, entries=len(dropped))
        for data in dropped:
            entry = raft_pb2.Entry.FromString(data)
            kind = entry.WhichOneof("command")
            if kind is not None and kind != "configuration":
                for _, version in versions_written_by(getattr(entry, kind)):
                    event.write_ids.append(version.write_id)
            event.last_term = entry.term
        self.emit_event(event_pb2.Event(log_truncated=event))

    def install_snapshot(self) -> None:
        """Replace state and log by the received snapshot (dissertation §5, figure 5.3)."""
        incoming, writes = self.snapshots.install()
        header = incoming.header
        assert header.index > self.commit_index, "a snapshot must be ahead of the commit index"
        if self.log.last_index > header.index:
            # They follow an entry that the snapshot does not have: no leader committed them.
            behind = header.index + 1
            self._report_truncation(behind, self.log.truncate(behind))
        writes += self.log.restart(header.index, header.term)
        writes.append(Put(META, COMMIT_INDEX, header.index.to_bytes(8, "big")))
        self.effects.append(Persist(writes))
        self._saved_commit_index = self.commit_index = header.index
        self.machine = incoming.machine
        self.applied_bytes = 0
        self.configurations.restart(header.index, Configuration.from_message(header.configuration))
        self.snapshot_schedule.on_installed(self.configuration.members, incoming.sender)
        self.report_configuration()
        self.counters.snapshots_installed += 1
        event = event_pb2.SnapshotInstalled(
            sender=incoming.sender,
            index=header.index,
            bytes=header.bytes,
            duration_ns=self.now_ns - incoming.began_ns,
            timed_from_request=incoming.is_timed_from_request,
        )
        self.emit_event(event_pb2.Event(snapshot_installed=event))

    def report_configuration(self) -> None:
        configuration, index = self.configuration, self.configurations.latest_index
        event = event_pb2.ConfigurationChanged(
            index=index,
            voters=configuration.voters,
            outgoing=configuration.outgoing,
            learners=configuration.learners,
            committed=index <= self.commit_index,
        )
        self.emit_event(event_pb2.Event(configuration_changed=event))

    def read(self, keys: Keys, layer: Layer | None = None) -> ReadResponse:
        """Read one key or several at the same log index, from the applied state or ``layer``."""
        self.counters.reads += 1
        state = self.machine if layer is None else layer
        response = build_read_response(state.get, keys)
        served = response.served
        served.node = self.node
        served.term = self.term
        served.log_index = state.applied_index
        return response

    def send(self, to: NodeId, message: Message) -> None:
        self.effects.append(Send(to, message))

    def reply(self, request_id: RequestId, result: Response | OperationError) -> None:
        self.effects.append(Reply(request_id, result))

    def emit_event(self, event: event_pb2.Event) -> None:
        self.effects.append(Observe(event))

    def take_effects(self) -> list[Effect]:
        effects, self.effects = self.effects, []
        return effects
