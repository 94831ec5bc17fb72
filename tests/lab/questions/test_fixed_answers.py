"""Questions with a fixed answer: how answers are read, and that students cannot find them out."""

import json
import shutil
import zipfile
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from replication.lab.definition.catalogue import Question
from replication.lab.definition.courses import find_lab
from replication.lab.definition.fixed_answers import form_of
from replication.lab.questions.answers import check_answer
from tests.support.harness.small_suite import invoke
from tests.support.labs import FIXED_KEYS, write_fixed_course

RIGHT, WRONG, MALFORMED = "right", "wrong", "malformed"
LETTERS = ("a", "b", "c")
# The answer, the choices, and the right, wrong and malformed answers of students.
CASES = [
    (
        4,
        (),
        [4, 4.0, "4", " 4 ", "4.", "4,0", "R = 4", "r=4", "Four", "4 replicas", "4 of 5 nodes"],
        [3, "-4", "4.4", "40", "4/5"],
        ["4 or 5", "3-5", "4 ms", "4 %", "at least 4", "b", [4], True, "nan", "4,000", "9" * 200],
    ),
    (12, (), ["12", "twelve"], ["12.4", "11.6"], []),
    ("0.333", (), ["0,333", ".33", "1/3", 0.3333], ["0.3", "0.34"], ["1/0"]),
    (
        "391 ms",
        (),
        ["391ms", "391 MS", "0.391 s", "0.39 s", "0,39s", "391 milliseconds", "391.2 ms"],
        ["390 ms", "0.4 s", "391 s", "0.40 s", 0],
        [391, "0.39", "1,250 s", "391 nodes", "391 %"],
    ),
    ("2 s", (), ["2000 ms", "2.0 seconds", "two seconds"], ["2.4 s", "1.9 s"], []),
    ("30 %", (), ["30%", 30, 0.3, "0,3", "3/10", "3 of 10", "30 percent"], ["0.3 %", 3], ["30 ms"]),
    ("67 %", (), ["66.7 %", "2/3"], ["66 %", "70 %"], []),
    ("100 %", (), [100, "1/1"], ["99.9 %"], []),
    (
        "b",
        LETTERS,
        ["b", " B ", "(b)", "b)", "B."],
        ["a", "(C)"],
        ["d", "a, b", "ab", 2, ["a", "b"]],
    ),
    ("Read repair", ("read repair", "hints"), ["READ  REPAIR"], ["hints"], ["read"]),
    (3, (1, 3, 5), [3, "3"], [5], [2]),
]


def outcome(answer, choices, typed) -> str:
    marked = Question("q", answer=answer, choices=choices)
    withheld = Question("q", choices=choices, withheld=form_of(answer, choices))
    error, advice = (check_answer(q, {"q": typed}, find_lab("1"), 0) for q in (marked, withheld))
    assert advice in (None, error)
    return MALFORMED if advice else WRONG if error else RIGHT


@pytest.mark.parametrize("case", CASES, ids=lambda case: str(case[0]))
def test_answers_are_read_as_students_type_them(case):
    answer, choices, *groups = case
    for expected, group in zip((RIGHT, WRONG, MALFORMED), groups, strict=True):
        assert [each for each in group if outcome(answer, choices, each) != expected] == []


@given(st.text("0123456789.,e-%/ofmsr= ()"), st.sampled_from(CASES))
def test_any_text_is_marked_or_refused_with_a_message(text, case):
    assert outcome(*case[:2], text) in (RIGHT, WRONG, MALFORMED)


