"""The settings with which Dynamo imitates Cassandra, ScyllaDB, Riak and Voldemort."""

from collections import Counter

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.settings import CompareAndSet, Fanout, Hints, Quorum
from replication.errors import Conflict, Indefinite, QuorumTimeout, QuorumUnreachable
from replication.experiments.fuzz.seeds import find_failure
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from replication.v1 import storage_pb2
from replication.values.versions import Versions
from tests.support.harness.dynamo_campaign import scenario_for_seed
from tests.support.harness.dynamo_cluster import (
    FIVE_NODES,
    MS,
    SECOND,
    Cluster,
    compare_and_set,
    put,
)

THREE_NODES = FIVE_NODES[:3]


def cluster_of(**settings: object) -> Cluster:
    return Cluster(DynamoSettings(**settings), THREE_NODES)


def deliver_one_hop(cluster: Cluster) -> None:
    """Deliver the messages that are in flight, but not the answers to them."""
    in_flight, cluster.queue = cluster.queue, []
    for sender, to, message in in_flight:
        core, now = cluster.cores[to], cluster.instant(to)
        cluster.apply_effects(to, core.receive(now, sender, message) + core.flush(now))


def round_trips_until_reply(cluster: Cluster, number: int) -> float:
    hops = 0
    while number not in cluster.replies:
        assert cluster.queue
        deliver_one_hop(cluster)
        hops += 1
    return hops / 2


@pytest.mark.parametrize("notices_closed", [True, False])
def test_a_closed_connection_can_count_as_a_failure_until_it_opens(notices_closed):
    cluster = cluster_of(notices_closed=notices_closed, w=3)
    cluster.cores["n1"].on_connection_changed("n3", False)
    result = cluster.result("n1", put("acorn", "a1"))
    assert isinstance(result, QuorumUnreachable) == notices_closed
    cluster.cores["n1"].on_connection_changed("n3", True)
    cluster.write("n1", put("acorn", "a2"))


@pytest.mark.parametrize("is_drained", [True, False])
def test_buffered_hints_survive_a_clean_stop_but_not_a_crash(is_drained):
    cluster = cluster_of(hints=Hints.BUFFERED, anti_entropy_ns=0)
    cluster.stop("n3")
    cluster.run(SECOND)
    cluster.write("n1", put("before", "a1"))
    if is_drained:
        cluster.cores["n1"].begin_drain(cluster.instant("n1"))
    cluster.write("n1", put("during", "a2"))
    cluster.stop("n1")
    cluster.start("n1")
    cluster.start("n3")
    cluster.run(SECOND)
    stored = cluster.stored_writes("n3", "before") + cluster.stored_writes("n3", "during")
    assert stored == (["a1", "a2"] if is_drained else [])


def test_a_write_that_reads_first_waits_for_the_first_r_replicas_only():
    outcomes = []
    for silent in (1, 2):
        cluster = cluster_of(reads_versions_first=True, read_fanout=Fanout.DIGEST)
        replicas = cluster.cores["n1"].node_state.ring.preference_list("acorn")
        cluster.isolate(replicas[silent])
        result = cluster.result(replicas[0], put("acorn", "a1"))
        outcomes.append((type(result), cluster.stored_writes(replicas[0], "acorn")))
    assert outcomes == [(QuorumTimeout, []), (storage_pb2.PutResponse, ["a1"])]


def test_without_a_dynamic_snitch_a_read_prefers_its_region_and_picks_the_rest_at_random():
    settings = DynamoSettings(
        n=5,
        read_fanout=Fanout.DIGEST,
        nearest_reads=True,
        dynamic_snitch=False,
        region_members="n1 n2 | n3, n4, n5",
    )
    cluster = Cluster(settings, FIVE_NODES)

    def asked(r: int) -> Counter[str]:
        reads = [cluster.read("n1", "acorn", r) for _ in range(40)]
        return Counter(replica.node for read in reads for replica in read.served.replicas)

    assert asked(2).keys() == {"n1", "n2"}
    assert asked(3).keys() == {"n1", "n2", "n3"}
    remote = asked(4)
    assert remote["n4"] + remote["n5"] == 40
    assert min(remote["n4"], remote["n5"]) >= 10


@pytest.mark.parametrize(("is_lightweight", "applied", "refused"), [(False, 3, 1), (True, 4, 3)])
def test_a_lightweight_transaction_has_further_round_trips(is_lightweight, applied, refused):
    cluster = cluster_of(lightweight_transactions=is_lightweight)
    first = cluster.send("n1", compare_and_set("a", 1, None, "one"))
    assert round_trips_until_reply(cluster, first) == applied
    cluster.deliver()
    second = cluster.send("n1", compare_and_set("b", 1, None, "two"))
    assert round_trips_until_reply(cluster, second) == refused
    assert isinstance(cluster.replies[second], Conflict)
    assert not cluster.cores["n2"].acceptors.get_record("acorn").HasField("accepted")


