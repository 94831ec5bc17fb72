"""The schema of a scenario file: every table, key, default, unit and description.

Every key is optional here, so that one error does not hide another; ``check`` reports missing keys.
Durations are parsed to nanoseconds, rates to operations per second.
"""

from typing import Annotated, Any, Literal, TypeAlias, get_args

from pydantic import (
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Discriminator,
    Field,
    PlainSerializer,
    Tag,
    model_validator,
)

from replication.history import OperationKind
from replication.plan.model import Direction, DiskEffect, FaultKind, PartitionShape, Route
from replication.plan.units import (
    bandwidth_bytes_per_s,
    duration_ns,
    duration_text,
    fraction,
    rate_per_s,
    rate_text,
    shown,
    signed_duration_ns,
)
from replication.plan.workload import Pick, Spacing, WorkloadKind
from replication.protocol import VALUE_BYTES_MAX, Family

NODES_MAX = 1000  # in a simulation
PROCESSES_MAX = 51  # nodes per side when each node is a real process
SPARES_MAX = 10
DRIFT_PPM_MAX = 200_000
CLIENTS_MAX = 10_000  # one request in flight each: enough for 3,000/s between the farthest regions
KEYS_MAX = 100_000
SEED_MAX = 2**63 - 1

Duration: TypeAlias = Annotated[int, BeforeValidator(duration_ns), PlainSerializer(duration_text)]
SignedDuration: TypeAlias = Annotated[int, BeforeValidator(signed_duration_ns)]
Rate: TypeAlias = Annotated[float, BeforeValidator(rate_per_s), PlainSerializer(rate_text)]
Bandwidth: TypeAlias = Annotated[int, BeforeValidator(bandwidth_bytes_per_s)]
Share: TypeAlias = Annotated[float, Field(ge=0, le=1), BeforeValidator(fraction)]
Word: TypeAlias = Annotated[str, Field(min_length=1)]


def form_of(value: object) -> str:
    """Return the type of a value as error messages name it, such as "text"."""
    forms: dict[type, str] = {str: "text", list: "a list", dict: "a table"}
    return forms.get(type(value), "a number")


by_form = Discriminator(form_of)  # validates only the union member of the value's type


def _placement(value: object) -> object:
    if value != "spread":
        raise ValueError(
            f'{shown(value)} is unknown, expected "spread" or a list of nodes such as ["n1", "n3"]'
        )
    return value


class Section(BaseModel):
    """One table of the file, read as JSON: values keep their type, unknown keys are refused."""

    model_config = ConfigDict(strict=True, extra="forbid", frozen=True, validate_by_alias=True)


def entry(default: Any, meaning: str, example: Any = None, **limits: Any) -> Any:
    """Return the field for a key; give ``example`` if the default is not informative."""
    examples = None if example is None else [example]
    return Field(default=default, description=meaning, examples=examples, **limits)


class RunSection(Section):
    """``[run]``: phase durations and other options of the run."""

    duration: Duration = entry(10_000_000_000, "length of the load, warm-up included")
    warmup: Duration = entry(1_000_000_000, "first part of the load, not measured")
    settle: Duration = entry(
        5_000_000_000, "longest wait for the replicas to converge after the load"
    )
    operation_timeout: Duration = entry(
        1_000_000_000, "client timeout per operation, retries included"
    )
    seed: int = entry(1, "seed of all random choices", ge=0, le=SEED_MAX)
    side: Family | None = entry(None, "run only this side", "leader")
    control: bool = entry(False, "a control run: inject no fault, and measure the same windows")


