"""The tests work in a clone that has been used, in a source archive, and say what they lack."""

import subprocess
import sys

import pytest

from tests.support.dependencies import COMMAND
from tests.support.paths import ROOT, project_files

OWN = ["README.md", "docs/größe.md", "replication/api.py"]
USERS = ["NOTES.md", "copies.py", "quorums/README.md", "runs/x/report.md", "docs/.DS_Store"]


def write(root, names):
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).touch()


def track(root):
    for arguments in (["init", "-q"], ["add", "."]):
        subprocess.run(["git", *arguments], cwd=root, check=True)


def names_in(root):
    return [path.relative_to(root).as_posix() for path in project_files(root)]


@pytest.mark.needs("git")
def test_in_a_clone_only_tracked_files_belong_to_the_project(tmp_path):
    write(tmp_path, [*OWN, "docs/deleted.md"])
    track(tmp_path)
    (tmp_path / "docs/deleted.md").unlink()
    write(tmp_path, [*USERS, "docs/mine.md", "leader/mine.py"])
    assert sorted(names_in(tmp_path)) == OWN


@pytest.mark.needs("git")
def test_an_archive_ignores_an_enclosing_repository(tmp_path):
    write(tmp_path / "source", [*OWN, *USERS])
    track(tmp_path)
    assert sorted(names_in(tmp_path / "source")) == OWN


def test_without_git_only_the_known_folders_and_pages_belong_to_the_project(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", "")
    write(tmp_path, [*OWN, *USERS, ".git/HEAD", "replication/__pycache__/api.cpython-311.pyc"])
    assert sorted(names_in(tmp_path)) == OWN


PYTEST_WITHOUT = """
import importlib.metadata, sys
import pytest

def distribution(name, find=importlib.metadata.distribution):
    return find("no-such-package" if name == sys.argv[1] else name)

importlib.metadata.distribution = distribution
sys.modules["hypothesis"] = None
sys.exit(pytest.main(["--disable-plugin-autoload"]))
"""


@pytest.mark.long
def test_pytest_without_a_dependency_prints_one_line_with_the_command():
    command = [sys.executable, "-c", PYTEST_WITHOUT, "hypothesis"]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    [line] = (result.stdout + result.stderr).splitlines()
    assert result.returncode == 1
    assert "hypothesis" in line
    assert line.endswith(COMMAND)
    assert COMMAND in (ROOT / "README.md").read_text(encoding="utf-8")
