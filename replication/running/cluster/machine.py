"""The node processes of one cluster on one machine: their ports, folders and signals."""

import asyncio
import signal
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple, Protocol

from replication.protocol import NodeId
from replication.running.cluster.cores import (
    CoreAllocation,
    CpuShares,
    allocate_cores,
    cores_kept_awake,
)
from replication.running.cluster.fork_servers import open_fork_server
from replication.running.cluster.ports import ClientAccess, ReservedPorts
from replication.running.cluster.process import ForkServerProcess, NodeProcess
from replication.running.cluster.timeouts import recovery_allowance_s
from replication.running.host.config import (
    CONFIG_FILE,
    LOOPBACK,
    STORE_FILE,
    STORE_MARKER_FILE,
    NodeConfig,
)
from replication.system import Evidence, NodeFailed
from replication.util.portability import usable_cores
from replication.util.tasks import gather_to_completion

READY_TIMEOUT_S = 20.0  # for a node without data
STOP_TIMEOUT_S = 1.0  # a node stops within half a second of SIGTERM
FAILURE_TIMEOUT_S = 5.0  # from a failed disk write until the process exits


class NodeAddresses(NamedTuple):
    """The host:port of a node's gRPC server, and that for its peers."""

    client: str
    peer: str


@dataclass(frozen=True, slots=True)
class ProcessStatus:
    """Whether a node has a process, and how its last one ended."""

    pid: int | None = None  # None: the node is down
    last_exit_code: int | None = None


class Machine(Protocol):
    """A machine that runs some of a cluster's nodes: this one, or another."""

    @property
    def nodes(self) -> Sequence[NodeId]:
        """The nodes that are placed on this machine."""

    def status(self, node: NodeId) -> ProcessStatus:
        """Return the last known status of a node's process."""

    async def open(self, on_failure: Callable[[NodeFailed], None]) -> dict[NodeId, NodeAddresses]:
        """Reserve the nodes' addresses. ``on_failure`` is called when a node exits unexpectedly."""

    async def start(self, config: NodeConfig) -> None:
        """Start a node and wait until it accepts requests, or raise NodeFailed."""

    async def set_faults(self, node: NodeId, line: bytes) -> None:
        """Pass a line of ``HostFaults`` to a node's process, and to every later one."""

    async def kill(self, node: NodeId) -> Evidence:
        """Kill a node with SIGKILL."""

    async def terminate(self, node: NodeId, timeout_s: float) -> int | None:
        """Stop a node with SIGTERM, or kill it after ``timeout_s``; return its exit code."""

    async def pause(self, node: NodeId) -> Evidence:
        """Pause a node with SIGSTOP."""

    async def resume(self, node: NodeId) -> Evidence:
        """Resume a node with SIGCONT."""

    async def wipe(self, node: NodeId) -> Evidence:
        """Delete the stored data of a node that is down, but keep its event log."""

    async def expect_exit(self, node: NodeId, expected: bool) -> None:
        """Set whether the node is expected to exit on its own."""

    async def wait_for_exit(self, node: NodeId) -> None:
        """Wait until a node has exited, for at most FAILURE_TIMEOUT_S."""

    async def stop(self) -> None:
        """Stop every node, even a paused one. Idempotent, and safe after a failed start."""

    def close(self) -> None:
        """Kill the nodes that are left, and release the ports."""


