"""Draws random message-level schedules for a student's replicas, and runs them in the sandbox.

The scheduler delays, duplicates, reorders and drops single messages. It restarts or partitions a
replica mostly right after that replica changed its role or answered a client. Each schedule draws
its own rates (swarm testing), so some have no restarts at all, and some little else.
"""

from collections import deque
from collections.abc import Iterable, Iterator
from itertools import count
from multiprocessing.connection import Connection
from random import Random
from typing import Any

import msgspec

from replication.lab.catalogue import Schedules
from replication.lab.stepped_cluster import (
    Action,
    MessageId,
    RawEvent,
    ReplicaFailed,
    SteppedCluster,
)
from replication.lab.submission import OUTPUT_BUFFER, Server, Source, load_submission, send
from replication.protocol import MILLISECOND_NS
from replication.simulation.loop import hang_watchdog

CPU_S = 15  # for all schedules of a seed, which take about 1 s
CLIENTS = 3  # if clients retry
TIMER_WAIT_MAX_NS = 1_000 * MILLISECOND_NS  # a later timer is only a request's deadline
RELEASED_MAX = 8  # old messages that arrive at one replica together
CRASHES_MAX = 10  # within steps, per schedule, so that the cluster still makes progress
PAUSES_MAX = 5  # per schedule, so that times fit into 64 bits


class Schedule(msgspec.Struct, frozen=True):
    """A list of actions for a cluster of ``size`` replicas; None to draw them from ``seed``."""

    seed: int  # also of the replicas' own randomness
    size: int
    actions: list[Action] | None = None
    has_pauses: bool = False


class ScheduleOutput(msgspec.Struct, frozen=True):
    """What the replicas did in one schedule. If their code raised, it did so in the last event."""

    actions: list[Action] = []
    events: list[RawEvent] = []
    healed_from: int | None = None  # index of the first event after healing
    error: str = ""
    printed: str = ""


def serve_schedules(connection: Connection, source: Source, options: Schedules) -> Server:
    """Run each ``Schedule`` that arrives on ``connection``, and reply with a ``ScheduleOutput``."""
    backend = load_submission(source).backend
    with hang_watchdog():
        while True:
            schedule = msgspec.msgpack.decode((yield), type=Schedule)
            cluster = SteppedCluster(backend, options, schedule.size, schedule.seed)
            actions: Iterable[Action] | None = schedule.actions
            if actions is None:
                drawn = Scheduler(cluster, options, Random(schedule.seed)).actions()
                actions = add_crashes_and_pauses(drawn, cluster, schedule)
            send(connection, run_actions(cluster, actions))


def add_crashes_and_pauses(
    actions: Iterable[Action], cluster: SteppedCluster, schedule: Schedule
) -> Iterator[Action]:
    """Let some of ``actions`` crash within their step, and some follow a long pause.

    A replica that always writes before it sends has no point at which to crash within a step.
    """
    rng = Random(f"{schedule.seed} crashes and pauses")
    crash_rate, pauses_left = rng.choice((0, 0.05, 0.3)), PAUSES_MAX * schedule.has_pauses
    for action in actions:
        may_crash = action.kind != "heal" and cluster.crash_count < CRASHES_MAX
        crash = rng.randint(1, 12) if may_crash and rng.random() < crash_rate else 0
        pause = pauses_left > 0 and rng.random() < (0.3 if action.kind == "restart" else 0.01)
        pauses_left -= pause
        yield msgspec.structs.replace(action, crash=crash, pause=pause)


def run_actions(cluster: SteppedCluster, actions: Iterable[Action]) -> ScheduleOutput:
    """Start ``cluster``, and apply ``actions`` until they end or a replica raises an exception."""
    applied, error = [], ""
    try:
        cluster.start()
        for action in actions:
            applied.append(action)
            cluster.apply(action)
    except ReplicaFailed as failure:
        error = str(failure)
    return ScheduleOutput(applied, cluster.events, cluster.healed_from, error, OUTPUT_BUFFER.take())


