"""The fixed list of metrics in the table that compares seeds, variants or stored runs."""

from collections.abc import Sequence

from replication.analysis.findings import SideFindings
from replication.analysis.metrics.anomalies import WORKLOAD_ANOMALIES, catalogued, has_occurred
from replication.analysis.metrics.lookup import metric_value

SLOWDOWN_MIN = 2  # of a median latency during the faults, or against another run
_SERVED_SHARE_MIN = 2 / 3  # below it, a median reflects the failures, which have their own row
_KINDS = "write", "read"
_HARMS = (
    *map(catalogued, ("lost-writes", "split-brains", "lost-updates")),
    *WORKLOAD_ANOMALIES,
    *map(catalogued, ("stale-reads", "differing-at-end", "write-outage", "read-outage")),
)
_CONFLICTS = catalogued("concurrent-siblings"), catalogued("refused-conflicts")
_CONFLICT_SHARE_MIN = 0.05  # of the writes
_SPEED = "write-p50", "read-p50", "write-p50-by-region", "write-p99", "read-p99", "fast-path"
_SPEED_IN_FAULTS = "fault-write-p50", "fault-read-p50", "fault-write-p99", "converged"


def harm_metrics(sides: Sequence[SideFindings]) -> list[str]:
    """Return the names of the metrics that show a harm in any of the runs."""
    names = [metric.name for metric in _HARMS if has_occurred(metric, sides)]
    for kind in _KINDS:
        during = catalogued(f"fault-{kind}s-acknowledged")
        if has_occurred(during, sides):
            names.append(during.name)
        elif has_occurred(catalogued(f"unserved-{kind}s"), sides):
            names.append(f"{kind}s-acknowledged")
    for metric in _CONFLICTS:
        if any(_is_frequent(metric.name, side) for side in sides):
            names.append(metric.name)
    for kind in _KINDS:
        medians = [value for side in sides if (value := metric_value(side, f"baseline-{kind}-p50"))]
        if medians and max(medians) >= SLOWDOWN_MIN * min(medians):
            names.append(f"baseline-{kind}-p50")
        if any(_was_slowed(kind, side) for side in sides):
            names.append(f"fault-{kind}-p50")
    return names


def further_metrics(sides: Sequence[SideFindings]) -> list[str]:
    """Return the names of the metrics that fill a short table."""
    has_faults = any(side.windows for side in sides)
    names = ["fault-failed-or-slow", *(metric.name for metric in _CONFLICTS)]
    names += _SPEED_IN_FAULTS if has_faults else _SPEED
    return [name for name in names if any(metric_value(side, name) for side in sides)]


def _is_frequent(name: str, side: SideFindings) -> bool:
    writes = metric_value(side, "requested-writes") or 0
    return (metric_value(side, name) or 0) > _CONFLICT_SHARE_MIN * writes


def _was_slowed(kind: str, side: SideFindings) -> bool:
    if (metric_value(side, f"fault-{kind}s-acknowledged") or 0) < _SERVED_SHARE_MIN:
        return False
    during, before = (metric_value(side, f"{w}-{kind}-p50") for w in ("fault", "baseline"))
    return bool(during and before and during >= SLOWDOWN_MIN * before)
