"""Records a node's replication progress and its version changes in a file."""

import os
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from time import monotonic_ns

from replication.node.progress import Progress, ReportsProgress
from replication.node.progress_file import encode_report, encode_version_report
from replication.node.version_changes import VersionChanges
from replication.running.host.effects import EffectExecutor


class ProgressLog:
    """Appends a node's replication progress to a file after each batch of stored writes.

    Lines written before a restart are kept.
    """

    def __init__(self, path: Path, progress: ReportsProgress, key_stride: int = 1) -> None:
        self._progress = partial(progress, key_stride=key_stride)
        self._persists: int | None = None  # the performer's count after the last turn
        self._fd = _open_for_appending(path)

    def end_turn(self, executor: EffectExecutor) -> None:
        """If the core has stored new writes, log its progress as soon as they are durable."""
        if executor.persists == self._persists:
            return
        is_start, self._persists = self._persists is None, executor.persists
        progress = self._progress(everything=is_start)
        if progress and is_start:
            self._append(progress)  # it was read from the disk
        elif progress:
            executor.call_when_durable(partial(self._append, progress))

    def _append(self, progress: Sequence[Progress]) -> None:
        # Unbuffered: a line lost to kill -9 would add the node's downtime to the lag of its writes.
        os.write(self._fd, encode_report(monotonic_ns(), progress))

    def close(self) -> None:
        os.close(self._fd)


class VersionLog:
    """Appends the changes to a node's versions (``replication.node.version_changes``) to a file."""

    def __init__(self, path: Path, changes: VersionChanges) -> None:
        self._changes = changes
        self._fd = _open_for_appending(path)

    def flush(self) -> None:
        """Write the changes before the store does, so that kill -9 cannot hide a stored one."""
        if self._changes:
            os.write(self._fd, encode_version_report(monotonic_ns(), self._changes))
            self._changes.clear()

    def close(self) -> None:
        os.close(self._fd)


def _open_for_appending(path: Path) -> int:
    return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o644)
