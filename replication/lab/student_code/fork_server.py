"""The process from which sandboxes are forked. It holds the simulator, and no grading state."""

import sys
from multiprocessing import get_context
from typing import Any

from replication.util.module_path import inherited_by_children

PRELOADED = (
    "replication.lab.scheduling.scheduler",
    "leader.raft",  # every scenario loads its other side too
    "leaderless.dynamo",
)


def fork_server_context() -> Any:
    """Return the context that forks from it. Windows lacks the class of that context."""
    context = get_context("forkserver")
    context.set_forkserver_preload(["__main__", *PRELOADED, f"{__package__}.confinement"])
    return context


def start_fork_server() -> None:
    """Start it now on Linux, so that its imports run while the caller does its own."""
    if sys.platform == "linux":
        from multiprocessing.forkserver import ensure_running

        fork_server_context()
        with inherited_by_children():
            ensure_running()
