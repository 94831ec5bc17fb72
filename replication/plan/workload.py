"""Workloads: client operations generated from the seed, or listed explicitly.

Every client has two random streams of its own, one for start times and one for operations. So a
client's n-th operation does not depend on the rate, the number of clients or the cluster.
"""

from bisect import bisect_right
from collections.abc import Iterator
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


def stream(seed: int, *names: str | int) -> Random:
    """Return the random generator with this name, identical across processes and versions.

    Streams with different names are independent: an additional draw from one changes no other.
    Plans must use only ``random()``, the one method whose sequence Python keeps stable.
    """
    text = "/".join(str(part) for part in (seed, *names))
    return Random(int.from_bytes(blake2b(text.encode(), digest_size=16).digest(), "big"))


SECOND_NS = 1_000_000_000


class Pick(StrEnum):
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
    """The gaps between the operations of an open loop."""

    POISSON = "poisson"  # exponential, as for independent clients
    CONSTANT = "constant"


@dataclass(frozen=True, slots=True)
class Keys:
    """The keys, and how one is chosen. k0001 is the most popular one, if any is.

    YCSB hashes the ranks of its zipfian, because its stores are ordered by key. Ours hash keys onto
    a ring, so the ranks can stay readable.
    """

    count: int
    pick: Pick = Pick.UNIFORM
    theta: float = (
        0.99  # zipfian, latest: 0 is uniform, YCSB's 0.99 gives the hottest of 100 keys 19 %
    )
    hot_keys: float = 0.2  # hotspot: the fraction of keys that are hot
    hot_operations: float = 0.8  # hotspot: the fraction of operations on hot keys

    def names(self) -> tuple[str, ...]:
        """Return every key, the most popular first."""
        return tuple(key_name(rank) for rank in range(self.count))


def key_name(rank: int) -> str:
    """Return the key of a rank, counted from 0: "k0001"."""
    return f"k{rank + 1:04d}"


@lru_cache(maxsize=8)
def _cumulative(keys: Keys) -> tuple[float, ...]:
    """Return for each rank the total weight of all ranks up to it."""
    match keys.pick:
        case Pick.UNIFORM | Pick.OWN:
            weights = [1.0] * keys.count
        case Pick.ZIPFIAN | Pick.LATEST:
            weights = [(rank + 1) ** -keys.theta for rank in range(keys.count)]
        case Pick.HOTSPOT:
            hot = min(keys.count, max(1, round(keys.count * keys.hot_keys)))
            cold = keys.count - hot
            weights = [keys.hot_operations / hot] * hot
            weights += [(1 - keys.hot_operations) / cold] * cold if cold else []
    return tuple(accumulate(weights))


@dataclass(frozen=True, slots=True)
class OpenArrival:
    """Operations start at planned times, even if earlier ones have not ended."""

    rate_per_s: float  # of all clients together
    spacing: Spacing = Spacing.POISSON


@dataclass(frozen=True, slots=True)
class ClosedArrival:
    """A client starts an operation ``think_ns`` after its last one has ended."""

    think_ns: int = 0


Arrival: TypeAlias = OpenArrival | ClosedArrival


