"""Sloppy quorums and hinted handoff: choice of fallback nodes, hint storage and replay.

"acorn" is stored on n1, n2 and n3 of five nodes; its fallback nodes are n4, then n5.
"""

from dataclasses import replace

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.ring import NO_FALLBACKS, choose_targets, reassign_partitions
from leaderless.dynamo.settings import Hints, Quorum, ReadRepair
from leaderless.v1.dynamo_pb2 import RingState
from replication.errors import InvalidRequest, Overloaded, QuorumUnreachable
from replication.v1 import storage_pb2
from tests.support.harness.dynamo_cluster import MS, SECOND, Cluster, delete, get, put, write_name

KEY = "acorn"
PRIMARIES = ("n1", "n2", "n3")
STRICT = DynamoSettings(read_repair=ReadRepair.OFF, anti_entropy_ns=0)
SLOPPY = replace(STRICT, quorum=Quorum.SLOPPY)


def cluster_with_dead(settings: DynamoSettings, *dead: str) -> Cluster:
    """Return a cluster in which these nodes are stopped and already suspected."""
    cluster = Cluster(settings)
    for node in dead:
        cluster.stop(node)
    cluster.run(700 * MS)
    return cluster


def fallback_by_replica(
    response: storage_pb2.PutResponse | storage_pb2.GetResponse,
) -> dict[str, bool]:
    return {replica.node: replica.fallback for replica in response.served.replicas}


def write_names(response: storage_pb2.GetResponse) -> list[str]:
    return sorted(write_name(version) for version in response.versions)


def test_no_fallback_is_used_while_all_primaries_are_alive() -> None:
    targets = choose_targets(PRIMARIES, ("n4",), lambda node: True, "n1")
    assert targets.recipients == PRIMARIES
    assert targets.primary_by_fallback == NO_FALLBACKS


def test_live_fallbacks_replace_dead_primaries_in_ring_order() -> None:
    targets = choose_targets(PRIMARIES, ("n4", "n5"), lambda node: node not in ("n1", "n4"), "n2")
    assert targets.recipients == ("n2", "n3", "n5")
    assert targets.primary_by_fallback == {"n5": "n1"}


def test_dead_primary_without_a_fallback_is_asked_anyway() -> None:
    targets = choose_targets(PRIMARIES, (), lambda node: node != "n3", "n1")
    assert targets.recipients == PRIMARIES
    assert targets.primary_by_fallback == NO_FALLBACKS


def test_coordinator_that_is_not_a_primary_acts_as_a_fallback() -> None:
    targets = choose_targets(PRIMARIES, ("n4", "n5"), lambda node: True, "n5")
    assert targets.recipients == ("n1", "n2", "n5")
    assert targets.primary_by_fallback == {"n5": "n3"}


def test_sloppy_quorum_counts_fallbacks_and_marks_them() -> None:
    cluster = cluster_with_dead(SLOPPY, "n1", "n2")
    written = cluster.write("n3", put(KEY, "a1", w=3))
    assert fallback_by_replica(written) == {"n3": False, "n4": True, "n5": True}
    assert {event.hint_stored.target for event in cluster.events_of_kind("hint_stored")} == {
        "n1",
        "n2",
    }
    assert write_names(cluster.read("n3", KEY, r=3)) == ["a1"]


def test_strict_quorum_refuses_a_write_with_two_dead_primaries() -> None:
    cluster = cluster_with_dead(STRICT, "n1", "n2")
    assert cluster.result("n3", put(KEY, "a1")) == QuorumUnreachable(2, 1)


def test_fallbacks_accept_a_write_when_all_primaries_are_dead() -> None:
    cluster = cluster_with_dead(SLOPPY, *PRIMARIES)
    assert set(fallback_by_replica(cluster.write("n4", put(KEY, "a1"))).values()) == {True}
    assert write_names(cluster.read("n5", KEY)) == ["a1"]
    for node in PRIMARIES:
        cluster.start(node)
    cluster.run(SECOND)
    assert [cluster.stored_writes(node, KEY) for node in ("n1", "n2", "n3", "n4")] == [
        ["a1"]
    ] * 3 + [[]]
    assert write_names(cluster.read("n1", KEY, r=2)) == ["a1"]


