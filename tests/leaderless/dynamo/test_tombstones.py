"""Tombstone purging: when it happens, how it resurrects deleted keys, and what prevents that.

"acorn" is stored on n1, n2 and n3 of five nodes.
"""

from dataclasses import replace

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import Hints, Purge, Quorum, ReadRepair
from leaderless.dynamo.writes import WriteCoordinator
from replication.protocol import Instant
from replication.running.client.command import remove_member_request
from replication.v1 import storage_pb2
from replication.values.versions import Versions
from tests.support.harness.dynamo_cluster import (
    MS,
    SECOND,
    WALL_NS,
    Cluster,
    delete,
    put,
    write_name,
)

KEY = "acorn"
READ_REPAIR_ONLY = DynamoSettings(hints=Hints.OFF, anti_entropy_ns=0, tombstone_grace_ns=2 * SECOND)
TIME = replace(READ_REPAIR_ONLY, purge=Purge.TIME)
AFTER_REPAIR = replace(READ_REPAIR_ONLY, purge=Purge.AFTER_REPAIR)


def write_names(response: storage_pb2.GetResponse) -> list[str]:
    return sorted(write_name(version) for version in response.versions)


def deleted_while_n3_was_down(settings: DynamoSettings) -> Cluster:
    """Return a cluster in which n3 still has a deleted value long after the grace period."""
    cluster = Cluster(settings)
    context = cluster.write("n1", put(KEY, "a1", w=3)).context
    cluster.stop("n3")
    cluster.run(700 * MS)
    assert isinstance(cluster.result("n1", delete(KEY, "a2", context)), storage_pb2.DeleteResponse)
    cluster.run(4 * SECOND)
    cluster.start("n3")
    cluster.run(SECOND)
    return cluster


def test_purging_by_time_resurrects_a_deleted_key() -> None:
    cluster = deleted_while_n3_was_down(TIME)
    assert cluster.stored_writes("n1", KEY) == cluster.stored_writes("n2", KEY) == []
    assert write_names(cluster.read("n1", KEY, r=3)) == ["a1"]
    cluster.deliver()
    assert [cluster.stored_writes(node, KEY) for node in ("n1", "n2", "n3")] == [["a1"]] * 3
    undone = cluster.events_of_kind("delete_undone")
    assert {write_name(event.delete_undone.version) for event in undone} == {"a1"}
    assert cluster.counters("n1")["deletes_undone"] == 1


def test_many_tombstones_are_purged_in_several_steps() -> None:
    cluster = Cluster(replace(TIME, n=5, purge_keys_per_step=2))
    for number in range(5):
        cluster.result("n1", delete(f"k{number}", f"a{number + 1}", b""))
    cluster.run(100 * MS)
    core, now = cluster.cores["n1"], cluster.instant("n1")
    later = Instant(now.monotonic_ns + 3 * SECOND, now.wall_ns + 3 * SECOND)
    keys_left = []
    for _ in range(3):
        core.wake(later)
        keys_left.append(len(core.node_state.replica))
    assert keys_left == [3, 1, 0]


def test_resurrection_is_reported_after_the_key_was_deleted_and_purged_again() -> None:
    cluster = deleted_while_n3_was_down(TIME)
    cluster.stop("n3")
    assert isinstance(cluster.result("n1", delete(KEY, "a3", b"")), storage_pb2.DeleteResponse)
    cluster.run(4 * SECOND)
    cluster.start("n3")
    cluster.run(SECOND)
    assert write_names(cluster.read("n1", KEY, r=3)) == ["a1"]
    cluster.deliver()
    undone = cluster.events_of_kind("delete_undone")
    assert {write_name(event.delete_undone.version) for event in undone} == {"a1"}


def test_key_stays_deleted_unless_tombstones_are_purged_by_time() -> None:
    for purge in (Purge.NEVER, Purge.AFTER_REPAIR):
        cluster = deleted_while_n3_was_down(replace(READ_REPAIR_ONLY, purge=purge))
        assert cluster.stored_writes("n1", KEY) == ["a2"]
        assert write_names(cluster.read("n1", KEY, r=3)) == ["a2"]
        assert cluster.events_of_kind("delete_undone") == []


