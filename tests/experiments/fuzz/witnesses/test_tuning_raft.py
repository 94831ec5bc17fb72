"""Witnesses of the bugs in ``tuning-raft.toml``. The last statement of each checks a guarantee."""

from dataclasses import replace

from leader.raft import RaftSettings
from leader.v1 import raft_pb2
from replication.errors import OperationError
from replication.protocol import NodeId, Persist
from replication.running.client.command import (
    add_member_request,
    replace_member_request,
    transfer_leadership_request,
)
from replication.v1 import event_pb2, storage_pb2
from tests.support.harness.raft_cluster import (
    Cluster,
    Envelope,
    Rule,
    addressed_to,
    get,
    outside_partition,
    put,
)

FREQUENT_SNAPSHOTS = RaftSettings(snapshot_entries=1, snapshot_trailing_entries=0)
WITHOUT_N1 = outside_partition("n2", "n3")
WITHOUT_N3 = outside_partition("n1", "n2")


def cluster_led_by_n1(settings: RaftSettings | None = None, spares: int = 0) -> Cluster:
    cluster = Cluster(3, settings, spares=spares)
    cluster.elect("n1")
    cluster.heartbeat("n1")
    return cluster


def is_vote(envelope: Envelope) -> bool:
    return envelope.kind in ("request_vote", "request_vote_result")


def has_entries(envelope: Envelope) -> bool:
    return bool(envelope.message.append_entries.entries)


def win_election(cluster: Cluster, node: NodeId, voter: NodeId) -> None:
    """Elect ``node`` with the vote of ``voter``, and lose all other messages."""
    outside = outside_partition(node, voter)
    for _ in range(4):  # it may have to step down and learn the current term first
        cluster.campaign(node)
        cluster.settle(lambda envelope: outside(envelope) or not is_vote(envelope))
        if cluster.role(node) == event_pb2.ROLE_LEADER:
            return
    raise AssertionError(f"{node} did not win")


def heartbeats(cluster: Cluster, leader: NodeId, drop: Rule = lambda _: False) -> None:
    for _ in range(4):
        cluster.heartbeat(leader, drop)


def write(cluster: Cluster, node: NodeId, body: storage_pb2.PutRequest, drop: Rule) -> None:
    assert isinstance(cluster.answer(node, body, drop), storage_pb2.PutResponse)


def values(result: object) -> list[bytes] | None:
    """Return the values of a read; None if it failed or has no reply."""
    if isinstance(result, storage_pb2.GetResponse):
        return [version.value for version in result.versions]
    return None


# Election Safety.


def two_candidates() -> Cluster:
    """Return a cluster in which n1 and n3 stand in term 1; their vote requests are in flight."""
    cluster = Cluster()
    for node in ("n1", "n3"):
        cluster.campaign(node)
    for _ in range(2):
        cluster.deliver(lambda envelope: "n2" in (envelope.sender, envelope.to))
    assert [cluster.term(node) for node in cluster.names] == [1, 0, 1]
    return cluster


def exchange_votes(cluster: Cluster, candidate: NodeId) -> None:
    """Deliver the request of ``candidate`` to n2, and the response."""
    for _ in range(2):
        cluster.deliver(
            lambda envelope: (
                is_vote(envelope) and {envelope.sender, envelope.to} == {candidate, "n2"}
            )
        )


def leaders_of_term(cluster: Cluster, term: int) -> set[NodeId]:
    return {
        node
        for node, event in cluster.events_with_nodes("role_changed")
        if (event.role_changed.role, event.role_changed.term) == (event_pb2.ROLE_LEADER, term)
    }


def test_a_term_has_one_leader_when_a_voter_restarts() -> None:
    cluster = two_candidates()
    exchange_votes(cluster, "n1")
    cluster.start("n2")
    cluster.pass_time(cluster.settings.election_timeout_min_ns)
    exchange_votes(cluster, "n3")
    assert leaders_of_term(cluster, 1) == {"n1"}


def test_a_term_has_one_leader_when_a_voter_hears_the_winner() -> None:
    cluster = two_candidates()
    exchange_votes(cluster, "n1")
    cluster.pass_time(cluster.settings.heartbeat_ns)
    cluster.wake("n1")
    cluster.deliver(lambda envelope: (envelope.sender, envelope.to) == ("n1", "n2"), has_entries)
    cluster.pass_time(cluster.settings.election_timeout_min_ns)
    exchange_votes(cluster, "n3")
    assert leaders_of_term(cluster, 1) == {"n1"}


