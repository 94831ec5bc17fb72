"""Links between nodes, and between clients and nodes.

A link between two nodes is an ordered stream, like the real peer link: the messages of one turn
form a frame, and any number of frames are in flight. Link faults come from the plan (``LinkRule``)
and apply to each message (``gate``). Messages with an injected delay travel outside the frames, so
with jitter they overtake each other.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, partial
from heapq import heappush
from random import Random

from google.protobuf.message import Message

from replication.history import LinkTotals, planned_client
from replication.node.invariants import Frame
from replication.node.link_faults import (
    LinkFaultInjector,
    MessageFault,
    SendQueue,
    group_faults_by_link,
)
from replication.node.message_kinds import MessageTest
from replication.plan.hardware import ConstantDelay, Delay, NetworkSettings
from replication.plan.model import LinkRule
from replication.plan.workloads.operations import named_rng
from replication.protocol import NodeId
from replication.running.simulation.loop import Timeline, VirtualClock

Deliver = Callable[[Frame], None]
# It gets the messages and their arrival time, or None if they are lost.
SendObserver = Callable[[Sequence[Message], int | None], None]


DRAWN_AHEAD = 4


class NetworkRoute:
    """A simulated one-way route between two endpoints, which delays or loses messages."""

    def __init__(self, delay: Delay, make_rng: Callable[[], Random]) -> None:
        self._make_rng = make_rng
        self._rng: Random | None = None
        self._predrawn: list[float] | None = None  # pre-drawn random numbers, in reverse order
        is_constant = isinstance(delay, ConstantDelay)
        self.draw_delay_ns = _constant_sampler(delay) if is_constant else delay.sampler(self.rng)
        self.gate: LinkFaultInjector | None = None  # while a fault is active
        self.longest_delay_ns = 0  # of a message that was held back
        # The active faults that affect only one kind of message.
        self.kind_gates: tuple[tuple[MessageTest, LinkFaultInjector], ...] = ()

    @property
    def rng(self) -> Random:
        """This route's random generator, created on demand because it takes 2.5 KB."""
        if self._rng is None:
            self._rng = self._make_rng()
            if self._predrawn is not None:
                for _ in range(DRAWN_AHEAD - len(self._predrawn)):
                    self._rng.random()
        return self._rng

    def next_random(self) -> float:
        """Return this route's next random number, the same that ``rng.random()`` would return.

        The first few numbers are drawn in advance, and their generator is discarded to save memory.
        Most links in a large cluster carry only one or two messages.
        """
        if self._rng is None:
            if self._predrawn is None:
                draw = self._make_rng().random
                self._predrawn = [draw() for _ in range(DRAWN_AHEAD)][::-1]
            if self._predrawn:
                return self._predrawn.pop()
        return self.rng.random()

    def delay_ns(self) -> int | None:
        """Draw and return the delay of one message, or return None if the message is lost."""
        if self.gate is None:
            return self.draw_delay_ns()
        extra_ns = self.gate.delay_ns()
        if extra_ns is None:
            return None
        self.longest_delay_ns = max(self.longest_delay_ns, extra_ns)
        return self.draw_delay_ns() + extra_ns


