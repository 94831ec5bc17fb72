"""Dynamo's invariants raise no false alarm at the protocol's limits."""

from leaderless.dynamo import invariants
from replication.plan.load import load_scenario
from replication.protocol import Family
from replication.simulation.execute import simulate
from replication.values import versions


def test_a_context_may_drop_its_oldest_dots_at_the_limit_of_holes(monkeypatch):
    for module in (invariants, versions):
        monkeypatch.setattr(module, "CONTEXT_HOLES_MAX", 3)
    settings = ["expect=[]", "run.duration=1s", "run.warmup=0s", "rate=60/s", "cluster.nodes=3"]
    settings += ["workload.keys.count=1", "workload.mix={put=1}", "workload.clients=6"]
    settings += ["workload.read_before_write=false", "leaderless.dynamo.versions=lww"]
    history = simulate(load_scenario("steady", settings).plan, Family.LEADERLESS).history
    assert history.problems == []
