"""Workloads: client operations generated from the seed, or listed explicitly.

Every client has two random streams of its own, one for start times and one for operations. So a
client's n-th operation does not depend on the rate, the number of clients or the cluster. Only
the names of new and of recent keys do.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from functools import lru_cache
from hashlib import blake2b
from itertools import accumulate, count
from math import log
from random import Random
from typing import TypeAlias

from replication.history import OperationKind
from replication.history.load_steps import LatencyObjective
from replication.plan.model import PlannedOperation, Update
from replication.plan.workloads.keys import KeyDistribution, KeySpace, zipfian_rank
from replication.protocol import SECOND_NS


def named_rng(seed: int, *names: str | int) -> Random:
    """Return a random generator that is the same in every process and Python version.

    Streams with different names are independent: an additional draw from one changes no other.
    Plans must use only ``random()``, the one method whose sequence Python keeps stable.
    """
    text = "/".join(str(part) for part in (seed, *names))
    return Random(int.from_bytes(blake2b(text.encode(), digest_size=16).digest(), "big"))


class WorkloadKind(StrEnum):
    """The kinds of workloads. ``ycsb-a`` to ``ycsb-f`` are YCSB's core workloads."""

    REGISTER = "register"
    COUNTER = "counter"
    SET = "set"
    APPEND = "append"
    TRANSFERS = "transfers"
    ORDERS = "orders"
    ON_CALL = "on-call"
    POSTS = "posts"
    YCSB_A = "ycsb-a"  # 50 % reads, 50 % writes
    YCSB_B = "ycsb-b"  # 95 % reads
    YCSB_C = "ycsb-c"  # reads only
    YCSB_D = "ycsb-d"  # 95 % reads, mostly of the newest keys; 5 % inserts
    YCSB_E = "ycsb-e"  # scans, which the API lacks
    YCSB_F = "ycsb-f"  # 50 % reads, 50 % reads followed by a write
    EXPLICIT = "explicit"


class Spacing(StrEnum):
    """How the time between consecutive operations is distributed in an open-loop workload."""

    POISSON = "poisson"  # exponential, as for independent clients
    CONSTANT = "constant"


@dataclass(frozen=True, slots=True)
class OpenArrival:
    """Open-loop arrivals: operations are due at planned times, regardless of earlier ones."""

    rate_per_s: float  # of all clients together
    spacing: Spacing = Spacing.POISSON


@dataclass(frozen=True, slots=True)
class ClosedArrival:
    """Closed-loop arrivals: a client starts an operation ``think_ns`` after its last one ends."""

    think_ns: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class SlicedArrival(ClosedArrival):
    """A closed loop in slices. The clients take turns, so that ``in_flight`` of them are busy."""

    length_ns: int  # of one slice
    in_flight: int  # with a ``latency_ns``, only in the first slice
    latency_ns: int | None = None  # the mean latency to which the number in flight is adjusted
    curve: tuple[int, ...] = ()  # other numbers in flight, which get ``CURVE_ROUNDS`` slices each


CURVE_ROUNDS = 3


@dataclass(frozen=True, slots=True)
class SteppedArrival:
    """Open-loop arrivals whose rate rises in steps, until it misses a latency objective."""

    rate_per_s: float  # of the first step
    rate_per_s_max: float
    objective: LatencyObjective
    spacing: Spacing = Spacing.POISSON


Arrival: TypeAlias = OpenArrival | ClosedArrival | SteppedArrival


