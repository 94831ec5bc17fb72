"""Client of the cluster daemon's control socket: one line of JSON per request and per reply."""

import contextlib
import os
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from replication.errors import ConfigError
from replication.service.messages import Reply, Request
from replication.system import NodeFailed

SOCKET_FILE = "daemon.sock"

_T = TypeVar("_T")


class DaemonGone(NodeFailed):
    """The daemon has exited, and its cluster with it."""


@contextlib.contextmanager
def _socket_path(folder: Path) -> Iterator[str]:
    """Yield a short path to the daemon's socket in ``folder``.

    The real path may exceed the length limit of Unix socket addresses.
    """
    descriptor = os.open(folder, os.O_PATH | os.O_DIRECTORY)
    try:
        yield f"/proc/self/fd/{descriptor}/{SOCKET_FILE}"
    finally:
        os.close(descriptor)


def create_control_socket(folder: Path) -> socket.socket:
    """Create the daemon's listening control socket in ``folder``, and return it.

    Only the current user may connect to it.
    """
    new = folder / f"{SOCKET_FILE}.new"
    new.unlink(missing_ok=True)
    sock = socket.socket(socket.AF_UNIX)
    with _socket_path(folder) as path:
        sock.bind(f"{path}.new")
    new.chmod(0o600)
    sock.listen()
    new.rename(folder / SOCKET_FILE)  # only once it is listening: see ``has_stale_control_socket``
    return sock


def has_stale_control_socket(folder: Path) -> bool:
    """Return whether the daemon of ``folder`` exited without removing its socket."""
    with socket.socket(socket.AF_UNIX) as connection:
        try:
            with _socket_path(folder) as path:
                connection.connect(path)
        except ConnectionRefusedError:
            return True
        except OSError:  # it belongs to another user, is about to start, or is gone
            return False
    return False


def send_request(folder: Path, request: Request, result_type: type[_T]) -> _T:
    """Send a request to the daemon of ``folder`` and return the result.

    Raises ConfigError if the request is invalid, and NodeFailed if it fails.
    """
    with socket.socket(socket.AF_UNIX) as connection:
        try:
            with _socket_path(folder) as path:
                connection.connect(path)
            connection.sendall(msgspec.json.encode(request) + b"\n")
            with connection.makefile("rb") as replies:
                line = replies.readline()
        except OSError as error:
            message = f"the cluster in {folder} is not running: {error.strerror}"
            raise DaemonGone("", message) from None
    if not line:
        raise DaemonGone("", f'the cluster in {folder} stopped during "{request.action}"')
    return msgspec.convert(decode_reply(line), result_type)


def decode_reply(line: bytes) -> Any:
    """Decode a daemon's reply and return its result.

    Raises ConfigError if the request was invalid, and NodeFailed if it failed.
    """
    reply = msgspec.json.decode(line, type=Reply)
    if reply.problems:
        raise ConfigError(reply.problems)
    if reply.error is not None:
        raise NodeFailed("", reply.error)
    return reply.result
