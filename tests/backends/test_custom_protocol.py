"""A third-party replication protocol in a single file works with the simulator and checkers."""

import pytest

from replication.checker.findings import Verdict
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.shortcuts import run_checks


@pytest.mark.long
def test_leaderless_atomic_register_meets_its_guarantees() -> None:
    abd = ["cluster.leaderless=tests.support.abd:backend", "expect=[]", "run.duration=4s"]
    plan = make_plan(load_scenario("leader-crash", [*abd, "fault[1].for=1s"]), 3)
    side = simulate(plan, Family.LEADERLESS)
    assert side.broken is None
    findings = run_checks(side.history)
    for check in ("linearizability", "durability", "freshness"):
        assert findings[check].promised, check
        assert findings[check].verdict is Verdict.VALID, findings[check].summary
        assert findings[check].coverage.judged > 100, check
