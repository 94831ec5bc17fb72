"""Counts of writes over time, for the charts of losses and conflicts."""

from collections import Counter
from collections.abc import Iterable

from replication.analysis.metrics.latency import BUCKET_NS
from replication.checker.view import View
from replication.history import Operation


def count_over_time(view: View, writes: Iterable[Operation]) -> list[tuple[int, int]]:
    """Return (start of a 100 ms bucket, writes that completed in it) for each non-empty bucket.

    The buckets are those of ``Availability.buckets``, the first of which starts when the warm-up
    ends. Writes of the warm-up fall into earlier buckets of the same grid. A write that never
    completed counts at the end of the workload.
    """
    origin_ns, load_end_ns = view.history.measure_start_ns, view.history.load_end_ns
    times_ns = (load_end_ns if write.complete_ns is None else write.complete_ns for write in writes)
    return sorted(Counter(at_ns - (at_ns - origin_ns) % BUCKET_NS for at_ns in times_ns).items())
