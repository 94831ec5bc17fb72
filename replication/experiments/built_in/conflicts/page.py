"""Composes the page: the answer, the table, the settings of each way, and one conflict."""

from collections.abc import Iterator
from functools import cached_property
from typing import Any
from xml.etree.ElementTree import Element

from markupsafe import Markup

from replication.checker.findings import Verdict
from replication.experiments.built_in.conflicts.cases import plan_report
from replication.experiments.built_in.conflicts.cells import FATES, Cell
from replication.experiments.built_in.conflicts.cheapest import find_help
from replication.experiments.built_in.conflicts.figures import applies_to_stress, observe
from replication.experiments.built_in.conflicts.verdicts import (
    WHEN,
    Result,
    build_results,
    describe_column,
)
from replication.experiments.built_in.shared import exports
from replication.experiments.built_in.shared.exports import PageFigure
from replication.experiments.built_in.shared.limit_page import LimitPage, table_of_rows
from replication.experiments.built_in.shared.limit_table import summarize
from replication.experiments.built_in.shared.limits import name_limit
from replication.experiments.built_in.shared.records import Case, Clients, Help, Load, Method, Way
from replication.report.documents.html import template_environment
from replication.report.documents.model import (
    Block,
    Bullets,
    Chart,
    Facts,
    Heading,
    Line,
    Paragraph,
    Span,
    Table,
    plain_text,
)
from replication.report.documents.model import Cell as TableCell
from replication.report.labels.write_outcomes import LOSSES, WriteOutcome
from replication.report.sections.conflict_report import key_history_table
from replication.wording.phrases import join_names, pluralize, upper_first

_CORNER = "Way of writing"
_MECHANISMS = {
    Method.OVERWRITE: "a put replaces any value",
    Method.COMPARE_AND_SET: "the store refuses a write whose read is outdated",
    Method.SIBLINGS: "the store keeps both values, and a client merges them",
    Method.IN_STORE: "the client sends only its change, to an atomic update or a CRDT",
}
_NAMES = "Names that begin with c are clients, and those with n are nodes."
_NO_UPDATES = (
    "This workload's writes are blind puts, so it has no update to lose: a single node would keep "
    "only the last put too. If your clients read a value before they write it, set "
    "read_before_write = true in [workload]."
)


