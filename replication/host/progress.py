"""Records a node's replication progress (``replication.node.progress``) in a file."""

import os
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from time import monotonic_ns

from replication.host.effects import Performer
from replication.node.progress import Progress, ReportsProgress, encode_report


class ProgressLog:
    """Appends one line for each turn that stored writes; earlier lines stay across restarts."""

    def __init__(self, path: Path, progress: ReportsProgress) -> None:
        self._progress = progress
        self._persists: int | None = None  # the performer's count after the last turn
        self._fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o644)

    def end_turn(self, performer: Performer) -> None:
        """Record the progress of this turn when its writes are durable."""
        if performer.persists == self._persists:
            return
        progress = self._progress(everything=self._persists is None)
        self._persists = performer.persists
        if progress:
            performer.after_writes(partial(self._append, progress))

    def _append(self, progress: Sequence[Progress]) -> None:
        # Unbuffered: a line lost to kill -9 would add the node's downtime to the lag of its writes.
        os.write(self._fd, encode_report(monotonic_ns(), progress))

    def close(self) -> None:
        os.close(self._fd)
