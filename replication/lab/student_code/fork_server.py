"""The process from which sandboxes are forked. It holds the simulator, and no grading state."""

import sys
from contextlib import AbstractContextManager
from multiprocessing import get_context
from typing import Any

from replication.lab.student_code.restrictions import USER_VARIABLE
from replication.util.module_path import hidden_from_children, inherited_by_children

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


def sandbox_environment() -> AbstractContextManager[None]:
    """Return the context in which to start a sandbox, which on Linux gets no secret variables.

    Deleting them in the sandbox would not do, because they stay in the memory of its process.
    """
    if sys.platform == "linux":
        return hidden_from_children([USER_VARIABLE])
    return inherited_by_children()


def start_fork_server() -> None:
    """Start it now on Linux, so that its imports run while the caller does its own."""
    if sys.platform == "linux":
        from multiprocessing.forkserver import ensure_running

        fork_server_context()
        with sandbox_environment():
            ensure_running()
