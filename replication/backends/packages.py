"""Packages that only some features need, and how to get them."""

import shlex
import shutil
import sys
from importlib.metadata import requires
from importlib.util import find_spec


def install_command(extra: str) -> str:
    """Return the command that installs the packages of an extra for this interpreter.

    The command lists the packages themselves, because a package index may have an unrelated project
    with this project's name.
    """
    marker = f"extra == '{extra}'"
    requirements = [requirement.partition(";") for requirement in requires("replication") or ()]
    names = [name.strip() for name, _, rest in requirements if marker in rest.replace('"', "'")]
    assert names, f"the project defines the extra {extra}"
    if find_spec("pip") is None and shutil.which("uv"):
        return shlex.join(["uv", "pip", "install", "--python", sys.executable, *names])
    return shlex.join([sys.executable, "-m", "pip", "install", *names])
