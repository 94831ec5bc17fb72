"""Checks of weaker consistency levels, for histories that are not linearizable.

Each level implies the ones below it, because it forbids more of the same bad patterns (Bouajjani,
Enea, Guerraoui and Hamza, "On verifying causal consistency", POPL 2017). The violations are:

- *session guarantees* (Terry et al. 1994): a read misses a write that its process had made or read,
  or one that the writer of such a write had made or read before;
- *causal*: a read misses any write that it depends on, or returns a list out of causal order;
- *sequential* (Lamport 1979): no total order of the operations explains every read and preserves
  the order of each process.

A register read misses a write if it returns a value that causally precedes that write. A list or
set read misses the elements that it lacks. Real time matters only for *convergence* (``EQUAL``):
after all writes have completed, all processes read the same value. Linearizable histories also
converge.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from itertools import pairwise
from typing import Any

from replication.analysis.findings import Verdict, Witness
from replication.analysis.objects.calls import Call, begun, told, who, witness
from replication.analysis.objects.graph import (
    FromNowhereError,
    Graph,
    UntoldError,
    graph_of,
    numbers,
)
from replication.analysis.objects.greedy_order import explains
from replication.history import Outcome

LINEARIZABLE, SEQUENTIAL, CAUSAL = "linearizable", "sequential", "causal"
SESSIONS, EQUAL = "session-guarantees", "equal-in-the-end"
LEVELS = (EQUAL, SESSIONS, CAUSAL, SEQUENTIAL, LINEARIZABLE)
_MANY = ("append", "set")
_ROUNDS_MAX = 12
_CIRCLE_MAX = 6


class Levels:
    """The verdict for each consistency level, and a witness for each violation."""

    def __init__(self) -> None:
        self.verdicts: dict[str, Verdict] = {}
        self.witnesses: dict[str, Witness] = {}
        self.note = ""  # why weaker levels are unknown

    def broke(self, name: str, found: Witness) -> None:
        """Record a violation of a level and of all stronger levels that imply it."""
        above = [name] if name == EQUAL else [*LEVELS[LEVELS.index(name) : -1]]
        for level in above:
            if self.verdicts.get(level) is not Verdict.VIOLATED:
                self.verdicts[level], self.witnesses[level] = Verdict.VIOLATED, found


def levels_of(calls: Sequence[Call], model: str, starts: dict[Hashable, Any]) -> Levels:
    """Check the weaker consistency levels of a history that is not linearizable."""
    levels = Levels()
    _look_at_the_end(levels, calls, model)
    if model not in (*_MANY, "register", "cas-register"):
        return levels
    try:
        graph = graph_of(calls, starts, many=model in _MANY)
    except UntoldError as error:
        levels.note = str(error)
        return levels
    except FromNowhereError:
        for name in (SESSIONS, CAUSAL, SEQUENTIAL):
            levels.verdicts[name] = Verdict.VIOLATED
        return levels
    cycle = graph.close()
    if cycle is not None:
        levels.verdicts[SESSIONS] = Verdict.UNKNOWN  # with a cycle, "newer" is undefined
        levels.broke(CAUSAL, _circular(graph, cycle))
        return levels
    for name in (SESSIONS, CAUSAL):
        levels.verdicts[name] = Verdict.VALID
    misses = _misses_of_set if model in _MANY else _misses_of_register
    for name, known in ((SESSIONS, _sessions(graph)), (CAUSAL, graph.past)):
        missing = next(_missing(graph, known, misses), None)
        if missing is not None:
            levels.broke(name, _missed(graph, *missing))
            return levels
    reversed_ = _reversed(graph) if model == "append" else None
    if reversed_ is not None:
        levels.broke(CAUSAL, reversed_)
        return levels
    _look_for_an_order(levels, graph, model)
    return levels


def _sessions(graph: Graph) -> list[int]:
    """Return, per operation, the writes that the four session guarantees require it to see."""
    all_writes = sum(graph.writes.values())

    def through(own: list[int]) -> list[int]:
        """Return, per operation, the union of ``own`` over its process's completed operations."""
        unions: dict[int | None, int] = {None: 0}
        for node, (earlier, operation) in graph.joins.items():
            unions[node] = unions[earlier] | own[operation]
        return [unions[graph.joined.get(node)] for node in range(len(graph.calls))]

    made_or_read = through(
        [graph.seen[node] | 1 << node & all_writes for node in range(len(graph.calls))]
    )
    # For each observed write, the writes that its process had made or read before it.
    dependencies = []
    for node in range(len(graph.calls)):
        writes = 0
        for write in numbers(graph.seen[node] & ~made_or_read[node]):
            writes |= made_or_read[write]
        dependencies.append(writes)
    inherited = through(dependencies)
    return [
        own | direct | indirect
        for own, direct, indirect in zip(made_or_read, dependencies, inherited, strict=True)
    ]


