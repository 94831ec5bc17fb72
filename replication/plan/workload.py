"""Workloads: client operations generated from the seed, or listed explicitly.

Every client has two random streams of its own, one for start times and one for operations. So a
client's n-th operation does not depend on the rate, the number of clients or the cluster.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import lru_cache
from hashlib import blake2b
from itertools import accumulate, count
from math import log
from random import Random
from typing import TypeAlias

from replication.history import OperationKind
from replication.plan.model import PlannedOperation, Update
from replication.protocol import SECOND_NS


def named_rng(seed: int, *names: str | int) -> Random:
    """Return a random generator that is the same in every process and Python version.

    Streams with different names are independent: an additional draw from one changes no other.
    Plans must use only ``random()``, the one method whose sequence Python keeps stable.
    """
    text = "/".join(str(part) for part in (seed, *names))
    return Random(int.from_bytes(blake2b(text.encode(), digest_size=16).digest(), "big"))


class KeyDistribution(StrEnum):
    """The distribution from which keys are chosen."""

    UNIFORM = "uniform"
    ZIPFIAN = "zipfian"  # the k-th key with a probability proportional to 1 / k**theta
    HOTSPOT = "hotspot"  # a fraction of the operations goes to a fraction of the keys
    LATEST = "latest"  # writes take the keys in turn, reads prefer the latest written
    OWN = "own"  # each client has its own key, or shares one if there are too few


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
    YCSB_D = "ycsb-d"  # 95 % reads, of the latest written keys
    YCSB_E = "ycsb-e"  # scans, which the API lacks
    YCSB_F = "ycsb-f"  # 50 % reads, 50 % reads followed by a write
    EXPLICIT = "explicit"


class Spacing(StrEnum):
    """How the time between consecutive operations is distributed in an open-loop workload."""

    POISSON = "poisson"  # exponential, as for independent clients
    CONSTANT = "constant"


@dataclass(frozen=True, slots=True)
class KeySpace:
    """The number of keys in a workload, and the distribution from which they are chosen.

    In a skewed distribution, k0001 is the most popular key. YCSB scrambles the popularity ranks
    because its stores are ordered by key. That is unnecessary here, since keys are hashed onto a
    ring.
    """

    count: int
    pick: KeyDistribution = KeyDistribution.UNIFORM
    # Zipfian and latest: 0 is uniform, and YCSB's 0.99 gives the hottest of 100 keys 19 %.
    theta: float = 0.99
    hot_keys: float = 0.2  # hotspot: the fraction of keys that are hot
    hot_operations: float = 0.8  # hotspot: the fraction of operations on hot keys

    def names(self) -> tuple[str, ...]:
        """Return every key, the most popular first."""
        return tuple(key_name(rank) for rank in range(self.count))


def key_name(rank: int) -> str:
    """Return the name of the key with the zero-based ``rank``, such as "k0001" for rank 0."""
    return f"k{rank + 1:04d}"


@lru_cache(maxsize=8)
def _cumulative_weights(keys: KeySpace) -> tuple[float, ...]:
    """Return the cumulative weights for choosing a key, in the order of ``keys.names()``."""
    match keys.pick:
        case KeyDistribution.UNIFORM | KeyDistribution.OWN:
            weights = [1.0] * keys.count
        case KeyDistribution.ZIPFIAN | KeyDistribution.LATEST:
            weights = [(rank + 1) ** -keys.theta for rank in range(keys.count)]
        case KeyDistribution.HOTSPOT:
            hot = min(keys.count, max(1, round(keys.count * keys.hot_keys)))
            cold = keys.count - hot
            weights = [keys.hot_operations / hot] * hot
            weights += [(1 - keys.hot_operations) / cold] * cold if cold else []
    return tuple(accumulate(weights))


@dataclass(frozen=True, slots=True)
class OpenArrival:
    """Open-loop arrivals: operations are due at planned times, regardless of earlier ones."""

    rate_per_s: float  # of all clients together
    spacing: Spacing = Spacing.POISSON


@dataclass(frozen=True, slots=True)
class ClosedArrival:
    """Closed-loop arrivals: a client starts an operation ``think_ns`` after its last one ends."""

    think_ns: int = 0


Arrival: TypeAlias = OpenArrival | ClosedArrival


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

    @property
    def kind(self) -> str:
        """The workload's name in the history, which tells checkers how to interpret values."""
        named = {Update.COUNT: "counter", Update.ADD: "set", Update.APPEND: "append"}
        return "register" if self.update is None else named.get(self.update, "register")

    @property
    def operation_kinds(self) -> set[OperationKind]:
        """The kinds of operations that the workload contains."""
        return {kind for kind, share in self.mix if share}

    @property
    def reads_before_each_write(self) -> bool:
        """Whether every write follows a read of its key."""
        return self.update is not None or self.read_before_write

    def key_names(self) -> tuple[str, ...]:
        """Return every key that an operation may use."""
        return self.keys.names()

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        """Yield the operations of the client with the zero-based index ``client``.

        In a closed-loop workload, the iterator never ends.
        """
        name, sequence = f"c{client + 1}", 0
        draw = named_rng(seed, "workload", name, "what").random
        kinds = [kind for kind, _ in self.mix]
        cumulative = list(accumulate(share for _, share in self.mix))
        choice = _KeyChooser(self.keys, self.clients, client)
        for due_ns in due_times_ns(self.arrival, self.clients, seed, client, duration_ns):
            # Every operation makes both draws, so its kind does not affect later keys.
            kind = kinds[_choose_weighted_index(cumulative, draw())]
            key = choice.choose_key(draw(), kind.is_write)
            updates = self.reads_before_each_write and kind.is_write
            if updates:
                sequence += 1
                yield PlannedOperation(name, sequence, due_ns, OperationKind.GET, key)
            sequence += 1
            with_value = kind in (OperationKind.PUT, OperationKind.COMPARE_AND_SET)
            yield PlannedOperation(
                client=name,
                sequence=sequence,
                due_ns=None if updates else due_ns,
                kind=kind,
                key=key,
                value=self.written_value(name, sequence) if with_value else None,
                with_context=self.with_context,
                update=self._update_for_write(kind) if updates else None,
                expects_last=kind is OperationKind.COMPARE_AND_SET,
                items_max=self.items_max,
            )

    def _update_for_write(self, kind: OperationKind) -> Update | None:
        """Return how a write of this ``kind`` derives its value from the preceding read.

        Returns None if the write does not depend on the read. A put always does, so it is not sent
        if the read failed.
        """
        return self.update or (Update.REPLACE if kind is OperationKind.PUT else None)

    def written_value(self, client: str, sequence: int) -> str:
        """Return the value to write or add: "1" for a counter, otherwise text with the write id."""
        match self.update:
            case Update.COUNT:
                return "1"
            case Update.ADD | Update.APPEND:
                return f"{client}-{sequence}"
        return f"{client}-{sequence}".ljust(self.value_bytes, ".")


