"""Draws the actions of a schedule in which clients read a write that has reached few replicas.

A read inversion needs a partial write, a read that sees it, and then a read whose quorum misses it
(Attiya, Bar-Noy and Dolev 1995). The rounds of ``scheduler`` seldom have all three: their requests
overlap, and messages that arrive in order give successive reads the same quorum.

So here the requests run one at a time, and each ranks the replicas. Messages between the first
replicas arrive first (priorities: Burckhardt et al. 2010, *PCT*), and those that remain after the
response are delayed or lost. A request thus involves as few replicas as its protocol allows, and
the ranking chooses them. This needs no knowledge of the messages or of the quorum sizes.
"""

from collections.abc import Iterator
from itertools import count, islice
from random import Random

from replication.lab.scheduling.clients import Clients
from replication.lab.scheduling.rates import Rates
from replication.lab.scheduling.stepped_cluster import (
    START_NS,
    Action,
    MessageId,
    Schedule,
    SteppedCluster,
)
from replication.lab.system_model import BRIEF_MS, REACTION_MS
from replication.protocol import MILLISECOND_NS

WRITES = 5  # per schedule
REQUEST_ACTIONS_PER_NODE = 8  # four round trips
TIMER_WAIT_NS = 2 * REACTION_MS * MILLISECOND_NS  # for a response that a replica delays


class PartialWrites:
    """Needs the freedom "concurrent-requests", and "delay" or "loss"."""

    def __init__(self, cluster: SteppedCluster, schedule: Schedule) -> None:
        self._cluster, self._schedule = cluster, schedule
        self._rng = rng = Random(schedule.seed)
        self._clients = Clients(schedule, Rates(schedule, rng), rng)
        self._ids = count(1)
        self._in_flight = cluster.outbox  # the cluster appends to it; each request empties it
        self._held: list[MessageId] = []
        self._updated: set[str] = set()  # the replicas whose values changed since the latest write

    def actions(self) -> Iterator[Action]:
        """Yield the actions of a schedule. The caller applies each before it takes the next."""
        cluster, schedule = self._cluster, self._schedule
        leaders: set[str] = set()
        for action in islice(self._draw_actions(), schedule.length):
            yield action
            # Without a change of leader, no replica can lead twice.
            previous, leaders = leaders, {*cluster.nodes_in_role("leader")}
            is_overdue = cluster.clocks.true_ns - START_NS > BRIEF_MS * MILLISECOND_NS
            if previous - leaders or (schedule.is_brief and is_overdue):
                break
        if schedule.heal_ms:
            arriving = () if "loss" in schedule.freedoms else (*self._held, *self._in_flight)
            yield Action(next(self._ids), "heal", in_flight=arriving)

    def _draw_actions(self) -> Iterator[Action]:
        if self._schedule.has_leader:
            yield from self._elect_leader()
        for _ in range(WRITES):
            yield from self._write_and_read()

    def _elect_leader(self) -> Iterator[Action]:
        """Run without faults until there is a leader, and its messages have arrived."""
        cluster = self._cluster
        while self._in_flight or (cluster.timers() and not cluster.nodes_in_role("leader")):
            if self._in_flight:
                yield self._deliver(self._in_flight[0])
            else:
                yield Action(next(self._ids), "timer", min(cluster.timers())[1])

    def _write_and_read(self) -> Iterator[Action]:
        """Write to some replicas. Read from those that have the write, and then from the others."""
        cluster, rng = self._cluster, self._rng
        size = len(cluster.members)
        self._updated.clear()
        node = rng.choice(cluster.nodes_in_role("leader") or cluster.members)
        kind, fields = self._clients.write(action_id := next(self._ids), node)
        copies = rng.randint(1, size // 2 if rng.random() < 0.75 else size)
        write = Action(action_id, kind, node, **fields)
        yield from self._run_request(write, self._rank(updated_first=True), copies)
        key = cluster.requests[action_id].key  # a late attempt has that of its write
        for updated_first in (True, False):
            ranking = self._rank(updated_first=updated_first)
            # The first read's coordinator may also learn of the write only from a reply.
            node = ranking[-1] if updated_first and rng.random() < 0.5 else ranking[0]
            kind, fields = self._clients.read(action_id := next(self._ids), node, key)
            yield from self._run_request(Action(action_id, kind, node, **fields), ranking)

    def _rank(self, *, updated_first: bool) -> list[str]:
        nodes = self._rng.sample(self._cluster.members, len(self._cluster.members))
        return sorted(nodes, key=lambda node: node in self._updated, reverse=updated_first)

    def _run_request(
        self, request: Action, ranking: list[str], copies: int | None = None
    ) -> Iterator[Action]:
        """Run a request until its response, or until ``copies`` replicas are updated."""
        cluster = self._cluster
        ranking = [request.node, *(node for node in ranking if node != request.node)]
        until_ns = cluster.clocks.true_ns + TIMER_WAIT_NS
        self._held += self._in_flight
        self._in_flight.clear()
        action: Action | None = request
        for _ in range(REQUEST_ACTIONS_PER_NODE * len(ranking)):
            if action is None:
                return
            observed = len(cluster.events)
            yield action
            events = cluster.events[observed:]
            self._updated.update(event.node for event in events if event.values is not None)
            answered = [response[0] for event in events for response in event.responses]
            if request.id in answered or (copies is not None and len(self._updated) >= copies):
                return
            action = self._next_delivery(ranking) or self._next_timer(until_ns)

    def _next_delivery(self, ranking: list[str]) -> Action | None:
        def rank(message: MessageId) -> int:
            return max(ranking.index(message[1]), ranking.index(message[2]))

        if "delay" in self._schedule.freedoms:
            message = min(self._in_flight, key=rank, default=None)
        else:
            # Messages must keep their order, so a partition leaves the first majority connected.
            self._in_flight[:] = [
                sent for sent in self._in_flight if rank(sent) <= len(ranking) // 2
            ]
            message = next(iter(self._in_flight), None)
        return None if message is None else self._deliver(message)

    def _next_timer(self, until_ns: int) -> Action | None:
        timer = min(self._cluster.timers(), default=None)
        if timer is None or self._cluster.clocks.true_ns + timer[0] > until_ns:
            return None
        return Action(next(self._ids), "timer", timer[1])

    def _deliver(self, message: MessageId) -> Action:
        self._in_flight.remove(message)
        return Action(next(self._ids), "deliver", message[2], message)
