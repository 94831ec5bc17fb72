"""Converts a run's findings into a ``Summary``: the formatted text that all reports display."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from math import ceil
from typing import Any

from replication.analysis.findings import RunFindings, SideFindings
from replication.analysis.metrics.lookup import have_mixed_disks
from replication.checker.findings import Coverage, Verdict, Witness
from replication.history import (
    CPU_SHARE_MAX,
    SEND_LAG_NS_P99_MAX,
    WAITED_SHARE_MAX,
    MachineReport,
)
from replication.report import details, formats, rows, visibility, windows, witness_chart
from replication.report.model import (
    Caveat,
    Cell,
    CheckResult,
    Row,
    Section,
    Summary,
    Table,
    WitnessText,
)

_OPERATIONS_SHOWN_MAX = 8


def summarize(run: RunFindings) -> Summary:
    """Return the summary of ``run`` that all renderers display."""
    run = _with_comparable_latencies(formats.sanitize(run))
    differing, common = _split_settings(run)
    whole = {name: [side] for name, side in run.sides.items() if not side.problems}
    return Summary(
        run=run,
        headline_rows=rows.headline_rows(whole, run.measures) if whole else [],
        verdicts=_verdict_sections(run),
        measures=rows.metric_sections(run),
        check_results=_check_results(run),
        windows=windows.fault_window_tables(run),
        failovers=details.failover_chapters(run),
        conflicts=details.conflict_chapters(run),
        freshness=visibility.pbs_chapters(run),
        convergence=details.convergence_chapters(run),
        caveats=_run_caveats(run),
        differing_settings=differing,
        common_settings=common,
    )


def _with_comparable_latencies(run: RunFindings) -> RunFindings:
    """Return ``run`` without the latency plots of simulated disks, if real disks were used too."""
    if not have_mixed_disks(run.sides.values()):
        return run
    sides = {
        name: replace(side, latency_points=[]) if side.simulated_disks else side
        for name, side in run.sides.items()
    }
    return replace(run, sides=sides)


_VERDICTS_NOTE = (
    "PASS and FAIL apply to a side's guarantees. A check marked ○ is not guaranteed by that side "
    "and is informational only. UNKNOWN is never a pass."
)
_CONSISTENCY_MODELS_NOTE = (
    "The consistency models that each side satisfied, regardless of its guarantees. From weakest "
    "to strongest: eventual consistency, the four session guarantees, causal, sequential, "
    "linearizable. Each implies the weaker ones."
)


def _verdict_sections(run: RunFindings) -> list[Section]:
    """Return the report sections on check verdicts and on the consistency models satisfied."""
    findings = [item for side in run.sides.values() for item in side.findings.items()]
    titles = {check: finding.title for check, finding in findings}
    rows = [
        Row(title, {name: _verdict_cell(side, check) for name, side in run.sides.items()})
        for check, title in titles.items()
    ]
    sections = [Section("Verdicts", rows, _VERDICTS_NOTE)]
    ladders = {name: side.ladder for name, side in run.sides.items() if side.ladder.rungs}
    if ladders:
        strongest = {name: Cell(ladder.strongest or "none") for name, ladder in ladders.items()}
        violated = {name: Cell(ladder.broke or "none") for name, ladder in ladders.items()}
        rungs = [
            Row("Strongest model satisfied", strongest),
            Row("Weakest model violated", violated),
        ]
        sections.append(Section("Consistency models", rungs, _CONSISTENCY_MODELS_NOTE))
    return sections


def _verdict_cell(side: SideFindings, check: str) -> Cell:
    finding = side.findings.get(check)
    if finding is None:
        return Cell(formats.NOT_APPLICABLE)
    mark = formats.verdict_mark(finding.verdict, finding.promised)
    if finding.verdict is Verdict.VIOLATED:
        amount = max(finding.violations, len(finding.witnesses))
        detail = f", {formats.pluralize(amount, 'violation')}" if amount else ""
    else:
        detail = f", {formats.format_count(finding.coverage.judged)} checked"
    return Cell(mark + detail, finding.verdict, finding.promised)


def _check_results(run: RunFindings) -> list[CheckResult]:
    """Return the displayable result of each check on each system, violated guarantees first."""
    results = [
        CheckResult(
            side=name,
            finding=finding,
            coverage=list(_coverage_phrases(finding.coverage)),
            witnesses=[
                _witness_text(f"witness-{name}-{finding.check}-{number}", side, witness)
                for number, witness in enumerate(finding.witnesses, 1)
            ],
        )
        for name, side in run.sides.items()
        for finding in side.findings.values()
    ]
    return sorted(results, key=_display_order)


def _display_order(judgement: CheckResult) -> int:
    """Return the sort key that puts the most important check results first.

    The order is: violated guarantees, guarantees that could not be checked, other checks that did
    not pass, and checks that passed.
    """
    if judgement.finding.verdict is Verdict.VALID:
        return 3
    if not judgement.finding.promised:
        return 2
    return 0 if judgement.finding.verdict is Verdict.VIOLATED else 1


def _witness_text(anchor: str, side: SideFindings, witness: Witness) -> WitnessText:
    places, at_s = [], None
    if witness.key is not None:
        places.append(f"key {witness.key}")
    if witness.at_ns is not None:
        places.append(f"at {formats.format_time(witness.at_ns, side.load_start_ns)}")
        at_s = (witness.at_ns - side.load_start_ns) / formats.SECOND_NS
    if witness.operations:
        listed = ", ".join(map(str, witness.operations[:_OPERATIONS_SHOWN_MAX]))
        rest = ", …" if len(witness.operations) > _OPERATIONS_SHOWN_MAX else ""
        places.append(f"operations {listed}{rest}")
    return WitnessText(
        anchor="".join(char if char.isalnum() or char == "-" else "-" for char in anchor),
        words=witness.words,
        place="; ".join(places),
        at_s=at_s,
        causes=witness.causes,
        drawing=witness_chart.draw_witness(side, witness.picture) if witness.picture else "",
    )


def _coverage_phrases(coverage: Coverage) -> Iterable[str]:
    yield formats.pluralize(coverage.judged, "operation") + " checked"
    if coverage.keys:
        yield formats.pluralize(coverage.keys, "key")
    for amounts in (coverage.by_outcome, coverage.by_kind):
        if amounts:
            yield ", ".join(
                f"{formats.format_count(amount)} {name}" for name, amount in amounts.items()
            )
    for fault, amount in coverage.by_fault.items():
        yield f"{formats.format_count(amount)} acknowledged during fault {fault}"
    for side, amount in coverage.by_side.items():
        yield f"{formats.format_count(amount)} acknowledged to the clients on one side ({side})"
    if coverage.smallest:
        yield coverage.smallest


LAG_SHARE_MAX = 0.1  # fraction of a latency below which the driver's lag changes no conclusion
UNSENT_SHARE_MAX = 0.01
# Fraction of the time that a client has per operation. In 24 of 24 runs on a busy machine, a
# median latency above 100 % of that time predicted that the run failed.
CLIENT_SHARE_MAX = 0.8
SEED_NOTE = (
    "The seed fixes the operations, their scheduled times and the faults, but not the operating "
    "system's scheduling, so results vary slightly between runs."
)
SIMULATED_SEED_NOTE = (
    "Simulated: virtual time, network and disk. The same seed reproduces the run exactly. "
    "Durations come from the simulator's model, not from real hardware."
)
NO_SCHEDSTAT_NOTE = (
    "CPU contention could not be measured: this kernel does not report how long processes wait "
    "for a core (/proc/PID/schedstat)."
)
SINGLE_RUN_NOTE = (
    "Each side ran once, so small differences are noise. Repeat with other seeds before deciding."
)


def _run_caveats(run: RunFindings) -> list[Caveat]:
    """Return the warnings on how far a run's results can be trusted, with serious ones first."""
    marks = [
        mark for name, side in run.sides.items() for mark in _side_caveats(name, side, run.answer)
    ]
    simulated = [side.simulated for side in run.sides.values()]
    if any(simulated):
        marks.append(Caveat(None, SIMULATED_SEED_NOTE, serious=False))
    if not all(simulated):
        marks.append(Caveat(None, SEED_NOTE, serious=False))
        loaded = [side for side in run.sides.values() if any(side.operations.values())]
        known = [side.simulated or side.machine.driver_waited_share is not None for side in loaded]
        if not all(known):
            marks.append(Caveat(None, NO_SCHEDSTAT_NOTE, serious=False))
    if len(run.sides) > 1:
        marks.append(Caveat(None, SINGLE_RUN_NOTE, serious=False))
    return sorted(marks, key=lambda mark: not mark.serious)


