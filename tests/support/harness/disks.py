"""Checks the files that survive a power loss, and the other faults of a simulated disk.

``python -m tests.support.harness.disks FOLDER`` must run in a namespace that allows mounting. It
prints each claim with its actual and expected result.
"""

import ctypes
import errno
import json
import mmap
import os
import signal
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import patch

from replication.addons.engines.disk import files, fuse, server

BLOCK = 4096
A = b"a" * 10_000
LOG = "node.log"


class DiskProcess:
    """A simulated disk mounted over a folder, served by a child process."""

    def __init__(self, folder: Path) -> None:
        commands, self._command_fd = os.pipe()
        self._reply_fd, replies = os.pipe()
        self._server = os.fork()
        if not self._server:
            os.close(self._command_fd)
            try:
                disk = server.DiskServer(folder, LOG)
                os.write(replies, b"{}")
                disk.serve(commands, replies)
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(0)
        os.close(commands)
        os.close(replies)
        os.read(self._reply_fd, BLOCK)

    def send_command(self, command: str) -> dict[str, int]:
        os.write(self._command_fd, command.encode())
        result: dict[str, int] = json.loads(os.read(self._reply_fd, BLOCK))
        return result

    def cut(self, *, torn: bool = False) -> dict[str, int]:
        result = self.send_command(f"cut {int(torn)}")
        os.close(self._command_fd)
        os.close(self._reply_fd)
        os.waitpid(self._server, 0)
        return result


def read_tree(folder: Path) -> dict[str, bytes | None]:
    """Return the contents of all files below a folder, with None for subfolders."""
    return {
        str(path.relative_to(folder)): path.read_bytes() if path.is_file() else None
        for path in sorted(folder.rglob("*"))
    }


# Power loss cases. Each runs with its own folder as the working directory.


def write(name: str, data: bytes, at: int = 0, flags: int = 0, *, sync: bool = False) -> None:
    with open_descriptor(name, flags) as file:
        os.pwrite(file, data, at)
        if sync:
            os.fsync(file)


@contextmanager
def open_descriptor(name: str, flags: int = 0) -> Iterator[int]:
    file = os.open(name, os.O_RDWR | os.O_CREAT | flags, 0o600)
    try:
        yield file
    finally:
        os.close(file)


