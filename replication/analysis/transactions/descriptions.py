"""Describes a transaction anomaly in a sentence or two."""

from collections.abc import Hashable, Mapping, Sequence
from typing import Any

from replication.analysis.findings import Witness
from replication.analysis.linearizability.models import UNREAD
from replication.analysis.objects.values import in_words
from replication.analysis.phrases import listed, plural
from replication.analysis.records.diagrams import WitnessBar, WitnessPicture
from replication.analysis.transactions.cycles import Step
from replication.analysis.transactions.graph import Kind
from replication.analysis.transactions.history import (
    APPEND,
    READ,
    WRITE,
    Anomaly,
    Cycle,
    Transactions,
)
from replication.history import Outcome

_VERBS = {READ: "read", WRITE: "write", APPEND: "append"}
# {0} and {1} are transactions; {key} and {value} are the data involved.
_ANOMALIES = {
    "value from nowhere": "{0} read {value} from {key}, which no transaction wrote",
    "lost beginning": "{0} did not find {value} in {key}, although it was in the initial value",
    "duplicate element": "{0} read {value} twice in {key}, but {1} appended it only once",
    "aborted read": "{0} read {value} from {key}, although its writer {1} had aborted",
    "intermediate read": "{0} read {value} from {key}, which was not the final write of {1}",
    "incompatible order": "{0} and {1} read {key} in two incompatible orders",
    "future read": "{0} read from {key} a value that it wrote only later",
    "skipped append": "{0} read {key} with a later append of {1}, but not {value} before it",
    "internal": "{0} read {value} from {key}, which contradicts its own earlier operations",
    "half-seen transaction": "{0} saw what {1} wrote to {value}, but not what it wrote to {key}",
}
# By name of a cycle: its description for three or more transactions, and for two.
_CYCLES = {
    "dirty write": ("each overwrote the next one", "each overwrote the other"),
    "circular reads": ("each depends on the next one", "each saw or replaced what the other wrote"),
    "lost update": (
        "all of them replaced the same version",
        "both replaced the same version, and one did not see the other",
    ),
    "read skew": (
        "one came after the others, but missed a write by one of them",
        "one came after the other, but missed its write",
    ),
    "long fork": ("two readers saw two writes in opposite orders",) * 2,
    "write skew": ("none of them can have been first", "neither saw what the other wrote"),
    "impossible order": ("each order of two writes contradicts a read",) * 2,
    "stale read": ("one missed a write that completed before it began",) * 2,
    "early read": ("one read a value that was written only after it ended",) * 2,
    "late write": ("a write was ordered before one that had already ended",) * 2,
}


def name_of(cycle: Cycle) -> str:
    """Return the common name of the anomaly that a cycle represents."""
    kinds = [step.kind for step in cycle.steps]
    reads = kinds.count(Kind.RW)
    if None in kinds:
        if reads or Kind.OVER in kinds:
            return "stale read"
        return "early read" if Kind.WR in kinds else "late write"
    if not reads:
        if Kind.OVER in kinds:
            return "lost update"
        if cycle.derived and Kind.WW in kinds:
            return "impossible order"
        return "circular reads" if Kind.WR in kinds else "dirty write"
    if reads == 1:
        return "read skew"
    in_a_row = any(
        one == other == Kind.RW for one, other in zip(kinds, kinds[1:] + kinds[:1], strict=True)
    )
    return "write skew" if in_a_row else "long fork"


