"""A forwarding node finds a replica that can coordinate, and no write gets two coordinators.

"acorn" is stored on n1, n2 and n3 of five nodes; n4 forwards.
"""

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import DetectorKind, Fanout, Quorum
from replication.errors import (
    ForwardingTimeout,
    Overloaded,
    QuorumTimeout,
    QuorumUnreachable,
    TryAgain,
    decode_operation_error,
)
from replication.history import Outcome
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.harness.dynamo_cluster import MS, Cluster, compare_and_set, get, put

KEY = "acorn"
every_detector = pytest.mark.parametrize("detector", DetectorKind)
every_request = pytest.mark.parametrize(
    "body",
    [get(KEY), put(KEY, "a1"), compare_and_set("a", 1, None, "x")],
    ids=["get", "put", "cas"],
)


def begin_drain(cluster, node):
    core, now = cluster.cores[node], cluster.instant(node)
    core.begin_drain(now)
    cluster.apply_effects(node, core.flush(now))


def shut_down(cluster, node):
    begin_drain(cluster, node)
    cluster.deliver()
    assert cluster.cores[node].is_drained()
    cluster.stop(node)


def immediate_result(cluster, node, body):
    """Return the result of an operation that needs no timer."""
    number = cluster.send(node, body)
    cluster.deliver()
    return cluster.replies[number]


def coordinated(cluster, counter):
    return {node: count for node in cluster.cores if (count := cluster.counters(node)[counter])}


def take_forwarded(cluster):
    """Deliver the pending messages to n1, as a host with admission control does."""
    core, now = cluster.cores["n1"], cluster.instant("n1")
    while cluster.queue:
        sender, _, message = cluster.queue.pop(0)
        core.receive(now, sender, message)
    return core.take_forwarded()


def test_a_shed_write_has_no_effect_and_is_left_to_the_client():
    cluster = Cluster()
    number = cluster.send("n4", put(KEY, "a1"))
    [forward] = cluster.queue
    [request] = take_forwarded(cluster)
    cluster.queue.append(forward)
    assert take_forwarded(cluster) == []  # a duplicate, while the first one waits
    cluster.cores["n1"].refuse_forwarded(request, Overloaded())
    cluster.queue.append(forward)
    cluster.deliver()
    assert cluster.replies[number].is_load_shedding
    assert not coordinated(cluster, "writes")
    assert coordinated(cluster, "overloaded") == {"n1": 1}


def test_a_write_that_arrives_after_its_deadline_is_no_sign_of_overload():
    cluster = Cluster()
    number = cluster.send("n4", put(KEY, "a1"))
    cluster.queue[0][2].batch.forwards[0].budget_ns = 0
    assert take_forwarded(cluster) == []
    cluster.apply_effects("n1", cluster.cores["n1"].flush(cluster.instant("n1")))
    cluster.deliver()
    assert cluster.replies[number].served.node == "n2"
    assert not coordinated(cluster, "overloaded")


def test_read_moves_on_from_a_crashed_replica_at_the_first_retransmission():
    cluster = Cluster()
    cluster.stop("n1")
    number = cluster.send("n4", get(KEY))
    cluster.run(cluster.settings.retransmit_ns)
    assert cluster.replies[number].served.node == "n2"


def crash(cluster, node):
    cluster.stop(node)
    for core in cluster.cores.values():
        core.on_connection_changed(node, False)


@every_detector
@every_request
def test_no_operation_is_forwarded_over_a_closed_connection(detector, body):
    cluster = Cluster(DynamoSettings(detector=detector))
    crash(cluster, "n1")
    assert immediate_result(cluster, "n4", body).served.node == "n2"
    assert not cluster.events_of_kind("peer_suspected")


def test_write_that_was_forwarded_before_the_connection_closed_gets_no_second_coordinator():
    cluster = Cluster()
    number = cluster.send("n4", put(KEY, "a1"))
    crash(cluster, "n1")
    cluster.run(1_000 * MS)
    assert cluster.replies[number] == ForwardingTimeout("", 2)
    assert not coordinated(cluster, "writes")


