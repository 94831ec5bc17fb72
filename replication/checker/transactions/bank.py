"""Checker for bank transfers: every read of all accounts has the same total and no overdraft.

Under snapshot isolation a read sees one snapshot, and of two transfers from an account, one sees
the other. So this tests snapshot isolation without unique written values, as in a real application
(Jepsen's bank workload, ``jepsen.tests.bank``).
"""

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from typing import Any

from replication.checker.findings import Coverage, Verdict, Witness
from replication.checker.objects.calls import (
    Call,
    CallHistory,
    describe_process,
    format_line_numbers,
)
from replication.checker.objects.values import format_value, is_number
from replication.checker.transactions.isolation import LEVELS, Level, TransactionFinding
from replication.checker.verdicts import WITNESSES_MAX, finalize_external_history_finding
from replication.history import Outcome
from replication.wording.phrases import pluralize


class BankHistory(CallHistory):
    """The history of a bank workload: transfers between accounts, and reads of all balances."""


def is_bank_workload(calls: Sequence[Call]) -> bool:
    """Return whether the calls show a bank: transfers, and reads of all balances."""
    return any(call.name == "transfer" or call.outcome is Outcome.OK for call in calls) and all(
        call.name == "transfer"
        or (call.name == "read" and (call.outcome is not Outcome.OK or bool(_read_balances(call))))
        for call in calls
    )


def _read_balances(call: Call) -> dict[Hashable, Any]:
    """Return the balance of each account in a read's result; empty if the result is malformed."""
    entries = call.result if isinstance(call.result, tuple) else ()
    if all(
        isinstance(entry, tuple) and len(entry) == 2 and is_number(entry[1]) for entry in entries
    ):
        return dict(entries)
    return {}


def check_transfers(
    history: BankHistory, promised: Level, initial: Mapping[Hashable, Any] | None = None
) -> TransactionFinding:
    """Check that every read of all accounts finds the expected total and no negative balance.

    A failure violates snapshot isolation. Weaker isolation levels do not guarantee this invariant.

    ``initial`` gives the initial balances; without it, the first read sets the expected total.
    """
    reads = [call for call in history.calls if call.name == "read" and call.outcome is Outcome.OK]
    expected = None if initial is None else sum(initial.values())
    violations: list[Witness] = []
    for call in reads:
        balances = _read_balances(call)
        total = sum(balances.values())
        if expected is None:
            expected = total
        overdrawn = [account for account, balance in balances.items() if balance < 0]
        if total != expected:
            problem = f"found a total balance of {total}, not {expected}"
        elif overdrawn:
            balance = format_value(balances[overdrawn[0]])
            problem = f"found {balance} in account {format_value(overdrawn[0])}"
        else:
            continue
        text = f"{describe_process(call)} {problem} ({format_line_numbers(call)})."
        violations.append(Witness(text, None, [call.line], call.invoke_ns))
    outcomes = Counter(call.outcome.value for call in history.calls)
    names = Counter(call.name for call in history.calls)
    coverage = Coverage(len(reads), dict(outcomes), dict(names), notes=[*history.notes])
    finding = TransactionFinding("transactions", "Transactions", Verdict.VALID, "", coverage)
    finding.summary = f"{pluralize(len(reads), 'read')} found a total balance of {expected}"
    if initial is None and reads:
        finding.summary += ", which is assumed to be the initial total"
    if violations:
        finding.summary = (
            f"not snapshot isolation: {violations[0].words.rstrip('.')}; {len(violations):,} of "
            f"{pluralize(len(reads), 'read')} violated the invariant"
        )
        broken = Level.SNAPSHOT_ISOLATION
        finding.levels = {
            level.option: Verdict.VIOLATED if level >= broken else Verdict.UNKNOWN
            for level in LEVELS
        }
        finding.verdict = finding.levels[promised.option]
        finding.witnesses, finding.violations = violations[:WITNESSES_MAX], len(violations)
    finalize_external_history_finding(finding, ())
    return finding
