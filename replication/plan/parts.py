"""Builds the parts of a plan from a validated scenario document."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields, replace
from itertools import cycle, groupby
from math import ceil

from replication.history import OperationKind
from replication.plan.faults import ALL, parse_target
from replication.plan.hardware import (
    ClockSettings,
    Constant,
    Delay,
    Exponential,
    Lognormal,
    SimulationSettings,
    Uniform,
)
from replication.plan.model import (
    ClockFault,
    Direction,
    DiskFault,
    FaultKind,
    PartitionShape,
    PlannedClient,
    PlannedFault,
    PlannedOperation,
    Update,
)
from replication.plan.pairs import Pairs
from replication.plan.regions import ROUND_TRIPS, longest_round_trip_ns, places, round_trips
from replication.plan.schema import (
    CLIENTS_MAX,
    DelayTable,
    Document,
    FaultTable,
    SimulationTable,
    TargetTable,
)
from replication.plan.transfers import Transfers, together
from replication.plan.units import duration_text
from replication.plan.workload import (
    Arrival,
    ClosedArrival,
    DrawnWorkload,
    ExplicitWorkload,
    Keys,
    OpenArrival,
    Pick,
    Spacing,
    Workload,
    WorkloadKind,
)
from replication.promises import LOCAL_QUORUM, Promises
from replication.protocol import MILLISECOND_NS, Family

SECOND_NS = 1_000 * MILLISECOND_NS
ELECTION_ROUND_TRIPS = 5  # etcd's tuning guide asks for ten
CLIENTS = 10  # default if the workload has no arrival rate
ANSWERS_PER_TIMEOUT = 4  # clients are provisioned for a latency of the timeout divided by this
HOLD_NS = 5_000_000  # default ``hold`` of duplicate and reorder faults
MIX: Mapping[str, float] = {OperationKind.GET: 0.5, OperationKind.PUT: 0.5}
ADD = "add"  # in the mix of a workload that updates
TYPE = "type"  # server-side update method; see UpdateTable
UPDATES: Mapping[WorkloadKind, Update] = {
    WorkloadKind.COUNTER: Update.COUNT,
    WorkloadKind.SET: Update.ADD,
    WorkloadKind.APPEND: Update.APPEND,
    WorkloadKind.YCSB_F: Update.REPLACE,
    WorkloadKind.TRANSFERS: Update.MOVE,
    WorkloadKind.ON_CALL: Update.SHIFT,
}
# Workloads with multi-key transactions.
TRANSACTIONS = (
    WorkloadKind.TRANSFERS,
    WorkloadKind.ORDERS,
    WorkloadKind.ON_CALL,
    WorkloadKind.POSTS,
)
# YCSB's core workloads: key distributions and operation mixes.
YCSB: Mapping[WorkloadKind, Pick] = {
    **dict.fromkeys((kind for kind in WorkloadKind if kind.startswith("ycsb-")), Pick.ZIPFIAN),
    WorkloadKind.YCSB_D: Pick.LATEST,
}
YCSB_MIXES: Mapping[WorkloadKind, Mapping[str, float]] = {
    WorkloadKind.YCSB_A: MIX,
    WorkloadKind.YCSB_B: {OperationKind.GET: 0.95, OperationKind.PUT: 0.05},
    WorkloadKind.YCSB_C: {OperationKind.GET: 1.0},
    WorkloadKind.YCSB_D: {OperationKind.GET: 0.95, OperationKind.PUT: 0.05},
}
YCSB_VALUE_BYTES = 1000


def nodes_of(document: Document) -> tuple[str, ...]:
    """Return the names of the nodes: n1, n2 ..."""
    return tuple(f"n{number + 1}" for number in range(document.cluster.nodes))


def spares_of(document: Document) -> tuple[str, ...]:
    """Return the names of the spare nodes, numbered after the members."""
    members, spares = document.cluster.nodes, document.cluster.spares
    return tuple(f"n{members + number + 1}" for number in range(spares))


def clients_needed(document: Document) -> int | None:
    """Return the number of clients needed to sustain the arrival rate; None without a rate.

    No client is late for its next operation while latency stays within a quarter of the operation
    timeout or, if longer, the latency expected between the regions. With fewer clients, the clients
    rather than the cluster limit throughput.
    """
    arrival = document.workload.arrival
    if arrival is None or arrival.rate is None:
        return None
    answer_ns = max(
        document.run.operation_timeout // ANSWERS_PER_TIMEOUT, ROUND_TRIPS * farthest_ns(document)
    )
    needed = ceil(arrival.rate * (answer_ns + (arrival.think or 0)) / SECOND_NS)
    return min(max(needed, document.cluster.nodes), CLIENTS_MAX)


def farthest_ns(document: Document) -> int:
    """Return the longest round trip between two nodes, by their regions."""
    used_regions = document.cluster.regions[: document.cluster.nodes]
    return longest_round_trip_ns(used_regions, round_trips(document.cluster.round_trips))


def clients_of(document: Document) -> tuple[str, ...]:
    """Return the names of the clients, c1, c2 ...: as many as needed, or as the scenario says."""
    count = document.workload.clients or clients_needed(document) or CLIENTS
    return tuple(f"c{number + 1}" for number in range(count))


def keys_of(document: Document) -> tuple[str, ...]:
    """Return every key that an operation may touch."""
    if document.workload.kind is not WorkloadKind.EXPLICIT:
        return key_choice(document).names()
    return tuple(
        sorted(
            {
                operation.key
                for operation in document.workload.operation
                if operation.key is not None
            }
        )
    )


def value_bytes_of(document: Document) -> int:
    """Return the size of a written value; YCSB workloads have their own default."""
    table = document.workload
    if table.kind in YCSB and "value_bytes" not in table.model_fields_set:
        return YCSB_VALUE_BYTES
    return table.value_bytes


def clients(document: Document) -> tuple[PlannedClient, ...]:
    """Return the clients, each located at its home node."""
    workload = document.workload
    homes = nodes_of(document) if isinstance(workload.placement, str) else workload.placement
    think_ns = workload.arrival.think or 0 if workload.arrival is not None else 0
    names, far_ns = clients_of(document), farthest_ns(document)
    stays_local = LOCAL_QUORUM in workload.consistency.leaderless.values()
    regions = places(document.cluster.regions, nodes_of(document), {}) if stays_local else {}
    local = {
        home: tuple(node for node in regions if regions[node] == regions[home]) for home in homes
    }
    return tuple(
        PlannedClient(name, home, workload.route, think_ns, workload.retries, far_ns, local[home])
        for name, home in zip(names, cycle(homes), strict=False)
    )


def workload(document: Document) -> Workload:
    table = document.workload
    if table.kind is WorkloadKind.EXPLICIT:
        return ExplicitWorkload(tuple(_listed(document)))
    update = UPDATES.get(table.kind)
    mix = table.mix or YCSB_MIXES.get(table.kind, MIX)
    if update is not None:
        updates = 0.5 if table.mix is None else table.mix.get(ADD, 0.0)
        mix = {OperationKind.PUT: updates, OperationKind.GET: 1 - updates}
    drawn = DrawnWorkload(
        mix=tuple((OperationKind(kind), share) for kind, share in mix.items() if share > 0),
        keys=key_choice(document),
        arrival=_arrival(document),
        clients=len(clients_of(document)),
        value_bytes=value_bytes_of(document),
        with_context=update is not None or table.context,
        update=update,
        read_before_write=table.read_before_write,
    )
    given = {field.name: getattr(drawn, field.name) for field in fields(drawn)}
    match table.kind:
        case WorkloadKind.TRANSFERS:
            return Transfers(**given)
        case WorkloadKind.ORDERS | WorkloadKind.ON_CALL | WorkloadKind.POSTS:
            return Pairs(**given, of=table.kind, check_all=table.check == "all")
    return drawn


def update_kinds(
    document: Document, held_open: Sequence[Family] = ()
) -> dict[Family, OperationKind]:
    """Return the kind of write that an update uses on each side; empty without updates.

    On ``held_open`` sides a put is enough: the store's open transaction detects conflicting writes.
    """
    table, plain = document.workload, (*updates_applied(document), *held_open)
    return {
        family: OperationKind.PUT
        if family in plain
        else OperationKind(getattr(table.update, family))
        for family in Family
        if table.kind in UPDATES
    }


def updates_applied(document: Document) -> tuple[Family, ...]:
    """Return the sides whose store applies the updates itself."""
    table = document.workload
    return tuple(
        family
        for family in Family
        if table.kind in UPDATES and getattr(table.update, family) == TYPE
    )


def transacting(document: Document, promises: Mapping[Family, Promises]) -> tuple[Family, ...]:
    """Return the sides whose store executes the workload's transactions atomically."""
    table = document.workload
    listed = any(operation.transaction is not None for operation in table.operation)
    wanted = table.atomic and (listed or table.kind in TRANSACTIONS)
    return tuple(family for family in Family if wanted and promises[family].transactions)


