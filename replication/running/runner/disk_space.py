"""Keeps the histories of a run when the disk fills up.

A history is in memory until its side has finished. A real run reserves disk space for it
beforehand. If a history still does not fit, the run is saved in the temporary directory instead.
"""

import shutil
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryFile, mkdtemp

from replication.errors import DiskFull, is_disk_full
from replication.history import History
from replication.history.files import EVENTS_FILE, HISTORY_FILE, write_history
from replication.util.portability import reserve_space, shell_join

REPORT_BYTES = 10_000_000
BYTES_PER_OPERATION = 1_000  # of a history, with the events of the nodes
_RUN_FILE_PATTERNS = ("*.json", f"*/{HISTORY_FILE}", f"*/{EVENTS_FILE}")


class SpaceReservation(ExitStack):
    """Disk space in ``folder`` for the history of ``operations`` operations and for the reports.

    The space belongs to a file without a name, so it is released even if this process is killed.
    """

    def __init__(self, folder: Path, operations: int) -> None:
        super().__init__()
        self._folder = folder
        self._wanted_bytes = REPORT_BYTES + operations * BYTES_PER_OPERATION

    def reserve(self) -> None:
        """Reserve the space until ``close``, but leave half of the free space to the nodes."""
        with suppress(OSError):  # the run can still succeed
            size = min(self._wanted_bytes, shutil.disk_usage(self._folder).free // 2)
            reserve_space(self.enter_context(TemporaryFile(dir=self._folder)), size)  # noqa: SIM115


def save_histories(histories: Iterable[History], folder: Path) -> None:
    """Write each history into its side's subfolder of the run ``folder``.

    Raises DiskFull, which says where the run is now, if they do not fit.
    """
    histories = list(histories)
    try:
        _write_histories(histories, folder)
    except OSError as error:
        if not is_disk_full(error):
            raise
        copy = _save_in_temporary_directory(histories, folder)
        outcome = "the history did not fit into the temporary directory either"
        if copy is not None:
            outcome = f"the run is saved elsewhere: {_report_command(copy)}"
        raise DiskFull(f"{folder}: {error.strerror}; {outcome}") from None


@contextmanager
def writing_reports(folder: Path) -> Iterator[None]:
    """Turn a full disk into DiskFull, which says how to write the reports of ``folder`` later."""
    try:
        yield
    except OSError as error:
        if not is_disk_full(error):
            raise
        advice = f"the history is saved; free some space, then run: {_report_command(folder)}"
        raise DiskFull(f"{folder}: {error.strerror}; {advice}") from None


def _write_histories(histories: list[History], folder: Path) -> None:
    for history in histories:
        (folder / history.family).mkdir(exist_ok=True)
        write_history(history, folder / history.family)


def _save_in_temporary_directory(histories: list[History], folder: Path) -> Path | None:
    """Return a new folder with the run's files and ``histories``, or None if that fails too."""
    try:
        copy = Path(mkdtemp(prefix="replication-")) / folder.name
    except OSError:
        return None
    try:
        copy.mkdir()
        for path in (path for pattern in _RUN_FILE_PATTERNS for path in folder.glob(pattern)):
            target = copy / path.relative_to(folder)
            target.parent.mkdir(exist_ok=True)
            shutil.copyfile(path, target)
        _write_histories(histories, copy)
    except OSError:
        shutil.rmtree(copy.parent, ignore_errors=True)
        return None
    return copy


def _report_command(folder: Path) -> str:
    return shell_join(["replication", "report", str(folder), "--fresh"])
