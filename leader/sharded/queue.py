"""Wait queue for requests and transactions that are blocked by a lock."""

from collections.abc import Callable, Hashable
from dataclasses import dataclass

from leader.raft.log import Term
from leader.sharded.groups import Groups


@dataclass(slots=True)
class _Waiting:
    key: str
    writes: bool
    again: Callable[[], None]
    late_ns: int | None  # when to retry even if the key is still locked


class Queue:
    """Waiters by name: a tuple for a transaction, a number for a request."""

    def __init__(self, groups: Groups) -> None:
        self._groups = groups
        self._waiting: dict[Hashable, _Waiting] = {}
        self._free: list[Callable[[], None]] = []
        # Keys about to be locked by a PREPARE of the given term that is logged but not yet applied.
        self._claims: dict[str, tuple[Hashable, Term]] = {}

    def add(
        self,
        name: Hashable,
        key: str,
        writes: bool,
        again: Callable[[], None],
        late_ns: int | None = None,
    ) -> None:
        """Call ``again`` in the turn after ``key`` becomes free, or after ``late_ns``."""
        self._waiting[name] = _Waiting(key, writes, again, late_ns)

    def drop(self, name: Hashable) -> None:
        """Remove a waiter, if present."""
        self._waiting.pop(name, None)

    def claim(self, name: Hashable, keys: list[str], term: Term) -> None:
        """Reserve ``keys``, so that other transactions wait until this PREPARE is applied."""
        self._claims.update(dict.fromkeys(keys, (name, term)))

    def settle(self, name: Hashable) -> None:
        """Release the keys that ``name`` has reserved."""
        self._claims = {key: claim for key, claim in self._claims.items() if claim[0] != name}

    def claimed(self, key: str, name: Hashable) -> bool:
        """Return whether another transaction has reserved ``key`` in the current term."""
        claim, leader = self._claims.get(key), self._groups.of(key).core.leader
        return (
            claim is not None
            and claim[0] != name
            and leader is not None
            and (claim[1] == leader.term)
        )

    def look(self) -> None:
        """Mark the waiters that can be retried. Called at the end of every turn."""
        now_ns = self._groups.now.monotonic_ns
        for name, waiter in [*self._waiting.items()]:
            late = waiter.late_ns is not None and waiter.late_ns <= now_ns
            if late or self._is_free(name, waiter):
                del self._waiting[name]
                self._free.append(waiter.again)

    def _is_free(self, name: Hashable, each: _Waiting) -> bool:
        transactions = self._groups.of(each.key).machine.transactions
        if transactions.met((each.key,), (each.key,) if each.writes else ()) is not None:
            return False
        return not isinstance(name, tuple) or not self.claimed(each.key, name)

    @property
    def ready(self) -> bool:
        """Whether any waiter is ready to be retried."""
        return bool(self._free)

    def go_on(self) -> None:
        """Retry the ready waiters. The first one may lock the key again."""
        retries, self._free = self._free, []
        for retry in retries:
            retry()