class ClusterSection(Section):
    """``[cluster]``: the clusters of both sides."""

    nodes: int = entry(5, "number of nodes on each side: n1, n2 ...", ge=1, le=NODES_MAX)
    spares: int = entry(0, 'spare nodes for "join" and "replace" faults', ge=0, le=SPARES_MAX)
    regions: list[Word] = entry(
        [],
        "regions or cities, assigned to the nodes round-robin; a client is in its node's region",
        ["us-east", "Frankfurt"],
    )
    round_trips: dict[str, dict[str, Duration]] = entry(
        {}, "round-trip times between custom regions", {"paris": {"tokyo": "220ms"}}
    )
    sync: Literal["always", "off"] = entry(
        "always", "whether writes are synced to disk before they are acknowledged"
    )
    leader: Word = entry("raft", "system on the leader side: a backend name, or module:attribute")
    leaderless: Word = entry("dynamo", "system on the leaderless side")


class KeysTable(Section):
    """``workload.keys``: number and distribution of keys."""

    count: int = entry(100, "number of keys", ge=1, le=KEYS_MAX)
    pick: Pick = entry(Pick.UNIFORM, "distribution of operations over keys")
    theta: float | None = entry(
        None, "zipfian, latest: the k-th key has weight 1 / k**theta", 0.99, ge=0, le=10
    )
    hot_keys: Share | None = entry(None, "hotspot: fraction of the keys that are hot", 0.2)
    hot_operations: Share | None = entry(
        None, "hotspot: fraction of the operations on hot keys", 0.8
    )


class ArrivalTable(Section):
    """``workload.arrival``: when operations start."""

    kind: Literal["open", "closed"] | None = entry(
        None, "open: at a fixed rate; closed: after the client's previous operation", "open"
    )
    rate: Rate | None = entry(None, "open: total rate of all clients", "400/s")
    spacing: Spacing | None = entry(
        None, "open: distribution of the gaps between operations", "poisson"
    )
    think: Duration | None = entry(
        None, "pause between two operations; open: between a read and its write", "10ms"
    )


def level_spelling(value: object) -> object:
    """Return the canonical spelling of a level: "local-quorum" for "LOCAL_QUORUM"."""
    return value.lower().replace("_", "-") if isinstance(value, str) else value


Level: TypeAlias = Annotated[str, BeforeValidator(level_spelling)]


class LevelsTable(Section):
    """``workload.consistency``: consistency levels of requests."""

    leader: dict[str, Level] = entry(
        {}, "leader side: level for each kind of operation", {"get": "lease"}
    )
    leaderless: dict[str, Level] = entry(
        {}, "leaderless side: level for each kind", {"get": "one", "put": "quorum"}
    )


class OperationTable(Section):
    """``[[workload.operation]]``: one operation of kind = "explicit"."""

    client: Word | None = entry(None, "client that sends it", "c1")
    at: Duration | None = entry(
        None, "start time; default: after the client's previous operation", "1s"
    )
    kind: OperationKind | None = entry(None, "kind of operation", "put")
    key: Word | None = entry(None, "key to read or write", "k1")
    value: str | None = entry(None, "value to write", "v1")
    expected: str | None = entry(
        None, "compare-and-set: the expected value; default: no value", "v0"
    )
    transaction: Word | None = entry(
        None, "transaction name; its reads are sent as one request, and so are its writes", "t1"
    )


UpdateWay: TypeAlias = Literal["put", "compare-and-set", "type"]


class UpdateTable(Section):
    """``workload.update``: how a value is updated after it was read.

    ``type``: the store's native counter or set, which is updated without a read.
    """

    leader: UpdateWay = entry(
        "compare-and-set", "leader side: kind of write; type uses the store's native counter or set"
    )
    leaderless: UpdateWay = entry("put", "leaderless side: kind of write")


