"""Subprocesses that run untrusted student code, for simulations and scripts.

A browser has no subprocesses. There students check only their own code, which runs in this process.
"""

import os
import sys
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, redirect_stderr, redirect_stdout, suppress
from functools import cache
from multiprocessing import get_context
from multiprocessing.connection import Connection
from typing import Any, TypeVar, cast

import msgspec

from replication.errors import ReplicationError
from replication.lab.student_code.fork_server import fork_server_context, sandbox_environment
from replication.lab.student_code.rules import CPU_S
from replication.lab.student_code.sandboxed_runs import (
    OUTPUT_BUFFER,
    Server,
    Work,
    describe_error,
    do_nothing,
    run_with_limits,
    send,
    send_error,
)
from replication.util import cgroups
from replication.util.portability import is_linux, system_name

IDLE_S = 20.0  # this long without a response and without CPU use counts as a hang
POLL_STEPS = 20
ANSWER_BYTES_MAX = 64 << 20  # a history is under 1 MiB
MEMORY_BYTES = 1 << 30  # of address space, including the interpreter's
MEMORY_BYTES_MIN = 384 << 20  # a correct solution needs less than half of this
GRADER_MEMORY_BYTES = 192 << 20  # the grader and the fork server use about 150 MiB together
TERMINATED = "your code terminated its own process"
HAS_SUBPROCESSES = sys.platform != "emscripten"
T = TypeVar("T")
PrintedCallback = Callable[[str], object]


class SubmissionError(ReplicationError):
    """The student's code crashed, hung or sent an invalid result.

    The error message is written for the student.
    """


class SandboxSetupError(ReplicationError):
    """A sandbox could not be set up. The student's code has not run, and is not to blame."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason

    def __str__(self) -> str:
        return f"the sandbox for the student's code could not be set up: {self.reason}"


class Sandbox:
    """A connection to the subprocess that runs a student's untrusted code."""

    def __init__(
        self, connection: Connection, pid: int, on_printed: PrintedCallback | None = None
    ) -> None:
        self._connection = connection
        self._pid = pid
        self._on_printed = on_printed
        self._is_broken = False  # the pipe has ended, or is in the middle of a refused response

    def send(self, message: object) -> None:
        """Send a message. If the subprocess has ended, the next ``receive`` gives the reason."""
        if self._is_broken:
            return
        with suppress(ConnectionError):
            send(self._connection, message)

    def receive(self, kind: type[T]) -> T:
        """Wait for the subprocess's next response, and decode it as the type ``kind``.

        Raises SubmissionError if the subprocess exits, blocks or sends invalid data. There is no
        wall-clock timeout while it uses the CPU, because the machine may be busy; its CPU time is
        limited instead.
        """
        if self._is_broken:
            raise SubmissionError(TERMINATED)
        if not self._poll():
            after = self._cpu_s()
            while not self._poll():
                before, after = after, self._cpu_s()
                if after == before:
                    raise SubmissionError(
                        "your code is blocked: it neither responds nor uses the CPU"
                    )
        try:
            packed = self._connection.recv_bytes(ANSWER_BYTES_MAX)
            response = msgspec.msgpack.decode(packed, type=kind)
        except (EOFError, OSError):
            self._is_broken = True
            raise SubmissionError(TERMINATED) from None
        except (msgspec.MsgspecError, ValueError) as error:
            raise SubmissionError(
                f"the grader cannot read the record of your run: {error}"
            ) from None
        if self._on_printed is not None and (printed := getattr(response, "printed", "")):
            self._on_printed(printed)
        return response

    def _cpu_s(self) -> float:
        """Return the CPU time that the subprocess has used; 0 if it is gone."""
        import psutil  # a browser does not have it

        try:
            times = psutil.Process(self._pid).cpu_times()
        except psutil.NoSuchProcess:
            return 0.0
        return times.user + times.system

    def _poll(self) -> bool:
        """Wait up to ``IDLE_S`` for a response, in steps: on Windows, no timer ends a wait."""
        return any(self._connection.poll(IDLE_S / POLL_STEPS) for _ in range(POLL_STEPS))


