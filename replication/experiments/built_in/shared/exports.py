"""The parts of the JSON, JUnit and CSV outputs that both reports have."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple
from xml.etree.ElementTree import Element

from replication.checker.findings import Verdict
from replication.experiments.built_in.shared.limit_table import result_lines
from replication.experiments.built_in.shared.limits import describe_limit
from replication.experiments.built_in.shared.records import Case, Judgement
from replication.experiments.built_in.shared.verdicts import (
    Evidence,
    LimitResult,
    LimitVerdicts,
    Place,
)
from replication.plan.metrics import unit_ns
from replication.protocol import MILLISECOND_NS
from replication.report.documents.model import plain_text
from replication.report.pages.junit import add_skipped_case, add_test_case

ACCEPTED = "accepted"


class PageFigure(NamedTuple):
    """A figure in a cell of the page. Durations are in milliseconds."""

    clients: str
    name: str
    value: float | None
    limit: str | None = None
    verdict: str | None = None  # on the limit in this cell
    column_verdict: str | None = None  # on the limit in all rows, given the guarantees


def describe_verdicts(verdicts: LimitVerdicts[Any], sentences: Sequence[str]) -> dict[str, Any]:
    """Return the verdicts of a column, whose title the first of the ``sentences`` continues."""
    column, results = verdicts.column, verdicts.results
    return {
        "title": column.title,
        "side": column.family,
        "verdict": verdicts.verdict if column.limits else None,
        "answer": " ".join([column.title, *sentences]),
        "limits": {describe_limit(limit): each.verdict for limit, each in results.items()},
        "limit_lines": {describe_limit(limit): _lines(each) for limit, each in results.items()},
        "accepted": [*dict.fromkeys(e.risk for each in results.values() for e in each.accepted)],
    }


def _lines(result: LimitResult) -> list[str]:
    return [*filter(None, map(plain_text, result_lines(result)))]


def evidence_in_row(verdicts: LimitVerdicts[Place], place: Place) -> Iterator[Evidence]:
    found = (verdicts.row_evidence(limit).get(place) for limit in verdicts.column.limits)
    return filter(None, found)


def describe_evidence(evidence: Iterable[Evidence]) -> dict[str, dict[str, Any]]:
    return {
        describe_limit(each.judgement.limit): {
            "verdict": each.verdict,
            "is_accepted": each.is_accepted,
            "value": _value(each.judgement),
            "figure": each.judgement.figure,
            "reason": each.judgement.reason,
        }
        for each in evidence
    }


def _value(judgement: Judgement) -> float | None:
    value, unit = judgement.value, unit_ns(judgement.limit.name)
    return value * unit / MILLISECOND_NS if value is not None and unit else value


def limit_figures(
    verdicts: LimitVerdicts[Place], place: Place, clients: str
) -> Iterator[PageFigure]:
    for each in evidence_in_row(verdicts, place):
        limit = each.judgement.limit
        verdict = ACCEPTED if each.is_accepted else each.verdict.value
        overall = verdicts.results[limit].verdict.value
        value = _value(each.judgement)
        yield PageFigure(clients, limit.name, value, describe_limit(limit), verdict, overall)


def add_cell(
    suite: Element,
    name: str,
    lines: list[str],
    cases: Sequence[Case],
    gaps: Sequence[Case],
    evidence: Iterable[Evidence],
) -> None:
    """Add a test case for the system's own guarantees in a cell, and one for each limit."""
    broken = [run for case in cases for run in case.runs if run.verdict is Verdict.VIOLATED]
    if broken:
        add_test_case(suite, name, Verdict.VIOLATED, broken[0].verdict_text, lines)
    elif gaps and all(case.refusal for case in gaps):
        add_skipped_case(suite, name, gaps[0].refusal, lines)
    else:
        add_test_case(
            suite, name, Verdict.UNKNOWN if gaps else Verdict.VALID, "; ".join(lines), lines
        )
    for each in evidence:
        judgement = each.judgement
        title = f"{name}: {describe_limit(judgement.limit)}"
        message = judgement.reason or judgement.figure or "; ".join(lines)
        if each.is_accepted:
            add_skipped_case(suite, title, f"{ACCEPTED} as {each.risk}: {message}", [message])
        else:
            add_test_case(suite, title, each.verdict, message, [message])


def add_limits(suite: Element, verdicts: LimitVerdicts[Any]) -> None:
    """Add a test case for each cell of the table of the limits, and for each unused expectation."""
    for limit, result in verdicts.results.items():
        lines = _lines(result)
        if result.verdict is Verdict.UNKNOWN:
            lines.append(result.deciding[0].judgement.reason)
        add_test_case(suite, describe_limit(limit), result.verdict, " ".join(lines), lines)
    for text in verdicts.column.unused:
        add_skipped_case(suite, text, "this expectation limits no harm", [])
