"""The causal order of a history in which every read identifies the writes that it observed.

An operation depends on the earlier operations of its process, on the writes that it read, and
transitively on their dependencies (Lamport 1978; Ahamad et al. 1995). Sets of operations are
integer bitsets, so "all writes that a read depends on but did not observe" is one expression.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from graphlib import CycleError, TopologicalSorter
from typing import Any

from replication.analysis.objects.calls import Call, begun, ended_before
from replication.analysis.view import NEVER
from replication.history import Outcome

OPERATIONS_MAX = 40_000  # the bitsets of this many take 400 MB
ELEMENTS_MAX = 5_000_000


class UntoldError(Exception):
    """The causal order cannot be derived from the reads. The message gives the reason."""


class FromNowhereError(Exception):
    """A read returned a value that was never written."""


@dataclass(slots=True)
class Graph:
    """Causal graph. Operations are numbered in invocation order, followed by join nodes."""

    calls: list[Call]
    before: dict[int, list[int]]  # direct predecessors
    seen: dict[int, int] = field(default_factory=dict)  # by read: the writes it observed
    writes: dict[Hashable, int] = field(default_factory=dict)  # by key
    groups: dict[Hashable, list[int]] = field(default_factory=dict)  # the same, by process
    # ``joined`` maps an operation to the join node that follows all earlier completed operations of
    # its process. ``joins`` maps a join node to the previous one and the operation that it adds.
    joined: dict[int, int] = field(default_factory=dict)
    joins: dict[int, tuple[int | None, int]] = field(default_factory=dict)
    past: list[int] = field(default_factory=list)
    future: list[int] = field(default_factory=list)

    def close(self) -> list[int] | None:
        """Compute every operation's causal past and future, or return the operations of a cycle."""
        try:
            order = [*TopologicalSorter(self.before).static_order()]
        except CycleError as error:
            cycle: list[int] = error.args[1]
            return [node for node in cycle[1:] if node < len(self.calls)]
        after: dict[int, list[int]] = {node: [] for node in self.before}
        for node, before in self.before.items():
            for predecessor in before:
                after[predecessor].append(node)
        self.past = self._handed_on(order, after)
        self.future = self._handed_on(reversed(order), self.before)
        return None

    def _handed_on(self, order: Iterable[int], to: Mapping[int, Sequence[int]]) -> list[int]:
        """Return, per node, the bitset of operations that reach it along the edges ``to``."""
        reached_by = [0] * len(self.before)
        for node in order:
            bits = reached_by[node]
            if node < len(self.calls):
                bits |= 1 << node
            else:
                reached_by[node] = 0  # not needed for join nodes; halves the memory
            for successor in to[node]:
                reached_by[successor] |= bits
        return reached_by

    def first_of_each(self, key: Hashable, some: int) -> Iterator[int]:
        """Yield each process's first write to ``key`` that is in the bitset ``some``."""
        for process_writes in self.groups[key]:
            bits = some & process_writes
            if bits:
                yield (bits & -bits).bit_length() - 1

    def last_of_each(self, key: Hashable, some: int) -> Iterator[int]:
        for process_writes in self.groups[key]:
            bits = some & process_writes
            if bits:
                yield bits.bit_length() - 1


def numbers(some: int) -> Iterator[int]:
    """Yield the operation numbers in a bitset."""
    while some:
        lowest = some & -some
        yield lowest.bit_length() - 1
        some ^= lowest


