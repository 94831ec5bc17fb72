"""Lock files that tell other commands which runs are in use.

A command locks a file in the folder of runs while it works. The file names the runs: either one
folder, or a time, which stands for every run that began then or later. So a sweep of any size needs
one lock. The operating system releases the lock if the command is killed.
"""

import os
import re
import secrets
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path

from replication.util.ownership import is_real_file
from replication.util.portability import try_lock
from replication.wording.amounts import SECOND_NS

JOB_FILE = re.compile(r"\.job-[0-9a-f]{16}")
TIME_FORMAT = "%Y%m%dT%H%M%SZ"  # with which the name of a run's folder begins
_SINCE = "since "


def creating_runs(runs: Path) -> AbstractContextManager[None]:
    """Protect the runs in ``runs`` that begin during the ``with`` block from deletion."""
    now = time.gmtime(time.time_ns() // SECOND_NS)
    return _locked_job_file(runs, _SINCE + time.strftime(TIME_FORMAT, now))


def using_run(folder: Path) -> AbstractContextManager[None]:
    """Protect the run in ``folder`` from deletion during the ``with`` block."""
    return _locked_job_file(folder.parent, folder.name)


@contextmanager
def _locked_job_file(runs: Path, claim: str) -> Iterator[None]:
    path = runs / f".job-{secrets.token_hex(8)}"
    with ExitStack() as stack:
        # The work must go on if the folder is read-only, or its file system has no locks.
        with suppress(OSError):
            stack.callback(_remove, path)
            file = stack.enter_context(path.open("xb", buffering=0))
            # Others ignore an empty file, so they cannot take its lock first.
            try_lock(file)
            file.write(os.fsencode(claim))
        yield


def _remove(path: Path) -> None:
    with suppress(OSError):
        path.unlink()


def is_locked(path: Path) -> bool:
    """Return whether a process holds the lock of the file ``path``."""
    if not is_real_file(path):
        return False
    try:
        with path.open("r+b") as file:
            return not try_lock(file)
    except FileNotFoundError:  # its job has just ended
        return False
    except PermissionError:  # another user's, so it cannot be tested
        return True


class Jobs:
    """The commands that are working in the folder ``runs`` at this moment."""

    def __init__(self, runs: Path) -> None:
        self.claims: list[str] = []
        self.stale_files: list[Path] = []  # of commands that were killed
        for path in runs.glob(".job-*"):
            if JOB_FILE.fullmatch(path.name) and is_real_file(path):
                with suppress(FileNotFoundError):
                    if not (claim := os.fsdecode(path.read_bytes())):
                        continue
                    if is_locked(path):
                        self.claims.append(claim)
                    else:
                        self.stale_files.append(path)

    def may_use(self, name: str) -> bool:
        """Return whether a command may be using the run whose folder is called ``name``."""
        return any(
            name >= claim.removeprefix(_SINCE) if claim.startswith(_SINCE) else name == claim
            for claim in self.claims
        )