class ConflictPage(LimitPage):
    """The page of the conflict report."""

    TITLE = "Conflict report"
    plan = staticmethod(plan_report)
    observe = staticmethod(observe)

    @cached_property
    def columns(self) -> list[dict[Way, Result]]:
        return build_results(self.report)

    @cached_property
    def ways(self) -> list[Way]:
        """The rows, first those in which a column's own setup writes."""
        firsts = {next(iter(results)) for results in self.columns}
        ways = dict.fromkeys(way for results in self.columns for way in results)
        methods = [*Method]
        return sorted(ways, key=lambda w: (w not in firsts, w.synchronous, methods.index(w.method)))

    @cached_property
    def loads(self) -> list[Load]:
        return [load for load in Load if any(cell.writing.load is load for cell in self._cells())]

    def _cells(self) -> Iterator[Cell]:
        for results in self.columns:
            yield from (cell for result in results.values() for cell in result.cells.values())

    @property
    def column_verdicts(self) -> list[Result]:
        return [next(iter(results.values())) for results in self.columns]

    @property
    def scope(self) -> str:
        return "in the tests of this page"

    @cached_property
    def help(self) -> list[Help]:
        found = (find_help(at, [*each.values()]) for at, each in enumerate(self.columns))
        return [each for own in found for each in own]

    def verdicts_with(self, case: Case) -> Result:
        assert case.writing is not None, "the case is one of the conflict report"
        return self.columns[case.column][case.writing.way]

    def figures(self, case: Case) -> Iterator[PageFigure]:
        result = self.verdicts_with(case)
        [cell] = (each for each in result.cells.values() if each.case is case)
        clients = Clients.MAIN.value
        if writes := cell.writes:
            yield PageFigure(clients, "writes", writes.total)
            yield PageFigure(clients, "median", writes.median_ms)
            for name, count in writes.outcomes.items():
                yield PageFigure(clients, name.lower().replace("_", "-"), count)
        yield from exports.limit_figures(result, cell.writing.load, clients)

    def omissions(self) -> Iterator[str]:
        all_limits = [limit for column in self.report.columns for limit in column.limits]
        if not all(map(applies_to_stress, all_limits)):
            yield "Latencies and failures are those of your load without a fault."
        if Load.PARTITION in self.loads:
            yield "The only fault here is one partition, in which isolated clients count only with"
            yield "their lost or stale data."
        yield "The failover report tests the other faults."

    def answer(self) -> Iterator[Block]:
        for first in self.column_verdicts:
            text = " ".join(describe_column(first))
            yield Paragraph([Span(first.column.title, "strong"), Span(f" {text}")], "conclusion")
        if self.report.could_have_updates:
            yield Paragraph(_NO_UPDATES)

    def results(self, *, is_short: bool) -> Iterator[Block]:
        yield from self._short_tables() if is_short else self._tables()
        refusals = self.describe_refusals(lambda case: upper_first(case.label))
        yield from map(Paragraph, refusals)
        yield from self.alternatives()
        yield from map(Paragraph, dict.fromkeys(self._describe_undecided()))
        yield from () if is_short else self._settings()
        yield from self._example(is_short=is_short)

    def _describe_undecided(self) -> Iterator[str]:
        """Yield the reason for each undecided limit of a way that the answer does not describe."""
        for result in (each for results in self.columns for each in [*results.values()][1:]):
            for each in result.results.values():
                if each.verdict is Verdict.UNKNOWN and result.all_runs():
                    where = f"{result.column.title} with {result.phrase}"
                    name, reason = name_limit(each.limit), each.deciding[0].judgement.reason
                    yield f"For {where}, the limit on {name} is undecided: {reason}."

    def _tables(self) -> Iterator[Block]:
        titles = [column.title for column in self.report.columns]
        template = template_environment().get_template("conflict_table.html")
        for part in self.column_parts():
            blocks = {way: [each.get(way) for each in self.columns[part]] for way in self.ways}
            blocks = {way: results for way, results in blocks.items() if any(results)}
            rows: list[list[TableCell]] = []
            for way, results in blocks.items():
                rows.append([[way.method.label, *way.synchronous], *map(heading_lines, results)])
                for load in self.loads:
                    cells = (result.cells.get(load) if result else None for result in results)
                    rows.append([Span(load, indent=1), *(c.lines if c else "" for c in cells)])
            html = template.render(
                corner=_CORNER,
                titles=titles[part],
                blocks=blocks,
                loads=self.loads,
                heading_lines=heading_lines,
                mechanisms=_MECHANISMS,
                legend=self._legend(),
            )
            yield Chart("", Markup(html), Table([_CORNER, *titles[part]], rows, content="cells"))

    def _short_tables(self) -> Iterator[Block]:
        """Yield the safety of each way, its main outcomes, and its median on the first load."""
        rows: list[list[TableCell]] = []
        for way in self.ways:
            results = [each.get(way) for each in self.columns]
            rows.append([[way.method.label, *way.synchronous], *map(_safety_lines, results)])
            by_load = {
                load: [r.cells.get(load) if r else None for r in results] for load in self.loads
            }
            for load, cells in by_load.items():
                rows.append([Span(load, indent=1), *(c.main_lines if c else "" for c in cells)])
            medians = [cell.median if cell else "" for cell in by_load[self.loads[0]]]
            if any(medians):
                position = len(rows) - len(by_load) + 1
                rows.insert(position, [Span("median write", indent=2), *medians])
        return self.side_by_side(_CORNER, rows)

    def _occurred(self) -> list[WriteOutcome]:
        return [each for each in WriteOutcome if any(cell.count(each) for cell in self._cells())]

    def _legend(self) -> dict[str, str]:
        occurred = [outcome for outcome in reversed(self._occurred()) if outcome in FATES]
        return {"fine": "kept"} | {FATES[each]: each.label.lower() for each in occurred}

    def _settings(self) -> Iterator[Block]:
        """Yield the overrides that lead to each way of writing, in all columns together."""
        entries = []
        for way in self.ways:
            results = (each[way] for each in self.columns if way in each)
            if changes := dict.fromkeys(
                change for result in results for change in result.writing.changes
            ):
                entries.append((Span(way.label), " ".join(sorted(changes))))
        if entries:
            yield Heading("The settings that each way of writing changes, as for --set", 3)
            yield Facts(entries)

    def _example(self, *, is_short: bool) -> Iterator[Block]:
        """Yield one conflict of the first way of writing that lost most, or else raced most."""
        found = []
        for results in self.columns:
            for result in results.values():
                for cell in result.cells.values():
                    if cell.writes and (example := cell.writes.example):
                        lost, is_hot = cell.count(*LOSSES), cell.writing.load is Load.HOT_KEYS
                        rank = (
                            not result.writing.changes,
                            bool(lost),
                            is_hot,
                            lost,
                            cell.writes.raced or 0,
                        )
                        found.append((rank, result, cell, example))
        if found:
            _, result, cell, example = max(found, key=lambda each: each[0])
            where = f"{result.phrase} {WHEN[cell.writing.load]}"
            yield Heading(f"One conflict: {result.column.title} with {where}", 3)
            table = key_history_table(example)
            if is_short:
                events = (map(str, row[:2]) for row in table.rows if row[0])
                yield Bullets([f"{at:>9}  {event}" for at, event in events], marked=False)
                yield Paragraph(example.outcome)
            else:
                yield Paragraph(f"{example.outcome} The key is {example.key}. {_NAMES}")
                yield table

    def setup(self) -> list[tuple[str, str]]:
        entries = super().setup()
        for load in self.loads:
            cells = [cell for cell in self._cells() if cell.writing.load is load]
            titles: dict[str, dict[str, None]] = {}
            for cell in cells:
                title = self.report.columns[cell.case.column].title
                titles.setdefault(cell.writing.load_text, {})[title] = None
            texts = [f"{text} ({join_names([*own], None)})" for text, own in titles.items()]
            entries.append((upper_first(load), "; ".join(texts if len(texts) > 1 else titles)))
        return entries

    def definitions(self) -> Iterator[str]:
        yield from (outcome.definition for outcome in self._occurred())
        yield "Writes raced if they changed one key concurrently."
        if Way(Method.IN_STORE) in self.ways:
            yield "An update in the store is an atomic update, or a CRDT without a leader."
        yield '"Safe" follows from the settings, and never from the counts.'
        yield "A median is that of the writes that succeeded, with their reads and retries."
        if Load.PARTITION in self.loads:
            yield "The partition isolates the leader if it has clients."
        seeds = max(len(cell.runs) for cell in self._cells())
        yield f"A cell shows the worst of {seeds} runs." if seeds > 1 else "Each cell is one run."
        medians = "" if self.report.is_simulated else ", or of less than half between two medians,"
        yield f"A difference of a few writes{medians} is noise."

    def caveats(self) -> Iterator[str]:
        if self.report.has_closed_loop:
            yield "A client that waits sends nothing, so a slower way of writing has fewer writes."

    def limit_tables(self) -> Iterator[Block]:
        for result in (result for results in self.columns for result in results.values()):
            title = f"{result.column.title} with {result.phrase}"
            yield from table_of_rows(result, title, {load: Span(load) for load in self.loads})

    def json_columns(self) -> list[dict[str, Any]]:
        columns = []
        for results in self.columns:
            ordered = [*results.values()]
            sentences = describe_column(ordered[0])
            if ordered[0].column.limits:
                sentences.append(f"It {summarize(ordered[0], self.scope)}.")
            verdicts = exports.describe_verdicts(ordered[0], sentences)
            columns.append({**verdicts, "ways": [*map(_describe_way, ordered)]})
        return columns

    def add_test_cases(self, suite: Element, column: int) -> None:
        first, *_ = results = [*self.columns[column].values()]
        exports.add_limits(suite, first)
        for result in results:
            for load, cell in result.cells.items():
                lines = [*map(plain_text, cell.lines)]
                gaps = [] if cell.runs else [cell.case]
                # Only the setup's own way of writing has to meet the limits.
                evidence = exports.evidence_in_row(result, load) if result is first else ()
                exports.add_cell(suite, cell.case.label, lines, [cell.case], gaps, evidence)


