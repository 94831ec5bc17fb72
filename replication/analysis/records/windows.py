"""Metrics of one time window of a run."""

from dataclasses import dataclass, field

from replication.analysis.records.service import Percentiles

BEFORE, DURING, AFTER = PERIODS = ("before", "during", "after")
ALL_CLIENTS = "all clients"


def window_name(period: str, clients: str = ALL_CLIENTS, fault: int = 0) -> str:
    """Return the name by which a metric's path selects a window."""
    parts = period, f"fault {fault}" if fault else "", "" if clients == ALL_CLIENTS else clients
    return " ".join(filter(None, parts))


@dataclass(slots=True)
class RequestMetrics:
    """The outcomes and latencies of the reads or the writes that were due in a window."""

    due: int = 0
    ok: int = 0
    late: int = 0  # blocked by the fault, and acknowledged after it had ended; not part of ok
    fail: int = 0
    unknown: int = 0
    ok_share: float | None = None  # ok divided by due
    latency: Percentiles = field(default_factory=Percentiles)  # of ok and late requests


@dataclass(slots=True)
class WindowMetrics:
    """What one group of clients saw before, during or after a fault."""

    name: str  # in paths: "during", "before fault 2", "during fault 1 minority side"
    fault: int  # its number; 0: all faults together
    period: str  # "before", "during" or "after"
    clients: str  # "all clients", a region, or a side of the partition
    duration_ns: int
    reads: RequestMetrics
    writes: RequestMetrics
    stale_reads: int | None = None  # None: the workload cannot show them
    conflicts: int | None = None  # writes that became a sibling of an earlier one
