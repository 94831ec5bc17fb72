"""What the reads in a history of transactions reveal about the initial state."""

from collections.abc import Hashable
from typing import Any

from replication.checker.linearizability.models import NO_RESULT
from replication.checker.transactions.history import READ, WRITE, TransactionHistory
from replication.checker.transactions.isolation import Level
from replication.history import Outcome


def unwritten_initial_values(
    history: TransactionHistory, level: Level, *, lists: bool
) -> dict[Hashable, Any]:
    """Return, by key, the initial value that explains data that was read but never written.

    Keys without such data are left out. A write by an aborted transaction counts only if ``level``
    allows aborted reads.
    """
    written = {
        (key, value)
        for txn in history.all
        if txn.outcome is not Outcome.FAIL or level < Level.READ_COMMITTED
        for name, key, value in txn.actions
        if name != READ
    }
    values: dict[Hashable, Any] = {}
    for txn in history.all:
        for name, key, value in txn.actions:
            if name != READ or value is NO_RESULT or value is None or key in values:
                continue
            if not lists:
                if (key, value) not in written:
                    values[key] = value
            elif value and isinstance(value, tuple) and (key, value[0]) not in written:
                last = max(at for at, element in enumerate(value) if (key, element) not in written)
                values[key] = value[: last + 1]
    return values


def deleted_keys(history: TransactionHistory) -> set[Hashable]:
    """Return the registers to which some transaction wrote null."""
    return {
        key
        for txn in history.all
        for name, key, value in txn.actions
        if name == WRITE and value is None
    }
