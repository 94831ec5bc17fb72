"""Counts what the clients saw in one run: the interruption, the steady state and the anomalies."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.headline.lost_data import LOST_DATA, LOST_WRITES, describe_causes
from replication.analysis.metrics.anomalies import catalogued, shows_harm
from replication.analysis.metrics.availability.application_requests import application_requests
from replication.analysis.metrics.availability.outages import Outages, find_outages
from replication.analysis.metrics.availability.request_outcomes import (
    count_requests,
    count_true,
    select_requests,
)
from replication.analysis.metrics.availability.served_requests import side_clients
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.guarantees import Guarantee
from replication.analysis.records.service import StepName
from replication.analysis.request_counts import Part, anomalies_in_part
from replication.analysis.withheld import (
    READS,
    STALENESS,
    figure_label,
    without_withheld_reads,
)
from replication.checker.findings import Verdict
from replication.checker.view import Mask, View
from replication.experiments.built_in.shared import data_limits, limits
from replication.experiments.built_in.shared.records import (
    Case,
    Clients,
    Count,
    Effect,
    Failover,
    Figures,
    Interval,
    Job,
    Judgement,
    Limit,
    Outage,
    Run,
    SteadyState,
)
from replication.experiments.built_in.shared.timing import splits_clients
from replication.history import History, Phase
from replication.plan.metrics import Unit, metric_unit
from replication.report.labels.failover_steps import observed_steps, successor
from replication.report.labels.verdicts import describe_side_verdict
from replication.report.labels.wrong_data import WRONG_DATA
from replication.report.notes.caveats import is_client_bound, is_saturated
from replication.report.notes.collect import printable_text, system_notes, variant_notes

GIVEN_UP = "refused-conflicts"  # the metric of the updates whose last attempt was refused
STRIP_INTERVALS = 40
_SATURATED = "The cluster was saturated in some runs, so their latencies keep growing."
_SLOW_DISK = "This machine's disk stalled in some runs, which may have raised their latencies."
_CLIENT_BOUND = (
    "Requests waited for a busy client in some runs, because the number of clients is fixed. "
    "That wait is a part of their latency."
)
# These count again what lost writes and lost updates have counted, unless they are higher.
_EFFECTS_OF_LOSSES = ("deletes-undone", "lost-elements", "lost-increments")
_AT_ONE_TIME = ("most-siblings", "siblings-left")


@dataclass(frozen=True, slots=True)
class _Group:
    name: Clients
    clients: Sequence[str]
    is_judged: bool = True
    unreachable: Sequence[str] = ()  # the nodes that cannot serve these clients
    part: Part | None = None  # if they are one side of a partition


def observe(
    case: Case, all_limits: Sequence[Limit], findings: RunFindings, history: History, job: Job
) -> Run:
    """Return the figures of a run that was planned as ``job``."""
    steady_ns = job.steady_ns
    [side] = findings.sides.values()
    view = without_withheld_reads(View(history))
    groups = [*_groups(case, view)]
    all_figures = []
    # A run that ended with its load can show an anomaly, but cannot rule one out.
    is_read_back = steady_ns > 0 or any(op.phase is Phase.FINAL for op in history.operations)
    for group in groups:
        figures, start_ns = _group_figures(view, case, group, steady_ns)
        figures.seed, figures.other_rate_per_s = job.seed, case.other_rate_per_s(job)
        figures.anomalies = _anomalies(view, side, group, is_first=group is groups[0])
        if not is_read_back:
            figures.anomalies = harms_of(figures)
        if group.is_judged:
            judged = limits.JudgedRequests(view, side, group.clients, start_ns, case)
            applying = [each for each in all_limits if _applies(each, figures)]
            figures.judgements += judged.judge(applying, figures)
        if steady_ns and case.sampled_rate_per_s:
            # At this rate, only an outage that lasts as long as the fault is certain.
            figures.judgements = [each for each in figures.judgements if _is_certain(each)]
        all_figures.append(figures)
    needed = {each.name: data_limits.guarantee_for(each, view, side) for each in all_limits}
    for limit in all_limits if is_read_back else ():
        if not limits.counts_requests(limit) and (judgement := _judge_in_run(limit, side)):
            affected = [each for each in all_figures if anomaly_of(limit) in harms_of(each)]
            judgement = _judge_whole_run(judgement, case, needed[limit.name], all_figures)
            for figures in affected or all_figures[:1]:
                figures.judgements.append(judgement)
    notes = [*variant_notes([findings]), *system_notes([side])]
    warnings = [printable_text(note) for note in notes if note.is_warning]
    if side.machine.has_slow_sync:
        warnings.append(_SLOW_DISK)
    if is_saturated(side):
        warnings.append(_SATURATED)
    elif is_client_bound(side):
        warnings.append(_CLIENT_BOUND)
    return Run(
        folder=Path(findings.folder or "").name,
        command=findings.again,
        seed=side.seed,
        is_simulated=side.simulated,
        steady_ns=steady_ns,
        verdict=side.verdict,
        verdict_text=describe_side_verdict(side),
        guarantees=side.guarantees,
        groups=all_figures,
        failover=_failover(side),
        leader_place=next(iter(side.leader_regions), ""),
        loss_cause=describe_causes(side, "") if metric_value(side, LOST_WRITES) else "",
        warnings=warnings,
        needed={name: guarantee for name, guarantee in needed.items() if guarantee},
        is_reduced=job.is_reduced,
        is_longest=job.is_longest,
        withheld={figure_label(k): v for k, v in side.withheld.items() if k in (READS, STALENESS)},
    )


def anomaly_of(limit: Limit) -> str:
    """Return the metric of the anomaly that a limit rules out, or else the limit's own name."""
    checks = {"durability": "lost-writes", "freshness": "stale-reads"}
    return checks.get(limit.name, limit.name)


