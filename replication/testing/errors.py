"""The exceptions of a test cluster.

Where the full package is installed, they are the classes of ``replication.errors``, so that an
``except`` clause works with either import.
"""

from collections.abc import Sequence
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING

__all__ = ["ConfigError", "DaemonGone", "NodeFailed", "ReplicationError", "has_full_package"]


def has_full_package() -> bool:
    """Return whether the name ``replication`` imports the full package, without importing it.

    The application may have a module of its own with that name.
    """
    spec = find_spec("replication")
    folders = (spec and spec.submodule_search_locations) or ()
    return any(Path(folder, "pytest_plugin.py").is_file() for folder in folders)


if TYPE_CHECKING or has_full_package():
    from replication.errors import ConfigError, DaemonGone, NodeFailed, ReplicationError
else:

    class ReplicationError(Exception):
        """The base class of all errors of a test cluster."""

    class ConfigError(ReplicationError):
        """Invalid input. ``problems`` has one line for each problem."""

        def __init__(self, problems: Sequence[str]) -> None:
            super().__init__(tuple(problems))
            self.problems = tuple(problems)

        def __str__(self) -> str:
            return "\n".join(self.problems)

    class NodeFailed(ReplicationError):
        """A node did not start or exited unexpectedly, or the cluster does not serve."""

        def __init__(self, node: str, message: str) -> None:
            super().__init__(message)
            self.node = node

    class DaemonGone(NodeFailed):
        """The daemon has exited, and its cluster with it."""
