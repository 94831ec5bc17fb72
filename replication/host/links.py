"""Peer connections: one frame is in flight, and messages queued meanwhile form the next.

``protos/replication/v1/peer.proto`` defines the wire format.

A link never blocks the node and never keeps a message for long: messages that the peer does not
accept in time are dropped and counted, as the protocols allow. It retries forever: a peer that
comes back is reconnected within about a tenth of a second.
"""

import asyncio
import contextlib
import hmac
import logging
import socket
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from random import Random
from typing import TypeVar

from google.protobuf.message import DecodeError, Message

from replication.host.config import MESSAGE_BYTES_MAX, host_and_port
from replication.host.effects import Performer
from replication.node.link_faults import Fault, Gate
from replication.v1 import control_pb2, peer_pb2

log = logging.getLogger("replication.host")

FRAME_BYTES = 1024 * 1024  # size limit of a frame; a larger message is sent alone
HELLO_BYTES_MAX = 1024  # frame size limit before authentication
QUEUE_BYTES_MAX = 16 * 1024 * 1024
HELLO_SECONDS = 5.0  # a connection that sends no hello within this time is closed
PROBES_MAX = 10_000
PROBE_INTERVAL_S = 0.02  # mean interval between a node's probes
RETRY_SECONDS = 0.08  # between attempts to connect
CONNECT_TIMEOUT_SECONDS = 1.0
STALL_SECONDS = 0.5  # without an answer for this long the peer counts as unreachable
VANISHED_MS = 20_000  # TCP_USER_TIMEOUT: reconnect if the peer's machine is silent this long

_T = TypeVar("_T")
Receive = Callable[[str, Message], None]  # called with the sender and its message


class _Connection(asyncio.Protocol):
    """One end of a connection: splits the byte stream into length-prefixed frames."""

    transport: asyncio.Transport

    def __init__(self, take: Callable[[bytes], None]) -> None:
        """The callback gets each frame, and raises DecodeError or ConnectionError to disconnect."""
        self.take = take
        self.bytes_max = HELLO_BYTES_MAX  # of a frame
        self.ended: asyncio.Future[str] = asyncio.get_running_loop().create_future()  # the reason
        self._data = bytearray()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport  # type: ignore[assignment]  # uvloop's is no asyncio subclass

    def connection_lost(self, error: Exception | None) -> None:
        self.end(str(error or "the peer closed the connection"))

    def data_received(self, data: bytes) -> None:
        self._data += data
        try:
            while len(self._data) >= 4 and not self.ended.done():
                size = int.from_bytes(self._data[:4], "big")
                if size > self.bytes_max:
                    reason = f"frame of {size} bytes exceeds the limit of {self.bytes_max}"
                    raise ConnectionError(reason)
                if len(self._data) < 4 + size:
                    break
                frame = bytes(self._data[4 : 4 + size])
                del self._data[: 4 + size]
                self.take(frame)
        except DecodeError:
            self.end("cannot decode the message for this backend")
        except ConnectionError as error:
            self.end(str(error))

    def write(self, frame: bytes) -> None:
        if not self.transport.is_closing():  # uvloop would raise; connection_lost is on its way
            self.transport.write(len(frame).to_bytes(4, "big") + frame)

    def end(self, reason: str) -> None:
        if not self.ended.done():
            self.ended.set_result(reason)