def test_a_term_has_one_leader_when_a_pre_vote_is_late() -> None:
    cluster = Cluster()
    cluster.campaign("n1")
    cluster.deliver()  # n2 and n3 grant their pre-votes
    cluster.deliver(lambda envelope: envelope.sender == "n2")
    [late] = [envelope for envelope in cluster.in_flight if envelope.sender == "n3"]
    cluster.in_flight.clear()
    cluster.elect("n2", WITHOUT_N1)
    cluster.receive("n1", "n3", late.message)
    assert leaders_of_term(cluster, 1) == {"n2"}


# The log.


def test_a_committed_entry_is_on_every_later_leader() -> None:
    """Figure 8 of the Raft paper, with three nodes."""
    cluster = cluster_led_by_n1(RaftSettings(append_entries_max=1))
    cluster.submit("n1", put("k", b"1"))
    cluster.in_flight.clear()
    win_election(cluster, "n3", "n2")
    win_election(cluster, "n1", "n2")

    def has_noop(envelope: Envelope) -> bool:
        entries = map(raft_pb2.Entry.FromString, envelope.message.append_entries.entries)
        return any(entry.term == 3 for entry in entries)

    heartbeats(cluster, "n1", lambda envelope: WITHOUT_N3(envelope) or has_noop(envelope))
    assert cluster.log_terms("n2") == [1, 1]
    win_election(cluster, "n3", "n2")
    committed = cluster.cores["n1"].status().commit_index
    assert cluster.log("n3")[:committed] == cluster.log("n1")[:committed]


def test_an_acknowledged_write_survives_a_duplicate_append() -> None:
    cluster = cluster_led_by_n1()
    cluster.submit("n1", put("k", b"1"))
    [first] = [envelope for envelope in cluster.in_flight if envelope.to == "n2"]
    write(cluster, "n1", put("k", b"2", sequence=2), WITHOUT_N3)
    cluster.receive("n2", "n1", first.message)
    cluster.elect("n2", WITHOUT_N1)
    assert values(cluster.answer("n2", get("k"), WITHOUT_N1)) == [b"2"]


def test_an_acknowledged_write_survives_a_crash_before_the_sync() -> None:
    cluster = cluster_led_by_n1()
    request_id = cluster.submit("n1", put("k", b"1"))
    [append] = [envelope for envelope in cluster.in_flight if envelope.to == "n2"]
    cluster.in_flight.clear()
    for effect in cluster.cores["n2"].receive(cluster.now, "n1", append.message):
        if isinstance(effect, Persist):
            break  # n2 crashes
        cluster.receive("n1", "n2", effect.message)
    cluster.start("n2")
    acknowledged = request_id in cluster.replies
    cluster.elect("n2", WITHOUT_N1)
    assert not acknowledged or values(cluster.answer("n2", get("k"), WITHOUT_N1)) == [b"1"]


def test_nodes_at_the_same_index_have_the_same_state() -> None:
    cluster = cluster_led_by_n1()
    cluster.submit("n1", put("k", b"never committed"))
    cluster.in_flight.clear()
    cluster.elect("n2", WITHOUT_N1)
    cluster.heartbeat("n2", has_entries)
    old, new = (cluster.cores[node].status().applied_index for node in ("n1", "n2"))
    assert old < new or cluster.applied_state("n1") == cluster.applied_state("n2")


def test_both_sides_of_a_partition_do_not_commit_after_an_abandoned_change() -> None:
    cluster = cluster_led_by_n1(spares=1)
    add_learner = add_member_request("n4")
    add_learner.add_member.learner = True
    cluster.submit("n1", add_learner)
    heartbeats(cluster, "n1")
    # Only n1 gets the joint configuration. n2 overwrites it, and then n1 leads again.
    cluster.submit("n1", replace_member_request("n3", "n4"))
    heartbeats(cluster, "n1", has_entries)
    assert cluster.is_joint("n1")
    cluster.elect("n2", WITHOUT_N1)
    heartbeats(cluster, "n2")
    win_election(cluster, "n1", "n2")

    def reconfigures_old_voter(envelope: Envelope) -> bool:
        entries = map(raft_pb2.Entry.FromString, envelope.message.append_entries.entries)
        return envelope.to != "n4" and any(entry.HasField("configuration") for entry in entries)

    heartbeats(cluster, "n1", reconfigures_old_voter)
    request_id = cluster.submit("n1", put("k", b"1"))
    heartbeats(cluster, "n1", outside_partition("n1", "n4"))
    acknowledged = isinstance(cluster.replies.get(request_id), storage_pb2.PutResponse)
    cluster.elect("n2", WITHOUT_N1)
    assert not acknowledged or values(cluster.answer("n2", get("k"), WITHOUT_N1)) == [b"1"]


