"""Third-party clusters for ``leaders.py``: etcd and PySyncObj.

Run as ``python tests/benchmarks/others.py ADDRESS JOURNAL PEER...`` it is one node of PySyncObj
that takes commands on its standard input.
"""

import asyncio
import contextlib
import json
import signal
import socket
import sys
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

from throughput import NODES, VALUE, Sample, sample

from leader.databases.etcd import CLIENT_PORT, EtcdSettings
from leader.v1 import etcd_pb2
from replication.addons.engines.system import DatabaseCluster
from replication.plan.model import BackendChoice
from replication.running.client.grpc_client import open_channel
from tests.support.harness.power_cuts import writable_host

MEMBERS = 3


def free_ports(count: int) -> list[int]:
    sockets = [socket.socket() for _ in range(count)]
    for sock in sockets:
        sock.bind(("127.0.0.1", 0))
    ports = [sock.getsockname()[1] for sock in sockets]
    for sock in sockets:
        sock.close()
    return ports


LOST_AFTER_S = 1.0  # a call of PySyncObj that was not answered by then
ANSWER_BYTES_MAX = 64 * 1024 * 1024  # one line with the latency of every call


class Etcd:
    """Three members of the installed etcd with its defaults. It needs ``isolation_prefix``."""

    name = "etcd"

    def __init__(
        self,
        closed_loop: Callable[..., Awaitable[Sample]],
        first_write: Callable[..., Awaitable[float]],
        call_timeout_s: float,
        probe_timeout_s: float,
    ) -> None:
        self._closed_loop = closed_loop
        self._first_write = first_write
        self._call_timeout_s = call_timeout_s
        self._probe_timeout_s = probe_timeout_s

    @contextlib.asynccontextmanager
    async def running(self, folder: Path) -> AsyncIterator["Etcd"]:
        choice = BackendChoice("etcd", "leader.databases.etcd:backend", EtcdSettings())
        self._cluster = DatabaseCluster(NODES, choice, folder, Random(0))
        async with contextlib.AsyncExitStack() as stack:
            stack.push_async_callback(self._cluster.stop)
            await self._cluster.start()
            self._puts = {}
            for node, host in self._cluster.engine.hosts.items():
                channel = open_channel(f"{host.binds}:{host.port(CLIENT_PORT)}")
                await stack.enter_async_context(channel)
                self._puts[node] = channel.unary_unary(
                    "/etcdserverpb.KV/Put", etcd_pb2.EtcdPutRequest.SerializeToString
                )
            yield self

    async def _leader(self) -> str:
        return (await writable_host(self._cluster, NODES)).node

    async def _put(self, node: str, caller: int, timeout_s: float) -> object:
        request = etcd_pb2.EtcdPutRequest(key=f"k{caller}".encode(), value=VALUE)
        return await self._puts[node](request, timeout=timeout_s)

    async def rate(self, in_flight: int, seconds: float) -> Sample:
        put = partial(self._put, await self._leader(), timeout_s=self._call_timeout_s)
        await put(0)
        return await self._closed_loop(put, in_flight, seconds)

    async def failover(self) -> float:
        leader = await self._leader()
        survivors = [node for node in NODES if node != leader]
        started = time.perf_counter()
        await self._cluster.kill(leader)

        async def put(number: int) -> object:
            return await self._put(survivors[number % len(survivors)], 0, self._probe_timeout_s)

        elapsed_s = await self._first_write(put, started)
        await self._cluster.start_node(leader)
        return elapsed_s


