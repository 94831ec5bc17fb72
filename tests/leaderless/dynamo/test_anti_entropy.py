"""Anti-entropy alone makes replicas converge: read repair is off in every test here."""

from dataclasses import replace
from random import Random

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.merkle import FIRST_LEAF, NODE_COUNT, MerkleForest, MerkleTree
from leaderless.dynamo.settings import ReadRepair
from replication.protocol import Send
from replication.v1 import storage_pb2
from replication.values.versions import (
    EMPTY_VECTOR,
    Version,
    Versions,
    VersionVector,
    encode,
    siblings_from_single_write,
)
from tests.support.harness.dynamo_cluster import MS, SECOND, Cluster, delete, put

KEY = "acorn"  # with five nodes on n1, n2 and n3
SETTINGS = DynamoSettings(
    read_repair=ReadRepair.OFF, anti_entropy_ns=200 * MS, suspect_after_ns=300 * MS
)


# The tree.


def test_incrementally_updated_tree_equals_a_rebuilt_tree() -> None:
    rng = Random(5)
    incremental, stored = MerkleForest(DynamoSettings(partitions=4)), {}
    for _ in range(3000):
        key = f"k{rng.randrange(400)}"
        stored[key] = rng.randbytes(rng.choice((0, 8)))
        incremental.update(key, stored[key])
    built = MerkleForest(DynamoSettings(partitions=4))
    built.load({key: encoded for key, encoded in stored.items() if encoded})
    for partition in range(4):
        one, two = incremental.tree(partition), built.tree(partition)
        assert one.root == two.root != 0
        for node in range(FIRST_LEAF):
            assert one.child_digests(node) == two.child_digests(node)
        assert [one.leaf_keys(leaf) for leaf in range(FIRST_LEAF, NODE_COUNT)] == [
            two.leaf_keys(leaf) for leaf in range(FIRST_LEAF, NODE_COUNT)
        ]
    assert sum(len(incremental.tree(partition)) for partition in range(4)) == sum(
        map(bool, stored.values())
    )


def test_descent_ends_at_exactly_the_leaves_that_differ() -> None:
    rng = Random(6)
    one, two = MerkleTree(), MerkleTree()
    changed = set()
    for number in range(2000):
        leaf, digest = rng.randrange(FIRST_LEAF, NODE_COUNT), rng.getrandbits(64)
        one.update(leaf, f"k{number}", digest)
        differs = rng.random() < 0.01
        two.update(leaf, f"k{number}", rng.getrandbits(64) if differs else digest)
        changed |= {leaf} if differs else set()
    found, level = set(), [0]
    while level:
        below = [
            child
            for node in level
            for child in one.differing_children(node, two.child_digests(node))
        ]
        found |= {node for node in below if node >= FIRST_LEAF}
        level = [node for node in below if node < FIRST_LEAF]
    assert found == changed


# Bytes transferred.


def preloaded_cluster(keys: int, stale: int) -> Cluster:
    """Return two replicas of ``keys`` keys, the second of which lacks ``stale`` new versions."""
    settings = DynamoSettings(
        n=2, r=1, w=1, read_repair=ReadRepair.OFF, anti_entropy_bytes_per_s=100_000_000
    )
    cluster = Cluster(settings, members=("n1", "n2"))
    old = Version(value=b"x" * 100, dot=storage_pb2.Dot(actor="n1#1", counter=1))
    new = Version(value=b"y" * 100, dot=storage_pb2.Dot(actor="n1#1", counter=2))
    for version in (old, new):
        version.write_id.client_id, version.write_id.sequence = "a", version.dot.counter
    before = encode(siblings_from_single_write(old, EMPTY_VECTOR))
    after = encode(siblings_from_single_write(new, VersionVector({"n1#1": 1})))
    for node in ("n1", "n2"):
        cluster.stop(node)
        stored = cluster.disks[node].spaces.setdefault("kv", {})
        for number in range(keys):
            fresh = node == "n1" and number < stale
            stored[b"user-%06d" % number] = after if fresh else before
    cluster.start("n1")
    cluster.start("n2")
    return cluster


def counter_total(cluster: Cluster, name: str) -> int:
    return sum(cluster.counters(node)[name] for node in cluster.members)


