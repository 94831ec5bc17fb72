"""Judges a run against the user's limits, which are the expectations that limit harm.

A metric keeps its definition, and only the requests that it counts change. Latencies, rates and
fractions of requests count those of the steady state. Outages and numbers of requests count the
whole run. Both leave out the clients that are not judged. Checks and the metrics of lost or stale
data always cover the whole run and all clients.

A figure that depends on the length of the run or on its seed decides no limit that is close to it.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from math import sqrt

import numpy as np

from replication.analysis.analyse import judge
from replication.analysis.findings import SideFindings
from replication.analysis.metrics import totals
from replication.analysis.metrics.availability.application_requests import (
    ApplicationRequests,
    application_requests,
)
from replication.analysis.metrics.availability.latency import region_clients, throughput_per_s
from replication.analysis.metrics.availability.request_outcomes import count_true, select_requests
from replication.analysis.metrics.impact import run_impact
from replication.analysis.metrics.lookup import (
    format_metric,
    longest_possible_outage,
    metric_value,
)
from replication.analysis.metrics.windows import fault_windows
from replication.analysis.withheld import withheld_reason
from replication.checker.findings import Verdict
from replication.checker.view import Mask, View
from replication.experiments.built_in.shared.affected import count_affected
from replication.experiments.built_in.shared.certainty import DATABASE_MARGIN
from replication.experiments.built_in.shared.data_limits import subject_of
from replication.experiments.built_in.shared.records import (
    Affected,
    Case,
    Effect,
    Figures,
    Judgement,
    Limit,
    Sample,
)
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
from replication.plan.quantity import LowerBound, with_refused_share
from replication.protocol import Family
from replication.wording.amounts import format_exact_duration

# The fraction of the requests that is above each percentile.
_TAILS = {"p50_ms": 0.5, "p90_ms": 0.1, "p99_ms": 0.01, "p999_ms": 0.001}
_DEVIATIONS = 2.5  # the standard errors by which a count, a rate or a mean must clear its limit
_BATCHES = 10  # the parts of a steady state whose rates give the standard error of its rate
_GROWING = "it still grows at the end of the run, so it depends on the length of the run"
_CLOSE = "the figure is so close to it that another seed could give another verdict"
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
        limit = _as_limit(expectation)
        if limit is None:
            unused.append(describe_expectation(expectation))
            continue
        limits.append(replace(limit, is_on_data=_is_on_data(limit)))
        rest = replace(expectation, **{limit.comparison: None}) if expectation.measure else None  # type: ignore[arg-type]
        if rest and {rest.below, rest.above, rest.equals} != {None}:
            unused.append(describe_expectation(rest))
    return [*dict.fromkeys(limits)], unused


def _is_on_data(limit: Limit) -> bool:
    metric = find_metric(limit.name)
    if metric and (metric.subject is MetricGroup.DATA or metric.counts_anomalies):
        return True
    return bool(subject_of(limit))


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
        return f"{limit.name} holds"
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
    return not limit.is_on_data and any(field in _RECOUNTS for field in _path(limit)[:1])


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


def allowed_fraction(limit: Limit) -> float:
    """Return the fraction of the requests that may be beyond a limit; 0 if that is not its form."""
    if is_latency(limit):
        return _TAILS.get(_path(limit)[-1], 0)
    if is_steady(limit) and metric_unit(limit.name) is Unit.SHARE and 0 < limit.bound < 1:
        return round(1 - limit.bound, 12) if limit.is_lower else limit.bound
    return 0


@dataclass(frozen=True)
class JudgedRequests:
    """The requests of one group of clients in one run."""

    view: View
    side: SideFindings
    clients: Collection[str]
    steady_start_ns: int
    case: Case

    @cached_property
    def _whole_run(self) -> View:
        if {*self.view.columns.clients} <= {*self.clients}:
            return self.view
        return self._measured_from(self.view.history.measure_start_ns)

    @cached_property
    def _steady_state(self) -> View:
        if self.case.fault.effect is Effect.OWN:
            return self._whole_run
        return self._measured_from(self.steady_start_ns)

    def _measured_from(self, start_ns: int) -> View:
        """Return the view that measures only the requests of these clients from that time on."""
        requests = self.view.cached(application_requests)
        is_kept = (requests.phase_ns >= start_ns)[requests.request_of]
        return self.view.measuring(is_kept & self.view.columns.client_mask(self.clients), start_ns)

    def judge(self, limits: Sequence[Limit], figures: Figures) -> Iterator[Judgement]:
        """Yield the judgement of each of the ``limits`` on requests that applies to this run."""
        for each in self._judge(limits, figures):
            is_missed = each.verdict is Verdict.VIOLATED
            yield replace(each, affected=self._affected(each.limit)) if is_missed else each

    def _affected(self, limit: Limit) -> Affected | None:
        view, kind = (
            self._steady_state if is_steady(limit) else self._whole_run,
            limited_kind(limit),
        )
        requests = view.cached(application_requests)
        selected = requests.measured & (requests.write == (kind == "writes") if kind else True)
        hit = ~requests.succeeded
        if is_latency(limit):
            hit = self._too_slow(limit, requests)
        return count_affected(view, kind, selected, hit)

    def _too_slow(self, limit: Limit, requests: ApplicationRequests) -> Mask:
        is_slow = requests.latency_ns >= limit.bound * unit_ns(limit.name)
        return ~requests.given_up & (is_slow | requests.timed_out)

    def _judge(self, limits: Sequence[Limit], figures: Figures) -> Iterator[Judgement]:
        for limit in limits:
            steady, kind = figures.steady, limited_kind(limit)
            if kind and kind not in figures.outages:  # there are none, or a model withholds them
                if reason := withheld_reason(self.side, limit.name):
                    yield Judgement(limit, Verdict.UNKNOWN, reason=reason)
                continue
            failed = steady.failed.get(kind) if steady else None
            if failed and failed.count == failed.total and (is_outage(limit) or is_latency(limit)):
                # The requests fail for as long as the fault lasts, so no limit is long enough.
                yield Judgement(limit, Verdict.VIOLATED, figure=f"all {kind} fail")
            elif is_steady(limit):
                yield from self._judge_steady_state(limit)
            elif judgement := judge_limit(limit, self._recount(limit, self._whole_run)):
                is_growing = steady is not None and self._is_growing(limit)
                yield judge_interruption(judgement, self.case, is_growing=is_growing)

    def _recount(self, limit: Limit, view: View) -> SideFindings:
        field = _path(limit)[0]
        counted = _RECOUNTS[field](view, self.side)
        return replace(self.side, **{field: counted}, unserved=None)  # type: ignore[arg-type]

    def _is_growing(self, limit: Limit) -> bool:
        """Return whether the steady state adds to a count of requests."""
        if metric_unit(limit.name) is not Unit.COUNT or self.case.fault.effect is Effect.OWN:
            return False
        return bool(metric_value(self._recount(limit, self._steady_state), limit.name))

    def _judge_steady_state(self, limit: Limit) -> Iterator[Judgement]:
        side = self._recount(limit, self._steady_state)
        is_rate = _path(limit) == ["throughput_per_s"]
        if is_rate and side.throughput_per_s:
            side.throughput_per_s /= self._fraction_of_load()
        if not (judgement := judge_limit(limit, side)):
            return
        value, is_decided = judgement.value, judgement.verdict is not Verdict.UNKNOWN
        if value is not None and is_decided and allowed_fraction(limit):
            judgement = replace(judgement, sample=self._sample(limit, value))
        elif value and is_decided and (is_rate or _path(limit)[-1] == "mean_ms"):
            error = value * self._relative_error(limit, is_rate=is_rate)
            if abs(value - limit.bound) < _DEVIATIONS * error:
                judgement = replace(judgement, verdict=Verdict.UNKNOWN, reason=_CLOSE)
        yield judgement

    def _steady_requests(self, kind: str) -> tuple[ApplicationRequests, Mask]:
        requests = self._steady_state.cached(application_requests)
        of_kind = requests.write == (kind == "writes") if kind else True
        return requests, requests.measured & of_kind

    def _fraction_of_load(self) -> float:
        """Return the part of the load that these clients send, by which their rate is scaled."""
        if self.view.history.closed_loop:
            return len({*self.clients}) / len(self.view.columns.clients)
        requests = self.view.cached(application_requests)
        everyone = count_true(requests.measured & (requests.phase_ns >= self.steady_start_ns))
        return max(count_true(self._steady_requests("")[1]), 1) / max(everyone, 1)

    def _sample(self, limit: Limit, value: float) -> Sample:
        """Return the requests behind a figure; for one by region, those of the worst region."""
        (requests, selected), allowed = (
            self._steady_requests(limited_kind(limit)),
            allowed_fraction(limit),
        )
        if not is_latency(limit):
            total = count_true(selected)
            return Sample(round(total * (1 - value if limit.is_lower else value)), total, allowed)
        beyond = selected & self._too_slow(limit, requests)
        counted = beyond | (selected & requests.succeeded)
        parts = [counted]
        if _path(limit)[0] == "regions":
            view = self._steady_state
            parts = [
                counted & select_requests(view, clients=c) for c in region_clients(view).values()
            ]
        samples = [Sample(count_true(beyond & each), count_true(each), allowed) for each in parts]
        return max(samples, key=lambda each: each.beyond / max(each.total, 1))

    def _relative_error(self, limit: Limit, *, is_rate: bool) -> float:
        """Return the standard error of a rate or of a mean latency, as a fraction of it."""
        requests, selected = self._steady_requests(limited_kind(limit))
        values = requests.latency_ns[selected & (requests.succeeded | requests.timed_out)]
        if is_rate:
            everyone = self.view.cached(application_requests)
            span_ns = self.steady_start_ns, self.view.history.load_end_ns
            values = np.histogram(everyone.due_ns[everyone.measured], _BATCHES, span_ns)[0]
        return float(values.std() / values.mean() / sqrt(len(values))) if values.any() else 0


def judge_interruption(judgement: Judgement, case: Case, *, is_growing: bool) -> Judgement:
    """Return the judgement of a figure of the whole run, which must clear its limit by a margin."""
    limit, value = judgement.limit, judgement.value
    if is_growing and not isinstance(value, LowerBound):
        figure = format_metric(limit.name, LowerBound(value or 0))
        judgement = replace(judgement, figure=figure)
    if judgement.verdict is not Verdict.VALID or limit.comparison != "below" or not value:
        return judgement
    if is_growing:
        return replace(judgement, verdict=Verdict.UNKNOWN, reason=_GROWING)
    highest = value * case.margin
    if metric_unit(limit.name) is Unit.COUNT:
        highest += _DEVIATIONS * sqrt(value)
    if highest < limit.bound:
        return judgement
    reason = _CLOSE
    if case.margin == DATABASE_MARGIN:
        reason = "a database's timers cannot be set, so only a figure below half of it meets it"
    return replace(judgement, verdict=Verdict.UNKNOWN, reason=reason)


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
    if metric_unit(limit.name) is Unit.SHARE and limit.is_lower:
        digits = len(f"{100 * limit.bound:g}".replace(".", "")) + 1
    if is_outage(limit):
        digits = max(digits, duration_digits(value * (unit_ns(limit.name) or 1)))
    figure = format_metric(limit.name, with_refused_share(value, 0), digits)
    return Judgement(limit, result.verdict, float(value), figure, reason)
