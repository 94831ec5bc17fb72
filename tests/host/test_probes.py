"""Probes of nodes that are told to send some: they wait where messages of the core do."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from replication.v1 import control_pb2, event_pb2, peer_pb2, storage_pb2
from tests.support.harness.host_cluster import (
    KNOWS_SECRET,
    Client,
    Nodes,
    eventually,
    nodes_in_process,
)

MS = 1_000_000


def with_nodes(
    folder: Path, story: Callable[[Nodes, Client], Awaitable[None]], *, probes: bool
) -> None:
    async def run() -> None:
        async with (
            asyncio.timeout(60),
            nodes_in_process(folder, 3, probes=probes) as nodes,
        ):
            await story(nodes, nodes.clients["n1"])

    asyncio.run(run())


async def probes_of(client: Client) -> list[peer_pb2.Probe]:
    request = control_pb2.ListProbesRequest()
    return [*(await client.control.ListProbes(request, metadata=KNOWS_SECRET)).probes]


async def some_probes(client: Client, least: int = 5) -> list[peer_pb2.Probe]:
    found: list[peer_pb2.Probe] = []

    async def came() -> bool:
        found[:] = await probes_of(client)
        return len(found) >= least

    await eventually(came, "probes came")
    return found


def test_probes_come_to_every_node_and_say_how_far_they_came_when(tmp_path: Path) -> None:
    before_ns = time.monotonic_ns()

    async def story(nodes: Nodes, client: Client) -> None:
        await client.put("k")
        for each in nodes.clients.values():
            latest = (await some_probes(each, 10))[-1]
            times = (latest.decided_ns, latest.left_ns, latest.sent_ns, latest.taken_ns)
            assert list(times) == sorted(times)
            assert before_ns < latest.decided_ns
            assert latest.taken_ns < time.monotonic_ns()
            assert latest.sync_begin_ns <= latest.sync_end_ns <= latest.decided_ns

    with_nodes(tmp_path, story, probes=True)


def test_nodes_that_were_not_told_to_send_probes_send_none(tmp_path: Path) -> None:
    async def story(nodes: Nodes, client: Client) -> None:
        await client.put("k")
        await asyncio.sleep(0.1)
        for each in nodes.clients.values():
            assert await probes_of(each) == []

    with_nodes(tmp_path, story, probes=False)


def test_a_probe_waits_for_the_disk_as_messages_do(tmp_path: Path) -> None:
    async def story(nodes: Nodes, client: Client) -> None:
        slow = control_pb2.SetDiskFaultRequest(slow_ns=200 * MS)
        await client.control.SetDiskFault(slow, metadata=KNOWS_SECRET)
        await client.put("k")

        async def waited() -> bool:
            found = [probe for each in nodes.clients.values() for probe in await probes_of(each)]
            return any(probe.left_ns - probe.decided_ns > 50 * MS for probe in found)

        await eventually(waited, "a probe was behind the write")
        await client.put("k")
        node = nodes.processes["n1"].node
        begin_ns, end_ns = node.performer.last_sync
        assert end_ns - begin_ns >= 200 * MS

    with_nodes(tmp_path, story, probes=True)


def test_a_probe_crosses_the_distance_between_regions(tmp_path: Path) -> None:
    async def story(nodes: Nodes, client: Client) -> None:
        faults = [event_pb2.LinkFault(peer=peer, delay_ns=150 * MS) for peer in ("n2", "n3")]
        request = control_pb2.SetLinkFaultsRequest(faults=faults)
        await client.control.SetLinkFaults(request, metadata=KNOWS_SECRET)

        async def far() -> bool:
            found = await probes_of(nodes.clients["n2"])
            return any(probe.sent_ns - probe.left_ns >= 150 * MS for probe in found)

        await eventually(far, "a probe of n1 came late")

    with_nodes(tmp_path, story, probes=True)


def test_a_clock_fault_does_not_touch_the_probes(tmp_path: Path) -> None:
    async def story(nodes: Nodes, client: Client) -> None:
        request = control_pb2.SetClockFaultRequest(offset_ns=3600 * 1000 * MS, drift_ppm=200_000)
        await client.control.SetClockFault(request, metadata=KNOWS_SECRET)
        found = await some_probes(nodes.clients["n2"], 20)
        assert all(probe.decided_ns <= probe.taken_ns <= time.monotonic_ns() for probe in found)

    with_nodes(tmp_path, story, probes=True)


def test_a_pipeline_says_when_its_answers_left(tmp_path: Path) -> None:
    async def story(_: Nodes, client: Client) -> None:
        stream: Any = client.storage.Pipeline()
        before_ns = time.monotonic_ns()
        operation = storage_pb2.PipelineOperation(number=1, put=client.put_request("k"))
        await stream.write(storage_pb2.PipelineRequest(operations=[operation]))
        response = await stream.read()
        assert before_ns < response.left_ns < time.monotonic_ns()
        await stream.done_writing()

    with_nodes(tmp_path, story, probes=False)
