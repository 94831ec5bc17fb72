"""A leader transfers leadership before a graceful shutdown (dissertation §3.10)."""

import asyncio
from pathlib import Path

import pytest

from replication.v1 import event_pb2
from tests.support.harness.host_cluster import Nodes, eventually, nodes_in_process


def leader_of(nodes: Nodes) -> str | None:
    """Return the leader, or None unless exactly one node claims to lead."""
    leaders = [
        name
        for name, process in nodes.processes.items()
        if process.node.core.status().role == event_pb2.ROLE_LEADER
    ]
    return leaders[0] if len(leaders) == 1 else None


@pytest.mark.long
def test_stopping_leader_transfers_leadership_without_an_election_timeout(tmp_path: Path) -> None:
    async def run() -> None:
        async with (
            asyncio.timeout(60),
            nodes_in_process(tmp_path, 3, backend="leader.raft:backend") as nodes,
        ):
            await eventually(lambda: leader_of(nodes), "a leader is elected")
            first = leader_of(nodes)
            assert first is not None
            await nodes.clients[first].put("k", b"v")
            stopped = nodes.processes.pop(first)
            counted = {name: pre_votes(nodes, name) for name in nodes.processes}
            await stopped.stop("test")
            await eventually(lambda: leader_of(nodes), "another node leads")
            second = leader_of(nodes)
            assert second is not None
            # An election timeout starts with a pre-vote; a leadership transfer skips it.
            assert pre_votes(nodes, second) == counted[second]
            assert await nodes.clients[second].get("k") == b"v"

    asyncio.run(run())


def pre_votes(nodes: Nodes, name: str) -> int:
    """Return the number of pre-vote rounds that a node has started."""
    return nodes.processes[name].node.core.status().counters["pre_votes"]
