"""Greedy search for a total order of register operations that explains every read."""

from collections import Counter
from graphlib import TopologicalSorter
from heapq import heapify, heappop, heappush

from replication.checker.objects.graph import CausalGraph


def finds_valid_order_greedily(graph: CausalGraph) -> bool:
    """Return whether a greedy search finds a total order that fits the graph and every read.

    Operations are placed one at a time; one that does not fit yet is retried after the next
    operation on its key. A write fits once all reads of the value that it overwrites are placed.
    """
    calls = graph.calls
    reads = [call.is_completed_read or call.name == "cas" for call in calls]
    source = [
        graph.seen[node].bit_length() - 1 if graph.seen[node] else None
        for node in range(len(calls))
    ]
    unread = Counter((call.key, source[node]) for node, call in enumerate(calls) if reads[node])
    current: dict[object, int | None] = {call.key: None for call in calls}

    def fits(node: int) -> bool:
        key = calls[node].key
        if reads[node] and current[key] != source[node]:
            return False
        return calls[node].name == "read" or unread[key, current[key]] == reads[node]

    sorter = TopologicalSorter(graph.predecessors)
    sorter.prepare()
    ready = [*sorter.get_ready()]
    heapify(ready)
    waiting: dict[object, list[int]] = {call.key: [] for call in calls}
    placed = 0
    while ready:
        node = heappop(ready)
        if node < len(calls):
            key = calls[node].key
            if not fits(node):
                waiting[key].append(node)
                continue
            placed += 1
            if reads[node]:
                unread[key, source[node]] -= 1
            if calls[node].name != "read":
                current[key] = node
            for successor in waiting[key]:
                heappush(ready, successor)
            waiting[key] = []
        sorter.done(node)
        for successor in sorter.get_ready():
            heappush(ready, successor)
    return placed == len(calls)
