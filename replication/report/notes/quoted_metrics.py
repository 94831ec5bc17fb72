"""Finds the metrics that a summary quotes. A note on any other metric is a detail."""

from collections.abc import Sequence

from replication.analysis.findings import RunFindings
from replication.analysis.metrics.control import headline_metrics
from replication.plan.metrics import Metric, find_metric
from replication.report.labels.variants import columns_of
from replication.report.sections.metric_rows import summary_metrics


def quoted_metrics(runs: Sequence[RunFindings]) -> list[Metric]:
    """Return the metrics of the headline, the table and the expectations."""
    run, columns = runs[0], [column.series for column in columns_of(runs)]
    names = summary_metrics(columns, run.measures)
    names += (metric.name for metric in headline_metrics(run.answer_form))
    names += (expectation.measure or "" for expectation in run.expectations)
    return list(filter(None, map(find_metric, names)))
