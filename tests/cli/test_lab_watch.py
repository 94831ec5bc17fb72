"""``replication lab watch``: a student's protocol, one moment before its wrong answer."""

import json
import re
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

import pytest
from click.testing import CliRunner

from replication.cli import main
from tests.support.paths import TESTS

LAB = TESTS / "lab/solutions" / "05-quorums"
REPLICATION = Path(sys.executable).with_name("replication")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A lab in which a write is acknowledged as soon as one replica has it.

    With this student's seed, all replicas have replaced that write before the stale read ends.
    """
    start = ["lab", "start", "5", str(tmp_path / "quorums"), "--student", "guest-9e262e"]
    begun = CliRunner().invoke(main, start)
    assert begun.exit_code == 0, begun.output
    text = (LAB / "solution.py").read_text()
    for old, new in tomllib.loads((LAB / "bad.toml").read_text())["one_is_enough"]["edits"]:
        text = text.replace(old, new)
    (tmp_path / "quorums" / "quorum.py").write_text(text)
    return tmp_path / "quorums"


@pytest.fixture
def page(folder: Path) -> Iterator[Request]:
    """What to ask the engine of the page with."""
    command = [str(REPLICATION), "lab", "watch", "2", "--no-browser"]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None, "it is a pipe"
        try:
            lines = (process.stdout.readline(), process.stdout.readline())
            found = re.match(r"(http://.*/)\?key=(\S+)", lines[1])
            assert found, lines
            yield Request(f"{found[1]}engine", headers={"X-Key": found[2], "X-Page": "one"})
        finally:
            process.terminate()


def ask(page: Request, question: dict[str, Any]) -> dict[str, Any]:
    page.data = json.dumps(question).encode()
    with urlopen(page, timeout=120) as reply:
        answer: dict[str, Any] = json.load(reply)
    return answer


@pytest.mark.long
def test_the_page_begins_before_the_wrong_answer(page: Request) -> None:
    opened = ask(page, {"open": {}})
    assert [*opened["systems"]] == ["leaderless"]
    facts = opened["sides"]["leaderless"]
    past = [each for each in facts if each.get("kind") == "stale_read"]
    *steps, before, wrong = opened["moments"]
    assert steps[0][0] < opened["begin"] == before[0] < wrong[0]
    assert "after" in wrong[1]
    assert any(opened["begin"] < each["t"] < wrong[0] for each in past)

    # A replica shows its fields, and a message its name.
    fields = [each for each in facts if each["f"] == "fields" and each["n"] == wrong[4]]
    assert {name.partition("[")[0] for name, _ in fields[-1]["fields"]} >= {"values", "waiting"}
    between = [each for each in opened["matters"] if each[0][0] == each[1][0] == "n"]
    ends = next(each for each in between if each[3])
    sent = [each for each in facts if each["f"] == "sent" and each["at"]]
    ways = [each for each in sent if [each["source"], each["to"]] == ends[:2]]
    one = min(ways, key=lambda each: abs(each["at"] - ends[3]))
    assert abs(one["at"] - ends[3]) < 500_000
    assert any(each.get("called") for each in sent)

    # Without that message things go another way.
    drop = [one["t"] - 20_000_000, ["drop", "leaderless", one["number"]]]
    other = ask(page, {"open": {"log": [drop], "until": wrong[0]}})
    assert "changed" in other["moments"][-1][1]


@pytest.mark.long
def test_what_passes_or_has_no_run_cannot_be_watched(folder: Path) -> None:
    for part, words in (("1", "part 1 passes"), ("9", "no part 9")):
        done = CliRunner().invoke(main, ["lab", "watch", part, str(folder)])
        assert (done.exit_code, words in done.output) == (2, True), done.output
