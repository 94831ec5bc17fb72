"""Result records for the phases of a run."""

from dataclasses import dataclass, field
from typing import NamedTuple

from replication.analysis.records.service import Percentiles
from replication.wording.phrases import join_names


@dataclass(slots=True)
class Successes:
    """Some acknowledged requests. A figure is None if it is unknown, or a latency of none."""

    slow: int | None = 0  # those that took longer than the run's threshold
    median_ms: float | None = None
    mean_ms: float | None = None
    max_ms: float | None = None
    p99_ms: float | None = None


class OutcomeInterval(NamedTuple):
    """The requests that belong to a short interval, by their outcomes."""

    prompt: int
    slow: int
    given_up: int
    failed: int
    lost: int  # those of the prompt and the slow ones that the store dropped later
    # Those of the prompt and the slow ones that a racing update replaced; None: unknown.
    overwritten: int | None = None


@dataclass(slots=True)
class RequestOutcomes:
    """What became of the requests that the application made (``application_requests``).

    The requests that neither failed nor were given up have succeeded.
    """

    count: int
    failed: int  # the client got an error or a timeout
    given_up: int  # the last attempt was refused because of a conflict
    successes: Successes | None  # None: their latencies are unknown
    late: int = 0  # those successes that had to wait until a fault had ended
    retried: int | None = 0  # repeated after a conflict, whatever their outcome; None: unknown
    operations: int = 0  # the operations of the history that these requests consist of
    # The same requests in equal intervals. Only a phase that is one stretch of time has them.
    over_time: list[OutcomeInterval] = field(default_factory=list)
    lost: int | None = None  # successes that were lost later; only counted with the warm-up
    indefinite: int | None = None  # failed ones that may have taken effect; None: unknown
    late_conflicts: int = 0  # those that were given up only after a fault had ended
    # Unlike ``successes``, these percentiles rank the requests that failed too.
    latency: Percentiles = field(default_factory=Percentiles)

    @property
    def succeeded(self) -> int:
        return self.count - self.failed - self.given_up

    def split_failures(self) -> tuple[int, int]:
        """Return the numbers of definite and of indefinite failures, which must be known."""
        assert self.indefinite is not None
        return self.failed - self.indefinite, self.indefinite

    @property
    def unserved(self) -> int:
        """The requests that failed, or that had to wait until a fault had ended."""
        return self.failed + self.late + self.late_conflicts


@dataclass(slots=True)
class PhaseOutage:
    """The longest outage of the reads or of the writes, as far as it lies in one phase."""

    longest_ns: int | None  # 0: there was none; None: the run cannot tell
    is_open: bool = False  # an outage had not ended when the workload did
    failed_gap_ns: int = 0  # as ``Availability.longest_failed_gap_ns``


@dataclass(slots=True)
class PhaseRequests:
    """The reads or the writes of one group of clients in one phase.

    Reports read this record only through ``analysis.request_counts``.
    """

    outcomes: RequestOutcomes | None = None  # None: unknown
    stale: int | None = None  # stale reads; None for writes
    keys_read: int = 0  # the reads that could be stale: all successful ones, also within updates
    outage: PhaseOutage | None = None  # only for all clients together
    with_warm_up: RequestOutcomes | None = None  # only for the writes of a whole run


@dataclass(slots=True)
class PhaseGroup:
    """The clients on one side of a partition or, in a run without faults, in one region."""

    clients: str  # name of the group: "clients in Frankfurt", "minority side"
    writes: PhaseRequests
    reads: PhaseRequests
    place: str = ""  # the region or zone whose clients these are; empty for another group


def unknown_requests() -> PhaseGroup:
    return PhaseGroup("", PhaseRequests(), PhaseRequests())


@dataclass(slots=True)
class RunPhase:
    """The time with one set of active faults, or the time without any that follows it.

    A fault that repeats has the number of its first occurrence.
    """

    faults: list[int]  # numbers of the faults; empty: the time before the first fault
    is_after: bool  # whether this is the time after these faults
    intervals_ns: list[tuple[int, int]]  # start and end of each part, in ns since the run began
    writes: PhaseRequests
    reads: PhaseRequests
    groups: list[PhaseGroup] = field(default_factory=list)  # empty: the clients are one group
    # The clients of each region, if the run has faults. Otherwise they are the ``groups``.
    regions: list[PhaseGroup] = field(default_factory=list)

    @property
    def has_fault(self) -> bool:
        return bool(self.faults) and not self.is_after

    @property
    def may_have_requests(self) -> bool:
        return any(
            kind.outcomes is None or kind.outcomes.count for kind in (self.writes, self.reads)
        )

    @property
    def name(self) -> str:
        """Words such as "during fault 2" or "after faults 1 and 2"."""
        if not self.faults:
            return "before any fault"
        noun = "fault" if len(self.faults) == 1 else "faults"
        numbers = join_names([*map(str, self.faults)], None)
        return f"{'after' if self.is_after else 'during'} {noun} {numbers}"
