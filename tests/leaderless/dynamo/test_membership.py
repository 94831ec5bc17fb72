"""Membership changes: ring epochs, partition transfers, and writes during a change."""

from collections import Counter
from dataclasses import replace
from random import Random

import pytest

from leaderless.dynamo import DynamoCore, DynamoSettings
from leaderless.dynamo.ring import assign_partitions, reassign_partitions, ring_from_owners
from leaderless.dynamo.settings import Purge, ReadRepair, RingChanges
from leaderless.v1 import dynamo_pb2
from replication.errors import InvalidRequest, Overloaded, QuorumTimeout
from replication.protocol import Send
from replication.running.client.command import add_member_request, remove_member_request
from replication.running.client.command import replace_member_request as replace_member
from replication.v1 import control_pb2, storage_pb2
from replication.values.versions import EMPTY_VECTOR
from tests.support.faulty.planted_dynamo import ReusesRequestNumbers
from tests.support.harness.dynamo_cluster import MS, SECOND, Cluster, compare_and_set, delete, put

KEYS = [f"k{number}" for number in range(60)]
SETTINGS = DynamoSettings(anti_entropy_ns=0, read_repair=ReadRepair.OFF)
FOUR = ("n1", "n2", "n3", "n4")


def preloaded_cluster(
    settings: DynamoSettings = SETTINGS, spares: tuple[str, ...] = ("n5", "n6")
) -> Cluster:
    """Return a cluster with every key written at W=2; most are on only two replicas."""
    cluster = Cluster(settings, members=FOUR, spares=spares)
    rng = Random(4)
    for number, key in enumerate(KEYS, 1):
        lost = rng.choice(FOUR)
        cluster.send("n1" if lost != "n1" else "n2", put(key, f"a{number}"))
        cluster.queue = [envelope for envelope in cluster.queue if envelope[1] != lost]
        cluster.deliver()
        cluster.run(20 * MS)
    cluster.run(SECOND)
    return cluster


def acknowledged_keys(cluster: Cluster) -> list[str]:
    return [
        key
        for number, key in enumerate(KEYS, 1)
        if isinstance(cluster.replies[number], storage_pb2.PutResponse)
    ]


def lost_keys(cluster: Cluster, node: str = "n1") -> list[str]:
    """Return the acknowledged keys that a quorum read does not find."""
    return [key for key in acknowledged_keys(cluster) if not cluster.read(node, key).versions]


def run_command(cluster: Cluster, node: str, body: control_pb2.CommandRequest) -> str:
    number = cluster.send(node, body, timeout_ns=20 * SECOND)
    cluster.deliver()
    while number not in cluster.replies:
        cluster.run(50 * MS)
    response = cluster.replies[number]
    assert isinstance(response, control_pb2.CommandResponse), response
    return response.words


# Partition assignment.


def test_membership_change_moves_as_few_partitions_as_possible() -> None:
    before = assign_partitions(FOUR, 64)
    joined = reassign_partitions(before, "n5", None)
    assert {new for old, new in zip(before, joined, strict=True) if old != new} == {"n5"}
    assert set(Counter(joined).values()) <= {12, 13}
    left = reassign_partitions(joined, None, "n2")
    assert all(old == new or old == "n2" for old, new in zip(joined, left, strict=True))
    assert set(Counter(left).values()) == {16}
    replaced = reassign_partitions(left, "n9", "n1")
    assert [owner.replace("n1", "n9") for owner in left] == list(replaced)


def test_preference_lists_stay_distinct_after_many_changes() -> None:
    rng, owners = Random(1), assign_partitions(FOUR, 32)
    for step in range(30):
        members = sorted(set(owners))
        joining = f"m{step}" if rng.random() < 0.5 or len(members) < 4 else None
        owners = reassign_partitions(owners, joining, None if joining else rng.choice(members))
        assert all(
            len(set(preference)) == 3 for preference in ring_from_owners(owners, 3).preferences
        )
        shares = Counter(owners).values()
        assert max(shares) - min(shares) <= 3


# Changes.


