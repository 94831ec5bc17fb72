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

from replication.client.attempts import Attempt, AttemptSink
from replication.cluster.control import ControlCallFailed
from replication.cluster.launcher import Cluster
from replication.errors import OperationError, Unreachable
from replication.history import planned_client
from replication.host.timers import TimerfdClock
from replication.node.link_faults import LinkFaultInjector, combine_faults, group_faults_by_link
from replication.plan.model import LinkRule
from replication.protocol import NodeId, StorageResponse
from replication.tasks import gather_to_completion
from replication.v1 import control_pb2, event_pb2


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


class LinkFaults:
    """Sends the active link faults to the nodes of a cluster, which enforce them.

    A rule with total loss is enforced at both ends, so that it also covers a node that has just
    started and messages in flight. Other rules are enforced only at the source: applying 50 % loss
    at both ends would drop 75 % of the messages.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._faults: dict[NodeId, list[event_pb2.LinkFault]] = {}  # desired state
        self._applied_faults: dict[NodeId, list[event_pb2.LinkFault] | None] = {}  # None: unknown
        self._lock = asyncio.Lock()

    async def set_rules(self, rules: Sequence[LinkRule]) -> None:
        """Replace the active link faults, and wait until every node that is up applies them."""
        async with self._lock:
            self._faults = faults_by_node(rules, self._cluster.spec.all_nodes)
            up = [node for node in self._cluster.spec.all_nodes if self._cluster.is_up(node)]
            await gather_to_completion(self._send_faults(node) for node in up)

    async def resend_to_node(self, node: NodeId, *, started: bool) -> None:
        """Send the current link faults to a node that has just been resumed or restarted.

        ``started`` is True after a restart, when the node has forgotten its earlier faults.
        """
        async with self._lock:
            if started:
                self._applied_faults.pop(node, None)
            if self._cluster.is_up(node):
                await self._send_faults(node)

    async def _send_faults(self, node: NodeId) -> None:
        faults = self._faults.get(node, [])
        if faults == self._applied_faults.get(node, []):
            return
        # A call that times out may still take effect when a paused node resumes.
        self._applied_faults[node] = None
        try:
            request = control_pb2.SetLinkFaultsRequest(faults=faults)
            await self._cluster.control.call(node, request)
        except ControlCallFailed:
            if self._cluster.is_up(node) and not self._cluster.is_being_killed(node):
                raise
            # The node was killed or paused during the call; ``resend_to_node`` sends its faults
            # later.
        else:
            self._applied_faults[node] = faults


def faults_by_node(
    rules: Iterable[LinkRule], nodes: Sequence[NodeId]
) -> dict[NodeId, list[event_pb2.LinkFault]]:
    """Return the faults that each node must enforce, excluding those on client links."""
    faults: dict[NodeId, list[event_pb2.LinkFault]] = {node: [] for node in nodes}
    for rule in rules:
        if rule.source in faults and rule.destination in faults:
            faults[rule.source].append(_link_fault(rule, rule.destination, inbound=False))
            if rule.loss >= 1:
                faults[rule.destination].append(_link_fault(rule, rule.source, inbound=True))
    return faults


def _link_fault(rule: LinkRule, peer: str, *, inbound: bool) -> event_pb2.LinkFault:
    return event_pb2.LinkFault(peer=peer, inbound=inbound, **asdict(combine_faults([rule])))
