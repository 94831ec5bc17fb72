"""Throughput of the embedded clusters, compared with a bare gRPC server in the same run.

    uv run python tests/benchmarks/throughput.py                 # the whole table, about 10 minutes
    uv run python tests/benchmarks/throughput.py --only "raft, durable" --against ../before

With ``--against`` the clusters of another checkout, in its own environment, are measured too.

Three nodes, one client process, 100-byte values, all on this machine. Every round measures every
row once, in turn, so that a noisy minute hits all of them; the table shows medians. Unary rows
keep 1, 16 or 64 calls in flight, pipeline rows 256 operations on the ``Pipeline`` streams. The
reference is a stock grpc.aio server, which parses the same messages and answers at once
(``echo.py``), and the disk's own fdatasync of 200 bytes. Ratios are to the reference of the same
round. A node batches calls that the bare server handles one by one, so its gets can beat it.
In between is the minimal core that replicates to 2 of 3 (``relay_core.py``), with one node that
takes all puts, as Raft's leader does, or all three: its gap to the reference is host overhead.
"""

import argparse
import asyncio
import contextlib
import math
import os
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

import grpc
import uvloop

from replication.backends.registry import load_backend
from replication.plan.model import BackendChoice
from replication.running.client.grpc_client import open_channel
from replication.running.cluster.launcher import Cluster, ClusterSpec
from replication.v1 import event_pb2, storage_pb2, storage_pb2_grpc

ECHO = Path(__file__).with_name("echo.py")
VALUE = b"x" * 100
KEYS_PER_CALLER = 8
NODES = ("n1", "n2", "n3")
CLUSTERS = {
    "raft": "leader.raft:backend",
    "relay by one": "tests.benchmarks.relay_core:backend",
    "dynamo": "leaderless.dynamo:backend",
    "epaxos": "leaderless.epaxos:backend",
    "relay by all": "tests.benchmarks.relay_core:backend",
}
UNARY_IN_FLIGHT = (1, 16, 64)
PIPELINE_IN_FLIGHT = 256
SEED = 6824


@dataclass(slots=True)
class Sample:
    """One row in one round."""

    rate: float  # operations per second
    p50_ms: float
    p99_ms: float
    failed: int = 0  # operations that were shed or timed out; they are not in the other fields


Row = tuple[str, str, str]  # system ("raft, durable"), operation ("put"), mode ("unary 64")
Operation = Callable[[grpc.aio.Channel, int], Awaitable[object]]


def sample(latencies_s: list[float], elapsed_s: float, failed: int = 0) -> Sample:
    """Return the throughput and latency percentiles of the completed operations."""
    ordered = sorted(latencies_s)
    if not ordered:
        return Sample(0, math.inf, math.inf, failed)
    p50, p99 = (ordered[int(len(ordered) * share)] * 1e3 for share in (0.5, 0.99))
    return Sample(len(ordered) / elapsed_s, p50, p99, failed)


def ratios(samples: list[Sample], reference: list[Sample]) -> list[float]:
    """Return the rate of each round, divided by the reference's rate in that round."""
    pairs = zip(samples, reference, strict=True)
    return [own.rate / other.rate if other.rate else math.inf for own, other in pairs]


@dataclass
class Caller:
    """One operation in flight at a time, on keys of its own.

    It carries the context of its last write of a key, so that a leaderless cluster replaces values
    and does not gather siblings: that would measure conflicts.
    """

    name: str
    keys: Random
    sequence: int = 0
    contexts: dict[str, bytes] = field(default_factory=dict)

    def key(self) -> str:
        return f"{self.name}-{self.keys.randrange(KEYS_PER_CALLER)}"

    def put(self) -> storage_pb2.PutRequest:
        self.sequence += 1
        key = self.key()
        return storage_pb2.PutRequest(
            key=key,
            value=VALUE,
            context=self.contexts.get(key, b""),
            write_id=storage_pb2.WriteId(client_id=self.name, sequence=self.sequence),
        )

    def get(self) -> storage_pb2.GetRequest:
        return storage_pb2.GetRequest(key=self.key())


@dataclass
class Target:
    """The addresses that callers use round-robin: the leader, or all three replicas."""

    name: str
    addresses: list[str]
    callers: dict[str, Caller] = field(default_factory=dict)

    def caller(self, name: str) -> Caller:
        """Return the caller with this name, keeping its causal contexts."""
        return self.callers.setdefault(name, Caller(name, Random(name)))


