"""Computes findings from histories: all checks and metrics of each side, and the run's verdict.

The verdict of a run states whether the run met the expectations of its scenario.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from replication.analysis.checks import CHECKS, convergence, keep_ladder, ladder
from replication.analysis.explain import explain
from replication.analysis.findings import (
    METRIC_DEFINITIONS,
    ExpectationResult,
    Finding,
    RunFindings,
    SideFindings,
    Verdict,
    combine,
)
from replication.analysis.headline.template import answer
from replication.analysis.metrics.background import gossip, handoffs, member_changes, snapshots
from replication.analysis.metrics.clients import causes, effective_policy
from replication.analysis.metrics.conflicts import ledger
from replication.analysis.metrics.failover import failovers
from replication.analysis.metrics.latency import (
    availability,
    lag_share,
    latency_points,
    leader_regions,
    percentiles,
    regions,
    throughput_per_s,
)
from replication.analysis.metrics.leadership import (
    leadership,
    leases,
    role_periods,
    split_brains,
    standbys,
)
from replication.analysis.metrics.lookup import is_lower_bound, measure, written
from replication.analysis.metrics.replication_lag import replication_lag
from replication.analysis.metrics.staleness import pbs, staleness
from replication.analysis.metrics.traffic import bytes_between_regions
from replication.analysis.metrics.windows import fault_windows
from replication.analysis.records.data import ConflictLedger, Staleness
from replication.analysis.verdicts import reads_show_writes, unserved
from replication.analysis.view import View
from replication.history import History, Outcome, Phase
from replication.plan.describe import expectation_words
from replication.plan.metrics import find_measure
from replication.plan.model import Expectation

Clock = Callable[[], float]  # seconds; only to time the checks


@dataclass(frozen=True, slots=True)
class RunHeader:
    """Metadata of a run that a report shows along with the findings."""

    name: str
    title: str
    question: str
    seed: int
    started_unix_ns: int
    versions: Mapping[str, str]
    again: str
    expectations: Sequence[Expectation] = ()
    folder: str | None = None
    answer: str = ""  # a template (see ``plan.metrics``)
    remark: str = ""  # a note shown with the results
    measures: Sequence[str] = ()


def analyse(history: History, clock: Clock | None = None) -> SideFindings:
    """Return all findings of one side.

    The same history gives the same findings, except for ``Finding.seconds``, which is 0 without a
    ``clock``.
    """
    view = View(history)
    findings = _verdicts(view, clock)
    points, thinned = latency_points(view)
    load = Counter(op.outcome for op in view.operations if op.phase is Phase.LOAD)
    # Totals cover the whole run, and failed operations also cost the cluster something.
    sent = sum(op.attempts > 0 for op in view.operations)
    cpu_s = history.node_cpu_seconds.values()
    return SideFindings(
        family=history.family,
        backend=history.backend,
        title=history.title,
        promise=history.promises.sentence,
        simulated=history.simulated,
        seed=history.seed,
        nodes=list(history.nodes),
        load_start_ns=history.load_start_ns,
        measure_start_ns=history.measure_start_ns,
        load_end_ns=history.load_end_ns,
        heal_ns=history.heal_ns,
        settle_end_ns=history.settle_end_ns,
        verdict=combine(finding.verdict for finding in findings.values() if finding.promised),
        findings=findings,
        reads=percentiles(view, writes=False),
        writes=percentiles(view, writes=True),
        windows=fault_windows(view),
        control=history.control_windows is not None,
        regions=regions(view),
        leader_regions=leader_regions(view),
        availability=availability(view),
        failovers=failovers(view),
        split_brains=split_brains(view),
        leases=leases(view),
        standbys=standbys(view),
        leadership=leadership(view),
        snapshots=snapshots(view),
        handoffs=handoffs(view),
        member_changes=member_changes(view),
        gossip=gossip(view),
        conflicts=ledger(view) if view.once(reads_show_writes) else ConflictLedger(),
        convergence=view.once(convergence.report),
        faults=list(history.faults),
        roles=view.once(role_periods),
        latency_points=points,
        staleness=staleness(view) if view.once(reads_show_writes) else Staleness(),
        replication_lag=replication_lag(history.replication_lag),
        ladder=ladder(findings),
        pbs=pbs(view),
        throughput_per_s=throughput_per_s(view),
        operations={outcome.value: load[outcome] for outcome in Outcome},
        messages_per_operation=_share(history.links.messages, sent),
        bytes_per_operation=_share(history.links.bytes, sent),
        region_bytes_per_operation=_share(bytes_between_regions(view), sent),
        cpu_us_per_operation=_share(sum(cpu_s) * 1e6, sent),
        busiest_node_share=_share(max(cpu_s, default=0), sum(cpu_s)),
        conditions=history.conditions,
        polled_every_ns=history.polled_every_ns,
        simulated_disks=history.simulated_disks,
        fdatasync_ms_p50=_ms(history.fdatasync_ns_p50),
        fdatasync_ms_p99=_ms(history.fdatasync_ns_p99),
        thinned=thinned,
        generator_bound=history.driver.generator_bound,
        driver=history.driver,
        machine=history.machine,
        lag_share=lag_share(view),
        unserved=view.once(unserved),
        interrupted=history.interrupted,
        problems=[*history.problems, *view.problems[:5]],
        settings=dict(history.settings),
        configuration=history.configuration,
        client_policy=effective_policy(view),
        causes=causes(view),
    )


def verdicts(history: History) -> dict[str, Finding]:
    """Run only the checks, without metrics: fast enough for thousands of runs."""
    return _verdicts(View(history))


def _verdicts(view: View, clock: Clock | None = None) -> dict[str, Finding]:
    now = clock or (lambda: 0.0)
    findings = {}
    for check in CHECKS:
        if check.applies(view):
            started_s = now()
            finding = findings[check.name] = check.judge(view)
            for witness in finding.witnesses:
                explain(view, witness)
            finding.seconds = now() - started_s
    keep_ladder(findings)
    return findings


def _share(amount: float, of: float) -> float | None:
    return amount / of if amount and of else None


def _ms(nanoseconds: int | None) -> float | None:
    return None if nanoseconds is None else nanoseconds / 1e6


def analyse_run(
    header: RunHeader, histories: Mapping[str, History], clock: Clock | None = None
) -> RunFindings:
    """Return the findings of a run; ``histories`` by side, one or both, in any order."""
    order = sorted(histories, key=("leader", "leaderless").index)
    sides = {side: analyse(histories[side], clock) for side in order}
    for name, side in sides.items():
        side.has_data_expectations = any(
            expectation.side.value == name and _is_about_data(expectation)
            for expectation in header.expectations
        )
    expectations = judge(header.expectations, sides)
    return RunFindings(
        name=header.name,
        title=header.title,
        question=header.question,
        seed=header.seed,
        started_unix_ns=header.started_unix_ns,
        versions=dict(header.versions),
        sides=sides,
        expectations=expectations,
        verdict=overall(header.expectations, expectations, sides),
        again=header.again,
        folder=header.folder,
        answer=answer(header.answer, sides),
        answer_form=header.answer,
        remark=header.remark,
        measures=list(header.measures),
        metric_definitions=METRIC_DEFINITIONS,
    )


def _is_about_data(expectation: Expectation) -> bool:
    """Return whether it names a check or bounds damage to data, as opposed to speed or cost."""
    metric = find_measure(expectation.measure or "")
    return expectation.check is not None or (metric is not None and metric.counts_harm)


_TOO_BUSY = " (inconclusive: the machine was too busy)"


def known_checks() -> tuple[str, ...]:
    """Return the names that ``Expectation.check`` may have."""
    return tuple(check.name for check in CHECKS)


def judge(
    expectations: Sequence[Expectation], sides: Mapping[str, SideFindings]
) -> list[ExpectationResult]:
    """Return the result of each expectation, except those for a side that did not run."""
    results = []
    for expectation in expectations:
        if expectation.side.value in sides:
            evaluate = _judge_measure if expectation.check is None else _judge_check
            verdict, observed = evaluate(expectation, sides[expectation.side])
            label = expectation.place, expectation.side.value, expectation_words(expectation)
            results.append(ExpectationResult(*label, verdict, observed, expectation.measure))
    return results


def _judge_check(expectation: Expectation, side: SideFindings) -> tuple[Verdict, str]:
    finding = side.findings.get(expectation.check or "")
    if finding is None:
        return Verdict.UNKNOWN, f"the check {expectation.check!r} is not applicable here"
    observed = f"{finding.verdict.value}: {finding.summary}"
    if finding.verdict.value == expectation.verdict:
        return Verdict.VALID, observed
    if finding.verdict is Verdict.VALID and side.machine.too_busy:
        return Verdict.UNKNOWN, observed + _TOO_BUSY
    if finding.verdict is Verdict.UNKNOWN:
        return Verdict.UNKNOWN, f"{observed} ({finding.reason})"
    return Verdict.VIOLATED, observed


def _judge_measure(expectation: Expectation, side: SideFindings) -> tuple[Verdict, str]:
    value = measure(side, expectation.measure or "")
    if value is None:
        return Verdict.UNKNOWN, "not measured in this run"
    met = (
        (expectation.below is None or value < expectation.below)
        and (expectation.above is None or value > expectation.above)
        and (expectation.equals is None or value == expectation.equals)
    )
    observed = written(expectation.measure or "", value)
    metric = find_measure(expectation.measure or "")
    is_harm = value > 0 and metric is not None and metric.counts_harm
    if side.machine.too_busy and not is_harm:
        return Verdict.UNKNOWN, observed + _TOO_BUSY
    if is_lower_bound(side, expectation.measure or ""):
        observed = f"at least {observed}"
        # A lower bound can refute an upper limit and confirm a lower one, nothing else.
        if met and (expectation.below, expectation.equals) != (None, None):
            return Verdict.UNKNOWN, f"{observed}: some writes never reached every replica"
    if not met:
        return Verdict.VIOLATED, observed
    if side.unserved and not is_harm:
        return Verdict.UNKNOWN, f"{observed}, but {side.unserved}"
    missing = [str(fault.number) for fault in side.faults if not fault.effective]
    if missing:
        # A bound that holds without its fault proves nothing.
        return Verdict.UNKNOWN, f"{observed}, but fault {', '.join(missing)} left no evidence"
    return Verdict.VALID, observed


def overall(
    expectations: Sequence[Expectation],
    results: Sequence[ExpectationResult],
    sides: Mapping[str, SideFindings],
) -> Verdict:
    """Return the run's verdict: the worst of all expectations and all checks of guarantees.

    If a check has an expectation for its side, only that counts, so an expected violation is fine.
    A side is UNKNOWN or worse if it was interrupted, if its machine was too busy, if too little of
    its load was acknowledged, or if it has neither guarantees nor expectations about its data.
    """
    expected = {(expectation.side.value, expectation.check) for expectation in expectations}
    verdicts = [result.verdict for result in results]
    for name, side in sides.items():
        verdicts += [
            finding.verdict
            for check, finding in side.findings.items()
            if finding.promised and (name, check) not in expected
        ]
        if side.doubt is not None:
            verdicts.append(Verdict.UNKNOWN)
    return combine(verdicts)
