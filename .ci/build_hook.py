"""Build hook that records the commit in distributions, and compiles an editable installation."""

import compileall
import re
from pathlib import Path
from runpy import run_path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


def _compile_checkout(root: Path) -> None:
    """Compile the core, as an installer does for a wheel.

    With PYTHONDONTWRITEBYTECODE, every load generator and node would otherwise compile it again.
    """
    optional = re.compile(r"replication.addons.|(leader|leaderless).databases.")
    for package in ("replication", "leader", "leaderless"):
        compileall.compile_dir(root / package, rx=optional, quiet=2)


class CommitHook(BuildHookInterface):
    """Replaces the placeholder in ``replication/commit.txt``, without changing the source files."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._temporary = TemporaryDirectory()
        if version == "editable":
            _compile_checkout(Path(self.root))
            return  # the code stays in the checkout, whose commit changes
        module = run_path(str(Path(self.root, "replication/version.py")))
        path = Path(self._temporary.name, "commit.txt")
        path.write_text(module["find_commit"](Path(self.root)) + "\n", encoding="utf-8")
        build_data["force_include"][str(path)] = module["COMMIT_FILE"]

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._temporary.cleanup()
