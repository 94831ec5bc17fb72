"""Draws the actions of a random schedule for a student's replicas, and runs them in the sandbox.

A schedule has a random subset of the system model's freedoms, and its own rates (swarm testing).
It consists of rounds. Each round draws a network partition, the paused replicas, a request rate,
and perhaps a replica whose timer fires first (Bano et al. 2021, *Twins*). A round often ends right
after a replica has changed its role or answered a client.
"""

from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import count, islice, takewhile
from math import log10
from multiprocessing.connection import Connection
from random import Random
from typing import Any

import msgspec

from replication.lab.scheduling.clients import Clients
from replication.lab.scheduling.network import Network
from replication.lab.scheduling.partial_writes import PartialWrites
from replication.lab.scheduling.rates import Rates
from replication.lab.scheduling.stepped_cluster import (
    START_NS,
    Action,
    MessageId,
    RawEvent,
    ReplicaFailed,
    Schedule,
    SteppedCluster,
)
from replication.lab.student_code.sandboxed_runs import (
    OUTPUT_BUFFER,
    Server,
    Source,
    load_submission,
    send,
)
from replication.lab.system_model import BRIEF_MS, OUTAGE_MS
from replication.protocol import MILLISECOND_NS, SECOND_NS
from replication.running.simulation.loop import hang_watchdog

TIMER_WAIT_NS = SECOND_NS  # a later timer is mostly a request's deadline, and is seldom awaited
JUMP_MIN_NS = 600 * MILLISECOND_NS  # an election timeout, which a replica may check periodically
NEAR_NS = MILLISECOND_NS // 2  # how close to a time limit an input is aimed
BURSTS_MAX = 2
LONG_ROUND_ACTIONS_MAX = 8_000
CRASHES_MAX = 10  # within steps, per schedule, so that the cluster still makes progress
OUTAGES_MAX = 5  # per schedule, so that times fit into 64 bits


class ScheduleOutput(msgspec.Struct, frozen=True):
    """What the replicas did in one schedule. If their code raised, it did so in the last event."""

    actions: list[Action] = []
    events: list[RawEvent] = []
    healed_from: int | None = None  # index of the first event after healing
    error: str = ""
    printed: str = ""


def serve_schedules(connection: Connection, source: Source) -> Server:
    """Run each ``Schedule`` that arrives on ``connection``, and reply with a ``ScheduleOutput``."""
    backend = load_submission(source).backend
    with hang_watchdog():
        while True:
            schedule = msgspec.msgpack.decode((yield), type=Schedule)
            send(connection, run_schedule(SteppedCluster(backend, schedule), schedule))