def test_closed_connections_are_used_if_no_other_replica_can_coordinate():
    cluster = Cluster()
    for node in ("n1", "n2", "n3"):
        cluster.cores["n4"].on_connection_changed(node, False)
    assert immediate_result(cluster, "n4", put(KEY, "a1")).served.node == "n1"


def test_refusal_of_the_connected_replicas_is_final():
    cluster = Cluster()
    crash(cluster, "n1")
    for node in ("n2", "n3"):
        begin_drain(cluster, node)
    cluster.queue.clear()
    assert isinstance(immediate_result(cluster, "n4", put(KEY, "a1")), TryAgain)


def test_peer_is_used_again_at_its_first_message_after_the_connection_has_opened():
    cluster = Cluster()
    cluster.write("n1", put(KEY, "a1"))
    late = next(each for each in cluster.effects["n1"] if getattr(each, "to", "") == "n4")
    crash(cluster, "n1")
    cluster.queue.append(("n1", "n4", late.message))
    cluster.deliver()
    cluster.cores["n4"].on_connection_changed("n1", True)
    assert immediate_result(cluster, "n4", put(KEY, "a2")).served.node == "n2"
    cluster.start("n1")
    cluster.deliver()
    assert immediate_result(cluster, "n4", put(KEY, "a3")).served.node == "n1"


def test_restarted_node_waits_for_a_replica_whose_connection_is_not_closed():
    cluster = Cluster()
    cluster.blocked_links |= {("n2", "n4"), ("n3", "n4")}
    cluster.start("n4")
    cluster.deliver()
    crash(cluster, "n1")
    cluster.heal()
    assert immediate_result(cluster, "n4", put(KEY, "a1")).served.node == "n2"


def test_read_stays_longer_with_a_replica_that_is_heard():
    cluster = Cluster(DynamoSettings(heartbeat_ns=10 * MS))
    cluster.blocked_links.add(("n4", "n1"))
    number = cluster.send("n4", get(KEY))
    cluster.run(200 * MS)
    assert not coordinated(cluster, "reads")
    cluster.run(200 * MS)
    assert cluster.replies[number].served.node == "n2"


def test_unanswered_write_gets_no_second_coordinator():
    cluster = Cluster()
    cluster.blocked_links.add(("n1", "n4"))
    assert cluster.result("n4", put(KEY, "a1")) == ForwardingTimeout("", 2)
    assert not coordinated(cluster, "quorum_timeouts")
    assert coordinated(cluster, "writes") == {"n1": 1}


def test_refused_write_moves_on_and_its_duplicate_stays_refused():
    cluster = Cluster()
    cluster.blocked_links |= {("n2", "n1"), ("n3", "n1")}
    cluster.run(700 * MS)
    number = cluster.send("n4", put(KEY, "a1"))
    duplicates = list(cluster.queue)
    cluster.deliver()
    assert cluster.replies[number].served.node == "n2"
    cluster.heal()
    cluster.run(200 * MS)
    cluster.queue += duplicates
    cluster.deliver()
    assert coordinated(cluster, "writes") == {"n2": 1}


def test_write_that_every_replica_refuses_fails_definitely():
    cluster = Cluster()
    for node in ("n1", "n2", "n3"):
        begin_drain(cluster, node)
    cluster.queue.clear()
    assert isinstance(immediate_result(cluster, "n4", put(KEY, "a1")), TryAgain)
    assert [len(cluster.cores[node].node_state.forward_replies) for node in ("n1", "n2", "n3")] == [
        1
    ] * 3
    assert not coordinated(cluster, "overloaded")
    assert not coordinated(cluster, "writes")


@every_detector
@pytest.mark.parametrize("quorum", Quorum)
def test_restarted_node_waits_for_its_first_contact(detector, quorum):
    cluster = Cluster(DynamoSettings(detector=detector, quorum=quorum))
    cluster.blocked_links |= {(peer, "n4") for peer in cluster.members}
    cluster.start("n4")
    number = cluster.send("n4", put(KEY, "a1"))
    cluster.deliver()
    cluster.heal()
    cluster.run(cluster.settings.retransmit_ns)
    assert cluster.replies[number].served.node in ("n1", "n2", "n3")


