"""The participant side of two-phase commit; see ``coordinator`` for the protocol."""

from collections.abc import Iterable
from functools import partial

from leader.sharded.group import Group
from leader.sharded.groups import Groups
from leader.sharded.locks import name_of, step_of
from leader.sharded.messaging import Letters
from leader.sharded.queue import Queue
from leader.v1.sharded_pb2 import Lock, Transaction
from replication.protocol import NodeId


class Participant:
    """Prepares, commits and aborts transactions in the ranges that this node leads."""

    def __init__(self, groups: Groups, letters: Letters, queue: Queue) -> None:
        self._groups = groups
        self._letters = letters
        self._queue = queue

    def prepare(self, step: Transaction) -> None:
        """Lock the step's keys in the range of its last key, if this node leads that range.

        Keys are thus locked in one global order, however the ranges have been split.
        """
        group = self._groups.of(step.locks[-1].key)
        locks, leader = self._here(step, group), group.core.leader
        if leader is None or not locks or locks[-1] != step.locks[-1]:
            return
        part, name, keys = _of_range(step, locks), name_of(step), [lock.key for lock in locks]
        if name not in group.machine.transactions.prepared:
            written = {write.key for write in step.request.writes}
            claimed = (key for key in keys if self._queue.claimed(key, name))
            key = group.machine.transactions.met(keys, written) or next(claimed, None)
            if key is not None:
                self._queue.add(name, key, key in written, partial(self.prepare, part))
                return
        if self._letters.log(group, part):
            self._queue.claim(name, keys, leader.term)
            for key in keys:
                group.load.note(key)

    def _here(self, step: Transaction, group: Group) -> list[Lock]:
        """Return the step's locks in the group's range; none unless this node leads it."""
        keys = group.keys
        if group.core.leader is None or keys is None:
            return []
        return [lock for lock in step.locks if lock.key in keys]

    def finish(self, sender: NodeId, step: Transaction) -> None:
        """Log a commit or an abort, or acknowledge a commit that is already applied."""
        name = name_of(step)
        self._queue.drop(name)
        for group in dict.fromkeys(self._groups.of(lock.key) for lock in step.locks):
            locks = self._here(step, group)
            prepared = group.machine.transactions.prepared.get(name)
            if prepared is not None and prepared.is_meant(locks):
                self._letters.log(group, _of_range(step, locks))
            elif (
                locks
                and step.step == Transaction.STEP_COMMIT
                and locks[-1].index <= group.machine.applied_index
            ):
                # This node has applied the PREPARE and the lock is gone, so the commit is applied
                # too.
                self._letters.to(sender, step_of(name, Transaction.STEP_DONE, locks))

    def tend(self) -> None:
        """On every heartbeat, ask the coordinators for the outcome of prepared transactions."""
        for group in self._groups.led:
            for name, prepared in group.machine.transactions.prepared.items():
                self._letters.to_decider(step_of(name, Transaction.STEP_ASK, prepared.step.locks))

    def answer(self) -> None:
        """Send the results of the PREPARE entries that were applied in this turn."""
        for group, _ in self._groups.turns:
            for answer in group.machine.transactions.take_answers():
                self._queue.settle(name_of(answer))
                if group.core.leader is None:
                    continue
                retry = answer.step == Transaction.STEP_PREPARE  # lost to a lock or a split
                self._letters.to(self._groups.node if retry else answer.node, answer)


def _of_range(step: Transaction, locks: Iterable[Lock]) -> Transaction:
    """Return a step for the keys of one range."""
    part = step_of(name_of(step), step.step, locks)
    part.node = step.node
    if step.HasField("request"):
        part.request.CopyFrom(step.request)
    return part
