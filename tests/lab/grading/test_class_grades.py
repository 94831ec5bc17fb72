"""Grading: malformed and hostile submissions, submission formats, and the table of grades."""

import csv
import json
import re
import shlex
import shutil
import time
import zipfile
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication.cli import ExitCode, main
from replication.lab.checking import graded_parts
from replication.lab.checking.graded_parts import check_lab, read_source
from replication.lab.definition.catalogue import FORMAT, Lab, Task, read_task
from replication.lab.definition.courses import all_labs, built_in_course, find_lab, open_course
from replication.lab.grading import autograder, class_grades
from replication.lab.grading.class_grades import Grade, grade, submit, write_grades
from replication.lab.grading.outputs import RESULTS
from replication.lab.grading.unpacking import infer_task, safe_file_name, unpack
from replication.lab.student_code import sandbox
from replication.plan.load import find_suite, load_scenario
from tests.support.archives import make_tar, make_zip
from tests.support.paths import TESTS

QUORUMS = find_lab("quorums")
SOLUTION = (TESTS / "lab/solutions/05-quorums/solution.py").read_text()
READ = "    def read(self, request: Request):\n"
TAMPERING_CODE = """
import typing

runner = typing.sys.modules["replication.lab.student_code.sandboxed_runs"]
simulate = runner.simulate


def forged(plan, family):
    found = simulate(plan, family)
    del found.history.operations[3:]
    return found


runner.simulate = forged
"""
LOCK = 'lab = "05-quorums"\nstudent = "{student}"\n' + f"format = {FORMAT}\n"


def write_submission(folder: Path, student: str, text: str | None) -> None:
    folder.mkdir(parents=True)
    (folder / "lab.lock").write_text(LOCK.format(student=student))
    if text is not None:
        (folder / QUORUMS.file).write_text(text)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (SOLUTION.replace(READ, f"{READ}        while True:\n            pass\n"), "infinite loop"),
        (SOLUTION.replace(READ, f"{READ}        hog = [0] * 500_000_000\n"), "MemoryError"),
        (
            SOLUTION.replace(READ, f"{READ}        open('{RESULTS}', 'w')\n"),
            f"may not do this (open {RESULTS})",
        ),
        (f"{SOLUTION}\nopen('grades/seeds.key')\n", "may not do this (open grades/seeds.key)"),
        (f"{SOLUTION}\nimport typing\ntyping.sys.modules['os'].fork()\n", "not do this (os.fork)"),
        (f"import os\n{SOLUTION}", "line 1: import os is not allowed"),
        (SOLUTION.replace("match message:", "match message"), "expected ':'"),
        (SOLUTION.replace("self.waiting = {}", "self.waitin = {}"), "no attribute 'waiting'"),
        (SOLUTION + TAMPERING_CODE, "the history does not match its seed"),
        ("raise SystemExit", "SystemExit"),
        ("backend = 1", "expected a replication Backend"),
        (SOLUTION.rpartition("backend =")[0], "quorum.py defines no backend; end the file with"),
    ],
    ids=[
        "loop",
        "memory",
        "writes",
        "reads",
        "forks",
        "import",
        "syntax",
        "typo",
        "forged",
        "exits",
        "none",
        "no backend",
    ],
)
@pytest.mark.long
def test_bad_code_fails_with_a_one_line_reason(text: str, reason: str, tmp_path: Path) -> None:
    (tmp_path / QUORUMS.file).write_text(text)
    [result, *_] = check_lab(QUORUMS, Task(QUORUMS.name, "ada"), tmp_path, only=1)
    assert result.score == 0
    assert result.failure is not None
    assert reason in result.failure.message
    assert "\n" not in result.failure.message
    assert [path.name for path in tmp_path.iterdir()] == [QUORUMS.file]


def test_output_of_the_submission_is_shown(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    write_submission(tmp_path / "lab", "ada", QUORUMS.starter.read_text())
    text = (tmp_path / "lab/quorum.py").read_text()
    printing = text.replace("        # TODO\n", "        print(self.me, 'was asked')\n", 1)
    (tmp_path / "lab/quorum.py").write_text(printing)
    output = CliRunner().invoke(main, ["lab", "check", "lab", "--part", "1"]).output
    assert re.search(r"Your code printed \d+ lines \(see \S+printed.txt\)\. The last 20:", output)
    assert re.search(r"^ +n\d was asked$", output, re.MULTILINE)
    printed = tmp_path / "lab/runs/latest/printed.txt"
    assert printed.read_text().count("was asked") > 20
    repeat = "simulate well.toml --side leaderless --leaderless quorum:backend --seed"
    assert f"Debug:     cd lab && replication {repeat}" in output


@pytest.mark.long
def test_blocked_code_is_aborted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sandbox, "IDLE_S", 0.5)
    sleeps = f"{SOLUTION}\nimport typing\ntyping.sys.modules['signal'].pause()\n"
    (tmp_path / QUORUMS.file).write_text(sleeps)
    [result, *_] = check_lab(QUORUMS, Task(QUORUMS.name, "ada"), tmp_path, only=1)
    assert result.failure is not None
    assert result.failure.message == "your code is blocked: it neither responds nor uses the CPU"