async def unary(target: Target, kind: str, in_flight: int, seconds: float) -> Sample:
    """Keep ``in_flight`` unary calls outstanding for ``seconds``."""
    latencies: list[float] = []
    failed = 0
    async with contextlib.AsyncExitStack() as stack:
        stubs = [
            storage_pb2_grpc.StorageServiceStub(
                await stack.enter_async_context(open_channel(address))
            )
            for address in target.addresses
        ]
        for stub in stubs:
            with contextlib.suppress(grpc.RpcError):
                await stub.Get(storage_pb2.GetRequest(key="warm-up"))
        start = time.perf_counter()
        end = start + seconds

        async def call(number: int) -> None:
            nonlocal failed
            stub = stubs[number % len(stubs)]
            caller = target.caller(f"unary-{number}")
            while (begun := time.perf_counter()) < end:
                try:
                    if kind == "put":
                        request = caller.put()
                        response = await stub.Put(request)
                        caller.contexts[request.key] = response.context
                    else:
                        await stub.Get(caller.get())
                except grpc.RpcError:
                    failed += 1
                else:
                    latencies.append(time.perf_counter() - begun)

        async with asyncio.TaskGroup() as group:
            for number in range(in_flight):
                group.create_task(call(number))
        return sample(latencies, time.perf_counter() - start, failed)


async def pipeline(target: Target, kind: str, in_flight: int, seconds: float) -> Sample:
    """Keep ``in_flight`` operations outstanding, split over one stream per address."""
    start = time.perf_counter()
    share = in_flight // len(target.addresses)
    parts = await asyncio.gather(
        *(one_stream(target, address, kind, share, start + seconds) for address in target.addresses)
    )
    latencies = [latency for completed, _ in parts for latency in completed]
    return sample(latencies, time.perf_counter() - start, sum(failed for _, failed in parts))


async def one_stream(
    target: Target, address: str, kind: str, in_flight: int, end: float
) -> tuple[list[float], int]:
    """Replace each answered operation by a new one; return the latencies and the failure count."""
    latencies: list[float] = []
    begun: dict[int, tuple[float, Caller, str]] = {}
    callers = [target.caller(f"{address}-{number}") for number in range(in_flight)]
    number = 0

    def batch(ready: list[Caller]) -> storage_pb2.PipelineRequest:
        nonlocal number
        request = storage_pb2.PipelineRequest()
        now = time.perf_counter()
        for caller in ready:
            number += 1
            operation = request.operations.add(number=number)
            if kind == "put":
                operation.put.CopyFrom(caller.put())
                begun[number] = (now, caller, operation.put.key)
            else:
                operation.get.CopyFrom(caller.get())
                begun[number] = (now, caller, "")
        return request

    async with open_channel(address) as channel:
        stream = storage_pb2_grpc.StorageServiceStub(channel).Pipeline()
        await stream.write(batch(callers))
        while begun:
            response = await stream.read()
            now = time.perf_counter()
            ready = []
            for result in response.results:
                start, caller, key = begun.pop(result.number)
                ready.append(caller)
                if not result.HasField("failure"):
                    latencies.append(now - start)
                    caller.contexts[key] = result.put.context
            if now < end:
                await stream.write(batch(ready))
        await stream.done_writing()
        while await stream.read() is not grpc.aio.EOF:
            pass
    return latencies, number - len(latencies)


def fdatasync(folder: Path, count: int = 200) -> Sample:
    """Return the disk's own rate of appending and syncing 200 bytes."""
    latencies = []
    with (folder / "fdatasync").open("ab", buffering=0) as stream:
        start = time.perf_counter()
        for _ in range(count):
            begun = time.perf_counter()
            stream.write(b"x" * 200)
            os.fdatasync(stream.fileno())
            latencies.append(time.perf_counter() - begun)
        return sample(latencies, time.perf_counter() - start)


@contextlib.asynccontextmanager
async def echo() -> AsyncIterator[Target]:
    """The bare server, in a process of its own."""
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        str(ECHO),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
    )
    assert process.stdout is not None
    assert process.stdin is not None
    port = int(await process.stdout.readline())
    yield Target("echo", [f"127.0.0.1:{port}"])
    process.stdin.close()
    await process.wait()


@contextlib.asynccontextmanager
async def cluster(name: str, sync: str, folder: Path) -> AsyncIterator[Target]:
    """Run three nodes; the target is the leader, or all three if there is none."""
    path = CLUSTERS[name]
    backend = load_backend(path)
    choice = BackendChoice(name, path, backend.settings_type())
    spec = ClusterSpec(NODES, choice, backend.family, folder, sync, SEED)
    async with Cluster(spec) as nodes:
        await nodes.wait_until_serving()
        statuses = await nodes.control.statuses(NODES)
        leaders = [n for n, s in statuses.items() if s.status.role == event_pb2.ROLE_LEADER]
        if name == "relay by one":
            leaders = ["n1"]
        yield Target(name, [nodes.endpoints[node] for node in leaders or NODES])


