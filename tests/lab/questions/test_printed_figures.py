"""The commands of a sheet print each figure that a question asks for, in the row that it names."""

import re
from contextlib import chdir
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.cli import main
from replication.lab.definition.catalogue import ANSWERS, Lab, Task, apply_twist
from replication.lab.definition.courses import built_in_course
from replication.lab.questions.asked_metrics import row_metric
from replication.lab.questions.sheet_answers import answers_from_sheet
from replication.report.sections.metric_rows import row_label
from replication.wording.phrases import lower_first
from tests.support.labs import LABS

ASKING_LABS = [lab for lab in LABS if ANSWERS in lab.files]
# It names no measures.
SCENARIO = """
run = { duration = "900ms", warmup = "100ms", settle = "300ms" }
workload = { arrival = { kind = "open", rate = "60/s" }, keys.count = 3 }
cluster.nodes = 3
fault = [{ kind = "pause", target = "follower", at = "400ms", for = "200ms" }]
"""
LAB = """
title = "Tickets"
file = "answers.toml"

[[part]]
name = "Public"
points = 1
question = [
  { name = "a", scenario = "t.toml", side = "leader", measure = "fault-writes-acknowledged" },
  { name = "b", scenario = "t.toml", side = "leader", measure = "read-outage" },
  { name = "c", scenario = "t.toml", side = "leader", measure = "reads.p99_ms" },
  { name = "d", scenario = "t.toml", side = "leader", check = "durability" },
]

[[part]]
name = "Private"
points = 1
private = true
question = [
  { name = "e", scenario = "t.toml", side = "leader", measure = "lost-writes" },
  { name = "f", scenario = "t.toml", side = "leader", measure = "write-p90" },
]
"""


def run(*arguments: object) -> tuple[int, str]:
    result = CliRunner().invoke(main, [*map(str, arguments)], catch_exceptions=False)
    return result.exit_code, " ".join(result.output.split())


@pytest.fixture
def course(tmp_path: Path) -> Path:
    (lab := tmp_path / "course/12-tickets").mkdir(parents=True)
    (lab.parent / "course.toml").write_text('code = "c"\nlabs = ["12-tickets"]')
    (lab / "lab.toml").write_text(LAB)
    (lab / "t.toml").write_text(SCENARIO)
    (lab / ANSWERS).write_text("")
    (lab / "README.md").write_text("    replication simulate t.toml --side leader --seed {seed}")
    return lab.parent


@pytest.mark.long
def test_a_student_sees_the_public_metrics_that_the_scenario_does_not_name(course: Path) -> None:
    with chdir(course.parent):
        run("lab", "start", 12, "mine", "--course", course)
        _, output = run("simulate", "mine/t.toml", "--side", "leader", "--brief")
    rows = (
        r"Writes acknowledged during the fault 100 % Longest read outage none "
        r"Read latency, 99th percentile \S+ ms Durability violations 0 Requests failed"
    )
    assert re.search(rows, output), output


@pytest.mark.long
def test_verify_says_how_to_add_a_figure_that_is_not_printed(course: Path) -> None:
    code, output = run("lab", "verify", course)
    assert code == 1
    assert re.findall(r"does not print (\S+),", output) == ["write-p90"]
    assert 'add "write-p90" to `measures = [...]` at the top of t.toml' in output
    (course / "12-tickets/t.toml").write_text(f'measures = ["write-p90"]\n{SCENARIO}')
    assert run("lab", "verify", course)[0] == 0


@pytest.mark.parametrize("arguments", [["quick"], ["steady", "--full"], ["steady", "--format=csv"]])
def test_brief_is_refused_where_it_would_have_no_effect(arguments: list[str]) -> None:
    code, output = run("simulate", *arguments, "--brief")
    assert code == 2
    assert "--brief needs one scenario" in output


@pytest.mark.parametrize("lab", ASKING_LABS, ids=lambda lab: lab.name)
def test_each_question_names_its_row(lab: Lab) -> None:
    text = lab.starter_text(ANSWERS)
    for question in (each for part in lab.all_parts() for each in part.question):
        if not (question.needs or question.write):
            above = text[: text.index(f"\n{question.name} =")]
            kind, names = re.findall(r"(Row|Column)s? (\".*)", above)[-1]
            label = row_label(row_metric(question), 1)
            assert f'"{label if kind == "Row" else lower_first(label)}"' in names


@pytest.mark.long
@pytest.mark.parametrize("lab", ASKING_LABS, ids=lambda lab: lab.name)
def test_the_built_in_sheets_print_every_figure(lab: Lab) -> None:
    if lab.is_experiment and lab.twist:
        lab = apply_twist(lab, lab.twist[0])
    assert answers_from_sheet(built_in_course(), lab, Task(lab.name, "ada")).problems == []
