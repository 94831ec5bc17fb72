"""Clock faults that overlap on one node add up, unless their sum would stop its clocks."""

import asyncio

import pytest

from replication.errors import ConfigError
from replication.node.clock import ClockFault, FaultyClock, add_clock_faults
from replication.plan.guarantees import describe_excess_drift
from replication.promises import Promises
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.harness.short_runs import execute, short_plan

LIGHT = {"arrival": {"kind": "open", "rate": "20/s"}}
SYSTEMS = ["simulated", pytest.param("real", marks=[pytest.mark.long, pytest.mark.processes])]


def clock(at_ms, until_ms, target="n2", **keys):
    return {"kind": "clock", "target": target, "at": f"{at_ms}ms", "until": f"{until_ms}ms", **keys}


def slow_clocks(count, target="n2"):
    return [clock(300 + 10 * index, 900, target, drift_ppm=-200_000) for index in range(count)]


def run(system, plan, folder):
    if system == "simulated":
        return simulate(plan, Family.LEADERLESS).history
    return asyncio.run(execute(plan, Family.LEADERLESS, folder)).history


def test_the_error_of_a_clock_is_the_sum_of_the_errors_under_each_fault():
    faults = {
        1: (0, 90, ClockFault(offset_ns=-5_000)),
        2: (10, 70, ClockFault(offset_ns=300, strobe_ns=7)),
        3: (13, 80, ClockFault(offset_ns=300, strobe_ns=7)),
        4: (25, 60, ClockFault(offset_ns=20, strobe_ns=4)),
    }
    faulty, active = FaultyClock(), {}
    for now in range(100):
        current = {n: fault for n, (start, end, fault) in faults.items() if start <= now < end}
        if current != active:
            active = current
            faulty.set_fault(now, add_clock_faults(active))
        expected = 0
        for number, fault in active.items():
            if not fault.strobe_ns or (now - faults[number][0]) // fault.strobe_ns % 2 == 0:
                expected += fault.offset_ns
        assert faulty.instant(now).wall_ns - now == expected, now


def test_a_clock_keeps_its_error_while_two_drifts_cancel_each_other():
    fast, slow = ClockFault(drift_ppm=100_000), ClockFault(drift_ppm=-100_000)
    faulty = FaultyClock()
    faulty.set_fault(0, add_clock_faults({1: fast}))
    faulty.set_fault(1_000, add_clock_faults({1: fast, 2: slow}))
    assert faulty.instant(2_000).wall_ns == 2_100


@pytest.mark.parametrize("system", SYSTEMS)
def test_a_strobe_does_not_switch_off_the_offset_of_another_fault(system, tmp_path):
    offset, strobe = clock(300, 1400, offset="-1h"), clock(400, 1000, offset="2s", strobe="400ms")
    history = run(system, short_plan(offset, strobe, **LIGHT), tmp_path)
    assert history.faults[1].evidence[-1].endswith("is 3600000.000 ms behind again")
    before = history.faults[1].evidence[-1].split(" was ")[1].split(" and ")[0]
    assert before in ("3600000.000 ms behind", "3598000.000 ms behind")


@pytest.mark.parametrize(
    "faults",
    [
        slow_clocks(5),
        [*slow_clocks(3, "all"), *slow_clocks(2, "n1,n2")],
        [*slow_clocks(5), clock(250, 600, drift_ppm=1_000)],
    ],
    ids=["one node", "several targets", "a fast drift ends"],
)
def test_drifts_that_are_certain_to_stop_a_clock_are_refused(faults):
    with pytest.raises(ConfigError, match=r"fault\[1\], .*fault\[5\] add up to -1000000 ppm"):
        short_plan(*faults)


@pytest.mark.long
@pytest.mark.parametrize(
    "faults",
    [
        slow_clocks(4),
        [*slow_clocks(4), *slow_clocks(4, "n3")],
        [*slow_clocks(4), clock(900, 1000, drift_ppm=-200_000)],
        [*slow_clocks(5), clock(250, 1000, drift_ppm=200_000)],
        [clock(300, 900, drift_ppm=200_000)] * 6,
    ],
    ids=["slow", "two nodes", "in turn", "compensated", "fast"],
)
def test_large_sums_of_drifts_run(faults):
    history = run("simulated", short_plan(*faults, **LIGHT), None)
    assert not history.problems
    assert all(fault.effective for fault in history.faults)


@pytest.mark.parametrize("system", SYSTEMS)
def test_a_sum_that_depends_on_the_targets_ends_the_run_with_its_faults(system, tmp_path):
    plan = short_plan(*slow_clocks(1), *slow_clocks(5, "previous")[1:], **LIGHT)
    (problem,) = run(system, plan, tmp_path).problems
    assert "fault 4, fault 5 add up to -1000000 ppm on n2" in problem


@pytest.mark.parametrize(("second_target", "is_excessive"), [("n2", True), ("n3", False)])
def test_a_lease_is_compared_with_the_sum_of_the_drifts(second_target, is_excessive):
    drifts = clock(300, 900, drift_ppm=60_000), clock(400, 900, second_target, drift_ppm=60_000)
    plan = short_plan(*drifts)
    lease = Promises("", read_level="lease", lease_drift_max=0.1)
    assert bool(describe_excess_drift(plan, Family.LEADER, lease)) is is_excessive
