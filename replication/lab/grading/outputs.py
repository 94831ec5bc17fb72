"""The files and folders into which the lab commands write."""

from pathlib import Path

from replication.lab.definition.catalogue import Task
from replication.lab.grading.unpacking import MANIFEST, safe_file_name
from replication.util.ownership import OutputFolder

RESULTS = "results.json"
GRADES = "grades.csv"
UPLOAD = "upload.csv"  # the grade sheet of Moodle or Canvas, filled in
GRADE = "grade.json"  # of one submission
REGRADE = "regrade"  # has a folder of submissions for each earlier release that is needed
KEY = "seeds.key"  # the hidden seeds are derived from it


def submission_name(task: Task) -> str:
    """Return the name of the zip that a student submits."""
    return f"{safe_file_name(task.student or 'nobody')}-{safe_file_name(task.lab)}.zip"


def open_work_folder(folder: Path) -> OutputFolder:
    """Return the folder of a student, a lecturer or a graded submission, for results and zips."""
    return OutputFolder(folder, MANIFEST)
