"""Subprocesses that run untrusted student code, for simulations and scripts."""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from multiprocessing import get_context
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from replication.errors import ReplicationError

IDLE_S = 20.0  # this long without a response and without CPU use counts as a hang
ANSWER_BYTES_MAX = 64 << 20  # a history is under 1 MiB
BACKENDS = ("leader.raft", "leaderless.dynamo")  # every scenario loads its other side too
T = TypeVar("T")


class SubmissionError(ReplicationError):
    """The student's code crashed, hung or sent an invalid result.

    The error message is written for the student.
    """


class Sandbox:
    """A connection to the subprocess that runs a student's untrusted code."""

    def __init__(self, connection: Connection, pid: int) -> None:
        self._connection = connection
        self._stat = Path(f"/proc/{pid}/stat")

    def send(self, message: object) -> None:
        """Send a message to the process."""
        self._connection.send_bytes(msgspec.msgpack.encode(message))

    def receive(self, kind: type[T]) -> T:
        """Wait for the subprocess's next response, and decode it as the type ``kind``.

        Raises SubmissionError if the subprocess exits, blocks or sends invalid data. There is no
        wall-clock timeout while it uses the CPU, because the machine may be busy; its CPU time is
        limited instead.
        """
        cpu_time = None
        while not self._connection.poll(IDLE_S):
            before, cpu_time = cpu_time, self._cpu_ticks()
            if cpu_time == before:
                raise SubmissionError("your code is blocked: it neither responds nor uses the CPU")
        try:
            return msgspec.msgpack.decode(self._connection.recv_bytes(ANSWER_BYTES_MAX), type=kind)
        except (EOFError, OSError):
            raise SubmissionError("your code terminated its own process") from None
        except (msgspec.MsgspecError, ValueError):
            raise SubmissionError("your code sent the grader an invalid result") from None

    def _cpu_ticks(self) -> list[str]:
        """Return the process's user and system CPU time, in clock ticks."""
        try:
            return self._stat.read_text().rpartition(")")[2].split()[11:13]
        except OSError:
            return []  # the process has exited


@contextmanager
def sandbox(work: Callable[..., None], *arguments: Any) -> Iterator[Sandbox]:
    """Run ``work(connection, *arguments)`` in a subprocess for the length of a ``with`` block.

    The subprocess is forked from a fork server that has imported ``work`` and holds no grading
    state. A fork of the grader itself would have the hidden seeds in its memory.
    """
    if sys.platform == "linux":
        context = get_context("forkserver")
        context.set_forkserver_preload(["__main__", work.__module__, *BACKENDS])
    else:
        context = get_context("spawn")  # a second slower
    ours, theirs = context.Pipe()
    process = context.Process(target=work, args=(theirs, *arguments), daemon=True)
    process.start()
    theirs.close()
    try:
        assert process.pid is not None, "a started process must have a pid"
        yield Sandbox(ours, process.pid)
    finally:
        ours.close()
        process.kill()
        process.join()
