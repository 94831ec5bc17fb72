"""A lecturer's course folder: what it can change, what students get of it, and its errors."""

import json
import re
import zipfile
from pathlib import Path

import pytest

from replication.errors import ConfigError
from replication.lab.checking.graded_parts import PRIVATE_REASON, check_lab
from replication.lab.definition.catalogue import Task
from replication.lab.definition.check_files import load_check_functions, starter_backend
from replication.lab.definition.courses import find_lab, open_course, read_course
from replication.lab.definition.guide import read_guide
from replication.lab.definition.handout import course_files, starter_warnings
from replication.lab.definition.sheets import render_sheet
from tests.support.harness.small_suite import invoke
from tests.support.labs import (
    CODING_LABS,
    LABS,
    apply_edits,
    read_solution,
    skip_hidden_seeds,
    write_sample,
)

OWN = Path("mine/11-resend")
PRIVATE_SCRIPT = '''
def secret_case(node, lab):
    """secret hint"""
    assert node.put("k", b"v")[1], "secret message"
'''
QUORUMS = """
[[part]]
name = "No faults"
points = 7

[[part]]
name = "Messages are delayed and duplicated"
remove = true

[[part]]
name = "Mine"
points = 5
script = "secret.py"
hint = "secret hint"
private = true

[[twist]]
name = "quick writes"
"""


