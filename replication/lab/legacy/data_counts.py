"""Stale reads, undone deletes and conflicts, up to version 7 of the metric definitions."""

from replication.analysis.checks import conflicts
from replication.analysis.findings import SideFindings
from replication.analysis.metrics.data.atomicity import with_atomicity
from replication.analysis.metrics.data.staleness import reads_of_old_versions, summarize_stale_reads
from replication.analysis.records.data import ConflictReport, Staleness
from replication.checker.findings import Verdict
from replication.checker.verdicts import versions_identify_writes
from replication.checker.view import View


def restore_earlier_data_counts(side: SideFindings, view: View) -> None:
    """Only old versions were stale, and only the nodes counted undone deletes."""
    if not versions_identify_writes(view):
        side.staleness, side.conflicts = Staleness(), ConflictReport()
        return
    side.staleness = with_atomicity(view, summarize_stale_reads(view, reads_of_old_versions(view)))
    report = side.conflicts
    report.undone_delete_count = report.repairs.get("deletes_undone")
    report.lower_bounds = [name for name in report.lower_bounds if name != "undone_delete_count"]
    if finding := side.findings.get(conflicts.CHECK.name):
        # The check did not read the count of lost updates.
        report.vanished_count = finding.violations = len(conflicts.writes_lost_to_conflicts(view))
        if finding.violations:
            finding.verdict = Verdict.VIOLATED
        elif finding.verdict is Verdict.VIOLATED:
            finding.verdict = Verdict.VALID
