"""A cluster of a student's replicas that advances one action at a time, in the sandbox.

A schedule is a list of actions. Any sublist of a schedule is a valid schedule too, so a failing one
can be shrunk: an action that has become impossible does nothing. Every order and constant here is
either chosen by an action, drawn from the schedule's seed, or an assumption of ``system_model``.
"""

from collections import deque
from collections.abc import Callable
from random import Random
from typing import Literal

import msgspec
from google.protobuf.wrappers_pb2 import BytesValue

from replication import protocol as seam
from replication.errors import OperationError
from replication.lab.crash_points import crash_points
from replication.lab.student_code.sandboxed_runs import create_core, describe_error
from replication.lab.system_model import REACTION_MS, Freedom
from replication.plan.hardware import DiskSettings
from replication.protocol import MILLISECOND_NS, SECOND_NS
from replication.replica import ReplicaCore, pack
from replication.running.simulation.disk import Disk
from replication.v1 import storage_pb2

START_NS = 10_000 * SECOND_NS  # far above 0, so that no clock is negative after a step back
WALL_ORIGIN_NS = 1_700_000_000 * SECOND_NS
STEPS_NS = (10_000, 10_000, 10)  # how long a step takes, so that a precise clock never stands still
DEADLINE_NS = 10 * SECOND_NS
HEAL_STEPS_MAX = 5_000
HEAL_MS_PER_BURST_WRITE = 120  # a replica may catch up by one write for each heartbeat
FINAL_KEY = "final"
FINAL_RETRY_NS = 500 * MILLISECOND_NS

# The action in which a message was sent, its sender, its receiver, and its position among the
# messages from that sender to that receiver in that action.
MessageId = tuple[int, str, str, int]
RequestKind = Literal["read", "write", "delete"]


class Action(msgspec.Struct, frozen=True, omit_defaults=True):
    """One decision of the scheduler."""

    id: int  # unique in its schedule; also the id of a request
    kind: Literal["deliver", "timer", "restart", "read", "write", "delete", "heal"]
    node: str = ""
    message: MessageId | None = None
    key: str = ""
    data: bytes | None = None  # of a write; None for data that no other write has
    client: int = 0  # which client writes; 0 for a new one
    gap: int = 0  # how many numbers that client skips
    after: int = 0  # the read whose causal context a write carries; 0 for a blind write
    repeats: int = 0  # the earlier write of which this is a delayed attempt
    wait_ns: int = 0  # passes before the action, while no replica takes a step
    jump_ns: int = 0  # only the monotonic clock of ``node`` advances by this much
    wall_offset_ns: int | None = None  # the wall clock of ``node`` is set to be this far off
    is_early: bool = False  # the input comes before the replica's overdue timers
    crash: int = 0  # if not 0, selects the point at which a step crashes, if the step has any
    in_flight: tuple[MessageId, ...] = ()  # these still arrive when the cluster heals


class Schedule(msgspec.Struct, frozen=True):
    """The setting of one run, and its actions; None to draw ``length`` of them from ``seed``."""

    seed: int  # also of the clocks, and of the replicas' own randomness
    size: int
    freedoms: tuple[Freedom, ...]
    length: int
    key_count: int = 1  # 0: there are no clients
    burst: int = 0  # how many requests may arrive at once
    long_round: int = 0  # one partition lasts until the timers of a replica have fired this often
    limits_ms: tuple[int, ...] = ()  # time limits, at whose ends inputs should arrive
    has_contexts: bool = False
    has_leader: bool = False
    is_brief: bool = False  # the faults must end within ``BRIEF_MS``
    has_partial_writes: bool = False  # ``partial_writes`` draws the actions, not ``scheduler``
    heal_ms: int = 0  # at the end, run without faults for at most this long
    # After this many actions, the scheduler continues with that seed.
    branches: tuple[tuple[int, int], ...] = ()
    actions: list[Action] | None = None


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
    received: tuple[int, bytes] | None = None  # (index of the event that sent it, message)
    request: SubmittedRequest | None = None
    at_ns: int = 0  # true time, which no replica knows
    now_ns: int = 0  # on the monotonic clock of ``node``
    wall_ns: int = 0
    is_late: bool = False  # a timer of the replica was overdue
    sent: list[tuple[str, bytes]] = []  # (to, message)
    # (request id, name of the error or "", the (writer, number) of each value that a read returned)
    responses: list[tuple[int, str, list[tuple[str, int]]]] = []
    role: str = ""
    leader: str = ""
    values: bytes | None = None  # encoded; None if the step did not change them
    crash: str = ""  # where the replica crashed within the step; the next event is its restart


