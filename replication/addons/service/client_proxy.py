"""TCP proxy between applications and the nodes of a cluster.

A socket stays in the network namespace in which it was created. So the process that starts a
cluster binds the sockets outside and passes them to the daemon inside, which accepts connections
and forwards each to a node. Each node has a listener. Two more lead to the current leader and to a
follower.

Clients see what they would see from a real machine: a dead node refuses connections, a paused node
accepts them and stays silent, and a connection whose node has died is closed, then reset when the
client next sends on it.
"""

import asyncio
import contextlib
import socket
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Protocol

from replication.addons.engines.sandbox.relay import (
    CHUNK_BYTES,
    Listener,
    Reader,
    connect_to_node,
    relay,
    reset_connection,
    send_data,
)
from replication.addons.engines.tasks import BackgroundTasks
from replication.addons.service.client_network import ClientNetwork, RequestReader, ResponseReader
from replication.addons.service.messages import LEADER, READER
from replication.addons.service.timeline import ClientConnection, Timeline
from replication.addons.service.wire.pattern import Pattern
from replication.addons.service.wire.tracker import RequestTracker


class NodeStates(Protocol):
    """The part of ``replication.system.System`` that the proxy needs."""

    def is_running(self, node: str) -> bool:
        """Return whether the node's process exists, paused or not."""

    def is_up(self, node: str) -> bool:
        """Return whether the node can respond."""


@dataclass(frozen=True, slots=True)
class KillTrigger:
    """A rule that kills a node after it executes a request that matches ``pattern``.

    The kill happens before the response is forwarded, so the client never receives it.
    """

    pattern: Pattern
    node: str  # or LEADER
    kill: Callable[[str, str], Awaitable[None]]  # takes the node and the occasion


