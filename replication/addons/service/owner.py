"""Starts a temporary cluster for a test process, which may run in another Python environment.

``replication.testing.daemon`` runs it as the hidden command ``replication test-cluster``. It reads
one ``StartRequest`` from standard input and prints one reply. It stops the cluster at the next line
or the end of the input, on SIGTERM, or when the test process exits.
"""

import contextlib
import os
import select
import signal
import sys
from typing import Any

import msgspec

from replication.addons.service import launcher
from replication.addons.service.messages import Reply, encode_message, error_reply
from replication.errors import ConfigError, ReplicationError
from replication.running.host.pidfd import open_pidfd
from replication.testing.daemon import PROTOCOL_VERSION


class _Version(msgspec.Struct):
    """The field that a ``StartRequest`` has in every version of the protocol."""

    protocol: int


class StartRequest(_Version):
    """The cluster that a test process asks for."""

    client_pid: int
    system: str
    nodes: int
    settings: dict[str, Any]


def read_start_request(line: bytes) -> StartRequest:
    """Decode a request; raise ConfigError if it is invalid or of another protocol version."""
    try:
        version = msgspec.json.decode(line, type=_Version).protocol
        if version != PROTOCOL_VERSION:
            older = "pytest-replicated" if version < PROTOCOL_VERSION else "replication"
            versions = (
                f"pytest-replicated uses protocol version {version}, but the replication in "
                f"{sys.prefix} uses version {PROTOCOL_VERSION}"
            )
            raise ConfigError([f"{versions}; upgrade {older}"])
        return msgspec.json.decode(line, type=StartRequest)
    except msgspec.DecodeError as error:
        raise ConfigError([f"invalid arguments for a test cluster: {error}"]) from None


def main() -> None:
    """Run one temporary cluster for the process at the other end of the standard streams."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    reply_fd = os.dup(sys.stdout.fileno())
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())  # keep a backend's output out of the reply

    def send(reply: Reply) -> None:
        with contextlib.suppress(BrokenPipeError):  # the test process has exited
            os.write(reply_fd, encode_message(reply))

    try:
        request = read_start_request(sys.stdin.buffer.readline())
        client_pidfd = open_pidfd(request.client_pid)
        daemon = launcher.start_temporary(request.system, request.nodes, request.settings)
    except ReplicationError as error:
        send(error_reply(error))
        return
    try:
        send(Reply({"folder": str(daemon.folder), "pid": daemon.pid}))
        select.select([sys.stdin, client_pidfd], [], [])
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        launcher.stop_temporary(daemon)
