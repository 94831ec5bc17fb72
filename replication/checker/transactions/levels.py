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
from operator import attrgetter
from typing import Any

from replication.checker.findings import Coverage, Verdict
from replication.checker.linearizability.models import NO_RESULT
from replication.checker.objects.values import format_value
from replication.checker.transactions.descriptions import AnomalyDescriber, serial_order_summary
from replication.checker.transactions.history import (
    APPEND,
    READ,
    WRITE,
    Cycle,
    IsolationResult,
    TransactionHistory,
    is_known_read,
)
from replication.checker.transactions.isolation import LEVELS, Level, TransactionFinding
from replication.checker.transactions.list_levels import check_list_append
from replication.checker.transactions.register_levels import check_rw_registers
from replication.checker.verdicts import WITNESSES_MAX, finalize_external_history_finding
from replication.errors import ConfigError


def check_transactions(
    history: TransactionHistory,
    promised: Level | None = None,
    initial: Mapping[Hashable, Any] | None = None,
) -> TransactionFinding:
    """Return a verdict for each isolation level; the overall verdict is that of ``promised``.

    ``promised`` defaults to strict serializability. ``initial`` maps keys to their initial values;
    other keys start empty.
    """
    lists = is_list_append(history, initial)
    if lists:
        _require_lists(history, initial or {})
    judge = check_list_append if lists else check_rw_registers
    result = judge(history, initial or {})
    coverage = Coverage(
        len(history.all),
        dict(Counter(txn.outcome.value for txn in history.all)),
        {"transactions": len(history.all)},
        len(result.keys),
        notes=[*history.notes],
    )
    finding = TransactionFinding("transactions", "Transactions", Verdict.UNKNOWN, "", coverage)
    if result.duplicate_write and not result.violations:
        finding.summary = f"{result.duplicate_write}, so a read does not identify its writer"
        finding.counts["repeated"] = 1
    else:
        finding.levels = {level.option: result.verdict(level) for level in LEVELS}
        finding.verdict = result.verdict(promised or Level.STRICT_SERIALIZABLE)
        _add_summary_and_witnesses(finding, result, history)
    has_reads = any(
        is_known_read(name, value) for txn in history.all for name, _, value in txn.actions
    )
    finalize_external_history_finding(finding, () if has_reads else ["no read completed"])
    return finding


def _require_lists(history: TransactionHistory, initial: Mapping[Hashable, Any]) -> None:
    """Raise ConfigError if a read or an initial value of a list-append history is not a list."""
    for key, value in initial.items():
        if value is not None and not isinstance(value, tuple):
            detail = f"{format_value(value)} for {format_value(key)}"
            raise ConfigError([f"--initial has {detail}, expected a list"])
    for txn in history.all:
        for name, key, value in txn.actions:
            if name == READ and value.__class__ is not tuple and value not in (None, NO_RESULT):
                detail = f"{format_value(value)} from {format_value(key)}, expected a list"
                raise ConfigError([f"line {txn.end_line or txn.line}: a read returned {detail}"])


def is_list_append(
    history: TransactionHistory, initial: Mapping[Hashable, Any] | None = None
) -> bool:
    """Return whether the transactions append to lists rather than write to registers.

    A history without writes counts as list-append if some read returned a list, and no read or
    initial value is anything else.
    """
    names = {name for txn in history.all for name, _, _ in txn.actions}
    if names & {APPEND, WRITE}:
        return APPEND in names
    values = [value for txn in history.all for _, _, value in txn.actions]
    values += (initial or {}).values()
    return {type(value) for value in values if value not in (None, NO_RESULT)} == {tuple}


def _add_summary_and_witnesses(
    finding: TransactionFinding, result: IsolationResult, history: TransactionHistory
) -> None:
    if result.order is not None:
        finding.order = [history.all[number].line for number in result.order]
        finding.summary = serial_order_summary(len(finding.order))
        return
    strongest, lowest = result.strongest, min(result.violations, default=None)
    if lowest is None:
        above = Level(strongest + 1).display_name
        undecided = f"the check could not decide whether {above} holds"
        finding.summary = f"{strongest.display_name}; {undecided}"
        return
    violations = [result.violations[lowest]]
    # One witness per type of anomaly is enough.
    by_name = {anomaly.name: anomaly for anomaly in reversed(result.anomalies)}
    violations += [
        anomaly
        for anomaly in sorted(by_name.values(), key=attrgetter("allowed_level"))
        if anomaly is not violations[0]
    ]
    late = result.violations.get(Level.SERIALIZABLE)
    if lowest < Level.SERIALIZABLE and isinstance(late, Cycle) and late.is_stale_read:
        violations.append(late)  # a real-time violation is reported separately
    describer = AnomalyDescriber(history, result.keys)
    explanations = [describer.describe(violation) for violation in violations]
    above = Level(lowest + 1).display_name
    verdict = f"{strongest.display_name}, not {above}" if strongest else f"not even {above}"
    finding.summary = f"{verdict}: {explanations[0][0]}"
    finding.witnesses = [witness for _, witness in explanations[:WITNESSES_MAX]]
    finding.violations = max(len(result.anomalies), len(explanations))
