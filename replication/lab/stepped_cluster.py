"""A cluster of a student's replicas that advances one action at a time, in the sandbox.

A schedule is a list of actions. Any sublist of a schedule is a valid schedule too, so a failing one
can be shrunk: an action that has become impossible does nothing.
"""

from collections import deque
from collections.abc import Callable
from random import Random
from typing import Literal

import msgspec
from google.protobuf.wrappers_pb2 import BytesValue

from replication import protocol as seam
from replication.errors import OperationError
from replication.lab.catalogue import Schedules
from replication.lab.fault_model import OUTAGE_MS, crash_points
from replication.lab.submission import create_core
from replication.plan.hardware import DiskSettings
from replication.protocol import MILLISECOND_NS
from replication.replica import ReplicaCore
from replication.simulation.disk import Disk
from replication.v1 import storage_pb2
from replication.wording.error_location import format_error_location

START_NS = 1_000 * MILLISECOND_NS  # above 0, so that a timestamp lost in a restart lies in the past
STEP_NS = 10_000  # each step takes this long, so no two writes have the same timestamp
DEADLINE_NS = 10_000 * MILLISECOND_NS
JUMP_MIN_NS = 600 * MILLISECOND_NS  # an election timeout, which a replica may check periodically
HEAL_STEPS_MAX = 5_000
FINAL_KEY = "final"
FINAL_RETRY_NS = 500 * MILLISECOND_NS

# The action in which a message was sent, its sender, its receiver, and its position among the
# messages from that sender to that receiver in that action.
MessageId = tuple[int, str, str, int]
RequestKind = Literal["read", "write", "delete"]


class Action(msgspec.Struct, frozen=True, array_like=True):
    """One decision of the scheduler."""

    id: int  # unique in its schedule; also the id of a request
    kind: Literal["deliver", "timer", "restart", "read", "write", "delete", "heal"]
    node: str = ""
    message: MessageId | None = None
    key: str = ""
    client: int = 0  # which client writes, if clients retry
    after: int = 0  # the read whose causal context a write carries; 0 for a blind write
    repeats: int = 0  # the earlier write of which this is a delayed duplicate
    jump: bool = False  # only the clock of ``node`` advances, at least to its timer
    crash: int = 0  # if not 0, selects the point at which a step crashes, if the step has any
    pause: bool = False  # before the action, ``OUTAGE_MS`` pass in which no replica takes a step


class SubmittedRequest(msgspec.Struct, frozen=True, array_like=True):
    """A client request. A retry has a new ``id``, but the same ``writer`` and ``number``."""

    id: int
    kind: RequestKind
    key: str
    data: bytes | None = None
    writer: str = ""
    number: int = 0
    after: int = 0


class RawEvent(msgspec.Struct, array_like=True):
    """One step of one replica: its input, its output, and its state afterwards."""

    action: int  # id; the steps of healing have ids from that of their action upwards
    node: str
    kind: Literal["start", "receive", "timer", "request"]
    at_ns: int  # on the clock of ``node``
    received: tuple[int, bytes] | None = None  # (index of the event that sent it, message)
    request: SubmittedRequest | None = None
    sent: list[tuple[str, bytes]] = []  # (to, message)
    # (request id, name of the error or "", the (writer, number) of each value that a read returned)
    responses: list[tuple[int, str, list[tuple[str, int]]]] = []
    role: str = ""
    leader: str = ""
    values: bytes | None = None  # encoded; None if the step did not change them
    crash: str = ""  # where the replica crashed within the step; the next event is its restart


class ReplicaFailed(Exception):
    """The student's code raised an exception. The message gives its type and location."""


