"""The built-in reports whose first page is Python, by the names of their suite files."""

from collections.abc import Mapping

from replication.batch.options import COMPARISON, CONFLICTS, FAILOVER, QUICK
from replication.conflict_report.page import ConflictPage
from replication.failover_report.page import FailoverPage
from replication.overview.page import ComparisonPage, QuickPage
from replication.setup_report.frame import Page
from replication.setup_report.records import Report

PAGES: Mapping[str, type[Page]] = {
    QUICK: QuickPage,
    COMPARISON: ComparisonPage,
    FAILOVER: FailoverPage,
    CONFLICTS: ConflictPage,
}


def page_of(report: Report) -> Page:
    """Return the page of a report, with the runs that it has at present."""
    return PAGES[report.name](report)
