"""Mounts the simulated disks of nodes, and injects disk faults into them.

The file system itself is in ``replication.addons.engines.disk``.
"""

import asyncio
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import astuple
from functools import cache
from operator import add
from pathlib import Path

from replication.addons.engines.host import LOG_FILE, NodeExited
from replication.addons.engines.sandbox.namespaces import (
    UNSHARE_PREFIX,
    command_succeeds,
    supports_namespaces,
)
from replication.protocol import NodeId
from replication.system import DiskCounts, DiskState, Evidence, NoAnswer
from replication.util.module_path import child_environment
from replication.util.tasks import gather_to_completion
from replication.wording.phrases import pluralize

SERVER_COMMAND = sys.executable, "-m", "replication.addons.engines.disk.server"
PRIVATE_MOUNT_PREFIX = "unshare", "--user", "--map-root-user", "--mount"


@cache
def can_mount_disks() -> bool:
    """Return whether this machine can mount simulated disks."""
    if not supports_namespaces():
        return False
    with tempfile.TemporaryDirectory() as folder:
        server = (*SERVER_COMMAND, folder, LOG_FILE)
        return command_succeeds(*UNSHARE_PREFIX, *server, env=child_environment())


class SimulatedDisk:
    """Controls the FUSE server process that simulates a disk over one node's folder.

    The disk exists from ``mount`` until ``cut_power``, ``unmount`` or this process's exit.
    """

    def __init__(self, folder: Path, *, is_private: bool = False) -> None:
        """Create the disk without mounting it.

        A private disk is mounted in its server's own mount namespace. This process then needs none,
        and still sees the underlying files in ``folder``.
        """
        self._folder = folder
        self._is_private = is_private
        self._server_process: subprocess.Popen[bytes] | None = None
        self._command_lock = asyncio.Lock()

    @property
    def is_mounted(self) -> bool:
        """Whether the disk's server has been started and not yet stopped."""
        return self._server_process is not None

    @property
    def path(self) -> Path:
        """The path through which the mounted disk is reached. It must not be resolved."""
        assert self._server_process is not None, "the disk is mounted"
        if not self._is_private:
            return self._folder
        return Path(f"/proc/{self._server_process.pid}/root{self._folder.resolve()}")

    async def mount(self) -> None:
        """Mount the disk over the folder; raise NodeFailed if that fails."""
        command = [*SERVER_COMMAND, str(self._folder), LOG_FILE]
        if self._is_private:
            command = [*PRIVATE_MOUNT_PREFIX, *command, "--own-user"]
        with (self._folder / LOG_FILE).open("ab") as log:
            # The event loop's own subprocesses begin with a full fork, which would stall the load.
            self._server_process = subprocess.Popen(  # noqa: ASYNC220
                command,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                env=child_environment(),
                start_new_session=True,  # after Ctrl-C, the node still needs its disk to stop
            )
        await self._read_reply(self._server_process)

    async def mark_synced(self) -> None:
        """Mark all writes so far as synced."""
        await self._flush_dirty_pages()
        await self._send_command("settle")

    async def set_faults(self, state: DiskState) -> DiskCounts:
        """Set the faults of a simulated disk: slow syncs, stalled syncs or no free space.

        Returns how many operations each kind of fault has affected so far.
        """
        counts = await self._send_command(f"set {state.slow_ns} {state.stalled:d} {state.full:d}")
        return DiskCounts(**counts)

    async def cut_power(self, *, torn: bool) -> dict[str, int]:
        """Simulate a power loss: discard the unsynced writes and unmount the disk.

        With ``torn``, a random part of those writes survives. Returns the number of unsynced
        "bytes", of "files" that had any and of undone directory changes ("names").
        """
        await self._flush_dirty_pages()
        lost = await self._send_command(f"cut {torn:d}")
        await self.unmount()
        return lost

    async def unmount(self) -> None:
        """Unmount the disk, keeping all writes."""
        if (server := self._server_process) is not None:
            assert server.stdin is not None, "stdin is a pipe"
            assert server.stdout is not None, "stdout is a pipe"
            server.stdin.close()
            await asyncio.to_thread(server.wait)
            server.stdout.close()
            self._server_process = None

    async def _flush_dirty_pages(self) -> None:
        """Make the kernel flush dirty mmap pages to the disk's server; this syncs nothing."""
        # That module loads Linux's C library, and this one is also imported on other systems.
        from replication.addons.engines.disk.fuse import flush_dirty_pages

        with suppress(OSError):  # an earlier write found the disk full, or its server has failed
            await asyncio.to_thread(flush_dirty_pages, self.path)

    async def _send_command(self, command: str) -> dict[str, int]:
        async with self._command_lock:
            assert self._server_process is not None, "the disk is mounted"
            assert self._server_process.stdin is not None, "stdin is a pipe"
            with suppress(BrokenPipeError):  # the missing reply is reported
                os.write(self._server_process.stdin.fileno(), command.encode() + b"\n")
            return await self._read_reply(self._server_process)

    async def _read_reply(self, program: subprocess.Popen[bytes]) -> dict[str, int]:
        assert program.stdout is not None, "stdout is a pipe"
        line = await asyncio.to_thread(program.stdout.readline)
        if not line:
            node = self._folder.name
            raise NodeExited(node, f"the simulated disk of {node} failed", self._folder / LOG_FILE)
        reply: dict[str, int] = json.loads(line)
        return reply