def key_choice(document: Document) -> Keys:
    table = document.workload.keys
    given = table.model_dump(exclude_none=True)
    if "pick" not in table.model_fields_set:
        given["pick"] = YCSB.get(document.workload.kind, table.pick)
    return Keys(**given)


def _arrival(document: Document) -> Arrival:
    arrival = document.workload.arrival
    assert arrival is not None
    if arrival.kind == "closed":
        return ClosedArrival(arrival.think or 0)
    assert arrival.rate is not None
    return OpenArrival(arrival.rate, arrival.spacing or Spacing.POISSON)


def _listed(document: Document) -> Iterator[PlannedOperation]:
    sequences: Counter[str | None] = Counter()
    operations = []
    for table in document.workload.operation:
        sequences[table.client] += 1
        operations.append(
            PlannedOperation(
                **table.model_dump(exclude={"at"}),
                sequence=sequences[table.client],
                due_ns=table.at,
                with_context=document.workload.context,
            )
        )
    operations.sort(key=lambda operation: operation.client)  # only the order per client matters
    for _, parts in groupby(operations, key=_request):
        yield together([*parts])


def _request(planned: PlannedOperation) -> tuple[object, ...]:
    """Return a grouping key that is equal for operations of the same request."""
    alone = planned.sequence if planned.transaction is None else None
    return planned.client, planned.transaction, planned.kind.is_write, alone


