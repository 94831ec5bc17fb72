"""Simulated stores that satisfy a known isolation level and, with many clients, no higher one."""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count
from random import Random
from typing import Any

from replication.checker.linearizability.models import NO_RESULT
from replication.checker.transactions.history import (
    APPEND,
    READ,
    WRITE,
    Action,
    Transaction,
    TransactionHistory,
)
from replication.checker.transactions.isolation import Level
from replication.history import Outcome


@dataclass
class RunningTransaction:
    """A transaction in progress: it takes a step whenever its client is chosen."""

    plan: list[tuple[str, str, Any]]
    snapshot: dict[str, Any]
    done: list[tuple[str, str, Any]] = field(default_factory=list)

    @property
    def writes(self) -> list[tuple[str, Any]]:
        return [(key, value) for name, key, value in self.plan if name != READ]


class Store:
    """A strictly serializable store that runs one transaction at a time."""

    def __init__(self, random: Random, lists: bool) -> None:
        self.random = random
        self.lists = lists
        self.past: list[dict[str, Any]] = [{}]

    @property
    def now(self) -> dict[str, Any]:
        return self.past[-1]

    def write(self, writes: list[tuple[str, Any]]) -> None:
        state = dict(self.now)
        for key, value in writes:
            state[key] = (*state.get(key, ()), value) if self.lists else value
        self.past.append(state)

    def read(self, running: RunningTransaction, state: dict[str, Any]) -> None:
        """Do the reads that are left, from ``state``."""
        nothing = () if self.lists else None
        for name, key, value in running.plan[len(running.done) :]:
            seen = state.get(key, nothing) if name == READ else value
            running.done.append((name, key, seen))

    def steps(self, running: RunningTransaction) -> Iterator[None]:
        """Run a transaction; others run at each yield. Return whether it is refused."""
        self.read(running, self.now)
        self.write(running.writes)
        yield


class LaggingReads(Store):
    def steps(self, running: RunningTransaction) -> Iterator[None]:
        if running.writes:
            yield from super().steps(running)
        else:
            self.read(running, self.past[-min(len(self.past), self.random.randint(1, 30))])
            yield


class AbortedError(Exception):
    """The transaction is aborted and has no effect, as far as the client knows."""


class FirstCommitterWins(Store):
    def steps(self, running: RunningTransaction) -> Iterator[None]:
        self.read(running, running.snapshot)
        yield
        self.check(running)
        self.write(running.writes)

    def check(self, running: RunningTransaction) -> None:
        if any(self.now.get(key) != running.snapshot.get(key) for key, _ in running.writes):
            raise AbortedError


class NoConflictCheck(FirstCommitterWins):
    def check(self, running: RunningTransaction) -> None:
        pass


class RowLocksOnly(Store):
    def steps(self, running: RunningTransaction) -> Iterator[None]:
        whole = running.plan
        for size in range(1, len(whole) + 1):
            running.plan = whole[:size]
            self.read(running, self.now)
            yield
        self.write(running.writes)


class AbortedWritesPersist(Store):
    def steps(self, running: RunningTransaction) -> Iterator[None]:
        yield from super().steps(running)
        if self.random.random() < 0.1:
            raise AbortedError


class NonAtomicWrites(Store):
    def steps(self, running: RunningTransaction) -> Iterator[None]:
        whole = running.plan
        for size in range(1, len(whole) + 1):
            running.plan = whole[:size]
            self.read(running, self.now)
            self.write(
                [(key, value) for name, key, value in whole[size - 1 : size] if name != READ]
            )
            yield


STORES: dict[str, tuple[Callable[[Random, bool], Store], Level]] = {
    "one at a time": (Store, Level.STRICT_SERIALIZABLE),
    "reads from a lagging replica": (LaggingReads, Level.SERIALIZABLE),
    "first committer wins": (FirstCommitterWins, Level.SNAPSHOT_ISOLATION),
    "snapshots without a check": (NoConflictCheck, Level.READ_ATOMIC),
    "row locks only": (RowLocksOnly, Level.READ_COMMITTED),
    "refused writes that stay": (AbortedWritesPersist, Level.READ_UNCOMMITTED),
    "writes that take effect one by one": (NonAtomicWrites, Level.NONE),
}


def simulate_store(
    store: str,
    *,
    lists: bool,
    size: int = 1_000,
    clients: int = 10,
    keys: str = "abcde",
    seed: int = 1,
) -> TransactionHistory:
    """Return the history of ``clients`` on a store; a transaction uses each key at most once."""
    random = Random(seed)
    database = STORES[store][0](random, lists)
    values, positions = count(1), count()
    found: list[Transaction] = []
    pending: dict[int, tuple[Transaction, RunningTransaction, Iterator[None]]] = {}
    while len(found) < size or pending:
        client = random.randrange(clients)
        if client not in pending:
            if len(found) < size:
                plan = _plan(random, lists, values, keys, len(found) // 100)
                running = RunningTransaction(plan, database.now)
                transaction = Transaction(str(client), plan, next(positions), line=len(found) + 1)
                found.append(transaction)
                pending[client] = transaction, running, database.steps(running)
            continue
        transaction, running, steps = pending[client]
        if random.random() < 0.01:  # its client gives up; it goes on, or never begins
            with suppress(AbortedError):
                deque(steps if random.random() < 0.5 else (), maxlen=0)
            transaction.actions = _without_read_results(transaction)
            del pending[client]
            continue
        try:
            if next(steps, "ended") is None:
                continue
            transaction.outcome, transaction.actions = Outcome.OK, running.done
        except AbortedError:
            transaction.outcome = Outcome.FAIL
            transaction.actions = _without_read_results(transaction)
        transaction.end = next(positions)
        del pending[client]
    return TransactionHistory(found)


def _without_read_results(transaction: Transaction) -> list[Action]:
    return [
        (name, key, NO_RESULT if name == READ else value)
        for name, key, value in transaction.actions
    ]


def _plan(random: Random, lists: bool, values: Iterator[int], keys: str, era: int) -> list[Action]:
    """Return reads and writes of a few keys, which are new in each era."""
    write = APPEND if lists else WRITE
    return [
        (write, f"{key}{era}", next(values))
        if random.random() < 0.5
        else (READ, f"{key}{era}", None)
        for key in random.sample(keys, random.randint(1, min(len(keys), 4)))
    ]