@dataclass(frozen=True, slots=True)
class GeneratedWorkload:
    """A random workload of single-key reads, writes and deletes, with unique written values.

    A compare-and-set expects the last value that its client knew. If ``update`` is set, each write
    becomes a read followed by a put that is computed from the value read. ``Plan.update_kinds`` may
    turn that put into a compare-and-set.
    """

    mix: tuple[tuple[OperationKind, float], ...]  # fractions that sum to 1
    keys: KeySpace
    arrival: Arrival
    clients: int
    value_bytes: int  # minimum; a value includes its write id
    with_context: bool = True
    update: Update | None = None
    read_before_write: bool = False  # read the key before each write, even without ``update``
    items_max: int = 0  # of a set; 0: no limit
    insert_fraction: float = 0.0  # of the puts; an insert writes a new key
    # For keys by age in a closed loop, whose order only the run decides: the ranks of the keys that
    # have become the newest. The clients of one run share this list; None gives each its own.
    write_order: list[int] | None = field(default=None, compare=False)

    @property
    def kind(self) -> str:
        """The workload's name in the history, which tells checkers how to interpret values."""
        named = {Update.COUNT: "counter", Update.ADD: "set", Update.APPEND: "append"}
        return "register" if self.update is None else named.get(self.update, "register")

    @property
    def operation_kinds(self) -> set[OperationKind]:
        """The kinds of operations in the workload, including the reads of its updates."""
        kinds = {kind for kind, share in self.mix if share}
        if self.reads_before_each_write:
            kinds.add(OperationKind.GET)
        return kinds

    @property
    def write_fraction(self) -> float:
        """The fraction of the operations that write. An update is one operation."""
        return sum(share for kind, share in self.mix if kind.is_write)

    @property
    def reads_before_each_write(self) -> bool:
        """Whether every write follows a read of its key."""
        return self.update is not None or self.read_before_write

    def key_names(self) -> Sequence[str]:
        """Return the keys that an operation may use, apart from those that it inserts."""
        return self.keys.names()

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        """Yield the operations of the client with the zero-based index ``client``.

        In a closed-loop workload, the iterator never ends.
        """
        name, sequence = f"c{client + 1}", 0
        reads_first = self.reads_before_each_write
        put, compare_and_set = OperationKind.PUT, OperationKind.COMPARE_AND_SET
        for due_ns, kind, key in self._arrivals_with_keys(seed, client, duration_ns):
            updates = reads_first and kind.is_write
            if updates:
                sequence += 1
                yield PlannedOperation(name, sequence, due_ns, OperationKind.GET, key)
            sequence += 1
            # Keyword arguments would double the time that this takes.
            planned = PlannedOperation(name, sequence, due_ns, kind, key)
            planned.with_context, planned.items_max = self.with_context, self.items_max
            if kind is put or kind is compare_and_set:
                planned.value = self.written_value(name, sequence)
                planned.expects_last = kind is compare_and_set
            if updates:
                planned.due_ns, planned.update = None, self._update_for_write(kind)
                planned.follows_read = True
            yield planned

    def _arrivals(
        self, seed: int, client: int, duration_ns: int
    ) -> Iterator[tuple[int | None, OperationKind, float, int | None]]:
        """Yield (due time, kind, draw for the key, rank) for each arrival of one client.

        The rank is None unless the write takes the next key. An insert does, and so does every
        write to ``unique`` keys. A ``latest`` workload without inserts reuses its keys round-robin.
        """
        name = f"c{client + 1}"
        draw = named_rng(seed, "workload", name, "what").random
        inserts = named_rng(seed, "workload", name, "inserts") if self.insert_fraction else None
        is_round_robin = self.keys.pick is KeyDistribution.LATEST and inserts is None
        is_unique = self.keys.pick is KeyDistribution.UNIQUE
        kinds = [kind for kind, _ in self.mix]
        cumulative = list(accumulate(share for _, share in self.mix))
        turns = count(client, self.clients)  # no two clients have the same turn
        for due_ns in due_times_ns(self.arrival, self.clients, seed, client, duration_ns):
            # Every operation makes both draws, so its kind does not affect later keys.
            kind = kinds[_choose_weighted_index(cumulative, draw())]
            rank = None
            if is_unique and kind.is_write:
                rank = next(turns)
            elif is_round_robin and kind.is_write:
                rank = next(turns) % self.keys.count
            elif inserts and kind is OperationKind.PUT and inserts.random() < self.insert_fraction:
                rank = self.keys.count + next(turns)
            yield due_ns, kind, draw(), rank

    def _arrivals_with_keys(
        self, seed: int, client: int, duration_ns: int
    ) -> Iterator[tuple[int | None, OperationKind, str]]:
        """Yield (due time, kind, key) for each arrival of one client."""
        is_by_age, name_key = self.keys.pick.is_by_age, self.keys.name
        scheduled: tuple[Sequence[int], Sequence[int]] = (), ()
        is_scheduled = isinstance(self.arrival, OpenArrival)
        if is_by_age and is_scheduled:
            scheduled = _scheduled_write_order(self, seed, duration_ns)
        finished = [] if self.write_order is None else self.write_order
        for due_ns, kind, draw, next_rank in self._arrivals(seed, client, duration_ns):
            if next_rank is not None:
                rank = next_rank
            elif not is_by_age:
                rank = self.keys.choose_rank(draw, client)
            elif due_ns is None or not is_scheduled:
                rank = self._recent_rank(draw, finished, len(finished))
            else:
                times_ns, ranks = scheduled
                rank = self._recent_rank(draw, ranks, bisect_left(times_ns, due_ns))
            yield due_ns, kind, name_key(rank)
            # A client of a closed loop asks for its next operation when this one has ended.
            if is_by_age and not is_scheduled and next_rank is not None:
                finished.append(next_rank)

    def _recent_rank(self, draw: float, order: Sequence[int], written: int) -> int:
        """Return the key that is chosen by age after the first ``written`` writes of ``order``.

        For ``latest``, the initial keys are older than these writes, and the last of them is the
        newest. ``unique`` chooses only among keys that were written, as soon as there is one.
        """
        if self.keys.pick is KeyDistribution.UNIQUE and written:
            age = zipfian_rank(draw, min(written, self.keys.count), self.keys.theta)
            return order[written - 1 - age]
        existing = self.keys.count + (written if self.insert_fraction else 0)
        age = zipfian_rank(draw, existing, self.keys.theta)
        if age < written:
            return order[written - 1 - age]
        return self.keys.count - 1 - (age - written)

    def _update_for_write(self, kind: OperationKind) -> Update | None:
        """Return how a write of this ``kind`` derives its value from the preceding read.

        Returns None if the write does not depend on the read. A put always does, so it is not sent
        if the read failed.
        """
        return self.update or (Update.REPLACE if kind is OperationKind.PUT else None)

    def written_value(self, client: str, sequence: int) -> str:
        """Return the value to write or add: "1" for a counter, otherwise text with the write id."""
        text = f"{client}-{sequence}"
        if self.update is None or self.update not in (Update.COUNT, Update.ADD, Update.APPEND):
            return text.ljust(self.value_bytes, ".")
        return "1" if self.update is Update.COUNT else text


