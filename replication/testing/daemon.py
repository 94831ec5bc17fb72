"""Starts the daemon of a temporary cluster, and sends requests to the daemon of any cluster.

Each request and each reply is one line of JSON. ``replication.addons.service.messages`` defines
them.
"""

import contextlib
import json
import os
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .errors import ConfigError, DaemonGone, NodeFailed
from .installation import find_installation

# Increase it when a released client would misunderstand the daemon, or the other way round.
PROTOCOL_VERSION = 2
SOCKET_FILE = "daemon.sock"
OWNER_COMMAND = "test-cluster"  # the hidden command that runs ``replication.addons.service.owner``
ERROR_TAIL_LINES = 5


@contextlib.contextmanager
def socket_path(folder: Path) -> Iterator[str]:
    """Yield a short path to the daemon's socket in ``folder``.

    The real path may exceed the length limit of Unix socket addresses.
    """
    descriptor = os.open(folder, os.O_PATH | os.O_DIRECTORY)
    try:
        yield f"/proc/self/fd/{descriptor}/{SOCKET_FILE}"
    finally:
        os.close(descriptor)


def exchange(folder: Path, action: str, request: bytes) -> Any:
    """Send an encoded request to the daemon of ``folder`` and return the result.

    Raises ConfigError if the request is invalid, and NodeFailed if it fails.
    """
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(None)  # the application may have set a default timeout
        try:
            with socket_path(folder) as path:
                connection.connect(path)
            connection.sendall(request + b"\n")
            with connection.makefile("rb") as replies:
                line = replies.readline()
        except OSError as error:
            message = f"the cluster in {folder} is not running: {error.strerror}"
            raise DaemonGone("", message) from None
    if not line:
        raise DaemonGone("", f'the cluster in {folder} stopped during "{action}"')
    return decode_reply(line)


def call(folder: Path, action: str, **fields: Any) -> Any:
    """Send the request ``action`` with ``fields`` to the daemon of ``folder``, as ``exchange``."""
    return exchange(folder, action, _encode({"action": action, **fields}))


def decode_reply(line: bytes) -> Any:
    """Decode a daemon's reply and return its result.

    Raises ConfigError if the request was invalid, and NodeFailed if it failed.
    """
    reply = json.loads(line)
    if reply.get("problems"):
        raise ConfigError(reply["problems"])
    if reply.get("error") is not None:
        raise NodeFailed("", reply["error"])
    return reply.get("result")


def _encode(message: Mapping[str, Any]) -> bytes:
    def encode_path(value: object) -> str:
        if isinstance(value, os.PathLike):
            return str(os.path.abspath(value))
        raise ConfigError([f"{value!r} is not a string, number, boolean, list or dictionary"])

    return json.dumps(message, default=encode_path).encode()


@dataclass(frozen=True)
class TemporaryDaemon:
    """The daemon of a cluster that stops when this process exits, at the latest."""

    folder: Path
    pid: int
    owner: "subprocess.Popen[bytes]"  # the ``replication`` command that started the daemon

    def stop(self) -> None:
        """Stop the cluster, and wait until its folder is deleted."""
        # A line, and not only the end of the input: a forked process may also hold the pipe.
        self.owner.communicate(b"\n")


def start_temporary(system: str, nodes: int, settings: Mapping[str, Any]) -> TemporaryDaemon:
    """Start a cluster in a temporary folder, and return when it serves.

    Raises ConfigError if the arguments or the installation are unusable, and NodeFailed if the
    cluster does not start.
    """
    if sys.platform != "linux":
        raise ConfigError([f"test clusters need Linux, but this is {sys.platform}"])
    installation = find_installation()
    name = " ".join(installation.command)
    arguments = {"system": system, "nodes": nodes, "settings": dict(settings)}
    request = _encode({"protocol": PROTOCOL_VERSION, "client_pid": os.getpid(), **arguments})
    with tempfile.TemporaryFile() as errors:
        try:
            owner = subprocess.Popen(
                (*installation.command, OWNER_COMMAND),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                cwd=installation.directory,
                env=installation.environment,
                start_new_session=True,  # Ctrl-C in the terminal must not reach it
            )
        except OSError as error:
            raise ConfigError([f"cannot run {name}: {error.strerror}"]) from None
        assert owner.stdin is not None, "stdin is a pipe"
        assert owner.stdout is not None, "stdout is a pipe"
        try:
            with contextlib.suppress(BrokenPipeError):  # reported below, as there is no reply
                owner.stdin.write(request + b"\n")
                owner.stdin.flush()
            line = owner.stdout.readline()
            if not line.startswith(b"{"):
                errors.seek(0)
                tail = (line + errors.read()).decode(errors="replace").splitlines()
                problem = f"{name} cannot run test clusters; it may be older than this plugin"
                raise ConfigError([problem, *(f"    {text}" for text in tail[-ERROR_TAIL_LINES:])])
            started = decode_reply(line)
        except BaseException:
            owner.terminate()
            with contextlib.suppress(BrokenPipeError):
                owner.stdin.close()
            owner.stdout.close()
            owner.wait()
            raise
    return TemporaryDaemon(Path(started["folder"]), started["pid"], owner)
