"""Witnesses of the retired holdout bugs in Dynamo."""

from itertools import takewhile

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.ring import make_ring
from leaderless.dynamo.settings import Hints, Quorum
from replication.protocol import NodeId, Persist, Request
from replication.v1 import control_pb2, storage_pb2
from tests.support.harness.dynamo_cluster import (
    FIVE_NODES,
    MS,
    SECOND,
    Cluster,
    Disk,
    compare_and_set,
    get,
    put,
    write_name,
)

THREE_NODES = ("n1", "n2", "n3")
KEY = "acorn"


def read_names(cluster: Cluster, node: NodeId, r: int = 0) -> list[str]:
    """Return the names of the writes that a read through ``node`` returns."""
    return [write_name(version) for version in cluster.read(node, KEY, r).versions]


def deliver_once(cluster: Cluster, sender: NodeId, to: NodeId) -> None:
    """Deliver the messages on one link, and hold back their responses."""
    cluster.deliver(only=lambda *link: link == (sender, to))


def test_a_write_is_read_after_its_coordinator_lost_an_unsynced_one() -> None:
    cluster = Cluster(members=THREE_NODES)
    core, now = cluster.cores["n1"], cluster.instant("n1")
    effects = core.submit(now, 1000, Request(put(KEY, "a1"), SECOND)) + core.flush(now)
    before_sync = takewhile(lambda effect: not isinstance(effect, Persist), effects)
    cluster.apply_effects("n1", [*before_sync])
    cluster.stop("n1")
    cluster.deliver()
    cluster.start("n1")
    cluster.write("n1", put(KEY, "b1"))
    cluster.stop("n1")
    assert "b1" in read_names(cluster, "n2"), "a quorum read missed an acknowledged write"


def test_one_of_two_compare_and_sets_succeeds_despite_an_acceptor_restart() -> None:
    cluster = Cluster(members=THREE_NODES)
    first = cluster.send("n1", compare_and_set("a", 1, None, "1"))
    for _phase in ("prepare", "accept"):
        deliver_once(cluster, "n1", "n2")
        deliver_once(cluster, "n2", "n1")
    cluster.start("n2")
    second = cluster.send("n2", compare_and_set("b", 1, None, "2"))
    cluster.deliver(only=lambda *link: "n1" not in link)
    cluster.run(100 * MS)
    results = [cluster.replies[first], cluster.replies[second]]
    successes = sum(isinstance(result, storage_pb2.CompareAndSetResponse) for result in results)
    assert successes == 1, "both clients created the key"


def test_a_write_is_read_after_two_successive_ring_changes() -> None:
    """One owner missed the write, another is removed while isolated, and one transfer is slow."""
    settings = DynamoSettings(partitions=5, hints=Hints.OFF, anti_entropy_ns=0)
    cluster = Cluster(settings)

    def remove(node: NodeId) -> int:
        command = control_pb2.CommandRequest(remove_member=control_pb2.RemoveMember(node=node))
        return cluster.send("n1", command, timeout_ns=10 * SECOND)

    def run_without_transfers_to(slow: NodeId, duration_ns: int) -> None:
        for _ in range(duration_ns // (50 * MS)):
            cluster.now_ns += 50 * MS
            for node, core in cluster.cores.items():
                now = cluster.instant(node)
                cluster.apply_effects(node, core.wake(now) + core.flush(now))
            while cluster.queue:
                sender, to, message = cluster.queue.pop(0)
                lost = to == slow and message.movement.HasField("chunk")
                if to in cluster.cores and not lost and (sender, to) not in cluster.blocked_links:
                    core, now = cluster.cores[to], cluster.instant(to)
                    cluster.apply_effects(to, core.receive(now, sender, message) + core.flush(now))

    first = remove("n5")
    cluster.run(300 * MS)
    assert isinstance(cluster.replies[first], control_pb2.CommandResponse)
    cluster.stop("n5")
    ring = cluster.cores["n1"]._node.ring
    key = next(key for key in "abcdefgh" if "n2" in ring.preference_list(key))
    holder, stale = (node for node in ring.preference_list(key) if node != "n2")
    cluster.isolate(stale)
    cluster.write(holder, put(key, "a1"))
    cluster.run(600 * MS)  # the coordinator stops retransmitting
    cluster.heal()
    cluster.run(200 * MS)
    cluster.isolate("n2")
    remove("n2")
    [new_owner] = {*cluster.cores} - {*ring.preference_list(key)}
    run_without_transfers_to(new_owner, SECOND)
    cluster.isolate(holder)
    result = cluster.result(stale, get(key))
    missed = isinstance(result, storage_pb2.GetResponse) and not result.versions
    assert not missed, "a quorum read missed an acknowledged write"


def test_a_write_stored_during_a_handoff_survives_the_loss_of_one_disk() -> None:
    settings = DynamoSettings(quorum=Quorum.SLOPPY, partitions=5, anti_entropy_ns=0)
    cluster = Cluster(settings)
    ring = make_ring(FIVE_NODES, settings.partitions, settings.n, ())
    coordinator, returning, dead = ring.preference_list(KEY)
    fallback, other_fallback = ring.fallback_nodes(KEY)
    for node in (returning, dead, other_fallback):
        cluster.stop(node)
    cluster.run(700 * MS)
    cluster.write(coordinator, put(KEY, "a1"))
    cluster.blocked_links = {(coordinator, returning), (returning, coordinator)}
    cluster.start(returning)
    cluster.deliver()
    core, now = cluster.cores[fallback], cluster.instant(fallback)
    cluster.apply_effects(fallback, core.wake(now) + core.flush(now))
    deliver_once(cluster, fallback, returning)
    assert cluster.stored_writes(returning, KEY) == ["a1"]
    write = cluster.send(coordinator, put(KEY, "b1"))
    cluster.deliver(only=lambda sender, _: sender != returning)
    assert isinstance(cluster.replies[write], storage_pb2.PutResponse)
    cluster.deliver()
    cluster.disks[coordinator] = Disk()
    cluster.heal()
    for node in (coordinator, dead, other_fallback):
        cluster.start(node)
    cluster.run(SECOND)
    assert "b1" in read_names(cluster, returning, r=3), "an acknowledged write is lost"


def test_replicas_converge_after_the_up_to_date_ones_restart() -> None:
    settings = DynamoSettings(partitions=3, anti_entropy_ns=200 * MS)
    cluster = Cluster(settings, THREE_NODES)
    cluster.isolate("n3")
    cluster.write("n1", put(KEY, "a1"))
    for node in ("n1", "n2"):  # before the write times out, so there is no hint
        cluster.start(node)
    cluster.heal()
    cluster.run(2 * SECOND)
    stored = [cluster.stored_writes(node, KEY) for node in THREE_NODES]
    assert stored == [["a1"]] * 3, "the replicas did not converge"
