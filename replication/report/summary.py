"""Conversion of findings to text and formatted numbers; every renderer shows the result."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from math import ceil
from typing import Any

from replication.analysis.findings import Coverage, RunFindings, SideFindings, Verdict, Witness
from replication.analysis.metrics.lookup import have_other_disks
from replication.history import (
    CPU_SHARE_MAX,
    SEND_LAG_NS_P99_MAX,
    WAITED_SHARE_MAX,
    MachineReport,
)
from replication.report import details, formats, rows, visibility, windows, witness_chart
from replication.report.model import (
    Cell,
    Judgement,
    Row,
    Section,
    Summary,
    Table,
    TrustMark,
    WitnessText,
)

_OPERATIONS_SHOWN_MAX = 8


def summarize(run: RunFindings) -> Summary:
    """Return the summary of ``run`` that all renderers display."""
    run = _with_comparable_latencies(formats.readable(run))
    differing, common = _settings(run)
    whole = {name: [side] for name, side in run.sides.items() if not side.problems}
    return Summary(
        run=run,
        short=rows.short(whole, run.measures) if whole else [],
        verdicts=_verdicts(run),
        measures=rows.sections(run),
        judgements=_judgements(run),
        windows=windows.tables(run),
        failovers=details.failovers(run),
        conflicts=details.conflicts(run),
        freshness=visibility.chapters(run),
        convergence=details.convergence(run),
        trust=_trust_marks(run),
        differing_settings=differing,
        common_settings=common,
    )


def _with_comparable_latencies(run: RunFindings) -> RunFindings:
    """Drop the latency points of sides on simulated disks if other sides use real disks."""
    if not have_other_disks(run.sides.values()):
        return run
    sides = {
        name: replace(side, latency_points=[]) if side.simulated_disks else side
        for name, side in run.sides.items()
    }
    return replace(run, sides=sides)


_VERDICTS_ABOUT = (
    "PASS and FAIL apply to a side's guarantees. A check marked ○ is not guaranteed by that side "
    "and is informational only. UNKNOWN is never a pass."
)
_LADDER_ABOUT = (
    "The consistency models that each side satisfied, regardless of its guarantees. From weakest "
    "to strongest: eventual consistency, the four session guarantees, causal, sequential, "
    "linearizable. Each implies the weaker ones."
)


def _verdicts(run: RunFindings) -> list[Section]:
    """Return the verdicts side by side, and the strongest consistency model that held, if any."""
    findings = [item for side in run.sides.values() for item in side.findings.items()]
    titles = {check: finding.title for check, finding in findings}
    rows = [
        Row(title, {name: _verdict_cell(side, check) for name, side in run.sides.items()})
        for check, title in titles.items()
    ]
    sections = [Section("Verdicts", rows, _VERDICTS_ABOUT)]
    ladders = {name: side.ladder for name, side in run.sides.items() if side.ladder.rungs}
    if ladders:
        strongest = {name: Cell(ladder.strongest or "none") for name, ladder in ladders.items()}
        violated = {name: Cell(ladder.broke or "none") for name, ladder in ladders.items()}
        rungs = [
            Row("Strongest model satisfied", strongest),
            Row("Weakest model violated", violated),
        ]
        sections.append(Section("Consistency models", rungs, _LADDER_ABOUT))
    return sections


def _verdict_cell(side: SideFindings, check: str) -> Cell:
    finding = side.findings.get(check)
    if finding is None:
        return Cell(formats.NOT_APPLICABLE)
    mark = formats.verdict_mark(finding.verdict, finding.promised)
    if finding.verdict is Verdict.VIOLATED:
        amount = max(finding.violations, len(finding.witnesses))
        detail = f", {formats.plural(amount, 'violation')}" if amount else ""
    else:
        detail = f", {formats.count(finding.coverage.judged)} checked"
    return Cell(mark + detail, finding.verdict, finding.promised)


def _judgements(run: RunFindings) -> list[Judgement]:
    """Return the full result of every check of every side, violated guarantees first."""
    results = [
        Judgement(
            side=name,
            finding=finding,
            coverage=list(_coverage(finding.coverage)),
            witnesses=[
                _witness(f"witness-{name}-{finding.check}-{number}", side, witness)
                for number, witness in enumerate(finding.witnesses, 1)
            ],
        )
        for name, side in run.sides.items()
        for finding in side.findings.values()
    ]
    return sorted(results, key=_urgency)


def _urgency(judgement: Judgement) -> int:
    """Return a sort key: violated guarantees, unknown ones, other properties, then passes."""
    if judgement.finding.verdict is Verdict.VALID:
        return 3
    if not judgement.finding.promised:
        return 2
    return 0 if judgement.finding.verdict is Verdict.VIOLATED else 1


def _witness(anchor: str, side: SideFindings, witness: Witness) -> WitnessText:
    places, at_s = [], None
    if witness.key is not None:
        places.append(f"key {witness.key}")
    if witness.at_ns is not None:
        places.append(f"at {formats.moment(witness.at_ns, side.load_start_ns)}")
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
        drawing=witness_chart.drawing(side, witness.picture) if witness.picture else "",
    )


def _coverage(coverage: Coverage) -> Iterable[str]:
    yield formats.plural(coverage.judged, "operation") + " checked"
    if coverage.keys:
        yield formats.plural(coverage.keys, "key")
    for amounts in (coverage.by_outcome, coverage.by_kind):
        if amounts:
            yield ", ".join(f"{formats.count(amount)} {name}" for name, amount in amounts.items())
    for fault, amount in coverage.by_fault.items():
        yield f"{formats.count(amount)} acknowledged during fault {fault}"
    for side, amount in coverage.by_side.items():
        yield f"{formats.count(amount)} acknowledged to the clients on one side ({side})"
    if coverage.smallest:
        yield coverage.smallest


LAG_SHARE_MAX = 0.1  # fraction of a latency below which the driver's lag changes no conclusion
UNSENT_SHARE_MAX = 0.01
# Fraction of the time that a client has per operation. In 24 of 24 runs on a busy machine, a
# median latency above 100 % of that time predicted that the run failed.
CLIENT_SHARE_MAX = 0.8
SEED_WORDS = (
    "The seed fixes the operations, their scheduled times and the faults, but not the operating "
    "system's scheduling, so results vary slightly between runs."
)
SIMULATED_SEED_WORDS = (
    "Simulated: virtual time, network and disk. The same seed reproduces the run exactly. "
    "Durations come from the simulator's model, not from real hardware."
)
NOT_WATCHED_WORDS = (
    "CPU contention could not be measured: this kernel does not report how long processes wait "
    "for a core (/proc/PID/schedstat)."
)
ONE_RUN_WORDS = (
    "Each side ran once, so small differences are noise. Repeat with other seeds before deciding."
)


def _trust_marks(run: RunFindings) -> list[TrustMark]:
    """Return the caveats of a run, serious ones first."""
    marks = [
        mark for name, side in run.sides.items() for mark in _side_marks(name, side, run.answer)
    ]
    simulated = [side.simulated for side in run.sides.values()]
    if any(simulated):
        marks.append(TrustMark(None, SIMULATED_SEED_WORDS, serious=False))
    if not all(simulated):
        marks.append(TrustMark(None, SEED_WORDS, serious=False))
        loaded = [side for side in run.sides.values() if any(side.operations.values())]
        known = [side.simulated or side.machine.driver_waited_share is not None for side in loaded]
        if not all(known):
            marks.append(TrustMark(None, NOT_WATCHED_WORDS, serious=False))
    if len(run.sides) > 1:
        marks.append(TrustMark(None, ONE_RUN_WORDS, serious=False))
    return sorted(marks, key=lambda mark: not mark.serious)


def _busy_words(machine: MachineReport) -> str:
    """Describe which processes waited for a CPU core, and the CPU use of other programs."""
    shares = {
        "The nodes": machine.nodes_waited_share,
        "The load driver": machine.driver_waited_share,
    }
    waited = [
        f"{who} waited for a CPU core for {formats.share(share)} of the workload "
        f"(limit {WAITED_SHARE_MAX:.0%})."
        for who, share in shares.items()
        if share is not None
    ]
    others = (
        []
        if machine.others_share is None
        else [f"Other programs used {formats.share(machine.others_share)} of the CPU."]
    )
    return " ".join(
        [
            "This machine was too busy.",
            *waited,
            *others,
            "This side's latencies, throughput and success rates are unreliable.",
        ]
    )


def _side_marks(name: str, side: SideFindings, answer: str) -> Iterable[TrustMark]:
    if side.machine.too_busy:
        yield TrustMark(name, _busy_words(side.machine), True)
    if side.interrupted:
        yield TrustMark(name, "Interrupted: only the history recorded so far was checked.", True)
    for problem in (problem for problem in side.problems if problem not in answer):
        yield TrustMark(name, f"Problem: {problem}", True)
    yield from _driver_marks(name, side)
    yield from _fault_marks(name, side)
    if side.polled_every_ns:
        interval = formats.duration_ns(side.polled_every_ns)
        message = (
            f"Observed from outside: the nodes were polled for their leader every {interval}, "
            "which limits the precision of election times. Internal events and messages are not "
            "visible."
        )
        yield TrustMark(name, message, False)
    for finding in side.findings.values():
        for note in finding.coverage.notes:
            yield TrustMark(name, f"{finding.title}: {note}", False)
    warmup_ns = side.measure_start_ns - side.load_start_ns
    if warmup_ns > 0:
        message = (
            f"The {formats.setting_duration(warmup_ns)} warm-up is checked for "
            "correctness, but excluded from metrics."
        )
        yield TrustMark(name, message, False)
    if side.thinned:
        yield TrustMark(name, f"Latency plot: {side.thinned}", False)


def _driver_marks(name: str, side: SideFindings) -> Iterable[TrustMark]:
    """Yield caveats on how far the load driver fell behind, and its effect on the latencies."""
    driver = side.driver
    if side.generator_bound:
        busy = driver.cpu_share > CPU_SHARE_MAX
        significant = busy or side.lag_share is None or side.lag_share > LAG_SHARE_MAX
        share = formats.share(side.lag_share)
        verdict = (
            f"up to {share} of the measured latency is the driver's own lag"
            if significant
            else f"its lag is at most {share} of the median and p99 latency"
        )
        message = (
            f"Generator-bound: the load driver started 1 % of operations more than "
            f"{formats.duration_ns(driver.send_lag_ns_p99)} late (limit "
            f"{formats.setting_duration(SEND_LAG_NS_P99_MAX)}; median "
            f"{formats.duration_ns(driver.send_lag_ns_p50)}) and used "
            f"{formats.share(driver.cpu_share)} of a core (limit {CPU_SHARE_MAX:.0%}): {verdict}."
        )
        yield TrustMark(name, message, significant)
    yield from _client_marks(name, side)
    unsent = driver.planned - driver.sent
    if unsent > 0:
        message = (
            f"{formats.count(unsent)} of {formats.plural(driver.planned, 'planned operation')} "
            "were never started: their clients were still blocked when the workload ended."
        )
        yield TrustMark(name, message, unsent > UNSENT_SHARE_MAX * driver.planned)


def _client_marks(name: str, side: SideFindings) -> Iterable[TrustMark]:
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
            f"{formats.plural(driver.clients, 'client')} can sustain {formats.rate(per_s)} only "
            f"if a request takes less than {formats.duration_ns(budget_ns)}; here it took "
            f"{nearly}{formats.duration_ns(latency_ns)}. Too few clients may have caused the "
            f"unserved requests: set workload.clients to at least {needed}."
        )
        yield TrustMark(name, message, True)


def _fault_marks(name: str, side: SideFindings) -> Iterable[TrustMark]:
    for fault in side.faults:
        label = f"Fault {fault.number} ({fault.words})"
        if fault.problem:
            yield TrustMark(name, f"{label}: {fault.problem}", True)
        elif fault.injected_ns is None:
            yield TrustMark(name, f"{label} was not injected.", True)
        elif not fault.effective:
            yield TrustMark(name, f"{label} left no evidence that it took effect.", True)
        else:
            shown = "; ".join(fault.evidence) or "evidence recorded"
            yield TrustMark(name, f"{label} took effect: {shown}.", False)


def _settings(run: RunFindings) -> tuple[Table, list[tuple[str, str]]]:
    """Return the settings that are not the same on all sides, and those that are."""
    sides = [dict(_flat(side.settings)) for side in run.sides.values()]
    differing, common = [], []
    for name in dict.fromkeys(name for values in sides for name in values):
        values = [settings.get(name, formats.DASH) for settings in sides]
        if len(sides) > 1 and len({*values}) == 1:
            common.append((formats.readable(name), values[0]))
        else:
            differing.append([formats.readable(name), *values])
    columns = ["setting", *(side.title for side in run.sides.values())]
    title = "Settings that differ" if len(sides) > 1 else "Settings"
    return Table(title, columns, differing), common


def _flat(settings: Mapping[str, Any], prefix: str = "") -> Iterable[tuple[str, str]]:
    """Yield (dotted name, text); a name that ends in ``_ns`` is a duration (protocol.Settings)."""
    for name, value in settings.items():
        if isinstance(value, Mapping):
            yield from _flat(value, f"{prefix}{name}.")
        elif name.endswith("_ns") and isinstance(value, int | float):
            yield prefix + name.removesuffix("_ns"), formats.setting_duration(value)
        elif isinstance(value, bool):
            yield prefix + name, "on" if value else "off"
        elif value is None:
            yield prefix + name, formats.DASH
        else:
            text = ", ".join(map(str, value)) if isinstance(value, list | tuple) else str(value)
            yield prefix + name, formats.readable(text, "value")
