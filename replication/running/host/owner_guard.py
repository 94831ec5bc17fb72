"""Keeps other users of this machine out of a gRPC server, at no cost per request.

grpcio's Python API shows calls but not connections. Its C core, however, passes each socket that
it creates or accepts to a *socket mutator* before it reads from it. This module builds such a
mutator with ctypes, after the declarations in gRPC's ``src/core/lib/iomgr/socket_mutator.h``.
"""

import ctypes
import socket
from contextlib import suppress
from typing import Any

from replication.util.portability import is_connection_from_same_user

_LISTENER_USAGE = 1  # GRPC_FD_SERVER_LISTENER_USAGE
_DISCARD_BYTES = 1 << 16


class _SocketInfo(ctypes.Structure):
    _fields_ = (("descriptor", ctypes.c_int), ("usage", ctypes.c_int))


_Mutate = ctypes.CFUNCTYPE(ctypes.c_bool, ctypes.POINTER(_SocketInfo), ctypes.c_void_p)


class _Methods(ctypes.Structure):
    _fields_ = (
        ("mutate_fd", ctypes.c_void_p),  # not called, because ``mutate_fd_2`` takes precedence
        ("compare", ctypes.c_void_p),  # not called, because grpcio compares the addresses
        ("destroy", ctypes.c_void_p),  # not called, because this module keeps a reference
        ("mutate_fd_2", _Mutate),
    )


class _Mutator(ctypes.Structure):
    _fields_ = (("methods", ctypes.POINTER(_Methods)), ("references", ctypes.c_ssize_t))


class OwnerGuard:
    """Closes each connection to a server that comes neither from this user nor from root.

    Pass ``server_option`` to the server. gRPC's threads may use the guard even after the server has
    stopped, so the only instance is ``OWNER_GUARD``, which lasts as long as the process.
    """

    def __init__(self) -> None:
        self.listener_count = 0  # of the listening sockets that gRPC has shown to the guard
        self.connection_count = 0  # likewise, of the accepted connections
        self._methods = _Methods(mutate_fd_2=_Mutate(self._on_socket))
        self._mutator = _Mutator(ctypes.pointer(self._methods), references=1)

    @property
    def server_option(self) -> tuple[str, object]:
        return "grpc.socket_mutator", self

    def __int__(self) -> int:
        """Return the mutator's address, which is how grpcio takes a pointer as an option."""
        return ctypes.addressof(self._mutator)

    def _on_socket(self, info: Any, _mutator: int) -> bool:
        if info.contents.usage == _LISTENER_USAGE:
            self.listener_count += 1
            return True
        self.connection_count += 1
        connection = socket.socket(fileno=info.contents.descriptor)
        try:
            if not is_connection_from_same_user(connection):
                _disconnect(connection)
        finally:
            connection.detach()  # gRPC owns the descriptor
        # If the result were False, gRPC would stop accepting connections altogether.
        return True


def _disconnect(connection: socket.socket) -> None:
    """End a connection, and discard the requests that have already arrived on it."""
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
    # Linux delivers queued data even after a shutdown or a reset, but it queues no more.
    with suppress(OSError):
        while connection.recv(_DISCARD_BYTES):
            pass


OWNER_GUARD = OwnerGuard()
