"""Packs the autograder of a lab for Gradescope."""

import io
import secrets
import shlex
import zipfile
from importlib.metadata import distribution
from pathlib import Path

from replication.lab.definition.catalogue import Lab
from replication.lab.definition.courses import Course
from replication.lab.definition.handout import course_files
from replication.lab.grading.class_grades import require_private_checks
from replication.lab.student_code.restrictions import SOLUTION_FOLDERS, USER_VARIABLE
from replication.version import COMMIT_FILE, installed_commit

ROOT = Path(__file__).resolve().parents[3]
PACKAGED_DIRS = ("replication", "leader", "leaderless", "scenarios")  # wheel: replication/scenarios
SETUP_SCRIPT = """\
#!/usr/bin/env bash
set -e
apt-get update && apt-get install -y python3-pip
pip3 install uv
export UV_PYTHON_INSTALL_DIR=/opt/python
uv venv --python 3.12 /opt/lab
uv pip install --python /opt/lab/bin/python -r /autograder/source/requirements.txt
chmod -R go+rX /opt/lab /opt/python
"""
# Gradescope gives 0 points to a run that reaches its timeout, whatever is in results.json
# (gradescope/autograder_samples, docs/troubleshooting.md). The margin is for starting and exiting.
GRADESCOPE_MARGIN_S = 60
NOBODY_UID = 65534
RUN_SCRIPT = f"""\
#!/usr/bin/env bash
set -e
cd /autograder/source
# If the container lacks Landlock, the student's code runs as nobody. That user can read only this
# tool's code, and neither the key, the course, the submission nor the results.
chmod -R go= /autograder
chmod go+x /autograder
chmod go+rx .
chmod -R go+rX {" ".join(PACKAGED_DIRS)} replication-*.dist-info
chmod go= {" ".join(SOLUTION_FOLDERS)}
export {USER_VARIABLE}={NOBODY_UID}
# The verdict is in results.json: a failed part is not a failure of the grader.
/opt/lab/bin/python -m replication lab check /autograder/submission \\
  --results /autograder/results/results.json {{options}} || test $? -eq 1
"""


def pack_autograder(lab: Lab, course: Course, timeout_minutes: int) -> bytes:
    """Return a Gradescope autograder zip for ``lab``.

    The zip contains the installed ``replication`` code, the lab with its private parts if it is a
    lecturer's, a setup script and a run script. The run script ends before ``timeout_minutes``,
    which is the assignment's timeout on Gradescope.
    """
    require_private_checks(lab)
    package = distribution("replication")
    needed = [
        requirement for requirement in package.requires or [] if "extra ==" not in requirement
    ]
    limit_s = 60 * timeout_minutes - GRADESCOPE_MARGIN_S
    own_files = {} if course.is_built_in else course_files(course, [lab], with_private=True)
    chosen = "./course" if own_files else course.code or ""
    options = shlex.join(
        ["--lab", lab.name, "--key", "key", "--course", chosen, "--time-limit", str(limit_s)]
    )
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        _add_script(archive, "setup.sh", SETUP_SCRIPT)
        _add_script(archive, "run_autograder", RUN_SCRIPT.format(options=options))
        archive.writestr("key", secrets.token_hex())
        archive.writestr("requirements.txt", "\n".join(needed) + "\n")
        for name, content in own_files.items():
            archive.writestr(f"course/{name}", content)
        for part in PACKAGED_DIRS:
            for file in sorted((ROOT / part).rglob("*")):
                if file == ROOT / COMMIT_FILE:
                    archive.writestr(COMMIT_FILE, installed_commit())
                elif file.is_file() and "__pycache__" not in file.parts:
                    archive.write(file, file.relative_to(ROOT))
        # Backends are found by their entry points.
        for name in ("METADATA", "entry_points.txt"):
            folder = f"replication-{package.version}.dist-info"
            archive.writestr(f"{folder}/{name}", package.read_text(name) or "")
    return packed.getvalue()


def _add_script(archive: zipfile.ZipFile, name: str, text: str) -> None:
    entry = zipfile.ZipInfo(name)
    entry.external_attr = 0o755 << 16
    archive.writestr(entry, text)
