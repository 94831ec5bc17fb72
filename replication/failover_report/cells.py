"""Sums up the runs of each row and column in a cell.

A cell describes the target at which the fault costs most. Its lines always have the same order: the
interruption, the steady state, and then the anomalies. A harm that only another target had follows,
with the name of that target.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from replication.checker.findings import Verdict
from replication.report.documents.model import Span, Style
from replication.report.labels.wrong_data import WRONG_DATA
from replication.setup_report import limits
from replication.setup_report.figures import GIVEN_UP, anomaly_of, harms_of
from replication.setup_report.phrases import describe_anomaly, format_duration, marks
from replication.setup_report.records import (
    Case,
    Clients,
    Count,
    Effect,
    Fault,
    Figures,
    Interval,
    Judgement,
    Limit,
    Outage,
    Report,
    Run,
    SteadyState,
)
from replication.setup_report.timing import REQUESTS_OF_KIND
from replication.setup_report.verdicts import worst_judgements
from replication.wording.amounts import format_percentage
from replication.wording.phrases import pluralize

_GROUP_LABELS = {Clients.ISOLATED: "isolated clients", Clients.IN_LOST_REGION: "clients there"}
_SEVERITY = [*Verdict]
ALL_FAIL = "all requests fail"
# The latency at another target is a further harm if it is higher by this factor and this time.
_HIGHER_FACTOR, _HIGHER_MS = 1.25, 10
OUTAGE, LATENCY = "outage", "latency"  # topics of lines


@dataclass(frozen=True, slots=True)
class Row:
    fault: Fault
    clients: Clients = Clients.MAIN

    @property
    def label(self) -> str:
        """The heading of the row, such as "Zone is lost" or "isolated clients"."""
        return _GROUP_LABELS.get(self.clients) or self.fault.label

    @property
    def clause(self) -> str:
        """The words that can follow "when", such as "a node crashes"."""
        text = f"a {self.fault.scope} {self.fault.verb}"
        return text if self.clients is Clients.MAIN else f"{text} ({self.label})"


@dataclass(frozen=True, slots=True)
class Line:
    topic: str  # ``OUTAGE``, ``LATENCY``, "writes", "reads", or the name of a metric or check
    text: str
    verdict: Verdict = Verdict.VALID  # of the limits on its figure
    is_harm: bool = True


@dataclass(frozen=True)
class Outcome:
    """What one group of clients saw in all runs with one target."""

    case: Case
    runs: Sequence[Figures]
    shown_runs: Sequence[Run]

    @cached_property
    def steady_run(self) -> Figures | None:
        return next((run for run in reversed(self.runs) if run.steady), None)

    @property
    def steady(self) -> SteadyState | None:
        return self.steady_run.steady if self.steady_run else None

    @property
    def interruptions(self) -> Sequence[Figures]:
        """The runs whose rate can show the interruption."""
        samples = [run for run in self.runs if run.steady is None]
        return samples if self.case.sampled_rate_per_s else self.runs

    @property
    def is_judged(self) -> bool:
        return self.runs[0].is_judged

    def failed_fraction(self, *kinds: str) -> float:
        """Return the fraction of the steady state's requests that failed; by default of all."""
        failed = self.steady.failed if self.steady else {}
        counts = [count for kind, count in failed.items() if kind in (kinds or failed)]
        total = sum(each.total or 0 for each in counts)
        return sum(each.count for each in counts) / total if total else 0

    @cached_property
    def outages(self) -> tuple[str, list[Outage]]:
        """The outage of the writes in each run, or else that of the reads, and their kind.

        Requests that fail for as long as the fault lasts belong to the steady state instead.
        """
        found = []
        for kind in ("writes", "reads"):
            own = [run.outages[kind] for run in self.interruptions if kind in run.outages]
            if own and self.failed_fraction(kind) < 1:
                found.append((kind, own))
        with_outage = (each for each in found if any(outage.duration_ns for outage in each[1]))
        return next(with_outage, found[0] if found else ("writes", []))

    @property
    def longest_outage(self) -> Outage:
        return max(self.outages[1], key=lambda each: each.duration_ns or 0, default=Outage(0))

    @property
    def longest_outage_ns(self) -> int:
        return self.longest_outage.duration_ns or 0

    @property
    def is_outage_unknown(self) -> bool:
        return {outage.duration_ns for outage in self.outages[1]} == {None}

    @property
    def has_lasting_outage(self) -> bool:
        """Whether all writes or all reads fail for as long as the fault lasts."""
        return 1 in map(self.failed_fraction, ("writes", "reads"))

    @property
    def p99_ms(self) -> float:
        """The p99 of the successes in the steady state; 0 if there are too few for one."""
        steady = self.steady
        return steady.p99_ms or 0 if steady and steady.successes >= REQUESTS_OF_KIND else 0

    @property
    def cost(self) -> tuple[float, int, float]:
        """What ranks the targets: lasting failures in steps of 10 %, the outage, and the p99."""
        return round(self.failed_fraction(), 1), self.longest_outage_ns, self.p99_ms

    @cached_property
    def anomalies(self) -> dict[str, Count]:
        """The highest count of each anomaly that occurred."""
        found = (each for run in self.runs for each in harms_of(run).items())
        highest = dict(sorted(found, key=lambda each: each[1].count))
        return {metric: highest[metric] for metric in (*WRONG_DATA, GIVEN_UP) if metric in highest}

    @cached_property
    def judgements(self) -> dict[Limit, Judgement]:
        return worst_judgements(
            judgement
            for run in self.runs
            for judgement in run.judgements
            if run is self.steady_run or not limits.is_steady(judgement.limit)
        )

    @property
    def strip(self) -> Sequence[Interval]:
        return (self.steady_run or self.runs[0]).strip


