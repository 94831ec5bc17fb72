"""Three etcd members, and the Go client that sends them the slices of ``paired.py``.

    python -m tests.benchmarks.etcd_load CLIENT IN_FLIGHT

It must run in a private network namespace. The client inherits the standard input and output.
"""

import asyncio
import subprocess
import sys
import tempfile
from pathlib import Path
from random import Random

import uvloop

from leader.databases.etcd import CLIENT_PORT, EtcdSettings
from replication.addons.engines.sandbox.namespaces import enable_loopback
from replication.addons.engines.system import DatabaseCluster
from replication.plan.model import BackendChoice
from tests.support.harness.power_cuts import writable_host

NODES = ("n1", "n2", "n3")


async def serve(client, in_flight):
    choice = BackendChoice("etcd", "leader.databases.etcd:backend", EtcdSettings())
    with tempfile.TemporaryDirectory() as folder:
        cluster = DatabaseCluster(NODES, choice, Path(folder), Random(0))
        try:
            await cluster.start()
            leader = await writable_host(cluster, NODES)
            endpoint = f"{leader.binds}:{leader.port(CLIENT_PORT)}"
            await asyncio.to_thread(subprocess.check_call, [client, "etcd", endpoint, in_flight])
        finally:
            await cluster.stop()


if __name__ == "__main__":
    enable_loopback()
    uvloop.run(serve(*sys.argv[1:]))
