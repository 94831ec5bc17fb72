"""A range's state for cross-range transactions: locks, prepared writes and commit decisions.

It is part of the range's state machine. Only log entries change it, so it is the same on all
replicas and survives restarts, leader changes, snapshots and splits. The protocol is described in
``coordinator``.

A transaction has an exclusive lock on the keys that it will write, and a shared lock on those that
it has read or checked. A request that conflicts with a lock changes nothing and waits (``queue``).
"""

from collections.abc import Container, Iterable, Iterator
from typing import Protocol, TypeAlias

from leader.raft.log import Index
from leader.raft.writes import holds, versions_of
from leader.v1 import raft_pb2
from leader.v1.sharded_pb2 import Lock, Transaction
from replication.errors import Overloaded
from replication.protocol import StorageRequest, keys_of
from replication.v1 import storage_pb2

Name: TypeAlias = tuple[str, int, int]
Versions: TypeAlias = dict[str, storage_pb2.Version]


class Range(Protocol):
    """A set of keys that supports ``in``."""

    def __contains__(self, key: str, /) -> bool: ...


class Locked(Overloaded):
    """A transaction has locked the key. Clients see this error only near their deadline."""

    def __init__(self, key: str, writes: bool) -> None:
        """``writes`` is true if the blocked request wants to write the key."""
        super().__init__(f"a transaction has locked {key}: try again")
        self.key = key
        self.writes = writes


def name_of(step: Transaction) -> Name:
    """Return the unique ID of the step's transaction."""
    return step.group, step.term, step.number


def step_of(
    name: Name, kind: Transaction.Step.ValueType, locks: Iterable[Lock] = ()
) -> Transaction:
    """Build a two-phase commit message for the transaction ``name``."""
    group, term, number = name
    return Transaction(group=group, term=term, number=number, step=kind, locks=locks)


def all_keys(body: storage_pb2.TransactRequest) -> list[str]:
    """Return the distinct keys of a transaction, sorted."""
    return sorted({*keys_of(body), *(check.key for check in body.checks)})


def first_key(body: StorageRequest) -> str:
    """Return the key that determines which range serves the request."""
    return all_keys(body)[0] if isinstance(body, storage_pb2.TransactRequest) else body.key


class Prepared:
    """A transaction that has locked keys here and waits for its decision."""

    def __init__(self, step: Transaction) -> None:
        written = {write.key for write in step.request.writes}
        self.step = step  # PREPARE, with the index of its entry in every lock
        self.index: Index = step.locks[0].index
        self.keys = {lock.key: lock.key in written for lock in step.locks}

    def is_meant(self, locks: Iterable[Lock]) -> bool:
        """Return whether ``locks`` match this prepare; a late message may have repeated it."""
        return any(lock.key in self.keys and lock.index in (0, self.index) for lock in locks)


class Transactions:
    """The prepared and the decided transactions of one range."""

    def __init__(self) -> None:
        self.prepared: dict[Name, Prepared] = {}
        self.decided: dict[Name, Transaction] = {}  # COMMITs that other ranges must still apply
        self._answers: list[Transaction] = []

    def __bool__(self) -> bool:
        return bool(self.prepared or self.decided)

    def met(self, keys: Iterable[str], writing: Container[str] = ()) -> str | None:
        """Return the first of ``keys`` with a conflicting lock, or None.

        Keys in ``writing`` conflict with any lock, the others only with an exclusive lock.
        """
        if self.prepared:
            for key in keys:
                for txn in self.prepared.values():
                    if key in txn.keys and (txn.keys[key] or key in writing):
                        return key
        return None

    def take_answers(self) -> list[Transaction]:
        """Return the result of each PREPARE since the last call: the step itself if to retry."""
        answers, self._answers = self._answers, []
        return answers

    def steps(self) -> Iterator[Transaction]:
        """Yield the steps that a snapshot must contain; see ``restore``."""
        yield from (txn.step for txn in self.prepared.values())
        yield from self.decided.values()

    def restore(self, step: Transaction) -> None:
        """Restore one step that ``steps`` has yielded."""
        if step.step == Transaction.STEP_PREPARE:
            self.prepared[name_of(step)] = Prepared(step)
        else:
            self.decided[name_of(step)] = step

    def copy(self) -> "Transactions":
        """Return a shallow copy; the shared values are never modified."""
        copied = type(self)()
        copied.prepared, copied.decided = self.prepared.copy(), self.decided.copy()
        return copied

    def within(self, keys: Range) -> dict[Name, Prepared]:
        """Return the transactions that have locked some of ``keys``."""
        prepared = self.prepared.items()
        return {name: txn for name, txn in prepared if any(key in keys for key in txn.keys)}

    # Applying steps from the log.

    def prepare(self, index: Index, step: Transaction, keys: Range, versions: Versions) -> None:
        """Lock the step's keys in this range, if they are free and their checks pass."""
        if step.locks[-1].key not in keys:
            self._answers.append(step)  # a split has moved the key
            return
        name, local_keys = name_of(step), [lock.key for lock in step.locks if lock.key in keys]
        if name not in self.prepared:
            if self.met(local_keys, {write.key for write in step.request.writes}) is not None:
                self._answers.append(step)
                return
            for check in step.request.checks:
                if check.key in local_keys and not holds(check, versions.get(check.key)):
                    refusal = step_of(name, Transaction.STEP_REFUSED)
                    refusal.node, refusal.conflict_key = step.node, check.key
                    self._answers.append(refusal)
                    return
            record = step_of(name, step.step, [Lock(key=key, index=index) for key in local_keys])
            record.request.CopyFrom(step.request)
            self.prepared[name] = Prepared(record)
        prepared = self.prepared[name]
        # After a split both halves know all locks, and each has only its own values.
        own = [lock for lock in prepared.step.locks if lock.key in keys]
        answer = step_of(name, Transaction.STEP_PREPARED, own)
        answer.node = step.node
        for key in step.request.reads:
            if key in prepared.keys and key in versions:
                answer.reads.append(raft_pb2.KeyVersion(key=key, version=versions[key]))
        self._answers.append(answer)

    def finish(self, step: Transaction, keys: Range, versions: Versions) -> None:
        """Release a transaction's locks in this range, and apply its writes if it committed."""
        prepared = self.prepared.get(name_of(step))
        if prepared is None or not prepared.is_meant(step.locks):
            return
        del self.prepared[name_of(step)]
        if step.step == Transaction.STEP_COMMIT:
            for key, version in versions_of(prepared.step.request):
                if key in prepared.keys and key in keys:
                    versions[key] = version

    def forget(self, step: Transaction) -> None:
        """Remove the acknowledged locks from a decision, and drop it when none remain."""
        decision = self.decided.pop(name_of(step), None)
        if decision is None:
            return
        remaining = [lock for lock in decision.locks if lock not in step.locks]
        if remaining:
            self.decided[name_of(step)] = step_of(name_of(step), decision.step, remaining)
