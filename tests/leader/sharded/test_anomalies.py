"""Anomalies of range splits and sleeping ranges, each with and without its safeguard.

Each has occurred in CockroachDB or TiKV, whose issues are cited. ``planted_sharded`` has the cores
without the safeguards.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

import pytest

from leader.sharded import DefaultRead, ShardedCore, ShardedSettings
from leader.sharded.peers import FailureDetector
from leader.v1 import raft_pb2, sharded_pb2
from replication.errors import CorruptStore, NotLeader
from replication.history import OperationKind, Phase
from replication.plan.model import PlannedClient, PlannedOperation, Route
from replication.protocol import Family
from replication.running.client.attempts import Attempt, Wait
from replication.running.client.leader_cache import LeaderCache, RangeLeader
from replication.running.client.retries import Call
from replication.running.client.routing import Topology
from replication.running.client.session import Session
from replication.v1 import storage_pb2
from tests.support.faulty.planted_sharded import (
    AppliesSplitsLate,
    ChecksTooEarly,
    ForgetsVotes,
    OverwritesNewer,
    PinsLeaseToOneNode,
    ReadsFromOldRange,
    WritesHalfASplit,
)
from tests.support.harness.raft_cluster import MS, SECOND, get
from tests.support.harness.sharded_cluster import NO_MAINTENANCE, ShardedCluster, read_result


def cluster_with_leader(
    core_type: type[ShardedCore], settings: ShardedSettings = NO_MAINTENANCE
) -> ShardedCluster:
    """Return three nodes of which n1 leads, with q=1."""
    cluster = ShardedCluster(settings, core_type=core_type)
    cluster.elect("n1")
    cluster.write("n1", "q", b"1", 1)
    cluster.heartbeat("n1")
    return cluster


def split_without_n3(cluster: ShardedCluster, kinds: Sequence[str]) -> None:
    """Split at m. n3 receives only messages of these kinds, and only for the new range."""
    cluster.message_filter = lambda node, envelope: (
        node != "n3" or (envelope.group == "m" and envelope.message.WhichOneof("kind") in kinds)
    )
    cluster.split_range("n1", "m")
    cluster.settle()
    assert cluster.leaders_of("m") == ["n1"]


@pytest.mark.parametrize(("core_type", "twice"), [(ShardedCore, False), (ForgetsVotes, True)])
def test_m1_a_vote_in_a_new_group_outlives_a_late_split(
    core_type: type[ShardedCore], twice: bool
) -> None:
    """CockroachDB issues 7600 and 16749: a double vote can elect two leaders."""
    cluster = cluster_with_leader(core_type)
    split_without_n3(cluster, ["request_vote"])
    term = cluster.group("n3", "m").core.replica.term
    assert cluster.group("n3", "m").core.replica.vote == "n1"
    cluster.message_filter = lambda node, envelope: envelope.group == ""
    cluster.heartbeat("n1")
    assert cluster.group("n3", "m").keys is not None, "n3 has applied the split"
    cluster.message_filter = lambda *_: True
    cluster.pass_time(SECOND)  # n3 no longer withholds its vote
    request = raft_pb2.RequestVote(campaign_term=term, last_log_index=99, last_log_term=term)
    message = sharded_pb2.ShardedMessage(life=1)
    message.groups.add(group="m", message=raft_pb2.RaftMessage(term=term, request_vote=request))
    cluster.receive("n3", "n2", message)
    assert (cluster.group("n3", "m").core.replica.vote == "n2") is twice


@pytest.mark.parametrize(("core_type", "value"), [(ShardedCore, b"2"), (OverwritesNewer, b"1")])
def test_m2_a_late_split_does_not_overwrite_newer_snapshot_state(
    core_type: type[ShardedCore], value: bytes
) -> None:
    """TiKV issue 529, CockroachDB pull request 2944."""
    cluster = cluster_with_leader(core_type)
    split_without_n3(cluster, ["request_vote", "append_entries", "install_snapshot"])
    cluster.write("n1", "q", b"2", 2)
    cluster.heartbeat("n1")
    assert cluster.read("n3", "q", local=True) == [b"2"]
    cluster.message_filter = lambda node, envelope: envelope.group == ""
    cluster.heartbeat("n1")  # n3 applies the split
    assert cluster.read("n3", "q", local=True) == [value]


@pytest.mark.parametrize(("core_type", "atomic"), [(ShardedCore, True), (WritesHalfASplit, False)])
def test_m3_a_split_is_persisted_atomically(core_type: type[ShardedCore], atomic: bool) -> None:
    """CockroachDB pull request 20939: a crash between the two writes leaves half of it."""
    cluster = cluster_with_leader(
        core_type, replace(NO_MAINTENANCE, snapshot_entries=1, snapshot_trailing_entries=0)
    )
    cluster.split_range("n1", "m")
    cluster.write("n1", "a", b"1", 2)
    cluster.run(SECOND)  # a snapshot of the smaller range takes the place of the log
    if atomic:
        cluster.start("n1")
        assert cluster.read("n1", "q", local=True) == [b"1"]
    else:
        with pytest.raises(CorruptStore):
            cluster.start("n1")


@pytest.mark.parametrize(("core_type", "value"), [(ShardedCore, [b"2"]), (ReadsFromOldRange, [])])
def test_m4_the_old_range_does_not_serve_a_key_that_was_split_off(
    core_type: type[ShardedCore], value: list[bytes]
) -> None:
    """TiKV looks at the epoch of a request first: ``util.rs``, check_region_epoch."""
    cluster = cluster_with_leader(core_type)
    cluster.write("n1", "q", b"2", 2)
    cluster.split_range("n1", "m")
    cluster.run(100 * MS)
    assert cluster.read("n1", "q") == value


@pytest.mark.parametrize(("core_type", "lost"), [(ShardedCore, False), (ChecksTooEarly, True)])
def test_m5_a_write_logged_after_a_split_is_not_applied_to_the_old_range(
    core_type: type[ShardedCore], lost: bool
) -> None:
    """TiKV checks again when it applies: ``apply.rs``, exec_raft_cmd."""
    cluster = cluster_with_leader(core_type)
    leader = cluster.group("n1").core.leader
    assert leader is not None
    leader.append_extension(sharded_pb2.RangeCommand(at="m").SerializeToString())
    refused = isinstance(cluster.write("n1", "q", b"2", 2), NotLeader)
    assert refused is not lost
    assert cluster.read("n1", "q") == [b"1"]


class LatestHintOnly(LeaderCache):
    """Applies the most recent leader hint to all keys."""

    def range_starting_at(self, first_key: str) -> RangeLeader:
        return super().range_starting_at("")


def contacted_nodes(session: Session, answers: Callable[[str], NotLeader]) -> list[str]:
    """Return the nodes that the client contacts for q within 100 ms; a response takes 1 ms."""
    now_ns, nodes = 0, []
    operation = PlannedOperation("c1", 1, None, OperationKind.GET, "q")
    step = session.begin(0, operation, index=1, phase=Phase.LOAD)
    while now_ns < 100 * MS:
        if isinstance(step, Wait):
            now_ns = step.until_ns
            step = session.resume(now_ns)
        assert isinstance(step, Attempt)
        nodes.append(step.node)
        now_ns += MS
        step = session.on_result(now_ns, answers(step.node))
    return nodes


@pytest.mark.parametrize(("leads", "node"), [(LeaderCache(), "n3"), (LatestHintOnly(), "n2")])
def test_m6_a_client_does_not_replace_a_newer_range_by_an_older(
    leads: LeaderCache, node: str
) -> None:
    """TiKV issue 3868 is of this kind."""
    leads.range_starting_at("m").node = "n3"
    leads.range_starting_at("").node = "n2"  # a delayed hint from before the split
    assert leads.range_containing("q").node == node


@pytest.mark.parametrize(("backs_off", "most"), [(True, 20), (False, 100)])
def test_m7_a_client_backs_off_in_a_redirect_loop(
    backs_off: bool, most: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """CockroachDB counts and backs off: ``dist_sender.go``."""
    if not backs_off:
        monkeypatch.setattr(
            Call,
            "_on_redirect",
            lambda call, now_ns, hint: call._start_attempt(now_ns, hint.leader),
        )
    home = PlannedClient("c1", "n1", Route.FOLLOW)
    session = Session(home, Topology(Family.LEADER, ("n1", "n2")), SECOND)
    nodes = contacted_nodes(session, lambda node: NotLeader("n2" if node == "n1" else "n1", 1))
    assert most / 2 < len(nodes) <= most


@pytest.mark.parametrize("noticed", [True, False])
def test_m8_the_crashed_leader_of_a_sleeping_range_is_replaced_without_a_request(
    noticed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """TiKV issue 14547; in CockroachDB the liveness of nodes wakes their ranges."""
    if not noticed:
        monkeypatch.setattr(
            FailureDetector, FailureDetector.detect_failures.__name__, lambda *_: []
        )
    cluster = cluster_with_leader(ShardedCore, replace(NO_MAINTENANCE, sleep_after_ns=100 * MS))
    cluster.run(SECOND)
    assert all(cluster.group(node).is_asleep for node in cluster.names)
    cluster.run(2 * SECOND, without=frozenset(("n1",)))
    leaders = [member for member in cluster.leaders_of() if member != "n1"]
    assert bool(leaders) is noticed


@pytest.mark.parametrize("pre_vote", [True, False])
def test_m9_a_follower_that_misses_the_sleep_notice_does_not_depose_the_leader(
    pre_vote: bool,
) -> None:
    """CockroachDB issue 9372. With pre-votes the leader is woken, and the term does not change."""
    settings = replace(
        NO_MAINTENANCE, sleep_after_ns=100 * MS, pre_vote=pre_vote, check_quorum=pre_vote
    )
    cluster = cluster_with_leader(ShardedCore, settings)
    term = cluster.term("n1")
    for _ in range(10):
        cluster.heartbeat(
            "n1", lambda envelope: envelope.to == "n3" and bool(envelope.message.sleeps)
        )
    assert cluster.group("n1").is_asleep
    assert not cluster.group("n3").is_asleep
    cluster.run(2 * SECOND)
    assert (cluster.term("n1") == term) is pre_vote


@pytest.mark.long
@pytest.mark.parametrize(("core_type", "stuck"), [(ShardedCore, False), (PinsLeaseToOneNode, True)])
@pytest.mark.parametrize("partitioned", [False, True])
def test_m10_the_leader_of_a_range_can_serve_it(
    core_type: type[ShardedCore], stuck: bool, partitioned: bool
) -> None:
    """CockroachDB's documentation, Replication Layer: a lease apart from leadership can be stuck.

    n1 had the lease and led. Now another leads, and the link between the two is down.
    """
    cluster = cluster_with_leader(core_type, replace(NO_MAINTENANCE, follower_reads=True))
    cluster.run(2 * SECOND, without=frozenset(("n1",)))
    cluster.run(SECOND)
    [leader] = cluster.leaders_of()
    assert leader != "n1"
    numbers = [cluster.submit(node, get("q"), timeout_ns=SECOND) for node in cluster.names]
    cluster.settle(
        lambda envelope: partitioned and {envelope.sender, envelope.to} == {"n1", leader}
    )
    answered = [
        request_id
        for request_id in numbers
        if isinstance(cluster.replies.get(request_id), storage_pb2.GetResponse)
    ]
    assert (not answered) is (stuck and partitioned)


@pytest.mark.parametrize(("core_type", "stale"), [(ShardedCore, False), (AppliesSplitsLate, True)])
def test_m11_the_lease_of_a_range_does_not_cover_keys_that_were_split_off(
    core_type: type[ShardedCore], stale: bool
) -> None:
    """TiKV: ``peer.rs``, should_renew_lease. Here a leader applies what it commits in one call."""
    cluster = ShardedCluster(replace(NO_MAINTENANCE, default_read=DefaultRead.LEASE))
    cluster.core_type = core_type  # type: ignore[assignment]
    cluster.start("n1")
    cluster.elect("n1")
    cluster.write("n1", "q", b"1", 1)
    cluster.message_filter = lambda node, envelope: node != "n1" or envelope.group == ""
    cluster.split_range("n1", "m")
    cluster.run(SECOND)
    [other] = cluster.leaders_of("m")
    cluster.write(other, "q", b"2", 2)
    read = cluster.answer("n1", storage_pb2.GetRequest(key="q"))
    assert (read_result(read) == [b"1"]) is stale
