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
    settle: Duration = entry(5_000_000_000, "time for replicas to become equal after the load")
    operation_timeout: Duration = entry(
        1_000_000_000, "longest time for an operation, retries included"
    )
    seed: int = entry(1, "for all random choices", ge=0, le=SEED_MAX)
    side: Family | None = entry(None, "run only this side", "leader")
    control: bool = entry(False, "a control run: inject no fault, and measure the same windows")


class ClusterSection(Section):
    """``[cluster]``: the clusters of both sides."""

    nodes: int = entry(5, "nodes of each side: n1, n2 ...", ge=1, le=NODES_MAX)
    spares: int = entry(0, 'nodes that wait for a fault of kind "join"', ge=0, le=SPARES_MAX)
    regions: list[Word] = entry(
        [],
        "regions or cities of the nodes, in turn; clients are with their nodes",
        ["us-east", "Frankfurt"],
    )
    round_trips: dict[str, dict[str, Duration]] = entry(
        {}, "between regions of your own", {"paris": {"tokyo": "220ms"}}
    )
    sync: Literal["always", "off"] = entry(
        "always", "whether writes are on disk before they are acknowledged"
    )
    leader: Word = entry("raft", "an installed backend, or module:attribute")
    leaderless: Word = entry("dynamo", "the same, for the other side")


class KeysTable(Section):
    """``workload.keys``: number and distribution of keys."""

    count: int = entry(100, "how many there are", ge=1, le=KEYS_MAX)
    pick: Pick = entry(Pick.UNIFORM, "how they are chosen")
    theta: float | None = entry(
        None, "zipfian, latest: the k-th key has weight 1 / k**theta", 0.99, ge=0, le=10
    )
    hot_keys: Share | None = entry(None, "hotspot: share of the keys that are hot", 0.2)
    hot_operations: Share | None = entry(None, "hotspot: share of the operations on hot keys", 0.8)


class ArrivalTable(Section):
    """``workload.arrival``: when operations start."""

    kind: Literal["open", "closed"] | None = entry(
        None, "open: at a rate; closed: one after the other", "open"
    )
    rate: Rate | None = entry(None, "open: operations of all clients together", "400/s")
    spacing: Spacing | None = entry(None, "open: gaps between operations", "poisson")
    think: Duration | None = entry(
        None, "pause between two operations; open: between a read and its write", "10ms"
    )


def level_spelling(value: object) -> object:
    """Return the canonical spelling of a level: "local-quorum" for "LOCAL_QUORUM"."""
    return value.lower().replace("_", "-") if isinstance(value, str) else value


Level: TypeAlias = Annotated[str, BeforeValidator(level_spelling)]


class LevelsTable(Section):
    """``workload.consistency``: consistency levels of requests."""

    leader: dict[str, Level] = entry({}, "by kind of operation", {"get": "lease"})
    leaderless: dict[str, Level] = entry({}, "the same", {"get": "one", "put": "quorum"})


class OperationTable(Section):
    """``[[workload.operation]]``: one operation of kind = "explicit"."""

    client: Word | None = entry(None, "who does it", "c1")
    at: Duration | None = entry(None, "when; default: after the client's previous one", "1s")
    kind: OperationKind | None = entry(None, "what is done", "put")
    key: Word | None = entry(None, "to which key", "k1")
    value: str | None = entry(None, "what is written", "v1")
    expected: str | None = entry(None, "compare-and-set: the present value; default: none", "v0")
    transaction: Word | None = entry(
        None, "its client's reads of this name are one request, and so are its writes", "t1"
    )


UpdateWay: TypeAlias = Literal["put", "compare-and-set", "type"]


class UpdateTable(Section):
    """``workload.update``: how a value is updated after it was read.

    ``type``: the store's native counter or set, which is updated without a read.
    """

    leader: UpdateWay = entry(
        "compare-and-set", "how it is written, or type: the store itself counts or adds"
    )
    leaderless: UpdateWay = entry("put", "the same")


