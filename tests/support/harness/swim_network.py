"""A small deterministic network of SWIM nodes with virtual time, loss, pauses and crashes."""

import itertools
from heapq import heappop, heappush
from random import Random

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.swim import ALIVE, DEAD, MemberTransition, Swim
from leaderless.v1 import dynamo_pb2
from tests.support.harness.dynamo_cluster import MS

STEP_NS = 10 * MS


class SwimNetwork:
    """Nodes that tick every 10 ms; messages take 1 to 3 ms and may be lost."""

    def __init__(self, count: int, seed: int = 1, config: DynamoSettings | None = None) -> None:
        self.rng = Random(seed)
        self.now_ns = 0
        self.loss: dict[str, float] = {}  # probability, for messages to or from each node
        self.paused: set[str] = set()
        self.stopped: set[str] = set()
        self.blocked_links: set[frozenset[str]] = set()
        self.sent = 0
        self.transitions: list[tuple[int, str, MemberTransition]] = []
        self.learned_incarnations: list[
            tuple[int, str, str, int]
        ] = []  # time, observer, peer, incarnation
        names = [f"n{number}" for number in range(1, count + 1)]
        config = config or DynamoSettings()
        self.nodes = {
            name: Swim(
                name,
                [peer for peer in names if peer != name],
                config,
                Random(f"{seed}{name}"),
                0,
                itertools.count(1),
            )
            for name in names
        }
        self._in_flight: list[tuple[int, int, str, str, dynamo_pb2.Gossip]] = []
        self._sequence = 0

    def run(self, duration_ns: int) -> None:
        end_ns = self.now_ns + duration_ns
        while self.now_ns < end_ns:
            self.now_ns += STEP_NS
            while self._in_flight and self._in_flight[0][0] <= self.now_ns:
                at_ns, _, sender, to, gossip = heappop(self._in_flight)
                if to in self.paused:
                    self._schedule_delivery(self.now_ns + STEP_NS, sender, to, gossip)
                elif to not in self.stopped:
                    self.nodes[to].receive(at_ns, sender, gossip)
                    self._drain_outputs(to)
            for name, node in self.nodes.items():
                if name not in self.paused | self.stopped:
                    node.tick(self.now_ns)
                    self._drain_outputs(name)

    def all_agree(self, subject: str, state: dynamo_pb2.MemberState.ValueType) -> bool:
        """Return whether all other running nodes see ``subject`` in ``state``."""
        return all(
            node.state(subject) == state
            for name, node in self.nodes.items()
            if name != subject and name not in self.stopped
        )

    def declared_dead_by(self, subject: str) -> list[str]:
        """Return the nodes that declared ``subject`` dead, in order."""
        return [
            name
            for _, name, transition in self.transitions
            if transition.node == subject and transition.state == DEAD
        ]

    def refutation_count(self, subject: str) -> int:
        """Return how often a node learned that ``subject`` is alive after suspecting it."""
        return sum(
            transition.node == subject and transition.state == ALIVE
            for _, _, transition in self.transitions
        )

    def _drain_outputs(self, name: str) -> None:
        node = self.nodes[name]
        for to, gossip in node.outgoing:
            self.sent += 1
            lost = max(self.loss.get(name, 0.0), self.loss.get(to, 0.0))
            if frozenset((name, to)) not in self.blocked_links and self.rng.random() >= lost:
                self._schedule_delivery(
                    self.now_ns + self.rng.randint(MS, 3 * MS), name, to, gossip
                )
        node.outgoing = []
        self.transitions += [(self.now_ns, name, transition) for transition in node.transitions]
        node.transitions = []
        self.learned_incarnations += [
            (self.now_ns, name, *learned) for learned in node.learned_incarnations
        ]
        node.learned_incarnations = []

    def _schedule_delivery(
        self, at_ns: int, sender: str, to: str, gossip: dynamo_pb2.Gossip
    ) -> None:
        self._sequence += 1
        heappush(self._in_flight, (at_ns, self._sequence, sender, to, gossip))