# Reads.


def test_a_new_leader_reads_the_last_acknowledged_write() -> None:
    cluster = cluster_led_by_n1()
    write(cluster, "n1", put("k", b"1"), WITHOUT_N3)
    win_election(cluster, "n2", "n3")
    request_id = cluster.submit("n2", get("k"))
    heartbeats(cluster, "n2", WITHOUT_N1)
    assert values(cluster.replies[request_id]) == [b"1"]


def test_a_paused_leader_serves_no_stale_read() -> None:
    cluster = cluster_led_by_n1()
    cluster.pass_time(cluster.settings.heartbeat_ns)
    cluster.wake("n1")
    cluster.deliver()
    (first, second), cluster.in_flight = cluster.in_flight, []  # they wait while n1 is paused
    cluster.elect("n2", WITHOUT_N1)
    write(cluster, "n2", put("k", b"1"), WITHOUT_N1)
    cluster.receive("n1", first.sender, first.message)
    request_id = cluster.submit("n1", get("k"))
    cluster.receive("n1", second.sender, second.message)
    assert values(cluster.replies.get(request_id)) in (None, [b"1"])


def test_a_lease_read_is_not_stale_after_a_transfer() -> None:
    cluster = cluster_led_by_n1()
    cluster.submit("n1", transfer_leadership_request("n2"))
    cluster.settle(addressed_to("n1"))
    write(cluster, "n2", put("k", b"1"), WITHOUT_N1)
    read = storage_pb2.GetRequest(key="k", consistency=storage_pb2.CONSISTENCY_LEASE)
    assert values(cluster.replies.get(cluster.submit("n1", read))) in (None, [b"1"])


# Snapshots.


def test_a_retry_after_a_restore_does_not_undo_a_later_write() -> None:
    cluster = Cluster(1, FREQUENT_SNAPSHOTS)
    cluster.elect("n1")
    retried = put("k", b"1", client="a")
    for body in (retried, put("k", b"2", client="b")):
        assert not isinstance(cluster.answer("n1", body), OperationError)
    heartbeats(cluster, "n1")
    heartbeats(cluster, "n1")
    assert cluster.cores["n1"].replica.snapshots.index == 3
    cluster.start("n1")
    cluster.elect("n1")
    cluster.answer("n1", retried)
    assert values(cluster.answer("n1", get("k"))) == [b"2"]


def test_a_follower_catches_up_after_it_lost_snapshot_chunks() -> None:
    cluster = cluster_led_by_n1(replace(FREQUENT_SNAPSHOTS, snapshot_entries=3))
    for _ in range(12):  # an election timeout, after which no entries are kept for n3
        cluster.heartbeat("n1", WITHOUT_N3)
    for sequence in (1, 2):
        write(cluster, "n1", put("k", b"%d" % sequence, sequence=sequence), WITHOUT_N3)
    heartbeats(cluster, "n1", WITHOUT_N3)
    heartbeats(cluster, "n1", lambda envelope: envelope.message.install_snapshot.HasField("data"))
    for _ in range(40):
        cluster.heartbeat("n1")
    assert cluster.applied_state("n3") == cluster.applied_state("n1")


def test_a_follower_read_is_fresh_after_a_restart() -> None:
    cluster = cluster_led_by_n1(RaftSettings(follower_reads=True))
    cluster.submit("n3", get("k"))
    while cluster.deliver(lambda envelope: envelope.kind != "read_index_result"):
        pass
    [late], cluster.in_flight = cluster.in_flight, []
    cluster.start("n3")
    cluster.heartbeat("n1")
    cluster.answer("n1", put("k", b"1"), WITHOUT_N3)
    number = cluster.submit("n3", get("k"))
    cluster.receive("n3", "n1", late.message)
    heartbeats(cluster, "n1")
    assert [version.value for version in cluster.replies[number].versions] == [b"1"]


def test_a_set_is_empty_after_the_removal_of_its_only_element() -> None:
    cluster = cluster_led_by_n1()
    for sequence, update in enumerate((storage_pb2.UPDATE_ADD, storage_pb2.UPDATE_REMOVE), 1):
        request = put("k", b"milk", sequence=sequence)
        request.update = update
        cluster.answer("n1", request)
    versions = cluster.answer("n1", get("k")).versions
    assert [version.value for version in versions if not version.tombstone] == []
