"""Application invariants: a constant total balance, complete orders, and one doctor on call.

Each invariant spans several keys, and every transaction preserves it. A snapshot read of all those
keys must satisfy it; the first read that does not is the witness.
"""

from collections.abc import Callable, Sequence

from replication.analysis import phrases
from replication.analysis.checks.transactions import holds, transactions
from replication.analysis.findings import Finding, Verdict, Witness
from replication.analysis.phrases import plural
from replication.analysis.transactions.isolation import Level
from replication.analysis.verdicts import WITNESSES_MAX, Check, coverage
from replication.analysis.view import View
from replication.history import Operation, Outcome, SeenVersion
from replication.plan.pairs import is_on_call
from replication.plan.transfers import BALANCE, balance


def looks(view: View, keys: int) -> list[list[Operation]]:
    """Return the successful reads of each transaction that read exactly ``keys`` keys."""
    reads = [
        [
            operation
            for operation in transaction
            if not operation.kind.is_write and operation.outcome is Outcome.OK
        ]
        for transaction in view.once(transactions)
    ]
    return [group for group in reads if len(group) == keys]


def live(versions: Sequence[SeenVersion]) -> list[str]:
    """Return the values of the versions that are not tombstones; an application uses the first."""
    return [version.value or "" for version in versions if not version.tombstone]


def at_end(view: View) -> dict[str, list[str] | None]:
    """Return the final values of each key, None for a key that could not be read."""
    # Replicas report the write id of a version, not its value.
    finals = {key: view.final_versions(key) for key in view.by_key}
    return {
        key: None if versions is None else [write.value or "" for write in view.sources(versions)]
        for key, versions in finals.items()
    }


def _finding(
    view: View,
    check: Check,
    summary: str,
    judged: int,
    wrong: Sequence[tuple[Operation, str]],
) -> Finding:
    """Return the finding; ``wrong`` has each violating transaction's first read and its result."""
    witnesses = [
        Witness(
            f"{read.client} read at {phrases.moment(view, read.invoke_ns)} and found {text}.",
            read.key,
            [read.index],
            read.invoke_ns,
        )
        for read, text in wrong[:WITNESSES_MAX]
    ]
    return Finding(
        check.name,
        check.title,
        Verdict.VIOLATED if wrong else Verdict.VALID,
        summary,
        coverage(view, reads=True, judged=judged),
        witnesses,
        len(wrong),
        holds(view, Level.SNAPSHOT_ISOLATION if check is not ON_CALL else Level.SERIALIZABLE),
        {"wrong": len(wrong)},
    )


def _money(view: View) -> Finding:
    expected = len(view.by_key) * BALANCE
    snapshots = looks(view, len(view.by_key))
    sums = [(reads[0], sum(balance(live(read.seen)) for read in reads)) for reads in snapshots]
    wrong = [(read, f"a total balance of {total:,}") for read, total in sums if total != expected]
    summary = f"{len(wrong):,} of {plural(len(sums), 'read')} found a total other than {expected:,}"
    finding = _finding(view, MONEY, summary, len(sums), wrong)
    finding.counts = {"wrong_sums": len(wrong)}
    accounts = at_end(view).values()
    if any(values is None for values in accounts):
        finding.reason = "some accounts could not be read at the end"
        finding.coverage.notes.append(finding.reason)
        finding.verdict = Verdict.VIOLATED if wrong else Verdict.UNKNOWN
        return finding
    left = finding.counts["left"] = sum(balance(values or ()) for values in accounts)
    finding.summary = f"the final total is {left:,} of {expected:,}; {summary}"
    if left != expected:
        finding.verdict = Verdict.VIOLATED
        finding.violations += 1
    return finding


def _orders(view: View) -> Finding:
    pairs = looks(view, 2)
    halves = [pair[0] for pair in pairs if not _is_whole(view, pair)]
    wrong = [
        (read, "an order with missing items, or with another order's items") for read in halves
    ]
    summary = f"{len(wrong):,} of {plural(len(pairs), 'read')} found an incomplete order"
    return _finding(view, ORDERS, summary, len(pairs), wrong)


def _is_whole(view: View, pair: Sequence[Operation]) -> bool:
    """Return whether both reads returned writes of the same transaction."""
    writers = {
        view.writes[version.write_id].transaction if version.write_id in view.writes else None
        for read in pair
        for version in read.live[:1] or [SeenVersion("")]
    }
    return len(writers) == 1


def _on_call(view: View) -> Finding:
    pairs = looks(view, 2)
    wrong = [
        (pair[0], f"neither {pair[0].key} nor {pair[1].key} on call")
        for pair in pairs
        if not any(is_on_call(live(read.seen)) for read in pair)
    ]
    summary = f"{len(wrong):,} of {plural(len(pairs), 'read')} found no doctor on call"
    return _finding(view, ON_CALL, summary, len(pairs), wrong)


def _of(kind: str) -> Callable[[View], bool]:
    return lambda view: view.history.workload == kind


MONEY = Check(
    "money",
    "Total balance preserved",
    "reads of all accounts whose total differs from the initial total",
    "Jepsen's bank workload (jepsen.tests.bank)",
    _money,
    _of("transfers"),
)
ORDERS = Check(
    "orders",
    "Orders complete",
    "orders with missing items, or with another order's items",
    "read atomicity: Bailis et al., RAMP (SIGMOD 2014)",
    _orders,
    _of("orders"),
)
ON_CALL = Check(
    "on-call",
    "Doctor on call",
    "two doctors who both went off call, each after reading that the other was on call",
    "write skew: Berenson et al., A Critique of ANSI SQL Isolation Levels (SIGMOD 1995), A5B",
    _on_call,
    _of("on-call"),
)
CHECKS = (MONEY, ORDERS, ON_CALL)
