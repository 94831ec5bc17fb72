"""A report that is forwarded without its folder has no dead link, and its printout is complete."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from replication.analysis.findings import Verdict
from replication.report.documents.model import Details
from replication.report.pages.sweep_report import sweep_report
from replication.report.storage.run_directory import write_comparison
from tests.support import findings_sample
from tests.support.own_scenarios import simulate_text

SWEEP = """
run = { duration = "1200ms", warmup = "200ms" }
cluster.nodes = 3
workload = { arrival = { kind = "open", rate = "80/s" }, keys.count = 1, read_before_write = true }
fault = [{ kind = "kill", target = "leader", at = "400ms" }]
variant = [{ name = "one", set = ["w=1"] }, { name = "two", set = ["w=2"] }]
"""
LINKS = "[...document.querySelectorAll('a[href]')].map(link => link.getAttribute('href'))"
A4_WIDTH_PX = 703  # without the margins


@pytest.fixture(scope="module")
def reports(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    folder = tmp_path_factory.mktemp("forwarded")
    runs = simulate_text(folder, SWEEP, keep=True)
    run = next((folder / "runs").glob("*-mine-one-*")) / "report.html"
    return {"run": run, "sweep": write_comparison(folder / "runs", runs)}


@pytest.fixture
def page() -> Iterator[Any]:
    from playwright.sync_api import sync_playwright

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        yield browser.new_page(viewport={"width": A4_WIDTH_PX, "height": 900})
        browser.close()


@pytest.mark.long
@pytest.mark.parametrize("name", ["run", "sweep"])
def test_each_link_leads_to_a_place_in_the_page(reports: dict[str, Path], name: str) -> None:
    html = reports[name].read_text(encoding="utf-8")
    places = {f"#{place}" for place in re.findall(r' id="([^"]+)"', html)}
    assert {*re.findall(r' href="([^"]+)"', html)} <= places
    assert name == "sweep" or {"#failover", "#conflicts"} <= places


def test_a_sweep_has_the_evidence_of_a_violation() -> None:
    runs = [findings_sample.leader_crash(), findings_sample.split_writers("lww")]
    runs[1].sides["leaderless"].verdict = Verdict.VIOLATED
    sections = [block for block in sweep_report(runs).blocks if isinstance(block, Details)]
    assert any(section.anchor == "findings" and section.blocks for section in sections)


@pytest.mark.long
@pytest.mark.needs("chromium")
def test_links_to_other_reports_work_only_in_the_folder(
    reports: dict[str, Path], page: Any, tmp_path: Path
) -> None:
    page.goto(reports["sweep"].as_uri())
    links = page.evaluate(LINKS)
    assert links
    assert all((reports["sweep"].parent / link).is_file() for link in links)
    assert b"file://" not in page.pdf()
    page.goto(Path(shutil.copy(reports["sweep"], tmp_path)).as_uri())
    assert page.evaluate(LINKS) == []


@pytest.mark.long
@pytest.mark.needs("chromium")
def test_a_printout_has_the_collapsed_tables_with_all_columns(
    reports: dict[str, Path], page: Any
) -> None:
    page.goto(reports["run"].as_uri())
    page.emulate_media(media="print")
    for section in ("failover", "conflicts", "findings", "measures"):
        assert page.eval_on_selector(f"#{section} table", "table => table.checkVisibility()")
    assert page.locator("figure + details table").count(), "a caption refers to a long table"
    for table in page.locator("figure + details table").all():
        assert table.evaluate("table => table.checkVisibility()")
    edges = page.eval_on_selector_all(
        "table", "all => all.map(t => t.getBoundingClientRect().right)"
    )
    assert max(edges) <= A4_WIDTH_PX + 1
