"""Ordinary Python keeps its points, and a common bug gets a message that is true of the code."""

import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from replication.cli import main
from replication.lab.checking import graded_parts
from replication.lab.checking.diagnosis import (
    DEPOSED_HINT,
    LEADER_TIMEOUT_HINT,
    OWN_HEARTBEAT_HINT,
)
from replication.lab.checking.graded_parts import check_lab, failure_reasons, read_source
from replication.lab.definition.catalogue import COMMON_SEED, Lab, Part, Question, Task
from replication.lab.definition.courses import find_lab
from replication.lab.definition.sheets import render_sheet
from replication.lab.questions.experiments import graded_runs
from replication.lab.student_code.rules import MESSAGES_RULE, RULE_PREFIX, STANDARD_MODULES
from replication.lab.student_code.sandboxed_runs import PRINTED_MAX, OutputBuffer, Source
from tests.support.labs import CODING_LABS, LABS, apply_edits, known_bugs, read_solution

ELECTION, LOG, QUORUMS = map(find_lab, ("election", "log", "quorums"))
IMPORT = "from replication.replica import"
VOTE = 'grants its vote for this term."""\n\n    term: int\n'
START = "    def start(self):\n"


def edited(lab: Lab, *edits: tuple[str, str]) -> Source:
    return Source(lab.file, apply_edits(read_solution(lab), edits))


def check(lab: Lab, source: Source, folder: Path, **options):
    (folder / lab.file).write_text(source.text)
    return check_lab(lab, Task(lab.name, "ada"), folder, **options)


def only_scripts(lab: Lab) -> Lab:
    parts = [replace(part, scenario="", swarm="", rule="", schedules=None) for part in lab.part]
    return replace(lab, part=tuple(part for part in parts if part.script))


@pytest.mark.long
def test_floats_enums_logging_and_a_vote_for_oneself_pass_each_kind_of_check() -> None:
    header = """from __future__ import annotations
import logging
from enum import StrEnum
Role = StrEnum("Role", "FOLLOWER CANDIDATE")
log = logging.getLogger("election")
log.addHandler(logging.StreamHandler())
"""
    source = edited(
        ELECTION,
        (IMPORT, header + IMPORT),
        (START, f"{START}        log.warning('%d handlers', len(log.handlers))\n"),
        ("randint(300, 600)", "uniform(300, 600)"),
        ("HEARTBEAT = 50 * MS", "HEARTBEAT = 50e6"),
        ('"candidate"', "Role.CANDIDATE"),
        ("self.become(role, term)", "self.become(role, term, None)"),
        ("self.votes = {self.me}", "self.votes = set()"),
        (
            "self.peers:\n            self.send(peer, Ask",
            "self.members:\n            self.send(peer, Ask",
        ),
    )
    printed = []
    steady, _, script, random = ELECTION.part
    random = replace(random, schedules=replace(random.schedules, count=3))
    assert graded_parts.run_simulation(ELECTION, steady, source, 1, printed.append) is None
    assert graded_parts.run_script(ELECTION, script, source) is None
    assert graded_parts.run_schedules(ELECTION, random, source, COMMON_SEED) is None
    assert set("".join(printed).splitlines()) == {"1 handlers"}


def test_each_listed_module_can_be_imported_in_the_sandbox(tmp_path: Path) -> None:
    imports = f"import {', '.join(STANDARD_MODULES)}\nfrom replication import replica\n"
    source = edited(QUORUMS, (IMPORT, imports + IMPORT))
    assert check(only_scripts(QUORUMS), source, tmp_path, only=2)[1].failure is None


@pytest.mark.parametrize(
    ("code", "advice", "rule"),
    [
        ("import random", "use self.random", "Imports"),
        ("from os import path", "import os is not allowed", "Imports"),
        ("import math; math.votes = {}", "keep state on self", "State"),
    ],
)
def test_forbidden_code_names_its_line_and_a_rule_of_the_sheet(code, advice, rule, tmp_path):
    (tmp_path / "quorum.py").write_text(f"\n{code}")
    [error] = read_source(tmp_path / "quorum.py")[1]
    assert error.startswith("quorum.py, line 2: ")
    assert advice in error
    assert f"{RULE_PREFIX} {rule.lower()}" in error
    assert f"- **{rule}.**" in render_sheet(QUORUMS)


