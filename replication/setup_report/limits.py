"""Judges a run against the user's limits, which are the expectations that limit harm.

A metric keeps its definition, and only the requests that it counts change. Latencies, rates and
fractions of requests count those of the steady state. Outages and numbers of requests count the
whole run. Both leave out the clients that are not judged. Checks and the metrics of lost or stale
data always cover the whole run and all clients.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from math import ceil

from replication.analysis.analyse import judge
from replication.analysis.findings import SideFindings
from replication.analysis.metrics import totals
from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.metrics.availability.latency import throughput_per_s
from replication.analysis.metrics.impact import run_impact
from replication.analysis.metrics.lookup import (
    format_metric,
    longest_possible_outage,
    metric_value,
)
from replication.analysis.metrics.windows import fault_windows
from replication.analysis.withheld import withheld_reason
from replication.checker.findings import Verdict
from replication.checker.view import View
from replication.history import Phase
from replication.plan.describe import describe_expectation
from replication.plan.metrics import (
    MetricGroup,
    PreferredDirection,
    Unit,
    find_metric,
    metric_path,
    metric_unit,
    unit_ns,
)
from replication.plan.model import Expectation
from replication.plan.quantity import with_refused_share
from replication.protocol import Family
from replication.setup_report.records import Figures, Judgement, Limit
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import pluralize

_TAILS = {"p90_ms": 0.1, "p99_ms": 0.01, "p999_ms": 0.001}  # the fraction above each percentile
# How to count each field of the findings again, for other requests.
_RECOUNTS: Mapping[str, Callable[[View, SideFindings], object]] = {
    "writes": lambda view, _: totals.percentiles(view, writes=True),
    "reads": lambda view, _: totals.percentiles(view, writes=False),
    "regions": lambda view, _: totals.regional_latencies(view),
    "availability": lambda view, _: totals.availability(view),
    "operations": lambda view, _: totals.outcome_totals(view),
    "updates": lambda view, side: totals.measure_updates(view, side.findings),
    "windows": lambda view, _: fault_windows(view),
    "impact": lambda view, side: run_impact(view, side.phases),
    "throughput_per_s": lambda view, _: throughput_per_s(view),
}


def select_limits(expectations: Sequence[Expectation]) -> tuple[list[Limit], list[str]]:
    """Return the limits among ``expectations``, and a description of each of the others."""
    limits, unused = [], []
    for expectation in expectations:
        if limit := _as_limit(expectation):
            limits.append(limit)
        else:
            unused.append(describe_expectation(expectation))
    return [*dict.fromkeys(limits)], unused


def _as_limit(expectation: Expectation) -> Limit | None:
    if expectation.check is not None:
        return Limit(expectation.check, "holds") if expectation.verdict == Verdict.VALID else None
    name = expectation.measure or ""
    metric = find_metric(name)
    better = PreferredDirection.MORE if name.endswith("ok_share") else PreferredDirection.LESS
    better = metric.better if metric else better
    if better is PreferredDirection.LESS and expectation.below is not None:
        return Limit(name, "below", expectation.below)
    if better is PreferredDirection.MORE and expectation.above is not None:
        return Limit(name, "above", expectation.above)
    if better is PreferredDirection.LESS and expectation.equals == 0:
        return Limit(name, "equals", 0)
    is_fraction = better is PreferredDirection.MORE and metric_unit(name) is Unit.SHARE
    return Limit(name, "equals", 1) if is_fraction and expectation.equals == 1 else None


def name_limit(limit: Limit) -> str:
    """Return what a limit is about, such as "write p99"."""
    return limit.name if "." in limit.name else limit.name.replace("-", " ")


def describe_limit(limit: Limit) -> str:
    """Return a phrase such as "write p99 below 50 ms" or "no lost writes"."""
    if limit.comparison == "holds":
        return f"the check {limit.name}"
    if limit.comparison == "equals":
        return f"{'all' if limit.bound else 'no'} {name_limit(limit)}"
    bound = format_metric(limit.name, limit.bound)
    if metric_unit(limit.name) is Unit.SHARE:
        bound = f"{100 * limit.bound:g} %"
    elif unit := unit_ns(limit.name):
        bound = format_exact_duration(round(limit.bound * unit))
    return f"{name_limit(limit)} {limit.comparison} {bound}"


def _path(limit: Limit) -> list[str]:
    return [] if limit.comparison == "holds" else metric_path(limit.name).split(".")


def limited_kind(limit: Limit) -> str:
    """Return "writes" or "reads" if a limit is about only these requests; otherwise ""."""
    path = _path(limit)
    return "reads" if "reads" in path else "writes" if {"writes", "updates"} & {*path} else ""


def counts_requests(limit: Limit) -> bool:
    """Return whether a limit is about the service that clients get, and not about their data."""
    metric = find_metric(limit.name)
    is_about_data = metric is not None and (
        metric.subject is MetricGroup.DATA or metric.counts_anomalies
    )
    return not is_about_data and any(field in _RECOUNTS for field in _path(limit)[:1])


def is_outage(limit: Limit) -> bool:
    return counts_requests(limit) and _path(limit)[-1].startswith("longest_outage_")


def is_latency(limit: Limit) -> bool:
    return is_steady(limit) and metric_unit(limit.name) is Unit.DURATION


def is_steady(limit: Limit) -> bool:
    """Return whether a limit is judged in the steady state."""
    path = _path(limit)
    if not counts_requests(limit) or path[0] == "impact":
        return False
    if path[0] == "windows" and not path[1].startswith("during"):
        return False
    is_percentile = path[0] in ("writes", "reads", "regions", "updates") or "latency" in path
    unit = metric_unit(limit.name)
    return unit in (Unit.SHARE, Unit.RATE) or (is_percentile and unit is Unit.DURATION)


def requests_min(limit: Limit) -> int:
    """Return how many requests a percentile needs so that it is not the maximum; else 0."""
    tail = _TAILS.get(_path(limit)[-1]) if is_latency(limit) else None
    return ceil(1 / tail) if tail else 0


@dataclass(frozen=True)
class JudgedRequests:
    """The requests of one group of clients in one run."""

    view: View
    side: SideFindings
    clients: Collection[str]
    steady_start_ns: int

    @cached_property
    def _whole_run(self) -> View:
        if {*self.view.columns.clients} <= {*self.clients}:
            return self.view
        return self._measured_from(self.view.history.measure_start_ns)

    @cached_property
    def _steady_state(self) -> View:
        return self._measured_from(self.steady_start_ns)

    def _measured_from(self, start_ns: int) -> View:
        """Return the run in which all other requests count as a part of the warm-up."""
        requests, columns = self.view.cached(application_requests), self.view.columns
        is_kept = (requests.phase_ns >= start_ns)[requests.request_of]
        is_kept &= columns.client_mask(self.clients)
        kept = {op.index for op, keeps in zip(columns.operations, is_kept, strict=True) if keeps}
        operations = [
            replace(op, phase=Phase.WARMUP)
            if op.phase is Phase.LOAD and op.index not in kept
            else op
            for op in self.view.history.operations
        ]
        return View(replace(self.view.history, operations=operations, measure_start_ns=start_ns))

    def judge(self, limits: Sequence[Limit], figures: Figures) -> Iterator[Judgement]:
        """Yield the judgement of each of the ``limits`` on requests that applies to this run."""
        for limit in limits:
            steady, kind = figures.steady, limited_kind(limit)
            if kind and kind not in figures.outages:  # there are none, or a model withholds them
                if reason := withheld_reason(self.side, limit.name):
                    yield Judgement(limit, Verdict.UNKNOWN, reason=reason)
                continue
            field = _path(limit)[0]
            view = self._steady_state if is_steady(limit) else self._whole_run
            side = replace(self.side, **{field: _RECOUNTS[field](view, self.side)})  # type: ignore[arg-type]
            judgement = judge_limit(limit, replace(side, unserved=None))
            failed = steady.failed.get(kind) if steady else None
            sample = (failed.total or 0) if failed else 0
            if failed and failed.count == sample and (is_outage(limit) or is_latency(limit)):
                # The requests fail for as long as the fault lasts, so no limit is long enough.
                judgement = Judgement(limit, Verdict.VIOLATED)
            elif sample < requests_min(limit):
                reason = f"the steady state had only {pluralize(sample, kind.removesuffix('s'))}"
                judgement = Judgement(limit, Verdict.UNKNOWN, reason=reason)
            if judgement:
                yield judgement


def duration_digits(duration_ns: float) -> int:
    """Return two significant digits, or three for whole milliseconds from 100 ms on."""
    return 3 if 1e8 <= duration_ns < 1e9 else 2


def judge_limit(limit: Limit, side: SideFindings) -> Judgement | None:
    """Return the judgement of a limit; None if the run has no such check or metric.

    For example, a run without a failover has no time until the election.
    """
    family, value = Family(side.family), None
    if limit.comparison == "holds":
        expectation = Expectation("", family, limit.name, Verdict.VALID)
        applies = limit.name in side.findings
    else:
        expectation = Expectation("", family, measure=limit.name)
        expectation = replace(expectation, **{limit.comparison: limit.bound})  # type: ignore[arg-type]
        value = metric_value(side, limit.name)
        applies = value is not None or bool(longest_possible_outage(side, limit.name))
    if not (applies or is_latency(limit) or withheld_reason(side, limit.name)):
        return None
    [result] = judge([expectation], {side.family: side})
    reason = result.observed if result.verdict is Verdict.UNKNOWN else ""
    if value is None:
        return Judgement(limit, result.verdict, reason=reason)
    digits = 2 if limit.comparison == "equals" or abs(value / (limit.bound or 1) - 1) > 0.1 else 3
    if is_outage(limit):
        digits = max(digits, duration_digits(value * (unit_ns(limit.name) or 1)))
    figure = format_metric(limit.name, with_refused_share(value, 0), digits)
    return Judgement(limit, result.verdict, float(value), figure, reason)
