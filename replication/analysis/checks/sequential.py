"""Sequential consistency: one total order explains all reads and respects each client's order.

(Lamport 1979.) It is weaker than linearizable, since it ignores real time between clients. Deciding
it is NP-complete even with unique write ids (Gibbons and Korach 1997, theorem 4.1), so this check
has three answers:

- VALID if the history is linearizable, or if such an order was found;
- VIOLATED if the ordering constraints form a cycle. They are each client's order, writes before
  their reads, and two derived rules: writes of the key that a read of w1 depends on precede w1, and
  writes of the key that depend on w1 follow the read;
- UNKNOWN otherwise.
"""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterator
from graphlib import TopologicalSorter
from heapq import heappop, heappush

from replication.analysis import phrases
from replication.analysis.checks.causal import Order, Writes, causal_order
from replication.analysis.checks.linearizability import holds
from replication.analysis.checks.sessions import PROMISED
from replication.analysis.findings import Finding, Verdict, Witness
from replication.analysis.linearizability.models import (
    Registers,
    impossible,
    refused,
    registers,
    version_read,
)
from replication.analysis.verdicts import WITNESSES_MAX, Check, coverage
from replication.analysis.view import View
from replication.history import Operation, OperationKind

_ROUNDS_MAX = 12
_CIRCLE_MAX = 12

_Judged = tuple[Verdict, str, list[Witness], int]  # verdict, summary, witnesses, violation count


def look(view: View) -> Finding:
    verdict, summary, witnesses, violations = _judge(view)
    covered = coverage(view, reads=True)
    return Finding(
        CHECK.name, CHECK.title, verdict, summary, covered, witnesses, violations, PROMISED
    )


def _judge(view: View) -> _Judged:
    by_register = registers(view)
    if by_register.impossible_count:
        witnesses = [
            impossible(view, *pair) for of_key in by_register.impossible.values() for pair in of_key
        ]
        witnesses.sort(key=lambda witness: witness.at_ns or 0)
        reads = phrases.plural(by_register.impossible_count, "read")
        summary = f"{reads} returned a result that is impossible for a register"
        return Verdict.VIOLATED, summary, witnesses[:WITNESSES_MAX], by_register.impossible_count
    if holds(view):
        return Verdict.VALID, "implied by linearizability", [], 0
    return _saturated(view, by_register)


def _saturated(view: View, found: Registers) -> _Judged:
    kept = (operation for operations in found.operations.values() for operation in operations)
    order = causal_order(kept, refusals=True)
    if order.too_large:
        return Verdict.UNKNOWN, "too many operations and concurrent clients to check", [], 0
    inference = _Inference(order)
    for _ in range(_ROUNDS_MAX):
        cycle = order.close() or inference.impossible()
        if cycle:
            return _circular(view, order, cycle)
        if not inference.more():
            break
    else:
        return Verdict.UNKNOWN, f"undecided after {_ROUNDS_MAX} rounds", [], 0
    if _explains(order):
        operations = phrases.plural(len(order.operations), "operation")
        return Verdict.VALID, f"one order of {operations} explains every read", [], 0
    summary = "the search neither found a valid order nor ruled one out"
    return Verdict.UNKNOWN, summary, [], 0