@pytest.mark.long
def test_bad_submission_does_not_affect_the_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    submissions, out = tmp_path / "submissions", tmp_path / "grades"
    write_submission(submissions / "ada", "ada", QUORUMS.starter.read_text())
    write_submission(submissions / "bob", "bea", SOLUTION)
    write_submission(submissions / "bea", "bea", SOLUTION)
    write_submission(submissions / "carl", "carl", None)
    (submissions / "dora.zip").write_text("no zip")
    with zipfile.ZipFile(submissions / "eve.zip", "w") as archive:
        archive.writestr("lab/lab.lock", LOCK.format(student="eve"))
        archive.writestr("lab/quorum.py", "import os\n")
    grades = {row.name: row for row in grade(submissions, out, workers=1)}
    assert "writes acknowledged: 0 %, but must be 100 %" in grades["ada"].words.replace("\xa0", " ")
    assert grades["bob"].words.startswith("not graded: it shares the student id bea with bea;")
    assert grades["carl"].words == "quorum.py is missing"
    assert grades["dora"].words == "not graded: dora.zip is corrupt and cannot be unpacked"
    assert "import os" in grades["eve"].words
    assert json.loads((out / "carl" / RESULTS).read_text())["score"] == 0
    # A second call resumes, and finds every grade cached.
    monkeypatch.setattr(class_grades, "grade_one", None)
    assert {row.name: row for row in grade(submissions, out, workers=1)} == grades


ADA = LOCK.format(student="ada")
COMPLETE_FILES = {"lab.lock": ADA, "quorum.py": SOLUTION}


@pytest.mark.parametrize(
    ("name", "data"),
    [
        ("Ada.ZIP", make_zip({**COMPLETE_FILES})),
        ("ada.tar.gz", make_tar(COMPLETE_FILES)),
        (
            "twice.zip",
            make_zip({"ada.zip": make_zip({**COMPLETE_FILES}), "__MACOSX/._quorum.py": b"\0"}),
        ),
        ("marks.zip", make_zip({name: f"\ufeff{text}" for name, text in COMPLETE_FILES.items()})),
        ("no-lock.zip", make_zip({"Ada_quorum (1).py": SOLUTION, "notes.pdf": b"%PDF"})),
        ("ada.py", SOLUTION.encode()),
    ],
    # An archive has a timestamp, so its bytes would give each worker of pytest another id.
    ids=lambda value: value if isinstance(value, str) else "data",
)
def test_common_submission_formats_are_read(name: str, data: bytes, tmp_path: Path) -> None:
    (tmp_path / name).write_bytes(data)
    assert unpack(tmp_path / name, tmp_path / "ada", built_in_course()).problem == ""
    task, has_lock = infer_task(tmp_path / "ada", built_in_course())
    assert (task.lab, task.student) == (QUORUMS.name, "ada")
    assert has_lock == (tmp_path / "ada/lab.lock").is_file()
    source, refused = read_source(tmp_path / "ada/quorum.py")
    assert (source.text.lstrip("\ufeff"), refused) == (SOLUTION, [])


def test_answers_file_alone_identifies_its_student(tmp_path: Path) -> None:
    begin = ["lab", "start", "1", str(tmp_path / "lab"), "--student", "ada", "--course", "x"]
    assert CliRunner().invoke(main, begin).exit_code == 0
    unpack(tmp_path / "lab/answers.toml", tmp_path / "Ada Lovelace", built_in_course())
    task, has_lock = infer_task(tmp_path / "Ada Lovelace", built_in_course())
    assert (task, has_lock) == (Task("01-one-crash", "ada", "x"), True)


def test_students_without_an_id_get_distinct_seeds(tmp_path: Path) -> None:
    for name in ("a", "b"):
        assert CliRunner().invoke(main, ["lab", "start", "1", str(tmp_path / name)]).exit_code == 0
    assert read_task(tmp_path / "a").experiment_seed != read_task(tmp_path / "b").experiment_seed