def heading_lines(result: Result | None) -> list[Line]:
    """Return the cell next to the name of a way of writing."""
    if result is None:
        return [[Span("not available", "note")]]
    lines: list[Line] = [[Span("your setup:", "strong")]] if result.writing.is_own else []
    lines += result.safety()
    lines += [[Span(result.writing.remark)]] if result.writing.remark else []
    if result.way.method is Method.COMPARE_AND_SET:
        retries = result.writing.retries
        lines.append(
            [Span(f"up to {pluralize(retries, 'retry', 'retries')}" if retries else "no retry")]
        )
    return lines


def _safety_lines(result: Result | None) -> list[Line]:
    """Return the short form of ``heading_lines``: the answer, with its condition or its reason."""
    if result is None:
        return heading_lines(result)
    answer, *details = result.safety()
    own = [Span("yours: ", "strong")] if result.writing.is_own else []
    return [[*own, *answer], *([] if result.is_safe else details)]


def _describe_way(result: Result) -> dict[str, Any]:
    return {
        "method": result.way.method,
        "settings": result.writing.changes,
        "is_safe": result.is_safe if result.all_runs() else None,
        "safety": [*map(plain_text, result.safety())],
        "verdict": result.verdict if result.column.limits else None,
        "cells": [_describe_cell(cell, result) for cell in result.cells.values()],
    }


def _describe_cell(cell: Cell, result: Result) -> dict[str, Any]:
    writes = cell.writes
    return {
        "load": cell.writing.load,
        "case": cell.case.id,
        "lines": [*map(plain_text, cell.lines)],
        "limits": exports.describe_evidence(exports.evidence_in_row(result, cell.writing.load)),
        "writes": writes and writes.total,
        "raced": writes and writes.raced,
        "outcomes": writes and {name.lower(): count for name, count in writes.outcomes.items()},
        "median_ms": writes and writes.median_ms,
    }