def test_long_output_keeps_its_end() -> None:
    buffer, lines = OutputBuffer(), [f"{number:99}\n" for number in range(PRINTED_MAX // 20)]
    buffer.writelines(lines)
    assert [buffer.take(), buffer.take()] == ["".join(lines)[-PRINTED_MAX:], ""]


COUNT = "case Vote() if"
DENY = "case Ask():\n                self.send(sender, {})\n            " + COUNT


@pytest.mark.parametrize(
    ("edits", "observed"),
    [
        (
            [
                (VOTE, f"{VOTE}    granted: bool = True\n"),
                (COUNT, DENY.format("Vote(self.term, False)") + " message.granted and"),
            ],
            "election.py, line 18: Vote has the added field granted",
        ),
        (
            [
                (VOTE, f"{VOTE}\nclass Deny(Record):\n    term: int\n"),
                (COUNT, DENY.format("Deny(self.term)")),
            ],
            "n1 sent Deny, which the starter does not define",
        ),
        ([("Heartbeat", "Ping")], "your code cannot read the starter's Heartbeat"),
    ],
    ids=["field", "message", "name"],
)
def test_changed_message_is_reported_as_the_broken_rule(edits, observed, tmp_path: Path) -> None:
    [result] = check(only_scripts(ELECTION), edited(ELECTION, *edits), tmp_path)
    [reason] = failure_reasons(result)
    assert reason.startswith(observed)
    assert reason.endswith(MESSAGES_RULE)


@pytest.mark.long
def test_added_field_that_no_check_needs_costs_nothing(tmp_path: Path) -> None:
    source = edited(ELECTION, (VOTE, f'{VOTE}    voter: str = ""\n'))
    assert check(only_scripts(ELECTION), source, tmp_path)[0].failure is None


@pytest.mark.long
@pytest.mark.parametrize(
    ("old", "new", "observed", "hint"),
    [
        (
            'self.stop_timer("election")',
            "pass",
            "started the election of term",
            LEADER_TIMEOUT_HINT,
        ),
        (
            "self.peers:\n            self.send(peer, Heartbeat",
            "self.members:\n            self.send(peer, Heartbeat",
            "became its own follower",
            OWN_HEARTBEAT_HINT,
        ),
    ],
    ids=["timer", "heartbeat"],
)
def test_leader_that_gives_up_its_role_is_named(old, new, observed, hint, tmp_path: Path) -> None:
    [result, *_] = check(ELECTION, edited(ELECTION, (old, new)), tmp_path)
    _, cause, guess = failure_reasons(result)
    assert observed in cause
    assert guess == f"Hint: {graded_parts.GUESS} {hint}"


def test_heartbeat_without_the_consistency_check_is_not_blamed_on_truncation() -> None:
    skip = """            case Append() if not message.entries:
                self.apply(min(message.commit_index, len(self.log) - 1))
"""
    source = edited(LOG, ("            case Append():\n", f"{skip}            case Append():\n"))
    assert graded_parts.run_script(LOG, LOG.part[4], source).hint.startswith(
        "A heartbeat is an Append"
    )


@pytest.mark.long
def test_failed_simulation_refers_to_the_part_that_names_the_bug(tmp_path: Path) -> None:
    bug = next(bug for bug in known_bugs() if bug.name == "answers_for_another_entry")
    lab = replace(LOG, part=(LOG.part[3], LOG.part[2], only_scripts(LOG).part[1]))
    _, simulated, scripted = check(lab, edited(LOG, *bug.edits), tmp_path, seed=33)
    assert bug.reason in scripted.failure.message
    assert (simulated.failure.witness_hint, simulated.simpler_part) == (DEPOSED_HINT, 3)


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "edit"),
    [
        ("write", ("request, {self.me}, None", "request, set(), None")),
        ("read", ("request, {self.me}, self.values", "request, set(), self.values")),
    ],
)
def test_quorum_that_is_too_large_fails(kind, edit, tmp_path: Path) -> None:
    lab, source = only_scripts(QUORUMS), edited(QUORUMS, edit)
    assert f"n1 coordinated a {kind}" in check(lab, source, tmp_path, only=2)[1].failure.message


def test_twist_may_say_which_replicas_form_a_quorum(tmp_path: Path) -> None:
    source = edited(QUORUMS, ("len(heard) >= quorum", 'len(heard) >= quorum and "n2" in heard'))
    assert check(only_scripts(QUORUMS), source, tmp_path, only=2)[1].failure is None


@pytest.mark.long
@pytest.mark.parametrize(
    "lab", [lab for lab in LABS if "answers.toml" in lab.files], ids=lambda lab: lab.name
)
def test_suggested_runs_are_those_of_the_sheet(lab: Lab) -> None:
    for student in ("ada", "bob", "cy"):
        assigned = Task(lab.name, student).assigned(lab)
        sheet = render_sheet(assigned)
        commands = re.findall(r"replication simulate (.*) --seed {seed}(?: --brief)?\n", sheet)
        for part in assigned.part:
            assert {*map(shlex.join, graded_runs(assigned, part, Path()))} <= {*commands}


def test_suggested_run_includes_the_side_that_selects_the_crashed_node() -> None:
    part = Part("p", 1, question=(Question("q", "leader-crash", "leaderless", "write-outage"),))
    assert graded_runs(replace(LABS[0], part=(part,)), part, Path()) == [("leader-crash",)]


def test_check_suggests_a_run_that_works_from_its_directory(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    CliRunner().invoke(main, ["lab", "start", "6", "my lab", "--student", "ada"])
    output = CliRunner().invoke(main, ["lab", "check", "my lab", "--part", "1"]).output
    assert re.search(r"""Run: replication simulate ['"]my lab/table.toml['"] --side""", output)


@pytest.mark.parametrize("lab", CODING_LABS, ids=lambda lab: lab.name)
def test_sheet_has_the_rules_after_the_task_and_the_system_model_last(lab: Lab) -> None:
    sheet = render_sheet(lab)
    headings = re.findall(r"^## (.*)", sheet, re.MULTILINE)
    assert headings[:3] == ["What to do", "Rules", "The faults that matter"]
    assert headings[-2:] == ["API reference", "The system model"]
    assert all(f"`{module}`" in sheet for module in STANDARD_MODULES)


def test_sheet_that_does_not_place_the_rules_gets_them_appended(tmp_path) -> None:
    (tmp_path / "README.md").write_text("{{ system_model }}\n\n{{ checks }}")
    sheet = render_sheet(replace(QUORUMS, folders=(tmp_path, *QUORUMS.folders)))
    headings = re.findall(r"^## (.*)", sheet, re.MULTILINE)
    assert headings == ["The system model", "Check it", "Rules", "API reference"]
