"""The failure that ``lab check`` prints agrees with the trace in its report.

The code is each lab's starter, and the reference solution with each change that a sheet suggests.
``test_exercises.py`` fails if a sheet suggests a further change.
"""

import re
from pathlib import Path

import pytest

from replication.history.steps import Trace, without_marks
from replication.lab.checking.diagnosis import PartFailure
from replication.lab.checking.explanation import explain_failure
from replication.lab.checking.graded_parts import PartResult, check_lab, run_script
from replication.lab.definition.catalogue import Lab, Task, apply_twist, constant_pattern
from replication.lab.definition.courses import find_lab, read_course
from replication.lab.definition.handout import write_new_course
from replication.lab.scripted import MEMBERS
from replication.lab.student_code.sandboxed_runs import Source
from tests.support.labs import CODING_LABS, apply_edits, known_bugs, read_solution

pytestmark = pytest.mark.long
QUORUMS = find_lab("5")
NODE, WRITE = r"\bn\d+\b", r"\b[cw]\d+:\d+\b"
NODES = r"((?:n\d+(?:, | and )?)+)"


def explain(lab: Lab, text: str, number: int, folder: Path) -> tuple[PartFailure, Trace] | None:
    """Return what ``lab check --part`` prints and traces, or None if the part passes."""
    (folder / lab.file).write_text(text)
    result = check_lab(lab, Task(lab.name, "ada"), folder, only=number)[number - 1]
    return explain_failure(lab, result, Source(lab.file, text)) if result.failure else None


def explain_script(lab: Lab, text: str, number: int) -> tuple[PartFailure, Trace]:
    """Like ``explain``, for the script of a part alone. Another student's scenario may pass."""
    source, part = Source(lab.file, text), lab.part[number - 1]
    result = PartResult(number, part, failure=run_script(lab, part, source))
    return explain_failure(lab, result, source)


def answers(trace: Trace) -> list:
    """Return the arrows of the trace that answer a client."""
    return [arrow for arrow in trace.arrows if arrow.receiver in trace.clients]


def senders(trace: Trace, receiver: str, kind: str) -> set[str]:
    """Return the replicas whose message of ``kind`` reaches ``receiver`` in the trace."""
    arrived = [arrow for arrow in trace.arrows if arrow.until is not None]
    return {each.sender for each in arrived if (each.receiver, each.words) == (receiver, kind)}


def assert_agreement(failure: PartFailure, trace: Trace) -> None:
    message, headline = failure.message, without_marks(trace.headline)
    steps = without_marks(" ".join(f"{row.node} {row.words} {row.content}" for row in trace.rows))
    assert message.startswith(trace.words), "the report has the printed text"
    assert "⟦" not in " ".join([message, *failure.causes])
    # Both are about the same key, and the writes that the trace is about are those of the message.
    assert {*re.findall(r"\bk\d{4}\b", message)} <= {trace.key}
    if named := {*re.findall(WRITE, message)}:
        assert {*re.findall(WRITE, headline)} <= named
    for write in re.findall(WRITE, headline):
        assert write in steps
    if not trace.note or failure.schedule:
        assert {*re.findall(NODE, message)} <= {*trace.nodes, *re.findall(NODE, steps)}
    for node in re.findall(rf"({NODE}) (?:acknowledged|answered) a ", message):
        assert node in {arrow.sender for arrow in answers(trace)}
    if found := re.search(rf"(c\d+):\d+ \([^)]*\)[^.(]* acknowledged by ({NODE})", message):
        client, node = found.groups()
        assert (node, client) in {(arrow.sender, arrow.receiver) for arrow in answers(trace)}
    if sizes := re.search(r"was on (\d) of 5, and answered a read from (\d) of 5", message):
        counted = [1 + len(senders(trace, "n1", kind)) for kind in ("Stored", "Have")]
        assert ([*map(int, sizes.groups())], len(answers(trace))) == (counted, 2)


def starter_cases():
    for lab in CODING_LABS:
        numbers = [number for number, part in enumerate(lab.part, 1) if part.checks_code]
        for number in numbers:
            is_core = number == numbers[0] or (lab.number, number) == (7, 2)
            marks = () if is_core else pytest.mark.extended
            yield pytest.param(lab, number, id=f"{lab.name}-{number}", marks=marks)


