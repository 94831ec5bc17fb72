"""Slow nodes and slow links, in virtual time: what clients get is what the cluster can do."""

import pytest

from replication.history import History, Outcome, Phase
from replication.plan.load import load_scenario
from replication.plan.scenario import make_plan
from replication.protocol import Family
from replication.simulation.execute import simulate

SECOND_NS = 1_000_000_000


def acknowledged(history: History, from_s: float = 0, to_s: float = 1e9) -> float:
    """Return the share acknowledged of what was meant to begin between two moments of the load."""
    load = [
        each
        for each in history.operations
        if each.phase is not Phase.FINAL
        and from_s <= (each.intended_ns - history.load_start_ns) / SECOND_NS < to_s
    ]
    return sum(each.outcome is Outcome.OK for each in load) / len(load)


def run(family: Family, *changes: str, scenario: str = "steady") -> History:
    return simulate(make_plan(load_scenario(scenario, changes), 1), family).history


@pytest.mark.parametrize("family", Family)
def test_clients_that_are_late_once_do_not_stay_late(family: Family) -> None:
    """Ten clients can have 55 % of 150 operations a second where one takes 120 ms."""
    changes = ('simulation.processor.turn="40ms"', "workload.clients=10", 'run.duration="4s"')
    assert acknowledged(run(family, *changes), 2) > 0.5


@pytest.mark.parametrize("family", Family)
def test_clients_are_back_two_seconds_after_a_disturbance(family: Family) -> None:
    """Answers take 55 ms, and ten clients have 67 ms for each operation."""
    delay = '{kind="delay", at="1s", for="2s", target="all", delay="100ms"}'
    changes = ('simulation.processor.turn="18ms"', "workload.clients=10", f"fault=[{delay}]")
    history = run(family, *changes, 'run.duration="7s"')
    assert acknowledged(history, 1, 3) < 0.7
    assert acknowledged(history, 5) > 0.95


def test_a_leader_with_too_much_to_do_refuses_and_goes_on_leading() -> None:
    """It can do half of what is asked: it does that half, and its heartbeats are in time."""
    changes = ('simulation.processor.request="12ms"', 'simulation.processor.message="2ms"')
    history = run(Family.LEADER, *changes, "workload.clients=100")
    assert acknowledged(history) > 0.48
    load = [each.name for each in history.events if each.time_ns > history.load_start_ns]
    assert "election_started" not in load


def test_nodes_that_are_nearly_busy_answer_everybody() -> None:
    """Each needs 24 ms for an operation; a read that is asked twice would be too much for them."""
    changes = ('simulation.processor.request="24ms"', 'simulation.processor.message="2ms"')
    assert acknowledged(run(Family.LEADERLESS, *changes, "workload.clients=100")) > 0.98


def test_reads_across_oceans_are_served_but_for_the_election() -> None:
    """A read that gives up on a leader before it can answer fails again and again."""
    history = run(Family.LEADER, scenario="wan-leader-crash")
    died_ns = history.faults[0].injected_ns
    elected_ns = max(
        each.time_ns
        for each in history.events
        if each.name == "role_changed" and each.fields["role"] == "leader"
    )
    assert died_ns is not None
    assert died_ns < elected_ns < died_ns + 4 * SECOND_NS
    reads = [
        each
        for each in history.operations
        if not each.kind.is_write
        and each.phase is not Phase.FINAL
        and not died_ns <= each.intended_ns < elected_ns
    ]
    assert sum(each.outcome is Outcome.OK for each in reads) > 0.95 * len(reads)