_Misses = Callable[[Graph, int, int], int]


def _misses_of_set(graph: Graph, node: int, known: int) -> int:
    return known & graph.writes[graph.calls[node].key] & ~graph.seen[node]


def _misses_of_register(graph: Graph, node: int, known: int) -> int:
    """Return the known writes that follow the observed one; all if it read the initial value."""
    newer = known & graph.writes[graph.calls[node].key]
    source = graph.seen[node]
    return newer & graph.future[source.bit_length() - 1] if source else newer


def _missing(graph: Graph, known: list[int], misses: _Misses) -> Iterator[tuple[int, int]]:
    """Yield (read, last missed write) for each read that misses a write."""
    for node, call in enumerate(graph.calls):
        if call.reads or (call.name == "cas" and call.outcome is Outcome.OK):
            missed = misses(graph, node, known[node])
            if missed:
                yield node, missed.bit_length() - 1


def _missed(graph: Graph, node: int, missed: int) -> Witness:
    read, write = graph.calls[node], graph.calls[missed]
    if read.process is not None and read.process == write.process:
        text = f"{told(read)}, although {told(write, had=True)} itself before that."
    else:
        text = (
            f"{told(read)}, although {told(write, had=True)} and {who(read)} had seen an "
            "operation that depends on it."
        )
    return witness(text, [read, write])


def _reversed(graph: Graph) -> Witness | None:
    """Return a witness if a list read has an element before one that it causally depends on."""
    adders = _adders(graph)
    checked: dict[Hashable, tuple[Any, ...]] = {}
    for read in sorted(filter(_reads, graph.calls), key=lambda call: -len(call.result)):
        if checked.get(read.key, ())[: len(read.result)] == read.result:
            continue
        checked[read.key], known = read.result, 0
        for element in read.result:
            node = adders.get((read.key, element))
            if node is None:
                continue
            if known >> node & 1:
                add = graph.calls[node]
                text = (
                    f"{told(read)}, although an earlier element causally depends on a later one: "
                )
                return witness(f"{text}{told(add)}.", [read, add])
            known |= graph.past[node]
    return None


def _reads(call: Call) -> bool:
    return call.reads


def _adders(graph: Graph) -> dict[tuple[Hashable, Hashable], int]:
    """Return the node that added each element, by key and element."""
    return {
        (call.key, call.argument): node for node, call in enumerate(graph.calls) if not call.reads
    }


def _circular(graph: Graph, circle: Sequence[int]) -> Witness:
    shown = [graph.calls[node] for node in circle[:_CIRCLE_MAX]]
    rest = f"; and {len(circle) - len(shown)} more" if len(circle) > len(shown) else ""
    text = (
        "Given each process's own order, these operations form a cycle, in which each must "
        f"precede the next: {'; '.join(map(told, shown))}{rest}."
    )
    return witness(text, shown)


