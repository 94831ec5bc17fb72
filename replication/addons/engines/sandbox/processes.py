"""Starts, pauses and kills the processes of one database node, with evidence of each action.

If namespaces are available, each program runs as PID 1 of its own PID namespace. Its child
processes are killed and paused with it.
"""

import asyncio
import contextlib
import os
import shutil
import signal
import time
from asyncio.subprocess import DEVNULL, PIPE
from collections import deque
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import ClassVar

from replication.addons.engines.commands import start_subprocess
from replication.addons.engines.host import Host
from replication.addons.engines.sandbox.environment import clean_environment
from replication.addons.engines.sandbox.namespaces import supports_namespaces
from replication.addons.engines.sandbox.shared_memory import remove_segments_created_by
from replication.addons.engines.tasks import BackgroundTasks
from replication.running.cluster.cpu_contention import process_cpu_s, process_tree
from replication.running.cluster.pausing import pause_or_resume_processes
from replication.system import Evidence, NodeFailed
from replication.util.ownership import is_real_folder
from replication.util.tasks import await_to_completion

LOG_TAIL_LINES = 5
STATE_CHANGE_TIMEOUT_S = 2.0  # a JVM has hundreds of threads to stop
STOP_TIMEOUT_S = 30.0  # Cassandra flushes its memtables on shutdown
# Runs a program as PID 1 of a new namespace: when it exits, the kernel kills its descendants.
PID_NAMESPACE_PREFIX = ("unshare", "--pid", "--mount", "--fork", "--kill-child", "--mount-proc")
# Without namespaces, a program is killed when its parent exits.
PARENT_DEATH_PREFIX = ("setpriv", "--pdeathsig", "KILL")


def read_log_tail(log: Path) -> str:
    """Return the last lines of a log, each indented and preceded by a line break.

    Lines that are indented in the log are skipped: they are stack traces.
    """
    tail: deque[str] = deque(maxlen=LOG_TAIL_LINES)
    with contextlib.suppress(OSError), log.open(errors="replace") as lines:
        tail.extend(line.rstrip() for line in lines if line.strip() and not line[0].isspace())
    return "".join(f"\n    {line}" for line in tail)