class ClientProxy:
    """A TCP proxy that forwards application connections to the nodes of one cluster.

    It needs a running event loop.
    """

    def __init__(
        self,
        listeners: Sequence[Listener],
        nodes: Sequence[str],
        states: NodeStates,
        timeline: Timeline,
        node_address: Callable[[str, int], tuple[str, int]],
        is_response: Callable[[bytes], bool],
        *,
        has_leader: bool = True,
        wire_protocol: str = "",
    ) -> None:
        """Create the proxy; ``update_listeners`` makes it accept connections.

        The first listener's port is the database's. Listeners on other ports lead to monitors such
        as Redis Sentinel.

        ``node_address`` maps a node and a listener's port to the node's own host and port.
        ``is_response`` distinguishes a response from protocol overhead. Without ``has_leader``, the
        leader's listener forwards to any node that is up. ``wire_protocol`` names the parser that
        finds the request of a kill trigger.
        """
        self._listeners = listeners
        self._nodes = nodes
        self._states = states
        self._timeline = timeline
        self._node_address = node_address
        self._is_response = is_response
        self._has_leader = has_leader
        self._trigger: KillTrigger | None = None
        self._wire_protocol = wire_protocol
        self._link_up = asyncio.Event()  # cleared while clients are partitioned from the nodes
        self._link_up.set()
        self._updated = asyncio.Event()  # set and replaced by ``update_listeners``
        self.network = ClientNetwork()
        self.lagging_nodes: Collection[str] = ()  # preferred by the readers' address
        self.fenced_nodes: Collection[
            str
        ] = ()  # imitate standbys; the readers' address avoids them
        self._tasks = BackgroundTasks()
        self._accepted: set[socket.socket] = set()  # until their tasks begin
        self._is_closed = False

    def set_kill_trigger(self, trigger: KillTrigger) -> None:
        self._trigger = trigger

    def remove_kill_trigger(self) -> KillTrigger | None:
        """Remove the kill trigger and return it; None if none was set or it has fired."""
        unfired, self._trigger = self._trigger, None
        return unfired

    def partition_clients(self) -> None:
        """Partition all clients from all nodes until ``heal``."""
        self._link_up.clear()

    def heal(self) -> None:
        """End the partition between clients and nodes."""
        self._link_up.set()

    def update_listeners(self) -> None:
        """Open or close each listener to match the current nodes and leader."""
        if self._is_closed:
            return
        for listener in self._listeners:
            node = self._target_node(listener)
            silent = self.network.silent_nodes
            is_silent = node in silent or silent.issuperset(self._nodes)
            listener.set_silent(is_silent)
            if is_silent or (node and self._states.is_running(node)):
                listener.open(self._on_accept)
            else:
                listener.refuse_connections()
        self._updated.set()
        self._updated = asyncio.Event()

    def _target_node(self, listener: Listener) -> str:
        if listener.node == READER:
            return self.reader_node
        return self.default_node if listener.node == LEADER else listener.node

    @property
    def reader_node(self) -> str:
        """The node to which the readers' address forwards connections; "" if there is none.

        This is the last reachable follower, by preference one that lags. Without one, it is the
        default node.
        """
        unfit = {self._timeline.leader, *self.fenced_nodes}
        nodes = (*self.lagging_nodes, *reversed(self._nodes))
        followers = (node for node in nodes if node not in unfit)
        return next(filter(self._is_reachable, followers), self.default_node)

    def _is_reachable(self, node: str) -> bool:
        return self._states.is_up(node) and node not in self.network.silent_nodes

    @property
    def default_node(self) -> str:
        """The node to which the leader's address forwards connections; "" if there is none.

        This is the leader or, in a leaderless cluster, the first node that is up.
        """
        if self._has_leader:
            return self._timeline.leader
        return next(filter(self._is_reachable, self._nodes), "")

    def _on_accept(self, listener: Listener, client: socket.socket) -> None:
        self._accepted.add(client)
        self._tasks.spawn(self._relay_connection(listener, client))

    async def _relay_connection(self, listener: Listener, client: socket.socket) -> None:
        """Relay a client connection to a node until both directions are closed."""
        self._accepted.remove(client)
        reader, writer = await asyncio.open_connection(sock=client)
        with contextlib.closing(writer):
            await self._link_up.wait()
            node = self._target_node(listener)
            while listener.node == LEADER and node and not self._states.is_up(node):
                await self._updated.wait()  # it is paused: another node may lead soon
                node = self._target_node(listener)
            try:
                if not node:
                    raise ConnectionRefusedError
                address = self._node_address(node, listener.port)
                node_reader, node_writer = await connect_to_node(*address)
            except OSError:  # there is no leader, or the node is down
                reset_connection(writer)
                return
            has_data = listener.port == self._listeners[0].port
            connection = ClientConnection(node, has_data, is_for_reads=listener.node == READER)
            tracker = RequestTracker(
                self._wire_protocol, lambda: self._pattern_for(connection), self._is_response
            )
            with contextlib.closing(node_writer), self.network.link(node, writer) as link:
                responses = ResponseReader(link, node_reader)
                receiving = self._tasks.spawn(responses.receive())
                requests = self._tasks.spawn(
                    self._relay_requests(
                        listener,
                        connection,
                        tracker,
                        RequestReader(link, reader),
                        writer,
                        node_writer,
                    )
                )
                await self._relay_responses(connection, tracker, responses, writer)
                receiving.cancel()
                self._timeline.record_close(connection)
                await requests

    async def _relay_requests(
        self,
        listener: Listener,
        connection: ClientConnection,
        tracker: RequestTracker,
        reader: Reader,
        writer: asyncio.StreamWriter,
        node_writer: asyncio.StreamWriter,
    ) -> None:
        """Forward a client's requests to the node, and show them to ``tracker``."""

        async def inspect(data: bytes) -> bytes | None:
            if connection.closed_ns is not None:
                if not tracker.is_goodbye(data):
                    self._timeline.record_send_after_close(connection)
                reset_connection(writer)
                return None
            await self._link_up.wait()
            if listener.node in (LEADER, READER) and tracker.is_cancel_request(data):
                await self._cancel_on_other_nodes(connection.node, listener.port, data)
            return tracker.on_request(data, is_fenced=connection.node in self.fenced_nodes)

        # The EOF after a reset matters: the client's transaction would otherwise keep its locks.
        await relay(reader, node_writer, self._link_up.wait, inspect)

    async def _cancel_on_other_nodes(self, node: str, port: int, request: bytes) -> None:
        """Send a cancel request that is on its way to ``node`` to the other nodes too.

        The query may run on a node to which the same address led earlier. Only that node knows the
        secret key in the request, and the others ignore it.
        """
        for other in self._nodes:
            if other != node and self._is_reachable(other):
                with contextlib.suppress(OSError):
                    reader, writer = await connect_to_node(*self._node_address(other, port))
                    with contextlib.closing(writer):
                        await send_data(writer, request)
                        await reader.read()  # a server closes the connection when it has acted

    def _pattern_for(self, connection: ClientConnection) -> Pattern | None:
        """Return the pattern of the kill trigger, if the connection leads to its database node."""
        if self._trigger is None or not connection.has_data:
            return None
        target = self._timeline.leader if self._trigger.node == LEADER else self._trigger.node
        return self._trigger.pattern if connection.node == target else None

    async def _relay_responses(
        self,
        connection: ClientConnection,
        tracker: RequestTracker,
        node_reader: Reader,
        writer: asyncio.StreamWriter,
    ) -> None:
        """Forward a node's responses to the client.

        If the request matched the kill trigger, kill the node and drop the response instead.
        """
        occasion = ""
        with contextlib.suppress(ConnectionError):
            while not occasion and (received := await node_reader.read(CHUNK_BYTES)):
                data, occasion = tracker.on_reply(received)
                if occasion and (trigger := self.remove_kill_trigger()):
                    await trigger.kill(connection.node, occasion)
                if data:
                    await self._link_up.wait()
                    self._timeline.record_response(connection)
                    await send_data(writer, data)
        await self._link_up.wait()
        if not writer.is_closing():
            writer.write_eof()

    async def close(self) -> None:
        """Close all listeners and connections."""
        self._is_closed = True
        for listener in self._listeners:
            listener.close()
        await self._tasks.cancel_all()
        while self._accepted:
            self._accepted.pop().close()
