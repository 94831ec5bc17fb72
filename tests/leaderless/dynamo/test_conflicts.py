"""Causal contexts, retries, read repair, and the events that conflicts emit.

With five nodes and N=3, the preference list of "acorn" is n1, n2, n3.
"""

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import ReadRepair
from leaderless.v1 import dynamo_pb2
from replication.errors import (
    QuorumTimeout,
)
from replication.v1 import storage_pb2
from replication.values.versions import Versions
from tests.support.harness.dynamo_cluster import (
    MS,
    SECOND,
    Cluster,
    delete,
    get,
    put,
    write_id,
    write_name,
)

KEY = "acorn"
FIRST_REPLICA, SECOND_REPLICA, THIRD_REPLICA = "n1", "n2", "n3"
NON_REPLICA, OTHER_NON_REPLICA = "n4", "n5"


def write_names(response: storage_pb2.GetResponse) -> list[str]:
    return sorted(write_name(version) for version in response.versions)


# Contexts.


def test_context_after_a_put_does_not_cover_the_unread_sibling() -> None:
    """Otherwise a's second put would erase b's, which a has never read."""
    cluster = Cluster()
    cluster.write(FIRST_REPLICA, put(KEY, "b1"))
    context = cluster.write(FIRST_REPLICA, put(KEY, "a1")).context
    cluster.write(SECOND_REPLICA, put(KEY, "a2", context))
    assert write_names(cluster.read(FIRST_REPLICA, KEY, r=3)) == ["a2", "b1"]


def test_context_after_a_put_covers_earlier_reads() -> None:
    cluster = Cluster()
    cluster.write(FIRST_REPLICA, put(KEY, "b1"))
    context = cluster.read(THIRD_REPLICA, KEY).context
    context = cluster.write(FIRST_REPLICA, put(KEY, "a1", context)).context
    cluster.write(SECOND_REPLICA, put(KEY, "a2", context))
    assert write_names(cluster.read(FIRST_REPLICA, KEY, r=3)) == ["a2"]


def test_read_context_covers_all_returned_siblings() -> None:
    cluster = Cluster()
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.write(THIRD_REPLICA, put(KEY, "b1"))
    read = cluster.read(NON_REPLICA, KEY)
    assert write_names(read) == ["a1", "b1"]
    cluster.write(SECOND_REPLICA, put(KEY, "c1", read.context))
    assert write_names(cluster.read(FIRST_REPLICA, KEY, r=3)) == ["c1"]


def test_delete_is_a_version_like_any_other() -> None:
    cluster = Cluster()
    context = cluster.write(FIRST_REPLICA, put(KEY, "a1")).context
    deleted = cluster.result(FIRST_REPLICA, delete(KEY, "a2", context))
    assert isinstance(deleted, storage_pb2.DeleteResponse)
    (tombstone,) = cluster.read(THIRD_REPLICA, KEY).versions
    assert tombstone.tombstone
    assert write_name(tombstone) == "a2"
    assert tombstone.value == b""
    cluster.write(FIRST_REPLICA, put(KEY, "b1"))
    assert write_names(cluster.read(THIRD_REPLICA, KEY)) == ["a2", "b1"]


def test_read_of_a_missing_key_returns_no_versions() -> None:
    response = Cluster().read(NON_REPLICA, KEY)
    assert list(response.versions) == []
    assert response.context == b""


# Retries.


def test_retry_at_the_coordinator_makes_no_sibling() -> None:
    cluster = Cluster()
    first = cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    second = cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    assert second.dot == first.dot
    assert cluster.counters(FIRST_REPLICA)["writes_recognised"] == 1
    assert write_names(cluster.read(FIRST_REPLICA, KEY)) == ["a1"]


def test_retry_at_another_replica_that_holds_it_keeps_its_dot() -> None:
    cluster = Cluster()
    first = cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    again = cluster.write(THIRD_REPLICA, put(KEY, "a1"))
    assert again.dot == first.dot
    assert again.served.node == THIRD_REPLICA


def test_retry_replicates_a_write_that_a_partition_blocked() -> None:
    cluster = Cluster()
    cluster.isolate(FIRST_REPLICA)
    number = cluster.send(FIRST_REPLICA, put(KEY, "a1"))
    cluster.run(500 * MS)
    assert isinstance(cluster.replies[number], QuorumTimeout)
    cluster.heal()
    cluster.run(300 * MS)
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    assert all(
        cluster.stored_writes(node, KEY) == ["a1"]
        for node in (FIRST_REPLICA, SECOND_REPLICA, THIRD_REPLICA)
    )