def test_joined_node_stores_all_keys_that_it_owns() -> None:
    cluster = preloaded_cluster()
    assert not cluster.cores["n5"].status().serving
    assert run_command(cluster, "n2", add_member_request("n5")) == "n5 has joined"
    cluster.run(200 * MS)
    assert {core.status().counters["ring_epoch"] for core in cluster.cores.values()} == {2}
    assert cluster.cores["n5"].status().serving
    owned = {entry.key for entry in cluster.cores["n5"].contents() if "n5" in entry.owners}
    everywhere = {
        entry.key
        for core in cluster.cores.values()
        for entry in core.contents()
        if "n5" in entry.owners
    }
    assert owned == everywhere
    assert owned
    assert lost_keys(cluster) == []
    (moved,) = cluster.events_of_kind("partitions_moved", "n5")
    assert moved.partitions_moved.keys >= len(owned)


@pytest.mark.long
def test_node_leaves_and_a_dead_node_is_replaced() -> None:
    cluster = preloaded_cluster()
    run_command(cluster, "n1", add_member_request("n5"))
    assert run_command(cluster, "n1", remove_member_request("n3")) == "n3 has left"
    assert lost_keys(cluster) == []
    cluster.stop("n2")
    cluster.run(SECOND)
    assert run_command(cluster, "n1", replace_member("n2", "n6")) == "n6 has joined and n2 has left"
    assert lost_keys(cluster, "n6") == []
    peers = {peer.node for peer in cluster.cores["n1"].status().peers}
    assert peers == {"n4", "n5", "n6"}


@pytest.mark.long
def test_writes_during_a_transfer_are_not_lost() -> None:
    cluster = preloaded_cluster(replace(SETTINGS, transfer_bytes_per_s=3000))
    number = cluster.send("n1", add_member_request("n5"), timeout_ns=60 * SECOND)
    cluster.deliver()
    written = []
    for count in range(1, 200):
        if number in cluster.replies:
            break
        key = f"new{count}"
        result = cluster.result(FOUR[count % 4], put(key, f"b{count}"))
        if isinstance(result, storage_pb2.PutResponse):
            written.append(key)
        cluster.run(20 * MS)
    cluster.run(SECOND)
    assert isinstance(cluster.replies[number], control_pb2.CommandResponse)
    assert len(written) > 20
    assert [key for key in written if not cluster.read("n5", key).versions] == []
    assert lost_keys(cluster) == []


@pytest.mark.long
def test_transfer_resumes_after_the_joining_node_is_isolated_and_restarted() -> None:
    cluster = preloaded_cluster(replace(SETTINGS, transfer_bytes_per_s=3000))
    number = cluster.send("n1", add_member_request("n5"), timeout_ns=60 * SECOND)
    cluster.deliver()
    cluster.run(300 * MS)
    cluster.isolate("n5")
    cluster.run(2 * SECOND)
    assert number not in cluster.replies
    cluster.heal()
    cluster.run(SECOND)
    cluster.stop("n5")
    cluster.start("n5")
    cluster.run(10 * SECOND)
    assert isinstance(cluster.replies[number], control_pb2.CommandResponse)
    assert lost_keys(cluster) == []


def test_next_owners_count_while_data_moves() -> None:
    """A write needs a quorum of both the old and the new owners."""
    cluster = preloaded_cluster(spares=("n5",))
    cluster.send("n1", add_member_request("n5"), timeout_ns=60 * SECOND)
    cluster.deliver(only=lambda one, other: "n5" not in (one, other))
    core = cluster.cores["n1"]
    ring = core._node.ring
    assert ring.next_preferences
    partition = next(
        index
        for index, coming in enumerate(ring.next_preferences)
        if "n5" in coming and "n1" in coming and "n1" in ring.preferences[index]
    )
    key = next(
        f"x{number}" for number in range(10_000) if ring.partition(f"x{number}") == partition
    )
    cluster.queue.clear()
    number = cluster.send("n1", put(key, "b1"))
    holder = next(
        owner
        for owner in ring.preferences[partition]
        if owner != "n1" and owner not in ring.next_preferences[partition]
    )
    cluster.deliver(only=lambda one, other: {one, other} <= {"n1", holder})
    assert number not in cluster.replies, "two of the old owners, but one of the new"
    cluster.deliver()
    assert isinstance(cluster.replies[number], storage_pb2.PutResponse)


