"""Compare leader-based systems: put/s at 1, 16 and 64 requests in flight, and failover time.

    uv run python tests/benchmarks/leaders.py                       # all of it, about 12 minutes
    uv run python tests/benchmarks/leaders.py --rounds 1 --kills 0 --only raft etcd

Three members each, 100-byte values, one client process, all on this machine, every system once per
round in turn; medians, and the ratios to the echo and to etcd in the same round. Failed calls,
such as those that an overloaded node sheds, are counted and left out of the rate. All of it runs in
a private network namespace: etcd's members are connected by veth pairs, the others by loopback.

All use the same closed loop: N callers, each with one outstanding call to the leader.
Ours, raftos behind our API, the echo and etcd are called over gRPC by the same Python client, etcd
by its own API (``etcdserverpb.KV/Put``). Ours have a row for operations on a ``Pipeline`` stream
too. PySyncObj is a library without a server, so its callers are callbacks inside the leader's
process: it is spared a network hop, its client, and a call for each operation. What compares with
it is our ``Pipeline``, with as many in flight.

On disk: ours and etcd sync every acknowledged write; "not synced" writes without. PySyncObj keeps a
journal that it never syncs, and sends at once (``appendEntriesUseBatch=False``; its default waits
for a tick of 100 ms); raftos never syncs either. The echo is a Python server on the same two cores:
a system in another language can beat it.

Failover: SIGKILL of the leader of an otherwise idle cluster; a writer asks the survivors in turn
until a write is acknowledged. Every system has the timeouts that it ships with.
"""

import argparse
import asyncio
import contextlib
import json
import os
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import grpc
import uvloop
from others import Etcd, PySyncObj
from throughput import (
    PIPELINE_IN_FLIGHT,
    VALUE,
    Sample,
    Target,
    echo,
    fdatasync,
    pipeline,
    ratios,
    sample,
)

from leader.primary_backup import PrimaryBackupSettings
from leader.primary_backup.settings import Mode
from leader.raft import RaftSettings
from leader.raftos import RaftosSettings
from replication.addons.engines.install.preflight import missing_prerequisites
from replication.addons.engines.sandbox.namespaces import (
    DECISION_VARIABLE,
    enable_loopback,
    isolation_prefix,
)
from replication.backends.registry import load_backend
from replication.plan.model import BackendChoice
from replication.protocol import Family
from replication.running.client.grpc_client import open_channel
from replication.running.cluster.launcher import Cluster, ClusterSpec
from replication.v1 import event_pb2, storage_pb2, storage_pb2_grpc

NODES = ("n1", "n2", "n3")
IN_FLIGHT = (1, 16, 64)
CALL_TIMEOUT_S = 1.0
PROBE_TIMEOUT_S = 0.2
FAILOVER_LIMIT_S = 30.0
SYNC = PrimaryBackupSettings(mode=Mode.SYNC)

Put = Callable[[int], Awaitable[object]]


async def closed_loop(put: Put, in_flight: int, seconds: float) -> Sample:
    """Keep ``in_flight`` calls outstanding; only what was acknowledged counts."""
    latencies: list[float] = []
    failed = 0
    start = time.perf_counter()
    end = start + seconds

    async def call(number: int) -> None:
        nonlocal failed
        while (started := time.perf_counter()) < end:
            try:
                await put(number)
            except (grpc.RpcError, TimeoutError):
                failed += 1
                await asyncio.sleep(0.001)
                continue
            latencies.append(time.perf_counter() - started)

    async with asyncio.TaskGroup() as group:
        for number in range(in_flight):
            group.create_task(call(number))
    return sample(latencies, time.perf_counter() - start, failed)


class WriteIds:
    """Generates write IDs, with one client ID per caller."""

    def __init__(self) -> None:
        self._next: dict[int, int] = defaultdict(int)

    def put(self, caller: int) -> storage_pb2.PutRequest:
        self._next[caller] += 1
        write_id = storage_pb2.WriteId(client_id=f"c{caller}", sequence=self._next[caller])
        return storage_pb2.PutRequest(key=f"k{caller}", value=VALUE, write_id=write_id)


