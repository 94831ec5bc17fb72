"""The participant side of two-phase commit; see ``coordinator`` for the protocol."""

from collections.abc import Iterable
from functools import partial

from leader.sharded.group import Group
from leader.sharded.groups import Groups
from leader.sharded.locks import make_transaction_message, transaction_id_of
from leader.sharded.messaging import TransactionOutbox
from leader.sharded.queue import LockWaitQueue
from leader.v1.sharded_pb2 import Lock, Transaction
from replication.protocol import NodeId


class Participant:
    """Prepares, commits and aborts transactions in the ranges that this node leads."""

    def __init__(self, groups: Groups, outbox: TransactionOutbox, queue: LockWaitQueue) -> None:
        self._groups = groups
        self._outbox = outbox
        self._queue = queue

    def prepare(self, step: Transaction) -> None:
        """Handle a PREPARE message: lock its keys in the range that holds its largest key.

        Nothing happens unless this node leads that range. Starting with the largest key locks all
        keys in one global order, however the ranges have been split.
        """
        group = self._groups.group_for_key(step.locks[-1].key)
        locks, leader = self._locks_in_range(step, group), group.core.leader
        if leader is None or not locks or locks[-1] != step.locks[-1]:
            return
        part, name = _restrict_message_to_locks(step, locks), transaction_id_of(step)
        keys = [lock.key for lock in locks]
        if name not in group.machine.transactions.prepared:
            written = {write.key for write in step.request.writes}
            claimed = (key for key in keys if self._queue.is_reserved(key, name))
            key = group.machine.transactions.find_locked_key(keys, written) or next(claimed, None)
            if key is not None:
                self._queue.add_waiter(name, key, key in written, partial(self.prepare, part))
                return
        if self._outbox.append_to_log(group, part):
            self._queue.reserve_keys(name, keys, group.name, leader.term)
            for key in keys:
                group.load.record_request(key)

    def _locks_in_range(self, step: Transaction, group: Group) -> list[Lock]:
        """Return the message's locks in the group's key range; empty unless this node leads it."""
        keys = group.keys
        if group.core.leader is None or keys is None:
            return []
        return [lock for lock in step.locks if lock.key in keys]

    def commit_or_abort(self, sender: NodeId, step: Transaction) -> None:
        """Append a COMMIT or ABORT to the log of each affected range that this node leads.

        If a range has already applied the commit, acknowledge it to ``sender`` instead.
        """
        name = transaction_id_of(step)
        self._queue.remove_waiter(name)
        for group in dict.fromkeys(self._groups.group_for_key(lock.key) for lock in step.locks):
            locks = self._locks_in_range(step, group)
            prepared = group.machine.transactions.prepared.get(name)
            if prepared is not None and prepared.matches_locks(locks):
                self._outbox.append_to_log(group, _restrict_message_to_locks(step, locks))
            elif (
                locks
                and step.step == Transaction.STEP_COMMIT
                and locks[-1].index <= group.machine.applied_index
            ):
                # The PREPARE is applied here and the lock is gone, so the commit is applied too.
                done = make_transaction_message(name, Transaction.STEP_DONE, locks)
                self._outbox.send_to_node(sender, done)

    def on_heartbeat(self) -> None:
        for group in self._groups.led_groups:
            for name, prepared in group.machine.transactions.prepared.items():
                query = make_transaction_message(name, Transaction.STEP_ASK, prepared.step.locks)
                self._outbox.send_to_coordinator(query)

    def send_prepare_results(self) -> None:
        """Send the coordinators the results of the PREPARE entries applied in this flush."""
        for group, _ in self._groups.turn_effects:
            for answer in group.machine.transactions.take_prepare_results():
                self._queue.release_keys(transaction_id_of(answer))
                if group.core.leader is None:
                    continue
                retry = answer.step == Transaction.STEP_PREPARE  # lost to a lock or a split
                self._outbox.send_to_node(self._groups.node if retry else answer.node, answer)


def _restrict_message_to_locks(step: Transaction, locks: Iterable[Lock]) -> Transaction:
    part = make_transaction_message(transaction_id_of(step), step.step, locks)
    part.node = step.node
    if step.HasField("request"):
        part.request.CopyFrom(step.request)
    return part
