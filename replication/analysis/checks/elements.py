"""Checks that sets and lists lose no elements, and that counters lose no increments.

The semantics are those of Jepsen's checkers set-full and counter (jepsen.checker). An element is
*known* once its addition is acknowledged, or once a read that shows it has ended. Then it is

- *lost* if it is missing in a read that began later, after every read that showed it;
- *stale* if reads that began later missed it, but still later ones showed it;
- *never read* if no read began later.

Unlike Jepsen, the run also knows what each replica holds at the end. An element that seems lost is
*late* if the replicas had not converged and one of them has it; its fate is then unknown. Elements
that were read and then lost, but never acknowledged, are counted apart from acknowledged ones.

An element that a client may have removed is not lost. If the store applies removals itself, an
element that stays after its acknowledged removal is a violation too (``removals``).

A read of a counter must lie between the increments acknowledged before it began and those invoked
before it ended (increments with an unknown outcome may or may not count).
"""

from bisect import bisect_left, bisect_right
from collections import Counter as Tally
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, pairwise

from replication.analysis.checks import convergence
from replication.analysis.checks.increments import increments_in_final_value
from replication.analysis.checks.removals import find_removals
from replication.checker import phrases
from replication.checker.findings import Finding, Verdict, Witness
from replication.checker.verdicts import (
    WITNESSES_MAX,
    Check,
    build_finding,
    coverage,
    guarantees_durability,
    is_weak_read,
    versions_identify_writes,
    weak_read_indexes,
)
from replication.checker.view import View, end_ns
from replication.history import Operation, OperationKind, Outcome, Phase
from replication.plan.fault_kinds import fault_spec
from replication.wording.phrases import pluralize


@dataclass(frozen=True, slots=True)
class Addition:
    """One operation that adds an element to a set or list, or increments a counter."""

    operation: int  # index in the history
    element: str
    invoke_ns: int
    complete_ns: int | None  # None: unknown outcome
    failed: bool = False  # definitely failed


@dataclass(frozen=True, slots=True)
class ReadResult:
    """A read, with the elements or the counter value that it returned."""

    operation: int
    invoke_ns: int
    complete_ns: int
    elements: tuple[str, ...] = ()
    number: int = 0


@dataclass(slots=True)
class ElementOutcomes:
    """The elements of one set or list, classified by outcome."""

    acknowledged: int = 0
    stable: int = 0
    # Each addition with the read that misses it.
    lost: list[tuple[Addition, ReadResult]] = field(default_factory=list)
    stale: list[tuple[Addition, int]] = field(default_factory=list)  # ns until all reads showed it
    never_read: list[Addition] = field(default_factory=list)
    late: list[Addition] = field(default_factory=list)
    duplicated: list[tuple[str, ReadResult]] = field(default_factory=list)
    # Never added, or the addition failed.
    unexpected: list[tuple[str, ReadResult]] = field(default_factory=list)
    reordered: list[tuple[ReadResult, ReadResult]] = field(default_factory=list)  # lists only


def classify_elements(
    additions: Sequence[Addition], reads: Sequence[ReadResult], *, ordered: bool = False
) -> ElementOutcomes:
    """Classify each element of one set or list as stable, lost, stale, duplicated and so on.

    With ``ordered``, reads must also agree on the relative order of the elements.
    """
    result = ElementOutcomes()
    reads = sorted(reads, key=lambda look: (look.invoke_ns, look.operation))
    additions = [addition for addition in additions if not addition.failed]
    added = {addition.element for addition in additions}
    sets = [(look, frozenset(look.elements)) for look in reads]
    first, last, absent = _index_reads_by_element(sets, added)
    result.unexpected = [(element, first[element]) for element in sorted(first.keys() - added)]
    for look, shown in sets:
        if len(shown) < len(look.elements):
            amounts = Tally(look.elements).items()
            result.duplicated += [(element, look) for element, amount in amounts if amount > 1]
    for addition in additions:
        seen = (by_element.get(addition.element) for by_element in (first, last, absent))
        _classify_element(result, addition, *seen)
    if ordered:
        result.reordered = [
            (before, after)
            for before, after in pairwise(reads)
            if not _has_same_order(before.elements, after.elements)
        ]
    return result


