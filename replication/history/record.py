"""What happened: operations, node events and faults on one clock. Append-only, pure data.

It is written by ``replication.runner``, on real processes or in virtual time, and read by
``replication.analysis``, which cannot tell the two apart. All times are integer nanoseconds since
the start of the run; the load begins at ``load_start_ns``.
``replication.history.files`` knows how a side of a run lies on disk.
"""

from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from replication.promises import Promises


class OperationKind(StrEnum):
    GET = "get"
    PUT = "put"
    DELETE = "delete"
    COMPARE_AND_SET = "compare-and-set"

    @property
    def is_write(self) -> bool:
        """Whether it can change the key."""
        return self is not OperationKind.GET


class Outcome(StrEnum):
    """The fate of an operation, as far as its client knows."""

    OK = "ok"
    FAIL = "fail"  # it did not and never will take effect
    UNKNOWN = "unknown"  # it may have taken effect, or may yet


PRELOAD_CLIENT_PREFIX = "preload-"  # of the clients that write the initial data


class Phase(StrEnum):
    """Which part of the run an operation belongs to."""

    WARMUP = "warmup"  # judged by the checks, left out of every measure
    LOAD = "load"
    FINAL = "final"  # the reads of every key after healing and settling


@dataclass(slots=True)
class SeenVersion:
    """One version that a read returned, or that a replica holds."""

    write_id: str  # "client:sequence"
    tombstone: bool = False
    dot: str | None = None  # "actor:counter"
    value: str | None = None
    timestamp_ns: int | None = None  # lww: wall clock of the coordinator


@dataclass(slots=True)
class Operation:
    """One operation of one client, from its intended start to its outcome."""

    index: int  # unique in this history, ascending by invocation
    client: str
    kind: OperationKind
    key: str
    phase: Phase
    intended_ns: int  # when the plan wanted it to start; latency counts from here
    invoke_ns: int  # when it was handed to the client session
    complete_ns: int | None  # None: the run ended first (outcome unknown, or fail for a read)
    outcome: Outcome
    value: str | None = None  # writes: what was written
    expected: str | None = None  # compare-and-set: what the key had to hold; None = missing
    write_id: str | None = None  # writes: "client:sequence"
    update: str | None = None  # puts: "count" or "add"; the store applies the value to what it has
    transaction: str | None = None  # its name: all of its operations have the same
    based_on: list[str] = field(default_factory=list)  # writes: ids it replaces knowingly
    seen: list[SeenVersion] = field(default_factory=list)  # ok reads
    consistency: str | None = None  # asked for explicitly
    replicas_asked: int = 0  # leaderless: the R or W asked for explicitly; 0: as the level says
    node: str | None = None  # that answered last
    term: int | None = None
    log_index: int | None = None
    replicas: list[str] = field(default_factory=list)  # leaderless: whose answers counted
    fallbacks: list[str] = field(default_factory=list)  # those of `replicas` that stood in
    dot: str | None = None  # writes, dvv
    error: str | None = None  # class of the error (replication/errors.py)
    message: str | None = None
    attempts: int = 1
    redirects: int = 0  # attempts that ended in NotLeader
    repeats: int = 0  # writes: attempts after one that may have taken effect
    turned_ns: int | None = None  # when the last attempt was sent, if it was not the first
    first_node: str | None = None  # that the client asked first, if that is not `node`

    @property
    def is_preload(self) -> bool:
        """Whether it belongs to the initial data load, which precedes ``load_start_ns``."""
        return self.phase is Phase.WARMUP and self.client.startswith(PRELOAD_CLIENT_PREFIX)

    @property
    def live(self) -> list[SeenVersion]:
        """The versions that it returned, tombstones left out."""
        return [version for version in self.seen if not version.tombstone]


@dataclass(slots=True)
class NodeEvent:
    """One transition that a node told of; ``fields`` as in protos/replication/v1/event.proto."""

    time_ns: int
    node: str
    name: str  # "role_changed", "election_started", ...
    fields: dict[str, Any] = field(default_factory=dict)

    def number(self, name: str) -> int:
        """Return a field that counts something; 0 if the node left it out."""
        return int(self.fields.get(name) or 0)


@dataclass(slots=True)
class FaultRecord:
    """One fault: what was planned, what was done, and the evidence that it took effect."""

    number: int  # position in the plan, from 1
    kind: str  # "kill", "pause", "partition", ...
    words: str  # "kill the leader (n3)"
    planned_ns: int
    injected_ns: int | None  # None: it could not be injected; `problem` says why
    healed_ns: int | None
    nodes: list[str] = field(default_factory=list)  # killed, paused, or cut off
    sides: list[list[str]] = field(default_factory=list)  # of a partition, clients included
    evidence: list[str] = field(default_factory=list)  # sentences with numbers
    effective: bool = False  # whether there is evidence that it took effect
    problem: str | None = None
    takes_down: bool = False  # its nodes were down until it was healed, or for good
    momentary: bool = False  # over by itself (a restart, a command): it shows in what comes after
    deafens: bool = False  # its nodes hear nobody and are heard: a one-way partition


