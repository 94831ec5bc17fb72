"""An acknowledged write survives even if its only copy is on a former owner of the key.

"acorn" is stored on n1, n2 and n3 of five nodes.
"""

from dataclasses import replace

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import DetectorKind, Hints, Purge, ReadRepair
from replication.running.client.command import add_member_request, remove_member_request
from replication.running.client.command import replace_member_request as replace_member
from replication.v1 import control_pb2, storage_pb2
from tests.support.harness.dynamo_cluster import MS, SECOND, Cluster, put, write_name

KEY = "acorn"
SETTINGS = DynamoSettings(anti_entropy_ns=0, read_repair=ReadRepair.OFF)
SPARES = ("n6", "n7")


def cluster_with_only_copy_on_n1(settings: DynamoSettings = SETTINGS) -> Cluster:
    """Return a cluster where only n1 has a write, and only n2 and n3 can reach it."""
    cluster = Cluster(settings, spares=SPARES)
    number = cluster.send("n1", put(KEY, "a1", level=storage_pb2.CONSISTENCY_ONE))
    assert isinstance(cluster.replies[number], storage_pb2.PutResponse)
    cluster.queue.clear()
    cluster.blocked_links = {
        pair for peer in ("n4", "n5", *SPARES) for pair in ((peer, "n1"), ("n1", peer))
    }
    return cluster


def change_membership(cluster: Cluster, body: control_pb2.CommandRequest) -> None:
    number = cluster.send("n2", body, timeout_ns=60 * SECOND)
    while number not in cluster.replies:
        cluster.run(20 * MS)
    assert isinstance(cluster.replies[number], control_pb2.CommandResponse)


def writes_on_owners_after_heal(cluster: Cluster) -> list[list[str]]:
    cluster.heal()
    cluster.run(3 * SECOND)
    assert [write_name(version) for version in cluster.read("n5", KEY).versions] == ["a1"]
    return [
        cluster.stored_writes(owner, KEY)
        for owner in cluster.cores["n2"]._node.ring.preference_list(KEY)
    ]


@pytest.mark.long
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
    "body", [remove_member_request("n1"), replace_member("n1", "n6")], ids=["left", "replaced"]
)
def test_only_copy_survives_the_removal_of_its_owner(
    settings: DynamoSettings, body: control_pb2.CommandRequest
) -> None:
    cluster = cluster_with_only_copy_on_n1(settings)
    change_membership(cluster, body)
    assert writes_on_owners_after_heal(cluster) == [["a1"]] * 3
    assert cluster.stored_writes("n1", KEY) == []


def test_only_copy_survives_a_restart_that_loses_the_pending_write() -> None:
    cluster = cluster_with_only_copy_on_n1()
    cluster.stop("n1")
    cluster.start("n1")
    change_membership(cluster, remove_member_request("n1"))
    cluster.stop("n1")
    cluster.start("n1")
    assert writes_on_owners_after_heal(cluster) == [["a1"]] * 3


def test_only_copy_is_handed_off_once_to_owners_with_other_siblings() -> None:
    cluster = cluster_with_only_copy_on_n1()
    cluster.isolate("n1")
    change_membership(cluster, remove_member_request("n1"))
    cluster.write("n2", put(KEY, "b1", w=3))
    cluster.heal()
    cluster.run(3 * SECOND)
    owners = cluster.cores["n2"]._node.ring.preference_list(KEY)
    assert [cluster.stored_writes(owner, KEY) for owner in owners] == [["a1", "b1"]] * 3
    assert cluster.stored_writes("n1", KEY) == []
    assert cluster.counters("n1")["hints_delivered"] <= 3


@pytest.mark.long
def test_only_copy_survives_consecutive_ring_changes() -> None:
    cluster = cluster_with_only_copy_on_n1()
    cluster.isolate("n1")
    for body in (
        remove_member_request("n1"),
        replace_member("n2", "n6"),
        replace_member("n3", "n7"),
    ):
        change_membership(cluster, body)
    assert writes_on_owners_after_heal(cluster) == [["a1"]] * 3


def test_only_copy_survives_when_its_holder_rejoins() -> None:
    cluster = cluster_with_only_copy_on_n1()
    cluster.isolate("n1")
    change_membership(cluster, remove_member_request("n1"))
    cluster.heal()
    change_membership(cluster, add_member_request("n1"))
    assert ["a1"] in writes_on_owners_after_heal(cluster)


@pytest.mark.long
@pytest.mark.parametrize("detector", DetectorKind)
def test_removed_node_hands_off_its_copy_after_a_long_partition(detector: DetectorKind) -> None:
    cluster = cluster_with_only_copy_on_n1(replace(SETTINGS, detector=detector))
    change_membership(cluster, remove_member_request("n1"))
    cluster.run(5 * SECOND)
    assert writes_on_owners_after_heal(cluster) == [["a1"]] * 3
