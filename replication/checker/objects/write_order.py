"""Checks that the reads of each process agree on one order of the writes.

Writes that are causally unrelated may be applied in either order, but a process must not see both
orders. For example, it must not read 1, then 2, then 1 again (Terry et al. 1994, WriteOrder; Ahamad
et al. 1995). Different processes may disagree.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import TypeAlias

from replication.checker.findings import Witness
from replication.checker.objects.calls import build_witness, describe_call, describe_process
from replication.checker.objects.graph import BitsetGraph

# Graph nodes: a read, and two writes in the order that the read implies.
ImpliedOrder: TypeAlias = tuple[int, int, int]


def register_orders(graph: BitsetGraph, known: Sequence[int]) -> Iterator[ImpliedOrder]:
    """Yield the orders that register reads imply: the write read follows all others known.

    ``known`` gives for each operation the bitset of the writes that it is required to see.
    """
    for node, call in enumerate(graph.operations):
        if graph.seen[node]:
            source = graph.seen[node].bit_length() - 1
            others = known[node] & graph.writes[call.key] & ~graph.seen[node] & ~graph.past[source]
            if others:
                for write in graph.last_write_per_process(call.key, others):
                    yield node, write, source


def list_orders(graph: BitsetGraph) -> Iterator[ImpliedOrder]:
    """Yield the orders that list reads imply: each element follows the one before it."""
    appends = graph.nodes_by_element()
    checked: dict[tuple[str | None, Hashable], tuple[Hashable, ...]] = {}
    for node, call in enumerate(graph.operations):
        if not call.is_completed_read:
            continue
        result, earlier = tuple(call.result), checked.get((call.process, call.key), ())
        skipped = len(earlier) - 1 if earlier and result[: len(earlier)] == earlier else 0
        if call.process is not None:
            checked[call.process, call.key] = result
        nodes = [appends.get((call.key, element)) for element in result[skipped:]]
        for before, after in pairwise(nodes):
            if before is not None and after is not None and not graph.past[after] >> before & 1:
                yield node, before, after


def find_order_conflict(graph: BitsetGraph, orders: Iterator[ImpliedOrder]) -> Witness | None:
    """Return a witness if the ``orders`` of one process and the causal order form a cycle."""
    by_process: defaultdict[Hashable, list[ImpliedOrder]] = defaultdict(list)
    for order in orders:
        process = graph.operations[order[0]].process
        by_process[order[0] if process is None else process].append(order)
    for implied in by_process.values():
        predecessors = {later: graph.past[later] for _, _, later in implied}
        for _, earlier, later in implied:
            predecessors[later] |= graph.past[earlier] | 1 << earlier
        cycle = _find_cycle(predecessors)
        if cycle:
            return _conflict_witness(graph, implied, cycle)
    return None


def _find_cycle(predecessors: Mapping[int, int]) -> list[int]:
    """Return the nodes of a cycle, each preceded by the next, or [] if there is no cycle.

    ``predecessors`` maps each node to a bitset, in which bits of other nodes are ignored.
    """
    unvisited = sum(1 << node for node in predecessors)
    path: list[int] = []
    on_path = 0
    while unvisited or path:
        if path and (closing := predecessors[path[-1]] & on_path):
            return path[path.index(closing.bit_length() - 1) :]
        choices = predecessors[path[-1]] & unvisited if path else unvisited
        if choices:
            node = choices.bit_length() - 1
            path.append(node)
            unvisited ^= 1 << node
            on_path |= 1 << node
        else:
            on_path ^= 1 << path.pop()
    return []


def _conflict_witness(
    graph: BitsetGraph, implied: Sequence[ImpliedOrder], cycle: Sequence[int]
) -> Witness:
    nodes: set[int] = set()
    for later, before in pairwise([*cycle, cycle[0]]):
        for read, earlier, write in implied:
            if write == later and (graph.past[earlier] | 1 << earlier) >> before & 1:
                nodes.add(read)
                break
    reads = [graph.operations[node] for node in sorted(nodes)]
    text = (
        f"The reads of {describe_process(reads[0])} fit no single order of the writes: "
        f"{'; '.join(map(describe_call, reads))}."
    )
    return build_witness(text, reads[::-1])