def _index_reads_by_element(
    reads: Sequence[tuple[ReadResult, frozenset[str]]], added: set[str]
) -> tuple[dict[str, ReadResult], dict[str, ReadResult], dict[str, ReadResult]]:
    """Return three mappings from an element to a read that is decisive for it.

    They give the first read to complete that contains the element, the last read to begin that
    contains it, and the last read to begin that lacks it.
    """
    first: dict[str, ReadResult] = {}
    last: dict[str, ReadResult] = {}
    absent: dict[str, ReadResult] = {}
    for look, shown in sorted(reads, key=lambda pair: pair[0].complete_ns):
        first.update(dict.fromkeys(shown - first.keys(), look))
    every = added | first.keys()
    for look, shown in reversed(reads):
        last.update(dict.fromkeys(shown - last.keys(), look))
        absent.update(dict.fromkeys(every - shown - absent.keys(), look))
    return first, last, absent


def _classify_element(
    outcomes: ElementOutcomes,
    addition: Addition,
    first: ReadResult | None,
    last: ReadResult | None,
    absent: ReadResult | None,
) -> None:
    ends = [op.complete_ns for op in (addition, first) if op and op.complete_ns is not None]
    outcomes.acknowledged += addition.complete_ns is not None
    if not ends:
        return  # an unseen addition with an unknown outcome may never have happened
    if absent is not None and absent.invoke_ns <= min(ends):
        absent = None  # before it was known
    if absent is not None and (last is None or absent.invoke_ns > last.invoke_ns):
        outcomes.lost.append((addition, absent))
    elif last is None:
        outcomes.never_read.append(addition)
    else:
        outcomes.stable += 1
        if absent is not None:
            outcomes.stale.append((addition, absent.invoke_ns - min(ends)))


def _has_same_order(before: Sequence[str], after: Sequence[str]) -> bool:
    if after[: len(before)] == before:
        return True  # it grew at its end
    common = set(before) & set(after)
    return [item for item in before if item in common] == [item for item in after if item in common]


def out_of_bounds_reads(
    additions: Sequence[Addition], reads: Sequence[ReadResult]
) -> list[tuple[ReadResult, int, int]]:
    """Return (read, lower bound, upper bound) for each counter read outside its bounds."""
    additions = [addition for addition in additions if not addition.failed]
    begun = sorted(addition.invoke_ns for addition in additions)
    acknowledged = sorted(op.complete_ns for op in additions if op.complete_ns is not None)
    violations = []
    for look in reads:
        lower = bisect_left(acknowledged, look.invoke_ns)
        upper = bisect_right(begun, look.complete_ns)
        if not lower <= look.number <= upper:
            violations.append((look, lower, upper))
    return violations


# Built-in workloads: a value is its elements joined by commas (``client.requests``).


def extract_additions(operations: Iterable[Operation]) -> list[Addition]:
    """Convert the writes among one key's operations to ``Addition`` records.

    The added element is named after the write id: write "c1:17" adds "c1-17".
    """
    return [
        Addition(
            write.index,
            _added_element(write),
            write.invoke_ns,
            write.complete_ns if write.outcome is Outcome.OK else None,
            # After a retry, an earlier attempt may have succeeded without a response.
            write.outcome is Outcome.FAIL and write.attempts <= 1,
        )
        for write in operations
        if write.kind.is_write and not write.is_removal
    ]


def _added_element(write: Operation) -> str:
    return (write.write_id or "").replace(":", "-")


def extract_read_results(operations: Iterable[Operation]) -> list[ReadResult]:
    """Convert the successful reads among one key's operations to ``ReadResult`` records.

    If a read returned siblings, its result is their union, or for a counter their maximum.
    """
    reads = []
    for read in operations:
        if read.kind is OperationKind.GET and read.outcome is Outcome.OK and read.complete_ns:
            values = [version.value or "" for version in read.live]
            lists = [value.split(",") if value else [] for value in values]
            shown = lists[0] if len(lists) == 1 else sorted(set(chain.from_iterable(lists)))
            number = max((int(value) for value in values if value.isdecimal()), default=0)
            reads.append(
                ReadResult(read.index, read.invoke_ns, read.complete_ns, tuple(shown), number)
            )
    return reads


def is_collection_workload(view: View) -> bool:
    return view.history.workload in ("set", "append")


def is_counter_workload(view: View) -> bool:
    return view.history.workload == "counter"


def accumulates_updates(view: View) -> bool:
    """Return whether a value consists of all updates of its key: a set, a list or a counter."""
    return is_collection_workload(view) or is_counter_workload(view)


def uses_only_cas(view: View) -> bool:
    kinds = {kind for kind, _ in view.tally if kind.is_write}
    return kinds <= {OperationKind.COMPARE_AND_SET}


