"""Converts the targets of a fault, such as "leader" or "n2", to nodes."""

from collections.abc import Callable, Collection, Iterable, Sequence

from replication.addons.service.deployment import Deployment
from replication.addons.service.messages import CLIENTS, FOLLOWER, LEADER, DaemonConfig
from replication.addons.service.timeline import Timeline
from replication.errors import ConfigError
from replication.protocol import NodeId


class Targets:
    """Resolves targets against the current state of one cluster."""

    def __init__(
        self,
        config: DaemonConfig,
        deployment: Deployment,
        timeline: Timeline,
        excluded_followers: Callable[[], Collection[NodeId]],
    ) -> None:
        """``excluded_followers`` returns the nodes that "follower" must not select."""
        self._nodes = config.nodes
        self._has_proxy = bool(config.listeners)
        self._system = deployment.system
        self._traits = deployment.traits
        self._timeline = timeline
        self._excluded_followers = excluded_followers

    def resolve(self, names: Iterable[str]) -> list[NodeId]:
        """Convert names, "leader" and "follower" to nodes; raise ConfigError if one fails."""
        resolved: list[NodeId] = []
        problems = []
        leader = self._timeline.leader
        unfit = {leader, *self._excluded_followers()}
        followers = [node for node in self._nodes if node not in unfit and self._system.is_up(node)]
        known = f"the nodes are {', '.join(self._nodes)}"
        for name in names:
            candidates = [node for node in followers if node not in resolved]
            if name == LEADER and not leader:
                when = " at the moment" if self._traits.has_leader else ""
                problems.append(f"{self._traits.title} has no leader{when}; {known}")
            elif name == FOLLOWER and not candidates:
                problems.append(f"no follower is available at the moment; {known}")
            elif name == LEADER:
                resolved.append(leader)
            elif name == FOLLOWER:
                resolved.append(candidates[self._traits.follower_index])
            elif name in self._nodes:
                resolved.append(name)
            else:
                problems.append(f"unknown node {name!r}; {known}")
        if problems:
            raise ConfigError(problems)
        return list(dict.fromkeys(resolved))

    def resolve_running(self, names: Iterable[str]) -> list[NodeId]:
        """Convert targets to nodes; raise ConfigError if a target is unknown or is down."""
        nodes = self.resolve(names)
        if down := [node for node in nodes if not self._system.is_running(node)]:
            raise ConfigError([f"{node} is not running" for node in down])
        return nodes

    def resolve_proxied(self, names: Sequence[str], purpose: str) -> list[NodeId]:
        """Convert the targets of a fault of the client proxy to nodes; "clients" is all nodes."""
        if not self._has_proxy:
            reason = f"clients connect to the nodes of {self._traits.title} directly"
            raise ConfigError([f"cannot {purpose}: {reason}, not through a proxy"])
        return list(self._nodes) if list(names) == [CLIENTS] else self.resolve(names)
