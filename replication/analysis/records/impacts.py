"""Result records for what each fault cost, and for what became of concurrent writes."""

from dataclasses import dataclass, field
from enum import StrEnum


@dataclass(slots=True)
class FaultImpact:
    """The downtime, loss and recovery of one fault. A figure that was not measured is None."""

    fault: int  # number of the fault
    write_outage_ns: int | None = None  # longest write outage that overlapped the fault, in ns
    read_outage_ns: int | None = None  # longest read outage that overlapped the fault, in ns
    lost_writes: int | None = None  # acknowledged writes that were lost in this fault
    recovery_ns: int | None = None  # time until 95 % of the service was back; 0: it never fell
    lower_bounds: list[str] = field(default_factory=list)  # figures that are lower bounds only


class ConflictOutcome(StrEnum):
    """What became of a write. Stored findings depend on these values."""

    REFUSED = "refused"  # it failed because of a conflict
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
