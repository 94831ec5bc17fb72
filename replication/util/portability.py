"""Operating system calls that differ between Linux, macOS and Windows.

Portable packages make such calls only through this module;
``tests/repository/test_architecture.py`` lists the packages that need Linux. Branches test
``sys.platform`` directly, so that ``mypy --platform`` checks each of them.
"""

import _thread
import errno
import os
import re
import shlex
import signal
import struct
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, nullcontext, suppress
from io import TextIOWrapper
from pathlib import Path
from types import FrameType
from typing import IO, TYPE_CHECKING, Literal, NoReturn

from replication.errors import ConfigError
from replication.util import cgroups

if TYPE_CHECKING:  # slow to import
    import socket

SignalHandler = Callable[[int, FrameType | None], None]
Clock = Literal["cpu", "wall"]

LATEST = "latest"  # the link to the newest run; a text file where there are no links
POLL_S = 0.05  # interval of the threads and retries that replace POSIX calls on Windows
_REPLACE_ATTEMPTS = 40
_LOCKED_BYTE = 2**31 - 2  # a Windows lock also blocks reads, so it is placed beyond the data
_WINDOWS_WORKERS_MAX = 61  # the limit of ProcessPoolExecutor
_CPU_GRACE_S = 5  # between SIGXCPU and SIGKILL
_OPEN_FILES_MAX = 1 << 16  # bounded because MariaDB sizes a table by this limit
_OPEN_FILES_BASE = 18  # of an event loop and gRPC
_OPEN_FILES_PER_NODE = 8  # its two ports, its process and pipes, and two connections
_PR_SET_PDEATHSIG = 1
_NETLINK_SOCK_DIAG, _SOCK_DIAG_BY_FAMILY = 4, 20


def is_linux() -> bool:
    """Return whether this is Linux, which real nodes, databases and external programs need."""
    return sys.platform == "linux"


def system_name() -> str:
    """Return the name of the operating system, for messages."""
    return {"linux": "Linux", "darwin": "macOS", "win32": "Windows"}.get(sys.platform, sys.platform)


def require_linux(
    subject: str = "real nodes", alternative: str = "use replication simulate"
) -> None:
    """Raise ConfigError unless this is Linux. ``subject`` is a plural noun."""
    if not is_linux():
        raise ConfigError([f"{subject} need Linux, but this is {system_name()}; {alternative}"])


# Files


def reserve_space(file: IO[bytes], size: int) -> None:
    """Allocate ``size`` bytes of disk space to an empty file; raise OSError if there is none."""
    if sys.platform == "linux":
        os.posix_fallocate(file.fileno(), 0, size)
    else:
        file.write(bytes(size))
        file.flush()


def try_lock(file: IO[bytes]) -> bool:
    """Lock ``file`` until it is closed; return False if another process holds the lock.

    Others can still read the file, which the library filelock prevents on Windows.
    """
    try:
        if sys.platform == "emscripten":  # a browser has only one process
            return True
        if sys.platform == "win32":
            import msvcrt

            position = file.tell()
            file.seek(_LOCKED_BYTE)
            try:
                msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)
            finally:
                file.seek(position)
        else:
            import fcntl

            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except (BlockingIOError, PermissionError):
        return False
    return True


def replace_file(source: Path, target: Path) -> None:
    """Rename ``source`` to ``target`` atomically.

    Windows refuses while another process, such as a virus scanner, has either file open. There the
    call is retried for two seconds.
    """
    if sys.platform == "win32":
        for _ in range(_REPLACE_ATTEMPTS):
            with suppress(PermissionError):
                return os.replace(source, target)
            time.sleep(POLL_S)
    return os.replace(source, target)


def close_and_rename(file: IO[bytes], target: Path) -> None:
    """Close ``file`` and rename it. Except on Windows, its lock is held during the rename."""
    if sys.platform == "win32":
        file.close()
    replace_file(Path(file.name), target)
    file.close()


def link_folder(link: Path, name: str) -> None:
    """Make ``link`` refer to the folder ``name`` next to it, replacing an earlier link.

    The link is a symbolic link, or a junction on Windows, where symbolic links need a privilege. On
    a file system without links, such as exFAT, it is a text file that contains ``name``.
    """
    temporary = link.with_name(f".{link.name}-{name}-{os.getpid()}")
    try:
        if not _create_link(temporary, name):
            temporary.write_text(name, encoding="utf-8")
        if sys.platform == "win32":  # a rename cannot replace a junction, or replace with one
            with suppress(FileNotFoundError):
                link.unlink()  # removes a junction, but neither its target nor a real folder
        replace_file(temporary, link)
    finally:
        temporary.unlink(missing_ok=True)


