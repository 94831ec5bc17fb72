"""The harms that one system had in a run, the largest first.

Headlines and the first rows of tables are derived from them. Each has a phrase that follows the
system's name, such as "lost 3 of 500 acknowledged writes".
"""

from collections import Counter
from collections.abc import Iterator, Set
from dataclasses import dataclass, replace
from enum import IntEnum

from replication.analysis.checks import convergence
from replication.analysis.findings import SideFindings, Verdict
from replication.analysis.headline.losses import Anomaly, anomalies, describe_count
from replication.analysis.metrics.lookup import (
    SeedMedians,
    format_metric,
    is_lower_bound,
    metric_value,
    runs_of,
)
from replication.analysis.worst_run import with_frequency
from replication.plan.metrics import SLOW_ANSWER, SLOW_REQUEST_NS
from replication.wording.amounts import format_percentage
from replication.wording.phrases import join_names, pluralize

FAILED_SHARE_MAX = 0.05  # of the reads or the writes; more failures are never left out
SLOWDOWN_MIN = 2  # of a median latency during the fault; less is not called a harm
SLOW_SHARE_MIN = 0.01  # of the requests during the fault, above the fraction before it
NOT_RECOVERED = "not recovered"
UNAVAILABLE = "was unavailable "
_CHECKS_NAMED_MAX = 3
_KINDS = "write", "read"
_OUTAGE_MARGIN = 1.25  # requests also fail shortly before and after an outage
_FAILURES, _SLOW = "failures", "slow"
_CONFLICTS = ("concurrent-siblings", "refused-conflicts")


class Severity(IntEnum):
    """The kinds of harm, the largest first."""

    GUARANTEE = 1
    DATA_LOSS = 2
    UNAVAILABILITY = 3
    INCONSISTENCY = 4  # stale reads, anomalies of the workload, and conflicts
    LATENCY = 5

    @property
    def depends_on_timing(self) -> bool:
        return self in (Severity.UNAVAILABILITY, Severity.LATENCY)


@dataclass(frozen=True, slots=True)
class Harm:
    """Something that went wrong for the clients of one system."""

    severity: Severity
    kind: str  # equal for the same harm of two systems
    phrase: str
    size: float  # comparable within its kind
    metrics: tuple[str, ...] = ()  # the rows that show it
    is_minor: bool = False  # no headline has it, and a table only if the system had nothing worse

    @property
    def is_outage(self) -> bool:
        return self.kind in ("write-outage", "read-outage")

    @property
    def is_routine(self) -> bool:
        """Whether the system is designed to behave so, and an answer template may leave it out."""
        return self.severity is Severity.LATENCY or self.kind in _CONFLICTS


def find_harms(side: SideFindings, named: Set[str] = frozenset()) -> list[Harm]:
    """Return the harms of a system, without those that the metrics ``named`` already show.

    On a busy machine, only those that don't depend on timing count. Of a run that failed, only
    violated guarantees and lost data count, because the failure may have caused the others.
    """
    if side.problems:
        losses = [h for h in _data_harms(side, frozenset()) if h.severity is Severity.DATA_LOSS]
        return [*_violated_checks(side), *losses]
    harms = [*_violations(side), *_split_brains(side, named)]
    harms += [*_data_harms(side, named), *_conflicts(side, named)]
    if not side.has_unreliable_timing:
        harms += [*_outages(side, named), *_failures(side), *_slowdowns(side)]
    return sorted(harms, key=lambda harm: (harm.is_minor, harm.severity))


def largest_harms(side: SideFindings, named: Set[str] = frozenset()) -> list[Harm]:
    """Return all harms but the minor ones, and the largest of those if the rest are conflicts."""
    harms = find_harms(side, named)
    major = [harm for harm in harms if not harm.is_minor]
    if any(not harm.is_minor and harm.kind not in _CONFLICTS for harm in find_harms(side)):
        return major
    return harms[: len(major) + 1]


