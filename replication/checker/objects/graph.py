"""The causal order of a history in which every read identifies the writes that it observed.

Sets of operations are integer bitsets, so "all writes that a read depends on but did not observe"
is one expression.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from replication.checker.causal_graph import CausalGraph
from replication.checker.objects.calls import (
    Call,
    IncompleteHistoryError,
    ProvenKeys,
    build_witness,
    by_invocation,
    describe_call,
    ended_before,
)
from replication.checker.objects.values import format_value
from replication.history import Outcome

COLLECTION_MODELS = ("append", "set")
OPERATIONS_MAX = 40_000  # the bitsets of this many take 400 MB
ELEMENTS_MAX = 5_000_000


class UnknownCausalOrderError(Exception):
    """The causal order cannot be derived from the reads. The message gives the reason."""


class ImpossibleReadError(Exception):
    """No order of the writes, in or out of real time, explains the result of a read."""

    def __init__(self, read: Call, clause: str) -> None:
        self.witness = build_witness(f"{describe_call(read)}, {clause}.", [read])
        super().__init__(self.witness.words)


@dataclass(slots=True)
class BitsetGraph(CausalGraph[Call]):
    """A causal graph that stores each call's past and future as bitsets.

    An auxiliary join node stands for all calls that one process had completed by some time.
    """

    seen: dict[int, int] = field(default_factory=dict)  # by read: the writes it observed
    writes: dict[Hashable, int] = field(default_factory=dict)  # by key
    groups: dict[Hashable, list[int]] = field(default_factory=dict)  # the same, by process
    # ``joined`` maps an operation to the join node that follows all earlier completed operations of
    # its process. ``joins`` maps a join node to the previous one and the operation that it adds.
    joined: dict[int, int] = field(default_factory=dict)
    joins: dict[int, tuple[int | None, int]] = field(default_factory=dict)
    past: list[int] = field(default_factory=list)
    future: list[int] = field(default_factory=list)

    def _store_closure(self, order: Sequence[int]) -> None:
        after: dict[int, list[int]] = {node: [] for node in self.predecessors}
        for node, before in self.predecessors.items():
            for predecessor in before:
                after[predecessor].append(node)
        self.past = self._propagate_reachability(order, after)
        self.future = self._propagate_reachability(reversed(order), self.predecessors)

    def _propagate_reachability(
        self, order: Iterable[int], to: Mapping[int, Sequence[int]]
    ) -> list[int]:
        """Return for each node the bitset of the operations that reach it by the edges ``to``."""
        reached_by = [0] * len(self.predecessors)
        for node in order:
            bits = reached_by[node]
            if node < len(self.operations):
                bits |= 1 << node
            else:
                reached_by[node] = 0  # not needed for join nodes; halves the memory
            for successor in to[node]:
                reached_by[successor] |= bits
        return reached_by

    def nodes_by_element(self) -> dict[tuple[Hashable, Hashable], int]:
        """Map each (key, element) pair to the node of the call that added the element."""
        return {
            (call.key, call.argument): node
            for node, call in enumerate(self.operations)
            if call.is_write
        }

    def first_write_per_process(self, key: Hashable, bitset: int) -> Iterator[int]:
        """Yield each process's first write to ``key`` that is in ``bitset``."""
        for process_writes in self.groups[key]:
            bits = bitset & process_writes
            if bits:
                yield (bits & -bits).bit_length() - 1

    def last_write_per_process(self, key: Hashable, bitset: int) -> Iterator[int]:
        for process_writes in self.groups[key]:
            bits = bitset & process_writes
            if bits:
                yield bits.bit_length() - 1


def bitset_members(bitset: int) -> Iterator[int]:
    """Yield the positions of the set bits in ``bitset``, lowest first."""
    while bitset:
        lowest = bitset & -bitset
        yield lowest.bit_length() - 1
        bitset ^= lowest


