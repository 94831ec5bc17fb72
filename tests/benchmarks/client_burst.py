"""A burst of gathered calls with the asyncio client, relative to plain stubs.

    uv run python -m tests.benchmarks.client_burst [--calls 3000] [--keys 1]

Both increment counters on three real nodes, in alternating rounds. The stubs call the leader, or
else one replica. They never retry, so a refusal shortens their time. The target is that all of the
client's calls succeed, in at most 1.5 times the stubs' time; otherwise the exit code is 1.
"""

import argparse
import asyncio
import statistics
import sys
import tempfile
import time
import uuid
from dataclasses import dataclass
from pathlib import Path

import grpc

import replication
from replication.addons.service.state import list_states
from replication.v1 import storage_pb2, storage_pb2_grpc
from tests.support.harness.shell import cluster

RATIO_MAX = 1.5


@dataclass
class Burst:
    successes: int
    seconds: float
    cpu_seconds: float  # of the calling process


async def gather(call, count):
    start, cpu_start = time.perf_counter(), time.process_time()
    results = await asyncio.gather(*(call(n) for n in range(count)), return_exceptions=True)
    successes = sum(not isinstance(result, BaseException) for result in results)
    return Burst(successes, time.perf_counter() - start, time.process_time() - cpu_start)


async def measure(endpoints, options):
    """Return the bursts of the client and those of the stubs."""
    ours, plain = [], []
    async with replication.connect_async(endpoints.values(), timeout_s=options.timeout) as store:
        address = endpoints[(await store.put("first", b"")).response.served.node]
        async with grpc.aio.insecure_channel(address) as channel:
            await channel.channel_ready()
            stub = storage_pb2_grpc.StorageServiceStub(channel)

            def increment(number):
                return store.increment(f"client{number % options.keys}")

            def increment_with_stub(number):
                request = storage_pb2.PutRequest(
                    key=f"stub{number % options.keys}",
                    value=b"1",
                    update=storage_pb2.UPDATE_INCREMENT,
                    write_id=storage_pb2.WriteId(client_id=uuid.uuid4().hex, sequence=1),
                )
                return stub.Put(request, timeout=options.timeout)

            for _ in range(options.rounds):
                ours.append(await gather(increment, options.calls))
                plain.append(await gather(increment_with_stub, options.calls))
        reads = await asyncio.gather(*(store.get(f"client{n}") for n in range(options.keys)))
    count = sum(read.count for read in reads)
    assert count >= sum(burst.successes for burst in ours), "an acknowledged increment is missing"
    return ours, plain


def report(system, ours, plain, calls):
    """Print one line, and return whether the target is met."""
    pairs = [*zip(ours, plain, strict=True)]
    ratios = [client.seconds / stubs.seconds for client, stubs in pairs]
    ratio = statistics.median(ratios)
    cpu_ratio = statistics.median(client.cpu_seconds / stubs.cpu_seconds for client, stubs in pairs)
    successes, total = sum(burst.successes for burst in ours), calls * len(ours)
    print(
        f"{system:7} {successes} of {total} succeeded "
        f"(stubs: {sum(burst.successes for burst in plain)}); "
        f"{ratio:.2f} times ({min(ratios):.2f} to {max(ratios):.2f}) the stubs' "
        f"{statistics.median(burst.seconds for burst in plain):.2f} s; "
        f"{cpu_ratio:.2f} times their CPU time"
    )
    return successes == total and ratio <= RATIO_MAX


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--calls", type=int, default=3000)
    parser.add_argument("--keys", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--timeout", type=float, default=5, metavar="SECONDS")
    parser.add_argument("--systems", nargs="*", default=["raft", "dynamo", "epaxos"])
    options = parser.parse_args()
    are_met = []
    for system in options.systems:
        with tempfile.TemporaryDirectory() as folder, cluster(Path(folder), system) as shell:
            (state,) = list_states(shell.folder / "up")
            ours, plain = asyncio.run(measure(state.endpoints, options))
        are_met.append(report(system, ours, plain, options.calls))
    sys.exit(0 if all(are_met) else 1)


if __name__ == "__main__":
    main()
