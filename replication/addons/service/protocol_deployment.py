"""Lets the cluster daemon run the nodes of a built-in protocol, such as Raft or Dynamo."""

import asyncio
import shutil
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from replication.addons.service.deployment import DeploymentTraits, role_from_status
from replication.addons.service.messages import DaemonConfig, ProcessInfo
from replication.addons.service.state import read_spec, read_state
from replication.backends.registry import load_backend
from replication.errors import ConfigError, OperationError
from replication.protocol import NodeId, StorageResponse
from replication.running.client.attempts import Attempt
from replication.running.cluster.launcher import not_ready_reason
from replication.running.cluster.pausing import is_stopped
from replication.running.cluster.process import LOG_FILE, has_exited
from replication.running.cluster.processes import ProcessSystem
from replication.running.host.config import CONFIG_FILE
from replication.util.ownership import is_real_folder
from replication.util.tasks import gather_to_completion
from replication.v1 import control_pb2, event_pb2

ROLE_TIMEOUT_S = 0.5  # of the status calls that track the leader
HTTP2_FRAME_HEADER_BYTES = 9
HTTP2_RESPONSE_FRAMES = (0, 1)  # DATA and HEADERS


class ProtocolDeployment:
    """The ``Deployment`` through which the daemon manages a built-in protocol's nodes.

    The nodes are configured by the spec file in the cluster's folder.
    """

    engine = None

    def __init__(self, config: DaemonConfig) -> None:
        spec = self._spec = read_spec(Path(config.folder), with_token=True)
        backend = load_backend(spec.backend.name)
        promises = backend.promises(spec.backend.settings, len(spec.nodes))
        is_manual = promises.election is not None and promises.election.manual
        is_for_tests = config.owner_pidfd is not None
        self.traits = DeploymentTraits(
            title=backend.title,
            has_leader=promises.has_leader,
            # Only the client proxy of a test needs to know the leader between requests.
            poll_interval_s=0.05 if is_for_tests else 1.0,
            heal_timeout_s=lambda: spec.serving_timeout_s * (2 if is_for_tests else 1),
            heals_after_failover=is_for_tests and promises.has_leader and not is_manual,
            follower_index=0,
            retries_node_start=False,
        )
        self.system = ProcessSystem(spec, long_running=True)
        self._roles: dict[NodeId, event_pb2.RoleChanged] = {}
        self._is_unused = True  # until the first ``erase_data``, which follows the start

    async def start(self) -> None:
        """Start the nodes and wait until they serve. Nodes with corrupt data stay down."""
        await self.system.start()
        self.system.failures += self.system.cluster.corrupt_nodes.values()

    def node_address(self, node: NodeId, proxy_port: int) -> tuple[str, int]:
        """Return the address of the node's gRPC server."""
        host, _, port = self.system.cluster.endpoints[node].rpartition(":")
        return host, int(port)

    def is_response(self, data: bytes) -> bool:
        """Return whether the bytes have an HTTP/2 HEADERS or DATA frame (RFC 9113 §6)."""
        offset = 0
        while offset + HTTP2_FRAME_HEADER_BYTES <= len(data):
            if data[offset + 3] in HTTP2_RESPONSE_FRAMES:
                return True
            offset += HTTP2_FRAME_HEADER_BYTES + int.from_bytes(data[offset : offset + 3])
        return False

    async def statuses(self, timeout_s: float) -> dict[NodeId, control_pb2.StatusResponse]:
        """Return the status of each node that responds; paused nodes are not waited for."""
        running = [
            node
            for node, process in self.processes().items()
            if process.pid is not None and not process.is_paused
        ]
        statuses: dict[NodeId, control_pb2.StatusResponse] = {}

        async def query(node: NodeId) -> None:
            statuses.update(await self.system.cluster.control.statuses([node], timeout_s))
            if node in statuses:  # at once: it may be outdated when the slowest node has responded
                self._roles[node] = role_from_status(statuses[node].status)

        await asyncio.gather(*map(query, running))
        return {node: statuses[node] for node in running if node in statuses}

    async def roles(self) -> Mapping[NodeId, event_pb2.RoleChanged]:
        """Query each node's current role. A paused node keeps the role it last reported."""
        await self.statuses(ROLE_TIMEOUT_S)
        for node, process in self.processes().items():
            if process.pid is None:
                self._roles.pop(node, None)
        return self._roles

    async def not_ready_reason(self) -> str:
        """Return why a node does not serve or is not connected to another; "" if none."""
        return not_ready_reason(self._spec.nodes, await self.statuses(ROLE_TIMEOUT_S))

    def processes(self) -> dict[NodeId, ProcessInfo]:
        """Return the nodes' processes as /proc shows them now."""
        cluster = self.system.cluster
        pids = {node: pid for node, pid in cluster.pids().items() if not has_exited(pid)}
        return {
            node: ProcessInfo(
                address,
                pids.get(node),
                node in pids and is_stopped(pids[node]),
                cluster.advertised_endpoints[node],
            )
            for node, address in cluster.endpoints.items()
        }

    async def sync_processes(self) -> None:
        """Adopt the signals that users have sent to the PIDs that ``replication up`` prints."""
        system, processes = self.system, self.processes()
        for node, process in processes.items():
            if process.pid is None:
                if system.is_running(node):  # its exit has not been reported yet
                    await system.kill(node)
            elif process.is_paused and system.is_up(node):
                await system.pause(node)
            elif not process.is_paused and not system.is_up(node):
                await system.resume(node)
        pids = {node: process.pid for node, process in processes.items() if process.pid}
        state = read_state(self._spec.folder)
        if state is not None and state.pids != pids:
            replace(state, pids=pids).write()

    async def perform(self, attempt: Attempt) -> StorageResponse | OperationError:
        """Always raise ConfigError: clients send operations to these nodes directly by gRPC."""
        raise ConfigError(
            [f"{self.traits.title} accepts reads and writes only through its gRPC API"]
        )

    async def erase_data(self, script: str) -> str:
        """Restart all nodes with empty stores, at the same addresses."""
        if self._is_unused:
            self._is_unused = False
            return ""
        nodes = self._spec.nodes
        await gather_to_completion(map(self.system.kill, nodes))
        for node in nodes:  # not ``wipe``: a hosted core may have files besides its store
            for path in (self._spec.folder / node).iterdir():
                if path.name not in (CONFIG_FILE, LOG_FILE):
                    shutil.rmtree(path) if is_real_folder(path) else path.unlink()
        self._roles.clear()
        self.system.cluster.change_identity()
        await gather_to_completion(map(self.system.start_node, nodes))
        return ""
