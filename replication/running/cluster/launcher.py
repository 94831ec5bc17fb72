"""Starts and monitors the processes of one cluster, and stops them on every exit path.

The cluster reserves two ports per node, one for clients and one for peers, for its whole lifetime,
even while a node is down.
"""

import asyncio
import secrets
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Self

from replication.backends.registry import load_backend
from replication.node.knobs import stated_settings
from replication.plan.model import BackendChoice
from replication.protocol import Family, NodeId
from replication.running.cluster.control import ControlClient
from replication.running.cluster.cores import CoreAllocation
from replication.running.cluster.machine import STOP_TIMEOUT_S, LocalMachine, Machine, ProcessStatus
from replication.running.cluster.ports import ClientAccess
from replication.running.cluster.process import describe_exit_code
from replication.running.cluster.timeouts import recovery_allowance_s
from replication.running.host.config import (
    EXIT_DATA_LOSS,
    EXIT_OK,
    EXIT_SYSTEM,
    SYNC_ALWAYS,
    NodeConfig,
)
from replication.system import NO_MAJORITY_LEFT, Evidence, NodeFailed, not_serving_reason
from replication.util.tasks import gather_or_cancel, gather_to_completion
from replication.v1 import control_pb2

SERVING_TIMEOUT_NS = 15_000_000_000
SERVING_POLL_S = 0.01
LONG_RUNNING_STOP_TIMEOUT_S = 5.0  # no schedule of faults depends on it


@dataclass(frozen=True, slots=True)
class ClusterSpec:
    """Configuration of a cluster. Each node gets the folder ``folder/NODE``, created if needed."""

    nodes: tuple[NodeId, ...]  # the members
    backend: BackendChoice
    family: Family
    folder: Path
    sync: str = SYNC_ALWAYS  # see replication.running.host.config
    seed: int = 0
    spares: tuple[NodeId, ...] = ()  # non-members, started only by ``start_node``
    progress: bool = False  # nodes record their replication progress
    cpu_share: float = 1.0  # of one core, for each node; 1: no limit
    access: ClientAccess = field(default_factory=ClientAccess)
    key_stride: int = 1  # the progress of one in this many keys is recorded
    cores: CoreAllocation | None = None  # None: no other cluster needs any

    @property
    def arbiters(self) -> tuple[NodeId, ...]:
        return load_backend(self.backend.path).arbiters(self.backend.settings, len(self.nodes))

    @property
    def all_nodes(self) -> tuple[NodeId, ...]:
        return (*self.nodes, *self.spares, *self.arbiters)

    @property
    def serving_timeout_s(self) -> float:
        """The number of seconds to wait for a starting cluster to serve, with its current data."""
        promises = load_backend(self.backend.path).promises(self.backend.settings, len(self.nodes))
        folders = (self.folder / node for node in self.nodes)
        recovery_s = max(recovery_allowance_s(folder, self.cpu_share) for folder in folders)
        return promises.serving_limit_ns(SERVING_TIMEOUT_NS) / 1e9 + recovery_s


