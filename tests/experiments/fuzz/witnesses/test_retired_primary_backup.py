"""Witnesses of the retired holdout bugs in primary-backup."""

from leader.v1.primary_backup_pb2 import PrimaryBackupMessage
from replication.protocol import NodeId
from replication.v1 import storage_pb2
from tests.support.harness.primary_backup_cluster import Cluster
from tests.support.harness.raft_cluster import put
from tests.support.harness.sharded_cluster import read_result


def write(cluster: Cluster, node: NodeId, key: str, value: bytes, sequence: int) -> None:
    """Write through ``node``, which must acknowledge."""
    result = cluster.result(node, put(key, value, sequence=sequence))
    assert isinstance(result, storage_pb2.PutResponse), result


def read(cluster: Cluster, node: NodeId, key: str) -> list[bytes] | str:
    """Return the values that ``node`` answers with, or the name of its refusal."""
    result = cluster.result(node, storage_pb2.GetRequest(key=key))
    assert result is not None
    return read_result(result)


def test_a_write_survives_a_failover_with_a_longer_outdated_log() -> None:
    cluster = Cluster()
    first = cluster.primary()
    cluster.isolate(first)
    for sequence in range(1, 6):
        cluster.submit(first, put("other", b"1", client="d", sequence=sequence))
    second = cluster.successor(first)
    write(cluster, second, "k", b"1", 1)
    cluster.kill(second)
    cluster.heal()
    assert read(cluster, cluster.primary(), "k") == [b"1"], "an acknowledged write is lost"


def test_a_read_is_not_stale_after_delayed_heartbeat_responses() -> None:
    cluster = Cluster()
    old = cluster.primary()
    write(cluster, old, "k", b"1", 1)
    delayed: list[PrimaryBackupMessage] = []

    def delay_responses(message: PrimaryBackupMessage) -> bool:
        if message.HasField("replicated"):
            delayed.append(message)
        return message.HasField("replicated")

    cluster.should_drop = delay_responses
    while not delayed:
        cluster.run(1)
    cluster.should_drop = lambda _: False
    cluster.isolate(old)
    cluster.run(240)
    standby = cluster.others(old)[0]  # both standbys sent the same response
    cluster._perform(old, cluster.cores[old].receive(cluster.now, standby, delayed[0]))
    write(cluster, cluster.successor(old), "k", b"2", 2)
    assert read(cluster, old, "k") != [b"1"], "a stale read"


def test_trimmed_writes_survive_a_restart() -> None:
    cluster = Cluster(log_records_max=8)
    primary = cluster.primary()
    keys = [f"k{number}" for number in range(16)]
    for sequence, key in enumerate(keys, 1):
        write(cluster, primary, key, b"1", sequence)
    for node in cluster.members:
        cluster.start(node)
    primary = cluster.primary()
    lost = [key for key in keys if read(cluster, primary, key) != [b"1"]]
    assert not lost, "acknowledged writes are lost"
