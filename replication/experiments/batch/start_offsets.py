"""The times at which the workloads of clusters that run together begin.

Equal seeds give equal arrival times. Without an offset, every request would compete for the cores
with its counterparts in the other clusters. But a request is faster if another one has just woken
the cores, so the offsets must treat all clusters alike.
"""

from collections.abc import Sequence

from replication.plan.plan import Plan
from replication.plan.workloads.operations import GeneratedWorkload, OpenArrival, Spacing
from replication.protocol import MILLISECOND_NS, SECOND_NS

SPREAD_NS = 20 * MILLISECOND_NS
PERIOD_NS_MAX = 2 * SPREAD_NS  # requests that are further apart do not affect each other


def start_offsets_ns(plans: Sequence[Plan]) -> list[int]:
    """Return the offset of each of the clusters that run ``plans``.

    Evenly spaced requests interleave evenly, so each cluster follows another by the same time.
    Random arrivals have no such phase, and so the order also rotates with the seed.
    """
    period_ns = _period_ns(plans[0])
    spread_ns = period_ns if period_ns is not None and period_ns <= PERIOD_NS_MAX else SPREAD_NS
    count, seed = len(plans), plans[0].seed
    return [spread_ns * ((position + seed) % count) // count for position in range(count)]


def _period_ns(plan: Plan) -> int | None:
    """Return the time between the requests of ``plan``, or None if it is not constant."""
    arrival = plan.workload.arrival if isinstance(plan.workload, GeneratedWorkload) else None
    if isinstance(arrival, OpenArrival) and arrival.spacing is Spacing.CONSTANT:
        return round(SECOND_NS / arrival.rate_per_s)
    return None
