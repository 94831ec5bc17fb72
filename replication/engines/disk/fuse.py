"""The kernel's FUSE protocol: its structs, and mounting.

The structs follow include/uapi/linux/fuse.h. Neither libfuse nor fusermount is needed: root in a
user namespace may open /dev/fuse and mount.
"""

import ctypes
import os
import stat
import struct
from enum import IntEnum
from pathlib import Path
from typing import Final


class Ask(IntEnum):
    """FUSE opcodes. Others get ENOSYS, after which the kernel stops sending them."""

    LOOKUP = 1
    FORGET = 2
    GETATTR = 3
    SETATTR = 4
    READLINK = 5
    SYMLINK = 6
    MKNOD = 8
    MKDIR = 9
    UNLINK = 10
    RMDIR = 11
    RENAME = 12
    LINK = 13
    READ = 15
    WRITE = 16
    STATFS = 17
    FSYNC = 20
    FLUSH = 25  # at each close(2)
    INIT = 26
    OPENDIR = 27
    READDIR = 28
    RELEASEDIR = 29
    FSYNCDIR = 30
    INTERRUPT = 36
    BATCH_FORGET = 42
    FALLOCATE = 43
    RENAME2 = 45


VERSION: Final = 7, 31
BLOCK: Final = 4096
TRANSFER_MAX: Final = 1 << 20  # bytes of one read or write
VALID_S: Final = 1 << 30  # how long the kernel may cache names: no other process changes them
BIG_WRITES, MAX_PAGES = 1 << 5, 1 << 22  # capabilities: writes of more than 4, and 128 KB
IN_BACKGROUND, CONGESTED = 64, 48  # requests
MS_NOSUID, MS_NODEV, MNT_DETACH = 2, 4, 2
ALLOCATE_SIZE_STAYS, ALLOCATE_MODES = 1, 1 | 2 | 16  # keep size, punch hole, zero range

REQUEST: Final = struct.Struct("<IIQQIIIHH")  # length, opcode, id, node, uid, gid, pid
ANSWER: Final = struct.Struct("<IiQ")  # length, error, request id
NUMBER: Final = struct.Struct("<Q")
FORGOTTEN: Final = struct.Struct("<QQ")  # node, lookup count
TRANSFER: Final = struct.Struct("<QQIIQII")  # handle, offset, size; of reads and writes
WRITTEN: Final = struct.Struct("<II")
ALLOCATED: Final = struct.Struct("<QQQII")  # handle, offset, length, mode
CHANGED: Final = struct.Struct("<IIQQQQQQ8I")  # which fields, then their values
OPENED: Final = struct.Struct("<QII")
MADE: Final = struct.Struct("<4I")  # mode, device, umask
FOLDER_MADE: Final = struct.Struct("<2I")  # mode, umask
MOVED: Final = struct.Struct("<QII")  # folder, flags
_ATTRIBUTES = struct.Struct("<6Q10I")
_ENTRY = struct.Struct("<4Q2I")
_VALID = struct.Struct("<QII")
_LISTED = struct.Struct("<QQII")
_ROOM = struct.Struct("<5Q10I")
_INIT = struct.Struct("<4I")
_INIT_ANSWER = struct.Struct("<4IHHIIHH8I")

_libc = ctypes.CDLL(None, use_errno=True)
_libc.fallocate.argtypes = ctypes.c_int, ctypes.c_int, ctypes.c_long, ctypes.c_long


class Change(IntEnum):
    """Flags for the valid fields of CHANGED; the _NOW flags select the current time."""

    MODE = 1
    UID = 2
    GID = 4
    SIZE = 8
    ATIME = 16
    MTIME = 32
    ATIME_NOW = 128
    MTIME_NOW = 256


def _checked(result: int) -> None:
    if result:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))


def mount(folder: Path) -> int:
    """Mount a FUSE file system over ``folder``; return the descriptor for its requests."""
    device = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK | os.O_CLOEXEC)
    options = (
        f"fd={device},rootmode=40000,user_id={os.geteuid()},group_id={os.getegid()},allow_other"
    )
    target, flags = os.fsencode(folder), MS_NOSUID | MS_NODEV
    _checked(_libc.mount(b"disk", target, b"fuse", flags, options.encode()))
    return device


def unmount(folder: Path, device: int) -> None:
    """Unmount the file system, even if it is in use."""
    os.close(device)  # first, or the kernel would wait for replies that never come
    _checked(_libc.umount2(os.fsencode(folder), MNT_DETACH))


def allocate(descriptor: int, mode: int, offset: int, length: int) -> None:
    """Call fallocate(2), with any of its modes."""
    _checked(_libc.fallocate(descriptor, mode, offset, length))


def link(descriptor: int, folder: int, name: bytes) -> None:
    """Create a hard link to an open file, even one opened with O_PATH."""
    source, follow = f"/proc/self/fd/{descriptor}".encode(), 0x400
    _checked(_libc.linkat(-100, source, folder, name, follow))


def init(asked: memoryview) -> bytes:
    """Return the reply to INIT: protocol version, capabilities and limits."""
    _, _, readahead, offered = _INIT.unpack_from(asked)
    wanted = offered & (BIG_WRITES | MAX_PAGES)
    pages = TRANSFER_MAX // BLOCK
    limits = readahead, wanted, IN_BACKGROUND, CONGESTED, TRANSFER_MAX, 1, pages, 0
    return _INIT_ANSWER.pack(*VERSION, *limits, *[0] * 8)


def attributes(found: os.stat_result) -> bytes:
    """Encode a node's attributes as the reply to GETATTR or SETATTR."""
    return _VALID.pack(VALID_S, 0, 0) + _packed(found)


def entry(number: int, found: os.stat_result) -> bytes:
    """Encode the reply to a lookup: the node's number and attributes."""
    return _ENTRY.pack(number, 0, VALID_S, VALID_S, 0, 0) + _packed(found)


def _packed(found: os.stat_result) -> bytes:
    times_ns = found.st_atime_ns, found.st_mtime_ns, found.st_ctime_ns
    return _ATTRIBUTES.pack(
        *(found.st_ino, found.st_size, found.st_blocks),
        *(time_ns // 10**9 for time_ns in times_ns),
        *(time_ns % 10**9 for time_ns in times_ns),
        *(found.st_mode, found.st_nlink, found.st_uid, found.st_gid, 0, BLOCK, 0),
    )


def listed(place: int, name: bytes, inode: int, mode: int) -> bytes:
    """Encode one directory entry; ``place`` is the offset at which the listing continues."""
    head = _LISTED.pack(inode, place, len(name), stat.S_IFMT(mode) >> 12)
    return (head + name).ljust(-(-(len(head) + len(name)) // 8) * 8, b"\0")


def room(found: os.statvfs_result, *, full: bool) -> bytes:
    """Encode the reply to STATFS, with no free blocks if ``full``."""
    free = 0 if full else found.f_bavail
    counts = found.f_blocks, free, free, found.f_files, found.f_ffree
    return _ROOM.pack(*counts, found.f_bsize, found.f_namemax, found.f_frsize, *[0] * 7)
