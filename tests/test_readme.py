"""The README's examples run as they are printed, and its results have the reports' wording.

``.ci/run`` runs the two commands at the top. ``tests/test_docs.py`` parses all other commands.
"""

import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from replication.cli import main
from tests.support.harness.suites import shipped_suite
from tests.support.labs import LABS, read_solution
from tests.support.paths import ROOT
from tests.support.published import PUBLISH_QUICK, read_stored
from tests.support.published_failover import (
    FAILOVER_PICTURE,
    SCENARIO,
    failover_svg,
    simulate_failover,
)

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


def succeed(line: str) -> str:
    result = run(line)
    assert result.exit_code == 0, result.output
    return result.stdout


@pytest.fixture(autouse=True)
def empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.long
@pytest.mark.core_cases("simulate")
@pytest.mark.parametrize("verb", ["simulate", pytest.param("compare", marks=pytest.mark.processes)])
def test_the_scenario_shows_the_outage_that_it_asks_about(verb: str) -> None:
    Path("mine.toml").write_text(example("toml"), encoding="utf-8")
    result = run(command(f"{verb} mine.toml"))
    # On a busy machine, the verdict of real processes is unknown.
    assert result.exit_code in ((0, 3) if verb == "compare" else (0,)), result.output
    assert "write outage" in result.stdout
    assert Path("runs/latest/report.html").is_file()


@pytest.mark.long
def test_the_lab_fails_with_its_starter_and_passes_with_a_solution() -> None:
    succeed(command("lab start"))
    starter = run(command("lab check"))
    assert starter.exit_code == 1
    assert "Hint:" in starter.stdout
    [lab] = (lab for lab in LABS if lab.file == "quorum.py")
    Path("quorums", lab.file).write_text(read_solution(lab), encoding="utf-8")
    succeed(command("lab check"))


@pytest.mark.long
@pytest.mark.processes
@pytest.mark.parametrize("system", ["raft", "dynamo", "epaxos"])
def test_the_client_prints_what_its_comment_says(
    system: str, capsys: pytest.CaptureFixture[str]
) -> None:
    # Port 7000 may be in use here, so the cluster chooses its own.
    output = succeed(command("up raft --port 7000").replace("raft --port 7000", system))
    try:
        address = re.findall(r"127\.0\.0\.1:\d+", output)[0]
        exec(example("python").replace("127.0.0.1:7000", address), {})
    finally:
        succeed(command("down"))
    assert capsys.readouterr().out == example("python").rpartition("# ")[2]


@pytest.mark.long
def test_the_picture_shows_the_run_of_its_command() -> None:
    assert command(f"simulate {SCENARIO}").split()[2:] == [SCENARIO]
    is_current = FAILOVER_PICTURE.read_text(encoding="utf-8") == failover_svg(simulate_failover())
    assert is_current, "draw it again: uv run python -m tests.support.published_failover"


def test_the_source_map_names_folders_that_exist() -> None:
    folders = re.findall(r"`([\w/]+/)`", README)
    assert "leaderless/dynamo/" in folders
    assert [folder for folder in folders if not (ROOT / folder).is_dir()] == []


def pattern(text: str) -> str:
    """Return a regular expression for a suite's text, with any value for each reference."""
    return ".+?".join(map(re.escape, re.split(r"\{[^{}]*\}", " ".join(text.split()))))


def test_the_published_conclusions_have_the_current_wording_of_the_comparison() -> None:
    stored = read_stored()
    conclusions = {f"**{each.topic}**": each for each in shipped_suite("comparison").conclusion}
    for line in stored["answer"]:
        [(topic, conclusion)] = (item for item in conclusions.items() if line.startswith(item[0]))
        clauses = "".join(f"( {pattern(clause.text)})?" for clause in conclusion.clause)
        # A conclusion without clauses ends with the source of its figures.
        ending = clauses or r" \(measured, medians of \d+ runs\)"
        assert re.fullmatch(f" {pattern(conclusion.text)}{ending}", line.removeprefix(topic)), line


def test_the_published_table_has_the_current_rows_and_sentences_of_the_quick_suite() -> None:
    quick, printed = shipped_suite("quick"), " ".join(" ".join(read_stored()["quick"]).split())
    advice = f"publish the table again, on an idle machine: {PUBLISH_QUICK}"
    # One expression for all texts would backtrack for minutes if the last one differs.
    for text in (*(row.label for row in quick.figure.row), quick.figure.caption):
        found = re.search(pattern(text), printed)
        assert found, advice
        printed = printed[found.end() :]
    sentences = ""
    for conclusion in quick.conclusion:
        sentences += " " + pattern(f"{conclusion.topic} {conclusion.text}")
        sentences += "".join(f"( {pattern(clause.text)})?" for clause in conclusion.clause)
    is_current = re.fullmatch(sentences, printed) is not None
    assert is_current, advice
