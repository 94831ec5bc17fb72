"""The environment of one database node, and the errors of the programs that run in it."""

from collections.abc import Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from pathlib import Path

from replication.addons.engines.commands import run_subprocess
from replication.addons.engines.sandbox.namespaces import supports_namespaces
from replication.addons.engines.sandbox.relay import short_path
from replication.addons.engines.sandbox.shared_memory import (
    PRIVATE_SHARED_MEMORY_PREFIX,
    private_shared_memory_prefix,
)
from replication.errors import ReplicationError
from replication.system import NodeFailed

# In a user namespace, programs run as root. Command prefix for those that refuse to.
NON_ROOT_PREFIX = ("unshare", "--user", "--map-user=1000", "--map-group=1000")
LOG_FILE = "node.log"
ERROR_OUTPUT_CHARS_MAX = 300  # characters of a failed command's output that an error includes


def non_root_prefix() -> tuple[str, ...]:
    """Return the command prefix for a program that refuses to run as root."""
    return NON_ROOT_PREFIX if supports_namespaces() else ()


class CommandFailed(ReplicationError):
    """A setup or maintenance command of a node failed."""


class NodeExited(NodeFailed):
    """A process of a node exited unexpectedly; its log has the details."""

    def __init__(self, node: str, reason: str, log_path: Path, log_tail: str = "") -> None:
        """Build the error message from ``reason``, the path of the log and ``log_tail``.

        ``reason`` is a complete sentence. ``log_tail`` is appended unchanged.
        """
        super().__init__(node, f"{reason}; see {log_path}{log_tail}")
        self.reason = reason
        self.log_path = log_path


@dataclass(frozen=True, slots=True)
class Host:
    """The environment in which one database node runs: its addresses, ports and folder."""

    node: str  # "n1"
    address: str  # used by the other nodes; the database may choose any port
    binds: str  # listen address, used by clients; equals ``address`` unless there is a proxy
    folder: Path  # absolute path of the node's data folder, which outlives the process
    root: Path = Path("/")  # installation root of the database's packages
    entrance: tuple[str, ...] = ()  # prefix that runs a command on this host
    environment: Mapping[str, str] = field(default_factory=dict)
    shift: int = 0  # offset added to the default ports
    ports: Mapping[int, int] = field(default_factory=dict)  # overrides: default port -> actual port
    synced: bool = True  # whether stored data has to be synced to disk
    # Default port -> address, for a part of an attached node that runs elsewhere.
    port_addresses: Mapping[int, str] = field(default_factory=dict)

    def port(self, usual: int) -> int:
        """Return the port that this node uses in place of the default port ``usual``."""
        return self.ports.get(usual, usual + self.shift)

    @property
    def shares_network(self) -> bool:
        """Whether the node runs without namespaces, and so must listen only on Unix sockets."""
        return self.binds != self.address

    def socket_folder(self) -> AbstractContextManager[str]:
        """Return a context with an alias of ``folder`` that is short enough for Unix sockets."""
        return short_path(self.folder)

    @property
    def log(self) -> Path:
        """The file that receives the output of this node's processes."""
        return self.folder / LOG_FILE

    @property
    def shared_memory_prefix(self) -> tuple[str, ...]:
        """The command prefix that gives a program its own /dev/shm; empty if that is impossible."""
        return private_shared_memory_prefix(self.folder, self.root)

    async def run(self, *command: str, given: str = "") -> str:
        """Run a command on this host to completion and return its standard output.

        Raises CommandFailed with the end of its error output.
        """
        result = await run_subprocess(
            *self.entrance,
            *command,
            stdin_text=given,
            folder=self.folder,
            environment=self.environment,
        )
        if result.returncode:
            output = (result.stderr or result.stdout).strip()[-ERROR_OUTPUT_CHARS_MAX:]
            for prefix in (PRIVATE_SHARED_MEMORY_PREFIX, NON_ROOT_PREFIX):
                if command[: len(prefix)] == tuple(prefix):
                    command = command[len(prefix) :]
            raise CommandFailed(f"{command[0]} failed on {self.node}: {output}")
        return result.stdout