class VirtualLink(NetworkRoute):
    """The simulated connection from one node to another, which sends messages in batches."""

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
        self._counts_bytes = settings.count_bytes or self._bandwidth > 0
        self._is_unreliable = settings.loss > 0 or settings.duplicate > 0 or settings.reorder > 0
        self.on_send: SendObserver | None = None  # observer of sent messages
        self.waiting: list[Message] = []  # the next frame
        self._free_ns = 0  # when the next frame may leave
        self.down_until_ns = 0  # reconnecting until then; messages sent earlier are lost
        self._last_arrival_ns = 0
        self._queue: SendQueue | None = None  # from the first bandwidth fault on

    def send_frame(self, leave_ns: int) -> None:
        """Send the messages in ``waiting`` as one frame (batch) at ``leave_ns``.

        With limited bandwidth, the frame waits until the previous one has been transmitted.
        Call this once each time ``waiting`` becomes non-empty.
        """
        if leave_ns < self._free_ns:
            self._timeline.schedule_at(self._free_ns, self._send_next_frame)
            return
        messages, self.waiting = self.waiting, []
        if leave_ns < self.down_until_ns:
            self._totals.dropped += len(messages)
            if self.on_send is not None:
                self.on_send(messages, None)
            return
        self.frames += 1
        delay_ns, transmission_ns = self.draw_delay_ns(), 0
        if self._counts_bytes:
            frame_bytes = 0
            for message in messages:
                frame_bytes += message.ByteSize()
            self.bytes += frame_bytes
            if self._bandwidth:
                transmission_ns = frame_bytes * 1_000_000_000 // self._bandwidth
        self.messages += len(messages)
        arrival_ns = leave_ns + transmission_ns + delay_ns
        if arrival_ns < self._last_arrival_ns:
            # A stream keeps its order: no frame arrives before the one sent earlier.
            arrival_ns = self._last_arrival_ns
        self._last_arrival_ns = arrival_ns
        self._free_ns = leave_ns + transmission_ns if transmission_ns else 0
        if self.kind_gates:
            messages = self._apply_kind_faults(messages, arrival_ns)
            if not messages:
                return
        if self._is_unreliable or self.gate is not None:
            messages = self._apply_faults(messages, arrival_ns)
            if not messages:
                return
        if self.on_send is not None:
            self.on_send(messages, arrival_ns)
        timeline = self._timeline
        heappush(
            timeline.heap,
            (arrival_ns, timeline.next_sequence(), self._deliver, (self._sender, messages)),
        )

    def flush(self) -> None:
        """Send the waiting messages now, even if the link is busy."""
        if self.waiting:
            self._free_ns = 0
            self.send_frame(self._timeline.now_ns)

    def reset(self) -> None:
        """Discard the unsent messages on this link, because its sender has crashed."""
        self.waiting.clear()
        self._free_ns = 0
        self.clear_queue()

    def clear_queue(self) -> None:
        """Discard the messages that wait for a bandwidth fault: their connection has ended."""
        if self._queue is not None:
            self._totals.dropped += self._queue.clear()

    def _send_next_frame(self, _: None) -> None:
        if self.waiting:
            self.send_frame(self._timeline.now_ns)

    def _apply_faults(
        self, messages: Sequence[Message], arrival_ns: int, *, has_waited: bool = False
    ) -> list[Message]:
        """Apply loss, delay and duplication to ``messages``, and return those that arrive on time.

        Delayed messages and duplicates are scheduled for separate delivery.
        """
        settings, gate = self._settings, self.gate
        draw = self.next_random if self._rng is None else self._rng.random
        steady: list[Message] = []
        for message in messages:
            late_ns = 0
            copies: Sequence[int] = ()
            if gate is not None:
                size = 0 if has_waited else _throttled_size(message, gate)
                if size and self._queue_if_busy(gate, message, size, arrival_ns):
                    continue
                delays_ns = gate.delays_ns(size, arrival_ns)
                if not delays_ns:
                    self._drop_message(message)
                    continue
                late_ns, *copies = delays_ns
            if settings.loss and draw() < settings.loss:
                self._drop_message(message)
                continue
            if settings.reorder and draw() < settings.reorder:
                late_ns += int(draw() * settings.reorder_hold_ns)
            if late_ns:
                self._deliver_separately(message, arrival_ns + late_ns)
            else:
                steady.append(message)
            for copy_ns in copies:
                self._deliver_separately(message, arrival_ns + copy_ns)
            if settings.duplicate and draw() < settings.duplicate:
                self._deliver_separately(message, arrival_ns + late_ns + self.draw_delay_ns())
        return steady

    def _queue_if_busy(
        self, gate: LinkFaultInjector, message: Message, size: int, arrival_ns: int
    ) -> bool:
        """Return whether ``message`` has to wait for a bandwidth fault, and if so queue it."""
        if self._queue is None:
            clock = VirtualClock(self._timeline, 0)
            self._queue = SendQueue(gate, clock.now_ns, clock.at)
        if not self._queue.must_wait(size, arrival_ns):
            return False
        if not self._queue.add(size, partial(self._send_queued, message, arrival_ns)):
            self._drop_message(message)
        return True

    def _send_queued(self, message: Message, earliest_ns: int) -> None:
        arrival_ns = max(earliest_ns, self._timeline.now_ns)
        if self._apply_faults([message], arrival_ns, has_waited=True):
            self._deliver_separately(message, arrival_ns)

    def _apply_kind_faults(self, messages: Sequence[Message], arrival_ns: int) -> list[Message]:
        """Apply the faults that select a kind of message; return the messages that stay on time."""
        steady: list[Message] = []
        for message in messages:
            delays_ns = [0]  # one for each copy
            for is_selected, gate in self.kind_gates:
                if delays_ns and is_selected(message):
                    first_ns, *others_ns = delays_ns
                    delays_ns = [first_ns + ns for ns in gate.delays_ns(0, arrival_ns)] + others_ns
            if not delays_ns:
                self._drop_message(message)
            for late_ns in delays_ns:
                if not late_ns:
                    steady.append(message)
                elif self._apply_faults([message], arrival_ns + late_ns):
                    self._deliver_separately(message, arrival_ns + late_ns)
        return steady

    def _drop_message(self, message: Message) -> None:
        self._totals.dropped += 1
        if self.on_send is not None:
            self.on_send([message], None)

    def _deliver_separately(self, message: Message, arrival_ns: int) -> None:
        alone = [message]
        self.longest_delay_ns = max(self.longest_delay_ns, arrival_ns - self._timeline.now_ns)
        if self.on_send is not None:
            self.on_send(alone, arrival_ns)
        self._timeline.schedule_at(arrival_ns, self._deliver, (self._sender, alone))