@pytest.mark.parametrize("is_lightweight", [True, False])
def test_a_lightweight_transaction_that_a_minority_accepted_has_an_unknown_outcome(is_lightweight):
    cluster = cluster_of(lightweight_transactions=is_lightweight)
    number = cluster.send("n1", compare_and_set("a", 1, None, "one"))
    while not cluster.cores["n1"].acceptors.get_record("acorn").HasField("accepted"):
        deliver_one_hop(cluster)
    cluster.send("n2", compare_and_set("b", 1, "other", "two"))
    cluster.deliver(only=lambda sender, to: "n1" not in (sender, to))
    cluster.run(500 * MS)
    expected = Indefinite if is_lightweight else storage_pb2.CompareAndSetResponse
    assert type(cluster.replies[number]) is expected


def test_a_lightweight_transaction_that_loses_every_ballot_gives_up_after_a_second():
    cluster = cluster_of(lightweight_transactions=True, write_timeout_ns=5 * SECOND)
    number = cluster.send("n1", compare_and_set("a", 1, None, "one"), 5 * SECOND)
    while number not in cluster.replies:
        for to, message in [(to, message) for _, to, message in cluster.queue]:
            if message.paxos.HasField("prepare"):  # it is refused if the ballot was promised
                cluster.cores[to].acceptors.prepare("acorn", message.paxos.prepare)
        cluster.deliver()
        cluster.now_ns += 10 * MS
        for node, core in cluster.cores.items():
            now = cluster.instant(node)
            cluster.apply_effects(node, core.wake(now) + core.flush(now))
    assert isinstance(cluster.replies[number], QuorumTimeout)
    assert SECOND <= cluster.now_ns < 1200 * MS


def test_a_coordinator_that_compares_alone_refuses_the_second_write_but_not_a_retry():
    cluster = cluster_of(compare_and_set=CompareAndSet.COORDINATOR, versions=Versions.LWW)
    first = compare_and_set("a", 1, None, "first")
    assert round_trips_until_reply(cluster, cluster.send("n1", first)) == 1
    assert isinstance(cluster.result("n1", compare_and_set("b", 1, None, "second")), Conflict)
    for request in (first, compare_and_set("b", 2, "first", "second")):
        assert isinstance(cluster.result("n1", request), storage_pb2.CompareAndSetResponse)
    assert [cluster.stored_writes(node, "acorn") for node in THREE_NODES] == [["b2"]] * 3


@pytest.mark.parametrize(("expected", "winner"), [("second", "b1"), ("other", "a2")])
def test_a_coordinator_that_has_missed_an_update_accepts_only_the_next_one(expected, winner):
    cluster = cluster_of(compare_and_set=CompareAndSet.COORDINATOR, versions=Versions.LWW)
    cluster.result("n1", compare_and_set("a", 1, None, "first"))
    cluster.deliver()
    cluster.isolate("n1")
    cluster.result("n2", compare_and_set("a", 2, "first", "second"))
    cluster.heal()
    reply = cluster.result("n1", compare_and_set("b", 1, expected, "third"))
    assert isinstance(reply, Conflict) == (winner == "a2")
    assert [cluster.stored_writes(node, "acorn") for node in THREE_NODES] == [[winner]] * 3


@pytest.mark.parametrize(("reads_versions_first", "winner"), [(False, "a1"), (True, "b1")])
def test_the_timestamps_of_clients_decide_unless_a_write_reads_the_version_first(
    reads_versions_first, winner
):
    cluster = cluster_of(versions=Versions.LWW, reads_versions_first=reads_versions_first)
    for name, timestamp_ns in (("a1", 2 * SECOND), ("b1", SECOND)):
        request = put("acorn", name)
        request.timestamp_ns = timestamp_ns
        cluster.write("n1", request)
    assert cluster.stored_writes("n2", "acorn") == [winner]


PRODUCTS = {
    "riak": (1, {"quorum": Quorum.SLOPPY.value, "count_vnodes": True, "notices_closed": True}),
    "voldemort": (0, {"reads_versions_first": True, "notices_closed": True}),
    "optimistic locking": (6, {"compare_and_set": CompareAndSet.COORDINATOR.value}),
    "cassandra": (6, {"lightweight_transactions": True}),
}


@pytest.mark.long
@pytest.mark.parametrize("product", PRODUCTS)
@pytest.mark.parametrize("number", range(3))
def test_the_invariants_and_guarantees_hold_under_random_faults(product, number):
    first_seed, settings = PRODUCTS[product]  # of a sloppy, a strict and a conditional campaign
    tables = scenario_for_seed(first_seed + 7 * number)
    tables["leaderless"]["dynamo"] |= settings
    tables["simulation"] = {"checks": {"auxiliary_invariants": True}}
    simulated = simulate(read_scenario(tables, product, product).plan, Family.LEADERLESS)
    assert find_failure(simulated) is None
