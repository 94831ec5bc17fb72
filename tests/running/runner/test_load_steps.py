"""Runs whose load rises in steps: their capacity, its limit, and their history."""

import asyncio
from collections import Counter
from copy import deepcopy
from dataclasses import replace
from itertools import pairwise
from math import ceil, exp, factorial, inf

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.analysis.records.capacity import Limit
from replication.checker.findings import Verdict
from replication.history import Outcome, Phase
from replication.history.files import read_history, write_history
from replication.plan.quantity import LowerBound
from replication.protocol import Family
from replication.report.sections.capacity import capacity_notes, suggest_bound_ns
from replication.running.runner.load import LoadDriver
from replication.running.runner.load_steps import SteppedLoad
from replication.running.simulation.execute import simulate
from replication.wording.amounts import format_rate
from tests.support.harness.load_steps import SLOW_PROCESSOR, simulate_steps, stepped_plan

LEADER, LEADERLESS = Family
FAST = {"processor": {"request": "10us"}}


@pytest.fixture(scope="module")
def raft():
    return simulate_steps(LEADER)


@pytest.mark.parametrize(("fraction", "is_known"), [(0.9, True), (0.8, False), (0, False)])
def test_a_rate_far_below_one_that_was_met_is_no_capacity(raft, fraction, is_known):
    history = deepcopy(raft[0])
    search = history.capacity_search
    highest_met = max(step.rate_per_s for step in search.steps if step.is_met)
    search.rate_per_s = fraction * highest_met
    search.steps.append(replace(search.steps[-1], rate_per_s=0.95 * highest_met, is_met=False))
    side = analyse(history)
    assert metric_value(side, "capacity") == (search.rate_per_s if is_known else None)
    assert (side.inconclusive_reason is None) == is_known
    [note] = capacity_notes({"": [side]})
    assert (note.is_warning and format_rate(highest_met) in note.text) != is_known


def waiting_time_cdf(rate, service_s, wait_s):
    """Return the probability of at most this wait in an M/D/1 queue (Erlang, 1909)."""
    terms = (rate * (k * service_s - wait_s) for k in range(int(wait_s / service_s) + 1))
    return (1 - rate * service_s) * sum(x**k / factorial(k) * exp(-x) for k, x in enumerate(terms))


def capacity_of_one_node(arrival, duration):
    """Return the capacity of a node that needs 16 ms for a request, and no time for the rest."""
    plan = stepped_plan(
        {"bound": "50ms", **arrival},
        run={"duration": duration, "warmup": "1s"},
        cluster={"nodes": 1, "sync": "off"},
        leaderless={"dynamo": {"n": 1, "r": 1, "w": 1}},
        simulation={"processor": SLOW_PROCESSOR, "network": {"delay": "0s", "client_delay": "0s"}},
    )
    return simulate(plan, LEADER).history.capacity_search.rate_per_s


@pytest.mark.long
def test_capacity_with_constant_spacing_is_the_service_rate():
    capacity = capacity_of_one_node({"spacing": "constant", "rate": "40/s"}, "3s")
    assert capacity == pytest.approx(1 / 0.016, rel=0.05)


@pytest.mark.extended
def test_capacity_with_poisson_arrivals_is_that_of_an_m_d_1_queue():
    """The steps are long, because the latencies in a queue are correlated."""
    rates = (tenths / 10 for tenths in range(1, 625))
    predicted = max(rate for rate in rates if waiting_time_cdf(rate, 0.016, 0.050 - 0.016) >= 0.9)
    assert capacity_of_one_node({"rate": "25/s"}, "100s") == pytest.approx(predicted, rel=0.1)


def test_every_step_is_recounted_from_the_history(raft):
    history, _ = raft
    for step in history.capacity_search.steps:
        latencies = sorted(
            each.complete_ns - each.intended_ns if each.outcome is Outcome.OK else inf
            for each in history.operations
            if step.measure_start_ns <= each.intended_ns < step.end_ns
        )
        p90 = latencies[ceil(9 * len(latencies) / 10) - 1]
        assert (step.requests, step.failed) == (len(latencies), latencies.count(inf))
        assert (step.percentile_ns or inf, step.is_met) == (p90, p90 < 70_000_000)
        assert abs(step.requests - 1.1 * step.rate_per_s) < 4 * step.requests**0.5
    assert {step.is_met for step in history.capacity_search.steps} == {True, False}


def test_other_metrics_describe_the_last_step_and_checks_cover_all(raft):
    history, side = raft
    last = history.capacity_search.steps[-1]
    assert last.is_met
    assert last.rate_per_s == metric_value(side, "capacity")
    assert Counter(each.phase for each in history.operations)[Phase.LOAD] == last.requests
    assert sum(side.operations.values()) == last.requests
    assert (side.verdict, side.inconclusive_reason) == (Verdict.VALID, None)
    writes = [each for each in history.operations if each.kind.is_write]
    assert len({each.write_id for each in writes}) == len(writes)
    acknowledged = sum(each.outcome is Outcome.OK for each in writes)
    assert metric_value(side, "acknowledged-writes") == acknowledged


def test_stored_history_has_the_same_capacity(raft, tmp_path):
    history, side = raft
    write_history(history, tmp_path)
    assert analyse(read_history(tmp_path)).capacity == side.capacity


