"""The network between replicas: each message passes through this process."""

from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from random import Random

from replication.history import LinkTotals
from replication.node.link_faults import Gate, by_link
from replication.plan.model import LinkRule
from replication.protocol import NodeId
from replication.system import Clock, Link


class Wires:
    """Applies link faults (loss, delay etc.) per direction between any two replicas."""

    def __init__(self, clock: Clock, rng: Random, deliver: Callable[[NodeId, bytes], None]) -> None:
        """``deliver`` is called with the destination and the line of each arriving message."""
        self._clock = clock
        self._rng = rng
        self._deliver = deliver
        self.gates: dict[Link, Gate] = {}  # only for links that have had a fault
        self.totals = LinkTotals()
        self.bytes: Counter[Link] = Counter()

    def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Replace the active rules with ``rules``."""
        faults = by_link(rules, "source", "destination")
        for link in faults:
            self.gates.setdefault(link, Gate(self._rng))
        for link, gate in self.gates.items():
            gate.fault = faults.get(link)

    def send(self, source: NodeId, destination: NodeId, line: bytes) -> bool:
        """Send a line; return False if it is dropped now. A delayed line may still be dropped."""
        link = source, destination
        self.totals.messages += 1
        self.totals.bytes += len(line)
        self.bytes[link] += len(line)
        gate = self.gates.get(link)
        if gate is None:
            self._deliver(destination, line)
            return True
        now_ns = self._clock.now_ns()
        delays_ns = gate.delays_ns(len(line), now_ns)
        self.totals.dropped += not delays_ns
        for delay_ns in delays_ns:
            if delay_ns:
                gate.in_flight += 1
                self._clock.at(now_ns + delay_ns, partial(self._arrive, gate, destination, line))
            else:
                self._deliver(destination, line)
        return bool(delays_ns)

    def _arrive(self, gate: Gate, destination: NodeId, line: bytes) -> None:
        """Deliver a delayed message, unless its link was partitioned in the meantime."""
        gate.in_flight -= 1
        if gate.fault is not None and gate.fault.loss >= 1:
            gate.dropped += 1
            self.totals.dropped += 1
        else:
            self._deliver(destination, line)
