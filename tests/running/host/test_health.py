"""What lets a client notice a faulty node: watching its health, and keepalive pings."""

import asyncio

import grpc.aio
import pytest
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub

from replication.running.host.process import STORAGE_SERVICE
from replication.v1.storage_pb2_grpc import StorageServiceStub
from tests.support.harness.host_cluster import nodes_in_process, run_on_one_node

SERVING, NOT_SERVING = HealthCheckResponse.SERVING, HealthCheckResponse.NOT_SERVING


@pytest.mark.long
def test_watcher_gets_every_update_after_another_has_left(tmp_path):
    async def scenario(nodes, client):
        request = HealthCheckRequest(service=STORAGE_SERVICE)
        staying, leaving = (HealthStub(client.channel).Watch(request) for _ in range(2))
        assert (await staying.read()).status == (await leaving.read()).status == SERVING
        leaving.cancel()
        for status in (NOT_SERVING, SERVING):
            nodes.processes["n1"].node.core.serving = status == SERVING
            assert (await staying.read()).status == status
        last, _ = await asyncio.gather(staying.read(), nodes.processes.pop("n1").stop("test"))
        assert last.status == NOT_SERVING

    run_on_one_node(tmp_path, scenario)


def test_unknown_service_is_reported_as_the_standard_requires(tmp_path):
    async def scenario(nodes, client):
        health, request = HealthStub(client.channel), HealthCheckRequest(service="other")
        assert await health.Check(request).code() == grpc.StatusCode.NOT_FOUND
        assert (await health.Watch(request).read()).status == HealthCheckResponse.SERVICE_UNKNOWN

    run_on_one_node(tmp_path, scenario)


@pytest.mark.extended
def test_keepalives_are_accepted_with_an_idle_stream_and_without_calls(tmp_path):
    """With its default limits, gRPC disconnects a client by the fifth ping."""
    options = [
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.keepalive_permit_without_calls", 1),
        ("grpc.http2.max_pings_without_data", 0),
        ("grpc.use_local_subchannel_pool", 1),
    ]

    async def stay_connected(address, has_stream):
        async with grpc.aio.insecure_channel(address, options) as channel:
            await channel.channel_ready()
            stream = StorageServiceStub(channel).Pipeline() if has_stream else None
            change = channel.wait_for_state_change(grpc.ChannelConnectivity.READY)
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(change, 55)
            assert stream is None or not stream.done()

    async def run():
        async with nodes_in_process(tmp_path, 1) as nodes:
            address = nodes.processes["n1"]._config.address
            await asyncio.gather(stay_connected(address, True), stay_connected(address, False))

    asyncio.run(run())