class WorkloadSection(Section):
    """``[workload]``: the clients and their operations."""

    kind: WorkloadKind = entry(WorkloadKind.REGISTER, "what a key is, or a workload of YCSB")
    clients: int | None = entry(
        None,
        "each does one operation at a time; default: enough for the rate",
        10,
        ge=1,
        le=CLIENTS_MAX,
    )
    placement: Annotated[
        Annotated[str, BeforeValidator(_placement), Tag("text")]
        | Annotated[list[Word], Tag("a list")],
        by_form,
    ] = entry("spread", 'their home nodes, in turn: spread, or a list like ["n1", "n3"]')
    route: Route = entry(Route.FOLLOW, "whether they use other nodes than their own")
    mix: dict[str, Share] | None = entry(
        None, "share of each kind of operation, in total 1", {"get": 0.5, "put": 0.5}
    )
    keys: KeysTable = KeysTable()
    arrival: ArrivalTable | None = None
    value_bytes: int = entry(64, "size of a written value", ge=0, le=VALUE_BYTES_MAX)
    preload: bool = entry(False, "write every key before the load starts; at most 10,000 keys")
    context: bool = entry(True, "a write carries the context of its client's last read")
    read_before_write: bool = entry(
        False, "register: read a key before each write, so that only concurrent writes conflict"
    )
    retries: int = entry(
        0, "leader: how often a write of unknown outcome is sent again", ge=0, le=100
    )
    update: UpdateTable = UpdateTable()
    consistency: LevelsTable = LevelsTable()
    replicas: dict[str, int] = entry(
        {}, "leaderless: R and W that requests ask for", {"get": 1, "put": 3}
    )
    atomic: bool = entry(
        True, "transfers, orders, on-call, posts: in transactions, on systems that have them"
    )
    check: Literal["all", "written"] = entry(
        "all", "on-call: a write is refused if anything that was read has changed, or only its key"
    )
    operation: list[OperationTable] = []


class MomentTable(Section):
    """``[[moment]]``: a pause with an explanation in ``replication live``."""

    at: Duration = Field(description="after the start of the load", examples=["2s"])
    say: str = Field(min_length=1, description="one or two sentences", examples=["Look at n3."])
    ask: str = entry("", "a question, shown first", "Who will wait?")
    show: str = entry("", "what nodes show from the moment before on: a key, or log", "log")


class TargetTable(Section):
    """``fault.target`` with a separate target for each side."""

    leader: Word | None = None
    leaderless: Word | None = None


class FaultTable(Section):
    """``[[fault]]``: a fault to inject, with its timing and target."""

    kind: FaultKind | None = entry(None, "what goes wrong", "kill")
    at: Duration | None = entry(None, "when it begins, after the start of the load", "2s")
    for_: Duration | None = entry(None, "how long it lasts", "3s", alias="for")
    until: Duration | None = entry(None, "or when it ends; default: with the load", "5s")
    side: Family | None = entry(None, "only on this side", "leader")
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
        'for each side its own: { leader = "n1", leaderless = "n2" }',
        "leader",
    )
    shape: PartitionShape | None = entry(None, "partition: who is cut off from whom", "halves")
    sides: list[list[Word]] | None = entry(
        None, "partition: the same, as lists of nodes or regions", [["n1", "n2"]]
    )
    direction: Direction | None = entry(
        None, "one-way: which messages of the target are lost", "inbound"
    )
    delay: Duration | None = entry(
        None, "delay: of each message; disk: of each sync; stutter: each stop", "50ms"
    )
    jitter: Duration | None = entry(
        None, "delay, jitter: random extra delay of each message, at most", "20ms"
    )
    loss: Share | None = entry(None, "loss: share of messages that are lost", 0.05)
    duplicate: Share | None = entry(None, "duplicate: share of messages that arrive twice", 0.05)
    reorder: Share | None = entry(None, "reorder: share of messages that are held back", 0.05)
    hold: Duration | None = entry(None, "duplicate, reorder: how late they arrive, at most", "5ms")
    bandwidth: Bandwidth | None = entry(None, "bandwidth: limit of each link", "64KB/s")
    offset: SignedDuration | None = entry(None, "clock: how far the wall clock is off", "-500ms")
    drift_ppm: int | None = entry(
        None,
        "clock: parts per million too fast, or slow",
        -200,
        ge=-DRIFT_PPM_MAX,
        le=DRIFT_PPM_MAX,
    )
    strobe: Duration | None = entry(None, "clock: the offset comes and goes, this long each", "1s")
    effect: DiskEffect | None = entry(None, "disk: what is wrong with it", "slow")
    torn: bool = entry(False, "disk, lose-unsynced: a write may be lost in part")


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
        description="small letters, digits and -", examples=["one-replica"]
    )
    set: list[Word] = Field(
        min_length=1, description="its changes, written as for --set", examples=[["w=1", "r=1"]]
    )
    apart: bool = entry(False, "run only when it is asked for by its name")