def test_pr_and_pw_do_not_count_fallbacks() -> None:
    cluster = cluster_with_dead(SLOPPY, "n1", "n2")
    body = put(KEY, "a1")
    body.pw = 2
    assert cluster.result("n3", body) == QuorumUnreachable(2, 1)
    assert cluster.result("n3", storage_pb2.GetRequest(key=KEY, pr=2)) == QuorumUnreachable(2, 1)
    body.pw = 1
    cluster.write("n3", body)


def test_pr_and_pw_can_be_set_for_the_cluster() -> None:
    cluster = cluster_with_dead(replace(SLOPPY, pr=2, pw=2), "n1", "n2")
    assert cluster.result("n3", put(KEY, "a1")) == QuorumUnreachable(2, 1)
    assert cluster.result("n3", get(KEY)) == QuorumUnreachable(2, 1)


def test_hints_are_delivered_when_the_target_returns() -> None:
    cluster = cluster_with_dead(SLOPPY, "n1")
    cluster.write("n2", put(KEY, "a1"))
    (stored,) = cluster.events_of_kind("hint_stored")
    assert stored.hint_stored.stand_in
    assert cluster.events_of_kind("hints_delivered") == []
    cluster.start("n1")
    cluster.run(300 * MS)
    (delivered,) = cluster.events_of_kind("hints_delivered")
    assert (delivered.hints_delivered.target, delivered.hints_delivered.hints) == ("n1", 1)
    assert cluster.stored_writes("n1", KEY) == ["a1"]
    assert cluster.disks["n4"].spaces["hints"] == {}
    assert cluster.disks["n4"].spaces["stand-in"] == {}


def test_fallback_that_became_a_primary_still_hands_off_its_hints() -> None:
    cluster = Cluster(SLOPPY)
    cluster.write("n1", put(KEY, "t1"))
    node = cluster.cores["n1"]._node
    theirs, encoded = node.replica.siblings(KEY), node.replica.encoded_versions(KEY)
    others = ("n1", "n2", "n3", "n5")
    for name in others:
        cluster.stop(name)
    cluster.run(700 * MS)
    assert fallback_by_replica(cluster.write("n4", put(KEY, "m1", w=1))) == {"n4": True}
    cluster.cores["n4"]._node.merge(KEY, theirs, encoded)  # as after a ring change
    assert write_names(cluster.read("n4", KEY, r=1)) == ["m1", "t1"]
    for name in others:
        cluster.start(name)
    cluster.run(SECOND)
    handed = {event.hint_stored.target for event in cluster.events_of_kind("hint_stored")}
    assert handed
    assert all(cluster.stored_writes(name, KEY) == ["m1", "t1"] for name in handed)


def test_contents_mark_fallback_copies() -> None:
    cluster = cluster_with_dead(SLOPPY, "n1")
    cluster.write("n2", put(KEY, "a1"))
    (kept,) = cluster.cores["n4"].contents()
    assert (kept.key, kept.stand_in, list(kept.owners)) == (KEY, True, list(PRIMARIES))
    assert not any(entry.stand_in for entry in cluster.cores["n2"].contents())


def test_strict_coordinator_keeps_the_hint() -> None:
    cluster = cluster_with_dead(STRICT, "n3")
    cluster.write("n1", put(KEY, "a1"))
    cluster.run(100 * MS)
    cluster.start("n3")
    cluster.run(300 * MS)
    assert cluster.stored_writes("n3", KEY) == ["a1"]


def test_replica_that_times_out_gets_a_hint() -> None:
    """No node suspected n3, and the write was acknowledged long before the timeout."""
    cluster = Cluster(STRICT)
    cluster.isolate("n3")
    cluster.write("n1", put(KEY, "a1"))
    assert cluster.events_of_kind("hint_stored") == []
    cluster.run(500 * MS)
    assert [event.hint_stored.target for event in cluster.events_of_kind("hint_stored")] == ["n3"]


