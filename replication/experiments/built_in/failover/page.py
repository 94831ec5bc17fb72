"""Composes the page: the answer, the table, the guarantees, the failover, and then the setup."""

from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any
from xml.etree.ElementTree import Element

from markupsafe import Markup

from replication.analysis.headline.lost_data import LOST_DATA
from replication.analysis.records.service import StepName
from replication.experiments.built_in.failover import exports
from replication.experiments.built_in.failover.cases import plan_report
from replication.experiments.built_in.failover.cells import Cell, Row, build_cells, cell_lines
from replication.experiments.built_in.failover.trials import find_help
from replication.experiments.built_in.failover.verdicts import Answer, build_answers
from replication.experiments.built_in.shared import limits
from replication.experiments.built_in.shared.exports import PageFigure
from replication.experiments.built_in.shared.figures import GIVEN_UP, harms_of, observe
from replication.experiments.built_in.shared.limit_page import LimitPage, table_of_rows
from replication.experiments.built_in.shared.phrases import format_duration
from replication.experiments.built_in.shared.records import Case, Clients, Effect, Fault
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
    "lost-writes": "a lost write",
    "lost-updates": "a lost update",
    "stale-reads": "a stale read",
}
_STEPS: Mapping[str, str] = {
    StepName.DETECTED: "detected",
    StepName.ELECTED: "new leader",
    StepName.REDIRECTED: "redirected",
    StepName.FIRST_WRITE: "writes resume",
}


class FailoverPage(LimitPage):
    """The page of the failover report."""

    TITLE = "Failover report"
    plan = staticmethod(plan_report)
    observe = staticmethod(observe)
    find_help = staticmethod(find_help)

    @cached_property
    def table(self) -> dict[Row, list[Cell | None]]:
        return build_cells(self.report)

    @cached_property
    def answers(self) -> list[Answer]:
        return build_answers(self.report, self.table)

    @property
    def column_verdicts(self) -> list[Answer]:
        return self.answers

    def results(self, *, is_short: bool) -> Iterator[Block]:
        yield from self._tables()
        yield from self._below_tables()
        yield from self._guarantees()
        if not is_short:
            yield from self._failovers()

    def json_columns(self) -> list[dict[str, Any]]:
        return [exports.describe_column(answer, self.scope) for answer in self.answers]

    def add_test_cases(self, suite: Element, column: int) -> None:
        exports.add_test_cases(suite, self.answers[column], self.report, column)

    def figures(self, case: Case) -> Iterator[PageFigure]:
        return exports.figures(self.answers[case.column], case)

    def omissions(self) -> Iterator[str]:
        judged = [answer for answer in self.answers if answer.column.limits]
        all_limits = [limit for answer in judged for limit in answer.column.limits]
        if all(case.fault.effect is Effect.NONE for case in self.report.cases):
            yield "No fault was tested."
            return
        yield "Each figure is the worst of the faults below."
        if not self.report.has_all_faults:
            yield "The faults that --fault does not name were not tested."
        if not any(map(limits.counts_requests, all_limits)):
            return
        if any(map(limits.is_steady, all_limits)):
            yield "Latencies, rates and percentages leave out the failover itself."
        if any(limits.is_steady(each) and not limits.is_latency(each) for each in all_limits):
            failed = [f"{a.failed_in_failover:,} with {a.column.title}" for a in judged]
            yield f"The requests that one failover failed were up to {join_names(failed, None)}."
        if not all(each.is_judged for a in judged for cell in a.cells for each in cell.outcomes):
            yield "For isolated clients, only lost or stale data counts."
        if careful := [each.column.title for each in judged if each.column.has_health_checks]:
            which = f" with {join_names(careful, None)}" if len(careful) < len(judged) else ""
            yield f"A driver without health checks is not tested{which}."

    def answer(self) -> Iterator[Block]:
        for answer in self.answers:
            if losses := " It ".join(answer.describe_losses()):
                title = Span(answer.column.title, "strong")
                yield Paragraph([title, Span(f" {losses}")], "conclusion")
        if not all(column.limits for column in self.report.columns):
            yield from self.side_by_side("Worst case", [*self._worst_rows()])

    def _worst_rows(self) -> Iterator[list[TableCell]]:
        costs = [answer.worst_costs() for answer in self.answers]
        for label in "Longest outage", "Steady state":
            yield [label, *(each.get(label, "not measured") for each in costs)]
        for metric, label in _WORST_COUNTS.items():
            if metric == "lost-writes" or any(answer.has_any(metric) for answer in self.answers):
                yield [label, *(answer.describe_worst_count(metric) for answer in self.answers)]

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
        occurred = {metric for each in groups for metric in harms_of(each)}
        absent = []
        for metric, noun in _ABSENT_ANOMALIES.items():
            found = (each.anomalies[metric] for each in groups if metric in each.anomalies)
            counts = [each.count for each in found if each.total]
            is_contradicted = metric in LOST_DATA and not occurred.isdisjoint(
                {*LOST_DATA} - {*_GUARANTEES}
            )
            if counts and not any(counts) and not is_contradicted:
                absent.append(noun)
        sentences = (
            [f"No run of this table had {join_names(absent, None, 'or')}."] if absent else []
        )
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

    def definitions(self) -> Iterator[str]:
        report = self.report
        has_writes = any("writes" in each.outages for run in self.runs() for each in run.groups)
        yield f"In an outage, no {'write' if has_writes else 'read'} succeeds."
        all_limits = [limit for column in report.columns for limit in column.limits]
        if any(map(limits.is_latency, all_limits)):
            yield "In a latency that has a limit, a timeout counts as the slowest request."
        else:
            yield "Percentages and the p99 of the requests that succeed are those of the steady"
            yield "state, after any failover."
        if any(limit.name == "throughput" for limit in all_limits):
            yield "The throughput of a part of the clients is scaled to the whole load."
        outcomes = [each for a in self.answers for cell in a.cells for each in cell.outcomes]
        yield "Each fault hits where it costs most. A restart is a planned one, and the slow"
        yield "network is that between one node and the others."
        if any(GIVEN_UP in each.anomalies for each in outcomes):
            yield "An update is given up if its last compare-and-set is refused."
        seeds = max(len({run.seed for run in report.shown_runs(case)}) for case in report.cases)
        if seeds > 1:
            yield f"A range covers up to {seeds} runs, and a count is that of the worst run."
        if any(run.is_longest for run in self.runs()):
            yield "One run of each fault has the longest election timeouts."
        if any(run.is_reduced and not run.steady_ns for run in self.runs()):
            yield "Further runs sampled the outages with at most 100 writes/s."

    def caveats(self) -> Iterator[str]:
        if rates := sorted({case.sampled_rate_per_s for case in self.report.cases} - {0}):
            rate = join_names([f"{each:,g}" for each in rates], None, "or")
            yield "The request rate is too low to show the length of an outage, so that was sampled"
            yield f"at {rate} operations/s."
        if self.report.has_closed_loop:
            yield "A client that waits sends nothing, so few requests fail in an outage."

    def limit_tables(self) -> Iterator[Block]:
        for answer in self.answers:
            yield from table_of_rows(
                answer, answer.column.title, {r: _label(r) for r in self.table}
            )


def _label(row: Row) -> Span:
    return Span(row.label, indent=int(row.clients is not Clients.MAIN))
