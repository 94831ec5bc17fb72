"""Witnesses of the retired holdout bugs in multi-leader."""

from leader.multi_leader import CertifiedCore, Mode
from replication.errors import OperationError
from tests.support.harness.multi_leader_cluster import MultiLeaderCluster
from tests.support.harness.raft_cluster import (
    MS,
    SECOND,
    addressed_to,
    delete,
    get,
    outside_partition,
    put,
)
from tests.support.harness.sharded_cluster import read_result


def test_leaders_converge_after_a_write_during_a_snapshot_transfer() -> None:
    cluster = MultiLeaderCluster(size=2, log_entries_max=1)
    for key in "abc":
        cluster.write("n1", key, b"1", "c")
    cluster.run(700 * MS, drop=addressed_to("n2"))  # n1 begins a snapshot; its page is lost
    cluster.write("n1", "k", b"1", "c")
    cluster.run(2 * SECOND)
    assert cluster.read_all_nodes() == [[b"1"]] * 2, "the leaders did not converge"


def test_leaders_converge_when_a_write_arrives_after_a_later_delete() -> None:
    cluster = MultiLeaderCluster(size=2)
    cluster.write("n2", "k", b"1", "c")
    cluster.in_flight.clear()
    cluster.run(10 * MS)
    cluster.submit("n1", delete("k", client="d"))
    cluster.run(2 * SECOND)  # n2 retransmits the write
    assert cluster.read("n1") == cluster.read("n2"), "the leaders did not converge"


def test_a_certified_write_that_was_refused_is_never_read() -> None:
    cluster = MultiLeaderCluster(core_type=CertifiedCore, mode=Mode.CERTIFIED)
    cluster.run(400 * MS)
    leader = cluster.cores["n1"].status().leader
    isolated, follower = (node for node in cluster.names if node != leader)
    write = cluster.submit(isolated, put("k", b"1"), timeout_ns=SECOND)
    cluster.deliver()
    cluster.run(SECOND, drop=outside_partition(leader, follower))
    result = cluster.replies[write]
    refused = isinstance(result, OperationError) and result.definite
    values = read_result(cluster.answer(leader, get("k")))
    assert values in ([[]] if refused else [[], [b"1"]]), "a refused write took effect"
