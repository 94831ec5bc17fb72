"""Import of transaction histories for the isolation checker.

The calls of a history in any format are converted to transactions here. Large histories are usually
EDN with one event per line; a fast path reads those without building calls first.
"""

import gc
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from typing import Any

from replication.analysis.linearizability.models import UNREAD
from replication.analysis.objects.calls import Calls
from replication.analysis.objects.values import comparable, in_words
from replication.analysis.phrases import plural
from replication.analysis.transactions.bank import (
    Transfers,
    are_transfers,
    judge_transfers,
)
from replication.analysis.transactions.history import (
    APPEND,
    READ,
    WRITE,
    Action,
    Transaction,
    Transactions,
)
from replication.analysis.transactions.isolation import Level, TransactionFinding
from replication.analysis.transactions.levels import judge_transactions
from replication.analysis.view import NEVER
from replication.errors import ConfigError
from replication.formats.event_lines import NotLinesError, events
from replication.formats.events import EDN, JSON
from replication.history import Outcome

_NAMES = {
    **dict.fromkeys((":r", ":read", ":get", "r", "read", "get"), READ),
    **dict.fromkeys((":w", ":write", ":put", "w", "write", "put"), WRITE),
    **dict.fromkeys((":append", "append"), APPEND),
}
_OUTCOMES = {
    **dict.fromkeys((":ok", "ok"), Outcome.OK),
    **dict.fromkeys((":fail", "fail"), Outcome.FAIL),
    **dict.fromkeys((":info", "info"), Outcome.UNKNOWN),
}


def find_transactions(
    text: str, place: str, parse: Callable[[str, str], Calls]
) -> Transactions | Transfers | Calls:
    """Return the transactions of a history, or the calls from ``parse`` for any other history."""
    quick = quick_transactions(text, place)
    if quick is not None:
        return quick
    history = parse(text, place)
    if are_transfers(history.calls):
        return Transfers(history.calls, history.notes)
    return transactions_of(history)


def judge_isolation(
    history: Transactions | Transfers, promised: Level | None, initial: object
) -> TransactionFinding:
    """Check the isolation levels of a history. ``initial`` maps keys to values, or is None."""
    if initial is not None and not isinstance(initial, dict):
        actual = in_words(comparable(initial))
        raise ConfigError([f"--initial is {actual}, expected a map of keys to values"])
    if isinstance(history, Transfers):
        return judge_transfers(history, promised, initial)
    return judge_transactions(history, promised, first_values(history, initial or {}))


def transactions_of(history: Calls) -> Transactions | Calls:
    """Return a history as transactions; unchanged if it has other calls or mixes data types."""
    if any(call.name != "txn" for call in history.calls):
        return history
    transactions = [
        Transaction(
            call.process,
            call.argument,
            call.invoke_ns,
            NEVER if call.complete_ns is None else call.complete_ns,
            call.outcome,
            call.line,
            call.end_line,
        )
        for call in history.calls
    ]
    return Transactions(transactions, history.notes) if _are_alike(transactions) else history


def first_values(history: Transactions, initial: Mapping[str, Any]) -> dict[Hashable, Any]:
    """Return the initial values by key; ``initial`` gives them by key name."""
    if not initial:
        return {}
    keys = {str(key).removeprefix(":"): key for txn in history.all for _, key, _ in txn.actions}
    return {keys.get(name, name): comparable(value) for name, value in initial.items()}


def _are_alike(transactions: Sequence[Transaction]) -> bool:
    """Return whether the transactions do not mix list appends with register writes."""
    return not {WRITE, APPEND} <= {name for txn in transactions for name, _, _ in txn.actions}


def quick_transactions(text: str, place: str) -> Transactions | None:
    """Return the transactions of a simple file, or None if it needs the general parser.

    A simple file has one event per line, integer process IDs and non-decreasing timestamps.
    """
    pairing = _Pairing()
    # The parsed lists have no reference cycles, and garbage collection takes a quarter of the time.
    gc_enabled = gc.isenabled()
    gc.disable()
    try:
        transactions = pairing.transactions(events(text, place))
    except (NotLinesError, _NotPlainError):
        return None
    finally:
        if gc_enabled:
            gc.enable()
    notes = [f"{plural(pairing.nemesis, 'nemesis event')} ignored"]
    return (
        Transactions(transactions, notes[: pairing.nemesis]) if _are_alike(transactions) else None
    )


class _NotPlainError(Exception):
    """The events need the general parser."""


class _Pairing:
    def __init__(self) -> None:
        self.nemesis = 0  # number of nemesis events
        self._same: dict[Any, Any] = {}  # interns list elements, which repeat across reads

    def transactions(self, records: Iterable[tuple[int, dict[str, Any]]]) -> list[Transaction]:
        """Return the transactions in invocation order, with their outcomes."""
        transactions: list[Transaction] = []
        pending: dict[int, Transaction] = {}
        time = 0
        fields = EDN
        for position, (line, event) in enumerate(records):
            if position == 0 and JSON.type in event:
                fields = JSON
            process, kind = event.get(fields.process), event.get(fields.type)
            value = event.get(fields.value)
            if process in (":nemesis", "nemesis"):
                self.nemesis += 1
                continue
            now = event.get(fields.time)
            if type(process) is not int or type(now) is not int or now < time:
                raise _NotPlainError
            time = now
            if kind in (":invoke", "invoke"):
                if process in pending or not isinstance(value, list | tuple):
                    raise _NotPlainError
                invoked = Transaction(str(process), value, position, line=line)
                transactions.append(invoked)
                pending[process] = invoked
                continue
            txn = pending.pop(process, None)
            if txn is None or kind not in _OUTCOMES:
                raise _NotPlainError
            txn.outcome, txn.end_line = _OUTCOMES[kind], line
            txn.end = NEVER if txn.outcome is Outcome.UNKNOWN else position
            known = txn.outcome is Outcome.OK and isinstance(value, list | tuple)
            txn.actions = self._actions(value if known else txn.actions, known)
        for txn in pending.values():
            txn.actions = self._actions(txn.actions, False)
        return transactions

    def _actions(self, value: Any, known: bool) -> Sequence[Action]:
        """Return a transaction's actions. Read results are ``known`` only if it committed."""
        actions: list[Action] = []
        try:
            for name, key, given in value:
                argument = given
                if _NAMES[name] == READ:
                    argument = self._read(given) if known else UNREAD
                actions.append((_NAMES[name], key, argument))
            hash(tuple(actions))
        except (KeyError, TypeError, ValueError):
            raise _NotPlainError from None
        return tuple(actions)

    def _read(self, value: Any) -> Any:
        if not isinstance(value, list | tuple):
            return value
        return tuple([self._same.setdefault(element, element) for element in value])
