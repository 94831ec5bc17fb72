"""The README's examples run as they are printed.

``.ci/run`` runs the two commands at the top, and ``tests/support/published.py`` writes the
measured figures.
"""

import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from replication.cli import main
from tests.support.harness.suites import plan_suite, shipped_suite
from tests.support.paths import ROOT
from tests.support.published import SCALING_SHARE, TIMED_COMMAND
from tests.support.published_failover import (
    FAILOVER_PICTURE,
    SCENARIO,
    failover_svg,
    simulate_failover,
)
from tests.support.published_quick import ROWS

README = (ROOT / "README.md").read_text(encoding="utf-8")
FENCED = re.findall(r"^```(\w*)\n(.*?)^```$", README, re.DOTALL | re.MULTILINE)
COMMANDS = re.findall(r"(?:^|`)(replication [^`#\n]+)", README, re.MULTILINE)


def example(language: str) -> str:
    [text] = (text for name, text in FENCED if name == language)
    return text


def command(start: str) -> str:
    """Return the README's only command that begins with these arguments."""
    [line] = (line for line in COMMANDS if line.startswith(f"replication {start}"))
    return line


def run(line: str) -> Result:
    return CliRunner().invoke(main, shlex.split(line)[1:], catch_exceptions=False)


@pytest.fixture(autouse=True)
def empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.extended
@pytest.mark.processes
def test_the_limits_are_checked_on_real_processes() -> None:
    Path("mine.toml").write_text(example("toml"), encoding="utf-8")
    result = run(command("compare failover mine.toml"))
    # On a busy machine, the page is simulated, and a slow leader misses the limit there too.
    assert result.exit_code == 1, result.output
    assert re.search(r"^Write p99 below +MISSED", result.stdout, re.MULTILINE), result.stdout
    assert Path("runs/latest/report.html").is_file()


def test_the_first_screen_has_the_commands_and_a_result_without_ranges() -> None:
    first_screen = README.splitlines()[:28]
    rows = [line for line in first_screen if line.startswith("|")][2:]
    assert sum("uv run" in line for line in first_screen) == 2
    labels = [row.split("|")[1].strip().removeprefix("&emsp;") for row in rows]
    assert labels == [row.label for row in ROWS]
    assert [row for row in rows if " to " in row] == []


def test_the_labs_take_the_stated_hours() -> None:
    page = (ROOT / "docs/teaching/labs.md").read_text(encoding="utf-8")
    hours = [*map(int, re.findall(r"\| (\d+)(?:, \w+)? \|$", page, re.MULTILINE))]
    assert f"({min(hours)} to {max(hours)} hours each)" in README


def test_each_report_has_its_published_duration() -> None:
    timed = {name or "comparison" for _, name, _ in TIMED_COMMAND.findall(README)}
    assert timed == {"quick", "comparison", "failover", "conflicts"}


@pytest.mark.long
def test_the_scaling_result_names_the_cpu_share_of_its_experiment() -> None:
    cases = [c for c in plan_suite(shipped_suite("comparison")) if c.id.startswith("scaling.")]
    assert {f"{100 * case.scenario.plan.cpu_share:g} %" for case in cases} == {SCALING_SHARE}


@pytest.mark.long
def test_the_picture_shows_the_run_of_its_command() -> None:
    guide = (ROOT / "docs/guide/getting-started.md").read_text(encoding="utf-8")
    assert FAILOVER_PICTURE.name in guide.partition(f"replication simulate {SCENARIO}\n")[2]
    is_current = FAILOVER_PICTURE.read_text(encoding="utf-8") == failover_svg(simulate_failover())
    assert is_current, "draw it again: uv run python -m tests.support.published_failover"


def test_the_source_map_names_folders_that_exist() -> None:
    folders = re.findall(r"`([\w/]+/)`", README)
    assert "leaderless/dynamo/" in folders
    assert [folder for folder in folders if not (ROOT / folder).is_dir()] == []
