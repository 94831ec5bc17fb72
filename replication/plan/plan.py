"""The plan: everything that can be decided before a run starts."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from random import Random
from typing import Any

from replication.errors import ConfigError
from replication.history import OperationKind
from replication.plan.hardware import SimulationSettings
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
from replication.plan.workload import ClosedArrival, DrawnWorkload, Workload, stream
from replication.protocol import Family, NodeId

FORMAT = 1


@dataclass(frozen=True, slots=True)
class Plan:
    """The workload and faults for both clusters. Equal scenarios and seeds give equal plans."""

    name: str  # of the scenario: "leader-crash"
    title: str
    question: str
    seed: int
    nodes: tuple[NodeId, ...]  # "n1", "n2" ...: the members at the start
    clients: tuple[PlannedClient, ...]  # "c1", "c2" ...
    faults: tuple[PlannedFault, ...]  # in order of time, numbered from 1
    timing: Timing
    sync: str  # "always": writes are synced before acknowledgement; "off": page cache only
    backends: Mapping[Family, BackendChoice]  # both families
    expectations: tuple[Expectation, ...]
    workload: Workload
    scenario: Mapping[str, Any]  # as parsed, overrides applied
    levels: Mapping[Family, Mapping[str, str]] = field(default_factory=dict)  # by kind of operation
    replica_counts: Mapping[str, int] = field(default_factory=dict)  # likewise
    update_kinds: Mapping[Family, OperationKind] = field(default_factory=dict)  # default: put
    updates_applied: tuple[Family, ...] = ()  # sides that update server-side, without a read
    transacting: tuple[Family, ...] = ()  # sides that execute transactions atomically
    held_open: tuple[Family, ...] = ()  # sides that keep a transaction open from reads to writes
    spares: tuple[NodeId, ...] = ()  # nodes outside the cluster until a fault adds them
    regions: tuple[str, ...] = ()  # assigned to nodes round-robin; empty: a single location
    round_trips: RoundTrips = field(default_factory=dict)  # between regions
    families: tuple[Family, ...] = tuple(Family)  # which sides are run
    answer: str = ""  # a sentence template with metric names (see ``plan.metrics``)
    measures: tuple[str, ...] = ()  # names of the metrics that the question is about
    # Pauses of a live lesson: (time, explanation, question shown first, what the nodes display).
    moments: tuple[tuple[int, str, str, str], ...] = ()
    room: SimulationSettings = field(default_factory=SimulationSettings)  # if it is simulated
    remark: str = ""  # a caveat to show with the results
    cautions: tuple[str, ...] = ()  # warnings about settings that may distort the comparison
    preload: bool = False  # every key is written before the load starts
    omitted_faults: tuple[PlannedFault, ...] | None = None  # None: this is not a control run

    def on_real_nodes(self) -> "Plan":
        """Return the plan for real processes, whose CPU speed a scenario cannot set.

        If the scenario sets one, its expectations on metrics are dropped and a caveat is added.
        """
        if self.room.processor.request_ns == SimulationSettings().processor.request_ns:
            return self
        return replace(
            self,
            expectations=tuple(
                expectation for expectation in self.expectations if expectation.measure is None
            ),
            remark="This scenario sets the CPU speed of each node, which only a simulation can do. "
            "Here the nodes share one machine's cores, so more nodes lower the throughput: "
            "don't use these rates to compare designs.",
        )

    @property
    def closed_loop(self) -> bool:
        """Whether each request follows the previous response instead of a planned time."""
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
        """Return the requested sides that this plan runs; raise ConfigError if there are none."""
        if unknown := [name for name in asked if name not in [*Family]]:
            expected = " or ".join(Family)
            raise ConfigError([f'"{name}" is not a side, expected {expected}' for name in unknown])
        selected = tuple(family for family in map(Family, asked) if family in self.families)
        if not selected:
            raise ConfigError([f"{self.name} runs only the {self.families[0].value} side"])
        return selected

    def operations(
        self, client_name: str, family: Family | None = None
    ) -> Iterator[PlannedOperation]:
        """Yield a client's operations in order, identical on every call and in every process.

        Open loops end with the load. Closed loops never end: their caller stops them. With a
        ``family`` each operation carries the consistency and the replica count that the scenario
        asks for on that side; without one it carries neither. Raises ValueError for a name that is
        not a client of this plan.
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
        request_options = {
            kind: (kind, self.consistency(family, kind), self.replicas(family, kind))
            for kind in OperationKind
        }

        def shaped(planned: PlannedOperation) -> PlannedOperation:
            kind, level, replicas = request_options[
                planned.kind if planned.update is None else update_kind
            ]
            if (kind, level, replicas) == (planned.kind, None, 0):
                return planned  # the common case: a copy would slow down the load driver
            return replace(planned, kind=kind, consistency=level, replicas=replicas)

        for operation in operations:
            if operation.also:
                yield replace(shaped(operation), also=tuple(map(shaped, operation.also)))
            else:
                yield shaped(operation)

    def cuts_power(self, family: Family) -> bool:
        """Return whether a side has a power loss fault, which discards unsynced writes."""
        disks = [fault.disk for fault in self.faults if family in fault.targets]
        return any(disk is not None and disk.effect is DiskEffect.LOSE_UNSYNCED for disk in disks)

    def keys(self) -> tuple[str, ...]:
        """Return every key that an operation may touch: those to read back at the end."""
        return self.workload.key_names()

    def consistency(self, family: Family, kind: OperationKind) -> str | None:
        """Return the level to ask for, lower case without prefix; None: the cluster's default."""
        return self.levels.get(family, {}).get(kind)

    def replicas(self, family: Family, kind: OperationKind) -> int:
        """Return the R of a read or the W of a write to request; 0: the cluster's default."""
        return self.replica_counts.get(kind, 0) if family is Family.LEADERLESS else 0

    @property
    def homes(self) -> dict[str, NodeId]:
        return {client.name: client.home for client in self.clients}

    @property
    def placement(self) -> dict[str, str]:
        """The region of every node, spare and client; empty without regions."""
        return places(self.regions, (*self.nodes, *self.spares), self.homes)

    def distances(self) -> tuple[LinkRule, ...]:
        """Return the delay rules for links between regions, for nodes and clients."""
        return distances(self.regions, (*self.nodes, *self.spares), self.homes, self.round_trips)

    def fault_random(self, fault: PlannedFault) -> Random:
        """Return the generator that resolves the target of ``fault``, on either side."""
        return stream(self.seed, "fault", fault.number)

    def to_json(self, versions: Mapping[str, str] | None = None) -> dict[str, Any]:
        """Return the contents of plan.json, from which ``load.read_plan`` rebuilds an equal plan.

        The scenario and the seed determine the plan; ``backends`` and ``versions`` only document
        the settings and software that were used.
        """
        return {
            "format": FORMAT,
            "name": self.name,
            "seed": self.seed,
            "scenario": dict(self.scenario),
            "backends": {family.value: asdict(choice) for family, choice in self.backends.items()},
            "versions": dict(versions or {}),
        }


