"""Real databases that outlive the command that started them: ``replication up postgresql``.

They use the same state file as the built-in clusters (``replication.cluster.detached``), so they
are found, shown and stopped in the same way. The cluster daemon executes all commands.
"""

import asyncio
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from replication.backends.registry import load_backend
from replication.client.grpc_client import UnaryClient
from replication.client.session import Attempt
from replication.cluster.detached import SPEC_FILE, Detached, read_state, start_ticks
from replication.engines.service import client
from replication.engines.service.client_proxy import LEADER
from replication.errors import ConfigError, OperationError, Unreachable
from replication.node.messages import numbered, result_of
from replication.protocol import MILLISECOND_NS, StorageResponse
from replication.system import NodeFailed
from replication.v1 import control_pb2, storage_pb2


def up(name: str, backend: str, nodes: int, settings: Mapping[str, Any], folder: Path) -> Detached:
    """Start an empty, detached database cluster; return when it is ready."""
    folder = folder.resolve()
    existing = read_state(folder)
    if existing is not None and existing.alive:
        raise ConfigError([f"{name} is up already, as {existing.backend}; stop it first"])
    if (folder / SPEC_FILE).exists():
        raise ConfigError(
            [f"{folder} holds the data of another cluster; remove it or take another name"]
        )
    client.usable(backend, nodes)
    folder.mkdir(parents=True, exist_ok=True)
    for old in folder.glob("n*/"):  # left by a cluster that could not clean up
        shutil.rmtree(old)
    cluster = client.start(backend, nodes, settings, folder)
    pid = cluster.pid
    started = start_ticks(pid)
    if started is None:
        raise NodeFailed("", f"{name} is gone again; see {folder / client.LOG_FILE}")
    state = Detached(
        name=name,
        folder=folder,
        family=load_backend(backend).family,
        backend=backend,
        endpoints={
            node: f"{host}:{cluster.ports[0]}"
            for node, host in cluster.hosts.items()
            if node != LEADER
        },
        secret="",
        supervisor_pid=pid,
        supervisor_started=started,
        pids={},
        url=cluster.url(),
    )
    state.write()
    return state


def strike(state: Detached, do: str, nodes: Sequence[str]) -> list[str]:
    """Inject a fault into nodes, or heal the cluster; return one line per action."""
    lines: list[str] = client.ask(state.folder, do, nodes)
    return lines


def statuses(state: Detached) -> dict[str, control_pb2.StatusResponse]:
    """Return the status of each node that responds."""
    replies = client.ask(state.folder, "status")
    return {
        node: control_pb2.StatusResponse.FromString(client.raw(encoded))
        for node, encoded in replies.items()
    }


class Client(UnaryClient):
    """A key-value client that sends its operations to the nodes through the cluster daemon."""

    def __init__(self, state: Detached) -> None:
        super().__init__(state.endpoints)
        self._folder = state.folder

    async def perform(self, attempt: Attempt) -> StorageResponse | OperationError:
        """See ``UnaryClient``."""
        operation = numbered(1, attempt.request)
        operation.timeout_ms = max(1, attempt.node_timeout_ns // MILLISECOND_NS)
        reply = await asyncio.to_thread(
            client.ask,
            self._folder,
            "operate",
            [attempt.node],
            operation=operation.SerializeToString(),
        )
        answer = storage_pb2.PipelineResult.FromString(client.raw(reply))
        if answer.failure.reason == Unreachable.__name__:  # set by the daemon, never by a node
            return Unreachable(attempt.node)
        return result_of(answer)