@dataclass(frozen=True)
class Cell:
    row: Row
    column: int
    outcomes: Sequence[Outcome]  # one for each target, the worst first
    gaps: Sequence[Case]  # the targets without a finished run

    @cached_property
    def judgements(self) -> dict[Limit, Judgement]:
        return worst_judgements(j for each in self.outcomes for j in each.judgements.values())

    @cached_property
    def lines(self) -> list[Line]:
        lines = [*_describe(self.outcomes[0])] if self.outcomes else []
        for other in self.outcomes[1:]:
            for line in _describe(other):
                if _adds_harm(line, other, lines, self.outcomes[0]):
                    text = f"{line.text.removeprefix('then ')} if {_condition(other.case)}"
                    lines.append(replace(line, text=text))
        for case in self.gaps:
            text = "not available" if case.refusal else "not run"
            if self.outcomes:
                text += f" if {_condition(case)}"
            if not any(line.text == text for line in lines):
                lines.append(Line("gap", text, is_harm=False))
        return lines or [Line("gap", "no clients", is_harm=False)]


def build_cells(report: Report) -> dict[Row, list[Cell | None]]:
    """Return the cells of each row, with None for a column that does not have the row's fault."""
    effects, scopes = [*Effect], ["node", "zone", "region"]

    def position(fault: Fault) -> tuple[bool, int, int]:
        is_partition = fault.effect is Effect.PARTITION
        return is_partition, scopes.index(fault.scope), effects.index(fault.effect)

    table = {}
    for fault in sorted({case.fault for case in report.cases}, key=position):
        for clients in Clients:
            row = Row(fault, clients)
            cells = [_build_cell(report, row, column) for column in range(len(report.columns))]
            if clients is Clients.MAIN or any(cell and cell.outcomes for cell in cells):
                table[row] = cells
    return table


def _build_cell(report: Report, row: Row, column: int) -> Cell | None:
    cases = [case for case in report.cases if (case.fault, case.column) == (row.fault, column)]
    outcomes, gaps = [], []
    for case in cases:
        runs = report.shown_runs(case)
        own = [figures for run in runs for figures in run.groups if figures.clients is row.clients]
        if own:
            outcomes.append(Outcome(case, own, runs))
        if not any(run.steady_ns for run in runs):
            gaps.append(case)
    outcomes.sort(key=lambda outcome: outcome.cost, reverse=True)
    return Cell(row, column, outcomes, gaps) if cases else None


def _condition(case: Case) -> str:
    return f"{case.target} {case.fault.verb}" if case.target else "there is no fault"


def _adds_harm(line: Line, other: Outcome, shown: Sequence[Line], worst: Outcome) -> bool:
    """Return whether a line of another target says something that the ``shown`` ones don't."""
    alike = [each for each in shown if each.topic == line.topic]
    if _SEVERITY.index(line.verdict) > max((_SEVERITY.index(e.verdict) for e in alike), default=0):
        return True
    if line.topic in other.anomalies:
        return other.anomalies[line.topic].count > worst.anomalies.get(line.topic, Count(0)).count
    if worst.failed_fraction() == 1:
        return False
    if line.topic.startswith(LATENCY):
        return other.p99_ms > _HIGHER_FACTOR * worst.p99_ms + _HIGHER_MS
    if line.topic == OUTAGE:
        return other.longest_outage_ns > worst.longest_outage_ns
    return line.is_harm and not alike


def _describe(outcome: Outcome) -> Iterator[Line]:
    """Yield the lines of one target. A limit that is not met marks the line with its figure."""
    interruption = [*_describe_interruption(outcome)]
    steady = [*_describe_failures(outcome), *_describe_latency(outcome)]
    if interruption and steady:
        steady[0] = replace(steady[0], text=f"then {steady[0].text}")
    lines = [*interruption, *steady, *_describe_anomalies(outcome)]
    for limit, judgement in outcome.judgements.items():
        topic = _topic_of(limit, outcome)
        position = next((at for at, line in enumerate(lines) if line.topic == topic), None)
        if position is None and judgement.verdict is not Verdict.VALID:
            text = f"{limits.name_limit(limit)} {judgement.figure}".strip()
            lines.append(Line(topic, text, judgement.verdict))
        elif position is not None:
            verdict = max(lines[position].verdict, judgement.verdict, key=_SEVERITY.index)
            lines[position] = replace(lines[position], verdict=verdict)
    yield from lines