@lru_cache(maxsize=4)
def _scheduled_write_order(
    workload: GeneratedWorkload, seed: int, duration_ns: int
) -> tuple[Sequence[int], Sequence[int]]:
    """Return the due times and ranks of all clients' writes that take the next key, by time."""
    writes = []
    for client in range(workload.clients):
        for due_ns, _, _, rank in workload._arrivals(seed, client, duration_ns):
            assert due_ns is not None, "an open loop has due times"
            if rank is not None:
                writes.append((due_ns, rank))
    writes.sort()
    return array("q", (due_ns for due_ns, _ in writes)), array("q", (rank for _, rank in writes))


def due_times_ns(
    arrival: Arrival, clients: int, seed: int, client: int, duration_ns: int
) -> Iterator[int | None]:
    """Yield the scheduled start time of each operation of one client.

    In a closed-loop workload it yields None forever, which means "after the previous operation".
    In steps it yields 0 forever, since only the run decides the rates.
    """
    match arrival:
        case ClosedArrival():
            while True:
                yield None
        case SteppedArrival():
            while True:
                yield 0
        case OpenArrival(rate_per_s=rate, spacing=Spacing.CONSTANT):
            # The clients take turns, so that all operations together are evenly spaced.
            for turn in count():
                due_ns = round((turn * clients + client) * SECOND_NS / rate)
                if due_ns >= duration_ns:
                    return
                yield due_ns
        case OpenArrival(rate_per_s=rate):
            draw = named_rng(seed, "workload", f"c{client + 1}", "when").random
            mean_gap_ns = clients * SECOND_NS / rate
            time_ns = 0.0
            while True:
                time_ns -= log(1.0 - draw()) * mean_gap_ns
                if time_ns >= duration_ns:
                    return
                yield int(time_ns)


def _choose_weighted_index(cumulative: Sequence[float], draw: float) -> int:
    """Return an index chosen by ``cumulative`` weights, given a random ``draw`` from 0 to 1."""
    return bisect_right(cumulative, draw * cumulative[-1], 0, len(cumulative) - 1)


@dataclass(frozen=True, slots=True)
class ExplicitWorkload:
    """A workload whose operations are listed in the scenario, such as a minimized failure."""

    # In each client's order, with sequence numbers from 1 and without gaps.
    planned_operations: tuple[PlannedOperation, ...]

    @property
    def kind(self) -> str:
        """The workload's name in the history, which tells checkers how to interpret values."""
        return "register"

    @property
    def operation_kinds(self) -> set[OperationKind]:
        """The kinds of operations that the workload contains."""
        return {operation.kind for operation in self.planned_operations}

    def key_names(self) -> Sequence[str]:
        parts = (
            part for operation in self.planned_operations for part in (operation, *operation.also)
        )
        return tuple(sorted({part.key for part in parts}))

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        name = f"c{client + 1}"
        return (operation for operation in self.planned_operations if operation.client == name)


Workload: TypeAlias = GeneratedWorkload | ExplicitWorkload