def test_tombstone_is_purged_everywhere_after_repair() -> None:
    cluster = deleted_while_n3_was_down(AFTER_REPAIR)
    assert cluster.events_of_kind("tombstone_purged") == []
    cluster.read("n1", KEY, r=3)
    cluster.run(2 * SECOND)
    assert len(cluster.events_of_kind("tombstone_purged")) == 3
    for node in ("n1", "n2", "n3"):
        assert cluster.stored_writes(node, KEY) == []
        assert cluster.disks[node].spaces["kv"] == {}
    assert write_names(cluster.read("n2", KEY, r=3)) == []


def test_grace_period_longer_than_the_outage_keeps_the_delete() -> None:
    cluster = deleted_while_n3_was_down(replace(TIME, tombstone_grace_ns=60 * SECOND))
    assert write_names(cluster.read("n1", KEY, r=3)) == ["a2"]


def test_hint_for_the_key_prevents_the_purge() -> None:
    """n4 has the old value as a fallback for n3 and cannot reach it; all others agree to purge."""
    settings = replace(AFTER_REPAIR, hints=Hints.DURABLE, quorum=Quorum.SLOPPY)
    cluster = Cluster(settings)
    cluster.isolate("n3")
    cluster.run(700 * MS)
    context = cluster.write("n1", put(KEY, "a1", w=3)).context
    cluster.heal()
    cluster.blocked_links |= {("n4", "n3")}
    cluster.run(200 * MS)
    cluster.result("n1", delete(KEY, "a2", context))
    cluster.run(4 * SECOND)
    assert cluster.stored_writes("n3", KEY) == ["a2"]
    assert cluster.events_of_kind("tombstone_purged") == []
    cluster.heal()
    cluster.run(2 * SECOND)
    assert len(cluster.events_of_kind("tombstone_purged")) == 3


def test_grace_period_continues_after_a_restart() -> None:
    cluster = Cluster(TIME)
    context = cluster.write("n1", put(KEY, "a1", w=3)).context
    cluster.result("n1", delete(KEY, "a2", context))
    cluster.run(SECOND)
    for node in ("n1", "n2", "n3"):
        cluster.stop(node)
        cluster.start(node)
    cluster.run(500 * MS)
    assert cluster.stored_writes("n1", KEY) == ["a2"]
    cluster.run(700 * MS)
    assert cluster.stored_writes("n1", KEY) == []


def test_rewritten_key_is_not_purged() -> None:
    cluster = Cluster(TIME)
    context = cluster.write("n1", put(KEY, "a1", w=3)).context
    response = cluster.result("n1", delete(KEY, "a2", context))
    assert isinstance(response, storage_pb2.DeleteResponse)
    cluster.write("n1", put(KEY, "a3", response.context))
    cluster.run(4 * SECOND)
    assert cluster.stored_writes("n1", KEY) == ["a3"]


def test_second_delete_restarts_the_grace_period() -> None:
    for settings in (TIME, AFTER_REPAIR):
        cluster = Cluster(settings)
        context = cluster.write("n1", put(KEY, "a1", w=3)).context
        cluster.result("n1", delete(KEY, "a2", context))
        cluster.run(1500 * MS)
        cluster.write("n1", put(KEY, "a3", w=3))
        cluster.result("n1", delete(KEY, "a4", cluster.read("n1", KEY).context))
        cluster.run(SECOND)  # the first delete's grace period has ended
        assert cluster.stored_writes("n1", KEY) == ["a4"]
        cluster.run(2 * SECOND)
        assert cluster.stored_writes("n1", KEY) == []


def test_write_after_a_purge_is_not_covered_by_an_old_tombstone() -> None:
    """Dots are not reused, so no tombstone on another replica covers the new write."""
    cluster = Cluster(TIME)
    cluster.write("n1", put(KEY, "a1", w=3))
    cluster.isolate("n2")
    cluster.result("n1", delete(KEY, "a2", cluster.read("n1", KEY).context))
    cluster.wall_offset_ns["n3"] = -60 * SECOND  # n3 keeps the tombstone for longer
    cluster.run(4 * SECOND)
    assert cluster.stored_writes("n1", KEY) == []
    assert cluster.stored_writes("n3", KEY) == ["a2"]
    cluster.heal()
    cluster.run(SECOND)
    written = cluster.write("n1", put(KEY, "b1", w=3))
    assert written.dot.counter == 3
    assert "b1" in write_names(cluster.read("n3", KEY, r=3))


