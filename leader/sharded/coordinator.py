"""Cross-range transactions: two-phase commit between Raft groups.

A transaction within one range is a single entry of its log. Across ranges:

1. The leader of the range with the first key is the *coordinator*. It asks the other ranges to
   *prepare*, one at a time, from the last key to the first.
2. A prepare is an entry in the participant's log. Applying it locks the keys if their checks pass,
   and stores the pending writes. If a key is already locked, the prepare waits.
3. The coordinator then appends the *decision* to the log of its own range. That entry also executes
   this range's part, like a single-range transaction. Only then does the client get a reply.
4. The decision is resent until each participant has written and unlocked its keys. Then it is
   deleted.
5. On every heartbeat, a range with locked keys asks the coordinator for the decision. If there is
   none and none can be made any more, the keys are unlocked.

*Atomicity.* Prepares and decisions are in Raft logs, so neither is lost. Only the leader that began
a transaction decides it, and only in that term. A later leader has all decisions of earlier terms:
a transaction without one was never committed, so aborts need no log entry ("presumed abort": Mohan,
Lindsay and Obermarck 1986).

*Isolation.* A transaction takes effect when it is decided. Around that moment its other keys are
locked, for readers too, so no client sees a partial result. A cross-range read works the same way,
with a linearizable read in place of the decision: it proves that the coordinator was still leader
after the last key was locked, so no lock had been released.

*No deadlock or blocking.* A transaction that holds a lock waits only for smaller keys, so some
transaction can always proceed. A failed coordinator is replaced by an election, and the new leader
knows the outcome. (Gray and Lamport, "Consensus on Transaction Commit", 2006, section 2: two-phase
commit blocks without such a successor.)

*Exactly once.* The decision is a client write in the first key's range, which detects a retry as a
duplicate (dissertation §6.3). A late message may lock keys again for a finished transaction. So
each lock carries the index of its entry, a decision lists its locks, and all other locks are
released.

On a split, a lock moves with its key. Decisions stay in the range that the transaction ID names.
Spanner (OSDI 2012, section 4.2.1) does this between Paxos groups; CockroachDB and TiKV do it
between Raft groups. They also keep old versions (MVCC), so that reads need no locks.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from leader.raft.log import Index
from leader.sharded.group import Group
from leader.sharded.groups import Groups
from leader.sharded.locks import Locked, Name, all_keys, name_of, step_of
from leader.sharded.messaging import Letters
from leader.v1.sharded_pb2 import Lock, RangeCommand, Transaction
from replication.errors import NotLeader, OperationError, Overloaded
from replication.protocol import NodeId, Reply, Request, RequestId, Response
from replication.v1 import storage_pb2


class Ask(Protocol):
    """Submits a request to a group; ``extension`` is added to its log entry."""

    def __call__(
        self, group: Group, request_id: RequestId, request: Request, extension: bytes = b""
    ) -> None: ...


@dataclass(slots=True)
class Attempt:
    """A cross-range transaction that this node coordinates."""

    group: Group
    name: Name
    request: Request
    body: storage_pb2.TransactRequest
    locks: dict[str, Lock] = field(default_factory=dict)
    reads: dict[str, storage_pb2.Version] = field(default_factory=dict)
    conflict_key: str = ""  # key whose check failed in another range
    closing: bool = False  # submitted to the coordinator's own range, which will reply
    decided_at: Index | None = None  # log index of the decision

    @property
    def leads(self) -> bool:
        """Whether this node is still leader in the term in which the transaction began."""
        leader = self.group.core.leader
        return leader is not None and leader.term == self.name[1]

    @property
    def open(self) -> bool:
        """Whether the transaction can still be decided."""
        applied_index = self.group.machine.applied_index
        return self.leads and (self.decided_at is None or applied_index < self.decided_at)

    @property
    def missing(self) -> list[str]:
        """The keys of other ranges that are not locked yet, in order."""
        keys = self.group.keys
        assert keys is not None, "a leader has the state of its group"
        return [key for key in all_keys(self.body) if key not in keys and key not in self.locks]

    def step(self, kind: Transaction.Step.ValueType) -> Transaction:
        """Return a step for all keys of other ranges."""
        missing = (Lock(key=key) for key in self.missing)
        return step_of(self.name, kind, [*self.locks.values(), *missing])


class Coordinator:
    """Coordinates the cross-range transactions whose first key is in a range this node leads."""

    def __init__(self, groups: Groups, letters: Letters, heartbeat_ns: int, ask: Ask) -> None:
        self._groups = groups
        self._letters = letters
        self._heartbeat_ns = heartbeat_ns
        self._ask = ask
        self._attempts: dict[RequestId, Attempt] = {}

    # Client requests.

    def begin(self, request_id: RequestId, request: Request) -> None:
        """Start or resume a client's transaction."""
        attempt = self._attempts.get(request_id)
        if attempt is not None:
            self._go_on(attempt)
            return
        body, groups = request.body, self._groups
        assert isinstance(body, storage_pb2.TransactRequest), "the request must be a transaction"
        keys = all_keys(body)
        group = groups.of(keys[0])
        for key in keys:
            if groups.of(key) is group:
                group.load.note(key)
        key_range = group.keys  # may end before a range that this node does not know
        if groups.of(keys[-1]) is group and (key_range is None or keys[-1] in key_range):
            self._ask(group, request_id, _reading(request, body, keys))
            return
        group.requests += 1
        if group.core.leader is None:
            self._refuse(group, request_id)
            return
        groups.wake(group)
        name = (group.name, group.core.leader.term, request_id)
        attempt = self._attempts[request_id] = Attempt(group, name, request, body)
        self._go_on(attempt)

    def _refuse(self, group: Group, request_id: RequestId) -> None:
        self._groups.take(group, [Reply(request_id, _not_leader(group))])

    def _go_on(self, attempt: Attempt, everybody: bool = False) -> None:
        """Lock the next keys, or decide."""
        request_id, body = attempt.name[2], attempt.body
        if attempt.closing:
            return
        keys = attempt.group.keys
        if not attempt.leads or keys is None or all_keys(body)[0] not in keys:
            self._refuse(attempt.group, request_id)
            return
        missing = attempt.missing
        if missing and not attempt.conflict_key:
            step = step_of(attempt.name, Transaction.STEP_PREPARE, [Lock(key=k) for k in missing])
            step.node = self._groups.node
            step.request.CopyFrom(body)
            self._letters.to_leaders(step, everybody)
            return
        attempt.closing = True
        attempt.group.requests -= 1  # counted again when it is submitted below
        own = [key for key in all_keys(body) if key not in attempt.locks]
        request, extension = _reading(attempt.request, body, own), b""
        if not body.reads:
            decision = step_of(attempt.name, Transaction.STEP_COMMIT, attempt.locks.values())
            if attempt.conflict_key:
                decision.step = Transaction.STEP_REFUSED
                decision.conflict_key = attempt.conflict_key
            attempt.decided_at = attempt.group.core.replica.log.last_index + 1
            extension = RangeCommand(transaction=decision).SerializeToString()
        self._ask(attempt.group, request_id, request, extension)

    def answered(
        self,
        group: Group,
        request_id: RequestId,
        body: storage_pb2.TransactRequest,
        result: Response | OperationError,
    ) -> Response | OperationError | None:
        """Translate a range's result into the transaction's result; None if it continues."""
        attempt, keys = self._attempts.get(request_id), group.keys
        own = [key for key in all_keys(body) if attempt is None or key not in attempt.locks]
        if isinstance(result, storage_pb2.TransactResponse) and body.reads:
            locked_key = group.machine.transactions.met(own)
            if locked_key is not None:
                return Locked(locked_key, writes=False)
            if keys is not None and all(key in keys for key in own):
                return _joined(body, own, result, {} if attempt is None else attempt.reads)
            result = _not_leader(group)
        leads = group.core.leader is not None and (attempt is None or attempt.leads)
        if isinstance(result, NotLeader) and leads and keys is not None and own[0] in keys:
            # A split has moved some keys to another range, but not the first one.
            self.reopen(request_id)
            return None
        return result

    def reopen(self, request_id: RequestId) -> None:
        """Reopen a transaction that its own range has not decided."""
        attempt = self._attempts.get(request_id)
        if attempt is not None:
            attempt.group.requests += 1
            attempt.closing, attempt.decided_at = False, None

    def end(self, request_id: RequestId, result: Response | OperationError) -> None:
        """Send the outcome to the participants when the client gets its reply."""
        attempt = self._attempts.get(request_id)
        if attempt is None:
            return
        indefinite = isinstance(result, OperationError) and not result.definite
        if indefinite and attempt.decided_at is not None:
            return  # This leader or the next may still commit it; the participants will ask.
        del self._attempts[request_id]
        decision = attempt.group.machine.transactions.decided.get(attempt.name)
        self._letters.to_leaders(decision or attempt.step(Transaction.STEP_ABORT))

    # Messages from participants.

    def prepared(self, step: Transaction) -> None:
        """Handle a participant's response to PREPARE."""
        attempt = self._attempts.get(step.number)
        if attempt is None or attempt.name != name_of(step) or attempt.closing:
            return
        before = len(attempt.locks)
        for lock in step.locks:
            attempt.locks.setdefault(lock.key, lock)
        attempt.reads.update((read.key, read.version) for read in step.reads)
        attempt.conflict_key = step.conflict_key
        if step.conflict_key or len(attempt.locks) > before:
            self._go_on(attempt)

    def asked(self, sender: NodeId, step: Transaction) -> None:
        """Answer a participant's query for the outcome, if the outcome is certain."""
        group = self._groups.named(step.group)
        leader = None if group is None else group.core.leader
        if group is None or leader is None or not leader.readable or leader.term < step.term:
            return
        decision = group.machine.transactions.decided.get(name_of(step))
        attempt = self._attempts.get(step.number)
        answer = step_of(name_of(step), Transaction.STEP_ABORT, step.locks)
        if decision is not None and any(lock in decision.locks for lock in step.locks):
            answer.step = Transaction.STEP_COMMIT
        elif attempt is not None and attempt.name == name_of(step) and attempt.open:
            return
        self._letters.to(sender, answer)

    def done(self, step: Transaction) -> None:
        """Record that a participant has applied the commit."""
        group = self._groups.named(step.group)
        if group is not None and name_of(step) in group.machine.transactions.decided:
            self._letters.log(group, step)

    def tend(self) -> None:
        """On every heartbeat, expire transactions and resend prepares and decisions."""
        late_ns = self._groups.now.monotonic_ns + self._heartbeat_ns
        for request_id, attempt in [*self._attempts.items()]:
            if attempt.closing:
                if attempt.decided_at is not None and not attempt.open:
                    del self._attempts[request_id]  # the client already has a reply
            elif attempt.leads and attempt.request.deadline_ns <= late_ns:
                error = Overloaded(
                    "the transaction timed out waiting for locks or for a range leader"
                )
                self._groups.take(attempt.group, [Reply(request_id, error)])
            elif attempt.missing or not attempt.leads:
                self._go_on(attempt, everybody=True)
        for group in self._groups.led:
            for decision in group.machine.transactions.decided.values():
                self._letters.to_leaders(decision, everybody=True)


def _reading(request: Request, body: storage_pb2.TransactRequest, keys: Sequence[str]) -> Request:
    """Return the request for one range: a read is limited to ``keys`` and made linearizable.

    Stale reads from ranges with different replication lag would not form a consistent snapshot.
    """
    if not body.reads:
        return request
    level = storage_pb2.CONSISTENCY_LINEARIZABLE
    return Request(storage_pb2.TransactRequest(reads=keys, consistency=level), request.deadline_ns)


def _not_leader(group: Group) -> NotLeader:
    return NotLeader(group.core.known_leader, group.core.replica.term)


def _joined(
    body: storage_pb2.TransactRequest,
    own: Sequence[str],
    answer: storage_pb2.TransactResponse,
    others: Mapping[str, storage_pb2.Version],
) -> storage_pb2.TransactResponse:
    """Merge the reads of all ranges, in the order of the request."""
    read = dict(zip(own, answer.reads, strict=True))
    joined = storage_pb2.TransactResponse(served=answer.served)
    for key in body.reads:
        if key in read:
            joined.reads.append(read[key])
        else:
            joined.reads.add(versions=[others[key]] if key in others else [])
    return joined
