"""The scheduler uses each freedom of the system model, and no check requires more than it says."""

from pathlib import Path
from random import Random
from typing import get_args

import pytest
from google.protobuf.wrappers_pb2 import BytesValue
from msgspec.structs import replace

from replication.errors import NotLeader
from replication.lab.checking import graded_parts
from replication.lab.checking.explanation import explain_failure
from replication.lab.checking.schedule_search import Search
from replication.lab.crash_points import crash_points
from replication.lab.definition.catalogue import COMMON_SEED, Lab, Task
from replication.lab.definition.courses import find_lab
from replication.lab.definition.sheets import render_sheet
from replication.lab.student_code.sandboxed_runs import Source
from replication.lab.system_model import RULES, Freedom, Model
from replication.protocol import Persist, Put, Reply, Send
from tests.support.labs import (
    CODING_LABS,
    KnownBug,
    apply_edits,
    failures,
    known_bugs,
    read_solution,
)

SUBCLASS = """
class Changed(backend.create.replica):
    def send(self, *arguments):
        super().send(*arguments)
        self.after_output()

    def answer(self, *arguments, **options):
        super().answer(*arguments, **options)
        self.after_output()

    def after_output(self):
        {}


backend = make(Changed)
"""
SLOW = """
class Slow(backend.create.replica):
    def start(self):
        self.delayed = []
        super().start()

    def answer(self, *arguments, **options):
        if not self.delayed:
            self.set_timer("respond", 80_000_000)
        self.delayed.append((arguments, options))

    def on_timer(self, timer):
        if timer != "respond":
            super().on_timer(timer)
            return
        for arguments, options in self.delayed:
            super().answer(*arguments, **options)
        self.delayed = []


backend = make(Slow)
"""
WRITES_LAST = "self._Replica__runtime.effects.sort(key=lambda e: type(e).__name__ == 'Persist')"
NEEDLESS_WRITE = "self.disk['unused'] = 0; del self.disk['unused']"
each_lab = pytest.mark.parametrize("lab", CODING_LABS, ids=lambda lab: lab.name)


def test_crash_points_lie_between_an_output_and_the_next_writes() -> None:
    a, b, c = (Persist([Put("disk", key, b"")]) for key in (b"a", b"b", b"c"))
    send, reply = Send("n2", BytesValue(value=b"\x81\xa4type\xa4Vote")), Reply(1, NotLeader("", 0))
    assert crash_points([a, b, send, reply]) == []
    assert crash_points([a, send, b, c, send, reply, a]) == [
        (2, "between sending Vote to n2 and writing 'b' and 'c' to disk"),
        (6, "between answering a client and writing 'a' to disk"),
    ]


@pytest.mark.long
@pytest.mark.core_cases("05-quorums")
@each_lab
def test_solution_fails_if_each_step_writes_to_disk_last(lab: Lab) -> None:
    text = read_solution(lab) + SUBCLASS.format(WRITES_LAST)
    _, failure = next(failures(lab, text, Task(lab.name), ("script", "schedules")))
    assert "had crashed between" in failure.message


@pytest.mark.long
@pytest.mark.core_cases("05-quorums")
@each_lab
def test_solution_passes_with_a_crash_after_any_output(lab: Lab) -> None:
    text = read_solution(lab) + SUBCLASS.format(NEEDLESS_WRITE)
    found = failures(lab, text, Task(lab.name), ("script", "schedules"))
    assert [failure.message for _, failure in found] == []


@pytest.mark.long
@pytest.mark.core_cases("08-repair")
@each_lab
def test_solution_passes_if_it_delays_each_response(lab: Lab) -> None:
    found = failures(lab, read_solution(lab) + SLOW, Task(lab.name), ("script", "schedules"))
    assert [failure.message for _, failure in found] == []


