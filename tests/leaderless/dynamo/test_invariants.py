"""Dynamo's invariants raise no false alarm at the protocol's limits."""

from contextlib import nullcontext

import pytest

from leaderless.dynamo import DynamoSettings, invariants
from leaderless.dynamo.auxiliary_invariants.cluster import DynamoAuxiliaryInvariants
from leaderless.dynamo.auxiliary_invariants.process import QuorumResponse
from leaderless.dynamo.settings import Quorum, ReadRepair
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from replication.values import counters_and_sets, versions
from tests.support.harness.dynamo_cluster import MS, Cluster, put

KEY = "acorn"  # on n1, n2 and n3; its first fallback node is n4


def test_a_context_may_drop_its_oldest_dots_at_the_limit_of_holes(monkeypatch):
    for module in (invariants, versions):
        monkeypatch.setattr(module, "CONTEXT_HOLES_MAX", 3)
    settings = ["expect=[]", "run.duration=1s", "run.warmup=0s", "rate=60/s", "cluster.nodes=3"]
    settings += ["workload.keys.count=1", "workload.mix={put=1}", "workload.clients=6"]
    settings += ["workload.read_before_write=false", "leaderless.dynamo.versions=lww"]
    history = simulate(load_scenario("steady", settings).plan, Family.LEADERLESS).history
    assert history.problems == []


def observe_step(checks, cluster, node):
    """Show ``checks`` all effects of ``node`` since the last call as one step."""
    effects, cluster.effects[node] = cluster.effects[node], []
    core = cluster.cores[node]
    checks.released(node, core, checks.stepped(node, core, effects))


def test_an_increment_may_replace_one_that_its_coordinator_never_stored():
    """The coordinator makes both in one step, and a replica gets them one at a time."""
    cluster = Cluster()
    checks = invariants.DynamoInvariants(cluster.settings, cluster.members)
    for name in ("a1", "a2"):
        increment = put(KEY, name, w=3)
        increment.value, increment.update = b"1", counters_and_sets.INCREMENT
        cluster.write("n1", increment)
        if name == "a2":
            observe_step(checks, cluster, "n1")
        observe_step(checks, cluster, "n2")
    assert cluster.stored_writes("n2", KEY) == ["a2"]


def test_a_copy_may_be_written_and_handed_off_in_one_step():
    cluster = Cluster(DynamoSettings(quorum=Quorum.SLOPPY, anti_entropy_ns=0))
    checks = invariants.DynamoInvariants(cluster.settings, cluster.members)
    cluster.stop("n1")
    cluster.run(700 * MS)
    cluster.write("n2", put(KEY, "a1"))
    observe_step(checks, cluster, "n4")
    cluster.write("n2", put(KEY, "b1"))
    cluster.start("n1")
    cluster.run(300 * MS)
    assert not [*cluster.cores["n4"].contents()]
    observe_step(checks, cluster, "n4")


@pytest.mark.parametrize("is_fallback", [True, False])
def test_only_a_fallback_node_may_lack_what_a_blocking_read_returns(is_fallback):
    """It may have handed its copy to a primary of the same quorum since it answered."""
    cluster = Cluster(DynamoSettings(read_repair=ReadRepair.BLOCKING))
    checks = DynamoAuxiliaryInvariants(cluster.settings, cluster.members)
    for node, core in cluster.cores.items():
        checks.started(node, core)
    cluster.isolate("n1")
    cluster.write("n1", put(KEY, "a1", w=1))
    response = cluster.read("n1", KEY, r=1)
    response.served.replicas.add(node="n4", fallback=is_fallback)
    with nullcontext() if is_fallback else pytest.raises(AssertionError, match="read repair"):
        checks._on_response("n1", QuorumResponse(KEY, response, quorum=2))