def test_successive_requests_of_a_step_are_spread_over_the_keys():
    workload = {"clients": 40, "keys": {"count": 40, "pick": "own"}}
    history, _ = simulate_steps(Family.LEADER, {"rate_max": "21/s", "bound": "1s"}, workload)
    first = sorted(history.operations, key=lambda each: each.index)[:40]
    ranges = [int(each.key[1:]) // 10 for each in first]
    assert sum(a == b for a, b in pairwise(ranges)) < 20


def test_leader_limits_raft(raft):
    assert raft[1].capacity.limit is Limit.LEADER_CPU
    assert not isinstance(metric_value(raft[1], "capacity"), LowerBound)


@pytest.mark.long
@pytest.mark.parametrize(
    ("limit", "changes"),
    [
        (Limit.ALL_NODES_CPU, {"simulation": {"processor": {"request": "4ms", "entry": "8ms"}}}),
        (Limit.NODE_CPU, {"workload": {"placement": ["n1"], "route": "pinned"}}),
        (Limit.DISK, {"simulation": {**FAST, "disk": {"commit": "45ms"}}}),
        (
            Limit.CLIENTS,
            {"workload": {"clients": 1}, "simulation": {**FAST, "network": {"delay": "10ms"}}},
        ),
        (Limit.RATE_MAX, {"arrival": {"rate_max": "30/s"}}),
    ],
    ids=lambda value: value if isinstance(value, Limit) else "",
)
def test_each_limit_is_named(limit, changes):
    _, side = simulate_steps(LEADERLESS, **changes)
    assert side.capacity.limit is limit
    is_lower_bound = limit in (Limit.CLIENTS, Limit.RATE_MAX)
    assert isinstance(metric_value(side, "capacity"), LowerBound) == is_lower_bound


@pytest.mark.long
def test_suggested_bound_works_across_continents():
    far = {
        "cluster": {"nodes": 3, "regions": ["Frankfurt", "Tokyo", "us-east"]},
        "simulation": FAST,
    }
    _, side = simulate_steps(LEADERLESS, **far)
    assert metric_value(side, "capacity") == 0
    [note] = capacity_notes({"": [side]})
    bound_ms = suggest_bound_ns(side.capacity.steps[-1].percentile_ns) // 10**6
    assert note.is_warning
    assert f"workload.arrival.bound={bound_ms}ms" in note.text
    _, side = simulate_steps(LEADERLESS, {"bound": f"{bound_ms}ms", "rate_max": "30/s"}, **far)
    assert metric_value(side, "capacity") == 30


def test_a_fault_lasts_for_all_steps_and_its_failover_is_not_measured():
    kill = {"kind": "kill", "target": "leader", "at": "1s"}
    history, side = simulate_steps(LEADER, {"rate_max": "30/s"}, fault=[kill])
    [fault], steps = history.faults, side.capacity.steps
    assert fault.effective
    assert fault.injected_ns < steps[0].measure_start_ns < steps[-1].end_ns <= fault.healed_ns
    assert steps[0].is_met
    assert side.verdict is Verdict.VALID


def test_failed_requests_miss_the_objective_at_any_bound():
    kill = {"kind": "kill", "target": ["n1", "n2"], "at": "0s"}
    _, side = simulate_steps(LEADERLESS, {"bound": "1s"}, fault=[kill])
    assert metric_value(side, "capacity") == 0
    assert side.capacity.steps[-1].percentile_ns is None


@pytest.mark.long
@pytest.mark.parametrize(
    "workload",
    [
        {"kind": "counter", "conflict_retries": 3},
        {"kind": "transfers"},
        {"kind": "ycsb-d"},
        {"keys": {"count": 9, "pick": "own"}},
    ],
    ids=str,
)
def test_any_workload_keeps_its_guarantees_from_step_to_step(workload):
    _, side = simulate_steps(LEADER, {"rate_max": "50/s"}, workload, simulation=FAST)
    assert [step.rate_per_s for step in side.capacity.steps] == [20, 40, 50]
    assert (side.verdict, side.problems) == (Verdict.VALID, [])


def test_interruption_keeps_the_finished_steps(monkeypatch):
    plan_step = SteppedLoad._plan_step

    def interrupt_third_step(self, rate):
        if rate > 40:
            raise asyncio.CancelledError
        return plan_step(self, rate)

    monkeypatch.setattr(SteppedLoad, "_plan_step", interrupt_third_step)
    history, side = simulate_steps(LEADER, simulation=FAST)
    assert history.interrupted
    assert [step.rate_per_s for step in side.capacity.steps] == [20, 40]
    assert side.capacity.limit is Limit.INTERRUPTION
    assert isinstance(metric_value(side, "capacity"), LowerBound)


def test_a_rate_that_the_generator_did_not_offer_is_no_capacity(monkeypatch):
    report = LoadDriver.report

    def falling_behind(self, *arguments):
        return replace(report(self, *arguments), limit_per_s=10.0)

    monkeypatch.setattr(LoadDriver, "report", falling_behind)
    history, _ = simulate_steps(LEADER, simulation=FAST)
    steps = history.capacity_search.steps
    assert steps[0].percentile_ns < history.capacity_search.objective.bound_ns
    assert not any(step.is_met for step in steps)
