"""The report for programs: JSON and JUnit with every cell and verdict, and a row for each run."""

from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import Any
from xml.etree.ElementTree import Element, SubElement

from replication.analysis.metrics.lookup import metrics_row
from replication.checker.findings import Verdict
from replication.failover_report.cells import Cell, Outcome
from replication.failover_report.limits import describe_limit
from replication.failover_report.page import Page, cell_lines
from replication.failover_report.records import Effect, Judgement, Report
from replication.failover_report.verdicts import Answer, overall_verdict
from replication.report.documents.model import plain_text
from replication.report.pages.junit import add_test_case, format_test_suites
from replication.report.storage.run_directory import RUNS, read_findings


def metric_rows(folder: Path, report: Report) -> Iterator[dict[str, Any]]:
    """Yield the identity and all metrics of each run."""
    for case in report.cases:
        experiment, _, variant = case.id.partition(".")
        for run in case.runs:
            [side] = read_findings(folder / RUNS / run.folder).sides.values()
            provenance = "simulated" if run.is_simulated else "measured"
            identity = {"experiment": experiment, "variant": variant, "provenance": provenance}
            yield {**identity, "control": case.fault.effect is Effect.NONE, **metrics_row(side)}


def as_json(page: Page) -> dict[str, Any]:
    """Return the verdicts and the cells. Durations are in milliseconds."""
    return {
        "title": page.title,
        "verdict": overall_verdict(page.report),
        "source": "simulated" if page.report.is_simulated else "measured",
        "warnings": [*page.warnings()],
        "columns": [_column(answer) for answer in page.answers],
    }


def _column(answer: Answer) -> dict[str, Any]:
    column = answer.column
    return {
        "title": column.title,
        "side": column.family,
        "verdict": answer.verdict if column.limits else None,
        "answer": " ".join([column.title, *answer.sentences()]),
        "limits": {describe_limit(limit): answer.verdict_on(limit) for limit in column.limits},
        "cells": [_cell(cell, answer) for cell in answer.cells],
    }


def _judgements(cell: Cell, answer: Answer) -> Iterator[Judgement]:
    found = (answer.judgements(limit).get(cell.row) for limit in answer.column.limits)
    return filter(None, found)


def _cell(cell: Cell, answer: Answer) -> dict[str, Any]:
    return {
        "fault": cell.row.fault.effect,
        "scope": cell.row.fault.scope,
        "clients": cell.row.clients,
        "lines": [plain_text(line) for line in cell_lines(cell)],
        "limits": {
            describe_limit(each.limit): {
                "verdict": each.verdict,
                "figure": each.figure,
                "reason": each.reason,
            }
            for each in _judgements(cell, answer)
        },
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


def as_junit(page: Page) -> str:
    """Return a test suite for each column, with a test case for each cell and each limit in it."""
    root = Element("testsuites", name=page.title)
    for position, answer in enumerate(page.answers):
        suite = SubElement(root, "testsuite", name=answer.column.title)
        for cell in answer.cells:
            lines = [plain_text(line) for line in cell_lines(cell)]
            row = cell.row
            name = "no fault" if row.fault.effect is Effect.NONE else row.clause
            cases = (c for c in page.report.cases if (c.column, c.fault) == (position, row.fault))
            broken = [r for case in cases for r in case.runs if r.verdict is Verdict.VIOLATED]
            is_missing = any(not case.refusal for case in cell.gaps)
            verdict = Verdict.UNKNOWN if is_missing else Verdict.VALID
            message = broken[0].verdict_text if broken else "; ".join(lines)
            add_test_case(suite, name, Verdict.VIOLATED if broken else verdict, message, lines)
            for each in _judgements(cell, answer):
                title = f"{name}: {describe_limit(each.limit)}"
                message = each.reason or each.figure or "; ".join(lines)
                add_test_case(suite, title, each.verdict, message, [message])
        for limit in (limit for limit in answer.column.limits if not answer.judgements(limit)):
            message = "no run has this metric or check"
            add_test_case(suite, describe_limit(limit), Verdict.UNKNOWN, message, [message])
    return format_test_suites(root)
