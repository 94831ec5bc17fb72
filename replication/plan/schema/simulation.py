"""The schema of ``[simulation]`` and ``[swarm]``, which only the simulator and the fuzzer read."""

from typing import Annotated, Any, Literal, TypeAlias, get_args

from pydantic import (
    AfterValidator,
    Field,
    Tag,
    model_validator,
)

from replication.plan.model import CLIENTS_MAX, FaultKind
from replication.plan.schema.tables import (
    DRIFT_PPM_MAX,
    PROCESSES_MAX,
    Document,
    Duration,
    Fraction,
    NonEmptyText,
    Rate,
    Section,
    by_value_type,
    schema_field,
)
from replication.plan.triggers import (
    COMMITTED,
    ELECTED,
    MESSAGE_EVENTS,
    STEP_EVENTS,
    event_problem,
)
from replication.plan.units import (
    format_for_message,
)
from replication.wording.phrases import join_names

SWARM_KEYS_MAX = 100_000
SWARM_FAULTS_MAX = 500  # of each of the three ranges in [swarm], for one seed
PROFILE_WEIGHT_MAX = 1_000


class DelayTable(Section):
    """A probability distribution of a delay."""

    median: Duration | None = schema_field(None, "median of a lognormal distribution, with sigma")
    sigma: Annotated[float, Field(ge=0, le=5)] | None = None
    floor: Duration | None = schema_field(
        None, "minimum of an exponential distribution; mean is added"
    )
    mean: Duration | None = None
    low: Duration | None = schema_field(None, "minimum of a uniform distribution, with high")
    high: Duration | None = None

    @model_validator(mode="after")
    def _check_distribution(self) -> "DelayTable":
        shapes = ({"median", "sigma"}, {"floor", "mean"}, {"low", "high"})
        if self.model_fields_set not in shapes:
            raise ValueError(
                "expected { median, sigma } (lognormal), { floor, mean } (exponential) or "
                "{ low, high } (uniform)"
            )
        if self.low is not None and self.high is not None and self.low > self.high:
            raise ValueError("the lower bound `low` is greater than the upper bound `high`")
        return self


DelayValue: TypeAlias = Annotated[
    Annotated[Duration, Tag("text")] | Annotated[DelayTable, Tag("a table")], by_value_type
]


class NetworkTable(Section):
    """``simulation.network``: baseline for all messages; faults add to it.

    ``delay`` and ``client_delay`` each take one of these forms:

        "20ms"                             constant
        { low = "0ms", high = "500ms" }    uniform
        { median = "20ms", sigma = 0.5 }   lognormal
        { floor = "5ms", mean = "15ms" }   exponential

    The 99th percentile of a lognormal delay is the median times e^(2.33 sigma). The last form is
    ``floor`` plus an exponential delay with that mean.

    A link keeps its messages in order, so a message also waits for any slower message ahead of it.
    Run ``replication validate`` after you lengthen a delay, because it warns if a timeout or a
    lease has become shorter than a round trip.
    """

    delay: DelayValue | None = schema_field(
        None,
        "one-way delay between nodes: a duration or a distribution",
        "90us",
    )
    client_delay: DelayValue | None = schema_field(
        None, "one-way delay between client and node", {"median": "120us", "sigma": 0.3}
    )
    loss: Fraction = schema_field(0.0, "fraction of messages that are lost")
    duplicate: Fraction = schema_field(0.0, "fraction of messages that arrive twice")
    reorder: Fraction = schema_field(0.0, "fraction of messages that later ones overtake")
    reorder_hold: Duration = schema_field(5_000_000, "maximum delay of a reordered message")
    replay: Fraction = schema_field(
        0.0, "fraction of recent messages redelivered to a restarted node"
    )
    stale_answers: Fraction = schema_field(
        0.0, "probability that a reused request or chunk number gets its old answer again"
    )
    late_link: Duration = schema_field(
        0, "two random nodes first connect after this time, or when one of them restarts"
    )
    bandwidth: int = schema_field(0, "bytes per second on each link; 0: no limit", ge=0)


class DiskTable(Section):
    """``simulation.disk``: disk latency."""

    commit: DelayValue | None = schema_field(
        None, "duration of one sync, regardless of its size", "500us"
    )


