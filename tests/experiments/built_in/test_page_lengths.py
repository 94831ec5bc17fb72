"""With one column for each design, a report's first page is short, and the HTML has the rest."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.cli import main

pytestmark = pytest.mark.long

TWO_MISSES = """
expect = [{ measure = "write-p99", below = "50ms" }, { measure = "lost-writes", equals = 0 }]
cluster.nodes = 3
workload.arrival = { kind = "open", rate = "100/s" }
"""


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def pages(*arguments):
    """Return the short page, the full one and the HTML."""
    runner, environment = CliRunner(), {"COLUMNS": "80"}
    short = runner.invoke(main, ["simulate", *arguments, "--seed", "1"], env=environment).stdout
    full = runner.invoke(main, ["report", "--full"], env=environment).stdout
    return short, " ".join(full.split()), Path("runs/latest/report.html").read_text("utf-8")


def test_the_conflict_report_has_at_most_55_lines_with_its_example():
    short, *others = pages("conflicts", "--set", "w=2", "--set", "r=2")
    assert len(short.splitlines()) <= 55
    assert "One conflict:" in short
    assert ["An update is lost if" in text for text in (short, *others)] == [False, True, True]


@pytest.mark.extended
def test_the_failover_report_has_at_most_70_lines_with_two_remedies():
    Path("mine.toml").write_text(TWO_MISSES, encoding="utf-8")
    short, *others = pages("failover", "mine.toml")
    assert len(short.splitlines()) <= 70
    assert short.count("To test it in every fault") + short.count("To repeat that") >= 2
    assert ["In an outage, no" in text for text in (short, *others)] == [False, True, True]
