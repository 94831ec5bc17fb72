"""Brute-force isolation oracle for a few transactions: tries every order, level by level."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, combinations, permutations
from random import Random
from typing import Any

from replication.checker.linearizability.models import NO_RESULT
from replication.checker.transactions.history import APPEND, READ, Transaction, TransactionHistory
from replication.checker.transactions.isolation import Level
from replication.checker.view import NEVER
from replication.history import Outcome

State = dict[Any, Any]


def parse_transactions(*texts: str) -> TransactionHistory:
    """Return transactions from texts such as "x+1 y=12", which are concurrent by default.

    "x+1" appends 1 to list x, "x:1" writes it to register x, "x=12" reads the list [1 2] or the
    register 12, and "x=" reads nothing. The prefix "!" means that it failed, "?" that its outcome
    is unknown, and "3-5" that it ran from 3 to 5.
    """
    lists = any("+" in text for text in texts)
    found = []
    for number, text in enumerate(texts):
        first, *tokens = text.split()
        begin, end, outcome = number, 1_000 + number, Outcome.OK
        if first in "!?":
            outcome = Outcome.FAIL if first == "!" else Outcome.UNKNOWN
            first, *tokens = tokens
        if "-" in first:
            begin, end = map(int, first.split("-"))
            first, *tokens = tokens
        if outcome is Outcome.UNKNOWN:
            end = NEVER
        actions = [_action(token, lists, outcome is Outcome.OK) for token in (first, *tokens)]
        found.append(Transaction(str(number), actions, begin, end, outcome, 2 * number + 1))
    return TransactionHistory(sorted(found, key=lambda txn: txn.begin))


def _action(word: str, lists: bool, known: bool) -> tuple[str, str, Any]:
    key, sign, value = word[0], word[1], word[2:]
    if sign != "=":
        return "append" if sign == "+" else "w", key, int(value)
    if not known:
        return "r", key, NO_RESULT
    return "r", key, tuple(map(int, value)) if lists else int(value) if value else None


def random_transactions(random: Random, *, lists: bool) -> list[str]:
    """Return two to five texts for ``transactions``. A read returns a prefix of a list."""
    keys, count = random.choice(["xy", "xy", "xyz"]), random.randint(2, 5)
    numbers = {key: iter(range(1, 10)) for key in keys}
    plans = [
        [(random.choice(keys), random.random() < 0.5) for _ in range(random.randint(1, 3))]
        for _ in range(count)
    ]
    made = [[(key, next(numbers[key]) if writes else 0) for key, writes in one] for one in plans]
    versions = {
        key: [value for one in made for other_key, value in one if value and other_key == key]
        for key in keys
    }
    for order in versions.values():
        if random.random() < 0.3:
            random.shuffle(order)
    return [
        _random_prefix(random, number, count) + " ".join(_with_reads(random, one, versions, lists))
        for number, one in enumerate(made)
    ]


def _random_prefix(random: Random, number: int, count: int) -> str:
    """Return an outcome and a time range; half of the transactions span the whole history."""
    begin = random.randint(0, 2 * count) if random.random() < 0.5 else 0
    end = begin + random.randint(1, 2 * count) if begin else 100
    return f"{random.choice(['', '', '', '', '? ', '! '])}{begin * 10 + number}-{end * 10 + 9} "


def _with_reads(
    random: Random, actions: list[tuple[str, int]], versions: dict[str, list[int]], lists: bool
) -> Iterator[str]:
    """Yield actions as texts. A transaction mostly sees its own writes."""
    visible: dict[str, list[int]] = {}
    for key, written in actions:
        if key not in visible or random.random() < 0.05:
            own = {value for other_key, value in actions if other_key == key}
            others = [value for value in versions[key] if value not in own]
            visible[key] = others[: random.randint(0, len(others))]
        if written:
            visible[key].append(written)
            yield f"{key}{'+' if lists else ':'}{written}"
        else:
            yield f"{key}={''.join(map(str, visible[key] if lists else visible[key][-1:]))}"


def strongest_level(history: TransactionHistory) -> Level:
    """Return the strongest level from read committed on that some order explains, or NONE."""
    found = Level.NONE
    unknown = [txn for txn in history.all if txn.outcome is Outcome.UNKNOWN]
    done = [txn for txn in history.all if txn.outcome is Outcome.OK]
    subsets = chain.from_iterable(combinations(unknown, size) for size in range(len(unknown) + 1))
    for some in subsets:
        for order in permutations([*done, *some]):
            for level, fits in _LEVEL_PREDICATES.items():
                if level > found and fits(order):
                    found = level
            if found is Level.STRICT_SERIALIZABLE:
                return found
    return found


def _state_after(earlier: Iterable[Transaction]) -> State:
    """Return the state after running these transactions serially."""
    state: State = {}
    for txn in earlier:
        _write(state, txn.actions)
    return state


def _write(state: State, actions: Iterable[tuple[str, Any, Any]]) -> None:
    for name, key, value in actions:
        if name != READ:
            state[key] = (*state.get(key, ()), value) if name == APPEND else value


def _reads_from(txn: Transaction, state: State) -> bool:
    """Return whether a transaction that begins with ``state`` reads the recorded values."""
    state = dict(state)
    lists = any(isinstance(value, tuple) for _, _, value in txn.actions)
    for action in txn.actions:
        name, key, value = action
        if name != READ:
            _write(state, [action])
        elif value is not NO_RESULT and state.get(key, () if lists else None) != value:
            return False
    return True


def _is_serial(order: Sequence[Transaction]) -> bool:
    return all(_reads_from(txn, _state_after(order[:at])) for at, txn in enumerate(order))


def _is_strict_serial(order: Sequence[Transaction]) -> bool:
    in_time = all(one.begin < other.end for one, other in combinations(order, 2))
    return in_time and _is_serial(order)


def _written_keys(txn: Transaction) -> set[Any]:
    return {key for name, key, _ in txn.actions if name != READ}


def _is_snapshot_isolated(order: Sequence[Transaction]) -> bool:
    """Return whether each reads a snapshot after which no other transaction wrote its keys."""
    return all(
        any(
            _reads_from(txn, _state_after(order[:since]))
            and all(
                _written_keys(txn).isdisjoint(_written_keys(other)) for other in order[since:at]
            )
            for since in range(at + 1)
        )
        for at, txn in enumerate(order)
    )


def _writers(txn: Transaction, order: Sequence[Transaction]) -> Iterator[Transaction]:
    """Yield the transactions whose writes ``txn`` saw."""
    for name, key, value in txn.actions:
        if name == READ and value is not NO_RESULT:
            seen = value if isinstance(value, tuple) else (value,)
            for other in order:
                if other is not txn and any(
                    (name, key, one) in other.actions for one in seen for name in ("w", APPEND)
                ):
                    yield other


def _is_read_committed(order: Sequence[Transaction]) -> bool:
    """Return whether every read shows a state committed earlier in this order."""
    final = _state_after(order)
    for at, txn in enumerate(order):
        before = [{}, *(_state_after(order[: end + 1]) for end in range(at))]
        own: State = {}
        own_states: list[State] = [
            {}
        ]  # only read atomic requires the transaction's latest own write
        for name, key, value in txn.actions:
            if name != READ:
                _write(own, [(name, key, value)])
                own_states.append(dict(own))
            elif value is NO_RESULT:
                continue
            elif isinstance(value, tuple):
                if value != final.get(key, ())[: len(value)]:
                    return False
                mine = [state.get(key, ()) for state in own_states]
                known = [state.get(key, ()) for state in before]
                if value not in [(*one, *appended) for one in known for appended in mine]:
                    return False
            elif value not in [state.get(key) for state in (*before, *own_states)]:
                return False
    return True


def _is_read_atomic(order: Sequence[Transaction]) -> bool:
    """Return whether each transaction sees all or none of the writes of an earlier one."""
    if not _is_read_committed(order):
        return False
    for at, txn in enumerate(order):
        seen = {id(other) for other in _writers(txn, order)}
        visible = [other for other in order[:at] if id(other) in seen]
        if len(visible) < len(seen) or not _reads_from(txn, _state_after(visible)):
            return False
    return True


_LEVEL_PREDICATES = {
    Level.READ_COMMITTED: _is_read_committed,
    Level.READ_ATOMIC: _is_read_atomic,
    Level.SNAPSHOT_ISOLATION: _is_snapshot_isolated,
    Level.SERIALIZABLE: _is_serial,
    Level.STRICT_SERIALIZABLE: _is_strict_serial,
}
