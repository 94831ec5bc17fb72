"""A machine whose nodes a Dask worker runs (``worker``), as the command sees it."""

import asyncio
import pickle
import secrets
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from distributed import Security
from distributed.core import ConnectionPool

from replication.addons.hosts.clocks import ClockOffset, measure_offset, offset_during_run
from replication.addons.hosts.worker import (
    LEASE_S,
    OPERATION,
    WATCH_S,
    Call,
    MachineFacts,
    Reply,
    round_trip_ns,
)
from replication.history import HostReport, MachineReport
from replication.protocol import NodeId
from replication.running.cluster.launcher import ClusterSpec
from replication.running.cluster.machine import NodeAddresses, ProcessStatus
from replication.running.host.config import NodeConfig
from replication.system import Evidence, NodeFailed

CONNECT_TIMEOUT_S = 3.0
SILENCE_S_MAX = LEASE_S - WATCH_S  # then the worker counts as lost
CALL_S_MAX = 60.0  # for a call that waits for nodes, on a worker that otherwise answers


def open_connections() -> ConnectionPool:
    """Return a pool of connections to workers, with the TLS settings of Dask's configuration."""
    arguments = Security().get_connection_args("client")
    return ConnectionPool(connection_args=arguments, timeout=CONNECT_TIMEOUT_S)