# The reference solution of lab 4 is safe only because that lab assumes equal clock rates.
DEPENDENT_BUGS = {bug.freedom: bug for bug in known_bugs() if bug.freedom} | {
    "clock-rates": KnownBug(find_lab("primary"), "reference", 4, [], "a lease", "")
}


def test_each_freedom_has_a_rule_and_a_solution_that_depends_on_it() -> None:
    assert [rule.name for rule in RULES] == [*get_args(Freedom)]
    assert DEPENDENT_BUGS.keys() == {*get_args(Freedom)}


def explore(bug: KnownBug, assumes: set[str]):
    lab = replace(bug.lab, model=replace(bug.lab.model, assumes=tuple(assumes)))
    source = Source(lab.file, apply_edits(read_solution(lab), bug.edits))
    return graded_parts.run_schedules(lab, lab.part[-1], source, COMMON_SEED)


@pytest.mark.long
@pytest.mark.parametrize("freedom", get_args(Freedom))
def test_schedules_catch_a_solution_that_is_unsafe_under_one_freedom(freedom: str) -> None:
    bug = DEPENDENT_BUGS[freedom]
    failure = explore(bug, {*bug.lab.model.assumes} - {freedom})
    assert failure is not None
    assert freedom in failure.schedule.freedoms


@pytest.mark.long
@pytest.mark.core_cases("loss", "repeated-values")
@pytest.mark.parametrize("freedom", get_args(Freedom))
def test_that_solution_passes_if_the_lab_assumes_the_freedom_away(freedom: str) -> None:
    bug = DEPENDENT_BUGS[freedom]
    failure = explore(bug, {*bug.lab.model.assumes, freedom})
    assert failure is None, failure.message


def test_a_schedule_has_a_random_subset_of_the_allowed_freedoms() -> None:
    model, rng = Model(assumes=("pauses", "deletes"), contexts=True), Random(1)
    subsets = [set(model.draw_freedoms(True, rng)) for _ in range(200)]
    excluded = {"pauses", "late-timers", "long-outages", "deletes"}
    assert set.union(*subsets) == {*get_args(Freedom)} - excluded
    assert set.intersection(*subsets) == {"repeated-leadership"}
    assert all("restarts" in subset for subset in subsets if "crash-in-step" in subset)


@pytest.mark.long
@each_lab
def test_sheet_states_each_freedom_or_its_absence(lab: Lab) -> None:
    sheet = render_sheet(lab)
    for rule, is_allowed in lab.model.rules(lab.side == "leader"):
        assert (rule.allowed.partition("{")[0] in sheet) is is_allowed, rule.name
        assert (rule.assumed in sheet) is not is_allowed, rule.name


@pytest.mark.parametrize("name", ["repair", "gossip"])
def test_twist_that_asks_for_an_expiry_has_no_long_outages(name: str) -> None:
    for course, expected in (("", True), ("autumn", False)):
        lab = Task(find_lab(name).name, course=course).assigned(find_lab(name))
        [options] = filter(None, (part.schedules for part in lab.part))
        drawn = [*Search(lab, options, COMMON_SEED).schedules()]
        assert any("long-outages" in schedule.freedoms for schedule in drawn) is expected
        assert all(schedule.is_brief is not expected for schedule in drawn)


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("asks_before_it_saves", "n1 crashes between sending Ask"),
        ("vote_expires_on_disk", "n1 restarts after ten years"),
        ("stores_after_it_answers", "it crashes between answering a client"),
    ],
)
def test_trace_shows_the_crash_or_the_outage(
    name: str, words: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(graded_parts, "run_simulation", lambda *_: None)
    bug = next(bug for bug in known_bugs() if bug.name == name)
    lab, text = bug.lab, apply_edits(read_solution(bug.lab), bug.edits)
    (tmp_path / lab.file).write_text(text)
    result = graded_parts.check_lab(lab, Task(lab.name), tmp_path, only=bug.part)[bug.part - 1]
    _, trace = explain_failure(lab, result, Source(lab.file, text))
    assert any(words in row.words for row in trace.rows)
