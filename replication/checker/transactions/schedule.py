"""Estimates a serial order of register transactions that have sessions but no times.

The estimate only guides the search for a version order, so a wrong one costs time, not correctness.
A version must stay current until all its readers have run. So another writer of its key that
precedes one of those readers also precedes the version's writer. This rule is applied repeatedly,
with vector clocks over the sessions, and the transactions are then placed greedily.
"""

from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field
from graphlib import CycleError, TopologicalSorter
from math import inf
from typing import Any, TypeAlias

from replication.checker.transactions.history import READ, Transaction
from replication.history import Outcome

Version: TypeAlias = tuple[Hashable, Any]  # a key and its value; None for the initial value
_LOOKAHEAD_MAX = 100  # transactions visited to decide whether one may be placed
_TURNS_SKIPPED = 10
_ROUNDS_MAX = 12
_CLOCK_ENTRIES_MAX = 5_000_000  # transactions times sessions


@dataclass(slots=True, eq=False)
class _Node:
    """A committed transaction, with the versions that it read from others and its final writes."""

    transaction: Transaction
    session: int
    position: int  # in its session
    before: set["_Node"] = field(default_factory=set)  # the transactions known to precede it
    progress: float = 0  # its relative position in its session
    reads: set[Version] = field(default_factory=set)
    writes: dict[Hashable, Any] = field(default_factory=dict)
    is_placed: bool = False
    turns_to_skip: int = 0  # until the distance to its readers is measured again
    blocker: "_Node | None" = None  # a transaction that was found to have to precede it


def estimate_serial_order(transactions: Sequence[Transaction]) -> list[Transaction]:
    """Interleave the sessions so that each read, if possible, sees the latest write.

    The order within each session is kept. Aborted transactions come last.
    """
    committed = [txn for txn in transactions if txn.outcome is Outcome.OK]
    aborted = [txn for txn in transactions if txn.outcome is not Outcome.OK]
    return [*_Scheduler(committed).run(), *aborted]


class _Scheduler:
    def __init__(self, transactions: Sequence[Transaction]) -> None:
        numbers: dict[str | None, int] = {}
        self._sessions: defaultdict[int, deque[_Node]] = defaultdict(deque)
        self._writers: dict[Version, _Node] = {}
        self._readers: defaultdict[Version, set[_Node]] = defaultdict(set)  # not yet placed
        self._current: dict[Hashable, Any] = {}
        for txn in transactions:
            number = numbers.setdefault(txn.process, len(numbers))
            session = self._sessions[number]
            node = _Node(txn, number, len(session), {session[-1]} if session else set())
            session.append(node)
            for name, key, value in txn.actions:
                if name != READ:
                    node.writes[key] = value
                elif key not in node.writes:
                    node.reads.add((key, value))
            self._writers |= dict.fromkeys(node.writes.items(), node)
        for session in self._sessions.values():
            for node in session:
                node.progress = node.position / len(session)
                node.reads = {
                    read if read in self._writers else (read[0], None) for read in node.reads
                }
                for read in node.reads:
                    self._readers[read].add(node)
                node.before |= {self._writers.get(read, node) for read in node.reads} - {node}
        if len(transactions) * len(numbers) <= _CLOCK_ENTRIES_MAX:
            self._infer_order()

    def _infer_order(self) -> None:
        """Add the orderings that every serial order has. Stops early if there is no such order."""
        nodes = [node for session in self._sessions.values() for node in session]
        writers: defaultdict[Hashable, dict[int, list[_Node]]] = defaultdict(dict)  # by session
        for node in nodes:
            for key in node.writes:
                writers[key].setdefault(node.session, []).append(node)
        for key, sessions in writers.items():
            for first, *_ in sessions.values():
                first.before |= self._readers[key, None] - {first}
        for _ in range(_ROUNDS_MAX):
            clocks = _vector_clocks(nodes, len(self._sessions))
            if clocks is None:
                return
            edges = sum(len(node.before) for node in nodes)
            for (key, value), writer in self._writers.items():
                users = [clocks[node] for node in (writer, *self._readers[key, value])]
                for session, others in writers[key].items():
                    seen = max(clock[session] for clock in users)
                    index = bisect_left(others, seen, key=lambda node: node.position)
                    index -= bool(index) and others[index - 1] is writer
                    if index:
                        other = others[index - 1]
                        writer.before |= {
                            node
                            for node in (other, *self._readers[key, other.writes[key]])
                            if node is not writer and node.position >= users[0][node.session]
                        }
            if edges == sum(len(node.before) for node in nodes):
                return

    def run(self) -> Iterator[Transaction]:
        while self._sessions:
            heads = sorted(
                (queue[0] for queue in self._sessions.values()), key=lambda node: node.progress
            )
            ready = [node for node in heads if not any(self._predecessors(node))]
            node = min(ready, key=self._wait) if ready else min(heads, key=self._unwritten_reads)
            session = self._sessions[node.session]
            session.popleft()
            if not session:
                del self._sessions[node.session]
            node.is_placed = True
            for read in node.reads:
                self._readers[read].discard(node)
            self._current |= node.writes
            yield node.transaction

    def _unwritten_reads(self, node: _Node) -> int:
        return sum(
            read in self._writers and not self._writers[read].is_placed for read in node.reads
        )

    def _predecessors(self, node: _Node) -> Iterator[_Node]:
        """Yield the unplaced transactions that must directly precede ``node``."""
        before = [*node.before]
        for key in node.writes:
            before += self._readers.get((key, self._current.get(key)), ())
        return (other for other in before if other is not node and not other.is_placed)

    def _wait(self, node: _Node) -> float:
        """Return how many transactions must run until the writes of ``node`` have all been read.

        The result is infinite if one of them overwrites such a write.
        """
        if node.blocker is not None and not node.blocker.is_placed:
            return inf
        if node.turns_to_skip:
            # The nearer transactions come first anyway, so it is examined again only now and then.
            node.turns_to_skip -= 1
            return _LOOKAHEAD_MAX
        wait = 0
        for key, value in node.writes.items():
            pending = deque(self._readers.get((key, value), ()))
            seen = {node, *pending}
            while pending and len(seen) < _LOOKAHEAD_MAX:
                for other in self._predecessors(pending.popleft()):
                    if other in seen:
                        continue
                    if key in other.writes:
                        node.blocker = other
                        return inf
                    seen.add(other)
                    pending.append(other)
            wait = max(wait, len(seen))
        node.turns_to_skip = _TURNS_SKIPPED * (wait >= _LOOKAHEAD_MAX)
        return min(wait, _LOOKAHEAD_MAX)


def _vector_clocks(nodes: Sequence[_Node], sessions: int) -> dict[_Node, list[int]] | None:
    """Return how many transactions of each session precede each node; None if there is a cycle."""
    clocks: dict[_Node, list[int]] = {}
    try:
        order = [*TopologicalSorter({node: node.before for node in nodes}).static_order()]
    except CycleError:
        return None
    for node in order:
        earlier = [clocks[other] for other in node.before]
        clock = clocks[node] = [*map(max, zip([0] * sessions, *earlier, strict=True))]
        for other in node.before:
            clock[other.session] = max(clock[other.session], other.position + 1)
    return clocks