def _create_link(link: Path, name: str) -> bool:
    try:
        if sys.platform == "win32":
            from _winapi import CreateJunction

            CreateJunction(str(link.with_name(name).absolute()), str(link))
        else:
            link.symlink_to(name, target_is_directory=True)
        os.readlink(link)
    except (OSError, ValueError):
        with suppress(OSError):
            link.rmdir()  # a junction begins as an empty folder
        return False
    return True


def link_target(path: Path) -> Path | None:
    """Return the target of a symbolic link or a Windows junction; None if ``path`` is neither."""
    try:
        return Path(os.readlink(path))
    except (OSError, ValueError):
        return None


def linked_folder(link: Path) -> Path | None:
    """Return the folder that ``link_folder`` made ``link`` refer to, or None if there is none."""
    try:
        target = link.read_text(encoding="utf-8") if link.is_file() else os.readlink(link)
        folder = link.with_name(Path(target).name)
        return folder if folder.is_dir() else None
    except (OSError, ValueError):
        return None


# Terminals and shells


def is_terminal(stream: IO[str]) -> bool:
    """Return whether ``stream`` is a terminal. On Windows, ``isatty`` is true for NUL too."""
    if sys.platform == "win32" and stream.isatty():
        import ctypes
        import msvcrt

        handle, mode = ctypes.c_void_p(msvcrt.get_osfhandle(stream.fileno())), ctypes.c_ulong()
        return bool(ctypes.windll.kernel32.GetConsoleMode(handle, ctypes.byref(mode)))
    return stream.isatty()


def use_utf8_for_redirected_output() -> None:
    """Write the same bytes to a file or pipe on Windows as elsewhere: UTF-8, with LF line ends.

    The default there is a code page such as cp1252. PYTHONIOENCODING still takes precedence.
    """
    if sys.platform == "win32":
        for stream in (sys.stdout, sys.stderr):
            if isinstance(stream, TextIOWrapper) and not stream.isatty():
                encoding = stream.encoding if os.environ.get("PYTHONIOENCODING") else "utf-8"
                stream.reconfigure(encoding=encoding, errors=stream.errors, newline="\n")


def is_closed_pipe(error: OSError) -> bool:
    """Return whether a write failed because its reader has gone. Windows reports EINVAL."""
    return isinstance(error, ConnectionError) or (
        sys.platform == "win32" and error.errno == errno.EINVAL
    )


def shell_quote(word: str) -> str:
    """Quote one argument of a command that the user will paste into a shell.

    On Windows, double quotes are used where cmd.exe, PowerShell and ``shlex.split`` all read them
    the same way. Other words get PowerShell's single quotes.
    """
    if sys.platform == "win32":
        if re.fullmatch(r"[\w+=:./-]+", word):
            return word
        if not re.search(r'["$`%!\n\u201c-\u201e]|\\\\|\\$', word):
            return f'"{word}"'
        return "'" + re.sub("['\u2018-\u201b]", r"\g<0>\g<0>", word) + "'"
    return shlex.quote(word)


def shell_join(words: Iterable[str]) -> str:
    """Return a command line that the user can paste into a shell."""
    return " ".join(map(shell_quote, words))


# Processes


def restart_interpreter(environment: Mapping[str, str]) -> NoReturn:
    """Run this Python command again with ``environment``, and exit with its exit code."""
    command = [sys.executable, *sys.orig_argv[1:]]
    if sys.platform == "win32":  # exec would return to the shell at once, with exit code 0
        import subprocess

        signal.signal(signal.SIGINT, signal.SIG_IGN)  # the child gets Ctrl-C too, and handles it
        raise SystemExit(subprocess.call(command, env=environment))
    os.execve(sys.executable, command, environment)


def usable_workers(wanted: int) -> int:
    """Return ``wanted``, or the largest size of a process pool if that is smaller."""
    return min(wanted, _WINDOWS_WORKERS_MAX) if sys.platform == "win32" else wanted


@contextmanager
def sigint_blocked() -> Iterator[None]:
    """Block SIGINT in the ``with`` block, and in the processes that it starts. Not on Windows."""
    if sys.platform == "win32":
        yield
    else:
        from multiprocessing import resource_tracker

        resource_tracker.ensure_running()  # if a spawn started it, that would unblock SIGINT
        before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
        try:
            yield
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, before)


@contextmanager
def sigterm_interrupts() -> Iterator[None]:
    """Raise KeyboardInterrupt for SIGTERM in the ``with`` block, as for Ctrl-C."""
    if threading.current_thread() is not threading.main_thread():  # it receives no signals
        yield
        return
    previous = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, previous)


