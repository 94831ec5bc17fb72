"""Runner-side control of the simulated disks of a real database, one per node.

The file system itself is in ``replication.engines.disk``.
"""

import asyncio
import json
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Mapping
from functools import cache
from pathlib import Path

from replication.cluster.process import child_environment
from replication.engines.commands import run_to_end
from replication.engines.engine import LOG_FILE, NodeExited
from replication.engines.sandbox.namespaces import APART, namespaces
from replication.protocol import NodeId
from replication.system import DiskCounts, DiskState, Evidence, NoAnswer
from replication.tasks import even_if_one_fails
from replication.wording.phrases import plural

PROGRAM = sys.executable, "-m", "replication.engines.disk.server"


@cache
def works() -> bool:
    """Return whether this machine can mount simulated disks."""
    if not namespaces():
        return False
    with tempfile.TemporaryDirectory() as folder:
        result = subprocess.run(
            (*APART, *PROGRAM, folder, LOG_FILE),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            env=child_environment(),
            check=False,
        )
    return not result.returncode


class Disk:
    """A simulated disk over a node's folder, from ``mount`` until ``cut`` or this process exits."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._program: asyncio.subprocess.Process | None = None
        self._asking = asyncio.Lock()

    @property
    def is_mounted(self) -> bool:
        """Whether the disk's server has been started and not yet stopped."""
        return self._program is not None

    async def mount(self) -> None:
        """Mount the disk over the folder; raise NodeFailed if that fails."""
        with (self._folder / LOG_FILE).open("ab") as log:
            self._program = await asyncio.create_subprocess_exec(
                *(*PROGRAM, str(self._folder), LOG_FILE),
                stdin=asyncio.subprocess.PIPE,
                stdout=asyncio.subprocess.PIPE,
                stderr=log,
                env=child_environment(),
            )
        await self._answer(self._program)

    async def settle(self) -> None:
        """Mark all writes so far as synced."""
        await self._hand_over()
        await self._tell("settle")

    async def set(self, state: DiskState) -> DiskCounts:
        """Replace the disk's faults; return how many operations faults have affected so far."""
        counts = await self._tell(f"set {state.slow_ns} {state.stalled:d} {state.full:d}")
        return DiskCounts(**counts)

    async def cut(self, *, torn: bool) -> dict[str, int]:
        """Discard the unsynced writes, or with ``torn`` some of them; return their amount."""
        await self._hand_over()
        lost = await self._tell(f"cut {torn:d}")
        assert self._program is not None, "the disk server has just replied"
        await self._program.wait()
        self._program = None
        return lost

    async def end(self) -> None:
        """Unmount the disk, keeping all writes."""
        if self._program is not None:
            assert self._program.stdin is not None, "stdin is a pipe"
            self._program.stdin.close()
            await self._program.wait()
            self._program = None

    async def _hand_over(self) -> None:
        """Make the kernel flush dirty mmap pages to the disk's server; this syncs nothing."""
        await run_to_end("sync", "--file-system", str(self._folder))

    async def _tell(self, words: str) -> dict[str, int]:
        async with self._asking:
            assert self._program is not None, "the disk is mounted"
            assert self._program.stdin is not None, "stdin is a pipe"
            self._program.stdin.write(words.encode() + b"\n")
            return await self._answer(self._program)

    async def _answer(self, program: asyncio.subprocess.Process) -> dict[str, int]:
        assert program.stdout is not None, "stdout is a pipe"
        line = await program.stdout.readline()
        if not line:
            node = self._folder.name
            raise NodeExited(node, f"the simulated disk of {node} failed", self._folder / LOG_FILE)
        reply: dict[str, int] = json.loads(line)
        return reply


class Disks:
    """The simulated disks of a cluster; empty if the cluster uses none."""

    def __init__(self, folders: Mapping[NodeId, Path]) -> None:
        """``folders`` are the mount points, by node."""
        self._disks = {node: Disk(folder) for node, folder in folders.items()}
        self._full: set[NodeId] = set()  # nodes whose disk is full, or was when they exited

    @property
    def are_there(self) -> bool:
        """Whether the nodes use simulated disks."""
        return bool(self._disks)

    def _mounted(self, nodes: Iterable[NodeId]) -> list[Disk]:
        return [self._disks[node] for node in nodes if self._has_power(node)]

    def _has_power(self, node: NodeId) -> bool:
        return node in self._disks and self._disks[node].is_mounted

    async def mount(self, node: NodeId) -> bool:
        """Mount a node's disk if needed; return whether this call mounted it."""
        if node not in self._disks or self._has_power(node):
            return False
        await self._disks[node].mount()
        return True

    async def settle(self, nodes: Iterable[NodeId]) -> None:
        """Mark all writes so far as synced."""
        await even_if_one_fails(disk.settle() for disk in self._mounted(nodes))

    async def cut(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        """Discard the unsynced writes of a killed node, or with ``torn`` some of them."""
        if not self._has_power(node):
            return []
        lost = await self._disks[node].cut(torn=torn)
        if not lost["bytes"]:
            return [Evidence(f"{node} had no unsynced writes", True)]
        part = "part of " if torn else ""
        files = plural(lost["files"], "file")
        message = f"{node} lost {part}{lost['bytes']:,} unsynced bytes in {files}"
        return [Evidence(message, True)]

    async def set(self, node: NodeId, state: DiskState, *, is_running: bool) -> DiskCounts:
        """Replace a disk's faults; return how many operations faults have affected so far."""
        if not self._has_power(node):
            raise NoAnswer(f"{node} is powered off")
        if state.full:
            self._full.add(node)
        elif is_running:
            self._full.discard(node)
        return await self._disks[node].set(state)

    def is_full(self, node: NodeId) -> bool:
        """Return whether the node's disk is or was full, so that an exit is expected."""
        return node in self._full

    def refused_write(self, node: NodeId) -> Evidence:
        """Return evidence of whether a node exited while its disk was full."""
        was_full = node in self._full
        self._full.discard(node)
        return Evidence(f"{node} exited after a write to its full disk failed", was_full)

    async def end(self) -> None:
        """Unmount all disks."""
        await even_if_one_fails(disk.end() for disk in self._disks.values())