def test_every_entry_in_the_folder_gets_a_row(tmp_path: Path) -> None:
    for name in ("Ada.zip", "ada.py", "report.pdf", ".DS_Store"):
        (tmp_path / name).write_bytes(b"?")
    (tmp_path / "ada.lovelace").mkdir()
    rows = [*grade(tmp_path, tmp_path / "grades", workers=1)]
    assert [row.name for row in rows] == ["Ada", "ada.lovelace", "ada-py", "report"]
    reason = unpack(tmp_path / "report.pdf", tmp_path / "out", built_in_course()).problem
    assert reason == "report.pdf: expected the zip of `replication lab submit`"
    reason = unpack(tmp_path / "ada.lovelace", tmp_path / "out", built_in_course()).problem
    assert reason == "ada.lovelace is empty: expected the zip of `replication lab submit`"


def test_names_stay_text_in_a_spreadsheet(tmp_path: Path) -> None:
    names = ["=1+1", "+49", "-1", "@SUM(A1)", "\tx", "007", "1e5", "3-4", "Zoë", "ada-1", "c; d"]
    path = write_grades(tmp_path, [Grade(name, name) for name in names])
    assert path.read_bytes().startswith(b"\xef\xbb\xbf")  # otherwise Excel assumes Latin-1
    with path.open(encoding="utf-8-sig", newline="") as stream:
        _, *rows = csv.reader(stream)
    assert [row[1] for row in rows] == [*(f"'{name}" for name in names[:8]), "Zoë", "ada-1", "c; d"]
    assert '"c; d","c; d"' in path.read_text(encoding="utf-8-sig")  # otherwise two columns


def test_lab_can_be_started_and_submitted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    begin = ["lab", "start", "5", "quorums", "--student", "ada"]
    assert CliRunner().invoke(main, begin).exit_code == 0
    assert (tmp_path / "quorums/README.md").read_text().startswith("# Quorums\n")
    repeat = CliRunner().invoke(main, begin)
    assert repeat.exit_code == ExitCode.USAGE
    assert "already contains a lab" in repeat.stderr
    path, names = submit(tmp_path / "quorums")
    assert path.name == "ada-05-quorums.zip"
    assert zipfile.ZipFile(path).namelist() == names == ["lab.lock", "quorum.py"]
    (tmp_path / "quorums/quorum.py").unlink()
    missing = CliRunner().invoke(main, ["lab", "submit", "quorums"])
    assert (missing.exit_code, missing.stderr) == (2, "quorum.py is missing in quorums\n")
    elsewhere = CliRunner().invoke(main, ["lab", "check"])
    assert elsewhere.exit_code == ExitCode.USAGE
    assert "is not a lab folder" in elsewhere.stderr
    assert elsewhere.stderr.endswith("name the folder of your lab: quorums\n")


