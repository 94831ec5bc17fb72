"""Witnesses of the holdout bugs in sharded Raft. Do not read them while tuning the fuzzer."""

from dataclasses import replace

from leader.v1.sharded_pb2 import Transaction
from replication.errors import CorruptStore, QuorumTimeout
from replication.v1 import storage_pb2
from tests.support.harness.raft_cluster import MS, SECOND, put
from tests.support.harness.sharded_cluster import NO_MAINTENANCE, ShardedCluster


def two_ranges():
    """Return a cluster in which n1 leads the range of "a", and n2 that of "u"; both hold 1."""
    cluster = ShardedCluster(replace(NO_MAINTENANCE, split_at="m"))
    cluster.run(SECOND)
    for name, node in (("", "n1"), ("m", "n2")):
        if cluster.leaders_of(name) != [node]:
            cluster.transfer_leadership(name, node)
    assert isinstance(cluster.write("n1", "a", b"1", 1), storage_pb2.PutResponse)
    assert isinstance(cluster.write("n2", "u", b"1", 2), storage_pb2.PutResponse)
    return cluster


def transaction(client, *keys):
    """Return a transaction that sets ``keys`` to 2."""
    request = storage_pb2.TransactRequest()
    request.write_id.client_id, request.write_id.sequence = client, 1
    for key in keys:
        request.writes.add(key=key, value=b"2")
    return request


def read_after_restart(cluster, node, key):
    """Return the values that the restarted ``node`` has of ``key``, or why it cannot start."""
    try:
        cluster.start(node)
    except CorruptStore as error:
        return error
    cluster.run(200 * MS)
    return cluster.read(node, key, local=True)


def test_a_transaction_that_times_out_is_atomic():
    cluster = two_ranges()
    cluster.route_filter = lambda _, to, group, kind: (to, group) != ("n1", "")
    number = cluster.submit("n1", transaction("d", "a", "u"), timeout_ns=150 * MS)
    cluster.run(170 * MS)
    assert isinstance(cluster.replies[number], QuorumTimeout)
    cluster.route_filter = lambda *_: True
    cluster.run(500 * MS)
    assert cluster.read("n1", "a") == cluster.read("n2", "u") == [b"2"]


def test_a_truncation_in_one_range_keeps_the_writes_of_another():
    cluster = two_ranges()
    cluster.submit("n1", put("a", b"lost", "d"))
    cluster.in_flight.clear()
    cluster.run(1500 * MS, without=frozenset(["n1"]))
    cluster.run(200 * MS)
    assert cluster.events_of("log_truncated", "n1")
    assert read_after_restart(cluster, "n1", "u") == [b"1"]


def test_a_checked_key_does_not_change_before_the_transaction_commits():
    cluster = two_ranges()
    conditional = transaction("d", "a")
    conditional.checks.add(key="u", expected=b"1")
    cluster.step_filter = lambda _, step: step.step != Transaction.STEP_PREPARED
    first = cluster.submit("n1", conditional)
    cluster.run(20 * MS)
    cluster.submit("n2", transaction("e", "u"))
    cluster.run(20 * MS)
    seen = cluster.read("n2", "u"), cluster.read("n1", "a")
    cluster.step_filter = lambda *_: True
    cluster.run(300 * MS)
    assert isinstance(cluster.replies[first], storage_pb2.TransactResponse)
    # It found u = 1, so it comes before the write of u.
    assert seen != ([b"2"], [b"1"])