def shape_of(fault: FaultTable) -> PartitionShape | None:
    """Return the explicit or implied shape of a partition; None if there is neither."""
    if fault.shape is not None:
        return fault.shape
    if fault.sides is not None:
        return PartitionShape.NODES
    return PartitionShape.ISOLATE if fault.target is not None else None


def faults(document: Document) -> tuple[PlannedFault, ...]:
    """Return the faults in order of time, numbered from 1; at equal times in order of the file."""
    ordered = sorted(document.fault, key=lambda fault: fault.at or 0)
    spares = spares_that_join(document)
    return tuple(
        _fault(number, fault, spares.get(id(fault))) for number, fault in enumerate(ordered, 1)
    )


def spares_that_join(document: Document) -> dict[int, str]:
    """Return the spare node of each join or replace fault, keyed by the ``id`` of its table.

    A join without a target, and every replace, takes the next free spare. A fault for which no
    spare is left is omitted.
    """
    joins = [fault for fault in document.fault if fault.kind in (FaultKind.JOIN, FaultKind.REPLACE)]
    joins.sort(key=lambda fault: fault.at or 0)
    named = {
        id(fault): target_text(fault.target)
        for fault in joins
        if fault.kind is FaultKind.JOIN
        and fault.target is not None
        and not isinstance(fault.target, TargetTable)
    }
    free = [spare for spare in spares_of(document) if spare not in named.values()]
    others = [id(fault) for fault in joins if id(fault) not in named]
    return named | dict(zip(others, free, strict=False))


def _fault(number: int, table: FaultTable, spare: str | None) -> PlannedFault:
    assert table.kind is not None
    assert table.at is not None
    replaces = table.kind is FaultKind.REPLACE
    targets, shared = targets_of(table, None if replaces else spare)
    parameters = {key: getattr(table, key) for key in table.kind.form.keys}
    clock = disk = None
    if table.kind is FaultKind.CLOCK:
        clock = ClockFault(table.offset or 0, table.drift_ppm or 0, table.strobe or 0)
    if table.effect is not None:
        disk = DiskFault(table.effect, table.delay or 0, table.torn)
    return PlannedFault(
        number=number,
        kind=table.kind,
        at_ns=table.at,
        until_ns=table.until if table.for_ is None else table.at + table.for_,
        targets=targets,
        shared_target=shared,
        shape=shape_of(table) if table.kind == "partition" else None,
        sides=tuple(tuple(side) for side in table.sides or ()),
        direction=table.direction or Direction.INBOUND,
        delay_ns=(table.delay or 0) if disk is None else 0,
        jitter_ns=table.jitter or 0,
        loss=table.loss or 0.0,
        duplicate=table.duplicate or 0.0,
        reorder=table.reorder or 0.0,
        hold_ns=HOLD_NS if table.hold is None else table.hold,
        bytes_per_s=table.bandwidth or 0,
        spare=(spare or "") if replaces else "",
        clock=clock,
        disk=disk,
        parameters=parameters,
    )


