"""Counters and sets on Raft, sharded Raft and EPaxos: results, refusals and retries."""

from dataclasses import replace
from random import Random

import pytest

from leader.raft import RaftSettings
from replication.errors import Conflict, Indefinite, InvalidRequest
from replication.protocol import VALUE_BYTES_MAX
from replication.v1.storage_pb2 import PutResponse, TransactRequest, Version
from replication.values.counters_and_sets import ADD, INCREMENT, REMOVE
from replication.values.ordered_updates import COUNTER_MAX, COUNTER_MIN, apply_update
from tests.support.harness import dynamo_cluster
from tests.support.harness.epaxos_cluster import EPaxosCluster
from tests.support.harness.raft_cluster import (
    MS,
    SECOND,
    Cluster,
    compare_and_set,
    delete,
    get,
    outside_partition,
    put,
    update,
)
from tests.support.harness.sharded_cluster import NO_MAINTENANCE, ShardedCluster

SNAPSHOTS = {"snapshot_entries": 2, "snapshot_trailing_entries": 0}


def raft(**settings):
    cluster = Cluster(3, RaftSettings(**settings))
    cluster.elect("n1")
    return cluster


@pytest.fixture(params=["raft", "sharded", "epaxos"])
def cluster(request):
    """A cluster that serves at n1 and compacts its log all the time."""
    if request.param == "raft":
        return raft(**SNAPSHOTS)
    if request.param == "epaxos":
        return EPaxosCluster(checkpoint_commands=1, log_instances_max=1)
    sharded = ShardedCluster(replace(NO_MAINTENANCE, **SNAPSHOTS))
    sharded.elect("n1")
    return sharded


def form(version):
    return version.value, version.update, version.tombstone


def read(cluster, key="k", node="n1"):
    [version] = cluster.answer(node, get(key)).versions
    return form(version)


def restart_from_snapshots(cluster):
    """Push all writes so far out of the logs, restart all nodes, and let n2 serve."""
    is_epaxos = isinstance(cluster, EPaxosCluster)
    for sequence in range(1, 9):
        cluster.answer("n1", put("filler", bytes(2_000), "filler", sequence))
        if is_epaxos:
            cluster.run(50 * MS)
        else:
            cluster.heartbeat("n1")
    for node in cluster.names:
        cluster.start(node)
    if is_epaxos:
        cluster.run(200 * MS)
    else:
        cluster.elect("n2")


@pytest.mark.long
@pytest.mark.parametrize(
    ("kinds", "values"),
    [([INCREMENT], [b"1", b"-3", b"0", b"007"]), ([ADD, REMOVE], [b"a", b"ab", b"\xff"])],
)
def test_one_client_reads_the_same_as_from_dynamo(cluster, kinds, values):
    rng, dynamo, context = Random(1), dynamo_cluster.Cluster(), b""
    for sequence in range(1, 41):
        body = update("k", rng.choice(kinds), rng.choice(values), sequence=sequence)
        if sequence % 9 == 0:
            body = delete("k", sequence=sequence)
        body.context = context
        dynamo.result("n1", body)
        cluster.answer("n1", body)
        expected = dynamo.read("n1", "k", r=3)
        context = expected.context
        assert [read(cluster)] == [form(version) for version in expected.versions]


def test_retries_get_the_original_answer_after_snapshots_restarts_and_a_failover(cluster):
    increment, addition = update("k", INCREMENT, b"5", "a"), update("set", ADD, b"x", "b")
    refused = update("set", INCREMENT, b"1", "c")
    for body in (increment, addition, update("k", INCREMENT, b"2", "d")):
        cluster.answer("n1", body)
    refusal = cluster.answer("n1", refused)
    assert isinstance(refusal, InvalidRequest)
    cluster.answer("n1", update("set", REMOVE, b"x", "e"))
    restart_from_snapshots(cluster)
    assert isinstance(cluster.answer("n2", increment), PutResponse)
    assert isinstance(cluster.answer("n2", addition), PutResponse)
    assert cluster.answer("n2", refused) == refusal
    assert read(cluster, "k", "n2") == (b"7", INCREMENT, False)
    assert read(cluster, "set", "n2") == (b"", REMOVE, True)


def test_a_large_set_keeps_its_type_when_it_shares_memory(cluster):
    cluster.answer("n1", update("k", ADD, b"x" * 2_000))
    restart_from_snapshots(cluster)
    cluster.answer("n2", update("k", ADD, b"a", "d"))
    assert read(cluster, node="n2") == (b"a," + b"x" * 2_000, ADD, False)


def test_a_write_id_with_other_content_is_refused(cluster):
    cluster.answer("n1", update("k", ADD, b"1"))
    cluster.answer("n1", put("plain", b"1", "d"))
    restart_from_snapshots(cluster)
    for body in (
        update("k", ADD, b"2"),
        update("k", REMOVE, b"1"),
        update("other", ADD, b"1"),
        put("k", b"1"),
        delete("k"),
        update("plain", ADD, b"1", "d"),
    ):
        assert isinstance(cluster.answer("n2", body), InvalidRequest), body
    assert read(cluster, node="n2") == (b"1", ADD, False)


