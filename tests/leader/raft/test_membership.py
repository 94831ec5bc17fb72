"""Changes of membership (dissertation §4): learners first, joint consensus, and removals."""

import pytest

from leader.raft import RaftSettings
from leader.raft.membership import CATCH_UP_ROUNDS_MAX, Configuration, MembershipChange, Tally
from replication.errors import Indefinite, InvalidRequest, LeadershipLost, NotLeader, Overloaded
from replication.v1 import control_pb2, event_pb2, storage_pb2
from tests.support.harness.raft_cluster import (
    MS,
    Cluster,
    addressed_to,
    get,
    outside_partition,
    put,
)

SETTINGS = RaftSettings()


def add(node: str, learner: bool = False) -> control_pb2.CommandRequest:
    return control_pb2.CommandRequest(add_member=control_pb2.AddMember(node=node, learner=learner))


def remove(node: str) -> control_pb2.CommandRequest:
    return control_pb2.CommandRequest(remove_member=control_pb2.RemoveMember(node=node))


def replace(node: str, by: str) -> control_pb2.CommandRequest:
    return control_pb2.CommandRequest(replace_member=control_pb2.ReplaceMember(node=node, by=by))


def cluster_with_leader(
    size: int = 3, spares: int = 1, settings: RaftSettings = SETTINGS
) -> Cluster:
    cluster = Cluster(size, settings, spares=spares)
    cluster.elect("n1")
    cluster.heartbeat("n1")
    return cluster


def run_command(cluster: Cluster, request: control_pb2.CommandRequest, node: str = "n1") -> str:
    """Run a command and return the text of its response."""
    number = cluster.submit(node, request)
    for _ in range(20):
        if number in cluster.replies:
            break
        cluster.heartbeat(node)
    answer = cluster.replies[number]
    assert isinstance(answer, control_pb2.CommandResponse), answer
    return answer.words


def configuration(cluster: Cluster, node: str) -> Configuration:
    return cluster.cores[node].replica.configuration


def test_a_quorum_of_a_joint_configuration_is_a_majority_of_both() -> None:
    """Dissertation §4.3."""
    joint = Configuration(("a", "b", "c"), ("c", "d", "e"))
    assert joint.highest_value_reached_by_quorum({"a": 5, "b": 5, "c": 5}) == 0
    assert joint.highest_value_reached_by_quorum({"a": 5, "b": 5, "d": 3, "e": 3}) == 3
    assert joint.tally({"a": True, "b": True}) is Tally.PENDING
    assert joint.tally({"a": True, "b": True, "d": True, "e": True}) is Tally.WON
    assert joint.tally({"a": True, "b": True, "d": False, "e": False}) is Tally.LOST


def test_a_joiner_waits_until_it_is_added_and_then_votes() -> None:
    cluster = Cluster(3, spares=1)
    cluster.pass_time(10 * SETTINGS.election_timeout_max_ns)
    cluster.wake("n4")
    assert cluster.role("n4") == event_pb2.ROLE_LEARNER
    assert cluster.in_flight == []
    cluster.elect("n1")
    cluster.heartbeat("n1")
    cluster.answer("n1", put("k", b"v"))
    assert run_command(cluster, add("n4")) == "n4 is a voter"
    assert configuration(cluster, "n1") == Configuration(("n1", "n2", "n3", "n4"))
    cluster.heartbeat("n1")
    assert cluster.applied_state("n4") == cluster.applied_state("n1")
    assert cluster.role("n4") == event_pb2.ROLE_FOLLOWER
    cluster.elect("n4", drop=addressed_to("n1"))


def test_a_node_is_a_learner_before_it_joins_by_joint_consensus() -> None:
    cluster = cluster_with_leader()
    run_command(cluster, add("n4"))
    steps = [
        (list(event.voters), list(event.outgoing), list(event.learners))
        for event in (
            e.configuration_changed for e in cluster.events_of("configuration_changed", "n1")
        )
        if not event.committed
    ]
    old, new = ["n1", "n2", "n3"], ["n1", "n2", "n3", "n4"]
    assert steps == [(old, [], ["n4"]), (new, old, []), (new, [], [])]


