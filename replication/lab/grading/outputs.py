"""The folders into which the lab commands write, and the files that earlier releases left there.

Up to 0.4.0, most of these files were not recorded in a manifest. Each has a fixed name, and is
taken over only if its contents fit too.
"""

import zipfile
from collections.abc import Iterable
from pathlib import Path

from replication.lab.definition.catalogue import LOCK, Task
from replication.lab.grading.unpacking import safe_file_name
from replication.util.ownership import OutputFolder, contains, is_real_file

RESULTS = "results.json"
AUTOGRADER = "autograder.zip"
GRADES = "grades.csv"
UPLOAD = "upload.csv"  # the grade sheet of Moodle or Canvas, filled in
GRADE = "grade.json"  # of one submission
MANIFEST = ".replication-lab.json"  # a site may be published into the same folder
KEY = "seeds.key"  # the hidden seeds are derived from it

_is_results_file = contains('"stdout_visibility": "hidden"', '"tests": []')
_is_grade = contains('"points":[')
_is_table = contains("submission,student,lab,", '"submission","student","lab",')


def submission_name(task: Task) -> str:
    """Return the name of the zip that a student submits."""
    return f"{safe_file_name(task.student or 'nobody')}-{safe_file_name(task.lab)}.zip"


def open_work_folder(folder: Path, submission: str = "") -> OutputFolder:
    """Return the folder of a student, a lecturer or a graded submission, for results and zips.

    ``submission`` is the name of a student's zip.
    """
    output = OutputFolder(folder, MANIFEST)
    if not output.had_manifest:
        output.inherit([RESULTS], _is_results_file)
        output.inherit([GRADE], _is_grade)
        output.inherit([AUTOGRADER], lambda path: "run_autograder" in _zipped_names(path))
        output.inherit([submission], lambda path: LOCK in _zipped_names(path))
    return output


def _zipped_names(path: Path) -> set[str]:
    """Return the names of the files in a zip; none if ``path`` is not a zip."""
    try:
        with zipfile.ZipFile(path) as archive:
            return set(archive.namelist())
    except zipfile.BadZipFile:
        return set()


def open_grades(out: Path) -> OutputFolder:
    """Return the folder of a class's grades."""
    output = OutputFolder(out)
    if not output.had_manifest:
        output.inherit([GRADES], _is_table)
    return output


def record_earlier_submission(folder: Path, lab_files: Iterable[str]) -> None:
    """Record the ``lab_files`` that a release without manifests has unpacked into ``folder``."""
    output, grades = OutputFolder(folder), OutputFolder(folder.parent)
    has_earlier_key = is_real_file(grades.root / KEY) and not grades.had_manifest
    if not output.had_manifest and (has_earlier_key or _is_grade(folder / GRADE)):
        output.inherit(lab_files)
        output.write({})
