"""Keeps the output of a cluster file's commands where only the user can read it.

A command may print a secret in any encoding, as ``curl -v -u`` does in Base64. Its output therefore
reaches no report, and the log is outside the folder of the runs, which users share and archive.
"""

import os
import tempfile
import time
from functools import cache
from pathlib import Path


@cache
def log_path() -> Path:
    """Return the log of this process, which the first call creates with the mode 0600."""
    descriptor, name = tempfile.mkstemp(prefix="replication-commands-", suffix=".log")
    os.close(descriptor)
    return Path(name)


def log_output(title: str, output: str) -> str:
    """Append the ``output`` of a command to the log, and return a clause that says where it is.

    This raises no OSError, because a full disk must not prevent a fault from being undone.
    """
    if not output:
        return "no output"
    try:
        # Without O_CREAT, a deleted log cannot come back with another mode.
        with open(os.open(log_path(), os.O_WRONLY | os.O_APPEND), "w", encoding="utf-8") as log:
            log.write(f"== {time.strftime('%F %T')} {title}\n{output}\n")
    except OSError as error:
        log_path.cache_clear()
        return f"its output could not be logged: {error.strerror}"
    return f"its output is in {log_path()}"
