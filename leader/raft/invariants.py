"""The safety properties of Raft (figure 3 of the paper), checked at every step of a simulation.

It also checks that terms do not go back; that a node votes once in a term; that it forgets nothing
it has let others know; that a leader counts only stored entries; that a majority stores what is
committed, and only that is acknowledged; that only a conflict truncates a log; that a linearizable
read sees every write acknowledged before it was asked (dissertation §6.4); and that a snapshot
equals the committed entries it covers (§5).

Only what a step changed is checked, so simulations stay fast. A decision that waits for the disk
may be lost in a crash without harm. So votes, leaderships and commits count from the moment they
are *released* to others, entries from the moment they are in memory.
"""

from bisect import bisect_right
from collections import deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import TypeAlias

from leader.raft.core import RaftCore
from leader.raft.leader import Leader
from leader.raft.log import Index, Term
from leader.raft.membership import Configuration
from leader.raft.settings import DefaultRead, RaftSettings
from leader.raft.snapshots import CompleteSnapshot
from leader.raft.state_machine import MakeMachine, StateMachine
from leader.v1 import raft_pb2
from replication.errors import OperationError
from replication.node.invariants import Invariants, ReadFloors, Result
from replication.protocol import (
    Effect,
    NodeId,
    Observe,
    RequestBody,
    StorageRequest,
    is_read,
    request_keys,
)
from replication.v1 import control_pb2, storage_pb2


class CommittedState:
    """The history of the committed state, against which the nodes' snapshots are checked."""

    def __init__(self, settings: RaftSettings, make_machine: MakeMachine = StateMachine) -> None:
        self._machine = make_machine(settings)
        self._configurations: list[tuple[Index, Configuration]] = []  # as they were committed
        # By key: every version, and the index from which it holds.
        self._history: dict[str, list[tuple[Index, storage_pb2.Version]]] = {}
        self._session_counts: list[tuple[Index, int]] = [(0, 0)]  # each from its index on

    def commit(self, index: Index, data: bytes) -> None:
        entry = raft_pb2.Entry.FromString(data)
        self._machine.apply(index, entry)
        if self._machine.sessions != self._session_counts[-1][1]:
            self._session_counts.append((index, self._machine.sessions))
        if entry.HasField("configuration"):
            self._check_reconfiguration(index, Configuration.from_message(entry.configuration))
        for key in self._keys_changed_by(entry):
            version = self._machine.get(key)
            history = self._history.setdefault(key, [])
            if version is not None and (not history or history[-1][1] is not version):
                history.append((index, version))

    def _keys_changed_by(self, entry: raft_pb2.Entry) -> Iterable[str]:
        kind = entry.WhichOneof("command")
        return () if kind in (None, "configuration") else request_keys(getattr(entry, kind))

    def _check_reconfiguration(self, index: Index, after: Configuration) -> None:
        """Check that the majorities of two successive configurations always overlap (§4.3)."""
        self._configurations.append((index, after))
        if len(self._configurations) == 1:
            return
        _, before = self._configurations[-2]
        if before.is_joint:
            sound = after.voters == before.voters and not after.is_joint
        elif after.is_joint:
            sound = after.outgoing == before.voters
        else:
            sound = set(after.voters) == set(before.voters)
        assert sound, (
            f"Voters change by joint consensus (dissertation §4.3): {before} was followed by "
            f"{after} at index {index}"
        )

    def version_at(self, key: str, index: Index) -> storage_pb2.Version | None:
        """Return the version of ``key`` after the entry at ``index``; None if not yet written."""
        versions = [version for since, version in self._history[key] if since <= index]
        return versions[-1] if versions else None

    def check_snapshot(self, node: NodeId, snapshot: CompleteSnapshot) -> None:
        """Check a snapshot's keys, session count and configuration against the committed log."""
        if snapshot.is_released:
            return
        index = snapshot.header.index
        machine = StateMachine(RaftSettings())
        for data in snapshot.chunks:
            machine.restore_chunk(data)
        held = dict(machine.items())
        for key in self._history:
            assert held.pop(key, None) == self.version_at(key, index), (
                "A snapshot equals the log that it stands for (dissertation §5): in the snapshot "
                f"of {node} at index {index}, {key} differs from the committed value"
            )
        sessions = self._session_counts[bisect_right(self._session_counts, (index, inf)) - 1][1]
        assert machine.sessions == sessions, (
            f"A snapshot keeps the client sessions (dissertation §6.3): the snapshot of {node} at "
            f"index {index} restores {machine.sessions} of {sessions}"
        )
        members = Configuration.from_message(snapshot.header.configuration)
        committed = [configuration for at, configuration in self._configurations if at <= index]
        assert not committed or members == committed[-1], (
            f"A snapshot has the configuration of its index (dissertation §5): that of {node} at "
            f"index {index} has {members}"
        )
        assert not held, f"the snapshot of {node} at {index} has keys that were never written"


