"""TCP proxy between applications and database nodes.

A socket stays in the network namespace in which it was created. So the process that starts a
cluster binds the sockets outside and passes them to the daemon inside, which accepts connections
and forwards each to a node. Each node has a listener, and one more leads to the current leader.

Clients see what they would see from a real machine: a dead node refuses connections, a paused node
accepts them and stays silent, and a connection whose node has died is closed, then reset when the
client next sends on it.
"""

import asyncio
import contextlib
import socket
import struct
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final, Protocol

from replication.engines.service.timeline import Link, Story

CHUNK_BYTES = 1 << 16
WAITING = 256  # listen backlog
RESET = struct.pack("ii", 1, 0)  # SO_LINGER: close it with a reset
LEADER: Final = "leader"


class Nodes(Protocol):
    """The node state that the proxy needs from a cluster (``databases.Databases``)."""

    def is_running(self, node: str) -> bool:
        """Return whether the node's process exists, paused or not."""

    def is_up(self, node: str) -> bool:
        """Return whether the node can respond."""


@dataclass(frozen=True, slots=True)
class Trap:
    """A trigger that kills a node once it has executed a matching request, losing the reply."""

    word: bytes  # upper-case bytes to look for in requests
    node: str  # or LEADER
    kill: Callable[[str], Awaitable[None]]


def listening(host: str, port: int) -> socket.socket:
    """Return a bound socket, which starts listening in ``Door.open``.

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


class Door:
    """A listening socket outside the namespaces, and the node that it forwards to."""

    def __init__(
        self, listening: socket.socket, port: int, node: str, *, has_data: bool = True
    ) -> None:
        """``port`` is the node's port; ``has_data`` is False for a monitor such as Sentinel."""
        self.port = port
        self.has_data = has_data
        self.node = node
        self._listening = listening
        self._listening.setblocking(False)
        self._is_open = False

    def open(self, entered: Callable[["Door", socket.socket], None]) -> None:
        """Start accepting connections; ``entered`` is called with each one."""
        if self._is_open:
            return

        def accept() -> None:
            with contextlib.suppress(BlockingIOError, ConnectionError):  # the client has gone
                client, _ = self._listening.accept()
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                entered(self, client)

        self._listening.listen(WAITING)
        asyncio.get_running_loop().add_reader(self._listening.fileno(), accept)
        self._is_open = True

    def shut(self) -> None:
        """Refuse connections, like a closed port, until ``open`` is called again."""
        if self._is_open:
            asyncio.get_running_loop().remove_reader(self._listening.fileno())
            self._listening.shutdown(socket.SHUT_RDWR)
            self._is_open = False

    def close(self) -> None:
        """Close the socket permanently."""
        self.shut()
        self._listening.close()


