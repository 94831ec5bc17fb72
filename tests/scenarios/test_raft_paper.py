"""The election experiment of the Raft paper (§9.3) runs, and so do other unwise timers."""

from math import inf
from typing import Any

import pytest

from replication.errors import ConfigError
from replication.history import History, Outcome
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan, read_scenario
from replication.protocol import MILLISECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.benchmarks.raft_elections import SCENARIO, election_time_ms
from tests.support.harness.scenario_seeds import leader_expectation_results

SYSTEMS = {
    "raft": {"default_read": "lease", "priority": "n1, n2"},
    "sharded": {"sleep_after": "0s"},
    "multi_leader": {"mode": "certified"},
}


def trial(variant: str, seed: int) -> History:
    scenario = load_scenario(f"{SCENARIO}:{variant}", ["run.duration=4s", "fault[1].for=2s"])
    history = simulate(make_plan(scenario, seed), Family.LEADER, load_only=True).history
    assert not history.problems
    return history


def crash_leader(system: str, settings: dict[str, Any], delay: Any = "90us") -> History:
    scenario = {
        "run": {"duration": "4s", "warmup": "0.5s"},
        "cluster": {"nodes": 5, "leader": system},
        "leader": {system: settings},
        "simulation": {"network": {"delay": delay}, "checks": {"auxiliary_invariants": True}},
        "workload": {"arrival": {"kind": "open", "rate": "5/s"}, "mix": {"get": 0.5, "put": 0.5}},
        "fault": [{"kind": "kill", "target": "leader", "at": "2s"}],
    }
    plan = read_scenario(scenario, "timers", "test").plan
    result = simulate(plan, Family.LEADER, load_only=True)
    assert result.broken is None
    assert not result.history.problems
    assert any(operation.outcome is Outcome.OK for operation in result.history.operations)
    return result.history


def test_every_variant_has_a_heartbeat_of_half_the_minimum_timeout() -> None:
    for variant in load_scenario(SCENARIO).variants:
        plan = load_scenario(f"{SCENARIO}:{variant}").plan
        settings = plan.backends[Family.LEADER].settings
        low_ns, high_ns = settings.election_timeout_min_ns, settings.election_timeout_max_ns
        assert variant == f"{low_ns // MILLISECOND_NS}-{high_ns // MILLISECOND_NS}ms"
        assert 2 * settings.heartbeat_ns == low_ns
        assert not plan.notes


@pytest.mark.long
def test_only_the_two_followers_with_the_longest_logs_win() -> None:
    winners = set()
    for seed in range(1, 13):
        events = trial("150-300ms", seed).events
        leaders = [event.node for event in events if event.fields.get("role") == "leader"]
        assert leaders[0] == "n1"
        winners.add(leaders[1])
    assert winners == {"n2", "n3"}


@pytest.mark.long
def test_votes_keep_splitting_without_randomness() -> None:
    assert election_time_ms(trial("150-150ms", 1)) == inf
    assert 75 < election_time_ms(trial("150-300ms", 1)) < 1000


@pytest.mark.long
@pytest.mark.core_cases("150-150ms", "150-300ms")
@pytest.mark.parametrize(
    "variant", ["150-150ms", "150-155ms", "150-200ms", "150-300ms", "50-100ms", "25-50ms"]
)
def test_the_variant_meets_its_expectations(variant: str) -> None:
    results = leader_expectation_results(f"{SCENARIO}:{variant}", seed=3)
    assert {result.verdict for result in results} == {"valid"}


@pytest.mark.long
def test_the_papers_timers_also_run_on_a_slow_network() -> None:
    settings = {
        "pre_vote": False,
        "check_quorum": False,
        "heartbeat": "75ms",
        "election_timeout_min": "150ms",
        "election_timeout_max": "155ms",
    }
    crash_leader("raft", settings, delay={"low": "5ms", "high": "10ms"})


@pytest.mark.long
@pytest.mark.parametrize("system", SYSTEMS)
@pytest.mark.parametrize(
    ("heartbeat", "timeout_max"), [("75ms", "150ms"), ("150ms", "300ms"), ("400ms", "300ms")]
)
def test_unwise_timers_break_no_invariant(system: str, heartbeat: str, timeout_max: str) -> None:
    timers = {
        "heartbeat": heartbeat,
        "election_timeout_min": "150ms",
        "election_timeout_max": timeout_max,
    }
    crash_leader(system, {**SYSTEMS[system], **timers})


def test_a_timeout_that_would_give_billions_of_elections_is_refused():
    with pytest.raises(ConfigError, match="may give 11,000,000,000 elections"):
        load_scenario("raft-paper-elections", ["leader.raft.election_timeout_min=1ns"])
