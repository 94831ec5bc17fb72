"""Makes the Linux kernel confine the calling process, with Landlock and a seccomp filter.

Landlock decides which files the process can read. It does not cover ``chmod``, and its early
versions cover neither truncation, sockets nor signals (Documentation/userspace-api/landlock.rst).
The filter therefore allows only the system calls that computing and importing need. Neither needs
a privilege, both bind root too, and neither can be undone. They apply only to the calling thread,
which must be the only one, as it is after a fork.
"""

import ctypes
import errno
import os
import struct
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

assert sys.platform == "linux"

_PR_SET_SECCOMP, _PR_SET_NO_NEW_PRIVS, _SECCOMP_MODE_FILTER = 22, 38, 2
_LANDLOCK_CREATE_RULESET, _LANDLOCK_ADD_RULE, _LANDLOCK_RESTRICT_SELF = 444, 445, 446
_RULE_PATH_BENEATH = 1
_READ_FILE, _READ_DIR = 1 << 2, 1 << 3
_ALL_FILE_RIGHTS = (1 << 13) - 1  # of Landlock's first version, in Linux 5.13

# The AUDIT_ARCH value of each processor, in the order of the numbers in ``_ALLOWED_CALLS``.
_ARCHITECTURES = {"x86_64": 0xC000003E, "aarch64": 0xC00000B7}
_ALLOWED_CALLS: dict[str, tuple[int, int | None]] = {
    # Files that are open, or that Landlock allows.
    "read": (0, 63),
    "write": (1, 64),
    "open": (2, None),
    "openat": (257, 56),
    "close": (3, 57),
    "lseek": (8, 62),
    "pread64": (17, 67),
    "fcntl": (72, 25),
    "getdents64": (217, 61),
    "getcwd": (79, 17),
    "stat": (4, None),
    "fstat": (5, 80),
    "lstat": (6, None),
    "newfstatat": (262, 79),
    "statx": (332, 291),
    # Memory.
    "mmap": (9, 222),
    "mprotect": (10, 226),
    "munmap": (11, 215),
    "mremap": (25, 216),
    "madvise": (28, 233),
    "brk": (12, 214),
    "futex": (202, 98),
    # The process's own signals, timers and clocks.
    "rt_sigaction": (13, 134),
    "rt_sigprocmask": (14, 135),
    "rt_sigreturn": (15, 139),
    "restart_syscall": (219, 128),
    "setitimer": (38, 103),
    "clock_gettime": (228, 113),
    "clock_getres": (229, 114),
    "clock_nanosleep": (230, 115),
    "pause": (34, None),
    "ppoll": (271, 73),
    # Facts about the process and the machine.
    "getpid": (39, 172),
    "gettid": (186, 178),
    "uname": (63, 160),
    "sched_getaffinity": (204, 123),
    "getrandom": (318, 278),
    "exit_group": (231, 94),
}
_CHANGES_FILE = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
# The index of an argument, and the bits that it must not have. The commands of fcntl above 3
# include F_SETOWN, which directs signals to another process. Allocators need no advice above 15.
_FORBIDDEN_BITS = {
    "open": (1, _CHANGES_FILE),
    "openat": (2, _CHANGES_FILE),
    "fcntl": (1, 0xFFFFFFFC),
    "madvise": (2, 0xFFFFFFF0),
}
# Instructions of classic BPF, and the offsets in struct seccomp_data that they load.
_LOAD, _JUMP_IF_EQUAL, _JUMP_IF_ANY_BIT, _RETURN = 0x20, 0x15, 0x45, 0x06
_NUMBER_OFFSET, _ARCHITECTURE_OFFSET, _ARGUMENTS_OFFSET = 0, 4, 16
_ALLOW, _REFUSE = 0x7FFF0000, 0x00050000 | errno.EPERM

_libc = ctypes.CDLL(None, use_errno=True)


