"""Leader election: the candidate's vote count, and the rules for voting (Raft §5.2, §5.4.1)."""

from leader.raft.membership import Tally
from leader.raft.replica import Replica
from leader.v1 import raft_pb2
from replication.protocol import NodeId
from replication.v1 import event_pb2


class Candidacy:
    """One round of voting as seen by the candidate, which votes for itself.

    With pre-vote (dissertation §9.6), an election has two rounds. The first round asks "would you
    vote for me in the next term?" and changes no node's state. Only a node that would win starts
    the new term and requests real votes, so a node that returns from a partition does not depose a
    healthy leader.

    Requests are repeated every heartbeat until they are answered (Raft §5.1), so that a lost
    message does not cost an election timeout.
    """

    def __init__(
        self, replica: Replica, pre_vote: bool, now_ns: int, transfer: bool = False
    ) -> None:
        self._replica = replica
        self._transfer = transfer  # the leader asked for this election
        self.pre_vote = pre_vote
        self.campaign_term = replica.term + 1 if pre_vote else replica.term
        # Does not count if this node is not a voter. It may still have to lead, to finish a change.
        self._votes: dict[NodeId, bool] = {replica.node: True}
        self.repeat_due_ns = now_ns

    def request_votes(self, now_ns: int) -> None:
        """Send a vote request to every voter that has not responded yet."""
        log = self._replica.log
        request = raft_pb2.RaftMessage(
            term=self._replica.term,
            request_vote=raft_pb2.RequestVote(
                campaign_term=self.campaign_term,
                pre_vote=self.pre_vote,
                last_log_index=log.last_index,
                last_log_term=log.last_term,
                transfer=self._transfer,
            ),
        )
        for peer in self._replica.configuration.all_voters:
            if peer not in self._votes:
                self._replica.send(peer, request)
        self.repeat_due_ns = now_ns + self._replica.settings.heartbeat_ns

    def record_vote(self, voter: NodeId, result: raft_pb2.RequestVoteResult) -> None:
        """Record a voter's response, unless it belongs to another round of voting.

        A later refusal does not cancel a vote that was already granted.
        """
        if (result.campaign_term, result.pre_vote) == (self.campaign_term, self.pre_vote):
            self._votes[voter] = result.granted or self._votes.get(voter, False)

    def tally(self) -> Tally:
        return self._replica.configuration.tally(self._votes)


def may_vote(replica: Replica, candidate: NodeId, request: raft_pb2.RequestVote) -> bool:
    """Return whether this node may grant its vote to ``candidate``.

    A node votes once per term (Raft §5.2). It votes only for a candidate whose log is at least as
    up-to-date as its own, so that the leader has every committed entry (Raft §5.4.1). The caller
    must already have rejected requests from older terms.
    """
    assert request.campaign_term >= replica.term, (
        "requests from older terms must be rejected earlier"
    )
    if request.campaign_term == replica.term and replica.vote not in ("", candidate):
        return False
    return replica.log.is_up_to_date(request.last_log_index, request.last_log_term)


def send_vote(
    replica: Replica, candidate: NodeId, request: raft_pb2.RequestVote, granted: bool
) -> None:
    """Reply to a vote request. A granted vote must have been persisted (``Replica.set_term``)."""
    if granted:
        replica.counters.votes_granted += 1
    else:
        replica.counters.votes_refused += 1
    vote = event_pb2.VoteCast(
        term=request.campaign_term, candidate=candidate, granted=granted, pre_vote=request.pre_vote
    )
    replica.emit_event(event_pb2.Event(vote_cast=vote))
    result = raft_pb2.RequestVoteResult(
        campaign_term=request.campaign_term, pre_vote=request.pre_vote, granted=granted
    )
    replica.send(candidate, raft_pb2.RaftMessage(term=replica.term, request_vote_result=result))
