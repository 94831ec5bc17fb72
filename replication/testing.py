"""A real database cluster with fault injection, for testing applications.

    from replication.testing import Cluster

    with Cluster("postgresql") as db:
        shop = Shop(db.url)
        with db.kill("leader"):
            shop.order("tea")

A fault takes effect at the call, and is healed at the end of its ``with`` block. In pytest, the
fixture ``replicated`` provides the same clusters and reuses them between tests.
"""

import asyncio
from collections.abc import Mapping
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any

from replication.errors import ConfigError, ReplicationError

if TYPE_CHECKING:
    from replication.engines.service.client import Kept

LEADER = "leader"


class Fault:
    """An injected fault. ``with`` or ``async with`` heals it on exit."""

    def __init__(self, cluster: "Cluster") -> None:
        self._cluster = cluster

    def __enter__(self) -> "Fault":
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        try:
            self._cluster.heal()
        except ReplicationError as problem:
            if error is None:
                raise
            error.add_note(str(problem))

    async def __aenter__(self) -> "Fault":
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await asyncio.to_thread(self.__exit__, kind, error, trace)


class Cluster:
    """A cluster of a real database that runs for the duration of its ``with`` block."""

    def __init__(
        self, system: str, nodes: int = 3, load: str | Path | None = None, **settings: Any
    ) -> None:
        """``settings`` are those that ``replication settings SYSTEM`` lists.

        ``load`` is a script file that creates the initial data.
        """
        self.system = system
        self._size = nodes
        self._load = load
        self._settings: Mapping[str, Any] = settings
        self._kept: Kept | None = None
        self._name = ""  # database name, if the system has several databases

    def __enter__(self) -> "Cluster":
        self.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        if error is not None and self._kept is not None:
            error.add_note(f"What happened to {self.system}:\n{self.timeline}")
        self.stop()

    def start(self) -> None:
        """Start the cluster; return when it serves."""
        from replication.engines.service import client

        if self._kept is not None:
            raise ConfigError([f"{self.system} is up already, expected no `with` around it"])
        self._kept = client.start(self.system, self._size, self._settings)
        try:
            self.renew(self._load)
        except BaseException:
            self.stop()
            raise

    def stop(self) -> None:
        """Stop the cluster and delete its data."""
        from replication.engines.service import client

        if self._kept is not None:
            client.stop(self._kept)
            self._kept = None

    def _ask(self, do: str, *nodes: str, **more: str) -> Any:
        from replication.engines.service import client

        return client.ask(self._up.folder, do, nodes, **more)

    @property
    def _up(self) -> "Kept":
        if self._kept is None:
            raise ConfigError([f"{self.system} is not up: use it as `with Cluster(...) as db`"])
        return self._kept

    def renew(self, load: str | Path | None = None) -> None:
        """Heal all faults and delete all data, for example before the next test."""
        try:
            script = "" if load is None else Path(load).read_text()
        except OSError as error:
            raise ConfigError([f"load: {load}: {error.strerror}"]) from None
        self._name = self._ask("renew", script=script)

    # Addresses.

    @property
    def url(self) -> str:
        """An address that routes each new connection to the current leader."""
        return self._up.url(name=self._name)

    def url_of(self, node: str) -> str:
        """Return the address of one node."""
        self._want(node)
        return self._up.url(node, self._name)

    def _want(self, node: str) -> None:
        if node not in self.nodes:
            raise ConfigError([f"no node {node!r}; there is {', '.join(self.nodes)}"])

    @property
    def nodes(self) -> list[str]:
        """The names of the nodes."""
        return [name for name in self._up.hosts if name != LEADER]

    @property
    def hosts(self) -> list[tuple[str, int]]:
        """Host and port of each node, for drivers that find the leader by themselves."""
        return [(self._up.hosts[node], self._up.ports[0]) for node in self.nodes]

    @property
    def sentinels(self) -> list[tuple[str, int]]:
        """Host and port of each Sentinel of Redis; they call the master "all"."""
        if self.system != "redis":
            raise ConfigError([f"{self.system} has no Sentinels"])
        return [(self._up.hosts[node], self._up.ports[1]) for node in self.nodes]

    @property
    def database(self) -> str:
        """The database name, or "" if the system has only one database."""
        return self._name

    @property
    def leader(self) -> str:
        """The name of the leader, or "" if there is none."""
        return str(self._ask("leader"))

    @property
    def follower(self) -> str:
        """The name of a node other than the leader."""
        leader = self.leader
        return next(node for node in reversed(self.nodes) if node != leader)

    # Faults.

    def kill(self, *nodes: str, at: str = "") -> Fault:
        """Kill nodes with SIGKILL, by default the leader.

        With ``at``, a node is killed right after it has executed the first request that contains
        this text, such as "COMMIT". The application gets no response to that request.
        """
        return self._strike("kill", nodes, at=at)

    def pause(self, *nodes: str) -> Fault:
        """Suspend nodes, by default the leader; their connections stay open."""
        return self._strike("pause", nodes)

    def cut(self, *nodes: str) -> Fault:
        """Partition nodes, by default the leader, from the others; applications still reach all.

        ``cut("clients")`` isolates applications from all nodes instead.
        """
        return self._strike("cut", nodes)

    def _strike(self, do: str, nodes: tuple[str, ...], **more: str) -> Fault:
        self._ask(do, *(nodes or (LEADER,)), **more)
        return Fault(self)

    def heal(self) -> None:
        """Heal all faults; return when all nodes serve. A dead leader is replaced first."""
        self._ask("heal")

    @property
    def timeline(self) -> str:
        """Cluster events and application activity since the start or the last ``renew``."""
        try:
            return "\n".join(self._ask("told"))
        except ReplicationError as error:  # the cluster is gone, so report that instead
            return str(error)
