"""Linearizability: every key behaves like a single copy on which operations are atomic.

(Herlihy and Wing, "Linearizability: A Correctness Condition for Concurrent Objects", 1990.)

Keys with only get, put and delete are checked together by the zone algorithm; keys with
compare-and-set by a bounded search. The value of a deleted key is its delete's tombstone; a read
that found nothing has read the initial value. Reads after healing count too.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TypeAlias

from replication.analysis import phrases
from replication.analysis.findings import Coverage, Finding, Verdict, Witness
from replication.analysis.linearizability.models import (
    INITIAL,
    impossible,
    refused,
    registers,
    steps_of,
    version_read,
)
from replication.analysis.linearizability.search import Budget, Order, no_order, search_each
from replication.analysis.linearizability.zones import (
    INITIAL_VALUE,
    RegisterColumns,
    contradictions,
)
from replication.analysis.phrases import plural
from replication.analysis.verdicts import (
    WITNESSES_MAX,
    Check,
    coverage,
    promises_durability,
    reads_weaker,
)
from replication.analysis.view import NEVER, View, end_ns
from replication.history import Operation, OperationKind, Outcome

# A violation: time, key and a lazy witness, so that only the reported ones are formatted.
_Told: TypeAlias = tuple[int, str, Callable[[], Witness]]


@dataclass(slots=True)
class _Judgement:
    count: int
    told: list[_Told]
    undecided: list[str]  # keys
    unclear_reads: int


def look(view: View) -> Finding:
    return judge(view, coverage(view, reads=True))


def judge(view: View, covered: Coverage, budget: Budget | None = None) -> Finding:
    """Return the verdict on the operations of ``view``, with the totals of ``covered``.

    Operations outside ``view`` are known to be linearizable. Reads that requested a weaker level
    are checked too. If only they violate the order, no guarantee is broken and ``promised`` is
    false.
    """
    judgement = view.once(_judge) if budget is None else _judge(view, budget)
    finding = _finding(covered, judgement)
    # If acknowledged writes may be lost, one read shows a write and the next does not.
    finding.promised = view.history.promises.one_order and promises_durability(view)
    if finding.promised and finding.verdict is not Verdict.VALID:
        weak = frozenset(
            operation.index
            for operation in view.operations
            if operation.kind is OperationKind.GET and reads_weaker(view, operation)
        )
        strong = _judge(view, skip=weak) if weak else judgement
        if weak and strong.count:
            finding = _finding(covered, strong)
            finding.coverage.notes.append(f"{plural(len(weak), 'weaker read')} excluded")
        elif weak and judgement.count:
            finding.promised = False
            finding.coverage.notes.append(
                f"{plural(len(weak), 'read')} requested a weaker level; without them "
                + (
                    "every key is linearizable"
                    if not strong.undecided
                    else "no violation was found"
                )
            )
    return finding


def holds(view: View) -> bool:
    """Return whether every key was fully checked and is linearizable."""
    judgement = view.once(_judge)
    return not (judgement.count or judgement.undecided or judgement.unclear_reads)


def _judge(
    view: View, budget: Budget | None = None, skip: frozenset[int] = frozenset()
) -> _Judgement:
    by_register = registers(view, skip=skip)
    swapped = {
        key: operations
        for key, operations in by_register.operations.items()
        if any(operation.kind is OperationKind.COMPARE_AND_SET for operation in operations)
    }
    plain = [
        operation
        for key, of_key in by_register.operations.items()
        if key not in swapped
        for operation in of_key
    ]
    orders = search_each(swapped, lambda key: steps_of(view, swapped[key]), budget or Budget())
    violations = [*_by_zones(view, plain), *_by_search(view, swapped, orders)]
    impossible_reads: list[_Told] = [
        (end_ns(read), key, partial(impossible, view, read, version))
        for key, reads in by_register.impossible.items()
        for read, version in reads
    ]
    return _Judgement(
        by_register.impossible_count + len(violations),
        impossible_reads + violations,
        [key for key, order in orders.items() if order.verdict is Verdict.UNKNOWN],
        by_register.unclear_reads,
    )


def _by_zones(view: View, operations: Sequence[Operation]) -> Iterator[_Told]:
    """Yield the violations on keys without compare-and-set."""
    keys: dict[str, int] = {}
    values: dict[str | None, int] = {None: INITIAL_VALUE}
    for operation in operations:
        if operation.kind.is_write:
            values[operation.write_id] = len(values) - 1

    def numbered(each: Operation) -> tuple[int, int, bool, int, int]:
        write = each.kind.is_write
        value = values[each.write_id if write else version_read(each)]
        complete_ns = NEVER if each.outcome is Outcome.UNKNOWN else end_ns(each)
        return keys.setdefault(each.key, len(keys)), value, write, each.invoke_ns, complete_ns

    columns = RegisterColumns.of(map(numbered, operations))
    violations = contradictions(columns)
    assert not len(violations.nowhere), "reads of unwritten values were filtered out"
    for row in violations.early.tolist():
        read = operations[row]
        write = view.writes[version_read(read) or ""]
        yield write.invoke_ns, read.key, partial(_read_before_write, view, write, read)
    for rows in violations.exclusive.tolist():
        shown = [operations[row] for row in rows]
        old, new = (_Value.of(view, *pair) for pair in (shown[:2], shown[2:]))
        at_ns = max(old.last.invoke_ns, new.last.invoke_ns)
        yield at_ns, new.last.key, partial(_back_and_forth, view, old, new)


def _by_search(
    view: View, swapped: dict[str, list[Operation]], orders: dict[str, Order]
) -> Iterator[_Told]:
    for key, order in orders.items():
        if order.verdict is Verdict.VIOLATED:
            placed = frozenset(order.placed)
            unplaced = (
                operation for index, operation in enumerate(swapped[key]) if index not in placed
            )
            at_ns = min(operation.complete_ns or operation.invoke_ns for operation in unplaced)
            yield at_ns, key, partial(_no_order, view, swapped[key])


def _finding(covered: Coverage, judgement: _Judgement) -> Finding:
    covered_copy = replace(covered, notes=[*covered.notes])
    if judgement.unclear_reads:
        covered_copy.notes.append(
            f"{plural(judgement.unclear_reads, 'read')} of several tombstones not checked"
        )
    operations = plural(covered_copy.judged, "operation")
    keys = {key for _, key, _ in judgement.told}
    if judgement.count:
        verdict = Verdict.VIOLATED
        summary = (
            f"{len(keys):,} of {plural(covered_copy.keys, 'key')} did not behave like a single "
            f"copy: {plural(judgement.count, 'violation')} among {operations}"
        )
    elif judgement.undecided:
        verdict = Verdict.UNKNOWN
        summary = (
            f"the search gave up on {plural(len(judgement.undecided), 'key')} of "
            f"{covered_copy.keys:,}: {phrases.listed(judgement.undecided)}"
        )
    else:
        verdict = Verdict.VALID
        summary = f"{operations} on {plural(covered_copy.keys, 'key')} fit one order per key"
    return Finding(
        CHECK.name,
        CHECK.title,
        verdict,
        summary,
        covered_copy,
        [make_witness() for make_witness in _first_of_each_key(judgement.told)],
        judgement.count,
        counts={"keys": len(keys)},
    )


def _first_of_each_key(found: list[_Told]) -> list[Callable[[], Witness]]:
    """Return the earliest violations, one per key before a second of any key."""
    first: dict[str, Callable[[], Witness]] = {}
    further = []
    for _, key, make_witness in sorted(found, key=lambda violation: violation[:2]):
        if first.setdefault(key, make_witness) is not make_witness:
            further.append(make_witness)
    return [*first.values(), *further][:WITNESSES_MAX]


@dataclass(slots=True)
class _Value:
    """A value of a key, and the operations that best prove its presence."""

    write_id: str | None  # None: the key before anything was written
    first: Operation  # the first to end: the value was there by then
    last: Operation  # the last to begin: the value was there after that
    write: Operation | None  # if acknowledged, since it is the simplest proof

    @classmethod
    def of(cls, view: View, first: Operation, last: Operation) -> "_Value":
        write_id = last.write_id if last.kind.is_write else version_read(last)
        write = view.writes.get(write_id or "")
        known = write is not None and write.outcome is Outcome.OK
        return cls(write_id, first, last, write if known else None)


def _back_and_forth(view: View, one: _Value, other: _Value) -> Witness:
    """Return a witness of two values that exclude each other, with at most four operations.

    ``one`` is a forward zone. If both are, each value was read after the other was present: the one
    written first is the old one, and its last read is stale.
    """
    old, new = one, other
    assert new.write_id is not None, "the initial value is the oldest"
    if (
        old.write_id is not None
        and _ended_before(new.first, new.last)
        and view.writes[new.write_id].invoke_ns < view.writes[old.write_id].invoke_ns
    ):
        old, new = other, one
    bad = old.last
    proof = _ended_before(new.write, bad) or new.first
    shown = [bad, proof]
    text = (
        f"{_read(view, bad)}, although {phrases.write(view, new.write_id)} had been "
        f"{phrases.effect(view, proof)}."
    )
    if old.write_id is not None:
        write = view.writes[new.write_id or ""]
        later = write if _ended_before(old.first, write) else new.last
        earlier = _ended_before(old.write, later) or old.first
        shown += [earlier, later]
        had_been = f"{old.write_id} had been {phrases.effect(view, earlier)}"
        began = f"before {later.client} began to"
        at = f"{new.write_id} at {phrases.moment(view, later.invoke_ns)}"
        if later.kind is OperationKind.GET:
            text += f" But {had_been}, {began} read {at}: the key changed value and changed back."
        else:
            text += f" {new.write_id} is newer: {had_been}, {began} write {at}."
    return phrases.witness(text, shown, bad)


def _ended_before(one: Operation | None, other: Operation) -> Operation | None:
    """Return ``one`` if it had ended when ``other`` began."""
    return one if one is not None and end_ns(one) < other.invoke_ns else None


def _read(view: View, read: Operation) -> str:
    """Return "c3 read c1:17 (put 'v17') of k1 from n1 at 12.413 s"."""
    write_id = version_read(read)
    what = "found nothing in" if write_id is None else f"read {phrases.write(view, write_id)} of"
    begun, ended = (phrases.moment(view, at_ns) for at_ns in (read.invoke_ns, end_ns(read)))
    when = f"at {ended}" if begun == ended else f"between {begun} and {ended}"
    return f"{read.client} {what} {read.key}{phrases.served(read)} {when}"


def _read_before_write(view: View, write: Operation, read: Operation) -> Witness:
    began = f"before {write.client} began to write it at {phrases.moment(view, write.invoke_ns)}"
    return phrases.witness(f"{_read(view, read)}, {began}.", [read, write], read)


def _no_order(view: View, ordered: Sequence[Operation]) -> Witness:
    def held(state: int) -> str:
        writes = [operation for operation in ordered if operation.kind.is_write]
        return "nothing" if state == INITIAL else phrases.write(view, writes[state].write_id)

    on, describe, short = f" on {ordered[0].key}", partial(_told, view), partial(_short, view)
    text, shown, at_ns = no_order(ordered, *steps_of(view, ordered), on, describe, short, held)
    return phrases.witness(text, shown, shown[0], at_ns)


def _told(view: View, operation: Operation) -> str:
    if operation.kind is OperationKind.GET:
        return _read(view, operation)
    at = f"{phrases.served(operation)} at {phrases.end(view, operation)}"
    if refused(operation):
        change = f"{phrases.quoted(operation.expected)} to {phrases.quoted(operation.value)}"
        return (
            f"{operation.client}'s compare-and-set of {operation.key} from {change} was refused{at}"
        )
    return f"{_short(view, operation)} was acknowledged{at}"


def _short(view: View, operation: Operation) -> str:
    if operation.kind is OperationKind.GET:
        return f"{operation.client}'s read of {version_read(operation) or 'nothing'}"
    if operation.kind is OperationKind.COMPARE_AND_SET:
        change = f"{phrases.quoted(operation.expected)} to {phrases.quoted(operation.value)}"
        return f"{operation.write_id} (compare-and-set from {change})"
    return phrases.write(view, operation.write_id)


CHECK = Check(
    "linearizability",
    "Linearizable",
    "keys that did not behave like a single copy: stale reads, reads that go back in time, values "
    "that no client wrote, several values at once",
    "Herlihy and Wing 1990; zones: Gibbons and Korach 1997; search: Wing and Gong 1993, Lowe 2017",
    look,
)
