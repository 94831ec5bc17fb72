"""Sets, lists and counters: no element and no increment is lost.

The semantics are those of Jepsen's checkers set-full and counter (jepsen.checker). An element is
*known* once its addition is acknowledged, or once a read that shows it has ended. Then it is

- *lost* if it is missing in a read that began later, after every read that showed it;
- *stale* if reads that began later missed it, but still later ones showed it;
- *never read* if no read began later.

A read of a counter must lie between the increments acknowledged before it began and those invoked
before it ended (increments with an unknown outcome may or may not count).
"""

from bisect import bisect_left, bisect_right
from collections import Counter as Tally
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from replication.analysis import phrases
from replication.analysis.checks import convergence
from replication.analysis.findings import Finding, Verdict, Witness
from replication.analysis.phrases import plural
from replication.analysis.verdicts import (
    WITNESSES_MAX,
    Check,
    coverage,
    promises_durability,
    reads_show_writes,
)
from replication.analysis.view import View
from replication.history import Operation, OperationKind, Outcome, Phase


@dataclass(frozen=True, slots=True)
class Addition:
    """The addition of an element, or an increment of a counter."""

    operation: int  # index in the history
    element: str
    invoke_ns: int
    complete_ns: int | None  # None: unknown outcome
    failed: bool = False  # definitely failed


@dataclass(frozen=True, slots=True)
class Look:
    """A read, with the elements or the counter value that it returned."""

    operation: int
    invoke_ns: int
    complete_ns: int
    shown: tuple[str, ...] = ()
    number: int = 0


@dataclass(slots=True)
class Elements:
    """The elements of one set or list, classified by outcome."""

    acknowledged: int = 0
    stable: int = 0
    lost: list[tuple[Addition, Look]] = field(default_factory=list)  # with the read that misses it
    stale: list[tuple[Addition, int]] = field(default_factory=list)  # ns until all reads showed it
    never_read: list[Addition] = field(default_factory=list)
    duplicated: list[tuple[str, Look]] = field(default_factory=list)
    # Never added, or the addition failed.
    unexpected: list[tuple[str, Look]] = field(default_factory=list)
    reordered: list[tuple[Look, Look]] = field(default_factory=list)  # lists only


def judge_elements(
    additions: Sequence[Addition], looks: Sequence[Look], *, ordered: bool = False
) -> Elements:
    """Classify every element; ``ordered``: elements must keep their relative order."""
    result = Elements()
    looks = sorted(looks, key=lambda look: (look.invoke_ns, look.operation))
    additions = [addition for addition in additions if not addition.failed]
    added = {addition.element for addition in additions}
    sets = [(look, frozenset(look.shown)) for look in looks]
    first, last, absent = _seen(sets, added)
    result.unexpected = [(element, first[element]) for element in sorted(first.keys() - added)]
    for look, shown in sets:
        if len(shown) < len(look.shown):
            amounts = Tally(look.shown).items()
            result.duplicated += [(element, look) for element, amount in amounts if amount > 1]
    for addition in additions:
        seen = (by_element.get(addition.element) for by_element in (first, last, absent))
        _judge_element(result, addition, *seen)
    if ordered:
        result.reordered = [
            (before, after)
            for before, after in pairwise(looks)
            if not _same_order(before.shown, after.shown)
        ]
    return result


def _seen(
    looks: Sequence[tuple[Look, frozenset[str]]], added: set[str]
) -> tuple[dict[str, Look], dict[str, Look], dict[str, Look]]:
    """Return by element the first read with it to end, the last with it, and the last without."""
    first: dict[str, Look] = {}
    last: dict[str, Look] = {}
    absent: dict[str, Look] = {}
    for look, shown in sorted(looks, key=lambda pair: pair[0].complete_ns):
        first.update(dict.fromkeys(shown - first.keys(), look))
    every = added | first.keys()
    for look, shown in reversed(looks):
        last.update(dict.fromkeys(shown - last.keys(), look))
        absent.update(dict.fromkeys(every - shown - absent.keys(), look))
    return first, last, absent


def _judge_element(
    found: Elements, addition: Addition, first: Look | None, last: Look | None, absent: Look | None
) -> None:
    ends = [
        operation.complete_ns
        for operation in (addition, first)
        if operation and operation.complete_ns is not None
    ]
    found.acknowledged += addition.complete_ns is not None
    if not ends:
        return  # an unseen addition with an unknown outcome may never have happened
    if absent is not None and absent.invoke_ns <= min(ends):
        absent = None  # before it was known
    if absent is not None and (last is None or absent.invoke_ns > last.invoke_ns):
        found.lost.append((addition, absent))
    elif last is None:
        found.never_read.append(addition)
    else:
        found.stable += 1
        if absent is not None:
            found.stale.append((addition, absent.invoke_ns - min(ends)))


