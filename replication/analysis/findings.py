"""The findings of the analysis: verdicts with coverage and witnesses, measures, and pictures.

They are plain data with a JSON form, so a report renders them without computing anything. Times are
nanoseconds since the start of the run, and durations nanoseconds unless a name says ``_ms``.
Pictures say in ``left_out`` what they omit.
"""

import json
from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from replication.analysis.records.data import (
    ConflictLedger,
    ConvergenceReport,
    Pbs,
    ReplicationLag,
    Staleness,
)
from replication.analysis.records.pictures import WitnessPicture
from replication.analysis.records.service import (
    Availability,
    Failover,
    Gossip,
    Handoff,
    LatencyPoint,
    Leadership,
    LeasePeriod,
    MemberChange,
    Percentiles,
    Region,
    RolePeriod,
    SnapshotInstall,
    SplitBrain,
    StandbyNote,
)
from replication.analysis.records.windows import ALL_CLIENTS, WindowMetrics
from replication.errors import ConfigError, check_format
from replication.history import DriverReport, FaultRecord, MachineReport


class Verdict(StrEnum):
    """In ascending order of gravity."""

    VALID = "valid"
    UNKNOWN = "unknown"
    VIOLATED = "violated"


def combine(verdicts: Iterable[Verdict]) -> Verdict:
    """Return the gravest verdict. Without any it is UNKNOWN, since nothing was shown."""
    return max(verdicts, key=list(Verdict).index, default=Verdict.UNKNOWN)


@dataclass(slots=True)
class Witness:
    """The few operations that prove a violation."""

    words: str  # the story in one or a few sentences, for a person
    key: str | None = None
    operations: list[int] = field(default_factory=list)  # indexes into the history
    at_ns: int | None = None
    causes: list[str] = field(
        default_factory=list
    )  # sentences on why a fault was not masked: what the history tells of why
    picture: WitnessPicture | None = None


@dataclass(slots=True)
class Coverage:
    """What a verdict is based on."""

    judged: int = 0
    by_outcome: dict[str, int] = field(default_factory=dict)  # "ok" | "fail" | "unknown"
    by_kind: dict[str, int] = field(default_factory=dict)
    keys: int = 0
    by_fault: dict[int, int] = field(default_factory=dict)  # fault number -> acknowledged in window
    by_side: dict[str, int] = field(default_factory=dict)  # the same, of the clients of each side
    smallest: str = ""  # the smallest violation that would have been found
    notes: list[str] = field(default_factory=list)  # reasons why it is inconclusive


@dataclass(slots=True)
class Finding:
    check: str  # "linearizability"
    title: str  # "Linearizable"
    verdict: Verdict
    summary: str  # one sentence with numbers
    coverage: Coverage = field(default_factory=Coverage)
    witnesses: list[Witness] = field(default_factory=list)  # the first few
    violations: int = 0  # how many in all
    promised: bool = True  # whether this side promises it: a broken promise fails a run
    counts: dict[str, int] = field(default_factory=dict)  # further numbers, for expectations
    seconds: float = 0.0  # left out of comparisons between analyses
    reason: str = ""  # why it is UNKNOWN


@dataclass(slots=True)
class Rung:
    """One level of consistency and whether it held."""

    name: str  # of a check, or "sessions"
    title: str
    verdict: Verdict


@dataclass(slots=True)
class Ladder:
    """How consistent a side was, whatever it promises."""

    rungs: list[Rung] = field(default_factory=list)  # the weakest first
    strongest: str | None = None  # title of the strongest that held
    broke: str | None = None  # title of the weakest that broke