def harms_of(figures: Figures) -> dict[str, Count]:
    """Return the anomalies that occurred."""
    return {metric: each for metric, each in figures.anomalies.items() if each.count}


def _applies(limit: Limit, figures: Figures) -> bool:
    """Return whether a limit on requests is judged in this run of a case."""
    if not limits.counts_requests(limit):
        return False
    if limits.is_outage(limit):
        return True
    if limits.is_steady(limit):
        is_rate = metric_unit(limit.name) is Unit.RATE
        return figures.steady is not None and not (figures.other_rate_per_s and is_rate)
    return not figures.other_rate_per_s  # a number of requests needs the user's rate


def _judge_in_run(limit: Limit, side: SideFindings) -> Judgement | None:
    """Return the judgement of a limit, also if its figure is absent because no anomaly occurred."""
    subject = data_limits.subject_of(limit)
    counts = [metric_value(side, subject)] if subject in WRONG_DATA else []
    if subject == "lost-updates" and counts == [None]:
        # If the store applies each update, a lost one is a missing item or increment.
        counts = [metric_value(side, each) for each in ("lost-elements", "lost-increments")]
    if 0 in counts:
        return limits.judge_limit(limit, side) or Judgement(limit, Verdict.VALID)
    return limits.judge_limit(limit, side)


def _judge_whole_run(
    judgement: Judgement, case: Case, guarantee: Guarantee | None, groups: Sequence[Figures]
) -> Judgement:
    """Return the judgement of a limit that covers all clients, such as one on lost writes."""
    limit, value, other_rate_per_s = judgement.limit, judgement.value, groups[0].other_rate_per_s
    is_count = metric_unit(limit.name) is Unit.COUNT
    has_lost = any(metric in LOST_DATA for each in groups for metric in harms_of(each))
    if guarantee is None:
        # The siblings and conflicts of a run grow with it, unlike those that are left at its end.
        is_total = is_count and limit.is_on_data and limit.name not in _AT_ONE_TIME
        is_growing = is_total and bool(value) and case.fault.effect is not Effect.OWN
        judgement = limits.judge_interruption(judgement, case, is_growing=is_growing)
    elif judgement.verdict is Verdict.UNKNOWN and not (value or guarantee.reasons or has_lost):
        # The run cannot rule the harm out, but it does not contradict the guarantee either.
        judgement = Judgement(limit, Verdict.VALID)
    counts = [each.anomalies[limit.name] for each in groups if limit.name in each.anomalies]
    if value and (total := sum(each.total or 0 for each in counts)):
        judgement = replace(judgement, figure=f"{judgement.figure} of {total:,}")
    if is_count and other_rate_per_s:
        figure = judgement.figure + (describe_rate(other_rate_per_s) if value else "")
        # Such a run refutes a limit of zero, but its count says nothing about a higher one.
        verdict = judgement.verdict if data_limits.is_zero(limit) else Verdict.VALID
        judgement = replace(judgement, verdict=verdict, figure=figure, is_at_other_rate=True)
    return judgement


