"""The conditions that ``status --wait`` and ``wait_for_leader`` wait for."""

import asyncio

import pytest

from replication.addons.service.overview import minority_nodes, no_leader_reason, wait_until
from replication.v1 import control_pb2, event_pb2


def status(role: event_pb2.Role.ValueType, serving: bool = True) -> control_pb2.StatusResponse:
    return control_pb2.StatusResponse(status=control_pb2.NodeStatus(role=role, serving=serving))


@pytest.mark.parametrize(
    ("leader", "isolated", "reason"),
    [
        ("n1", [], ""),
        ("n1", ["n1", "n2", "n3"], ""),
        ("n1", ["n2", "n3"], ""),
        ("", [], "no node is the leader"),
        ("n1", ["n1", "n2"], "the leader n1 is partitioned from the majority"),
        ("n1", ["n2", "n3", "n4"], "the leader n1 is partitioned from the majority"),
        ("n2", [], "the leader n2 does not serve requests"),
        ("n3", [], "the leader n3 does not serve requests"),
        ("n4", [], "the leader n4 does not respond"),
    ],
)
def test_a_leader_counts_only_if_it_serves_on_the_side_of_the_majority(
    leader: str, isolated: list[str], reason: str
) -> None:
    statuses = {
        "n1": status(event_pb2.ROLE_LEADER),
        "n2": status(event_pb2.ROLE_LEADER, serving=False),
        "n3": status(event_pb2.ROLE_FOLLOWER),
    }
    cut_off = minority_nodes(["n1", "n2", "n3", "n4", "n5"], isolated)
    assert no_leader_reason(leader, statuses, cut_off) == reason


def test_a_wait_ends_with_its_condition_or_with_the_last_obstacle() -> None:
    reasons = iter(["first", "second", "", "third", "fourth"])

    async def obstacle() -> str:
        return next(reasons, "fourth")

    assert asyncio.run(wait_until(obstacle, 0)) == "first"
    assert asyncio.run(wait_until(obstacle, 60)) == ""
    assert asyncio.run(wait_until(obstacle, 0.01)) in (
        "after 0.01 s, third",
        "after 0.01 s, fourth",
    )
