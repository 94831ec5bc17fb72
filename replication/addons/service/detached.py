"""Starts, queries and stops clusters that keep running in the background.

This module implements the commands ``up``, ``down``, ``status`` and ``fault``.

Writing the state file commits the start of a cluster. The daemon watches the process that started
it, and stops the cluster if that process exits while there is no state file. So a cluster outlives
``up`` only if it is complete and listed, whenever and however the command ends.
"""

import contextlib
import json
import os
import shlex
import signal
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from replication.addons.service.addresses import Addresses
from replication.addons.service.control import SOCKET_FILE, send_request
from replication.addons.service.folder_lock import lock_after_exit, lock_for_start
from replication.addons.service.messages import LEADER, Action, ProcessInfo, Request
from replication.addons.service.requests import require_current_daemon
from replication.addons.service.state import (
    DAEMON_VERSION,
    LOG_FILE,
    SPEC_FILE,
    STATE_FILE,
    ClusterState,
    process_start_ticks,
    write_spec,
)
from replication.backends.registry import load_backend
from replication.errors import ConfigError, Unreachable
from replication.node.messages import unpack_result, wrap_request
from replication.plan.model import Route
from replication.protocol import MILLISECOND_NS, Family, NodeId
from replication.running.client.channels import Channels
from replication.running.client.driver import Driver, Rpc
from replication.running.cluster.launcher import ClusterSpec
from replication.running.cluster.ports import ClientAccess
from replication.running.cluster.process import LOG_FILE as NODE_LOG_FILE
from replication.running.host.config import CONFIG_FILE
from replication.store import Store
from replication.system import NodeFailed
from replication.util.portability import require_linux, require_open_files
from replication.v1 import storage_pb2

if TYPE_CHECKING:
    from replication.addons.service.launcher import DaemonHandle

STOP_TIMEOUT_S = 5.0
POLL_INTERVAL_S = 0.01

_T = TypeVar("_T")


def start_protocol_cluster(
    name: str,
    spec: ClusterSpec,
    choose_access: Callable[[], ClientAccess] | None = None,
    on_wait: Callable[[], None] = lambda: None,
) -> ClusterState:
    """Start a cluster of a built-in protocol in ``spec.folder``; return once it serves.

    Nodes keep the data of an earlier cluster of the same name and kind. Raises ConfigError if that
    cluster is still up or was of another kind, and NodeFailed if the new one does not start.

    ``choose_access`` replaces ``spec.access``. It is called once the folder is locked, when the
    earlier cluster has released its ports. For ``on_wait``, see ``lock_for_start``.
    """
    # The launcher is slow to import, and ``kv`` does not need it.
    from replication.addons.service.launcher import start_daemon
    from replication.addons.service.node_folders import require_no_foreign_files

    require_linux()
    folder = spec.folder.resolve()
    with lock_for_start(name, folder, on_wait) as lock:
        if not (folder / SPEC_FILE).exists():
            require_no_foreign_files(folder, spec.nodes)
        access = spec.access if choose_access is None else choose_access()
        write_spec(name, replace(spec, folder=folder, access=access))
        daemon = start_daemon(spec.backend.name, spec.nodes, folder, {}, folder_lock=lock)
    state = _new_cluster_state(name, spec.backend.name, daemon)
    with _stopped_on_error(state):
        processes = send_request(folder, Request("processes"), dict[NodeId, ProcessInfo])
        state = replace(
            state,
            endpoints={node: process.address for node, process in processes.items()},
            secret=json.loads((folder / spec.nodes[0] / CONFIG_FILE).read_text())["secret"],
            pids={node: process.pid for node, process in processes.items() if process.pid},
        )
        state.write()
    return state


def start_database_cluster(
    name: str,
    backend: str,
    nodes: int,
    settings: Mapping[str, Any],
    folder: Path,
    script: str = "",
    on_wait: Callable[[], None] = lambda: None,
) -> ClusterState:
    """Start a cluster of a real database in ``folder``; return once it serves.

    It is empty, or has the data that ``script`` creates. For ``on_wait``, see ``lock_for_start``.
    """
    from replication.addons.service.launcher import load_startable_backend, node_names, start_daemon
    from replication.addons.service.node_folders import claim_data_folders

    folder = folder.resolve()
    load_startable_backend(backend, nodes)
    with lock_for_start(name, folder, on_wait) as lock:
        if (folder / SPEC_FILE).exists():
            raise ConfigError(
                [f"{folder} holds the data of another cluster; remove it or use another --name"]
            )
        claim_data_folders(folder, node_names(nodes))
        daemon = start_daemon(backend, node_names(nodes), folder, settings, folder_lock=lock)
    endpoints = {node: f"{daemon.hosts[node]}:{daemon.ports[0]}" for node in node_names(nodes)}
    state = replace(_new_cluster_state(name, backend, daemon), endpoints=endpoints)
    with _stopped_on_error(state):
        send_request(folder, Request("reset", script=script), str)
        addresses = send_request(folder, Request("addresses"), Addresses)
        state = replace(state, url=addresses.urls[LEADER])
        state.write()
    return state


