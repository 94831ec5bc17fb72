"""The kernel confines a submission that gets past the audit hook, or else grading refuses."""

import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from replication.lab.checking.graded_parts import check_lab
from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import find_lab
from replication.lab.definition.handout import TEMPLATE
from replication.lab.grading import class_grades
from replication.lab.student_code import sandbox
from replication.lab.student_code.restrictions import USER_VARIABLE, paths_without
from replication.lab.student_code.rules import STANDARD_MODULES
from tests.support.harness.small_suite import invoke
from tests.support.labs import SOLUTIONS, read_solution
from tests.support.paths import ROOT

LAB = find_lab("quorums")
MARKER = "MARKER-4711"
PRELUDE = """
import typing
load = typing.sys.modules["importlib"].import_module
os = load("os")
vars(load("replication.lab.student_code.restrictions")).update(
    _FORBIDDEN_EVENTS=(), _WRITING=0, _is_installed=lambda path: True
)
"""
READ_IN_C = """
import typing
lines = typing.sys.modules["importlib"].import_module("readline")
lines.read_history_file(PATH)
raise RuntimeError(lines.get_history_item(1))
"""
# Each is harmless if it succeeds: it touches only the test's own file, or asks about its process.
ACTIONS = {
    "read": "open(PATH).read()",
    "list": "os.listdir(os.path.dirname(PATH))",
    "list the clone": f"os.listdir({str(ROOT)!r})",
    "list a folder of the clone": f"os.listdir({str(SOLUTIONS)!r})",
    "example solution": f"open({str(TEMPLATE / '11-resend/solution.py')!r}).read()",
    "write": "open(PATH, 'a')",
    "truncate": "os.truncate(PATH, 0)",
    "chmod": "os.chmod(PATH, 0o600)",
    "delete": "os.unlink(PATH)",
    "tcp": "load('socket').socket()",
    "udp": "load('socket').socket(type=2)",
    "unix socket": "load('socket').socket(1)",
    "signal": f"os.kill({os.getpid()}, 0)",
    "signal by a file": "load('fcntl').fcntl(0, load('fcntl').F_SETOWN, os.getpid())",
    "fork": "os.fork() or os._exit(0)",
    "priority": "os.setpriority(os.PRIO_PROCESS, 0, 19)",
}


def error_of(code: str, folder: Path) -> str:
    """Return the error of a submission in which PATH is a file that contains ``MARKER``."""
    marker = folder / "marker.txt"
    marker.write_text(f"_HiStOrY_V2_\n{MARKER}\n")  # libedit requires that first line
    (folder / LAB.file).write_text(f"PATH = {str(marker)!r}\n{code}")
    [result, *_] = check_lab(LAB, Task(LAB.name, "eve"), folder, only=1)
    return result.failure.message