def sync_folder(name: str = ".") -> None:
    folder = os.open(name, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


def write_directly(flags: int = 0) -> None:
    """Write with O_DIRECT, bypassing the page cache, as InnoDB does."""
    with open_descriptor("f", os.O_DIRECT | flags) as file, mmap.mmap(-1, 2 * BLOCK) as aligned:
        aligned.write(b"d" * 2 * BLOCK)
        os.pwritev(file, [aligned], 0)


def write_by_map(*, sync: bool) -> None:
    """Write through mmap, as Cassandra writes its commit log."""
    with open_descriptor("f") as file, mmap.mmap(file, len(A)) as result:
        result[5000:5003] = b"MMM"
        if sync:
            result.flush()


def read_by_map() -> None:
    """Read through mmap, as bbolt does: writes are visible at once."""
    with open_descriptor("f") as file, mmap.mmap(file, len(A), prot=mmap.PROT_READ) as result:
        before = result[:1]
        os.pwrite(file, b"Z", 0)
        os.pwrite(file, before + result[:1], 1)
        os.fdatasync(file)


def allocate() -> None:
    with open_descriptor("f") as file:
        os.posix_fallocate(file, 0, 20_000)


def write_range() -> None:
    with open_descriptor("f") as file:
        os.pwrite(file, b"q", 0)
        libc = ctypes.CDLL(None, use_errno=True)
        assert libc.sync_file_range(file, ctypes.c_long(0), ctypes.c_long(0), 7) == 0


def replace(*, sync: bool = False) -> None:
    write("new", b"new", sync=sync)
    os.rename("new", "f")


def remove_folder() -> None:
    os.unlink("d/f")
    os.rmdir("d")


def make_folder() -> None:
    os.mkdir("d")
    write("d/f", A)


Step = Callable[[], object]


@dataclass(frozen=True)
class Case:
    """Durable setup steps, the steps under test, and the files expected after a power loss."""

    claim: str
    first: tuple[Step, ...]
    then: tuple[Step, ...]
    left: dict[str, bytes | None]


def write_a() -> None:
    write("f", A)


def sync_another() -> None:
    write("g", A, sync=True)


def create_empty() -> None:
    Path("new").touch()


def sync_file(name: str = "f", sync: Callable[[int], None] = os.fsync) -> None:
    with open_descriptor(name) as file:
        sync(file)


def write_synced_data(at: int) -> None:
    write("f", b"a", at, os.O_DSYNC)


OLD = (write_a,)
CASES = (
    Case("an unsynced new file is lost", (), (write_a,), {}),
    Case("a synced new file survives", (), (lambda: write("f", A, sync=True),), {"f": A}),
    Case("an unsynced append is lost", OLD, (lambda: write("f", b"b", len(A)),), {"f": A}),
    Case("an unsynced overwrite is undone", OLD, (lambda: write("f", A[:5000], 3000),), {"f": A}),
    Case("O_DSYNC is a sync", (), (lambda: write("f", A, flags=os.O_DSYNC),), {"f": A}),
    Case("O_SYNC is a sync", (), (lambda: write("f", A, flags=os.O_SYNC),), {"f": A}),
    Case("O_DIRECT is not a sync", OLD, (write_directly,), {"f": A}),
    Case(
        "O_DIRECT with O_DSYNC is a sync",
        (),
        (lambda: write_directly(os.O_DSYNC),),
        {"f": b"d" * 2 * BLOCK},
    ),
    Case("an mmap write without msync is lost", OLD, (lambda: write_by_map(sync=False),), {"f": A}),
    Case(
        "an mmap write with msync survives",
        OLD,
        (lambda: write_by_map(sync=True),),
        {"f": A[:5000] + b"MMM" + A[5003:]},
    ),
    Case("an mmap read sees earlier writes", OLD, (read_by_map,), {"f": b"ZaZ" + A[3:]}),
    Case("an unsynced allocation is lost", OLD, (allocate,), {"f": A}),
    Case("an unsynced truncation is undone", OLD, (lambda: os.truncate("f", 10),), {"f": A}),
    Case(
        "a truncation survives if a new file was synced later",
        OLD,
        (lambda: os.truncate("f", 10), sync_another),
        {"f": A[:10], "g": A},
    ),
    Case(
        "an allocation survives as zeros if a new file was synced later",
        OLD,
        (allocate, sync_another),
        {"f": A.ljust(20_000, b"\0"), "g": A},
    ),
    Case(
        "an unsynced rename is undone", OLD, (lambda: replace(sync=True),), {"f": A, "new": b"new"}
    ),
    Case("a rename survives if the folder was synced", OLD, (replace, sync_folder), {"f": b"new"}),
    Case(
        "a truncated and rewritten file is complete",
        OLD,
        (lambda: Path("f").write_bytes(b"new"), sync_folder),
        {"f": b"new"},
    ),
    Case("an unsynced deletion is undone", OLD, (lambda: os.unlink("f"),), {"f": A}),
    Case(
        "a deletion survives if the folder was synced",
        OLD,
        (lambda: os.unlink("f"), sync_folder),
        {},
    ),
    Case("an unsynced new folder is lost", (), (make_folder,), {}),
    Case(
        "an unsynced folder deletion is undone",
        (make_folder,),
        (remove_folder,),
        {"d": None, "d/f": A},
    ),
    Case("a link is gone, and the file stays", OLD, (lambda: os.link("f", "g"),), {"f": A}),
    Case(
        "a new file is empty if another one was synced",
        (),
        (write_a, sync_another),
        {"f": b"", "g": A},
    ),
    Case("the sync of an unchanged file saves no name", OLD, (create_empty, sync_file), {"f": A}),
    Case(
        "fdatasync of an overwrite saves no name",
        OLD,
        (create_empty, lambda: write("f", b"b", flags=os.O_DSYNC)),
        {"f": b"b" + A[1:]},
    ),
    Case(
        "fsync of an overwrite commits the journal",
        OLD,
        (create_empty, lambda: write("f", b"a", sync=True)),
        {"f": A, "new": b""},
    ),
    Case(
        "fdatasync of an append commits the journal",
        OLD,
        (create_empty, lambda: write_synced_data(len(A))),
        {"f": A + b"a", "new": b""},
    ),
    Case(
        "fdatasync of the first write to a preallocated block commits the journal",
        (allocate,),
        (create_empty, lambda: write_synced_data(0)),
        {"f": b"a".ljust(20_000, b"\0"), "new": b""},
    ),
    Case(
        "fsync of a renamed file saves its name",
        OLD,
        (lambda: os.rename("f", "g"), lambda: sync_file("g")),
        {"g": A},
    ),
    Case(
        "fdatasync of a renamed file does not",
        OLD,
        (lambda: os.rename("f", "g"), lambda: sync_file("g", os.fdatasync)),
        {"f": A},
    ),
    Case("sync_file_range guarantees nothing", OLD, (write_range,), {"f": A}),
    Case("the log survives", (), (lambda: write(LOG, A),), {LOG: A}),
)


def check_power_loss_cases(folder: Path) -> None:
    for number, case in enumerate(CASES):
        case_folder = folder / str(number)
        case_folder.mkdir()
        disk = DiskProcess(case_folder)
        os.chdir(case_folder)  # after mounting, to enter the mounted file system
        for step in case.first:
            step()
        disk.send_command("settle")
        for step in case.then:
            step()
        os.chdir(folder)
        disk.cut()
        print(json.dumps([case.claim, repr(read_tree(case_folder)), repr(case.left)]))


# Other disk faults. Each check yields (claim, actual, expected).

Claims = Iterator[tuple[str, object, object]]


def check_full_disk(disk: DiskProcess) -> Claims:
    write(LOG, b"1")
    disk.send_command("set 0 0 1")
    try:
        write("f", b"1")
    except OSError as error:
        yield "a full disk rejects writes", error.errno, errno.ENOSPC
    write(LOG, b"22")
    yield "rejected writes are counted", disk.send_command("set 0 0 0")["refused"], 1
    write("f", b"1")


def attempt(operation: Callable[..., object], *arguments: object) -> object:
    """Return the result of an operation, or the name of its error."""
    try:
        return operation(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno or 0]


def check_allocated_blocks(disk: DiskProcess) -> Claims:
    with open_descriptor("f") as file, open_descriptor("log") as log:
        os.write(file, A)
        os.posix_fallocate(log, 0, 2 * BLOCK)
        os.ftruncate(log, 4 * BLOCK)
        disk.send_command("set 0 0 1")
        yield "a full disk allows overwrites", attempt(os.pwrite, file, A, 0), len(A)
        yield "and writes to preallocated blocks", attempt(os.pwrite, log, b"1", BLOCK), 1
        yield "and allocating them again", attempt(os.posix_fallocate, log, 0, BLOCK), None
        yield "and renames", attempt(os.rename, "f", "g"), None
        yield "none of which counts as refused", disk.send_command("set 0 0 1")["refused"], 0
        yield "a hole needs a block", attempt(os.pwrite, log, b"1", 2 * BLOCK), "ENOSPC"
        yield "so does fallocate", attempt(os.posix_fallocate, log, 0, 3 * BLOCK), "ENOSPC"
        yield "so does a folder", attempt(os.mkdir, "d"), "ENOSPC"
        rest = 3 * BLOCK - len(A)
        yield "an append fills the last block", attempt(os.pwrite, file, A, len(A)), rest
        yield "and then fails", attempt(os.pwrite, file, A, 3 * BLOCK), "ENOSPC"
        with mmap.mmap(log, 4 * BLOCK) as mapping:
            mapping[BLOCK] = 1
            yield "msync of an allocated block succeeds", attempt(mapping.flush), None
            mapping[BLOCK] = mapping[2 * BLOCK] = 2
            yield "msync of a hole fails", attempt(mapping.flush), "ENOSPC"


def check_freed_blocks(disk: DiskProcess) -> Claims:
    def free_blocks() -> int:
        status = os.statvfs(".")
        return status.f_bavail * status.f_frsize // BLOCK

    write("old", A)
    os.link("old", "link")
    with open_descriptor("f") as file:
        os.write(file, A)
        disk.send_command("set 0 0 1")
        os.ftruncate(file, BLOCK + 1)
        yield "a truncation frees whole blocks", free_blocks(), 1
        yield "a write can use them", attempt(os.pwrite, file, A, 2 * BLOCK), BLOCK
        os.unlink("link")
        yield "deleting one of two names frees nothing", free_blocks(), 0
        os.unlink("old")
        yield "deleting the last one frees the file", free_blocks(), 3
        fuse.allocate(file, fuse.FALLOC_PUNCH_HOLE | fuse.FALLOC_KEEP_SIZE, 1, 2 * BLOCK)
        yield "a punched hole frees whole blocks", free_blocks(), 4
        yield "a new file can use them", attempt(Path("new").write_bytes, A), len(A)


def check_existing_files(folder: Path) -> None:
    """Preallocated blocks and holes are recognized in files from before the disk was mounted."""
    folder = folder / "existing"
    folder.mkdir()
    os.chdir(folder)
    allocate()
    write("sparse", b"1", 4 * BLOCK)
    disk = DiskProcess(folder)
    disk.send_command("set 0 0 1")
    writes = ("f", BLOCK), ("sparse", 4 * BLOCK), ("sparse", BLOCK)
    results = [attempt(write, str(folder / name), b"2", at) for name, at in writes]
    disk.cut()
    print(json.dumps(["existing files keep their blocks", results, [None, None, "ENOSPC"]]))


def check_slow_disk(disk: DiskProcess) -> Claims:
    disk.send_command("set 60000000 0 0")
    begun_s = time.monotonic()
    write("f", b"1", sync=True)
    yield "a slow sync takes longer", time.monotonic() - begun_s >= 0.06, True
    yield "slow syncs are counted", disk.send_command("set 0 0 0")["slowed"], 1


def check_stalled_disk(disk: DiskProcess) -> Claims:
    disk.send_command("set 0 1 0")
    killed, waits = sync_in_child("f"), sync_in_child("g")
    while disk.send_command("set 0 1 0")["stalled"] < 2:
        pass
    write("h", b"1")
    os.kill(killed, signal.SIGKILL)
    yield (
        "a process that waits for a sync can be killed",
        os.waitpid(killed, 0)[1],
        int(signal.SIGKILL),
    )
    yield "the other one still waits", os.waitpid(waits, os.WNOHANG), (0, 0)
    disk.send_command("set 0 0 0")
    yield "it finishes when the stall ends", os.waitpid(waits, 0)[1], 0


def sync_in_child(name: str) -> int:
    """Write and sync a file in a child process; return its pid."""
    child = os.fork()
    if not child:
        write(name, b"1", sync=True)
        os._exit(0)
    return child


def check_faults(folder: Path) -> None:
    full = check_full_disk, check_allocated_blocks, check_freed_blocks
    for fault in (*full, check_slow_disk, check_stalled_disk):
        case_folder = folder / fault.__name__
        case_folder.mkdir()
        disk = DiskProcess(case_folder)
        os.chdir(case_folder)
        for claim, result, expected in fault(disk):
            print(json.dumps([claim, repr(result), repr(expected)]))
        os.chdir(folder)
        disk.cut()


def check_writeback(folder: Path) -> None:
    """Writeback makes names durable after a few seconds and data later; here without delay."""
    for age_s, expected in ((30.0, b""), (-1.0, A)):
        case_folder = folder / f"after {age_s}"
        case_folder.mkdir()
        often = patch.object(server, "WRITE_BACK_S", 0.0)
        with often, patch.object(files, "DIRTY_EXPIRE_S", age_s):
            disk = DiskProcess(case_folder)
        (case_folder / "f").write_bytes(A)
        disk.cut()
        claim = f"data older than {age_s} s is written back without a sync"
        print(json.dumps([claim, repr(read_tree(case_folder)), repr({"f": expected})]))


def check_torn_writes(folder: Path) -> None:
    """Each block has its old or its new contents, and part of the appended data survives."""
    old, new, seen = b"a" * 8 * BLOCK, b"b" * 10 * BLOCK, set()
    for number in range(20):
        case_folder = folder / f"torn {number}"
        case_folder.mkdir()
        (case_folder / "f").write_bytes(old)
        disk = DiskProcess(case_folder)
        with (case_folder / "f").open("r+b") as file:
            file.write(new)
        disk.cut(torn=True)
        result = (case_folder / "f").read_bytes()
        assert len(old) <= len(result) <= len(new)
        seen |= {result[at : at + BLOCK] for at in range(0, len(old), BLOCK)}
        assert set(result[len(old) :]) <= {ord("b")}
    claim = "a torn write survives in part"
    print(json.dumps([claim, repr(sorted(seen)), repr([old[:BLOCK], new[:BLOCK]])]))


if __name__ == "__main__":
    power_loss = check_power_loss_cases, check_writeback, check_torn_writes
    for part in (*power_loss, check_faults, check_existing_files):
        part(Path(sys.argv[1]))
