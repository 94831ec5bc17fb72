"""A closed loop in slices, on simulated nodes whose service time is known."""

from collections import Counter
from dataclasses import replace
from itertools import pairwise

import pytest

from replication.analysis.analyse import analyse
from replication.checker.findings import Verdict
from replication.errors import ConfigError
from replication.history import Phase
from replication.history.files import read_history, write_history
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.harness.load_slices import simulate_slices, sliced_plan
from tests.support.notes import note_texts


def test_twice_the_service_time_gives_half_the_throughput():
    fast, slow = (simulate_slices(request=time)[1] for time in ("16ms", "32ms"))
    assert fast.throughput_per_s == pytest.approx(1 / 0.016, rel=0.05)
    for ours, theirs in zip(slow.slices.measured, fast.slices.measured, strict=True):
        assert ours.throughput_per_s / theirs.throughput_per_s == pytest.approx(0.5, rel=0.05)


def test_the_clients_take_turns_with_the_stated_number_in_flight():
    history, side = simulate_slices({"in_flight": 3})
    load = [each for each in history.operations if each.phase is Phase.LOAD]
    assert len(load) == sum(each.requests for each in side.slices.measured)
    assert len(side.slices.measured) == 5
    in_flight = [sum(o.invoke_ns <= each.invoke_ns < o.complete_ns for o in load) for each in load]
    assert max(in_flight) == 3
    turns = Counter(each.client for each in load)
    assert len(turns) == 12
    assert max(turns.values()) - min(turns.values()) <= 1
    first_turns = [each.client for each in sorted(load, key=lambda each: each.index)[:12]]
    ascending = [int(a[1:]) + 1 == int(b[1:]) for a, b in pairwise(first_turns)]
    assert sum(ascending) < 6
    assert side.verdict is Verdict.VALID


def test_a_wanted_latency_sets_the_number_in_flight():
    _, side = simulate_slices({"in_flight": 1, "latency": "64ms"})
    assert {each.in_flight for each in side.slices.measured[1:]} == {4}


# These tests state all CPU costs, so that a new fit does not move their batches.
THROTTLING_NS, EVENT_NS = 1_727_000, 72_000


def simulate_with_share(slices):
    run = {"duration": "2400ms", "warmup": "1200ms", "operation_timeout": "3s"}
    cluster = {"nodes": 3, "cpu_share": 0.1}
    plan = sliced_plan(slices, request="2ms", run=run, cluster=cluster)
    processor = replace(plan.room.processor, throttling_ns=THROTTLING_NS, event_ns=EVENT_NS)
    history = simulate(plan, Family.LEADER, replace(plan.room, processor=processor)).history
    return history, analyse(history)


def batch_ms(requests):
    """Return how long the share takes to pay for a batch, which needs two turns of the leader."""
    return (2 * requests + 2 * THROTTLING_NS / 1e6) / 0.1


@pytest.mark.parametrize("in_flight", [3, 7, 12])
def test_no_slice_exceeds_a_cpu_share_whatever_the_size_of_its_batches(in_flight):
    history, side = simulate_with_share({"in_flight": in_flight})
    rates = [each.throughput_per_s for each in side.slices.measured]
    assert rates == pytest.approx([1000 * in_flight / batch_ms(in_flight)] * 6, rel=0.01)
    load = [each for each in history.operations if each.phase is Phase.LOAD]
    assert len(load) == sum(each.requests for each in side.slices.measured)


@pytest.mark.parametrize("first", [1, 12])
def test_a_wanted_latency_sets_the_number_in_flight_without_a_pause(first):
    _, side = simulate_with_share({"in_flight": first, "latency": f"{batch_ms(5):.0f}ms"})
    assert {each.in_flight for each in side.slices.measured} == {5}
    assert side.writes.p50_ms == pytest.approx(batch_ms(5), rel=0.05)


def test_the_curve_trades_latency_for_throughput_and_is_not_measured():
    _, side = simulate_slices({"in_flight": 2, "curve": [4, 1]})
    assert [each.in_flight for each in side.slices.curve] == [1, 4] * 3
    one, four = side.slices.curve[:2]
    assert four.p50_ns > 2 * one.p50_ns
    assert side.writes.max_ms * 1e6 < four.p50_ns


def test_the_leader_has_the_largest_shares():
    _, side = simulate_slices()
    load = side.slices
    assert len(load.node_cpu_s) == len(load.node_sent_bytes) == 3
    assert load.busiest_cpu_share > 0.9
    assert 0.5 < load.busiest_sender_share < 1


def test_the_measured_slices_follow_the_failover_and_the_fault_lasts():
    history, side = simulate_slices(fault=[{"kind": "kill", "target": "leader", "at": "0s"}])
    [fault] = history.faults
    assert fault.injected_ns < history.measure_start_ns < history.load_end_ns <= fault.healed_ns
    assert not any(each.failed for each in side.slices.measured)
    assert side.throughput_per_s == pytest.approx(1 / 0.016, rel=0.05)
    assert len(side.slices.node_cpu_s) == 2


@pytest.mark.long
def test_a_cluster_without_a_majority_has_no_throughput():
    faults = [{"kind": "kill", "target": node, "at": "0s"} for node in ("n1", "n2")]
    _, side = simulate_slices(fault=faults)
    assert side.throughput_per_s == 0
    assert all(each.failed == each.requests > 0 for each in side.slices.measured)


def test_the_slices_are_stored_with_the_history(tmp_path):
    history = simulate(sliced_plan(), Family.LEADERLESS).history
    write_history(history, tmp_path)
    assert analyse(read_history(tmp_path)).slices == history.slices


def test_slices_replace_another_arrival_and_say_so():
    plain = sliced_plan(workload={"arrival": {"kind": "closed", "think": "0s"}})
    opened = sliced_plan(workload={"arrival": {"kind": "open", "rate": "10/s"}})
    assert replace(opened, scenario=plain.scenario) == plain
    assert not note_texts(plain.notes, "replaced-arrival")
    assert note_texts(opened.notes, "replaced-arrival")


def test_steps_replace_slices_and_say_so():
    plan = sliced_plan(workload={"arrival": {"kind": "steps"}})
    assert plan.slices is None
    assert plan.steps is not None
    assert note_texts(plan.notes, "replaced-arrival")


@pytest.mark.parametrize(
    ("changes", "key"),
    [
        ({"slices": {"in_flight": 13}}, "workload.slices.in_flight"),
        ({"slices": {"curve": [1, 13]}}, "workload.slices.curve"),
        ({"slices": {"curve": [0]}}, "workload.slices.curve"),
        ({"slices": {"length": "2s"}}, "workload.slices.length"),
        ({"slices": {"length": "1ms"}}, "workload.slices.length"),
        ({"slices": {"latency": "1s"}}, "workload.slices.latency"),
        ({"workload": {"kind": "counter"}}, "workload.slices"),
        ({"workload": {"read_before_write": True}}, "workload.slices"),
        ({"fault": [{"kind": "kill", "target": "n1", "at": "0s", "for": "9ms"}]}, r"fault.1..for"),
    ],
)
def test_slices_that_cannot_run_are_refused(changes, key):
    with pytest.raises(ConfigError, match=key):
        sliced_plan(**changes)
