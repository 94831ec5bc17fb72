"""Says whether a count of zero is guaranteed, with the condition for that or the reason why not."""

from collections.abc import Sequence

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.anomalies import catalogued
from replication.suite.results import StoredCase

_CHECKS = {"lost-writes": "durability", "lost-updates": "conflicts", "stale-reads": "freshness"}
_CONDITIONS_OF_METHODS = {
    "compare-and-set": "if every writer uses compare-and-set",
    "siblings": "if clients merge siblings",
}
_APPLYING_METHODS = ("atomic update", "CRDT")
_REASONS_OF_METHODS = {"unconditional put": "with unconditional puts"}


def describe_zero(metric: str, case: StoredCase, sides: Sequence[SideFindings]) -> str:
    """Return "guaranteed if ..." or "not guaranteed with ...", for an anomaly that no run had."""
    path = catalogued(metric).path.split(".")
    check = _CHECKS.get(metric) or path[1]
    method = case.setup.get("method", "")
    findings = [side.findings.get(check) for side in sides]
    is_guaranteed = all(finding and finding.is_guaranteed for finding in findings)
    # The check of counters also covers what reads return, but a durable store keeps every update.
    if metric != "stale-reads" and method in _APPLYING_METHODS:
        is_guaranteed |= case.setup.get("not-durable") == ""
    if metric == "stale-reads":
        condition, reason = case.setup.get("fresh-if", ""), case.setup.get("not-fresh", "")
    else:
        condition, reason = case.setup.get("durable-if", ""), case.setup.get("not-durable", "")
    if metric not in ("stale-reads", "lost-writes"):
        condition = _CONDITIONS_OF_METHODS.get(method, condition)
        reason = _REASONS_OF_METHODS.get(method, reason)
    if is_guaranteed:
        return f"guaranteed {condition}".rstrip()
    return f"not guaranteed {reason}".rstrip()
