"""A kind of replication that nobody here knows: one file, and everything works with it."""

from replication.analysis.analyse import verdicts
from replication.analysis.findings import Verdict
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.simulation.execute import simulate


def test_an_atomic_register_without_a_leader_keeps_its_promises() -> None:
    abd = ["cluster.leaderless=tests.support.abd:backend", "expect=[]", "run.duration=4s"]
    plan = make_plan(load_scenario("leader-crash", [*abd, "fault[1].for=1s"]), 3)
    side = simulate(plan, Family.LEADERLESS)
    assert side.broken is None
    found = verdicts(side.history)
    for check in ("linearizability", "durability", "freshness"):
        assert found[check].promised, check
        assert found[check].verdict is Verdict.VALID, found[check].summary
        assert found[check].coverage.judged > 100, check
