"""The plan: everything that can be decided before anything runs."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from random import Random
from typing import Any

from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.model import (
    BackendChoice,
    DiskEffect,
    Expectation,
    LinkRule,
    PlannedClient,
    PlannedFault,
    PlannedOperation,
    Timing,
)
from replication.plan.regions import RoundTrips, distances, places
from replication.plan.room import SimulationSettings
from replication.plan.workload import ClosedArrival, DrawnWorkload, Workload, stream
from replication.protocol import Family, NodeId

FORMAT = 1


@dataclass(frozen=True, slots=True)
class Plan:
    """What both clusters are put through. Equal scenarios and seeds give equal plans."""

    name: str  # of the scenario: "leader-crash"
    title: str
    question: str
    seed: int
    nodes: tuple[NodeId, ...]  # "n1", "n2" ...: the members at the start
    clients: tuple[PlannedClient, ...]  # "c1", "c2" ...
    faults: tuple[PlannedFault, ...]  # in order of time, numbered from 1
    timing: Timing
    sync: str  # "always": a write is durable before it counts; "off": the page cache will do
    backends: Mapping[Family, BackendChoice]  # both families
    expectations: tuple[Expectation, ...]
    workload: Workload
    scenario: Mapping[str, Any]  # as parsed, overrides applied
    levels: Mapping[Family, Mapping[str, str]] = field(default_factory=dict)  # by kind of operation
    replica_counts: Mapping[str, int] = field(default_factory=dict)  # likewise
    update_kinds: Mapping[Family, OperationKind] = field(default_factory=dict)  # of updates: put
    updates_applied: tuple[Family, ...] = ()  # whose store applies an update, without a read before
    transacting: tuple[Family, ...] = ()  # whose store does the parts of a transaction together
    held_open: tuple[Family, ...] = ()  # and keeps it open until its client has written
    spares: tuple[NodeId, ...] = ()  # nodes that are no members, until a fault lets them join
    regions: tuple[str, ...] = ()  # to which nodes are dealt in turn; empty: all side by side
    round_trips: RoundTrips = field(default_factory=dict)  # between regions
    families: tuple[Family, ...] = tuple(Family)  # which sides are run
    answer: str = ""  # a sentence with measures in it (``plan.answer``)
    measures: tuple[str, ...] = ()  # those that the question is about, by name
    # Where a lesson stops, what it says there, what it asks first, and what nodes show.
    moments: tuple[tuple[int, str, str, str], ...] = ()
    room: SimulationSettings = field(default_factory=SimulationSettings)  # if it is simulated
    remark: str = ""  # a sentence that belongs to the figures
    cautions: tuple[str, ...] = ()  # sentences: what may spoil the comparison
    preload: bool = False  # every key is written before the load starts
    omitted_faults: tuple[PlannedFault, ...] | None = None  # None: this is not a control run

    def on_real_nodes(self) -> "Plan":
        """Return the plan as it is judged there: no scenario can give them a speed."""
        if self.room.processor.request_ns == SimulationSettings().processor.request_ns:
            return self
        return replace(
            self,
            expectations=tuple(each for each in self.expectations if each.measure is None),
            remark="In this scenario each node has a speed of its own, which only a simulation can "
            "give it. Here they share the cores of one machine, and more nodes do less: these "
            "rates compare no designs.",
        )

    @property
    def closed_loop(self) -> bool:
        """Whether clients ask again as soon as they are answered, rather than at planned times."""
        return isinstance(getattr(self.workload, "arrival", None), ClosedArrival)

    def reads_before_writes(self, family: Family) -> bool:
        """Return whether every write of a side is the second half of a read-modify-write."""
        workload = self.workload
        updates = type(workload) is DrawnWorkload and workload.reads_first
        return updates and family not in self.updates_applied

    def as_control(self) -> "Plan":
        """Return the control run of this plan: the same workload and timing, and no fault.

        Expectations describe the run with faults, so only guarantees are checked.
        """
        return replace(self, faults=(), omitted_faults=self.faults, expectations=(), moments=())

    def control_windows(self, family: Family) -> list[tuple[int, int, int]] | None:
        """Return (number, start, end) of the faults that a control run omits; else None."""
        if self.omitted_faults is None:
            return None
        return [
            (fault.number, fault.at_ns, fault.until_ns or self.timing.duration_ns)
            for fault in self.omitted_faults
            if family in fault.targets and not fault.kind.is_momentary
        ]

    def sides(self, asked: Sequence[str]) -> tuple[Family, ...]:
        """Return which of the sides that were asked for are run; ConfigError if none of them is."""
        if unknown := [name for name in asked if name not in [*Family]]:
            expected = " or ".join(Family)
            raise ConfigError([f'"{name}" is no side, expected {expected}' for name in unknown])
        found = tuple(family for family in map(Family, asked) if family in self.families)
        if not found:
            raise ConfigError([f"{self.name} is about the {self.families[0].value} side only"])
        return found

    def operations(
        self, client_name: str, family: Family | None = None
    ) -> Iterator[PlannedOperation]:
        """Yield what a client is to do, in order; the same whenever and wherever it is asked.

        Open loops end with the load. Closed loops never end: their caller stops them. With a
        ``family`` each operation carries the consistency and the replica count that the scenario
        asks for on that side; without one it carries neither. Raises ValueError for a name that is
        no client of this plan.
        """
        names = [client.name for client in self.clients]
        operations = self.workload.operations(
            self.seed, names.index(client_name), self.timing.duration_ns
        )
        return operations if family is None else self.on_side(operations, family)

    def on_side(
        self, operations: Iterator[PlannedOperation], family: Family
    ) -> Iterator[PlannedOperation]:
        """Yield ``operations`` with the update method and consistency levels of a side."""
        if family in self.updates_applied:
            operations = _without_reads_before(operations)
        if family not in self.transacting:
            operations = _one_by_one(operations)
        elif family in self.held_open:
            operations = _held_open(operations)
        update_kind = self.update_kinds.get(family, OperationKind.PUT)
        asked = {
            kind: (kind, self.consistency(family, kind), self.replicas(family, kind))
            for kind in OperationKind
        }

        def shaped(planned: PlannedOperation) -> PlannedOperation:
            kind, level, replicas = asked[planned.kind if planned.update is None else update_kind]
            if (kind, level, replicas) == (planned.kind, None, 0):
                return planned  # most often: a copy would cost the load driver time
            return replace(planned, kind=kind, consistency=level, replicas=replicas)

        for each in operations:
            if each.also:
                yield replace(shaped(each), also=tuple(map(shaped, each.also)))
            else:
                yield shaped(each)

    def cuts_power(self, family: Family) -> bool:
        """Return whether nodes of a side lose what they had not synced."""
        disks = [each.disk for each in self.faults if family in each.targets]
        return any(each is not None and each.effect is DiskEffect.LOSE_UNSYNCED for each in disks)

    def keys(self) -> tuple[str, ...]:
        """Return every key that an operation may touch: those to read back at the end."""
        return self.workload.key_names()

    def consistency(self, family: Family, kind: OperationKind) -> str | None:
        """Return the level to ask for, lower case without prefix; None: the cluster's default."""
        return self.levels.get(family, {}).get(kind)

    def replicas(self, family: Family, kind: OperationKind) -> int:
        """Return the R of a read or the W of a write to ask for; 0: as the cluster is set."""
        return self.replica_counts.get(kind, 0) if family is Family.LEADERLESS else 0

    @property
    def homes(self) -> dict[str, NodeId]:
        return {client.name: client.home for client in self.clients}

    @property
    def placement(self) -> dict[str, str]:
        """The region of every node, spare and client; empty without regions."""
        return places(self.regions, (*self.nodes, *self.spares), self.homes)

    def distances(self) -> tuple[LinkRule, ...]:
        """Return what lies between the regions of the cluster, for nodes and clients."""
        return distances(self.regions, (*self.nodes, *self.spares), self.homes, self.round_trips)

    def fault_random(self, fault: PlannedFault) -> Random:
        """Return the generator that resolves the target of ``fault``, on either side."""
        return stream(self.seed, "fault", fault.number)

    def to_json(self, versions: Mapping[str, str] | None = None) -> dict[str, Any]:
        """Return what plan.json holds; ``load.read_plan`` makes an equal plan of it.

        The scenario and the seed are the plan; ``backends`` and ``versions`` are for the reader who
        wants to know later which settings and which software that was.
        """
        return {
            "format": FORMAT,
            "name": self.name,
            "seed": self.seed,
            "scenario": dict(self.scenario),
            "backends": {family.value: asdict(each) for family, each in self.backends.items()},
            "versions": dict(versions or {}),
        }


