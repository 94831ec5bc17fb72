"""The note on coordinated omission: the percentiles of a closed loop understate a fault."""

from collections.abc import Iterator, Sequence

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.control import headline_metrics
from replication.plan.metrics import SLOW_REQUEST_NS, find_metric
from replication.report.pages.rows import headline_rows, leading_metrics
from replication.report.pages.variants import columns_of
from replication.wording.notes import Note, Priority

_TEXT = (
    "In this closed loop, waiting clients sent nothing, so latency percentiles understate the "
    "fault. An open loop doesn't."
)


def closed_loop_notes(runs: Sequence[RunFindings]) -> Iterator[Note]:
    """Yield the note if a fault made clients wait. It is a detail unless a latency is quoted."""
    if any(_had_waiting_clients(side) for run in runs for side in run.sides.values()):
        priority = Priority.EXPLANATION if _quotes_latency(runs) else Priority.DETAIL
        yield Note("closed-loop", _TEXT, priority)


def _had_waiting_clients(side: SideFindings) -> bool:
    slowest_ms = max(side.reads.max_ms or 0, side.writes.max_ms or 0)
    return side.closed_loop and bool(side.faults) and slowest_ms * 1e6 > SLOW_REQUEST_NS


def _quotes_latency(runs: Sequence[RunFindings]) -> bool:
    """Return whether the headline, the summary's table or an expectation has a latency."""
    run, columns = runs[0], [column.series for column in columns_of(runs)]
    leading = leading_metrics(columns, run.measures, has_template=bool(run.answer_form))
    names = [row.name for row in headline_rows(columns, leading)]
    names += (metric.name for metric in headline_metrics(run.answer_form))
    names += (expectation.measure or "" for expectation in run.expectations)
    return any(metric.is_latency for metric in filter(None, map(find_metric, names)))
