"""Recovery: a replica decides an instance that its coordinator left unfinished (figure 5).

It starts a higher ballot and collects the votes of a quorum. If one of them has accepted a value,
it continues as in Paxos. Otherwise the instance can only have been committed on the fast path, with
the dependencies that its coordinator proposed. If the votes rule that out, the value is a no-op.

If they do not, the proposal cannot simply be committed: perhaps it was not, and a conflicting
instance has been committed without either depending on the other. So the quorum *validates* it by
looking for such instances. Without any, the proposal is safe. A committed one proves that the
proposal was not committed, so a no-op is safe. For uncommitted ones, the recovery waits.
"""

from collections import deque
from collections.abc import Collection
from dataclasses import dataclass, field

from leaderless.epaxos.acceptor import find_invalidating
from leaderless.epaxos.coordinator import Coordinator, Round
from leaderless.epaxos.instances import (
    ACCEPTED,
    PRE_ACCEPTED,
    Batch,
    Instance,
    InstanceId,
    Vector,
    includes,
    split_id,
    union,
)
from leaderless.epaxos.quorums import next_ballot
from leaderless.epaxos.replica import BACKOFF_FACTOR_MAX, Replica
from leaderless.v1 import epaxos_pb2
from leaderless.v1.epaxos_pb2 import EPaxosMessage


@dataclass(slots=True)
class _Validation:
    """A recovery from its validation phase on."""

    ballot: int
    votes: dict[int, epaxos_pb2.Vote]  # of the quorum, by replica
    supporters: int  # of them, those that pre-accepted the proposed dependencies: |Rmax|
    undecided: set[InstanceId] = field(default_factory=set)  # the instances that it waits for


@dataclass(slots=True)
class _Schedule:
    """When this replica may start its next ballot for an instance."""

    ballot: int = 0  # the highest seen
    due_ns: int = 0
    factor: int = 1