@pytest.fixture
def course(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A new course in the folder "mine" of the working directory."""
    monkeypatch.chdir(tmp_path)
    assert invoke("lab", "new", "mine").exit_code == 0
    return Path("mine")


def write(folder: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")


def edit(path: Path, old: str, new: str) -> None:
    path.write_text(apply_edits(path.read_text(), [(old, new)]))


def flat(text: str) -> str:
    return " ".join(text.split())


def test_course_picks_orders_and_numbers_its_labs(course: Path) -> None:
    OWN.rename(course / "resend")
    write(course, {"02-first/lab.toml": 'extends = "quorums"\ntitle = "Mine"'})
    edit(
        course / "course.toml",
        '"01-one-crash", "05-quorums", "11-resend", "12-quorums-and-failover"',
        '7, "02-first", "resend"',
    )
    labs = read_course(course).labs
    assert [(lab.number, lab.name) for lab in labs] == [
        (7, "07-siblings"),
        (2, "02-first"),
        (8, "resend"),
    ]
    assert (labs[1].title, labs[1].part) == ("Mine", find_lab("5").part)


def test_folder_of_a_built_in_lab_changes_its_parts_twists_and_sheet(course: Path) -> None:
    sheet = "# Quoren\n\nW ist {{ starter.W }}."
    write(
        course / "05-quorums",
        {"lab.toml": QUORUMS, "secret.py": PRIVATE_SCRIPT, "README.md": sheet},
    )
    lab = read_course(course).lab_of(Task("05-quorums"))
    assert [part.points for part in lab.part] == [7, 4, 5, 2]
    assert lab.part[0].scenario == "well.toml"
    assert render_sheet(lab).startswith("# Quoren\n\nW ist 2.\n\n## Your task")


@pytest.mark.needs("linux")  # for publish
def test_students_get_no_solution_private_check_or_other_twist(course: Path) -> None:
    twists = "".join(
        f'[[twist]]\nname = "t{n}"\ntask = "task {n}"\n'
        f'part = {{ name = "p", points = 1, script = "t{n}.py" }}\n'
        for n in (1, 2)
    )
    files = {"lab.toml": QUORUMS.partition("[[twist]]")[0] + twists, "notes.md": "secret"}
    files |= {"secret.py": PRIVATE_SCRIPT, "solution.py": "secret", "t1.py": "", "t2.py": ""}
    write(course / "05-quorums", files)
    assert invoke("lab", "start", "5", "ada", "--course", "mine").exit_code == 0
    assert invoke("publish", "out", "--course", "mine", "--lab", "5", "--no-browser").exit_code == 0
    with zipfile.ZipFile("out/course.zip") as archive:
        archive.extractall("unzipped")
    chosen = Task("05-quorums", course="mine").twist(read_course(course).find("5")).name
    other = {"t1": "2", "t2": "1"}[chosen]
    for folder in ("ada", "unzipped"):
        paths = [path for path in Path(folder).rglob("*") if path.is_file()]
        text = " ".join(f"{path} {path.read_text()}" for path in paths)
        assert f"{chosen}.py" in text
        for secret in ("secret", "resend", f"t{other}.py", f"task {other}"):
            assert secret not in text, folder


@pytest.mark.long
@pytest.mark.parametrize("code", ["", "autumn26"])
def test_copy_of_the_built_in_labs_is_a_course_with_the_same_tasks(
    code: str, tmp_path: Path
) -> None:
    original = open_course(code)
    files = course_files(original, original.labs)
    write(tmp_path, {name: content.decode() for name, content in files.items()})
    edit(tmp_path / "course.toml", f'code = "{code}"', f'code = "{code or "any"}"')
    for ours, copied in zip(original.labs, read_course(tmp_path).labs, strict=True):
        task = Task(ours.name, "ada", code)
        assert task.parts(copied) == task.parts(ours)
        assert render_sheet(task.assigned(copied)) == render_sheet(task.assigned(ours))


@pytest.mark.long
def test_private_part_runs_only_with_the_lecturers_folder(course: Path) -> None:
    invoke("lab", "start", "11", "class/ada", "--student", "ada", "--course", "mine")
    store = " " * 16 + "self.store(message.key, message.value)\n"
    reply = " " * 16 + "self.send(sender, Copied(message.key, message.value))\n"
    late_store = [(store + reply, reply + store)]
    Path("class/ada/resend.py").write_text(
        apply_edits((OWN / "solution.py").read_text(), late_store)
    )
    checked = invoke("lab", "check", "class/ada")
    assert checked.output.startswith("7 of 7 points; grading decides another 3")
    assert (checked.exit_code, PRIVATE_REASON in checked.output) == (0, True)

    graded = invoke("lab", "grade", "class", "--course", "mine", "--workers", "1", "--unconfined")
    assert "7  ada: n" in graded.output
    *_, private = json.loads(Path("grades/ada/results.json").read_text())["tests"]
    assert (private["score"], private["visibility"]) == (0, "after_published")
    forgotten = invoke("lab", "grade", "class")
    assert (forgotten.exit_code, "--course FOLDER" in flat(forgotten.output)) == (4, True)
    refused = invoke("lab", "grade", "class", "--course", "class/ada/checks")
    assert (refused.exit_code, "use your own folder" in flat(refused.output)) == (2, True)


@pytest.mark.long
def test_submission_cannot_read_the_solution_in_the_course_folder(course: Path) -> None:
    lab = read_course(course).find("11")
    write(Path("ada"), {"resend.py": f"exec(open({str(lab.path('solution.py'))!r}).read())"})
    [result, *_] = check_lab(lab, Task(lab.name), Path("ada"))
    assert "PermissionError" in result.failure.message


@pytest.mark.long
def test_autograder_has_the_private_checks_of_one_lab_and_no_solution(course: Path) -> None:
    assert invoke("lab", "gradescope", "11", "--course", "mine").exit_code == 0
    with zipfile.ZipFile("autograder.zip") as archive:
        names = [name for name in archive.namelist() if name.startswith("course/")]
        archive.extractall("source", names)
        assert b"--course ./course" in archive.read("run_autograder")
    [lab] = read_course(Path("source/course")).labs
    assert lab.part == read_course(course).find("11").part
    assert lab.find("solution.py") is None


@pytest.mark.long
@pytest.mark.parametrize("folder", ["mine", "course-1", "course-2", "course-3"])
def test_course_verifies(course: Path, folder: str) -> None:
    if folder != "mine":
        write_sample(f"{folder}.json", Path(folder))
    result = invoke("lab", "verify", folder)
    assert result.exit_code == 0, result.output
    assert "The solution gets 10 of 10 points, and the starter 0." in result.output


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "old", "new", "code", "message"),
    [
        ("solution.py", "self.acknowledged.add", "print", 1, "solution does not get full points"),
        ("acknowledgements.py", "lab.Copy(", "lab.Cpy(", 1, "acknowledgements.py, line 10"),
        ("acknowledgements.py", "in sent,", "in snet,", 2, "line 11: NameError"),
        ("downtime.toml", '"kill"', '"kil"', 2, 'did you mean "kill"'),
    ],
)
def test_verify_names_what_is_wrong(
    course: Path, monkeypatch, name, old, new, code, message
) -> None:
    skip_hidden_seeds(monkeypatch)
    edit(OWN / name, old, new)
    result = invoke("lab", "verify", "mine", "--lab", "11")
    assert (result.exit_code, message in flat(result.output)) == (code, True), result.output


@pytest.mark.long
def test_verify_rejects_a_starter_that_is_the_solution(course: Path, monkeypatch) -> None:
    skip_hidden_seeds(monkeypatch)
    (OWN / "starter.py").write_text((OWN / "solution.py").read_text())
    result = invoke("lab", "verify", "mine", "--lab", "11")
    assert (result.exit_code, "starter already gets full points" in result.output) == (1, True)


@pytest.mark.long
@pytest.mark.parametrize(
    ("changes", "needs_solution"),
    [
        ('[[part]]\nname = "No faults"\npoints = 9', False),
        ('[[part]]\nname = "No faults"\nseeds = 9', True),
        ("[model]\nassumes = []", True),
        (QUORUMS, True),
    ],
)
def test_built_in_lab_needs_a_solution_only_if_its_checks_change(course, changes, needs_solution):
    write(course / "05-quorums", {"lab.toml": changes, "secret.py": PRIVATE_SCRIPT})
    result = invoke("lab", "verify", "mine", "--lab", "5")
    assert ("solution.py is missing" in result.output) is needs_solution
    assert result.exit_code == needs_solution


@pytest.mark.parametrize(
    ("name", "old", "new", "message"),
    [
        ("course.toml", '"05-quorums"', '"05-quorum"', 'did you mean "05-quorums"'),
        ("course.toml", '"01-one-crash"', "5", "have the same number or name"),
        ("course.toml", 'code = "mine"', 'code = ""', "code is empty"),
        ("course.toml", "format = 3", "format = 4", "written by a newer version"),
        ("course.toml", "lock_format = ", "lock_format = 9", "written by a newer version"),
        (
            "11-resend/lab.toml",
            "points = 4",
            "ponits = 4",
            'part[1]: unknown key "ponits"; did you',
        ),
        ("11-resend/lab.toml", "points = 4", "points = 0", "part[1].points: expected int >= 1"),
        ("11-resend/lab.toml", "points = 4", "points = ", "11-resend/lab.toml: Invalid value"),
        ("11-resend/lab.toml", '"retries"', '"retry"', '"retry" is not one of loss, delay'),
        ("11-resend/lab.toml", '"downtime.toml"', '"downtme.toml"', 'did you mean "downtime.toml"'),
        ("11-resend/lab.toml", '"downtime.toml"', '"../../x.toml"', "is outside the lab's folder"),
        ("11-resend/lab.toml", 'script = "ack', '# "', "it checks nothing"),
        ("11-resend/lab.toml", '"resend.py"', '"queue.py"', "would hide the Python module"),
        ("11-resend/lab.toml", 'side = "leaderless"', "", "needs side ="),
        ("11-resend/README.md", "{{ api }}", "{{ apy }}", "'apy' is undefined"),
        ("11-resend/README.md", "About", "{% About", "README.md, line 3"),
    ],
)
def test_invalid_course_is_refused_with_the_cause(course: Path, name, old, new, message) -> None:
    edit(course / name, old, new)
    result = invoke("lab", "start", "11", "ada", "--course", "mine")
    assert (result.exit_code, message in flat(result.output)) == (2, True), result.output
    assert not Path("ada").exists()


def test_course_that_was_saved_on_windows_gives_the_same_sheet(course: Path) -> None:
    expected = render_sheet(read_course(course).find("11"))
    for path in course.rglob("*.*"):
        path.write_bytes(b"\xef\xbb\xbf" + path.read_bytes().replace(b"\n", b"\r\n"))
    lab = read_course(course).find("11")
    assert render_sheet(lab) == expected
    assert starter_backend(lab).family == "leaderless"


def test_misspelled_part_of_a_built_in_lab_is_not_taken_for_a_new_one(course: Path) -> None:
    write(course / "05-quorums", {"lab.toml": '[[part]]\nname = "No fault"\npoints = 1'})
    with pytest.raises(ConfigError, match='did you mean "No faults"'):
        read_course(course)


@pytest.mark.parametrize("text", ["./missing", "missing/", "course.zip", "x/course.toml"])
def test_path_that_is_no_course_is_not_taken_for_a_code(course: Path, text: str) -> None:
    with pytest.raises(ConfigError):
        open_course(text)


def test_any_other_text_is_a_code_for_the_built_in_labs(course: Path) -> None:
    for code in ("2026/27", "autumn 26", "x" * 5_000):
        assert (open_course(code).is_built_in, open_course(code).code) == (True, code)


@pytest.mark.long
def test_examples_of_the_guide_form_a_course_that_verifies(course: Path, monkeypatch) -> None:
    skip_hidden_seeds(monkeypatch)
    listing, changes, *tables = re.findall(r"```toml\n(.*?)```", read_guide(), re.DOTALL)
    script, invariants = re.findall(r"```python\n(.*?)```", read_guide(), re.DOTALL)
    schedules, model, twist, question, fixed, choice, _measures = tables
    solution = read_solution(find_lab("5"))
    files = {"lab.toml": changes, "late_store.py": script, "solution.py": solution}
    write(course / "05-quorums", files)
    write(course, {"course.toml": listing})
    result = invoke("lab", "verify", "mine", "--lab", "5")
    assert "The solution gets 12 of 12 points" in result.output

    part = '[[part]]\nname = "Mine"\npoints = 1\n'
    questions = part.replace("Mine", "Q") + question + fixed + choice
    seats = find_lab("10").path("seats.toml").read_text()
    write(
        course / "05-quorums",
        {"lab.toml": model + part + schedules + questions + twist, "seats.toml": seats},
    )
    write(course / "05-quorums", {"invariants.py": invariants, "answers.toml": ""})
    lab = read_course(course).lab_of(Task("05-quorums"))
    assert [bool(part.schedules) for part in lab.part[3:]] == [True, False, False]
    assert lab.part[4].question[-1].variant_answer == "choice-write"
    assert len(load_check_functions(lab.path("invariants.py"))) == 1


def test_new_course_overwrites_nothing(course: Path) -> None:
    write(Path("other"), {"11-resend/README.md": "mine"})
    assert [invoke("lab", "new", name).exit_code for name in ("mine", "other")] == [2, 2]
    assert [path.name for path in Path("other").rglob("*.*")] == ["README.md"]


def test_starter_that_solves_another_chosen_lab_gets_a_warning() -> None:
    assert len([*starter_warnings(LABS)]) == 2
    assert [*starter_warnings([find_lab("3"), find_lab("5")])] == []


def test_twist_changes_the_numbers_of_the_sheet_the_starter_and_the_checks() -> None:
    lab = Task("05-quorums", course="autumn26").assigned(find_lab("5"))
    assert "W = 2 and R = 4." in render_sheet(lab)
    assert "W = 3" not in render_sheet(lab) + lab.starter_text()
    backend = starter_backend(lab)
    promises = backend.promises(backend.settings_type(), 5)
    assert (promises.w, promises.r) == (2, 4)


@pytest.mark.long
@pytest.mark.parametrize("lab", LABS, ids=lambda lab: lab.name)
def test_sheet_in_the_browser_advises_only_what_works_there(lab) -> None:
    sheet = render_sheet(Task(lab.name, "ada", "autumn26").assigned(lab), browser=True)
    for advice in ("breakpoint", "change a scenario", "`replication ", "path of a report"):
        assert advice not in sheet
    assert ("request.key" in sheet) is (lab in CODING_LABS)


@pytest.mark.long
def test_part_that_passes_keeps_what_the_code_printed(tmp_path: Path) -> None:
    lab = find_lab("siblings")
    text = apply_edits(
        read_solution(lab),
        [
            (
                "        self.versions = {}\n",
                '        self.versions = {}\n        print("started")\n',
            )
        ],
    )
    (tmp_path / lab.file).write_text(text)
    [result, *_] = check_lab(lab, Task(lab.name), tmp_path, only=1)
    assert (result.score, result.printed[:8]) == (4, "started\n")
