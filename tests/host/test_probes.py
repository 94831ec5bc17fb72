"""Latency probes wait wherever the core's messages do."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

from replication.v1 import control_pb2, event_pb2, peer_pb2, storage_pb2
from tests.support.harness.host_cluster import (
    Client,
    Nodes,
    eventually,
    nodes_in_process,
)

MS = 1_000_000


def with_nodes(
    folder: Path, scenario: Callable[[Nodes, Client], Awaitable[None]], *, probes: bool
) -> None:
    async def run() -> None:
        async with (
            asyncio.timeout(60),
            nodes_in_process(folder, 3, probes=probes) as nodes,
        ):
            await scenario(nodes, nodes.clients["n1"])

    asyncio.run(run())


async def probes_of(client: Client) -> list[peer_pb2.Probe]:
    request = control_pb2.ListProbesRequest()
    return [*(await client.control.ListProbes(request, metadata=await client.proof())).probes]


async def wait_for_probes(client: Client, min_count: int = 5) -> list[peer_pb2.Probe]:
    found: list[peer_pb2.Probe] = []

    async def have_arrived() -> bool:
        found[:] = await probes_of(client)
        return len(found) >= min_count

    await eventually(have_arrived, "probes came")
    return found


@pytest.mark.long
def test_probes_reach_every_node_with_ascending_timestamps(tmp_path: Path) -> None:
    before_ns = time.monotonic_ns()

    async def scenario(nodes: Nodes, client: Client) -> None:
        await client.put("k")
        for node_client in nodes.clients.values():
            latest = (await wait_for_probes(node_client, 10))[-1]
            times = (latest.decided_ns, latest.left_ns, latest.sent_ns, latest.taken_ns)
            assert list(times) == sorted(times)
            assert before_ns < latest.decided_ns
            assert latest.taken_ns < time.monotonic_ns()
            assert latest.sync_begin_ns <= latest.sync_end_ns <= latest.decided_ns

    with_nodes(tmp_path, scenario, probes=True)


@pytest.mark.long
def test_no_probes_are_sent_when_disabled(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        await client.put("k")
        await asyncio.sleep(0.1)
        for node_client in nodes.clients.values():
            assert await probes_of(node_client) == []

    with_nodes(tmp_path, scenario, probes=False)


@pytest.mark.long
def test_a_probe_waits_for_the_disk_as_messages_do(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        slow = control_pb2.SetDiskFaultRequest(slow_ns=200 * MS)
        await client.control.SetDiskFault(slow, metadata=await client.proof())
        await client.put("k")

        async def waited() -> bool:
            found = [
                probe
                for node_client in nodes.clients.values()
                for probe in await probes_of(node_client)
            ]
            return any(probe.left_ns - probe.decided_ns > 50 * MS for probe in found)

        await eventually(waited, "a probe was behind the write")
        await client.put("k")
        node = nodes.processes["n1"].node
        begin_ns, end_ns = node.executor.last_sync
        assert end_ns - begin_ns >= 200 * MS

    with_nodes(tmp_path, scenario, probes=True)


@pytest.mark.long
def test_probe_includes_the_delay_between_regions(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        faults = [event_pb2.LinkFault(peer=peer, delay_ns=150 * MS) for peer in ("n2", "n3")]
        request = control_pb2.SetLinkFaultsRequest(faults=faults)
        await client.control.SetLinkFaults(request, metadata=await client.proof())

        async def has_delayed_probe() -> bool:
            found = await probes_of(nodes.clients["n2"])
            return any(probe.sent_ns - probe.left_ns >= 150 * MS for probe in found)

        await eventually(has_delayed_probe, "a probe of n1 came late")

    with_nodes(tmp_path, scenario, probes=True)


@pytest.mark.long
def test_clock_fault_does_not_affect_probes(tmp_path: Path) -> None:
    async def scenario(nodes: Nodes, client: Client) -> None:
        request = control_pb2.SetClockFaultRequest(offset_ns=3600 * 1000 * MS, drift_ppm=200_000)
        await client.control.SetClockFault(request, metadata=await client.proof())
        found = await wait_for_probes(nodes.clients["n2"], 20)
        assert all(probe.decided_ns <= probe.taken_ns <= time.monotonic_ns() for probe in found)

    with_nodes(tmp_path, scenario, probes=True)


def test_pipeline_response_carries_its_timestamp(tmp_path: Path) -> None:
    async def scenario(_: Nodes, client: Client) -> None:
        stream: Any = client.storage.Pipeline()
        before_ns = time.monotonic_ns()
        operation = storage_pb2.PipelineOperation(number=1, put=client.put_request("k"))
        await stream.write(storage_pb2.PipelineRequest(operations=[operation]))
        response = await stream.read()
        assert before_ns < response.left_ns < time.monotonic_ns()
        await stream.done_writing()

    with_nodes(tmp_path, scenario, probes=False)