class ProcessorTable(Section):
    """``simulation.processor``: the cost of each step on a node's single thread.

    CPU costs
    ---------

    The simulator charges CPU time for each iteration of a node's event loop, client request, peer
    message, stored entry and logged event. The default costs are fitted to real nodes. You can
    replace them with ``turn``, ``request``, ``message``, ``entry`` and ``event``, but the simulated
    throughput then no longer rests on measurements. Each key replaces only its own cost.

    Restarts
    --------

    A simulated node starts in 30 to 60 ms, like a real node without data. The same holds for the
    models of databases, because their start times are not fitted. To imitate a slower start, set
    ``start``, ``start_jitter`` and ``reconnect``. On the live page, a start takes 350 ms so that
    you can see it.
    """

    turn: Duration | None = schema_field(None, "CPU time per event loop iteration", "100us")
    message: Duration | None = schema_field(
        None, "CPU time per message from a peer; default: by protocol", "107us"
    )
    request: Duration | None = schema_field(
        None, "CPU time per client request; default: by protocol", "16us"
    )
    entry: Duration | None = schema_field(
        None, "CPU time per stored entry; default: by protocol", "10us"
    )
    event: Duration | None = schema_field(None, "CPU time per event that a node logs", "43us")
    start: Duration | None = schema_field(None, "startup time of a restarted process", "30ms")
    start_jitter: Duration | None = schema_field(None, "maximum random extra startup time", "30ms")
    start_spread: Duration | None = schema_field(
        None, "interval within which all members start", "5ms"
    )
    reconnect: Duration | None = schema_field(
        None, "time for peers to reconnect to a restarted node; default: at once", "80ms"
    )
    requests_first: bool = schema_field(
        False, "handle waiting client requests before waiting messages and timers, not after them"
    )


class ClockTable(Section):
    """``simulation.clock``: clock skew and drift, drawn for each node."""

    offset: Duration = schema_field(0, "maximum offset of a wall clock")
    drift_ppm: int = schema_field(0, "maximum drift in parts per million", ge=0, le=DRIFT_PPM_MAX)


DiskLossName: TypeAlias = Literal["off", "wipe", "restore"]


class ChecksTable(Section):
    """``simulation.checks``: further checks, which ``fuzz`` enables for ``storm``."""

    auxiliary_invariants: bool = schema_field(
        False, "check the rules that each node must follow, and what a restart would restore"
    )
    liveness: Literal["off", "all-up", "one-down", "failover"] = schema_field(
        "off", "require new writes and reads to succeed after the run, perhaps after one more crash"
    )
    disk_loss: DiskLossName = schema_field(
        "off", "after the run, wipe a follower or restore it from a backup; it must catch up"
    )


class SimulationTable(Section):
    """``[simulation]``: the simulated hardware.

    Real processes refuse ``network`` and ``clock``, and ignore the other tables.
    """

    network: NetworkTable = NetworkTable()
    disk: DiskTable = DiskTable()
    processor: ProcessorTable = ProcessorTable()
    clock: ClockTable = ClockTable()
    checks: ChecksTable = ChecksTable()


_PAIR = Field(min_length=2, max_length=2)
IntRange: TypeAlias = Annotated[list[Annotated[int, Field(ge=0)]], _PAIR]
KeyCountRange: TypeAlias = Annotated[list[Annotated[int, Field(ge=0, le=SWARM_KEYS_MAX)]], _PAIR]
FaultCountRange: TypeAlias = Annotated[
    list[Annotated[int, Field(ge=0, le=SWARM_FAULTS_MAX)]], _PAIR
]
DurationRange: TypeAlias = Annotated[list[Duration], _PAIR]
RateRange: TypeAlias = Annotated[list[Rate], _PAIR]
Choices: TypeAlias = dict[str, Annotated[list[Any], Field(min_length=1)]]
# The fuzzer's names for a kind of fault with certain keys, such as a disk fault with one effect.
SWARM_CLOCK_PRESETS = ("clock-jump", "clock-drift")
SWARM_DISK_PRESETS = ("power-loss", "slow-disk", "stalled-disk", "full-disk")
SWARM_PARTITION_PRESETS = ("one-way", "bridge", "majorities-ring")
SwarmFaultKind: Any = Literal[
    *(kind.value for kind in FaultKind if kind.spec.fuzzed_at_times),
    *SWARM_CLOCK_PRESETS,
    *SWARM_DISK_PRESETS,
    *SWARM_PARTITION_PRESETS,
]
SwarmTriggeredKind: Any = Literal[
    *(kind.value for kind in FaultKind if kind.spec.fuzzed_at_events),
    *("one-way", "isolate", "message"),
]
# Kinds are drawn by index, so any change to this list changes the scenario of every seed.
_DEFAULT_SWARM_KINDS = [
    *("kill", "restart", "pause", "partition", "delay", "loss", "power-loss", "clock-jump"),
    *("clock-drift", "slow-disk", "stalled-disk", "full-disk", "jitter", "duplicate", "reorder"),
    *("bandwidth", "one-way", "bridge", "majorities-ring", "transfer", "join", "leave"),
]
ANY_RECORDED_EVENT = "recorded"
# "drop" loses every message of the kind, and "loss" every second one.
SWARM_MESSAGE_EFFECTS = ("drop", "loss", "delay", "jitter", "duplicate")