# What others may rely on once it is released: term, vote, whether the node leads, commit index,
# index and term of the last entry, index of the snapshot.
Token: TypeAlias = tuple[Term, NodeId, bool, Index, Index, Term, Index]


@dataclass(slots=True)
class Step:
    """A node's state after one simulation step, checked once other nodes can see the step."""

    token: Token
    # The committed entries and the first one's index. Copied, as the log may be compacted first.
    first: Index
    committed: list[bytes]
    snapshot: CompleteSnapshot | None  # if it is new
    has_truncated: bool = False


@dataclass(slots=True)
class _VolatileState:
    """The observed state of a node since it last started."""

    checked_index: Index = 0  # entries up to here are registered
    truncated: int = 0
    led_term: Term = 0  # the term in which it was last seen to lead
    truncated_at_election: int = 0
    last_token: Token | None = None
    commit_index: Index = 0  # in memory
    snapshot_index: Index = 0


@dataclass(slots=True)
class _Entry:
    data: bytes
    previous_term: Term
    node: NodeId  # where it was first seen


@dataclass(slots=True)
class _ExposedState:
    """The state that a node has exposed to others, which must survive crashes."""

    term: Term = 0
    votes: dict[Term, NodeId] = field(default_factory=dict)
    committed: Index = 0
    last: tuple[Index, Term] = (0, 0)  # the last entry that was durable and released
    steps: deque[Step] = field(default_factory=deque)  # not released yet


