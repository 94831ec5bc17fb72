"""A request's outcome does not depend on when the run ends."""

import asyncio
from collections import Counter
from dataclasses import replace
from random import Random

import pytest

from replication.checker.view import View
from replication.history import Outcome, Phase
from replication.plan.load import read_plan
from replication.plan.scenario import read_scenario
from replication.protocol import SECOND_NS, Family
from replication.running.simulation.execute import simulate
from tests.support.harness.short_runs import execute
from tests.support.levels import sample_sizes
from tests.support.paths import TESTS

PROTOCOLS = {
    **dict.fromkeys(("raft", "primary_backup", "multi_leader", "sharded"), Family.LEADER),
    **dict.fromkeys(("dynamo", "epaxos"), Family.LEADERLESS),
}
MAJORITY_KILLED = {"kind": "kill", "target": "majority"}
FAULTS = [
    MAJORITY_KILLED,
    {"kind": "pause", "target": "majority"},
    {"kind": "partition", "shape": "isolate", "target": "leader"},
    {"kind": "partition", "shape": "isolate", "target": "follower"},
]


def make_plan(fault, seconds, protocol="raft", *, nodes=3, seed=1, timeout="2s", **workload):
    side = PROTOCOLS[protocol].value
    run = {"duration": f"{seconds}s", "warmup": "0s", "operation_timeout": timeout}
    tables = {
        "run": {**run, "seed": seed, "side": side},
        "cluster": {"nodes": nodes, side: protocol},
        "workload": {"arrival": {"kind": "open", "rate": "30/s"}, **workload},
        "fault": [{"at": "500ms", **fault}],
    }
    return read_scenario(tables, "length", "length.toml").plan


def run(plan):
    return simulate(plan, plan.families[0], load_only=True).history


def outcomes(history, seconds):
    """Count the requests that began in the first ``seconds``. An update begins with its read."""
    view = View(history)
    counts = Counter()
    for operation in view.operations:
        first = view.update_reads.get(operation.index, operation)
        if first.intended_ns < history.load_start_ns + seconds * SECOND_NS:
            counts[operation.kind.value, operation.outcome is Outcome.OK] += 1
    return counts


def last_request_end_ns(history):
    return max(op.complete_ns for op in history.operations if op.phase is Phase.LOAD)


@pytest.mark.long
@sample_sizes(4, 24)
@pytest.mark.parametrize("updates", [False, True], ids=["puts", "read-modify-writes"])
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_the_requests_of_a_run_end_as_they_do_in_a_longer_one(protocol, updates, size):
    for seed in range(size):
        rng, fault = Random(f"{protocol} {seed}"), FAULTS[seed % len(FAULTS)]
        drawn = {"nodes": rng.choice([3, 5]), "timeout": rng.choice(["1s", "2s"]), "seed": seed}
        drawn["read_before_write"] = updates
        short, long = (run(make_plan(fault, seconds, protocol, **drawn)) for seconds in (3, 7))
        assert outcomes(short, 3) == outcomes(long, 3), (fault, drawn)


@pytest.mark.parametrize(
    "workload",
    [
        {"kind": "transfers"},
        {"kind": "counter"},
        {"read_before_write": True, "arrival": {"kind": "closed", "think": "100ms"}},
    ],
    ids=["transfers", "counters", "closed loop"],
)
def test_an_update_that_has_begun_is_not_dropped_at_the_end(workload):
    short, long = (run(make_plan(MAJORITY_KILLED, seconds, **workload)) for seconds in (1, 3))
    assert outcomes(short, 1) == outcomes(long, 1)


@pytest.mark.parametrize("end", [{}, {"until": "1s"}, {"after": "committed"}], ids=str)
def test_no_request_succeeds_after_the_nodes_have_crashed_for_good(end):
    history = run(make_plan({"kind": "kill", "target": "all", **end}, 1))
    (fault,) = history.faults
    later = [op for op in history.operations if op.intended_ns > fault.injected_ns]
    assert later
    assert not [op for op in later if op.outcome is Outcome.OK]
    assert fault.healing_ns == last_request_end_ns(history) > history.load_end_ns


@pytest.mark.parametrize("trigger", [{}, {"after": "committed"}], ids=str)
def test_a_fault_with_an_earlier_end_keeps_its_duration(trigger):
    history = run(make_plan({"kind": "kill", "target": "all", "for": "499ms", **trigger}, 1))
    (fault,) = history.faults
    assert fault.healing_ns - fault.injected_ns == 499_000_000


@pytest.mark.parametrize("number", [3, 4, 5, 6, 7, 8])
def test_a_stored_plan_of_any_format_runs_by_todays_rule(number):
    plan = read_plan(TESTS / f"earlier/plan-{number}.json")
    history = run(replace(plan, faults=make_plan(MAJORITY_KILLED, 1).faults))
    assert history.faults[0].healing_ns > history.load_end_ns


@pytest.mark.long
@pytest.mark.processes
def test_real_nodes_return_only_after_the_last_request(tmp_path):
    plan = make_plan(MAJORITY_KILLED, 1, timeout="1s")
    history = asyncio.run(execute(plan, Family.LEADER, tmp_path)).history
    starts_ns = [event.time_ns for event in history.events if event.name == "node_started"]
    assert len(starts_ns) == 5
    assert min(starts_ns[3:]) > last_request_end_ns(history) > history.load_end_ns