class Teller:
    """Describes anomalies of one history. Transactions are named T1, T2 ... in order of start."""

    def __init__(self, history: Transactions, keys: Sequence[Hashable]) -> None:
        self._all = history.all
        self._keys = keys

    def tell(self, found: Anomaly | Cycle) -> tuple[str, Witness]:
        """Return a headline, and the witness."""
        return self._anomaly(found) if isinstance(found, Anomaly) else self._cycle(found)

    def _anomaly(self, found: Anomaly) -> tuple[str, Witness]:
        fractured = found.name == "half-seen transaction"
        value = self._key(found.value) if fractured else in_words(found.value)
        fields = {"key": self._key(found.key), "value": value}
        template = _ANOMALIES[found.name]
        short = template.format(*map(_name, found.transactions), **fields)
        long = template.format(*map(self._who, found.transactions), **fields)
        return short, self._witness(found.name, long, found.transactions, found.key)

    def _cycle(self, found: Cycle) -> tuple[str, Witness]:
        name, steps = name_of(found), found.steps
        involved = [step.source for step in steps]
        keys = list(dict.fromkeys(step.key for step in steps if step.kind is not None))
        long = f"{_CYCLES[name][len(involved) == 2]}. {' '.join(map(self._step, steps))}"
        key = self._keys[keys[0]] if len(keys) == 1 else None
        witness = self._witness(name, long.removesuffix("."), involved, key)
        return self._headline(name, steps), witness

    def _headline(self, name: str, steps: Sequence[Step]) -> str:
        """Return a self-contained summary of a cycle."""
        names = listed([_name(step.source) for step in sorted(steps, key=_source)])
        other = "the other" if len(steps) == 2 else "the next one"
        # The most informative step: the first anti-dependency, starting after any real-time edge.
        at = next((at for at, step in enumerate(steps) if step.kind is None), -1)
        after = [*steps[at + 1 :], *steps[: at + 1]]
        main = next((step for step in after if step.kind in (Kind.RW, Kind.OVER)), after[0])
        one, another = _name(main.source), _name(main.target)
        where = self._key(self._keys[main.key])
        missed = [step for step in steps if step.kind in (Kind.RW, Kind.OVER)]
        match name:
            case "write skew" if len(steps) == 2:
                return f"{names} each missed what the other wrote (write skew)"
            case "write skew":
                pairs = [
                    f"{_name(step.source)} {'' if at else 'missed '}what {_name(step.target)}"
                    for at, step in enumerate(missed)
                ]
                return f"{listed(pairs)} wrote (write skew)"
            case "long fork":
                readers = listed(sorted(_name(step.source) for step in missed))
                return f"{readers} saw two writes in opposite orders (long fork)"
            case "dirty write":
                return f"{names} each overwrote {other} (dirty write)"
            case "circular reads":
                return f"{names} each saw or replaced what {other} wrote"
            case "lost update":
                return f"{one} changed {where} without seeing what {another} wrote (lost update)"
            case "read skew":
                return (
                    f"{one} missed what {another} wrote to {where}, yet came after it (read skew)"
                )
            case "stale read":
                return f"{one} missed what {another} had written to {where} before"
            case "early read" if len(steps) == 2:
                return f"{another} read from {where} what {one} wrote only later"
            case "late write" if len(steps) == 2:
                return f"{where} orders {one} before {another}, which ended before {one} began"
            case "impossible order":
                return f"{names} contradict each other, whichever wrote first"
        return f"{names} violate real-time order"

    def _witness(self, name: str, text: str, shown: Sequence[int], key: Hashable | None) -> Witness:
        return Witness(
            f"{name[0].upper()}{name[1:]}: {text}.",
            None if key is None else str(key),
            sorted(self._all[number].line for number in shown),
            max(self._all[number].begin for number in shown),
            picture=self._picture(sorted(shown)),
        )

    def _picture(self, shown: Sequence[int]) -> WitnessPicture:
        """Return a timeline with a bar per recorded transaction, from its first to last line."""
        recorded = [number for number in shown if self._all[number].line]
        last = max(self._all[number].end_line or 0 for number in recorded) + 1
        bars = [self._bar(number, last) for number in recorded]
        return WitnessPicture(min(bar.start_ns for bar in bars), last, bars)

    def _bar(self, number: int, last: int) -> WitnessBar:
        txn = self._all[number]
        unknown = txn.outcome is Outcome.UNKNOWN
        return WitnessBar(
            txn.line,
            _name(number),
            txn.outcome,
            txn.line,
            last if unknown or txn.end_line is None else txn.end_line,
            unknown,
            ", ".join(f"{_VERBS[name]} {in_words(key)}" for name, key, _ in txn.actions),
            None,
            proof=True,
        )

    def _step(self, step: Step) -> str:
        source, target = self._who(step.source), _name(step.target)
        if step.kind is None:
            return f"{source} had ended before {target} began."
        key = self._keys[step.key]
        where, wrote = self._key(key), "appended" if self._is_list(key) else "wrote"
        source_writes, target_writes = (
            self._written(step.source, key),
            self._written(step.target, key),
        )
        if step.kind is Kind.WR:
            seen = self._seen(step.target, key)
            observed = [value for value in source_writes if value in seen] or source_writes
            return f"{source} {wrote} {in_words(observed[-1])} to {where} before {target} read it."
        if step.kind is Kind.WW:
            later = f"{target} {wrote} {in_words(target_writes[-1])}"
            return f"{source} {wrote} {in_words(source_writes[-1])} to {where} before {later}."
        seen = self._seen(step.source, key)
        missed = [value for value in target_writes if value not in seen] or target_writes
        return f"{source} read {where} before {target} {wrote} {in_words(missed[0])} to it."

    def _written(self, number: int, key: Hashable) -> list[Any]:
        actions = self._all[number].actions
        return [value for name, other_key, value in actions if other_key == key and name != READ]

    def _seen(self, number: int, key: Hashable) -> list[Any]:
        """Return the values, or list elements, that a transaction read from ``key``."""
        values: list[Any] = []
        for name, other_key, value in self._all[number].actions:
            if other_key == key and name == READ and value is not UNREAD:
                values += value if isinstance(value, tuple) else [value]
        return values

    def _is_list(self, key: Hashable) -> bool:
        return any(action[0] == APPEND for txn in self._all[:100] for action in txn.actions)

    def _key(self, key: Hashable) -> str:
        return f"{'list' if self._is_list(key) else 'key'} {in_words(key)}"

    def _who(self, number: int) -> str:
        """Return "T72 (process 1, lines 138, 150)"."""
        txn = self._all[number]
        if txn.who:
            return f"{_name(number)} ({txn.who})"
        if not txn.line:
            return f"{_name(number)} (not in the file)"
        process = "" if txn.process is None else f"process {txn.process}, "
        lines = f"line {txn.line}"
        if txn.end_line not in (None, txn.line):
            lines = f"lines {txn.line}, {txn.end_line}"
        unknown = ", outcome unknown" if txn.outcome is Outcome.UNKNOWN else ""
        return f"{_name(number)} ({process}{lines}{unknown})"


def _source(step: Step) -> int:
    return step.source


def _name(number: int) -> str:
    return f"T{number + 1}"


def there_before(found: Mapping[Hashable, Any]) -> list[str]:
    """Return a note on values that were read but never written, if there are any."""
    descriptions = [f"{in_words(value)} in {in_words(key)}" for key, value in found.items()]
    if not descriptions:
        return []
    return [
        "values that were read but never written are assumed to be initial values: "
        f"{listed(descriptions)}"
    ]


def in_one_order(count: int) -> str:
    if not count:
        return "no transaction took effect"
    return f"{plural(count, 'transaction')} {'fits' if count == 1 else 'fit'} one order"
