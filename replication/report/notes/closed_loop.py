"""The note on coordinated omission: the percentiles of a closed loop understate a fault."""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.report.notes.quoted_metrics import quoted_metrics
from replication.wording.notes import Note, Priority

_TEXT = (
    "In this closed loop, waiting clients sent nothing, so latency percentiles understate the "
    "fault. An open loop doesn't."
)


def closed_loop_notes(runs: Sequence[RunFindings]) -> Iterator[Note]:
    """Yield the note if a fault made clients wait. It is a detail unless a latency is quoted."""
    if any(_had_waiting_clients(side) for run in runs for side in run.sides.values()):
        quotes_latency = any(metric.is_latency for metric in quoted_metrics(runs))
        priority = Priority.EXPLANATION if quotes_latency else Priority.DETAIL
        yield Note("closed-loop", _TEXT, priority)


def _had_waiting_clients(side: SideFindings) -> bool:
    slowest_ms = max(side.reads.max_ms or 0, side.writes.max_ms or 0)
    return side.closed_loop and bool(side.faults) and slowest_ms * 1e6 > side.slow_request_ns