def test_a_retry_after_the_next_write_of_its_client_is_indefinite_and_changes_nothing(cluster):
    cluster.answer("n1", update("k", INCREMENT, b"1", "d"))
    cluster.answer("n1", update("k", INCREMENT, b"1"))
    cluster.answer("n1", put("other", b"v", sequence=2))
    assert isinstance(cluster.answer("n1", update("k", INCREMENT, b"1")), Indefinite)
    assert read(cluster)[0] == b"2"


def test_a_malformed_update_does_not_use_up_its_write_id(cluster):
    malformed = [
        (INCREMENT, b"1_0"),
        (INCREMENT, b"9" * 10),
        (ADD, b"a,b"),
        (REMOVE, b""),
        (9, b"1"),
    ]
    for kind, value in malformed:
        assert isinstance(cluster.answer("n1", update("k", kind, value)), InvalidRequest)
    assert isinstance(cluster.answer("n1", update("k", INCREMENT, b"1")), PutResponse)


def test_conditional_writes_compare_the_value_that_is_read_and_store_a_plain_one(cluster):
    for client in "ab":
        cluster.answer("n1", update("k", INCREMENT, b"2", client))
    assert isinstance(cluster.answer("n1", compare_and_set("k", b"2", b"0")), Conflict)
    checked = TransactRequest(
        checks=[{"key": "k", "expected": b"4"}],
        writes=[{"key": "copy", "value": b"4"}],
        write_id={"client_id": "d", "sequence": 1},
    )
    cluster.answer("n1", checked)
    reads = cluster.answer("n1", TransactRequest(reads=["k", "copy"])).reads
    assert [form(one.versions[0]) for one in reads] == [(b"4", INCREMENT, False), (b"4", 0, False)]
    cluster.answer("n1", compare_and_set("k", b"4", b"0", "e"))
    for client, kind in zip("fgh", (INCREMENT, ADD, REMOVE), strict=True):
        assert isinstance(cluster.answer("n1", update("k", kind, b"0", client)), InvalidRequest)
    assert read(cluster) == (b"0", 0, False)


@pytest.mark.parametrize(("limit", "step"), [(COUNTER_MAX, 1), (COUNTER_MIN, -1)])
def test_a_counter_reaches_its_limit_and_does_not_overflow(limit, step):
    body = update("k", INCREMENT, b"%d" % step)
    full = apply_update(Version(value=b"%d" % (limit - step), update=INCREMENT), body)
    assert int(full.value) == limit
    assert isinstance(apply_update(full, body), InvalidRequest)


def test_a_full_set_refuses_only_new_elements():
    large = Version(value=b"x" * (VALUE_BYTES_MAX - 2), update=ADD)
    assert isinstance(apply_update(large, update("k", ADD, b"ab")), InvalidRequest)
    full = apply_update(large, update("k", ADD, b"a"))
    assert len(full.value) == VALUE_BYTES_MAX
    assert apply_update(full, update("k", ADD, b"a")) == full
    assert form(apply_update(full, update("k", REMOVE, b"a"))) == form(large)


@pytest.mark.parametrize(
    ("settings", "total"),
    [
        ({}, b"1"),
        ({"sessions": False}, b"2"),
        ({"sessions_max": 1}, b"2"),
        ({"session_timeout_ns": 100 * MS}, b"2"),
    ],
)
def test_a_retry_counts_again_only_without_its_session(settings, total):
    cluster = raft(**settings)
    cluster.answer("n1", update("k", INCREMENT, b"1"))
    cluster.pass_time(100 * MS)
    cluster.answer("n1", put("other", b"v", "d"))
    cluster.answer("n1", update("k", INCREMENT, b"1"))
    assert read(cluster)[0] == total


def test_a_retry_counts_once_after_its_key_moved_to_a_new_range():
    cluster = ShardedCluster()
    cluster.elect("n1")
    cluster.answer("n1", update("k", INCREMENT, b"1"))
    cluster.split_range("n1", "b")
    cluster.run(100 * MS)
    assert cluster.leaders_of("b") == ["n1"]
    assert isinstance(cluster.answer("n1", update("k", INCREMENT, b"1")), PutResponse)
    assert read(cluster) == (b"1", INCREMENT, False)


def test_a_retry_counts_once_at_an_epaxos_replica_that_needs_a_state_transfer():
    cluster = EPaxosCluster(checkpoint_commands=1, log_instances_max=1)
    without_n3 = outside_partition("n1", "n2")
    for client in "abcde":
        cluster.answer("n1", update("k", INCREMENT, b"1", client), without_n3)
        cluster.run(50 * MS, without_n3)
    cluster.run(SECOND)
    assert cluster.counter("n3", "snapshots_installed")
    assert isinstance(cluster.answer("n3", update("k", INCREMENT, b"1", "a")), PutResponse)
    assert cluster.values() == [b"5"] * 3
