"""What is left of files after a power cut, and what else can become of a disk.

``python -m tests.support.harness.disks FOLDER``, in a namespace where it may mount, prints for each
claim what was found and what should be.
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

from replication.engines.disk import files, server

BLOCK = 4096
A = b"a" * 10_000
LOG = "node.log"


class Disk:
    """One that lies over a folder, in a process of its own."""

    def __init__(self, folder: Path) -> None:
        told, self._tell = os.pipe()
        self._said, say = os.pipe()
        self._server = os.fork()
        if not self._server:
            os.close(self._tell)
            try:
                disk = server.Disk(folder, LOG)
                os.write(say, b"{}")
                disk.serve(told, say)
            except BaseException:
                traceback.print_exc()
            finally:
                os._exit(0)
        os.close(told)
        os.close(say)
        os.read(self._said, BLOCK)

    def tell(self, words: str) -> dict[str, int]:
        os.write(self._tell, words.encode())
        found: dict[str, int] = json.loads(os.read(self._said, BLOCK))
        return found

    def cut(self, *, torn: bool = False) -> dict[str, int]:
        found = self.tell(f"cut {int(torn)}")
        os.close(self._tell)
        os.close(self._said)
        os.waitpid(self._server, 0)
        return found


def left(folder: Path) -> dict[str, bytes | None]:
    """Return all that lies below a folder; a folder has no content."""
    return {
        str(path.relative_to(folder)): path.read_bytes() if path.is_file() else None
        for path in sorted(folder.rglob("*"))
    }


# Single claims. Each case is done in the folder.


def write(name: str, data: bytes, at: int = 0, flags: int = 0, *, sync: bool = False) -> None:
    with opened(name, flags) as file:
        os.pwrite(file, data, at)
        if sync:
            os.fsync(file)


@contextmanager
def opened(name: str, flags: int = 0) -> Iterator[int]:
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
    """Past the page cache, as InnoDB writes pages."""
    with opened("f", os.O_DIRECT | flags) as file, mmap.mmap(-1, 2 * BLOCK) as aligned:
        aligned.write(b"d" * 2 * BLOCK)
        os.pwritev(file, [aligned], 0)


def write_by_map(*, sync: bool) -> None:
    """As Cassandra writes its log."""
    with opened("f") as file, mmap.mmap(file, len(A)) as found:
        found[5000:5003] = b"MMM"
        if sync:
            found.flush()


def read_by_map() -> None:
    """As bbolt does: what was written shows at once."""
    with opened("f") as file, mmap.mmap(file, len(A), prot=mmap.PROT_READ) as found:
        before = found[:1]
        os.pwrite(file, b"Z", 0)
        os.pwrite(file, before + found[:1], 1)
        os.fdatasync(file)


def allocate() -> None:
    with opened("f") as file:
        os.posix_fallocate(file, 0, 20_000)


def write_range() -> None:
    with opened("f") as file:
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
    """What is there at first, what is done then, and what is left of it after a cut."""

    claim: str
    first: tuple[Step, ...]
    then: tuple[Step, ...]
    left: dict[str, bytes | None]


def write_a() -> None:
    write("f", A)


def sync_another() -> None:
    write("g", A, sync=True)


OLD = (write_a,)
CASES = (
    Case("a new file without a sync is gone", (), (write_a,), {}),
    Case("a synced one stays", (), (lambda: write("f", A, sync=True),), {"f": A}),
    Case("what was appended is gone", OLD, (lambda: write("f", b"b", len(A)),), {"f": A}),
    Case("what was overwritten is back", OLD, (lambda: write("f", A[:5000], 3000),), {"f": A}),
    Case("O_DSYNC is a sync", (), (lambda: write("f", A, flags=os.O_DSYNC),), {"f": A}),
    Case("O_SYNC is a sync", (), (lambda: write("f", A, flags=os.O_SYNC),), {"f": A}),
    Case("O_DIRECT is none", OLD, (write_directly,), {"f": A}),
    Case("both are", (), (lambda: write_directly(os.O_DSYNC),), {"f": b"d" * 2 * BLOCK}),
    Case("a map without msync is lost", OLD, (lambda: write_by_map(sync=False),), {"f": A}),
    Case(
        "a map with msync stays",
        OLD,
        (lambda: write_by_map(sync=True),),
        {"f": A[:5000] + b"MMM" + A[5003:]},
    ),
    Case("a map shows what is written", OLD, (read_by_map,), {"f": b"ZaZ" + A[3:]}),
    Case("allocated room is gone", OLD, (allocate,), {"f": A}),
    Case("an end that was cut off is back", OLD, (lambda: os.truncate("f", 10),), {"f": A}),
    Case(
        "unless anything was synced later",
        OLD,
        (lambda: os.truncate("f", 10), sync_another),
        {"f": A[:10], "g": A},
    ),
    Case(
        "room that was allocated then has zeros",
        OLD,
        (allocate, sync_another),
        {"f": A.ljust(20_000, b"\0"), "g": A},
    ),
    Case("a name is back", OLD, (lambda: replace(sync=True),), {"f": A, "new": b"new"}),
    Case("unless the folder was synced", OLD, (replace, sync_folder), {"f": b"new"}),
    Case(
        "a file that was emptied and written anew is whole",
        OLD,
        (lambda: Path("f").write_bytes(b"new"), sync_folder),
        {"f": b"new"},
    ),
    Case("a deleted file is back", OLD, (lambda: os.unlink("f"),), {"f": A}),
    Case("unless the folder was synced later", OLD, (lambda: os.unlink("f"), sync_folder), {}),
    Case("a new folder is gone", (), (make_folder,), {}),
    Case("a deleted folder is back", (make_folder,), (remove_folder,), {"d": None, "d/f": A}),
    Case("a link is gone, and the file stays", OLD, (lambda: os.link("f", "g"),), {"f": A}),
    Case(
        "a new file is empty if another one was synced",
        (),
        (write_a, sync_another),
        {"f": b"", "g": A},
    ),
    Case("sync_file_range promises nothing", OLD, (write_range,), {"f": A}),
    Case("the log survives", (), (lambda: write(LOG, A),), {LOG: A}),
)


def try_cases(folder: Path) -> None:
    for number, case in enumerate(CASES):
        place = folder / str(number)
        place.mkdir()
        disk = Disk(place)
        os.chdir(place)  # again: what was there is below
        for step in case.first:
            step()
        disk.tell("settle")
        for step in case.then:
            step()
        os.chdir(folder)
        disk.cut()
        print(json.dumps([case.claim, repr(left(place)), repr(case.left)]))


# What else can become of a disk. Each yields a claim, what was found, and what should be.

Found = Iterator[tuple[str, object, object]]


def fill(disk: Disk) -> Found:
    write(LOG, b"1")
    disk.tell("set 0 0 1")
    try:
        write("f", b"1")
    except OSError as error:
        yield "a full disk takes nothing", error.errno, errno.ENOSPC
    write(LOG, b"22")
    yield "and says how often", disk.tell("set 0 0 0")["refused"], 1
    write("f", b"1")


def slow_down(disk: Disk) -> Found:
    disk.tell("set 60000000 0 0")
    begun_s = time.monotonic()
    write("f", b"1", sync=True)
    yield "a slow sync takes longer", time.monotonic() - begun_s >= 0.06, True
    yield "and is counted", disk.tell("set 0 0 0")["slowed"], 1


def stall(disk: Disk) -> Found:
    disk.tell("set 0 1 0")
    killed, waits = sync_elsewhere("f"), sync_elsewhere("g")
    while disk.tell("set 0 1 0")["stalled"] < 2:
        pass
    write("h", b"1")
    os.kill(killed, signal.SIGKILL)
    yield "who waits for a sync can be killed", os.waitpid(killed, 0)[1], int(signal.SIGKILL)
    yield "the other one still waits", os.waitpid(waits, os.WNOHANG), (0, 0)
    disk.tell("set 0 0 0")
    yield "until syncs end again", os.waitpid(waits, 0)[1], 0


def sync_elsewhere(name: str) -> int:
    """Let another process write and sync a file."""
    child = os.fork()
    if not child:
        write(name, b"1", sync=True)
        os._exit(0)
    return child


def try_faults(folder: Path) -> None:
    for fault in (fill, slow_down, stall):
        place = folder / fault.__name__
        place.mkdir()
        disk = Disk(place)
        os.chdir(place)
        for claim, found, expected in fault(disk):
            print(json.dumps([claim, repr(found), repr(expected)]))
        os.chdir(folder)
        disk.cut()


def try_writing_back(folder: Path) -> None:
    """Names are written after some seconds, data later: here at once."""
    for age_s, expected in ((30.0, b""), (-1.0, A)):
        place = folder / f"after {age_s}"
        place.mkdir()
        often = patch.object(server, "WRITE_BACK_S", 0.0)
        with often, patch.object(files, "WRITTEN_BACK_S", age_s):
            disk = Disk(place)
        (place / "f").write_bytes(A)
        disk.cut()
        claim = f"what is older than {age_s} s is written by itself"
        print(json.dumps([claim, repr(left(place)), repr({"f": expected})]))


def try_tearing(folder: Path) -> None:
    """Of each block the old or the new half is there, and a part of what was appended."""
    old, new, seen = b"a" * 8 * BLOCK, b"b" * 10 * BLOCK, set()
    for number in range(20):
        place = folder / f"torn {number}"
        place.mkdir()
        (place / "f").write_bytes(old)
        disk = Disk(place)
        with (place / "f").open("r+b") as file:
            file.write(new)
        disk.cut(torn=True)
        found = (place / "f").read_bytes()
        assert len(old) <= len(found) <= len(new)
        seen |= {found[at : at + BLOCK] for at in range(0, len(old), BLOCK)}
        assert set(found[len(old) :]) <= {ord("b")}
    claim = "a torn write is there in parts"
    print(json.dumps([claim, repr(sorted(seen)), repr([old[:BLOCK], new[:BLOCK]])]))


if __name__ == "__main__":
    for part in (try_cases, try_faults, try_writing_back, try_tearing):
        part(Path(sys.argv[1]))
