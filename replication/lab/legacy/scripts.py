"""Selects the cases of a script that apply to a course from an earlier release.

A course or a student's folder may have copies of the built-in files, so files are recognized by
their content.
"""

import hashlib
from collections.abc import Callable
from pathlib import Path

from replication.lab.definition.catalogue import BUILT_IN, SHEET, STARTER, Lab, Part
from replication.lab.definition.check_files import load_check_functions
from replication.lab.definition.courses import all_labs
from replication.plan.files import read_text

# A course without ``lock_format`` may have been written for the checks of this format.
LAST_UNDATED_COURSE_FORMAT = 10
# Released scripts that failed correct solutions, by SHA-256, each with its corrected version.
_CORRECTED_SCRIPTS = {
    "ee6de59f75a2eba145442aeadffb3b66fbab142ae4d6c65182b7c4e287dabbe3": "09-gossip/expired.py",
}


def script_cases(lab: Lab, part: Part) -> list[Callable[..., None]]:
    """Return the cases of the script of ``part`` that a solution to ``lab`` must pass.

    A built-in case tests what the built-in sheet says. So a lab with another task gets no case that
    is newer than its course may be.
    """
    path, last_format = _script_path(lab, part), lab.lock_format
    if _changed_handout(lab, path):
        last_format = min(last_format, LAST_UNDATED_COURSE_FORMAT)
    return [case for case in load_check_functions(path) if _since(case) <= last_format]


def omitted_cases(lab: Lab) -> dict[str, str]:
    """Return the names of the cases that a new lock skips, each with what the course changed."""
    omitted = {}
    for part in (part for part in lab.part if part.script):
        path = _script_path(lab, part)
        if handout := _changed_handout(lab, path):
            for case in load_check_functions(path):
                if _since(case) > LAST_UNDATED_COURSE_FORMAT:
                    omitted[case.__name__] = handout
    return omitted


def _since(case: Callable[..., None]) -> int:
    return getattr(case, "since", 1)


def _script_path(lab: Lab, part: Part) -> Path:
    path = lab.path(part.script)
    corrected = _CORRECTED_SCRIPTS.get(_digest(path))
    return path if corrected is None else BUILT_IN / corrected


def _changed_handout(lab: Lab, script: Path) -> str:
    """Return what ``lab`` hands out in another form than the built-in lab that has ``script``.

    Returns "" if there is no difference or no such lab, or if the course names its release.
    """
    if lab.set_in_format or lab.course_folder == BUILT_IN.absolute():
        return ""
    for built_in in all_labs():
        original = built_in.find(script.name)
        if original is None or _digest(original) != _digest(script):
            continue
        for name, description in ((SHEET, "sheet"), (STARTER, "starter")):
            if _digest(lab.path(name)) != _digest(built_in.path(name)):
                return description
        tasks = [(twist.task, twist.constants) for twist in built_in.twist]
        if (twist := lab.applied_twist) and (twist.task, twist.constants) not in tasks:
            return "twist"
    return ""


def _digest(path: Path) -> str:
    """Return the SHA-256 of a text file, which is the same with Windows line endings."""
    return hashlib.sha256(read_text(path).replace("\r\n", "\n").encode()).hexdigest()