@contextlib.asynccontextmanager
async def cluster_of(checkout: Path, name: str, sync: str, folder: Path) -> AsyncIterator[Target]:
    """Like ``cluster``, but run from another checkout in a subprocess."""
    process = await asyncio.create_subprocess_exec(
        *(checkout / ".venv/bin/python", __file__, "--hold", name, sync, folder),
        cwd=checkout,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
    )
    assert process.stdout is not None
    assert process.stdin is not None
    yield Target(name, (await process.stdout.readline()).decode().split())
    process.stdin.close()
    await process.wait()


async def hold(name: str, sync: str, folder: Path) -> None:
    """Run a cluster for ``cluster_of`` until standard input closes."""
    async with cluster(name, sync, folder) as target:
        print(*target.addresses, flush=True)
        await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)


async def measure(
    target: Target, system: str, seconds: float, results: dict[Row, list[Sample]]
) -> None:
    """Fill in all rows of one target for one round."""
    for kind in ("put", "get") if target.name != "echo" else ("put",):
        for in_flight in UNARY_IN_FLIGHT:
            row = (system, kind, f"unary {in_flight}")
            results[row].append(await unary(target, kind, in_flight, seconds))
        row = (system, kind, f"pipeline {PIPELINE_IN_FLIGHT}")
        results[row].append(await pipeline(target, kind, PIPELINE_IN_FLIGHT, seconds))


async def run(
    rounds: int, seconds: float, only: list[str], against: Path | None
) -> dict[Row, list[Sample]]:
    results: dict[Row, list[Sample]] = defaultdict(list)
    settings = [("durable", "always"), ("not synced", "off")]
    for number in range(rounds):
        with tempfile.TemporaryDirectory(prefix="throughput-") as name:
            folder = Path(name)
            results["disk", "fdatasync", "1"].append(fdatasync(folder))
            async with echo() as target:
                await measure(target, "echo", seconds, results)
            for label, sync in settings:
                for backend in CLUSTERS:
                    system = f"{backend}, {label}"
                    if only and system not in only:
                        continue
                    async with cluster(backend, sync, folder / system) as target:
                        await measure(target, system, seconds, results)
                    if against is not None:
                        other = f"{system}, {against.name}"
                        async with cluster_of(against, backend, sync, folder / other) as target:
                            await measure(target, other, seconds, results)
        print(f"round {number + 1} of {rounds} done", file=sys.stderr, flush=True)
    return results


def print_table(results: dict[Row, list[Sample]]) -> None:
    """Print medians, and the ratio to the reference of the same round where there is one."""
    columns = f"{'op/s':>9}{'p50 ms':>9}{'p99 ms':>9}{'failed':>8}{'/ echo':>8}{'p50 ratio':>11}"
    print(f"{'':54}{columns}")
    for (system, kind, mode), samples in results.items():
        rate, p50, p99 = (
            statistics.median(getattr(measured, name) for measured in samples)
            for name in ("rate", "p50_ms", "p99_ms")
        )
        line = f"{system:34}{kind:6}{mode:14}{rate:9.0f}{p50:9.2f}{p99:9.2f}"
        line += f"{sum(measured.failed for measured in samples):8}"
        reference = results.get(("echo", "put", mode))
        if reference and system != "echo":
            line += f"{statistics.median(ratios(samples, reference)):8.2f}"
        if mode == "unary 1" and "durable" in system and kind == "put":
            disk = results["disk", "fdatasync", "1"]
            cost = statistics.median(
                a.p50_ms / (b.p50_ms + 2 * c.p50_ms)
                for a, b, c in zip(samples, reference or [], disk, strict=True)
            )
            line += f"{cost:11.2f}"
        print(line)
    print_epaxos_ratios(results)
    print("\nfailed: operations of all rounds that a node shed or that timed out")
    print("/ echo: rate over the echo's rate in the same round, median of the rounds")
    print("p50 ratio: put p50 over (echo p50 + 2 x fdatasync p50)")


def print_epaxos_ratios(results: dict[Row, list[Sample]]) -> None:
    """Print the rate of EPaxos over that of Raft in the same round: median, lowest and highest."""
    for (system, kind, mode), samples in results.items():
        raft = results.get((system.replace("epaxos", "raft", 1), kind, mode))
        if system.startswith("epaxos") and raft:
            rounds = ratios(samples, raft)
            print(
                f"{system + ' / raft':34}{kind:6}{mode:14}{statistics.median(rounds):9.2f}"
                f"  ({min(rounds):.2f} to {max(rounds):.2f})"
            )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=1.5, help="duration of each row per round")
    parser.add_argument("--only", nargs="*", help='clusters to measure, such as "raft, durable"')
    parser.add_argument("--against", type=lambda path: Path(path).resolve(), metavar="CHECKOUT")
    parser.add_argument("--hold", nargs=3, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.hold:
        uvloop.run(hold(*options.hold[:2], Path(options.hold[2])))
        return
    print_table(uvloop.run(run(options.rounds, options.seconds, options.only, options.against)))


if __name__ == "__main__":
    main()