@contextlib.contextmanager
def _stopped_on_error(state: ClusterState) -> Iterator[None]:
    try:
        yield
    except BaseException:
        stop_cluster(state)
        raise


def _new_cluster_state(name: str, backend: str, daemon: "DaemonHandle") -> ClusterState:
    """Return the state of a cluster that has just started, without its addresses."""
    pid = daemon.pid
    started = process_start_ticks(pid)
    if started is None:
        raise NodeFailed("", f"{name} exited right after its start; see {daemon.folder / LOG_FILE}")
    return ClusterState(
        name=name,
        folder=daemon.folder,
        family=load_backend(backend).family,
        backend=backend,
        endpoints={},
        secret="",
        supervisor_pid=pid,
        supervisor_started=started,
        pids={},
        daemon_version=DAEMON_VERSION,
    )


def stop_cluster(state: ClusterState) -> bool:
    """Stop a cluster's daemon and wait for it to exit; return whether it was running.

    The data of a database is deleted, also if its daemon was killed before it could do that.
    """
    from replication.addons.service.node_folders import delete_database_files

    was_alive = state.is_alive
    if was_alive:
        os.kill(state.supervisor_pid, signal.SIGTERM)
        if not _wait_for_exit(state):
            # The kernel kills the nodes along with their daemon.
            os.kill(state.supervisor_pid, signal.SIGKILL)
            _wait_for_exit(state)
    with lock_after_exit(state) as is_locked:
        if is_locked:
            # The state file goes last, so that a failed command can be repeated.
            if state.is_database and not (state.folder / SPEC_FILE).exists():
                delete_database_files(state.folder, [*state.endpoints])
            for name in (SOCKET_FILE, STATE_FILE):
                (state.folder / name).unlink(missing_ok=True)
    return was_alive


def _wait_for_exit(state: ClusterState) -> bool:
    """Wait for the daemon to exit; return False on timeout."""
    deadline = time.monotonic() + STOP_TIMEOUT_S
    while state.is_alive:
        with contextlib.suppress(ChildProcessError):
            os.waitpid(state.supervisor_pid, os.WNOHANG)  # if it is a child of this process
        if time.monotonic() >= deadline:
            return False
        time.sleep(POLL_INTERVAL_S)
    return True


def describe_corrupt_node(state: ClusterState, node: NodeId) -> str:
    """Return a message that explains a node's corrupt data and how to rebuild the node."""
    folder = state.folder / node
    lines = (folder / NODE_LOG_FILE).read_text(errors="replace").splitlines()
    return (
        f"{node} is down: its data is corrupt. The other nodes serve without it.\n"
        f"    {lines[-1] if lines else f'{folder / NODE_LOG_FILE} is empty'}\n"
        "    Once no other node is behind (`replication status`), delete its data and let it\n"
        f"    resync from them: rm {shlex.quote(str(folder))}/store.* && "
        f"replication fault start {state.command_options}"
    )


# Requests to the daemon.


def _request(state: ClusterState, request: Request, result_type: type[_T]) -> _T:
    require_current_daemon(state)
    return send_request(state.folder, request, result_type)


def run_fault_action(state: ClusterState, action: Action, nodes: Sequence[str] = ()) -> list[str]:
    """Ask the daemon for an action such as "kill" or "heal"; return a line for each change."""
    return _request(state, Request(action, list(nodes)), list[str])


def query_processes(state: ClusterState) -> dict[NodeId, ProcessInfo]:
    """Return the address, PID and pause state of each node of a built-in protocol."""
    return _request(state, Request("processes"), dict[NodeId, ProcessInfo])


def open_store(state: ClusterState, node: NodeId | None, timeout_s: float) -> Store:
    """Return a client of the cluster, which contacts only ``node`` if that is given."""
    require_open_files(extra=len(state.endpoints))
    addresses = {
        name: name if state.is_database else address
        for name, address in state.endpoints.items()
        if node in (None, name)
    }
    driver = Driver(addresses, time.monotonic_ns, Route.PINNED if node else Route.FOLLOW)
    return Store(driver, _DaemonChannels(state) if state.is_database else Channels(), timeout_s)


class _DaemonChannels(Channels):
    """Sends operations to a real database through the daemon; addresses are the nodes' names."""

    def __init__(self, state: ClusterState) -> None:
        super().__init__()
        self._state = state

    def call(self, rpc: Rpc) -> object:
        if isinstance(rpc.request, storage_pb2.DescribeRequest):
            return storage_pb2.DescribeResponse(leaderless=self._state.family is Family.LEADERLESS)
        operation = wrap_request(1, rpc.request)
        operation.timeout_ms = max(1, rpc.timeout_ns // MILLISECOND_NS)
        request = Request("operate", [rpc.address], operation=operation.SerializeToString())
        result = storage_pb2.PipelineResult.FromString(_request(self._state, request, bytes))
        if result.failure.reason == Unreachable.__name__:  # set by the daemon, never by a node
            return Unreachable(rpc.address)
        return unpack_result(result)
