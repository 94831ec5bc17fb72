"""The isolation level that the transactions of a run satisfied.

The history has one operation for each key that a transaction read or wrote, all with the
transaction's name. This module groups them again. A transaction that took effect only in part is
checked as if it had committed.
"""

from collections.abc import Iterable, Sequence

from replication.analysis import phrases
from replication.analysis.findings import Finding, Verdict
from replication.analysis.linearizability.models import UNREAD
from replication.analysis.transactions.history import READ, WRITE, Action, Transaction, Transactions
from replication.analysis.transactions.isolation import Level
from replication.analysis.transactions.levels import judge_transactions
from replication.analysis.verdicts import Check, coverage, promises_durability
from replication.analysis.view import NEVER, View
from replication.history import Operation, Outcome


def transactions(view: View) -> list[list[Operation]]:
    """Return the operations of each transaction, in the order in which they began."""
    by_name: dict[str, list[Operation]] = {}
    for operation in view.operations:
        if operation.transaction is not None:
            by_name.setdefault(operation.transaction, []).append(operation)
    return list(by_name.values())


def applies(view: View) -> bool:
    return any(operation.transaction is not None for operation in view.operations)


def promised(view: View) -> Level:
    """Return the isolation level that the backend guarantees in this run.

    A possibly stale read still sees a consistent snapshot, so it gives up only real-time order.
    """
    promises = view.history.promises
    if not promises.transactions or not promises.isolation:
        return Level.NONE
    may_be_stale = any(operation.consistency == "local" for operation in view.operations)
    level = Level.of(promises.isolation)
    if not view.once(promises_durability):
        return min(level, Level.READ_ATOMIC)  # later transactions miss a lost one's updates
    strict = level is Level.SERIALIZABLE and promises.fresh and not may_be_stale
    return Level.STRICT_SERIALIZABLE if strict else level


def holds(view: View, level: Level) -> bool:
    """Return whether the backend guarantees ``level`` or a stronger one."""
    return view.once(promised) >= level


def _judge(view: View) -> Finding:
    history = Transactions(
        [_transaction(view, operations) for operations in view.once(transactions)]
    )
    level = view.once(promised)
    result = judge_transactions(history, level or None)
    suffix = f"; the guaranteed level is {level.words}" if result.violations and level else ""
    finding = Finding(
        CHECK.name,
        CHECK.title,
        result.verdict,
        f"{result.summary}{suffix}",
        coverage(view, reads=True, judged=result.coverage.judged),
        result.witnesses,
        result.violations,
        level > Level.NONE,
        {"levels_held": sum(verdict is Verdict.VALID for verdict in result.levels.values())},
    )
    finding.coverage.notes += result.coverage.notes
    finding.reason = result.reason
    return finding


def _transaction(view: View, operations: Sequence[Operation]) -> Transaction:
    """Return a transaction whose values are the ids of the writes that it read and made."""
    first, outcome = operations[0], _outcome(operations)
    known = outcome is Outcome.OK
    actions: list[Action] = []
    for operation in operations:
        if operation.kind.is_write:
            actions.append((WRITE, operation.key, operation.write_id))
        else:
            seen = next((version.write_id for version in operation.live), None)
            actions.append((READ, operation.key, seen if known else UNREAD))
    ends = [
        NEVER if operation.complete_ns is None else operation.complete_ns
        for operation in operations
    ]
    return Transaction(
        first.client,
        actions,
        first.invoke_ns,
        max(ends) if known else NEVER,
        outcome,
        first.index,
        who=f"{first.client} at {phrases.moment(view, first.invoke_ns)}",
    )


def _outcome(operations: Iterable[Operation]) -> Outcome:
    """Return the outcome of a transaction; rejected reads and writes did not take effect."""
    reads = {operation.outcome for operation in operations if not operation.kind.is_write}
    writes = {operation.outcome for operation in operations if operation.kind.is_write}
    if len(writes or reads) == 1:
        return (writes or reads).pop()
    return Outcome.UNKNOWN if writes else Outcome.FAIL


CHECK = Check(
    "isolation",
    "Isolation",
    "transactions that fit no order in which each takes effect atomically",
    "Adya, Liskov and O'Neil 2000; Kingsbury and Alvaro 2020 (Elle)",
    _judge,
    applies,
)
