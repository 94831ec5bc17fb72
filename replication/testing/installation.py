"""Finds the installation of ``replication`` that runs the clusters."""

import json
import os
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path

from .errors import ConfigError, has_full_package

COMMAND_VARIABLE = "REPLICATION_COMMAND"


@dataclass(frozen=True)
class Installation:
    """The command line, environment and working directory with which to run ``replication``."""

    command: tuple[str, ...]
    environment: dict[str, str]
    directory: str | None  # None for the current one


def python_environment() -> dict[str, str]:
    """Return the environment for a child of this interpreter that runs the full package.

    A backend of the user's may be anywhere on ``sys.path``, so the child searches the same folders.
    One in which the application has a module such as ``leader.py`` comes last. The child restores
    the user's variables: see ``replication.util.module_path``, which this package cannot import.
    """
    folders = [*dict.fromkeys(os.path.abspath(path) for path in sys.path)]
    folders.sort(key=lambda folder: _shadows(Path(folder)))
    changed = {"PYTHONPATH": os.pathsep.join(folders), "PYTHONSAFEPATH": "1"}
    original = {name: os.environ.get(name) for name in changed}
    return {**os.environ, **changed, "REPLICATION_PARENT_PATH": json.dumps([folders, original])}


def _shadows(folder: Path) -> bool:
    """Return whether ``folder`` has a module that would hide one of the full package."""
    if os.path.isfile(folder / "replication" / "protocol.py"):
        return False
    files = ("leader.py", "leader/__init__.py", "leaderless.py", "leaderless/__init__.py")
    return any(os.path.isfile(folder / file) for file in files)


def find_installation() -> Installation:
    """Return the installation that runs the clusters; raise ConfigError if there is none.

    It is the command that REPLICATION_COMMAND names, or else the full package in this Python
    environment, or else ``replication`` on PATH.
    """
    chosen = os.environ.get(COMMAND_VARIABLE, "")
    if not chosen and has_full_package():
        return Installation((sys.executable, "-m", "replication"), python_environment(), None)
    program = shutil.which(os.path.expanduser(chosen or "replication"))
    if program is None and chosen:
        setting = f"{COMMAND_VARIABLE} or the pytest setting replication_command"
        raise ConfigError([f'{setting} is "{chosen}", which is not an executable file'])
    if program is None:
        hint = f"install it with pipx or `uv tool`, or set {COMMAND_VARIABLE} to its path"
        raise ConfigError([f"the command `replication` is not on PATH; {hint}"])
    # The application's modules must not shadow those of the other installation.
    environment = {
        name: value
        for name, value in os.environ.items()
        if name not in ("PYTHONPATH", "PYTHONHOME")
    }
    return Installation((os.path.abspath(program),), environment, os.sep)
