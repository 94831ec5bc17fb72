"""Reads the state of a process from /proc.

psutil would slow down the start of ``kv`` and ``status``, and does not give the start time in clock
ticks, by which a cluster's folder identifies its daemon.
"""

from pathlib import Path


def process_stat(pid: int) -> list[str]:
    """Return the fields of /proc/PID/stat from the third (the state) on; none if it is gone."""
    try:
        stat = Path(f"/proc/{pid}/stat").read_bytes()
    except OSError:
        return []
    # The name in parentheses may hold any bytes: a closing parenthesis, or half a character.
    return stat.rpartition(b")")[2].decode("ascii").split()


def process_state(pid: int) -> str:
    """Return R (running), S (sleeping), D (in I/O), T (stopped), Z (zombie) or X (gone)."""
    return (process_stat(pid) or ["X"])[0]


def has_exited(pid: int) -> bool:
    """Return whether a process is gone or a zombie."""
    return process_state(pid) in "XZ"
