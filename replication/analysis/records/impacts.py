"""Result records for what a run and each fault cost, and for what became of concurrent writes."""

from dataclasses import dataclass, field
from enum import StrEnum

from replication.analysis.records.phases import PhaseGroup
from replication.analysis.records.service import unproven_outages


@dataclass(slots=True)
class AffectedRequests:
    """The reads or the writes that failed, or that were slow (``availability.episodes``)."""

    count: int = 0
    episodes: int = 0  # separate periods with such requests
    duration_ns: int = 0  # total length of the episodes, in ns
    due: int = 0  # requests that were due in the episodes, whether affected or not
    share: float | None = None  # the affected fraction of those, 0 to 1
    lower_bounds: list[str] = field(default_factory=list)  # durations that the run's end cut off


@dataclass(slots=True)
class RequestImpact:
    """What clients saw of their reads, or of their writes."""

    failed: AffectedRequests  # the client got an error or a timeout
    slow: AffectedRequests  # it succeeded, but later than the run's threshold
    conflicts: int | None = None  # given up after a conflict; None: no write had a condition
    slowest_p50_ms: float | None = None  # the highest median latency of a phase after an injection
    rolled_back: int = 0  # acknowledged by an isolated leader and lost, so they end no outage
    includes_read: bool = False  # whether a latency includes the read that preceded the write
    lower_bounds: list[str] = field(default_factory=list)  # latencies among the timeouts
    # Whether each of these writes is a compare-and-set, or each of these reads is linearizable.
    need_consensus: bool = False


@dataclass(slots=True)
class Impact:
    """What clients saw in the whole run."""

    writes: RequestImpact | None  # None: the workload has no writes
    reads: RequestImpact | None


@dataclass(slots=True)
class Anomalies:
    """The anomalies that some clients saw. A count is None if the workload cannot show any."""

    stale_reads: int | None = None
    lost_updates: int | None = None
    lower_bounds: list[str] = field(default_factory=list)  # counts that are lower bounds only


@dataclass(slots=True)
class PartitionSideImpact:
    """What the clients on one side of a run's only fault, a network partition, saw in that run."""

    name: str  # as in the names of ``SideFindings.availability``: "the minority", "side 1"
    is_isolated: bool  # whether this side has the nodes that the fault targeted
    impact: Anomalies
    lost_writes: int  # those of the run's lost writes that these clients sent
    unexplained_losses: int | None = None  # likewise; None: unknown
    during: PhaseGroup | None = None  # their requests during the fault
    acknowledged_writes: int | None = None  # of these clients, with the warm-up; None: unknown


@dataclass(slots=True)
class FaultImpact:
    """The outages, loss and recovery of one fault. A figure that was not measured is None."""

    fault: int  # number of the fault
    write_outage_ns: int | None = None  # longest write outage that overlapped the fault, in ns
    read_outage_ns: int | None = None  # longest read outage that overlapped the fault, in ns
    lost_writes: int | None = None  # acknowledged writes that were lost in this fault
    recovery_ns: int | None = None  # time until 95 % of the service was back; 0: it never fell
    lower_bounds: list[str] = field(default_factory=list)  # figures that are lower bounds only
    write_failed_gap_ns: int | None = None  # as ``Availability.longest_failed_gap_ns``
    read_failed_gap_ns: int | None = None

    @property
    def upper_bounds(self) -> dict[str, int]:
        return unproven_outages(
            self, write_outage_ns=self.write_failed_gap_ns, read_outage_ns=self.read_failed_gap_ns
        )


class ConflictOutcome(StrEnum):
    """What became of a write. Stored findings depend on these values."""

    SIBLING = "sibling"  # the store kept it next to an earlier write
    RESOLVED = "resolved"  # it became a sibling, which a client then read and replaced
    MERGED = "merged"  # the store applied it as well as a concurrent update
    OVERWRITTEN = "overwritten"  # the store kept either it or a concurrent blind write
    LOST_UPDATE = "lost update"
    LOST_WRITE = "lost write"


@dataclass(slots=True)
class ConflictCount:
    """The writes with one ``ConflictOutcome``."""

    total: int  # in the whole run
    by_phase: list[int]  # in each of the side's phases; the others were in the warm-up
