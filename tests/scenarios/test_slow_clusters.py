"""Slow nodes and slow links, in virtual time: clients get the cluster's full capacity."""

from statistics import mean

import pytest

from replication.history import History, Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.running.simulation.execute import simulate

pytestmark = pytest.mark.long

SECOND_NS = 1_000_000_000


def success_rate(history: History, from_s: float = 0, to_s: float = 1e9) -> float:
    """Return the success rate of the operations that were due in an interval of the load."""
    load = [
        operation
        for operation in history.operations
        if operation.phase is not Phase.FINAL
        and from_s <= (operation.intended_ns - history.load_start_ns) / SECOND_NS < to_s
    ]
    return sum(operation.outcome is Outcome.OK for operation in load) / len(load)


def run(family: Family, *changes: str, scenario: str = "steady", seed: int = 1) -> History:
    return simulate(make_plan(load_scenario(scenario, changes), seed), family).history


@pytest.mark.parametrize("family", Family)
def test_clients_that_are_late_once_do_not_stay_late(family: Family) -> None:
    """At a latency of 120 ms, ten clients can complete 55 % of 150 operations per second."""
    costs = 'simulation.processor={turn="40ms", message="0s", request="0s", entry="0s", event="0s"}'
    changes = (costs, "workload.clients=10", 'run.duration="4s"')
    assert success_rate(run(family, *changes), 2) > 0.5


@pytest.mark.parametrize("family", Family)
def test_clients_recover_two_seconds_after_a_disturbance(family: Family) -> None:
    """Answers take 55 ms, and ten clients have 67 ms for each operation."""
    delay = '{kind="delay", at="1s", for="2s", target="all", delay="100ms"}'
    changes = ('simulation.processor.turn="18ms"', "workload.clients=10", f"fault=[{delay}]")
    histories = [run(family, *changes, 'run.duration="7s"', seed=seed) for seed in range(1, 6)]
    assert all(success_rate(history, 1, 3) < 0.7 for history in histories)
    # The rate of one run varies by about three points.
    assert mean(success_rate(history, 5) for history in histories) > 0.95


def test_an_overloaded_leader_sheds_load_and_stays_leader() -> None:
    """Its capacity is half the load: it serves that half, and sends its heartbeats on time."""
    costs = 'simulation.processor={request="12ms", message="2ms", entry="0s", event="0s"}'
    history = run(Family.LEADER, costs, "workload.clients=100")
    # A request takes 12 ms, and the response of each of two followers 2 ms.
    capacity = (history.load_end_ns - history.load_start_ns) / 16_000_000
    served_ns = [each.complete_ns for each in history.operations if each.outcome is Outcome.OK]
    assert sum(at_ns <= history.load_end_ns for at_ns in served_ns) > 0.98 * capacity
    load = [event.name for event in history.events if event.time_ns > history.load_start_ns]
    assert "election_started" not in load


def test_nearly_saturated_nodes_serve_all_clients() -> None:
    """An operation takes 24 ms on average, as two fifths are forwarded and cost twice.

    Sending a read twice would overload the nodes.
    """
    changes = ('simulation.processor.request="17ms"', 'simulation.processor.message="2ms"')
    assert success_rate(run(Family.LEADERLESS, *changes, "workload.clients=100")) > 0.98


def test_cross_region_reads_succeed_except_during_the_election() -> None:
    """A read that gives up on a leader before it can answer fails repeatedly."""
    history = run(Family.LEADER, scenario="wan-leader-crash")
    died_ns = history.faults[0].injected_ns
    elected_ns = max(
        event.time_ns
        for event in history.events
        if event.name == "role_changed" and event.fields["role"] == "leader"
    )
    assert died_ns is not None
    assert died_ns < elected_ns < died_ns + 4 * SECOND_NS
    reads = [
        operation
        for operation in history.operations
        if not operation.kind.is_write
        and operation.phase is not Phase.FINAL
        and not died_ns <= operation.intended_ns < elected_ns
    ]
    assert sum(operation.outcome is Outcome.OK for operation in reads) > 0.95 * len(reads)