@every_detector
def test_node_that_restarts_in_isolation_refuses_in_time_for_a_retry(detector):
    cluster = Cluster(DynamoSettings(detector=detector))
    cluster.isolate("n4")
    cluster.start("n4")
    number = cluster.send("n4", put(KEY, "a1"), timeout_ns=200 * MS)
    cluster.run(100 * MS)
    assert cluster.replies[number] == QuorumUnreachable(2, 0)
    cluster.heal()
    cluster.run(300 * MS)
    assert not coordinated(cluster, "writes")


@every_detector
@every_request
def test_no_operation_waits_for_a_node_that_has_shut_down(detector, body):
    cluster = Cluster(DynamoSettings(detector=detector, read_fanout=Fanout.DIGEST))
    shut_down(cluster, "n1")
    assert immediate_result(cluster, "n4", body).served.node == "n2"


@every_request
def test_stopping_node_stays_for_an_operation_that_is_on_its_way(body):
    cluster = Cluster()
    number = cluster.send("n4", body)
    cluster.queue.clear()
    begin_drain(cluster, "n1")
    cluster.deliver()
    assert not cluster.cores["n1"].is_drained()
    cluster.run(cluster.settings.retransmit_ns)
    assert cluster.replies[number].served.node == "n2"
    assert cluster.cores["n1"].is_drained()


@pytest.mark.parametrize("link", [("n1", "n4"), ("n4", "n1")])
def test_lost_announcement_or_acknowledgement_is_repeated(link):
    cluster = Cluster()
    cluster.blocked_links.add(link)
    begin_drain(cluster, "n1")
    cluster.deliver()
    assert not cluster.cores["n1"].is_drained()
    cluster.heal()
    cluster.run(cluster.settings.retransmit_ns)
    assert cluster.cores["n1"].is_drained()


@every_detector
def test_restarted_node_is_used_again_despite_a_late_announcement(detector):
    cluster = Cluster(DynamoSettings(detector=detector, anti_entropy_ns=0))
    begin_drain(cluster, "n1")
    announcements = list(cluster.queue)
    shut_down(cluster, "n1")
    cluster.write("n4", put(KEY, "a1"))
    cluster.start("n1")
    cluster.queue += announcements
    cluster.run(100 * MS)
    assert cluster.stored_writes("n1", KEY) == ["a1"]
    assert immediate_result(cluster, "n4", get(KEY)).served.node == "n1"


def test_a_timeout_names_the_quorum_of_primaries_if_only_that_is_missing():
    cluster = Cluster(DynamoSettings(quorum=Quorum.SLOPPY))
    cluster.stop("n3")
    cluster.run(2_000 * MS)
    cluster.stop("n2")
    body = put(KEY, "a1")
    body.pw = 2
    assert cluster.result("n4", body) == QuorumTimeout(1, 2)


def writes_with_a_slow_replica(delay: str):
    tables = {
        "cluster": {"nodes": 6, "regions": ["London", "Paris", "Frankfurt"]},
        "leaderless": {"dynamo": {"versions": "lww"}},
        "run": {"side": "leaderless", "duration": "4s", "operation_timeout": "10s"},
        "workload": {"arrival": {"kind": "open", "rate": "30/s"}, "mix": {"put": 1.0}},
        "fault": [{"kind": "delay", "delay": delay, "target": "n1", "at": "2s"}],
    }
    plan = read_scenario(tables, "slow-replica", "slow-replica").plan
    return simulate(plan, Family.LEADERLESS, load_only=True).history.operations


@pytest.mark.long
def test_a_forwarded_write_waits_for_a_slow_coordinator_beyond_the_write_timeout():
    writes = writes_with_a_slow_replica("130ms")
    assert {write.outcome for write in writes} == {Outcome.OK}
    assert max(write.complete_ns - write.invoke_ns for write in writes) > 500 * MS


@pytest.mark.long
def test_a_coordinator_that_is_too_slow_names_the_timeout_that_decided():
    failed = [write for write in writes_with_a_slow_replica("300ms") if write.error]
    assert failed
    assert all("write_timeout of 500 ms" in write.message for write in failed)


def test_the_name_of_the_timeout_reaches_a_remote_client():
    error = QuorumTimeout(1, 2, timeout="the write_timeout of 500 ms")
    assert (
        decode_operation_error(error.reason, error.message, error.metadata).message == error.message
    )