@dataclass
class BuiltinCluster:
    """A cluster of one of this project's backends, called at its leader."""

    name: str
    backend: str
    settings: Any
    sync: str = "always"
    probe_timeout_s: float = PROBE_TIMEOUT_S
    sequences: WriteIds = field(default_factory=WriteIds)

    @contextlib.asynccontextmanager
    async def running(self, folder: Path) -> AsyncIterator["BuiltinCluster"]:
        choice = BackendChoice(self.backend, f"leader.{self.backend}:backend", self.settings)
        spec = ClusterSpec(NODES, choice, Family.LEADER, folder, self.sync, 1)
        async with Cluster(spec) as self._cluster:
            await self._cluster.wait_until_serving()
            yield self

    async def _leader(self) -> str:
        while True:
            statuses = await self._cluster.control.statuses(NODES)
            for node, answer in statuses.items():
                if answer.status.role == event_pb2.ROLE_LEADER:
                    return node
            await asyncio.sleep(0.05)

    async def rate(self, in_flight: int, seconds: float) -> Sample:
        async with open_channel(self._cluster.endpoints[await self._leader()]) as channel:
            stub = storage_pb2_grpc.StorageServiceStub(channel)
            await stub.Get(storage_pb2.GetRequest(key="warm-up"))

            async def put(caller: int) -> object:
                return await stub.Put(self.sequences.put(caller), timeout=CALL_TIMEOUT_S)

            return await closed_loop(put, in_flight, seconds)

    async def pipeline_rate(self, seconds: float) -> Sample:
        target = Target(self.name, [self._cluster.endpoints[await self._leader()]])
        return await pipeline(target, "put", PIPELINE_IN_FLIGHT, seconds)

    async def failover(self) -> float:
        leader = await self._leader()
        survivors = [node for node in NODES if node != leader]
        async with contextlib.AsyncExitStack() as stack:
            stubs = []
            for node in survivors:
                channel = open_channel(self._cluster.endpoints[node])
                await stack.enter_async_context(channel)
                stubs.append(storage_pb2_grpc.StorageServiceStub(channel))
                await stubs[-1].Get(local_read("warm-up"))
            started = time.perf_counter()
            await self._cluster.kill(leader)

            async def put(number: int) -> object:
                stub = stubs[number % len(stubs)]
                return await stub.Put(self.sequences.put(0), timeout=self.probe_timeout_s)

            elapsed_s = await first_write(put, started)
        await self._cluster.start_node(leader)
        await self._cluster.wait_until_serving()
        return elapsed_s


def local_read(key: str) -> storage_pb2.GetRequest:
    return storage_pb2.GetRequest(key=key, consistency=storage_pb2.CONSISTENCY_LOCAL)


async def first_write(put: Put, started: float) -> float:
    """Try the nodes in turn until a write is acknowledged; return how long that took."""
    number = 0
    while time.perf_counter() - started < FAILOVER_LIMIT_S:
        try:
            await put(number)
            return time.perf_counter() - started
        except grpc.RpcError:
            number += 1
            await asyncio.sleep(0.002)
    return float("inf")


def systems() -> list[Any]:
    """Return the systems that are available on this machine."""
    available: list[Any] = [
        BuiltinCluster("raft", "raft", RaftSettings()),
        BuiltinCluster("raft, not synced", "raft", RaftSettings(), "off"),
        BuiltinCluster("async", "primary_backup", PrimaryBackupSettings(mode=Mode.ASYNC)),
        BuiltinCluster("semi-sync", "primary_backup", PrimaryBackupSettings()),
        BuiltinCluster(
            "sync", "primary_backup", replace(SYNC, remove_standby_after_ns=500_000_000)
        ),
        # With one node dead it applies a write at the next heartbeat, 300 ms later.
        BuiltinCluster("raftos", "raftos", RaftosSettings(), probe_timeout_s=1.0),
        PySyncObj(),
    ]
    if not any(missing_prerequisites(load_backend("etcd"), len(NODES))):
        available.append(Etcd(closed_loop, first_write, CALL_TIMEOUT_S, PROBE_TIMEOUT_S))
    return available


Rates = dict[tuple[str, int], list[Sample]]


