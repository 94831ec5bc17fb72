"""A node that lacks much data receives each key about once, in steps of bounded size."""

from dataclasses import replace

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import Hints, Purge, Quorum, ReadRepair
from replication.protocol import Erase, Persist, Send
from replication.running.client.command import add_member_request, remove_member_request
from replication.running.client.command import replace_member_request as replace_member
from replication.v1 import control_pb2, storage_pb2
from replication.values.versions import Versions
from tests.benchmarks.repair_traffic import encoded_write, measure
from tests.support.harness.dynamo_cluster import MS, SECOND, Cluster, compare_and_set, put

THREE = ("n1", "n2", "n3")
NO_REPAIR = DynamoSettings(anti_entropy_ns=0, read_repair=ReadRepair.OFF, hints=Hints.OFF)
ONLY_MERKLE = replace(NO_REPAIR, anti_entropy_ns=200 * MS)


def preload(cluster: Cluster, keys: list[str], value_bytes: int, lacking: str = "") -> None:
    """Restart all nodes with ``keys`` on the disks of their owners, except for ``lacking``."""
    ring, encoded = cluster.cores["n1"].node_state.ring, encoded_write(1, value_bytes)
    for key in keys:
        for owner in {*ring.preference_list(key)} - {lacking}:
            cluster.disks[owner].spaces.setdefault("kv", {})[key.encode()] = encoded
    for node in list(cluster.cores):
        cluster.stop(node)
        cluster.start(node)
    cluster.deliver()


def numbered_keys(count: int) -> list[str]:
    return [f"k{number}" for number in range(count)]


def total(cluster: Cluster, counter: str) -> int:
    return sum(cluster.counters(node)[counter] for node in cluster.cores)


def most_erased_in_a_step(cluster: Cluster, node: str, space: str) -> int:
    return max(
        sum(isinstance(write, Erase) and write.space == space for write in effect.writes)
        for effect in cluster.effects[node]
        if isinstance(effect, Persist)
    )


# Bytes.


@pytest.mark.long
@pytest.mark.parametrize("nodes", [3, 5])
@pytest.mark.parametrize(
    "case", ["rebuild", "rebuild-failover", "stale", "hints", "join", "replace"]
)
def test_node_receives_each_key_about_once(case: str, nodes: int) -> None:
    assert 1 < measure(case, key_count=300, value_bytes=20_000, nodes=nodes).ratio < 1.3


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, 5))
def test_exchanges_that_overlap_on_slow_links_send_each_key_about_once(seed: int) -> None:
    assert measure("rebuild", 100, 100_000, seed=seed, delay_ns=200 * MS).ratio < 1.3


@pytest.mark.long
def test_repair_of_a_hundredth_of_the_keys_sends_less_than_a_twentieth_of_the_data() -> None:
    assert 0.01 < measure("missed", key_count=3000).ratio < 0.05


@pytest.mark.long
@pytest.mark.parametrize("versions", Versions)
def test_large_versions_converge_although_the_later_vector_has_the_earlier_timestamp(
    versions: Versions,
) -> None:
    cluster = Cluster(replace(ONLY_MERKLE, versions=versions), THREE)
    cluster.wall_offset_ns["n1"] = 10 * SECOND
    cluster.isolate("n1")
    first = put("k", "a1", w=1)
    first.value = bytes(2000)
    second = put("k", "b1", cluster.write("n1", first).context, w=1)
    second.value = bytes(3000)
    cluster.write("n2", second)
    cluster.heal()
    cluster.run(2 * SECOND)
    assert len({core.node_state.encoded_versions("k") for core in cluster.cores.values()}) == 1


# Anti-entropy.


@pytest.mark.long
def test_step_of_a_rebuild_sends_a_bounded_number_of_keys_at_any_rate() -> None:
    cluster = Cluster(replace(ONLY_MERKLE, anti_entropy_bytes_per_s=10**12), THREE)
    preload(cluster, numbered_keys(3000), 50, lacking="n3")
    stored = 0
    while stored < 3000:
        cluster.run(10 * MS)
        stored, before = len(cluster.cores["n3"].node_state.replica), stored
        # Each peer has a step for its timer, and one for each message of the descent.
        assert stored - before <= 4 * ONLY_MERKLE.repair_message_parts
        assert cluster.now_ns < 2 * SECOND


@pytest.mark.long
def test_node_repairs_with_its_other_peers_after_a_rebuild() -> None:
    cluster = Cluster(ONLY_MERKLE, THREE)
    cluster.blocked_links = {("n1", "n2"), ("n2", "n1")}
    preload(cluster, numbered_keys(50), 20_000, lacking="n3")
    for node in ("n1", "n2"):
        cluster.send(node, put(f"only-{node}", f"a{node[1]}", w=1))
        cluster.queue.clear()
    cluster.run(4 * SECOND)
    assert [len(core.node_state.replica) for core in cluster.cores.values()] == [52] * 3


@pytest.mark.long
def test_source_stops_sending_to_a_dead_node() -> None:
    cluster = Cluster(ONLY_MERKLE, THREE)
    preload(cluster, numbered_keys(200), 20_000, lacking="n3")
    cluster.run(300 * MS)
    cluster.stop("n3")
    cluster.run(4 * SECOND)
    assert 0 < total(cluster, "merkle_bytes_sent") < 200 * 20_000 / 2


