"""Finds the clusters that the current user has started with ``replication up``, in any folder.

Each daemon has its configuration on its command line. The process table is therefore a list of
clusters that is never stale.
"""

import contextlib
import json
import os
from collections.abc import Iterator
from pathlib import Path

from replication.addons.service.state import STATE_FILE, ClusterState, read_state
from replication.errors import ConfigError

DAEMON_MODULE = "replication.addons.service.daemon"


def running_daemons() -> Iterator[tuple[int, Path]]:
    """Yield the PID and the cluster folder of each daemon on this machine."""
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, ValueError, KeyError, TypeError):  # gone, or no daemon
            arguments = os.fsdecode((process / "cmdline").read_bytes()).split("\0")
            if arguments[1:3] == ["-m", DAEMON_MODULE]:
                yield int(process.name), Path(json.loads(arguments[3])["folder"])


def user_clusters() -> list[ClusterState]:
    """Return the current user's running clusters, sorted by name.

    Temporary clusters are not included: they have no state file, and end with their test.
    """
    states = []
    for folder in {folder for _, folder in running_daemons()}:
        with contextlib.suppress(OSError, ConfigError):  # another user's, or with an invalid file
            is_own = (folder / STATE_FILE).stat().st_uid == os.geteuid()
            if is_own and (state := read_state(folder)) is not None and state.is_alive:
                states.append(state)
    return sorted(states, key=lambda state: (state.name, state.folder))
