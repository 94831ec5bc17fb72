"""TCP links between nodes, which send messages in batches (frames).

The messages that a turn sends before its sync form one frame, and those after the sync form
another. TCP does the flow control. A frame asks for an acknowledgement only if the peer has been
silent, to learn whether its process still runs.
Acknowledging every frame would double the system calls and wake-ups of both nodes. Forwarded
operations have their own flow control (``forwarding_queue``).

``protos/replication/v1/peer.proto`` defines the wire format.

A link never blocks the node and never keeps a message for long: messages that the peer does not
accept in time are dropped and counted, as the protocols allow. It retries forever, and at once when
the peer connects to this node. Each direction has its own connection, so a peer that returns is
heard before it can be reached. Messages to it then wait for the connection: dropping them would
lose the protocol's first reaction to its return, such as hints or missing log entries.
"""

import asyncio
import contextlib
import itertools
import logging
import secrets
import socket
import time
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from random import Random
from typing import TypeVar
from weakref import WeakSet

from google.protobuf.message import Message

from replication.node.connections import ConnectionReporter
from replication.node.link_faults import QUEUE_BYTES_MAX, LinkFaultInjector, MessageFault, SendQueue
from replication.running.host.authentication import CHALLENGE_BYTES, matches, peer_proof
from replication.running.host.config import MESSAGE_BYTES_MAX, split_address
from replication.running.host.forwarding_queue import ForwardingQueue
from replication.running.host.framing import FramedConnection, OutboundConnection
from replication.v1 import control_pb2, peer_pb2

log = logging.getLogger("replication.running.host")

FRAME_BYTES = 1024 * 1024  # size limit of a frame; a larger message is sent alone
HELLO_SECONDS = 5.0  # a connection that sends no hello within this time is closed
RETRY_SECONDS = 0.08  # between attempts to connect
CONNECT_TIMEOUT_SECONDS = 1.0
SILENCE_SECONDS = 0.25  # after this long without a frame, the peer is asked to acknowledge one
STALL_SECONDS = 0.5  # without an answer for this long the peer counts as unreachable
# Reconnect if the peer's machine is silent for this long.
TCP_USER_TIMEOUT_MS = 20_000

_T = TypeVar("_T")
MessageHandler = Callable[[str, Message], None]  # called with the sender and its message


class InboundConnection(FramedConnection):
    """A connection from a peer: checks the cluster secret, then delivers the peer's messages."""

    def __init__(self, links: Mapping[str, "Link"], secret: str) -> None:
        super().__init__(self._on_hello)
        self._links = links
        self._challenge = secrets.token_bytes(CHALLENGE_BYTES)
        self._expected_proof = peer_proof(secret, self._challenge)
        loop = asyncio.get_running_loop()
        self._hello_timer = loop.call_later(HELLO_SECONDS, self.end, "handshake timed out")
        self._is_aborted = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        if self._is_aborted:
            self.transport.abort()
        self.write(self._challenge)

    def abort(self) -> None:
        """Close the connection at once, also if its transport is still being created."""
        self._is_aborted = True
        if hasattr(self, "transport"):
            self.transport.abort()

    def _on_hello(self, frame: bytes) -> None:
        hello = peer_pb2.Hello.FromString(frame)
        if not matches(hello.proof, self._expected_proof):
            raise ConnectionError("wrong cluster secret")
        if hello.sender not in self._links:
            raise ConnectionError(f"{hello.sender!r} is not a peer of this node")
        self._link = self._links[hello.sender]
        self._hello_timer.cancel()
        self._link.set_inbound_connection(self)
        self.on_frame = self._on_batch
        self.frame_bytes_max = MESSAGE_BYTES_MAX
        self.write(b"")

    def _on_batch(self, frame: bytes) -> None:
        batch = peer_pb2.Batch.FromString(frame)
        self._link.deliver_inbound(batch.messages)
        if batch.HasField("forwarded"):
            self._link.deliver_forwarded(batch.forwarded)
        if batch.wants_ack:
            self.write(b"")

    def end(self, reason: str) -> None:
        """Send the reason to the peer, if it is still connected, and close the connection."""
        self._hello_timer.cancel()
        super().end(reason)
        if not self.transport.is_closing():
            self.write(reason.encode())
            self.transport.close()


class InboundConnections:
    """The connections that a node has accepted, including those that no link owns yet."""

    def __init__(self, links: Mapping[str, "Link"], secret: str) -> None:
        self._connect = partial(InboundConnection, links, secret)
        self._connections: WeakSet[InboundConnection] = WeakSet()
        self._is_closed = False

    def accept(self) -> InboundConnection:
        connection = self._connect()
        self._connections.add(connection)
        if self._is_closed:  # the loop accepted the socket before the listener closed
            connection.abort()
        return connection

    def close(self) -> None:
        self._is_closed = True
        for connection in self._connections:
            connection.abort()


