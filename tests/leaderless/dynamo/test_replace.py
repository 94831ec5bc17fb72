"""Replacing a permanently failed node with a spare: which data is fetched, and from where."""

from dataclasses import replace

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.ring import reassign_partitions
from leaderless.dynamo.settings import DetectorKind, Fanout, Hints, Quorum, ReadRepair
from leaderless.v1 import dynamo_pb2
from replication.errors import InvalidRequest, OperationError
from replication.protocol import RequestBody
from replication.running.client.command import add_member_request, remove_member_request
from replication.running.client.command import replace_member_request as replace_member
from replication.v1 import storage_pb2
from tests.support.harness.dynamo_cluster import (
    FIVE_NODES,
    MS,
    SECOND,
    Cluster,
    get,
    put,
    write_name,
)

KEYS = [f"k{number}" for number in range(1, 61)]
# Only the transfer repairs replicas.
SETTINGS = DynamoSettings(anti_entropy_ns=0, read_repair=ReadRepair.OFF, hints=Hints.OFF)
QUORUMS = [(2, 2), (1, 3), (3, 1)]


def preloaded_cluster(settings: DynamoSettings = SETTINGS, misses: str = "") -> Cluster:
    """Return a cluster with every key written and acknowledged; node ``misses`` got no writes.

    The spares, n6 and n7, are not running yet.
    """
    cluster = Cluster(settings, members=FIVE_NODES, spares=("n6", "n7"))
    cluster.stop("n6")
    cluster.stop("n7")
    for number, key in enumerate(KEYS, 1):
        owners = cluster.cores["n1"]._node.ring.preference_list(key)
        coordinator = next(owner for owner in owners if owner != misses)
        request = cluster.send(coordinator, put(key, f"a{number}"))
        if misses:
            cluster.queue = [envelope for envelope in cluster.queue if envelope[1] != misses]
        cluster.deliver()
        assert isinstance(cluster.replies[request], storage_pb2.PutResponse)
        cluster.run(10 * MS)
    return cluster


def start_change(cluster: Cluster, body: RequestBody, at: str = "n1", spare: str = "n6") -> int:
    """Start the spare and send the membership command; return the request id."""
    cluster.start(spare)
    cluster.deliver()
    return cluster.send(at, body, timeout_ns=60 * SECOND)


def is_done(cluster: Cluster, number: int) -> bool:
    result = cluster.replies.get(number)
    assert not isinstance(result, OperationError), result
    return result is not None


def missing_keys(cluster: Cluster, node: str) -> list[str]:
    """Return the keys that a read through ``node`` does not find."""
    return [key for key in KEYS if not cluster.read(node, key).versions]


@pytest.mark.long
@pytest.mark.parametrize("detector", DetectorKind)
@pytest.mark.parametrize(("r", "w"), QUORUMS)
def test_dead_node_is_replaced_while_it_stays_dead(detector: DetectorKind, r: int, w: int) -> None:
    """The spare has not seen it fail. With W = 3, the others have every acknowledged write."""
    cluster = preloaded_cluster(replace(SETTINGS, r=r, w=w, detector=detector))
    cluster.stop("n2")
    cluster.run(5 * SECOND)
    number = start_change(cluster, replace_member("n2", "n6"))
    cluster.run(10 * SECOND)
    assert is_done(cluster, number)
    assert missing_keys(cluster, "n6") == missing_keys(cluster, "n1") == []
    stored_keys = {entry.key for entry in cluster.cores["n6"].contents()}
    assert stored_keys == {
        key for key in KEYS if "n6" in cluster.cores["n1"]._node.ring.preference_list(key)
    }


def test_dead_owner_does_not_delay_transfers_from_live_ones() -> None:
    """All data of the live owners arrives before the dead one is asked a second time."""
    cluster = preloaded_cluster()
    cluster.stop("n2")
    number = start_change(cluster, replace_member("n2", "n6"))
    cluster.run(400 * MS)
    (moved,) = cluster.events_of_kind("ring_changed", "n6")
    assert moved.ring_changed.next_members
    core = cluster.cores["n6"]
    stored_keys = {entry.key for entry in core.contents()}
    assert stored_keys == {key for key in KEYS if "n6" in core._node.ring.next_owners(key)}
    assert number not in cluster.replies, "n2 is not suspected yet"
    cluster.run(2 * SECOND)
    assert is_done(cluster, number)


def test_a_lost_request_does_not_stop_a_small_transfer_until_its_timeout() -> None:
    """Every fifth request is lost. At one timeout for each, the transfer would take seconds."""
    cluster = preloaded_cluster()
    cluster.stop("n2")
    cluster.run(SECOND)
    cluster.start("n6")
    transfers = cluster.cores["n6"]._ring_manager._transfers
    send_pull, pulls = transfers._send_pull, []

    def send_most(owner: str, pull: dynamo_pb2.Pull) -> None:
        pulls.append(pull)
        if len(pulls) % 5:
            send_pull(owner, pull)

    transfers._send_pull = send_most
    number = cluster.send("n1", replace_member("n2", "n6"), timeout_ns=60 * SECOND)
    cluster.run(2 * SECOND)
    assert is_done(cluster, number)
    assert missing_keys(cluster, "n6") == []