def run_schedule(cluster: SteppedCluster, schedule: Schedule) -> ScheduleOutput:
    """Start ``cluster``, and apply the actions until they end or a replica raises an exception."""
    actions: Iterable[Action] | None = schedule.actions
    if actions is None:
        scheduler = PartialWrites if schedule.has_partial_writes else Scheduler
        actions = scheduler(cluster, schedule).actions()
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

    def __init__(self, cluster: SteppedCluster, schedule: Schedule) -> None:
        self._cluster, self._schedule, self._freedoms = cluster, schedule, {*schedule.freedoms}
        self._members = members = cluster.members
        self._rng = rng = Random(schedule.seed)
        self._rates = Rates(schedule, rng)
        self._network = Network(members, self._rates, rng)
        self._clients = Clients(schedule, self._rates, rng)
        # Few candidates or coordinators make it likely that the same replica has a second turn.
        self._favourites = rng.sample(members, min(len(members), rng.choice((2, 2, 3, 9))))
        self._ids = count(1)
        self._length = schedule.length  # bursts and the long round come on top
        self._burst_end = 0  # the id of the last request of the latest burst
        self._planned_actions: deque[Action] = deque()
        self._planned_rounds: deque[Callable[[], None]] = deque()
        self._actions_left = 0  # in this round
        self._timers_left = 0  # for which this round waits while no message is in flight
        self._request_rate = 0.0
        self._roles = dict.fromkeys(members, "")
        self._senders: dict[str, str] = {}  # of the last message to each replica
        self._timer_counts: Counter[str] | None = None  # by replica, during the long round
        self._awaits_long_round = schedule.long_round > 0
        self._latest_leader = ""
        self._former_leaders: list[str] = []  # that have not restarted since
        self._refusals: set[tuple[str, bool]] = set()  # (replica, whether it refused a read)
        self._jumped_ns = self._outage_count = 0

    def actions(self) -> Iterator[Action]:
        """Yield the actions of a schedule. The caller applies each before it takes the next."""
        cluster, schedule = self._cluster, self._schedule
        branches = dict(schedule.branches)
        self._roles = {event.node: event.role for event in cluster.events}
        observed = len(cluster.events)
        for number in takewhile(lambda number: number < self._length, count()):
            if number in branches:
                self._rng.seed(branches[number])
            for event in cluster.events[observed:]:
                if self._would_lead_twice(event):
                    return
                self._observe(event)
            observed = len(cluster.events)
            self._network.in_flight += cluster.outbox
            cluster.outbox.clear()
            if cluster.events[-1].action == self._burst_end > 0 and "loss" in self._freedoms:
                self._network.keep_latest()
            elapsed_ns = cluster.clocks.true_ns - START_NS + self._jumped_ns
            if schedule.is_brief and elapsed_ns > BRIEF_MS * MILLISECOND_NS:
                break
            if self._timer_counts is not None:
                yield self._continue_long_round()
                continue
            self._actions_left -= 1
            if self._actions_left < 0:
                self._next_round()
            yield self._planned_actions.popleft() if self._planned_actions else self._draw_action()
        if schedule.heal_ms:
            in_flight = [*self._network.undelivered(), *cluster.outbox]
            arriving = () if "loss" in self._freedoms else tuple(in_flight)
            yield Action(next(self._ids), "heal", in_flight=arriving)

    def _would_lead_twice(self, event: RawEvent) -> bool:
        """Return whether the schedule must end, since the model forbids what may come next."""
        is_allowed = "repeated-leadership" in self._freedoms
        return not is_allowed and event.role == "candidate" and event.node in self._former_leaders

    def _observe(self, event: RawEvent) -> None:
        """Note a step, and perhaps begin a round or send old messages to the replica."""
        node = event.node
        if self._timer_counts is not None:
            self._timer_counts[node] += event.kind == "timer"
            self._roles[node] = event.role
            return
        before, self._roles[node] = self._roles[node], event.role
        is_new_role, is_restart = before != event.role, event.kind == "start"
        if is_restart:
            self._former_leaders = [each for each in self._former_leaders if each != node]
        elif is_new_role and before == "leader":
            self._former_leaders.append(node)
        if event.request is not None and any(error for _, error, _ in event.responses):
            self._refusals.add((node, event.request.kind == "read"))
        self._network.send_old_messages(node, boost=8 if is_new_role or is_restart else 1)
        has_answered = any(not error for _, error, _ in event.responses)
        is_in_burst = event.action <= self._burst_end
        # Without a leader, a restart costs no election, so it can come after many responses.
        restart_rate = self._rates.restart / (40 if self._schedule.has_leader else 4)
        if has_answered and not is_in_burst and self._rng.random() < restart_rate:
            self._planned_actions.append(self._action("restart", node))
        weight = 0.1 * (is_new_role or has_answered)
        if is_new_role and event.role == "leader":
            self._latest_leader, weight = node, 1.0
        may_end = not (is_restart or is_in_burst or self._planned_rounds)
        if may_end and self._rng.random() < self._rates.sudden_end * weight:
            self._begin_round(node, is_sudden=True)

    # Rounds.

    def _next_round(self) -> None:
        rng, network = self._rng, self._network
        leaders = network.connected(self._cluster.nodes_in_role("leader"))
        if not leaders and self._cluster.nodes_in_role("candidate") and rng.random() < 0.7:
            self._set_pace(3, self._request_rate, is_calm=True)  # little happens without a leader
        elif self._awaits_long_round and len(self._cluster.events) > self._schedule.length // 4:
            self._begin_long_round()
        elif self._planned_rounds:
            self._planned_rounds.popleft()()
        else:
            self._begin_round(self._latest_leader or rng.choice(self._members))

    def _set_pace(self, actions_per_node: int, request_rate: float, *, is_calm: bool) -> None:
        self._actions_left, self._timers_left = actions_per_node * len(self._members), 2
        self._request_rate, self._network.is_calm = request_rate, is_calm

    def _begin_round(self, node: str, is_sudden: bool = False) -> None:
        """Draw the faults of a round. Most affect ``node``: the leader, or one that just acted."""
        rng, rates, network, members = self._rng, self._rates, self._network, self._members
        if self._schedule.has_leader:
            pace = rng.choice((3, 6, 10, 14)), rng.choice((0.01, 0.05, 0.2, 0.5))
        else:  # no round needs time for an election
            pace = rng.choice((2, 4, 8)), rng.choice((0.03, 0.15, 0.3, 0.5))
        self._set_pace(*pace, is_calm=rng.random() < rates.calm)
        self._timers_left = rng.choice((1, 2, 4, 20))
        for resumed in network.resume() if rng.random() < 0.7 else ():
            if rng.random() < 0.5 and (request := self._draw_request(resumed)):
                self._planned_actions.append(request)
        can_partition = bool(self._freedoms & {"loss", "delay"})
        if can_partition and self._roles[node] == "leader" and rng.random() < rates.comeback:
            self._plan_comeback(node)
            return
        other, draw = rng.choice(members), rng.random()
        if draw < 0.35:
            network.heal()
        elif draw < 0.85 and can_partition:
            network.isolate(node if rng.random() < 0.8 else other)
        if not self._schedule.has_leader or network.connected([self._latest_leader]) == [node]:
            self._plan_burst(rates.burst)
        if rng.random() < rates.restart:
            victims = rng.choice(([node], [node], [other], [other], members))
            self._planned_actions += [self._action("restart", each) for each in victims]
        elif rng.random() < rates.pause and len(network.paused) < len(members) // 2:
            network.paused.setdefault(node, [])
        if rng.random() < rates.election * (0.3 if is_sudden else 1):
            self._fire_first(self._former_leaders if rng.random() < 0.4 else [])

    def _begin_long_round(self) -> None:
        """Begin a partition in which timers keep firing, so that counters of attempts overflow."""
        network, rng = self._network, self._rng
        self._awaits_long_round, self._timer_counts = False, Counter()
        self._set_pace(6, 0.3, is_calm=True)
        network.resume()
        others = [node for node in self._members if self._roles[node] != "leader"]
        if self._freedoms & {"loss", "delay"}:
            network.isolate(rng.choice(others or self._members), is_clean=rng.random() < 0.5)

    def _continue_long_round(self) -> Action:
        """Return its next action. Requests come only at its start, and it has no other faults."""
        counts, network = self._timer_counts, self._network
        assert counts is not None, "the long round is in progress"
        self._length += 1
        is_exhausted = self._length > self._schedule.length + LONG_ROUND_ACTIONS_MAX
        if is_exhausted or max(counts.values(), default=0) > self._schedule.long_round:
            self._timer_counts = None
            if self._rng.random() < 0.6:  # heal soon, before a restart or a write hides the damage
                self._length -= self._schedule.length * 2 // 3
        if self._actions_left > 0:
            self._actions_left -= 1
            return self._draw_action()
        if message := network.next_message():
            return Action(next(self._ids), "deliver", message[2], message)
        if not (timers := self._cluster.timers()):
            self._timer_counts = None
        return Action(next(self._ids), "timer", min(timers, default=(0, self._members[0]))[1])

    def _plan_comeback(self, leader: str) -> None:
        """Plan the rounds in which ``leader`` is isolated under load, replaced, and re-elected.

        It then has the state of an earlier leadership, which single random rounds seldom reach.
        """
        rng, network = self._rng, self._network

        def begin(*steps: Callable[[], None]) -> None:
            self._set_pace(rng.choice((4, 6)), rng.choice((0, 0, 0.05)), is_calm=True)
            for step in steps:
                step()

        def load(actions_per_node: int) -> None:
            self._set_pace(actions_per_node, 0.5, is_calm=True)
            self._timers_left = 20

        network.isolate(leader, is_clean=True)
        load(rng.choice((2, 5, 8)))
        self._plan_burst(self._rates.burst, leader)
        self._planned_rounds += [
            partial(begin, partial(self._fire_first, [])),
            *([partial(begin, network.heal)] if rng.random() < 0.85 else []),
            partial(begin, network.heal, partial(self._fire_first, [leader])),
            partial(load, 6),
        ]

    def _plan_burst(self, probability: float, node: str = "") -> None:
        size, extra = self._schedule.burst, self._length - self._schedule.length
        if self._rng.random() >= probability or extra >= BURSTS_MAX * size:
            return
        if node := node or self._choose_server(is_read=False):
            ids = [*islice(self._ids, size)]
            kind, keys = self._clients.burst(ids)
            for action_id, key in zip(ids, keys, strict=True):
                self._planned_actions.append(Action(action_id, kind, node, key=key))
            self._burst_end = ids[-1]
            self._length += size
            self._actions_left += size

    def _fire_first(self, preferred: list[str]) -> None:
        """Let one replica's timer fire first: its clock jumps, or all other replicas pause."""
        groups = (preferred, self._favourites, self._members)
        waiting = ([node for node in group if self._roles[node] != "leader"] for group in groups)
        if not (nodes := next(filter(None, map(self._network.connected, waiting)), None)):
            return
        node = self._rng.choice(nodes)
        remaining_ns = next((ns for ns, each in self._cluster.timers() if each == node), 0)
        if remaining_ns > TIMER_WAIT_NS:
            remaining_ns = 0
        if "clock-rates" in self._freedoms:
            jump_ns = max(remaining_ns, JUMP_MIN_NS)
            self._jumped_ns += jump_ns
            self._planned_actions.append(self._action("timer", node, jump_ns=jump_ns))
        elif "pauses" in self._freedoms and remaining_ns:
            self._planned_actions.append(self._action("timer", node))

    # Actions.

    def _draw_action(self) -> Action:
        rng, network = self._rng, self._network
        while True:
            backlog_max = (2 if self._schedule.has_leader else 6) * len(self._members)
            is_congested = len(network.in_flight) > backlog_max
            request_rate = self._request_rate * (0.1 if is_congested else 1)
            if rng.random() < request_rate and (request := self._draw_request()):
                return request
            is_timer_early = not network.is_calm and rng.random() < self._rates.early_timer
            if not is_timer_early and (message := network.next_message()):
                return self._deliver(message)
            timers = (timer for timer in self._cluster.timers() if timer[1] not in network.paused)
            remaining_ns, node = min(timers, default=(0, ""))
            is_awaited = not self._schedule.is_brief and rng.random() < 0.1
            if node and (remaining_ns <= TIMER_WAIT_NS or is_awaited):
                self._timers_left -= remaining_ns > 0
                if self._timers_left < 0:
                    self._actions_left = min(self._actions_left, 2 * len(self._members))
                return self._action("timer", node)
            if not network.in_flight:
                return self._draw_request() or Action(next(self._ids), "deliver")

    def _deliver(self, message: MessageId) -> Action:
        """Return the delivery of a message, or a restart of its receiver that precedes it.

        A promise to one replica is tested when another one is heard next, so that is the time for a
        restart or a pause.
        """
        _, sender, node, _ = message
        is_probe = self._senders.get(node, sender) != sender and self._roles[node] == "follower"
        self._senders[node] = sender
        delivery = self._action("deliver", node, is_probe=is_probe, message=message)
        if is_probe and self._rng.random() < self._rates.restart / 6:
            if self._rates.wait and self._rng.random() < 0.5:
                delivery = msgspec.structs.replace(delivery, wait_ns=self._draw_wait_ns(node))
            self._planned_actions.append(delivery)
            return self._action("restart", node)
        return delivery

    def _draw_request(self, node: str = "") -> Action | None:
        must_wait = "concurrent-requests" not in self._freedoms
        if not self._schedule.key_count or (must_wait and self._cluster.has_pending_requests()):
            return None
        is_read = self._rng.random() >= self._rates.write
        if not (node := node or self._choose_server(is_read)):
            return None
        action_id = next(self._ids)
        kind, fields = (self._clients.read if is_read else self._clients.write)(action_id, node)
        return self._action(kind, node, action_id, **fields)

    def _choose_server(self, is_read: bool) -> str:
        """Return a replica for a request, mostly one that serves: also a deposed leader."""
        rng, paused = self._rng, self._network.paused
        running = [node for node in self._members if node not in paused]
        servers = [node for node in running if self._roles[node] == "leader"]
        if not self._schedule.has_leader:
            servers = [node for node in self._favourites if node not in paused]
        elif not servers or rng.random() < 0.4:  # a follower may serve too, as the tail of a chain
            servers = [node for node in running if (node, is_read) not in self._refusals] or servers
        if rng.random() < 0.03:
            servers = running
        return rng.choice(servers) if servers else ""

    def _draw_wait_ns(self, node: str) -> int:
        """Return the length of a pause. Most end next to a time limit after a step of ``node``."""
        rng, schedule, now_ns = self._rng, self._schedule, self._cluster.clocks.true_ns
        longest_ns = (1 if schedule.is_brief else 60) * SECOND_NS
        steps = [event.at_ns for event in self._cluster.events[-60:] if event.node == node]
        ends = [
            at_ns + limit_ms * MILLISECOND_NS + rng.randint(-NEAR_NS, NEAR_NS) - now_ns
            for at_ns in steps[-rng.choice((1, 1, 4)) :]
            for limit_ms in schedule.limits_ms
        ]
        if (ends := [ns for ns in ends if 0 < ns <= longest_ns]) and rng.random() < 0.7:
            return rng.choice(ends)
        return int(10 ** rng.uniform(7, log10(longest_ns)))

    def _action(
        self, kind: Any, node: str, action_id: int = 0, *, is_probe: bool = False, **fields: Any
    ) -> Action:
        """Return an action on ``node``, perhaps with a pause, a clock step or a crash."""
        rng, rates, is_calm = self._rng, self._rates, self._network.is_calm
        if rng.random() < rates.wait * (5 if is_probe or kind == "read" else not is_calm):
            fields["wait_ns"] = self._draw_wait_ns(node)
        is_outage = rng.random() < rates.outage * (30 if kind == "restart" else 1)
        if is_outage and self._outage_count < OUTAGES_MAX:
            self._outage_count += 1
            fields["wait_ns"] = OUTAGE_MS * MILLISECOND_NS
        if rng.random() < rates.wall_step:
            sign, exponent = rng.choice(((-1, 12), (-1, 12), (1, 12), (1, 17)))  # 17: years
            fields["wall_offset_ns"] = sign * int(10 ** rng.uniform(7, exponent))
        if rng.random() < rates.early_input and kind not in ("timer", "restart"):
            fields["is_early"] = True
        if rng.random() < rates.crash and self._cluster.crash_count < CRASHES_MAX:
            fields["crash"] = rng.randint(1, 12)
        return Action(action_id or next(self._ids), kind, node, **fields)
