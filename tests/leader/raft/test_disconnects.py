"""With ``elect_on_disconnect``, a closed connection starts an election, as in ZooKeeper."""

from dataclasses import replace

import pytest

from leader.raft import DefaultRead, RaftSettings
from leader.raft.disconnects import FIRST_WAIT_NS, DisconnectAwareCore
from replication.errors import InvalidRequest
from replication.running.client.command import transfer_leadership_request
from replication.v1 import event_pb2
from tests.support.harness.raft_cluster import MS, SECOND, Cluster, addressed_to

SETTINGS = RaftSettings(
    heartbeat_ns=SECOND,
    election_timeout_min_ns=10 * SECOND,
    election_timeout_max_ns=11 * SECOND,
    elect_on_disconnect=True,
)
FOLLOWERS = ("n2", "n3")


def led_by_n1() -> Cluster:
    cluster = Cluster(3, SETTINGS, DisconnectAwareCore)
    cluster.elect("n1")
    return cluster


def report(cluster: Cluster, nodes: tuple[str, ...], peer: str, *, is_open: bool) -> None:
    for node in nodes:
        cluster.cores[node].on_connection_changed(peer, is_open)


def successors_after(cluster: Cluster, duration_ns: int, drop=addressed_to("n1")) -> list[str]:  # noqa: B008
    """Run the followers' timers without n1, and return those of them that then lead."""
    for _ in range(duration_ns // (10 * MS)):
        cluster.pass_time(10 * MS)
        for node in FOLLOWERS:
            if cluster.cores[node].wake_at() <= cluster.now_ns:
                cluster.wake(node)
        cluster.settle(drop)
    return [node for node in FOLLOWERS if cluster.role(node) == event_pb2.ROLE_LEADER]


@pytest.mark.parametrize(("closed", "successors"), [("n1", 1), ("n3", 0)])
def test_only_the_leaders_connection_starts_an_election(closed: str, successors: int) -> None:
    cluster = led_by_n1()
    report(cluster, FOLLOWERS, closed, is_open=False)
    assert len(successors_after(cluster, 3 * FIRST_WAIT_NS)) == successors


def test_a_leader_that_restarts_at_once_is_replaced_too() -> None:
    cluster = led_by_n1()
    report(cluster, FOLLOWERS, "n1", is_open=False)
    report(cluster, FOLLOWERS, "n1", is_open=True)
    assert len(successors_after(cluster, 3 * FIRST_WAIT_NS)) == 1


def test_a_late_message_of_the_crashed_leader_does_not_delay_the_election() -> None:
    cluster = led_by_n1()
    report(cluster, FOLLOWERS, "n1", is_open=False)
    cluster.heartbeat("n1", drop=addressed_to("n1"))
    assert len(successors_after(cluster, 3 * FIRST_WAIT_NS)) == 1


def test_a_failed_election_is_repeated_long_before_the_election_timeout() -> None:
    cluster = led_by_n1()
    report(cluster, FOLLOWERS, "n1", is_open=False)
    assert successors_after(cluster, 2 * FIRST_WAIT_NS + 10 * MS, drop=lambda _: True) == []
    assert len(successors_after(cluster, 4 * FIRST_WAIT_NS + 10 * MS)) == 1


def test_simultaneous_candidates_do_not_split_the_vote() -> None:
    cluster = led_by_n1()
    report(cluster, FOLLOWERS, "n1", is_open=False)
    for _ in range(2):  # they notice the closed connection, and then both time out
        for node in FOLLOWERS:
            cluster.wake(node)
        cluster.pass_time(2 * FIRST_WAIT_NS)
    cluster.settle(addressed_to("n1"))
    assert (cluster.role("n3"), cluster.term("n3")) == (event_pb2.ROLE_LEADER, 2)


def test_one_followers_closed_connection_does_not_depose_a_healthy_leader() -> None:
    cluster = led_by_n1()
    report(cluster, ("n2",), "n1", is_open=False)
    assert successors_after(cluster, SECOND, drop=lambda _: False) == []
    assert cluster.role("n1") == event_pb2.ROLE_LEADER


def test_a_new_leader_gets_the_usual_election_timeout() -> None:
    cluster = led_by_n1()
    report(cluster, FOLLOWERS, "n1", is_open=False)
    (leader,) = successors_after(cluster, 3 * FIRST_WAIT_NS)
    (follower,) = {*FOLLOWERS} - {leader}
    assert cluster.cores[follower].wake_at() > cluster.now_ns + 9 * SECOND


def test_restarted_nodes_elect_a_leader_without_waiting_for_the_timeout() -> None:
    cluster = led_by_n1()
    for node in FOLLOWERS:
        cluster.start(node)
    assert len(successors_after(cluster, 3 * FIRST_WAIT_NS)) == 1


def test_a_leader_has_no_lease_because_its_followers_may_vote_at_any_time() -> None:
    cluster = led_by_n1()
    cluster.heartbeat("n1")
    assert cluster.cores["n1"].leader.lease.invalid_reason() is not None
    assert len([*replace(SETTINGS, default_read=DefaultRead.LEASE).problems(3)]) == 1


def test_a_leader_does_not_hand_over() -> None:
    assert isinstance(led_by_n1().answer("n1", transfer_leadership_request(None)), InvalidRequest)
    assert "transfer" in SETTINGS.refusals()