class Cluster:
    """The nodes of one cluster, as processes that do not outlive this one.

    Use it as ``async with Cluster(spec) as cluster``: the nodes are started on entry and always
    stopped on exit. A cancellation while they are being stopped kills them immediately.
    """

    def __init__(
        self, spec: ClusterSpec, machines: Sequence[Machine] = (), *, long_running: bool = False
    ) -> None:
        """Create the cluster without starting it, on ``machines`` or else on this machine.

        A ``long_running`` cluster belongs to the cluster daemon instead of a scenario run. It
        starts even if some members have corrupt data, leaving those down, and it gives nodes more
        time to exit in ``terminate``.
        """
        self.spec = spec
        self.corrupt_nodes: dict[NodeId, NodeFailed] = {}
        self._long_running = long_running
        self.secret = secrets.token_hex(16)
        self._nonce = secrets.token_hex(16)
        self.endpoints: Mapping[NodeId, str] = {}
        self.control = ControlClient({}, self.secret)
        self.failures: list[NodeFailed] = []  # nodes that exited unexpectedly
        self.failed = asyncio.Event()
        self._peer_addresses: Mapping[NodeId, str] = {}
        self._paused: set[NodeId] = set()
        self._starting: set[NodeId] = set()  # restarted, and not yet ready for calls
        self._initial_faults: dict[NodeId, bytes] = {}  # set before the machines are open
        self._machines = machines or [
            LocalMachine(
                spec.all_nodes,
                spec.backend.path,
                spec.folder,
                spec.cpu_share,
                spec.access,
                cores=spec.cores,
            )
        ]
        self._machine_of = {node: each for each in self._machines for node in each.nodes}

    async def __aenter__(self) -> Self:
        try:
            await self.start()
        except BaseException:
            await self.stop_all()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.stop_all()

    async def start(self) -> None:
        """Start all members at once and wait until each serves its API.

        Raises NodeFailed with the reason if one does not. The nodes know each other but may not
        have elected a leader yet: see ``wait_until_serving``.
        """
        spec = self.spec
        opened = await gather_to_completion(each.open(self._on_failure) for each in self._machines)
        addresses = {node: pair for of_machine in opened for node, pair in of_machine.items()}
        self.endpoints = {node: addresses[node].client for node in spec.all_nodes}
        self._peer_addresses = {node: addresses[node].peer for node in spec.all_nodes}
        self.control = ControlClient(self.endpoints, self.secret)
        for node, line in self._initial_faults.items():
            await self.set_faults(node, line)
        await gather_or_cancel(map(self._start_member, [*spec.nodes, *spec.arbiters]))
        if len(self.corrupt_nodes) == len(spec.nodes):
            raise next(iter(self.corrupt_nodes.values()))

    async def _start_member(self, node: NodeId) -> None:
        try:
            await self._machine_of[node].start(self._node_config(node))
        except NodeFailed as error:
            if not (self._long_running and self._has_exited_with(node, EXIT_DATA_LOSS)):
                raise
            self.corrupt_nodes[node] = error

    @property
    def advertised_endpoints(self) -> Mapping[NodeId, str]:
        """The address of each node for other programs."""
        return {
            node: self.spec.access.advertised_address(index) or address
            for index, (node, address) in enumerate(self.endpoints.items())
        }

    def change_identity(self) -> None:
        """Make clients see another cluster. Call it only while all nodes are down."""
        self._nonce = secrets.token_hex(16)

    def _node_config(self, node: NodeId) -> NodeConfig:
        spec = self.spec
        return NodeConfig(
            node=node,
            address=self.endpoints[node],
            addresses=self._peer_addresses,
            spares=[*spec.spares, *spec.arbiters],
            backend=spec.backend.path,
            folder="",  # the machine chooses it
            secret=self.secret,
            cluster_nonce=self._nonce,
            settings=stated_settings(spec.backend.settings),
            sync=spec.sync,
            seed=spec.seed,
            progress=spec.progress,
            key_stride=spec.key_stride,
            client_addresses=self.advertised_endpoints,
            cpu_share=spec.cpu_share,
            public_address=spec.access.public_address(spec.all_nodes.index(node)),
            token=spec.access.token,
            tls_file=spec.access.tls_file,
        )

    async def wait_until_serving(self) -> None:
        """Wait until clients can be served: all nodes know the leader, or all are connected.

        Raises NodeFailed with the reason if that takes too long.
        """
        timeout_s = self.spec.serving_timeout_s
        nodes = [node for node in self.spec.nodes if node not in self.corrupt_nodes]
        missing = "no node responded"
        try:
            async with asyncio.timeout(timeout_s):
                while missing:
                    statuses = await self.control.statuses(nodes)
                    missing = not_ready_reason(nodes, statuses)
                    if self.failures:
                        raise self.failures[0]
                    if missing == NO_MAJORITY_LEFT:
                        raise NodeFailed("", f"the cluster cannot serve: {missing}")
                    if missing:  # a node pays for each poll from its CPU share
                        await asyncio.sleep(SERVING_POLL_S / self.spec.cpu_share)
        except TimeoutError:
            message = f"the cluster was not ready after {timeout_s:g} s: {missing}"
            message = "\n".join([message, *map(str, self.corrupt_nodes.values())])
            raise NodeFailed("", message) from None

    # Single nodes.

    def is_up(self, node: NodeId) -> bool:
        """Whether the node's process can answer: it is running, not paused and not starting."""
        return self.is_running(node) and node not in self._paused | self._starting

    def is_running(self, node: NodeId) -> bool:
        """Return whether the node's process exists, even if it is paused."""
        return self._status(node).pid is not None

    def pids(self) -> dict[NodeId, int]:
        pids = {node: self._status(node).pid for node in self._machine_of}
        return {node: pid for node, pid in pids.items() if pid is not None}

    def _status(self, node: NodeId) -> ProcessStatus:
        return self._machine_of[node].status(node)

    def _has_exited_with(self, node: NodeId, code: int) -> bool:
        return self._status(node) == ProcessStatus(pid=None, last_exit_code=code)

    async def kill(self, node: NodeId) -> Evidence:
        """Kill a node with SIGKILL. Unlike in a power loss, the page cache survives."""
        self._paused.discard(node)
        evidence = await self._machine_of[node].kill(node)
        await self.control.disconnect(node)
        return evidence

    async def terminate(self, node: NodeId) -> Evidence:
        """Stop a node with SIGTERM; kill it if it does not exit in time."""
        pid = self._status(node).pid
        await self.resume(node)
        timeout_s = LONG_RUNNING_STOP_TIMEOUT_S if self._long_running else STOP_TIMEOUT_S
        code = await self._machine_of[node].terminate(node, timeout_s)
        await self.control.disconnect(node)
        return Evidence(f"{node} (pid {pid}) exited with code {code}", code == EXIT_OK)

    async def start_node(self, node: NodeId) -> Evidence:
        """Start a node that is down, and wait until it accepts requests."""
        before = self._status(node)
        if before.pid is not None:
            return Evidence(f"{node} is already running (pid {before.pid})", False)
        started = "started" if before.last_exit_code is None else "restarted"
        self._paused.discard(node)  # its last process may have exited as it was paused
        self._starting.add(node)
        try:
            await self.control.disconnect(node)
            await self._machine_of[node].start(self._node_config(node))
        finally:
            self._starting.discard(node)
        return Evidence(f"{node} {started} as pid {self._status(node).pid}", True)

    async def set_faults(self, node: NodeId, line: bytes) -> None:
        """Pass a line of ``HostFaults`` to a node's process, and to every later one."""
        if self.endpoints:
            await self._machine_of[node].set_faults(node, line)
        else:
            self._initial_faults[node] = line

    async def expect_failure(self, node: NodeId, expected: bool = True) -> None:
        """Set whether the node is expected to exit on its own, as it does when its disk is full."""
        await self._machine_of[node].expect_exit(node, expected)

    async def wait_for_failure(self, node: NodeId) -> None:
        """Wait a few seconds for a node to exit on its own."""
        await self._machine_of[node].wait_for_exit(node)

    def disk_failure_evidence(self, node: NodeId) -> Evidence:
        """Return evidence of whether the node exited because a disk write failed."""
        status = self._status(node)
        if status.pid is not None or status.last_exit_code is None:
            return Evidence(f"{node} (pid {status.pid}) is still running", False)
        message = f"{node} exited with {describe_exit_code(status.last_exit_code)}"
        return Evidence(message, status.last_exit_code == EXIT_SYSTEM)

    async def wipe(self, node: NodeId) -> Evidence:
        """Delete the stored data of a node that is down, but keep its event log."""
        return await self._machine_of[node].wipe(node)

    async def pause(self, node: NodeId) -> Evidence:
        """Pause a node with SIGSTOP; its connections stay open."""
        if self.is_running(node):
            self._paused.add(node)
        return await self._machine_of[node].pause(node)

    async def resume(self, node: NodeId) -> Evidence:
        if node not in self._paused:
            return Evidence(f"{node} was not paused", True)
        self._paused.discard(node)
        return await self._machine_of[node].resume(node)

    # Shutdown.

    async def stop_all(self) -> None:
        """Stop every node and release the ports. Idempotent, and safe after a failed start."""
        self._paused.clear()
        try:
            await gather_to_completion(machine.stop() for machine in self._machines)
            await self.control.close()
        finally:
            for machine in self._machines:
                machine.close()

    def _on_failure(self, failure: NodeFailed) -> None:
        self.failures.append(failure)
        self.failed.set()


def not_ready_reason(
    nodes: Iterable[NodeId], responses: Mapping[NodeId, control_pb2.StatusResponse]
) -> str:
    """Return why the cluster is not fully serving, or "" if it is."""
    members = tuple(nodes)
    statuses = {node: answer.status for node, answer in responses.items()}
    if missing := not_serving_reason(members, statuses):
        return missing
    # The first messages to a node that is not connected yet would be lost. A leaderless node
    # reports that it serves regardless, because it assumes that all other nodes are alive.
    for node in members:
        for link in responses[node].host.links:
            if link.peer in members and not link.connected:
                return f"{node} is not connected to {link.peer}"
    return ""
