"""Runs the nodes of one machine from within a Dask worker, on its event loop.

Each cluster is a session. The command renews the session's lease with every call. When the lease
expires, or the worker exits or is killed, the nodes are killed and their folder is deleted.
"""

import asyncio
import pickle
import shutil
import socket
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from math import ceil
from pathlib import Path
from statistics import median_low
from tempfile import mkdtemp
from typing import Any

from replication.history import MachineReport
from replication.protocol import NodeId
from replication.running.cluster.cpu_contention import CpuContentionMonitor
from replication.running.cluster.machine import LocalMachine, NodeAddresses, ProcessStatus
from replication.running.cluster.ports import ClientAccess, new_socket
from replication.running.cluster.process import LOG_FILE
from replication.running.cluster.processes import measure_fdatasync
from replication.running.host.config import (
    ARRIVALS_FILE,
    EVENTS_FILE,
    PROGRESS_FILE,
    NodeConfig,
    split_address,
)
from replication.running.host.timers import read_clocks
from replication.system import NodeFailed
from replication.util.portability import require_open_files, usable_cores

OPERATION = "replication_nodes"  # the name of the worker's handler
LEASE_S = 10.0
WATCH_S = 2.0  # a call of ``watch`` returns after this time at the latest
HANDSHAKES = 5  # for one round trip time
HANDSHAKE_TIMEOUT_S = 1.0
COLLECTED_FILES = (LOG_FILE, EVENTS_FILE, PROGRESS_FILE, ARRIVALS_FILE)


@dataclass(frozen=True, slots=True)
class Call:
    """A call of a method of a session's ``WorkerMachine``.

    "open" creates the session, "delete" ends it, and "read_clocks" needs none.
    """

    session: str
    method: str
    arguments: Sequence[object]


@dataclass(frozen=True, slots=True)
class Reply:
    """The result of a call, and the state of the session's nodes after it."""

    number: int  # replies may overtake each other; a higher number has the newer state
    result: Any
    error: tuple[NodeId, str] | None  # the arguments of the NodeFailed that the method raised
    statuses: dict[NodeId, ProcessStatus]
    failures: list[tuple[NodeId, str]]  # all unexpected exits so far


@dataclass(frozen=True, slots=True)
class MachineFacts:
    """What a worker finds out about its machine before it starts the nodes."""

    name: str
    address: str
    cores: int
    folder: str
    sync_ns: tuple[int, int]  # the median and 99th percentile of fdatasync


def round_trip_ns(address: str) -> int | None:
    """Return the median time of a TCP handshake with ``address``; None if there is no answer.

    A refused connection takes one round trip too, so the node need not be running.
    """
    times_ns, target = [], split_address(address)
    for _ in range(HANDSHAKES):
        with new_socket(target[0]) as probe:
            probe.settimeout(HANDSHAKE_TIMEOUT_S)
            start_ns = time.monotonic_ns()
            try:
                probe.connect(target)
            except ConnectionRefusedError:
                pass
            except OSError:
                return None
            times_ns.append(time.monotonic_ns() - start_ns)
    return median_low(times_ns)