class DatabaseNode:
    """The processes of one database node, which are started, paused and killed together."""

    uses_stdio: ClassVar[bool] = False  # whether it communicates over standard input and output

    def __init__(
        self, host: Host, stop_signal: signal.Signals, on_failure: Callable[[NodeFailed], None]
    ) -> None:
        """Create the handle for a node without starting any process.

        ``stop_signal`` shuts the node down gracefully. ``on_failure`` is called when one of its
        programs exits unexpectedly.
        """
        self.host = host
        self.name = host.node
        self.log = host.log
        self._stop_signal = stop_signal
        self.paused = False
        self.cpu_seconds = 0.0  # of earlier processes, which have exited
        self._on_failure = on_failure
        self._processes: list[asyncio.subprocess.Process] = []
        self._started_unix_s = 0.0
        self._is_exit_expected = False
        self._released = False  # if set, the node never starts again
        self._start_lock = asyncio.Lock()
        self._exit_watchers = BackgroundTasks()

    @property
    def is_running(self) -> bool:
        """Whether all of the node's programs are running; paused programs count as running."""
        processes = self._processes
        return bool(processes) and all(process.returncode is None for process in processes)

    async def start(self, commands: Sequence[Sequence[str]]) -> None:
        """Start one program per command; raise NodeFailed if ``release`` has been called."""
        async with self._start_lock:
            if self._released:
                raise NodeFailed(self.name, f"cannot start {self.name}: its cluster was stopped")
            # A node with only some of its programs would count as running.
            await await_to_completion(asyncio.create_task(self._spawn(commands)))

    async def _spawn(self, commands: Sequence[Sequence[str]]) -> None:
        assert not self.is_running, f"{self.name} is already running"
        await self.kill()  # any processes left from the previous start
        self._processes, self._is_exit_expected, self.paused = [], False, False
        self._started_unix_s = time.time()
        prefix = PID_NAMESPACE_PREFIX if supports_namespaces() else PARENT_DEATH_PREFIX
        # A program that uses standard input is the user's own, and may need any of their variables.
        inherited = dict(os.environ) if self.uses_stdio else {}
        with self.log.open("ab") as log:
            for command in commands:
                process = await start_subprocess(
                    *(*self.host.entrance, *prefix, *command),
                    stdin=PIPE if self.uses_stdio else DEVNULL,
                    stdout=PIPE if self.uses_stdio else log,
                    stderr=log,
                    cwd=self.host.folder,
                    env=clean_environment({**inherited, **self.host.environment}),
                    start_new_session=True,
                )
                self._processes.append(process)
                self._exit_watchers.spawn(self._watch_for_exit(process))

    async def _watch_for_exit(self, process: asyncio.subprocess.Process) -> None:
        await process.wait()
        remove_segments_created_by([process.pid], self._started_unix_s)
        if not self._is_exit_expected:
            self._on_failure(NodeFailed(self.name, self.describe_exit()))

    def describe_exit(self) -> str:
        """Return the message for an unexpected exit, with the last lines of the log."""
        return f"node {self.name} exited unexpectedly; see {self.log}{read_log_tail(self.log)}"

    @property
    def pid(self) -> int | None:
        """The process id of the node's database server; None if the node is down."""
        return next(iter(self.pids()), None)

    def pids(self) -> list[int]:
        """Return the ids of all the node's processes, the database server first."""
        return [
            pid
            for process in self._processes
            if process.returncode is None
            for pid in _program_pids(process.pid)
        ]

    def total_cpu_seconds(self) -> float:
        """Return the node's CPU time in seconds, summed across restarts."""
        return self.cpu_seconds + sum(map(process_cpu_s, self.pids()))

    async def kill(self) -> Evidence:
        """Kill all processes of the node with SIGKILL."""
        was_running, pids = self.is_running, self.pids()
        if pids:  # if one program has crashed, the others still run and hold their ports
            await self._signal_and_wait(signal.SIGKILL, pids)
        if not was_running:
            return Evidence(f"{self.name} was not running", False)
        return Evidence(f"{self.name} (pid {pids[0]}) was killed by SIGKILL", True)

    async def release(self) -> None:
        """Kill the node permanently, and delete all its files except the log.

        The files are deleted because some databases preallocate 100 MB per node.
        """
        self._released = True
        async with self._start_lock:  # a program that is being started has no pid yet
            await self.kill()
        with contextlib.suppress(FileNotFoundError):  # a user is deleting the cluster's folder
            await asyncio.to_thread(self.wipe)
            # The folder was private while the node ran. Its log is a result like any other.
            self.host.folder.chmod(self.host.folder.parent.stat().st_mode)

    async def terminate(self) -> Evidence:
        """Shut the node down gracefully; kill it if it still runs after ``STOP_TIMEOUT_S``."""
        if not self.is_running:
            return Evidence(f"{self.name} was not running", False)
        pids = self.pids()
        await self.resume()
        # Each program shuts down its own child processes.
        parents = [_program_pids(process.pid)[0] for process in self._processes]
        try:
            async with asyncio.timeout(STOP_TIMEOUT_S):
                await self._signal_and_wait(self._stop_signal, parents)
        except TimeoutError:
            await self._signal_and_wait(signal.SIGKILL, self.pids())
            message = f"did not shut down within {STOP_TIMEOUT_S:g} s"
            return Evidence(f"{self.name} (pid {pids[0]}) {message}", False)
        return Evidence(f"{self.name} (pid {pids[0]}) shut down gracefully", True)

    async def _signal_and_wait(self, number: signal.Signals, pids: Sequence[int]) -> None:
        """Send a signal to ``pids`` and wait until all of the node's programs have exited."""
        self._is_exit_expected = True
        cpu_seconds = self.total_cpu_seconds()
        self._send_signal(number, pids)
        for process in self._processes:
            await process.wait()
        remove_segments_created_by(pids, self._started_unix_s)
        self.cpu_seconds, self._processes = cpu_seconds, []

    async def pause(self) -> Evidence:
        """Pause all processes with SIGSTOP, and confirm in /proc that they have stopped."""
        self.paused = self.is_running
        return await self._signal_and_confirm(signal.SIGSTOP)

    async def resume(self) -> Evidence:
        """Resume all processes with SIGCONT."""
        if not self.paused:
            return Evidence(f"{self.name} was not paused", True)
        evidence = await self._signal_and_confirm(signal.SIGCONT)
        self.paused = False
        return evidence

    async def _signal_and_confirm(self, number: signal.Signals) -> Evidence:
        return await pause_or_resume_processes(
            self.name,
            number,
            lambda: self.pids() if self.is_running else [],
            lambda pids: self._send_signal(number, pids),
            STATE_CHANGE_TIMEOUT_S,
        )

    def wipe(self) -> Evidence:
        """Delete all files of a node that is down, except its log."""
        assert not self.is_running, "a running node's files are never deleted"
        size = 0
        for path in self.host.folder.iterdir():
            if path != self.log:
                size += sum(file.stat().st_size for file in path.rglob("*") if file.is_file())
                shutil.rmtree(path) if is_real_folder(path) else path.unlink()
        return Evidence(f"the files of {self.name} ({size} bytes) were deleted", size > 0)

    def _send_signal(self, number: signal.Signals, pids: Sequence[int]) -> None:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)


def _program_pids(pid: int) -> list[int]:
    """Return the PIDs of the program started as ``pid`` and its children, parents first."""
    pids = list(process_tree(pid))
    # With namespaces, skip the first process: it is ``unshare``, which only waits for the program.
    # Before the program starts and after it exits, that is the only process.
    return pids[1:] or pids if supports_namespaces() else pids