@contextmanager
def interrupts_postponed() -> Iterator[None]:
    """Raise the KeyboardInterrupt of a signal after the ``with`` block instead of inside it.

    Python discards an exception that is raised in a finalizer, such as that of a gzip file. A
    signal mask would not help, because any other thread can receive the signal.
    """
    is_main = threading.current_thread() is threading.main_thread()
    candidates = (signal.SIGINT, signal.SIGTERM) if is_main else ()
    numbers = [n for n in candidates if signal.getsignal(n) is signal.default_int_handler]
    received: list[int] = []
    try:
        for number in numbers:
            signal.signal(number, lambda number, _: received.append(number))
        yield
    finally:
        for number in numbers:
            signal.signal(number, signal.default_int_handler)
    if received:
        raise KeyboardInterrupt


def defer_interrupts(deferred: bool) -> None:
    """Make SIGINT and SIGTERM wait, also in a forked child, or deliver them. Not on Windows."""
    if sys.platform != "win32":
        how = signal.SIG_BLOCK if deferred else signal.SIG_UNBLOCK
        signal.pthread_sigmask(how, {signal.SIGINT, signal.SIGTERM})


def can_fork_to_another_core() -> bool:
    """Return whether there is a second core, and this process is safe to fork.

    Threads and gRPC do not survive a fork, and neither do the system libraries of macOS.
    """
    is_safe = is_linux() and threading.active_count() == 1 and "grpc" not in sys.modules
    return is_safe and usable_cores() > 1


def call_after_fork(in_child: Callable[[], None]) -> None:
    """Call ``in_child`` in each process that is forked from now on. Windows has no fork."""
    if sys.platform != "win32":
        os.register_at_fork(after_in_child=in_child)


def usable_cores(root: Path = cgroups.ROOT) -> float:
    """Return how much CPU this process may use, in cores: its affinity, or a lower cgroup quota.

    ``root`` is the folder that contains proc and sys.
    """
    if sys.platform == "linux":
        cores, quota = len(os.sched_getaffinity(0)), cgroups.cpu_quota(root)
        return cores if quota is None else min(cores, quota.cores)
    else:  # noqa: RET505
        return os.cpu_count() or 1  # noqa: TID251


def leave_process_group() -> None:
    """Stop receiving the terminal's Ctrl-C. Not on Windows."""
    if sys.platform != "win32":
        os.setsid()


def die_with_launcher() -> None:
    """End this process when its parent ends.

    On Linux the kernel kills it, even if it is stopped, when the thread that started it ends.
    Elsewhere a thread waits for the parent, which must have used ``multiprocessing``.
    """
    if sys.platform == "linux":
        import ctypes

        launcher = os.getppid()
        libc = ctypes.CDLL(None, use_errno=True)
        if libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0) != 0:
            raise OSError(ctypes.get_errno(), "prctl(PR_SET_PDEATHSIG)")
        if os.getppid() != launcher:
            # The launcher died before prctl. (If it died even earlier, stdin is at end of file.)
            os.kill(os.getpid(), signal.SIGKILL)
    else:
        from multiprocessing import parent_process

        def exit_after_parent() -> None:
            if (parent := parent_process()) is not None:
                parent.join()
                os._exit(1)

        threading.Thread(target=exit_after_parent, daemon=True).start()


def limit_cpu_time(seconds: int, on_exceeded: Callable[[], None]) -> None:
    """Call ``on_exceeded`` once this process has used ``seconds`` more of CPU time.

    Except on Windows, the kernel kills the process if it then continues.
    """
    if sys.platform == "win32":
        _start_timer_thread(time.process_time, seconds, on_exceeded, threading.Event())
    else:
        import resource

        limit_s = seconds + round(time.process_time())
        signal.signal(signal.SIGXCPU, lambda number, frame: on_exceeded())
        resource.setrlimit(resource.RLIMIT_CPU, (limit_s, limit_s + _CPU_GRACE_S))


def limit_memory(size: int) -> None:
    """Limit the address space of this process to ``size`` bytes. Only Linux can."""
    if sys.platform == "linux":
        import resource

        with suppress(ValueError):  # a lower limit is already in force
            resource.setrlimit(resource.RLIMIT_AS, (size, size))


def require_open_files(nodes: int = 1, extra: int = 0) -> None:
    """Raise the soft limit on open files; raise ConfigError if it is too low for ``nodes`` nodes.

    gRPC and libuv crash if they cannot open a file descriptor, so this must precede them. Only
    Linux has real nodes.
    """
    if sys.platform == "linux":
        import resource

        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        limit = max(soft, min(hard, _OPEN_FILES_MAX))
        resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
        in_use = len(os.listdir("/proc/self/fd"))
        needed = in_use + _OPEN_FILES_BASE + _OPEN_FILES_PER_NODE * nodes + extra
        if limit < needed:
            problem = f"real nodes need {needed} file descriptors, but the limit is {limit}"
            raise ConfigError([f"{problem}; raise ulimit -n"])


