"""Links between nodes, and between clients and nodes.

A link between two nodes is a stream with one frame in flight, like the real peer link: messages
that queue up until the frame is acknowledged form the next one. Link faults come from the plan
(``LinkRule``) and apply to each message (``node.gate``). Messages with an injected delay travel
outside the frames, so latency does not limit bandwidth, and with jitter they overtake each other.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import cache, partial
from heapq import heappush
from random import Random

from google.protobuf.message import Message

from replication.history import LinkTotals
from replication.node.link_faults import Fault, Gate, by_link
from replication.plan.hardware import Constant, Delay, NetworkSettings
from replication.plan.model import LinkRule
from replication.plan.workload import stream
from replication.protocol import NodeId
from replication.simulation.loop import Timeline

Deliver = Callable[[tuple[NodeId, Sequence[Message]]], None]
Told = Callable[[Sequence[Message], int | None], None]  # with the arrival time; None if lost


DRAWN_AHEAD = 4


class Way:
    """A one-way route between two endpoints: its current delay and message loss."""

    def __init__(self, delay: Delay, make_rng: Callable[[], Random]) -> None:
        self._make_rng = make_rng
        self._rng: Random | None = None
        self._ahead: list[float] | None = None  # pre-drawn random numbers, in reverse order
        self.draw = _constant(delay) if isinstance(delay, Constant) else delay.sampler(self.rng)
        self.gate: Gate | None = None  # while a fault is active

    @property
    def rng(self) -> Random:
        """This route's random generator, created on demand because it takes 2.5 KB."""
        if self._rng is None:
            self._rng = self._make_rng()
            if self._ahead is not None:
                for _ in range(DRAWN_AHEAD - len(self._ahead)):
                    self._rng.random()
        return self._rng

    def chance(self) -> float:
        """Return ``rng.random()``; the first few numbers are pre-drawn, to keep no generator.

        Most of the links in a large cluster carry a message or two.
        """
        if self._rng is None:
            if self._ahead is None:
                draw = self._make_rng().random
                self._ahead = [draw() for _ in range(DRAWN_AHEAD)][::-1]
            if self._ahead:
                return self._ahead.pop()
        return self.rng.random()

    def delay_ns(self) -> int | None:
        """Return the delay of one message, None when it is lost."""
        if self.gate is None:
            return self.draw()
        extra_ns = self.gate.delay_ns()
        return None if extra_ns is None else self.draw() + extra_ns


class VirtualLink(Way):
    """The stream from one node to another."""

    def __init__(
        self,
        sender: NodeId,
        deliver: Deliver,
        timeline: Timeline,
        settings: NetworkSettings,
        make_rng: Callable[[], Random],
        totals: LinkTotals,
    ) -> None:
        super().__init__(settings.within, make_rng)
        self._sender = sender
        self._deliver = deliver
        self._timeline = timeline
        self._settings = settings
        self._totals = totals
        self.messages = 0  # counters of sent messages, bytes and frames
        self.bytes = 0
        self.frames = 0
        self._bandwidth = settings.bandwidth_bytes_per_second
        self._weighs = settings.count_bytes or self._bandwidth > 0
        self._unsteady = settings.loss > 0 or settings.duplicate > 0 or settings.reorder > 0
        self.told: Told | None = None  # observer of sent messages
        self.waiting: list[Message] = []  # queued until the frame in flight is acknowledged
        self._free_ns = 0  # when that acknowledgement arrives
        self.down_until_ns = 0  # reconnecting until then; messages sent earlier are lost
        self._last_arrival_ns = 0

    def ship(self, leave_ns: int) -> None:
        """Send ``waiting`` as one frame at ``leave_ns``, or once the last one is acknowledged.

        To be called once after messages were added to an empty ``waiting``.
        """
        if leave_ns < self._free_ns:
            self._timeline.at(self._free_ns, self._ship_next)
            return
        messages, self.waiting = self.waiting, []
        if leave_ns < self.down_until_ns:
            self._totals.dropped += len(messages)
            if self.told is not None:
                self.told(messages, None)
            return
        self.frames += 1
        trip_ns = back_ns = self.draw()
        if self._weighs:
            frame_bytes = 0
            for message in messages:
                frame_bytes += message.ByteSize()
            self.bytes += frame_bytes
            if self._bandwidth:
                trip_ns += frame_bytes * 1_000_000_000 // self._bandwidth
        self.messages += len(messages)
        arrival_ns = leave_ns + trip_ns
        if arrival_ns < self._last_arrival_ns:
            # A stream keeps its order: no frame arrives before the one sent earlier.
            arrival_ns = self._last_arrival_ns
        self._last_arrival_ns = arrival_ns
        self._free_ns = arrival_ns + back_ns
        if self._unsteady or self.gate is not None:
            messages = self._stricken(messages, arrival_ns)
            if not messages:
                return
        if self.told is not None:
            self.told(messages, arrival_ns)
        timeline = self._timeline
        heappush(
            timeline.heap,
            (arrival_ns, timeline.next_sequence(), self._deliver, (self._sender, messages)),
        )

    def arrival_ns(self, leave_ns: int, trip_ns: int) -> int:
        """Return a message's arrival time, ignoring faults other than a fixed delay."""
        fault = None if self.gate is None else self.gate.fault
        distance_ns = 0 if fault is None else fault.delay_ns
        return max(max(leave_ns, self._free_ns) + trip_ns, self._last_arrival_ns) + distance_ns

    def reset(self) -> None:
        """Drop the unsent messages of a sender that died."""
        self.waiting.clear()
        self._free_ns = 0

    def _ship_next(self, _: None) -> None:
        if self.waiting:
            self.ship(self._timeline.now_ns)

    def _stricken(self, messages: Sequence[Message], arrival_ns: int) -> list[Message]:
        """Apply faults; return the messages left in the frame. Late ones and copies go alone."""
        settings, gate = self._settings, self.gate
        draw = self.chance if self._rng is None else self._rng.random
        steady: list[Message] = []
        for message in messages:
            late_ns = 0
            copies: Sequence[int] = ()
            if gate is not None:
                delays_ns = gate.delays_ns(_weight(message, gate), arrival_ns)
                if not delays_ns:
                    self._lose(message)
                    continue
                late_ns, *copies = delays_ns
            if settings.loss and draw() < settings.loss:
                self._lose(message)
                continue
            if settings.reorder and draw() < settings.reorder:
                late_ns += int(draw() * settings.reorder_hold_ns)
            if late_ns:
                self._alone(message, arrival_ns + late_ns)
            else:
                steady.append(message)
            for copy_ns in copies:
                self._alone(message, arrival_ns + copy_ns)
            if settings.duplicate and draw() < settings.duplicate:
                self._alone(message, arrival_ns + late_ns + self.draw())
        return steady

    def _lose(self, message: Message) -> None:
        self._totals.dropped += 1
        if self.told is not None:
            self.told([message], None)

    def _alone(self, message: Message, arrival_ns: int) -> None:
        alone = [message]
        if self.told is not None:
            self.told(alone, arrival_ns)
        self._timeline.at(arrival_ns, self._deliver, (self._sender, alone))