class RemoteMachine:
    """A ``replication.running.cluster.machine.Machine`` behind the Dask worker at ``address``.

    If the worker is lost, ``failure`` says so, and every call raises NodeFailed. ``stop`` copies
    the nodes' logs into the cluster's folder.
    """

    def __init__(
        self, pool: ConnectionPool, address: str, nodes: Sequence[NodeId], spec: ClusterSpec
    ) -> None:
        self.nodes = nodes
        self.failure = ""
        self.facts: MachineFacts | None = None  # once it is open
        self.contention = MachineReport()  # once it has stopped
        self._send = getattr(pool(address), OPERATION)
        self._address = address
        self._spec = spec
        self._session = secrets.token_hex(8)
        self._last_reply = Reply(0, None, None, dict.fromkeys(nodes, ProcessStatus()), [])
        self._offsets: list[ClockOffset] = []
        self._round_trips_ns: tuple[int | None, int | None] = (None, None)
        self._on_failure: Callable[[NodeFailed], None] = lambda _failure: None
        self._watching: asyncio.Task[None] | None = None  # from ``open`` until ``stop``
        self._lost: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    # The Machine interface.

    def status(self, node: NodeId) -> ProcessStatus:
        return self._last_reply.statuses[node]

    async def open(self, on_failure: Callable[[NodeFailed], None]) -> dict[NodeId, NodeAddresses]:
        self._on_failure = on_failure
        arguments = self.nodes, self._spec.backend.path, self._spec.cpu_share
        addresses, self.facts = await self._call("open", *arguments, timeout_s=SILENCE_S_MAX)
        self._watching = asyncio.create_task(self._watch())
        return dict(addresses)

    async def start(self, config: NodeConfig) -> None:
        await self._call("start", replace(config, wall_correction_ns=-self._offsets[0].wall_ns))

    async def set_faults(self, node: NodeId, line: bytes) -> None:
        await self._call("set_faults", node, line)

    async def kill(self, node: NodeId) -> Evidence:
        return await self._inject("kill", node)

    async def terminate(self, node: NodeId, timeout_s: float) -> int | None:
        code: int | None = await self._call("terminate", node, timeout_s)
        return code

    async def pause(self, node: NodeId) -> Evidence:
        return await self._inject("pause", node)

    async def resume(self, node: NodeId) -> Evidence:
        return await self._inject("resume", node)

    async def wipe(self, node: NodeId) -> Evidence:
        return await self._inject("wipe", node)

    async def expect_exit(self, node: NodeId, expected: bool) -> None:
        await self._call("expect_exit", node, expected)

    async def wait_for_exit(self, node: NodeId) -> None:
        await self._call("wait_for_exit", node)

    async def stop(self) -> None:
        if self._watching is None:
            return
        with suppress(NodeFailed):  # ``failure`` has it
            files, self.contention = await self._call("finish")
            self.close()
            await self._call("delete", timeout_s=SILENCE_S_MAX)
            await asyncio.to_thread(_write_files, self._spec.folder, files)

    def close(self) -> None:
        """Stop renewing the lease. If nodes are left, the worker kills them when it expires."""
        if self._watching is not None:
            self._watching.cancel()
            self._watching = None

    # Measurements.

    async def measure_cpu_contention(self, duration_ns: int) -> None:
        await self._call("measure_cpu_contention", duration_ns)

    async def measure_round_trips(self, own_address: str, other_addresses: Sequence[str]) -> None:
        """Measure the round trips from here to this machine, and from it to the others."""
        from_driver_ns = await asyncio.to_thread(round_trip_ns, own_address)
        to_peers_ns = await self._call("longest_round_trip_ns", other_addresses)
        self._round_trips_ns = from_driver_ns, to_peers_ns

    @property
    def clock_offset(self) -> ClockOffset:
        return offset_during_run(self._offsets or [ClockOffset(0, 0, 0)])

    def report(self) -> HostReport | None:
        """Return the machine's entry in the history; None if it was lost before the run."""
        if self.facts is None:
            return None
        facts, offset = self.facts, self.clock_offset
        return HostReport(
            facts.name,
            facts.address,
            facts.cores,
            [*self.nodes],
            *self._round_trips_ns,
            clock_uncertainty_ns=offset.uncertainty_ns,
            wall_offset_ns=offset.wall_ns,
            fdatasync_ns_p50=facts.sync_ns[0],
        )

    async def measure_clock_offset(self) -> None:
        read_remote = partial(self._call, "read_clocks", timeout_s=SILENCE_S_MAX)
        self._offsets.append(await measure_offset(read_remote))

    # Calls.

    async def _inject(self, method: str, node: NodeId) -> Evidence:
        evidence: Evidence = await self._call(method, node)
        return evidence

    async def _watch(self) -> None:
        """Renew the lease, and learn at once of a node's exit or the worker's loss."""
        with suppress(NodeFailed):
            while True:
                await self._call("watch", timeout_s=SILENCE_S_MAX)

    async def _call(self, method: str, *arguments: object, timeout_s: float = CALL_S_MAX) -> Any:
        """Call a method of the worker's machine. ``_watch`` may detect its loss sooner."""
        if self.failure:
            raise NodeFailed("", self.failure)
        data = pickle.dumps(Call(self._session, method, arguments))
        sending = asyncio.ensure_future(self._send(data=data))
        try:
            await asyncio.wait(
                (sending, self._lost), timeout=timeout_s, return_when=asyncio.FIRST_COMPLETED
            )
        finally:
            sending.cancel()
        if not sending.done():
            raise self._lose(f"it did not answer for {timeout_s:g} s")
        if error := sending.exception():
            is_closed = isinstance(error, OSError) and error.errno is None
            raise self._lose("the connection failed" if is_closed else f"it reported: {error}")
        reply: Reply | None = pickle.loads(sending.result())
        if reply is None:
            raise self._lose(f"it stopped its nodes after {LEASE_S:g} s without a call")
        return self._accept(reply)

    def _accept(self, reply: Reply) -> Any:
        if reply.number > self._last_reply.number:
            known, self._last_reply = len(self._last_reply.failures), reply
            for failure in reply.failures[known:]:
                self._on_failure(self._node_failed(*failure))
        if reply.error is not None:
            raise self._node_failed(*reply.error)
        return reply.result

    def _node_failed(self, node: NodeId, message: str) -> NodeFailed:
        """Return a node's failure, with the paths that its logs will have on this machine."""
        if self.facts is not None:
            message = message.replace(self.facts.folder, str(self._spec.folder))
        return NodeFailed(node, f"on {self._name}: {message}")

    def _lose(self, reason: str) -> NodeFailed:
        if not self.failure:
            self.failure = f"{self._name} was lost: {reason}"
            self._lost.set_result(None)
            self._on_failure(NodeFailed("", self.failure))
        return NodeFailed("", self.failure)

    @property
    def _name(self) -> str:
        host_name = "" if self.facts is None else f" ({self.facts.name})"
        return f"the Dask worker {self._address}{host_name}"


def _write_files(folder: Path, files: Mapping[tuple[NodeId, str], bytes]) -> None:
    for (node, name), data in files.items():
        (folder / node).mkdir(parents=True, exist_ok=True)
        (folder / node / name).write_bytes(data)
