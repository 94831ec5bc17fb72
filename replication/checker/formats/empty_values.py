"""Withholds a pass from a history in which no operation has a value.

If every write stores nothing and every read returns nothing, any order explains the history, even
that of a store which keeps no data. The usual cause is a recorder that left out the values.
"""

from collections.abc import Iterable, Iterator
from typing import Any

from replication.checker.findings import Finding, Verdict
from replication.checker.linearizability.models import NO_RESULT
from replication.checker.objects.calls import CallHistory, IncompleteHistoryError
from replication.checker.objects.checker import ObjectFinding
from replication.checker.objects.values import is_collection
from replication.checker.transactions.history import TransactionHistory
from replication.checker.transactions.isolation import TransactionFinding
from replication.checker.verdicts import NO_VALUES


def require_values(
    finding: Finding, history: CallHistory | TransactionHistory, initial: Any
) -> Finding:
    """Make a valid ``finding`` unknown if all values are empty, including the ``initial`` ones."""
    starts = initial.values() if isinstance(initial, dict) else [initial]
    if finding.verdict is not Verdict.VALID or _has_value(starts) or _has_value(_values(history)):
        return finding
    if isinstance(history, CallHistory) and history.proven.keys:
        raise IncompleteHistoryError
    finding.verdict, finding.coverage.smallest = Verdict.UNKNOWN, ""
    finding.summary = finding.reason = NO_VALUES
    if isinstance(finding, ObjectFinding | TransactionFinding):
        finding.levels = dict.fromkeys(finding.levels, Verdict.UNKNOWN)
    return finding


def _values(history: CallHistory | TransactionHistory) -> Iterator[Any]:
    """Yield what the operations wrote, expected or returned, without their keys."""
    if isinstance(history, TransactionHistory):
        for transaction in history.all:
            yield from (value for _, _, value in transaction.actions)
        return
    for call in history.calls:
        if call.name == "txn":
            yield from (value for _, _, value in call.argument)
        elif call.name in ("acquire", "release"):
            yield call.name  # a lock has no values, and its operations are evidence enough
        elif call.name in ("read", "dequeue"):
            yield call.result
        else:
            yield from (call.argument, call.result)


def _has_value(values: Iterable[Any]) -> bool:
    return any(
        _has_value(value) if is_collection(value) else value not in (None, NO_RESULT, "")
        for value in values
    )