def headline_harms(side: SideFindings, named: Set[str] = frozenset()) -> list[Harm]:
    """Return the harms that belong in a headline, without those that the metrics ``named`` show.

    That excludes the minor ones, the requests that failed because of an outage, and the conflicts
    of a run whose subject is a fault.
    """
    omitted = set(_CONFLICTS) if side.faults else set()
    if _outages_explain_failures(side):
        omitted.add(_FAILURES)
    return [h for h in find_harms(side, named) if not h.is_minor and h.kind not in omitted]


def request_harms_outside_headline(side: SideFindings) -> list[Harm]:
    """Return the failed requests that a headline omits, and the slow ones if nothing was worse."""
    stated = {harm.kind for harm in (*headline_harms(side), *harms_hidden_by_medians(side))}
    failures = [harm for harm in find_harms(side) if harm.kind == _FAILURES]
    slow = [harm for harm in largest_harms(side) if harm.kind == _SLOW]
    return [harm for harm in (*failures, *slow) if harm.kind not in stated]


def _outages_explain_failures(side: SideFindings) -> bool:
    """Return whether the failed reads and writes are about those that were due in an outage."""
    duration_ns = side.load_end_ns - side.measure_start_ns
    for kind in _KINDS:
        share, outage_ns = _failed_share(side, kind), metric_value(side, f"{kind}-outage") or 0
        if share > FAILED_SHARE_MAX and share * duration_ns > _OUTAGE_MARGIN * outage_ns:
            return False
    return True


def harms_hidden_by_medians(side: SideFindings) -> Iterator[Harm]:
    """Yield the worst case of each harm that too few seeds had to affect the median."""
    runs = side.runs if isinstance(side, SeedMedians) else ()
    shown = {harm.kind for harm in find_harms(side) if not harm.is_minor}
    hidden: dict[str, list[Harm]] = {}
    for harm in (harm for run in runs for harm in find_harms(run)):
        if not harm.is_minor and harm.kind not in shown:
            hidden.setdefault(harm.kind, []).append(harm)
    for harms in hidden.values():
        worst = max(harms, key=lambda harm: harm.size)
        seeds = f"{len(harms)} of {len(runs)} seeds"
        when = f"in {seeds}" if len(harms) == 1 else f"with one seed ({seeds} had this harm)"
        yield replace(worst, phrase=f"{worst.phrase} {when}")


def describe_failures(side: SideFindings, kinds: list[str]) -> str:
    """Return "5 of 568 writes (timed out)" for the ``kinds`` that had failures, or "".

    If the run had a fault, the phrase says that the counts are not only those during the fault.
    """
    by_cause: dict[str, list[str]] = {}
    for kind in kinds:
        if count := _count(side, f"unserved-{kind}s"):
            total = pluralize(_count(side, f"requested-{kind}s"), kind)
            by_cause.setdefault(_failure_cause(side, kind), []).append(f"{count:,} of {total}")
    failures = " and ".join(
        " and ".join(amounts) + (f" ({cause})" if cause else "")
        for cause, amounts in by_cause.items()
    )
    if not failures or not side.faults:
        return failures
    has_warmup = side.measure_start_ns > side.load_start_ns
    return f"{failures} {'since the warm-up' if has_warmup else 'over the whole run'}"


def has_many_failures(side: SideFindings) -> bool:
    return any(_failed_share(side, kind) > FAILED_SHARE_MAX for kind in _KINDS)