def describe_rate(other_rate_per_s: float) -> str:
    """Return the words that follow a count unless its run had the user's rate."""
    return f" at {other_rate_per_s:,g} operations/s" if other_rate_per_s else ""


def _is_certain(judgement: Judgement) -> bool:
    is_lasting = judgement.verdict is Verdict.VIOLATED and judgement.value is None
    return is_lasting or not limits.is_outage(judgement.limit)


def _groups(case: Case, view: View) -> Iterator[_Group]:
    """Yield the groups that have clients, beginning with the main one."""
    history, everyone = view.history, view.columns.clients
    fault = view.faults[0].fault if view.faults else None
    fault = None if case.fault.effect is Effect.OWN else fault
    if fault is None or not splits_clients(case.fault):
        yield _Group(Clients.MAIN, everyone, unreachable=fault.nodes if fault else ())
        return
    if case.fault.effect is Effect.PARTITION:
        nodes = [[node for node in history.nodes if node in side] for side in fault.sides]
        main, other = sorted((0, 1), key=lambda at: (-len(nodes[at]), fault.nodes[0] in nodes[at]))
        clients = [side_clients(view, fault, side) for side in fault.sides]
        has_majority = len(nodes[main]) > len(nodes[other]) and bool(clients[main])
        parts = [Part(is_isolated=fault.nodes[0] in each) for each in nodes]
        groups = [
            _Group(Clients.MAIN, clients[main], True, nodes[other], parts[main]),
            _Group(Clients.ISOLATED, clients[other], not has_majority, nodes[main], parts[other]),
        ]
    else:
        inside = [client for client in everyone if history.clients.get(client) in fault.nodes]
        outside = [client for client in everyone if client not in inside]
        groups = [
            _Group(Clients.MAIN, outside, unreachable=fault.nodes),
            _Group(Clients.IN_LOST_REGION, inside, unreachable=fault.nodes),
        ]
    yield from (group for group in groups if group.clients)


def _group_figures(view: View, case: Case, group: _Group, steady_ns: int) -> tuple[Figures, int]:
    """Return a group's figures without its anomalies, and when its steady state began."""
    history, requests = view.history, view.cached(application_requests)
    own = select_requests(view, clients=group.clients) & requests.measured
    end_ns = history.load_end_ns
    found = find_outages(view, own[requests.request_of], history.measure_start_ns, end_ns)
    # The read of an update is a part of that write.
    kinds = {"writes": requests.write, "reads": ~requests.write}
    found = {kind: each for kind, each in found.items() if (own & kinds[kind]).any()}
    steady_start_ns = _steady_start_ns([*found.values()], end_ns - steady_ns)
    outages = {}
    for kind, each in found.items():
        outages[kind] = Outage(None if each.has_no_bound else each.longest_ns or 0, each.is_open)
    start_ns = view.faults[0].start_ns if view.faults else end_ns - steady_ns
    if case.fault.effect is Effect.OWN:
        start_ns = steady_start_ns = history.measure_start_ns
    during = own & (requests.phase_ns >= start_ns)
    at_first = during & (requests.phase_ns < steady_start_ns)
    failures_ns = requests.phase_ns[at_first & requests.failed] - start_ns
    interruption, steady = count_requests(view, at_first), None
    if steady_ns:
        steady = _steady_state(view, during & ~at_first, group, end_ns - steady_start_ns)
    drawn = during & kinds["writes" if "writes" in found else "reads"]
    figures = Figures(
        group.name,
        group.is_judged,
        outages,
        failed_at_first=Count(interruption.failed, interruption.count),
        last_failure_ns=int(failures_ns.max(initial=0)),
        steady=steady,
        strip=_strip(view, drawn, start_ns),
    )
    return figures, steady_start_ns