class WorkerMachine(LocalMachine):
    """The nodes of one session, and the measurements of their machine."""

    def __init__(
        self, host: str, scratch: str, nodes: Sequence[NodeId], backend: str, cpu_share: float
    ) -> None:
        folder = Path(mkdtemp(prefix="replication-", dir=scratch)).resolve()
        super().__init__(nodes, backend, folder, cpu_share, ClientAccess(), host, is_temporary=True)
        self.failures: list[NodeFailed] = []
        self._exited = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []
        self._contention = CpuContentionMonitor(self._pids)

    def _pids(self) -> Iterable[int]:
        return filter(None, (self.status(node).pid for node in self.nodes))

    async def prepare(self) -> tuple[dict[NodeId, NodeAddresses], MachineFacts]:
        require_open_files(len(self.nodes))
        sync_ns = await asyncio.to_thread(measure_fdatasync, self._folder)
        addresses = await self.open(self.failures.append)
        name, cores = socket.gethostname(), ceil(usable_cores())
        return addresses, MachineFacts(name, self._host, cores, str(self._folder), sync_ns)

    async def start(self, config: NodeConfig) -> None:
        await super().start(config)
        self._tasks.append(asyncio.create_task(self._report_exit(config.node)))

    async def _report_exit(self, node: NodeId) -> None:
        await self._processes[node].wait_for_exit(None)
        self._exited.set()

    async def watch(self) -> None:
        """Return when a node has exited since the last call, or after WATCH_S."""
        timer = asyncio.get_running_loop().call_later(WATCH_S, self._exited.set)
        await self._exited.wait()
        self._exited.clear()
        timer.cancel()

    async def longest_round_trip_ns(self, addresses: Sequence[str]) -> int | None:
        times_ns = [await asyncio.to_thread(round_trip_ns, address) for address in addresses]
        return max(filter(None, times_ns), default=None)

    async def measure_cpu_contention(self, duration_ns: int) -> None:
        """Begin a measurement that ``finish`` returns."""
        measuring = self._contention.measure_until(time.monotonic_ns() + duration_ns)
        self._tasks.append(asyncio.create_task(measuring))

    async def finish(self) -> tuple[dict[tuple[NodeId, str], bytes], MachineReport]:
        """Stop the nodes; return their files by node and name, and the CPU contention."""
        await self.stop()
        for task in self._tasks:
            if task.done():
                task.result()  # a failed measurement fails the run
        paths = {(n, name): self._folder / n / name for n in self.nodes for name in COLLECTED_FILES}
        files = {key: path.read_bytes() for key, path in paths.items() if path.exists()}
        return files, self._contention.report()

    def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        super().close()
        shutil.rmtree(self._folder, ignore_errors=True)  # in case no fork server was started


class _Session:
    """A ``WorkerMachine`` with its lease."""

    def __init__(self, machine: WorkerMachine, on_end: Callable[[], object]) -> None:
        self._machine = machine
        self._on_end = on_end
        self._replies = 0
        self._lease: asyncio.TimerHandle | None = None

    async def handle(self, call: Call) -> Reply:
        machine, result, error = self._machine, None, None
        if self._lease is not None:
            self._lease.cancel()
        self._lease = asyncio.get_running_loop().call_later(LEASE_S, self._end)
        try:
            if call.method == "delete":
                self._end()
            else:
                result = await getattr(machine, call.method)(*call.arguments)
        except NodeFailed as failure:
            error = failure.node, str(failure)
        self._replies += 1
        statuses = {node: machine.status(node) for node in machine.nodes}
        failures = [(failure.node, str(failure)) for failure in machine.failures]
        return Reply(self._replies, result, error, statuses, failures)

    def _end(self) -> None:
        if self._lease is not None:
            self._lease.cancel()
        self._machine.close()
        self._on_end()


def install_handler(dask_worker: Any) -> None:
    """Let a Dask worker accept pickled ``Call``s, on the connections that it accepts anyway."""
    sessions: dict[str, _Session] = {}

    async def handle(data: bytes) -> bytes:
        call: Call = pickle.loads(data)
        name = call.session
        if call.method == "read_clocks":
            return pickle.dumps(Reply(0, read_clocks(), None, {}, []))
        if call.method == "open":
            arguments: Sequence[Any] = call.arguments
            machine = WorkerMachine(dask_worker.ip, dask_worker.local_directory, *arguments)
            sessions[name] = _Session(machine, lambda: sessions.pop(name, None))
            call = Call(name, "prepare", ())
        # None says that the lease has expired.
        return pickle.dumps(await sessions[name].handle(call) if name in sessions else None)

    dask_worker.handlers.setdefault(OPERATION, handle)
