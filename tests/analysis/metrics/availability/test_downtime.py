"""The disruption per client is paid once, so it does not grow with the length of the fault."""

from random import Random

import pytest

from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import metric_value
from replication.plan.load import load_scenario
from replication.plan.quantity import LowerBound
from replication.protocol import Family
from replication.running.simulation.execute import simulate
from tests.support.histories import FAIL, MS, Script

DOWNTIME = "fault-client-downtime"
FAULT_AT_MS = 200
FAILURE = {"outcome": FAIL, "error": "Overloaded"}


def script_with_fault(fault_ms, **fields):
    script = Script(load_ms=FAULT_AT_MS + fault_ms, **fields)
    script.fault("delay", ["n1"], FAULT_AT_MS, FAULT_AT_MS + fault_ms)
    return script


@pytest.mark.long
@pytest.mark.parametrize("seed", range(8))
def test_a_fault_ten_times_as_long_has_the_same_downtime(seed):
    """Some clients suffer until they have adapted, and then a probe fails now and then."""
    rng = Random(seed)
    gap_ms, adapted_ms = rng.choice([12, 13, 16]), rng.randint(50, 400)
    clients, probe_every = rng.randint(1, 3), rng.randint(70, 90)
    for fault_ms in (1_000, 10_000):
        script, burst = script_with_fault(fault_ms), 0
        for number, due in enumerate(range(FAULT_AT_MS, FAULT_AT_MS + fault_ms, gap_ms)):
            in_burst = due < FAULT_AT_MS + adapted_ms and number % clients == 0
            is_probe = number > probe_every and number % probe_every == 1
            burst += in_burst
            fields = FAILURE if is_probe or (in_burst and number % 2) else {}
            script.read(f"c{number}", f"k{number}", due, due + (80 if in_burst else 1), **fields)
        side = analyse(script.history)
        assert type(metric_value(side, DOWNTIME)) is float
        assert metric_value(side, DOWNTIME) == pytest.approx(burst * gap_ms * MS, abs=gap_ms * MS)
    assert metric_value(side, "fault-lasting-failed-or-slow") > 0


@pytest.mark.parametrize("fault_ms", [1_000, 10_000])
def test_a_client_of_a_closed_loop_loses_the_time_that_it_waits(fault_ms):
    """One of two clients waits for 300 ms with a request that was due just before the fault."""
    script = script_with_fault(fault_ms, closed_loop=True)
    for due in range(10, FAULT_AT_MS + fault_ms, 20):
        script.read("c1", "k", due, due + 20)
        if not 190 < due < 510:
            script.read("c2", "k", due, 510 if due == 190 else due + 20)
    assert metric_value(analyse(script.history), DOWNTIME) == 310 * MS / 2


def test_a_cost_that_lasts_is_no_one_time_cost():
    script = script_with_fault(2_000)
    for number, due in enumerate(range(FAULT_AT_MS, FAULT_AT_MS + 2_000, 10)):
        script.read("c1", "k", due, due + 1, **(FAILURE if number % 4 == 0 else {}))
    side = analyse(script.history)
    downtime = metric_value(side, DOWNTIME)
    assert (downtime, type(downtime)) == (500 * MS, LowerBound)
    assert metric_value(side, "fault-lasting-failed-or-slow") == 0.25


@pytest.mark.long
def test_the_probes_of_a_silent_dynamo_node_add_no_downtime():
    downtimes, failures = [], []
    for fault_s in (1, 10):
        settings = [
            *(f"run.duration={fault_s}500ms", "run.warmup=0s", "run.operation_timeout=1s"),
            *("rate=70/s", "workload.arrival.spacing=constant", "workload.initial_clients=30"),
            'fault=[{kind="pause", target="n2", at="500ms"}]',
        ]
        plan = load_scenario("single-fault:leader-crash", settings).plan
        side = analyse(simulate(plan, Family.LEADERLESS).history)
        downtimes.append(metric_value(side, DOWNTIME))
        failures.append(metric_value(side, "windows.during.failed_or_slow"))
    assert 0 < failures[0] == failures[1]  # the probes are not requests of the application
    assert downtimes[0] == pytest.approx(downtimes[1], abs=1_000 * MS / 70)


@pytest.mark.parametrize(
    ("slow_ms", "is_bound"),
    [
        ([1_900], False),
        ([0, 400, 800, 1_200, 1_600], False),
        ([1_800, 1_900], True),
        ([*range(0, 2_000, 200)], True),
    ],
)
def test_one_stray_request_near_the_end_makes_no_lower_bound(slow_ms, is_bound):
    script = script_with_fault(2_000)
    for offset in range(0, 2_000, 20):
        due = FAULT_AT_MS + offset
        script.read(f"c{offset}", "k", due, due + (80 if offset in slow_ms else 1))
    assert isinstance(metric_value(analyse(script.history), DOWNTIME), LowerBound) == is_bound
