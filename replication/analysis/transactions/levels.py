"""Checks a transaction history against six isolation levels.

| level | violated by |
|---|---|
| read uncommitted | a cycle of write dependencies; a read of a value that was never written |
| read committed | a cycle of write and read dependencies; an aborted or intermediate read |
| read atomic | a fractured read: one write of a transaction was observed, but not another |
| snapshot isolation | any cycle without two consecutive anti-dependencies |
| serializable | any cycle |
| strict serializable | any cycle, including those with real-time edges |

The first two are PL-1 and PL-2 of Adya, Liskov and O'Neil (ICDE 2000). Read atomic follows Bailis
et al. (RAMP, SIGMOD 2014), and snapshot isolation Cerone and Gotsman (PODC 2016), theorem 10.
"""

from collections import Counter
from collections.abc import Hashable, Mapping
from typing import Any

from replication.analysis.findings import Coverage, Verdict
from replication.analysis.linearizability.models import NO_RESULT
from replication.analysis.objects.values import format_value
from replication.analysis.transactions.descriptions import AnomalyDescriber, serial_order_summary
from replication.analysis.transactions.history import (
    APPEND,
    READ,
    WRITE,
    Anomaly,
    Cycle,
    IsolationResult,
    Transaction,
    TransactionHistory,
)
from replication.analysis.transactions.isolation import LEVELS, Level, TransactionFinding
from replication.analysis.transactions.list_levels import check_list_append
from replication.analysis.transactions.register_levels import check_rw_registers
from replication.analysis.verdicts import WITNESSES_MAX, finalize_external_history_finding
from replication.errors import ConfigError


def check_transactions(
    history: TransactionHistory,
    promised: Level | None = None,
    initial: Mapping[Hashable, Any] | None = None,
) -> TransactionFinding:
    """Return a verdict for each isolation level; the overall verdict is that of ``promised``.

    ``promised`` defaults to strict serializability. ``initial`` maps keys to their initial values.
    """
    lists = _is_list_append(history)
    if lists:
        _require_list_reads(history)
    judge = check_list_append if lists else check_rw_registers
    completed = history if initial else _with_synthetic_writers(history, lists)
    result = judge(completed, initial or {})
    coverage = Coverage(
        len(history.all),
        dict(Counter(txn.outcome.value for txn in history.all)),
        {"transactions": len(history.all)},
        len(result.keys),
        notes=[*completed.notes, *result.notes],
    )
    finding = TransactionFinding("transactions", "Transactions", Verdict.UNKNOWN, "", coverage)
    if result.duplicate_write:
        finding.summary = f"{result.duplicate_write}, so a read does not identify its writer"
        finding.counts["repeated"] = 1
    else:
        finding.levels = {level.option: result.verdict(level) for level in LEVELS}
        finding.verdict = result.verdict(promised or Level.STRICT_SERIALIZABLE)
        _add_summary_and_witnesses(finding, result, completed)
    has_reads = any(
        _is_known_read(name, value) for txn in history.all for name, _, value in txn.actions
    )
    finalize_external_history_finding(finding, () if has_reads else ["no read completed"])
    return finding


def _is_known_read(name: str, value: Any) -> bool:
    return name == READ and value is not NO_RESULT


def _require_list_reads(history: TransactionHistory) -> None:
    """Raise ConfigError if a read in a list-append history returned something other than a list."""
    for txn in history.all:
        for name, key, value in txn.actions:
            if name == READ and value.__class__ is not tuple and value not in (None, NO_RESULT):
                detail = f"{format_value(value)} from {format_value(key)}, expected a list"
                raise ConfigError([f"line {txn.end_line or txn.line}: a read returned {detail}"])


def _with_synthetic_writers(history: TransactionHistory, lists: bool) -> TransactionHistory:
    """Return the history, with a made-up writer for each value read if it has no writes."""
    if any(name != READ for txn in history.all for name, _, _ in txn.actions):
        return history
    write = APPEND if lists else WRITE
    values = {
        (key, value): None
        for txn in history.all
        for _, key, seen in txn.actions
        for value in (seen if isinstance(seen, tuple) else (seen,))
        if value not in (None, NO_RESULT)
    }
    writers = [Transaction(None, [(write, *pair)], 0) for pair in values]
    note = "the file has no writes: each value is assumed to come from a separate transaction"
    return TransactionHistory([*history.all, *writers], [*history.notes, note])


def _is_list_append(history: TransactionHistory) -> bool:
    """Return whether the transactions append to lists rather than write to registers.

    A history without writes counts as list-append if any read returned a list.
    """
    names = {name for txn in history.all for name, _, _ in txn.actions}
    if names & {APPEND, WRITE}:
        return APPEND in names
    return any(isinstance(value, tuple) for txn in history.all for _, _, value in txn.actions)


def _add_summary_and_witnesses(
    finding: TransactionFinding, result: IsolationResult, history: TransactionHistory
) -> None:
    if result.order is not None:
        lines = [history.all[number].line for number in result.order]
        finding.order = [line for line in lines if line]
        finding.summary = serial_order_summary(len(finding.order))
        return
    strongest, lowest = result.strongest, min(result.violations, default=None)
    if lowest is None:
        above = Level(strongest + 1).display_name
        finding.summary = (
            f"{strongest.display_name}; the check could not decide whether {above} holds"
        )
        return
    violations = [result.violations[lowest]]
    # One witness per type of anomaly is enough.
    by_name = {anomaly.name: anomaly for anomaly in reversed(result.anomalies)}
    violations += [
        anomaly
        for anomaly in sorted(by_name.values(), key=_allowed_level)
        if anomaly is not violations[0]
    ]
    late = result.violations.get(Level.SERIALIZABLE)
    if lowest < Level.SERIALIZABLE and isinstance(late, Cycle) and late.is_stale_read:
        violations.append(late)  # a real-time violation is reported separately
    teller = AnomalyDescriber(history, result.keys)
    explanations = [teller.describe(violation) for violation in violations]
    above = Level(lowest + 1).display_name
    verdict = f"{strongest.display_name}, not {above}" if strongest else f"not even {above}"
    finding.summary = f"{verdict}: {explanations[0][0]}"
    finding.witnesses = [witness for _, witness in explanations[:WITNESSES_MAX]]
    finding.violations = max(len(result.anomalies), len(explanations))


def _allowed_level(anomaly: Anomaly) -> Level:
    return anomaly.allowed_level
