"""Truncation and state transfer."""

import pytest

from tests.support.harness.epaxos_cluster import EPaxosCluster
from tests.support.harness.raft_cluster import MS, SECOND, outside_partition, put

WITHOUT_N3 = outside_partition("n1", "n2")


def write_without_n3(cluster, count):
    for step in range(1, count + 1):
        body = put(f"k{step % 5}", b"%100d" % step, sequence=step)
        cluster.answer(f"n{step % 2 + 1}", body, WITHOUT_N3)


@pytest.mark.parametrize("limit", [{"log_instances_max": 12}, {"log_bytes_max": 2000}])
def test_log_and_disk_are_bounded_while_a_replica_is_down(limit):
    cluster = EPaxosCluster(checkpoint_commands=5, **limit)
    write_without_n3(cluster, 100)
    for node in ("n1", "n2"):
        assert cluster.counter(node, "log_instances") <= 20
        assert sum(map(len, cluster.disks[node].spaces.values())) <= 2 * 20 + 20
    cluster.run(100 * MS)
    assert cluster.counter("n3", "snapshots_installed") == 1
    cluster.start("n3")
    assert cluster.values("k0") == [b"%100d" % 100] * 3


def test_a_replica_within_the_limits_catches_up_from_the_log_which_is_then_truncated():
    cluster = EPaxosCluster(checkpoint_commands=1, chunk_bytes=500)
    write_without_n3(cluster, 20)
    cluster.run(100 * MS)
    assert cluster.counter("n3", "snapshots_installed") == 0
    assert cluster.values("k0") == [b"%100d" % 20] * 3
    cluster.answer("n1", put("k", b"", "d"))
    assert cluster.counter("n1", "log_instances") == 1


@pytest.mark.parametrize("restarted", ["n1", "n3"])
def test_a_state_transfer_survives_a_restart_of_either_end(restarted):
    cluster = EPaxosCluster(checkpoint_commands=1, log_instances_max=1, chunk_bytes=1)
    write_without_n3(cluster, 10)
    cluster.run(50 * MS, lambda envelope: envelope.message.state_chunk.position == 3)
    assert cluster.value("n3", "k0") is None
    cluster.start(restarted)
    cluster.run(SECOND)
    assert cluster.values("k0") == [b"%100d" % 10] * 3


def test_a_state_transfer_keeps_the_instances_that_follow_its_snapshot():
    cluster = EPaxosCluster(checkpoint_commands=1, log_instances_max=1, chunk_bytes=1)
    write_without_n3(cluster, 10)
    cluster.run(50 * MS, lambda envelope: envelope.message.state_chunk.position == 3)
    for step in range(1, 6):
        cluster.answer("n1", put("later", b"%d" % step, "d", step), WITHOUT_N3)
    cluster.run(SECOND)
    assert cluster.values("later") == [b"5"] * 3
    assert cluster.counter("n3", "snapshots_installed") == 1