class WorkloadSection(Section):
    """``[workload]``: the clients and their operations."""

    kind: WorkloadKind = entry(
        WorkloadKind.REGISTER, "data type, transactional workload or YCSB workload"
    )
    clients: int | None = entry(
        None,
        "number of clients, each with one operation at a time; default: enough for the rate",
        10,
        ge=1,
        le=CLIENTS_MAX,
    )
    placement: Annotated[
        Annotated[str, BeforeValidator(_placement), Tag("text")]
        | Annotated[list[Word], Tag("a list")],
        by_form,
    ] = entry(
        "spread",
        'home nodes of the clients, assigned round-robin: spread, or a list like ["n1", "n3"]',
    )
    route: Route = entry(Route.FOLLOW, "how a client chooses the node for a request")
    mix: dict[str, Share] | None = entry(
        None, "fraction of each kind of operation; must sum to 1", {"get": 0.5, "put": 0.5}
    )
    keys: KeysTable = KeysTable()
    arrival: ArrivalTable | None = None
    value_bytes: int = entry(64, "size of a written value", ge=0, le=VALUE_BYTES_MAX)
    preload: bool = entry(False, "write every key before the load starts; at most 10,000 keys")
    context: bool = entry(True, "a write carries the causal context of its client's last read")
    read_before_write: bool = entry(
        False, "register: read a key before each write, so that only concurrent writes conflict"
    )
    retries: int = entry(0, "leader side: retries of a write with unknown outcome", ge=0, le=100)
    update: UpdateTable = UpdateTable()
    consistency: LevelsTable = LevelsTable()
    replicas: dict[str, int] = entry(
        {}, "leaderless side: R and W of each request", {"get": 1, "put": 3}
    )
    atomic: bool = entry(
        True, "transfers, orders, on-call, posts: use transactions if the system has them"
    )
    check: Literal["all", "written"] = entry(
        "all", "on-call: at commit, validate all keys read or only the written key"
    )
    operation: list[OperationTable] = []


class MomentTable(Section):
    """``[[moment]]``: a pause with an explanation in ``replication live``."""

    at: Duration = Field(description="time after the start of the load", examples=["2s"])
    say: str = Field(
        min_length=1, description="explanation, in one or two sentences", examples=["Look at n3."]
    )
    ask: str = entry("", "a question, shown before the explanation", "Which clients will wait?")
    show: str = entry(
        "", "what the nodes display, starting at the previous moment: a key, or log", "log"
    )


class TargetTable(Section):
    """``fault.target`` with a separate target for each side."""

    leader: Word | None = None
    leaderless: Word | None = None


class FaultTable(Section):
    """``[[fault]]``: a fault to inject, with its timing and target."""

    kind: FaultKind | None = entry(None, "kind of fault", "kill")
    at: Duration | None = entry(None, "start time, counted from the start of the load", "2s")
    for_: Duration | None = entry(None, "duration", "3s", alias="for")
    until: Duration | None = entry(
        None, "end time, instead of for; default: the end of the load", "5s"
    )
    side: Family | None = entry(None, "inject it only on this side", "leader")
    target: (
        Annotated[
            Annotated[Word, Tag("text")]
            | Annotated[list[Word], Tag("a list"), Field(min_length=1)]
            | Annotated[TargetTable, Tag("a table")],
            by_form,
        ]
        | None
    ) = entry(
        None,
        'nodes such as "n1" or ["n1", "n2"], regions, leader, follower, random, all, '
        "minority-with-leader, first-replica-of:KEY, coordinator-of:KEY; "
        'or one per side: { leader = "n1", leaderless = "n2" }',
        "leader",
    )
    shape: PartitionShape | None = entry(None, "partition: how the nodes are divided", "halves")
    sides: list[list[Word]] | None = entry(
        None, "partition: explicit groups, as lists of nodes or regions", [["n1", "n2"]]
    )
    direction: Direction | None = entry(
        None, "one-way: which messages of the target are dropped", "inbound"
    )
    delay: Duration | None = entry(
        None,
        "delay: added to each message; disk: added to each sync; stutter: length of each pause",
        "50ms",
    )
    jitter: Duration | None = entry(
        None, "delay, jitter: maximum random extra delay per message", "20ms"
    )
    loss: Share | None = entry(None, "loss: fraction of messages that are lost", 0.05)
    duplicate: Share | None = entry(None, "duplicate: fraction of messages that arrive twice", 0.05)
    reorder: Share | None = entry(None, "reorder: fraction of messages that are held back", 0.05)
    hold: Duration | None = entry(
        None, "duplicate, reorder: maximum delay of these messages", "5ms"
    )
    bandwidth: Bandwidth | None = entry(None, "bandwidth: limit of each link", "64KB/s")
    offset: SignedDuration | None = entry(None, "clock: offset of the wall clock", "-500ms")
    drift_ppm: int | None = entry(
        None,
        "clock: drift in parts per million; negative is slow",
        -200,
        ge=-DRIFT_PPM_MAX,
        le=DRIFT_PPM_MAX,
    )
    strobe: Duration | None = entry(
        None, "clock: switch the offset on and off at this interval", "1s"
    )
    effect: DiskEffect | None = entry(None, "disk: kind of disk fault", "slow")
    torn: bool = entry(False, "disk, lose-unsynced: leave a torn (partial) write")


