"""Reports of suites for the website, and the stored format of a suite's results."""

import json
import shutil
from pathlib import Path

import pytest

from replication.addons.record.suite_reports import read_reports
from replication.errors import ConfigError
from tests.support.harness.small_suite import invoke
from tests.support.paths import ROOT

SAMPLE = ROOT / "tests" / "support" / "suite_of_format_1"


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    folder = tmp_path / "20260101T000000Z-mine-1"
    (folder / "runs/one").mkdir(parents=True)
    shutil.copy(SAMPLE / "suite.json", folder)
    shutil.copy(SAMPLE / "findings_of_run.json", folder / "runs/one/findings.json")
    (folder / "report.html").write_text('<a href="runs/one/report.html#top">1</a>')
    (folder / "runs/one/report.html").write_text('<a href="failover.html">Failover</a>')
    (folder / "runs/one/failover.html").write_text('<a href="report.html">Report</a>')
    (folder / "runs/one/unlinked.html").write_text("")
    return folder


def test_a_page_of_an_earlier_release_names_that_release(folder: Path) -> None:
    stored = "<h1>Mine</h1><p>Held.</p>"
    (folder / "report.html").write_text(stored)
    [report] = read_reports([folder])
    assert "</h1>\n<p>Release 0.1.0 made this report" in report.pages[Path("report.html")]
    assert (folder / "report.html").read_text() == stored


def test_a_lost_page_of_an_earlier_release_cannot_be_written_again(folder: Path) -> None:
    (folder / "report.html").unlink()
    with pytest.raises(ConfigError, match="start it again: replication simulate"):
        read_reports([folder])


def test_only_linked_pages_are_published(folder: Path, tmp_path: Path) -> None:
    first, second = read_reports([folder, folder])
    assert (first.name, second.name) == ("mine", "mine.2")
    target = tmp_path / "site"
    first.write(target)
    written = {str(path.relative_to(target)) for path in target.rglob("*") if path.is_file()}
    assert written == {"report.html", "runs/one/report.html", "runs/one/failover.html"}


@pytest.mark.parametrize("argument", ["/srv/ann/mine.toml", "'/srv/a & b/mine.toml'"])
def test_local_directories_are_removed(folder: Path, argument: str) -> None:
    stored = json.loads((folder / "suite.json").read_text())
    stored["command"] = f"replication simulate {argument} --set workload.arrival.rate=5/s"
    (folder / "suite.json").write_text(json.dumps(stored))
    (folder / "report.html").write_text(stored["command"].replace("&", "&amp;"))
    [report] = read_reports([folder])
    published = report.pages[Path("report.html")].replace("'", "")
    assert published == "replication simulate mine.toml --set workload.arrival.rate=5/s"


def test_report_with_a_dead_link_is_refused(folder: Path) -> None:
    (folder / "runs/one/failover.html").unlink()
    with pytest.raises(ConfigError, match=r"failover\.html is missing"):
        read_reports([folder])


@pytest.mark.parametrize(
    ("options", "message"),
    [([], "expected the folder of a finished suite"), (["--no-reports"], "mutually exclusive")],
)
def test_publish_refuses_bad_report_options(
    options: list[str], message: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(ROOT)
    result = invoke("publish", tmp_path / "site", "--reports", tmp_path, *options)
    assert (result.exit_code, message in result.output) == (2, True)
    assert not (tmp_path / "site").exists()
