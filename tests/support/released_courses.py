"""Records the questions and checks with which a release loads courses that change a built-in lab.

    python -m tests.support.released_courses COMMIT

It runs that commit's code, and adds its results to ``tests/lab/legacy/released_courses.json``,
which ``test_released_courses.py`` checks. Only ``main`` may import today's test support.
"""

import io
import json
import os
import re
import subprocess
import sys
import tarfile
import tomllib
from collections.abc import Callable, Iterator
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory

RECORD = Path(__file__).parents[1] / "lab/legacy/released_courses.json"
Files = dict[str, str]


def write_course(folder: Path, files: Files) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return folder


def describe(lab, lock_format: int, cases: Callable) -> dict[str, list[str]]:
    """Return by part what a student with this lock must do: points, questions and marked cases."""
    described = {}
    parts = [(part.name, part) for part in lab.part]
    parts += [(f"{twist.name}: {twist.part.name}", twist.part) for twist in lab.twist]
    for name, part in parts:
        lines = [f"{part.points} points"]
        for each in part.question:
            if each.since <= lock_format <= (getattr(each, "until", 0) or lock_format):
                subject = json.dumps(each.needs) if each.needs else each.measure or each.check
                lines.append(f"{each.name}: {subject} of {each.side} in {each.scenario}")
        if part.script:
            marked = (case for case in cases(lab, part) if hasattr(case, "since"))
            lines += [f"case {case.__name__}" for case in marked]
        described[name] = lines
    return described


def _changes(lab) -> Iterator[tuple[str, Files]]:
    """Yield the ways in which a lecturer of the running release may have changed ``lab``."""
    yield "unchanged", {}
    yield "own sheet", {"README.md": "# Our own sheet\n"}
    if answers := lab.find("answers.toml"):
        keys = tomllib.loads(answers.read_text(encoding="utf-8"))
        yield "own answers", {"answers.toml": "".join(f'{key} = ""\n' for key in keys)}
    if lab.twist:
        tables = ""
        for twist in lab.twist:
            task = " ".join(["Our own task.", *re.findall(r"replication simulate .*", twist.task)])
            tables += f'[[twist]]\nname = "{twist.name}"\ntask = "{task}"\n'
        if lab.is_experiment:
            yield "own tasks", {"lab.toml": tables}
        yield "no twists", {"lab.toml": "twist = []\n"}


def _module(*names: str):
    """Import the first of these modules of ``replication.lab`` that the running release has."""
    for name in names:
        if (Path("replication/lab") / f"{name.replace('.', '/')}.py").is_file():
            return import_module(f"replication.lab.{name}")
    return None


def record_running_release() -> dict:
    courses = _module("courses", "definition.courses")
    lock_format = _module("catalogue", "definition.catalogue").FORMAT
    load_cases = _module("check_files", "definition.check_files").load_check_functions
    scripts = _module("legacy.scripts")

    def cases(lab, part):
        return scripts.script_cases(lab, part) if scripts else load_cases(lab.path(part.script))

    listings = {"": ""}
    if courses.COURSE_FORMAT > 1:
        listings[", dated"] = f"format = 2\nlock_format = {lock_format}\n"
    recorded = {}
    for built_in in courses.all_labs():
        for change, own_files in _changes(built_in):
            for suffix, listing in listings.items():
                files = {f"{built_in.name}/{name}": text for name, text in own_files.items()}
                files["course.toml"] = f'{listing}code = "c"\nlabs = ["{built_in.name}"]\n'
                with TemporaryDirectory() as folder:
                    [lab] = courses.read_course(write_course(Path(folder), files)).labs
                    parts = describe(lab, lock_format, cases)
                recorded[f"{built_in.name}, {change}{suffix}"] = {"files": files, "parts": parts}
    return {"lock_format": lock_format, "courses": recorded}


def main(commit: str) -> None:
    from tests.support.paths import ROOT

    packages = ("replication", "leader", "leaderless", "scenarios")
    archive = subprocess.check_output(["git", "archive", commit, *packages], cwd=ROOT)
    with TemporaryDirectory() as folder, tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        tar.extractall(folder, filter="data")
        environment = {**os.environ, "PYTHONPATH": folder}
        output = subprocess.check_output(
            [sys.executable, "-P", __file__], cwd=folder, env=environment
        )
    release = json.loads(output)
    rows = json.loads(RECORD.read_text(encoding="utf-8")) if RECORD.is_file() else []
    rows = [row for row in rows if row["commit"] != commit]
    for name, course in release["courses"].items():
        rows.append({"commit": commit, "format": release["lock_format"], "name": name, **course})
    RECORD.write_text("[\n" + ",\n".join(map(json.dumps, rows)) + "\n]\n", encoding="utf-8")


if __name__ == "__main__":
    if sys.argv[1:]:
        main(*sys.argv[1:])
    else:
        print(json.dumps(record_running_release()))
