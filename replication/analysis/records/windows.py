"""Result records for the metrics before, during and after a fault."""

from dataclasses import dataclass, field

from replication.analysis.records.service import Percentiles

BEFORE, DURING, AFTER = "before", "during", "after"
ALL_CLIENTS = "all clients"


def window_name(period: str, clients: str = ALL_CLIENTS, fault: int = 0) -> str:
    """Return the name of a time window as used in metric paths, such as "during fault 2".

    ``fault`` is the number of the fault; 0 stands for all faults together.
    """
    parts = period, f"fault {fault}" if fault else "", "" if clients == ALL_CLIENTS else clients
    return " ".join(filter(None, parts))


@dataclass(slots=True)
class RequestMetrics:
    """The outcomes and latencies of the reads or the writes that were due in a window."""

    due: int = 0  # number of requests that belong to the window
    ok: int = 0
    late: int = 0  # requests that were acknowledged only after a fault had ended; not part of ok
    fail: int = 0  # requests that definitely failed
    unknown: int = 0  # requests that failed, but may have taken effect
    ok_share: float | None = None  # success rate of the due requests, 0 to 1
    latency: Percentiles = field(default_factory=Percentiles)  # of all that were not refused
    undecided: int = 0  # up to metric definitions 6: requests left out of the success rate
    given_up: int | None = None  # requests whose last attempt was refused because of a conflict


@dataclass(slots=True)
class SecondHalf:
    """The requests that were due in the second half of a fault, after its interruption."""

    due: dict[str, int]  # number of "writes" and of "reads"
    failed: dict[str, int]  # those of them that were not served
    failed_at: list[str]  # the nodes at which those failed
    successes: Percentiles  # latencies of the reads and writes that succeeded


@dataclass(slots=True)
class WindowMetrics:
    """Metrics of one group of clients before, during or after a fault."""

    name: str  # name in metric paths: "during", "before fault 2", "during fault 1 minority side"
    fault: int  # number of the fault; 0: all faults together
    period: str  # position relative to the fault: "before", "during" or "after"
    clients: str  # client group: "all clients", a region, or a side of the partition
    duration_ns: int
    reads: RequestMetrics
    writes: RequestMetrics
    stale_reads: int | None = None  # stale reads in the window; None: the workload can't show them
    conflicts: int | None = None  # writes in the window that became a sibling of an earlier one
    requests: int | None = None  # reads and writes that were due in the window
    failed_or_slow: int | None = None  # requests that failed or were slow
    failed_or_slow_share: float | None = None  # those as a fraction of the requests, 0 to 1
    client_downtime_ns: int | None = None  # mean time that a client lost in their first burst
    lasting_failed_or_slow_share: float | None = None  # their fraction in the window's second half
    stale_read_share: float | None = None  # stale reads as a fraction of the successful reads
    lower_bounds: list[str] = field(default_factory=list)  # durations that the window's end cut off
    failed_share: float | None = None  # fraction of the requests that failed or timed out
    slow_share: float | None = None  # fraction of the requests that were served, but slowly
    keys_read: int = 0  # the reads that could be stale: all successful ones, also within updates
    second_half: SecondHalf | None = None  # only during a fault; None there: unknown