for _kind in FaultKind:
    if _unknown := [key for key in _kind.form.keys if key not in FaultTable.model_fields]:
        raise NotImplementedError(
            f'fault kind "{_kind}" declares the key "{_unknown[0]}", which is not a field of '
            "FaultTable in replication/plan/schema.py; see docs/extend.md"
        )


Bound: TypeAlias = Annotated[
    Annotated[str, Tag("text")] | Annotated[float, Tag("a number")], by_form
]


class VariantTable(Section):
    """``[[variant]]``: the same scenario with other settings, run as ``SCENARIO:NAME``."""

    name: Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9-]*$")] = Field(
        description="lowercase letters, digits and -", examples=["one-replica"]
    )
    set: list[Word] = Field(
        min_length=1, description="overrides, in the syntax of --set", examples=[["w=1", "r=1"]]
    )
    apart: bool = entry(False, "run it only when it is selected by name")


class WhenTable(Section):
    """``expect.when``: the settings under which an expectation applies."""

    leader: dict[str, dict[str, Any]] = {}
    leaderless: dict[str, dict[str, Any]] = {}
    workload: WorkloadSection = WorkloadSection()


class ExpectTable(Section):
    """``[[expect]]``: a condition that the run has to meet."""

    side: Literal["leader", "leaderless", "both"] = entry("both", "which side has to meet it")
    check: Word | None = entry(
        None, "name of a check; replication checks lists them", "linearizability"
    )
    verdict: Literal["valid", "violated"] | None = entry(
        None, "expected verdict of the check", "valid"
    )
    measure: Word | None = entry(
        None, "name of a metric, instead of a check; needs a bound", "write-outage"
    )
    below: Bound | None = entry(None, "upper bound", "4s")
    above: Bound | None = entry(None, "lower bound", "200ms")
    equals: Bound | None = entry(None, "exact value", 0)
    when: WhenTable | None = entry(
        None, "apply it only with these settings", {"leaderless": {"dynamo": {"w": 2}}}
    )


class Document(Section):
    """A whole scenario file."""

    title: Word | None = entry(None, "short title of the scenario", "The leader crashes")
    question: Word | None = entry(
        None, "question that the run answers", "How long are writes unavailable?"
    )
    answer: str = entry(
        "",
        "headline: { } is a metric, [ ] repeats for each side",
        "[{system} was unavailable for writes for {write-outage}].",
    )
    measures: list[Word] = entry([], "metrics shown first in tables", ["write-outage", "write-p50"])
    run: RunSection = RunSection()
    cluster: ClusterSection = ClusterSection()
    leader: dict[str, dict[str, Any]] = entry({}, "settings, by backend name")
    leaderless: dict[str, dict[str, Any]] = entry({}, "settings, by backend name")
    workload: WorkloadSection = WorkloadSection()
    fault: list[FaultTable] = []
    expect: list[ExpectTable] = []
    variant: list[VariantTable] = []
    moment: list[MomentTable] = []


