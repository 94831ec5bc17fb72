"""Checks transactions whose reads do not identify their writers, by a search for a serial order.

Strict serializability is linearizability of the whole database, seen as one object (Herlihy and
Wing 1990, §3.3). So the linearizability search decides it, even if values are written twice.
"""

from collections.abc import Hashable, Mapping
from typing import Any

from replication.checker.findings import Finding, Verdict
from replication.checker.linearizability.models import NO_RESULT
from replication.checker.linearizability.search import Budget
from replication.checker.objects.calls import Call, CallHistory
from replication.checker.objects.checker import check_objects
from replication.checker.transactions.history import APPEND, WRITE, TransactionHistory
from replication.checker.transactions.isolation import LEVELS, Level, TransactionFinding
from replication.checker.transactions.levels import check_transactions
from replication.checker.view import NEVER


def check_isolation(
    history: TransactionHistory, level: Level, initial: Mapping[Hashable, Any], budget: Budget
) -> Finding:
    """Check whether any history of transactions satisfies ``level``, from the state ``initial``.

    If a value is written twice, or lists are mixed with registers, only strict serializability is
    decided. A weaker level is then valid if strict serializability holds, and otherwise unknown.
    """
    if {WRITE, APPEND} <= {name for txn in history.all for name, _, _ in txn.actions}:
        obstacle = "the transactions both append to lists and write registers"
    else:
        finding = check_transactions(history, level, initial)
        if "repeated" not in finding.counts:
            return finding
        obstacle = finding.summary
    searched = search_serial_order(history, initial, budget)
    if level is Level.STRICT_SERIALIZABLE or searched.verdict is not Verdict.VIOLATED:
        return searched
    reason = f"not strict serializable; {level.display_name} cannot be checked: {obstacle}"
    levels = {weaker.option: Verdict.UNKNOWN for weaker in LEVELS}
    levels[Level.STRICT_SERIALIZABLE.option] = Verdict.VIOLATED
    return TransactionFinding(
        "transactions",
        "Transactions",
        Verdict.UNKNOWN,
        reason,
        searched.coverage,
        reason=reason,
        levels=levels,
    )


def search_serial_order(history: TransactionHistory, initial: Any, budget: Budget) -> Finding:
    """Search for an order of the transactions that explains every read and respects real time.

    ``initial`` maps keys to their initial values, or is ``ANY_STATE``.
    """
    calls = [
        Call(
            txn.process,
            "txn",
            tuple(txn.actions),
            NO_RESULT,
            None,
            txn.begin,
            None if txn.end == NEVER else txn.end,
            txn.outcome,
            txn.line,
            txn.end_line,
        )
        for txn in history.all
    ]
    as_calls = CallHistory(calls, history.notes)
    return check_objects(as_calls, "multi-register", {None: initial}, budget)[0]