def test_replicas_do_not_keep_a_tombstone_alive_for_each_other() -> None:
    """A tombstone that anti-entropy restores keeps its original age."""
    settings = replace(TIME, anti_entropy_ns=200 * MS, read_repair=ReadRepair.OFF)
    cluster = Cluster(settings)
    context = cluster.write("n1", put(KEY, "a1", w=3)).context
    cluster.result("n1", delete(KEY, "a2", context))
    cluster.wall_offset_ns["n3"] = -SECOND
    cluster.run(6 * SECOND)
    assert [cluster.stored_writes(node, KEY) for node in ("n1", "n2", "n3")] == [[], [], []]


def test_purging_by_time_resurrects_keys_with_last_write_wins_too() -> None:
    cluster = deleted_while_n3_was_down(replace(TIME, versions=Versions.LWW))
    assert write_names(cluster.read("n1", KEY, r=3)) == ["a1"]
    assert cluster.events_of_kind("delete_undone")


def test_tombstone_is_purged_after_its_first_primary_has_left() -> None:
    cluster = Cluster(AFTER_REPAIR)
    context = cluster.write("n4", put(KEY, "a1", w=3)).context
    cluster.result("n4", delete(KEY, "a2", context))
    cluster.stop("n1")  # so that the tombstone cannot be purged yet
    cluster.run(3 * SECOND)
    cluster.send("n4", remove_member_request("n1"))
    cluster.run(3 * SECOND)
    owners = cluster.cores["n4"]._node.ring.preference_list(KEY)
    assert [cluster.stored_writes(node, KEY) for node in owners] == [[], [], []]


DAY = 86_400 * SECOND
LWW_TIME = replace(TIME, versions=Versions.LWW)


def stamped(request, timestamp_ns: int):
    request.timestamp_ns = timestamp_ns
    return request


@pytest.mark.parametrize("timestamp_ns", [WALL_NS - 11 * DAY, WALL_NS + DAY])
def test_the_grace_period_does_not_depend_on_the_timestamp_of_the_delete(timestamp_ns) -> None:
    cluster = Cluster(LWW_TIME)
    cluster.result("n1", stamped(delete(KEY, "a1"), timestamp_ns))
    cluster.run(SECOND)
    cluster.write("n1", stamped(put(KEY, "b1"), timestamp_ns - 1))
    assert write_names(cluster.read("n1", KEY, r=3)) == ["a1"]
    cluster.run(2 * SECOND)
    assert cluster.stored_writes("n1", KEY) == []


def test_a_tombstone_of_an_earlier_release_gets_a_whole_grace_period_after_the_start(monkeypatch):
    new_version = WriteCoordinator._new_version

    def without_deletion_time(*arguments):
        version = new_version(*arguments)
        version.ClearField("deleted_ns")
        return version

    monkeypatch.setattr(WriteCoordinator, "_new_version", without_deletion_time)
    cluster = Cluster(LWW_TIME)
    cluster.result("n1", stamped(delete(KEY, "a1"), WALL_NS - 11 * DAY))
    cluster.run(SECOND)
    cluster.stop("n1")
    cluster.start("n1")
    cluster.run(1_500 * MS)
    assert cluster.stored_writes("n1", KEY) == ["a1"]
    cluster.run(SECOND)
    assert cluster.stored_writes("n1", KEY) == []


@pytest.mark.parametrize(("put_at", "delete_at"), [("n1", "n2"), ("n2", "n1")])
def test_a_delete_wins_a_tie_at_any_coordinator(put_at: str, delete_at: str) -> None:
    cluster = Cluster(LWW_TIME)
    cluster.write(put_at, stamped(put(KEY, "a1", w=3), WALL_NS))
    cluster.result(delete_at, stamped(delete(KEY, "b1"), WALL_NS))
    assert write_names(cluster.read("n1", KEY, r=3)) == ["b1"]
