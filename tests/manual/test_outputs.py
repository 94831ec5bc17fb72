"""The outputs in the README and the guide are those of today's commands.

A simulation is executed again. Measured figures vary, so only their wording is compared.
"""

import re
from pathlib import Path

import pytest

from replication.experiments.built_in.failover.cells import Row
from replication.experiments.built_in.overview.page import QuickPage
from replication.experiments.built_in.shared.records import Effect, Fault, Load, Method
from tests.support.page_outputs import OUTPUT, with_current_outputs
from tests.support.pages import DOCS, all_pages, page_id
from tests.support.published import PUBLISH, read_stored
from tests.support.published_quick import ANSWER, ROWS

WITH_OUTPUT = [page for page in all_pages() if OUTPUT.search(page.read_text(encoding="utf-8"))]


@pytest.mark.long
@pytest.mark.core_cases("docs/guide/getting-started.md")
@pytest.mark.parametrize("page", WITH_OUTPUT, ids=page_id)
def test_simulated_outputs_are_current(page: Path) -> None:
    text = page.read_text(encoding="utf-8")
    assert with_current_outputs(text) == text, (
        "run: uv run python tests/support/manual.py --measure"
    )


def test_the_published_page_has_the_current_rows_and_sentences_of_quick() -> None:
    printed = " ".join(" ".join(read_stored()["quick"]).split())
    advice = f"publish the table again, on an idle machine: {PUBLISH.format('quick')}"
    texts = [QuickPage.TITLE, "measured", *(row.label for row in ROWS), *ANSWER]
    positions = [printed.find(text) for text in texts]
    assert -1 not in positions, advice
    assert positions == sorted(positions), advice


@pytest.mark.long
@pytest.mark.parametrize("name", ["failover", "conflicts"])
def test_a_published_report_has_the_current_rows_of_its_suite(name: str) -> None:
    printed = " ".join(" ".join(read_stored()["reports"][name]).split())
    advice = f"publish the report again, on an idle machine: {PUBLISH.format(name)}"
    if name == "failover":
        faults = (Fault(effect) for effect in Effect if effect not in (Effect.OWN, Effect.CLOCK))
        rows = [*(Row(fault).label.partition(" by ")[0] for fault in faults), "3 nodes, measured"]
    else:
        rows = [Method.OVERWRITE.label, Method.SIBLINGS.label, Load.HOT_KEYS, "3 nodes, measured"]
    assert all(row in printed for row in rows), advice


def test_each_design_note_quotes_only_figures_that_its_reports_print() -> None:
    examples = (DOCS / "guide/which-design.md").read_text(encoding="utf-8").split("\n## ")[1:3]
    for text in examples:
        note = [line for line in text.splitlines() if line.startswith("> - ")]
        printed = " ".join(match[0] for match in OUTPUT.finditer(text))
        figures = re.findall(r"\b\d[\d.]* (?:m?s\b|of \d+)", " ".join(note))
        assert figures
        assert [figure for figure in figures if f" {figure}" not in printed] == []
