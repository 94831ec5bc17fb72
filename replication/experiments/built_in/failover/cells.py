"""Sums up the runs of each row and column in a cell.

The lines of a cell always have the same order: the interruption, the steady state, and then the
anomalies. Each line has the worst figure of all targets. It names its target unless that is the one
at which the fault costs most.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from replication.analysis.withheld import NOT_MODELLED
from replication.checker.findings import Verdict
from replication.experiments.built_in.shared import limits
from replication.experiments.built_in.shared.certainty import settle, severity, worst_judgements
from replication.experiments.built_in.shared.figures import (
    GIVEN_UP,
    anomaly_of,
    describe_rate,
    harms_of,
)
from replication.experiments.built_in.shared.phrases import describe_anomaly, format_duration, marks
from replication.experiments.built_in.shared.records import (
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
from replication.experiments.built_in.shared.timing import REQUESTS_OF_KIND
from replication.report.documents.model import Span, Style
from replication.report.labels.wrong_data import WRONG_DATA
from replication.wording.amounts import format_percentage
from replication.wording.phrases import pluralize

_GROUP_LABELS = {Clients.ISOLATED: "isolated clients", Clients.IN_LOST_REGION: "clients there"}
_SEVERITY = [*Verdict]
ALL_FAIL = "all requests fail"
OUTAGE, LATENCY = "outage", "latency"  # topics of lines
_NOTES = "gap", "cause", "reads not modelled", "stale reads not modelled"  # likewise


@dataclass(frozen=True, slots=True)
class Row:
    fault: Fault
    clients: Clients = Clients.MAIN

    @property
    def label(self) -> str:
        """The heading of the row, such as "Zone is lost" or "isolated clients"."""
        return _GROUP_LABELS.get(self.clients) or self.fault.label

    @property
    def circumstance(self) -> str:
        """The words that follow a figure, such as "if a node crashes"."""
        text = self.fault.circumstance
        return text if self.clients is Clients.MAIN else f"{text} ({self.label})"


@dataclass(frozen=True, slots=True)
class Line:
    topic: str  # ``OUTAGE``, ``LATENCY``, "writes", "reads", or the name of a metric or check
    text: str
    size: float = 0  # of the harm, by which the lines of several targets are ranked
    verdict: Verdict = Verdict.VALID  # of the limits on its figure
    is_on_data: bool = False
    rest: str = ""  # it follows the mark of the verdict


@dataclass(frozen=True)
class Outcome:
    """What one group of clients saw in all runs with one target."""

    case: Case
    runs: Sequence[Figures]
    shown_runs: Sequence[Run]

    @cached_property
    def steady_runs(self) -> list[Figures]:
        """The last attempt of each seed that has a steady state, preferably at the user's rate."""
        whole = [run for run in self.runs if run.steady]
        whole = [run for run in whole if not run.other_rate_per_s] or whole
        return [*{run.seed: run for run in whole}.values()]

    @cached_property
    def steady_run(self) -> Figures | None:
        """That of them with most failures."""

        def failures(run: Figures) -> int:
            return sum(each.count for each in run.steady.failed.values()) if run.steady else 0

        return max(self.steady_runs, key=failures, default=None)

    @property
    def most_failed(self) -> Figures:
        """The run with most failures in the interruption, among those at the user's rate."""
        return max(self.runs, key=lambda r: (not r.other_rate_per_s, r.failed_at_first.count))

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
    def anomaly_runs(self) -> dict[str, Figures]:
        """For each anomaly that occurred, the run that had most, preferably at the user's rate."""
        found = {}
        for metric in (*WRONG_DATA, GIVEN_UP):
            if runs := [run for run in self.runs if metric in harms_of(run)]:
                ranks = [(not r.other_rate_per_s, r.anomalies[metric].count) for r in runs]
                found[metric] = runs[ranks.index(max(ranks))]
        return found

    @property
    def anomalies(self) -> dict[str, Count]:
        return {metric: run.anomalies[metric] for metric, run in self.anomaly_runs.items()}

    @cached_property
    def judgements(self) -> dict[Limit, Judgement]:
        return settle(
            judgement
            for run in self.runs
            for judgement in run.judgements
            if not limits.is_steady(judgement.limit) or any(run is r for r in self.steady_runs)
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
    is_accepted: bool  # the user accepts its fault
    is_of_model: bool

    @cached_property
    def judgements(self) -> dict[Limit, Judgement]:
        return worst_judgements(j for each in self.outcomes for j in each.judgements.values())

    @cached_property
    def lines(self) -> list[Line]:
        worst: dict[str, tuple[Line, Outcome]] = {}
        for outcome in self.outcomes:
            for line in _describe(outcome):
                if line.topic not in worst or _rank(line) > _rank(worst[line.topic][0]):
                    worst[line.topic] = line, outcome
        lines: list[Line] = []
        for line, outcome in sorted(worst.values(), key=lambda each: _stage(each[0])):
            if lines and lines[-1].topic == OUTAGE and _stage(line) == 1 and not self._is_own:
                line = replace(line, text=f"then {line.text}")
            if outcome is not self.outcomes[0] and line.topic not in _NOTES:
                line = replace(line, rest=f"{line.rest} ({outcome.case.target})")
            lines.append(line)
        for case in self.gaps:
            text = "not run"
            if case.refusal:
                text = NOT_MODELLED if self.is_of_model else "not available"
            text += f" for {case.target}" if self.outcomes and case.target else ""
            if not any(line.text == text for line in lines):
                lines.append(Line("gap", text))
        return lines or [Line("gap", "no clients")]

    @property
    def _is_own(self) -> bool:
        return self.row.fault.effect is Effect.OWN


def _rank(line: Line) -> tuple[int, float]:
    return _SEVERITY.index(line.verdict), line.size


def _stage(line: Line) -> int:
    """Return 0 for a line of the interruption, 1 for the steady state, and 2 for any other."""
    if line.topic == OUTAGE:
        return 0
    return 1 if line.topic in ("writes", "reads", "cause") or line.topic.startswith(LATENCY) else 2


def build_cells(report: Report) -> dict[Row, list[Cell | None]]:
    """Return the cells of each row, with None for a column that does not have the row's fault."""
    effects, scopes = [*Effect], ["node", "zone", "region"]

    def position(fault: Fault) -> tuple[bool, bool, int, int]:
        is_own, is_partition = fault.effect is Effect.OWN, fault.effect is Effect.PARTITION
        return is_own, is_partition, scopes.index(fault.scope), effects.index(fault.effect)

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
    is_accepted = row.fault.risk in report.columns[column].accepted
    is_of_model = bool(report.columns[column].basis)
    return Cell(row, column, outcomes, gaps, is_accepted, is_of_model) if cases else None


def _describe(outcome: Outcome) -> Iterator[Line]:
    """Yield the lines of one target. A limit that is not met marks the line with its figure."""
    described = [
        *_describe_interruption(outcome),
        *_describe_failures(outcome),
        *_describe_latency(outcome),
        *_describe_anomalies(outcome),
    ]
    lines = {line.topic: line for line in described}
    for limit, judgement in outcome.judgements.items():
        topic = _topic_of(limit, outcome)
        if topic not in lines and judgement.verdict is not Verdict.VALID:
            text = f"{limits.name_limit(limit)} {judgement.figure}".strip()
            lines[topic] = Line(topic, text, severity(judgement)[-1])
        if line := lines.get(topic):
            verdict = max(line.verdict, judgement.verdict, key=_SEVERITY.index)
            lines[topic] = replace(line, verdict=verdict, is_on_data=limit.is_on_data)
    yield from lines.values()


def _topic_of(limit: Limit, outcome: Outcome) -> str:
    kind = limits.limited_kind(limit)
    if kind and outcome.failed_fraction(kind) == 1:
        return "writes" if outcome.failed_fraction() == 1 else kind
    if limits.is_outage(limit):
        return OUTAGE if kind == outcome.outages[0] and outcome.longest_outage_ns else limit.name
    if limits.is_latency(limit):
        return f"{LATENCY} {limit.name}"
    # An update that was given up has not failed, but it is not acknowledged either.
    counts_failures = kind == "reads" or GIVEN_UP not in outcome.anomalies
    has_line = counts_failures and outcome.failed_fraction(kind) and len(outcome.steady_runs) == 1
    if limit.name == f"{kind}-acknowledged" and has_line:
        return kind
    return anomaly_of(limit)


def _describe_interruption(outcome: Outcome) -> Iterator[Line]:
    kind, outages = outcome.outages
    parts = []
    if outcome.longest_outage_ns:
        noun = "outage" if kind == "writes" else "read outage"
        parts.append(f"{format_outages(outages)} {noun}")
    elif outcome.is_outage_unknown:
        parts.append("outage not measured")
    worst = outcome.most_failed
    failed = worst.failed_at_first
    # If requests go on failing as often, their number depends on the length of the transition.
    if failed.count > 2 * outcome.failed_fraction() * (failed.total or 0):
        span = f"within {format_duration(worst.last_failure_ns)}"
        span = span if worst.last_failure_ns else "in flight"
        parts.append(f"{failed.count:,} failed" if parts else f"{failed.count:,} failed {span}")
        parts[-1] += describe_rate(worst.other_rate_per_s)
    if parts:
        rest = "".join(f", {part}" for part in parts[1:])
        yield Line(OUTAGE, parts[0], outcome.longest_outage_ns or failed.count, rest=rest)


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
        yield Line("writes", ALL_FAIL, 2)
        return
    for kind, failed in outcome.steady.failed.items():
        if failed.count:
            yield Line(kind, describe_failures(kind, failed), outcome.failed_fraction(kind))
    if outcome.steady.is_due_to_client:
        yield Line("cause", "(sent to the faulty node)")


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
        if limits.is_latency(limit) and judgement.value is not None:
            has_limit = True
            text = f"{limits.name_limit(limit)} {judgement.figure}"
            yield Line(f"{LATENCY} {limit.name}", text, judgement.value)
    if has_limit or not (outcome.steady and outcome.steady.successes):
        return
    served = [kind for kind in outcome.steady.failed if outcome.failed_fraction(kind) < 1]
    noun = f"{served[0].removesuffix('s')} " if outcome.has_lasting_outage else ""
    text = f"{noun}p99 {format_duration(outcome.p99_ms * 1e6)}"
    if not outcome.p99_ms:
        text = f"only {pluralize(outcome.steady.successes, 'success', 'successes')}, so no p99"
    yield Line(LATENCY, text, outcome.p99_ms)


def _describe_anomalies(outcome: Outcome) -> Iterator[Line]:
    for metric, run in outcome.anomaly_runs.items():
        count, rate = run.anomalies[metric], describe_rate(run.other_rate_per_s)
        yield Line(metric, describe_anomaly(metric, count) + rate, 0 if rate else count.count)
    for label in dict.fromkeys(label for run in outcome.shown_runs for label in run.withheld):
        text = f"{label.removeprefix('the ')} {NOT_MODELLED}"
        yield Line(text, text)


def cell_lines(cell: Cell | None) -> list[Sequence[Span]]:
    """Return the lines of a cell, with a mark on each figure that misses a limit."""
    if cell is None:
        return [[Span("does not apply", "note")]]
    lines: list[Sequence[Span]] = []
    for line in cell.lines:
        style: Style = "note" if line.topic in _NOTES else ""
        mark = marks(line.verdict, is_accepted=cell.is_accepted and not line.is_on_data)
        lines.append([Span(line.text, style), *mark, *([Span(line.rest)] if line.rest else [])])
    return lines