def build_causal_graph(
    calls: Sequence[Call], starts: dict[Hashable, Any], model: str, proven: ProvenKeys
) -> BitsetGraph:
    """Return the graph of the operations that took effect, with process and reads-from edges.

    A read of a list or set observes many writes. Raises UnknownCausalOrderError if a read does not
    identify its writes or the history is too large, and ImpossibleReadError if a read returned
    data that was never written. ``calls`` excludes those on the ``proven`` keys, so with such keys
    IncompleteHistoryError is raised instead of returning a graph.
    """
    is_collection = model in COLLECTION_MODELS
    if model == "append" and any(
        call.name == "write" or isinstance(call.result, str) for call in calls
    ):
        raise UnknownCausalOrderError(
            "the reads of a string or an overwritten list do not show each append"
        )
    sizes = (len(call.result) for call in calls if call.is_completed_read)
    if is_collection and sum(sizes) + proven.elements > ELEMENTS_MAX:
        reason = f"the reads return more than {ELEMENTS_MAX:,} elements in total"
        raise UnknownCausalOrderError(reason)
    writers = _writes_by_value(calls)
    initial = {key: {*(start or ())} if is_collection else {start} for key, start in starts.items()}
    pending = [
        call
        for call in calls
        if call.is_completed_read or (call.is_write and call.outcome is Outcome.OK)
    ]
    # A write with an unknown outcome took effect if an operation that took effect observed it.
    observed: dict[int, list[Call]] = {}
    for call in pending:
        if id(call) not in observed:
            observed[id(call)] = writes = [*_observed_writes(call, writers, initial, is_collection)]
            pending += (write for write in writes if write.outcome is Outcome.UNKNOWN)
            if is_collection and call.is_completed_read:
                _require_initial_elements(call, starts[call.key] or (), in_order=model == "append")
    effective = sorted((call for call in calls if id(call) in observed), key=by_invocation)
    if len(effective) + proven.operations > OPERATIONS_MAX:
        raise UnknownCausalOrderError(f"the history has more than {OPERATIONS_MAX:,} operations")
    if proven.keys:
        raise IncompleteHistoryError
    number = {id(call): node for node, call in enumerate(effective)}
    graph = BitsetGraph(effective, {node: [] for node in range(len(effective))})
    _add_process_order(graph)
    groups: defaultdict[Hashable, defaultdict[Any, int]] = defaultdict(lambda: defaultdict(int))
    last: dict[tuple[Any, Hashable], int] = {}  # by process and key, its last read
    chains: dict[tuple[Any, Hashable], tuple[int, Call | None]] = {}  # its group and last write
    for node, call in enumerate(effective):
        graph.seen[node] = _to_bitset(number[id(write)] for write in observed[id(call)])
        new_writes, earlier = graph.seen[node], last.get((call.process, call.key))
        if earlier is not None and call.process and ended_before(effective[earlier], call):
            new_writes &= ~graph.seen[earlier]  # already implied by the edge from the earlier read
        graph.predecessors[node] += bitset_members(new_writes)
        if new_writes or earlier is None:
            last[call.process, call.key] = node
        groups[call.key]  # creates the entry even for a key without writes
        if call.is_write:
            # Each group is a chain of writes. One that timed out, or that overlaps the next write
            # of its process, ends its chain.
            group, previous = chains.get((call.process, call.key), (node, None))
            if call.process is None or not ended_before(previous, call):
                group = node
            chains[call.process, call.key] = group, call
            groups[call.key][group] |= 1 << node
    for key, by_process in groups.items():
        graph.groups[key] = [*by_process.values()]
        graph.writes[key] = sum(by_process.values())
    return graph


def _to_bitset(nodes: Iterable[int]) -> int:
    bits = bytearray()
    for node in nodes:
        if node >> 3 >= len(bits):
            bits.extend(bytes((node >> 3) + 1 - len(bits)))
        bits[node >> 3] |= 1 << (node & 7)
    return int.from_bytes(bits, "little")


def _require_initial_elements(read: Call, start: Sequence[Hashable], *, in_order: bool) -> None:
    """Raise ImpossibleReadError if a read lacks initial elements, or a list has a duplicate."""
    elements = {*read.result}
    if tuple(read.result)[: len(start)] != tuple(start) if in_order else not elements >= {*start}:
        raise ImpossibleReadError(read, f"although the initial value was {format_value(start)}")
    if in_order and len(read.result) - len(elements) > len(start) - len({*start}):
        raise ImpossibleReadError(read, "which has an element more often than it was appended")


def _writes_by_value(calls: Sequence[Call]) -> dict[tuple[Hashable, Hashable], Call]:
    """Map each (key, value) pair to the call that wrote it."""
    writers: dict[tuple[Hashable, Hashable], Call] = {}
    for call in calls:
        if call.name == "refused":
            raise UnknownCausalOrderError(
                "a refused compare-and-set does not reveal the value that it found"
            )
        if not call.is_write or call.outcome is Outcome.FAIL:
            continue
        if writers.setdefault((call.key, call.written_value), call) is not call:
            raise UnknownCausalOrderError("some values were written more than once")
    return writers


def _observed_writes(
    call: Call,
    writers: dict[tuple[Hashable, Hashable], Call],
    initial: dict[Hashable, set[Any]],
    is_collection: bool,
) -> Iterator[Call]:
    """Yield the writes that an operation observed, given that it took effect."""
    if call.name != "cas" and not call.is_completed_read:
        return
    for value in call.result if is_collection else (call.value_read,):
        write = writers.get((call.key, value))
        if value in initial[call.key]:
            if write is not None:
                raise UnknownCausalOrderError(
                    "a write stored a value that equals its key's initial value"
                )
        elif write is not None:
            yield write
        elif value is None:
            raise ImpossibleReadError(call, "although the register was never empty")
        else:
            raise ImpossibleReadError(call, f"but no write stored {format_value(value)}")


def _add_process_order(graph: BitsetGraph) -> None:
    """Add edges so that each call follows the calls that its process had completed before.

    One join node represents all operations completed up to a given time, which keeps the number of
    edges small.
    """
    by_process: defaultdict[Any, list[int]] = defaultdict(list)
    for node, call in enumerate(graph.operations):
        if call.process is not None:
            by_process[call.process].append(node)
    ends = [call.end_ns for call in graph.operations]
    for nodes in by_process.values():
        ended = sorted(nodes, key=ends.__getitem__)
        joined: int | None = None
        at = 0
        for node in nodes:
            while ends[ended[at]] < graph.operations[node].invoke_ns:
                new = len(graph.predecessors)
                graph.joins[new] = joined, ended[at]
                graph.predecessors[new] = [ended[at]] if joined is None else [joined, ended[at]]
                joined, at = new, at + 1
            if joined is not None:
                graph.joined[node] = joined
                graph.predecessors[node].append(joined)
