"""The claims of the Dynamo paper (DeCandia et al., SOSP 2007) that are implemented, by section.

"acorn" is stored on n1, n2 and n3 of five nodes.
"""

from itertools import combinations

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import Hints
from replication.errors import QuorumTimeout
from replication.v1 import storage_pb2
from replication.values.versions import Versions
from tests.support.harness.dynamo_cluster import FIVE_NODES, MS, Cluster, get, put, write_name

KEY = "acorn"
REPLICAS = ("n1", "n2", "n3")


def write_names(response: storage_pb2.GetResponse) -> list[str]:
    return sorted(write_name(version) for version in response.versions)


def deliver_among(cluster: Cluster, among: tuple[str, ...]) -> None:
    """Deliver the messages between these replicas, and drop the rest."""
    cluster.deliver(only=lambda sender, to: sender in among and to in among)
    cluster.queue.clear()


def read_among(cluster: Cluster, *among: str) -> storage_pb2.GetResponse:
    """Read through the first of these replicas; no node outside of them answers."""
    before, cluster.queue = cluster.queue, []
    number = cluster.send(among[0], get(KEY))
    deliver_among(cluster, among)
    cluster.queue = before
    response = cluster.replies[number]
    assert isinstance(response, storage_pb2.GetResponse), response
    return response


def test_section_2_3_always_writeable_while_w_replicas_are_alive() -> None:
    """A write succeeds whichever N - W replicas have failed."""
    for w in (1, 2, 3):
        for dead in combinations(REPLICAS, 3 - w):
            cluster = Cluster(DynamoSettings(r=1, w=w))
            for node in dead:
                cluster.stop(node)
            cluster.run(700 * MS)
            response = cluster.write("n5", put(KEY, "a1"))
            assert len(response.served.replicas) == w


def test_section_4_3_replicas_are_the_first_n_distinct_nodes() -> None:
    cluster = Cluster()
    cluster.write("n5", put(KEY, "a1", w=3))
    holding = [node for node in FIVE_NODES if cluster.stored_writes(node, KEY)]
    assert holding == list(REPLICAS)


def test_section_4_4_figure_3() -> None:
    """D1 and D2 through Sx; D3 through Sy and D4 through Sz from D2; D5 joins the two at Sx."""
    cluster = Cluster()
    context = cluster.write("n1", put(KEY, "d1")).context
    context = cluster.write("n1", put(KEY, "d2", context)).context
    cluster.write("n2", put(KEY, "d3", context))
    cluster.write("n3", put(KEY, "d4", context))
    read = cluster.read("n5", KEY)
    assert write_names(read) == ["d3", "d4"]
    cluster.write("n1", put(KEY, "d5", read.context))
    assert write_names(cluster.read("n4", KEY, r=3)) == ["d5"]


def test_section_4_4_add_to_cart_is_never_forgotten() -> None:
    """Two divergent carts are both returned, and one write reconciles them."""
    cluster = Cluster()
    context = cluster.write("n1", put(KEY, "a1")).context
    cluster.isolate("n3")
    cluster.write("n1", put(KEY, "b1", context))
    cluster.result("n3", put(KEY, "c1", context))  # times out, and stays on n3
    cluster.heal()
    cluster.run(600 * MS)
    read = cluster.read("n2", KEY, r=3)
    assert write_names(read) == ["b1", "c1"]
    cluster.write("n2", put(KEY, "a2", read.context))
    assert write_names(cluster.read("n3", KEY, r=3)) == ["a2"]


@pytest.mark.parametrize(("r", "w"), [(1, 3), (2, 2), (3, 1), (3, 3)])
def test_section_4_5_overlapping_quorums_see_the_last_write(r: int, w: int) -> None:
    """This holds for any W replicas that have the write and any R that answer."""
    for writers in combinations(REPLICAS, w):
        for readers in combinations(REPLICAS, r):
            cluster = Cluster(DynamoSettings(r=r, w=w))
            number = cluster.send(writers[0], put(KEY, "a1"))
            deliver_among(cluster, writers)
            assert isinstance(cluster.replies[number], storage_pb2.PutResponse)
            assert write_names(read_among(cluster, *readers)) == ["a1"]


def test_section_4_5_without_overlap_reads_may_be_stale() -> None:
    cluster = Cluster(DynamoSettings(r=1, w=1))
    written = cluster.send("n1", put(KEY, "a1"))
    assert isinstance(cluster.replies[written], storage_pb2.PutResponse)
    assert write_names(read_among(cluster, "n3")) == []
    cluster.deliver()
    assert write_names(read_among(cluster, "n3")) == ["a1"]


def test_section_4_5_quorum_reads_are_not_linearizable() -> None:
    """Without hints or repair, a failed write appears, disappears and appears again."""
    cluster = Cluster(DynamoSettings(hints=Hints.OFF))
    cluster.isolate("n1")
    number = cluster.send("n1", put(KEY, "a1"))
    cluster.run(500 * MS)
    assert cluster.replies[number] == QuorumTimeout(1, 2)
    cluster.heal()
    cluster.run(300 * MS)
    seen = [
        write_names(read_among(cluster, *among))
        for among in (("n1", "n2"), ("n2", "n3"), ("n1", "n3"))
    ]
    assert seen == [["a1"], [], ["a1"]]


def test_section_4_8_3_failure_is_a_local_notion() -> None:
    """n1 and n2 suspect each other, while n3 trusts both. Suspicions do not spread."""
    cluster = Cluster()
    cluster.blocked_links |= {("n1", "n2"), ("n2", "n1")}
    cluster.run(700 * MS)
    assert [
        event.peer_suspected.peer for event in cluster.events_of_kind("peer_suspected", "n1")
    ] == ["n2"]
    assert [
        event.peer_suspected.peer for event in cluster.events_of_kind("peer_suspected", "n2")
    ] == ["n1"]
    assert len(cluster.events_of_kind("peer_suspected")) == 2


def test_section_5_read_repair_happens_after_the_reply() -> None:
    cluster = Cluster()
    cluster.isolate("n3")
    cluster.write("n1", put(KEY, "a1"))
    cluster.heal()
    number = cluster.send("n1", get(KEY))
    cluster.deliver(only=lambda a, b: "n3" not in (a, b))
    assert number in cluster.replies
    cluster.deliver()
    assert cluster.stored_writes("n3", KEY) == ["a1"]


def test_section_6_timestamp_based_reconciliation_keeps_one_version() -> None:
    """The application that chooses last write wins keeps the value with the largest timestamp."""
    cluster = Cluster(DynamoSettings(versions=Versions.LWW))
    cluster.write("n1", put(KEY, "a1"))
    cluster.run(10 * MS)
    cluster.write("n2", put(KEY, "b1"))
    assert write_names(cluster.read("n3", KEY, r=3)) == ["b1"]
