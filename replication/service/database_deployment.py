"""A real database in the cluster daemon."""

import asyncio
from collections.abc import Mapping
from pathlib import Path
from random import Random

from replication.backends.registry import backend_path, load_backend
from replication.client.session import Attempt
from replication.engines.engine import Engine
from replication.engines.kv_adapter import Work
from replication.engines.system import Databases
from replication.errors import OperationError, Unreachable
from replication.plan.model import BackendChoice
from replication.plan.problems import Problems
from replication.plan.settings import read_settings
from replication.protocol import NodeId, StorageResponse
from replication.service.deployment import DeploymentTraits, role_from_status
from replication.service.messages import DaemonConfig, ProcessInfo
from replication.system import not_serving
from replication.v1 import control_pb2, event_pb2

HEAL_TIMEOUT_S = 90.0


class _ResultSink:
    """Receives the result of one attempt."""

    def __init__(self) -> None:
        loop = asyncio.get_running_loop()
        self.result: asyncio.Future[StorageResponse | OperationError] = loop.create_future()

    def answered(self, attempt: Attempt, result: StorageResponse | OperationError) -> None:
        self.result.set_result(result)


class DatabaseDeployment:
    """The servers of a real database."""

    def __init__(self, config: DaemonConfig) -> None:
        backend = load_backend(config.backend)
        assert backend.engine is not None, "it is a real database"
        engine: type[Engine] = backend.engine
        problems = Problems(config.backend)
        settings = read_settings(backend, config.settings, (), len(config.nodes), problems)
        problems.raise_if_any()
        assert settings is not None, "the settings are valid"
        choice = BackendChoice(config.backend, backend_path(config.backend), settings)
        self.traits = DeploymentTraits(
            title=backend.title,
            has_leader=backend.promises(settings, len(config.nodes)).has_leader,
            poll_interval_s=0.02,
            heal_timeout_s=HEAL_TIMEOUT_S,
            heals_after_failover=True,
            retries_node_start=True,
            accepts_script=engine.loads,
            expiry_note=engine.lapses,
        )
        self.system = Databases(
            config.nodes, choice, Path(config.folder), Random(0), config.address_block, synced=False
        )
        self._nodes = config.nodes
        self._adapter: Work  # set by ``start``

    async def start(self) -> None:
        """See ``Deployment``."""
        await self.system.start()
        self._adapter = Work(self.system.engine, "", self.system.is_up, contexts=False, shared=True)
        await self.not_ready_reason()  # records the leader before clients connect

    def node_address(self, node: NodeId, proxy_port: int) -> tuple[str, int]:
        """Return the node's bind address; it listens on the same ports as the proxy."""
        return self.system.engine.hosts[node].binds, proxy_port

    def is_response(self, data: bytes) -> bool:
        """See ``Deployment``."""
        return self.system.engine.is_answer(data)

    async def statuses(self, timeout_s: float) -> dict[NodeId, control_pb2.StatusResponse]:
        """See ``Deployment``. Some drivers are slow, so each gets at least a second."""
        statuses = await self.system.statuses(self._nodes, max(timeout_s, 1.0))
        return {
            node: control_pb2.StatusResponse(status=status) for node, status in statuses.items()
        }

    async def roles(self) -> Mapping[NodeId, event_pb2.RoleChanged]:
        """Return the roles that the system polls in the background."""
        return self.system.roles

    async def not_ready_reason(self) -> str:
        """See ``Deployment``."""
        statuses = await self.system.statuses(self._nodes)
        reason = not_serving(self._nodes, statuses)
        if not reason:
            self.system.roles.update(
                {node: role_from_status(status) for node, status in statuses.items()}
            )
        return reason

    def processes(self) -> dict[NodeId, ProcessInfo]:
        """Return none: the PIDs may belong to namespaces that users cannot see."""
        return {}

    async def sync_processes(self) -> None:
        """Do nothing: no PIDs are published."""

    async def perform(self, attempt: Attempt) -> StorageResponse | OperationError:
        """Read or write a key on one node, as an application would."""
        sink = _ResultSink()
        if not self._adapter.submit(attempt, sink):
            return Unreachable(attempt.node)
        return await sink.result

    async def erase_data(self, leader: NodeId, script: str) -> str:
        """See ``Deployment``."""
        engine = self.system.engine
        return await engine.renew(engine.hosts[leader], script)
