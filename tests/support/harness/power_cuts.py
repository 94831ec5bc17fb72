"""Repeatedly cuts the power of all nodes of a real database while clients write.

``python -m tests.support.harness.power_cuts FOLDER CUTS OVERRIDE...`` must run in its own
namespaces. After each power loss it prints how many writes were acknowledged so far, and how many
of these are lost. The overrides choose the database, such as ``cluster.leader=etcd``.
"""

import asyncio
import contextlib
import json
import sys
from collections.abc import Sequence
from pathlib import Path
from random import Random

from replication.addons.engines.engine import Engine
from replication.addons.engines.host import Host
from replication.addons.engines.system import DatabaseCluster
from replication.api import load_scenario
from replication.errors import NotLeader
from replication.protocol import Family
from replication.v1 import event_pb2, storage_pb2

WRITES, PAUSE_S = 100, 0.01  # before each cut
ANSWER_S = 20.0
POLL_S = 0.1
ANY = storage_pb2.CONSISTENCY_UNSPECIFIED
WRITABLE_ROLES = event_pb2.ROLE_LEADER, event_pb2.ROLE_REPLICA


async def writable_host(system: DatabaseCluster, nodes: Sequence[str]) -> Host:
    """Wait until all nodes are available; return one that accepts writes."""
    while True:
        statuses = await system.statuses(nodes)
        leading = [node for node, status in statuses.items() if status.role in WRITABLE_ROLES]
        if leading and not await system.unavailability_reason(nodes):
            return system.engine.hosts[leading[0]]
        await asyncio.sleep(POLL_S)


async def write(engine: Engine, host: Host, key: str, acknowledged: set[str]) -> None:
    with contextlib.suppress(Exception):  # any driver error during the power loss
        async with asyncio.timeout(ANSWER_S):
            await engine.write(host, key, f"value of {key}", ANY)
            acknowledged.add(key)


async def lost_keys(system: DatabaseCluster, nodes: Sequence[str], keys: set[str]) -> set[str]:
    """Return the keys that can no longer be read."""
    lost: set[str] = set()
    host = await writable_host(system, nodes)
    while keys:
        key = min(keys)
        try:
            async with asyncio.timeout(ANSWER_S):
                if await system.engine.read(host, key, ANY) is None:
                    lost.add(key)
        except NotLeader:  # a failover may follow a start
            host = await writable_host(system, nodes)
        else:
            keys = keys - {key}
    return lost


async def run(folder: Path, cuts: int, overrides: list[str]) -> None:
    plan = load_scenario("power-cut", overrides).plan
    family = Family(overrides[0].partition("=")[0].removeprefix("cluster."))
    system = DatabaseCluster(plan.nodes, plan.backends[family], folder, Random(0), disks=True)
    acknowledged: set[str] = set()
    lost: set[str] = set()
    try:
        await system.start()
        for cut in range(1, cuts + 1):
            host = await writable_host(system, plan.nodes)
            writes = []
            for number in range(WRITES):
                key = f"replication/{cut}-{number}"
                writes.append(asyncio.create_task(write(system.engine, host, key, acknowledged)))
                await asyncio.sleep(PAUSE_S)
            await asyncio.gather(*(system.cut_power(node, torn=False) for node in plan.nodes))
            known = set(acknowledged)
            await asyncio.gather(*(system.start_node(node) for node in plan.nodes))
            lost |= await lost_keys(system, plan.nodes, known - lost)
            await asyncio.gather(*writes)
            counts = {"cuts": cut, "acknowledged": len(acknowledged), "lost": len(lost)}
            print(json.dumps(counts), flush=True)
    finally:
        await system.stop()


if __name__ == "__main__":
    asyncio.run(run(Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]))