def families_of(fault: FaultTable) -> tuple[Family, ...]:
    """Return the sides that a fault affects. A leadership transfer affects only the leader side."""
    if fault.side is not None:
        return (fault.side,)
    return (Family.LEADER,) if fault.kind is FaultKind.TRANSFER else tuple(Family)


def target_text(target: str | list[str]) -> str:
    """Return a target as one expression: a list of names is "n1,n2"."""
    return target if isinstance(target, str) else ",".join(target)


def targets_of(fault: FaultTable, spare: str | None = None) -> tuple[dict[Family, str], bool]:
    """Return the target expression for each family, and whether both sides share the nodes.

    "first-replica-of" and "coordinator-of" resolve to the leader if all keys have the same one.
    That is no reason to target the same node on the leaderless side, so each side resolves them
    separately. ``spare`` is the joining node, used if the fault has no target.
    """
    target, families = fault.target, families_of(fault)
    if isinstance(target, TargetTable):
        return {family: text for family in families if (text := getattr(target, family))}, False
    if target is None:
        needs_leader = shape_of(fault) is PartitionShape.MINORITY_WITH_LEADER
        target = "leader" if needs_leader else spare or ALL
    text = target_text(target)
    shared = len(families) == len(Family) and parse_target(text).key is None
    return dict.fromkeys(families, text), shared


def room(table: SimulationTable) -> SimulationSettings:
    default = SimulationSettings()
    network = table.network
    given = {f"{name}_ns": ns for name, ns in table.processor if ns is not None}
    return SimulationSettings(
        network=replace(
            default.network,
            within=_delay(network.delay, default.network.within),
            clients=_delay(network.client_delay, default.network.clients),
            loss=network.loss,
            duplicate=network.duplicate,
            reorder=network.reorder,
            reorder_hold_ns=network.reorder_hold,
            replay=network.replay,
            bandwidth_bytes_per_second=network.bandwidth,
        ),
        disk=replace(default.disk, commit=_delay(table.disk.commit, default.disk.commit)),
        processor=replace(default.processor, **given),
        clock=ClockSettings(table.clock.offset, table.clock.drift_ppm),
    )


def _delay(value: int | DelayTable | None, default: Delay) -> Delay:
    if value is None:
        return default
    if isinstance(value, int):
        return Constant(value)
    if value.median is not None:
        return Lognormal(value.median, value.sigma or 0.0)
    if value.floor is not None:
        return Exponential(value.floor, value.mean or 0)
    return Uniform(value.low or 0, value.high or 0)


def cautions(document: Document, leader: Promises) -> Iterator[str]:
    """Yield warnings about settings that may affect the result more than the designs do.

    ``leader`` holds the guarantees of the leader side.
    """
    needed, clients = clients_needed(document), len(clients_of(document))
    if needed is not None and clients < needed:
        assert document.workload.arrival is not None
        rate = document.workload.arrival.rate or 0
        answer = duration_text(round(clients / rate * 1000) * MILLISECOND_NS)
        yield (
            f"{clients} client{'s' * (clients > 1)} can sustain {rate:g}/s only while latency is "
            f"below {answer}. Omit workload.clients to get {needed} clients."
        )
    election, trip_ns = leader.election, farthest_ns(document)
    if document.run.side is Family.LEADERLESS:
        return
    if election is not None and election.timeout_min_ns < ELECTION_ROUND_TRIPS * trip_ns:
        yield (
            f"An election timeout of {duration_text(election.timeout_min_ns)} is short for a "
            f"round trip of {duration_text(trip_ns)}: one crash may cause several elections. "
            f"Use {duration_text(ELECTION_ROUND_TRIPS * trip_ns)} or more."
        )
