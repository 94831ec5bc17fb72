"""Test clusters for the host: nodes on one event loop in this process, or as subprocesses."""

import asyncio
import contextlib
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

import grpc
import grpc.aio

from replication.running.host.authentication import (
    CHALLENGE_METADATA,
    PROOF_METADATA,
    control_proof,
)
from replication.running.host.config import NodeConfig, parse_ready_line
from replication.running.host.process import HostProcess
from replication.v1 import (
    control_pb2,
    control_pb2_grpc,
    storage_pb2,
    storage_pb2_grpc,
)

ROOT = Path(__file__).resolve().parents[3]
SECRET = "the secret of the test"
TIMEOUT_SECONDS = 60.0  # generous: only a failing test waits this long


@contextlib.contextmanager
def reserve_ports(nodes: int) -> Iterator[list[int]]:
    """Reserve two ports per node, like a launcher: bound with SO_REUSEPORT, never listening."""
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(2 * nodes)]
        for sock in sockets:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            sock.bind(("127.0.0.1", 0))
        yield [sock.getsockname()[1] for sock in sockets]


def make_configs(folder: Path, ports: list[int], **changes: Any) -> dict[str, NodeConfig]:
    """Create the folders of n1, n2, ... and return their configurations."""
    members = {f"n{number}": f"127.0.0.1:{port}" for number, port in enumerate(ports[1::2], 1)}
    made = {}
    for name, port in zip(members, ports[::2], strict=True):
        (folder / name).mkdir(exist_ok=True)
        config = NodeConfig(
            node=name,
            address=f"127.0.0.1:{port}",
            addresses=members,
            backend="tests.support.harness.echo_core:backend",
            folder=str(folder / name),
            secret=SECRET,
        )
        made[name] = replace(config, **changes)
    return made


class Client:
    """The gRPC stubs of one node."""

    def __init__(self, address: str) -> None:
        options = (("grpc.use_local_subchannel_pool", 1),)
        self.channel = grpc.aio.insecure_channel(address, options)
        self.storage: Any = storage_pb2_grpc.StorageServiceStub(self.channel)
        self.control: Any = control_pb2_grpc.ControlServiceStub(self.channel)
        self._sequence = 0

    def put_request(self, key: str, value: bytes = b"value") -> storage_pb2.PutRequest:
        """Return a put with the next write id."""
        self._sequence += 1
        write_id = storage_pb2.WriteId(client_id="c", sequence=self._sequence)
        return storage_pb2.PutRequest(key=key, value=value, write_id=write_id)

    async def put(self, key: str, value: bytes = b"value", deadline_s: float = 10) -> Any:
        """Store a value."""
        return await self.storage.Put(self.put_request(key, value), timeout=deadline_s)

    async def get(self, key: str, deadline_s: float = 10) -> bytes | None:
        """Return the value of a key."""
        request = storage_pb2.GetRequest(key=key)
        response = await self.storage.Get(request, timeout=deadline_s)
        return response.versions[0].value if response.versions else None

    async def proof(self, secret: str = SECRET) -> grpc.aio.Metadata:
        """Return the metadata with which control calls on this connection prove ``secret``."""
        refused = self.control.Status(control_pb2.StatusRequest())
        challenge = (await refused.trailing_metadata())[CHALLENGE_METADATA]
        return grpc.aio.Metadata((PROOF_METADATA, control_proof(secret, challenge)))

    async def status(self) -> Any:
        """Return the node's status."""
        return await self.control.Status(control_pb2.StatusRequest(), metadata=await self.proof())


@dataclass
class Nodes:
    """Nodes of one cluster in this process."""

    processes: dict[str, HostProcess] = field(default_factory=dict)
    clients: dict[str, Client] = field(default_factory=dict)


# A garbage collection in the test's process would otherwise make its nodes shed load.
UNLIMITED_DELAY_NS = 10**12