def close_other_descriptors(kept: int) -> None:
    """Close all file descriptors but ``kept`` and the standard three. No rule covers open ones."""
    os.closerange(3, kept)
    os.closerange(kept + 1, os.sysconf("SC_OPEN_MAX"))


def restrict_files(readable: Iterable[Path], listable: Iterable[Path]) -> None:
    """Deny access to all files but those in ``readable``; raise OSError if the kernel cannot.

    The folders in ``listable`` can be listed. Paths that cannot be opened are skipped.
    """
    _forbid_new_privileges()
    rights = struct.pack("=Q", _ALL_FILE_RIGHTS)
    ruleset = _call("Landlock", "syscall", _LANDLOCK_CREATE_RULESET, rights, len(rights), 0)
    for paths, right in ((readable, _READ_FILE), (listable, _READ_DIR)):
        for path in paths:
            try:
                descriptor = os.open(path, os.O_PATH)
            except (FileNotFoundError, NotADirectoryError, PermissionError):
                continue
            rule = struct.pack("=Qi", right, descriptor)
            _call("Landlock", "syscall", _LANDLOCK_ADD_RULE, ruleset, _RULE_PATH_BENEATH, rule, 0)
            os.close(descriptor)
    _call("Landlock", "syscall", _LANDLOCK_RESTRICT_SELF, ruleset, 0)
    os.close(ruleset)


def restrict_system_calls() -> None:
    """Make all system calls but ``_ALLOWED_CALLS`` fail; raise OSError if the kernel cannot."""
    machine = os.uname().machine
    if machine not in _ARCHITECTURES or sys.maxsize < 1 << 32:
        raise OSError(errno.ENOSYS, "the seccomp filter needs 64-bit Python on x86 or ARM")
    instructions = [struct.pack("=HBBI", *each) for each in _filter_instructions(machine)]
    code = ctypes.create_string_buffer(b"".join(instructions))
    program = struct.pack("HP", len(instructions), ctypes.addressof(code))
    _forbid_new_privileges()
    _call("seccomp", "prctl", _PR_SET_SECCOMP, _SECCOMP_MODE_FILTER, program, 0, 0)


def become_user(user_id: int) -> None:
    """Give up root for good, and run with ``user_id`` as both the user and the only group."""
    os.setgroups([])
    os.setgid(user_id)
    os.setuid(user_id)


def _filter_instructions(machine: str) -> Iterator[tuple[int, int, int, int]]:
    """Yield the filter as (operation, instructions to skip if true, if false, operand)."""
    column = [*_ARCHITECTURES].index(machine)
    # A process can also use the calling convention of 32-bit programs, whose numbers differ.
    yield _LOAD, 0, 0, _ARCHITECTURE_OFFSET
    yield _JUMP_IF_EQUAL, 1, 0, _ARCHITECTURES[machine]
    yield _RETURN, 0, 0, _REFUSE
    yield _LOAD, 0, 0, _NUMBER_OFFSET
    for name, numbers in _ALLOWED_CALLS.items():
        if (number := numbers[column]) is None:
            continue
        if name in _FORBIDDEN_BITS:
            index, bits = _FORBIDDEN_BITS[name]
            yield _JUMP_IF_EQUAL, 0, 4, number
            yield _LOAD, 0, 0, _ARGUMENTS_OFFSET + 8 * index
            yield _JUMP_IF_ANY_BIT, 0, 1, bits
            yield _RETURN, 0, 0, _REFUSE
        else:
            yield _JUMP_IF_EQUAL, 0, 1, number
        yield _RETURN, 0, 0, _ALLOW
    yield _RETURN, 0, 0, _REFUSE


def _forbid_new_privileges() -> None:
    _call("no_new_privs", "prctl", _PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)


def _call(feature: str, function: str, *arguments: int | bytes) -> int:
    """Call a function of the C library; raise an OSError that names ``feature`` if it fails."""
    words = [ctypes.c_long(each) if isinstance(each, int) else each for each in arguments]
    result: int = getattr(_libc, function)(*words)
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, f"{feature} is unavailable ({os.strerror(code)})")
    return result
