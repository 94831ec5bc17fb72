"""Witnesses of the holdout bugs in primary-backup. Do not read them while tuning the fuzzer."""

from replication.v1 import storage_pb2
from tests.support.harness.primary_backup_cluster import Cluster
from tests.support.harness.raft_cluster import compare_and_set, put


def read(cluster, node, level=storage_pb2.CONSISTENCY_UNSPECIFIED):
    result = cluster.result(node, storage_pb2.GetRequest(key="k", consistency=level))
    assert isinstance(result, storage_pb2.GetResponse), result
    return [version.value for version in result.versions]


def test_only_one_of_two_compare_and_sets_of_a_value_succeeds():
    cluster = Cluster(replicate_records_max=1)
    primary = cluster.primary()
    cluster.run(60)
    cluster.should_drop = lambda _: True
    written = cluster.submit(primary, put("k", b"1"))
    first = cluster.submit(primary, compare_and_set("k", b"1", b"first", "d"))
    cluster.should_drop = lambda message: any(b"first" in r for r in message.replicate.records)
    while written not in cluster.results:
        cluster.run(1)
    cluster.should_drop = lambda _: True
    second = cluster.submit(primary, compare_and_set("k", b"1", b"second", "e"))
    cluster.should_drop = lambda _: False
    cluster.run(200)
    results = [cluster.results[number] for number in (first, second)]
    assert sum(isinstance(r, storage_pb2.CompareAndSetResponse) for r in results) == 1


def test_a_standby_catches_up_after_each_of_two_long_partitions():
    cluster = Cluster(log_records_max=4)
    primary = cluster.primary()
    standby = cluster.others(primary)[0]
    for sequences in (range(1, 21), range(21, 41)):
        cluster.isolate(standby)
        for sequence in sequences:
            cluster.submit(primary, put("k", b"%d" % sequence, sequence=sequence))
        cluster.heal()
        cluster.run(500)
    assert read(cluster, standby, storage_pb2.CONSISTENCY_LOCAL) == [b"40"]


def test_an_acknowledged_write_survives_a_failover_with_a_refused_vote():
    cluster = Cluster()
    primary = cluster.primary()
    cluster.run(60)
    behind, ahead = cluster.others(primary)
    cluster.isolate(behind)
    assert isinstance(cluster.result(primary, put("k", b"v")), storage_pb2.PutResponse)
    cluster.kill(primary)
    cluster.heal()
    cluster.should_drop = lambda message: message.HasField("ask_failover")
    elections = len([*cluster.events_of("election_started", behind)])
    while len([*cluster.events_of("election_started", behind)]) == elections:
        cluster.run(1)
    cluster.start(ahead)  # it refuses its vote for a detection timeout
    cluster.should_drop = lambda _: False
    successor = cluster.successor(primary)
    cluster.run(100)
    assert read(cluster, successor) == [b"v"]