def guarantees_ordered_updates(view: View) -> bool:
    """Return whether every write is a compare-and-set, which the store orders and keeps."""
    promises = view.history.promises
    return uses_only_cas(view) and (
        promises.ordered_cas or (promises.one_order and promises.durable)
    )


def _guarantees_no_lost_additions(view: View) -> bool:
    """Return whether the store guarantees to keep every added element and every increment.

    It must be durable, and either apply the updates itself, or get only compare-and-sets in a total
    order. A plain put gives no such guarantee, since it replaces values that it has not read.
    """
    if view.cached(versions_identify_writes):
        return guarantees_ordered_updates(view)
    return guarantees_durability(view)


def _reads_are_fresh(view: View) -> bool:
    """Return whether every read in this run is guaranteed to see all acknowledged writes."""
    promises = view.history.promises
    overridden = any(
        operation.consistency or operation.replicas_asked
        for operation in view.operations
        if operation.phase is not Phase.FINAL
    )
    return promises.fresh and (promises.one_order or not overridden)


def _may_lose_unacknowledged_writes(view: View) -> bool:
    """Return whether a write that was read, but not acknowledged, may be lost.

    A failover can roll back an uncommitted write that was read. Without a total order, a read can
    return a write that only one replica has, and that is lost with its disk.
    """
    promises = view.history.promises
    if promises.isolation == "read-uncommitted":
        return True
    return not promises.one_order and any(
        fault_spec(fault.kind).loses_data and fault.effective for fault in view.history.faults
    )


def _elements_in_transit(view: View, key: str, outcomes: ElementOutcomes) -> set[str]:
    """Return the elements that any replica holds at the end, if the replicas of ``key`` differ."""
    if key not in view.cached(convergence.keys_differing_after_final_reads):
        return set()
    if view.history.promises.one_order and not view.cached(versions_identify_writes):
        # A replica lists only its last update, so it may hold whatever a weak read has missed.
        return {
            addition.element
            for addition, read in outcomes.lost
            if is_weak_read(view, view.by_index[read.operation])
        }
    replicas = (replica for replica in view.history.contents if replica.key == key)
    writes = view.source_writes(version for replica in replicas for version in replica.versions)
    held = {_added_element(write) for write in writes}
    return held.union(*((write.value or "").split(",") for write in writes))


def element_outcomes(view: View) -> dict[str, ElementOutcomes]:
    """Classify the elements of each key's set or list. Call this through ``View.cached``."""
    ordered = view.history.workload == "append" and view.history.promises.one_order
    by_key = {
        key: classify_elements(
            extract_additions(operations), extract_read_results(operations), ordered=ordered
        )
        for key, operations in view.by_key.items()
    }
    removals = view.cached(find_removals)
    for key, result in by_key.items():
        if removals:
            result.lost = [loss for loss in result.lost if loss[0].element not in removals.possible]
        held = _elements_in_transit(view, key, result)
        result.late = [addition for addition, _ in result.lost if addition.element in held]
        result.lost = [loss for loss in result.lost if loss[0].element not in held]
        if _may_lose_unacknowledged_writes(view):
            result.lost = [loss for loss in result.lost if loss[0].complete_ns is not None]
    return by_key


def _check_elements(view: View) -> Finding:
    by_key, removals = view.cached(element_outcomes), view.cached(find_removals)
    counts = {"acknowledged": sum(result.acknowledged for result in by_key.values())}
    for name in ("lost", "late", "stale", "never_read", "duplicated", "unexpected", "reordered"):
        counts[name] = sum(len(getattr(result, name)) for result in by_key.values())
    violations = sum(counts[kind] for kind in ("lost", "duplicated", "unexpected", "reordered"))
    counts["lost_unacknowledged"] = sum(
        addition.complete_ns is None for result in by_key.values() for addition, _ in result.lost
    )
    counts["lost"] -= counts["lost_unacknowledged"]
    counts["otherwise_wrong"] = violations - counts["lost"]
    witnesses = [
        witness
        for key, result in by_key.items()
        for witness in _element_witnesses(view, key, result)
    ]
    summary = _summarize_elements(counts)
    if removals:
        counts |= {"removed": len(removals.acknowledged), "resurrected": len(removals.resurrected)}
    if removals and removals.undone:
        violations += len(removals.undone)
        summary += f", {len(removals.undone):,} present after their removal"
        witnesses += [_removal_witness(view, *pair) for pair in removals.undone[:WITNESSES_MAX]]
    finding = build_finding(
        ELEMENTS,
        summary,
        coverage(view, reads=True, checked=counts["acknowledged"] - counts["never_read"]),
        sorted(witnesses, key=lambda witness: witness.at_ns or 0),
        violations,
        _guarantees_no_lost_additions(view),
        **counts,
    )
    if counts["late"]:
        finding.reason = (
            f"{pluralize(counts['late'], 'element')} had reached only some replicas at the end; "
            f"{convergence.SETTLE_ADVICE}"
        )
        finding.coverage.notes.append(finding.reason)
        finding.verdict = Verdict.VIOLATED if violations else Verdict.UNKNOWN
    return finding


