"""Witnesses of the bugs in ``tuning-epaxos.toml``. Each ends by checking a guarantee."""

from replication.errors import OperationError
from tests.support.harness.epaxos_cluster import EPaxosCluster, instance_of
from tests.support.harness.raft_cluster import MS, SECOND, get, outside_partition, put

X = instance_of("n1")
NO_LOG = {"checkpoint_commands": 1, "log_instances_max": 1}


def accept_a_write_on_n1_and_commit_a_noop_on_n2(cluster: EPaxosCluster) -> list:
    """Return the Accept messages of n1, which have not arrived."""
    cluster.submit("n3", put("k", b"3", "c"))
    cluster.in_flight.clear()
    cluster.submit("n1", put("k", b"1", "a"))
    cluster.exchange("pre_accept", "n1", "n3")
    cluster.exchange("pre_accept_ok", "n1", "n3")
    accepts, cluster.in_flight = cluster.in_flight, []
    cluster.recover("n2", X)
    for kind in ("recover", "recover_ok", "accept", "accept_ok"):
        cluster.exchange(kind, "n2", "n3")
    cluster.in_flight.clear()
    return accepts


def test_joining_a_ballot_does_not_make_an_old_vote_newer() -> None:
    cluster = EPaxosCluster(check=False)
    accept_a_write_on_n1_and_commit_a_noop_on_n2(cluster)
    for _ in range(3):
        cluster.in_flight.clear()
        cluster.recover("n1", X)
    cluster.settle(outside_partition("n1", "n3"))
    assert cluster.decision("n1", X) == cluster.decision("n2", X) == "no-op"


def test_a_late_accept_of_the_coordinator_does_not_overrule_a_recovery() -> None:
    cluster = EPaxosCluster(check=False)
    cluster.in_flight = accept_a_write_on_n1_and_commit_a_noop_on_n2(cluster)
    cluster.settle(outside_partition("n1", "n3"))
    assert cluster.decision("n1", X) in (None, cluster.decision("n2", X))


def test_a_recovered_write_is_ordered_with_one_that_was_executed_meanwhile() -> None:
    cluster = EPaxosCluster(5, check=False)
    cluster.submit("n1", put("k", b"1", "a"))
    cluster.exchange("pre_accept", "n1", "n2")
    cluster.in_flight.clear()
    cluster.answer("n5", put("k", b"5", "e"), outside_partition("n3", "n4", "n5"))
    cluster.recover("n2", X)
    cluster.settle(outside_partition("n2", "n3", "n4"))
    cluster.run(200 * MS, down=("n1",))
    assert cluster.value("n2") == cluster.value("n3")


def test_an_acknowledged_write_survives_a_restart_of_its_coordinator() -> None:
    cluster = EPaxosCluster(check=False)
    cluster.answer("n1", put("k", b"1"), lambda envelope: envelope.kind == "commit")
    cluster.start("n1")
    cluster.run(SECOND)
    assert cluster.values() == [b"1"] * 3


def test_a_truncated_instance_is_not_decided_again() -> None:
    cluster = EPaxosCluster(check=False, **NO_LOG)
    cluster.answer("n1", put("k", b"1"), outside_partition("n1", "n2"))
    cluster.recover("n3", X)
    cluster.run(200 * MS)
    assert cluster.values() == [b"1"] * 3


def test_a_write_waits_for_a_dependency_that_its_replica_has_not_heard_of() -> None:
    cluster = EPaxosCluster(check=False)
    cluster.answer("n1", put("k", b"1", "a"), outside_partition("n1", "n2"))
    cluster.answer("n2", put("k", b"2", "b"))
    cluster.run(200 * MS)
    assert cluster.values() == [b"2"] * 3


def test_a_snapshot_does_not_undo_what_only_its_receiver_has_executed() -> None:
    cluster = EPaxosCluster(check=False, **NO_LOG)
    cluster.answer("n1", put("k", b"old", "a"))
    cluster.answer("n1", put("j", b"1", "b"), outside_partition("n1", "n2"))
    cluster.answer("n3", put("k", b"new", "c"), outside_partition("n2", "n3"))
    cluster.run(200 * MS, down=("n2",))
    assert cluster.values() == [b"new"] * 3


def test_a_read_waits_for_an_acknowledged_write_whose_commit_is_late() -> None:
    cluster = EPaxosCluster(check=False)
    cluster.answer("n1", put("k", b"1"), lambda envelope: envelope.kind == "commit")
    read = cluster.submit("n2", get("k"))
    cluster.settle()
    cluster.run(100 * MS)
    assert [version.value for version in cluster.replies[read].versions] == [b"1"]


def test_a_wiped_node_acknowledges_no_write_with_the_answers_to_its_former_disk() -> None:
    cluster = EPaxosCluster(check=False)
    cluster.submit("n1", put("k", b"1", "a"))
    cluster.settle()
    cluster.wipe("n1")
    for envelope in [e for e in cluster.delivered if e.to == "n1" and e.kind == "heartbeat"]:
        cluster.receive("n1", envelope.sender, envelope.message)
    write = cluster.submit("n1", put("k", b"2", "b"))
    for envelope in [e for e in cluster.delivered if e.kind == "pre_accept_ok"]:
        cluster.receive("n1", envelope.sender, envelope.message)
    cluster.run(SECOND)
    assert isinstance(cluster.replies[write], OperationError) or cluster.value("n2") == b"2"


def test_a_wiped_node_and_one_that_never_met_it_miss_no_acknowledged_write() -> None:
    cluster = EPaxosCluster(check=False, drop=outside_partition("n1", "n2"))
    write = cluster.answer("n1", put("k", b"1"), outside_partition("n1", "n2"))
    cluster.wipe("n1")
    cluster.run(200 * MS, down=("n2",))
    read = cluster.answer("n3", get("k"), outside_partition("n1", "n3"))
    assert isinstance(write, OperationError) or isinstance(read, OperationError) or read.versions


def test_a_read_is_fresh_after_a_restart() -> None:
    cluster = EPaxosCluster(check=False)
    cluster.submit("n3", get("k"))
    cluster.exchange("query_writes", "n2", "n3")
    [late], cluster.in_flight = cluster.in_flight, []
    cluster.start("n3")
    cluster.run(200 * MS)
    cluster.answer("n1", put("k", b"1"), outside_partition("n1", "n2"))
    number = cluster.submit("n3", get("k"))
    cluster.receive("n3", "n2", late.message)
    cluster.run(SECOND)
    assert [version.value for version in cluster.replies[number].versions] == [b"1"]