def _look_for_an_order(found: Levels, graph: Graph, model: str) -> None:
    """Check sequential consistency: directly for lists and sets, by inference for registers."""
    if model in _MANY:
        _order_of_elements(graph, in_order=model == "append")
        cycle = graph.close()
        found.verdicts[SEQUENTIAL] = Verdict.VALID
        if cycle is not None:
            found.broke(SEQUENTIAL, _circular(graph, cycle))
        return
    found.verdicts[SEQUENTIAL] = Verdict.UNKNOWN
    for _ in range(_ROUNDS_MAX):
        if not _infer(graph):
            if explains(graph):
                found.verdicts[SEQUENTIAL] = Verdict.VALID
            return
        cycle = graph.close()
        if cycle is not None:
            found.broke(SEQUENTIAL, _circular(graph, cycle))
            return


def _order_of_elements(graph: Graph, *, in_order: bool) -> None:
    """Order each read before the writes that it lacks, and appends by their list position."""
    adders = _adders(graph)
    for node, call in enumerate(graph.calls):
        if call.reads:
            for write in graph.first_of_each(call.key, graph.writes[call.key] & ~graph.seen[node]):
                graph.before[write].append(node)
            if in_order:
                observed = [
                    adders[call.key, element]
                    for element in call.result
                    if (call.key, element) in adders
                ]
                for earlier, later in pairwise(observed):
                    graph.before[later].append(earlier)


def _infer(graph: Graph) -> bool:
    """Add the edges that the current order implies for registers; return whether any are new.

    A write that precedes a read also precedes the write that the read observed. A write that
    follows the observed write also follows the read.
    """
    edges: list[tuple[int, int]] = []
    for node, call in enumerate(graph.calls):
        if not call.reads and call.name != "cas":
            continue
        writes, source = graph.writes[call.key] & ~(1 << node), graph.seen[node]
        later = writes
        if source:
            observed = source.bit_length() - 1
            earlier = graph.past[node] & writes & ~source & ~graph.past[observed]
            edges += ((write, observed) for write in graph.last_of_each(call.key, earlier))
            later = writes & graph.future[observed]
        unordered = later & ~graph.future[node]
        edges += ((node, write) for write in graph.first_of_each(call.key, unordered))
    for predecessor, successor in edges:
        graph.before[successor].append(predecessor)
    return bool(edges)


def _look_at_the_end(found: Levels, calls: Sequence[Call], model: str) -> None:
    """Check convergence: compare each process's last read, if it began after all writes ended.

    A write that timed out may still take effect, so its value is ignored.
    """
    by_key: defaultdict[Hashable, list[Call]] = defaultdict(list)
    for call in calls:
        by_key[call.key].append(call)
    for key_calls in by_key.values():
        writes = [
            call for call in key_calls if call.name != "read" and call.outcome is not Outcome.FAIL
        ]
        ended_ns = max((write.complete_ns or 0 for write in writes), default=0)
        indeterminate = {write.argument for write in writes if write.complete_ns is None}
        last: dict[str, Call] = {}
        for read in sorted(key_calls, key=begun):
            if read.reads and read.process is not None and read.invoke_ns > ended_ns:
                last[read.process] = read
        if model not in (*_MANY, "register", "cas-register") and (
            indeterminate or model != "counter"
        ):
            continue
        by_result = {_settled(read.result, indeterminate, model): read for read in last.values()}
        by_result.pop(_OPEN, None)
        if len(by_result) > 1:
            one, other, *_ = by_result.values()
            text = f"After all writes had ended, {told(one)}, but {told(other)}."
            found.broke(EQUAL, witness(text, [one, other]))
            return
        if len(last) > 1:
            found.verdicts[EQUAL] = Verdict.VALID


_OPEN = object()


def _settled(result: Any, open_: set[Hashable], model: str) -> Hashable:
    """Return a read's result without indeterminate writes; ``_OPEN`` if it is such a value."""
    if model in _MANY:
        return (
            frozenset(result) - open_
            if model == "set"
            else tuple(element for element in result if element not in open_)
        )
    return _OPEN if result in open_ else result
