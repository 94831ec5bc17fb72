"""Witnesses of the holdout bugs in EPaxos. Do not read them while tuning the fuzzer."""

from replication.v1 import storage_pb2
from tests.support.harness.epaxos_cluster import EPaxosCluster, nothing
from tests.support.harness.raft_cluster import SECOND, get, outside_partition, put


def read(cluster, node, key, drop=nothing):
    result = cluster.answer(node, get(key), drop)
    assert isinstance(result, storage_pb2.GetResponse), result
    return [version.value for version in result.versions]


def write(cluster, node, body, drop=nothing):
    assert isinstance(cluster.answer(node, body, drop), storage_pb2.PutResponse)


def test_a_write_on_the_fast_path_survives_its_coordinator():
    cluster = EPaxosCluster(check=False)
    write(cluster, "n1", put("k", b"v"), lambda e: e.to == "n3" or e.kind == "commit")
    cluster.run(2 * SECOND, down=["n1"])
    assert read(cluster, "n2", "k", outside_partition("n2", "n3")) == [b"v"]


def test_a_replica_that_learns_a_commit_late_returns_the_last_write():
    cluster = EPaxosCluster(check=False)
    write(cluster, "n1", put("other", b"v"), lambda e: e.to == "n3" and e.kind == "commit")
    write(cluster, "n1", put("k", b"old", sequence=2))
    write(cluster, "n2", put("k", b"new", "d"))
    cluster.run(SECOND)
    assert read(cluster, "n3", "k") == [b"new"]


def test_a_replica_keeps_transferred_keys_across_a_restart():
    cluster = EPaxosCluster(check=False, checkpoint_commands=2, log_instances_max=3)
    for sequence in range(1, 11):
        body = put(f"k{sequence}", b"v", sequence=sequence)
        write(cluster, "n1", body, outside_partition("n1", "n2"))
    cluster.run(SECOND)
    assert cluster.events_of("snapshot_installed", "n3")
    cluster.start("n3")
    cluster.run(SECOND)
    assert read(cluster, "n3", "k1") == [b"v"]
