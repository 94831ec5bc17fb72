"""A follower catches up over a limited link that also reorders or loses messages."""

from dataclasses import replace

import pytest

from replication.simulation.network import Network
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
    assert max(outcome.time_ratio, outcome.bytes_ratio) < 2.5