def _steady_start_ns(all_outages: Sequence[Outages], planned_ns: int) -> int:
    """Return the planned start of the steady state, or the end of an outage that covers it."""
    proven = (outage for outages in all_outages for outage in outages.proven)
    ends_ns = [each.end_ns for each in proven if each.start_ns < planned_ns and not each.is_open]
    return max([planned_ns, *ends_ns])


def _steady_state(view: View, selected: Mask, group: _Group, duration_ns: int) -> SteadyState:
    requests = view.cached(application_requests)
    kinds = {"writes": selected & requests.write, "reads": selected & ~requests.write}
    by_kind = {kind: count_requests(view, own) for kind, own in kinds.items() if own.any()}
    failed = {kind: Count(each.failed, each.count) for kind, each in by_kind.items()}
    both = count_requests(view, selected)
    causes = requests.cause[selected & requests.failed].tolist()
    last_nodes = {view.columns.operations[at].node for at in causes}
    could_avoid = all(each.count != each.total for each in failed.values())
    steady = SteadyState(
        duration_ns,
        failed,
        both.succeeded,
        p99_ms=both.successes.p99_ms if both.successes else None,
        medians_ms={},
        is_due_to_client=bool(last_nodes) and could_avoid and last_nodes <= {*group.unreachable},
        latencies={kind: each.latency for kind, each in by_kind.items()},
    )
    for kind, each in by_kind.items():
        if each.successes and each.successes.median_ms is not None:
            steady.medians_ms[kind] = each.successes.median_ms
    return steady


def _strip(view: View, selected: Mask, start_ns: int) -> list[Interval]:
    requests = view.cached(application_requests)
    duration_ns = view.history.load_end_ns - start_ns
    interval = (requests.phase_ns - start_ns) * STRIP_INTERVALS // duration_ns
    interval = np.minimum(interval, STRIP_INTERVALS - 1)
    outcomes = ~(requests.failed | requests.slow), requests.slow, requests.failed
    columns = [
        np.bincount(interval[selected & each], minlength=STRIP_INTERVALS).tolist()
        for each in outcomes
    ]
    return [Interval(*counts) for counts in zip(*columns, strict=True)]


def _anomalies(
    view: View, side: SideFindings, group: _Group, *, is_first: bool
) -> dict[str, Count]:
    """Return the counts that the run can give, also if they are 0.

    Each side of a partition has those of its own clients. The first group has all others.
    """
    requests, columns = view.cached(application_requests), view.columns
    anomalies = {}
    for metric in WRONG_DATA:
        total = metric_value(side, metric)
        own = anomalies_in_part(side, metric, group.part) if group.part else None
        if total is None or (own is None and not is_first):
            continue
        if metric == "money-left":
            total = abs(total - (metric_value(side, "money-at-start") or 0))
        elif not shows_harm(catalogued(metric), side):
            total = 0
        clients = columns.clients if own is None else group.clients
        requested = None
        if metric in ("lost-writes", "lost-updates"):
            requested = select_requests(view, clients=clients) & requests.write & requests.succeeded
        elif metric == "stale-reads":
            requested = (
                columns.client_mask(clients) & columns.measured & columns.ok & ~columns.write
            )
        count = round(total if own is None else own)
        anomalies[metric] = Count(count, None if requested is None else count_true(requested))
    losses = sum(metric_value(side, each) or 0 for each in ("lost-writes", "lost-updates"))
    for metric in _EFFECTS_OF_LOSSES:
        if metric in anomalies and 0 < anomalies[metric].count <= losses:
            del anomalies[metric]
    writes = select_requests(view, clients=group.clients) & requests.write & requests.measured
    if (outcomes := count_requests(view, writes)).given_up:
        anomalies[GIVEN_UP] = Count(outcomes.given_up, outcomes.count)
    return anomalies


def _failover(side: SideFindings) -> Failover | None:
    for failover in side.failovers:
        if successor(side, failover):
            steps = observed_steps(failover)
            steps.pop(StepName.RECOVERED, None)
            steps_ns = {name: step.after_fault_ns or 0 for name, step in steps.items()}
            return Failover(steps_ns, failover.old_leader_returned_ns is not None)
    return None