@dataclass(slots=True)
class SideFindings:
    family: str
    backend: str
    title: str
    promise: str
    simulated: bool
    seed: int
    nodes: list[str]
    load_start_ns: int
    measure_start_ns: int
    load_end_ns: int
    heal_ns: int
    settle_end_ns: int
    verdict: Verdict  # of the promised checks, combined
    findings: dict[str, Finding]
    reads: Percentiles
    writes: Percentiles
    availability: dict[str, Availability]  # "reads", "writes", and per side of a partition
    failovers: list[Failover]
    conflicts: ConflictLedger
    convergence: ConvergenceReport
    faults: list[FaultRecord]
    roles: list[RolePeriod]
    latency_points: list[LatencyPoint]
    windows: list[WindowMetrics] = field(default_factory=list)  # before, during and after faults
    control: bool = False  # a control run: the scenario's faults were not injected
    regions: list[Region] = field(default_factory=list)
    leader_regions: list[str] = field(default_factory=list)  # where it was, in order of time
    split_brains: list[SplitBrain] = field(default_factory=list)
    leases: list[LeasePeriod] = field(default_factory=list)
    standbys: list[StandbyNote] = field(default_factory=list)
    leadership: Leadership | None = None
    snapshots: list[SnapshotInstall] = field(default_factory=list)
    handoffs: list[Handoff] = field(default_factory=list)
    member_changes: list[MemberChange] = field(default_factory=list)
    gossip: Gossip | None = None
    staleness: Staleness = field(default_factory=Staleness)
    replication_lag: ReplicationLag | None = None  # None: its nodes report no progress
    ladder: Ladder = field(default_factory=Ladder)
    pbs: Pbs | None = None
    throughput_per_s: float = 0.0  # acknowledged operations while measuring
    operations: dict[str, int] = field(default_factory=dict)  # outcome -> count
    messages_per_operation: float | None = None  # between nodes, per operation sent
    bytes_per_operation: float | None = None
    region_bytes_per_operation: float | None = None  # from one region to another, clients included
    cpu_us_per_operation: float | None = None  # of all nodes
    busiest_node_share: float | None = None  # of the CPU time of all nodes
    conditions: str = ""  # of a real database: who fails over, and what is not at its default
    polled_every_ns: int = 0  # how often the leader was polled; 0: nodes reported it
    simulated_disks: bool = False  # they answer a sync at once, so latencies compare with no others
    fdatasync_ms_p50: float | None = None
    fdatasync_ms_p99: float | None = None
    thinned: str | None = None
    generator_bound: bool = False
    driver: DriverReport = field(default_factory=DriverReport)
    machine: MachineReport = field(default_factory=MachineReport)
    lag_share: float | None = None  # of the driver in the latencies, the worse of p50 and p99
    unserved: str | None = None  # why the load shows nothing, if too little was acknowledged
    has_data_expectations: bool = False  # the scenario's; they can replace missing guarantees
    interrupted: bool = False
    problems: list[str] = field(default_factory=list)
    settings: dict[str, Any] = field(default_factory=dict)
    configuration: str = ""  # for column heads: "N=3 R=2 W=2, strict, siblings"
    client_policy: dict[str, str] = field(default_factory=dict)  # see ``plan.client_policy``
    causes: list[str] = field(default_factory=list)  # sentences on why a fault was not masked

    @property
    def client_groups(self) -> list[str]:
        """The regions that have windows of their own, or else the sides of the partition."""
        groups = [w.clients for w in self.windows if not w.fault and w.clients != ALL_CLIENTS]
        return [region.name for region in self.regions if groups] or list(dict.fromkeys(groups))

    @property
    def promises_nothing(self) -> bool:
        """Whether no check holds this side to anything."""
        return not any(each.promised for each in self.findings.values())

    @property
    def doubt(self) -> str | None:
        """Why this side cannot pass, whatever its checks found; None if it can."""
        if self.interrupted:
            return "the run was interrupted"
        if self.machine.too_busy:
            return "the machine was too busy"
        if self.unserved is None and self.promises_nothing and not self.has_data_expectations:
            return "it promises nothing that could be judged"
        return self.unserved


@dataclass(slots=True)
class ExpectationResult:
    place: str  # "expect[2]"
    side: str
    words: str  # "linearizability is valid"
    verdict: Verdict  # VALID: met
    observed: str  # in words or numbers
    measure: str | None = None  # its path, where it is about one


@dataclass(slots=True)
class RunFindings:
    name: str
    title: str
    question: str
    seed: int
    started_unix_ns: int
    versions: dict[str, str]  # replication, python, grpcio, platform
    sides: dict[str, SideFindings]  # "leader", "leaderless"; one or both, in this order
    expectations: list[ExpectationResult]
    verdict: Verdict
    again: str  # the command that repeats the run
    folder: str | None = None
    answer: str = ""  # to the question, in a sentence or two
    answer_form: str = ""  # with measures in place of their values, for any sides
    remark: str = ""  # a sentence that belongs to the figures
    measures: list[str] = field(default_factory=list)  # that the question is about, by name
    metric_definitions: int = 1  # compare metrics only between runs with the same number

    @property
    def control(self) -> bool:
        """Whether this is a control run, in which the scenario's faults were not injected."""
        return any(side.control for side in self.sides.values())


FORMAT = 3  # of findings.json
# Raised when a metric keeps its name and changes its meaning (see docs/results.md).
METRIC_DEFINITIONS = 2


def findings_to_json(run: RunFindings) -> str:
    """Return the whole run as JSON text, in the order of the fields."""
    import msgspec  # a file of another tool is judged without it

    # Its own encoder refuses lone surrogates, which keys and values may have.
    record = {"format": FORMAT, **msgspec.to_builtins(run, str_keys=True)}
    return json.dumps(record, indent=1, ensure_ascii=False) + "\n"


def findings_from_json(text: str, place: str = "findings.json") -> RunFindings:
    """Return what ``findings_to_json`` wrote; raise ConfigError that says what is wrong where.

    What an older version left out has its default, and what this one has given up is passed over.
    """
    import msgspec

    try:
        record = json.loads(text)
        if not isinstance(record, dict):
            raise ConfigError([f"{place}: expected findings, as a JSON object"])
        check_format(place, record.get("format"), FORMAT)
        return msgspec.convert(record, RunFindings, str_keys=True)
    except json.JSONDecodeError as error:
        problem = f"line {error.lineno}, column {error.colno}: {error.msg}, expected JSON"
        raise ConfigError([f"{place}: {problem}"]) from None
    except msgspec.ValidationError as error:
        raise ConfigError([f"{place}: {error}"]) from None
