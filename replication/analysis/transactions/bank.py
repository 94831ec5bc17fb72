"""Checker for bank transfers: every read of all accounts has the same total and no overdraft.

Under snapshot isolation a read sees one snapshot, and of two transfers from an account, one sees
the other. So this tests snapshot isolation without unique written values, as in a real application
(Jepsen's bank workload, ``jepsen.tests.bank``).
"""

from collections.abc import Hashable, Mapping, Sequence
from typing import Any

from replication.analysis.findings import Coverage, Verdict, Witness
from replication.analysis.objects.calls import Call, Calls, lines, who
from replication.analysis.objects.values import in_words, is_number
from replication.analysis.phrases import plural
from replication.analysis.transactions.isolation import LEVELS, Level, TransactionFinding
from replication.analysis.verdicts import WITNESSES_MAX, conclude_file
from replication.history import Outcome


class Transfers(Calls):
    """Transfers, and reads of all balances."""


def are_transfers(calls: Sequence[Call]) -> bool:
    return all(
        call.name == "transfer"
        or (call.name == "read" and (call.outcome is not Outcome.OK or bool(_balances(call))))
        for call in calls
    )


def _balances(call: Call) -> dict[Hashable, Any]:
    """Return the balance of each account, or an empty dict if the result has another shape."""
    entries = call.result if isinstance(call.result, tuple) else ()
    if all(
        isinstance(entry, tuple) and len(entry) == 2 and is_number(entry[1]) for entry in entries
    ):
        return dict(entries)
    return {}


def judge_transfers(
    history: Transfers, promised: Level | None = None, initial: Mapping[Hashable, Any] | None = None
) -> TransactionFinding:
    """Check all reads against snapshot isolation. Weaker levels guarantee nothing here.

    ``initial`` gives the initial balances; without it, the first read sets the expected total.
    """
    reads = [call for call in history.calls if call.name == "read" and call.outcome is Outcome.OK]
    expected = sum(initial.values()) if initial else None
    violations: list[Witness] = []
    for call in reads:
        balances = _balances(call)
        total = sum(balances.values())
        if expected is None:
            expected = total
        overdrawn = [account for account, balance in balances.items() if balance < 0]
        if total != expected:
            violations.append(_witness(call, f"found a total balance of {total}, not {expected}"))
        elif overdrawn:
            balance = in_words(balances[overdrawn[0]])
            violations.append(
                _witness(call, f"found {balance} in account {in_words(overdrawn[0])}")
            )
    outcomes = [call.outcome.value for call in history.calls]
    names = [call.name for call in history.calls]
    coverage = Coverage(
        len(reads),
        {outcome: outcomes.count(outcome) for outcome in dict.fromkeys(outcomes)},
        {name: names.count(name) for name in dict.fromkeys(names)},
        notes=[*history.notes],
    )
    finding = TransactionFinding("transactions", "Transactions", Verdict.VALID, "", coverage)
    finding.summary = f"{plural(len(reads), 'read')} found a total balance of {expected}"
    if violations:
        finding.summary = (
            f"not snapshot isolation: {violations[0].words.rstrip('.')}; {len(violations):,} of "
            f"{plural(len(reads), 'read')} violated the invariant"
        )
        broken = Level.SNAPSHOT_ISOLATION
        finding.levels = {
            level.option: Verdict.VIOLATED if level >= broken else Verdict.UNKNOWN
            for level in LEVELS
        }
        finding.verdict = finding.levels[(promised or Level.STRICT_SERIALIZABLE).option]
        finding.witnesses, finding.violations = violations[:WITNESSES_MAX], len(violations)
    conclude_file(finding, ())
    return finding


def _witness(call: Call, text: str) -> Witness:
    return Witness(f"{who(call)} {text} ({lines(call)}).", None, [call.line], call.invoke_ns)
