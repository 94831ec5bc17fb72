"""Faults of the network between applications and nodes: black holes, latency and resets.

A proxy that only stops forwarding still acknowledges TCP segments, so a client's keepalives and
``TCP_USER_TIMEOUT`` never fire. In a black hole, the kernel therefore also discards every segment
that arrives for the proxy's sockets.
"""

import asyncio
import contextlib
import fcntl
import socket
import sys
import termios
from collections.abc import Collection, Iterable, Iterator

from replication.addons.engines.sandbox.relay import (
    CHUNK_BYTES,
    drop_incoming_packets,
    reset_connection,
)

CHUNKS_IN_FLIGHT_MAX = 64  # per connection; beyond it, TCP flow control slows the node down
ACK_TIMEOUT_S, ACK_POLL_S = 0.5, 0.005  # Linux delays an acknowledgement by at most 0.2 s
DELAY_STEP_S = 0.05


class ClientLink:
    """The network path of one connection between an application and a node."""

    def __init__(self, node: str, client: asyncio.StreamWriter) -> None:
        self.node = node
        self.delay_s = 0.0  # of each response
        self.may_retransmit = False  # the client has sent nothing since it was in a black hole
        self._client = client
        self._is_passable = asyncio.Event()
        self._is_passable.set()

    @property
    def is_open(self) -> bool:
        """Whether the proxy still has its socket to the client."""
        return not self._client.is_closing()

    @property
    def _socket(self) -> socket.socket:
        sock: socket.socket = self._client.get_extra_info("socket")
        return sock

    @property
    def has_unacknowledged_data(self) -> bool:
        """Whether the kernel may still retransmit data to the client (SIOCOUTQ in tcp(7))."""
        if not self.is_open:
            return False
        count = fcntl.ioctl(self._socket.fileno(), termios.TIOCOUTQ, bytes(4))
        return int.from_bytes(count, sys.byteorder) > 0

    async def wait_until_passable(self) -> None:
        """Return when data may be forwarded."""
        await self._is_passable.wait()

    def hold(self) -> None:
        """Forward nothing until ``restore``, not even the end of the connection."""
        self._is_passable.clear()
        self.may_retransmit = True

    def silence(self) -> None:
        """Forward nothing and acknowledge nothing until ``restore``."""
        self.hold()
        if self.is_open:
            drop_incoming_packets(self._socket, True)

    def restore(self) -> None:
        """End all faults of this connection."""
        self.delay_s = 0.0
        if self.is_open and not self._is_passable.is_set():
            drop_incoming_packets(self._socket, False)
            # The client may have given up unnoticed, and its session would keep its locks. The
            # client's kernel answers a keepalive probe with a reset in that case.
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 1)
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        self._is_passable.set()

    def reset(self) -> None:
        """Abort the connection with a TCP reset."""
        reset_connection(self._client)


class RequestReader:
    """Reads a client's requests as they would arrive over its link."""

    def __init__(self, link: ClientLink, source: asyncio.StreamReader) -> None:
        self._link = link
        self._source = source

    async def read(self, size: int, /) -> bytes:
        """Return up to ``size`` bytes, or none at the end of the stream."""
        try:
            data = await self._source.read(size)
        except OSError:  # a reset, or an unanswered keepalive probe
            data = b""
        await self._link.wait_until_passable()
        self._link.may_retransmit = False
        return data


class ResponseReader:
    """Reads a node's responses as they would arrive over a client's link.

    Each chunk is delayed from the time at which the node sent it, so pipelined requests share one
    delay. ``receive`` must run as a task for as long as the reader is used.
    """

    def __init__(self, link: ClientLink, source: asyncio.StreamReader) -> None:
        self._link = link
        self._source = source
        self._in_flight: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(CHUNKS_IN_FLIGHT_MAX)

    async def receive(self) -> None:
        """Queue the node's data with its time of arrival, until the stream ends."""
        loop = asyncio.get_running_loop()
        with contextlib.suppress(OSError):
            while data := await self._source.read(CHUNK_BYTES):
                await self._in_flight.put((loop.time(), data))
        await self._in_flight.put((loop.time(), b""))

    async def read(self, size: int, /) -> bytes:
        """Return the next chunk, or no bytes at the end of the stream."""
        assert size >= CHUNK_BYTES, "chunks are not split"
        sent_s, data = await self._in_flight.get()
        loop = asyncio.get_running_loop()
        # Sleep in steps, since a heal shortens the delay.
        while (left_s := sent_s + self._link.delay_s - loop.time()) > 0:  # noqa: ASYNC110
            await asyncio.sleep(min(left_s, DELAY_STEP_S))
        await self._link.wait_until_passable()
        return data


class ClientNetwork:
    """The links of all open client connections, and the faults that apply to them, by node."""

    def __init__(self) -> None:
        self.silent_nodes: set[str] = set()
        self._delays_s: dict[str, float] = {}
        self._links: set[ClientLink] = set()

    @contextlib.contextmanager
    def link(self, node: str, client: asyncio.StreamWriter) -> Iterator[ClientLink]:
        """Subject a connection to the faults of ``node`` for the duration of the block."""
        link = ClientLink(node, client)
        link.delay_s = self._delays_s.get(node, 0.0)
        if node in self.silent_nodes:  # it was accepted just before the fault
            link.silence()
        self._links.add(link)
        try:
            yield link
        finally:
            self._links.discard(link)

    def _links_to(self, nodes: Collection[str]) -> list[ClientLink]:
        return [link for link in self._links if link.node in nodes and link.is_open]

    async def silence(self, nodes: Collection[str]) -> None:
        """Drop all packets of the connections to ``nodes`` until ``heal``.

        Data that was already sent is acknowledged first. The kernel would otherwise retransmit it,
        and each retransmission would restart the client's keepalive timer.
        """
        self.silent_nodes.update(nodes)
        links = self._links_to(nodes)
        for link in links:
            link.hold()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(ACK_TIMEOUT_S):
                while any(link.has_unacknowledged_data for link in links):  # noqa: ASYNC110
                    await asyncio.sleep(ACK_POLL_S)
        for link in links:
            link.silence()

    def delay(self, nodes: Collection[str], delay_s: float) -> None:
        """Delay all responses of ``nodes`` by ``delay_s`` until ``heal``."""
        self._delays_s.update(dict.fromkeys(nodes, delay_s))
        for link in self._links_to(nodes):
            link.delay_s = delay_s

    def reset(self, nodes: Collection[str]) -> int:
        """Abort the connections to ``nodes``, except in a black hole; return how many."""
        return _reset_links(self._links_to(set(nodes) - self.silent_nodes))

    def discard_lost_requests(self) -> None:
        """Abort the connections on which a request from a healed black hole may still arrive."""
        _reset_links(link for link in self._links if link.may_retransmit)

    def heal(self) -> None:
        """End all black holes and delays."""
        self.silent_nodes.clear()
        self._delays_s.clear()
        for link in self._links:
            link.restore()


def _reset_links(links: Iterable[ClientLink]) -> int:
    affected = list(links)
    for link in affected:
        link.reset()
    return len(affected)
