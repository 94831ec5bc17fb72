"""Composes the page: the answer, the table, the guarantees, the failover, and then the setup."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property

from markupsafe import Markup

from replication.analysis.headline.lost_data import LOST_DATA
from replication.analysis.records.service import StepName
from replication.checker.findings import Verdict
from replication.failover_report import limits
from replication.failover_report.cells import Cell, Row, build_cells, format_duration
from replication.failover_report.figures import GIVEN_UP, harms_of
from replication.failover_report.records import Clients, Count, Effect, Fault, Report, Run
from replication.failover_report.timing import SLOW_NODE_DELAY_NS
from replication.failover_report.verdicts import Answer, build_answers, doubts
from replication.report.documents.html import template_environment
from replication.report.documents.model import (
    Block,
    Chart,
    Details,
    Facts,
    Heading,
    Line,
    Paragraph,
    Span,
    Style,
    Table,
)
from replication.report.documents.model import Cell as TableCell
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import join_names

_COLUMNS_MAX = 4  # of one table; a terminal divides it further if it is too narrow
_MARKS = {
    Verdict.VIOLATED: Span(" MISSED", "failed"),
    Verdict.UNKNOWN: Span(" UNDECIDED", "unclear"),
}
_STYLES: Mapping[Verdict, Style] = {
    Verdict.VALID: "held",
    Verdict.VIOLATED: "failed",
    Verdict.UNKNOWN: "unclear",
}
_GUARANTEES = {
    "lost-writes": "Writes are kept",
    "lost-updates": "Updates are kept",
    "stale-reads": "Reads are fresh",
}
_WORST_COUNTS = {
    "lost-writes": "Lost writes",
    "lost-updates": "Lost updates",
    "stale-reads": "Stale reads",
    GIVEN_UP: "Updates given up",
}
_ABSENT_ANOMALIES = {
    "lost-writes": "lost a write",
    "lost-updates": "lost an update",
    "stale-reads": "returned a stale read",
}
_STEPS: Mapping[str, str] = {
    StepName.DETECTED: "detected",
    StepName.ELECTED: "new leader",
    StepName.REDIRECTED: "redirected",
    StepName.FIRST_WRITE: "writes resume",
}


@dataclass(frozen=True)
class Page:
    """The blocks of a report. The terminal, Markdown and HTML all show these."""

    report: Report

    @cached_property
    def table(self) -> dict[Row, list[Cell | None]]:
        return build_cells(self.report)

    @cached_property
    def answers(self) -> list[Answer]:
        return build_answers(self.report, self.table)

    def _runs(self, column: int | None = None) -> list[Run]:
        cases = (case for case in self.report.cases if column in (None, case.column))
        return [run for case in cases for run in self.report.shown_runs(case)]

    @property
    def title(self) -> str:
        columns = self.report.columns
        systems = join_names([*dict.fromkeys(column.system for column in columns)], None)
        size = f" on {columns[0].size}" if len({column.size for column in columns}) == 1 else ""
        source = "simulated" if self.report.is_simulated else "measured"
        return f"Failover report: {systems}{size}, {source}"

    def blocks(self) -> list[Block]:
        """Return what every format shows."""
        return [
            *self._answer(),
            *(Paragraph(text, "warning") for text in self.warnings()),
            *self._tables(),
            *self._below_tables(),
            *self._guarantees(),
            *self._failovers(),
            self._setup(),
            Paragraph([Span(" ".join(self._method()), "note")], "small"),
        ]

    def _answer(self) -> Iterator[Block]:
        columns = self.report.columns
        phrases = []
        for limit in dict.fromkeys(limit for column in columns for limit in column.limits):
            owners = [column.title for column in columns if limit in column.limits]
            only = f" (only {join_names(owners, None)})" if len(owners) < len(columns) else ""
            phrases.append(limits.describe_limit(limit) + only)
        if phrases:
            yield Paragraph(f"Your limits: {join_names(phrases, None)}.", "conclusion")
        for answer in self.answers:
            if sentences := answer.sentences():
                style = _STYLES[answer.verdict] if answer.column.limits else "strong"
                line = [Span(answer.column.title, style), Span(f" {' '.join(sentences)}")]
                yield Paragraph(line, "conclusion")
        if not all(column.limits for column in columns):
            yield from self._side_by_side("Worst case", [*self._worst_rows()])

    def _worst_rows(self) -> Iterator[list[TableCell]]:
        costs = [answer.worst_costs() for answer in self.answers]
        for label in dict.fromkeys(label for each in costs for label in each):
            yield [label, *(each.get(label, "not run") for each in costs)]
        for metric, label in _WORST_COUNTS.items():
            counts = [answer.worst_count(metric) for answer in self.answers]
            if metric == "lost-writes" or any(each and each.count for each in counts):
                yield [label, *map(_format_count, counts)]

    def _side_by_side(self, corner: str, rows: Sequence[Sequence[TableCell]]) -> Iterator[Block]:
        """Yield rows that have a label and a cell for each column, in as many tables as needed."""
        titles = [column.title for column in self.report.columns]
        for start in range(0, len(titles), _COLUMNS_MAX):
            part = slice(start, start + _COLUMNS_MAX)
            own = [[label, *cells[part]] for label, *cells in rows]
            yield Table([corner, *titles[part]], own, content="cells")

    def warnings(self) -> Iterator[str]:
        """Yield each violated guarantee, and whatever else could change a decision."""
        report = self.report
        yield from report.warnings
        yield from doubts(report)
        affected: dict[str, dict[str, None]] = {}
        for case in report.cases:
            for run in case.runs:
                if run.verdict is Verdict.VIOLATED:
                    yield f"{run.verdict_text}, in this run: {run.command}"
                    break
            for text in (text for run in report.shown_runs(case) for text in run.warnings):
                affected.setdefault(text, {})[report.columns[case.column].title] = None
        for text, titles in affected.items():
            is_general = len(titles) == len(report.columns)
            yield text if is_general else f"{join_names([*titles], None)}: {text}"

    def _tables(self) -> Iterator[Block]:
        titles = [column.title for column in self.report.columns]
        template = template_environment().get_template("fault_table.html")
        for start in range(0, len(titles), _COLUMNS_MAX):
            part = slice(start, start + _COLUMNS_MAX)
            rows = {row: cells[part] for row, cells in self.table.items()}
            html = template.render(titles=titles[part], rows=rows, lines_of=cell_lines)
            text: list[list[TableCell]] = [
                [_label(row), *map(cell_lines, cells)] for row, cells in rows.items()
            ]
            table = Table(["What clients see", *titles[part]], text, content="cells")
            yield Chart("", Markup(html), table)

    def _below_tables(self) -> Iterator[Block]:
        """Yield the anomalies that did not occur, and the reason for each figure that is absent."""
        groups = [figures for run in self._runs() for figures in run.groups]
        absent, occurred = [], {metric for each in groups for metric in harms_of(each)}
        for metric, phrase in _ABSENT_ANOMALIES.items():
            found = (each.anomalies[metric] for each in groups if metric in each.anomalies)
            counts = [each.count for each in found if each.total]
            is_contradicted = metric in LOST_DATA and not occurred.isdisjoint(
                {*LOST_DATA} - {*_GUARANTEES}
            )
            if counts and not any(counts) and not is_contradicted:
                absent.append(phrase)
        if absent[:2] == [*_ABSENT_ANOMALIES.values()][:2]:
            absent[:2] = ["lost a write or an update" + "," * (len(absent) > 2)]
        sentences = [f"No run {join_names(absent, None, 'or')}."] if absent else []
        refused: dict[tuple[str, str], dict[str, None]] = {}
        for case in (case for case in self.report.cases if case.refusal):
            system = self.report.columns[case.column].system
            label = f'"{Row(case.fault).label}"'
            refused.setdefault((system, case.refusal), {})[label] = None
        for (system, reason), labels in refused.items():
            verb = "is" if len(labels) == 1 else "are"
            rows = join_names([*labels], None)
            sentences.append(f"For {system}, {rows} {verb} not available, because {reason}.")
        for answer in self.answers:
            for label, reason in (each for _, run in answer.runs for each in run.withheld.items()):
                subject = f"For {answer.column.system}, {label}"
                sentences.append(f"{subject} are not always modelled, because {reason}.")
        yield from (Paragraph(text) for text in dict.fromkeys(sentences))

    def _guarantees(self) -> Iterator[Block]:
        """Yield what each design guarantees, because a zero in a short run proves little."""
        groups = [figures for run in self._runs() for figures in run.groups]
        asked = {metric for each in groups for metric, own in each.anomalies.items() if own.total}
        asked |= {"lost-updates"} if self.report.has_updates else set()
        rows = []
        for metric, label in _GUARANTEES.items():
            if metric in asked or metric == "lost-writes":
                rows.append([label, *(str(a.guarantee(metric) or "not run") for a in self.answers)])
        yield from self._side_by_side("Guarantees", rows)

    def _failovers(self) -> Iterator[Block]:
        """Yield the steps of each design's slowest failover after a crash."""
        template = template_environment().get_template("failover_axis.html")
        for position, column in enumerate(self.report.columns):
            cases = (case for case in self.report.cases if case.column == position)
            crashes = (case for case in cases if case.fault == Fault(Effect.CRASH))
            found = [r.failover for c in crashes for r in self.report.shown_runs(c) if r.failover]
            if not found:
                continue
            slowest = max(found, key=lambda each: max(each.steps_ns.values()))
            times = sorted(slowest.steps_ns.items(), key=lambda step: step[1])
            steps = [(_STEPS[name], ns, format_duration(ns)) for name, ns in times]
            yield Heading(f"{column.title}: the slowest failover after a crash", 3)
            line = " → ".join(f"{label} {text}" for label, _, text in steps)
            data = Table([""], [], note=line, content="numbers")
            yield Chart("", Markup(template.render(steps=steps)), data)
            if any(each.has_rejoined for each in found):  # most runs end before the restart
                yield Paragraph("The old leader rejoined as a follower when it was restarted.")

    def _setup(self) -> Facts:
        columns = self.report.columns
        entries = []
        clusters, clients = {each.cluster for each in columns}, {each.clients for each in columns}
        entries += [("Cluster", columns[0].cluster)] if len(clusters) == 1 else []
        entries += [("Clients", columns[0].clients)] if len(clients) == 1 else []
        for position, column in enumerate(columns):
            parts = [column.cluster] if len(clusters) > 1 else []
            parts.append(column.settings)
            if places := dict.fromkeys(
                filter(None, (r.leader_place for r in self._runs(position)))
            ):
                parts.append(f"leader in {join_names([*places], None, 'or')}")
            parts += [f"clients: {column.clients}"] if len(clients) > 1 else []
            entries.append(
                (column.title, ". ".join(filter(None, ["; ".join(parts), column.basis])))
            )
        return Facts([(Span(label), text) for label, text in entries])

    def _method(self) -> Iterator[str]:
        """Yield the sentences without which a figure would be misunderstood."""
        report = self.report
        has_writes = any("writes" in each.outages for run in self._runs() for each in run.groups)
        yield f"In an outage, no {'write' if has_writes else 'read'} succeeds."
        if any(limits.is_latency(limit) for column in report.columns for limit in column.limits):
            yield "Percentages and latencies are those of the steady state, after any failover."
            yield "In a latency that has a limit, a timeout counts as the slowest request."
        else:
            yield "Percentages and the p99 of the requests that succeed are those of the steady"
            yield "state, after any failover."
        outcomes = [each for a in self.answers for cell in a.cells for each in cell.outcomes]
        if any(column.limits for column in report.columns) and not all(
            e.is_judged for e in outcomes
        ):
            yield "For isolated clients, only lost or stale data counts against a limit."
        delay = format_exact_duration(SLOW_NODE_DELAY_NS)
        yield "Each fault hits where it costs most. A restart is a planned one, and a slow node"
        yield f"adds {delay} to its messages to and from other nodes."
        if any(GIVEN_UP in each.anomalies for each in outcomes):
            yield "An update is given up if its last compare-and-set is refused."
        seeds = max(len({run.seed for run in report.shown_runs(case)}) for case in report.cases)
        if seeds > 1:
            yield f"A range covers up to {seeds} runs, and a count is that of the worst run."
        else:
            yield "Each fault ran once."
        if rates := sorted({case.sampled_rate_per_s for case in report.cases} - {0}):
            rate = join_names([f"{each:,g}" for each in rates], None, "or")
            yield "The request rate is too low to show an interruption, so outages and their failed"
            yield f"requests were sampled at {rate} operations/s."
        if report.has_closed_loop:
            yield "A client that waits sends nothing, so few requests fail in an outage."
        yield from report.unused

    def details(self, pages: Mapping[str, str]) -> list[Block]:
        """Return the collapsed parts. ``pages`` has the path of each run that has a report."""
        report = self.report
        day = datetime.fromtimestamp(report.started_unix_ns / 1e9, UTC).date().isoformat()
        source = "Simulated" if report.is_simulated else "Measured on real processes"
        about = [Paragraph(f"{source} with replication {report.version} on {day}.")]
        if report.defaults:
            text = "The setup leaves these settings open, so the report chose them: "
            about.append(Paragraph([Span(text), Span(" ".join(report.defaults), "code")]))
        return [
            Details("Each limit in each fault", [*self._limit_tables()]),
            Details("Source and further settings", about),
            Details(
                "Every run of this page and its command", [*self._list_runs(pages)], "page-runs"
            ),
        ]

    def _limit_tables(self) -> Iterator[Block]:
        for answer in (answer for answer in self.answers if answer.column.limits):
            by_limit = [answer.judgements(limit) for limit in answer.column.limits]
            rows: list[list[Span]] = []
            for row in (row for row in self.table if any(row in each for each in by_limit)):
                rows.append([_label(row)])
                for judgement in (each.get(row) for each in by_limit):
                    words = {Verdict.VALID: "met", Verdict.VIOLATED: "missed"}
                    if judgement is None:
                        rows[-1].append(Span("does not apply", "note"))
                    else:
                        parts = judgement.figure, words.get(judgement.verdict, "undecided")
                        text = ", ".join(filter(None, parts))
                        rows[-1].append(Span(text, _STYLES[judgement.verdict]))
            headings = map(limits.describe_limit, answer.column.limits)
            yield Table(["", *headings], rows, answer.column.title, content="numbers")

    def _list_runs(self, pages: Mapping[str, str]) -> Iterator[Block]:
        for case in (case for case in self.report.cases if case.runs):
            name = self.report.columns[case.column].title, Row(case.fault).label, case.target
            yield Heading(f"{': '.join(filter(None, name))} ({case.id})", 3)
            for run in case.runs:
                role = "whole run" if run.steady_ns else "interruption"
                source = "simulated" if run.is_simulated else "measured"
                line = [Span(f"{role}, {source}: "), Span(run.command, "code")]
                if page := pages.get(run.folder):
                    line += [Span(" "), Span("(report)", "note", page)]
                yield Paragraph(line, "small")


def _label(row: Row) -> Span:
    return Span(row.label, indent=int(row.clients is not Clients.MAIN))


def cell_lines(cell: Cell | None) -> list[Line]:
    """Return the lines of a cell, with a mark on each figure that misses a limit."""
    if cell is None:
        return [[Span("does not apply", "note")]]
    lines: list[Line] = []
    for line in cell.lines:
        style: Style = "note" if line.topic in ("gap", "cause") else ""
        marks = [_MARKS[line.verdict]] if line.verdict in _MARKS else []
        lines.append([Span(line.text, style), *marks])
    return lines


def _format_count(count: Count | None) -> str:
    if count is None:
        return "not measured"
    return f"{count.count:,} of {count.total:,}" if count.count else "none"