class ReplicaFailed(Exception):
    """The student's code raised an exception. The message gives its type and location."""


class Clocks:
    """True time, and the monotonic clock and the wall clock of each replica."""

    def __init__(self, members: tuple[str, ...], schedule: Schedule) -> None:
        rng = Random(f"{schedule.seed} clocks")
        self.true_ns, self.step_ns = START_NS, rng.choice(STEPS_NS)
        self.ahead_ns = dict.fromkeys(members, 0)
        self.wall_offset_ns = dict.fromkeys(members, 0)
        self._wall_origin_ns, self._wall_tick_ns = 0, 1
        if "clock-origins" in schedule.freedoms:
            self.ahead_ns = {node: rng.randrange(1_000 * SECOND_NS) for node in members}
            self._wall_origin_ns = WALL_ORIGIN_NS
        if "equal-timestamps" in schedule.freedoms:
            self._wall_tick_ns = rng.choice((10 * MILLISECOND_NS, SECOND_NS, 5 * SECOND_NS))

    def now_ns(self, node: str) -> int:
        return self.true_ns + self.ahead_ns[node]

    def wall_ns(self, node: str, after_ns: int = 0) -> int:
        exact_ns = self._wall_origin_ns + self.true_ns + after_ns + self.wall_offset_ns[node]
        return exact_ns - exact_ns % self._wall_tick_ns


