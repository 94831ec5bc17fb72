"""Finds the guarantee that a limit on lost or stale data needs.

A short run can refute such a limit, but only a guarantee can meet it. The same holds for a check.
"""

from collections.abc import Iterator, Mapping

from replication.analysis.checks.transactions import guaranteed_level
from replication.analysis.findings import SideFindings
from replication.analysis.guarantees import guaranteed_check
from replication.analysis.records.guarantees import Condition, Guarantee, Reason, weakest
from replication.analysis.tolerance import uses_paxos
from replication.checker.transactions.isolation import Level
from replication.checker.verdicts import may_apply_write_twice
from replication.checker.view import View
from replication.experiments.built_in.shared.records import Cause, Limit
from replication.plan.metrics import Unit, find_metric, metric_unit
from replication.plan.risks import Risk

# The conditions on the machines, with the words for a fault that breaks them. The other conditions
# are on the workload, which fulfils them, or else the guarantee is absent.
BROKEN_CONDITIONS: Mapping[Cause, str] = {
    Condition.CLOCKS_AGREE: "a clock is off",
    Condition.CLOCK_RATE: "a clock drifts",
    Condition.TIMELY_DELETES: "a tombstone is purged early",
    Condition.NO_POWER_LOSS: "the power fails",
    Condition.EVERY_DISK: "a disk is lost",
}
RISKS: Mapping[Cause, Risk] = {
    Condition.CLOCKS_AGREE: Risk.CLOCK_SKEW,
    Condition.CLOCK_RATE: Risk.CLOCK_DRIFT,
    Condition.TIMELY_DELETES: Risk.EARLY_PURGE,
    Condition.NO_POWER_LOSS: Risk.POWER_LOSS,
    Condition.EVERY_DISK: Risk.DISK_LOSS,
    Reason.CLOCK_SKEW: Risk.CLOCK_SKEW,
    Reason.PURGED_TOMBSTONES: Risk.EARLY_PURGE,
}
# The metrics and checks that are about the same anomaly as another metric, by that metric.
_SAME_ANOMALY = {
    "lost-writes": (
        *("durability", "deletes-undone"),
        *("split-brains", "split-brain-lost", "dropped-acknowledged"),
    ),
    "stale-reads": (
        *("freshness", "fault-stale-reads", "stale-share", "fault-stale-share"),
        *("stale-age-p50", "stale-age-p99", "stale-age-max"),
    ),
    "lost-elements": ("lost-elements-share", "unexplained-losses"),
    "lost-increments": ("lost-increments-share",),
}
_CHECKS_OF_METRICS = {
    "vanished-writes": "conflicts",
    "differing-at-end": "convergence",
    "unreplicated-writes": "convergence",
}
_SESSION_CHECKS = "read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads"
# Each of these checks holds if a stronger one does.
_IMPLIED_BY = {
    "sequential": ("linearizability",),
    "causal": ("linearizability",),
    **dict.fromkeys(_SESSION_CHECKS, ("linearizability", "causal")),
}


def subject_of(limit: Limit) -> str:
    """Return the metric or the check whose guarantee a limit needs; "" if it needs none."""
    metric = None if limit.comparison == "holds" else find_metric(limit.name)
    path = (metric.path if metric else limit.name).split(".")
    name = metric.name if metric else limit.name
    if path[0] == "windows" and path[-1].startswith("stale_read"):
        return "stale-reads"
    for anomaly, others in _SAME_ANOMALY.items():
        if name in (anomaly, *others):
            return anomaly
    own = "lost-updates", "lww-discarded", "lost-or-discarded", "duplicated-increments"
    if limit.comparison == "holds" or name in (*own, "isolation-level"):
        return name
    if path[0] == "findings" and (path[-1] == "violations" or (metric and metric.counts_anomalies)):
        return path[1]
    return _CHECKS_OF_METRICS.get(name, "")


def is_zero(limit: Limit) -> bool:
    """Return whether a limit allows no anomaly at all, as "below = 1" does for a count."""
    if limit.comparison == "below":
        return limit.bound <= 1 and metric_unit(limit.name) is Unit.COUNT
    return True


def guarantee_for(limit: Limit, view: View, side: SideFindings) -> Guarantee | None:
    """Return what the run's settings guarantee about a limit; None if it needs no guarantee."""
    subject = subject_of(limit)
    if not subject:
        return None
    is_discarding = view.history.promises.last_write_wins and not uses_paxos(view)
    discards = _absent_if(is_discarding, Reason.LAST_WRITE_WINS)
    match subject:
        case "lww-discarded":
            return discards
        case "lost-or-discarded":
            return weakest([discards, side.guarantees.durability])
        case "duplicated-increments":
            return _absent_if(view.cached(may_apply_write_twice), Reason.RESENT_WRITES)
        case "isolation-level":
            is_weaker = view.cached(guaranteed_level) <= min(limit.bound, max(Level))
            return _absent_if(is_weaker, Reason.WEAKER_MODEL)
    return side.guarantees.against(subject) or _of_check(subject, view, side)


def _absent_if(is_absent: bool, reason: Reason) -> Guarantee:
    return Guarantee(reasons=(reason,)) if is_absent else Guarantee()


def _of_check(check: str, view: View, side: SideFindings) -> Guarantee:
    findings = map(side.findings.get, (check, *_IMPLIED_BY.get(check, ())))
    if any(finding and finding.is_guaranteed for finding in findings):
        return guaranteed_check(view, check)
    own = side.guarantees
    if check == "read-your-writes":
        return own.freshness
    related = {
        "convergence": [],
        "conflicts": [own.durability, own.updates],
        **dict.fromkeys(("elements", "counter"), (own.durability, own.updates, own.freshness)),
    }
    reasons = weakest(related.get(check, [own.durability, own.freshness])).reasons
    return Guarantee(reasons=reasons or (Reason.WEAKER_MODEL,))


def causes_of(guarantee: Guarantee) -> Iterator[Cause]:
    """Yield why a guarantee cannot meet a limit: its reasons, or its conditions on the machines."""
    yield from guarantee.reasons
    yield from (each for each in guarantee.conditions if each in BROKEN_CONDITIONS)


def describe_cause(cause: Cause) -> str:
    """Return "if a clock is off" or "because R + W ≤ N"."""
    if isinstance(cause, Reason):
        return Guarantee(reasons=(cause,)).detail
    return f"if {BROKEN_CONDITIONS[cause]}"
