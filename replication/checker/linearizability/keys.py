"""Linearizability: every key behaves like a single copy on which operations are atomic.

(Herlihy and Wing, "Linearizability: A Correctness Condition for Concurrent Objects", 1990.)

Keys with only get, put and delete are checked together by the zone algorithm; keys with
compare-and-set by a bounded search. The value of a deleted key is its delete's tombstone; a read
that found nothing has read the initial value. Reads after healing count too. Counters and sets that
the store updates itself are checked in ``updates``, if it orders the writes of a key.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TypeAlias

from replication.checker import phrases
from replication.checker.findings import Coverage, Finding, Verdict, Witness
from replication.checker.linearizability.models import (
    INITIAL,
    build_search_steps,
    impossible_read_witness,
    is_refused_cas,
    register_histories,
    returned_write_id,
)
from replication.checker.linearizability.search import (
    Budget,
    SearchResult,
    first_violation,
    search_objects,
)
from replication.checker.linearizability.updates import update_violations
from replication.checker.linearizability.zones import (
    INITIAL_VALUE,
    RegisterColumns,
    ValueZone,
    explain_stale_read,
    find_zone_violations,
)
from replication.checker.verdicts import (
    WITNESSES_MAX,
    Check,
    coverage,
    guarantees_durability,
    versions_identify_writes,
    weak_read_indexes,
)
from replication.checker.view import NEVER, View, end_ns
from replication.history import Operation, OperationKind, Outcome
from replication.wording.phrases import pluralize

# A violation: time, key and a lazy witness, so that only the reported ones are formatted.
_Violation: TypeAlias = tuple[int, str, Callable[[], Witness]]


@dataclass(slots=True)
class _LinearizabilityResult:
    violation_count: int
    violations: list[_Violation]
    undecided: list[str]  # keys
    ambiguous_reads: int


def check_linearizability(view: View) -> Finding:
    return check_linearizability_with_coverage(view, coverage(view, reads=True))


def check_linearizability_with_coverage(
    view: View, covered: Coverage, budget: Budget | None = None
) -> Finding:
    """Check the operations of ``view`` for linearizability, and report ``covered`` as coverage.

    ``covered`` may count more operations than ``view`` has, if those are already known to be
    linearizable. Reads that requested a weaker consistency level are checked too. With them,
    linearizability is not guaranteed, but a violation among the other operations fails the run.
    """
    judgement = view.cached(_check_keys) if budget is None else _check_keys(view, budget)
    finding = _build_finding(covered, judgement)
    # If acknowledged writes may be lost, one read shows a write and the next does not.
    finding.promised = view.history.promises.one_order and guarantees_durability(view)
    weak = view.cached(weak_read_indexes)
    is_guaranteed = finding.promised and not weak
    if finding.promised and finding.verdict is not Verdict.VALID:
        # A weak read may have returned a write that a failover then rolled back.
        strong = _check_keys(view.disregarding(weak), skip=weak) if weak else judgement
        if weak and strong.violation_count:
            finding = _build_finding(covered, strong)
            finding.coverage.notes.append(
                f"the check excluded {pluralize(len(weak), 'read')} at a weaker consistency level"
            )
        elif weak and judgement.violation_count:
            finding.promised = False
            rest = "no violation was found" if strong.undecided else "every key is linearizable"
            finding.coverage.notes.append(
                f"{pluralize(len(weak), 'read')} requested a weaker consistency level; "
                f"without such reads {rest}"
            )
    finding.guaranteed = is_guaranteed
    return finding


def is_linearizable(view: View) -> bool:
    """Return whether every key was fully checked and is linearizable."""
    judgement = view.cached(_check_keys)
    return not (judgement.violation_count or judgement.undecided or judgement.ambiguous_reads)


def _check_keys(
    view: View, budget: Budget | None = None, skip: frozenset[int] = frozenset()
) -> _LinearizabilityResult:
    if not view.cached(versions_identify_writes):
        found = [*update_violations(view, skip)]
        return _LinearizabilityResult(len(found), found, [], 0)
    by_register = register_histories(view, skip=skip)
    swapped: dict[str, list[Operation]] = {}
    plain: list[Operation] = []
    for key, operations in by_register.operations.items():
        if any(operation.kind is OperationKind.COMPARE_AND_SET for operation in operations):
            swapped[key] = operations
        else:
            plain += operations
    orders = search_objects(
        swapped, lambda key: build_search_steps(view, swapped[key]), budget or Budget()
    )
    violations = [*_zone_violations(view, plain), *_search_violations(view, swapped, orders)]
    impossible_reads: list[_Violation] = [
        (end_ns(read), key, partial(impossible_read_witness, view, read, version))
        for key, reads in by_register.impossible.items()
        for read, version in reads
    ]
    return _LinearizabilityResult(
        by_register.impossible_count + len(violations),
        impossible_reads + violations,
        [key for key, order in orders.items() if order.verdict is Verdict.UNKNOWN],
        by_register.ambiguous_reads,
    )


def register_columns(operations: Sequence[Operation]) -> RegisterColumns:
    """Return a row for each of ``operations``. Keys are numbered in order of first appearance."""
    keys: dict[str, int] = {}
    values: dict[str | None, int] = {None: INITIAL_VALUE}
    for operation in operations:
        if operation.kind.is_write:
            values[operation.write_id] = len(values) - 1

    def numbered(each: Operation) -> tuple[int, int, bool, int, int]:
        write = each.kind.is_write
        value = values[each.write_id if write else returned_write_id(each)]
        complete_ns = NEVER if each.outcome is Outcome.UNKNOWN else end_ns(each)
        return keys.setdefault(each.key, len(keys)), value, write, each.invoke_ns, complete_ns

    return RegisterColumns.from_rows(map(numbered, operations))


def _zone_violations(view: View, operations: Sequence[Operation]) -> Iterator[_Violation]:
    """Yield the violations among ``operations``, whose keys must have no compare-and-set."""
    violations = find_zone_violations(register_columns(operations))
    assert not len(violations.unwritten_reads), "reads of unwritten values were filtered out"
    for row in violations.future_reads.tolist():
        read = operations[row]
        write = view.writes[returned_write_id(read) or ""]
        yield write.invoke_ns, read.key, partial(_future_read_witness, view, write, read)
    for rows in violations.conflicting_values.tolist():
        shown = [operations[row] for row in rows]
        old, new = (
            ValueZone(first, last, view.writes.get(last.write_id or returned_write_id(last) or ""))
            for first, last in (shown[:2], shown[2:])
        )
        at_ns = max(old.last.invoke_ns, new.last.invoke_ns)
        yield at_ns, new.last.key, partial(_stale_read_witness, view, old, new)


def _search_violations(
    view: View, cas_operations: dict[str, list[Operation]], orders: dict[str, SearchResult]
) -> Iterator[_Violation]:
    for key, order in orders.items():
        if order.verdict is Verdict.VIOLATED:
            placed = frozenset(order.placed)
            unplaced = (op for index, op in enumerate(cas_operations[key]) if index not in placed)
            at_ns = min(operation.complete_ns or operation.invoke_ns for operation in unplaced)
            yield at_ns, key, partial(_search_failure_witness, view, cas_operations[key])


def _build_finding(covered: Coverage, result: _LinearizabilityResult) -> Finding:
    covered_copy = replace(covered, notes=[*covered.notes])
    if result.ambiguous_reads:
        covered_copy.notes.append(
            f"the check skipped {pluralize(result.ambiguous_reads, 'read')} that returned only "
            "tombstones, from several deletes"
        )
    operations = pluralize(covered_copy.judged, "operation")
    keys = {key for _, key, _ in result.violations}
    if result.violation_count:
        verdict = Verdict.VIOLATED
        summary = (
            f"{len(keys):,} of {pluralize(covered_copy.keys, 'key')} did not behave like a single "
            f"copy: {pluralize(result.violation_count, 'violation')} among {operations}"
        )
    elif result.undecided:
        verdict = Verdict.UNKNOWN
        summary = (
            f"the search gave up on {pluralize(len(result.undecided), 'key')} of "
            f"{covered_copy.keys:,}: {phrases.join_names(result.undecided)}"
        )
    else:
        verdict = Verdict.VALID
        verb = "fits" if covered_copy.judged == 1 else "fit"
        summary = f"{operations} on {pluralize(covered_copy.keys, 'key')} {verb} one order per key"
    return Finding(
        CHECK.name,
        CHECK.title,
        verdict,
        summary,
        covered_copy,
        [make_witness() for make_witness in _earliest_witness_builders(result.violations)],
        result.violation_count,
        counts={"keys": len(keys)},
    )


def _earliest_witness_builders(violations: list[_Violation]) -> list[Callable[[], Witness]]:
    """Select the earliest violation of each key first, and then the others in time order."""
    first: dict[str, Callable[[], Witness]] = {}
    further = []
    for _, key, make_witness in sorted(violations, key=lambda violation: violation[:2]):
        if first.setdefault(key, make_witness) is not make_witness:
            further.append(make_witness)
    return [*first.values(), *further][:WITNESSES_MAX]


def _stale_read_witness(
    view: View, one: ValueZone[Operation], other: ValueZone[Operation]
) -> Witness:
    stale = explain_stale_read(one, other, _was_acknowledged_before)
    newer = stale.newer.write_id
    text = (
        f"{_describe_read(view, stale.read)}, although {phrases.describe_write(view, newer)} had "
        f"been {phrases.describe_evidence(view, stale.proof)}."
    )
    if stale.order:
        earlier, later = stale.order
        evidence = phrases.describe_evidence(view, earlier)
        older = earlier.write_id or returned_write_id(earlier)
        began = f"{older} had been {evidence}, before {later.client} began to"
        at = f"{newer} at {phrases.format_time(view, later.invoke_ns)}"
        if later.kind is OperationKind.GET:
            text += f" But {began} read {at}: the key changed value and changed back."
        else:
            text += f" {newer} is newer: {began} write {at}."
    return phrases.build_witness(text, [stale.read, stale.proof, *stale.order], stale.read)


def _was_acknowledged_before(one: Operation, other: Operation) -> bool:
    return one.outcome is Outcome.OK and end_ns(one) < other.invoke_ns


def _describe_read(view: View, read: Operation) -> str:
    """Describe a read, as in "c3 read c1:17 (put 'v17') of k1 from n1 at 12.413 s"."""
    write_id = returned_write_id(read)
    what = "found nothing in"
    if write_id is not None:
        what = f"read {phrases.describe_write(view, write_id)} of"
    begun, ended = (phrases.format_time(view, at_ns) for at_ns in (read.invoke_ns, end_ns(read)))
    when = f"at {ended}" if begun == ended else f"between {begun} and {ended}"
    return f"{read.client} {what} {read.key}{phrases.describe_serving_nodes(read)} {when}"


def _future_read_witness(view: View, write: Operation, read: Operation) -> Witness:
    at = phrases.format_time(view, write.invoke_ns)
    began = f"before {write.client} began to write it at {at}"
    return phrases.build_witness(f"{_describe_read(view, read)}, {began}.", [read, write], read)


def _search_failure_witness(view: View, ordered: Sequence[Operation]) -> Witness:
    failure = first_violation(*build_search_steps(view, ordered))
    culprit = ordered[failure.culprit]
    concurrent = [ordered[index] for index in failure.concurrent]
    text = (
        f"{_describe_operation(view, culprit)}, and no order of the operations on {culprit.key} "
        "up to that point explains it."
    )
    if failure.order is not None:
        held = "nothing"
        if failure.state != INITIAL:
            writes = [operation for operation in ordered if operation.kind.is_write]
            held = phrases.describe_write(view, writes[failure.state].write_id)
        text += f" The earlier operations have a valid order, which ends with {held}."
    if concurrent:
        others = [_describe_operation_briefly(view, operation) for operation in concurrent]
        text += f" Concurrent operations: {phrases.join_names(others)}."
    return phrases.build_witness(text, [culprit, *concurrent], culprit, failure.at_ns)


def _describe_operation(view: View, operation: Operation) -> str:
    if operation.kind is OperationKind.GET:
        return _describe_read(view, operation)
    at = phrases.describe_completion(view, operation)
    if is_refused_cas(operation):
        change = _describe_change(operation)
        return f"{operation.client}'s compare-and-set of {operation.key} {change} was refused{at}"
    return f"{_describe_operation_briefly(view, operation)} was acknowledged{at}"


def _describe_operation_briefly(view: View, operation: Operation) -> str:
    if operation.kind is OperationKind.GET:
        return f"{operation.client}'s read of {returned_write_id(operation) or 'nothing'}"
    if operation.kind is OperationKind.COMPARE_AND_SET:
        return f"{operation.write_id} (compare-and-set {_describe_change(operation)})"
    return phrases.describe_write(view, operation.write_id)


def _describe_change(swap: Operation) -> str:
    return f"from {phrases.quote_value(swap.expected)} to {phrases.quote_value(swap.value)}"


CHECK = Check(
    "linearizability",
    "Linearizable",
    "keys that did not behave like a single copy: stale reads, reads that go back in time, values "
    "that no client wrote, several values at once",
    "Herlihy and Wing 1990; zones: Gibbons and Korach 1997; search: Wing and Gong 1993, Lowe 2017",
    check_linearizability,
    lambda view: view.history.promises.one_order or view.cached(versions_identify_writes),
    may_be_guaranteed=lambda promises: promises.one_order,
)