def _weight(message: Message, gate: Gate) -> int:
    """Return a message's size if the link is throttled, else 0: measuring it is slow."""
    return message.ByteSize() if gate.fault is not None and gate.fault.bytes_per_s else 0


_constant = cache(lambda delay: delay.sampler(Random(0)))  # a constant delay needs no randomness


class Network:
    """All routes between nodes and clients, and their active faults."""

    def __init__(self, timeline: Timeline, settings: NetworkSettings, seed: int) -> None:
        self._timeline = timeline
        self._settings = settings
        self._seed = seed
        self._totals = LinkTotals()
        self._ways: dict[tuple[str, str], Way] = {}
        self._faults: dict[tuple[str, ...], Fault] = {}  # active
        self._gates: dict[tuple[str, str], Gate] = {}  # of every route that ever had a fault

    def link(self, sender: NodeId, receiver: NodeId, deliver: Deliver) -> VirtualLink:
        """Make the link between two nodes; once per ordered pair."""
        make_rng = partial(stream, self._seed, f"network:{sender}>{receiver}")
        link = VirtualLink(sender, deliver, self._timeline, self._settings, make_rng, self._totals)
        self._ways[sender, receiver] = link
        self._close_gate(sender, receiver)
        return link

    def totals(self) -> LinkTotals:
        """Return the totals of the traffic between nodes so far."""
        links = [way for way in self._ways.values() if isinstance(way, VirtualLink)]
        return LinkTotals(
            messages=sum(link.messages for link in links),
            bytes=sum(link.bytes for link in links),
            frames=sum(link.frames for link in links),
            dropped=self._totals.dropped,
        )

    def link_bytes(self) -> dict[tuple[str, str], int]:
        """Return the bytes that went between nodes so far, by link."""
        return {link: way.bytes for link, way in self._ways.items() if isinstance(way, VirtualLink)}

    def way(self, source: str, destination: str) -> Way:
        """Return the route between two endpoints; a client's is created on first use."""
        route = self._ways.get((source, destination))
        if route is None:
            make_rng = partial(stream, self._seed, f"network:{source}>{destination}")
            route = Way(self._settings.clients, make_rng)
            self._ways[source, destination] = route
            self._close_gate(source, destination)
        return route

    def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Replace the active link faults with these rules."""
        before, self._faults = self._faults, by_link(rules, "source", "destination")
        for way in {**before, **self._faults}:
            if before.get(way) != self._faults.get(way):
                self._close_gate(*way)

    def struck(self, verb: str, links: Iterable[tuple[str, str]]) -> dict[tuple[str, str], int]:
        """Return the gate counter named ``verb`` (such as "dropped") for each of ``links``."""
        gates = self._gates
        return {link: getattr(gates[link], verb) if link in gates else 0 for link in links}

    def _close_gate(self, source: str, destination: str) -> None:
        """Apply the active fault, or none, to a route, if that route exists."""
        way, fault = self._ways.get((source, destination)), self._faults.get((source, destination))
        if way is None:
            return
        if fault is None:
            way.gate = None
            return
        gate = self._gates.get((source, destination))
        if gate is None:
            gate = self._gates[source, destination] = Gate(way.rng)
        gate.fault = fault
        way.gate = gate
