"""Checks registers with unique written values for linearizability, using the zone algorithm."""

from collections.abc import Hashable, Iterator, Sequence
from functools import partial

from replication.checker.findings import Witness
from replication.checker.linearizability.zones import (
    INITIAL_VALUE,
    RegisterColumns,
    ValueZone,
    explain_stale_read,
    find_zone_violations,
)
from replication.checker.objects.calls import (
    Call,
    LazyWitness,
    build_witness,
    describe_call,
    describe_process,
    ended_before,
    format_line_numbers,
    lazy_witness,
)
from replication.checker.objects.values import format_value
from replication.history import Outcome


def has_unique_writes(calls: Sequence[Call], start: Hashable) -> bool:
    """Return whether one key's calls are only reads and writes of distinct values.

    The values must also differ from the initial value ``start``. Each read then identifies the
    write that it observed.
    """
    written = [start]
    for call in calls:
        if call.name == "write":
            if call.outcome is not Outcome.FAIL:
                written.append(call.argument)
        elif call.name != "read":
            return False
    return len({*written}) == len(written)


def find_read_of_unwritten_value(calls: Sequence[Call], start: Hashable) -> LazyWitness | None:
    """Return a violation if a read or compare-and-set observed a value that was never written."""
    possible, failed = {start}, dict[Hashable, Call]()
    for call in calls:
        if call.name in ("write", "cas"):
            if call.outcome is Outcome.FAIL:
                failed.setdefault(call.written_value, call)
            else:
                possible.add(call.written_value)
    for call in calls:
        if call.reads_value and call.value_read not in possible:
            return _unwritten_read_violation(call, failed.get(call.value_read))
    return None


def _unwritten_read_violation(call: Call, failed: Call | None) -> LazyWitness:
    is_read, shown = call.name == "read", format_value(call.value_read)
    if failed is not None:
        write = "whose write" if is_read else f"although writing {shown}"
        return lazy_witness(call, f", {write} had failed ({format_line_numbers(failed)})", failed)
    if call.value_read is None:
        return lazy_witness(call, ", although the register was never empty")
    subject = "which" if is_read else f"although {shown}"
    return lazy_witness(call, f", {subject} was never written")


def check_registers(
    by_key: dict[Hashable, list[Call]], starts: dict[Hashable, Hashable]
) -> dict[Hashable, LazyWitness]:
    """Return the first linearizability violation of each key that has one.

    Every read must identify the write that it observed.
    """
    violations: dict[Hashable, LazyWitness] = {}
    rows: list[Call] = []
    for key, calls in by_key.items():
        violation = find_read_of_unwritten_value(calls, starts[key])
        if violation is not None:
            violations[key] = violation
        else:
            rows += (
                call
                for call in calls
                if call.is_completed_read
                or (call.name == "write" and call.outcome is not Outcome.FAIL)
            )
    keys = {key: number for number, key in enumerate(by_key)}
    columns = RegisterColumns.from_rows(_numbered_rows(rows, keys, starts))
    conflicts = find_zone_violations(columns)
    assert not len(conflicts.unwritten_reads), "reads of unwritten values were filtered out"
    for row in conflicts.future_reads.tolist():
        violations.setdefault(rows[row].key, partial(_future_read_witness, rows[row], rows))
    for group in conflicts.conflicting_values.tolist():
        evidence = [rows[row] for row in group]
        violations.setdefault(evidence[0].key, partial(_stale_read_witness, evidence, rows))
    return violations


def _numbered_rows(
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
        yield key, number, write, call.invoke_ns, call.end_ns


def _observed_write(read: Call, rows: Sequence[Call]) -> Call | None:
    """Return the write that ``read`` is or observed, or None for the initial value."""
    if read.name == "write":
        return read
    writes = (call for call in rows if call.name == "write" and call.key == read.key)
    return next((write for write in writes if write.argument == read.result), None)


def _future_read_witness(read: Call, rows: Sequence[Call]) -> Witness:
    write = _observed_write(read, rows)
    assert write is not None, "reads of unwritten values were filtered out"
    text = (
        f"{describe_call(read)} before {describe_process(write)} "
        f"began to write it ({format_line_numbers(write)})."
    )
    return build_witness(text, [read, write])


def _stale_read_witness(shown: Sequence[Call], rows: Sequence[Call]) -> Witness:
    """``shown`` holds two calls per value: the first to complete and the last to be invoked."""
    one, other = (
        ValueZone(first, last, _observed_write(last, rows))
        for first, last in (shown[:2], shown[2:])
    )
    stale = explain_stale_read(one, other, ended_before)
    proof = describe_call(stale.proof, past_perfect=True)
    text = f"{describe_call(stale.read)}, although {proof} before that."
    if stale.order:
        earlier, later = stale.order
        before = f"{describe_call(earlier, past_perfect=True)} before"
        if later.is_write:
            text += (
                f" {format_value(later.argument)} is newer: {before} {describe_process(later)} "
                f"began to write it ({format_line_numbers(later)})."
            )
        else:
            text += f" But {before} {describe_call(later)}: the value went back and forth."
    return build_witness(text, [stale.read, stale.proof, *stale.order])
