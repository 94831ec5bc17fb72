"""Injects the faults that need the cooperation of the nodes: a switchover, and replica lag."""

from collections.abc import Iterable, Sequence

from replication.addons.service.client_faults import parse_delay_ns
from replication.addons.service.deployment import Deployment
from replication.addons.service.timeline import Timeline
from replication.errors import ConfigError, InvalidRequest
from replication.plan.units import duration_text
from replication.protocol import NodeId
from replication.running.client.command import transfer_leadership_request

TRANSFER_TIMEOUT_S = 10.0


class ReplicaFaults:
    """The switchovers and the replica lag of one cluster. Methods return lines for the user."""

    def __init__(self, deployment: Deployment, timeline: Timeline) -> None:
        self._deployment = deployment
        self._title = deployment.traits.title
        self._timeline = timeline
        self.lagging: dict[NodeId, str] = {}  # a description of the lag, by node
        self._has_switched = False  # since the fenced nodes were last released

    @property
    def fenced_nodes(self) -> list[NodeId]:
        """The old leaders that serve reads, but neither replicate nor vote until a heal."""
        engine = self._deployment.engine if self._has_switched else None
        return [] if engine is None else sorted(engine.fenced_nodes)

    def describe(self) -> list[str]:
        """Return one line for each fault that is in effect."""
        fenced = (f"{node} is read-only after a switchover" for node in self.fenced_nodes)
        return [*self.lagging.values(), *fenced]

    async def switch_over(self, candidates: Sequence[NodeId]) -> tuple[NodeId, str]:
        """Replace the leader with one of ``candidates``; return it, and a line for the user."""
        engine, leader = self._deployment.engine, self._timeline.leader
        if engine is not None:  # clients are not affected yet, so the timeline does not count this
            await engine.prepare_switchover(engine.hosts[leader])
        self._timeline.record_fault(leader, "began a switchover")
        try:
            successor, note = await self._transfer_leadership(leader, candidates)
        except ConfigError:
            self._timeline.discard_last_fault()
            raise
        line = f"switchover from {leader} to {successor}: {leader} {note}"
        self._timeline.add_event(line)
        return successor, line

    async def _transfer_leadership(
        self, leader: NodeId, candidates: Sequence[NodeId]
    ) -> tuple[NodeId, str]:
        """Return the successor, and what has become of the old leader."""
        engine = self._deployment.engine
        refusal = f"{self._title} has no planned switchover"
        try:
            if engine is None:
                request = transfer_leadership_request(candidates[0])
                await self._deployment.system.command(leader, request, TRANSFER_TIMEOUT_S)
                return candidates[0], "is a follower and keeps its connections"
            self._has_switched = True
            hosts = [engine.hosts[node] for node in candidates]
            successor = await engine.switch_over(engine.hosts[leader], hosts)
        except InvalidRequest as error:
            raise ConfigError([f"{refusal}: {error}"]) from None
        except NotImplementedError:
            raise ConfigError([f"{refusal}; kill the leader instead"]) from None
        return successor.node, engine.switchover_note

    def release_fenced_nodes(self) -> list[str]:
        """Let the fenced nodes rejoin as followers; they have done so once the cluster is ready."""
        lines = [f"{node} restarts as a follower" for node in self.fenced_nodes]
        if lines and (engine := self._deployment.engine):
            engine.release_fenced_nodes()
        self._has_switched = False
        return self._record(lines)

    async def start_lag(self, nodes: Sequence[NodeId], duration: str) -> list[str]:
        """Make followers apply the writes from now on ``duration`` late or, for "", not at all."""
        delay_ns = parse_delay_ns(duration) if duration else None
        engine, leader = self._deployment.engine, self._timeline.leader
        hint = "partition a follower instead, and read from its own address"
        unsupported = ConfigError([f"{self._title} cannot hold back a replica; {hint}"])
        if engine is None or not self._deployment.traits.has_leader:
            raise unsupported
        if leader in nodes:
            raise ConfigError([f"{leader} is the leader; only a follower can lag"])
        change = "applies no writes"
        if delay_ns is not None:
            change = f"applies writes {duration_text(delay_ns)} late"
        try:
            for node in nodes:
                await engine.wait_for_follower(engine.hosts[leader], engine.hosts[node])
                await engine.start_lag(engine.hosts[node], delay_ns)
                self.lagging[node] = f"{node} lags: it {change}"
        except NotImplementedError:
            raise unsupported from None
        return self._record([self.lagging[node] for node in nodes])

    async def end_lag(self, nodes: Iterable[NodeId]) -> list[str]:
        """Let those of ``nodes`` that lag and are up apply writes again."""
        engine, lines = self._deployment.engine, []
        for node in list(nodes):
            if engine and node in self.lagging and self._deployment.system.is_up(node):
                await engine.end_lag(engine.hosts[node])
                del self.lagging[node]
                lines.append(f"{node} no longer lags")
        return self._record(lines)

    async def wait_until_caught_up(self, nodes: Iterable[NodeId]) -> None:
        """Wait until ``nodes``, which have lagged, have applied the leader's writes so far."""
        engine, leader = self._deployment.engine, self._timeline.leader
        for node in nodes:
            if engine and node != leader:
                await engine.wait_for_follower(engine.hosts[leader], engine.hosts[node])

    def _record(self, lines: list[str]) -> list[str]:
        for line in lines:
            self._timeline.add_event(line)
        return lines
