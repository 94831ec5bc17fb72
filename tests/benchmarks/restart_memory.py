"""The peak memory of a restarting node, divided by the size of its data.

    uv run python -m tests.benchmarks.restart_memory [--rounds 5] [--passes 1] [--backend raft]

It writes 200 MB to three real nodes, kills one and restarts it. The peak is that process's highest
resident set size, including the interpreter, until it serves again. With more than one pass, keys
are overwritten: ``--passes 1.5`` writes half of them twice.
"""

import argparse
import re
import tempfile
from pathlib import Path
from random import Random
from statistics import median

import grpc
import uvloop

from replication.backends.registry import load_backend
from replication.plan.model import BackendChoice
from replication.running.client.grpc_client import open_channel
from replication.running.cluster.launcher import Cluster, ClusterSpec
from replication.v1 import event_pb2, storage_pb2, storage_pb2_grpc
from tests.benchmarks.throughput import CLUSTERS, NODES

MB = 1_000_000
ATTEMPTS_MAX = 100


async def writable_node(cluster):
    await cluster.wait_until_serving()
    statuses = await cluster.control.statuses(NODES)
    leaders = (n for n, answer in statuses.items() if answer.status.role == event_pb2.ROLE_LEADER)
    return next(leaders, NODES[0])


async def fill(cluster, keys, writes, value_bytes):
    """Write the keys in turn; return how many attempts failed and were repeated."""
    rng, contexts, done = Random(1), {}, 0
    for failed in range(ATTEMPTS_MAX):
        async with open_channel(cluster.endpoints[await writable_node(cluster)]) as channel:
            put = storage_pb2_grpc.StorageServiceStub(channel).Put
            try:
                while done < writes:
                    key, value = f"k{done % keys}", rng.randbytes(value_bytes)
                    request = storage_pb2.PutRequest(key=key, value=value)
                    request.context = contexts.get(key, b"")
                    request.write_id.client_id, request.write_id.sequence = f"c{failed}", done + 1
                    contexts[key] = (await put(request)).context
                    done += 1
            except grpc.RpcError:
                continue
        return failed
    raise SystemExit(f"{ATTEMPTS_MAX} writes failed")


def peak_bytes(pid):
    return 1024 * int(re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{pid}/status").read_text())[1])


async def run(options, folder):
    path = CLUSTERS[options.backend]
    backend, data_bytes = load_backend(path), options.megabytes * MB
    choice = BackendChoice(options.backend, path, backend.settings_type())
    keys, peaks = data_bytes // options.value_bytes, []
    async with Cluster(ClusterSpec(NODES, choice, backend.family, folder)) as cluster:
        failed = await fill(cluster, keys, int(keys * options.passes), options.value_bytes)
        writing = max(map(peak_bytes, cluster.pids().values()))
        for number in range(options.rounds):
            node = NODES[number % len(NODES)]
            await cluster.kill(node)
            await cluster.start_node(node)
            await cluster.wait_until_serving()
            peaks.append(peak_bytes(cluster.pids()[node]))
    print(f"{options.megabytes} MB in {keys} keys; {failed} writes failed and were repeated")
    for name, peak in (("while writing", writing), ("during a restart", median(peaks))):
        print(f"peak {name}: {peak / MB:.0f} MB, {peak / data_bytes:.2f} times the data")


def main():
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--backend", choices=("raft", "dynamo", "epaxos"), default="raft")
    parser.add_argument("--megabytes", type=int, default=200)
    parser.add_argument("--value-bytes", type=int, default=100_000)
    parser.add_argument("--passes", type=float, default=1)
    with tempfile.TemporaryDirectory(prefix="restart-memory-") as folder:
        uvloop.run(run(parser.parse_args(), Path(folder)))


if __name__ == "__main__":
    main()