def _describe_cpu_contention(machine: MachineReport) -> str:
    """Describe which processes waited for a CPU core, and the CPU use of other programs."""
    shares = {
        "The nodes": machine.nodes_waited_share,
        "The load driver": machine.driver_waited_share,
    }
    waited = [
        f"{who} waited for a CPU core for {formats.format_percentage(share)} of the workload "
        f"(limit {WAITED_SHARE_MAX:.0%})."
        for who, share in shares.items()
        if share is not None
    ]
    others = (
        []
        if machine.others_share is None
        else [f"Other programs used {formats.format_percentage(machine.others_share)} of the CPU."]
    )
    return " ".join(
        [
            "This machine was too busy.",
            *waited,
            *others,
            "This side's latencies, throughput and success rates are unreliable.",
        ]
    )


def _side_caveats(name: str, side: SideFindings, answer: str) -> Iterable[Caveat]:
    if side.machine.too_busy:
        yield Caveat(name, _describe_cpu_contention(side.machine), True, about_load=True)
    if side.interrupted:
        yield Caveat(
            name, "Interrupted run: only the operations recorded so far were checked.", True
        )
    for problem in (problem for problem in side.problems if problem not in answer):
        yield Caveat(name, f"Problem: {problem}", True)
    yield from _driver_caveats(name, side)
    yield from _fault_caveats(name, side)
    if side.polled_every_ns:
        interval = formats.format_duration_ns(side.polled_every_ns)
        message = (
            f"Observed from outside: the nodes were polled for their leader every {interval}, "
            "which limits the precision of election times. Internal events and messages are not "
            "visible."
        )
        yield Caveat(name, message, False)
    for finding in side.findings.values():
        for note in finding.coverage.notes:
            yield Caveat(name, f"{finding.title}: {note}", False)
    warmup_ns = side.measure_start_ns - side.load_start_ns
    if warmup_ns > 0:
        message = (
            f"The {formats.format_exact_duration(warmup_ns)} warm-up is checked for "
            "correctness, but excluded from metrics."
        )
        yield Caveat(name, message, False)
    if side.thinned:
        yield Caveat(name, f"Latency plot: {side.thinned}", False)


