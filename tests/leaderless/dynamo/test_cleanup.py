"""An acknowledged write survives that its only copy is at a node which owns the key no more.

"acorn" lives on n1, n2 and n3 of five nodes.
"""

from dataclasses import replace

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import Detection, Hints, Purge, ReadRepair
from replication.client.command import add, remove
from replication.client.command import replace as replace_member
from replication.v1 import control_pb2, storage_pb2
from tests.support.harness.dynamo_cluster import MS, SECOND, Cluster, name_of, put

KEY = "acorn"
SETTINGS = DynamoSettings(anti_entropy_ns=0, read_repair=ReadRepair.OFF)
SPARES = ("n6", "n7")


def alone_at_n1(settings: DynamoSettings = SETTINGS) -> Cluster:
    """Return a cluster where only n1 has a write, and only n2 and n3 can reach it."""
    cluster = Cluster(settings, spares=SPARES)
    number = cluster.send("n1", put(KEY, "a1", level=storage_pb2.CONSISTENCY_ONE))
    assert isinstance(cluster.replies[number], storage_pb2.PutResponse)
    cluster.queue.clear()
    cluster.cut = {pair for heir in ("n4", "n5", *SPARES) for pair in ((heir, "n1"), ("n1", heir))}
    return cluster


def change(cluster: Cluster, body: control_pb2.CommandRequest) -> None:
    number = cluster.send("n2", body, timeout_ns=60 * SECOND)
    while number not in cluster.replies:
        cluster.run(20 * MS)
    assert isinstance(cluster.replies[number], control_pb2.CommandResponse)


def owners_that_hold_it(cluster: Cluster) -> list[list[str]]:
    cluster.heal()
    cluster.run(3 * SECOND)
    assert [name_of(each) for each in cluster.read("n5", KEY).versions] == ["a1"]
    return [cluster.held(each, KEY) for each in cluster.cores["n2"]._node.ring.preference(KEY)]


@pytest.mark.parametrize(
    "settings",
    [
        SETTINGS,
        replace(SETTINGS, hints=Hints.OFF),
        replace(SETTINGS, purge=Purge.AFTER_REPAIR),
    ],
    ids=["default", "without hints", "deletes are purged"],
)
@pytest.mark.parametrize(
    "body", [remove("n1"), replace_member("n1", "n6")], ids=["left", "replaced"]
)
def test_the_only_copy_outlives_its_owner(
    settings: DynamoSettings, body: control_pb2.CommandRequest
) -> None:
    cluster = alone_at_n1(settings)
    change(cluster, body)
    assert owners_that_hold_it(cluster) == [["a1"]] * 3
    assert cluster.held("n1", KEY) == []


def test_it_does_after_a_restart_that_forgot_whom_it_was_sent_to() -> None:
    cluster = alone_at_n1()
    cluster.stop("n1")
    cluster.start("n1")
    change(cluster, remove("n1"))
    cluster.stop("n1")
    cluster.start("n1")
    assert owners_that_hold_it(cluster) == [["a1"]] * 3


def test_it_is_brought_once_to_owners_that_hold_more() -> None:
    cluster = alone_at_n1()
    cluster.isolate("n1")
    change(cluster, remove("n1"))
    cluster.write("n2", put(KEY, "b1", w=3))
    cluster.heal()
    cluster.run(3 * SECOND)
    owners = cluster.cores["n2"]._node.ring.preference(KEY)
    assert [cluster.held(each, KEY) for each in owners] == [["a1", "b1"]] * 3
    assert cluster.held("n1", KEY) == []
    assert cluster.counters("n1")["hints_delivered"] <= 3


def test_it_does_when_the_ring_changes_again_at_once() -> None:
    cluster = alone_at_n1()
    cluster.isolate("n1")
    for body in (remove("n1"), replace_member("n2", "n6"), replace_member("n3", "n7")):
        change(cluster, body)
    assert owners_that_hold_it(cluster) == [["a1"]] * 3


def test_it_does_when_its_holder_is_to_own_it_again() -> None:
    cluster = alone_at_n1()
    cluster.isolate("n1")
    change(cluster, remove("n1"))
    cluster.heal()
    change(cluster, add("n1"))
    assert ["a1"] in owners_that_hold_it(cluster)


@pytest.mark.parametrize("detector", Detection)
def test_a_removed_node_brings_it_however_late_it_is_heard(detector: Detection) -> None:
    cluster = alone_at_n1(replace(SETTINGS, detector=detector))
    change(cluster, remove("n1"))
    cluster.run(5 * SECOND)
    assert owners_that_hold_it(cluster) == [["a1"]] * 3
