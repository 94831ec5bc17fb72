"""The event loop of a node: the only code that calls the core, one batch of inputs per turn.

Inputs (peer messages, client operations) wait in a bounded inbox until the next turn, which
processes all of them. Peers and clients have separate bounds, so that a flood of operations cannot
crowd out the cluster's heartbeats.
"""

import asyncio
import json
import logging
import os
from pathlib import Path
from typing import Any, Protocol

from google.protobuf.message import Message

from replication.errors import OperationError, Overloaded
from replication.host.clock import NodeClock
from replication.host.effects import DiskThread, Performer
from replication.host.links import Link
from replication.host.progress import ProgressLog
from replication.host.store import Store
from replication.node.admission import refusal
from replication.node.events import event_record
from replication.protocol import (
    Core,
    Effect,
    NodeId,
    Observe,
    Reply,
    Request,
    RequestBody,
    RequestId,
    Response,
    Send,
)
from replication.v1 import event_pb2

log = logging.getLogger("replication.host")

REQUESTS_MAX = 8192  # accepted and not yet answered; bounds memory (admission bounds the wait)
# Limit on peer messages waiting for the next turn plus effects waiting for the disk; beyond it
# messages are dropped. Effects count because a stalled disk would otherwise exhaust memory.
MESSAGES_MAX = 16384
CHECK_SECONDS = 0.2  # between checks of the status and of the store's size

# State transitions of the node. Per-key events go to the history, not to the log.
_LOGGED = frozenset(
    (
        *("node_started", "role_changed", "log_truncated", "peer_suspected", "peer_trusted"),
        *("link_faults_changed", "node_stopping"),
        *("replication_changed", "acknowledgement_changed"),
    )
)


class EventLog:
    """Appends a node's events to ``events.jsonl``; earlier events stay across restarts.

    One line is one event:
    ``{"t": 123, "node": "n1", "event": "role_changed", "role": "leader", "term": 7, ...}``, where
    ``t`` is the node's monotonic clock in nanoseconds (on one machine all nodes share it) and the
    other fields are those of ``replication.node.events``.
    """

    def __init__(self, path: Path, node: str) -> None:
        self._node = node
        flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC
        self._fd = os.open(path, flags, 0o644)

    def add(self, event: event_pb2.Event) -> tuple[str, dict[str, Any]]:
        """Append an event that already has its timestamp; return its name and fields.

        Once this returns, kill -9 does not lose it.
        """
        name, fields = event_record(event)
        record = {"t": event.monotonic_ns, "node": self._node, "event": name, **fields}
        line = json.dumps(record, separators=(",", ":"), ensure_ascii=False) + "\n"
        os.write(self._fd, line.encode())
        return name, fields

    def close(self) -> None:
        os.close(self._fd)


class AnswerSink(Protocol):
    """Receives the result of an operation."""

    def complete(self, token: int, result: Response | OperationError) -> None:
        """Handle the result; ``token`` is the value passed to ``submit``."""