def _driver_caveats(name: str, side: SideFindings) -> Iterable[Caveat]:
    """Yield caveats on how far the load driver fell behind, and its effect on the latencies."""
    driver = side.driver
    if side.generator_bound:
        busy = driver.cpu_share > CPU_SHARE_MAX
        significant = busy or side.lag_share is None or side.lag_share > LAG_SHARE_MAX
        share = formats.format_percentage(side.lag_share)
        verdict = (
            f"up to {share} of the measured latency is the driver's own lag"
            if significant
            else f"its lag is at most {share} of the median and p99 latency"
        )
        message = (
            f"Generator-bound: the load driver started 1 % of operations more than "
            f"{formats.format_duration_ns(driver.send_lag_ns_p99)} late (limit "
            f"{formats.format_exact_duration(SEND_LAG_NS_P99_MAX)}; median "
            f"{formats.format_duration_ns(driver.send_lag_ns_p50)}) and used "
            f"{formats.format_percentage(driver.cpu_share)} of a core (limit "
            f"{CPU_SHARE_MAX:.0%}): {verdict}."
        )
        yield Caveat(name, message, significant, about_load=True)
    if not side.machine.too_busy:  # otherwise more clients would not help
        yield from _client_caveats(name, side)
    unsent = driver.planned - driver.sent
    if unsent > 0:
        message = (
            f"{formats.format_count(unsent)} of "
            f"{formats.pluralize(driver.planned, 'planned operation')} "
            "were never started: their clients were still blocked when the workload ended."
        )
        yield Caveat(name, message, unsent > UNSENT_SHARE_MAX * driver.planned, about_load=True)


