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
from replication.analysis.linearizability.models import UNREAD
from replication.analysis.objects.values import in_words
from replication.analysis.transactions.descriptions import Teller, in_one_order
from replication.analysis.transactions.history import (
    APPEND,
    READ,
    WRITE,
    Anomaly,
    Cycle,
    Judgement,
    Transaction,
    Transactions,
)
from replication.analysis.transactions.isolation import LEVELS, Level, TransactionFinding
from replication.analysis.transactions.list_levels import judge_lists
from replication.analysis.transactions.register_levels import judge_registers
from replication.analysis.verdicts import WITNESSES_MAX, conclude_file
from replication.errors import ConfigError


def judge_transactions(
    history: Transactions,
    promised: Level | None = None,
    initial: Mapping[Hashable, Any] | None = None,
) -> TransactionFinding:
    """Return a verdict for each isolation level; the overall verdict is that of ``promised``.

    ``promised`` defaults to strict serializability. ``initial`` maps keys to their initial values.
    """
    lists = _of_lists(history)
    if lists:
        _refuse_others(history)
    judge = judge_lists if lists else judge_registers
    completed = history if initial else _with_writers(history, lists)
    result = judge(completed, initial or {})
    coverage = Coverage(
        len(history.all),
        dict(Counter(txn.outcome.value for txn in history.all)),
        {"transactions": len(history.all)},
        len(result.keys),
        notes=[*completed.notes, *result.notes],
    )
    finding = TransactionFinding("transactions", "Transactions", Verdict.UNKNOWN, "", coverage)
    if result.repeated:
        finding.summary = f"{result.repeated}, so a read does not identify its writer"
        finding.counts["repeated"] = 1
    else:
        finding.levels = {level.option: result.verdict(level) for level in LEVELS}
        finding.verdict = result.verdict(promised or Level.STRICT_SERIALIZABLE)
        _tell(finding, result, completed)
    has_reads = any(
        _is_known_read(name, value) for txn in history.all for name, _, value in txn.actions
    )
    conclude_file(finding, () if has_reads else ["no read completed"])
    return finding


def _is_known_read(name: str, value: Any) -> bool:
    return name == READ and value is not UNREAD


def _refuse_others(history: Transactions) -> None:
    """Raise ConfigError if a read in a list-append history returned something other than a list."""
    for txn in history.all:
        for name, key, value in txn.actions:
            if name == READ and value.__class__ is not tuple and value not in (None, UNREAD):
                detail = f"{in_words(value)} from {in_words(key)}, expected a list"
                raise ConfigError([f"line {txn.end_line or txn.line}: a read returned {detail}"])


def _with_writers(history: Transactions, lists: bool) -> Transactions:
    """Return the history; if it is read-only, add a synthetic writer for each value read."""
    if any(name != READ for txn in history.all for name, _, _ in txn.actions):
        return history
    write = APPEND if lists else WRITE
    values = {
        (key, value): None
        for txn in history.all
        for _, key, seen in txn.actions
        for value in (seen if isinstance(seen, tuple) else (seen,))
        if value not in (None, UNREAD)
    }
    writers = [Transaction(None, [(write, *pair)], 0) for pair in values]
    note = "the file has no writes: each value is assumed to come from a separate transaction"
    return Transactions([*history.all, *writers], [*history.notes, note])


def _of_lists(history: Transactions) -> bool:
    """Return whether this is a list-append history. In a read-only one, the results decide."""
    names = {name for txn in history.all for name, _, _ in txn.actions}
    if names & {APPEND, WRITE}:
        return APPEND in names
    return any(isinstance(value, tuple) for txn in history.all for _, _, value in txn.actions)


def _tell(finding: TransactionFinding, judged: Judgement, history: Transactions) -> None:
    if judged.order is not None:
        lines = [history.all[number].line for number in judged.order]
        finding.order = [line for line in lines if line]
        finding.summary = in_one_order(len(finding.order))
        return
    strongest, lowest = judged.strongest, min(judged.broken, default=None)
    if lowest is None:
        above = Level(strongest + 1).words
        finding.summary = f"{strongest.words}; whether {above} holds was not decided"
        return
    violations = [judged.broken[lowest]]
    # One witness per type of anomaly is enough.
    by_name = {anomaly.name: anomaly for anomaly in reversed(judged.anomalies)}
    violations += [
        anomaly for anomaly in sorted(by_name.values(), key=_holds) if anomaly is not violations[0]
    ]
    late = judged.broken.get(Level.SERIALIZABLE)
    if lowest < Level.SERIALIZABLE and isinstance(late, Cycle) and late.is_stale_read:
        violations.append(late)  # a real-time violation is reported separately
    teller = Teller(history, judged.keys)
    explanations = [teller.tell(violation) for violation in violations]
    above = Level(lowest + 1).words
    verdict = f"{strongest.words}, not {above}" if strongest else f"not even {above}"
    finding.summary = f"{verdict}: {explanations[0][0]}"
    finding.witnesses = [witness for _, witness in explanations[:WITNESSES_MAX]]
    finding.violations = max(len(judged.anomalies), len(explanations))


def _holds(anomaly: Anomaly) -> Level:
    return anomaly.holds