class HostNode:
    """Runs one core: inbox, turns, timer, effects. Everything happens on one event loop."""

    def __init__(
        self,
        core: Core,
        store: Store,
        links: dict[NodeId, Link],
        events: EventLog,
        *,
        synced: bool,
        progress: ProgressLog | None = None,
    ) -> None:
        """Take a core that was not started yet; ``start`` must be called on a running loop."""
        self.core = core  # read-only for other classes
        self.store = store
        self.links = links
        self._events = events
        self._progress = progress
        self.clock = NodeClock()
        self._loop = asyncio.get_running_loop()
        self._messages: list[tuple[NodeId, Message]] = []
        self._submitted: list[tuple[RequestId, Request, int]] = []  # with the start of the wait
        self._sinks: dict[RequestId, tuple[AnswerSink, int]] = {}
        self._next_id: RequestId = 1
        self._turn_due = False
        self._dropping = False  # messages were dropped since the disk was last idle
        self._halted = False
        self._timer: asyncio.TimerHandle | None = None
        self._timer_ns = 0  # when the armed timer fires
        self._last_sent: tuple[Message | None, bytes] = (None, b"")
        self._status_due = False
        self._stopping = False
        self._drained: asyncio.Future[None] = self._loop.create_future()
        self.failed: asyncio.Future[BaseException] = self._loop.create_future()
        self.serving = False
        self.serving_changed = asyncio.Event()
        self.inbox_refused = 0
        self.disk = DiskThread(store, self._loop, self._synced, self.fail)
        self.performer = Performer(store, self, self.disk if synced else None)

    @property
    def inbox_length(self) -> int:
        """Return how many inputs wait for the next turn."""
        return len(self._messages) + len(self._submitted)

    @property
    def in_flight(self) -> int:
        """Return how many operations are accepted and not yet answered."""
        return len(self._sinks)

    def start(self, started: event_pb2.Event) -> None:
        """Start the core from the stored state; ``started`` is this process's first event."""
        try:
            self.performer.perform([Observe(started)])
            self.performer.perform(self.core.start(self.clock.now(), self.store))
            self._end_turn()
            self._check_regularly()
        except Exception as error:
            self.fail(error)

    def now_ns(self) -> int:
        """Return the monotonic time that deadlines are counted from."""
        return self.clock.now().monotonic_ns

    def submit(
        self,
        sink: AnswerSink,
        token: int,
        body: RequestBody,
        deadline_ns: int,
        since_ns: int | None = None,
    ) -> None:
        """Queue a validated operation for the next turn; raise Overloaded if full or stopping.

        ``since_ns`` is the time the client sent it, if known; its queueing delay starts then.
        """
        if len(self._sinks) >= REQUESTS_MAX or self._stopping:
            self.inbox_refused += 1
            if self._stopping:
                raise Overloaded("the node is stopping")
            raise Overloaded
        request_id = self._next_id
        self._next_id = request_id + 1
        self._sinks[request_id] = (sink, token)
        since_ns = self.now_ns() if since_ns is None else since_ns
        self._submitted.append((request_id, Request(body, deadline_ns), since_ns))
        if not self._turn_due:
            self._turn_due = True
            self._loop.call_soon(self._turn)

    def receive(self, sender: NodeId, message: Message) -> None:
        """Queue a peer's message for the next turn, or drop it if the inbox is full."""
        if len(self._messages) + self.performer.waiting >= MESSAGES_MAX:
            if not self._dropping:
                self._dropping = True
                log.warning("inbox=full waiting_for_disk=%d", self.performer.waiting)
            return
        self._messages.append((sender, message))
        if not self._turn_due:
            self._turn_due = True
            self._loop.call_soon(self._turn)

    def perform(self, effects: list[Effect]) -> None:
        """Perform effects of a hosted core, which acts outside of turns."""
        if self._halted:
            return
        try:
            self.performer.perform(effects)
            self.performer.commit()
        except Exception as error:
            self.fail(error)

    async def drained(self) -> None:
        """Wait until every accepted operation is answered; ``stop_accepting`` comes first."""
        if self._sinks:
            await self._drained

    def tell_stopping(self, reason: str) -> None:
        """Record the last event. It waits for no sync: it says nothing about the data."""
        stopping = event_pb2.NodeStopping(reason=reason)
        event = event_pb2.Event(monotonic_ns=self.clock.true_ns(), node_stopping=stopping)
        self.observe(Observe(event))

    def clock_changed(self) -> None:
        """Re-arm the timer after a change of the clock's rate."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if not self._halted:
            self._arm()

    def stop_accepting(self) -> None:
        """Refuse operations from now on; those in flight go on."""
        self._stopping = True

    def fail(self, error: BaseException) -> None:
        """Halt the node after an error; the owner of the process waits for ``failed``."""
        if not self.failed.done():
            self.failed.set_result(error)
        self.halt()

    def close(self) -> None:
        """Stop the timer and the disk thread; the store stays open for its last sync."""
        self.halt()
        self.disk.stop()

    def halt(self) -> None:
        """Stop at once, as if the power were gone."""
        self._stopping = True
        self._halted = True
        if self._timer is not None:
            self._timer.cancel()

    # ---- turns -----------------------------------------------------------------------------

    def _turn(self) -> None:
        """Pass all queued inputs to the core, then flush it, then commit."""
        if self._halted:
            return
        self._turn_due = False
        self._dropping = self._dropping and self.performer.waiting > 0
        core, perform, now = self.core, self.performer.perform, self.clock.now
        messages, self._messages = self._messages, []
        submitted, self._submitted = self._submitted, []
        try:
            for sender, message in messages:
                perform(core.receive(now(), sender, message))
            for request_id, request, since_ns in submitted:
                instant = now()
                refused = refusal(
                    instant.monotonic_ns - since_ns, request.deadline_ns - instant.monotonic_ns
                )
                if refused is None:
                    perform(core.submit(instant, request_id, request))
                else:
                    self.inbox_refused += 1
                    self.reply(Reply(request_id, refused))
            self._end_turn()
        except Exception as error:
            self.fail(error)

    def _wake(self) -> None:
        self._timer = None
        if self._halted:
            return
        try:
            now = self.clock.now()
            wake_at = self.core.wake_at()
            if wake_at is not None and wake_at <= now.monotonic_ns:
                self.performer.perform(self.core.wake(now))
            self._end_turn()
        except Exception as error:
            self.fail(error)

    def _end_turn(self) -> None:
        self.performer.perform(self.core.flush(self.clock.now()))
        self.performer.commit()
        if self._progress is not None:
            self._progress.end_turn(self.performer)
        self._arm()
        if self._status_due:
            self._check_status()

    def _arm(self) -> None:
        """Make sure a timer fires by the core's wake-up time. An earlier timer stays armed."""
        wake_at = self.core.wake_at()
        if wake_at is None or (self._timer is not None and self._timer_ns <= wake_at):
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer_ns = wake_at
        # Event loops round to whole milliseconds: round up, or the timer would spin until due.
        delay_ms = self.clock.delay_ns(wake_at) // 1_000_000 + 1
        self._timer = self._loop.call_later(delay_ms / 1000, self._wake)

    def _synced(self, sequence: int) -> None:
        if self._halted:
            return
        try:
            self.performer.synced(sequence)
            if self._status_due:
                self._check_status()
        except Exception as error:
            self.fail(error)

    def _check_status(self) -> None:
        self._status_due = False
        serving = self.core.status().serving
        if serving != self.serving:
            self.serving = serving
            log.info("serving=%s", str(serving).lower())
            self.serving_changed.set()

    def _check_regularly(self) -> None:
        if self._halted:
            return
        try:
            # Most status changes come with an event and are seen at once; this poll finds the rest.
            self._check_status()
            if self.store.compaction_due:
                self.store.begin_compaction()
                self.disk.compact()
        except Exception as error:
            self.fail(error)
        self._loop.call_later(CHECK_SECONDS, self._check_regularly)

    # ---- called by the effect executor -----------------------------------------------------

    def send(self, effect: Send) -> None:
        """Hand a message to its link. The same message to several peers is serialised once.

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

    def reply(self, effect: Reply) -> None:
        waiting = self._sinks.pop(effect.request_id, None)
        assert waiting is not None, f"request {effect.request_id} was answered twice"
        sink, token = waiting
        sink.complete(token, effect.result)
        if self._stopping and not self._sinks and not self._drained.done():
            self._drained.set_result(None)

    def observe(self, effect: Observe) -> None:
        name, fields = self._events.add(effect.event)
        self._status_due = True
        if name in _LOGGED:
            details = " ".join(f"{field}={value}" for field, value in fields.items())
            log.info("event=%s %s", name, details)