@pytest.fixture(autouse=True)
def course(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_fixed_course(Path("mine"), FIXED_KEYS[0])


def hand_in(student: str, **answers) -> Path:
    folder = Path("class", student)
    if not folder.exists():
        invoke("lab", "start", "1", folder, "--student", student, "--course", "mine")
    lines = [f"{name} = {json.dumps(answer)}" for name, answer in answers.items()]
    (folder / "answers.toml").write_text("\n".join(lines))
    return folder


def flat(result) -> str:
    return " ".join(result.output.split())


@pytest.mark.needs("linux")  # for publish
def test_students_files_are_the_same_whatever_the_answers_are():
    """So they contain the answers in no encoding, and in no hash."""
    copies = []
    for key in FIXED_KEYS:
        write_fixed_course(Path("mine"), key)
        invoke("lab", "start", "1", "out/ada", "--student", "ada", "--course", "mine")
        invoke("lab", "submit", "out/ada")
        invoke("publish", "out/handout", "--course", "mine", "--no-browser")
        files = {str(path): path.read_bytes() for path in Path("out").rglob("[!.]*.*")}
        with zipfile.ZipFile(name := "out/ada/ada-01-fixed.zip") as archive:  # it has timestamps
            files[name] = [*map(archive.read, archive.namelist())]
        copies.append(files)
        shutil.rmtree("out")
    expected = {
        "ada/lab.lock",
        "ada/README.md",
        "ada/checks/01-fixed/lab.toml",
        "handout/course.zip",
    }
    assert {f"out/{name}" for name in expected} <= copies[0].keys()
    assert copies[0] == copies[1]


@pytest.mark.needs("linux")
def test_commands_in_the_handout_start_its_lab():
    invoke("publish", "handout", "--course", "mine", "--no-browser")
    shutil.unpack_archive("handout/course.zip")
    for line in Path("course/README.md").read_text().splitlines():
        if line.startswith("    replication "):
            assert invoke(*line.split()[1:]).exit_code == 0
    assert Path("fixed/answers.toml").is_file()


def test_check_says_the_same_of_right_and_wrong_answers():
    seen = []
    for key in FIXED_KEYS:
        result = invoke("lab", "check", folder := hand_in("ada", **key))
        seen.append((result.exit_code, result.output, (folder / "results.json").read_text()))
    assert seen[0] == seen[1]
    assert seen[0][0] == 0
    assert seen[0][1].startswith("0 of 0 points; grading decides another 6\n")
    assert seen[0][1].count("? of") == 3


def test_check_names_missing_and_malformed_answers(monkeypatch):
    monkeypatch.chdir(hand_in("ada", size=4, letter="e"))
    result = invoke("lab", "check")
    assert result.exit_code == 1
    assert flat(result).startswith(
        "0 of 5 points; grading decides another 1 "
        "1 answer is missing: wait. 1 answer is unreadable: letter."
    )
    assert 'letter is "e", expected "a", "b" or "c"' in flat(result)
    assert "wait has no answer yet" in flat(result)
    assert "0 of 5, 1 in grading" in flat(invoke("lab", "--course", "checks"))


def test_grading_marks_the_answers_and_explains_wrong_ones():
    hand_in("ada", size="R = 4", letter="(B)", wait="0,39 s")
    hand_in("bob", **FIXED_KEYS[1] | {"size": 4})
    (hand_in("cy", size=3) / "lab.lock").unlink()  # a fixed answer needs no seed
    assert invoke("lab", "grade", "class", "--course", "mine", "--workers", 1).exit_code == 0
    ada, bob, cy = (
        json.loads(Path("grades", name, "results.json").read_text())
        for name in ("ada", "bob", "cy")
    )
    assert (ada["score"], bob["score"], cy["score"]) == (6, 1, 0)
    assert bob["tests"][1]["output"].endswith("Hint: It is b.")
    assert {part["visibility"] for part in ada["tests"]} == {"after_published"}


@pytest.mark.parametrize(
    "command",
    [
        ("grade", "class"),
        ("gradescope", "1"),
        ("check", "class/ada", "--key", "class/ada/lab.lock"),
    ],
    ids=lambda command: command[0],
)
def test_students_copy_is_refused_for_grading(command):
    result = invoke("lab", *command, "--course", hand_in("ada", size=4) / "checks")
    assert (result.exit_code, "is the students' copy" in flat(result)) == (2, True)
    assert not Path("grades").exists()


def test_only_the_lecturers_copy_verifies():
    assert "gets 6 of 6 points, and the starter 0" in flat(invoke("lab", "verify", "mine"))
    result = invoke("lab", "verify", hand_in("ada") / "checks")
    assert (result.exit_code, "a student's copy" in flat(result)) == (1, True)


@pytest.mark.parametrize(
    ("name", "old", "new", "message"),
    [
        ("lab.toml", 'answer = "b"', 'answer = "d"', 'is "d", expected "a", "b" or "c"'),
        ("lab.toml", 'answer = "b"', "", "has choices, but no answer"),
        ("lab.toml", '"c"]', '"B"]', "needs two or more choices that differ"),
        ("lab.toml", '["a", "b", "c"]', '["b"]', "needs two or more choices"),
        ("lab.toml", "answer = 4", 'answer = "Raft"', "or add choices"),
        ("lab.toml", "answer = 4", 'answer = ""', "or add choices"),
        ("lab.toml", "answer = 4", "answer = nan", "or add choices"),
        ("lab.toml", "answer = 4", "answer = true", "question[1].answer: expected"),
        ("lab.toml", "answer = 4", 'answer = "1,250"', "is ambiguous"),
        ("lab.toml", "answer = 4", 'answer = "4 kg"', "is not a duration"),
        ("lab.toml", "answer = 4", "", "needs answer, measure, check or needs"),
        ("lab.toml", "answer = 4", 'measure = "stale-reads"', "needs scenario and side"),
        ("lab.toml", "answer = 4", 'answer = 4\nmeasure = "stale-reads"', "its only other key"),
        ("lab.toml", 'name = "wait"', 'name = "size"', 'two questions are named "size"'),
        ("answers.toml", 'size = ""', "", 'needs the line size = ""'),
        ("answers.toml", 'size = ""', "size = 4", "because students get that file"),
    ],
)
def test_verify_names_the_lecturers_error(name, old, new, message):
    path = Path("mine/01-fixed", name)
    path.write_text(path.read_text().replace(old, new))
    result = invoke("lab", "verify", "mine")
    assert result.exit_code in (1, 2)
    assert message in flat(result)


@pytest.mark.long
def test_part_may_have_both_a_measured_and_a_fixed_answer():
    lab = Path("mine/01-fixed")
    scenario = 'run = { duration = "300ms", warmup = "0s", settle = "100ms" }'
    (lab / "t.toml").write_text(scenario + '\nworkload.arrival = { kind = "open", rate = "40/s" }')
    question = 'name = "lost"\nscenario = "t.toml"\nside = "leader"\nmeasure = "lost-writes"'
    with (lab / "lab.toml").open("a") as file:
        file.write(f"\n[[part.question]]\n{question}\n")
    assert invoke("lab", "verify", "mine").exit_code == 0
    for lost, shown, score in ((0, "? of 3", "3 of 3"), (9, "0 of 3", "0 of 3")):
        check = ("lab", "check", hand_in("ada", wait="391 ms", lost=lost), "--part", 3)
        assert f"Wait: {shown}" in invoke(*check).output
        assert f"Wait: {score}" in invoke(*check, "--course", "mine").output