class _Inference:
    """Adds every ordering edge that the existing edges imply."""

    def __init__(self, order: Order) -> None:
        self._order = order
        self._reads: list[tuple[int, int | None]] = []  # (read, the write that it returned)
        self._writes = Writes(order)
        self._drawn: set[tuple[int, int]] = set()
        for node, operation in enumerate(order.operations):
            if operation.kind is OperationKind.GET:
                seen = version_read(operation)
                source = None if seen is None else order.writer.get(seen)
                if seen is None or source is not None:
                    self._reads.append((node, source))
            elif order.chain[node] >= 0 and not refused(operation):
                self._writes.add(node, node)

    def impossible(self) -> list[int] | None:
        """Return the path from a write to a later read that found nothing."""
        for read, source in self._reads:
            if source is None:
                for write in self._writes.known(read):
                    return self._order.path(write, read)
        return None

    def more(self) -> bool:
        """Add the edges implied so far; return whether any was new."""
        added = False
        for read, source in self._reads:
            if source is not None:
                for write in self._writes.known(read):
                    if write != source:
                        added |= self._draw(write, source)
            for write in self._after(read, source):
                added |= self._draw(read, write)
        return added

    def _draw(self, one: int, other: int) -> bool:
        if (one, other) in self._drawn:
            return False
        self._drawn.add((one, other))
        if self._order.precedes(one, other):
            return False
        self._order.before[other].append(one)
        return True

    def _after(self, read: int, source: int | None) -> Iterator[int]:
        """Yield the first write of each chain that comes after the one that ``read`` returned."""
        order = self._order
        for nodes in self._writes.chains(order.operations[read].key):
            if source is None:
                yield nodes[0]
            elif order.chain[source] >= 0:
                chain, position = order.chain[source], order.position[source]
                # Along a chain, dependencies only grow.
                first = bisect_left(nodes, position, key=lambda node: int(order.past[node, chain]))
                if first < len(nodes):
                    yield nodes[first]


def _explains(order: Order) -> bool:
    """Return whether a greedy order, close to real-time order, explains every read.

    Operations are placed one at a time; one that does not fit yet waits for its key to change.
    """
    operations = order.operations
    nothing = {operation.key: -1 - node for node, operation in enumerate(operations)}

    def read_by(read: Operation) -> int:
        seen = version_read(read)
        return nothing[read.key] if seen is None else order.writer[seen]

    source = [None if operation.kind.is_write else read_by(operation) for operation in operations]
    unread = Counter(writer for writer in source if writer is not None)
    state = dict(nothing)

    def fits(node: int) -> bool:
        """Return whether ``node`` can be next; a write waits for all reads of the old value."""
        operation, current = operations[node], state[operations[node].key]
        if source[node] is not None:
            return current == source[node]
        if operation.kind is OperationKind.COMPARE_AND_SET:
            matches = operation.expected == (None if current < 0 else operations[current].value)
            if refused(operation) or not matches:
                return refused(operation) and not matches
        return not unread[current]

    sorter = TopologicalSorter(dict(enumerate(order.before)))
    sorter.prepare()
    waiting: dict[str, list[int]] = defaultdict(list)
    ready = sorted(sorter.get_ready())  # nodes are numbered in order of time
    placed = 0
    while ready:
        node = heappop(ready)
        key = operations[node].key
        if not fits(node):
            waiting[key].append(node)
            continue
        placed += 1
        read = source[node]
        if read is not None:
            unread[read] -= 1
        elif not refused(operations[node]):
            state[key] = node
        sorter.done(node)
        for candidate in (*sorter.get_ready(), *waiting.pop(key, ())):
            heappush(ready, candidate)
    return placed == len(operations)


def _circular(view: View, order: Order, circle: list[int]) -> _Judged:
    shown = [order.operations[node] for node in circle[:_CIRCLE_MAX]]
    steps = "; ".join(phrases.told(view, operation) for operation in shown)
    rest = f"; and {len(circle) - len(shown)} more" if len(circle) > len(shown) else ""
    text = (
        "Given each client's own order, these operations form a cycle, in which each must "
        f"precede the next: {steps}{rest}."
    )
    at_ns = max((operation.complete_ns or operation.invoke_ns) for operation in shown)
    witness = phrases.witness(text, shown, shown[-1], at_ns)
    operations = phrases.plural(len(circle), "operation")
    summary = f"{operations} form a cycle that no total order allows"
    return Verdict.VIOLATED, summary, [witness], 1


CHECK = Check(
    "sequential",
    "Sequentially consistent",
    "operations that fit no single total order, even ignoring real time",
    "Lamport 1979; Gibbons and Korach 1997",
    look,
)
