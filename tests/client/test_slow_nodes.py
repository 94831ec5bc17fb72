"""A client that may contact any node avoids a slow one, in both replication styles."""

import pytest

from replication.client.session import Attempt, Session
from replication.client.slow_nodes import AVOID_NS
from replication.history import OperationKind, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.protocol import MILLISECOND_NS, Family
from replication.v1 import storage_pb2

SECOND_NS = 1000 * MILLISECOND_NS


def nodes_asked(
    latencies_ms: list[int],
    family: Family = Family.LEADERLESS,
    route: Route = Route.FOLLOW,
    round_trip_ms: int = 0,
    *,
    has_leader: bool = False,
) -> list[str]:
    """Return the node of each write, with one write per second and these latencies."""
    client = PlannedClient("c1", "n1", route, round_trip_ns=round_trip_ms * MILLISECOND_NS)
    session = Session(client, family, ("n1", "n2", "n3"), SECOND_NS, has_leader=has_leader)
    nodes = []
    for index, latency_ms in enumerate(latencies_ms):
        write = PlannedOperation("c1", index + 1, None, OperationKind.PUT, "k", value="v")
        attempt = session.begin(index * SECOND_NS, write, index=index, phase=Phase.LOAD)
        assert isinstance(attempt, Attempt)
        nodes.append(attempt.node)
        session.on_result(
            index * SECOND_NS + latency_ms * MILLISECOND_NS, storage_pb2.PutResponse()
        )
    return nodes


@pytest.mark.parametrize("family", Family)
def test_client_leaves_a_slow_node_and_returns_later(family: Family) -> None:
    away = AVOID_NS // SECOND_NS
    nodes = nodes_asked([2, 100, 100, *[2] * (away + 1)], family)
    assert nodes == ["n1"] * 3 + ["n2"] * away + ["n1"]


@pytest.mark.parametrize("latencies_ms", [[2, 100, 2, 100, 2], [100] * 5, [10, 1, 40, 40, 10]])
def test_outliers_jitter_and_steady_latency_move_no_client(latencies_ms: list[int]) -> None:
    assert set(nodes_asked(latencies_ms)) == {"n1"}


def test_client_returns_home_when_all_nodes_are_slow() -> None:
    assert nodes_asked([2, *[100] * 8])[-4:] == ["n3", "n3", "n1", "n1"]


def test_client_stays_when_pinned_or_with_a_leader_or_far_from_other_nodes() -> None:
    latencies_ms = [2, 100, 100, 100]
    assert set(nodes_asked(latencies_ms, route=Route.PINNED)) == {"n1"}
    assert set(nodes_asked(latencies_ms, Family.LEADER, has_leader=True)) == {"n1"}
    assert set(nodes_asked(latencies_ms, round_trip_ms=80)) == {"n1"}