def test_retry_elsewhere_before_the_first_attempt_arrives_is_shown_once() -> None:
    """Two coordinators give one write two dots; readers see one write, and can replace it."""
    cluster = Cluster()
    cluster.isolate(FIRST_REPLICA)
    cluster.send(FIRST_REPLICA, put(KEY, "a1"))
    cluster.run(500 * MS)
    cluster.write(THIRD_REPLICA, put(KEY, "a1"))
    cluster.heal()
    cluster.run(300 * MS)
    read = cluster.read(SECOND_REPLICA, KEY, r=3)
    assert write_names(read) == ["a1"]
    assert cluster.events_of_kind("siblings_created") == []
    cluster.write(THIRD_REPLICA, put(KEY, "b1", read.context))
    assert write_names(cluster.read(SECOND_REPLICA, KEY, r=3)) == ["b1"]


# Read repair.


def test_stale_replica_is_repaired_after_the_reply() -> None:
    cluster = Cluster()
    cluster.isolate(THIRD_REPLICA)
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.heal()
    assert cluster.stored_writes(THIRD_REPLICA, KEY) == []
    number = cluster.send(FIRST_REPLICA, get(KEY))
    cluster.deliver(only=lambda sender, to: THIRD_REPLICA not in (sender, to))
    assert number in cluster.replies
    assert cluster.stored_writes(THIRD_REPLICA, KEY) == []
    cluster.deliver()
    assert cluster.stored_writes(THIRD_REPLICA, KEY) == ["a1"]
    (event,) = cluster.events_of_kind("read_repaired")
    assert event.read_repaired.replica == THIRD_REPLICA
    assert [id.client_id for id in event.read_repaired.write_ids] == ["a"]
    assert cluster.counters(FIRST_REPLICA)["read_repairs"] == 1


def test_stale_coordinator_repairs_itself() -> None:
    cluster = Cluster()
    cluster.isolate(THIRD_REPLICA)
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.heal()
    assert write_names(cluster.read(THIRD_REPLICA, KEY)) == ["a1"]
    assert cluster.stored_writes(THIRD_REPLICA, KEY) == ["a1"]
    assert [event.read_repaired.replica for event in cluster.events_of_kind("read_repaired")] == [
        THIRD_REPLICA
    ]


def test_mismatches_are_counted_with_read_repair_off() -> None:
    cluster = Cluster(DynamoSettings(read_repair=ReadRepair.OFF))
    cluster.isolate(THIRD_REPLICA)
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.heal()
    cluster.read(FIRST_REPLICA, KEY, r=3)
    assert cluster.stored_writes(THIRD_REPLICA, KEY) == []
    assert cluster.counters(FIRST_REPLICA)["read_mismatches"] == 1
    assert cluster.counters(FIRST_REPLICA)["read_repairs_sent"] == 0


def test_late_repair_does_not_undo_a_newer_write() -> None:
    cluster = Cluster()
    cluster.isolate(THIRD_REPLICA)
    old = cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.heal()
    cluster.send(FIRST_REPLICA, get(KEY))
    cluster.deliver(only=lambda sender, to: to != THIRD_REPLICA or _is_load(cluster, sender, to))
    repair, cluster.queue = (
        [envelope for envelope in cluster.queue if envelope[1] == THIRD_REPLICA],
        [],
    )
    assert [bool(envelope[2].batch.repairs) for envelope in repair] == [True]  # type: ignore[attr-defined]
    cluster.write(THIRD_REPLICA, put(KEY, "b1", old.context))
    cluster.write(THIRD_REPLICA, put(KEY, "c1"))
    cluster.queue += repair
    cluster.deliver()
    assert cluster.stored_writes(THIRD_REPLICA, KEY) == ["b1", "c1"]
    assert cluster.events_of_kind("read_repaired") == []


def _is_load(cluster: Cluster, sender: str, to: str) -> bool:
    messages = [envelope[2] for envelope in cluster.queue if envelope[:2] == (sender, to)]
    return any(
        isinstance(message, dynamo_pb2.DynamoMessage) and message.batch.loads
        for message in messages
    )