class SteppedCluster:
    """Replicas with their disks, clocks and clients, and every message that they have sent."""

    def __init__(self, backend: seam.Backend, schedule: Schedule) -> None:
        self._backend, self._schedule = backend, schedule
        self.members = tuple(f"n{number}" for number in range(1, schedule.size + 1))
        self.clocks = Clocks(self.members, schedule)
        self.cores: dict[str, ReplicaCore] = {}
        self.events: list[RawEvent] = []
        self.outbox: list[MessageId] = []  # sent since the caller last cleared this list
        self.healed_from: int | None = None  # index of the first event after healing
        self.crash_count = 0  # within steps
        self.contexts: dict[int, bytes] = {}  # of each successful read, by request id
        self.requests: dict[int, SubmittedRequest] = {}  # by id
        self._messages: dict[MessageId, tuple[int, bytes]] = {}
        self._disks = {node: Disk(DiskSettings(), Random(0)) for node in self.members}
        self._randoms = {node: Random(f"{schedule.seed} {node}") for node in self.members}
        self._values = dict.fromkeys(self.members, b"")
        self._wake_at_ns: dict[str, int | None] = dict.fromkeys(self.members)
        self._action_id = 0
        self._crash_point = 0
        self._write_count = 0
        self._numbers: dict[str, int] = {}  # of each writer's latest write
        self._timestamps: set[tuple[str, int]] = set()  # (writer, time of one of its writes)
        self._unacknowledged: dict[str, SubmittedRequest] = {}  # by writer

    def start(self) -> None:
        """Start all replicas. Like ``apply``, raises ReplicaFailed."""
        for node in self.members:
            self._restart(node)

    def apply(self, action: Action) -> None:
        """Carry out an action, and append the resulting steps to ``events``."""
        self._action_id, self._crash_point = action.id, action.crash
        self.clocks.true_ns += action.wait_ns
        if action.jump_ns:
            self.clocks.ahead_ns[action.node] += action.jump_ns
        if action.wall_offset_ns is not None:
            self.clocks.wall_offset_ns[action.node] = action.wall_offset_ns
        match action.kind:
            case "deliver":
                if action.message in self._messages:
                    self._deliver(action.message, action.is_early)
            case "timer" if action.jump_ns:
                self._fire_due_timers(action.node)
            case "timer":
                self._advance_to_timer(action.node)
            case "restart":
                self._restart(action.node)
            case "heal":
                self._heal(action)
            case kind:
                self._submit(action, kind)

    def timers(self) -> list[tuple[int, str]]:
        """Return for each replica with a timer how many ns remain until it fires, and the node."""
        return [
            (at_ns - self.clocks.now_ns(node), node)
            for node, at_ns in self._wake_at_ns.items()
            if at_ns is not None
        ]

    def nodes_in_role(self, role: str) -> list[str]:
        """Return the replicas that believe that they have ``role``."""
        return [node for node, core in self.cores.items() if core.replica.role == role]

    def has_pending_requests(self) -> bool:
        """Return whether any replica still owes a client a response."""
        return any(core.runtime.pending for core in self.cores.values())

    def _restart(self, node: str) -> None:
        membership = seam.Membership(node, self.members)
        core = self.cores[node] = create_core(self._backend, membership, self._randoms[node])
        self._wake_at_ns[node] = None
        event = RawEvent(self._action_id, node, "start")
        self.step(event, lambda now: core.start(now, self._disks[node]))

    def _advance_to_timer(self, node: str) -> None:
        if (at_ns := self._wake_at_ns[node]) is not None:
            self.clocks.true_ns += max(0, at_ns - self.clocks.now_ns(node))
            self._fire_due_timers(node)

    def _fire_due_timers(self, node: str) -> None:
        at_ns = self._wake_at_ns[node]
        if at_ns is not None and at_ns <= self.clocks.now_ns(node) + self.clocks.step_ns:
            self.step(RawEvent(self._action_id, node, "timer"), self.cores[node].wake)

    def _deliver(self, message: MessageId, is_early: bool = False) -> None:
        _, sender, node, _ = message
        if not is_early:
            self._fire_due_timers(node)
        received = self._messages[message]
        packed = BytesValue(value=received[1])
        event = RawEvent(self._action_id, node, "receive", received)
        self.step(event, lambda now: self.cores[node].receive(now, sender, packed))

    def _submit(self, action: Action, kind: RequestKind) -> None:
        if not action.is_early:
            self._fire_due_timers(action.node)
        request = self.requests[action.id] = self._make_request(action, kind)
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
        timed = seam.Request(body, self.clocks.now_ns(action.node) + DEADLINE_NS)
        event = RawEvent(self._action_id, action.node, "request", request=request)
        self.step(event, lambda now: self.cores[action.node].submit(now, request.id, timed))

    def _make_request(self, action: Action, kind: RequestKind) -> SubmittedRequest:
        """Return the request of an action.

        A client has one write at a time. If the chosen client still waits, it retries where the
        model allows that; otherwise a new client writes.
        """
        if kind == "read":
            return SubmittedRequest(action.id, kind, action.key)
        if action.repeats in self.requests:
            return msgspec.structs.replace(self.requests[action.repeats], id=action.id)
        writer, wall_ns = f"c{action.client}", self.clocks.wall_ns(action.node, self.clocks.step_ns)
        is_waiting = writer in self._unacknowledged
        if is_waiting and "retries" in self._schedule.freedoms:
            return msgspec.structs.replace(self._unacknowledged[writer], id=action.id)
        self._write_count += 1
        if not action.client or is_waiting or (writer, wall_ns) in self._timestamps:
            writer = f"w{self._write_count}"
        self._timestamps.add((writer, wall_ns))
        number = self._numbers[writer] = self._numbers.get(writer, 0) + 1 + action.gap
        data = b"v%d" % self._write_count if action.data is None else action.data
        after = action.after if action.after in self.contexts else 0
        request = SubmittedRequest(
            action.id, kind, action.key, None if kind == "delete" else data, writer, number, after
        )
        self._unacknowledged[writer] = request
        return request

    def _heal(self, action: Action) -> None:
        """Deliver all messages at once and fire timers on time, for at most ``heal_ms``.

        A cluster with a leader gets writes until one is acknowledged. Healing ends early once the
        replicas store the same values, and have had time to respond to their clients.
        """
        self.healed_from = len(self.events)
        clocks = self.clocks
        write_at_ns, quiet_at_ns = clocks.true_ns, clocks.true_ns + REACTION_MS * MILLISECOND_NS
        heal_ms = self._schedule.heal_ms + HEAL_MS_PER_BURST_WRITE * self._schedule.burst
        until_ns = clocks.true_ns + heal_ms * MILLISECOND_NS
        in_flight = deque(message for message in action.in_flight if message in self._messages)
        # A follower may get a burst one entry at a time.
        steps_per_write = 40 if self._schedule.has_leader else 6
        steps_max = HEAL_STEPS_MAX + 4 * len(in_flight) + steps_per_write * self._schedule.burst
        needs_write = self._schedule.has_leader and self._schedule.key_count > 0
        final_writers: list[str] = []
        self.outbox.clear()
        for step in range(steps_max + self._forwarding_steps_max()):
            if step == steps_max and self._has_converged():
                return
            request_id = self._action_id = action.id + step
            in_flight += self.outbox
            self.outbox.clear()
            if in_flight:
                self._deliver(in_flight.popleft())
                continue
            needs_write &= all(writer in self._unacknowledged for writer in final_writers)
            is_quiet = clocks.true_ns > quiet_at_ns or self._schedule.has_leader
            if not needs_write and is_quiet and self._has_converged():
                return
            servers = self.nodes_in_role("leader") or self.nodes_in_role("replica")
            if needs_write and servers and clocks.true_ns >= write_at_ns:
                write_at_ns = clocks.true_ns + FINAL_RETRY_NS
                self._submit(Action(request_id, "write", servers[0], key=FINAL_KEY), "write")
                final_writers.append(self.requests[request_id].writer)
                continue
            timer = min(self.timers(), default=None)
            if timer is None or clocks.true_ns + timer[0] > until_ns:
                return
            self._advance_to_timer(timer[1])

    def _forwarding_steps_max(self) -> int:
        """Return how many more steps of healing replicas get if they have not converged yet.

        Without a leader, every replica may forward each write to every peer, and get a reply. A
        limit is still needed, because no time passes while messages are in flight.
        """
        if self._schedule.has_leader:
            return 0
        links = len(self.members) * (len(self.members) - 1)
        return 2 * links * self._write_count

    def _has_converged(self) -> bool:
        """Return whether all replicas store the same data. Siblings may be in any order.

        Replicas without any data have not converged, since hints may still be on their way.
        """
        first, *others = (
            {
                (key, getattr(value, "data", None))
                for key, stored in core.stored_values().items()
                for value in (stored if isinstance(stored, list) else [stored])
            }
            for core in self.cores.values()
        )
        has_no_clients = self._schedule.key_count == 0
        return (bool(first) or has_no_clients) and all(data == first for data in others)

    def step(self, event: RawEvent, call: Callable[[seam.Instant], list[seam.Effect]]) -> None:
        """Call into a replica, carry out its effects, and record both in ``event``."""
        node, core, clocks = event.node, self.cores[event.node], self.clocks
        event.at_ns = clocks.true_ns = clocks.true_ns + clocks.step_ns
        event.now_ns, event.wall_ns = clocks.now_ns(node), clocks.wall_ns(node)
        due_ns = self._wake_at_ns[node]
        event.is_late = due_ns is not None and due_ns + MILLISECOND_NS < event.now_ns
        self.events.append(event)
        try:
            effects = call(seam.Instant(event.now_ns, event.wall_ns))
            values = pack(core.replica.values)
        except Exception as error:
            raise ReplicaFailed(describe_error(error)) from error
        self._wake_at_ns[node] = core.wake_at()
        if self._crash_point and (points := crash_points(effects)):
            performed, event.crash = points[self._crash_point % len(points)]
            effects = effects[:performed]
        persists = []
        for effect in effects:
            if isinstance(effect, seam.Send):
                assert isinstance(effect.message, BytesValue), "a Replica sends only BytesValue"
                self._send(event, effect.to, effect.message.value)
            elif isinstance(effect, seam.Persist):
                persists.append(effect)
            elif isinstance(effect, seam.Reply):
                self._respond(event, self.requests[effect.request_id], effect.result)
        if persists:
            self._disks[node].begin_sync(persists)
            self._disks[node].end_sync()
        event.role, event.leader = core.replica.role or "", core.replica.leader or ""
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