def test_only_one_membership_change_runs_at_a_time() -> None:
    cluster = preloaded_cluster()
    cluster.send("n1", add_member_request("n5"), timeout_ns=60 * SECOND)
    cluster.deliver(only=lambda one, other: "n5" not in (one, other))
    refused = cluster.result("n2", add_member_request("n6"))
    assert isinstance(refused, Overloaded)
    assert "in progress" in refused.message


def test_repeated_command_gets_the_same_reply() -> None:
    cluster = preloaded_cluster()
    first = cluster.send("n1", add_member_request("n5"), timeout_ns=20 * SECOND)
    cluster.deliver(only=lambda one, other: "n5" not in (one, other))
    again = cluster.send("n2", add_member_request("n5"), timeout_ns=20 * SECOND)
    assert again not in cluster.replies
    cluster.run(2 * SECOND)
    assert cluster.replies[first].words == cluster.replies[again].words == "n5 has joined"  # type: ignore[union-attr]
    assert run_command(cluster, "n3", add_member_request("n5")) == "n5 has joined"


@pytest.mark.long
def test_concurrent_proposals_yield_one_ring_per_epoch() -> None:
    cluster = preloaded_cluster()
    first = cluster.send("n1", add_member_request("n5"), timeout_ns=20 * SECOND)
    second = cluster.send("n3", add_member_request("n6"), timeout_ns=20 * SECOND)
    cluster.run(10 * SECOND)
    results = [cluster.replies[first], cluster.replies[second]]
    assert sum(isinstance(outcome, control_pb2.CommandResponse) for outcome in results) == 1
    assert sum(isinstance(outcome, Overloaded) for outcome in results) == 1
    states = {
        core._ring_manager.state.SerializeToString()
        for core in cluster.cores.values()
        if core.status().serving
    }
    assert len(states) == 1
    assert lost_keys(cluster) == []


@pytest.mark.parametrize(("core", "counted"), [(DynamoCore, False), (ReusesRequestNumbers, True)])
def test_paxos_promise_from_before_a_restart_is_not_counted(
    core: type[DynamoCore], counted: bool
) -> None:
    """Otherwise two nodes can win majorities for different rings (Paxos Made Simple, §2.2)."""
    cluster = Cluster(SETTINGS, FOUR, core, spares=("n5",))
    cluster.send("n1", add_member_request("n5"))
    cluster.deliver(only=lambda sender, to: sender == "n1")
    promises = [envelope for envelope in cluster.queue if envelope[1] == "n1"]
    cluster.stop("n1")
    cluster.start("n1")
    cluster.send("n1", add_member_request("n5"))
    cluster.queue = promises
    cluster.deliver(only=lambda sender, to: to == "n1")
    assert promises
    proposed = [message.movement.vote.HasField("propose") for _, _, message in cluster.queue]  # type: ignore[attr-defined]
    assert any(proposed) == counted


@pytest.mark.long
def test_chunks_of_an_earlier_epoch_are_ignored() -> None:
    cluster = preloaded_cluster()
    run_command(cluster, "n1", add_member_request("n5"))
    late = [
        (node, "n5", effect.message)
        for node in FOUR
        for effect in cluster.effects[node]
        if isinstance(effect, Send) and effect.message.movement.HasField("chunk")  # type: ignore[attr-defined]
    ]
    run_command(cluster, "n1", remove_member_request("n5"))
    cluster.send("n1", add_member_request("n5"))
    cluster.deliver(only=lambda sender, to: sender != "n5")  # n5 requests its partitions now
    before = cluster.counters("n5")
    cluster.queue = late
    cluster.deliver(only=lambda sender, to: to == "n5")
    assert before["transfer_bytes"] > 0
    assert cluster.counters("n5") == before


