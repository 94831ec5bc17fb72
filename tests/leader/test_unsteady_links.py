"""A follower catches up over a limited link that also reorders or loses messages."""

from dataclasses import replace

import pytest

from replication.running.simulation.network import Network
from tests.support.harness.catch_up import Case, simulate_case

pytestmark = pytest.mark.long


@pytest.mark.parametrize(
    "fault", [{"jitter_ns": 15_000_000}, {"loss": 0.02}], ids=["jitter", "loss"]
)
@pytest.mark.parametrize("transfer", ["log", "snapshot"])
@pytest.mark.parametrize("protocol", ["raft", "primary_backup"])
def test_retransmissions_do_not_overload_the_link(protocol, transfer, fault, monkeypatch):
    set_rules = Network.set_rules

    def set_rules_with_fault(network, rules):
        set_rules(network, [replace(rule, **fault) for rule in rules])

    monkeypatch.setattr(Network, "set_rules", set_rules_with_fault)
    case = Case(f"{protocol}-{transfer}", "crash", 800_000, 80, 2_400_000, 16_000, load=0.25)
    outcome = simulate_case(case, invariants=True)
    assert outcome.has_caught_up
    assert max(outcome.time_ratio, outcome.bytes_ratio) < 1.5


@pytest.mark.parametrize("protocol", ["raft", "primary_backup", "sharded"])
def test_a_backlog_whose_messages_overtake_each_other_takes_few_round_trips(protocol):
    case = Case(f"{protocol}-log", "crash", 10**8, 100, 6_000_000, 20_000, 0.01, jitter_ms=60)
    outcome = simulate_case(case, invariants=True)
    round_trip_s = (case.round_trip_ms + case.jitter_ms) / 1000
    assert outcome.has_caught_up
    assert outcome.seconds < 7 * round_trip_s


@pytest.mark.parametrize("transfer", ["log", "snapshot"])
def test_multi_leader_resends_large_values_without_waiting_for_timeouts(transfer):
    case = Case(f"multi_leader-{transfer}", "partition", 10**7, 100, 3_000_000, 30_000, 0.05)
    for seed in (1, 2, 3):
        outcome = simulate_case(replace(case, seed=seed, jitter_ms=20, loss=0.1), invariants=True)
        assert outcome.has_caught_up, seed
        assert outcome.time_ratio < 1, seed