@dataclass(frozen=True, slots=True)
class DrawnWorkload:
    """Reads, writes and deletes of single keys; every value is written once.

    A compare-and-set expects the last value that its client knew. With an ``update`` each write is
    two operations: a read, and a put that builds on its value. Which kind of write that becomes
    depends on the side (``Plan.update_kinds``).
    """

    mix: tuple[tuple[OperationKind, float], ...]  # fractions that sum to 1
    keys: Keys
    arrival: Arrival
    clients: int
    value_bytes: int  # minimum; a value includes its write id
    with_context: bool = True
    update: Update | None = None
    read_before_write: bool = False  # read the key before each write, even without ``update``

    @property
    def kind(self) -> str:
        """The workload kind as recorded in the history; it defines how to interpret values."""
        named = {Update.COUNT: "counter", Update.ADD: "set", Update.APPEND: "append"}
        return "register" if self.update is None else named.get(self.update, "register")

    @property
    def asked(self) -> set[OperationKind]:
        """The kinds of operations that the workload contains."""
        return {kind for kind, share in self.mix if share}

    @property
    def reads_first(self) -> bool:
        """Whether every write follows a read of its key."""
        return self.update is not None or self.read_before_write

    def key_names(self) -> tuple[str, ...]:
        """Return every key that an operation may use."""
        return self.keys.names()

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        """Yield the operations of a client, counted from 0; endless in a closed loop."""
        name, sequence = f"c{client + 1}", 0
        draw = stream(seed, "workload", name, "what").random
        kinds = [kind for kind, _ in self.mix]
        cumulative = list(accumulate(share for _, share in self.mix))
        choice = _Choice(self.keys, self.clients, client)
        for due_ns in dues(self.arrival, self.clients, seed, client, duration_ns):
            # Every operation makes both draws, so its kind does not affect later keys.
            kind = kinds[_rank(cumulative, draw())]
            key = choice.key(draw(), kind.is_write)
            updates = self.reads_first and kind.is_write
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
                update=self._update(kind) if updates else None,
                expects_last=kind is OperationKind.COMPARE_AND_SET,
            )

    def _update(self, kind: OperationKind) -> Update | None:
        """Return how a write builds on the read before it; a put is not sent if that failed."""
        return self.update or (Update.REPLACE if kind is OperationKind.PUT else None)

    def written_value(self, client: str, sequence: int) -> str:
        """Return the value to write or add: "1" for a counter, otherwise text with the write id."""
        match self.update:
            case Update.COUNT:
                return "1"
            case Update.ADD | Update.APPEND:
                return f"{client}-{sequence}"
        return f"{client}-{sequence}".ljust(self.value_bytes, ".")


class _Choice:
    """Chooses keys for one client."""

    def __init__(self, keys: Keys, clients: int, client: int) -> None:
        self._weights = _cumulative(keys)
        self._latest = keys.pick is Pick.LATEST
        self._own = client % keys.count if keys.pick is Pick.OWN else None
        self._count = keys.count
        self._clients = clients
        self._turn = client  # LATEST: this client's next position in the round-robin of writes

    def key(self, draw: float, is_write: bool) -> str:
        """Return the key of the next operation; ``draw`` is 0 to 1."""
        if self._own is not None:
            return key_name(self._own)
        rank = _rank(self._weights, draw)
        if self._latest and is_write:
            rank = self._turn % self._count
            self._turn += self._clients
        elif self._latest:
            rank = (self._turn - 1 - rank) % self._count
        return key_name(rank)


def dues(
    arrival: Arrival, clients: int, seed: int, client: int, duration_ns: int
) -> Iterator[int | None]:
    """Yield the start time of each of a client's operations; None: after the previous one."""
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
            draw = stream(seed, "workload", f"c{client + 1}", "when").random
            mean_gap_ns = clients * SECOND_NS / rate
            time_ns = 0.0
            while True:
                time_ns -= log(1.0 - draw()) * mean_gap_ns
                if time_ns >= duration_ns:
                    return
                yield int(time_ns)


def _rank(cumulative: list[float] | tuple[float, ...], draw: float) -> int:
    """Return the first rank whose cumulative weight exceeds the ``draw``, 0 to 1, of the total."""
    return min(bisect_right(cumulative, draw * cumulative[-1]), len(cumulative) - 1)


@dataclass(frozen=True, slots=True)
class ExplicitWorkload:
    """Operations listed in the scenario, for example those of a shrunk failure."""

    listed: tuple[PlannedOperation, ...]  # in each client's order, sequences from 1 without gaps

    @property
    def kind(self) -> str:
        """The workload kind as recorded in the history; it defines how to interpret values."""
        return "register"

    @property
    def asked(self) -> set[OperationKind]:
        """The kinds of operations that the workload contains."""
        return {operation.kind for operation in self.listed}

    def key_names(self) -> tuple[str, ...]:
        parts = (part for operation in self.listed for part in (operation, *operation.also))
        return tuple(sorted({part.key for part in parts}))

    def operations(self, seed: int, client: int, duration_ns: int) -> Iterator[PlannedOperation]:
        name = f"c{client + 1}"
        return (operation for operation in self.listed if operation.client == name)


Workload: TypeAlias = DrawnWorkload | ExplicitWorkload
