"""Labs that a student started with 0.11.0 open, lose no points, and can move to this release.

``lab start`` of that release wrote the folders in ``earlier/labs-13.json``, with a course folder.
"""

import json
from pathlib import Path

import pytest

from replication.errors import ConfigError
from replication.lab.checking.graded_parts import check_lab, encode_results, scenario_tables
from replication.lab.definition.catalogue import ANSWERS, FORMAT, LOCK, Task, find_task, read_task
from replication.lab.definition.courses import course_of_student, find_lab
from replication.plan.load import load_scenario
from tests.support.harness.small_suite import invoke
from tests.support.labs import write_sample


@pytest.fixture(autouse=True)
def started_labs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_sample("labs-13.json", tmp_path)


def lab_in(folder: str):
    task = read_task(Path(folder))
    return course_of_student(Path(folder), task).lab_of(task)


def test_the_scenarios_of_a_lab_lose_a_removed_key_but_other_scenarios_do_not():
    text = Path("quorums/well.toml").read_text(encoding="utf-8")
    assert "lab_format" in text
    assert load_scenario("quorums/well.toml").plan.nodes
    lab = lab_in("quorums")
    assert "lab_format" not in scenario_tables(lab, lab.part[0], "quorum", 1)["run"]
    Path("mine.toml").write_text(text, encoding="utf-8")
    with pytest.raises(ConfigError, match="lab_format"):
        load_scenario("mine.toml")


def test_a_copy_of_lab_10_has_the_questions_that_its_release_asked():
    def questions(lab):
        return [[question.name for question in part.question] for part in lab.part]

    assert "until = 10" in Path("choose/checks/10-choose/lab.toml").read_text(encoding="utf-8")
    built_in = read_task(Path("choose")).assigned(find_lab("10"))
    assert questions(lab_in("choose")) == questions(built_in)


@pytest.mark.parametrize("lock_format", [13, FORMAT])
def test_a_failed_or_skipped_part_counts_only_under_a_lock_of_this_release(lock_format):
    Path("quorums/quorum.py").write_text("import os")
    results = check_lab(find_lab("5"), Task("05-quorums", format=lock_format), Path("quorums"))
    assert {result.is_graded for result in results} == {lock_format == FORMAT}
    on_gradescope = json.loads(encode_results(results))
    assert ("0.11.0" in on_gradescope.get("output", "")) is (lock_format != FORMAT)


def test_upgrade_moves_the_lock_and_keeps_the_work():
    answers = Path("choose", ANSWERS)
    before, task = answers.read_text(encoding="utf-8"), read_task(Path("choose"))
    assert "? of" in invoke("lab", "check", "choose").stdout
    assert invoke("lab", "upgrade", "choose").exit_code == 0
    assert read_task(Path("choose")) == Task(task.lab, "ada", task.course, FORMAT, True)
    assert answers.read_text(encoding="utf-8") == before.replace("= 13", f"= {FORMAT}")
    assert "? of" not in invoke("lab", "check", "choose").stdout
    Path("choose", LOCK).unlink()
    assert find_task(Path("choose")).is_of_this_release


@pytest.mark.parametrize("has_course", [False, True])
def test_upgrade_gives_the_student_the_scenarios_that_the_grader_runs(has_course):
    old, code = Path("quorums/well.toml").read_bytes(), Path("quorums/quorum.py")
    code.write_text("# mine")
    options = []
    if has_course:
        write_sample("course-2.json", Path("handout"))
        options = ["--course", "handout"]
    else:
        Path("quorums", LOCK).write_text('lab = "05-quorums"\nformat = 13')
    for _ in range(2):
        assert invoke("lab", "upgrade", "quorums", *options).exit_code == 0
    current = find_lab("5").path("well.toml").read_bytes()
    assert Path("quorums/well.toml").read_bytes() == current != old
    assert lab_in("quorums").path("well.toml").read_bytes() == current
    assert [path.read_bytes() for path in Path("quorums").glob("well.toml*.old")] == [old]
    assert code.read_text() == "# mine"


def test_upgrade_refuses_another_course():
    write_sample("course-2.json", Path("handout"))
    assert invoke("lab", "upgrade", "choose", "--course", "handout").exit_code == 2
    assert read_task(Path("choose")).format == 13


@pytest.mark.parametrize("lock_format", [13, FORMAT])
@pytest.mark.parametrize("command", [("start", "1", "--course"), ("verify", "--lab", "1")])
def test_a_course_of_another_release_gets_a_warning(command, lock_format):
    Path("c").mkdir()
    Path("c/course.toml").write_text(f'code = "c"\nlabs = [1]\nlock_format = {lock_format}')
    result = invoke("lab", *command, "c")
    assert (result.exit_code, "0.11.0" in result.stderr) == (0, lock_format != FORMAT)