def test_level_any_counts_a_hint_as_a_write() -> None:
    cluster = cluster_with_dead(STRICT, *PRIMARIES)
    written = cluster.write("n4", put(KEY, "a1", level=storage_pb2.CONSISTENCY_ANY))
    assert fallback_by_replica(written) == {"n4": True}
    cluster.start("n2")
    cluster.run(SECOND)
    assert cluster.stored_writes("n2", KEY) == ["a1"]
    cluster.start("n1")
    cluster.start("n3")
    cluster.run(SECOND)
    assert cluster.stored_writes("n1", KEY) == cluster.stored_writes("n3", KEY) == ["a1"]
    assert cluster.disks["n4"].spaces["stand-in"] == {}


def test_level_any_is_refused_for_reads_and_with_hints_off() -> None:
    level = storage_pb2.CONSISTENCY_ANY
    assert isinstance(Cluster(STRICT).result("n4", get(KEY, level=level)), InvalidRequest)
    cluster = Cluster(replace(STRICT, hints=Hints.OFF))
    assert isinstance(cluster.result("n4", put(KEY, "a1", level=level)), InvalidRequest)


@pytest.mark.long
def test_fallbacks_never_reuse_a_dot() -> None:
    """This holds although they drop the key after each handoff, and across a restart."""
    cluster = cluster_with_dead(SLOPPY, *PRIMARIES)
    dots = []
    for round_number in range(1, 5):
        written = cluster.write("n4", put(KEY, f"a{round_number}"))
        dots.append((written.dot.actor, written.dot.counter))
        for node in PRIMARIES:
            cluster.start(node)
        cluster.run(SECOND)
        assert cluster.disks["n4"].spaces["stand-in"] == {}
        for node in PRIMARIES:
            cluster.stop(node)
        if round_number == 2:
            cluster.stop("n4")
            cluster.start("n4")
        cluster.run(700 * MS)
    assert len(set(dots)) == 4
    for node in PRIMARIES:
        cluster.start(node)
    cluster.run(SECOND)
    assert write_names(cluster.read("n1", KEY, r=3)) == ["a1", "a2", "a3", "a4"]


@pytest.mark.parametrize(("hints", "kept"), [(Hints.BUFFERED, 0), (Hints.DURABLE, 1)])
def test_a_crash_loses_buffered_hints(hints: Hints, kept: int) -> None:
    cluster = cluster_with_dead(replace(STRICT, hints=hints), "n3")
    cluster.write("n1", put(KEY, "a1"))
    cluster.stop("n1")
    cluster.start("n1")
    cluster.start("n3")
    cluster.run(SECOND)
    assert len(cluster.stored_writes("n3", KEY)) == kept


def test_a_fallback_drops_its_copy_if_a_crash_has_lost_the_last_hint() -> None:
    """The hint for n1 is delivered, and the buffered one for n3 then keeps the copy."""
    cluster = cluster_with_dead(replace(SLOPPY, hints=Hints.BUFFERED), "n1", "n3")
    cluster.write("n2", put(KEY, "a1"))
    cluster.cores["n4"]._handoff.store_hint(cluster.instant("n4"), "n3", KEY)
    cluster.start("n1")
    cluster.run(300 * MS)
    assert cluster.disks["n4"].spaces["stand-in"]
    assert not cluster.disks["n4"].spaces["hints"]
    cluster.stop("n4")
    cluster.start("n4")
    cluster.run(SECOND)
    assert not cluster.disks["n4"].spaces["stand-in"]


def adopt_ring_without(cluster: Cluster, node: str, *leaving: str) -> tuple[str, ...]:
    """Let ``node`` learn that the nodes ``leaving`` are gone; return the new owners of the key."""
    core = cluster.cores[node]
    owners = core.ring_manager.state.owners
    for gone in leaving:
        owners = reassign_partitions(owners, None, gone)
    core.ring_manager.adopt_ring(cluster.instant(node), RingState(epoch=1, owners=owners))
    cluster.apply_effects(node, core.flush(cluster.instant(node)))
    return core.node_state.ring.preference_list(KEY)


def hint_targets(cluster: Cluster, node: str) -> set[str]:
    return {event.hint_stored.target for event in cluster.events_of_kind("hint_stored", node)}


