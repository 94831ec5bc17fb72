"""With ``replay_delay``, local reads see uncommitted entries, and no other read does."""

from leader.raft import RaftSettings
from replication.v1 import storage_pb2
from tests.support.harness import primary_backup_cluster
from tests.support.harness.raft_cluster import (
    MS,
    Cluster,
    addressed_to,
    compare_and_set,
    get,
    outside_partition,
    put,
    update,
)


def value_of(response):
    return response.versions[0].value if response.versions else None


def local_value(cluster, node):
    return value_of(cluster.replies[cluster.submit(node, get("k", local=True), flush=False)])


def cluster_with_old_value(size, delay_ns=0):
    cluster = Cluster(size, RaftSettings(replay_delay_ns=delay_ns))
    cluster.elect("n1")
    cluster.answer("n1", put("k", b"1"))
    cluster.heartbeat("n1")
    return cluster


def test_a_follower_shows_an_entry_after_the_delay_without_learning_of_its_commit():
    cluster = cluster_with_old_value(3, delay_ns=2 * MS)
    cluster.pass_time(2 * MS)
    cluster.answer("n1", put("k", b"2", sequence=2))
    assert local_value(cluster, "n2") == b"1"
    cluster.pass_time(2 * MS)
    assert local_value(cluster, "n2") == b"2"
    assert cluster.applied_state("n2")["k"].value == b"1"


def test_a_minority_shows_a_write_to_local_reads_until_it_is_rolled_back():
    cluster = cluster_with_old_value(5)
    minority = outside_partition("n1", "n2")
    cluster.submit("n1", put("k", b"2", sequence=2))
    linearizable = cluster.submit("n1", get("k"))
    cluster.settle(minority)
    assert [local_value(cluster, node) for node in ("n1", "n2", "n3")] == [b"2", b"2", b"1"]
    assert linearizable not in cluster.replies
    cluster.elect("n3", outside_partition("n3", "n4", "n5"))
    cluster.heartbeat("n3")
    assert [local_value(cluster, node) for node in ("n1", "n2")] == [b"1", b"1"]


def test_a_leader_hides_an_entry_that_it_could_still_refuse():
    cluster = cluster_with_old_value(3)
    cluster.submit("n1", put("k", b"2", sequence=2), flush=False)
    assert local_value(cluster, "n1") == b"1"


def test_an_uncommitted_entry_shows_only_the_effect_that_its_commit_will_have():
    cluster = Cluster(3, RaftSettings(replay_delay_ns=0))
    cluster.elect("n1")
    increment = update("k", storage_pb2.UPDATE_INCREMENT, b"5")
    cluster.answer("n1", increment)
    for request, value in (
        (increment, b"5"),  # a retry
        (compare_and_set("k", b"4", b"6", client="other"), b"5"),
        (compare_and_set("k", b"5", b"7", client="third"), b"7"),
    ):
        cluster.submit("n1", request)
        cluster.settle(addressed_to("n1"))
        assert local_value(cluster, "n1") == local_value(cluster, "n2") == value


def test_a_standby_shows_a_write_that_its_primary_hides_until_enough_standbys_have_it():
    cluster = primary_backup_cluster.Cluster(5, replay_delay_ns=0)
    primary = cluster.primary()
    standby = cluster.others(primary)[0]
    cluster.isolate(primary, standby)
    assert cluster.result(primary, put("k", b"1")) is None
    values = [value_of(cluster.result(node, get("k", local=True))) for node in (primary, standby)]
    assert values == [None, b"1"]
    cluster.successor(primary)
    cluster.heal()
    cluster.run(500)
    assert value_of(cluster.result(standby, get("k", local=True))) is None
