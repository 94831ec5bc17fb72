"""Database results: missing runs, table cells, finding pages and the static site."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.analysis.findings import METRIC_DEFINITIONS
from replication.cli import main
from replication.errors import ConfigError
from replication.record import page, runs
from replication.record.columns import COLUMNS
from replication.record.rows import Row, load_rows
from replication.record.runs import Run
from replication.wording.amounts import DASH
from tests.support.harness.small_suite import invoke, write_suite
from tests.support.paths import ROOT

ROW = Row("raft")
LINK = re.compile(r'<(a|link|script|img)\b[^>]*?(?:href|src)="([^"]+)"')
LOST = {"lost-writes": 3.0, "acknowledged-writes": 1200.0, "write-outage": 2.5e8}


def crashes(count: int, **changes: object) -> list[Run]:
    """Return runs of real-crash that lost 0, 1, 2 ... writes."""
    template = Run(
        ROW.name, "real-crash", 0, ROW.version(), "2026-12-24", LOST, ["linearizability"]
    )
    template = replace(template, metric_definitions=METRIC_DEFINITIONS)
    figures = [{**LOST, "lost-writes": float(lost)} for lost in range(count)]
    return [
        replace(template, seed=seed, figures=stored, **changes)
        for seed, stored in enumerate(figures, 1)
    ]


def test_only_missing_or_outdated_runs_are_executed() -> None:
    row = replace(ROW, asks=("crash", "outage"))  # both from one run
    assert [job.seed for job in runs.missing_jobs([row], crashes(3), range(1, 6))] == [4, 5]
    assert len(runs.missing_jobs([row], crashes(5, version="0.0.1"), range(1, 6))) == 5
    assert (
        len(runs.missing_jobs([row], crashes(5, doubt="the machine was too busy"), range(1, 6)))
        == 5
    )


def test_cell_shows_the_range_of_at_least_five_valid_runs(tmp_path: Path) -> None:
    assert (
        f"| Raft | {DASH} | {DASH} |" in page.write_pages(tmp_path, [ROW], crashes(4)).read_text()
    )
    text = page.write_pages(tmp_path, [ROW], crashes(5)).read_text()
    assert "| Raft | **[0 to 4](record/raft-crash.md)** | 250 ms |" in text
    assert "**Raft lost acknowledged writes.**" in text
    finding = (tmp_path / "record" / "raft-crash.md").read_text()
    assert finding.startswith("# Raft lost 0 to 4 acknowledged writes when the leader crashed")
    assert "replication run real-crash --leader raft --seeds 1-5" in finding
    assert "| 5 | 0.1.0 | 4 | 1,200 | linearizability |" in finding
    clean = [replace(stored, figures={**LOST, "lost-writes": 0.0}) for stored in crashes(5)]
    assert "| Raft | none |" in page.write_pages(tmp_path, [ROW], clean).read_text()
    assert not (tmp_path / "record" / "raft-crash.md").exists()


@pytest.mark.parametrize("times", [1, 2])
def test_no_fix_is_suggested_for_an_anomaly_seen_in_one_run(times: int, tmp_path: Path) -> None:
    other = replace(ROW, words="careful")
    clean = [replace(stored, figures={**LOST, "lost-writes": 0.0}) for stored in crashes(5)]
    results = clean[:-times] + crashes(5)[-times:]
    page.write_pages(
        tmp_path, [ROW, other], results + [replace(stored, row=other.name) for stored in clean]
    )
    text = (tmp_path / "record" / "raft-crash.md").read_text()
    assert ("Only one of 5 runs showed this anomaly" in text) is (times == 1)
    assert ("The anomaly did not occur with" in text) is (times == 2)


def test_overloaded_machine_invalidates_timings_but_not_losses(tmp_path: Path) -> None:
    busy = [replace(stored, busy=True) for stored in crashes(5)]
    text = page.write_pages(tmp_path, [ROW], busy).read_text()
    assert "| Raft | **[0 to 4](record/raft-crash.md)** | at most 250 ms |" in text
    assert page.BUSY_NOTE in text
    assert page.BUSY_NOTE not in page.write_pages(tmp_path, [ROW], crashes(5)).read_text()
    assert runs.missing_jobs([replace(ROW, asks=("crash",))], busy, range(1, 6)) == []
    assert len(runs.missing_jobs([replace(ROW, asks=("outage",))], busy, range(1, 6))) == 5


def test_an_outage_of_zero_is_no_outage(tmp_path: Path) -> None:
    def table(*outages_ns: float, busy: bool = False) -> str:
        results = [
            replace(run, figures={**LOST, "write-outage": outage_ns})
            for run, outage_ns in zip(crashes(5, busy=busy), outages_ns, strict=True)
        ]
        return page.write_pages(tmp_path, [ROW], results).read_text()

    assert "| no outage |" in table(0, 0, 0, 0, 0)
    assert "| no outage |" in table(0, 0, 0, 0, 0, busy=True)
    assert "| 0 to 250 ms |" in table(0, 0, 0, 0, 2.5e8)


def test_outages_of_the_earlier_definition_are_marked_and_measured_again(tmp_path: Path) -> None:
    earlier = crashes(5, metric_definitions=1)
    assert page.EARLIER_OUTAGES in page.write_pages(tmp_path, [ROW], earlier).read_text()
    assert page.EARLIER_OUTAGES not in page.write_pages(tmp_path, [ROW], crashes(5)).read_text()
    assert len(runs.missing_jobs([replace(ROW, asks=("outage",))], earlier, range(1, 6))) == 5
    assert not runs.missing_jobs([replace(ROW, asks=("crash",))], earlier, range(1, 6))


def test_stored_runs_round_trip(tmp_path: Path) -> None:
    runs.write_runs(tmp_path, crashes(2))
    assert runs.read_runs(tmp_path) == crashes(2)
    [stored] = runs.read_runs(ROOT / "tests" / "support" / "record_of_format_1")
    assert (stored.row, stored.figures["lost-writes"], stored.busy) == ("redis", 112, False)
    (tmp_path / runs.FILE).write_text('{"format": 99, "runs": []}')
    with pytest.raises(ConfigError, match="newer version"):
        runs.read_runs(tmp_path)


@pytest.mark.processes
@pytest.mark.long
def test_run_keeps_its_logs_and_its_reproduce_command(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    short = ("run.duration=2s", "run.warmup=200ms", "fault[1].at=500ms", "fault[1].for=500ms")
    results = runs.execute_job(runs.Job(ROW, "real-crash", short, 3))
    assert results.figures["lost-writes"] == 0
    run_folder = tmp_path / "runs" / "latest"
    assert "event=node_started" in (run_folder / "leader" / "n1" / "node.log").read_text()
    assert (
        "replication run real-crash --leader raft --seed 3" in (run_folder / "run.json").read_text()
    )


def test_system_names_ignore_case_and_spaces(tmp_path: Path) -> None:
    arguments = ["record", str(tmp_path), "--systems", " Raft, MySQL,"]
    assert (
        "mysql has no fault tests; choose from: raft, dynamo"
        in CliRunner().invoke(main, arguments).output
    )


def test_rows_refer_only_to_existing_columns() -> None:
    known = {stored.name for stored in COLUMNS}
    for row in load_rows():
        assert {*row.asks, *row.says} <= known, row.name
        assert row.title


@pytest.mark.long
@pytest.mark.filterwarnings("ignore::PendingDeprecationWarning")  # of MyST in Sphinx
def test_site_has_no_broken_links_or_external_resources(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    suite, site = write_suite(tmp_path), tmp_path / "site"
    monkeypatch.setattr("replication.plan.load.shipped_suites", lambda: {str(suite): suite})
    monkeypatch.chdir(ROOT)
    result = invoke("publish", site)
    assert result.exit_code == 0, result.output

    front_page = (site / "index.html").read_text(encoding="utf-8")
    assert front_page.count('href="reports/mine/report.html"') >= 2  # in the menu and in the text
    menu = re.findall(r'class="toctree-l1"><a [^>]*href="([^"]+)"', front_page)
    assert menu[0] == "docs/start.html"
    assert menu[menu.index("docs/reports.html") + 1] == "reports/mine/report.html"
    assert "Lab 10: Choosing a design" in front_page
    assert "It is never down." in (site / "reports/mine/report.html").read_text(encoding="utf-8")
    published = {path.name for path in (site / "reports").rglob("*") if path.is_file()}
    assert published == {"report.html", "failover.html", "conflicts.html"}
    for path in site.rglob("*.html"):
        text = path.read_text(encoding="utf-8")
        assert str(tmp_path) not in text, path
        assert f"{ROOT}/" not in text, path
        for kind, address in re.findall(
            r'<(a|link|script|img)\b[^>]*?(?:href|src)="([^"]+)"', text
        ):
            if "://" in address:
                assert kind == "a", f"{path.name} loads {address}"
            elif target := re.sub(r"[#?].*", "", address):
                assert (path.parent / target).exists(), f"{path.name}: {address}"
