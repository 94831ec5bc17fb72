"""Application invariants: a constant total balance, complete orders, and one doctor on call.

Each invariant spans several keys, and every transaction preserves it. A snapshot read of all those
keys must satisfy it; the first read that does not is the witness.
"""

from collections.abc import Callable, Sequence

from replication.analysis.checks.transactions import group_transactions, guarantees_level
from replication.checker import phrases
from replication.checker.findings import Finding, Verdict, Witness
from replication.checker.transactions.isolation import Level
from replication.checker.verdicts import Check, build_finding, coverage
from replication.checker.view import View
from replication.history import Operation, Outcome, SeenVersion
from replication.plan.workloads.pairs import is_on_call
from replication.plan.workloads.transfers import OPENING_BALANCE, account_balance
from replication.wording.phrases import pluralize


def transaction_read_groups(view: View, key_count: int) -> list[list[Operation]]:
    """Return the successful reads of each transaction that has exactly ``key_count`` of them."""
    reads = [
        [
            operation
            for operation in transaction
            if not operation.kind.is_write and operation.outcome is Outcome.OK
        ]
        for transaction in view.cached(group_transactions)
    ]
    return [group for group in reads if len(group) == key_count]


def live_values(versions: Sequence[SeenVersion]) -> list[str]:
    """Return the values of ``versions``, skipping tombstones.

    If there are several values (siblings), the workload's application uses the first one.
    """
    return [version.value or "" for version in versions if not version.tombstone]


def _invariant_finding(
    view: View, check: Check, summary: str, checked: int, violations: list[tuple[Operation, str]]
) -> Finding:
    """``violations`` has the first read of each offending transaction, and what it found."""
    witnesses = (
        Witness(
            f"{read.client} read at {phrases.format_time(view, read.invoke_ns)} and found {text}.",
            read.key,
            [read.index],
            read.invoke_ns,
        )
        for read, text in violations
    )
    level = Level.SERIALIZABLE if check is ON_CALL else Level.SNAPSHOT_ISOLATION
    covered, promised = coverage(view, reads=True, checked=checked), guarantees_level(view, level)
    count = len(violations)
    return build_finding(check, summary, covered, witnesses, count, promised, wrong=count)


def _check_total_balance(view: View) -> Finding:
    expected = len(view.by_key) * OPENING_BALANCE
    snapshots = transaction_read_groups(view, len(view.by_key))
    sums = [
        (reads[0], sum(account_balance(live_values(read.seen)) for read in reads))
        for reads in snapshots
    ]
    wrong = [(read, f"a total balance of {total:,}") for read, total in sums if total != expected]
    summary = (
        f"{len(wrong):,} of {pluralize(len(sums), 'read')} found a total other than {expected:,}"
    )
    finding = _invariant_finding(view, MONEY, summary, len(sums), wrong)
    finding.counts = {
        "wrong_sums": len(wrong),
        "sums": len(sums),
        "transfers": sum(map(_is_committed_transfer, view.cached(group_transactions))),
        "initial": expected,
    }
    finals = [view.final_versions(key) for key in view.by_key]
    if None in finals:
        finding.reason = "some accounts could not be read at the end"
        finding.coverage.notes.append(finding.reason)
        finding.verdict = Verdict.VIOLATED if wrong else Verdict.UNKNOWN
        return finding
    # Replicas report the write id of a version, not its value.
    writes = (view.source_writes(versions or ()) for versions in finals)
    left = sum(account_balance([write.value or "" for write in account]) for account in writes)
    finding.counts["left"] = left
    finding.summary = f"the final total is {left:,} of {expected:,}; {summary}"
    if left != expected:
        finding.verdict = Verdict.VIOLATED
        finding.violations += 1
    return finding


def _is_committed_transfer(transaction: Sequence[Operation]) -> bool:
    """Return whether the writes of both accounts were acknowledged."""
    return sum(part.kind.is_write and part.outcome is Outcome.OK for part in transaction) == 2


def _check_complete_orders(view: View) -> Finding:
    pairs = transaction_read_groups(view, 2)
    text = "an order with missing items, or with another order's items"
    wrong = [(pair[0], text) for pair in pairs if not _is_complete_order(view, pair)]
    summary = f"{len(wrong):,} of {pluralize(len(pairs), 'read')} found an incomplete order"
    return _invariant_finding(view, ORDERS, summary, len(pairs), wrong)


def _is_complete_order(view: View, pair: Sequence[Operation]) -> bool:
    """Return whether the two reads in ``pair`` returned writes of the same transactions.

    The order of siblings is arbitrary, and differs between keys.
    """
    writers = []
    for read in pair:
        writes = (view.writes.get(version.write_id) for version in read.live)
        writers.append({write.transaction if write else None for write in writes} or {None})
    return writers[0] == writers[1]


def _check_doctor_on_call(view: View) -> Finding:
    pairs = transaction_read_groups(view, 2)
    wrong = [
        (pair[0], f"neither {pair[0].key} nor {pair[1].key} on call")
        for pair in pairs
        if not any(is_on_call(live_values(read.seen)) for read in pair)
    ]
    summary = f"{len(wrong):,} of {pluralize(len(pairs), 'read')} found no doctor on call"
    return _invariant_finding(view, ON_CALL, summary, len(pairs), wrong)


def _applies_to_workload(kind: str) -> Callable[[View], bool]:
    return lambda view: view.history.workload == kind


MONEY = Check(
    "money",
    "Total balance preserved",
    "reads of all accounts whose total differs from the initial total",
    "Jepsen's bank workload (jepsen.tests.bank)",
    _check_total_balance,
    _applies_to_workload("transfers"),
)
ORDERS = Check(
    "orders",
    "Orders complete",
    "orders with missing items, or with another order's items",
    "read atomicity: Bailis et al., RAMP (SIGMOD 2014)",
    _check_complete_orders,
    _applies_to_workload("orders"),
)
ON_CALL = Check(
    "on-call",
    "Doctor on call",
    "two doctors who both went off call, each after reading that the other was on call",
    "write skew: Berenson et al., A Critique of ANSI SQL Isolation Levels (SIGMOD 1995), A5B",
    _check_doctor_on_call,
    _applies_to_workload("on-call"),
)
CHECKS = (MONEY, ORDERS, ON_CALL)