class InProcessConnection:
    """Runs ``work`` in this process, without limits, and acts as the pipe to it."""

    def __init__(self, work: Work, *arguments: Any) -> None:
        self._responses = _ResponseQueue()
        self._server = self._serve(work, arguments)
        self._resume(None)

    def _serve(self, work: Work, arguments: tuple[Any, ...]) -> Server:
        connection = cast(Connection, self._responses)
        try:
            if (server := work(connection, *arguments)) is not None:
                yield from server
        except GeneratorExit:
            raise
        except BaseException as error:
            send_error(connection, describe_error(error))

    def _resume(self, request: bytes | None) -> None:
        with (
            redirect_stdout(OUTPUT_BUFFER),
            redirect_stderr(OUTPUT_BUFFER),
            suppress(StopIteration),
        ):
            next(self._server) if request is None else self._server.send(request)

    def send_bytes(self, request: bytes) -> None:
        self._resume(request)

    def poll(self, timeout_s: float) -> bool:
        return True

    def recv_bytes(self, size_max: int) -> bytes:
        if not self._responses:
            raise EOFError
        return self._responses.popleft()

    def close(self) -> None:
        self._server.close()
        OUTPUT_BUFFER.take()  # or the next sandbox would report this output


class _ResponseQueue(deque[bytes]):
    send_bytes = deque.append


@cache
def confinement_problem() -> str:
    """Return why the kernel cannot confine a student's code here, or "" if it can."""
    if not is_linux():
        return f"the sandbox needs Linux, but this is {system_name()}"
    try:
        with _start_process(CPU_S, True, do_nothing):
            return ""
    except SandboxSetupError as error:
        return error.reason


def sandbox_memory_bytes(container_bytes: float) -> int:
    """Return the memory limit of a sandbox in a container that has ``container_bytes``.

    A container with less than ``MEMORY_BYTES``, such as Gradescope's default of 768 MB, would be
    killed before a runaway solution gets a MemoryError. Only there is the limit lower, so that
    grades are the same on all other machines.
    """
    if container_bytes >= MEMORY_BYTES:
        return MEMORY_BYTES
    return max(int(container_bytes) - GRADER_MEMORY_BYTES, MEMORY_BYTES_MIN)


@contextmanager
def sandbox(
    work: Work,
    *arguments: Any,
    cpu_s: int = CPU_S,
    on_printed: PrintedCallback | None = None,
) -> Iterator[Sandbox]:
    """Run ``work(connection, *arguments)`` in a subprocess for the length of a ``with`` block.

    It may use ``cpu_s`` of CPU time, within the other limits of ``run_with_limits``.
    ``on_printed`` gets what the student's code prints. The kernel confines the subprocess unless
    there is a ``confinement_problem``, so a caller with other people's code must check that first.

    The subprocess is forked from a fork server, which holds no grading state.
    A fork of the grader itself would have the hidden seeds in its memory. On macOS and
    Windows it is a new interpreter.
    """
    if not HAS_SUBPROCESSES:
        with closing(InProcessConnection(work, *arguments)) as connection:
            yield Sandbox(cast(Connection, connection), os.getpid(), on_printed)
        return
    with _start_process(cpu_s, not confinement_problem(), work, *arguments) as (connection, pid):
        yield Sandbox(connection, pid, on_printed)


@contextmanager
def _start_process(
    cpu_s: int, confine: bool, work: Work, *arguments: Any
) -> Iterator[tuple[Connection, int]]:
    """Return the pipe and the id of a restricted process; raise SandboxSetupError if that fails."""
    if sys.platform == "linux":
        context = fork_server_context()
    else:
        context = get_context("spawn")  # a second slower
    ours: Any  # Windows has a class of its own for pipes
    ours, theirs = context.Pipe()
    memory_bytes = sandbox_memory_bytes(cgroups.memory_limit_bytes())
    process = context.Process(
        target=run_with_limits,
        args=(theirs, cpu_s, memory_bytes, confine, work, *arguments),
        daemon=True,
    )
    with sandbox_environment():
        process.start()
    theirs.close()
    try:
        assert process.pid is not None, "a started process must have a pid"
        try:
            problem = ours.recv_bytes().decode()
        except (EOFError, ConnectionError):
            problem = "its process ended while it was starting"
        if problem:
            raise SandboxSetupError(problem)
        yield ours, process.pid
    finally:
        ours.close()
        process.kill()
        process.join()