class RaftInvariants(Invariants[RaftCore]):
    """Checks Raft's safety properties in one cluster."""

    def __init__(self, settings: RaftSettings, nodes: Sequence[NodeId]) -> None:
        self._default_read = settings.default_read
        # Once clocks have exceeded this bound, leases are not checked any more: when the last
        # affected one ended is not known here.
        self._drift_max = settings.clock_drift_max
        self._clock_ppm: dict[NodeId, int] = {}
        self._leases_hold = True
        self._read_floors = ReadFloors()
        self._seen = {node: _VolatileState() for node in nodes}
        self._known = {node: _ExposedState() for node in nodes}
        self._disk_wiped = False
        self._leaders: dict[Term, NodeId] = {}
        self._newest_leader: tuple[Term, NodeId, RaftCore] | None = None
        self._entries: dict[tuple[Index, Term], _Entry] = {}
        # By index from 1: the entry, and the term of the node that first released its commit.
        self._committed: list[tuple[bytes, Term]] = []
        self._state = CommittedState(settings)

    def inherit_committed_entries(
        self, committed: Sequence[tuple[bytes, Term]], state: CommittedState
    ) -> None:
        """Initialise the checker with entries that were committed before this log was created.

        Sharded Raft needs this, because the log of a new range continues the log of the range it
        was split from. ``committed`` holds each serialised entry with the term in which it was
        committed, and ``state`` is the result of applying them.
        """
        assert not self._committed, "the history must be inherited before the first commit"
        self._committed, self._state = [*committed], state

    def committed_entries(self, index: Index) -> list[tuple[bytes, Term]]:
        """Return the committed entries up to ``index``, with the terms that committed them."""
        return self._committed[:index]

    def clock_runs(self, node: NodeId, ppm: int) -> None:
        """Stop checking lease reads once two clocks exceed the drift (dissertation §6.4.1)."""
        self._clock_ppm[node] = ppm
        rates = [1_000_000 + node_ppm for node_ppm in self._clock_ppm.values()]
        if max(rates) > min(rates) * (1 + self._drift_max):
            self._leases_hold = False

    def on_core_replaced(self, node: NodeId) -> None:
        self._seen[node] = _VolatileState()

    def check_missing_log(self, node: NodeId) -> None:
        """Check that a node may restart without any state for this Raft group.

        That is valid only if the node had never announced a term in the group, or if a disk was
        wiped.
        """
        known = self._known[node]
        assert self._disk_wiped or not known.term, (
            f"Terms do not go back (Raft §5.1): {node} had announced term {known.term}, but "
            "has no term after a restart"
        )
        known.steps.clear()

    def started(self, node: NodeId, core: RaftCore, durable_index: Index = 0) -> None:
        """Check that a restarted node still has the term, vote and entries it had announced.

        Other data on the node's disk may prove that entries were committed. ``durable_index`` is
        the highest index for which that is the case.
        """
        self._seen[node] = _VolatileState()
        if self._disk_wiped:
            return
        known, replica = self._known[node], core.replica
        for step in known.steps:
            # A snapshot may be durable before the commits that it covers are released.
            behind = max(0, max(replica.snapshots.index, durable_index) - step.first + 1)
            for index, data in enumerate(step.committed[:behind], step.first):
                self._check_commit(node, step.token[0], index, data)
        has_truncated = any(step.has_truncated for step in known.steps)
        known.steps.clear()
        assert replica.term >= known.term, (
            f"Terms do not go back (Raft §5.1): {node} had announced term {known.term}, but "
            f"restarted in term {replica.term}"
        )
        vote = known.votes.get(replica.term, replica.vote)
        assert vote in ("", replica.vote), (
            f"Votes are durable (Raft §5.2): {node} voted for {vote} in term {replica.term} "
            f"and lost that vote in a restart"
        )
        index, term = known.last
        log = replica.log
        # A leader of a later term may have overwritten it, in a step that was not released.
        in_snapshot = index <= replica.snapshots.index
        may_be_overwritten = has_truncated or replica.term > known.term
        assert in_snapshot or log.matches(index, term) or may_be_overwritten, (
            f"Entries are durable before they are answered (Raft figure 2): {node} had "
            f"acknowledged or sent entry {index} of term {term}, but after a restart its log "
            f"ends at {log.last_index} of term {log.last_term}"
        )

    def submitted(self, node: NodeId, body: RequestBody) -> None:
        if isinstance(body, control_pb2.CommandRequest) or not is_read(body):
            return
        if self._read_level(body) is not DefaultRead.LOCAL:
            self._read_floors.read_submitted(node, body)

    def _read_level(self, body: StorageRequest) -> DefaultRead:
        match body.consistency:
            case storage_pb2.CONSISTENCY_LOCAL:
                return DefaultRead.LOCAL
            case storage_pb2.CONSISTENCY_LEASE:
                return DefaultRead.LEASE
            case storage_pb2.CONSISTENCY_UNSPECIFIED:
                return self._default_read
        return DefaultRead.LINEARIZABLE

    def stepped(self, node: NodeId, core: RaftCore, effects: Sequence[Effect]) -> Step | None:
        """Check a node's log, and return what ``released`` must check, if anything."""
        if self._disk_wiped:
            return None
        replica = core.replica
        log = replica.log
        seen = self._seen[node]
        leads = core.leader is not None
        truncated = replica.counters.truncated_entries
        has_truncated = truncated != seen.truncated
        if has_truncated:
            seen.truncated = truncated
            _check_truncations(node, core, effects)
            # Where it was cut is not known here, but committed entries are never cut.
            seen.checked_index = min(seen.checked_index, replica.commit_index)
        if core.leader is not None:
            if seen.led_term != replica.term:
                seen.led_term, seen.truncated_at_election = replica.term, truncated
            assert seen.truncated_at_election == truncated, (
                f"Leader Append-Only (Raft §5.3): {node} truncated its log as leader of term "
                f"{replica.term}"
            )
            self._check_match_indexes(node, core.leader)
        last_index = log.last_index
        first = max(seen.checked_index, log.start_index) + 1
        if first <= last_index:
            self._check_log_matching(node, core, first, last_index)
        seen.checked_index = last_index
        open_changes = replica.configurations.open_changes
        assert open_changes <= 1, (
            f"One change at a time (dissertation §4.1): {node} has {open_changes} configurations "
            f"after the last committed one"
        )
        commit_index, snapshots = replica.commit_index, replica.snapshots
        last = (last_index, log.last_term, snapshots.index)
        exposed = (replica.term, replica.vote, leads, commit_index, *last)
        if exposed == seen.last_token:
            return None
        seen.last_token = exposed
        # Entries that came with a snapshot are not in the log.
        first = max(seen.commit_index, log.start_index) + 1
        committed = [log.data_at(index) for index in range(first, commit_index + 1)]
        step = Step(exposed, first, committed, None, has_truncated)
        seen.commit_index = commit_index
        if snapshots.index != seen.snapshot_index:
            seen.snapshot_index, step.snapshot = snapshots.index, snapshots.complete
        self._known[node].steps.append(step)
        return step

    def released(self, node: NodeId, core: RaftCore, token: Step) -> None:
        """Check the vote, leadership and commits of a step whose effects have left the node."""
        if self._disk_wiped:
            return
        term, vote, leads, commit_index, last_index, last_term, _ = token.token
        known = self._known[node]
        assert known.steps.popleft() is token, "steps must be released in order"
        known.last = (last_index, last_term)
        if leads and commit_index > known.committed:
            self._check_stored_on_majority(node, core, commit_index)
            self._check_no_rival_is_electable(node, core, token)
        assert term >= known.term, (
            f"Terms do not go back (Raft §5.1): {node} went from term {known.term} to {term}"
        )
        known.term = term
        if vote or term in known.votes:
            first = known.votes.setdefault(term, vote)
            then = f"for {vote}" if vote else "forgot that"
            assert first == vote, (
                f"One vote per term (Raft §5.2): {node} voted for {first} and {then} in term {term}"
            )
        if leads:
            self._check_leadership(node, core, term)
        for index, data in enumerate(token.committed, token.first):
            self._check_commit(node, term, index, data)
        assert commit_index <= len(self._committed), (
            "A snapshot stands for what was committed (dissertation §5): the snapshot of "
            f"{node} ends at {commit_index}, but only {len(self._committed)} entries were "
            "committed"
        )
        known.committed = max(known.committed, commit_index)
        if token.snapshot is not None:
            self._state.check_snapshot(node, token.snapshot)

    def replied(self, node: NodeId, body: RequestBody, result: Result) -> None:
        """Check that an acknowledged write is committed, and that a read is not stale.

        Only log indexes are compared here. The history checkers verify the value that was read.
        """
        if self._disk_wiped or isinstance(result, OperationError | control_pb2.CommandResponse):
            return
        assert not isinstance(body, control_pb2.CommandRequest), "a command needs a CommandResponse"
        index = result.served.log_index
        if not is_read(body):
            assert index <= self._seen[node].commit_index, (
                f"A write is committed before it is acknowledged (Raft §5.3): {node} acknowledged "
                f"entry {index}, but its commit index was {self._seen[node].commit_index}"
            )
            self._read_floors.write_acknowledged(index)
            return
        floor = self._read_floors.pop(node, body)
        if self._read_level(body) is DefaultRead.LEASE and not self._leases_hold:
            return
        assert index >= floor, (
            f"Linearizable reads see acknowledged writes (dissertation §6.4): {node} read "
            f"{', '.join(request_keys(body))} at index {index}, but the write at index {floor} was "
            "acknowledged before the read began"
        )

    def stopped(self, node: NodeId, wiped: bool) -> None:
        """Stop checking if a disk was wiped: Raft does not tolerate that."""
        if wiped:
            self._disk_wiped = True

    def _check_match_indexes(self, node: NodeId, leader: Leader) -> None:
        known = self._known
        for follower in leader.followers.values():
            stored = known[follower.node]
            # A node in a later term may have dropped what this deposed leader still counts.
            assert follower.match_index <= stored.last[0] or stored.term > leader.term, (
                f"An entry is durable before it is acknowledged (Raft figure 2): {node} counts "
                f"entries up to {follower.match_index} as stored at {follower.node}, whose disk "
                f"has them only up to {stored.last[0]}"
            )

    def _check_stored_on_majority(self, node: NodeId, core: RaftCore, index: Index) -> None:
        stored = {node: known.last[0] for node, known in self._known.items()}
        configurations = core.replica.configurations.possibly_active()
        assert any(
            configuration.highest_value_reached_by_quorum(stored) >= index
            for configuration in configurations
        ), (
            f"A majority stores what is committed (Raft §5.3): {node} committed entry "
            f"{index}, but the logs on disk end at {stored}"
        )

    def _check_no_rival_is_electable(self, node: NodeId, core: RaftCore, step: Step) -> None:
        """Check that no node without the entry that a leader has just committed can be elected.

        A majority stores the entry, so only a log that ends in a later term can win their votes
        (figure 8). This finds the violation without waiting for that election.
        """
        if not step.committed:
            return
        index = step.first + len(step.committed) - 1
        term = raft_pb2.Entry.FromString(step.committed[-1]).term
        for rival, state in self._known.items():
            last_index, last_term = state.last
            if last_term <= term or self._may_contain(state.last, index, term):
                continue
            grants = {
                voter: int((known.last[1], known.last[0]) <= (last_term, last_index))
                for voter, known in self._known.items()
            }
            assert not all(
                rival in configuration.all_voters
                and configuration.highest_value_reached_by_quorum(grants)
                for configuration in core.replica.configurations.possibly_active()
            ), (
                f"Leader Completeness (Raft §5.4): {node} committed entry {index} of term {term}, "
                f"but {rival} lacks it and can be elected, since its log ends in term {last_term}"
            )

    def _may_contain(self, last: tuple[Index, Term], index: Index, term: Term) -> bool:
        """Return False if the log that ends at ``last`` lacks the entry ``index`` of ``term``."""
        at, at_term = last
        while at > index:
            if (at, at_term) not in self._entries:
                return True
            at, at_term = at - 1, self._entries[at, at_term].previous_term
        return (at, at_term) == (index, term)

    def _check_log_matching(self, node: NodeId, core: RaftCore, first: Index, last: Index) -> None:
        """Check the Log Matching property for the entries at indexes ``first`` to ``last``.

        Each entry, and the term of its predecessor, must equal those of the first entry that was
        seen with the same index and term. The property follows by induction.
        """
        log, entries = core.replica.log, self._entries
        previous_term = log.term_at(first - 1)
        for index in range(first, last + 1):
            term, data = log.term_at(index), log.data_at(index)
            known = entries.get((index, term))
            if known is None:
                entries[index, term] = _Entry(data, previous_term, node)
            else:
                assert known.previous_term == previous_term, (
                    f"Log Matching (Raft §5.3): {known.node} and {node} both have entry {index} of "
                    f"term {term}, but their previous entries have terms {known.previous_term} and "
                    f"{previous_term}"
                )
                assert known.data is data or known.data == data, (
                    f"Log Matching (Raft §5.3): entry {index} of term {term} differs between "
                    f"{known.node} ({_describe_entry(known.data)}) and {node} "
                    f"({_describe_entry(data)})"
                )
            previous_term = term

    def _check_leadership(self, node: NodeId, core: RaftCore, term: Term) -> None:
        first = self._leaders.get(term)
        if first == node:
            return
        assert first is None, (
            f"Election Safety (Raft §5.2): {first} and {node} both lead term {term}"
        )
        self._leaders[term] = node
        if self._newest_leader is None or self._newest_leader[0] < term:
            self._newest_leader = (term, node, core)
        for index, (_, committed_term) in enumerate(self._committed, 1):
            # A leadership may be released after later terms have committed more.
            if committed_term < term:
                self._check_leader_completeness(node, core, term, index)

    def _check_commit(self, node: NodeId, term: Term, index: Index, data: bytes) -> None:
        committed, newest = self._committed, self._newest_leader
        if index <= len(committed):
            expected = committed[index - 1][0]
            assert expected is data or expected == data, (
                f"State Machine Safety (Raft §5.4.3): entry {index} was committed as "
                f"{_describe_entry(expected)}, and {node} applies {_describe_entry(data)}"
            )
            return
        assert index == len(committed) + 1, f"{node} committed entry {index} before an earlier one"
        committed.append((data, term))
        self._state.commit(index, data)
        if newest is not None and newest[0] > term:
            # The newest leader has a later term than this commit.
            self._check_leader_completeness(newest[1], newest[2], newest[0], index)

    def _check_leader_completeness(
        self, node: NodeId, core: RaftCore, term: Term, index: Index
    ) -> None:
        log, expected = core.replica.log, self._committed[index - 1][0]
        if index <= log.start_index:
            return  # snapshots are checked as a whole
        held = log.data_at(index) if index <= log.last_index else None
        assert held is expected or held == expected, (
            f"Leader Completeness (Raft §5.4.3): {node} leads term {term}, and at index {index} "
            f"it holds {_describe_entry(held)} where {_describe_entry(expected)} was committed"
        )


def _check_truncations(node: NodeId, core: RaftCore, effects: Sequence[Effect]) -> None:
    """Check that a node truncated its log only to replace an entry with a conflicting one."""
    for effect in effects:
        if not isinstance(effect, Observe) or not effect.event.HasField("log_truncated"):
            continue
        from_index = effect.event.log_truncated.from_index
        log = core.replica.log
        # Or an installed snapshot ends right before it, with a different entry.
        installed = log.start_index == from_index - 1 == core.replica.snapshots.index
        assert log.last_index >= from_index or installed, (
            f"Truncate only on conflict (Raft figure 2): {node} truncated its log from index "
            f"{from_index} without appending a conflicting entry"
        )


def _describe_entry(data: bytes | None) -> str:
    if data is None:
        return "nothing"
    entry = raft_pb2.Entry.FromString(data)
    kind = entry.WhichOneof("command")
    if kind is None or kind == "configuration":
        return f"a {kind or 'no-op'} of term {entry.term}"
    command = getattr(entry, kind)
    write_id = f"{command.write_id.client_id}:{command.write_id.sequence}"
    return f"{kind} {', '.join(request_keys(command))} ({write_id}) of term {entry.term}"


invariants = RaftInvariants