class DelayTable(Section):
    """A probability distribution of a delay."""

    median: Duration | None = entry(None, "median of a lognormal distribution, with sigma")
    sigma: Annotated[float, Field(ge=0, le=5)] | None = None
    floor: Duration | None = entry(None, "minimum of an exponential distribution; mean is added")
    mean: Duration | None = None
    low: Duration | None = entry(None, "minimum of a uniform distribution, with high")
    high: Duration | None = None

    @model_validator(mode="after")
    def _one_shape(self) -> "DelayTable":
        shapes = ({"median", "sigma"}, {"floor", "mean"}, {"low", "high"})
        if self.model_fields_set not in shapes:
            raise ValueError(
                "expected { median, sigma } (lognormal), { floor, mean } (exponential) or "
                "{ low, high } (uniform)"
            )
        if self.low is not None and self.high is not None and self.low > self.high:
            raise ValueError("low is greater than high")
        return self


DelayValue: TypeAlias = Annotated[
    Annotated[Duration, Tag("text")] | Annotated[DelayTable, Tag("a table")], by_form
]


class NetworkTable(Section):
    """``simulation.network``: baseline for all messages; faults add to it."""

    delay: DelayValue | None = entry(
        None, "one-way delay between nodes: a duration or a distribution", "90us"
    )
    client_delay: DelayValue | None = entry(
        None, "one-way delay between client and node", {"median": "120us", "sigma": 0.3}
    )
    loss: Share = entry(0.0, "fraction of messages that are lost")
    duplicate: Share = entry(0.0, "fraction of messages that arrive twice")
    reorder: Share = entry(0.0, "fraction of messages that later ones overtake")
    reorder_hold: Duration = entry(5_000_000, "maximum delay of a reordered message")
    replay: Share = entry(0.0, "fraction of recent messages redelivered to a restarted node")
    bandwidth: int = entry(0, "bytes per second on each link; 0: no limit", ge=0)


class DiskTable(Section):
    """``simulation.disk``: disk latency."""

    commit: DelayValue | None = entry(None, "duration of one sync, regardless of its size", "500us")


class ProcessorTable(Section):
    """``simulation.processor``: the cost of each step on a node's single thread."""

    turn: Duration | None = entry(None, "CPU time per event loop iteration", "100us")
    message: Duration | None = entry(None, "CPU time per message from a peer", "10us")
    request: Duration | None = entry(None, "CPU time per client request", "150us")
    start: Duration | None = entry(None, "startup time of a restarted process", "350ms")
    start_spread: Duration | None = entry(None, "interval within which all members start", "5ms")
    reconnect: Duration | None = entry(
        None, "time for peers to reconnect to a restarted node", "80ms"
    )


class ClockTable(Section):
    """``simulation.clock``: clock skew and drift, drawn for each node."""

    offset: Duration = entry(0, "maximum offset of a wall clock")
    drift_ppm: int = entry(0, "maximum drift in parts per million", ge=0, le=DRIFT_PPM_MAX)


class SimulationTable(Section):
    """``[simulation]``: the simulated hardware. Real runs ignore it."""

    network: NetworkTable = NetworkTable()
    disk: DiskTable = DiskTable()
    processor: ProcessorTable = ProcessorTable()
    clock: ClockTable = ClockTable()


Whole: TypeAlias = Annotated[int, Field(ge=0)]
Span: TypeAlias = Annotated[list[Whole], Field(min_length=2, max_length=2)]
Times: TypeAlias = Annotated[list[Duration], Field(min_length=2, max_length=2)]
Rates: TypeAlias = Annotated[list[Rate], Field(min_length=2, max_length=2)]
Choices: TypeAlias = dict[str, Annotated[list[Any], Field(min_length=1)]]
# Kinds are drawn by index, so append new kinds at the end.
SwarmCommonKind: TypeAlias = Literal["kill", "restart", "pause", "partition", "delay", "loss"]
SwarmMachineKind: TypeAlias = Literal[
    "wipe", "power-loss", "clock-jump", "clock-drift", "slow-disk", "stalled-disk", "full-disk"
]
SwarmLinkKind: TypeAlias = Literal[
    "jitter", "duplicate", "reorder", "bandwidth", "one-way", "bridge", "majorities-ring"
]
SwarmMemberKind: TypeAlias = Literal["transfer", "join", "leave", "replace"]
SwarmFaultKind: TypeAlias = Literal[
    SwarmCommonKind, SwarmMachineKind, SwarmLinkKind, SwarmMemberKind
]