def test_ring_change_needs_a_majority_of_the_members() -> None:
    cluster = preloaded_cluster()
    cluster.isolate("n1", "n5")
    assert isinstance(cluster.result("n1", add_member_request("n5")), QuorumTimeout)
    assert cluster.cores["n1"].status().counters["ring_epoch"] == 0


@pytest.mark.long
def test_stale_ring_is_refused_and_refreshed() -> None:
    cluster = preloaded_cluster()
    cluster.blocked_links = {(one, "n4") for one in (*FOUR, "n5", "n6")}
    run_command(
        cluster, "n1", replace_member("n2", "n5")
    )  # n4 gains nothing, and is not waited for
    assert cluster.cores["n4"].status().counters["ring_epoch"] == 0
    cluster.heal()
    stale = dynamo_pb2.DynamoMessage(life=1, batch=dynamo_pb2.Batch())
    stale.batch.stores.add(
        number=7, key="k3", siblings=cluster.cores["n1"]._node.encoded_versions("k3")
    )
    core = cluster.cores["n1"]
    core.receive(cluster.instant("n1"), "n4", stale)
    sends = [effect for effect in core.flush(cluster.instant("n1")) if isinstance(effect, Send)]
    answers = [effect.message for effect in sends if effect.to == "n4"]
    assert all(isinstance(message, dynamo_pb2.DynamoMessage) for message in answers)
    epochs = [message.movement.ring.epoch for message in answers if message.HasField("movement")]  # type: ignore[attr-defined]
    assert epochs == [2]
    assert not any(message.batch.stored for message in answers)  # type: ignore[attr-defined]
    assert cluster.counters("n1")["stale_rings_refused"] > 0
    cluster.run(500 * MS)
    assert cluster.cores["n4"].status().counters["ring_epoch"] == 2
    assert lost_keys(cluster, "n4") == []


def test_ring_survives_a_restart_of_all_nodes() -> None:
    cluster = preloaded_cluster()
    run_command(cluster, "n1", add_member_request("n5"))
    for node in list(cluster.cores):
        cluster.stop(node)
    for node in cluster.disks:
        cluster.start(node)
    cluster.run(SECOND)
    assert cluster.cores["n5"].status().serving
    assert cluster.counters("n3")["ring_epoch"] == 2
    assert lost_keys(cluster, "n5") == []


def test_paxos_state_moves_with_its_key() -> None:
    cluster = preloaded_cluster()
    for number in range(1, 9):
        body = compare_and_set("c", number, None, f"v{number}")
        body.key = f"cas{number}"
        assert isinstance(cluster.result("n1", body), storage_pb2.CompareAndSetResponse)
    run_command(cluster, "n1", replace_member("n2", "n5"))
    for number in range(1, 9):
        again = compare_and_set("c", number, None, f"v{number}")
        again.key = f"cas{number}"
        assert isinstance(cluster.result("n5", again), storage_pb2.CompareAndSetResponse)
        other = compare_and_set("d", number, None, "other")
        other.key = f"cas{number}"
        assert not isinstance(cluster.result("n5", other), storage_pb2.CompareAndSetResponse)


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (replace_member("n1", "n2"), "n2 is already a member, so it cannot replace n1"),
        (remove_member_request("n9"), "'n9' is not a member"),
        (replace_member("n1", ""), "needs the name of the joining node"),
    ],
)
def test_impossible_changes_are_refused(body: control_pb2.CommandRequest, message: str) -> None:
    refused = Cluster(SETTINGS, members=FOUR).result("n1", body)
    assert isinstance(refused, InvalidRequest)
    assert message in refused.message


def test_cluster_cannot_shrink_below_n_members() -> None:
    cluster = Cluster(SETTINGS, members=("n1", "n2", "n3"))
    refused = cluster.result("n1", remove_member_request("n2"))
    assert isinstance(refused, InvalidRequest)
    assert "would have 2 members, expected at least n = 3" in refused.message


# Stale reads with eager ring changes.


