"""Causal consistency: a read sees every write it depends on, or a write that replaced it.

An operation depends on the earlier ones of its client, on the writes that it read, and on
everything that those depend on (Lamport 1978; Ahamad et al. 1995). With unique write ids this is
checked in polynomial time, by looking for bad patterns (Bouajjani, Enea, Guerraoui and Hamza, "On
verifying causal consistency", POPL 2017, table 1):

- CyclicCO: an operation depends on itself;
- WriteCOInitRead: a read finds nothing although it depends on a write of the key;
- WriteCORead: a read returns w1 although it depends on w2, which w1 cannot have replaced;
- ThinAirRead: a read returns a value that no client wrote (reported by ``linearizability``).

In the paper the writer of w2 depends on w1. Here a store must also follow its own rule for choosing
between two versions (``lineage``). That makes the check stronger, and it then covers siblings: a
read that returns siblings counts as one read of each.

Overlapping operations of a client are put into different chains. So a chain is a total order, and
the causal past of an operation is one number per chain (vector clocks, Fidge 1988, Mattern 1989). A
write with an unknown outcome comes after its client's earlier operations and before the reads that
return it. But the client's later operations need not follow it, since it may take effect at any
time. The same applies to a failed write that was nevertheless read.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator
from dataclasses import dataclass, field
from graphlib import CycleError, TopologicalSorter
from itertools import islice

import numpy as np
from numpy.typing import NDArray

from replication.analysis import phrases
from replication.analysis.checks.lineage import Lineage
from replication.analysis.checks.newest import Frontier, Newest
from replication.analysis.checks.sessions import PROMISED
from replication.analysis.findings import Finding, Verdict, Witness
from replication.analysis.verdicts import WITNESSES_MAX, Check, coverage
from replication.analysis.view import View, begun, end_ns
from replication.history import Operation, OperationKind, Outcome

_PATH_MAX = 8
CELLS_MAX = 24_000_000  # operations times chains: 96 MB


@dataclass(slots=True)
class Order:
    """Operations as nodes of a dependency graph; ``close`` computes the causal past of each."""

    operations: list[Operation]
    chain: list[int]  # of each node; -1: a write that was not acknowledged, in no chain
    position: list[int]  # in its chain, from 1
    chains: int
    before: list[list[int]]  # direct predecessors of each
    writer: dict[str, int] = field(default_factory=dict)  # write id -> node
    # For each write outside the chains, its first read in each chain.
    readers: dict[int, dict[int, int]] = field(default_factory=dict)
    past: NDArray[np.int32] = field(default_factory=lambda: np.zeros((0, 0), dtype=np.int32))

    @property
    def too_large(self) -> bool:
        """Whether the vector clocks of all operations need more memory than a check may use."""
        return len(self.operations) * self.chains > CELLS_MAX

    def close(self) -> list[int] | None:
        """Compute every causal past. Return the nodes of a cycle if there is one, else None."""
        self.past = np.zeros((len(self.operations), self.chains), dtype=np.int32)
        try:
            for node in TopologicalSorter(dict(enumerate(self.before))).static_order():
                past = self.past[node]
                for parent in self.before[node]:
                    np.maximum(past, self.past[parent], out=past)
                    if self.chain[parent] >= 0 and past[self.chain[parent]] < self.position[parent]:
                        past[self.chain[parent]] = self.position[parent]
        except CycleError as error:
            cycle: list[int] = error.args[1]
            return cycle[1:]  # the first is also the last
        return None

    def precedes(self, one: int, other: int) -> bool:
        """Return whether ``one`` is in the causal past of ``other``."""
        chain = self.chain[one]
        if chain < 0:
            reads = self.readers.get(one, {}).values()
            return any(read == other or self.precedes(read, other) for read in reads)
        return bool(self.past[other, chain] >= self.position[one])

    def path(self, start: int, end: int) -> list[int]:
        """Return nodes from ``start`` to ``end``, each a direct predecessor of the next."""
        successor: dict[int, int] = {end: -1}
        queue = [end]
        for node in queue:
            if node == start:
                break
            for parent in self.before[node]:
                on_path = parent == start or self.precedes(start, parent)
                if on_path and parent not in successor:
                    successor[parent] = node
                    queue.append(parent)
        path = [start]
        while path[-1] != end:
            path.append(successor[path[-1]])
        return path


class Writes:
    """The writes of each key, indexed by the position at which each chain first sees them."""

    def __init__(self, order: Order) -> None:
        self._order = order
        self._of_key: dict[str, dict[int, tuple[list[int], list[int]]]] = defaultdict(dict)

    def add(self, write: int, at: int) -> None:
        """Add a write that is visible in the chain of node ``at`` from that node on."""
        key, chain = self._order.operations[write].key, self._order.chain[at]
        positions, nodes = self._of_key[key].setdefault(chain, ([], []))
        positions.append(self._order.position[at])
        nodes.append(write)

    def known(self, node: int) -> Iterator[int]:
        """Yield from each chain the last write of the node's key in the node's causal past."""
        past = self._order.past[node]
        for chain, (positions, nodes) in self._of_key[self._order.operations[node].key].items():
            amount = bisect_right(positions, int(past[chain]))
            if amount:
                yield nodes[amount - 1]

    def chains(self, key: str) -> Iterator[list[int]]:
        for _, nodes in self._of_key[key].values():
            yield nodes


def _client(operation: Operation) -> Hashable:
    return operation.client


def causal_order(
    operations: Iterable[Operation],
    session_of: Callable[[Operation], Hashable] = _client,
    *,
    refusals: bool = False,
) -> Order:
    """Return the graph of session order and reads-from edges, before its transitive closure.

    ``refusals``: failed operations are rejections, and are ordered like successful ones.
    """
    by_start = sorted(operations, key=begun)
    order = Order(by_start, [-1] * len(by_start), [0] * len(by_start), 0, [[] for _ in by_start])
    chains_of: dict[Hashable, list[int]] = defaultdict(list)  # by session
    last: list[int] = []  # of each chain
    for node, operation in enumerate(by_start):
        if operation.kind is not OperationKind.GET and operation.write_id is not None:
            order.writer.setdefault(operation.write_id, node)
        own_chains = chains_of[session_of(operation)]
        ended = [chain for chain in own_chains if _ended(by_start[last[chain]], operation)]
        order.before[node] = [last[chain] for chain in ended]
        # If the last operation of a chain overlaps, the earlier ones still came first.
        order.before[node] += [
            earlier
            for chain in own_chains
            if chain not in ended
            and (earlier := _last_ended(order, last[chain], operation)) is not None
        ]
        if operation.outcome is not Outcome.OK and not (
            refusals and operation.outcome is Outcome.FAIL
        ):
            continue
        if ended:
            chain, position = ended[0], order.position[last[ended[0]]] + 1
            last[chain] = node
        else:
            chain, position = len(last), 1
            own_chains.append(chain)
            last.append(node)
        order.chain[node], order.position[node] = chain, position
    order.chains = len(last)
    for node, operation in enumerate(by_start):
        for version in operation.seen:
            source = order.writer.get(version.write_id)
            if source is not None:
                order.before[node].append(source)
                if order.chain[source] < 0:
                    order.readers.setdefault(source, {}).setdefault(order.chain[node], node)
    return order


def _ended(one: Operation, other: Operation) -> bool:
    return end_ns(one) < other.invoke_ns


def _last_ended(order: Order, node: int, each: Operation) -> int | None:
    """Return the last node up to ``node`` in its chain that ended before ``each`` began."""
    chain = order.chain[node]
    current: int | None = node
    while current is not None and not _ended(order.operations[current], each):
        current = next(
            (other for other in order.before[current] if order.chain[other] == chain), None
        )
    return current


def look(view: View) -> Finding:
    """Return whether every read saw the writes that it depends on.

    If the store guarantees that only to clients that stay with one node, each pair of client and
    node is a session.
    """
    finding = _judge(view, _client)
    if not view.history.promises.causal:
        return finding
    if finding.verdict is Verdict.VIOLATED:
        per_node = _judge(view, _client_beside_node)
        if per_node.verdict is not Verdict.VIOLATED:
            finding.coverage.notes.append("only clients that switched nodes missed a write")
            return finding
        finding = per_node
    finding.promised = True
    return finding


def _client_beside_node(operation: Operation) -> Hashable:
    if operation.kind.is_write and operation.attempts > 1:
        return operation.write_id  # the nodes at which it took effect are unknown
    return operation.client, operation.node


def _judge(view: View, session_of: Callable[[Operation], Hashable]) -> Finding:
    order = causal_order(
        (
            operation
            for operation in view.operations
            if operation.outcome is Outcome.OK or operation.write_id in view.first_seen_ns
        ),
        session_of,
    )
    judged: int | None = 0
    lacking: list[tuple[int, int]] = []  # reads, each with a write that it misses
    cycle = None if order.too_large else order.close()
    if order.too_large:
        verdict = Verdict.UNKNOWN
        summary = "too many operations and concurrent clients to compute the causal order"
        witnesses = []
    elif cycle is not None:
        verdict, judged = Verdict.VIOLATED, None
        summary = f"{len(cycle)} operations depend on each other in a cycle"
        witnesses = [_circular(view, [order.operations[node] for node in cycle])]
    else:
        judged, lacking = _lacking(view, order)
        verdict = Verdict.VIOLATED if lacking else Verdict.VALID
        reads = phrases.plural(judged, "read")
        summary = f"{len(lacking):,} of {reads} missed a write that they depend on"
        witnesses = [_witness(view, order, *pair) for pair in lacking[:WITNESSES_MAX]]
    return Finding(
        CHECK.name,
        CHECK.title,
        verdict,
        summary,
        coverage(view, reads=True, judged=judged),
        witnesses,
        len(lacking) + (cycle is not None),
        PROMISED,
        {"lacking": len(lacking)},
    )


def _lacking(view: View, order: Order) -> tuple[int, list[tuple[int, int]]]:
    """Return the number of reads that depend on a write of their key, and (read, missed write)."""
    lineage = view.once(Lineage)

    def covers(one: Operation, other: Operation) -> bool:
        newer, older = order.writer[one.write_id or ""], order.writer[other.write_id or ""]
        return order.precedes(older, newer) and lineage.outdates(one, other)

    newest, writes, judged, violations = Newest(view, covers), _known_writes(order, lineage), 0, []
    for node, operation in enumerate(order.operations):
        if operation.kind is not OperationKind.GET or next(writes.at(node), None) is None:
            continue
        judged += 1
        latest = (order.writer[write.write_id or ""] for write in newest.before(operation))
        if any(_lacks(lineage, order, node, write) for write in latest):
            missed = (write for write in writes.at(node) if _lacks(lineage, order, node, write))
            violations += [(node, write) for write in islice(missed, 1)]
    return judged, violations


class _Known:
    """For each chain and key, the frontier of visible writes: a read may miss any one of them.

    Tracking only the latest write is not enough. A sibling, or an unknown write that was read,
    replaces nothing that its writer had not read.
    """

    def __init__(self, order: Order, judges: Lineage) -> None:
        self._order = order
        self._judges = judges
        self._of: dict[str, dict[int, Frontier[int]]] = defaultdict(dict)  # by key and chain

    def add(self, write: int, at: int) -> None:
        """Add a write that is visible in the chain of node ``at`` from that node on."""
        key, chain = self._order.operations[write].key, self._order.chain[at]
        known = self._of[key].setdefault(chain, Frontier(self._covers))
        known.add(write, self._order.position[at])

    def _covers(self, one: int, other: int) -> bool:
        """Return whether a read that lacks ``other`` is sure to lack ``one``."""
        newer, older = self._order.operations[one], self._order.operations[other]
        return one == other or (
            self._judges.outdates(newer, older)
            # Timestamp order may contradict causal order.
            and (not self._judges.by_timestamp or self._order.precedes(other, one))
        )

    def at(self, node: int) -> Iterator[int]:
        """Yield the frontier writes of the node's key in the node's causal past."""
        past = self._order.past[node]
        for chain, known in self._of[self._order.operations[node].key].items():
            yield from known.until(int(past[chain]))


def _known_writes(order: Order, judges: Lineage) -> _Known:
    """Return the known writes: acknowledged ones at once, unknown ones after their first read."""
    known = _Known(order, judges)
    for node, operation in enumerate(order.operations):
        if order.chain[node] < 0:
            continue
        if operation.kind.is_write:
            known.add(node, node)
        for version in operation.seen:
            source = order.writer.get(version.write_id)
            if source is not None and order.chain[source] < 0:
                known.add(source, node)
    return known


def _lacks(judges: Lineage, order: Order, read: int, write: int) -> bool:
    """Return whether a read shows a state without a write, by lineage or by dependencies."""
    operation, missed = order.operations[read], order.operations[write]
    if judges.lacks(operation, missed):
        return True
    # Without timestamps, lineage alone decides which version is newer.
    if not judges.by_timestamp or not operation.seen:
        return False
    if any(version.write_id == missed.write_id for version in operation.seen):
        return False
    if judges.may_be_back(operation):
        return False
    sources = [order.writer.get(version.write_id) for version in operation.seen]
    return all(source is not None and order.precedes(source, write) for source in sources)


def _circular(view: View, circle: list[Operation]) -> Witness:
    steps = "; ".join(phrases.told(view, operation) for operation in circle)
    text = f"These operations form a cycle, in which each must precede the next: {steps}."
    return phrases.witness(text, circle, circle[0], circle[0].invoke_ns)


def _witness(view: View, order: Order, read_node: int, write_node: int) -> Witness:
    read, write = order.operations[read_node], order.operations[write_node]
    path = [order.operations[node] for node in order.path(write_node, read_node)]
    reason = f"it depends on {phrases.write(view, write.write_id)}: {_how(view, path)}"
    return phrases.missed(view, read, reason, [*path, *view.sources(read.seen)])


def _how(view: View, path: list[Operation]) -> str:
    """Describe the dependency path from the write to the read."""
    steps = [phrases.told(view, operation) for operation in path[:-1]]
    if len(steps) > _PATH_MAX:
        left_out = len(steps) - _PATH_MAX
        steps = [*steps[: _PATH_MAX // 2], f"{left_out} more", *steps[-_PATH_MAX // 2 :]]
    return ", then ".join(steps)


CHECK = Check(
    "causal",
    "Causally consistent",
    "reads that miss a write they causally depend on",
    "Ahamad et al. 1995; Bouajjani, Enea, Guerraoui and Hamza 2017 (POPL), bad patterns",
    look,
)
