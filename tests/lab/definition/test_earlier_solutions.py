"""Lab 10 finds a student's solutions to labs 3 and 5, and runs them side by side."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.lab.definition.courses import find_lab, open_course
from replication.lab.grading.unpacking import unpack
from tests.support.labs import read_solution

LOG, QUORUMS = find_lab("3"), find_lab("5")


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def start(*arguments: str) -> str:
    result = CliRunner().invoke(main, ["lab", "start", *arguments])
    assert result.exit_code == 0, result.output
    return result.output


def solve(lab, folder: str, *options: str) -> None:
    start(lab.name, folder, *options)
    Path(folder, lab.file).write_text(read_solution(lab), encoding="utf-8")


def copies(folder: str = "choose") -> list[str]:
    return sorted(path.name for path in Path(folder).glob("*.py"))


@pytest.mark.long
@pytest.mark.parametrize("options", [(), ("--student", "ada")], ids=["guest", "ada"])
@pytest.mark.parametrize("parent", [".", "my labs"])
def test_start_copies_both_solutions(parent: str, options: tuple[str, ...]) -> None:
    solve(LOG, f"{parent}/raft", *options)
    solve(QUORUMS, "quorums", *options)
    start("10", f"{parent}/choose", *options)
    for lab in (LOG, QUORUMS):
        assert Path(parent, "choose", lab.file).read_text(encoding="utf-8") == read_solution(lab)


def test_start_copies_no_starter_and_no_work_of_another_student() -> None:
    start("3", "--student", "ada")
    solve(QUORUMS, "quorums", "--student", "bob")
    output = start("10", "--student", "ada")
    assert copies() == []
    assert "no log.py" in output
    assert "no quorum.py" in output


def test_start_lets_the_student_choose_between_two_solutions() -> None:
    solve(LOG, "first")
    solve(LOG, "second")
    output = start("10")
    assert copies() == []
    assert str(Path("first/log.py")) in output
    assert str(Path("second/log.py")) in output


def test_start_keeps_an_existing_file_and_skips_a_damaged_lab() -> None:
    solve(LOG, "log")
    solve(QUORUMS, "quorums")
    solve(QUORUMS, "damaged")
    Path("damaged/lab.lock").write_text("lab = ")
    Path("choose").mkdir()
    Path("choose/log.py").write_text("mine")
    start("10")
    assert Path("choose/log.py").read_text() == "mine"
    assert copies() == ["log.py", "quorum.py"]


def test_a_coding_lab_looks_for_no_solution() -> None:
    solve(QUORUMS, "quorums")
    assert "solution" not in start("5", "again")
    assert Path("again/quorum.py").read_text(encoding="utf-8") == QUORUMS.starter_text()


def test_the_whole_folder_with_its_copies_can_be_handed_in() -> None:
    solve(LOG, "log")
    solve(QUORUMS, "quorums")
    start("10")
    hand_in = unpack(Path("choose"), Path("unpacked"), open_course(None))
    assert (hand_in.problem, hand_in.unused) == ("", [])
    for name in ("lab.lock", "answers.toml"):
        assert Path("unpacked", name).read_bytes() == Path("choose", name).read_bytes()


@pytest.mark.long
def test_the_command_of_the_sheet_compares_the_solutions_and_blames_neither() -> None:
    for lab in (LOG, QUORUMS):
        solve(lab, lab.name, "--student", "ada")
    start("10", "--student", "ada")
    sheet = Path("choose/README.md").read_text(encoding="utf-8")
    [arguments] = re.findall(r"replication (simulate .*:backend)", sheet)
    command = [sys.executable, "-m", "replication", *shlex.split(arguments), "--workers=1"]
    done = subprocess.run(command, cwd="choose", capture_output=True, encoding="utf-8")
    assert done.returncode == 0, done.stdout + done.stderr
    # The table has a figure of both protocols for each guess.
    for row in (
        r"  in a region far from the leader +\d+ ms +\d+ ms",
        r"Node crashes: .* \d+ ms +none",
        r"Node's network is slow: .* \d{3} ms +\d\.\d ms",
        r"Node is isolated: its clients can write +no +(no|some keys)",
        r"  stale reads +none +none",
        r"Clients update the same keys: lost updates +[\d.]+ % +[\d.]+ %",
    ):
        assert re.search(f"\n{row}\n", done.stdout), done.stdout
    assert "no effect" not in done.stderr
    [page] = Path("choose/runs").glob("2*/report.html")
    report = " ".join(page.read_text(encoding="utf-8").split())
    assert "The remote clients are in eu-west, and the leader is in us-east." in report