def keys_lost_after_two_joins(kind: RingChanges) -> list[str]:
    """Join two nodes in turn with very slow transfers; return the keys that reads miss."""
    settings = replace(SETTINGS, ring_changes=kind, transfer_bytes_per_s=50)
    cluster = preloaded_cluster(settings)
    for node in ("n5", "n6"):
        cluster.send("n1", add_member_request(node), timeout_ns=SECOND)
        cluster.run(100 * MS)
    return lost_keys(cluster)


@pytest.mark.long
def test_two_joins_hide_acknowledged_writes_only_with_eager_ring_changes() -> None:
    assert keys_lost_after_two_joins(RingChanges.EAGER)
    assert keys_lost_after_two_joins(RingChanges.JOINT) == []


# Keys that a node no longer owns.


def test_moved_keys_are_dropped_once_the_new_owners_have_them() -> None:
    cluster = preloaded_cluster()
    before = {entry.key for entry in cluster.cores["n4"].contents()}
    run_command(cluster, "n1", add_member_request("n5"))
    cluster.run(SECOND)
    for node in (*FOUR, "n5"):
        for entry in cluster.cores[node].contents():
            assert node in entry.owners, (node, entry.key)
    assert before - {entry.key for entry in cluster.cores["n4"].contents()}
    assert lost_keys(cluster) == []


def test_former_owners_keep_moved_keys_with_eager_ring_changes() -> None:
    cluster = preloaded_cluster(replace(SETTINGS, ring_changes=RingChanges.EAGER))
    before = {entry.key for entry in cluster.cores["n4"].contents()}
    run_command(cluster, "n1", add_member_request("n5"))
    cluster.run(SECOND)
    assert before <= {entry.key for entry in cluster.cores["n4"].contents()}


@pytest.mark.long
@pytest.mark.parametrize("alive", [True, False])
def test_rejoining_node_does_not_undo_deletes(alive: bool) -> None:
    """This holds whether it left gracefully or was removed while it was down.

    While it is not a member, it has no vote on purging tombstones.
    """
    settings = replace(SETTINGS, w=3, purge=Purge.AFTER_REPAIR, tombstone_grace_ns=100 * MS)
    cluster = Cluster(settings, members=(*FOUR, "n5"))
    contexts = {
        key: cluster.write("n1", put(key, f"a{number}")).context
        for number, key in enumerate(KEYS, 1)
    }
    keys_on_n5 = {entry.key for entry in cluster.cores["n5"].contents()}
    if not alive:
        cluster.stop("n5")
        cluster.run(SECOND)
    run_command(cluster, "n1", remove_member_request("n5"))
    cluster.run(SECOND)
    for number, key in enumerate(keys_on_n5):
        cluster.result("n1", delete(key, f"d{number}", contexts[key]))
    cluster.run(3 * SECOND)
    assert all(not cluster.stored_writes(node, key) for node in FOUR for key in keys_on_n5)
    if not alive:
        cluster.start("n5")
    run_command(cluster, "n1", add_member_request("n5"))
    cluster.run(SECOND)
    assert {entry.key for entry in cluster.cores["n5"].contents()}.isdisjoint(keys_on_n5)
    assert len(keys_on_n5) > 5
    assert all(not cluster.read("n1", key, 3).versions for key in keys_on_n5)


def test_former_primary_does_not_reuse_dots_as_a_fallback() -> None:
    """Its earlier dots are in its primary store, not in its fallback store."""
    cluster = Cluster(DynamoSettings(anti_entropy_ns=0), members=FOUR)
    node = cluster.cores["n1"]._node
    key = next(candidate for candidate in KEYS if "n1" in node.ring.preference_list(candidate))
    first = cluster.write("n1", put(key, "a1"))
    second = (node.actor, first.dot.counter + 1)
    assert node.next_dot(key, EMPTY_VECTOR) == second
    siblings, encoded = node.replica.siblings(key), node.replica.encoded_versions(key)
    node.replica.drop(key)
    node.merge(key, siblings, encoded, node.fallback_store)
    assert node.next_dot(key, EMPTY_VECTOR) == second
