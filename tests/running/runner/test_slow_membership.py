"""A membership change is waited for while the run lasts; after that its duration is a bound."""

import pytest

from replication import api
from replication.analysis.analyse import analyse
from replication.analysis.findings import Verdict
from replication.analysis.metrics.lookup import LowerBound, metric_value
from replication.protocol import SECOND_NS, Family
from replication.running.client.command import COMMAND_TIMEOUT_NS
from replication.running.simulation.execute import simulate

pytestmark = pytest.mark.long

DURATION = "member_changes.0.duration_ns"
LITTLE_LOAD = [
    *("run.duration=2s", "run.warmup=0s", "run.stretch=false", "expect=[]", "cluster.nodes=4"),
    *("workload.arrival.rate=5/s", "workload.keys.count=40", "workload.preload=true"),
]
TARGETS = {"replace": "n4", "join": "n5", "leave": "n4"}


def run(family, kind, *overrides):
    faults = f'fault=[{{kind="{kind}", at="1s", target="{TARGETS[kind]}"}}]'
    scenario = api.load_scenario("replace-node:throttled", [*LITTLE_LOAD, faults, *overrides])
    simulated = simulate(scenario.plan, family)
    assert (simulated.broken, simulated.history.problems) == (None, [])
    side = analyse(simulated.history)
    assert side.faults[0].effective
    assert side.findings["durability"].verdict is Verdict.VALID
    if kind == "replace":
        events = (event for event in simulated.history.events if event.node == "n4")
        assert max(event.time_ns for event in events) <= side.faults[0].injected_ns
    return side


def assert_duration_and_bound(family, kind, *overrides):
    finished = run(family, kind, *overrides, "run.settle=60s")
    duration_ns = metric_value(finished, DURATION)
    assert not isinstance(duration_ns, LowerBound)
    assert duration_ns > COMMAND_TIMEOUT_NS
    assert finished.findings["convergence"].verdict is Verdict.VALID

    unfinished = run(family, kind, *overrides, "run.settle=1s")
    bound_ns = metric_value(unfinished, DURATION)
    assert isinstance(bound_ns, LowerBound)
    assert COMMAND_TIMEOUT_NS <= bound_ns <= duration_ns
    assert unfinished.findings["convergence"].verdict is not Verdict.VIOLATED


@pytest.mark.core_cases("replace")
@pytest.mark.parametrize("kind", TARGETS)
def test_a_slow_change_has_its_duration_or_a_lower_bound(kind):
    # Three nodes share the data of one that leaves.
    limit = f"leaderless.dynamo.transfer_bytes_per_s={2000 if kind == 'leave' else 5000}"
    assert_duration_and_bound(Family.LEADERLESS, kind, limit)


def test_an_eager_change_lasts_until_its_data_has_moved():
    eager = "leaderless.dynamo.ring_changes=eager", "leaderless.dynamo.transfer_bytes_per_s=500"
    side = run(Family.LEADERLESS, "replace", *eager, "run.settle=1s")
    bound_ns = metric_value(side, DURATION)
    assert isinstance(bound_ns, LowerBound)
    assert bound_ns > SECOND_NS


@pytest.mark.core_cases("raft")
@pytest.mark.parametrize("protocol", ["raft", "sharded"])
def test_a_learner_may_take_long_to_replace_a_voter(protocol):
    slow_links = [
        f"cluster.leader={protocol}",
        f"leader.{protocol}.heartbeat=1s",
        f"leader.{protocol}.election_timeout_min=6s",
        f"leader.{protocol}.election_timeout_max=9s",
        *(["leader.sharded.sleep_after=0s"] if protocol == "sharded" else []),
        *("simulation.network.bandwidth=3500", "run.operation_timeout=20s"),
    ]
    assert_duration_and_bound(Family.LEADER, "replace", *slow_links)
