"""Client of the cluster daemon's control socket: one line of JSON per request and per reply."""

import socket
from pathlib import Path
from typing import TypeVar

import msgspec

from replication.addons.service.messages import Request
from replication.errors import DaemonGone
from replication.testing.daemon import SOCKET_FILE, decode_reply, exchange, socket_path

__all__ = [
    "SOCKET_FILE",
    "DaemonGone",
    "create_control_socket",
    "decode_reply",
    "has_stale_control_socket",
    "send_request",
]

_T = TypeVar("_T")


def create_control_socket(folder: Path) -> socket.socket:
    """Return the daemon's listening socket in ``folder``, to which only this user may connect."""
    new = folder / f"{SOCKET_FILE}.new"
    new.unlink(missing_ok=True)
    sock = socket.socket(socket.AF_UNIX)
    with socket_path(folder) as path:
        sock.bind(f"{path}.new")
    new.chmod(0o600)
    sock.listen()
    new.rename(folder / SOCKET_FILE)  # only once it is listening: see ``has_stale_control_socket``
    return sock


def has_stale_control_socket(folder: Path) -> bool:
    """Return whether the daemon of ``folder`` exited without removing its socket."""
    with socket.socket(socket.AF_UNIX) as connection:
        try:
            with socket_path(folder) as path:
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
    result = exchange(folder, request.action, msgspec.json.encode(request))
    return msgspec.convert(result, result_type)
