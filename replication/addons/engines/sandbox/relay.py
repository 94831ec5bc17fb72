"""Listeners and the TCP relay loop that the client proxy and the partition proxy share."""

import asyncio
import contextlib
import os
import socket
import struct
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import ClassVar, Protocol

from replication.util.portability import is_connection_from_same_user

CHUNK_BYTES = 1 << 16
LISTEN_BACKLOG = 256
LINGER_RESET = struct.pack("ii", 1, 0)  # SO_LINGER value: close with a TCP reset
IP_MINTTL = 21  # from linux/in.h
TTL_MAX = 255


class Reader(Protocol):
    """The part of ``asyncio.StreamReader`` that ``relay`` needs."""

    async def read(self, size: int, /) -> bytes:
        """Return up to ``size`` bytes, or none at the end of the stream."""


def drop_incoming_packets(sock: socket.socket, drops: bool) -> None:
    """Make the kernel discard all packets for a connected or listening socket, or stop doing so.

    This needs no privilege: the socket demands a TTL of 255 (RFC 5082), and packets have 64.
    """
    sock.setsockopt(socket.IPPROTO_IP, IP_MINTTL, TTL_MAX if drops else 0)


def bind_socket(host: str, port: int) -> socket.socket:
    """Return a bound socket, which starts listening in ``Listener.open``.

    It can be reopened only if it was bound to an explicit port, not to port 0.
    """
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    try:
        sock.bind((host, port))
    except OSError:
        sock.close()
        raise
    return sock


@contextlib.contextmanager
def short_path(path: Path) -> Iterator[str]:
    """Yield an alias of ``path`` that fits into the 107 bytes of a Unix socket's address."""
    descriptor = os.open(path, os.O_PATH)
    try:
        yield f"/proc/self/fd/{descriptor}"
    finally:
        os.close(descriptor)


async def connect_to_node(
    host: str, port: int
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect to a server by TCP, or to the Unix socket ``host`` if that is an absolute path."""
    if not host.startswith("/"):
        return await asyncio.open_connection(host, port)
    with short_path(Path(host)) as path:
        return await asyncio.open_unix_connection(path)


class Listener:
    """A proxy's listening socket for one port of one node.

    It closes the connections of other users than this one and root. It can refuse all connections
    temporarily, to imitate a node that is down.
    """

    # Set by a process that has inherited its listening sockets from another network namespace.
    socket_lookup: ClassVar[socket.socket | None] = None

    def __init__(self, sock: socket.socket, port: int, node: str) -> None:
        self.port = port
        self.node = node
        self._socket = sock
        self._socket.setblocking(False)
        self._is_open = False
        self._is_silent = False
        self._has_been_silent = False

    def open(self, on_accept: Callable[["Listener", socket.socket], None]) -> None:
        """Start accepting connections; ``on_accept`` is called with each one."""
        if self._is_open:
            return

        def accept() -> None:
            with contextlib.suppress(BlockingIOError, ConnectionError):  # the client has gone
                client, _ = self._socket.accept()
                if not is_connection_from_same_user(client, self.socket_lookup):
                    client.close()
                    return
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                if self._has_been_silent:  # a connection inherits the options of its listener
                    drop_incoming_packets(client, False)
                on_accept(self, client)

        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._socket.listen(LISTEN_BACKLOG)
        asyncio.get_running_loop().add_reader(self._socket.fileno(), accept)
        self._is_open = True

    def set_silent(self, is_silent: bool) -> None:
        """Choose whether connection attempts time out while the listener is open."""
        if is_silent != self._is_silent:
            drop_incoming_packets(self._socket, is_silent)
            self._is_silent, self._has_been_silent = is_silent, True

    def refuse_connections(self) -> None:
        """Refuse connections, like a closed port, until ``open`` is called again."""
        if self._is_open:
            asyncio.get_running_loop().remove_reader(self._socket.fileno())
            # With this option, another user could bind the address and pose as the node.
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)
            self._socket.shutdown(socket.SHUT_RDWR)
            self._is_open = False

    def close(self) -> None:
        """Close the socket permanently."""
        self.refuse_connections()
        self._socket.close()


async def relay(
    reader: Reader,
    writer: asyncio.StreamWriter,
    wait_for_link: Callable[[], Awaitable[object]],
    inspect: Callable[[bytes], Awaitable[bytes | None]] | None = None,
) -> None:
    """Copy data from ``reader`` to ``writer`` until the input ends, then send EOF.

    EOF is also sent if the connection was reset. ``wait_for_link`` is awaited before anything is
    forwarded, so it can hold traffic back. ``inspect`` first maps each chunk to the bytes to
    forward. If it returns None, that chunk and all later data are dropped, and EOF is sent.
    """
    with contextlib.suppress(ConnectionError):
        while data := await reader.read(CHUNK_BYTES):
            forwarded = data if inspect is None else await inspect(data)
            if forwarded is None:
                break
            await wait_for_link()
            await send_data(writer, forwarded)
    await wait_for_link()
    if not writer.is_closing():
        writer.write_eof()


async def send_data(writer: asyncio.StreamWriter, data: bytes) -> None:
    """Send ``data``; raise ConnectionError if the connection is closed.

    uvloop alone would raise RuntimeError in that case.
    """
    if writer.is_closing():
        raise ConnectionResetError
    writer.write(data)
    await writer.drain()


def reset_connection(writer: asyncio.StreamWriter) -> None:
    """Abort a connection with a TCP reset, as a kernel does for an unknown connection."""
    sock = writer.get_extra_info("socket")
    if sock is not None and not writer.is_closing():
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, LINGER_RESET)
    writer.transport.abort()
