"""Cuts the power of all nodes of a real database again and again, while it is written to.

``python -m tests.support.harness.power_cuts FOLDER CUTS OVERRIDE...``, in a room of its own
(``APART``), prints after each cut how many writes were acknowledged so far, and how many of these
are gone. Overrides choose the database: ``cluster.leader=etcd``.
"""

import asyncio
import contextlib
import json
import sys
from collections.abc import Sequence
from pathlib import Path
from random import Random

from replication.api import load_scenario
from replication.engines.engine import Engine, Host
from replication.engines.system import Databases
from replication.errors import NotLeader
from replication.protocol import Family
from replication.v1 import event_pb2, storage_pb2

WRITES, PAUSE_S = 100, 0.01  # before each cut
ANSWER_S = 20.0
POLL_S = 0.1
ANY = storage_pb2.CONSISTENCY_UNSPECIFIED
LEADS = event_pb2.ROLE_LEADER, event_pb2.ROLE_REPLICA


async def who_writes(system: Databases, nodes: Sequence[str]) -> Host:
    """Return a node that takes writes, once all serve."""
    while True:
        found = await system.statuses(nodes)
        leading = [node for node, status in found.items() if status.role in LEADS]
        if leading and not await system.missing(nodes):
            return system.engine.hosts[leading[0]]
        await asyncio.sleep(POLL_S)


async def write(engine: Engine, host: Host, key: str, acknowledged: set[str]) -> None:
    with contextlib.suppress(Exception):  # a driver's: it is in the dark
        async with asyncio.timeout(ANSWER_S):
            await engine.write(host, key, f"value of {key}", ANY)
            acknowledged.add(key)


async def gone(system: Databases, nodes: Sequence[str], keys: set[str]) -> set[str]:
    """Return the keys that nobody holds any more."""
    found: set[str] = set()
    host = await who_writes(system, nodes)
    while keys:
        key = min(keys)
        try:
            async with asyncio.timeout(ANSWER_S):
                if await system.engine.read(host, key, ANY) is None:
                    found.add(key)
        except NotLeader:  # a failover may follow a start
            host = await who_writes(system, nodes)
        else:
            keys = keys - {key}
    return found


async def run(folder: Path, cuts: int, overrides: list[str]) -> None:
    plan = load_scenario("power-cut", overrides).plan
    family = Family(overrides[0].partition("=")[0].removeprefix("cluster."))
    system = Databases(plan.nodes, plan.backends[family], folder, Random(0), disks=True)
    acknowledged: set[str] = set()
    lost: set[str] = set()
    try:
        await system.start()
        for cut in range(1, cuts + 1):
            host = await who_writes(system, plan.nodes)
            writes = []
            for number in range(WRITES):
                key = f"replication/{cut}-{number}"
                writes.append(asyncio.create_task(write(system.engine, host, key, acknowledged)))
                await asyncio.sleep(PAUSE_S)
            await asyncio.gather(*(system.cut_power(node, torn=False) for node in plan.nodes))
            known = set(acknowledged)
            await asyncio.gather(*(system.start_node(node) for node in plan.nodes))
            lost |= await gone(system, plan.nodes, known - lost)
            await asyncio.gather(*writes)
            found = {"cuts": cut, "acknowledged": len(acknowledged), "lost": len(lost)}
            print(json.dumps(found), flush=True)
    finally:
        await system.stop()


if __name__ == "__main__":
    asyncio.run(run(Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]))
