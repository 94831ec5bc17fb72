"""The slow and obvious judges of small histories: they try every order, and compare all with all.

``tests.support.histories.brute_force`` is the one of linearizability.
"""

from collections.abc import Iterator

from replication.analysis.checks.lineage import Lineage
from replication.analysis.linearizability.models import refused
from replication.analysis.view import View
from replication.history import Operation
from tests.support.histories import GET, OK, SWAP, UNKNOWN


def is_earlier(one: Operation, other: Operation) -> bool:
    """Return whether a client had ended ``one`` when it began ``other``."""
    ended = one.complete_ns is not None and one.complete_ns < other.invoke_ns
    return ended and one.client == other.client


def some_sequential_order(operations: list[Operation]) -> bool:
    """Return whether one order of all operations keeps each client's own and explains each answer.

    An unknown write may be left out. A refused compare-and-set met another value.
    """
    judged = [each for each in operations if each.outcome is OK or refused(each)]
    unknown = [each for each in operations if each.outcome is UNKNOWN and each.kind is not GET]
    return _some_order([*judged, *unknown], {}, set())


def _some_order(left: list[Operation], holds: dict[str, Operation], tried: set[object]) -> bool:
    if all(each.outcome is UNKNOWN for each in left):
        return True
    state = frozenset(each.index for each in left), frozenset(map(id, holds.values()))
    if state in tried:
        return False
    tried.add(state)
    for each in left:
        waits = any(is_earlier(other, each) and other.outcome is not UNKNOWN for other in left)
        if not waits and _fits(each, holds.get(each.key)):
            after = holds if each.kind is GET or refused(each) else {**holds, each.key: each}
            if _some_order([other for other in left if other is not each], after, tried):
                return True
    return False


def _fits(each: Operation, held: Operation | None) -> bool:
    if each.kind is GET:
        return [one.write_id for one in each.seen] == ([] if held is None else [held.write_id])
    if each.kind is SWAP:
        return ((held and held.value) == each.expected) is not refused(each)
    return True


def keeps_causes(view: View) -> bool:
    """Return whether no read lacks a write that it depends on, directly or through others."""
    ops = [
        each
        for each in view.operations
        if each.outcome is OK or each.write_id in view.first_seen_ns
    ]
    writers = {each.write_id: each for each in ops if each.kind is not GET}
    past = {
        each.index: {one.index for one in ops if one.outcome is OK and is_earlier(one, each)}
        | {writers[one.write_id].index for one in each.seen if one.write_id in writers}
        for each in ops
    }
    for _ in ops:  # long enough for the longest path
        past = {index: mine.union(*(past[each] for each in mine)) for index, mine in past.items()}
    if any(index in mine for index, mine in past.items()):
        return False
    for read in (each for each in ops if each.kind is GET):
        sources = {writers[one.write_id].index for one in read.seen if one.write_id in writers}
        for write in (view.by_index[index] for index in past[read.index]):
            if write.kind is GET or write.key != read.key or write.index in sources:
                continue
            older = sources and sources <= past[write.index]
            if older or view.once(Lineage).lacks(read, write):
                return False
    return True


def broken_guarantees(view: View) -> Iterator[str]:
    """Yield the name of a session guarantee for each read that lacks what it had to see."""
    done = [each for each in view.operations if each.outcome is OK]
    for read in (each for each in done if each.kind is GET):

        def missed(*writes: Operation, read: Operation = read) -> bool:
            mine = [each for each in writes if each.key == read.key]
            return any(view.once(Lineage).lacks(read, each) for each in mine)

        for own in (each for each in done if is_earlier(each, read)):
            if own.kind is not GET:
                yield from ["read-your-writes"] * missed(own)
                continue
            yield from ["monotonic-reads"] * missed(*view.sources(own.seen))
            for write in view.sources(own.seen):
                for before in (each for each in done if is_earlier(each, write)):
                    if before.kind is GET:
                        yield from ["writes-follow-reads"] * missed(*view.sources(before.seen))
                    else:
                        yield from ["monotonic-writes"] * missed(before)