class Incoming(_Connection):
    """An inbound connection: checks the peer's secret, then passes its frames to its link."""

    def __init__(self, links: Mapping[str, "Link"], secret: str) -> None:
        super().__init__(self._take_hello)
        self._links = links
        self._secret = secret.encode()
        loop = asyncio.get_running_loop()
        self._hurry = loop.call_later(HELLO_SECONDS, self.end, "handshake timed out")

    def _take_hello(self, frame: bytes) -> None:
        hello = peer_pb2.Hello.FromString(frame)
        if not hmac.compare_digest(hello.secret.encode(), self._secret):
            raise ConnectionError("wrong cluster secret")
        if hello.sender not in self._links:
            raise ConnectionError(f"{hello.sender!r} is not a peer of this node")
        self._link = self._links[hello.sender]
        self._hurry.cancel()
        self._link.called(self)
        self.take = self._take_batch
        self.bytes_max = MESSAGE_BYTES_MAX
        self.write(b"")

    def _take_batch(self, frame: bytes) -> None:
        batch = peer_pb2.Batch.FromString(frame)
        self._link.take(batch.messages, batch.probes)
        self.write(b"")

    def end(self, reason: str) -> None:
        """Send the reason to the peer, if it is still connected, and close the connection."""
        self._hurry.cancel()
        super().end(reason)
        if not self.transport.is_closing():
            self.write(reason.encode())
            self.transport.close()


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
        """Make the link; ``start`` connects it. ``parse`` raises DecodeError."""
        self.peer = peer
        self.connected = False  # the peer accepts messages, as far as this node knows
        self._hello = peer_pb2.Hello(sender=node, secret=secret)
        self._address = address
        self._parse = parse
        self._receive: Receive = lambda _sender, _message: None
        self.probes: deque[peer_pb2.Probe] = deque(maxlen=PROBES_MAX)  # the latest received
        self.outbound = Gate(rng)
        self.inbound = Gate(rng)
        self._queue: list[bytes] = []
        self._queued_bytes = 0
        self._own_probes: list[peer_pb2.Probe] = []  # go with the next frame
        self._wanted = asyncio.Event()  # set once there is something to send
        self._incoming: Incoming | None = None
        self._outgoing: _Connection | None = None
        self._frame: list[bytes] = []  # sent and not yet acknowledged
        self._free = False  # the peer has acknowledged every frame
        self._patience: asyncio.TimerHandle | None = None  # acknowledgement timeout
        self._planned = False  # the next frame is scheduled
        self._unreachable = False  # messages are dropped at once
        self._task: asyncio.Task[None] | None = None
        self.messages_sent = 0
        self.bytes_sent = 0
        self.frames_sent = 0
        self.messages_received = 0
        self.queue_dropped = 0

    def start(
        self, receive: Receive, failed: Callable[[BaseException], None], *, at_once: bool = True
    ) -> None:
        """Connect now or on the first message, and stay connected until ``stop``.

        ``receive`` gets the peer's messages; the other callback gets any unexpected error.
        """
        self._receive = receive

        def ended(task: asyncio.Task[None]) -> None:
            if not task.cancelled() and (error := task.exception()) is not None:
                failed(error)

        self._task = asyncio.create_task(self._run(at_once), name=f"link to {self.peer}")
        self._task.add_done_callback(ended)

    async def stop(self) -> None:
        if self._incoming is not None:
            self._incoming.transport.abort()
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task

    def called(self, incoming: Incoming) -> None:
        """Register the peer's new inbound connection and abort its previous one."""
        if self._incoming is not None:
            self._incoming.transport.abort()
        self._incoming = incoming

    def send(self, message: bytes) -> None:
        """Queue a message for the next frame, or drop it. Never blocks."""
        if self.outbound.fault is None:
            self._enqueue(message)
        else:
            _pass(self.outbound, self._enqueue, message, len(message))

    def send_probe(self, probe: peer_pb2.Probe) -> None:
        """Send a probe with the next frame, after the link's fixed delay (between regions)."""
        distance_ns = 0 if self.outbound.fault is None else self.outbound.fault.delay_ns
        if distance_ns:
            asyncio.get_running_loop().call_later(distance_ns / 1e9, self._enqueue_probe, probe)
        else:
            self._enqueue_probe(probe)

    def take(self, messages: Iterable[bytes], probes: Iterable[peer_pb2.Probe] = ()) -> None:
        """Deliver the peer's messages, subject to the inbound fault.

        Raises DecodeError on a message that is not this backend's; earlier ones stay delivered.
        """
        for probe in probes:
            # Timestamp the probe after the callbacks already queued on the event loop.
            asyncio.get_running_loop().call_soon(self._probed, probe)
        for data in messages:
            message = self._parse(data)
            self.messages_received += 1
            if self.inbound.fault is None:
                self._receive(self.peer, message)
            else:
                _pass(self.inbound, partial(self._receive, self.peer), message, len(data))

    def set_faults(self, outbound: Fault | None, inbound: Fault | None) -> None:
        """Replace the link's faults, from the next message on; None means no fault.

        A partition (total outbound loss) also drops the messages queued for the next frame.
        Messages delayed by an earlier fault still arrive when they are due.
        """
        self.outbound.fault = outbound
        self.inbound.fault = inbound
        if outbound is not None and outbound.loss >= 1:
            self.outbound.dropped += len(self._queue)
            self._clear()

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
            queue_dropped=self.queue_dropped,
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
        self._plan_frame()

    def _enqueue_probe(self, probe: peer_pb2.Probe) -> None:
        if not self._unreachable:
            self._own_probes.append(probe)
            self._plan_frame()

    def _plan_frame(self) -> None:
        """Send a frame after this turn, or when the previous frame is acknowledged."""
        self._wanted.set()
        if self._free and not self._planned:
            self._planned = True
            asyncio.get_running_loop().call_soon(self._send_frame)

    def _clear(self) -> None:
        self._queue.clear()
        self._own_probes.clear()
        self._queued_bytes = 0

    def _next_frame(self) -> list[bytes]:
        """Dequeue the messages of the next frame; empty if the frame carries only probes."""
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

    async def _run(self, at_once: bool) -> None:
        if not at_once:
            await self._wanted.wait()
        loop = asyncio.get_running_loop()
        while True:
            try:
                async with asyncio.timeout(CONNECT_TIMEOUT_SECONDS):
                    transport, self._outgoing = await loop.create_connection(
                        partial(_Connection, self._take_answer), *host_and_port(self._address)
                    )
                transport.get_extra_info("socket").setsockopt(
                    socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, VANISHED_MS
                )
            except OSError as error:
                self._lost(str(error) or "connection timed out")
            else:
                try:
                    # A connection alone proves nothing: the kernel accepts it for a process that is
                    # stopped.
                    self._ask(self._hello)
                    self._lost(await self._outgoing.ended)
                finally:
                    transport.abort()
            await asyncio.sleep(RETRY_SECONDS)

    def _ask(self, frame: Message) -> None:
        assert self._outgoing is not None
        self._free = False
        loop = asyncio.get_running_loop()
        self._patience = loop.call_later(STALL_SECONDS, self._leave, "stalled", "no answer")
        self._outgoing.write(frame.SerializeToString())

    def _send_frame(self) -> None:
        self._planned = False
        if self._free and (self._queue or self._own_probes):
            self._frame = self._next_frame()
            probes, self._own_probes = self._own_probes, []
            for probe in probes:
                probe.sent_ns = time.monotonic_ns()
            self._ask(peer_pb2.Batch(messages=self._frame, probes=probes))

    def _take_answer(self, refusal: bytes) -> None:
        """Handle the peer's reply to the hello or the last frame: empty, or an error message."""
        if refusal:
            raise ConnectionError(refusal.decode(errors="replace"))
        assert self._patience is not None
        self._patience.cancel()
        if self._frame:
            self.frames_sent += 1
            self.messages_sent += len(self._frame)
            self.bytes_sent += sum(map(len, self._frame))
            self._frame = []
        if self._unreachable:
            log.info("link=up peer=%s", self.peer)
        self._unreachable = False
        self.connected = self._free = True
        self._send_frame()

    def _probed(self, probe: peer_pb2.Probe) -> None:
        probe.taken_ns = time.monotonic_ns()
        self.probes.append(probe)

    def _lost(self, reason: str) -> None:
        if self._patience is not None:
            self._patience.cancel()
        self._free = False
        self.queue_dropped += len(self._frame)
        self._frame = []
        self._leave("down", reason)

    def _leave(self, state: str, reason: str) -> None:
        """Drop messages from now on, until the peer answers."""
        if not self._unreachable:
            log.info("link=%s peer=%s detail=%r", state, self.peer, reason)
        self._unreachable = True
        self.connected = False
        # Queued messages would be stale by then.
        self.queue_dropped += len(self._queue)
        self._clear()


