"""Starts, monitors, pauses and kills one node process, with evidence of each outcome.

Nodes are forked from a zygote, a process that has already imported everything they need
(``replication.running.host.fork_server``).
"""

import asyncio
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from replication.errors import ReplicationError
from replication.running.cluster.pausing import pause_or_resume_processes
from replication.running.host.config import (
    EXIT_BUG,
    EXIT_CONFIG,
    EXIT_DATA_LOSS,
    EXIT_SYSTEM,
    FORK_MESSAGE_BYTES_MAX,
    TEMPORARY,
    parse_ready_line,
)
from replication.running.host.pidfd import send_signal
from replication.running.host.procfs import has_exited as has_exited
from replication.running.host.procfs import process_stat as process_stat
from replication.running.host.procfs import process_state as process_state
from replication.system import Evidence, NodeFailed
from replication.util.module_path import child_environment

EXIT_TIMEOUT_S = 1.0  # a zygote and its nodes normally exit immediately


class ForkFailed(ReplicationError):
    """The zygote could not fork a node; the message gives the reason."""


@dataclass(eq=False, slots=True)
class ForkedProcess:
    """A node process that the zygote (the fork server) has forked."""

    pid: int
    pidfd: int
    stdin: int  # EOF on it signals to the process that its launcher is gone
    stdout: int  # non-blocking read end of the process's stdout
    exited: asyncio.Future[int]  # the exit code, as ``subprocess`` gives it
    ready: asyncio.Future[str]  # the address at which the node serves
    output: bytes = b""
    is_exit_expected: bool = False
    unwritten: bytes = b""  # input that did not fit into the pipe

    def write(self, data: bytes = b"") -> None:
        """Write to the process's standard input, without blocking if it does not read."""
        self.unwritten += data
        try:
            self.unwritten = self.unwritten[os.write(self.stdin, self.unwritten) :]
        except BrokenPipeError:
            self.unwritten = b""
        except BlockingIOError:
            pass
        if self.unwritten:
            self.exited.get_loop().add_writer(self.stdin, self.write)
        else:
            self.exited.get_loop().remove_writer(self.stdin)

    def send_signal(self, number: signal.Signals) -> None:
        """Send a signal unless the process has exited. The pidfd makes this safe from PID reuse."""
        with contextlib.suppress(ProcessLookupError):
            send_signal(self.pidfd, number)

    def discard(self) -> None:
        """Kill a process whose start was cancelled, and close its descriptors once it exits."""
        self.send_signal(signal.SIGKILL)
        self.exited.add_done_callback(lambda _: self.close())

    def close(self) -> None:
        """Close the descriptors after the process has exited."""
        if self.unwritten:
            self.exited.get_loop().remove_writer(self.stdin)
        for descriptor in (self.pidfd, self.stdin, self.stdout):
            os.close(descriptor)


@dataclass(slots=True)
class _ForkRequest:
    """A request to fork a node that the fork server has not answered yet."""

    result: asyncio.Future[ForkedProcess]
    stdin: int
    stdout: int


