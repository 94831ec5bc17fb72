"""When a node's turns begin, on a clock that the test sets."""

import asyncio
from itertools import pairwise
from types import SimpleNamespace

import pytest

from replication.running.host import turns
from replication.running.host.turns import POSTPONEMENT_NS_MAX, QUIET_NS, TurnScheduler

TURN_NS = 500_000


@pytest.fixture
def turn_times_ns(monkeypatch):
    """A function from the arrival times of messages to the times at which turns begin."""

    async def run(arrivals_ns):
        clock, timers, begun_ns = SimpleNamespace(ns=0), [], []
        fake = SimpleNamespace(now_ns=lambda: clock.ns, at=lambda *timer: timers.append(timer))
        monkeypatch.setattr(turns, "TimerfdClock", lambda: fake)

        def run_turn():
            begun_ns.append(clock.ns)
            clock.ns += TURN_NS

        def run_timers(until_ns):
            while timers and timers[0][0] <= until_ns:
                clock.ns, call = timers.pop()
                call()

        scheduler = TurnScheduler(run_turn)
        for arrival_ns in arrivals_ns:
            run_timers(arrival_ns)
            clock.ns = max(clock.ns, arrival_ns)
            scheduler.on_stream_message()
            scheduler.schedule()
            await asyncio.sleep(0)
        run_timers(2 * clock.ns)
        return begun_ns

    return lambda arrivals_ns: asyncio.run(run(arrivals_ns))


def test_an_idle_node_begins_each_turn_at_once(turn_times_ns):
    arrivals_ns = [10**9, 10**9 + 2 * TURN_NS, 10**9 + 4 * TURN_NS]
    assert turn_times_ns(arrivals_ns) == arrivals_ns


def test_messages_that_arrived_during_a_turn_share_the_next_one(turn_times_ns):
    buffered_ns = [10**9 + TURN_NS + number * QUIET_NS // 3 for number in range(10)]
    assert turn_times_ns([10**9, *buffered_ns]) == [10**9, buffered_ns[-1] + QUIET_NS]


def test_a_stream_that_is_never_quiet_cannot_prevent_turns(turn_times_ns):
    begun_ns = turn_times_ns(range(10**9, 10**9 + 5 * POSTPONEMENT_NS_MAX, QUIET_NS // 2))
    gaps_ns = [later - earlier for earlier, later in pairwise(begun_ns)]
    assert len(gaps_ns) >= 4
    assert max(gaps_ns) <= POSTPONEMENT_NS_MAX + TURN_NS + QUIET_NS