class SteppedCluster:
    """Replicas with their disks, clocks and clients, and every message that they have sent.

    Timers never fire early. They may fire late, as on a paused machine, but always before the
    replica's next input.
    """

    def __init__(self, backend: seam.Backend, options: Schedules, size: int, seed: int) -> None:
        self._backend, self._options = backend, options
        self.members = tuple(f"n{number}" for number in range(1, size + 1))
        self.cores: dict[str, ReplicaCore] = {}
        self.events: list[RawEvent] = []
        self.outbox: list[MessageId] = []  # sent since the caller last cleared this list
        self.healed_from: int | None = None  # index of the first event after healing
        self._messages: dict[MessageId, tuple[int, bytes]] = {}
        self._disks = {node: Disk(DiskSettings(), Random(0)) for node in self.members}
        self._now_ns = START_NS
        self._ahead_ns = dict.fromkeys(self.members, 0)
        self._randoms = {node: Random(f"{seed} {node}") for node in self.members}
        self._values = dict.fromkeys(self.members, b"")
        self._action_id = 0
        self._crash_point = 0
        self.crash_count = 0  # within steps
        self._write_count = 0
        self._requests: dict[int, SubmittedRequest] = {}
        self._unacknowledged: dict[str, SubmittedRequest] = {}  # by writer
        self.contexts: dict[int, bytes] = {}  # of each successful read, by request id

    def start(self) -> None:
        """Start all replicas. Like ``apply``, raises ReplicaFailed."""
        for node in self.members:
            self._restart(node)

    def apply(self, action: Action) -> None:
        """Carry out an action, and append the resulting steps to ``events``."""
        self._action_id, self._crash_point = action.id, action.crash
        if action.pause:
            self._now_ns += OUTAGE_MS * MILLISECOND_NS
        match action.kind:
            case "deliver":
                if action.message in self._messages:
                    self._deliver(action.message)
            case "timer":
                self._advance_to_timer(action.node, action.jump)
            case "restart":
                self._restart(action.node)
            case "heal":
                self._heal()
            case kind:
                self._submit(action, kind)

    def next_timer(self) -> tuple[int, str] | None:
        """Return how many ns remain until the earliest timer fires, and its node."""
        timers = [
            (at_ns - self._clock_ns(node), node)
            for node, core in self.cores.items()
            if (at_ns := core.wake_at()) is not None
        ]
        return min(timers, default=None)

    def nodes_in_role(self, role: str) -> list[str]:
        """Return the replicas that believe that they have ``role``."""
        return [node for node, core in self.cores.items() if core.replica.role == role]

    def _clock_ns(self, node: str) -> int:
        return self._now_ns + self._ahead_ns[node]

    def _restart(self, node: str) -> None:
        membership = seam.Membership(node, self.members)
        core = self.cores[node] = create_core(self._backend, membership, self._randoms[node])
        event = RawEvent(self._action_id, node, "start", 0)
        self.step(event, lambda now: core.start(now, self._disks[node]))

    def _advance_to_timer(self, node: str, jump: bool = False) -> None:
        if (at_ns := self.cores[node].wake_at()) is None:
            return
        remaining_ns = max(0, at_ns - self._clock_ns(node))
        if jump:
            self._ahead_ns[node] += max(remaining_ns, JUMP_MIN_NS)
        else:
            self._now_ns += remaining_ns
        self._fire_due_timers(node)

    def _fire_due_timers(self, node: str) -> None:
        core = self.cores[node]
        if (at_ns := core.wake_at()) is not None and at_ns <= self._clock_ns(node) + STEP_NS:
            self.step(RawEvent(self._action_id, node, "timer", 0), core.wake)

    def _deliver(self, message: MessageId) -> None:
        _, sender, node, _ = message
        self._fire_due_timers(node)
        received = self._messages[message]
        packed = BytesValue(value=received[1])
        event = RawEvent(self._action_id, node, "receive", 0, received)
        self.step(event, lambda now: self.cores[node].receive(now, sender, packed))

    def _submit(self, action: Action, kind: RequestKind) -> None:
        self._fire_due_timers(action.node)
        request = self._requests[action.id] = self._make_request(action, kind)
        write_id = storage_pb2.WriteId(client_id=request.writer, sequence=request.number)
        context = self.contexts.get(request.after, b"")
        body: seam.RequestBody
        if request.kind == "read":
            body = storage_pb2.GetRequest(key=request.key)
        elif request.data is None:
            body = storage_pb2.DeleteRequest(key=request.key, write_id=write_id, context=context)
        else:
            body = storage_pb2.PutRequest(
                key=request.key, value=request.data, write_id=write_id, context=context
            )
        timed = seam.Request(body, self._clock_ns(action.node) + DEADLINE_NS)
        event = RawEvent(self._action_id, action.node, "request", 0, request=request)
        self.step(event, lambda now: self.cores[action.node].submit(now, request.id, timed))

    def _make_request(self, action: Action, kind: RequestKind) -> SubmittedRequest:
        """Return a client's next request. A client that retries has one write at a time."""
        if kind == "read":
            return SubmittedRequest(action.id, kind, action.key)
        if action.repeats in self._requests:
            return msgspec.structs.replace(self._requests[action.repeats], id=action.id)
        writer = f"c{action.client if self._options.retries else self._write_count + 1}"
        if writer in self._unacknowledged:
            return msgspec.structs.replace(self._unacknowledged[writer], id=action.id)
        self._write_count += 1
        number = self._write_count if self._options.retries else 1
        data = None if kind == "delete" else b"v%d" % self._write_count
        after = action.after if action.after in self.contexts else 0
        request = SubmittedRequest(action.id, kind, action.key, data, writer, number, after)
        self._unacknowledged[writer] = request
        return request

    def _heal(self) -> None:
        """Deliver all new messages at once, and write until a write is acknowledged.

        Ends when the replicas then store the same values, or after the lab's ``heal_ms``.
        """
        self.healed_from = len(self.events)
        until_ns, write_at_ns = self._now_ns + self._options.heal_ms * MILLISECOND_NS, self._now_ns
        in_flight: deque[MessageId] = deque()
        final_writes: list[SubmittedRequest] = []
        self.outbox.clear()
        for request_id in range(self._action_id, self._action_id + HEAL_STEPS_MAX):
            self._action_id = request_id
            in_flight += self.outbox
            self.outbox.clear()
            if in_flight:
                self._deliver(in_flight.popleft())
                continue
            is_acknowledged = any(w.writer not in self._unacknowledged for w in final_writes)
            if is_acknowledged and self._has_converged():
                return
            servers = self.nodes_in_role("leader") or self.nodes_in_role("replica")
            if not is_acknowledged and servers and self._now_ns >= write_at_ns:
                write_at_ns = self._now_ns + FINAL_RETRY_NS
                self._submit(Action(request_id, "write", servers[0], key=FINAL_KEY), "write")
                final_writes.append(self._requests[request_id])
                continue
            timer = self.next_timer()
            if timer is None or self._now_ns + timer[0] > until_ns:
                return
            self._advance_to_timer(timer[1])

    def _has_converged(self) -> bool:
        """Return whether all replicas store the same values. Siblings may be in any order."""
        first, *others = (
            {
                key: set(stored) if isinstance(stored, list) else {stored}
                for key, stored in core.replica.values.items()
            }
            for core in self.cores.values()
        )
        return all(values == first for values in others)

    def step(self, event: RawEvent, call: Callable[[seam.Instant], list[seam.Effect]]) -> None:
        """Call into a replica, carry out its effects, and record both in ``event``."""
        self._now_ns += STEP_NS
        node, core = event.node, self.cores[event.node]
        event.at_ns = self._clock_ns(node)
        self.events.append(event)
        try:
            effects = call(seam.Instant(event.at_ns, event.at_ns))
            values = msgspec.msgpack.encode(core.replica.values)
        except Exception as error:
            summary = f"{type(error).__name__}: {error}".removesuffix(": ")
            raise ReplicaFailed(summary + format_error_location(error)) from error
        if self._crash_point and (points := crash_points(effects)):
            performed, event.crash = points[self._crash_point % len(points)]
            effects = effects[:performed]
        if persists := [effect for effect in effects if isinstance(effect, seam.Persist)]:
            self._disks[node].begin_sync(persists)
            self._disks[node].end_sync()
        for effect in effects:
            if isinstance(effect, seam.Send):
                assert isinstance(effect.message, BytesValue), "a Replica sends only BytesValue"
                self._send(event, effect.to, effect.message.value)
            elif isinstance(effect, seam.Reply):
                self._respond(event, self._requests[effect.request_id], effect.result)
        event.role, event.leader = core.replica.role, core.replica.leader
        if values != self._values[node]:
            event.values = self._values[node] = values
        if event.crash:
            self._crash_point, self.crash_count = 0, self.crash_count + 1
            self._restart(node)

    def _send(self, event: RawEvent, to: str, packed: bytes) -> None:
        position = 0
        while (message := (event.action, event.node, to, position)) in self._messages:
            position += 1
        self._messages[message] = len(self.events) - 1, packed
        self.outbox.append(message)
        event.sent.append((to, packed))

    def _respond(
        self, event: RawEvent, request: SubmittedRequest, result: seam.Response | OperationError
    ) -> None:
        if isinstance(result, OperationError):
            event.responses.append((request.id, type(result).__name__, []))
        elif isinstance(result, storage_pb2.GetResponse):
            self.contexts[request.id] = result.context
            write_ids = [version.write_id for version in result.versions]
            returned = [(write_id.client_id, write_id.sequence) for write_id in write_ids]
            event.responses.append((request.id, "", returned))
        else:
            latest = self._unacknowledged.get(request.writer)
            if latest is not None and latest.number == request.number:
                del self._unacknowledged[request.writer]
            event.responses.append((request.id, "", []))
