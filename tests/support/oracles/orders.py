"""Brute-force oracles for small histories: they try every order and compare every pair.

The oracle for linearizability is ``tests.support.histories.is_linearizable_by_brute_force``.
"""

from collections.abc import Iterator

from replication.analysis.checks.lineage import Lineage
from replication.checker.linearizability.models import is_refused_cas
from replication.checker.view import View
from replication.history import Operation
from tests.support.histories import GET, OK, SWAP, UNKNOWN


def is_earlier(one: Operation, other: Operation) -> bool:
    """Return whether a client had ended ``one`` when it began ``other``."""
    ended = one.complete_ns is not None and one.complete_ns < other.invoke_ns
    return ended and one.client == other.client


def has_sequential_order(operations: list[Operation]) -> bool:
    """Return whether a total order preserves each client's order and explains every result.

    An unknown write may be left out. A refused compare-and-set found another value.
    """
    judged = [op for op in operations if op.outcome is OK or is_refused_cas(op)]
    unknown = [op for op in operations if op.outcome is UNKNOWN and op.kind is not GET]
    return _search_orders([*judged, *unknown], {}, set())


def _search_orders(
    remaining: list[Operation], current: dict[str, Operation], tried: set[object]
) -> bool:
    if all(op.outcome is UNKNOWN for op in remaining):
        return True
    state = frozenset(op.index for op in remaining), frozenset(map(id, current.values()))
    if state in tried:
        return False
    tried.add(state)
    for op in remaining:
        waits = any(is_earlier(other, op) and other.outcome is not UNKNOWN for other in remaining)
        if not waits and _is_legal(op, current.get(op.key)):
            after = current if op.kind is GET or is_refused_cas(op) else {**current, op.key: op}
            if _search_orders([other for other in remaining if other is not op], after, tried):
                return True
    return False


def _is_legal(op: Operation, last_write: Operation | None) -> bool:
    if op.kind is GET:
        return [one.write_id for one in op.seen] == (
            [] if last_write is None else [last_write.write_id]
        )
    if op.kind is SWAP:
        return ((last_write and last_write.value) == op.expected) is not is_refused_cas(op)
    return True


def is_causally_consistent(view: View) -> bool:
    """Return whether no read lacks a write that it depends on, directly or through others."""
    ops = [op for op in view.operations if op.outcome is OK or op.write_id in view.first_seen_ns]
    writers = {op.write_id: op for op in ops if op.kind is not GET}
    past = {
        op.index: {one.index for one in ops if one.outcome is OK and is_earlier(one, op)}
        | {writers[one.write_id].index for one in op.seen if one.write_id in writers}
        for op in ops
    }
    for _ in ops:  # long enough for the longest path
        past = {
            index: related.union(*(past[op] for op in related)) for index, related in past.items()
        }
    if any(index in related for index, related in past.items()):
        return False
    for read in (op for op in ops if op.kind is GET):
        sources = {writers[one.write_id].index for one in read.seen if one.write_id in writers}
        for write in (view.by_index[index] for index in past[read.index]):
            if write.kind is GET or write.key != read.key or write.index in sources:
                continue
            older = sources and sources <= past[write.index]
            if older or view.cached(Lineage).misses_write(read, write):
                return False
    return True


def violated_session_guarantees(view: View) -> Iterator[str]:
    """Yield the name of a session guarantee for each read that lacks what it had to see."""
    done = [op for op in view.operations if op.outcome is OK]
    for read in (op for op in done if op.kind is GET):

        def missed(*writes: Operation, read: Operation = read) -> bool:
            related = [op for op in writes if op.key == read.key]
            return any(view.cached(Lineage).misses_write(read, op) for op in related)

        shown = view.source_writes(read.seen)
        for own in (op for op in done if is_earlier(op, read)):
            if own.kind is GET:
                yield from ["monotonic-reads"] * missed(*view.source_writes(own.seen))
                shown += view.source_writes(own.seen)
            else:
                yield from ["read-your-writes"] * missed(own)
        for write in shown:
            for before in (op for op in done if is_earlier(op, write)):
                if before.kind is GET:
                    yield from ["writes-follow-reads"] * missed(*view.source_writes(before.seen))
                else:
                    yield from ["monotonic-writes"] * missed(before)
