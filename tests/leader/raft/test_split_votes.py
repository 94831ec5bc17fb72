"""Split votes end even if the range of the election timeout is shorter than a disk sync."""

from dataclasses import replace

import pytest

from replication.analysis.metrics.availability.leadership import role_periods
from replication.checker.view import View
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.running.simulation.execute import simulate

SCENARIO = {
    "title": "The leader fails, and all followers time out within one disk sync",
    "question": "Is a new leader elected?",
    "run": {"side": "leader", "duration": "8s", "warmup": "0s"},
    "cluster": {"nodes": 5},
    "leader": {
        "raft": {
            "heartbeat": "30ms",
            "election_timeout_min": "100ms",
            "election_timeout_max": "106ms",
            "pre_vote": False,
        }
    },
    "workload": {"arrival": {"kind": "open", "rate": "2/s"}},
    "simulation": {"disk": {"commit": "10ms"}},
    "fault": [{"kind": "kill", "target": "leader", "at": "200ms"}],
}


@pytest.mark.long
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_repeated_split_votes_end_without_pre_vote(seed: int) -> None:
    plan = replace(read_scenario(SCENARIO, "split-votes", "test").plan, seed=seed)
    history = simulate(plan, Family.LEADER, load_only=True).history
    leaders = [period for period in role_periods(View(history)) if period.role == "leader"]
    first, second = sorted(leaders, key=lambda period: period.start_ns)
    assert second.term > first.term + 2, "the vote was not split repeatedly"
    assert second.start_ns < history.load_end_ns