class LocalMachine:
    """A ``Machine`` whose nodes are processes that do not outlive this one."""

    def __init__(
        self,
        nodes: Sequence[NodeId],
        backend: str,
        folder: Path,
        cpu_share: float,
        access: ClientAccess,
        host: str = LOOPBACK,
        *,
        is_temporary: bool = False,
        cores: CoreAllocation | None = None,
    ) -> None:
        """Each node gets the folder ``folder/NODE``, and two ports of the IP address ``host``.

        If ``folder`` is temporary, it is deleted by ``close``, or when this process is killed.
        Without ``cores``, the nodes are taken to be the only ones on this machine.
        """
        self.nodes = nodes
        self._backend = backend
        self._folder = folder
        self._cpu_share = cpu_share
        self._access = access
        self._host = host
        self._is_temporary = is_temporary
        self._cores = cores or allocate_cores([CpuShares(nodes, cpu_share)], usable_cores())[0]
        self._zygote: ForkServerProcess | None = None
        self._resources = ExitStack()  # the zygote and the ports
        self._on_failure: Callable[[NodeFailed], None] = lambda _failure: None
        self._processes = {
            node: NodeProcess(node, folder / node, self._on_unexpected_exit) for node in nodes
        }

    def status(self, node: NodeId) -> ProcessStatus:
        process = self._processes[node]
        return ProcessStatus(process.pid, process.last_exit_code)

    async def open(self, on_failure: Callable[[NodeFailed], None]) -> dict[NodeId, NodeAddresses]:
        self._on_failure = on_failure
        # Start the zygote early: its imports take as long as the rest of the startup.
        zygote = open_fork_server(self._backend, self._folder, self._is_temporary)
        self._zygote = self._resources.enter_context(zygote)
        if self._cores.kept_awake:
            self._resources.enter_context(cores_kept_awake(self._cores.kept_awake))
        access = self._access
        if access.host:
            self._reserve_ports(access.host, access.first_port)
        clients = self._reserve_ports(self._host, 0 if access.host else access.first_port)
        addresses = map(NodeAddresses, clients, self._reserve_ports(self._host, 0))
        return dict(zip(self.nodes, addresses, strict=True))

    def _reserve_ports(self, host: str, first: int) -> list[str]:
        try:
            ports = ReservedPorts(len(self.nodes), host, first)
        except OSError as error:
            raise NodeFailed("", f"the nodes cannot listen on {host}: {error.strerror}") from None
        self._resources.callback(ports.release)
        return ports.addresses

    async def start(self, config: NodeConfig) -> None:
        assert self._zygote is not None, "the machine was opened"
        process = self._processes[config.node]
        self._write_config(config, process.folder)
        timeout_s = READY_TIMEOUT_S + recovery_allowance_s(process.folder, self._cpu_share)
        await process.spawn(self._zygote)
        await process.wait_until_ready(timeout_s)

    def _write_config(self, config: NodeConfig, folder: Path) -> None:
        # Absolute, because the node may run in a different working directory.
        core = self._cores.by_node.get(config.node)
        config = replace(config, folder=str(folder.resolve()), core=core)
        path, text = folder / CONFIG_FILE, config.to_json()
        folder.mkdir(parents=True, exist_ok=True)
        path.touch(mode=0o600)  # it holds the secret
        # A restart must not need free disk space.
        if path.read_text(errors="replace") != text:
            path.write_text(text)

    async def set_faults(self, node: NodeId, line: bytes) -> None:
        await self._processes[node].set_faults(line)

    async def kill(self, node: NodeId) -> Evidence:
        return await self._processes[node].kill()

    async def terminate(self, node: NodeId, timeout_s: float) -> int | None:
        process = self._processes[node]
        try:
            async with asyncio.timeout(timeout_s):
                return await process.signal_and_wait(signal.SIGTERM)
        except TimeoutError:
            return await process.signal_and_wait(signal.SIGKILL)

    async def pause(self, node: NodeId) -> Evidence:
        return await self._processes[node].pause()

    async def resume(self, node: NodeId) -> Evidence:
        return await self._processes[node].resume()

    async def wipe(self, node: NodeId) -> Evidence:
        assert self._processes[node].pid is None, "a running node's store is never deleted"
        path = self._folder / node / STORE_FILE
        size = path.stat().st_size if path.exists() else 0
        path.unlink(missing_ok=True)
        path.with_name(STORE_MARKER_FILE).unlink(missing_ok=True)
        return Evidence(f"the store of {node} ({size} bytes) was deleted", size > 0)

    async def expect_exit(self, node: NodeId, expected: bool) -> None:
        self._processes[node].expect_exit(expected)

    async def wait_for_exit(self, node: NodeId) -> None:
        await self._processes[node].wait_for_exit(FAILURE_TIMEOUT_S)

    async def stop(self) -> None:
        for process in self._processes.values():
            process.expect_exit()
            process.send_signal(signal.SIGCONT)
        await gather_to_completion(self.terminate(node, STOP_TIMEOUT_S) for node in self.nodes)

    def close(self) -> None:
        for process in self._processes.values():
            process.expect_exit()
        self._resources.close()

    def _on_unexpected_exit(self, process: NodeProcess, code: int) -> None:
        self._on_failure(NodeFailed(process.node, process.describe_exit(code)))