class SwarmTable(Section):
    """``[swarm]``: the ranges for ``fuzz``, as [low, high].

    The fuzzer draws one scenario per seed from these ranges. Both bounds are inclusive.
    """

    nodes: list[Annotated[int, Field(ge=1, le=PROCESSES_MAX)]] = entry(
        [3, 5], "cluster sizes to choose from", min_length=1
    )
    clients: Span = entry([2, 6], "number of clients")
    keys: Span = entry([1, 4], "number of keys")
    rate: Rates = entry([50.0, 300.0], "total rate of all clients")
    duration: Times = entry([1_000_000_000, 3_000_000_000], "length of the load")
    settle: Duration | None = entry(
        None, "longest wait for convergence; default: run.settle", "10s"
    )
    faults: Span = entry([1, 6], "number of faults; [0, 0]: use the scenario's faults")
    fault_kinds: list[SwarmFaultKind] = entry(
        [kind for kind in get_args(SwarmFaultKind) if kind not in ("wipe", "replace")],
        "kinds of faults to inject; default: all but wipe and replace",
        ["kill", "partition"],
        min_length=1,
    )
    fault_length: Times = entry([20_000_000, 1_200_000_000], "duration of each fault")
    one_node: bool = entry(False, "whether all faults of a seed target the same node")
    fault_loss: Share = entry(0.5, "maximum loss rate of a loss fault")
    fault_delay: Duration = entry(100_000_000, "maximum delay of a delay fault")
    loss: Share = entry(0.02, "maximum fraction of all messages that are lost")
    duplicate: Share = entry(0.02, "maximum fraction of messages that are duplicated")
    reorder: Share = entry(0.05, "maximum fraction of messages that are reordered")
    replay: Share = entry(0.0, "maximum fraction of messages redelivered to a restarted node")
    clock_offset: Duration = entry(50_000_000, "maximum offset of a wall clock")
    clock_drift_ppm: int = entry(
        200, "maximum clock drift in parts per million", ge=0, le=DRIFT_PPM_MAX
    )
    clock_jump: Duration = entry(2_000_000_000, "maximum offset of a clock-jump fault")
    slow_disk: Duration = entry(50_000_000, "maximum time that a slow-disk fault adds to a sync")
    workload: Choices = entry(
        {}, "values to draw from, for keys of [workload]", {"value_bytes": [64, 4096]}
    )
    simulation: dict[str, Choices] = entry(
        {}, "values to draw from, for [simulation]", {"network": {"delay": ["90us", "20ms"]}}
    )
    leader: dict[str, Choices] = entry(
        {}, "values to draw from, for leader backends", {"raft": {"pre_vote": [True, False]}}
    )
    leaderless: dict[str, Choices] = entry(
        {}, "values to draw from, for leaderless backends", {"dynamo": {"w": [1, 2]}}
    )

    @model_validator(mode="after")
    def _in_order(self) -> "SwarmTable":
        for name in ("clients", "keys", "rate", "duration", "faults", "fault_length"):
            low, high = getattr(self, name)
            if low > high:
                raise ValueError(f"{name}: the lower bound is greater than the upper bound")
        if not 1 <= self.clients[0] <= self.clients[1] <= CLIENTS_MAX or self.keys[0] < 1:
            raise ValueError(f"expected 1 to {CLIENTS_MAX} clients and at least 1 key")
        return self


class ScenarioDocument(Document):
    """A whole scenario file; without ``[swarm]`` its defaults apply."""

    simulation: SimulationTable = SimulationTable()
    swarm: SwarmTable = SwarmTable()
