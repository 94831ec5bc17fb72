"""The server of one simulated disk: ``python -m replication.engines.disk.server FOLDER SPARED``.

It is mounted over FOLDER until its standard input closes. The file SPARED in it survives every
power loss. It reads one command per line from standard input, and answers each with a line of JSON:

    settle                    mark all writes as synced
    set SLOW_NS STALLED FULL  delay syncs, stall them (1), fail operations that need space (1)
    cut TORN                  discard the unsynced writes, or some of them (1), and exit
"""

import contextlib
import errno
import heapq
import json
import os
import resource
import select
import sys
import time
from pathlib import Path
from random import Random
from typing import NamedTuple

from replication.engines.disk import fuse
from replication.engines.disk.files import Files
from replication.engines.disk.fuse import Ask

WRITE_BACK_S = 5.0  # interval of Linux's periodic writeback
LOOK_S = 0.05  # how often to check whether a process that waits for a sync was killed
KILLED = 1 << 8  # SIGKILL among pending signals


class Sync(NamedTuple):
    """A pending sync request."""

    due_s: float
    request: int
    number: int  # node number of the file or folder
    pid: int


class Disk:
    """A single-threaded FUSE server that never syncs the real disk."""

    # The underlying page cache survives any SIGKILL, so a real sync is not needed. Also, during a
    # FUSE sync the kernel blocks writes to the same file, which it allows on a real disk.

    def __init__(self, folder: Path, spared: str) -> None:
        self._files = Files(folder, spared)
        self._folder = folder
        self._device = fuse.mount(folder)
        self._late: list[Sync] = []  # a heap
        self._slow_s, self._stalled = 0.0, False
        self._slowed = self._stuck = 0  # syncs

    def serve(self, commands: int, answers: int) -> None:
        """Serve FUSE requests and control commands until a "cut" or the end of the commands."""
        buffer = bytearray(fuse.TRANSFER_MAX + fuse.BLOCK)
        poller = select.poll()
        poller.register(self._device, select.POLLIN)
        poller.register(commands, select.POLLIN)
        write_back_s = time.monotonic() + WRITE_BACK_S
        while True:
            ready = {descriptor for descriptor, _ in poller.poll(1000 * self._patience_s())}
            if not ready:
                self._let_go()
            if self._device in ready:
                self._take(buffer)
            if commands in ready:
                command = os.read(commands, fuse.BLOCK).decode().split()
                if not self._obey(command, answers):
                    return
            if self._late:
                self._end_syncs()
            if time.monotonic() > write_back_s:
                self._files.write_back()
                write_back_s = time.monotonic() + WRITE_BACK_S

    def _patience_s(self) -> float:
        """Return the timeout for the next poll, in seconds."""
        if not self._late:
            return WRITE_BACK_S
        if self._stalled:
            return LOOK_S
        return max(0.0, min(LOOK_S, self._late[0].due_s - time.monotonic()))

    # FUSE requests.

    def _take(self, buffer: bytearray) -> None:
        """Read one request and answer it, unless it is a delayed sync or needs no reply."""
        try:
            size = os.readv(self._device, (buffer,))
        except OSError as error:
            if error.errno in (errno.ENOENT, errno.EAGAIN):  # the requester was killed
                return
            raise
        _, opcode, request, number, _, _, pid, _, _ = fuse.REQUEST.unpack_from(buffer)
        payload = memoryview(buffer)[fuse.REQUEST.size : size]
        if opcode == Ask.INIT:
            self._answer(request, 0, fuse.init(payload))
        elif opcode in (Ask.FSYNC, Ask.FSYNCDIR):
            self._sync(Sync(time.monotonic() + self._slow_s, request, number, pid))
        elif opcode == Ask.FORGET:
            self._files.forget(number, fuse.NUMBER.unpack_from(payload)[0])
        elif opcode == Ask.BATCH_FORGET:
            for node, lookups in fuse.FORGOTTEN.iter_unpack(payload[fuse.NUMBER.size :]):
                self._files.forget(node, lookups)
        elif opcode != Ask.INTERRUPT:
            try:
                answer = self._files.answer(opcode, number, payload)
            except OSError as error:
                self._answer(request, error.errno or errno.EIO)
            else:
                self._answer(request, 0, answer)

    def _answer(self, request: int, error: int, answer: bytes = b"") -> None:
        head = fuse.ANSWER.pack(fuse.ANSWER.size + len(answer), -error, request)
        with contextlib.suppress(FileNotFoundError):  # the requester has stopped waiting
            os.writev(self._device, (head, answer))

    def _sync(self, sync: Sync) -> None:
        self._slowed += self._slow_s > 0
        self._stuck += self._stalled
        if self._slow_s or self._stalled:
            heapq.heappush(self._late, sync)
        else:
            self._end(sync)

    def _end(self, sync: Sync) -> None:
        self._files.sync(sync.number)
        self._answer(sync.request, 0)

    def _end_syncs(self) -> None:
        """Complete the syncs that are due."""
        while self._late and not self._stalled and self._late[0].due_s <= time.monotonic():
            self._end(heapq.heappop(self._late))

    def _let_go(self) -> None:
        """Answer the pending syncs of killed processes, which cannot exit until then."""
        for sync in [pending for pending in self._late if _is_killed(pending.pid)]:
            self._answer(sync.request, errno.EINTR)
            self._late.remove(sync)
        heapq.heapify(self._late)

    # Control commands.

    def _obey(self, words: list[str], answers: int) -> bool:
        """Execute a command and send its reply; return whether to keep serving."""
        match words:
            case ["settle"]:
                self._files.settle()
                reply = {}
            case ["set", slow_ns, stalled, full]:
                self._slow_s, self._stalled = int(slow_ns) / 1e9, stalled == "1"
                self._files.full = full == "1"
                counts = self._slowed, self._stuck, self._files.refused
                reply = dict(zip(("slowed", "stalled", "refused"), counts, strict=True))
            case ["cut", torn]:
                reply = self._files.take_back(Random() if torn == "1" else None)
            case _:
                reply = {}
        keep_serving = words[:1] in (["settle"], ["set"])
        if not keep_serving:
            self._files.close()
            fuse.unmount(self._folder, self._device)
        os.write(answers, json.dumps(reply).encode() + b"\n")
        return keep_serving


def _is_killed(pid: int) -> bool:
    """Return whether a thread has SIGKILL pending or is already gone."""
    try:
        lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    except FileNotFoundError:
        return True
    return any(line.startswith("SigPnd:") and int(line.split()[1], 16) & KILLED for line in lines)


def main(folder: str, spared: str) -> None:
    """Mount the disk over ``folder``, report that it is ready, and serve."""
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    # Every file that the kernel knows stays open.
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    disk = Disk(Path(folder), spared)
    os.write(sys.stdout.fileno(), b"{}\n")
    disk.serve(sys.stdin.fileno(), sys.stdout.fileno())


if __name__ == "__main__":
    main(*sys.argv[1:])
