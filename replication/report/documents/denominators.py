"""What a count or a percentage is a part of, taken from the same run."""

import re

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.lookup import metric_value
from replication.plan.metrics import metric_path

_ACKNOWLEDGED = ["findings.durability.counts.acknowledged"]
_REQUESTS = ["operations.ok", "operations.fail", "operations.unknown"]
_WINDOW = r"(windows\.[^.]+)\."
# A pattern for the path of a metric, the paths that add up to its denominator, and its wording.
_DENOMINATORS = (
    (_WINDOW + "failed_or_slow(_share)?", [r"\1.requests"], "of {} requests"),
    (_WINDOW + "stale_read(s|_share)", [r"\1.reads.ok", r"\1.reads.late"], "of {} reads"),
    (_WINDOW + "conflicts", [r"\1.writes.due"], "of {} writes"),
    (r"(.+)\.(reads|writes)\.(ok_share|fail|late|unserved|refused_conflicts|other_failures)",
     [r"\1.\2.due"], r"of {} \2"),
    (r"operations\.(fail|unknown)", _REQUESTS, "of {} requests"),
    (r"staleness\.(stale|share)", ["staleness.judged"], "of {} reads"),
    (r"findings\.linearizability\.violations", _REQUESTS, "in {} requests"),
    (r"conflicts\.(lost|lost_update|lww_discarded|lost_or_discarded|vanished)_count",
     _ACKNOWLEDGED, "of {} acknowledged writes"),
    (r"conflicts\.sibling_sets", _ACKNOWLEDGED, "in {} acknowledged writes"),
    (r"conflicts\.resolved", ["conflicts.sibling_sets"], "of {} sibling sets"),
    (r"convergence\.differing_at_(heal|end\.count)|conflicts\.siblings_at_end",
     ["convergence.keys"], "of {} keys"),
    (r"findings\.elements\.counts\.lost|updates\.lost_elements_share",
     ["updates.acknowledged"], "of {} items"),
    (r"findings\.counter\.counts\.lost|updates\.lost_increments_share",
     ["updates.acknowledged"], "of {} increments"),
    (r"findings\.elements\.counts\.resurrected", ["findings.elements.counts.removed"],
     "of {} removed items"),
    (r"updates\.completed_share", ["updates.requested"], "of {} updates"),
)  # fmt: skip


def describe_denominator(metric: str, side: SideFindings) -> str:
    """Return words such as " of 443 reads"; "" if the metric or the run has no denominator."""
    for pattern, paths, wording in _DENOMINATORS:
        if match := re.fullmatch(pattern, metric_path(metric)):
            total = sum(metric_value(side, match.expand(path)) or 0 for path in paths)
            return " " + match.expand(wording).format(f"{total:,.0f}") if total else ""
    return ""


def describe_unserved(outage_metric: str, side: SideFindings) -> str:
    """Return the words that follow "no outage": ", 5 of 568 writes failed or timed out"."""
    kind = "reads" if "read" in outage_metric else "writes"
    unserved = f"unserved-{kind}"
    count = metric_value(side, unserved)
    if count is None:
        return ""
    return f", {count:,.0f}{describe_denominator(unserved, side)} failed or timed out"