@contextlib.asynccontextmanager
async def nodes_in_process(
    folder: Path, count: int, queue_delay_ns: int = UNLIMITED_DELAY_NS, **changes: Any
) -> AsyncIterator[Nodes]:
    """Run ``count`` nodes on this loop; none of them may have failed at the end."""
    nodes = Nodes()
    queue_delay = patch("replication.node.admission.QUEUE_DELAY_NS_MAX", queue_delay_ns)
    with queue_delay, reserve_ports(count) as ports:
        for name, config in make_configs(folder, ports, **changes).items():
            nodes.processes[name] = HostProcess(config)
            await nodes.processes[name].start()
            nodes.clients[name] = Client(config.address)
        started = nodes.processes.values()
        await eventually(lambda: all(process.connected for process in started), "all links are up")
        try:
            yield nodes
        finally:
            for client in nodes.clients.values():
                await client.channel.close()
            for process in nodes.processes.values():
                await process.stop("end of the test")
    failures = [
        process.node.failed.result()
        for process in nodes.processes.values()
        if process.node.failed.done()
    ]
    assert not failures, failures


def run_on_one_node(
    folder: Path,
    scenario: Callable[[Nodes, Client], Awaitable[None]],
    queue_delay_ns: int = UNLIMITED_DELAY_NS,
) -> None:
    """Run ``scenario`` against one node in this process, for at most 20 s."""

    async def run() -> None:
        async with asyncio.timeout(20), nodes_in_process(folder, 1, queue_delay_ns) as nodes:
            await scenario(nodes, nodes.clients["n1"])

    asyncio.run(run())


def pipeline_request(requests: list[storage_pb2.PutRequest]) -> storage_pb2.PipelineRequest:
    """Return the puts as one frame of a Pipeline, numbered from 1."""
    return storage_pb2.PipelineRequest(
        operations=[
            storage_pb2.PipelineOperation(number=number, put=request)
            for number, request in enumerate(requests, 1)
        ]
    )


async def eventually(condition: Callable[[], Any], description: str) -> None:
    """Poll a sync or async condition until it is true; fail on timeout."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        result = condition()
        if asyncio.iscoroutine(result):
            result = await result
        if result:
            return
        assert time.monotonic() < deadline, description
        await asyncio.sleep(0.005)


@dataclass
class NodeSubprocess:
    """One node process, started as a launcher starts it."""

    config: NodeConfig
    popen: subprocess.Popen[str]
    log: Path

    def wait_ready(self) -> float:
        """Wait for the readiness line; return the seconds waited."""
        begun = time.monotonic()
        assert self.popen.stdout is not None
        line = self.popen.stdout.readline()
        assert parse_ready_line(line) == (self.config.node, self.config.address), self.log_text()
        return time.monotonic() - begun

    def log_text(self) -> str:
        """Return what the node wrote to stderr."""
        return self.log.read_text()

    def stop_with_signal(self, number: int = signal.SIGTERM) -> tuple[int, float]:
        """Send a signal; return the exit code and the seconds until the exit."""
        begun = time.monotonic()
        self.popen.send_signal(number)
        code = self.popen.wait(TIMEOUT_SECONDS)
        return code, time.monotonic() - begun


def spawn(config: NodeConfig) -> NodeSubprocess:
    """Start one node process, which is killed when this thread ends."""
    folder = Path(config.folder)
    (folder / "node.json").write_text(config.to_json())
    log = folder / "node.log"
    with log.open("a") as stderr:
        popen = subprocess.Popen(
            [sys.executable, "-m", "replication.running.host", str(folder / "node.json")],
            cwd=ROOT,
            env={**os.environ, "PYTHONPATH": str(ROOT)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=stderr,
            text=True,
        )
    return NodeSubprocess(config, popen, log)


@contextlib.contextmanager
def spawn_nodes(folder: Path, count: int, **changes: Any) -> Iterator[list[NodeSubprocess]]:
    """Start ``count`` node processes and wait until all serve; kill them at the end."""
    with reserve_ports(count) as ports:
        nodes = [spawn(config) for config in make_configs(folder, ports, **changes).values()]
        try:
            for node in nodes:
                node.wait_ready()
            yield nodes
        finally:
            for node in nodes:
                kill_and_close(node)


def kill_and_close(node: NodeSubprocess) -> None:
    """Kill a node that may still run and close its pipes."""
    node.popen.kill()
    node.popen.wait(TIMEOUT_SECONDS)
    for pipe in (node.popen.stdin, node.popen.stdout):
        assert pipe is not None
        pipe.close()
