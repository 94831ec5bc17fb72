"""Wait queue for requests and transactions that are blocked by a lock."""

from collections.abc import Callable, Hashable
from dataclasses import dataclass

from leader.raft.log import Term
from leader.sharded.groups import Groups


@dataclass(slots=True)
class _Waiter:
    key: str
    writes: bool
    retry: Callable[[], None]
    retry_by_ns: int | None  # when to retry even if the key is still locked


@dataclass(frozen=True, slots=True)
class _Reservation:
    """A transaction's claim to a key, valid while the leader that logged its PREPARE leads.

    A term alone does not identify that leader: a split can move the key to a group that reaches
    the same term, and whose log does not have the entry.
    """

    transaction: Hashable
    group: str
    term: Term


class LockWaitQueue:
    """Requests and transactions that wait for a locked key, and are retried once it is free.

    A waiter is named by its transaction ID (a tuple) or its request ID (a number).
    """

    def __init__(self, groups: Groups) -> None:
        self._groups = groups
        self._waiting: dict[Hashable, _Waiter] = {}
        self._ready_retries: list[Callable[[], None]] = []
        # Keys about to be locked by a PREPARE that is logged but not yet applied.
        self._reservations: dict[str, _Reservation] = {}

    def add_waiter(
        self,
        name: Hashable,
        key: str,
        writes: bool,
        retry: Callable[[], None],
        retry_by_ns: int | None = None,
    ) -> None:
        """Schedule ``retry`` to run once ``key`` is unlocked or ``retry_by_ns`` has passed."""
        self._waiting[name] = _Waiter(key, writes, retry, retry_by_ns)

    def remove_waiter(self, name: Hashable) -> None:
        self._waiting.pop(name, None)

    def reserve_keys(self, name: Hashable, keys: list[str], group: str, term: Term) -> None:
        """Reserve ``keys`` for the transaction ``name`` until its PREPARE entry is applied.

        The entry is in the log of ``group``, in ``term``. Other transactions wait for reserved keys
        as if they were already locked.
        """
        self._reservations.update(dict.fromkeys(keys, _Reservation(name, group, term)))

    def release_keys(self, name: Hashable) -> None:
        self._reservations = {
            key: claim for key, claim in self._reservations.items() if claim.transaction != name
        }

    def is_reserved(self, key: str, name: Hashable) -> bool:
        """Return whether another transaction has reserved ``key`` with its current leader."""
        claim, group = self._reservations.get(key), self._groups.group_for_key(key)
        leader = group.core.leader
        return (
            claim is not None
            and claim.transaction != name
            and leader is not None
            and (claim.group, claim.term) == (group.name, leader.term)
        )

    def mark_ready_waiters(self) -> None:
        """Mark the waiters whose key is free or whose time is up; called in every flush."""
        now_ns = self._groups.now.monotonic_ns
        for name, waiter in [*self._waiting.items()]:
            late = waiter.retry_by_ns is not None and waiter.retry_by_ns <= now_ns
            if late or self._is_unblocked(name, waiter):
                del self._waiting[name]
                self._ready_retries.append(waiter.retry)

    def _is_unblocked(self, name: Hashable, waiter: _Waiter) -> bool:
        transactions = self._groups.group_for_key(waiter.key).machine.transactions
        writing = (waiter.key,) if waiter.writes else ()
        if transactions.find_locked_key((waiter.key,), writing) is not None:
            return False
        return not isinstance(name, tuple) or not self.is_reserved(waiter.key, name)

    @property
    def has_ready_waiters(self) -> bool:
        return bool(self._ready_retries)

    def retry_ready_waiters(self) -> None:
        """Retry the ready waiters. The first one may lock the key again."""
        retries, self._ready_retries = self._ready_retries, []
        for retry in retries:
            retry()
