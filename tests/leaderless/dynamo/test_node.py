"""State across restarts, the order of effects, and a node's status and contents.

With five nodes and N=3, the preference list of "acorn" is n1, n2, n3.
"""

from copy import deepcopy
from dataclasses import replace
from random import Random

import pytest

from leaderless.dynamo import DynamoCore, DynamoSettings, backend
from replication.backends.registry import load_backend
from replication.errors import (
    ConfigError,
)
from replication.protocol import Effect, Membership, Observe, Persist, Reply, Request, Send
from replication.v1 import event_pb2, storage_pb2
from replication.values.versions import Versions
from tests.support.harness.dynamo_cluster import (
    FIVE_NODES,
    MS,
    SECOND,
    Cluster,
    Disk,
    put,
    write_name,
)

KEY = "acorn"
FIRST_REPLICA, SECOND_REPLICA, THIRD_REPLICA = "n1", "n2", "n3"
NON_REPLICA, OTHER_NON_REPLICA = "n4", "n5"


def write_names(response: storage_pb2.GetResponse) -> list[str]:
    return sorted(write_name(version) for version in response.versions)


def request_of(body: storage_pb2.PutRequest) -> Request:
    return Request(body, SECOND)


# Persistence and restart.


def test_no_reply_is_sent_before_its_data_is_durable() -> None:
    """The order is: requests to peers, the local disk write, replies to peers and clients."""
    cluster = Cluster()
    for effects in cluster.effects.values():
        effects.clear()
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    first = [type(effect) for effect in cluster.effects[FIRST_REPLICA]]
    assert first[:3] == [Send, Send, Persist]
    assert Reply in first
    assert [type(effect) for effect in cluster.effects[THIRD_REPLICA]] == [Persist, Send]
    core = cluster.cores[FIRST_REPLICA]
    request = [put(KEY, "b1", w=1), put("lime", "b2", w=1)]
    for number, body in enumerate(request):
        cluster.apply_effects(
            FIRST_REPLICA,
            core.submit(cluster.instant(FIRST_REPLICA), 900 + number, request_of(body)),
        )
    order = [type(effect) for effect in core.flush(cluster.instant(FIRST_REPLICA))]
    ranks = [[Send, Persist, Reply, Observe].index(kind) for kind in order]
    assert ranks == sorted(ranks)
    assert order.count(Persist) == 1


def test_restarted_node_has_its_keys_and_is_a_new_actor() -> None:
    cluster = Cluster()
    before = cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    cluster.stop(FIRST_REPLICA)
    cluster.start(FIRST_REPLICA)
    cluster.deliver()
    assert cluster.stored_writes(FIRST_REPLICA, KEY) == ["a1"]
    after = cluster.write(FIRST_REPLICA, put(KEY, "a2", before.context))
    assert after.dot.actor != before.dot.actor
    assert write_names(cluster.read(THIRD_REPLICA, KEY, r=3)) == ["a2"]


def test_write_is_sent_before_the_local_sync_and_acknowledged_after_it() -> None:
    """All replicas sync in parallel: syncing on the coordinator first would add latency."""
    cluster = Cluster()
    core = cluster.cores[FIRST_REPLICA]
    cluster.apply_effects(
        FIRST_REPLICA, core.submit(cluster.instant(FIRST_REPLICA), 900, request_of(put(KEY, "a1")))
    )
    order = [type(effect) for effect in core.flush(cluster.instant(FIRST_REPLICA))]
    assert order == [Send, Send, Persist]


def test_dot_lost_in_a_crash_is_not_reused() -> None:
    """The coordinator dies between sending a write and syncing it."""
    cluster = Cluster()
    core = cluster.cores[FIRST_REPLICA]
    cluster.apply_effects(
        FIRST_REPLICA, core.submit(cluster.instant(FIRST_REPLICA), 900, request_of(put(KEY, "a1")))
    )
    effects = core.flush(cluster.instant(FIRST_REPLICA))
    cluster.apply_effects(
        FIRST_REPLICA, effects[: effects.index(next(filter(is_persist, effects)))]
    )
    cluster.stop(FIRST_REPLICA)
    cluster.deliver()
    cluster.start(FIRST_REPLICA)
    cluster.deliver()
    assert cluster.stored_writes(FIRST_REPLICA, KEY) == []
    cluster.write(FIRST_REPLICA, put(KEY, "b1"))
    assert write_names(cluster.read(THIRD_REPLICA, KEY, r=3)) == ["a1", "b1"]


def is_persist(effect: Effect) -> bool:
    return isinstance(effect, Persist)


def test_wiped_node_is_a_new_actor() -> None:
    """Even with the same random seed, the wall clock makes the actor name differ."""
    cluster = Cluster()
    before = cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    wipe(cluster, FIRST_REPLICA)
    after = cluster.write(FIRST_REPLICA, put(KEY, "b1"))
    assert after.dot.actor != before.dot.actor
    assert write_names(cluster.read(THIRD_REPLICA, KEY, r=3)) == ["a1", "b1"]


def wipe(cluster: Cluster, node: str) -> None:
    """Stop a node, erase its disk, and restart it with the same random seed as before."""
    cluster.stop(node)
    cluster.disks[node] = Disk()
    cluster.run(MS)
    cluster._starts = FIVE_NODES.index(node)
    cluster.start(node)
    cluster.deliver()


