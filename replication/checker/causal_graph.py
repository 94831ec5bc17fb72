"""The causal order of operations, for the checks of runs and of imported histories.

An operation depends on the earlier operations of its client, on the writes that it read, and
transitively on their dependencies (Lamport 1978; Ahamad et al. 1995).

Subclasses store the transitive closure. A run has many operations but few clients, which suits
vector clocks. An imported history may have a process per operation, which suits bitsets.
"""

from abc import ABC, abstractmethod
from collections import Counter, defaultdict
from collections.abc import Callable, Container, Hashable, Mapping, Sequence
from dataclasses import dataclass
from graphlib import CycleError, TopologicalSorter
from heapq import heappop, heappush
from typing import Generic, TypeVar

from replication.checker.objects.calls import Call
from replication.history import Operation

ROUNDS_MAX = 12  # of adding the edges that sequential consistency implies
T = TypeVar("T", bound=Call | Operation)


@dataclass(slots=True)
class CausalGraph(ABC, Generic[T]):
    """A graph of dependencies. The first nodes are ``operations``; any others are auxiliary."""

    operations: list[T]  # in order of invocation
    predecessors: dict[int, list[int]]  # the direct ones, of every node

    def compute_closure(self) -> list[int] | None:
        """Compute the causal past of every operation, or return the operations of a cycle."""
        try:
            order = [*TopologicalSorter(self.predecessors).static_order()]
        except CycleError as error:
            # The first node is also the last.
            return [node for node in error.args[1][1:] if node < len(self.operations)]
        self._store_closure(order)
        return None

    @abstractmethod
    def _store_closure(self, order: Sequence[int]) -> None:
        """Compute and store the transitive closure, given a topological order of the nodes."""

    def finds_valid_order_greedily(
        self,
        sources: Mapping[int, int | None],
        writes: Container[int],
        is_allowed: Callable[[int, int | None], bool] = lambda node, current: True,
    ) -> bool:
        """Return whether a greedy search finds a total order that explains every register read.

        ``sources`` maps each node that reads to the write that it observed, or to None for the
        initial value. ``is_allowed`` is a further condition on a node and its key's current write.

        Operations are placed in roughly real-time order; one that does not fit yet is retried after
        the next operation on its key. A write fits once all reads of the current value are placed.
        """
        keys: list[Hashable] = [operation.key for operation in self.operations]
        unread = Counter((keys[node], source) for node, source in sources.items())
        last_write: dict[Hashable, int] = {}

        def fits(node: int) -> bool:
            current = last_write.get(keys[node])
            if sources.get(node, current) != current or not is_allowed(node, current):
                return False
            return node not in writes or unread[keys[node], current] == (node in sources)

        sorter = TopologicalSorter(self.predecessors)
        sorter.prepare()
        ready = sorted(sorter.get_ready())
        waiting: defaultdict[Hashable, list[int]] = defaultdict(list)
        while ready:
            node, retried = heappop(ready), []
            if node < len(keys):
                if not fits(node):
                    waiting[keys[node]].append(node)
                    continue
                if node in sources:
                    unread[keys[node], sources[node]] -= 1
                if node in writes:
                    last_write[keys[node]] = node
                retried = waiting.pop(keys[node], [])
            sorter.done(node)
            for candidate in (*sorter.get_ready(), *retried):
                heappush(ready, candidate)
        return not waiting


def describe_cycle(actor: str, steps: Sequence[str], length: int) -> str:
    """Describe a cycle of ``length`` operations by its first ``steps``."""
    rest = f"; and {length - len(steps)} more" if length > len(steps) else ""
    return (
        f"Given each {actor}'s own order, these operations form a cycle, in which each must "
        f"precede the next: {'; '.join(steps)}{rest}."
    )
