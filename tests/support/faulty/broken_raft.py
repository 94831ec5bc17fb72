"""Raft cores with one well-known bug each, to show that simulation and analysis catch them.

Two are backends that the normal commands load:
``--leader tests.support.faulty.broken_raft:acknowledges_before_commit`` and
``--leader tests.support.faulty.broken_raft:stale_reads``, with the repository root on PYTHONPATH.
"""

from dataclasses import replace
from random import Random

from google.protobuf.message import Message

from leader.raft import RaftCore, RaftSettings, backend
from leader.raft.leader import Leader
from leader.raft.log import Index, Term
from leader.raft.reads import Keys
from leader.raft.state_machine import Outcome, build_write_response
from leader.v1 import raft_pb2
from replication.protocol import Effect, Instant, Membership, NodeId, Persist, RequestId
from replication.v1 import storage_pb2


class EarlyAckLeader(Leader):
    """Acknowledges what it has written itself, without waiting for a majority."""

    def flush(self, now_ns: int) -> None:
        super().flush(now_ns)
        for index, (request_id, command) in list(self._writes.items()):
            # The result of a compare-and-set is unknown until it is applied.
            if command is not storage_pb2.CompareAndSetRequest:
                del self._writes[index]
                response = build_write_response(
                    command, Outcome(self.term, index), self.replica.node
                )
                self.replica.reply(request_id, response)


class AcknowledgesBeforeCommit(RaftCore):
    """See ``EarlyAckLeader``. The acknowledged write is lost if no follower received it."""

    leader_type = EarlyAckLeader


class StaleReads(RaftCore):
    """Answers linearizable reads from its own state, leader or not, superseded or not."""

    def _submit_read(
        self,
        request_id: RequestId,
        keys: Keys,
        level: storage_pb2.Consistency.ValueType,
        deadline_ns: int,
    ) -> None:
        self.replica.reply(request_id, self.replica.read(keys))


class UnconfirmedLeader(Leader):
    """Answers reads at once, because it believes that it leads."""

    def submit_read(self, request_id: RequestId, keys: Keys, deadline_ns: int) -> None:
        self.replica.reply(request_id, self.replica.read(keys))


class ReadsUnconfirmed(RaftCore):
    """See ``UnconfirmedLeader``: a leader that was paused or isolated serves stale reads."""

    leader_type = UnconfirmedLeader


class QuorumlessLeader(Leader):
    """Counts its own copy as a majority."""

    def _advance_commit_index(self) -> None:
        for index, _, outcome in self.replica.commit(self.replica.log.handed_index):
            if index in self._writes:
                request_id, command = self._writes.pop(index)
                response = build_write_response(command, outcome, self.replica.node)
                self.replica.reply(request_id, response)


class CommitsAlone(RaftCore):
    """See ``QuorumlessLeader``."""

    leader_type = QuorumlessLeader


class CountingLeader(Leader):
    """Commits entries of earlier terms by counting copies (the bug in Raft figure 8)."""

    def may_commit(self, index: Index) -> bool:
        return True


class CommitsOlderTerms(RaftCore):
    """See ``CountingLeader``."""

    leader_type = CountingLeader


class VotesTwice(RaftCore):
    """Forgets its vote when it is asked again."""

    def _on_request_vote(
        self, candidate: NodeId, sender_term: Term, request: raft_pb2.RequestVote
    ) -> None:
        if self.leader is None and self.candidacy is None:
            self.replica.vote = ""
        super()._on_request_vote(candidate, sender_term, request)


class SendsBeforePersist(RaftCore):
    """Answers before its write is durable."""

    def receive(self, now: Instant, sender: NodeId, message: Message) -> list[Effect]:
        effects = super().receive(now, sender, message)
        return sorted(effects, key=lambda effect: isinstance(effect, Persist))


def _create_early_ack_core(membership: Membership, settings: RaftSettings, rng: Random) -> RaftCore:
    return AcknowledgesBeforeCommit(membership, settings, rng)


def _create_stale_read_core(
    membership: Membership, settings: RaftSettings, rng: Random
) -> RaftCore:
    return StaleReads(membership, settings, rng)


acknowledges_before_commit = replace(
    backend,
    name="raft-acknowledges-before-commit",
    title="Raft, broken",
    create=_create_early_ack_core,
)
stale_reads = replace(
    backend, name="raft-stale-reads", title="Raft, broken", create=_create_stale_read_core
)
