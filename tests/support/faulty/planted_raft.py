"""Raft with one classic bug each, for the fuzzer to find.

Named in scenarios as ``leader = "tests.support.faulty.planted_raft:votes_twice"``. They are checked
against the invariants of the correct core.
"""

from collections.abc import Callable
from dataclasses import replace
from itertools import count
from random import Random

from leader.raft import RaftCore, RaftSettings, backend
from leader.raft.invariants import invariants
from leader.raft.reads import FollowerReads
from leader.v1 import raft_pb2
from replication.protocol import Backend, Effect, Instant, Membership, NodeId, Saved
from tests.support.faulty.broken_raft import (
    AcknowledgesBeforeCommit,
    CommitsAlone,
    CommitsOlderTerms,
    ReadsUnconfirmed,
    SendsBeforePersist,
    StaleReads,
    VotesTwice,
)

__all__ = ["invariants"]  # found by replication.running.simulation.invariants


class TruncatesMatchingEntries(RaftCore):
    """Truncates the log after the entries of a message, even without a conflict.

    A late copy of a short AppendEntries then undoes what a longer one brought, which this node has
    acknowledged (Raft figure 2, receiver rule 3: only "if an existing entry conflicts").
    """

    def _on_append_entries(self, sender: NodeId, append: raft_pb2.AppendEntries) -> None:
        replica = self.replica
        from_index = append.prev_log_index + len(append.entries) + 1
        if append.entries and replica.log.matches(append.prev_log_index, append.prev_log_term):
            from_index = max(from_index, replica.commit_index + 1)
            if from_index <= replica.log.last_index:
                replica.truncate(from_index)
        super()._on_append_entries(sender, append)


class LeadsUnelected(RaftCore):
    """Counts its own vote as a majority."""

    def _count_votes(self) -> None:
        assert self.candidacy is not None, "only a candidate counts votes"
        if self.candidacy.pre_vote:
            self._campaign(pre_vote=False)
        else:
            self._become_leader()


class AltersEntries(RaftCore):
    """Stores entries that differ from those the leader sent."""

    def _on_append_entries(self, sender: NodeId, append: raft_pb2.AppendEntries) -> None:
        altered = raft_pb2.AppendEntries()
        altered.CopyFrom(append)
        for number, data in enumerate(append.entries):
            entry = raft_pb2.Entry.FromString(data)
            if entry.HasField("put"):
                entry.put.value = self.replica.node.encode()
                altered.entries[number] = entry.SerializeToString()
        super()._on_append_entries(sender, altered)


class ForgetsItsTerm(RaftCore):
    """Restarts with its log, but in the term of its last entry and without its vote."""

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        self.replica.term = self.replica.log.last_term
        self.replica.vote = ""
        return effects


class ReusesReadIndexNumbers(RaftCore):
    """Numbers its ReadIndex requests from 1 after every restart.

    So a delayed response from before a restart confirms a later read (dissertation §6.4).
    """

    def start(self, now: Instant, saved: Saved) -> list[Effect]:
        effects = super().start(now, saved)
        self.requests.reads = FollowerReads(count(1))
        return effects


def _planted(core: Callable[[Membership, RaftSettings, Random], RaftCore], name: str) -> Backend:
    return replace(backend, name=f"raft-{name}", title=f"Raft ({name})", create=core)


votes_twice = _planted(VotesTwice, "votes-twice")
commits_older_terms = _planted(CommitsOlderTerms, "commits-older-terms")
sends_before_persist = _planted(SendsBeforePersist, "sends-before-persist")
cuts_what_matches = _planted(TruncatesMatchingEntries, "cuts-what-matches")
reads_unconfirmed = _planted(ReadsUnconfirmed, "reads-unconfirmed")
leads_unelected = _planted(LeadsUnelected, "leads-unelected")
alters_entries = _planted(AltersEntries, "alters-entries")
forgets_its_term = _planted(ForgetsItsTerm, "forgets-its-term")
reuses_read_numbers = _planted(ReusesReadIndexNumbers, "reuses-read-numbers")
acknowledges_before_commit = _planted(AcknowledgesBeforeCommit, "acknowledges-before-commit")
stale_reads = _planted(StaleReads, "stale-reads")
commits_alone = _planted(CommitsAlone, "commits-alone")
