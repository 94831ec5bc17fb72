"""Instances, their ids, and sets of them.

An instance is one run of consensus. Its coordinator proposes a batch of commands; the decision is
either that batch with a set of dependencies, or a no-op.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final, TypeAlias

from leaderless.v1 import epaxos_pb2

# The coordinator's index in the high bits, and its sequence number (from 1) in the low bits.
InstanceId: TypeAlias = int
# One sequence number per replica. As a set: the instances of each replica up to that number.
Vector: TypeAlias = tuple[int, ...]

NUMBER_BITS: Final = 48
NUMBER_MASK: Final = (1 << NUMBER_BITS) - 1

INITIAL: Final = epaxos_pb2.INSTANCE_PHASE_UNSPECIFIED
PRE_ACCEPTED: Final = epaxos_pb2.INSTANCE_PHASE_PRE_ACCEPTED
ACCEPTED: Final = epaxos_pb2.INSTANCE_PHASE_ACCEPTED
COMMITTED: Final = epaxos_pb2.INSTANCE_PHASE_COMMITTED


def make_id(coordinator: int, number: int) -> InstanceId:
    return coordinator << NUMBER_BITS | number


def split_id(instance_id: InstanceId) -> tuple[int, int]:
    """Return the index of the instance's coordinator, and its sequence number."""
    return instance_id >> NUMBER_BITS, instance_id & NUMBER_MASK


def includes(vector: Sequence[int], instance_id: InstanceId) -> bool:
    """Return whether the set ``vector`` contains the instance."""
    return instance_id & NUMBER_MASK <= vector[instance_id >> NUMBER_BITS]


def union(vectors: Iterable[Sequence[int]]) -> Vector:
    """Return the union of one or more sets."""
    return tuple(map(max, zip(*vectors, strict=True)))


class Batch:
    """What a coordinator proposed in an instance: the paper's initCmd and initDep."""

    __slots__ = ("clock", "data", "dependencies", "reads", "writes")

    def __init__(self, data: bytes) -> None:
        message = epaxos_pb2.CommandBatch.FromString(data)
        self.data = data
        self.dependencies: Vector = tuple(message.dependencies)
        self.clock = message.clock
        self.reads: Sequence[int] = message.read_slots[:]
        self.writes: Sequence[int] = message.write_slots[:]


@dataclass(slots=True, eq=False)
class Instance:
    """A replica's state of one instance. All of it is durable."""

    id: InstanceId
    batch: Batch | None = None  # kept even if a no-op is accepted: a later ballot may revive it
    phase: epaxos_pb2.InstancePhase.ValueType = INITIAL
    # The 2013 protocol keeps one ballot for both of these, and so can decide two values (Sutra,
    # "On the correctness of Egalitarian Paxos", 2019).
    ballot: int = 0  # the highest ballot joined
    accepted_ballot: int = 0  # the ballot in which ``noop`` and ``dependencies`` were accepted
    noop: bool = False
    dependencies: Vector = ()

    def vote(self) -> epaxos_pb2.Vote:
        """Return the state without the batch, as it is stored and reported to a recovery."""
        return epaxos_pb2.Vote(
            phase=self.phase,
            ballot=self.ballot,
            accepted_ballot=self.accepted_ballot,
            noop=self.noop,
            dependencies=self.dependencies,
        )

    def as_commit(self, *, with_batch: bool = True) -> epaxos_pb2.Commit:
        """Return the message that announces this committed instance."""
        assert self.phase == COMMITTED, "the instance is not committed"
        return epaxos_pb2.Commit(
            instance=self.id,
            ballot=self.accepted_ballot,
            noop=self.noop,
            dependencies=self.dependencies,
            batch=self.batch.data if self.batch and with_batch and not self.noop else b"",
        )


class InstanceSet:
    """A growing set of instances: a gapless prefix for each coordinator, and some beyond it."""

    __slots__ = ("beyond", "prefix")

    def __init__(self, prefix: Iterable[int], beyond: Iterable[InstanceId] = ()) -> None:
        self.prefix = list(prefix)
        self.beyond = set(beyond)

    def __contains__(self, instance_id: InstanceId) -> bool:
        return includes(self.prefix, instance_id) or instance_id in self.beyond

    def __len__(self) -> int:
        return sum(self.prefix) + len(self.beyond)

    def add(self, instance_id: InstanceId) -> None:
        coordinator, number = split_id(instance_id)
        if number == self.prefix[coordinator] + 1:
            self._extend_prefix(coordinator, number)
        elif number > self.prefix[coordinator]:
            self.beyond.add(instance_id)

    def update(self, other: "InstanceSet") -> None:
        self.prefix = list(union([self.prefix, other.prefix]))
        self.beyond = {i for i in self.beyond | other.beyond if not includes(self.prefix, i)}
        for coordinator, number in enumerate(self.prefix):
            self._extend_prefix(coordinator, number)

    def missing(self, coordinator: int, last_number: int, count_max: int) -> list[InstanceId]:
        """Return the first instances of ``coordinator`` up to ``last_number`` that are absent."""
        absent: list[InstanceId] = []
        for number in range(self.prefix[coordinator] + 1, last_number + 1):
            if len(absent) == count_max:
                break
            if (instance_id := make_id(coordinator, number)) not in self.beyond:
                absent.append(instance_id)
        return absent

    def _extend_prefix(self, coordinator: int, number: int) -> None:
        while self.beyond and (following := make_id(coordinator, number + 1)) in self.beyond:
            self.beyond.remove(following)
            number += 1
        self.prefix[coordinator] = number
