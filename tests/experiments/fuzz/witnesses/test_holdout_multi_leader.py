"""Witnesses of the holdout bugs in multi-leader. Do not read them while tuning the fuzzer."""

from leader.multi_leader import CertifiedCore, Mode
from replication.v1 import event_pb2, storage_pb2
from tests.support.harness.multi_leader_cluster import MultiLeaderCluster
from tests.support.harness.raft_cluster import MS, SECOND, put


def test_leaders_converge_after_the_last_write_was_lost():
    cluster = MultiLeaderCluster()
    cluster.write("n1", "k", b"old", "c")
    cluster.run(100 * MS)
    cluster.write("n1", "k", b"new", "c")
    cluster.in_flight.clear()
    cluster.run(3 * SECOND)
    assert cluster.read_all_nodes() == [[b"new"]] * 3


def test_a_leader_that_restarts_during_a_snapshot_gets_all_keys():
    cluster = MultiLeaderCluster(2, log_entries_max=1, copy_bytes_max=1)
    keys = "abcde"
    for key in keys:
        cluster.write("n1", key, b"v", "c")
    cluster.run(100 * MS, drop=lambda _: True)
    delayed = {}

    def delay_later_pages(envelope):
        is_later = envelope.message.page.page >= 2
        if is_later:
            delayed[envelope.message.page.page] = envelope
        return is_later

    cluster.run(SECOND, drop=delay_later_pages)
    cluster.start("n2")
    cluster.in_flight = [*delayed.values(), *cluster.in_flight]
    cluster.run(2 * SECOND)
    assert [cluster.read("n2", key) for key in keys] == [[b"v"]] * len(keys)


def test_a_write_acknowledged_after_a_restart_is_stored():
    cluster = MultiLeaderCluster(3, CertifiedCore, mode=Mode.CERTIFIED)
    cluster.run(SECOND)
    node = next(name for name in cluster.names if cluster.role(name) != event_pb2.ROLE_LEADER)
    cluster.submit(node, put("a", b"before", "c"))
    while cluster.deliver(lambda envelope: envelope.kind != "outcome"):
        pass
    [delayed], cluster.in_flight = cluster.in_flight, []
    cluster.start(node)
    cluster.run(100 * MS)
    number = cluster.submit(node, put("b", b"after", "d"))
    cluster.in_flight = [delayed]  # the new proposal is lost
    cluster.run(SECOND)
    assert isinstance(cluster.replies[number], storage_pb2.PutResponse)
    assert cluster.read_all_nodes("b") == [[b"after"]] * 3