def test_a_write_in_flight_leaves_no_hint_for_a_primary_that_has_left() -> None:
    """A write that counts on a fallback node keeps the targets of the old ring."""
    cluster = cluster_with_dead(SLOPPY, "n2")
    cluster.send("n1", put(KEY, "a1"))
    owners = adopt_ring_without(cluster, "n1", "n1", "n2")
    assert hint_targets(cluster, "n1") == set(owners)


def test_a_fallback_for_a_node_that_has_left_keeps_the_write_for_the_new_owners() -> None:
    cluster = Cluster(SLOPPY)
    cluster.write("n2", put(KEY, "a1"))
    replica = cluster.cores["n2"].node_state.replica
    owners = adopt_ring_without(cluster, "n4", "n1")
    core, now = cluster.cores["n4"], cluster.instant("n4")
    copy = replica.siblings(KEY), replica.encoded_versions(KEY)
    assert core._handoff.store_as_fallback(now, "n1", KEY, *copy)
    cluster.apply_effects("n4", core.flush(now))
    assert hint_targets(cluster, "n4") == set(owners) - {"n4"}


def test_buffered_hints_are_flushed_after_the_interval() -> None:
    cluster = cluster_with_dead(replace(STRICT, hints=Hints.BUFFERED, hint_flush_ns=SECOND), "n3")
    cluster.write("n1", put(KEY, "a1"))
    assert "hints" not in cluster.disks["n1"].spaces
    cluster.run(1_300 * MS)
    assert len(cluster.disks["n1"].spaces["hints"]) == 1


def test_hints_wait_for_the_delay_after_every_return_of_their_target() -> None:
    delayed = replace(STRICT, hint_delay_min_ns=SECOND, hint_delay_max_ns=1_500 * MS)
    cluster = Cluster(delayed)
    for outage, client in enumerate(("a1", "b1")):
        cluster.stop("n3")
        cluster.run(700 * MS)
        cluster.write("n1", put(KEY, client))
        cluster.run(1_500 * MS)
        cluster.start("n3")
        cluster.run(950 * MS)
        assert len(cluster.stored_writes("n3", KEY)) == outage
        cluster.run(900 * MS)
        assert len(cluster.stored_writes("n3", KEY)) == outage + 1


def test_hints_that_count_for_a_quorum_are_never_buffered() -> None:
    cluster = cluster_with_dead(replace(SLOPPY, hints=Hints.BUFFERED), "n1")
    cluster.write("n2", put(KEY, "a1"))
    assert len(cluster.disks["n4"].spaces["hints"]) == 1


def test_no_hint_is_stored_after_the_hint_window() -> None:
    cluster = cluster_with_dead(replace(STRICT, hint_window_ns=2 * SECOND), "n3")
    keys = [f"k{number}" for number in range(300)]
    mine = [
        key for key in keys if cluster.cores["n1"]._node.ring.preference_list(key) == PRIMARIES
    ][:4]
    for number, key in enumerate(mine, 1):
        cluster.write("n1", put(key, f"a{number}"))
        cluster.run(SECOND + 50 * MS)
    refused = [event.hint_refused for event in cluster.events_of_kind("hint_refused", "n1")]
    assert {(refusal.key, refusal.reason) for refusal in refused} == {
        (mine[2], "window"),
        (mine[3], "window"),
    }
    cluster.start("n3")
    cluster.run(SECOND)
    assert [len(cluster.stored_writes("n3", key)) for key in mine] == [1, 1, 0, 0]


def test_hints_expire_and_are_counted() -> None:
    cluster = cluster_with_dead(replace(STRICT, hint_expiry_ns=2 * SECOND), "n3")
    cluster.write("n1", put(KEY, "a1"))
    cluster.run(2_500 * MS)
    (expired,) = cluster.events_of_kind("hint_expired")
    assert expired.hint_expired.age_ns >= 2 * SECOND
    assert cluster.counters("n1")["hints_expired"] == 1
    assert cluster.disks["n1"].spaces["hints"] == {}


