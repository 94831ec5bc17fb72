"""Linearizability of registers with unique written values, by zones, for all keys at once."""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial

from replication.analysis.findings import Witness
from replication.analysis.linearizability.zones import (
    INITIAL_VALUE,
    RegisterColumns,
    contradictions,
)
from replication.analysis.objects.calls import (
    Call,
    Told,
    begun,
    ended_before,
    lines,
    told,
    who,
    witness,
)
from replication.analysis.objects.values import in_words
from replication.analysis.view import NEVER
from replication.history import Outcome


def is_told_by_reads(calls: Sequence[Call], start: Hashable) -> bool:
    """Return whether a key has only reads and unique writes, so each read identifies a write."""
    written = [start]
    for call in calls:
        if call.name == "write":
            if call.outcome is not Outcome.FAIL:
                written.append(call.argument)
        elif call.name != "read":
            return False
    return len({*written}) == len(written)


def held_before(calls: Sequence[Call]) -> dict[Hashable, Hashable]:
    """Return the inferred initial value of each key that has one.

    That is the key's only value that was read but never written, provided that its first read began
    before any write of the key had completed.
    """
    written: defaultdict[Hashable, set[Hashable]] = defaultdict(set)
    ended_ns: defaultdict[Hashable, int] = defaultdict(lambda: NEVER)
    # By key: the first read of an unwritten value, or None if there are several such values.
    unwritten: dict[Hashable, Call | None] = {}
    for call in calls:
        if call.name in ("write", "cas"):
            written[call.key].add(call.argument if call.name == "write" else call.argument[1])
            if call.complete_ns is not None and call.outcome is Outcome.OK:
                ended_ns[call.key] = min(call.complete_ns, ended_ns[call.key])
    for call in sorted((call for call in calls if call.reads), key=begun):
        if call.result not in written[call.key]:
            first_read = unwritten.setdefault(call.key, call)
            if first_read is not None and first_read.result != call.result:
                unwritten[call.key] = None
    return {
        key: read.result
        for key, read in unwritten.items()
        if read is not None and read.result is not None and read.invoke_ns <= ended_ns[key]
    }


def from_nowhere(calls: Sequence[Call], start: Hashable) -> Told | None:
    """Return a violation if a read or compare-and-set observed a value that was never written."""
    possible, failed = {start}, dict[Hashable, Call]()
    for call in calls:
        if call.name in ("write", "cas"):
            value = call.argument if call.name == "write" else call.argument[1]
            if call.outcome is Outcome.FAIL:
                failed.setdefault(value, call)
            else:
                possible.add(value)
    for call in calls:
        if call.reads or (call.name == "cas" and call.outcome is Outcome.OK):
            value = call.result if call.reads else call.argument[0]
            if value not in possible:
                return partial(_from_nowhere, call, failed.get(value))
    return None


def _from_nowhere(call: Call, failed: Call | None) -> Witness:
    if failed is not None:
        clause = (
            "whose write"
            if call.name == "read"
            else f"although writing {in_words(call.argument[0])}"
        )
        text = f"{told(call)}, {clause} had failed ({lines(failed)})."
        return witness(text, [call, failed])
    if call.name == "read" and call.result is None:
        return witness(f"{told(call)}, although the register was never empty.", [call])
    value = "which" if call.name == "read" else in_words(call.argument[0]) + ", which"
    return witness(f"{told(call)}{', ' + value} was never written.", [call])


def judge(
    by_key: dict[Hashable, list[Call]], starts: dict[Hashable, Hashable]
) -> dict[Hashable, Told]:
    """Return the first linearizability violation of each key that has one.

    Every read must identify the write that it observed.
    """
    violations: dict[Hashable, Told] = {}
    rows: list[Call] = []
    for key, calls in by_key.items():
        violation = from_nowhere(calls, starts[key])
        if violation is not None:
            violations[key] = violation
        else:
            rows += (
                call
                for call in calls
                if call.reads or (call.name == "write" and call.outcome is not Outcome.FAIL)
            )
    keys = {key: number for number, key in enumerate(by_key)}
    columns = RegisterColumns.of(_numbered(rows, keys, starts))
    conflicts = contradictions(columns)
    assert not len(conflicts.nowhere), "reads of unwritten values were filtered out"
    for row in conflicts.early.tolist():
        violations.setdefault(rows[row].key, partial(_early, rows[row], rows))
    for group in conflicts.exclusive.tolist():
        evidence = [rows[row] for row in group]
        violations.setdefault(evidence[0].key, partial(_stale, evidence, rows))
    return violations


def _numbered(
    rows: Sequence[Call], keys: dict[Hashable, int], starts: dict[Hashable, Hashable]
) -> Iterator[tuple[int, int, bool, int, int]]:
    values: dict[tuple[int, Hashable], int] = {}
    for call in rows:
        key, write = keys[call.key], call.name == "write"
        value = call.argument if write else call.result
        if write or value != starts[call.key]:
            number = values.setdefault((key, value), len(values))
        else:
            number = INITIAL_VALUE
        yield (
            key,
            number,
            write,
            call.invoke_ns,
            NEVER if call.complete_ns is None else call.complete_ns,
        )


def _write_of(read: Call, rows: Sequence[Call]) -> Call | None:
    """Return the write that a read observed, or None for the initial value.

    If ``read`` is itself a write, it is returned.
    """
    if read.name == "write":
        return read
    return next(
        (
            call
            for call in rows
            if call.name == "write" and call.key == read.key and call.argument == read.result
        ),
        None,
    )


def _early(read: Call, rows: Sequence[Call]) -> Witness:
    write = _write_of(read, rows)
    assert write is not None, "reads of unwritten values were filtered out"
    text = f"{told(read)} before {who(write)} began to write it ({lines(write)})."
    return witness(text, [read, write])


@dataclass(slots=True)
class _Value:
    """A value of a key, with the operations that bound the time in which it was current."""

    first: Call  # first to complete: the value was written by then
    last: Call  # last to be invoked: the value was current after that
    write: Call | None  # None for the initial value


def _stale(shown: Sequence[Call], rows: Sequence[Call]) -> Witness:
    """Explain a stale read: each of two values was observed after the other."""
    old, new = (
        _Value(first, last, _write_of(last, rows)) for first, last in (shown[:2], shown[2:])
    )
    if (
        old.write is not None
        and new.write is not None
        and ended_before(new.first, new.last)
        and begun(new.write) < begun(old.write)
    ):
        old, new = new, old
    stale_read = old.last
    proof = (
        new.write if new.write is not None and ended_before(new.write, stale_read) else new.first
    )
    text = f"{told(stale_read)}, although {told(proof, had=True)} before that."
    if old.write is None:
        return witness(text, [stale_read, proof])
    assert new.write is not None, "the initial value is the oldest"
    earlier = old.write if ended_before(old.write, new.last) else old.first
    if ended_before(earlier, new.write):
        text += (
            f" {_value(new)} is newer: {told(earlier, had=True)} before {who(new.write)} began to "
            f"write it ({lines(new.write)})."
        )
        return witness(text, [stale_read, proof, earlier, new.write])
    text += (
        f" But {told(earlier, had=True)} before {told(new.last)}: the value went back and forth."
    )
    return witness(text, [stale_read, proof, earlier, new.last])


def _value(value: _Value) -> str:
    return in_words(value.write.argument if value.write is not None else None)