@pytest.mark.long
@pytest.mark.parametrize("stale", [1, 1000])
def test_exchange_sends_little_more_than_the_differing_data(stale: int) -> None:
    cluster = preloaded_cluster(100_000, stale)
    cluster.run(4 * SECOND)
    sent = counter_total(cluster, "merkle_bytes_sent")
    on_the_wire = sum(
        effect.message.anti_entropy.ByteSize()  # type: ignore[attr-defined]
        for effects in cluster.effects.values()
        for effect in effects
        if isinstance(effect, Send)
    )
    assert sent == on_the_wire
    assert counter_total(cluster, "merkle_keys_synced") == stale
    differing = counter_total(cluster, "merkle_bytes_differing")
    assert differing > stale * 100
    assert sent < (32 * 1024 if stale == 1 else 3 * differing)


@pytest.mark.long
def test_throttle_spreads_the_bytes_over_time() -> None:
    cluster = Cluster(
        DynamoSettings(
            read_repair=ReadRepair.OFF, anti_entropy_ns=200 * MS, anti_entropy_bytes_per_s=4000
        )
    )
    cluster.run(10 * SECOND)
    for node in cluster.members:
        assert 0 < cluster.counters(node)["merkle_bytes_sent"] < 10 * 4000 + 4000


# Repair.


def write_while_n3_is_isolated(cluster: Cluster, writes: int = 20) -> None:
    """Write while n3 is isolated, then heal the partition."""
    cluster.isolate("n3")
    for number in range(1, writes + 1):
        cluster.write("n1", put(f"{KEY}", f"a{number}", w=1))
    cluster.heal()


def test_replica_that_missed_writes_gets_them() -> None:
    cluster = Cluster(SETTINGS)
    write_while_n3_is_isolated(cluster, 3)
    assert cluster.stored_writes("n3", KEY) == []
    cluster.run(2 * SECOND)
    assert cluster.stored_writes("n3", KEY) == ["a1", "a2", "a3"]
    (synced,) = cluster.events_of_kind("replica_synced", "n3")
    assert [write_id.sequence for write_id in synced.replica_synced.write_ids] == [1, 2, 3]
    assert cluster.events_of_kind("ranges_compared")


def test_siblings_of_both_sides_survive() -> None:
    cluster = Cluster(SETTINGS)
    cluster.isolate("n3")
    cluster.write("n1", put(KEY, "a1", w=1))
    cluster.write("n3", put(KEY, "b1", w=1))
    cluster.heal()
    cluster.run(2 * SECOND)
    for node in ("n1", "n2", "n3"):
        assert cluster.stored_writes(node, KEY) == ["a1", "b1"]


def test_wiped_node_recovers_all_its_keys() -> None:
    cluster = Cluster(SETTINGS)
    for number in range(1, 31):
        cluster.write("n1", put(f"k{number}", f"a{number}", w=3))
    cluster.result("n1", delete("k7", "a31", cluster.read("n1", "k7").context))
    before = {entry.key: len(entry.versions) for entry in cluster.cores["n2"].contents()}
    cluster.stop("n2")
    cluster.disks["n2"].spaces.clear()
    cluster.start("n2")
    cluster.run(3 * SECOND)
    assert {entry.key: len(entry.versions) for entry in cluster.cores["n2"].contents()} == before


def test_write_in_flight_is_rechecked_and_not_transferred() -> None:
    """A difference counts only if it still exists at the second comparison."""
    cluster = Cluster(SETTINGS)
    cluster.blocked_links = {("n1", "n2"), ("n1", "n3"), ("n1", "n4"), ("n1", "n5")}
    cluster.send("n1", put(KEY, "a1", w=1))
    late = [envelope for envelope in cluster.queue if envelope[0] == "n1"]
    cluster.queue.clear()
    cluster.blocked_links.clear()
    while not counter_total(cluster, "merkle_keys_doubted"):
        cluster.run(10 * MS)
    cluster.queue += late
    cluster.deliver()
    cluster.run(SECOND)
    assert counter_total(cluster, "merkle_keys_synced") == 0
    assert counter_total(cluster, "merkle_keys_differing") == 0
    assert counter_total(cluster, "merkle_keys_settled") > 0


def test_last_write_wins_converges_regardless_of_vectors() -> None:
    """A replica's vector may cover a version that it never stored and that wins elsewhere."""
    cluster = Cluster(replace(SETTINGS, versions=Versions.LWW))
    cluster.wall_offset_ns["n1"] = 10 * SECOND
    cluster.isolate("n1")
    seen = cluster.result("n1", put(KEY, "a1", w=1))
    assert isinstance(seen, storage_pb2.PutResponse)
    cluster.write("n2", put(KEY, "b1", seen.context, w=1))
    cluster.heal()
    cluster.run(2 * SECOND)
    for node in ("n1", "n2", "n3"):
        assert cluster.stored_writes(node, KEY) == ["a1"]