def test_fallback_at_its_hint_limit_does_not_acknowledge() -> None:
    cluster = cluster_with_dead(replace(SLOPPY, hints_max=1, w=3), "n1")
    other = next(
        key
        for key in (f"k{number}" for number in range(300))
        if cluster.cores["n2"]._node.ring.preference_list(key) == PRIMARIES
        and cluster.cores["n2"]._node.ring.fallback_nodes(key)[0] == "n4"
    )
    cluster.write("n2", put(KEY, "a1"))
    assert not isinstance(cluster.result("n2", put(other, "b1")), storage_pb2.PutResponse)
    (refused,) = cluster.events_of_kind("hint_refused", "n4")
    assert refused.hint_refused.reason == "full"


@pytest.mark.long
def test_replay_respects_its_rate_limit() -> None:
    """At 10,000 bytes/s per sender, n3 receives one 2,000-byte key every 200 ms.

    A page holds at most 50 ms of traffic at that rate, since client requests queue behind it.
    """
    settings = replace(STRICT, hint_bytes_per_s=40_000)
    cluster = cluster_with_dead(settings, "n3")
    ring = cluster.cores["n1"]._node.ring
    keys = [
        key
        for key in (f"k{number}" for number in range(2_000))
        if "n3" in ring.preference_list(key)
    ]
    for number, key in enumerate(keys[:120], 1):
        body = put(key, f"a{number}")
        body.value = b"x" * 2_000
        cluster.write("n1", body)
    waiting = len(cluster.events_of_kind("hint_stored", "n1"))
    assert waiting > 40
    cluster.start("n3")
    cluster.run(300 * MS)
    first = cluster.counters("n1")["hints_delivered"]
    assert 0 < first <= 2
    cluster.run(SECOND)
    assert first < cluster.counters("n1")["hints_delivered"] <= first + 5
    cluster.run(20 * SECOND)
    assert cluster.counters("n1")["hints_delivered"] == waiting


def test_replay_waits_while_clients_keep_the_node_busy() -> None:
    cluster = cluster_with_dead(replace(STRICT, pending_max=100), "n3")
    cluster.write("n1", put(KEY, "a1"))
    cluster.run(600 * MS)
    cluster.start("n3")
    cluster.blocked_links |= {("n2", "n1"), ("n3", "n1")}
    cluster.deliver()
    cluster.blocked_links.clear()
    for _ in range(30):
        cluster.send("n1", get(KEY, r=2), timeout_ns=400 * MS)
    cluster.queue.clear()
    cluster.run(200 * MS)
    assert cluster.counters("n1")["hint_replays_deferred"] >= 1
    assert cluster.events_of_kind("hints_delivered") == []
    cluster.run(SECOND)
    assert len(cluster.events_of_kind("hints_delivered")) == 1


def test_replay_waits_while_timers_fire_late() -> None:
    """A node that only runs every 250 ms is overloaded, and serves its clients first."""
    cluster = cluster_with_dead(STRICT, "n3")
    cluster.write("n1", put(KEY, "a1"))
    cluster.start("n3")
    for _ in range(8):
        cluster.now_ns += 240 * MS
        cluster.run(10 * MS)
    assert cluster.events_of_kind("hints_delivered") == []
    cluster.run(SECOND)
    assert len(cluster.events_of_kind("hints_delivered")) == 1


def test_overloaded_node_refuses_requests_without_side_effects() -> None:
    cluster = Cluster(replace(STRICT, pending_max=100))
    numbers = [cluster.send("n1", put(KEY, f"a{number}")) for number in range(1, 103)]
    refused = [cluster.replies[number] for number in numbers if number in cluster.replies]
    assert len(refused) == 2
    assert all(isinstance(refusal, Overloaded) for refusal in refused)
    assert cluster.counters("n1")["overloaded"] == 2


def test_deleted_key_is_handed_off_as_a_tombstone() -> None:
    cluster = Cluster(SLOPPY)
    context = cluster.write("n1", put(KEY, "a1", w=3)).context
    cluster.stop("n1")
    cluster.run(700 * MS)
    cluster.result("n2", delete(KEY, "b1", context))
    cluster.start("n1")
    cluster.run(SECOND)
    assert cluster.stored_writes("n1", KEY) == ["b1"]
