"""Chooses the checks for a caller that reads only guarantees, counts of data and its own limits.

Only the consistency models are optional. Every other check either counts lost or stale data, or
applies to one kind of workload, whose result it is.
"""

from collections.abc import Iterable, Mapping

from replication.analysis.checks import CHECKS, causal, sequential, sessions
from replication.analysis.metrics.data.discards import discarded_writes
from replication.checker.findings import Finding, Verdict
from replication.checker.linearizability import keys as linearizability
from replication.checker.view import View
from replication.plan.metrics import metric_path

NOT_CHECKED = "not checked"
_MODELS = (linearizability.CHECK, sequential.CHECK, causal.CHECK, *sessions.CHECKS)


def optional_checks(view: View, wanted: Iterable[str]) -> set[str]:
    """Return the checks on which no guarantee depends, and none of the ``wanted`` figures.

    ``wanted`` has the names of checks and of metrics.
    """
    names = {check.name for check in CHECKS}
    paths = [
        ["findings", name] if name in names else metric_path(name).split(".") for name in wanted
    ]
    optional = {c.name for c in _MODELS if not c.may_be_guaranteed(view.history.promises)}
    asked = {path[1] for path in paths if path[0] == "findings" and len(path) > 1}
    # The verdict on one model depends on those of the weaker models; see ``enforce_hierarchy``.
    if asked & {*optional, "*"} or any(path[0] == "ladder" for path in paths):
        return set()
    if view.cached(discarded_writes):  # they count as lost unless the history is linearizable
        optional.discard(linearizability.CHECK.name)
    return optional


def needs_all_checks(view: View, findings: Mapping[str, Finding]) -> bool:
    """Return whether the optional checks matter after all, given the results of the others.

    They help to explain a violated guarantee. They can also withdraw a pass of linearizability from
    a store without one order of writes, whose discarded writes then count as lost.
    """
    if any(each.promised and each.verdict is Verdict.VIOLATED for each in findings.values()):
        return True
    strongest = findings.get(linearizability.CHECK.name)
    is_linearizable = strongest is not None and strongest.verdict is Verdict.VALID
    return is_linearizable and not view.history.promises.one_order
