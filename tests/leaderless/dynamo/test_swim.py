"""SWIM gossip and failure detection on a small simulated network, and the phi accrual detector."""

import itertools
from math import log
from random import Random

import pytest

from leaderless.dynamo import DynamoSettings
from leaderless.dynamo.detector import PhiDetector
from leaderless.dynamo.settings import DetectorKind
from leaderless.dynamo.swim import (
    ALIVE,
    DEAD,
    SUSPECT,
    Swim,
    gossip_repeat_count,
    suspicion_timeout_ns,
)
from leaderless.v1 import dynamo_pb2
from replication.errors import QuorumUnreachable
from tests.support.harness.dynamo_cluster import MS, SECOND, Cluster, put
from tests.support.harness.swim_network import SwimNetwork

LAN = DynamoSettings(probe_ns=SECOND, probe_timeout_ns=500 * MS)


# The arithmetic of memberlist.


@pytest.mark.parametrize(
    ("members", "confirmations", "seconds"),
    [(3, 0, 4), (5, 0, 24), (5, 2, 4), (5, 1, 11.38), (100, 0, 48), (100, 2, 8)],
)
def test_suspicion_times_out_as_in_memberlist(
    members: int, confirmations: int, seconds: float
) -> None:
    timeout_ns = suspicion_timeout_ns(LAN, members, confirmations)
    assert timeout_ns / SECOND == pytest.approx(seconds, abs=0.01)


def test_gossip_is_repeated_four_times_log_n() -> None:
    assert [gossip_repeat_count(members) for members in (3, 9, 10, 99, 100)] == [4, 4, 8, 8, 12]


# Gossip.


def trigger_refutation(network: SwimNetwork, name: str) -> None:
    """Notify a node that it is suspected, so that it gossips a refutation."""
    suspicion = dynamo_pb2.MemberUpdate(node=name, state=SUSPECT, by="n1")
    network.nodes[name].receive(network.now_ns, "n1", dynamo_pb2.Gossip(updates=[suspicion]))


def test_update_reaches_all_nodes_without_push_pull() -> None:
    network = SwimNetwork(20, config=DynamoSettings(push_pull_ns=1000 * SECOND))
    trigger_refutation(network, "n7")
    network.run(500 * MS)
    assert {(observer, *what) for _, observer, *what in network.learned_incarnations} == {
        (name, "n7", 1) for name in network.nodes
    }
    before = network.sent
    network.run(SECOND)
    # The update is no longer gossiped: only probes and acks remain.
    assert network.sent - before < 20 * 2 * 6


def test_updates_spread_by_piggybacking_alone() -> None:
    """SWIM §4.1: with ``gossip_ns = 0`` no message is sent for the sake of gossip."""
    config = DynamoSettings(push_pull_ns=1000 * SECOND, gossip_ns=0)
    network = SwimNetwork(20, config=config)
    trigger_refutation(network, "n7")
    network.run(3 * SECOND)
    assert {observer for _, observer, *_ in network.learned_incarnations} == set(network.nodes)
    assert network.sent <= 20 * 2 * 16


def test_node_of_a_large_cluster_announces_itself_to_a_few_peers() -> None:
    for count, greeted in ((51, 50), (52, 3)):
        names = [f"n{number}" for number in range(2, count + 1)]
        swim = Swim("n1", names, DynamoSettings(), Random(1), 0, itertools.count(1))
        swim.announce_join()
        assert len({peer for peer, _ in swim.outgoing}) == greeted


# Failure detection.


@pytest.mark.long
@pytest.mark.parametrize("count", [3, 5, 20])
def test_all_nodes_declare_only_the_stopped_node_dead(count: int) -> None:
    network = SwimNetwork(count)
    network.run(SECOND)
    network.stopped.add("n2")
    network.run(8 * SECOND)
    assert network.all_agree("n2", DEAD)
    assert {transition.node for _, _, transition in network.transitions} == {"n2"}


