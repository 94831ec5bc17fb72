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

from replication.analysis.checks.causal import CausalGraph, CausalWriteIndex, causal_order
from replication.analysis.checks.sessions import IS_GUARANTEED
from replication.checker import phrases
from replication.checker.findings import Finding, Verdict, Witness
from replication.checker.linearizability.keys import is_linearizable
from replication.checker.linearizability.models import (
    RegisterHistories,
    impossible_read_witness,
    is_refused_cas,
    register_histories,
    returned_write_id,
)
from replication.checker.verdicts import WITNESSES_MAX, Check, coverage
from replication.checker.view import View
from replication.history import Operation, OperationKind

_ROUNDS_MAX = 12
_CYCLE_SHOWN_MAX = 12

_CheckResult = tuple[
    Verdict, str, list[Witness], int
]  # verdict, summary, witnesses, violation count


def check_sequential(view: View) -> Finding:
    verdict, summary, witnesses, violations = _decide_sequential_consistency(view)
    covered = coverage(view, reads=True)
    return Finding(
        CHECK.name, CHECK.title, verdict, summary, covered, witnesses, violations, IS_GUARANTEED
    )


def _decide_sequential_consistency(view: View) -> _CheckResult:
    by_register = register_histories(view)
    if by_register.impossible_count:
        witnesses = [
            impossible_read_witness(view, *pair)
            for of_key in by_register.impossible.values()
            for pair in of_key
        ]
        witnesses.sort(key=lambda witness: witness.at_ns or 0)
        reads = phrases.pluralize(by_register.impossible_count, "read")
        summary = f"{reads} returned a result that is impossible for a register"
        return Verdict.VIOLATED, summary, witnesses[:WITNESSES_MAX], by_register.impossible_count
    if is_linearizable(view):
        return Verdict.VALID, "implied by linearizability", [], 0
    return _infer_total_order(view, by_register)


def _infer_total_order(view: View, by_register: RegisterHistories) -> _CheckResult:
    kept = (operation for operations in by_register.operations.values() for operation in operations)
    order = causal_order(kept, order_failed_operations=True)
    if order.is_too_large:
        return Verdict.UNKNOWN, "too many operations and concurrent clients to check", [], 0
    inference = _OrderingEdgeInference(order)
    for _ in range(_ROUNDS_MAX):
        cycle = order.compute_closure() or inference.path_to_empty_read()
        if cycle:
            return _cycle_violation(view, order, cycle)
        if not inference.add_implied_edges():
            break
    else:
        return (
            Verdict.UNKNOWN,
            f"the search for a total order gave up after {_ROUNDS_MAX} rounds",
            [],
            0,
        )
    if _finds_valid_order_greedily(order):
        operations = phrases.pluralize(len(order.operations), "operation")
        return Verdict.VALID, f"one order of {operations} explains every read", [], 0
    summary = "the search neither found a valid order nor ruled one out"
    return Verdict.UNKNOWN, summary, [], 0


