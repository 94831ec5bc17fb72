"""The real command line accepts every command of every page, and the tutorial's commands run."""

import inspect
import os
import subprocess
import sys
from pathlib import Path

import pytest

from replication.addons.record.manual.options import commands
from tests.support.page_commands import block_commands
from tests.support.page_examples import rejected
from tests.support.page_outputs import OUTPUT
from tests.support.pages import DOCS, all_pages, page_id, website_pages
from tests.support.paths import ROOT


@pytest.fixture
def empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.long
@pytest.mark.usefixtures("empty_folder")
@pytest.mark.parametrize("page", all_pages(), ids=page_id)
def test_every_command_of_a_page_parses(page: Path) -> None:
    text = page.read_text(encoding="utf-8")
    if page.name == "CHANGELOG.md":
        text = text.split("\n## ")[1]  # earlier releases had other commands
    assert rejected(text) == []


@pytest.mark.long
@pytest.mark.usefixtures("empty_folder")
@pytest.mark.needs("linux")
def test_every_command_that_only_the_website_has_parses() -> None:
    for name, text in website_pages().items():
        source = ROOT / ("README.md" if name == "index.md" else name)
        if not source.exists() or "<!-- website:" in source.read_text(encoding="utf-8"):
            assert rejected(text) == [], name


@pytest.mark.long
@pytest.mark.usefixtures("empty_folder")
def test_every_example_in_the_help_of_a_command_parses() -> None:
    for path, context in commands():
        paragraphs = inspect.cleandoc(context.command.help or "").split("\n\n")
        pieces = [f"```\n{text[2:]}\n```" if text[:1] == "\b" else text for text in paragraphs]
        assert rejected("\n\n".join(pieces)) == [], path


@pytest.mark.usefixtures("empty_folder")
@pytest.mark.parametrize(
    "text",
    [
        "```\nreplication simulate --wrong\n```",
        "```sh\n$ replication simulate no-such-scenario\n```",
        "```\nreplication run steady --seed 1\\nreplication run steady --seed 2\n```",
        "```\ncd lab && uv run --group test replication simulate --wrong\n```",
        "```\nreplication scenarios && uv run replication wrong\n```",
        "```\nreplication simulate \\\n  --wrong\n```",
        "```\nreplication show\n```",
        "1. Run:\n\n   ```\n   replication wrong\n   ```",
        "Run:\n\n    replication lab check --wrong\n",
        "Run `replication simulate\n--wrong` now.",
    ],
)
def test_a_wrong_command_is_noticed(text: str) -> None:
    assert len(rejected(text)) == 1


# The tutorial.

# test_outputs.py executes the commands whose output the page shows.
TUTORIAL = block_commands(OUTPUT.sub("", (DOCS / "guide/getting-started.md").read_text("utf-8")))
# The first word of the commands that each test executes. The gate itself runs `compare quick`.
SIMULATIONS, CLUSTER = {"simulate"}, {"up", "status", "kv", "fault", "down"}
PROGRAM = [sys.executable, "-m", "replication"]
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(ROOT), "BROWSER": "true"}


def tutorial_commands(*names: str) -> list[list[str]]:
    return [command for command in TUTORIAL if command[0] in names]


def execute(command: list[str], folder: Path, exit_code: int = 0) -> str:
    done = subprocess.run(
        [*PROGRAM, *command], cwd=folder, env=ENVIRONMENT, capture_output=True, encoding="utf-8"
    )
    assert done.returncode == exit_code, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def test_every_command_of_the_tutorial_is_executed() -> None:
    executed = tutorial_commands(*SIMULATIONS, *CLUSTER, "live", "lab")
    assert [command for command in TUTORIAL if command not in executed] == [["compare", "quick"]]


@pytest.mark.long
@pytest.mark.core_cases("simulate leader-crash --leader like:postgresql")
@pytest.mark.parametrize("command", tutorial_commands(*SIMULATIONS), ids=" ".join)
def test_the_tutorials_simulations_pass(command: list[str], tmp_path: Path) -> None:
    execute(command, tmp_path)
    assert (tmp_path / "runs/latest/report.html").is_file()


@pytest.mark.long
@pytest.mark.processes
def test_the_tutorials_cluster_keeps_its_value_when_the_leader_is_killed(tmp_path: Path) -> None:
    *steps, down = tutorial_commands(*CLUSTER)
    try:
        outputs = [execute(command, tmp_path) for command in steps]
    finally:
        execute(down, tmp_path)
    assert "blue" in outputs[-1]


@pytest.mark.long
def test_the_tutorials_live_page_is_served(tmp_path: Path) -> None:
    [command] = tutorial_commands("live")
    with subprocess.Popen(
        [*PROGRAM, *command],
        cwd=tmp_path,
        env=ENVIRONMENT,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
    ) as server:
        try:
            assert any("http://" in line for line in server.stdout or ())
        finally:
            server.terminate()


@pytest.mark.long
def test_the_tutorials_lab_starts_and_its_starter_code_fails_the_check(tmp_path: Path) -> None:
    start, check = tutorial_commands("lab")
    execute(start, tmp_path)
    execute(check, tmp_path / start[-1], exit_code=1)
