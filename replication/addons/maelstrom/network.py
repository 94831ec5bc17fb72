"""The network between replicas: each message passes through this process."""

from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from random import Random

from replication.history import LinkTotals
from replication.node.link_faults import LinkFaultInjector, SendQueue, group_faults_by_link
from replication.plan.model import LinkRule
from replication.protocol import NodeId
from replication.system import Clock, Link


class EmulatedNetwork:
    """Applies link faults (loss, delay etc.) per direction between any two replicas."""

    def __init__(self, clock: Clock, rng: Random, deliver: Callable[[NodeId, bytes], None]) -> None:
        """Create a network that calls ``deliver(destination, line)`` when a message arrives."""
        self._clock = clock
        self._rng = rng
        self._deliver = deliver
        self.gates: dict[Link, LinkFaultInjector] = {}  # only for links that have had a fault
        self._queues: dict[Link, SendQueue] = {}
        self.totals = LinkTotals()
        self.bytes: Counter[Link] = Counter()

    def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Replace the active rules with ``rules``."""
        faults = group_faults_by_link(rules, "source", "destination")
        for link in faults:
            gate = self.gates.setdefault(link, LinkFaultInjector(self._rng))
            self._queues.setdefault(link, SendQueue(gate, self._clock.now_ns, self._clock.at))
        for link, gate in self.gates.items():
            gate.fault = faults.get(link)

    def send(self, source: NodeId, destination: NodeId, line: bytes) -> bool:
        """Send one message (a line of JSON); return False if a link fault drops it immediately.

        A delayed message may still be dropped later, if its link is partitioned in the meantime.
        """
        link = source, destination
        self.totals.messages += 1
        self.totals.bytes += len(line)
        self.bytes[link] += len(line)
        gate = self.gates.get(link)
        if gate is None:
            self._deliver(destination, line)
            return True
        queue = self._queues[link]
        if not queue.must_wait(len(line), self._clock.now_ns()):
            return self._transmit(gate, destination, line, len(line))
        is_queued = queue.add(len(line), partial(self._transmit, gate, destination, line, 0))
        self.totals.dropped += not is_queued
        return is_queued

    def _transmit(
        self, gate: LinkFaultInjector, destination: NodeId, line: bytes, size: int
    ) -> bool:
        now_ns = self._clock.now_ns()
        delays_ns = gate.delays_ns(size, now_ns)
        self.totals.dropped += not delays_ns
        for delay_ns in delays_ns:
            if delay_ns:
                gate.in_flight += 1
                deliver = partial(self._deliver_delayed, gate, destination, line)
                self._clock.at(now_ns + delay_ns, deliver)
            else:
                self._deliver(destination, line)
        return bool(delays_ns)

    def _deliver_delayed(self, gate: LinkFaultInjector, destination: NodeId, line: bytes) -> None:
        gate.in_flight -= 1
        if gate.fault is not None and gate.fault.loss >= 1:
            gate.dropped += 1
            self.totals.dropped += 1
        else:
            self._deliver(destination, line)
