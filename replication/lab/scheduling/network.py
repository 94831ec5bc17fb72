"""The messages of a schedule: which arrives next, and which are lost, delayed or duplicated."""

from collections import deque
from random import Random

from replication.lab.scheduling.rates import Rates
from replication.lab.scheduling.stepped_cluster import MessageId

RELEASED_MAX = 8  # old messages that arrive at one replica together
Link = tuple[str, str]  # (sender, receiver)


class Network:
    """The messages that were sent, the current partition, and the replicas that are paused."""

    def __init__(self, members: tuple[str, ...], rates: Rates, rng: Random) -> None:
        self._members, self._rates, self._rng = members, rates, rng
        self.in_flight: list[MessageId] = []
        self.is_calm = False  # apart from a partition, messages arrive once and in order
        self.minority: set[str] = set()
        self.paused: dict[str, list[MessageId]] = {}  # each with the messages that wait for it
        self._blocked: set[Link] = set()
        self._released: deque[MessageId] = deque()
        self._held: dict[str, list[MessageId]] = {node: [] for node in members}
        self._delivered: dict[str, list[MessageId]] = {node: [] for node in members}

    def connected(self, nodes: list[str]) -> list[str]:
        """Return those of ``nodes`` that run, and are on the larger side of the partition."""
        return [node for node in nodes if node not in self.minority and node not in self.paused]

    def heal(self) -> None:
        self._blocked, self.minority = set(), set()

    def isolate(self, node: str, *, is_clean: bool = False) -> None:
        """Replace the partition by one that leaves ``node`` without a majority.

        A clean partition has the largest minority, and blocks both directions.
        """
        rng, members = self._rng, self._members
        size = max(1, (len(members) - 1) // 2)
        if not is_clean and rng.random() < 0.35:
            size = rng.randint(1, len(members) // 2)
        self.minority = {node, *rng.sample([peer for peer in members if peer != node], size - 1)}
        links = [(one, other) for one in members for other in members]
        outgoing = {(a, b) for a, b in links if a in self.minority and b not in self.minority}
        incoming = {(b, a) for a, b in outgoing}
        self._blocked = outgoing | incoming
        if not is_clean and rng.random() < 0.35:
            scattered = {link for link in links if rng.random() < 0.3}
            self._blocked = rng.choice((outgoing, incoming, scattered))

    def resume(self) -> list[str]:
        """Resume the paused replicas, and return them."""
        paused, self.paused = self.paused, {}
        for waiting in paused.values():
            self.in_flight[:0] = waiting
        return [*paused]

    def send_old_messages(self, node: str, boost: float) -> None:
        """Perhaps let some consecutive old messages reach ``node``: delayed ones, or duplicates."""
        rng, rates = self._rng, self._rates
        for old, rate in (
            (self._held[node], rates.release),
            (self._delivered[node], rates.duplicate),
        ):
            if old and rng.random() < rate * boost:
                start = max(0, len(old) - 1 - int(rng.expovariate(1 / rng.choice((2, 8, 30)))))
                end = start + rng.randint(1, RELEASED_MAX)
                self._released += old[start:end]
                if old is self._held[node]:
                    del old[start:end]

    def next_message(self) -> MessageId | None:
        """Return the next message that arrives. Those before it are lost or held back."""
        rng, rates = self._rng, self._rates
        while self._released or self.in_flight:
            is_stopped = False
            if self._released:
                message = self._released.popleft()
            else:
                is_reordered = not self.is_calm and rng.random() < rates.reorder
                position = rng.randrange(len(self.in_flight)) if is_reordered else 0
                message = self.in_flight.pop(position)
                is_unlucky = not self.is_calm and rng.random() < rates.loss + rates.hold
                is_stopped = is_unlucky or message[1:3] in self._blocked
            receiver = message[2]
            if is_stopped:
                if rates.release:  # it is lost if it is never released
                    self._held[receiver].append(message)
            elif receiver in self.paused:
                self.paused[receiver].append(message)
            else:
                self._delivered[receiver].append(message)
                return message
        return None

    def keep_latest(self) -> None:
        """Lose all messages in flight but the last one on each link."""
        self.in_flight[:] = {message[1:3]: message for message in self.in_flight}.values()

    def undelivered(self) -> list[MessageId]:
        """Return all messages that have not arrived yet, but still can."""
        waiting = (*self._held.values(), *self.paused.values(), self._released, self.in_flight)
        return [message for messages in waiting for message in messages]