def test_a_learner_is_a_replica_without_a_vote() -> None:
    cluster = cluster_with_leader(settings=RaftSettings(follower_reads=True))
    assert run_command(cluster, add("n4", learner=True)) == "n4 is a learner"
    cluster.answer("n1", put("k", b"v"))
    cluster.heartbeat("n1")
    cluster.heartbeat("n1")
    assert cluster.role("n4") == event_pb2.ROLE_LEARNER
    read = cluster.answer("n4", get("k"))
    assert isinstance(read, storage_pb2.GetResponse)
    assert read.versions[0].value == b"v"
    number = cluster.submit("n1", put("k", b"w", sequence=2))
    cluster.settle(drop=addressed_to("n2", "n3"))
    assert number not in cluster.replies, "n1 and a learner are no majority"
    owners = [item.owners for item in cluster.cores["n4"].contents()]
    assert [list(nodes) for nodes in owners] == [["n1", "n2", "n3", "n4"]]


def test_a_learner_does_not_become_a_voter_before_it_has_caught_up() -> None:
    cluster = cluster_with_leader()
    number = cluster.submit("n1", add("n4"))
    for _ in range(5):
        cluster.heartbeat("n1", drop=addressed_to("n4"))
    assert configuration(cluster, "n1") == Configuration(("n1", "n2", "n3"), (), ("n4",))
    assert number not in cluster.replies
    for _ in range(4):
        cluster.heartbeat("n1")
    assert isinstance(cluster.replies[number], control_pb2.CommandResponse)


def test_catching_up_goes_in_rounds_and_ends_when_one_is_short_enough() -> None:
    """§4.2.1: a node that is always a long round behind is not let in."""
    change = MembershipChange(1, 0, "", Configuration(("a",)), "b")
    enough_ns = 100 * MS
    assert not change.caught_up(0, 50, 0, enough_ns)
    assert not change.caught_up(49, 60, 10, enough_ns)
    assert not change.caught_up(50, 60, 150 * MS, enough_ns), "that round took too long"
    assert change.caught_up(60, 70, 240 * MS, enough_ns)
    slow = MembershipChange(1, 0, "", Configuration(("a",)), "b")
    for number in range(CATCH_UP_ROUNDS_MAX + 1):
        assert not slow.caught_up(number * 10, number * 10 + 10, number * enough_ns, enough_ns)
    assert slow.has_exceeded_rounds


def test_a_configuration_is_in_force_once_it_is_in_the_log() -> None:
    """§4.1: also on a follower, and gone again when the entry is overwritten."""
    cluster = cluster_with_leader(5)
    cluster.submit("n1", remove("n5"))
    cluster.settle(drop=outside_partition("n1", "n2"))
    assert configuration(cluster, "n2").is_joint
    assert not configuration(cluster, "n3").is_joint
    cluster.elect(
        "n3", drop=lambda envelope: "n1" in (envelope.to, envelope.sender) or envelope.to == "n2"
    )
    cluster.answer(
        "n3", put("k", b"v"), drop=lambda envelope: "n1" in (envelope.to, envelope.sender)
    )
    for _ in range(3):
        cluster.heartbeat("n3")
    for node in cluster.members:
        assert configuration(cluster, node) == Configuration(cluster.members)
    assert isinstance(cluster.replies[1], LeadershipLost)