def _client_caveats(name: str, side: SideFindings) -> Iterable[Caveat]:
    """Yield a caveat if there were too few clients to sustain the rate at this latency."""
    driver, load_ns = side.driver, side.load_end_ns - side.load_start_ns
    latency_ns = 1_000_000 * max(side.reads.p50_ms or 0, side.writes.p50_ms or 0)
    if not driver.clients or not driver.planned or load_ns <= 0:
        return
    budget_ns = driver.clients * load_ns / driver.planned
    per_s = driver.planned * formats.SECOND_NS / load_ns
    if latency_ns > CLIENT_SHARE_MAX * budget_ns:
        needed = ceil(driver.clients * latency_ns / (CLIENT_SHARE_MAX * budget_ns))
        nearly = "nearly as long, " if latency_ns < budget_ns else ""
        message = (
            f"{formats.pluralize(driver.clients, 'client')} can sustain "
            f"{formats.format_rate(per_s)} only "
            f"if a request takes less than {formats.format_duration_ns(budget_ns)}; here it took "
            f"{nearly}{formats.format_duration_ns(latency_ns)}. Too few clients may have caused "
            "the "
            f"unserved requests: set workload.clients to at least {needed}."
        )
        yield Caveat(name, message, True)


def _fault_caveats(name: str, side: SideFindings) -> Iterable[Caveat]:
    for fault in side.faults:
        label = f"Fault {fault.number} ({fault.words})"
        if fault.problem:
            yield Caveat(name, f"{label}: {fault.problem}", True)
        elif fault.injected_ns is None:
            yield Caveat(name, f"{label} was not injected.", True)
        elif not fault.effective:
            yield Caveat(name, f"{label} left no evidence that it took effect.", True)
        else:
            shown = "; ".join(fault.evidence) or "evidence recorded"
            yield Caveat(name, f"{label} took effect: {shown}.", False)


def _split_settings(run: RunFindings) -> tuple[Table, list[tuple[str, str]]]:
    """Return (table of the settings that differ between the systems, list of shared settings)."""
    sides = [dict(_flatten_settings(side.settings)) for side in run.sides.values()]
    differing, common = [], []
    for name in dict.fromkeys(name for values in sides for name in values):
        values = [settings.get(name, formats.DASH) for settings in sides]
        if len(sides) > 1 and len({*values}) == 1:
            common.append((formats.sanitize(name), values[0]))
        else:
            differing.append([formats.sanitize(name), *values])
    columns = ["setting", *(side.title for side in run.sides.values())]
    title = "Settings that differ" if len(sides) > 1 else "Settings"
    return Table(title, columns, differing), common


def _flatten_settings(settings: Mapping[str, Any], prefix: str = "") -> Iterable[tuple[str, str]]:
    """Yield (dotted name, formatted value) for each entry of a nested mapping of settings.

    A setting whose name ends in ``_ns`` is formatted as a duration, and loses that suffix.
    """
    for name, value in settings.items():
        if isinstance(value, Mapping):
            yield from _flatten_settings(value, f"{prefix}{name}.")
        elif name.endswith("_ns") and isinstance(value, int | float):
            yield prefix + name.removesuffix("_ns"), formats.format_exact_duration(value)
        elif isinstance(value, bool):
            yield prefix + name, "on" if value else "off"
        elif value is None:
            yield prefix + name, formats.DASH
        else:
            text = ", ".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
            yield prefix + name, formats.sanitize(text, "value")
