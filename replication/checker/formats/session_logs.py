"""Reads and checks the text logs of the isolation checkers Plume and PolySI.

A line is ``r(key,value,session,transaction)`` or ``w(key,value,session,transaction)``. Every key
starts at 0, and Plume gives the operations of aborted transactions the number -1. The logs have no
times, only the order of the transactions within each session, which both tools enforce.
"""

import json
import re
from dataclasses import replace

from replication.checker.findings import Finding, Verdict
from replication.checker.formats.initial_state import check_transaction_history
from replication.checker.linearizability.search import Budget
from replication.checker.objects.checker import ObjectFinding
from replication.checker.objects.values import is_number
from replication.checker.transactions.history import READ, WRITE, Transaction, TransactionHistory
from replication.checker.transactions.isolation import Level, TransactionFinding
from replication.checker.transactions.schedule import estimate_serial_order
from replication.errors import ConfigError
from replication.history import Outcome
from replication.nesting import parse_json

_START = re.compile(r"^[ \t]*[rwRW][ \t]*\([ \t]*-?\d+", re.MULTILINE)
_LINE = re.compile(r"([rw])\s*\({}\)".format(",".join([r"\s*(-?\d{1,20})\s*"] * 4)), re.ASCII)
_EXPECTED = "expected r(key,value,session,transaction) or w(key,value,session,transaction)"
_ABORTED = -1
_PROBLEMS_MAX = 10
_NO_TIMES = "the file has no times, so serializable is the strongest level that can be checked"
_SESSION_NOTE = (
    "the order within a session is enforced, as if each of its transactions read and overwrote the "
    "key :session-N"
)


def is_session_log(start: str) -> bool:
    """Return whether ``start``, the beginning of a file, is in Plume's and PolySI's format."""
    return _START.search(start) is not None


def parse_session_log(text: str, place: str) -> list[Transaction]:
    """Return the transactions of a log in the order of their first lines, without times.

    Raises ConfigError with the first few invalid lines.
    """
    transactions: dict[tuple[int, int] | int, Transaction] = {}
    problems = []
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        if not line or line.startswith("#"):
            continue
        match = _LINE.fullmatch(line.lower())
        if match is None:
            problems.append(f"{place}:{number}: found {line[:40]!r}, {_EXPECTED} with integers")
            if len(problems) >= _PROBLEMS_MAX:
                break
            continue
        key, value, session, name = map(int, match.groups()[1:])
        if name == _ABORTED and match[1] == READ:
            continue
        # The log doesn't say which aborted writes belong together, so each stands alone.
        identity = number if name == _ABORTED else (session, name)
        outcome = Outcome.FAIL if name == _ABORTED else Outcome.OK
        txn = transactions.get(identity)
        if txn is None:
            txn = transactions[identity] = Transaction(str(session), [], 0, 0, outcome, number)
        assert isinstance(txn.actions, list), "it was created as a list"
        txn.actions.append((match[1], key, value))
        txn.end_line = number
    if problems:
        raise ConfigError(problems)
    if not transactions:
        raise ConfigError([f"{place}: no operations found, except reads of aborted transactions"])
    return [*transactions.values()]


def check_session_log(
    transactions: list[Transaction], initial: str | None, budget: Budget, level: Level | None
) -> Finding:
    """Check the transactions of a log for ``level``, by default for serializability.

    ``initial`` is the text of the ``--initial`` option. It may be one number for all keys.
    """
    start = _initial_state(transactions, "0" if initial is None else initial)
    level = level or Level.SERIALIZABLE
    required = min(level, Level.SERIALIZABLE)
    # All transactions overlap in time, so their start times only guide the search.
    ordered = [
        replace(txn, actions=tuple(txn.actions), begin=position, end=len(transactions))
        for position, txn in enumerate(estimate_serial_order(transactions))
    ]
    chained = TransactionHistory(_with_session_keys(ordered))
    finding = check_transaction_history(chained, start, budget, required)
    if finding.verdict is Verdict.UNKNOWN and required is Level.SERIALIZABLE:
        levels = finding.levels if isinstance(finding, TransactionFinding) else {}
        if levels.get(Level.STRICT_SERIALIZABLE.option) is Verdict.VIOLATED:
            # Values repeat, so only this level was decided. Without times it is the same one.
            finding = check_transaction_history(chained, start, budget, Level.STRICT_SERIALIZABLE)
    finding.coverage.keys = len({key for txn in ordered for _, key, _ in txn.actions})
    finding.coverage.notes.append(_SESSION_NOTE)
    if finding.verdict is Verdict.VIOLATED:
        unordered = check_transaction_history(TransactionHistory(ordered), start, budget, required)
        if unordered.verdict is Verdict.VALID:
            note = f"without the order within sessions, {required.display_name} would hold"
            finding.coverage.notes.append(note)
    _withdraw_real_time(finding, level)
    return finding


def _initial_state(transactions: list[Transaction], initial: str) -> str:
    """Return ``initial`` as a JSON map over all keys if it is one number, and else unchanged."""
    try:
        value = parse_json(initial)
    except ValueError:
        return initial
    keys = (key for txn in transactions for _, key, _ in txn.actions)
    return json.dumps(dict.fromkeys(map(str, keys), value)) if is_number(value) else initial


def _with_session_keys(transactions: list[Transaction]) -> list[Transaction]:
    """Make each committed transaction depend on the previous one of its session."""
    last: dict[str | None, int] = {}
    chained = []
    for txn in transactions:
        key, previous = f":session-{txn.process}", last.get(txn.process)
        if txn.outcome is Outcome.OK:
            count = last[txn.process] = (previous or 0) + 1
            txn = replace(txn, actions=(*txn.actions, (READ, key, previous), (WRITE, key, count)))
        chained.append(txn)
    return chained


def _withdraw_real_time(finding: Finding, level: Level) -> None:
    """Remove the claim of strict serializability, which says nothing without times."""
    serializable, strict = Level.SERIALIZABLE.option, Level.STRICT_SERIALIZABLE.option
    if not isinstance(finding, TransactionFinding):  # values repeat, so it comes from a search
        assert isinstance(finding, ObjectFinding), "the search checks one multi-register object"
        finding.title, finding.levels = "Serializable", {serializable: finding.verdict}
    if finding.levels.get(serializable) is not Verdict.VALID:
        finding.coverage.notes.append(_NO_TIMES)
        return
    finding.levels[strict] = Verdict.UNKNOWN
    if finding.verdict is Verdict.VALID:
        assumption = finding.summary.partition(";")
        finding.summary = f"serializable{''.join(assumption[1:])}; {_NO_TIMES}"
        if level is Level.STRICT_SERIALIZABLE:
            finding.verdict, finding.reason = Verdict.UNKNOWN, _NO_TIMES