def _summarize_elements(counts: Mapping[str, int]) -> str:
    parts = [
        f"{counts['lost']:,} of {pluralize(counts['acknowledged'], 'acknowledged element')} lost"
    ]
    if counts["lost_unacknowledged"]:
        parts.append(f"{counts['lost_unacknowledged']:,} unacknowledged read and then lost")
    if counts["late"]:
        parts.append(f"{counts['late']:,} not yet on all replicas")
    return (
        f"{', '.join(parts)}, {counts['stale']:,} temporarily stale, "
        f"{counts['never_read']:,} never read, {counts['duplicated']:,} duplicated, "
        f"{counts['unexpected']:,} unexpected"
    )


def _element_witnesses(view: View, key: str, outcomes: ElementOutcomes) -> Iterator[Witness]:
    for addition, look in outcomes.lost[:WITNESSES_MAX]:
        known = "read before"
        if addition.complete_ns is not None:
            known = f"acknowledged at {phrases.format_time(view, addition.complete_ns)}"
        what = f"lacked {addition.element}, which had been {known}, and no later read returned it"
        yield _read_witness(view, key, look, what, addition.operation)
    for element, look in outcomes.duplicated[:WITNESSES_MAX]:
        yield _read_witness(view, key, look, f"returned {element} more than once")
    for element, look in outcomes.unexpected[:WITNESSES_MAX]:
        what = f"returned {element}, which was never added, or whose addition failed"
        yield _read_witness(view, key, look, what)
    for before, after in outcomes.reordered[:WITNESSES_MAX]:
        what = "returned elements in a different order than the previous read"
        yield _read_witness(view, key, after, what, before.operation)


def _removal_witness(view: View, removal: Operation, read: Operation) -> Witness:
    acknowledged = phrases.format_time(view, end_ns(removal))
    what = (
        f"returned {removal.value}, whose removal had been acknowledged at {acknowledged}, and no "
        "later read lacked it"
    )
    return _read_witness(view, read.key, extract_read_results([read])[0], what, removal.index)


def _read_witness(
    view: View, key: str, result: ReadResult, description: str, *others: int
) -> Witness:
    read = view.by_index[result.operation]
    begun = phrases.format_time(view, result.invoke_ns)
    text = (
        f"{read.client}'s read of {key}{phrases.describe_serving_nodes(read)}, "
        f"invoked at {begun}, {description}."
    )
    return Witness(text, key, [*others, result.operation], result.invoke_ns)


def _check_counters(view: View) -> Finding:
    looks = {key: extract_read_results(operations) for key, operations in view.by_key.items()}
    violations = [
        (key, *violation)
        for key, operations in view.by_key.items()
        for violation in out_of_bounds_reads(extract_additions(operations), looks[key])
    ]
    violations.sort(key=lambda violation: (violation[1].invoke_ns, violation[1].operation))
    judged = sum(map(len, looks.values()))
    too_high = sum(read.number > upper for _, read, _, upper in violations)
    duplicated = _duplicated_increments(violations)
    counts = {"out_of_bounds": len(violations), "too_high": too_high, "duplicated": duplicated}
    summary = f"{len(violations):,} of {pluralize(judged, 'read')} out of bounds"
    tallies = [_tally_increments(view, key) for key in view.by_key]
    counts["duplicated_max"] = max(duplicated, sum(tally.duplicated_max for tally in tallies))
    if any(tally.lost is not None for tally in tallies):
        counts["lost"] = lost = sum(tally.lost or 0 for tally in tallies)
        # An increment that was applied twice hides a lost one.
        counts["lost_max"] = sum(tally.lost_max for tally in tallies) + duplicated
        summary += f", {pluralize(lost, 'acknowledged increment')} lost" if lost else ""
    if duplicated:
        summary += f", {pluralize(duplicated, 'increment')} too many"
    witnesses = (_out_of_bounds_witness(view, *violation) for violation in violations)
    covered = coverage(view, reads=True, checked=judged)
    if view.cached(convergence.keys_differing_after_final_reads):
        note = "the replicas had not converged, so increments that are late do not count as lost"
        covered.notes.append(f"{note}; {convergence.SETTLE_ADVICE}")
    has_bounds = _reads_are_fresh(view)
    keeps_increments = _guarantees_no_lost_additions(view)
    has_weak_reads = view.history.promises.one_order and bool(view.cached(weak_read_indexes))
    is_guaranteed = keeps_increments and has_bounds and not has_weak_reads
    if violations and view.history.promises.one_order:
        # A read at a weak level may lag, but must not count an increment twice.
        has_bounds = any(
            read.number > upper or not is_weak_read(view, view.by_index[read.operation])
            for _, read, _, upper in violations
        )
    promised, count = keeps_increments and has_bounds, len(violations)
    finding = build_finding(COUNTER, summary, covered, witnesses, count, promised, **counts)
    finding.guaranteed = is_guaranteed
    return finding