def test_suspected_replica_does_not_delay_the_repair_of_others() -> None:
    cluster = Cluster()
    cluster.isolate(THIRD_REPLICA)
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.heal()
    cluster.stop(SECOND_REPLICA)
    cluster.run(700 * MS)
    cluster.send(FIRST_REPLICA, get(KEY))
    cluster.deliver()
    assert cluster.stored_writes(THIRD_REPLICA, KEY) == ["a1"]


def test_equal_answers_cause_no_repair() -> None:
    cluster = Cluster()
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.read(FIRST_REPLICA, KEY, r=3)
    assert cluster.counters(FIRST_REPLICA)["read_mismatches"] == 0


# Events.


def test_each_replica_reports_new_siblings_once() -> None:
    cluster = Cluster()
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.write(THIRD_REPLICA, put(KEY, "b1"))
    cluster.read(FIRST_REPLICA, KEY, r=3)
    for node in (FIRST_REPLICA, SECOND_REPLICA, THIRD_REPLICA):
        (event,) = cluster.events_of_kind("siblings_created", node)
        reported = event.siblings_created.versions
        assert sorted(map(write_name, reported)) == ["a1", "b1"]
        assert all(version.value == b"" for version in reported)
        assert cluster.counters(node)["siblings_created"] == 1


def test_resolution_event_lists_the_dropped_siblings() -> None:
    cluster = Cluster()
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.write(THIRD_REPLICA, put(KEY, "b1"))
    context = cluster.read(FIRST_REPLICA, KEY).context
    cluster.write(FIRST_REPLICA, put(KEY, "c1", context))
    event = cluster.events_of_kind("siblings_resolved", FIRST_REPLICA)[0].siblings_resolved
    assert event.resolved_by == write_id("c1")
    assert sorted(map(write_name, event.dropped)) == ["a1", "b1"]
    assert len(cluster.events_of_kind("siblings_resolved")) == 3


def test_overwriting_a_read_version_emits_no_event() -> None:
    cluster = Cluster()
    context = cluster.write(FIRST_REPLICA, put(KEY, "a1")).context
    cluster.write(FIRST_REPLICA, put(KEY, "a2", context))
    kinds = {event.WhichOneof("kind") for _, event in cluster.events}
    assert kinds == {"role_changed"}


def test_suspicion_and_recovery_are_each_reported_once() -> None:
    cluster = Cluster()
    cluster.isolate("n5")
    cluster.run(2 * SECOND)
    assert [
        event.peer_suspected.peer for event in cluster.events_of_kind("peer_suspected", "n1")
    ] == ["n5"]
    assert len(cluster.events_of_kind("peer_suspected", "n5")) == 4
    status = cluster.cores["n1"].status()
    assert {peer.node: peer.alive for peer in status.peers} == {
        "n2": True,
        "n3": True,
        "n4": True,
        "n5": False,
    }
    cluster.heal()
    cluster.run(200 * MS)
    assert [event.peer_trusted.peer for event in cluster.events_of_kind("peer_trusted", "n1")] == [
        "n5"
    ]


# Last write wins.


def test_write_with_a_slow_clock_is_acknowledged_and_lost() -> None:
    """Clock skew causes a lost update. The event names the discarded write."""
    cluster = Cluster(DynamoSettings(versions=Versions.LWW))
    cluster.wall_offset_ns[FIRST_REPLICA] = 5 * SECOND
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.run(SECOND)
    context = cluster.read(THIRD_REPLICA, KEY).context
    acknowledged = cluster.write(THIRD_REPLICA, put(KEY, "b1", context, w=3))
    assert len(acknowledged.served.replicas) == 3
    assert write_names(cluster.read(NON_REPLICA, KEY, r=3)) == ["a1"]
    (event,) = cluster.events_of_kind("version_dropped")
    assert write_name(event.version_dropped.dropped) == "b1"
    assert write_name(event.version_dropped.winner) == "a1"
    assert event.version_dropped.dropped.timestamp_ns < event.version_dropped.winner.timestamp_ns


def test_last_write_wins_returns_one_version() -> None:
    cluster = Cluster(DynamoSettings(versions=Versions.LWW))
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.run(10 * MS)
    cluster.write(THIRD_REPLICA, put(KEY, "b1"))
    assert write_names(cluster.read(NON_REPLICA, KEY, r=3)) == ["b1"]
    dropped = cluster.events_of_kind("version_dropped")
    assert {write_name(event.version_dropped.dropped) for event in dropped} == {"a1"}
    assert len(dropped) == 3