async def send_probes(performer: Performer, links: Sequence[Link]) -> None:
    """Send probes to random peers until cancelled (see ``replication.history.delays``).

    A probe waits wherever a core's message would: for unsynced writes, for its frame, on the
    connection, and for the receiver's event loop. So measuring these delays costs nothing per
    message or operation. Probes use the machine's clock and ignore clock faults.
    """
    rng = Random()
    while links:
        await asyncio.sleep(rng.uniform(0, 2 * PROBE_INTERVAL_S))
        begin_ns, end_ns = performer.last_sync
        probe = peer_pb2.Probe(
            decided_ns=time.monotonic_ns(), sync_begin_ns=begin_ns, sync_end_ns=end_ns
        )
        performer.after_writes(partial(_send, rng.choice(links), probe))


def _send(link: Link, probe: peer_pb2.Probe) -> None:
    probe.left_ns = time.monotonic_ns()
    link.send_probe(probe)


def _pass(gate: Gate, accept: Callable[[_T], None], message: _T, size: int) -> None:
    """Apply a link fault: deliver each surviving copy, now or at its due time."""
    now_ns = time.monotonic_ns()  # the clock of the loop
    for delay_ns in gate.delays_ns(size, now_ns):
        if delay_ns == 0:
            accept(message)
        else:
            gate.in_flight += 1
            # Reuse the same clock reading, so that throttled messages stay in order.
            due_s = (now_ns + delay_ns) / 1e9
            asyncio.get_running_loop().call_at(due_s, _arrive, gate, accept, message)


def _arrive(gate: Gate, accept: Callable[[_T], None], message: _T) -> None:
    gate.in_flight -= 1
    accept(message)
