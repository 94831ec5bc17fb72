"""Reads the limits of this process's cgroups, in version 2 or 1. Other systems have none.

``root`` is the folder that contains proc and sys.
"""

import os
from collections.abc import Iterator
from contextlib import suppress
from math import inf
from pathlib import Path
from typing import NamedTuple

ROOT = Path("/")


class CpuQuota(NamedTuple):
    """The CPU that the processes of a cgroup may use together."""

    cores: float
    folder: Path

    def used_s(self) -> float | None:
        """Return the CPU seconds that they have used so far; None if they are not accounted."""
        for line in _read(self.folder / "cpu.stat").splitlines():
            if line.startswith("usage_usec "):
                return int(line.split()[1]) / 1e6
        used_ns = _read(self.folder / "cpuacct.usage")
        return int(used_ns) / 1e9 if used_ns.isdigit() else None


def cpu_quota(root: Path = ROOT) -> CpuQuota | None:
    """Return the lowest quota that applies to this process, if there is one."""
    quotas = []
    for folder in _folders(root, "cpu"):
        # Without a quota, version 2 has "max" and version 1 has -1.
        words = _read(folder / "cpu.max").split()
        if not words:
            words = [_read(folder / f"cpu.cfs_{name}_us") for name in ("quota", "period")]
        if all(word.isdigit() for word in words):
            quotas.append(CpuQuota(int(words[0]) / int(words[1]), folder))
    return min(quotas, default=None)


def memory_limit_bytes(root: Path = ROOT) -> float:
    """Return the lowest memory limit that applies to this process; infinity if there is none."""
    lowest = inf
    for folder in _folders(root, "memory"):
        limit = _read(folder / "memory.max") or _read(folder / "memory.limit_in_bytes")
        if limit.isdigit():
            lowest = min(lowest, int(limit))
    return lowest


def _folders(root: Path, controller: str) -> Iterator[Path]:
    """Yield the cgroup of this process and its ancestors. A container sees its own as the top."""
    for line in _read(root / "proc/self/cgroup").split("\n"):
        if not line:
            continue
        _, controllers, path = line.split(":", 2)
        if not controllers or controller in controllers.split(","):
            mount = root / "sys/fs/cgroup" / (controller if controllers else "")
            group = Path(path.lstrip("/"))
            yield from (mount / each for each in (group, *group.parents))


def _read(path: Path) -> str:
    with suppress(OSError):
        return os.fsdecode(path.read_bytes()).strip()
    return ""