class Recovery:
    """Decides which instances this replica recovers, and runs their ballots up to ``Accept``."""

    def __init__(self, replica: Replica, coordinator: Coordinator) -> None:
        self._replica = replica
        self._coordinator = coordinator
        self._validations: dict[InstanceId, _Validation] = {}
        self._schedules: dict[InstanceId, _Schedule] = {}
        self._supported: set[InstanceId] = set()  # waiting, with more than the fewest supporters
        self._highest: deque[tuple[int, Vector]] = deque()  # ``Log.highest`` at recent ticks
        self._overdue: Vector = (0,) * replica.quorums.n  # known to exist for the timeout

    # When to recover.

    def tick(self) -> None:
        """Start a ballot for each overdue instance for which this replica is responsible."""
        replica, log, peers = self._replica, self._replica.log, self._replica.peers
        self._highest.append((replica.now_ns, tuple(log.highest)))
        while self._highest[0][0] <= replica.now_ns - replica.settings.recovery_timeout_ns:
            self._overdue = self._highest.popleft()[1]
        self._schedules = {i: s for i, s in self._schedules.items() if i not in log.committed}
        self._supported = {i for i in self._supported if i not in log.committed}
        reported = (peers.by_index[i].committed for i in peers.connected)
        fetchable = union([log.committed.prefix, *reported])
        for index in filter(peers.is_responsible_for, range(replica.quorums.n)):
            # A replica knows at once which of its own instances a restart has interrupted.
            last = log.highest[index] if index == replica.index else self._overdue[index]
            for instance_id in log.committed.missing(index, last, replica.settings.recoveries_max):
                instance = log.open(instance_id)
                assert instance is not None, "an uncommitted instance is not truncated"
                if not includes(fetchable, instance_id) and self._is_due(instance):
                    self.start(instance)

    def on_peer_connected(self) -> None:
        """Stop waiting for earlier ballots: a restart or a partition may have ended them."""
        for schedule in self._schedules.values():
            schedule.due_ns, schedule.factor = 0, 1

    def _is_due(self, instance: Instance) -> bool:
        replica = self._replica
        connected = replica.peers.connected
        round_ = self._coordinator.rounds.get(instance.id)
        if round_ is not None and not round_.request.HasField("waiting"):
            # Any quorum can finish a round, except that a validation needs its own.
            return round_.request.HasField("validate") and any(
                index not in round_.answers and index not in connected for index in round_.receivers
            )
        if round_ is None and instance.ballot % replica.quorums.n not in connected:
            return True  # no other replica is running the highest ballot
        schedule = self._schedules.setdefault(instance.id, _Schedule())
        if instance.ballot > schedule.ballot:
            self._postpone(instance.id, instance.ballot)
        return replica.now_ns >= schedule.due_ns

    def _postpone(self, instance_id: InstanceId, ballot: int) -> None:
        """Give ``ballot`` time to finish: a random time, and longer than the one before it."""
        replica = self._replica
        schedule = self._schedules.setdefault(instance_id, _Schedule())
        wait_ns = schedule.factor * replica.settings.recovery_timeout_ns
        schedule.due_ns = replica.now_ns + replica.rng.randint(wait_ns // 2, wait_ns)
        schedule.ballot, schedule.factor = ballot, min(2 * schedule.factor, BACKOFF_FACTOR_MAX)

    # The phases of a ballot.

    def start(self, instance: Instance) -> None:
        """Start a new ballot for an uncommitted instance (lines 43-45)."""
        replica = self._replica
        ballot = next_ballot(instance.ballot, replica.index, replica.quorums.n)
        replica.join_ballot(instance, ballot)  # durably, so that it is never used again
        replica.counters.recoveries_started += 1
        self._postpone(instance.id, ballot)
        request = EPaxosMessage(recover=epaxos_pb2.Recover(instance=instance.id, ballot=ballot))
        everyone = range(replica.quorums.n)
        self._coordinator.begin_round(instance, ballot, replica.now_ns, request, everyone)

    def on_recover_ok(self, sender: int, answer: epaxos_pb2.RecoverOk) -> None:
        """Choose a value from the votes of a quorum, or validate the proposal (lines 50-60)."""
        replica = self._replica
        round_ = self._coordinator.current_round(
            answer.instance, answer.vote.ballot, "recover", "validate", "waiting"
        )
        if round_ is None:
            return
        instance = round_.instance
        if instance.batch is None and answer.batch:
            replica.learn_batch(instance, Batch(answer.batch))
        if not round_.request.HasField("recover"):
            # A vote from outside the quorum may settle what the validation cannot (lines 69-80).
            quorum_votes = self._validations[instance.id].votes
            self._decide_by_votes(round_, quorum_votes | {sender: answer.vote})
            return
        votes = round_.answers
        votes[sender] = answer.vote
        if len(votes) < replica.quorums.slow or self._decide_by_votes(round_, votes):
            return
        proposed = instance.batch.dependencies if instance.batch else None
        supporters = sum(
            vote.phase == PRE_ACCEPTED and tuple(vote.dependencies) == proposed
            for vote in votes.values()
        )
        if supporters < replica.quorums.overlap:
            self._abort(round_)  # a fast quorum would have left more
            return
        assert instance.batch is not None, "a supporter has sent the batch"
        self._validations[instance.id] = _Validation(round_.ballot, votes, supporters)
        validate = epaxos_pb2.Validate(
            instance=instance.id, ballot=round_.ballot, batch=instance.batch.data
        )
        self._next_round(round_, EPaxosMessage(validate=validate), list(votes))

    def _decide_by_votes(self, round_: Round, votes: dict[int, epaxos_pb2.Vote]) -> bool:
        """Go on to ``Accept`` if a quorum's ``votes`` determine the value; return whether so."""
        accepted = [vote for vote in votes.values() if vote.phase == ACCEPTED]
        if accepted:
            latest = max(accepted, key=lambda vote: vote.accepted_ballot)
            self._coordinator.accept(round_, latest.noop, tuple(latest.dependencies))
        elif split_id(round_.instance.id)[0] in votes:
            # Only the coordinator commits on the fast path. It has not, and now it never will.
            self._abort(round_)
        else:
            return False
        return True

    def on_validate_ok(self, sender: int, answer: epaxos_pb2.ValidateOk) -> None:
        """Decide or wait, once the whole quorum has validated the proposal (lines 61-68)."""
        replica = self._replica
        round_ = self._coordinator.current_round(answer.instance, answer.ballot, "validate")
        if round_ is None:
            return
        validation = self._validations[answer.instance]
        round_.answers[sender] = answer
        validation.undecided.update(answer.undecided)
        # With the fewest supporters, a fast quorum would include every replica outside this quorum.
        # Such a replica confirmed the proposal, so its own later instances would depend on it.
        contradicted = validation.supporters == replica.quorums.overlap and any(
            split_id(other_id)[0] not in validation.votes for other_id in answer.undecided
        )
        if answer.invalidated or contradicted:
            self._abort(round_)
        elif len(round_.answers) < len(validation.votes):
            return
        elif not validation.undecided:
            self._accept_proposal(round_)
        else:
            for other_id in validation.undecided:
                replica.log.note(other_id)
            waiting = epaxos_pb2.Waiting(instance=answer.instance, supporters=validation.supporters)
            self._next_round(round_, EPaxosMessage(waiting=waiting), range(replica.quorums.n))

    def on_waiting(self, waiting: epaxos_pb2.Waiting) -> None:
        if waiting.supporters > self._replica.quorums.overlap:
            self._supported.add(waiting.instance)

    def resume_waiting(self) -> None:
        """Finish the recoveries whose wait for other instances is over (lines 69-80)."""
        replica = self._replica
        for instance_id, validation in list(self._validations.items()):
            round_ = self._coordinator.current_round(
                instance_id, validation.ballot, "validate", "waiting"
            )
            if round_ is None:
                del self._validations[instance_id]
            elif round_.request.HasField("waiting"):
                invalidated, _ = find_invalidating(replica, round_.instance)
                # Two recoveries may wait for each other. If the other has so many supporters, every
                # fast quorum includes a replica that saw it first, and so did not confirm this one.
                if invalidated or not validation.undecided.isdisjoint(self._supported):
                    self._abort(round_)
                elif all(other_id in replica.log.committed for other_id in validation.undecided):
                    self._accept_proposal(round_)

    def _next_round(
        self, round_: Round, request: EPaxosMessage, receivers: Collection[int]
    ) -> None:
        self._coordinator.begin_round(
            round_.instance, round_.ballot, round_.started_ns, request, receivers
        )

    def _accept_proposal(self, round_: Round) -> None:
        batch = round_.instance.batch
        assert batch is not None, "a validated proposal is known"
        self._coordinator.accept(round_, False, batch.dependencies)

    def _abort(self, round_: Round) -> None:
        """Propose a no-op. The coordinator, if it is alive, will submit the commands again."""
        self._coordinator.accept(round_, True, ())