def test_a_joint_configuration_needs_both_majorities_to_elect_and_to_commit() -> None:
    cluster = cluster_with_leader(3)
    number = cluster.submit("n1", replace("n3", "n4"))
    for _ in range(2):
        cluster.heartbeat(
            "n1", drop=lambda envelope: bool(cluster.is_joint("n1")) and envelope.to != "n4"
        )
    assert configuration(cluster, "n1").is_joint
    cluster.heartbeat("n1", drop=addressed_to("n2", "n3"))
    assert number not in cluster.replies, "n1 and n4 are no majority of n1, n2, n3"
    for _ in range(3):
        cluster.heartbeat("n1", drop=addressed_to("n3"))
    assert isinstance(cluster.replies[number], control_pb2.CommandResponse)
    assert configuration(cluster, "n4") == Configuration(("n1", "n2", "n4"))


def test_a_new_leader_completes_the_change_that_it_finds() -> None:
    cluster = cluster_with_leader(3)
    cluster.submit("n1", replace("n3", "n4"))
    for _ in range(10):
        if configuration(cluster, "n2").is_joint:
            break
        cluster.pass_time(SETTINGS.heartbeat_ns)
        cluster.wake("n1")
        while cluster.in_flight and not configuration(cluster, "n2").is_joint:
            cluster.deliver()
    cluster.in_flight.clear()
    assert configuration(cluster, "n2").is_joint
    cluster.elect("n2", drop=lambda envelope: "n1" in (envelope.to, envelope.sender))
    for _ in range(4):
        cluster.heartbeat("n2", drop=lambda envelope: "n1" in (envelope.to, envelope.sender))
    assert configuration(cluster, "n2") == Configuration(("n1", "n2", "n4"))
    assert configuration(cluster, "n4") == Configuration(("n1", "n2", "n4"))


def test_a_removed_leader_leads_until_that_is_committed_and_then_hands_over() -> None:
    """§4.2.2: it counts majorities without itself."""
    cluster = cluster_with_leader(3)
    assert run_command(cluster, remove("n1")) == "n1 is no longer a member"
    for _ in range(3):
        cluster.settle()
    leaders = [node for node in ("n2", "n3") if cluster.role(node) == event_pb2.ROLE_LEADER]
    assert len(leaders) == 1, "without an election timeout"
    assert cluster.role("n1") == event_pb2.ROLE_LEARNER
    assert isinstance(cluster.answer(leaders[0], put("k", b"v")), storage_pb2.PutResponse)
    cluster.pass_time(3 * SETTINGS.election_timeout_max_ns)
    cluster.wake("n1")
    assert cluster.role("n1") == event_pb2.ROLE_LEARNER, "a removed node does not campaign"
    assert [cluster.cores[node].status().serving for node in ("n1", "n2", "n3")] == [0, 1, 1]


def test_a_removed_follower_does_not_serve_although_it_knows_a_leader() -> None:
    """It never learns of later changes, so an operator must not take the members from it."""
    cluster = cluster_with_leader(3)
    run_command(cluster, remove("n3"))
    status = cluster.cores["n3"].status()
    assert (status.leader, status.serving) == ("n1", False)


def test_a_removed_node_that_does_not_know_it_cannot_disturb() -> None:
    """§4.2.3: a node with a live leader grants no vote and ignores the candidate's term."""
    cluster = cluster_with_leader(4, settings=RaftSettings(pre_vote=False))
    number = cluster.submit("n1", remove("n4"))
    for _ in range(3):
        cluster.heartbeat("n1", drop=addressed_to("n4"))
    assert isinstance(cluster.replies[number], control_pb2.CommandResponse)
    for _ in range(5):
        for _ in range(12):
            cluster.heartbeat("n1")
        cluster.wake("n4")
        cluster.settle()
    assert cluster.term("n4") > 3
    assert (cluster.role("n1"), cluster.term("n1")) == (event_pb2.ROLE_LEADER, 1)