def test_confirmations_shorten_the_suspicion_timeout() -> None:
    """An unconfirmed suspicion lasts six times as long as a fully confirmed one."""
    times = []
    for multiplier in (1, 0):
        network = SwimNetwork(5, seed=3)
        network.stopped.add("n2")
        if multiplier == 0:
            network.blocked_links = {
                frozenset((one, other)) for one in ("n3", "n4", "n5") for other in network.nodes
            }
        network.run(10 * SECOND)
        times.append(
            next(
                at
                for at, observer, transition in network.transitions
                if transition.node == "n2" and transition.state == DEAD and observer == "n1"
            )
        )
    assert times[0] * 2 < times[1]


def test_node_that_comes_back_is_alive_again() -> None:
    network = SwimNetwork(5)
    network.paused.add("n2")
    network.run(10 * SECOND)
    assert network.all_agree("n2", DEAD)
    network.paused.clear()
    network.run(8 * SECOND)
    assert network.all_agree("n2", ALIVE)
    assert network.nodes["n2"].incarnation > 0


@pytest.mark.long
def test_halves_that_declared_each_other_dead_rejoin() -> None:
    network = SwimNetwork(6)
    halves = ("n1", "n2", "n3"), ("n4", "n5", "n6")
    network.blocked_links = {frozenset((one, other)) for one in halves[0] for other in halves[1]}
    network.run(10 * SECOND)
    assert network.all_agree("n1", ALIVE) is False
    network.blocked_links.clear()
    network.run(30 * SECOND)
    assert all(network.all_agree(node, ALIVE) for node in network.nodes)


# False suspicion.


def test_indirect_probes_prevent_suspicion_behind_one_bad_link() -> None:
    for probes, spared in ((3, True), (0, False)):
        network = SwimNetwork(5, config=DynamoSettings(indirect_probes=probes))
        network.blocked_links = {frozenset(("n1", "n2"))}
        network.run(20 * SECOND)
        suspicions = [
            transition for _, _, transition in network.transitions if transition.state == SUSPECT
        ]
        assert (not suspicions) == spared


def test_suspicion_is_refuted_in_time_and_reported() -> None:
    network = SwimNetwork(5, seed=2)
    network.run(SECOND)
    network.paused.add("n2")
    network.run(1_000 * MS)
    network.paused.clear()
    network.run(2 * SECOND)
    assert network.refutation_count("n2") > 0
    assert network.declared_dead_by("n2") == []
    assert network.all_agree("n2", ALIVE)


@pytest.mark.long
def test_local_health_reduces_false_suspicions_by_a_lossy_node() -> None:
    """Lifeguard: a node that misses replies extends its own timeouts."""
    accused, declared_dead = {}, {}
    for health in (7, 0):
        networks = [
            SwimNetwork(8, seed, DynamoSettings(local_health=health > 0)) for seed in range(3)
        ]
        for network in networks:
            network.loss["n1"] = 0.5
            network.run(20 * SECOND)
        transitions = [
            transition for network in networks for _, _, transition in network.transitions
        ]
        accused[health] = sum(
            transition.state == SUSPECT and transition.suspected_by == "n1"
            for transition in transitions
        )
        declared_dead[health] = sum(
            transition.state == DEAD and transition.node != "n1" for transition in transitions
        )
    assert accused[7] < accused[0] / 2
    assert declared_dead[7] == 0 < declared_dead[0]


def test_local_pause_does_not_cause_suspicions() -> None:
    swim = Swim("n1", ["n2", "n3"], DynamoSettings(), Random(1), 0, itertools.count(1))
    for now_ms in range(0, 400, 10):
        swim.tick(now_ms * MS)
        for peer, gossip in swim.outgoing:
            if gossip.ping:
                swim.receive(now_ms * MS, peer, type(gossip)(ack=gossip.ping))
        swim.outgoing = []
    swim.tick(60 * SECOND)
    assert swim.transitions == []
    assert swim.local_health_score == 1


# Phi.