class PySyncObj:
    """Three processes of this file, controlled by commands on standard input."""

    name = "pysyncobj"

    @contextlib.asynccontextmanager
    async def running(self, folder: Path) -> AsyncIterator["PySyncObj"]:
        addresses = [f"127.0.0.1:{port}" for port in free_ports(MEMBERS)]
        self._arguments = [
            [address, str(folder / f"journal-{n}"), *addresses[:n], *addresses[n + 1 :]]
            for n, address in enumerate(addresses)
        ]
        self._processes = [await self._start(n) for n in range(MEMBERS)]
        try:
            yield self
        finally:
            for process in self._processes:
                with contextlib.suppress(ProcessLookupError):
                    process.kill()
                await process.wait()

    async def _start(self, number: int) -> asyncio.subprocess.Process:
        pipe = asyncio.subprocess.PIPE
        return await asyncio.create_subprocess_exec(
            *(sys.executable, __file__, *self._arguments[number]),
            stdin=pipe,
            stdout=pipe,
            # Under load it truncates entries that it has applied, and says so each time.
            stderr=asyncio.subprocess.DEVNULL,
            limit=ANSWER_BYTES_MAX,
        )

    async def _send_command(self, number: int, *arguments: Any) -> Any:
        process = self._processes[number]
        assert process.stdin is not None
        assert process.stdout is not None
        process.stdin.write((" ".join(map(str, arguments)) + "\n").encode())
        await process.stdin.drain()
        return json.loads(await process.stdout.readline())

    async def _leader(self) -> int:
        while True:
            answers = [await self._send_command(n, "leads") for n in range(MEMBERS)]
            if answers.count(True) == 1:
                return answers.index(True)
            await asyncio.sleep(0.05)

    async def rate(self, in_flight: int, seconds: float) -> Sample:
        latencies, elapsed_s = await self._send_command(
            await self._leader(), "load", in_flight, seconds
        )
        return sample(latencies, elapsed_s)

    async def failover(self) -> float:
        leader = await self._leader()
        started = time.monotonic()
        self._processes[leader].send_signal(signal.SIGKILL)
        written = await asyncio.gather(
            *(self._send_command(n, "first") for n in range(MEMBERS) if n != leader)
        )
        await self._processes[leader].wait()
        self._processes[leader] = await self._start(leader)
        await self._leader()
        await asyncio.sleep(1.0)  # let it reconnect, or the next election would lack a voter
        return min(written) - started


def pysyncobj_node(address: str, journal: str, *peers: str) -> None:
    """One node: it answers each line on its standard input with a line of JSON."""
    from pysyncobj import SyncObj, SyncObjConf, replicated

    class Store(SyncObj):  # type: ignore[misc]
        def __init__(self) -> None:
            conf = SyncObjConf(appendEntriesUseBatch=False, journalFile=journal)
            super().__init__(address, list(peers), conf)
            self._values: dict[str, str] = {}

        @replicated
        def put(self, key: str, value: str) -> None:
            self._values[key] = value

    store = Store()
    value = VALUE.decode()

    def load(in_flight: int, seconds: float) -> tuple[list[float], float]:
        latencies: list[float] = []
        done = threading.Semaphore(0)
        start = time.perf_counter()
        end = start + seconds

        def begin(caller: int) -> None:
            started = time.perf_counter()
            if started >= end:
                done.release()
                return

            def ended(result: object, error: int) -> None:
                if not error:
                    latencies.append(time.perf_counter() - started)
                begin(caller)

            store.put(f"k{caller}", value, callback=ended)

        for caller in range(in_flight):
            begin(caller)
        for _ in range(in_flight):
            # Calls made during a leader change are sometimes never answered.
            done.acquire(timeout=max(0.0, end + LOST_AFTER_S - time.perf_counter()))
        return latencies, time.perf_counter() - start

    def first() -> float:
        """Return when a write was first acknowledged, trying one every few milliseconds."""
        acknowledged = threading.Event()
        at: list[float] = []

        def ended(result: object, error: int) -> None:
            if not error:
                at.append(time.monotonic())
                acknowledged.set()

        while not acknowledged.wait(0.01):
            store.put("k", value, callback=ended)
        return min(at)

    for line in sys.stdin:
        match line.split():
            case ["leads"]:
                answer: Any = str(store._getLeader()) == address
            case ["load", in_flight, seconds]:
                answer = load(int(in_flight), float(seconds))
            case _:
                answer = first()
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    pysyncobj_node(*sys.argv[1:])
