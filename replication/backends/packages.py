"""Builds the install commands for optional dependencies."""

import shutil
import sys
from importlib.metadata import requires
from importlib.util import find_spec
from pathlib import Path

from replication.util.portability import shell_join

# Third-party libraries that a backend of the same name wraps, each with the packages that it needs.
# They cannot be extras: raftos pins a release of cryptography that no longer builds.
LIBRARIES = {"raftos": ("raftos==0.2.6", "msgpack>=1.1.2")}


def install_command(extra: str, module: str = "") -> str:
    """Return the shell command that installs the optional dependency group ``extra``.

    The command installs into the running interpreter. It lists the group's packages by name instead
    of ``replication[extra]``, because a package index may have an unrelated project with that name.
    With ``module``, it installs only the package that provides this module, if the group has it.
    """
    marker = f"extra == '{extra}'"
    requirements = [requirement.partition(";") for requirement in requires("replication") or ()]
    names = [name.strip() for name, _, rest in requirements if marker in rest.replace('"', "'")]
    assert names, f"the project has no optional dependency group named {extra}"
    names = [name for name in names if name.startswith(module)] or names
    return shell_join([*installer(), *names])


def installer() -> list[str]:
    """Return the command that installs packages into the running interpreter."""
    python = Path(sys.executable).as_posix()  # needs no quotes on Windows
    if find_spec("pip") is None and shutil.which("uv"):
        return ["uv", "pip", "install", "--python", python]
    if find_spec("pip") is None and shutil.which("pip3"):
        return ["pip3", "--python", python, "install"]
    return [python, "-m", "pip", "install"]