class SimulatedDisks:
    """The simulated disks of a cluster; empty if the cluster uses none."""

    def __init__(self, folders: Mapping[NodeId, Path], *, is_private: bool = False) -> None:
        """Create one unmounted disk per node; ``folders`` maps each node to its mount point."""
        self._disks = {
            node: SimulatedDisk(folder, is_private=is_private) for node, folder in folders.items()
        }
        self._states = dict.fromkeys(folders, DiskState())
        # The nodes whose disk is full, or was when they exited, and its refusals before it filled.
        self._full_nodes: dict[NodeId, int] = {}
        self._counts = dict.fromkeys(folders, DiskCounts())  # as last reported, over all mounts
        self._counts_at_mount = dict(self._counts)

    @property
    def is_enabled(self) -> bool:
        return bool(self._disks)

    def __getitem__(self, node: NodeId) -> SimulatedDisk:
        return self._disks[node]

    def _has_power(self, node: NodeId) -> bool:
        return node in self._disks and self._disks[node].is_mounted

    async def mount(self, node: NodeId) -> bool:
        """Prepare a node's disk, with its faults, for a start; return whether it was unmounted."""
        if node not in self._disks:
            return False
        if not self._states[node].full:
            self._full_nodes.pop(node, None)
        if self._has_power(node):
            return False
        await self._disks[node].mount()
        self._counts_at_mount[node] = self._counts[node]
        await self._apply_faults(node)
        return True

    async def _apply_faults(self, node: NodeId) -> None:
        """Pass a node's faults to its mounted disk, and update the counts."""
        counts = await self._disks[node].set_faults(self._states[node])
        earlier = self._counts_at_mount[node]
        self._counts[node] = DiskCounts(*map(add, astuple(earlier), astuple(counts)))

    async def mark_synced(self, nodes: Iterable[NodeId]) -> None:
        """Mark all writes so far on the disks of ``nodes`` as synced."""
        powered = filter(self._has_power, nodes)
        await gather_to_completion(self._disks[node].mark_synced() for node in powered)

    async def cut_power(self, node: NodeId, *, torn: bool) -> list[Evidence]:
        """Discard the unsynced writes of a killed node; return evidence of what was lost.

        With ``torn``, a random part of those writes survives.
        """
        if not self._has_power(node):
            return []
        await self._apply_faults(node)
        lost = await self._disks[node].cut_power(torn=torn)
        if not lost["bytes"]:
            return [Evidence(f"{node} had no unsynced writes", True)]
        part = "part of " if torn else ""
        files = pluralize(lost["files"], "file")
        message = f"{node} lost {part}{lost['bytes']:,} unsynced bytes in {files}"
        return [Evidence(message, True)]

    async def set_faults(self, node: NodeId, state: DiskState, *, is_running: bool) -> DiskCounts:
        """Replace a node's disk faults, also for later mounts; return the counts so far."""
        if node not in self._disks:
            raise NoAnswer(f"{node} has no simulated disk")
        self._states[node] = state
        if state.full:
            self._full_nodes.setdefault(node, self._counts[node].refused)
        elif is_running:
            self._full_nodes.pop(node, None)
        if self._has_power(node):
            await self._apply_faults(node)
        return self._counts[node]

    def is_full(self, node: NodeId) -> bool:
        """Return whether the node's disk is full, or was full when the node exited.

        Such a node is expected to exit, so its exit is not reported as a failure.
        """
        return node in self._full_nodes

    def full_disk_exit_evidence(self, node: NodeId) -> Evidence:
        """Return evidence of whether a node exited after its full disk had refused a write."""
        refused = self._counts[node].refused
        if refused > self._full_nodes.get(node, refused):
            return Evidence(f"{node} exited after a write to its full disk failed", True)
        return Evidence(f"{node} is down, but its full disk refused no write", False)

    async def unmount(self) -> None:
        """Unmount all disks."""
        await gather_to_completion(disk.unmount() for disk in self._disks.values())