def graph_of(calls: Sequence[Call], starts: dict[Hashable, Any], *, many: bool) -> Graph:
    """Return the graph of the operations that took effect, with process and reads-from edges.

    With ``many``, a read observes many writes, as for a set. Raises UntoldError if a read does not
    identify its writes or the history is too large, and FromNowhereError if a read returned a value
    that was never written.
    """
    if many and sum(len(call.result) for call in calls if call.reads) > ELEMENTS_MAX:
        raise UntoldError(f"the reads return more than {ELEMENTS_MAX:,} elements in total")
    writers = _writers(calls)
    initial = {key: {*(start or ())} if many else {start} for key, start in starts.items()}
    observed = {id(call): [*_shown(call, writers, initial, many)] for call in calls}
    seen = {id(write) for writes in observed.values() for write in writes}
    effective = sorted(
        (
            call
            for call in calls
            if call.reads or (_writes(call) and (call.outcome is Outcome.OK or id(call) in seen))
        ),
        key=begun,
    )
    if len(effective) > OPERATIONS_MAX:
        raise UntoldError(f"there are more than {OPERATIONS_MAX:,} operations")
    number = {id(call): node for node, call in enumerate(effective)}
    graph = Graph(effective, {node: [] for node in range(len(effective))})
    _add_processes(graph)
    groups: defaultdict[Hashable, defaultdict[Any, int]] = defaultdict(lambda: defaultdict(int))
    last: dict[tuple[Any, Hashable], int] = {}  # by process and key, its last read
    for node, call in enumerate(effective):
        graph.seen[node] = _together(number[id(write)] for write in observed[id(call)])
        new_writes, earlier = graph.seen[node], last.get((call.process, call.key))
        if earlier is not None and call.process and ended_before(effective[earlier], call):
            new_writes &= ~graph.seen[earlier]  # already implied by the edge from the earlier read
        graph.before[node] += numbers(new_writes)
        if new_writes or earlier is None:
            last[call.process, call.key] = node
        groups[call.key]  # creates the entry even for a key without writes
        if _writes(call):
            # A write that timed out is not ordered before later operations of its process.
            group = call.process if call.outcome is Outcome.OK and call.process else node
            groups[call.key][group] |= 1 << node
    for key, by_process in groups.items():
        graph.groups[key] = [*by_process.values()]
        graph.writes[key] = sum(by_process.values())
    return graph


def _together(some: Iterable[int]) -> int:
    """Return operation numbers as a bitset."""
    bits = bytearray()
    for node in some:
        if node >> 3 >= len(bits):
            bits.extend(bytes((node >> 3) + 1 - len(bits)))
        bits[node >> 3] |= 1 << (node & 7)
    return int.from_bytes(bits, "little")


def _writes(call: Call) -> bool:
    return call.name in ("write", "cas", "add", "append")


def _writers(calls: Sequence[Call]) -> dict[tuple[Hashable, Hashable], Call]:
    """Return the write of each (key, value)."""
    writers: dict[tuple[Hashable, Hashable], Call] = {}
    for call in calls:
        if call.name == "refused":
            raise UntoldError("a refused compare-and-set does not reveal the value that it found")
        if _writes(call) and call.outcome is not Outcome.FAIL:
            value = call.argument[1] if call.name == "cas" else call.argument
            if writers.setdefault((call.key, value), call) is not call:
                raise UntoldError("some values were written more than once")
    return writers


def _shown(
    call: Call,
    writers: dict[tuple[Hashable, Hashable], Call],
    held: dict[Hashable, set[Any]],
    many: bool,
) -> Iterator[Call]:
    """Yield the writes that an operation observed."""
    if call.name == "cas" and call.outcome is Outcome.OK:
        values: Any = (call.argument[0],)
    elif call.reads:
        values = call.result if many else (call.result,)
    else:
        return
    for value in values:
        write = writers.get((call.key, value))
        if (write is None) is (value not in held[call.key]):
            raise (
                UntoldError("an initial value was written again") if write else (FromNowhereError)
            )
        if write is not None:
            yield write


def _add_processes(graph: Graph) -> None:
    """Order each operation after those of its process that completed before it was invoked.

    One join node represents all operations completed up to a given time, which keeps the number of
    edges small.
    """
    by_process: defaultdict[Any, list[int]] = defaultdict(list)
    for node, call in enumerate(graph.calls):
        if call.process is not None:
            by_process[call.process].append(node)
    ends = [NEVER if call.complete_ns is None else call.complete_ns for call in graph.calls]
    for nodes in by_process.values():
        ended = sorted(nodes, key=ends.__getitem__)
        joined: int | None = None
        at = 0
        for node in nodes:
            while ends[ended[at]] < graph.calls[node].invoke_ns:
                new = len(graph.before)
                graph.joins[new] = joined, ended[at]
                graph.before[new] = [ended[at]] if joined is None else [joined, ended[at]]
                joined, at = new, at + 1
            if joined is not None:
                graph.joined[node] = joined
                graph.before[node].append(joined)
