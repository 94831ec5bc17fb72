"""Clock faults: the wall clock may jump, but the monotonic clock never does."""

import time
from itertools import count
from types import SimpleNamespace

import pytest

from replication.node.clock import ClockFault
from replication.running.host import clock as host_clock
from replication.running.host import timers
from replication.running.host.clock import NodeClock, validate_clock_fault

SECOND_NS = 1_000_000_000


class FakeSystemClock:
    """Fake system clocks that advance only when the test advances them."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.now_ns = 5 * SECOND_NS
        patch.setattr(host_clock.time, "monotonic_ns", lambda: self.now_ns)
        patch.setattr(host_clock.time, "time_ns", lambda: self.now_ns + 100 * SECOND_NS)

    def pass_time(self, seconds: float) -> None:
        self.now_ns += int(seconds * SECOND_NS)


@pytest.fixture
def machine(monkeypatch: pytest.MonkeyPatch) -> FakeSystemClock:
    return FakeSystemClock(monkeypatch)


def test_node_clock_equals_the_system_clock_without_a_fault() -> None:
    before = time.monotonic_ns()
    now = NodeClock().now()
    assert before <= now.monotonic_ns <= time.monotonic_ns()


def test_offset_affects_only_the_wall_clock(machine: FakeSystemClock) -> None:
    clock = NodeClock()
    clock.set_fault(ClockFault(offset_ns=-2 * SECOND_NS))
    now = clock.now()
    assert now.monotonic_ns == machine.now_ns
    assert now.wall_ns == machine.now_ns + 98 * SECOND_NS
    assert clock.wall_error_ns() == -2 * SECOND_NS
    clock.set_fault(ClockFault())
    assert clock.wall_error_ns() == 0


@pytest.mark.parametrize("ppm", [100_000, -100_000])
def test_a_drift_changes_the_rate_of_both_and_the_monotonic_clock_never_jumps(
    machine: FakeSystemClock, ppm: int
) -> None:
    clock = NodeClock()
    before = clock.now().monotonic_ns
    clock.set_fault(ClockFault(drift_ppm=ppm))
    assert clock.now().monotonic_ns == before
    machine.pass_time(10)
    gained_ns = ppm * 10_000
    assert clock.now().monotonic_ns == before + 10 * SECOND_NS + gained_ns
    assert clock.wall_error_ns() == gained_ns
    # A timer for a time on the faulty clock is converted to true time.
    due_ns = clock.now().monotonic_ns + SECOND_NS
    machine.pass_time(clock.delay_ns(due_ns) / SECOND_NS)
    assert abs(clock.now().monotonic_ns - due_ns) < 10
    at_the_end = clock.now().monotonic_ns
    clock.set_fault(ClockFault())
    assert clock.now().monotonic_ns == at_the_end
    assert clock.wall_error_ns() == 0, "the wall clock is corrected"
    machine.pass_time(1)
    assert clock.now().monotonic_ns == at_the_end + SECOND_NS
    assert clock.true_ns() == machine.now_ns


def test_strobe_toggles_the_offset(machine: FakeSystemClock) -> None:
    clock = NodeClock()
    clock.set_fault(ClockFault(offset_ns=SECOND_NS, strobe_ns=SECOND_NS // 10))
    seen = []
    for _ in range(6):
        seen.append(clock.wall_error_ns() // SECOND_NS)
        machine.pass_time(0.1)
    assert seen == [1, 0, 1, 0, 1, 0]


def test_out_of_range_clock_fault_is_reported() -> None:
    assert validate_clock_fault(ClockFault(1, 5, 6)) == []
    assert len(validate_clock_fault(ClockFault(0, 200_001, -1))) == 2


@pytest.mark.parametrize("preempted_call", range(9))
def test_both_clocks_are_read_at_one_moment_despite_a_preemption(monkeypatch, preempted_call):
    calls = count()

    def read_ns():
        call = next(calls)
        return call + 1_000_000 * (call >= preempted_call)

    monkeypatch.setattr(timers, "time", SimpleNamespace(monotonic_ns=read_ns, time_ns=read_ns))
    instant = timers.read_clocks()
    assert instant.wall_ns - instant.monotonic_ns == 1