def test_replacement_waits_for_a_second_owner_that_is_down() -> None:
    """One of three owners is lost; either of the others may have the last copy of a write."""
    cluster = preloaded_cluster(misses="n4")
    cluster.stop("n2")
    cluster.run(SECOND)
    number = start_change(cluster, replace_member("n2", "n6"))
    cluster.blocked_links = {("n3", "n6"), ("n6", "n3")}
    cluster.run(100 * MS)
    cluster.stop("n3")
    cluster.run(10 * SECOND)
    assert number not in cluster.replies
    cluster.heal()
    cluster.start("n3")
    cluster.run(3 * SECOND)
    assert is_done(cluster, number)
    assert missing_keys(cluster, "n6") == missing_keys(cluster, "n4") == []


def test_replaced_node_that_returns_does_not_count_for_quorums() -> None:
    cluster = preloaded_cluster()
    cluster.stop("n2")
    cluster.run(SECOND)
    number = start_change(cluster, replace_member("n2", "n6"))
    cluster.run(3 * SECOND)
    assert is_done(cluster, number)
    cluster.isolate("n2")
    cluster.start("n2")
    key = next(key for key in KEYS if "n2" in cluster.cores["n2"]._node.ring.preference_list(key))
    assert isinstance(cluster.result("n2", put(key, "b1")), OperationError)
    cluster.stop("n2")
    cluster.heal()
    cluster.start("n2")
    request_id = cluster.send("n2", put(key, "b2"))
    cluster.deliver(only=lambda one, other: "n2" in (one, other))
    assert sum(cluster.counters(node)["stale_rings_refused"] for node in cluster.cores) == 2
    cluster.run(2 * SECOND)
    assert not cluster.cores["n2"].status().serving
    answer = cluster.replies[request_id]
    assert isinstance(answer, storage_pb2.PutResponse), "it succeeds under the new ring"
    assert "n2" not in {peer.node for peer in answer.served.replicas}
    assert missing_keys(cluster, "n6") == []


@pytest.mark.parametrize("fanout", Fanout)
def test_read_in_flight_completes_after_its_coordinator_loses_the_key(fanout: Fanout) -> None:
    """Digests are compared with the coordinator's copy, even if that no longer counts."""
    cluster = preloaded_cluster(replace(SETTINGS, read_fanout=fanout))
    core = cluster.cores["n2"]
    key = next(key for key in KEYS if core._node.ring.preference_list(key)[0] == "n2")
    request_id = cluster.send("n2", get(key))
    cluster.deliver(only=lambda one, other: one == "n2")
    owners = reassign_partitions(core._ring_manager.state.owners, None, "n2")
    core._ring_manager.adopt_ring(
        cluster.instant("n2"), dynamo_pb2.RingState(epoch=1, owners=owners)
    )
    cluster.apply_effects("n2", core.flush(cluster.instant("n2")))
    cluster.run(SECOND)
    answer = cluster.replies[request_id]
    assert isinstance(answer, storage_pb2.GetResponse)
    assert [write_name(version) for version in answer.versions] == [f"a{1 + KEYS.index(key)}"]


@pytest.mark.long
def test_node_that_dies_during_a_join_is_replaced_and_both_changes_finish() -> None:
    """With R = 1 the joining node needs the data of every old owner, and would wait forever."""
    cluster = preloaded_cluster(replace(SETTINGS, r=1, w=2))
    cluster.start("n6")
    cluster.stop("n2")
    joined = cluster.send("n1", add_member_request("n6"), timeout_ns=60 * SECOND)
    cluster.run(5 * SECOND)
    assert joined not in cluster.replies
    assert "in progress" in str(cluster.result("n3", add_member_request("n7")))
    number = start_change(cluster, replace_member("n2", "n7"), "n3", "n7")
    cluster.run(100 * MS)
    assert joined not in cluster.replies, "the epoch advanced, but data is still moving"
    cluster.run(5 * SECOND)
    assert is_done(cluster, number)
    assert is_done(cluster, joined)
    (state,) = {core._ring_manager.state.SerializeToString() for core in cluster.cores.values()}
    members = {*dynamo_pb2.RingState.FromString(state).owners}
    assert members == {"n1", "n3", "n4", "n5", "n6", "n7"}
    assert missing_keys(cluster, "n6") == missing_keys(cluster, "n7") == []