def _one_by_one(operations: Iterator[PlannedOperation]) -> Iterator[PlannedOperation]:
    """Yield the parts of each transaction as operations of their own."""
    for operation in operations:
        if operation.also:
            yield replace(operation, also=())
            yield from (part for part in operation.also if not part.only_checks)
        else:
            yield operation


def _held_open(operations: Iterator[PlannedOperation]) -> Iterator[PlannedOperation]:
    """Set ``stays_open`` on the reads and the writes of each read-write transaction.

    Read-only and write-only transactions need not stay open.
    """
    previous: PlannedOperation | None = None
    for operation in operations:
        if previous is not None:
            writes_now = operation.kind.is_write and not previous.kind.is_write
            continues = writes_now and previous.transaction == operation.transaction is not None
            yield replace(previous, stays_open=previous.stays_open or continues)
            operation = replace(operation, stays_open=continues)
        previous = operation
    if previous is not None:
        yield previous


def _without_reads_before(operations: Iterator[PlannedOperation]) -> Iterator[PlannedOperation]:
    """Replace each read followed by an update with one server-side update, due at the same time."""
    read: PlannedOperation | None = None
    for operation in operations:
        if operation.update is None:
            if read is not None:
                yield read
            read = operation
        else:
            assert read is not None, "an update follows a read"
            yield replace(operation, due_ns=read.due_ns, applied=True, with_context=False)
            read = None
    if read is not None:
        yield read