class Scheduler:
    """Chooses each action from the state that the previous one left the cluster in."""

    def __init__(self, cluster: SteppedCluster, options: Schedules, rng: Random) -> None:
        self._cluster, self._options, self._rng = cluster, options, rng
        members, choice = cluster.members, rng.choice
        self._keys = [f"k{number}" for number in range(choice(options.keys or (0,)))]
        self._request_rate = choice((0.04, 0.1, 0.25)) if self._keys else 0
        self._write_fraction = choice((0.4, 0.6, 0.9))
        self._context_fraction = choice((0, 0.6, 1)) if options.contexts else 0
        self._reorder_rate = choice((0, 0.3, 1))
        self._hold_rate = choice((0, 0.1, 0.3))
        self._release_rate = choice((0.005, 0.02, 0.05))
        self._early_timer_rate = choice((0.01, 0.05))
        self._jump_fraction = choice((0.2, 0.6)) if options.clock_jumps else 0
        self._fault_rate = choice((0.15, 0.4, 0.7))  # after an election; less after other steps
        self._restart_fraction = choice((0, 0.2, 0.6))
        # Few candidates or coordinators make it likely that the same replica has a second turn.
        self._favourites = rng.sample(members, choice((2, 3, len(members))))
        self._ids = count(1)
        self._in_flight: list[MessageId] = []
        self._held: dict[str, list[MessageId]] = {node: [] for node in members}
        self._delivered: dict[str, list[MessageId]] = {node: [] for node in members}
        self._released: deque[MessageId] = deque()
        self._blocked: set[tuple[str, str]] = set()  # (sender, receiver)
        self._roles = dict.fromkeys(members, "")
        self._reads: dict[str, list[int]] = {key: [] for key in self._keys}
        self._writes: list[int] = []

    def actions(self) -> Iterator[Action]:
        """Yield the actions of a schedule. The caller applies each before it takes the next."""
        self._roles = {event.node: event.role for event in self._cluster.events}
        for _ in range(self._options.actions):
            self._in_flight += self._cluster.outbox
            self._cluster.outbox.clear()
            yield self._inject_fault(self._cluster.events[-1]) or self._choose_action()
        if self._options.heal_ms:
            yield self._action("heal")

    def _action(self, *arguments: Any, **fields: Any) -> Action:
        return Action(next(self._ids), *arguments, **fields)

    def _inject_fault(self, last: RawEvent) -> Action | None:
        """Perhaps partition, restart or send old messages to the replica that just took a step."""
        rng, node = self._rng, last.node
        is_new_role, self._roles[node] = last.role != self._roles[node], last.role
        if is_new_role and last.role == "leader":
            weight = 1.0
        elif is_new_role or any(not error for _, error, _ in last.responses):
            weight = 0.25
        else:
            weight = 0.03
        if rng.random() < self._release_rate * (8 if is_new_role else 1):
            self._release(node if rng.random() < 0.7 else rng.choice(self._cluster.members))
        if rng.random() >= self._fault_rate * weight:
            return None
        if rng.random() < self._restart_fraction:
            return self._action("restart", node)
        self._partition(node)
        return None

    def _partition(self, node: str) -> None:
        """Replace the current partition: heal it, or put ``node`` into a minority."""
        rng, members = self._rng, self._cluster.members
        peers = [peer for peer in members if peer != node]
        minority = {node, *rng.sample(peers, rng.randrange(len(members) // 2))}
        outgoing = {(one, other) for one in minority for other in members if other not in minority}
        incoming = {(other, one) for one, other in outgoing}
        both = outgoing | incoming
        self._blocked = rng.choice((both, both, both, outgoing, incoming, set(), set()))

    def _release(self, node: str) -> None:
        """Let consecutive old messages reach ``node``: delayed ones, or duplicates."""
        rng = self._rng
        old = (self._held if rng.random() < 0.6 else self._delivered)[node]
        if old:
            age = min(len(old), 1 + int(rng.expovariate(1 / rng.choice((2, 8, 30)))))
            self._released += old[-age:][: rng.randint(1, RELEASED_MAX)]

    def _choose_action(self) -> Action:
        rng = self._rng
        while True:
            if rng.random() < self._request_rate and (request := self._choose_request()):
                return request
            if rng.random() >= self._early_timer_rate and (message := self._choose_message()):
                self._delivered[message[2]].append(message)
                return self._action("deliver", message=message)
            if rng.random() < self._jump_fraction:
                return self._action("timer", rng.choice(self._favourites), jump=True)
            timer = self._cluster.next_timer()
            if timer is not None and timer[0] <= TIMER_WAIT_MAX_NS:
                return self._action("timer", timer[1])
            if not self._in_flight:
                return self._choose_request() or self._action("timer", self._favourites[0])

    def _choose_message(self) -> MessageId | None:
        rng = self._rng
        if self._released:
            return self._released.popleft()
        while self._in_flight:
            is_reordered = rng.random() < self._reorder_rate
            message = self._in_flight.pop(rng.randrange(len(self._in_flight)) * is_reordered)
            _, sender, receiver, _ = message
            if (sender, receiver) not in self._blocked and rng.random() >= self._hold_rate:
                return message
            self._held[receiver].append(message)
        return None

    def _choose_request(self) -> Action | None:
        """Return a request, mostly for a replica that serves: also a leader that was deposed."""
        rng, cluster = self._rng, self._cluster
        if not self._keys:
            return None
        servers = cluster.nodes_in_role("leader")
        if cluster.nodes_in_role("replica"):
            servers = self._favourites
        if rng.random() < 0.05:
            servers = [*cluster.members]
        if not servers:
            return None
        node, key = rng.choice(servers), rng.choice(self._keys)
        if rng.random() >= self._write_fraction:
            read = self._action("read", node, key=key)
            self._reads[key].append(read.id)
            return read
        if self._options.retries and self._writes and rng.random() < 0.15:
            return self._action("write", node, key=key, repeats=rng.choice(self._writes[-12:]))
        has_context = self._reads[key] and rng.random() < self._context_fraction
        write = self._action(
            "delete" if self._options.deletes and rng.random() < 0.3 else "write",
            node,
            key=key,
            client=rng.randint(1, CLIENTS),
            after=rng.choice(self._reads[key][-3:]) if has_context else 0,
        )
        self._writes.append(write.id)
        return write
