"""The report for programs: JSON and JUnit with every cell and verdict."""

from collections.abc import Iterator
from dataclasses import asdict
from typing import Any
from xml.etree.ElementTree import Element

from replication.failover_report.cells import Cell, Outcome, cell_lines
from replication.failover_report.verdicts import Answer
from replication.report.documents.model import plain_text
from replication.setup_report.exports import (
    add_cell,
    add_unjudged_limits,
    describe_judgements,
    describe_verdicts,
)
from replication.setup_report.records import Effect, Judgement, Report


def describe_column(answer: Answer) -> dict[str, Any]:
    cells = [_cell(cell, answer) for cell in answer.cells]
    return {**describe_verdicts(answer, answer.sentences()), "cells": cells}


def _judgements(cell: Cell, answer: Answer) -> Iterator[Judgement]:
    found = (answer.judgements(limit).get(cell.row) for limit in answer.column.limits)
    return filter(None, found)


def _cell(cell: Cell, answer: Answer) -> dict[str, Any]:
    return {
        "fault": cell.row.fault.effect,
        "scope": cell.row.fault.scope,
        "clients": cell.row.clients,
        "lines": [plain_text(line) for line in cell_lines(cell)],
        "limits": describe_judgements(_judgements(cell, answer)),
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
        "failed_at_first": [run.failed_at_first.count for run in outcome.interruptions],
        "p99_ms": outcome.p99_ms or None,
        **{name: {k: asdict(count) for k, count in own.items()} for name, own in counts.items()},
    }


def add_test_cases(suite: Element, answer: Answer, report: Report, column: int) -> None:
    for cell in answer.cells:
        row = cell.row
        name = "no fault" if row.fault.effect is Effect.NONE else row.clause
        cases = [case for case in report.cases if (case.column, case.fault) == (column, row.fault)]
        lines = [plain_text(line) for line in cell_lines(cell)]
        add_cell(suite, name, lines, cases, cell.gaps, _judgements(cell, answer))
    add_unjudged_limits(suite, answer)
