"""The measurements of ``recovery.py`` on three real nodes that hold data.

    python -P maintenance_load.py raft|dynamo KEYS

It prints one JSON object. It uses only what 8971c842 has too, so it runs on either commit.

It writes every key, and on Raft overwrites every key, with enough writes in flight to saturate the
nodes. It then overwrites a few large values, until the nodes have taken snapshots and compacted
their stores at that size. For Raft it then empties a follower, and deletes all keys.

Two figures show stalls. The slowest write includes its wait behind others in flight. The slowest
status reply, of 50 a second from each node, also shows a stall of a node that no write waits for.
Both are given for each load. A reply takes several turns, which are long on a saturated node, so
the few large writes show a stall of the maintenance work more clearly.
"""

import asyncio
import gc
import json
import re
import sys
import tempfile
import time
from collections import deque
from contextlib import suppress
from itertools import count, cycle, islice
from pathlib import Path
from random import Random

import uvloop

from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.running.client.grpc_client import open_channel
from replication.running.cluster.launcher import Cluster, ClusterSpec
from replication.running.host.config import STORE_FILE, STORE_MARKER_FILE
from replication.v1 import event_pb2, storage_pb2, storage_pb2_grpc

SCENARIO = str(Path(__file__).with_name("open_load.toml"))
FAMILIES = {"raft": Family.LEADER, "dynamo": Family.LEADERLESS}
NODES = ("n1", "n2", "n3")
VALUE_BYTES, IN_FLIGHT = 1000, 96
LARGE_KEYS, LARGE_VALUE_BYTES, LARGE_IN_FLIGHT = 100, 15_000, 12
GARBAGE_FACTOR = 2.8  # times the data; enough for any store's threshold
PROBE_GAP_S, STATUS_TIMEOUT_S = 0.02, 30
SETTLED_S = 5  # without a change; longer than a store takes to count as idle


class Load:
    def __init__(self, cluster):
        self.cluster = cluster
        self.value = Random(1).randbytes(LARGE_VALUE_BYTES)
        self.numbers = count(1)
        self.slowest_status_s = self.slowest_write_s = 0

    async def statuses(self):
        return await self.cluster.control.statuses(NODES, STATUS_TIMEOUT_S)

    async def leader(self):
        for node, answer in (await self.statuses()).items():
            if answer.status.role == event_pb2.ROLE_LEADER:
                return node
        return None

    async def term(self):
        return max(answer.status.term for answer in (await self.statuses()).values())

    async def probe(self):
        while True:
            began_s = time.perf_counter()
            await self.statuses()
            self.slowest_status_s = max(self.slowest_status_s, time.perf_counter() - began_s)
            await asyncio.sleep(PROBE_GAP_S)

    def take_stalls(self, load_name):
        """Return the slowest answers since the last call."""
        figures = {
            f"slowest write, {load_name}, ms": self.slowest_write_s * 1000,
            f"slowest status, {load_name}, ms": self.slowest_status_s * 1000,
        }
        self.slowest_status_s = self.slowest_write_s = 0
        return figures

    async def write(self, keys, value_bytes, in_flight=IN_FLIGHT):
        """Write ``keys``, or delete them if ``value_bytes`` is None. Failed writes are repeated."""
        waiting = deque(keys)
        while waiting:
            await self.cluster.wait_until_serving()
            leader = await self.leader()
            nodes = NODES if leader is None else [leader]
            share = in_flight // len(nodes)
            await asyncio.gather(*(self.stream(n, waiting, value_bytes, share) for n in nodes))

    async def stream(self, node, waiting, value_bytes, in_flight):
        """Write keys from ``waiting`` at ``node``, until none is left or a write has failed."""
        idle_clients = [f"{node}-{number}" for number in range(in_flight)]
        sent, has_failed = {}, False
        async with open_channel(self.cluster.endpoints[node]) as channel:
            call = storage_pb2_grpc.StorageServiceStub(channel).Pipeline()
            while True:
                request, now_s = storage_pb2.PipelineRequest(), time.perf_counter()
                while waiting and idle_clients and not has_failed:
                    operation = request.operations.add(number=next(self.numbers))
                    body = operation.delete if value_bytes is None else operation.put
                    body.key = waiting.popleft()
                    body.write_id.client_id = idle_clients.pop()
                    body.write_id.sequence = operation.number
                    if value_bytes is not None:
                        body.value = self.value[:value_bytes]
                    sent[operation.number] = body.key, body.write_id.client_id, now_s
                if request.operations:
                    await call.write(request)
                if not sent:
                    return
                for result in (await call.read()).results:
                    key, client, sent_s = sent.pop(result.number)
                    self.slowest_write_s = max(self.slowest_write_s, time.perf_counter() - sent_s)
                    idle_clients.append(client)
                    if result.HasField("failure"):
                        has_failed = True
                        waiting.append(key)

    def cpu_s(self):
        return sum(time.clock_gettime((~pid << 3) | 2) for pid in self.cluster.pids().values())

    def peak_memory_bytes(self):
        texts = [Path(f"/proc/{pid}/status").read_text() for pid in self.cluster.pids().values()]
        return 1024 * max(int(re.search(r"VmHWM:\s*(\d+) kB", text)[1]) for text in texts)

    async def disk_bytes(self):
        return [answer.host.store_bytes for answer in (await self.statuses()).values()]

    async def bytes_sent_to(self, node):
        statuses = await self.cluster.control.statuses(set(NODES) - {node}, STATUS_TIMEOUT_S)
        links = [link for answer in statuses.values() for link in answer.host.links]
        return sum(link.bytes_sent for link in links if link.peer == node)

    async def rebuild_bytes(self, folder):
        """Return what an emptied follower is sent until it has caught up; None if never."""
        leader = await self.leader()
        follower = next(node for node in NODES if node != leader)
        await self.cluster.kill(follower)
        for name in (STORE_FILE, STORE_MARKER_FILE):
            (folder / follower / name).unlink()
        before = await self.bytes_sent_to(follower)
        await self.cluster.start_node(follower)

        async def progress():
            statuses = await self.statuses()
            behind = statuses[leader].status.commit_index - statuses[follower].status.applied_index
            # A leader may first take a snapshot.
            return behind and (behind, await self.disk_bytes())

        is_behind = await settled(progress)
        return None if is_behind else await self.bytes_sent_to(follower) - before


