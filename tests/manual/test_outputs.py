"""The outputs in the README and the guide are those of today's commands.

A simulation is executed again. Measured figures vary, so only their wording is compared.
"""

import re
from pathlib import Path

import pytest

from replication.failover_report.cells import Row
from replication.setup_report.records import Effect, Fault, Load, Method
from tests.support.harness.suites import shipped_suite
from tests.support.page_outputs import OUTPUT, with_current_outputs
from tests.support.pages import DOCS, all_pages, page_id
from tests.support.published import PUBLISH, read_stored

WITH_OUTPUT = [page for page in all_pages() if OUTPUT.search(page.read_text(encoding="utf-8"))]


@pytest.mark.long
@pytest.mark.core_cases("docs/guide/getting-started.md", "docs/guide/which-design.md")
@pytest.mark.parametrize("page", WITH_OUTPUT, ids=page_id)
def test_simulated_outputs_are_current(page: Path) -> None:
    text = page.read_text(encoding="utf-8")
    assert with_current_outputs(text) == text, (
        "run: uv run python tests/support/manual.py --measure"
    )


def pattern(text: str) -> str:
    """Return a regular expression for a suite's text, with any value for each reference."""
    return ".+?".join(map(re.escape, re.split(r"\{[^{}]*\}", " ".join(text.split()))))


def _wording(label: str) -> str:
    """Return a label without the references at its start, which would match any text."""
    return re.sub(r"^\{[^{}]*\}", "", label)


def test_the_published_table_has_the_current_rows_and_sentences_of_the_quick_suite() -> None:
    quick, printed = shipped_suite("quick"), " ".join(" ".join(read_stored()["quick"]).split())
    command = PUBLISH.format("quick")
    advice = f"publish the table again, on an idle machine: {command}"
    # One expression for all texts would backtrack for minutes if the last one differs.
    answer, _, printed = printed.partition("─")
    rows = [row for row in quick.figure.row if "mean" not in row.metric]
    for text in (*(_wording(row.label) for row in rows), quick.figure.caption):
        found = re.search(pattern(text), printed)
        assert found, advice
        printed = printed[found.end() :]
    sentences = f"{quick.title}: Raft and Dynamo, measured"
    for conclusion in quick.conclusion:
        sentences += " " + pattern(f"{conclusion.topic} {conclusion.text}")
        sentences += "".join(f"( {pattern(clause.text)})?" for clause in conclusion.clause)
    is_current = re.match(f"{sentences} Raft Dynamo W=R=2", answer) is not None
    assert is_current, advice


@pytest.mark.long
@pytest.mark.parametrize("name", ["failover", "conflicts"])
def test_a_published_report_has_the_current_rows_of_its_suite(name: str) -> None:
    printed = " ".join(" ".join(read_stored()["reports"][name]).split())
    advice = f"publish the report again, on an idle machine: {PUBLISH.format(name)}"
    if name == "failover":
        faults = (Fault(effect) for effect in Effect if effect is not Effect.OWN)
        rows = [*(Row(fault).label.partition(" by ")[0] for fault in faults), "3 nodes, measured"]
    else:
        rows = [Method.OVERWRITE.label, Method.SIBLINGS.label, Load.HOT_KEYS, "3 nodes, measured"]
    assert all(row in printed for row in rows), advice


def test_the_design_note_quotes_only_figures_that_its_reports_print() -> None:
    text = (DOCS / "guide/which-design.md").read_text(encoding="utf-8")
    note = [line for line in text.splitlines() if line.startswith(">")]
    printed = " ".join(match[0] for match in OUTPUT.finditer(text))
    figures = re.findall(r"\b\d[\d.]* (?:m?s\b|of \d+)", " ".join(note))
    assert len(note) == 10
    assert figures
    assert [figure for figure in figures if f" {figure}" not in printed] == []