async def echo_rates(loads: list[int], seconds: float, rates: Rates) -> None:
    async with echo() as target, open_channel(target.addresses[0]) as channel:
        stub = storage_pb2_grpc.StorageServiceStub(channel)
        sequences = WriteIds()

        async def put(caller: int) -> object:
            return await stub.Put(sequences.put(caller), timeout=CALL_TIMEOUT_S)

        for in_flight in loads:
            rates["echo", in_flight].append(await closed_loop(put, in_flight, seconds))


async def run(options: argparse.Namespace) -> None:
    chosen = [system for system in systems() if not options.only or system.name in options.only]
    rates: Rates = defaultdict(list)
    failovers: dict[str, list[float]] = defaultdict(list)
    for number in range(options.rounds):
        with tempfile.TemporaryDirectory(prefix="leaders-") as name:
            rates["fdatasync", 1].append(fdatasync(Path(name)))
            await echo_rates(options.in_flight, options.seconds, rates)
            for system in chosen:
                async with system.running(Path(tempfile.mkdtemp(dir=name))):
                    streams = [PIPELINE_IN_FLIGHT] * isinstance(system, PySyncObj)
                    for in_flight in (*options.in_flight, *streams):
                        measured = await system.rate(in_flight, options.seconds)
                        rates[system.name, in_flight].append(measured)
                    # raftos takes one write after the other: so many at once would time out.
                    if isinstance(system, BuiltinCluster) and system.backend != "raftos":
                        measured = await system.pipeline_rate(options.seconds)
                        rates[f"{system.name}, Pipeline", PIPELINE_IN_FLIGHT].append(measured)
        print(f"round {number + 1} of {options.rounds} done", file=sys.stderr, flush=True)
    for system in chosen if options.kills else []:
        with tempfile.TemporaryDirectory(prefix="leaders-") as name:
            async with system.running(Path(name)):
                for _ in range(options.kills):
                    failovers[system.name].append(await system.failover())
        print(f"failovers of {system.name} done", file=sys.stderr, flush=True)
    print_tables(rates, failovers)
    if options.save:
        save_rates(options.save, rates)


def save_rates(path: Path, rates: Rates) -> None:
    """Write the rate of each round as JSON, by the system and then by the requests in flight."""
    by_system: dict[str, dict[int, list[float]]] = defaultdict(dict)
    for (label, in_flight), samples in rates.items():
        by_system[label][in_flight] = [measurement.rate for measurement in samples]
    path.write_text(json.dumps(by_system), encoding="utf-8")


def print_tables(rates: Rates, failovers: dict[str, list[float]]) -> None:
    headings = ("op/s", "p50 ms", "p99 ms", "failed", "/ echo", "/ etcd")
    print(f"{'put/s':27}{'in flight':>10}" + "".join(f"{heading:>9}" for heading in headings))
    for (label, in_flight), samples in rates.items():
        rate, p50, p99 = (
            statistics.median(getattr(measurement, name) for measurement in samples)
            for name in ("rate", "p50_ms", "p99_ms")
        )
        line = f"{label:27}{in_flight:10}{rate:9.0f}{p50:9.2f}{p99:9.2f}"
        line += f"{sum(measurement.failed for measurement in samples):9}"
        for name in () if label in ("echo", "fdatasync") else ("echo", "etcd"):
            if reference := rates.get((name, in_flight)):
                line += f"{statistics.median(ratios(samples, reference)):9.3f}"
        print(line)
    if failovers:
        print(f"\n{'failover, s':20}{'median':>10}{'min':>9}{'max':>9}{'kills':>9}")
    for label, times in failovers.items():
        median = statistics.median(times)
        print(f"{label:20}{median:10.3f}{min(times):9.3f}{max(times):9.3f}{len(times):9}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=1.5, help="duration of each measurement")
    parser.add_argument("--kills", type=int, default=10, help="leader kills per system")
    parser.add_argument("--only", nargs="*", help="measure only the systems with these names")
    parser.add_argument("--in-flight", type=int, nargs="+", default=IN_FLIGHT)
    parser.add_argument("--save", type=Path, metavar="FILE", help="for the rate of each round")
    options = parser.parse_args()
    if DECISION_VARIABLE not in os.environ:
        command = [*isolation_prefix(), sys.executable, *sys.argv]
        os.execvp(command[0], command)
    enable_loopback()
    uvloop.run(run(options))


if __name__ == "__main__":
    main()
