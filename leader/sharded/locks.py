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
from leader.raft.version_map import VersionMap
from leader.v1.sharded_pb2 import Lock, Transaction
from replication.errors import TryAgain
from replication.protocol import StorageRequest, request_keys
from replication.v1 import storage_pb2
from replication.values.writes import passes_check, versions_written_by

TransactionId: TypeAlias = tuple[str, int, int]
Versions: TypeAlias = VersionMap


class KeyContainer(Protocol):
    """A set of keys that supports ``in``."""

    def __contains__(self, key: str, /) -> bool: ...


class KeyLocked(TryAgain):
    """The error for a request whose key is locked by a transaction.

    The node retries such requests itself, so a client sees this error only when its deadline is
    near.
    """

    def __init__(self, key: str, writes: bool) -> None:
        super().__init__(f"a transaction has locked {key}: try again")
        self.key = key
        self.writes = writes


def transaction_id_of(step: Transaction) -> TransactionId:
    return step.group, step.term, step.number


def make_transaction_message(
    name: TransactionId, kind: Transaction.Step.ValueType, locks: Iterable[Lock] = ()
) -> Transaction:
    group, term, number = name
    return Transaction(group=group, term=term, number=number, step=kind, locks=locks)


def sorted_transaction_keys(body: storage_pb2.TransactRequest) -> list[str]:
    return sorted({*request_keys(body), *(check.key for check in body.checks)})


def first_key(body: StorageRequest) -> str:
    """Return the request's smallest key, which determines the range that serves it."""
    if isinstance(body, storage_pb2.TransactRequest):
        return sorted_transaction_keys(body)[0]
    return body.key


class PreparedTransaction:
    """A transaction that holds locks in this range and waits to be committed or aborted."""

    def __init__(self, step: Transaction) -> None:
        written = {write.key for write in step.request.writes}
        self.step = step  # PREPARE, with the index of its entry in every lock
        self.index: Index = step.locks[0].index
        self.keys = {lock.key: lock.key in written for lock in step.locks}

    def matches_locks(self, locks: Iterable[Lock]) -> bool:
        """Return whether any of ``locks`` refers to a lock that this prepared transaction holds.

        Log indexes are compared too, because a delayed message can prepare the same transaction a
        second time. An index of 0 matches any prepare.
        """
        return any(lock.key in self.keys and lock.index in (0, self.index) for lock in locks)


class Transactions:
    """The prepared and the decided transactions of one range."""

    def __init__(self) -> None:
        self.prepared: dict[TransactionId, PreparedTransaction] = {}
        # The COMMITs that other ranges must still apply.
        self.decided: dict[TransactionId, Transaction] = {}
        self._prepare_results: list[Transaction] = []

    def __bool__(self) -> bool:
        return bool(self.prepared or self.decided)

    def find_locked_key(self, keys: Iterable[str], writing: Container[str] = ()) -> str | None:
        """Return the first of ``keys`` with a conflicting lock, or None.

        Keys in ``writing`` conflict with any lock, the others only with an exclusive lock.
        """
        if self.prepared:
            for key in keys:
                for txn in self.prepared.values():
                    if key in txn.keys and (txn.keys[key] or key in writing):
                        return key
        return None

    def take_prepare_results(self) -> list[Transaction]:
        """Return and clear the results of the PREPARE entries applied since the last call.

        If a PREPARE has to be retried, its result is the PREPARE message itself.
        """
        answers, self._prepare_results = self._prepare_results, []
        return answers

    def snapshot_steps(self) -> Iterator[Transaction]:
        yield from (txn.step for txn in self.prepared.values())
        yield from self.decided.values()

    def restore(self, step: Transaction) -> None:
        if step.step == Transaction.STEP_PREPARE:
            self.prepared[transaction_id_of(step)] = PreparedTransaction(step)
        else:
            self.decided[transaction_id_of(step)] = step

    def prepared_in_range(self, keys: KeyContainer) -> dict[TransactionId, PreparedTransaction]:
        prepared = self.prepared.items()
        return {name: txn for name, txn in prepared if any(key in keys for key in txn.keys)}

    # Applying steps from the log.

    def prepare(
        self, index: Index, step: Transaction, keys: KeyContainer, versions: Versions
    ) -> None:
        """Apply a PREPARE entry: lock its keys here if they are free and its checks pass."""
        if step.locks[-1].key not in keys:
            self._prepare_results.append(step)  # a split has moved the key
            return
        name = transaction_id_of(step)
        local_keys = [lock.key for lock in step.locks if lock.key in keys]
        if name not in self.prepared:
            written = {write.key for write in step.request.writes}
            if self.find_locked_key(local_keys, written) is not None:
                self._prepare_results.append(step)
                return
            for check in step.request.checks:
                version = versions.get(check.key)
                if check.key in local_keys and not passes_check(check, version):
                    refusal = make_transaction_message(name, Transaction.STEP_REFUSED)
                    refusal.node, refusal.conflict_key = step.node, check.key
                    self._prepare_results.append(refusal)
                    return
            locks = [Lock(key=key, index=index) for key in local_keys]
            record = make_transaction_message(name, step.step, locks)
            record.request.CopyFrom(step.request)
            self.prepared[name] = PreparedTransaction(record)
        prepared = self.prepared[name]
        # After a split both halves know all locks, and each has only its own values.
        own = [lock for lock in prepared.step.locks if lock.key in keys]
        answer = make_transaction_message(name, Transaction.STEP_PREPARED, own)
        answer.node = step.node
        for key in step.request.reads:
            if key in prepared.keys and key in versions:
                answer.reads.add(key=key, version=versions[key])
        self._prepare_results.append(answer)

    def commit_or_abort(self, step: Transaction, keys: KeyContainer, versions: Versions) -> None:
        """Release a transaction's locks in this range, and apply its writes if it committed."""
        prepared = self.prepared.get(transaction_id_of(step))
        if prepared is None or not prepared.matches_locks(step.locks):
            return
        del self.prepared[transaction_id_of(step)]
        if step.step == Transaction.STEP_COMMIT:
            for key, version in versions_written_by(prepared.step.request):
                if key in prepared.keys and key in keys:
                    versions[key] = version

    def acknowledge_commit(self, step: Transaction) -> None:
        """Remove the locks that a participant has released, and the decision with the last one."""
        name = transaction_id_of(step)
        decision = self.decided.pop(name, None)
        if decision is None:
            return
        remaining = [lock for lock in decision.locks if lock not in step.locks]
        if remaining:
            self.decided[name] = make_transaction_message(name, decision.step, remaining)
