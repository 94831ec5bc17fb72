"""``replication lab watch``: replays a student's protocol just before its incorrect response."""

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

from replication.addons.live.failure_replay import load_failure
from replication.addons.live.observations import colour_name_of_write, key_label
from replication.cli import main
from replication.lab.checking.graded_parts import check_lab
from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import read_course
from replication.lab.definition.handout import write_new_course
from tests.support.paths import TESTS

LAB = TESTS / "lab/solutions" / "05-quorums"
REPLICATION = Path(sys.executable).with_name("replication")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A lab in which a write is acknowledged as soon as one replica has it.

    With this student's seed, all replicas have replaced that write before the stale read ends.
    """
    start = ["lab", "start", "5", str(tmp_path / "quorums"), "--student", "guest-9e262e"]
    started = CliRunner().invoke(main, start)
    assert started.exit_code == 0, started.output
    text = (LAB / "solution.py").read_text()
    for old, new in tomllib.loads((LAB / "bad.toml").read_text())["one_is_enough"]["edits"]:
        text = text.replace(old, new)
    (tmp_path / "quorums" / "quorum.py").write_text(text)
    return tmp_path / "quorums"


@pytest.fixture
def page(folder: Path) -> Iterator[Request]:
    """Start ``lab watch``; return a request template for its engine."""
    command = [str(REPLICATION), "lab", "watch", "2", "--no-browser"]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None, "stdout is a pipe"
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
def test_page_starts_before_the_incorrect_response(page: Request) -> None:
    opened = ask(page, {"open": {}})
    assert [*opened["systems"]] == ["leaderless"]
    facts = opened["sides"]["leaderless"]
    stale_reads = [fact for fact in facts if fact.get("kind") == "stale_read"]
    *steps, before, wrong, changed = opened["moments"]
    assert steps[0]["at_ns"] < opened["begin"] == before["at_ns"] < wrong["at_ns"]
    assert "after" in wrong["say"]
    assert any(opened["begin"] < fact["t"] < wrong["at_ns"] for fact in stale_reads)

    # A replica shows its fields, and a message its name.
    fields = [fact for fact in facts if fact["f"] == "fields" and fact["n"] == wrong["node"]]
    assert {name.partition("[")[0] for name, _ in fields[-1]["fields"]} >= {"values", "waiting"}
    between = [arrow for arrow in opened["matters"] if arrow[0][0] == arrow[1][0] == "n"]
    ends = next(arrow for arrow in between if arrow[3])
    sent = [fact for fact in facts if fact["f"] == "sent" and fact["at"]]
    ways = [fact for fact in sent if [fact["source"], fact["to"]] == ends[:2]]
    one = min(ways, key=lambda fact: abs(fact["at"] - ends[3]))
    assert abs(one["at"] - ends[3]) < 500_000
    assert any(fact.get("called") for fact in sent)

    # Dropping that message changes the run, and ends the captions of the trace.
    drop = [one["t"] - 20_000_000, ["drop", "leaderless", one["number"]]]
    other = ask(page, {"open": {"log": [drop], "until": wrong["at_ns"]}})
    again = [fact for fact in other["sides"]["leaderless"] if fact.get("number") == one["number"]]
    assert [fact["at"] for fact in again if fact["f"] == "sent"] == [None]
    assert (wrong["conditions"], changed["conditions"]) == ({"changed": False}, {"changed": True})


@pytest.mark.long
def test_passing_or_unknown_part_cannot_be_watched(folder: Path) -> None:
    for part, message in (("1", "part 1 passes"), ("9", "no part 9")):
        done = CliRunner().invoke(main, ["lab", "watch", part, str(folder)])
        assert (done.exit_code, message in done.output) == (2, True), done.output


@pytest.mark.long
def test_the_replay_names_the_key_and_the_write_of_the_failure(tmp_path: Path) -> None:
    write_new_course(tmp_path / "c")
    lab = read_course(tmp_path / "c").find("11")
    (tmp_path / lab.file).write_text(lab.starter_text())
    [result, *_] = check_lab(lab, Task(lab.name, "ada"), tmp_path, only=1)
    failure = load_failure(lab, result, tmp_path)
    sides = failure.replay([], 0).facts()
    shown = failure.playback_fields(sides)
    key = failure.trace.key
    [write] = [write for write, kind in failure.trace.versions.items() if kind == "missed"]
    assert (key in failure.message, write in failure.message) == (True, True)
    *_, first, last, _ = shown["moments"]
    for moment in (first, last):
        assert key in moment["say"]
        assert f"{write} ({colour_name_of_write(write)})" in moment["say"]
    events = [fact for fact in sides["leaderless"] if fact["f"] == "event"]
    assert {event.get("key") for event in events} <= {None, "", key_label(key)}
