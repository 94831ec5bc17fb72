"""Repeats the trials of figure 16 in the Raft paper, and prints the time until a leader is elected.

    python -m tests.benchmarks.raft_elections [--seeds 100] [--set KEY=VALUE ...] [VARIANT ...]

Each seed simulates one trial of the scenario ``raft-paper-elections``. The crashes of the trials
are spread evenly over one heartbeat interval, which a scenario cannot express. The times are
virtual, so they do not depend on the machine. A trial counts as infinitely long if it has no leader
when the crashed one restarts.

``--send-first`` lets a candidate send its vote requests before it has synced its own vote.
That shows what the order costs, but it is not safe here if a candidate crashes.

The paper states a median of 287 ms for 150 to 155 ms, and a longest trial of 513 ms for 150 to
200 ms. We reproduce its conclusion that votes keep splitting without randomness, and that 150 to
300 ms is a safe choice, but our Raft needs a wider range. Our candidate takes 15 ms to sync its own
vote before it sends its vote requests. If the timeouts differ by at most 5 ms, all followers have
become candidates before those requests arrive.

At 150 to 155 ms, the delay of the vote request decides the median. It is 5.3 s with a sync of
15 ms, 1.3 s with 7.5 ms on the disk or on the network, 248 ms with 2 ms, 133 ms with 1 ms, and
154 ms with ``--send-first``. Equal logs give about 7 s. These options vary the setup:

    --set simulation.disk.commit=2ms
    --set simulation.disk.commit=100us --set simulation.network.delay=7.5ms
    --set fault[N].message=timeout-now      # for N = 2, 3 and 4, which makes the logs equal

The paper's requests therefore seem to have arrived within a few milliseconds. The dissertation's
analysis lets a candidate send while it syncs, but LogCabin synced first in September 2013. The
scenario keeps the documented 15 ms instead of a value that fits the paper's result.

Unlike in the paper, every sync takes the same time, and a trial ends when a candidate wins, not
when its first heartbeat arrives. At 25 to 50 ms, a follower occasionally starts an election before
the crash, so the logs of that trial may not differ as intended.
"""

import argparse
from math import inf
from statistics import mean, median

from leader.raft.core import RaftCore
from replication.history import History
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import MILLISECOND_NS, Family, Persist
from replication.running.simulation.execute import simulate

SCENARIO = "raft-paper-elections"
CRASH_NS = 2_000_000_000  # as in the scenario
LEADER = Family.LEADER


def election_time_ms(history: History) -> float:
    """Return the time from the crash to the next election that a node wins."""
    (crash,) = (fault for fault in history.faults if fault.kind == "kill")
    assert crash.injected_ns is not None, "the cluster had no leader to crash"
    for event in history.events:
        is_win = event.name == "role_changed" and event.fields["role"] == "leader"
        if is_win and crash.injected_ns < event.time_ns < crash.healing_ns:
            return (event.time_ns - crash.injected_ns) / MILLISECOND_NS
    return inf


def send_vote_requests_first() -> None:
    """Move the write of a node whose timer has expired behind the messages of that step."""
    wake = RaftCore.wake

    def reordered_wake(core, now):
        return sorted(wake(core, now), key=lambda effect: type(effect) is Persist)

    RaftCore.wake = reordered_wake


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("variants", nargs="*")
    parser.add_argument("--seeds", type=int, default=100)
    parser.add_argument("--set", action="append", default=[])
    parser.add_argument("--send-first", action="store_true")
    options = parser.parse_args()
    if options.send_first:
        send_vote_requests_first()
    for variant in options.variants or load_scenario(SCENARIO).variants:
        name = f"{SCENARIO}:{variant}"
        heartbeat_ns = load_scenario(name, options.set).plan.backends[LEADER].settings.heartbeat_ns
        times_ms = []
        for seed in range(1, options.seeds + 1):
            at_us = (CRASH_NS - heartbeat_ns * seed // options.seeds) // 1000
            plan = make_plan(load_scenario(name, [*options.set, f"fault[1].at={at_us}us"]), seed)
            result = simulate(plan, LEADER, invariants=False, load_only=True)
            assert not result.history.problems, result.history.problems
            times_ms.append(election_time_ms(result.history))
        print(
            f"{variant}: shortest {min(times_ms):.0f}, median {median(times_ms):.0f}, "
            f"mean {mean(times_ms):.0f}, longest {max(times_ms):.0f} ms; "
            f"no leader in {times_ms.count(inf)} of {len(times_ms)} trials",
            flush=True,
        )


if __name__ == "__main__":
    main()
