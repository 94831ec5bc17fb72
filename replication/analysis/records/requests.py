"""What charts need to know about all measured requests, however many there are."""

from dataclasses import dataclass, field
from typing import NamedTuple

# Besides "ok", "fail" and "unknown", charts distinguish these results of a request.
CONFLICT = "conflict"  # a refused compare-and-set, which is served
BLOCKED = "blocked"  # only a healing released it, so it is not served


class RequestInterval(NamedTuple):
    """The requests of a short interval that lies in one phase."""

    start_ns: int
    served: int
    failed: int
    slowest_ms: float  # of the served requests; 0 if there are none


@dataclass(slots=True)
class RequestCharts:
    """The data of the charts of requests. The keys of the mappings are "reads" and "writes"."""

    # In time order. One is empty if the requests that were due in it belong to a later phase, and
    # it is left out if none was due.
    intervals: list[RequestInterval] = field(default_factory=list)
    # For each result, (time, count) of the requests that ended in an interval of 100 ms.
    results: dict[str, dict[str, list[tuple[int, int]]]] = field(default_factory=dict)
    # Points (latency in ms, quantile) of the distribution, in which timeouts rank last.
    quantiles: dict[str, list[tuple[float, float]]] = field(default_factory=dict)
    is_sample: bool = False  # whether the intervals have only a sample of the requests
