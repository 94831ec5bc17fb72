"""Faults on the links of a cluster of processes.

Nodes enforce and count the faults on links between nodes. Faults between clients and nodes are
enforced here, in the clients' process: a blocked request is not sent, a blocked response is
discarded, and the client waits until its attempt times out, as on a real network.
"""

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import asdict
from random import Random
from typing import Protocol

from replication.client.session import Attempt, Sink
from replication.cluster.control import ControlFailed
from replication.cluster.launcher import Cluster
from replication.cluster.timers import Timers
from replication.errors import OperationError, Unreachable
from replication.node.link_faults import Gate, by_link, joined
from replication.plan.model import LinkRule
from replication.protocol import NodeId, StorageResponse
from replication.tasks import even_if_one_fails
from replication.v1 import control_pb2, event_pb2


class Nodes(Protocol):
    """Transport for attempts: ``client.grpc_client.Pipelines``, or a database's drivers."""

    def submit(self, attempt: Attempt, sink: Sink) -> bool:
        """Begin the attempt; False when its node is not connected and nothing was sent."""


class ClientLinks:
    """Loss and delay between every client and every node, per direction."""

    def __init__(self, nodes: Nodes, timers: Timers, rng: Random) -> None:
        self.nodes = nodes
        self.clock = timers
        self.gates: dict[tuple[str, str], Gate] = {}  # only for links that have had a fault
        self._rng = rng

    def set_rules(self, rules: Iterable[LinkRule]) -> None:
        """Replace the active rules with ``rules``."""
        faults = by_link(rules, "source", "destination")
        for link in faults:
            self.gates.setdefault(link, Gate(self._rng))
        for link, gate in self.gates.items():
            gate.fault = faults.get(link)

    def connect(self, client: str, sink: Sink) -> "ClientLink":
        """Return the link from ``client`` to the nodes; results go to ``sink``."""
        return ClientLink(self, client, sink)


class ClientLink:
    """One client's link to all nodes, with faults applied in both directions."""

    def __init__(self, links: ClientLinks, client: str, sink: Sink) -> None:
        self._links = links
        self._client = client
        self._sink = sink

    def submit(self, attempt: Attempt) -> bool:
        """Begin the attempt; False when its node is not connected and nothing was sent."""
        links = self._links
        gate = links.gates.get((self._client, attempt.node))
        delay_ns = 0 if gate is None else gate.delay_ns()
        if delay_ns == 0:
            return links.nodes.submit(attempt, self)
        if delay_ns is not None:
            attempt.node_timeout_ns -= delay_ns  # the deadline does not move
            links.clock.at(links.clock.now_ns() + delay_ns, lambda: self._submit_late(attempt))
        return True

    def _submit_late(self, attempt: Attempt) -> None:
        if not self._links.nodes.submit(attempt, self):
            self._sink.answered(attempt, Unreachable(attempt.node))

    def answered(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        """Pass a node's answer to its client, unless a fault drops it."""
        links = self._links
        gate = links.gates.get((attempt.node, self._client))
        delay_ns = 0 if gate is None else gate.delay_ns()
        if delay_ns == 0:
            self._sink.answered(attempt, result)
        elif delay_ns is not None:
            when_ns = links.clock.now_ns() + delay_ns
            links.clock.at(when_ns, lambda: self._sink.answered(attempt, result))


class LinkFaults:
    """The faults on links between nodes of one cluster.

    A rule with total loss is enforced at both ends, so that it also covers a node that has just
    started and messages in flight. Other rules are enforced only at the source: applying 50 % loss
    at both ends would drop 75 % of the messages.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._faults: dict[NodeId, list[event_pb2.LinkFault]] = {}  # desired state
        self._told: dict[NodeId, list[event_pb2.LinkFault] | None] = {}  # applied; None: unknown
        self._lock = asyncio.Lock()

    async def set_rules(self, rules: Sequence[LinkRule]) -> None:
        """Replace the active rules; return once every node that is up enforces them."""
        async with self._lock:
            self._faults = faults_by_node(rules, self._cluster.spec.everybody)
            up = [node for node in self._cluster.spec.everybody if self._cluster.is_up(node)]
            await even_if_one_fails(self._tell(node) for node in up)

    async def renew(self, node: NodeId, *, started: bool) -> None:
        """Send the current faults to a node that was resumed, or restarted if ``started``."""
        async with self._lock:
            if started:
                self._told.pop(node, None)
            if self._cluster.is_up(node):
                await self._tell(node)

    async def _tell(self, node: NodeId) -> None:
        faults = self._faults.get(node, [])
        if faults == self._told.get(node, []):
            return
        # A call that times out may still take effect when a paused node resumes.
        self._told[node] = None
        try:
            request = control_pb2.SetLinkFaultsRequest(faults=faults)
            await self._cluster.control.ask(node, request)
        except ControlFailed:
            if self._cluster.is_up(node):
                raise
            # The node was killed or paused during the call; ``renew`` sends its faults later.
        else:
            self._told[node] = faults


def faults_by_node(
    rules: Iterable[LinkRule], nodes: Sequence[NodeId]
) -> dict[NodeId, list[event_pb2.LinkFault]]:
    """Return the faults that each node must enforce, excluding those on client links."""
    faults: dict[NodeId, list[event_pb2.LinkFault]] = {node: [] for node in nodes}
    for rule in rules:
        if rule.source in faults and rule.destination in faults:
            faults[rule.source].append(_fault(rule, rule.destination, inbound=False))
            if rule.loss >= 1:
                faults[rule.destination].append(_fault(rule, rule.source, inbound=True))
    return faults


def _fault(rule: LinkRule, peer: str, *, inbound: bool) -> event_pb2.LinkFault:
    return event_pb2.LinkFault(peer=peer, inbound=inbound, **asdict(joined([rule])))
