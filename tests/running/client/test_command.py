"""Routing and retries of operator commands."""

from replication.errors import Indefinite, InvalidRequest, NoMember, NotLeader, Unreachable
from replication.running.client import command
from replication.running.client.command import CommandSession
from replication.v1 import control_pb2, storage_pb2

NODES = ("n1", "n2", "n3")


def session(first: str | None = None) -> CommandSession:
    return CommandSession(NODES, first, command.add_member_request("n4"))


def test_the_known_leader_is_asked_first_and_hints_are_followed() -> None:
    assert session("n3").node == "n3"
    retrier = session()
    assert retrier.node == "n1"
    assert retrier.retry_after_error(NotLeader("n3", 4))
    assert retrier.node == "n3"
    response = control_pb2.CommandResponse(
        served=storage_pb2.Served(node="n3"), words="n4 is a member"
    )
    assert retrier.describe_response(response) == "n3 answered: n4 is a member (2 attempts)"


def test_without_a_hint_nodes_are_tried_round_robin() -> None:
    retrier = session("n3")
    for error in (NotLeader("", 1), Unreachable("n1"), Indefinite("TIMEOUT", "no answer")):
        assert retrier.retry_after_error(error)
    assert retrier.node == "n3"
    assert retrier.retry_after_error(NotLeader("n9", 2)), "a hint may name an unknown node"
    assert retrier.node == "n9"
    assert retrier.retry_after_error(NotLeader("n9", 2))
    assert retrier.node == "n1"


def test_unsupported_command_is_not_retried() -> None:
    retrier = session("n2")
    assert not retrier.retry_after_error(InvalidRequest("raft does not offer add_member"))
    assert retrier.describe_failure() == "n2 refused: raft does not offer add_member"


def test_removal_with_unknown_outcome_succeeds_if_the_member_is_gone() -> None:
    """Seed 310 of the scenario storm: the leader left, and its answer was lost."""
    refusal = NoMember("n1", "n2, n3")
    retrier = CommandSession(NODES, "n1", command.remove_member_request("n1"))
    assert retrier.retry_after_error(Indefinite("TIMEOUT", "no answer in time"))
    assert not retrier.retry_after_error(refusal)
    response = retrier.response_if_already_applied()
    assert response is not None
    assert "is not a member" in retrier.describe_response(response)

    unsent = CommandSession(NODES, "n1", command.remove_member_request("n1"))
    assert unsent.retry_after_error(Unreachable("n1")), "the command was definitely not sent"
    assert not unsent.retry_after_error(refusal)
    assert unsent.response_if_already_applied() is None


def test_invalid_removal_is_not_reported_as_done() -> None:
    """Seed 50002060 of the scenario storm: the node that was asked first had a stalled disk."""
    retrier = CommandSession(NODES, "n1", command.remove_member_request("n1"))
    assert retrier.retry_after_error(Indefinite("TIMEOUT", "no answer in time"))
    assert not retrier.retry_after_error(
        InvalidRequest("2 members would be left, expected n = 3 to 64")
    )
    assert retrier.response_if_already_applied() is None


def status(node: str, *peers: str, serving: bool = True) -> control_pb2.NodeStatus:
    listed = [control_pb2.PeerStatus(node=peer) for peer in peers]
    return control_pb2.NodeStatus(node=node, serving=serving, peers=listed)


def test_a_learner_of_an_earlier_term_does_not_name_the_members() -> None:
    statuses = [status("n1", "n2"), status("n2", "n1"), status("n4", "n1", "n2", "n3")]
    for node, term in zip(statuses, (3, 3, 1), strict=True):
        node.term = term
    assert command.current_members(("n1", "n2", "n3", "n4"), statuses) == ["n1", "n2"]


def test_members_are_the_nodes_that_serving_nodes_list() -> None:
    left = status("n3", "n1", "n2", serving=False)  # it does not know that it was removed
    serving_statuses = [
        status("n1", "n2", "n4"),
        status("n2", "n1", "n4"),
        status("n4", "n1", "n2"),
    ]
    spare = status("n5", "n1", "n2", "n3", serving=False)
    assert command.current_members(
        ("n1", "n2", "n3", "n4", "n5"), [left, *serving_statuses, spare]
    ) == [*("n1", "n2", "n4")]
    assert command.current_members(NODES, [left]) == [], "no node is serving"
    assert command.current_members(NODES, [status("n1", "n2")]) == ["n1", "n2"]
