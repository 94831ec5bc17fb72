"""Tells the files of a cluster's nodes from the user's, in the folder of ``replication up``.

A database chooses the names of its files itself. So each of its nodes gets an empty folder, which
the manifest lists as a whole until the database has stopped and only the log is left.
"""

import os
import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from replication.addons.service.state import LOG_FILE as DAEMON_LOG_FILE
from replication.errors import ConfigError
from replication.protocol import NodeId
from replication.running.cluster.process import LOG_FILE
from replication.running.host.config import ARRIVALS_FILE, CONFIG_FILE, EVENTS_FILE, PROGRESS_FILE
from replication.running.host.log_files import trim_log
from replication.util.ownership import OutputFolder, is_real_file, is_real_folder, require_own


def claim_data_folders(folder: Path, nodes: Sequence[NodeId]) -> None:
    """Delete what an earlier database has left in ``folder``, and record the folders of ``nodes``.

    Raises ConfigError, before it changes anything, if a file of the user is in one of them.
    """
    output = OutputFolder(folder)
    if not output.had_manifest and is_real_file(folder / DAEMON_LOG_FILE):
        output.inherit(f"{node}/{LOG_FILE}" for node in nodes)
    names = []
    for node in nodes:
        if not is_real_folder(folder / node):
            require_own(folder, [node], lambda _: False)
        elif not output.has_adopted(folder / node):
            names += [f"{node}/{name}" for name in sorted(os.listdir(folder / node))]
    require_own(folder, names, output.owns)

    for path in filter(is_real_folder, sorted(folder.iterdir())):
        log = path / LOG_FILE
        if output.has_adopted(path):  # its daemon was killed
            shutil.rmtree(path)
        elif is_real_file(log) and output.owns(log):
            log.unlink()
            if not os.listdir(path):
                path.rmdir()
    output.forget(filter(output.has_adopted, output.listed()))
    output.adopt(path for node in nodes for path in (folder / node, folder / node / LOG_FILE))


def delete_database_files(folder: Path, nodes: Sequence[NodeId]) -> None:
    """Delete what a stopped database has left in the folders of ``nodes``, except for the logs.

    Raises ConfigError if a file cannot be deleted.
    """
    adopted = filter(OutputFolder(folder).has_adopted, (folder / node for node in nodes))
    try:
        for node_folder in filter(is_real_folder, adopted):
            for path in [*node_folder.iterdir()]:
                if is_real_folder(path):
                    shutil.rmtree(path)
                elif path.name != LOG_FILE:
                    path.unlink()
    except OSError as error:
        problem = f"the database has stopped, but its data in {folder} cannot be deleted"
        raise ConfigError([f"{problem}: {error}"]) from None
    release_data_folders(folder, nodes)


def release_data_folders(folder: Path, nodes: Sequence[NodeId]) -> None:
    """Record that the folders of a stopped database have been emptied, except for the logs."""
    output = OutputFolder(folder)
    emptied = []
    for path in filter(output.has_adopted, (folder / node for node in nodes)):
        if not is_real_folder(path) or set(os.listdir(path)) <= {LOG_FILE}:
            emptied.append(path)
    if emptied:
        output.forget(emptied)


def trim_logs(folder: Path, nodes: Sequence[NodeId]) -> None:
    """Bound the size of the logs of a running daemon and of its nodes, whatever their system."""
    for log in (folder / DAEMON_LOG_FILE, *(folder / node / LOG_FILE for node in nodes)):
        with suppress(OSError):  # the cluster serves without it
            trim_log(log)


def require_no_foreign_files(folder: Path, nodes: Sequence[NodeId]) -> None:
    """Raise ConfigError if new ``nodes`` of a built-in protocol would overwrite a user's file."""
    written = CONFIG_FILE, EVENTS_FILE, PROGRESS_FILE, ARRIVALS_FILE
    require_own(folder, [f"{node}/{name}" for node in nodes for name in written], lambda _: False)
