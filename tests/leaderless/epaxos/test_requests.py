"""The storage API: reads, conditions, transactions, retries and refusals."""

import pytest

from leaderless.epaxos import EPaxosSettings, state_machine
from replication.errors import (
    Conflict,
    CorruptStore,
    Indefinite,
    InvalidRequest,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
)
from replication.protocol import Persist
from replication.v1 import control_pb2, storage_pb2
from tests.support.harness.epaxos_cluster import EPaxosCluster
from tests.support.harness.raft_cluster import (
    MS,
    SECOND,
    compare_and_set,
    delete,
    get,
    outside_partition,
    put,
)


def swap(client, expected, **values):
    return storage_pb2.TransactRequest(
        checks=[storage_pb2.TransactCheck(key=key, expected=v) for key, v in expected.items()],
        writes=[storage_pb2.TransactWrite(key=key, value=v) for key, v in values.items()],
        write_id=storage_pb2.WriteId(client_id=client, sequence=1),
    )


def test_a_read_writes_nothing_and_sees_a_write_that_its_node_has_missed():
    cluster = EPaxosCluster()
    cluster.answer("n1", put("k", b"1"), outside_partition("n1", "n2"))
    cluster.effects.clear()
    read = cluster.submit("n3", get("k"))
    cluster.settle()
    assert read not in cluster.replies
    assert not any(isinstance(effect, Persist) for _, effect in cluster.effects)
    cluster.run(50 * MS)
    assert [version.value for version in cluster.replies[read].versions] == [b"1"]


def test_the_time_until_the_next_flush_is_no_wait_for_dependencies():
    cluster = EPaxosCluster()
    read = cluster.submit("n1", get("k"))
    cluster.exchange("query_writes", "n1", "n2")
    cluster.receive("n1", "n2", cluster.in_flight.pop().message, flush=False)
    cluster.pass_time(MS)
    cluster.flush("n1")
    assert read in cluster.replies
    assert cluster.counter("n1", "dependency_wait_us") == 0


def test_a_delete_leaves_a_tombstone():
    cluster = EPaxosCluster()
    assert not cluster.answer("n1", get("k")).versions
    cluster.answer("n2", delete("k"))
    assert [version.tombstone for version in cluster.answer("n3", get("k")).versions] == [True]


def test_one_of_several_concurrent_compare_and_sets_wins():
    cluster = EPaxosCluster()
    for node in cluster.names:
        cluster.submit(node, compare_and_set("k", None, node.encode(), node))
    cluster.settle()
    assert [isinstance(cluster.replies[n], Conflict) for n in (1, 2, 3)] == [False, True, True]
    assert cluster.values() == [b"n1"] * 3


def test_transactions_that_check_each_others_keys_do_not_both_commit():
    cluster = EPaxosCluster()
    cluster.submit("n1", swap("a", {"y": None}, x=b"1", z=b""))
    skewed = cluster.submit("n2", swap("b", {"x": None}, y=b"1"))
    cluster.settle()
    assert cluster.replies[skewed].metadata == {"key": "x"}
    reads = cluster.answer("n3", storage_pb2.TransactRequest(reads=["x", "y", "z"])).reads
    assert [[version.value for version in read.versions] for read in reads] == [[b"1"], [], [b""]]


def test_a_retry_on_another_node_takes_effect_once_even_after_restarts():
    cluster = EPaxosCluster(checkpoint_commands=2)
    first, failed = compare_and_set("k", None, b"1", "a"), compare_and_set("k", b"2", b"3", "b")
    for body in (first, failed, put("k", b"2", "c")):
        cluster.answer("n1", body)
    for node in cluster.names:
        cluster.start(node)
    cluster.run(100 * MS)
    assert isinstance(cluster.answer("n2", first), storage_pb2.CompareAndSetResponse)
    assert isinstance(cluster.answer("n3", failed), Conflict)
    assert cluster.values() == [b"2"] * 3


