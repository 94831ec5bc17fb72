"""Faults on the links between clients and real nodes.

Nodes enforce and count the faults on links between nodes. Faults between clients and nodes are
enforced here, in the clients' process: a blocked request is not sent, a blocked response is
discarded, and the client waits until its attempt times out, as on a real network.
"""

from collections.abc import Iterable
from random import Random
from typing import Protocol

from replication.errors import OperationError, Unreachable
from replication.history import planned_client
from replication.node.link_faults import LinkFaultInjector, group_faults_by_link
from replication.plan.model import LinkRule
from replication.protocol import StorageResponse
from replication.running.client.attempts import Attempt, AttemptSink
from replication.running.host.timers import TimerfdClock


class AttemptTransport(Protocol):
    """Sends attempts to nodes, through gRPC (``Pipelines``) or through a database's driver."""

    def submit(self, attempt: Attempt, sink: AttemptSink) -> bool:
        """Send a client's request to its node; the result is delivered to ``sink`` later.

        Returns False, without sending anything, if the node is not connected.
        """


class ClientLinks:
    """Injects message loss and delay between clients and nodes, separately in each direction."""

    def __init__(self, nodes: AttemptTransport, timers: TimerfdClock, rng: Random) -> None:
        self.nodes = nodes
        self.clock = timers
        self.gates: dict[tuple[str, str], LinkFaultInjector] = {}  # of links that have had a fault
        self._rng = rng

    def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Replace the active loss and delay rules for client links with ``rules``."""
        faults = group_faults_by_link(rules, "source", "destination")
        for link in faults:
            self.gates.setdefault(link, LinkFaultInjector(self._rng))
        for link, gate in self.gates.items():
            gate.fault = faults.get(link)

    def connect(self, client: str, sink: AttemptSink) -> "ClientLink":
        """Return the link from ``client`` to the nodes; results go to ``sink``."""
        return ClientLink(self, planned_client(client), sink)


class ClientLink:
    """One client's link to all nodes, with faults applied in both directions."""

    def __init__(self, links: ClientLinks, client: str, sink: AttemptSink) -> None:
        self._links = links
        self._client = client
        self._sink = sink

    def submit(self, attempt: Attempt) -> bool:
        """Send a client's request to its node, unless a link fault drops or delays it.

        Returns False if nothing was sent because the node is not connected. A dropped or delayed
        request returns True.
        """
        links = self._links
        gate = links.gates.get((self._client, attempt.node))
        delay_ns = 0 if gate is None else gate.delay_ns()
        if delay_ns == 0:
            return links.nodes.submit(attempt, self)
        if delay_ns is not None:
            attempt.node_timeout_ns -= delay_ns  # the deadline does not move
            links.clock.at(links.clock.now_ns() + delay_ns, lambda: self._submit_delayed(attempt))
        return True

    def _submit_delayed(self, attempt: Attempt) -> None:
        if not self._links.nodes.submit(attempt, self):
            self._sink.on_result(attempt, Unreachable(attempt.node))

    def on_result(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        """Pass a node's answer to its client, unless a fault drops it."""
        links = self._links
        gate = links.gates.get((attempt.node, self._client))
        delay_ns = 0 if gate is None else gate.delay_ns()
        if delay_ns == 0:
            self._sink.on_result(attempt, result)
        elif delay_ns is not None:
            when_ns = links.clock.now_ns() + delay_ns
            links.clock.at(when_ns, lambda: self._sink.on_result(attempt, result))
