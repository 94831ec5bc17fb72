"""Injects and undoes the faults of node processes, and of the network between nodes."""

import asyncio
import logging
from collections.abc import Iterable, Sequence

from replication.addons.service.client_proxy import ClientProxy
from replication.addons.service.deployment import Deployment
from replication.addons.service.failover_check import FailoverCheck
from replication.addons.service.timeline import Timeline
from replication.errors import ConfigError
from replication.plan.model import FaultKind, LinkRule
from replication.protocol import NodeId
from replication.system import NodeFailed
from replication.util.tasks import gather_to_completion

log = logging.getLogger(__name__)


class NodeFaults:
    """The crashes, pauses and partitions of one cluster. Methods return lines for the user."""

    def __init__(
        self,
        nodes: Sequence[NodeId],
        deployment: Deployment,
        proxy: ClientProxy,
        timeline: Timeline,
        failover_check: FailoverCheck,
    ) -> None:
        self._nodes = nodes
        self._deployment = deployment
        self._system = deployment.system
        self._proxy = proxy
        self._timeline = timeline
        self._failover_check = failover_check
        self.isolated: list[NodeId] = []  # one side of the current network partition
        self.silent: list[NodeId] = []  # in a black hole, which separates them from all nodes
        self._partition_line = ""  # describes the current network partition
        self._failed_leader = ""

    def down_nodes(self) -> list[NodeId]:
        return [node for node in self._nodes if not self._system.is_running(node)]

    def describe(self) -> list[str]:
        """Return one line for each node that is down or paused, and one for a partition."""
        down = self.down_nodes()
        failed = [node for node in self._nodes if not self._system.is_up(node)]
        states = [f"{node} is {'down' if node in down else 'paused'}" for node in failed]
        return [*states, self._partition_line] if self._partition_line else states

    def take_failed_leader(self) -> NodeId:
        """Return the leader that a fault has affected since the last call, or ""."""
        failed, self._failed_leader = self._failed_leader, ""
        return failed

    # Processes.

    async def inject(self, kind: str, nodes: Sequence[NodeId], occasion: str = "") -> list[str]:
        """Inject a kind of fault with a ``process_action`` into running ``nodes``.

        ``occasion`` describes the request that triggered it, if any. Raises NodeFailed if the fault
        did not take effect.
        """
        action = FaultKind(kind).spec.process_action
        assert action is not None, f"{kind} is not a fault of a process"
        fault, change = getattr(self._system, action.method), action.event
        labels = self._node_labels(nodes)
        for node in labels:
            self._record_fault_start(node, change, occasion)
        for evidence in await gather_to_completion(map(fault, labels)):
            if not evidence.confirmed:
                raise NodeFailed("", evidence.description)
        self._proxy.update_listeners()
        return [self._record_node_event(node, label, change) for node, label in labels.items()]

    async def resume(self, nodes: Iterable[NodeId]) -> list[str]:
        """Resume those of ``nodes`` that are paused."""
        system = self._system
        paused = [node for node in nodes if system.is_running(node) and not system.is_up(node)]
        lines = []
        for node, label in self._node_labels(paused).items():
            await system.resume(node)
            lines.append(self._record_node_event(node, label, "was resumed"))
        return lines

    async def try_to_start(self, nodes: Sequence[NodeId]) -> tuple[list[str], list[str]]:
        """Start nodes concurrently; return the lines of those that started, and of the others."""

        async def start(node: NodeId) -> str:
            await self._system.start_node(node)
            self._proxy.update_listeners()
            return self._record_node_event(node, self._node_labels([node])[node], "was restarted")

        results = await asyncio.gather(*map(start, nodes), return_exceptions=True)
        lines, failures = [], []
        for node, result in zip(nodes, results, strict=True):
            if isinstance(result, str):
                lines.append(result)
            else:
                failures.append(f"{node} did not start: {result}")
        return lines, failures

    # Network.

    async def partition(self, nodes: list[NodeId]) -> list[str]:
        """Partition ``nodes`` from the others, replacing any earlier partition."""
        others = [node for node in self._nodes if node not in nodes]
        if not others:
            problem = f"cannot partition {', '.join(nodes)}: no node would be on the other side"
            raise ConfigError([problem])
        for node in nodes:
            self._record_fault_start(node, "was partitioned")
        await self._set_partition(nodes)
        line = f"{', '.join(nodes)} partitioned from {', '.join(others)}"
        self._partition_line = line
        self._timeline.add_event(line)
        log.info("%s", line)
        return [line]

    async def silence(self, nodes: Sequence[NodeId]) -> list[str]:
        """Drop all packets between each of ``nodes`` and every other node."""
        for node in nodes:
            self._record_fault_start(node, "went silent")
        self.silent = sorted({*self.silent, *nodes})
        await self._set_partition(self.isolated)
        return [self._record_node_event(node, node, "went silent") for node in nodes]

    async def heal_network(self) -> list[str]:
        """Restore all links between nodes."""
        if self.isolated or self.silent:
            self.silent = []
            await self._set_partition([])
        was_partitioned, self._partition_line = bool(self._partition_line), ""
        return ["the network partition was healed"] if was_partitioned else []

    async def _set_partition(self, nodes: list[NodeId]) -> None:
        """Block the links between ``nodes`` and the others, replacing any earlier partition."""
        others = [node for node in self._nodes if node not in nodes]
        pairs = [(node, other) for node in nodes for other in others]
        pairs += [(node, other) for node in self.silent for other in self._nodes if other != node]
        links = sorted({link for node, other in pairs for link in ((node, other), (other, node))})
        if nodes:  # set first, so that a heal removes a partition that was applied only in part
            self.isolated = nodes
        await self._system.set_links([LinkRule(*link, loss=1.0) for link in links])
        self.isolated = nodes
        self._timeline.set_isolated(nodes)

    # Events.

    def _record_fault_start(self, node: NodeId, change: str, occasion: str = "") -> None:
        """If ``node`` is the leader, record that a fault is about to cause a failover."""
        self._timeline.record_fault(node, change, occasion)
        if node == self._timeline.leader and self._failover_check.record_leader_fault(
            node, change, is_triggered=bool(occasion)
        ):
            self._failed_leader = node

    def _node_labels(self, nodes: Iterable[NodeId]) -> dict[NodeId, str]:
        pids = {node: process.pid for node, process in self._deployment.processes().items()}
        return {node: f"{node} (pid {pids[node]})" if pids.get(node) else node for node in nodes}

    def _record_node_event(self, node: NodeId, label: str, change: str) -> str:
        """Record an event such as "was killed"; return its line, which begins with ``label``."""
        self._timeline.add_event(f"{node} {change}")
        log.info("%s %s", label, change)
        return f"{label} {change}"
