"""The parts of the JSON and JUnit outputs that both reports have."""

from collections.abc import Iterable, Sequence
from typing import Any
from xml.etree.ElementTree import Element

from replication.checker.findings import Verdict
from replication.report.pages.junit import add_test_case
from replication.setup_report.limits import describe_limit
from replication.setup_report.records import Case, Judgement
from replication.setup_report.verdicts import LimitVerdicts


def describe_verdicts(verdicts: LimitVerdicts[Any], sentences: Sequence[str]) -> dict[str, Any]:
    """Return the verdicts of a column, whose title the first of the ``sentences`` continues."""
    column = verdicts.column
    return {
        "title": column.title,
        "side": column.family,
        "verdict": verdicts.verdict if column.limits else None,
        "answer": " ".join([column.title, *sentences]),
        "limits": {describe_limit(limit): verdicts.verdict_on(limit) for limit in column.limits},
    }


def describe_judgements(judgements: Iterable[Judgement]) -> dict[str, dict[str, str]]:
    return {
        describe_limit(each.limit): {
            "verdict": each.verdict,
            "figure": each.figure,
            "reason": each.reason,
        }
        for each in judgements
    }


def add_cell(
    suite: Element,
    name: str,
    lines: list[str],
    cases: Sequence[Case],
    gaps: Sequence[Case],
    judgements: Iterable[Judgement],
) -> None:
    """Add a test case for the system's own guarantees in a cell, and one for each limit."""
    broken = [run for case in cases for run in case.runs if run.verdict is Verdict.VIOLATED]
    verdict = Verdict.UNKNOWN if any(not case.refusal for case in gaps) else Verdict.VALID
    message = broken[0].verdict_text if broken else "; ".join(lines)
    add_test_case(suite, name, Verdict.VIOLATED if broken else verdict, message, lines)
    for each in judgements:
        title = f"{name}: {describe_limit(each.limit)}"
        message = each.reason or each.figure or "; ".join(lines)
        add_test_case(suite, title, each.verdict, message, [message])


def add_unjudged_limits(suite: Element, verdicts: LimitVerdicts[Any]) -> None:
    for limit in verdicts.column.limits:
        if not verdicts.judgements(limit):
            message = "no run has this metric or check"
            add_test_case(suite, describe_limit(limit), Verdict.UNKNOWN, message, [message])