@dataclass(slots=True)
class ReplicaContents:
    """The versions of one key on one replica at a moment."""

    node: str
    key: str
    owner: bool  # this node is one that is to hold the key
    versions: list[SeenVersion] = field(default_factory=list)


@dataclass(slots=True)
class ContentsSample:
    """Whether all owners of every key held the same, at one moment while settling."""

    time_ns: int
    keys: int
    differing: list[str]  # keys that differ, or whose owners could not be asked
    unreachable: list[str] = field(default_factory=list)  # nodes that did not answer


@dataclass(slots=True)
class LinkTotals:
    messages: int = 0
    bytes: int = 0
    frames: int = 0
    dropped: int = 0
    bytes_between_regions: int = 0  # of the bytes


@dataclass(slots=True)
class LagSamples:
    """Replication lags of acknowledged writes (``replication.runner.lag``); empty: not observed."""

    complete_ns: list[int] = field(default_factory=list)  # every replica stored the write
    censored_ns: list[int] = field(default_factory=list)  # some never did: time to the run's end


SEND_LAG_NS_P99_MAX = 2_000_000  # above it, or above CPU_SHARE_MAX, a run is generator-bound
CPU_SHARE_MAX = 0.6


@dataclass(slots=True)
class DriverReport:
    """How well the load driver kept to the plan.

    The lag is that of operations which waited for the clock: how late the driver began them. Those
    whose client was still busy with the one before are late because of the cluster.
    """

    planned: int = 0
    sent: int = 0
    send_lag_ns_p50: int = 0
    send_lag_ns_p99: int = 0
    cpu_share: float = 0.0  # of one core, while loading
    generator_bound: bool = False
    clients: int = 0  # that had times to keep to; 0: an operation began when the last had ended


# Above it durations, rates and shares are those of the machine. Measured with busy loops beside 101
# runs: up to 25 % none lost an operation to them; above 45 % most did, and latencies were ten times
# those of a quiet machine, where the nodes wait for about 15 %.
WAITED_SHARE_MAX = 0.25


@dataclass(slots=True)
class MachineReport:
    """For which share of the load processes were ready to run and had no core; None: not known."""

    nodes_waited_share: float | None = None  # the mean of those that ran; real databases: None
    driver_waited_share: float | None = None  # with the proxy between databases, if there is one
    others_share: float | None = None  # of all cores, which programs outside of the run used

    @property
    def too_busy(self) -> bool:
        """Whether times, rates and shares of this side say nothing about its cluster."""
        waited = (self.nodes_waited_share or 0.0, self.driver_waited_share or 0.0)
        return max(waited) > WAITED_SHARE_MAX


@dataclass(slots=True)
class History:
    family: str
    backend: str
    title: str  # of the backend
    promises: Promises
    simulated: bool
    seed: int
    nodes: list[str]
    clients: dict[str, str]  # client -> its home node
    load_start_ns: int
    measure_start_ns: int  # load_start_ns + warm-up
    load_end_ns: int
    heal_ns: int  # when all faults were healed and the load had ended
    settle_end_ns: int
    regions: dict[str, str] = field(default_factory=dict)  # of nodes and clients, if there are any
    closed_loop: bool = False  # clients ask again as soon as they are answered, not at set times
    workload: str = "register"  # what values mean: register, counter, set, append (client.updates)
    read_modify_write: bool = False  # every write follows its client's read of the same key
    # In a control run, (number, start, end) of each omitted fault, from the start of the load.
    control_windows: list[tuple[int, int, int]] | None = None
    wall_start_ns: int = 0  # Unix time of time 0
    settings: dict[str, Any] = field(default_factory=dict)
    configuration: str = ""  # the settings that decide the result, for column heads
    client_policy: dict[str, str] = field(default_factory=dict)  # see ``plan.client_policy``
    interrupted: bool = False
    problems: list[str] = field(default_factory=list)  # what broke the run itself
    conditions: str = ""  # of a real database: who fails over, and what is not at its default
    polled_every_ns: int = 0  # who leads, of nodes that told of nothing by themselves; 0: they did
    simulated_disks: bool = False  # of a real database: they answer a sync at once
    fdatasync_ns_p50: int | None = None
    fdatasync_ns_p99: int | None = None
    driver: DriverReport = field(default_factory=DriverReport)
    machine: MachineReport = field(default_factory=MachineReport)
    links: LinkTotals = field(default_factory=LinkTotals)
    node_cpu_seconds: dict[str, float] = field(default_factory=dict)
    counters: dict[str, dict[str, int]] = field(default_factory=dict)  # node -> name -> count
    # One-way delays in nanoseconds by leg ("write", "acknowledgement", "read", "response",
    # "forward", "backward", "own", "queue", "request", "reply"), sampled; see ``delays``.
    delays: dict[str, list[int]] = field(default_factory=dict)
    replication_lag: LagSamples = field(default_factory=LagSamples)
    operations: list[Operation] = field(default_factory=list)
    faults: list[FaultRecord] = field(default_factory=list)
    events: list[NodeEvent] = field(default_factory=list)
    samples: list[ContentsSample] = field(default_factory=list)
    contents: list[ReplicaContents] = field(default_factory=list)  # at the very end