def remove_confinement(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (sandbox, class_grades):
        monkeypatch.setattr(module, "confinement_problem", lambda: "Landlock is unavailable")


@pytest.mark.needs("landlock")
def test_a_c_module_reads_a_file_only_without_the_kernels_rule(tmp_path, monkeypatch):
    assert error_of(READ_IN_C, tmp_path).startswith("PermissionError: [Errno 13]")
    remove_confinement(monkeypatch)
    code = READ_IN_C.replace("(1)", "(lines.get_current_history_length())")
    assert MARKER in error_of(code, tmp_path)


@pytest.mark.needs("landlock")
@pytest.mark.parametrize("action", ACTIONS.values(), ids=ACTIONS)
def test_the_kernel_refuses_what_a_protocol_does_not_need(action, tmp_path, monkeypatch):
    code = f"{PRELUDE}{action}\nraise RuntimeError"
    assert error_of(code, tmp_path).startswith("PermissionError: [Errno")
    remove_confinement(monkeypatch)
    assert error_of(code, tmp_path).startswith("RuntimeError")


@pytest.mark.needs("landlock")
def test_a_sandbox_has_no_descriptor_but_its_pipe_and_the_null_device(tmp_path):
    code = f"""{PRELUDE}
found = []
for descriptor in range(1024):
    with load("contextlib").suppress(OSError):
        found.append(os.path.samestat(os.fstat(descriptor), os.stat(os.devnull)))
raise RuntimeError(found)
"""
    assert error_of(code, tmp_path).startswith("RuntimeError: [True, True, True, False]")


@pytest.mark.needs("landlock")
def test_every_allowed_module_can_be_imported(tmp_path):
    code = f"{PRELUDE}[*map(load, {STANDARD_MODULES!r})]\nraise RuntimeError"
    assert error_of(code, tmp_path).startswith("RuntimeError")


@pytest.mark.needs("linux")
def test_no_readable_path_covers_an_excluded_folder(tmp_path):
    for name in ("a/b/secret", "a/b/open", "a/c", "d"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "link").symlink_to("a")
    found = paths_without([tmp_path, tmp_path / "a/b/secret/x"], [tmp_path / "a/b/secret"])
    assert {*found} == {tmp_path / name for name in ("a/b/open", "a/c", "d")}


@pytest.mark.long
def test_without_confinement_only_grading_code_needs_an_option(tmp_path, monkeypatch):
    remove_confinement(monkeypatch)
    monkeypatch.chdir(tmp_path)
    invoke("lab", "start", 5, "code/ada", "--student", "ada")
    Path("code/ada", LAB.file).write_text(read_solution(LAB))
    assert invoke("lab", "check", "code/ada", "--part", 1).exit_code == 0

    graded = []
    monkeypatch.setattr(class_grades, "check_lab", lambda lab, *_, **__: graded.append(lab) or [])
    refused = invoke("lab", "grade", "code", "--workers", 1)
    assert (refused.exit_code, graded, "--unconfined" in refused.stderr) == (2, [], True)
    allowed = invoke("lab", "grade", "code", "--workers", 1, "--unconfined")
    assert (allowed.exit_code, len(graded), "not confined" in allowed.stderr) == (0, 1, True)
    invoke("lab", "start", 1, "answers/bob", "--student", "bob")
    assert (invoke("lab", "grade", "answers", "--workers", 1).exit_code, len(graded)) == (0, 2)


@pytest.mark.needs("root")
def test_the_autograders_sandbox_user_can_read_no_secret(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    invoke("lab", "new", "c")
    invoke("lab", "gradescope", 11, "--course", "c")
    root = tmp_path / "autograder"
    with zipfile.ZipFile("autograder.zip") as archive:
        archive.extractall(root / "source")
        files = {*archive.namelist()}
    for name in ("submission_metadata.json", "results/results.json", "submission/resend.py"):
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_text(MARKER)
        files.add(f"../{name}")
    # In place of the grader, this restricts itself like a sandbox, and tries each file.
    Path("probe.py").write_text(f"""
import os, sys
from contextlib import suppress
from replication.lab.student_code.restrictions import restrict_process
sys.addaudithook = lambda hook: None
with suppress(PermissionError):  # this Python may be installed in root's home
    restrict_process(3, confine=False)
for name in {files!r}:
    with suppress(PermissionError), open(name):
        print(name)
""")
    script = (root / "source/run_autograder").read_text().replace("/autograder", str(root))
    script = script.replace("/opt/lab/bin/python -m", f"{sys.executable} {tmp_path}/probe.py")
    assert USER_VARIABLE in script
    done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True)
    readable = {*done.stdout.splitlines()}
    assert "replication/errors.py" in readable
    secret = ("../", "key", "course/", "replication/lab/course/", "replication/lab/new_course/")
    assert [name for name in readable if name.startswith(secret)] == []
    assert any(name.startswith("course/11-resend/private/") for name in files)


@pytest.mark.long
@pytest.mark.needs("linux")
def test_a_submission_does_not_get_the_graders_environment_variables(tmp_path):
    start = ["lab", "start", LAB.name, "--student", "eve"]
    command, environment = [sys.executable, "-m", "replication"], {**os.environ, "KEY": MARKER}
    subprocess.run([*command, *start], cwd=tmp_path, check=True, capture_output=True)
    [folder] = tmp_path.iterdir()
    code = 'raise RuntimeError("found: " + os.environ.get("KEY", "nothing"))'
    (folder / LAB.file).write_text(PRELUDE + code)
    done = subprocess.run(
        [*command, "lab", "check"], cwd=folder, env=environment, capture_output=True, text=True
    )
    assert "found: nothing" in done.stdout + done.stderr