class WhenTable(Section):
    """``expect.when``: the settings under which an expectation applies."""

    leader: dict[str, dict[str, Any]] = {}
    leaderless: dict[str, dict[str, Any]] = {}
    workload: WorkloadSection = WorkloadSection()


class ExpectTable(Section):
    """``[[expect]]``: a condition that the run has to meet."""

    side: Literal["leader", "leaderless", "both"] = entry("both", "which side has to meet it")
    check: Word | None = entry(None, "see replication checks", "linearizability")
    verdict: Literal["valid", "violated"] | None = entry(
        None, "expected verdict of the check", "valid"
    )
    measure: Word | None = entry(None, "instead of a check, with a bound", "write-outage")
    below: Bound | None = entry(None, "upper bound", "4s")
    above: Bound | None = entry(None, "lower bound", "200ms")
    equals: Bound | None = entry(None, "the value itself", 0)
    when: WhenTable | None = entry(
        None, "only with these settings", {"leaderless": {"dynamo": {"w": 2}}}
    )


class Document(Section):
    """A whole scenario file."""

    title: Word | None = entry(None, "what happens, in a few words", "The leader dies")
    question: Word | None = entry(None, "what it asks", "How long are writes down?")
    answer: str = entry(
        "",
        "{ } is a measure, [ ] once for each side",
        "[{system} was unavailable for writes for {write-outage}].",
    )
    measures: list[Word] = entry([], "the first rows of tables", ["write-outage", "write-p50"])
    run: RunSection = RunSection()
    cluster: ClusterSection = ClusterSection()
    leader: dict[str, dict[str, Any]] = entry({}, "settings by name of backend")
    leaderless: dict[str, dict[str, Any]] = entry({}, "settings by name of backend")
    workload: WorkloadSection = WorkloadSection()
    fault: list[FaultTable] = []
    expect: list[ExpectTable] = []
    variant: list[VariantTable] = []
    moment: list[MomentTable] = []


class DelayTable(Section):
    """A probability distribution of a delay."""

    median: Duration | None = entry(None, "lognormal, with sigma")
    sigma: Annotated[float, Field(ge=0, le=5)] | None = None
    floor: Duration | None = entry(None, "exponential, with mean on top")
    mean: Duration | None = None
    low: Duration | None = entry(None, "uniform, up to high")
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
            raise ValueError("low is above high")
        return self


DelayValue: TypeAlias = Annotated[
    Annotated[Duration, Tag("text")] | Annotated[DelayTable, Tag("a table")], by_form
]


class NetworkTable(Section):
    """``simulation.network``: baseline for all messages; faults add to it."""

    delay: DelayValue | None = entry(None, "one way, between nodes; or a distribution", "90us")
    client_delay: DelayValue | None = entry(
        None, "the same, between client and node", {"median": "120us", "sigma": 0.3}
    )
    loss: Share = entry(0.0, "share of messages that are lost")
    duplicate: Share = entry(0.0, "share of messages that arrive twice")
    reorder: Share = entry(0.0, "share of messages that later ones overtake")
    reorder_hold: Duration = entry(5_000_000, "for how long they wait at most")
    replay: Share = entry(0.0, "share of messages to a node that come again after its restart")
    bandwidth: int = entry(0, "bytes per second and link; 0: no limit", ge=0)


