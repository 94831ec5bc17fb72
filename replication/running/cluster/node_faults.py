"""Keeps the link, clock and disk faults of node processes, which enforce them (``host.faults``)."""

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import asdict

from replication.node.clock import ClockFault, FaultyClock
from replication.node.link_faults import combine_faults
from replication.plan.model import LinkRule
from replication.protocol import NodeId
from replication.running.cluster.launcher import Cluster
from replication.running.host.faults import HostFaults
from replication.system import DiskState
from replication.util.tasks import gather_to_completion
from replication.v1 import event_pb2


class EnforcedFaults:
    """The faults of each node. A change applies to the node's next input, in any of its states."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._faults: defaultdict[NodeId, HostFaults] = defaultdict(HostFaults)
        # Concurrent calls to another machine could overtake each other.
        self._locks: defaultdict[NodeId, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def set_links(self, rules: Sequence[LinkRule]) -> None:
        """Replace the faults on all links between nodes."""
        nodes = self._cluster.spec.all_nodes
        for node, faults in faults_by_node(rules, nodes).items():
            links = event_pb2.LinkFaultsChanged(faults=faults)
            self._faults[node].links = links.SerializeToString()
        await gather_to_completion(map(self._send, nodes))

    async def set_clock(self, node: NodeId, fault: ClockFault, true_ns: int) -> None:
        """Replace a node's clock fault at the time ``true_ns`` of its machine."""
        self._faults[node].clock_changes += ((true_ns, fault),)
        await self._send(node)

    def wall_error_ns(self, node: NodeId, true_ns: int) -> int:
        """Return the error that a node's wall clock would have if it started at ``true_ns``."""
        clock = FaultyClock()
        for change in self._faults[node].clock_changes:
            clock.set_fault(*change)
        return clock.instant(true_ns).wall_ns - true_ns

    async def set_disk(self, node: NodeId, state: DiskState) -> None:
        faults = self._faults[node]
        faults.disk_slow_ns = state.slow_ns
        faults.disk_stalled, faults.disk_full = state.stalled, state.full
        await self._send(node)

    def delays_syncs(self, node: NodeId) -> bool:
        return self._faults[node].disk_stalled or self._faults[node].disk_slow_ns > 0

    def is_disk_stalled(self, node: NodeId) -> bool:
        return self._faults[node].disk_stalled

    def is_disk_full(self, node: NodeId) -> bool:
        return self._faults[node].disk_full

    async def _send(self, node: NodeId) -> None:
        async with self._locks[node]:
            await self._cluster.set_faults(node, self._faults[node].to_line())


def faults_by_node(
    rules: Iterable[LinkRule], nodes: Sequence[NodeId]
) -> dict[NodeId, list[event_pb2.LinkFault]]:
    """Return the faults that each node must enforce, excluding those on client links.

    A rule with total loss is enforced at both ends, so that it also covers messages in flight.
    Other rules are enforced only at the source: applying 50 % loss at both ends would drop 75 %.
    """
    faults: dict[NodeId, list[event_pb2.LinkFault]] = {node: [] for node in nodes}
    for rule in rules:
        if rule.source in faults and rule.destination in faults:
            faults[rule.source].append(_link_fault(rule, rule.destination, inbound=False))
            if rule.loss >= 1:
                faults[rule.destination].append(_link_fault(rule, rule.source, inbound=True))
    return faults


def _link_fault(rule: LinkRule, peer: str, *, inbound: bool) -> event_pb2.LinkFault:
    return event_pb2.LinkFault(peer=peer, inbound=inbound, **asdict(combine_faults([rule])))