def _duplicated_increments(violations: Iterable[tuple[str, ReadResult, int, int]]) -> int:
    """Return the sum over all counters of the most by which a read exceeded its upper bound.

    This is a lower bound, since an increment that is lost, or that timed out, hides a duplicate.
    """
    excess: dict[str, int] = {}
    for key, read, _, upper in violations:
        excess[key] = max(excess.get(key, 0), read.number - upper)
    return sum(excess.values())


def _out_of_bounds_witness(view: View, key: str, read: ReadResult, low: int, high: int) -> Witness:
    description = (
        f"returned {read.number:,}, with {pluralize(low, 'increment')} acknowledged before it "
        f"began and {high:,} invoked before it ended"
    )
    return _read_witness(view, key, read, description)


@dataclass(frozen=True, slots=True)
class _IncrementTally:
    """What the final value of one counter proves, and the most that it leaves possible."""

    lost: int | None  # acknowledged increments; None: the final value is unknown
    lost_max: int
    duplicated_max: int


def _tally_increments(view: View, key: str) -> _IncrementTally:
    """Count the lost increments of a counter, exactly if its versions show their lineage.

    Otherwise only the total is known. An increment with an unknown outcome may then have taken
    effect in place of a lost one, or not at all in place of a duplicate. A write that was resent to
    a store that does not deduplicate may have been applied each time.
    """
    writes = [operation for operation in view.by_key[key] if operation.kind.is_write]
    acknowledged = {write.write_id for write in writes if write.outcome is Outcome.OK}
    unacknowledged = len(extract_additions(writes)) - len(acknowledged)
    final = final_counter_value(view, key)
    if final is None:
        return _IncrementTally(None, len(acknowledged), len(acknowledged) + unacknowledged)
    if view.cached(versions_identify_writes):
        counted = increments_in_final_value(view, key)
        if len(counted) == final:
            lost = len(acknowledged - counted)
            return _IncrementTally(lost, lost, 0)
    resent = 0 if view.history.promises.idempotent else sum(write.repeats for write in writes)
    shortfall = len(acknowledged) - final
    lost_max = min(len(acknowledged), max(0, shortfall + unacknowledged + resent))
    return _IncrementTally(max(0, shortfall), lost_max, max(-shortfall, resent))


def final_counter_value(view: View, key: str) -> int | None:
    """Return the final value of a counter, the greatest among siblings; None if it is unknown."""
    if view.cached(versions_identify_writes):
        versions = view.final_versions(key)
        if versions is None:
            return None
        values = [write.value or "" for write in view.source_writes(versions)]
        return max((int(value) for value in values if value.isdecimal()), default=0)
    if key in view.cached(convergence.keys_differing_after_final_reads):
        return None  # another replica may hold increments that the final read missed
    reads = extract_read_results(view.final_reads.get(key, ()))
    return max((read.number for read in reads), default=None)


ELEMENTS = Check(
    "elements",
    "Elements preserved",
    "elements of sets and lists that were lost, duplicated, reordered, or never added",
    "Jepsen's set-full checker (jepsen.checker)",
    _check_elements,
    is_collection_workload,
)
COUNTER = Check(
    "counter",
    "Counter within bounds",
    "counter reads below the acknowledged increments, or above the invoked ones",
    "Jepsen's counter checker (jepsen.checker)",
    _check_counters,
    is_counter_workload,
)
