"""Witnesses of the holdout bugs in Dynamo. Do not read them while tuning the fuzzer."""

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import Fanout, Purge
from replication.v1 import storage_pb2
from tests.support.harness.dynamo_cluster import (
    SECOND,
    Cluster,
    compare_and_set,
    delete,
    get,
    put,
    write_name,
)

NODES = ("n1", "n2", "n3")


class DelayingCluster(Cluster):
    """Three replicas. Messages for which ``delays(to, message)`` holds wait for ``release``."""

    def __init__(self, **settings):
        self.delays = lambda to, message: False
        self.delayed = []
        super().__init__(DynamoSettings(**settings), NODES)

    def apply_effects(self, node, effects):
        start = len(self.queue)
        super().apply_effects(node, effects)
        sent, self.queue = self.queue[start:], self.queue[:start]
        for envelope in sent:
            (self.delayed if self.delays(*envelope[1:]) else self.queue).append(envelope)

    def release(self):
        """Deliver the delayed messages, and then the others."""
        self.delays = lambda to, message: False
        self.queue, self.delayed = self.delayed + self.queue, []
        self.deliver()


def names(response):
    return sorted(write_name(version) for version in response.versions if not version.tombstone)


def test_only_one_of_two_compare_and_sets_of_a_value_succeeds():
    cluster = DelayingCluster()
    cluster.delays = lambda to, message: to == "n2" and message.batch.stores
    created = cluster.result("n1", compare_and_set("a", 1, None, "1"))
    assert isinstance(created, storage_pb2.CompareAndSetResponse)
    late_commit, cluster.delayed = cluster.delayed, []
    cluster.delays = lambda to, message: to == "n3" or message.batch.stores
    first = cluster.send("n1", compare_and_set("b", 1, "1", "2"))
    cluster.deliver()
    cluster.queue += late_commit
    cluster.deliver()
    cluster.delays = lambda to, message: to == "n1"
    second = cluster.send("n3", compare_and_set("c", 1, "1", "3"))
    cluster.deliver()
    cluster.release()
    cluster.run(SECOND)
    results = [cluster.replies[number] for number in (first, second)]
    assert sum(isinstance(r, storage_pb2.CompareAndSetResponse) for r in results) == 1


def test_a_client_does_not_overwrite_a_sibling_that_it_has_not_read():
    cluster = DelayingCluster()
    cluster.write("n1", put("k", "a1"))
    written = cluster.write("n2", put("k", "b1"))
    cluster.write("n2", put("k", "b2", written.context))
    assert names(cluster.read("n3", "k")) == ["a1", "b2"]


def test_a_digest_read_sees_a_write_acknowledged_before_it():
    cluster = DelayingCluster(read_fanout=Fanout.DIGEST)
    old = cluster.write("n2", put("k", "a1"))
    cluster.delays = lambda to, message: to == "n1"
    cluster.write("n2", put("k", "a2", old.context))
    read = cluster.send("n1", get("k"))
    cluster.release()
    assert names(cluster.replies[read]) == ["a2"]


def test_a_write_after_a_delete_survives_the_purge():
    cluster = DelayingCluster(purge=Purge.AFTER_REPAIR, tombstone_grace_ns=2 * SECOND)
    cluster.delays = lambda to, message: any(purge.decided for purge in message.batch.purges)
    written = cluster.write("n1", put("k", "a1"))
    cluster.result("n1", delete("k", "a2", written.context))
    while not cluster.delayed:
        cluster.run(SECOND // 100)
    first_primary, other, _ = cluster.delayed[0]
    cluster.isolate(first_primary)
    cluster.write(other, put("k", "a3", cluster.read(other, "k").context))
    cluster.run(SECOND * 6 // 10)
    cluster.heal()
    cluster.release()
    cluster.run(SECOND)
    assert names(cluster.read(other, "k", r=3)) == ["a3"]
