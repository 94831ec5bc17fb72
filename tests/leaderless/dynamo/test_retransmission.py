"""A lost message costs one retransmission timeout, not the operation.

"acorn" is stored on n1, n2 and n3 of five nodes; n4 forwards.
"""

from dataclasses import replace

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import Fanout, Hints, Quorum, ReadRepair
from replication.errors import OperationError, QuorumTimeout
from replication.protocol import RequestBody
from replication.v1 import storage_pb2
from tests.support.harness.dynamo_cluster import MS, Cluster, compare_and_set, get, put

KEY = "acorn"
NO_REPAIR = DynamoSettings(hints=Hints.OFF, anti_entropy_ns=0)
REQUESTS = {"get": get(KEY), "put": put(KEY, "a1"), "cas": compare_and_set("a", 1, None, "x")}


def drop_hop(cluster: Cluster, hop: int) -> None:
    """Deliver ``hop`` rounds of messages, then drop all messages in flight."""
    for _ in range(hop):
        in_flight, cluster.queue = cluster.queue, []
        for sender, receiver, message in in_flight:
            core, now = cluster.cores[receiver], cluster.instant(receiver)
            cluster.apply_effects(receiver, [*core.receive(now, sender, message), *core.flush(now)])
    assert cluster.queue
    cluster.queue.clear()


def total(cluster: Cluster, counter: str) -> int:
    return sum(cluster.counters(node)[counter] for node in cluster.cores)


@pytest.mark.parametrize("fanout", Fanout)
@pytest.mark.parametrize(
    ("kind", "hop"),
    [(kind, hop) for kind, hops in (("get", 4), ("put", 4), ("cas", 8)) for hop in range(hops)],
)
def test_operation_survives_the_loss_of_any_hop(kind: str, hop: int, fanout: Fanout) -> None:
    cluster = Cluster(replace(NO_REPAIR, read_fanout=fanout))
    number = cluster.send("n4", REQUESTS[kind])
    drop_hop(cluster, hop)
    cluster.run(100 * MS)
    assert not isinstance(cluster.replies[number], OperationError)
    assert len(cluster.stored_writes("n1", KEY)) == (kind != "get")


@pytest.mark.parametrize("request_", [get(KEY), put(KEY, "a1")])
def test_lost_message_is_a_timeout_without_retransmission(request_: RequestBody) -> None:
    cluster = Cluster(replace(NO_REPAIR, retransmit_ns=0))
    number = cluster.send("n1", request_)
    drop_hop(cluster, 0)
    cluster.run(600 * MS)
    assert cluster.replies[number] == QuorumTimeout(1, 2)


def test_retransmitted_forward_does_not_resurrect_an_overwritten_write() -> None:
    cluster = Cluster(NO_REPAIR)
    number = cluster.send("n4", put(KEY, "a1"))
    drop_hop(cluster, 3)
    cluster.write("n1", put(KEY, "b1", cluster.read("n1", KEY).context))
    cluster.run(60 * MS)
    assert isinstance(cluster.replies[number], storage_pb2.PutResponse)
    assert cluster.stored_writes("n1", KEY) == ["b1"]


def test_retransmitted_store_is_still_a_hint_for_a_fallback_node() -> None:
    cluster = Cluster(DynamoSettings(quorum=Quorum.SLOPPY, w=3))
    cluster.stop("n3")
    cluster.run(700 * MS)
    number = cluster.send("n1", put(KEY, "a1"))
    drop_hop(cluster, 0)
    cluster.run(60 * MS)
    assert isinstance(cluster.replies[number], storage_pb2.PutResponse)
    assert cluster.stored_writes("n4", KEY) == cluster.stored_writes("n5", KEY) == []


def test_blocking_read_repair_is_retransmitted() -> None:
    cluster = Cluster(replace(NO_REPAIR, read_repair=ReadRepair.BLOCKING))
    cluster.send("n1", put(KEY, "a1", w=1))
    drop_hop(cluster, 0)
    number = cluster.send("n1", get(KEY))
    drop_hop(cluster, 2)
    assert number not in cluster.replies
    cluster.run(60 * MS)
    assert isinstance(cluster.replies[number], storage_pb2.GetResponse)


def test_nothing_is_retransmitted_after_the_reply() -> None:
    cluster = Cluster(NO_REPAIR)
    cluster.isolate("n3")
    cluster.write("n4", put(KEY, "a1"))
    cluster.run(600 * MS)
    assert total(cluster, "retransmissions") == 0


def test_timeout_adapts_to_a_long_round_trip() -> None:
    cluster = Cluster(NO_REPAIR)
    for sequence in range(1, 11):
        if sequence == 6:
            while_learning = total(cluster, "retransmissions")
        cluster.send("n1", put(KEY, f"a{sequence}"))
        in_flight, cluster.queue = cluster.queue, []
        cluster.isolate("n1")
        cluster.run(150 * MS)
        cluster.heal()
        cluster.queue += in_flight
        cluster.deliver()
    assert total(cluster, "retransmissions") == while_learning > 0


def test_forwarding_avoids_an_unresponsive_replica_before_it_is_suspected() -> None:
    cluster = Cluster(NO_REPAIR)
    cluster.isolate("n1")
    cluster.send("n4", get(KEY))
    cluster.run(60 * MS)
    assert not cluster.events_of_kind("peer_suspected")
    assert cluster.read("n4", KEY).served.node == "n2"