def _throttled_size(message: Message, gate: LinkFaultInjector) -> int:
    """Return the message's size in bytes, or 0 without a bandwidth fault: measuring is slow."""
    return message.ByteSize() if gate.fault is not None and gate.fault.bytes_per_s else 0


# A constant delay needs no randomness.
_constant_sampler = cache(lambda delay: delay.sampler(Random(0)))


class Network:
    """All routes between nodes and clients, and their active faults."""

    def __init__(
        self,
        timeline: Timeline,
        settings: NetworkSettings,
        seed: int,
        kinds: Callable[[], Mapping[str, MessageTest]] = dict,
    ) -> None:
        """``kinds`` returns the kinds of the protocol's messages, which rules may select."""
        self._kinds = kinds
        self._timeline = timeline
        self._settings = settings
        self._seed = seed
        self._totals = LinkTotals()
        self._routes: dict[tuple[str, str], NetworkRoute] = {}
        self._faults: dict[tuple[str, str], dict[str, MessageFault]] = {}  # active, by kind
        # Of every route and kind of message that ever had a fault; the kind "" means all.
        self._gates: dict[tuple[str, str], dict[str, LinkFaultInjector]] = {}
        self.on_faults_changed: Callable[[], None] = lambda: None

    def create_link(self, sender: NodeId, receiver: NodeId, deliver: Deliver) -> VirtualLink:
        """Create the link from ``sender`` to ``receiver``. Call this only once per direction."""
        make_rng = partial(named_rng, self._seed, f"network:{sender}>{receiver}")
        link = VirtualLink(sender, deliver, self._timeline, self._settings, make_rng, self._totals)
        self._routes[sender, receiver] = link
        self._apply_link_fault(sender, receiver)
        return link

    def longest_delay_ns(self) -> int:
        """Return the longest time for which a fault, or reordering, has held back a message."""
        return max((route.longest_delay_ns for route in self._routes.values()), default=0)

    def totals(self) -> LinkTotals:
        links = [way for way in self._routes.values() if isinstance(way, VirtualLink)]
        return LinkTotals(
            messages=sum(link.messages for link in links),
            bytes=sum(link.bytes for link in links),
            frames=sum(link.frames for link in links),
            dropped=self._totals.dropped,
        )

    def link_bytes(self) -> dict[tuple[str, str], int]:
        return {
            link: way.bytes for link, way in self._routes.items() if isinstance(way, VirtualLink)
        }

    def get_route(self, source: str, destination: str) -> NetworkRoute:
        """Return the route between two endpoints. Client routes are created on first use."""
        route = self._routes.get((source, destination))
        if route is None:
            # An extra client shares the routes of its planned client, and so their faults.
            source, destination = planned_client(source), planned_client(destination)
            route = self._routes.get((source, destination))
        if route is None:
            make_rng = partial(named_rng, self._seed, f"network:{source}>{destination}")
            route = NetworkRoute(self._settings.clients, make_rng)
            self._routes[source, destination] = route
            self._apply_link_fault(source, destination)
        return route

    def set_rules(self, rules: Iterable[LinkRule]) -> None:
        before, self._faults = self._faults, {}
        grouped = group_faults_by_link(rules, "source", "destination", "message")
        for (source, destination, kind), fault in grouped.items():
            self._faults.setdefault((source, destination), {})[kind] = fault
        for way in {**before, **self._faults}:
            if before.get(way) != self._faults.get(way):
                self._apply_link_fault(*way)
        self.on_faults_changed()

    def fault(self, source: str, destination: str) -> MessageFault | None:
        """Return the active fault that affects all messages of a route, if there is one."""
        return self._faults.get((source, destination), {}).get("")

    def affected_message_counts(
        self, verb: str, links: Iterable[tuple[str, str]]
    ) -> dict[tuple[str, str], int]:
        """Count the messages on each link by a fault's effect, such as "dropped" or "delayed"."""
        return {
            link: sum(getattr(gate, verb) for gate in self._gates.get(link, {}).values())
            for link in links
        }

    def _apply_link_fault(self, source: str, destination: str) -> None:
        """Apply its active faults to a route, unless the route has not been created yet."""
        way = self._routes.get((source, destination))
        if way is None:
            return
        if way.gate is not None:
            way.gate.fault = None  # its queue may still have messages
        way.gate, way.kind_gates = None, ()
        for kind, fault in self._faults.get((source, destination), {}).items():
            gates = self._gates.setdefault((source, destination), {})
            if kind not in gates:
                gates[kind] = LinkFaultInjector(way.rng)
            gates[kind].fault = fault
            if not kind:
                way.gate = gates[kind]
            elif test := self._kinds().get(kind):
                way.kind_gates += ((test, gates[kind]),)