class _OrderingEdgeInference:
    """Extends a causal graph with the ordering edges that sequential consistency implies."""

    def __init__(self, order: CausalGraph) -> None:
        self._order = order
        self._reads: list[tuple[int, int | None]] = []  # (read, the write that it returned)
        self._writes = CausalWriteIndex(order)
        self._edges: set[tuple[int, int]] = set()
        for node, operation in enumerate(order.operations):
            if operation.kind is OperationKind.GET:
                seen = returned_write_id(operation)
                source = None if seen is None else order.writer.get(seen)
                if seen is None or source is not None:
                    self._reads.append((node, source))
            elif order.chain[node] >= 0 and not is_refused_cas(operation):
                self._writes.add(node, node)

    def path_to_empty_read(self) -> list[int] | None:
        """Find a read that returned nothing although a write of its key precedes it.

        Returns the graph nodes on the path from the write to the read, or None if there is no such
        read.
        """
        for read, source in self._reads:
            if source is None:
                for write in self._writes.latest_visible_writes(read):
                    return self._order.dependency_path(write, read)
        return None

    def add_implied_edges(self) -> bool:
        """Add the edges that the current order implies, and return whether any of them was new."""
        added = False
        for read, source in self._reads:
            if source is not None:
                for write in self._writes.latest_visible_writes(read):
                    if write != source:
                        added |= self._add_edge(write, source)
            for write in self._overwriting_writes(read, source):
                added |= self._add_edge(read, write)
        return added

    def _add_edge(self, one: int, other: int) -> bool:
        if (one, other) in self._edges:
            return False
        self._edges.add((one, other))
        if self._order.precedes(one, other):
            return False
        self._order.predecessors[other].append(one)
        return True

    def _overwriting_writes(self, read: int, source: int | None) -> Iterator[int]:
        """Yield the writes that overwrite ``source``, the write that ``read`` returned.

        Only the first such write of each chain (a sequence of one client's operations) is yielded.
        ``source`` is None if the read found nothing.
        """
        order = self._order
        for nodes in self._writes.writes_by_chain(order.operations[read].key):
            if source is None:
                yield nodes[0]
            elif order.chain[source] >= 0:
                chain, position = order.chain[source], order.position[source]
                # Along a chain, dependencies only grow.
                first = bisect_left(nodes, position, key=lambda node: int(order.past[node, chain]))
                if first < len(nodes):
                    yield nodes[first]


def _finds_valid_order_greedily(order: CausalGraph) -> bool:
    """Return whether a greedy search finds a total order that explains every read.

    Operations are placed one at a time, in roughly real-time order. An operation that does not fit
    yet is retried after the next operation on its key.
    """
    operations = order.operations
    nothing = {operation.key: -1 - node for node, operation in enumerate(operations)}

    def read_by(read: Operation) -> int:
        seen = returned_write_id(read)
        return nothing[read.key] if seen is None else order.writer[seen]

    source = [None if operation.kind.is_write else read_by(operation) for operation in operations]
    unread = Counter(writer for writer in source if writer is not None)
    state = dict(nothing)

    def fits(node: int) -> bool:
        """Return whether operation ``node`` can be placed next in the order.

        A write can be placed only after all reads of the value that it overwrites.
        """
        operation, current = operations[node], state[operations[node].key]
        if source[node] is not None:
            return current == source[node]
        if operation.kind is OperationKind.COMPARE_AND_SET:
            matches = operation.expected == (None if current < 0 else operations[current].value)
            if is_refused_cas(operation) or not matches:
                return is_refused_cas(operation) and not matches
        return not unread[current]

    sorter = TopologicalSorter(dict(enumerate(order.predecessors)))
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
        elif not is_refused_cas(operations[node]):
            state[key] = node
        sorter.done(node)
        for candidate in (*sorter.get_ready(), *waiting.pop(key, ())):
            heappush(ready, candidate)
    return placed == len(operations)


def _cycle_violation(view: View, order: CausalGraph, cycle: list[int]) -> _CheckResult:
    shown = [order.operations[node] for node in cycle[:_CYCLE_SHOWN_MAX]]
    steps = "; ".join(phrases.describe_operation(view, operation) for operation in shown)
    rest = f"; and {len(cycle) - len(shown)} more" if len(cycle) > len(shown) else ""
    text = (
        "Given each client's own order, these operations form a cycle, in which each must "
        f"precede the next: {steps}{rest}."
    )
    at_ns = max((operation.complete_ns or operation.invoke_ns) for operation in shown)
    witness = phrases.build_witness(text, shown, shown[-1], at_ns)
    operations = phrases.pluralize(len(cycle), "operation")
    summary = f"{operations} form a cycle that no total order allows"
    return Verdict.VIOLATED, summary, [witness], 1


CHECK = Check(
    "sequential",
    "Sequentially consistent",
    "operations that fit no single total order, even ignoring real time",
    "Lamport 1979; Gibbons and Korach 1997",
    check_sequential,
    may_be_guaranteed=lambda _: IS_GUARANTEED,
)