def test_an_old_or_reused_write_id_changes_nothing():
    cluster = EPaxosCluster()
    cluster.answer("n1", put("k", b"2", sequence=2))
    assert cluster.answer("n2", put("j", b"1", sequence=1)) == Indefinite("SUPERSEDED")
    for body in (put("k", b"3", sequence=2), put("j", b"2", sequence=2), delete("k", sequence=2)):
        assert isinstance(cluster.answer("n3", body), InvalidRequest)
    assert (cluster.values("k"), cluster.values("j")) == ([b"2"] * 3, [None] * 3)


def test_a_slot_keeps_the_sessions_of_its_last_four_clients(monkeypatch):
    monkeypatch.setattr(state_machine, "CLIENT_SLOTS", 1)
    cluster = EPaxosCluster()
    for client in "abcdeb":
        cluster.answer("n1", put("k", client.encode(), client))
    assert cluster.values() == [b"e"] * 3
    cluster.answer("n1", put("k", b"a", "a"))
    assert cluster.values() == [b"a"] * 3


def test_commands_of_one_flush_share_instances_and_keep_their_order():
    cluster = EPaxosCluster(batch_commands_max=4)
    for sequence in range(1, 11):
        cluster.submit("n1", put("k", b"%d" % sequence, sequence=sequence), flush=False)
    cluster.flush("n1")
    cluster.in_flight.reverse()
    cluster.settle()
    assert cluster.cores["n1"].status().last_index == 3
    assert [type(reply) for reply in cluster.replies.values()] == [storage_pb2.PutResponse] * 10
    assert cluster.values() == [b"10"] * 3


def test_an_isolated_node_times_out_and_then_refuses():
    cluster = EPaxosCluster(pending_commands_max=2)
    requests = [cluster.submit("n1", b, 100 * MS) for b in (put("k", b"1"), get("k"), get("j"))]
    cluster.run(400 * MS, outside_partition("n2", "n3"))
    errors = [QuorumTimeout(1, 2), QuorumTimeout(1, 2), Overloaded()]
    assert [cluster.replies[request] for request in requests] == errors
    assert cluster.answer("n1", put("k", b"2", "d")) == QuorumUnreachable(2, 1)
    assert not cluster.cores["n1"].status().serving


@pytest.mark.parametrize(
    "body",
    [
        control_pb2.CommandRequest(add_member=control_pb2.AddMember(node="n4")),
        storage_pb2.GetRequest(key="k", r=1),
        storage_pb2.DeleteRequest(key="k", w=3),
    ],
)
def test_what_epaxos_cannot_do_is_refused(body):
    assert isinstance(EPaxosCluster().answer("n1", body), InvalidRequest)


@pytest.mark.parametrize("log_instances_max", [1, 100])
def test_a_node_that_lost_its_disk_copies_the_data_but_never_votes_again(log_instances_max):
    cluster = EPaxosCluster(checkpoint_commands=1, log_instances_max=log_instances_max)
    cluster.answer("n1", put("k", b"1"))
    cluster.wipe("n1")
    cluster.start("n2")
    cluster.run(SECOND)
    assert cluster.values() == [b"1"] * 3
    assert "n1 has lost its disk" in cluster.answer("n1", put("k", b"2", "d")).message
    assert cluster.answer("n2", get("k")).versions[0].value == b"1"
    request = cluster.submit("n2", put("k", b"3", "e"))
    cluster.run(200 * MS, down=("n3",))
    assert request not in cluster.replies


def test_the_data_of_other_members_is_refused():
    cluster = EPaxosCluster()
    cluster.members = ("n1", "n2")
    with pytest.raises(CorruptStore, match="cluster of n1, n2, n3, not of n1, n2;"):
        cluster.start("n1")


def test_invalid_settings_are_named():
    assert list(EPaxosSettings().problems(3)) == []
    assert list(EPaxosSettings(heartbeat_ns=200 * MS, chunk_bytes=0).problems(3)) == [
        "chunk_bytes is 0, expected at least 1",
        "recovery_timeout is 300 ms, expected at least 3 x heartbeat = 600 ms",
    ]


def test_a_restarted_node_does_not_report_its_peers_as_dead():
    cluster = EPaxosCluster()
    cluster.start("n1")
    refusal = cluster.answer("n1", put("k", b"1"))
    assert isinstance(refusal, QuorumUnreachable)
    assert "has just started" in refusal.message