async def settled(read):
    """Return the result of ``read`` once it is false, or has not changed for ``SETTLED_S``."""
    value, since_s = await read(), time.monotonic()
    while value and time.monotonic() < since_s + SETTLED_S:
        await asyncio.sleep(0.1)
        if (latest := await read()) != value:
            value, since_s = latest, time.monotonic()
    return value


async def measure(load, system, key_count, folder):
    keys = [f"user-{number:06d}" for number in range(key_count)]
    data_bytes = sum(map(len, keys)) + key_count * VALUE_BYTES
    await load.cluster.wait_until_serving()
    term, began_s = await load.term(), load.cpu_s()
    probe = asyncio.create_task(load.probe())
    await load.write(keys, VALUE_BYTES)
    filled_s = load.cpu_s()
    figures = {
        "CPU per new key, µs": (filled_s - began_s) / key_count * 1e6,
        "peak memory / data, filled": load.peak_memory_bytes() / data_bytes,
    }
    if system == "raft":
        await load.write(keys, VALUE_BYTES)
        figures["CPU per overwrite, µs"] = (load.cpu_s() - filled_s) / key_count * 1e6
        figures["peak memory / data, overwritten"] = load.peak_memory_bytes() / data_bytes
    figures |= load.take_stalls("saturated")
    large_keys = [f"large-{number}" for number in range(LARGE_KEYS)]
    writes = int(GARBAGE_FACTOR * data_bytes / LARGE_VALUE_BYTES)
    await load.write(islice(cycle(large_keys), writes), LARGE_VALUE_BYTES, LARGE_IN_FLIGHT)
    data_bytes += LARGE_KEYS * LARGE_VALUE_BYTES

    async def compacted_bytes():
        with suppress(FileNotFoundError):
            return [path.stat().st_size for path in folder.glob("*/store.new")]
        return True

    await settled(compacted_bytes)
    probe.cancel()
    figures |= load.take_stalls("few large")
    if system == "raft":
        figures["elections"] = await load.term() - term
        disk_bytes = await load.disk_bytes()
        sent_bytes = await load.rebuild_bytes(folder)
        figures["bytes of a rebuild / data"] = sent_bytes and sent_bytes / data_bytes
        await load.write(keys + large_keys, None)
        figures["disk / data, overwritten"] = max(disk_bytes) / data_bytes
        figures["disk / data, all deleted"] = max(await settled(load.disk_bytes)) / data_bytes
    return figures


async def main(system, key_count):
    family = FAMILIES[system]
    plan = load_scenario(SCENARIO, [f"cluster.{family.value}={system}"]).plan
    with tempfile.TemporaryDirectory() as name:
        spec = ClusterSpec(NODES, plan.backends[family], family, Path(name))
        async with Cluster(spec) as cluster:
            figures = await measure(Load(cluster), system, int(key_count), Path(name))
    print(json.dumps(figures))


if __name__ == "__main__":
    # A pause of this process would count as a stall.
    gc.disable()
    uvloop.run(main(*sys.argv[1:]))