def failed_or_slow_clause(side: SideFindings) -> str:
    """Return a clause on the requests during the fault, or "" if the fault made none slow."""
    during, before = (metric_value(side, f"{w}-failed-or-slow") for w in ("fault", "baseline"))
    slowest_ms = max(metric_value(side, f"{kind}-max") or 0 for kind in _KINDS)
    if not during or during <= (before or 0) or slowest_ms * 1e6 <= SLOW_REQUEST_NS:
        return ""
    requests = _count(side, "windows.during.requests")
    failed, slow = (metric_value(side, name) for name in ("fault-failed", "fault-slow"))
    total = f"of {requests:,} requests"
    if failed and slow:
        amounts = (
            f"{format_percentage(failed)} {total} failed and another {format_percentage(slow)}"
        )
        return f"during the fault, {amounts} {SLOW_ANSWER}"
    # The findings of earlier releases have only the sum.
    outcome = "failed" if failed else SLOW_ANSWER if slow else f"failed or {SLOW_ANSWER}"
    return f"during the fault, {format_percentage(during)} {total} {outcome}"


def _violated_checks(side: SideFindings) -> Iterator[Harm]:
    violated = [
        name
        for name, finding in side.findings.items()
        if finding.promised and finding.verdict is Verdict.VIOLATED
        if name != convergence.CHECK.name
    ]
    if violated:
        checks = join_names(violated, _CHECKS_NAMED_MAX)
        yield Harm(
            Severity.GUARANTEE, "violation", f"violated its guarantees ({checks})", len(violated)
        )


def _violations(side: SideFindings) -> Iterator[Harm]:
    yield from _violated_checks(side)
    if side.beyond_tolerance:
        phrase = f"had a fault beyond what it tolerates ({side.beyond_tolerance})"
        yield Harm(Severity.GUARANTEE, "tolerance", phrase, 1)
    finding = side.findings.get(convergence.CHECK.name)
    differing = len(side.convergence.differing_at_end)
    if (
        finding
        and differing
        and (finding.promised or _count(side, "findings.elements.counts.late"))
    ):
        phrase = f"had not converged ({finding.summary}; {convergence.SETTLE_ADVICE})"
        yield Harm(Severity.GUARANTEE, "divergence", phrase, differing, ("differing-at-end",))


def _split_brains(side: SideFindings, named: Set[str]) -> Iterator[Harm]:
    """Yield the most split brains of any run: a leader is meant to be the only one."""
    metric = "split-brains"
    counts = [_count(run, metric) for run in runs_of(side)]
    if any(counts) and metric not in named:
        amount = "a split brain" if max(counts) == 1 else pluralize(max(counts), "split brain")
        phrase = with_frequency(f"had {amount}", sum(map(bool, counts)), len(counts))
        yield Harm(Severity.GUARANTEE, metric, phrase, max(counts), (metric,))


def _data_harms(side: SideFindings, named: Set[str]) -> Iterator[Harm]:
    """Yield the worst case of each anomaly, with the number of runs that had it."""
    runs = runs_of(side)
    cases: dict[str, list[Anomaly]] = {}
    affected: Counter[str] = Counter()
    for run in runs:
        affected.update(anomaly.metric for anomaly in anomalies(run, frozenset()))
        for anomaly in anomalies(run, named):
            cases.setdefault(anomaly.metric, []).append(anomaly)
    for metric, found in cases.items():
        worst = max(found, key=lambda anomaly: anomaly.count)
        phrase = with_frequency(worst.phrase, affected[metric], len(runs))
        severity = Severity.DATA_LOSS if worst.is_loss else Severity.INCONSISTENCY
        yield Harm(severity, metric, phrase, worst.count, (metric,))


def _conflicts(side: SideFindings, named: Set[str]) -> Iterator[Harm]:
    # Siblings from blind writes are no harm: the workload causes them, whatever its question.
    for metric in _CONFLICTS:
        if metric not in named and (count := _count(side, metric)):
            is_minor = count <= FAILED_SHARE_MAX * _count(side, "requested-writes")
            text = describe_count(metric, count)
            yield Harm(Severity.INCONSISTENCY, metric, text, count, (metric,), is_minor)