def test_one_change_at_a_time_and_not_before_the_leader_has_committed_in_its_term() -> None:
    """The published flaw of changes in a new term: what is committed is not known yet."""
    cluster = Cluster(3, spares=2)
    cluster.campaign("n1")
    cluster.settle(drop=lambda envelope: bool(envelope.message.append_entries.entries))
    assert cluster.role("n1") == event_pb2.ROLE_LEADER
    number = cluster.submit("n1", add("n4"))
    assert isinstance(cluster.replies[number], Overloaded)
    cluster.heartbeat("n1")
    cluster.heartbeat("n1")
    cluster.submit("n1", add("n4"))
    second = cluster.submit("n1", add("n5"))
    assert isinstance(cluster.replies[second], Overloaded)


@pytest.mark.parametrize(
    ("request_", "expected_text"),
    [
        (remove("n9"), "'n9' is not a member; the members are n1, n2, n3"),
        (replace("n1", "n2"), "n2 cannot replace n1"),
        (replace("n3", ""), "replace_member needs a replacement node"),
        (add(""), "add_member needs a node"),
        (add("n2", learner=True), "n2 is a voter; remove it before adding it as a learner"),
    ],
)
def test_an_invalid_change_is_rejected_with_the_reason(
    request_: control_pb2.CommandRequest, expected_text: str
) -> None:
    answer = cluster_with_leader().answer("n1", request_)
    assert isinstance(answer, InvalidRequest)
    assert expected_text in answer.message


def test_the_last_voter_stays() -> None:
    cluster = cluster_with_leader(1)
    answer = cluster.answer("n1", remove("n1"))
    assert isinstance(answer, InvalidRequest)


def test_a_change_that_times_out_is_indefinite_and_can_be_retried() -> None:
    cluster = cluster_with_leader()
    number = cluster.submit("n1", add("n4"), timeout_ns=200 * MS)
    for _ in range(6):
        cluster.heartbeat("n1", drop=addressed_to("n4"))
    assert isinstance(cluster.replies[number], Indefinite)
    assert run_command(cluster, add("n4")) == "n4 is a voter"


def test_a_repeated_replacement_succeeds_without_a_change() -> None:
    """The first answer may have been lost."""
    cluster = cluster_with_leader(3)
    for _ in range(2):
        assert run_command(cluster, replace("n3", "n4")) == "n4 has replaced n3"
    assert configuration(cluster, "n2") == Configuration(("n1", "n2", "n4"))


def test_the_configuration_survives_a_snapshot_and_a_restart() -> None:
    settings = RaftSettings(snapshot_entries=5, snapshot_trailing_entries=0)
    cluster = cluster_with_leader(3, settings=settings)
    run_command(cluster, replace("n3", "n4"))
    for number in range(1, 20):
        cluster.answer("n1", put(f"k{number}", b"v", sequence=number))
        cluster.heartbeat("n1")
    assert cluster.cores["n4"].replica.log.start_index > 4, "the entries of the change are gone"
    for node in ("n1", "n2", "n4"):
        cluster.start(node)
        assert configuration(cluster, node) == Configuration(("n1", "n2", "n4"))


def test_a_joiner_gets_the_configuration_with_the_snapshot() -> None:
    settings = RaftSettings(snapshot_entries=5, snapshot_trailing_entries=0)
    cluster = cluster_with_leader(3, spares=2, settings=settings)
    run_command(cluster, replace("n3", "n4"))
    for number in range(1, 20):
        cluster.answer("n1", put(f"k{number}", b"v", sequence=number))
        cluster.heartbeat("n1")
    run_command(cluster, add("n5", learner=True))
    for _ in range(4):
        cluster.heartbeat("n1")
    assert cluster.events_of("snapshot_installed", "n5")
    assert configuration(cluster, "n5") == Configuration(("n1", "n2", "n4"), (), ("n5",))


# Linearizable reads at followers (§6.4).


def follower_reads(size: int = 3) -> Cluster:
    return cluster_with_leader(size, settings=RaftSettings(follower_reads=True))


