"""Witnesses of the retired holdout bugs in sharded Raft."""

from dataclasses import replace
from itertools import takewhile

from leader.v1 import sharded_pb2
from leader.v1.sharded_pb2 import Transaction
from replication.protocol import NodeId, Persist
from replication.v1 import storage_pb2
from tests.support.harness.raft_cluster import MS, SECOND, get, outside_partition, put
from tests.support.harness.sharded_cluster import NO_MAINTENANCE, ShardedCluster, read_result


def test_a_write_retried_after_a_split_does_not_overwrite_a_later_one() -> None:
    cluster = ShardedCluster()
    cluster.elect("n1")
    first = put("q", b"1", client="c")
    cluster.answer("n1", first)  # the response does not reach the client
    assert cluster.read("n1", "q") == [b"1"]
    assert isinstance(cluster.answer("n1", put("q", b"2", client="d")), storage_pb2.PutResponse)
    cluster.split_range("n1", "m")
    cluster.run(100 * MS)
    cluster.answer("n1", first)
    assert cluster.read("n1", "q") == [b"2"], "a write took effect twice"


def test_a_transaction_is_atomic_when_a_participant_changes_its_leader() -> None:
    """The new leader has the prepare in its log, but gets the commit before it can apply that."""
    cluster = ShardedCluster(replace(NO_MAINTENANCE, split_at="m"))
    cluster.elect("n1")
    cluster.step_filter = lambda _, step: step.step != Transaction.STEP_COMMIT
    request = storage_pb2.TransactRequest(write_id=storage_pb2.WriteId(client_id="c", sequence=1))
    for key in ("a", "n"):
        request.writes.add(key=key, value=b"1")
    prepare_index = cluster.group("n1", "m").core.replica.log.last_index + 1

    def hides_commit_index(_: NodeId, envelope: sharded_pb2.GroupMessage) -> bool:
        return envelope.group != "m" or envelope.message.append_entries.commit_index < prepare_index

    cluster.message_filter = hides_commit_index
    number = cluster.submit("n1", request)
    cluster.run(20 * MS)
    assert isinstance(cluster.replies[number], storage_pb2.TransactResponse)
    cluster.message_filter = lambda node, envelope: (
        hides_commit_index(node, envelope)
        and (envelope.group != "m" or not envelope.message.HasField("append_entries_result"))
    )
    cluster.transfer_leadership("m", "n2")
    cluster.step_filter = lambda *_: True
    cluster.run(100 * MS)
    cluster.message_filter = lambda *_: True
    cluster.run(200 * MS)
    values = [cluster.read("n1", "a"), cluster.read("n2", "n")]
    assert values == [[b"1"], [b"1"]], "only a part of a committed transaction took effect"


def test_an_acknowledged_write_survives_a_follower_crash_before_its_sync() -> None:
    cluster = ShardedCluster()
    cluster.elect("n1")
    write = cluster.submit("n1", put("k", b"1"))
    [append] = [envelope for envelope in cluster.in_flight if envelope.to == "n2"]
    cluster.in_flight.clear()
    core = cluster.cores["n2"]
    effects = core.receive(cluster.now, "n1", append.message) + core.flush(cluster.now)
    cluster._perform("n2", [*takewhile(lambda effect: not isinstance(effect, Persist), effects)])
    cluster.start("n2")
    cluster.settle(drop=lambda envelope: envelope.to != "n1")
    acknowledged = isinstance(cluster.replies.get(write), storage_pb2.PutResponse)
    without_n1 = outside_partition("n2", "n3")
    cluster.elect("n2", drop=without_n1)
    values = read_result(cluster.answer("n2", get("k"), drop=without_n1))
    assert values == [b"1"] or not acknowledged, "an acknowledged write is lost"


def test_a_node_that_missed_writes_to_a_sleeping_range_catches_up() -> None:
    """n3 is paused meanwhile, and hears a heartbeat before its failure detector runs again."""
    cluster = ShardedCluster(replace(NO_MAINTENANCE, sleep_after_ns=200 * MS))
    cluster.elect("n1")
    cluster.run(SECOND)
    assert cluster.group("n3").is_asleep
    write = cluster.submit("n1", put("k", b"1"))
    cluster.run(500 * MS, without=frozenset(["n3"]))
    assert isinstance(cluster.replies[write], storage_pb2.PutResponse)
    cluster.heartbeat("n1")
    cluster.run(2 * SECOND)
    # Replicas must converge without reads, which would wake the range.
    stored = [[item.key for item in core.contents()] for core in cluster.cores.values()]
    assert stored == [["k"]] * 3, "the replicas did not converge"
