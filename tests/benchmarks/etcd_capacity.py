"""The capacity of three etcd members with etcd's own Go client, as ``capacity.py`` defines it."""

import asyncio
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from random import Random

import uvloop

from leader.databases.etcd import CLIENT_PORT, EtcdSettings
from replication.addons.engines.sandbox.namespaces import enable_loopback, isolation_prefix
from replication.addons.engines.system import DatabaseCluster
from replication.plan.model import BackendChoice
from tests.benchmarks.open_load import MEASURED_S, WARMUP_S, highest_rate
from tests.support.harness.power_cuts import writable_host
from tests.support.paths import ROOT

CLIENT = "go.etcd.io/etcd/client/v3@v3.6.5"
NODES = ("n1", "n2", "n3")


def build_client(folder):
    if shutil.which("go") is None:
        raise SystemExit("etcd's client needs Go 1.25 or later; or leave out etcd with --only")
    folder.mkdir()
    shutil.copy(Path(__file__).parent / "etcd_load/main.go", folder)
    for command in ("mod", "init", "etcd_load"), ("get", CLIENT), ("mod", "tidy"), ("build",):
        subprocess.run(["go", *command], cwd=folder, check=True, capture_output=True)
    return folder / "etcd_load"


def etcd_capacity(client, first_rate):
    """Measure in a private network namespace, where the launcher starts the members."""
    command = [*isolation_prefix(), sys.executable, "-m", __name__, client, str(first_rate)]
    return int(subprocess.check_output(command, cwd=ROOT))


async def measure(client, first_rate):
    choice = BackendChoice("etcd", "leader.databases.etcd:backend", EtcdSettings())
    with tempfile.TemporaryDirectory() as folder:
        cluster = DatabaseCluster(NODES, choice, Path(folder), Random(0))

        async def p99_ms_at(rate):
            leader = await writable_host(cluster, NODES)
            arguments = f"{leader.binds}:{leader.port(CLIENT_PORT)}", rate, WARMUP_S, MEASURED_S
            command = [client, *map(str, arguments)]
            return float(await asyncio.to_thread(subprocess.check_output, command))

        try:
            await cluster.start()
            return await highest_rate(p99_ms_at, first_rate)
        finally:
            await cluster.stop()


if __name__ == "__main__":
    enable_loopback()
    print(uvloop.run(measure(sys.argv[1], float(sys.argv[2]))))