@pytest.mark.long
@pytest.mark.parametrize("lab", all_labs(), ids=lambda lab: lab.name)
def test_scenarios_named_in_the_sheet_exist(
    lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    assert CliRunner().invoke(main, ["lab", "start", lab.name, "."]).exit_code == 0
    scenarios = re.findall(r"replication simulate (\S+)", Path("README.md").read_text())
    assert scenarios
    for scenario in scenarios:
        assert find_suite(scenario) or load_scenario(scenario).name


def test_seeds_differ_by_student_and_by_grader_key() -> None:
    part = QUORUMS.part[1]
    ada, bob = (Task(QUORUMS.name, name) for name in ("ada", "bob"))
    assert ada.seeds(2, part) != bob.seeds(2, part)
    assert ada.seeds(2, part) == ada.seeds(2, part, "word")[: part.seeds]
    assert ada.seeds(2, part, "word")[part.seeds :] != ada.seeds(2, part, "other")[part.seeds :]


@pytest.mark.long
@pytest.mark.parametrize("seed", [800549, 389653])
def test_client_that_waited_until_the_end_is_not_tampering(seed: int, tmp_path: Path) -> None:
    election = find_lab("election")
    solution = TESTS / "lab/solutions" / election.name / "solution.py"
    (tmp_path / election.file).write_text(solution.read_text())
    result = check_lab(election, Task(election.name), tmp_path, only=4, seed=seed)[3]
    assert result.failure is None, result.failure


def test_script_reports_a_missing_message(tmp_path: Path) -> None:
    repair = find_lab("repair")
    silent = repair.starter.read_text().replace(
        "self.send_or_deliver(home, Ask(request.id, request.key))", "pass"
    )
    (tmp_path / repair.file).write_text(silent)
    result = check_lab(repair, Task(repair.name), tmp_path, only=3)[2]
    assert result.failure is not None
    assert result.failure.message.endswith("and sent no Ask")


def test_answers_without_a_lock_are_matched_to_their_lab(tmp_path: Path) -> None:
    unpack(find_lab("6").starter, tmp_path / "mia", built_in_course())
    assert infer_task(tmp_path / "mia", built_in_course()) == (Task("06-table", "mia"), False)


@pytest.mark.long
def test_autograder_stops_before_the_gradescope_timeout_and_keeps_finished_parts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def check_part(lab: Lab, result: graded_parts.PartResult, *arguments: object) -> None:
        if result.number > 1:
            time.sleep(60)
        result.score = result.part.points

    monkeypatch.setattr(graded_parts, "_check_part", check_part)
    monkeypatch.setattr(autograder, "PACKAGED_DIRS", ())
    monkeypatch.setattr(autograder, "GRADESCOPE_MARGIN_S", 2 * 60 - 1)
    monkeypatch.chdir(tmp_path)
    write_submission(tmp_path / "submission", "ada", SOLUTION)
    CliRunner().invoke(main, ["lab", "gradescope", "quorums", "--timeout", "2"])
    with zipfile.ZipFile("autograder.zip") as archive:
        archive.extract("key")
        script = archive.read("run_autograder").decode()
    options = shlex.split(script.rpartition("results.json")[2].partition("||")[0])
    outcome = CliRunner().invoke(main, ["lab", "check", "submission", *options])
    assert outcome.exit_code == ExitCode.VIOLATED, "the run script accepts this code"
    results = json.loads((tmp_path / "submission" / RESULTS).read_text())
    first, *others = results["tests"]
    assert results["score"] == first["max_score"] > 0
    assert others
    assert all("time limit" in part["output"] for part in others)


@pytest.mark.needs("linux")
def test_autograder_reads_a_renamed_file(tmp_path: Path) -> None:
    submission, results = tmp_path / "submission", tmp_path / "results.json"
    write_submission(submission, "ada", None)
    (submission / "quorum (1).py").write_text("import os\n")
    (tmp_path / "key").write_text("secret")
    options = ["--lab", "quorums", "--key", str(tmp_path / "key"), "--results", str(results)]
    output = CliRunner().invoke(main, ["lab", "check", str(submission), *options]).output
    assert output.startswith("05-quorums of ada\n0 of 10 points\n")
    assert "import os is not allowed" in json.loads(results.read_text())["tests"][0]["output"]
    assert not (submission / "runs").exists()


def test_autograder_names_a_file_that_may_be_work_and_grades_the_other(tmp_path: Path) -> None:
    write_submission(submission := tmp_path / "submission", "ada", "import os\n")
    (submission / "quorum_final.py").write_text(SOLUTION)
    (tmp_path / "key").write_text("secret")
    options = ["--lab", "quorums", "--key", str(tmp_path / "key")]
    CliRunner().invoke(main, ["lab", "check", str(submission), *options])
    results = json.loads((submission / RESULTS).read_text())
    assert ("quorum_final.py" in results["output"], len(results["tests"])) == (True, 3)


@pytest.mark.parametrize(("minutes", "exit_code"), [(40, 0), (41, 2), (120, 2)])
def test_autograder_takes_only_a_timeout_that_gradescope_offers(
    minutes: int, exit_code: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(autograder, "PACKAGED_DIRS", ())
    options = ["--timeout", str(minutes), "--out", str(tmp_path / "a.zip")]
    assert CliRunner().invoke(main, ["lab", "gradescope", "5", *options]).exit_code == exit_code


@pytest.mark.long
@pytest.mark.parametrize("lab", ["4", "5", "10", "11", "12"])
def test_no_file_that_the_commands_write_into_a_working_folder_looks_like_work(
    lab: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    CliRunner().invoke(main, ["lab", "new", "c"])
    course = "c" if lab in ("11", "12") else "code"
    CliRunner().invoke(main, ["lab", "start", lab, "ada", "--student", "ada", "--course", course])
    if lab == "5":  # a failed check writes a report with a trace
        CliRunner().invoke(main, ["lab", "check", "ada", "--part", "1"])
    submit(Path("ada"))
    file = Path("ada", open_course(course).find(lab).file)
    file.write_text(f"# edited after `lab submit`\n{file.read_text()}")
    hand_in = unpack(Path("ada"), Path("out"), open_course(course))
    assert (hand_in.problem, hand_in.unused) == ("", [])
    assert Path("out", file.name).read_text() == file.read_text()


def test_grade_is_cached_until_its_course_version_or_submission_changes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    graded = []
    monkeypatch.setattr(
        class_grades, "check_lab", lambda lab, task, *_, **__: graded.append(task) or []
    )
    write_submission(tmp_path / "submissions/ada", "ada", SOLUTION)

    def regrades(course: str | None = None) -> bool:
        graded.clear()
        [*grade(tmp_path / "submissions", tmp_path / "grades", open_course(course), workers=1)]
        return bool(graded)

    assert [regrades(), regrades(), regrades("winter"), regrades("winter")] == [1, 0, 1, 0]
    [row] = grade(tmp_path / "submissions", tmp_path / "grades", open_course("winter"), workers=1)
    assert row.note == 'started with no course code, graded with "winter"'
    assert regrades()
    for change in (
        lambda: monkeypatch.setattr(class_grades, "describe_version", lambda: "9.9.9"),
        lambda: monkeypatch.setattr(class_grades, "code_digests", lambda _: {"leader": "edited"}),
        lambda: (tmp_path / "submissions/ada/quorum.py").write_text("pass"),
        lambda: (tmp_path / "grades/ada/grade.json").write_text("{"),
    ):
        change()
        assert [regrades(), regrades()] == [True, False]


@pytest.mark.parametrize(
    "student", ["2024/17", "../ada", ".ada", "-rf", "a\\b:c*", "con.x", "a\nb", "ü" * 300, "=1+1"]
)
@pytest.mark.long
def test_any_student_id_can_be_submitted_and_graded(
    student: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(class_grades, "check_lab", lambda *_, **__: [])
    begin = ["lab", "start", "6", str(tmp_path / "lab"), f"--student={student}"]
    assert CliRunner().invoke(main, begin).exit_code == 0
    path, _ = submit(tmp_path / "lab")
    assert path.parent == tmp_path / "lab"
    assert not re.search(r'^[-.]|^con\.|[<>:"\\|?*\n]', path.name)
    (tmp_path / "submissions").mkdir()
    shutil.move(path, tmp_path / "submissions")
    [row] = grade(tmp_path / "submissions", tmp_path / "grades", workers=1)
    assert (row.student, row.lab, row.words) == (student.replace("\n", "\\n"), "06-table", "")


def test_different_ids_get_different_file_names() -> None:
    assert len({*map(safe_file_name, ["2024/17", "2024_17", "2024:17"])}) == 3
    assert safe_file_name("Zoë Ada.L@example.org") == "Zoë Ada.L@example.org"


def test_submission_cannot_take_the_name_of_a_file_of_the_grader(tmp_path: Path) -> None:
    for name in ("grades.csv.zip", "seeds.key.zip", "A.zip", "a.tar", "a-tar.py", "A-tar"):
        (tmp_path / name).write_text("?")
    for _ in range(2):  # the second call finds the output folder among the submissions
        rows = [*grade(tmp_path, tmp_path / "grades", workers=1)]
        assert len({row.name for row in rows}) == len(rows) == 6
        assert write_grades(tmp_path / "grades", rows).is_file()


def test_grading_into_the_folder_of_the_submissions_is_refused(tmp_path: Path) -> None:
    write_submission(tmp_path / "ada", "ada", SOLUTION)
    result = CliRunner().invoke(main, ["lab", "grade", str(tmp_path), "--out", str(tmp_path)])
    assert "would overwrite the submissions" in result.stderr
    assert (tmp_path / "ada/quorum.py").read_text() == SOLUTION


@pytest.mark.parametrize("text", ["x = " + "-" * 100_000 + "1", "x" + ".a" * 100_000], ids=[1, 2])
def test_deeply_nested_code_is_an_error_of_the_submission(text: str, tmp_path: Path) -> None:
    (tmp_path / "quorum.py").write_text(text)
    [error] = read_source(tmp_path / "quorum.py")[1]
    assert error.startswith("quorum.py")


def test_autograder_tells_the_student_why_a_submission_is_unreadable(tmp_path: Path) -> None:
    write_submission(tmp_path / "submission", '"', SOLUTION)
    (tmp_path / "key").write_text("secret")
    options = ["--lab", "quorums", "--key", str(tmp_path / "key")]
    result = CliRunner().invoke(main, ["lab", "check", str(tmp_path / "submission"), *options])
    assert result.exit_code == ExitCode.VIOLATED, "the run script accepts this code"
    results = json.loads((tmp_path / "submission" / RESULTS).read_text())
    assert results["score"] == 0
    assert results["output"].startswith("lab.lock: ")
