"""The state of a cluster as plain JSON, and the conditions that a caller can wait for."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from typing import Any

from google.protobuf.json_format import MessageToDict

from replication.addons.service.addresses import Addresses
from replication.addons.service.deployment import Deployment
from replication.addons.service.messages import LEADER, READER
from replication.protocol import NodeId
from replication.running.client.command import role_name
from replication.running.host.config import split_address
from replication.v1 import control_pb2, event_pb2

WAIT_POLL_INTERVAL_S = 0.05


def describe_cluster(
    deployment: Deployment,
    addresses: Addresses,
    statuses: Mapping[NodeId, control_pb2.StatusResponse],
    leader: NodeId,
    faults: Sequence[str],
) -> dict[str, Any]:
    """Return the reply to the request "overview", which ``replication status`` prints.

    The key "cluster" has the addresses and the faults. Each node that responded has a key with its
    own ``StatusResponse``.
    """
    processes = deployment.processes()

    def describe_node(node: NodeId) -> dict[str, Any]:
        if node in addresses.hosts:
            host, port, url = addresses.hosts[node], addresses.ports[0], addresses.urls[node]
        else:  # without a proxy, applications connect to the node itself
            url = processes[node].advertised_address
            host, port = split_address(url)
        if not deployment.system.is_running(node):
            state = "down"
        elif not deployment.system.is_up(node):
            state = "paused"
        else:
            state = "up" if node in statuses else "unresponsive"
        role = role_name(statuses[node].status) if node in statuses else None
        return {"state": state, "role": role, "host": host, "port": port, "url": url}

    cluster = {
        "url": addresses.urls.get(LEADER),
        "reader_url": addresses.urls.get(READER),
        "database": addresses.database or None,
        "leader": leader or None,
        "nodes": {node: describe_node(node) for node in addresses.nodes},
        "sentinels": [{"host": host, "port": port} for host, port in addresses.sentinels],
        "master_name": addresses.master_name or None,
        "faults": list(faults),
    }
    reports = {
        node: MessageToDict(status, preserving_proto_field_name=True)
        for node, status in statuses.items()
    }
    return {"cluster": cluster, **reports}


def no_leader_reason(
    leader: NodeId,
    statuses: Mapping[NodeId, control_pb2.StatusResponse],
    cut_off: Collection[NodeId],
) -> str:
    """Return why applications have no usable leader, or "" if ``leader`` is one.

    ``cut_off`` are the nodes that a fault separates from the majority. Such a node may still report
    that it leads.
    """
    if not leader:
        return "no node is the leader"
    if leader in cut_off:
        return f"the leader {leader} is partitioned from the majority"
    if leader not in statuses:
        return f"the leader {leader} does not respond"
    status = statuses[leader].status
    if status.role != event_pb2.ROLE_LEADER or not status.serving:
        return f"the leader {leader} does not serve requests"
    return ""


def catching_up_reason(
    nodes: Sequence[NodeId], statuses: Mapping[NodeId, control_pb2.StatusResponse]
) -> str:
    """Return which node is catching up, or may be because it does not respond; "" if none."""
    for node in nodes:
        if node not in statuses:
            return f"{node} does not respond"
        if statuses[node].status.catching_up:
            return f"{node} is catching up"
    return ""


def minority_nodes(nodes: Sequence[NodeId], isolated: Collection[NodeId]) -> list[NodeId]:
    """Return the nodes that a partition between ``isolated`` and the rest leaves in a minority."""
    sides = (list(isolated), [node for node in nodes if node not in isolated])
    return [node for side in sides if len(side) <= len(nodes) // 2 for node in side]


async def wait_until(obstacle: Callable[[], Awaitable[str]], timeout_s: float) -> str:
    """Poll ``obstacle`` until it returns "", at least once; after ``timeout_s``, return why not."""
    deadline = time.monotonic() + timeout_s
    while reason := await obstacle():
        if time.monotonic() >= deadline:
            return f"after {timeout_s:g} s, {reason}" if timeout_s else reason
        await asyncio.sleep(WAIT_POLL_INTERVAL_S)
    return ""
