"""Start-up time of the command line and of a five-node cluster, each relative to a baseline.

    uv run python tests/benchmarks/startup.py --rounds 10

The baseline of ``replication --help`` is an interpreter that imports every command. The baseline of
a cluster is five interpreters, started together, that import only grpc.aio. "ready" is when every
node has printed its readiness line. "serving" is when clients can be served: all nodes know the
leader, or all replicas are connected.
"""

import argparse
import asyncio
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path

import uvloop

from replication.backends.registry import backend_path, load_backend
from replication.cli.commands import COMMANDS
from replication.plan.model import BackendChoice
from replication.running.cluster.launcher import Cluster, ClusterSpec

NODES = tuple(f"n{number}" for number in range(1, 6))


async def time_cluster_start(name: str, folder: Path) -> tuple[float, float]:
    """Return the seconds until all five are ready, and until they serve."""
    backend = load_backend(name)
    choice = BackendChoice(name, backend_path(name), backend.settings_type())
    begun = time.perf_counter()
    async with Cluster(ClusterSpec(NODES, choice, backend.family, folder)) as cluster:
        ready = time.perf_counter() - begun
        await cluster.wait_until_serving()
        return ready, time.perf_counter() - begun


def time_grpc_imports() -> float:
    """Return the seconds that five concurrent imports of grpc.aio take."""
    begun = time.perf_counter()
    children = [subprocess.Popen([sys.executable, "-c", "import grpc.aio"]) for _ in NODES]
    for child in children:
        child.wait()
    return time.perf_counter() - begun


def time_python(*arguments: str) -> float:
    """Return the seconds that an interpreter with these arguments takes to exit."""
    begun = time.perf_counter()
    subprocess.run([sys.executable, *arguments], check=True, stdout=subprocess.DEVNULL)
    return time.perf_counter() - begun


def print_ratios(seconds: dict[str, list[float]], baseline: str) -> None:
    """Print each measurement's median, range, and median ratio to the baseline of its round."""
    for label, samples in seconds.items():
        ratio = statistics.median(a / b for a, b in zip(samples, seconds[baseline], strict=True))
        spread = f"{min(samples):.3f} to {max(samples):.3f}"
        print(f"{label:32}{statistics.median(samples):7.3f} s  {spread}  {ratio:5.2f} x baseline")


def measure_command_line(rounds: int) -> None:
    modules = sorted({f"replication.cli.{entry.module}" for entry in COMMANDS.values()})
    seconds: dict[str, list[float]] = defaultdict(list)
    for _ in range(rounds):
        seconds["importing all commands"].append(time_python("-c", f"import {', '.join(modules)}"))
        seconds["replication --help"].append(time_python("-m", "replication", "--help"))
    print_ratios(seconds, "importing all commands")


async def measure_clusters(rounds: int) -> None:
    seconds: dict[str, list[float]] = defaultdict(list)
    for _ in range(rounds):
        seconds["five bare imports of grpc.aio"].append(time_grpc_imports())
        for name in ("raft", "dynamo"):
            with tempfile.TemporaryDirectory(prefix="startup-") as folder:
                ready, serving = await time_cluster_start(name, Path(folder))
            seconds[f"{name}: ready"].append(ready)
            seconds[f"{name}: serving"].append(serving)
            await asyncio.sleep(0.2)
    print_ratios(seconds, "five bare imports of grpc.aio")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else None)
    parser.add_argument("--rounds", type=int, default=10)
    rounds = parser.parse_args().rounds
    measure_command_line(rounds)
    uvloop.run(measure_clusters(rounds))


if __name__ == "__main__":
    main()
