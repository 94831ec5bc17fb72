"""Witnesses of the holdout bugs in Raft. Do not read them while tuning the fuzzer."""

from leader.raft import RaftSettings
from replication.errors import CorruptStore
from replication.v1 import control_pb2, storage_pb2
from tests.support.harness.raft_cluster import Cluster, addressed_to, get, outside_partition, put


def values(result):
    """Return the values of a read; None if it failed or has no answer."""
    if not isinstance(result, storage_pb2.GetResponse):
        return None
    return [version.value for version in result.versions]


def cluster_with_old_value(settings=None, spares=0):
    cluster = Cluster(3, settings, spares=spares)
    cluster.elect("n1")
    assert isinstance(cluster.answer("n1", put("k", b"old")), storage_pb2.PutResponse)
    cluster.heartbeat("n1")
    return cluster


def restart_error(cluster, node):
    try:
        cluster.start(node)
    except CorruptStore as error:
        return error
    return None


def test_a_node_restarts_after_its_log_was_shortened():
    cluster = cluster_with_old_value()
    for sequence in (2, 3, 4):
        cluster.submit("n1", put("k", b"lost", sequence=sequence))
    cluster.in_flight.clear()
    cluster.elect("n2", outside_partition("n2", "n3"))
    cluster.heartbeat("n2")
    assert restart_error(cluster, "n1") is None


def test_a_follower_read_sees_a_write_acknowledged_before_it():
    cluster = cluster_with_old_value(RaftSettings(follower_reads=True))
    cluster.submit("n3", get("k"))
    while cluster.deliver(lambda envelope: envelope.kind != "read_index_result"):
        pass
    [delayed], cluster.in_flight = cluster.in_flight, []
    written = cluster.answer("n1", put("k", b"new", sequence=2), addressed_to("n3"))
    assert isinstance(written, storage_pb2.PutResponse)
    read = cluster.submit("n3", get("k"))
    cluster.in_flight.append(delayed)
    cluster.settle()
    for _ in range(3):
        cluster.heartbeat("n1")
    assert values(cluster.replies[read]) == [b"new"]


def test_a_lease_read_is_fresh_after_a_follower_restarts():
    cluster = cluster_with_old_value()
    for _ in range(13):  # until the election timeout of n3 has passed
        cluster.heartbeat("n1", outside_partition("n1", "n2"))
    cluster.start("n2")
    cluster.wake("n3")
    without_n1 = outside_partition("n2", "n3")
    cluster.settle(without_n1)
    written = cluster.answer("n3", put("k", b"new", sequence=2), without_n1)
    latest = b"new" if isinstance(written, storage_pb2.PutResponse) else b"old"
    read = storage_pb2.GetRequest(key="k", consistency=storage_pb2.CONSISTENCY_LEASE)
    assert values(cluster.answer("n1", read, without_n1)) == [latest]


def test_a_majority_of_former_voters_serves_no_stale_read():
    settings = RaftSettings(snapshot_entries=4, snapshot_trailing_entries=0)
    cluster = cluster_with_old_value(settings, spares=2)
    without_n3 = outside_partition("n1", "n2", "n4", "n5")
    for node in ("n4", "n5"):
        command = control_pb2.CommandRequest(add_member=control_pb2.AddMember(node=node))
        added = cluster.submit("n1", command)
        for _ in range(10):
            cluster.heartbeat("n1", without_n3)
        assert isinstance(cluster.replies[added], control_pb2.CommandResponse)
    for sequence in range(2, 22):
        cluster.answer("n1", put("other", b"v", sequence=sequence), without_n3)
        cluster.heartbeat("n1", without_n3)
    for _ in range(5):
        cluster.heartbeat("n1")
    assert cluster.events_of("snapshot_installed", "n3")
    majority, minority = outside_partition("n1", "n4", "n5"), outside_partition("n2", "n3")
    written = cluster.answer("n1", put("k", b"new", sequence=30), majority)
    assert isinstance(written, storage_pb2.PutResponse)
    cluster.campaign("n3")
    cluster.settle(minority)
    assert values(cluster.answer("n3", get("k"), minority)) != [b"old"]