def memory_limit_bytes() -> int | None:
    """Return the limit on the address space of this process, or None. Only Linux has one."""
    if sys.platform != "linux":
        return None
    import resource

    limit, _ = resource.getrlimit(resource.RLIMIT_AS)
    return None if limit == resource.RLIM_INFINITY else limit


@contextmanager
def interval_timer(clock: Clock, seconds: float, handler: SignalHandler) -> Iterator[None]:
    """Call ``handler`` like a signal handler after every ``seconds`` of the ``with`` block.

    It interrupts the main thread, which must be the caller. On Windows it does not interrupt a
    blocking system call.
    """
    if sys.platform == "win32":
        # Windows has no timer signals, so a thread simulates one that other processes never send.
        number = signal.SIGTERM if clock == "cpu" else signal.SIGABRT
        now, stopped = time.process_time if clock == "cpu" else time.monotonic, threading.Event()
        previous_handler = signal.signal(number, handler)
        thread = _start_timer_thread(now, seconds, lambda: _thread.interrupt_main(number), stopped)
        try:
            yield
        finally:
            stopped.set()
            thread.join()
            signal.signal(number, previous_handler)
    else:
        number = signal.SIGVTALRM if clock == "cpu" else signal.SIGALRM
        timer = signal.ITIMER_VIRTUAL if clock == "cpu" else signal.ITIMER_REAL
        previous_handler = signal.signal(number, handler)
        previous_timer = signal.setitimer(timer, seconds, seconds)
        try:
            yield
        finally:
            signal.setitimer(timer, *previous_timer)
            signal.signal(number, previous_handler)


def _start_timer_thread(
    now: Callable[[], float], seconds: float, callback: Callable[[], None], stopped: threading.Event
) -> threading.Thread:
    """Start a thread that calls ``callback`` whenever ``now`` has advanced by ``seconds``."""

    def run(due: float) -> None:
        while not stopped.wait(POLL_S):
            if now() >= due:
                callback()
                due = now() + seconds

    thread = threading.Thread(target=run, args=(now() + seconds,), daemon=True)
    thread.start()
    return thread


# Sockets


def can_reuse_address() -> bool:
    """Return whether SO_REUSEADDR is safe. On Windows it lets two servers share a port."""
    return sys.platform != "win32"


def is_connection_from_same_user(
    connection: "socket.socket", lookup: "socket.socket | None" = None
) -> bool:
    """Return whether an accepted TCP connection comes from a process of this user or of root.

    ``lookup`` is from ``open_socket_lookup``, and needed if the connection belongs to another
    network namespace. The result is False if the client has closed its socket, and except on Linux.
    """
    with suppress(OSError), nullcontext(lookup) if lookup else open_socket_lookup() as kernel:
        server, client = connection.getsockname(), connection.getpeername()
        # Our own uid is looked up too, because a user namespace gives it another number.
        return _socket_owner(kernel, client, server) in (0, _socket_owner(kernel, server, client))
    return False


def open_socket_lookup() -> "socket.socket":
    """Open a sock_diag(7) socket for the current network namespace; raise OSError if impossible."""
    if sys.platform == "linux":
        import socket

        return socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG)
    raise OSError(errno.EAFNOSUPPORT, "sock_diag needs Linux")


def _socket_owner(lookup: "socket.socket", local: tuple[str, int], remote: tuple[str, int]) -> int:
    """Return the uid of the TCP socket between two addresses; raise OSError if none is open."""
    from socket import AF_INET, IPPROTO_TCP, inet_aton

    ports = struct.pack("!HH", local[1], remote[1])
    # A dual-stack socket, such as gRPC's, gives an IPv4 address in its mapped form.
    ends = ports, *(inet_aton(end[0].removeprefix("::ffff:")) for end in (local, remote))
    # An inet_diag_req_v2 for any state, interface and cookie, after a header with NLM_F_REQUEST.
    query = struct.pack("=BBxxi4s16s16sIq", AF_INET, IPPROTO_TCP, -1, *ends, 0, -1)
    lookup.send(struct.pack("=IHH8x", 16 + len(query), _SOCK_DIAG_BY_FAMILY, 1) + query)
    kind, found, uid, inode = struct.unpack_from("=4xH14x4s56xII", lookup.recv(1024).ljust(88))
    # For a closed socket, the kernel reports uid 0 without an inode, or a listener on its port.
    if kind != _SOCK_DIAG_BY_FAMILY or found != ports or not inode:
        raise OSError(errno.ENOTCONN, "the socket is closed")
    return int(uid)