class Doors:
    """The client proxy of one cluster, with all its listeners. Needs a running event loop."""

    def __init__(
        self,
        doors: Iterable[Door],
        nodes: Nodes,
        addresses: Mapping[str, str],
        story: Story,
        is_answer: Callable[[bytes], bool],
        *,
        has_leader: bool = True,
    ) -> None:
        """``addresses`` are the nodes' internal addresses.

        ``is_answer`` distinguishes a response from protocol overhead. Without ``has_leader``, the
        leader's listener forwards to any node that is up.
        """
        self._doors = list(doors)
        self._nodes = nodes
        self._addresses = addresses
        self._story = story
        self._is_answer = is_answer
        self._has_leader = has_leader
        self._trap: Trap | None = None
        self._trapped: Link | None = None  # the connection that matched, awaiting its response
        self._passing = asyncio.Event()  # cleared while clients are partitioned from the nodes
        self._passing.set()
        self._changed = asyncio.Event()  # set and replaced on every ``update``
        self._tasks: set[asyncio.Task[None]] = set()

    def arm(self, trap: Trap) -> None:
        """Set a trigger that kills its node on the next matching request."""
        self._trap = trap

    def disarm(self) -> Trap | None:
        """Remove the trigger; return it if it has not fired."""
        missed, self._trap, self._trapped = self._trap, None, None
        return missed

    def cut(self) -> None:
        """Partition all clients from all nodes until ``heal``."""
        self._passing.clear()

    def heal(self) -> None:
        self._passing.set()

    def update(self) -> None:
        """Open or close each listener to match the current nodes and leader."""
        for listener in self._doors:
            node = self._node_behind(listener)
            if node and self._nodes.is_running(node):
                listener.open(self._enter)
            else:
                listener.shut()
        self._changed.set()
        self._changed = asyncio.Event()

    def _node_behind(self, door: Door) -> str:
        return self.first if door.node == LEADER else door.node

    @property
    def first(self) -> str:
        """The default node: the leader, or any node that is up if leaderless; "" if none."""
        if self._has_leader:
            return self._story.leader
        return next(filter(self._nodes.is_up, self._addresses), "")

    def _enter(self, door: Door, client: socket.socket) -> None:
        self._begin(self._join(door, client))

    def _begin(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _join(self, door: Door, client: socket.socket) -> None:
        """Relay a client connection to a node until both directions are closed."""
        reader, writer = await asyncio.open_connection(sock=client)
        try:
            await self._passing.wait()
            node = self._node_behind(door)
            while door.node == LEADER and node and not self._nodes.is_up(node):
                await self._changed.wait()  # it is paused: another node may lead soon
                node = self._node_behind(door)
            try:
                node_reader, node_writer = await asyncio.open_connection(
                    self._addresses[node], door.port
                )
            except (KeyError, OSError):  # there is no leader, or the node is down
                _reset(writer)
                return
            link = Link(node, door.has_data)
            with contextlib.closing(node_writer):
                upstream = self._begin(self._up(link, reader, writer, node_writer))
                await self._down(link, node_reader, writer)
                await self._passing.wait()
                self._story.ended(link)
                if not writer.is_closing():
                    writer.write_eof()
                await upstream
        finally:
            writer.close()

    async def _up(
        self,
        link: Link,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        far_writer: asyncio.StreamWriter,
    ) -> None:
        """Forward a client's requests to the node."""
        tail = b""
        with contextlib.suppress(ConnectionError):
            while data := await reader.read(CHUNK_BYTES):
                if link.ended_ns is not None:
                    self._story.sent_in_vain(link)
                    _reset(writer)
                    return
                await self._passing.wait()
                if self._trap is not None and self._trapped is None:
                    tail = self._watch(link, self._trap, tail + data.upper())
                await _send(far_writer, data)
        # Also after a reset: otherwise the client's transaction would stay open and keep its locks.
        await self._passing.wait()
        if not far_writer.is_closing():
            far_writer.write_eof()

    def _watch(self, link: Link, trap: Trap, said: bytes) -> bytes:
        """Search ``said`` for the trigger's word; return the tail, where a match may begin."""
        target = self._story.leader if trap.node == LEADER else trap.node
        if link.node == target and trap.word in said:
            self._trapped = link
        return said[-len(trap.word) + 1 :] if len(trap.word) > 1 else b""

    async def _down(
        self, link: Link, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        """Forward a node's responses; if the trigger fires, kill the node instead."""
        with contextlib.suppress(ConnectionError):
            while data := await reader.read(CHUNK_BYTES):
                if link is self._trapped and self._is_answer(data) and (trap := self.disarm()):
                    await trap.kill(link.node)
                    return
                await self._passing.wait()
                self._story.answered(link)
                await _send(writer, data)

    async def close(self) -> None:
        """Close all listeners and connections."""
        for listener in self._doors:
            listener.close()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)


async def _send(writer: asyncio.StreamWriter, data: bytes) -> None:
    """Send ``data``; raise ConnectionError if the peer is gone (uvloop raises RuntimeError)."""
    if writer.is_closing():
        raise ConnectionResetError
    writer.write(data)
    await writer.drain()


def _reset(writer: asyncio.StreamWriter) -> None:
    """Abort a connection with a TCP reset, as a kernel does for an unknown connection."""
    sock = writer.get_extra_info("socket")
    if sock is not None and not writer.is_closing():
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET)
    writer.transport.abort()
