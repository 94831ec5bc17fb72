"""Composes the page: one table, the sentences that follow from it, and then how to read it."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, ClassVar
from xml.etree.ElementTree import Element

from replication.checker.findings import Verdict, worst_verdict
from replication.experiments.batch.options import COMPARISON, FAILOVER, QUICK, RunOptions
from replication.experiments.built_in.overview import answer, rows
from replication.experiments.built_in.overview.cases import METHODS, SIZES, Topic, plan_report
from replication.experiments.built_in.overview.cells import (
    NOT_AVAILABLE,
    NOT_RUN,
    Figure,
    Result,
    observe,
)
from replication.experiments.built_in.overview.rows import Row
from replication.experiments.built_in.shared import exports
from replication.experiments.built_in.shared.exports import PageFigure
from replication.experiments.built_in.shared.frame import Page
from replication.experiments.built_in.shared.phrases import describe_anomaly
from replication.experiments.built_in.shared.records import (
    SLOW_NETWORK_NS,
    Case,
    Clients,
    Effect,
    Report,
)
from replication.experiments.built_in.shared.timing import Experiment
from replication.report.documents.model import (
    Block,
    Cell,
    Command,
    Details,
    Facts,
    Paragraph,
    Span,
    Table,
    plain_text,
)
from replication.util.portability import shell_join
from replication.wording.amounts import format_exact_duration
from replication.wording.phrases import join_names, upper_first


class OverviewPage(Page):
    """A table with one figure in each cell. It judges no limits."""

    NAME: ClassVar[str]
    GROUPS: ClassVar[Mapping[str, Sequence[Row]]]  # the rows by their heading
    observe = staticmethod(observe)

    @classmethod
    def plan(cls, options: RunOptions) -> tuple[Report, Sequence[Experiment]]:
        topics = {row.topic for group in cls.GROUPS.values() for row in group}
        return plan_report(cls.NAME, topics, options)

    @cached_property
    def _cases(self) -> dict[tuple[Topic, int], Case]:
        return {(_topic(case), case.column): case for case in self.report.cases}

    @cached_property
    def _results(self) -> dict[tuple[Topic, int], Result]:
        results = {key: Result(self.report, case) for key, case in self._cases.items()}
        return {key: r for key, r in results.items() if any(run.steady_ns for run in r.runs)}

    def cells(self, row: Row) -> list[Figure]:
        """Return the figure of a row for each column."""
        cells = []
        for column in range(len(self.report.columns)):
            case = self._cases.get((row.topic, column))
            if result := self._results.get((row.topic, column)):
                cells.append(row.figure(result))
            elif case:
                cells.append(NOT_AVAILABLE if case.refusal else NOT_RUN)
            else:
                cells.append(Figure("") if row.topic in SIZES else NOT_AVAILABLE)
        return cells

    def label(self, row: Row) -> str:
        """Return the label of a row, unless the setup or a run makes it untrue."""
        if row is rows.WRITE and any(column.has_regions for column in self.report.columns):
            return "Median write of all clients"
        regions = {case.target for (topic, _), case in self._cases.items() if topic is Topic.FAR}
        if row is rows.FAR and (leaders := self._far_leaders()) and leaders.isdisjoint(regions):
            return row.label
        if row is rows.FAR and (named := sorted(regions - {""})):
            return f"across regions, from {join_names(named, None, 'or')}"
        return row.label

    def _far_leaders(self) -> set[str]:
        """Return where the leader was in the runs whose clients are in a remote region."""
        results = (each for (topic, _), each in self._results.items() if topic is Topic.FAR)
        return {run.leader_place for each in results for run in each.runs} - {""}

    @cached_property
    def table(self) -> dict[str, dict[Row, list[Figure]]]:
        """The cells by their heading and row. A topic that applies to no column has no row."""
        topics = {topic for topic, _ in self._cases}
        table = {
            heading: {row: self.cells(row) for row in group if row.topic in topics}
            for heading, group in self.GROUPS.items()
        }
        return {heading: group for heading, group in table.items() if group}

    def blocks(self) -> list[Block]:
        sentences = " ".join(answer.describe(self.report.columns, self.cells))
        return [
            *self._tables(),
            *([Paragraph(sentences)] if sentences else []),
            *(Paragraph(text, "warning") for text in self.warnings()),
            *self.alternatives(),
            Paragraph(""),
            Paragraph([Span(" ".join([*self._method(), *self.report.unused]), "note")], "small"),
        ]

    def _tables(self) -> Iterator[Table]:
        titles = [column.title for column in self.report.columns]
        lines: list[list[Cell]] = []
        for heading, group in self.table.items():
            lines += [[Span(heading, "strong"), *[""] * len(titles)]] if heading else []
            for row, cells in group.items():
                label = Span(self.label(row), indent=bool(heading) + row.is_part)
                lines.append([label, *map(_span, cells)])
        yield Table(["", *titles], lines, content="numbers", is_left_aligned=True)

    def warnings(self) -> Iterator[str]:
        yield from super().warnings()
        yield from self._describe_other_losses()
        if self._has_expectations:
            yield (
                f"This report does not evaluate the expectations of {self.report.source or '--set'}"
                ". The failover report does; add --set 'expect=[]' to run this one without them."
            )

    @property
    def _has_expectations(self) -> bool:
        return any(column.unused for column in self.report.columns)

    @property
    def verdict(self) -> Verdict:
        own = Verdict.UNKNOWN if self._has_expectations else Verdict.VALID
        return worst_verdict([super().verdict, own])

    def _describe_other_losses(self) -> Iterator[str]:
        """Yield the lost writes that no cell has, because the row is about something else."""
        shown = {(row.topic, row.anomaly) for group in self.table.values() for row in group}
        for position, column in enumerate(self.report.columns):
            losses = []
            for (topic, at), result in self._results.items():
                if at != position or topic in METHODS or (topic, "lost-writes") in shown:
                    continue
                for outcome in result.outcomes:
                    if lost := outcome.anomalies.get("lost-writes"):
                        circumstance = result.case.fault.circumstance
                        losses.append(f"{describe_anomaly('lost-writes', lost)} {circumstance}")
            if losses:
                yield f"{column.title} also had {join_names(losses, None)}."

    def _method(self) -> Iterator[str]:
        """Yield the sentences without which a figure would be misunderstood."""
        columns = self.report.columns
        quorum = next((column for column in columns if column.sizes[2]), None)
        if quorum:
            yield f"A write to {quorum.system} waits for W of its {quorum.sizes[1]} copies, and a"
            yield "read for R."
        faults = {r.case.fault.effect: r.case for r in self._results.values()}
        if faults.keys() - {Effect.NONE} and any("single-leader" in c.designs for c in columns):
            yield "Each fault hits the leader, if there is one."
        sizes = []
        if Effect.SLOW in faults:
            sizes.append(f"the slow network adds {format_exact_duration(SLOW_NETWORK_NS)}")
        if Effect.CLOCK in faults:
            sizes.append(f"the {faults[Effect.CLOCK].topic}")
        if sizes:
            yield f"{upper_first(', and '.join(sizes))}."
        if not any(column.has_health_checks for column in columns):
            yield "The drivers have no health checks."
        if not all(row.name for group in self.table.values() for row in group):
            yield "A row with * is from documentation."
        if self.report.source and Topic.THREE_NODES in self._all_topics():
            yield "The throughput has its own setup, so it is left out."
        yield from dict.fromkeys(f"{c.system}: {c.basis}" for c in columns if c.basis)

    def _all_topics(self) -> set[Topic]:
        return {row.topic for group in self.GROUPS.values() for row in group}

    def details(self, pages: Mapping[str, str]) -> list[Block]:
        everything = [*self._whole_cells(), *map(Paragraph, self._describe_gaps())]
        setup = [Facts([(Span(label), text) for label, text in self.setup()])]
        return [
            Details("Everything that the clients saw", everything),
            Details("Setup and method", [*setup, *map(Paragraph, self._describe_loads())]),
            *super().details(pages),
        ]

    def _whole_cells(self) -> Iterator[Block]:
        """Yield each case with its cell of the failover or conflict report."""
        lines: list[list[Cell]] = []
        for topic in (topic for topic in Topic if topic not in SIZES):
            results = [self._results.get((topic, at)) for at in range(len(self.report.columns))]
            if first := next(filter(None, results), None):
                label = upper_first(first.case.label.partition(": ")[0])
                lines.append([label, *(each.lines if each else "n/a" for each in results)])
        yield from self.side_by_side("Case", lines)

    def _describe_gaps(self) -> Iterator[str]:
        return self.describe_refusals(lambda case: upper_first(case.label))

    def _describe_loads(self) -> Iterator[str]:
        yield (
            "A latency and the writes that keep failing are those of the steady state, after any "
            "failover. The outage is the longest of its runs, of which the first has the longest "
            "election timeouts. Stale reads are those of the whole run, on both sides of the "
            "partition."
        )
        cases = [result.case for result in self._results.values()]
        for text in dict.fromkeys(case.writing.load_text for case in cases if case.writing):
            yield f"When clients update the same keys, they send {text}."
        if far := {case.target for case in cases if _topic(case) is Topic.FAR}:
            text = f"The remote clients are in {join_names(sorted(far), None, 'or')}"
            leaders = join_names(sorted(self._far_leaders()), None, "or")
            yield f"{text}, and the leader is in {leaders}." if self._far_leaders() else f"{text}."
        if any(_topic(case) is Topic.CLOCK for case in cases):
            yield "While a clock is off, each key gets about four writes per second."

    def figures(self, case: Case) -> Iterator[PageFigure]:
        for group in self.table.values():
            for row, cells in group.items():
                if row.name and row.topic is _topic(case):
                    yield PageFigure(Clients.MAIN.value, row.name, cells[case.column].value)

    def as_json(self, verdict: Verdict, runs: list[dict[str, Any]]) -> object:
        return runs

    def add_test_cases(self, suite: Element, column: int) -> None:
        for (topic, at), case in self._cases.items():
            if at == column:
                result = self._results.get((topic, at))
                lines = [*map(plain_text, result.lines)] if result else []
                exports.add_cell(suite, case.label, lines, [case], [] if result else [case], ())


class QuickPage(OverviewPage):
    NAME, TITLE, GROUPS = QUICK, "Leader-based or leaderless?", rows.QUICK

    def next_commands(self, resume: Sequence[str]) -> Iterator[Command]:
        verb = "simulate" if all(c.origin != "database" for c in self.report.columns) else "compare"
        words = ["replication", verb, FAILOVER, self.report.source or "FILE"]
        yield Command(shell_join(words), "Next, with your own limits")


class ComparisonPage(OverviewPage):
    NAME, TITLE, GROUPS = COMPARISON, "Comparison", rows.COMPARISON


def _topic(case: Case) -> Topic:
    return Topic(case.id.partition(".")[0])


def _span(figure: Figure) -> Span:
    return Span(figure.text, "note" if figure in (NOT_AVAILABLE, NOT_RUN) else "")