@pytest.mark.parametrize(("lab", "number"), [*starter_cases()])
def test_the_failure_of_a_starter_agrees_with_its_trace(lab, number, tmp_path):
    if explained := explain(lab, lab.starter_text(), number, tmp_path):
        assert_agreement(*explained)
    else:
        assert any(part.checks_code for part in lab.part[: number - 1]), "the first part fails"


@pytest.mark.parametrize("number", [1, 2, 3])
def test_the_failure_of_a_new_courses_starter_agrees_with_its_trace(number, tmp_path):
    write_new_course(tmp_path / "c")
    lab = read_course(tmp_path / "c").find("11")
    assert_agreement(*explain(lab, lab.starter_text(), number, tmp_path))


def test_the_trace_of_figure_8_has_the_terms_and_the_replicas_of_its_message():
    lab = find_lab("3")
    [bug] = [
        bug
        for bug in known_bugs()
        if bug.lab is lab and "committed an entry of term 2" in bug.reason
    ]
    failure, trace = explain_script(lab, apply_edits(read_solution(lab), bug.edits), bug.part)
    assert_agreement(failure, trace)
    assert "leader in term 3 and committed an entry of term 2 because three" in failure.message
    assert len({"n1", *senders(trace, "n1", "Appended")}) == 3
    assert re.search(r"Append\(term=3, .*commit(_index)?=1", str(trace.rows[-1].content))


def with_smaller_quorum(twist: str) -> tuple[Lab, str]:
    """Return lab 5 and its solution after the change that the sheet asks for: R + W = N."""
    twisted = {each.name: apply_twist(QUORUMS, each) for each in QUORUMS.twist}
    lab = twisted.get(twist, QUORUMS)
    sizes = {name: int(constant_pattern(name).search(lab.starter_text())[2]) for name in "WR"}
    sizes["R" if sizes["R"] > sizes["W"] or twist == "smaller R" else "W"] -= 1
    text = read_solution(QUORUMS)
    for name, size in sizes.items():
        text = constant_pattern(name).sub(rf"\g<1>{size}", text)
    return lab, text


TWISTS = ["plain", "smaller R", *(twist.name for twist in QUORUMS.twist)]


def assert_disjoint_quorums_and_a_stale_read(failure: PartFailure, trace: Trace) -> None:
    assert_agreement(failure, trace)
    found = re.search(
        rf"stored on {NODES}\. .* values of {NODES}, and returned nothing", failure.message
    )
    written, asked = ({*re.findall(NODE, names)} for names in found.groups())
    assert not written & asked
    assert len(written) + len(asked) <= len(MEMBERS)
    write, read = answers(trace)
    assert written == {write.sender, *senders(trace, write.sender, "Stored")}
    assert asked == {read.sender, *senders(trace, read.sender, "Have")}
    [request] = [arrow for arrow in trace.arrows if arrow.words == "read"]
    assert write.since < request.until, "the read began after the acknowledgement"
    keys = {value for row in trace.rows for name, value in row.content if name == "key"}
    assert keys == {"k"}


@pytest.mark.core_cases("smaller R")
@pytest.mark.parametrize("twist", TWISTS)
def test_quorums_that_are_too_small_are_shown_without_overlap_and_with_a_stale_read(twist):
    assert_disjoint_quorums_and_a_stale_read(*explain_script(*with_smaller_quorum(twist), 2))


@pytest.mark.extended
@pytest.mark.parametrize("name", ["counts_messages", "counts_itself_twice", "one_is_enough"])
def test_so_are_quorums_that_are_counted_wrongly(name):
    [bug] = [bug for bug in known_bugs() if bug.lab is QUORUMS and bug.name == name]
    text = apply_edits(read_solution(QUORUMS), bug.edits)
    assert_disjoint_quorums_and_a_stale_read(*explain_script(QUORUMS, text, 2))


@pytest.mark.core_cases("plain")
@pytest.mark.parametrize("twist", TWISTS)
def test_the_trace_of_silent_replicas_has_the_quorums_of_its_message(twist):
    failure, trace = explain_script(*with_smaller_quorum(twist), 3)
    assert "Quorums of these sizes" in failure.message
    assert_agreement(failure, trace)


@pytest.mark.extended
@pytest.mark.parametrize("twist", TWISTS)
def test_every_failure_with_a_smaller_quorum_agrees_with_its_trace(twist, tmp_path):
    lab, text = with_smaller_quorum(twist)
    for number in range(1, len(lab.part) + 1):
        if explained := explain(lab, text, number, tmp_path):
            assert_agreement(*explained)
