"""The lost writes of a store that applies the updates of counters and sets itself.

No client overwrites another's update there, so the store has dropped every one that is missing.
"""

from collections.abc import Mapping

from replication.analysis.checks import elements
from replication.analysis.metrics.data.key_history import key_history
from replication.analysis.metrics.data.races import count_raced_writes
from replication.analysis.records.data import ConflictReport
from replication.checker.findings import Finding
from replication.checker.view import View


def report_applied_updates(view: View, findings: Mapping[str, Finding]) -> ConflictReport:
    """Return the conflict report of a run whose versions do not identify their writes."""
    report = ConflictReport(raced_count=count_raced_writes(view), example=key_history(view))
    is_complete = True
    if counter := findings.get(elements.COUNTER.name):
        report.lost_count = counter.counts.get("lost")
        is_complete = counter.counts.get("lost_max") == report.lost_count
    elif collection := findings.get(elements.ELEMENTS.name):
        counts = collection.counts
        report.lost_count = counts["lost"] + counts.get("resurrected", 0)
        is_complete = not (counts["late"] or counts["never_read"])
    if report.lost_count is not None and not is_complete:
        report.lower_bounds.append("lost_count")
    return report