class ForkServerProcess:
    """Handle on the fork server, a preloaded process that forks nodes for fast startup.

    All methods except ``close`` must be called on the event loop's thread.
    """

    def __init__(self, backend: str, folder: Path, is_temporary: bool = False) -> None:
        """Start the fork server for the nodes whose folders are in ``folder``.

        ``backend`` is the import path of the nodes' backend, as ``module:attribute``. The
        fork server deletes a temporary folder when it is closed, or when this process is killed.
        """
        self._backend = backend
        self.folder = folder
        self._loop = asyncio.get_running_loop()
        self._pending_forks: deque[_ForkRequest] = deque()
        self._children: dict[int, ForkedProcess] = {}
        self._socket, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        module = "replication.running.host.fork_server"
        with theirs:
            descriptor = theirs.fileno()
            arguments = str(descriptor), backend, str(folder.resolve())
            self._process = subprocess.Popen(
                [sys.executable, "-m", module, *arguments, *([TEMPORARY] if is_temporary else ())],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[descriptor],
                env=child_environment(),
                # Ctrl-C must reach only the runner, which then shuts the nodes down cleanly.
                start_new_session=True,
            )
        self._socket.setblocking(False)
        self._loop.add_reader(self._socket.fileno(), self._read_message)

    @property
    def pid(self) -> int:
        return self._process.pid

    @property
    def is_idle(self) -> bool:
        """Whether the fork server is running and has no node."""
        return self._process.poll() is None and not (self._children or self._pending_forks)

    async def fork(self, node: str, log: Path, faults: bytes = b"") -> ForkedProcess:
        """Start a node, with its standard error appended to ``log``, or raise ForkFailed.

        The line ``faults`` is in its standard input from the beginning.
        """
        import fcntl  # Windows has none, and imports this module too

        with contextlib.ExitStack() as theirs, contextlib.ExitStack() as ours:
            streams = []
            for own_end, end in ((1, 0), (0, 1)):
                pipe = os.pipe()
                ours.callback(os.close, pipe[own_end])
                theirs.callback(os.close, pipe[end])
                streams.append(pipe)
            (stdin, own_stdin), (own_stdout, stdout) = streams
            os.set_blocking(own_stdout, False)
            os.set_blocking(own_stdin, False)
            if len(faults) > fcntl.fcntl(own_stdin, fcntl.F_GETPIPE_SZ):
                fcntl.fcntl(own_stdin, fcntl.F_SETPIPE_SZ, len(faults))
            os.write(own_stdin, faults)
            stderr = theirs.enter_context(log.open("ab")).fileno()
            path = os.fsencode(self.folder.resolve() / node)
            try:
                socket.send_fds(self._socket, [path], [stdin, stdout, stderr])
            except OSError as error:
                raise ForkFailed(f"the fork server has exited: {error}") from None
            request = _ForkRequest(self._loop.create_future(), own_stdin, own_stdout)
            self._pending_forks.append(request)
            ours.pop_all()
        try:
            return await request.result
        except asyncio.CancelledError:
            # The answer may have arrived just before the cancellation.
            if not request.result.cancelled() and request.result.exception() is None:
                request.result.result().discard()
            raise

    def close(self) -> None:
        """Kill the fork server and all its nodes, and wait for the fork server to exit.

        This method also works when no event loop is running.
        """
        loop_open = not self._loop.is_closed()
        if loop_open:
            self._loop.remove_reader(self._socket.fileno())
        self._socket.close()
        try:
            self._process.wait(EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        if loop_open:
            self._on_fork_server_exit()

    def _read_message(self) -> None:
        try:
            message, descriptors, _, _ = socket.recv_fds(self._socket, FORK_MESSAGE_BYTES_MAX, 1)
        except BlockingIOError:
            return
        except OSError:
            message = b""
        kind, _, rest = message.decode().partition(" ")
        match kind:
            case "forked":
                self._on_forked(int(rest), descriptors[0])
            case "refused":
                self._on_fork_failed(rest)
            case "ended":
                pid, code = map(int, rest.split())
                self._on_child_exit(self._children.pop(pid), code)
            case _:
                self._loop.remove_reader(self._socket.fileno())
                self._on_fork_server_exit()

    def _on_forked(self, pid: int, pidfd: int) -> None:
        request = self._pending_forks.popleft()
        exited, ready = self._loop.create_future(), self._loop.create_future()
        child = ForkedProcess(pid, pidfd, request.stdin, request.stdout, exited, ready)
        self._children[pid] = child
        if request.result.cancelled():
            child.discard()
        else:
            request.result.set_result(child)

    def _on_fork_failed(self, reason: str) -> None:
        request = self._pending_forks.popleft()
        os.close(request.stdin)
        os.close(request.stdout)
        if not request.result.cancelled():
            request.result.set_exception(ForkFailed(reason))

    def _on_child_exit(self, child: ForkedProcess, code: int) -> None:
        if not child.exited.done():
            child.exited.set_result(code)

    def _on_fork_server_exit(self) -> None:
        """Handle the zygote's exit: mark its nodes as killed and fail pending fork requests."""
        children, self._children = self._children, {}
        for child in children.values():
            self._on_child_exit(child, -signal.SIGKILL)
        while self._pending_forks:
            self._on_fork_failed("the fork server has exited")


LOG_FILE = "node.log"
LOG_TAIL_LINES = 5
FREE_BYTES_MIN = 1024 * 1024  # a disk with less space counts as full
STATE_CHANGE_TIMEOUT_S = 0.5  # for the kernel to stop or continue all threads of a process

_EXIT_CODE_REASONS = {
    EXIT_CONFIG: "invalid configuration",
    EXIT_BUG: "internal error",
    EXIT_SYSTEM: "a disk write failed",
    EXIT_DATA_LOSS: "DATA_LOSS",
}


class NodeProcess:
    """Starts, signals and watches the process of one node, across restarts.

    All methods must be called on the event loop's thread.
    """

    def __init__(
        self, node: str, folder: Path, on_unexpected_exit: Callable[["NodeProcess", int], None]
    ) -> None:
        """Create the handle without starting a process; ``folder`` is the node's folder.

        ``on_unexpected_exit`` is called with the exit code when the process exits unexpectedly.
        """
        self.node = node
        self.folder = folder
        self.last_exit_code: int | None = None
        self._on_unexpected_exit = on_unexpected_exit
        self._child: ForkedProcess | None = None
        self._faults = b""
        self._fork_lock = asyncio.Lock()

    @property
    def pid(self) -> int | None:
        """The id of the node's process, even if it is paused; None if the node is down."""
        return None if self._child is None else self._child.pid

    @property
    def log(self) -> Path:
        return self.folder / LOG_FILE

    async def spawn(self, fork_server: ForkServerProcess) -> None:
        """Fork the process, or raise NodeFailed. Call ``wait_until_ready`` next."""
        assert self._child is None, f"{self.node} is already running"
        try:
            async with self._fork_lock:
                child = self._child = await fork_server.fork(self.node, self.log, self._faults)
        except ForkFailed as error:
            raise NodeFailed(self.node, f"{self.node} could not be started: {error}") from None
        asyncio.get_running_loop().add_reader(child.stdout, self._read_ready_line, child)
        child.exited.add_done_callback(lambda _: self._on_exit(child))

    async def set_faults(self, line: bytes) -> None:
        """Pass a line of ``HostFaults`` to the current process, and to every later one."""
        async with self._fork_lock:
            if self._child is not None and line != self._faults:
                self._child.write(line)
            self._faults = line

    async def wait_until_ready(self, timeout_s: float) -> str:
        """Wait until the node accepts requests, and return the address that it listens on.

        Raises NodeFailed if the node exits or is not ready within ``timeout_s``.
        """
        assert self._child is not None, "spawn() must be called before wait_until_ready()"
        try:
            async with asyncio.timeout(timeout_s):
                return await asyncio.shield(self._child.ready)
        except TimeoutError:
            message = f"{self.node} was not ready within {timeout_s:g} s; see {self.log}"
            raise NodeFailed(self.node, message) from None

    async def kill(self) -> Evidence:
        """Kill the process with SIGKILL and reap it."""
        pid = self.pid
        code = await self.signal_and_wait(signal.SIGKILL)
        if code is None:
            return Evidence(f"{self.node} was not running", False)
        message = f"{self.node} (pid {pid}) exited with {describe_exit_code(code)}"
        return Evidence(message, code == -signal.SIGKILL)

    async def signal_and_wait(self, number: signal.Signals) -> int | None:
        """Send a terminating signal and return the exit code; None if no process is running."""
        child = self._child
        if child is None:
            return None
        child.is_exit_expected = True
        child.send_signal(number)
        return await asyncio.shield(child.exited)

    async def wait_for_exit(self, timeout_s: float | None) -> None:
        """Wait until the process has exited or the timeout expires."""
        if self._child is not None:
            await asyncio.wait((self._child.exited,), timeout=timeout_s)

    async def pause(self) -> Evidence:
        """Pause the process with SIGSTOP, and confirm in /proc that it is stopped."""
        return await self._signal_and_confirm(signal.SIGSTOP)

    async def resume(self) -> Evidence:
        """Resume the process with SIGCONT, and confirm in /proc that it is running."""
        return await self._signal_and_confirm(signal.SIGCONT)

    async def _signal_and_confirm(self, number: signal.Signals) -> Evidence:
        return await pause_or_resume_processes(
            self.node,
            number,
            lambda: [] if self.pid is None else [self.pid],
            lambda _: self.send_signal(number),
            STATE_CHANGE_TIMEOUT_S,
        )

    def send_signal(self, number: signal.Signals) -> None:
        if self._child is not None:
            self._child.send_signal(number)

    def expect_exit(self, expected: bool = True) -> None:
        """Set whether an exit of the process is expected, and so not reported as a failure."""
        if self._child is not None:
            self._child.is_exit_expected = expected

    def _read_ready_line(self, child: ForkedProcess) -> None:
        try:
            data = os.read(child.stdout, 4096)
        except BlockingIOError:
            return
        child.output += data
        line, newline, _ = child.output.partition(b"\n")
        if not data or newline:
            asyncio.get_running_loop().remove_reader(child.stdout)
        if not newline:
            return
        parsed = parse_ready_line(line.decode(errors="replace"))
        if parsed is None:
            self._fail_startup(child, f"{self.node} printed {line!r} at startup, expected READY")
        elif not child.ready.done():
            child.ready.set_result(parsed[1])

    def _on_exit(self, child: ForkedProcess) -> None:
        self._child = None
        code = self.last_exit_code = child.exited.result()
        asyncio.get_running_loop().remove_reader(child.stdout)
        child.close()
        if not child.ready.done():
            self._fail_startup(child, self.describe_exit(code))
        elif not child.is_exit_expected:
            self._on_unexpected_exit(self, code)

    def _fail_startup(self, child: ForkedProcess, message: str) -> None:
        if not child.ready.done():
            child.ready.set_exception(NodeFailed(self.node, message))
            child.ready.exception()  # mark it as seen, or asyncio warns

    def describe_exit(self, code: int) -> str:
        """Return a message that describes the exit, with the last lines of the node's log."""
        # A full disk gets the same line for all nodes.
        if code == EXIT_SYSTEM and has_no_free_space(self.folder):
            return f"{self.log.parents[1]}: the disk is full, so the nodes stopped"
        try:
            tail = self.log.read_text(errors="replace").splitlines()[-LOG_TAIL_LINES:]
        except OSError:
            tail = []
        excerpt = "".join(f"\n    {line}" for line in tail)
        return f"node {self.node} exited with {describe_exit_code(code)}; see {self.log}{excerpt}"


def has_no_free_space(folder: Path) -> bool:
    """Return whether the disk of ``folder`` is full; False if that is unknown."""
    try:
        return shutil.disk_usage(folder).free < FREE_BYTES_MIN
    except OSError:
        return False


def describe_exit_code(code: int) -> str:
    if code < 0:
        return f"signal {-code} ({signal.Signals(-code).name})"
    reason = _EXIT_CODE_REASONS.get(code)
    return f"code {code}" + (f" ({reason})" if reason else "")