class DiskTable(Section):
    """``simulation.disk``: disk latency."""

    commit: DelayValue | None = entry(None, "one sync, whatever it covers", "500us")


class ProcessorTable(Section):
    """``simulation.processor``: the cost of each step on a node's single thread."""

    turn: Duration | None = entry(None, "for each round of its loop", "100us")
    message: Duration | None = entry(None, "for a message of a peer", "10us")
    request: Duration | None = entry(None, "for an operation of a client", "150us")
    start: Duration | None = entry(None, "until a restarted process serves", "350ms")
    start_spread: Duration | None = entry(None, "within which all members start", "5ms")
    reconnect: Duration | None = entry(None, "until all are connected to it again", "80ms")


class ClockTable(Section):
    """``simulation.clock``: clock skew and drift, drawn for each node."""

    offset: Duration = entry(0, "of the wall clock, at most")
    drift_ppm: int = entry(0, "parts per million too fast or slow, at most", ge=0, le=DRIFT_PPM_MAX)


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
        [3, 5], "one of these", min_length=1
    )
    clients: Span = entry([2, 6], "how many")
    keys: Span = entry([1, 4], "how many")
    rate: Rates = entry([50.0, 300.0], "operations of all clients together")
    duration: Times = entry([1_000_000_000, 3_000_000_000], "of the load")
    settle: Duration | None = entry(
        None, "for replicas to become equal; default: as in the scenario", "10s"
    )
    faults: Span = entry([1, 6], "how many; [0, 0]: those of the scenario")
    fault_kinds: list[SwarmFaultKind] = entry(
        [kind for kind in get_args(SwarmFaultKind) if kind not in ("wipe", "replace")],
        "default: all but wipe and replace",
        ["kill", "partition"],
        min_length=1,
    )
    fault_length: Times = entry([20_000_000, 1_200_000_000], "how long each")
    one_node: bool = entry(False, "whether all faults of a seed strike the same node")
    fault_loss: Share = entry(0.5, "of a loss fault, at most")
    fault_delay: Duration = entry(100_000_000, "of a delay fault, at most")
    loss: Share = entry(0.02, "share of all messages that are lost, at most")
    duplicate: Share = entry(0.02, "share that arrives twice, at most")
    reorder: Share = entry(0.05, "share that later ones overtake, at most")
    replay: Share = entry(0.0, "share that comes again to a node that has restarted, at most")
    clock_offset: Duration = entry(50_000_000, "of wall clocks, at most")
    clock_drift_ppm: int = entry(200, "parts per million, at most", ge=0, le=DRIFT_PPM_MAX)
    clock_jump: Duration = entry(2_000_000_000, "of a clock-jump, at most")
    slow_disk: Duration = entry(50_000_000, "added to a sync, at most")
    workload: Choices = entry(
        {}, "keys of [workload]: values to draw from", {"value_bytes": [64, 4096]}
    )
    simulation: dict[str, Choices] = entry(
        {}, "keys of [simulation], likewise", {"network": {"delay": ["90us", "20ms"]}}
    )
    leader: dict[str, Choices] = entry(
        {}, "settings by name of backend, likewise", {"raft": {"pre_vote": [True, False]}}
    )
    leaderless: dict[str, Choices] = entry(
        {}, "the same, for the other side", {"dynamo": {"w": [1, 2]}}
    )

    @model_validator(mode="after")
    def _in_order(self) -> "SwarmTable":
        for name in ("clients", "keys", "rate", "duration", "faults", "fault_length"):
            low, high = getattr(self, name)
            if low > high:
                raise ValueError(f"{name} goes from a larger to a smaller value")
        if not 1 <= self.clients[0] <= self.clients[1] <= CLIENTS_MAX or self.keys[0] < 1:
            raise ValueError("clients and keys begin at 1")
        return self


class ScenarioDocument(Document):
    """A whole scenario file; without ``[swarm]`` its defaults apply."""

    simulation: SimulationTable = SimulationTable()
    swarm: SwarmTable = SwarmTable()
