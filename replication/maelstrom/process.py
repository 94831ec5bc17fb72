"""One replica: a process that reads messages from stdin and writes messages to stdout."""

import asyncio
import signal
from collections.abc import Callable, Sequence

import msgspec

from replication.engines.engine import Host
from replication.engines.sandbox.namespaces import namespaces
from replication.engines.sandbox.processes import DatabaseNode
from replication.protocol import NodeId
from replication.system import Evidence, NodeFailed

CHUNK_BYTES = 1 << 16
SHOWN_MAX = 200  # characters shown of an output line that is not a message
# Makes the kernel kill the program and its children when this process exits for any reason.
GUARD = ("setpriv", "--pdeathsig", "KILL", "unshare", "--user", "--map-root-user")
# Each replica has its own PID namespace. Java writes to a file in /tmp named after its PID and
# warns on stdout if another process uses that file, so each namespace starts at a different PID.
NUMBERED = '{ echo "$0" > /proc/sys/kernel/ns_last_pid; } 2> /dev/null; "$@"; exit $?'
NUMBERS = 1000  # PIDs per replica


class Message(msgspec.Struct):
    """A message between replicas or clients (doc/protocol.md, "Messages")."""

    src: str
    dest: str
    body: msgspec.Raw


Take = Callable[[NodeId, Message, bytes], None]  # sender, parsed message, raw line


class Program(DatabaseNode):
    """A replica process that speaks Maelstrom's protocol. Its stderr goes to its log."""

    speaks = True

    def __init__(
        self, host: Host, number: int, take: Take, failed: Callable[[NodeFailed], None]
    ) -> None:
        """``number`` is the replica's position; ``take`` is called with each message it sends."""
        super().__init__(host, signal.SIGKILL, failed)
        self._entrance = ("sh", "-c", NUMBERED, str(NUMBERS * number)) if namespaces() else ()
        self._take = take
        self._listening: asyncio.Task[None] | None = None

    async def start(self, commands: Sequence[Sequence[str]]) -> None:
        """Start the program; raise NodeFailed if it cannot be started."""
        await super().start([(*self._entrance, *command) for command in commands])
        self._listening = asyncio.create_task(self._listen())

    def tell(self, line: bytes) -> None:
        """Write a line to the program's stdin. The line is dropped if it is not running."""
        if self.is_running:
            stdin = self._running[0].stdin
            assert stdin is not None, "stdin is a pipe"
            if not stdin.is_closing():
                stdin.write(line + b"\n")

    async def terminate(self) -> Evidence:
        """Kill it with SIGKILL: the protocol has no shutdown, and few programs handle SIGTERM."""
        return await self.kill()

    async def _end(self, number: signal.Signals, pids: Sequence[int]) -> None:
        """Send a signal and wait until all processes have closed the program's stdout."""
        # Signal the wrapper first, or unshare would log that its child was killed.
        await super()._end(number, [self._running[0].pid, *pids])
        if self._listening is not None:
            await self._listening

    async def _listen(self) -> None:
        stdout = self._running[0].stdout
        assert stdout is not None, "stdout is a pipe"
        partial_line = b""
        while chunk := await stdout.read(CHUNK_BYTES):
            *lines, partial_line = (partial_line + chunk).split(b"\n")
            for line in lines:
                if line.strip() and not self._hear(line):
                    return

    def _hear(self, line: bytes) -> bool:
        """Parse a line and pass the message on; return False if the line is not a message."""
        try:
            message = msgspec.json.decode(line, type=Message)
        except msgspec.MsgspecError as error:
            # "Maelstrom nodes must not print anything that is not a message to STDOUT"
            # (doc/protocol.md)
            excerpt = line.decode(errors="replace").strip()[:SHOWN_MAX]
            problem = f"{self.name} printed a line that is not a valid message ({error}): {excerpt}"
            self._failed(NodeFailed(self.name, f"{problem}\n    Write logs to standard error"))
            return False
        self._take(self.name, message, line)
        return True


def guard() -> tuple[str, ...]:
    """Return the command prefix that keeps a program's processes from outliving this one."""
    return GUARD if namespaces() else ()
