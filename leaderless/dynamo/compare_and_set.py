"""Compare-and-set and linearizable reads: the proposers of Paxos. ``paxos`` has the acceptors.

An attempt prepares a ballot at the N replicas of the key, whose promises include their state. If a
majority promises and no proposal is unfinished, the merge of these states is the last chosen value.
The condition is checked against it; if it holds, the new value is proposed. An unfinished proposal
is completed first, since it may have been chosen (Paxos Made Simple, §2.2). A rejected proposer
backs off for a random time and tries again.

A value that a majority has accepted is chosen, but not yet visible to plain reads. So it is then
replicated like any other write: the client is answered once enough replicas have stored it, and the
others get hints. A read or a failed condition also waits for this if too few replicas have stored
the value that it is based on.

An operation that was never proposed has no effect. If its proposal was rejected and no later one
was chosen, another node may still complete it, and the outcome is unknown. Each proposal lists the
last write of each client, so a completed write is recognised even after it was overwritten.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from enum import Enum, auto
from random import Random
from typing import Final

from leaderless.dynamo.node import Node
from leaderless.dynamo.paxos import APPLIED_MAX, NO_BALLOT, Acceptors, Rank, rank
from leaderless.dynamo.quorum import Answer, ChosenWrite, Conditional, Need, Origin, need
from leaderless.dynamo.reads import merge_answers
from leaderless.dynamo.ring import NOBODY, Targets
from leaderless.dynamo.writes import Writes
from leaderless.v1 import dynamo_pb2
from replication.errors import Conflict, Indefinite, Overloaded, QuorumTimeout
from replication.protocol import Instant, NodeId
from replication.v1 import event_pb2, storage_pb2
from replication.values.counters_and_sets import shown
from replication.values.versions import Siblings, Version, decode, encode, encode_context

BACKOFF_MIN_NS: Final = 5_000_000
BACKOFF_MAX_NS: Final = 160_000_000


class _Phase(Enum):
    WAIT = auto()  # until the next attempt
    PREPARE = auto()
    PROPOSE = auto()


@dataclass(slots=True)
class _Round:
    """The state of one operation across all its attempts."""

    origin: Origin
    body: Conditional
    deadline_ns: int
    replicas: tuple[NodeId, ...] = ()  # the acceptors of this attempt
    phase: _Phase = _Phase.WAIT
    due_ns: int = 0  # of the next attempt in WAIT, otherwise of the next retransmission
    request: dynamo_pb2.Paxos | None = None  # of this phase
    attempts: int = 0
    number: int = 0  # of this attempt
    ballot: Rank = NO_BALLOT
    seen: Rank = NO_BALLOT  # the greatest ballot of another proposer
    promises: dict[NodeId, dynamo_pb2.Promise] = field(default_factory=dict)
    granted: list[NodeId] = field(default_factory=list)  # in this phase
    refused: list[NodeId] = field(default_factory=list)
    proposal: dynamo_pb2.Proposal = field(default_factory=dynamo_pb2.Proposal)
    own: bool = False  # the proposal is this operation's own
    proposed: Rank = NO_BALLOT  # the last ballot in which its own write was proposed

    @property
    def majority(self) -> int:
        return len(self.replicas) // 2 + 1


class Proposers:
    """Paxos proposer for the conditional operations that this node coordinates."""

    def __init__(self, node: Node, acceptors: Acceptors, writes: Writes, rng: Random) -> None:
        self._node = node
        self._acceptors = acceptors
        self._writes = writes
        self._rng = rng
        self._rounds: dict[int, _Round] = {}  # by the number of the attempt
        self._waiting: list[_Round] = []
        self._mixed: set[str] = set()  # keys already reported

    def perform(self, now: Instant, origin: Origin, body: Conditional, deadline_ns: int) -> None:
        """Begin an operation on a key that this node is a replica of."""
        timeout_ns = now.monotonic_ns + self._timeout_ns(body)
        self._prepare(now, _Round(origin, body, min(deadline_ns, timeout_ns)))

    def ring_changed(self, now: Instant) -> None:
        """Restart all attempts, since their keys may have other acceptors now."""
        for round_ in list(self._rounds.values()):
            self._wait(round_, now.monotonic_ns)

    def _timeout_ns(self, body: Conditional) -> int:
        settings = self._node.settings
        is_read = isinstance(body, storage_pb2.GetRequest)
        return settings.read_timeout_ns if is_read else settings.write_timeout_ns

    def plain_write(self, key: str) -> None:
        """Note an unconditional write, and warn if ``key`` also has conditional ones."""
        if self._acceptors.knows(key):
            self._tell_mixed(key)

    def _tell_mixed(self, key: str) -> None:
        if key not in self._mixed:
            self._mixed.add(key)
            self._node.observe(event_pb2.WritesMixed(key=key))

    # Time.

    def wake(self, now: Instant) -> None:
        """Begin attempts that are due, and give up overdue operations."""
        now_ns = now.monotonic_ns
        waiting, self._waiting = self._waiting, []
        for round_ in waiting:
            if now_ns >= round_.deadline_ns:
                self._expire(round_)
            elif now_ns >= round_.due_ns:
                self._prepare(now, round_)
            else:
                self._waiting.append(round_)
        for number, round_ in list(self._rounds.items()):
            if now_ns >= round_.deadline_ns:
                del self._rounds[number]
                self._expire(round_)
            elif now_ns >= round_.due_ns:
                self._node.counters["retransmissions"] += self._send(now_ns, round_)

    def wake_at(self) -> int | None:
        """Return when ``wake`` next has something to do."""
        if not self._waiting and not self._rounds:
            return None
        rounds = (*self._waiting, *self._rounds.values())
        return min(min(round_.due_ns, round_.deadline_ns) for round_ in rounds)

    def _expire(self, round_: _Round) -> None:
        if round_.proposed != NO_BALLOT or isinstance(round_.body, storage_pb2.GetRequest):
            self._finish(round_, QuorumTimeout(len(round_.granted), round_.majority))
        else:
            # It was never proposed, so no other node can complete it.
            text = f"gave up after {round_.attempts} ballots: contention on the key, or no majority"
            self._finish(round_, Overloaded(text))

    def _retry_later(self, now: Instant, round_: _Round) -> None:
        """Back off exponentially with jitter, so that one of two duelling proposers wins."""
        self._node.counters["ballots_lost"] += 1
        backoff_max_ns = min(BACKOFF_MAX_NS, BACKOFF_MIN_NS << min(round_.attempts, 8))
        self._wait(
            round_, now.monotonic_ns + self._rng.randint(backoff_max_ns // 4, backoff_max_ns)
        )

    def _wait(self, round_: _Round, due_ns: int) -> None:
        del self._rounds[round_.number]
        round_.phase, round_.due_ns = _Phase.WAIT, due_ns
        self._waiting.append(round_)

    # The phases.

    def _prepare(self, now: Instant, round_: _Round) -> None:
        """Start a new attempt: send a prepare request with a higher ballot (phase 1a)."""
        key, ring = round_.body.key, self._node.ring
        round_.replicas = ring.preference(key)
        moving = ring.moving(key) not in ((), round_.replicas)
        if moving or self._node.name not in round_.replicas:
            if round_.proposed == NO_BALLOT:
                text = "the key is moving to other nodes: retry after the transfer ends"
                self._finish(round_, Overloaded(text))
            else:
                self._expire(round_)
            return
        round_.attempts += 1
        round_.promises = {}
        self._enter(round_, _Phase.PREPARE)
        above = max(round_.seen, self._acceptors.promised(key))
        round_.ballot = above[0] + 1, self._node.actor
        ballot = dynamo_pb2.Ballot(round=round_.ballot[0], actor=self._node.actor)
        self._ask(now, round_, dynamo_pb2.Paxos(prepare=ballot))

    def _propose(self, now: Instant, round_: _Round, proposal: dynamo_pb2.Proposal) -> None:
        """Ask the acceptors to accept ``proposal`` (phase 2a)."""
        self._enter(round_, _Phase.PROPOSE)
        proposal.ballot.round, proposal.ballot.actor = round_.ballot
        round_.proposal = proposal
        if round_.own:
            round_.proposed = round_.ballot
        self._ask(now, round_, dynamo_pb2.Paxos(propose=proposal))

    def _enter(self, round_: _Round, phase: _Phase) -> None:
        self._rounds.pop(round_.number, None)
        round_.number, round_.phase = next(self._node.numbers), phase
        round_.granted, round_.refused = [], []
        self._rounds[round_.number] = round_

    def _ask(self, now: Instant, round_: _Round, message: dynamo_pb2.Paxos) -> None:
        message.number, message.key = round_.number, round_.body.key
        round_.request = message
        self._send(now.monotonic_ns, round_)
        self._take(now, self._node.name, self._acceptors.answer(message))

    def _send(self, now_ns: int, round_: _Round) -> int:
        """Send this phase's request to the acceptors that have not answered; return how many.

        An acceptor refuses a prepare that it has granted before, so a lost promise costs a ballot.
        """
        node = self._node
        answered = (node.name, *round_.granted, *round_.refused)
        silent = [replica for replica in round_.replicas if replica not in answered]
        for replica in silent:
            node.outbox.send(replica, dynamo_pb2.DynamoMessage(paxos=round_.request))
        round_.due_ns = round_.deadline_ns
        if node.settings.retransmit_ns and silent and node.may_work_in_the_background():
            round_trip_ns = min(node.replica_times.shortest_ns(now_ns, peer) for peer in silent)
            round_.due_ns = now_ns + max(node.settings.retransmit_ns, 2 * round_trip_ns)
        return len(silent)

    # Messages.

    def receive(self, now: Instant, sender: NodeId, message: dynamo_pb2.Paxos) -> None:
        """Handle a request as an acceptor, or an acceptor's reply as a proposer."""
        if message.WhichOneof("step") in ("prepare", "propose"):
            if self._node.name not in self._node.ring.preference(message.key):
                return  # only the key's replicas are its acceptors
            answer = self._acceptors.answer(message)
            self._node.outbox.send(sender, dynamo_pb2.DynamoMessage(paxos=answer))
        else:
            self._take(now, sender, message)

    def _take(self, now: Instant, sender: NodeId, message: dynamo_pb2.Paxos) -> None:
        round_ = self._rounds.get(message.number)
        if round_ is None or sender in round_.granted or sender in round_.refused:
            return
        match message.WhichOneof("step"):
            case "promise" if round_.phase is _Phase.PREPARE:
                verdict = message.promise.verdict
                round_.promises[sender] = message.promise
                then: Callable[[Instant, _Round], None] = self._promised
            case "accepted" if round_.phase is _Phase.PROPOSE:
                verdict, then = message.accepted, self._accepted
            case _:
                return
        if not verdict.granted:
            round_.refused.append(sender)
            round_.seen = max(round_.seen, rank(verdict.promised))
            if not self._may_win(round_):
                self._retry_later(now, round_)
            return
        round_.granted.append(sender)
        if len(round_.granted) == round_.majority:
            then(now, round_)

    def _may_win(self, round_: _Round) -> bool:
        """Return whether the ballot can still win a majority without the dead nodes."""
        alive = [replica for replica in round_.replicas if self._node.alive(replica)]
        possible = {*round_.granted, *alive}.difference(round_.refused)
        return len(possible) >= round_.majority

    def _promised(self, now: Instant, round_: _Round) -> None:
        """After phase 1: complete an unfinished proposal, or build on the last chosen value."""
        promises = [round_.promises[replica] for replica in round_.granted]
        chosen = max(
            (proposal.committed for proposal in promises),
            key=lambda proposal: rank(proposal.ballot),
        )
        unfinished = max(
            (proposal.accepted for proposal in promises), key=lambda proposal: rank(proposal.ballot)
        )
        round_.own = False
        if rank(unfinished.ballot) > rank(chosen.ballot):
            proposal = dynamo_pb2.Proposal()
            proposal.CopyFrom(unfinished)
            self._propose(now, round_, proposal)
            return
        siblings = merge_answers(
            {replica: round_.promises[replica].siblings for replica in round_.granted},
            decode,
            self._node.versioning,
        )
        if isinstance(round_.body, storage_pb2.GetRequest):
            answer: Answer | None = self._read(round_, siblings)
        else:
            answer = self._judge(round_, round_.body, siblings, chosen)
        if answer is None:
            assert isinstance(round_.body, storage_pb2.CompareAndSetRequest), "reads never propose"
            round_.own = True
            version = self._version(now, round_.body, siblings)
            write, _ = self._node.versioning.accept(siblings, version, siblings.vector)
            proposal = dynamo_pb2.Proposal(
                siblings=encode(write), applied=_with_applied(chosen.applied, round_.body.write_id)
            )
            self._propose(now, round_, proposal)
        elif not isinstance(answer, storage_pb2.CompareAndSetResponse) and all(
            rank(promise.committed.ballot) == rank(chosen.ballot) for promise in promises
        ):
            self._finish(round_, answer)
        else:
            self._settle(now, round_, siblings, chosen, answer)

    def _judge(
        self,
        round_: _Round,
        body: storage_pb2.CompareAndSetRequest,
        siblings: Siblings,
        chosen: dynamo_pb2.Proposal,
    ) -> Answer | None:
        """Check the condition against ``siblings``; return the answer, or None to propose."""
        if siblings.versions and not chosen.ballot.round:
            self._tell_mixed(body.key)
        last = _last_of(chosen.applied, body.write_id.client_id)
        if last == body.write_id.sequence:
            return storage_pb2.CompareAndSetResponse()
        if last > body.write_id.sequence:
            text = f"write {last} of this client is newer: this one is late or was applied long ago"
            return Indefinite("UNKNOWN", text)
        refusal = _mismatch(body, siblings)
        if refusal is not None and round_.proposed > rank(chosen.ballot):
            # No later proposal was chosen, so another node may still complete the previous one.
            text = "the key holds another value, but the proposed write may still take effect"
            return Indefinite("UNKNOWN", text)
        return refusal

    def _accepted(self, now: Instant, round_: _Round) -> None:
        """After phase 2: commit the proposal, which a majority has accepted."""
        proposal, key = round_.proposal, round_.body.key
        siblings = decode(proposal.siblings)
        ((dot, version),) = siblings.versions.items()
        if round_.own:
            self._node.merge_new(key, siblings, proposal.siblings, dot)
            self._settle(now, round_, siblings, proposal, storage_pb2.CompareAndSetResponse())
            return
        self._learn(key, siblings, proposal)
        self._node.observe(event_pb2.ProposalRecovered(key=key, write_id=version.write_id))
        self._node.counters["proposals_recovered"] += 1
        self._prepare(now, round_)

    def _learn(
        self, key: str, siblings: Siblings, proposal: dynamo_pb2.Proposal
    ) -> dynamo_pb2.Proposal:
        """Store the chosen value locally; return the proposal without its siblings."""
        chosen = dynamo_pb2.Proposal(ballot=proposal.ballot, applied=proposal.applied)
        self._node.merge(key, siblings, encode(siblings))
        self._acceptors.learn(key, chosen)
        return chosen

    def _settle(
        self,
        now: Instant,
        round_: _Round,
        siblings: Siblings,
        proposal: dynamo_pb2.Proposal,
        answer: Answer,
    ) -> None:
        """Answer once enough replicas have stored the value that the answer is based on.

        Only then is the value visible to plain reads and safe from the loss of a disk.
        """
        del self._rounds[round_.number]
        key = round_.body.key
        chosen = self._learn(key, siblings, proposal)
        quorum = Need(round_.majority, round_.majority)
        if isinstance(answer, storage_pb2.CompareAndSetResponse):
            quorum = need(round_.body, self._node.settings)
        write = ChosenWrite(key, siblings, chosen, answer)
        self._writes.settle(now, round_.origin, write, quorum, round_.deadline_ns)

    def _version(
        self, now: Instant, body: storage_pb2.CompareAndSetRequest, held: Siblings
    ) -> Version:
        node = self._node
        actor, counter = node.next_dot(body.key, held.vector)
        # Each attempt is a separate write: two proposals must not share a dot.
        node.forgotten[body.key] = counter
        # Ballots decide which write is later, and the timestamps must agree with them.
        newest_ns = held.newest_ns()
        timestamp_ns = node.versioning.timestamp_ns(now.wall_ns, newest_ns)
        return Version(
            value=body.value,
            write_id=body.write_id,
            dot=storage_pb2.Dot(actor=actor, counter=counter),
            timestamp_ns=timestamp_ns and max(timestamp_ns, newest_ns + 1),
        )

    # Answers to clients.

    def _read(self, round_: _Round, siblings: Siblings) -> storage_pb2.GetResponse:
        targets = Targets(round_.replicas, round_.replicas, NOBODY)
        return storage_pb2.GetResponse(
            versions=shown(siblings),
            context=encode_context(round_.body.key, siblings.seen),
            served=self._node.served(round_.granted, targets),
        )

    def _finish(self, round_: _Round, answer: Answer) -> None:
        self._rounds.pop(round_.number, None)
        self._node.answer(round_.origin, answer)


def _mismatch(body: storage_pb2.CompareAndSetRequest, held: Siblings) -> Conflict | None:
    """Return why the condition does not hold, None if it does."""
    live = [version for version in shown(held) if not version.tombstone]
    if len(live) > 1:
        return Conflict(f"the key has {len(live)} siblings: resolve with a normal put")
    if not body.HasField("expected"):
        return Conflict("the key exists") if live else None
    if not live:
        return Conflict("the key is missing")
    return None if live[0].value == body.expected else Conflict("the key holds another value")


def _last_of(applied: Iterable[storage_pb2.WriteId], client_id: str) -> int:
    """Return the sequence of the client's last applied write, 0 for none."""
    return max(
        (write_id.sequence for write_id in applied if write_id.client_id == client_id), default=0
    )


def _with_applied(
    applied: Iterable[storage_pb2.WriteId], write_id: storage_pb2.WriteId
) -> list[storage_pb2.WriteId]:
    """Return the bounded list of each client's last write, updated with ``write_id``."""
    others = [entry for entry in applied if entry.client_id != write_id.client_id]
    return [*others[-(APPLIED_MAX - 1) :], write_id]