def _validate_swarm_message(text: str) -> str:
    effect = text.rpartition(":")[0]
    if effect and effect not in SWARM_MESSAGE_EFFECTS:
        expected = ", ".join(SWARM_MESSAGE_EFFECTS)
        raise ValueError(f"{format_for_message(effect)} is not an effect, expected {expected}")
    return text


def _validate_swarm_event(text: str) -> str:
    if text not in (*MESSAGE_EVENTS, ANY_RECORDED_EVENT) and (problem := event_problem(text)):
        raise ValueError(problem)
    return text


class SwarmLimits(Section):
    """The ranges and choices from which the fuzzer draws one scenario per seed."""

    nodes: list[Annotated[int, Field(ge=1, le=PROCESSES_MAX)]] = schema_field(
        [3, 5], "cluster sizes to choose from", min_length=1
    )
    clients: IntRange = schema_field([2, 6], "number of clients")
    keys: KeyCountRange = schema_field([1, 4], "number of keys")
    rate: RateRange = schema_field([50.0, 300.0], "total rate of all clients")
    duration: DurationRange = schema_field([1_000_000_000, 3_000_000_000], "length of the load")
    settle: Duration | None = schema_field(
        None, "longest wait for convergence; default: run.settle", "10s"
    )
    operation_timeout: DurationRange | None = schema_field(
        None, "client timeout; default: run.operation_timeout", ["200ms", "1s"]
    )
    faults: FaultCountRange = schema_field(
        [1, 6], "number of faults; [0, 0]: use the scenario's faults"
    )
    fault_kinds: list[SwarmFaultKind] = schema_field(
        _DEFAULT_SWARM_KINDS,
        "kinds of faults to inject; default: all but "
        + join_names([k for k in get_args(SwarmFaultKind) if k not in _DEFAULT_SWARM_KINDS], None),
        ["kill", "partition"],
        min_length=1,
    )
    fault_length: DurationRange = schema_field(
        [20_000_000, 1_200_000_000], "duration of each fault"
    )
    triggered_faults: FaultCountRange = schema_field(
        [0, 0], "number of further faults that wait for a protocol event", [5, 20]
    )
    triggered_kinds: list[SwarmTriggeredKind] = schema_field(
        ["kill", "kill", "isolate", "isolate", "pause", "partition", "one-way", "delay", "message"],
        "kinds of triggered faults; isolate: from the other nodes, but not from the clients",
        ["kill", "isolate"],
        min_length=1,
    )
    trigger_events: list[Annotated[str, AfterValidator(_validate_swarm_event)]] = schema_field(
        [*STEP_EVENTS, ELECTED, COMMITTED, *MESSAGE_EVENTS, *MESSAGE_EVENTS, ANY_RECORDED_EVENT],
        "values of after to draw from; sent, received, recorded: of a random kind; default: all",
        ["elected", "sent"],
        min_length=1,
    )
    messages: list[Annotated[str, AfterValidator(_validate_swarm_message)]] = schema_field(
        [],
        "kinds of messages to draw from, if the system has them; each may begin with drop:, loss:, "
        "delay:, jitter: or duplicate:; default: all",
        ["duplicate:request-vote"],
    )
    message_faults: FaultCountRange = schema_field(
        [0, 0], "number of further faults that drop, delay or duplicate one kind of message", [0, 3]
    )
    wipes: FaultCountRange = schema_field(
        [0, 0], "number of further faults that wipe a disk, if the system tolerates that", [1, 2]
    )
    regions: IntRange = schema_field(
        [0, 0], "number of regions; below 2: use cluster.regions", [2, 3]
    )
    round_trip: DurationRange = schema_field(
        [10_000_000, 200_000_000], "round-trip time between two of these regions"
    )
    one_node: bool = schema_field(False, "whether all faults of a seed target the same node")
    fault_loss: Fraction = schema_field(0.5, "maximum loss rate of a loss fault")
    fault_delay: Duration = schema_field(100_000_000, "maximum delay of a delay fault")
    loss: Fraction = schema_field(0.02, "maximum fraction of all messages that are lost")
    duplicate: Fraction = schema_field(0.02, "maximum fraction of messages that are duplicated")
    reorder: Fraction = schema_field(0.05, "maximum fraction of messages that are reordered")
    replay: Fraction = schema_field(
        0.0, "maximum fraction of messages redelivered to a restarted node"
    )
    clock_offset: Duration = schema_field(50_000_000, "maximum offset of a wall clock")
    clock_drift_ppm: int = schema_field(
        200, "maximum clock drift in parts per million", ge=0, le=DRIFT_PPM_MAX
    )
    clock_jump: Duration = schema_field(2_000_000_000, "maximum offset of a clock-jump fault")
    slow_disk: Duration = schema_field(
        50_000_000, "maximum time that a slow-disk fault adds to a sync"
    )
    workload: Choices = schema_field(
        {}, "values to draw from, for keys of [workload]", {"value_bytes": [64, 4096]}
    )
    simulation: dict[str, Choices] = schema_field(
        {}, "values to draw from, for [simulation]", {"network": {"delay": ["90us", "20ms"]}}
    )
    leader: dict[str, Choices] = schema_field(
        {}, "values to draw from, for leader backends", {"raft": {"pre_vote": [True, False]}}
    )
    leaderless: dict[str, Choices] = schema_field(
        {}, "values to draw from, for leaderless backends", {"dynamo": {"w": [1, 2]}}
    )
    knobs: dict[str, Choices] = schema_field(
        {},
        "small thresholds and step sizes to draw from, by system",
        {"raft": {"snapshot_bytes": [200, 1000]}},
    )
    knob_fraction: Fraction = schema_field(0.5, "fraction of the seeds that draw knobs")
    knob_keys: KeyCountRange = schema_field([0, 0], "number of keys in those; 0: as in the others")
    disk_loss: dict[str, Annotated[list[DiskLossName], Field(min_length=1)]] = schema_field(
        {},
        "values of simulation.checks.disk_loss to draw from, by system",
        {"raft": ["off", "wipe", "restore"]},
    )

    @model_validator(mode="after")
    def _check_ranges(self) -> "SwarmLimits":
        counts = ("clients", "keys", "faults", "triggered_faults", "message_faults", "wipes")
        times = ("duration", "operation_timeout", "fault_length", "round_trip")
        for name in (*counts, "knob_keys", "regions", "rate", *times):
            low, high = getattr(self, name) or (0, 0)
            if low > high:
                raise ValueError(f"{name}: the lower bound is greater than the upper bound")
        if not 1 <= self.clients[0] <= self.clients[1] <= CLIENTS_MAX or self.keys[0] < 1:
            raise ValueError(f"expected 1 to {CLIENTS_MAX} clients and at least 1 key")
        return self


class SwarmProfile(SwarmLimits):
    """``[[swarm.profile]]``: keys of ``[swarm]`` with other values, for a fraction of the seeds."""

    name: NonEmptyText = Field(description="shown in a seed's title", examples=["elections"])
    weight: int = schema_field(
        1, "how often it is drawn, relative to the others", ge=1, le=PROFILE_WEIGHT_MAX
    )
    systems: list[NonEmptyText] = schema_field([], "draw it only for these systems", ["raft"])


class SwarmTable(SwarmLimits):
    """``[swarm]``: the ranges for ``fuzz``, as [low, high].

    The fuzzer draws one scenario per seed from these ranges. Both bounds are inclusive.

    All other commands ignore this table.
    """

    profile: list[SwarmProfile] = Field(default=[])


class ScenarioDocument(Document):
    """A whole scenario file, including its optional ``[simulation]`` and ``[swarm]`` tables."""

    simulation: SimulationTable = SimulationTable()
    swarm: SwarmTable = SwarmTable()