def test_phi_suspects_after_the_expected_number_of_mean_gaps() -> None:
    detector = PhiDetector(["n2"], 100 * MS, 8.0, 0)
    now_ns = 0
    for _ in range(2000):
        now_ns += 100 * MS
        detector.detect_failures(now_ns)
        detector.record_message("n2", now_ns)
    heard_ns = now_ns
    while not (suspected := detector.detect_failures(now_ns)):
        now_ns += 10 * MS
    # Cassandra: t > 8 ln 10 mean gaps.
    assert (now_ns - heard_ns) / (100 * MS) == pytest.approx(8 * log(10), abs=0.2)
    assert suspected[0][0] == "n2"
    assert detector.phi("n2", now_ns) >= 8
    assert detector.record_message("n2", now_ns)


def test_phi_timeout_is_unaffected_by_load_and_outages() -> None:
    detector = PhiDetector(["n2"], 100 * MS, 8.0, 0)
    now_ns = 0
    for step in range(20_000):
        now_ns += MS if step != 10_000 else 60 * SECOND
        detector.record_message("n2", now_ns)
    assert 50 * MS <= detector.silence_max_ns("n2") / (8 * log(10)) <= 110 * MS


# In a cluster.


@pytest.mark.parametrize("kind", [DetectorKind.PHI, DetectorKind.SWIM])
def test_cluster_detects_failure_and_recovery(kind: DetectorKind) -> None:
    cluster = Cluster(DynamoSettings(detector=kind, anti_entropy_ns=0, push_pull_ns=SECOND))
    cluster.run(SECOND)
    cluster.stop("n2")
    cluster.run(8 * SECOND)
    for node in ("n1", "n3", "n4", "n5"):
        alive = {peer.node: peer.alive for peer in cluster.cores[node].status().peers}
        assert [peer for peer, is_alive in alive.items() if not is_alive] == ["n2"]
    assert cluster.events_of_kind("peer_suspected")
    cluster.start("n2")
    cluster.run(5 * SECOND)
    for node in ("n1", "n3", "n4", "n5"):
        assert all(peer.alive for peer in cluster.cores[node].status().peers)
        assert cluster.counters(node)["false_suspicions"] == 0
    cluster.write("n4", put("acorn", "a1", w=3))


def test_false_suspicion_is_counted_and_reported() -> None:
    cluster = Cluster(DynamoSettings(detector=DetectorKind.SWIM, anti_entropy_ns=0))
    cluster.run(SECOND)
    cluster.isolate("n2")
    cluster.run(1_500 * MS)
    cluster.heal()
    cluster.run(3 * SECOND)
    assert cluster.events_of_kind("suspicion_raised")
    (refuted, *_) = cluster.events_of_kind("suspicion_refuted")
    assert refuted.suspicion_refuted.same_life
    assert "n2" in {
        event.incarnation_learned.peer for event in cluster.events_of_kind("incarnation_learned")
    }
    assert sum(cluster.counters(node)["false_suspicions"] for node in cluster.members) > 0


def large_new_cluster() -> tuple[Cluster, str]:
    """Return a cluster that has just started, and a key whose replicas n1 has not contacted."""
    settings = DynamoSettings(detector=DetectorKind.SWIM, gossip_ns=0, anti_entropy_ns=0)
    cluster = Cluster(settings, [f"n{number}" for number in range(1, 61)])
    node = cluster.cores["n1"]._node
    keys = (f"k{number}" for number in range(1_000))
    known = {"n1", *node.peer_lifetime_ids}
    return cluster, next(key for key in keys if not known & {*node.ring.preference_list(key)})


@pytest.mark.long
def test_node_of_a_large_cluster_serves_before_contacting_the_replicas() -> None:
    """It contacts a few peers at startup, and the others on demand."""
    cluster, key = large_new_cluster()
    cluster.write("n1", put(key, "a1", w=3))
    assert cluster.now_ns == 0
    assert cluster.counters("n1")["forwarded"] == 1


def test_node_of_a_large_cluster_times_out_on_silent_replicas() -> None:
    cluster, key = large_new_cluster()
    node = cluster.cores["n1"]._node
    for replica in node.ring.preference_list(key):
        cluster.stop(replica)
    assert isinstance(cluster.result("n1", put(key, "a1")), QuorumUnreachable)
    assert len(node.pending) == 0
