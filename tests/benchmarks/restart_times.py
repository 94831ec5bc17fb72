"""Compares the time that a node takes to stop and to start with the simulator's settings.

    python -m tests.benchmarks.restart_times

It stops and starts the nodes of a Raft and a Dynamo cluster in turn, 15 times each. A stop lasts
from SIGTERM to the exit, and a start until the node accepts requests. The nodes have no data.
``ProcessorSettings`` is fitted to the result on an idle machine.
"""

import asyncio
import tempfile
import time
from pathlib import Path
from statistics import quantiles

from replication.plan.hardware import ProcessorSettings
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.running.cluster.launcher import Cluster, ClusterSpec

NODES = ("n1", "n2", "n3")
ROUNDS = 5


async def measure_ms(spec: ClusterSpec) -> dict[str, list[float]]:
    durations_ms = {"stop": [], "start": []}
    async with Cluster(spec) as cluster:
        for node in NODES * ROUNDS:
            await cluster.wait_until_serving()
            for step, action in (("stop", cluster.terminate), ("start", cluster.start_node)):
                began_s = time.monotonic()
                await action(node)
                durations_ms[step].append((time.monotonic() - began_s) * 1e3)
    return durations_ms


def main() -> None:
    backends = load_scenario("steady").plan.backends
    for family in Family:
        with tempfile.TemporaryDirectory() as folder:
            spec = ClusterSpec(NODES, backends[family], family, Path(folder))
            for step, values in asyncio.run(measure_ms(spec)).items():
                deciles = quantiles(values, n=10, method="inclusive")
                spread = f"p10 {deciles[0]:.0f}, p90 {deciles[8]:.0f}"
                print(f"{spec.backend.name:10}{step:6}{deciles[4]:.0f} ms ({spread})")
    settings = ProcessorSettings()
    latest_ns = settings.start_ns + settings.start_jitter_ns
    print(f"simulated stop  {settings.stop_ns / 1e6:.0f} ms")
    print(f"simulated start {settings.start_ns / 1e6:.0f} to {latest_ns / 1e6:.0f} ms")


if __name__ == "__main__":
    main()