def _one_by_one(operations: Iterator[PlannedOperation]) -> Iterator[PlannedOperation]:
    """Yield the parts of each transaction as operations of their own."""
    for operation in operations:
        if operation.also:
            yield replace(operation, also=())
            yield from (each for each in operation.also if not each.only_checks)
        else:
            yield operation


def _held_open(operations: Iterator[PlannedOperation]) -> Iterator[PlannedOperation]:
    """Yield the reads and the writes of a transaction as parts of one that stays open.

    One that only reads, or only writes, needs no such thing.
    """
    before: PlannedOperation | None = None
    for operation in operations:
        if before is not None:
            writes_now = operation.kind.is_write and not before.kind.is_write
            goes_on = writes_now and before.transaction == operation.transaction is not None
            yield replace(before, stays_open=before.stays_open or goes_on)
            operation = replace(operation, stays_open=goes_on)
        before = operation
    if before is not None:
        yield before


def _without_reads_before(operations: Iterator[PlannedOperation]) -> Iterator[PlannedOperation]:
    """Yield each update in the place of the read that it was to be built upon."""
    read: PlannedOperation | None = None
    for operation in operations:
        if operation.update is None:
            if read is not None:
                yield read
            read = operation
        else:
            assert read is not None, "an update follows a read (UpdateWorkload)"
            yield replace(operation, due_ns=read.due_ns, applied=True, with_context=False)
            read = None
    if read is not None:
        yield read
