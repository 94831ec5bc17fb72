"""The messages between a driver process and its parent, apart from those of ``runner``."""

import asyncio
import os
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

from replication.history import History
from replication.plan.model import ResolvedFault
from replication.plan.plan import Plan
from replication.protocol import Family
from replication.running.cluster.cores import CoreAllocation


@dataclass(frozen=True, slots=True)
class Job:
    """One side of a run."""

    plan: Plan | None  # None: the one in ``folder``
    family: Family
    folder: Path
    earlier: Mapping[int, ResolvedFault]  # the faults of a side that has already run
    followed_faults: frozenset[int]  # see ``Lockstep``
    concurrent_with: list[str]  # see ``MachineReport``
    reuses_cluster: bool  # it fits the cluster that this process has kept
    clusters: Path | None  # if set, the cluster is kept afterwards; a new one gets a folder there
    takes_turns: bool = False  # see ``Lockstep``
    cores: CoreAllocation | None = None


@dataclass(frozen=True, slots=True)
class SideResult:
    """What one side of a run has recorded."""

    history: History
    resolved_faults: Mapping[int, ResolvedFault]


def watch_connection(connection: Connection, on_message: Callable[[Any], None]) -> None:
    """Call ``on_message`` in the running loop with each message, and with None at the end."""
    loop = asyncio.get_running_loop()

    def receive() -> None:
        try:
            message = connection.recv()
        except (EOFError, OSError):
            message = None
        except Exception:
            sys.excepthook(*sys.exc_info())  # it cannot be unpickled here
            message = None
        if message is None:
            loop.remove_reader(connection.fileno())
        on_message(message)

    loop.add_reader(connection.fileno(), receive)
    # libuv has made it non-blocking, but a message is read and written as a whole.
    os.set_blocking(connection.fileno(), True)