class Link:
    """The link to one peer: connections, faults and counters for both directions."""

    def __init__(
        self,
        node: str,
        peer: str,
        address: str,
        secret: str,
        rng: Random,
        parse: Callable[[bytes], Message],
    ) -> None:
        """``parse`` decodes a received message, and raises DecodeError if it is malformed."""
        self.peer = peer
        self.connected = False  # the peer accepts messages, as far as this node knows
        self.update_faults: Callable[[], None] = lambda: None  # as in ``HostNode``
        self.on_forwarded: Callable[[peer_pb2.Forwarded], None] = lambda _forwarded: None
        # It gets False when the connection is closed or refused, and True when it is open again.
        self.on_connection_changed: Callable[[bool], None] = lambda _is_open: None
        self._reporter = ConnectionReporter(
            lambda is_open: self.on_connection_changed(is_open), _call_after
        )
        self._node = node
        self._secret = secret
        self._address = address
        self._parse = parse
        self._receive: MessageHandler = lambda _sender, _message: None
        self.outbound = LinkFaultInjector(rng)
        self.inbound = LinkFaultInjector(rng)
        self._outbound_queue = SendQueue(self.outbound, time.monotonic_ns, _call_at)
        self._inbound_queue = SendQueue(self.inbound, time.monotonic_ns, _call_at)
        self.forwarding = ForwardingQueue()
        self._tickets = itertools.count()
        self._queue: list[bytes] = []
        self._queued_bytes = 0
        self._has_output = asyncio.Event()  # set once there is something to send
        self._incoming: InboundConnection | None = None
        self._outgoing: OutboundConnection | None = None
        self._ack_timer: asyncio.TimerHandle | None = None  # while an acknowledgement is awaited
        self._heard_at_s = 0.0
        self._is_frame_scheduled = False
        self._unreachable = False  # messages are dropped at once
        self._is_logged_as_down = False
        # Set if the peer has connected to this node since the latest attempt to connect to it.
        self._peer_connected = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self.messages_sent = 0
        self.bytes_sent = 0
        self.frames_sent = 0
        self.messages_received = 0
        self.queue_dropped = 0

    def start(
        self,
        receive: MessageHandler,
        on_error: Callable[[BaseException], None],
        *,
        connect_now: bool = True,
    ) -> None:
        """Start the task that connects to the peer and reconnects until ``stop`` is called.

        Unless ``connect_now`` is set, it connects only when the first message is sent. ``receive``
        gets the peer's messages, and ``on_error`` gets any unexpected exception.
        """
        self._receive = receive

        def ended(task: asyncio.Task[None]) -> None:
            if not task.cancelled() and (error := task.exception()) is not None:
                on_error(error)

        connection = self._maintain_connection(connect_now)
        self._task = asyncio.create_task(connection, name=f"link to {self.peer}")
        self._task.add_done_callback(ended)

    async def stop(self) -> None:
        if self._incoming is not None:
            self._incoming.transport.abort()
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task

    def set_inbound_connection(self, incoming: InboundConnection) -> None:
        if self._incoming is not None:
            self._incoming.transport.abort()
        self._incoming = incoming
        self._peer_connected.set()
        self._resume_queueing()

    def send(self, message: bytes) -> None:
        """Queue a message for the peer without blocking.

        The message is dropped if the peer is unreachable, the queue is full, or a fault loses it.
        """
        if self.outbound.fault is None:
            self._enqueue(message)
        else:
            _apply_link_fault(self._outbound_queue, self._enqueue, message, len(message))
            if self._unreachable:
                self.queue_dropped += self._outbound_queue.clear()

    def flush(self) -> None:
        """Write the queued messages to the connection now, as far as it accepts them."""
        outgoing = self._outgoing
        while self._queue and self.connected:
            assert outgoing is not None, "a connected link has a connection"
            if not outgoing.is_writable:
                return
            self._write_frame(outgoing)
        while outgoing is not None and outgoing.is_writable and self.connected:
            frame = self.forwarding.take()
            if frame is None:
                return
            outgoing.write(frame)

    def send_forwarded(self, forwarded: peer_pb2.Forwarded) -> int:
        """Queue a forwarded operation or its result; return its ticket in ``forwarding``.

        It waits for the protocol's messages, and for a connection if there is none. Link faults
        may lose or delay it, but never duplicate it: it would be executed twice.
        """
        self.update_faults()
        ticket = next(self._tickets)
        frame = peer_pb2.Batch(forwarded=forwarded).SerializeToString()
        _apply_loss_and_delay(self.outbound, partial(self._enqueue_forwarded, ticket), frame)
        return ticket

    def deliver_forwarded(self, forwarded: peer_pb2.Forwarded) -> None:
        _apply_loss_and_delay(self.inbound, self.on_forwarded, forwarded)

    def deliver_inbound(self, messages: Iterable[bytes]) -> None:
        """Parse the peer's messages and deliver them to the node, applying any link fault.

        Raises DecodeError for a message that the backend cannot parse. The messages before it have
        then been delivered already.
        """
        self.update_faults()
        self._heard_at_s = time.monotonic()
        self._resume_queueing()
        for data in messages:
            message = self._parse(data)
            self.messages_received += 1
            if self.inbound.fault is None:
                self._receive(self.peer, message)
            else:
                deliver = partial(self._receive, self.peer)
                _apply_link_fault(self._inbound_queue, deliver, message, len(data))

    def set_faults(self, outbound: MessageFault | None, inbound: MessageFault | None) -> None:
        """Replace the link's faults, from the next message on; None means no fault.

        A partition (total outbound loss) also drops the messages queued for the next frame.
        Messages delayed by an earlier fault still arrive when they are due.
        """
        self.outbound.fault = outbound
        self.inbound.fault = inbound
        self._reporter.update(outbound, inbound)
        if outbound is not None and outbound.loss >= 1:
            self.outbound.dropped += len(self._queue)
            self._clear_queues()

    def status(self) -> control_pb2.LinkStatus:
        """Return the state of the link, and its counters since the node started."""
        return control_pb2.LinkStatus(
            peer=self.peer,
            messages_sent=self.messages_sent,
            bytes_sent=self.bytes_sent,
            frames_sent=self.frames_sent,
            messages_received=self.messages_received,
            outbound_dropped=self.outbound.dropped,
            inbound_dropped=self.inbound.dropped,
            delayed=self.outbound.delayed + self.inbound.delayed,
            queue_dropped=self.queue_dropped + self.forwarding.dropped,
            duplicated=self.outbound.duplicated + self.inbound.duplicated,
            reordered=self.outbound.reordered + self.inbound.reordered,
            throttled=self.outbound.throttled + self.inbound.throttled,
            connected=self.connected,
        )

    def _enqueue(self, message: bytes) -> None:
        if self._unreachable or self._queued_bytes + len(message) > QUEUE_BYTES_MAX:
            self.queue_dropped += 1
            return
        self._queue.append(message)
        self._queued_bytes += len(message)
        self._schedule_frame()

    def _enqueue_forwarded(self, ticket: int, frame: bytes) -> None:
        self.forwarding.add(ticket, frame)
        self._schedule_frame()

    def _schedule_frame(self) -> None:
        self._has_output.set()
        if not self._is_frame_scheduled:
            self._is_frame_scheduled = True
            asyncio.get_running_loop().call_soon(self._flush_scheduled)

    def _flush_scheduled(self) -> None:
        self._is_frame_scheduled = False
        self.flush()

    def _clear_queues(self) -> None:
        self._queue.clear()
        self._queued_bytes = 0

    def _dequeue_frame(self) -> list[bytes]:
        """Dequeue the messages of the next frame."""
        if self._queued_bytes <= FRAME_BYTES:
            frame = self._queue
            self._queue = []
            self._queued_bytes = 0
        else:
            size, count = len(self._queue[0]), 1
            while count < len(self._queue) and size + len(self._queue[count]) <= FRAME_BYTES:
                size += len(self._queue[count])
                count += 1
            frame = self._queue[:count]
            del self._queue[:count]
            self._queued_bytes -= size
        return frame

    async def _maintain_connection(self, connect_now: bool) -> None:
        if not connect_now:
            await self._has_output.wait()
        loop = asyncio.get_running_loop()
        while True:
            self._peer_connected.clear()
            try:
                async with asyncio.timeout(CONNECT_TIMEOUT_SECONDS):
                    transport, outgoing = await loop.create_connection(
                        self._new_connection, *split_address(self._address)
                    )
                transport.get_extra_info("socket").setsockopt(
                    socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, TCP_USER_TIMEOUT_MS
                )
            except OSError as error:
                if isinstance(error, ConnectionError):  # not a timeout
                    self._report_connection(is_open=False)
                self._on_connection_lost(str(error) or "connection timed out")
            else:
                try:
                    # A connection alone proves nothing: the kernel accepts it for a process that is
                    # stopped.
                    if not self.connected:
                        self._expect_ack()
                    reason = await outgoing.ended
                    self._report_connection(is_open=False)
                    self._on_connection_lost(reason)
                finally:
                    transport.abort()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(RETRY_SECONDS):
                    await self._peer_connected.wait()

    def _new_connection(self) -> OutboundConnection:
        def answer_challenge(challenge: bytes) -> None:
            hello = peer_pb2.Hello(sender=self._node, proof=peer_proof(self._secret, challenge))
            outgoing.on_frame = self._on_ack
            outgoing.write(hello.SerializeToString())

        self.forwarding.reset_window()
        outgoing = self._outgoing = OutboundConnection(answer_challenge, self._schedule_frame)
        return outgoing

    def _expect_ack(self) -> None:
        self._cancel_ack_timer()
        self._ack_timer = asyncio.get_running_loop().call_later(
            STALL_SECONDS, self._mark_unreachable, "stalled", "no answer"
        )

    def _write_frame(self, outgoing: OutboundConnection) -> None:
        queued_bytes = self._queued_bytes
        messages = self._dequeue_frame()
        self.frames_sent += 1
        self.messages_sent += len(messages)
        self.bytes_sent += queued_bytes - self._queued_bytes
        batch = peer_pb2.Batch(messages=messages)
        if self._ack_timer is None and time.monotonic() >= self._heard_at_s + SILENCE_SECONDS:
            batch.wants_ack = True
            self.forwarding.expect_ack()
            self._expect_ack()
        outgoing.write(batch.SerializeToString())

    def _on_ack(self, refusal: bytes) -> None:
        """Handle the answer to the handshake or a frame: empty, or the peer's error."""
        if refusal:
            raise ConnectionError(refusal.decode(errors="replace"))
        self.forwarding.on_ack()
        self._cancel_ack_timer()
        self._heard_at_s = time.monotonic()
        if self._is_logged_as_down:
            log.info("link=up peer=%s", self.peer)
        self._is_logged_as_down = False
        self._unreachable = False
        self.connected = True
        self._report_connection(is_open=True)
        self.flush()

    def _report_connection(self, *, is_open: bool) -> None:
        self._reporter.is_open = is_open
        self._reporter.update(self.outbound.fault, self.inbound.fault)

    def _cancel_ack_timer(self) -> None:
        if self._ack_timer is not None:
            self._ack_timer.cancel()
            self._ack_timer = None

    def _on_connection_lost(self, reason: str) -> None:
        self._cancel_ack_timer()
        if self._peer_connected.is_set():
            # The failure may be that of the peer's previous process. The next attempt decides.
            self.connected = False
        else:
            self._mark_unreachable("down", reason)

    def _resume_queueing(self) -> None:
        """Keep messages for a peer that was heard, until its connection fails or stalls again."""
        if not self._unreachable:
            return
        self._unreachable = False
        if self._ack_timer is not None:
            # The timer has expired if the connection is stalled.
            self._expect_ack()

    def _mark_unreachable(self, state: str, reason: str) -> None:
        if not self._is_logged_as_down:
            log.info("link=%s peer=%s detail=%r", state, self.peer, reason)
        self._is_logged_as_down = True
        self._unreachable = True
        self.connected = False
        # Queued messages would be stale by then.
        self.queue_dropped += len(self._queue) + self._outbound_queue.clear()
        self._clear_queues()


