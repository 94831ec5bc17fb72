"""The report for programs: JSON and JUnit with every cell and verdict."""

from collections.abc import Iterator
from dataclasses import asdict
from typing import Any
from xml.etree.ElementTree import Element

from replication.experiments.built_in.failover.cells import Cell, Outcome, cell_lines
from replication.experiments.built_in.failover.verdicts import Answer
from replication.experiments.built_in.shared.exports import (
    PageFigure,
    add_cell,
    add_limits,
    describe_evidence,
    describe_verdicts,
    evidence_in_row,
    limit_figures,
)
from replication.experiments.built_in.shared.records import Case, Report
from replication.report.documents.model import plain_text


def describe_column(answer: Answer, scope: str) -> dict[str, Any]:
    cells = [_cell(cell, answer) for cell in answer.cells]
    return {**describe_verdicts(answer, answer.sentences(scope)), "cells": cells}


def _cell(cell: Cell, answer: Answer) -> dict[str, Any]:
    return {
        "fault": cell.row.fault.effect,
        "scope": cell.row.fault.scope,
        "clients": cell.row.clients,
        "lines": [plain_text(line) for line in cell_lines(cell)],
        "limits": describe_evidence(evidence_in_row(answer, cell.row)),
        "targets": [_target(outcome) for outcome in cell.outcomes],
    }


def _target(outcome: Outcome) -> dict[str, Any]:
    kind, outages = outcome.outages
    lengths_ns = [outage.duration_ns for outage in outages]
    counts = {
        "failed": outcome.steady.failed if outcome.steady else {},
        "anomalies": outcome.anomalies,
    }
    return {
        "target": outcome.case.target,
        "case": outcome.case.id,
        "outages_of": kind,
        "outages_ms": [None if each is None else each / 1e6 for each in lengths_ns],
        "failed_at_first": [
            run.failed_at_first.count for run in outcome.runs if not run.other_rate_per_s
        ],
        "p99_ms": outcome.p99_ms or None,
        **{name: {k: asdict(count) for k, count in own.items()} for name, own in counts.items()},
    }


def figures(answer: Answer, case: Case) -> Iterator[PageFigure]:
    """Yield the figures of a case's target, and the worst of its row for each limit."""
    for cell in (cell for cell in answer.cells if cell.row.fault == case.fault):
        clients = cell.row.clients.value
        for outcome in (each for each in cell.outcomes if each.case is case):
            is_known = outcome.outages[1] and not outcome.is_outage_unknown
            yield PageFigure(
                clients, "outage", outcome.longest_outage_ns / 1e6 if is_known else None
            )
            yield PageFigure(clients, "failed-at-first", outcome.most_failed.failed_at_first.count)
            yield PageFigure(clients, "p99", outcome.p99_ms or None)
            for kind, failed in outcome.steady.failed.items() if outcome.steady else ():
                yield PageFigure(clients, f"steady-{kind}", failed.total)
                yield PageFigure(clients, f"steady-{kind}-failed", failed.count)
        yield from limit_figures(answer, cell.row, clients)


def add_test_cases(suite: Element, answer: Answer, report: Report, column: int) -> None:
    add_limits(suite, answer)
    for cell in answer.cells:
        row = cell.row
        name = row.circumstance.removeprefix("if ")
        cases = [case for case in report.cases if (case.column, case.fault) == (column, row.fault)]
        lines = [plain_text(line) for line in cell_lines(cell)]
        add_cell(suite, name, lines, cases, cell.gaps, evidence_in_row(answer, row))
