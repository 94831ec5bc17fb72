"""Words the lost writes and the lost updates of one system."""

from replication.analysis.findings import SideFindings
from replication.analysis.headline.counts import count_in_sentence
from replication.analysis.metrics.lookup import metric_value
from replication.plan.quantity import is_none_seen


def describe_losses(side: SideFindings) -> str:
    """Return "no lost writes, 17 lost updates", without a count that the workload doesn't have."""
    parts = []
    for metric, noun in (("lost-writes", "lost write"), ("lost-updates", "lost update")):
        count = metric_value(side, metric)
        if count:
            parts.append(count_in_sentence(count, noun))
        elif count is not None:
            parts.append(f"no {noun}s seen" if is_none_seen(metric, count) else f"no {noun}s")
    return ", ".join(parts)
