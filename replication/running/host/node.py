"""The event loop of a node process, which feeds inputs to the protocol core in batches.

Processing one batch is called a turn. No other code calls the core.

Inputs (peer messages, client operations) wait in a bounded inbox until the next turn, which
processes all messages, and the operations that ``replication.node.admission`` admits. Peers and
clients have separate bounds, so that a flood of operations cannot crowd out the heartbeats.
Operations that a peer has forwarded wait with those of the clients.
"""

import asyncio
import contextlib
import logging
import os
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from time import monotonic_ns, process_time_ns
from typing import Any, Protocol, TypeAlias

import msgspec
from google.protobuf.message import Message

from replication.errors import NotLeader, OperationError, Overloaded, TryAgain
from replication.node.admission import RequestQueue
from replication.node.connections import ConnectionAwareCore
from replication.node.cpu_limit import CpuLimit
from replication.node.draining import DrainingCore
from replication.node.events import event_record
from replication.node.forwarded import ForwardedRequest, ForwardingCore
from replication.protocol import (
    Core,
    Effect,
    Instant,
    NodeId,
    Observe,
    Reply,
    Request,
    RequestBody,
    RequestId,
    Response,
    Send,
)
from replication.running.host import log_files
from replication.running.host.clock import NodeClock
from replication.running.host.effects import DiskThread, EffectExecutor
from replication.running.host.links import Link
from replication.running.host.progress import ProgressLog, VersionLog
from replication.running.host.store import Store
from replication.running.host.turns import TurnScheduler
from replication.v1 import event_pb2, storage_pb2

log = logging.getLogger("replication.running.host")

DEFAULT_TIMEOUT_NS = 10_000_000_000  # for operations without a deadline
REQUESTS_MAX = 8192  # accepted and not yet answered; bounds memory (admission bounds the wait)
# Limit on peer messages waiting for the next turn plus effects waiting for the disk; beyond it
# messages are dropped. Effects count because a stalled disk would otherwise exhaust memory.
MESSAGES_MAX = 16384
STATUS_POLL_SECONDS = 0.2  # between checks of the status and of the store's size
IDLE_POLLS = 15  # after so many in a row without a write, the store counts as idle

# State transitions of the node. Per-key events go to the history, not to the log.
_LOGGED_EVENTS = frozenset(
    (
        *("node_started", "role_changed", "log_truncated", "peer_suspected", "peer_trusted"),
        *("link_faults_changed", "node_stopping"),
        *("replication_changed", "acknowledgement_changed"),
    )
)
# The latest event of each of these kinds describes the node's state, however old it is.
_STATE_EVENT_MARKERS = tuple(
    b'"event":"%s"' % name for name in (b"node_started", b"role_changed", b"link_faults_changed")
)


class EventLog:
    """Appends a node's events to ``events.jsonl``; earlier events stay across restarts.

    One line is one event:
    ``{"t": 123, "node": "n1", "event": "role_changed", "role": "leader", "term": 7, ...}``, where
    ``t`` is the node's monotonic clock in nanoseconds (on one machine all nodes share it) and the
    other fields are those of ``replication.node.events``.

    The oldest events are dropped when the file grows too large (``log_files``), and so are events
    that cannot be written. That does not apply if the log ``is_required``: a measured run must fail
    rather than compute its metrics from a part of them.
    """

    def __init__(self, path: Path, node: str, *, is_required: bool) -> None:
        self._path = path
        self._node = node
        self._is_required = is_required
        self._is_failing = False
        flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC
        self._fd = os.open(path, flags, 0o644)
        self._lines: list[bytes] = []

    def add(self, event: event_pb2.Event) -> tuple[str, dict[str, Any]]:
        """Buffer an event until ``flush``; return its name and fields."""
        name, fields = event_record(event)
        record = {"t": event.monotonic_ns, "node": self._node, "event": name, **fields}
        self._lines.append(msgspec.json.encode(record))
        return name, fields

    def flush(self) -> None:
        """Write the buffered events, so that they survive a kill of the process."""
        if not self._lines:
            return
        data, self._lines = b"\n".join(self._lines) + b"\n", []
        if self._is_failing:
            # The file may end in the middle of a line.
            data = b"\n" + data
        try:
            while data:
                data = data[os.write(self._fd, data) :]
        except OSError as error:
            if self._is_required:
                raise
            if not self._is_failing:
                log.warning("events=dropped detail=%r", str(error))
        self._is_failing = bool(data)
        if not self._is_required and os.lseek(self._fd, 0, os.SEEK_END) > log_files.LOG_BYTES_MAX:
            with contextlib.suppress(OSError):
                log_files.trim_log(self._path, _STATE_EVENT_MARKERS)

    def close(self) -> None:
        self.flush()
        os.close(self._fd)


