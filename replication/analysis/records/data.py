"""Findings about the data: conflicts, stale reads, convergence and replication lag."""

from dataclasses import dataclass, field
from typing import Any

from replication.analysis.records.diagrams import SpaceTime


@dataclass(slots=True)
class Conflict:
    """Concurrent versions of one key, and how the conflict ended."""

    key: str
    at_ns: int
    node: str | None
    versions: list[dict[str, Any]]  # concurrent versions: write_id, dot, client, value, coordinator
    ended: str  # "left as siblings", "resolved by <write id>", "dropped" or "dropped by timestamp"
    ended_at_ns: int | None = None


@dataclass(slots=True)
class VanishedWrite:
    """An acknowledged write that is gone although no later writer had seen it."""

    write_id: str
    key: str
    value: str | None
    acknowledged_ns: int
    acknowledged_by: str | None
    why: str  # explanation of how the write was lost
    winner: str | None = None  # id of the write that replaced it
    cause: str = ""  # cause of the loss: "clock skew", "tie", "concurrent", ...


@dataclass(slots=True)
class PairedWrite:
    """One of two concurrent writes: id, node, times and causal context."""

    write_id: str
    node: str | None
    begun_ns: int
    ended_ns: int | None
    outcome: str
    context: list[str]  # ids of the writes that the writer had read


@dataclass(slots=True)
class ConcurrentPair:
    """Two writes of one key, neither of which had seen the other."""

    key: str
    first: PairedWrite
    second: PairedWrite  # the write that began later
    apart_ns: int | None  # gap between the two writes; None: they overlapped
    became: str


@dataclass(slots=True)
class AppearedWrite:
    """A write that took effect although its client got an error or no response."""

    write_id: str
    key: str
    outcome: str  # outcome that the client saw: "fail" or "unknown"
    error: str | None
    told_ns: int | None  # time at which the client gave up on the write
    seen_ns: int | None  # end of the first read that returned the write; None: stored, never read


@dataclass(slots=True)
class ConflictingKey:
    key: str
    pairs: int = 0
    sibling_sets: int = 0
    sibling_count_max: int = 0
    vanished: int = 0
    undone: int = 0  # purged deletes that a stale replica undid, as reported by the nodes
    appeared: int = 0
    stale_reads: int = 0
    differs: bool = False  # whether the key's replicas still differed at the end of the run


@dataclass(slots=True)
class ConflictLedger:
    concurrent_writes: int = 0  # acknowledged writes that overlapped another client's write
    sibling_sets: int = 0
    siblings_at_end: int = 0  # keys that have siblings at the end of the run
    sibling_count_max: int = 0
    resolved: int = 0
    dropped_by_timestamp: int = 0
    read_repairs: int = 0
    lost_count: int | None = None  # acknowledged writes that the store dropped; a lower bound
    lost_update_count: int | None = None  # None: the workload has no counters, sets or lists
    lww_discarded_count: int | None = None  # acknowledged writes discarded by last-write-wins
    vanished: list[VanishedWrite] = field(default_factory=list)  # the first 100
    vanished_count: int | None = None  # writes lost in conflicts; None: puts overwrite by design
    conflicts: list[Conflict] = field(default_factory=list)  # the first 100
    pair_count: int = 0
    pairs: list[ConcurrentPair] = field(default_factory=list)  # the first 100
    ended: dict[str, int] = field(default_factory=dict)  # sibling sets by how they ended
    resolvers: dict[str, int] = field(default_factory=dict)  # sibling sets resolved, by client
    vanished_by_cause: dict[str, int] = field(default_factory=dict)
    failed_visible: int = 0
    unknown_visible: int = 0
    appeared: list[AppearedWrite] = field(default_factory=list)  # the first 100
    worst_keys: list[ConflictingKey] = field(default_factory=list)  # the ten most affected
    open_sets: list[tuple[int, int]] = field(default_factory=list)  # (time, open sibling sets)
    repairs: dict[str, int] = field(default_factory=dict)  # repair counters, summed over all nodes
    space_time: SpaceTime | None = None  # space-time diagram of the most affected key


@dataclass(slots=True)
class VisibilityBin:
    """Reads that began ``from_ms`` to ``to_ms`` after the newest write of their key had ended."""

    from_ms: float
    to_ms: float
    reads: int
    fresh: int
    predicted: float | None  # predicted fraction of fresh reads; None: no prediction

    @property
    def share(self) -> float:
        """Return the fraction of reads that were fresh."""
        return self.fresh / self.reads


@dataclass(slots=True)
class Pbs:
    """Probabilistically bounded staleness, predicted and measured (``analysis.staleness``)."""

    n: int
    r: int
    w: int
    # Fraction of the reads outside faults that returned one of the k newest versions, by k - 1.
    within_predicted: list[float]  # lower bounds on P(read is within k versions), for k = 1, 2, ...
    within_measured: list[float]
    bins: list[VisibilityBin] = field(default_factory=list)
    rmse: float | None = None  # RMS error of the predicted fraction of fresh reads, over large bins
    rmse_by_chance: float | None = None  # RMS error expected from sampling noise alone
    drawn_from: dict[str, int] = field(default_factory=dict)  # delay samples used, by message leg
    note: str = ""  # reason why there is no staleness prediction


@dataclass(slots=True)
class StaleRead:
    operation: int
    client: str
    key: str
    node: str | None
    at_ns: int  # invocation time of the read
    age_ns: int
    returned: list[str]  # ids of the writes that the read returned


@dataclass(slots=True)
class Staleness:
    """Reads that returned a version although a newer one had been acknowledged before they began.

    Only measured reads count. The age of a stale read is how long the first newer version had been
    acknowledged when the read began.
    """

    judged: int = 0
    stale: int = 0
    share: float | None = None
    p50_age_ms: float | None = None  # median age of the stale reads
    p99_age_ms: float | None = None
    max_age_ms: float | None = None
    worst: list[StaleRead] = field(default_factory=list)  # the ten stalest reads


@dataclass(slots=True)
class ConvergenceReport:
    heal_ns: int
    converged_ns: int | None  # time at which the replicas converged; None: not within the run
    after_heal_ns: int | None
    keys: int = 0
    differing_at_heal: int | None = None
    differing_at_end: list[str] = field(default_factory=list)
    watched: list[tuple[int, int]] = field(default_factory=list)  # (time, divergent keys) samples


@dataclass(slots=True)
class ReplicationLag:
    """Time from a write's acknowledgement until the last replica of its key has stored it."""

    writes: int  # writes sampled for replication lag
    p50_ms: float
    p99_ms: float
    max_ms: float
    unreplicated_share: float  # fraction of sampled writes missing from a replica at the end
    lower_bounds: list[str] = field(default_factory=list)  # percentiles that are lower bounds only