def _same_order(before: Sequence[str], after: Sequence[str]) -> bool:
    if after[: len(before)] == before:
        return True  # it grew at its end
    common = set(before) & set(after)
    return [item for item in before if item in common] == [item for item in after if item in common]


def judge_counter(
    additions: Sequence[Addition], looks: Sequence[Look]
) -> list[tuple[Look, int, int]]:
    """Return the reads outside their bounds, each with both bounds."""
    additions = [addition for addition in additions if not addition.failed]
    begun = sorted(addition.invoke_ns for addition in additions)
    acknowledged = sorted(
        addition.complete_ns for addition in additions if addition.complete_ns is not None
    )
    violations = []
    for look in looks:
        lower = bisect_left(acknowledged, look.invoke_ns)
        upper = bisect_right(begun, look.complete_ns)
        if not lower <= look.number <= upper:
            violations.append((look, lower, upper))
    return violations


# Built-in workloads: a value is its elements joined by commas (``client.requests``).


def additions_of(operations: Iterable[Operation]) -> list[Addition]:
    """Return the additions to one key; each is named "client-sequence"."""
    return [
        Addition(
            write.index,
            (write.write_id or "").replace(":", "-"),
            write.invoke_ns,
            write.complete_ns if write.outcome is Outcome.OK else None,
            # After a retry, an earlier attempt may have succeeded without a response.
            write.outcome is Outcome.FAIL and write.attempts <= 1,
        )
        for write in operations
        if write.kind.is_write
    ]


def looks_of(operations: Iterable[Operation]) -> list[Look]:
    """Return the reads of one key; siblings count as one set, or as the greatest number."""
    reads = []
    for read in operations:
        if read.kind is OperationKind.GET and read.outcome is Outcome.OK and read.complete_ns:
            values = [version.value or "" for version in read.live]
            lists = [value.split(",") if value else [] for value in values]
            shown = (
                lists[0] if len(lists) == 1 else sorted({item for items in lists for item in items})
            )
            number = max((int(value) for value in values if value.isdecimal()), default=0)
            reads.append(Look(read.index, read.invoke_ns, read.complete_ns, tuple(shown), number))
    return reads


def applies(view: View) -> bool:
    return view.history.workload in ("set", "append")


def counts(view: View) -> bool:
    return view.history.workload == "counter"


def only_swaps(view: View) -> bool:
    """Return whether every write is a compare-and-set, and so names the value it replaces."""
    kinds = {kind for kind, _ in view.tally if kind.is_write}
    return kinds <= {OperationKind.COMPARE_AND_SET}


def _promised(view: View) -> bool:
    """Return whether no addition may be lost: with compare-and-set, or if the store merges updates.

    A put replaces values that it has not read.
    """
    if view.once(reads_show_writes):
        return view.history.promises.one_order and only_swaps(view)
    return promises_durability(view)


def _reads_are_fresh(view: View) -> bool:
    """Return whether every read should see every acknowledged write."""
    promises = view.history.promises
    overridden = any(
        operation.consistency or operation.replicas_asked
        for operation in view.operations
        if operation.phase is not Phase.FINAL
    )
    return promises.fresh and (promises.one_order or not overridden)


def _look(view: View) -> Finding:
    ordered = view.history.workload == "append" and view.history.promises.one_order
    by_key = {
        key: judge_elements(additions_of(operations), looks_of(operations), ordered=ordered)
        for key, operations in view.by_key.items()
    }
    counts = {"acknowledged": sum(result.acknowledged for result in by_key.values())}
    for name in ("lost", "stale", "never_read", "duplicated", "unexpected", "reordered"):
        counts[name] = sum(len(getattr(result, name)) for result in by_key.values())
    violations = sum(counts[kind] for kind in ("lost", "duplicated", "unexpected", "reordered"))
    witnesses = [
        witness for key, result in by_key.items() for witness in _witnesses(view, key, result)
    ]
    return Finding(
        ELEMENTS.name,
        ELEMENTS.title,
        Verdict.VIOLATED if violations else Verdict.VALID,
        f"{counts['lost']:,} of {plural(counts['acknowledged'], 'acknowledged element')} lost, "
        f"{counts['stale']:,} temporarily stale, {counts['never_read']:,} never read, "
        f"{counts['duplicated']:,} duplicated, {counts['unexpected']:,} unexpected",
        coverage(view, reads=True, judged=counts["acknowledged"] - counts["never_read"]),
        sorted(witnesses, key=lambda witness: witness.at_ns or 0)[:WITNESSES_MAX],
        violations,
        _promised(view),
        counts,
    )