class ResultSink(Protocol):
    """Receives the result of an operation."""

    def complete(self, token: int, result: Response | OperationError) -> None:
        """Receive an operation's result. ``token`` is the value given to ``HostNode.submit``."""


class OperationSource(ResultSink, Protocol):
    """A stream of operations, which are validated only once they are admitted."""

    def unpack(
        self, operation: storage_pb2.PipelineOperation, deadline_ns: int
    ) -> RequestBody | None:
        """Return the request of ``operation``. If it is invalid, answer it and return None."""


# The receiver of the result, its token, the operation, and ``unpack`` if it is from a stream.
_Waiting: TypeAlias = tuple[ResultSink, int, Any, Callable[[Any, int], RequestBody | None] | None]


class HostNode:
    """Drives one protocol core on one event loop: its inputs, its timer and its effects."""

    def __init__(
        self,
        core: Core,
        store: Store,
        links: dict[NodeId, Link],
        events: EventLog,
        *,
        sync_writes: bool,
        progress: ProgressLog | None = None,
        versions: VersionLog | None = None,
        client_addresses: Mapping[NodeId, str] | None = None,
        wall_correction_ns: int = 0,
        cancels_requests: bool = True,
    ) -> None:
        """Wrap a core that has not been started yet. Requires a running event loop.

        ``client_addresses`` has the host:port of each node, which is added to NotLeader errors.
        If ``cancels_requests`` is false, the timeout of a request begins when the node reads it, so
        the node also serves the requests whose clients have given up during a pause.
        """
        self.core = core  # read-only for other classes
        self.store = store
        self.links = links
        self._events = events
        self._progress = progress
        self._versions = versions
        self._client_addresses = client_addresses or {}
        self._cancels_requests = cancels_requests
        self.clock = NodeClock(wall_correction_ns)
        # It is called before each input, and applies the faults that have changed (``faults``).
        self.update_faults: Callable[[], None] = lambda: None
        self._loop = asyncio.get_running_loop()
        self._forwarding = core if isinstance(core, ForwardingCore) else None
        self._messages: list[tuple[NodeId, Message, int]] = []  # with the time of arrival
        self._requests: RequestQueue[_Waiting | ForwardedRequest] = RequestQueue()
        self._dequeued = 0  # operations that have left that queue
        self._turn_ended = asyncio.Event()
        self._sinks: dict[RequestId, tuple[ResultSink, int]] = {}
        self._next_id: RequestId = 1
        self.turns = TurnScheduler(self._run_turn)
        self._dropping = False  # messages were dropped since the disk was last idle
        self._halted = False
        self._timer: asyncio.TimerHandle | None = None
        self._timer_ns = 0  # when the armed timer fires
        self._last_sent: tuple[Message | None, bytes] = (None, b"")
        self._status_due = False
        self._polled_batch = 0
        self._polls_without_write = 0
        self._stopping = False
        self.failed: asyncio.Future[BaseException] = self._loop.create_future()
        self.serving = False
        self.leader: NodeId = ""  # the one that the core last reported
        self.serving_changed = asyncio.Event()
        self.inbox_refused = 0
        self.disk = DiskThread(store, self._loop, self._on_synced, self.fail)
        self.executor = EffectExecutor(store, self, self.disk if sync_writes else None)
        if isinstance(core, ConnectionAwareCore):
            for peer, link in links.items():
                link.on_connection_changed = partial(self._on_connection_changed, core, peer)

    @property
    def inbox_length(self) -> int:
        return len(self._messages) + len(self._requests)

    @property
    def in_flight(self) -> int:
        return len(self._sinks) + len(self._requests)

    def start(self, started: event_pb2.Event) -> None:
        """Start the core from the stored state; ``started`` is this process's first event."""
        try:
            self.executor.perform([Observe(started)])
            self.update_faults()
            self.executor.perform(self.core.start(self.clock.now(), self.store))
            self._end_turn()
            self._poll_status_and_compaction()
        except Exception as error:
            self.fail(error)

    def limit_cpu(self, share: float) -> None:
        """From now on, delay turns so that the process uses at most ``share`` of one core."""
        self._requests.cpu_share = share
        if share < 1:
            self.turns.cpu_limit = CpuLimit(share, monotonic_ns(), process_time_ns())

    def now_ns(self) -> int:
        """Return the node's monotonic time in ns, the clock on which deadlines are given."""
        return self.clock.monotonic_ns()

    def submit(
        self,
        sink: ResultSink,
        token: int,
        body: RequestBody,
        deadline_ns: int,
    ) -> None:
        """Queue a validated client operation for the core; ``sink`` gets its result later.

        Raises Overloaded if too many operations are in flight or the node is stopping.
        """
        if not self._room():
            self.inbox_refused += 1
            raise self._no_room_error()
        self._requests.add((sink, token, body, None), self.now_ns(), deadline_ns)
        self.turns.schedule()

    def submit_batch(
        self,
        source: OperationSource,
        operations: Sequence[storage_pb2.PipelineOperation],
        since_ns: int,
    ) -> None:
        """Queue the operations of a message. Their results go to ``source``, by their numbers.

        ``since_ns`` is the time at which the client sent them, or else now. Their queueing
        delay counts from then, and so do their timeouts if the node cancels requests.
        """
        timed_ns = since_ns if self._cancels_requests else self.now_ns()
        room, add, unpack = self._room(), self._requests.add, source.unpack
        for operation in operations[:room]:
            timeout_ns = operation.timeout_ms * 1_000_000 or DEFAULT_TIMEOUT_NS
            add((source, operation.number, operation, unpack), since_ns, timed_ns + timeout_ns)
        if excess := operations[room:]:
            self.inbox_refused += len(excess)
            error = self._no_room_error()
            for operation in excess:
                source.complete(operation.number, error)
        if self._requests:
            self.turns.schedule()

    async def wait_for_queued(self) -> None:
        """Wait until the operations that are now in the queue have been started or refused."""
        position = self._dequeued + len(self._requests)
        while self._dequeued < position:
            self._turn_ended.clear()
            await self._turn_ended.wait()

    def _room(self) -> int:
        """Return how many more operations the node accepts."""
        return 0 if self._stopping else max(0, REQUESTS_MAX - self.in_flight)

    def _no_room_error(self) -> Overloaded:
        return TryAgain("the node is stopping", stopping=True) if self._stopping else Overloaded()

    def receive(self, sender: NodeId, message: Message) -> None:
        if len(self._messages) + self.executor.queued_count >= MESSAGES_MAX:
            if not self._dropping:
                self._dropping = True
                log.warning("inbox=full waiting_for_disk=%d", self.executor.queued_count)
            return
        self._messages.append((sender, message, self.now_ns()))
        self.turns.schedule()

    def _on_connection_changed(
        self, core: ConnectionAwareCore, peer: NodeId, is_open: bool
    ) -> None:
        if self._halted:
            return
        try:
            core.on_connection_changed(peer, is_open)
            self._arm_timer()
        except Exception as error:
            self.fail(error)

    def perform(self, effects: list[Effect]) -> None:
        """Perform effects that a core produced on its own, outside of a call from this node.

        Only cores of hosted backends (``HostedCore``) do that.
        """
        self.update_faults()
        if self._halted:
            return
        try:
            self.executor.perform(effects)
            self.executor.commit()
        except Exception as error:
            self.fail(error)

    @property
    def is_drained(self) -> bool:
        """Whether no client or peer waits for the core, after ``begin_drain``."""
        if isinstance(self.core, DrainingCore) and not self.core.is_drained():
            return False
        return not self.in_flight

    def record_stopping_event(self, reason: str) -> None:
        """Log the ``node_stopping`` event at once, without waiting for pending disk syncs."""
        stopping = event_pb2.NodeStopping(reason=reason)
        event = event_pb2.Event(monotonic_ns=self.clock.true_ns(), node_stopping=stopping)
        self.observe(Observe(event))

    def on_clock_changed(self) -> None:
        """Re-arm the timer after a change of the clock's rate."""
        if self._timer is not None and not self._halted:
            self._timer.cancel()
            self._timer = None
            self._arm_timer()

    def begin_drain(self) -> None:
        """Refuse new operations from now on, but let those in flight finish."""
        self._stopping = True
        if isinstance(self.core, DrainingCore) and not self._halted:
            try:
                self.core.begin_drain(self.clock.now())
                self._end_turn()
            except Exception as error:
                self.fail(error)

    def fail(self, error: BaseException) -> None:
        if not self.failed.done():
            self.failed.set_result(error)
        self.halt()

    def close(self) -> None:
        """Stop the timer and the disk thread; the store stays open for its last sync."""
        self.halt()
        self.turns.close()
        self.disk.stop()

    def halt(self) -> None:
        """Stop processing inputs, timers and completed syncs at once, as in a power loss."""
        self._stopping = True
        self._halted = True
        if self._timer is not None:
            self._timer.cancel()

    # ---- turns -----------------------------------------------------------------------------

    def _run_turn(self) -> None:
        """Pass the queued messages and requests to the core, and perform its effects.

        Messages come first. A request that fails admission control is refused without reaching the
        core. All inputs of a turn get the same instant, as in the simulator.
        """
        self.update_faults()
        if self._halted:
            return
        self._dropping = self._dropping and self.executor.queued_count > 0
        core, perform, now = self.core, self.executor.perform, self.clock.now()
        messages, self._messages = self._messages, []
        try:
            for sender, message, arrived_ns in messages:
                perform(core.receive(now, sender, message))
                if self._forwarding is not None:
                    self._queue_forwarded(self._forwarding, arrived_ns)
            self._submit_requests(now)
            if self.turns.cpu_limit is not None and self._timer is None:
                self._wake_if_due()
            self._end_turn()
        except Exception as error:
            self.fail(error)
        self._turn_ended.set()
        if self._requests:
            self.turns.schedule()

    def _queue_forwarded(self, core: ForwardingCore, arrived_ns: int) -> None:
        for request in core.take_forwarded():
            if self.in_flight < REQUESTS_MAX:
                self._requests.add(request, arrived_ns, arrived_ns + request.timeout_ns)
            else:
                self.inbox_refused += 1
                core.refuse_forwarded(request, Overloaded())

    def _submit_requests(self, now: Instant) -> None:
        decisions = self._requests.take_turn(self.clock.monotonic_ns, process_time_ns())
        for waiting, deadline_ns, refusal in decisions:
            self._dequeued += 1
            if isinstance(waiting, ForwardedRequest):
                assert self._forwarding is not None, "the request was taken from this core"
                if refusal is None:
                    self._forwarding.start_forwarded(now, waiting, deadline_ns)
                else:
                    self.inbox_refused += 1
                    self._forwarding.refuse_forwarded(waiting, refusal)
                continue
            sink, token, operation, unpack = waiting
            if refusal is not None:
                self.inbox_refused += 1
                sink.complete(token, refusal)
                continue
            body = operation if unpack is None else unpack(operation, deadline_ns)
            if body is None:
                continue
            request_id = self._next_id
            self._next_id = request_id + 1
            self._sinks[request_id] = sink, token
            if effects := self.core.submit(now, request_id, Request(body, deadline_ns)):
                self.executor.perform(effects)

    def _on_timer(self) -> None:
        self._timer = None
        self.update_faults()
        if self._halted:
            return
        if self.turns.cpu_limit is not None:
            # The timer waits for the next turn, as in the simulator. Otherwise timeouts could use
            # up the whole share, and starve the messages that would prevent them.
            self.turns.schedule()
            return
        try:
            self._wake_if_due()
            self._end_turn()
        except Exception as error:
            self.fail(error)

    def _wake_if_due(self) -> None:
        now = self.clock.now()
        wake_at = self.core.wake_at()
        if wake_at is not None and wake_at <= now.monotonic_ns:
            self.executor.perform(self.core.wake(now))

    def _end_turn(self) -> None:
        effects = self.core.flush(self.clock.now())
        if self._versions is not None:
            self._versions.flush()
        self.executor.perform(effects)
        self.executor.commit()
        if self._progress is not None:
            self._progress.end_turn(self.executor)
        self._arm_timer()
        if self._status_due:
            self._check_status()

    def _arm_timer(self) -> None:
        wake_at = self.core.wake_at()
        if wake_at is None or (self._timer is not None and self._timer_ns <= wake_at):
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer_ns = wake_at
        # Event loops round to whole milliseconds: round up, or the timer would spin until due.
        delay_ms = self.clock.delay_ns(wake_at) // 1_000_000 + 1
        self._timer = self._loop.call_later(delay_ms / 1000, self._on_timer)

    def _on_synced(self, sequence: int) -> None:
        self.update_faults()
        if self._halted:
            return
        try:
            self.executor.on_synced(sequence)
            if self._status_due:
                self._check_status()
        except Exception as error:
            self.fail(error)

    def _check_status(self) -> None:
        self._status_due = False
        status = self.core.status()
        serving, self.leader = status.serving, status.leader
        if serving != self.serving:
            self.serving = serving
            log.info("serving=%s", str(serving).lower())
            self.serving_changed.set()

    def _poll_status_and_compaction(self) -> None:
        if self._halted:
            return
        try:
            # Most status changes come with an event and are seen at once; this poll finds the rest.
            self._check_status()
            self._compact_if_due()
        except Exception as error:
            self.fail(error)
        self._loop.call_later(STATUS_POLL_SECONDS, self._poll_status_and_compaction)

    def _compact_if_due(self) -> None:
        store = self.store
        self._polls_without_write += 1
        if store.appended != self._polled_batch:
            self._polled_batch, self._polls_without_write = store.appended, 0
        is_idle = self._polls_without_write >= IDLE_POLLS
        is_due = store.compaction_due or (is_idle and store.idle_compaction_due)
        if is_due and store.begin_compaction():
            self.disk.request_compaction()

    # ---- called by the effect executor -----------------------------------------------------

    def send(self, effect: Send) -> None:
        """Send a core's message to a peer. A message for several peers is serialised once.

        A message to a member without a known address is dropped, as if the link were down.
        """
        link = self.links.get(effect.to)
        if link is None:
            return
        message, data = self._last_sent
        if message is not effect.message:
            data = effect.message.SerializeToString()
            self._last_sent = (effect.message, data)
        link.send(data)

    def flush_events(self) -> None:
        self._events.flush()

    def flush_links(self) -> None:
        for link in self.links.values():
            link.flush()

    def reply(self, effect: Reply) -> None:
        waiting = self._sinks.pop(effect.request_id, None)
        assert waiting is not None, f"request {effect.request_id} was answered twice"
        sink, token = waiting
        result = effect.result
        if isinstance(result, NotLeader) and (address := self._client_addresses.get(result.leader)):
            result = NotLeader(result.leader, result.term, result.first_key, address)
        sink.complete(token, result)

    def observe(self, effect: Observe) -> None:
        name, fields = self._events.add(effect.event)
        # Events about one key can be as frequent as writes, and change no status.
        if "key" in fields:
            return
        self._events.flush()
        self._status_due = True
        if name in _LOGGED_EVENTS:
            details = " ".join(f"{field}={value}" for field, value in fields.items())
            log.info("event=%s %s", name, details)