def test_wiped_node_coordinates_for_others_at_once() -> None:
    cluster = Cluster()
    for number in range(1, 6):
        cluster.stop(FIRST_REPLICA)
        cluster.start(FIRST_REPLICA)
        cluster.deliver()
        cluster.write(NON_REPLICA, put(KEY, f"a{number}"))
    wipe(cluster, FIRST_REPLICA)
    assert cluster.write(NON_REPLICA, put(KEY, "b1")).served.node == FIRST_REPLICA


def test_forwards_from_a_wiped_node_are_not_treated_as_duplicates() -> None:
    cluster = Cluster()
    for number in range(1, 6):
        cluster.write(NON_REPLICA, put(KEY, f"a{number}"))
    wipe(cluster, NON_REPLICA)
    assert cluster.write(NON_REPLICA, put(KEY, "b1")).served.node == FIRST_REPLICA


def test_forwards_from_a_restored_node_are_not_treated_as_duplicates() -> None:
    """All starts follow the same lifetime on disk. No write may get an earlier one's reply."""
    cluster = Cluster()
    backup = deepcopy(cluster.disks[NON_REPLICA])
    counters = []
    for write_id in ("a1", "b1", "c1"):
        cluster.stop(NON_REPLICA)
        cluster.disks[NON_REPLICA] = deepcopy(backup)
        cluster.run(MS)
        cluster.start(NON_REPLICA)
        cluster.deliver()
        counters.append(cluster.write(NON_REPLICA, put(KEY, write_id)).dot.counter)
    assert counters == [1, 2, 3]


def test_replies_to_an_earlier_process_lifetime_are_not_counted() -> None:
    """The acknowledgement of an old write must not count for a new write."""
    cluster = Cluster()
    cluster.send(FIRST_REPLICA, put(KEY, "a1"))
    cluster.deliver(only=lambda sender, to: sender == FIRST_REPLICA)
    late = [envelope for envelope in cluster.queue if envelope[1] == FIRST_REPLICA]
    assert len(late) == 2
    cluster.stop(FIRST_REPLICA)
    cluster.start(FIRST_REPLICA)
    cluster.queue.clear()
    number = cluster.send(FIRST_REPLICA, put(KEY, "b1"))
    cluster.queue = late
    cluster.deliver()
    assert number not in cluster.replies


def test_restart_raises_the_lifetime_number() -> None:
    cluster = Cluster()
    life = cluster.disks["n1"].get("meta", b"life")
    assert life is not None
    cluster.stop("n1")
    cluster.start("n1")
    assert int(cluster.disks["n1"].get("meta", b"life")) > int(life)


def test_store_of_another_node_or_versioning_scheme_is_refused() -> None:
    cluster = Cluster()
    disk, now = cluster.disks["n1"], cluster.instant("n1")
    stranger = DynamoCore(Membership("n2", FIVE_NODES), DynamoSettings(), Random(1))
    with pytest.raises(ConfigError, match="this node is n2"):
        stranger.start(now, disk)
    lww = DynamoCore(Membership("n1", FIVE_NODES), DynamoSettings(versions=Versions.LWW), Random(1))
    with pytest.raises(ConfigError, match="versions"):
        lww.start(now, disk)


# Status, contents and messages.


def test_contents_are_in_order_with_owners_and_without_values() -> None:
    cluster = Cluster()
    for number, key in enumerate(("plum", "fig", KEY, "lime"), 1):
        cluster.write("n1", put(key, f"a{number}"))
    for node in FIVE_NODES:
        contents = list(cluster.cores[node].contents())
        assert [entry.key for entry in contents] == sorted(entry.key for entry in contents)
        for entry in contents:
            assert node in entry.owners
            assert len(entry.owners) == 3
            assert [version.value for version in entry.versions] == [b""]
    acorn = [entry for entry in cluster.cores[FIRST_REPLICA].contents() if entry.key == KEY]
    assert list(acorn[0].owners) == [FIRST_REPLICA, SECOND_REPLICA, THIRD_REPLICA]


def test_status_reports_role_keys_and_counters() -> None:
    cluster = Cluster()
    cluster.write(FIRST_REPLICA, put(KEY, "a1"))
    status = cluster.cores[FIRST_REPLICA].status()
    assert (status.node, status.backend, status.role) == (
        FIRST_REPLICA,
        "dynamo",
        event_pb2.ROLE_REPLICA,
    )
    assert status.serving
    assert status.keys == 1
    assert status.counters["writes"] == 1


def test_large_values_are_split_across_messages() -> None:
    cluster = Cluster()
    core = cluster.cores[FIRST_REPLICA]
    for number in range(1, 6):
        body = put(KEY, f"a{number}")
        body.value = b"x" * 400_000
        core.submit(cluster.instant(FIRST_REPLICA), 900 + number, request_of(body))
    sizes = [
        effect.message.ByteSize()
        for effect in core.flush(cluster.instant(FIRST_REPLICA))
        if isinstance(effect, Send)
    ]
    assert len(sizes) == 10
    assert max(sizes) < 2**19


def test_idle_node_sends_one_heartbeat_per_interval_to_each_peer() -> None:
    cluster = Cluster(DynamoSettings(anti_entropy_ns=0))
    cluster.effects["n1"].clear()
    cluster.run(SECOND)
    sends = [effect for effect in cluster.effects["n1"] if isinstance(effect, Send)]
    assert len(sends) == 4 * 10


def test_backends_are_found_by_name() -> None:
    assert load_backend("dynamo") is backend
    broken = load_backend("tests.support.faulty.broken_dynamo:acknowledges_after_one")
    assert broken == replace(backend, name=broken.name, create=broken.create)
    assert issubclass(broken.create, DynamoCore)  # type: ignore[arg-type]