def _outages(side: SideFindings, named: Set[str]) -> Iterator[Harm]:
    for kind in _KINDS:
        metric = f"{kind}-outage"
        if (outage_ns := metric_value(side, metric)) and metric not in named:
            phrase = f"{UNAVAILABLE}for {kind}s for {describe_outage(side, metric)}"
            yield Harm(Severity.UNAVAILABILITY, metric, phrase, outage_ns, (metric,))


def describe_outage(side: SideFindings, metric: str) -> str:
    """Return the length of an outage, such as "410 ms" or "at least 7.00 s (not recovered)"."""
    text = format_metric(metric, metric_value(side, metric))
    return f"{text} ({NOT_RECOVERED})" if is_lower_bound(side, metric) else text


def _failures(side: SideFindings) -> Iterator[Harm]:
    if failures := describe_failures(side, [*_KINDS]):
        shares = {kind: _failed_share(side, kind) for kind in _KINDS}
        worst = max(shares.values())
        kinds = [
            kind for kind in _KINDS if shares[kind] > FAILED_SHARE_MAX or shares[kind] == worst
        ]
        metrics = tuple(_success_rate_metric(side, kind) for kind in kinds)
        is_minor = worst <= FAILED_SHARE_MAX
        yield Harm(
            Severity.UNAVAILABILITY, _FAILURES, f"failed {failures}", worst, metrics, is_minor
        )


def _success_rate_metric(side: SideFindings, kind: str) -> str:
    during = metric_value(side, f"fault-{kind}s-acknowledged")
    return f"fault-{kind}s-acknowledged" if during not in (None, 1) else f"{kind}s-acknowledged"


def _slowdowns(side: SideFindings) -> Iterator[Harm]:
    slowed = {}
    for kind in _KINDS:
        during, before = (metric_value(side, f"{w}-{kind}-p50") for w in ("fault", "baseline"))
        if is_lower_bound(side, f"fault-{kind}-p50") and _failed_share(side, kind):
            continue  # the median request was not served, which the failures report
        # Requests that only waited for the end of an outage are no further harm.
        outage_ms = (metric_value(side, f"{kind}-outage") or 0) / 1e6
        if during and before and during >= SLOWDOWN_MIN * before and during > outage_ms:
            texts = (format_metric(f"{kind}-p50", value) for value in (before, during))
            slowed[f"fault-{kind}-p50"] = f"the median {kind} went from {' to '.join(texts)}"
    if slowed:
        phrase = f"was slower during the fault: {', and '.join(slowed.values())}"
        size = max(metric_value(side, metric) or 0 for metric in slowed)
        yield Harm(Severity.LATENCY, "slowdown", phrase, size, (*slowed,))
        return
    during, before = (metric_value(side, f"{w}-failed-or-slow") or 0 for w in ("fault", "baseline"))
    is_new = during - before > SLOW_SHARE_MIN or not before
    if is_new and (clause := failed_or_slow_clause(side)):
        # A fault that stalls a few requests changes no percentile, so name the slowest.
        slowest = max(_KINDS, key=lambda kind: metric_value(side, f"{kind}-max") or 0)
        metric = f"{slowest}-max"
        longest = format_metric(metric, metric_value(side, metric))
        phrase = f"had slow requests: {clause}, and the slowest {slowest} took {longest}"
        yield Harm(Severity.LATENCY, _SLOW, phrase, during, ("fault-failed-or-slow", metric), True)


def _failed_share(side: SideFindings, kind: str) -> float:
    return _count(side, f"unserved-{kind}s") / max(_count(side, f"requested-{kind}s"), 1)


def _failure_cause(side: SideFindings, kind: str) -> str:
    """Return the cause in the run with the most failures of reads or writes."""
    worst = max(runs_of(side), key=lambda run: _count(run, f"unserved-{kind}s"))
    return worst.availability[f"{kind}s"].failure_cause


def _count(side: SideFindings, metric: str) -> int:
    return round(metric_value(side, metric) or 0)