def test_a_follower_asks_for_an_index_and_answers_when_it_has_applied_it() -> None:
    cluster = follower_reads()
    cluster.answer("n1", put("k", b"v"), drop=addressed_to("n3"))
    number = cluster.submit("n3", get("k"))
    kinds = [envelope.kind for envelope in cluster.in_flight]
    assert kinds == ["read_index"]
    cluster.settle(drop=lambda envelope: envelope.to == "n3" and envelope.kind == "append_entries")
    assert number not in cluster.replies, "it knows the index and lacks the entry"
    cluster.heartbeat("n1")
    cluster.heartbeat("n1")
    answer = cluster.replies[number]
    assert isinstance(answer, storage_pb2.GetResponse)
    assert answer.versions[0].value == b"v"
    assert (answer.served.node, answer.served.log_index) == ("n3", 2)


def test_a_removed_node_redirects_a_read_that_it_could_never_answer() -> None:
    cluster = follower_reads()
    run_command(cluster, remove("n3"))
    cluster.answer("n1", put("k", b"v"))
    answer = cluster.answer("n3", get("k"))
    assert isinstance(answer, NotLeader)
    assert answer.leader == "n1"


def test_a_learner_that_hears_no_leader_redirects_reads() -> None:
    cluster = follower_reads()
    run_command(cluster, add("n4", learner=True))
    cluster.heartbeat("n1")
    for _ in range(1 + cluster.settings.election_timeout_max_ns // cluster.settings.heartbeat_ns):
        cluster.heartbeat("n1", drop=addressed_to("n4"))
    assert isinstance(cluster.answer("n4", get("k")), NotLeader)


def test_an_isolated_leader_gives_a_follower_no_read_index() -> None:
    cluster = follower_reads(5)
    number = cluster.submit("n2", get("k"))
    cluster.settle(drop=outside_partition("n1", "n2"))
    assert number not in cluster.replies


def test_waiting_reads_share_one_read_index_request_and_a_lost_one_is_resent() -> None:
    cluster = follower_reads()
    numbers = [cluster.submit("n2", get("k"), flush=False) for _ in range(3)]
    cluster.wake("n2")
    assert [envelope.kind for envelope in cluster.in_flight] == ["read_index"]
    cluster.in_flight.clear()
    cluster.pass_time(SETTINGS.heartbeat_ns)
    cluster.wake("n2")
    cluster.settle()
    assert all(
        isinstance(cluster.replies[request_id], storage_pb2.GetResponse) for request_id in numbers
    )


def test_a_read_index_response_from_before_a_restart_is_ignored() -> None:
    cluster = follower_reads()
    cluster.submit("n2", get("k"))
    while any(envelope.kind != "read_index_result" for envelope in cluster.in_flight):
        cluster.deliver(which=lambda envelope: envelope.kind != "read_index_result")
    (late,) = cluster.in_flight
    cluster.in_flight.clear()
    cluster.start("n2")
    cluster.heartbeat("n1")
    number = cluster.submit("n2", get("k"))
    cluster.receive("n2", "n1", late.message)
    assert number not in cluster.replies


@pytest.mark.parametrize(
    ("priority", "extra_ranges"),
    [("n3", [0, 0, 0, 0]), ("n3, n1", [0, 1, 0, 1]), ("n3, n1, n4", [0, 2, 0, 1])],
)
def test_only_successors_lengthen_the_election_timeouts_of_later_nodes(
    priority: str, extra_ranges: list[int]
) -> None:
    cluster = Cluster(4, RaftSettings(priority=priority))
    for core, extra in zip(cluster.cores.values(), extra_ranges, strict=True):
        for _ in range(20):
            core._restart_election_timer()
            assert 300 * MS <= core._election_timeout_ns - extra * 300 * MS < 600 * MS


def test_the_preferred_node_campaigns_first_in_a_new_cluster() -> None:
    cluster = Cluster(3, RaftSettings(priority="n3, n1"))
    due = {node: core._election_due_ns for node, core in cluster.cores.items()}
    assert due["n3"] < due["n1"] < due["n2"]
