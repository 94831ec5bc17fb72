"""The built-in reports whose first page is Python, by the names of their suite files."""

from collections.abc import Mapping

from replication.experiments.batch.options import COMPARISON, CONFLICTS, FAILOVER, QUICK
from replication.experiments.built_in.conflicts.page import ConflictPage
from replication.experiments.built_in.failover.page import FailoverPage
from replication.experiments.built_in.overview.page import ComparisonPage, QuickPage
from replication.experiments.built_in.shared.frame import Page
from replication.experiments.built_in.shared.records import Report

PAGES: Mapping[str, type[Page]] = {
    QUICK: QuickPage,
    COMPARISON: ComparisonPage,
    FAILOVER: FailoverPage,
    CONFLICTS: ConflictPage,
}


def page_of(report: Report) -> Page:
    """Return the page of a report, with the runs that it has at present."""
    return PAGES[report.name](report)