def _witnesses(view: View, key: str, found: Elements) -> Iterator[Witness]:
    for addition, look in found.lost[:WITNESSES_MAX]:
        known = "read before"
        if addition.complete_ns is not None:
            known = f"acknowledged at {phrases.moment(view, addition.complete_ns)}"
        what = f"lacked {addition.element}, which had been {known}, and no later read returned it"
        yield _told(view, key, look, what, addition.operation)
    for element, look in found.duplicated[:WITNESSES_MAX]:
        yield _told(view, key, look, f"returned {element} more than once")
    for element, look in found.unexpected[:WITNESSES_MAX]:
        what = f"returned {element}, which was never added, or whose addition failed"
        yield _told(view, key, look, what)
    for before, after in found.reordered[:WITNESSES_MAX]:
        what = "returned elements in a different order than the previous read"
        yield _told(view, key, after, what, before.operation)


def _told(view: View, key: str, look: Look, what: str, *others: int) -> Witness:
    read = view.by_index[look.operation]
    begun = phrases.moment(view, look.invoke_ns)
    text = f"{read.client}'s read of {key}{phrases.served(read)}, invoked at {begun}, {what}."
    return Witness(text, key, [*others, look.operation], look.invoke_ns)


def _look_at_counters(view: View) -> Finding:
    looks = {key: looks_of(operations) for key, operations in view.by_key.items()}
    violations = [
        (key, *violation)
        for key, operations in view.by_key.items()
        for violation in judge_counter(additions_of(operations), looks[key])
    ]
    violations.sort(key=lambda violation: (violation[1].invoke_ns, violation[1].operation))
    judged = sum(map(len, looks.values()))
    counts = {"out_of_bounds": len(violations)}
    summary = f"{len(violations):,} of {plural(judged, 'read')} out of bounds"
    if (lost := _lost_increments(view)) is not None:
        counts["lost"] = lost
        summary += f", {plural(lost, 'acknowledged increment')} lost" if lost else ""
    return Finding(
        COUNTER.name,
        COUNTER.title,
        Verdict.VIOLATED if violations else Verdict.VALID,
        summary,
        coverage(view, reads=True, judged=judged),
        [
            _told(
                view,
                key,
                look,
                f"returned {look.number:,}, although {lower:,} increments were acknowledged before "
                f"it began and {upper:,} were invoked before it ended",
            )
            for key, look, lower, upper in violations[:WITNESSES_MAX]
        ],
        len(violations),
        _promised(view) and _reads_are_fresh(view),
        counts,
    )


def _lost_increments(view: View) -> int | None:
    """Return by how much the final counters fall short of the acknowledged increments.

    This is a lower bound, since an unacknowledged increment that took effect hides a lost one.
    None if no counter has a known final value.
    """
    shortfalls = []
    for key, operations in view.by_key.items():
        final = _final_count(view, key)
        if final is not None:
            increments = (write for write in operations if write.kind.is_write)
            acknowledged = sum(write.outcome is Outcome.OK for write in increments)
            shortfalls.append(max(acknowledged - final, 0))
    return sum(shortfalls) if shortfalls else None


def _final_count(view: View, key: str) -> int | None:
    """Return the greatest value of a counter that is readable at the end; None if unknown."""
    if view.once(reads_show_writes):
        versions = view.final_versions(key)
        if versions is None:
            return None
        values = [write.value or "" for write in view.sources(versions)]
        return max((int(value) for value in values if value.isdecimal()), default=0)
    if key in view.once(convergence.report).differing_at_end:
        return None  # another replica may hold increments that the final read missed
    return max((look.number for look in looks_of(view.final_reads.get(key, ()))), default=None)


ELEMENTS = Check(
    "elements",
    "Elements preserved",
    "elements of sets and lists that were lost, duplicated, reordered, or never added",
    "Jepsen's set-full checker (jepsen.checker)",
    _look,
    applies,
)
COUNTER = Check(
    "counter",
    "Counter within bounds",
    "counter reads below the acknowledged increments, or above the invoked ones",
    "Jepsen's counter checker (jepsen.checker)",
    _look_at_counters,
    counts,
)