class _KeyChooser:
    """Chooses keys for one client."""

    def __init__(self, keys: KeySpace, clients: int, client: int) -> None:
        self._weights = _cumulative_weights(keys)
        self._prefers_latest = keys.pick is KeyDistribution.LATEST
        self._own_key_rank = client % keys.count if keys.pick is KeyDistribution.OWN else None
        self._count = keys.count
        self._clients = clients
        self._next_write_position = client  # LATEST: in the round-robin of writes

    def choose_key(self, draw: float, is_write: bool) -> str:
        """Return the key of the next operation, given a random number ``draw`` from 0 to 1."""
        if self._own_key_rank is not None:
            return key_name(self._own_key_rank)
        rank = _choose_weighted_index(self._weights, draw)
        if self._prefers_latest and is_write:
            rank = self._next_write_position % self._count
            self._next_write_position += self._clients
        elif self._prefers_latest:
            rank = (self._next_write_position - 1 - rank) % self._count
        return key_name(rank)


def due_times_ns(
    arrival: Arrival, clients: int, seed: int, client: int, duration_ns: int
) -> Iterator[int | None]:
    """Yield the scheduled start time of each operation of one client.

    In a closed-loop workload it yields None forever, which means "after the previous operation".
    """
    match arrival:
        case ClosedArrival():
            while True:
                yield None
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
    return min(bisect_right(cumulative, draw * cumulative[-1]), len(cumulative) - 1)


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

    def key_names(self) -> tuple[str, ...]:
        parts = (
            part for operation in self.planned_operations for part in (operation, *operation.also)
        )
        return tuple(sorted({part.key for part in parts}))

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        name = f"c{client + 1}"
        return (operation for operation in self.planned_operations if operation.client == name)


Workload: TypeAlias = GeneratedWorkload | ExplicitWorkload
