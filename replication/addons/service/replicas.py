"""Asks each node of a running cluster what it stores for one key."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from replication.addons.service.detached import query_processes
from replication.addons.service.messages import ProcessInfo
from replication.addons.service.state import ClusterState
from replication.errors import ConfigError
from replication.protocol import NodeId
from replication.running.cluster.control import ControlCallFailed, ControlClient
from replication.v1 import control_pb2


@dataclass(frozen=True, slots=True)
class ReplicaCopy:
    """What one node stores for a key. ``stored`` is empty unless the node is up."""

    node: NodeId
    state: Literal["up", "down", "paused", "no answer"]
    stored: control_pb2.InspectKeyResponse
    error: str = ""  # why there was no answer

    @property
    def has_value(self) -> bool:
        versions = (*self.stored.versions, *self.stored.fallback_versions)
        return any(not version.tombstone for version in versions)


def inspect_replicas(state: ClusterState, key: str, timeout_s: float) -> list[ReplicaCopy]:
    """Return each node's copy of ``key``. The nodes are asked at once, but not atomically.

    Raises ConfigError for a real database, and for a key that is not text.
    """
    if state.is_database:
        problem = f"--all-replicas needs a protocol such as raft or dynamo, not {state.backend}"
        raise ConfigError([f"{problem}: a database's own reads may repair a key or be forwarded"])
    try:
        request = control_pb2.InspectKeyRequest(key=key)
    except UnicodeError:
        raise ConfigError(["a key is not valid UTF-8"]) from None
    return asyncio.run(_ask_nodes(state, query_processes(state), request, timeout_s))


async def _ask_nodes(
    state: ClusterState,
    processes: Mapping[NodeId, ProcessInfo],
    request: control_pb2.InspectKeyRequest,
    timeout_s: float,
) -> list[ReplicaCopy]:
    async def ask(node: NodeId) -> ReplicaCopy:
        nothing = control_pb2.InspectKeyResponse()
        if processes[node].pid is None:
            return ReplicaCopy(node, "down", nothing)
        if processes[node].is_paused:
            return ReplicaCopy(node, "paused", nothing)
        try:
            return ReplicaCopy(node, "up", await control.call(node, request, timeout_s))
        except ControlCallFailed as error:
            return ReplicaCopy(node, "no answer", nothing, str(error))

    addresses = {node: process.address for node, process in processes.items()}
    async with ControlClient(addresses, state.secret) as control:
        return await asyncio.gather(*map(ask, processes))
