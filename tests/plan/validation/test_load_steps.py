"""Scenarios whose load rises in steps."""

import pytest

from replication.errors import ConfigError
from replication.experiments.batch.sides import is_leaderless_first
from replication.plan.load import load_scenario
from tests.support.harness.load_steps import stepped_plan

KILL = {"kind": "kill", "target": "n1", "at": "100ms"}


@pytest.mark.parametrize("name", ["steady", "write-throughput:3-nodes"])
def test_one_setting_turns_an_open_or_a_closed_loop_into_steps(name):
    plan = load_scenario(name, ["workload.arrival.kind=steps"]).plan
    assert (plan.steps.objective.percentile, plan.steps.objective.bound_ns) == (99, 50_000_000)
    assert plan.measures[0] == "capacity"
    assert "{capacity}" in plan.answer
    assert "{throughput}" not in plan.answer
    assert not plan.closed_loop


@pytest.mark.parametrize(
    ("changes", "key"),
    [
        ({"arrival": {"kind": "open"}}, "workload.arrival.bound"),
        ({"arrival": {"bound": "2s"}}, "workload.arrival.bound"),
        ({"arrival": {"bound": "0s"}}, "workload.arrival.bound"),
        ({"arrival": {"percentile": 0.99}}, "workload.arrival.percentile"),
        ({"arrival": {"percentile": 100}}, "workload.arrival.percentile"),
        ({"arrival": {"rate": "5/s"}}, "workload.arrival.rate"),
        ({"arrival": {"rate": "500000/s"}}, "workload.arrival.rate"),
        ({"arrival": {"rate_max": "10/s"}}, "workload.arrival.rate_max"),
        ({"fault": [{**KILL, "for": "200ms"}]}, "fault[1].for"),
        ({"fault": [{**KILL, "until": "200ms"}]}, "fault[1].until"),
    ],
)
def test_invalid_steps_are_refused(changes, key):
    with pytest.raises(ConfigError) as refusal:
        stepped_plan(**changes)
    assert f"{key}:" in str(refusal.value)


def test_highest_rate_keeps_the_run_within_its_limit():
    plan = stepped_plan(run={"duration": "2s", "warmup": "0s", "operations_max": 20_000})
    assert plan.steps.rate_per_s_max == 1_000


def test_sides_alternate_between_seeds_unless_one_chooses_the_faults():
    assert [is_leaderless_first(stepped_plan(), seed) for seed in (1, 2, 3)] == [False, True, False]
    assert not is_leaderless_first(stepped_plan(fault=[KILL]), 2)
