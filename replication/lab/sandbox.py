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


class Failed(ReplicationError):
    """The submission gave no valid response; the message is addressed to the student."""


class Sandbox:
    """The connection to one sandbox process."""

    def __init__(self, connection: Connection, pid: int) -> None:
        self._connection = connection
        self._stat = Path(f"/proc/{pid}/stat")

    def tell(self, message: object) -> None:
        """Send a message to the process."""
        self._connection.send_bytes(msgspec.msgpack.encode(message))

    def hear(self, kind: type[T]) -> T:
        """Return the process's next response; raise Failed if none arrives.

        Its CPU time is limited. Wall-clock time is not, because the machine may be busy.
        """
        cpu_time = None
        while not self._connection.poll(IDLE_S):
            before, cpu_time = cpu_time, self._worked()
            if cpu_time == before:
                raise Failed("your code is blocked: it neither responds nor uses the CPU")
        try:
            return msgspec.msgpack.decode(self._connection.recv_bytes(ANSWER_BYTES_MAX), type=kind)
        except (EOFError, OSError):
            raise Failed("your code terminated its own process") from None
        except (msgspec.MsgspecError, ValueError):
            raise Failed("your code sent the grader an invalid result") from None

    def _worked(self) -> list[str]:
        """Return the process's user and system CPU time, in clock ticks."""
        try:
            return self._stat.read_text().rpartition(")")[2].split()[11:13]
        except OSError:
            return []  # the process has exited


@contextmanager
def sandbox(work: Callable[..., None], *arguments: Any) -> Iterator[Sandbox]:
    """Run ``work(connection, *arguments)`` in a process of its own, which ends with the block.

    The process is forked from a fork server that has imported ``work`` and holds no grading state.
    A fork of this process would have the hidden seeds in its memory.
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
        assert process.pid is not None, "the process has started"
        yield Sandbox(ours, process.pid)
    finally:
        ours.close()
        process.kill()
        process.join()