@pytest.mark.long
def test_replicas_converge_at_a_rate_that_their_roots_alone_exceed() -> None:
    cluster = Cluster(replace(ONLY_MERKLE, anti_entropy_bytes_per_s=1000), THREE)
    preload(cluster, numbered_keys(5), 10, lacking="n3")
    cluster.run(15 * SECOND)
    assert len(cluster.cores["n3"].node_state.replica) == 5


# Ring changes.


def change_ring(cluster: Cluster, body: control_pb2.CommandRequest) -> None:
    number = cluster.send("n1", body, timeout_ns=20 * SECOND)
    while number not in cluster.replies:
        cluster.run(10 * MS)
    assert isinstance(cluster.replies[number], control_pb2.CommandResponse)


@pytest.mark.long
def test_new_owner_gets_what_only_one_old_owner_has_among_keys_that_it_knows() -> None:
    cluster = Cluster(
        replace(NO_REPAIR, partitions=4, transfer_known_keys_max=7), THREE, spares=("n4",)
    )
    keys = numbered_keys(200)
    preload(cluster, keys, 5000)
    for number, key in enumerate(keys[:40], 1):
        body = compare_and_set("c", number, None, "v")
        body.key = f"{key}-cas"
        cluster.blocked_links = {("n1", "n2"), ("n2", "n1")}
        assert isinstance(
            cluster.result(THREE[number % 2], body), storage_pb2.CompareAndSetResponse
        )
        cluster.write(THREE[number % 2], put(key, f"a{number}"))
    cluster.run(SECOND)
    cluster.heal()
    cluster.stop("n3")
    change_ring(cluster, replace_member("n3", "n4"))
    new_owner = cluster.cores["n4"]
    assert len(new_owner.node_state.replica) == 240
    for key in keys[:40]:
        assert len(new_owner.node_state.replica.siblings(key).versions) == 2
        assert new_owner.acceptors.has_record(f"{key}-cas")
    assert cluster.counters("n4")["transfer_bytes"] < 1.5 * 200 * 5000


@pytest.mark.long
def test_transfer_continues_from_other_owners_when_one_dies_midway() -> None:
    settings = replace(NO_REPAIR, partitions=4, transfer_bytes_per_s=2_000_000)
    cluster = Cluster(settings, THREE, spares=("n4",))
    preload(cluster, numbered_keys(200), 20_000)
    number = cluster.send("n1", add_member_request("n4"), timeout_ns=20 * SECOND)
    cluster.run(500 * MS)
    assert number not in cluster.replies
    cluster.stop("n2")
    cluster.run(5 * SECOND)
    assert isinstance(cluster.replies[number], control_pb2.CommandResponse)
    node = cluster.cores["n4"].node_state
    owned = [key for key in numbered_keys(200) if "n4" in node.ring.preference_list(key)]
    assert sorted(node.replica.keys()) == sorted(owned)
    assert node.counters["transfer_bytes"] < 1.3 * len(owned) * 20_000


@pytest.mark.long
@pytest.mark.parametrize("purge", [Purge.NEVER, Purge.AFTER_REPAIR])
def test_former_owner_drops_its_keys_in_steps(purge: Purge) -> None:
    cluster = Cluster(replace(NO_REPAIR, purge=purge, cleanup_keys_per_interval=10), (*THREE, "n4"))
    preload(cluster, numbered_keys(200), 10)
    change_ring(cluster, remove_member_request("n4"))
    assert len(cluster.cores["n4"].node_state.replica) > 100
    cluster.run(SECOND)
    assert len(cluster.cores["n4"].node_state.replica) == 0
    assert most_erased_in_a_step(cluster, "n4", "kv") <= 10


# Hints.


def cluster_with_hints_for_n3(settings: DynamoSettings, count: int) -> Cluster:
    cluster = Cluster(replace(settings, anti_entropy_ns=0), THREE, spares=("n4",))
    cluster.stop("n3")
    cluster.run(SECOND)
    for number, key in enumerate(numbered_keys(count), 1):
        cluster.write("n1", put(key, f"a{number}"))
    cluster.run(SECOND)
    assert cluster.counters("n1")["hints_stored"] == count
    return cluster


def test_hints_are_flushed_and_expire_in_steps() -> None:
    settings = DynamoSettings(
        hints=Hints.BUFFERED, hint_flush_ns=100 * MS, hint_expiry_ns=2 * SECOND, hints_per_step=4
    )
    cluster = cluster_with_hints_for_n3(settings, 30)
    assert len(cluster.disks["n1"].spaces["hints"]) == 30
    cluster.run(2 * SECOND)
    assert not cluster.disks["n1"].spaces["hints"]
    assert most_erased_in_a_step(cluster, "n1", "hints") == 4


@pytest.mark.long
@pytest.mark.parametrize("restarts", [False, True])
def test_hints_are_redirected_in_steps_and_after_a_restart(restarts: bool) -> None:
    cluster = cluster_with_hints_for_n3(DynamoSettings(quorum=Quorum.SLOPPY, hints_per_step=1), 30)
    change_ring(cluster, replace_member("n3", "n4"))
    assert any(name.startswith(b"n3") for name in cluster.disks["n1"].spaces["hints"])
    if restarts:
        cluster.stop("n1")
        cluster.start("n1")
    cluster.effects["n1"].clear()
    cluster.run(2 * SECOND)
    assert not cluster.disks["n1"].spaces["hints"]
    sends = [effect for effect in cluster.effects["n1"] if isinstance(effect, Send)]
    assert {send.to for send in sends if send.message.batch.stores} == {"n2", "n4"}  # type: ignore[attr-defined]