@pytest.mark.long
def test_node_that_dies_while_leaving_can_be_replaced() -> None:
    """With W = 1 it may have the only copy of a write, so the others wait until it is replaced."""
    cluster = preloaded_cluster(replace(SETTINGS, r=3, w=1))
    left = cluster.send("n1", remove_member_request("n2"), timeout_ns=60 * SECOND)
    cluster.stop("n2")
    cluster.run(5 * SECOND)
    assert left not in cluster.replies
    number = start_change(cluster, replace_member("n2", "n7"), spare="n7")
    cluster.run(5 * SECOND)
    assert is_done(cluster, number)
    assert is_done(cluster, left)
    assert set(cluster.cores["n3"]._ring_manager.state.owners) == {"n1", "n3", "n4", "n5", "n7"}
    assert missing_keys(cluster, "n7") == []


@pytest.mark.long
def test_spare_that_dies_while_joining_can_be_replaced() -> None:
    cluster = preloaded_cluster(replace(SETTINGS, transfer_bytes_per_s=500))
    joined = start_change(cluster, add_member_request("n6"))
    cluster.run(SECOND)
    cluster.stop("n6")
    number = start_change(cluster, replace_member("n6", "n7"), spare="n7")
    cluster.run(30 * SECOND)
    assert is_done(cluster, number)
    refused = cluster.replies[joined]
    assert isinstance(refused, InvalidRequest)
    assert refused.message == "n6 was replaced before it had joined"
    assert set(cluster.cores["n1"]._ring_manager.state.owners) == {*FIVE_NODES, "n7"}
    assert missing_keys(cluster, "n7") == []


@pytest.mark.long
@pytest.mark.parametrize("detector", DetectorKind)
def test_live_node_hands_off_its_only_copies_before_it_is_replaced(detector: DetectorKind) -> None:
    """With W = 1 there may be only one copy, and a new spare may wrongly suspect its owner."""
    cluster = Cluster(replace(SETTINGS, r=3, w=1, detector=detector), FIVE_NODES, spares=("n6",))
    cluster.stop("n6")
    ring = cluster.cores["n2"]._node.ring
    mine = [key for key in KEYS if "n2" in ring.preference_list(key)]
    for number, key in enumerate(mine, 1):
        request = cluster.send("n2", put(key, f"a{number}"))
        cluster.queue.clear()
        assert isinstance(cluster.replies[request], storage_pb2.PutResponse)
        cluster.run(10 * MS)
    cluster.start("n6")
    cluster.run(10 * SECOND)
    number = cluster.send("n1", replace_member("n2", "n6"), timeout_ns=60 * SECOND)
    cluster.run(10 * SECOND)
    assert is_done(cluster, number)
    assert [key for key in mine if not cluster.read("n1", key, 3).versions] == []


def test_hints_for_a_replaced_node_go_to_the_new_owners() -> None:
    """A fallback node has the only copy, and the target of its hint never returns."""
    settings = replace(SETTINGS, r=3, w=1, quorum=Quorum.SLOPPY, hints=Hints.DURABLE)
    cluster = Cluster(settings, FIVE_NODES, spares=("n6",))
    cluster.stop("n6")
    ring = cluster.cores["n1"]._node.ring
    key = next(key for key in KEYS if ring.preference_list(key)[0] == "n2")
    primaries = ring.preference_list(key)
    fallback = next(owner for owner in FIVE_NODES if owner not in primaries)
    for node in primaries:
        cluster.stop(node)
    cluster.run(SECOND)
    assert cluster.write(fallback, put(key, "a1")).served.replicas[0].fallback
    for node in primaries[1:]:
        cluster.start(node)
    cluster.run(SECOND)
    assert [entry.key for entry in cluster.cores[fallback].contents() if entry.stand_in] == [key]
    number = start_change(cluster, replace_member("n2", "n6"), fallback)
    cluster.run(4 * SECOND)
    assert is_done(cluster, number)
    owners = cluster.cores[fallback]._node.ring.preference_list(key)
    assert "n6" in owners
    assert all(cluster.stored_writes(node, key) == ["a1"] for node in owners)
    assert not any(entry.stand_in for entry in cluster.cores[fallback].contents())
    assert not cluster.cores[fallback]._handoff.has_hint(key)


def test_all_old_owners_share_the_transfer_rate_limit() -> None:
    rate = 2_000
    cluster = preloaded_cluster(replace(SETTINGS, transfer_bytes_per_s=rate))
    cluster.stop("n2")
    cluster.run(SECOND)
    number = start_change(cluster, replace_member("n2", "n6"))
    began_ns, biggest, before = cluster.now_ns, 0, 0
    while not is_done(cluster, number):
        cluster.run(10 * MS)
        taken = cluster.counters("n6")["transfer_bytes"]
        biggest, before = max(biggest, taken - before), taken
        assert taken <= rate * (cluster.now_ns - began_ns) // SECOND + biggest
    assert before > 2 * biggest