def _call_at(when_ns: int, call: Callable[[], None]) -> None:
    asyncio.get_running_loop().call_at(when_ns / 1e9, call)


def _call_after(delay_ns: int, call: Callable[[], None]) -> None:
    if delay_ns:
        asyncio.get_running_loop().call_later(delay_ns / 1e9, call)
    else:
        call()


def _apply_link_fault(
    queue: SendQueue, deliver: Callable[[_T], None], message: _T, size: int
) -> None:
    if queue.must_wait(size, time.monotonic_ns()):
        queue.add(size, partial(_transmit, queue.injector, deliver, message, 0))
    else:
        _transmit(queue.injector, deliver, message, size)


def _transmit(
    injector: LinkFaultInjector, deliver: Callable[[_T], None], message: _T, size: int
) -> None:
    """Pass ``message`` to ``deliver`` as the link's fault dictates: late, twice or never."""
    now_ns = time.monotonic_ns()  # the clock of the loop
    for delay_ns in injector.delays_ns(size, now_ns):
        if delay_ns == 0:
            deliver(message)
        else:
            injector.in_flight += 1
            # Reuse the same clock reading, so that throttled messages stay in order.
            due_s = (now_ns + delay_ns) / 1e9
            asyncio.get_running_loop().call_at(due_s, _deliver_delayed, injector, deliver, message)


def _apply_loss_and_delay(
    injector: LinkFaultInjector, deliver: Callable[[_T], None], message: _T
) -> None:
    """Pass ``message`` to ``deliver`` now, late or never, but not twice."""
    delay_ns = injector.delay_ns()
    if delay_ns == 0:
        deliver(message)
    elif delay_ns is not None:
        injector.in_flight += 1
        loop = asyncio.get_running_loop()
        loop.call_later(delay_ns / 1e9, _deliver_delayed, injector, deliver, message)


def _deliver_delayed(
    injector: LinkFaultInjector, deliver: Callable[[_T], None], message: _T
) -> None:
    injector.in_flight -= 1
    deliver(message)
