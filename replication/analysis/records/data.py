"""What became of the data: conflicts, stale reads, convergence."""

from dataclasses import dataclass, field
from typing import Any

from replication.analysis.records.pictures import SpaceTime


@dataclass(slots=True)
class Conflict:
    """Concurrent versions of one key, and how they ended."""

    key: str
    at_ns: int
    node: str | None
    versions: list[dict[str, Any]]  # write_id, dot, client, value, node that coordinated
    ended: str  # "left as siblings" | "resolved by <write id>" | "merged on read" | "dropped"
    ended_at_ns: int | None = None


@dataclass(slots=True)
class VanishedWrite:
    """An acknowledged write that is gone although no later writer had seen it."""

    write_id: str
    key: str
    value: str | None
    acknowledged_ns: int
    acknowledged_by: str | None
    why: str  # in words
    winner: str | None = None  # write id that stands in its place
    cause: str = ""  # "clock skew", "tie", ... (``checks.conflicts``)


@dataclass(slots=True)
class PairedWrite:
    """One of two concurrent writes: client, node, time, and what its writer had read."""

    write_id: str
    node: str | None
    begun_ns: int
    ended_ns: int | None
    outcome: str
    context: list[str]  # write ids that its writer had read


@dataclass(slots=True)
class ConcurrentPair:
    """Two writes of a key that had not seen each other."""

    key: str
    first: PairedWrite
    second: PairedWrite  # began later
    apart_ns: int | None  # from the end of the first to the begin of the second; None: overlapped
    became: str


@dataclass(slots=True)
class AppearedWrite:
    """A write that took effect although its client was told that it failed, or nothing."""

    write_id: str
    key: str
    outcome: str  # "fail" or "unknown"
    error: str | None
    told_ns: int | None  # when the client gave up
    seen_ns: int | None  # end of the first read that returned it; None: only a replica held it


@dataclass(slots=True)
class ConflictingKey:
    key: str
    pairs: int = 0
    sibling_sets: int = 0
    sibling_count_max: int = 0
    vanished: int = 0
    undone: int = 0  # deletes that an old copy undid after they were purged, as nodes tell
    appeared: int = 0
    stale_reads: int = 0
    differs: bool = False  # its replicas still differed at the end


@dataclass(slots=True)
class ConflictLedger:
    concurrent_writes: int = 0  # acknowledged, with neither writer aware of the other
    sibling_sets: int = 0
    siblings_at_end: int = 0  # keys that still hold more than one version
    sibling_count_max: int = 0
    resolved: int = 0
    dropped_by_timestamp: int = 0
    read_repairs: int = 0
    lost_count: int | None = None  # acknowledged writes that the store dropped; a lower bound
    lost_update_count: int | None = None  # None: the workload has no counters, sets or lists
    lww_discarded_count: int | None = None  # acknowledged writes discarded by last-write-wins
    vanished: list[VanishedWrite] = field(default_factory=list)  # the first 100
    vanished_count: int | None = None  # None: a put openly replaces what it finds
    conflicts: list[Conflict] = field(default_factory=list)  # the first 100
    pair_count: int = 0
    pairs: list[ConcurrentPair] = field(default_factory=list)  # the first 100
    ended: dict[str, int] = field(default_factory=dict)  # how sibling sets ended -> how many
    resolvers: dict[str, int] = field(default_factory=dict)  # client -> sets that it resolved
    vanished_by_cause: dict[str, int] = field(default_factory=dict)
    failed_visible: int = 0
    unknown_visible: int = 0
    appeared: list[AppearedWrite] = field(default_factory=list)  # the first 100
    worst_keys: list[ConflictingKey] = field(default_factory=list)  # ten
    open_sets: list[tuple[int, int]] = field(default_factory=list)  # (from when on, sibling sets)
    repairs: dict[str, int] = field(default_factory=dict)  # (``analysis.upkeep``)
    space_time: SpaceTime | None = None  # of the worst key


@dataclass(slots=True)
class VisibilityBin:
    """Reads that began between two distances from the end of the newest write of their key."""

    from_ms: float
    to_ms: float
    reads: int
    fresh: int
    predicted: float | None  # None: nothing was predicted

    @property
    def share(self) -> float:
        """Return how many of the reads were fresh."""
        return self.fresh / self.reads


@dataclass(slots=True)
class Pbs:
    """Probabilistically bounded staleness, predicted and measured (``analysis.staleness``)."""

    n: int
    r: int
    w: int
    # Of the reads while nothing failed, by versions: the newest, one of the last two ...
    within_predicted: list[float]  # lower bounds, by k - 1
    within_measured: list[float]
    bins: list[VisibilityBin] = field(default_factory=list)
    rmse: float | None = None  # over the bins with enough reads, as a share
    rmse_by_chance: float | None = None  # what so many reads would differ by if all were true
    drawn_from: dict[str, int] = field(default_factory=dict)  # leg -> delays measured
    note: str = ""  # why there is no prediction


@dataclass(slots=True)
class StaleRead:
    operation: int
    client: str
    key: str
    node: str | None
    at_ns: int  # begun
    age_ns: int
    returned: list[str]  # write ids


@dataclass(slots=True)
class Staleness:
    """Reads that returned a version although a newer one had been acknowledged before they began.

    Only measured reads count. The age of a stale read is how long the first newer version had been
    acknowledged when the read began.
    """

    judged: int = 0
    stale: int = 0
    share: float | None = None
    p50_age_ms: float | None = None  # of the stale ones
    p99_age_ms: float | None = None
    max_age_ms: float | None = None
    worst: list[StaleRead] = field(default_factory=list)  # the oldest ten


@dataclass(slots=True)
class ConvergenceReport:
    heal_ns: int
    converged_ns: int | None  # None: not while the run watched
    after_heal_ns: int | None
    keys: int = 0
    differing_at_heal: int | None = None
    differing_at_end: list[str] = field(default_factory=list)
    watched: list[tuple[int, int]] = field(default_factory=list)  # (when, keys that differed)


@dataclass(slots=True)
class ReplicationLag:
    """Time from a write's acknowledgement until the last replica of its key has stored it."""

    writes: int  # in the sample
    p50_ms: float
    p99_ms: float
    max_ms: float
    unreplicated_share: float  # of writes that some replica had not stored when the run ended
    lower_bounds: list[str] = field(default_factory=list)  # percentiles that depend on such writes
