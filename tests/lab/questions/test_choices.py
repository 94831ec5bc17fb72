"""Each story of lab 10 accepts every design and kind of write that meets it, and no other."""

import pytest

from replication.errors import ConfigError
from replication.lab.checking.graded_parts import check_lab
from replication.lab.definition.catalogue import Task, apply_twist
from replication.lab.definition.courses import find_lab, read_course
from replication.lab.questions.answers import read_answer
from replication.lab.questions.experiments import Command, analyse_side
from replication.plan.units import to_toml

LAB = find_lab("10-choose")
STORIES = {twist.name: apply_twist(LAB, twist) for twist in LAB.twist}
ACCEPTED = {
    "seats": {("leader", "compare-and-set"), ("leaderless", "compare-and-set")},
    "carts": {("leaderless", "put")},
}
CHOICES = [
    (side, write) for side in ("leader", "leaderless") for write in ("put", "compare-and-set")
]


def check(story, answers, folder, task):
    (folder / "answers.toml").write_text(to_toml(answers), encoding="utf-8")
    return check_lab(STORIES[story], task, folder, only=3)[2]


def answers_for(story, side, write, task):
    """Return the answers of a student who copies the figures of that choice."""
    lab = STORIES[story]
    scenario = f"{lab.path(f'{story}.toml')}:{write}"
    run = analyse_side(scenario, side, task.experiment_seed, command=Command.ALL_VARIANTS)
    answers = {"choice": side, "choice-write": write}
    for question in (each for each in lab.part[2].question if each.of_choice):
        answers[question.name] = read_answer(question, *run)
    return answers


@pytest.mark.long
@pytest.mark.core_cases("seats-ada")
@pytest.mark.parametrize("student", ["ada", "bob", "cy", "dee"])
@pytest.mark.parametrize("story", STORIES)
def test_a_story_accepts_exactly_the_choices_that_meet_it(story, student, tmp_path):
    task = Task(LAB.name, student)
    accepted = set()
    for side, write in CHOICES:
        result = check(story, answers_for(story, side, write, task), tmp_path, task)
        if result.score:
            accepted.add((side, write))
        else:
            assert "the service requires" in result.failure.message
    assert accepted == ACCEPTED[story]


@pytest.mark.long
def test_the_figures_must_be_those_of_the_chosen_design(tmp_path):
    task = Task(LAB.name, "ada")
    answers = answers_for("seats", "leader", "compare-and-set", task) | {"choice": "Leaderless"}
    assert check("seats", answers, tmp_path, task).failure.message.startswith("choice-outage is")


@pytest.mark.extended
def test_an_earlier_lock_may_answer_todays_story(tmp_path):
    task = Task(LAB.name, "ada", format=10)
    answers = answers_for("seats", "leaderless", "compare-and-set", task)
    assert check("seats", answers, tmp_path, task).score == 1


@pytest.mark.parametrize("write", ["", "cas", 1])
def test_an_unknown_kind_of_write_gets_the_known_ones(write, tmp_path):
    answers = {"choice": "leader", "choice-write": write}
    result = check("seats", answers, tmp_path, Task(LAB.name))
    assert result.failure.message.endswith('expected "put" or "compare-and-set"')


@pytest.mark.parametrize("field", ['variant_answer = "v"', "of_choice = true"])
def test_a_question_on_a_choice_needs_that_choice(field, tmp_path):
    (tmp_path / "course.toml").write_text('code = "c"\nlabs = ["01-one-crash"]')
    (tmp_path / "01-one-crash").mkdir()
    question = f'name = "q", scenario = "steady", side = "leader", measure = "write-p50", {field}'
    part = f'[[part]]\nname = "New"\npoints = 1\nquestion = [{{ {question} }}]'
    (tmp_path / "01-one-crash/lab.toml").write_text(part)
    with pytest.raises(ConfigError, match=f"{field.split()[0]} .* requires"):
        read_course(tmp_path)
