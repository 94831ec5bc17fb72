"""Recovery, case by case. Its unsafe variants are in ``tests/experiments/fuzz/witnesses``."""

from replication.v1 import storage_pb2
from tests.support.harness.epaxos_cluster import EPaxosCluster, instance_of
from tests.support.harness.raft_cluster import MS, SECOND, get, outside_partition, put

X, PROPOSED = instance_of("n1"), (0, 0, 0, 0, 0)


def propose(cluster, coordinator, *receivers, key="k"):
    """Let ``coordinator`` propose a write that only ``receivers`` get, and lose their answers."""
    request = cluster.submit(coordinator, put(key, coordinator.encode(), client=coordinator))
    cluster.exchange("pre_accept", coordinator, *receivers)
    cluster.in_flight.clear()
    return request


def recover(cluster, instance_id, *quorum):
    cluster.recover(quorum[0], instance_id)
    cluster.settle(outside_partition(*quorum))


def test_a_commit_on_the_fast_path_that_only_the_coordinator_knows_is_recovered():
    cluster = EPaxosCluster(5)
    request = cluster.submit("n1", put("k", b"1"))
    cluster.exchange("pre_accept", "n1", "n2", "n3")
    cluster.exchange("pre_accept_ok", "n1", "n2", "n3")
    assert request in cluster.replies
    cluster.in_flight.clear()
    cluster.run(SECOND, down=("n1", "n2"))
    assert cluster.values()[2:] == [b"1"] * 3
    assert [node for node, _ in cluster.events_with_nodes("instance_recovered")] == ["n3"]


def test_a_command_that_no_fast_quorum_can_have_seen_becomes_a_noop_and_is_resubmitted():
    cluster = EPaxosCluster(5)
    request = propose(cluster, "n1", "n2")
    recover(cluster, X, "n3", "n4", "n5")
    assert cluster.decision("n3", X) == "no-op"
    cluster.run(200 * MS)
    assert isinstance(cluster.replies[request], storage_pb2.PutResponse)
    assert cluster.counter("n1", "resubmitted_commands") == 1
    assert cluster.values() == [b"n1"] * 5


def test_a_restarted_coordinator_finishes_its_own_instances():
    cluster = EPaxosCluster()
    propose(cluster, "n1", "n2")
    cluster.start("n1")
    cluster.run(150 * MS)
    assert [cluster.decision(node, X) for node in cluster.names] == ["no-op"] * 3


def test_a_conflict_from_outside_the_quorum_rules_out_the_fast_path():
    cluster = EPaxosCluster(5)
    propose(cluster, "n1", "n2")
    propose(cluster, "n5", "n4")
    recover(cluster, X, "n2", "n3", "n4")
    assert cluster.decision("n2", X) == "no-op"


def test_a_recovery_waits_for_a_conflict_that_may_yet_depend_on_it():
    cluster = EPaxosCluster(5)
    propose(cluster, "n1", "n2")
    propose(cluster, "n3")
    recover(cluster, X, "n2", "n3", "n4")
    assert cluster.decision("n2", X) is None
    cluster.run(100 * MS, down=("n1", "n5"))
    assert cluster.decision("n2", instance_of("n3")) == (1, 0, 0, 0, 0)
    assert cluster.decision("n2", X) == PROPOSED


def test_a_waiting_recovery_gives_way_to_a_conflict_that_commits_without_it():
    cluster = EPaxosCluster(5)
    propose(cluster, "n1", "n2")
    propose(cluster, "n3", "n4", "n5")
    recover(cluster, X, "n2", "n3", "n4")
    cluster.run(150 * MS, lambda e: e.to == "n2" and e.kind == "pre_accept", down=("n1",))
    assert cluster.decision("n2", instance_of("n3")) == PROPOSED
    assert cluster.decision("n2", X) == "no-op"


def test_two_recoveries_do_not_wait_for_each_other():
    cluster = EPaxosCluster(5)
    propose(cluster, "n1", "n2")
    propose(cluster, "n3", "n4", "n5")
    recover(cluster, X, "n2", "n3", "n4")
    assert cluster.decision("n2", X) is None
    recover(cluster, instance_of("n3"), "n4", "n2", "n5")
    assert cluster.decision("n4", X) == "no-op"
    assert cluster.decision("n4", instance_of("n3")) == PROPOSED


def test_a_crash_delays_only_the_commands_that_depend_on_its_instances():
    cluster = EPaxosCluster()
    propose(cluster, "n1", "n2", "n3")
    dependent = [cluster.submit("n2", body, flush=False) for body in (put("k", b"2"), get("k"))]
    independent = [cluster.submit("n2", b, flush=False) for b in (put("j", b"", "d"), get("i"))]
    cluster.flush("n2")
    cluster.settle(outside_partition("n2", "n3"))
    assert sorted(cluster.replies) == independent
    cluster.run(450 * MS, down=("n1",))
    assert sorted(cluster.replies) == dependent + independent
    waits = [w for e in cluster.events_of("commands_executed") for w in e.commands_executed.waits]
    assert [(wait.commands, wait.for_recovery) for wait in waits] == [(1, True)] * 2
    assert all(300 * MS <= wait.wait_ns <= 400 * MS for wait in waits)


def test_a_long_partition_leaves_no_backoff_behind():
    cluster = EPaxosCluster()
    request = cluster.submit("n1", put("k", b"1"))
    cluster.in_flight.clear()
    cluster.run(850 * MS, lambda envelope: True)
    cluster.run(100 * MS)
    assert isinstance(cluster.replies[request], storage_pb2.PutResponse)


def test_a_ballot_of_a_replica_that_is_down_is_taken_over_at_once():
    cluster = EPaxosCluster(5)
    propose(cluster, "n1", "n2", "n3")
    cluster.recover("n2", X)
    cluster.exchange("recover", *cluster.names)
    cluster.run(400 * MS, down=("n1", "n2"))
    assert cluster.decision("n3", X) == PROPOSED
