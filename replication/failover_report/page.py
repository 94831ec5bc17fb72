"""Composes the page: the answer, the table, the guarantees, the failover, and then the setup."""

from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any
from xml.etree.ElementTree import Element

from markupsafe import Markup

from replication.analysis.headline.lost_data import LOST_DATA
from replication.analysis.records.service import StepName
from replication.checker.findings import Verdict
from replication.failover_report import exports
from replication.failover_report.cases import plan_report
from replication.failover_report.cells import Cell, Row, build_cells, cell_lines
from replication.failover_report.verdicts import Answer, build_answers
from replication.report.documents.html import template_environment
from replication.report.documents.model import (
    Block,
    Chart,
    Heading,
    Paragraph,
    Span,
    Table,
)
from replication.report.documents.model import Cell as TableCell
from replication.setup_report import limits
from replication.setup_report.figures import GIVEN_UP, harms_of, observe
from replication.setup_report.frame import STYLES, Page, limit_table
from replication.setup_report.phrases import format_duration
from replication.setup_report.records import Clients, Count, Effect, Fault
from replication.setup_report.timing import SLOW_NODE_DELAY_NS
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import join_names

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


class FailoverPage(Page):
    """The page of the failover report."""

    TITLE = "Failover report"
    plan = staticmethod(plan_report)
    observe = staticmethod(observe)

    @cached_property
    def table(self) -> dict[Row, list[Cell | None]]:
        return build_cells(self.report)

    @cached_property
    def answers(self) -> list[Answer]:
        return build_answers(self.report, self.table)

    @property
    def limit_verdicts(self) -> list[Verdict]:
        return [answer.verdict for answer in self.answers]

    def results(self) -> Iterator[Block]:
        yield from self._tables()
        yield from self._below_tables()
        yield from self._guarantees()
        yield from self._failovers()

    def json_columns(self) -> list[dict[str, Any]]:
        return [*map(exports.describe_column, self.answers)]

    def add_test_cases(self, suite: Element, column: int) -> None:
        exports.add_test_cases(suite, self.answers[column], self.report, column)

    def answer(self) -> Iterator[Block]:
        for answer in self.answers:
            if sentences := answer.sentences():
                style = STYLES[answer.verdict] if answer.column.limits else "strong"
                line = [Span(answer.column.title, style), Span(f" {' '.join(sentences)}")]
                yield Paragraph(line, "conclusion")
        if not all(column.limits for column in self.report.columns):
            yield from self.side_by_side("Worst case", [*self._worst_rows()])

    def _worst_rows(self) -> Iterator[list[TableCell]]:
        costs = [answer.worst_costs() for answer in self.answers]
        for label in dict.fromkeys(label for each in costs for label in each):
            yield [label, *(each.get(label, "not run") for each in costs)]
        for metric, label in _WORST_COUNTS.items():
            counts = [answer.worst_count(metric) for answer in self.answers]
            if metric == "lost-writes" or any(each and each.count for each in counts):
                yield [label, *map(_format_count, counts)]

    def _tables(self) -> Iterator[Block]:
        titles = [column.title for column in self.report.columns]
        template = template_environment().get_template("fault_table.html")
        for part in self.column_parts():
            rows = {row: cells[part] for row, cells in self.table.items()}
            html = template.render(titles=titles[part], rows=rows, lines_of=cell_lines)
            text: list[list[TableCell]] = [
                [_label(row), *map(cell_lines, cells)] for row, cells in rows.items()
            ]
            table = Table(["What clients see", *titles[part]], text, content="cells")
            yield Chart("", Markup(html), table)

    def _below_tables(self) -> Iterator[Block]:
        """Yield the anomalies that did not occur, and the reason for each figure that is absent."""
        groups = [figures for run in self.runs() for figures in run.groups]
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
        sentences += self.describe_refusals(lambda case: case.fault.label)
        for answer in self.answers:
            for label, reason in (each for _, run in answer.runs for each in run.withheld.items()):
                subject = f"For {answer.column.system}, {label}"
                sentences.append(f"{subject} are not always modelled, because {reason}.")
        yield from (Paragraph(text) for text in dict.fromkeys(sentences))
        yield from self.alternatives()

    def _guarantees(self) -> Iterator[Block]:
        """Yield what each design guarantees, because a zero in a short run proves little."""
        groups = [figures for run in self.runs() for figures in run.groups]
        asked = {metric for each in groups for metric, own in each.anomalies.items() if own.total}
        asked |= {"lost-updates"} if self.report.has_updates else set()
        rows = []
        for metric, label in _GUARANTEES.items():
            if metric in asked or metric == "lost-writes":
                rows.append([label, *(str(a.guarantee(metric) or "not run") for a in self.answers)])
        yield from self.side_by_side("Guarantees", rows)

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

    def method(self) -> Iterator[str]:
        report = self.report
        has_writes = any("writes" in each.outages for run in self.runs() for each in run.groups)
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
        if any(run.is_reduced and not run.steady_ns for run in self.runs()):
            yield "Further runs sampled the outages with at most 100 writes/s."
        if report.has_closed_loop:
            yield "A client that waits sends nothing, so few requests fail in an outage."

    def limit_tables(self) -> Iterator[Block]:
        for answer in self.answers:
            yield from limit_table(answer, answer.column.title, {r: _label(r) for r in self.table})


def _label(row: Row) -> Span:
    return Span(row.label, indent=int(row.clients is not Clients.MAIN))


def _format_count(count: Count | None) -> str:
    if count is None:
        return "not measured"
    return f"{count.count:,} of {count.total:,}" if count.count else "none"