def _topic_of(limit: Limit, outcome: Outcome) -> str:
    kind = limits.limited_kind(limit)
    if kind and outcome.failed_fraction(kind) == 1:
        return "writes" if outcome.failed_fraction() == 1 else kind
    if limits.is_outage(limit):
        return OUTAGE if kind == outcome.outages[0] else limit.name
    if limits.is_latency(limit):
        return f"{LATENCY} {limit.name}"
    return kind if limit.name == f"{kind}-acknowledged" else anomaly_of(limit)


def _describe_interruption(outcome: Outcome) -> Iterator[Line]:
    kind, outages = outcome.outages
    parts = []
    if outcome.longest_outage_ns:
        noun = "outage" if kind == "writes" else "read outage"
        parts.append(f"{format_outages(outages)} {noun}")
    elif outcome.is_outage_unknown:
        parts.append("outage not measured")
    # The number of failed requests depends on the rate, so a reduced one counts only in a preview.
    runs = [run for run in outcome.interruptions if not run.is_reduced] or outcome.interruptions
    worst = max(runs, key=lambda run: run.failed_at_first.count, default=None)
    failed = worst.failed_at_first if worst else Count(0)
    # If requests go on failing as often, their number depends on the length of the transition.
    if worst and failed.count > 2 * outcome.failed_fraction() * (failed.total or 0):
        span = f"within {format_duration(worst.last_failure_ns)}"
        span = span if worst.last_failure_ns else "in flight"
        parts.append(f"{failed.count:,} failed" if parts else f"{failed.count:,} failed {span}")
    if parts:
        yield Line(OUTAGE, ", ".join(parts))


def format_outages(outages: Sequence[Outage]) -> str:
    """Return the range of some runs' outages, such as "339-383 ms"."""
    lengths_ns = [outage.duration_ns for outage in outages if outage.duration_ns is not None]
    shortest, longest = format_duration(min(lengths_ns)), format_duration(max(lengths_ns))
    if any(outage.is_open for outage in outages):
        return f"over {longest}"
    if shortest == longest:
        return longest
    number, _, unit = shortest.partition(" ")
    if not min(lengths_ns):
        return f"0-{longest}"
    return f"{number if longest.endswith(f' {unit}') else shortest}-{longest}"


def _describe_failures(outcome: Outcome) -> Iterator[Line]:
    if outcome.steady is None:
        return
    if outcome.failed_fraction() == 1:
        yield Line("writes", ALL_FAIL)
        return
    for kind, failed in outcome.steady.failed.items():
        if failed.count:
            yield Line(kind, describe_failures(kind, failed))
    if outcome.steady.is_due_to_client:
        yield Line("cause", "(sent to the faulty node)", is_harm=False)


def describe_failures(kind: str, failed: Count) -> str:
    """Return "60 % of writes fail", or the count if it is less than one percent."""
    fraction = failed.count / (failed.total or 1)
    if fraction < 0.01:
        return (
            f"{failed.count:,} of {failed.total:,} {kind} {'fail' if failed.count > 1 else 'fails'}"
        )
    return f"{'all' if fraction == 1 else format_percentage(fraction, 2) + ' of'} {kind} fail"


def _describe_latency(outcome: Outcome) -> Iterator[Line]:
    """Yield each latency that has a limit, or else the p99 of the requests that succeeded."""
    has_limit = False
    for limit, judgement in outcome.judgements.items():
        if limits.is_latency(limit) and judgement.figure:
            has_limit = True
            text = f"{limits.name_limit(limit)} {judgement.figure}"
            yield Line(f"{LATENCY} {limit.name}", text, is_harm=False)
    if has_limit or not (outcome.steady and outcome.steady.successes):
        return
    served = [kind for kind in outcome.steady.failed if outcome.failed_fraction(kind) < 1]
    noun = f"{served[0].removesuffix('s')} " if outcome.has_lasting_outage else ""
    text = f"{noun}p99 {format_duration(outcome.p99_ms * 1e6)}"
    if not outcome.p99_ms:
        text = f"only {pluralize(outcome.steady.successes, 'success', 'successes')}, so no p99"
    yield Line(LATENCY, text, is_harm=False)


def _describe_anomalies(outcome: Outcome) -> Iterator[Line]:
    for metric, count in outcome.anomalies.items():
        yield Line(metric, describe_anomaly(metric, count))
    for label in dict.fromkeys(label for run in outcome.shown_runs for label in run.withheld):
        yield Line("gap", f"{label.removeprefix('the ')} not modelled", is_harm=False)


def cell_lines(cell: Cell | None) -> list[Sequence[Span]]:
    """Return the lines of a cell, with a mark on each figure that misses a limit."""
    if cell is None:
        return [[Span("does not apply", "note")]]
    lines: list[Sequence[Span]] = []
    for line in cell.lines:
        style: Style = "note" if line.topic in ("gap", "cause") else ""
        lines.append([Span(line.text, style), *marks(line.verdict)])
    return lines
