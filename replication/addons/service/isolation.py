"""Keeps what one test does to a real database from reaching the next test.

The adapter undoes the changes that it knows. The servers' state is then compared with that of the
new cluster. If it differs, or if anything fails, the nodes start again without their files.
"""

import asyncio
import logging
from collections.abc import Mapping

from replication.addons.engines.system import DatabaseCluster
from replication.errors import ConfigError
from replication.protocol import NodeId
from replication.system import not_serving_reason
from replication.util.tasks import gather_or_cancel
from replication.v1 import event_pb2

UNDO_TIMEOUT_S = 30.0
SETTLE_TIMEOUT_S = 3.0  # for followers to apply what was undone, and servers to reload settings
POLL_INTERVAL_S = 0.02

log = logging.getLogger(__name__)


class _NotUndone(Exception):
    """A change to the servers is still in effect."""


class Isolation:
    """Returns a running cluster to the state that it had when it was new."""

    def __init__(self, system: DatabaseCluster) -> None:
        self._system = system
        self._initial: dict[NodeId, Mapping[str, object]] = {}

    async def record_initial_state(self) -> None:
        """Record the state of a cluster that no application has used yet."""
        self._initial = await self._read_states()

    async def reset(self, script: str) -> str:
        """Undo all changes, erase all data and run ``script``; return the database's name.

        No fault may be in effect. Raises ConfigError if the script fails.
        """
        try:
            async with asyncio.timeout(UNDO_TIMEOUT_S):
                await self._undo_changes()
            return await self._reset_database(script)
        except ConfigError:
            raise
        except Exception as error:  # any driver error: a test may even have locked the adapter out
            log.info("starting all nodes again without their data: %r", error)
        await self._system.rebuild()
        await self.record_initial_state()
        return await self._reset_database(script)

    async def _read_states(self) -> dict[NodeId, Mapping[str, object]]:
        engine = self._system.engine
        states = await gather_or_cancel(map(engine.server_state, engine.hosts.values()))
        return dict(zip(engine.hosts, states, strict=True))

    async def _undo_changes(self) -> None:
        engine, loop = self._system.engine, asyncio.get_running_loop()
        for node, host in engine.hosts.items():
            await engine.undo_changes(host, self._initial[node])
        deadline_s = loop.time() + SETTLE_TIMEOUT_S
        while changes := [
            f"{aspect} of {node}"
            for node, state in (await self._read_states()).items()
            for aspect, value in state.items()
            if value != self._initial[node][aspect]
        ]:
            if loop.time() > deadline_s:
                raise _NotUndone(", ".join(changes))
            await asyncio.sleep(POLL_INTERVAL_S)

    async def _reset_database(self, script: str) -> str:
        """Wait until all nodes serve, then reset the database on the leader, or on any node."""
        engine = self._system.engine
        nodes = list(engine.hosts)
        async with asyncio.timeout(UNDO_TIMEOUT_S):
            while not_serving_reason(nodes, statuses := await self._system.statuses(nodes)):  # noqa: ASYNC110
                await asyncio.sleep(POLL_INTERVAL_S)
        leader = next((n for n in nodes if statuses[n].role == event_pb2.ROLE_LEADER), nodes[0])
        return await engine.reset_database(engine.hosts[leader], script)
