"""The version of this package, and the git commit that its code comes from.

A checkout has the commit in ``.git``. Every other copy has it in ``commit.txt``, which
``git archive`` fills in (see ``.gitattributes``), and so does a build (``.ci/build_hook.py``). The
build runs this file on its own, so it imports only the standard library.
"""

import os
import re
import subprocess
from functools import cache
from pathlib import Path

VERSION = "0.14.0"
COMMIT_FILE = "replication/commit.txt"
UNKNOWN_COMMIT = "unknown"
_DIGITS = 12
_MODIFIED = "-dirty"  # as in ``git describe --dirty``
_COMMIT = re.compile(rf"([0-9a-f]{{{_DIGITS}}})[0-9a-f]*({_MODIFIED})?")
_GIT_TIMEOUT_S = 10


@cache
def installed_commit() -> str:
    """Return the commit of the running code, as ``find_commit`` does."""
    return find_commit(Path(__file__).resolve().parents[1])


def describe_version() -> str:
    """Return the version and the commit, such as "0.2.0 (commit 9aa0de6d41c2)"."""
    return f"{VERSION} (commit {installed_commit()})"


def find_commit(root: Path) -> str:
    """Return the abbreviated commit of the package in the folder ``root``, or "unknown".

    The suffix "-dirty" means that tracked files were modified, which only git can detect.
    """
    for source in (_read_commit_file, _ask_git, _read_git_head):
        try:
            if match := _COMMIT.fullmatch(source(root).strip()):
                return match[1] + (match[2] or "")
        except (OSError, ValueError, subprocess.SubprocessError):
            continue
    return UNKNOWN_COMMIT


def _read_commit_file(root: Path) -> str:
    return (root / COMMIT_FILE).read_text(encoding="utf-8")


def _ask_git(root: Path) -> str:
    if not (root / ".git").exists():
        return ""  # git would report an enclosing repository, such as the user's own
    status = ["status", "--porcelain=v2", "--branch", "--untracked-files=no"]
    lines = subprocess.run(
        ["git", "-C", str(root), "--no-optional-locks", *status],
        env={name: value for name, value in os.environ.items() if not name.startswith("GIT_")},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        encoding="utf-8",
        errors="replace",
        timeout=_GIT_TIMEOUT_S,
        check=True,
    ).stdout.splitlines()
    commit = next((line.split()[2] for line in lines if line.startswith("# branch.oid ")), "")
    return commit + ("" if all(line.startswith("#") for line in lines) else _MODIFIED)


def _read_git_head(root: Path) -> str:
    """Resolve HEAD from the files of a checkout, if git is missing or refuses the folder."""

    def read(path: Path) -> str:
        return path.read_text(encoding="utf-8").strip()

    git = root / ".git"
    if git.is_file():  # a worktree or a submodule
        git = root / read(git).removeprefix("gitdir: ")
    head = read(git / "HEAD")
    if not head.startswith("ref: "):
        return head
    ref = head.removeprefix("ref: ")
    if (git / "commondir").is_file():
        git /= read(git / "commondir")
    if (git / ref).is_file():
        return read(git / ref)
    packed = (line.partition(" ") for line in read(git / "packed-refs").splitlines())
    return next((commit for commit, _, name in packed if name == ref), "")
